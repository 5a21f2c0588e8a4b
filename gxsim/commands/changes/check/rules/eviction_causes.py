"""Word the cause and the fix of the evictions that a snapshot records, from the kubelet's message on each pod."""

from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from gxsim.kube.kubelet.pressure import DISK_PRESSURE
from gxsim.kube.kubelet.storage_limits import STORAGE, ephemeral_storage_limit
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.conditions import EVICTED, BadCondition
from gxsim.model.k8s.eviction_message import OWN_LIMITS, EvictionCause, KubeletEviction, parse_eviction_message
from gxsim.model.k8s.pod import Pod, PodTemplate
from gxsim.util.units import listed

MAX_NODES = 3


class _EvictionText(NamedTuple):
    problem: str
    fix: str


_TEXTS = {
    EvictionCause.EMPTY_DIR_LIMIT: _EvictionText(
        "emptyDir {part} exceeded its sizeLimit",
        "Raise the sizeLimit of emptyDir {part} in {name} above {amount}, or write less to it",
    ),
    EvictionCause.CONTAINER_STORAGE_LIMIT: _EvictionText(
        "ephemeral-storage limit exceeded",
        "Raise the ephemeral-storage limit of container {part} in {name} above {amount}, or write fewer logs and files",
    ),
    EvictionCause.POD_STORAGE_LIMIT: _EvictionText(
        "ephemeral-storage limit exceeded",
        "Raise the ephemeral-storage limits of {name} above {amount} in total, or write less. emptyDirs count too",
    ),
    EvictionCause.NODE_MEMORY: _EvictionText(
        "node low on memory",
        "Raise the memory requests of the pods on {nodes} that exceed them, or reserve more memory for the system",
    ),
    EvictionCause.NODE_DISK: _EvictionText(
        "node low on disk space", "Enlarge the disk of {nodes}, or free space there"
    ),
    EvictionCause.NODE_INODES: _EvictionText(
        "node low on inodes", "Delete small files and unused images on {nodes}, or enlarge the file system"
    ),
    EvictionCause.NODE_PIDS: _EvictionText(
        "node low on process IDs", "Find the pod that starts too many processes on {nodes}, and set podPidsLimit"
    ),
}
_ABOVE_MEMORY_REQUEST = "Raise the memory request of container {part} in {name} above the {amount} that it used"
_ABOVE_DISK_REQUEST = "Give {name} an ephemeral-storage request that covers its usage"
_ALSO_POD_LIMIT = "The emptyDir also counts against the pod's ephemeral-storage limit"


def is_limit_raised(pod: Pod, template: PodTemplate) -> bool:
    """Return True if the evicted *pod* exceeded a limit of its own, which is higher in the current *template*."""
    if _parse(pod).cause not in OWN_LIMITS:
        return False
    return ephemeral_storage_limit(template).max_bytes > ephemeral_storage_limit(pod.template).max_bytes


def find_evicting_condition(state: ClusterState, pods: Sequence[Pod]) -> tuple[int, BadCondition] | None:
    """Return the row of the node whose full disk has evicted all *pods* and is still full, with its condition."""
    nodes = {pod.node_name for pod in pods}
    row = state.node_index.get(pods[0].node_name)
    if row is None or len(nodes) > 1 or any(_parse(pod).cause is not EvictionCause.NODE_DISK for pod in pods):
        return None
    conditions = (condition.bad for condition in state.nodes[row].bad_conditions)
    return next(((row, bad) for bad in conditions if bad.type == DISK_PRESSURE.condition), None)


def describe_evictions(name: str, pods: Sequence[Pod]) -> BadCondition:
    """Return the most frequent cause and all fixes for the evicted *pods* of the workload *name*, given latest last."""
    by_cause = defaultdict[EvictionCause, list[Pod]](list)
    for pod in pods:
        by_cause[_parse(pod).cause].append(pod)
    causes = sorted(filter(_TEXTS.__contains__, by_cause), key=lambda cause: len(by_cause[cause]), reverse=True)
    if not causes:
        return EVICTED
    problem = _TEXTS[causes[0]].problem.format(part=_parse(by_cause[causes[0]][-1]).name)
    if len(causes) > 1:
        problem = f"{problem}, and other causes"
    fixes = [_describe_fix(name, by_cause[cause]) for cause in causes]
    return EVICTED._replace(problem=f"evicted ({problem})", fix=". ".join(fixes))


def _describe_fix(name: str, pods: Sequence[Pod]) -> str:
    """Return the fix for *pods*, which share a cause. A request is advised only where one was exceeded."""
    evictions = [_parse(pod) for pod in pods]
    eviction = next((eviction for eviction in reversed(evictions) if eviction.name), evictions[-1])
    sentences = [_TEXTS[eviction.cause].fix]
    if eviction.cause is EvictionCause.NODE_MEMORY and eviction.name:
        sentences = [_ABOVE_MEMORY_REQUEST]
    elif eviction.cause is EvictionCause.NODE_DISK and eviction.name:
        sentences.append(_ABOVE_DISK_REQUEST)
    elif eviction.cause is EvictionCause.EMPTY_DIR_LIMIT and pods[-1].template.limits.get(STORAGE):
        sentences.append(_ALSO_POD_LIMIT)
    nodes = listed(sorted({pod.node_name for pod in pods if pod.node_name}), MAX_NODES) or "its nodes"
    return ". ".join(sentences).format(name=name, nodes=nodes, part=eviction.name, amount=eviction.amount)


def _parse(pod: Pod) -> KubeletEviction:
    return parse_eviction_message(pod.eviction.message if pod.eviction else "")
