"""Choose the fixes of ``check``, and try those of its leading problems. Start with ``fix_check``."""

from collections import Counter
from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import cached_property

from gxsim.analysis.base.fix_table import Fix, Label, Measure
from gxsim.analysis.base.result import tables_by_name
from gxsim.analysis.failures.targets.risk_records import find_repeats
from gxsim.analysis.failures.targets.root_causes import ROOT_CAUSES, root_causes_table
from gxsim.analysis.failures.targets.tiers import MAX_BLOCKS, Tier, choose_leading, find_leading_tiers
from gxsim.analysis.fixes.advice.adviser import Adviser
from gxsim.analysis.fixes.advice.candidate import TrialFinding
from gxsim.analysis.fixes.advice.failure_trials import FailureTrials
from gxsim.analysis.fixes.advice.fix_sentences import describe_untried
from gxsim.analysis.fixes.advice.question import ChangedCluster, Question, TrialReply
from gxsim.analysis.fixes.advice.risk_fixes import MAX_BRIEF_GROUPS, RiskFixes
from gxsim.analysis.fixes.advice.try_fix import explain_budget, try_fix
from gxsim.analysis.fixes.remediation.chooser import list_reason_codes
from gxsim.analysis.fixes.remediation.pool_limits import raise_pool_limits_for_all
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.changes.check.problems import CheckProblem, Problems, assess_failures
from gxsim.commands.changes.check.rule_run import RuleRun
from gxsim.commands.changes.check.rules.workload_rules import PINNED
from gxsim.commands.changes.review.finding_stakes import find_subject
from gxsim.commands.changes.review.findings import ACCEPTED, ERROR, FINDINGS, Finding, worst_verdict
from gxsim.commands.changes.review.fixes import (
    ASKS_FOR_INPUT,
    build_trial_finding,
    describe_partial_gains,
    find_new_harm,
    list_untried_fixes,
    measure_finding,
    tabulate_measures,
)
from gxsim.model.base.table import AnyTable

MAX_RECHECKED_PODS = 60  # in a larger cluster, a trial repeats only the rules and the failures that its fix is for

Group = Sequence[CheckProblem]  # these share a fix


def fix_check(run: RuleRun, problems: Problems, *, is_brief: bool = False) -> list[Fix]:
    """Return the fixes for the *problems* that *run* has found, and for its other findings that need one.

    If the answer *is_brief*, only the problems that can get a block on the default screen get fixes.
    """
    run.inspection.forget_rule_data()  # a trial needs as much memory again as the rules have
    fixes = _CheckFixes(run, problems).find(is_brief=is_brief) if problems.ranked else []
    if is_brief:
        return fixes
    advised = {subject for fix in fixes for subject in fix.subjects}
    others = (item for item in problems.findings if item.needs_action or (item.fix and item.severity != ACCEPTED))
    return [*fixes, *list_untried_fixes(finding for finding in others if finding.key not in advised)]


class _CheckFixes:
    def __init__(self, run: RuleRun, problems: Problems):
        self._run, self._problems, self._judge = run, problems, run.acceptance.judge
        self._adviser = Adviser(self._judge)
        self._has_assumed_nodes = run.scheduled is not run.inspection
        self._rechecks_all = self._has_assumed_nodes or run.inspection.state.pod_active.sum() <= MAX_RECHECKED_PODS

    def find(self, *, is_brief: bool) -> list[Fix]:
        problems = self._problems.ranked
        repeats = find_repeats([problem.record for problem in problems if problem.record])
        max_per_tier = MAX_BRIEF_GROUPS if is_brief else len(problems)
        if is_brief:
            shown = find_leading_tiers(problem.stake.tier for problem in problems)
            problems = [item for item in problems if item.stake.tier in shown or item.finding.severity == ERROR]
        groups = [*self._group_causes(problems, max_per_tier), *self._group_findings(problems, max_per_tier)]
        groups.sort(key=lambda group: (group[0].stake.tier, group[0].record in repeats, group[0].stake.rank))
        leading = choose_leading([group[0].stake.tier for group in groups])
        errors = [at for at, group in enumerate(groups) if group[0].finding.severity == ERROR and at not in leading]
        leading = [*leading, *errors][:MAX_BLOCKS]
        findings = list(map(self._prepare, groups))
        fixes = try_fix(self._build_question(), [findings[position] for position in leading])
        for position, finding in enumerate(findings):
            if position not in leading:
                why = explain_budget(can_advise=False) if finding.measures else ""
                fixes.append(describe_untried(finding.candidates[0], [finding], why))
        return fixes

    def _group_causes(self, problems: Iterable[CheckProblem], max_per_tier: int) -> list[Group]:
        """Group the problems that a failure sets off as ``survive`` does."""
        by_record = {problem.record: problem for problem in problems if problem.record}
        groups = RiskFixes(list(by_record), self._problems.failures, self._adviser).group_risks(by_record, max_per_tier)
        return [[by_record[record] for record in group] for group in groups]

    def _group_findings(self, problems: Iterable[CheckProblem], max_per_tier: int) -> list[Group]:
        """Group the other problems that have the same harm, the same reason and the same kind of fix."""
        groups: list[list[CheckProblem]] = []
        by_likeness: dict[Hashable, list[list[CheckProblem]]] = {}
        counts = Counter[Tier]()
        for problem in problems:
            if problem.record:
                continue
            finding, stake = problem.finding, problem.stake
            harm = min(filter(None, [finding.problem, finding.message]), key=len)
            likeness = finding.rule, finding.severity, harm, stake.tier, stake.rating.importance_class
            alike = by_likeness.setdefault((*likeness, *list_reason_codes(finding.why)), [])
            if group := next((group for group in alike if self._may_share_fix(group[0].finding, finding)), None):
                group.append(problem)
            elif counts[stake.tier] < max_per_tier:
                counts[stake.tier] += 1
                groups.append([problem])
                alike.append(groups[-1])
        return list(groups)

    def _may_share_fix(self, lead: Finding, other: Finding) -> bool:
        first, second = self._propose(lead), self._propose(other)
        if lead.rule == PINNED:  # each is pinned to its own node
            first, second = (replace(item, details={**item.details, "node": ""}) for item in (first, second))
        return first.is_like(second)

    def _propose(self, finding: Finding) -> Proposal:
        if isinstance(finding.fix, Proposal):
            return raise_pool_limits_for_all(finding.fix, self._pool_fixes)
        return Proposal.from_text(finding.remediation, find_subject(self._judge, finding))

    @cached_property
    def _pool_fixes(self) -> list[Proposal]:
        fixes = (problem.finding.fix for problem in self._problems.ranked if not problem.record)
        return [fix for fix in fixes if isinstance(fix, Proposal) and fix.has_step(Remedy.POOL_SIZE)]

    def _prepare(self, group: Group) -> TrialFinding:
        subjects = tuple(dict.fromkeys(key for problem in group for key in problem.subjects))
        if causes := [problem.record.origin for problem in group if problem.record and problem.record.origin]:
            return self._failure_trials.build_finding(subjects, causes, self._adviser.list_candidates(causes))
        findings = [problem.finding for problem in group]
        candidates = self._adviser.list_candidates([self._propose(finding) for finding in findings])
        if findings[0].rule in ASKS_FOR_INPUT:
            candidates = [replace(candidate, label=Label.NEEDS) for candidate in candidates]
        measures = tuple(dict.fromkeys(map(measure_finding, findings)))
        return replace(build_trial_finding(findings[0], candidates), subjects=subjects, measures=measures)

    @cached_property
    def _failure_trials(self) -> FailureTrials:
        sweep = self._run.failing.sweep
        return FailureTrials(self._problems.failures, sweep.start, sweep, has_impacts=False)

    def _build_question(self) -> Question:
        findings = self._problems.findings
        tables = tabulate_measures(findings) | tables_by_name(root_causes_table(self._problems.failures.root_causes))
        question = Question(self._run.case, TrialReply(tables, worst_verdict(findings)), self._ask)
        if not self._run.inspection.has_all_nodes:
            return question
        sweep = self._run.inspection.sweep
        return replace(question, start=sweep.start, sweep=sweep)

    def _ask(self, changed: ChangedCluster) -> TrialReply:
        run, measures = self._run, [measure for finding in changed.findings for measure in finding.measures]
        if self._rechecks_all:
            again = RuleRun(changed.case, run.suite, run.namespace)
            findings = again.find(run.rules)
            damages = again.failing.node_damages.values()
            failures = assess_failures(again.acceptance.judge, damages, findings, run.namespace)
            tables = tables_by_name(root_causes_table(failures.root_causes))
            measured = _find_untimed(measures, tables)
            if any(map(_is_of_cause, measures)):
                measured |= self._failure_trials.measure_new_stores(changed, again.failing.sweep)
            return self._reply(findings, tables, measured)
        selections = (dict(measure.where) for measure in measures if measure.table == FINDINGS.name)
        names = {(selection["rule"], selection["object"]) for selection in selections}
        measured = self._failure_trials.measure(changed) if any(map(_is_of_cause, measures)) else {}
        if not names:
            return TrialReply({}, measured=measured)
        # A finding that no rule has reported comes from the suite, or from what all of them have found.
        rules = {rule for name in names for rule in run.sources.get(name, run.rules)}
        again = RuleRun(changed.case, run.suite, run.namespace, changed.start.state)
        return self._reply(again.find(rules), {}, measured)

    def _reply(
        self,
        findings: Sequence[Finding],
        tables: Mapping[str, AnyTable],
        measured: Mapping[Measure, float | None],
    ) -> TrialReply:
        harm = find_new_harm(self._problems.findings, findings)
        partial_gains = describe_partial_gains(self._problems.findings, findings)
        tables = tabulate_measures(findings) | dict(tables)
        return TrialReply(tables, worst_verdict(findings), measured=measured, harm=harm, partial_gains=partial_gains)


def _is_of_cause(measure: Measure) -> bool:
    return measure.table == ROOT_CAUSES.name


def _find_untimed(measures: Iterable[Measure], tables: Mapping[str, AnyTable]) -> dict[Measure, float | None]:
    """Mark those *measures* as undecided whose outage remains in *tables*, but was not simulated."""
    timed = (measure for measure in measures if _is_of_cause(measure) and measure.column)
    return {item: None for item in timed if any(row[item.column] is None for row in item.select_rows(tables))}
