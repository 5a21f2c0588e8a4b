"""Test whether a pod would fit if other pods were hypothetically removed from or added to nodes."""

from collections.abc import Container, Mapping, Sequence
from functools import cached_property
from itertools import chain, groupby

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.scheduler.active_plugins import ActivePlugins
from gxsim.kube.scheduler.binding_log import BindingLog
from gxsim.kube.scheduler.decision import Diagnosis
from gxsim.kube.scheduler.plugin import Demand, FilterContext
from gxsim.kube.scheduler.plugins.user_policy import UserPolicy
from gxsim.kube.scheduler.status import ALL, Rejection

_FEW_NODES = 2  # Up to this many nodes are faster to check one by one.


def rank_in_runs(values: NDArray[np.integer]) -> NDArray[np.intp]:
    """Return how many equal values precede each of the sorted *values*."""
    positions = np.arange(len(values))
    is_first = np.ones(len(values), bool)
    is_first[1:] = values[1:] != values[:-1]
    return positions - np.maximum.accumulate(positions * is_first)


class FitTrial:
    """A dry run for one demand in which other pods are hypothetically added or removed.

    *reserved* lists, by node, the nominated and assumed pods that the demand must leave capacity for. It must fit both
    with and without them, because neither outcome is certain (RunFilterPluginsWithNominatedPods in
    pkg/scheduler/framework/runtime/framework.go). Those in *counted* are in the demand's counts already.

    The trial modifies the plugins' counts in place, so call ``undo`` before using the plugins again.
    """

    def __init__(
        self,
        plugins: ActivePlugins,
        bindings: BindingLog,
        demand: Demand,
        reserved: Mapping[int, Sequence[int]],
        counted: Container[int] = (),
    ):
        self._plugins = plugins
        self._state = plugins.nodes.state
        self._bindings = bindings
        self.demand = demand
        self._reserved = reserved
        self._counted = counted
        self._counts = [part for part in demand.counts if part.filters]
        # These filters depend on other pods in ways that no counts describe.
        self._needs_full_check = "NodeVolumeLimits" in demand.prepared or UserPolicy.name in plugins.filters
        self._resources_only = not self._counts and not self._needs_full_check
        self._requested = self._state.requested.copy()
        self._changes: dict[int, tuple[int, int]] = {}  # pod -> (node, +1 if added or -1 if removed)

    def remove(self, pod: int, node: int) -> None:
        """Hypothetically remove *pod* from *node*, or undo an earlier ``add``."""
        self._adjust(pod, node, -1)

    def add(self, pod: int, node: int) -> None:
        """Hypothetically add *pod* to *node*, or undo an earlier ``remove``."""
        self._adjust(pod, node, 1)

    def admits(self, node: int) -> bool:
        """Return True if the demand fits on *node* with the current changes."""
        if not self._resources_only:
            return self.rejection_for(node) is None
        reserved = self._reserved.get(node, ())
        for pod in reserved:  # Reserved pods only use resources here, so fitting with them is sufficient.
            self.add(pod, node)
        fits = self._plugins.fit.fits(self.demand, node, self._requested)
        for pod in reserved:
            self.remove(pod, node)
        return fits and self._passing.item(node)

    def rejection_for(self, node: int) -> Rejection | None:
        """Return the rejection of *node* with the current changes, or None if the demand fits."""
        if self._resources_only and self.admits(node):
            return None
        reserved = self._reserved.get(node, ())
        for pod in reserved:
            self.add(pod, node)
        rejection = self._run_filters(node)
        for pod in reserved:
            self.remove(pod, node)
        return self._run_filters(node) if reserved and rejection is None else rejection

    @cached_property
    def _passing(self) -> NDArray[np.bool_]:
        """The mask of nodes that pass every filter except resources, while no pod that these count has changed."""
        passing = self.demand.mask
        for plugin in self.demand.filters:
            if (verdict := plugin.filter(self.demand, ALL, FilterContext(self._requested))) is not None:
                passing = passing & verdict.passes
        return passing

    def _run_filters(self, node: int) -> Rejection | None:
        """Run the filters on *node* with the current changes, and return the first rejection or None."""
        gone = frozenset(pod for pod, (_, sign) in self._changes.items() if sign < 0)
        added = tuple(pod for pod, (at, sign) in self._changes.items() if sign > 0 and at == node)
        return self._plugins.first_rejection(self.demand, node, FilterContext(self._requested, gone, added))

    def rejections_with_reserved(self, nodes: Sequence[int]) -> dict[int, Rejection]:
        """Return the rejection of each of *nodes* on which the demand does not fit beside the reserved pods."""
        if len(nodes) <= _FEW_NODES:
            found = {node: self.rejection_for(node) for node in nodes}
        else:
            by_requests = self._plugins.diagnose(self.demand, FilterContext(self._requested_with_reserved))
            needs_filters = self._find_nodes_for_filters(np.zeros(0, np.intp))
            found = {node: (self if needs_filters[node] else by_requests).rejection_for(node) for node in nodes}
        return {node: rejection for node, rejection in found.items() if rejection is not None}

    def _find_nodes_for_filters(self, pods: NDArray[np.intp]) -> NDArray[np.bool_]:
        """Return a mask of the nodes where a filter other than resources may count a reserved pod or one of *pods*."""
        state = self._state
        mask = np.full(len(state.nodes), self._needs_full_check)
        if self._counts:
            reserved, hosts = self._reservations
            signatures = self._bindings.signatures_of(state.pod_template[np.append(pods, reserved)])
            counted = [signature for counts in self._counts for signature in counts.counted_signatures()]
            mask[np.concat([state.pod_node[pods], hosts])[np.isin(signatures, counted)]] = True
        return mask

    @cached_property
    def _reservations(self) -> tuple[NDArray[np.intp], NDArray[np.intp]]:
        """The reserved pods, and the node of each."""
        nodes = [node for node, pods in self._reserved.items() for _ in pods]
        return np.fromiter(chain.from_iterable(self._reserved.values()), np.intp), np.array(nodes, np.intp)

    @cached_property
    def _requested_with_reserved(self) -> NDArray[np.int64]:
        """The requested resources of every node including its reserved pods, with shape (nodes, resources)."""
        state, requested = self._state, self._state.requested.copy()
        pods, nodes = self._reservations
        np.add.at(requested, nodes, state.template_requests[state.pod_template[pods]])
        return requested

    def find_victims(self, pods: NDArray[np.intp]) -> tuple[NDArray[np.bool_], list[Rejection]]:
        """Return a mask of the *pods* that must be preempted, and the rejection of each node where all are too few.

        *pods* are sorted by node. All are removed, then each is reprieved in order if the demand still fits on its
        node. The trial is left unchanged.
        """
        nodes, rejections = self._state.pod_node[pods], []
        is_victim, is_decided = self._victims_by_requests(pods, nodes)
        for node, group in groupby(np.flatnonzero(~is_decided).tolist(), nodes.item):
            positions = list(group)
            victims = self._victims_by_filters(node, pods[positions].tolist())
            if isinstance(victims, Rejection):
                rejections.append(victims)
            else:
                is_victim[positions] = victims
        return is_victim, rejections

    def _victims_by_filters(self, node: int, pods: list[int]) -> list[bool] | Rejection:
        """Return whether each of the *pods* on *node* is a victim, or the rejection if removing all is not enough."""
        for pod in pods:
            self.remove(pod, node)
        rejection, is_victim = self.rejection_for(node), []
        for pod in pods if rejection is None else ():
            self.add(pod, node)
            is_victim.append(not self.admits(node))
            if is_victim[-1]:
                self.remove(pod, node)
        self.undo()
        return rejection or is_victim

    def _victims_by_requests(
        self, pods: NDArray[np.intp], nodes: NDArray[np.int32]
    ) -> tuple[NDArray[np.bool_], NDArray[np.bool_]]:
        """Find the victims on all *nodes* at once, judging by the resource requests of their *pods* alone.

        Return a mask of the victims, and one of the pods for which it holds. The full filters must decide on the
        others, for example because removing all pods of their node is not enough.
        """
        state, fit = self._state, self._plugins.fit
        spare = None if self._needs_full_check else fit.spare(self.demand, self._requested_with_reserved)
        if spare is None:
            return np.zeros(len(pods), bool), np.zeros(len(pods), bool)
        ranks = rank_in_runs(nodes)
        hosts, columns = nodes[ranks == 0], np.cumsum(ranks == 0) - 1
        amounts = np.zeros((ranks.max() + 1, spare.shape[1], len(hosts)), np.int64)  # (rank, resource, node)
        requests = state.template_requests.take(state.pod_template[pods], axis=0)
        amounts[ranks, :, columns] = requests.take(self.demand.requested, axis=1)
        spare = spare[hosts].T + amounts.sum(axis=0)
        can_fit, is_reprieved = (spare >= 0).all(axis=0) & self._passing[hosts], []
        can_fit &= ~self._find_nodes_for_filters(pods)[hosts]
        for of_rank in amounts:
            is_reprieved.append(np.logical_and.reduce(of_rank <= spare))
            spare -= of_rank * is_reprieved[-1]
        return can_fit[columns] & ~np.array(is_reprieved)[ranks, columns], can_fit[columns]

    def diagnose_without(self, pods: NDArray[np.intp]) -> Diagnosis:
        """Find the first rejection of every node at once as if *pods* were removed, to narrow down preemption.

        A node without a rejection may still not fit. It is left for an individual check if a filter other than
        resources, such as anti-affinity or volume limits, may count its reserved pods or one of *pods*.
        """
        state = self._state
        if self._needs_full_check:
            return Diagnosis(np.zeros(len(state.nodes), np.int64), ())
        nodes, requested = state.pod_node[pods].astype(np.intp), self._requested_with_reserved.copy()
        requests = state.template_requests.take(state.pod_template[pods], axis=0)
        for resource in self.demand.requested:
            np.subtract.at(requested[:, resource], nodes, requests[:, resource])
        diagnosis = self._plugins.diagnose(self.demand, FilterContext(requested))
        diagnosis.codes[self._find_nodes_for_filters(pods)] = 0
        return diagnosis

    def undo(self) -> None:
        """Revert all hypothetical changes."""
        for pod, (node, sign) in list(self._changes.items()):
            self._adjust(pod, node, -sign)

    def _adjust(self, pod: int, node: int, sign: int) -> None:
        """Hypothetically add (*sign* +1) or remove (-1) *pod* on *node*, and remember the change for ``undo``."""
        template = self._state.pod_template.item(pod)
        requested = self._requested
        for resource, amount in enumerate(self._state.template_requests[template].tolist()):
            if amount:
                requested[node, resource] = requested.item(node, resource) + sign * amount
        for counts in () if pod in self._counted else self._counts:
            counts.adjust(self._bindings.signature_of(template), node, sign)
        if pod in self._changes:
            del self._changes[pod]
        else:
            self._changes[pod] = (node, sign)
