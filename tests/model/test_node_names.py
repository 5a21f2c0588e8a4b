"""Short node names are unique, and every command accepts them."""

import pytest

import gxsim
from gxsim.commands.failures.availability.replay import scenario_for_cut_set
from gxsim.errors import ScenarioError
from gxsim.loader.node_pools.node_sets import find_one_node
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_names import shorten_node_names
from tests.support import builders as b

SHORT = "ip-10-0-1-7"
FULL = f"{SHORT}.ec2.internal"
NAMES = [FULL, "ip-10-0-1-70.ec2.internal", "n1.east.example", "n1.west.example", "db", "db.example", "10.0.0.4"]
NODES = Cluster(nodes=tuple(Node(name=name) for name in NAMES))


def test_each_short_name_leads_back_to_its_node():
    short_names = shorten_node_names(NAMES)
    assert [*short_names.values()] == [SHORT, "ip-10-0-1-70", "n1.east", "n1.west", "db", "db.example", "10.0.0.4"]
    assert [find_one_node(NODES, name).name for name in short_names.values()] == NAMES


def test_a_reserved_name_is_not_used():
    assert shorten_node_names(["web.example.com"], reserved={"web"}) == {"web.example.com": "web.example"}


@pytest.mark.parametrize("text", ["ip-10-0-1", "1-7", "10", ""])
def test_other_parts_of_a_name_are_not_expanded(text):
    with pytest.raises(ScenarioError, match="not found"):
        find_one_node(NODES, text)


@pytest.fixture
def cluster(tmp_path):
    sizes = {FULL: "4", "ip-10-0-1-70.ec2.internal": "8", "n1.east.example": "2", "n1.west.example": "2", "web.a": "2"}
    nodes = [b.node(name, cpu=cpu, memory="16Gi", ready=True) for name, cpu in sizes.items()]
    web = b.running(b.deployment("shop/web", cpu="1", memory="1Gi"), [FULL, "n1.east.example"])
    return b.write_list(tmp_path / "cluster.json", b.snapshot(*nodes, *web))


QUESTIONS = {
    "lose": lambda cluster, name: gxsim.lose(cluster, name, advise=False).pods,
    "lose node/": lambda cluster, name: gxsim.lose(cluster, f"node/{name}", advise=False).pods,
    "lose --with": lambda cluster, name: gxsim.lose(cluster, FULL, changes=[f"node={name}"], advise=False).pods,
    "drain": lambda cluster, name: gxsim.drain(cluster, name, advise=False).pods,
    "explain": lambda cluster, name: gxsim.explain(cluster, "shop/web", name).nodes,
    "--remove-node": lambda cluster, name: gxsim.whatif(cluster, remove_node=name).after.nodes(),
    "--add-node": lambda cluster, name: gxsim.whatif(cluster, add_node=name).after.nodes(),
    "like=": lambda cluster, name: gxsim.whatif(cluster, add_node=f"like={name}").after.nodes(),
    "--buy": lambda cluster, name: gxsim.headroom(cluster, workload="shop/web", buy=[f"like={name}"]).shapes,
}


@pytest.mark.slow_variations
@pytest.mark.parametrize("command", QUESTIONS)
def test_a_command_takes_a_unique_short_name_and_lists_the_candidates_of_another(cluster, command):
    ask = QUESTIONS[command]
    assert list(ask(cluster, SHORT).rows()) == list(ask(cluster, FULL).rows())
    with pytest.raises(ScenarioError, match=r"n1\.east\.example or (node/)?n1\.west\.example"):
        ask(cluster, "n1")


@pytest.mark.slow
def test_a_forecast_retires_a_node_by_its_short_name(cluster):
    result = gxsim.forecast(cluster, start="2027-01-01", growth="1%/month", remove_node=f"{SHORT}@2027-03")
    assert [("remove_node", FULL)] in [step.changes for step in result.plan.steps]


@pytest.mark.slow
def test_size_copies_a_node_by_its_short_name(cluster):
    result = gxsim.size(cluster, shapes=[SHORT], scale="shop/web=30")
    assert f"like={FULL}" in str([list(table.rows()) for table in result.tables.values()])


@pytest.mark.parametrize("shape", [SHORT, f"like={SHORT}", "like=ip-*-7"])
def test_a_node_shape_copies_the_node_that_the_resolver_finds(cluster, shape):
    nodes = gxsim.load(cluster, node_shapes=[shape]).cluster.nodes
    assert sorted(node.allocatable["cpu"] for node in nodes) == [2000, 2000, 2000, 4000, 4000, 8000]


def test_a_node_shape_copies_only_one_node(cluster):
    with pytest.raises(ScenarioError, match="matches 2 nodes; name one"):
        gxsim.load(cluster, node_shapes=["like=ip-*"])


@pytest.mark.parametrize("name", [SHORT, "ip-*-7"])
def test_a_cut_set_takes_a_short_name_or_a_pattern(cluster, name):
    scenario = scenario_for_cut_set(gxsim.load(cluster), f"node {name}")
    assert scenario["spec"]["faults"][0]["selector"] == {"nodes": [FULL]}


def test_the_exact_name_of_a_workload_precedes_a_short_node_name(cluster):
    assert [target.kind for target in gxsim.lose(cluster, "web", advise=False).targets] == ["Deployment"]


def test_a_copy_does_not_pass_for_its_original():
    copy = f"{FULL}-twin-1"
    assert shorten_node_names([copy]) == {copy: copy}
    assert shorten_node_names([FULL, copy]) == {FULL: SHORT, copy: copy}


@pytest.mark.slow
def test_a_node_is_replaced_by_its_short_name(cluster):
    names = gxsim.whatif(cluster, add_node=f"like={SHORT}", remove_node=SHORT).after.state.node_index
    assert [name for name in names if name.startswith(f"{SHORT}.")] == [f"{FULL}-twin-1"]
