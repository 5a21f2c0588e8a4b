"""Try many failures on one cluster: choose them, simulate each from the same state, and cache the outages."""

import gc
import math
from collections.abc import Callable, Hashable, Iterator, Sequence
from functools import cached_property, partial
from typing import Any, TypeVar

import numpy as np

from gxsim.analysis.core.failures import BEGIN_S, Failure, FailureKind, fail_nodes
from gxsim.analysis.core.parallel import parallel_map
from gxsim.analysis.core.reschedule import choose_node_sets
from gxsim.analysis.core.runner import RunSpec, SimulationStart, simulate_failures
from gxsim.analysis.core.work_budget import WORK_PER_DISPLACED_POD, count_work
from gxsim.analysis.outage import simulated_failure
from gxsim.analysis.outage.failure_screen import FailureScreen
from gxsim.analysis.outage.immediate_failure import record_immediate_failure
from gxsim.analysis.outage.impact_classes import ImpactClassifier
from gxsim.kube.state import ClusterState
from gxsim.kube.state.selection import one_off_pods
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, GROUP
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage, find_outages
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.simulation.engine.components import ETCD

Result = TypeVar("Result")
MAX_EXHAUSTIVE = 64  # up to this many failures of one kind are simulated even if the screen shows no harm
MAX_ENUMERATED = 5_000  # sets of nodes that are screened one by one: all pairs of 100 nodes


class FailureSweep:
    """Simulate failures of the cluster at *start*, one per run.

    Parameters
    ----------
    start
        The initial state, which no run changes.
    duration_s
        How long each failure lasts. None is until repair.
    horizon_s
        When each run ends. By default it is as long as in ``lose``.
    warm_up_s
        If pods start or stop by themselves before this time, failures begin then. Otherwise they begin at ``BEGIN_S``.
    jobs
        Worker processes for ``map``. With 0, workers start only if they save time.
    """

    def __init__(
        self,
        start: SimulationStart,
        *,
        duration_s: float | None = None,
        horizon_s: float | None = None,
        warm_up_s: float = BEGIN_S,
        jobs: int = 1,
    ):
        self.start, self.duration_s, self.jobs = start, duration_s, jobs
        self._horizon_s, self._warm_up_s = horizon_s, max(warm_up_s, BEGIN_S)
        self._outages: dict[Hashable, list[Outage]] = {}

    def __getstate__(self) -> dict[str, Any]:
        # A Health is large and compares its states by identity, so a worker that needs one simulates its own.
        return {name: value for name, value in vars(self).items() if name not in ("baseline", "screen", "classifier")}

    @cached_property
    def baseline(self) -> Health:
        """The run without a failure."""
        return self._run_without_failure(self._end_s(self._warm_up_s))

    @cached_property
    def begin_s(self) -> float:
        """The time at which each failure begins."""
        if self._warm_up_s == BEGIN_S:
            return BEGIN_S
        times_s, pods, _ = self.baseline.intrinsic.serving_changes
        is_early = (times_s > 0) & (times_s <= self._warm_up_s) & ~one_off_pods(self.baseline.timeline.state)[pods]
        kinds = {self.baseline.intrinsic.pod_workloads[pod].kind for pod in pods[is_early].tolist()}
        return self._warm_up_s if kinds.difference(BATCH_KINDS) else BEGIN_S

    @cached_property
    def screen(self) -> FailureScreen:
        """The predictor of outages from the dependency graph, for the cluster as it is when failures begin."""
        state = self._run_without_failure(self.begin_s).timeline.state
        return FailureScreen(state, self.start.case, self.baseline, self.begin_s)

    @cached_property
    def classifier(self) -> ImpactClassifier:
        """The entry points and impact classes of the cluster, for ``find_impacts``."""
        return ImpactClassifier(self.start.case, self.start.state)

    def node_sets(self, size: int, limit: int = 0) -> list[Failure]:
        """List the failures of *size* nodes at once, provided that a node remains.

        Beyond ``MAX_ENUMERATED`` sets of several nodes, list only the *limit* sets that remove the most capacity, and
        the pairs that may do more damage together than alone.
        """
        state = self.start.state
        count = math.comb(int(np.count_nonzero(state.node_exists)), size)
        is_enumerated = size == 1 or count <= MAX_ENUMERATED
        node_sets = {tuple(sorted(nodes)) for nodes in choose_node_sets(state, size, count if is_enumerated else limit)}
        if size == 2 and not is_enumerated:
            node_sets |= {pair for pair in self.screen.candidate_pairs() if max(pair) < len(state.nodes)}
        return [fail_nodes(state, nodes) for nodes in sorted(node_sets)]

    def select(self, failures: Sequence[Failure], limit: int) -> list[Failure]:
        """Choose up to *limit* node failures to simulate. If any are left out, the riskiest come first."""
        if len(failures) <= limit:
            return list(failures)
        flagged = [failure for failure in failures if any(self.screen.added_outages(failure))]
        return self.rank(flagged if len(flagged) >= limit else failures)[:limit]  # spares the others' capacity bounds

    def rank(self, failures: Sequence[Failure]) -> list[Failure]:
        """Sort node failures by risk, then by the quorums, other objects and pods that they take down."""

        def priority(failure: Failure) -> tuple[int, ...]:
            down, _ = self.screen.added_outages(failure)
            quorums = sum(vertex.kind in (GROUP, CONTROL_PLANE.kind) for vertex in down)
            return self.screen.risk(failure), quorums, len(down), self._count_pods(failure)

        return sorted(failures, key=priority, reverse=True)

    def estimate_work(self, failure: Failure) -> int:
        """Estimate the work of simulating *failure*: that of the baseline, plus that of replacing its pods."""
        return count_work(self.baseline.timeline) + WORK_PER_DISPLACED_POD * self._count_pods(failure)

    def _count_pods(self, failure: Failure) -> int:
        return len(failure.pods) + sum(self._pods_per_node[node] for node in failure.nodes)

    @cached_property
    def _pods_per_node(self) -> list[int]:
        state = self.start.state
        return np.bincount(state.pod_node[state.pod_active & state.pod_running], minlength=len(state.nodes)).tolist()

    def simulate(self, failure: Failure) -> Health:
        """Simulate *failure*. The result holds a whole cluster state and is not cached."""
        faults = build_faults(self.start.settled, failure, self.begin_s, self.duration_s)
        return self.run(faults, self._end_s(self.begin_s))

    def _run_without_failure(self, end_s: float) -> Health:
        if self.start.case.cluster.has_placeholder_nodes:
            return record_immediate_failure(self.start)
        return self.run((), end_s)

    def run(self, faults: Sequence[Fault], horizon_s: float) -> Health:
        """Simulate arbitrary *faults* from the same initial state."""
        if faults:
            gc.collect(1)  # the previous run may have left reference cycles, and the collector may be paused
        run = next(simulate_failures(self.start, (), [RunSpec(faults=tuple(faults), horizon_s=horizon_s)]))
        return Health(run.timeline, self.start.case.model)

    def find_outages(self, health: Health, **options: Any) -> list[Outage]:
        """Call ``find_outages`` on a run of this sweep, with its baseline and start time."""
        return find_outages(health, lambda: self.baseline, from_s=self.begin_s, **options)

    def outages(self, failure: Failure) -> list[Outage]:
        """Return the outages that *failure* causes, simulating it once."""
        if (key := self.run_key(failure)) not in self._outages:
            self._outages[key] = self.find_outages(self.simulate(failure))
        return self._outages[key]

    def map(
        self, measure: Callable[["FailureSweep", Failure], Result], failures: Sequence[Failure]
    ) -> Iterator[Result]:
        """Yield ``measure(self, failure)`` for each failure in order. Failures of the same nodes share one call."""
        distinct = {self.run_key(failure): failure for failure in failures}
        pending = parallel_map(partial(measure, self), list(distinct.values()), self.jobs)
        results: dict[Hashable, Result] = {}
        for failure in failures:
            if (key := self.run_key(failure)) not in results:
                results[key] = next(pending)
            yield results[key]
        next(pending, None)  # joblib warns about a generator that is not exhausted

    def run_key(self, failure: Failure) -> Hashable:
        """Return a key that is equal for failures of the same nodes. To node pools, it also matters why they fail."""
        return failure if self.start.state.cluster.node_pools or not failure.nodes else failure.nodes

    def _end_s(self, begin_s: float) -> float:
        """Return the horizon of a run whose failure begins at *begin_s*."""
        return (
            simulated_failure.failure_horizon_s(begin_s, self.duration_s)
            if self._horizon_s is None
            else self._horizon_s
        )


def build_faults(state: ClusterState, failure: Failure, at_s: float, duration_s: float | None) -> tuple[Fault, ...]:
    """Return the faults that inject *failure* into a run."""
    fault = partial(Fault, name="loss", at_s=at_s, duration_s=duration_s)
    if failure.key == (FailureKind.COMPONENT, ETCD):
        return (fault(kind="ComponentChaos", action="quorum-loss"),)
    if failure.kind == FailureKind.COMPONENT:
        return (fault(kind="ComponentChaos", action="component-stop", parameters={"component": failure.name}),)
    if failure.kind == FailureKind.SPOT:
        selector = FaultSelector(nodes=tuple(state.nodes[node].name for node in failure.nodes))
        return (fault(kind="NodeChaos", action="spot-interruption", selector=selector, duration_s=None),)
    target = ObjectTarget(kind=failure.kind, name=failure.name, nodes=failure.nodes, pods=failure.pods)
    faults = simulated_failure.build_target_faults(state, [target], at_s, duration_s)
    if failure.kind == FailureKind.CRASH_LOOP:
        return (fault(kind="PodChaos", action="crash-loop", selector=faults[0].selector),)
    return faults
