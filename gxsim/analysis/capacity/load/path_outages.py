"""Find the node and zone failures that stop a request path until repair. No load factor describes those.

The factors leave out a failure that stops a path or locks out all users. If only some users lose their entry node, the
factors count the others. If the calls to the stopped step are only inferred or traced, they include the failure.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from gxsim.analysis.base.runs.failures import Failure
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.capacity.load.load_result import PathOutage
from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.targets.applications import Applications
from gxsim.analysis.fit.utilisation.meter import LoadMeter
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.dependencies import DEGRADES
from gxsim.simulation.dependencies.graph import CHANNEL, PATH, Vertex
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.simulation.dependencies.root_cause import RootCauseFinder


class _Need(NamedTuple):
    """Requests on ``path`` fail, or may fail, while ``vertex`` is down."""

    path: str
    vertex: Vertex
    is_certain: bool


class DownPaths(NamedTuple):
    """The ``names`` of the paths that fail with all nodes up, their root ``causes``, and whether no other works."""

    names: Sequence[str] = ()
    causes: Sequence[ObjectRef] = ()
    is_total: bool = False


class PathOutageFinder:
    """Simulates the failures that harm one of *paths* on the dependency graph, to see whether it recovers.

    ``skipped`` collects those that are beyond the *budget*, although their pods may not be replaced.
    """

    def __init__(self, start: SimulationStart, meter: LoadMeter, paths: Sequence[str], budget: WorkBudget):
        self._sweep, self._meter, self._paths, self._budget = FailureSweep(start), meter, paths, budget
        self.skipped: list[Failure] = []

    @property
    def damages(self) -> Mapping[Failure, Damage]:
        """The outcomes of the failures that were simulated so far."""
        return self._sweep.simulated

    def find(self, failures: Sequence[Failure]) -> list[PathOutage]:
        """Return the outages that *failures* cause, worst first."""
        sweep, screen, budget = self._sweep, self._sweep.screen, self._budget
        needed = {need.vertex for need in self._needs}
        harmful = [failure for failure in failures if not needed.isdisjoint(screen.impact(failure.nodes).broken)]
        suspects = [failure for failure in harmful if self._may_stay_down(failure)]
        sweep.evaluate_all(sweep.select_affordable(suspects, budget.remaining_for_verdict / 2), budget)
        sweep.evaluate_all(sweep.select_affordable(harmful, budget.remaining), budget)
        self.skipped += (failure for failure in suspects if failure not in sweep.simulated)
        outages = (self._find_outage(failure) or self._find_lockout(failure) for failure in failures)
        return sorted(
            filter(None, outages), key=lambda outage: (not outage.stops_paths, not outage.is_total, -len(outage.paths))
        )

    def find_down_paths(self) -> DownPaths:
        """Return the paths that fail with all nodes up."""
        baseline = self._sweep.baseline
        paths = (Vertex(PATH, "", name) for name in self._paths if name not in self._working_paths)
        down = [path for path in paths if path in baseline.graph.vertices]
        chains = (RootCauseFinder(baseline).chain(path, self._sweep.begin_s) for path in down)
        causes = sorted({ObjectRef(*chain[-1].vertex) for chain in chains})
        return DownPaths([path.name for path in down], causes, is_total=len(down) == len(self._paths))

    def _may_stay_down(self, failure: Failure) -> bool:
        screen, nodes = self._sweep.screen, failure.nodes
        return bool(screen.find_stuck(nodes)) or not screen.all_pods_fit(nodes) or screen.may_hide_outages(nodes)

    @cached_property
    def _needs(self) -> list[_Need]:
        return [need for path in self._paths for need in self._list_needs(path)]

    def _list_needs(self, path: str) -> Iterator[_Need]:
        """Yield the path itself, its ledgers, and the steps that only some requests need, such as behind a cache."""
        vertex = Vertex(PATH, "", path)
        yield _Need(path, vertex, is_certain=True)
        for edge in self._sweep.baseline.graph.direct_dependencies(vertex):
            station = self._meter.model.find_station(edge.target.key)
            has_fallback = bool(edge.group) or (station is not None and station.passed_over)
            if edge.target.kind == CHANNEL or (edge.kind == DEGRADES and not has_fallback):
                yield _Need(path, edge.target, edge.is_certain)

    def _find_outage(self, failure: Failure) -> PathOutage | None:
        damage = self._sweep.simulated.get(failure)
        lasting = {
            impact.vertex: impact
            for impact in (damage.impacts if damage else ())
            if impact.effect in (Effect.DOWN, Effect.AT_RISK) and impact.is_permanent
        }
        unmet = [need for need in self._needs if need.vertex in lasting]
        if not unmet:
            return None
        certain = [need for need in unmet if need.is_certain and lasting[need.vertex].effect is Effect.DOWN]
        causes = tuple(sorted({lasting[need.vertex].root_object for need in certain or unmet}))
        applications = Applications(self._sweep.classifier)
        return PathOutage(
            failure=failure,
            paths=tuple(dict.fromkeys(need.path for need in certain or unmet)),
            causes=causes,
            workloads=frozenset(ObjectRef(*vertex) for cause in causes for vertex in applications.workloads(cause)),
            reason=next((impact.reason for impact in lasting.values() if impact.object == causes[0]), ""),
            is_certain=bool(certain),
            is_total=sum(need.vertex.kind == PATH for need in certain) >= max(len(self._working_paths), 1),
        )

    @cached_property
    def _working_paths(self) -> set[str]:
        """The paths that serve requests without a failure."""
        baseline = self._sweep.baseline
        paths = (path for path in baseline.graph.vertices_by_kind(PATH) if path.name in self._paths)
        return {path.name for path in paths if baseline.states.overall(path).at(self._sweep.begin_s) != FAILS}

    def _find_lockout(self, failure: Failure) -> PathOutage | None:
        """Return the outage of the users who enter through a failed node, if nothing moves them to another."""
        meter = self._meter
        if meter.requests is None:
            return None
        failed, populations = {meter.state.nodes[node].name for node in failure.nodes}, meter.model.populations
        locked_out = tuple(users.name for users in populations if meter.requests.find_entry(users, failed) is None)
        if not locked_out:
            return None
        is_total = len(locked_out) == len(populations)
        return PathOutage(failure=failure, paths=tuple(self._paths), locked_out=locked_out, is_total=is_total)
