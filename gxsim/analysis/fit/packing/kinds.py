"""Prove or refute that a mix of nodes can hold all pods, also after a node or zone failure."""

from collections.abc import Hashable, Iterator, Sequence
from itertools import combinations, combinations_with_replacement
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.packing.assignment import solve_assignment
from gxsim.analysis.fit.packing.binding import TargetCounts, bind_pods
from gxsim.analysis.fit.packing.groups import InterchangeablePods, Ints, PackingProblem
from gxsim.analysis.fit.packing.mixes import Cut, MixSolver
from gxsim.analysis.fit.packing.patterns import Pattern, PatternSolver
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.kube.state import CPU, MEMORY, ClusterState
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.model.k8s.node import zone_of
from gxsim.model.k8s.volume_drivers import ZONE

MAX_KINDS = 24  # for column generation, and for checking the failure of each kind
MAX_ZONES = 6  # for enumerating subsets of zones
MAX_SIZES = 200  # for column generation
MAX_GREEDY_PODS = 2000  # up to which a greedy packing is tried first
MAX_CUTS = 12  # from column generation, per search for the cheapest mix


class SurvivingNodes(NamedTuple):
    """The node ``counts`` per kind that remain after the nodes ``failed`` (also per kind) or a ``zone`` go down."""

    counts: Ints
    failed: Ints
    zone: str = ""


def is_pinned(state: ClusterState, group: InterchangeablePods, *, to_zone: bool) -> bool:
    """Return True if the pods of *group* cannot leave a failed node, because they select it by name or have a local PV.

    With *to_zone*, any bound PV counts: a network disk can move between nodes, but not out of its zone.
    """
    pvcs = map(state.storage.claims.get, group.template.persistent_claim_keys)
    volumes = (state.storage.volumes.get(pvc.volume) for pvc in pvcs if pvc and pvc.bound)
    return group.template.names_its_nodes or any(pv and (to_zone or disk_nodes(state, pv)) for pv in volumes)


def _has_unbound_pvc(state: ClusterState, group: InterchangeablePods) -> bool:
    pvcs = map(state.storage.claims.get, group.template.persistent_claim_keys)
    return not all(pvc and pvc.bound for pvc in pvcs)


def _may_be_pinned(group: InterchangeablePods) -> bool:
    """Return True if a PVC or a node name may pin the pods of *group* to a failed node."""
    return bool(group.template.persistent_claims) or group.template.names_its_nodes


def _deduplicate_cuts(cuts: Sequence[Cut]) -> list[Cut]:
    """Keep only the strongest of the *cuts* that have the same weights."""
    return [*{cut.weights.tobytes(): cut for cut in sorted(cuts, key=lambda cut: cut.minimum)}.values()]


class MixChecker:
    """Bounds and packings for the pods of *probe* on any number of nodes of a few kinds.

    *nodes* holds the index of one example node per kind, and *survive* the failure to tolerate. ``is_node_local`` is
    True if no constraint between pods reaches beyond one node. ``is_inconclusive`` is True if a packing would prove
    nothing, so that none is searched for.
    """

    def __init__(self, probe: PackingProblem, nodes: Sequence[int], survive: FailureTolerance):
        self.survive, self.zones = survive, [zone_of(probe.state.nodes[node]) for node in nodes]
        self.is_node_local = all(group.is_node_local for group in probe.groups)
        # A failed node remains an empty spread domain, and a pod that waits for its volume excludes no other pod.
        constrained = (group for group in probe.groups if group.has_inter_pod_constraints)
        self.is_inconclusive = any(survive) and any(group.has_spread or _may_be_pinned(group) for group in constrained)
        # A volume that is not provisioned yet will pin its pod to a zone that the packing cannot know.
        has_zones = any(survive) and len(set(self.zones)) > 1
        self.is_inconclusive |= has_zones and any(_has_unbound_pvc(probe.state, group) for group in probe.groups)
        sizes, self._size_by_pod = dict[Hashable, int](), dict[str, int]()
        cuts, cuts_after_failure = list[Cut](), list[Cut]()
        rows, demand = list[tuple[Ints, NDArray[np.bool_], tuple[bool, bool]]](), list[int]()
        for group in probe.groups:
            pinned = is_pinned(probe.state, group, to_zone=False), is_pinned(probe.state, group, to_zone=True)
            row = group.requests, group.allowed[nodes], pinned
            size = sizes.setdefault((row[0].tobytes(), row[1].tobytes(), row[2]), len(sizes))
            if size == len(rows):
                rows.append(row)
                demand.append(0)
            demand[size] += len(group.pods)
            self._size_by_pod |= dict.fromkeys(map(probe.state.pod_key, group.pods), size)
            group_cuts = [*self._build_anti_affinity_cuts(probe, group, row[1])]
            cuts += group_cuts
            if not _may_be_pinned(group):  # A pinned pod needs no other node.
                cuts_after_failure += group_cuts
        self._anti_affinity_cuts = _deduplicate_cuts(cuts)
        self._anti_affinity_cuts_after_failure = _deduplicate_cuts(cuts_after_failure)
        requests, allowed, self._is_pinned = map(np.array, zip(*rows, strict=True))
        self._patterns, self._demand = PatternSolver(requests, allowed, probe.free[nodes]), np.array(demand)
        self.free = self._patterns.free
        # For column generation, kinds form one class if the same pods fit them, regardless of zone and price.
        classes = dict[Hashable, int]()
        keys = [(self.free[kind].tobytes(), allowed[:, kind].tobytes()) for kind in range(len(nodes))]
        self._class_by_kind = np.array([classes.setdefault(key, len(classes)) for key in keys])
        firsts = np.unique(self._class_by_kind, return_index=True)[1]
        self._classes = PatternSolver(requests, allowed[:, firsts], self.free[firsts])
        self._is_small = len(classes) <= MAX_KINDS and len(demand) <= MAX_SIZES
        self._covers: dict[bytes, list[tuple[Ints, Cut | list[tuple[Pattern, float]]]]] = {}

    def allowed_for(self, pod: str) -> NDArray[np.bool_]:
        """Return a mask of the kinds whose empty node accepts *pod* (``namespace/name``).

        An unknown pod is allowed on all.
        """
        size = self._size_by_pod.get(pod)
        return np.ones(len(self.zones), bool) if size is None else np.asarray(self._patterns.allowed[size], bool)

    def enumerate_failures(self, counts: Ints) -> Iterator[SurvivingNodes]:
        """Yield the nodes that survive each failure to tolerate, given the node *counts* per kind.

        The case without a failure is included, unless only zone failures are to be tolerated. With more than
        ``MAX_KINDS`` kinds in use, only the kinds with the most free CPU or memory have node failures.
        """
        used_kinds, zones = np.flatnonzero(counts).tolist(), np.array(self.zones)
        for zone in sorted({self.zones[kind] for kind in used_kinds} - {""}) if self.survive.zone else ():
            yield SurvivingNodes(counts * (zones != zone), np.zeros_like(counts), zone)
        if len(used_kinds) > MAX_KINDS:
            roomiest = {max(used_kinds, key=lambda kind: self.free[kind, resource]) for resource in (CPU, MEMORY)}
            used_kinds = sorted(roomiest)
        for kinds in combinations_with_replacement(used_kinds, self.survive.nodes):
            if ((failed := np.bincount(np.array(kinds, np.intp), minlength=len(counts))) <= counts).all():
                yield SurvivingNodes(counts - failed, failed)
        if self.survive.nodes:
            yield SurvivingNodes(counts, np.zeros_like(counts))

    def distinct_survivors(self, counts: Ints) -> list[Ints]:
        """Return the surviving node counts after each failure, omitting those that are equivalent for packing.

        *counts* and each result hold the number of nodes of each kind.
        """
        distinct: dict[bytes, Ints] = {}
        for surviving in self.enumerate_failures(counts):
            key = self._by_class(surviving.counts) if self.is_node_local else surviving.counts
            distinct[key.tobytes()] = surviving.counts
        return list(distinct.values())

    def cheapest(self, mixes: MixSolver, *, by_patterns: bool = False) -> Ints | None:
        """Return the cheapest node counts per node type that pass the capacity checks, or None if none do.

        Total resources and anti-affinity are checked after each failure to tolerate. Passing does not prove that the
        pods fit. Each rejected mix adds constraints to *mixes*. With *by_patterns*, column generation also checks
        per-node fit for up to ``MAX_CUTS`` mixes; if all are rejected, the last one is still returned.
        """
        for _ in range(MAX_CUTS):
            while (counts := mixes.cheapest()) is not None and self.is_ruled_out(counts, mixes):
                pass
            if counts is None or not (by_patterns and self.is_ruled_out(counts, mixes, by_patterns=True)):
                break
        return counts

    def is_ruled_out(self, counts: Ints, mixes: MixSolver | None = None, *, by_patterns: bool = False) -> bool:
        """Return True if resource totals or, with *by_patterns*, column generation prove the mix *counts* too small.

        If *mixes* is given, the violated cuts are added to it.
        """
        if counts.sum() <= self.survive.nodes:
            if mixes:
                mixes.require(Cut(np.ones(len(counts)), self.survive.nodes + 1))
            return True
        # The intact cluster comes first, because its cuts hold for every mix. The solver can evade those of a failure
        # by giving up another kind, one kind at a time.
        for surviving in sorted(self.enumerate_failures(counts), key=lambda surviving: bool(surviving.failed.any())):
            demand = self._demand_after_failure(surviving.counts, counts, is_zone=bool(surviving.zone))
            is_intact = (surviving.counts == counts).all()
            anti_affinity = self._anti_affinity_cuts if is_intact else self._anti_affinity_cuts_after_failure
            candidates = (*self._patterns.resource_cuts(demand), *anti_affinity)
            cuts = [cut for cut in candidates if cut.is_violated_by(surviving.counts)]
            if not cuts and by_patterns and isinstance(cover := self._cover(demand, surviving.counts), Cut):
                cuts = [Cut(cover.weights[self._class_by_kind], cover.minimum)]
            if mixes:
                for weights, minimum in cuts:
                    usable = weights * (np.array(self.zones) != surviving.zone) if surviving.zone else weights
                    mixes.require(Cut(usable, minimum + float(usable @ surviving.failed)), given=surviving.failed)
            if cuts:
                return True
        return False

    def is_unlikely_to_pack(self, counts: Ints) -> bool:
        """Return True if rounding the LP relaxation leaves pods without a node, given the node *counts* per kind.

        This is much faster than trying a packing, but proves nothing. With at most ``MAX_GREEDY_PODS`` pods, it is
        always False.
        """
        if self._demand.sum() <= MAX_GREEDY_PODS:
            return False
        for surviving in self.distinct_survivors(counts):
            demand = self._demand_after_failure(surviving, counts, is_zone=self.survive.zone)
            kinds = np.repeat(np.arange(len(counts)), surviving)
            if self._is_small and demand.any() and self._fill_nodes(demand, kinds).sum() < demand.sum():
                return True
        return False

    def find_packing(self, problem: PackingProblem, kinds: Ints) -> ClusterState | bool:
        """Try to bind every pod of *problem*: greedily, then by patterns, then exactly.

        *kinds* gives each node's kind, or -1.

        Return the packed state, False if no placement exists, or True if the search is inconclusive.
        """
        if not all(group.allowed.any() for group in problem.groups):
            return False
        is_few = sum(len(group.pods) for group in problem.groups) <= MAX_GREEDY_PODS
        if is_few and (state := bind_pods(problem) or bind_pods(problem, evenly=True)):
            return state
        if ((targets := self._target_counts(problem, kinds)) or not is_few) and (state := bind_pods(problem, targets)):
            return state
        exact = solve_assignment(problem)
        return exact if isinstance(exact, bool) else bind_pods(problem, exact) or True

    def _demand_after_failure(self, surviving: Ints, counts: Ints, *, is_zone: bool) -> Ints:
        """Return the number of pods of each size that must fit on the *surviving* nodes of the mix *counts*.

        Pods that are pinned to the failed nodes or zone are excluded.
        """
        allowed = self._patterns.allowed
        loses_all_nodes = allowed[:, counts > 0].any(axis=1) & ~allowed[:, surviving > 0].any(axis=1)
        is_stranded = self._is_pinned[:, int(is_zone)] & loses_all_nodes
        return np.asarray(self._demand * ~is_stranded, np.int64)

    def _build_anti_affinity_cuts(
        self, probe: PackingProblem, group: InterchangeablePods, allowed: NDArray[np.bool_]
    ) -> Iterator[Cut]:
        """Yield inequalities on node counts that give each pod of *group* its own node or zone, if it needs one.

        Anti-affinity or host ports can require that. *allowed* is a mask of the node kinds that accept the group.
        """
        if probe.is_one_per_domain(group):
            yield Cut(allowed.astype(float), len(group.pods))
        zones = sorted(set(np.array(self.zones)[allowed].tolist()))
        if probe.is_one_per_domain(group, ZONE) and "" not in zones and len(zones) <= MAX_ZONES:
            for subset in combinations(zones, max(0, len(zones) - len(group.pods) + 1)):
                yield Cut((allowed & np.isin(self.zones, subset)).astype(float), 1)

    def _by_class(self, counts: Ints) -> Ints:
        """Sum the node *counts* per kind into counts per class of equivalent kinds."""
        return np.bincount(self._class_by_kind, counts).astype(np.int64)

    def _cover(self, demand: Ints, counts: Ints) -> Cut | list[tuple[Pattern, float]]:
        """Solve the LP relaxation of packing *demand* (pods per size) onto *counts* (nodes per kind), with caching.

        The result is that of ``PatternSolver.cover`` with equivalent kinds merged, or an empty list if the problem is
        too large or has no pods. A solution for fewer nodes is reused, and the extra nodes take what it leaves over.
        """
        known, counts = self._covers.setdefault(demand.tobytes(), []), self._by_class(counts)
        for fewer, cover in known:
            if (fewer == counts).all() or ((fewer <= counts).all() and not isinstance(cover, Cut)):
                return cover
        known.append((counts, self._classes.cover(demand, counts) if self._is_small and demand.any() else []))
        return known[-1][1]

    def _fill_nodes(self, demand: Ints, kinds: Ints) -> Ints:
        """Return the pod counts, with shape (sizes, nodes), that the patterns give to nodes of these *kinds*.

        Nodes are filled alternating between kinds, and so between zones, which helps topology spread.
        """
        pods = np.zeros((len(demand), len(kinds)), np.int64)
        nodes_by_kind = [np.flatnonzero(kinds == kind) for kind in range(len(self.zones))]
        cover = self._cover(demand, np.array([*map(len, nodes_by_kind)]))
        if cover and not isinstance(cover, Cut):
            turns = np.concatenate([np.arange(len(nodes)) / max(len(nodes), 1) for nodes in nodes_by_kind])
            nodes = np.concatenate(nodes_by_kind)[np.argsort(turns, kind="stable")]
            pods[:, nodes] = self._classes.fill_nodes(cover, demand, self._class_by_kind[kinds[nodes]])
        return pods

    def _target_counts(self, problem: PackingProblem, kinds: Ints) -> TargetCounts | None:
        """Return how many pods of each size to put on each node, or None if no such plan is found.

        *kinds* gives the kind of each node.
        """
        rows = [self._size_by_pod.get(problem.state.pod_key(group.pods[0]), -1) for group in problem.groups]
        if -1 in rows:
            return None
        demand = np.bincount(rows, [len(group.pods) for group in problem.groups], len(self._demand)).astype(np.int64)
        return TargetCounts(rows, pods) if (pods := self._fill_nodes(demand, kinds)).any() else None
