"""Say what growth has added, and which quotas and HPAs it exceeds."""

from collections.abc import Iterator, Sequence

from gxsim.analysis.edits.demand_growth import AddedDemand
from gxsim.analysis.edits.replica_growth import ReplicaCap
from gxsim.report.capacity.names import join_names
from gxsim.report.text.formatting import counted


def describe_added_pods(added: AddedDemand | None) -> Iterator[str]:
    """Yield a sentence that counts the pods that growth adds, if there are any."""
    if added and (pods := added.replicas + added.stand_ins):
        yield f"The growth adds {counted(pods, 'pod')} like today's."


def describe_caps(caps: Sequence[ReplicaCap]) -> Iterator[str]:
    """Yield a sentence on the HPA that is furthest from the wanted replicas, if there is one."""
    for cap in caps[:1]:
        name = join_names([str(cap.workload)], 36)
        yield f"{name} needs {cap.wanted} replicas, but its HPA allows {cap.hpa.max_replicas}."


def describe_floors(floors: Sequence[ReplicaCap]) -> Iterator[str]:
    """Yield a sentence on the first HPA that keeps more replicas than are wanted, if there is one."""
    for floor in floors[:1]:
        name, replicas = join_names([str(floor.workload)], 36), counted(floor.hpa.min_replicas, "replica")
        yield f"The HPA of {name} keeps {replicas}, not {floor.wanted}."
