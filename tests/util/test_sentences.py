"""Sentences keep their commands, options and node names."""

import pickle

import pytest

from gxsim.report.common.answer import Detail
from gxsim.util.sentences import (
    Aside,
    NamedNode,
    Option,
    Sentence,
    as_sentence,
    format_sentence,
    gxsim_command,
    join_sentences,
    map_parts,
    parse_command,
    with_remark,
    without_asides,
    without_full_stop,
)

RUNS = Option("--runs", "24")


def test_parts_survive_joining_and_pickling():
    sentence = join_sentences(["", "Times vary.", "Use " + Sentence(RUNS) + "."])
    assert sentence == "Times vary. Use --runs 24."
    assert RUNS in pickle.loads(pickle.dumps(sentence)).parts


def test_a_template_keeps_its_parts_and_those_of_its_fields():
    template = Sentence("It runs {place} at {load:.1f}x; use ", RUNS, " {{N}}.")
    sentence = format_sentence(template, {"place": Sentence("on ", NamedNode("a.b")), "load": 2})
    assert sentence == "It runs on a.b at 2.0x; use --runs 24 {N}."
    assert [part for part in without_full_stop(sentence).parts if not isinstance(part, str)] == [NamedNode("a.b"), RUNS]
    assert without_full_stop(Sentence("See ", NamedNode("a."))) == "See a."


def test_a_detail_stays_one_when_its_parts_change():
    changed = map_parts(Detail("Use ", RUNS), lambda part: "more runs" if part == RUNS else part)
    assert (changed, type(changed)) == ("Use more runs", Detail)


def test_words_become_arguments_switches_and_options():
    command = parse_command(["drain", "a", "--all", "--runs", "24", "-v"])
    assert command == gxsim_command("drain", "a", Option("--all"), RUNS, Option("-v"))


@pytest.mark.parametrize(
    ("clause", "sentence"),
    [
        ("it is full", "It is full."),
        ("shop/db is full.", "shop/db is full."),
        ("etcd is full", "etcd is full."),
        ("cart is full", "cart is full."),
        ("did you mean web?", "Did you mean web?"),
        ("", ""),
    ],
)
def test_a_clause_becomes_a_sentence_and_names_keep_their_case(clause, sentence):
    assert as_sentence(clause, ["cart"]) == sentence


def test_a_remark_precedes_the_full_stop_and_keeps_the_parts():
    assert with_remark(Sentence("Use ", RUNS, "."), "slow").parts[1] == RUNS
    assert [with_remark(text, "slow") for text in ("It runs.", "runs")] == ["It runs (slow).", "runs (slow)"]


def test_an_aside_is_dropped_with_its_space():
    text = join_sentences(["Move it.", Aside("Keep its size."), "Then wait."])
    assert (text, without_asides(text)) == ("Move it. Keep its size. Then wait.", "Move it. Then wait.")
