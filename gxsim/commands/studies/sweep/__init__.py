"""``gxsim sweep`` and ``gxsim diff --runs``: simulate a Scenario over many parameter values and seeds.

An *axis* is a varied field, and a *point* is one combination of axis values. Point 0 is the baseline: the input
without any axis applied. All points use the same seeds (common random numbers).

Start with ``sweep``. ``plan`` resolves the Study, ``rounds`` schedules its runs, ``worker`` simulates one run, and
``results`` builds the tables. ``paired`` compares two Scenarios.
"""
