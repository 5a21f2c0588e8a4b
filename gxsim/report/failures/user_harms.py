"""Word the harms to users and data with which the headlines of all commands lead."""

import math
from collections.abc import Sequence
from typing import NamedTuple

from gxsim.analysis.base.assumed_load import Assumption
from gxsim.analysis.failures.outage.effects import Effect, FailedConnections
from gxsim.analysis.failures.outage.impact import Impact, worst_verdict
from gxsim.analysis.failures.outage.user_harms import MIN_WHOLE_SHARE, HarmKind, UserHarm, longest_downtime_s
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.model.k8s.names import name_in
from gxsim.report.capacity.names import first_that_fits
from gxsim.report.common.assumed import assumed_caveats, mark_assumed
from gxsim.report.failures.data_recovery import loses_recent_writes, name_holder
from gxsim.report.failures.impacts import describe_entry_points
from gxsim.report.failures.overloads import find_overload_assumption
from gxsim.report.text.formatting import UNTIL_REPAIR, approximate_duration, counted, listed, percent, plural
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, SERVICE

MAX_NAMES_LENGTH = 32


class HarmWords(NamedTuple):
    """A harm as an *action* that follows "Losing node-1" and as a *statement* of its own, both before *lasts*."""

    action: str
    statement: str
    lasts: str


def describe_user_harms(
    harms: Sequence[UserHarm],
    permanent: str = UNTIL_REPAIR,
    max_length: int = 70,
    beginning: InputSummary | None = None,
) -> str:
    """Return a verb phrase such as "stops all requests until repair", or "" if there are no *harms*.

    It has the second harm too if that fits *max_length*. *permanent* is the phrase for a harm that does not end.
    A share of requests is marked if the input *beginning* only assumes their rate.
    """
    if not harms:
        return ""
    if harms[0].kind is HarmKind.REQUESTS and harms[0].is_total:  # nothing else matters meanwhile
        harms = harms[:1]
    first, *others = (word_harm(harm, permanent) for harm in harms[:2])
    phrase = f"{first.action} {first.lasts}".strip()
    assumptions = [find_share_assumption(harm, beginning) for harm in harms[:2]]
    phrases = [mark_assumed(phrase, assumptions[0])]
    for second in others:
        opening = first.action if first.lasts == second.lasts else phrase
        phrases.insert(
            0, mark_assumed(f"{opening} and {second.action} {second.lasts}", assumptions[0] or assumptions[1])
        )
    return first_that_fits(*phrases, max_length=max_length)


def describe_remaining(harms: Sequence[UserHarm], impacts: Sequence[Impact]) -> str:
    """Return what a headline adds to *harms*: the control plane, or Services that stay down after users recover."""
    down = [impact for impact in impacts if impact.is_felt]
    if any(impact.vertex == CONTROL_PLANE for impact in down):
        return " and takes down the control plane"
    permanent = sum(impact.is_permanent and impact.object.kind == SERVICE for impact in down)
    if permanent and all(harm.downtime_s < math.inf for harm in harms):
        return f"; {counted(permanent, 'Service')} {plural(permanent, 'stays', 'stay')} down"
    return ""


def word_harm(harm: UserHarm, permanent: str) -> HarmWords:
    """Word *harm*. *permanent* is the phrase for a harm that does not end."""
    names, lasts = list(dict.fromkeys(impact.name for impact in harm.impacts)), _describe_length(harm, permanent)
    match harm.kind:
        case HarmKind.DATA:
            names = list(dict.fromkeys(map(name_holder, harm.impacts)))
            short_names = listed([name_in(name) for name in names], 2)
            stores = first_that_fits(listed(names, 3), short_names, max_length=MAX_NAMES_LENGTH)
            if all(impact.recovery and loses_recent_writes(impact.recovery) for impact in harm.impacts):
                return HarmWords(f"loses recent writes to {stores}", f"recent writes to {stores} are lost", "")
            return HarmWords(f"loses the data of {stores}", f"the data of {stores} is lost", "")
        case HarmKind.REQUESTS:
            requests = describe_request_share(harm.share or 0.0)
            return HarmWords(f"stops {requests}", f"{requests} fail", lasts)
        case HarmKind.LOCKOUT:
            users = f"users in {listed(names, 3)}"
            return HarmWords(f"locks out {users}", f"{users} are locked out", lasts)
        case HarmKind.ERRORS:
            connections = f"{_describe_error_share(harm)} of new connections from users in {listed(names, 2)}"
            return HarmWords(f"fails {connections}", f"{connections} fail", lasts)
        case HarmKind.HOSTS:
            hosts = describe_entry_points(harm.impacts)
            verb = plural(len(hosts), "is", "are")
            return HarmWords(f"takes down {listed(hosts)}", f"{listed(hosts)} {verb} down", lasts)
        case HarmKind.LEDGER:
            verb = "stalls" if all(impact.effect is Effect.STALLS for impact in harm.impacts) else "stops"
            channels = f"channel {names[0]} stalls" if len(names) == 1 else f"{len(names)} channels stall"
            return HarmWords(f"{verb} ledger writes", channels, lasts)


def find_share_assumption(harm: UserHarm, beginning: InputSummary | None) -> Assumption | None:
    """Return the assumed rate behind the share of requests that *harm* stops, unless it stops all of them."""
    has_share = harm.kind is HarmKind.REQUESTS and not harm.is_total
    return beginning.assumed.requests if has_share and beginning else None


def load_caveats(impacts: Sequence[Impact], harms: Sequence[UserHarm], beginning: InputSummary | None) -> list[str]:
    """Name the assumed usage or rate behind the overload or the share of requests in the headline."""
    verdict = worst_verdict(impacts)
    assumption = find_overload_assumption((impact for impact in impacts if impact.verdict is verdict), beginning)
    if assumption is None and harms:
        assumption = find_share_assumption(harms[0], beginning)
    return assumed_caveats(assumption)


def describe_request_share(share: float) -> str:
    """Return "all requests", or a phrase such as "25% of requests"."""
    return "all requests" if share >= MIN_WHOLE_SHARE else f"{percent(min(100 * share, 99))} of requests"


def _describe_error_share(harm: UserHarm) -> str:
    errors = [impact.payload_as(FailedConnections).outside_pauses for impact in harm.impacts]
    peaks = {round(series.peak, 2) for series in errors}
    is_constant = len(peaks) == 1 and all(series.is_constant for series in errors)
    return f"{max(peaks):.0%}" if is_constant else f"up to {max(peaks):.0%}"


def _describe_length(harm: UserHarm, permanent: str) -> str:
    """Say how long *harm* lasts, as in "for up to ~6m", or how many of its objects stay down."""
    if count := sum(impact.is_permanent for impact in harm.impacts):
        return permanent if count == len(harm.impacts) else f"({count} {permanent})"
    if any(impact.downtime_s is None for impact in harm.impacts):
        return "for an unknown time"
    longest = approximate_duration(harm.downtime_s)
    if any(max(impact.downtimes_s) > longest_downtime_s(impact) for impact in harm.impacts):
        return f"for at least {longest}"
    shortest = approximate_duration(min(min(impact.downtimes_s) for impact in harm.impacts))
    return f"for {longest}" if shortest == longest else f"for up to {longest}"
