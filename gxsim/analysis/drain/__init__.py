"""``gxsim drain``: simulate node drains and rolling upgrades.

Start with ``drain`` or ``upgrade``. ``blockers`` explains what blocks a drain, such as a PDB, and ``outages`` what goes
down during it.
"""
