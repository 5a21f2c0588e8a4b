"""The downtime of everything that a Suite can name, for a Scenario's ``unavailable``.

A pattern that matches a Service is measured from the table ``services``. This table serves all other patterns, such as
``users:emea``, ``app:shop``, a host or a workload. It counts what a Suite counts by default, except overloads.
The table ``pauses`` adds the time in which a Service keeps its ready endpoints but does not answer, as in a failover.
"""

import math
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from typing import Annotated

import numpy as np

from gxsim.analysis.failures.outage.detectors import detect_pauses
from gxsim.analysis.failures.outage.effects import Effect, FailedConnections, Meaning, Pauses
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.targets.applications import Applications
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import AnyTable, Row, Table, TableSchema
from gxsim.model.spec.expectation import Expectation
from gxsim.model.spec.suite import DEFAULT_ERROR_SHARE, UNAVAILABLE
from gxsim.simulation.dependencies.error_series import total_s
from gxsim.simulation.dependencies.graph import SERVICE, Vertex
from gxsim.simulation.results.services import SERVICES
from gxsim.util.kernels.uptime import NEVER, Windows, union_windows


class NamedDowntimeRow(Row, frozen=True):
    """The downtime of each object, under each name that a Suite has for it. Only built if an expectation reads it."""

    name: Annotated[str, "A name that a pattern can match, such as app:shop or users:emea"]
    kind: Annotated[str, "Kind of the object"]
    object: Annotated[str, "The Service, workload, host, quorum, channel, request path or user population"]
    downtime_s: Annotated[float | None, "Total time of its outages, failovers and failed connections; empty if unknown"]
    may_fail_s: Annotated[float, "Further time in which it may be down"]
    is_down_at_end: Annotated[bool, "True if it has not recovered when the run ends"]


DOWNTIMES = TableSchema.of(NamedDowntimeRow, "named_downtimes", given_by=("gxsim run",))
# Retries or queues may hide a part of these outages from the simulated requests. ``lose`` counts them in full.
SOFTENED_OUTAGES = (Effect.DELAYED, Effect.SOME_REQUESTS_FAIL, Effect.LOSES_MEMBER)


def reads_downtimes(expectation: Expectation, tables: Mapping[str, AnyTable]) -> bool:
    """Return True if *expectation* bounds the downtime of something other than the Services in *tables*."""
    if expectation.measure != UNAVAILABLE:
        return False
    return not any(fnmatchcase(row.service, expectation.argument) for row in SERVICES.read(tables))


def downtimes_table(
    impacts: Sequence[Impact], classifier: ImpactClassifier, horizon_s: float
) -> Table[NamedDowntimeRow]:
    """Build the table ``named_downtimes`` from the *impacts* on all namespaces, in a run that ends at *horizon_s*."""
    applications = Applications(classifier)
    by_name = defaultdict[tuple[str, ObjectRef], list[Impact]](list)
    for ref in applications.objects:
        for name in applications.affected_names(ref):
            by_name[name, ref] = []
    for impact in filter(_is_downtime, impacts):
        for name in _list_affected_names(impact, applications):
            by_name[name, impact.object].append(impact)

    unsimulated = {*applications.unseen, *_find_hosts_without_pods(classifier)}
    rows = []
    for (name, ref), harms in sorted(by_name.items()):
        certain = [impact for impact in harms if impact.is_certain]
        downtime_s = _total_downtime_s(certain, horizon_s)
        possible = [*harms, *(risk for impact in harms for risk in impact.extensions if _is_downtime(risk))]
        is_known = ref not in unsimulated and all(impact.downtimes_s for impact in certain)
        rows.append(
            NamedDowntimeRow(
                name=name,
                kind=ref.kind,
                object=str(ref),
                downtime_s=downtime_s if is_known else None,
                may_fail_s=_total_downtime_s(possible, horizon_s) - downtime_s,
                is_down_at_end=any(math.inf in impact.downtimes_s for impact in certain),
            )
        )
    return DOWNTIMES.build(rows)


def _is_downtime(impact: Impact) -> bool:
    if impact.effect in SOFTENED_OUTAGES:
        return impact.outage is not None and impact.outage.is_certain
    return impact.counts_as in (Meaning.DOWNTIME, Meaning.POSSIBLE_DOWNTIME)


def _list_affected_names(impact: Impact, applications: Applications) -> list[str]:
    """List the names whose downtime includes *impact*."""
    if impact.effect is Effect.LOSES_MEMBER:  # its application carries on
        return [impact.name, *(workload.key for workload in applications.workloads(impact.object))]
    return applications.affected_names(impact.object)


def _find_hosts_without_pods(classifier: ImpactClassifier) -> Iterator[ObjectRef]:
    """Yield the hosts that lead to no simulated workload, so that no outage can show."""
    for host in classifier.hosts:
        routes = classifier.routes_by_host.get(host, ())
        if not any(classifier.graph.backends.get(route.backend) for route in routes):
            yield host


def _total_downtime_s(impacts: Sequence[Impact], horizon_s: float) -> float:
    """Return the time that the *impacts* on one object cover. A range counts by its worse end."""
    if not impacts:
        return 0.0
    covered_s = total_s(union_windows([_find_windows(impact).clip(0, horizon_s) for impact in impacts]))
    durations_s = [time_s for impact in impacts for time_s in impact.downtimes_s if time_s < math.inf]
    return max([covered_s, *durations_s])


def _find_windows(impact: Impact) -> Windows:
    """Return the periods in which *impact* keeps its object down, as far as they are known."""
    if isinstance(impact.payload, FailedConnections):
        return impact.payload.series.windows(DEFAULT_ERROR_SHARE)
    if isinstance(impact.payload, Pauses) and impact.payload.starts_s and impact.downtime_s:
        return np.array([(start_s, start_s + impact.downtime_s) for start_s in impact.payload.starts_s])
    if impact.outage:
        return np.array([(interval.from_s, interval.to_s) for interval in impact.outage.intervals])
    return NEVER


class ServicePauseRow(Row, frozen=True):
    """Services that stop answering although they have ready endpoints, as in a failover. Only if there are any."""

    service: Annotated[str, "Namespace and name of the Service"]
    paused_s: Annotated[float, "Total length of its pauses, without the time in which it is down anyway"]


PAUSES = TableSchema.of(ServicePauseRow, "pauses", given_by=("gxsim run",))


def pauses_table(run: ObservedRun) -> Table[ServicePauseRow]:
    """Build the table ``pauses``. A pause that rests on an inferred dependency is left out, like time at risk."""
    pauses = defaultdict[Vertex, list[tuple[float, float]]](list)
    for impact in detect_pauses(run):
        if impact.object.kind == SERVICE and impact.is_certain and impact.downtime_s:
            starts_s = impact.payload.starts_s if isinstance(impact.payload, Pauses) else ()
            for start_s in starts_s or (run.from_s,):
                pauses[impact.vertex].append((start_s, start_s + impact.downtime_s))

    rows = []
    for service, periods in sorted(pauses.items()):
        outages = (outage for outage in run.outages if outage.vertex == service and outage.is_certain)
        down = [(interval.from_s, interval.to_s) for outage in outages for interval in outage.intervals]
        rows.append(ServicePauseRow(service=service.key, paused_s=_covered_s([*periods, *down]) - _covered_s(down)))
    return PAUSES.build(rows)


def _covered_s(periods: list[tuple[float, float]]) -> float:
    """Return the time that *periods* cover. Overlaps count once."""
    return total_s(union_windows([np.array(periods, float).reshape(-1, 2)]))
