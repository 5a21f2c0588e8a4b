"""Apply a suite to a change: its recovery targets, rollout targets, other expectations and exceptions."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.outage.impact import is_route
from gxsim.analysis.targets.suite import Suite, Target
from gxsim.commands.changes.diff.rules.failure_domains import ChangeScope
from gxsim.commands.changes.diff.suite.evaluator_input import has_same_evaluator_input
from gxsim.commands.changes.diff.suite.failure_selection import FailureSelection
from gxsim.commands.changes.diff.suite.rollout_targets import RolloutJudgement, fold_into_missed_targets
from gxsim.commands.changes.diff.suite.target_changes import AssessedSide, TargetComparison
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.file_line import FileLine
from gxsim.commands.changes.review.findings import (
    ACCEPTED,
    ERROR,
    INFO,
    LOOSER_SUITE,
    WARNING,
    Finding,
    TargetMiss,
    qualified_name,
)
from gxsim.commands.changes.review.source.sides import ChangeInputs
from gxsim.commands.changes.review.suite.acceptance import Acceptance
from gxsim.commands.changes.review.suite.expectation_rules import (
    NO_OBJECT,
    ExpectedRow,
    compare_expectations,
    notes_on_cases,
    with_target_fixes,
)
from gxsim.loader.case import Case
from gxsim.loader.objects.ingresses import ROUTE_KINDS
from gxsim.model.base.notes import Note
from gxsim.model.spec.suite import Disruption


@dataclass(frozen=True, slots=True, kw_only=True)
class SuiteReview:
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
        if not has_error and _has_same_rules(old_suite, suite) and scope.is_local:
            notes += _skip_unaffected_failures(scope, old, new)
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


def _skip_unaffected_failures(scope: ChangeScope, old: AssessedSide, new: AssessedSide) -> list[Note]:
    """Limit both sides to the failures that the answer needs, unless those show a finding. Return the notes on that."""
    selection = FailureSelection(lambda: scope.find_reach(old.sweep, new.sweep))
    new.select_nodes(selection.select_new)
    old.select_nodes(selection.select_same)
    if new.survival and selection.skipped and TargetComparison(old, new).has_findings:
        # A skipped failure may have been as bad before, or be the worst one now.
        new.select_nodes(None)
        old.select_nodes(None)
        return []
    return list(selection.notes())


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
