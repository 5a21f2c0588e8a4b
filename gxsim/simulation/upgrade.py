"""Simulate a rolling node upgrade: an operator drains, reboots or replaces nodes, waiting for each step to finish.

The operator waits for nodes, not for pods. The next drain starts as soon as a node is Ready and uncordoned, so only a
PDB protects a datastore.
"""

from collections.abc import Callable, Generator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from msgspec import Struct

from gxsim.kube.controllers.common.deletion import delete_pod
from gxsim.kube.controllers.disruption.eviction import NodeDrain
from gxsim.kube.node_pools.upgrades import DrainPolicy
from gxsim.kube.state import READY
from gxsim.kube.state.timeline import FaultEvent
from gxsim.model.spec.fault import Fault
from gxsim.simulation.faults.kinds import find_fault_kind
from gxsim.simulation.simulator import Simulation

POLL_INTERVAL_S = 1.0  # the polling interval of waitForDelete in kubectl pkg/drain/drain.go
TIMEOUT_S = 1800.0  # default wait for the drain of one node
REBOOTED, REPLACED, REMOVED, NOT_BACK, NO_API = "rebooted", "replaced", "removed", "not back", "no API server"
Process = Generator[Any, Any, Any]


class NodeUpgrade(Struct):
    """The progress of one node through the upgrade. A time is None if that step was not reached."""

    node: int
    starts_s: float
    outcome: str = NO_API
    pods: tuple[int, ...] = ()  # the rows of the pods that its drain must evict
    cordoned_s: float | None = None
    given_up_s: float | None = None  # when its drain timed out
    is_forced: bool = False  # whether the provider then deleted the pods, so that the upgrade goes on
    drained_s: float | None = None
    ends_s: float | None = None


def blocked_s(turns: Sequence[NodeUpgrade], from_s: float, to_s: float) -> float:
    """Return how much of the time from *from_s* to *to_s* was spent on drains that timed out within it."""
    waits = dict[float, float]()  # the drains of a batch start together
    for turn in turns:
        if turn.cordoned_s is not None and turn.given_up_s is not None and from_s < turn.given_up_s <= to_s:
            waits[turn.cordoned_s] = max(waits.get(turn.cordoned_s, 0.0), turn.given_up_s)
    return sum(end_s - max(begin_s, from_s) for begin_s, end_s in waits.items())


@dataclass(slots=True, kw_only=True)
class RollingUpgrade:
    """Upgrades *batches* of node rows in order, and the nodes of one batch in parallel. ``turns`` records the results.

    By default a node is drained, stays down for *away_s*, and is uncordoned once Ready unless it was cordoned before.

    Attributes
    ----------
    replacements
        Surge nodes, by the row that each replaces. The new node takes *away_s* to join. The old one is then
        drained and deleted with its disks.
    timeout_s
        The limit for each wait. Pods that still block a drain are then deleted, as with
        ``kubectl drain --disable-eviction``, and as GKE does after an hour.
    policies
        How the provider drains each node of a managed pool, by row. Its timeout replaces *timeout_s*.
    removes
        Delete each Node after its drain, without a replacement.
    on_blocked
        Called with each drain that times out, and its batch.
    """

    run: Simulation
    batches: Sequence[Sequence[int]]
    replacements: Mapping[int, int] = field(default_factory=dict)
    away_s: float = 0.0
    timeout_s: float = TIMEOUT_S
    policies: Mapping[int, DrainPolicy] = field(default_factory=dict)
    removes: bool = False
    on_blocked: Callable[[NodeDrain, Sequence[int]], None] = lambda drain, batch: None
    turns: list[NodeUpgrade] = field(default_factory=list)
    over_s: float | None = None

    def begin(self, at_s: float) -> None:
        """Schedule the first batch for time *at_s*."""
        self.run.env.process(self._execute(at_s))

    @property
    def _now(self) -> float:
        return float(self.run.env.now)

    def policy_for(self, node: int) -> DrainPolicy:
        """Return how *node* is drained."""
        return self.policies.get(node) or DrainPolicy(self.timeout_s)

    def _execute(self, at_s: float) -> Process:
        """Wait *at_s*, then upgrade each batch after its replacement nodes have joined (SimPy process).

        A batch is skipped if the API server stays down for the whole timeout.
        """
        env = self.run.env
        yield env.timeout(at_s)
        for batch in self.batches:
            turns = [NodeUpgrade(node, self._now) for node in batch]
            self.turns += turns
            if joining := [self.replacements[node] for node in batch if node in self.replacements]:
                yield env.timeout(self.away_s)
                self._apply_node_fault("node-delete", joining, begins=False)
                yield env.timeout(POLL_INTERVAL_S)
            if (yield from self._wait(lambda: self.run.components.api_up)):
                yield from self._upgrade_batch(turns)
            yield env.timeout(POLL_INTERVAL_S)
        self.over_s = self._now

    def _upgrade_batch(self, upgrades: Sequence[NodeUpgrade]) -> Process:
        """Upgrade one batch. All its nodes are cordoned first, so that no evicted pod moves to one of them."""
        env, batch = self.run.env, [upgrade.node for upgrade in upgrades]
        schedulable = [node for node in batch if not self.run.state.unschedulable[node]]
        self._apply_node_fault("node-cordon", schedulable)
        yield env.all_of(
            [
                env.process(self._upgrade_node(upgrade, batch, uncordons=upgrade.node in schedulable))
                for upgrade in upgrades
            ]
        )

    def _upgrade_node(self, turn: NodeUpgrade, batch: Sequence[int], *, uncordons: bool) -> Process:
        """Drain the node of *turn*, then remove, replace or reboot it, and record the outcome (SimPy process).

        With *uncordons*, uncordon a rebooted node if the API server is up.
        """
        node, turn.cordoned_s = turn.node, self._now
        yield from self._drain(turn, batch)
        turn.drained_s = self._now
        yield from self._wait(lambda: self._is_detached(node))
        if self.removes:
            turn.outcome, uncordons = REMOVED, False
            self._apply_node_fault("node-delete", [node])
        elif node in self.replacements:
            turn.outcome, uncordons = REPLACED, False
            if pause_s := self.policy_for(node).pause_s:
                yield self.run.env.timeout(pause_s)
            self._apply_node_fault("node-terminate", [node])
            self._apply_node_fault("node-delete", [node])
        else:
            turn.outcome = REBOOTED if (yield from self._reboot(node)) else NOT_BACK
        if uncordons and self.run.components.api_up:
            self._apply_node_fault("node-cordon", [node], begins=False)
        turn.ends_s = self._now

    def _drain(self, turn: NodeUpgrade, batch: Sequence[int]) -> Process:
        """Drain the node of *turn*, and delete the pods that still block it after the timeout (SimPy process)."""
        run, node = self.run, turn.node
        state, evictions = run.state, run.components.evictions
        evictions.drain(state, node, self._now)
        drain = evictions.drains[node]
        turn.pods = tuple(pod for pod in drain.next_try_s if state.pod_active[pod])
        run.settle()
        yield run.env.timeout(POLL_INTERVAL_S)
        policy = self.policy_for(node)
        yield from self._wait(lambda: node not in evictions.drains, policy.timeout_s)
        if not (drain.next_try_s or drain.evicted or drain.failed):
            return
        if policy.forces:
            turn.is_forced = True
        else:
            turn.given_up_s = self._now
        self.on_blocked(drain, batch)
        evictions.stop_drain(node)
        blocking = [pod for pod in turn.pods if state.pod_exists[pod] and not state.pod_terminating[pod]]
        for pod in blocking:
            delete_pod(state, pod, self._now)
        run.settle()
        yield from self._wait(lambda: not state.pod_exists[blocking].any())

    def _is_detached(self, node: int) -> bool:
        """Return True if the volumes of the pods that left *node* are detached.

        Once the node is down, detaching them takes a forced detach and several minutes.
        """
        state, attachments = self.run.state, self.run.components.attachments
        self.run.components.informer.sync(state)
        template_rows = state.pod_template[self.run.components.informer.pods_on(node)].tolist()
        used = {*attachments.attachable_volumes(state, state.templates[index]) for index in template_rows}
        return attachments.on_node[node] <= used

    def _reboot(self, node: int) -> Process:
        """Reboot *node*. Return True if the API server reports it Ready within the timeout (SimPy process)."""
        run = self.run
        self._apply_node_fault("node-reboot", [node])
        yield run.env.timeout(self.away_s)
        self._apply_node_fault("node-reboot", [node], begins=False)
        yield run.env.timeout(POLL_INTERVAL_S)
        return (yield from self._wait(lambda: run.components.api_up and run.state.node_ready[node] == READY))

    def _wait(self, condition: Callable[[], bool], timeout_s: float | None = None) -> Process:
        """Poll until *condition* holds. Return False if the timeout passes first (SimPy process).

        Polls that cannot succeed are left out, because each would keep the run from skipping refused evictions.
        """
        env, poll_s = self.run.env, self._now
        until_s = poll_s + (self.timeout_s if timeout_s is None else timeout_s)
        while not condition():
            if self._now >= until_s:
                return False
            yield from self._sleep(condition, until_s - 2 * POLL_INTERVAL_S)
            while poll_s <= self._now:
                poll_s += POLL_INTERVAL_S
            yield env.timeout(poll_s - self._now)
        return True

    def _sleep(self, condition: Callable[[], bool], until_s: float) -> Process:
        """Sleep until a change to the cluster makes *condition* hold, or else until *until_s* (SimPy process)."""
        if until_s <= self._now:
            return
        alarm = self.run.env.timeout(until_s - self._now)
        while not (alarm.processed or condition()):
            yield alarm | self.run.next_step()

    def _apply_node_fault(self, action: str, nodes: Sequence[int], *, begins: bool = True) -> None:
        """Start the NodeChaos *action* on *nodes*, or end it if *begins* is False, and record that in the Timeline."""
        run = self.run
        for node in nodes:
            name = run.state.nodes[node].name
            fault = Fault(name=f"{action}/{name}", kind="NodeChaos", action=action)
            kind = find_fault_kind(fault, "upgrade")
            (run.begin if begins else run.end)(fault, node)
            event = FaultEvent(
                time_s=self._now,
                fault=fault.name,
                action=action,
                effect=kind.effect,
                by_operator=kind.by_operator,
                phrase=kind.begins if begins else kind.ends,
                targets=(name,),
                begins=begins,
            )
            run.timeline.add(event)
        run.settle()
