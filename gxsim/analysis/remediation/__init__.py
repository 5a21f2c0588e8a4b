"""Propose fixes for an outage, reject unsafe ones and simulate the rest.

Start with ``search``. It takes proposals from ``candidates``, filters them through ``safety``, and rolls them out with
``apply``. ``drain_remedies`` handles PDBs that block a drain, and ``recovery_actions`` ends an ongoing outage.
"""
