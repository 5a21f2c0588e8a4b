"""Inspect the Answer of a result, and compare terminal output with transcripts."""

import re

from gxsim.commands.report.render import render
from gxsim.report.common.answer import Answer
from gxsim.report.common.caveats import describe_input
from gxsim.report.common.gaps import explain_gaps
from gxsim.report.common.outline import build_outline
from gxsim.report.common.risk import split_risks
from gxsim.report.common.short_foot import MAX_FOOT_LINES
from gxsim.report.terminal import DEFAULT_WIDTH, SCREEN_LINES, Screen, terminal_lines
from tests.support.paths import TESTS

TRANSCRIPTS = TESTS / "testdata" / "transcripts"

FOOT_LABELS = ("Changed", "Checked", "Assumed", "Not checked", "More", "Next")
FOOT_PARAGRAPH = re.compile(rf"^({'|'.join(FOOT_LABELS)}): +(.*(?:\n {{13}}.*)*)", re.MULTILINE)


def screen(result, *, verbose=False, width=DEFAULT_WIDTH):
    """Return the terminal output for a result or an Answer."""
    answer = result if isinstance(result, Answer) else render(result)
    return "\n".join(terminal_lines(answer, Screen(width=width, verbose=verbose))) + "\n"


def grid_rows(grid):
    """Return the rows of a Grid as dicts of column title to text."""
    titles = [column.title for column in grid.columns]
    return [{title: cell.text for title, cell in zip(titles, cells, strict=True)} for cells in grid.rows]


def row_notes(grid):
    """Return the texts of the lines below the rows of a Grid."""
    return [note.text for cells in grid.rows for note in grid.notes.get(cells, ())]


def risks(result):
    """Return the risks of a result or an Answer, each of those that share a block on its own."""
    return split_risks((result if isinstance(result, Answer) else render(result)).risks)


def outcomes(result):
    """Return the name and the outcome of each risk, such as ("db", "down until repair")."""
    return [(risk.short_name, risk.outcome) for risk in risks(result)]


def fixes(result):
    """Return the text of the fixes in all blocks."""
    return " ".join(dict.fromkeys(advice(result)))


def fix_of(risk):
    """Return the text of the fixes of a risk, with their commands."""
    return " ".join(str(part) for fix in risk.fixes for part in (fix.text, *fix.safeguard, *fix.commands))


def options_of(risk):
    """Return the values of the change options in the first fix of a risk."""
    return [change.value for change in risk.fixes[0].changes]


def advises(risk, remedy):
    """Return True if a fix of *risk* has the action of *remedy*, whatever its names and values."""
    pattern = ".+".join(map(re.escape, re.split(r"\{\w+\}", remedy.action)))
    return bool(re.search(pattern, fix_of(risk), re.IGNORECASE))


def reason_codes(risk):
    """Return the codes of the reasons behind the Why of a risk."""
    return [reason.code for reason in risk.mechanism.reasons]


def unwrapped(text):
    """Join the lines of terminal output, so that a sentence can be found wherever it wraps."""
    return " ".join(text.split())


def has_blocks(text):
    return "\n\n1. " in text


def outline(result):
    """Return all blocks and the whole foot of a result or an Answer, with what the report says about the input."""
    answer = result if isinstance(result, Answer) else render(result)
    return build_outline(explain_gaps(answer), max_blocks=None, max_foot_lines=None)


def advice(result, label=None):
    """Return the texts of the fixes in all blocks, or of those with one *label*, such as "Needs"."""
    return [fix.text for block in outline(result).blocks for fix in block.fixes if label in (None, fix.label)]


def caveats(result):
    """Return what a result or an Answer has not checked, and then what it assumes."""
    foot = describe_input(result if isinstance(result, Answer) else render(result))
    return [*foot.not_checked, *foot.assumed]


def findings(result):
    """Return the bad news of a result or an Answer that has no block."""
    return list(outline(result).foot.findings)


def next_words(result):
    """Return the words after the program in the next command of a result or an Answer; none if it suggests none."""
    step = (result if isinstance(result, Answer) else render(result)).foot.next_step
    return list(step.command.words[1:]) if step else []


def foot_of(text):
    """Return the unwrapped text under each label of the foot of terminal output."""
    return {label: unwrapped(sentences) for label, sentences in FOOT_PARAGRAPH.findall(text)}


def count_foot_lines(text):
    return sum(len(match[0].splitlines()) for match in FOOT_PARAGRAPH.finditer(text))


def assert_fits_screen(text):
    lines = text.splitlines()
    assert len(lines) <= SCREEN_LINES, text
    assert max(map(len, lines)) <= DEFAULT_WIDTH, text
    assert_brief_closing(text)


def assert_brief_closing(text):
    """Check that the labels of the foot are in their order, and that it is short."""
    assert count_foot_lines(text) <= MAX_FOOT_LINES, text
    assert list(foot_of(text)) == [label for label in FOOT_LABELS if label in foot_of(text)], text


def assert_transcript(request, name, text):
    """Compare text with testdata/transcripts/NAME.txt. `pytest --rewrite` updates the file."""
    path = TRANSCRIPTS / f"{name}.txt"
    if request.config.getoption("--rewrite"):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    assert text == path.read_text(encoding="utf-8")
