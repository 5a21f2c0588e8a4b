"""The current placement of the movable pods as arrays, with the metric and lower bounds for each goal."""

import math
from collections import defaultdict
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.packing.groups import Floats, Ints, PackingProblem
from gxsim.analysis.fit.packing.patterns import MAX_SETS
from gxsim.kube.state import CPU, MEMORY, PENDING
from gxsim.util.grouping import group_by

NODES, PENDING_PODS, LOAD = "nodes", "pending", "load"
GOALS = (NODES, PENDING_PODS, LOAD)  # nodes in use, Pending pods, percent requested on the fullest node
ROUNDING = 1e-6  # tolerance, in percentage points


class PodLayout:
    """The movable pods of a packing problem, ordered by group. Pods that are already bound in the problem are fixed.

    *nodes* maps each pod's index in the state to its current node or PENDING. *removable* is a mask of the nodes that
    count as emptied once the movable pods leave.

    In all methods, a pod is a position in ``rows``, and *places* holds a node index or PENDING for each pod.
    """

    def __init__(self, problem: PackingProblem, nodes: dict[int, int], removable: NDArray[np.bool_]):
        self.problem, self.removable, groups = problem, removable, problem.groups
        self.rows = [row for group in groups for row in group.pods]
        self.group = np.repeat(np.arange(len(groups)), [len(group.pods) for group in groups])
        self.places = np.array([nodes[row] for row in self.rows], np.int64)
        self.requests = np.array([group.requests for group in groups], np.int64).reshape(-1, problem.free.shape[1])
        self.requests = self.requests[self.group]
        state, self.nodes = problem.state, int(problem.state.node_exists.sum())
        self.allocatable = np.maximum(state.allocatable[:, [CPU, MEMORY]], 1).astype(float)
        self.sizes = (self.requests[:, [CPU, MEMORY]] / self.allocatable.mean(axis=0)).sum(axis=1)
        self.is_usable = np.zeros(len(removable), bool)  # nodes that have or accept a movable pod
        self.is_usable[self.places[self.places != PENDING]] = True
        for group in groups:
            self.is_usable |= group.allowed

    def with_removable(self, removable: NDArray[np.bool_]) -> PodLayout:
        """Return the same layout, in which only the nodes in the mask *removable* may be emptied."""
        return PodLayout(self.problem, dict(zip(self.rows, self.places.tolist(), strict=True)), removable)

    def used(self, places: Ints) -> Ints:
        """Return the total requests of the movable pods, shape (nodes, resources). *places* gives each pod's node."""
        used, has_node = np.zeros_like(self.problem.free), places != PENDING
        np.add.at(used, places[has_node], self.requests[has_node])
        return used

    def emptied(self, places: Ints) -> NDArray[np.bool_]:
        """Return a mask of the removable nodes that have no movable pod at *places*."""
        return np.asarray(self.removable & (np.bincount(places + 1, minlength=len(self.removable) + 1)[1:] == 0))

    def loads(self, used: Ints) -> Floats:
        """Return the requested percentage of CPU and memory, shape (nodes, 2), if the movable pods request *used*."""
        requested = (self.problem.state.requested + used[:, : len(self.problem.state.resources)])[:, [CPU, MEMORY]]
        return np.asarray(100 * requested / self.allocatable * self.problem.state.node_exists[:, None])

    def free_below(self, percent: float) -> Ints:
        """Return the (nodes, resources) capacity for movable pods that keeps each node's load below *percent*."""
        free, columns = self.problem.free.copy(), [CPU, MEMORY]
        max_requested = np.floor((percent - ROUNDING) * self.allocatable / 100)
        free[:, columns] = np.minimum(free[:, columns], max_requested - self.problem.state.requested[:, columns])
        return free

    def metric(self, goal: str, places: Ints, used: Ints | None = None) -> int:
        """Return the value that *goal* minimises: nodes in use, Pending pods, or the fullest node's load in percent.

        *places* holds each pod's node. Pass *used*, the requests per node, if it is already computed for *places*.
        """
        if goal == NODES:
            return self.nodes - int(self.emptied(places).sum())
        if goal == PENDING_PODS:
            return int(np.count_nonzero(places == PENDING))
        return ceil_percent(self.loads(self.used(places) if used is None else used).max())

    def count_moves(self, places: Ints) -> int:
        """Count the pods that must leave their current node to reach *places*."""
        return int(np.count_nonzero((self.places != PENDING) & (places != self.places)))

    @cached_property
    def relaxed(self) -> PackingProblem:
        """The problem used for lower bounds: only the scheduled pods, each allowed to stay on its node, even if
        overcommitted.
        """
        groups, first = [], 0
        for group in self.problem.groups:
            places, first = self.places[first : first + len(group.pods)], first + len(group.pods)
            pods = [row for row, node in zip(group.pods, places.tolist(), strict=True) if node != PENDING]
            current_nodes, allowed = places[places != PENDING], group.allowed
            if not allowed[current_nodes].all():
                allowed = allowed | np.isin(np.arange(len(allowed)), current_nodes)
            if pods:
                groups.append(group._replace(pods=pods, allowed=allowed))
        return self.problem._replace(groups=groups, free=np.maximum(self.problem.free, self.used(self.places)))

    @cached_property
    def dependent_topology_keys(self) -> dict[int, set[str]]:
        """The topology keys over which other pods depend on each pod group, by group index.

        A pod depends on a group that its required pod affinity selects, or a ``DoNotSchedule`` spread constraint that
        the group does not share.
        """
        problem, keys = self.problem, defaultdict[int, set[str]](set)
        templates = [group.template for group in problem.groups]
        in_namespace = group_by(range(len(templates)), lambda row: templates[row].namespace)
        for source in templates:
            for term in source.pod_affinity.required:
                for row in (row for row, other in enumerate(templates) if problem.selects(term, source, other)):
                    keys[row].add(term.topology_key)
            for rule in source.topology_spread_constraints:
                if rule.when_unsatisfiable != "DoNotSchedule" or not rule.selector:
                    continue
                for row in in_namespace[source.namespace]:
                    other = templates[row]
                    if rule not in other.topology_spread_constraints and rule.selector.matches(other.labels):
                        keys[row].add(rule.topology_key)
        return keys

    def load_lower_bound(self) -> int:
        """Return a lower bound on the load of the fullest node, in percent.

        The bound considers the fixed pods, each single pod, and the mean load over all nodes and over each set of nodes
        to which some pods are confined.
        """
        staying, groups = self.loads(np.zeros_like(self.problem.free)), self.relaxed.groups
        bounds, confined = [staying.max()], defaultdict[bytes, Floats](lambda: np.zeros(2))
        for group in groups:
            confined[group.allowed.tobytes()] += 100.0 * len(group.pods) * group.requests[[CPU, MEMORY]]
        for group in {(group.requests.tobytes(), group.allowed.tobytes()): group for group in groups}.values():
            with_pod = staying + 100 * group.requests[[CPU, MEMORY]] / self.allocatable
            bounds.append(with_pod[group.allowed].max(axis=1).min())
        sets = np.array([np.frombuffer(nodes, bool) for nodes in confined], bool).reshape(-1, len(staying))
        totals = np.array([*confined.values()]).reshape(-1, 2)
        for nodes in (self.is_usable, *sets[np.argsort(-totals[:, 0], kind="stable")[:MAX_SETS]]):
            total = totals[~(sets & ~nodes).any(axis=1)].sum(axis=0) + (staying * self.allocatable)[nodes].sum(axis=0)
            bounds.append((total / np.maximum(self.allocatable[nodes].sum(axis=0), 1)).max())
        return ceil_percent(max(bounds))

    def pending_lower_bound(self) -> int:
        """Return a lower bound on the Pending pods, from each group's capacity and the total of each resource."""
        free, candidates = self.relaxed.free, list[int]()
        for row in np.unique(self.group[self.places == PENDING]).tolist():
            group, pods = self.problem.groups[row], np.flatnonzero(self.group == row)
            requested, current_nodes = np.flatnonzero(group.requests), self.places[pods]
            max_per_node = 1 if self.problem.is_one_per_domain(group) else len(pods)
            per_node = (free[:, requested] // group.requests[requested]).min(axis=1, initial=max_per_node)
            capacity = per_node[group.allowed].sum()
            taken = np.count_nonzero(group.allowed[current_nodes[current_nodes != PENDING]])
            candidates += pods[current_nodes == PENDING][: max(0, capacity - taken)].tolist()
        spare = (free - self.used(self.places))[self.is_usable].sum(axis=0)
        fitting = (np.sort(self.requests[candidates], axis=0).cumsum(axis=0) <= spare).all(axis=1).sum()
        return self.metric(PENDING_PODS, self.places) - int(fitting)

    def moves_lower_bound(self, goal: str, value: int) -> int:
        """Return a lower bound on the moves needed to bring the metric of *goal* down to *value*."""
        if goal == NODES:
            pods = np.bincount(self.places + 1, minlength=len(self.removable) + 1)[1:]
            return int(np.sort(pods[self.removable])[: self.nodes - value].sum())
        if goal == PENDING_PODS:
            return 0
        excess, moves = (self.loads(self.used(self.places)) - value - ROUNDING) * self.allocatable / 100, 0
        for node in np.flatnonzero((excess > 0).any(axis=1)).tolist():
            freed = np.sort(self.requests[self.places == node][:, [CPU, MEMORY]], axis=0)[::-1].cumsum(axis=0)
            moves += 1 + int((freed < excess[node]).any(axis=1).sum())
        return moves


def ceil_percent(percent: float) -> int:
    """Round *percent* up to an integer, ignoring floating-point noise."""
    return math.ceil(percent - ROUNDING)
