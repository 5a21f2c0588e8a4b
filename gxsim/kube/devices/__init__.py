"""Dynamic Resource Allocation: which devices a pod can get on a node, and which are in use.

Start with ``allocations``. It draws on ``inventory`` for the devices and on ``cel`` for selectors.
The scheduler plugin is ``scheduler/plugins/dynamic_resources.py``.

This package decides:

- Which devices does it get? ``DeviceAllocations`` in ``allocations``.
"""
