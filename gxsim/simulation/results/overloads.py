"""Describe an overload: the exhausted resource, the duration, and the obstacles to recovery.

``analysis.fit.utilisation`` finds them.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum
from typing import NamedTuple

from gxsim.kube.state import ClusterState
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.hpa import HorizontalPodAutoscaler
from gxsim.model.k8s.node_pool import RefusalCause
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.reasons.pools import decisive_refusal, refusal_reason
from gxsim.simulation.results.node_pools import recorded_refusals

FULL = 1.001  # Saturation above this is an overload. The margin absorbs the rounding of measurements.
WORSE = 1.05  # assumed: an overload that a run makes this many times worse is a new one


class Resource(StrEnum):
    """A resource that load can exhaust. The values appear in result tables, beside those of ``Bottleneck``."""

    CPU_LIMIT = "CPU limit"
    NODE_CPU = "node CPU"
    PROCESSES = "processes"  # each of which uses one core
    MEMORY_LIMIT = "memory limit"
    NODE_MEMORY = "node memory"
    WORKERS = "station"
    CONNECTION_POOL = "connection pool"
    MAX_CONNECTIONS = "max connections"
    LEDGER = "ledger"

    @property
    def is_cpu(self) -> bool:
        return self in (Resource.CPU_LIMIT, Resource.NODE_CPU, Resource.PROCESSES)

    @property
    def is_memory(self) -> bool:
        return self in (Resource.MEMORY_LIMIT, Resource.NODE_MEMORY)

    @property
    def noun(self) -> str:
        """The word for it in a phrase such as "120% of its workers"."""
        if self.is_cpu or self.is_memory:
            return "CPU" if self.is_cpu else "memory"
        return {Resource.WORKERS: "workers", Resource.LEDGER: "throughput"}.get(self, "connections")


class Bottleneck(StrEnum):
    """The constraint that keeps a workload from scaling. The values appear in result tables."""

    CPU_LIMIT = "CPU limit"  # or another limit per pod, and no HPA adds pods
    BUSY_NODES = "busy nodes"  # other pods use the CPU that it does not request
    MAX_REPLICAS = "maxReplicas"
    SURVIVORS = "surviving pods"  # until those of the failed nodes are replaced
    QUOTA = "quota"
    ADMISSION = "admission"
    NODES = "nodes"  # its pods are Pending
    POOL_LIMIT = "pool limit"
    UNKNOWN_POOL = "nodes; a pool may add more"


BOTTLENECKS = {
    ReasonCode.UNSCHEDULABLE: Bottleneck.NODES,
    ReasonCode.PODS_DO_NOT_START: Bottleneck.NODES,
    ReasonCode.QUOTA_EXCEEDED: Bottleneck.QUOTA,
    ReasonCode.POOL_AT_LIMIT: Bottleneck.POOL_LIMIT,
    ReasonCode.NO_IDLE_CPU: Bottleneck.BUSY_NODES,
    ReasonCode.HPA_AT_MAXIMUM: Bottleneck.MAX_REPLICAS,
}


class Basis(StrEnum):
    """The source of a demand figure. The values appear in result tables."""

    MEASURED_USAGE = "measured usage"
    ASSUMED_USAGE = "assumed usage"
    MEASURED_RATE = "measured rate"
    ASSUMED_RATE = "assumed rate"

    @classmethod
    def of_usage(cls, *, is_measured: bool) -> Basis:
        return cls.MEASURED_USAGE if is_measured else cls.ASSUMED_USAGE


class Shortage(NamedTuple):
    """A workload, Service, edge proxy or channel, the ``object``, runs out of a ``resource``.

    ``place`` is the container, the called step, or the slowest stage of the ledger. ``workload`` owns the busiest pod.
    ``limit`` names the quota or node pool behind the ``bottleneck``, and ``basis`` the source of the demand, if known.
    If it ``has_unknown_processes``, there may be no shortage. A limit that only delays requests has a ``busy_share``.
    If the workload ``is_down``, none of its pods runs, so only the ``bottleneck`` is a cause.
    """

    object: ObjectRef
    resource: Resource
    bottleneck: Bottleneck = Bottleneck.CPU_LIMIT
    place: str = ""
    workload: Workload | None = None
    hpa: HorizontalPodAutoscaler | None = None
    shares_work: bool = True
    has_hot_pods: bool = False
    limit: str = ""
    basis: Basis | None = None
    has_unknown_processes: bool = False
    busy_share: float | None = None
    is_down: bool = False

    @property
    def subject(self) -> ObjectRef:
        """The object that impacts and findings name: the workload, if there is one."""
        return ObjectRef(*self.workload.full_key) if self.workload else self.object

    @property
    def is_node_bound(self) -> bool:
        return self.bottleneck is Bottleneck.BUSY_NODES

    @property
    def limited_by(self) -> Bottleneck | Resource:
        """The name of the limit in result tables."""
        if self.resource is Resource.PROCESSES and self.bottleneck is Bottleneck.CPU_LIMIT:
            return self.resource
        return self.bottleneck if self.resource.is_cpu else self.resource

    def with_blockers(self, blockers: Iterable[Reason]) -> Shortage:
        """Take the bottleneck from the first of *blockers* that names one."""
        for blocker in (blocker for blocker in blockers if blocker.code in BOTTLENECKS):
            is_limit = blocker.code in (ReasonCode.QUOTA_EXCEEDED, ReasonCode.POOL_AT_LIMIT)
            return self._replace(bottleneck=BOTTLENECKS[blocker.code], limit=blocker.object if is_limit else "")
        return self


@dataclass(frozen=True, slots=True, kw_only=True)
class Overload:
    """A time in which ``workload``, an edge proxy or a channel needs more of a resource than it can get.

    Attributes
    ----------
    duration_s, longest_s
        The sum of its periods, and the longest of them. Both are inf if it lasts until the end of the run.
    saturation
        Demand divided by supply, at the end if it is permanent and otherwise at its worst.
    shortage
        The pods, supply and demand of that moment.
    blockers, cause
        What keeps more pods or more CPU from ending it, and the decisive one.
    initial_saturation, peak_saturation
        The saturation before what happens in the run, and the highest.
    periods_s
        The start and end of each period.
    """

    workload: ObjectRef
    start_s: float
    duration_s: float
    longest_s: float
    saturation: float
    shortage: Reason
    blockers: tuple[Reason, ...]
    cause: Shortage
    initial_saturation: float
    peak_saturation: float
    periods_s: tuple[tuple[float, float], ...] = ()

    @property
    def was_overloaded(self) -> bool:
        return self.initial_saturation > FULL

    @property
    def is_preexisting(self) -> bool:
        """True if the workload was about as overloaded before."""
        return self.was_overloaded and self.peak_saturation <= WORSE * self.initial_saturation

    @property
    def reason(self) -> Reason:
        return self.shortage.also(*self.blockers)

    @property
    def is_uncertain(self) -> bool:
        """True if unknown processes may avoid the overload, or an HPA may end it by a metric that is not derived."""
        if self.cause.has_unknown_processes:
            return True
        return any(blocker.code is ReasonCode.HPA_METRIC_UNKNOWN for blocker in self.blockers)


def explain_refusal(state: ClusterState, pod: int) -> Reason | None:
    """Return why an autoscaled node pool adds no node for *pod*, if there is one."""
    refusal = decisive_refusal(recorded_refusals(state).get(pod, ()))
    is_autoscaled = refusal is not None and refusal.cause not in (RefusalCause.FIXED_SIZE, RefusalCause.MISMATCH)
    return refusal_reason(refusal) if refusal and is_autoscaled else None


def find_hpa(cluster: Cluster, workload: Workload) -> HorizontalPodAutoscaler | None:
    key = workload.full_key
    return next((hpa for hpa in cluster.autoscalers if hpa.target == key), None)
