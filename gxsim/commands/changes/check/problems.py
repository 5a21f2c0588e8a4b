"""Reduce the findings of ``check`` to their causes, each of which gets one block and one fix. Start with ``Problems``.

The table ``findings`` has a row for each node, which names whatever happens to run there, and rows for mere symptoms.
"""

from collections.abc import Hashable, Iterable, Sequence
from dataclasses import replace
from functools import cached_property
from typing import NamedTuple

from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.ongoing_outages import find_down_workloads, find_ongoing_outages
from gxsim.analysis.failures.targets.assessment import Assessment, judge_damages
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.risk_records import RiskRecord, is_screened_client, list_zone_causes, record_cause
from gxsim.analysis.failures.targets.root_causes import (
    Harm,
    JudgedFailure,
    RootCause,
    classify_harm,
    find_workload,
    focus_on_victim,
)
from gxsim.analysis.failures.targets.stakes import Stake
from gxsim.commands.changes.check.rules import single_point_rules
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.finding_stakes import find_subject, weigh_finding
from gxsim.commands.changes.review.findings import ERROR, WARNING, Finding
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.suite import Disruption


class CheckProblem(NamedTuple):
    """An error or a warning, or the share of that *finding* which the root cause in *record* accounts for.

    The *followers* are the other findings that come from the same cause.
    """

    finding: Finding
    stake: Stake
    record: RiskRecord | None = None
    followers: tuple[Finding, ...] = ()

    @property
    def subjects(self) -> tuple[str, ...]:
        """The keys that its fix is for. The first one is its own."""
        keys = (finding.key for finding in (self.finding, *self.followers))
        return (self.record.key, *keys) if self.record else tuple(keys)


class Problems:
    """Traces *findings* to their causes. *damages* say what the failure of each node does."""

    def __init__(self, judge: Judge, damages: Iterable[Damage], findings: Sequence[Finding], namespace: str):
        self._judge, self._damages, self._namespace = judge, tuple(damages), namespace
        self.findings = findings

    @cached_property
    def failures(self) -> Assessment:
        """The judged failures of nodes and zones."""
        return assess_failures(self._judge, self._damages, self.findings, self._namespace)

    @cached_property
    def ranked(self) -> list[CheckProblem]:
        """The problems, most important first."""
        problems: list[CheckProblem] = []
        positions: dict[tuple[ObjectRef, Harm], int] = {}
        for group in _group_by_root_cause(self.findings):
            lead, causes = group[0], self._find_causes(group[0])
            if not causes:
                problems += self._list_zone_problems(lead) or _list_peers(group)
            for cause in causes:
                if cause.key in positions:
                    problems[positions[cause.key]] = self._join(problems[positions[cause.key]], cause, group)
                else:
                    positions[cause.key] = len(problems)
                    problems.append(self._trace(cause, lead, group[1:]))
        shown = (problem for problem in problems if not self._is_screened_client(problem))
        return sorted(shown, key=lambda problem: problem.stake.rank)

    def _trace(self, cause: RootCause, finding: Finding, followers: Sequence[Finding]) -> CheckProblem:
        """Return the share of *finding* that *cause* accounts for. An error keeps its rank."""
        record = record_cause(self.failures, cause)
        stake = record.stake
        if finding.severity == ERROR:
            weight = weigh_finding(finding)
            stake = replace(stake, urgency=weight.urgency, status=weight.status)
        return CheckProblem(finding, stake, replace(record, stake=stake), tuple(followers))

    def _join(self, problem: CheckProblem, cause: RootCause, group: Sequence[Finding]) -> CheckProblem:
        """Add *group* to the *problem* of *cause*. The finding on its own object leads, for its file and line."""
        judge = self.failures.judge
        if problem.finding.severity != ERROR and cause.object == find_workload(judge, find_subject(judge, group[0])):
            return self._trace(cause, group[0], [*group[1:], problem.finding, *problem.followers])
        return problem._replace(followers=(*problem.followers, *group))

    def _list_zone_problems(self, finding: Finding) -> list[CheckProblem]:
        causes = list_zone_causes(self.failures, [finding.object]) if is_zone_outage(finding) else ()
        return [self._trace(cause, finding, ()) for cause in causes]

    def _is_screened_client(self, problem: CheckProblem) -> bool:
        cause = problem.record.origin if problem.record and problem.finding.severity != ERROR else None
        return cause is not None and is_screened_client(self.failures, cause)

    def _find_causes(self, finding: Finding) -> list[RootCause]:
        """Return the open causes behind *finding*, if it is about a node failure and they explain all of it."""
        objects = [impact.object for impact in finding.impacts]
        if finding.failure is not Disruption.NODE or not self._explained.issuperset(objects):
            return []
        harms = set(map(classify_harm, finding.impacts))
        causes = (cause for ref in objects for cause in self._causes_by_object.get(ref, ()))
        return list({cause.key: cause for cause in causes if cause.harm in harms}.values())

    @cached_property
    def _node_causes(self) -> list[RootCause]:
        return [cause for cause in self.failures.open_causes if cause.failure is Disruption.NODE]

    @cached_property
    def _explained(self) -> set[ObjectRef]:
        return {judgement.impact.object for cause in self._node_causes for judgement in cause.judgements}

    @cached_property
    def _causes_by_object(self) -> dict[ObjectRef, list[RootCause]]:
        causes: dict[ObjectRef, list[RootCause]] = {}
        for cause in self._node_causes:
            suffered = focus_on_victim(self.failures.judge, cause)
            for ref in dict.fromkeys(judgement.impact.object for judgement in (*cause.own, *suffered.own)):
                causes.setdefault(ref, []).append(cause)
        return causes


def assess_failures(judge: Judge, damages: Iterable[Damage], findings: Iterable[Finding], namespace: str) -> Assessment:
    """Judge the *damages* of nodes, and the zone outages among *findings*, without marking any exception as used."""
    untracked = judge.without_tracking()
    failures = list(judge_damages(untracked, damages))
    for finding in filter(is_zone_outage, findings):
        judgements = untracked.judge(finding.impacts, Disruption.ZONE)
        failures.append(JudgedFailure(finding.object, Disruption.ZONE, judgements))
    return Assessment(untracked, tuple(failures), namespace)


def list_current_causes(judge: Judge, inspection: Inspection, namespace: str) -> tuple[RootCause, ...]:
    """Return the causes of what is down without any failure. That is unknown unless the input has all nodes."""
    if not inspection.has_all_nodes:
        return ()
    sweep = inspection.sweep
    outages = sweep.find_outages(sweep.baseline, include_preexisting=True)
    ongoing = find_ongoing_outages(sweep, outages, inspection.placed.beginning)
    impacts = [*ongoing.values(), *find_down_workloads(sweep, outages)]
    in_scope = (impact for impact in impacts if not namespace or impact.object.namespace in ("", namespace))
    return Assessment(judge, (JudgedFailure("", None, judge.judge(in_scope, None)),), namespace).root_causes


def is_zone_outage(finding: Finding) -> bool:
    """Return True if *finding* warns of all that one zone takes down. Its object is then the zone."""
    is_warning = (finding.rule, finding.severity) == (single_point_rules.RULE, WARNING)
    return is_warning and finding.failure is Disruption.ZONE and bool(finding.impacts) and not finding.namespace


def _group_by_root_cause(findings: Sequence[Finding]) -> list[list[Finding]]:
    """Group the errors and warnings among *findings* by their root cause, or else by severity, rule and object."""
    groups: dict[Hashable, list[Finding]] = {}
    for finding in findings:
        if finding.needs_action:
            key = (finding.severity, finding.rule, finding.object) if finding.root_cause is None else finding.root_cause
            groups.setdefault(key, []).append(finding)
    return list(groups.values())


def _list_peers(group: Sequence[Finding]) -> list[CheckProblem]:
    """Return a problem for each object with the rule of the first in *group*. The other rules report its symptoms."""
    peers: dict[str, Finding] = {}
    for finding in group:
        if finding.rule == group[0].rule:
            peers.setdefault(finding.object, finding)
    followers: dict[str, list[Finding]] = {name: [] for name in peers}
    for finding in group:
        if finding.rule != group[0].rule:
            related = (name for name, peer in peers.items() if not set(peer.workloads).isdisjoint(finding.workloads))
            followers[next(related, group[0].object)].append(finding)
    return [CheckProblem(peer, weigh_finding(peer), None, tuple(followers[name])) for name, peer in peers.items()]
