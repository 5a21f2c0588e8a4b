"""Say what growth has added, and which quotas and HPAs it exceeds."""

from collections.abc import Iterator, Sequence

from gxsim.analysis.edits.demand_growth import AddedDemand
from gxsim.analysis.edits.replica_growth import ReplicaCap, describe_raising_maximum
from gxsim.analysis.placement.admission_denials import describe_quota_fix
from gxsim.report.capacity.names import join_names
from gxsim.report.common.answer import FixLine
from gxsim.report.text.formatting import counted, listed, plural


def describe_added_pods(added: AddedDemand | None) -> Iterator[str]:
    """Yield a sentence that counts the new replicas and stand-ins, if there are any."""
    counts = {"replica": added.replicas, "placeholder pod": added.stand_ins} if added else {}
    if parts := [counted(count, noun) for noun, count in counts.items() if count]:
        meaning = " (for workloads that are unsafe to scale)" if added and added.stand_ins else ""
        yield f"Growth adds {listed(parts)}{meaning}."


def describe_exceeded_quotas(added: AddedDemand | None) -> Iterator[str]:
    """Yield a sentence that names the quotas that would reject the new pods, if there are any."""
    if added and added.quotas:
        yield f"Growth exceeds the {plural(len(added.quotas), 'quota', 'quotas')} {join_names([*added.quotas], 50)}."


def exceeded_quota_fixes(added: AddedDemand | None) -> Iterator[FixLine]:
    """Yield the limits that the answer assumes, with one fix per namespace."""
    quotas = added.quotas if added else {}
    texts = (describe_quota_fix(quota, limits, quotas) for quota, limits in quotas.items())
    return (FixLine(f"{text}.") for text in dict.fromkeys(texts))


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


def cap_fixes(caps: Sequence[ReplicaCap]) -> Iterator[FixLine]:
    """Yield the maxReplicas that the plan assumes, which the first fix may sum up for several HPAs."""
    fixes = [f"{describe_raising_maximum(cap.hpa)} to {cap.wanted}" for cap in caps]
    if fixes[1:]:
        yield FixLine(
            f"{fixes[0]}, and that of {len(fixes) - 1} more (-v).", commands=[f"# {fix}" for fix in fixes[1:]]
        )
    elif fixes:
        yield FixLine(f"{fixes[0]}.")
