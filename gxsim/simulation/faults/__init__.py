"""The fault types, and their injection into a run.

Start with ``kinds``, which defines a fault type and lists them all. ``injections`` validates a scenario's faults, and
``runner`` starts and ends them.
"""
