"""An Answer as the HTML of a notebook's cell: sentences, advice, tables, and folded details. Texts stay text."""

from collections.abc import Iterable, Sequence
from html import escape

from gxsim.report.advice_text import AdviceList
from gxsim.report.answer import Answer
from gxsim.report.footer import footer, input_lines
from gxsim.report.grid import Cell, Grid, telling
from gxsim.report.markdown import SIGNS
from gxsim.report.printable import printable

MOST_ROWS = 30  # of a table; its DataFrame has all
CELL = "padding:0.2em 0.6em;line-height:1.4;vertical-align:top"  # widgets have no style for tables
NOTES = ".notes"  # where a notebook has what the terminal has behind -v
NO_FORMULAS = "tex2jax_ignore mathjax_ignore"  # the classes with which MathJax 2 and 3 leave dollar signs alone


def cell_html(*parts: str) -> str:
    """*parts*, which are HTML, as the output of one cell."""
    return f'<div class="{NO_FORMULAS}" style="line-height:1.4">{"".join(parts)}</div>'


def answer_html(answer: Answer, *, tables: Sequence[str] = (), picture: str = "") -> str:
    """*answer* in the order of the terminal, with a *picture* as HTML; *tables* are the names of its DataFrames."""
    lacking, closing = list[str](), [*answer.closing]
    if answer.beginning is not None:
        lacking = input_lines(answer.beginning, about=answer.about, option=NOTES)
        closing += footer(answer.beginning, about=answer.about, option=NOTES, missing=False)
    details = [grid_html(grid) for grid in answer.details() if grid.rows]
    closing += [f"DataFrames: {', '.join(f'.{name}' for name in tables)}."] * bool(tables)
    return cell_html(
        f"<p><strong>{_lines(answer.sentences)}</strong></p>",
        paragraph([*answer.lines, *lacking]),
        picture,
        *(grid_html(grid) for grid in answer.grids() if grid.rows or grid.note),
        *map(_advice_html, answer.advice),
        f"<details><summary>More tables</summary>{''.join(details)}</details>" * bool(details),
        paragraph(closing, small=True),
    )


def paragraph(lines: Sequence[str], *, small: bool = False) -> str:
    """*lines* below one another; nothing without any."""
    return "" if not lines else f"<p><small>{_lines(lines)}</small></p>" if small else f"<p>{_lines(lines)}</p>"


def code(text: str) -> str:
    """*text* to copy: one click selects all of it."""
    return f'<code style="user-select:all;white-space:pre-wrap">{_text(text)}</code>'


def grid_html(grid: Grid) -> str:
    """Title, note and the first rows of *grid*."""
    grid = telling(grid)
    sides = ["right" if column.numeric else "left" for column in grid.columns]

    def row(tag: str, cells: Iterable[Cell]) -> str:
        texts = (f"{SIGNS.get(cell.tone, '')}{_text(cell.text)}" for cell in cells)
        parts = (
            f'<{tag} style="text-align:{side};{CELL}">{text}</{tag}>' for side, text in zip(sides, texts, strict=True)
        )
        return f"<tr>{''.join(parts)}</tr>"

    head = row("th", (Cell(column.title) for column in grid.columns))
    body = "".join(row("td", cells) for cells in grid.rows[:MOST_ROWS])
    cut = [f"The first {MOST_ROWS} of {len(grid.rows)} rows."] * (len(grid.rows) > MOST_ROWS)
    table = f'<table style="margin-left:0"><thead>{head}</thead><tbody>{body}</tbody></table>' * bool(grid.rows)
    return f"<h4>{_text(grid.title)}</h4>{paragraph([*grid.paragraphs, *cut], small=True)}{table}"


def _advice_html(advice: AdviceList) -> str:
    items = (
        f"<li>{_text(sentence)}{''.join(f'<br>{code(command)}' for command in commands)}</li>"
        for sentence, commands in advice.items
    )
    return f"<p>{_text(advice.title)}</p><ul>{''.join(items)}</ul>"


def _lines(lines: Iterable[str]) -> str:
    return "<br>".join(map(_text, lines))


def _text(text: str) -> str:
    return escape(printable(text))
