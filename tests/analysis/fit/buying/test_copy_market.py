"""A fix that needs one node names the same one, whether or not it has searched for further steps."""

import pytest

import gxsim
from gxsim.analysis.capacity.pending_findings import describe_copies
from gxsim.analysis.fit.buying.copy_market import CopyMarket
from gxsim.analysis.fixes.advice.plan_nodes import find_relief_nodes
from gxsim.analysis.fixes.advice.trial import Trial
from gxsim.analysis.fixes.remediation.causes import Unschedulable
from gxsim.analysis.fixes.remediation.propose import propose_fix
from gxsim.analysis.fixes.remediation.unblock import Unblocker
from gxsim.model.k8s.fit_error import FitError
from tests.support import builders as b

CONTROL_PLANE = {"node-role.kubernetes.io/control-plane": "true"}
UNEVEN_ZONES = [b.node("a1", zone="a"), b.node("a2", zone="a"), b.node("b1", zone="b")]
SIZES = [b.node("large", cpu="8", memory="32Gi"), b.node("medium", memory="16Gi"), b.node("small", cpu="2")]


def buy_one(nodes):
    state = gxsim.place(nodes).state
    return CopyMarket(state, state.nodes).buy_one()


@pytest.mark.parametrize(
    ("nodes", "like"),
    [
        pytest.param(SIZES, "small", id="the smallest shape"),
        pytest.param(UNEVEN_ZONES, "b1", id="the zone with the fewest nodes"),
        pytest.param([b.node("a", memory="9Gi", control_plane=True), b.node("b")], "b", id="a worker"),
    ],
)
def test_one_node(nodes, like):
    assert buy_one(nodes).name == like


def test_copies_of_one_shape_are_named_after_a_worker():
    state = gxsim.place([b.node("cp", zone="a", labels=CONTROL_PLANE), b.node("worker", zone="b")]).state
    assert describe_copies(state.nodes, state).startswith("2 nodes like worker ")


def test_nothing_is_bought_without_a_node_to_copy():
    assert CopyMarket(gxsim.place(SIZES).state, []).buy_one() is None


def test_the_first_step_names_the_node_that_the_search_buys():
    placed = gxsim.place([*UNEVEN_ZONES, b.deployment("shop/web", 4, cpu="3")])
    state, case = placed.state, placed.case
    [pod] = state.pending_pods()
    first_step = propose_fix(Unschedulable.of_pod(state, pod, FitError(0), range(3)), state, case.model)
    searched = Unblocker(state, case.model, case.profile).propose_for_pending([pod])
    assert first_step.like == searched.like == "b1"


def test_a_relief_node_copies_only_nodes_that_the_workload_uses():
    web = b.running(b.deployment("shop/web", 2, cpu="100m"), ["large", "medium"])
    trial = Trial(gxsim.load(b.snapshot(*SIZES, *web)), ())
    assert (find_relief_nodes(trial, ["shop/web"]), find_relief_nodes(trial, [])) == (["medium"], [])


@pytest.mark.parametrize(
    ("crowded", "likes"), [({"small", "large"}, ["large", "small"]), ({"launched-in-the-run"}, ["medium"])]
)
def test_each_node_that_runs_out_of_memory_gets_a_twin(crowded, likes):
    web = b.running(b.deployment("shop/web", 2, cpu="100m"), ["large", "medium"])
    trial = Trial(gxsim.load(b.snapshot(*SIZES, *web)), ())
    assert find_relief_nodes(trial, ["shop/web"], crowded) == likes


def test_a_rare_shape_is_copied_only_if_no_common_one_will_do(monkeypatch):
    monkeypatch.setattr("gxsim.analysis.fit.buying.offers.MAX_EXISTING_SHAPES", 1)
    state = gxsim.place([b.node("common-0", cpu="8"), b.node("common-1", cpu="8"), b.node("rare", cpu="2")]).state
    assert CopyMarket(state, state.nodes).buy_one().name == "common-0"
    assert CopyMarket(state, state.nodes[2:]).buy_one().name == "rare"


@pytest.mark.parametrize(
    ("others", "likes"), [([], {"cp", "small"}), ([b.node("large", cpu="8", zone="a")], {"small"})]
)
def test_workers_spread_to_a_control_plane_node_only_in_a_zone_without_workers(others, likes):
    vip = b.workload("DaemonSet", "kube-system/vip", pod_spec={"nodeSelector": CONTROL_PLANE})
    state = gxsim.place([b.node("cp", zone="a", labels=CONTROL_PLANE), b.node("small", zone="b"), *others, vip]).state
    market = CopyMarket(state, state.nodes).market
    offered = [offer.like for offer in market.offers]
    assert {offered[offer] for offer in market.find_same_shape(offered.index("small"))} == likes
