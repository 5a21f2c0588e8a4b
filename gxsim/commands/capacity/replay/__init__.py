"""The presentation of ``gxsim run --replay``. Its calculation is ``analysis.questions.scenario.replay``."""
