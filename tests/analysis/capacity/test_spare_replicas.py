"""Which nodes of ``size`` and ``forecast`` only restart a replica whose peers keep serving."""

import pytest

import gxsim
from gxsim.analysis.capacity.spare_replicas import RedundancySaving, SpareReplicas
from gxsim.analysis.fit.checker import find_shortage_after
from gxsim.report.capacity.problems import describe_redundancy_saving
from tests.support import builders as b
from tests.support.unequal import zonal_store

ZONES = [b.node("a", cpu="4", zone="a"), b.node("b", cpu="6", zone="b"), b.node("c", cpu="8", zone="c")]
NODES = [b.node("a", cpu="4"), b.node("b", cpu="4"), b.node("c", cpu="5")]


def app(name, on, cpu, **options):
    return b.running(b.deployment(f"shop/{name}", cpu=cpu, **options), on)


def size(objects, **options):
    sizing = gxsim.size(objects, survive="node", **options)
    return sizing.added_nodes, sizing.redundancy_saving


def test_nodes_for_replicas_in_two_zones_are_spare():
    assert size([*ZONES, *zonal_store("ab")]) == (2, RedundancySaving(("data/store",), 2, 0))


def test_the_node_for_a_single_replica_is_needed():
    assert size([*ZONES, *zonal_store("a")]) == (1, None)


@pytest.mark.parametrize("zone", "ab")
def test_the_smaller_count_keeps_the_node_of_a_single_replica(zone):
    single = b.deployment("shop/db", 1, cpu="1", pod_spec={"nodeSelector": {b.ZONE: zone}})
    assert size([*ZONES, *zonal_store("ab"), single]) == (2, RedundancySaving(("data/store",), 2, 1))


def test_a_replica_that_has_a_service_of_its_own_is_needed():
    primary = b.service("data/primary", selector={"statefulset.kubernetes.io/pod-name": "store-0"})
    assert size([*ZONES, *zonal_store("ab"), primary]) == (2, RedundancySaving(("data/store",), 2, 1))


@pytest.mark.parametrize(("members", "is_spare"), [("abc", True), ("ab", False)])
def test_a_member_is_spare_only_if_the_others_keep_their_quorum(members, is_spare):
    member = b.container(cpu="1") | {"image": "quay.io/coreos/etcd:v3.5.9", "ports": [{"containerPort": 2380}]}
    apart = {"affinity": b.anti_affinity("etcd")}
    etcd = b.stateful_set("data/etcd", len(members), containers=[member], pod_spec=apart)
    expected = RedundancySaving(("data/etcd",), 1, 0) if is_spare else None
    assert size([*NODES[: len(members)], etcd]) == (1, expected)


def test_a_replica_that_fits_nowhere_is_spare_unless_an_hpa_wants_it():
    objects = [*NODES, *app("web", "abc", "3")]
    assert size(b.snapshot(*objects)) == (1, RedundancySaving(("shop/web",), 1, 0))
    assert size(b.snapshot(*objects, b.hpa("shop/web", 5))) == (1, None)


@pytest.mark.parametrize("single", ["api", "worker"])
def test_a_node_is_needed_if_a_spare_replica_may_take_the_place_of_a_single_one(single):
    objects = b.snapshot(*NODES, *app("web", "abc", "2"), *app(single, "a", "2"), *app("cache", "b", "1"))
    assert size(objects) == (1, None)


def test_a_plan_for_a_load_has_no_spare_replicas():
    usage = {"namespace": "data", "workload": "store", "cpu": "100m", "memory": "100Mi"}
    model = {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "metadata": {"name": "m"}, "spec": {"usage": [usage]}}
    assert size([*ZONES, *zonal_store("ab"), model], load="1.1x") == (2, None)


@pytest.mark.parametrize(
    ("zones", "nodes", "expected"), [("ab", 2, RedundancySaving(("data/store",), 2, 0)), ("a", 1, None)]
)
def test_forecast_keeps_its_count_and_gives_the_smaller_one(zones, nodes, expected):
    objects = [*ZONES, *zonal_store(zones), b.deployment("shop/web", 2, cpu="100m")]
    demand = gxsim.forecast(objects, growth="shop=5%/month", horizon_days=62).capacity.demand
    assert (demand.plan.budget.nodes, demand.redundancy_saving) == (nodes, expected)


@pytest.mark.parametrize(
    ("objects", "may_excuse"),
    [
        (app("web", "abc", "3"), True),
        ([*app("web", "abc", "3"), b.hpa("shop/web", 5)], False),
        ([*app("web", "ab", "3"), *app("db", "c", "3")], False),
    ],
)
def test_only_replicas_with_peers_may_be_excused(objects, may_excuse):
    placed = gxsim.place(b.snapshot(*NODES, *objects))
    state = placed.state
    shortage = find_shortage_after(state, placed.case.profile, (state.node_index["c"],), "")
    spares = SpareReplicas(state, placed.case.model)
    assert spares.may_excuse(shortage) == may_excuse == (not spares.excuse(state, shortage)[0].pods)


def test_the_sentence_counts_the_optional_nodes():
    assert "2 of 3 new nodes" in describe_redundancy_saving(RedundancySaving(("data/store",), 3, 1))
