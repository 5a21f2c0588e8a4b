"""``--live`` and ``gxsim.cluster(live=True)``: a real kubectl reads a local API server into memory."""

import json
import subprocess
import tempfile
from pathlib import Path

import pytest
import typer
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.errors import ScenarioError
from tests.support import builders
from tests.support.api_server import OBJECTS

COMMANDS = typer.main.get_command(app).commands
NODES = sorted(obj["metadata"]["name"] for obj in OBJECTS if obj["kind"] == "Node")
EMPTY_CLUSTER = [obj for obj in OBJECTS if obj["kind"] in ("Node", "Namespace")]
WEB = builders.deployment("default/web", 2, labels={"app": "web"}, containers=[builders.container(image="web:1")])


def invoke(*words):
    return CliRunner().invoke(app, words, catch_exceptions=False)


def table(result, name):
    return json.loads(result.stdout)["tables"][name]["columns"]


@pytest.fixture
def views(monkeypatch):
    """Record the View with which `place` would print its answer."""
    recorded = []
    monkeypatch.setattr("gxsim.cli.commands.place.show_answer", lambda answer, view: recorded.append(view))
    return recorded


@pytest.mark.parametrize("name", sorted(COMMANDS.keys() - {"snapshot", "init"}))
def test_every_command_with_files_can_read_a_live_cluster(name):
    options = {spelling for parameter in COMMANDS[name].params for spelling in parameter.opts}
    assert ("-f" in options) == ({"--live", "--context", "--kubeconfig"} <= options)


@pytest.mark.parametrize("command", ["check", "survive", "lose a", "quorum"])
def test_without_input_the_cluster_is_not_contacted(serve, command):
    server = serve()
    with pytest.raises(ScenarioError, match="no input") as error:
        invoke(*command.split())
    assert {"--live", "-f"} <= {hint.split()[0] for hint in error.value.__notes__}
    assert not server.requests


@pytest.mark.parametrize("words", [["diff", "--live"], ["check", "--context", ""]])
def test_wrong_usage_is_rejected_before_the_cluster_is_contacted(serve, words):
    server = serve()
    assert invoke(*words).exit_code == 2
    assert not server.requests


@pytest.mark.slow
def test_a_live_cluster_gives_the_answer_of_its_snapshot_and_leaves_no_file(serve, tmp_path, monkeypatch):
    serve()
    (scratch := tmp_path / "scratch").mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(scratch))
    live = invoke("place", "--live", "-o", "json")
    assert [*Path().iterdir(), *scratch.iterdir()] == []
    invoke("snapshot", "cluster.json")
    assert table(live, "placement") == table(invoke("place", "-f", "cluster.json", "-o", "json"), "placement")
    assert set(table(live, "placement")["node"]) == set(NODES)


@pytest.mark.slow
def test_files_and_changes_apply_on_top_and_the_cluster_is_listed_once(serve):
    server = serve(EMPTY_CLUSTER)
    Path("web.json").write_text(json.dumps(WEB))
    result = invoke("place", "--live", "-f", "web.json", "--scale", "web=3", "-o", "json")
    assert table(result, "placement")["workload"] == ["default/web"] * 3
    assert server.requests["/api/v1/nodes"] == 1


@pytest.mark.slow
def test_context_and_kubeconfig_choose_the_cluster_and_are_repeated_in_the_next_command(serve, views):
    chosen, default = serve([*EMPTY_CLUSTER, WEB]), serve()
    Path("other").write_text(chosen.kubeconfig("staging"))
    options = ("--context", "staging", "--kubeconfig", "other", "--scale", "web=3", "-n", "default")
    invoke("place", *options)
    assert (bool(chosen.requests), bool(default.requests)) == (True, False)
    assert views[0].input_options == options


@pytest.mark.slow
def test_both_sides_of_a_diff_share_one_snapshot(serve):
    server = serve(EMPTY_CLUSTER)
    Path("web.json").write_text(json.dumps(WEB))
    for words in ("init -q", "add web.json", "-c user.name=a -c user.email=a@example.com commit -qm web"):
        subprocess.run(["git", *words.split()], check=True)
    Path("web.json").write_text(json.dumps(WEB | {"spec": WEB["spec"] | {"replicas": 5}}))
    result = invoke("diff", "--base", "HEAD", "-f", "web.json", "--live", "-o", "json")
    assert sum(table(result, "moves")["pods"]) == 3
    assert server.requests["/api/v1/nodes"] == 1


@pytest.mark.slow
def test_credentials_are_redacted_in_memory(serve):
    container = builders.container(image="web:1") | {"env": [{"name": "DB_PASSWORD", "value": "hunter2"}]}
    serve([*EMPTY_CLUSTER, builders.deployment("default/web", 1, labels={"app": "web"}, containers=[container])])
    text = json.dumps([document.value for document in gxsim.cluster(live=True).case.objects])
    assert ("DB_PASSWORD" in text, "hunter2" in text) == (True, False)


@pytest.mark.slow
def test_an_unknown_context_is_named(serve):
    serve()
    with pytest.raises(ScenarioError, match="staging"):
        invoke("check", "--context", "staging")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "options"),
    [
        ({}, ("--live",)),
        ({"live": True}, ("--live",)),
        ({"context": "prod"}, ("--context", "prod")),
        ({"kubeconfig": "../kubeconfig"}, ("--kubeconfig", "../kubeconfig")),
    ],
)
def test_a_notebook_reads_a_live_cluster(serve, arguments, options):
    server = serve(EMPTY_CLUSTER)
    cluster = gxsim.cluster(**arguments)
    Path("web.json").write_text(json.dumps(WEB))
    assert list(cluster.nodes.node) == NODES
    assert len(cluster.apply("web.json").pods) == 2
    assert cluster._source.command("place") == ("gxsim", "place", *options)
    assert server.requests["/api/v1/nodes"] == 1
