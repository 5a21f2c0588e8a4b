"""Run the detectors that ``effects.py`` declares. They turn a run and its baseline into impacts.

The short ones are defined here too.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import cache
from pkgutil import resolve_name
from typing import Any

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.failures.outage.channel_stalls import with_channel_stalls
from gxsim.analysis.failures.outage.effects import Effect, Meaning
from gxsim.analysis.failures.outage.failure_screen import FailureScreen
from gxsim.analysis.failures.outage.find_impacts import denial_impact, outage_impacts
from gxsim.analysis.failures.outage.impact import Impact, object_ref
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.outage_reasons import find_endpoint_losses, find_uncertain_recoveries
from gxsim.analysis.failures.outage.overloads import overload_impacts
from gxsim.analysis.failures.outage.simulated_failure import SimulatedFailure
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Table
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.dependencies.graph import (
    GROUP,
    NODE,
    SERVICE,
)
from gxsim.simulation.dependencies.propagation import DEGRADED, is_selector
from gxsim.simulation.dependencies.root_cause import RootCauseFinder
from gxsim.simulation.results.denied_connections import DeniedConnectionRow
lazy from gxsim.analysis.failures.outage.denied_connections import (
    denied_connections_table,
    identify_connection,
    later_denials_table,
)


def detect_outages(failure: SimulatedFailure) -> Iterator[Impact]:
    """Yield what the failure takes down or puts at risk, in all namespaces, and why it stays down."""
    losses, uncertain = failure.derive(find_endpoint_losses), find_uncertain_recoveries(failure)
    down = outage_impacts(failure.new_outages, failure.health)
    for impact in with_channel_stalls(down, failure.health, failure.from_s, failure.start.seed):
        if impact.is_down and impact.vertex in losses and not impact.dependency:
            impact = replace(impact, reason=losses[impact.vertex].why)
        yield replace(impact, downtime_s=None) if impact.is_down and impact.vertex in uncertain else impact


def detect_overloads(run: ObservedRun) -> Iterator[Impact]:
    """Yield the workloads that run out of CPU, memory, workers or connections, and the saturated channels."""
    return overload_impacts(
        run.start, run.timeline, run.from_s, baseline=lambda: run.baseline.timeline if run.baseline else None
    )


def detect_lost_dependencies(run: ObservedRun) -> Iterator[Impact]:
    """Yield the Services that stay up but lose an optional dependency."""
    health, causes = run.health, RootCauseFinder(run.health)
    down = {outage.vertex for outage in run.new_outages}
    for service in health.states.inheriting:
        if service in down or service.kind != SERVICE:
            continue
        times_s, states = health.states.from_dependencies(service)
        degraded_at_s = times_s[(states == DEGRADED) & (times_s >= run.from_s) & (times_s > 0)]
        chain = causes.chain(service, degraded_at_s[0]) if len(degraded_at_s) else ()
        lacking = [link.dependency.target for link in chain if link.dependency and not is_selector(link.dependency)]
        if not lacking or lacking[0].kind in (GROUP, NODE):  # it has only lost redundancy
            continue
        if health.graph.redundant_members.keys().isdisjoint(lacking):
            yield Impact(ObjectRef(*service), Effect.LOSES_DEPENDENCY, dependency=object_ref(lacking[0].key, SERVICE))


def detect_denied_connections(run: ObservedRun) -> Iterator[Impact]:
    """Yield the connections that NetworkPolicies newly deny."""
    denied = run.derive(find_new_denials)
    for link in denied.records() if denied else ():
        yield denial_impact(link, run.namespace)


def find_new_denials(run: ObservedRun) -> Table[DeniedConnectionRow] | None:
    """Tabulate the connections that NetworkPolicies deny in *run* but not in its baseline; None without policies."""
    if not run.health.denials:
        return None
    denied = later_denials_table(run)
    denied = denied.keep(lambda row: any(is_in_namespace(end, run.namespace) for end in (row.caller, row.target)))
    if not (len(denied) and run.baseline):
        return denied
    in_baseline = set(map(identify_connection, run.baseline.derive(_find_denials).records()))
    return denied.keep(lambda row: identify_connection(row) not in in_baseline)


def _find_denials(run: ObservedRun) -> Table[DeniedConnectionRow]:
    return denied_connections_table(run.case, run.health)[0]


def detect_impacts(failure: SimulatedFailure) -> list[Impact]:
    """Return what all detectors observe. ``find_impacts`` adds hosts, classes and order."""
    return _run_detectors(failure, Effect)


def detect_run(run: ObservedRun) -> list[Impact]:
    """Return the impacts of a drain or a Scenario, apart from its outages and missing pods."""
    return _run_detectors(run, (effect for effect in Effect if not effect.kind.needs_failure))


def detect_pauses(run: ObservedRun) -> list[Impact]:
    """Return the downtime in *run* during which the objects keep their ready endpoints, such as failovers."""
    effects = [effect for effect in Effect if effect.kind.counts_as is Meaning.DOWNTIME]
    impacts = _run_detectors(run, (effect for effect in effects if not effect.kind.needs_failure))
    return [impact for impact in impacts if impact.effect in effects]


def may_hide_effects(screen: FailureScreen, nodes: Nodes) -> bool:
    """Return False if a simulated failure of *nodes* would show no more of any effect than *screen* does."""
    tests = dict.fromkeys(effect.kind.may_occur for effect in Effect if effect.kind.detector)
    return "" in tests or any(load_function(name)(screen, nodes) for name in tests)


@cache
def load_function(name: str) -> Callable[..., Any]:
    """Return the function that an ``EffectKind`` names as ``module:function``."""
    function: Callable[..., Any] = resolve_name(f"{__package__}.{name}")
    return function


def _run_detectors(run: ObservedRun, effects: Iterable[Effect]) -> list[Impact]:
    impacts: list[Impact] = []
    for name in dict.fromkeys(effect.kind.detector for effect in effects if effect.kind.detector):
        impacts += load_function(name)(run)
    return impacts
