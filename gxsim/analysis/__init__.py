"""Mechanisms that several commands share. They return tables and dataclasses, never text for the screen.

Each room answers one question, and imports only the rooms before it:

- ``base``: what is a result, and how is a cluster started and run?
- ``inputs``: what did the user give, and what does it lack?
- ``fit``: do these pods fit?
- ``failures``: what does a failure do, and how bad is that?
- ``fixes``: which change helps, and in which files?
- ``questions``: the whole of ``run`` and ``drain``, which other commands ask too.
- ``capacity``: how much more fits, and what should be bought or removed?

Start with ``failures.outage.failure_sweep``.
"""
