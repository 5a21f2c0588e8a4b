"""The names of the metrics of a placement, and the direction in which each improves."""

from collections.abc import Mapping

LOWER, HIGHER, NEITHER = "lower", "higher", "neither"

# For each metric, the better direction and its label, including the unit.
METRICS: Mapping[str, tuple[str, str]] = {
    "nodes": (NEITHER, "Nodes"),
    "pods": (NEITHER, "Pods"),
    "pending": (LOWER, "Pods Pending"),
    "refused": (LOWER, "Pods refused by admission"),
    "cpu_percent": (LOWER, "cpu requested, % of all"),
    "memory_percent": (LOWER, "memory requested, % of all"),
    "fullest_percent": (LOWER, "requested on the fullest node, %"),
    "imbalance_percent": (LOWER, "imbalance of nodes, % points"),
    "fragmentation_percent": (LOWER, "free cpu a typical pod cannot use, %"),
    "memory_fragmentation_percent": (LOWER, "free memory a typical pod cannot use, %"),
    "gpu_fragmentation_percent": (LOWER, "free GPUs a typical GPU pod cannot use, %"),
    "spread_violations": (LOWER, "spread constraints violated"),
    "replicas_together": (LOWER, "replicas beside one of their own"),
    "on_one_node": (LOWER, "workloads with all pods on one node"),
    "guarded": (HIGHER, "pods kept apart by a hard rule"),
    "headroom": (HIGHER, "typical pods that still fit"),
    "headroom_n1": (HIGHER, "typical pods that fit without one node"),
    "pending_n1": (LOWER, "most pods Pending without one node"),
    "pending_n2": (LOWER, "most pods Pending without two nodes"),
    "lost_n1": (LOWER, "single losses that leave pods Pending"),
    "lost_n2": (LOWER, "double losses that leave pods Pending"),
}
# Metrics of a simulated hour after each single-node failure, summed over all failures.
SIMULATED_METRICS: Mapping[str, tuple[str, str]] = {
    "clock_quorum_lost": (LOWER, "simulated failures that break quorum"),
    "clock_services_lost": (LOWER, "Services down until repair, summed over failures"),
    "clock_pods_short": (LOWER, "pods missing after an hour, summed over failures"),
}
# Metrics of the distance to the optimal placement. Smaller requests let more nodes be emptied, which is not a
# regression.
OPTIMALITY_METRICS: Mapping[str, tuple[str, str]] = {
    "nodes_above_best": (NEITHER, "nodes in use beyond the best placement, at most"),
    "pending_above_best": (LOWER, "pods Pending beyond the best placement, at most"),
}
