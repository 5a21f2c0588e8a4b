"""Apply a suite to a change: its recovery targets, rollout targets, other expectations and exceptions.

``ChangeScope`` says which failures the change can affect, and those are always assessed. The answer also says which
targets were missed already and which exceptions are in use, so an unaffected failure stays in until it can add nothing
to that.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cache, cached_property
from math import inf

from msgspec import Struct

from gxsim.analysis.base.runs.failures import Failure
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.find_impacts import find_impacts
from gxsim.analysis.failures.outage.impact import Impact, is_route, object_ref
from gxsim.analysis.failures.outage.races import Outcome
from gxsim.analysis.failures.targets.exceptions import RULE_FAILURES
from gxsim.analysis.failures.targets.judge import ANY_FAILURE_RULE, Judge, Status
from gxsim.analysis.failures.targets.root_causes import JudgedFailure
from gxsim.analysis.failures.targets.suite import Suite, Target
from gxsim.commands.changes.diff.rules.edit_reach import EditReach, has_same_evaluator_input
from gxsim.commands.changes.diff.rules.failure_domains import ChangeScope
from gxsim.commands.changes.diff.rules.removal import RECREATED
from gxsim.commands.changes.diff.rules.rollout import find_preemption_races, propose_for_downtime
from gxsim.commands.changes.diff.suite.target_changes import AssessedSide, TargetComparison
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.file_line import FileLine
from gxsim.commands.changes.review.findings import (
    ACCEPTED,
    ERROR,
    EXPECTATION,
    INFO,
    LOOSER_SUITE,
    WARNING,
    Finding,
    Key,
    TargetMiss,
    qualified_name,
)
from gxsim.commands.changes.review.source.both_sides import ChangeInputs
from gxsim.commands.changes.review.suite.acceptance import Acceptance, create_judge
from gxsim.commands.changes.review.suite.downtimes import Observation, is_bounded, observe_judgement
from gxsim.commands.changes.review.suite.expectation_rules import (
    NO_OBJECT,
    ExpectedRow,
    compare_expectations,
    expectation_finding,
    notes_on_cases,
    summarise_target,
    with_target_fixes,
)
from gxsim.commands.failures.survive.damage_search import DamageSearch
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.loader.case import Case
from gxsim.loader.objects.ingresses import ROUTE_KINDS
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.suite import DATA_LOSS, Disruption
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.util.units import counted

IMPACT_RULES = (*RULE_FAILURES, ANY_FAILURE_RULE, DATA_LOSS, "overload")
BATCH_GROWTH = 4  # The first run often shows all there is to know. Larger batches keep the workers busy.


class SuiteReview(Struct, frozen=True, kw_only=True):
    """All ``findings`` on a change once the suite is applied, and the ``rows`` of the table ``expected``.

    ``allowed_downtime`` names the objects that the rollout takes down within their target.
    """

    findings: list[Finding]
    rows: tuple[ExpectedRow, ...] = ()
    notes: tuple[Note, ...] = ()
    allowed_downtime: frozenset[str] = frozenset()


def review_suite(
    scope: ChangeScope,
    findings: Sequence[Finding],
    acceptance: Acceptance,
    old_suite: Suite,
    as_loaded: ChangeInputs,
    *,
    has_effect: bool,
) -> SuiteReview:
    """Judge the change of *scope* under the suite of *acceptance*, and apply that to the *findings* of the other rules.

    *as_loaded* holds both sides as ``survive`` would load them. Raises ScenarioError for an expectation that matches
    nothing on either side.
    """
    change, suite, notes = scope.change, acceptance.suite, list[Note]()
    if not (suite or old_suite.has_targets):
        return SuiteReview(findings=list(findings))
    is_equal = has_same_evaluator_input(change, with_zones=suite.asks_about(Disruption.ZONE))
    broken, rows = compare_expectations(change, acceptance.judge, has_effect=has_effect or not is_equal)
    findings, judged, allowed = [*findings, *broken], list[Finding](), frozenset[str]()

    if suite.rollout_targets or suite.default:
        rollout = RolloutJudgement(change, suite)
        findings, allowed = list(rollout.excuse(findings)), rollout.allowed
        judged += rollout.findings(findings)
        rows += rollout.expected_rows() if change.edits else ()
        acceptance.exceptions.used.update(rollout.judge.exceptions.used)
    if (suite.has_targets or old_suite.has_targets) and not (is_equal and _has_same_rules(old_suite, suite)):
        old, new = _prepare_sides(as_loaded, old_suite, suite)
        has_error = any(item.severity == ERROR for item in (*map(acceptance.apply, findings), *judged))
        if not has_error and _has_same_rules(old_suite, suite) and scope.applications is not None:
            notes += _skip_unaffected_failures(scope.applications, old, new)
        comparison = TargetComparison(old, new)
        judged += (_locate(change, old_suite, suite, finding) for finding in comparison.findings())
        if not is_equal:
            reported = {(finding.object, finding.rule) for finding in findings}
            findings += (item for item in comparison.luck_findings() if (item.object, item.rule) not in reported)
        rows += comparison.expected_rows()
        acceptance.exceptions.used.update(comparison.used_exceptions)
    for target in acceptance.judge.unmatched_targets():
        rows.append(ExpectedRow(target.text, NO_OBJECT, "", "nothing matches any more"))
        if target.relaxes:
            judged.append(_unmatched_finding(change.sides, target))

    findings = list(_merge([*map(acceptance.apply, findings)], [*map(acceptance.accept_by_name, judged)]))
    findings = list(_excuse_single_replicas(findings, acceptance))
    return SuiteReview(
        findings=list(with_target_fixes(fold_into_missed_targets(findings))),
        rows=tuple(dict.fromkeys(rows)),
        notes=(*(notes_on_cases(suite) if rows else ()), *suite.notes, *notes),
        allowed_downtime=allowed,
    )


def _excuse_single_replicas(findings: Sequence[Finding], acceptance: Acceptance) -> Iterator[Finding]:
    """Yield *findings*. A workload's step down to one replica is only a warning if its node may fail within its target.

    An outage that misses the target has an error of its own.
    """
    targets_by_workload = dict[str, list[str]]()
    for finding in findings:
        if finding.failure is Disruption.NODE and finding.severity == INFO:
            judgements = acceptance.judge.judge(finding.impacts, finding.failure)
            targets = [judgement.target.text for judgement in judgements if judgement.target and judgement.is_settled]
            targets_by_workload |= dict.fromkeys(map(qualified_name, finding.workloads), targets)
    for finding in findings:
        is_single = (finding.rule, finding.after, finding.severity) == ("replicas", "1", ERROR)
        if is_single and (targets := targets_by_workload.get(finding.object, [])):
            acceptance.excusing.update(targets)
            yield replace(finding, severity=WARNING)
        else:
            yield finding


def _has_same_rules(old: Suite, new: Suite) -> bool:
    return (old.targets, old.default, old.exceptions) == (new.targets, new.default, new.exceptions)


def _skip_unaffected_failures(edited: set[Key], old: AssessedSide, new: AssessedSide) -> list[Note]:
    """Limit both sides to the failures that the answer needs, unless those show a finding. Return the notes on that."""
    selection = FailureSelection(lambda: EditReach(edited, old.sweep, new.sweep))
    new.select_nodes(selection.select_new)
    old.select_nodes(selection.select_same)
    if not (new.survival and selection.skipped):
        return []
    if TargetComparison(old, new).has_findings:
        # A skipped failure may have been as bad before, or be the worst one now.
        new.select_nodes(None)
        old.select_nodes(None)
        return []
    subject = f"the same outcome as before for {counted(len(selection.skipped), 'node failure')}"
    reason = "not simulated, because the change cannot affect them; gxsim survive lists every outage"
    return [Note(category=ASSUMED, subject=subject, reason=reason)]


def _prepare_sides(sides: ChangeInputs, old_suite: Suite, suite: Suite) -> tuple[AssessedSide, AssessedSide]:
    """Return both *sides*. One without nodes uses those of the other, and exceptions expire on the same day."""

    def with_nodes(case: Case, other: Case) -> Case:
        return case if case.cluster.nodes else replace(case, cluster=replace(case.cluster, nodes=other.cluster.nodes))

    day = suite.day if suite.exceptions else old_suite.day
    old = AssessedSide(with_nodes(sides.old, sides.new), replace(old_suite, day=day))
    return old, AssessedSide(with_nodes(sides.new, sides.old), suite)


def _locate(change: ReviewedChange, old_suite: Suite, suite: Suite, finding: Finding) -> Finding:
    """Blame *finding* on the suite if nothing else changes, and on an edited route if it is about a host."""
    if suite.files and not (change.edits or change.changes_model):
        return replace(finding, cause=None, location=_locate_suite_edit(change.sides, old_suite, suite))
    if any(map(is_route, finding.impacts)):
        routes = (key for key in change.edits if key[0] in ROUTE_KINDS and key[1] == finding.namespace)
        return replace(finding, cause=next(routes, finding.cause))
    return finding


def _locate_suite_edit(sides: ChangeInputs, old: Suite, new: Suite) -> FileLine:
    """Return the file and line of the first new target, or else of the first suite that is edited or removed."""
    for target in new.targets:
        if target.document and target not in old.targets:
            return sides.locate(target.document, ("spec", "expect", target.position))
    for side, other in ((new, old), (old, new)):
        unchanged = [file.document.value for file in other.files]
        for file in side.files:
            if file.document.value not in unchanged:
                return sides.locate(file.document, ("spec",))
    return sides.locate(new.files[0].document, ("spec",))


def _unmatched_finding(sides: ChangeInputs, target: Target) -> Finding:
    """Build the error that *target* has lost its last object, for which other commands reject the suite."""
    assert target.document is not None
    return Finding(
        object=target.pattern,
        rule=LOOSER_SUITE,
        severity=ERROR,
        before=target.text,
        after="matches nothing",
        message=f"{target.text} no longer matches anything",
        summary=f"the target {target.text} no longer matches anything",
        fix=f"Update or remove {target.text} in the same change",
        effect=Verdict.UNKNOWN,
        location=sides.locate(target.document, ("spec", "expect", target.position)),
        miss=TargetMiss(),
    )


def _merge(findings: Sequence[Finding], judged: Sequence[Finding]) -> Iterator[Finding]:
    """Yield both lists. Where both have a rule on an object, the error in *judged* goes to the fuller finding."""
    errors = {(finding.object, finding.rule): finding for finding in judged if finding.severity == ERROR}
    merged = set[tuple[str, str]]()
    for finding in findings:
        key = finding.object, finding.rule
        if key in errors and finding.impacts and finding.severity != ACCEPTED:
            merged.add(key)
            yield replace(finding, severity=ERROR, miss=errors[key].miss or TargetMiss())
        else:
            yield finding
    yield from (finding for finding in judged if (finding.object, finding.rule) not in merged)


class FailureSelection:
    """Selects failures on the new side, and then the same ones on the old side. ``skipped`` names the other nodes.

    *find_reach* needs the old side placed, so it is called only if a failure could be skipped.
    """

    def __init__(self, find_reach: Callable[[], EditReach]):
        self._find_reach = find_reach
        self.skipped = set[str]()

    def select_new(self, search: DamageSearch, judge: Judge, nodes: Sequence[Failure]) -> list[Failure]:
        """Return the failures of *nodes* that the answer needs. Some of them are simulated to find that out."""
        standing = _SuiteStanding(search, judge)
        standing.simulate_outages(nodes)
        kept = set(search.simulated or nodes[:1])  # Without any node failure, no node target would be judged.
        get_reach = cache(self._find_reach)  # local, because it holds a copy of the cluster and its scheduler
        for failure in nodes:
            if failure in kept or standing.may_change(failure):
                continue
            if get_reach().moves_later_pods and not standing.violated:
                break  # ``survive`` may pass, and then nothing short of its own runs shows that it still does.
            if not get_reach().may_affect(failure):
                self.skipped.add(failure.name)
        return self.select_same(search, judge, nodes)

    def select_same(self, search: DamageSearch, judge: Judge, nodes: Sequence[Failure]) -> list[Failure]:
        """Return the failures of *nodes* that ``select_new`` has selected."""
        return [failure for failure in nodes if failure.name not in self.skipped]


class _SuiteStanding:
    """The targets that are ``violated`` in the failures simulated so far. *judge* tracks the exceptions in use."""

    def __init__(self, search: DamageSearch, judge: Judge):
        self._search, self._sweep, self._judge = search, search.sweep, judge
        self._default = [judge.suite.default] if judge.suite.default else []
        self.violated = set[Target]()

    def simulate_outages(self, nodes: Sequence[Failure]) -> None:
        """Simulate the failures of *nodes* that cause outages, permanent ones first, until the rest can add nothing."""
        waiting = [failure for failure in nodes if self._sweep.predict(failure).impacts]
        waiting.sort(key=lambda failure: not self._sweep.screen.find_stuck(failure.nodes))
        size = 1
        while waiting:
            batch = waiting[:size]
            self._search.simulate(batch, "node failures")
            for failure in batch:
                self.violated.update(self._find_violated(failure))
            waiting = list(filter(self.may_change, waiting[size:]))
            size *= BATCH_GROWTH

    def may_change(self, failure: Failure) -> bool:
        """Return True if *failure* may be the first to miss a target, or the first to need an exception."""
        harmed = {impact.object for impact in self._sweep.predict(failure).impacts}
        if harmed and not self.violated:
            return True
        if harmed:
            harmed.update(ObjectRef(*vertex) for vertex in self._sweep.find_disturbed(failure))
        for ref in harmed:
            if not self.violated.issuperset(self._judge.find_targets(ref, Disruption.NODE) or self._default):
                return True
        return self._may_use_exception(failure, harmed)

    def _find_violated(self, failure: Failure) -> Iterator[Target]:
        judge = self._judge
        for judgement in judge.judge(self._sweep.evaluate(failure).impacts, Disruption.NODE):
            if judgement.status is Status.VIOLATED and judgement.downtime_s:
                for target in (*judge.suite.targets, *self._default):
                    if is_bounded(judge, judgement, target) and not target.allows(judgement.downtime_s):
                        yield target

    def _may_use_exception(self, failure: Failure, harmed: Iterable[ObjectRef]) -> bool:
        """Return True if an unused exception names a *harmed* object, or one that loses a pod in *failure*."""
        exceptions, baseline = self._judge.exceptions, self._sweep.baseline
        if exceptions.used.issuperset(exceptions.accepted):
            return False
        refs = set(harmed)
        for pod in pods_on_nodes(self._sweep.start.state, failure.nodes):
            workload = baseline.intrinsic.pod_workloads[pod]
            refs.update(ObjectRef(*vertex) for vertex in (workload, *baseline.graph.services_selecting(workload)))
        names = {name for ref in refs for name in self._judge.applications.names(ref)}
        return not exceptions.used.issuperset(exceptions.match(names, IMPACT_RULES, Disruption.NODE, is_indirect=True))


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
