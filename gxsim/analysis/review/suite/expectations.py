"""Measure the expectations of a suite on a placed cluster: downtime after a node failure, quorum, score and metrics."""

from collections.abc import Collection, Iterator, Mapping
from fnmatch import fnmatchcase
from functools import cached_property
from math import inf
from typing import NamedTuple

from gxsim.analysis.core.failures import FailureKey
from gxsim.analysis.core.reschedule import MAX_NODE_SETS
from gxsim.analysis.core.service_status import find_unready_services
from gxsim.analysis.headroom.quality import PlacementQuality, measure_quality, quorum_tolerance
from gxsim.analysis.placement.increments import PodIncrement
from gxsim.analysis.review.diff_rules.failure_domains import NODE
from gxsim.analysis.review.diff_rules.failures import (
    SMALL_CLUSTER_PODS,
    FailureSimulations,
    OutageKey,
    count_affordable_failures,
)
from gxsim.analysis.review.findings import CLUSTER, Key
from gxsim.analysis.survive.score import Score, compute_score, format_score
from gxsim.loader.files.fields import suggest_name
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.spec.expectation import Expectation
from gxsim.model.spec.suite import SCORE, SERVICE_METRICS, SERVICE_SCORE, TOLERATES, UNAVAILABLE
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import Graph, service_vertex
from gxsim.simulation.dependencies.outages import OutageKind
from gxsim.util.progress import SIMULATE, step
from gxsim.util.units import counted, human_duration

RULE = "expectation"


class Observation(NamedTuple):
    """The *value* of a metric for one object, and its *text*. *workloads* own the object's pods."""

    value: float
    text: str
    workloads: tuple[Key, ...] = ()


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

    If there are more node failures than the limit, those of the workloads in *first* are simulated, and ``notes`` says
    so. *known* are precomputed placement metrics. Without them, headroom is counted in *typical* pods.
    """

    def __init__(
        self,
        simulations: FailureSimulations,
        *,
        first: Collection[Key] = (),
        known: PlacementQuality | None = None,
        typical: PodIncrement | None = None,
        max_failures: int | None = None,
    ):
        self.simulations, self.state, self.model = (
            simulations,
            simulations.side.state,
            simulations.side.placed.case.model,
        )
        self.first, self.known, self.pods = first, known, int(self.state.pod_active.sum())
        self.max_failures = count_affordable_failures(self.state) if max_failures is None else max(1, max_failures)
        self.typical, self.notes = typical, list[Note]()

    def matching_objects(self, expectation: Expectation) -> list[str]:
        """List the names of the objects that *expectation* matches."""
        return [name for name in self._names(expectation) if fnmatchcase(name, expectation.argument or name)]

    def explain_no_match(self, expectation: Expectation) -> str:
        """Explain why *expectation* matches nothing, suggesting the nearest name."""
        if expectation.measure in (SCORE, SERVICE_SCORE) and self.score.why_none:
            return f"there is no score: {self.score.why_none}"
        noun = "Service" if expectation.measure in SERVICE_METRICS else "consensus group"
        return f"no {noun} matches; {suggest_name(expectation.argument, self._names(expectation))}"

    def observe(self, expectation: Expectation) -> dict[str, Observation]:
        """Measure the metric of *expectation* for each object that it matches."""
        names = self.matching_objects(expectation)
        if expectation.measure == UNAVAILABLE:
            return dict(self._outages(names, expectation))
        if expectation.measure == TOLERATES:
            return {name: Observation(self._tolerances[name], str(self._tolerances[name])) for name in names}
        if expectation.measure in (SCORE, SERVICE_SCORE):
            return {name: self._scores[name] for name in names}
        self.known = self.known or measure_quality(
            self.simulations.side.placed, self.typical, max_failures=MAX_NODE_SETS
        )
        value = self.known.metrics[expectation.measure]
        return {CLUSTER: Observation(value, f"{value:.1f}%" if "percent" in expectation.measure else f"{value:g}")}

    def _names(self, expectation: Expectation) -> list[str]:
        """List all objects that have the metric of *expectation*: Services, consensus groups or the cluster."""
        if expectation.measure == UNAVAILABLE:
            return sorted(service.key for service in self.state.cluster.services)
        if expectation.measure in (SCORE, SERVICE_SCORE):
            return sorted(name for name in self._scores if (name == CLUSTER) == (expectation.measure == SCORE))
        return sorted(self._tolerances) if expectation.measure == TOLERATES else [CLUSTER]

    @cached_property
    def score(self) -> Score:
        """The score of ``gxsim survive``, computed regardless of the size of the cluster."""
        return compute_score(self.simulations.start)

    @cached_property
    def _scores(self) -> dict[str, Observation]:
        """The score of each Service and of the cluster; empty if there is no score."""

        def observed(percent: float, outages: int, workloads: tuple[Key, ...] = ()) -> Observation:
            counts = f"{counted(outages, 'outage')} in {self.score.failures} failures"
            return Observation(percent, f"{format_score(percent)} ({counts})", workloads)

        if self.score.percent is None:
            return {}
        return {CLUSTER: observed(self.score.percent, self.score.outages)} | {
            row["service"]: observed(row["score_percent"], row["outages"], self._workloads(row["service"]))
            for row in self.score.services.rows()
        }

    @cached_property
    def _tolerances(self) -> dict[str, int]:
        """The quorum failure tolerance of each consensus group, by name."""
        return dict(quorum_tolerance(self.state, self.model))

    @cached_property
    def _graph(self) -> Graph:
        return get_graph(self.state, self.model)

    def _outages(self, services: list[str], expectation: Expectation) -> Iterator[tuple[str, Observation]]:
        """Yield each of *services* with its longest downtime after a single node failure."""
        domains, down = self._nodes_to_fail(services), set(find_unready_services(self.state))
        with step(SIMULATE, "losses") as progress:
            for done, domain in enumerate(domains[: self.max_failures]):
                progress.advance(done, len(domains[: self.max_failures]))
                self.simulations.simulate(domain)
        if domains[self.max_failures :]:
            reason = f"only {self.max_failures} of {len(domains)} relevant node failures are simulated"
            self.notes.append(Note(category=ASSUMED, subject=expectation.text, reason=reason, first=True))
        for name in services:
            if name in down:
                yield name, Observation(inf, "down even without a failure", self._workloads(name))
            elif outage := self.simulations.worst.get((OutageKey(OutageKind.SERVICE, name), NODE)):
                duration = "until repaired" if outage.duration_s == inf else human_duration(outage.duration_s)
                yield name, Observation(outage.duration_s, f"{duration} without {outage.domain.name}", outage.workloads)
            else:
                yield name, Observation(0.0, "no outage")

    def _workloads(self, service: str) -> tuple[Key, ...]:
        return tuple(self._graph.backends.get(service_vertex(service), ()))

    def _nodes_to_fail(self, services: list[str]) -> list[FailureKey]:
        """List the nodes whose failure may take down *services*, most likely first.

        These run all pods, or half the voters, of a workload that the Services depend on. In a small cluster all nodes
        count.
        """
        needed = {vertex for name in services for vertex in self._graph.serving_closure(service_vertex(name))}
        shares, priority_shares = (
            self.simulations.max_shares(needed),
            self.simulations.max_shares(needed.intersection(self.first)),
        )
        domains = self.simulations.domains if self.pods <= SMALL_CLUSTER_PODS and services else shares
        nodes = (domain for domain in domains if domain.kind == NODE)
        return sorted(nodes, key=lambda domain: (-priority_shares.get(domain, 0.0), -shares.get(domain, 0.0), domain))
