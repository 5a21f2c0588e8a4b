"""Why idle capacity stays."""

import pytest

import gxsim
from gxsim.analysis.capacity.sizing import node_removal_search
from gxsim.commands.report.render import render
from tests.support import builders as b
from tests.support.answers import assert_fits_screen, grid_rows, screen

POOL = "eks.amazonaws.com/nodegroup"


def build_pool(name, cpus):
    """Build nodes that cost 73 a month for each CPU."""
    nodes = []
    for number, cpu in enumerate(cpus):
        node = b.node(f"{name}-{number}", cpu=str(cpu), memory=f"{2 * cpu}Gi", labels={POOL: name})
        nodes.append(b.with_metadata(node, annotations={"gxsim/price": f"{cpu / 10}USD"}))
    return nodes


def build_app(pool, nodes, cpu, memory):
    app = b.deployment(f"shop/{pool}", len(nodes), cpu=cpu, memory=memory, pod_spec={"nodeSelector": {POOL: pool}})
    return b.running(app, [f"{pool}-{number}" for number in nodes])


@pytest.fixture
def objects():
    """``web`` needs one small node, and ``db`` has a local volume on each node."""
    objects = [*build_pool("web", [4, 2, 2]), *build_app("web", [1, 2], "500m", "1Gi"), *build_pool("db", [2, 4])]
    for number in range(2):
        objects.append(b.local_pv(f"disk-{number}", f"db-{number}", bound_to=f"data/disk-{number}"))
        objects.append(b.pvc(f"data/disk-{number}", bound_to=f"disk-{number}"))
    return objects


def size(folder, objects, **options):
    return gxsim.size(b.write_list(folder / "cluster.json", b.snapshot(*objects)), **options)


def read_parts(result):
    rows = (row for row in result.idle.rows() if row["percent"])
    return {(row["pool"], row["part"]): (row["nodes"], round(row["cost_per_month"], 2)) for row in rows}


def test_each_condition_keeps_its_nodes(tmp_path, objects):
    result = size(tmp_path, objects)
    assert read_parts(result) == {
        ("db", "pinned"): (2, 438),
        ("web", "removable"): (1, 292),
        ("web", "failover"): (1, 146),
        ("web", "stranded"): (None, 73),
    }
    assert len(result.idle) == 10
    rows = [(row["Cost (USD/month)"], row["In which pools"]) for row in grid_rows(render(result).table)]
    assert rows == [("292", "web"), ("146", "web"), ("438", "db"), ("73", "web")]
    assert_fits_screen(screen(result))


def test_each_reason_names_only_its_own_nodes(tmp_path, objects):
    extra = [*build_pool("db", [2, 4, 8])[2:], b.pod("data/debug", "db-2")]
    rows = size(tmp_path, [*objects, *extra]).idle.rows()
    [why] = [row["why"] for row in rows if (row["pool"], row["part"]) == ("db", "pinned")]
    assert why == "a local volume is on the node (db-0 and db-1); data/debug can run on no other node (db-2)"


@pytest.mark.slow
def test_without_prices_idle_capacity_is_counted_in_nodes(tmp_path):
    nodes = [b.node(f"web-{number}", cpu="8" if number else "4", labels={POOL: "web"}) for number in range(14)]
    result = size(tmp_path, [*nodes, *build_app("web", [0], "500m", "1Gi")])
    assert grid_rows(render(result).second_table)[0]["Size (in nodes)"] == "12.0"


@pytest.mark.slow
def test_the_chart_leads_with_the_pool_that_has_most(tmp_path, objects):
    result = size(tmp_path, objects)
    assert [label.get_text() for label in result.plot().axes[0].get_yticklabels()] == ["web", "db"]


def test_a_shortage_in_one_pool_withholds_the_saving_of_another(tmp_path, objects):
    result = size(tmp_path, [*objects, *build_pool("batch", [4, 4]), *build_app("batch", [0, 1], "3", "2Gi")])
    parts = read_parts(result)
    assert (result.lacks_n_minus_1, ("web", "removable") in parts) == (True, False)
    assert (parts["web", "withheld"], parts["web", "failover"]) == ((1, 292), (1, 146))
    assert parts["batch", "stranded"] == (None, 292)
    assert "shop/batch" in next(row["why"] for row in result.idle.rows() if row["part"] == "withheld" and row["nodes"])


@pytest.mark.parametrize("checkpoints", [2, 40])
def test_the_withheld_nodes_are_exact_between_two_checkpoints(tmp_path, monkeypatch, checkpoints):
    monkeypatch.setattr(node_removal_search, "MAX_CHECKPOINTS", checkpoints)
    web = [*build_pool("web", [4, 2, 2, 2, 2, 2, 2]), *build_app("web", [1, 2], "500m", "1Gi")]
    batch = [*build_pool("batch", [4, 4]), *build_app("batch", [0, 1], "3", "2Gi")]
    parts = read_parts(size(tmp_path, [*web, *batch]))
    assert (parts["web", "withheld"], parts["web", "failover"]) == ((5, 876), (1, 146))


@pytest.mark.slow
def test_a_cluster_that_lacks_nodes_keeps_idle_capacity_off_the_screen(tmp_path, objects):
    batch = [*build_pool("batch", [4, 4]), *build_app("batch", [0, 1], "3", "2Gi")]
    result = size(tmp_path, batch)
    assert (read_parts(result), render(result).table) == ({("batch", "stranded"): (None, 292)}, None)
    assert render(size(tmp_path, [*objects, *batch])).table is None
    assert render(size(tmp_path, objects)).table.name == "idle"


@pytest.mark.slow
def test_a_plan_that_adds_nodes_has_no_idle_table(tmp_path, objects):
    assert "idle" not in size(tmp_path, objects, scale="shop/web=20").tables


@pytest.mark.slow
@pytest.mark.parametrize("has_empty_dir", [True, False])
def test_the_autoscaler_says_why_it_keeps_a_node_that_can_go(tmp_path, has_empty_dir):
    volumes = {"volumes": [{"name": "scratch", "emptyDir": {}}]} if has_empty_dir else {}
    app = b.deployment("shop/web", 3, cpu="100m", memory="128Mi", pod_spec=volumes)
    arguments = ["--nodes=1:5:web"]
    container = b.container(image="registry.k8s.io/autoscaling/cluster-autoscaler:v1.30.0", command=arguments)
    autoscaler = b.deployment("kube-system/cluster-autoscaler", 1, containers=[container])
    pods = [*b.running(app, ["web-0", "web-1", "web-2"]), *b.running(autoscaler, ["web-1"])]
    result = size(tmp_path, [*build_pool("web", [4, 2, 2]), *pods])
    kept = [(row["node"], row["workloads"]) for row in result.scale_down.rows()]
    assert kept == ([("web-0", "shop/web")] if has_empty_dir else [])
    assert ("emptyDir" in screen(result)) == has_empty_dir
