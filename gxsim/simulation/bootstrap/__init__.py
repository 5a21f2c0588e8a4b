"""Build the ClusterState at time zero from a snapshot or manifests. Start with ``initial_state``."""
