"""What HorizontalPodAutoscalers did in a run and why, and whether their new pods found a node."""

import numpy as np

from gxsim.model.autoscaler import UTILIZATION
from gxsim.observe.table import Column, Table, TableSchema
from gxsim.state import roots
from gxsim.state.autoscaling import Autoscaled, Scaling
from gxsim.timeline import Timeline

SCALINGS = TableSchema(
    "scalings",
    "Each change of replicas by a HorizontalPodAutoscaler, and each time that maxReplicas begins to prevent one",
    (
        Column("time_s", float, "When the autoscaler synced", "At"),
        Column("autoscaler", str, "Namespace and name of the HorizontalPodAutoscaler", "Autoscaler"),
        Column("workload", str, "Namespace and name of its workload"),
        Column("replicas_before", int, "Replicas before the sync"),
        Column("replicas", int, "Replicas after it", "Replicas"),
        Column("recommended", int, "Replicas that the metrics ask for; empty: only the bounds count", "Asked"),
        Column("limited_by", str, "maxReplicas, minReplicas, stabilization or policy; empty: nothing", "Limited by"),
        Column("metric", str, "Name of the metric that asks for most", "Metric"),
        Column("value", float, "Its value, over the pods that have one"),
        Column("target", float, "Its target"),
        Column("unit", str, "Of both: % of the requests, m for millicores, or /s"),
        Column("visits_per_s", float, "Visits of all pods of the workload, by the Model", "Visits/s"),
        Column("reason", str, "Reason in the Event SuccessfulRescale"),
        Column("from_start", bool, "Whether the metrics have asked for these replicas since the run began"),
        Column("pending", int, "New pods for which the scheduler found no node at first", "Pending"),
        Column("why_pending", str, "What the scheduler said of the first of them"),
    ),
)


def scaling_table(timeline: Timeline) -> Table:
    """The table ``scalings``, in the order of time."""
    state = timeline.state
    scalings = state.records.take(Autoscaled).scalings
    if not scalings:
        return SCALINGS.table(())
    unscheduled = {event.name: event for event in timeline.events if event.reason == "FailedScheduling"}
    root = roots(state)
    pods_of = {owner: np.flatnonzero(root == owner) for owner in {scaling.owner for scaling in scalings}}
    rows = []
    for scaling in scalings:
        owner, pods = state.owners[scaling.owner], pods_of[scaling.owner]
        new = pods[state.pod_created_s[pods] >= scaling.time_s][: max(0, scaling.after - scaling.before)]
        events = filter(None, (unscheduled.get(state.pod_key(pod)) for pod in new.tolist()))
        messages = [event.message for event in events if (event.last_s or event.time_s) >= scaling.time_s]
        rows.append(
            {
                "time_s": scaling.time_s,
                "autoscaler": scaling.autoscaler,
                "workload": f"{owner.namespace}/{owner.name}",
                "replicas_before": scaling.before,
                "replicas": scaling.after,
                "recommended": scaling.recommended,
                "limited_by": scaling.limited_by,
                **_metric_columns(scaling),
                "visits_per_s": scaling.rate,
                "reason": scaling.reason,
                "from_start": scaling.from_start,
                "pending": len(messages),
                "why_pending": messages[0] if messages else "",
            }
        )
    return SCALINGS.table(rows)


def _metric_columns(scaling: Scaling) -> dict[str, object]:
    metric = scaling.metric
    if metric is None:
        return {"metric": "", "value": None, "target": None, "unit": ""}
    unit, parts = ("%", 1) if metric.target_type == UTILIZATION else ("m", 1) if metric.is_cpu else ("/s", 1000)
    value = None if scaling.value is None else scaling.value / parts
    return {"metric": metric.name, "value": value, "target": metric.target / parts, "unit": unit}
