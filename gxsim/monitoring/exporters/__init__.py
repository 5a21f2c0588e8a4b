"""The programs whose metrics are simulated. Each metric is a function from a run and an endpoint to signals.

Series have their real names and labels, and counters reset when their process restarts. Start with ``registry``, which
lists all exporters, and ``coredns``, a short example.
"""
