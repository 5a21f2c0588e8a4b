"""Rank the risks of one answer, merge those with the same cause and fix, and give each its fix."""

from bisect import bisect
from collections.abc import Hashable, Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.analysis.advice.adviser import Adviser, Trouble
from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.outage.user_harms import DOWNTIME_CLASSES_S
from gxsim.analysis.remediation.recommendation import Recommendations
from gxsim.report.common.risk import MAX_TITLE_NAMES, USERS_PREFIX, Risk, rank_risks, split_risks
from gxsim.report.common.risk_list import RiskList
from gxsim.report.failures.fix_texts import describe_fixes
from gxsim.report.failures.mechanisms import describe_mechanism
from gxsim.report.text.formatting import listed, plural


class ArrangedRisks(NamedTuple):
    """The *risks* for an Answer, and the *notes* on their fixes, which must be among its facts.

    If it *has_patches*, ``--out`` would write the fix of a block.
    """

    risks: list[Risk]
    notes: Sequence[str] = ()
    has_patches: bool = False


def arrange_risks(
    risks: Iterable[Risk], adviser: Adviser | None, *, try_fixes: bool = True, are_numbered: bool = True
) -> ArrangedRisks:
    """Rank and merge *risks*, and ask the *adviser* for their fixes.

    Only the fixes of those that get a block are simulated, and none without *try_fixes*. A headline needs no adviser.
    Unless the risks *are_numbered* on the screen, no fix refers to the number of another.
    """
    ranked = rank_risks(risks)
    if adviser is None:
        return ArrangedRisks(ranked)
    merged = [_merge(group) for group in _group_alike(_with_plain_fix(risk, adviser) for risk in ranked)]
    leading = [risk for risk in RiskList.of(merged).blocks if risk.trouble is not None]
    others = [risk for risk in merged if risk not in leading]
    troubles = [_list_troubles([risk]) for risk in leading]
    recommendations = adviser.recommend(troubles, _list_troubles(others), try_fixes=try_fixes)
    with_fixes = dict(zip(leading, _with_fixes(leading, recommendations, are_numbered=are_numbered), strict=True))
    for risk in others:
        if risk.parts and risk.trouble is not None:
            with_fixes[risk] = _with_plain_fix(risk, adviser)
    arranged = [with_fixes.get(risk, risk) for risk in merged]
    return ArrangedRisks(arranged, describe_fixes(recommendations).notes, recommendations.has_patches)


def attach_fixes(risks: Iterable[Risk], fixes: Sequence[Fix]) -> list[Risk]:
    """Give each of *risks* its rows of *fixes*, and then rank and merge them."""
    by_subject: dict[str, list[Fix]] = {}
    for fix in fixes:
        for subject in fix.subjects:
            by_subject.setdefault(subject, []).append(fix)
    return merge_risks(replace(risk, fixes=tuple(by_subject.get(risk.key, ()))) for risk in risks)


def merge_risks(risks: Iterable[Risk]) -> list[Risk]:
    """Rank *risks*, which have their ``fixes``, and merge those with the same harm, cause and fixes."""
    return [_merge(group) for group in _group_alike(rank_risks(risks))]


def _list_troubles(risks: Iterable[Risk]) -> list[Trouble]:
    return [part.trouble for part in split_risks(risks) if part.trouble is not None]


def _with_plain_fix(risk: Risk, adviser: Adviser) -> Risk:
    if risk.trouble is None:
        return risk
    return _with_fixes([risk], adviser.recommend_plainly(_list_troubles([risk])))[0]


def _with_fixes(risks: Sequence[Risk], recommendations: Recommendations, *, are_numbered: bool = True) -> list[Risk]:
    texts = describe_fixes(recommendations, are_numbered=are_numbered).blocks
    fixed = []
    for risk, text, fix in zip(risks, texts, recommendations.fixes, strict=True):
        # The file of a finding is no place for a new node.
        place = text.where or ("" if fix.proposal.like else risk.place)
        with_fix = replace(risk, fix=text.fix, place=place, trial_options=text.options, proposal=fix.proposal)
        fixed.append(replace(with_fix, has_patch=fix.helps_today))
    return fixed


def _group_alike(risks: Iterable[Risk]) -> list[list[Risk]]:
    """Group the *risks* that may share a block. Each group has the position of its first."""
    groups: list[list[Risk]] = []
    by_likeness: dict[Hashable, list[list[Risk]]] = {}
    for risk in risks:
        candidates = [] if risk.cause_key is None else by_likeness.setdefault(_identify(risk), [])
        group = next((group for group in candidates if _may_share_block(group[0], risk)), None)
        if group is None:
            group = []
            groups.append(group)
            candidates.append(group)
        group.append(risk)
    return groups


def _identify(risk: Risk) -> Hashable:
    """Return a value that is equal for the same harm and cause in subjects that matter about as much."""
    stake = risk.stake
    rank = stake.tier, stake.status, stake.needs_zone_failure, stake.rating.importance_class
    magnitude = bisect(DOWNTIME_CLASSES_S, stake.downtime_s)
    trigger = risk.shared_trigger or risk.trigger
    return risk.cause_key, risk.level, risk.harm, trigger, risk.remark, rank, magnitude, bool(risk.order_shares)


def _may_share_block(lead: Risk, other: Risk) -> bool:
    """Return True for the same fix, unless each takes down other workloads, which one Breaks would mix up."""
    is_same_fix = lead.proposal.is_like(other.proposal) if lead.proposal and other.proposal else lead.fix == other.fix
    is_same_fix &= lead.fixes == other.fixes
    is_chain = bool(lead.keys & other.victims or other.keys & lead.victims)
    return is_same_fix and (is_chain or lead.name == other.name or not (lead.victims or other.victims))


def _merge(group: Sequence[Risk]) -> Risk:
    lead = group[0]
    if len(group) == 1:
        return lead
    merged = replace(
        lead,
        parts=tuple(group),
        downtimes_s=tuple(downtime_s for risk in group for downtime_s in risk.downtimes_s),
        breaks=_merge_breaks(group),
        owners=tuple(dict.fromkeys(owner for risk in group for owner in risk.owners)),
        keys=frozenset().union(*(risk.keys for risk in group)),
    )
    if len(merged.subjects) == 1:
        return merged
    return replace(merged, trigger=lead.shared_trigger or lead.trigger, why=_merge_whys(group))


def _merge_whys(group: Sequence[Risk]) -> str:
    lead = group[0]
    if mechanisms := [risk.mechanism for risk in group if risk.mechanism and lead.mechanism]:
        return describe_mechanism(*mechanisms)
    if all(risk.why == lead.why for risk in group):
        return f"For each of them: {lead.why}"
    return f"For {lead.short_name}: {lead.why} The {plural(len(group) - 1, 'other one is', 'others are')} alike."


def _merge_breaks(group: Sequence[Risk]) -> str:
    # One that takes down another of the group would repeat the title.
    keys = {key for risk in group for key in risk.keys}
    breaking = [risk for risk in group if risk.breaks]
    breaking = [risk for risk in breaking if keys.isdisjoint(risk.victims)] or breaking
    if len({risk.breaks for risk in breaking}) <= 1:
        return breaking[0].breaks if breaking else ""
    names_by_text: dict[str, list[str]] = {}
    for risk in breaking:
        names_by_text.setdefault(risk.breaks, []).append(risk.short_name.removeprefix(USERS_PREFIX))
    sentences = []
    for text, names in list(names_by_text.items())[:MAX_TITLE_NAMES]:
        sentences.append(f"For {'each of ' if names[1:] else ''}{listed(names, MAX_TITLE_NAMES)}: {text}")
    return " ".join(sentences)
