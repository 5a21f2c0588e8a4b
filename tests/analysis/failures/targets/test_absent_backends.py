"""A backend that a target rests on and the input lacks is named in a warning that passes."""

import pytest

import gxsim
from gxsim.analysis.base.state.initial_state import build_initial_state
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.suite import resolve_suite
from gxsim.analysis.failures.targets.unseen import find_absent_backends
from gxsim.commands.failures.survive.written_plan import write_plan
from gxsim.model.spec.suite import Disruption
from tests.support import builders as b
from tests.support.answers import screen
from tests.support.suites import component, exception, suite

NODES = [b.node(name, zone=name) for name in "abc"]
API = component("shop/api", "api", calls="nats.pubsub")


def absent_services(objects, pattern="*"):
    case = gxsim.load([*NODES, *objects])
    classifier = ImpactClassifier(case, build_initial_state(case, case.placement)[0])
    judge = Judge(resolve_suite(case, suite(f"unavailable({pattern}) < 2m")), classifier)
    return [backend.service for backend in find_absent_backends(judge, [Disruption.NODE])]


@pytest.mark.parametrize(
    ("host", "services"),
    [
        ("orders.data.svc.cluster.local", ["data/orders"]),
        ("nats.pubsub:4222", ["pubsub/nats"]),
        ("mysql", ["shop/mysql"]),
        ("kafka-0.kafka-headless", ["shop/kafka-headless"]),
        ("kafka-0.brokers.events", ["events/brokers"]),
        ("github.com", []),
        ("bund.de", []),
        ("db-1.example.org", []),
        ("metadata.google.internal", []),
        ("kubernetes.default.svc", []),
        ("collector.monitoring:4317", []),
        ("otel-collector.monitoring", []),
        ("auth.secret-domain", []),
        ("api", []),
        ("kube-dns.kube-system.svc.cluster.local", []),
        ("fluent-bit.logging", []),
        ("backend.qa:8080", ["qa/backend"]),
    ],
)
def test_only_hosts_inside_the_cluster_count_and_telemetry_does_not(host, services):
    assert absent_services(component("shop/api", "api", calls=host)) == services


@pytest.mark.parametrize(
    ("variable", "value", "services"),
    [
        ("ENDPOINTS_CATALOG", "http://catalog.stock.svc", ["stock/catalog"]),
        ("CONNECTION_STRING", "jdbc:postgresql://orders.data:5432/shop", ["data/orders"]),
        ("NATS", "nats://user:password@nats:4222", ["shop/nats"]),
        ("NATS", "nats://user:12/34@nats:4222", []),
        ("CACHE", "memory://sessions", []),
        ("CORS_ORIGINS", "http://web.front.svc", []),
    ],
)
def test_the_url_of_a_service_counts_in_any_variable(variable, value, services):
    container = b.container(env=[{"name": variable, "value": value}])
    assert absent_services([b.deployment("shop/api", containers=[container])]) == services


def test_a_drain_warns_of_it():
    result = gxsim.drain([*NODES, *API], "a", max_downtime="2m")
    assert result.verdict is Verdict.WARNING
    assert "nats.pubsub" in screen(result)


@pytest.mark.parametrize(("pattern", "services"), [("shop/web", ["pubsub/nats"]), ("shop/blog", [])])
def test_the_target_of_a_client_counts(pattern, services):
    others = [*component("shop/web", "web", calls="api"), *component("shop/blog", "blog")]
    assert absent_services([*API, *others], pattern) == services


@pytest.mark.slow
def test_it_is_a_warning_until_an_exception_accepts_it():
    result = gxsim.survive([*NODES, *API], sizes=1, score=False, max_downtime="2m")
    [row] = result.tables["applications"].rows()
    assert (result.verdict, result.assessment.fails) == (Verdict.WARNING, False)
    assert (row["status"], [*row["absent_backends"]]) == ("met", ["nats.pubsub"])
    assert "nats.pubsub" in screen(result)
    assert write_plan(result).verdict is Verdict.OK


@pytest.mark.slow
def test_check_does_not_call_its_exception_unused():
    accepted = suite("unavailable(*) < 2m", exceptions=[exception("pubsub/nats", "no-endpoint")])
    rows = gxsim.check([*NODES, *API], suite=accepted).tables["exceptions"].rows()
    assert [row["state"] for row in rows] == ["used"]
