"""Word the failures that harm users and data most, for the first chart of ``survive``."""

import math
from collections.abc import Sequence
from typing import NamedTuple

from gxsim.analysis.failures.outage.user_harms import HarmKind
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.commands.failures.survive.result import Survival
from gxsim.commands.failures.survive.user_outages import UserOutage, find_user_outages
from gxsim.model.spec.suite import Disruption
from gxsim.report.common.assumed import mark_assumed
from gxsim.report.failures.user_harms import describe_request_share, describe_user_harms
from gxsim.report.page.namespaces import list_namespaces
from gxsim.report.text.formatting import listed

MAX_USER_BARS, MAX_DATA_BARS = 4, 2
MAX_BAR_TEXT_LENGTH = 130


class HarmBar(NamedTuple):
    """The worst harm of one *event*. Its bar fills *percent* and has a *label*, unless the share is unknown."""

    event: str
    text: str
    percent: int
    label: str
    is_severe: bool
    namespaces: Sequence[str]


def list_harm_bars(result: Survival, planned: Assessment | None = None) -> list[HarmBar]:
    """List the worst failures for users, then those for data. Failures that do the same harm share a bar.

    With the assessment *planned*, they are those that remain after a plan.
    """
    assessment = planned or result.assessment
    alike: dict[tuple[str, Disruption | None, bool], list[UserOutage]] = {}
    for outage in find_user_outages(assessment):
        # Hosts that certainly go down say little, because what matters most is reached through inferred calls.
        if all(harm.kind is HarmKind.HOSTS for harm in outage.harms) and not result.judge.importance.has_modelled_users:
            continue
        text = describe_user_harms(outage.harms, max_length=MAX_BAR_TEXT_LENGTH)
        alike.setdefault((text, outage.failure.kind, outage.is_disk_loss), []).append(outage)
    assumption = result.beginning.assumed.requests
    for_users, for_data = list[HarmBar](), list[HarmBar]()
    for (text, _, _), (first, *others) in alike.items():
        harm, label = first.harms[0], ""
        if harm.share is not None:
            label = mark_assumed(describe_request_share(harm.share), None if harm.is_total else assumption)
        is_severe = first.loses_data or harm.downtime_s == math.inf
        impacts = (impact for outage in (first, *others) for harm in outage.harms for impact in harm.impacts)
        harmed = {assessment.judge.applications.of(impact.object) for impact in impacts}
        namespaces = list_namespaces(assessment.judge.classifier.model, harmed)
        percent = round(100 * (harm.share or 0.0))
        bar = HarmBar(_name_event(first, result, others), text, percent, label, is_severe, namespaces)
        (for_data if first.loses_data else for_users).append(bar)
    return [*for_users[:MAX_USER_BARS], *for_data[:MAX_DATA_BARS]]


def _name_event(outage: UserOutage, result: Survival, others: Sequence[UserOutage]) -> str:
    """Name the failure, and *others* of its kind, as the subject of a sentence. Assumed nodes are not named."""
    failure = outage.failure
    if failure.kind is Disruption.DRAIN:
        return "Draining the nodes"
    names = listed([item.failure.name for item in (outage, *others)], 3, "or")
    place = f"zone {names}" if failure.kind is Disruption.ZONE else names
    if has_assumed_nodes(result.judge.classifier.state.cluster) or not failure.name:
        place = f"one {failure.kind}"
    if outage.is_disk_loss:
        return f"A disk failure on {place}"
    return f"A failure of {place}" if outage.loses_data else f"Losing {place}"
