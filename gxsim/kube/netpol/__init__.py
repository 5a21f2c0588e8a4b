"""Evaluate network policies. Start with ``connections``.

A connection must be allowed by both the egress of its source and the ingress of its target. ``tiers`` evaluates one
side, and ``verdicts`` explains the result. A pod can always reach itself, and a node can always reach its own pods.
"""
