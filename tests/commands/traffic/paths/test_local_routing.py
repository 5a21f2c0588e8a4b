"""``paths`` proposes externalTrafficPolicy: Local only where it is faster and fails no more requests."""

from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.report.render import render
from tests.support.answers import assert_fits_screen, assert_transcript, grid_rows, screen
from tests.support.small_world import network, path, small_world

pytestmark = pytest.mark.slow
CROSSING_S = 0.15  # a round trip between the two regions
EDGE = {"name": "proxy", "nodes": ["one", "two"], "source": "chosen"}


def exposed_world(folder, service_type="NodePort", **model):
    """Return two regions whose users call `front`, which has a pod in each."""
    defaults = {"network": network(), "paths": [path("page", ["proxy", "default/front"])]}
    case = small_world(folder, **defaults | model)
    services = tuple(replace(service, type=service_type) for service in case.cluster.services)
    return replace(case, cluster=replace(case.cluster, services=services))


def test_local_routing_saves_the_round_trip_to_the_other_region(request, tmp_path):
    result = gxsim.paths(exposed_world(tmp_path))
    for trial in result.tables["local_routing"].rows():
        assert trial["p99_s"] > CROSSING_S > 3 * trial["local_p99_s"]
    (service,) = result.tables["local_services"].rows()
    assert (service["service"], service["min_pods"], service["health_checked"]) == ("default/front", 1, False)
    assert result.verdict is Verdict.OK
    assert_transcript(request, "paths_local_routing", screen(render(result)))


def test_a_load_balancer_with_health_checks_lowers_the_risk(tmp_path):
    result = gxsim.paths(exposed_world(tmp_path, edges=[EDGE | {"healthCheck": {}}]))
    assert result.tables["local_services"].columns["health_checked"] == [True]


def test_a_service_with_pods_on_one_node_keeps_its_policy(tmp_path):
    paths = [path(name, ["proxy", f"default/{name}"], share=0.5) for name in ("front", "back")]
    result = gxsim.paths(exposed_world(tmp_path, paths=paths))
    assert result.tables["local_services"].columns["service"] == ["default/front"]


def test_nothing_is_proposed_if_an_entry_node_has_no_pod(tmp_path):
    case = exposed_world(tmp_path)
    one, two = case.cluster.nodes
    third = replace(two, name="three", labels={**two.labels, "kubernetes.io/hostname": "three"}, unschedulable=True)
    visitors = replace(case.model.populations[1], name="visitors", edge="three", rate=1.0)
    edge = replace(case.model.edges[0], nodes=("one", "two", "three"))
    model = replace(case.model, edges=(edge,), populations=(*case.model.populations, visitors))
    result = gxsim.paths(replace(case, model=model, cluster=replace(case.cluster, nodes=(one, two, third))))
    assert result.verdict is Verdict.OK
    assert "local_routing" not in result.tables


def test_nothing_is_proposed_if_it_overloads_a_pod(tmp_path):
    case = exposed_world(tmp_path)
    east, west = case.model.populations
    front = replace(case.model.stations[1], service_time_s=0.011, servers=1)
    populations = (replace(east, rate=95.0), replace(west, rate=5.0))
    model = replace(case.model, populations=populations, stations=(case.model.stations[0], front))
    assert "local_routing" not in gxsim.paths(replace(case, model=model)).tables


@pytest.mark.parametrize("options", [{"network": network("links")}, {"service_type": "ClusterIP"}])
def test_regions_are_shown_even_if_local_routing_is_no_gain_or_no_option(options, tmp_path):
    result = gxsim.paths(exposed_world(tmp_path, **options))
    assert "local_routing" not in result.tables
    assert {users["Users"] for users in grid_rows(render(result).table)} == {"easterners", "westerners"}


def test_regions_are_compared_without_a_service_time_of_the_edge(tmp_path):
    stations = [{"step": "default/*", "serviceTime": "5ms", "servers": 4, "source": "chosen"}]
    result = gxsim.paths(exposed_world(tmp_path, stations=stations))
    assert result.assumed_steps == ["proxy"]
    assert "local_routing" in result.tables


def test_no_advise_skips_the_trial(tmp_path):
    assert "local_routing" not in gxsim.paths(exposed_world(tmp_path), advise=False).tables


def test_a_trial_that_is_not_asked_for_is_offered(tmp_path):
    result = gxsim.paths(exposed_world(tmp_path), local_routing=False)
    assert "local_routing" not in result.tables
    assert "--advise" in screen(result)
    assert not gxsim.paths(exposed_world(tmp_path, "ClusterIP"), local_routing=False).has_untried_routing


@pytest.fixture(scope="module")
def gx():
    case = gxsim.load("gx")
    return replace(case, scenario=replace(case.scenario, horizon_s=500.0))


def test_nothing_is_proposed_if_a_pod_runs_out_of_cpu(gx):
    """Three pods use 70% of their limits, so the one in Asia would need 105% for half of the requests."""
    result = gxsim.paths(gx)
    assert "local_routing" not in result.tables
    assert result.local_overload.rate == pytest.approx(200 / 1.05, rel=0.01)
    assert result.assumption.assignment.startswith("populations[")
    assert result.assumed_bottleneck_usage.assignment.startswith("usage[")
    assert "Local would overload" in screen(result)
    assert "--load 0.5x" in screen(result)


def test_with_ample_cpu_asia_wins_and_the_americas_lose(gx):
    result = gxsim.paths(replace(gx, model=replace(gx.model, usage=())))
    reads = {row["population"]: row for row in result.tables["local_routing"].rows() if row["path"] == "identity"}
    assert (reads["asia"]["p50_s"], reads["asia"]["local_p50_s"]) == pytest.approx((0.455, 0.009), rel=0.05)
    assert (reads["americas"]["p50_s"], reads["americas"]["local_p50_s"]) == pytest.approx((0.412, 0.471), rel=0.05)
    assert len(result.tables["planned_paths"]) == 0
    assert result.verdict is Verdict.OK
    assert_fits_screen(screen(render(result)))
