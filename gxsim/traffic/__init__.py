"""Simulate user requests over the Timeline of a run. Start with ``run``.

``topology`` works out where requests can go and when. ``vectorized`` and ``loop`` are the two engines that simulate
them, and ``results`` turns the counts into tables. ``capacity``, ``holding_times`` and
``denied_paths`` are analytic.

The package uses these terms:

step
    One call on a request path of the Model.
stop
    The pods of a Service, the hosts of an edge proxy or a connection pool. All paths that call it share its queues.
station
    The queueing parameters of a stop, such as its service time and its servers (threads) per pod.
replica
    One uninterrupted lifetime of a pod or host of a stop. A pod that restarts becomes a new replica.
visit
    One call that reaches a replica.
epoch
    An interval in which the endpoints of a stop do not change.
slot
    A reporting interval, over which statistics are collected.

This package decides:

- How long is a worker held? ``holding_times``.
- Which steady periods can be extrapolated from a sample of their requests? ``sampling``.
"""
