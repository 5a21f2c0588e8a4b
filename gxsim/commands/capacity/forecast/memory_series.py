"""Pair the measured memory of containers and nodes with their limits."""

import math
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from gxsim.kube.demand.containers import find_memory_peaks
from gxsim.kube.kubelet.memory import pod_memory
from gxsim.kube.state import MEMORY, ClusterState
from gxsim.kube.state.ownership import pod_workload_key
from gxsim.kube.state.usage import PodUsage
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS
from gxsim.model.k8s.metrics import WHOLE_POD, ContainerUsage, MetricSeries
from gxsim.model.spec.model import Model

WARM_UP_S = 3600.0  # assumed: heaps and caches fill for this long after a container starts
RESTART_SHARE = 0.5  # assumed: a container whose memory falls below this share between two samples has restarted


class MemorySeries(NamedTuple):
    """The bytes ``used`` by a workload's ``container`` or a node's pods. They have warmed up at ``warm_unix_s``."""

    object: ObjectRef
    used: MetricSeries
    limit_bytes: float
    warm_unix_s: float
    container: str = ""
    fills_node: bool = False  # the container has no limit below the size of a node


def list_container_memory(state: ClusterState) -> Iterator[MemorySeries]:
    """Yield each measured container, in the pod where it is highest. Without a limit, it can fill the largest node."""
    node_bytes = int(state.allocatable[:, MEMORY].max(initial=0)) or math.inf
    keys = {workload.full_key for workload in state.cluster.workloads}
    for workload in state.cluster.workloads:
        usage = state.cluster.measured.table.get(workload.key)
        if usage is None or workload.kind not in POD_REPLACING_KINDS or workload.owner_key in keys:
            continue
        for name, peak in find_memory_peaks(usage, workload.template).items():
            measured = usage.pod if peak.is_assumed else usage.containers.get(name, usage.pod)
            limit_bytes = peak.limit_bytes if name == WHOLE_POD else min(peak.limit_bytes, node_bytes)
            if measured.memory and limit_bytes < math.inf:
                warm_unix_s = _find_start_unix_s(measured) + WARM_UP_S
                ref, fills_node = ObjectRef(*workload.full_key), limit_bytes < peak.limit_bytes
                yield MemorySeries(ref, measured.memory, limit_bytes, warm_unix_s, name, fills_node)


def list_node_memory(state: ClusterState, model: Model) -> Iterator[MemorySeries]:
    """Yield the sum of today's pods on each node, with its allocatable memory. Pods of unknown usage count as 0.

    A node is left out if the limits of its pods keep them from filling it.
    """
    measured, usage = state.cluster.measured, PodUsage(model.usage)
    if len(measured.memory_times_s) < 2 or state.cluster.has_placeholder_nodes:
        return
    starts_unix_s = {key: _find_start_unix_s(workload.pod) for key, workload in measured.table.items()}
    limit_bytes = np.array([pod_memory(template, None).limit_bytes for template in state.templates])
    for node in np.flatnonzero(state.node_exists & (state.allocatable[:, MEMORY] > 0)).tolist():
        pods = np.flatnonzero(state.pod_active & (state.pod_node == node)).tolist()
        if limit_bytes[state.pod_template[pods]].sum() <= state.allocatable[node, MEMORY]:
            continue
        used_bytes = usage.sum_memory(state, pods)
        if len(used_bytes) > 1:
            start_unix_s = max(starts_unix_s.get(pod_workload_key(state, pod), -math.inf) for pod in pods)
            yield MemorySeries(
                object=ObjectRef("Node", "", state.nodes[node].name),
                used=MetricSeries(measured.memory_times_s, used_bytes),
                limit_bytes=float(state.allocatable[node, MEMORY]),
                warm_unix_s=start_unix_s + WARM_UP_S,
            )


def _find_start_unix_s(usage: ContainerUsage) -> float:
    """Return when the container last started in the pod that ends highest: at its first sample, or its last restart."""
    if not usage.memory_by_pod:
        return -math.inf
    end_s = max(series.times_s[-1] for series in usage.memory_by_pod.values())
    latest = (series for series in usage.memory_by_pod.values() if series.times_s[-1] > end_s - WARM_UP_S)
    times_s, used_bytes = max(latest, key=lambda series: series.values[-1])
    restarts = np.flatnonzero(used_bytes[1:] < RESTART_SHARE * used_bytes[:-1])
    return float(times_s[restarts[-1] + 1] if len(restarts) else times_s[0])
