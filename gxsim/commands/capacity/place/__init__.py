"""The report of ``gxsim place``. Other commands share its calculation, which is in ``analysis.fit.placement``."""
