"""Measure the expectations of a suite on a placed cluster: downtime after a node failure, quorum, score and metrics."""

import math
from collections.abc import Mapping
from fnmatch import fnmatchcase
from functools import cached_property

from gxsim.analysis.capacity.copies.quality import PlacementQuality, measure_quality
from gxsim.analysis.failures.targets.judge import Judge, Status
from gxsim.analysis.fit.placement.increments import PodIncrement
from gxsim.analysis.fit.placement.reserves import measure_reserves, name_reserve_object
from gxsim.analysis.fit.sampling import MAX_NODE_SETS
from gxsim.commands.changes.review.base.change import ClusterView
from gxsim.commands.changes.review.findings import CLUSTER, Key
from gxsim.commands.changes.review.suite.downtimes import NO_OUTAGE, Downtimes, Observation
from gxsim.commands.failures.survive.score import Score, compute_score, format_score
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.node_pools.membership import find_pools
from gxsim.model.spec.expectation import Expectation
from gxsim.model.spec.suite import (
    ALL_PATHS,
    ANSWERED,
    POOL_METRICS,
    SCORE,
    SERVICE_METRICS,
    SERVICE_SCORE,
    TOLERATES,
    UNAVAILABLE,
    Disruption,
    is_objective,
    select_paths,
)
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.quorum_stores import quorum_tolerance
from gxsim.util.units import counted, listed
lazy from gxsim.analysis.questions.latency.objectives import ObjectiveMeter, ObjectiveResult

NamedObservation = tuple[str, Observation]


def badness(expectation: Expectation, value: float) -> float:
    """Return a number that grows as *value* moves further to the wrong side of *expectation*."""
    if expectation.comparison in ("==", "!="):
        return abs(value - float(expectation.value)) * (1 if expectation.comparison == "==" else -1)
    return value if "<" in expectation.comparison else -value


def rank_observations(
    expectation: Expectation, observed: Mapping[str, Observation]
) -> tuple[list[NamedObservation], list[NamedObservation]]:
    """Return all *observed* objects sorted worst first, and those of them that violate *expectation*."""
    ordered = sorted(observed.items(), key=lambda entry: -badness(expectation, entry[1].value))
    return ordered, [(name, observation) for name, observation in ordered if not expectation.holds(observation.value)]


class ExpectationEvaluator:
    """Measures expectations on one cluster, computing each value once.

    *known* are precomputed placement metrics. Without them, headroom is counted in *typical* pods.
    """

    def __init__(
        self,
        side: ClusterView,
        judge: Judge,
        *,
        known: PlacementQuality | None = None,
        typical: PodIncrement | None = None,
    ):
        self.side, self.state, self.model = side, side.state, side.placed.case.model
        self.judge, self.known, self.typical = judge, known, typical
        self.downtimes = Downtimes(side, judge)
        targets = (*judge.suite.targets, *judge.suite.rollout_targets, *filter(None, [judge.suite.default]))
        self._targets = {target.text: target for target in sorted(targets, key=lambda target: target.relaxes)}

    def matching_objects(self, expectation: Expectation) -> list[str]:
        """List the names of the objects that *expectation* matches. For a target, only Services are listed."""
        if expectation.measure in POOL_METRICS:
            return list(self._observe_pools(expectation))
        if is_objective(expectation):  # Without paths it is undecided, which is no error in the suite.
            paths = self._names(expectation)
            return [expectation.argument] if select_paths(expectation, paths) or not paths else []
        names = [name for name in self._names(expectation) if fnmatchcase(name, expectation.argument or name)]
        target = self._targets.get(expectation.text)
        if target is None or (names and expectation.measure == UNAVAILABLE):
            return names
        return [] if target in self.judge.unmatched_targets() else [target.pattern]

    def explain_no_match(self, expectation: Expectation) -> str:
        """Explain why *expectation* matches nothing, suggesting the nearest name."""
        if target := self._targets.get(expectation.text):
            return self.judge.explain_no_match(target)
        if expectation.measure in (SCORE, SERVICE_SCORE) and self.score.why_none:
            return f"there is no score: {self.score.why_none}"
        if expectation.measure in POOL_METRICS:
            return f"no pool matches; the pools are {listed([pool.name for pool in find_pools(self.state)], 8)}"
        if is_objective(expectation):
            return f"no path matches; {suggest_name(expectation.argument, [ALL_PATHS, *self._names(expectation)])}"
        noun = "Service" if expectation.measure in SERVICE_METRICS else "consensus group"
        return f"no {noun} matches; {suggest_name(expectation.argument, self._names(expectation))}"

    def observe(self, expectation: Expectation) -> dict[str, Observation]:
        """Measure the metric of *expectation* for each object that it matches. A cluster at rest has no rollout."""
        observed = self._measure(expectation)
        if expectation.ambiguity and not is_objective(expectation):  # the meter of objectives says so itself
            for name, observation in observed.items():
                if expectation.holds(observation.value):
                    text = f"{observation.text}, but {expectation.ambiguity}"
                    observed[name] = observation._replace(value=-math.inf, text=text, is_known=False)
        return observed

    def _measure(self, expectation: Expectation) -> dict[str, Observation]:
        if expectation.measure in POOL_METRICS:
            return self._observe_pools(expectation)
        names = self.matching_objects(expectation)
        if not names or expectation.failure == Disruption.ROLLOUT:
            return {}
        if is_objective(expectation):
            result = self._meter.judge(expectation)
            return {result.name: observe_objective(result)}
        if target := self._targets.get(expectation.text):
            unharmed = NO_OUTAGE if target.measure == UNAVAILABLE else Observation(0.0, "no lost writes")
            return dict.fromkeys(names, unharmed) | self.downtimes.observe(target)
        if expectation.measure == UNAVAILABLE:
            return dict.fromkeys(names, NO_OUTAGE) | self.downtimes.observe_services(expectation.argument)
        if expectation.measure == TOLERATES:
            return {name: Observation(self._tolerances[name], str(self._tolerances[name])) for name in names}
        if expectation.measure in (SCORE, SERVICE_SCORE):
            return {name: self._scores[name] for name in names}
        self.known = self.known or measure_quality(self.side.placed, self.typical, max_failures=MAX_NODE_SETS)
        value = self.known.metrics[expectation.measure]
        return {CLUSTER: Observation(value, f"{value:.1f}%" if "percent" in expectation.measure else f"{value:g}")}

    def _observe_pools(self, expectation: Expectation) -> dict[str, Observation]:
        """Measure the requested share of the cluster, or of each matching pool. A node group may be scaled to zero."""
        groups = (group.family for group in self.state.cluster.node_pools)
        empty = Observation(0.0, "no nodes")
        observed = {name_reserve_object(name): empty for name in groups if name == expectation.argument}
        for level in measure_reserves(self.state, [expectation]):
            value = level.percent if level.is_known else math.inf
            name = name_reserve_object(level.pool_name)
            observed[name] = Observation(
                value, level.describe(), is_known=level.is_known, group_objects=level.group_objects
            )
        return observed

    def _names(self, expectation: Expectation) -> list[str]:
        """List all objects that have the metric of *expectation*: Services, paths, consensus groups or the cluster."""
        if is_objective(expectation):
            return [path.name for path in self.model.paths if path.share]
        if expectation.measure == UNAVAILABLE:
            return sorted(service.key for service in self.state.cluster.services)
        if expectation.measure in (SCORE, SERVICE_SCORE):
            return sorted(name for name in self._scores if (name == CLUSTER) == (expectation.measure == SCORE))
        return sorted(self._tolerances) if expectation.measure == TOLERATES else [CLUSTER]

    @cached_property
    def _meter(self) -> ObjectiveMeter:

        return ObjectiveMeter(self.side.placed.case, self.state, exceptions=self.judge.exceptions)

    @cached_property
    def score(self) -> Score:
        """The score of ``gxsim survive``, computed regardless of the size of the cluster."""
        return compute_score(self.side.sweep.start)

    @cached_property
    def _scores(self) -> dict[str, Observation]:
        """The score of each Service and of the cluster; empty if there is no score."""

        def observed(percent: float, outages: int, workloads: tuple[Key, ...] = ()) -> Observation:
            counts = f"{counted(outages, 'outage')} in {self.score.failures} failures"
            return Observation(percent, f"{format_score(percent)} ({counts})", workloads)

        if self.score.percent is None:
            return {}
        return {CLUSTER: observed(self.score.percent, self.score.outages)} | {
            row.service: observed(row.score_percent, row.outages, self._workloads(row.service))
            for row in self.score.services.records()
        }

    @cached_property
    def _tolerances(self) -> dict[str, int]:
        """The quorum failure tolerance of each consensus group, by name."""
        return quorum_tolerance(self.state, self.model)

    def _workloads(self, service: str) -> tuple[Key, ...]:
        return tuple(self.side.classifier.graph.backends.get(service_vertex(service), ()))


def observe_objective(result: ObjectiveResult) -> Observation:
    """Return *result* with a value that satisfies its objective only if that is surely met."""
    objective = result.objective
    value = -math.inf if objective.measure == ANSWERED else math.inf
    if result.estimate and (result.status is Status.MET or not objective.holds(result.estimate.value)):
        value = result.estimate.value
    return Observation(value, result.describe(), is_known=result.status is not Status.UNDECIDED, objective=result)
