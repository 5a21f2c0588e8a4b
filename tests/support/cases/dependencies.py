"""Applications with declared or inferred dependencies on each other."""

import json
from base64 import b64encode
from pathlib import Path

from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from tests.support import builders
from tests.support.answers import screen
from tests.support.builders import Object
from tests.support.cases.web_app import saved

PROBE = {"tcpSocket": {"port": 80}, "periodSeconds": 5, "failureThreshold": 2}


def node(name: str, zone: str = "") -> Object:
    return builders.node(name, zone=zone)


def application(name: str, on: str, namespace: str = "shop", **container: object) -> list[Object]:
    """A Deployment whose only pod stays on the node *on*, and its Service."""
    metadata, labels = {"name": name, "namespace": namespace}, {"app": name}
    pod = {"nodeSelector": {"kubernetes.io/hostname": on}, "containers": [{"name": "a", "image": "a", **container}]}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    return [
        {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec},
        {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": metadata,
            "spec": {"selector": labels, "ports": [{"port": 80}]},
        },
    ]


def need(source: str, target: str, kind: str = "answer", **more: object) -> Object:
    return {"from": f"Deployment/{source}", "to": f"Service/{target}", "kind": kind, **more}


def own(folder: Path, kind: str, name: str, **spec: object) -> Path:
    return builders.write_json(folder / name, builders.document(kind, **spec))


def shop(folder: Path, *needs: Object, more: list[Object] = (), **web: object) -> list[Path]:
    """web and api run on a, db on b, and cache on c."""
    applications = [*application("web", "a", **web), *application("api", "a"), *application("db", "b")]
    cluster = saved(folder, "cluster.json", *map(node, "abc"), *applications, *application("cache", "c"), *more)
    return [cluster, own(folder, "Model", "needs.json", needs=list(needs))]


def stop(*nodes: str, **fields: object) -> Object:
    return {
        "kind": "NodeChaos",
        "action": "node-stop",
        "selector": {"nodes": nodes},
        "at": "10m",
        "duration": "10m",
    } | fields


def scenario(files: list[Path], *faults: Object, **spec: object) -> list[Path]:
    return [*files, own(files[0].parent, "Scenario", "scenario.json", horizon="1h", faults=list(faults), **spec)]


def states(answer) -> dict[str, str]:
    return {row["object"]: row["state"] for row in answer.tables["failing"].rows()}


def intervals(result, name: str, kind: str = "Service") -> list[tuple[int, int, str]]:
    rows = (row for row in result.tables["health"].rows() if (row["object"], row["kind"]) == (name, kind))
    return [(round(row["from_s"]), round(row["to_s"]), row["state"]) for row in rows]


def text(answer) -> str:
    return screen(answer, verbose=True, width=1000)


def stateful(name: str, replicas: int, **container: object) -> list[dict]:
    """A StatefulSet with one pod on each of the nodes of zone ``store``, and its Service with a cluster IP."""
    workload, in_front = application(name, "", **container)
    apart = [{"labelSelector": {"matchLabels": {"app": name}}, "topologyKey": "kubernetes.io/hostname"}]
    workload["spec"]["template"]["spec"] |= {
        "nodeSelector": {"topology.kubernetes.io/zone": "store"},
        "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": apart}},
    }
    workload["spec"] |= {"replicas": replicas, "serviceName": name}
    return [workload | {"kind": "StatefulSet"}, in_front]


def obj(kind, name, namespace="shop", **fields):
    return builders.resource(kind, f"{namespace}/{name}", **fields)


def service(name, namespace="shop", port=5432, **spec):
    return builders.service(f"{namespace}/{name}", port, **spec)


def deployment(name, variables=(), *, pod=(), **container):
    env = [{"name": k, "value" if isinstance(v, str) else "valueFrom": v} for k, v in dict(variables).items()]
    spec = {"containers": [{"name": "main", "image": "own:1", "env": env, **container}], **dict(pod)}
    return builders.deployment(f"shop/{name}", pod_spec=spec)


def mounting(source):
    volumes = [{"name": "files", **source}]
    return deployment("web", volumeMounts=[{"name": "files", "mountPath": "/etc/web"}], pod={"volumes": volumes})


AROUND = [
    *(service(name) for name in ("db", "web")),
    service("members", clusterIP="None"),
    service("collector", port=4317),
    service("queue", "infra"),
    deployment("db", image="postgres:16"),
    obj("ConfigMap", "variables", data={"DB_HOST": "db", "WORD": "members"}),
    obj("ConfigMap", "switches", data={"DB_ENABLED": "false"}),
    obj("ConfigMap", "files", data={"web.yaml": "# see http://members\ndocs: https://example.org\nstore: db:5432\n"}),
    obj("Secret", "login", data={"url": b64encode(b"postgres://admin:hunter2@db/x").decode(), "key": "/w=="}),
]


def file_of(tmp_path, *objects):
    file = tmp_path / "objects.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [*AROUND, *objects]}))
    return file


def inferred(*files):
    return [row for row in gxsim.graph(files).dependencies.rows() if row["source"] == "inferred"]


def edges(*files):
    return [(row["to_namespace"], row["to"], row["kind"]) for row in inferred(*files)]


def printed(*arguments):
    result = CliRunner().invoke(app, [*map(str, arguments)])
    assert result.exit_code == 0, result.output
    return result.stdout
