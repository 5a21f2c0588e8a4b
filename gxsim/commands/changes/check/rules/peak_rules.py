"""Report the HPAs and CronJobs whose later pods preempt a Service, or find no capacity."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from gxsim.analysis.failures.outage.impact import ImpactClass
from gxsim.analysis.fit.placement.later_pods import WorkloadPeak, find_peaks
from gxsim.analysis.fit.placement.peak_fit import PeakFit, PeakFitter
from gxsim.analysis.fixes.remediation.preemption import name_constraints
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import ERROR, INFO, NOT_READY, PEAK, WARNING, FieldPath, Finding, Key
from gxsim.model.k8s.hpa import KEDA_BOUNDS
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.util.units import counted, listed

MAX_NAMED = 3
EXPLAINING_RULES = (NOT_READY, "pinned", "quota")  # They already say that pods of the workload cannot start.


def peak_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report each peak that takes a Service down. One that merely does not fit is normal, and only information."""
    if not inspection.has_all_nodes:
        return
    side, fitter = inspection.side, _create_fitter(inspection.side)
    for fit in map(fitter.fit, find_peaks(side.state)):
        if services := _find_felt_outages(side, fit):
            yield inspection.with_cause_location(_outage_finding(fit, services))
        elif fit.waiting or fit.displaced:
            yield inspection.with_cause_location(_shortage_finding(fit, INFO))


def new_peak_findings(change: ReviewedChange, known: Sequence[Finding]) -> Iterator[Finding]:
    """Report the peaks that a change makes worse. A shortage is left out if a *known* finding explains it."""
    if change.has_assumed_nodes or change.is_restart or not change.edits:
        return
    before, after = change.restarted, change.new
    old_fitter, fitter = _create_fitter(before), _create_fitter(after)
    old_peaks = {peak.workload.full_key: peak for peak in find_peaks(before.state)}
    explained = {key for finding in known if finding.rule in EXPLAINING_RULES for key in finding.workloads}
    for fit in map(fitter.fit, find_peaks(after.state)):
        if fit.fits:
            continue
        key = fit.peak.workload.full_key
        old_peak = old_peaks.get(change.old_key(key))
        old = old_fitter.fit(old_peak) if old_peak else PeakFit(peak=fit.peak, without_preemption=fit.peak.pods)
        is_edited = key in change.edits or _locate_maximum(fit.peak)[0] in change.edits
        services, old_services = _find_felt_outages(after, fit), _find_felt_outages(before, old)
        if set(services) - set(old_services):
            # An edit elsewhere may only change which Services an earlier hazard hits.
            is_new_hazard = not old_services or (is_edited and len(services) > len(old_services))
            yield replace(_outage_finding(fit, services), severity=ERROR if is_new_hazard else WARNING)
        elif not services and key not in explained and _is_worse_shortage(old, fit, is_edited=is_edited):
            yield _shortage_finding(fit, WARNING)


def _create_fitter(side: ClusterView) -> PeakFitter:
    return PeakFitter(side.state, side.placed.framework.profile)


def _find_felt_outages(side: ClusterView, fit: PeakFit) -> list[str]:
    """List the Services that *fit* takes down, except background software that is rescheduled."""
    felt = []
    for service in fit.down_services:
        impact_class = side.classifier.classify_outage(service_vertex(service), is_permanent=bool(fit.displaced))
        if impact_class > ImpactClass.BACKGROUND:
            felt.append(service)
    return felt


def _is_worse_shortage(old: PeakFit, new: PeakFit, *, is_edited: bool) -> bool:
    """Return True if pods stay Pending at a peak that fitted before, or if an edit of the workload adds to them."""
    if not (old.waiting or old.displaced):
        return bool(new.waiting or new.displaced)
    return is_edited and (new.waiting > old.waiting or len(new.displaced) > len(old.displaced))


def _outage_finding(fit: PeakFit, services: Sequence[str]) -> Finding:
    name, when, victims = fit.peak.workload.key, _describe_peak(fit.peak), listed(fit.victims, MAX_NAMED)
    outage = f"takes down {counted(len(services), 'Service')}"
    if not set(services) <= set(fit.victims):
        outage = f"takes down {listed(services, MAX_NAMED)}"
    duration = "" if fit.displaced else " until their pods are rescheduled"
    return replace(
        _build_finding(fit, ERROR, f"{when}, it preempts {victims}, which {outage}{duration}"),
        summary=f"{when}, {name} takes down {listed(services, 2)}",
        problem=f"preempts {listed(fit.victims, 2)} {when}",
        weight=len(services),
    )


def _shortage_finding(fit: PeakFit, severity: str) -> Finding:
    peak, running = fit.peak, fit.peak.pods - fit.waiting
    if fit.displaced:
        problem = f"preempted pods of {listed(fit.displaced, MAX_NAMED)} stay Pending"
    elif running:
        problem = f"only {counted(running, 'pod')} {'fits' if running == 1 else 'fit'}"
    else:
        problem = "no pod fits"
    text = f"{_describe_peak(peak)}, {problem}"
    return _build_finding(fit, severity, text, why="" if fit.displaced else fit.why, problem=text)


def _build_finding(fit: PeakFit, severity: str, message: str, **fields: Any) -> Finding:
    key = fit.peak.workload.full_key
    cause, path = _locate_maximum(fit.peak)
    return Finding.on_workload(key, PEAK, severity, message, cause=cause, path=path, fix=_describe_fix(fit), **fields)


def _describe_peak(peak: WorkloadPeak) -> str:
    return f"at {counted(peak.pods, 'replica')}" if peak.hpa else "at its next run"


def _describe_fix(fit: PeakFit) -> str:
    peak, name = fit.peak, fit.peak.workload.key
    if peak.hpa and fit.without_preemption >= max(peak.hpa.min_replicas, 1):
        limit = f"limit {name} to {counted(fit.without_preemption, 'replica')}"
    elif fit.victims:
        limit = f"give {name} a PriorityClass with preemptionPolicy: Never"
    else:
        limit = f"lower the requests of {name}"
    pods = counted(peak.pods - fit.without_preemption, "more pod")
    if fit.preemptor and fit.preemptor.conflicts:  # larger nodes would not help
        rules = name_constraints(fit.preemptor.conflicts)
        return f"Relax the {rules} for which {name} preempts, add nodes for {pods}, or {limit}"
    return f"Add capacity for {pods}, or {limit}"


def _locate_maximum(peak: WorkloadPeak) -> tuple[Key, FieldPath]:
    """Return the object and the field that set the size of *peak*."""
    hpa, namespace = peak.hpa, peak.workload.namespace
    if hpa is None:
        return peak.workload.full_key, ("spec", "jobTemplate")
    if owner := hpa.keda_owner:
        return (owner.kind, namespace, owner.name), ("spec", *KEDA_BOUNDS[owner.kind]["maxReplicas"])
    return ("HorizontalPodAutoscaler", namespace, hpa.name), ("spec", "maxReplicas")
