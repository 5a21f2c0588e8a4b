"""Deployment and ReplicaSet metrics. The status follows calculateStatus in kubernetes pkg/controller."""

from collections.abc import Iterator
from operator import attrgetter

import numpy as np

from gxsim.kube.controllers.workloads.deployment import bounds, current_set
from gxsim.kube.state import Owner
from gxsim.monitoring.base.exporter import Exposed
from gxsim.monitoring.base.signals import Signal, all_of, combined, constant, steps
from gxsim.monitoring.exporters.kube_state.controllers import (
    GENERATIONS,
    Controller,
    families,
    owner_reference,
    spec,
    status,
)
from gxsim.monitoring.exporters.kube_state.families import STATUSES, equal_to, negated, over_time, summed

PROGRESS_REASONS = ("ReplicaSetUpdated", "NewReplicaSetAvailable", "ProgressDeadlineExceeded")
UPDATING, COMPLETE, LATE = range(3)  # Indices into PROGRESS_REASONS.


def _present(controller: Controller) -> Signal:
    return controller.count(attrgetter("is_active"))


def _ready(controller: Controller) -> Signal:
    return controller.count(attrgetter("is_healthy"))


def _available(controller: Controller) -> Signal:
    return controller.count(lambda pod: all_of(pod.is_kept, controller.is_available(pod)))


def _unavailable(deployment: Controller) -> Signal:
    desired = summed(child.replicas for child in deployment.children)
    return combined(lambda total, available: np.maximum(total - available, 0), desired, _available(deployment))


def _updated(deployment: Controller) -> Signal:
    """Count the active pods in the ReplicaSet that matches the current template."""
    state, rows = deployment.run.state, [child.row for child in deployment.children]

    def current_set_name(owner: Owner) -> str:
        row = current_set(state, owner, rows)
        return "" if row is None else state.owners[row].name

    is_new = deployment.with_revision(current_set_name)
    sets = [child for child in deployment.children if child.owner.name in is_new]
    return summed(_present(child).during(is_new[child.owner.name], 0) for child in sets)


def _bounds(owner: Owner) -> tuple[int, int] | None:
    """Return maxSurge and maxUnavailable as numbers of pods, or None for the Recreate strategy."""
    workload = owner.workload
    is_rolling = workload.update_strategy != "Recreate"
    return bounds(owner.replicas, workload.max_surge, workload.max_unavailable) if is_rolling else None


def _progress(deployment: Controller) -> Signal:
    """Return the reason of the Progressing condition as an index into PROGRESS_REASONS.

    Pods that fail after a completed rollout do not change it.
    """
    present, updated, available = _present(deployment), _updated(deployment), _available(deployment)
    late_s = [event.time_s for event in deployment.events if event.reason == PROGRESS_REASONS[LATE]]
    counts = (deployment.replicas, present, updated, available)
    times_s = np.unique(np.concatenate([late_s, *(count.times_s for count in counts)]))
    reason = COMPLETE if deployment.owner.workload.was_available else UPDATING
    reasons, before = [], (np.inf, 0, np.inf)
    for time_s, desired, pods, new, ready in zip(times_s, *(count.at(times_s) for count in counts), strict=True):
        has_moved = new > before[0] or pods - new != before[1] or ready > before[2]
        if desired == pods == new == ready:
            reason = COMPLETE
        elif time_s in late_s:
            reason = LATE
        elif pods > new if reason == COMPLETE else has_moved:
            reason = UPDATING
        reasons.append(reason)
        before = new, pods - new, ready
    return steps(times_s, reasons)


def _conditions(deployment: Controller) -> Iterator[Exposed]:
    """Yield ``kube_deployment_status_condition`` for the Available and Progressing conditions."""
    min_available = over_time(deployment.versions, lambda owner: owner.replicas - (_bounds(owner) or (0, 0))[1])
    has_enough = deployment.status(combined(np.greater_equal, _available(deployment), min_available))
    progress = deployment.status(_progress(deployment))
    cases = [
        ("Available", "MinimumReplicasAvailable", "true", has_enough),
        ("Available", "MinimumReplicasUnavailable", "false", negated(has_enough)),
    ]
    for position, reason in enumerate(PROGRESS_REASONS):
        cases.append(("Progressing", reason, "false" if position == LATE else "true", equal_to(progress, position)))
    for condition, reason, value, is_current in cases:
        shown = constant(STATUSES.index(value)).during(is_current)
        yield from deployment.object.one_hot("status", STATUSES, shown, condition=condition, reason=reason)


FAMILIES = {
    **families(
        "Deployment",
        {
            **GENERATIONS,
            "spec_paused": spec(attrgetter("workload.paused")),
            "spec_replicas": spec(attrgetter("replicas")),
            "spec_strategy_rollingupdate_max_surge": spec(lambda owner: (_bounds(owner) or (None, None))[0]),
            "spec_strategy_rollingupdate_max_unavailable": spec(lambda owner: (_bounds(owner) or (None, None))[1]),
            "status_condition": _conditions,
            "status_replicas": status(_present),
            "status_replicas_available": status(_available),
            "status_replicas_ready": status(_ready),
            "status_replicas_unavailable": status(_unavailable),
            "status_replicas_updated": status(_updated),
        },
    ),
    **families(
        "ReplicaSet",
        {
            **GENERATIONS,
            "owner": owner_reference,
            "spec_replicas": spec(attrgetter("replicas")),
            "status_fully_labeled_replicas": status(_present),
            "status_ready_replicas": status(_ready),
            "status_replicas": status(_present),
        },
    ),
}
