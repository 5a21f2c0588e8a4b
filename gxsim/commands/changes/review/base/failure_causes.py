"""Record why each object goes down in a simulated failure, and report what else that failure does."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from math import inf
from typing import Any, NamedTuple

from gxsim.analysis.base.assumed_load import find_assumed_load
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.gaps.assumed_cluster import has_assumed_nodes
from gxsim.analysis.outage.damage import Damage
from gxsim.analysis.outage.effects import Effect, FailedPod, Meaning, Overloaded
from gxsim.analysis.outage.impact import Impact
from gxsim.analysis.outage.simulated_failure import SimulatedFailure
from gxsim.analysis.placement.required_quotas import find_failover_quotas
from gxsim.analysis.remediation.causes import Cause, NodeOutOfMemory, find_outage_cause
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.remediation.unblock import propose_quota_limits
from gxsim.analysis.runs.failures import BEGIN_S, Failure, FailureKind
from gxsim.analysis.targets.judge import Judge, disruption_of
from gxsim.analysis.targets.suite import Suite
from gxsim.commands.changes.review.base.change import ClusterView
from gxsim.commands.changes.review.base.measurements import describe_cap_fix, find_load_caps
from gxsim.commands.changes.review.findings import WARNING, Finding, Key
from gxsim.kube.state import NO_OWNER, pod_top_owner
from gxsim.model.spec.suite import DATA_LOSS
from gxsim.simulation.dependencies.graph import Vertex, group_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage, OutageKind
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.simulation.results.health import outage_table
from gxsim.util.units import human_duration

# Downtime can differ by this much between nodes alone: leases renew at other times, and a leader must fail over.
NODE_TIMING_TOLERANCE_S = 90.0
METRIC = "outage_causes"
# For the title of a block, which may have several subjects. The phrases of the effects suit only one.
PROBLEMS = {
    Effect.OVERLOADED: "overloaded",
    Effect.OUT_OF_MEMORY: "out of memory",
    Effect.POD_DELETED: "not recreated",
    Effect.JOB_FAILS: "a failed Job",
    Effect.STARTS_EMPTY: "data loss",
    Effect.LEAVES_FILES: "data left in a hostPath",
}


class OutageCause(NamedTuple):
    """The circumstances of one outage.

    *workloads* own the pods of the object that is down. If it is down because of a dependency, *why* explains that, and
    *down_workloads* are the workloads that are down at the time. It *is_cut_off* if a NetworkPolicy keeps its
    replacement pods from their dependencies.
    """

    workloads: tuple[Key, ...]
    cause: Cause | None
    why: str = ""
    down_workloads: tuple[Key, ...] = ()
    is_cut_off: bool = False


def get_causes(damage: Damage) -> Mapping[Vertex, OutageCause]:
    """Return the causes of the outages that deserve a finding of their own; empty if *damage* was not simulated."""
    causes: Mapping[Vertex, OutageCause] = damage.metrics.get(METRIC, {})
    return causes


def measure_causes(run: SimulatedFailure) -> dict[str, Any]:
    """Explain the outages of *run*. This is the ``measure`` of a FailureSweep, whose result ``get_causes`` reads."""
    health, [target] = run.health, run.targets
    failure = Failure(FailureKind(target.kind.lower()), target.name, tuple(run.nodes))
    outages = [outage for outage in run.outages if outage.is_certain and not outage.is_preexisting]
    workloads = {outage.vertex: _owning_workloads(health, outage.vertex) for outage in outages}
    down = tuple(dict.fromkeys(key for outage in outages if outage.is_direct for key in workloads[outage.vertex]))
    causes = {}
    for outage in _worth_reporting(health, outages):
        entry = OutageCause(
            workloads[outage.vertex], find_outage_cause(run.start.state, health, outage, outages, failure)
        )
        if outage.is_direct and _is_cut_off(health, outage):
            entry = entry._replace(is_cut_off=True)
        elif not outage.is_direct or _outlasts(outage, health, [outage.vertex]):
            why = str(outage_table(health, [outage], run.from_s).records()[0].why)
            entry = entry._replace(why=why, down_workloads=down)
        causes[outage.vertex] = entry
    return {METRIC: causes}


def format_downtime(seconds: float) -> str:
    """Return ``until repaired`` or a duration."""
    return "until repaired" if seconds == inf else human_duration(seconds)


def _owning_workloads(health: Health, vertex: Vertex) -> tuple[Key, ...]:
    state = health.timeline.state
    owners = dict.fromkeys(pod_top_owner(state, pod) for pod in health.intrinsic.pods(vertex))
    return tuple(state.owners[owner].full_key for owner in owners if owner != NO_OWNER)


def _worth_reporting(health: Health, outages: Sequence[Outage]) -> Iterator[Outage]:
    """Filter *outages*, leaving out etcd, which has its own rule, and outages that another one implies."""
    etcd = {group_vertex(group.name) for group in health.model.consensus_groups if group.control_plane}
    pods = {outage: set(health.intrinsic.pods(outage.vertex)) for outage in outages}
    quorums = [outage for outage in outages if outage.kind == OutageKind.QUORUM and outage.vertex not in etcd]
    voters = {pod for quorum in quorums for pod in pods[quorum]}
    served = [outage for outage in outages if outage.kind in (OutageKind.SERVICE, OutageKind.WORKLOAD)]
    for outage in served:
        if outage.is_direct or outage.kind == OutageKind.SERVICE or voters.isdisjoint(pods[outage]):
            yield outage
    for quorum in quorums:
        if not any(outage.is_direct and pods[quorum] and pods[quorum] <= pods[outage] for outage in served):
            yield quorum


def _is_cut_off(health: Health, outage: Outage) -> bool:
    """Return True if only a NetworkPolicy explains why *outage* goes on after all its dependencies have recovered."""
    has_policies = bool(health.timeline.state.cluster.network_policies)
    if not has_policies or outage.vertex in health.graph.unreplicated:
        return False
    return _outlasts(outage, health, health.graph.serving_closure(outage.vertex))


def _outlasts(outage: Outage, health: Health, vertices: Iterable[Vertex]) -> bool:
    """Return True if *outage* goes on well after all *vertices* have their own pods back."""
    intervals = (
        interval for vertex in vertices for interval in health.unhealthy_intervals(health.intrinsic(vertex), BEGIN_S)
    )
    recovered_s = max((interval.to_s for interval in intervals if interval.state == FAILS), default=-inf)
    return outage.intervals[-1].to_s > recovered_s + NODE_TIMING_TOLERANCE_S


def select_side_effects(side: ClusterView, impacts: Iterable[Impact]) -> list[Impact]:
    """Return those of *impacts* that are no outage and deserve a finding. Lost files count only for a datastore."""
    harmful = (impact for impact in impacts if impact.is_side_effect and impact.verdict is not Verdict.OK)
    noticed = [impact for impact in harmful if impact.counts_as is not Meaning.LOST_REDUNDANCY]
    judgements = Judge(Suite(), side.classifier).judge(noticed, None)
    return [entry.impact for entry in judgements if entry.loses_data or not entry.impact.loses_files]


def side_effect_finding(side: ClusterView, damage: Damage, impact: Impact) -> Finding:
    """Build the warning on *impact*, a side effect in *damage*."""
    failure, phrase = damage.failure.key, impact.effect.kind.phrase
    problem = PROBLEMS.get(impact.effect, phrase)
    is_assumed = has_assumed_nodes(side.state.cluster)
    label = f"one {failure.kind}" if is_assumed else failure.label
    rule, after = f"{failure.kind}-loss", impact.effect.value.replace("_", " ")
    fix: Proposal | str = ""
    assumption = None
    if impact.loses_files:
        rule = DATA_LOSS
    elif isinstance(impact.payload, Overloaded):
        overload = impact.payload.overload
        rule, after, fix = "overload", f"{overload.saturation:.0%}", side.propose_fix(overload.cause)
        if fix.remedy is Remedy.MAX_REPLICAS and (cap := find_load_caps(side).get(impact.vertex)):
            fix = describe_cap_fix(side, cap)
        elif fix.remedy is Remedy.QUOTA:
            fix = _propose_quota(side, damage, overload.cause.subject.namespace) or fix
        assumption = find_assumed_load(side.placed.case.model).find_for_shortage(overload.cause)
        if overload.cause.has_unknown_processes:
            phrase = problem = "may be overloaded"
    elif impact.effect is Effect.OUT_OF_MEMORY:
        fix = side.propose_fix(NodeOutOfMemory())
    elif impact.effect is Effect.JOB_FAILS:
        fix = f"Let {impact.name} retry a lost pod: review its {impact.reason}"
    elif isinstance(impact.payload, FailedPod) and impact.payload.controller_kind:  # its owner may retry it
        phrase = problem = "may not be recreated"
        fix = "Check that the software which starts this pod also retries it"
    elif impact.effect is Effect.POD_DELETED:
        fix = f"Run {impact.name} as a Job, which retries a lost pod"
    return Finding.on_workload(
        impact.vertex,
        rule,
        WARNING,
        f"it {phrase} if {label} fails",
        after=after,
        summary=f"{impact.name} {phrase} if {label} fails",
        problem=f"{problem} after a {failure.kind} failure",
        why=impact.reason,
        fix=fix,
        assumption=assumption,
        failed_node=failure.name if failure.kind == FailureKind.NODE and not is_assumed else "",
        impacts=(impact,),
        failure=disruption_of(failure.kind),
    )


def _propose_quota(side: ClusterView, damage: Damage, namespace: str) -> Proposal | None:
    """Return the limits that admit the replacement pods of *namespace* in *damage*, and after any node failure."""
    failures = [damage.failure.nodes, *([node] for node in range(len(side.state.nodes)))]
    limits = find_failover_quotas(side.state, namespace, failures)
    return propose_quota_limits(limits) if limits else None
