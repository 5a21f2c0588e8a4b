"""Metrics of kube-state-metrics, which reports objects as the API server stores them, even if that is outdated.

Start with ``server`` for the exporter and ``families`` for the building blocks.
"""
