"""Find which pods left a node between two snapshots, when they left, and whether only a drain explains it."""

from collections.abc import Iterable, Sequence

from gxsim.analysis.backtest.snapshot_pair import SnapshotPair, WorkloadKey
from gxsim.kube.controllers.disruption.pdb import selecting
from gxsim.kube.controllers.node.node_lifecycle import UNREACHABLE
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.model.k8s.cluster import PodDisruptionBudget

DRAIN_TAKES_S = 900.0  # longest gap between workloads in one drain; PDBs release pods one by one
AT_ONCE_S = 5.0  # a new pod is bound this quickly, unless no node fits it
NOTICED_S = 60.0  # an unresponsive node may stay Ready for this long


def evictable(pair: SnapshotPair, node: str) -> list[int]:
    """Return the first snapshot's rows of the pods on *node* that ``kubectl drain`` would evict."""
    return [
        row
        for row in pair.pods_by_node[node]
        if not pair.before.cluster.pods[row].static and pair.before.place(row).kind not in ("DaemonSet", "Job")
    ]


def left(pair: SnapshotPair, node: str) -> list[int]:
    """Return the rows of the evictable pods of *node* that are gone or terminating in the second snapshot."""
    staying = remaining(pair, node)
    return [row for row in evictable(pair, node) if row not in staying]


def is_left(pair: SnapshotPair, node: str) -> bool:
    """Return True if pods left *node* because of a change to the node.

    While other pods remain, pods of workloads that were scaled or rolled out do not count.
    """
    return bool(unexplained(pair, node) or (left(pair, node) and not remaining(pair, node)))


def unexplained(pair: SnapshotPair, node: str) -> list[int]:
    """Return the rows of the pods that left *node* although their workloads did not change."""
    return [row for row in left(pair, node) if pair.before.place(row).key not in pair.changes]


def remaining(pair: SnapshotPair, node: str) -> Sequence[int]:
    """Return the rows of the evictable pods of *node* that still exist and are not terminating."""
    return [row for row in evictable(pair, node) if (pod := pair.pods[row]) and not pod.terminating]


def first_moved(pair: SnapshotPair, node: str, cordoned_unix_s: float = 0.0) -> float | None:
    """Return the Unix time at which the first pod left *node*, or None if it is unknown.

    It is inferred from terminating pods and from replacements. Times before *cordoned_unix_s* are ignored, because they
    belong to pods of the same workloads on other nodes.
    """
    rows = evictable(pair, node)
    slots = {pair.before.place(row) for row in rows}
    deleted = [pod.deleted_unix_s for row in rows if (pod := pair.pods[row]) and pod.terminating]
    pods = pair.after.cluster.pods
    created = [pods[row].created_unix_s for row in pair.new_pods if pair.place_after(row) in slots]
    return min((time for time in (*deleted, *created) if time is not None and time >= cordoned_unix_s), default=None)


def first_moved_alone(pair: SnapshotPair, node: str) -> float | None:
    """Return the Unix time at which the first pod left *node*, judged by workloads that left no other node.

    Other workloads may have moved earlier, so they count only if there is no such workload.
    """
    elsewhere = {
        pair.before.place(row)
        for row, pod in enumerate(pair.before.cluster.pods)
        if pair.pods[row] is None and pod.node_name != node
    }
    slots = {pair.before.place(row) for row in evictable(pair, node)} - elsewhere
    pods = pair.after.cluster.pods
    created = [pods[row].created_unix_s or 0.0 for row in pair.new_pods if pair.place_after(row) in slots]
    return min(created, default=first_moved(pair, node))


def leaves_after_s(pair: SnapshotPair, node: str) -> float:
    """Return the time from *node* becoming NotReady until the first of its pods is evicted."""
    pods = (pair.before.cluster.pods[row] for row in evictable(pair, node))
    return min((toleration_s(pod.template.tolerations, [UNREACHABLE]) for pod in pods), default=0.0)


def first_bound(pair: SnapshotPair, node: str) -> float:
    """Return the Unix time at which the first new pod was bound to *node*, or else the time of the second snapshot."""
    known = {pod.uid or pod.key for pod in pair.before.cluster.pods if pod.node_name == node}
    times = [
        max(pod.start_s or 0.0, pod.created_unix_s or 0.0)
        for row, pod in enumerate(pair.after.cluster.pods)
        if pod.node_name == node
        and (pod.uid or pod.key) not in known
        and not pod.static
        and pair.place_after(row).kind != "DaemonSet"
    ]
    return min(times, default=pair.after.taken_unix_s)


def is_emptied_after(pair: SnapshotPair, nodes: Iterable[str], unix_s: float) -> bool:
    """Return True if a replacement for a pod of *nodes* was created after *unix_s*.

    StatefulSet pods are ignored, because they wait for a failed node.
    """
    workloads = {pair.before.place(row).key for node in nodes for row in evictable(pair, node)} - pair.changes.keys()
    return any(
        pair.place_after(row).key in workloads
        and pair.place_after(row).kind != "StatefulSet"
        and (pair.after.cluster.pods[row].created_unix_s or 0.0) > unix_s
        for row in pair.new_pods
    )


def is_emptied_by_drain(pair: SnapshotPair, node: str, *, back_unix_s: float | None, rebooted: bool) -> bool:
    """Return True if the schedulable *node* was drained between the snapshots.

    After a drain, all evictable pods are gone except those that a PDB blocks. The DaemonSet pods remain, and no
    replacement was bound to the node right away. A single workload proves nothing, because its pod may have been
    deleted, unless the node was also *rebooted*. A node that was down until *back_unix_s* may have lost its pods by the
    failure, but then all of them, because PDBs do not apply.
    """
    created_by_workload, staying = _first_made(pair, node), remaining(pair, node)
    if len(created_by_workload) < (1 if rebooted else 2) or not _has_daemons(pair, node):
        return False
    if not all(_is_held(pair, row) for row in staying):
        return False
    first_s, last_s = min(created_by_workload.values()), max(created_by_workload.values())
    if last_s - first_s > DRAIN_TAKES_S or first_bound(pair, node) <= first_s + AT_ONCE_S:
        return False
    return back_unix_s is None or bool(staying) or not _may_be_lost(pair, node, created_by_workload, back_unix_s)


def is_drained_or_lost(pair: SnapshotPair, node: str, *, rebooted: bool) -> bool:
    """Return True if a drain explains the departures from *node* as well as a failure: no StatefulSet pod waited."""
    has_stateful_set = any(kind == "StatefulSet" for kind, _ in _first_made(pair, node))
    return not has_stateful_set and is_emptied_by_drain(pair, node, back_unix_s=None, rebooted=rebooted)


def is_cordon_only(pair: SnapshotPair, node: str) -> bool:
    """Return True if so few pods left the cordoned *node* that it cannot have been drained.

    A drain evicts all pods at once (evictPods in k8s.io/kubectl pkg/drain/drain.go); only PDBs make some wait.
    """
    unprotected = [row for row in remaining(pair, node) if not _budgets(pair, row)]
    return not is_left(pair, node) or len(unprotected) > len(left(pair, node))


def _budgets(pair: SnapshotPair, row: int) -> list[PodDisruptionBudget]:
    template = pair.before.cluster.pods[row].template
    return selecting(pair.before.state, template.namespace, template.labels)


def _is_held(pair: SnapshotPair, row: int) -> bool:
    """Return True if a PDB allowed no eviction of the pod *row* at the time of the first snapshot."""
    return any(pdb.disruptions_allowed < 1 for pdb in _budgets(pair, row))


def _first_made(pair: SnapshotPair, node: str) -> dict[WorkloadKey, float]:
    """Return the Unix time of the first new pod of each otherwise unchanged workload that left *node*."""
    workloads = {pair.before.place(row).key for row in unexplained(pair, node)}
    created_by_workload = dict[WorkloadKey, float]()
    for row in pair.new_pods:  # oldest first
        key = pair.place_after(row).key
        if key in workloads:
            created_by_workload.setdefault(key, pair.after.cluster.pods[row].created_unix_s or 0.0)
    return created_by_workload


def _has_daemons(pair: SnapshotPair, node: str) -> bool:
    """Return True if every DaemonSet that had a pod on *node* still has one there."""
    missing = {pair.before.place(row) for row in pair.pods_by_node[node] if pair.pods[row] is None}
    missing = {slot for slot in missing if slot.kind == "DaemonSet"}
    return missing <= {pair.place_after(row) for row in pair.new_pods}


def _may_be_lost(
    pair: SnapshotPair, node: str, created_by_workload: dict[WorkloadKey, float], back_unix_s: float
) -> bool:
    """Return True if *node* may have been down long enough for its pods to be evicted.

    In that case StatefulSets created no pod until the node was back, because only its kubelet can confirm that the old
    pod ended. Without a StatefulSet, the only test is whether the node can have become NotReady after the first
    snapshot.
    """
    first_s = min(created_by_workload.values())
    stateful_set_times = [time_s for (kind, _), time_s in created_by_workload.items() if kind == "StatefulSet"]
    if first_s >= back_unix_s or stateful_set_times:
        return first_s < back_unix_s <= min(stateful_set_times, default=0.0)
    return first_s - leaves_after_s(pair, node) >= pair.before.taken_unix_s - NOTICED_S
