"""Node pools with made-up instance types, for the situations in the autoscalers' own tests."""

from dataclasses import replace
from itertools import product

import gxsim
from gxsim.analysis.fit.placement.place import place_case
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import (
    CAPACITY_TYPE_LABEL,
    NODE_POOL_LABEL,
    AutoscalerFlags,
    DisruptionSettings,
    NodeAutoscaler,
    NodeBudget,
    NodePool,
    Offering,
    Scaler,
)
from tests.support import builders
from tests.support.builders import HOSTNAME, ZONE

MI, GI = 2**20, 2**30
GROUP, TYPE, ARCH, GPU = (
    "example.com/nodegroup",
    "node.kubernetes.io/instance-type",
    "kubernetes.io/arch",
    "example.com/gpu",
)
ZONES = ("zone-1", "zone-2", "zone-3")


def instance_type(name, cpu=4, memory_gi=4, *, pods=5, arch="amd64", gpus=0, price=None):
    """Build a type that reserves 100m and 10Mi, and costs 0.1 per CPU and per GB, as in Karpenter's fake provider."""
    capacity = {"cpu": 1000 * cpu, "memory": memory_gi * GI, "pods": pods} | ({GPU: gpus} if gpus else {})
    allocatable = capacity | {"cpu": capacity["cpu"] - 100, "memory": capacity["memory"] - 10 * MI}
    node = Node(name="", labels={HOSTNAME: "", TYPE: name, ARCH: arch}, capacity=capacity, allocatable=allocatable)
    return Offering(node=node, price_per_hour=price or 0.1 * cpu + 0.1 * memory_gi * GI / 1e9 + bool(gpus))


TYPES = (
    instance_type("default"),
    instance_type("small", 2, 2),
    instance_type("gpu", gpus=2),
    instance_type("arm", 16, 128, arch="arm64"),
    instance_type("single-pod", pods=1),
)


def karpenter_pool(
    name="default", types=TYPES, *, zones=ZONES, capacity_types=("on-demand",), gates=(), disruption=None, **fields
):
    """Build an unlimited NodePool with a budget of 100%. *disruption* overrides fields of its DisruptionSettings."""
    selector = {NODE_POOL_LABEL: name}
    offerings = []
    for offering, zone, capacity_type in product(types, zones, capacity_types):
        labels = {**offering.node.labels, **selector, ZONE: zone, CAPACITY_TYPE_LABEL: capacity_type}
        node = replace(offering.node, labels=labels | fields.get("labels", {}), taints=fields.get("taints", ()))
        offerings.append(replace(offering, node=node))
    return NodePool(
        name=name,
        node_selector=selector,
        autoscaler=NodeAutoscaler(scaler=Scaler.KARPENTER, feature_gates=frozenset(gates)),
        offerings=tuple(offerings),
        disruption=DisruptionSettings(**{"budgets": (NodeBudget(nodes="100%"),), **(disruption or {})}),
        **{"limits": {}, "source": "pool.yaml:1", **fields},
    )


def karpenter_node(name, machine="default", *, pool="default", capacity_type="on-demand", labels=None, **options):
    """Build the manifest of a node in zone-1 that belongs to the NodePool *pool*."""
    labels = {NODE_POOL_LABEL: pool, TYPE: machine, CAPACITY_TYPE_LABEL: capacity_type, **(labels or {})}
    return builders.node(name, zone=ZONES[0], labels=labels, **options)


def node_group(name, cpu_milli, memory_mi, *, pods=100, zone="", min_nodes=0, max_nodes=100, version=(1, 36), **flags):
    """Build a group of cluster-autoscaler with the given *flags*."""
    resources = {"cpu": cpu_milli, "memory": memory_mi * MI, "pods": pods}
    labels = {HOSTNAME: "", GROUP: name} | ({ZONE: zone} if zone else {})
    return NodePool(
        name=name,
        node_selector={GROUP: name},
        autoscaler=NodeAutoscaler(scaler=Scaler.CLUSTER_AUTOSCALER, version=version, flags=AutoscalerFlags(**flags)),
        offerings=(Offering(node=Node(name="", labels=labels, capacity=resources, allocatable=resources)),),
        limits={"nodes": max_nodes},
        min_nodes=min_nodes,
    )


def group_node(name, group, cpu_milli=1000, memory_mi=1000, **options):
    """Build the manifest of a node of *group*."""
    return builders.node(name, cpu=f"{cpu_milli}m", memory=f"{memory_mi}Mi", labels={GROUP: group}, **options)


def load_state(folder, objects, *pools, taken_unix_s=None):
    return load_placed(folder, objects, *pools, taken_unix_s=taken_unix_s).state


def load_placed(folder, objects, *pools, taken_unix_s=None):
    """Return the placement of *objects* with *pools*, before these add a node. Nodes and pods are from a snapshot."""
    objects = [builders.live(obj) if obj["kind"] in ("Node", "Pod") else obj for obj in objects]
    path = builders.write_list(folder / "cluster.json", objects)
    case = gxsim.load(path, autoscaling=False)
    cluster = replace(case.cluster, node_pools=pools, taken_unix_s=taken_unix_s or case.cluster.taken_unix_s)
    return place_case(replace(case, cluster=cluster))
