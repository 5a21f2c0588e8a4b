"""The report of ``gxsim alerts --test``: which rule unit tests fail, and why."""

from collections import Counter
from collections.abc import Iterator, Sequence

from gxsim.analysis.base.fix_table import list_fixes
from gxsim.commands.failures.alerts.rule_tests import CHECKS, RuleCheckRow, RuleTests
from gxsim.monitoring.promql.syntax import format_promql_duration
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block
from gxsim.report.common.caveats import describe_notes, notes_grid
from gxsim.report.common.document import tables_document
from gxsim.report.common.input_summary import note_document
from gxsim.report.text.formatting import counted, listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.report.text.junit import JUnitCase

MAX_REMARKS = 3


def rule_tests_answer(result: RuleTests) -> Answer:
    """Report each failed check with its location, and what it expected and got."""
    checks = result.checks.records()
    failed = [check for check in checks if not check.passed]
    return Answer(
        verdict=result.verdict,
        status="FAILED" if failed else "",
        headline=_headline(checks, len(failed)),
        table=_failures_grid(failed),
        blocks=list(_list_blocks(result, failed)),
        foot=describe_notes(result.notes),
        details=lambda: [_checks_grid(checks), notes_grid(result.notes)],
        list_tables=lambda: result.tables,
        document=lambda: tables_document(
            "RuleTestsResult", result.tables.values(), passed=result.passed, notes=[*map(note_document, result.notes)]
        ),
        main_table=CHECKS.name,
    )


def junit_checks(result: RuleTests) -> list[JUnitCase]:
    """Return one test case per check. Equal titles are numbered, because GitLab would merge them."""
    seen, cases = Counter[tuple[str, str]](), []
    for check in result.checks.records():
        file, title = check.file, f"{_title(check)} ({check.test})"
        seen[file, title] += 1
        name = title if seen[file, title] == 1 else f"{title} #{seen[file, title]}"
        if check.passed:
            cases.append(JUnitCase(file, name))
        else:
            cases.append(JUnitCase(file, name, f"{_location(check)}: {title}", "\n".join(_failure_details(check))))
    return cases


def _headline(checks: Sequence[RuleCheckRow], failed: int) -> str:
    if not checks:
        return "The test files contain no checks."
    versions = listed([str(version) for version in sorted({check.prometheus_version for check in checks})])
    total = f"{counted(len(checks), 'check')} in {counted(len({check.file for check in checks}), 'file')}"
    if failed:
        return f"{failed} of {total} {plural(failed, 'fails', 'fail')} under Prometheus {versions}."
    return f"{total} {plural(len(checks), 'passes', 'pass')} under Prometheus {versions}."


def _list_blocks(result: RuleTests, failed: Sequence[RuleCheckRow]) -> Iterator[Block]:
    """Yield a block on each of the first *failed* checks that have a known cause, and one on the version."""
    for check in [check for check in failed if check.remark][:MAX_REMARKS]:
        yield Block(title=f"{_location(check)}: {_title(check)} fails", why=check.remark, tone="bad")
    if fixes := list_fixes(result.fixes):
        why = "Prometheus 2 and 3 evaluate some expressions differently."
        yield Block(title="Prometheus version: decides the result", why=why, fixes=fixes)


def _location(check: RuleCheckRow) -> str:
    return f"{check.file}:{check.line}"


def _title(check: RuleCheckRow) -> str:
    """Name a check by its alert or PromQL expression and its evaluation time, as in ``NodeDown at 10m``."""
    subject = " ".join((check.alert or check.expression).split())
    return f"{subject} at {format_promql_duration(round(check.time_s * 1000))}"


def _failure_details(check: RuleCheckRow) -> Iterator[str]:
    for name, text in (("expected", check.expected), ("got", check.got)):
        yield from (f"{name}: {line}" for line in text.split("\n"))
    if check.remark:
        yield check.remark
    if check.holds_under:
        yield f"It passes with --prometheus-version {check.holds_under}."


def _failures_grid(failed: Sequence[RuleCheckRow]) -> Grid:
    rows = tuple(
        row(
            _location(check),
            _title(check),
            check.expected.replace("\n", "; "),
            Cell(check.got.replace("\n", "; "), "bad"),
        )
        for check in failed
    )
    columns = tuple(map(Heading, ("Location", "Check", "Expected", "Got")))
    return Grid(name="failed_checks", title="Failed checks", columns=columns, rows=rows)


def _checks_grid(checks: Sequence[RuleCheckRow]) -> Grid:
    rows = tuple(
        row(
            _location(check),
            _title(check),
            check.test,
            Cell("passed", "good") if check.passed else Cell("failed", "bad"),
            check.remark,
        )
        for check in sorted(checks, key=lambda check: check.passed)
    )
    columns = tuple(map(Heading, ("Location", "Check", "Test", "Result", "Remark")))
    return Grid(name=CHECKS.name, title="Checks", columns=columns, rows=rows)
