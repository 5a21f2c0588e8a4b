"""Workloads and operations whose behaviour depends on the Kubernetes version."""

import json
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from gxsim.analysis.inputs.case import load
from gxsim.analysis.questions.scenario.result import Result
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.loader.case import Case
from gxsim.model.k8s.release import AKS_LABEL, MANAGED, Release
from tests.support import builders
from tests.support.builders import Object, resource

SERVER = "node-role.kubernetes.io/control-plane"


def pod_spec(node: str = "", cpu: str = "100m", memory: str = "128Mi", container: Any = (), **spec: Any) -> Object:
    main = {"name": "c", "image": "a:1", "resources": {"requests": {"cpu": cpu, "memory": memory}}, **dict(container)}
    return {"containers": [main], **({"nodeSelector": {"kubernetes.io/hostname": node}} if node else {}), **spec}


def workload(kind: str, name: str, pod: Object | None = None, **spec: Any) -> Object:
    return builders.workload(kind, name, pod_spec=pod or pod_spec(), **spec)


def live(item: Object, **fields: Any) -> Object:
    return {**item, "metadata": {**item["metadata"], "namespace": "default", "uid": "1"}, **fields}


def fault(action: str, *nodes: str, kind: str = "NodeChaos", **fields: Any) -> Object:
    return {"kind": kind, "action": action, "selector": {"nodes": list(nodes)}, "at": "100s", **fields}


@dataclass(frozen=True)
class Site:
    """Nodes a, b and c of one *version*, as its distribution shows them; the first *servers* are servers, if any is."""

    folder: Path
    version: str
    servers: int = 1
    model: Object | None = None
    labels: Object | None = None

    def nodes(self) -> list[Object]:
        distribution = Release.parse(self.version).distribution
        nodes = []
        for index, name in enumerate("abc"):
            labels = {"kubernetes.io/hostname": name, **(self.labels or {})}
            labels |= {SERVER: "true"} if index < self.servers and distribution not in MANAGED else {}
            labels |= {AKS_LABEL: "MC_shop"} if distribution == "aks" else {}
            amounts = {"cpu": "4", "pods": "1100", "ephemeral-storage": "100Gi"}
            status = {
                "capacity": amounts | {"memory": "9Gi"},
                "allocatable": amounts | {"memory": "8Gi"},
                "nodeInfo": {"kubeletVersion": self.version.removesuffix("-aks")},
            }
            spec = {"providerID": f"cloud://{name}"} if distribution in MANAGED else {}
            nodes.append(
                {**resource("Node", name, spec=spec, status=status), "metadata": {"name": name, "labels": labels}}
            )
        return nodes

    def case(self, *objects: Object, faults: Sequence[Object] | None = None, horizon: str = "5m") -> Case:
        """With *faults*, also none, the input is a Scenario. *objects* may have nodes of their own."""
        nodes = [] if any(item["kind"] == "Node" for item in objects) else self.nodes()
        files = {"objects.json": {"apiVersion": "v1", "kind": "List", "items": [*nodes, *objects]}}
        files["model.json"] = resource("Model", "model", "gxsim/v1alpha1", spec=self.model or {})
        if faults is not None:
            spec = {"manifests": ["objects.json"], "model": "model.json", "faults": list(faults), "horizon": horizon}
            files["scenario.json"] = resource("Scenario", "scenario", "gxsim/v1alpha1", spec=spec)
        for name, value in files.items():
            (self.folder / name).write_text(json.dumps(value, indent=1))
        return load(self.folder / "scenario.json" if faults is not None else [self.folder / name for name in files])

    def run(self, *objects: Object, faults: Sequence[Object], horizon: str = "5m") -> Result:
        return simulate(self.case(*objects, faults=faults, horizon=horizon))


def event_times_s(result: Result, reason: str, name: str = "") -> list[float]:
    return [event.time_s for event in result.state.events if event.reason == reason and name in event.name]


def cron_job(schedule: str = "0 1 * * *", **spec: Any) -> Object:
    job = {"spec": {"template": {"spec": pod_spec(restartPolicy="Never")}}}
    return resource("CronJob", "backup", "batch/v1", spec={"schedule": schedule, "jobTemplate": job, **spec})


def job(**spec: Any) -> Object:
    template = {"metadata": {"labels": {"app": "work"}}, "spec": pod_spec(restartPolicy="Never")}
    return resource("Job", "work", "batch/v1", spec={"template": template, **spec})


def operation(action: str, target: str, at: str, **parameters: Any) -> Object:
    selector = {"workloads": [target]}
    return {"kind": "Operation", "action": action, "selector": selector, "at": at, "parameters": parameters}
