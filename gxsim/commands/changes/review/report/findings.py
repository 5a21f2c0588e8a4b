"""Text and tables that ``check``, ``diff`` and ``bench`` share."""

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Any

from gxsim.analysis.base.fix_table import Fix, FixRow
from gxsim.analysis.failures.targets.exceptions import EXPIRED, UNUSED, ExceptionRow
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.commands.changes.review.findings import (
    ACCEPTED,
    ERROR,
    INFO,
    WARNING,
    Finding,
    index_fixes,
)
from gxsim.commands.changes.review.suite.expectation_rules import HOLDS, ExpectedRow
from gxsim.loader.scenario.kinds import bundled_name
from gxsim.model.base.table import Table
from gxsim.model.spec.suite import Accepted
from gxsim.report.common.assumed import mark_assumed
from gxsim.report.common.scheduler_reasons import filter_error, short_refusal
from gxsim.report.text.formatting import listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.util.sentences import as_sentence, with_remark
from gxsim.util.units import counted

LEVELS = {
    ERROR: Cell("ERROR", "bad"),
    WARNING: Cell("WARN", "warn"),
    INFO: Cell("INFO", "quiet"),
    ACCEPTED: Cell("ACCEPTED", "quiet"),
}
COUNT_NOUNS = {ERROR: "error", WARNING: "warning", ACCEPTED: "accepted finding"}
MAX_HEADLINE_LENGTH = 88
LOWER_CASE_WORDS = ("kubectl", "helm")


def format_message(finding: Finding) -> str:
    """Return the message of *finding*, summarising a scheduler error."""
    if filter_error(finding.why):
        return f"{finding.message}; {short_refusal(finding.why)}"
    return str(finding.full_message)


def format_headline(finding: Finding) -> str:
    """Turn the summary of *finding* into a sentence. Names and programs keep their case."""
    return as_sentence(mark_assumed(finding.summary, finding.assumption), [finding.object, *LOWER_CASE_WORDS])


def count_severities(findings: Iterable[Finding]) -> str:
    """Return ``2 errors and 1 warning``, or an empty string."""
    counts = Counter(finding.severity for finding in findings)
    parts = [counted(counts[severity], noun) for severity, noun in COUNT_NOUNS.items() if counts[severity]]
    return listed(parts) if parts else ""


def findings_grid(findings: Iterable[Finding], fixes: Table[FixRow]) -> Grid:
    """Tabulate every finding with its full message, its location and its row of *fixes*."""
    by_finding, rows = index_fixes(fixes), []
    for finding in findings:
        text = _describe(finding, by_finding.get(finding.key))
        rows.append(row(LEVELS[finding.severity], finding.rule, text, str(finding.location)))
    columns = tuple(Heading(title, keep_if_constant=True) for title in ("Level", "Rule", "Finding", "Where"))
    return Grid(name="findings", title="All findings", columns=columns, rows=tuple(rows))


def _describe(finding: Finding, fix: Fix | None) -> str:
    text = f"{finding.object}: {format_message(finding)}."
    if finding.severity == ACCEPTED and finding.exception:
        return f"{text} {format_exception(finding.exception)}."
    return f"{text} {fix.label}: " + fix.text if fix and finding.needs_action else text


def format_exception(exception: Accepted) -> str:
    """Say until when and why *exception* accepts a finding."""
    return f"Exception until {exception.last_day}: {exception.reason.strip().rstrip('.')}"


def describe_objectives(rows: Iterable[ExpectedRow]) -> Iterator[str]:
    """Yield a sentence with the values of the objectives that hold."""
    if held := [f"{entry.expectation} at {entry.observed}" for entry in rows if entry.verdict == HOLDS]:
        yield f"The suite's objectives hold: {listed(held, 2)}."


def name_suites(suite: Suite) -> list[str]:
    """Return a sentence that names the files of *suite*, if it has any."""
    names = suite_document(suite).get("suites")
    return [f"The targets and exceptions come from {listed(names, len(names))}."] if names else []


def suite_document(suite: Suite) -> dict[str, Any]:
    """Return what a JSON document says about *suite*; nothing if there is none."""
    if not suite:
        return {}
    names = [bundled_name(name) or name for name in suite.names]
    return {"suites": names, "max_downtime_s": suite.default.limit_s if suite.default else None}


def with_accepted_risks(headline: str, findings: Iterable[Finding]) -> str:
    """Add to *headline* the number of exceptions that accept any of *findings*."""
    count = len({finding.exception for finding in findings if finding.exception})
    return with_remark(headline, counted(count, "accepted risk")) if count else headline


def idle_exceptions(exceptions: Table[ExceptionRow], *, is_change: bool = False) -> Iterator[str]:
    """Yield a sentence on the exceptions that have expired, and one on those that match no finding.

    The review of a change omits the latter, because the rest of the cluster may still need them.
    """
    for state in (EXPIRED,) if is_change else (EXPIRED, UNUSED):
        rows = [exception for exception in exceptions.records() if exception.state == state]
        names = [f"{exception.object} ({exception.rule}, until {exception.last_day})" for exception in rows]
        if names:
            noun = plural(len(names), "exception", "exceptions")
            yield f"{state.capitalize()} {noun}: {listed(names, 2)}."


def exceptions_grid(exceptions: Table[ExceptionRow]) -> Grid:
    """Tabulate the exceptions of the suite, and whether each is used."""
    return draw_table(exceptions, "Exceptions", "object", "rule", "reason", "last_day", "state")
