"""The layout that every command shares: one screen, worst first, and the rest behind -v."""

import math

import pytest

from gxsim.analysis.base.verdict import Verdict
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Foot
from gxsim.report.markdown import MAX_BYTES, answer_markdown
from gxsim.report.terminal import SCREEN_LINES, Screen, terminal_lines
from gxsim.report.text.formatting import approximate_duration, approximate_range
from gxsim.report.text.grid import Grid, Heading, row


def answer(rows=0, padding="", **fields):
    cells = tuple(row(f"pod-{number}{padding}") for number in range(rows))
    table = Grid(name="pods", title="Pods", columns=(Heading("Pod"),), rows=cells)
    return Answer(verdict=Verdict.OUTAGE, headline="Down.", table=table, document=dict, **fields)


@pytest.mark.parametrize("rows", [1, 18, 19, 20, 500])
def test_table_is_cut_from_the_end_to_fit_the_screen(rows):
    report = answer(rows, foot=Foot(checked=["A fact."]))
    lines = terminal_lines(report)
    shown = [line for line in lines if line.startswith("pod-")]
    assert len(lines) <= SCREEN_LINES
    assert shown == [f"pod-{number}" for number in range(len(shown))]
    assert len(shown) == rows or f"… {rows - len(shown)} more: -o wide" in lines
    assert sum(line.startswith("pod-") for line in terminal_lines(report, Screen(wide=True))) == rows


@pytest.mark.slow
def test_markdown_stays_below_the_size_at_which_github_drops_it():
    text = answer_markdown(answer(8000, padding="ü" * 100, foot=Foot(checked=["Last."])))
    assert 0.9 * MAX_BYTES < len(text.encode()) < MAX_BYTES
    assert text.endswith("Last.")


@pytest.mark.parametrize(
    ("seconds", "text"),
    [
        (0, "none"),
        (0.4, "<1s"),
        (47, "~45s"),
        (88, "~90s"),
        (118, "~2m"),
        (351, "~6m"),
        (3550, "~1h"),
        (5400, "~1.5h"),
        (math.inf, "until repair"),
    ],
)
def test_durations_are_rounded(seconds, text):
    assert approximate_duration(seconds) == text


@pytest.mark.parametrize(("durations", "text"), [([350, 365], "~6m"), ([355, 471], "6-8m"), ([45, 360], "45s-6m")])
def test_ranges_share_their_unit(durations, text):
    assert approximate_range(durations) == text
