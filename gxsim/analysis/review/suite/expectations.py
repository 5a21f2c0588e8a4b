"""What ``expect:`` of a suite measures on a placed cluster: outages by the worst loss of one node, and figures."""

from collections.abc import Collection, Iterator, Mapping
from fnmatch import fnmatchcase
from functools import cached_property
from math import inf
from typing import NamedTuple

from gxsim.analysis.core.failures import FailureKey
from gxsim.analysis.core.input_summary import unready_services
from gxsim.analysis.core.reschedule import MOST_LOSSES
from gxsim.analysis.headroom.quality import FIGURES, Quality, quality, quorum_tolerance
from gxsim.analysis.placement.increments import OnePod
from gxsim.analysis.review.diff_rules.loss import BUDGET, SMALL_PODS, Losses, Subject
from gxsim.analysis.review.diff_rules.loss_areas import NODE
from gxsim.analysis.review.findings import CLUSTER, Key
from gxsim.analysis.survive.score import Score, score_of, score_text
from gxsim.loader.files.fields import unknown_name
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.spec.expectation import Expectation
from gxsim.simulation.dependencies.build import graph_of
from gxsim.simulation.dependencies.graph import Graph, service_vertex
from gxsim.simulation.dependencies.outages import OutageKind
from gxsim.util.progress import SIMULATE, step
from gxsim.util.units import counted, human_duration

RULE = "expectation"
UNAVAILABLE, TOLERATES = "unavailable", "tolerates_nodes"
SCORE, SERVICE_SCORE = "score", "service_score"
OF_SERVICES = (UNAVAILABLE, SERVICE_SCORE)
MEASURES = {
    UNAVAILABLE: (True, "duration", "longest downtime of a matching Service after one node fails"),
    TOLERATES: (True, "count", "node failures that a matching consensus group always tolerates"),
    SCORE: (False, "percent", "the score of gxsim survive"),
    SERVICE_SCORE: (True, "percent", "the score of a matching Service"),
    **{name: (False, "percent" if "percent" in name else "count", title) for name, (_, title) in FIGURES.items()},
}


class Observed(NamedTuple):
    """The *value* of a measure for one object, and the same as *text*; *workloads* have the object's pods."""

    value: float
    text: str
    workloads: tuple[Key, ...] = ()


Named = tuple[str, Observed]


def read_expectation(text: str) -> Expectation:
    """An entry of ``expect``; raises ValueError."""
    return Expectation.parse(text, MEASURES)


def badness(expectation: Expectation, value: float) -> float:
    """A number that is the larger, the further *value* is on the wrong side of *expectation*."""
    if expectation.comparison in ("==", "!="):
        return abs(value - float(expectation.value)) * (1 if expectation.comparison == "==" else -1)
    return value if "<" in expectation.comparison else -value


def ranked(expectation: Expectation, observed: Mapping[str, Observed]) -> tuple[list[Named], list[Named]]:
    """The *observed* objects, the worst for *expectation* first, and those of them with which it does not hold."""
    ordered = sorted(observed.items(), key=lambda item: -badness(expectation, item[1].value))
    return ordered, [(name, one) for name, one in ordered if not expectation.holds(one.value)]


class Observer:
    """Measures the side of *losses*, each thing once; ``notes`` say where not all losses were played.

    Of too many losses, those with pods of the workloads in *first* are played. *known* are its figures, if any;
    else headroom is counted in *typical* pods.
    """

    def __init__(
        self,
        losses: Losses,
        *,
        first: Collection[Key] = (),
        known: Quality | None = None,
        typical: OnePod | None = None,
        most: int | None = None,
    ):
        self.losses, self.state, self.model = losses, losses.side.state, losses.side.placed.case.model
        self.first, self.known, self.pods = first, known, int(self.state.pod_active.sum())
        self.most = BUDGET.limit(self.state) if most is None else max(1, most)
        self.typical, self.notes = typical, list[Note]()

    def objects(self, expectation: Expectation) -> list[str]:
        """The names of the objects that *expectation* is about."""
        return [name for name in self._names(expectation) if fnmatchcase(name, expectation.argument or name)]

    def why_no_object(self, expectation: Expectation) -> str:
        """That *expectation* is about nothing, and the nearest name."""
        if expectation.measure in (SCORE, SERVICE_SCORE) and self.score.why_none:
            return f"there is no score: {self.score.why_none}"
        noun = "Service" if expectation.measure in OF_SERVICES else "consensus group"
        return f"no {noun} matches; {unknown_name(expectation.argument, self._names(expectation))}"

    def observe(self, expectation: Expectation) -> dict[str, Observed]:
        """The measure of *expectation* for each of its objects."""
        names = self.objects(expectation)
        if expectation.measure == UNAVAILABLE:
            return dict(self._outages(names, expectation))
        if expectation.measure == TOLERATES:
            return {name: Observed(self._tolerances[name], str(self._tolerances[name])) for name in names}
        if expectation.measure in (SCORE, SERVICE_SCORE):
            return {name: self._scores[name] for name in names}
        self.known = self.known or quality(self.losses.side.placed, self.typical, most_losses=MOST_LOSSES)
        value = self.known.figures[expectation.measure]
        return {CLUSTER: Observed(value, f"{value:.1f}%" if "percent" in expectation.measure else f"{value:g}")}

    def _names(self, expectation: Expectation) -> list[str]:
        if expectation.measure == UNAVAILABLE:
            return sorted(service.key for service in self.state.cluster.services)
        if expectation.measure in (SCORE, SERVICE_SCORE):
            return sorted(name for name in self._scores if (name == CLUSTER) == (expectation.measure == SCORE))
        return sorted(self._tolerances) if expectation.measure == TOLERATES else [CLUSTER]

    @cached_property
    def score(self) -> Score:
        """That of ``survive``, however large the cluster is."""
        return score_of(self.losses.start)

    @cached_property
    def _scores(self) -> dict[str, Observed]:
        """Of each Service, and of the cluster."""

        def observed(percent: float, outages: int, workloads: tuple[Key, ...] = ()) -> Observed:
            counts = f"{counted(outages, 'outage')} in {self.score.failures} failures"
            return Observed(percent, f"{score_text(percent)} ({counts})", workloads)

        if self.score.percent is None:
            return {}
        return {CLUSTER: observed(self.score.percent, self.score.outages)} | {
            row["service"]: observed(row["score_percent"], row["outages"], self._workloads(row["service"]))
            for row in self.score.services.rows()
        }

    @cached_property
    def _tolerances(self) -> dict[str, int]:
        return dict(quorum_tolerance(self.state, self.model))

    @cached_property
    def _graph(self) -> Graph:
        return graph_of(self.state, self.model)

    def _outages(self, services: list[str], expectation: Expectation) -> Iterator[tuple[str, Observed]]:
        areas, down = self._nodes_to_lose(services), set(unready_services(self.state))
        with step(SIMULATE, "losses") as progress:
            for done, area in enumerate(areas[: self.most]):
                progress.advance(done, len(areas[: self.most]))
                self.losses.play(area)
        if areas[self.most :]:
            reason = f"only {self.most} of {len(areas)} relevant node failures are simulated"
            self.notes.append(Note(category=ASSUMED, subject=expectation.text, reason=reason, first=True))
        for name in services:
            if name in down:
                yield name, Observed(inf, "down even without a failure", self._workloads(name))
            elif stop := self.losses.worst.get((Subject(OutageKind.SERVICE, name), NODE)):
                lasting = "until repaired" if stop.lasts_s == inf else human_duration(stop.lasts_s)
                yield name, Observed(stop.lasts_s, f"{lasting} without {stop.area.name}", stop.workloads)
            else:
                yield name, Observed(0.0, "no outage")

    def _workloads(self, service: str) -> tuple[Key, ...]:
        return tuple(self._graph.backends.get(service_vertex(service), ()))

    def _nodes_to_lose(self, services: list[str]) -> list[FailureKey]:
        """Those with all pods, or half of the voters, of a workload that *services* need; in a small cluster, all."""
        needed = {vertex for name in services for vertex in self._graph.below(service_vertex(name))}
        shares, own = self.losses.shares(needed), self.losses.shares(needed.intersection(self.first))
        areas = self.losses.areas if self.pods <= SMALL_PODS and services else shares
        nodes = (area for area in areas if area.kind == NODE)
        return sorted(nodes, key=lambda area: (-own.get(area, 0.0), -shares.get(area, 0.0), area))
