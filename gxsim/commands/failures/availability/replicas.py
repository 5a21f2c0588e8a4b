"""Build the gates that say when a replica is down.

A replica is down as long as the single-failure runs showed. It stays down longer if a second failure keeps it from
being rescheduled, recreated or started.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache
from typing import NamedTuple

import numpy as np

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.commands.failures.availability.capacity_conflicts import CapacityConflicts
from gxsim.commands.failures.availability.components import PartFailure
from gxsim.commands.failures.availability.effects import BasicEvents
from gxsim.commands.failures.availability.failover_nodes import FailoverNodes
from gxsim.commands.failures.availability.fault_tree.system import FALSE, FailureEffect, RepairablePart
from gxsim.commands.failures.availability.rates import CONTROL_PLANE, DISK, LINK, NODE, POD, ZONE
from gxsim.commands.failures.availability.recoveries import ObservedRecovery, ReplicaSlot
from gxsim.kube.state import NO_OWNER
from gxsim.util.grouping import group_by

# Replica sets that survive any this many node failures get simpler gates, or their diagram would be too large.
WIDE_SPREAD_NODES = 3
RepairRange = tuple[float, float]
# Repair times within this factor share one class, because each class adds a state to every node. A chosen limit.
SAME_CLASS_FACTOR = 2.5
MIN_WAIT_FRACTION = 0.05  # shorter waits, as a fraction of the repair time, are ignored; a chosen limit
INTEGRATION_STEPS = 4096  # for numerical integration over a repair time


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


class FailureOrder:
    """Builds gates that are true for only one order of two overlapping failures.

    A formula only knows what is down at one moment. An obstacle blocks a replica if it began before the replica was
    rescheduled, or before its node was repaired. The true age of the obstacle is replaced by a fixed time that gives
    the same mean over all ways in which the two can overlap.
    """

    def __init__(self, events: BasicEvents, parts: Sequence[RepairablePart]):
        self.events, self.parts = events, parts
        self._repair_classes = list[RepairRange]()
        repair_by_kind = {part.kind: part.repair_s for part in parts}
        for repair_s in (
            repair_by_kind[kind] for kind in (NODE, LINK, CONTROL_PLANE, ZONE, DISK) if kind in repair_by_kind
        ):
            if all(
                _ratio(mean_age_s(repair_s), mean_age_s(other)) > SAME_CLASS_FACTOR for other in self._repair_classes
            ):
                self._repair_classes.append(repair_s)
        self._repair_classes.sort(key=mean_age_s, reverse=True)
        self._split_cache = dict[tuple[int, int | None], dict[int, RepairRange]]()

    def before_move(self, obstacle: int, part: int) -> int:
        """Return the gate that is true while the pods of the failed *part* cannot be rescheduled.

        That is so if the gate *obstacle*, such as a control-plane outage, has been true since before they would have
        moved.
        """
        return self._overlap_gate(obstacle, part, lambda repair_s: self._early_effect(part, repair_s))

    def before_repair(self, obstacle: int, part: int) -> int:
        """Return the gate that is true while the pods of the repaired *part* still cannot start.

        That is so if the gate *obstacle*, such as a control-plane outage, has been true since before the repair.
        """

        def waiting(repair_s: RepairRange) -> FailureEffect | None:
            wait_s = round(min(mean_age_s(repair_s), self.parts[part].mtbf_s / 2))
            is_long = wait_s > MIN_WAIT_FRACTION * self.parts[part].mean_repair_s
            return FailureEffect(part, after_repair_s=wait_s, is_aftermath=True) if is_long else None

        return self._overlap_gate(obstacle, part, waiting)

    def failed_in_order(self, first: int, second: int) -> int:
        """Return the gate that is true while the parts *first* and *second* are both down, and *first* failed earlier.

        The order is approximated from the time since one of the failures. This gate and the one for the reverse order
        are never true together.
        """
        events, (lower, higher) = self.events, sorted((first, second))
        early = self._early_effect(lower, self._nearest_repair_class(mean_age_s(self.parts[higher].repair_s)))
        lower_down = early if lower == second else events.part_down[lower]._replace(from_s=early.until_s)
        moved = events.part_down[higher]._replace(from_s=events.moved_s[higher])
        return events.formula.all_of(map(events.event, (lower_down, moved)))

    def _early_effect(self, part: int, other_repair_s: RepairRange) -> FailureEffect:
        """Return an effect that begins when *part* fails and lasts while an earlier failure blocks rescheduling.

        *other_repair_s* is the range of repair times of that earlier failure. The time blocked is random, so the effect
        gets a fixed end that gives the same mean duration.
        """
        until_s = _blocked_until_s(self.parts[part].repair_s, other_repair_s, self.events.moved_s[part])
        return self.events.part_down[part]._replace(until_s=until_s)

    def _overlap_gate(self, obstacle: int, part: int, effect_for: Callable[[RepairRange], FailureEffect | None]) -> int:
        """Return the gate that is true while the gate *obstacle* and an effect of *part* hold together.

        The effect depends on how long the obstacle lasts: *effect_for* maps a range of repair times to it, or to None
        to skip that range.
        """
        formula = self.events.formula
        return formula.any_of(
            formula.all_of([gate, self.events.event(effect)])
            for gate, repair_s in self._split_by_repair_class(obstacle, part).items()
            if gate != FALSE and (effect := effect_for(repair_s))
        )

    def _split_by_repair_class(self, obstacle: int, part: int) -> dict[int, RepairRange]:
        """Split the gate *obstacle* by how long its causes last, and map each new gate to its repair class.

        A repair class is a range of repair times that similar kinds of parts share. Each gate keeps only the effects of
        *part* and those that last at least as long as its class.
        """
        effects = self.events.below(obstacle)
        key = obstacle, part if any(effect.part == part for effect in effects.values()) else None
        if key not in self._split_cache:
            ranks = {event: self._rank(effect) for event, effect in effects.items() if effect.part != part}
            gates = self._split_cache[key] = {}
            for rank, repair_s in enumerate(self._repair_classes):
                shorter = {event for event in ranks if ranks[event] > rank}
                gates.setdefault(self.events.formula.without_events(obstacle, shorter), repair_s)
        return self._split_cache[key]

    def _rank(self, effect: FailureEffect) -> int:
        """Return the index of the repair class that best matches the duration of *effect*. Class 0 is the longest."""
        age_s = min(mean_age_s(self.parts[effect.part].repair_s), (effect.until_s - effect.from_s) / 2)
        return self._repair_classes.index(self._nearest_repair_class(age_s))

    def _nearest_repair_class(self, age_s: float) -> RepairRange:
        """Return the range of repair times whose mean time since the failure is closest to *age_s*, by ratio."""
        return min(self._repair_classes, key=lambda repair_s: _ratio(age_s, mean_age_s(repair_s)))


def mean_age_s(repair_s: RepairRange) -> float:
    """Return how long a part has been down on average, when it is found down at a random moment.

    This is E[R²] / (2 E[R]) for a repair time R that is uniform over the range *repair_s*.
    """
    low_s, high_s = repair_s
    return (low_s**2 + low_s * high_s + high_s**2) / (3 * (low_s + high_s)) if high_s else 0.0


def _ratio(first_s: float, second_s: float) -> float:
    """Return the ratio of the longer time to the shorter one, treating times below one second as one second."""
    return max(first_s, second_s, 1.0) / max(min(first_s, second_s), 1.0)


@cache
def _blocked_until_s(repair_s: RepairRange, other_repair_s: RepairRange, moved_s: float) -> float:
    """Return a fixed time limit that stands in for the random time during which another failure blocks rescheduling.

    *repair_s* and *other_repair_s* are the ranges of repair times of the failed part and of the other failure.
    *moved_s* is how long rescheduling normally takes. The result is the T, in seconds after the failure, for which
    min(repair, T) has the same mean as min(repair, *moved_s* + time since the other failure began).
    """
    ages_s, others_s = (np.linspace(0, max(high_s, 1.0), INTEGRATION_STEPS) for _, high_s in (repair_s, other_repair_s))
    down, other_down = (
        np.interp(times_s, (low_s, high_s + 1e-3), (1.0, 0.0))
        for times_s, (low_s, high_s) in ((ages_s, repair_s), (others_s, other_repair_s))
    )
    older = 1 - np.interp(ages_s - moved_s, others_s, np.cumsum(other_down) / other_down.sum(), left=0.0)
    return float(round(np.interp((down * older).sum(), np.cumsum(down), ages_s)))
