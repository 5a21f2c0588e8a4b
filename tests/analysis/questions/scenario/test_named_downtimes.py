"""A Scenario's ``unavailable`` takes the patterns of a Suite, and agrees with ``lose`` on what they measure."""

import pytest

import gxsim
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.questions.scenario.expectations import observe
from gxsim.analysis.questions.scenario.simulate import LazyRun
from gxsim.errors import ScenarioError
from tests.support import builders as b
from tests.support.cases.connection_errors import NODES, as_input, chain, tier, users_model
from tests.support.cases.effects import EFFECT_CASES
from tests.support.cases.effects import NODES as EFFECT_NODES
from tests.support.loading import scenario_case
from tests.support.small_runs import stop

HEARTBEAT_MARGIN_S = 15  # targets assume the slowest detection, and a Scenario measures its own run


def scenario(*expect, faults=None, **spec):
    faults = faults or [stop("1m", "20m", nodes=["a"])]
    return b.document("Scenario", "test", **{"horizon": "30m", "faults": faults, "expect": list(expect)} | spec)


def measure(objects, *patterns, **spec):
    expect = [f"unavailable({pattern}) < 1s" for pattern in patterns]
    result = gxsim.simulate(as_input([*objects, scenario(*expect, **spec)]))
    return {verdict.expectation.argument: verdict.observed for verdict in result.verdicts}


def ingress(host, service):
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": service, "port": {"number": 80}}}}
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "Ingress",
        "metadata": {"name": service, "namespace": "shop"},
        "spec": {"rules": [{"host": host, "http": {"paths": [path]}}]},
    }


def shop():
    """Return a cluster in which node a has the only pod of cart, and of a worker without a Service."""
    worker = b.running(b.workload("Deployment", "jobs/worker", 1), ["a"])
    return [*NODES, *tier("cart", "a"), *tier("search", "b"), *worker, ingress("shop.example.com", "cart")]


def with_users():
    return [*NODES, *tier("web", "bc"), users_model(["shop/web"], ttl="10m")]


def test_applications_hosts_and_workloads_have_the_downtime_of_their_pods():
    downtimes_s = measure(shop(), "shop/cart", "app:cart", "app:shop/*", "*.example.com", "jobs/worker", "app:search")
    assert downtimes_s.pop("app:search") == 0
    assert downtimes_s["shop/cart"] > 40
    assert downtimes_s == pytest.approx(dict.fromkeys(downtimes_s, downtimes_s["shop/cart"]), abs=10)


def test_patterns_that_match_a_service_count_only_outages_of_services():
    downtimes_s = measure(chain(), "*", "shop/front", "app:front")
    assert (downtimes_s["*"], downtimes_s["shop/front"]) == (0, 0)
    assert 55 - HEARTBEAT_MARGIN_S <= downtimes_s["app:front"] <= 55


def test_the_table_is_built_only_if_an_expectation_reads_it():
    assert "named_downtimes" not in gxsim.simulate(as_input([*shop(), scenario("unavailable(*) < 1s")])).tables


@pytest.mark.slow
def test_users_are_down_for_as_long_as_lose_judges():
    downtimes_s = measure(with_users(), "users:at-a", "users:at-b", "users:all")
    judged = gxsim.lose(as_input(with_users()), "a", advise=False, max_downtime="1s").tables["applications"]
    judged_s = {row["application"]: row["downtime_s"] for row in judged.rows()}
    assert downtimes_s["users:at-a"] > 500  # nine tenths of the caches have to expire
    assert downtimes_s["users:at-a"] == pytest.approx(judged_s["at-a"], abs=HEARTBEAT_MARGIN_S)
    assert (downtimes_s["users:at-b"], downtimes_s["users:all"]) == (0, downtimes_s["users:at-a"])


@pytest.mark.slow
def test_a_partition_counts_only_for_the_users_that_it_cuts_off():
    cut = {"kind": "NetworkChaos", "action": "partition", "selector": {"nodes": ["a"]}, "at": "1m", "duration": "10m"}
    objects = [*NODES, *tier("web", "bc"), users_model(["shop/web"], ttl="1h")]
    downtimes_s = measure(objects, "users:at-a", "users:at-b", faults=[cut])
    assert downtimes_s == pytest.approx({"users:at-a": 600, "users:at-b": 0}, abs=HEARTBEAT_MARGIN_S)


@pytest.mark.slow
def test_a_channel_stalls_for_as_long_as_lose_says():
    expect = ["unavailable(channel:mainnet) < 1s", "unavailable(users:emea) < 1s"]
    faults = [stop("1m", "20m", nodes=["srv1092158"])]
    channel, emea = gxsim.simulate([scenario(*expect, base="gx", faults=faults)]).verdicts
    lost = gxsim.lose(scenario_case("gx"), "srv1092158", duration_s="20m", advise=False)
    down_s = {impact.name: max(impact.downtimes_s) for impact in lost.impacts if impact.name in ("mainnet", "emea")}
    assert {"mainnet": channel.observed, "emea": emea.observed} == pytest.approx(down_s, abs=HEARTBEAT_MARGIN_S)


@pytest.mark.slow
def test_failovers_add_up():
    objects = [*EFFECT_NODES, *EFFECT_CASES[Effect.FAILS_OVER].objects]
    faults = [stop("1m", "5m", nodes=["a"]), stop("20m", "5m", nodes=["b"])]
    result = gxsim.simulate(
        [*objects, scenario("unavailable(shop/cache) < 1s", "unavailable(app:*) < 1s", faults=faults)]
    )
    service, application = result.verdicts
    assert application.observed >= service.observed > 0


def test_an_outage_that_outlasts_the_run_meets_no_bound():
    objects = [*shop(), scenario("unavailable(app:cart) < 1h", "unavailable(app:cart) < 10s", horizon="90s")]
    generous, tight = gxsim.simulate(as_input(objects)).verdicts
    assert (generous.holds, "still down" in generous.why_unknown) == (False, True)
    assert (tight.holds, tight.observed) == (False, pytest.approx(30))


@pytest.mark.slow
def test_a_host_without_pods_is_unknown():
    objects = [*shop(), ingress("blog.example.com", "missing"), scenario("unavailable(blog.example.com) < 1m")]
    (verdict,) = gxsim.simulate(as_input(objects)).verdicts
    assert (verdict.holds, "blog.example.com" in verdict.why_unknown) == (False, True)


@pytest.mark.slow
def test_a_possible_dependency_is_a_caveat():
    objects = [*EFFECT_NODES, *EFFECT_CASES[Effect.AT_RISK].objects, scenario("unavailable(app:web) < 1m")]
    (verdict,) = gxsim.simulate(objects).verdicts
    assert (verdict.holds, list(verdict.may_fail_s)) == (True, ["shop/web"])


def test_a_misspelt_name_is_an_error_with_the_nearest_one():
    with pytest.raises(ScenarioError, match="did you mean 'app:cart'"):
        measure(shop(), "app:crat")


@pytest.mark.slow
def test_a_namespace_skips_the_applications_of_others():
    objects = [*shop(), scenario("unavailable(app:worker) < 1m", "unavailable(app:search) < 1m")]
    result = gxsim.simulate(as_input(objects), namespace="shop")
    assert (result.passed, result.not_judged) == (True, ("unavailable(app:worker) < 1m",))


@pytest.mark.slow
def test_extra_runs_and_sweeps_measure_the_same():
    objects = [*with_users(), scenario("unavailable(users:at-a) < 1m", dataPlane=["traffic"], horizon="25m")]
    result = gxsim.simulate(as_input(objects), runs=2)
    assert len(result.failed_seeds["unavailable(users:at-a) < 1m"]) == 2
    run = LazyRun(result.case)
    assert len(run["paths"]) > 0
    assert observe(run, "unavailable", "users:at-a") == (result.verdicts[0].observed, "")
