"""A Service without endpoints is down only if somebody would notice."""

import pytest

import gxsim
from gxsim.analysis.inputs.case import resolve_case
from gxsim.commands.changes.check.check import check
from tests.support import builders as b

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

NODES = [b.node("n0", cpu="2"), b.node("n1", cpu="8")]
LEFTOVER = b.service("shop/orders-api")  # One character away from the workload that has replaced its own.
ORDERS = [*b.running(b.deployment("shop/ordersapi"), ["n0", "n1"]), b.service("shop/ordersapi")]


def write_snapshot(folder, *objects, name="cluster.yaml"):
    return b.write_yaml(folder / name, b.snapshot(*objects))


def list_severities(paths, name):
    findings = check(resolve_case(paths)).findings
    return [row["severity"] for row in findings.rows() if row["object"] == name]


def call(service):
    return [b.container(env=[{"name": "API_URL", "value": f"http://{service}.shop.svc"}])]


def build_cron_job(*, suspend):
    job = {"template": {"spec": {"containers": call("orders-api"), "restartPolicy": "Never"}}}
    spec = {"schedule": "0 * * * *", "suspend": suspend, "jobTemplate": {"spec": job}}
    return b.resource("CronJob", "shop/report", "batch/v1", spec=spec)


# ---- Services that select nothing ----

REFERENCE = {"namespace": "shop", "name": "orders-api"}
CLIENTS = {
    "workload": b.running(b.deployment("shop/web", containers=call("orders-api")), ["n0"]),
    "APIService": [b.resource("APIService", "v1.orders", "apiregistration.k8s.io/v1", spec={"service": REFERENCE})],
    "Route": [b.resource("Route", "shop/orders", "route.openshift.io/v1", spec={"host": "a.b", "to": REFERENCE})],
    "IngressRoute": [
        b.resource("IngressRoute", "shop/orders", "traefik.io/v1alpha1", spec={"routes": [{"services": [REFERENCE]}]})
    ],
}
FORMER_CLIENTS = {
    "none": [],
    "scaled to zero": b.running(b.deployment("shop/web", containers=call("orders-api")), []),
}


@pytest.mark.slow_variations
@pytest.mark.parametrize("clients", FORMER_CLIENTS)
def test_a_leftover_service_is_one_warning(tmp_path, clients):
    path = write_snapshot(tmp_path, *NODES, *ORDERS, LEFTOVER, *FORMER_CLIENTS[clients])
    assert list_severities(path, "shop/orders-api") == ["warning"]


@pytest.mark.parametrize(("is_manifest", "is_unsafe"), [(False, False), (True, True)])
def test_a_leftover_service_fails_survive_only_as_a_manifest(tmp_path, is_manifest, is_unsafe):
    service = b.write_yaml(tmp_path / "service.yaml", [LEFTOVER if is_manifest else b.live(LEFTOVER)])
    result = gxsim.survive([write_snapshot(tmp_path, *NODES, *ORDERS), service], score=False)
    assert result.is_unsafe == is_unsafe


def test_a_leftover_service_is_a_warning_in_a_backup_without_nodes_and_pods(tmp_path):
    path = write_snapshot(tmp_path, b.deployment("shop/ordersapi", 2), LEFTOVER)
    assert list_severities(path, "shop/orders-api") == ["warning"]


def test_the_name_of_a_running_workload_is_no_client(tmp_path):
    path = write_snapshot(tmp_path, *NODES, *ORDERS[:-1], b.service("shop/ordersapi", selector={"old": "label"}))
    assert list_severities(path, "shop/ordersapi") == ["warning"]


@pytest.mark.slow_variations
@pytest.mark.parametrize("clients", CLIENTS)
def test_a_service_with_a_client_is_an_error(tmp_path, clients):
    path = write_snapshot(tmp_path, *NODES, *ORDERS, LEFTOVER, *CLIENTS[clients])
    assert list_severities(path, "shop/orders-api") == ["error"]


@pytest.mark.parametrize(("has_ended", "is_needed"), [(True, False), (False, True)])
def test_a_job_is_a_client_until_it_has_ended(tmp_path, has_ended, is_needed):
    job = b.workload("Job", "shop/import", containers=call("orders-api"), pod_spec={"restartPolicy": "Never"})
    ended = job | {"status": {"succeeded": 1, "conditions": [{"type": "Complete", "status": "True"}]}}
    path = write_snapshot(tmp_path, *NODES, *ORDERS, LEFTOVER, *([ended] if has_ended else b.running(job, ["n0"])))
    assert list_severities(path, "shop/orders-api") == ["error" if is_needed else "warning"]


@pytest.mark.parametrize(("suspend", "severity"), [(True, "warning"), (False, "error")])
def test_a_cron_job_is_a_client_unless_it_is_suspended(tmp_path, suspend, severity):
    path = write_snapshot(tmp_path, *NODES, *ORDERS, LEFTOVER, build_cron_job(suspend=suspend))
    assert list_severities(path, "shop/orders-api") == [severity]


@pytest.mark.slow_variations
@pytest.mark.parametrize("spec", [{"type": "NodePort"}, {"type": "LoadBalancer"}, {"externalIPs": ["203.0.113.7"]}])
def test_an_exposed_service_is_an_error(tmp_path, spec):
    path = write_snapshot(tmp_path, *NODES, *ORDERS, b.service("shop/orders-api", **spec))
    assert list_severities(path, "shop/orders-api") == ["error"]


def test_a_mistyped_selector_in_a_manifest_is_an_error(tmp_path):
    manifest = b.write_yaml(tmp_path / "service.yaml", [LEFTOVER])
    assert list_severities([write_snapshot(tmp_path, *NODES, *ORDERS), manifest], "shop/orders-api") == ["error"]


def test_a_change_that_empties_an_exported_service_is_an_error(tmp_path):
    before = write_snapshot(tmp_path, *NODES, *ORDERS)
    mistyped = b.service("shop/ordersapi", selector={"app": "orders-api"})
    after = write_snapshot(tmp_path, *NODES, *ORDERS[:-1], mistyped, name="after.yaml")
    assert gxsim.diff(before, after).verdict.is_error


# ---- workloads that are scaled to zero ----


@pytest.mark.parametrize(("kind", "is_down"), [("telemetry", False), ("answer", True)])
def test_a_scrape_does_not_need_a_workload_that_is_scaled_to_zero(kind, is_down):
    prizes = [*b.running(b.deployment("shop/prizes"), []), b.service("shop/prizes")]
    dependency = {"from": "shop/Deployment/ordersapi", "to": "Service/prizes", "kind": kind, "source": "chosen"}
    objects = [*b.snapshot(*NODES, *ORDERS, *prizes), b.document("Model", needs=[dependency])]
    assert ("shop/prizes" in gxsim.place(objects).beginning.unready_services) == is_down


def build_deployment_config(name, on, **options):
    """Build the ReplicationController of a DeploymentConfig, with a pod on each node in *on*."""
    owner = {"ownerReferences": [b.owner_reference("DeploymentConfig", name) | {"apiVersion": "apps.openshift.io/v1"}]}
    labels = {"app": name}
    options |= {"labels": labels, "selector": labels, "metadata": owner}
    return [*b.running(b.workload("ReplicationController", f"shop/{name}-1", **options), on), b.service(f"shop/{name}")]


@pytest.mark.slow_variations
@pytest.mark.parametrize(("caller_nodes", "is_down"), [([], False), (["n0", "n1"], True)])
def test_a_deployment_config_at_zero_is_down_only_if_a_running_workload_needs_it(tmp_path, caller_nodes, is_down):
    caller = build_deployment_config("signup", caller_nodes, containers=call("prizes"))
    path = write_snapshot(tmp_path, *NODES, *ORDERS, *caller, *build_deployment_config("prizes", []))
    assert ("error" in list_severities(path, "shop/prizes")) == is_down
    assert ("shop/prizes" in gxsim.survive(path, score=False).already_down) == is_down


@pytest.mark.parametrize(("caller_nodes", "severities"), [([], ["warning"]), (["n0", "n1"], ["error"])])
def test_a_deployment_config_without_a_controller_is_down_only_if_needed(tmp_path, caller_nodes, severities):
    config = b.workload("DeploymentConfig", "shop/prizes", 0) | {"apiVersion": "apps.openshift.io/v1"}
    caller = b.running(b.deployment("shop/signup", containers=call("prizes")), caller_nodes)
    path = write_snapshot(tmp_path, *NODES, *ORDERS, *caller, config, b.service("shop/prizes"))
    assert list_severities(path, "shop/prizes") == severities
