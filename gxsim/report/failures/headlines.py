"""Give the headline the subject of the first block."""

import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.analysis.failures.outage.effects import Effect, FailedRequests
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.user_harms import HarmKind, UserHarm, find_user_harms, has_modelled_outage
from gxsim.analysis.failures.targets.applications import Application
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.stakes import BRIEF_S
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.report.capacity.names import MAX_TWO_LINES, first_that_fits
from gxsim.report.common.risk import Risk, describe_shares
from gxsim.report.failures.dependants import describe_hosts, name_object
from gxsim.report.failures.risks import APPLICATION_TITLES
from gxsim.report.failures.user_harms import describe_remaining, describe_user_harms
from gxsim.report.text.formatting import counted, listed, plural, time_range
from gxsim.simulation.dependencies.graph import GROUP
from gxsim.util.sentences import capitalise

MAX_QUALIFIED_NAME = 32
FAR_LONGER = 2  # times the downtime that a headline names
PRONOUNS = ("it", "them")


class EventWords(NamedTuple):
    """The effects of an event, as a *clause* that follows "Losing node-1". The *brief* form names only the first.

    *others* is a sentence that counts the applications beyond *clause* that go down, if there are any.
    """

    clause: str
    others: str = ""
    brief: str = ""

    def complete(self, opening: str, finish: Callable[[str], str] = str) -> str:
        """Return the fullest headline that starts with *opening* and fits two lines. *finish* amends its sentence."""
        sentence = finish(f"{opening} {self.clause}.")
        candidates = f"{sentence} {self.others}".strip(), sentence, finish(f"{opening} {self.brief or self.clause}.")
        return first_that_fits(*candidates, max_length=MAX_TWO_LINES)


def find_leading_outage(risks: Sequence[Risk]) -> Risk | None:
    """Return the first of *risks* in which something is certainly down, or which harms the users of a Model."""
    return next((risk for risk in risks if risk.stake.is_down or risk.stake.user_harm), None)


def has_part_in(risk: Risk, harm: UserHarm) -> bool:
    """Return True if *risk* brings about some of *harm*. Simulated requests do not record why they fail."""
    if isinstance(harm.impacts[0].payload, FailedRequests) and risk.stake.user_harm:
        return True
    suffered = (*risk.impacts, *(judgement.impact for judgement in risk.dependants))
    return not {impact.object for impact in suffered}.isdisjoint(impact.object for impact in harm.impacts)


def list_user_harms(judge: Judge, risk: Risk | None, impacts: Iterable[Impact]) -> list[UserHarm]:
    """Return what an event with *impacts* does to users: lost data, the harms of *risk*, and then the others.

    Each harm has its size in the whole event, since several risks may stop different requests.
    """
    harms = find_user_harms(impacts, judge.classifier.model)
    if risk is None:
        return harms
    return sorted(harms, key=lambda harm: (harm.kind is not HarmKind.DATA, not has_part_in(risk, harm)))


def name_in_headline(judge: Judge, risk: Risk, max_length: int = MAX_QUALIFIED_NAME) -> str:
    """Name the workload or other object in which *risk* begins, for a sentence.

    A name beyond *max_length* keeps its namespace only if another workload has the same name.
    """
    subject = risk.subject
    if subject.kind == "Pod":
        return risk.short_name
    if risk.name != str(subject):  # such as a host, or cluster DNS
        return risk.name
    if subject.kind == GROUP or len(str(subject)) > max_length:
        return name_object(judge, subject)
    return str(subject)


def describe_problem(judge: Judge, risks: Sequence[Risk], length: str) -> str:
    """Return a verb phrase for *risks* of one kind, such as "takes down shop/db for ~9m, and with it a.example".

    *length* is the phrase for how long an outage lasts; it may be empty.
    """
    impact = risks[0].impacts[0]
    max_length = MAX_QUALIFIED_NAME // min(len(risks), 2)
    names = listed(list(dict.fromkeys(name_in_headline(judge, risk, max_length) for risk in risks)), 2)
    if risks[0].stake.loses_data:
        return f"loses the data of {names}"
    if not impact.is_down:
        verb = "overloads" if impact.effect is Effect.OVERLOADED else "disrupts"
        return f"{verb if impact.is_certain else 'may take down'} {names}"
    phrase = describe_outage(names, length, risks, is_certain=impact.is_certain)
    hosts = describe_hosts(judge, [judgement for risk in risks for judgement in risk.dependants])
    if hosts is None:
        return phrase
    link = plural(len(risks), "with it", "with them") if hosts.is_certain else "may take down"
    return f"{phrase}, and {link} {hosts.names}"


def describe_outage(names: str, length: str, risks: Sequence[Risk], *, is_certain: bool = True) -> str:
    """Return a verb phrase for the outage of *risks*, such as "can take down shop/db for ~9m"."""
    shares = [share for risk in risks for share in risk.order_shares]
    verb = "takes"
    if not is_certain:
        verb = "may take"
    elif shares:
        verb = "can take"
    if risks and all(risk.impacts and risk.impacts[0].awaits_unsealing for risk in risks):
        length = "until somebody unseals it"
    action = f"{verb} {names} down" if names in PRONOUNS else f"{verb} down {names}"
    return " ".join(filter(None, [action, length, describe_shares(shares)]))


def join_actions(judge: Judge, first: Risk, outage: Risk, action: str) -> str:
    """Combine the *first* risk, which is no outage, with the verb phrase *action* for the first *outage*."""
    if first.subject == outage.subject and first.stake.loses_data:
        return f"{action}, and loses its data"
    problem = describe_problem(judge, [replace(first, dependants=())], "")
    if first.impacts[0].is_undecided_failover:  # what is known leads
        return f"{action}; it also {problem}"
    return f"{problem}, and {action}"


class UserWording(NamedTuple):
    """The input for a clause on how *impacts* harm the users of a Model, in about *max_length* characters.

    *describe_end* returns the phrase for a harm that does not end by itself, such as "until repair".
    """

    impacts: Sequence[Impact]
    describe_end: Callable[[UserHarm], str]
    beginning: InputSummary | None
    max_length: int


def describe_event(
    judge: Judge, risks: Sequence[Risk], describe_length: Callable[[Risk], str], users: UserWording | None = None
) -> EventWords | None:
    """Say what one event does, beginning with the first of its *risks*. Return None if nothing goes down.

    *describe_length* returns the phrase for how long an outage lasts. With *users*, what they notice stands for it.
    """
    harms = list_user_harms(judge, risks[0], users.impacts) if users and risks else []
    if users and has_modelled_outage(harms):
        return _describe_user_outage(judge, risks[0], describe_length, users, harms)
    return _describe_outages(judge, risks, describe_length)


def _describe_user_outage(
    judge: Judge, first: Risk, describe_length: Callable[[Risk], str], users: UserWording, harms: Sequence[UserHarm]
) -> EventWords:
    """Word the *harms* to users. The *first* risk precedes them if it has no part in them."""
    opening = ""
    if not any(has_part_in(first, harm) for harm in harms):
        opening = f"{describe_problem(judge, [replace(first, dependants=())], describe_length(first))}, and "
    remark, end = describe_remaining(harms, users.impacts), users.describe_end(harms[0])
    clause = describe_user_harms(harms, end, users.max_length - len(opening + remark), users.beginning)
    brief = describe_user_harms(harms[:1], end, beginning=users.beginning)
    return EventWords(opening + clause + remark, brief=opening + brief + remark)


def _describe_outages(judge: Judge, risks: Sequence[Risk], describe_length: Callable[[Risk], str]) -> EventWords | None:
    outages = [risk for risk in risks if risk.stake.is_down]
    if not outages:
        return None
    first, length = outages[0], describe_length(outages[0])
    named = [first]
    second = next((risk for risk in outages if risk.application != first.application), None)
    is_as_serious = second and second.stake.rating.is_key == first.stake.rating.is_key
    is_as_long = second and describe_length(second) == length and second.order_shares == first.order_shares
    if second and is_as_serious and second.stake.is_minor == first.stake.is_minor and is_as_long:
        named.append(second)
    clause, brief = (
        describe_problem(judge, named, length),
        describe_outage(name_in_headline(judge, first), length, [first]),
    )
    if risks[0] is not first and not risks[0].impacts[0].is_preexisting:
        clause = join_actions(judge, risks[0], first, describe_problem(judge, [first], length))
        brief, named = join_actions(judge, risks[0], first, brief), [first]
    return EventWords(clause, _count_other_outages(risks, named), brief)


def _count_other_outages(risks: Sequence[Risk], named: Sequence[Risk]) -> str:
    """Name or count the applications that go down besides those that are *named*. Return "" for none."""
    down: dict[Application, bool] = {}  # whether it stays down
    for risk in risks:
        if risk.stake.is_down:
            down[risk.application] = down.get(risk.application, False) or risk.stake.is_permanent
        for judgement in risk.dependants:
            if judgement.impact.is_felt and not judgement.impact.is_entry_point:
                is_permanent = down.get(judgement.application, False) or judgement.impact.is_permanent
                down[judgement.application] = is_permanent
    for risk in named:
        down.pop(risk.application, None)
    count, permanent = len(down), sum(down.values())
    if not count:
        return ""
    length = "" if permanent else _describe_longer_outage(risks, named)
    if count == 1:
        [application] = down
        names = (risk.short_name for risk in risks if risk.application == application and risk.stake.is_down)
        name = next(names, application.name)
        name = capitalise(name) if application in APPLICATION_TITLES else name
        return f"{name} {'stays' if permanent else 'goes'} down too{length}."
    subject = counted(count, "more application")
    if permanent == count:
        return f"{subject} stay down."
    remark = f"; {permanent} {plural(permanent, 'stays', 'stay')} down" if permanent else ""
    return f"{subject} go down{remark}{length}."


def _describe_longer_outage(risks: Sequence[Risk], named: Sequence[Risk]) -> str:
    """Return a remark such as ", for up to 10m" if an outage in the tier of those *named* may far outlast them."""
    named_s = max((downtime_s for risk in named for downtime_s in risk.downtimes_s), default=math.inf)
    applications = {risk.application for risk in named}
    others = (risk for risk in risks if risk.tier is named[0].tier and risk.application not in applications)
    longest_s = max((downtime_s for risk in others if risk.stake.is_down for downtime_s in risk.downtimes_s), default=0)
    if not max(FAR_LONGER * named_s, BRIEF_S) < longest_s < math.inf:
        return ""
    return f", for up to {time_range([longest_s]).removeprefix('~')}"
