"""Service discovery, relabeling, network reachability and the sampling of signals. Start with ``targets``."""
