"""The errors and warnings of ``check`` as risks. Those about failures read as they do in ``survive``."""

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.analysis.base.fix_table import Fix
from gxsim.commands.changes.check.check import CheckResult
from gxsim.commands.changes.check.problems import CheckProblem
from gxsim.commands.changes.check.rules.access_rules import ESCALATION
from gxsim.commands.changes.check.rules.workload_rules import PINNED
from gxsim.commands.changes.review.findings import Finding
from gxsim.commands.changes.review.report.finding_risks import finding_risk
from gxsim.commands.changes.review.report.findings import format_location
from gxsim.report.common.risk import Risk
from gxsim.report.failures.cause_risks import CauseRisks


class FindingRisk(NamedTuple):
    """A *risk*, and the *finding* behind it."""

    risk: Risk
    finding: Finding


def list_risks(checked: CheckResult, fixes: Sequence[Fix]) -> list[FindingRisk]:
    """Return a risk for each problem of *checked*, with its rows of *fixes*, most important first."""
    failures = checked.problems.failures
    words = CauseRisks(failures, checked.beginning)
    by_subject: dict[str, list[Fix]] = {}
    for fix in fixes:
        for subject in fix.subjects:
            by_subject.setdefault(subject, []).append(fix)
    risks = []
    for problem in checked.problems.ranked:
        if problem.record:
            risk = replace(words.describe_record(problem.record), level=problem.finding.severity)
        else:
            risk = finding_risk(failures.judge, problem.finding, failures.mechanisms)
        # Those with one fix share a block, however their paths begin, or whichever node they are pinned to.
        if problem.finding.rule in (ESCALATION, PINNED):
            risk = replace(risk, cause_key=problem.finding.rule)
        risk = replace(risk, fixes=tuple(by_subject.get(problem.subjects[0], ())))
        risks.append(FindingRisk(replace(risk, place=_locate(checked, problem, risk)), problem.finding))
    return sorted(risks, key=lambda item: item.risk.stake.rank)


def _locate(checked: CheckResult, problem: CheckProblem, risk: Risk) -> str:
    """Give the file and line of the finding, if it is about the subject of *risk*. Nobody edits a snapshot."""
    finding = problem.finding
    if checked.beginning.running or (problem.record and finding.object not in risk.keys):
        return ""
    return format_location(finding.file, finding.line)
