"""Runs of a few nodes and workloads, from files as a user writes them."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from gxsim.analysis.questions.scenario.result import Result
from gxsim.analysis.questions.scenario.simulate import simulate
from tests.support import builders

Object = dict[str, Any]


def node(name: str, *, server: bool = False, **labels: str) -> Object:
    zone, region = labels.pop("zone", None), labels.pop("region", None)
    labels |= {"node-role.kubernetes.io/etcd": "true"} if server else {}
    return builders.node(name, disk="80Gi", with_capacity=True, zone=zone, region=region, labels=labels)


def app(name: str, replicas: int = 2, *, kind: str = "Deployment", image: str = "1", **pod: Any) -> list[Object]:
    """A workload with its Service."""
    labels = {"app": name}
    container = {"name": name, "image": f"{name}:{image}", "readinessProbe": {"httpGet": {"port": 80}}}
    count = None if kind == "DaemonSet" else replicas
    workload = builders.workload(kind, name, count, labels=labels, containers=[container], pod_spec=pod)
    return [workload, builders.service(name, selector=labels)]


def write(folder: Path, objects: Sequence[Object], faults: Sequence[Object], horizon: str, **model: Any) -> Path:
    """The file of a scenario, with its cluster and Model beside it."""
    builders.write_yaml(folder / "cluster.yaml", objects)
    builders.write_yaml(folder / "model.yaml", [builders.document("Model", "small", **model)])
    spec = {"manifests": ["cluster.yaml"], "model": "model.yaml", "horizon": horizon, "faults": list(faults)}
    return builders.write_yaml(folder / "scenario.yaml", [builders.document("Scenario", "small", **spec)])


def run(folder: Path, objects: Sequence[Object], faults: Sequence[Object], horizon: str = "2h", **model: Any) -> Result:
    return simulate(write(folder, objects, faults, horizon, **model))


def stop(at: str, duration: str | None, **selector: Any) -> Object:
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": selector, "at": at}
    return fault | ({"duration": duration} if duration else {})
