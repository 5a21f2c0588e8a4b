"""The phrases that the fixes of a forecast share with its report, for ``times`` and ``steps``."""
