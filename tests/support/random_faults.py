"""Seeded random clusters and fault schedules for swarm tests of the engine."""

from dataclasses import dataclass
from typing import Any

import numpy as np

from gxsim.loader.objects.objects import assemble_cluster
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.metrics import Usage
from gxsim.model.spec.fault import DIRECTIONS, Fault, FaultSelector
from tests.support import builders

HOUR_S = 3600.0


@dataclass(frozen=True, kw_only=True)
class Size:
    """The most that a random cluster has, and how long its faults and the quiet time after them last."""

    nodes: int = 7
    deployments: int = 3
    replicas: int = 5
    faults: int = 10
    faults_s: float = 2 * HOUR_S
    quiet_s: float = 2 * HOUR_S


SMALL = Size()
TOLERATIONS = [
    {"key": f"node.kubernetes.io/{what}", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 60}
    for what in ("not-ready", "unreachable")
]
USAGE = [
    Usage(namespace="app", workload=name, cpu_milli=0, memory_bytes=mebibytes * 2**20, source="chosen")
    for name, mebibytes in (("web0", 96), ("db", 32))
]
PROBE = {"httpGet": {"port": 80}, "periodSeconds": 5, "failureThreshold": 2}
NODE_ACTIONS = ("node-stop", "node-reboot", "kubelet-stop", "node-cordon", "node-drain", "node-taint", "node-delete")
POD_ACTIONS = ("pod-kill", "pod-failure", "pod-unresponsive", "container-kill", "crash-loop")
DEGRADATIONS = (  # kind, action, and how its parameters are drawn
    ("NetworkChaos", "partition", lambda rng: {}),
    ("NetworkChaos", "delay", lambda rng: {"latency": f"{rng.choice([1, 100, 6000, 30_000])}ms", "jitter": "1ms"}),
    ("NetworkChaos", "loss", lambda rng: {"loss": int(rng.choice([1, 30, 80, 95, 100]))}),
    ("NetworkChaos", "bandwidth", lambda rng: {"rate": "1mbit"}),
    ("IOChaos", "disk-slow", lambda rng: {"latency": f"{rng.integers(1, 9000)}ms"}),
    ("StressChaos", "cpu-stress", lambda rng: {"workers": int(rng.integers(1, 64)), "load": int(rng.integers(1, 101))}),
    ("TimeChaos", "clock-skew", lambda rng: {"offset": f"{rng.integers(-3600, 3601)}s"}),
)
MEBIBYTE = 2**20
COMPONENTS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd", "registry")


def random_cluster(rng: np.random.Generator, size: Size = SMALL) -> Cluster:
    """Three nodes or more in up to three zones, workloads of each kind, budgets, and now and then a quota."""
    count, zones = int(rng.integers(3, size.nodes + 1)), int(rng.integers(1, 4))
    nodes = [
        {
            "kind": "Node",
            "metadata": {
                "name": f"n{i}",
                "labels": {"kubernetes.io/hostname": f"n{i}", "topology.kubernetes.io/zone": f"z{i % zones}"},
            },
            "status": {"capacity": {"cpu": str(rng.integers(2, 9)), "memory": "16Gi", "pods": "30"}},
        }
        for i in range(count)
    ]
    local = {
        "kind": "StorageClass",
        "metadata": {"name": "local-path"},
        "provisioner": "rancher.io/local-path",
        "volumeBindingMode": "WaitForFirstConsumer",
    }
    claim = {"metadata": {"name": "data"}, "spec": {"storageClassName": "local-path", "accessModes": ["ReadWriteOnce"]}}
    policy = ("OrderedReady", "Parallel")[rng.integers(2)]
    objects = [
        *nodes,
        local,
        *(
            workload("Deployment", f"web{i}", rng, replicas=int(rng.integers(1, size.replicas + 1)))
            for i in range(rng.integers(1, size.deployments + 1))
        ),
        workload(
            "StatefulSet",
            "db",
            rng,
            replicas=int(rng.integers(1, 4)),
            podManagementPolicy=policy,
            volumeClaimTemplates=[claim],
        ),
        workload("DaemonSet", "agent", rng),
        *(batch("Job", f"load{i}", rng) for i in range(rng.integers(0, 3))),
        *(batch("CronJob", f"report{i}", rng) for i in range(rng.integers(0, 3))),
        budget("web0", minAvailable=1),
        budget("db", maxUnavailable=1),
        {"kind": "Service", "metadata": {"name": "web0", "namespace": "app"}, "spec": {"selector": {"app": "web0"}}},
    ]
    if rng.random() < 0.3:
        hard = {"pods": str(rng.integers(5, 40))}
        objects.append({"kind": "ResourceQuota", "metadata": {"name": "q", "namespace": "app"}, "spec": {"hard": hard}})
    return assemble_cluster(objects)


def workload(kind: str, name: str, rng: np.random.Generator, **spec: object) -> dict:
    container: dict = {"name": "c", "resources": {"requests": {"cpu": f"{rng.integers(1, 8) * 50}m", "memory": "64Mi"}}}
    if rng.random() < 0.5:
        container["resources"]["limits"] = {"memory": "256Mi"}
    if rng.random() < 0.5:
        container["readinessProbe"] = PROBE
    if rng.random() < 0.3:
        container["livenessProbe"] = PROBE
    return builders.workload(kind, f"app/{name}", containers=[container], pod_spec={"tolerations": TOLERATIONS}, **spec)


def batch(kind: str, name: str, rng: np.random.Generator) -> dict:
    """A Job, or a CronJob that makes one every few minutes, under random rules."""
    requests = {"cpu": "50m", "memory": "64Mi"}
    pod = {
        "containers": [{"name": "c", "resources": {"requests": requests}}],
        "restartPolicy": str(rng.choice(["Never", "OnFailure"])),
        "tolerations": TOLERATIONS,
    }
    job: dict = {
        "template": {"metadata": {"labels": {"app": name}}, "spec": pod},
        "parallelism": int(rng.integers(1, 4)),
        "backoffLimit": int(rng.integers(0, 5)),
        "podReplacementPolicy": str(rng.choice(["TerminatingOrFailed", "Failed"])),
    }
    if rng.random() < 0.7:
        job["completions"] = int(rng.integers(1, 6))
    if pod["restartPolicy"] == "Never" and job["backoffLimit"] % 2:  # no draw of its own: the clusters stay the same
        rules = [{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]}]
        job |= {"podFailurePolicy": {"rules": rules}} if job["podReplacementPolicy"] == "Failed" else {}
        job |= {"completionMode": "Indexed", "backoffLimitPerIndex": 1} if "completions" in job else {}
    if rng.random() < 0.3:
        job["activeDeadlineSeconds"] = int(rng.integers(30, 600))
    if rng.random() < 0.3:
        job["ttlSecondsAfterFinished"] = int(rng.integers(0, 600))
    if kind == "CronJob":
        job = {
            "schedule": f"*/{rng.integers(2, 30)} * * * *",
            "concurrencyPolicy": str(rng.choice(["Allow", "Forbid", "Replace"])),
            "jobTemplate": {"spec": job},
        }
        if rng.random() < 0.3:
            job["startingDeadlineSeconds"] = int(rng.integers(10, 300))
    return {"kind": kind, "metadata": {"name": name, "namespace": "app"}, "spec": job}


def budget(app: str, **spec: int) -> dict:
    return builders.pdb(f"app/{app}", **spec)


def random_faults(rng: np.random.Generator, nodes: list[str], size: Size = SMALL) -> list[Fault]:
    """Overlapping faults, which are all over when the quiet time begins."""
    return [random_fault(rng, nodes, f"f{i}", size.faults_s) for i in range(rng.integers(1, size.faults + 1))]


def random_fault(rng: np.random.Generator, nodes: list[str], name: str, until_s: float) -> Fault:
    at_s = float(rng.uniform(0, 0.7 * until_s))
    when = {"name": name, "at_s": at_s, "duration_s": float(rng.uniform(1, until_s - at_s))}
    chosen = tuple(rng.choice(nodes, size=int(rng.integers(1, len(nodes) + 1)), replace=False).tolist())
    match rng.integers(8):
        case 0 | 1:
            return Fault(
                kind="NodeChaos",
                action=str(rng.choice(NODE_ACTIONS)),
                selector=FaultSelector(nodes=chosen),
                **when,
            )
        case 2:
            return Fault(kind="NetworkChaos", action="partition", selector=FaultSelector(nodes=chosen), **when)
        case 3:
            return Fault(
                kind="PodChaos",
                action=str(rng.choice(POD_ACTIONS)),
                mode="fixed-percent",
                value=int(rng.integers(1, 101)),
                **when,
            )
        case 4:
            return Fault(
                kind="ComponentChaos",
                action="component-stop",
                parameters={"component": str(rng.choice(COMPONENTS))},
                **when,
            )
        case 5:
            return random_degradation(rng, chosen, nodes, when)
        case 6:
            return memory_fault(rng, chosen, when)
    if rng.random() < 0.5:
        replicas = {"replicas": int(rng.integers(0, 7))}
        target = FaultSelector(workloads=("Deployment/web0",))
        return Fault(kind="Operation", action="scale", selector=target, parameters=replicas, name=name, at_s=at_s)
    target = FaultSelector(workloads=(str(rng.choice(["Deployment/web0", "StatefulSet/db", "DaemonSet/agent"])),))
    return Fault(kind="Operation", action="rollout-restart", selector=target, name=name, at_s=at_s)


def random_degradation(rng: np.random.Generator, chosen: tuple[str, ...], nodes: list[str], when: dict) -> Fault:
    """At nodes or pods, against everything else or against one node or workload, in any direction."""
    kind, action, parameters = DEGRADATIONS[rng.integers(len(DEGRADATIONS))]
    pods = FaultSelector(workloads=(str(rng.choice(["Deployment/web0", "StatefulSet/db"])),))
    selector = pods if kind != "TimeChaos" and rng.random() < 0.4 else FaultSelector(nodes=chosen)
    linked: dict = {}
    if kind == "NetworkChaos":
        other = (None, pods, FaultSelector(nodes=(str(rng.choice(nodes)),)))[rng.integers(3)]
        linked = {"target": other, "direction": str(rng.choice(DIRECTIONS))}
    return Fault(kind=kind, action=action, selector=selector, parameters=parameters(rng), **linked, **when)


def memory_fault(rng: np.random.Generator, nodes: tuple[str, ...], when: dict[str, Any]) -> Fault:
    """A leak in some pods, or a process that takes up to more than a node has, at once or slowly."""
    growth = {"time": f"{rng.integers(0, 1800)}s"}
    if rng.random() < 0.5:
        size = {"size": int(rng.integers(1, 24 * 1024)) * MEBIBYTE, "oomScoreAdj": int(rng.integers(-1000, 1001))}
        selector = FaultSelector(nodes=nodes)
        return Fault(
            kind="StressChaos", action="memory-stress", selector=selector, parameters={**growth, **size}, **when
        )
    size = {"size": int(rng.integers(1, 2048)) * MEBIBYTE}
    share = {
        "mode": "fixed-percent",
        "value": int(rng.integers(1, 101)),
        "selector": FaultSelector(namespaces=("app",)),
    }
    return Fault(kind="StressChaos", action="memory-stress", parameters={**growth, **size}, **share, **when)
