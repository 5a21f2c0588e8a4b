"""Evaluate network policies. Start with ``connections``.

A connection must be allowed by both the egress of its source and the ingress of its target. ``tiers`` evaluates one
side, and ``verdicts`` explains the result. A pod can always reach itself, and a node can always reach its own pods.

A ``hostNetwork`` pod counts as its node. Unlike in Cilium by default, an ``ipBlock`` can match pods and nodes. The
result is unknown if it depends on an address outside the input, on ``domainNames``, on the order of policies with equal
priority, or on a vendor's own policies. Firewalls and ``loadBalancerSourceRanges`` are not simulated.
"""
