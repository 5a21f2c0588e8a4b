"""Build the gates that say when a replica is down.

A replica is down as long as the single-failure runs showed. It stays down longer if a second failure keeps it from
being rescheduled, recreated or started.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import NamedTuple

from gxsim.analysis.availability.capacity_conflicts import Crowding
from gxsim.analysis.availability.components import Failure
from gxsim.analysis.availability.effects import Events
from gxsim.analysis.availability.failover_nodes import Refuges
from gxsim.analysis.availability.fault_tree.system import FALSE
from gxsim.analysis.availability.precedence import Precedence
from gxsim.analysis.availability.rates import LINK, POD
from gxsim.analysis.availability.recoveries import Place, Recovery
from gxsim.analysis.core.runner import Start
from gxsim.kube.state import NO_OWNER

# Replica sets that survive any this many node failures get simpler gates, or their diagram would be too large.
FEW_NODES = 3


class Obstacles(NamedTuple):
    """The gates that are true while a pod cannot be rescheduled, while it cannot be recreated, and while it cannot
    start.
    """

    to_move: int = FALSE
    to_create: int = FALSE
    to_start: int = FALSE


class Replicas:
    """Builds the gates of replicas from the *events* and *recoveries* of the single-failure runs."""

    def __init__(self, start: Start, events: Events, failures: Sequence[Failure], recoveries: Sequence[Recovery]):
        self.state, self.events, self.recoveries = start.state, events, recoveries
        self.parts = [failure.part for failure in failures]
        self.refuges = Refuges(start, events, failures, recoveries)
        self.precedence = Precedence(events, self.parts)
        staying = {replica.pod for replica in events.waiting} - {replica.pod for replica in events.moving}
        self.crowding = Crowding(start, self.parts, self.refuges, staying=staying)
        self._of_owner = defaultdict[int, list[Place]](list)
        for replica in (replica for replica in events.waiting if replica.needs_readiness):
            self._of_owner[int(self.state.pod_owner[replica.pod])].append(replica)

    def too_few(self, replicas: Sequence[Place], spare: int, obstacles: Callable[[int], Obstacles]) -> int:
        """Return the gate that is true while more than *spare* of the *replicas* are down.

        *obstacles* returns the recovery obstacles of a pod.
        """
        formula, nodes = self.events.formula, [int(self.state.pod_node[replica.pod]) for replica in replicas]
        is_wide = sum(count for _, count in Counter(nodes).most_common(FEW_NODES)) <= spare
        by_node, gates = dict(zip(nodes, replicas, strict=True)), []
        for replica in replicas:
            pod_obstacles = obstacles(replica.pod)
            causes = [*self._seen_down(replica), *self._not_back(replica, pod_obstacles)]
            causes += self._not_moved(replica, pod_obstacles, in_any_order=is_wide)
            if not is_wide:
                causes += self._moved_again(replica, by_node)
                causes += (self.precedence.in_turn(*pair) for pair in self.crowding.pending.get(replica.pod, ()))
                causes += map(self._all_moved, self.crowding.pending_after_three.get(replica.pod, ()))
            gates.append(formula.any_of(causes))
        capacity_gates = self._crowded_out(replicas, spare) if is_wide else ()
        return formula.any_of([formula.at_least(spare + 1, gates), *capacity_gates])

    def _seen_down(self, replica: Place) -> Iterator[int]:
        """Yield the gates of the downtime that single failures caused for *replica*.

        Downtime that begins after the repair counts only for the vertices that it was seen to take down.
        """
        for effect in self.events.on.get(replica, ()):
            part = self.parts[effect.part]
            if part.kind == POD or effect.from_s < max(part.repair_s[1], 1.0):
                yield self.events.event(effect)

    def _crowded_out(self, replicas: Sequence[Place], spare: int) -> Iterator[int]:
        """Yield a gate for each pair of failures that leaves more than *spare* of the *replicas* Pending or waiting."""
        pending = defaultdict[tuple[int, int], set[Place]](set)
        for replica in replicas:
            for pair in self.crowding.pending.get(replica.pod, ()):
                pending[pair].add(replica)
        for pair, pending_replicas in pending.items():
            waiting = (
                replica for replica in replicas if not set(pair).isdisjoint(self.events.waiting.get(replica, ()))
            )
            if len(pending_replicas.union(waiting)) > spare:
                yield self.precedence.in_turn(*pair)

    def _not_moved(self, replica: Place, obstacles: Obstacles, *, in_any_order: bool) -> Iterator[int]:
        """Yield the gates that are true while the node of *replica* is down and it cannot be rescheduled.

        Either all its failover nodes are down, or an obstacle came first, or an obstacle came with the failure of the
        node that it moved to. With *in_any_order*, any overlap with an obstacle counts.
        """
        if not (parts := self.events.moving.get(replica)):
            return
        formula = self.events.formula
        yield formula.all_of([self._away(parts), self.refuges.all_away(replica.pod)])
        obstacle = formula.any_of(obstacles)
        if in_any_order:
            yield formula.all_of([self._away(parts), obstacle])
            return
        causes = {effect.part for effect in self.events.below(obstacle).values()}
        for part in parts:
            yield self.precedence.before_move(obstacle, part)
            failover_node_parts = causes.intersection(self.refuges.parts_of(self.recoveries[part].moved[replica.pod]))
            yield formula.all_of([self._away([part]), self._away(sorted(failover_node_parts)), obstacle])

    def _moved_again(self, replica: Place, by_node: dict[int, Place]) -> Iterator[int]:
        """Yield the gates for *replica* moving to the node of another replica, and then going down with that node."""
        formula = self.events.formula
        for part in self.events.moving.get(replica, ()):
            node = self.recoveries[part].moved[replica.pod]
            if by_node.get(node, replica) != replica:
                neighbor_down = self.events.down(by_node[node], self.refuges.parts_of(node))
                yield formula.all_of([self._away([part]), formula.any_of(neighbor_down)])

    def _not_back(self, replica: Place, obstacles: Obstacles) -> Iterator[int]:
        """Yield the gates for *replica* waiting for its node's repair, and then for a newer obstacle."""
        for part in (part for part in self.events.waiting.get(replica, ()) if part in self.refuges.lost):
            if replica.pod in self.recoveries[part].moved:
                gates = [obstacles.to_start, obstacles.to_create, *self._predecessors_down(replica.pod, part)]
                yield self.precedence.before_repair(self.events.formula.any_of(gates), part)
            elif self.parts[part].kind != LINK:  # behind a partition the pod keeps running
                yield self.precedence.before_repair(obstacles.to_start, part)

    def _predecessors_down(self, pod: int, part: int) -> Iterator[int]:
        """Yield the gates of lower-ordinal pods whose downtime keeps an ``OrderedReady`` StatefulSet from recreating
        *pod*.

        A failure is skipped if, together with that of *part*, it stops the control plane, which then does not notice it
        in time.
        """
        state, failed_nodes, row = self.state, self.refuges.lost, int(self.state.pod_owner[pod])
        owner = None if row == NO_OWNER else state.owners[row]
        if not owner or owner.kind != "StatefulSet" or owner.workload.pod_management_policy == "Parallel":
            return
        for replica in (
            replica for replica in self._of_owner[row] if state.pod_ordinal[replica.pod] < state.pod_ordinal[pod]
        ):
            for effect in self.events.on[replica]:
                if not self.crowding.stops_control_plane(
                    tuple(sorted({*failed_nodes[part], *failed_nodes.get(effect.part, ())}))
                ):
                    yield self.events.event(effect)

    def _all_moved(self, parts: Iterable[int]) -> int:
        """Return the gate that is true while all *parts* have been down long enough for their pods to move."""
        events = self.events
        return events.formula.all_of(
            events.event(events.away[part]._replace(from_s=events.moved_s[part])) for part in parts
        )

    def _away(self, parts: Iterable[int]) -> int:
        """Return the gate that is true while any of *parts* is down."""
        return self.events.formula.any_of(self.events.event(self.events.away[part]) for part in parts)
