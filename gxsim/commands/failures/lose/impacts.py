"""Impacts that only ``lose`` reports: those of other seeds and scheduling orders, and flaws of the input."""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.outage.effects import Effect
from gxsim.analysis.outage.find_impacts import (
    find_impacts,
    judge_preexisting,
    other_run_impacts,
    race_impacts,
    with_order_shares,
)
from gxsim.analysis.outage.impact import WORKLOAD, Impact, object_ref
from gxsim.analysis.outage.impact_classes import ImpactClassifier
from gxsim.analysis.outage.ongoing_outages import is_foundation_outage, report_impact
from gxsim.analysis.state.reported_trouble import find_current_reports
from gxsim.commands.failures.lose.result import LossAnswer
from gxsim.model.base.object_ref import CLUSTER, ObjectRef
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, SERVICE
from gxsim.simulation.dependencies.outages import OutageKind
from gxsim.simulation.results import ranges
from gxsim.simulation.results.ranges import RangeRow

DOWNTIME_MEASURES = (ranges.UNAVAILABLE, ranges.NO_POD, ranges.NO_MAJORITY)


def with_impacts(result: LossAnswer, detected: Iterable[Impact], classifier: ImpactClassifier) -> LossAnswer:
    """Return *result* with the impacts that were *detected* in its first run, and those that its other runs add."""
    metrics = ranges.index_ranges(result.ranges)
    detected = judge_preexisting(detected, result.beginning.services, result.case.cluster, result.lost_s)
    observed = [_refine_outage(impact, metrics) for impact in detected]
    observed = [_with_incident(impact, classifier, result.lost_s) for impact in observed]
    reports = (report for report in find_current_reports(classifier.state) if report.is_foundation_down)
    observed += (report_impact(classifier.state, report) for report in reports)
    observed += [*_broken_input(result), *_unconfirmed(result), *race_impacts(result.races)]
    impacts = find_impacts(observed, classifier, result.namespace)
    return replace(result, impacts=with_order_shares(impacts, result.races))


def _with_incident(impact: Impact, classifier: ImpactClassifier, lost_s: float) -> Impact:
    """Let an outage that is under way count towards the verdict if all workloads suffer from it."""
    if impact.is_preexisting and (impact.vertex == CONTROL_PLANE or is_foundation_outage(impact, classifier, lost_s)):
        return replace(impact, is_incident=True)
    return impact


def _refine_outage(impact: Impact, metrics: Mapping[Sequence[str], RangeRow]) -> Impact:
    """Add to an outage its downtime in other runs, according to *metrics*."""
    outage = impact.outage
    if impact.is_preexisting:
        return impact
    if outage is None or not impact.is_down or impact.downtime_s is None:
        return impact
    kind = ranges.WORKLOAD if outage.kind is OutageKind.WORKLOAD and outage.is_direct else impact.object.kind
    downtime = next(filter(None, (metrics.get((kind, impact.name, measure)) for measure in DOWNTIME_MEASURES)), None)
    permanent = metrics.get((kind, impact.name, ranges.NOT_BACK))
    if downtime is None or (permanent and permanent.low):
        return impact
    return replace(impact, downtime_range_s=(downtime.low, math.inf if permanent else downtime.high))


def _service_or_workload(result: LossAnswer, key: str) -> ObjectRef:
    service = object_ref(key, SERVICE)
    is_service = (service.kind, service.namespace, service.name) in result.health.graph.backends
    return service if is_service else object_ref(key, WORKLOAD)


def _broken_input(result: LossAnswer) -> Iterator[Impact]:
    """Yield what the input itself takes down, through changes to the snapshot or because no pod can run."""
    broken = [_service_or_workload(result, name) for name in result.taken_down]
    for subject in [CLUSTER] if result.runs_nothing else broken:
        yield Impact(subject, Effect.DOWN, is_preexisting=True, is_incident=True)


def _unconfirmed(result: LossAnswer) -> Iterator[Impact]:
    """Yield what depends on where pods run that the snapshot lacks, and what occurs only with other seeds."""
    for service in result.outages_as_placed:
        downtime_s = math.inf if service.none_to_s is None else service.none_s
        subject = _service_or_workload(result, service.service)
        yield Impact(subject, Effect.DOWN_AS_PLACED, downtime_s=downtime_s)
    for name in result.on_unknown_nodes:
        if name not in result.down_as_placed:
            yield Impact(_service_or_workload(result, name), Effect.UNKNOWN_PLACEMENT)
    known = {*(outage.name for outage in result.outages), *result.anyway}
    ranked = sorted(other_run_impacts(result.ranges, result.runs), key=lambda impact: impact.verdict)
    others = {impact.name: impact for impact in ranked if impact.name not in known}.values()  # the worst of each
    yield from others
    if result.outage_runs and not result.outages and all(impact.verdict < Verdict.OUTAGE for impact in others):
        yield Impact(CLUSTER, Effect.DOWN_AS_PLACED if result.down_as_placed else Effect.DOWN, severity=Verdict.OUTAGE)
