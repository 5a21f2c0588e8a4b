"""Rate findings by the workloads that they concern, so that ``check`` and ``diff`` share the order of ``survive``."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.importance import Rating
from gxsim.analysis.failures.targets.judge import Judge, Status
from gxsim.analysis.failures.targets.stakes import Stake, Urgency
from gxsim.commands.changes.review.findings import CONDITION, ERROR, SEVERITIES, WARNING, Finding, Key, qualified_name
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.model.k8s.names import name_in
from gxsim.model.spec.suite import DATA_LOSS, Disruption

DRAIN_RULE, CAPACITY_RULE = "drain", "capacity"
ACCESS_RULES, POD_SECURITY_RULE = ("open-grant", "escalation", "power"), "pod-security"
# Their warnings are about harm that is under way, or that comes without a failure or more load.
IMMINENT_RULES = (
    "disk-full",
    "oom-killed",
    "memory-limit",
    "node-memory",
    "flapping",
    "not-ready",
    "no-quorum",
    "node-not-ready",
)


def find_subject(judge: Judge, finding: Finding) -> ObjectRef:
    """Return the workload or Service that *finding* is about, or else its own object, such as a node or a role."""
    applications = judge.applications
    refs = [ObjectRef(*key) for key in (finding.cause, *finding.workloads) if key]
    named = [ref for ref in refs if qualified_name((ref.kind, ref.namespace, ref.name)) == finding.object]
    candidates = [*named, *refs[:1]] if finding.cause else named
    if len({applications.of(ObjectRef(*key)) for key in finding.workloads}) == 1:
        candidates.append(ObjectRef(*finding.workloads[0]))
    for ref in candidates:
        if applications.workloads(ref):
            return ref
    # The graph knows the pods of an operator by its custom resource, and the rules by a workload that stands in.
    if named and named[0].kind in SCALABLE_KINDS:
        for workload in judge.classifier.graph.workloads:
            if workload.key == finding.object:
                return ObjectRef(*workload)
    return named[0] if named else ObjectRef("", finding.namespace, name_in(finding.object))


def with_ratings(judge: Judge, findings: Iterable[Finding]) -> list[Finding]:
    """Give each of *findings* the rating of the most important workload that it concerns."""
    return [replace(finding, rating=_rate_finding(judge, finding)) for finding in findings]


def weigh_finding(finding: Finding) -> Stake:
    """Return what is at stake in *finding*. One that is neither an error nor a warning comes last."""
    status = Status.UNTARGETED if finding.severity in (ERROR, WARNING) else Status.MET
    if finding.miss and finding.severity in (ERROR, WARNING):
        status = Status.VIOLATED
    down = [impact for impact in finding.impacts if impact.is_felt]
    return Stake(
        finding.rating,
        _classify_urgency(finding),
        status,
        is_down=bool(down),
        is_permanent=any(impact.is_permanent for impact in down),
        downtime_s=max((impact.downtime_s or 0.0 for impact in down), default=0.0),
        # An error of Pod Security rejects pods.
        is_security=finding.rule in ACCESS_RULES or (finding.rule, finding.severity) == (POD_SECURITY_RULE, WARNING),
        needs_zone_failure=finding.failure is Disruption.ZONE and finding.severity == WARNING,
    )


def order_by_stake(findings: Sequence[Finding]) -> list[Finding]:
    """Sort the *findings* on a change by severity, and then by the stake of the object that causes them.

    Errors fail the gate wherever they are, so they stay first. The findings of one object keep their order.
    """
    ranks: dict[tuple[str, Key | None], list[tuple[Any, ...]]] = {}
    for finding in findings:
        ranks.setdefault((finding.severity, finding.cause), []).append(weigh_finding(finding).rank)
    return sorted(
        findings, key=lambda finding: (SEVERITIES.index(finding.severity), min(ranks[finding.severity, finding.cause]))
    )


def _rate_finding(judge: Judge, finding: Finding) -> Rating:
    subject = find_subject(judge, finding)
    refs = [subject]
    if not subject.namespace:  # a node matters as much as what goes down with it
        refs = [impact.object for impact in finding.impacts] or refs
    return min(map(judge.importance.of, refs), key=lambda rating: rating.rank)


def _classify_urgency(finding: Finding) -> Urgency:
    if finding.severity == ERROR and finding.rule == DRAIN_RULE:
        return Urgency.BLOCKS_ANY_DRAIN
    if finding.severity == ERROR:
        return Urgency.BROKEN_NOW if finding.verdict > Verdict.AT_RISK else Urgency.ERROR
    if finding.severity == WARNING and _is_imminent(finding):
        return Urgency.IMMINENT
    if finding.rule == CAPACITY_RULE:
        return Urgency.SHORTAGE
    if finding.rule == DATA_LOSS:
        had_volume = any(impact.recovery for impact in finding.impacts)
        return Urgency.DATA_LOSS if had_volume else Urgency.EPHEMERAL_DATA_LOSS
    return Urgency.OUTAGE if finding.impacts and finding.failure else Urgency.WARNING


def _is_imminent(finding: Finding) -> bool:
    """Return True if *finding* needs no failure to do harm. The conditions of HPAs only come and go."""
    is_node_or_eviction = finding.weight > 0 or (finding.cause is not None and finding.cause[0] == "Node")
    return finding.rule in IMMINENT_RULES or (finding.rule == CONDITION and is_node_or_eviction)
