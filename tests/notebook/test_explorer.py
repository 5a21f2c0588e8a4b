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
from gxsim.notebook.explorer import BUSY, INTERRUPTED
from tests.support.builders import deployment, node, service, write_yaml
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
    assert "cart" in shown(explorer).partition("<ol")[2]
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


@pytest.mark.slow
def test_an_interrupt_leaves_no_earlier_answer_and_offers_a_retry(explorer, monkeypatch):
    def interrupted(*_, **__):
        raise KeyboardInterrupt

    assert explorer.retry.layout.display == "none"
    lose = Cluster.lose
    monkeypatch.setattr(Cluster, "lose", interrupted)
    with pytest.raises(KeyboardInterrupt):
        explorer.lost.value = ("node-1",)
    assert (explorer.answer, "<img" in shown(explorer), BUSY in shown(explorer)) == (None, False, False)
    assert (explorer.error, explorer.retry.layout.display) == (INTERRUPTED, None)
    monkeypatch.setattr(Cluster, "lose", lose)
    explorer.retry.click()
    assert (explorer.answer.is_outage, explorer.error, explorer.retry.layout.display) == (True, "", "none")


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
    name = "gke-production-eu-default-pool-1a2b3c4d-x9z8"
    (tmp_path / "cluster.yaml").write_text(CLUSTER.replace("node-1", name))
    explorer = gxsim.cluster(tmp_path / "cluster.yaml").explore()
    _, panel = explorer.widget.children[0].children
    [column] = (column for column in panel.children if explorer.lost in column.children)
    assert int(column.layout.flex.split()[-1].removesuffix("px")) > 420


@pytest.fixture
def pooled(tmp_path):
    nodes = [
        node(f"n{number}.internal", zone=zone, cpu=cpu, labels={"cloud.google.com/gke-nodepool": pool})
        for number, (pool, zone, cpu) in enumerate([("web", "a", "4"), ("db", "a", "8"), ("web", "b", "2")])
    ]
    return gxsim.cluster(write_yaml(tmp_path / "pools.yaml", [*nodes, deployment("shop/web", 3, cpu="1")]))


@pytest.mark.slow
def test_pools_and_zones_come_first_and_nodes_are_grouped_by_pool(pooled):
    values = [value for _, value in pooled.explore().lost.options]
    assert values == ["pool/db", "pool/web", "zone/a", "zone/b", "n1.internal", "n0.internal", "n2.internal"]
    ax = pooled.plot().axes[0]
    assert [label.get_text() for label in ax.get_yticklabels()] == ["", "n1", "", "n0", "n2"]
    assert {"pool db", "pool web"} <= {text.get_text() for text in ax.texts}


@pytest.mark.slow
def test_regions_can_fail_too():
    regions = {"a": "eu", "b": "eu", "c": "us"}
    nodes = [node(name, labels={"topology.kubernetes.io/region": region}) for name, region in regions.items()]
    assert [value for _, value in gxsim.cluster(nodes).explore().lost.options] == ["region/eu", "region/us", *"abc"]


@pytest.mark.slow
@pytest.mark.parametrize(("lost", "rows"), [("pool/web", {0, 2}), ("zone/a", {0, 1})])
def test_a_pool_or_a_zone_fails_in_each_view(pooled, lost, rows):
    explorer = pooled.explore()
    explorer.lost.value = (lost,)
    assert set(explorer.answer.answer.unavailability.nodes) == rows
    explorer.view.value = "limits"
    assert (explorer.error, explorer.command.split()[:3]) == ("", ["gxsim", "lose", lost])


@pytest.mark.slow
@pytest.mark.parametrize(("lost", "needs_pool"), [("pool/web", True), ("n0", False)])
def test_only_a_failed_pool_asks_for_a_second_pool(lost, needs_pool):
    label = "cloud.google.com/gke-nodepool"
    pools = [("web", "8"), ("db", "2"), ("web", "4")]
    nodes = [node(f"n{number}", cpu=cpu, labels={label: pool}) for number, (pool, cpu) in enumerate(pools)]
    web = deployment("shop/web", 1, cpu="1", pod_spec={"nodeSelector": {label: "web"}})
    explorer = gxsim.cluster([*nodes, web, service("shop/web")]).explore()
    explorer.lost.value = (lost,)
    assert explorer.answer.is_outage
    assert ("second pool" in shown(explorer)) == needs_pool
