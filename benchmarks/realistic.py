"""Generate a realistic cluster of any size. Each workload has its own pod template and Service, and most have a PDB.

python -m benchmarks.realistic FOLDER NODES

There are ten pods per node, three of them from DaemonSets, and they request two thirds of its capacity. All
proportions are assumed.
"""

import json
import random
import sys
from collections.abc import Iterator
from itertools import count
from pathlib import Path
from typing import Any

import yaml

Object = dict[str, Any]
HOSTNAME, ZONE, REGION = "kubernetes.io/hostname", "topology.kubernetes.io/zone", "topology.kubernetes.io/region"
ZONES, CONTROL_PLANE_NODES, CONTROL_PLANE = "abc", 3, "node-role.kubernetes.io/control-plane"
NODE_SIZE = {"cpu": "3077m", "memory": "6108Mi", "pods": "110", "ephemeral-storage": "100Gi"}
SHAPE = f"cpu={NODE_SIZE['cpu']},memory={NODE_SIZE['memory']}"
PODS_PER_NODE, DAEMON_SETS, WORKLOADS_PER_NAMESPACE = 10, ("agent", "logs", "proxy"), 12
CPUS, MEMORIES = ("50m", "100m", "100m", "250m", "500m"), ("64Mi", "128Mi", "256Mi", "512Mi", "1024Mi")
PERCENT_BY_REPLICAS = {1: 25, 2: 30, 3: 25, 5: 12, 10: 7, 30: 1}  # of Deployments
SPREAD, REQUIRED_ANTI_AFFINITY, PREFERRED_ANTI_AFFINITY = 0.4, 0.05, 0.3  # shares of Deployments
STATEFUL_EVERY, WITHOUT_PDB_EVERY = 8, 3
FAILED_NODE = "node-00005"


def write_cluster(folder: Path, nodes: int) -> None:
    """Write ``cluster.yaml``, ``model.yaml`` and ``run.yaml``, a scenario in which one node fails for an hour."""
    folder.mkdir(parents=True, exist_ok=True)
    objects = json.loads(json.dumps(list(_objects(nodes))))  # copy shared parts, which YAML would write as aliases
    dumper = getattr(yaml, "CSafeDumper", yaml.SafeDumper)
    (folder / "cluster.yaml").write_text(yaml.dump_all(objects, Dumper=dumper, sort_keys=False))
    namespaces = [obj["metadata"]["name"] for obj in objects if obj["kind"] == "Namespace"]
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": [FAILED_NODE]}, "at": "10m"}
    scenario = {"manifests": ["cluster.yaml"], "model": "model.yaml", "horizon": "3h"}
    scenario["faults"] = [fault | {"duration": "1h"}]
    for file, kind, spec in (("model.yaml", "Model", _model(namespaces)), ("run.yaml", "Scenario", scenario)):
        (folder / file).write_text(json.dumps(_object(f"gxsim/v1alpha1/{kind}", "realistic", spec=spec), indent=1))


def manifests_without_nodes(nodes: int) -> list[Object]:
    """Return all objects of the generated cluster with *nodes* nodes, except the Node objects."""
    return [obj for obj in _objects(nodes) if obj["kind"] != "Node"]


def _object(kind: str, name: str, namespace: str = "", **fields: Any) -> Object:
    """Build an object. *kind* is prefixed with its API version, as in ``apps/v1/Deployment``."""
    version, _, kind = kind.rpartition("/")
    metadata = {"name": name} | ({"namespace": namespace} if namespace else {})
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def _objects(nodes: int) -> Iterator[Object]:
    """Yield the nodes and DaemonSets, then namespaces of workloads until there are enough pods for *nodes* nodes."""
    yield from map(_node, range(nodes))
    late_binding = {"provisioner": "ebs.csi.aws.com", "volumeBindingMode": "WaitForFirstConsumer"}
    yield _object("storage.k8s.io/v1/StorageClass", "standard", **late_binding)
    for name in DAEMON_SETS:
        yield _object("apps/v1/DaemonSet", name, "kube-system", spec=_workload_spec(name, random.Random(name)))
    rng, missing_pods = random.Random(1), nodes * (PODS_PER_NODE - len(DAEMON_SETS))
    for number in count():
        if missing_pods <= 0:
            return
        team, position = divmod(number, WORKLOADS_PER_NAMESPACE)
        name, namespace = f"app-{number:05}", f"team-{team:04}"
        if position == 0:
            yield _object("v1/Namespace", namespace)
            yield _object("v1/ResourceQuota", "quota", namespace, spec={"hard": {"pods": "500", "requests.cpu": "200"}})
        workload = (_deployment if number % STATEFUL_EVERY else _stateful_set)(name, namespace, rng)
        yield workload
        ports = [{"port": 80, "targetPort": 8080}]
        yield _object("v1/Service", name, namespace, spec={"selector": {"app": name}, "ports": ports})
        if workload["spec"]["replicas"] > 1 and number % WITHOUT_PDB_EVERY:
            pdb = {"maxUnavailable": 1, "selector": workload["spec"]["selector"]}
            yield _object("policy/v1/PodDisruptionBudget", name, namespace, spec=pdb)
        missing_pods -= workload["spec"]["replicas"]


def _node(number: int) -> Object:
    name, zone = f"node-{number:05}", ZONES[number % len(ZONES)]
    node = _object("v1/Node", name, status={"capacity": NODE_SIZE, "allocatable": NODE_SIZE})
    roles = {CONTROL_PLANE: "true", "node-role.kubernetes.io/etcd": "true"} if number < CONTROL_PLANE_NODES else {}
    node["metadata"]["labels"] = {HOSTNAME: name, ZONE: zone, REGION: f"region-{zone}"} | roles
    return node


def _workload_spec(name: str, rng: random.Random) -> Object:
    container = {
        "name": "main",
        "image": f"registry.example/{name}:1",
        "resources": {"requests": {"cpu": rng.choice(CPUS), "memory": rng.choice(MEMORIES)}},
        "readinessProbe": {"httpGet": {"path": "/", "port": 8080}},
    }
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}}
    return {"selector": {"matchLabels": {"app": name}}, "template": template}


def _deployment(name: str, namespace: str, rng: random.Random) -> Object:
    """Build a Deployment with a random size, replica count, topology spread and anti-affinity."""
    [replicas] = rng.choices(list(PERCENT_BY_REPLICAS), list(PERCENT_BY_REPLICAS.values()))
    spec = {"replicas": replicas} | _workload_spec(name, rng)
    pod, own_pods = spec["template"]["spec"], {"labelSelector": spec["selector"]}
    if rng.random() < SPREAD:
        over_zones = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "ScheduleAnyway"}
        pod["topologySpreadConstraints"] = [over_zones | own_pods]
    draw, term = rng.random(), {"topologyKey": HOSTNAME} | own_pods
    if draw < REQUIRED_ANTI_AFFINITY:
        pod["affinity"] = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    elif draw < REQUIRED_ANTI_AFFINITY + PREFERRED_ANTI_AFFINITY:
        weighted = {"weight": 100, "podAffinityTerm": term}
        pod["affinity"] = {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [weighted]}}
    return _object("apps/v1/Deployment", name, namespace, spec=spec)


def _stateful_set(name: str, namespace: str, rng: random.Random) -> Object:
    spec = {"replicas": 3, "serviceName": name} | _workload_spec(name, rng)
    spec["template"]["spec"]["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    size = {"requests": {"storage": "10Gi"}}
    claim = {"accessModes": ["ReadWriteOnce"], "storageClassName": "standard", "resources": size}
    spec["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": claim}]
    return _object("apps/v1/StatefulSet", name, namespace, spec=spec)


def _model(namespaces: list[str]) -> Object:
    """Build a Model with etcd, the first StatefulSet as a replicated database, and growth on every volume."""
    regions = [{"name": f"region-{zone}", "latitude": 50 + i, "longitude": 8 + i} for i, zone in enumerate(ZONES)]
    groups = [
        {"name": "etcd", "nodeSelector": {CONTROL_PLANE: "true"}, "controlPlane": True},
        {"name": "database", "namespace": "team-0000", "podSelector": {"app": "app-00000"}},
    ]
    growth = [{"name": "rows", "namespace": name, "workload": "*", "perDay": ["1M", "20M"]} for name in namespaces]
    network = {"sameNodeDelay": "100us", "sameRegionDelay": "500us", "regions": _with_source(*regions)}
    return {
        "network": _with_source(network)[0],
        "consensusGroups": _with_source(*groups),
        "growth": _with_source(*growth),
    }


def _with_source(*entries: Object) -> list[Object]:
    """Add the ``source`` field that Model entries require."""
    return [entry | {"source": "chosen"} for entry in entries]


if __name__ == "__main__":
    write_cluster(Path(sys.argv[1]), int(sys.argv[2]))
