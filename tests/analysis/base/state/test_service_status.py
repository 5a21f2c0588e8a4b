"""Each Service is serving, down, unused or unknown, and all commands agree on which."""

import pytest

import gxsim
from gxsim.analysis.base.state.service_status import ServiceStatus
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.changes.review.findings import ERROR, NO_ENDPOINT
from gxsim.commands.failures.availability.structure import build_fault_tree
from tests.support import builders as b
from tests.support.paths import SHARED

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

SERVING, DOWN, UNUSED, UNKNOWN, PLANNED = ServiceStatus
FLAGS = b.service("shop/flags")
ROUTE = b.resource(
    "Ingress", "shop/flags", spec={"defaultBackend": {"service": {"name": "flags", "port": {"number": 80}}}}
)
CALLER = b.deployment("shop/caller", containers=[b.container(env=[{"name": "FLAGS_URL", "value": "http://flags"}])])
OPERATED = b.with_metadata(FLAGS, ownerReferences=[b.owner_reference("Flagd", "flags")])
RESOURCE = b.resource("Flagd", "shop/features", "example.com/v1")
SNAPSHOTS = {
    "ready pod": ([FLAGS, *b.running(b.deployment("shop/flags"), "a")], SERVING),
    "Pending pod": ([FLAGS, *b.running(b.deployment("shop/flags", cpu="99"), [""])], DOWN),
    "leftover": ([FLAGS], UNUSED),
    "leftover of an operator": ([OPERATED], UNUSED),
    "scaled to zero": ([FLAGS, *b.running(b.deployment("shop/flags"), [])], UNUSED),
    "scaled to zero with a route": ([FLAGS, ROUTE, *b.running(b.deployment("shop/flags"), [])], DOWN),
    "route": ([FLAGS, ROUTE], DOWN),
    "route to an operator's Service": ([OPERATED, ROUTE], DOWN),
    "load balancer": ([b.service("shop/flags", type="LoadBalancer")], DOWN),
    "caller": ([FLAGS, *b.running(CALLER, "a")], DOWN),
    "caller at zero": ([FLAGS, *b.running(CALLER, [])], UNUSED),
    "wrong selector": ([FLAGS, *b.running(b.deployment("shop/flags", labels={"app": "toggles"}), "a")], UNUSED),
    "node port": ([b.service("shop/flags", type="NodePort")], UNUSED),
    "no selector": ([b.service("shop/flags", selector=None)], UNKNOWN),
}
MANIFESTS = {
    "leftover": ([FLAGS], UNUSED),
    "route": ([FLAGS, ROUTE], UNKNOWN),
    "route and an operator": ([FLAGS, ROUTE, RESOURCE], UNKNOWN),
}
DUMPS = sorted(SHARED.glob("truth/dumps/*/dump*"))


def write_snapshot(tmp_path, objects):
    base = [b.node("a"), b.node("b"), b.service("shop/web"), *b.running(b.deployment("shop/web"), "ab")]
    return b.write_list(tmp_path / "cluster.json", b.snapshot(*base, *objects))


def down_by_command(cluster, unavailable):
    """Return the Services that each command reports as down before any failure.

    *unavailable* has the keys of the subjects that are down according to ``availability``.
    """
    summary = gxsim.place(cluster).beginning
    down, services = set(summary.services_with(DOWN)), summary.services.keys()
    errors = [row for row in gxsim.check(cluster).findings.rows() if row["severity"] == ERROR]
    survive = gxsim.survive(cluster, sizes=1, most=1, zones=False, score=False, advise=False)
    return {
        "place": down,
        "check": {row["object"] for row in errors if row["rule"] == NO_ENDPOINT or "no endpoints" in row["message"]},
        "survive": set(survive.failing_before.columns["service"]) - {*summary.services_with(UNUSED)},
        "lose": set(gxsim.lose(cluster, survive.nodes[-1], advise=False).down_before),
        "availability": {key.removeprefix("Service ") for key in unavailable} & services,
    }


@pytest.mark.parametrize(("objects", "expected"), SNAPSHOTS.values(), ids=SNAPSHOTS)
def test_status_in_a_snapshot(tmp_path, objects, expected):
    assert gxsim.place(write_snapshot(tmp_path, objects)).beginning.services["shop/flags"] is expected


@pytest.mark.parametrize(("objects", "expected"), MANIFESTS.values(), ids=MANIFESTS)
def test_status_in_manifests(tmp_path, objects, expected):
    path = b.write_list(tmp_path / "app.json", [b.node("a"), b.deployment("shop/web"), *objects])
    assert gxsim.place(path).beginning.services["shop/flags"] is expected


def test_an_export_without_pods_cannot_show_that_a_service_is_down(tmp_path):
    objects = b.snapshot(b.node("a"), b.running(b.deployment("shop/web"), "a")[0], FLAGS, ROUTE)
    assert gxsim.place(b.write_list(tmp_path / "export.json", objects)).beginning.services["shop/flags"] is UNKNOWN


@pytest.mark.slow
@pytest.mark.usefixtures("rough_availability")
def test_an_unused_service_is_no_outage(tmp_path):
    assert gxsim.availability(write_snapshot(tmp_path, [FLAGS])).verdict < Verdict.OUTAGE


@pytest.mark.slow
@pytest.mark.parametrize(("objects", "expected"), SNAPSHOTS.values(), ids=SNAPSHOTS)
@pytest.mark.usefixtures("few_scheduling_orders", "rough_availability")
def test_commands_agree(tmp_path, objects, expected):
    path = write_snapshot(tmp_path, objects)
    found = down_by_command(path, gxsim.availability(path).failing)
    assert found == dict.fromkeys(found, {"shop/flags"} if expected is DOWN else set())


@pytest.mark.slow
@pytest.mark.skipif(not DUMPS, reason="needs the snapshots in ../shared")
@pytest.mark.parametrize("path", DUMPS, ids=lambda path: path.parent.name)
@pytest.mark.usefixtures("few_scheduling_orders")
def test_commands_agree_on_real_snapshots(path):
    case = gxsim.load(path)
    without_failures = build_fault_tree(case, rates={})
    found = down_by_command(case, [subject.key for subject in without_failures.failing])
    assert found == dict.fromkeys(found, found["place"])


def write_load_balancer(tmp_path, key, **spec):
    """Write manifests with one Deployment, shop/checkout, and a LoadBalancer Service *key*."""
    objects = [b.deployment("shop/checkout", 2), b.service(key, **{"type": "LoadBalancer", **spec})]
    return b.write_yaml(tmp_path / "shop.yaml", [b.node("a"), b.node("b"), *objects])


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("key", "app", "expected", "severity"),
    [
        ("shop/forms", "forms", UNKNOWN, "warning"),
        ("shop/front", "chekout", DOWN, "error"),
        ("shop/checkout", "forms", DOWN, "error"),
    ],
    ids=["workload in another repository", "typo", "named after a workload"],
)
def test_a_service_without_a_workload_is_down_only_if_its_selector_is_a_mistake(tmp_path, key, app, expected, severity):
    result = gxsim.check(write_load_balancer(tmp_path, key, selector={"app": app}))
    assert result.beginning.services[key] is expected
    assert [finding.severity for finding in result.all_findings if finding.rule == "selector"] == [severity]


def test_an_external_name_service_ignores_its_selector(tmp_path):
    spec = {"type": "ExternalName", "externalName": "pay.example.com", "selector": {"app": "checkout"}}
    [service] = gxsim.load(write_load_balancer(tmp_path, "shop/pay", **spec)).cluster.services
    assert (service.selector, service.external_name) == (None, "pay.example.com")
