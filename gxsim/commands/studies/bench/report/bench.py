"""Failures of ``gxsim bench`` as findings and as JUnit XML."""

import math
from collections.abc import Sequence
from pathlib import Path

from gxsim.analysis.base.fix_table import tabulate_fixes
from gxsim.commands.changes.review.file_line import FileLine
from gxsim.commands.changes.review.findings import ERROR, EXPECTATION, FindingRow, findings_table
from gxsim.commands.changes.review.findings import Finding as ChangeFinding
from gxsim.commands.changes.review.fixes import list_untried_fixes
from gxsim.commands.studies.bench.bench import MetricComparison, direction_and_title, has_failure
from gxsim.commands.studies.bench.bench_measurement import OBJECTIVE_FIGURES, OUTAGE, RESERVE_FIGURES
from gxsim.loader.scenario.suites import read_suite_file
from gxsim.model.base.table import Table
from gxsim.model.spec.suite import ALL_FIGURES
from gxsim.report.text.junit import JUnitCase, junit_xml
from gxsim.util.units import approximate_duration

METRIC_TITLES = {name: direction_and_title(name)[1] for name in (*ALL_FIGURES, "speed")}
METRIC_TITLES |= {"moved": "pods moved", "case": "whole case"}


def metric_title(name: str) -> str:
    """Return the title of a metric. An expectation is its own title."""
    with_subject = [OUTAGE, *RESERVE_FIGURES.values(), *(metric for metric, _ in OBJECTIVE_FIGURES.values())]
    return direction_and_title(name)[1] if name.partition(" ")[0] in with_subject else METRIC_TITLES.get(name, name)


def format_number(value: float | None) -> str:
    """Return *value* with at most two decimals, or a dash. Only a downtime can be infinite."""
    if value == math.inf:
        return "until repair"
    return "–" if value is None else f"{value:.2f}".rstrip("0").rstrip(".")


def describe_failure(finding: MetricComparison) -> str:
    """Say why *finding* fails the suite."""
    if finding.verdict == "broken":
        return f"expected {finding.figure}, but found {finding.detail}"
    if finding.verdict in ("undecided", "close"):
        return f"{finding.figure} is undecided ({finding.detail})"
    if finding.verdict == "gone":
        return "in the baseline, but missing from the suite"
    if finding.quorum_at_risk:
        return f"one node failure now loses the quorum of {finding.quorum_at_risk}"
    metric, _, workload = finding.figure.partition(" ")
    if metric == OUTAGE:
        was = f" instead of {approximate_duration(finding.before)}" if finding.before else ""
        return f"a node failure now takes down {workload}{_describe_downtime(finding.now)}{was}"
    text = f"{metric_title(finding.figure)} went from {format_number(finding.before)} to {format_number(finding.now)}"
    return f"{text}: {finding.detail}" if finding.figure == "pending" and finding.detail else text


def _describe_downtime(downtime_s: float | None) -> str:
    if downtime_s is None:
        return ""
    return " until repair" if downtime_s == math.inf else f" for {approximate_duration(downtime_s)}"


def failures_table(findings: Sequence[MetricComparison], suite: Path) -> Table[FindingRow]:
    """Return the failures as a ``findings`` table, each at the line of its case in *suite*."""
    policy, document = read_suite_file(suite)
    lines = {case.name: document.file_and_line(("spec", "cases", index))[1] for index, case in enumerate(policy.cases)}
    failures = [
        ChangeFinding(
            object=finding.case,
            rule=EXPECTATION if finding.verdict in ("broken", "undecided") else "baseline",
            severity=ERROR,
            before=format_number(finding.before),
            after=format_number(finding.now),
            message=describe_failure(finding),
            summary=describe_failure(finding),
            location=FileLine(str(suite), lines.get(finding.case)),
        )
        for finding in findings
        if has_failure([finding])
    ]
    return findings_table(failures, tabulate_fixes(list_untried_fixes(failures)))


def junit(suite: str, findings: Sequence[MetricComparison]) -> str:
    """Return JUnit XML with one test case per metric of each case."""
    return junit_xml(suite, [_check(finding) for finding in findings])


def _check(finding: MetricComparison) -> JUnitCase:
    """Convert the comparison of one metric to a JUnit test case."""
    if not has_failure([finding]):
        return JUnitCase(finding.case, finding.figure)
    return JUnitCase(finding.case, finding.figure, failure=describe_failure(finding), detail=finding.detail)
