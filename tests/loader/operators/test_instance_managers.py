"""A node that is added to a cluster with Longhorn gives a share of its CPU to an instance manager."""

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fit.buying.trial_nodes import add_copies
from gxsim.analysis.fit.displaced_pods import can_be_emptied
from gxsim.commands.capacity.headroom.shapes import SMALLEST
from gxsim.kube.state import CPU
from tests.support import builders as b
from tests.support import node_pools as pools
from tests.support.cases.operator_clusters import LONGHORN, csi_volume, longhorn, longhorn_replicas


@pytest.fixture
def cluster(tmp_path):
    manager, pdb = longhorn("a")
    manager["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "480m"}}
    nodes = [b.node("a", cpu="4", ready=True), b.node("b", cpu="8", ready=True)]
    nodes.append(b.node("gpu", ready=True) | {"spec": {"taints": [{"key": "gpu", "effect": "NoSchedule"}]}})
    return b.write_list(tmp_path / "cluster.json", b.snapshot(*nodes, manager, pdb))


@pytest.mark.parametrize(
    ("shape", "cpu_milli"),
    [("like=b", 960), ("cpu=16,memory=8Gi", 1920), ("like=gpu", 0)],
)
def test_an_added_node_gets_the_same_share(cluster, shape, cpu_milli):
    state = SimulationStart(gxsim.load(cluster, node_shapes=[shape])).state
    assert sorted(state.requested[:, CPU].tolist()) == sorted([480, 0, 0, cpu_milli])


def test_a_node_that_a_plan_tries_gets_one_too(cluster):
    start = SimulationStart(gxsim.load(cluster))
    [row] = add_copies(start.state, [start.state.nodes[1]], start.case.profile)
    assert start.state.requested[row, CPU] == 960


@pytest.mark.slow
def test_whatif_counts_it_and_finds_no_fault_in_it(cluster):
    result = gxsim.whatif(cluster, add_node=["like=b"])
    assert set(result.tables["findings"].columns["rule"]) == {"capacity"}


@pytest.mark.slow
def test_a_node_that_an_autoscaler_launches_gets_one(tmp_path):
    manager, pdb = longhorn(["n1"])
    manager["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "480m"}}
    nodes = [pools.karpenter_node("n1"), pools.karpenter_node("n2"), pools.node_pool()]
    web = pools.app("web", ["n1", "n2"], replicas=2)
    path = b.write_list(tmp_path / "cluster.json", [*b.snapshot(*nodes, manager, pdb), *web])
    state = gxsim.lose(path, "n2", advise=False).health.timeline.state
    [node] = state.nodes[2:]
    assert state.requested[2, CPU] == 3000 + round(0.12 * node.allocatable["cpu"])


def test_the_smallest_node_has_the_share_of_its_own_size(tmp_path, cluster):
    podspec = b.write_list(tmp_path / "pod.json", [b.pod("shop/new", cpu="2", memory="1Gi")])
    shapes = gxsim.headroom(cluster, podspec=podspec).shapes.rows()
    [smallest] = [shape for shape in shapes if shape["like"] == SMALLEST]
    assert (smallest["cpu_milli"], smallest["more"]) == (2300, 1)  # 12% of it leaves 2024m


@pytest.mark.parametrize(("copies_on", "staying"), [("a", "a"), ("ab", "ab"), ("", "abc")])
def test_it_keeps_only_a_node_that_may_hold_replicas(tmp_path, copies_on, staying):
    nodes = [b.node(name, cpu=cpu, ready=True) for name, cpu in zip("abc", "482", strict=True)]
    volume = [*csi_volume("shop/files", LONGHORN), *longhorn_replicas("pv-files", copies_on)]
    path = b.write_list(tmp_path / "cluster.json", b.snapshot(*nodes, *longhorn(), *volume))
    state = SimulationStart(gxsim.load(path)).state
    assert [name for name in "abc" if not can_be_emptied(state, state.node_index[name])] == list(staying)
