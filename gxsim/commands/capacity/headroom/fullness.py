"""Measure how full each limit is at one load, with all nodes up and right after some have failed."""

import math
from collections import defaultdict
from collections.abc import Hashable, Mapping, Sequence
from fractions import Fraction
from functools import cache, cached_property
from typing import NamedTuple

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.analysis.base.runs.failures import fail_nodes
from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.capacity.load.load_headroom import find_load_limits
from gxsim.analysis.capacity.load.load_placement import LoadPlacement, LoadPlacer
from gxsim.analysis.capacity.load.load_result import LOW_FACTOR, LimitRow, LoadLimits, PathOutage
from gxsim.analysis.capacity.load.path_outages import PathOutageFinder
from gxsim.analysis.fit.checker import reschedule_stranded_pods
from gxsim.analysis.fit.placement.place import Placed, place
from gxsim.analysis.fit.placement.pool_requests import PoolMeter
from gxsim.analysis.fit.utilisation.table import Load, Utilisation
from gxsim.analysis.fixes.edits.grown_case import grow_case
from gxsim.analysis.fixes.edits.load import LoadScope
from gxsim.analysis.inputs.case import with_settled_hpas
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.kube.apiserver.pod_requests import Quantities
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.state import CPU, MEMORY, PODS, ClusterState
from gxsim.model.base.notes import Action
from gxsim.simulation.results.overloads import FULL, Resource
from gxsim.util.units import Quantity

MAX_GROUPS = 7  # after the fullest of each resource, further ones fill the list up to this length
MAX_TIGHT_GROUPS = 10  # the same for those with little margin or none


class QuotaUse(NamedTuple):
    """The amount of one ``resource`` that pods and PVCs use of a ResourceQuota."""

    namespace: str
    name: str
    resource: str
    used: Quantity
    hard: Quantity

    @property
    def share(self) -> float:
        return _divide(float(self.used.value), float(self.hard.value))


class NodeRequests(NamedTuple):
    """The requests for the resource in ``column``, as ``shares`` of a ``pool``: now, and then after a failure."""

    pool: str
    column: int
    shares: Sequence[float]
    fullest_node: str
    fullest_share: float


class Level(NamedTuple):
    """The ``share`` of a limit that is used, which is None if no pod serves."""

    share: float | None
    is_overloaded: bool = False


class LimitLevels(NamedTuple):
    """Equally full limits of one kind, with all nodes up and after a failure, unless that stops all requests."""

    limit: LimitRow
    levels: Sequence[Level]


class Fullness(Struct, frozen=True, kw_only=True):
    """The ``limits`` that load fills, fullest first, and what pods reserve of ``quotas`` and ``pools``.

    ``omitted`` counts the other limits in use, and ``omitted_overloads`` those that are overloaded. ``stopped_paths``
    have lost all pods of a step, so they add no load behind it.
    """

    limits: Sequence[LimitLevels]
    omitted: int
    omitted_overloads: int
    quotas: Sequence[QuotaUse]
    pools: Sequence[Sequence[NodeRequests]]
    failed_nodes: Sequence[str]
    stopped_paths: frozenset[str]
    serves_nothing: bool


class FullnessMeter:
    """Measures the cluster *placed* after any *growth* as ``headroom`` does, and keeps what is the same at any load."""

    def __init__(self, placed: Placed, growth: str = ""):
        case = placed.case
        if case.model.populations and not case.cluster.pods and (settled := with_settled_hpas(case)) is not case:
            case, placed = settled, place(settled)
        self._quotas = _measure_quotas(placed.state)
        if growth:  # The grown Case has raised quotas, so usage is compared with those of today.
            case, added = grow_case(case, [growth])
            self._quotas, placed = _measure_quotas(placed.state, added.quota_usage), place(case)
        self._state = reschedule_stranded_pods(placed.state, placed.framework.profile)
        self._placed = Placed(case=case, state=self._state, framework=placed.framework)
        self._placer = LoadPlacer(self._state, case.model, placed.framework.profile, LoadScope(), case.began_unix_s)
        self._paths = [path.name for path in case.model.paths if path.share]
        self.find_path_outage = cache(self._find_path_outage)

    @cached_property
    def load_limits(self) -> LoadLimits | None:
        """The limit on load with all nodes up, or None if no known limit follows the load."""
        return find_load_limits(self._placed, None, LoadScope(), with_zones=False, with_table=True)

    @cached_property
    def beginning(self) -> InputSummary:
        notes = self.load_limits.notes if self.load_limits else ()
        return self._placed.beginning.with_notes(notes).measuring_capacity().touching(Action.MEASURE)

    def measure(self, factor: float, failed_nodes: Sequence[str] = ()) -> Fullness:
        """Return how full the limits are at *factor* times the load. Nothing is simulated."""
        placer, failed = self._placer, self._find_rows(failed_nodes)
        load, healthy = placer.build_load(factor), placer.place(factor)
        placements = [healthy, healthy.without(failed)] if failed else [healthy]
        tables = [placement.measure(load) for placement in placements]
        stopped = tables[-1].stopped_paths
        serves_nothing = bool(stopped) and stopped.issuperset(self._paths)
        serving = tables[:1] if serves_nothing else tables
        limits, is_omitted = [], placer.follows.copy()
        for rows in _select_groups(np.flatnonzero(placer.follows).tolist(), serving):
            is_omitted[rows] = False
            levels = [_read_level(*pair, rows, load) for pair in zip(placements, serving, strict=False)]
            causes = [placer.explain(healthy, tables[0], row, factor) for row in rows]
            basis = tables[0].limits[rows[0]].basis
            limit = LimitRow(causes=causes, basis=basis, used=levels[0].share or 0.0, full_at={})
            limits.append(LimitLevels(limit, levels))
        omitted = _find_highest(serving)[is_omitted]
        return Fullness(
            limits=sorted(limits, key=lambda entry: -max(level.share or 0.0 for level in entry.levels)),
            omitted=int(np.count_nonzero(omitted)),
            omitted_overloads=int(np.count_nonzero(omitted > FULL)),
            quotas=self._quotas,
            pools=measure_node_requests(self._state, failed),
            failed_nodes=failed_nodes,
            stopped_paths=stopped,
            serves_nothing=serves_nothing,
        )

    def _find_path_outage(self, failed_nodes: tuple[str, ...]) -> PathOutage | None:
        """Return the requests that fail until *failed_nodes* are repaired, if any do."""
        start = SimulationStart(self._placed.case, state=self._state)
        finder = PathOutageFinder(start, self._placer.meter, self._paths, WorkBudget())
        return next(iter(finder.find([fail_nodes(self._state, self._find_rows(failed_nodes))])), None)

    def _find_rows(self, nodes: Sequence[str]) -> Nodes:
        return tuple(self._state.node_index[name] for name in nodes if name in self._state.node_index)


def _find_highest(tables: Sequence[Utilisation]) -> NDArray[np.float64]:
    return np.maximum(tables[0].saturation, tables[-1].saturation)


def _select_groups(rows: Sequence[int], tables: Sequence[Utilisation]) -> list[list[int]]:
    """Group the *rows* that look the same in all *tables*. Keep the fullest group of each resource, then the next."""
    saturation = _find_highest(tables)
    groups = defaultdict[Hashable, list[int]](list)
    for row in sorted(rows, key=lambda row: -saturation[row]):
        limit = tables[0].limit(row)
        if limit.resource is Resource.NODE_MEMORY:  # A node counts for one workload only, which a failure may change.
            if saturation[row]:
                groups[limit.resource].append(row)
            continue
        called = limit.place if limit.resource in (Resource.CONNECTION_POOL, Resource.MAX_CONNECTIONS) else ""
        levels = [
            (table.saturation[row].round(2), table.saturation[row] > FULL, table.pods[row] > 0) for table in tables
        ]
        groups[limit.resource, limit.basis, called, *levels].append(row)
    fullest, others = dict[Resource, list[int]](), []
    for group in groups.values():
        if fullest.setdefault(tables[0].limit(group[0]).resource, group) is not group:
            others.append(group)
    selected = list(fullest.values())
    for group in others:
        if len(selected) < (MAX_TIGHT_GROUPS if saturation[group[0]] * LOW_FACTOR > 1 else MAX_GROUPS):
            selected.append(group)
    return selected


def _read_level(placement: LoadPlacement, table: Utilisation, rows: list[int], load: Load) -> Level:
    if not table.pods[rows].any():
        return Level(None)
    share = saturation = float(table.saturation[rows].max())
    if table.limit(rows[0]).resource is Resource.NODE_CPU:  # Other pods take the idle CPU too as the load rises.
        # A full node is no overload yet, because the requests of these pods protect their share of it.
        share = max(share, min(placement.measure_busiest_node(rows, load), 1.0))
    return Level(share, saturation > FULL)


def _measure_quotas(state: ClusterState, grown: Mapping[str, Quantities] | None = None) -> list[QuotaUse]:
    """Return the fullest resource of each quota that is in use, fullest first. *grown* replaces its usage."""
    state = state.copy()
    admission, fullest = Admission(state), []
    for namespace, quotas in list(admission.quotas.items()):
        usage = admission.quota_usage(state, namespace, math.inf)
        for name, quota in quotas.items():
            used = dict(usage.get(name, {}))
            for resource, amount in (grown or {}).get(f"{namespace}/{name}", {}).items():
                unit = Fraction(2**20) if quota.hard[resource].family == "binary" else Fraction(1, 1000)
                used[resource] = Quantity(round(amount.value / unit) * unit, quota.hard[resource].family)
            uses = [QuotaUse(namespace, name, key, used[key], hard) for key, hard in quota.hard.items() if key in used]
            if uses:
                fullest.append(max(uses, key=lambda use: use.share))
    return sorted(fullest, key=lambda use: -use.share)


def measure_node_requests(state: ClusterState, failed_nodes: Nodes = ()) -> list[list[NodeRequests]]:
    """Sum the requests for CPU, memory and pod slots in each pool but the control plane, fullest pool first."""
    meter, by_pool = PoolMeter(state), []
    failures = [None, fail_nodes(state, failed_nodes)] if failed_nodes else [None]
    by_node = state.requested / np.maximum(state.allocatable, 1)
    for pool in [pool for pool in meter.pools if not pool.is_control_plane] or meter.pools:
        totals, requests = [meter.measure(pool, failure) for failure in failures], []
        for column in (CPU, MEMORY, PODS):
            fullest = max(pool.nodes, key=by_node[:, column].__getitem__)
            shares = [total.share(column) for total in totals]
            node_share = float(by_node[fullest, column])
            requests.append(NodeRequests(pool.name, column, shares, state.nodes[fullest].name, node_share))
        by_pool.append(requests)
    return sorted(by_pool, key=lambda requests: -max(max(entry.shares) for entry in requests))


def _divide(used: float, available: float) -> float:
    if available:
        return used / available
    return math.inf if used else 0.0
