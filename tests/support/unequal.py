"""Seeded clusters whose nodes differ, for tests of capacity.

On identical nodes, a calculation that picks the wrong node, zone or shape still gives the right answer. These clusters
have workers of several sizes in uneven zones, a tainted pool, and a store on zonal volumes::

    objects = unequal_cluster(random.Random(seed))
    gxsim.size(write_list(tmp_path / "cluster.json", objects), survive="node")
"""

import random

from tests.support import builders as b
from tests.support.builders import Object

WORKER_SIZES = (("2", "4Gi"), ("4", "8Gi"), ("4", "16Gi"), ("8", "16Gi"))
ZONE_LAYOUTS = ("aab", "aaab", "aabc", "abbc")  # the zone of each worker
BATCH_LABELS = {"pool": "batch"}


def unequal_workers(rng: random.Random) -> list[Object]:
    """Build 3 or 4 workers named ``w0``, ``w1`` and so on, of at least two sizes, in zones of different sizes."""
    zones = rng.choice(ZONE_LAYOUTS)
    sizes = rng.sample(WORKER_SIZES, 2) + rng.choices(WORKER_SIZES, k=len(zones) - 2)
    rng.shuffle(sizes)
    workers = []
    for number, (zone, (cpu, memory)) in enumerate(zip(zones, sizes, strict=True)):
        workers.append(b.node(f"w{number}", cpu=cpu, memory=memory, zone=zone))
    return workers


def tainted_pool(rng: random.Random) -> list[Object]:
    """Build two tainted nodes of different sizes, and the StatefulSet ``jobs/queue``, which runs only there."""
    taint = {"key": "dedicated", "value": "batch", "effect": rng.choice(["NoSchedule", "NoExecute"])}
    on_pool = {"nodeSelector": BATCH_LABELS, "tolerations": [taint]}
    return [
        b.node("b0", cpu="2", memory="4Gi", zone="a", labels=BATCH_LABELS, taints=[taint]),
        b.node("b1", cpu="4", memory="8Gi", zone="b", labels=BATCH_LABELS, taints=[taint]),
        b.stateful_set("jobs/queue", 2, cpu="750m", memory="1Gi", pod_spec=on_pool),
    ]


def zonal_store(zones: str) -> list[Object]:
    """Build the StatefulSet ``data/store``, with one replica for each letter of *zones* and its volume in that zone."""
    storage = b.pvc_spec(storageClassName="zonal")
    objects = [
        b.storage_class("zonal", "disk.example.com"),
        b.stateful_set("data/store", len(zones), cpu="500m", memory="1Gi", storage=storage),
    ]
    for ordinal, zone in enumerate(zones):
        pv_name = f"disk-{ordinal}"
        pvc_name = f"data-store-{ordinal}"
        in_zone = {"matchExpressions": [{"key": b.ZONE, "operator": "In", "values": [zone]}]}
        spec = {
            "capacity": {"storage": "1Gi"},
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": "zonal",
            "csi": {"driver": "disk.example.com", "volumeHandle": pv_name},
            "claimRef": {"namespace": "data", "name": pvc_name},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [in_zone]}},
        }
        objects.append(b.resource("PersistentVolume", pv_name, spec=spec, status={"phase": "Bound"}))
        objects.append(b.pvc(f"data/{pvc_name}", bound_to=pv_name, storageClassName="zonal"))
    return objects


def unequal_cluster(rng: random.Random) -> list[Object]:
    """Build unequal workers with a DaemonSet. Half of the clusters have a tainted pool, and half a zonal store.

    The namespace ``shop`` has only the DaemonSet, and is meant for the caller's workloads.
    """
    objects = [*unequal_workers(rng), b.daemon_set("shop/agent", cpu="100m", memory="128Mi")]
    if rng.random() < 0.5:
        objects += tainted_pool(rng)
    if rng.random() < 0.5:
        objects += zonal_store(rng.choice(["a", "ab"]))
    return objects


def crowded_cluster(rng: random.Random, load: float) -> list[Object]:
    """Build an ``unequal_cluster`` whose pods, some tied to a zone, request *load* times the CPU of its workers."""
    objects = unequal_cluster(rng)
    workers = [obj for obj in objects if obj["kind"] == "Node" and obj["metadata"]["name"].startswith("w")]
    wanted_milli = load * 1000 * sum(int(worker["status"]["allocatable"]["cpu"]) for worker in workers)
    while wanted_milli > 0:
        cpu_milli, replicas = rng.choice([300, 700, 1100, 1500]), rng.randint(1, 3)
        pod_spec = {"nodeSelector": {b.ZONE: "a"}} if rng.random() < 0.3 else {}
        objects.append(b.deployment(f"shop/app{len(objects)}", replicas, cpu=f"{cpu_milli}m", pod_spec=pod_spec))
        wanted_milli -= cpu_milli * replicas
    return objects
