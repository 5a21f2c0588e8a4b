"""Simulate Alertmanager: routing, grouping, inhibition and delivery. Start with ``notifications`` and ``dispatch``."""
