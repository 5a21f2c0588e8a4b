"""The surge and unavailability limits of a rollout, and the effect of a quota on them."""

from math import ceil, floor

from gxsim.analysis.review.base.change import Side
from gxsim.analysis.review.findings import Key
from gxsim.kube.controllers.workloads.deployment import bounds, resolve

FINE, SMALLER_SURGE, NO_SURGE, STUCK, NOT_REPLACED = range(5)  # what it does to a workload, the worst last
EFFECTS = {
    SMALLER_SURGE: "the next rollout cannot fully surge",
    NO_SURGE: "the next rollout cannot surge",
    STUCK: "the next rollout stalls",
    NOT_REPLACED: "failed pods are not replaced",
}


def workload_size(side: Side, key: Key) -> int:
    return len(side.pods[key]) if key[0] == "DaemonSet" else side.workloads[key].replicas


def rollout_bounds(side: Side, key: Key, size: int | None = None) -> tuple[int, int]:
    """How many pods a rollout of a workload may add, and how many it may take down at once, if it has *size* pods."""
    workload, size = side.workloads[key].workload, workload_size(side, key) if size is None else size
    if key[0] == "StatefulSet":
        may_take_several = side.placed.case.model.control_plane.max_unavailable_stateful_set
        return 0, min(size, max(1, resolve(workload.max_unavailable, size, floor) * may_take_several))
    if key[0] not in ("Deployment", "DaemonSet") or workload.update_strategy != "RollingUpdate":
        return 0, size if workload.update_strategy == "Recreate" else min(size, 1)
    if key[0] == "Deployment":
        return bounds(size, workload.max_surge, workload.max_unavailable)
    surge = resolve(workload.max_surge, size, ceil)
    return surge, 0 if surge else min(size, max(1, resolve(workload.max_unavailable, size, ceil)))


def rollout_effect(room: int, surge: int, unavailable: int) -> int:
    """What *room* for so many more pods does to a rollout that may add *surge* pods and take *unavailable* down."""
    if room >= surge:
        return FINE
    return SMALLER_SURGE if room else NO_SURGE if unavailable else STUCK
