"""Pods that the kernel kills or a kubelet evicts for want of memory, once the pods of lost nodes have moved."""

from gxsim.analysis.outage.loss import PlayedLoss
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.results.warning_events import memory_events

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


def out_of_memory(loss: PlayedLoss) -> Table:
    """One row for each node and workload, in the order in which they run out."""
    events = memory_events(loss.timeline, loss.lost_s)
    anyway = memory_events(loss.quiet.timeline, loss.lost_s) if events else {}
    return OUT_OF_MEMORY.table(
        {
            "node": node,
            "workload": workload,
            "killed": sum(event.reason == "OOMKilling" for event in own),
            "evicted": sum(event.reason == "Evicted" for event in own),
            "first_s": own[0].time_s,
        }
        for (node, workload), own in events.items()
        if (node, workload) not in anyway and is_in_namespace(workload, loss.namespace)
    )
