"""Simulate Prometheus and Alertmanager over the Timeline of a run.

The data flows from ``config`` (jobs, rules and routes) through ``exporters`` and ``scrape`` (series), ``rules``
(alerts) and ``alertmanager`` (notifications) to ``diagnosis`` (verdicts). Start with ``scraper`` and
``diagnosis.observation``.
"""
