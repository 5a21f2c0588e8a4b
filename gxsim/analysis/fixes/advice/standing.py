"""Sum up what single failures do to a cluster, for the comparison before and after a plan."""

from collections.abc import Iterable, Sequence
from math import inf

from gxsim.analysis.base.runs.failures import FailureKind
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.targets.applications import ApplicationKind
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.judge import Judgement, Status
from gxsim.analysis.fixes.edits.plans import count_totals
from gxsim.analysis.fixes.remediation.outcomes import NODE, ZONE, Outcomes
from gxsim.analysis.fixes.remediation.plan import Standing
from gxsim.model.spec.suite import Disruption


def needs_fix(judgement: Judgement) -> bool:
    """Return True if an impact misses its target, or has none and is an outage or overload that somebody notices."""
    impact = judgement.impact
    if judgement.status is not Status.UNTARGETED:
        return judgement.fails
    return impact.is_felt or (impact.is_overload and impact.verdict is Verdict.DEGRADED)


def summarise_outcomes(outcomes: Outcomes, namespace: str = "") -> Standing:
    """Summarise what the node and zone failures of *outcomes* do to *namespace*, or to the whole cluster."""
    return summarise_standing(outcomes.assess(namespace), [*outcomes.damages(NODE), *outcomes.damages(ZONE)])


def summarise_standing(assessment: Assessment, damages: Sequence[Damage]) -> Standing:
    """Summarise the node and zone failures among *damages*, and their *assessment*, for its namespace."""

    def is_in_scope(impact: Impact) -> bool:
        return assessment.namespace in ("", impact.object.namespace)

    def list_unsafe(failures: Iterable[Damage]) -> tuple[str, ...]:
        return tuple(sorted(damage.failure.name for damage in failures if any(map(is_in_scope, damage.felt))))

    nodes = [damage for damage in damages if damage.failure.kind == FailureKind.NODE]
    zones = [damage for damage in damages if damage.failure.kind == FailureKind.ZONE]
    services = [impact for damage in nodes for impact in damage.services if is_in_scope(impact)]
    down = {impact.name for impact in services if impact.is_felt}
    open_ones, label = list(filter(needs_fix, assessment.judgements)), assessment.judge.applications.label
    failing = {label(item.application) for item in open_ones if item.status is not Status.UNDECIDED}
    permanent = {item.application for item in assessment.judgements if _is_permanent_outage(item)}
    return Standing(
        unsafe_nodes=list_unsafe(nodes),
        unsafe_zones=list_unsafe(zones),
        down_services=tuple(sorted(down)),
        paused_services=tuple(sorted({impact.name for impact in services} - down)),
        nodes=len(nodes),
        zones=len(zones),
        simulated_nodes=sum(damage.is_simulated for damage in nodes),
        failing_applications=tuple(sorted(failing)),
        undecided_applications=tuple(sorted({label(item.application) for item in open_ones} - failing)),
        applications=len(assessment.applications),
        has_targets=assessment.has_targets,
        lucky_applications=tuple(sorted(set(map(label, assessment.lucky_applications)) - failing)),
        users=tuple(sorted(label(item) for item in assessment.applications if item.kind is ApplicationKind.USERS)),
        down_until_repair=tuple(sorted(label(item) for item in permanent if item.kind is not ApplicationKind.USERS)),
        totals=count_totals(assessment.judge.classifier.state),
    )


def _is_permanent_outage(judgement: Judgement) -> bool:
    """Return True if a node failure takes something down until repair, somebody notices, and that is not accepted."""
    is_counted = judgement.failure not in (Disruption.ZONE, Disruption.DRAIN) and not judgement.is_settled
    return is_counted and judgement.impact.is_felt and judgement.downtime_s == inf
