"""Turn the reserves of a Suite into linear constraints on the number of new nodes of each offer."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np

from gxsim.analysis.capacity.reserves import Reserves
from gxsim.analysis.fit.buying.buyer import ReserveCut
from gxsim.analysis.fit.buying.market import NodeMarket
from gxsim.analysis.fit.packing.groups import InterchangeablePods, Ints
from gxsim.analysis.fit.packing.mixes import Cut
from gxsim.analysis.fit.placement.reserves import ReserveLevel, measure_reserves
from gxsim.kube.state import ClusterState
from gxsim.loader.node_pools.membership import CONTROL_PLANE
from gxsim.model.spec.expectation import Expectation
from gxsim.model.spec.suite import Disruption

STRICT_MARGIN = 1e-4  # in nodes; turns "<" into "<=" beyond the solver's tolerance


def find_reserve_cuts(
    market: NodeMarket, reserves: Reserves, state: ClusterState, counts: Sequence[int]
) -> list[ReserveCut]:
    """Return the cuts for the *reserves* that follow from *state*, the cluster with *counts* new nodes.

    The cuts assume that pods stay in their pools. A pool has none if no allowed number of the offered nodes keeps its
    reserve, or if an exception applies.
    """
    cuts = []
    for level in reserves.measure(state):
        if level.is_accepted or not level.is_known:
            continue
        level_cuts = list(_build_cuts(market, level, np.array(counts)))
        if not any(cut.is_violated_by(market.max_counts) for cut in level_cuts):
            cuts += level_cuts
    return cuts


def are_cuts_exact(market: NodeMarket, reserves: Reserves, groups: Sequence[InterchangeablePods]) -> bool:
    """Return True if the pods of *groups* have no choice of pool, so that a mix which violates a cut is too small."""
    of_pools = [reserve for reserve in reserves.expectations if reserve.argument]
    if not of_pools:
        return True
    levels = measure_reserves(market.probe, [replace(reserve, failure="") for reserve in of_pools])
    if any(level.pool and level.pool.is_part for level in levels):
        return False  # Pods may choose between the node groups of a pool.
    pool_names, names_failure = np.array(market.pool_names), any(reserve.failure for reserve in of_pools)
    for group in groups:
        has_choice = len(set(pool_names[group.allowed].tolist()) - {CONTROL_PLANE}) > 1
        if has_choice or (names_failure and group.template.persistent_claims):
            return False
    return True


def _build_cuts(market: NodeMarket, level: ReserveLevel, counts: Ints) -> Iterator[ReserveCut]:
    """Require that new nodes make up for what the pool requests beyond its bound, in each situation."""
    reserve, resource, present = level.reserve, level.resource, market.present
    bound, probe = float(reserve.value) / 100, market.probe
    gains = np.maximum(bound * probe.allocatable[present:, resource] - probe.requested[present:, resource], 0)
    if level.pool:
        probe_rows = np.append(np.arange(present), present + np.repeat(np.arange(len(counts)), counts))
        gains *= np.array(market.pool_names[present:]) == market.pool_names[probe_rows[level.pool.nodes[0]]]
        if level.pool.is_part:
            gains *= [offer.zone in level.pool.zones for offer in market.offers]
    margin = STRICT_MARGIN * max(gains.max(), 1) if reserve.comparison == "<" else 0.0
    excesses = {
        situation.failure: float(situation.requested[resource] - bound * situation.allocatable[resource]) + margin
        for situation in level.situations
    }
    always, gained = np.zeros_like(counts), float(gains @ counts)
    yield ReserveCut(reserve, Cut(gains, excesses[None] + gained), always)
    if reserve.failure == Disruption.NODE:
        of_existing = [excess for failure, excess in excesses.items() if failure and failure.nodes[0] < present]
        if of_existing:
            yield ReserveCut(reserve, Cut(gains, max(of_existing) + gained), always)
        for offer in np.flatnonzero(gains):
            given = np.asarray(np.arange(len(counts)) == offer, np.int64)
            yield ReserveCut(reserve, Cut(gains, excesses[None] + gained + gains[offer]), given)
    elif reserve.failure == Disruption.ZONE:
        by_zone = {failure.name: excess for failure, excess in excesses.items() if failure}
        zones = np.array([offer.zone for offer in market.offers])
        for zone in sorted({*by_zone, *zones.tolist()} - {""}):
            surviving = gains * (zones != zone)
            yield ReserveCut(reserve, Cut(surviving, by_zone.get(zone, excesses[None]) + surviving @ counts), always)


def find_binding_reserve(cuts: Sequence[ReserveCut], counts: Sequence[int]) -> Expectation | None:
    """Return a reserve that is missed without one of the nodes in *counts*, if there is any."""
    for offer in np.flatnonzero(counts):
        fewer = np.array(counts) - (np.arange(len(counts)) == offer)
        if violated := next((cut for cut in cuts if cut.is_violated_by(fewer)), None):
            return violated.reserve
    return None
