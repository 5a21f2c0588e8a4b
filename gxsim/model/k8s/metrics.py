"""CPU and memory usage of pods and nodes, at one instant or over a period."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from gxsim.model.base.fields import spec

GROUP = "metrics.k8s.io"
POD_METRICS, NODE_METRICS = "PodMetrics", "NodeMetrics"
MEASURED = "measured"  # prefix of each measured entry's source
TAKE_USAGE = "gxsim snapshot records it from kubectl top"
MIN_P95_SAMPLES = 20  # samples needed for a 95th percentile


@dataclass(frozen=True, slots=True, kw_only=True)
class Usage:
    """The average CPU and memory that each running pod of a workload actually uses."""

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
    """CPU and memory that each matching node uses outside pods, such as for K3s, etcd or the system.

    The first matching entry applies.
    """

    node_selector: Mapping[str, str] = spec(doc="Node labels to match. Empty matches all nodes", factory=dict)
    cpu_milli: int = spec(doc="Total CPU usage", ge=0)
    memory_bytes: int = spec(doc="Total memory usage", ge=0)
    source: str = spec(doc="Source of these values")


@dataclass(frozen=True, slots=True, kw_only=True)
class MeasuredUsage:
    """Measured usage of ``pods`` and mean usage of ``workloads``, by ``namespace/name``, and of ``hosts``, by node.

    Each entry's ``source`` says when it was measured. The remaining fields are keyed by workload: ``containers`` has
    the highest memory in bytes per container name, ``p95`` the 95th percentile per pod, and ``max_memory_bytes`` the
    largest sample.
    """

    pods: Mapping[str, Usage] = field(default_factory=dict)
    workloads: Mapping[str, Usage] = field(default_factory=dict)
    hosts: Mapping[str, HostUsage] = field(default_factory=dict)
    containers: Mapping[str, Mapping[str, int]] = field(default_factory=dict)
    p95: Mapping[str, Usage] = field(default_factory=dict)
    max_memory_bytes: Mapping[str, int] = field(default_factory=dict)
