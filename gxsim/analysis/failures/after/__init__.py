"""The cluster at the end of a failure or a change. Start with ``FinalState`` in ``final_state``.

``export`` writes a state as the objects that its API server would hold. These are loaded like any snapshot, so that
further changes, further failures and a saved file all see the same cluster.
"""
