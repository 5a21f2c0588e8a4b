"""Pods that something else than a drain or a controller ended between two snapshots, as the second one shows."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from gxsim.analysis.backtest.emptied_nodes import left
from gxsim.analysis.backtest.node_changes import (
    DRAINED,
    LOST,
    REBOOTED,
    STILL_LOST,
    STILL_UNREADY,
    UNCORDONED,
    UNREADY,
    NodeChange,
)
from gxsim.analysis.backtest.snapshot_pair import OVER, SnapshotPair
from gxsim.kube.controllers.node.pod_gc import OUT_OF_SERVICE_KEY
from gxsim.kube.kubelet.pressure import DISK_PRESSURE
from gxsim.model.k8s.pod import Pod

FORCED = "force-deleted; a failed node cannot confirm termination"
EVICTED = "terminated by its kubelet, for example on disk pressure or shutdown"
REPLACING = ("StatefulSet", "DaemonSet")  # kinds that delete their Failed pods
SEEN_S = 30.0  # so long after the second snapshot shows a loss, the scheduler has seen it in each run


class EndedPod(NamedTuple):
    """*why* a pod ended, and when at about."""

    why: str
    unix_s: float


def ended_pods(pair: SnapshotPair, changes: Sequence[NodeChange]) -> Mapping[int, EndedPod]:
    """Such pods by their row in the first snapshot.

    A pod of a lost node is Terminating until its kubelet answers: if it is gone, ``kubectl delete pod --force`` removed
    it. A pod whose containers start again is Failed only if its kubelet evicted it. Those of StatefulSets and
    DaemonSets are then replaced, so that only others of their node tell.
    Source: https://kubernetes.io/docs/concepts/workloads/pods/pod-lifecycle/#pod-phase
    """
    lost, evicting = _lost_nodes(pair, changes), _evicting_nodes(pair, changes)
    drained = {change.node for change in changes if change.what in (DRAINED, UNCORDONED)} & lost.keys()
    evicted = {row for node in drained for row in _evicted_before(pair, node, lost[node] - SEEN_S)}
    shut_down = {pod.node_name for pod in pair.after.cluster.pods if _is_evicted(pod)}  # those of them that are lost
    ended = dict[int, EndedPod]()
    for row, (pod, found) in enumerate(zip(pair.before.cluster.pods, pair.pods, strict=True)):
        place = pair.before.place(row)
        is_compared = pair.is_compared(pod.template.namespace)
        if pod.phase in OVER or pod.static or place.key in pair.changes or not is_compared:
            continue
        if row in evicted:
            continue
        if found is None and pod.node_name in lost:
            why = EVICTED if pod.node_name in shut_down and place.kind in REPLACING else FORCED
            ended[row] = EndedPod(why, _replaced_unix_s(pair, row, lost[pod.node_name]))
        elif _is_evicted(found) or (found is None and pod.node_name in evicting and place.kind in REPLACING):
            exited_s = found.exited_unix_s if found else None
            ended[row] = EndedPod(EVICTED, exited_s or _replaced_unix_s(pair, row, pair.before.taken_unix_s))
    return ended


def _lost_nodes(pair: SnapshotPair, changes: Sequence[NodeChange]) -> dict[str, float]:
    """Nodes that end no pods, and since when; without those that are out of service, as the runs let their pods go."""
    off = {change.node for change in changes if change.taint and change.taint.key == OUT_OF_SERVICE_KEY}
    return {
        change.node: max(change.since_unix_s or 0.0, pair.before.taken_unix_s) + SEEN_S
        for change in changes
        if change.node not in off
        and (change.what in (LOST, STILL_LOST) or (change.what in (UNREADY, STILL_UNREADY) and change.ends_no_pods))
    }


def _evicted_before(pair: SnapshotPair, node: str, lost_unix_s: float) -> Iterator[int]:
    """The pods that a drain evicted from *node* before it was lost: all others were replaced later, if at all."""
    pods = pair.after.cluster.pods
    replaced = Counter(
        pair.place_after(row) for row in pair.new_pods if (pods[row].created_unix_s or 0.0) < lost_unix_s
    )
    for row in left(pair, node):
        place = pair.before.place(row)
        if replaced[place] or place.kind == "Pod":
            replaced[place] -= 1
            yield row


def _evicting_nodes(pair: SnapshotPair, changes: Sequence[NodeChange]) -> set[str]:
    """Nodes whose kubelet evicts pods, and to which nothing else was done that moves some.

    One that shuts down for a reboot ends all of them (shutdownGracePeriod).
    """
    pressed = {change.node for change in changes if change.taint == DISK_PRESSURE.taint}
    evicted = {pod.node_name for pod in pair.after.cluster.pods if _is_evicted(pod)}
    moved = {change.node for change in changes if change.what != REBOOTED}
    return pressed | (evicted & pair.kept_nodes) - moved


def _is_evicted(pod: Pod | None) -> bool:
    return pod is not None and pod.phase == "Failed" and pod.template.restart_policy == "Always"


def _replaced_unix_s(pair: SnapshotPair, row: int, since_unix_s: float) -> float:
    """When the first pod in the place of the one in *row* was made since then; that moment if there is none."""
    place, pods = pair.before.place(row), pair.after.cluster.pods
    times = (pods[new].created_unix_s or 0.0 for new in pair.new_pods if pair.place_after(new) == place)
    return next((time_s for time_s in times if time_s >= since_unix_s), since_unix_s)
