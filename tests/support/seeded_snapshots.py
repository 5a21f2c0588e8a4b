"""Seeded snapshots of five nodes with recovery targets, and an edit of each."""

import copy
import random
from typing import NamedTuple

from tests.support import builders as b
from tests.support.suites import exception, suite, tolerating

NODES = "abcde"
EDITS = ("label", "requests", "setting", "replicas", "slow start", "toleration", "anti-affinity")
SUITES = (
    suite("unavailable(*) < 10m", "unavailable(shop/legacy) < 1m"),  # only legacy misses its target
    suite("unavailable(*) < 10m"),
    suite("unavailable(*) < 2m", "unavailable(shop/mail) < 3m", exceptions=[exception("shop/cart", maxDowntime="8m")]),
    suite("unavailable(*) < 2m", exceptions=[exception("shop/*", maxDowntime="8m")]),
    suite("unavailable(*) < 2m"),
)


class SnapshotEdit(NamedTuple):
    """The inputs before and after an edit. Each holds the snapshot, the suite and the manifests."""

    old: list[b.Object]
    new: list[b.Object]


def app(name, replicas=1, *, cpu="100m", image="", calls="", **pod_spec):
    """Build a Deployment that has its own image, and reads the ConfigMap of the same name."""
    env = [{"name": "BACKEND_URL", "value": f"http://{calls}"}] if calls else []
    settings = [{"configMapRef": {"name": name, "optional": True}}]
    container = b.container(image=image or f"example.org/{name}:1", cpu=cpu, env=env, envFrom=settings)
    pod_spec.setdefault("tolerations", tolerating(300))  # as admission adds them
    return b.deployment(f"shop/{name}", replicas, containers=[container], pod_spec=pod_spec)


def serving(manifest, nodes):
    """Build the live objects of *manifest* on *nodes*, with a Service."""
    return [*b.running(manifest, nodes), b.live(b.service(f"shop/{manifest['metadata']['name']}"))]


def as_list(objects):
    """Return *objects* as one export, like ``kubectl get -o json``."""
    return {"apiVersion": "v1", "kind": "List", "items": b.snapshot(*objects)}


def draw_snapshot_edit(seed: int) -> SnapshotEdit:
    """Draw a cluster and an edit. With an odd *seed*, the cluster has little spare capacity."""
    rng = random.Random(seed)
    objects = [b.live(b.priority_class("high", 1000))]
    manifests, used_milli = {}, dict.fromkeys(NODES, 0)
    for name, replicas in {"legacy": 1, "mail": 1, "cart": 1, "search": rng.choice([1, 2]), "web": 2}.items():
        cpu_milli, nodes = rng.choice([200, 400, 600]), rng.sample(NODES, replicas)
        options = rng.choice([{}, {}, {"tolerations": tolerating(10)}, {"priorityClassName": "high"}])
        calls = rng.choice(["", "", *manifests])
        manifests[name] = app(name, replicas, cpu=f"{cpu_milli}m", calls=calls, **options)
        objects += serving(manifests[name], nodes)
        for node in nodes:
            used_milli[node] += cpu_milli
    for node, used in used_milli.items():
        spare_milli = rng.choice([100, 400, 700, 1300]) if seed % 2 else 4000
        objects.append(b.live(b.node(node, cpu=f"{used + spare_milli}m", ready=True)))
    shared = [as_list(objects), SUITES[seed % len(SUITES)]]

    name = rng.choice(list(manifests))
    old = [manifests[name], b.resource("ConfigMap", f"shop/{name}", data={"THEME": "dark"})]
    new = copy.deepcopy(old)
    _edit(*new, EDITS[seed % len(EDITS)], rng)
    return SnapshotEdit([*shared, *old], [*shared, *new])


def _edit(manifest, settings, kind, rng):
    template = manifest["spec"]["template"]
    container = template["spec"]["containers"][0]
    if kind == "label":
        template["metadata"]["labels"]["version"] = "2"
    elif kind == "requests":
        container["resources"]["requests"]["cpu"] = rng.choice(["100m", "700m", "1200m"])
    elif kind == "setting":
        settings["data"] |= rng.choice([{"THEME": "light"}, {"LEGACY_URL": "http://legacy"}])
    elif kind == "replicas":
        manifest["spec"]["replicas"] += rng.choice([-1, 1, 3])
    elif kind == "slow start":
        container["readinessProbe"] = {"tcpSocket": {"port": 80}, "initialDelaySeconds": rng.choice([5, 100, 300])}
    elif kind == "toleration":
        template["spec"]["tolerations"] = tolerating(rng.choice([10, 200, 900]))
    else:
        template["spec"]["affinity"] = b.anti_affinity(rng.choice(["legacy", "mail", "cart"]))
