"""Evaluate connections against network policies, for ``reach``, ``check`` and ``diff``.

Start with ``connection``. ``peers`` resolves names to endpoints, and ``open_ports`` evaluates many pairs at once.
"""
