"""Evaluate failures: what goes down, what else is harmed, and why.

Start with ``failure_sweep``, which every command asks. It passes each run through ``detectors``, or predicts it with
``failure_screen``, and returns a ``damage``. ``impact`` and ``find_impacts`` give the verdict, ``impact_classes``
decides who notices, and ``comparison`` what a change makes worse.
"""
