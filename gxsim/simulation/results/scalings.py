"""What HorizontalPodAutoscalers did in a run and why, and whether their new pods found a node."""

import math
from collections.abc import Sequence

import numpy as np

from gxsim.kube.state import ClusterState, roots
from gxsim.kube.state.autoscaling import Autoscaled, Scaling
from gxsim.kube.state.timeline import Timeline
from gxsim.kube.state.workloads import Resize, Resized
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.hpa import UTILIZATION
from gxsim.simulation.reasons import Reason

ACTS_WITHIN_S = 10.0  # chosen: what a ReplicaSet creates or deletes later is not for a scaling
SCALINGS = TableSchema(
    "scalings",
    "HPA scaling events, including each time that maxReplicas starts to limit scaling",
    (
        Column("time_s", float, "Time of the HPA sync", "At"),
        Column("autoscaler", str, "Namespace and name of the HorizontalPodAutoscaler", "HPA"),
        Column("workload", str, "Namespace and name of the scaled workload"),
        Column("replicas_before", int, "Replicas before the sync"),
        Column("replicas", int, "Replicas after the sync", "Replicas"),
        Column(
            "recommended", int, "Replicas recommended by the metrics; empty if only the limits apply", "Recommended"
        ),
        Column(
            "limited_by",
            str,
            "Limiting factor, if any: maxReplicas, minReplicas, stabilization or policy",
            "Limited by",
        ),
        Column("metric", str, "Metric with the highest recommendation", "Metric"),
        Column("value", float, "Current value, across the pods that report it"),
        Column("target", float, "Target value"),
        Column("unit", str, "Unit of value and target: % of requests, m (millicores) or /s"),
        Column(
            "visits_per_s", float, "Request rate across all pods of the workload, according to the Model", "Visits/s"
        ),
        Column("reason", str, "Reason in the SuccessfulRescale Event"),
        Column("from_start", bool, "Whether the metrics have recommended this count since the start of the run"),
        Column("pending", int, "New pods that were initially unschedulable", "Pending"),
        Column("why_pending", str, "Scheduler message for the first of those pods"),
    ),
    given_by=("gxsim run", "gxsim lose"),
)


def scaling_table(timeline: Timeline) -> Table:
    """The table ``scalings``, in the order of time."""
    state = timeline.state
    scalings = state.records.take(Autoscaled).scalings
    if not scalings:
        return SCALINGS.table(())
    unscheduled = {event.name: event for event in timeline.events if event.reason == "FailedScheduling"}
    rows = []
    for scaling, pods in zip(scalings, _pods_by_scaling(state, scalings), strict=True):
        owner, new = state.owners[scaling.owner], pods if scaling.after > scaling.before else []
        events = filter(None, (unscheduled.get(state.pod_key(pod)) for pod in new))
        errors = [
            event.fit_error for event in events if event.fit_error and (event.last_s or event.time_s) >= scaling.time_s
        ]
        rows.append(
            {
                "time_s": scaling.time_s,
                "autoscaler": scaling.autoscaler,
                "workload": owner.key,
                "replicas_before": scaling.before,
                "replicas": scaling.after,
                "recommended": scaling.recommended,
                "limited_by": scaling.limited_by,
                **_metric_columns(scaling),
                "visits_per_s": scaling.rate,
                "reason": scaling.reason,
                "from_start": scaling.from_start,
                "pending": len(errors),
                "why_pending": Reason.unschedulable(errors[0]) if errors else "",
            }
        )
    return SCALINGS.table(rows)


def scaled_pods(state: ClusterState) -> tuple[set[int], set[int]]:
    """The pods that autoscalers added, and those that they took away: neither takes the place of another one."""
    return _added_and_removed(state, state.records.take(Autoscaled).scalings)


def resized_pods(state: ClusterState) -> tuple[set[int], set[int]]:
    """The same for the replicas that operators changed."""
    return _added_and_removed(state, state.records.take(Resized).resizes)


def _added_and_removed(state: ClusterState, scalings: Sequence[Scaling | Resize]) -> tuple[set[int], set[int]]:
    added, removed = set[int](), set[int]()
    for scaling, pods in zip(scalings, _pods_by_scaling(state, scalings), strict=True):
        (added if scaling.after > scaling.before else removed).update(pods)
    return added, removed


def _pods_by_scaling(state: ClusterState, scalings: Sequence[Scaling | Resize]) -> list[list[int]]:
    """The pods that were created or deleted for each scaling; of a StatefulSet the first of each ordinal."""
    root = roots(state) if scalings else np.empty(0)
    pods_of = {owner: np.flatnonzero(root == owner) for owner in {scaling.owner for scaling in scalings}}
    by_scaling = []
    for scaling in scalings:
        owner, pods = state.owners[scaling.owner], pods_of[scaling.owner]
        fewer, more = sorted((scaling.before, scaling.after))
        times_s = (state.pod_created_s if scaling.after == more else state.pod_deleted_s)[pods]
        until_s = math.inf if owner.kind == "StatefulSet" else scaling.time_s + ACTS_WITHIN_S
        if isinstance(scaling, Resize) and scaling.after == fewer:  # what is wanted again is no longer deleted for it
            again = (one for one in scalings if one.owner == scaling.owner and one.after >= more)
            until_s = min([until_s, *(one.time_s for one in again if one.time_s > scaling.time_s)])
        pods = pods[(times_s >= scaling.time_s) & (times_s <= until_s)]
        if owner.kind == "StatefulSet":
            numbers, first = np.unique(state.pod_ordinal[pods] - owner.workload.first_ordinal, return_index=True)
            pods = pods[first[(numbers >= fewer) & (numbers < more)]]
        by_scaling.append(pods[: more - fewer].tolist())
    return by_scaling


def _metric_columns(scaling: Scaling) -> dict[str, object]:
    metric = scaling.metric
    if metric is None:
        return {"metric": "", "value": None, "target": None, "unit": ""}
    unit, parts = ("%", 1) if metric.target_type == UTILIZATION else ("m", 1) if metric.is_cpu else ("/s", 1000)
    value = None if scaling.value is None else scaling.value / parts
    return {"metric": metric.name, "value": value, "target": metric.target / parts, "unit": unit}
