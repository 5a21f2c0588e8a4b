"""The failure evaluator: every command asks a ``FailureSweep`` what a failure does.

The size of a cluster decides only how many failures are simulated. Each of the others is proven or unknown.
"""

import gc
import math
from collections.abc import Callable, Generator, Hashable, Iterable, Mapping, Sequence
from contextlib import closing
from dataclasses import replace
from functools import cached_property, partial
from typing import Any

import numpy as np

from gxsim.analysis.base.runs.failures import BEGIN_S, Failure, FailureKind, fail_nodes
from gxsim.analysis.base.runs.parallel import map_runs
from gxsim.analysis.base.runs.runner import CompletedRun, RunSpec, SimulationStart, simulate_failures
from gxsim.analysis.base.runs.work_budget import WORK_PER_DISPLACED_POD, WorkBudget, count_work
from gxsim.analysis.failures.outage.channel_stalls import predict_channel_stalls
from gxsim.analysis.failures.outage.competition import Competition
from gxsim.analysis.failures.outage.connection_errors import NO_TARGETS, ErrorTolerance, RunErrors, may_hide_errors
from gxsim.analysis.failures.outage.damage import Damage, EvaluationMethod
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.failovers import predict_failovers
from gxsim.analysis.failures.outage.find_impacts import find_impacts
from gxsim.analysis.failures.outage.immediate_failure import record_immediate_failure
from gxsim.analysis.failures.outage.impact import Impact, sort_impacts
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier, get_classifier
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.simulated_failure import (
    SimulatedFailure,
    build_target_faults,
    failure_horizon_s,
    reclaim_fault,
)
from gxsim.analysis.fit.placement.restarts import RestartChecks, check_restarts
from gxsim.analysis.fit.sampling import choose_node_sets
from gxsim.analysis.inputs.missing_kinds import has_preempted
from gxsim.kube.state import ClusterState
from gxsim.kube.state.records import ETCD
from gxsim.kube.state.selection import one_off_pods
from gxsim.loader.scenario.targets import DOMAIN, ObjectTarget
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.fault import Fault
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, GROUP, Vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage, find_outages
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.util.progress import SIMULATE, step
from gxsim.util.sharing import SharedResults
lazy from gxsim.analysis.failures.outage.detectors import detect_impacts, may_hide_effects
lazy from gxsim.analysis.failures.outage.failure_screen import FailureScreen

MAX_EXHAUSTIVE = 64  # up to this many failures of one kind are simulated even if the screen shows no harm
MAX_ENUMERATED = 5_000  # sets of nodes that are screened one by one: all pairs of 100 nodes
_BASELINES = SharedResults[SimulationStart, tuple[Health, Mapping[int, float]]]()
_RESTARTS = SharedResults[SimulationStart, RestartChecks]()


class FailureSweep:
    """Evaluate failures of the cluster at *start*. ``simulated`` holds the outcomes of all runs so far.

    Parameters
    ----------
    start
        The initial state, which no run changes.
    namespace
        Report only the impacts on this namespace and on cluster-wide objects.
    at_s, duration_s
        When each failure begins, and how long it lasts. None is until repair.
    horizon_s
        When each run ends. By default it is as long as in ``lose``.
    warm_up_s
        If pods start or stop by themselves before this time, failures begin then. Otherwise they begin at *at_s*.
    tolerance
        Which errors of new connections may miss a recovery target: ``Suite.error_tolerance``.
    measure
        Computes ``Damage.metrics`` while the run is at hand. The function and its result must be picklable.
    progress
        Called with the number of finished and of planned simulations.
    """

    def __init__(
        self,
        start: SimulationStart,
        *,
        namespace: str = "",
        at_s: float = BEGIN_S,
        duration_s: float | None = None,
        horizon_s: float | None = None,
        warm_up_s: float = BEGIN_S,
        tolerance: ErrorTolerance = NO_TARGETS,
        measure: Callable[[SimulatedFailure], Mapping[str, Any]] | None = None,
        progress: Callable[[int, int], None] | None = None,
    ):
        self.start, self.duration_s = start, duration_s
        self.tolerance = tolerance
        self.namespace, self._measure, self._progress = namespace, measure, progress
        self._at_s, self._horizon_s, self._warm_up_s = at_s, horizon_s, max(warm_up_s, at_s)
        self.hits_every_pod = False  # if so, checking all ``restarts`` at once is cheaper than once per failure
        self.simulated: dict[Failure, Damage] = {}
        self._runs: dict[Hashable, Damage] = {}  # a zone shares its run with the same set of nodes
        self._predicted: dict[Failure, Damage] = {}
        self._borrowed: dict[Hashable, Callable[[], Damage]] = {}

    def __getstate__(self) -> dict[str, Any]:
        # A Health is large and compares its states by identity, so a worker that needs one simulates its own.
        rebuilt = ("baseline", "_baseline_run", "observed_baseline", "screen", "classifier")
        kept = {name: value for name, value in vars(self).items() if name not in rebuilt}
        outcomes: dict[str, Any] = {name: {} for name in ("simulated", "_runs", "_predicted", "_borrowed")}
        return kept | outcomes | {"_progress": None}

    # ---- outcomes -----------------------------------------------------------------------------------------------

    def evaluate(self, failure: Failure) -> Damage:
        """Return the outcome of *failure*, simulating it once."""
        if failure not in self.simulated:
            self.simulated[failure] = replace(self._run_once(failure), failure=failure)
        return self.simulated[failure]

    def _run_once(self, failure: Failure) -> Damage:
        if (key := self.run_key(failure)) not in self._runs:
            self._runs[key] = self._borrowed[key]() if key in self._borrowed else self._simulate_damage(failure)
        return self._runs[key]

    def borrow_runs(self, other: FailureSweep, failures: Iterable[Failure]) -> None:
        """Leave the runs of *failures* to the *other* sweep, which needs them too, unless its runs would differ.

        Its ``measure`` must return all that this one's does. Borrowing changes no outcome, and no charge to a budget.
        """
        if self.start is other.start and self._run_settings == other._run_settings:
            self._borrowed |= {self.run_key(failure): partial(other._run_once, failure) for failure in failures}

    @property
    def _run_settings(self) -> tuple[object, ...]:
        return self.namespace, self.tolerance, self.duration_s, self.begin_s, self._end_s(self.begin_s)

    def evaluate_all(
        self, failures: Sequence[Failure], budget: WorkBudget | None = None, subject: str = "failures"
    ) -> list[Damage]:
        """Simulate *failures* whatever they cost, in parallel, and report progress as *subject*.

        Their estimated work is charged to *budget*, so that later choices do not depend on worker processes.
        """
        new = {self.run_key(failure): failure for failure in failures if self.run_key(failure) not in self._runs}
        if budget:
            budget.charge(sum(map(self.estimate_work, new.values())))
        earlier = len(self._runs)
        if new:
            with step(SIMULATE, subject, lambda: (len(self._runs) - earlier) / len(new)):
                receive = partial(self._receive, earlier + len(new))
                for key in filter(self._borrowed.__contains__, new):
                    receive(self._borrowed[key]())
                unshared = [failure for key, failure in new.items() if key not in self._borrowed]
                with closing(self.map(FailureSweep._simulate_damage, unshared)) as damages:
                    for damage in damages:
                        receive(damage)
        return [self.evaluate(failure) for failure in failures]

    def cover(
        self,
        failures: Sequence[Failure],
        budget: WorkBudget,
        needs_run: Callable[[Damage], bool] | None = None,
        *,
        decides_verdict: bool = True,
        subject: str = "failures",
    ) -> list[Damage]:
        """Return an outcome for each of the node or zone *failures*, simulating in their order while *budget* lasts.

        A failure is simulated if its prediction cannot be proven, or if it *needs_run*, for example for its downtimes.
        """
        work = budget.remaining_for_verdict if decides_verdict else budget.remaining
        wanted = (f for f in failures if (needs_run and needs_run(self.predict(f))) or self.prove(f).is_unknown)
        if not self.start.case.cluster.has_placeholder_nodes:
            self.evaluate_all(self.select_affordable(wanted, work), budget, subject)
        return [self.prove(failure) for failure in failures]

    def predict(self, failure: Failure) -> Damage:
        """Return what is known about a failure of nodes without a further run: its outcome, or what the graph shows."""
        if failure in self.simulated:
            return self.simulated[failure]
        if failure.kind == FailureKind.NODES:  # not cached, because it takes over the downtimes of its nodes
            return self._predict_damage(failure)
        if failure not in self._predicted:
            self._predicted[failure] = self._predict_damage(failure)
        return self._predicted[failure]

    def prove(self, failure: Failure) -> Damage:
        """Like ``predict``, but mark the outcome as proven if a simulation would find no more."""
        damage = self.predict(failure)
        if damage.is_unknown and not self.may_hide_harm(failure):
            return replace(damage, method=EvaluationMethod.SCREENED)
        return damage

    def may_hide_harm(self, failure: Failure) -> bool:
        """Return False if a run of *failure* would find no more than the graph shows."""
        return may_hide_effects(self.screen, failure.nodes) or self.may_hide_errors(failure)

    def find_disturbed(self, failure: Failure) -> list[Vertex]:
        """Return the objects that a failure of nodes harms on the graph, and all that depend on them in any way."""
        harmed = {impact.vertex for impact in self.predict(failure).impacts}
        for subject in self.screen.impact(failure.nodes).broken:
            harmed.add(subject if isinstance(subject, Vertex) else subject.source)
        return self.baseline.graph.with_dependents(harmed)

    def may_hide_errors(self, failure: Failure) -> bool:
        """Return True if only a run shows whether the errors of new connections matter. No target covers node pairs."""
        return failure.kind != FailureKind.NODES and may_hide_errors(self.screen, failure.nodes, self.tolerance)

    def set_tolerance(self, tolerance: ErrorTolerance) -> None:
        """Use *tolerance* from now on, and forget the outcomes that it may change."""
        if tolerance == self.tolerance:
            return
        detection_s = 2 * self.screen.error_exposure.detection_s  # it starts again if the controller manager fails over
        changes_all = tolerance.share != self.tolerance.share or not tolerance.is_within(detection_s)
        for failure, damage in list(self.simulated.items()):
            shortfalls_s = (tolerance.limit_s - impact.observed_s for impact in damage.impacts)
            if changes_all or any(0 <= shortfall_s <= detection_s for shortfall_s in shortfalls_s):
                del self.simulated[failure]
                self._runs.pop(self.run_key(failure), None)
        self.tolerance, self._borrowed = tolerance, {}

    def _receive(self, planned: int, damage: Damage) -> None:
        self._runs[self.run_key(damage.failure)] = damage
        if self._progress is not None:
            self._progress(len(self._runs), planned)

    def _simulate_damage(self, failure: Failure) -> Damage:
        run = self.inspect(failure)
        caused = [impact for impact in detect_impacts(run) if not impact.is_preexisting]
        caused += RunErrors(run, caused, self.classifier, self.tolerance).find_impacts()
        competition = Competition(self.start, run.timeline, run.lost_s)
        return Damage(
            failure=failure,
            nodes=self._node_names(failure),
            method=EvaluationMethod.SIMULATED,
            impacts=find_impacts(caused, self.classifier, self.namespace),
            has_preemption=has_preempted(run.timeline),
            lacks_room=competition.lacks_room,
            is_contested=competition.is_contested,
            metrics=self._measure(run) if self._measure else {},
        )

    def _predict_damage(self, failure: Failure) -> Damage:
        down, at_risk = self.screen.added_outages(failure)
        observed = [Impact(ObjectRef(*vertex), Effect.DOWN) for vertex in sorted(down)]
        observed += [Impact(ObjectRef(*vertex), Effect.AT_RISK) for vertex in sorted(at_risk)]
        stalls = predict_channel_stalls(self.baseline, failure.nodes)
        observed += (stall for stall in stalls if stall.vertex not in down)
        impacts = list(find_impacts(observed, self.classifier, self.namespace)) if observed else []
        for node in failure.nodes if failure.kind == FailureKind.NODES else ():
            alone = self.predict(fail_nodes(self.start.state, (node,)))
            impacts += (impact for impact in alone.impacts if impact.effect in (Effect.DOWN, Effect.AT_RISK))
        impacts.sort(key=lambda impact: (impact.is_down, impact.observed_s))
        worst = {impact.object: impact for impact in impacts}
        is_single = failure.kind != FailureKind.NODES
        if is_single and (failovers := [*predict_failovers(self.baseline, failure.nodes, down)]):
            for impact in find_impacts(failovers, self.classifier, self.namespace):
                worst.setdefault(impact.object, impact)
        return Damage(
            failure=failure,
            nodes=self._node_names(failure),
            method=EvaluationMethod.INCONCLUSIVE,
            impacts=sort_impacts(worst.values()),
        )

    def _node_names(self, failure: Failure) -> tuple[str, ...]:
        return tuple(self.start.state.nodes[node].name for node in failure.nodes)

    # ---- the cluster without a failure --------------------------------------------------------------------------

    @cached_property
    def observed_baseline(self) -> ObservedRun:
        """The ``baseline`` with what detectors have derived from it, which all failures share."""
        return ObservedRun(self.start, self.baseline, self.begin_s)

    @cached_property
    def down_now(self) -> set[str]:
        """The keys of the Services and workloads that are down without any failure."""
        return {outage.name for outage in self.observed_baseline.outages if outage.is_permanent}

    @cached_property
    def baseline(self) -> Health:
        """The run without a failure."""
        if self.start.case.cluster.has_placeholder_nodes:
            return record_immediate_failure(self.start)
        health, _ = self._baseline_run
        return health

    @cached_property
    def _baseline_run(self) -> tuple[Health, Mapping[int, float]]:
        """The baseline and the durations of its routine Jobs, which sweeps with this start and horizon share."""
        horizon_s = self._end_s(self._warm_up_s)

        def simulate() -> tuple[Health, Mapping[int, float]]:
            run = self._complete((), horizon_s)
            return Health(run.timeline, self.start.case.model), run.routine_jobs_s

        return _BASELINES.get(self.start, (horizon_s,), simulate)

    @cached_property
    def _routine_jobs_s(self) -> Mapping[int, float]:
        """The durations of the Jobs that the baseline has simulated, and that a failure's run may only count."""
        has_cron_jobs = any(workload.cron for workload in self.start.case.cluster.workloads)
        return self._baseline_run[1] if has_cron_jobs else {}

    @cached_property
    def restarts(self) -> RestartChecks:
        """The obstacles to recreating each pod. Once these are known, no failure checks its own pods again."""
        return _RESTARTS.get(self.start, (), partial(check_restarts, self.start.case, self.start.state))

    @cached_property
    def begin_s(self) -> float:
        """The time at which each failure begins."""
        if self._warm_up_s == self._at_s:
            return self._at_s
        times_s, pods, _ = self.baseline.intrinsic.serving_changes
        is_early = (times_s > 0) & (times_s <= self._warm_up_s) & ~one_off_pods(self.baseline.timeline.state)[pods]
        kinds = {self.baseline.intrinsic.pod_workloads[pod].kind for pod in pods[is_early].tolist()}
        return self._warm_up_s if kinds.difference(BATCH_KINDS) else self._at_s

    @cached_property
    def screen(self) -> FailureScreen:
        """The predictor of outages from the dependency graph, for the cluster as it is when failures begin."""
        run = self.baseline if self.start.case.cluster.has_placeholder_nodes else self._complete((), self.begin_s)
        state = run.timeline.state
        return FailureScreen(state, self.start.case, self.baseline, self.begin_s)

    @cached_property
    def classifier(self) -> ImpactClassifier:
        """The entry points and impact classes of the cluster, for ``find_impacts``."""
        return get_classifier(self.start)

    # ---- choosing failures --------------------------------------------------------------------------------------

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

    def select_affordable(self, failures: Iterable[Failure], work: float) -> list[Failure]:
        """Return as many of the unsimulated *failures*, in order, as fit in *work*."""
        chosen = []
        for failure in failures:
            if failure not in self.simulated:
                work -= self.estimate_work(failure)
                if work < 0:
                    break
                chosen.append(failure)
        return chosen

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

    # ---- runs ---------------------------------------------------------------------------------------------------

    def inspect(self, failure: Failure) -> SimulatedFailure:
        """Simulate *failure* and return the whole run, which is not cached."""
        return self._observe((_as_target(failure),), self._fail(failure))

    def inspect_targets(self, targets: tuple[ObjectTarget, ...]) -> SimulatedFailure:
        """Like ``inspect``, for any nodes, zones and workloads that fail together."""
        faults = build_target_faults(self.start.state, targets, self.begin_s, self.duration_s)
        return self._observe(targets, self._complete(faults, self._end_s(self.begin_s), self._routine_jobs_s))

    def in_order(self, pod_order: int) -> FailureSweep:
        """Return a sweep like this one, without its outcomes, whose runs handle pods in another order."""
        return self.with_start(self.start.in_order(pod_order))

    def with_start(self, start: SimulationStart) -> FailureSweep:
        """Return a sweep like this one, without its outcomes, of the cluster at *start*."""
        return FailureSweep(
            start,
            namespace=self.namespace,
            at_s=self.begin_s,
            duration_s=self.duration_s,
            horizon_s=self._horizon_s,
            warm_up_s=self.begin_s,
            tolerance=self.tolerance,
            measure=self._measure,
        )

    def with_new_cluster(self, start: SimulationStart) -> FailureSweep:
        """Like ``with_start``, but failures begin when they would in a sweep that was made for that cluster."""
        sweep = self.with_start(start)
        sweep._at_s, sweep._warm_up_s = self._at_s, self._warm_up_s
        return sweep

    def _observe(self, targets: tuple[ObjectTarget, ...], run: CompletedRun) -> SimulatedFailure:
        return SimulatedFailure(
            self.start,
            run,
            targets,
            lost_s=self.begin_s,
            duration_s=self.duration_s,
            baseline=partial(getattr, self, "observed_baseline"),
            namespace=self.namespace,
            restarts=self.restarts if self.hits_every_pod else vars(self).get("restarts"),
        )

    def simulate(self, failure: Failure) -> Health:
        """Simulate *failure*. The result holds a whole cluster state and is not cached."""
        return Health(self._fail(failure).timeline, self.start.case.model)

    def _fail(self, failure: Failure) -> CompletedRun:
        faults = build_faults(self.start.settled, failure, self.begin_s, self.duration_s)
        return self._complete(faults, self._end_s(self.begin_s), self._routine_jobs_s)

    def run(self, faults: Sequence[Fault], horizon_s: float) -> Health:
        """Simulate arbitrary *faults* from the same initial state."""
        return Health(self._complete(faults, horizon_s).timeline, self.start.case.model)

    def _complete(
        self, faults: Sequence[Fault], horizon_s: float, routine_jobs_s: Mapping[int, float] | None = None
    ) -> CompletedRun:
        if faults:
            gc.collect(1)  # the previous run may have left reference cycles, and the collector may be paused
        spec = RunSpec(faults=tuple(faults), horizon_s=horizon_s)
        return next(simulate_failures(self.start, (), [spec], routine_jobs_s=routine_jobs_s))

    def find_outages(self, health: Health, **options: Any) -> list[Outage]:
        """Call ``find_outages`` on a run of this sweep, with its baseline and start time."""
        return find_outages(health, lambda: self.baseline, from_s=self.begin_s, **options)

    def map[Result](
        self, measure: Callable[[FailureSweep, Failure], Result], failures: Sequence[Failure]
    ) -> Generator[Result]:
        """Yield ``measure(self, failure)`` for each failure in order. Failures of the same nodes share one call."""
        distinct = list({self.run_key(failure): failure for failure in failures}.values())
        # The estimate also simulates the baseline, which forked workers then share.
        work = sum(map(self.estimate_work, distinct)) if len(distinct) > 1 else 0
        results: dict[Hashable, Result] = {}
        with closing(map_runs(partial(measure, self), distinct, work)) as pending:
            for failure in failures:
                if (key := self.run_key(failure)) not in results:
                    results[key] = next(pending)
                yield results[key]
            next(pending, None)  # spawned workers are kept only if their map ends by itself

    def run_key(self, failure: Failure) -> Hashable:
        """Return a key that is equal for failures of the same nodes. To node pools, it also matters why they fail."""
        return failure if self.start.state.cluster.node_pools or not failure.nodes else failure.nodes

    def _end_s(self, begin_s: float) -> float:
        """Return the horizon of a run whose failure begins at *begin_s*."""
        return failure_horizon_s(begin_s, self.duration_s) if self._horizon_s is None else self._horizon_s


def build_faults(state: ClusterState, failure: Failure, at_s: float, duration_s: float | None) -> tuple[Fault, ...]:
    """Return the faults that inject *failure* into a run."""
    fault = partial(Fault, name="loss", at_s=at_s, duration_s=duration_s)
    if failure.key == (FailureKind.COMPONENT, ETCD):
        return (fault(kind="ComponentChaos", action="quorum-loss"),)
    if failure.kind == FailureKind.COMPONENT:
        return (fault(kind="ComponentChaos", action="component-stop", parameters={"component": failure.name}),)
    if failure.kind == FailureKind.SPOT:
        return (reclaim_fault(state, failure.nodes, at_s),)
    faults = build_target_faults(state, [_as_target(failure)], at_s, duration_s)
    if failure.kind == FailureKind.CRASH_LOOP:
        return (fault(kind="PodChaos", action="crash-loop", selector=faults[0].selector),)
    return faults


def _as_target(failure: Failure) -> ObjectTarget:
    kind = DOMAIN if failure.kind is FailureKind.DOMAIN else failure.kind.capitalize()
    return ObjectTarget(kind=kind, name=failure.name, nodes=failure.nodes, pods=failure.pods)
