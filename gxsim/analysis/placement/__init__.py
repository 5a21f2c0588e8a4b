"""``gxsim place``, and the placement checks that other commands share.

Start with ``place``. ``restarts`` checks whether running pods could be recreated, ``unschedulable`` explains Pending
pods, and ``resource_measures`` counts pods by requests, limits or usage.
"""
