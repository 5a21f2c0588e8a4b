"""``gxsim lose``: simulate one failure and report its impact.

Start with ``lose``. ``result`` defines what it returns, and ``result_builder`` fills that in. ``immediate_impact``
handles snapshots without Nodes, and ``local_data`` finds what the failed nodes hold.
"""
