"""Prove or refute that a mix of nodes can hold all pods, also after a node or zone failure."""

from collections.abc import Hashable, Iterator, Sequence
from itertools import combinations, combinations_with_replacement
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.binpacking.assignment import assignment
from gxsim.analysis.binpacking.binding import Shares, packed
from gxsim.analysis.binpacking.groups import Group, Waiting
from gxsim.analysis.binpacking.mixes import Mixes
from gxsim.analysis.binpacking.patterns import Cut, Ints, Pattern, Patterns
from gxsim.kube.state import CPU, MEMORY, ClusterState
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.model.k8s.node import HOSTNAME, zone_of
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import NodeSelectorTerm
from gxsim.model.k8s.volume_drivers import ZONE

MOST_KINDS = 24  # for column generation, and for checking the failure of each kind
MOST_ZONES = 6  # for enumerating subsets of zones
MOST_SIZES = 200  # for column generation
MOST_FOR_GREEDY = 2000  # up to which a greedy packing is tried first
MOST_CUTS = 12  # from column generation, per search for the cheapest mix


class Survive(NamedTuple):
    """The failure after which every pod must still fit: any ``nodes`` nodes, or any one ``zone``."""

    nodes: int = 0
    zone: bool = False


class Remainder(NamedTuple):
    """The node ``counts`` per kind that remain after the nodes ``failed`` (also per kind) or a ``zone`` go down."""

    counts: Ints
    lost: Ints
    zone: str = ""


def tied_pods(state: ClusterState, group: Group, *, to_zone: bool) -> bool:
    """Return True if the pods of *group* cannot leave a failed node, because they select it by name or have a local PV.

    With *to_zone*, any bound PV counts: a network disk can move between nodes, but not out of its zone.
    """
    pvcs = map(state.storage.claims.get, group.template.lasting_claim_keys)
    volumes = (state.storage.volumes.get(pvc.volume) for pvc in pvcs if pvc and pvc.bound)
    return names_nodes(group.template) or any(pv and (to_zone or disk_nodes(state, pv)) for pv in volumes)


def names_nodes(template: PodTemplate) -> bool:
    """Return True if *template* selects nodes by name, so that a new node cannot run it."""

    def has_names(term: NodeSelectorTerm) -> bool:
        rules = (*term.fields, *(rule for rule in term.expressions if rule.key == HOSTNAME))
        return any(rule.operator == "In" for rule in rules)

    affinity = template.node_affinity
    return HOSTNAME in template.node_selector or bool(affinity and all(map(has_names, affinity.terms)))


def _lacks_volume(state: ClusterState, group: Group) -> bool:
    pvcs = map(state.storage.claims.get, group.template.lasting_claim_keys)
    return not all(pvc and pvc.bound for pvc in pvcs)


def _may_wait(group: Group) -> bool:
    """Return True if a PVC or a node name may pin the pods of *group* to a failed node."""
    return bool(group.template.lasting_claims) or names_nodes(group.template)


def _distinct(cuts: Sequence[Cut]) -> list[Cut]:
    """Keep only the strongest of the *cuts* that have the same weights."""
    return [*{cut.weights.tobytes(): cut for cut in sorted(cuts, key=lambda cut: cut.least)}.values()]


class Kinds:
    """Bounds and packings for the pods of *probe* on any number of nodes of a few kinds.

    *nodes* holds the index of one example node per kind, and *survive* the failure to tolerate. ``is_node_local`` is
    True if no constraint between pods reaches beyond one node. ``is_inconclusive`` is True if a packing would prove
    nothing, so that none is searched for.
    """

    def __init__(self, probe: Waiting, nodes: Sequence[int], survive: Survive):
        self.survive, self.zones = survive, [zone_of(probe.state.nodes[node]) for node in nodes]
        self.is_local = all(group.is_local for group in probe.groups)
        # A failed node remains an empty spread domain, and a pod that waits for its volume excludes no other pod.
        constrained = (group for group in probe.groups if group.has_rules)
        self.is_open = any(survive) and any(group.has_spread or _may_wait(group) for group in constrained)
        # A volume that is not provisioned yet will pin its pod to a zone that the packing cannot know.
        has_zones = any(survive) and len(set(self.zones)) > 1
        self.is_open |= has_zones and any(_lacks_volume(probe.state, group) for group in probe.groups)
        sizes, self._size_of = dict[Hashable, int](), dict[str, int]()
        self._apart, self._apart_after_loss = list[Cut](), list[Cut]()
        rows, demand = list[tuple[Ints, NDArray[np.bool_], tuple[bool, bool]]](), list[int]()
        for group in probe.groups:
            pinned = tied_pods(probe.state, group, to_zone=False), tied_pods(probe.state, group, to_zone=True)
            row = group.requests, group.allowed[nodes], pinned
            size = sizes.setdefault((row[0].tobytes(), row[1].tobytes(), row[2]), len(sizes))
            if size == len(rows):
                rows.append(row)
                demand.append(0)
            demand[size] += len(group.pods)
            self._size_of |= dict.fromkeys(map(probe.state.pod_key, group.pods), size)
            group_cuts = [*self._own_nodes(probe, group, row[1])]
            self._apart += group_cuts
            self._apart_after_loss += () if _may_wait(group) else group_cuts  # a pinned pod needs no other node
        self._apart, self._apart_after_loss = (_distinct(cuts) for cuts in (self._apart, self._apart_after_loss))
        requests, allowed, self._is_tied = map(np.array, zip(*rows, strict=True))
        self._patterns, self._demand = Patterns(requests, allowed, probe.free[nodes]), np.array(demand)
        self.free = self._patterns.free
        # For column generation, kinds form one class if the same pods fit them, regardless of zone and price.
        classes = dict[Hashable, int]()
        keys = (
            (free.tobytes(), allowed_sizes.tobytes()) for free, allowed_sizes in zip(self.free, allowed.T, strict=True)
        )
        self._class_of = np.array([classes.setdefault(key, len(classes)) for key in keys])
        firsts = np.unique(self._class_of, return_index=True)[1]
        self._classes = Patterns(requests, allowed[:, firsts], self.free[firsts])
        self._is_small = len(classes) <= MOST_KINDS and len(demand) <= MOST_SIZES
        self._covers: dict[bytes, list[tuple[Ints, Cut | list[tuple[Pattern, float]]]]] = {}

    def allowed_for(self, pod: str) -> NDArray[np.bool_]:
        """Return a mask of the kinds whose empty node accepts *pod* (``namespace/name``).

        An unknown pod is allowed on all.
        """
        size = self._size_of.get(pod)
        return np.ones(len(self.zones), bool) if size is None else np.asarray(self._patterns.allowed[size], bool)

    def remainders(self, counts: Ints) -> Iterator[Remainder]:
        """Yield the surviving nodes after each failure to tolerate, and the mix *counts* itself.

        With more than ``MAX_KINDS`` kinds in use, only failures of the largest are considered.
        """
        used_kinds, zones = np.flatnonzero(counts).tolist(), np.array(self.zones)
        for zone in sorted({self.zones[kind] for kind in used_kinds} - {""}) if self.survive.zone else ():
            yield Remainder(counts * (zones != zone), np.zeros_like(counts), zone)
        if len(used_kinds) > MOST_KINDS:
            used_kinds = sorted(
                {max(used_kinds, key=lambda kind: self.free[kind, resource]) for resource in (CPU, MEMORY)}
            )
        for kinds in combinations_with_replacement(used_kinds, self.survive.nodes):
            if ((failed := np.bincount(np.array(kinds, np.intp), minlength=len(counts))) <= counts).all():
                yield Remainder(counts - failed, failed)
        if self.survive.nodes:
            yield Remainder(counts, np.zeros_like(counts))

    def distinct_remainders(self, counts: Ints) -> list[Ints]:
        """Return the surviving node counts after each failure, omitting those that are equivalent for packing."""
        all_surviving = (surviving.counts for surviving in self.remainders(counts))
        return [
            *{
                (self._by_class(surviving) if self.is_local else surviving).tobytes(): surviving
                for surviving in all_surviving
            }.values()
        ]

    def cheapest(self, mixes: Mixes, *, by_patterns: bool = False) -> Ints | None:
        """Return the cheapest of *mixes* that passes the resource totals, or None if there is none.

        With *by_patterns*, up to ``MAX_CUTS`` mixes are also checked by column generation.
        """
        for _ in range(MOST_CUTS):
            while (counts := mixes.cheapest()) is not None and self.rules_out(counts, mixes):
                pass
            if counts is None or not (by_patterns and self.rules_out(counts, mixes, by_patterns=True)):
                break
        return counts

    def rules_out(self, counts: Ints, mixes: Mixes | None = None, *, by_patterns: bool = False) -> bool:
        """Return True if the mix *counts* is proven too small by resource totals or, with *by_patterns*, by column
        generation.

        If *mixes* is given, the violated cuts are added to it.
        """
        if counts.sum() <= self.survive.nodes:
            if mixes:
                mixes.require(Cut(np.ones(len(counts)), self.survive.nodes + 1))
            return True
        for surviving in self.remainders(counts):
            demand = self._demand_on(surviving.counts, counts, is_zone=bool(surviving.zone))
            anti_affinity = self._apart if (surviving.counts == counts).all() else self._apart_after_loss
            cuts = [cut for cut in (*self._patterns.sums(demand), *anti_affinity) if cut.is_broken_by(surviving.counts)]
            if not cuts and by_patterns and isinstance(cover := self._cover(demand, surviving.counts), Cut):
                cuts = [Cut(cover.weights[self._class_of], cover.least)]
            if mixes:
                for weights, minimum in cuts:
                    usable = weights * (np.array(self.zones) != surviving.zone) if surviving.zone else weights
                    mixes.require(Cut(usable, minimum + float(usable @ surviving.lost)), given=surviving.lost)
            if cuts:
                return True
        return False

    def leaves_pods(self, counts: Ints) -> bool:
        """Return True if the problem is too large for a greedy packing and the patterns leave pods over on the mix
        *counts*.

        This is much faster than trying a packing, but proves nothing.
        """
        if self._demand.sum() <= MOST_FOR_GREEDY:
            return False
        for surviving in self.distinct_remainders(counts):
            demand = self._demand_on(surviving, counts, is_zone=self.survive.zone)
            kinds = np.repeat(np.arange(len(counts)), surviving)
            if self._is_small and demand.any() and self._fillings(demand, kinds).sum() < demand.sum():
                return True
        return False

    def packing(self, problem: Waiting, kinds: Ints) -> ClusterState | bool:
        """Try to bind every pod of *problem*: greedily, then by patterns, then exactly.

        *kinds* gives each node's kind, or -1.

        Return the packed state, False if no placement exists, or True if the search is inconclusive.
        """
        if not all(group.allowed.any() for group in problem.groups):
            return False
        is_few = sum(len(group.pods) for group in problem.groups) <= MOST_FOR_GREEDY
        if is_few and (state := packed(problem) or packed(problem, evenly=True)):
            return state
        if ((targets := self._shares(problem, kinds)) or not is_few) and (state := packed(problem, targets)):
            return state
        exact = assignment(problem)
        return exact if isinstance(exact, bool) else packed(problem, exact) or True

    def _demand_on(self, surviving: Ints, counts: Ints, *, is_zone: bool) -> Ints:
        """Return the number of pods of each size that must fit on the *surviving* nodes of the mix *counts*.

        Pods that are pinned to the failed nodes or zone are excluded.
        """
        allowed = self._patterns.allowed
        is_stranded = (
            self._is_tied[:, int(is_zone)] & allowed[:, counts > 0].any(axis=1) & ~allowed[:, surviving > 0].any(axis=1)
        )
        return np.asarray(self._demand * ~is_stranded, np.int64)

    def _own_nodes(self, probe: Waiting, group: Group, allowed: NDArray[np.bool_]) -> Iterator[Cut]:
        """Yield cuts that give each pod of *group* its own node or zone, if anti-affinity or host ports require that.

        *allowed* is the group's mask of kinds.
        """
        if probe.is_alone(group):
            yield Cut(allowed.astype(float), len(group.pods))
        zones = sorted(set(np.array(self.zones)[allowed].tolist()))
        if probe.is_alone(group, ZONE) and "" not in zones and len(zones) <= MOST_ZONES:
            for subset in combinations(zones, max(0, len(zones) - len(group.pods) + 1)):
                yield Cut((allowed & np.isin(self.zones, subset)).astype(float), 1)

    def _by_class(self, counts: Ints) -> Ints:
        """Sum the node *counts* per kind into counts per class of equivalent kinds."""
        return np.bincount(self._class_of, counts).astype(np.int64)

    def _cover(self, demand: Ints, counts: Ints) -> Cut | list[tuple[Pattern, float]]:
        """Run ``PatternSolver.cover`` on classes of kinds, with caching.

        A cover that was found for fewer nodes is reused, and the extra nodes take what it leaves over.
        """
        known, counts = self._covers.setdefault(demand.tobytes(), []), self._by_class(counts)
        for fewer, cover in known:
            if (fewer == counts).all() or ((fewer <= counts).all() and not isinstance(cover, Cut)):
                return cover
        known.append((counts, self._classes.cover(demand, counts) if self._is_small and demand.any() else []))
        return known[-1][1]

    def _fillings(self, demand: Ints, kinds: Ints) -> Ints:
        """Return the pod counts, with shape (sizes, nodes), that the patterns give to nodes of these *kinds*.

        Nodes are filled alternating between kinds, and so between zones, which helps topology spread.
        """
        pods = np.zeros((len(demand), len(kinds)), np.int64)
        nodes_by_kind = [np.flatnonzero(kinds == kind) for kind in range(len(self.zones))]
        cover = self._cover(demand, np.array([*map(len, nodes_by_kind)]))
        if cover and not isinstance(cover, Cut):
            turns = np.concatenate([np.arange(len(nodes)) / max(len(nodes), 1) for nodes in nodes_by_kind])
            nodes = np.concatenate(nodes_by_kind)[np.argsort(turns, kind="stable")]
            pods[:, nodes] = self._classes.fillings(cover, demand, self._class_of[kinds[nodes]])
        return pods

    def _shares(self, problem: Waiting, kinds: Ints) -> Shares | None:
        """Return the target counts that the patterns give to each node, or None if there are no patterns."""
        rows = [self._size_of.get(problem.state.pod_key(group.pods[0]), -1) for group in problem.groups]
        if -1 in rows:
            return None
        demand = np.bincount(rows, [len(group.pods) for group in problem.groups], len(self._demand)).astype(np.int64)
        return Shares(rows, pods) if (pods := self._fillings(demand, kinds)).any() else None
