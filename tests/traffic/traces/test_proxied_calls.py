"""Traces from a proxy alone reach the Services behind it, without a Model."""

import json

import pytest

import gxsim
from gxsim.analysis.base.state.initial_state import build_unscheduled_state
from gxsim.model.base.notes import NoteCode
from gxsim.model.k8s.traces import Peer, TelemetryResource
from gxsim.simulation.dependencies.name_matcher import build_matcher
from tests.support import builders
from tests.support.spans import Span, otlp
from tests.support.traced_shop import application

IMAGES = {"traefik": "traefik:v3.5", "nginx": "registry.k8s.io/ingress-nginx/controller:v1.12.0", "envoy": "envoy:v1"}
WEB_IP = "10.42.0.9"
GET = {"http.request.method": "GET"}


def proxy(product):
    deployment, service = application("edge")
    deployment["spec"]["template"]["spec"]["containers"][0]["image"] = IMAGES[product]
    service["spec"]["type"] = "LoadBalancer"
    return [deployment, service]


def ingress(*rules):
    def rule(host, path, service):
        backend = {"service": {"name": service, "port": {"number": 80}}}
        return {"host": host, "http": {"paths": [{"path": path, "pathType": "Prefix", "backend": backend}]}}

    metadata, spec = {"name": "shop", "namespace": "shop"}, {"rules": [rule(*entry) for entry in rules]}
    return {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec}


ROUTES = ingress(("shop.example", "/", "web"), ("shop.example", "/cart(/|$)(.*)", "cart"), ("*.m.example", "/", "cart"))


def running_pod(name, address):
    template = application(name)[0]["spec"]["template"]
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": name, "uid": name, "controller": True}
    metadata = {"name": f"{name}-0", "namespace": "shop", "labels": {"app": name}, "ownerReferences": [owner]}
    spec, status = {**template["spec"], "nodeName": "a"}, {"phase": "Running", "podIP": address}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec, "status": status}


def load(folder, spans, product, *objects):
    file = folder / "traces.json"
    file.write_text(json.dumps(otlp(spans)))
    web, service = application("web")
    web = {**web, "kind": "StatefulSet", "spec": {**web["spec"], "serviceName": "web"}}
    nodes = [builders.node("a", cpu="4"), builders.node("b", cpu="8")]
    return gxsim.load([*nodes, *proxy(product), web, service, *application("cart"), *objects, file])


def traefik_spans(host="shop.example", path="/", address=WEB_IP):
    server = Span("traefik", name="GET", attributes={**GET, "server.address": host, "url.path": path})
    return [server, Span("traefik", 2, 1, "CLIENT", "GET", attributes={"url.full": f"http://{address}:80{path}"})]


def nginx_span(host="shop.example", path="/", **fields):
    return Span("nginx", name=path, attributes={"http.method": "GET", "http.host": host, "http.target": path}, **fields)


def list_steps(case):
    return {path.name: path.steps[1:] for path in case.model.paths}


def has_unmatched_names(case):
    return any(note.code is NoteCode.UNMATCHED_NAMES for note in gxsim.graph(case).beginning.notes)


def test_the_address_of_a_pod_matches_its_service(tmp_path):
    case = load(tmp_path, traefik_spans(), "traefik", running_pod("web", WEB_IP))
    assert list_steps(case) == {"GET /": ("shop/web",)}
    matcher = build_matcher(build_unscheduled_state(case), case.model)
    assert matcher.match_peer(TelemetryResource("cart"), Peer(host=WEB_IP)).service.key == "shop/web"


@pytest.mark.parametrize(
    ("host", "path", "service"),
    [
        ("shop.example", "/cartoons", "web"),
        ("shop.example:443", "/cart/17?user=ann", "cart"),
        ("eu.m.example", "/", "cart"),
    ],
)
@pytest.mark.parametrize("product", ["traefik", "nginx"])
def test_the_routes_name_the_backend_where_no_pod_does(tmp_path, product, host, path, service):
    spans = traefik_spans(host, path) if product == "traefik" else [nginx_span(host, path)]
    case = load(tmp_path, spans, product, ROUTES)
    (path,) = case.model.paths
    assert path.steps == ("shop/edge", f"shop/{service}")
    assert path.calls[1].service_time_s == pytest.approx(0.01)
    assert not has_unmatched_names(case)


@pytest.mark.parametrize(("host", "steps"), [("shop.example", ("shop/web",)), ("other.example", ())])
def test_a_loopback_address_does_not_hide_the_backend(tmp_path, host, steps):
    case = load(tmp_path, traefik_spans(host, address="127.0.0.1"), "traefik", ROUTES)
    assert (list_steps(case), has_unmatched_names(case)) == ({"GET /": steps}, not steps)


def test_a_local_call_beside_a_named_backend_adds_none(tmp_path):
    authentication = Span("traefik", 3, 1, "CLIENT", "GET", attributes={"url.full": "http://127.0.0.1:4180/"})
    case = load(tmp_path, [*traefik_spans(), authentication], "traefik", running_pod("web", WEB_IP))
    assert (list_steps(case), has_unmatched_names(case)) == ({"GET /": ("shop/web",)}, False)


def test_a_route_outranks_a_pod_that_has_taken_over_the_address(tmp_path):
    case = load(tmp_path, traefik_spans(path="/cart"), "traefik", ROUTES, running_pod("web", WEB_IP))
    assert list_steps(case) == {"GET /cart": ("shop/cart",)}


@pytest.mark.parametrize(
    ("product", "target", "has_pod", "steps"),
    [
        ("traefik", "web", False, ()),
        ("traefik", "web", True, ("shop/web",)),
        ("traefik", "api@internal", False, ("shop/cart",)),
        ("nginx", "web", False, ("shop/cart",)),
    ],
)
def test_an_ingress_does_not_take_the_requests_of_an_ingress_route(tmp_path, product, target, has_pod, steps):
    rule = {"match": "PathPrefix(`/items`)", "services": [{"name": target}]}
    route = {**ingress(), "apiVersion": "traefik.io/v1alpha1", "kind": "IngressRoute", "spec": {"routes": [rule]}}
    spans = traefik_spans(path="/items") if product == "traefik" else [nginx_span(path="/items")]
    pods = [running_pod("web", WEB_IP)] if has_pod else []
    case = load(tmp_path, spans, product, ingress(("shop.example", "/", "cart")), route, *pods)
    assert [*list_steps(case).values()] == [steps]
    assert has_unmatched_names(case) == (not steps)


@pytest.mark.parametrize("product", ["traefik", "nginx"])
def test_a_request_without_a_route_stays_unmatched(tmp_path, product):
    spans = traefik_spans("other.example") if product == "traefik" else [nginx_span("other.example")]
    case = load(tmp_path, spans, product, ROUTES)
    assert case.model.paths[0].steps == ("shop/edge",)
    assert has_unmatched_names(case)


@pytest.mark.parametrize(("other_host", "steps"), [("*.example", ("shop/web",)), ("shop.example", ())])
def test_an_exact_host_outranks_a_wildcard_and_a_tie_stays_unmatched(tmp_path, other_host, steps):
    routes = ingress(("shop.example", "/", "web"), (other_host, "/", "cart"))
    case = load(tmp_path, [nginx_span()], "nginx", routes)
    assert (list_steps(case), has_unmatched_names(case)) == ({"/": steps}, not steps)


def test_a_few_requests_without_a_route_are_answered_by_the_proxy(tmp_path):
    spans = [nginx_span(duration_ms=100), nginx_span("scanner.example", "/admin", trace=2, start_ms=500, duration_ms=1)]
    case = load(tmp_path, spans, "nginx", ROUTES)
    assert list_steps(case) == {"/": ("shop/web",), "/admin": ()}
    assert not has_unmatched_names(case)


@pytest.mark.parametrize("cluster", ["cart", "outbound|80||cart.shop.svc.cluster.local"])
@pytest.mark.parametrize("has_client_span", [True, False])
def test_the_upstream_cluster_of_envoy_names_the_backend(tmp_path, cluster, has_client_span):
    attributes = {"http.method": "GET", "http.url": "http://shop.example/items/17", "upstream_cluster": cluster}
    client = Span("edge", 2, 1, "CLIENT", attributes={"peer.address": "10.42.7.7:80", "upstream_cluster": cluster})
    spans = [Span("edge", name="ingress", attributes=attributes), *([client] if has_client_span else [])]
    assert list_steps(load(tmp_path, spans, "envoy")) == {"GET /items/{id}": ("shop/cart",)}


def test_paths_that_only_the_url_tells_apart_are_bounded(tmp_path):
    words = [first + second for first in "abcdefghij" for second in "klmnopqrst"]
    paths = [*(f"/posts/{word}?token=secret" for word in words), "/cart"]
    spans = [
        Span("web", name="GET", trace=trace, start_ms=trace, attributes={**GET, "url.path": path})
        for trace, path in enumerate(paths, 1)
    ]
    assert list(list_steps(load(tmp_path, spans, "envoy"))) == ["GET /posts/{id}", "GET /cart"]


@pytest.mark.slow
def test_today_is_the_same_in_every_question_and_the_proxy_needs_no_workers(tmp_path):
    spans = [nginx_span(trace=trace, start_ms=100 * trace, duration_ms=40) for trace in range(1, 60)]
    model = builders.document(
        "Model", stations=[{"step": "shop/cart", "servers": 1}], populations=[{"name": "all", "rate": 30}]
    )
    routes, scale = ingress(("shop.example", "/", "cart")), application("cart", replicas=4)[0]
    case = load(tmp_path, spans, "nginx", routes, model, scale)
    today, busier = (gxsim.paths(case, rate=rate, advise=False) for rate in (None, 60))
    assert today.traced.total.today_p99_s == busier.traced.total.today_p99_s
    assert not busier.unproven_steps
