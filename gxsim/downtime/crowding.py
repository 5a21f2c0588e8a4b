"""Which replicas find room after each of two losses of nodes, but not after both: asked of the scheduler."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from itertools import combinations, groupby, product
from operator import itemgetter

import numpy as np

from gxsim.downtime.refuges import Refuges
from gxsim.model.pod import PodTemplate
from gxsim.reliability.system import Part
from gxsim.study.each_loss import Nodes
from gxsim.study.node_loss_headroom import lose, may_move, pods_on
from gxsim.study.play import Start

MOST_PLACED = 10_000  # pods, over all pairs; chosen
PODS_FOR_A_LOSS = 10  # to prepare one takes about as long as to place so many


class Crowding:
    """``pending`` has for a pod the pairs of *parts* after whose failures, in that order, no node takes it.

    *staying* are pods that are known to wait for their node. ``untried`` is the share of the time in which two parts
    are down that may leave too little room, and were too many to try.
    """

    def __init__(self, start: Start, parts: Sequence[Part], refuges: Refuges, *, staying: Collection[int]):
        self._state, self._profile, self._refuges = start.state, start.case.profile, refuges
        self._parts, self._shares = defaultdict[Nodes, list[int]](list), defaultdict[Nodes, float](float)
        for part, nodes in refuges.lost.items():
            self._parts[nodes].append(part)
            self._shares[nodes] += parts[part].mean_repair_s / (parts[part].mtbf_s + parts[part].mean_repair_s)
        self._leaving = {
            nodes: [pod for pod in pods_on(self._state, nodes) if pod not in staying and self._moves(pod, nodes)]
            for nodes in self._parts
        }
        self._rows = {self._state.pod_key(pod): pod for pod in np.flatnonzero(self._state.pod_active).tolist()}
        self.pending, self.untried = defaultdict[int, list[tuple[int, int]]](list), 0.0
        for first, pairs in groupby(sorted(self._pairs_to_try()), key=itemgetter(0)):
            self._try(first, [second for _, second in pairs])

    def _moves(self, pod: int, nodes: Nodes) -> bool:
        """A StatefulSet makes no pod anew while the old one is on a node that does not answer."""
        state = self._state
        return may_move(state, pod, nodes) and state.owners[state.pod_owner[pod]].kind != "StatefulSet"

    def _pairs_to_try(self) -> Iterator[tuple[Nodes, Nodes]]:
        """Those that may lack room, in both orders; the likeliest for their cost first."""
        costs = {
            (one, other): len(self._leaving[one]) + len(self._leaving[other]) + 2 * PODS_FOR_A_LOSS
            for one, other in combinations(self._parts, 2)
            if len({*one, *other}) > max(len(one), len(other)) and not self._has_ample_room(one, other)
        }
        shares, placed = {pair: self._shares[pair[0]] * self._shares[pair[1]] for pair in costs}, 0
        for one, other in sorted(costs, key=lambda pair: -shares[pair] / costs[pair]):
            placed += costs[one, other]
            if placed <= MOST_PLACED:
                yield from ((one, other), (other, one))
            else:
                self.untried += shares[one, other]

    def _has_ample_room(self, one: Nodes, other: Nodes) -> bool:
        """Whether the nodes that are left for each pod would hold all that leave, were each as large as the largest."""
        state, pods = self._state, [*self._leaving[one], *self._leaving[other]]
        if not pods:
            return True
        templates = state.pod_template[pods]
        largest = state.template_requests[templates].max(axis=0)
        free = (state.allocatable - state.requested)[:, largest > 0]
        slots = (free // largest[largest > 0]).min(axis=1, initial=len(pods)).clip(min=1)
        fitting = np.array([self._refuges.fitting(pod) for pod in pods])
        fitting[:, [*one, *other]] = False
        is_apart = [_keeps_apart(state.templates[template]) for template in templates.tolist()]
        return bool((np.where(is_apart, fitting.sum(axis=1), fitting @ slots) >= len(pods)).all())

    def _try(self, first: Nodes, seconds: Sequence[Nodes]) -> None:
        before = lose(self._state, first, self._profile, moving=self._leaving[first]).state
        for second in seconds:
            leaving = {*self._leaving[first], *self._leaving[second]}
            moving = [pod for pod in pods_on(before, second) if self._rows[before.pod_key(pod)] in leaving]
            after = lose(before, sorted({*first, *second}), self._profile, moving=moving)
            for refusal in after.pending:
                pod = self._rows[after.state.pod_key(refusal.pod)]
                self.pending[pod] += product(self._parts[first], self._parts[second])


def _keeps_apart(template: PodTemplate) -> bool:
    """Whether one pod more on a node can close it to a pod of *template*, however much room it has."""
    spreads = (spread.when_unsatisfiable == "DoNotSchedule" for spread in template.topology_spread_constraints)
    return bool(template.pod_anti_affinity.required or template.host_ports or any(spreads))
