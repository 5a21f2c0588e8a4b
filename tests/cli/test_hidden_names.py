"""A shortened list points to options that show the rest, and these work."""

import json
import re
import shlex

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from tests.support import builders

NAMES = [f"application-with-one-replica-{letter}" for letter in "abcdefgh"]
LOSE = "lose large --no-advise"


@pytest.fixture
def ask(tmp_path):
    objects = [builders.node("large", cpu="8", labels={"size": "large"}), builders.node("small", cpu="4")]
    for name in NAMES:
        objects += [
            *builders.running(builders.deployment(f"shop/{name}", 1), ["large"]),
            builders.service(f"shop/{name}"),
        ]
    file = builders.write_list(tmp_path / "cluster.json", builders.snapshot(*objects))
    return lambda words: CliRunner().invoke(app, [*shlex.split(words), "-f", str(file)], catch_exceptions=False).stdout


def find_names(text):
    return [name for name in NAMES if name in text]


@pytest.mark.parametrize("command", [LOSE, "drain large --no-advise", "survive --no-advise --no-score"])
@pytest.mark.slow_variations
def test_the_options_of_the_pointer_list_every_name(ask, command):
    screen = ask(command)
    assert find_names(screen) != NAMES
    (words,) = re.findall(r"Add (-o wide) for all (?:names|risks)", screen)
    assert find_names(ask(f"{command} {words}")) == NAMES


@pytest.mark.slow
def test_a_node_selector_shows_the_same_risks_as_the_name_of_its_node(ask):
    assert find_names(ask("lose -l size=large --no-advise")) == find_names(ask(LOSE)) != NAMES


def test_a_namespace_shows_every_name(ask):
    screen = ask(f"{LOSE} -n shop")
    assert find_names(screen) == NAMES
    assert "All names" not in screen


@pytest.mark.slow
def test_written_files_do_not_depend_on_the_view(ask, tmp_path):
    ask(f"{LOSE} --out {tmp_path / 'brief'}")
    ask(f"{LOSE} --out {tmp_path / 'wide'} -o wide")
    for name in ("result.json", "report.html"):
        assert (tmp_path / "brief" / name).read_text() == (tmp_path / "wide" / name).read_text()


def test_ports_with_the_same_problem_are_one_assumption(tmp_path):
    container = builders.container(ports=[{"containerPort": 80}])
    service = builders.service("shop/web", ports=[{"name": f"p{port}", "port": port} for port in (81, 82, 83)])
    file = builders.write_yaml(
        tmp_path / "web.yaml", [builders.deployment("shop/web", containers=[container]), service]
    )
    words = ["place", "-f", str(file), "--node-shape", "count=1,cpu=4,memory=8Gi", "-o", "json"]
    notes = json.loads(CliRunner().invoke(app, words).stdout)["notes"]
    (reason,) = [note["reason"] for note in notes if note["subject"] == "Service shop/web"]
    assert "81, 82 and 83" in reason
