"""Simulate Prometheus and Alertmanager over the Timeline of a run.

The data flows from ``config`` (jobs, rules and routes) through ``exporters`` and ``scrape`` (series), ``rules``
(alerts) and ``alertmanager`` (notifications) to ``diagnosis`` (verdicts). Start with ``scraper`` and
``diagnosis.observation``.

The cluster is assumed to have been steady for three days before the run, and discovery has no delay. If the scrape jobs
are unknown, those of kube-prometheus are assumed. Routing follows Alertmanager 0.34, without silences. A notification
needs cluster DNS and a network path to its receiver.
"""
