"""Judge the rollout of a change against ``--max-downtime`` and targets like ``unavailable(shop/*, rollout) < 10s``."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from math import inf

from gxsim.analysis.outage.effects import Effect
from gxsim.analysis.outage.find_impacts import find_impacts
from gxsim.analysis.outage.impact import Impact, is_route, object_ref
from gxsim.analysis.outage.races import Outcome
from gxsim.analysis.targets.judge import Status
from gxsim.analysis.targets.root_causes import JudgedFailure
from gxsim.analysis.targets.suite import Suite
from gxsim.commands.changes.diff.rules.removal import RECREATED
from gxsim.commands.changes.diff.rules.rollout import find_preemption_races, propose_for_downtime
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.findings import ERROR, EXPECTATION, INFO, WARNING, Finding, Key, TargetMiss
from gxsim.commands.changes.review.suite.acceptance import create_judge
from gxsim.commands.changes.review.suite.downtimes import Observation, observe_judgement
from gxsim.commands.changes.review.suite.expectation_rules import ExpectedRow, expectation_finding, summarise_target
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.reasons import Reason, ReasonCode


class RolloutJudgement:
    """The downtime that the rollout of *change* causes, under the rollout targets and the default target of *suite*.

    A rollout is an event, and not a state of the cluster. It misses its target even if any restart would too.
    """

    def __init__(self, change: ReviewedChange, suite: Suite):
        self._change = change
        self.judge = create_judge(suite.for_rollouts(), change.new)

    @cached_property
    def _observations(self) -> dict[str, Observation]:
        """The worst downtime of each object that the suite decides, by name."""
        observed = [impact for find in self._change.rollout.impact_finders for impact in find()]
        observed = self._with_other_orders(observed)
        impacts = [impact for impact in find_impacts(observed, self.judge.classifier) if impact.is_downtime]
        judgements = self.judge.judge(impacts, Disruption.ROLLOUT, is_asked=True)
        rollout = JudgedFailure("rollout", Disruption.ROLLOUT, judgements)
        # Background software that recovers by itself meets a target without having one.
        targeted = [judgement for judgement in judgements if judgement.target or judgement.status is Status.MET]
        targeted.sort(key=lambda judgement: (judgement.status, judgement.downtime_s or 0.0))
        return {judgement.impact.name: observe_judgement(self.judge, judgement, rollout) for judgement in targeted}

    def _with_other_orders(self, observed: list[Impact]) -> list[Impact]:
        """Return the *observed* impacts with the outages that are permanent in another scheduling order."""
        races = find_preemption_races(self._change.rollout, Outcome.STAYS_DOWN)
        subjects = [object_ref(race.object, race.kind) for race in races if not race.value]
        reason = Reason(ReasonCode.SCHEDULING_ORDER)
        permanent = [Impact(subject, Effect.DOWN, reason, downtime_s=inf) for subject in subjects]
        return [*permanent, *(impact for impact in observed if impact.object not in subjects)]

    @cached_property
    def _misses(self) -> dict[str, Observation]:
        return {name: now for name, now in self._observations.items() if now.judgement and now.judgement.fails}

    @cached_property
    def allowed(self) -> frozenset[str]:
        """The names of the objects whose downtime is within its target, or accepted."""
        settled = set()
        for name, now in self._observations.items():
            if now.judgement and now.judgement.is_settled and now.judgement.impact.effect is not Effect.STARTS_UNPROBED:
                settled.add(name)
        gaps = self._change.rollout.interruptions
        return frozenset(settled - {gap.name for gap in gaps if gap.is_permanent})

    def findings(self, others: Iterable[Finding]) -> Iterator[Finding]:
        """Yield an error for each object that misses its target. That of a backend stands for its hosts.

        ``--max-downtime`` adds nothing to an outage without an end, such as from 0 replicas, that *others* report.
        """
        reported = {finding.object for finding in others if finding.severity == ERROR}
        gaps = {gap.name: gap for gap in self._change.rollout.interruptions}
        missed = [now.judgement for now in self._misses.values() if now.judgement]
        for name, now in self._misses.items():
            assert now.judgement is not None
            assert now.judgement.target is not None
            impact = now.judgement.impact
            if is_route(impact) and str(impact.dependency) in self._misses:
                continue
            if impact.is_permanent and name in reported and now.judgement.target == self.judge.suite.default:
                continue
            finding = expectation_finding(self._change.new, now.judgement.target.expectation, name, now)
            proposal = propose_for_downtime(self._change, gaps[name]) if name in gaps else None
            needed = impact.dependency or name
            hosts = (item for item in missed if is_route(item.impact) and item.impact.dependency == impact.object)
            finding = replace(finding, miss=TargetMiss((now.judgement, *hosts)))
            yield replace(finding, fix=proposal or finding.fix or f"Keep a pod of {needed} ready during the rollout")

    def excuse(self, findings: Iterable[Finding]) -> Iterator[Finding]:
        """Yield *findings*, with those on allowed downtime as information, and the strategy behind it as a warning."""
        for finding in findings:
            if finding.failure is Disruption.ROLLOUT and finding.object in self.allowed:
                yield replace(finding, severity=INFO, message=f"{finding.message}, within its rollout target")
            elif finding.rule == "strategy" and finding.severity == ERROR and self._is_allowed(finding.workloads):
                yield replace(finding, severity=WARNING)
            else:
                yield finding

    def _is_allowed(self, workloads: Iterable[Key]) -> bool:
        """Return True if the rollout takes down one of the *workloads*, and only for as long as targets allow."""
        owners = set(workloads)
        names = {name for name, now in self._observations.items() if owners.intersection(now.workloads)}
        return bool(names) and names <= self.allowed

    def expected_rows(self) -> Iterator[ExpectedRow]:
        """Yield a row of the table ``expected`` for each target that matches something."""
        unmatched, is_simulated = self.judge.unmatched_targets(), not self._change.rollout.is_given
        observations, misses = list(self._observations.values()), list(self._misses.values())
        targets = [target for target in self.judge.suite.targets if target not in unmatched]
        if self.judge.suite.default and is_simulated and (self._change.replaced or observations):
            targets.append(self.judge.suite.default)
        for target in targets:
            yield summarise_target(self.judge, target, observations, misses, is_complete=is_simulated)


def fold_into_missed_targets(findings: Sequence[Finding]) -> list[Finding]:
    """Return *findings* with one error for each missed rollout target.

    That error replaces the one on the same downtime. The edit that causes the downtime becomes a warning.
    """
    misses, others = dict[str, Finding](), list[Finding]()
    for finding in findings:
        if (finding.rule, finding.severity, finding.failure) == (EXPECTATION, ERROR, Disruption.ROLLOUT):
            misses[finding.object] = finding
        else:
            others.append(finding)
    kept = []
    for finding in others:
        if finding.severity == ERROR and _is_rollout_outage(finding) and finding.object in misses:
            miss = misses[finding.object]
            misses[finding.object] = replace(miss, effect=max(miss.effect, finding.effect), is_symptom=True)
        elif finding.severity == ERROR and (explained := _list_explained(finding, misses.values())):
            misses |= {miss.object: replace(miss, fix=finding.remediation) for miss in explained}
            kept.append(replace(finding, severity=WARNING))
        else:
            kept.append(finding)
    return [*kept, *misses.values()]


def _is_rollout_outage(finding: Finding) -> bool:
    return finding.is_symptom and finding.failure is Disruption.ROLLOUT


def _list_explained(finding: Finding, misses: Iterable[Finding]) -> list[Finding]:
    """List the *misses* of a workload that, according to *finding*, now replaces all its pods at once."""
    is_always_recreated = finding.after == RECREATED and finding.failure is Disruption.ROLLOUT
    if finding.rule != "strategy" and not is_always_recreated:
        return []
    return [miss for miss in misses if finding.cause in miss.workloads]
