"""State records of the control plane: process status, controller and scheduler memory, and objects in etcd."""

import math
from collections import Counter
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import ClassVar, NamedTuple

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.state.columns import Event
from gxsim.kube.state.records import CONTROLLERS, SCHEDULER, TOLERANCE_S, LogCursor, NodeLogCursor
from gxsim.model.k8s.node import Taint

Attachment = tuple[str, int]  # (PV name, node row)
NetworkPartition = tuple[frozenset[int], frozenset[int]]  # Two sets of node rows that cannot reach each other.


@dataclass(slots=True, kw_only=True)
class ControlPlaneStatus:
    """Status of the control-plane processes and of network partitions. It survives process restarts."""

    running: set[str] = field(default_factory=lambda: {CONTROLLERS, SCHEDULER})
    starts_s: dict[str, float] = field(default_factory=dict)  # Scheduled start time by process.
    down: Counter[str] = field(default_factory=Counter)  # Number of active faults by component.
    without_host: set[str] = field(default_factory=set)  # Processes that are broken on every node that is up.
    levels: dict[tuple[str, ...], float] = field(default_factory=dict)  # Timeline levels set by faults.
    cuts: list[NetworkPartition] = field(default_factory=list)  # Active network partitions.
    cut_off: frozenset[int] = frozenset()  # Nodes partitioned from the control plane.
    ever_cut_off: frozenset[int] = frozenset()  # Nodes that have ever been cut off.
    ended: set[int] = field(default_factory=set)  # Nodes whose control-plane process ever exited on a live host.
    stopped: frozenset[int] = frozenset()  # Nodes whose control-plane process is not running now.
    without_log: set[int] = field(default_factory=set)  # Nodes whose etcd member has lost its log.
    leader: int = -1  # Node that holds the leader lease, or -1 if it is not a cluster node.
    has_leader: bool = True  # True if some partition has an etcd quorum.
    api_up: bool = True
    lost_s: float = 0.0  # When the API server last became unavailable.
    lost_watches: bool = False
    lost_servers: bool = False  # True if all control-plane hosts stopped since the API last responded.
    booted_s: float | None = None  # When a restarting API server will respond, or None if one is running.
    commit_s: float = 0.0  # etcd commit latency caused by slow disks, otherwise 0.
    write_s: float = 0.0  # Latency of creating or binding a pod on healthy disks.
    unrenewed_s: float = math.inf  # Since when commits have been too slow to renew leader leases.

    @property
    def write_latency_s(self) -> float:
        """The current latency of an API write by a controller or the scheduler."""
        return max(self.commit_s, self.write_s)


class BrokenPod(NamedTuple):
    """The ``row`` of a pod that stays unready, and its ``status``, such as CrashLoopBackOff, if it shows one."""

    row: int
    status: str


class BrokenComponents(Struct, frozen=True):
    """The control-plane components that the snapshot shows as broken.

    ``pods`` has the broken static pods by component and node row. ``stopped`` names the components that work
    nowhere. It omits etcd, for which the quorum decides.
    """

    pods: Mapping[str, Mapping[int, BrokenPod]] = {}
    stopped: frozenset[str] = frozenset()

    def nodes(self, component: str) -> Collection[int]:
        """Return the rows of the nodes on which *component* does not work."""
        return self.pods.get(component, {}).keys()


@dataclass(slots=True)
class TerminatedInstances:
    """Nodes whose cloud instance was terminated, so that the cloud controller deletes their Node objects."""

    nodes: set[int] = field(default_factory=set)


# ---- kube-controller-manager: lost when the process restarts --------------------------------------------------------


class HeldLease(NamedTuple):
    """The last accepted Lease renewal before a node's clock was set back.

    ``renewed_s`` is its true time and ``stamp_s`` its renewTime. Renewals until ``until_s`` do not look newer.
    """

    renewed_s: float
    stamp_s: float
    until_s: float


@dataclass(slots=True)
class ZoneTaintQueue:
    """A zone's disruption state and its queue of nodes to taint NoExecute, rate-limited by a token bucket of size 1."""

    rate: float
    state: str = "Initial"
    waiting: dict[int, float] = field(default_factory=dict)  # node -> time the worker processes it
    tokens: float = 1.0
    filled_s: float = -math.inf

    def fill(self, now: float) -> None:
        """Add the tokens accrued since the last call."""
        if self.rate > 0 and now > self.filled_s:
            self.tokens = min(1.0, self.tokens + (now - self.filled_s) * self.rate)
        self.filled_s = now

    def set_rate(self, now: float, rate: float) -> None:
        """Change the rate in nodes per second.

        The new bucket starts empty if the old one had no token (SwapLimiter).
        """
        if rate == self.rate:
            return
        accepted = self.has_token(now)
        self.rate, self.tokens = rate, 1.0 if accepted else 0.0

    def has_token(self, now: float) -> bool:
        """Return True if a token is available."""
        self.fill(now)
        return self.rate > 0 and self.tokens >= 1 - TOLERANCE_S

    def next_s(self, now: float) -> float:
        """Return when the next queued node will be tainted, or inf if the queue is empty or the rate is 0."""
        if not self.waiting or self.rate <= 0:
            return math.inf
        self.fill(now)
        first_s = min(self.waiting.values())
        return max(first_s, now + max(0.0, 1 - self.tokens) / self.rate)


@dataclass(slots=True, kw_only=True)
class MonitoredNodes:
    """Memory of the node lifecycle controller. All arrays have shape (nodes,)."""

    process: ClassVar[str] = CONTROLLERS
    first_pass_s: float  # Monitor passes run at this time plus a multiple of the period.
    next_pass_s: float
    seen_floor_s: NDArray[np.float64]  # Earliest start of each node's grace period.
    passed: NDArray[np.int8]  # Ready condition at the last pass.
    tainted: NDArray[np.int8]  # Ready condition as the NoSchedule worker last saw it.
    exists: NDArray[np.bool_]
    unschedulable: NDArray[np.bool_]  # As the NoSchedule worker last saw it.
    # Renewal times, and when they were observed, before the passes were last delayed.
    before: tuple[NDArray[np.float64], NDArray[np.float64]]
    clock_offsets_s: NDArray[np.float64]  # How far each node's clock is ahead.
    held: dict[int, HeldLease] = field(default_factory=dict)  # For nodes whose clock was set back.
    marked_blind: set[int] = field(default_factory=set)
    unmarked: dict[int, float] = field(default_factory=dict)  # Pod on a failed node -> when it is marked not Ready
    zones: dict[str, ZoneTaintQueue] = field(default_factory=dict)


@dataclass(slots=True, kw_only=True)
class SeenTaints:
    """Each node's NoExecute taints as the taint eviction controller last saw them. Its timers are pod columns."""

    process: ClassVar[str] = CONTROLLERS
    taints: list[tuple[Taint, ...]]
    pods: LogCursor = field(default_factory=LogCursor)
    nodes: NodeLogCursor = field(default_factory=NodeLogCursor)
    # True until the first sync, unless restarted: existing taints count from when they were added.
    saw_initial_taints: bool


@dataclass(slots=True, kw_only=True)
class PodGCState:
    """Memory of the pod GC controller: its next pass, and when it first noticed each missing node."""

    process: ClassVar[str] = CONTROLLERS
    first_pass_s: float  # Passes run at this time plus a multiple of the period.
    next_pass_s: float
    missing_s: dict[int, float] = field(default_factory=dict)


@dataclass(slots=True)
class AttachDetachState:
    """Memory of the attach/detach controller."""

    process: ClassVar[str] = CONTROLLERS
    pods: LogCursor = field(default_factory=LogCursor)
    wants: dict[int, tuple[int, list[str]]] = field(default_factory=dict)  # pod -> (node, PV names)
    # When the last pod on the node stopped using the PV.
    unwanted_s: dict[Attachment, float] = field(default_factory=dict)
    # (completion time, True if attaching)
    in_progress: dict[Attachment, tuple[float, bool]] = field(default_factory=dict)


@dataclass(slots=True)
class ProvisionedClaims:
    """The time at which each PVC's volume will be provisioned, provided its node is up."""

    process: ClassVar[str] = CONTROLLERS
    ready_s: dict[str, float] = field(default_factory=dict)


# ---- kube-scheduler: lost when the process restarts -----------------------------------------------------------------


class UnschedulablePod(Struct):
    """An unschedulable pod's last attempt, the cluster events that trigger a retry, and its FailedScheduling Event."""

    tried_s: float
    retry_on: frozenset[str]
    failure: Event | None = None


class WaitingPod(Struct):
    """A pod that has been assigned a node and is waiting for its volumes to be provisioned."""

    node: int
    since_s: float
    poll_s: float


@dataclass(slots=True)
class SchedulingQueue:
    """The scheduler's active, unschedulable and waiting pods, and its positions in the state's change logs."""

    process: ClassVar[str] = SCHEDULER
    pods_seen: int = 0
    journal_seen: int = 0
    node_revision: int = -1
    node_restrictions: int = 0
    volume_revision: int = -1
    active: dict[int, None] = field(default_factory=dict)
    unschedulable: dict[int, UnschedulablePod] = field(default_factory=dict)  # The oldest attempt comes first.
    waiting: dict[int, WaitingPod] = field(default_factory=dict)
    retrying_until_s: float = -math.inf  # The end of the last retry of the unschedulable pods.
    deferred_events: frozenset[str] = frozenset()  # The kinds of cluster events during that retry.


# ---- stored in the API server ---------------------------------------------------------------------------------------


@dataclass(slots=True)
class NodeReservations:
    """Nodes reserved for pods, by pod row: ``nominated`` after preemption, or ``assumed`` while volumes are bound."""

    nominated: dict[int, int] = field(default_factory=dict)
    assumed: dict[int, int] = field(default_factory=dict)


@dataclass(slots=True)
class PreemptedPods:
    """The pods whose DisruptionTarget condition has the reason PreemptionByScheduler."""

    pods: set[int] = field(default_factory=set)


@dataclass(slots=True)
class Attachments:
    """The VolumeAttachment objects, as PV name -> node row -> time attached."""

    since_s: dict[str, dict[int, float]] = field(default_factory=dict)
    revision: int = 0


@dataclass(slots=True)
class QuotaOverrides:
    """The ``spec.hard`` of each ResourceQuota changed during the run, by (namespace, name)."""

    hard: dict[tuple[str, str], dict[str, object]] = field(default_factory=dict)


@dataclass(slots=True)
class FailingServices:
    """The ``namespace/name`` of each webhook Service that is currently failing, according to the dependency graph."""

    names: set[str] = field(default_factory=set)
