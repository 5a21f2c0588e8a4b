"""Services that call each other, with their entry points and request load."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

import gxsim
from gxsim.analysis.base.fix_table import FIXES, defer_fixes
from gxsim.analysis.inputs.case import load
from gxsim.analysis.questions.latency.request_load import prepare_requests
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.commands.traffic.paths.fixes import find_fixes
from gxsim.commands.traffic.paths.simulate import PathsAnswer, simulate_paths
from gxsim.loader.case import Case
from gxsim.traffic.topology.routes import TrafficPlan, plan_traffic
from tests.support import builders
from tests.support.builders import Object
from tests.support.small_world import HOST, path

NGINX = "registry.k8s.io/ingress-nginx/controller:v1.12.0"
STOP = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["d"]}, "at": "16s"}


def service(name: str, *calls: str, replicas: int = 1, node: str = "", image: str = "app", **spec: Any) -> list[Object]:
    env = [{"name": f"{called.upper()}_URL", "value": f"http://{called}:80"} for called in calls]
    pod = {"containers": [{"name": "main", "image": image, "env": env}], "nodeSelector": {HOST: node} if node else {}}
    key, labels = f"shop/{name}", {"app": name}
    return [
        builders.deployment(key, replicas, labels=labels, pod_spec=pod),
        builders.service(key, **{"selector": labels} | spec),
    ]


def ingress(backend: str, ingress_class: str = "nginx") -> list[Object]:
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": backend, "port": {"number": 80}}}}
    spec = {"ingressClassName": ingress_class, "rules": [{"http": {"paths": [path]}}]}
    metadata = {"name": backend, "namespace": "shop"}
    return [{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec}]


def own(kind: str, **spec: Any) -> list[Object]:
    return [builders.document(kind, **spec)]


def written(folder: Path, *parts: list[Object]) -> Path:
    """A file with the nodes a to d and the objects of *parts*."""
    cluster = [
        *(builders.node(name, with_capacity=True, ready=True) for name in "abcd"),
        builders.resource("Namespace", "shop"),
    ]
    return builders.write_yaml(folder / "cluster.yaml", [obj for part in (cluster, *parts) for obj in part])


def paths(case, *, rate=None) -> PathsAnswer:
    """Simulate the requests of *case* once, and try no fix for the cluster."""
    result = simulate_paths(prepare_requests(load(case), rate))
    return replace(result, tables={**result.tables, FIXES.name: defer_fixes(lambda: find_fixes(result))})


def played(folder: Path, fault: Object, *parts: list[Object]) -> PathsAnswer:
    return gxsim.paths(written(folder, own("Scenario", horizon="100s", faults=[fault]), *parts), rate=100)


def findings(answer: PathsAnswer) -> list[tuple[str, str]]:
    return [(row["step"], row["finding"]) for row in answer.tables["remedies"].rows()]


ZONES = {"a1": "a", "a2": "a", "b1": "b", "c1": "c"}
WEB = {"workloads": ["default/Deployment/web"]}
ROLLOUT = {"kind": "Operation", "action": "rollout-restart", "selector": WEB, "at": "10s"}
Fields = dict[str, Any]


def world(
    folder: Path,
    *,
    faults: Sequence[Fields] = (ROLLOUT,),
    on: Sequence[str] = ("a1", "b1"),
    rate: float = 500,
    sleep_s: int = 0,
    grace_s: int = 30,
    version: str = "v1.34.1",
    deployment: Fields | None = None,
    service: Fields | None = None,
    station: Fields | None = None,
    edge: Fields | None = None,
    **model: Any,
) -> Case:
    """Users come by a1 to pods *on* some nodes, which are ready after 8 s and stop within 3 s."""
    amounts = {"cpu": "8", "memory": "16Gi", "pods": "20"}
    status = {"allocatable": amounts, "nodeInfo": {"kubeletVersion": version}}
    nodes = [
        {"apiVersion": "v1", "kind": "Node", "status": status}
        | {"metadata": {"name": name, "labels": {HOST: name, "topology.kubernetes.io/zone": zone}}}
        for name, zone in ZONES.items()
    ]
    labels = {"app": "web"}
    container: Fields = {
        "name": "main",
        "image": "any",
        "readinessProbe": {"tcpSocket": {"port": 80}, "periodSeconds": 1},
    }
    container |= {"lifecycle": {"preStop": {"exec": {"command": ["sleep", str(sleep_s)]}}}} if sleep_s else {}
    pod = {"containers": [container], "terminationGracePeriodSeconds": grace_s}
    spec = {
        "replicas": len(on),
        "selector": {"matchLabels": labels},
        "strategy": {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}},
        "template": {"metadata": {"labels": labels}, "spec": pod},
    }
    ports, metadata = {"selector": labels, "ports": [{"port": 80}]}, {"name": "web", "namespace": "default"}
    objects = [
        {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec | (deployment or {})},
        {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": ports | (service or {})},
    ]
    (folder / "cluster.yaml").write_text(builders.dump_yaml([*nodes, *objects]))
    chosen = {"source": "chosen"}
    documents = {
        "Model": {
            "populations": [{"name": "users", "latitude": 0, "longitude": 0, "edge": "a1", "rate": rate, **chosen}],
            "edges": [{"name": "proxy", "nodes": list(ZONES), **chosen, **(edge or {})}],
            "paths": [path("page", ["proxy", "default/web"])],
            "stations": [{"step": "*", "serviceTime": "1ms", "servers": 50, **chosen, **(station or {})}],
            "podTimings": [{"ready": "8s", "stop": "3s"}],
            **model,
        },
        "Placement": {"pods": [{"namespace": "default", "deployment": "web", "nodes": list(on)}]},
        "Scenario": {"manifests": ["cluster.yaml"], "model": "Model.yaml", "placement": "Placement.yaml"}
        | {"horizon": "70s", "dataPlane": ["traffic"], "faults": list(faults)},
    }
    for kind, fields in documents.items():
        (folder / f"{kind}.yaml").write_text(
            builders.dump_yaml([{"apiVersion": "gxsim/v1alpha1", "kind": kind, "spec": fields}])
        )
    return load(folder / "Scenario.yaml")


def failed(answer: PathsAnswer, cause: str = "") -> int:
    rows = [row for row in answer.tables["paths"].rows() if row["path"] == "page" and row["population"] == "users"]
    return sum(row[cause] if cause else row["sent"] - row["answered"] for row in rows)


def about(count: float) -> Any:
    """A Poisson number within four standard deviations."""
    return pytest.approx(count, abs=4 * count**0.5)


def plan_of(case: Case) -> TrafficPlan:
    return plan_traffic(case.model, simulate(case).timeline)


def scale(workload: str, replicas: int, at: str) -> dict[str, Any]:
    selector = {"workloads": [workload]}
    return {
        "kind": "Operation",
        "action": "scale",
        "selector": selector,
        "at": at,
        "parameters": {"replicas": replicas},
    }
