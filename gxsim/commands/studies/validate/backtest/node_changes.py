"""Infer what happened to the nodes between two snapshots: failures, drains, deletions, reboots and recoveries.

The evidence is which pods left each node, and when. Some of them ended for a reason other than a drain or a controller.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from gxsim.commands.studies.validate.backtest.snapshot_pair import TERMINAL_PHASES, SnapshotPair, WorkloadKey
from gxsim.errors import ScenarioError
from gxsim.kube.controllers.disruption.pdb import pdbs_for_labels
from gxsim.kube.controllers.node.node_lifecycle import NO_EXECUTE, TAINT_KEYS, UNREACHABLE, UNSCHEDULABLE_KEY
from gxsim.kube.controllers.node.pod_gc import OUT_OF_SERVICE_KEY
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.kube.kubelet.pressure import DISK_PRESSURE
from gxsim.loader.node_pools.node_sets import find_one_node
from gxsim.model.k8s.cluster import PodDisruptionBudget
from gxsim.model.k8s.node import Node, Taint
from gxsim.model.k8s.pod import Pod
from gxsim.util.units import listed

CONDITION_TAINTS = (UNSCHEDULABLE_KEY, *TAINT_KEYS.values())  # cordons and NotReady are changes of their own
LOST, STILL_LOST, BACK, AWAY = "lost", "still lost", "back", "away for a while"
UNREADY, STILL_UNREADY = "not ready", "still not ready"  # reported by the kubelet, which a failed node cannot do
DRAINED, CORDONED, DELETED, TAINTED = "drained", "cordoned", "deleted", "tainted"
UNCORDONED, REBOOTED = "drained and uncordoned", "rebooted"
SCHEDULABLE = "uncordoned"  # it was cordoned in the first snapshot
DRAINED_OR_LOST = "drained or lost"  # before a reboot or outage; the snapshots cannot tell which
TERMINATION_SLACK_S = 10.0  # a working kubelet ends a pod this soon after its grace period
SHORT_OUTAGE_S = 60.0  # assumed outage of a node that no pod left; any time below the tolerations will do

MAX_DRAIN_S = 900.0  # longest gap between workloads in one drain; PDBs release pods one by one
BINDING_DELAY_S = 5.0  # a new pod is bound this quickly, unless no node fits it
DETECTION_DELAY_S = 60.0  # an unresponsive node may stay Ready for this long

FORCED = "force-deleted; a failed node cannot confirm termination"
EVICTED = "terminated by its kubelet, for example on disk pressure or shutdown"
REPLACES_FAILED_PODS = ("StatefulSet", "DaemonSet")  # kinds that delete their Failed pods
SCHEDULER_LAG_S = 30.0  # this long after the second snapshot shows a failure, the scheduler has seen it in every run


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeChange:
    """*what* happened to a *node*, and since when the cluster shows it. Times are None if unknown.

    For a node that was down temporarily, *since_unix_s* is its recovery and *failed_unix_s* is about when it became
    NotReady. *uncordoned_unix_s* is the latest time at which it can have been uncordoned. *taint* is the taint that was
    added. *cannot_terminate_pods* marks a NotReady kubelet whose container runtime is down.
    """

    node: str
    what: str
    since_unix_s: float | None = None
    failed_unix_s: float | None = None
    uncordoned_unix_s: float | None = None
    taint: Taint | None = None
    cannot_terminate_pods: bool = False


def infer_node_changes(pair: SnapshotPair, drained: str = "") -> list[NodeChange]:
    """Infer the node changes between the snapshots, oldest first.

    *drained* names a node that was drained although the snapshots do not show it. Raises ScenarioError if no node
    changed, or if the changes cannot be reconstructed.
    """
    drained = find_one_node(pair.before.cluster, drained, "--drained").name if drained else ""
    if drained and not pair.nodes.get(drained):
        raise ScenarioError("--drained", f"node {drained} is not in both snapshots")
    changes = [change for name, later in pair.nodes.items() for change in _infer_changes(pair, name, later, drained)]
    _reject_sequential_drains(pair, changes)
    if all(change.what == CORDONED for change in changes):
        hints = [_explain_cordon_only(pair, change.node) for change in changes]
        gone = {name: len(unexplained_departures(pair, name)) for name in pair.nodes}
        emptied = sorted((name for name in gone if gone[name]), key=gone.__getitem__, reverse=True)
        if emptied:
            what = f"pods of {listed(emptied, 3)} are gone for an unknown reason"
            hints.append(f"{what}; if it was drained, add --drained {emptied[0]}")
        nothing = f"no node failed, recovered, or was drained or deleted since {pair.before.file}"
        raise ScenarioError(pair.after.file, "; ".join([nothing, *hints]))
    return sorted(changes, key=lambda change: change.since_unix_s or pair.before.taken_unix_s)


def _explain_cordon_only(pair: SnapshotPair, node: str) -> str:
    """Explain why the cordoned *node* does not count as drained."""
    if unexplained_departures(pair, node):
        return f"{node} was cordoned, but most of its pods are still there, and no PDB protects them"
    slots = {pair.before.slot(row) for row in departed_pods(pair, node)}
    others = sorted(f"{slot.kind} {slot.workload} ({pair.workload_changes[slot.key]})" for slot in slots)
    departed = f"only pods of {listed(others, 3)}" if others else "no pod"
    return f"{node} was cordoned, but {departed} left it"


def _reject_sequential_drains(pair: SnapshotPair, changes: Sequence[NodeChange]) -> None:
    """Raise ScenarioError if nodes may have been emptied in turn, so that pods moved more than once.

    The second snapshot shows only the last move. Nodes that are still down do not count, because they keep their pods.
    """
    new = [
        change
        for change in changes
        if change.what not in (STILL_LOST, STILL_UNREADY) and has_displaced_pods(pair, change.node)
    ]
    nodes = {change.node for change in new}
    back_s = [change.since_unix_s or pair.before.taken_unix_s for change in new if change.what in (REBOOTED, AWAY)]
    hidden = nodes - {change.node for change in new if change.what in (LOST, UNREADY)}
    has_moved_again = len(hidden) > 1 and back_s and has_replacement_after(pair, hidden, min(back_s))
    if len(nodes) > 1 and (has_moved_again or any(change.what == UNCORDONED for change in changes)):
        problem = f"{listed(sorted(nodes), 3)} failed or were drained, possibly one after another"
        advice = "so pods may have moved more than once; take a snapshot after each node"
        raise ScenarioError(pair.after.file, f"{problem}, {advice}")


def _infer_changes(pair: SnapshotPair, name: str, later: Node | None, drained: str) -> Iterator[NodeChange]:
    """Yield what happened to the node *name* between the snapshots.

    *later* is that node in the second snapshot, or None if it was deleted. *drained* names the node that is known to
    have been drained, if any.
    """
    node = next(node for node in pair.before.cluster.nodes if node.name == name)
    if later is None:
        yield NodeChange(node=name, what=DELETED, since_unix_s=first_exclusive_departure_unix_s(pair, name))
        return
    drain = _infer_drain(pair, node, later, named=name == drained)
    if drain:
        yield drain
    elif later.unschedulable and not node.unschedulable:
        yield NodeChange(node=name, what=CORDONED, since_unix_s=_cordoned_unix_s(later))
    elif node.unschedulable and not later.unschedulable:
        yield NodeChange(node=name, what=SCHEDULABLE, uncordoned_unix_s=first_binding_unix_s(pair, name))
    for taint in later.taints:
        if taint not in node.taints and taint.key not in CONDITION_TAINTS:
            moved = first_departure_unix_s(pair, name) if taint.effect == NO_EXECUTE else None
            since = taint.added_unix_s or moved
            yield NodeChange(node=name, what=TAINTED, since_unix_s=since, taint=taint)
    since = later.condition_since_unix_s
    back_s, rebooted = _recovered_unix_s(pair, node, later), _is_rebooted(node, later)
    if not later.ready:
        new, still = (UNREADY, STILL_UNREADY) if later.condition == "False" else (LOST, STILL_LOST)
        what = still if later.condition == node.condition else new
        yield NodeChange(node=name, what=what, since_unix_s=since, cannot_terminate_pods=_has_overdue_pod(pair, name))
    elif not node.ready:
        yield NodeChange(node=name, what=BACK, since_unix_s=since)
    elif rebooted or (back_s and not drain):
        if not drain and is_drain_ambiguous(pair, name, rebooted=rebooted):
            yield NodeChange(node=name, what=DRAINED_OR_LOST, since_unix_s=first_exclusive_departure_unix_s(pair, name))
        # After a drain, the outage moved no pod.
        lost_s = None if drain or back_s is None else _estimate_failure_unix_s(pair, name, back_s)
        yield NodeChange(node=name, what=REBOOTED if rebooted else AWAY, since_unix_s=back_s, failed_unix_s=lost_s)


def _infer_drain(pair: SnapshotPair, node: Node, later: Node, *, named: bool) -> NodeChange | None:
    """Return the drain of *node*, whether or not it is still cordoned, or None if nothing shows one.

    *named* is True if the user said that this node was drained.
    """
    if later.unschedulable:
        since = _cordoned_unix_s(later)
        moved = first_departure_unix_s(pair, node.name, since or 0.0)
        is_drained = named or not is_cordon_only(pair, node.name)
        return NodeChange(node=node.name, what=DRAINED, since_unix_s=moved or since) if is_drained else None
    if not node.ready or (
        not later.ready and has_replacement_after(pair, [node.name], later.condition_since_unix_s or 0.0)
    ):
        return None  # its pods left because it failed
    back_s, rebooted = _recovered_unix_s(pair, node, later), _is_rebooted(node, later)
    if not named and not was_drained(pair, node.name, back_unix_s=back_s, rebooted=rebooted):
        return None
    return NodeChange(
        node=node.name,
        what=UNCORDONED,
        since_unix_s=first_departure_unix_s(pair, node.name),
        uncordoned_unix_s=first_binding_unix_s(pair, node.name),
    )


def _cordoned_unix_s(node: Node) -> float | None:
    return next((taint.added_unix_s for taint in node.taints if taint.key == UNSCHEDULABLE_KEY), None)


def _is_rebooted(node: Node, later: Node) -> bool:
    return bool(node.boot_id and later.boot_id) and node.boot_id != later.boot_id


def _recovered_unix_s(pair: SnapshotPair, node: Node, later: Node) -> float | None:
    """Return when *node*, Ready in both snapshots, became Ready again. Return None if it was Ready throughout."""
    since = later.condition_since_unix_s
    return since if node.ready and later.ready and since and since > pair.before.taken_unix_s else None


def _has_overdue_pod(pair: SnapshotPair, node: str) -> bool:
    """Return True if a pod of *node* is still terminating well after its grace period."""
    latest_s = pair.after.taken_unix_s - TERMINATION_SLACK_S
    pods = (pod for pod in pair.pods if pod and pod.node_name == node and pod.deleted_unix_s is not None)
    return any((pod.deleted_unix_s or 0.0) + (pod.deletion_grace_s or 0.0) < latest_s for pod in pods)


def _estimate_failure_unix_s(pair: SnapshotPair, node: str, back_unix_s: float) -> float:
    """Estimate when the recovered *node* became NotReady, from the time at which its pods' tolerations expired."""
    moved_s = first_departure_unix_s(pair, node) if has_displaced_pods(pair, node) else None
    if moved_s is None or moved_s > back_unix_s:
        return back_unix_s - SHORT_OUTAGE_S
    return moved_s - min_toleration_s(pair, node)


# ---- pods that left a node -------------------------------------------------------------------------------------------


def evictable_pods(pair: SnapshotPair, node: str) -> list[int]:
    """Return the first snapshot's rows of the pods on *node* that ``kubectl drain`` would evict."""
    return [
        row
        for row in pair.pods_by_node[node]
        if not pair.before.cluster.pods[row].static and pair.before.slot(row).kind not in ("DaemonSet", "Job")
    ]


def departed_pods(pair: SnapshotPair, node: str) -> list[int]:
    """Return the rows of the evictable pods of *node* that are gone or terminating in the second snapshot."""
    staying = remaining_pods(pair, node)
    return [row for row in evictable_pods(pair, node) if row not in staying]


def has_displaced_pods(pair: SnapshotPair, node: str) -> bool:
    """Return True if pods left *node* because of a change to the node.

    While other pods remain, pods of workloads that were scaled or rolled out do not count.
    """
    return bool(unexplained_departures(pair, node) or (departed_pods(pair, node) and not remaining_pods(pair, node)))


def unexplained_departures(pair: SnapshotPair, node: str) -> list[int]:
    """Return the rows of the pods that left *node* although their workloads did not change."""
    return [row for row in departed_pods(pair, node) if pair.before.slot(row).key not in pair.workload_changes]


def remaining_pods(pair: SnapshotPair, node: str) -> Sequence[int]:
    """Return the rows of the evictable pods of *node* that still exist and are not terminating."""
    return [row for row in evictable_pods(pair, node) if (pod := pair.pods[row]) and not pod.terminating]


def first_departure_unix_s(pair: SnapshotPair, node: str, cordoned_unix_s: float = 0.0) -> float | None:
    """Return the Unix time at which the first pod left *node*, or None if it is unknown.

    It is inferred from terminating pods and from replacements. Times before *cordoned_unix_s* are ignored, because they
    belong to pods of the same workloads on other nodes.
    """
    rows = evictable_pods(pair, node)
    slots = {pair.before.slot(row) for row in rows}
    deleted = [pod.deleted_unix_s for row in rows if (pod := pair.pods[row]) and pod.terminating]
    pods = pair.after.cluster.pods
    created = [pods[row].created_unix_s for row in pair.new_pods if pair.after.slot(row) in slots]
    return min((time for time in (*deleted, *created) if time is not None and time >= cordoned_unix_s), default=None)


def first_exclusive_departure_unix_s(pair: SnapshotPair, node: str) -> float | None:
    """Return the Unix time at which the first pod left *node*, judged by workloads that left no other node.

    Other workloads may have moved earlier, so they count only if there is no such workload.
    """
    elsewhere = {
        pair.before.slot(row)
        for row, pod in enumerate(pair.before.cluster.pods)
        if pair.pods[row] is None and pod.node_name != node
    }
    slots = {pair.before.slot(row) for row in evictable_pods(pair, node)} - elsewhere
    created = [pair.created_unix_s(row) for row in pair.new_pods if pair.after.slot(row) in slots]
    return min(created, default=first_departure_unix_s(pair, node))


def min_toleration_s(pair: SnapshotPair, node: str) -> float:
    """Return the time from *node* becoming NotReady until the first of its pods is evicted."""
    pods = (pair.before.cluster.pods[row] for row in evictable_pods(pair, node))
    return min((toleration_s(pod.template.tolerations, [UNREACHABLE]) for pod in pods), default=0.0)


def first_binding_unix_s(pair: SnapshotPair, node: str) -> float:
    """Return the Unix time at which the first new pod was bound to *node*, or else the time of the second snapshot."""
    known = {pod.uid or pod.key for pod in pair.before.cluster.pods if pod.node_name == node}
    times = [
        max(pod.start_s or 0.0, pod.created_unix_s or 0.0)
        for row, pod in enumerate(pair.after.cluster.pods)
        if pod.node_name == node
        and (pod.uid or pod.key) not in known
        and not pod.static
        and pair.after.slot(row).kind != "DaemonSet"
    ]
    return min(times, default=pair.after.taken_unix_s)


def has_replacement_after(pair: SnapshotPair, nodes: Iterable[str], unix_s: float) -> bool:
    """Return True if a replacement for a pod of *nodes* was created after *unix_s*.

    StatefulSet pods are ignored, because they wait for a failed node.
    """
    workloads = {
        pair.before.slot(row).key for node in nodes for row in evictable_pods(pair, node)
    } - pair.workload_changes.keys()
    slots = (pair.after.slot(row) for row in pair.new_pods if pair.created_unix_s(row) > unix_s)
    return any(slot.key in workloads and slot.kind != "StatefulSet" for slot in slots)


def was_drained(pair: SnapshotPair, node: str, *, back_unix_s: float | None, rebooted: bool) -> bool:
    """Return True if the schedulable *node* was drained between the snapshots.

    After a drain, all evictable pods are gone except those that a PDB blocks. The DaemonSet pods remain, and no
    replacement was bound to the node right away. A single workload proves nothing, because its pod may have been
    deleted, unless the node was also *rebooted*. A node that was down until *back_unix_s* may have lost its pods by the
    failure, but then all of them, because PDBs do not apply.
    """
    created_by_workload, staying = _first_replacement_times(pair, node), remaining_pods(pair, node)
    if len(created_by_workload) < (1 if rebooted else 2) or not _has_all_daemon_pods(pair, node):
        return False
    if not all(_is_blocked_by_pdb(pair, row) for row in staying):
        return False
    first_s, last_s = min(created_by_workload.values()), max(created_by_workload.values())
    if last_s - first_s > MAX_DRAIN_S or first_binding_unix_s(pair, node) <= first_s + BINDING_DELAY_S:
        return False
    return back_unix_s is None or bool(staying) or not _can_have_failed(pair, node, created_by_workload, back_unix_s)


def is_drain_ambiguous(pair: SnapshotPair, node: str, *, rebooted: bool) -> bool:
    """Return True if the pods that left *node* could have been moved by either a drain or a node failure.

    A replaced StatefulSet pod would tell the two apart. *rebooted* says whether the node rebooted between the
    snapshots.
    """
    has_stateful_set = any(kind == "StatefulSet" for kind, _ in _first_replacement_times(pair, node))
    return not has_stateful_set and was_drained(pair, node, back_unix_s=None, rebooted=rebooted)


def is_cordon_only(pair: SnapshotPair, node: str) -> bool:
    """Return True if so few pods left the cordoned *node* that it cannot have been drained.

    A drain evicts all pods at once (evictPods in k8s.io/kubectl pkg/drain/drain.go); only PDBs make some wait.
    """
    unprotected = [row for row in remaining_pods(pair, node) if not _matching_pdbs(pair, row)]
    return not has_displaced_pods(pair, node) or len(unprotected) > len(departed_pods(pair, node))


def _matching_pdbs(pair: SnapshotPair, row: int) -> list[PodDisruptionBudget]:
    template = pair.before.cluster.pods[row].template
    return pdbs_for_labels(pair.before.state, template.namespace, template.labels)


def _is_blocked_by_pdb(pair: SnapshotPair, row: int) -> bool:
    """Return True if a PDB allowed no eviction of the pod *row* at the time of the first snapshot."""
    return any(pdb.disruptions_allowed < 1 for pdb in _matching_pdbs(pair, row))


def _first_replacement_times(pair: SnapshotPair, node: str) -> dict[WorkloadKey, float]:
    """Return the Unix time of the first new pod of each otherwise unchanged workload that left *node*."""
    workloads = {pair.before.slot(row).key for row in unexplained_departures(pair, node)}
    created_by_workload = dict[WorkloadKey, float]()
    for row in pair.new_pods:  # oldest first
        key = pair.after.slot(row).key
        if key in workloads:
            created_by_workload.setdefault(key, pair.created_unix_s(row))
    return created_by_workload


def _has_all_daemon_pods(pair: SnapshotPair, node: str) -> bool:
    """Return True if every DaemonSet that had a pod on *node* still has one there."""
    missing = {pair.before.slot(row) for row in pair.pods_by_node[node] if pair.pods[row] is None}
    missing = {slot for slot in missing if slot.kind == "DaemonSet"}
    return missing <= {pair.after.slot(row) for row in pair.new_pods}


def _can_have_failed(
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
    return first_s - min_toleration_s(pair, node) >= pair.before.taken_unix_s - DETECTION_DELAY_S


# ---- pods that ended otherwise ---------------------------------------------------------------------------------------


class EndedPod(NamedTuple):
    """The reason why a pod ended, and the approximate Unix time."""

    why: str
    unix_s: float


def find_ended_pods(pair: SnapshotPair, changes: Sequence[NodeChange]) -> Mapping[int, EndedPod]:
    """Find the pods that were force-deleted or evicted by their kubelet, keyed by their row in the first snapshot.

    A pod on a failed node stays Terminating until its kubelet answers, so if it is gone, it was force-deleted. A pod
    that always restarts is Failed only if its kubelet evicted it. StatefulSets and DaemonSets delete such pods, so
    their eviction is inferred from other pods of the node. Source:
    https://kubernetes.io/docs/concepts/workloads/pods/pod-lifecycle/#pod-phase
    """
    failed, evicting = _unresponsive_nodes(pair, changes), _evicting_nodes(pair, changes)
    drained = {change.node for change in changes if change.what in (DRAINED, UNCORDONED)} & failed.keys()
    evicted = {row for node in drained for row in _evicted_before(pair, node, failed[node] - SCHEDULER_LAG_S)}
    shut_down = {pod.node_name for pod in pair.after.cluster.pods if _is_evicted(pod)}  # matters only for failed nodes
    ended = dict[int, EndedPod]()
    for row, (pod, later) in enumerate(zip(pair.before.cluster.pods, pair.pods, strict=True)):
        slot = pair.before.slot(row)
        is_compared = pair.is_compared(pod.template.namespace)
        if pod.phase in TERMINAL_PHASES or pod.static or slot.key in pair.workload_changes or not is_compared:
            continue
        if row in evicted:
            continue
        if later is None and pod.node_name in failed:
            why = EVICTED if pod.node_name in shut_down and slot.kind in REPLACES_FAILED_PODS else FORCED
            ended[row] = EndedPod(why, _replaced_unix_s(pair, row, failed[pod.node_name]))
        elif _is_evicted(later) or (later is None and pod.node_name in evicting and slot.kind in REPLACES_FAILED_PODS):
            exited_s = later.exited_unix_s if later else None
            ended[row] = EndedPod(EVICTED, exited_s or _replaced_unix_s(pair, row, pair.before.taken_unix_s))
    return ended


def _unresponsive_nodes(pair: SnapshotPair, changes: Sequence[NodeChange]) -> dict[str, float]:
    """Map each node that cannot terminate pods to the Unix time since when.

    Nodes with the out-of-service taint are omitted, because the simulation removes their pods.
    """
    out_of_service = {change.node for change in changes if change.taint and change.taint.key == OUT_OF_SERVICE_KEY}
    return {
        change.node: max(change.since_unix_s or 0.0, pair.before.taken_unix_s) + SCHEDULER_LAG_S
        for change in changes
        if change.node not in out_of_service
        and (
            change.what in (LOST, STILL_LOST)
            or (change.what in (UNREADY, STILL_UNREADY) and change.cannot_terminate_pods)
        )
    }


def _evicted_before(pair: SnapshotPair, node: str, failed_unix_s: float) -> Iterator[int]:
    """Yield the rows of the pods that a drain evicted before *node* failed, judged by their early replacements."""
    replaced = Counter(pair.after.slot(row) for row in pair.new_pods if pair.created_unix_s(row) < failed_unix_s)
    for row in departed_pods(pair, node):
        slot = pair.before.slot(row)
        if replaced[slot] or slot.kind == "Pod":
            replaced[slot] -= 1
            yield row


def _evicting_nodes(pair: SnapshotPair, changes: Sequence[NodeChange]) -> set[str]:
    """Return the nodes whose kubelet evicted pods: those under DiskPressure, and those with no other explanation.

    A graceful shutdown for a reboot also ends all pods (shutdownGracePeriod).
    """
    under_pressure = {change.node for change in changes if change.taint == DISK_PRESSURE.taint}
    evicted = {pod.node_name for pod in pair.after.cluster.pods if _is_evicted(pod)}
    moved = {change.node for change in changes if change.what != REBOOTED}
    return under_pressure | (evicted & pair.kept_nodes) - moved


def _is_evicted(pod: Pod | None) -> bool:
    return pod is not None and pod.phase == "Failed" and pod.template.restart_policy == "Always"


def _replaced_unix_s(pair: SnapshotPair, row: int, since_unix_s: float) -> float:
    """Return when the first replacement of the pod *row* was created after *since_unix_s*, or that time if never."""
    times = (pair.created_unix_s(new) for new in pair.new_pods if pair.after.slot(new) == pair.before.slot(row))
    return next((time_s for time_s in times if time_s >= since_unix_s), since_unix_s)
