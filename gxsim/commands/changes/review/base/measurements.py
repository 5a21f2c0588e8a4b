"""Judge one cluster by what it measured: HPAs that memory or load holds at their maximum, and early probes."""

from collections.abc import Iterator

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fit.placement.later_pods import WorkloadPeak, find_autoscaled_workloads
from gxsim.analysis.fit.placement.peak_fit import PeakFitter
from gxsim.analysis.fixes.edits.replica_growth import ReplicaCap, describe_raising_maximum
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.commands.changes.review.base.change import ClusterView
from gxsim.commands.changes.review.findings import ERROR, WARNING, Finding, Key, qualified_name
from gxsim.kube.controllers.hpa.steady_state import find_steady_states
from gxsim.kube.demand.workloads import get_demand
from gxsim.kube.kubelet.pod_timing import ObservedStartup, ObservedStartups, PodLifecycles
from gxsim.kube.kubelet.slow_starts import STARTUP, find_start_deadline
from gxsim.loader.objects.hpa import KIND as HPA_KIND
from gxsim.loader.objects.objects import pod_spec_path
from gxsim.model.k8s.hpa import UTILIZATION
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.units import human_bytes, human_duration

MEMORY_LIMIT, HPA_AT_MAX, PROBE = "memory-limit", "hpa-at-max", "probe"
NEAR_LIMIT = 0.9
START_MARGIN = 1.2  # assumed: a start on a busy node takes this much longer


def memory_hpa_findings(side: ClusterView) -> dict[Key, Finding]:
    """Warn of each HPA that memory drives to its maximum, by workload. The weight is that maximum."""
    model, findings = side.placed.case.model, dict[Key, Finding]()
    demand = get_demand(side.state, model.usage)
    states = find_steady_states(side.state.cluster, demand, model.control_plane) if demand.memory else {}
    for name, steady in states.items():
        hpa = steady.hpa
        if not (steady.deciding and steady.is_held_by_memory) or hpa.max_replicas <= hpa.min_replicas:
            continue
        metric, value = steady.deciding.metric, steady.deciding.value or 0
        if metric.target_type == UTILIZATION:
            why, setting = f"pods use {value}% of their request; the target is {metric.target}%", "request"
        else:
            why = f"pods use {human_bytes(value / 1000)}; the target is {human_bytes(metric.target / 1000)}"
            setting = "target"
        findings[hpa.target] = Finding.on_workload(
            hpa.target,
            HPA_AT_MAX,
            WARNING,
            f"memory drives its HPA to the maximum of {hpa.max_replicas} replicas",
            why=why,
            fix=f"Remove the memory metric from the HPA of {name}, or raise the memory {setting}",
            cause=(HPA_KIND, hpa.target[1], hpa.name),
            path=("spec", "metrics"),
            weight=hpa.max_replicas,
        )
    return findings


def find_slow_starters(side: ClusterView) -> Iterator[tuple[Key, ObservedStartup]]:
    """Yield the workloads whose pods were slow to become Ready in the snapshot, unless the Model sets their time."""
    model = side.placed.case.model
    timings = PodLifecycles(model.kubelet, model.pod_timings)
    for row, observed in side.state.records.get_or_create(ObservedStartups).by_owner.items():
        workload = side.state.owners[row].workload
        if observed.ready_s and workload.full_key in side.workloads and not timings.has_ready_time(workload.template):
            yield workload.full_key, observed


def slow_start_finding(key: Key, template: PodTemplate, observed: ObservedStartup) -> Finding | None:
    """Report a probe of *template* that leaves too little time for the *observed* start; an error if that is sure."""
    deadline, ready_s = find_start_deadline(template), observed.ready_s or 0.0
    if deadline is None or deadline.earliest_s >= START_MARGIN * ready_s:
        return None
    is_fatal = deadline.latest_s < (observed.response_s(template) or 0.0)
    allowed, needed = human_duration(deadline.latest_s), human_duration(round(2 * ready_s))
    action = "Let the startupProbe of {} allow" if deadline.probe == STARTUP else "Give {} a startupProbe that allows"
    index = [container.name for container in template.containers].index(deadline.container)
    return Finding.on_workload(
        key,
        PROBE,
        ERROR if is_fatal else WARNING,
        f"the {deadline.probe} {'kills' if is_fatal else 'may kill'} starting pods within {allowed}",
        why=f"they took {human_duration(round(ready_s))} to become Ready",
        fix=f"{action.format(qualified_name(key))} {needed}",
        path=(*pod_spec_path(key[0]), "containers", index, deadline.probe),
        effect=Verdict.DEGRADED,
    )


def find_load_caps(side: ClusterView) -> dict[Key, ReplicaCap]:
    """Return each HPA whose CPU metric wants more replicas than it allows, by workload. A fixed size is intended."""
    cluster, model = side.state.cluster, side.placed.case.model
    if not cluster.autoscalers:
        return {}
    caps = {}
    for steady in find_steady_states(cluster, get_demand(side.state, model.usage), model.control_plane).values():
        hpa, can_scale = steady.hpa, steady.hpa.max_replicas > max(steady.hpa.min_replicas, 1)
        if can_scale and steady.deciding and steady.is_capped and not (steady.is_held_by_memory or hpa.failure):
            caps[hpa.target] = ReplicaCap(hpa, steady.wanted)
    return caps


def load_cap_finding(side: ClusterView, cap: ReplicaCap) -> Finding:
    """Warn that the load asks for more replicas than an HPA allows."""
    hpa = cap.hpa
    return Finding.on_workload(
        hpa.target,
        HPA_AT_MAX,
        WARNING,
        f"the load needs {cap.wanted} replicas, but its HPA allows {hpa.max_replicas}",
        fix=describe_cap_fix(side, cap),
        cause=(HPA_KIND, hpa.target[1], hpa.name),
        path=("spec", "maxReplicas"),
        weight=cap.wanted,
    )


def describe_cap_fix(side: ClusterView, cap: ReplicaCap) -> str:
    """Return the higher maximum for *cap*, and how many of its pods fit if not all do."""
    fix, state = f"{describe_raising_maximum(cap.hpa)} to {cap.wanted}", side.state
    rows = [row for row, hpa in find_autoscaled_workloads(state) if hpa.target == cap.hpa.target]
    if not rows or has_assumed_nodes(state.cluster):
        return fix
    peak = WorkloadPeak(rows[0], state.owners[rows[0]].workload, cap.wanted, cap.hpa)
    fit = PeakFitter(state, side.placed.framework.profile).fit(peak)
    gets_nodes = bool(state.cluster.node_pools) and fit.fits and not fit.victims
    if fit.without_preemption >= cap.wanted or gets_nodes:
        return fix
    return f"{fix}. Only {fit.without_preemption} of {cap.wanted} pods fit; see gxsim size"
