"""``-v`` fits its budget, points to what it leaves out, and shows everything with ``-o wide``."""

import pytest

from gxsim.analysis.base.verdict import Verdict
from gxsim.report.common.answer import Answer
from gxsim.report.common.caveats import NOTES_GRID
from gxsim.report.terminal import VERBOSE_LINES, Pointers, Screen, terminal_lines
from gxsim.report.text.grid import Grid, Heading, row


def grid(name, rows):
    cells = tuple(row(f"{name}-{number}") for number in range(rows))
    return Grid(name=name, title=name.capitalize(), columns=(Heading("Name"),), rows=cells)


def lines_of(sizes, *, rows=3, wide=False, reserved_lines=0):
    grids = [grid(f"detail{number}", size) for number, size in enumerate(sizes)]
    answer = Answer(
        verdict=Verdict.OUTAGE,
        headline="Down.",
        table=grid("main", rows),
        details=lambda: grids,
        document=dict,
        list_tables=lambda: ["main", "detail0"],
    )
    return terminal_lines(answer, Screen(verbose=True, wide=wide, reserved_lines=reserved_lines))


def count(lines, name):
    return sum(line.startswith(f"{name}-") for line in lines)


@pytest.mark.parametrize("rows", [3, 500])
@pytest.mark.parametrize("sizes", [[], [500], [2, 500, 70], [30] * 20])
def test_every_row_is_shown_or_pointed_to(sizes, rows):
    lines = lines_of(sizes, rows=rows)
    assert len(lines) <= VERBOSE_LINES
    assert count(lines, "main") == rows or f"… {rows - count(lines, 'main')} more: -v -o wide, or" in "\n".join(lines)
    index = " ".join(lines).partition("More tables:")[2]
    for number, size in enumerate(sizes):
        shown = count(lines, f"detail{number}")
        is_pointed_to = any(line.startswith(f"… {size - shown} more: -v -o wide") for line in lines)
        assert shown == size or is_pointed_to or f"Detail{number}" in index


def test_a_short_table_stays_whole_and_only_real_tables_are_named():
    lines = lines_of([500, 500, 5])
    assert count(lines, "detail2") == 5
    pointers = [line.partition(": ")[2] for line in lines if line.startswith("…")]
    assert pointers == ["-v -o wide, or -o csv --table detail0", "-v -o wide"]


def test_wide_has_no_budget():
    lines = lines_of([500, 200], rows=300, wide=True)
    assert [count(lines, name) for name in ("main", "detail0", "detail1")] == [300, 500, 200]


def test_the_lines_that_the_command_prints_afterwards_count_towards_the_budget():
    assert len(lines_of([500], reserved_lines=4)) == VERBOSE_LINES - 4


def test_the_notes_on_the_input_are_not_confused_with_a_table_of_that_name():
    answer = Answer(verdict=Verdict.OK, headline="Up.", document=dict, list_tables=lambda: [NOTES_GRID, "main"])
    pointers = Pointers(answer, is_verbose=True)
    assert [pointers.has_table(grid(name, 1)) for name in ("main", NOTES_GRID)] == [True, False]


def test_wide_wraps_the_notes_on_the_input_and_keeps_every_name():
    names = [f"job-{number}" for number in range(100)]
    rows = (row("Not simulated", ", ".join(names), "an operator owns them"), row("Assumed", "etcd", "three members"))
    notes = Grid(name=NOTES_GRID, title="Notes", columns=tuple(map(Heading, ("Note", "Subject", "Detail"))), rows=rows)
    answer = Answer(verdict=Verdict.OUTAGE, headline="Down.", details=lambda: [notes], document=dict)
    lines = terminal_lines(answer, Screen(width=80, verbose=True, wide=True))
    assert max(map(len, lines)) <= 80
    assert [word.strip(",:") for word in " ".join(lines).split() if word.startswith("job-")] == names
    assert lines[-1].split() == ["Assumed", "etcd:", "three", "members"]
