"""CPU and memory usage of pods and hosts. Values in the Model take precedence over the snapshot's measurements."""

import math
from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.cluster_state import ClusterState
from gxsim.kube.state.columns import CPU, MEMORY, PENDING
from gxsim.kube.state.ownership import pod_workload_key
from gxsim.model.k8s.metrics import WHOLE_POD, HostUsage, MemoryHistory, Usage
from gxsim.model.k8s.names import split_key
from gxsim.model.k8s.node import Node
from gxsim.model.spec.model import find_host_usage, find_usage


class UsageCoverage(NamedTuple):
    """How many of the ``pods`` have ``known`` usage. ``has_hosts`` is True if any usage outside pods is known."""

    known: int = 0
    pods: int = 0
    has_hosts: bool = False

    @property
    def is_unknown(self) -> bool:
        """True if no usage is known at all."""
        return not (self.known or self.has_hosts)

    @property
    def is_partial(self) -> bool:
        """True if the usage of some pods is unknown."""
        return self.known < self.pods


class PodUsage:
    """Looks up pod usage, preferring the entries configured in the Model to measurements."""

    def __init__(self, configured: Sequence[Usage]):
        self._entries = configured
        self._configured_cache: dict[str, Usage | None] = {}

    def for_workload(self, state: ClusterState, workload: str) -> Usage | None:
        """Return the usage of a new pod of *workload* (``namespace/name``), or None if it is unknown."""
        return self._in_model(workload) or state.cluster.measured.workloads.get(workload)

    def for_pod(self, state: ClusterState, pod: int) -> Usage | None:
        """Return the mean usage of *pod*, or None if it is unknown.

        Measurements are per pod because a primary and its standby can differ tenfold. A replacement pod with the same
        name, as in a StatefulSet, inherits the measurement.
        """
        measured = state.cluster.measured
        if not (self._entries or measured.pods or measured.workloads):
            return None
        if self._entries and (configured := self._in_model(pod_workload_key(state, pod))):
            return configured
        return measured.pods.get(state.pod_key(pod)) or measured.workloads.get(pod_workload_key(state, pod))

    def for_pods(self, state: ClusterState) -> NDArray[np.int64]:
        """Return the mean CPU and memory of all pods with shape (pods, 2); 0 where it is unknown."""
        pods = range(len(state.pod_names))
        if not (self._entries or state.cluster.measured.pods or state.cluster.measured.workloads):
            return np.zeros((len(pods), 2), np.int64)
        return _to_array([self.for_pod(state, pod) for pod in pods])

    def for_all_pods(self, state: ClusterState) -> tuple[NDArray[np.int64], NDArray[np.bool_]]:
        """Return the result of ``for_pods``, and a (pods,) mask of the pods whose usage is known."""
        entries = [self.for_pod(state, pod) for pod in range(len(state.pod_names))]
        return _to_array(entries), np.array([entry is not None for entry in entries], bool)

    def cpu_milli(self, state: ClusterState, pod: int) -> float:
        """Return the CPU usage of *pod*, even if its memory is unknown, or NaN."""
        if entry := self.for_pod(state, pod):
            return entry.cpu_milli
        table = state.cluster.measured.table
        usage = table.get(pod_workload_key(state, pod)) if table else None
        if usage is None or usage.pod.cpu_milli is None:
            return math.nan
        return usage.pod_cpu_milli.get(state.pod_key(pod), usage.pod.cpu_milli)

    def measured_memory(self, state: ClusterState, pods: Iterable[int]) -> dict[int, NDArray[np.float64]]:
        """Return the bytes of those of *pods* whose memory follows a measurement, while they all share a node.

        An array follows ``memory_times_s``, or has one value that holds at all times.
        """
        by_workload = defaultdict[str, list[int]](list)
        for pod in pods if state.cluster.measured.table else ():
            by_workload[pod_workload_key(state, pod)].append(pod)
        used: dict[int, NDArray[np.float64]] = {}
        for workload, replicas in by_workload.items():
            if history := self._find_history(state, workload):
                used_bytes = history.find_bytes([*map(state.pod_key, replicas)]) + _loaded_bytes(state, workload)
                used.update(zip(replicas, used_bytes, strict=True))
        return used

    def measured_peak_bytes(self, state: ClusterState, pod: int) -> int | None:
        """Return an upper bound on the ``measured_memory`` of *pod* and of its replacement, or None without one."""
        table = state.cluster.measured.table
        if not table:
            return None
        workload = pod_workload_key(state, pod)
        peak_bytes = table[workload].pod.peak_memory_bytes if self._find_history(state, workload) else None
        return None if peak_bytes is None else peak_bytes + math.ceil(_loaded_bytes(state, workload))

    def peak_memory_bytes(self, state: ClusterState, pods: Sequence[int]) -> float:
        """Return the most memory that *pods* use at the same time on one node. Unknown usage counts as 0."""
        return float(self.sum_memory(state, pods).max())

    def sum_memory(self, state: ClusterState, pods: Sequence[int]) -> NDArray[np.float64]:
        """Return the bytes that *pods* use together on one node, at the times of ``measured_memory``."""
        measured = self.measured_memory(state, pods)
        others = (self.for_pod(state, pod) for pod in pods if pod not in measured)
        constant_bytes = sum(entry.memory_bytes for entry in others if entry)
        return sum(measured.values(), np.zeros(1)) + constant_bytes

    def p95_for_workload(self, state: ClusterState, workload: str) -> Usage | None:
        """Return the measured p95 usage per pod of *workload*, or None if unknown or overridden by the Model."""
        return None if self._in_model(workload) else state.cluster.measured.p95.get(workload)

    def exceeds_limit(self, state: ClusterState, pod: int) -> bool:
        """Return True if a container's measured memory usage exceeds its limit in *pod*."""
        if not state.cluster.measured.table:
            return False
        workload = pod_workload_key(state, pod)
        usage = state.cluster.measured.table.get(workload)
        if usage is None or self._in_model(workload):
            return False
        used = {name: float(container.steady_memory_bytes or 0) for name, container in usage.containers.items()}
        for name, added_bytes in state.cluster.measured.loaded_memory_bytes.get(workload, {}).items():
            if name in usage.containers:
                used[name] = (usage.containers[name].peak_memory_bytes or 0) + added_bytes
        containers = state.template_of(pod).containers
        return any(used.get(container.name, 0) > container.limits.get("memory", math.inf) for container in containers)

    def _find_history(self, state: ClusterState, workload: str) -> MemoryHistory | None:
        usage = state.cluster.measured.table.get(workload)
        return None if usage is None or self._in_model(workload) else usage.memory_history

    def _in_model(self, workload: str) -> Usage | None:
        """Return the usage that the Model configures for *workload* (``namespace/name``), or None."""
        if workload not in self._configured_cache:
            namespace, name = split_key(workload)
            self._configured_cache[workload] = find_usage(self._entries, namespace, name)
        return self._configured_cache[workload]


def _loaded_bytes(state: ClusterState, workload: str) -> float:
    return state.cluster.measured.loaded_memory_bytes.get(workload, {}).get(WHOLE_POD, 0.0)


def usable_memory_bytes(node: Node, host_bytes: float = 0.0) -> float:
    """Return the memory that the pods of *node* can use beside *host_bytes*, or inf if it reports none."""
    allocatable_bytes = node.allocatable.get("memory", 0)
    if not allocatable_bytes:
        return math.inf
    return min(allocatable_bytes, node.capacity.get("memory", allocatable_bytes) - host_bytes)


def pod_usage(state: ClusterState, configured: Sequence[Usage]) -> NDArray[np.int64]:
    """Return the mean CPU and memory of all pods with shape (pods, 2); 0 where it is unknown."""
    return PodUsage(configured).for_pods(state)


def max_pod_memory(state: ClusterState, configured: Sequence[Usage]) -> NDArray[np.float64]:
    """Return an upper bound on the memory of each pod and of its replacement, with NaN where it is unknown."""
    max_bytes = np.full(len(state.pod_names), np.nan)
    if not (configured or state.cluster.measured.pods or state.cluster.measured.table):
        return max_bytes
    usage = PodUsage(configured)
    for pod in range(len(max_bytes)):
        if (peak_bytes := usage.measured_peak_bytes(state, pod)) is not None:
            max_bytes[pod] = peak_bytes
        elif entry := usage.for_pod(state, pod):
            max_bytes[pod] = entry.memory_bytes
    return max_bytes


def has_pod_usage(state: ClusterState, configured: Sequence[Usage]) -> NDArray[np.bool_]:
    """Return a (pods,) mask of the pods whose usage is configured or measured."""
    if not (configured or state.cluster.measured.pods or state.cluster.measured.workloads):
        return np.zeros(len(state.pod_names), bool)
    usage = PodUsage(configured)
    return np.array([usage.for_pod(state, pod) is not None for pod in range(len(state.pod_names))], bool)


def host_usage(state: ClusterState, configured: Sequence[HostUsage]) -> NDArray[np.int64]:
    """Return each node's CPU and memory usage outside pods, with shape (nodes, 2); 0 where it is unknown."""
    return _to_array(_host_entries(state, configured))


def has_host_usage(state: ClusterState, configured: Sequence[HostUsage]) -> NDArray[np.bool_]:
    """Return a (nodes,) mask of the nodes whose usage outside pods is configured or measured."""
    return np.array([entry is not None for entry in _host_entries(state, configured)], bool)


def usage_coverage(state: ClusterState, configured: Sequence[Usage], hosts: Sequence[HostUsage] = ()) -> UsageCoverage:
    """Count the active, bound pods and how many of them have known usage."""
    bound = state.pod_active & (state.pod_node != PENDING)
    known = int(np.count_nonzero(bound & has_pod_usage(state, configured)))
    return UsageCoverage(known, int(np.count_nonzero(bound)), bool(has_host_usage(state, hosts).any()))


class Overuse(NamedTuple):
    """The most overloaded ``node``, whose pods use ``share`` times its allocatable ``resource``.

    ``nodes`` counts all overloaded nodes.
    """

    node: str
    resource: str
    share: float
    nodes: int


def find_worst_overuse(
    state: ClusterState, configured: Sequence[Usage], nodes: NDArray[np.integer] | None = None
) -> Overuse | None:
    """Find the node whose pods' usage most exceeds its allocatable memory at their peak or, failing that, its CPU.

    Return None if no node is overloaded. *nodes* optionally overrides each pod's node row.
    """
    nodes, used = state.pod_node if nodes is None else nodes, np.zeros((len(state.nodes), 2))
    pods = np.flatnonzero(state.pod_active & (nodes != PENDING))
    np.add.at(used[:, 0], nodes[pods], pod_usage(state, configured)[pods, 0])
    usage = PodUsage(configured)
    for node in np.unique(nodes[pods]).tolist():
        used[node, 1] = usage.peak_memory_bytes(state, pods[nodes[pods] == node].tolist())
    shares = used / np.maximum(state.allocatable[:, [CPU, MEMORY]], 1)
    for column, resource in ((1, "memory"), (0, "cpu")):
        if count := int(np.count_nonzero(shares[:, column] > 1)):
            return Overuse(state.nodes[shares[:, column].argmax()].name, resource, shares[:, column].max(), count)
    return None


def _host_entries(state: ClusterState, configured: Sequence[HostUsage]) -> list[HostUsage | None]:
    """Return each node's usage outside pods: the *configured* entry, else the measured one, else None."""
    measured = state.cluster.measured.hosts
    if not (configured or measured):
        return [None] * len(state.nodes)
    return [find_host_usage(configured, node.labels) or measured.get(node.name) for node in state.nodes]


def _to_array(entries: Sequence[Usage | HostUsage | None]) -> NDArray[np.int64]:
    """Convert usage *entries* to an (entries, 2) array of CPU millicores and memory bytes, with 0 for None."""
    rows = [(entry.cpu_milli, entry.memory_bytes) if entry else (0, 0) for entry in entries]
    return np.array(rows, np.int64).reshape(-1, 2)
