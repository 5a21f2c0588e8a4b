"""Tables on the terminal measure their cells. Only a brief row is ever cut."""

import random
import re
from collections import Counter

import pytest

from gxsim.report.common.answer import Answer
from gxsim.report.terminal import Screen, terminal_lines
from gxsim.report.text.grid import Grid, Heading, drop_constant_columns, row
from gxsim.report.text.paragraphs import wrap_sentence
from gxsim.report.text.terminal_table import wrap_cell
from gxsim.report.text.wrapping import display_width, wrap_text
from gxsim.util.sentences import Code, Sentence

WORDS = ("7", "128 ms", "node-a", "shop/web-5d8f7c9b6d-x2x4q", "no node fits:", "Insufficient", "数据库", "é–")


def grid_of(columns, *rows):
    headings = tuple(Heading(column) if isinstance(column, str) else column for column in columns)
    return Grid(name="grid", title="Title", columns=headings, rows=tuple(row(*cells) for cells in rows))


def printed(grid, width, **options):
    answer = Answer(headline="Title", table=grid, document=dict)
    return "\n".join(terminal_lines(answer, Screen(width=width, verbose=True, **options)))


@pytest.mark.slow
@pytest.mark.parametrize("width", [40, 80, 100, 120])
def test_every_word_of_every_cell_stands_whole_within_the_width(width):
    for seed in range(100):
        draw = random.Random(seed)
        columns = [Heading("Pods short", draw.random() < 0.4) for _ in range(draw.randint(1, 12))]
        counts = [1 if column.numeric else draw.choice((1, 2, 9)) for column in columns]
        rows = [[" ".join([*draw.choices(WORDS, k=count), f"r{number}"]) for count in counts] for number in range(3)]
        text = printed(grid_of(columns, *rows), width)
        words = Counter(re.findall(r"\w+", " ".join(cell for cells in rows for cell in cells)))
        assert not words - Counter(re.findall(r"\w+", text)), seed
        assert text.count("128 ms") == words["128"], seed
        assert max(map(display_width, text.splitlines())) <= width, seed


def test_a_long_name_wraps_after_a_slash_or_a_hyphen_and_a_short_one_stays_whole():
    assert wrap_cell("on worker-2: shop/web-5d8f7c9b6d-x2x4q", 11) == [
        "on",
        "worker-2:",
        "shop/web-",
        "5d8f7c9b6d-",
        "x2x4q",
    ]


def test_columns_that_are_empty_or_equal_go_and_what_they_hold_is_said_once():
    grid = drop_constant_columns(
        grid_of(("Pod", "Node", "Why", "Ready"), ("a", "n1", "–", "yes"), ("b", "n2", "–", "yes"))
    )
    assert ([column.title for column in grid.columns], grid.legend) == (["Pod", "Node"], "In every row: Ready: yes.")


def test_a_single_row_keeps_its_values():
    assert len(drop_constant_columns(grid_of(("Pod", "Node", "Why"), ("a", "n1", ""))).columns) == 2


LESSER = ("Pod", "Node", Heading("Why", min_terminal_width=200))


def test_a_lesser_column_stays_where_it_has_room():
    assert "no room" in printed(grid_of(LESSER, ("a", "n1", "no room")), 80)


def test_a_lesser_column_without_room_is_named():
    assert "With -o wide: Why." in printed(grid_of(LESSER, ("a" * 30, "n" * 30, "no room " * 9)), 80)


def test_a_wide_table_has_every_column_and_each_row_in_one_line():
    grid = grid_of(LESSER, *[(name * 30, "n" * 30, "no room " * 9 + "at all") for name in "ab"])
    assert printed(grid, 80, wide=True).splitlines()[3] == "   ".join(cell.text for cell in grid.rows[0])


def test_a_name_in_a_sentence_wraps_after_a_slash_or_a_hyphen_only():
    assert wrap_text("Then payments-platform/gateway-5d8f7c9b6d0123456789 fails.", 18) == [
        "Then payments-",
        "platform/gateway-",
        "5d8f7c9b6d0123456789",
        "fails.",
    ]


@pytest.mark.parametrize(
    "command",
    ["kubectl get ns,pods -A -o json > more.json", "gxsim drain worker-2", 'kubectl patch a -p \'{"b": 1, "c": 2}\''],
)
def test_a_command_in_a_sentence_stays_in_one_line(command):
    for width in range(10, 70):
        lines = wrap_sentence(Sentence("What helps is this: ", Code(command), ", and then a few more words."), width)
        assert any(command in line for line in lines)
        assert all(len(line) <= width or line == f"{command}," for line in lines)


def test_a_command_in_the_last_column_stays_in_one_line():
    command = f"kubectl drain {'long-' * 12}name --ignore-daemonsets"
    assert command in printed(grid_of(("kubectl",), (Sentence(Code(command)),)), 80)
