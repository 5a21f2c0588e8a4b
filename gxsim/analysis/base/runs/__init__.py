"""Simulate failures from an initial state, in this process or in others. Start with ``runner``.

This package decides:

- Where do independent runs go, and when do workers start? ``map_runs`` in ``parallel``.
- How many scheduling orders are tried? ``OrderSearch`` in ``order_search``.
- Which failure domains are there? ``list_failure_domains`` in ``failures``.
"""
