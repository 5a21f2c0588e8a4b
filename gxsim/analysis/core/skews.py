"""Spread constraints that a rollout leaves broken: old pods count for the skew while the new ones are placed."""

from gxsim.kube.scheduler.skews import skews_of
from gxsim.kube.state import NO_OWNER, root_of
from gxsim.kube.state.names import workload_of
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Column, Table, TableSchema

SKEWS = TableSchema(
    "skews",
    "Final skew of the topology spread constraints of workloads that rolled out during the run",
    (
        Column("workload", str, "Namespace and name of the workload"),
        Column("topology_key", str, "The node label that its pods are spread across"),
        Column("skew", int, "Pods in the fullest domain minus those in the emptiest"),
        Column("max_skew", int, "The maxSkew of the constraint"),
    ),
)


def skew_table(timeline: Timeline) -> Table:
    """The table ``skews``."""
    state = timeline.state
    at_start = set(state.pod_template[timeline.at("pod_exists", 0.0) > 0].tolist())
    renewed = {
        pod
        for pod, template in enumerate(state.pod_template.tolist())
        if template not in at_start and (root := root_of(state, pod)) != NO_OWNER and state.owners[root].revision > 1
    }
    return SKEWS.table(
        {
            "workload": workload_of(state, pod),
            "topology_key": constraint.topology_key,
            "skew": int(skew),
            "max_skew": constraint.max_skew,
        }
        for pod, constraint, skew in (skews_of(state) if renewed else ())
        if pod in renewed
    )
