"""Show an Answer in a terminal: its headline, numbered blocks, tables and foot."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from functools import cache, cached_property
from typing import NamedTuple

from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block
from gxsim.report.common.caveats import NOTES_GRID, detail_grids, with_brief_assumptions
from gxsim.report.common.outline import OTHER_FINDINGS, Outline, build_outline, tabulate_findings
from gxsim.report.common.risk_list import MAX_BLOCKS, risks_grid
from gxsim.report.common.short_foot import FOOT_LABEL_WIDTH, MAX_FOOT_LINES, list_foot_paragraphs
from gxsim.report.common.spelling import WIDE
from gxsim.report.text.grid import Cell, Grid, drop_constant_columns
from gxsim.report.text.name_lists import current_name_lists, use_name_lists
from gxsim.report.text.paragraphs import labelled_lines, paragraph_lines, wrap_sentence
from gxsim.report.text.printable import printable_line
from gxsim.report.text.terminal_table import Line, StyledText, lay_out, line_text
from gxsim.report.text.wrapping import DEFAULT_WIDTH, wrap_text
from gxsim.util.sentences import has_partial_list

SCREEN_LINES = 48  # at the default width; a narrower terminal gets more
MIN_ROWS = 3  # shown even if a narrow terminal leaves no space for them
VERBOSE_LINES = 150
BLOCK_LABEL_WIDTH = len("Breaks: ")
# The most that these parts take of a verbose screen that would be longer.
MAX_TABLE_LINES = 40
MAX_NOTES_LINES = 60
MIN_SHARE_LINES = 14  # in fewer, a table is little more than its title and header


class _Allowance(NamedTuple):
    """The most *blocks* on a default screen, and the most lines of each table and of the foot.

    The blocks after the first *full_blocks* are abridged.
    """

    blocks: int
    table_lines: int
    full_blocks: int | None = None
    foot_lines: int = MAX_FOOT_LINES


# Sentences are never cut. A screen that is too long tries the next of these, and so leaves whole facts to -v.
ALLOWANCES = (
    _Allowance(MAX_BLOCKS, 20),
    _Allowance(MAX_BLOCKS, 10),
    _Allowance(4, 10),
    _Allowance(4, 10, full_blocks=1),
    _Allowance(4, 10, full_blocks=0),
    _Allowance(4, 8, full_blocks=0),
    _Allowance(4, 6, full_blocks=0, foot_lines=6),
    _Allowance(3, 10),
    _Allowance(3, 10, full_blocks=0),
    _Allowance(3, 6, full_blocks=0, foot_lines=6),
    _Allowance(2, 8, full_blocks=0),
    _Allowance(2, 5, full_blocks=0),
    _Allowance(1, 5, full_blocks=0),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Screen:
    """How to show an answer. ``input_options``, such as ``-f cluster.json``, complete the next command."""

    width: int = DEFAULT_WIDTH
    height: int = 0  # of the terminal; 0 for a file or a pipe
    verbose: bool = False
    wide: bool = False
    colour: bool = False
    namespace: str = ""
    input_options: Sequence[str] = ()
    reserved_lines: int = 0  # that the command prints after the answer


class Pointers:
    """The options that list the rest of the tables of *answer*. Only a screen that *is_verbose* has detail tables."""

    def __init__(self, answer: Answer, *, is_verbose: bool):
        self._answer = answer
        self.wide = "-v -o wide" if is_verbose else "-o wide"

    def point_to(self, grid: Grid) -> str:
        """Return the options that show all of *grid*, on the screen and as a result table."""
        return f"{self.wide}, or -o csv --table {grid.name}" if self.has_table(grid) else self.wide

    def has_table(self, grid: Grid) -> bool:
        """Return True if ``--table`` accepts the name of *grid*."""
        return grid.name != NOTES_GRID and grid.name in self._tables

    @cached_property
    def _tables(self) -> Collection[str]:
        return self._answer.list_tables()


@dataclass(frozen=True, slots=True, kw_only=True)
class TableBlock:
    """The lines of a table: ``head`` down to the header, and those of each of its ``rows``.

    ``footer`` gets the number of rows that are shown, and returns the lines that point to the rest.
    """

    head: Sequence[Line]
    rows: Sequence[Sequence[Line]]
    footer: Callable[[int], Sequence[Line]]
    min_rows: int = 1

    def lines(self, max_lines: int | None = None) -> list[Line]:
        """Return the table with the rows that fit *max_lines*, but at least ``min_rows``."""
        shown = len(self.rows)
        if max_lines is not None:
            used, shown = len(self.head), 0
            while shown < len(self.rows) and (shown < self.min_rows or used + len(self.rows[shown]) <= max_lines):
                used += len(self.rows[shown])
                shown += 1
            while shown > self.min_rows and used + len(self.footer(shown)) > max_lines:
                shown -= 1
                used -= len(self.rows[shown])
        return [*self.head, *(line for row in self.rows[:shown] for line in row), *self.footer(shown)]


def share_lines(tables: Sequence[TableBlock], max_lines: int) -> list[list[Line]] | None:
    """Cut the longest *tables* until all fit *max_lines*, with a blank line before each.

    Return None if a share would be too small to be useful.
    """
    for share in range(max(max_lines, MIN_SHARE_LINES), MIN_SHARE_LINES - 1, -1):
        blocks = [table.lines(share) for table in tables]
        if sum(len(block) + 1 for block in blocks) <= max_lines:
            return blocks
    return None


def terminal_lines(answer: Answer, screen: Screen = Screen()) -> list[str]:
    """Return *answer* as lines of text. Unless *screen* is wide, their number is limited."""
    parts = _verbose_blocks(answer, screen) if screen.verbose else _default_screen(answer, screen)
    if (answer.risks or answer.blocks) and 0 < screen.height < _count_lines(parts) + screen.reserved_lines:
        parts.append(verdict_lines(answer, screen.width))  # the first one has scrolled away
    lines = [line for part in parts if part for line in (*part, [])]
    return [line_text(line, colour=screen.colour) for line in lines[:-1]]


def verdict_lines(answer: Answer, width: int) -> list[Line]:
    """Return the status word and the headline, wrapped to *width*."""
    label = f"{answer.status_word}  " if answer.status_word else ""
    return labelled_lines(label, answer.headline, width, answer.tone)


def count_screen_lines(width: int) -> int:
    """Return the most lines of a default screen in a terminal of *width*."""
    return max(SCREEN_LINES, SCREEN_LINES * DEFAULT_WIDTH // max(width, 1))


def _default_screen(answer: Answer, screen: Screen) -> list[list[Line]]:
    """Lay out the default screen with the first allowance that fits."""
    pointers, shows_all = Pointers(answer, is_verbose=False), _shows_all_rows(screen)
    for allowance in ALLOWANCES:
        max_blocks = None if shows_all else allowance.blocks
        foot_lines = min(allowance.foot_lines, MAX_FOOT_LINES - screen.reserved_lines)
        outline = _build_outline(answer, screen, max_blocks, foot_lines, allowance.full_blocks)
        max_lines = None if shows_all else allowance.table_lines
        others = [_table_lines(grid, screen, None, max_lines) for grid in _list_others(outline)]
        if allowance.full_blocks is not None and others[1:]:  # the findings follow the other risks without a header
            others = [[*others[0], *others[1][1:]]]
        tables = [_table_lines(grid, screen, pointers, max_lines) for grid in answer.grids]
        opening = [verdict_lines(answer, screen.width), *_lay_out_blocks(answer, outline, screen)]
        parts = [*opening, *others, *tables, _foot_lines(outline, screen.width)]
        if shows_all or _count_lines(parts) + screen.reserved_lines <= count_screen_lines(screen.width):
            break
    return parts


def _build_outline(
    answer: Answer,
    screen: Screen,
    max_blocks: int | None,
    max_foot_lines: int | None,
    max_full_blocks: int | None = None,
) -> Outline:
    if screen.wide:  # it has a table of all risks instead of their blocks
        answer = replace(answer, risks=())
    return build_outline(
        answer,
        namespace=screen.namespace,
        input_options=screen.input_options,
        max_blocks=max_blocks,
        max_foot_lines=max_foot_lines,
        max_full_blocks=max_full_blocks,
    )


def _list_others(outline: Outline) -> list[Grid]:
    """Return the tables that follow the blocks. The findings of the foot open the last, and are never cut."""
    cells = [Cell(sentence, "warn") for sentence in outline.foot.findings]
    titles = [title for grid in outline.others if grid.title == OTHER_FINDINGS for (title,) in grid.rows]
    findings = replace(tabulate_findings([*cells, *titles]), min_rows=len(cells))
    return [*(grid for grid in outline.others if grid.title != OTHER_FINDINGS), findings]


def _lay_out_blocks(answer: Answer, outline: Outline, screen: Screen) -> list[list[Line]]:
    parts = [_block_lines(number, block, screen) for number, block in enumerate(outline.blocks, 1)]
    if screen.wide and answer.risks:
        header, rows, _ = lay_out(risks_grid(answer.risks), screen.width, wide=True)
        parts.insert(0, [*header, *(line for row in rows for line in row)])
    return parts


def _block_lines(number: int, block: Block, screen: Screen) -> list[Line]:
    prefix, width = f"{number}. ", screen.width
    indent = " " * len(prefix)
    first, *continued = wrap_sentence(block.title, width - len(prefix))
    lines: list[Line] = [[StyledText(prefix + first, block.tone, is_bold=True)]]
    lines += ([StyledText(indent + text, block.tone, is_bold=True)] for text in continued)
    for label, text in block.list_entries(verbose=screen.verbose):
        lines += labelled_lines(indent + f"{label}:".ljust(BLOCK_LABEL_WIDTH), text, width)
    return lines


def _foot_lines(outline: Outline, width: int) -> list[Line]:
    paragraphs = list_foot_paragraphs(outline.changed, outline.foot)
    return [line for label, text in paragraphs for line in labelled_lines(label.ljust(FOOT_LABEL_WIDTH), text, width)]


def _table_lines(grid: Grid, screen: Screen, pointers: Pointers | None, max_lines: int | None) -> list[Line]:
    """Lay out one table. With *max_lines*, it has no minor rows."""
    if max_lines is not None:
        grid = replace(grid, rows=grid.rows[: len(grid.rows) - grid.minor_rows])
    if not grid.rows:
        return []
    return _table_block(grid, screen, pointers, min_rows=max(MIN_ROWS, grid.min_rows)).lines(max_lines)


def _verbose_blocks(answer: Answer, screen: Screen) -> list[list[Line]]:
    """Lay out the default screen in full, then the detail tables, and last the notes on the input."""
    pointers = Pointers(answer, is_verbose=True)
    outline = _build_outline(answer, screen, None if _shows_all_rows(screen) else MAX_BLOCKS, None)
    opening = verdict_lines(answer, screen.width)
    for lines in _lay_out_blocks(answer, outline, screen):
        opening += [[], *lines]
    closing = _foot_lines(outline, screen.width)
    if outline.foot.findings:
        opening += [[], *_table_lines(_list_others(outline)[-1], screen, None, None)]
    if other_risks := _list_other_risks(answer, outline, screen):
        opening += [[], *_table_block(other_risks, screen, pointers).lines(MAX_TABLE_LINES)]
    for grid in answer.grids[:-1]:
        max_lines = None if _shows_all_rows(screen) else MAX_TABLE_LINES
        opening += [[], *_table_block(grid, screen, pointers).lines(max_lines)]
    main = _table_block(answer.grids[-1], screen, pointers) if answer.grids else None
    if answer.beginning is not None and not screen.wide:
        answer = replace(answer, beginning=with_brief_assumptions(answer.beginning, outline.foot.assumed))
    grids = _list_details(answer)
    details = [_detail_block(grid, screen, pointers) for grid in grids]
    blocks = [opening, main.lines() if main else [], closing, *(table.lines() for table in details)]
    if screen.wide or _count_lines(blocks) <= VERBOSE_LINES:
        return blocks

    def cut_table(max_lines: int) -> list[Line]:
        if main is None:
            return []
        return main.lines(None if _shows_all_rows(screen) else max_lines)

    table = cut_table(MAX_TABLE_LINES)
    notes = []
    if grids and grids[-1].name == NOTES_GRID:
        details.pop()
        notes = _compact_notes(grids.pop(), screen, pointers).lines(MAX_NOTES_LINES)
    space = VERBOSE_LINES - screen.reserved_lines - _count_lines([opening, table, closing, notes])
    shared, index = _fit_details(grids, details, space, screen.width, pointers)
    if main and not _shows_all_rows(screen):  # it takes the lines that the details have not used
        unused = space - sum(len(block) + 1 for block in (*shared, index) if block)
        table = cut_table(len(table) + max(unused, 0))
    return [opening, table, closing, *shared, notes, index]


def _list_other_risks(answer: Answer, outline: Outline, screen: Screen) -> Grid | None:
    """Tabulate the risks that a verbose screen would otherwise only count."""
    if not answer.risks or _shows_all_rows(screen):
        return None
    grid = outline.risks.tabulate_rest()
    return grid if grid.rows else None


def _fit_details(
    grids: Sequence[Grid], tables: Sequence[TableBlock], max_lines: int, width: int, pointers: Pointers
) -> tuple[list[list[Line]], list[Line]]:
    """Return as many of the first *tables* as can share *max_lines*, and the lines that name the other *grids*."""
    for count in range(len(tables), 0, -1):
        index = _index_lines(grids[count:], width, pointers)
        if shared := share_lines(tables[:count], max_lines - len(index) - bool(index)):
            return shared, index
    return [], _index_lines(grids, width, pointers)


def _list_details(answer: Answer) -> list[Grid]:
    """Build the detail tables, except one that repeats the main table. Their lists stay short unless all are wanted."""
    lists = current_name_lists()
    with use_name_lists(lists if lists.is_complete else None):
        grids = detail_grids(answer)
    shown = [grid.rows for grid in answer.grids]
    return [grid for grid in grids if grid.paragraphs or grid.rows not in shown]


def _index_lines(grids: Sequence[Grid], width: int, pointers: Pointers) -> list[Line]:
    """Name the *grids* for which a verbose screen has no space."""
    if not grids:
        return []
    names = [f"{grid.title} ({grid.name})" if pointers.has_table(grid) else grid.title for grid in grids]
    options = pointers.wide
    if any(map(pointers.has_table, grids)):
        options += ", or -o csv --table with a name in parentheses"
    return paragraph_lines(f"More tables: {'; '.join(names)}. Use {options}.", width, "quiet")


def _count_lines(blocks: Sequence[Sequence[Line]]) -> int:
    """Count the lines of *blocks*, with a blank one between any two."""
    return sum(len(block) + 1 for block in blocks if block) - 1


def _shows_all_rows(screen: Screen) -> bool:
    return screen.wide or current_name_lists().is_complete


def _detail_block(grid: Grid, screen: Screen, pointers: Pointers) -> TableBlock:
    if screen.wide and grid.name == NOTES_GRID:
        # In columns, one long list of subjects would push every detail far off the screen.
        return _compact_notes(grid, screen, pointers)
    grid = grid if screen.wide else drop_constant_columns(grid)
    block = _table_block(grid, screen, pointers)
    return replace(block, head=[*_title_lines(grid, screen.width), *block.head])


def _compact_notes(grid: Grid, screen: Screen, pointers: Pointers) -> TableBlock:
    """Lay out the notes on the input as sentences, which take half the lines of three narrow columns."""
    indent = max(len(cells[0].text) for cells in grid.rows) + 2
    rows = []
    for kind, subject, detail in grid.rows:
        rows.append(labelled_lines(kind.text.ljust(indent), f"{subject.text}: {detail.text}", screen.width))
    return replace(_table_block(grid, screen, pointers), head=_title_lines(grid, screen.width), rows=rows)


def _title_lines(grid: Grid, width: int) -> list[Line]:
    lines = [[StyledText(text, is_bold=True)] for text in wrap_text(printable_line(grid.title), width)]
    for paragraph in grid.paragraphs:
        lines += paragraph_lines(paragraph, width, "quiet")
    return lines


def _table_block(grid: Grid, screen: Screen, pointers: Pointers | None, *, min_rows: int = 1) -> TableBlock:
    """Lay out *grid* for *screen*, with a last line that points to any rows, names and columns that it leaves out."""
    header, rows, hidden_columns = lay_out(grid, screen.width, wide=screen.wide)
    row_texts = [text for cells in grid.rows for text in _list_texts(grid, cells)]

    @cache
    def footer(shown: int) -> list[Line]:
        texts = []
        if shown < len(rows):
            texts.append(f"… {len(rows) - shown} more: {pointers.point_to(grid) if pointers else WIDE}")
        elif pointers and any(map(has_partial_list, row_texts)):
            texts.append(f"All names: {pointers.point_to(grid)}")
        if hidden_columns and screen.verbose:
            texts.append(f"With -o wide: {', '.join(hidden_columns)}.")
        return [[StyledText(line, "quiet")] for text in texts for line in wrap_text(text, screen.width)]

    return TableBlock(head=header, rows=rows, footer=footer, min_rows=min_rows)


def _list_texts(grid: Grid, cells: tuple[Cell, ...]) -> list[str]:
    return [*(cell.text for cell in cells), *(note.text for note in grid.notes.get(cells, ()))]
