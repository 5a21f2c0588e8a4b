"""Pod lifecycle on a node: image pulls, probes, memory and disk pressure. Start with ``kubelet``.

This package decides:

- Is a start time known? ``find_start_evidence`` in ``pod_timing``.
"""
