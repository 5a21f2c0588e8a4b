"""Whole questions, with their fixes, that several commands ask. Start with ``scenario.simulate``.

``scenario`` runs a Scenario, and ``latency`` judges objectives on requests with it. ``drain`` simulates drains and
upgrades. ``comparison`` compares a cluster before and after a change.
"""
