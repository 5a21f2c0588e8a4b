"""Every command answers on a small input. No case here is slow, so that ``make test`` runs them all."""

import json
import shutil
from pathlib import Path
from unittest.mock import Mock

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from gxsim.cli.common import answers
from tests.support import builders
from tests.support.answers import assert_brief_closing, foot_of, screen, unwrapped
from tests.support.command_lines import SNAPSHOT, WITH_TABLES
from tests.support.paths import ROOT, TESTS

WITH_LIST = {"scenarios": ("", "tables"), "validate": ("recordings/dump_restore.json.gz", "families")}
WITH_FILES = {"init": f"{SNAPSHOT} --out out", "snapshot": f"out/snapshot.json {SNAPSHOT}"}


@pytest.fixture
def invoke(tmp_path, monkeypatch):
    """Return a function that runs a command line among the example documents, and returns its output."""
    monkeypatch.chdir(shutil.copytree(TESTS / "released" / "documents", tmp_path / "documents"))
    Path("out").mkdir()
    builders.write_yaml("ten-minutes.yaml", [builders.document("Scenario", base="gx", horizon="10m")])

    def run(line):
        result = CliRunner().invoke(app, line.split(), catch_exceptions=False)
        assert result.exit_code in (0, 1), result.output
        return result.stdout

    return run


def test_no_command_is_left_out():
    commands = {path.stem.replace("_", "-") for path in ROOT.glob("gxsim/cli/commands/[!_]*.py")}
    assert commands == {*WITH_TABLES, *WITH_LIST, *WITH_FILES}


@pytest.mark.parametrize("command", WITH_TABLES)
def test_the_command_prints_rows_and_has_a_brief_screen(invoke, command, monkeypatch):
    spy = Mock(wraps=answers.answer_document)  # yields the Answer without a second run
    monkeypatch.setattr(answers, "answer_document", spy)
    tables = json.loads(invoke(f"{command} {WITH_TABLES[command]} -o rows"))["tables"]
    assert any(tables.values())
    assert_brief_closing(screen(spy.call_args.args[0]))


@pytest.mark.slow_variations
@pytest.mark.parametrize("command", [name for name in WITH_TABLES if name != "sweep"])  # a Study has its own changes
def test_the_command_takes_a_change_and_names_it(invoke, command):
    arguments = {"bench": "suite.yaml --no-speed --only today", "size": SNAPSHOT}.get(command, WITH_TABLES[command])
    screen_text = invoke(f"{command} {arguments} --set node/*:metadata.labels.rack=a")
    assert foot_of(screen_text)["Changed"].startswith("--set 'node/*:metadata.labels.rack=a'")


@pytest.mark.parametrize("command", WITH_LIST)
def test_the_command_prints_a_list(invoke, command):
    arguments, key = WITH_LIST[command]
    assert json.loads(invoke(f"{command} {arguments} -o json"))[key]


@pytest.mark.parametrize("command", WITH_FILES)
def test_the_command_writes_files_about_the_cluster(invoke, command):
    invoke(f"{command} {WITH_FILES[command]}")
    assert any("worker-" in path.read_text() for path in Path("out").rglob("*") if path.is_file())


def test_can_i_lists_its_changes_in_json(invoke):
    command = f"can-i {WITH_TABLES['can-i']} -o json"
    assert "changed" not in json.loads(invoke(command))
    [change] = json.loads(invoke(f"{command} --scale web=5"))["changed"]
    assert change == {"option": "--scale", "value": "shop/web=5", "outcome": "applied"}


def test_diff_of_equal_sides_names_a_change_of_the_model(invoke):
    change = "--set model:kubelet.start=10s"
    assert f"Changed: {change}" in unwrapped(invoke(f"diff cluster.yaml cluster.yaml {change}"))
