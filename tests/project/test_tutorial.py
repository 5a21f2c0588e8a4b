"""The tutorial's text agrees with its examples, whose output ``test_docs.py`` keeps current."""

import re
import shlex

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from tests.support.paths import ROOT

TUTORIAL = ROOT / "docs" / "tutorial"
BLOCK = re.compile(r"^```.*?^```$", re.MULTILINE | re.DOTALL)
COMMAND = re.compile(r"^\$ gxsim .*|\b(?:gxsim|gx)\.\w+\(.*", re.MULTILINE)
SKIPS_WORK = re.compile(r" --no-(advise|score)\b|advise=False")
TRIMS_OUTPUT = re.compile(rf"[|>]| (-q|--quiet)\b|{SKIPS_WORK.pattern}")


def read_examples(page):
    return "\n".join(BLOCK.findall((TUTORIAL / f"{page}.md").read_text("utf-8")))


@pytest.mark.parametrize(
    ("page", "claim", "evidence"),
    [
        ("failures", "survive any single node failure, and no more", r"orderers +5 of 5 +2 .* 2 nodes at once"),
        ("failures", "no request succeeds until it is repaired", r"srv1089618\s+stops all requests until repair"),
        ("failures", "the whole plan achieves more than its patches", r"patches alone +20 .*\n.*whole plan +8 "),
        ("failures", "it has hours of downtime left", r"\nfabric/peer0-org1 .* ~\d+h "),
        ("capacity", "The ResourceQuota of the namespace runs out", r" 4 +backend-mainnet +limits\.cpu"),
        ("capacity", "no load is low enough", r"Losing srv1089618 stops all requests"),
        ("capacity", "A quota comes first, and a full disk follows", r"quota .* March 2027\..* is full on 2027-"),
        ("ci", "The test fails", r"(?s)\nFAILED [^\n]*quorum of orderers[^`]*exit code 1\n"),
    ],
)
def test_the_output_supports_the_text(page, claim, evidence):
    assert claim in (TUTORIAL / f"{page}.md").read_text("utf-8")
    assert re.search(evidence, read_examples(page))


@pytest.mark.slow
def test_the_index_of_questions_uses_existing_options():
    commands = re.findall(r"`gxsim ([^`]+)`", (ROOT / "docs" / "index.md").read_text("utf-8"))
    assert commands
    for name, *arguments in map(shlex.split, commands):
        usage = CliRunner().invoke(app, [name, "--help"]).stdout
        options = [argument for argument in arguments if argument.startswith("-")]
        assert [option for option in options if not re.search(rf" {option}[ ,\n]", usage)] == [], name


@pytest.mark.parametrize(
    "page", [ROOT / "docs" / "quickstart.md", *sorted(TUTORIAL.glob("*.md"))], ids=lambda page: page.stem
)
def test_first_examples_show_whole_default_answers(page):
    commands = COMMAND.findall(page.read_text("utf-8"))
    assert commands
    assert [command for command in commands if TRIMS_OUTPUT.search(command)] == []


def test_the_readme_shows_the_beginning_of_default_answers():
    commands = COMMAND.findall((ROOT / "README.md").read_text("utf-8"))
    assert commands
    assert [command for command in commands if SKIPS_WORK.search(command)] == []


def test_the_readme_stays_short():
    assert len((ROOT / "README.md").read_text("utf-8").split()) < 800
