"""Show an Answer as HTML. Pages and notebook cells are built from the same fragments.

Styles are inline, because notebook front ends drop style sheets. Only the tables of a page, which can be long, use
the classes of ``templates/style.css``. All text is escaped.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from html import escape

from gxsim.analysis.base.fix_table import Fix
from gxsim.report.charts.palette import LIGHT
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.caveats import detail_grids
from gxsim.report.common.changed import CHANGED_LABEL, describe_changes
from gxsim.report.common.costly_details import CostlyDetail, omitting_costly_details
from gxsim.report.common.outline import build_outline
from gxsim.report.common.risk import split_risks
from gxsim.report.common.risk_list import risks_grid
from gxsim.report.common.spelling import without_screen_options
from gxsim.report.text.grid import Cell, Grid, Heading, drop_constant_columns, with_inline_notes
from gxsim.report.text.printable import printable
from gxsim.util.sentences import NamedNode, Option, Part, Sentence, join_sentences, list_parts

MAX_ROWS = 30  # in a notebook, where the DataFrame has all
MAX_UNBROKEN_LENGTH, MAX_CELL_LENGTH = 32, 2000  # characters in a cell of a page
# The rule is a translucent grey, which suits light and dark themes.
CELL_STYLE = "padding:0.2em 0.6em;line-height:1.4;vertical-align:top;border-bottom:1px solid #8884"
TABLE_STYLE = "margin-left:0;border-collapse:collapse;table-layout:auto"
SIGNS = {"bad": "✗", "warn": "!"}  # so that severity does not depend on colour alone
NO_FORMULAS = "tex2jax_ignore mathjax_ignore"  # MathJax 2 and 3 leave dollar signs in these classes alone
_SPELLING: ContextVar[Callable[[Part], Part]] = ContextVar("spelling", default=lambda part: part)


def answer_html(answer: Answer, *, figure: str = "", footer: str = "") -> str:
    """Return all of *answer* with its details collapsed. *figure* and *footer* are HTML."""
    return cell_html(
        verdict_html(answer),
        figure,
        findings_html(answer, MAX_ROWS),
        *(table_html(grid, MAX_ROWS) for grid in answer.grids),
        changes_html(answer),
        foot_html(answer),
        details_html(answer, MAX_ROWS),
        footer,
    )


def draft_html(findings: Answer, status: str) -> str:
    """Return the *findings* of an answer whose fixes are missing, and a *status* that says why."""
    return cell_html(
        verdict_html(findings),
        status_html(status),
        findings_html(findings, MAX_ROWS),
        *(table_html(grid, MAX_ROWS) for grid in findings.grids),
        changes_html(findings),
    )


def status_html(status: str) -> str:
    """Return a line that marks an answer as unfinished."""
    return f'<p role="status"><em>{_text(status)}</em></p>'


def foot_html(answer: Answer) -> str:
    """Return the foot as a terminal has it, except for ``Changed``. What it leaves to ``-v`` is collapsed."""
    outline = build_outline(answer)
    shown, omitted = without_screen_options(outline.foot), without_screen_options(outline.omitted)
    if not omitted.sentences:
        return _labels_html(shown)
    return _labels_html(shown) + collapsed(f"More notes ({len(omitted.sentences)})", _labels_html(omitted))


def _labels_html(foot: Foot) -> str:
    by_label = foot.by_label
    if step := foot.next_step:
        by_label["Next"] = [Sentence(step.purpose + ": " if step.purpose else "", step.command)]
    entries = [(label, "<br>".join(map(_text, sentences))) for label, sentences in by_label.items()]
    return _definitions_html("foot", entries, label_width="8em", margin="0.9em 0")


def _definitions_html(
    name: str, entries: Iterable[tuple[str, str]], *, label_width: str = "4.5em", margin: str = "0.2em 0"
) -> str:
    """Return *entries*, each a label and its HTML, in two columns."""
    items = "".join(
        f'<dt style="font-weight:600;white-space:nowrap">{label}</dt><dd style="margin:0">{text}</dd>'
        for label, text in entries
    )
    style = f"display:grid;grid-template-columns:{label_width} minmax(0,1fr);gap:0.1em 0.5em;margin:{margin}"
    return f'<dl class="{name}" style="{style}">{items}</dl>' if items else ""


def changes_html(answer: Answer) -> str:
    """Return the changes that were made to the cluster, or an empty string if there are none."""
    lines = describe_changes([change.with_portable_path() for change in answer.changes])
    return f"<p><strong>{CHANGED_LABEL}</strong>{'<br>'.join(map(_text, lines))}</p>" if lines else ""


def cell_html(*fragments: str) -> str:
    """Wrap HTML *fragments* as the output of one notebook cell."""
    return f'<div class="{NO_FORMULAS}" style="line-height:1.4">{"".join(fragments)}</div>'


def verdict_html(answer: Answer) -> str:
    """Return the status word as a coloured badge, followed by the headline."""
    badge = ""
    if answer.status_word:
        colours = f"background:{LIGHT[answer.tone or 'faint']};color:{'#000' if answer.tone else '#fff'}"
        style = f"{colours};padding:0.1em 0.5em;border-radius:0.25em;margin-right:0.3em;white-space:nowrap"
        badge = f'<span class="status" style="{style}">{_text(answer.status_word)}</span> '
    return f'<p class="verdict {answer.tone}"><strong>{badge}{_text(answer.headline)}</strong></p>'


def findings_html(answer: Answer, max_rows: int | None = None) -> str:
    """Return the numbered blocks of *answer*. Its other risks are named, and a collapsed table has all of them."""
    outline = build_outline(answer, max_foot_lines=None)
    content = blocks_html(outline.blocks) + "".join(table_html(grid, max_rows) for grid in outline.others)
    count = len(split_risks(answer.risks))
    if count > len(outline.risks.blocks):
        content += collapsed(f"All risks ({count})", table_html(risks_grid(answer.risks), max_rows))
    return content


def blocks_html(blocks: Sequence[Block]) -> str:
    """Return *blocks* as a numbered list."""
    items = "".join(f'<li style="margin-bottom:0.9em">{block_html(block)}</li>' for block in blocks)
    return f'<ol class="risks" style="padding-left:1.6em">{items}</ol>' if items else ""


def block_html(block: Block) -> str:
    """Return the title and the entries of *block*. What a terminal leaves to ``-v`` is collapsed."""
    brief = block.list_entries()
    further = [entry for entry in block.list_entries(verbose=True) if entry not in brief]
    content = _definitions_html("block", ((label, _text(text)) for label, text in brief))
    if further:
        commands = _definitions_html("block", ((label, _text(text)) for label, text in further))
        content += collapsed("Commands", commands)
    return f"<strong>{_text(block.title)}</strong>{content}"


def table_html(grid: Grid, max_rows: int | None = None) -> str:
    """Return the first *max_rows* rows of *grid* as a table, without its title."""
    if not grid.rows:
        return ""
    sides = ["right" if column.numeric else "left" for column in grid.columns]

    def table_row(tag: str, cells: Iterable[Cell]) -> str:
        return f"<tr>{''.join(_table_cell(tag, cell, side) for cell, side in zip(cells, sides, strict=True))}</tr>"

    shown = with_inline_notes(grid).rows[:max_rows]
    head = table_row("th", (Cell(column.title) for column in grid.columns))
    body = "".join(table_row("td", cells) for cells in shown)
    table = f'<table style="{TABLE_STYLE}"><thead>{head}</thead><tbody>{body}</tbody></table>'
    cut = [f"Showing {len(shown)} of {len(grid.rows)} rows."] if len(shown) < len(grid.rows) else []
    region = f'style="overflow-x:auto" tabindex="0" role="group" aria-label="{_escape(grid.title)}"'
    return f"<div {region}>{table}</div>{paragraph(cut, small=True)}"


def page_table_html(grid: Grid, max_rows: int | None = None) -> str:
    """Return the first *max_rows* rows of *grid* as a table for a page, whose script sorts and searches it."""
    if not grid.rows:
        return ""
    shown = with_inline_notes(grid).rows[:max_rows]
    head = "".join(
        f'<th scope="col"{_class_attribute("number" if column.numeric else "")}>{_text(column.title)}</th>'
        for column in grid.columns
    )
    body = "".join(f"<tr>{''.join(map(_page_cell, cells, grid.columns, strict=False))}</tr>\n" for cells in shown)
    region = f'class="box" tabindex="0" role="group" aria-label="{_escape(grid.title)}"'
    return f"<div {region}><table><thead><tr>{head}</tr></thead><tbody>\n{body}</tbody></table></div>"


def details_html(answer: Answer, max_rows: int | None = None) -> str:
    """Return each table of ``-v`` collapsed under its title. For a costly one, say how to ask for it."""
    with omitting_costly_details() as omitted:
        grids = detail_grids(answer)
    sections = []
    for grid in map(drop_constant_columns, grids):
        content = paragraph(grid.paragraphs, small=True) + table_html(grid, max_rows)
        sections.append(collapsed(f"{grid.title} ({len(grid.rows)})", content))
    return "".join(sections) + paragraph([*map(_describe_omission, omitted)], small=True)


def _describe_omission(detail: CostlyDetail) -> str:
    tables = join_sentences((Sentence(Option("--table", name)) for name in detail.tables), " or ")
    return Sentence(f"{detail.title}: left out to save time. Ask for ", tables, ".")


def fix_html(fix: Fix) -> str:
    """Return the label and the text of *fix*."""
    return f"<b>{fix.label}:</b> {_text(fix.text_with_note)}"


def collapsed(title: str, content: str) -> str:
    """Hide the HTML *content* behind *title*."""
    return f'<details><summary style="cursor:pointer">{_text(title)}</summary>{content}</details>'


def paragraph(lines: Sequence[str], *, small: bool = False) -> str:
    """Return *lines* as one paragraph, or an empty string if there are none."""
    if not lines:
        return ""
    text = "<br>".join(map(_text, lines))
    return f"<p><small>{text}</small></p>" if small else f"<p>{text}</p>"


def code(command: str) -> str:
    """Return *command* so that one click selects it and no line breaks inside an option."""
    words = [
        f'<span style="white-space:pre">{_escape(word)}</span>' if word.startswith("-") else _escape(word)
        for word in command.split(" ")
    ]
    return f'<code style="user-select:all;white-space:pre-wrap;overflow-wrap:anywhere">{" ".join(words)}</code>'


def _table_cell(tag: str, cell: Cell, side: str) -> str:
    is_unbreakable = " " not in cell.text or (tag, side) == ("td", "right")  # a name, or an amount with its unit
    style = f"text-align:{side};{CELL_STYLE}" + (";white-space:nowrap" if is_unbreakable else "")
    sign = f'<b style="color:{LIGHT[cell.tone]}">{SIGNS[cell.tone]}</b>&nbsp;' if cell.tone in SIGNS else ""
    return f'<{tag} style="{style}">{sign}{_text(cell.text)}</{tag}>'


def _page_cell(cell: Cell, column: Heading) -> str:
    layout = "text" if len(cell.text) > MAX_UNBROKEN_LENGTH else ""
    if column.numeric:
        layout = "number"
    text = cell.text if len(cell.text) <= MAX_CELL_LENGTH else f"{cell.text[:MAX_CELL_LENGTH]} …"
    return f"<td{_class_attribute(layout, cell.tone)}>{_text(text)}</td>"


def _class_attribute(*names: str) -> str:
    classes = " ".join(filter(None, names))
    return f' class="{classes}"' if classes else ""


@contextmanager
def use_spelling(spell: Callable[[Part], Part]) -> Iterator[None]:
    """Apply *spell* to the parts of all sentences that become HTML within the block."""
    token = _SPELLING.set(spell)
    try:
        yield
    finally:
        _SPELLING.reset(token)


def _text(text: str) -> str:
    """Escape *text*. Its commands and options become code."""
    parts = map(_SPELLING.get(), list_parts(text))
    return "".join(_escape(str(part)) if isinstance(part, str | NamedNode) else code(str(part)) for part in parts)


def _escape(text: str) -> str:
    return escape(printable(text))
