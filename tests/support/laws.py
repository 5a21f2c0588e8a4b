"""What holds for the result of every command. Each law takes a result, and fails if the result breaks it."""

import json
import pickle

from gxsim.analysis.base.fix_table import Label, list_fixes
from gxsim.cli.common.view import View
from gxsim.commands.report.render import render
from gxsim.report.common.document import format_json
from gxsim.report.common.input_summary import answer_document
from gxsim.report.markdown import answer_markdown
from gxsim.report.terminal import DEFAULT_WIDTH, VERBOSE_LINES
from gxsim.report.text.name_lists import use_name_lists
from tests.support.answers import assert_fits_screen, outline, screen
from tests.support.suggestions import find_command, find_plain_commands, list_commands, list_texts


def verbose_screen(result):
    """Return the output of ``-v``, which also has longer lists of names."""
    with use_name_lists(View(verbose=True).choose_name_lists()):
        return screen(result, verbose=True)


def assert_screens_fit(result):
    assert_fits_screen(screen(result))
    lines = verbose_screen(result).splitlines()
    assert len(lines) <= VERBOSE_LINES
    too_wide = [line for line in lines if len(line) > DEFAULT_WIDTH]
    assert [line for line in too_wide if "--set '" not in line] == []  # A shell word cannot be wrapped.


def assert_suggested_commands_parse(result):
    report = outline(result)
    assert [text for text in (render(result).headline, *list_texts(report)) if find_plain_commands(text)] == []
    for command in list_commands(report):
        name, *arguments = command.words[1:]
        find_command(name).make_context(name, [*arguments, "-f", "."])


def assert_each_fix_has_a_gain(result):
    for fix in list_fixes(result.fixes):
        if fix.label is Label.FIX:
            assert fix.changes, fix.text
            assert any(finding.after != finding.before for finding in fix.findings), fix.text


def assert_outputs_agree_on_the_verdict(result):
    answer = render(result)
    assert answer.verdict is result.verdict
    assert screen(answer).startswith(f"{answer.status_word}  ")
    assert answer.status_word in answer_markdown(answer).partition("\n")[0]
    assert answer.json_document()["verdict"] == str(result.verdict)


def assert_json_is_valid(result):
    def reject(constant):
        raise AssertionError(f"JSON has no {constant}")

    document = json.loads(format_json(answer_document(render(result))), parse_constant=reject)
    for name, table in document["tables"].items():
        assert len({len(values) for values in table["columns"].values()}) <= 1, name


def assert_survives_pickling(result):
    assert screen(pickle.loads(pickle.dumps(result))) == screen(result)


LAWS = (
    assert_screens_fit,
    assert_suggested_commands_parse,
    assert_each_fix_has_a_gain,
    assert_outputs_agree_on_the_verdict,
    assert_json_is_valid,
    assert_survives_pickling,
)
