"""The controllers of kube-controller-manager, grouped by feature. Start with ``workloads.replica_set``.

Every controller has two methods. ``reconcile(state, now)`` updates the state and returns True if it changed anything.
``due(state, now)`` returns the next time at which the controller must run even if nothing changes, or inf. Controllers
that retry also support ``engine.fast_forward``, which skips retries that would fail identically.
"""
