"""The scaling decisions of HPAs during a run, and whether the new pods could be scheduled."""

import math
from collections.abc import Sequence
from typing import Annotated

import numpy as np

from gxsim.kube.state import ClusterState, pod_top_owners
from gxsim.kube.state.autoscaling import HPAStatus, ScalingDecision
from gxsim.kube.state.timeline import Timeline
from gxsim.kube.state.workloads import Resize, Resized
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.hpa import UTILIZATION
from gxsim.simulation.reasons import Reason

ACTS_WITHIN_S = 10.0  # pods that a ReplicaSet creates or deletes later are not attributed to the scaling


class ScalingRow(Row, frozen=True):
    """HPA scaling events, including each time that maxReplicas starts to limit scaling."""

    time_s: Annotated[float, "Time of the HPA sync", "At"]
    autoscaler: Annotated[str, "Namespace and name of the HorizontalPodAutoscaler", "HPA"]
    workload: Annotated[str, "Namespace and name of the scaled workload"]
    replicas_before: Annotated[int, "Replicas before the sync"]
    replicas: Annotated[int, "Replicas after the sync", "Replicas"]
    recommended: Annotated[
        int | None, "Replicas recommended by the metrics; empty if only the limits apply", "Recommended"
    ]
    limited_by: Annotated[
        str, "Limiting factor, if any: maxReplicas, minReplicas, stabilization or policy", "Limited by"
    ]
    metric: Annotated[str, "Metric with the highest recommendation", "Metric"]
    value: Annotated[float | None, "Current value, across the pods that report it"]
    target: Annotated[float | None, "Target value"]
    unit: Annotated[str, "Unit of value and target: % of requests, m (millicores), Mi or /s"]
    visits_per_s: Annotated[
        float | None, "Request rate across all pods of the workload, according to the Model", "Visits/s"
    ]
    reason: Annotated[str, "Reason in the SuccessfulRescale Event"]
    from_start: Annotated[bool, "Whether the metrics have recommended this count since the start of the run"]
    pending: Annotated[int, "New pods that were initially unschedulable", "Pending"]
    why_pending: Annotated[Reason | str, "Scheduler message for the first of those pods"]


SCALINGS = TableSchema.of(ScalingRow, "scalings", given_by=("gxsim run", "gxsim lose"))


def scaling_table(timeline: Timeline) -> Table[ScalingRow]:
    """Build the table ``scalings``, in time order."""
    state = timeline.state
    scalings = state.records.get_or_create(HPAStatus).scalings
    if not scalings:
        return SCALINGS.build(())
    unscheduled = {event.name: event for event in timeline.events if event.reason == "FailedScheduling"}
    rows = []
    for scaling, pods in zip(scalings, _pods_by_scaling(state, scalings), strict=True):
        owner, new = state.owners[scaling.owner], pods if scaling.after > scaling.before else []
        events = filter(None, (unscheduled.get(state.pod_key(pod)) for pod in new))
        errors = [
            event.fit_error for event in events if event.fit_error and (event.last_s or event.time_s) >= scaling.time_s
        ]
        value, target, unit = _read_metric(scaling)
        rows.append(
            ScalingRow(
                time_s=scaling.time_s,
                autoscaler=scaling.autoscaler,
                workload=owner.key,
                replicas_before=scaling.before,
                replicas=scaling.after,
                recommended=scaling.recommended,
                limited_by=scaling.limited_by,
                metric=scaling.metric.name if scaling.metric else "",
                value=value,
                target=target,
                unit=unit,
                visits_per_s=scaling.rate,
                reason=scaling.reason,
                from_start=scaling.from_start,
                pending=len(errors),
                why_pending=Reason.unschedulable(errors[0]) if errors else "",
            )
        )
    return SCALINGS.build(rows)


def hpa_scaled_pods(state: ClusterState) -> tuple[set[int], set[int]]:
    """Return the rows of the pods that HPAs added, and of those that they removed. Neither are replacements."""
    return _added_and_removed(state, state.records.get_or_create(HPAStatus).scalings)


def resized_pods(state: ClusterState) -> tuple[set[int], set[int]]:
    """Return the rows of the pods that operators added by scaling up, and of those removed by scaling down."""
    return _added_and_removed(state, state.records.get_or_create(Resized).resizes)


def _added_and_removed(state: ClusterState, scalings: Sequence[ScalingDecision | Resize]) -> tuple[set[int], set[int]]:
    """Return the rows of the pods that *scalings* created, and of those that they deleted."""
    added, removed = set[int](), set[int]()
    for scaling, pods in zip(scalings, _pods_by_scaling(state, scalings), strict=True):
        (added if scaling.after > scaling.before else removed).update(pods)
    return added, removed


def _pods_by_scaling(state: ClusterState, scalings: Sequence[ScalingDecision | Resize]) -> list[list[int]]:
    """Return the rows of the pods created or deleted for each scaling. A StatefulSet ordinal counts once."""
    root = pod_top_owners(state) if scalings else np.empty(0)
    pods_by_owner = {owner: np.flatnonzero(root == owner) for owner in {scaling.owner for scaling in scalings}}
    by_scaling = []
    for scaling in scalings:
        owner, pods = state.owners[scaling.owner], pods_by_owner[scaling.owner]
        fewer, more = sorted((scaling.before, scaling.after))
        times_s = (state.pod_created_s if scaling.after == more else state.pod_deleted_s)[pods]
        until_s = math.inf if owner.kind == "StatefulSet" else scaling.time_s + ACTS_WITHIN_S
        # deletions after a later scale-up have another cause
        if isinstance(scaling, Resize) and scaling.after == fewer:
            scale_ups = (later for later in scalings if later.owner == scaling.owner and later.after >= more)
            until_s = min([until_s, *(later.time_s for later in scale_ups if later.time_s > scaling.time_s)])
        pods = pods[(times_s >= scaling.time_s) & (times_s <= until_s)]
        if owner.kind == "StatefulSet":
            numbers, first = np.unique(state.pod_ordinal[pods] - owner.workload.first_ordinal, return_index=True)
            pods = pods[first[(numbers >= fewer) & (numbers < more)]]
        by_scaling.append(pods[: more - fewer].tolist())
    return by_scaling


def _read_metric(scaling: ScalingDecision) -> tuple[float | None, float | None, str]:
    """Return the value, target and unit of the metric behind an HPA decision."""
    metric = scaling.metric
    if metric is None:
        return None, None, ""
    if metric.target_type == UTILIZATION:
        unit, parts = "%", 1
    elif metric.is_memory:
        unit, parts = "Mi", 1000 * 2**20
    else:
        unit, parts = ("m", 1) if metric.is_cpu else ("/s", 1000)
    value = None if scaling.value is None else scaling.value / parts
    return value, metric.target / parts, unit
