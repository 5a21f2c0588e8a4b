"""What pods and nodes were measured to use: at one moment, as ``kubectl top`` shows it, or over a period."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from gxsim.model.model import HostUsage, Usage

GROUP = "metrics.k8s.io"
POD_METRICS, NODE_METRICS = "PodMetrics", "NodeMetrics"
MEASURED = "measured"  # begins the source of each entry
TAKE_USAGE = "gxsim snapshot takes what kubectl top shows"
LEAST_MOMENTS = 20  # for a 95th percentile: one of twenty is above it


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
