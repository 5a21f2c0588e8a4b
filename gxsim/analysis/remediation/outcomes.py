"""Ask the evaluator about the node and zone failures that test a plan, and compare its answers."""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from functools import cached_property
from math import inf
from typing import Any

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.inputs.input_summary import rejected_pods_table
from gxsim.analysis.outage.comparison import DOWNTIME_NOISE_S, Regression, find_regressions, is_worse
from gxsim.analysis.outage.damage import Damage
from gxsim.analysis.outage.effects import Effect, Meaning, MissingPods
from gxsim.analysis.outage.failure_sweep import FailureSweep
from gxsim.analysis.outage.find_impacts import filter_impacts
from gxsim.analysis.outage.impact import Impact, is_route
from gxsim.analysis.outage.observed_run import ObservedRun
from gxsim.analysis.outage.out_of_memory import detect_out_of_memory
from gxsim.analysis.outage.outages import RunSubjects
from gxsim.analysis.outage.simulated_failure import SimulatedFailure
from gxsim.analysis.placement.starved_pods import describe_new_attach_errors, find_cpu_shortages
from gxsim.analysis.runs.failures import Failure, FailureKey, FailureKind, failures_by_key
from gxsim.analysis.runs.reschedule import pending_reason
from gxsim.analysis.runs.runner import SimulationStart
from gxsim.analysis.runs.work_budget import WorkBudget, estimate_work
from gxsim.analysis.targets.assessment import Assessment, judge_damages
from gxsim.analysis.targets.judge import Judge, disruption_of
from gxsim.analysis.targets.luck import Luck, find_luck
from gxsim.analysis.targets.suite import Suite
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import READY, pod_workload_key
from gxsim.loader.scenario.targets import node_location
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.graph import ENTRY, SERVICE, Vertex
from gxsim.simulation.reasons import brief_text
from gxsim.simulation.reasons.causes import Cause
from gxsim.util.units import human_duration, listed

NODE, ZONE = FailureKind.NODE, FailureKind.ZONE
MIN_NODES = 2  # simulated whatever they cost
RUN = "run"  # the key of a kept run in ``Damage.metrics``


def count_affordable_nodes(start: SimulationStart) -> int:
    """Return how many node failures to simulate in each sweep. A plan takes several sweeps."""
    return max(MIN_NODES, WorkBudget().count_runs(estimate_work(start.state), len(start.state.nodes)))


class Outcomes:
    """The outcome of each node and zone failure at *start*, judged by *suite* and evaluated on first use.

    The zones and the *most* riskiest nodes are simulated, and so is any failure whose duration decides a target. After
    a change, *before* gives the nodes to simulate again. *horizon_s* and *measure* are as for ``FailureSweep``.
    """

    def __init__(
        self,
        start: SimulationStart,
        suite: Suite | None = None,
        most: int = 0,
        before: Outcomes | None = None,
        *,
        horizon_s: float | None = None,
        measure: Callable[[SimulatedFailure], Mapping[str, Any]] | None = None,
    ):
        self._horizon_s, self._measure = horizon_s, measure
        self.start, self.suite, self._before = start, suite or Suite(), before
        self.most, state = most or count_affordable_nodes(start), start.state
        self.sweep = FailureSweep(
            start, horizon_s=horizon_s, tolerance=self.suite.error_tolerance, measure=self._keep_run
        )
        self._failures = failures_by_key(state)
        self.judge = Judge(self.suite, self.sweep.classifier)
        is_ready = state.node_exists & (state.node_ready == READY)
        self.nodes = [node for node, ready in zip(state.nodes, is_ready, strict=True) if ready]
        zones = sorted({node_location(node, "Zone") for node in self.nodes} - {""})
        self.zones: list[str] = zones if zones[1:] or (before and before.zones) else []
        self.sweep.hits_every_pod = bool(self.zones) or self.most >= len(self.nodes)
        self._damages: dict[str, list[Damage]] = {}
        self._luck: dict[str, tuple[Luck, ...]] = {}
        self._impacts: dict[str, dict[Vertex, list[tuple[Impact, Failure]]]] = {}

    def after_change(self, start: SimulationStart) -> Outcomes:
        """Return the outcomes of the same failures in the changed cluster at *start*."""
        return Outcomes(start, self.suite, self.most, self, horizon_s=self._horizon_s, measure=self._measure)

    @property
    def origin(self) -> Outcomes:
        """The outcomes before any change."""
        return self._before.origin if self._before else self

    def lend_runs(self, sweep: FailureSweep) -> None:
        """Let *sweep* use the runs that these outcomes need anyway, if they are computed with a *measure* for it."""
        if self._measure:
            sweep.borrow_runs(self.sweep, [*self._list_sampled(NODE), *self._list_sampled(ZONE), *self.sweep.simulated])

    def _list_sampled(self, kind: str) -> list[Failure]:
        names = self.simulated_nodes if kind == NODE else self.zones
        return [self._failures[FailureKey(kind, name)] for name in names]

    def _keep_run(self, run: SimulatedFailure) -> dict[str, Any]:
        """Keep the runs from which causes are read. Each holds a whole cluster state."""
        target = run.targets[0]
        is_sampled = target.name in self.simulated_nodes or target.name in self.zones
        metrics = dict(self._measure(run)) if self._measure else {}
        if is_sampled and self._before is None:
            metrics[RUN] = RunSubjects(run)
        return metrics

    @cached_property
    def baseline(self) -> RunSubjects:
        return RunSubjects(self.sweep.observed_baseline)

    @cached_property
    def simulated_nodes(self) -> list[str]:
        """The names of the nodes whose failure is simulated regardless of targets."""
        ready, before = [node.name for node in self.nodes], self._before
        if before is None:
            failures = [self._failures[FailureKey(NODE, name)] for name in sorted(ready)]
            return [failure.name for failure in self.sweep.rank(self.sweep.select(failures, self.most))]
        added = [name for name in ready if name not in before.start.state.node_index]
        is_sampled = len(before.simulated_nodes) < len(before.nodes)
        return [*(name for name in before.simulated_nodes if name in ready), *(added[:1] if is_sampled else added)]

    def damages(self, kind: str) -> list[Damage]:
        """Return the outcome of each failure of one *kind*."""
        if kind not in self._damages:
            others = [node.name for node in self.nodes if node.name not in self.simulated_nodes] if kind == NODE else []
            self._damages[kind] = self.sweep.evaluate_all(self._list_sampled(kind), subject=f"{kind} failures")
            self._damages[kind] += (self._predict(self._failures[FailureKey(kind, name)]) for name in others)
        return self._damages[kind]

    def _predict(self, failure: Failure) -> Damage:
        damage = self.sweep.predict(failure)
        judgements = self.judge.judge(damage.impacts, disruption_of(failure.kind)) if self.suite else ()
        may_fail = any(judgement.fails for judgement in judgements)
        may_fail = may_fail or (self.suite.relaxes and self.sweep.may_hide_errors(failure))
        return self.sweep.evaluate(failure) if may_fail else damage

    def impacts(self, kind: str) -> dict[Vertex, list[tuple[Impact, Failure]]]:
        """Return the outages and overloads of each object in failures of one *kind*."""
        if kind not in self._impacts:
            self._impacts[kind] = {}
            for damage in self.damages(kind):
                for impact in (*damage.down, *damage.overloads):
                    self._impacts[kind].setdefault(impact.vertex, []).append((impact, damage.failure))
        return self._impacts[kind]

    def run_of(self, failure: Failure) -> RunSubjects:
        """Return the run of *failure* if it was kept, or else the baseline."""
        run: RunSubjects = self.sweep.predict(failure).metrics.get(RUN, self.baseline)
        return run

    def assess(self, namespace: str = "") -> Assessment:
        """Judge the impacts on *namespace*, or on the whole cluster."""
        damages = (
            replace(damage, impacts=filter_impacts(damage.impacts, namespace, self.start.case.model))
            for damage in (*self.damages(NODE), *self.damages(ZONE))
        )
        return Assessment(self.judge, judge_damages(self.judge, damages), namespace, lucky=self.find_luck(namespace))

    def find_luck(self, namespace: str = "") -> tuple[Luck, ...]:
        """Return the luck that the targets in *namespace*, or in the whole cluster, rest on."""
        if namespace not in self._luck:
            self._luck[namespace] = find_luck(self.judge, namespace)
        return self._luck[namespace]

    def count_pending(self, kind: str, excluded: Collection[str] = ()) -> tuple[Counter[str], str]:
        """Count by workload the pods that find no node in the worst failure of one *kind*, and name that failure."""
        counts = [(Counter[str](), "")]
        for damage in self.damages(kind):
            counts.append((Counter(), damage.failure.key.label))
            for impact in damage.impacts:
                is_pending = isinstance(impact.payload, MissingPods) and impact.payload.cause == Cause.UNSCHEDULABLE
                if is_pending and impact.verdict is not Verdict.OK and impact.name not in excluded:
                    counts[-1][0][impact.name] += impact.missing_pods
        return max(counts, key=lambda entry: entry[0].total())


def list_harm(before: Outcomes, after: Outcomes, fixed: Collection[str] = ()) -> Iterator[str]:
    """Describe what a change makes worse. The pods that it adds to the *fixed* workloads may stay Pending."""
    yield from _compare_baselines(before, after)
    services = {service.key for service in before.start.state.cluster.services}
    is_zone_short = bool(before.count_pending(ZONE)[0])  # which pods then lose is random
    for kind in (NODE,) if is_zone_short else (NODE, ZONE):
        old = [impact for damage in before.damages(kind) for impact in damage.impacts]
        unmeasured = {impact.object for impact in old if impact.is_down and impact.outage is None}
        was_down = {impact.object for impact in old if impact.is_down}
        simulated = (damage for damage in after.damages(kind) if damage.is_simulated)
        new = {impact: damage.failure for damage in simulated for impact in damage.impacts}
        was_locked_out_s = _find_lockout_s(old)
        lets_users_in = _find_lockout_s(new) < was_locked_out_s / 2
        for regression in find_regressions(old, new):
            impact = regression.after
            if impact.is_down and impact.name in before.sweep.down_now:
                continue  # what a change repairs can then fail, and is still better off
            if lets_users_in and impact.is_overload and (impact.downtime_s or 0.0) < was_locked_out_s / 2:
                continue  # the requests of the users who were locked out for longer now arrive
            if kind == ZONE and _only_waits_for_new_node(regression, after):
                continue
            is_harmful = impact.effect.kind.verdict.is_error and impact.counts_as is not Meaning.LOST_REDUNDANCY
            is_lesser = impact.effect is not Effect.DOWN and (impact.is_downtime or impact.dependency is not None)
            was_hidden = is_lesser and (impact.name in fixed or impact.object in was_down)
            is_new = impact.object.kind == SERVICE and impact.name not in services  # as after a migration
            if not is_harmful or is_new or was_hidden or is_route(impact) or impact.object in unmeasured:
                continue
            # A failover ends a long outage of one Service, and may briefly stop the others of its application.
            longest_s, was_longest_s = _find_longest_s(after, new, impact), _find_longest_s(before, old, impact)
            if not (impact.is_down and longest_s < was_longest_s / 2):
                yield _describe(regression, new[impact])
        pending_before, (pending, label) = before.count_pending(kind, fixed)[0], after.count_pending(kind, fixed)
        if pending.total() > pending_before.total():  # which pods stay Pending is random, but not how many
            yield f"pods of {listed(sorted(pending - pending_before), 2)} stay Pending if {label} fails"


def _only_waits_for_new_node(regression: Regression, after: Outcomes) -> bool:
    """Return True if an outage in a zone failure has grown by no more than the start of a node, and has no target.

    Node pools keep no room for a whole zone, so it is random which of the displaced pods wait for a new node.
    """
    pools = after.start.state.cluster.node_pools
    if not (pools and regression.before and regression.after.is_down):
        return False
    if any(judgement.fails for judgement in after.judge.judge([regression.after], Disruption.ZONE)):
        return False
    return not is_worse(regression.after, regression.before, DOWNTIME_NOISE_S + max(pool.start_s for pool in pools))


def _find_lockout_s(impacts: Iterable[Impact]) -> float:
    """Return the longest time for which *impacts* keep a group of users out of the cluster."""
    lockouts = (impact for impact in impacts if impact.is_down and impact.object.kind == ENTRY)
    return max((impact.downtime_s or 0.0 for impact in lockouts), default=0.0)


def _find_longest_s(outcomes: Outcomes, impacts: Iterable[Impact], like: Impact) -> float:
    """Return the longest outage among the *impacts* of *outcomes* in the application that *like* is about."""
    find_application = outcomes.judge.applications.of
    application = find_application(like.object)
    outages = (impact for impact in impacts if impact.is_down and find_application(impact.object) == application)
    return max((impact.downtime_s or 0.0 for impact in outages), default=0.0)


def _compare_baselines(before: Outcomes, after: Outcomes) -> Iterator[str]:
    """Describe what a change breaks without any failure."""
    old, new = before.baseline, after.baseline
    pending = {pod: pod_workload_key(new.state, pod) for pod in new.state.pending_pods()}
    pending_before = Counter(pod_workload_key(old.state, pod) for pod in old.state.pending_pods())
    if names := sorted(Counter(pending.values()) - pending_before):
        pod = next(pod for pod in pending if pending[pod] == names[0])
        why = brief_text(pending_reason(Framework(new.state, after.start.case.profile).decide(pod)))
        yield f"pods of {listed(names, 2)} are Pending ({why})"
    rejected_before, rejected = (sum(rejected_pods_table(run.state).columns["missing"]) for run in (old, new))
    if rejected > rejected_before:
        yield "admission rejects more pods"
    if why := describe_new_attach_errors(before.start, after.start):
        yield why
    yield from find_cpu_shortages(before.start.state, after.start.state, before.start.case.model)
    killed_before, killed = (detect_out_of_memory(ObservedRun(run.run.start, run.health, 0.0)) for run in (old, new))
    for regression in find_regressions(killed_before, killed):
        yield f"pods of {regression.after.name} run out of memory"
    if names := [
        subject.name for subject in new.downtime_s if subject not in old.downtime_s and new.is_desired(subject)
    ]:
        yield f"it takes down {listed(names, 2)}"


def _describe(regression: Regression, failure: Failure) -> str:
    before, after = regression
    effect = after.effect.replace("_", " ")
    if after.is_down:
        effect = f"{format_downtime(before.downtime_s if before else 0.0)} → {format_downtime(after.downtime_s)}"
    return f"worse for {after.name} if {failure.key.label} fails: {effect}"


def format_downtime(down_s: float | None) -> str:
    """Format a downtime in seconds. None and inf mean that it lasts until repair."""
    if down_s in (None, inf):
        return "until repair"
    return human_duration(down_s) if down_s else "0"
