"""Report the quorums that one zone, region or declared failure domain can stop."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from gxsim.analysis.outage.effects import CriticalDomain
from gxsim.analysis.runs.failures import FailureKind
from gxsim.analysis.targets.judge import Judge, disruption_of
from gxsim.analysis.targets.quorum_warnings import RULE, find_quorum_warnings
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import WARNING, Finding
from gxsim.loader.source_locations import ObjectField
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.graph import Vertex


def quorum_domain_findings(inspection: Inspection, judge: Judge, others: Sequence[Finding]) -> Iterator[Finding]:
    """Yield one warning per consensus group, leaving out the zones that the findings *others* already blame."""
    zonal = (finding for finding in others if finding.failure is Disruption.ZONE)
    reported = {impact.vertex for finding in zonal for impact in finding.impacts}
    by_group = defaultdict[Vertex, list[CriticalDomain]](list)
    for warning in find_quorum_warnings(inspection.sweep, judge):
        domain = warning.payload_as(CriticalDomain)
        if domain.failure.kind is not FailureKind.ZONE or warning.vertex not in reported:
            by_group[warning.vertex].append(domain)
    for group, domains in by_group.items():
        yield _quorum_domain_finding(inspection, group, domains)


def _quorum_domain_finding(inspection: Inspection, group: Vertex, domains: Sequence[CriticalDomain]) -> Finding:
    failure, left, members = domains[0]
    labels = " or ".join(domain.failure.key.label for domain in domains)
    finding = Finding(
        object=group.key,
        rule=RULE,
        severity=WARNING,
        after="loses quorum",
        message=f"losing {labels} breaks its quorum ({left} of {members} members left)",
        summary=f"losing {failure.key.label} breaks quorum of {group.key}",
        problem=f"losing {failure.key.label} breaks quorum",
        fix=f"Spread the members of {group.key} evenly across at least three {failure.kind}s",
        failure=disruption_of(failure.kind),
    )
    intrinsic = inspection.sweep.baseline.intrinsic
    parts = [*(intrinsic.pod_workloads[pod] for pod in intrinsic.pods(group)), *intrinsic.nodes(group)]
    return inspection.with_location(finding, map(ObjectField, parts))
