"""Build uniform clusters and pod templates for the placement benchmarks."""

from collections.abc import Sequence

from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import (
    Container,
    PodAffinity,
    PodAffinityTerm,
    PodTemplate,
    TopologySpreadConstraint,
)
from gxsim.model.k8s.selectors import LabelSelector, Requirement

GIBIBYTE, MEBIBYTE = 2**30, 2**20
HOSTNAME, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
SIZES = [(cpu, memory * MEBIBYTE) for cpu in range(100, 401, 50) for memory in range(128, 385, 64)]  # 35 sizes
_APP = LabelSelector((Requirement("app", "In", ("web",)),))


def cluster(count: int) -> Cluster:
    """Build a cluster of *count* nodes in three zones, each with 32 vCPUs, 128 GiB and capacity for 110 pods."""
    return Cluster(nodes=tuple(_node(i) for i in range(count)))


def _node(number: int) -> Node:
    name = f"node-{number:05}"
    return Node(
        name=name,
        labels={HOSTNAME: name, ZONE: f"zone-{number % 3}"},
        allocatable={"cpu": 32_000, "memory": 128 * GIBIBYTE, "ephemeral-storage": 500 * GIBIBYTE, "pods": 110},
    )


def templates(*, constrained: bool, sizes: Sequence[tuple[int, int]] = SIZES) -> list[PodTemplate]:
    """Build one pod template per (millicores, bytes) size.

    If *constrained* is set, the pods have a topology spread constraint and preferred anti-affinity by host.
    """
    return [_template(cpu, memory, constrained=constrained) for cpu, memory in sizes]


def repeat_in_runs(shapes: Sequence[PodTemplate], pods: int) -> list[PodTemplate]:
    """Return a template for each of *pods* pods, using each of *shapes* for an equal number of consecutive pods."""
    return [shapes[number * len(shapes) // pods] for number in range(pods)]


def different_sizes(count: int) -> list[tuple[int, int]]:
    """Return *count* distinct (millicores, bytes) sizes."""
    return [(100 + i % 301, (128 + i % 257) * MEBIBYTE + i) for i in range(count)]


def _template(cpu_milli: int, memory_bytes: int, *, constrained: bool) -> PodTemplate:
    requests = {"cpu": cpu_milli, "memory": memory_bytes}
    plain = PodTemplate(
        namespace="default",
        labels={"app": "web"},
        containers=(Container(name="main", image="web:1", requests=requests),),
        requests=requests,
        scored_requests=(cpu_milli, memory_bytes),
    )
    if not constrained:
        return plain
    term = PodAffinityTerm(HOSTNAME, _APP, ("default",), weight=100)
    return PodTemplate(
        namespace=plain.namespace,
        labels=plain.labels,
        containers=plain.containers,
        requests=requests,
        scored_requests=plain.scored_requests,
        pod_anti_affinity=PodAffinity(preferred=(term,)),
        topology_spread_constraints=(TopologySpreadConstraint(HOSTNAME, 1, "ScheduleAnyway", _APP),),
    )
