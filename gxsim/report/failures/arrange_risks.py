"""Give the risks of one answer their rows of ``fixes``, rank them, and merge those with the same cause and fix."""

from bisect import bisect
from collections.abc import Hashable, Iterable, Sequence
from dataclasses import replace

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.user_harms import DOWNTIME_CLASSES_S
from gxsim.analysis.failures.targets.risk_records import defer_repeats, has_like_victims
from gxsim.report.common.risk import MAX_TITLE_NAMES, USERS_PREFIX, Risk, choose_remark, rank_risks
from gxsim.report.failures.mechanisms import describe_mechanism
from gxsim.report.text.formatting import listed, plural
from gxsim.simulation.reasons import ReasonCode

# Their harm begins with a verb in the singular, such as "blocks the drain".
VERB_EFFECTS = (
    Effect.BLOCKS_DRAIN,
    Effect.BREAKS_QUORUM,
    Effect.RETURNS_TO_NODE,
    Effect.DELETED_BY_FORCE,
    Effect.PENDING,
)


def attach_fixes(risks: Iterable[Risk], fixes: Sequence[Fix]) -> list[Risk]:
    """Give each of *risks* its rows of *fixes*, without a change twice. Then rank and merge them."""
    by_subject: dict[str, list[Fix]] = {}
    for fix in fixes:
        for subject in fix.subjects:
            earlier = by_subject.setdefault(subject, [])
            if not (fix.label is Label.TO_DO and fix.changes and any(fix.changes == item.changes for item in earlier)):
                earlier.append(fix)
    return merge_risks(replace(risk, fixes=tuple(by_subject.get(risk.key, ()))) for risk in risks)


def merge_risks(risks: Iterable[Risk]) -> list[Risk]:
    """Rank *risks*, which have their ``fixes``, and merge those with the same harm, cause and fixes."""
    return [_merge(group) for group in _group_alike(defer_repeats(rank_risks(risks)))]


def _group_alike(risks: Iterable[Risk]) -> list[list[Risk]]:
    """Group the *risks* that may share a block. Each group has the position of its first."""
    groups: list[list[Risk]] = []
    by_likeness: dict[Hashable, list[list[Risk]]] = {}
    for risk in risks:
        buckets = [by_likeness.setdefault((cause, _identify(risk)), []) for cause in _list_causes(risk)]
        group = next((group for bucket in buckets for group in bucket if _may_share_block(group[0], risk)), None)
        if group is None:
            group = []
            groups.append(group)
            for bucket in buckets:
                bucket.append(group)
        group.append(risk)
    return groups


def _list_causes(risk: Risk) -> list[Hashable]:
    """Return the keys of the cause of *risk*. Words without a mechanism name its own pods, as a namesake's do."""
    if risk.cause_key is None:
        return []
    return [risk.cause_key, risk.short_name] if risk.fixes and not risk.mechanism else [risk.cause_key]


def _identify(risk: Risk) -> Hashable:
    """Return a value that is equal for the same harm in subjects that matter about as much."""
    stake = risk.stake
    if is_on_removed_node(risk):
        return risk.harm, stake.tier
    rank = stake.tier, stake.status, stake.needs_zone_failure, stake.rating.importance_class
    magnitude = bisect(DOWNTIME_CLASSES_S, stake.downtime_s)
    trigger = risk.shared_trigger or risk.trigger
    return risk.level, risk.harm, trigger, risk.common_remark, rank, magnitude, bool(risk.order_shares)


def _may_share_block(lead: Risk, other: Risk) -> bool:
    """Return True for the same fix, unless they take down different things."""
    if is_on_removed_node(lead):
        return lead.fixes == other.fixes
    return lead.fixes == other.fixes and (lead.name == other.name or has_like_victims(lead, other))


def is_on_removed_node(risk: Risk) -> bool:
    """Return True if *risk* loses a volume with a node. That is one cause, however different its victims are."""
    reasons = risk.mechanism.reasons if risk.mechanism else ()
    return any(reason.code is ReasonCode.VOLUME_ON_REMOVED_NODE for reason in reasons)


def _merge(group: Sequence[Risk]) -> Risk:
    lead = group[0]
    if len(group) == 1:
        return lead
    merged = replace(
        lead,
        parts=tuple(group),
        downtimes_s=tuple(downtime_s for risk in group for downtime_s in risk.downtimes_s),
        remark=choose_remark(group),
        breaks=_merge_breaks(group),
        owners=tuple(dict.fromkeys(owner for risk in group for owner in risk.owners)),
        keys=frozenset().union(*(risk.keys for risk in group)),
    )
    if len(merged.subjects) == 1:
        return merged
    has_verb = bool(lead.impacts) and lead.impacts[0].effect in VERB_EFFECTS and not lead.level
    harm = f"each {lead.harm}" if has_verb else lead.harm
    return replace(merged, harm=harm, trigger=lead.shared_trigger or lead.trigger, why=_merge_whys(group))


def _merge_whys(group: Sequence[Risk]) -> str:
    lead = group[0]
    if mechanisms := [risk.mechanism for risk in group if risk.mechanism and lead.mechanism]:
        return describe_mechanism(*mechanisms)
    return lead.why if all(risk.why == lead.why for risk in group) else _give_example(group, lead.why)


def _give_example(group: Sequence[Risk], text: str) -> str:
    """Say that *text* is about the first of *group*, and that the others differ only in names."""
    others = plural(len(group) - 1, "other one is", "others are")
    return f"For {_name_within(group, group[0])}: {text} The {others} alike."


def _name_within(group: Sequence[Risk], risk: Risk) -> str:
    """Name *risk*, with its namespace only if another of *group* has the same name."""
    is_ambiguous = any(other.short_name == risk.short_name and other.name != risk.name for other in group)
    return risk.name if is_ambiguous else risk.short_name.removeprefix(USERS_PREFIX)


def _merge_breaks(group: Sequence[Risk]) -> str:
    # One that takes down another of the group would repeat the title.
    keys = {key for risk in group for key in risk.keys}
    breaking = [risk for risk in group if risk.breaks]
    breaking = [risk for risk in breaking if keys.isdisjoint(risk.victims)] or breaking
    if len({risk.breaks for risk in breaking}) <= 1:
        return breaking[0].breaks if breaking else ""
    if len(breaking) > 2 and breaking[0].victims and len({risk.fallout for risk in breaking}) == 1:
        return _give_example(breaking, breaking[0].breaks)
    names_by_text: dict[str, list[str]] = {}
    for risk in breaking:
        names_by_text.setdefault(risk.breaks, []).append(_name_within(group, risk))
    sentences = []
    for text, names in list(names_by_text.items())[:MAX_TITLE_NAMES]:
        sentences.append(f"For {'each of ' if names[1:] else ''}{listed(names, MAX_TITLE_NAMES)}: {text}")
    return " ".join(sentences)
