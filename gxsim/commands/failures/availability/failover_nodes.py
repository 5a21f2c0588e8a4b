"""Find the nodes that can host a replica's replacement, and the gate that is true while all of them are down."""

from collections import defaultdict
from collections.abc import Collection, Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fit.placement.replacement_fit import ReplacementFit
from gxsim.commands.failures.availability.components import PartFailure
from gxsim.commands.failures.availability.effects import BasicEvents
from gxsim.commands.failures.availability.fault_tree.system import FALSE, FailureEffect
from gxsim.commands.failures.availability.rates import DISK, LINK, NODE, ZONE
from gxsim.commands.failures.availability.recoveries import ObservedRecovery
from gxsim.kube.node_pools.scale_up import can_get_new_node
from gxsim.kube.state import PENDING
from gxsim.simulation.faults.targets import select_nodes, split_by_common_cause
from gxsim.util.grouping import group_by

# With more failover nodes in one zone, or with more zones, only zone failures are assumed to take them all down.
MAX_INDEPENDENT_NODES = 3


class FailoverNodes:
    """Nodes that can host each pod's replacement.

    They are the nodes that pass the scheduler's filters at *start*, and those that the pod moved to in *recoveries*.
    ``failed_nodes`` maps the index of each node, disk, zone or link part to the nodes that go down with it.
    """

    def __init__(
        self,
        start: SimulationStart,
        events: BasicEvents,
        failures: Sequence[PartFailure],
        recoveries: Sequence[ObservedRecovery],
    ):
        self.state, self.events = start.state, events
        self._placements = ReplacementFit(start.state, start.case.profile)
        self._node_effects = defaultdict[int, list[FailureEffect]](list)
        self._zone_effects = defaultdict[int, list[FailureEffect]](list)
        self._profile, self._gets_node = start.case.profile, dict[int, bool]()
        self._observed_nodes = defaultdict[int, set[int]](set)
        self._fitting, self._gates = dict[tuple[int, int], NDArray[np.bool_]](), dict[frozenset[int], int]()
        self.failed_nodes = dict[int, tuple[int, ...]]()
        for part, (failure, recovery) in enumerate(zip(failures, recoveries, strict=True)):
            if failure.part.kind in (NODE, DISK, ZONE, LINK):
                effects = self._node_effects if failure.part.kind in (NODE, DISK) else self._zone_effects
                (fault,) = split_by_common_cause(
                    self.state, failure.fault, start.case.model.failure_domains, failure.title
                )
                self.failed_nodes[part] = tuple(sorted(select_nodes(self.state, fault.selector)))
                for node in self.failed_nodes[part]:
                    effects[node].append(events.part_down[part])
            for pod, node in recovery.moved.items():
                self.add(pod, node)

    def add(self, pod: int, node: int) -> None:
        """Record that *node* hosted a replacement of *pod*, for example by preemption.

        Call this before any gate is built.
        """
        self._observed_nodes[pod].add(node)

    def parts_affecting(self, node: int) -> list[int]:
        """Return the indices of the parts whose failure takes *node* down."""
        return [effect.part for effect in (*self._node_effects[node], *self._zone_effects[node])]

    def feasible_mask(self, pod: int) -> NDArray[np.bool_]:
        """Return a mask over nodes that is True where another pod like *pod* could be scheduled today."""
        key = self.state.pod_owner.item(pod), self.state.pod_template.item(pod)
        if key not in self._fitting:
            self._fitting[key] = self._placements.feasible_nodes(pod) & (self.state.node_down == 0)
        return self._fitting[key]

    def no_failover_gate(self, pod: int) -> int:
        """Return the gate that is true while every other node that could host a replacement of *pod* is down."""
        if self._can_get_new_node(pod):
            return FALSE
        feasible = np.flatnonzero(self.feasible_mask(pod)).tolist()
        nodes = frozenset({*feasible, *self._observed_nodes[pod]} - {int(self.state.pod_node[pod]), PENDING})
        if nodes not in self._gates:
            self._gates[nodes] = self._all_down_gate(nodes)
        return self._gates[nodes]

    def _can_get_new_node(self, pod: int) -> bool:
        """Return True if an autoscaler would add a node for a replacement of *pod*."""
        if (template := self.state.pod_template.item(pod)) not in self._gets_node:
            self._gets_node[template] = can_get_new_node(self.state, pod, self._profile)
        return self._gets_node[template]

    def _all_down_gate(self, nodes: Collection[int]) -> int:
        """Build the gate that is true while all *nodes* are down."""
        formula, event = self.events.formula, self.events.event
        nodes_by_zone = group_by(sorted(nodes), lambda node: tuple(self._zone_effects[node]))
        gates = []
        for zone_effects, zone_nodes in nodes_by_zone.items():
            node_gates = (formula.any_of(map(event, self._node_effects[node])) for node in zone_nodes)
            are_few = max(len(zone_nodes), len(nodes_by_zone)) <= MAX_INDEPENDENT_NODES
            one_by_one = [formula.all_of(node_gates)] if are_few else []
            gates.append(formula.any_of([*map(event, zone_effects), *one_by_one]))
        return formula.all_of(gates)
