"""Find the pods that are OOMKilled or evicted under memory pressure after a failure has displaced other pods."""

from gxsim.analysis.outage.simulated_failure import SimulatedFailure
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.results.events import memory_events

OUT_OF_MEMORY = TableSchema(
    "out_of_memory",
    "Workloads whose pods are OOMKilled or evicted under memory pressure because of the failure",
    (
        Column("node", str, "Name of the node", "Node"),
        Column("workload", str, "Namespace and name of the workload or bare pod", "Workload"),
        Column("killed", int, "Number of OOM kills"),
        Column("evicted", int, "Pods that the kubelet evicts"),
        Column("first_s", float, "Time of the first kill or eviction"),
    ),
    given_by=("gxsim lose",),
)


def out_of_memory_table(failure: SimulatedFailure) -> Table:
    """Tabulate the OOM kills and memory evictions that the baseline does not have, by node and workload."""
    events_by_workload = memory_events(failure.timeline, failure.lost_s)
    in_baseline = memory_events(failure.baseline.timeline, failure.lost_s) if events_by_workload else {}
    return OUT_OF_MEMORY.table(
        {
            "node": node,
            "workload": workload,
            "killed": sum(event.reason == "OOMKilling" for event in events),
            "evicted": sum(event.reason == "Evicted" for event in events),
            "first_s": events[0].time_s,
        }
        for (node, workload), events in events_by_workload.items()
        if (node, workload) not in in_baseline and is_in_namespace(workload, failure.namespace)
    )
