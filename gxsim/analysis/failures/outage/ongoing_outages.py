"""Find what is down before any failure: in the baseline of a sweep, or by the cluster's own report."""

import math
from collections.abc import Iterable
from dataclasses import replace

from gxsim.analysis.base.state.reported_trouble import explain_report, find_reported_outages
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.find_impacts import WITHOUT_OUTAGE, find_impacts, outage_impacts
from gxsim.analysis.failures.outage.impact import Impact, is_behind_proxy
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.kube.state import ClusterState
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.status_reports import StatusReport
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, DNS, GROUP, SERVICE
from gxsim.simulation.dependencies.outages import Outage, OutageKind


def find_ongoing_outages(sweep: FailureSweep, outages: Iterable[Outage], summary: InputSummary) -> dict[str, Impact]:
    """Return the baseline's *outages* that are under way when failures begin, named as in ``already_down``."""
    down = (outage for outage in outages if outage.start_s == sweep.begin_s)
    ongoing = {}
    for impact in find_impacts(outage_impacts(down, sweep.baseline), sweep.classifier, sweep.namespace):
        incident = replace(impact, is_preexisting=True, is_incident=True)
        if is_behind_proxy(impact):
            ongoing[impact.object.name] = incident
        elif impact.vertex == CONTROL_PLANE:
            ongoing["control plane"] = incident
        elif impact.object.kind in (SERVICE, GROUP) and summary.services.get(impact.name) not in WITHOUT_OUTAGE:
            ongoing[impact.name] = incident
    reports = find_reported_outages(sweep.start.state, summary.unready_services)
    impacts = (report_impact(sweep.start.state, report) for report in reports)
    return ongoing | {impact.name: impact for impact in find_impacts(impacts, sweep.classifier, sweep.namespace)}


def report_impact(state: ClusterState, report: StatusReport) -> Impact:
    """Return the outage that an object records in *report*. Nothing in a snapshot says what would end it."""
    subject, reason = ObjectRef(*report.full_key), explain_report(state, report)
    return Impact(subject, Effect.DOWN, reason, downtime_s=math.inf, is_preexisting=True, is_incident=True)


def is_foundation_outage(impact: Impact, classifier: ImpactClassifier, from_s: float) -> bool:
    """Return True if *impact* shows that a running cluster lacks its DNS or an ingress controller from *from_s* on."""
    outage = impact.outage
    if outage is None or impact.effect is not Effect.DOWN or outage.start_s > from_s or not outage.is_permanent:
        return False
    if impact.object.kind != SERVICE or classifier.state.cluster.taken_unix_s is None:
        return False
    return impact.vertex in classifier.proxies or DNS in classifier.graph.direct_dependents(impact.vertex)


def find_down_workloads(sweep: FailureSweep, outages: Iterable[Outage]) -> tuple[Impact, ...]:
    """Return the baseline's permanent *outages* of workloads that have no Service and no ready pod."""
    of_workloads = (outage for outage in outages if outage.kind is OutageKind.WORKLOAD)
    down = (outage for outage in of_workloads if outage.is_direct and outage.is_permanent)
    impacts = find_impacts(outage_impacts(down, sweep.baseline), sweep.classifier, sweep.namespace)
    return tuple(replace(impact, is_preexisting=True, is_incident=True) for impact in impacts)
