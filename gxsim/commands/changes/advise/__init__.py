"""``gxsim advise``: one plan for a cluster, from the tried fixes of the other commands.

Start with ``advise``. ``outage_fixes`` has the fixes of ``survive``, and ``further_risks`` those of ``drain``,
``headroom`` and ``forecast``. ``request_changes`` and ``cost_changes`` propose savings. ``JoinedPlan`` keeps what
holds together, and ``drawbacks`` says what it makes worse.
"""
