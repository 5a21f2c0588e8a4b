"""The words for the errors of new connections, and for what shortens them. No replica does."""

from collections.abc import Iterable

from gxsim.analysis.outage.effects import Effect, ErrorCause, FailedConnections
from gxsim.analysis.outage.impact import Impact
from gxsim.analysis.targets.assessment import Assessment
from gxsim.report.common.answer import Fix

RETRY = "Have clients retry, and set errorShare: 100% in the Suite. Or lower node-monitor-grace-period."
FIXES = {
    ErrorCause.DEAD_ENDPOINTS: RETRY,
    ErrorCause.CLUSTER_DNS: RETRY,
    ErrorCause.KEPT_ENDPOINTS: "Give {names} a selector, a readiness probe and no publishNotReadyAddresses.",
    ErrorCause.DNS_CACHE: "Lower the TTL of the public DNS record, or put a load balancer in front of the nodes.",
}


def describe_share(impact: Impact) -> str:
    """Return the highest share of new connections that fail, such as "50%"."""
    return f"{impact.payload_as(FailedConnections).series.peak:.0%}"


def propose_for_errors(impact: Impact) -> str:
    """Say what shortens the errors of *impact*; "" if only the end of the fault does."""
    errors = impact.payload_as(FailedConnections)
    return FIXES.get(errors.cause, "").format(names=", ".join(map(str, errors.sources[:2])))


def error_fixes(assessment: Assessment | None) -> list[Fix]:
    """Return one fix for each cause of the errors that miss a target, or may."""
    missed = (judgement.impact for judgement in assessment.judgements if judgement.fails) if assessment else ()
    return [Fix(text) for text in _list_proposals(missed)]


def _list_proposals(impacts: Iterable[Impact]) -> list[str]:
    by_cause: dict[ErrorCause, str] = {}
    for impact in impacts:
        if impact.effect is Effect.CONNECTIONS_FAIL:
            by_cause.setdefault(impact.payload_as(FailedConnections).cause, propose_for_errors(impact))
    return [text for text in dict.fromkeys(by_cause.values()) if text]
