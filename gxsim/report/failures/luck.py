"""Word the recovery targets that are met only by luck."""

from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.luck import Luck
from gxsim.model.spec.suite import Disruption
from gxsim.report.text.formatting import approximate_duration, listed, plural

MAX_NAMED = 2


def describe_downtime(luck: Luck) -> str:
    """Say how long the outage would be without *luck*."""
    return f"{approximate_duration(luck.downtime_s)} if unlucky"


def describe_luck(luck: Luck) -> str:
    """Say in a few words what may change."""
    if luck.hpa:
        return f"{'KEDA' if luck.hpa.keda_owner else 'its HPA'} may scale it to one pod"
    risk = f"its pods may share a {'zone' if luck.failure is Disruption.ZONE else 'node'}"
    return f"{risk} despite a soft rule" if luck.has_soft_rule else risk


def luck_clause(assessment: Assessment) -> str:
    """Return the clause that follows "All recovery targets are met, but"; "" if none rests on luck."""
    labels = [*dict.fromkeys(assessment.judge.applications.label(item) for item in assessment.lucky_applications)]
    if not labels:
        return ""
    names = listed(labels) if len(labels) <= MAX_NAMED else str(len(labels))
    return f"{names} {plural(len(labels), 'relies', 'rely')} on luck"
