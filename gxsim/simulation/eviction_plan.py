"""An operator who evicts pods in turn on the clock, and lets each successor go to the node that is meant."""

from collections.abc import Callable, Generator, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import numpy as np

from gxsim.kube.controllers.disruption.eviction import TOO_MANY_REQUESTS
from gxsim.kube.state import PENDING, root_of
from gxsim.simulation.simulator import Simulation

LOOK_S = 1.0  # how often the operator looks; the interval of waitForDelete in kubectl pkg/drain/drain.go
TIMEOUT_S = 900.0  # of each wait, beyond the grace period of the pod; chosen
Process = Generator[Any, Any, Any]


class Order(NamedTuple):
    """The pod that is in the row *pod* at the start, or what has taken its place, is to go to the node *target*."""

    pod: int
    target: int


@dataclass(slots=True)
class Turn:
    """What became of one Order: when the pod was evicted, when its successor was ready, or why it did not end so."""

    evicted_s: float | None = None
    ready_s: float | None = None
    failure: str = ""


@dataclass(slots=True, kw_only=True)
class Moves:
    """Cordons the nodes *closed* and carries out *orders* until one fails; ``turns`` say what became of them.

    If it *steers*, all nodes but the target are cordoned from an eviction until the successor has its node.
    """

    run: Simulation
    orders: Sequence[Order]
    closed: Sequence[int]
    steers: bool
    turns: list[Turn] = field(default_factory=list)
    over_s: float | None = None
    _successors: dict[int, int] = field(default_factory=dict)

    def begin(self, at_s: float) -> None:
        """Let the first order begin at *at_s*."""
        self.run.env.process(self._all(at_s))

    @property
    def _now(self) -> float:
        return float(self.run.env.now)

    def _all(self, at_s: float) -> Process:
        yield self.run.env.timeout(at_s)
        self._cordon(self.closed)
        for order in self.orders:
            self.turns.append(turn := Turn())
            turn.failure = yield from self._turn(order, turn)
            if turn.failure:
                break
        self.over_s = self._now

    def _turn(self, order: Order, turn: Turn) -> Process:
        """Returns why *order* fails; empty where it does not."""
        run, state = self.run, self.run.state
        pod = self._successors.get(order.pod, order.pod)
        if not (run.components.api_up and state.pod_active[pod]):
            return "it terminates before it can be evicted" if run.components.api_up else "the API server is down"
        others = np.flatnonzero(state.node_exists & ~state.unschedulable).tolist() if self.steers else []
        cordoned, was_ready = [node for node in others if node != order.target], bool(state.pod_ready[pod])
        self._cordon(cordoned)
        failure = yield from self._evict(pod)
        first, turn.evicted_s = len(state.pod_names), None if failure else self._now
        run.settle()
        owner, grace_s = root_of(state, pod), state.templates[state.pod_template[pod]].termination_grace_period_s

        def placed() -> list[int]:
            rows = range(first, len(state.pod_names))
            return [row for row in rows if root_of(state, row) == owner and state.pod_node[row] != PENDING]

        if not failure and not (yield from self._wait(lambda: bool(placed()), grace_s)):
            failure = "its replacement is rejected or stays Pending"
        for node in cordoned:
            state.uncordon(node)
        run.settle()
        if failure:
            return failure
        self._successors[order.pod] = successor = placed()[0]
        if (node := int(state.pod_node[successor])) != order.target:
            return f"its replacement is scheduled on {state.nodes[node].name}"
        if was_ready and not (yield from self._wait(lambda: bool(state.pod_ready[successor]))):
            return "its replacement does not become Ready"
        turn.ready_s = self._now if was_ready else None
        return "" if (yield from self._wait(lambda: not state.pod_exists[pod], grace_s)) else "it does not terminate"

    def _evict(self, pod: int) -> Process:
        """Ask again as kubectl drain does; returns the last refusal, or nothing."""
        run, until_s = self.run, self._now + TIMEOUT_S
        while refusal := run.components.evictions.evict(run.state, pod, self._now):
            if refusal.code != TOO_MANY_REQUESTS or self._now >= until_s:
                return f"its eviction is rejected: {refusal.message}"
            yield run.env.timeout(run.control_plane.drain_retry_s)
        return ""

    def _cordon(self, nodes: Sequence[int]) -> None:
        for node in nodes:
            self.run.state.cordon(node)
        self.run.settle()

    def _wait(self, is_so: Callable[[], bool], longer_s: float = 0.0) -> Process:
        """Returns whether *is_so* within the time-out."""
        until_s = self._now + TIMEOUT_S + longer_s
        while not is_so():
            if self._now >= until_s:
                return False
            yield self.run.env.timeout(LOOK_S)
        return True
