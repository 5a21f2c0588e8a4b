"""The current placement of the movable pods as arrays, with the metric and lower bounds for each goal."""

import math
from collections import defaultdict
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.binpacking.groups import Waiting
from gxsim.analysis.binpacking.patterns import MOST_SETS, Floats, Ints
from gxsim.kube.state import CPU, MEMORY, PENDING

NODES, PENDING_PODS, LOAD = "nodes", "pending", "load"
GOALS = (NODES, PENDING_PODS, LOAD)  # nodes in use, Pending pods, percent requested on the fullest node
ROUNDING = 1e-6  # tolerance, in percentage points


class Layout:
    """The movable pods of a packing problem, ordered by group. Pods that are already bound in the problem are fixed.

    *nodes* maps each pod's index in the state to its current node or PENDING. *removable* is a mask of the nodes that
    count as emptied once the movable pods leave.

    In all methods, a pod is a position in ``rows``, and *places* holds a node index or PENDING for each pod.
    """

    def __init__(self, problem: Waiting, nodes: dict[int, int], removable: NDArray[np.bool_]):
        self.waiting, self.may_go, groups = problem, removable, problem.groups
        self.rows = [row for group in groups for row in group.pods]
        self.group = np.repeat(np.arange(len(groups)), [len(group.pods) for group in groups])
        self.places = np.array([nodes[row] for row in self.rows], np.int64)
        self.requests = np.array([group.requests for group in groups], np.int64).reshape(-1, problem.free.shape[1])
        self.requests = self.requests[self.group]
        state, self.nodes = problem.state, int(problem.state.node_exists.sum())
        self.offered = np.maximum(state.allocatable[:, [CPU, MEMORY]], 1).astype(float)
        self.sizes = (self.requests[:, [CPU, MEMORY]] / self.offered.mean(axis=0)).sum(axis=1)
        self.is_open = np.zeros(len(removable), bool)  # nodes that have or accept a movable pod
        self.is_open[self.places[self.places != PENDING]] = True
        for group in groups:
            self.is_open |= group.allowed

    def used(self, places: Ints) -> Ints:
        """Return the requests of the movable pods at *places*, with shape (nodes, resources)."""
        used, has_node = np.zeros_like(self.waiting.free), places != PENDING
        np.add.at(used, places[has_node], self.requests[has_node])
        return used

    def emptied(self, places: Ints) -> NDArray[np.bool_]:
        """Return a mask of the removable nodes that have no movable pod at *places*."""
        return np.asarray(self.may_go & (np.bincount(places + 1, minlength=len(self.may_go) + 1)[1:] == 0))

    def loads(self, used: Ints) -> Floats:
        """Return the requested percentage of CPU and memory, shape (nodes, 2), if the movable pods request *used*."""
        requested = (self.waiting.state.requested + used[:, : len(self.waiting.state.resources)])[:, [CPU, MEMORY]]
        return np.asarray(100 * requested / self.offered * self.waiting.state.node_exists[:, None])

    def free_below(self, percent: float) -> Ints:
        """Return the capacity for movable pods, with shape (nodes, resources), that keeps each node's load below
        *percent*.
        """
        free, columns = self.waiting.free.copy(), [CPU, MEMORY]
        max_requests = np.floor((percent - ROUNDING) * self.offered / 100) - self.waiting.state.requested[:, columns]
        free[:, columns] = np.minimum(free[:, columns], max_requests)
        return free

    def figure(self, goal: str, places: Ints, used: Ints | None = None) -> int:
        """Return the metric of *goal* for *places*; lower is better.

        Pass *used* if it is already computed for *places*.
        """
        if goal == NODES:
            return self.nodes - int(self.emptied(places).sum())
        if goal == PENDING_PODS:
            return int(np.count_nonzero(places == PENDING))
        return whole_percent(self.loads(self.used(places) if used is None else used).max())

    def moves_to(self, places: Ints) -> int:
        """Count the pods that must leave their current node to reach *places*."""
        return int(np.count_nonzero((self.places != PENDING) & (places != self.places)))

    @cached_property
    def relaxed(self) -> Waiting:
        """The problem used for lower bounds: only the scheduled pods, each allowed to stay on its node, even if
        overcommitted.
        """
        groups, first = [], 0
        for group in self.waiting.groups:
            places, first = self.places[first : first + len(group.pods)], first + len(group.pods)
            pods = [row for row, node in zip(group.pods, places.tolist(), strict=True) if node != PENDING]
            current_nodes, allowed = places[places != PENDING], group.allowed
            if not allowed[current_nodes].all():
                allowed = allowed | np.isin(np.arange(len(allowed)), current_nodes)
            if pods:
                groups.append(group._replace(pods=pods, allowed=allowed))
        return self.waiting._replace(groups=groups, free=np.maximum(self.waiting.free, self.used(self.places)))

    @cached_property
    def keys_of_others(self) -> dict[int, set[str]]:
        """The topology keys, by group, of the pod affinity terms and other groups' hard spreads that select it."""
        problem, keys, in_namespace = self.waiting, defaultdict[int, set[str]](set), defaultdict[str, list[int]](list)
        templates = [group.template for group in problem.groups]
        for row, template in enumerate(templates):
            in_namespace[template.namespace].append(row)
        for source in templates:
            for term in source.pod_affinity.required:
                for row in (row for row, other in enumerate(templates) if problem.means(term, source, other)):
                    keys[row].add(term.topology_key)
            for rule in source.topology_spread_constraints:
                if rule.when_unsatisfiable != "DoNotSchedule" or not rule.selector:
                    continue
                for row in in_namespace[source.namespace]:
                    other = templates[row]
                    if rule not in other.topology_spread_constraints and rule.selector.matches(other.labels):
                        keys[row].add(rule.topology_key)
        return keys

    def least_load(self) -> int:
        """Return a lower bound on the load of the fullest node, in percent.

        The bound considers the fixed pods, each single pod, and the mean load over all nodes and over each set of nodes
        to which some pods are confined.
        """
        staying, groups = self.loads(np.zeros_like(self.waiting.free)), self.relaxed.groups
        bounds, confined = [staying.max()], defaultdict[bytes, Floats](lambda: np.zeros(2))
        for group in groups:
            confined[group.allowed.tobytes()] += 100.0 * len(group.pods) * group.requests[[CPU, MEMORY]]
        for group in {(group.requests.tobytes(), group.allowed.tobytes()): group for group in groups}.values():
            bounds.append(
                (staying + 100 * group.requests[[CPU, MEMORY]] / self.offered)[group.allowed].max(axis=1).min()
            )
        sets = np.array([np.frombuffer(nodes, bool) for nodes in confined], bool).reshape(-1, len(staying))
        totals = np.array([*confined.values()]).reshape(-1, 2)
        for nodes in (self.is_open, *sets[np.argsort(-totals[:, 0], kind="stable")[:MOST_SETS]]):
            total = totals[~(sets & ~nodes).any(axis=1)].sum(axis=0) + (staying * self.offered)[nodes].sum(axis=0)
            bounds.append((total / np.maximum(self.offered[nodes].sum(axis=0), 1)).max())
        return whole_percent(max(bounds))

    def least_pending(self) -> int:
        """Return a lower bound on the number of Pending pods, from each group's capacity and the total of each
        resource.
        """
        free, candidates = self.relaxed.free, list[int]()
        for row in np.unique(self.group[self.places == PENDING]).tolist():
            group, pods = self.waiting.groups[row], np.flatnonzero(self.group == row)
            requested, current_nodes = np.flatnonzero(group.requests), self.places[pods]
            max_per_node = 1 if self.waiting.is_alone(group) else len(pods)
            capacity = (
                (free[:, requested] // group.requests[requested]).min(axis=1, initial=max_per_node)[group.allowed].sum()
            )
            taken = np.count_nonzero(group.allowed[current_nodes[current_nodes != PENDING]])
            candidates += pods[current_nodes == PENDING][: max(0, capacity - taken)].tolist()
        spare = (free - self.used(self.places))[self.is_open].sum(axis=0)
        fitting = (np.sort(self.requests[candidates], axis=0).cumsum(axis=0) <= spare).all(axis=1).sum()
        return self.figure(PENDING_PODS, self.places) - int(fitting)

    def fewest_moves(self, goal: str, value: int) -> int:
        """Return a lower bound on the moves needed to bring the metric of *goal* down to *value*."""
        if goal == NODES:
            pods = np.bincount(self.places + 1, minlength=len(self.may_go) + 1)[1:]
            return int(np.sort(pods[self.may_go])[: self.nodes - value].sum())
        if goal == PENDING_PODS:
            return 0
        excess, moves = (self.loads(self.used(self.places)) - value - ROUNDING) * self.offered / 100, 0
        for node in np.flatnonzero((excess > 0).any(axis=1)).tolist():
            freed = np.sort(self.requests[self.places == node][:, [CPU, MEMORY]], axis=0)[::-1].cumsum(axis=0)
            moves += 1 + int((freed < excess[node]).any(axis=1).sum())
        return moves


def whole_percent(percent: float) -> int:
    """Round *percent* up to an integer, ignoring floating-point noise."""
    return math.ceil(percent - ROUNDING)
