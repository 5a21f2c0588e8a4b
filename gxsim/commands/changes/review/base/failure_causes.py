"""Record why each object goes down in a simulated failure, for findings and their fixes."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from math import inf
from typing import Any, NamedTuple

from gxsim.analysis.base.runs.failures import BEGIN_S, Failure, FailureKind
from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.simulated_failure import SimulatedFailure
from gxsim.analysis.fixes.remediation.causes import Cause, find_outage_cause
from gxsim.commands.changes.review.findings import Key
from gxsim.kube.state import NO_OWNER, pod_top_owner
from gxsim.simulation.dependencies.graph import Vertex, group_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage, OutageKind
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.simulation.results.health import outage_table
from gxsim.util.units import human_duration

# Downtime can differ by this much between nodes alone: leases renew at other times, and a leader must fail over.
NODE_TIMING_TOLERANCE_S = 90.0
METRIC = "outage_causes"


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
    intervals = (*health.unhealthy_intervals(health.intrinsic(vertex), BEGIN_S) for vertex in vertices)
    recovered_s = max((interval.to_s for interval in intervals if interval.state == FAILS), default=-inf)
    return outage.intervals[-1].to_s > recovered_s + NODE_TIMING_TOLERANCE_S
