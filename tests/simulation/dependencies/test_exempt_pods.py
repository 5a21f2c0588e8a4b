"""Collectors, debug pods and single pods of the control plane are no risks of their own."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.changes.check.report.screen import check_answer
from gxsim.simulation.dependencies.workloads import find_diagnostics, index_workloads
from tests.support import builders as k8s
from tests.support.cases.recorded import ago, list_problems, save, served, write

SHELL = k8s.container(stdin=True, stdinOnce=True, securityContext={"privileged": True})
DIAGNOSTICS = {
    "Sonobuoy": [k8s.pod("tools/run", "c", labels={"app": "run", "component": "sonobuoy"}), k8s.service("tools/run")],
    "must-gather": [k8s.pod("openshift-must-gather-x7k2p/gather", "c")],
    "support bundle": served("tools/bundle", "c", labels={"app": "bundle", "rancher/supportbundle": "today"}),
    "Troubleshoot": [k8s.pod("shop/run-pod", "c", labels={"troubleshoot-role": "run-collector"}, ready=False)],
    "kubectl debug node": [k8s.pod("default/node-debugger-c-x7k2p", "c", hostPID=True)],
    "kubectl debug": [k8s.pod("shop/copy", "c", containers=[k8s.container(), k8s.container("debugger-x7k2p")])],
    "kubectl run -it": [k8s.pod("shop/shell", "c", containers=[SHELL])],
    "netshoot": [k8s.pod("shop/tmp", "c", containers=[k8s.container(image="nicolaka/netshoot")])],
}


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", DIAGNOSTICS)
def test_a_diagnostic_pod_is_no_risk(tmp_path, name):
    path = write(tmp_path, *DIAGNOSTICS[name])
    assert list_problems(gxsim.check(path)) == []
    assert gxsim.survive(path, score=False).single_points() == []
    lost = gxsim.lose(path, "c", advise=False)
    assert (lost.verdict, len(lost.missing_pods)) == (Verdict.OK, 0)


@pytest.mark.slow
@pytest.mark.parametrize("name", DIAGNOSTICS)
def test_an_anonymised_snapshot_still_shows_a_diagnostic_pod(tmp_path, name):
    assert list_problems(gxsim.check(save(write(tmp_path, *DIAGNOSTICS[name]), "--anonymise"))) == []


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "objects",
    [
        [k8s.pod("shop/app", "c")],
        [k8s.pod("shop/app", "c", labels={"app": "app"}, containers=[SHELL]), k8s.service("shop/app")],
    ],
    ids=["bare pod", "served"],
)
def test_another_bare_pod_remains_a_risk(tmp_path, objects):
    assert gxsim.lose(write(tmp_path, *objects), "c", advise=False).verdict is Verdict.PERMANENT_OUTAGE


def test_no_label_hides_a_manifest(tmp_path):
    manifest = k8s.deployment("shop/big", 1, cpu="100", labels={"app": "must-gather"})
    checked = gxsim.check([write(tmp_path), k8s.write_yaml(tmp_path / "big.yaml", [manifest])])
    assert ("shop/big", "not-ready") in list_problems(checked)


def control_plane(*args, zones=(None, None, None), ports=()):
    objects = []
    for number, zone in enumerate(zones, 1):
        name, address = f"cp-{number}", f"192.0.2.{number}"
        objects.append(k8s.node(name, cpu="2", zone=zone, control_plane=True, ready=True, heartbeat=ago(0)))
        declared = [{"containerPort": port} for port in ports]
        container = k8s.container("kube-apiserver", command=["kube-apiserver", *args], ports=declared)
        owner = k8s.owner_reference("Node", name)
        pod = k8s.pod(f"kube-system/kube-apiserver-{name}", name, owner=owner, containers=[container], hostNetwork=True)
        pod["status"]["podIP"] = address
        objects.append(pod)
    return objects


def on_addresses(*numbers, port=24007):
    subsets = [{"addresses": [{"ip": f"192.0.2.{number}"} for number in numbers], "ports": [{"port": port}]}]
    return [
        k8s.service("storage/disks", port, selector=None),
        k8s.resource("Endpoints", "storage/disks", subsets=subsets),
    ]


def list_causes(result):
    return [
        (row["application"], row["failed"]) for row in result.tables["root_causes"].rows() if row["failure"] == "node"
    ]


@pytest.mark.slow
def test_a_dependency_of_the_api_servers_makes_none_of_them_the_control_plane(tmp_path):
    login = served("auth/login", ["cp-1"])
    path = write(tmp_path, *control_plane("--oidc-issuer-url=https://login.auth.svc"), *login)
    assert list_causes(gxsim.survive(path, score=False)) == [("app:auth/login", ("cp-1",))]


@pytest.mark.slow
@pytest.mark.parametrize(("numbers", "causes"), [((1, 2, 3), []), ((2,), [("app:storage/disks", ("cp-2",))])])
def test_a_daemon_on_the_addresses_of_nodes_fails_with_all_of_them(tmp_path, numbers, causes):
    path = write(tmp_path, *control_plane(), *on_addresses(*numbers))
    assert list_causes(gxsim.survive(path, score=False)) == causes


def test_a_host_network_pod_is_the_endpoint_of_a_port_that_it_declares(tmp_path):
    path = write(tmp_path, *control_plane(ports=[6443]), *on_addresses(1, port=6443))
    [service] = [service for service in gxsim.load(path).cluster.services if service.name == "disks"]
    assert (service.endpoints, service.endpoint_nodes) == (("kube-system/kube-apiserver-cp-1",), ())


@pytest.mark.slow
def test_the_control_plane_and_its_etcd_are_one_root_cause(tmp_path):
    checked = gxsim.check(write(tmp_path, *control_plane(zones=("east", "east", "west"))))
    risks = check_answer(checked, with_fixes=False).risks
    assert [risk.name for risk in risks if risk.root_cause] == ["the control plane"]


def test_a_service_is_diagnostic_only_if_it_selects_collectors_and_nothing_else(tmp_path):
    web = k8s.pod("tools/web", "c", labels={"app": "web", "tier": "any"})
    collector = k8s.pod("tools/run", "c", labels={"app": "run", "tier": "any", "component": "sonobuoy"})
    services = [k8s.service(f"tools/{name}") for name in ("run", "web", "absent")]
    services += [k8s.service("tools/both", selector={"tier": "any"})]
    state = gxsim.place(write(tmp_path, web, collector, *services)).state
    diagnostics = find_diagnostics(state, index_workloads(state))
    assert {(vertex.kind, vertex.name) for vertex in diagnostics} == {("Pod", "run"), ("Service", "run")}
