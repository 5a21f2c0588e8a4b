"""K3s ServiceLB binds the ports of each LoadBalancer Service on every node."""

from pathlib import Path

import pytest
import yaml

import gxsim

NODE = """\
apiVersion: v1
kind: Node
metadata: {name: NAME, labels: {kubernetes.io/hostname: NAME}, annotations: {k3s.io/node-args: '[ARGUMENTS]'}}
status: {allocatable: {cpu: "4", memory: 8Gi, pods: "110"}, nodeInfo: {kubeletVersion: VERSION}}
---
"""
SERVICE = """\
apiVersion: v1
kind: Service
metadata: {{name: {name}{more}}}
spec: {{type: LoadBalancer, ports: [{{port: {port}}}]}}
---
"""


def waiting(path: Path, version: str = "v1.33.3+k3s1", arguments: str = "", services: str = "") -> list[str]:
    nodes = NODE.replace("VERSION", version).replace("ARGUMENTS", arguments)
    path.write_text(nodes.replace("NAME", "pine") + nodes.replace("NAME", "fir") + services)
    return [row["pod"].rpartition("-")[0] for row in gxsim.place(path).pods().rows() if not row["node"]]


@pytest.mark.parametrize(
    ("version", "arguments", "port", "pending"),
    [
        ("v1.33.3+k3s1", "", 80, 2),
        ("v1.33.3+k3s1", "", 81, 0),
        ("v1.33.3+k3s1", '"server","--disable","servicelb"', 80, 0),
        ("v1.33.3", "", 80, 0),
    ],
)
def test_the_second_service_of_a_port_gets_no_pods(
    tmp_path: Path, version: str, arguments: str, port: int, pending: int
) -> None:
    """k3s-io/k3s#1969: Traefik holds port 80 of every node."""
    services = SERVICE.format(name="traefik", port=80, more="") + SERVICE.format(name="web", port=port, more="")
    names = waiting(tmp_path / "cluster.yaml", version, arguments, services)
    assert names == ["kube-system/svclb-web-new"] * pending


def test_a_live_service_without_its_daemon_set_is_served_by_another_controller(tmp_path: Path) -> None:
    services = SERVICE.format(name="traefik", port=80, more=", uid: a") + SERVICE.format(name="web", port=80, more="")
    assert waiting(tmp_path / "cluster.yaml", services=services) == []


def balanced(name: str, port: int, kind: str = "LoadBalancer") -> str:
    return SERVICE.format(name=name, port=port, more="").replace("LoadBalancer", kind)


def as_snapshot(name: str, port: int) -> str:
    """The DaemonSet and the pods that ServiceLB has made for a Service."""
    labels = {"svccontroller.k3s.cattle.io/svcname": name, "svccontroller.k3s.cattle.io/svcnamespace": "default"}
    spec = {"containers": [{"name": "lb", "image": "lb:1", "ports": [{"containerPort": port, "hostPort": port}]}]}
    metadata = {"name": f"svclb-{name}-1a", "namespace": "kube-system", "uid": name}
    owner = {"apiVersion": "apps/v1", "kind": "DaemonSet", "name": metadata["name"], "uid": name, "controller": True}
    daemons = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": spec}}
    objects = [{"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": metadata, "spec": daemons}]
    for node in ("pine", "fir"):
        own = {"name": f"svclb-{name}-1a-{node}", "uid": name + node, "labels": labels, "ownerReferences": [owner]}
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
        pod = {"metadata": metadata | own, "spec": spec | {"nodeName": node}, "status": status}
        objects.append({"apiVersion": "v1", "kind": "Pod", **pod})
    return "".join(f"{yaml.safe_dump(obj)}---\n" for obj in objects)


@pytest.mark.slow
@pytest.mark.parametrize("running", ["", as_snapshot("traefik", 443) + as_snapshot("web", 8443)], ids=["new", "live"])
@pytest.mark.parametrize(
    ("change", "pods", "pending"),
    [
        (balanced("web", 443), 4, 1),
        (balanced("traefik", 443, "ClusterIP"), 2, 0),
        (balanced("traefik", 443, "ClusterIP") + balanced("nginx", 443), 4, 0),
        (balanced("traefik", 9443) + balanced("nginx", 443), 6, 0),
    ],
    ids=["to a port that is taken", "no balancer any more", "replaced by another", "moved for another"],
)
def test_the_daemon_set_follows_its_service(tmp_path: Path, running: str, change: str, pods: int, pending: int) -> None:
    cluster, file, scenario = (tmp_path / f"{name}.yaml" for name in ("cluster", "change", "scenario"))
    waiting(cluster, services=balanced("traefik", 443) + balanced("web", 8443) + running)
    file.write_text(change)
    fault = {"kind": "Operation", "action": "apply", "at": "1m", "parameters": {"file": file.name}}
    spec = {"manifests": [cluster.name], "horizon": "20m", "faults": [fault]}
    scenario.write_text(
        yaml.safe_dump({"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "metadata": {"name": "lb"}, "spec": spec})
    )
    for state in (gxsim.whatif(cluster, apply=file).after.state, gxsim.run(scenario).state):
        assert (state.pod_active.sum(), (state.pod_active & (state.pod_node < 0)).sum()) == (pods, pending)
