"""Print an Answer in the format that the user asked for.

An early verdict waits for the progress display, so that a quick answer does not print its headline twice. Only standard
error depends on the clock.
"""

import os
import sys
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from functools import partial
from shutil import get_terminal_size
from typing import Any

import msgspec

from gxsim.cli.common.output import echo, echo_text, use_utf8_output
from gxsim.cli.common.view import Format, View
from gxsim.commands.report.render import render_findings
from gxsim.errors import ScenarioError
from gxsim.report.common import document
from gxsim.report.common.answer import Answer, Essential
from gxsim.report.common.block import Foot
from gxsim.report.common.caveats import input_gaps, note_caveats
from gxsim.report.common.changed import describe_ineffective_changes
from gxsim.report.common.gaps import describe_uncounted, explain_gaps, leads_with_uncounted, list_uncounted
from gxsim.report.common.input_summary import answer_document
from gxsim.report.common.namespace_filter import NamespaceFilter
from gxsim.report.progress import can_preview, show_preview
from gxsim.report.terminal import DEFAULT_WIDTH, Screen, terminal_lines, verdict_lines
from gxsim.report.text.terminal_table import line_text
from gxsim.simulation.results.scope import NamespaceScope, unknown_namespace
from gxsim.util.progress import watch_verdict
lazy from gxsim.report.markdown import answer_markdown


def show_answer(answer: Answer, view: View, *, reserved_lines: int = 0) -> None:
    """Print *answer* in the format of *view*. Raises ScenarioError for an unknown namespace or table.

    The screen leaves space for *reserved_lines* that the command prints afterwards.
    """
    answer = explain_gaps(answer)
    row_filter = _namespace_filter(answer, view)
    if view.is_data or view.output == Format.markdown:
        use_utf8_output()
    if view.is_data:
        _show_data(answer, view, row_filter)
    else:
        _show_report(answer, view, row_filter, reserved_lines)


def show_summary(answer: Answer, *, err: bool = False) -> None:
    """Print all of *answer*, for a command that writes files and has no options for its output."""
    width, _ = get_terminal_size((DEFAULT_WIDTH, 0))
    echo(*terminal_lines(answer, Screen(width=width, verbose=True)), err=err)


def preview_findings(result: object, view: View, **options: Any) -> None:
    """Print the headline of *result* to standard error, if the search for its fixes keeps a reader waiting.

    *options* go to the report of its command.
    """
    if _wants_preview(view) and (findings := render_findings(result, **options)):
        show_preview(f"So far: {findings.verdict_line}")


def previewing_findings(view: View, **options: Any) -> AbstractContextManager[None]:
    """Call ``preview_findings`` with the first result that is announced within the block."""
    return watch_verdict(partial(preview_findings, view=view, **options)) if _wants_preview(view) else nullcontext()


def _wants_preview(view: View) -> bool:
    """Return True if a person may be waiting for a full report."""
    return can_preview() and view.shows_fixes


def _show_report(answer: Answer, view: View, row_filter: NamespaceFilter | None, reserved_lines: int) -> None:
    """Print *answer* for a person: as the verdict alone, as Markdown, or as terminal text."""
    if row_filter:
        answer = _filter_answer(answer, row_filter, view.namespace)
    namespace = view.namespace if answer.cluster_wide_parts or answer.is_namespace_filtered else ""
    width, height = get_terminal_size((DEFAULT_WIDTH, 0))
    if view.quiet:
        echo_text(line_text(verdict_lines(answer, sys.maxsize)[0], colour=use_colour()) + "\n")
        if row_filter and not answer.cluster_wide_parts:
            echo(_cluster_wide_caveat(answer, view.namespace), err=True)
        _warn_about_input(answer, shows_headline=True)
    elif view.output == Format.markdown:
        text = answer_markdown(answer, verbose=view.verbose, namespace=namespace, input_options=view.input_options)
        echo_text(text + "\n")
    else:
        screen = Screen(
            width=width,
            height=height,
            verbose=view.verbose,
            wide=view.output == Format.wide,
            colour=use_colour(),
            namespace=namespace,
            input_options=view.input_options,
            reserved_lines=reserved_lines,
        )
        echo_text("".join(f"{line}\n" for line in terminal_lines(answer, screen)))


def use_colour() -> bool:
    """Return True if standard output is a terminal and the user has not opted out (https://no-color.org)."""
    if os.environ.get("NO_COLOR") or os.environ.get("TERM") == "dumb":
        return False
    return sys.stdout is not None and sys.stdout.isatty()


def _filter_answer(answer: Answer, row_filter: NamespaceFilter, namespace: str) -> Answer:
    """Drop the rows of other namespaces, and say which parts of the answer stay cluster-wide."""
    details = answer.details
    return replace(
        answer,
        table=answer.table and row_filter.filter_grid(answer.table),
        second_table=answer.second_table and row_filter.filter_grid(answer.second_table),
        details=lambda: map(row_filter.filter_grid, details()),
        foot=Foot(checked=[Essential(_cluster_wide_caveat(answer, namespace))]) + answer.foot,
    )


def _namespace_filter(answer: Answer, view: View) -> NamespaceFilter | None:
    """Return the row filter for ``-n``, or None if none is needed. Raises ScenarioError for an unknown namespace."""
    if not view.namespace or answer.is_namespace_filtered or answer.beginning is None:
        return None
    namespaces = answer.beginning.namespaces.union(answer.new_namespaces)
    if problem := unknown_namespace(view.namespace, namespaces):
        raise ScenarioError("-n", problem)
    if answer.has_own_rows:
        return NamespaceFilter(NamespaceScope())
    scope = replace(answer.scope, namespace=view.namespace, known=namespaces)
    return NamespaceFilter(scope, answer.unfiltered_tables)


def _cluster_wide_caveat(answer: Answer, namespace: str) -> str:
    """Return the caveat that says which parts of *answer* ``-n`` does not filter."""
    if answer.cluster_wide_parts:
        return f"Showing {namespace} only; {answer.cluster_wide_parts} are cluster-wide."
    return f"The verdict is cluster-wide; -n {namespace} only filters rows."


def _warn_about_input(answer: Answer, *, shows_headline: bool = False) -> None:
    """Say on standard error what the input lacks, where the output has no place for it."""
    if answer.beginning is not None:
        gaps = [*describe_ineffective_changes(answer.changes), *input_gaps(answer.beginning, answer.about)]
        is_in_headline = shows_headline and leads_with_uncounted(answer.verdict, answer.beginning.gaps)
        if list_uncounted(answer.beginning.gaps) and not is_in_headline:
            gaps.insert(0, describe_uncounted(answer.beginning.gaps))
        echo(*dict.fromkeys((*gaps, *note_caveats(answer.beginning.notes))), err=True)


def _show_data(answer: Answer, view: View, row_filter: NamespaceFilter | None) -> None:
    """Print the tables of *answer* as CSV, YAML or JSON."""
    content = answer_document(answer)
    tables = _select_tables(content["tables"], view, answer)
    if row_filter:
        tables = {name: row_filter.filter_table(table) for name, table in tables.items()}
    if view.output == Format.csv:
        columns = next(iter(tables.values()))["columns"]
        echo_text(document.csv_text({name: [*map(_join_list, values)] for name, values in columns.items()}))
        _warn_about_input(answer)
    elif view.output == Format.yaml:
        echo_text(msgspec.yaml.encode(content | {"tables": tables}).decode())
    elif view.output == Format.rows:
        echo_text(document.format_json_rows(content | {"tables": tables}) + "\n")
    else:
        echo_text(document.format_json(content | {"tables": tables}) + "\n")


def _join_list(value: Any) -> Any:
    if isinstance(value, dict):
        return "; ".join(f"{key}={item}" for key, item in value.items())
    return "; ".join(map(str, value)) if isinstance(value, list) else value


def _select_tables(tables: dict[str, Any], view: View, answer: Answer) -> dict[str, Any]:
    """Select the table that ``--table`` names. The default is the main table for CSV, and all tables otherwise."""
    name = view.table
    if name in answer.extra_tables:
        return {name: document.TableDocument(answer.extra_tables[name]())}
    if not name and view.output == Format.csv:
        name = answer.main_table if answer.main_table in tables else next(iter(tables), "")
    if name not in tables and (name or view.output == Format.csv):
        known = ", ".join({**tables, **answer.extra_tables}) or "none"
        raise ScenarioError("--table", f"this answer has no table {name!r}; it has {known}")
    return {name: tables[name]} if name else tables
