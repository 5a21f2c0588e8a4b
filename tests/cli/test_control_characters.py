"""Control characters in the names of scenarios, paths and groups never reach a terminal, browser or plot."""

import csv
import json
import xml.etree.ElementTree as ET
from pathlib import Path

import pytest
from typer.testing import CliRunner

from gxsim import cli
from gxsim.cli import app
from gxsim.cli.common.output import echo
from gxsim.commands.studies.bench.bench import MetricComparison
from gxsim.commands.studies.bench.report.bench import junit
from gxsim.report.text.markdown import escape_markdown
from gxsim.report.text.printable import CONTROL_CHARACTERS, printable_line
from tests.support.small_world import path, small_world

ESCAPE = "\x1b]0;title\x07"  # sets the title of a terminal
NAMES = (r"costs $\frac$", "<b>東京</b>", f"db{ESCAPE}", '=HYPERLINK("http://x.example")')
STEPS = ["proxy", "default/front", "default/back"]


@pytest.fixture
def scenario(tmp_path: Path) -> str:
    """A scenario whose consensus groups and paths have such names."""
    group = {"namespace": "default", "podSelector": {"app": "front"}, "source": "chosen"}
    groups = [{"name": name, **group} for name in NAMES]
    small_world(tmp_path, consensusGroups=groups, paths=[path(name, STEPS, share=0.25) for name in NAMES])
    return str(tmp_path / "scenario.yaml")


@pytest.mark.slow
@pytest.mark.filterwarnings("error")
def test_a_page_and_its_pictures_show_names_as_they_are_written(scenario: str, tmp_path: Path) -> None:
    done = CliRunner().invoke(app, ["run", scenario, "--out", str(tmp_path / "out")])
    assert done.exit_code == 0, done.output
    page = (tmp_path / "out" / "report.html").read_text()
    assert NAMES[0] in page
    assert ("<b>東京" in page, "&lt;b&gt;東京" in page) == (False, True)
    assert not CONTROL_CHARACTERS.search(page)


@pytest.mark.slow
@pytest.mark.parametrize("output", ["table", "markdown", "json"])
def test_a_terminal_obeys_no_name(scenario: str, tmp_path: Path, output: str) -> None:
    done = CliRunner().invoke(app, ["run", scenario, "--out", str(tmp_path / "out"), "--no-report", "-vo", output])
    assert done.exit_code == 0, done.output
    assert not CONTROL_CHARACTERS.search(done.output)
    assert "<b>東京</b>" in done.output.replace("\\<", "<")
    if output == "json":
        assert set(NAMES) <= {*json.loads(done.output)["tables"]["quorum"]["columns"]["group"]}


@pytest.mark.parametrize(
    ("text", "written"),
    [
        ("deploy/my_app 100 %", "deploy/my_app 100 %"),
        ("![x](http://x.example)", r"!\[x](http://x.example)"),
        ("<img src=x>|`a`", r"\<img src=x>\|\`a\`"),
        ("_a_ *b* ~~c~~ $d$ \\", r"\_a\_ \*b\* \~\~c\~\~ \$d\$ \\"),
        ("&lt; R&D", r"\&lt; R&D"),
        ("two\n# lines", "two # lines"),
    ],
)
def test_markdown_shows_names_as_they_are_written(text: str, written: str) -> None:
    assert escape_markdown(text) == written


@pytest.mark.slow
def test_a_spreadsheet_runs_no_name(scenario: str, tmp_path: Path) -> None:
    done = CliRunner().invoke(app, ["run", scenario, "--out", str(tmp_path), "--no-report"])
    assert done.exit_code == 0, done.output
    with (tmp_path / "tables" / "quorum.csv").open() as file:
        groups = {row["group"] for row in csv.DictReader(file)}
    assert groups == {NAMES[0], NAMES[1], "db\ufffd]0;title\ufffd", f"'{NAMES[3]}"}


@pytest.mark.slow
@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("kind", ["svg", "png"])
def test_a_plot_shows_names_as_they_are_written(scenario: str, tmp_path: Path, kind: str) -> None:
    picture = tmp_path / f"paths.{kind}"
    done = CliRunner().invoke(app, ["paths", scenario, "--plot", str(picture)])
    assert done.exit_code == 0, done.output
    if kind == "svg":
        ET.parse(picture)  # raises for control characters


def test_a_junit_file_can_be_read_whatever_the_names() -> None:
    cases = [MetricComparison(case=name, figure="pods", before=1, now=2, allowed=0, verdict="worse") for name in NAMES]
    assert len(ET.fromstring(junit(NAMES[2], cases))) == len(NAMES)


FORGED = ("a\nFORGED", "b\u2028FORGED", "c\u0085FORGED")


@pytest.mark.slow
@pytest.mark.parametrize("options", [["-v"], ["-q"], ["-o", "markdown"]])
def test_a_name_begins_no_line(options: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "500")  # so that nothing has to be folded
    groups = [{"name": name, "podSelector": {"app": "front"}, "source": "chosen"} for name in FORGED]
    small_world(tmp_path, consensusGroups=groups, loss=("one", "1m", "5m"))
    command = ["run", str(tmp_path / "scenario.yaml"), "--out", str(tmp_path / "out"), "--no-report"]
    done = CliRunner().invoke(app, [*command, *options])
    assert done.exit_code == 0, done.output
    assert "FORGED" in done.output or options == ["-q"]
    assert not [line for line in done.output.splitlines() if line.strip().startswith("FORGED")]


def test_an_error_is_one_line_whatever_the_name(capsys: pytest.CaptureFixture[str]) -> None:
    for name in FORGED:
        echo(f"error: {name}: no such file", err=True)
    assert len(capsys.readouterr().err.splitlines()) == len(FORGED)


@pytest.mark.parametrize("text", ["👩\u200d💻 في\u200cها", "two words\tand a tab"])
def test_letters_of_any_language_stay(text: str) -> None:
    assert printable_line(text) == text


@pytest.mark.parametrize("text", ["web\u200b", "web\u200d", "\u2060web", "web\ufeff", "web\u200e"])
def test_names_that_only_look_alike_can_be_told_apart(text: str) -> None:
    assert printable_line(text).replace("\ufffd", "") == "web" != printable_line(text)


def test_every_command_prints_through_the_same_functions() -> None:
    files = (Path(cli.__file__).parent).rglob("*.py")
    assert [file.name for file in files if "typer.echo(" in file.read_text()] == ["output.py"]
