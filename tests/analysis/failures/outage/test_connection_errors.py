"""The share of new connections that fail, and how recovery targets count it."""

import math

import numpy as np
import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.connection_errors import ErrorTolerance
from gxsim.analysis.failures.outage.effects import Effect, ErrorCause
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.fixes.remediation.chooser import propose_for_errors
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.report import write as writing
from gxsim.errors import ScenarioError
from gxsim.simulation.dependencies.error_series import ErrorSegment, ErrorSeries
from tests.support import builders as b
from tests.support.answers import screen
from tests.support.cases.connection_errors import NODES, as_input, chain, needs, tier, users_model

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

DETECTION_S = 55  # at its slowest, with the default grace period of 50 s
ACCEPTED = {"object": "shop/web", "rule": "node-loss", "reason": "clients retry", "lastDay": "2099-01-01"}


def lose(objects, target=None, **options):
    return gxsim.lose(as_input(objects), "a", advise=False, max_downtime=target, **options)


def survive(objects, target=None, **options):
    return gxsim.survive(as_input(objects), sizes=1, advise=False, score=False, max_downtime=target, **options)


def peaks(result):
    return {ref.name: series.peak for ref, series in result.errors.items()}


def statuses(result):
    return {row["application"]: row["status"] for row in result.tables["applications"].rows()}


def error_impacts(result):
    return {impact.object.name: impact for impact in result.impacts if impact.effect is Effect.CONNECTIONS_FAIL}


def suite(*expect, kind="Suite", **spec):
    return b.document(kind, "suite", expect=list(expect), **spec)


def test_series_measures_the_time_above_a_share():
    series = ErrorSeries((ErrorSegment(10, 40, 1, 1), ErrorSegment(40, 100, 1, 0), ErrorSegment(200, 210, 0.1, 0.1)))
    assert series.windows(0.1).tolist() == [[10, 94], [200, 210]]
    assert series.duration_s(1) == 30
    assert series.mean(40, 160) == pytest.approx(0.25)
    assert list(series.steps(0.5)) == [(10, 40, 1), (40, 70, 0.75), (70, 100, 0.25), (200, 210, 0.1)]


@pytest.mark.parametrize(
    ("first", "last", "segments"),
    [
        ([0, 0, 0], [0, 0, 0], []),
        ([1, 1, 0.5], [1, 1, 0.5], [(0, 20, 1, 1), (20, 30, 0.5, 0.5)]),
        ([1, 0, 1], [1, 0, 1], [(0, 10, 1, 1), (20, 30, 1, 1)]),
        ([0.5, 1, 1], [1, 1, 0], [(0, 10, 0.5, 1), (10, 20, 1, 1), (20, 30, 1, 0)]),
    ],
)
def test_only_adjacent_periods_with_one_constant_share_are_merged(first, last, segments):
    series = ErrorSeries.from_arrays(np.array([0, 10, 20, 30]), np.array(first), np.array(last))
    assert list(series.segments) == segments


def test_errors_compound_and_change_no_verdict_without_a_target():
    result = lose(chain())
    assert peaks(result) == {"front": 0.875, "basket": 0.75, "prices": 0.5}
    assert result.verdict is gxsim.Verdict.OK
    assert not error_impacts(result)
    assert "up to 88% of connections to front" in screen(result)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("target", "status"), [("54s", "violated"), ("55s", "met"), ("2m", "met")])
def test_targets_assume_the_slowest_detection(target, status):
    assert set(statuses(lose(chain(), target)).values()) == {status}


@pytest.mark.slow
def test_survive_without_a_target_gives_one_line():
    result = survive(chain())
    assert result.is_safe
    assert "50% or more of connections to basket and 2 more fail" in " ".join(screen(result).split())


@pytest.mark.slow_variations
@pytest.mark.parametrize(("share", "missed"), [("80%", {"front"}), ("75%", {"front", "basket"}), ("100%", set())])
def test_a_suite_sets_the_share(share, missed):
    result = lose([*chain(), suite("unavailable(*) < 10s", errorShare=share)])
    assert {name for name, status in statuses(result).items() if status != "met"} == missed


@pytest.mark.slow
def test_each_suite_keeps_its_own_share():
    retrying = suite("unavailable(*) < 5s", errorShare="100%")
    result = lose(chain(), suite=[retrying, suite("unavailable(shop/prices) < 30s")])
    assert statuses(result) == {"front": "met", "basket": "met", "prices": "violated"}


@pytest.mark.parametrize("share", ["0%", "150%", "many"])
def test_an_invalid_share_is_rejected(share):
    with pytest.raises(ScenarioError, match="errorShare"):
        lose(chain(), suite=suite("unavailable(*) < 10s", errorShare=share))


@pytest.mark.slow
def test_a_bench_suite_counts_only_outages():
    assert not lose(chain(), suite=suite("unavailable(*) < 10s", kind="BenchSuite")).assessment.fails


@pytest.mark.slow
@pytest.mark.parametrize(("pods", "status"), [(10, "violated"), (11, "met")])
def test_a_tenth_is_the_default_share(pods, status):
    assert statuses(lose([*NODES, *tier("web", "a" + "b" * (pods - 1))], "30s")) == {"web": status}


@pytest.mark.slow
def test_a_possible_dependency_and_cluster_dns_leave_a_target_undecided():
    objects = [
        *NODES,
        *tier("api", "ab"),
        *tier("guessed", "bc", env=[{"name": "API_URL", "value": "http://api:80"}]),
        *tier("resolving", "bc"),
        *tier("steady", "bc"),
        *tier("kube-dns", "ab", namespace="kube-system"),
        needs(("resolving", "steady")),
    ]
    result = lose(objects, "30s")
    assert statuses(result) == {
        "api": "violated",
        "guessed": "undecided",
        "resolving": "undecided",
        "dns": "undecided",
        "steady": "met",
    }
    assert error_impacts(result)["resolving"].payload.cause is ErrorCause.CLUSTER_DNS


@pytest.mark.slow
def test_alternatives_and_optional_dependencies_hide_errors():
    tiers = [*NODES, *tier("web", "bc"), *tier("one", "ab"), *tier("two", "ab")]
    assert peaks(lose([*tiers, needs(("web", "one"), ("web", "two"), group="either")]))["web"] == 0.25
    assert "web" not in peaks(lose([*tiers, needs(("web", "one"), kind="degrades")]))


@pytest.mark.slow_variations
@pytest.mark.parametrize("spec", [{"internalTrafficPolicy": "Local"}, {"ports": [{"name": "metrics", "port": 80}]}])
def test_a_service_that_spreads_no_connections_has_no_errors(spec):
    assert not lose([*NODES, *tier("agent", "ab", **spec)]).errors


@pytest.mark.slow
def test_a_failover_of_the_controllers_prolongs_the_errors():
    nodes = [b.node(name, ready=True, control_plane=True) for name in "abc"]
    objects = [*nodes, *tier("web", "abc")]
    survival = survive(objects, "1m")
    impacts = [impact for damage in survival.damages for impact in error_impacts(damage).values()]
    assert statuses(survival)["web"] == "violated"
    assert {impact.payload.cause for impact in impacts} == {ErrorCause.DEAD_ENDPOINTS}
    assert not any(map(error_impacts, survive(objects).damages))


def test_a_cycle_counts_each_service_once():
    objects = [*NODES, *tier("one", "ab"), *tier("two", "ab"), needs(("one", "two"), ("two", "one"))]
    assert peaks(lose(objects)) == {"one": 0.75, "two": 0.75}


@pytest.mark.slow
def test_a_host_compounds_its_proxy_and_its_backend():
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": "web", "port": {"number": 80}}}}
    spec = {"ingressClassName": "nginx", "rules": [{"host": "shop.example.com", "http": {"paths": [path]}}]}
    image = "registry.k8s.io/ingress-nginx/controller:v1.11.0"
    proxy = tier("ingress-nginx-controller", "abc", image=image, namespace="ingress-nginx", type="LoadBalancer")
    ingress = b.live(b.resource("Ingress", "shop/web", "networking.k8s.io/v1", spec=spec))
    result = lose([*NODES, *tier("web", "ab"), *proxy, ingress], "30s")
    assert peaks(result)["shop.example.com"] == pytest.approx(2 / 3)
    assert error_impacts(result)["shop.example.com"].dependency.name == "web"


@pytest.mark.slow
@pytest.mark.parametrize(("cluster_ip", "downtime_s"), [("None", 7), (None, DETECTION_S)])
def test_a_headless_store_has_only_its_failover_and_overlaps_count_once(cluster_ip, downtime_s):
    store = tier("etcd", "abc", "StatefulSet", "quay.io/coreos/etcd:v3.5.0", clusterIP=cluster_ip)
    result = lose([*NODES, *store], "30s")
    assert result.tables["applications"].columns["downtime_s"] == [downtime_s]


@pytest.mark.slow
def test_endpoints_that_are_never_removed_miss_a_long_target():
    result = lose([*NODES, *tier("web", "ab", "StatefulSet", publishNotReadyAddresses=True)], "10m")
    impact = error_impacts(result)["web"]
    assert (impact.downtime_s, impact.payload.cause) == (math.inf, ErrorCause.KEPT_ENDPOINTS)
    assert statuses(result) == {"web": "violated"}


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("nodes", "suites", "verdict"),
    [
        ("ab", [], "degraded"),
        ("a" + "b" * 10, [], "ok"),
        ("ab", [suite("unavailable(*) < 2m", errorShare="100%")], "ok"),
        ("ab", [suite("unavailable(shop/other) < 2m", errorShare="100%")], "degraded"),
        ("ab", [suite(exceptions=[ACCEPTED])], "ok"),
    ],
)
def test_errors_after_detection_are_harm_unless_a_suite_allows_them(nodes, suites, verdict):
    web = tier("web", nodes, "StatefulSet", publishNotReadyAddresses=True)
    result = lose([*NODES, *web, *tier("other", "bc"), *suites])
    judged = [(item.impact, item.verdict) for item in result.assessment.judgements] if suites else []
    verdicts = dict(judged) or {impact: impact.verdict for impact in result.impacts}
    assert max(map(verdicts.get, error_impacts(result).values()), default=gxsim.Verdict.OK) == verdict


@pytest.mark.slow
def test_survive_and_check_report_errors_after_detection():
    objects = [*NODES, *tier("web", "ab", publishNotReadyAddresses=True)]
    result = survive(objects)
    assert result.verdict is gxsim.Verdict.AT_RISK
    assert "connections to shop/web fail until repair" in screen(result)
    assert "Set publishNotReadyAddresses: false" in " ".join(screen(result).split())
    assert gxsim.check(as_input(objects)).verdict is not gxsim.Verdict.OK


@pytest.mark.slow
def test_a_service_for_peer_discovery_has_errors_only_until_detection():
    peers = tier("web", "ab", "StatefulSet", publishNotReadyAddresses=True, clusterIP="None")
    assert statuses(lose([*NODES, *peers], "2m")) == {"web": "met"}


@pytest.mark.slow_variations
@pytest.mark.parametrize(("cluster_ip", "remedy"), [("None", Remedy.CLIENT_SERVICE), (None, Remedy.READY_ENDPOINTS)])
def test_a_service_that_peers_may_need_is_left_as_it_is(cluster_ip, remedy):
    web = tier("web", "ab", "StatefulSet", publishNotReadyAddresses=True, clusterIP=cluster_ip)
    spec = {"defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}}
    result = lose([*NODES, *web, b.live(b.resource("Ingress", "shop/web", "networking.k8s.io/v1", spec=spec))], "10m")
    assert propose_for_errors(error_impacts(result)["web"]).remedy is remedy


@pytest.mark.slow
def test_survive_lose_and_run_agree_on_cached_dns_answers():
    objects = [*NODES, *tier("api", "abc"), users_model(["shop/api"], ttl="10m")]
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["a"]}, "at": "1s"}
    run = gxsim.simulate([*objects, b.document("Scenario", "test", horizon="1h", faults=[fault])])
    survival = survive(objects, "2m")
    damage = next(damage for damage in survival.damages if damage.label == "a")
    for result in (lose(objects), run, damage):
        impact = error_impacts(result)["at-a"]
        assert (impact.downtime_s, impact.payload.cause) == (pytest.approx(30 + 0.9 * 600), ErrorCause.DNS_CACHE)
    assert statuses(survival)["at-a"] == "violated"


@pytest.mark.slow
def test_run_names_the_users_that_a_partition_cuts_off():
    objects = [*NODES, *tier("api", "abc"), *tier("books", "a", "StatefulSet"), users_model(["shop/api", "shop/books"])]
    sides = {"selector": {"nodes": ["a"]}, "target": {"nodes": ["b", "c"]}}
    fault = {"kind": "NetworkChaos", "action": "partition", "at": "1m", "duration": "3m", **sides}
    result = gxsim.simulate([*objects, b.document("Scenario", "test", horizon="10m", faults=[fault])])
    impact = error_impacts(result)["at-b"]
    assert (impact.downtime_s, impact.payload.cause) == (pytest.approx(180, abs=15), ErrorCause.PARTITION)
    assert impact.verdict is result.verdict is gxsim.Verdict.OUTAGE
    at_cut_off_node = next(series for ref, series in result.errors.items() if ref.name == "at-a")
    assert at_cut_off_node.mean(60, 240) == pytest.approx(2 / 3)  # its kube-proxy keeps all three pods of api
    assert "67% errors" in screen(result)
    assert "at-a" in result.tables["connection_errors"].columns["object"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("objects", "limit_s", "is_proven"),
    [
        (tier("web", "ab"), 30, False),
        (tier("web", "ab"), 120, True),
        (tier("web", "bc"), 30, True),
        (tier("web", "ab", publishNotReadyAddresses=True), math.inf, False),
        (tier("web", "ab", publishNotReadyAddresses=True, clusterIP="None"), math.inf, True),
        ([*tier("web", "bc"), users_model(["shop/web"])], math.inf, False),
    ],
)
def test_the_screen_proves_only_failures_without_errors_that_count(objects, limit_s, is_proven):
    start = SimulationStart(gxsim.load([*NODES, *objects]))
    sweep = FailureSweep(start, tolerance=ErrorTolerance(limit_s=limit_s))
    failure = sweep.node_sets(1)[0]
    assert sweep.prove(failure).is_proven == is_proven
    assert bool(error_impacts(sweep.evaluate(failure))) != is_proven


@pytest.mark.slow
def test_check_diff_and_the_plan_judge_like_survive():
    web = [b.deployment("shop/web", 2, pod_spec={"affinity": b.anti_affinity("web")}), b.service("shop/web")]
    targets = suite("unavailable(shop/*) < 30s")
    for result in (gxsim.check([*NODES, *web, targets]), gxsim.diff([*NODES, targets], [*NODES, *web, targets])):
        assert ("shop/web", "expectation") in {(row["object"], row["rule"]) for row in result.findings.rows()}
    survival = gxsim.survive([*NODES, *web, targets], sizes=1, score=False)
    assert statuses(survival) == {"web": "violated"}
    assert not survival.plan.steps
    assert "errorShare: 100%" in screen(survival)


@pytest.mark.slow
def test_the_plot_and_the_page_draw_the_series(tmp_path):
    result = lose(chain())
    bars = [collection.get_label() for ax in result.plot().axes for collection in ax.collections]
    assert "new connections fail (height: share)" in bars
    writing.write(result, tmp_path)
    assert "shop/front: peak 88%" in (tmp_path / "report.html").read_text()


@pytest.mark.slow
def test_a_table_holds_the_series():
    result = lose(chain())
    rows = list(result.tables["connection_errors"].rows())
    shares = {row["object"]: (row["first_percent"], row["last_percent"]) for row in rows}
    assert shares == {"shop/front": (87.5, 87.5), "shop/basket": (75, 75), "shop/prices": (50, 50)}
    assert all(40 <= row["to_s"] - row["from_s"] <= DETECTION_S for row in rows)


@pytest.mark.slow
def test_errors_do_not_take_down_a_caller():
    text = screen(
        survive([*NODES, *tier("web", "bc"), *tier("api", "ad"), b.node("d", ready=True), needs(("web", "api"))], "30s")
    )
    assert "Breaks: Errors in web." in text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "has_probe", "errors"),
    [
        (gxsim.lose, True, "brief errors"),
        (gxsim.drain, True, "none"),
        (gxsim.drain, False, "none, if it also gets a readiness probe"),
    ],
)
def test_a_fix_promises_no_downtime_only_if_no_errors_remain(command, has_probe, errors):
    unprobed = [*b.running(b.deployment("shop/web", 1), ["a"]), b.live(b.service("shop/web"))]
    result = command(as_input([*NODES, *(tier("web", "a") if has_probe else unprobed)]), "a")
    (advice,) = result.tables["advice"].records()
    assert advice.none_with_change_s == 0
    assert f"→ {errors})" in advice.change


@pytest.mark.slow
def test_dead_endpoints_without_a_control_plane_have_its_root_cause():
    nodes = [b.node("a", ready=True, control_plane=True), *NODES[1:]]
    exporter = tier("node-exporter", "abc", "DaemonSet", clusterIP="None")
    result = lose([*nodes, *tier("web", "ab"), *exporter], "2m")
    impact = error_impacts(result)["web"]
    assert (impact.downtime_s, impact.payload.cause) == (math.inf, ErrorCause.NO_CONTROL_PLANE)
    assert (statuses(result)["web"], statuses(result)["node-exporter"]) == ("violated", "met")
    assert "shop/web" not in result.tables["root_causes"].columns["object"]
    assert "publishNotReadyAddresses" not in screen(result)


@pytest.mark.slow
@pytest.mark.parametrize("nodes", ["aab", "abb"])
def test_survive_shows_the_node_with_the_highest_share(nodes):
    result = survive([*NODES, *tier("web", nodes)], "30s")
    assert result.tables["root_causes"].columns["failed"][0][0] == nodes[1]
    assert "67% of new connections fail" in screen(result)


@pytest.mark.slow
def test_a_possible_caller_of_a_recreated_backend_is_at_risk():
    caller = b.deployment("shop/web", 1, containers=[b.container(env=[{"name": "API_URL", "value": "http://api:80"}])])

    def side(image):
        probe = {"tcpSocket": {"port": 80}, "initialDelaySeconds": 40}
        api = b.deployment("shop/api", 1, containers=[b.container(image=image, readinessProbe=probe)])
        api["spec"]["strategy"] = {"type": "Recreate"}
        return [*NODES, caller, api, b.service("shop/web"), b.service("shop/api")]

    result = gxsim.diff(side("a:1"), side("a:2"), suite=suite("unavailable(shop/web, rollout) < 10s"))
    down, at_risk = result.interrupted_services.rows()
    assert (down["service"], at_risk["service"], at_risk["risk"]) == ("shop/api", "shop/web", "possible_dependency")
    assert at_risk["none_s"] == pytest.approx(down["none_s"])
    assert result.misses_target
    assert not result.unprobed_services
