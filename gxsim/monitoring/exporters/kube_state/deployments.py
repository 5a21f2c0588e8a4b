"""Deployment and ReplicaSet metrics. The status follows calculateStatus in kubernetes pkg/controller."""

from collections.abc import Iterator
from operator import attrgetter

import numpy as np

from gxsim.kube.controllers.workloads.deployment import find_new_replica_set, resolve_fenceposts
from gxsim.kube.state import Owner
from gxsim.monitoring.base.exporter import ExposedSeries
from gxsim.monitoring.base.signals import Signal, all_of, combine, constant, step_signal
from gxsim.monitoring.exporters.kube_state.controllers import (
    GENERATION_METRICS,
    WorkloadHistory,
    owner_reference,
    spec_metric,
    status_metric,
    workload_families,
)
from gxsim.monitoring.exporters.kube_state.families import STATUSES, equal_to, negate, over_time, sum_counts

PROGRESS_REASONS = ("ReplicaSetUpdated", "NewReplicaSetAvailable", "ProgressDeadlineExceeded")
UPDATING, COMPLETE, DEADLINE_EXCEEDED = range(3)  # Indices into PROGRESS_REASONS.


def _active_replicas(controller: WorkloadHistory) -> Signal:
    return controller.count(attrgetter("is_active"))


def _ready_replicas(controller: WorkloadHistory) -> Signal:
    return controller.count(attrgetter("is_healthy"))


def _available_replicas(controller: WorkloadHistory) -> Signal:
    return controller.count(lambda pod: all_of(pod.is_not_terminating, controller.is_available(pod)))


def _unavailable_replicas(deployment: WorkloadHistory) -> Signal:
    """Count the pods that the ReplicaSets of *deployment* want beyond those that are available."""
    desired = sum_counts(child.replicas for child in deployment.children)
    return combine(lambda total, available: np.maximum(total - available, 0), desired, _available_replicas(deployment))


def _updated_replicas(deployment: WorkloadHistory) -> Signal:
    """Count the active pods in the ReplicaSet that matches the current template."""
    state, rows = deployment.run.state, [child.row for child in deployment.children]

    def current_set_name(owner: Owner) -> str:
        row = find_new_replica_set(state, owner, rows)
        return "" if row is None else state.owners[row].name

    is_new = deployment.revision_signals(current_set_name)
    sets = [child for child in deployment.children if child.owner.name in is_new]
    return sum_counts(_active_replicas(child).during(is_new[child.owner.name], 0) for child in sets)


def _rolling_update_bounds(owner: Owner) -> tuple[int, int] | None:
    """Return maxSurge and maxUnavailable as numbers of pods, or None for the Recreate strategy."""
    workload = owner.workload
    is_rolling = workload.update_strategy != "Recreate"
    return resolve_fenceposts(owner.replicas, workload.max_surge, workload.max_unavailable) if is_rolling else None


def _progressing_reason(deployment: WorkloadHistory) -> Signal:
    """Return the reason of the Progressing condition as an index into PROGRESS_REASONS.

    Pods that fail after a completed rollout do not change it.
    """
    present, updated, available = (
        _active_replicas(deployment),
        _updated_replicas(deployment),
        _available_replicas(deployment),
    )
    late_s = [event.time_s for event in deployment.events if event.reason == PROGRESS_REASONS[DEADLINE_EXCEEDED]]
    counts = (deployment.replicas, present, updated, available)
    times_s = np.unique(np.concatenate([late_s, *(count.times_s for count in counts)]))
    reason = COMPLETE if deployment.owner.workload.was_available else UPDATING
    reasons, before = [], (np.inf, 0, np.inf)
    for time_s, desired, pods, new, ready in zip(times_s, *(count.at(times_s) for count in counts), strict=True):
        has_moved = new > before[0] or pods - new != before[1] or ready > before[2]
        if desired == pods == new == ready:
            reason = COMPLETE
        elif time_s in late_s:
            reason = DEADLINE_EXCEEDED
        elif pods > new if reason == COMPLETE else has_moved:
            reason = UPDATING
        reasons.append(reason)
        before = new, pods - new, ready
    return step_signal(times_s, reasons)


def _conditions(deployment: WorkloadHistory) -> Iterator[ExposedSeries]:
    """Yield ``kube_deployment_status_condition`` for the Available and Progressing conditions."""
    min_available = over_time(
        deployment.versions, lambda owner: owner.replicas - (_rolling_update_bounds(owner) or (0, 0))[1]
    )
    has_enough = deployment.status(combine(np.greater_equal, _available_replicas(deployment), min_available))
    progress = deployment.status(_progressing_reason(deployment))
    cases = [
        ("Available", "MinimumReplicasAvailable", "true", has_enough),
        ("Available", "MinimumReplicasUnavailable", "false", negate(has_enough)),
    ]
    for position, reason in enumerate(PROGRESS_REASONS):
        cases.append(
            ("Progressing", reason, "false" if position == DEADLINE_EXCEEDED else "true", equal_to(progress, position))
        )
    for condition, reason, value, is_current in cases:
        shown = constant(STATUSES.index(value)).during(is_current)
        yield from deployment.object.one_hot("status", STATUSES, shown, condition=condition, reason=reason)


FAMILIES = {
    **workload_families(
        "Deployment",
        {
            **GENERATION_METRICS,
            "spec_paused": spec_metric(attrgetter("workload.paused")),
            "spec_replicas": spec_metric(attrgetter("replicas")),
            "spec_strategy_rollingupdate_max_surge": spec_metric(
                lambda owner: (_rolling_update_bounds(owner) or (None, None))[0]
            ),
            "spec_strategy_rollingupdate_max_unavailable": spec_metric(
                lambda owner: (_rolling_update_bounds(owner) or (None, None))[1]
            ),
            "status_condition": _conditions,
            "status_replicas": status_metric(_active_replicas),
            "status_replicas_available": status_metric(_available_replicas),
            "status_replicas_ready": status_metric(_ready_replicas),
            "status_replicas_unavailable": status_metric(_unavailable_replicas),
            "status_replicas_updated": status_metric(_updated_replicas),
        },
    ),
    **workload_families(
        "ReplicaSet",
        {
            **GENERATION_METRICS,
            "owner": owner_reference,
            "spec_replicas": spec_metric(attrgetter("replicas")),
            "status_fully_labeled_replicas": status_metric(_active_replicas),
            "status_ready_replicas": status_metric(_ready_replicas),
            "status_replicas": status_metric(_active_replicas),
        },
    ),
}
