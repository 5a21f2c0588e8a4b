"""The fewest or cheapest of the present nodes that hold all pods if any may move, and the bound that proves it."""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.packing.groups import Waiting
from gxsim.packing.kinds import Kinds, Survive
from gxsim.packing.mixes import SAME_COST, Mixes
from gxsim.packing.patterns import Floats, Ints
from gxsim.plan.repacking import alike_nodes
from gxsim.state import CPU, ClusterState

MOST_CUTS = 12  # by patterns, that raise the bound; chosen
FURTHER_NODES = (0.0, 0.003, 0.008, 0.02, 0.05)  # shares of those of the bound, with which a packing is sought in turn


class FewestNodes:
    """For the pods of *waiting* on nodes with *costs* (nodes,), of which only those that *may_go* (nodes,) are spared.

    Costs count those nodes alone. No placement costs less than ``bound``, which is inf where none holds all pods.
    """

    def __init__(self, waiting: Waiting, may_go: NDArray[np.bool_], costs: Floats):
        self.waiting, self.may_go, self.costs = waiting, may_go, costs * may_go
        there = np.flatnonzero(waiting.state.node_exists).tolist()
        self._alike = alike_nodes(waiting, there, [(costs[node], may_go[node]) for node in there])
        firsts, most = [nodes[0] for nodes in self._alike], np.array([len(nodes) for nodes in self._alike])
        self._kinds, sizes = Kinds(waiting, firsts, Survive()), waiting.free[firsts, CPU]
        self._mixes = Mixes(
            costs=self.costs[firsts],
            least=most * ~may_go[firsts],
            most=most,
            sizes=1 - sizes / max(sizes.max(), 1),
            zones=self._kinds.zones,
        )
        self._counts = self._cheapest(by_patterns=False)

    @property
    def bound(self) -> float:
        """By sums at first, by patterns after ``packing``."""
        return np.inf if self._counts is None else float(self.costs[self._kept(self._counts)].sum())

    def packing(self, below: float = np.inf) -> "Packing | None":
        """One that costs less than *below*, if any is found; the filters of the scheduler have passed each pod."""
        if self.bound >= below - SAME_COST:
            return None
        self._counts = self._cheapest(by_patterns=True)
        if self._counts is None:
            return None
        least = self._kept(self._counts)
        spare = sorted(np.flatnonzero(self.may_go & ~least).tolist(), key=lambda node: -self.waiting.free[node, CPU])
        for more in sorted({min(len(spare), int(np.ceil(share * least.sum()))) for share in FURTHER_NODES}):
            kept = least | np.isin(np.arange(len(least)), spare[:more])
            if self.costs[kept].sum() >= below - SAME_COST:
                break
            if isinstance(state := self._packed(kept), ClusterState):
                return Packing(state, kept)
        return None

    def _cheapest(self, *, by_patterns: bool) -> Ints | None:
        for _ in range(MOST_CUTS):
            while (counts := self._mixes.cheapest()) is not None and self._kinds.rules_out(counts, self._mixes):
                pass
            if counts is None or not (by_patterns and self._kinds.rules_out(counts, self._mixes, by_patterns=True)):
                break
        return counts

    def _kept(self, counts: Ints) -> NDArray[np.bool_]:
        """(nodes,) the first *counts* (kinds,) of each kind."""
        rows = [node for nodes, count in zip(self._alike, counts.tolist(), strict=True) for node in nodes[:count]]
        return np.isin(np.arange(len(self.costs)), rows)

    def _packed(self, kept: NDArray[np.bool_]) -> ClusterState | bool:
        waiting, kinds = self.waiting, np.full(len(kept), -1)
        for kind, nodes in enumerate(self._alike):
            kinds[nodes] = kind
        state = waiting.state.copy(same_owners=True)
        for node in np.flatnonzero(state.node_exists & ~kept).tolist():
            state.cordon(node)
            state.allocatable[node] = 0  # or pods that tolerate a cordon would go there
        groups = [group._replace(allowed=group.allowed & kept) for group in waiting.groups]
        narrowed = Waiting(state, waiting.profile, groups, waiting.free * kept[:, None])
        if isinstance(result := self._kinds.packing(narrowed, np.where(kept, kinds, -1)), ClusterState):
            result.allocatable[:] = waiting.state.allocatable
        return result


class Packing(NamedTuple):
    """A *state* with all pods on the nodes that are *kept* (nodes,); the others are cordoned."""

    state: ClusterState
    kept: NDArray[np.bool_]
