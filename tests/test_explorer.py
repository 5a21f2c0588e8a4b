"""The widgets of ``explore()`` give the answers of the line of Python and of the command that they show."""

import json
import shlex
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from tests.test_cluster_object import CLUSTER


@pytest.fixture
def explorer(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("my cluster.yaml").write_text(CLUSTER)
    return gxsim.cluster("my cluster.yaml").explore()


def shown(explorer):
    return "".join(getattr(child, "value", "") for child in explorer.widget.children)


@pytest.mark.parametrize(("lost", "table"), [(("node-1",), "services"), ((), "placement")])
def test_the_chosen_state_gives_the_answer_of_its_command(explorer, lost, table):
    explorer.workload.value = "shop/web"
    explorer.replicas.value = 15
    explorer.growth.value = 50
    explorer.lost.value = lost
    assert explorer.command.endswith("-f 'my cluster.yaml' --scale shop/web=15 --grow 50%")
    printed = json.loads(CliRunner().invoke(app, [*shlex.split(explorer.command)[1:], "-o", "json"]).stdout)
    assert str(explorer.answer) == " ".join(printed["answer"])
    for name, values in list(printed["tables"][table]["columns"].items())[:4]:
        assert list(explorer.answer[table][name]) == values
    assert str(eval(explorer.python)) == str(explorer.answer)  # noqa: S307


def test_services_without_endpoints_and_pending_pods_follow_the_widgets(explorer):
    assert shown(explorer).count("None.") == 2
    explorer.lost.value = ("node-1",)
    assert "both replicas run on node-1" in shown(explorer)
    explorer.workload.value = "shop/web"
    explorer.replicas.value = 20
    assert "Insufficient cpu" in shown(explorer)
    explorer.reset.click()
    assert (explorer.python, explorer.replicas.value) == ("gxsim.cluster('my cluster.yaml').place()", 3)


def test_each_workload_keeps_its_replicas(explorer):
    explorer.replicas.value = 4
    explorer.workload.value = "shop/web"
    assert explorer.replicas.value == 3
    explorer.replicas.value = 5
    assert list(explorer.cluster.workloads.replicas) == [4, 5]
