"""The phrases that the fixes of a forecast share with its report, for ``days``, ``months`` and ``steps``."""
