"""Simulate an operator who evicts pods one at a time and checks that each replacement lands on its target node."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np

from gxsim.kube.controllers.disruption.eviction import TOO_MANY_REQUESTS
from gxsim.kube.state import PENDING, pod_top_owner
from gxsim.simulation.simulator import Simulation
from gxsim.simulation.upgrade import POLL_INTERVAL_S, Process

TIMEOUT_S = 900.0  # assumed for each wait, on top of the pod's grace period


class PlannedMove(NamedTuple):
    """An instruction to move the pod that starts in row *pod*, or its replacement, to the node row *target*."""

    pod: int
    target: int


@dataclass(slots=True)
class MoveOutcome:
    """The outcome of one move: when the pod was evicted, when its replacement was Ready, or why the move failed."""

    evicted_s: float | None = None
    ready_s: float | None = None
    failure: str = ""


@dataclass(slots=True, kw_only=True)
class EvictionPlan:
    """Cordons the *closed* nodes and executes the *orders* until one fails. ``outcomes`` records the results.

    If *steers* is set, all nodes but the target are cordoned from each eviction until the replacement is scheduled.
    """

    run: Simulation
    orders: Sequence[PlannedMove]
    closed: Sequence[int]
    steers: bool
    outcomes: list[MoveOutcome] = field(default_factory=list)
    over_s: float | None = None
    _replacements: dict[int, int] = field(default_factory=dict)

    def begin(self, at_s: float) -> None:
        """Schedule the first move for time *at_s*."""
        self.run.env.process(self._execute(at_s))

    @property
    def _now(self) -> float:
        return float(self.run.env.now)

    def _execute(self, at_s: float) -> Process:
        """Wait *at_s*, cordon the closed nodes, and execute the moves until one fails (SimPy process)."""
        yield self.run.env.timeout(at_s)
        self._cordon(self.closed)
        for move in self.orders:
            self.outcomes.append(outcome := MoveOutcome())
            outcome.failure = yield from self._execute_move(move, outcome)
            if outcome.failure:
                break
        self.over_s = self._now

    def _execute_move(self, move: PlannedMove, outcome: MoveOutcome) -> Process:
        """Execute one *move* and fill in *outcome*. Return why it failed, or "" (SimPy process)."""
        run, state = self.run, self.run.state
        pod = self._replacements.get(move.pod, move.pod)
        if not (run.components.api_up and state.pod_active[pod]):
            return "it terminates before it can be evicted" if run.components.api_up else "the API server is down"
        others = np.flatnonzero(state.node_exists & ~state.unschedulable).tolist() if self.steers else []
        cordoned, was_ready = [node for node in others if node != move.target], bool(state.pod_ready[pod])
        self._cordon(cordoned)
        failure = yield from self._evict(pod)
        first, outcome.evicted_s = len(state.pod_names), None if failure else self._now
        run.settle()
        owner, grace_s = pod_top_owner(state, pod), state.template_of(pod).termination_grace_period_s

        def placed() -> list[int]:
            rows = range(first, len(state.pod_names))
            return [row for row in rows if pod_top_owner(state, row) == owner and state.pod_node[row] != PENDING]

        if not failure and not (yield from self._wait(lambda: bool(placed()), grace_s)):
            failure = "its replacement is rejected or stays Pending"
        for node in cordoned:
            state.uncordon(node)
        run.settle()
        if failure:
            return failure
        self._replacements[move.pod] = replacement = placed()[0]
        if (node := int(state.pod_node[replacement])) != move.target:
            return f"its replacement is scheduled on {state.nodes[node].name}"
        if was_ready and not (yield from self._wait(lambda: bool(state.pod_ready[replacement]))):
            return "its replacement does not become Ready"
        outcome.ready_s = self._now if was_ready else None
        return "" if (yield from self._wait(lambda: not state.pod_exists[pod], grace_s)) else "it does not terminate"

    def _evict(self, pod: int) -> Process:
        """Evict *pod*, retrying as kubectl drain does. Return the last rejection, or "" (SimPy process)."""
        run, until_s = self.run, self._now + TIMEOUT_S
        while rejection := run.components.evictions.evict(run.state, pod, self._now):
            if rejection.code != TOO_MANY_REQUESTS or self._now >= until_s:
                return f"its eviction is rejected: {rejection.message}"
            yield run.env.timeout(run.control_plane.drain_retry_s)
        return ""

    def _cordon(self, nodes: Sequence[int]) -> None:
        for node in nodes:
            self.run.state.cordon(node)
        self.run.settle()

    def _wait(self, condition: Callable[[], bool], extra_s: float = 0.0) -> Process:
        """Poll until *condition* holds. Return False if the timeout plus *extra_s* passes first (SimPy process)."""
        until_s = self._now + TIMEOUT_S + extra_s
        while not condition():
            if self._now >= until_s:
                return False
            yield self.run.env.timeout(POLL_INTERVAL_S)
        return True
