"""A screen points to ``--table`` only for the names that this option accepts."""

import pytest

from gxsim.report.common.answer import Answer
from gxsim.report.common.caveats import NOTES_GRID
from gxsim.report.terminal import Pointers
from gxsim.report.text.grid import Grid

ANSWER = Answer(document=dict, list_tables=lambda: ["pods", NOTES_GRID])


@pytest.mark.parametrize(
    ("name", "is_verbose", "options"),
    [
        ("pods", False, "-o wide, or -o csv --table pods"),
        ("summary", False, "-o wide"),
        (NOTES_GRID, True, "-v -o wide"),
    ],
)
def test_only_a_result_table_is_offered_as_csv(name, is_verbose, options):
    grid = Grid(name=name, title="", columns=(), rows=())
    assert Pointers(ANSWER, is_verbose=is_verbose).point_to(grid) == options
