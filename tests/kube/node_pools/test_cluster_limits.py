"""cluster-autoscaler's limits on the whole cluster, in its simulation and in plans."""

import pytest

import gxsim
from gxsim.analysis.fit.placement.place import place_case
from gxsim.kube.node_pools.capacity import ClusterTotals
from gxsim.kube.node_pools.scale_up import plan_scale_up
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import RefusalCause
from tests.support.builders import node, pod, snapshot, write_list
from tests.support.node_pools import app, autoscaler, autoscaler_status, eks_node

GIB = 2**30


@pytest.fixture
def load(tmp_path):
    """Load 10 cores and 36Gi: two nodes of an autoscaled group, and a small one outside it."""

    def load_case(flag, *objects, busy="ab"):
        nodes = [eks_node("a"), eks_node("b"), node("fixed", cpu="2", memory="4Gi", with_capacity=True, ready=True)]
        scaler = autoscaler("cluster-autoscaler", "cluster-autoscaler:v1.33.0", ["fixed"], flag)
        cluster = [*snapshot(*nodes, autoscaler_status(workers=(0, 2, 9)), *objects), *app("web", busy), *scaler]
        return gxsim.load(write_list(tmp_path / "cluster.json", cluster))

    return load_case


@pytest.mark.parametrize(
    ("flag", "added", "limit"),
    [
        ("--cores-total=0:17", 1, ("cpu", 17_000)),
        ("--cores-total=0:18", 2, ("cpu", 18_000)),
        ("--memory-total=0:52", 1, ("memory", 52 * GIB)),
        ("--memory-total=0:0", 0, ("memory", 0)),
        ("--max-nodes-total=5", 2, ("nodes", 5)),
    ],
)
def test_scale_up_stops_before_a_maximum_is_exceeded(load, flag, added, limit):
    case = load(flag, *(pod(f"shop/p{number}", cpu="3") for number in range(3)))
    plan = plan_scale_up(place_case(case).state)
    assert len(plan.nodes) == added
    assert {(refusal.cause, refusal.limit) for (refusal,) in plan.refusals.values()} == {
        (RefusalCause.AT_CLUSTER_LIMIT, limit)
    }


def test_totals_count_whole_cores_of_capacity_and_no_virtual_kubelet():
    nodes = [
        Node(name="a", allocatable={"cpu": 6500, "memory": 7 * GIB}, capacity={"cpu": 8000, "memory": 8 * GIB}),
        Node(name="b", allocatable={"cpu": 3920, "memory": GIB}),
        Node(name="c", allocatable={"cpu": 10**7, "memory": 4000 * GIB}, labels={"type": "virtual-kubelet"}),
    ]
    assert ClusterTotals(nodes).total == {"nodes": 3, "cpu": 12_000, "memory": 9 * GIB}


@pytest.mark.parametrize("value", ["16", "8:4", "0:1.5", "-1:4"])
def test_an_invalid_range_is_reported(load, value):
    assert any(note.subject.startswith("--cores-total of") for note in load(f"--cores-total={value}").notes)


@pytest.mark.slow
@pytest.mark.parametrize(("flag", "removed"), [("--cores-total=6:99", 1), ("--memory-total=21:99", 0)])
def test_scale_down_keeps_the_minimum(load, flag, removed):
    rows = gxsim.whatif(load(flag, busy="a")).scale_down.rows()
    assert [row["causes"] for row in rows if row["node"] == "b"] == ["" if removed else "at-cluster-minimum"]


@pytest.mark.slow
def test_size_names_the_maximum_that_a_plan_exceeds(load):
    case = load("--memory-total=0:68")
    within, beyond = (gxsim.size(case, scale=f"web={replicas}") for replicas in (4, 5))
    assert (within.passed, beyond.passed) == (True, False)
    assert [*beyond.pool_limits.rows()] == [
        {"pool": "workers", "resource": "cluster-memory", "limit": 68 * GIB, "needed": 84 * GIB, "nodes": 3}
    ]


@pytest.mark.slow
def test_size_names_the_minimum_that_a_removal_violates(load):
    rows = gxsim.size(load("--cores-total=14:99", eks_node("c"), busy="a")).pool_limits.rows()
    assert [(row["resource"], row["limit"], row["needed"]) for row in rows] == [("cluster-cpu", 14_000, 8000)]


@pytest.mark.slow
def test_forecast_dates_the_raise_of_cores_like_that_of_the_same_number_of_nodes(load):
    def list_raises(flag):
        plan = gxsim.forecast(load(flag), growth="10%/month", horizon_days=366).plan
        return [(step.subject, step.month) for step in plan.steps if step.kind == "pool-limit"]

    (subject, month), *_ = list_raises("--cores-total=0:22")
    assert subject == "cluster-cpu"
    assert list_raises("--max-nodes-total=6")[0] == ("cluster-nodes", month)
