"""Compare the usage that was supplied with the pods and hours that were expected, and note what is assumed of it."""

from collections import defaultdict
from collections.abc import Iterator

from gxsim.analysis.base.state.service_status import SYSTEM_NAMESPACE
from gxsim.kube.demand.workloads import CpuDemand, count_expected_pods, get_demand
from gxsim.kube.state import ClusterState
from gxsim.model.base.notes import ABOUT_USAGE, ASSUMED, UNKNOWN, Gap, GapReason, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS, Workload
from gxsim.model.k8s.metrics import MeasuredUsage, UsageFlaw
from gxsim.model.spec.model import Model, find_usage
from gxsim.model.spec.request_paths import DAY_S
from gxsim.util.units import human_duration, listed

MIN_SHARE = 0.5  # assumed: of pods or hours, from which the rest can be estimated
COMPLETE_SHARE = 0.9  # of the hours
CAUSES = {
    UsageFlaw.UNMATCHED: "no CPU series matches",
    UsageFlaw.PARTIAL_RESPONSE: "the server's response is partial",
    UsageFlaw.SEVERAL_CLUSTERS: "it mixes several clusters",
}


def find_usage_notes(state: ClusterState, model: Model) -> Iterator[Note]:
    """Yield a note for each way in which usage is incomplete. It has a gap unless the rest can be estimated."""
    cluster, measured = state.cluster, state.cluster.measured
    yield from _notes_on_assumed_split(get_demand(state, model.usage))
    if not (measured.flaws or measured.table):
        return
    keys, hpas = {w.full_key for w in cluster.workloads}, {hpa.target: hpa for hpa in cluster.autoscalers}
    longest_s = max((usage.coverage.measured_s for usage in measured.table.values()), default=0.0)
    has_supplied_usage = any(usage.is_supplied for usage in measured.table.values())
    affected = defaultdict[tuple[GapReason | None, str], list[ObjectRef]](list)
    for workload in cluster.workloads:
        is_running = workload.kind in POD_REPLACING_KINDS and workload.replicas and workload.owner_key not in keys
        if not is_running or workload.kind == "DaemonSet" or find_usage(model.usage, workload.namespace, workload.name):
            continue
        if has_supplied_usage and _is_unmeasured(measured, workload):
            affected[GapReason.PARTIAL_USAGE, CAUSES[UsageFlaw.UNMATCHED]].append(ObjectRef(*workload.full_key))
            continue
        expected_pods = count_expected_pods(cluster, workload, hpas.get(workload.full_key))
        for shortfall in _find_shortfalls(measured, workload.key, expected_pods, longest_s):
            affected[shortfall].append(ObjectRef(*workload.full_key))
    for (reason, cause), refs in affected.items():
        subject = f"usage of {listed([str(ref) for ref in refs], 2)}"
        if reason:
            yield Note(category=UNKNOWN, subject=subject, reason=cause, gap=Gap(tuple(refs), reason, cause))
        else:
            text = f"{cause}; the rest is assumed to be alike"
            yield Note(category=ASSUMED, subject=subject, reason=text, about=ABOUT_USAGE, first=True)


def _is_unmeasured(measured: MeasuredUsage, workload: Workload) -> bool:
    """Return True if the supplied usage omits *workload*, which alone may be the bottleneck.

    Exports often leave out kube-system, whose add-ons carry little of the load.
    """
    if workload.namespace == SYSTEM_NAMESPACE or workload.key in measured.flaws:
        return False
    usage = measured.table.get(workload.key)
    return usage is None or not usage.is_supplied


def _find_shortfalls(
    measured: MeasuredUsage, workload: str, expected_pods: int, longest_s: float
) -> Iterator[tuple[GapReason | None, str]]:
    """Yield the kind of gap, if it is one, and the cause. *longest_s* is the most time that any series covers."""
    if workload in measured.flaws:
        yield GapReason.PARTIAL_USAGE, CAUSES[measured.flaws[workload]]
        return
    usage = measured.table.get(workload)
    if usage is None or not usage.is_supplied:
        return
    pods, measured_s, expected_s = usage.coverage.pods, usage.coverage.measured_s, usage.coverage.expected_s
    if pods is not None and pods < expected_pods:
        is_gap = pods < MIN_SHARE * expected_pods
        yield GapReason.PARTIAL_USAGE if is_gap else None, f"it covers {pods} of {expected_pods} pods"
    if measured_s >= COMPLETE_SHARE * expected_s:
        measured_s, expected_s = longest_s, measured.requested_s
    if measured_s < COMPLETE_SHARE * expected_s:
        is_gap = measured_s < min(MIN_SHARE * expected_s, COMPLETE_SHARE * DAY_S)
        yield GapReason.SHORT_USAGE if is_gap else None, f"it covers {_roughly(measured_s)} of {_roughly(expected_s)}"


def _roughly(duration_s: float) -> str:
    unit_s = 3600 if duration_s > 2 * 3600 else 60
    return human_duration(round(duration_s / unit_s) * unit_s)


def _notes_on_assumed_split(demand: CpuDemand) -> Iterator[Note]:
    """Yield a note on the workloads whose CPU limits apply per container, while their usage is known per pod."""
    if names := [entry.workload.key for entry in demand.entries if entry.is_split_assumed]:
        subject = f"CPU per container of {listed(names, 2)}"
        reason = "all counts against the main container's limit; measure with kubectl top pods --containers"
        yield Note(category=ASSUMED, subject=subject, reason=reason, about=ABOUT_USAGE, first=True)
