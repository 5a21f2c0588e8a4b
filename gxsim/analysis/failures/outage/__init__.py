"""Evaluate failures: what goes down, what else is harmed, and why.

Start with ``failure_sweep``, which every command asks. It passes each run through ``detectors``, or predicts it with
``failure_screen``, and returns a ``damage``. ``impact`` and ``find_impacts`` give the verdict, ``impact_classes``
decides who notices, and ``comparison`` what a change makes worse.

This package decides:

- Which files does a replaced pod lose? ``find_lost_files`` in ``lost_files``.
- How long does an outage last that is not simulated? ``DowntimeEstimator`` in ``downtime_estimates``.
- Does the outcome depend on the order of pods? ``try_orders`` in ``races``.
- What does a change make worse? ``compare_sweeps`` in ``comparison``.
- Which errors of new connections are impacts, and which are harm? ``RunErrors`` in ``connection_errors``.
- On which of them does a quorum depend? ``find_critical_domains`` in ``quorum_domains``.
- Who notices an outage? ``ImpactClassifier`` in ``impact_classes``.
- What is dead despite Ready pods? ``find_dead_ends`` in ``dead_ends``.
- Which harm leads a headline? ``find_user_harms`` in ``user_harms``.
"""
