"""The definition of an outage. Commands filter and aggregate the result of ``find_outages``."""

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum
from functools import cache, partial
from itertools import filterfalse

import numpy as np

from gxsim.kube.datastores.store import ResolvedStore
from gxsim.kube.state import pod_top_owners
from gxsim.kube.state.selection import pods_on_unknown_nodes, workloads_without_service
from gxsim.model.base.table import SOONEST_S
from gxsim.simulation.dependencies import graph
from gxsim.simulation.dependencies.crash_backoff import CrashBackoffs
from gxsim.simulation.dependencies.detection import find_margin_s, list_detections
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, Vertex, group_vertex
from gxsim.simulation.dependencies.health import Health, HealthInterval
from gxsim.simulation.dependencies.intrinsic_health import Votes
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, WORKING, StateSeries, worst
from gxsim.simulation.dependencies.quorum_stores import is_replicated
from gxsim.util.kernels.intervals import at, total_duration_s

# A failure shifts the timing of unrelated start-ups and crash loops. Extra downtime within either margin is noise.
BASELINE_MARGIN_S = 10.0
BASELINE_MARGIN_RATIO = 0.1

Baseline = Health | Callable[[], Health | None] | None


class OutageKind(Enum):
    """The kind of object that is down. Except for ``WORKLOAD``, the value is the kind of its vertex."""

    SERVICE = graph.SERVICE
    WORKLOAD = "Workload"  # a workload or bare pod that no Service selects
    QUORUM = graph.GROUP
    CONTROL_PLANE = graph.CONTROL_PLANE.kind
    DNS = graph.DNS.kind
    PATH = graph.PATH
    ENTRY_POINT = graph.ENTRY
    CHANNEL = graph.CHANNEL


_KINDS = {kind.value: kind for kind in OutageKind}
CALLED_KINDS = (graph.PATH, graph.ENTRY, graph.CHANNEL, graph.DNS.kind, graph.SERVICE)


@dataclass(frozen=True, slots=True, kw_only=True)
class Outage:
    """The downtime of one object in one run."""

    vertex: Vertex
    intervals: tuple[HealthInterval, ...]  # at least one, in order of time
    is_permanent: bool  # still down when the run ends
    is_direct: bool  # it lacks endpoints, pods, data or quorum itself, and not only a dependency
    is_preexisting: bool = False  # also down in the baseline
    risk: Outage | None = None  # the further time in which it may be down, if that was asked for
    detection_margin_s: float = 0.0  # how much longer it lasts if the failed node is noticed as late as possible
    crash_backoff_s: float = 0.0  # how much longer an object at risk may stay down, if liveness probes restart its pods
    blocked_s: float = 0.0  # the part in which an upgrade only waits for a blocked drain to time out

    @property
    def kind(self) -> OutageKind:
        return _KINDS.get(self.vertex.kind, OutageKind.WORKLOAD)

    @property
    def name(self) -> str:
        """The name used in result tables, such as ``shop/cart``."""
        return self.vertex.key

    @property
    def is_certain(self) -> bool:
        """False if the object is only at risk, through a dependency that is inferred or partial."""
        return self.intervals[0].state == FAILS

    @property
    def start_s(self) -> float:
        return self.intervals[0].from_s

    @property
    def end_s(self) -> float | None:
        """Time of the last recovery; None if the outage is permanent."""
        return None if self.is_permanent else self.intervals[-1].to_s

    @property
    def observed_s(self) -> float:
        """Downtime until the end of the run."""
        return total_duration_s(self.intervals)

    @property
    def downtime_s(self) -> float:
        """Downtime without ``blocked_s``; inf if the outage is permanent."""
        return math.inf if self.is_permanent else self.observed_s - self.blocked_s


def find_outages(
    health: Health,
    baseline: Baseline = None,
    *,
    from_s: float = 0.0,
    vertices: Iterable[Vertex] | None = None,
    include_at_risk: bool = False,
    include_preexisting: bool = False,
) -> list[Outage]:
    """Return the outages caused by a failure, one per object, longest first.

    The failure causes an outage if the object goes down at that instant, or is down for longer than in the baseline.
    A dependency that is already broken does not hide that the object loses its own endpoints.

    Parameters
    ----------
    health
        The run with the failure.
    baseline
        A run of at least the same length without the failure, or a function that simulates it on demand.
        With None, only downtime that is already under way at *from_s* is pre-existing.
    from_s
        When the failure begins. Earlier downtime is ignored.
    vertices
        The objects to examine; by default ``outage_candidates(health)``.
    include_at_risk
        Also return objects that may be down (``is_certain`` is False).
    include_preexisting
        Also return objects that are down regardless of the failure (``is_preexisting`` is True).
    """
    get_baseline = cache(baseline) if callable(baseline) else lambda: baseline
    outages = []
    for vertex in _find_suspects(health) if vertices is None else vertices:
        if vertex != CONTROL_PLANE and health.is_unaffected(vertex):
            continue
        compare = partial(_compare_with_baseline, health, get_baseline, vertex, from_s)
        outage = compare(measure=_unhealthy_intervals, state=FAILS)
        if outage and outage.is_preexisting and vertex != CONTROL_PLANE:
            outage = _prefer_new(outage, compare(measure=_intrinsic_intervals, state=FAILS))
        if include_at_risk and (outage is None or outage.is_preexisting):
            outage = _prefer_new(outage, compare(measure=_unhealthy_intervals, state=MAY_FAIL))
        elif include_at_risk and outage:
            risk = compare(measure=_unhealthy_intervals, state=MAY_FAIL)
            if risk and not risk.is_preexisting:
                outage = replace(outage, risk=risk)
        if outage and (include_preexisting or not outage.is_preexisting):
            outages.append(outage)
    if outages and (detections := list_detections(health.timeline)):
        margin_s = partial(find_margin_s, detections=detections, control_plane=health.model.control_plane)
        outages = [replace(outage, detection_margin_s=margin_s(outage.intervals)) for outage in outages]
    if outages and include_at_risk:
        backoffs = CrashBackoffs(health, from_s)
        outages = [_with_crash_backoff(outage, backoffs) for outage in outages]
    return sorted(outages, key=lambda outage: (not outage.is_certain, -outage.downtime_s, outage.vertex))


def _with_crash_backoff(outage: Outage, backoffs: CrashBackoffs) -> Outage:
    if outage.risk:
        return replace(outage, risk=_with_crash_backoff(outage.risk, backoffs))
    if outage.is_certain or outage.is_permanent or outage.is_preexisting:
        return outage
    return replace(outage, crash_backoff_s=backoffs.find_delay_s(outage.vertex))


def outage_candidates(health: Health) -> list[Vertex]:
    """List the objects that can have an outage. A Service stands for the workloads that it selects."""
    return list(dict.fromkeys((*called_or_dependent(health), *_list_uncalled_candidates(health))))


def _find_suspects(health: Health) -> list[Vertex]:
    """List the ``outage_candidates`` in any order, leaving out the many that are obviously unaffected."""
    vertices = set[Vertex]().union(*map(health.graph.vertices_by_kind, CALLED_KINDS))
    vertices -= health.intrinsic.steady_services
    vertices.update(health.states.inheriting, health.graph.unreplicated, health.external_states)
    called = called_or_dependent(health, sorted(vertex for vertex in vertices if vertex in health.graph.vertices))
    return list(dict.fromkeys((*called, *_list_uncalled_candidates(health))))


def _list_uncalled_candidates(health: Health) -> list[Vertex]:
    """List the workloads without a Service, the consensus groups and the control plane."""
    unselected = workloads_without_service(health.timeline.state)
    workloads = (health.intrinsic.pod_workloads[pod] for pods in unselected.values() for pod in pods)
    groups = (group_vertex(name) for name, _ in evaluated_groups(health))
    return [*filterfalse(health.graph.diagnostics.__contains__, workloads), *groups, CONTROL_PLANE]


def called_or_dependent(health: Health, among: Iterable[Vertex] | None = None) -> Iterator[Vertex]:
    """Yield the objects of the dependency graph, or those *among* them, whose outages are reported.

    These are the objects that clients call, such as Services, and the workloads without a Service that lose a
    dependency.
    """
    for vertex in filterfalse(health.graph.internal.__contains__, health.graph.vertices if among is None else among):
        is_unselected = vertex in health.graph.workloads and not health.graph.services_selecting(vertex)
        may_lose_dependency = is_unselected and health.states.from_dependencies(vertex).worst_state >= MAY_FAIL
        if vertex.kind in CALLED_KINDS or may_lose_dependency:
            yield vertex


def evaluated_groups(health: Health) -> Iterator[tuple[str, Votes]]:
    """Yield the name and votes of each configured or detected consensus group that has members."""
    configured = [group.name for group in health.model.consensus_groups]
    for name in dict.fromkeys([*configured, *(group for _, group in evaluated_stores(health))]):
        if (votes := health.intrinsic.votes(group_vertex(name))).members:
            yield name, votes


def evaluated_stores(health: Health) -> Iterator[tuple[ResolvedStore, str]]:
    """Yield each replicated datastore whose quorum can be judged, with the name of its consensus group.

    A datastore is left out if the node of one of its voting members is unknown.
    """
    state = health.timeline.state
    replicated = [store for store in health.intrinsic.stores.values() if is_replicated(state, store)]
    unplaced = set(pod_top_owners(state)[pods_on_unknown_nodes(state)].tolist()) if replicated else set()
    return ((store, store.group_name) for store in replicated if unplaced.isdisjoint(store.voters))


def _prefer_new(preexisting: Outage | None, other: Outage | None) -> Outage | None:
    """Return the outage *other* if it is absent from the baseline; otherwise *preexisting*, or else *other*."""
    return other if other and not other.is_preexisting else preexisting or other


def _compare_with_baseline(
    health: Health,
    get_baseline: Callable[[], Health | None],
    vertex: Vertex,
    from_s: float,
    *,
    measure: Callable[[Health, Vertex], Iterable[HealthInterval]],
    state: int,
) -> Outage | None:
    """Return the outage in which *vertex* has *state* from *from_s* on; None if it never has.

    *measure* yields the unhealthy intervals of a vertex in a run. If the failure adds downtime to that of the baseline,
    the outage holds only the added intervals. Otherwise it is marked as pre-existing. *get_baseline* is called only if
    needed.
    """
    horizon_s = health.timeline.horizon_s
    whole = [interval for interval in measure(health, vertex) if interval.state == state]
    intervals = _clip(whole, from_s, horizon_s)
    if not intervals:
        return None
    outage = _build_outage(health, vertex, intervals)
    under_way = _clip([interval for interval in whole if interval.from_s < max(from_s, SOONEST_S)], from_s, horizon_s)
    if outage.start_s == from_s and not under_way:
        return outage

    baseline, expected = get_baseline(), under_way
    if baseline is not None and vertex in baseline.graph.vertices:
        as_bad = [interval for interval in measure(baseline, vertex) if interval.state >= state]
        expected = _clip(as_bad, from_s, horizon_s)
    added = [interval for interval in intervals if interval not in expected]
    shifted_s = total_duration_s([interval for interval in expected if interval not in intervals])
    margin_s = max(BASELINE_MARGIN_S, BASELINE_MARGIN_RATIO * shifted_s) if shifted_s else 0.0
    if total_duration_s(added) > shifted_s + margin_s:
        return _build_outage(health, vertex, added)
    return replace(outage, is_preexisting=True)


def _build_outage(health: Health, vertex: Vertex, intervals: Sequence[HealthInterval]) -> Outage:
    intrinsic = _intrinsic_status(health, vertex)
    return Outage(
        vertex=vertex,
        intervals=tuple(intervals),
        is_permanent=intervals[-1].to_s >= health.timeline.horizon_s,
        is_direct=vertex == CONTROL_PLANE or any(_fails_during(intrinsic, interval) for interval in intervals),
    )


def _intrinsic_status(health: Health, vertex: Vertex) -> StateSeries:
    """Return the health of *vertex* without its dependencies, counting lost data and unreachable addresses as down."""
    return worst(health.intrinsic(vertex), health.unpropagated(vertex))


def _intrinsic_intervals(health: Health, vertex: Vertex) -> Iterable[HealthInterval]:
    """Return the intervals in which *vertex* is unhealthy regardless of its dependencies."""
    return health.unhealthy_intervals(_intrinsic_status(health, vertex))


def _unhealthy_intervals(health: Health, vertex: Vertex) -> Iterable[HealthInterval]:
    """Return the intervals in which *vertex* is unhealthy. For the control plane, leader failovers do not count."""
    return _control_plane_downtime(health) if vertex == CONTROL_PLANE else health.intervals(vertex)


def _control_plane_downtime(health: Health) -> Iterator[HealthInterval]:
    """Yield the intervals in which the API server, etcd, the controllers or the scheduler are unavailable.

    A leader election that another node wins while the API stays writable is a failover, not an outage.
    """
    api = api_status(health)
    leaders = health.timeline.levels("control_plane_leader")
    for interval in health.unhealthy_intervals(worst(health.intrinsic(CONTROL_PLANE), api)):
        old_leader, new_leader = at(*leaders, np.array([np.nextafter(interval.from_s, 0.0), interval.to_s]))
        has_new_leader = interval.to_s < health.timeline.horizon_s and new_leader != old_leader
        if not has_new_leader or _fails_during(api, interval):
            yield interval


def api_status(health: Health) -> StateSeries:
    """Return the state of the Kubernetes API: it fails while no API server is up or etcd rejects writes."""
    levels = map(health.timeline.levels, ("apiserver_up", "etcd_quorum"))
    return worst(*(StateSeries.from_changes(times_s, (is_up < 1) * FAILS) for times_s, is_up in levels))


def _fails_during(steps: StateSeries, interval: HealthInterval) -> bool:
    """Return True if the health series *steps* is FAILS at any time in *interval*."""
    if steps is WORKING:
        return False
    is_within = (steps.times_s > interval.from_s) & (steps.times_s < interval.to_s)
    return bool(steps.at(interval.from_s) == FAILS or FAILS in steps.states[is_within])


def _clip(intervals: Iterable[HealthInterval], from_s: float, to_s: float) -> list[HealthInterval]:
    clipped = (HealthInterval(max(start_s, from_s), min(end_s, to_s), state) for start_s, end_s, state in intervals)
    return [interval for interval in clipped if interval.from_s < interval.to_s]
