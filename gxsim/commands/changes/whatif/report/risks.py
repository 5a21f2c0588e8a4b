"""The harm that a change does, as risks. An outage shares one with the finding that causes it."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.analysis.base.fix_table import Label, list_fixes, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.outages import CONTROL_PLANE
from gxsim.analysis.failures.outage.races import find_blocked_share, find_outage_share, find_pending_share
from gxsim.analysis.failures.targets.judge import Judge, Status
from gxsim.analysis.failures.targets.mechanisms import Mechanism, MechanismFinder, find_protected_workload, split_reason
from gxsim.analysis.failures.targets.risk_records import build_record, identify_fallout, list_keys
from gxsim.analysis.failures.targets.root_causes import Consequence
from gxsim.analysis.failures.targets.severe_harm import SevereHarm, classify_severe_harm
from gxsim.analysis.failures.targets.stakes import Urgency, weigh_impact
from gxsim.commands.changes.diff.finding_order import FAILURE_RULES
from gxsim.commands.changes.diff.report.cause_blocks import with_block_texts
from gxsim.commands.changes.diff.result import DiffResult
from gxsim.commands.changes.review.finding_stakes import find_subject
from gxsim.commands.changes.review.findings import ERROR, NOT_READY, WARNING, Downtime, Finding
from gxsim.commands.changes.review.report.finding_risks import finding_risk
from gxsim.commands.changes.whatif.causes import (
    POOL_SUBJECT,
    ChangeCauses,
    explain_eviction,
    find_victims,
    get_downtime_s,
    is_eviction,
    lacks_dependency,
    name_obstacle,
)
from gxsim.commands.changes.whatif.result import WhatIf
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.suite import Disruption
from gxsim.report.common.risk import Risk
from gxsim.report.failures.arrange_risks import is_on_removed_node, merge_risks
from gxsim.report.failures.impact_rows import describe_row
from gxsim.report.failures.mechanisms import describe_mechanism, describe_preemption, mechanism_key
from gxsim.report.failures.risks import describe_record, describe_victims, name_subject
from gxsim.report.text.formatting import UNTIL_REPAIR, approximate_duration, listed
from gxsim.simulation.dependencies.graph import GROUP
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.util.sentences import NamedNode, Sentence, join_sentences

REPLICAS_RULE = "replicas"
MAX_LATER_NAMES = 2
NEXT_POD_RULES = ("quota", "strategy")  # about the pods that a later rollout would create
# The warnings that are more than a cost or a reminder.
HARMFUL_WARNINGS = ("hpa-at-max", "overload", "preempted", NOT_READY)


class ChangeRisk(NamedTuple):
    """A *risk*, and the *finding* that reports it."""

    risk: Risk
    finding: Finding


class ChangeRisks:
    """Words the errors of *review*, which is that of *result* within one namespace or all."""

    def __init__(self, result: WhatIf, review: DiffResult):
        self._result, self._causes, self._fixes = result, ChangeCauses(result), list_fixes(review.fixes)
        self._before, self._after = self._causes.before, self._causes.after
        self._mechanisms = MechanismFinder(self._after)
        harms = [finding for finding in review.all_findings if is_harm(finding)]
        self._findings = [finding for finding in harms if not _follows_quorum(self._before, finding, harms)]

    def list_risks(self) -> list[ChangeRisk]:
        """Return the risks, most important first."""
        by_subject: dict[str, list[ChangeRisk]] = {}
        for finding in self._findings:
            for risk in self._describe(finding):
                by_subject.setdefault(risk.name, []).append(ChangeRisk(risk, finding))
        risks = [item for group in by_subject.values() for item in self._join(group)]
        victims = {key for item in risks if not lacks_dependency(item.finding) for key in item.risk.victims}
        risks = [item for item in risks if not (_is_only_symptom(item) and item.risk.keys & victims)]
        risks = _with_later_outages([ChangeRisk(_complete(item), item.finding) for item in risks])
        risks = _with_later_harms(risks)
        return sorted(map(self._with_order_share, risks), key=lambda item: item.risk.stake.rank)

    def merge(self, risks: Sequence[ChangeRisk]) -> list[Risk]:
        """Merge like *risks*. Those that lose their volumes with one node get one list of what they take down."""
        merged = merge_risks(item.risk for item in risks)
        return [self._with_joint_victims(risk) if risk.parts and is_on_removed_node(risk) else risk for risk in merged]

    def _with_joint_victims(self, risk: Risk) -> Risk:
        dependants = sorted((item for part in risk.parts for item in part.dependants), key=Consequence.of)
        worst = {item.impact.object: item for item in dependants}
        others = [item for ref, item in worst.items() if risk.keys.isdisjoint(list_keys(self._before, [ref]))]
        return replace(risk, breaks=describe_victims(self._before, others, math.inf))

    def _with_order_share(self, item: ChangeRisk) -> ChangeRisk:
        risk, races = item.risk, self._result.races
        if item.finding.downtime or item.finding.failed_node:  # it needs a failure after the change
            return item
        share = None
        if risk.stake.urgency is Urgency.BLOCKS_DRAIN:
            share = find_blocked_share(races)
        elif risk.stake.is_down:
            share = find_outage_share(races, risk.keys, is_permanent=risk.stake.is_permanent)
        elif item.finding.rule == NOT_READY:
            share = find_pending_share(races, risk.keys)
        return ChangeRisk(replace(risk, order_share=share), item.finding)

    def _describe(self, finding: Finding) -> Iterator[Risk]:
        """Yield the risk of *finding*, or one for each obstacle if it stands for those to the drain of a node."""
        if obstacles := self._causes.list_obstacles(finding):
            yield from map(self._describe_obstacle, obstacles)
            return
        finding = self._causes.with_old_workloads(finding)
        judge = self._after if finding.downtime else self._causes.choose_judge(find_subject(self._before, finding))
        risk = finding_risk(judge, with_block_texts(finding), self._mechanisms)
        risk = replace(risk, level="", stake=replace(risk.stake, rating=judge.importance.of(risk.subject)))
        risk = replace(risk, fixes=select_fixes(self._fixes, [finding.key]))
        if finding.rule == NOT_READY:
            pools = select_fixes(select_fixes(self._fixes, [POOL_SUBJECT]), risk.keys)
            risk = replace(risk, fixes=(*risk.fixes, *pools))
        if finding.root_cause == finding.object == CONTROL_PLANE and finding.verdict is Verdict.AT_RISK:
            risk = replace(risk, stake=replace(risk.stake, is_down=True, is_permanent=True))
        if finding.failed_node or finding.rule in FAILURE_RULES:
            risk = _after_failure(risk, finding.downtime)
        elif finding.verdict is Verdict.DATA_LOSS and not finding.failure:
            risk = _with_lost_data(risk)
        if lost := self._causes.find_lost_volume(finding):
            yield _with_mechanism(risk, lost.mechanism)
        elif is_eviction(finding):
            yield _with_mechanism(risk, explain_eviction(self._before, finding.impacts[0])[0])
        elif isinstance(finding.why, Reason) and not finding.explanation:
            yield _with_mechanism(risk, Mechanism(tuple(split_reason(finding.why))))
        else:
            yield risk

    def _describe_obstacle(self, impact: Impact) -> Risk:
        judge = self._before
        row = describe_row(impact, "", self._mechanisms.of_impact(impact))
        stake = weigh_impact(judge, impact, Status.UNTARGETED)
        risk = describe_record(judge, build_record(judge, [impact], stake), harm=row.effect, mechanism=row.mechanism)
        risk = replace(risk, fixes=select_fixes(self._fixes, [name_obstacle(impact)]))
        if protected := find_protected_workload(judge, row.mechanism):
            return replace(risk, subject=protected, name=name_subject(judge, protected))
        if classify_severe_harm(judge.classifier.state, impact) is not SevereHarm.LOST_DATA:
            return risk
        risk = _with_lost_data(risk)
        lost = self._causes.find_erased_volume(impact)
        return _with_mechanism(risk, lost.mechanism) if lost else risk

    def _join(self, group: Sequence[ChangeRisk]) -> Iterator[ChangeRisk]:
        """Join the risks of one workload: its longest outage, what causes that, and what else follows."""
        outages = sorted(
            (item for item in group if item.finding.is_symptom), key=lambda item: -get_downtime_s(item.finding)
        )
        others = [item for item in group if not item.finding.is_symptom]
        blockers = [item for item in others if item.risk.stake.urgency is Urgency.BLOCKS_DRAIN]
        for index, item in enumerate(blockers):  # one PDB may block the drain of several nodes
            if any(_list_codes(item.risk) == _list_codes(earlier.risk) for earlier in blockers[:index]):
                others = [other for other in others if other is not item]
        last_copy = next((item for item in blockers if ReasonCode.HOLDS_LAST_COPY in _list_codes(item.risk)), None)
        if last_copy and last_copy.risk.mechanism and outages and loses_data(outages[0].risk):  # one cause, one fix
            risk = replace(_with_mechanism(outages[0].risk, last_copy.risk.mechanism), fixes=last_copy.risk.fixes)
            outages[0] = ChangeRisk(risk, outages[0].finding)
            others = [item for item in others if item is not last_copy]
        scaling = next((item for item in others if item.finding.rule == REPLICAS_RULE), None)
        if scaling and len(group) > 1:
            harm = next(item for item in (*outages, *others) if item is not scaling)
            why = f"The change lowers replicas from {scaling.finding.before} to {scaling.finding.after}."
            risk = replace(harm.risk, why=why, mechanism=None, cause_key=why, fixes=scaling.risk.fixes)
            yield ChangeRisk(self._with_outage(risk, harm.finding) if outages else risk, harm.finding)
            return
        causes = [item for item in others if loses_data(item.risk) or item.finding.rule == NOT_READY]
        causes.sort(key=lambda item: not loses_data(item.risk))
        if not outages and causes and loses_data(causes[0].risk):  # the lost volume also keeps its pod Pending
            others = [item for item in others if item.finding.rule != NOT_READY]
        if outages and (get_downtime_s(outages[0].finding) == math.inf or not causes):
            lead = causes[0] if causes else outages[0]
            risk = _after_preemption(lead.risk, outages[0].finding) if causes else lead.risk
            yield ChangeRisk(self._with_outage(risk, outages[0].finding), lead.finding)
            others = [item for item in others if item not in causes]
        elif outages:
            yield ChangeRisk(self._with_outage(outages[0].risk, outages[0].finding), outages[0].finding)
        yield from others

    def _with_outage(self, risk: Risk, outage: Finding) -> Risk:
        """Give *risk* the downtime that the finding *outage* reports, and what that takes down."""
        downtime_s = get_downtime_s(outage)
        if not downtime_s:  # such as a Service that selects no pod
            return risk
        harm, downtimes_s = ("down permanently", ()) if downtime_s == math.inf else ("down", (downtime_s,))
        if loses_data(risk):
            harm = f"{risk.harm}, and {harm}"
        judge = self._causes.choose_judge(risk.subject)
        dependants = find_victims(judge, risk.subject, downtime_s)
        impact = Impact(risk.subject, Effect.DOWN, downtime_s=downtime_s)
        stake = weigh_impact(judge, impact, risk.stake.status, (item.impact for item in dependants))
        urgency = Urgency.BROKEN_NOW if outage.severity == ERROR else risk.stake.urgency
        return replace(
            risk,
            harm=harm,
            downtimes_s=downtimes_s,
            stake=replace(stake, urgency=urgency, severe_harm=risk.stake.severe_harm),
            breaks=describe_victims(judge, dependants, downtime_s),
            victims=list_keys(judge, (item.impact.object for item in dependants)),
            fallout=identify_fallout(judge, dependants),
            dependants=tuple(dependants),
        )


def _with_later_outages(risks: Sequence[ChangeRisk]) -> list[ChangeRisk]:
    """Name under Breaks of each of *risks* the outages after a later failure that share its cause and its fix."""
    leads = {item.finding.key for item in risks if not item.finding.downtime}
    root_causes = {item.finding.root_cause: item.finding.key for item in risks if item.finding.key in leads}
    root_causes.pop(None, None)
    later: dict[str, list[ChangeRisk]] = {}
    kept = []
    for item in risks:
        lead = item.risk.fixes[0].subjects[0] if item.risk.fixes and item.risk.fixes[0].label is Label.FIX else ""
        lead = root_causes.get(item.finding.root_cause, lead)
        if item.finding.downtime and lead in leads:
            later.setdefault(lead, []).append(item)
        else:
            kept.append(item)
    for position, (risk, finding) in enumerate(kept):
        if outages := sorted(later.pop(finding.key, []), key=lambda item: item.risk.stake.rank):
            breaks = f"{risk.breaks} {_describe_later_outages(outages)}".strip()
            stake = min(risk.stake, outages[0].risk.stake, key=lambda stake: stake.rank)
            kept[position] = ChangeRisk(replace(risk, breaks=breaks, stake=stake), finding)
    return kept


def _with_later_harms(risks: Sequence[ChangeRisk]) -> list[ChangeRisk]:
    """Name under Breaks of a workload that fails now the later stalls and overloads that its tried fix ends too."""
    kept = [item for item in risks if not _is_later_harm(item)]
    leads = {item.finding.key for item in kept}
    later: dict[str, dict[str, list[str]]] = {}
    for item in filter(_is_later_harm, risks):
        fix = next(iter(item.risk.fixes), None)
        if fix and fix.label is Label.FIX and fix.subjects[0] in leads:
            later.setdefault(fix.subjects[0], {}).setdefault(item.risk.harm, []).append(item.risk.name)
        else:
            kept.append(item)
    for position, (risk, finding) in enumerate(kept):
        harms = later.pop(finding.key, {}).items()
        sentences = [f"For {listed(names, MAX_LATER_NAMES)}: {harm}." for harm, names in harms]
        kept[position] = ChangeRisk(replace(risk, breaks=join_sentences([risk.breaks, *sentences])), finding)
    return kept


def _is_later_harm(item: ChangeRisk) -> bool:
    """Return True for a harm that is no outage, and that needs another rollout or a failure."""
    rule = item.finding.rule
    return rule in NEXT_POD_RULES or (rule == "overload" and item.risk.stake.needs_later_failure)


def _describe_later_outages(outages: Sequence[ChangeRisk]) -> str:
    names = list(dict.fromkeys(item.risk.name for item in outages))
    downtimes = [item.finding.downtime for item in outages if item.finding.downtime]
    longest_s = max(downtime.after_s for downtime in downtimes)
    failure = downtimes[0].failure if len({downtime.failure for downtime in downtimes}) == 1 else "a node or zone"
    duration = UNTIL_REPAIR if longest_s == math.inf else f"for {approximate_duration(longest_s)}"
    return f"A later failure of {failure} takes down {listed(names, MAX_LATER_NAMES)} {duration}."


def _list_codes(risk: Risk) -> list[ReasonCode]:
    return [reason.code for reason in risk.mechanism.reasons] if risk.mechanism else []


def _follows_quorum(judge: Judge, finding: Finding, findings: Sequence[Finding]) -> bool:
    """Return True for a member that is down in a failure in which one of *findings* has its group lose the quorum."""
    if not (finding.downtime and finding.impacts):
        return False
    impact = finding.impacts[0]
    groups = {ObjectRef(*group) for group in judge.classifier.groups_covering(impact.vertex)} | {impact.dependency}
    for other in findings:
        if other.downtime and other.impacts and other.downtime.failure == finding.downtime.failure:
            subject = other.impacts[0].object
            if subject.kind == GROUP and subject in groups and other.downtime.after_s >= finding.downtime.after_s:
                return True
    return False


def _complete(item: ChangeRisk) -> Risk:
    """Return the risk of *item* with what depends on all the findings that were joined into it."""
    risk = item.risk
    if loses_data(risk):
        return risk
    if risk.stake.is_permanent and not risk.stake.needs_later_failure:
        return replace(risk, stake=replace(risk.stake, severe_harm=SevereHarm.ENDLESS_OUTAGE))
    if item.finding.rule == NOT_READY and not risk.stake.is_down:  # its count of pods is per workload
        return replace(risk, shared_trigger="in each")
    return risk


def _after_preemption(risk: Risk, outage: Finding) -> Risk:
    """Add to *risk*, which says why a new pod does not start, the preemption by which *outage* begins."""
    if outage.preemptor is None or loses_data(risk):
        return risk
    why = f"{describe_preemption(outage.preemptor)} {risk.why}"
    return replace(risk, why=why, mechanism=None, cause_key=why)


def _after_failure(risk: Risk, downtime: Downtime | None) -> Risk:
    """Rank *risk*, which also needs a failure, after what the change does by itself."""
    risk = replace(risk, stake=replace(risk.stake, urgency=Urgency.OUTAGE, needs_later_failure=True))
    if risk.mechanism and ReasonCode.MEMBERS_DOWN_ALREADY in _list_codes(risk):
        risk = _with_mechanism(risk, replace(risk.mechanism, reasons=tuple(map(_blame_change, risk.mechanism.reasons))))
    if downtime is None:
        return risk
    before = f" (before the change: {approximate_duration(downtime.before_s)})" if downtime.before_s else ""
    if downtime.after_s == math.inf:
        risk = replace(risk, harm=f"down {UNTIL_REPAIR}")
    else:
        risk = replace(risk, harm="down", downtimes_s=(downtime.after_s,))
    trigger = Sentence("if ", NamedNode(downtime.failure), " fails")
    return replace(risk, trigger=trigger, failure="if a node or zone fails later", remark=before)


def _blame_change(reason: Reason) -> Reason:
    if reason.code is ReasonCode.MEMBERS_DOWN_ALREADY:
        return Reason(ReasonCode.MEMBERS_DOWN_AFTER_CHANGE, details=reason.details)
    return reason


def is_harm(finding: Finding) -> bool:
    """Return True for an error, and for a warning that needs a fix."""
    if finding.severity == WARNING:
        return finding.rule in HARMFUL_WARNINGS or finding.deletes_files
    return finding.severity == ERROR


def _is_only_symptom(item: ChangeRisk) -> bool:
    """Return True for an outage that no finding on its own workload explains, and that no eviction does."""
    finding = item.finding
    return finding.is_symptom and (lacks_dependency(finding) or finding.failure is not Disruption.DRAIN)


def loses_data(risk: Risk) -> bool:
    """Return True if the change itself destroys the data of the subject of *risk*."""
    return risk.stake.severe_harm is SevereHarm.LOST_DATA


def _with_lost_data(risk: Risk) -> Risk:
    return replace(risk, stake=replace(risk.stake, urgency=Urgency.BROKEN_NOW, severe_harm=SevereHarm.LOST_DATA))


def _with_mechanism(risk: Risk, mechanism: Mechanism) -> Risk:
    return replace(risk, why=describe_mechanism(mechanism), mechanism=mechanism, cause_key=mechanism_key(mechanism))
