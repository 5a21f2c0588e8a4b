"""Metrics of Deployments, ReplicaSets, StatefulSets and DaemonSets.

Their status follows calculateStatus, computeReplicaStatus and updateDaemonSetStatus in kubernetes pkg/controller.
"""

from collections.abc import Iterator, Mapping
from operator import attrgetter

import numpy as np

from gxsim.kube.controllers.admission.node_name import selects_node
from gxsim.kube.controllers.common.names import revision_name
from gxsim.kube.controllers.workloads.daemon_set import daemon_tolerations, pod_revision_hash
from gxsim.kube.controllers.workloads.deployment import find_new_replica_set, resolve_fenceposts
from gxsim.kube.controllers.workloads.stateful_set import revision_label
from gxsim.kube.state import Owner
from gxsim.model.k8s.pod import REVISION_LABEL, PodTemplate, is_tolerated
from gxsim.monitoring.base.exporter import ExposedSeries
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import NEVER, Signal, all_of, combine, constant, step_signal
from gxsim.monitoring.exporters.kube_state.controllers import (
    GENERATION_METRICS,
    WorkloadHistory,
    WorkloadMetric,
    owner_reference,
    spec_metric,
    status_metric,
    workload_families,
    workload_histories,
)
from gxsim.monitoring.exporters.kube_state.families import (
    STATUSES,
    any_of_many,
    equal_to,
    negate,
    over_time,
    sum_counts,
    version_periods,
)
from gxsim.monitoring.exporters.kube_state.nodes import node_taints
from gxsim.util.grouping import group_by

PROGRESS_REASONS = ("ReplicaSetUpdated", "NewReplicaSetAvailable", "ProgressDeadlineExceeded")
UPDATING, COMPLETE, DEADLINE_EXCEEDED = range(3)  # Indices into PROGRESS_REASONS.
DAEMON_SET_COUNTS = (
    "desired_number_scheduled",
    "current_number_scheduled",
    "number_misscheduled",
    "number_ready",
    "number_available",
    "number_unavailable",
    "updated_number_scheduled",
)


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
    return resolve_fenceposts(owner.replicas, workload) if is_rolling else None


def _progressing_reason(deployment: WorkloadHistory) -> Signal:
    """Return the reason of the Progressing condition as an index into PROGRESS_REASONS.

    Pods that fail after a completed rollout do not change it.
    """
    present, updated = _active_replicas(deployment), _updated_replicas(deployment)
    available = _available_replicas(deployment)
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


DEPLOYMENT_FAMILIES = {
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


def _existing_pods(stateful_set: WorkloadHistory) -> Signal:
    return stateful_set.count(attrgetter("exists"))


def _ready_pods(stateful_set: WorkloadHistory) -> Signal:
    return stateful_set.count(attrgetter("ready"))


def _update_revisions(stateful_set: WorkloadHistory) -> dict[str, Signal]:
    """Map each revision to a signal that is 1 while it is ``updateRevision``."""
    return stateful_set.revision_signals(revision_label)


def _count_at_revision(stateful_set: WorkloadHistory, revisions: Mapping[str, Signal]) -> Signal:
    """Count the pods whose revision is the one currently active in *revisions*."""
    return stateful_set.count(
        lambda pod: all_of(pod.is_not_terminating, revisions.get(pod.template.labels.get(REVISION_LABEL, ""), NEVER))
    )


def _updated_pods(stateful_set: WorkloadHistory) -> Signal:
    return _count_at_revision(stateful_set, _update_revisions(stateful_set))


def _current_revisions(stateful_set: WorkloadHistory) -> dict[str, Signal]:
    """Map each revision to a signal that is 1 while it is ``currentRevision``.

    The update revision becomes current once all replicas have it and are Ready (completeRollingUpdate).
    """
    updates = _update_revisions(stateful_set)
    counts = (_existing_pods(stateful_set), _ready_pods(stateful_set), _updated_pods(stateful_set))
    is_complete = all_of(*(combine(np.equal, stateful_set.replicas, count) for count in counts))
    first = stateful_set.owner.workload.current_revision or next(iter(updates), "")
    current = {name: all_of(is_update, is_complete).frozen_unless(is_complete) for name, is_update in updates.items()}
    return {**current, first: sum_counts([current.get(first, NEVER), negate(any_of_many(current.values()))])}


def _revision_series(stateful_set: WorkloadHistory, revisions: Mapping[str, Signal]) -> Iterator[ExposedSeries]:
    """Yield a series labeled with each of *revisions* while that revision is active."""
    return (
        stateful_set.object.series_while(stateful_set.status(is_active), revision=name)
        for name, is_active in revisions.items()
    )


STATEFUL_SET_FAMILIES = workload_families(
    "StatefulSet",
    {
        **GENERATION_METRICS,
        "replicas": spec_metric(attrgetter("replicas")),
        "status_current_revision": lambda workload: _revision_series(workload, _current_revisions(workload)),
        "status_replicas": status_metric(_existing_pods),
        "status_replicas_available": status_metric(lambda workload: workload.count(workload.is_available)),
        "status_replicas_current": status_metric(
            lambda workload: _count_at_revision(workload, _current_revisions(workload))
        ),
        "status_replicas_ready": status_metric(_ready_pods),
        "status_replicas_updated": status_metric(_updated_pods),
        "status_update_revision": lambda workload: _revision_series(workload, _update_revisions(workload)),
    },
)


def _should_run(run: MonitoredRun, template: PodTemplate, node: int) -> Signal:
    """Return a signal that is 1 while a pod of *template* belongs on *node*.

    It does not belong on an unreachable node unless it tolerates the NoSchedule taint.
    """
    node_spec = run.state.nodes[node]
    if template.node_name not in ("", node_spec.name) or not selects_node(template, node_spec):
        return NEVER
    untainted = [
        negate(is_present)
        for taint, is_present in node_taints(run, node)
        if taint.effect != "PreferNoSchedule" and not is_tolerated(taint, daemon_tolerations(template))
    ]
    return all_of(run.column("node_exists", node), *untainted)


def _counts_per_node(daemon_set: WorkloadHistory) -> Iterator[tuple[Signal, ...]]:
    """Yield the contribution of each node to the status fields in ``DAEMON_SET_COUNTS``, in that order."""
    run = daemon_set.run
    on_node = group_by(daemon_set.pods, lambda pod: int(run.state.pod_ordinal[pod.row]))
    templates = [(owner.template, is_current) for owner, is_current in version_periods(daemon_set.versions)]
    is_updated = daemon_set.revision_signals(revision_name)
    for node in range(len(run.state.nodes)):
        pods = on_node[node]
        desired = any_of_many(
            all_of(is_current, _should_run(run, template, node)) for template, is_current in templates
        )
        has_pod = any_of_many(pod.exists for pod in pods)
        misscheduled = all_of(run.column("node_exists", node), negate(desired), has_pod)
        ready = all_of(desired, any_of_many(pod.ready for pod in pods))
        available = all_of(desired, any_of_many(map(daemon_set.is_available, pods)))
        old = any_of_many(
            all_of(pod.exists, negate(is_updated.get(pod_revision_hash(run.state, pod.row), NEVER))) for pod in pods
        )
        current, unavailable = all_of(desired, has_pod), combine(np.subtract, desired, available)
        yield desired, current, misscheduled, ready, available, unavailable, all_of(current, negate(old))


def _status_counts(run: MonitoredRun, row: int) -> dict[str, Signal]:
    """Return the status fields of the DaemonSet in owner *row*, by name."""
    per_node = list(_counts_per_node(run.cached(workload_histories)[row]))
    return {
        name: sum_counts(counts[position] for counts in per_node) for position, name in enumerate(DAEMON_SET_COUNTS)
    }


def _status_count_metric(name: str) -> WorkloadMetric:
    return status_metric(lambda daemon_set: daemon_set.run.cached(_status_counts, daemon_set.row)[name])


DAEMON_SET_FAMILIES = workload_families(
    "DaemonSet", {**GENERATION_METRICS, **{f"status_{name}": _status_count_metric(name) for name in DAEMON_SET_COUNTS}}
)
FAMILIES = DEPLOYMENT_FAMILIES | STATEFUL_SET_FAMILIES | DAEMON_SET_FAMILIES
