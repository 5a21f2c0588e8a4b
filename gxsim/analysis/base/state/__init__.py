"""Build the cluster at time zero, and answer questions about one state. Start with ``initial_state``.

This package decides:

- Is a Service down at the start? ``find_service_statuses`` in ``service_status``.
- May an initial state be copied? ``build_initial_state`` in ``initial_state``.
"""
