"""What an answer suggests can be run, in the shell and in Python, and none of it hides in plain text."""

import ast
import shlex
import shutil
from itertools import pairwise
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.cli.common import answers
from gxsim.notebook.python_advice import spell_as_python
from gxsim.report.common.outline import build_outline
from gxsim.util.sentences import Code, Option
from tests.support import builders
from tests.support.command_lines import SNAPSHOT, WITH_TABLES
from tests.support.paths import ROOT, TESTS
from tests.support.suggestions import find_plain_commands, list_commands, list_options, list_texts

SHOP = f"-f {ROOT / 'docs/example/shop.yaml'}"
LINES = [
    *(f"{command} {arguments}" for command, arguments in WITH_TABLES.items()),
    *(f"{words} {SHOP}" for words in ("survive", "check", "lose worker-2", "drain worker-2", "headroom", "size")),
    f"survive {SNAPSHOT} --max-downtime 1m",
    f"headroom {SNAPSHOT} --scale shop/web=40",
    f"place {SNAPSHOT} --scale shop/web=40",
]


def invoke(words):
    result = CliRunner().invoke(app, list(words), catch_exceptions=False)
    assert result.exit_code in (0, 1), f"{shlex.join(words)}: {result.output}"


@pytest.fixture
def ask(tmp_path, monkeypatch):
    """Return a function that runs a command line among the example documents, and returns its Answer and Screen."""
    monkeypatch.chdir(shutil.copytree(TESTS / "released" / "documents", tmp_path / "documents"))
    Path("out").mkdir()
    builders.write_yaml("ten-minutes.yaml", [builders.document("Scenario", base="gx", horizon="10m")])
    shown = []
    monkeypatch.setattr(answers, "terminal_lines", lambda *arguments: shown.append(arguments) or [])

    def run(line):
        invoke(shlex.split(line))
        return shown[-1]

    return run


def is_shell_only(command):
    """Return True if a cluster has no method for *command*, or if that writes files."""
    writes_files = any(option.name == "--out" for option in command.options)
    return writes_files or not hasattr(gxsim.Cluster, command.arguments[0].replace("-", "_"))


def load_cluster(inputs):
    """Return the cluster that a notebook has in place of the input options, which begin with one file."""
    cluster = gxsim.cluster(inputs[1])
    for flag, value in pairwise(inputs):
        if flag == "--scale":
            workload, _, replicas = value.partition("=")
            cluster = cluster.scale(workload, int(replicas))
    return cluster


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "line", sorted(LINES, key=lambda line: not line.startswith("check")), ids=lambda line: line[:24]
)
def test_every_suggested_command_runs_and_none_is_plain_text(ask, line):
    answer, screen = ask(line)
    outline = build_outline(answer, max_blocks=None, max_foot_lines=None)
    assert {
        text: found for text in (answer.headline, *list_texts(outline)) if (found := find_plain_commands(text))
    } == {}
    inputs = list(screen.input_options)
    for command in list_commands(outline):
        invoke([*command.words[1:], *inputs])
        python = spell_as_python(command)
        assert isinstance(python, Code) or is_shell_only(command), command
        if isinstance(python, Code) and inputs[:1] == ["-f"]:
            assert repr(eval(python.text, {"gxsim": gxsim, "cluster": load_cluster(inputs)}))  # noqa: S307
    if step := outline.foot.next_step:
        assert step.purpose


@pytest.mark.slow
def test_plain_text_is_found_but_not_the_options_of_other_programs():
    assert find_plain_commands("Run gxsim size, or add --runs 2.") == ["gxsim size", "--runs"]
    assert find_plain_commands("gxsim simulates it. Raise --quota-backend-bytes.") == []


@pytest.mark.slow
def test_every_option_in_the_source_exists():
    """This covers the rare sentences too, which no example reaches."""
    unknown = []
    for path in ROOT.glob("gxsim/**/*.py"):
        source = path.read_text()
        calls = (
            (node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Call))
            if "gxsim_command(" in source
            else ()
        )
        for call in calls:
            if getattr(call.func, "id", "") == "gxsim_command" and isinstance(call.args[0], ast.Constant):
                name = call.args[0].value
                flags = [flag for word in call.args[1:] if (flag := read_option(word))]
                unknown += [f"{path.name}: {name} {flag}" for flag in flags if flag not in list_options(name)]
    assert unknown == []


def read_option(node):
    is_option = isinstance(node, ast.Call) and getattr(node.func, "id", "") == Option.__name__
    return node.args[0].value if is_option and isinstance(node.args[0], ast.Constant) else ""
