"""Dependencies from the call metrics of OpenTelemetry, Istio and Linkerd."""

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.errors import ScenarioError
from tests.support import builders


def application(key, on="a", **container):
    workload = builders.workload("Deployment", key, 1)
    workload["spec"]["template"]["spec"]["containers"][0].update(container)
    return [*builders.running(workload, [on]), builders.service(key)]


def trace(client, server, **labels):
    return {"client": client, "server": server, **labels}


def istio(caller, target, namespace="shop"):
    source = {"source_workload": caller, "source_workload_namespace": "shop"}
    return source | {"destination_service_name": target, "destination_service_namespace": namespace}


LINKERD = {"namespace": "shop", "pod": "web-0", "deployment": "web", "dst_namespace": "shop", "dst_service": "cart"}


@pytest.fixture
def inputs(tmp_path):
    def write(series, *others, value="3"):
        objects = [builders.node("a"), builders.node("b"), *application("shop/web"), *application("shop/cart", "b")]
        results = [{"metric": labels, "value": [1.7e9, value]} for labels in series]
        response = {"status": "success", "data": {"resultType": "vector", "result": results}}
        return [
            builders.write_list(tmp_path / "cluster.json", builders.snapshot(*objects, *others)),
            builders.write_json(tmp_path / "calls.json", response),
        ]

    return write


def observed(result):
    rows = (row for row in result.dependencies.rows() if row["source"] == "observed")
    return [(row["from"], row["to_namespace"], row["to"], row["kind"]) for row in rows]


WEB_CALLS_CART = ("Deployment/web", "shop", "Service/cart", "answer")


@pytest.mark.parametrize("labels", [trace("web", "cart"), istio("web", "cart"), LINKERD])
def test_each_system_gives_the_same_edge(inputs, labels):
    result = gxsim.graph(inputs([labels]))
    assert observed(result) == [WEB_CALLS_CART]
    assert [note for note in result.notes if note.category == "without effect"] == []


@pytest.mark.parametrize(
    ("labels", "value"),
    [
        (trace("web", "cart"), "0"),
        (trace("web", "web"), "3"),
        (trace("user", "web"), "3"),
        (trace("web", "cart", connection_type="messaging_system"), "3"),
        (istio("unknown", "cart"), "3"),
        (istio("web", "PassthroughCluster", "unknown"), "3"),
    ],
)
def test_series_that_show_no_dependency_are_ignored(inputs, labels, value):
    result = gxsim.graph(inputs([labels], value=value))
    assert observed(result) == []
    assert [note for note in result.notes if note.category == "without effect"] == []


def test_names_that_match_nothing_or_several_objects_are_listed(inputs):
    result = gxsim.graph(inputs([trace("web", "cart"), trace("web", "legacy")], *application("test/cart")))
    assert observed(result) == []
    listed = [note.subject.split()[-1] for note in result.notes if note.subject.startswith("observed calls")]
    assert listed == ["legacy", "cart"]


def test_a_namespace_label_tells_namesakes_apart(inputs):
    files = inputs([trace("web", "cart", server_k8s_namespace_name="shop")], *application("test/cart"))
    assert observed(gxsim.graph(files)) == [WEB_CALLS_CART]


def test_a_trace_names_a_workload_by_its_service_name_variable(inputs):
    payments = application("shop/pay", env=[{"name": "OTEL_SERVICE_NAME", "value": "PaymentService"}])
    result = gxsim.graph(inputs([trace("web", "PaymentService")], *payments))
    assert observed(result) == [("Deployment/web", "shop", "Service/pay", "answer")]


def test_proxies_and_scrapers_do_not_depend_on_what_they_call(inputs):
    proxy = application("shop/proxy", image="registry.k8s.io/ingress-nginx/controller:v1.11.0")
    scraper = application("shop/metrics", image="quay.io/prometheus/prometheus:v3.0.0")
    result = gxsim.graph(inputs([istio("proxy", "web"), istio("metrics", "web")], *proxy, *scraper))
    assert observed(result) == [("Deployment/metrics", "shop", "Service/web", "telemetry")]


def test_a_call_that_the_manifest_also_names_is_one_edge(inputs):
    api = application("shop/api", env=[{"name": "CART_URL", "value": "http://cart:80"}])
    result = gxsim.graph(inputs([trace("api", "cart")], *api))
    assert [edge.is_observed for edge in result.edges if edge.source.name == "api" and edge.target.name == "cart"] == [
        True
    ]


def test_calls_of_several_clusters_are_not_merged(inputs):
    with pytest.raises(ScenarioError, match="several clusters"):
        gxsim.graph(inputs([trace("web", "cart", cluster=name) for name in ("prod", "test")]))


@pytest.mark.slow
def test_the_caller_is_at_risk_until_the_exported_entry_is_confirmed(inputs, tmp_path):
    def state_of_web(files):
        failing = gxsim.lose(files, "b", advise=False).tables["failing"].rows()
        return {row["state"] for row in failing if row["object"] == "shop/web"}

    cluster, calls = inputs([istio("web", "cart")])
    exported = CliRunner().invoke(app, ["graph", "-f", str(cluster), "-f", str(calls), "-o", "yaml"]).stdout
    unconfirmed = builders.write_text(tmp_path / "needs.yaml", exported)
    confirmed = builders.write_text(tmp_path / "confirmed.yaml", exported.replace(", label: observed", ""))
    assert state_of_web([cluster]) == set()
    assert state_of_web([cluster, calls]) == state_of_web([cluster, unconfirmed]) == {"may fail"}
    assert state_of_web([cluster, calls, confirmed]) == {"fails"}
    assert observed(gxsim.graph([cluster, unconfirmed])) == [WEB_CALLS_CART]
