"""Compare the assessments that ``survive`` gives before and after a change, each under its own suite.

Each assessment takes about as long as ``survive``. The old side is therefore assessed only if the new side misses a
target, or meets it only by luck.
"""

import math
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace
from functools import cached_property
from typing import Any, NamedTuple

from gxsim.analysis.base.runs.failures import FailureKey
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.comparison import Exemption, SweepImpacts, Tolerance, compare_sweeps
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.find_impacts import is_race
from gxsim.analysis.failures.outage.impact import Impact, is_route
from gxsim.analysis.failures.targets.judge import Judgement, Status
from gxsim.analysis.failures.targets.luck import MIN_REDUNDANT, Luck
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.inputs.gaps.gap_notes import NOTE_REASONS
from gxsim.analysis.inputs.rollout import roll_out
from gxsim.commands.changes.review.base.change import ClusterView
from gxsim.commands.changes.review.base.failure_causes import NODE_TIMING_TOLERANCE_S
from gxsim.commands.changes.review.findings import (
    CLUSTER,
    ERROR,
    EXPECTATION,
    NOT_JUDGED,
    SEE_SURVIVE,
    WARNING,
    Finding,
    TargetMiss,
)
from gxsim.commands.changes.review.suite.acceptance import without_bench_exceptions
from gxsim.commands.changes.review.suite.downtimes import NO_OUTAGE, Observation, observe_judgement
from gxsim.commands.changes.review.suite.expectation_rules import (
    ADD_NODES,
    SEE_DRAIN,
    ExpectedRow,
    expectation_finding,
    summarise_target,
    with_old_value,
)
from gxsim.commands.failures.survive.assess import AssessOptions, NodeSelection, assess, create_sweep
from gxsim.commands.failures.survive.result import OUTAGES, Survival
from gxsim.loader.case import Case
from gxsim.model.base.notes import GapReason
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.suite import DATA_LOSS, WRITES_LOST, Accepted, Disruption

MAX_EXPLAINED_FAILURES = 4  # Finding the causes, from which fixes follow, takes one more run of each.


class TargetSubject(NamedTuple):
    """The unit of comparison: the downtime of an *object*, or its data, in one kind of *failure*."""

    object: ObjectRef
    failure: Disruption | None
    is_data: bool

    @classmethod
    def of(cls, judgement: Judgement) -> TargetSubject:
        bounds_writes = judgement.target is not None and judgement.target.measure == WRITES_LOST
        return cls(judgement.impact.object, judgement.failure, judgement.loses_data or bounds_writes)


class AssessedSide:
    """One side of a change as ``survive`` sees it. It is assessed on first use."""

    def __init__(self, case: Case, suite: Suite):
        self.case, self.suite = case, suite
        self._options = AssessOptions(drops_unmatched_targets=True)

    def select_nodes(self, selection: NodeSelection | None) -> None:
        """Assess only the node failures of *selection* from now on, or all with None. The runs so far are kept."""
        self._options = replace(self._options, select_nodes=selection)
        for name in ("survival", "observations"):
            vars(self).pop(name, None)

    @cached_property
    def sweep(self) -> FailureSweep:
        """The evaluator of the side's failures, once its manifests are rolled out."""
        return create_sweep(roll_out(self.case), self.suite, self._options)

    @cached_property
    def survival(self) -> Survival | None:
        """The result of ``survive``, or None if the side has neither nodes nor anything to run."""
        cluster = self.case.cluster
        if not (cluster.nodes or cluster.workloads or cluster.pods):
            return None
        return assess(self.sweep.start.case, without_bench_exceptions(self.suite), self._options, self.sweep).survival

    @cached_property
    def observations(self) -> dict[TargetSubject, list[Observation]]:
        """The judgements that decide the verdict, by subject, worst first."""
        observations = defaultdict[TargetSubject, list[Observation]](list)
        if self.survival is None:
            return {}
        assessment = self.survival.assessment
        # Manifests are placed afresh here, so a pod may be on another node than the findings on the rollout name.
        names_node = bool(self.case.cluster.pods)
        for failure in assessment.failures:
            for judgement in filter(assessment.counts, failure.judgements):
                observation = observe_judgement(assessment.judge, judgement, failure, names_node=names_node)
                observations[TargetSubject.of(judgement)].append(observation)
        return {subject: sorted(group, key=_rank, reverse=True) for subject, group in observations.items()}

    @property
    def gaps(self) -> set[tuple[GapReason, ObjectRef | None]]:
        """The gaps that leave targets undecided, by object. None stands for the cluster."""
        if self.survival is None or not self.survival.assessment.has_targets:
            return set()
        # A file has another name on each side. The input summary of the diff tells whether the change touches it.
        gaps = (gap for gap in self.survival.assessment.failing_gaps if gap.reason is not GapReason.UNREAD_FILE)
        return {(gap.reason, ref) for gap in gaps for ref in gap.objects or (None,)}

    @property
    def incomplete(self) -> dict[Disruption | None, str]:
        """The name of a failure without a full outcome, for each kind that has targets."""
        failures = self.survival.assessment.incomplete if self.survival else []
        return {failure.kind: failure.name for failure in failures}

    @property
    def lucky(self) -> tuple[Luck, ...]:
        """The targets that are met only as the pods are placed or scaled now."""
        return self.survival.assessment.lucky if self.survival else ()

    @property
    def fails(self) -> bool:
        """True if ``survive`` exits with 1."""
        return self.survival is not None and (self.survival.is_unsafe or self.survival.assessment.fails)


class TargetComparison:
    """Finds what the *new* side misses newly or by more. The *old* one is assessed only if there is any miss."""

    def __init__(self, old: AssessedSide, new: AssessedSide):
        self._old, self._new = old, new
        self._explained = set[FailureKey]()

    def findings(self) -> list[Finding]:
        """Return the errors. There is at least one if ``survive`` passes before the change and fails after it."""
        if not self._new.fails:
            return []
        findings = [*self._regression_findings(), *self._gap_findings(), *self._incomplete_findings()]
        is_gated = self._old.suite.relaxes or self._new.suite.relaxes  # a BenchSuite bounds only what it names
        if is_gated and not (findings or self._old.fails):
            findings += self._untargeted_findings()
        return findings

    @property
    def has_findings(self) -> bool:
        """True if there is any error or warning. Unlike ``findings``, it simulates no failure again for its causes."""
        return bool(self._regressions or self.findings() or any(self.luck_findings()))

    def luck_findings(self) -> Iterator[Finding]:
        """Warn of each workload that newly meets a target only by luck. One that missed it before has improved."""
        warned = set[ObjectRef]()
        for luck in self._new.lucky:
            missed = self._old.observations.get(TargetSubject.of(luck.judgement), ())
            was_lucky = any(luck.key == other.key for other in self._old.lucky)
            if not (was_lucky or luck.workload in warned or any(_judgement(before).fails for before in missed)):
                warned.add(luck.workload)
                yield _luck_finding(luck)

    def expected_rows(self) -> Iterator[ExpectedRow]:
        """Yield a row of the table ``expected`` for each target that matches something."""
        if self._new.survival is None:
            return
        judge = self._new.survival.judge
        observations = [observation for group in self._new.observations.values() for observation in group]
        worse = list(self._regressions.values())
        for target in (*judge.suite.targets, *filter(None, [judge.suite.default])):
            is_complete = target.failure not in self._new.incomplete and not self._new.gaps
            yield summarise_target(judge, target, observations, worse, is_complete=is_complete)

    @property
    def used_exceptions(self) -> set[Accepted]:
        """The exceptions that the new side needs."""
        return self._new.survival.judge.exceptions.used if self._new.survival else set()

    @cached_property
    def _regressions(self) -> dict[TargetSubject, Observation]:
        """The worst miss of each subject that the old side does not equal."""
        regressions = {}
        for subject, observations in self._new.observations.items():
            for observation in observations:
                if _judgement(observation).fails and not self._was_as_bad(subject, observation):
                    regressions[subject] = observation
                    break
        return regressions

    def _was_as_bad(self, subject: TargetSubject, now: Observation) -> bool:
        """Return True if *subject* missed its target before the change as certainly, and about as long, as *now*."""
        judgement, old = _judgement(now), self._old.survival
        if is_race(judgement.impact) and old and old.verdict.is_error:
            return True  # Scheduling orders are compared only once all else passes, so a repair may reveal this.
        as_certain = [
            _as_outage(subject, before)
            for before in self._list_before(subject, now)
            if _judgement(before).status >= judgement.status
        ]
        down_now = [str(subject.object)] if not subject.is_data and self._was_down(subject.object) else []
        before, after = SweepImpacts(as_certain, down_now=down_now), SweepImpacts([_as_outage(subject, now)])
        tolerance = Tolerance(0.0 if subject.is_data else NODE_TIMING_TOLERANCE_S)
        return not compare_sweeps(before, after, tolerance, [Exemption.DOWN_ALREADY])

    def _list_before(self, subject: TargetSubject, now: Observation) -> list[Observation]:
        """Return what *subject* suffered before the change. For a part of a new store, that is what the old one did."""
        if known := self._old.observations.get(subject):
            return known
        replacements, old = self._new.case.cluster.replacements, self._old.survival
        old_stores = {replacement.old_key for replacement in replacements if replacement.full_key in now.workloads}
        if not (old_stores and old) or subject.object in old.judge.applications.objects:
            return []
        before = []
        for other, observations in self._old.observations.items():
            is_store = any(workload.key in old_stores for workload in old.judge.applications.workloads(other.object))
            if is_store and other == subject._replace(object=other.object):
                before += observations
        return before

    def _was_down(self, ref: ObjectRef) -> bool:
        """Return True if *ref* was down for good before the change even without a failure, and that was no choice."""
        for before in self._old.observations.get(TargetSubject(ref, Disruption.NODE, False), ()):
            judgement = _judgement(before)
            if judgement.impact.is_preexisting and judgement.downtime_s == math.inf and not judgement.is_settled:
                return self._old.fails
        return False

    def _regression_findings(self) -> Iterator[Finding]:
        longest_first = sorted(self._regressions.items(), key=lambda entry: _rank(entry[1]), reverse=True)
        for subject, now in longest_first:
            impact = _judgement(now).impact
            backend = impact.dependency if is_route(impact) else None
            if backend and subject._replace(object=backend) in self._regressions:
                continue  # the finding on its backend or proxy says it all
            yield replace(self._describe_regression(subject, now), miss=TargetMiss(tuple(self._list_misses(subject))))

    def _list_misses(self, subject: TargetSubject) -> Iterator[Judgement]:
        """Yield the new misses of *subject* in every failure, and those of the hosts that its finding stands for."""
        for other in (subject, *self._regressed_hosts.get(subject, ())):
            for observation in self._new.observations[other]:
                if _judgement(observation).fails and not self._was_as_bad(other, observation):
                    yield _judgement(observation)

    @cached_property
    def _regressed_hosts(self) -> dict[TargetSubject, list[TargetSubject]]:
        """The hosts among the ``_regressions``, by their backend or proxy."""
        hosts = defaultdict[TargetSubject, list[TargetSubject]](list)
        for subject, now in self._regressions.items():
            impact = _judgement(now).impact
            if is_route(impact) and impact.dependency:
                hosts[subject._replace(object=impact.dependency)].append(subject)
        return hosts

    def _describe_regression(self, subject: TargetSubject, now: Observation) -> Finding:
        judgement, name = _judgement(now), str(subject.object)
        target, was = judgement.target, self._describe_before(subject)
        if target and (target.measure == WRITES_LOST or not subject.is_data):
            self._explain(now.failure)
            finding = expectation_finding(self._view, target.expectation, name, now)
        elif subject.is_data:
            finding = _error(name, DATA_LOSS, now.text, f"its data is {now.text}", Verdict.DATA_LOSS)
            finding = replace(finding, summary=f"the data of {name} is {now.text}", workloads=now.workloads)
        else:
            message = f"its exception is undecided: {now.text}"
            finding = _error(name, EXPECTATION, now.text, message, Verdict.UNKNOWN, workloads=now.workloads)
        return with_old_value(finding, was)

    def _describe_before(self, subject: TargetSubject) -> str:
        """Describe the worst outcome of *subject* before the change; empty if the object is new."""
        if not (observations := self._old.observations.get(subject)):
            old = self._old.survival
            if old is None or subject.object not in old.judge.applications.objects:
                return ""
            return "no lost data" if subject.is_data else NO_OUTAGE.text
        before = max(observations, key=lambda observation: observation.value)
        return f"accepted: {before.text}" if _judgement(before).exception else before.text

    def _explain(self, failure: FailureKey | None) -> None:
        """Simulate *failure* in ``_view``, which records the causes of its outages."""
        if failure and failure in self._view.failures and len(self._explained) < MAX_EXPLAINED_FAILURES:
            self._explained.add(failure)
            self._view.sweep.evaluate(self._view.failures[failure])

    @cached_property
    def _view(self) -> ClusterView:
        """The new side, placed as it was assessed."""
        assert self._new.survival is not None
        start = self._new.survival.start
        return ClusterView(Placed(case=start.case, state=start.state, framework=start.create_scheduler(start.state)))

    def _gap_findings(self) -> Iterator[Finding]:
        """Report each object that a gap newly leaves undecided. A new unrendered release has a rule of its own."""
        old_releases = {ObjectRef(*release.key) for release in self._old.case.unrendered}
        gaps = {(why, ref) for why, ref in self._new.gaps if why is not GapReason.UNRENDERED or ref in old_releases}
        for reason, ref in sorted(gaps - self._old.gaps if gaps else (), key=str):
            name = str(ref or CLUSTER)
            message = f"its recovery targets are undecided (not simulated: {NOTE_REASONS.get(reason, reason.value)})"
            yield replace(
                _error(name, NOT_JUDGED, "undecided", message, Verdict.UNKNOWN),
                summary=f"the recovery targets of {name} are now undecided",
                fix=f"Run gxsim survive to see what it lacks, or accept {name} with an exception for {reason.value}",
                cause=(ref.kind, ref.namespace, ref.name) if ref else None,
            )

    def _incomplete_findings(self) -> Iterator[Finding]:
        """Report each kind of failure whose outcome is newly unknown."""
        for kind, name in self._new.incomplete.items():
            if kind not in self._old.incomplete:
                message = f"the {kind} targets are undecided: there is no outcome of {name}"
                yield replace(
                    _error(CLUSTER, NOT_JUDGED, "undecided", message, Verdict.UNKNOWN),
                    summary=f"the {kind} targets are now undecided",
                    fix=SEE_DRAIN if kind is Disruption.DRAIN else ADD_NODES,
                )

    def _untargeted_findings(self) -> list[Finding]:
        """Report why ``survive`` now fails although no target is missed."""
        survival = self._new.survival
        assert survival is not None
        findings = [
            _error(name, "no-endpoint", "down", f"is down even without a failure: {why}", Verdict.OUTAGE)
            for name, why in survival.already_down.items()
        ]
        for subject, (now, *_) in self._new.observations.items():
            judgement, name = _judgement(now), str(subject.object)
            is_outage = judgement.impact.effect in OUTAGES and not judgement.impact.is_preexisting
            if is_outage and judgement.status is Status.UNTARGETED:
                finding = _error(name, "node-loss", now.text, f"is down {now.text}, and has no target", Verdict.AT_RISK)
                fix = f"{SEE_SURVIVE.format(name=name)}, or give it a recovery target"
                finding = replace(finding, fix=fix, workloads=now.workloads, cause=judgement.impact.vertex)
                findings.append(replace(finding, miss=TargetMiss((judgement,))))
        if findings or not survival.is_unsafe:
            return findings
        fix = "Run gxsim survive on the changed files"
        return [_error(CLUSTER, "node-loss", "unsafe", "no longer passes gxsim survive", Verdict.AT_RISK, fix=fix)]


def _error(name: str, rule: str, after: str, message: str, effect: Verdict, **fields: Any) -> Finding:
    fields.setdefault("summary", f"{name} {message}")
    fields.setdefault("miss", TargetMiss())
    return Finding(object=name, rule=rule, severity=ERROR, after=after, message=message, effect=effect, **fields)


def _luck_finding(luck: Luck) -> Finding:
    name, level = str(luck.workload), "zone" if luck.failure is Disruption.ZONE else "node"
    rule, risk = "spread", f"its pods may share a {level}"
    fix = f"Spread the pods of {name} over {level}s with a topologySpreadConstraint"
    if luck.hpa:
        rule, risk = "replicas", "it may be scaled to one pod"
        fix = f"Set the minimum of HPA {luck.hpa.key} to {MIN_REDUNDANT}"
    key = luck.workload.kind, luck.workload.namespace, luck.workload.name
    message = f"meets its {luck.failure} target only by luck: {risk}"
    return Finding.on_workload(key, rule, WARNING, message, after="luck", summary=f"{name} {message}", fix=fix)


def _as_outage(subject: TargetSubject, observation: Observation) -> Impact:
    """Return the time that a target counts in *observation*, whichever effects add up to it."""
    return Impact(subject.object, Effect.DOWN, downtime_s=observation.value)


def _judgement(observation: Observation) -> Judgement:
    assert observation.judgement is not None
    return observation.judgement


def _rank(observation: Observation) -> tuple[Status, bool, float]:
    return _judgement(observation).status, observation.is_known, observation.value
