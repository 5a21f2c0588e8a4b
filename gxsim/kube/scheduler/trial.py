"""Test whether a pod would fit if other pods were hypothetically removed from or added to nodes."""

from collections.abc import Mapping, Sequence
from functools import cached_property
from operator import sub

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.scheduler.active_plugins import ActivePlugins
from gxsim.kube.scheduler.decision import Diagnosis
from gxsim.kube.scheduler.plugin import Demand, Situation
from gxsim.kube.scheduler.requested_resources import RequestedResources
from gxsim.kube.scheduler.status import ALL, Refusal

_FEW = 2  # Up to this many nodes are faster to check one by one.


class Trial:
    """A dry run for one demand in which other pods are hypothetically added or removed.

    *reserved* lists, by node, the nominated and assumed pods that the demand must leave capacity for. It must fit both
    with and without them, because neither outcome is certain (RunFilterPluginsWithNominatedPods in
    pkg/scheduler/framework/runtime/framework.go).

    The trial modifies the plugins' counts in place, so call ``undo`` before using the plugins again.
    """

    def __init__(
        self,
        plugins: ActivePlugins,
        bindings: RequestedResources,
        demand: Demand,
        reserved: Mapping[int, Sequence[int]],
    ):
        self._plugins = plugins
        self._state = plugins.nodes.state
        self._requested_resources = bindings
        self.demand = demand
        self._promised = reserved
        self._counts = [part for part in demand.counts if part.filters]
        self._arithmetic = not self._counts and "NodeVolumeLimits" not in demand.prepared
        self._requested = self._state.requested.copy()
        self._supposed: dict[int, tuple[int, int]] = {}  # pod -> (node, +1 if added or -1 if removed)

    def remove(self, pod: int, node: int) -> None:
        """Hypothetically remove *pod* from *node*, or undo an earlier ``add``."""
        self._suppose(pod, node, -1)

    def add(self, pod: int, node: int) -> None:
        """Hypothetically add *pod* to *node*, or undo an earlier ``remove``."""
        self._suppose(pod, node, 1)

    def admits(self, node: int) -> bool:
        """Return True if the demand fits on *node* with the current changes."""
        if not self._arithmetic:
            return self.refusal(node) is None
        reserved = self._promised.get(node, ())
        for pod in reserved:  # Reserved pods only use resources here, so fitting with them is sufficient.
            self.add(pod, node)
        fits = self._plugins.fit.fits(self.demand, node, self._requested)
        for pod in reserved:
            self.remove(pod, node)
        return fits and self._passing.item(node)

    def refusal(self, node: int) -> Refusal | None:
        """Return the rejection of *node* with the current changes, or None if the demand fits."""
        if self._arithmetic and self.admits(node):
            return None
        reserved = self._promised.get(node, ())
        for pod in reserved:
            self.add(pod, node)
        rejection = self._refusal(node)
        for pod in reserved:
            self.remove(pod, node)
        return self._refusal(node) if reserved and rejection is None else rejection

    @cached_property
    def _passing(self) -> NDArray[np.bool_]:
        """The mask of nodes that pass every filter except resources.

        It is valid only if no pod affects those filters.
        """
        passing = self.demand.mask
        for plugin in self.demand.filters:
            if (verdict := plugin.refuse(self.demand, ALL, Situation(self._requested))) is not None:
                passing = passing & verdict.passes
        return passing

    def _refusal(self, node: int) -> Refusal | None:
        """Run the filters on *node* with the current changes, and return the first rejection or None."""
        gone = frozenset(pod for pod, (_, sign) in self._supposed.items() if sign < 0)
        added = tuple(pod for pod, (at, sign) in self._supposed.items() if sign > 0 and at == node)
        return self._plugins.first_refusal(self.demand, node, Situation(self._requested, gone, added))

    def refusals_beside_promised(self, nodes: Sequence[int]) -> dict[int, Refusal]:
        """Return the rejection of each of *nodes* on which the demand does not fit beside the reserved pods."""
        get_rejection = self.refusal
        if self._arithmetic and len(nodes) > _FEW:
            get_rejection = self._plugins.diagnose(self.demand, Situation(self._with_promised)).refusal
        return {node: rejection for node in nodes if (rejection := get_rejection(node)) is not None}

    @cached_property
    def _with_promised(self) -> NDArray[np.int64]:
        """The requested resources of every node including its reserved pods, with shape (nodes, resources)."""
        state, requested = self._state, self._state.requested.copy()
        nodes = [node for node, pods in self._promised.items() for _ in pods]
        templates = state.pod_template[[pod for pods in self._promised.values() for pod in pods]]
        np.add.at(requested, nodes, state.template_requests[templates])
        return requested

    def victims(self, node: int, pods: list[int]) -> list[int] | Refusal:
        """Return which of *pods* must be preempted from *node*, or the rejection if removing all is not enough.

        All *pods* are removed, then each is reprieved in order if the demand still fits. The trial is left unchanged.
        """
        if self._arithmetic and (victims := self._victims_by_requests(node, pods)) is not None:
            return victims
        for pod in pods:
            self.remove(pod, node)
        rejection, victims = self.refusal(node), []
        for pod in pods if rejection is None else ():
            self.add(pod, node)
            if not self.admits(node):
                self.remove(pod, node)
                victims.append(pod)
        self.undo()
        return rejection or victims

    def _victims_by_requests(self, node: int, pods: list[int]) -> list[int] | None:
        """Select victims by resource requests alone, or return None if the full filters must decide."""
        state, spare = self._state, self._plugins.fit.spare(self.demand, node, self._with_promised)
        if spare is None or not self._passing.item(node):
            return None
        requests = self._amounts[state.pod_template[pods]].tolist()
        spare, victims = [*map(sum, zip(spare, *requests, strict=True))], []
        if min(spare) < 0:
            return None
        for pod, amounts in zip(pods, requests, strict=True):
            if min(left := [*map(sub, spare, amounts)]) < 0:
                victims.append(pod)
            else:
                spare = left
        return victims

    @cached_property
    def _amounts(self) -> NDArray[np.int64]:
        """The requests of every template for the resources that the demand requests."""
        return self._state.template_requests[:, self.demand.requested]

    def refusals_without(self, pods: NDArray[np.intp]) -> Diagnosis:
        """Diagnose all nodes at once as if *pods* were removed.

        A node also gets code 0 if it needs an individual trial, because a filter counts its reserved pods or one of
        *pods*.
        """
        state = self._state
        if "NodeVolumeLimits" in self.demand.prepared:
            return Diagnosis(np.zeros(len(state.nodes), np.int64), ())
        nodes, templates = state.pod_node[pods], state.pod_template[pods]
        requested = (self._with_promised if self._arithmetic and self._promised else self._requested).copy()
        for resource in self.demand.requested:
            np.subtract.at(requested[:, resource], nodes, state.template_requests[templates, resource])
        diagnosis = self._plugins.diagnose(self.demand, Situation(requested))
        counted = [signature for counts in self._counts for signature in counts.counted_signatures()]
        diagnosis.codes[nodes[np.isin(self._requested_resources.signatures_of(templates), counted)]] = 0
        diagnosis.codes[[] if self._arithmetic else list(self._promised)] = 0
        return diagnosis

    def undo(self) -> None:
        """Revert all hypothetical changes."""
        for pod, (node, sign) in list(self._supposed.items()):
            self._suppose(pod, node, -sign)

    def _suppose(self, pod: int, node: int, sign: int) -> None:
        template = self._state.pod_template.item(pod)
        requested = self._requested
        for resource, amount in enumerate(self._state.template_requests[template].tolist()):
            if amount:
                requested[node, resource] = requested.item(node, resource) + sign * amount
        for counts in self._counts:
            counts.suppose(self._requested_resources.signature_of(template), node, sign)
        if pod in self._supposed:
            del self._supposed[pod]
        else:
            self._supposed[pod] = (node, sign)
