"""The dated capacity plan of ``forecast``: what to change or buy, when, and at what cost.

Start with ``planner``, which advances the ``cluster`` month by month and records the ``steps``. ``workload_growth``
supplies the demand of ``--growth``, and ``rising_load`` that of ``--load``. ``expansion`` lets the ``NodeBuyer`` try
out nodes in one month. ``limits`` dates the raises of quotas, HPAs and pool limits, and ``storage`` adds the resizes of
disks. ``events`` carries out the dated changes, and ``orders`` dates and prices the purchases. ``usage_floor`` raises
requests to the measured usage. ``hourly_bill`` bills autoscaled pools over the last measured week, and ``spending``
adds up the bills. ``smaller_plans`` counts the nodes that only large pods or spare replicas need.

This package decides:

- What must change or be bought, and when? ``CapacityPlanner`` in ``planner``.
- Which shape is preferred for growth? ``PlannedCluster.choose_offer`` in ``cluster``.
- Which Pending replicas are worth no purchase? ``OptionalReplicas`` in ``spares``.
- What does an autoscaled pool cost? ``HourlyBiller`` in ``hourly_bill``.
"""
