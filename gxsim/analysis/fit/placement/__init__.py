"""``gxsim place``, and the placement checks that other commands share.

Start with ``place``. ``restarts`` checks whether running pods could be recreated, ``unschedulable`` explains Pending
pods, ``new_node`` predicts whether an autoscaler adds a node for them, and ``resource_measures`` counts pods by
requests, limits or usage. ``inventory`` has the tables of a cluster.

This package decides:

- How full is a pool? ``PoolMeter`` in ``pool_requests``.
- Who takes the capacity, and what is idle? ``NodeCharges`` in ``totals``.
- Does it keep the reserve of a Suite? ``measure_reserves`` in ``reserves``.
- How many pods of a Job run at once? ``fit_jobs`` in ``job_fit``.
- Would this pod get a new node? ``NewNodePredictor`` in ``new_node``.
- Does the peak of one workload fit, and whom does it preempt? ``PeakFitter`` in ``peak_fit``.
- Do later Jobs and HPA scale-ups fit after a failure? ``LaterPods`` in ``later_pods``.
"""
