"""Measure the downtimes and lost writes that recovery targets bound, as the evaluator and the judge see them."""

import math
from collections.abc import Iterable
from fnmatch import fnmatchcase
from functools import cached_property, partial
from typing import TYPE_CHECKING, NamedTuple

from gxsim.analysis.base.runs.failures import Failure, FailureKey
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.base.state.service_status import find_unready_services
from gxsim.analysis.failures.outage.effects import Effect, StoreLoss
from gxsim.analysis.failures.outage.find_impacts import is_race
from gxsim.analysis.failures.outage.impact import Impact, is_route, object_ref
from gxsim.analysis.failures.targets.assessment import (
    judge_damages,
    judge_disks,
    judge_orders,
    needs_run,
)
from gxsim.analysis.failures.targets.judge import Judge, Judgement, Status
from gxsim.analysis.failures.targets.root_causes import JudgedFailure
from gxsim.analysis.failures.targets.scheduling_orders import compare_orders
from gxsim.analysis.failures.targets.suite import Target
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.analysis.questions.drain.targets import judge_upgrade
from gxsim.commands.changes.review.base.change import ClusterView
from gxsim.commands.changes.review.base.failure_causes import format_downtime
from gxsim.commands.changes.review.findings import CLUSTER, Key
from gxsim.kube.kubelet.pod_timing import ASSUMED_START_S
from gxsim.model.spec.suite import WRITES_LOST, Disruption
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.reasons import brief_text
from gxsim.util.units import human_duration

if TYPE_CHECKING:
    from gxsim.analysis.questions.latency.objectives import ObjectiveResult


class Observation(NamedTuple):
    """The *value* of a metric for one object, and its *text*. *workloads* own the object's pods.

    A downtime has its *judgement* and the *failure* that causes it. Unless it *is_known*, its value is inf.
    If it rests on a possible dependency, *guess* is the impact on the client of that dependency. *objective* is the
    result behind a latency or a share of successes. Exceptions for all *group_objects* accept the miss of a pool.
    """

    value: float
    text: str
    workloads: tuple[Key, ...] = ()
    judgement: Judgement | None = None
    failure: FailureKey | None = None
    is_known: bool = True
    guess: Impact | None = None
    objective: ObjectiveResult | None = None
    group_objects: tuple[str, ...] = ()


NO_OUTAGE = Observation(0.0, "no outage")


class Downtimes:
    """The judged failures of *side*, for ``check`` and ``bench``. All that could violate a target are simulated."""

    def __init__(self, side: ClusterView, judge: Judge):
        self._side, self._judge, self._budget = side, judge, WorkBudget(math.inf)
        self._judged: dict[Disruption, tuple[JudgedFailure, ...]] = {}

    def judge_failures(self, kind: Disruption) -> tuple[JudgedFailure, ...]:
        """Evaluate and judge all failures of one *kind*."""
        if kind is Disruption.DRAIN and kind not in self._judged:
            suite = self._judge.suite.without(self._judge.unmatched_targets())  # They may match in another case.
            self._judged[kind] = (judge_upgrade(self._side.sweep.start.case, Judge(suite, self._judge.classifier)),)
        elif kind not in self._judged:
            sweep, needs_time = self._side.sweep, partial(needs_run, self._judge)
            sweep.set_tolerance(self._judge.suite.error_tolerance)
            failures = [failure for key, failure in self._side.failures.items() if key.kind == kind]
            damages = sweep.cover(failures, self._budget, needs_time, decides_verdict=False)
            judged = judge_damages(self._judge, damages)
            fails = any(judgement.fails for failure in judged for judgement in failure.judgements)
            if kind is Disruption.NODE and not fails:
                judged += self._judge_other_orders(failures)
            self._judged[kind] = judged
        return self._judged[kind]

    def _judge_other_orders(self, nodes: Iterable[Failure]) -> tuple[JudgedFailure, ...]:
        """Judge what other scheduling orders take down, or keep down for longer."""
        judge = self._judge
        if not judge.suite.relaxes:
            return ()
        orders = compare_orders(self._side.sweep, nodes, self._budget, judge)
        worst = judge_damages(judge, orders.worst.values())
        return *worst, *judge_orders(judge, orders.at_risk, orders.uncompared)

    def observe(self, target: Target) -> dict[str, Observation]:
        """Return the worst impact on each object that *target* bounds. The cluster stands for what is not known."""
        if target.measure == WRITES_LOST:
            return self._observe_lost_writes(target)
        failures, worst = self.judge_failures(target.failure), dict[str, Observation]()
        already_down = JudgedFailure("", None, self._judge.judge(self._current_outages, target.failure))
        for failure in (already_down, *failures):
            bounded = [judgement for judgement in failure.judgements if is_bounded(self._judge, judgement, target)]
            unaccepted = {judgement.impact.object for judgement in bounded if not judgement.exception}
            for judgement in bounded:
                impact, observation = judgement.impact, observe_judgement(self._judge, judgement, failure)
                name = f"data of {impact.name}" if judgement.loses_data else impact.name
                if not (is_route(impact) and impact.dependency in unaccepted):
                    worst[name] = max(worst.get(name, observation), observation, key=partial(_rank, target))
        if target.failure is Disruption.DRAIN and failures[0].is_incomplete:
            worst[CLUSTER] = Observation(math.inf, f"no outcome of {failures[0].name}", is_known=False)
        elif not failures:
            worst[CLUSTER] = Observation(math.inf, f"the input has no {target.failure}s", is_known=False)
        elif any(failure.is_incomplete for failure in failures) or self._side.state.cluster.pods_of_absent_nodes:
            worst[CLUSTER] = Observation(math.inf, "not every failure could be simulated", is_known=False)
        return worst

    def observe_services(self, pattern: str) -> dict[str, Observation]:
        """Return the longest outage after a node failure of each Service that matches *pattern*, without a target."""
        worst = dict[str, Observation]()
        for failure in self.judge_failures(Disruption.NODE):
            for judgement in failure.judgements:
                impact, observation = judgement.impact, observe_judgement(self._judge, judgement, failure)
                if impact.is_down and impact.object.kind == SERVICE and fnmatchcase(impact.name, pattern):
                    worst[impact.name] = max(worst.get(impact.name, NO_OUTAGE), observation, key=lambda o: o.value)
        return worst

    def _observe_lost_writes(self, target: Target) -> dict[str, Observation]:
        """Return how far back each store that *target* matches loses writes with the disk of one node."""
        worst = dict[str, Observation]()
        for judgement in (judgement for loss in judge_disks(self._judge) for judgement in loss.judgements):
            impact = judgement.impact
            if target not in self._judge.find_targets(impact.object, target.failure, WRITES_LOST):
                continue
            observation = _observe_writes(judgement)
            worst[impact.name] = max(worst.get(impact.name, observation), observation, key=partial(_rank, target))
        return worst

    @cached_property
    def _current_outages(self) -> list[Impact]:
        services = (object_ref(name, SERVICE) for name in find_unready_services(self._side.state))
        return [Impact(service, Effect.DOWN, downtime_s=math.inf, is_preexisting=True) for service in services]


def is_bounded(judge: Judge, judgement: Judgement, target: Target) -> bool:
    """Return True if *target* applies to *judgement*, even if a tighter one decides it."""
    impact = judgement.impact
    if judgement.target is None or (impact.is_preexisting and judgement.status is Status.UNTARGETED):
        return False
    is_measured = judgement.target.measure == target.measure and (target.relaxes or impact.effect is Effect.DOWN)
    matches = judge.find_targets(impact.object, target.failure, target.measure) if is_measured else ()
    return judgement.target == target or target in matches


def observe_judgement(
    judge: Judge, judgement: Judgement, failure: JudgedFailure, *, names_node: bool = True
) -> Observation:
    """Describe one of the judgements that *judge* has passed on *failure*. Unless it *names_node*, any node fails."""
    if judgement.target and judgement.target.measure == WRITES_LOST:
        return _observe_writes(judgement)
    impact, downtime_s = judgement.impact, judgement.downtime_s
    workloads = tuple(judge.applications.workloads(impact.object))
    if failure.kind is None or (impact.is_preexisting and impact.is_certain and not failure.name):
        return Observation(downtime_s or math.inf, "down even without a failure", workloads, judgement)
    if not failure.name:
        return Observation(math.inf, brief_text(impact.reason), workloads, judgement)
    key = FailureKey(failure.kind, failure.name)
    is_arbitrary = failure.kind is Disruption.NODE and not names_node
    event = f"without {key.label}"
    if is_arbitrary or has_assumed_nodes(judge.classifier.state.cluster):
        event = f"without one {key.kind}"
    if failure.kind is Disruption.DRAIN:
        event = "while nodes are drained"
    elif failure.kind is Disruption.ROLLOUT:
        event = "during the rollout"
    if judgement.loses_data:
        return Observation(math.inf, f"lost {event}", workloads, judgement, key)
    if is_race(impact):
        return Observation(math.inf, f"down {event} in some scheduling orders", workloads, judgement, key)
    if downtime_s is None:
        text = f"down for an unknown time {event}"
        return Observation(math.inf, text, workloads, judgement, key, is_known=impact.outage is not None)
    text = f"{format_downtime(downtime_s)} {event}"
    if judgement.unknown_start and judgement.fails:
        text = f"{text}, plus its start time" if downtime_s else f"may fail {event}"
        text = f"{text} ({judgement.unknown_start.cause})"
        return Observation(downtime_s + ASSUMED_START_S, text, workloads, judgement, key)
    if judgement.start_within_s is not None:
        limit = f"if new pods listen within {human_duration(round(judgement.start_within_s))}"
        text = f"{text}; met {limit}" if downtime_s else f"met {limit}"
    if impact.is_overload:
        return Observation(downtime_s, f"overloaded {text}", workloads, judgement, key)
    guess = _find_guess(impact, failure)
    if guess:
        client = "it" if guess is impact else guess.name
        text = f"{text}, if {client} needs {guess.dependency}"
    return Observation(downtime_s, text, workloads, judgement, key, guess=guess)


def _find_guess(impact: Impact, failure: JudgedFailure) -> Impact | None:
    """Return the impact whose dependency makes *impact* uncertain, if any. A host certainly needs its backend."""
    if impact.is_certain or not impact.dependency:
        return None
    if not is_route(impact):
        return impact
    for judgement in failure.judgements:
        backend = judgement.impact
        if (backend.object, backend.effect) == (impact.dependency, impact.effect) and backend.dependency:
            return backend
    return None


def _observe_writes(judgement: Judgement) -> Observation:
    impact = judgement.impact
    lost_s = impact.payload_as(StoreLoss).recovery.lost_s
    if lost_s is None:
        lost_s, text = math.inf, "no copy of its data is declared"
    else:
        text = f"loses {'all' if lost_s == math.inf else human_duration(lost_s)} of its writes with one disk"
    return Observation(lost_s, text, (impact.vertex,), judgement)


def _rank(target: Target, observation: Observation) -> tuple[bool, bool, bool, float]:
    """Return a key that is largest for a measured, certain violation of *target* that no exception accepts."""
    assert observation.judgement is not None
    fails = observation.judgement.fails and not target.allows(observation.value)
    is_violated = fails and observation.judgement.status is Status.VIOLATED
    return fails, is_violated, observation.is_known, observation.value
