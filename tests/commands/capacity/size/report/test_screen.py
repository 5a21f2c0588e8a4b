"""The report of size."""

import pytest

import gxsim
from gxsim.commands.report.render import render
from tests.support import builders
from tests.support.answers import assert_fits_screen, screen, unwrapped
from tests.support.cases.capacity import (
    FOUR,
    constrained_deployment,
    write_apps,
)
from tests.support.cases.load import web
from tests.support.cases.real_clusters import REAL_CLUSTERS, load_real_cluster

UNEQUAL_NODES = [builders.node("a", cpu="4"), builders.node("b", cpu="2")]


def cluster(folder, replicas, *objects, nodes=3):
    """Return nodes of 4 CPUs with replicas of 1 CPU."""
    return gxsim.load(write_apps(folder, constrained_deployment("web", replicas, 1), *objects), f"{FOUR},count={nodes}")


@pytest.mark.slow
@pytest.mark.parametrize("name", REAL_CLUSTERS)
def test_default_output_fits_one_screen(name):
    assert_fits_screen(screen(gxsim.size(load_real_cluster(name))))


@pytest.mark.slow
@pytest.mark.parametrize(("usage", "is_overloaded"), [("500m", False), ("1500m", True)])
def test_new_nodes_must_carry_the_usage_after_a_failure(usage, is_overloaded):
    web = builders.workload("Deployment", "shop/web", 6, containers=[builders.container(cpu="1", memory="1Gi")])
    model = builders.document("Model", usage=[{"namespace": "shop", "workload": "web", "cpu": usage, "memory": "1Gi"}])
    result = gxsim.size([web, model], "cpu=4,memory=16Gi", survive="node")
    assert result.mixes.columns["nodes"][0] == 3  # two survivors have 8 CPUs, for 3 or 9 that are used
    assert (result.overload is not None) == is_overloaded


@pytest.mark.slow
def test_nodes_that_are_too_small_lead_the_other_effects_of_a_plan():
    answer = render(gxsim.size("gx", "cpu=8,memory=32Gi", new_nodes=True, survive="node"))
    assert answer.headline.startswith("On the planned nodes, a node failure overloads")
    assert "(assumed usage)." in answer.headline
    assert "goes down until repair" in unwrapped(screen(answer))
    assert "Raise the CPU requests of" in screen(answer)


def test_copies_of_one_type_in_two_pools_are_named_after_their_originals():
    objects = []
    for pool, replicas in (("a", 3), ("b", 5)):
        labels = {"pool": pool, "node.kubernetes.io/instance-type": "m6i.large"}
        objects.append(builders.node(f"{pool}1", cpu="2", labels=labels))
        objects.append(
            builders.deployment(f"shop/{pool}", replicas, cpu="1", pod_spec={"nodeSelector": {"pool": pool}})
        )
    mixes = gxsim.size(objects).mixes
    assert set(mixes.columns["shape"]) == {"like a1", "like b1"}


@pytest.mark.parametrize(("allowed_pods", "has_bound"), [("2", True), ("1", False)])
def test_rejected_pods_take_the_headline_from_the_lower_bound(allowed_pods, has_bound):
    unknown_pods = builders.resource("Widget", "shop/widget", "example.com/v1", spec={"replicas": 2})
    quota = builders.resource("ResourceQuota", "shop/pods", spec={"hard": {"pods": allowed_pods}})
    result = gxsim.size([*UNEQUAL_NODES, builders.deployment("shop/web", 2, cpu="500m"), unknown_pods, quota])
    assert result.beginning.has_uncounted_demand
    assert bool(render(result).bound) is has_bound


@pytest.mark.parametrize(("change", "is_full"), [({"load": "10x"}, False), ({"scale": "web=8"}, True)])
def test_a_cluster_that_needs_nodes_only_for_more_load_is_not_full(change, is_full):
    objects = [*builders.snapshot(*UNEQUAL_NODES), *web(600, on=["a", "b"])]
    result = gxsim.size(objects, FOUR, survive="node=0", **change)
    assert result.needs_nodes
    assert (render(result).status_word == "FULL") is is_full
