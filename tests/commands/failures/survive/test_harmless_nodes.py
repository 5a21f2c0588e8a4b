"""The nodes that ``survive`` calls safe."""

from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.outage.damage import EvaluationMethod
from gxsim.analysis.outage.effects import Effect
from tests.support.answers import screen
from tests.support.builders import deployment, node, running, service, snapshot
from tests.support.cases import datastores

pytestmark = pytest.mark.slow

NODES = [node(name, cpu=cpu, ready=True, version="v1.33.0") for name, cpu in zip("abcd", "4268", strict=True)]
ADD_ON = running(deployment("kube-system/agent"), "ab")  # without it, the export is taken to be partial


def survive(*objects, **options):
    return gxsim.survive(gxsim.load(snapshot(*NODES, *objects)), advise=False, score=False, **options)


def lone_replicas(nodes):
    objects = []
    for name in nodes:
        objects += [*running(deployment(f"shop/app-{name}", cpu="1"), name), service(f"shop/app-{name}")]
    return objects


@pytest.fixture(scope="module")
def result():
    return survive(*ADD_ON, *lone_replicas("ab"))


def test_the_nodes_whose_failure_does_no_harm_are_named(result):
    assert result.harmless_nodes == ["c", "d"]
    assert "No harm at all if one of these nodes fails: c, d." in screen(result)


def test_a_node_whose_pod_fits_nowhere_else_is_not_safe():
    large = running(deployment("shop/large", cpu="5"), "cd")
    assert survive(*ADD_ON, *lone_replicas("ab"), *large, service("shop/large")).harmless_nodes == []


def test_the_screen_says_if_every_node_failure_is_an_outage():
    assert "All 4 nodes are single points of failure." in screen(survive(*ADD_ON, *lone_replicas("abcd")))


@pytest.mark.parametrize("method", [EvaluationMethod.INCONCLUSIVE, EvaluationMethod.SCREENED])
def test_a_node_that_was_not_simulated_is_not_safe(result, method):
    damages = [replace(damage, method=method) if damage.label == "c" else damage for damage in result.damages]
    assert replace(result, damages=tuple(damages)).harmless_nodes == ["d"]


def test_a_node_is_not_safe_if_another_scheduling_order_may_do_harm(result):
    assert replace(result, uncompared=("c",)).harmless_nodes == ["d"]
    assert replace(result, at_risk={"d": ("shop/app-a",)}).harmless_nodes == ["c"]


def test_no_node_is_safe_if_only_a_part_of_the_cluster_is_judged():
    assert survive(*lone_replicas("ab")).harmless_nodes == []
    assert survive(*ADD_ON, *lone_replicas("ab"), namespace="shop").harmless_nodes == []


@pytest.mark.parametrize("is_undecided", [True, False])
def test_a_node_is_not_safe_if_its_datastore_may_not_fail_over(result, is_undecided, tmp_path):
    store = datastores.sentinel()
    if is_undecided:
        store = [obj for obj in store if obj["kind"] not in ("ConfigMap", "Secret")]
    impacts = gxsim.lose(datastores.load(tmp_path, store), "a", advise=False).impacts
    failovers = tuple(impact for impact in impacts if impact.effect is Effect.FAILS_OVER)
    assert failovers
    damages = [replace(damage, impacts=failovers) if damage.label == "c" else damage for damage in result.damages]
    assert ("c" in replace(result, damages=tuple(damages)).harmless_nodes) != is_undecided
