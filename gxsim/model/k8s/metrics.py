"""What pods and nodes were measured to use: at one moment, as ``kubectl top`` shows it, or over a period."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from gxsim.model.base.fields import spec

GROUP = "metrics.k8s.io"
POD_METRICS, NODE_METRICS = "PodMetrics", "NodeMetrics"
MEASURED = "measured"  # begins the source of each entry
TAKE_USAGE = "gxsim snapshot records it from kubectl top"
LEAST_MOMENTS = 20  # for a 95th percentile: one of twenty is above it


@dataclass(frozen=True, slots=True, kw_only=True)
class Usage:
    """What one pod of a workload really uses, on average while it runs."""

    namespace: str = spec(doc="Namespace of the workload")
    workload: str = spec(doc="Name of the workload. Shell patterns such as orderer* are allowed")
    cpu_milli: int = spec(doc="Per-pod CPU usage", ge=0)
    memory_bytes: int = spec(doc="Memory working set per pod", ge=0)
    memory_per_day_bytes: int = spec(
        0, doc="Daily growth of the working set since container start, to model a memory leak", ge=0
    )
    source: str = spec(doc="Source of these values")


@dataclass(frozen=True, slots=True, kw_only=True)
class HostUsage:
    """What each node uses outside pods: K3s and etcd, a web server, the system. The first entry that matches counts."""

    node_selector: Mapping[str, str] = spec(doc="Node labels to match. Empty matches all nodes", factory=dict)
    cpu_milli: int = spec(doc="Total CPU usage", ge=0)
    memory_bytes: int = spec(doc="Total memory usage", ge=0)
    source: str = spec(doc="Source of these values")


@dataclass(frozen=True, slots=True, kw_only=True)
class Measured:
    """``pods`` and the mean of those of ``workloads`` by ``namespace/name``; what ``hosts`` use outside pods, by node.

    The ``source`` of each entry says when it was measured. ``containers`` has the most memory that a container of
    each name used, in bytes, by workload. ``p95`` is the 95th percentile of one pod, by workload, and
    ``most_memory`` its largest sample, in bytes.
    """

    pods: Mapping[str, Usage] = field(default_factory=dict)
    workloads: Mapping[str, Usage] = field(default_factory=dict)
    hosts: Mapping[str, HostUsage] = field(default_factory=dict)
    containers: Mapping[str, Mapping[str, int]] = field(default_factory=dict)
    p95: Mapping[str, Usage] = field(default_factory=dict)
    most_memory: Mapping[str, int] = field(default_factory=dict)
