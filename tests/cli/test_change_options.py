"""The change options of ``quorum``, ``check`` and ``forecast``, and the values of ``--set``."""

import json

import pytest
from typer.testing import CliRunner

from gxsim.analysis.fixes.edits.field_values import parse_value
from gxsim.cli import app
from gxsim.loader.files.documents import Document
from gxsim.loader.scenario.field_paths import parse_field_path
from tests.support import builders

WEB = builders.deployment("shop/web", 1, containers=[builders.container(env=[{"name": "A"}])])
CUSTOM = {"apiVersion": "example.com/v1", "kind": "Store", "metadata": {"name": "db"}, "spec": {"config": "a"}}
POD = "spec.template.spec"


@pytest.mark.parametrize(
    ("manifest", "path", "text", "value"),
    [
        (WEB, f"{POD}.nodeSelector", "{disk: ssd}", {"disk": "ssd"}),
        (WEB, f"{POD}.tolerations", "[{operator: Exists}]", [{"operator": "Exists"}]),
        (WEB, f"{POD}.containers[0].args", "[a, b]", ["a", "b"]),
        (WEB, f"{POD}.containers[0].env[A].value", "[a, b]", "[a, b]"),
        (WEB, f"{POD}.containers[0].env[A].value", "no", "no"),
        (WEB, "metadata.annotations.note", "{a: b}", "{a: b}"),
        (WEB, "metadata.annotations.note", "{{ .Values.note }}", "{{ .Values.note }}"),
        (WEB, "metadata.annotations.note", "", ""),
        (WEB, "spec.replicas", "3", 3),
        (builders.resource("ConfigMap", "shop/settings"), "data.file", "{a: b}", "{a: b}"),
        (CUSTOM, "spec.config", "{a: b}", "{a: b}"),
        (CUSTOM, "spec.storage", "{size: 1Gi}", {"size": "1Gi"}),
    ],
)
def test_yaml_is_read_unless_the_field_takes_a_string(manifest, path, text, value):
    assert parse_value(text, Document(manifest, "cluster.yaml"), parse_field_path(path)) == value


@pytest.mark.slow
@pytest.mark.parametrize(
    "command", [["quorum"], ["check"], ["forecast", "--growth", "5%/month"]], ids=lambda words: words[0]
)
def test_a_command_answers_for_the_changed_cluster(tmp_path, command):
    store = builders.stateful_set("shop/zk", 3, containers=[builders.container(image="zookeeper:3.9", cpu="1")])
    objects = [*map(builders.node, "abc"), store, builders.deployment("shop/web", 2, cpu="1")]
    arguments = [*command, "-f", str(builders.write_yaml(tmp_path / "cluster.yaml", objects)), "-o", "json"]
    before, after = (
        json.loads(CliRunner().invoke(app, [*arguments, *change]).stdout) for change in ([], ["--remove-node", "c"])
    )
    assert before["tables"] != after["tables"]
    if command[0] != "forecast":
        assert "ok" == before["verdict"] != after["verdict"]


@pytest.mark.slow_variations
@pytest.mark.parametrize(("zone", "exit_code"), [("x", 1), ("y", 0)])
def test_a_namespace_does_not_apply_to_the_nodes_of_a_zone(tmp_path, zone, exit_code):
    nodes = [builders.node("large", cpu="8", zone="x"), builders.node("small", cpu="4", zone="y")]
    path = builders.write_yaml(tmp_path / "cluster.yaml", [*nodes, builders.deployment("shop/web", 1, cpu="6")])
    arguments = ["whatif", "-f", str(path), "-n", "shop", "--set", f"zone/{zone}:status.allocatable.cpu-=3"]
    assert CliRunner().invoke(app, [*arguments, "--fail-on", "error"]).exit_code == exit_code
