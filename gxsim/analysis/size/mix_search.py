"""The cheapest further nodes on which the scheduler places every pod, and how far that is from the best packing."""

import math
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from itertools import islice

import numpy as np

from gxsim.analysis.binpacking.groups import Waiting, waiting_in
from gxsim.analysis.binpacking.kinds import MOST_FOR_GREEDY, Kinds, Survive
from gxsim.analysis.binpacking.mixes import SAME_COST, Mixes
from gxsim.analysis.binpacking.patterns import TOLERANCE, Floats, Ints
from gxsim.analysis.core.reschedule import belongs_to_node
from gxsim.analysis.headroom.headroom import without_stranded
from gxsim.analysis.placement.place import Placed, place_case
from gxsim.analysis.size.feasibility import Shortage, shortage_of
from gxsim.analysis.size.packing_after_losses import MOST_PACKINGS, further_nodes, packing_after_losses
from gxsim.analysis.size.pools import Pools
from gxsim.analysis.size.repacking import alike_nodes, unbound
from gxsim.kube.state import CPU, PENDING, ClusterState
from gxsim.loader.files.size_limits import MOST_NODES
from gxsim.util.progress import SIMULATE, step

Counts = tuple[int, ...]  # nodes of each pool
# Chosen, so that an answer takes a second or two for some hundred pods:
PODS_BY_TRIALS = 2400  # pods of the cluster times mixes that the scheduler is given only as they are cheaper
MOST_MIXES = 12  # that are looked at in the order of their costs
FINEST_SHARE = 0.01  # of all nodes, to which the number that the scheduler needs is sought


@dataclass(slots=True, kw_only=True)
class Findings:
    """``scheduled`` is the cheapest mix found that the scheduler fills, ``packed`` a cheaper one with its ``packing``.

    No mix costs less than ``bound``, which is inf where none is enough. ``runner_up`` is the next cheapest without all
    nodes of the first. ``shortage`` is what the scheduler leaves of ``packed``, else of the ``largest`` mix it got.
    ``placed`` is the cluster with the nodes of ``scheduled``.
    """

    scheduled: Counts | None = None
    placed: Placed | None = None
    packed: Counts | None = None
    packing: ClusterState | None = None
    bound: float = 0.0
    runner_up: Counts | None = None
    shortage: Shortage | None = None
    largest: Counts | None = None
    fits_no_node: bool = False  # whether the pods of the shortage fit none even alone
    is_interrupted: bool = False


def _finest(nodes: int) -> int:
    """The fewest that are worth a trial beside so many *nodes*."""
    return max(1, int(FINEST_SHARE * nodes))


class MixSearch:
    """Among *pools* with *costs* (pools,); *probe* has one node of each, and the pods *left_out* do not count."""

    def __init__(self, pools: Pools, probe: Waiting, *, costs: Floats, survive: Survive, left_out: Collection[str]):
        self.pools, self.costs, self.survive, self.left_out = pools, costs, survive, left_out
        self._present = alike_nodes(probe, range(pools.present))
        new = range(pools.present, len(probe.free))
        self._kinds = Kinds(probe, [*(nodes[0] for nodes in self._present), *new], survive)
        self._given = [len(nodes) for nodes in self._present]
        self._most = np.array(
            [pool.most * any(g.allowed[n] for g in probe.groups) for pool, n in zip(pools.pools, new, strict=True)]
        )
        homeless = (pod for group in probe.groups if not group.allowed.any() for pod in group.pods)
        self._homeless = set(map(probe.state.pod_key, homeless))
        self._pods = sum(len(group.pods) for group in probe.groups)
        self._most = np.minimum(self._most, self._pods + survive.nodes + survive.zone)
        sizes = np.ones(len(new)) if np.ptp(costs) else probe.free[new, CPU] / max(probe.free[new, CPU].max(), 1)
        none = np.zeros(len(self._given))
        self._mixes = Mixes(
            costs=np.append(none, costs),
            least=self._whole([0] * len(new)),
            most=self._whole(self._most.tolist()),
            sizes=np.append(none, sizes),
            zones=self._kinds.zones,
        )
        self._shortages: dict[Counts, Shortage | None] = {}
        self._placed: dict[Counts, Placed] = {}  # without a shortage
        self._trials = min(MOST_MIXES, PODS_BY_TRIALS // (self._pods * (1 + any(survive))))

    def findings(self) -> Findings:
        """Ctrl-C ends the search with the best answer so far, if there is one."""
        found = Findings()
        with step(SIMULATE, "node mixes") as self._step:
            try:
                self._search(found)
            except KeyboardInterrupt:
                if found.scheduled is None:
                    raise
                found.is_interrupted = True
        if found.packed is not None and self._is_below(self._cost(found.packed), found.scheduled):
            found.shortage = self._shortages[found.packed]
        else:
            found.packed = found.packing = None
        cost = math.inf if found.scheduled is None else self._cost(found.scheduled)
        is_refuted = found.bound > cost + TOLERANCE * self.costs.max()  # it reserves capacity for pods that only wait
        if is_refuted or not self._mixes.is_exact:
            found.bound, found.runner_up = 0.0, None
        found.bound = min(found.bound, cost)
        return found

    def _search(self, found: Findings) -> None:
        if self._homeless:
            found.largest = ones = tuple(min(1, pool.most) for pool in self.pools.pools)
            case = self.pools.case(ones)
            state = unbound(case, self.left_out)
            pods = [pod for pod in state.pending_pods() if state.pod_key(pod) in self._homeless]
            found.bound, found.shortage = math.inf, Shortage(state, case.profile, pods) if pods else None
            found.fits_no_node = True
            return
        self._step.advance(0)  # a step with a share is shown in place of those within it
        first = self._next(by_patterns=self._pods > MOST_FOR_GREEDY)
        found.bound = math.inf if first is None else self._cost(first)
        self._grow(found, tuple(self._most.tolist()) if first is None else next(self._to_pack(first), first))
        self._step.advance(1, 3)
        if found.scheduled is not None:
            self._shrink(found)
        self._step.advance(2, 3)
        if first is not None:
            self._go_through_cheaper(found, first)
        if found.scheduled is not None and not self._is_below(found.bound, found.scheduled) and np.ptp(self.costs):
            found.runner_up = self._runner_up(found.scheduled)

    # ---- the scheduler ----------------------------------------------------------------------------------------------

    def _shortage(self, counts: Counts) -> Shortage | None:
        if counts not in self._shortages:
            placed = place_case(case := self.pools.case(counts))
            shortage = shortage_of(
                without_stranded(placed.state, case.profile), case.profile, self.survive, self.left_out
            )
            self._placed |= {} if shortage else {counts: placed}
            self._shortages[counts] = shortage
        return self._shortages[counts]

    def _is_scheduled(self, counts: Counts) -> bool:
        return not self._kinds.rules_out(self._whole(counts)) and self._shortage(counts) is None

    def _take(self, found: Findings, counts: Counts) -> None:
        found.scheduled, found.placed, found.shortage = counts, self._placed[counts], None
        self._step.subject = f"node mixes, gap {max(0, 1 - found.bound / (self._cost(counts) or 1)):.1%}"

    def _grow(self, found: Findings, counts: Counts) -> None:
        """Add nodes for the Pending pods: of the cheapest pool for them, then of all, until more do not help."""
        seen = list[tuple[str, int]]()
        while sum(counts) + self.pools.present and (shortage := self._shortage(counts)):
            found.shortage, found.largest, tries = shortage, counts, len(seen)
            seen.append((shortage.workload, len(shortage.pods)))
            needed = np.minimum(self._needed(shortage) * 2 ** max(0, tries - 1), self._most - counts)
            if not needed.any() or (tries > 4 and len(set(seen[-3:])) == 1) or sum(counts) >= MOST_NODES:
                return
            if tries < 3:
                best = min(np.flatnonzero(needed), key=lambda pool: needed[pool] * self.costs[pool])
                counts = self._with_more(
                    counts, [pool for pool in self._alike(best) if needed[pool]], int(needed[best])
                )
            else:
                counts = tuple((needed + counts).tolist())
        if sum(counts) + self.pools.present:
            self._take(found, counts)

    def _needed(self, shortage: Shortage) -> Ints:
        """(pools,) the nodes of each that hold the Pending pods; 0 of those that cannot help."""
        state, first = shortage.state, len(self._given)
        requests = state.template_requests[state.pod_template[shortage.pods]].sum(axis=0)
        free = np.maximum(self._kinds.free[first:, : len(requests)], 1)
        nodes = np.maximum(np.ceil(requests / free).max(axis=1), self._at_first_refusal(shortage, free))
        helps = self._kinds.allowed_for(state.pod_key(shortage.pods[0]))[first:]
        helps = helps & [not shortage.zone or pool.zone != shortage.zone for pool in self.pools.pools]
        return np.asarray(np.clip(nodes, _finest(int(state.node_exists.sum())), self._pods) * helps, np.int64)

    def _at_first_refusal(self, shortage: Shortage, free: Ints) -> Floats:
        """(pools,) the nodes with *free* (pools, resources) that keep all as empty as they were at the first refusal.

        The scheduler fills nodes evenly, so that it refuses a first pod at much the same load on any number of them.
        """
        state, first = shortage.state, min(shortage.pods)
        pods = np.array([pod for pod in np.flatnonzero(state.pod_active).tolist() if not belongs_to_node(state, pod)])
        if shortage.lost or not (pods < first).any():
            return np.zeros(len(free))
        requests = state.template_requests[state.pod_template[pods]].astype(float)
        before, room = requests[pods < first].sum(axis=0), state.allocatable[state.node_exists].sum(axis=0, dtype=float)
        room -= state.requested[state.node_exists].sum(axis=0) - requests[state.pod_node[pods] != PENDING].sum(axis=0)
        fullest = (before / np.maximum(room, 1)).argmax()
        lacking = room[fullest] * (requests[:, fullest].sum() / before[fullest] - 1)
        return np.asarray(np.minimum(np.rint(lacking / free[:, fullest]), len(shortage.pods)), float)

    def _alike(self, pool: int | np.integer) -> list[int]:
        """The pools of the same shape as *pool*, in any zone."""
        label = self.pools.pools[int(pool)].label
        return [number for number, other in enumerate(self.pools.pools) if other.label == label]

    def _with_more(self, counts: Counts, pools: Sequence[int], more: int) -> Counts:
        """*counts* with *more* nodes of *pools*, or fewer, so that these get as even as they can."""
        result = [*counts]
        for _ in range(abs(more)):
            if more < 0:
                result[max(pools[::-1], key=result.__getitem__)] -= 1
            elif open_pools := [pool for pool in pools if result[pool] < self._most[pool]]:
                result[min(open_pools, key=result.__getitem__)] += 1
        return tuple(result)

    def _shrink(self, found: Findings) -> None:
        """Take nodes out again, of the dearest shape first; their number is found by halving.

        Of many nodes few are tried first, as ``_grow`` has come close.
        """
        for pools in dict.fromkeys(tuple(self._alike(pool)) for pool in np.argsort(-self.costs, kind="stable")):
            start = found.scheduled
            assert start is not None
            failed = {sum(start) - sum(counts) for counts, shortage in self._shortages.items() if shortage}
            known = (fewer for fewer in failed if self._shortages.get(self._with_more(start, pools, -fewer)))
            possible, too_many = 0, min([sum(start[pool] for pool in pools) + 1, *(one for one in known if one > 0)])
            while too_many - possible > (finest := _finest(sum(start))):
                fewer = min((possible + too_many) // 2, 2 * possible + finest if finest > 1 else too_many)
                if self._is_scheduled(counts := self._with_more(start, pools, -fewer)):
                    possible = fewer
                    self._take(found, counts)
                else:
                    too_many = fewer

    # ---- the proof --------------------------------------------------------------------------------------------------

    def _go_through_cheaper(self, found: Findings, counts: Counts | None) -> None:
        """Try the mixes in the order of their costs; the bound rises with each that no placement fits."""
        is_proving = True
        for _ in range(MOST_MIXES):
            if is_proving:
                found.bound = math.inf if counts is None else self._cost(counts)
            if counts is None or not self._is_below(self._cost(counts), found.scheduled):
                break
            self._trials -= counts not in self._shortages
            if (self._trials >= 0 or counts in self._shortages) and self._is_scheduled(counts):
                self._take(found, counts)
                break
            if not (is_proving and self._kinds.rules_out(self._whole(counts), self._mixes, by_patterns=True)):
                if is_proving and (packing := self._packing(counts)):
                    is_proving = False
                    self._take_packing(found, counts, packing)
                if self._trials <= 0 and not is_proving:
                    break
                self._mixes.exclude(self._whole(counts))
            counts = self._next()

    def _take_packing(self, found: Findings, counts: Counts, packing: ClusterState | bool) -> None:
        """Note the *packing* of *counts*; where none was found, look for one on a few nodes more."""
        first = counts
        for larger in islice(self._to_pack(first), MOST_PACKINGS):
            if isinstance(packing, ClusterState) or not self._is_below(self._cost(larger), found.scheduled):
                break
            if larger != first:
                counts, packing = larger, self._packing(larger)
        if isinstance(packing, ClusterState):
            if self._shortage(counts):
                found.packed, found.packing = counts, packing
            else:
                self._take(found, counts)

    def _to_pack(self, counts: Counts) -> Iterator[Counts]:
        """*counts* and ever more of their commonest shape, as far as a packing is worth trying."""
        pools = self._alike(np.argmax(counts))
        mixes = dict.fromkeys(self._with_more(counts, pools, more) for more in further_nodes(sum(counts)))
        return (mix for mix in mixes if not self._kinds.leaves_pods(self._whole(mix)))

    def _packing(self, counts: Counts) -> ClusterState | bool:
        """As ``packing_after_losses`` of *counts*."""
        if self._kinds.is_open or self._kinds.leaves_pods(self._whole(counts)):
            return True
        case, new = self.pools.case(counts), np.repeat(np.arange(len(counts)) + len(self._given), counts)
        kind_of = np.append(np.zeros(self.pools.present, np.int64), new)
        for kind, nodes in enumerate(self._present):
            kind_of[nodes] = kind
        return packing_after_losses(waiting_in(unbound(case, self.left_out), case.profile), self._kinds, kind_of)

    def _runner_up(self, best: Counts) -> Counts | None:
        """The next mix after *best*, where no doubt is left that it is the next."""
        self._mixes.exclude_larger(self._whole(best))
        while self._trials > 0 and (counts := self._next()) is not None:
            self._trials -= 1
            if not self._is_below(self._cost(best), counts):
                self._mixes.exclude_larger(self._whole(counts))
            elif self._is_scheduled(counts):
                return counts
            elif not self._kinds.rules_out(self._whole(counts), self._mixes, by_patterns=True):
                if self._packing(counts):
                    return None
                self._mixes.exclude(self._whole(counts))
        return None

    def _next(self, *, by_patterns: bool = False) -> Counts | None:
        """The cheapest mix that is left, as ``Kinds.cheapest`` finds it."""
        whole = self._kinds.cheapest(self._mixes, by_patterns=by_patterns)
        return None if whole is None else tuple(whole[len(self._given) :].tolist())

    def _whole(self, counts: Collection[int]) -> Ints:
        """(kinds,) the nodes of the input and *counts*."""
        return np.array([*self._given, *counts], np.int64)

    def _cost(self, counts: Counts) -> float:
        return float(self.costs @ counts)

    def _is_below(self, cost: float, counts: Counts | None) -> bool:
        return counts is None or cost < self._cost(counts) - SAME_COST * self.costs.max()
