"""Rewind a snapshot to before some of its nodes failed, for ``--with up=worker-2``."""

from collections import Counter
from collections.abc import Collection, Iterator
from dataclasses import replace
from math import inf

from gxsim.kube.controllers.node.node_lifecycle import NOT_READY_KEY, UNREACHABLE_KEY
from gxsim.kube.controllers.node.pod_gc import OUT_OF_SERVICE_KEY
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import Pod

FAILURE_TAINTS = (NOT_READY_KEY, UNREACHABLE_KEY, OUT_OF_SERVICE_KEY)
TERMINAL_PHASES = ("Succeeded", "Failed")
CLOCK_TOLERANCE_S = 5.0  # assumed: timestamps are whole seconds, and come from the clocks of several machines


def restore_nodes(cluster: Cluster, names: Collection[str]) -> Cluster:
    """Return *cluster* with the named nodes Ready, their pods restored, and the replacement pods removed."""
    failed_unix_s = {node.name: _failure_unix_s(node) for node in cluster.nodes if node.name in names}
    nodes = tuple(_mark_ready(node) if node.name in names else node for node in cluster.nodes)
    pods = [_restore_pod(pod, failed_unix_s[pod.node_name]) if pod.node_name in names else pod for pod in cluster.pods]
    evicted = [new for old, new in zip(cluster.pods, pods, strict=True) if old.terminating and not new.terminating]
    others = [pod for pod in pods if pod.node_name not in names]
    replacements = set(_find_replacements(evicted, others, min(failed_unix_s.values())))
    return replace(cluster, nodes=nodes, pods=tuple(pod for pod in pods if pod.key not in replacements))


def _failure_unix_s(node: Node) -> float:
    """Return the earliest Unix time at which the node may have been marked NotReady; -inf if unknown."""
    return -inf if node.condition_since_unix_s is None else node.condition_since_unix_s - CLOCK_TOLERANCE_S


def _is_after_failure(unix_s: float | None, failed_unix_s: float) -> bool:
    """Return True if *unix_s* is unknown, or not before the failure."""
    return unix_s is None or unix_s >= failed_unix_s


def _mark_ready(node: Node) -> Node:
    taints = tuple(taint for taint in node.taints if taint.key not in FAILURE_TAINTS)
    return replace(node, condition="True", condition_since_unix_s=None, taints=taints)


def _restore_pod(pod: Pod, failed_unix_s: float) -> Pod:
    """Undo what the control plane did to the pod after its node failed: marking it not Ready, and evicting it."""
    if pod.phase in TERMINAL_PHASES:
        return pod
    if pod.terminating and _is_after_failure(pod.deleted_unix_s, failed_unix_s):
        pod = replace(pod, terminating=False, disrupted=False, deleted_unix_s=None, deletion_grace_s=None)
    has_run = pod.phase in ("Running", "Unknown") and not pod.waiting
    if has_run and not pod.ready and _is_after_failure(pod.ready_since_unix_s, failed_unix_s):
        pod = replace(pod, phase="Running", ready=True, ready_since_unix_s=pod.started_unix_s)
    return pod


def _find_replacements(evicted: list[Pod], others: list[Pod], failed_unix_s: float) -> Iterator[str]:
    """Yield the keys of the pods among *others* that were created to replace the *evicted* pods.

    Among an owner's pods created since the failure at *failed_unix_s*, unready, unscheduled and newer ones are chosen
    first.
    """
    counts = Counter(
        pod.owner_key for pod in evicted if pod.owner and pod.owner.kind not in ("StatefulSet", "DaemonSet")
    )
    new = (pod for pod in others if not pod.terminating and _is_after_failure(pod.created_unix_s, failed_unix_s))
    for pod in sorted(new, key=lambda pod: (pod.ready, bool(pod.node_name), -(pod.created_unix_s or 0.0))):
        if counts[pod.owner_key] and pod.phase not in TERMINAL_PHASES:
            counts[pod.owner_key] -= 1
            yield pod.key
