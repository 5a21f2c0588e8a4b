"""One Deployment, shop/web, as a manifest and as it runs in a snapshot."""

import json
from functools import partial
from pathlib import Path

import gxsim
from gxsim.analysis.questions.scenario.result import Result
from tests.support import builders
from tests.support.builders import Object


def deployment(**spec: object) -> Object:
    return builders.deployment("shop/web", containers=[builders.container("web", "web:1")], **spec)


def autoscaler(least: int | None = None, most: int = 10) -> Object:
    return builders.hpa("shop/web", least or None, most)


def live(manifest: Object) -> Object:
    return builders.with_metadata(manifest, uid=manifest["kind"], resourceVersion="7")


def node(name: str, cpu: str = "4") -> Object:
    return builders.node(name, cpu=cpu, hostname_label=False, ready=True, metadata={"uid": name})


def pod(number: int) -> Object:
    return builders.pod(
        f"shop/web-5d9c-{number}",
        "a",
        labels={"app": "web", "pod-template-hash": "5d9c"},
        owner=builders.owner_reference("ReplicaSet", "web-5d9c", "set"),
        metadata={"uid": f"pod-{number}"},
        containers=[builders.container("web", "web:1")],
    )


def saved(folder: Path, name: str, *items: Object) -> Path:
    return builders.write_json(folder / name, items)


def requesting(cpu: str, name: str = "web", **spec: object) -> Object:
    workload = json.loads(json.dumps(deployment(**spec)).replace('"web"', f'"{name}"'))
    workload["spec"]["template"]["spec"]["containers"][0]["resources"] = {"requests": {"cpu": cpu}}
    return workload


IMAGE = "registry.example/web:1"


def container(image: str) -> dict:
    return builders.container("web", image, cpu="100m")


def web_deployment(image: str = IMAGE, **spec: object) -> dict:
    """The manifest as it lies in a repository."""
    return builders.deployment("shop/web", containers=[container(image)], **spec)


def web_pod(number: int, on: str) -> dict:
    return builders.pod(
        f"shop/web-5d9c-{number}",
        on,
        labels={"app": "web", "pod-template-hash": "5d9c"},
        owner=builders.owner_reference("ReplicaSet", "web-5d9c", "set"),
        metadata={"uid": f"pod-{number}", "creationTimestamp": "2026-03-01T10:00:00Z"},
        containers=[container(IMAGE)],
    )


def api_object(version: str, kind: str, name: str = "web", **fields: object) -> Object:
    return builders.resource(kind, f"shop/{name}", version, **fields)


def limit_range(**cpu: str) -> Object:
    limit = {"type": "Container", **{field: {"cpu": amount} for field, amount in cpu.items()}}
    return api_object("v1", "LimitRange", spec={"limits": [limit]})


def service(name: str = "web", **spec: object) -> Object:
    return builders.service(f"shop/{name}", **{"selector": {"app": "web"}} | spec)


claim = partial(builders.pvc, "shop/web", storageClassName="disk")


def played(folder: Path, cluster: list[Object], *applied: list[Object], **more: Object) -> Result:
    """A run in which each of *applied* is applied in turn, one every ten minutes."""
    saved(folder, "cluster.json", *cluster)
    faults = [
        {"kind": "Operation", "action": "apply", "at": f"{10 * i}m", "parameters": {"file": f"{i}.json"}}
        for i, objects in enumerate(applied, 1)
        if saved(folder, f"{i}.json", *objects)
    ]
    spec = {"manifests": ["cluster.json"], "horizon": "1h", "faults": [*faults, *more.values()]}
    (folder / "scenario.json").write_text(
        json.dumps({"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "spec": spec})
    )
    return gxsim.run(folder / "scenario.json")
