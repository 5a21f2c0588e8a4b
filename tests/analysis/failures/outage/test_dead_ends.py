"""A host or Service that ``check`` finds dead does not meet its recovery target."""

import pytest

import gxsim
from gxsim.analysis.failures.targets.judge import Status
from gxsim.simulation.reasons import ReasonCode
from tests.support import builders as k8s
from tests.support.answers import advice

HOST = "shop.example.com"
NODES = [k8s.node(name, ready=True) for name in "ab"]
CALLS_DB = k8s.container(env=[{"name": "DATABASE_URL", "value": "postgres://db.shop.svc.cluster.local:80/shop"}])


def app(key, **options):
    return [*k8s.running(k8s.deployment(key, **options), "ab"), k8s.service(key)]


def ingress(service="web", port=80):
    backend = {"service": {"name": service, "port": {"number": port}}}
    paths = [{"path": "/", "pathType": "Prefix", "backend": backend}]
    spec = {"rules": [{"host": HOST, "http": {"paths": paths}}]}
    return k8s.resource("Ingress", "shop/front", "networking.k8s.io/v1", spec=spec)


def deny_all(direction):
    spec = {"podSelector": {"matchLabels": {"app": "web"}}, "policyTypes": [direction]}
    return k8s.resource("NetworkPolicy", "shop/deny", "networking.k8s.io/v1", spec=spec)


def write(tmp_path, *objects, containers=None):
    cluster = k8s.snapshot(*NODES, *app("shop/web", containers=containers), *app("shop/db"), *objects)
    return k8s.write_list(tmp_path / "cluster.json", cluster)


def survive(path, target=HOST, **suite):
    targets = k8s.document("Suite", "targets", expect=[f"unavailable({target}) < 2m"], **suite)
    return gxsim.survive(path, suite=targets, sizes=(1,), advise=False, score=False, jobs=1)


def list_outages(path):
    findings = gxsim.check(path).all_findings
    return [item.rule for item in findings if item.severity == "error" and item.verdict == "permanent-outage"]


def statuses_of_host(result):
    return {item.status for item in result.assessment.judgements if item.impact.object.name == HOST}


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "rule", "code"),
    [
        ([ingress(port=8080)], "no-endpoint", ReasonCode.BACKEND_LACKS_PORT),
        ([ingress(service="gone")], "no-endpoint", ReasonCode.BACKEND_DOES_NOT_EXIST),
        ([ingress(), deny_all("Ingress")], "connection", ReasonCode.BACKEND_DENIED),
        ([ingress(), deny_all("Egress")], "connection", ReasonCode.BACKEND_DOWN),
    ],
    ids=["missing port", "missing Service", "ingress denied", "egress denied"],
)
def test_a_dead_host_is_down_now(tmp_path, objects, rule, code):
    path = write(tmp_path, *objects, containers=[CALLS_DB])
    assert list_outages(path) == [rule]
    result = survive(path)
    assert result.down_now[HOST].reason.code is code
    assert Status.VIOLATED in statuses_of_host(result)
    assert result.verdict == "permanent-outage"


@pytest.mark.slow
@pytest.mark.parametrize("objects", [[], [deny_all("Egress")]], ids=["no policy", "egress denied without calls"])
def test_a_working_host_meets_its_target(tmp_path, objects):
    path = write(tmp_path, ingress(), *objects)
    assert list_outages(path) == []
    result = survive(path)
    assert (result.already_down, result.assessment.fails) == ({}, False)


@pytest.mark.slow
def test_an_exception_accepts_a_dead_host(tmp_path):
    exception = {"object": HOST, "rule": "no-endpoint", "reason": "not launched yet", "lastDay": "2999-01-01"}
    result = survive(write(tmp_path, ingress(port=8080)), exceptions=[exception])
    assert statuses_of_host(result) == {Status.ACCEPTED}
    assert (result.already_down, result.assessment.fails) == ({}, False)


@pytest.mark.slow
def test_a_backend_that_the_manifests_lack_is_undecided(tmp_path):
    objects = [k8s.deployment("shop/web", 2), k8s.service("shop/web"), ingress(service="elsewhere")]
    path = k8s.write_yaml(tmp_path / "shop.yaml", objects)
    assert list_outages(path) == []
    result = survive(path)
    assert statuses_of_host(result) == {Status.UNDECIDED}
    assert (result.already_down, result.verdict) == ({}, "unknown")
    assert "Add shop/elsewhere to the input, or correct the route." in advice(result, "Needs")
