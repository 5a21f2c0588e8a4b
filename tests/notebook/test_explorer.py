"""The widgets of ``explore()`` give the answers of the line of Python and of the command that they show."""

import json
import shlex
from pathlib import Path

import ipywidgets
import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.notebook.cluster import Cluster
from gxsim.notebook.explorer import BUSY
from tests.support.cases.shop import CLUSTER


@pytest.fixture
def explorer(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("my cluster.yaml").write_text(CLUSTER)
    return gxsim.cluster("my cluster.yaml").explore()


def shown(explorer):
    def html(widget):
        return (
            widget.value if isinstance(widget, ipywidgets.HTML) else "".join(map(html, getattr(widget, "children", ())))
        )

    return html(explorer.widget)


@pytest.mark.slow
@pytest.mark.parametrize(("lost", "table"), [(("node-1",), "services"), ((), "placement")])
def test_the_chosen_state_gives_the_answer_of_its_command(explorer, lost, table):
    explorer.workload.value = "shop/web"
    explorer.replicas.value = 15
    explorer.growth.value = 50
    explorer.lost.value = lost
    assert explorer.command.endswith("-f 'my cluster.yaml' --scale shop/web=15 --grow 50%")
    printed = json.loads(CliRunner().invoke(app, [*shlex.split(explorer.command)[1:], "-o", "json"]).stdout)
    assert str(explorer.answer).endswith(printed["answer"][0])
    for name, values in list(printed["tables"][table]["columns"].items())[:4]:
        assert list(explorer.answer[table][name]) == values
    assert str(eval(explorer.python)) == str(explorer.answer)  # noqa: S307


@pytest.mark.slow
def test_services_without_endpoints_and_pending_pods_follow_the_widgets(explorer):
    assert "<table" not in shown(explorer)
    explorer.lost.value = ("node-1",)
    assert "OUTAGE" in shown(explorer)
    assert "cart" in shown(explorer).partition("<table")[2]
    explorer.workload.value = "shop/web"
    explorer.replicas.value = 20
    assert "Insufficient cpu" in shown(explorer)
    explorer.reset.click()
    assert (explorer.python, explorer.replicas.value) == ("gxsim.cluster('my cluster.yaml').place()", 3)


@pytest.mark.slow
def test_each_workload_keeps_its_replicas(explorer):
    explorer.replicas.value = 4
    explorer.workload.value = "shop/web"
    assert explorer.replicas.value == 3
    explorer.replicas.value = 5
    assert list(explorer.cluster.workloads.replicas) == [4, 5]


@pytest.mark.slow
def test_the_earlier_answer_is_marked_until_the_new_one_is_there(explorer, monkeypatch):
    meanwhile, lose = [], Cluster.lose
    monkeypatch.setattr(
        Cluster, "lose", lambda *given, **more: meanwhile.append(shown(explorer)) or lose(*given, **more)
    )
    explorer.lost.value = ("node-1",)
    assert [(BUSY in html, "opacity" in html) for html in (*meanwhile, shown(explorer))] == [
        (True, True),
        (False, False),
    ]


def test_an_interrupt_leaves_no_earlier_answer(explorer, monkeypatch):
    def interrupted(*_, **__):
        raise KeyboardInterrupt

    monkeypatch.setattr(Cluster, "lose", interrupted)
    with pytest.raises(KeyboardInterrupt):
        explorer.lost.value = ("node-1",)
    assert (explorer.answer, "<img" in shown(explorer), BUSY in shown(explorer)) == (None, False, False)


@pytest.mark.slow
def test_the_way_back_is_not_computed_again(explorer):
    explorer.lost.value = ("node-1",)
    first = explorer.answer
    explorer.growth.value = 50
    assert explorer.answer is not first
    explorer.growth.value = 0
    assert explorer.answer is first


@pytest.mark.slow
def test_the_list_of_nodes_is_as_wide_as_their_names(tmp_path):
    name = "ip-10-100-100-100.eu-central-1.compute.internal"
    (tmp_path / "cluster.yaml").write_text(CLUSTER.replace("node-1", name))
    assert int(gxsim.cluster(tmp_path / "cluster.yaml").explore().lost.layout.width.removesuffix("px")) > 420
