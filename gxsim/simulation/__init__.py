"""Run the controllers of ``kube`` on a SimPy clock and record a Timeline. Start with ``simulator``.

``bootstrap`` builds the initial state, ``engine`` runs the control plane and ``faults`` injects failures.
``dependencies`` finds outages and their root causes, and ``results`` turns a Timeline into tables. ``raft`` and
``storage`` model consensus groups and data.
"""
