"""Find what a failure does, and how bad that is. Start with ``outage.failure_sweep``.

``outage`` finds the harm in a run, and compares two sweeps. ``targets`` judges the harm, and traces it to root causes.
``after`` gives the cluster at the end of the run.
"""
