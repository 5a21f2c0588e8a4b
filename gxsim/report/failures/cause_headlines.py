"""Say which failure sets off the leading risk, for the headlines of ``survive`` and ``check``."""

import math
from collections.abc import Sequence
from dataclasses import replace

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.user_harms import HarmKind, UserHarm, has_modelled_outage
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.root_causes import Harm, RootCause
from gxsim.analysis.failures.targets.stakes import Urgency
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.model.spec.suite import Disruption
from gxsim.report.common.risk import Risk
from gxsim.report.common.short_node_names import name_node
from gxsim.report.failures.headlines import describe_problem, find_leading_outage, join_actions, list_user_harms
from gxsim.report.failures.user_harms import describe_user_harms
from gxsim.report.text.formatting import UNTIL_REPAIR, approximate_duration


def describe_leading_failures(
    assessment: Assessment,
    risks: Sequence[Risk],
    beginning: InputSummary | None,
    *,
    with_hosts: bool = True,
) -> str:
    """Say which failure sets off the first of *risks*. If that is no outage, also say it of the first outage.

    Return "" if none of them is an outage or loses the data on a disk.
    """
    caused = [risk for risk in risks if risk.root_cause and risk.root_cause.harm is not Harm.DOWN_NOW]
    outage = find_leading_outage([risk for risk in caused if not risk.stake.needs_zone_failure])
    if outage is None and not (caused and caused[0].stake.urgency is Urgency.DATA_LOSS):
        return ""
    first = caused[0]
    if first is outage:  # whoever reads only the headline must learn that this outage also erases the data
        first = next((risk for risk in caused if _erases_data_with(assessment, risk, first)), first)
    if not with_hosts:
        is_one_risk = first is outage
        first = replace(first, dependants=())
        outage = outage and (first if is_one_risk else replace(outage, dependants=()))
    first_action = _describe_action(assessment, first, beginning)
    sentence = f"{name_event(assessment, first)} {first_action}."
    if outage is None or outage is first:
        return sentence
    action = _describe_action(assessment, outage, beginning)
    if name_event(assessment, outage) == name_event(assessment, first):
        both = f"{name_event(assessment, first)} {join_actions(assessment.judge, first, outage, action)}."
        return sentence if action == first_action else both
    return f"{sentence} {name_event(assessment, outage)} {action}."


def _erases_data_with(assessment: Assessment, risk: Risk, outage: Risk) -> bool:
    erases_data = risk.stake.loses_data and risk.subject == outage.subject
    return erases_data and name_event(assessment, risk) == name_event(assessment, outage)


def name_event(assessment: Assessment, risk: Risk) -> str:
    """Name the failure that sets off *risk*, as the subject of a sentence. Assumed nodes are not named."""
    cause = risk.root_cause
    assert cause is not None
    if cause.failure is Disruption.DRAIN:
        return "Draining the nodes"
    place = f"one {cause.failure}"
    state = assessment.judge.classifier.state
    if cause.failed and not has_assumed_nodes(state.cluster):
        place = f"zone {cause.failed[0]}" if cause.failure is Disruption.ZONE else name_node(state, cause.failed[0])
    return f"A disk failure on {place}" if cause.lead.impact.recovery else f"Losing {place}"


def name_lose_target(cause: RootCause) -> str:
    """Return the argument with which ``gxsim lose`` repeats the worst failure of *cause*."""
    return f"zone/{cause.failed[0]}" if cause.failure is Disruption.ZONE else cause.failed[0]


def _describe_action(assessment: Assessment, risk: Risk, beginning: InputSummary | None) -> str:
    """Return a verb phrase for *risk*. Where a Model has users, it is what the whole failure does to them."""
    harms = _list_user_harms(assessment, risk)
    if risk.stake.user_harm and has_modelled_outage(harms):
        return describe_user_harms([harm for harm in harms if harm.kind is not HarmKind.DATA][:1], beginning=beginning)
    if risk.impacts[0].verdict is Verdict.DATA_LOSS and harms and harms[0].kind is HarmKind.DATA:
        return describe_user_harms(harms[:1])
    length = ""
    if risk.stake.downtime_s == math.inf:
        length = UNTIL_REPAIR
    elif risk.stake.downtime_s:
        length = f"for {approximate_duration(risk.stake.downtime_s)}"
    return describe_problem(assessment.judge, [risk], length)


def _list_user_harms(assessment: Assessment, risk: Risk) -> list[UserHarm]:
    """Return the open harms of the failure that sets off *risk*. A disk failure has the name of its node."""
    cause = risk.root_cause
    assert cause is not None
    for failure in assessment.failures:
        is_same = failure.kind is cause.failure and (not cause.failed or failure.name == cause.failed[0])
        impacts = [item.impact for item in failure.judgements if not item.is_settled] if is_same else []
        if impacts and bool(impacts[0].recovery) == bool(cause.lead.impact.recovery):
            return list_user_harms(assessment.judge, risk, impacts)
    return []
