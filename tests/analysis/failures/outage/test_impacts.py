"""Entry points go down with their proxy or backend, and the impact class decides the verdict and the order."""

import math
from collections import Counter

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, MissingPods
from gxsim.analysis.failures.outage.find_impacts import find_impacts, race_impacts, with_order_shares
from gxsim.analysis.failures.outage.impact import Impact, ImpactClass, object_ref, worst_verdict
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.outage.races import OrderRuns, Outcome
from gxsim.commands.report.render import render
from gxsim.errors import ScenarioError
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.reasons import ReasonCode
from tests.support import builders as b
from tests.support.answers import outcomes, screen
from tests.support.cases.entry_points import app, cert_manager, ingress, proxy, shop, write_snapshot

slow = pytest.mark.slow
CRITICAL, ORDINARY, BACKGROUND = ImpactClass.CRITICAL, ImpactClass.ORDINARY, ImpactClass.BACKGROUND


@pytest.fixture
def classifier_of(tmp_path):
    def build(*objects, **model):
        case = gxsim.load(write_snapshot(tmp_path, *objects, **model))
        return ImpactClassifier(case, gxsim.place(case).state)

    return build


def down(service, downtime_s=60.0, **fields):
    return Impact(object_ref(service, "Service"), Effect.DOWN, downtime_s=downtime_s, **fields)


def annotated(impact_class):
    return {"metadata": {"annotations": {"gxsim/impact-class": impact_class}}}


def needs(workload, service, namespace):
    return [{"from": f"Deployment/{workload}", "to": f"Service/{service}", "namespace": namespace}]


# ---- entry points ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("service", "code"), [("edge/nginx", ReasonCode.PROXY_DOWN), ("shop/web", ReasonCode.BACKEND_DOWN)]
)
def test_a_host_goes_down_with_its_proxy_or_backend_in_its_own_namespace(classifier_of, service, code):
    host = find_impacts([down(service)], classifier_of(*proxy("a"), *shop("b")), "shop")[0]
    assert (host.object.with_kind, host.reason.code, host.downtime_s) == ("Host shop/shop.example.com", code, 60)
    assert (host.impact_class, str(host.dependency)) == (CRITICAL, service)


@pytest.mark.parametrize(
    ("services", "hosts"),
    [
        (["shop/api"], ["shop.example.com/api"]),
        (["shop/web"], ["shop.example.com"]),
        (["shop/api", "shop/web"], ["shop.example.com"]),
    ],
)
def test_one_backend_of_several_takes_down_only_its_path(classifier_of, services, hosts):
    route = ingress("shop/site", "shop.example.com", web="/", api="/api")
    impacts = find_impacts(map(down, services), classifier_of(*app("shop/web", "a"), *app("shop/api", "b"), route))
    assert [impact.object.name for impact in impacts if impact.is_entry_point] == hosts


def test_a_backend_at_risk_does_not_make_the_whole_host_down(classifier_of):
    route = ingress("shop/site", "shop.example.com", web="/", api="/api")
    observed = [down("shop/api"), Impact(object_ref("shop/web", "Service"), Effect.AT_RISK)]
    impacts = find_impacts(observed, classifier_of(*app("shop/web", "a"), *app("shop/api", "b"), route))
    assert {impact.object.name: impact.effect for impact in impacts if impact.is_entry_point} == {
        "shop.example.com/api": Effect.DOWN,
        "shop.example.com": Effect.AT_RISK,
    }


def test_an_ingress_without_a_host_stands_for_itself(classifier_of):
    classifier = classifier_of(*app("shop/web", "a"), ingress("shop/site", "", web="/"))
    assert find_impacts([down("shop/web")], classifier)[0].object.with_kind == "Ingress shop/site"


@pytest.mark.parametrize(
    ("kind", "hostnames", "host"),
    [("HTTPRoute", ["pay.example.com"], "pay.example.com"), ("GRPCRoute", [], "*.example.com")],
)
def test_a_gateway_route_has_its_own_hosts_or_those_of_its_listeners(classifier_of, kind, hostnames, host):
    version = "gateway.networking.k8s.io/v1"
    listeners = [{"name": "https", "hostname": "*.example.com", "port": 443, "protocol": "HTTPS"}]
    gateway = b.resource("Gateway", "shop/public", version, spec={"gatewayClassName": "nginx", "listeners": listeners})
    rules = [{"backendRefs": [{"name": "web", "port": 80}]}]
    route = b.resource(
        kind, "shop/pay", version, spec={"parentRefs": [{"name": "public"}], "hostnames": hostnames, "rules": rules}
    )
    classifier = classifier_of(*proxy("a"), *app("shop/web", "b"), gateway, route)
    assert [impact.object.name for impact in find_impacts([down("edge/nginx")], classifier, "shop")] == [host]


def test_a_host_whose_backend_is_down_for_good_cannot_go_down(classifier_of):
    observed = [down("edge/nginx"), down("shop/web", math.inf, is_preexisting=True)]
    assert worst_verdict(find_impacts(observed, classifier_of(*proxy("a"), *shop("b")), "shop")) is Verdict.OK


@pytest.mark.slow
def test_lose_names_the_host_and_fixes_the_proxy_of_another_namespace(tmp_path):
    result = gxsim.lose(write_snapshot(tmp_path, *proxy("a"), *shop("bc")), "a", namespace="shop")
    (row,) = result.tables["impacts"].rows()
    assert (row["object"], row["reason"], row["verdict"]) == ("shop/shop.example.com", "proxy_down", "outage")
    assert 300 < row["downtime_s"] < 400
    assert result.is_outage
    assert render(result).headline == "Losing a takes down shop.example.com for ~6m."
    assert result.tables["advice"].columns["workload"] == ["edge/nginx"]


@slow
def test_survive_and_drain_name_the_host_too(tmp_path):
    files = write_snapshot(tmp_path, *proxy("a"), *shop("bc"))
    survival = gxsim.survive(files, sizes=1, namespace="shop", score=False, jobs=1)
    assert not survival.is_safe
    for result in (survival, gxsim.drain(files, "a", namespace="shop", advise=False)):
        assert result.verdict.is_error
        assert "shop.example.com" in render(result).headline


# ---- classes --------------------------------------------------------------------------------------------------------


def test_each_object_has_a_class(classifier_of):
    objects = [*proxy("a"), *shop("b"), *app("shop/db", "c"), *app("shop/report", "c"), *cert_manager("c")]
    classifier = classifier_of(*objects, needs=needs("web", "db", "shop"))
    expected = dict.fromkeys(("edge/nginx", "shop/web", "shop/db"), CRITICAL)
    expected |= {"shop/report": ORDINARY, "tls/cert-manager": BACKGROUND}
    assert {key: classifier.classify(service_vertex(key)) for key in expected} == expected


def test_an_ingress_controller_is_critical_even_without_routes_in_the_input(classifier_of):
    classifier = classifier_of(*app("edge/nginx", "a", "registry.k8s.io/ingress-nginx/controller:v1.11.2"))
    assert classifier.classify(service_vertex("edge/nginx")) is CRITICAL


def test_known_software_is_not_background_if_something_waits_for_it(classifier_of):
    classifier = classifier_of(*app("shop/web", "a"), *cert_manager("c"), needs=needs("web", "cert-manager", "tls"))
    assert classifier.classify(service_vertex("tls/cert-manager")) is ORDINARY


@pytest.mark.parametrize(("downtime_s", "verdict"), [(360, Verdict.WARNING), (math.inf, Verdict.PERMANENT_OUTAGE)])
def test_known_software_is_background_only_if_it_recovers(classifier_of, downtime_s, verdict):
    impacts = find_impacts([down("tls/cert-manager", downtime_s)], classifier_of(*cert_manager("c")))
    assert worst_verdict(impacts) is verdict


def test_background_software_still_blocks_a_drain(classifier_of):
    blocker = Impact(object_ref("tls/cert-manager"), Effect.BLOCKS_DRAIN)
    assert worst_verdict(find_impacts([blocker], classifier_of(*cert_manager("c")))) is Verdict.BLOCKED


def test_an_annotation_overrides_the_class_and_the_model_overrides_both(classifier_of):
    objects = [*cert_manager("c", **annotated("critical")), *app("shop/report", "a", **annotated("background"))]
    services = [service_vertex("tls/cert-manager"), service_vertex("shop/report")]
    classifier = classifier_of(*objects)
    assert list(map(classifier.classify, services)) == [CRITICAL, BACKGROUND]
    assert worst_verdict(find_impacts([down("shop/report", math.inf)], classifier)) is Verdict.WARNING
    classifier = classifier_of(*objects, impactClasses=[{"namespace": "shop", "name": "rep*", "class": "ordinary"}])
    assert list(map(classifier.classify, services)) == [CRITICAL, ORDINARY]


def test_a_misspelt_class_is_an_error(classifier_of):
    classifier = classifier_of(*app("shop/web", "a", **annotated("Critical!")))
    with pytest.raises(ScenarioError, match="expected one of critical, ordinary, background"):
        classifier.classify(service_vertex("shop/web"))


def test_classes_order_the_impacts_before_downtime_does(classifier_of):
    classifier = classifier_of(*shop("a"), *app("shop/report", "a"), *cert_manager("a"))
    observed = [down("tls/cert-manager", 900), down("shop/report", math.inf), down("shop/web", 30)]
    names = [impact.object.name for impact in find_impacts(observed, classifier)]
    assert names == ["shop.example.com", "web", "report", "cert-manager"]


@slow
def test_one_host_outranks_many_other_services(tmp_path):
    others = [obj for name in "xyz" for obj in app(f"shop/{name}", "a")]
    files = write_snapshot(tmp_path, *others, *cert_manager("b"), *shop("c"))
    assert gxsim.survive(files, sizes=1, score=False, jobs=1).matrix.columns["lost"] == ["c", "a", "b"]
    assert gxsim.advise(files, tries=1).gains.columns["workload"][0] == "shop/web"


@slow
def test_a_well_run_cluster_with_stock_controllers_is_no_error_anywhere(tmp_path):
    files = write_snapshot(tmp_path, *proxy("abc"), *shop("abc"), *cert_manager("a"))
    results = [
        gxsim.lose(files, "a"),
        gxsim.drain(files, "a"),
        gxsim.upgrade(files),
        gxsim.survive(files, sizes=1, jobs=1),
        gxsim.advise(files),
        gxsim.availability(files),
        gxsim.whatif(files, remove_node="a"),
    ]
    assert [result.verdict for result in results] == [Verdict.WARNING] * len(results)
    assert gxsim.check(files).verdict is Verdict.OK


@pytest.mark.slow_variations
@pytest.mark.parametrize("namespace", ["", "shop"])
@pytest.mark.parametrize(("nodes", "expected"), [("a", ["edge/nginx"]), ("ab", [])])
def test_check_reports_the_only_pod_of_a_proxy(tmp_path, namespace, nodes, expected):
    result = gxsim.check(write_snapshot(tmp_path, *proxy(nodes), *shop("abc")), namespace=namespace)
    findings = [finding for finding in result.all_findings if finding.rule == "single-point"]
    assert [finding.object for finding in findings] == expected
    assert all("shop.example.com" in finding.message for finding in findings)


@pytest.mark.slow
def test_check_has_no_single_point_among_background_software(tmp_path):
    flux = app("tls/kustomize", "b", "ghcr.io/fluxcd/kustomize-controller:v1.4.0")
    pdb = b.pdb("tls/kustomize", maxUnavailable=1)  # an export without PDBs is UNKNOWN
    files = write_snapshot(tmp_path, *cert_manager("a"), *flux, pdb, needs=needs("kustomize", "cert-manager", "tls"))
    assert gxsim.check(files).verdict is Verdict.OK


@pytest.mark.slow
@pytest.mark.parametrize(("image", "verdict"), [("worker:1", Verdict.OUTAGE), ("stakater/reloader:1", Verdict.WARNING)])
def test_drain_and_lose_count_a_workload_without_a_service(tmp_path, image, verdict):
    *worker, _ = app("shop/worker", "a", image)
    files = write_snapshot(tmp_path, *worker, *shop("bc"))
    for result in (gxsim.drain(files, "a", advise=False), gxsim.lose(files, "a", advise=False)):
        assert result.verdict is verdict
        assert [impact.name for impact in result.impacts if impact.is_down] == ["shop/worker"]


@pytest.mark.parametrize(("image", "loses_data"), [("traefik:v3.3", False), ("notes:1", True)])
def test_the_empty_dir_of_a_proxy_holds_no_data(tmp_path, image, loses_data):
    containers = [b.container(image=image, volumeMounts=[{"name": "data", "mountPath": "/data"}])]
    volumes = {"volumes": [{"name": "data", "emptyDir": {}}]}
    pods = b.running(b.deployment("edge/web", containers=containers, pod_spec=volumes), "a")
    assert bool(len(gxsim.lose(write_snapshot(tmp_path, *pods), "a", advise=False).empty_dirs)) is loses_data


def test_background_software_only_pauses(tmp_path):
    flux = app("flux/kustomize", "a", "ghcr.io/fluxcd/kustomize-controller:v1.4.0")
    result = gxsim.lose(write_snapshot(tmp_path, *cert_manager("a"), *flux), "a", advise=False)
    assert outcomes(result) == []
    assert {impact.impact_class for impact in result.impacts} == {ImpactClass.BACKGROUND}
    assert "kustomize" in screen(result)


@slow
def test_a_name_that_several_namespaces_use_keeps_its_namespace(tmp_path):
    files = write_snapshot(tmp_path, *app("red/db", "a"), *app("blue/db", "a"))
    survival = gxsim.survive(files, sizes=1, jobs=1)
    assert [risk.subjects for risk in render(survival).risks] == [["blue/db", "red/db"]]


def test_expected_privileges_of_add_ons_are_no_risk_in_check(tmp_path):
    containers = [b.container(image="quay.io/prometheus/node-exporter:v1.8.2")]
    exporter = b.daemon_set("monitoring/node-exporter", containers=containers, pod_spec={"hostNetwork": True})
    result = gxsim.check(write_snapshot(tmp_path, *b.running(exporter, "abc")))
    assert [finding.severity for finding in result.all_findings] == ["info"]
    assert not render(result).risks


# ---- scheduling orders ----------------------------------------------------------------------------------------------

WEB, API = object_ref("shop/web", "Service"), object_ref("shop/api", "Service")
BATCH = object_ref("shop/batch", "Deployment")


def races_of(*orders):
    """Return the table of races, in which the first of the *orders* is shown."""
    return OrderRuns({order: Counter(outcomes) for order, outcomes in enumerate(orders)}).races


def test_only_a_race_of_a_service_may_take_something_down():
    races = races_of([], [(Outcome.GOES_DOWN, WEB), (Outcome.PENDING, BATCH)])
    effects = {impact.object: impact.effect for impact in race_impacts(races)}
    assert effects == {WEB: Effect.MAY_GO_DOWN, BATCH: Effect.DEPENDS_ON_ORDER}


def test_each_impact_gets_the_share_of_its_own_outcome():
    goes_down, stays_down, pending = (Outcome.GOES_DOWN, WEB), (Outcome.STAYS_DOWN, WEB), (Outcome.PENDING, BATCH)
    races = races_of([goes_down, stays_down, pending], [goes_down, pending], [pending], [(Outcome.GOES_DOWN, API)])
    expected = [
        (down("shop/web", math.inf), (1, 4)),
        (down("shop/web"), (2, 4)),
        (down("shop/cart", dependency=WEB), (2, 4)),
        (Impact(BATCH, Effect.PODS_MISSING, payload=MissingPods(1)), (3, 4)),
        (down("shop/api"), None),  # its race is not part of the order that is shown
        (down("shop/mail"), None),
    ]
    impacts, shares = zip(*expected, strict=True)
    assert tuple(impact.order_share for impact in with_order_shares(impacts, races)) == shares


def test_pods_that_are_pending_in_every_order_have_no_share():
    races = races_of(2 * [(Outcome.PENDING, BATCH)], [(Outcome.PENDING, BATCH)])
    [impact] = with_order_shares([Impact(BATCH, Effect.PODS_MISSING, payload=MissingPods(2))], races)
    assert impact.order_share is None
