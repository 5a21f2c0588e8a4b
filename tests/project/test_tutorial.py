"""The text of the manual agrees with its examples, whose output ``test_docs.py`` keeps current."""

import re
import shlex

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from tests.support.paths import ROOT

TUTORIAL = ROOT / "docs" / "tutorial"
GUIDES = ROOT / "docs" / "guides"
BLOCK = re.compile(r"^```.*?^```$", re.MULTILINE | re.DOTALL)
COMMAND = re.compile(r"^\$ gxsim .*|\b(?:gxsim|gx)\.\w+\(.*", re.MULTILINE)
SKIPS_WORK = re.compile(r" --no-(advise|score)\b|advise=False")
TRIMS_OUTPUT = re.compile(rf"[|>]| (-q|--quiet)\b|{SKIPS_WORK.pattern}")


def read_examples(page):
    return "\n".join(BLOCK.findall(page.read_text("utf-8")))


@pytest.mark.parametrize(
    ("page", "claim", "evidence"),
    [
        ("failures", "survive any single node failure, and no more", r"orderers +5 of 5 +2 .* 2 nodes at once"),
        ("failures", "no request succeeds until it is repaired", r"srv1089618\s+stops all requests until repair"),
        ("failures", "the whole plan achieves more than its patches", r"patches alone +20 .*\n.*whole plan +8 "),
        ("failures", "it has hours of downtime left", r"\nfabric/peer0-org1 .* ~\d+h "),
        ("failures", "from two days to under an hour", r"(?s)\s\d\dm a year.*Without the plan,\s+expect\s+~4\dh"),
        ("capacity", "The ResourceQuota of the namespace runs out", r" 4 +backend-mainnet +limits\.cpu"),
        ("capacity", "no load is low enough", r"Losing srv1089618 stops all requests"),
        ("capacity", "A quota comes first, and a full disk follows", r"quota .* March 2027\..* is full on 2027-"),
        ("ci", "The test fails", r"\nFAILED [^`]*\nbroken .*tolerates_nodes\(orderers\)[^`]*exit code 1\n"),
    ],
)
def test_the_output_supports_the_text(page, claim, evidence):
    assert claim in (TUTORIAL / f"{page}.md").read_text("utf-8")
    assert re.search(evidence, read_examples(TUTORIAL / f"{page}.md"))


@pytest.mark.parametrize(
    ("page", "claim", "evidence"),
    [
        ("alerts", "A crash loop of PostgreSQL notifies no one", r"crash loop of shop/postgres-0 +1 +none"),
        ("autoscaling", "adds a minute to the usual six", r"shop/cart: down for ~7m"),
        ("capacity", "requests 9 CPUs and uses 1.2", r"shop/search +6 +9 +1\.2 "),
        ("capacity", "only five more pods of one CPU fit", r"OK  5 more replicas"),
        ("ci-gate", "the rollout never ends", r"UNSAFE  The rollout of shop/web stalls"),
        ("cost", "The smallest costs most here", r"m6i\.xlarge +4 .*\nm6i\.large +12 "),
        ("forecast", "ten months before pods would stay Pending", r"(?s)October 2027.*runs out in August 2028"),
        ("forecast", "The first order is due in March", r"by\s+2027-03-"),
        ("measured-usage", "nine would fit", r"no node fails +5 +9 "),
        ("node-failure", "The shop misses 99.9%", r" 99\.8\d% .* node worker-2"),
        ("operators", "misses the target of two minutes", r"fails over for ~3m \(the target is 2m\)"),
        ("plans", "only they end the outage until repair", r"patches alone +1 .*\n.*whole plan +0 +1 "),
        ("scenarios", "The toleration has the largest effect", r"Largest effect: toleration"),
        ("suites", "`web` is *undecided*", r"targets of web are undecided"),
    ],
)
def test_the_output_supports_the_guide(page, claim, evidence):
    assert claim in (GUIDES / f"{page}.md").read_text("utf-8")
    assert re.search(evidence, read_examples(GUIDES / f"{page}.md"))


@pytest.mark.parametrize("page", sorted(GUIDES.glob("*.md")), ids=lambda page: page.stem)
def test_a_guide_shows_a_result_and_ends_with_next_steps(page):
    text = page.read_text("utf-8")
    assert re.search(r"^```(console|python)$", text, re.MULTILINE)
    assert re.findall(r"^## .*", text, re.MULTILINE)[-1] == "## Next steps"


def test_the_readme_states_the_gain_that_its_example_shows():
    readme = ROOT / "README.md"
    [(before, after)] = re.findall(r"\nnow +(\d+) .*\n.*\nwith the whole plan +(\d+) ", read_examples(readme))
    assert f"keep {after} applications down until repair, instead of {before}." in readme.read_text("utf-8")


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
