"""Each answer of the corpus equals its transcript, and obeys every law.

One test does all this for an answer, because the workers of xdist share no cache.
"""

from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from tests.support import builders, sampling
from tests.support.answers import assert_fits_screen, assert_transcript, screen
from tests.support.corpus import CLUSTER, PLANS, QUESTIONS, SLOW
from tests.support.laws import LAWS, verbose_screen

pytestmark = pytest.mark.every_case

# The notes on the input end each -v screen. They hardly differ, so only these transcripts keep them.
NOTES_TITLE = "\nInput and assumptions\n"
WITH_NOTES = ("headroom/usage", "size/new", "survive/safe", "advise/fixes")


@pytest.fixture(autouse=True)
def empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize("name", sampling.slow_except(QUESTIONS.keys() - SLOW, QUESTIONS))
def test_answer(request, name):
    result = QUESTIONS[name].ask()
    default, verbose = screen(result), verbose_screen(result)
    if name not in WITH_NOTES:
        verbose = verbose.partition(NOTES_TITLE)[0]
    assert_transcript(request, f"corpus/{name}", f"{default}\n==== -v\n{verbose}")
    for assert_law in LAWS:
        assert_law(result)


@pytest.mark.parametrize("name", sampling.slow_except(PLANS.keys() - SLOW, PLANS))
def test_written_plan(request, name):
    objects, command = PLANS[name]
    builders.write_list(CLUSTER, objects)
    words = [*command.split(), "-f", CLUSTER, "--out", "out"]
    printed = CliRunner().invoke(app, words, env={"COLUMNS": "100"}, catch_exceptions=False)
    files = sorted(path.as_posix() for path in Path("out").rglob("*.yaml"))
    plan = Path("out/plan.yaml").read_text(encoding="utf-8")
    sections = [printed.stdout, "==== YAML files", *files, "", "==== out/plan.yaml", plan]
    assert_transcript(request, f"corpus/{name}", "\n".join(sections))
    assert_fits_screen(printed.stdout)
    if words[0] == "survive":
        assert ("Written: out/report.html" in printed.stderr, Path("out/report.html").exists()) == (True, True)
    assert any(change.has_effect for change in gxsim.cluster(CLUSTER).apply("out/plan.yaml").case.changes)
