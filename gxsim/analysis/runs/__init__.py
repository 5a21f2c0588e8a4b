"""Simulate failures from an initial state, in this process or in others. Start with ``runner``.

``reschedule`` predicts where displaced pods go without the simulation's clock. For many failures of one cluster,
``failure_rescheduler`` gives the same answers sooner, with the ``reschedule_precheck`` and the ``trial_scheduler``.

This package decides:

- Where do independent runs go, and when do workers start? ``map_runs`` in ``parallel``.
- How many scheduling orders are tried? ``OrderSearch`` in ``order_search``.
- Which failure domains are there? ``list_failure_domains`` in ``failures``.
"""
