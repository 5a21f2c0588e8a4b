"""Simulate a Scenario and collect its tables and verdicts.

Start with ``simulate``. It runs the cluster, replays consensus groups, requests and ledgers over the Timeline in
``data_plane``, and checks the Scenario's ``expectations``.
"""
