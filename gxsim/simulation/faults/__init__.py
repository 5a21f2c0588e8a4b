"""The fault types, and their injection into a run.

Start with ``kinds`` (the registry) and ``fault_kind`` (what a fault type defines). ``injections`` validates a
scenario's faults, and ``runner`` starts and ends them.
"""
