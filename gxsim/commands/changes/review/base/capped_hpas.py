"""Find the HPAs that the load holds at ``maxReplicas``, and say which maximum would serve it."""

from gxsim.analysis.edits.replica_growth import ReplicaCap, describe_raising_maximum
from gxsim.analysis.gaps.assumed_cluster import has_assumed_nodes
from gxsim.analysis.placement.later_pods import WorkloadPeak, find_autoscaled_workloads
from gxsim.analysis.placement.peak_fit import PeakFitter
from gxsim.commands.changes.review.base.change import ClusterView
from gxsim.commands.changes.review.base.measurements import HPA_AT_MAX
from gxsim.commands.changes.review.findings import WARNING, Finding, Key
from gxsim.kube.controllers.hpa.steady_state import find_steady_states
from gxsim.kube.demand.workloads import get_demand
from gxsim.loader.objects.hpa import KIND as HPA_KIND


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
