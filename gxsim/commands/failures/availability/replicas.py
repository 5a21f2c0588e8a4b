"""Build the gates that say when a replica is down.

A replica is down as long as the single-failure runs showed. It stays down longer if a second failure keeps it from
being rescheduled, recreated or started.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import NamedTuple

from gxsim.analysis.runs.runner import SimulationStart
from gxsim.commands.failures.availability.capacity_conflicts import CapacityConflicts
from gxsim.commands.failures.availability.components import PartFailure
from gxsim.commands.failures.availability.effects import BasicEvents
from gxsim.commands.failures.availability.failover_nodes import FailoverNodes
from gxsim.commands.failures.availability.fault_tree.system import FALSE
from gxsim.commands.failures.availability.precedence import FailureOrder
from gxsim.commands.failures.availability.rates import LINK, POD
from gxsim.commands.failures.availability.recoveries import ObservedRecovery, ReplicaSlot
from gxsim.kube.state import NO_OWNER
from gxsim.util.grouping import group_by

# Replica sets that survive any this many node failures get simpler gates, or their diagram would be too large.
WIDE_SPREAD_NODES = 3


class RecoveryObstacles(NamedTuple):
    """The gates that are true while a pod cannot be rescheduled, while it cannot be recreated, and while it cannot
    start.
    """

    to_move: int = FALSE
    to_create: int = FALSE
    to_start: int = FALSE


class ReplicaGates:
    """Builds the gates of replicas from the *events* and *recoveries* of the single-failure runs."""

    def __init__(
        self,
        start: SimulationStart,
        events: BasicEvents,
        failures: Sequence[PartFailure],
        recoveries: Sequence[ObservedRecovery],
    ):
        self.state, self.events, self.recoveries = start.state, events, recoveries
        self.parts = [failure.part for failure in failures]
        self.failover_nodes = FailoverNodes(start, events, failures, recoveries)
        self.failure_order = FailureOrder(events, self.parts)
        staying = {replica.pod for replica in events.waiting} - {replica.pod for replica in events.moving}
        self.capacity_conflicts = CapacityConflicts(start, self.parts, self.failover_nodes, staying=staying)
        waiting = (replica for replica in events.waiting if replica.needs_readiness)
        self._replicas_by_owner = group_by(waiting, lambda replica: int(self.state.pod_owner[replica.pod]))

    def too_few_gate(
        self, replicas: Sequence[ReplicaSlot], spare: int, obstacles: Callable[[int], RecoveryObstacles]
    ) -> int:
        """Return the gate that is true while more than *spare* of the *replicas* are down.

        *obstacles* returns the recovery obstacles of a pod.
        """
        formula, nodes = self.events.formula, [int(self.state.pod_node[replica.pod]) for replica in replicas]
        is_wide = sum(count for _, count in Counter(nodes).most_common(WIDE_SPREAD_NODES)) <= spare
        by_node, gates = dict(zip(nodes, replicas, strict=True)), []
        for replica in replicas:
            pod_obstacles = obstacles(replica.pod)
            causes = [*self._observed_gates(replica), *self._restart_blocked_gates(replica, pod_obstacles)]
            causes += self._reschedule_blocked_gates(replica, pod_obstacles, in_any_order=is_wide)
            if not is_wide:
                causes += self._colocated_failure_gates(replica, by_node)
                causes += (
                    self.failure_order.failed_in_order(*pair)
                    for pair in self.capacity_conflicts.pending.get(replica.pod, ())
                )
                causes += map(
                    self._all_rescheduled_gate, self.capacity_conflicts.pending_after_three.get(replica.pod, ())
                )
            gates.append(formula.any_of(causes))
        capacity_gates = self._capacity_gates(replicas, spare) if is_wide else ()
        return formula.any_of([formula.at_least(spare + 1, gates), *capacity_gates])

    def _observed_gates(self, replica: ReplicaSlot) -> Iterator[int]:
        """Yield the gates of the downtime that single failures caused for *replica*.

        Unless the failed part is a pod, downtime that begins after the repair is skipped here. It counts only for the
        Services and other graph vertices that it took down in the simulation.
        """
        for effect in self.events.observed.get(replica, ()):
            part = self.parts[effect.part]
            if part.kind == POD or effect.from_s < max(part.repair_s[1], 1.0):
                yield self.events.event(effect)

    def _capacity_gates(self, replicas: Sequence[ReplicaSlot], spare: int) -> Iterator[int]:
        """Yield a gate for each ordered pair of failures that leaves too little capacity for the *replicas*.

        A pair counts if more than *spare* replicas are Pending or wait for the repair of their node.
        """
        pending = defaultdict[tuple[int, int], set[ReplicaSlot]](set)
        for replica in replicas:
            for pair in self.capacity_conflicts.pending.get(replica.pod, ()):
                pending[pair].add(replica)
        for pair, pending_replicas in pending.items():
            waiting = (
                replica for replica in replicas if not set(pair).isdisjoint(self.events.waiting.get(replica, ()))
            )
            if len(pending_replicas.union(waiting)) > spare:
                yield self.failure_order.failed_in_order(*pair)

    def _reschedule_blocked_gates(
        self, replica: ReplicaSlot, obstacles: RecoveryObstacles, *, in_any_order: bool
    ) -> Iterator[int]:
        """Yield the gates that are true while the node of *replica* is down and it cannot be rescheduled.

        Either all nodes that could host it are down, or one of the *obstacles* (such as a control-plane outage) began
        first, or one began with the failure of the node that it moved to. With *in_any_order*, any overlap with an
        obstacle counts.
        """
        if not (parts := self.events.moving.get(replica)):
            return
        formula = self.events.formula
        yield formula.all_of([self._any_down_gate(parts), self.failover_nodes.no_failover_gate(replica.pod)])
        obstacle = formula.any_of(obstacles)
        if in_any_order:
            yield formula.all_of([self._any_down_gate(parts), obstacle])
            return
        causes = {effect.part for effect in self.events.below(obstacle).values()}
        for part in parts:
            yield self.failure_order.before_move(obstacle, part)
            failover_node_parts = causes.intersection(
                self.failover_nodes.parts_affecting(self.recoveries[part].moved[replica.pod])
            )
            yield formula.all_of(
                [self._any_down_gate([part]), self._any_down_gate(sorted(failover_node_parts)), obstacle]
            )

    def _colocated_failure_gates(self, replica: ReplicaSlot, by_node: dict[int, ReplicaSlot]) -> Iterator[int]:
        """Yield gates that are true while *replica* has moved to another replica's node, and that node is down too.

        *by_node* maps each node to a replica that runs on it before any failure.
        """
        formula = self.events.formula
        for part in self.events.moving.get(replica, ()):
            node = self.recoveries[part].moved[replica.pod]
            if by_node.get(node, replica) != replica:
                neighbor_down = self.events.observed_gates(by_node[node], self.failover_nodes.parts_affecting(node))
                yield formula.all_of([self._any_down_gate([part]), formula.any_of(neighbor_down)])

    def _restart_blocked_gates(self, replica: ReplicaSlot, obstacles: RecoveryObstacles) -> Iterator[int]:
        """Yield gates that are true while the node of *replica* is repaired, but a second failure keeps the pod down.

        This applies to replicas that wait for their node instead of being rescheduled. *obstacles* has the gates that
        block starting and recreating the pod. A recreated pod may also wait for lower StatefulSet ordinals.
        """
        for part in (part for part in self.events.waiting.get(replica, ()) if part in self.failover_nodes.failed_nodes):
            if replica.pod in self.recoveries[part].moved:
                gates = [obstacles.to_start, obstacles.to_create, *self._predecessors_down(replica.pod, part)]
                yield self.failure_order.before_repair(self.events.formula.any_of(gates), part)
            elif self.parts[part].kind != LINK:  # behind a partition the pod keeps running
                yield self.failure_order.before_repair(obstacles.to_start, part)

    def _predecessors_down(self, pod: int, part: int) -> Iterator[int]:
        """Yield gates that are true while a lower-ordinal pod is down and so blocks the recreation of *pod*.

        This applies only to ``OrderedReady`` StatefulSets. *part* is the part whose failure took *pod* down. A second
        failure is skipped if the two together stop the control plane, which then does not notice it in time.
        """
        state, failed_nodes, row = self.state, self.failover_nodes.failed_nodes, int(self.state.pod_owner[pod])
        owner = None if row == NO_OWNER else state.owners[row]
        if not owner or owner.kind != "StatefulSet" or owner.workload.pod_management_policy == "Parallel":
            return
        for replica in self._replicas_by_owner[row]:
            if state.pod_ordinal[replica.pod] >= state.pod_ordinal[pod]:
                continue
            for effect in self.events.observed[replica]:
                if not self.capacity_conflicts.stops_control_plane(
                    tuple(sorted({*failed_nodes[part], *failed_nodes.get(effect.part, ())}))
                ):
                    yield self.events.event(effect)

    def _all_rescheduled_gate(self, parts: Iterable[int]) -> int:
        """Return the gate that is true while all *parts* have been down long enough for their pods to move."""
        events = self.events
        return events.formula.all_of(
            events.event(events.part_down[part]._replace(from_s=events.moved_s[part])) for part in parts
        )

    def _any_down_gate(self, parts: Iterable[int]) -> int:
        """Return the gate that is true while any of *parts* is down."""
        return self.events.formula.any_of(self.events.event(self.events.part_down[part]) for part in parts)
