"""Find the largest load factor that overloads no workload: with all nodes up, a node down and a zone down.

The ``LoadMeter`` says what is overloaded. The search assumes that a cluster which carries a load also carries any lower
one. That is not quite true just before an HPA adds a pod, when the survivors of a failure can briefly fall short.

Pending pods are no limit by themselves. A workload without a surviving pod has an outage at any load, so it does not
lower the factor. On full nodes, the factor depends on which pod gets the last capacity, and the lowest of several
orders counts.

A run confirms only the lowest limit. The others are estimated from a few placements, because placing pods takes most of
the time.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache, cached_property, partial
from itertools import count
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.runs.control_plane_failures import ControlPlaneFailures
from gxsim.analysis.base.runs.failures import Failure, FailureKind, fail_nodes, zone_failures
from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.capacity.failure_cases import FailureCases
from gxsim.analysis.capacity.load.load_basis import MIN_COVERAGE, measure_coverage
from gxsim.analysis.capacity.load.load_placement import LoadPlacement, LoadPlacer
from gxsim.analysis.capacity.load.load_result import (
    FACTORS,
    HIGHEST,
    N_MINUS_1,
    NOW,
    TODAY,
    ZONE_DOWN,
    FullAt,
    LimitRow,
    LoadLimit,
    LoadOverload,
    OverloadedWorkload,
)
from gxsim.analysis.fit.sampling import choose_node_sets
from gxsim.analysis.fit.utilisation.extrapolation import CapacityRange, find_capacity_range
from gxsim.analysis.fit.utilisation.meter import has_load
from gxsim.analysis.fit.utilisation.table import Limit, Utilisation
from gxsim.analysis.fixes.edits.load import LoadScope
from gxsim.kube.demand.supply import NO_ROW
from gxsim.kube.state import CPU, NO_OWNER, PENDING, ClusterState, pod_top_owners
from gxsim.loader.case import Case
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.model import Model
from gxsim.simulation.results.overloads import FULL, Basis, Bottleneck, Resource, Shortage

MAX_GUESSES = 5  # after these, a search bisects
MAX_RESCHEDULED = 12  # node failures whose pods are rescheduled; the survivors are checked for all
MAX_ORDERS, MAX_ORDERED_PODS = 12, 1200  # other scheduling orders, and the pods of all of them together
MIN_ROWS = 5  # after the first limit of each kind, further ones fill the table up to this length
NEAR = 1.02  # limits that are full within this multiple of the first one share its row
SCALING_RANGE = 4.0  # HPAs are followed up to this multiple of the first limit
MAX_STEPS, MAX_PLACED_PODS = 6, 1000  # placements in that range, and the pods of all of them together
Rows = tuple[int, ...]  # of the meter's limits


class LoadSituation(NamedTuple):
    """Any one of ``failures``. Those among ``rescheduled`` get their pods replaced, unless they are ``stopping``."""

    failures: Sequence[Failure]
    rescheduled: Collection[Nodes]
    stopping: Collection[Nodes]

    def without(self, node_sets: Collection[Nodes]) -> LoadSituation:
        return self._replace(failures=[failure for failure in self.failures if failure.nodes not in node_sets])


def list_situations(state: ClusterState, model: Model, failures: FailureCases | None) -> dict[str, LoadSituation]:
    """Return the single-node *failures* and all zone failures, by the name of their situation."""
    situations = {}
    if failures:
        stopping = [*failures.control_plane_down, *failures.webhook_down]
        nodes = [fail_nodes(state, nodes) for nodes in (*failures.schedulable, *failures.bounded, *stopping)]
        situations[N_MINUS_1] = LoadSituation(nodes, choose_node_sets(state, 1, MAX_RESCHEDULED), stopping)
    if zones := zone_failures(state):
        control_plane = ControlPlaneFailures(state, model)
        stopping = [zone.nodes for zone in zones if control_plane.explain_outage(zone.nodes)]
        situations[ZONE_DOWN] = LoadSituation(zones, [zone.nodes for zone in zones], stopping)
    return situations


def search_load_limits(placer: LoadPlacer, situations: Mapping[str, LoadSituation]) -> dict[str, LoadLimit]:
    """Return the limit with all nodes up, and that of each of *situations*."""
    limits = {NOW: _find_limit_now(placer)}
    for name, situation in situations.items():
        limits[name] = _FailureSearch(placer, situation).run(limits[NOW])
    return _lower_by_other_orders(placer, situations, limits)


def _lower_by_other_orders(
    placer: LoadPlacer, situations: Mapping[str, LoadSituation], limits: Mapping[str, LoadLimit]
) -> dict[str, LoadLimit]:
    """Return the lowest *limits* of several scheduling orders, if pods compete. Large clusters get fewer orders."""
    lowest = dict(limits)
    if not placer.has_met_competition:
        return lowest
    pods = len(placer.place(limits[NOW].factor).nodes)
    for number in range(1, 1 + min(MAX_ORDERS, MAX_ORDERED_PODS // max(pods, 1))):
        reordered = placer.reordered(number)
        now = _lower_now(reordered, lowest[NOW])
        for name, limit in lowest.items():
            other = min(now, limit.sustained, key=lambda entry: entry.factor)
            if name != NOW:
                other = _FailureSearch(reordered, situations[name]).run(other)
            if other.factor < limit.factor or other.sustained.factor < limit.sustained.factor:
                lowest[name] = replace(limit.lowered_by(other, other.sustained), is_contested=True)
    return lowest


def find_fixed_limit(state: ClusterState, case: Case) -> LoadLimit | None:
    """Return the limit of the load with all nodes up and no new ones, or None if too little usage is known."""
    if not has_load(case.model, state):
        return None
    fixed = state.copy()
    fixed.cluster = replace(state.cluster, node_pools=())
    placer = LoadPlacer(fixed, case.model, case.profile, LoadScope(), case.began_unix_s)
    if measure_coverage(placer.meter.cpu, placer.scope) <= MIN_COVERAGE or not placer.follows.any():
        return None
    return _find_limit_now(placer)


def find_load_range(limit: LoadLimit, case: Case) -> CapacityRange | None:
    """Return the range of the factor of *limit*, if it follows from the measured cost of requests."""
    if not limit.overloaded:
        return None
    cause = limit.overloaded[0].cause
    # Traces time the visits that occupy workers. A CPU time that is not from usage is from the Model.
    is_traced = case.as_traced is not None and not cause.resource.is_cpu
    is_measured = cause.basis is Basis.MEASURED_USAGE or is_traced
    if not is_measured or cause.resource.is_memory or cause.resource is Resource.LEDGER:
        return None
    return find_capacity_range(limit.factor, 1 / (case.cluster.load.factor(str(cause.subject)) or 1.0))


def _find_limit_now(placer: LoadPlacer) -> LoadLimit:
    return _search(partial(_probe_now, placer), _probe_now(placer, TODAY))


def _lower_now(placer: LoadPlacer, limit: LoadLimit) -> LoadLimit:
    probe = _probe_now(placer, FACTORS.index(limit.factor))
    return limit if probe.is_carried else _search(partial(_probe_now, placer), probe)


def _probe_now(placer: LoadPlacer, index: int) -> _Probe:
    return _Probe(placer, placer.place(FACTORS[index]), index)


def find_lasting_overload(state: ClusterState, case: Case, failures: Iterable[Failure]) -> LoadOverload | None:
    """Return the first overload that outlasts rescheduling: with all nodes up, or after one of *failures*."""
    if not has_load(case.model, state):
        return None
    placer = LoadPlacer(state, case.model, case.profile, None, case.began_unix_s)
    for failure in (None, *failures):
        placement = placer.place(1.0)
        if failure:
            placement = placer.reschedule(placement, failure.nodes, is_zone=failure.kind is FailureKind.ZONE)
        if overloaded := _Probe(placer, placement, TODAY).overloaded:
            nodes = np.setdiff1d(np.flatnonzero(state.node_exists), failure.nodes if failure else [])
            allocatable_milli = int(state.allocatable[nodes, CPU].sum())
            return LoadOverload(overloaded, failure, float(placer.demand.cpu_milli.sum()), allocatable_milli)
    return None


class _Probe:
    """The result of one *placement* under the load at ``FACTORS[index]``."""

    def __init__(self, placer: LoadPlacer, placement: LoadPlacement, index: int):
        self._placer, self.placement, self.index = placer, placement, index
        self._utilisation, self._saturation = self._measure(index)
        self.saturation = float(self._saturation.max(initial=0))
        self.is_carried = self.saturation <= FULL

    def _is_exceeded(self, index: int) -> bool:
        return bool(self._measure(index)[1].max(initial=0) > FULL)

    def _measure(self, index: int) -> tuple[Utilisation, NDArray[np.float64]]:
        """Also return the saturation of the limits in the scope. It is inf for a workload of which no pod fits."""
        placer = self._placer
        utilisation = self.placement.measure(placer.build_load(FACTORS[index]))
        saturation = utilisation.saturation.copy()
        for row in self.placement.stops:
            if row != NO_ROW and not utilisation.pods[row] and placer.demand.cpu_milli[row]:
                saturation[row] = np.inf
        return utilisation, np.where(placer.follows, saturation, 0.0)

    @cached_property
    def guess(self) -> int:
        """The index of the largest factor that these very pods carry, or -1 if there is none."""
        first, last = (self.index + 1, HIGHEST + 1) if self.is_carried else (0, self.index)
        return bisect_left(range(last), True, first, key=self._is_exceeded) - 1

    @property
    def overloaded(self) -> list[OverloadedWorkload]:
        """The overloaded workloads, worst first."""
        rows = np.flatnonzero(self._saturation > FULL).tolist()
        unique = dict[tuple[ObjectRef, Bottleneck | Resource], OverloadedWorkload]()
        for row in sorted(rows, key=lambda row: -self._saturation[row]):
            cause = self._placer.explain(self.placement, self._utilisation, row, FACTORS[self.index])
            unique.setdefault((cause.object, cause.limited_by), OverloadedWorkload(cause.object, cause))
        return list(unique.values())

    @property
    def stranded(self) -> Iterator[ObjectRef]:
        """The workloads in the scope that have no pod left because theirs cannot move."""
        rows = set(self.placement.cpu.rows[list(self.placement.stranded)].tolist())
        placer = self._placer
        return (_workload_ref(placer, row) for row in rows if placer.follows[row] and not self._utilisation.pods[row])


_FailureProbe = Callable[[Failure, int], _Probe]


def _workload_ref(placer: LoadPlacer, row: int) -> ObjectRef:
    return ObjectRef(*placer.demand.entries[row].workload.full_key)


def _search(probe_at: Callable[[int], _Probe], probe: _Probe, floor: int = 0) -> LoadLimit:
    """Find the largest factor that is carried, starting from *probe*. That with the index *floor* is known to be.

    Placing pods is the expensive part, so each next factor is the one that the last placement would just carry.
    """
    low, high, overloaded, stride = floor, HIGHEST + 1, list[OverloadedWorkload](), 2
    is_contested = False
    for guesses in count(1):
        if probe.is_carried:
            low = probe.index
        else:
            high, overloaded, is_contested = probe.index, probe.overloaded, probe.placement.is_contested
        if high - low <= 1:
            break
        if guesses <= MAX_GUESSES and low <= probe.guess < high:
            index = max(probe.guess, low + 1)
        elif high > HIGHEST:
            index = min(bisect_left(FACTORS, 2 * FACTORS[low]), HIGHEST)
        else:  # bisect, but look just below the overload first
            index, stride = max((low + high) // 2, high - stride), 3 * stride
        probe = probe_at(index)
    return LoadLimit(factor=FACTORS[low], overloaded=overloaded, is_contested=is_contested)


class _FailureSearch:
    """Finds the lowest limit after any one failure of *situation*."""

    def __init__(self, placer: LoadPlacer, situation: LoadSituation):
        self._placer = placer
        self._failures, self._rescheduled, self._stopping = situation
        self._stranded = set[ObjectRef]()

    def run(self, now: LoadLimit) -> LoadLimit:
        """Return the limit, which is at most *now*."""
        if not self._failures:
            return LoadLimit(factor=0.0)
        failures = [failure for failure in self._failures if failure.nodes in (*self._rescheduled, *self._stopping)]
        interrupted = frozenset(self._find_interrupted())
        # Without node pools, one failure at today's load is the cheapest way to find that no load is carried.
        first = [] if self._placer.state.cluster.node_pools else failures[:1]
        sustained = _lower_from_today(first, self._probe_settled, now) or now
        sustained = _lower(failures, self._probe_settled, sustained)
        # Today's load comes first, because an HPA with few pods can be more fragile than with many.
        limit = _lower_from_today(self._failures, self._probe_survivors, sustained)
        if limit is None:
            index = FACTORS.index(sustained.factor)
            worst_first = sorted(self._failures, key=lambda failure: -self._probe_survivors(failure, index).saturation)
            limit = _lower(worst_first, self._probe_survivors, sustained, TODAY if sustained.factor > 1 else 0)
        if limit.factor < sustained.factor:
            limit = replace(limit, overloaded=list(map(_blame_survivors, limit.overloaded)), recovered=sustained)
        is_contested = limit.is_contested or sustained.is_contested
        return replace(limit, stranded=frozenset(self._stranded), interrupted=interrupted, is_contested=is_contested)

    def _find_interrupted(self) -> Iterator[ObjectRef]:
        """Yield the workloads in the scope that have all their pods on the nodes of one failure."""
        placer, placement = self._placer, self._placer.place(1.0)
        meter, utilisation = placement.meter, placement.measure(placer.build_load(1.0))
        workloads = (meter.find_workload(utilisation, row) for row in np.flatnonzero(placer.follows).tolist())
        following = {workload.full_key for workload in workloads if workload}
        owners = pod_top_owners(meter.state)
        is_counted = (placement.nodes != PENDING) & ~placement.is_broken & (owners != NO_OWNER)
        owners, nodes = owners[is_counted], placement.nodes[is_counted]
        for failure in self._failures:
            is_lost = np.isin(nodes, failure.nodes)
            for owner in np.setdiff1d(owners[is_lost], owners[~is_lost]).tolist():
                if (key := meter.state.owners[owner].workload.full_key) in following:
                    yield ObjectRef(*key)

    def _probe_survivors(self, failure: Failure, index: int) -> _Probe:
        return _Probe(self._placer, self._placer.place(FACTORS[index]).without(failure.nodes), index)

    def _probe_settled(self, failure: Failure, index: int) -> _Probe:
        if failure.nodes in self._stopping:
            return self._probe_survivors(failure, index)
        placer, is_zone = self._placer, failure.kind is FailureKind.ZONE
        probe = _Probe(placer, placer.reschedule(placer.place(FACTORS[index]), failure.nodes, is_zone=is_zone), index)
        self._stranded.update(probe.stranded)
        return probe


def _blame_survivors(entry: OverloadedWorkload) -> OverloadedWorkload:
    return entry._replace(cause=entry.cause._replace(bottleneck=Bottleneck.SURVIVORS))


def _lower(failures: Sequence[Failure], probe_at: _FailureProbe, limit: LoadLimit, floor: int = 0) -> LoadLimit:
    """Lower *limit* until it is carried after each of *failures*, as the factor with the index *floor* is."""
    for failure in failures:
        index = FACTORS.index(limit.factor)
        if index <= floor:
            break
        probe = probe_at(failure, index)
        if not probe.is_carried:
            limit = replace(_search(partial(probe_at, failure), probe, floor), failure=failure)
        elif probe.placement.is_contested:
            limit = replace(limit, is_contested=True)
    return limit


def _lower_from_today(failures: Sequence[Failure], probe_at: _FailureProbe, limit: LoadLimit) -> LoadLimit | None:
    """Return the limit after *failures* if it is below today's load and *limit* is above that, and otherwise None."""
    if limit.factor <= 1:
        return None
    lowered = _lower(failures, probe_at, replace(limit, factor=1.0))
    return lowered if lowered.factor < 1 else None


def _identify(limit: Limit | Shortage) -> Hashable:
    """Return a key that a limit keeps whichever resource bounds its supply."""
    return limit.object, limit.place, limit.resource.is_cpu, limit.resource.is_memory


class LimitTable:
    """The limits that a rising load reaches first. Factors are given by their index in ``FACTORS``.

    The first of each situation is that in *limits*. The others assume that those before them were lifted. For them,
    HPAs add pods at a few factors only, and lost pods are not replaced.
    """

    def __init__(self, placer: LoadPlacer, situations: Mapping[str, LoadSituation], limits: Mapping[str, LoadLimit]):
        self._placer, self._situations, self._limits = placer, situations, limits
        self._indices = {name: FACTORS.index(limit.factor) for name, limit in limits.items()}
        self._steps = self._choose_steps()
        self._place = cache(lambda step: placer.place(FACTORS[step]))
        self._measure = cache(self._measure_at)
        rows = {_identify(limit): row for row, limit in enumerate(placer.meter.limits)}
        self._causes: dict[str, dict[int, Shortage]] = {}  # by situation and row: what sets its factor
        for name, limit in limits.items():
            causes = {_identify(entry.cause): entry.cause for entry in limit.overloaded}
            self._causes[name] = {rows[key]: cause for key, cause in causes.items() if key in rows}

    def _choose_steps(self) -> list[int]:
        """Choose the factors at which pods are placed. Each placement also stands for the factors just below it."""
        first = max(self._limits[NOW].factor, 1.0)
        count = min(MAX_STEPS, MAX_PLACED_PODS // max(len(self._placer.place(first).nodes), 1))
        beyond = np.geomspace(first, SCALING_RANGE * first, count + 1).round(2).tolist()
        steps = {TODAY, *self._indices.values(), *(bisect_left(FACTORS, factor, hi=HIGHEST) for factor in beyond)}
        return sorted(step for step in steps if step >= TODAY)

    def _find_step(self, index: int) -> int:
        return self._steps[bisect_left(self._steps, index, hi=len(self._steps) - 1)]

    def _measure_at(self, index: int, failed_nodes: Nodes) -> Utilisation:
        placement = self._place(self._find_step(index)).without(failed_nodes)
        return placement.measure(self._placer.build_load(FACTORS[index]))

    def _saturation(self, rows: Rows, index: int, failed_nodes: Nodes = ()) -> NDArray[np.float64]:
        return self._measure(index, failed_nodes).saturation[list(rows)]

    def build(self) -> list[LimitRow]:
        """List what sets the factors, the first limit of each other kind, and then the next ones, lowest first."""
        limits, table = self._placer.meter.limits, list[LimitRow]()
        unlisted = dict.fromkeys(np.flatnonzero(self._placer.follows).tolist())
        missing_kinds = dict.fromkeys(limits[row].resource for row in unlisted)

        def add(rows: Sequence[int]) -> None:
            table.extend(self._build_rows(rows))
            for row in rows:
                del unlisted[row]
                missing_kinds.pop(limits[row].resource, None)

        near = bisect_right(FACTORS, NEAR * self._limits[NOW].factor, hi=HIGHEST)
        saturation = self._measure(near, ()).saturation
        add([row for row in unlisted if row in self._causes[NOW] or saturation[row] > FULL])
        for causes in self._causes.values():
            add([row for row in causes if row in unlisted])
        for kind in list(missing_kinds):
            add(self._find_first(tuple(row for row in unlisted if limits[row].resource is kind)))
        while len(table) < MIN_ROWS and (rows := self._find_first(tuple(unlisted))):
            add(rows)
        return sorted(table, key=lambda row: list(row.full_at.values()))

    def _find_first(self, rows: Rows) -> list[int]:
        """Return those of *rows* that are full first with all nodes up, or none if no factor fills them."""
        index = self._search(rows, NOW) if rows else HIGHEST
        if index == HIGHEST:
            return []
        return [row for row, share in zip(rows, self._saturation(rows, index + 1), strict=True) if share > FULL]

    def _search(self, rows: Rows, situation: str, failed_nodes: Nodes = ()) -> int:
        """Return the largest factor that all *rows* carry. It is at least that of the *situation*."""

        def is_exceeded(index: int) -> bool:
            return bool(self._saturation(rows, index, failed_nodes).max() > FULL)

        carried = self._indices[situation]
        for step in (*self._steps, HIGHEST):
            if step > carried and is_exceeded(step):
                return bisect_left(range(step), True, carried + 1, key=is_exceeded) - 1
            carried = max(carried, step)
        return HIGHEST

    def _build_rows(self, rows: Iterable[int]) -> Iterator[LimitRow]:
        """Yield one row for those of *rows* that are full for the same reason, with their lowest factors."""
        groups = defaultdict[Hashable, dict[int, Shortage]](dict)
        findings = {row: self._find_full_now(row) for row in rows}
        for row, (_, cause) in sorted(findings.items(), key=lambda item: item[1][0]):
            called = cause.place if cause.resource in (Resource.CONNECTION_POOL, Resource.MAX_CONNECTIONS) else ""
            reason = cause.resource, cause.limited_by, cause.has_hot_pods, called, self._placer.meter.limits[row].basis
            groups[reason][row] = cause
        for causes in groups.values():
            members = tuple(causes)
            now, first = findings[members[0]]
            used = float(self._saturation(members, TODAY).max())
            if first.resource is Resource.NODE_CPU:  # Other pods take the idle CPU too as the load rises.
                used = max(used, self._place(TODAY).measure_busiest_node(members))
            failed = {name: min(now, self._find_full_after(members, name)) for name in self._situations}
            yield LimitRow(
                causes=tuple(causes.values()),
                basis=self._placer.meter.limits[members[0]].basis,
                used=used,
                full_at={NOW: now, **failed},
            )

    def _find_full_now(self, row: int) -> tuple[FullAt, Shortage]:
        if cause := self._causes[NOW].get(row):
            return FullAt(self._limits[NOW].factor), cause
        index = self._search((row,), NOW)
        above = min(index + 1, HIGHEST)
        placement = self._place(self._find_step(above))
        cause = self._placer.explain(placement, self._measure(above, ()), row, FACTORS[self._find_step(above)])
        return self._describe((row,), index), cause

    def _find_full_after(self, rows: Rows, situation: str) -> FullAt:
        """Return the factor of *rows* after the failure that fills them most at the limit of the *situation*."""
        failures, index = self._situations[situation].failures, max(self._indices[situation], TODAY)
        if not failures or not self._causes[situation].keys().isdisjoint(rows):
            return FullAt(self._limits[situation].factor)
        worst = max(failures, key=lambda failure: self._saturation(rows, index, failure.nodes).max())
        return self._describe(rows, self._search(rows, situation, worst.nodes))

    def _describe(self, rows: Rows, index: int) -> FullAt:
        may_scale = index >= self._steps[-1] and all(map(self._may_scale_further, rows))
        return FullAt(FACTORS[index], is_lower_bound=index == HIGHEST or may_scale)

    def _may_scale_further(self, row: int) -> bool:
        """Return True if an HPA would add pods for the limit in *row* beyond those of the last placement."""
        placer, last = self._placer, self._steps[-1]
        workload = self._place(last).meter.find_workload(self._measure(last, ()), row)
        steady = placer.steady_states(FACTORS[last]).get(workload.key) if workload else None
        if workload is None or steady is None or placer.demand.rows.get(workload.key) in self._place(last).stops:
            return False
        return steady.replicas < placer.steady_states(FACTORS[HIGHEST])[workload.key].replicas
