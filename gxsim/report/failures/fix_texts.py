"""Word the Fix and the Where of each numbered block. Start with ``describe_fixes``."""

import math
import shlex
from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from gxsim.analysis.base.fix_locations import FixLocation
from gxsim.analysis.placement.admission_denials import describe_quota_limits
from gxsim.analysis.remediation.fixes import NOT_SIMULATED, Objection, ObjectionCode, format_options
from gxsim.analysis.remediation.plan import Gain
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.remediation.recommendation import Recommendations, RiskFix, Stopgap, Untried
from gxsim.analysis.remediation.recovery_actions import taint_command
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.model.k8s.node_names import shorten_node_names
from gxsim.report.common.advice import WITHOUT_OUTAGE, as_sentence
from gxsim.report.common.locations import describe_location
from gxsim.report.text.formatting import UNTIL_REPAIR, approximate_duration, counted, listed

MAX_PLACES = 2
HARMS = (ObjectionCode.HARMFUL, ObjectionCode.WORSE, ObjectionCode.PREEMPTS, ObjectionCode.BLOCKS_REPLACEMENT)
UNTRIED = {
    Untried.NOT_ASKED: NOT_SIMULATED,
    Untried.OVER_BUDGET: f"{NOT_SIMULATED}, to keep this answer quick",
    Untried.NEEDS_ADVISE: f"{NOT_SIMULATED} without --advise",
    Untried.OUTSIDE_INPUT: f"{NOT_SIMULATED}, because that lies outside the cluster's manifests",
    Untried.NAMED_PODS: f"{NOT_SIMULATED}, because it replaces pods that a fault names",
    Untried.NOT_APPLICABLE: f"{NOT_SIMULATED}, because gxsim could not apply it to this input",
    Untried.NEEDS_DECISION: NOT_SIMULATED,
}


class FixText(NamedTuple):
    """The sentences of a *fix*, and *where* it is made: a phrase without a full stop, or "".

    *options* are those of the command line that repeat its trial, if there was one.
    """

    fix: str
    where: str = ""
    options: str = ""


class FixTexts(NamedTuple):
    """The texts of the *blocks* of a screen, and the *notes* that go below them. No block refers to a later one."""

    blocks: tuple[FixText, ...]
    notes: tuple[str, ...] = ()


def describe_fixes(recommendations: Recommendations, *, are_numbered: bool = True) -> FixTexts:
    """Word the *recommendations* for the risks of one screen. They refer to each other by number if they have one."""
    blocks, first_with_nodes = [], dict[str, str]()
    labels = [f"fix {number}" if are_numbered else "a fix above" for number in range(1, len(recommendations.fixes) + 1)]
    for label, fix in zip(labels, recommendations.fixes, strict=True):
        sentences, nodes = [*_describe_action(fix, labels), _describe_quota(fix)], _describe_new_nodes(fix)
        if nodes in first_with_nodes:  # several fixes can share their nodes
            sentences.append(f"It shares the new nodes of {first_with_nodes[nodes]}")
        elif nodes:
            first_with_nodes[nodes] = label
            # A patch takes effect at once, and could take room that other pods need. A migration is planned anyway.
            sentences = [*sentences, f"It needs {nodes}"] if fix.proposal.known else [f"Add {nodes} first", *sentences]
        where = "" if fix.same_as is not None else _describe_places(fix)
        options = format_options(fix.outcome.fixes, recommendations.ambiguous) if isinstance(fix.outcome, Gain) else ""
        blocks.append(FixText(" ".join(as_sentence(sentence) for sentence in sentences if sentence), where, options))
    stopgap = recommendations.stopgap
    return FixTexts(tuple(blocks), (_describe_stopgap(stopgap),) if stopgap else ())


def summarise_fix(fix: RiskFix) -> tuple[str, str, list[str]]:
    """Word *fix* for a row of a table: its action, its gain, and the sentences on its price."""
    action = ". ".join(step.action for step in fix.proposal.joined_steps)
    sentences, nodes = [*_describe_known(fix.proposal), _describe_quota(fix)], _describe_new_nodes(fix)
    if nodes:
        sentences.append(f"It needs {nodes}")
    gain = _describe_gain(fix.outcome) if isinstance(fix.outcome, Gain) else NOT_SIMULATED
    if isinstance(fix.outcome, Objection):
        gain = "none yet"
        sentences.append(_describe_obstacle(fix.outcome))
    return action[:1].lower() + action[1:], gain, [as_sentence(sentence) for sentence in sentences if sentence]


def _describe_known(proposal: Proposal) -> list[str]:
    """Give the downside and the remarks of the entry that *proposal* comes from, if any."""
    if not (known := proposal.known):
        return []
    opening = "This is a migration:" if known.entry.is_migration else "This setting has a downside:"
    downside = [f"{opening} {known.entry.downside}"] if known.entry.downside else []
    return [*downside, *known.remarks]


def _describe_action(fix: RiskFix, labels: Sequence[str]) -> list[str]:
    """Give the steps of *fix* with what they gain, then their conditions. *labels* name the fixes of the screen."""
    proposal, remark = fix.proposal, _describe_outcome(fix)
    if fix.same_as is not None:
        return [_with_remark(f"Make the change of {labels[fix.same_as]}, which covers this too", remark)]
    *steps, last = (step.action for step in proposal.joined_steps)
    conditions = dict.fromkeys(condition for step in proposal.steps for condition in step.conditions)
    sentences = [*steps, _with_remark(last, remark), *conditions, proposal.remains]
    sentences += _describe_known(proposal)
    if fix.further:
        sentences.append(f"It also applies to {counted(fix.further, 'more workload')}")
    if isinstance(fix.outcome, Objection):
        sentences.append(_describe_obstacle(fix.outcome))
    return sentences


def _with_remark(sentence: str, remark: str) -> str:
    return f"{sentence} ({remark})" if remark else sentence


def _describe_outcome(fix: RiskFix) -> str:
    if isinstance(fix.outcome, Gain):
        if fix.outcome.before_s == math.inf:  # the title says how long that is
            return f"cuts the downtime to {_describe_downtime_after(fix.outcome)}"
        return f"downtime {_describe_gain(fix.outcome)}"
    if fix.proposal.known and fix.proposal.known.obstacle:
        return f"{NOT_SIMULATED}, because {fix.proposal.known.obstacle}"
    return UNTRIED[fix.outcome] if isinstance(fix.outcome, Untried) else ""


def _describe_downtime_after(gain: Gain) -> str:
    return approximate_duration(gain.after_s) if gain.after_s else WITHOUT_OUTAGE[gain.remaining_errors]


def _describe_gain(gain: Gain) -> str:
    after = _describe_downtime_after(gain)
    if gain.before_s is None:
        return f"afterwards: {after}"
    return f"{UNTIL_REPAIR if gain.before_s == math.inf else approximate_duration(gain.before_s)} → {after}"


def _describe_obstacle(obstacle: Objection) -> str:
    if obstacle.code is ObjectionCode.NO_GAIN:
        return "That alone did not shorten the outage in a simulation"
    if obstacle.code in HARMS:
        return f"Do not apply it yet, because it did harm in a simulation: {obstacle}"
    return f"In a simulation, that was not enough: {obstacle}"


def _describe_quota(fix: RiskFix) -> str:
    """Return a sentence on the quota that *fix* needs, or "" if it needs none or its action raises it."""
    if not isinstance(fix.outcome, Gain) or fix.same_as is not None or not fix.outcome.quota_limits:
        return ""
    if fix.proposal.has_objection(ObjectionCode.QUOTA_FULL):
        return ""
    return f"First raise {describe_quota_limits(fix.outcome.quota_limits)}"


def _describe_new_nodes(fix: RiskFix) -> str:
    """Count the nodes that *fix* needs besides those that its action adds. Return "" for none."""
    if not isinstance(fix.outcome, Gain) or fix.same_as is not None:
        return ""
    likes = Counter(item.target.name for item in fix.outcome.fixes if item.kind is Remedy.ADD_NODE)
    likes -= Counter(fix.proposal.new_nodes)
    return _describe_nodes(likes) if likes else ""


def _describe_nodes(likes: Counter[str]) -> str:
    """Count the new nodes by the node that they copy, as in "2 more nodes like a and b"."""
    names = shorten_node_names(likes)
    if len(likes) == 1 or likes.total() == len(likes):
        return f"{counted(likes.total(), 'more node')} like {listed([names[like] for like in likes], len(likes))}"
    return listed([f"{counted(count, 'more node')} like {names[like]}" for like, count in likes.items()], len(likes))


def _describe_stopgap(stopgap: Stopgap) -> str:
    command, gain = shlex.join(taint_command("NODE")), stopgap.gain
    downtime = _describe_downtime_after(gain)
    return (
        f"During such an outage, moving the pod by hand can cut the downtime of {gain.victim.name} to {downtime}. "
        f"Power the failed node off first, or two pods may write to one volume. Then run: {command}"
    )


def _describe_places(fix: RiskFix) -> str:
    names = list(dict.fromkeys(map(_describe_place, fix.places)))
    return listed(names, MAX_PLACES) if names else ""


def _describe_place(place: FixLocation) -> str:
    return f"{place.path}:{place.line}" if place.line > 1 and not place.release else describe_location(place)
