"""``gxsim availability``: expected yearly downtime from failure rates.

A *part* is a component that fails and is repaired: a node, disk, zone, network link, pod or control-plane component.
A *subject* is anything that has an availability: a Service, request path, entry point, consensus group or channel.
The *product* is the overall subject, which is down while any user-facing subject is down.

Start with ``availability``. The analysis has four steps:

1. ``steady_state`` lets rollouts and pod starts finish.
2. ``single_failures`` simulates the failure of each part alone and records the downtime of each replica.
3. ``structure`` builds a fault tree from these runs and the dependency graph, which covers overlapping failures.
4. ``fault_tree`` solves the tree exactly and checks the result by Monte Carlo.

``caveats`` lists the assumptions, and detects downtime that the tree does not count.

Two approximations are pessimistic: replicas are considered one at a time, and a replica preempts other pods only if it
did so in a simulated failure. With scarce capacity or pod affinity, the length of an outage after two simultaneous
failures can be far off in either direction.
"""
