"""The order in which ``diff`` shows findings. The first question about a change is whether it deploys."""

from collections.abc import Sequence

from gxsim.commands.changes.review.finding_stakes import DRAIN_RULE, order_by_stake
from gxsim.commands.changes.review.findings import (
    ERROR,
    NO_ENDPOINT,
    NOT_JUDGED,
    NOT_READY,
    SEVERITIES,
    WARNING,
    Finding,
)
from gxsim.model.spec.suite import Disruption

REJECTED = "refused"
ANY_RESTART = "any restart"  # the subject of a fix for downtime that is no finding, because the change does not add it
# These rules report what happens to this rollout or the next, without any failure.
DEPLOY_RULES = frozenset({REJECTED, "duplicate", "quota", "strategy", NOT_READY, NO_ENDPOINT})
FAILURE_RULES = frozenset({"node-loss", "zone-loss"})
PRICE_RULES = frozenset({"capacity", "headroom", "cost"})  # what a change uses up
# These rules report an edit itself, and others what follows from it.
EDIT_RULES = frozenset({"replicas", "anti-affinity", "spread", "budget", "priority", "probe", "toleration"})


def is_about_deploying(finding: Finding) -> bool:
    """Return True if *finding* says that this rollout or the next may be rejected, stall or cause downtime."""
    if finding.rule == "pod-security":  # its warnings reject no pod
        return finding.severity == ERROR
    if finding.rule == NOT_JUDGED:  # its errors are about recovery targets
        return finding.severity == WARNING
    return finding.rule in DEPLOY_RULES and finding.severity in (ERROR, WARNING)


def find_lead(findings: Sequence[Finding], worst: Finding) -> Finding | None:
    """Return the finding on what does not deploy, if the headline must name it before *worst*.

    That holds even for a warning if *worst* needs a failure or a drain. A rejection also precedes any outage.
    """
    first = next(filter(is_about_deploying, order_findings(findings)), None)
    if first is None or first is worst:
        return None
    needs_event = worst.rule in (*FAILURE_RULES, DRAIN_RULE) or worst.failure in (Disruption.NODE, Disruption.ZONE)
    return first if needs_event or (first.rule == REJECTED and worst.is_symptom) else None


def order_findings(findings: Sequence[Finding]) -> list[Finding]:
    """Sort *findings* by severity. Within one, rejections come first, then what else does not deploy, then by stake."""

    def rank(finding: Finding) -> tuple[int, bool, bool]:
        return SEVERITIES.index(finding.severity), not is_about_deploying(finding), finding.rule != REJECTED

    return sorted(order_by_stake(findings), key=rank)


def is_outage(finding: Finding) -> bool:
    """Return True if *finding* reports downtime, for which another finding may give the cause."""
    return finding.is_symptom or finding.downtime is not None or finding.miss is not None


def order_by_cause(findings: Sequence[Finding]) -> list[Finding]:
    """Sort *findings* by severity. Within one, edits come first, and outages and prices follow their causes."""

    def rank(finding: Finding) -> tuple[int, bool, bool, bool]:
        is_price = finding.rule in PRICE_RULES
        return SEVERITIES.index(finding.severity), finding.rule not in EDIT_RULES, is_price, is_outage(finding)

    return sorted(findings, key=rank)
