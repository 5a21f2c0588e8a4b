"""Schedule a batch of identical pods, such as a Deployment's replicas, in one step.

A "slot" is a node after it has received 0, 1, 2 or more pods of the batch. Scheduling one by one always takes the best
next slot of any node. If each slot's rank is replaced by the lowest rank so far on its node, the slots are taken in
descending order of rank, which one partial sort finds.

This holds only while each pod changes the results of its own node alone, so a batch ends after a pod that changes a
score normalization. Pods that are spread over zones change the scores of a whole zone and are scheduled one by one.
"""

from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.scheduler.active_plugins import ActivePlugins
from gxsim.kube.scheduler.cached_scores import INFEASIBLE, CachedScores
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.scheduler.plugin import BatchScore, Demand, NodeLoad
from gxsim.kube.scheduler.status import ALL
from gxsim.util.kernels.normalise import bounds

_MAX_SLOTS = 2**16  # Limit on the slots ranked at once when a node can take many pods in a row.

# (pod, ranks, their nodes) -> index of the chosen node
TieBreaker = Callable[[int, NDArray[np.int64], NDArray[np.intp]], int]


class Normalization(NamedTuple):
    """A score's normalization at the start of a batch: its bounds, and the number of nodes at each bound."""

    outlook: BatchScore
    weight: int
    low: int
    high: int
    at_low: int
    at_high: int

    @classmethod
    def of(cls, outlook: BatchScore, weight: int) -> Normalization:
        """Record the lowest and highest raw score before the batch, and count the nodes at each.

        *outlook* gives one plugin's score as a function of the pods added, and *weight* is that plugin's weight.
        """
        raw = outlook.raw(ALL, 0)
        low, high = bounds(raw, outlook.counted)
        at_low, at_high = (int(np.count_nonzero((raw == bound) & outlook.counted)) for bound in (low, high))
        return cls(outlook, weight, low, high, at_low, at_high)


class NodeSlots(NamedTuple):
    """Arrays of shape (nodes, depth) for the ``nodes`` a batch can use. ``last`` marks the slots that end the batch."""

    nodes: NDArray[np.intp]
    ranks: NDArray[np.int64]
    last: NDArray[np.bool_]
    raw: list[NDArray[np.int64]]  # Raw scores for each normalization.


def prepare_batch(
    plugins: ActivePlugins, demand: Demand, cached: CachedScores, feasible: NDArray[np.bool_]
) -> PodBatch | None:
    """Prepare to schedule identical pods of *demand* in one step, or return None if they must go one by one.

    *feasible* masks the nodes on which the first pod fits.
    """
    if not np.count_nonzero(feasible) or not plugins.scores_by_load(demand):
        return None
    scales = []
    for plugin, weight in demand.pod_scores:
        if (outlooks := plugin.batch_scores(demand, feasible)) is None:
            return None
        scales += [Normalization.of(outlook, weight) for outlook in outlooks if outlook.counted.any()]
    pods_per_node = min((plugin.pods_per_node(demand) for plugin in demand.filters), default=np.inf)
    if not pods_per_node:
        return None
    steady = np.zeros(plugins.nodes.count, np.int64)
    for _, weight, score in plugins.normalised_scores(demand, feasible):
        steady += score * (weight * plugins.nodes.count)
    return PodBatch(plugins.nodes, demand, cached, feasible, pods_per_node, scales, steady)


class PodBatch(Struct, frozen=True):
    """A batch of identical pods. ``steady`` is the constant part of each node's rank, from normalized node scores."""

    nodes: NodeTable
    demand: Demand
    cached: CachedScores
    feasible: NDArray[np.bool_]
    pods_per_node: float
    scales: list[Normalization]
    steady: NDArray[np.int64]

    def nodes_for(self, pods: Sequence[int], ranked: NDArray[np.int64], choose: TieBreaker | None) -> list[int]:
        """Return the node rows for as many leading *pods* as can be scheduled in one step.

        *ranked* holds the node ranks for the first pod. *choose* breaks ties; by default the first node by name wins.
        """
        nodes = self._candidate_nodes(len(pods), ranked, with_ties=choose is not None)
        depth = 2 + len(pods) // len(nodes)
        while True:
            slots = self._rank_slots(nodes, depth)
            taken = _take_best_slots(slots.ranks, len(pods))
            if (taken % depth < depth - 1).all() or 4 * slots.ranks.size > _MAX_SLOTS:
                break
            depth *= 4
        if choose is not None:
            taken = _take_slots_with_ties(slots, pods, choose)
        return nodes[taken[: self._count_valid(slots, taken)] // depth].tolist()

    def _candidate_nodes(self, pods: int, ranked: NDArray[np.int64], *, with_ties: bool) -> NDArray[np.intp]:
        """Return the rows of the best feasible nodes by *ranked*, as many as there are *pods*.

        They suffice because one of them is still unused for the last pod. With *with_ties*, nodes that have the same
        score as the worst of them are included.
        """
        if np.count_nonzero(self.feasible) <= pods:
            return np.flatnonzero(self.feasible)
        lowest = np.partition(ranked, -pods)[-pods]
        return np.flatnonzero(ranked >= (lowest - lowest % self.nodes.count if with_ties else lowest))

    def _rank_slots(self, nodes: NDArray[np.intp], depth: int) -> NodeSlots:
        """Rank each of *nodes* as it would be after receiving 0, 1, ..., *depth* - 1 pods of the batch."""
        rows, extra_pods = np.repeat(nodes, depth), np.tile(np.arange(depth), len(nodes))
        fits, ranks = self.cached.rank(
            NodeLoad.with_pod(self.nodes.state, self.demand, rows).after(self.demand, extra_pods)
        )
        fits &= extra_pods < self.pods_per_node
        ranks += self.steady[rows]
        # Normalized scores change when the feasible set changes.
        changes = ~fits if self.scales or self.demand.constraints.unnormalised else np.zeros(len(rows), bool)
        raws = [scale.outlook.raw(rows, extra_pods) for scale in self.scales]
        for (outlook, weight, low, high, _, _), raw in zip(self.scales, raws, strict=True):
            counted = outlook.counted[rows]
            ranks += outlook.normalise(raw, low, high) * counted * (weight * self.nodes.count)
            changes |= counted & ((raw < low) | (raw > high))
        last = np.roll(changes, -1) | (extra_pods == depth - 1)
        shape = (len(nodes), depth)
        ranks = np.where(fits & ~changes, ranks, INFEASIBLE)
        return NodeSlots(nodes, ranks.reshape(shape), last.reshape(shape), [raw.reshape(shape) for raw in raws])

    def _count_valid(self, slots: NodeSlots, taken: NDArray[np.intp]) -> int:
        """Return how many leading placements of a batch equal those of scheduling the pods one by one.

        *taken* holds the placements in order, as flat indices into the (nodes, depth) arrays of *slots*. The count
        stops after the first placement that is marked in ``slots.last`` or that changes the lowest or highest raw score
        of a plugin, because later pods would be scored differently.
        """
        ends = slots.last.take(taken)
        for scale, raw in zip(self.scales, slots.raw, strict=True):
            counted = scale.outlook.counted[slots.nodes[taken // raw.shape[1]]]
            before, after = raw.take(taken), raw.take(taken + 1, mode="clip")
            for bound, nodes_at_bound in ((scale.low, scale.at_low), (scale.high, scale.at_high)):
                leaving = counted * ((before == bound).astype(np.int64) - (after == bound))
                ends |= np.cumsum(leaving) == nodes_at_bound
        return int(ends.argmax()) + 1 if ends.any() else len(taken)


def _take_best_slots(ranks: NDArray[np.int64], count: int) -> NDArray[np.intp]:
    """Place up to *count* pods, each on the node that then ranks best, and return flat indices into *ranks*.

    ``ranks[node, n]`` is the node's rank after it has received n pods. The result is shorter if no more pods fit.
    """
    lowest = np.minimum.accumulate(ranks, axis=1).ravel()
    cutoff = max(0, np.partition(lowest, -count)[-count])
    best = np.flatnonzero(lowest >= cutoff)
    return best[np.argsort(-lowest[best], kind="stable")[:count]]


def _take_slots_with_ties(slots: NodeSlots, pods: Sequence[int], choose: TieBreaker) -> NDArray[np.intp]:
    """Place *pods* in turn on the node that *choose* picks, and return flat indices into ``slots.ranks``.

    The result is shorter than *pods* if no more fit or the batch ends.
    """
    depth, taken = slots.ranks.shape[1], []
    ranks, extra_pods = slots.ranks[:, 0].copy(), [0] * len(slots.nodes)
    for pod in pods:
        row = choose(pod, ranks, slots.nodes)
        if ranks[row] < 0:
            break
        taken.append(row * depth + extra_pods[row])
        if slots.last[row, extra_pods[row]]:
            break
        extra_pods[row] += 1
        ranks[row] = slots.ranks[row, extra_pods[row]]
    return np.array(taken)
