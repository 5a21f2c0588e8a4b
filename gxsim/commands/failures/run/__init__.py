"""``gxsim run``, which adds advice to the simulation of ``analysis.questions.scenario``. Start with ``run``."""
