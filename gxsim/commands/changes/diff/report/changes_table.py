"""The main table of ``gxsim diff``: each changed object with its fields and findings, and repeats merged."""

from collections import defaultdict
from collections.abc import Sequence
from math import inf
from typing import NamedTuple

from gxsim.commands.changes.diff.finding_order import order_by_cause, order_findings
from gxsim.commands.changes.diff.result import DiffResult
from gxsim.commands.changes.review.base.edits import ChangeType, FieldChange, ObjectChange
from gxsim.commands.changes.review.findings import (
    ACCEPTED,
    CLUSTER,
    ERROR,
    UNRENDERED,
    Downtime,
    Finding,
    Key,
    qualified_name,
)
from gxsim.commands.changes.review.report.findings import (
    LEVELS,
    count_severities,
    format_exception,
    format_message,
)
from gxsim.loader.files.documents import dotted_path
from gxsim.loader.objects.objects import pod_spec_path
from gxsim.report.common.scheduler_reasons import short_refusal
from gxsim.report.text.formatting import approximate_duration, listed
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.util.grouping import group_by
from gxsim.util.units import counted

ACTIONS = {ChangeType.ADD: "Add", ChangeType.UPDATE: "Edit", ChangeType.REMOVE: "Remove"}  # colour is for severities
INDENT = "  "  # of the rows on the fields and findings of an object
CHANGES_TABLE = "changes"
MAX_ROWS = 14  # above this, each object shows fewer fields and findings
MAX_LINE_LENGTH = 89  # of the second column
MAX_REPEATS = 3  # more objects of one sort are summed up
MAX_PLAIN_OBJECTS = 8  # the same limit for objects without findings
MAX_NAMED = 3

Rows = list[tuple[Cell, ...]]


class ChangeRow(NamedTuple):
    """A changed object and the *findings* that it causes.

    A *key* of None stands for findings that no single object causes. *change* is None if no edit of *key* is known.
    """

    key: Key | None
    change: ObjectChange | None
    findings: Sequence[Finding]


def changes_grid(review: DiffResult, *, is_complete: bool) -> Grid:
    """Tabulate each changed object with its changed fields and findings, the objects with the worst findings first.

    Fewer fields and findings are shown if the table exceeds ``MAX_ROWS``. With *is_complete*, findings are not cut.
    """
    groups = _group_entries(review)
    for max_fields, max_findings in ((4, 8), (2, 4), (1, 2)):
        rows: Rows = []
        for entries in groups:
            limit = MAX_REPEATS if entries[0].findings else MAX_PLAIN_OBJECTS
            shown = entries if len(entries) <= limit else entries[: limit - 1]
            for key, change, findings in shown:
                rows.append(row(_name_action(change), _describe_object(key, change, findings)))
                rows += _field_rows(change, findings, max_fields) if change else []
                rows += _finding_rows(findings, None if is_complete else max_findings)
            if merged := entries[len(shown) :]:
                rows.append(_merged_row(merged))
        if is_complete or len(rows) <= MAX_ROWS:
            break
    columns = (Heading("Change", keep_if_constant=True), Heading("Object, fields and findings", keep_if_constant=True))
    return Grid(name=CHANGES_TABLE, title="Changes", columns=columns, rows=tuple(rows))


def _group_entries(review: DiffResult) -> list[list[ChangeRow]]:
    """Group the objects that have the same action and findings of the same rules and severities, worst first."""
    consequences = group_by(order_findings(review.all_findings), lambda finding: finding.cause)
    changes = {change.key: change for change in review.object_changes}
    groups = defaultdict[object, list[ChangeRow]](list)
    for key in dict.fromkeys((*consequences, *changes)):
        findings, change = consequences.get(key, []), changes.get(key) if key else None
        sorts = frozenset((finding.rule, finding.severity) for finding in findings)
        groups[change.action if change else None, sorts].append(ChangeRow(key, change, findings))
    return list(groups.values())


def _merged_row(entries: Sequence[ChangeRow]) -> tuple[Cell, ...]:
    """Build the row that sums up *entries*, which resemble those above it."""
    change, findings = entries[0].change, entries[0].findings
    names = listed([qualified_name(entry.key) for entry in entries if entry.key], MAX_NAMED)
    if findings:
        return row(LEVELS[findings[0].severity], f"Likewise for {counted(len(entries), 'more object')}: {names}")
    return row(_name_action(change), f"{counted(len(entries), 'more object')}: {names}")


def _name_action(change: ObjectChange | None) -> str:
    return ACTIONS[change.action if change else ChangeType.UPDATE]


def _describe_object(key: Key | None, change: ObjectChange | None, findings: Sequence[Finding]) -> str:
    """Name the changed object *key*, with the file and line of the first of its *findings* or else of its *change*."""
    sources: list[Finding | ObjectChange] = [*findings, change] if change else [*findings]
    location = next((str(source.location) for source in sources if source.location.file), "")
    subject = "Cluster, Model or Suite"
    if key:
        subject = f"{(change and change.written_kind) or key[0]} {qualified_name(key)}"
    return f"{subject} ({location})" if location else subject


def _field_rows(change: ObjectChange, findings: Sequence[Finding], limit: int) -> Rows:
    """Return rows for up to *limit* changed fields, except replica counts that one of *findings* already states."""
    explained = {finding.path for finding in findings if finding.rule == "replicas"}  # its message has both values
    texts = [format_field(change.key[0], field) for field in change.fields if field.path not in explained]
    if len(texts) > limit:
        texts[limit - 1 :] = [f"{texts[limit - 1]} (and {counted(len(texts) - limit, 'more field')})"]
    return [row("", Cell(f"{INDENT}{text}", "quiet")) for text in texts]


def name_field(kind: str, field: FieldChange) -> str:
    """Return the path of a *field* of an object of *kind*, from its pod spec or its spec."""
    for prefix in (pod_spec_path(kind), ("spec",)):
        if prefix and len(field.path) > len(prefix) and field.path[: len(prefix)] == prefix:
            return dotted_path(field.path[len(prefix) :])
    return dotted_path(field.path)


def format_field(kind: str, field: FieldChange) -> str:
    """Format a changed *field* of an object of *kind*, as in ``containers[0].image: web:1 → web:2``."""
    name = name_field(kind, field)
    if field.old or field.new:
        return f"{name}: {field.old or '(none)'} → {field.new or '(none)'}"
    outcome = {ChangeType.ADD: "added", ChangeType.UPDATE: "changed", ChangeType.REMOVE: "removed"}[field.action]
    return f"{name}: {outcome}"


def _finding_rows(findings: Sequence[Finding], limit: int | None) -> Rows:
    """Return rows for the first *limit* findings and one that counts the rest. A single extra finding is shown too.

    If *limit* is None, all findings are shown in full.
    """
    is_brief = limit is not None
    shown = findings if limit is None or len(findings) <= limit + 1 else findings[:limit]
    # A Service and its quorum often share a name, and then read the same.
    lines = dict.fromkeys((item.severity, _consequence(item, is_brief=is_brief)) for item in order_by_cause(shown))
    rows = [row(LEVELS[severity], f"{INDENT}{text}") for severity, text in lines]
    if hidden := findings[len(shown) :]:
        rows.append(row(LEVELS[hidden[0].severity], Cell(f"{INDENT}and {count_severities(hidden)} more", "quiet")))
    return rows


def _consequence(finding: Finding, *, is_brief: bool) -> str:
    """Describe *finding* for the row below the changed object that causes it. *is_brief* prefers shorter wording."""
    is_implied = finding.object == CLUSTER or (
        finding.cause is not None and qualified_name(finding.cause) == finding.object
    )
    text = format_message(finding)
    if is_brief and finding.downtime:
        text = describe_downtime(finding.downtime)
    if not is_implied:
        text = f"{finding.object}: {text}"
    if is_brief and len(text) > MAX_LINE_LENGTH:
        text = _shorten(finding, text, is_implied=is_implied)
    exception = finding.exception if finding.severity == ACCEPTED else None
    return f"{text}. {format_exception(exception)}" if exception else text


def describe_downtime(downtime: Downtime) -> str:
    """Return a phrase such as ``down for ~6m if worker-3 fails``."""
    duration = "until repair" if downtime.after_s == inf else f"for {approximate_duration(downtime.after_s)}"
    before = f" (before the change: {approximate_duration(downtime.before_s)})" if downtime.before_s else ""
    return f"down {duration} if {downtime.failure} fails{before}"


def _shorten(finding: Finding, text: str, *, is_implied: bool) -> str:
    """Return a shorter form of *text*, the description of *finding*. It keeps the reason why pods do not start."""
    if finding.rule == "refused" and finding.severity == ERROR:  # the reason is all that tells what to correct
        return text
    if finding.rule == UNRENDERED:
        return finding.problem
    if finding.problem and finding.why:
        subject = "" if is_implied else f"{finding.object}: "
        return f"{subject}{finding.problem}: {short_refusal(finding.why)}"
    return min(text, finding.summary, key=len)
