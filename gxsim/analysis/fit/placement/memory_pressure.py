"""Find the nodes that are nearly out of memory. The kubelet evicts pods there although no node has failed."""

from collections.abc import Sequence
from typing import NamedTuple

from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.kube.state import MEMORY, ClusterState, pod_workload_key
from gxsim.kube.state.usage import PodUsage, host_usage
from gxsim.model.spec.model import Model
from gxsim.util.grouping import group_by
from gxsim.util.units import human_bytes

NEARLY_FULL = 0.9  # of the memory of a node; chosen, as for a container's limit


class MemoryOverrun(NamedTuple):
    """The memory that one ``pod`` of a ``workload`` uses and requests."""

    pod: int
    workload: str
    used_bytes: float
    requested_bytes: int


class FullNode(NamedTuple):
    """A ``node`` that uses a ``share`` of its memory, and the pod there that is furthest above its request."""

    node: str
    share: float
    overrun: MemoryOverrun | None


def find_full_nodes(state: ClusterState, model: Model) -> list[FullNode]:
    """Return the nodes that use ``NEARLY_FULL`` of their memory, fullest first.

    The share is that of the pods in the allocatable memory, or that of all processes in the capacity if it is larger.
    Usage with a history counts at its peak.
    """
    if has_assumed_nodes(state.cluster):
        return []
    usage, host_bytes = PodUsage(model.usage), host_usage(state, model.host_usage)[:, 1]
    running = [pod for pod in state.bound_pods().tolist() if state.pod_running[pod]]
    full_nodes = []
    for row, pods in group_by(running, state.pod_node.item).items():
        node = state.nodes[row]
        if allocatable_bytes := node.allocatable.get("memory"):
            used_bytes = usage.peak_memory_bytes(state, pods)
            capacity_bytes = node.capacity.get("memory") or allocatable_bytes
            share = float(max(used_bytes / allocatable_bytes, (used_bytes + host_bytes[row]) / capacity_bytes))
            if share >= NEARLY_FULL:
                worst = find_worst_overrun(state, usage, pods)
                overrun = worst if worst.used_bytes > worst.requested_bytes else None
                full_nodes.append(FullNode(node.name, share, overrun))
    return sorted(full_nodes, key=lambda full: (-full.share, full.node))


def find_worst_overrun(state: ClusterState, usage: PodUsage, pods: Sequence[int]) -> MemoryOverrun:
    """Return the one of *pods* whose memory usage is furthest above its request, or least below it."""
    overruns = []
    for pod in pods:  # a sum over the replicas would hide the one that is far above its request
        used_bytes, requested_bytes = usage.peak_memory_bytes(state, [pod]), int(state.requests_of(pod)[MEMORY])
        overruns.append(MemoryOverrun(pod, pod_workload_key(state, pod), used_bytes, requested_bytes))
    return max(overruns, key=lambda overrun: overrun.used_bytes - overrun.requested_bytes)


def describe_overrun(overrun: MemoryOverrun | None) -> str:
    """Say who takes the memory of a full node, as a clause."""
    if overrun is None:
        return "no pod there is known to use more than it requests"
    requested = human_bytes(overrun.requested_bytes) if overrun.requested_bytes else "none"
    return f"a pod of {overrun.workload} uses {human_bytes(overrun.used_bytes)} there, but requests {requested}"
