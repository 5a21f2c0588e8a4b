"""Word a finding as a risk: what is wrong in the title, the mechanism under Why, and the finding's own fix."""

from dataclasses import replace

from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.mechanisms import Mechanism, MechanismFinder, find_protected_workload
from gxsim.analysis.failures.targets.risk_records import list_keys
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.commands.changes.review.finding_stakes import CAPACITY_RULE, DRAIN_RULE, find_subject, weigh_finding
from gxsim.commands.changes.review.findings import CATALOGUE, CLUSTER, ERROR, Finding
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.names import name_in
from gxsim.model.k8s.node_names import with_node_noun
from gxsim.model.k8s.status_reports import API_SERVICE, CLUSTER_OPERATOR
from gxsim.report.common.assumed import mark_assumed
from gxsim.report.common.risk import Risk
from gxsim.report.failures.mechanisms import (
    describe_mechanism,
    describe_preemption,
    describe_reason,
    mechanism_key,
)
from gxsim.report.failures.risks import name_subject
from gxsim.util.sentences import as_sentence

# Their names alone would pass for workloads.
KIND_NOUNS = {
    "PersistentVolumeClaim": "PVC",
    CLUSTER_OPERATOR: CLUSTER_OPERATOR,
    API_SERVICE: API_SERVICE,
}
# What the findings of a rule lead to, where their messages only state a fact.
CONSEQUENCES = {
    "memory-limit": "The kernel kills a container that reaches its memory limit.",
    "flapping": "A container restarts whenever it exits or fails its liveness probe, and is not Ready meanwhile.",
    "hpa-at-max": "The HPA adds no pods beyond maxReplicas, so each pod must carry any further load.",
    "not-judged": "The input does not say enough to tell how it would run.",
    "node-not-ready": "The kubelet does not report that it is healthy, so no pod on that node gets traffic.",
}


def finding_risk(judge: Judge, finding: Finding, mechanisms: MechanismFinder | None = None) -> Risk:
    """Return the risk that *finding* reports. Pass the *mechanisms* of *judge* to share them among many findings."""
    subject = find_subject(judge, finding)
    mechanism = _find_mechanism(mechanisms or MechanismFinder(judge), finding, subject)
    harm, stake = _describe_harm(finding), weigh_finding(finding)
    victim = find_protected_workload(judge, mechanism) if mechanism else None
    if victim:
        subject, stake = victim, replace(stake, rating=judge.importance.of(victim))
    why = describe_mechanism(mechanism) if mechanism else _explain(finding, harm)
    return Risk(
        subject=subject,
        application=judge.applications.of(subject),
        stake=stake,
        name=_name_subject(judge, finding, subject),
        harm=mark_assumed(harm, finding.assumption),
        why=why,
        breaks=f"{finding.victims}." if finding.victims else "",
        level=finding.severity,
        mechanism=mechanism,
        cause_key=(finding.rule, mechanism_key(mechanism) if mechanism else why),
        keys=list_keys(judge, [subject]) | (set() if victim else {finding.object}),
        impacts=finding.impacts,
    )


def _name_subject(judge: Judge, finding: Finding, subject: ObjectRef) -> str:
    if finding.object == CLUSTER:
        # A shortage is about the workload that would not fit, for which its fix is.
        if finding.rule == CAPACITY_RULE and isinstance(finding.fix, Proposal) and "/" in finding.fix.name:
            return finding.fix.name
        return "the cluster"
    if subject.kind == "Node":
        return with_node_noun(finding.object)
    if subject.kind in KIND_NOUNS:
        return f"{KIND_NOUNS[subject.kind]} {finding.object}"
    if judge.applications.workloads(subject):
        return name_subject(judge, subject)
    return judge.applications.deployment_keys.get(finding.object, finding.object)


def _find_mechanism(mechanisms: MechanismFinder, finding: Finding, subject: ObjectRef) -> Mechanism | None:
    """Return the mechanism of a blocking PDB or of a failure, unless the finding explains itself."""
    if finding.explanation:
        return None
    mechanism = None
    if (finding.rule, finding.severity) == (DRAIN_RULE, ERROR) and not finding.impacts:
        mechanism = mechanisms.of_pdb(subject)
    elif finding.impacts and finding.failure:
        mechanism = mechanisms.of_impact(finding.impacts[0])
    return mechanism if mechanism and mechanism.reasons else None


def _describe_harm(finding: Finding) -> str:
    """Return the shorter of the two texts of *finding*. The other one adds the cause, which belongs under Why."""
    return min(filter(None, [finding.problem, finding.message]), key=len)


def _explain(finding: Finding, harm: str) -> str:
    if finding.preemptor:
        return f"{describe_preemption(finding.preemptor)} {finding.explanation}".strip()
    if finding.explanation:
        return finding.explanation
    message = as_sentence(finding.message, [name_in(finding.object)]) if finding.message != harm else ""
    sentences = message, describe_reason(finding.why), CONSEQUENCES.get(finding.rule, "")
    return " ".join(filter(None, sentences)) or f"{CATALOGUE[finding.rule].description}."
