"""Measure the latency and success of requests on a cluster at rest, and judge objectives. Start with ``objectives``.

``steady_state`` simulates the requests, and ``highest_load`` searches for the load that still meets an objective.

This package decides:

- At which rate are requests sent, and at which was usage measured? ``prepare_requests`` in ``request_load``.
- Does the simulation agree with the traces? ``trace_comparison``.
- Which node failures differ for a path? ``SteadyState.list_distinct_nodes``.
- Is an objective met, accepted, violated or undecided? ``ObjectiveMeter`` in ``objectives``.
"""
