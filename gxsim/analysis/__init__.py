"""The logic of the commands. It returns tables and dataclasses, which ``report`` turns into text.

Most sub-packages implement one command. Three are shared:

- ``core`` loads the input, runs simulations and predicts rescheduling.
- ``outage`` derives outages, root causes and data loss from a run.
- ``remediation`` proposes fixes and verifies them by simulation.

Start with ``lose.lose``, which uses all three.
"""
