"""Resolve how many pods a rollout may add and take down at once."""

from math import ceil, floor

from gxsim.kube.controllers.workloads.deployment import resolve_fenceposts, resolve_int_or_percent
from gxsim.model.k8s.cluster import Workload
from gxsim.model.spec.model import Model


def find_rollout_bounds(workload: Workload, size: int, model: Model) -> tuple[int, int]:
    """Return (maxSurge, maxUnavailable) in pods for a rollout of *workload* while it has *size* pods."""
    if workload.recreated_by:
        return 0, size
    if workload.kind == "StatefulSet":
        if not model.control_plane.max_unavailable_stateful_set:
            return 0, min(size, 1)
        return 0, min(size, max(1, resolve_int_or_percent(workload.max_unavailable, size, floor)))
    if workload.kind not in ("Deployment", "DaemonSet") or workload.update_strategy != "RollingUpdate":
        return 0, size if workload.update_strategy == "Recreate" else min(size, 1)
    if workload.kind == "Deployment":
        return resolve_fenceposts(size, workload)
    surge = resolve_int_or_percent(workload.max_surge, size, ceil)
    return surge, 0 if surge else min(size, max(1, resolve_int_or_percent(workload.max_unavailable, size, ceil)))
