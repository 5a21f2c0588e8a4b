"""Generate the snapshot of a healthy, production-shaped EKS cluster of any size, and a sample of its usage.

python -m benchmarks.production FOLDER NODES [--karpenter] [--cpu 0.82] [--lived-in]

Three zones of m6i.2xlarge nodes run about 35 pods each, six of them from DaemonSets. Each team has a namespace with a
database, a cache, ten Deployments that name each other in env, an Ingress and two CronJobs. About half of the workloads
have one replica. No PDB blocks a drain. All proportions are assumed.

With ``--lived-in`` it looks more like a cluster that a company has run for years. Its teams have fewer and larger pods.
It also has Karpenter, usage in the snapshot, many small Helm releases and a pod in CrashLoopBackOff.
"""

import argparse
import json
import math
import random
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from benchmarks.production_objects import CPU_MILLI, PRIORITIES, ClusterObjects, Object, digest

REQUESTED_CPU_SHARE, APP_PODS_PER_NODE = 0.82, 28
DAEMON_CPU_MILLI = {
    "aws-node": 50,
    "kube-proxy": 100,
    "ebs-csi-node": 30,
    "log-agent": 100,
    "node-exporter": 50,
    "tracer": 100,
}
PLATFORM_REPLICAS = {"coredns": 3, "ebs-csi-controller": 2, "metrics-server": 2, "ingress-nginx": 3}
APPS = ("ledger", "stock", "search", "prices", "mailer", "reports", "orders", "admin", "api", "web")
FRONT_ENDS = ("api", "web")
APP_PRIORITIES = {"api": "high", "web": "high", "mailer": "low", "reports": "low"}
APP_CPU_MILLI = (50, 50, 100, 100, 100, 200, 250, 250, 500, 1000)
LIVED_IN_PODS_PER_NODE, RELEASES_PER_NODE = 6, 0.8
RELEASE_PARTS = ("controller", "server", "exporter")
SERIES_START_UNIX_S = 1_767_571_200  # Monday, 2026-01-05


class App(NamedTuple):
    """The arguments of ``ClusterObjects.add_workload``. ``cpu_milli`` is scaled to fill the cluster."""

    namespace: str
    name: str
    replicas: int
    cpu_milli: int
    priority: str = ""
    calls: Sequence[str] = ()
    scaled: bool = False


def write_cluster(
    folder: Path,
    nodes: int,
    *,
    has_karpenter: bool = False,
    cpu_share: float = REQUESTED_CPU_SHARE,
    is_lived_in: bool = False,
    nodes_per_pool: int = 0,
) -> None:
    """Write ``snapshot.json``, and ``top.txt`` with the output of ``kubectl top pods -A``.

    With *nodes_per_pool*, the nodes belong to managed node groups of that size.
    """
    objects = build_objects(
        nodes, has_karpenter=has_karpenter or is_lived_in, cpu_share=cpu_share, is_lived_in=is_lived_in
    )
    items = sorted(objects, key=_sort_key)
    if nodes_per_pool:
        for row, node in enumerate(obj for obj in items if obj["kind"] == "Node"):
            node["metadata"]["labels"]["eks.amazonaws.com/nodegroup"] = f"pool{row // nodes_per_pool}"
    folder.mkdir(parents=True, exist_ok=True)
    snapshot = {"apiVersion": "v1", "items": items, "kind": "List"}
    (folder / "snapshot.json").write_text(json.dumps(snapshot, sort_keys=True))
    lines = ["NAMESPACE  NAME  CPU(cores)  MEMORY(bytes)", *(_usage_line(obj) for obj in items if obj["kind"] == "Pod")]
    (folder / "top.txt").write_text("\n".join(lines) + "\n")


def build_objects(nodes: int, *, has_karpenter: bool, cpu_share: float, is_lived_in: bool = False) -> list[Object]:
    """Build a cluster whose pods request *cpu_share* of the allocatable CPU."""
    cluster = ClusterObjects(nodes, has_karpenter=has_karpenter)
    _add_platform(cluster)
    releases = _add_releases(cluster, round(RELEASES_PER_NODE * nodes)) if is_lived_in else []
    apps = _plan_apps(cluster.rng, nodes * (LIVED_IN_PODS_PER_NODE if is_lived_in else APP_PODS_PER_NODE))
    scale = (cpu_share * CPU_MILLI * nodes - sum(cluster.cpu)) / sum(app.replicas * app.cpu_milli for app in apps)
    for app in sorted(apps, key=lambda app: -app.cpu_milli):
        cluster.add_workload(*app._replace(cpu_milli=5 * round(app.cpu_milli * scale / 5)))
    for namespace in ["kube-system", "kube-node-lease", *releases, *dict.fromkeys(app.namespace for app in apps)]:
        labels = {"kubernetes.io/metadata.name": namespace}
        cluster.add("v1", "Namespace", "", namespace, labels, status={"phase": "Active"})
        if namespace.startswith("team"):
            cluster.add_team(namespace)
    if has_karpenter:
        cluster.add_workload("kube-system", "karpenter", 2, 100, "system-cluster-critical")
        cluster.add_node_pool()
    if is_lived_in:
        pods = [obj for obj in cluster.items if obj["kind"] == "Pod"]
        crashing = next(pod for pod in pods if pod["metadata"]["namespace"] == releases[-1])
        cluster.crash_loop(crashing)
        for pod in pods:
            if pod is not crashing:
                cluster.add_pod_metrics(pod, *_find_usage(pod))
    return cluster.items


def _add_releases(cluster: ClusterObjects, count: int) -> list[str]:
    """Add *count* Helm releases of one to three single pods. Return their names, which their namespaces have too."""
    releases = [f"tool-{number:03}" for number in range(count)]
    for number, release in enumerate(releases):
        first = len(cluster.items)
        for part in RELEASE_PARTS[: 1 + number % len(RELEASE_PARTS)]:
            cluster.add_workload(release, part, 1, 50)
        owned = {"meta.helm.sh/release-name": release, "meta.helm.sh/release-namespace": release}
        for obj in cluster.items[first:]:
            if obj["kind"] in ("Deployment", "Service"):
                obj["metadata"]["annotations"] = obj["metadata"].get("annotations", {}) | owned
    return releases


def _add_platform(cluster: ClusterObjects) -> None:
    for name, value in PRIORITIES.items():
        fields = {"value": value, "preemptionPolicy": "PreemptLowerPriority"}
        cluster.add("scheduling.k8s.io/v1", "PriorityClass", "", name, **fields)
    late_binding = {"provisioner": "ebs.csi.aws.com", "volumeBindingMode": "WaitForFirstConsumer"}
    cluster.add("storage.k8s.io/v1", "StorageClass", "", "gp3", **late_binding)
    cluster.add("networking.k8s.io/v1", "IngressClass", "", "nginx", spec={"controller": "k8s.io/ingress-nginx"})
    for name, cpu_milli in DAEMON_CPU_MILLI.items():
        cluster.add_daemon_set(name, cpu_milli)
    for name, replicas in PLATFORM_REPLICAS.items():
        cluster.add_workload("kube-system", name, replicas, 100, "system-cluster-critical")


def _plan_apps(rng: random.Random, pods: int) -> list[App]:
    """Plan a shared authentication service, and then teams until there are *pods* pods."""
    apps, teams = [App("shared", "auth", max(3, pods // 150), 250, "high", scaled=True)], 0
    while sum(app.replicas for app in apps) < pods:
        apps += _plan_team(rng, f"team-{teams:03}")
        teams += 1
    return apps


def _plan_team(rng: random.Random, namespace: str) -> Iterator[App]:
    """Yield the workloads of one team. Each calls up to two of the earlier ones."""
    yield App(namespace, "db", _pick(rng, (1, 1, 3)), 500, "high")
    yield App(namespace, "cache", 1, 100)
    for position, name in enumerate(APPS):
        is_front_end, earlier = name in FRONT_ENDS, ("db", "cache", *APPS[:position])
        replicas = _pick(rng, (2, 3, 4, 6, 12) if is_front_end else (1, 1, 1, 1, 2, 2, 3, 4))
        calls = sorted({f"{_pick(rng, earlier)}.{namespace}" for _ in range(2)})
        if is_front_end:
            calls.append("auth.shared")
        yield App(
            namespace, name, replicas, _pick(rng, APP_CPU_MILLI), APP_PRIORITIES.get(name, ""), calls, is_front_end
        )


def _pick[Choice](rng: random.Random, choices: Sequence[Choice]) -> Choice:
    return choices[int(rng.random() * len(choices))]  # only random() is stable across Python versions


def _sort_key(obj: Object) -> tuple[str, str, str]:
    return obj["kind"], obj["metadata"].get("namespace", ""), obj["metadata"]["name"]


def _usage_line(pod: Object) -> str:
    cpu_milli, memory_mib = _find_usage(pod)
    return f"{pod['metadata']['namespace']}  {pod['metadata']['name']}  {cpu_milli}m  {memory_mib}Mi"


def _find_usage(pod: Object) -> tuple[int, int]:
    """Return 40% of the CPU request of *pod*, as the HPAs report, and 50 to 100% of its memory request in MiB."""
    metadata, container = pod["metadata"], pod["spec"]["containers"][0]
    requests = container["resources"]["requests"]
    memory_percent = 50 + int(digest(metadata["namespace"], container["name"]), 16) % 51
    cpu_milli = int(requests["cpu"].removesuffix("m")) * 2 // 5
    memory_mib = int(requests["memory"].removesuffix("Mi")) * memory_percent // 100
    return cpu_milli, memory_mib


def write_usage_series(folder: Path, days: float) -> None:
    """Write ``usage.csv`` for the snapshot in *folder*, at five-minute steps.

    Each Deployment with an HPA follows a daily wave between 20% and 100% of its CPU request, with 3% of noise.
    """
    items, rng = json.loads((folder / "snapshot.json").read_text())["items"], random.Random(1)
    scaled = {_sort_key(obj)[1:] for obj in items if obj["kind"] == "HorizontalPodAutoscaler"}
    lines = ["time,namespace,workload,cpu,memory"]
    for obj in items:
        if obj["kind"] == "Deployment" and (key := _sort_key(obj)[1:]) in scaled:
            requests = obj["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]
            for time_s in range(0, round(days * 86_400), 300):
                share = (0.6 - 0.4 * math.cos(math.tau * time_s / 86_400)) * (0.97 + 0.06 * rng.random())
                cpu_milli = round(share * int(requests["cpu"].removesuffix("m")))
                lines.append(f"{SERIES_START_UNIX_S + time_s},{','.join(key)},{cpu_milli}m,{requests['memory']}")
    (folder / "usage.csv").write_text("\n".join(lines) + "\n")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path)
    parser.add_argument("nodes", type=int)
    parser.add_argument("--karpenter", action="store_true", help="put all but three nodes in a Karpenter NodePool")
    parser.add_argument("--cpu", type=float, default=REQUESTED_CPU_SHARE, help="requested share of allocatable CPU")
    parser.add_argument("--days", type=float, default=0, help="also write this many days of usage, for a replay")
    parser.add_argument("--lived-in", action="store_true", help="add Karpenter, usage, releases and a crashing pod")
    options = parser.parse_args()
    write_cluster(
        options.folder,
        options.nodes,
        has_karpenter=options.karpenter,
        cpu_share=options.cpu,
        is_lived_in=options.lived_in,
    )
    if options.days:
        write_usage_series(options.folder, options.days)


if __name__ == "__main__":
    main()
