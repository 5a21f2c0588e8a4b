"""Measure a cluster against the reserves of a Suite, such as ``cpu_percent(apps, node) < 70``."""

import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from typing import NamedTuple

from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.fit.placement.pool_requests import PoolMeter, PoolRequests, find_worst, measure_cluster
from gxsim.kube.state import CPU, MEMORY, ClusterState
from gxsim.loader.node_pools.membership import Pool, can_be_part_of
from gxsim.model.spec.expectation import Expectation
from gxsim.model.spec.suite import CPU_PERCENT, MEMORY_PERCENT, Disruption

RESOURCES = {CPU_PERCENT: CPU, MEMORY_PERCENT: MEMORY}


def name_reserve_object(pool_name: str) -> str:
    """Return the name of a pool in findings and exceptions, or that of the whole cluster if *pool_name* is empty."""
    return f"pool/{pool_name}" if pool_name else "cluster"


class ReserveLevel(NamedTuple):
    """How full one ``pool`` is by the metric of a ``reserve``. The pool is None for the whole cluster.

    ``situations`` has the sums after each failure that the reserve names, and with all nodes up. The level is not
    known if the reserve is for a zone failure, and a node of the pool has no zone.

    If a pool of several node groups misses the reserve, ``group_objects`` names those that would miss it as pools of
    their own. Exceptions for all of them accept the miss, as one for the pool does.
    """

    reserve: Expectation
    pool: Pool | None
    situations: tuple[PoolRequests, ...]
    is_known: bool = True
    is_accepted: bool = False  # by an exception; only ``capacity.reserves`` applies those
    group_objects: tuple[str, ...] = ()

    @property
    def pool_name(self) -> str:
        return self.pool.name if self.pool else ""

    @property
    def resource(self) -> int:
        return RESOURCES[self.reserve.measure]

    @property
    def worst(self) -> PoolRequests:
        return find_worst(self.situations, self.resource)

    @property
    def percent(self) -> float:
        """The requested share in the worst situation, which is inf if no node is left."""
        return round(100 * self.worst.share(self.resource), 6)

    @property
    def is_missed(self) -> bool:
        """True if the reserve is known not to be kept."""
        return self.is_known and not self.reserve.holds(self.percent)

    def describe(self) -> str:
        """Format the level, such as ``91.5% without worker-2``."""
        if not self.is_known:
            return "a node has no zone label"
        amount = f"{self.percent:.1f}%" if math.isfinite(self.percent) else "no node is left"
        return f"{amount} without {failure.key.label}" if (failure := self.worst.failure) else amount

    def describe_miss(self) -> str:
        """Format a clause such as ``pool apps misses cpu_percent(*) < 70 (91.5%)``."""
        subject = f"pool {self.pool.name}" if self.pool else "the cluster"
        return f"{subject} {'misses' if self.is_known else 'may miss'} {self.reserve.text} ({self.describe()})"


@dataclass(frozen=True, slots=True)
class ReserveCheck:
    """The ``levels`` of the pools that reserves match, and the reserves that are ``unmatched`` by any pool."""

    levels: Sequence[ReserveLevel] = ()
    unmatched: Sequence[Expectation] = ()

    @property
    def missed(self) -> list[ReserveLevel]:
        """The levels that miss their reserve without an exception, fullest first."""
        missed = [level for level in self.levels if level.is_missed and not level.is_accepted]
        return sorted(missed, key=lambda level: -level.percent)

    @property
    def unknown(self) -> list[ReserveLevel]:
        """The levels that cannot be measured, because a node has no zone."""
        return [level for level in self.levels if not level.is_known]

    @property
    def verdict(self) -> Verdict:
        """AT_RISK if a reserve is missed, and UNKNOWN if one cannot be judged."""
        return derive_verdict(is_at_risk=bool(self.missed), is_uncertain=bool(self.unknown or self.unmatched))


def measure_reserves(state: ClusterState, reserves: Iterable[Expectation]) -> list[ReserveLevel]:
    """Return the level of each pool that each of the *reserves* matches. Without reserves, this costs nothing."""
    levels, meter = [], None
    for reserve in reserves:
        if not reserve.argument:
            levels.append(ReserveLevel(reserve, None, (measure_cluster(state),)))
            continue
        meter = meter or PoolMeter(state)
        matched = [(pool, parts) for pool in meter.pools if (parts := _match_parts(reserve.argument, pool))]
        if not matched and all(group.family != reserve.argument for group in state.cluster.node_pools):
            # Removing or adding the group of a zone may rename a pool, which must not free it of its reserve.
            matched = [(pool, pool.parts or (pool,)) for pool in meter.pools if _is_renamed(pool, reserve.argument)]
        for pool, parts in matched:
            levels += _measure_parts(meter, reserve, pool, parts)
    return levels


def _match_parts(pattern: str, pool: Pool) -> Sequence[Pool]:
    """Return the parts of *pool* that *pattern* names, which is all of them if it names the pool.

    A pool without parts stands for itself. Only its full name matches the control plane.
    """
    if pattern == pool.name or (not pool.is_control_plane and fnmatchcase(pool.name, pattern)):
        return pool.parts or (pool,)
    return [part for part in pool.parts if pattern != "*" and fnmatchcase(part.name, pattern)]


def _is_renamed(pool: Pool, name: str) -> bool:
    """Return True if *pool* would have this *name* with the node groups of more or fewer zones."""
    groups = [group for group in pool.parts or (pool,) if len(group.zones) == 1 and not pool.is_control_plane]
    return any(can_be_part_of(name, group.name, group.zones[0]) for group in groups)


def _measure_parts(meter: PoolMeter, reserve: Expectation, pool: Pool, parts: Sequence[Pool]) -> Iterator[ReserveLevel]:
    """Yield the levels of a *reserve* that names these *parts* of *pool*.

    If it names only some, it bounds each with all nodes up. After a failure their pods move to the other parts, so it
    then bounds the whole pool.
    """
    if len(parts) < len(pool.parts):
        for part in parts:
            yield _measure_pool(meter, replace(reserve, failure=""), part)
        if not reserve.failure:
            return
    level = _measure_pool(meter, reserve, pool)
    if pool.parts and (level.is_missed or not level.is_known):
        missing = [part for part in parts if _measure_pool(meter, reserve, part).is_missed] or parts
        level = level._replace(group_objects=tuple(name_reserve_object(part.name) for part in missing))
    yield level


def _measure_pool(meter: PoolMeter, reserve: Expectation, pool: Pool) -> ReserveLevel:
    kind = Disruption(reserve.failure) if reserve.failure else None
    is_known = kind is not Disruption.ZONE or "" not in pool.zones
    return ReserveLevel(reserve, pool, tuple(meter.measure_failures(pool, kind)), is_known)


def find_missed_reserves(state: ClusterState, reserves: Iterable[Expectation]) -> list[ReserveLevel]:
    """Return the levels of *state* that miss one of the *reserves*, fullest first."""
    return ReserveCheck(measure_reserves(state, reserves)).missed


def find_hidden_pools(state: ClusterState, reserves: Sequence[Expectation]) -> list[ReserveLevel]:
    """Return the pools that miss a bound on the whole cluster, although the cluster keeps it, fullest first.

    A pool with a reserve of its own for that resource is left out.
    """
    of_cluster = measure_reserves(state, [reserve for reserve in reserves if not reserve.argument])
    for_each_pool = [replace(level.reserve, argument="*") for level in of_cluster if not level.is_missed]
    hidden = []
    for level in find_missed_reserves(state, for_each_pool):
        alike = (reserve for reserve in reserves if reserve.measure == level.reserve.measure)
        if level.pool and not any(_match_parts(reserve.argument, level.pool) for reserve in alike):
            hidden.append(level)
    return hidden
