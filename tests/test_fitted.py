"""Tables on the terminal are the same as where rich lays out every cell."""

import io
import random

import pytest
from rich import box
from rich.console import Console, Group, RenderableType
from rich.table import Table
from rich.text import Text

from gxsim.report.fitted import LEAST_TEXT, LEAST_WIDTH, STYLES, FittedGrid, text_line
from gxsim.report.grid import Cell, Grid, Heading

WORDS = ("", " ", "7", "12 of 30", "node-a", "shop/web-5d8f7c9b6d-x2x4q", "no node fits:", "数据库", "é–", "\x1b\n")


def random_grid(draw: random.Random) -> Grid:
    columns = tuple(Heading(draw.choice(WORDS[2:7]), draw.random() < 0.4) for _ in range(draw.randint(1, 7)))
    words = [draw.choice((0, 1, 1, 2, 9)) for _ in columns]
    rows = tuple(
        tuple(Cell(" ".join(draw.choices(WORDS, k=count)), draw.choice(["", "", "", *STYLES])) for count in words)
        for _ in range(draw.randint(0, 4))
    )
    return Grid(name="grid", title="Title", columns=columns, rows=rows)


def by_rich(grid: Grid) -> RenderableType:
    table = Table(box=box.SIMPLE_HEAD, show_edge=False, pad_edge=False, padding=(0, 1), header_style="bold")
    for position, column in enumerate(grid.columns):
        table.add_column(
            Text(column.title.replace(" ", "\n", 1) if column.numeric else column.title),
            justify="right" if column.numeric else "left",
            no_wrap=column.numeric,
            min_width=min(LEAST_TEXT, max((len(cells[position].text) for cells in grid.rows), default=0)),
            overflow="fold",
        )
    for cells in grid.rows:
        table.add_row(*(text_line(cell.text, STYLES[cell.tone]) for cell in cells))
    return Group(Text(grid.title, "bold underline"), table, Text(""))


def printed(renderable: RenderableType, width: int, *, coloured: bool) -> str:
    file = io.StringIO()
    Console(file=file, width=width, force_terminal=coloured, color_system="standard" if coloured else None).print(
        renderable
    )
    return file.getvalue()


@pytest.mark.parametrize("coloured", [False, True])
def test_a_table_is_what_rich_makes_of_all_its_cells(coloured: bool) -> None:
    for seed in range(100):
        draw = random.Random(seed)
        grid, width = random_grid(draw), draw.choice((LEAST_WIDTH, 80, 200))
        found, expected = (printed(one, width, coloured=coloured) for one in (FittedGrid(grid), by_rich(grid)))
        assert found == expected, seed
