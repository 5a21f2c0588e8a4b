"""The shop cluster as YAML text, with its databases and their operators."""

from pathlib import Path
from typing import Any

from gxsim.commands.failures.lose.result import LossAnswer
from tests.support import builders
from tests.support.builders import Object


def node(number: int, zone: str, *, cpu: str = "4", ready: str = "True") -> str:
    return f"""\
---
apiVersion: v1
kind: Node
metadata:
  name: node-{number}
  labels: {{kubernetes.io/hostname: node-{number}, topology.kubernetes.io/zone: {zone}}}
status:
  allocatable: {{cpu: "{cpu}", memory: 8Gi, pods: "110"}}
  conditions: [{{type: Ready, status: "{ready}"}}]
  nodeInfo: {{kubeletVersion: v1.33.1}}
"""


NODES = "".join(node(number, zone) for number, zone in enumerate("abb"))


def deployment(name: str, nodes: list[int], *, service: bool = True, spec: str = "") -> str:
    """A Deployment whose replicas run on these nodes, as kubectl shows it with its ReplicaSet and pods."""
    template = f"containers: [{{name: main, image: a:1, resources: {{requests: {{cpu: 100m}}}}}}]{spec}"
    labels = f"{{app: {name}, pod-template-hash: abc}}"
    text = f"""\
---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: {name}, namespace: shop, uid: d-{name}, annotations: {{deployment.kubernetes.io/revision: "1"}}}}
spec:
  replicas: {len(nodes)}
  selector: {{matchLabels: {{app: {name}}}}}
  template: {{metadata: {{labels: {{app: {name}}}}}, spec: {{{template}}}}}
---
apiVersion: apps/v1
kind: ReplicaSet
metadata:
  name: {name}-abc
  namespace: shop
  uid: r-{name}
  labels: {labels}
  annotations: {{deployment.kubernetes.io/revision: "1"}}
  ownerReferences: [{{apiVersion: apps/v1, kind: Deployment, name: {name}, uid: d-{name}, controller: true}}]
spec:
  replicas: {len(nodes)}
  selector: {{matchLabels: {labels}}}
  template: {{metadata: {{labels: {labels}}}, spec: {{{template}}}}}
"""
    for number, node in enumerate(nodes):
        text += f"""\
---
apiVersion: v1
kind: Pod
metadata:
  name: {name}-abc-{number}
  namespace: shop
  labels: {labels}
  ownerReferences: [{{apiVersion: apps/v1, kind: ReplicaSet, name: {name}-abc, uid: r-{name}, controller: true}}]
spec: {{nodeName: node-{node}, {template}}}
status: {{phase: Running, conditions: [{{type: Ready, status: "True"}}]}}
"""
    if service:
        text += f"""\
---
apiVersion: v1
kind: Service
metadata: {{name: {name}, namespace: shop}}
spec: {{selector: {{app: {name}}}, ports: [{{port: 80}}]}}
"""
    return text


def created(text: str) -> str:
    """*text* with the times of a snapshot: what its workloads lack is yet to come."""
    made = 'creationTimestamp: "2026-01-01T00:00:00Z"'
    return text.replace("metadata: {name:", f"metadata: {{{made}, name:").replace(
        "metadata:\n", f"metadata:\n  {made}\n"
    )


SHOP = (
    NODES
    + deployment("web", [0, 1, 2])
    + deployment("cart", [1, 1])
    + deployment("mailer", [1], service=False)
    + deployment("pinned", [1], spec=", nodeSelector: {kubernetes.io/hostname: node-1}")
)


def none_s(answer: LossAnswer) -> dict[str, float]:
    return {row.service: row.none_s for row in answer.lost}


TYPED = ", node.kubernetes.io/instance-type: m5.xlarge}"
TYPED_NODES = "".join(
    node(number, zone, cpu="1").replace(f"zone: {zone}}}", f"zone: {zone}{TYPED}") for number, zone in enumerate("aab")
)
CLUSTER = TYPED_NODES + deployment("cart", [1, 1]) + deployment("web", [0, 1, 2])

# Databases of operators that have no profile.
STATEFUL = {"application": "sql", "database": "db"}
OPERATED = {"example.com/cluster": "db"}
TEMPLATE = {"containers": [{"name": "main", "image": "a:1"}]}


def made(kind: str, name: str, api: str = "v1", *, owner: tuple[str, str, str] | None = None, **fields: Any) -> Object:
    metadata = {"name": name, "namespace": "shop", "uid": f"{kind}-{name}", **fields.pop("metadata", {})}
    if owner is not None:
        version, by, of = owner
        metadata["ownerReferences"] = [
            {"apiVersion": version, "kind": by, "name": of, "uid": f"{by}-{of}", "controller": True}
        ]
    return {"apiVersion": api, "kind": kind, "metadata": metadata, **fields}


def database(pods: int, labels: Object, role: str, owner: tuple[str, str, str], *, first: int = 0) -> list[Object]:
    """Pods of *owner* on a node each, the first of them labelled *role* ``primary``, and the Service of that one."""
    found = [
        made(
            "Pod",
            f"db-{number + first}",
            owner=owner,
            metadata={"labels": labels | {role: "replica" if number else "primary"}},
            spec={"nodeName": f"node-{number}", **TEMPLATE},
            status={"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
        )
        for number in range(pods)
    ]
    return [*found, made("Service", "db", spec={"selector": labels | {role: "primary"}, "ports": [{"port": 5432}]})]


def stateful_database(pods: int) -> list[Object]:
    """A StatefulSet whose template has no role."""
    template = {"metadata": {"labels": STATEFUL}, "spec": TEMPLATE}
    spec = {"replicas": pods, "serviceName": "db", "selector": {"matchLabels": STATEFUL}, "template": template}
    workload = made("StatefulSet", "db", "apps/v1", spec=spec | {"podManagementPolicy": "Parallel"})
    return [workload, *database(pods, STATEFUL, "db-role", ("apps/v1", "StatefulSet", "db"))]


def operated_database(pods: int) -> list[Object]:
    """Pods that an operator makes itself."""
    owner = ("example.com/v1", "Cluster", "db")
    return database(pods, OPERATED, "example.com/role", owner, first=1)


def budget(labels: dict[str, str], **spec: Any) -> dict[str, Any]:
    return builders.with_metadata(builders.pdb("shop/pdb", labels, **spec), uid="PodDisruptionBudget-pdb")


PRIMARIES = {
    "StatefulSet": (stateful_database, STATEFUL | {"db-role": "primary"}, "db-1"),
    "Cluster": (operated_database, OPERATED | {"example.com/role": "primary"}, "db-2"),
}


SELECTOR = "selector: {app: db}"
DATABASE_CLUSTER = f"""\
apiVersion: v1
kind: Service
metadata: {{name: db}}
spec:
  {SELECTOR}
  ports: [{{port: 5432}}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{name: db}}
spec:
  replicas: 3
  serviceName: db
  selector: {{matchLabels: {{app: db}}}}
  template:
    metadata: {{labels: {{app: db}}}}
    spec:
      containers: [{{name: main, image: "postgres:16"}}]
  volumeClaimTemplates:
    - metadata: {{name: data}}
      spec: {{accessModes: [ReadWriteOnce], storageClassName: local, resources: {{requests: {{storage: 1Gi}}}}}}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {{name: local}}
provisioner: rancher.io/local-path
volumeBindingMode: WaitForFirstConsumer
"""
IMAGE = 'image: "postgres:16"'


def own(folder: Path, kind: str, **spec) -> Path:
    return builders.write_yaml(folder / f"{kind.lower()}.yaml", [builders.document(kind, "own", **spec)])


def cluster(folder: Path, old: str = "", new: str = "", name: str = "cluster.yaml") -> Path:
    nodes = "".join(node(ord(name), "one").replace(f"node-{ord(name)}", name) for name in "abc")
    (folder / name).write_text(DATABASE_CLUSTER.replace(old, new) + nodes)
    return folder / name


def files(folder: Path, old: str = "", new: str = "", **store) -> list[Path]:
    """db-0 and db-1 on node a, db-2 on b; users come in at c."""
    model = own(
        folder,
        "Model",
        stores=[{"name": "own", "namespace": "default", "workload": "db", "source": "test", **store}],
        edges=[{"name": "proxy", "nodes": ["c"], "source": "test"}],
        populations=[{"name": "all", "latitude": 0, "longitude": 0, "edge": "c", "rate": 1, "source": "test"}],
        paths=[{"name": "register", "steps": ["proxy", "default/db"], "share": 1, "source": "test"}],
        stations=[{"step": "*", "serviceTime": "5ms", "source": "test"}],
    )
    pods = [{"namespace": "default", "pod": f"db-{i}", "node": name} for i, name in enumerate("aab")]
    return [cluster(folder, old, new), model, own(folder, "Placement", pods=pods)]


def findings(answer) -> list[tuple]:
    rows = (row for row in answer.findings.rows() if row["rule"] == "separate-databases")
    return [(row["severity"], Path(row["file"]).name, row["line"]) for row in rows]
