"""Memory usage of every node, and the kernel's OOM killer.

A pod uses what the Model configures, else what was measured, else what it requests. Its containers count as one process
under the sum of their limits, which is exact for single-container pods. The OOM killer needs neither a kubelet nor an
API server.

Measured memory swings around its mean. In a replay it follows its series. In any other run, each node stands at the
recorded time at which the pods that it runs use the most together.
"""

import math
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import ClassVar, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.apiserver.pod_requests import qos_class
from gxsim.kube.controllers.common.informer import TOLERANCE_S, LogCursor
from gxsim.kube.state import ClusterState, Event
from gxsim.kube.state.columns import EXIT_KILLED
from gxsim.kube.state.usage import PodUsage, host_usage
from gxsim.model.k8s.metrics import HostUsage, Usage
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.kernels.levels import Ramps, amounts, reaches_s
from gxsim.util.kernels.memory import BEST_EFFORT, BURSTABLE, GUARANTEED, badness, oom_score_adj

DAY_S = 86_400.0
# Pods of this PriorityClass get the oom_score_adj of Guaranteed pods regardless of their requests
# (GetContainerOOMScoreAdjust in pkg/kubelet/qos/policy.go).
NODE_CRITICAL = "system-node-critical"
QOS_CLASSES = {"BestEffort": BEST_EFFORT, "Burstable": BURSTABLE, "Guaranteed": GUARANTEED}


@dataclass(frozen=True, slots=True, kw_only=True)
class MemoryStress:
    """Memory that a fault allocates: ``size_bytes`` from ``begins_s`` on, over ``over_s`` seconds (0 is at once)."""

    begins_s: float
    size_bytes: float
    over_s: float = 0.0
    ends_s: float = math.inf  # Set once the fault ends.
    oom_score_adj: int = 0  # Applies only to a host process.

    def ramp(self, from_s: float) -> tuple[float, float, float, float]:
        """Return the allocation as (start, end, initial bytes, bytes per second), starting no earlier than *from_s*."""
        begins_s = max(self.begins_s, from_s)
        if self.over_s == 0:
            return begins_s, begins_s, self.size_bytes, 0.0
        return begins_s, begins_s + self.over_s, 0.0, self.size_bytes / self.over_s


@dataclass(slots=True)
class Stresses:
    """State record of the active and finished memory stress faults."""

    # pod -> fault -> stress
    pods: dict[int, dict[str, MemoryStress]] = field(default_factory=lambda: defaultdict(dict))
    # node -> fault -> stress
    hosts: dict[int, dict[str, MemoryStress]] = field(default_factory=lambda: defaultdict(dict))
    over_in_pods: list[tuple[int, MemoryStress]] = field(default_factory=list)
    over_in_hosts: list[tuple[int, MemoryStress]] = field(default_factory=list)


@dataclass(frozen=True, slots=True, kw_only=True)
class PodMemory:
    """The memory usage, request and limit of the pods with one template and usage."""

    used_bytes: float
    rate_bytes_per_s: float
    requested_bytes: int
    limit_bytes: float  # inf if there is no limit.
    template: PodTemplate
    max_swing_bytes: float = 0.0  # An upper bound on the measured usage above ``used_bytes``.

    @property
    def qos(self) -> int:
        """The QoS class that determines the pods' oom_score_adj."""
        return GUARANTEED if self.template.priority_class_name == NODE_CRITICAL else qos_code(self.template)


@dataclass(slots=True, kw_only=True)
class MemoryUse:
    """State record of each node's memory consumers and its next OOM kill. Arrays have shape (nodes,)."""

    is_history: ClassVar[bool] = True
    capacity_bytes: NDArray[np.float64]
    constant_bytes: NDArray[np.float64]  # Constant usage.
    kills_s: NDArray[np.float64]  # Time of the next OOM kill.
    running: list[dict[int, PodMemory]]  # Running pods by node.
    growing: list[dict[int, PodMemory]]  # Pods whose usage changes over time, by node.
    node_of: dict[int, int] = field(default_factory=dict)  # Running pod -> node
    revised: list[int] = field(default_factory=list)  # Change log of the nodes whose usage trend changed.
    pods: LogCursor = field(default_factory=LogCursor)
    nodes: LogCursor = field(default_factory=LogCursor)  # Position in ``revised``.

    @classmethod
    def from_hosts(cls, state: ClusterState, hosts: Sequence[HostUsage] = ()) -> MemoryUse:
        """Create the record with only the hosts' own usage, before any pod is counted."""
        amounts = (node.capacity.get("memory", node.allocatable.get("memory", 0)) for node in state.nodes)
        return cls(
            capacity_bytes=np.array([amount or math.inf for amount in amounts], float),
            constant_bytes=host_usage(state, hosts)[:, 1].astype(float),
            kills_s=np.full(len(state.nodes), np.inf),
            running=[{} for _ in state.nodes],
            growing=[{} for _ in state.nodes],
        )

    def copy(self) -> MemoryUse:
        return replace(
            self,
            constant_bytes=self.constant_bytes.copy(),
            kills_s=self.kills_s.copy(),
            running=[shares.copy() for shares in self.running],
            growing=[shares.copy() for shares in self.growing],
            node_of=self.node_of.copy(),
            revised=self.revised.copy(),
            pods=LogCursor(self.pods.seen),
            nodes=LogCursor(self.nodes.seen),
        )


class _Swings(NamedTuple):
    """The measured bytes of a node's ``pods`` above their ``used_bytes``, and their ``total``, over time."""

    pods: dict[int, NDArray[np.float64]]
    total: NDArray[np.float64]


class NodeMemory:
    """Tracks the memory of all nodes and performs OOM kills. ``revised`` logs nodes whose usage trend changed."""

    def __init__(self, state: ClusterState, use: MemoryUse, usage: Sequence[Usage] = ()):
        self.usage = PodUsage(usage)
        self.capacity_bytes, self._constant_bytes, self._kills_s = use.capacity_bytes, use.constant_bytes, use.kills_s
        self.running, self._growing, self._node_of = use.running, use.growing, use.node_of
        self.revised, self._pods, self._nodes = use.revised, use.pods, use.nodes
        self._due_s = float(self._kills_s.min(initial=math.inf))
        stresses = state.records.get_or_create(Stresses)
        self._stress, self._hogs = stresses.pods, stresses.hosts
        self._over_in_pods, self._over_in_hosts = stresses.over_in_pods, stresses.over_in_hosts
        self._shares: dict[tuple[int, Usage | None, float | None], PodMemory] = {}  # By template, usage and peak.
        self._swings: dict[int, _Swings] = {}  # By node, until its pods change.
        measured = state.cluster.measured
        self._is_measured = bool(measured.max_memory_bytes)
        self._replayed_s = np.zeros(0)  # When each recorded time comes in this run.
        if measured.replay_start_unix_s is not None:
            self._replayed_s = measured.memory_times_s - measured.replay_start_unix_s

    # ---- faults -------------------------------------------------------------------------------------------------

    def stress(self, state: ClusterState, pod: int, fault: str, stress: MemoryStress) -> None:
        """Make *pod* allocate extra memory, starting over at each container restart."""
        self._stress[pod][fault] = stress
        self._recount_pod(state, pod)

    def relieve(self, state: ClusterState, pod: int, fault: str, now: float) -> None:
        """End the memory stress that *fault* put on *pod*."""
        if stress := self._stress[pod].pop(fault, None):
            self._over_in_pods.append((pod, replace(stress, ends_s=now)))
        self._recount_pod(state, pod)

    def hog(self, node: int, fault: str, stress: MemoryStress) -> None:
        """Start a host process that allocates memory on *node*."""
        self._hogs[node][fault] = stress
        self.revised.append(node)

    def release(self, node: int, fault: str, now: float) -> None:
        """End the host process of *fault* on *node*, unless the kernel has already killed it."""
        if stress := self._hogs[node].pop(fault, None):
            self._over_in_hosts.append((node, replace(stress, ends_s=now)))
        self.revised.append(node)

    # ---- usage --------------------------------------------------------------------------------------------------

    @property
    def is_growing(self) -> bool:
        """True if the usage on some node changes with time."""
        return any(self._growing) or any(self._hogs.values())

    @property
    def steady_available_bytes(self) -> NDArray[np.float64]:
        """The memory that each node has left at least, unless its usage ``is_growing``."""
        swing_bytes = [*map(self._max_swing_bytes, range(len(self.running)))] if self._is_measured else 0.0
        return self.capacity_bytes - self._constant_bytes - np.array(swing_bytes)

    def available_bytes(self, state: ClusterState, node: int, now: float) -> float:
        """Return the kubelet's ``memory.available`` for *node*: capacity minus usage, but at least 0."""
        in_use = self._constant_bytes[node] + float(amounts(self._ramps(state, node), now).sum())
        swings = self._get_swings(state, node)
        in_use += swings.total[self._find_step(swings, now)]
        return max(0.0, float(self.capacity_bytes[node] - in_use))

    def falls_to_s(self, state: ClusterState, node: int, available_bytes: float, now: float) -> float:
        """Return when the free memory on *node* falls to *available_bytes*: *now* if it already has, inf if never."""
        bound = float(self.capacity_bytes[node] - self._constant_bytes[node] - available_bytes)
        stays_above = bound > self._max_swing_bytes(node) and not self._growing[node] and not self._hogs.get(node)
        if stays_above or not math.isfinite(bound):
            return math.inf
        ramps, swings = self._ramps(state, node), self._get_swings(state, node)
        step = self._find_step(swings, now)
        if len(self._replayed_s) and len(swings.total) > 1:
            # Ramps only rise, so the usage during a step is highest at its end. The last step never ends.
            ends_s = self._replayed_s[step + 1 :, None]
            is_reached = swings.total[step:-1] + amounts(ramps, ends_s).sum(axis=1) >= bound
            if later := int(np.append(is_reached, True).argmax()):
                step, now = step + later, float(self._replayed_s[step + later])
        return reaches_s(ramps, bound - float(swings.total[step]), now)

    def pods_bytes(self, state: ClusterState, node: int, now: float) -> dict[int, float]:
        """Return the memory usage of each running pod on *node*."""
        return {pod: self._pod_bytes(state, node, pod, now) for pod in self.running[node]}

    def _pod_bytes(self, state: ClusterState, node: int, pod: int, now: float) -> float:
        swings = self._get_swings(state, node)
        swing_bytes = float(swings.pods[pod][self._find_step(swings, now)]) if pod in swings.pods else 0.0
        if pod not in self._growing[node]:
            return self.running[node][pod].used_bytes + swing_bytes
        return float(amounts(self._pod_ramps(state, pod, self._growing[node][pod]), now).sum()) + swing_bytes

    def _max_swing_bytes(self, node: int) -> float:
        return sum(share.max_swing_bytes for share in self.running[node].values()) if self._is_measured else 0.0

    def _get_swings(self, state: ClusterState, node: int) -> _Swings:
        if node not in self._swings:
            shares = self.running[node]
            pods = sorted(pod for pod, share in shares.items() if share.used_bytes <= share.limit_bytes)
            measured = self.usage.measured_memory(state, pods)
            swings = {pod: used - shares[pod].used_bytes for pod, used in measured.items()}
            total = sum(swings.values(), np.zeros(1))
            self._swings[node] = _Swings({pod: np.broadcast_to(swings[pod], total.shape) for pod in swings}, total)
        return self._swings[node]

    def _find_step(self, swings: _Swings, now: float) -> int:
        """Return the index of the recorded time that applies *now* to the node with *swings*."""
        if len(self._replayed_s) and len(swings.total) > 1:
            return max(int(np.searchsorted(self._replayed_s, now + TOLERANCE_S, side="right")) - 1, 0)
        return int(swings.total.argmax())

    def _ramps(self, state: ClusterState, node: int) -> Ramps:
        """Return the start, end, initial bytes and growth rate of each time-varying allocation on *node*."""
        rows = [row for pod, share in sorted(self._growing[node].items()) for row in self._pod_rows(state, pod, share)]
        return _ramps(rows + [hog.ramp(0.0) for hog in self._hogs[node].values()])

    def _pod_ramps(self, state: ClusterState, pod: int, share: PodMemory) -> Ramps:
        """Return the linear growth of the pod's own usage *share* and of each memory stress on it, as arrays."""
        return _ramps(self._pod_rows(state, pod, share))

    def _pod_rows(self, state: ClusterState, pod: int, share: PodMemory) -> list[tuple[float, float, float, float]]:
        """Return (start, end, initial bytes, bytes per second) for the pod's own usage and each memory stress.

        A pod that predates the run starts growing at t = 0.
        """
        started_s = max(0.0, float(state.pod_started_s[pod]))
        grown = (started_s, math.inf, share.used_bytes, share.rate_bytes_per_s)
        return [grown, *(stress.ramp(started_s) for stress in self._stress.get(pod, {}).values())]

    # ---- running pods -------------------------------------------------------------------------------------------

    def sync(self, state: ClusterState) -> None:
        """Update the usage for the pods that started or stopped since the last call."""
        for pod in self._pods.read_new(state.touched):
            if bool(state.pod_running[pod]) != (pod in self._node_of):
                self._recount_pod(state, pod)

    def _recount_pod(self, state: ClusterState, pod: int) -> None:
        """Remove *pod* from its node's usage, and add it back if it is running."""
        if pod in self._node_of:
            node = self._node_of.pop(pod)
            share = self.running[node].pop(pod)
            if self._growing[node].pop(pod, None) is None:
                self._constant_bytes[node] -= share.used_bytes
            self._swings.pop(node, None)
            self.revised.append(node)
        if state.pod_running[pod]:
            node = self._node_of[pod] = int(state.pod_node[pod])
            share = self.running[node][pod] = self.share_of(state, pod)
            if share.rate_bytes_per_s or self._stress.get(pod) or share.used_bytes > share.limit_bytes:
                self._growing[node][pod] = share
            else:
                self._constant_bytes[node] += share.used_bytes
            self._swings.pop(node, None)
            self.revised.append(node)

    def share_of(self, state: ClusterState, pod: int) -> PodMemory:
        """Return the cached memory usage, request and limit of *pod*."""
        max_bytes = self.usage.measured_peak_bytes(state, pod)
        key = int(state.pod_template[pod]), self.usage.for_pod(state, pod), max_bytes
        if key not in self._shares:
            share = pod_memory(state.templates[key[0]], key[1])
            if max_bytes is not None:
                share = replace(share, max_swing_bytes=max(max_bytes - share.used_bytes, 0.0))
            # Assume an OOM kill right at the start, since the real delay is unknown.
            if self.usage.exceeds_limit(state, pod):
                share = replace(share, used_bytes=share.used_bytes + 1.0, limit_bytes=share.used_bytes)
            self._shares[key] = share
        return self._shares[key]

    # ---- the OOM killer -----------------------------------------------------------------------------------------

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Kill the pods that exceed their limit, and the process with the highest OOM score on exhausted nodes."""
        self.sync(state)
        revised = self._nodes.read_new(self.revised)
        if not revised and self._due_s > now + TOLERANCE_S:
            return False
        for node in revised:
            self._kills_s[node] = self._next_s(state, node, now)
        changed = False
        for node in np.flatnonzero(self._kills_s <= now + TOLERANCE_S).tolist():
            changed |= self._kill(state, node, now)
            self._kills_s[node] = self._next_s(state, node, now)
        self._due_s = float(self._kills_s.min(initial=math.inf))
        return changed

    def due(self, state: ClusterState, now: float) -> float:
        return self._due_s

    def _next_s(self, state: ClusterState, node: int, now: float) -> float:
        """Return when a pod on *node* next exceeds its limit or the node runs out of memory."""
        limits = [
            reaches_s(self._pod_ramps(state, pod, share), share.limit_bytes + 1.0, now)
            for pod, share in sorted(self._growing[node].items())
            if share.limit_bytes < math.inf
        ]
        is_idle = not self.running[node] and not self._hogs[node]
        return min([math.inf if is_idle else self.falls_to_s(state, node, -1.0, now), *limits])

    def _kill(self, state: ClusterState, node: int, now: float) -> bool:
        """Perform the OOM kills that are due on *node*, and return True if there were any."""
        late_s = now + TOLERANCE_S
        over_limit = [
            pod
            for pod, share in sorted(self._growing[node].items())
            if reaches_s(self._pod_ramps(state, pod, share), share.limit_bytes + 1.0, now) <= late_s
        ]
        for pod in over_limit:
            self._oom_kill(state, pod, now, "Memory cgroup out of memory")
        killed = bool(over_limit)
        while self.falls_to_s(state, node, -1.0, now) <= late_s and self._kill_worst(state, node, now):
            killed = True
        return killed

    def _kill_worst(self, state: ClusterState, node: int, now: float) -> bool:
        """Kill the process with the highest OOM score on *node*. Return False if there is none."""
        # Linux breaks ties by killing the oldest process. Initial pods are ordered by name.
        ages = {pod: (float(state.pod_started_s[pod]), state.pod_key(pod)) for pod in self.running[node]}
        pods = sorted(ages, key=ages.__getitem__)
        hogs, capacity = self._hogs[node], float(self.capacity_bytes[node])
        shares = [self.running[node][pod] for pod in pods]
        usage = [self._pod_bytes(state, node, pod, now) for pod in pods]
        usage += [float(amounts(_ramps([hog.ramp(0.0)]), now).sum()) for hog in hogs.values()]
        adj = oom_score_adj(
            np.array([share.qos for share in shares], int),
            np.array([share.requested_bytes for share in shares], np.int64),
            capacity,
        )
        points = badness(np.array(usage), np.array([*adj, *(hog.oom_score_adj for hog in hogs.values())]), capacity)
        points[np.array(usage) <= 0] = -np.inf  # Killing these would free nothing.
        if not np.isfinite(points).any():
            return False
        worst, name = int(np.argmax(points)), state.nodes[node].name
        victim = state.pod_key(pods[worst]) if worst < len(pods) else list(hogs)[worst - len(pods)]
        state.emit(Event(now, "Node", name, "SystemOOM", f"System OOM encountered, victim process: {victim}"))
        if worst < len(pods):
            self._oom_kill(state, pods[worst], now, "Node out of memory")
        else:
            self.release(node, victim, now)
        return True

    def _oom_kill(self, state: ClusterState, pod: int, now: float, message: str) -> None:
        state.emit(Event(now, "Pod", state.pod_key(pod), "OOMKilling", message))
        state.crash(pod, EXIT_KILLED)
        self._recount_pod(state, pod)


def _ramps(rows: Sequence[tuple[float, float, float, float]]) -> Ramps:
    """Convert *rows* of (start, end, initial bytes, bytes per second) to one array per field."""
    columns: NDArray[np.float64] = np.array(rows, float).reshape(-1, 4).T
    return Ramps(*columns)


def pod_memory(template: PodTemplate, usage: Usage | None) -> PodMemory:
    """Return the memory profile of a pod. Its initial usage is capped at its limit."""
    requested = int(template.requests.get("memory", 0))
    limits = [container.limits.get("memory", math.inf) for container in template.containers]
    limit = float(sum(limits)) if limits else math.inf
    return PodMemory(
        used_bytes=min(float(requested if usage is None else usage.memory_bytes), limit),
        rate_bytes_per_s=0.0 if usage is None else usage.memory_per_day_bytes / DAY_S,
        requested_bytes=requested,
        limit_bytes=limit,
        template=template,
    )


@lru_cache(maxsize=1 << 12)  # Templates are compared by identity.
def qos_code(template: PodTemplate) -> int:
    """Return the QoS class of the template's pods as an integer code."""
    return QOS_CLASSES[qos_class(template.manifest.get("spec", {}))]
