"""Which blocks and sentences a report shows, and how each output lays them out."""

from dataclasses import replace

import pytest

from gxsim.analysis.base.fix_locations import FixLocation
from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.base.verdict import Verdict
from gxsim.report.common.answer import Answer, Detail, Essential
from gxsim.report.common.block import Block, Foot, NextStep
from gxsim.report.common.outline import build_outline
from gxsim.report.common.short_foot import MAX_FOOT_LINES
from gxsim.report.html import answer_html, foot_html
from gxsim.report.markdown import answer_markdown
from gxsim.report.terminal import Screen, terminal_lines
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.report.text.markdown import escape_markdown
from gxsim.report.text.name_lists import listed
from gxsim.util.sentences import Aside, Code, Command, Option, Sentence, gxsim_command, join_sentences
from tests.support.answers import count_foot_lines, foot_of, screen, unwrapped
from tests.support.risks import KEY, risk

FOOT = Foot(
    checked=["All pods fit."],
    assumed=["Prices are list prices."],
    not_checked=["Jobs are not counted."],
    more=[Sentence("Add ", Option("--by", "zone"), " for each zone.")],
    next_step=NextStep("See the worst failure", gxsim_command("lose", "a")),
)


def answer(verdict=Verdict.AT_RISK, **fields):
    return Answer(verdict=verdict, headline="It is bad.", document=dict, **fields)


def block(number=0, text="Add a node.", **fields):
    return Block(title=f"Pool p{number}: too small", why="It is full.", fixes=[Fix(Label.TO_DO, text, **fields)])


def lines_of(count):
    return [f"Line{number}{' word' * 15}." for number in range(count)]


def test_a_screen_is_a_headline_blocks_and_a_foot():
    assert terminal_lines(answer(blocks=[block()], foot=FOOT), Screen(input_options=["-f", "my cluster.json"])) == [
        "AT RISK  It is bad.",
        "",
        "1. Pool p0: too small",
        "   Why:    It is full.",
        "   To do:  Add a node.",
        "",
        "Checked:     All pods fit.",
        "Assumed:     Prices are list prices.",
        "Not checked: Jobs are not counted.",
        "More:        Add --by zone for each zone.",
        "Next:        See the worst failure:",
        "             gxsim lose a -f 'my cluster.json'",
    ]


def test_markdown_and_html_have_the_same_labels_and_show_commands_as_code():
    report = answer(blocks=[block()], foot=FOOT)
    markdown, html = answer_markdown(report, input_options=["-f", "a`b"]), answer_html(report)
    for label in ("Why", "To do", "Checked", "Assumed", "Not checked", "More", "Next"):
        assert (f"**{label}:**" in markdown, f">{label}</dt>" in html) == (True, True)
    assert "Add `--by zone` for" in markdown
    assert markdown.endswith("`` gxsim lose a -f 'a`b' ``")
    assert ">gxsim lose a</code>" in html


def test_the_labels_take_turns_until_the_foot_is_full_and_omitted_caveats_are_counted():
    caveats = [f"No {text}" for text in lines_of(6)]
    report = answer(foot=Foot(checked=lines_of(6), not_checked=caveats))
    foot = foot_of(screen(report))
    assert count_foot_lines(screen(report)) == MAX_FOOT_LINES
    assert (foot["Checked"], foot["Not checked"]) == (" ".join(lines_of(3)), " ".join(caveats[:4]))
    assert foot["More"] == "Add -v for 2 more caveats."
    assert foot_of(screen(report, verbose=True))["Checked"] == " ".join(lines_of(6))
    visible, _, collapsed = foot_html(report).partition("<details>")
    assert ("Line3" in visible, "Line4" in visible, "Line4" in collapsed, "-v" in visible) == (True, False, True, False)


def test_an_essential_sentence_is_always_shown_and_a_detail_never():
    foot = Foot(checked=[Detail("Minor."), *lines_of(9), Essential("Quorum holds.")])
    assert build_outline(answer(foot=foot)).foot.checked == [*lines_of(6), "Quorum holds."]


@pytest.mark.parametrize(("count", "has_next_step"), [(6, True), (7, False)])
def test_the_next_step_gives_way_to_essential_sentences(count, has_next_step):
    foot = build_outline(answer(foot=Foot(assumed=[*map(Essential, lines_of(count))], next_step=FOOT.next_step))).foot
    assert (foot.assumed, foot.next_step is not None) == (lines_of(count), has_next_step)


def test_bad_news_is_a_row_on_the_screen_and_has_a_label_elsewhere():
    report = answer(foot=Foot(findings=["A disk is full.", Detail("A pod moves.")], checked=["All pods fit."]))
    assert "OTHER FINDINGS\nA disk is full.\n\nChecked:" in screen(report)
    assert "OTHER FINDINGS\nA disk is full.\nA pod moves.\n" in screen(report, verbose=True)
    assert "**Also found:** A disk is full." in answer_markdown(report)


def test_a_sentence_is_shown_once_and_an_empty_label_not_at_all():
    assert screen(answer(foot=Foot(checked=["Twice.", "", "Twice."], assumed=[""]))).endswith(
        "\n\nChecked:     Twice.\n"
    )


@pytest.mark.parametrize(("verdict", "own_blocks"), [(Verdict.AT_RISK, 1), (Verdict.UNKNOWN, 2)])
def test_risks_leave_space_for_other_blocks_and_the_rest_is_named(verdict, own_blocks):
    risks = [risk(f"shop/app{number}", KEY) for number in range(7)]
    report = answer(verdict, risks=risks, blocks=[block(number) for number in range(3)])
    assert [item.title.startswith("Pool") for item in build_outline(report).blocks].count(True) == own_blocks
    text = screen(report)
    assert all(name in text for name in ("app6", "Pool p2"))
    assert screen(report, verbose=True).count("It is full.") == 3


@pytest.mark.parametrize(("width", "max_lines"), [(100, 48), (80, 60)])
def test_a_long_screen_loses_whole_blocks(width, max_lines):
    advice = " ".join(["Add a node of this kind."] * 30)
    text = screen(answer(blocks=[block(number, advice) for number in range(5)], foot=FOOT), width=width)
    assert max_lines - 14 < len(text.splitlines()) <= max_lines
    assert 1 < unwrapped(text).count(advice) == text.count("Why:") < 5


def test_a_safeguard_precedes_a_destructive_command_which_needs_verbose():
    delete, patch = Command("kubectl", ("delete", "pvc", "a")), Command("kubectl", ("patch", "pv", "a"))
    report = answer(blocks=[block(commands=(delete,), safeguard=(patch,), is_destructive=True)])
    assert "kubectl" not in screen(report)
    for text in (screen(report, verbose=True), answer_markdown(report), answer_html(report)):
        assert text.index("kubectl patch") < text.index("cannot be undone") < text.index("kubectl delete")


def test_the_input_completes_commands_to_run_but_not_the_text_of_a_fix():
    size = gxsim_command("size", Option("--survive", "node"))
    foot = Foot(checked=[Sentence(gxsim_command("survive"), " ranks them.")], more=[Sentence("Try ", size)])
    report = answer(blocks=[block(text=Sentence("Ask ", size), commands=(size,))], foot=foot)
    lines = [unwrapped(line) for line in terminal_lines(report, Screen(input_options=["-f", "c"]))]
    assert lines[4:] == [
        "To do: Ask gxsim size --survive node",
        "Run: gxsim size --survive node -f c",
        "",
        "Checked: gxsim survive ranks them.",
        "More: Try gxsim size --survive node -f c",
    ]


@pytest.mark.parametrize(
    "part", [gxsim_command("size", Option("--by", "zone")), Option("--by", "a"), Code('a/b: "c d"')]
)
def test_text_to_copy_is_never_broken(part):
    for words in range(8, 14):
        text = screen(answer(foot=Foot(more=[Sentence("word " * words, part, ", and wait.")])), width=80)
        assert f"{part}," in text
        assert max(map(len, text.splitlines())) <= 80


def test_a_command_that_is_longer_than_a_line_is_folded_for_the_shell():
    command = Command("kubectl", ("logs", "--previous", "-n", "shop", f"{'long-' * 9}pod"))
    text = screen(answer(blocks=[block(text=Sentence("Read its log: ", command))]), width=80)
    assert unwrapped(text.replace("\\\n", "")).endswith(str(command))
    assert max(map(len, text.splitlines())) <= 80
    plain = replace(block(), fixes=[Fix(Label.TO_DO, f"Read its log: {command}")])
    assert "\\" not in screen(answer(blocks=[plain]), width=80)


@pytest.mark.parametrize(("aside_lines", "is_abridged"), [(1, False), (12, True)])
def test_a_full_screen_drops_asides_before_it_drops_blocks(aside_lines, is_abridged):
    why = join_sentences(["It is full.", *map(Aside, lines_of(aside_lines))])
    report = answer(blocks=[replace(block(number), why=why) for number in range(4)])
    output = screen(report)
    assert "4. Pool p3" in output
    assert (output.count("Line0") < 4) == is_abridged
    assert screen(report, verbose=True).count("Line0") == 4


def test_the_note_of_a_fix_is_left_to_verbose():
    report = answer(blocks=[block(note="Then label it.")])
    assert ("Then label it." in screen(report), "Then label it." in screen(report, verbose=True)) == (False, True)
    assert "-v" in foot_of(screen(report))["More"]


@pytest.mark.parametrize("names", [["nodes"], []])
def test_a_cut_table_points_to_its_name_without_building_the_document(names):
    grid = Grid(name="nodes", title="Nodes", columns=(Heading("Node"),), rows=tuple(row(f"n{n}") for n in range(60)))
    report = Answer(headline="Nodes.", table=grid, document=pytest.fail, list_tables=lambda: names)
    assert ("--table nodes" in screen(report)) == bool(names)


def test_a_fix_is_made_in_its_own_place_and_only_the_first_falls_back_on_that_of_the_block():
    plain, placed = (
        Fix(Label.TO_DO, "Add a pod."),
        Fix(Label.TO_DO, "Add a PDB.", places=(FixLocation(None, "a.yaml"),)),
    )

    def list_places(*fixes):
        entries = Block(title="Web: down", why="It has one pod.", fixes=fixes, place="b.yaml").list_entries()
        return [entry.text for entry in entries if entry.label == "Where"]

    assert list_places(plain, placed) == ["b.yaml", "a.yaml"]
    assert list_places(placed, plain) == ["a.yaml"]
    assert list_places(placed, replace(placed, text="Add a node.")) == ["a.yaml"]


@pytest.mark.parametrize(("risk_count", "max_full_blocks", "is_named"), [(3, None, True), (3, 1, False), (0, 1, True)])
def test_a_full_screen_names_hidden_blocks_only_if_it_names_no_other_risks(risk_count, max_full_blocks, is_named):
    risks = [risk(f"shop/app{number}", KEY) for number in range(risk_count)]
    report = answer(risks=risks, blocks=[block(number) for number in range(4)])
    outline = build_outline(report, max_blocks=2, max_full_blocks=max_full_blocks)
    assert any(grid.title == "Other findings" for grid in outline.others) == is_named


def test_a_code_span_has_more_backticks_than_the_longest_run_in_it():
    assert escape_markdown(Sentence(Code("a`b``c"))) == "``` a`b``c ```"


@pytest.mark.parametrize(("names", "has_pointer"), [("abc", False), ("abcdef", True)])
def test_only_a_shortened_list_points_to_all_names(names, has_pointer):
    foot = Foot(checked=[Sentence(listed(list(names)), " stay up, and 2 more nodes fit.")])
    assert ("-o wide" in " ".join(terminal_lines(answer(foot=foot)))) == has_pointer


@pytest.mark.parametrize(("option", "pointers"), [(Option("-v"), 1), (Option("--by", "zone"), 2)])
def test_no_second_sentence_points_to_the_same_option(option, pointers):
    foot = Foot(checked=[Detail("Minor.")], more=[Sentence("Add ", option, " for more.")])
    assert len(build_outline(answer(foot=foot)).foot.more) == pointers


@pytest.mark.parametrize(("words", "has_input"), [(["lose"], False), (["lose", "a"], True)])
def test_a_command_that_a_sentence_only_names_gets_no_input(words, has_input):
    report = answer(foot=Foot(assumed=[Sentence("See ", gxsim_command(*words))]))
    [sentence] = build_outline(report, input_options=["-f", "c.json"]).foot.assumed
    assert sentence.endswith("-f c.json") == has_input


def test_lines_that_a_command_prints_after_the_answer_count_as_its_foot():
    lines = terminal_lines(answer(foot=Foot(checked=lines_of(9))), Screen(reserved_lines=2))
    assert count_foot_lines("\n".join(lines) + "\n") == MAX_FOOT_LINES - 2


def test_findings_have_their_own_header_beside_other_risks_if_the_screen_has_space():
    risks = [risk(f"shop/app{number}", KEY) for number in range(7)]
    text = screen(answer(risks=risks, foot=Foot(findings=["A disk is full."])))
    assert "OTHER RISKS" in text
    assert "OTHER FINDINGS\nA disk is full." in text


def test_an_essential_pointer_is_printed_once():
    assert screen(answer(foot=Foot(more=[Essential("Apply it."), "Read it."]))).count("Apply it.") == 1


def test_the_command_of_another_program_gets_no_input():
    step = NextStep("Drain the node", Command("kubectl", ("drain", "a")))
    assert build_outline(answer(foot=Foot(next_step=step)), input_options=["-f", "c.json"]).foot.next_step == step
