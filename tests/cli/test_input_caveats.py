"""Every command names skipped objects and missing kinds in its default output."""

from pathlib import Path

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from tests.support.cases.shop import NODES, deployment

PODS = [part for part in deployment("web", [0, 1], service=False).split("---\n") if "kind: Pod\n" in part]
SNAPSHOT = "---\n".join([NODES, *(pod.replace("metadata:\n", "metadata:\n  uid: pod\n") for pod in PODS)])
SCENARIO = """\
apiVersion: gxsim/v1alpha1
kind: Scenario
spec:
  manifests: [cluster.yaml]
  horizon: 10m
  faults: [{name: lost, kind: NodeChaos, action: node-crash, selector: {nodes: [node-0]}, at: 1m}]
"""
SERVICE = "{{apiVersion: v1, kind: Service, metadata: {{name: {name}}}, spec: {{ports: [{{port: {port}}}]}}}}\n"
COMMANDS = (
    "lose node-0 -f cluster.yaml",
    "drain node-0 -f cluster.yaml",
    "headroom -f cluster.yaml",
    "survive -f cluster.yaml",
    "place -f cluster.yaml",
    "explain web -f cluster.yaml",
    "whatif --remove-node node-2 -f cluster.yaml",
    "run scenario.yaml --no-report",
)


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Write a snapshot without ReplicaSets, with Service a defined twice and an invalid Service b."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "400")
    services = [SERVICE.format(name=name, port=port) for name, port in (("a", 80), ("a", 80), ("b", 0))]
    services[0] = services[0].replace("name: a", "name: a, labels: {copy: first}")
    Path("cluster.yaml").write_text("---\n".join([SNAPSHOT, *services]))
    Path("scenario.yaml").write_text(SCENARIO)


@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("output", ["table", pytest.param("markdown", marks=pytest.mark.slow)])
def test_gaps_in_the_input_are_named_once_after_the_verdict(command: str, output: str) -> None:
    verdict, _, rest = CliRunner().invoke(app, [*command.split(), "-o", output]).stdout.partition("\n")
    shown = rest.partition("<details")[0].replace("Service default/b", "Service b")
    for gap in ("Service a", "Service b", "ReplicaSets"):
        assert (gap in verdict, shown.count(gap)) == (False, 1), rest


def test_a_diff_lists_the_gaps_that_both_sides_share_with_v() -> None:
    text = CliRunner().invoke(app, ["diff", "cluster.yaml", "cluster.yaml", "-v"]).stdout
    assert all(gap in text for gap in ("Service a", "Service b", "ReplicaSet"))


@pytest.mark.parametrize("command", [command for command in COMMANDS if command.startswith(("run", "lose"))])
def test_a_quiet_answer_names_them_on_standard_error(command: str) -> None:
    result = CliRunner().invoke(app, [*command.split(), "-q"])
    assert len(result.stdout.splitlines()) == 1
    assert all(gap in result.stderr for gap in ("Service a", "Service b", "ReplicaSets"))
