"""The report of ``gxsim bench``: regressions against the baseline, and the metrics of each case."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from gxsim.analysis.base.fix_table import list_fixes, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.changes.review.report.findings import MAX_HEADLINE_LENGTH, exceptions_grid, idle_exceptions
from gxsim.commands.studies.bench.bench import (
    REGRESSIONS,
    UNMET_EXPECTATIONS,
    WORST_FIRST,
    BenchResult,
    MetricComparison,
)
from gxsim.commands.studies.bench.bench_measurement import CaseMeasurement
from gxsim.commands.studies.bench.report.bench import describe_failure, format_number, metric_title
from gxsim.model.spec.suite import SCORE
from gxsim.report.capacity.reserves import describe_hidden_pool
from gxsim.report.common.answer import Answer, Detail, Essential, with_prefix
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.caveats import describe_notes, input_gaps, input_grid
from gxsim.report.common.document import tables_document, to_json_types
from gxsim.report.common.gaps import build_gap_blocks, describe_gap, with_input_blocks
from gxsim.report.common.input_summary import input_summary_document
from gxsim.report.text.formatting import listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, row
from gxsim.util.sentences import Option, as_sentence
from gxsim.util.units import counted

TONES: dict[str, Tone] = {
    **dict.fromkeys(("worse", "gone", "broken"), "bad"),
    **dict.fromkeys(("changed", "accepted", "undecided", "close"), "warn"),
    **dict.fromkeys(("better", "holds"), "good"),
    "new": "quiet",
}
MAX_DESCRIBED = 2  # regressions; the table has all
METRIC_TITLES = {
    "pods": "Pods",
    "pending": "Pending pods",
    "headroom": "More pods that fit",
    "headroom_n1": "More pods that fit with 1 node down",
    "pending_n1": "Pending pods with 1 node down",
}
FURTHER_METRIC_TITLES = {"pending_n2": "Pending pods with 2 nodes down", "imbalance_percent": "Imbalance of nodes (%)"}


def bench_answer(result: BenchResult) -> Answer:
    """Report what differs from the baseline. If nothing does, show the metrics."""
    findings = result.findings or ()
    failures = result.failures
    changes = [finding for finding in findings if finding.verdict != "same"]
    counts = Counter(finding.verdict for finding in findings)
    summary = ", ".join(f"{counts[verdict]} {verdict}" for verdict in WORST_FIRST if counts[verdict])
    checked = [*_describe_hidden_pools(result.measured), *idle_exceptions(result.exceptions)]
    if summary:
        checked.append(Detail(f"The comparisons gave {summary}."))
    answer = Answer(
        verdict=result.verdict,
        status="FAILED" if result.harm is Verdict.BLOCKED else "",
        headline=_headline(result, failures),
        table=_changes_grid(changes, result.measured) if changes else _metrics_grid(result.measured, METRIC_TITLES),
        blocks=[*_expectation_blocks(result), *_regression_blocks(result)],
        foot=Foot(checked=checked) + _describe_inputs(result),
        details=lambda: _detail_grids(result, changes),
        list_tables=lambda: result.tables,
        document=lambda: _document(result),
        inputs=[case.beginning for case in result.measured if case.beginning],
    )
    summaries = (case.beginning for case in result.measured if case.beginning)
    blocks = {block.title: block for summary in summaries for block in build_gap_blocks(summary.gaps, summary)}
    return with_input_blocks(answer, list(blocks.values()))


def _headline(result: BenchResult, failures: Sequence[MetricComparison]) -> str:
    cases = counted(len(result.measured), "case")
    if result.findings is None:
        return f"Measured {cases} without a baseline."
    if result.harm is Verdict.UNKNOWN:
        return f"Case {result.undecided[0].case}: {result.undecided[0].figure} is undecided."
    if result.verdict is Verdict.UNKNOWN:
        summaries = (case.beginning for case in result.measured if case.beginning is not None)
        return next(describe_gap(gap, summary).problem for summary in summaries for gap in summary.gaps)
    if not failures:
        return f"No regression in {cases}."
    if worst := _find_headline_failure(result):
        return _describe_failed_case(worst)
    return f"{counted(len(failures), 'check')} failed, the worst in case {failures[0].case}."


def _find_headline_failure(result: BenchResult) -> MetricComparison | None:
    """Return the worst failure, if it is brief enough for the headline or concerns a quorum."""
    worst = result.failures[0]
    return worst if len(_describe_failed_case(worst)) <= MAX_HEADLINE_LENGTH or worst.quorum_at_risk else None


def _describe_failed_case(failure: MetricComparison) -> str:
    return f"Case {failure.case} fails: {describe_failure(failure)}."


def _expectation_blocks(result: BenchResult) -> Iterator[Block]:
    """Yield a block for each expectation that is broken or undecided, with the objects that break it."""
    unmet = defaultdict[str, list[MetricComparison]](list)
    for finding in dict.fromkeys([*result.failures, *result.undecided]):
        if finding.verdict in ("broken", "undecided", "close"):
            unmet[finding.figure].append(finding)
    for expectation, findings in unmet.items():
        is_broken = findings[0].verdict == "broken"
        cases = list(dict.fromkeys(finding.case for finding in findings))
        details = list(dict.fromkeys(finding.detail for finding in findings))
        yield Block(
            title=f"{_name_cases(cases)}: {expectation} is {'not met' if is_broken else 'undecided'}",
            why=f"Expected {expectation}; found {listed(details, 2)}.",
            fixes=select_fixes(list_fixes(result.fixes), [UNMET_EXPECTATIONS]) if is_broken else (),
            tone="bad" if is_broken else "warn",
        )


def _regression_blocks(result: BenchResult) -> Iterator[Block]:
    """Yield one block on all that is worse than the baseline. It names the pods that became Pending."""
    regressions = [finding for finding in result.failures if finding.is_against_baseline]
    if not regressions:
        return
    pending = [finding for finding in regressions if finding.figure == "pending" and finding.detail]
    is_in_headline = len(regressions) > 1 and regressions[0] is _find_headline_failure(result)
    first = regressions[1:] if is_in_headline else regressions
    shown = dict.fromkeys([*first[:MAX_DESCRIBED], *(finding for finding in pending if finding in first)])
    cases = list(dict.fromkeys(finding.case for finding in regressions))
    clauses = [(f"in case {finding.case}, " if cases[1:] else "") + describe_failure(finding) for finding in shown]
    yield Block(
        title=f"{_name_cases(cases)}: {counted(len(regressions), 'regression')} from the baseline",
        why=f"Besides that, {'; '.join(clauses)}." if is_in_headline else as_sentence("; ".join(clauses)),
        fixes=select_fixes(list_fixes(result.fixes), [REGRESSIONS]),
        tone="bad",
    )


def _name_cases(names: Sequence[str]) -> str:
    return f"{plural(len(names), 'Case', 'Cases')} {listed(names, 3)}"


def _describe_hidden_pools(measured: Sequence[CaseMeasurement]) -> Iterator[str]:
    """Yield a sentence on the fullest hidden pool of each case."""
    for case in measured:
        for level in case.hidden_pools[:1]:
            yield with_prefix(f"Case {case.name}: ", describe_hidden_pool(level))


def _describe_inputs(result: BenchResult) -> Foot:
    """Say which cases were skipped, and what the input of the others lacks or assumes."""
    assumed, not_checked = defaultdict[str, list[str]](list), defaultdict[str, list[str]](list)
    for case in result.measured:
        if case.why_unsimulated:
            not_checked[f"Outages of node failures, because {case.why_unsimulated}."].append(case.name)
        if case.beginning is not None:
            foot = Foot(not_checked=list(input_gaps(case.beginning))) + describe_notes(case.beginning.notes)
            for sentence in foot.assumed:
                assumed[sentence].append(case.name)
            for sentence in (*foot.findings, *foot.not_checked):
                not_checked[sentence].append(case.name)

    def with_cases(cases_by_sentence: Mapping[str, Sequence[str]]) -> list[str]:
        return [with_prefix(f"{_name_cases(names)}: ", sentence) for sentence, names in cases_by_sentence.items()]

    skipped = [Essential(f"Skipped case {name}: {file} is missing.") for name, file in result.left_out.items()]
    if result.uncompared:
        what = f"{_name_cases(result.uncompared)}: The baseline has no outages of node failures to compare. "
        skipped.append(Essential(what, "Write it again with ", Option("--update"), "."))
    return Foot(assumed=with_cases(assumed), not_checked=[*skipped, *with_cases(not_checked)])


def _document(result: BenchResult) -> dict[str, Any]:
    cases = {
        case.name: input_summary_document(case.beginning) for case in result.measured if case.beginning is not None
    }
    document = tables_document("BenchResult", result.tables.values(), suite=result.suite.name, passed=result.passed)
    return document | {"cases": to_json_types(cases), "skipped": dict(result.left_out)}


def _changes_grid(changes: Sequence[MetricComparison], measured: Sequence[CaseMeasurement]) -> Grid:
    """Tabulate the metrics that differ from the saved baseline, with their old and new values."""
    values = {
        (case.name, expectation.text): observation.objective.value_text
        for case in measured
        for expectation, observations in case.observed.items()
        for observation in observations.values()
        if observation.objective
    }
    rows = tuple(
        row(
            Cell(finding.verdict, TONES[finding.verdict]),
            finding.case,
            metric_title(finding.figure),
            format_number(finding.before),
            values.get((finding.case, finding.figure)) or format_number(finding.now),
        )
        for finding in changes
    )
    columns = (Heading("Result"), Heading("Case"), Heading("Metric"), Heading("Baseline", True), Heading("Now", True))
    return Grid(name="gate", title="Changes", columns=columns, rows=rows)


def _metrics_grid(measured: Sequence[CaseMeasurement], titles: Mapping[str, str]) -> Grid:
    headings = {name: Heading(title, True) for name, title in titles.items()}
    if any(SCORE in case.figures for case in measured):
        headings[SCORE] = Heading("Score (%)", True)
    if any(case.speed is not None for case in measured):
        headings["speed"] = Heading("Time (loops)", True)
    rows = (row(case.name, *(format_number(case.all_figures.get(name)) for name in headings)) for case in measured)
    return Grid(name="figures", title="Metrics", columns=(Heading("Case"), *headings.values()), rows=tuple(rows))


def _detail_grids(result: BenchResult, changes: Sequence[MetricComparison]) -> Iterator[Grid]:
    yield Grid(
        name="gate",
        title="Details of the changes",
        columns=(Heading("Case"), Heading("Metric"), Heading("Detail", keep_if_constant=True)),
        rows=tuple(row(change.case, metric_title(change.figure), change.detail) for change in changes if change.detail),
    )
    yield _metrics_grid(result.measured, (METRIC_TITLES if changes else {}) | FURTHER_METRIC_TITLES)
    yield exceptions_grid(result.exceptions)
    for case in result.measured:
        if case.beginning is not None:
            yield replace(input_grid(case.beginning), title=f"Input of case {case.name}")
