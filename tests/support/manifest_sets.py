"""Sets of manifests in memory, to be changed and written to a temporary folder.

Other people's sets are not part of this project, and are read where they lie beside it.
"""

import pickle
from collections.abc import Callable, Iterator
from copy import deepcopy
from dataclasses import dataclass, field
from functools import cache, lru_cache
from itertools import cycle
from pathlib import Path
from string import Template
from typing import Any

import yaml

from tests.support.builders import Object
from tests.support.paths import ROOT, SHARED

VARIABLES = {
    "hyperledger+fabric-samples": "STORAGE_CLASS=standard ORG0_NS=fabric ORG1_NS=fabric "
    "FABRIC_CONTAINER_REGISTRY=hyperledger FABRIC_VERSION=2.5 FABRIC_CA_VERSION=1.5 COUCHDB_VERSION=3.3 "
    "FABRIC_PEER_IMAGE=hyperledger/fabric-peer:2.5 DOMAIN=localho.st"
}

SCENARIOS, THIRD_PARTY = ROOT / "scenarios", SHARED / "manifests" / "third_party"
GX, SCENARIO, MANIFESTS = "gx", "scenario.yaml", "manifests"
WORKLOADS = ("Deployment", "StatefulSet", "DaemonSet")
HOSTNAME, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
# Folders of THIRD_PARTY with workloads; each of the last two is a cluster of its own.
OTHER_PEOPLES = (
    "GoogleCloudPlatform+microservices-demo",
    "alibaba+open-simulator",
    "argoproj+argo-cd",
    "hyperledger+fabric-samples",
    "istio+istio",
    "kubernetes+examples",
    "open-telemetry+opentelemetry-helm-charts",
    "prometheus-operator+kube-prometheus",
    "np-guard+netpol-analyzer/tests/netpol-analysis-example-minimal",
    "np-guard+netpol-analyzer/tests/onlineboutique_workloads",
)
SETS = (GX, *OTHER_PEOPLES)


def as_yaml(objects: list[Object], **style: Any) -> str:
    return _dumped(pickle.dumps(objects), **style)


@lru_cache(maxsize=1024)  # a change leaves most files as they are
def _dumped(pickled: bytes, **style: Any) -> str:
    objects = pickle.loads(pickled)
    return yaml.dump_all(objects, Dumper=getattr(yaml, "CSafeDumper", yaml.SafeDumper), sort_keys=False, **style)


@dataclass
class Manifests:
    """The objects of each of the *files*, and what makes the *text* of one; *beside* are a Model and a Placement."""

    files: dict[str, list[Object]]
    beside: dict[str, str] = field(default_factory=dict)
    text: Callable[[list[Object]], str] = as_yaml

    def copy(self) -> Manifests:
        return Manifests(pickle.loads(pickle.dumps(self.files)), dict(self.beside), self.text)  # quicker than deepcopy

    def of_kind(self, *kinds: str) -> list[Object]:
        """The objects of these *kinds*; without any, all."""
        return [one for objects in self.files.values() for one in objects if not kinds or one["kind"] in kinds]

    def same(self, other: Object) -> Object:
        """Its own object with the kind and name of *other*."""
        return next(one for one in self.of_kind(other["kind"]) if name_of(one) == name_of(other))

    def add(self, kind: str, api_version: str, name: str, namespace: str = "", **fields: Any) -> Object:
        metadata = {"name": name} | ({"namespace": namespace} if namespace else {})
        added = {"apiVersion": api_version, "kind": kind, "metadata": metadata, **deepcopy(fields)}
        self.files.setdefault(f"added/{kind.lower()}s.yaml", []).append(added)
        return added

    def remove(self, gone: Object) -> None:
        files = {name: [one for one in objects if one != gone] for name, objects in self.files.items()}
        self.files = {name: objects for name, objects in files.items() if objects}

    def selecting(self, workload: Object, kind: str) -> Iterator[Object]:
        """The Services or budgets that select the pods of *workload* by plain labels."""
        labels = workload["spec"]["template"]["metadata"]["labels"]
        for one in (one for one in self.of_kind(kind) if namespace_of(one) == namespace_of(workload)):
            selector = one["spec"].get("selector") or {}
            if selector and selector.get("matchLabels", selector).items() <= labels.items():
                yield one

    def write(self, folder: Path) -> Path:
        """Let *folder* hold these manifests in place of others, and return what ``-f`` is to name."""
        for file in folder.glob(f"{MANIFESTS}/**/*.*"):
            if file.is_file():
                file.unlink()
        for name, objects in self.files.items():
            file = folder / MANIFESTS / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(self.text(objects))
        return self.write_scenario(folder / SCENARIO) if self.beside else folder / MANIFESTS

    def write_scenario(self, file: Path, **spec: Any) -> Path:
        """Write a Scenario about the manifests beside *file*."""
        spec |= {"manifests": [MANIFESTS], **self.beside}
        scenario = {"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "metadata": {"name": "changed"}, "spec": spec}
        file.write_text(as_yaml([scenario]))
        return file


def namespace_of(one: Object) -> str:
    return one["metadata"].get("namespace") or "default"


def name_of(one: Object) -> str:
    """The name of an object as tables have it."""
    return one["metadata"]["name"] if one["kind"] == "Node" else f"{namespace_of(one)}/{one['metadata']['name']}"


def pod_of(workload: Object) -> Object:
    return workload["spec"]["template"]["spec"]


def manifests_of(name: str) -> Manifests:
    """The set *name*, with nodes and a StorageClass where it is someone else's."""
    return _read(name).copy()


@cache
def _read(name: str) -> Manifests:
    if name == GX:
        spec = yaml.safe_load((SCENARIOS / "gx.yaml").read_text())["spec"]
        files = _files(SCENARIOS / GX, [SCENARIOS / folder for folder in spec["manifests"]], {})
        return Manifests(files, {part: str(SCENARIOS / spec[part]) for part in ("model", "placement")})
    variables = dict(pair.split("=") for pair in VARIABLES.get(name, "").split())
    variables |= {variable: "default" for variable in variables if variable.endswith("_NS")}  # where its workloads are
    manifests = Manifests(_files(THIRD_PARTY / name, [THIRD_PARTY / name], variables))
    named = {pod["spec"].get("nodeName") for pod in manifests.of_kind("Pod")}
    lacking = sorted(named - {None, *map(name_of, manifests.of_kind("Node"))})
    for node_name, zone in zip((*(f"made-{number}" for number in range(4)), *lacking), cycle("abc")):
        offers = {"cpu": "16", "memory": "64Gi", "pods": "110", "ephemeral-storage": "500Gi"}
        node = manifests.add("Node", "v1", node_name, status={"allocatable": offers})
        node["metadata"]["labels"] = {HOSTNAME: node_name, ZONE: zone, "kubernetes.io/os": "linux"}
    storage = manifests.add("StorageClass", "storage.k8s.io/v1", "standard", provisioner="rancher.io/local-path")
    storage["volumeBindingMode"] = "WaitForFirstConsumer"
    storage["metadata"]["annotations"] = {"storageclass.kubernetes.io/is-default-class": "true"}
    return manifests


def _files(top: Path, folders: list[Path], variables: dict[str, str]) -> dict[str, list[Object]]:
    files = {}
    for file in sorted(file for folder in folders for file in folder.rglob("*.yaml")):
        text = Template(file.read_text()).safe_substitute(variables)
        documents = filter(None, yaml.load_all(text, getattr(yaml, "CSafeLoader", yaml.SafeLoader)))
        files[str(file.relative_to(top))] = [one for each in documents for one in each.get("items", [each])]
    return files
