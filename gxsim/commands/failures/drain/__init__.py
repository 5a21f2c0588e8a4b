"""The report of ``gxsim drain``. Other commands share its calculation, which is in ``analysis.questions.drain``."""
