"""Tables that list the contents of a placed cluster: nodes, workloads, pods, Services and PVCs."""

from collections import defaultdict

import numpy as np

from gxsim.analysis.placement.cost import COST
from gxsim.analysis.placement.grouping import Grouping, group_nodes
from gxsim.analysis.placement.place import NODE_REQUESTS, PODS_PLACED, Placed
from gxsim.analysis.placement.resource_table import (
    EXTENDED,
    GIVEN_BY,
    LABELS,
    LIMITS,
    NAMESPACE,
    POD_COST,
    REQUESTS,
    RESOURCE,
    USAGE,
    Labels,
    PodResources,
)
from gxsim.kube.state import (
    CPU,
    MEMORY,
    NO_OWNER,
    PENDING,
    PODS,
    READY,
    ClusterState,
    pod_workload_key,
    pod_workload_kind,
)
from gxsim.kube.state.selection import service_pod_mask
from gxsim.kube.state.volume_nodes import volume_nodes
from gxsim.loader.nodes.machine_types import machine_type_of
from gxsim.loader.nodes.unknown_sizes import has_made_up_size
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.model.k8s.names import split_key
from gxsim.model.k8s.volume_drivers import ZONE

NODES = TableSchema(
    "nodes",
    "Each node, with what it offers, what its pods request and what is left",
    (
        NODE_REQUESTS["node"],
        Column("zone", str, "Its zone; empty: it has none"),
        Column("machine_type", str, "Its machine type; empty: no label names it"),
        Column("ready", bool, "Whether it is Ready"),
        Column("cordoned", bool, "Whether it is cordoned"),
        Column("taints", str, "Its taints, as key:effect"),
        *NODE_REQUESTS.columns[1:],
        Column("free_cpu_milli", int, "CPU that no pod requests; 0 if the node is not Ready"),
        Column("free_memory_bytes", int, "Memory that no pod requests"),
        Column("free_pods", int, "Free pod slots"),
        COST["cost_per_month"],
        COST["currency"],
        Column("idle_cost_per_month", float, "The part of the cost that no pod's requests account for; empty: unknown"),
        *LIMITS,
        *USAGE,
        Column(f"allocatable_{RESOURCE}", int, "Allocatable amount of each extended resource"),
        EXTENDED,
        Column(f"free_{RESOURCE}", int, "The amount of it that no pod requests"),
        LABELS,
        Column("pool", str, "Its node pool"),
    ),
    GIVEN_BY,
)
WORKLOADS = TableSchema(
    "workloads",
    "Each workload and each pod without one, with the sums over its pods",
    (
        Column("workload", str, "Namespace and name"),
        Column("kind", str, "Its kind"),
        Column("replicas", int, "Pods that it asks for; empty: its kind has no replicas"),
        Column("pods", int, "Pods that it has"),
        Column("ready", int, "Those that are ready"),
        Column("pending", int, "Those without a node"),
        Column("nodes", int, "Nodes that they run on"),
        *REQUESTS,
        *USAGE,
        NAMESPACE,
        *LIMITS,
        EXTENDED,
        *POD_COST,
        Column("labels", dict, "The labels that all its pods share"),
    ),
    GIVEN_BY,
)
ALL_PODS = TableSchema(
    "pods",
    "Each pod, its node and its size; Pending pods first",
    (
        *PODS_PLACED.columns,
        Column("ready", bool, "Whether it is ready"),
        *REQUESTS,
        *USAGE,
        NAMESPACE,
        *LIMITS,
        EXTENDED,
        *POD_COST,
        LABELS,
    ),
    GIVEN_BY,
)
SERVICES = TableSchema(
    "services",
    "Each Service and the pods that it selects",
    (
        Column("service", str, "Namespace and name"),
        Column("workloads", str, "The workloads of its pods"),
        Column("endpoints", int, "Pods that it selects"),
        Column("ready_endpoints", int, "Those that are ready"),
        Column("nodes", int, "Nodes that the ready ones run on"),
    ),
    GIVEN_BY,
)
VOLUMES = TableSchema(
    "volumes",
    "Each PersistentVolumeClaim and its volume",
    (
        Column("claim", str, "Namespace and name"),
        Column("volume", str, "Name of its volume; empty: it is not bound"),
        Column("storage_class", str, "Its StorageClass; empty: it has none"),
        Column("size_bytes", int, "Size of the volume, else what the PVC requests; empty: unknown"),
        Column("access_modes", str, "Its access modes"),
        Column("only_on", str, "The nodes that reach the volume; empty: all, or it is not in the input"),
        Column("pods", str, "Pods that use it"),
    ),
    GIVEN_BY,
)


def node_table(placed: Placed) -> Table:
    """Build the ``nodes`` table with the status, requests, free capacity and cost of each node."""
    state, resources, rows = placed.state, PodResources(placed), []
    pools = group_nodes(state, Grouping())
    for index, (node, row) in enumerate(zip(state.nodes, placed.nodes().rows(), strict=True)):
        cost, total = resources.node_costs[index], resources.total(resources.pods_by_node[index])
        offers = {name: int(state.allocatable[index, state.resources.index(name)]) for name in resources.extended}
        capacity = {f"allocatable_{name}": amount for name, amount in offers.items()}
        capacity |= {f"free_{name}": amount - total[f"requests_{name}"] for name, amount in offers.items()}
        capacity["free_cpu_milli"] = int(state.allocatable[index, CPU]) - row["requests_cpu_milli"]
        capacity["free_memory_bytes"] = int(state.allocatable[index, MEMORY]) - row["requests_memory_bytes"]
        capacity["free_pods"] = int(state.allocatable[index, PODS]) - row["pods"]
        is_ready = bool(state.node_ready[index] == READY)
        if not is_ready:
            capacity |= {name: 0 for name in capacity if name.startswith("free_")}
        rows.append(
            total
            | row
            | (dict.fromkeys(capacity) if has_made_up_size(node) else capacity)
            | {
                "zone": node.labels.get(ZONE, ""),
                "machine_type": machine_type_of(node.labels),
                "ready": is_ready,
                "cordoned": node.unschedulable,
                "taints": ", ".join(f"{taint.key}:{taint.effect}" for taint in node.taints),
                "cost_per_month": cost["cost_per_month"],
                "currency": cost["currency"],
                "idle_cost_per_month": resources.idle_cost(index),
                "labels": Labels(node.labels),
                "pool": pools.get(index, ""),
            }
        )
    return resources.table(NODES, rows)


def pod_table(placed: Placed) -> Table:
    """Build the ``pods`` table with the node, requests and usage of each pod."""
    resources = PodResources(placed)
    return resources.table(ALL_PODS, [*resources.pods.values()])


def workload_table(placed: Placed) -> Table:
    """Build the ``workloads`` table with totals over each workload's pods. Workloads without pods are included."""
    state, resources = placed.state, PodResources(placed)
    top_owners = (owner for owner in state.owners if owner.parent == NO_OWNER and not owner.deleted)
    replicas = {(owner.key, owner.kind): owner.replicas for owner in top_owners}
    by_workload = defaultdict[tuple[str, str], list[int]](list, {key: [] for key in replicas})
    for pod in np.flatnonzero(state.pod_active).tolist():
        by_workload[pod_workload_key(state, pod), pod_workload_kind(state, pod)].append(pod)
    rows = [
        {
            "workload": name,
            "kind": kind,
            "replicas": replicas.get((name, kind)) if kind in SCALABLE_KINDS else None,
            "pods": len(pods),
            "ready": int(state.pod_ready[pods].sum()),
            "pending": int((state.pod_node[pods] == PENDING).sum()),
            "nodes": _count_nodes(state, pods),
            "namespace": split_key(name)[0],
            "labels": _shared_labels([resources.pods[pod]["labels"] for pod in pods]),
            **resources.total(pods),
        }
        for (name, kind), pods in sorted(by_workload.items())
    ]
    return resources.table(WORKLOADS, rows)


def _shared_labels(labels: list[Labels]) -> Labels:
    first, *others = labels or [Labels()]
    return Labels({key: value for key, value in first.items() if all(other.get(key) == value for other in others)})


def service_table(placed: Placed) -> Table:
    """Build the ``services`` table with the endpoints of each Service."""
    state, rows = placed.state, []
    for service in sorted(state.cluster.services, key=lambda service: service.key):
        pods = np.flatnonzero(service_pod_mask(state, service) & state.pod_active).tolist()
        ready = [pod for pod in pods if state.pod_ready[pod]]
        rows.append(
            {
                "service": service.key,
                "workloads": ", ".join(sorted({pod_workload_key(state, pod) for pod in pods})),
                "endpoints": len(pods),
                "ready_endpoints": len(ready),
                "nodes": _count_nodes(state, ready),
            }
        )
    return SERVICES.table(rows)


def volume_table(placed: Placed) -> Table:
    """Build the ``volumes`` table with the PV and the pods of each PVC."""
    state, users, rows = placed.state, defaultdict[str, list[str]](list), []
    for pod in np.flatnonzero(state.pod_active).tolist():
        template = state.template_of(pod)
        for key in template.claim_keys:
            users[key].append(state.pod_key(pod))
    for key, pvc in sorted(state.storage.claims.items()):
        volume = state.storage.volumes.get(pvc.volume)
        nodes = volume_nodes(state, volume) if volume and volume.node_affinity else None
        rows.append(
            {
                "claim": key,
                "volume": pvc.volume,
                "storage_class": pvc.storage_class or "",
                "size_bytes": (volume or pvc).size_bytes or None,
                "access_modes": ", ".join(pvc.access_modes),
                "only_on": "" if nodes is None else ", ".join(state.nodes[node].name for node in nodes) or "no node",
                "pods": ", ".join(users[key]),
            }
        )
    return VOLUMES.table(rows)


def _count_nodes(state: ClusterState, pods: list[int]) -> int:
    return len(set(state.pod_node[pods].tolist()) - {PENDING})
