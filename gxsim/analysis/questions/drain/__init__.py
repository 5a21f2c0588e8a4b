"""``gxsim drain``: simulate node drains and rolling upgrades.

Start with ``drain`` or ``upgrade``. Each has a ``_run`` module that simulates it once, and a ``_plan`` module that
defines its result. ``blockers`` explains what blocks a drain, such as a PDB, and ``outages`` what goes down during it.
"""
