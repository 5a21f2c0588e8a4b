"""Say what growth has added, and which quotas and HPAs it exceeds."""

from collections.abc import Iterator, Sequence

from gxsim.analysis.edits.demand_growth import AddedDemand
from gxsim.analysis.edits.replica_growth import ReplicaCap
from gxsim.report.capacity.names import join_names
from gxsim.report.text.formatting import counted


def describe_added_pods(added: AddedDemand | None) -> Iterator[str]:
    """Yield a sentence that counts the new replicas and stand-ins, if there are any."""
    parts = [counted(added.replicas, "replica")] if added and added.replicas else []
    if added and added.stand_ins:
        parts.append(f"{counted(added.stand_ins, 'pod')} as stand-ins for workloads that cannot scale out")
    if parts:
        yield f"Growth adds {', and '.join(parts)}."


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
