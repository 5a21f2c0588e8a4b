"""What was done to the nodes of a cluster between two snapshots: lost, drained, deleted, back again."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from gxsim.analysis.backtest.emptied_nodes import (
    first_bound,
    first_moved,
    first_moved_alone,
    is_cordon_only,
    is_drained_or_lost,
    is_emptied_after,
    is_emptied_by_drain,
    is_left,
    leaves_after_s,
    left,
    unexplained,
)
from gxsim.analysis.backtest.snapshot_pair import SnapshotPair
from gxsim.errors import ScenarioError
from gxsim.kube.controllers.node.node_lifecycle import NO_EXECUTE, TAINT_KEYS, UNSCHEDULABLE_KEY
from gxsim.model.k8s.node import Node, Taint
from gxsim.util.units import listed

PLAYED_TAINTS = (UNSCHEDULABLE_KEY, *TAINT_KEYS.values())  # cordons and nodes not ready are changes of their own
LOST, STILL_LOST, BACK, AWAY = "lost", "still lost", "back", "away for a while"
UNREADY, STILL_UNREADY = "not ready", "still not ready"  # says its kubelet, which a lost node does not have
DRAINED, CORDONED, DELETED, TAINTED = "drained", "cordoned", "deleted", "tainted"
UNCORDONED, REBOOTED = "drained and uncordoned", "rebooted"
SCHEDULABLE = "uncordoned"  # since the first snapshot, in which it was cordoned
DRAINED_OR_LOST = "drained or lost"  # before it was rebooted or away; nothing tells which
ENDS_WITHIN_S = 10.0  # after its grace period, if its kubelet ends a pod at all
SHORT_S = 60.0  # how long a node was away that no pod has left; any time below the toleration of its pods will do


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeChange:
    """*what* became of a *node*, and since when the cluster shows it; None where nothing tells.

    A node that was away is back since then, and was marked NotReady at about *lost_unix_s*. One that is schedulable
    again was uncordoned at *uncordoned_unix_s* at the latest. *taint* is the one that a tainted node got.
    Without its container runtime, a kubelet that is not ready *ends_no_pods*.
    """

    node: str
    what: str
    since_unix_s: float | None = None
    lost_unix_s: float | None = None
    uncordoned_unix_s: float | None = None
    taint: Taint | None = None
    ends_no_pods: bool = False


def node_changes(pair: SnapshotPair, drained: str = "") -> list[NodeChange]:
    """What was done to nodes, the first change first; raises ScenarioError where nothing was, or nothing tells what.

    *drained* names a node that was drained in between, where the snapshots do not show it.
    """
    if drained and not pair.nodes.get(drained):
        raise ScenarioError("--drained", f"node {drained} is not in both snapshots")
    changes = [change for name, found in pair.nodes.items() for change in _changes_of(pair, name, found, drained)]
    _refuse_several_drains(pair, changes)
    if all(change.what == CORDONED for change in changes):
        seen = [_not_drained(pair, change.node) for change in changes]
        gone = {name: len(unexplained(pair, name)) for name in pair.nodes}
        emptied = sorted((name for name in gone if gone[name]), key=gone.__getitem__, reverse=True)
        if emptied:
            what = f"pods of {listed(emptied, 3)} are gone for an unknown reason"
            seen.append(f"{what}; if it was drained, add --drained {emptied[0]}")
        nothing = f"no node failed, recovered, or was drained or deleted since {pair.before.file}"
        raise ScenarioError(pair.after.file, "; ".join([nothing, *seen]))
    return sorted(changes, key=lambda change: change.since_unix_s or pair.before.taken_unix_s)


def _not_drained(pair: SnapshotPair, node: str) -> str:
    """That *node* was only cordoned, and what else took pods from it."""
    if unexplained(pair, node):
        return f"{node} was cordoned, but most of its pods are still there, and no PDB protects them"
    places = {pair.before.place(row) for row in left(pair, node)}
    others = sorted(f"{place.kind} {place.workload} ({pair.changes[place.key]})" for place in places)
    return f"{node} was cordoned, but {f'only pods of {listed(others, 3)}' if others else 'no pod'} left it"


def _refuse_several_drains(pair: SnapshotPair, changes: Sequence[NodeChange]) -> None:
    """Where nodes were emptied in turn, pods moved more than once, and the second snapshot shows the last time only.

    All pods of a node that is still lost are there.
    """
    new = [
        change for change in changes if change.what not in (STILL_LOST, STILL_UNREADY) and is_left(pair, change.node)
    ]
    nodes = {change.node for change in new}
    back_s = [change.since_unix_s or pair.before.taken_unix_s for change in new if change.what in (REBOOTED, AWAY)]
    hidden = nodes - {change.node for change in new if change.what in (LOST, UNREADY)}
    again = len(hidden) > 1 and back_s and is_emptied_after(pair, hidden, min(back_s))
    if len(nodes) > 1 and (again or any(change.what == UNCORDONED for change in changes)):
        problem = f"{listed(sorted(nodes), 3)} failed or were drained, possibly one after another"
        advice = "so pods may have moved more than once; take a snapshot after each node"
        raise ScenarioError(pair.after.file, f"{problem}, {advice}")


def _changes_of(pair: SnapshotPair, name: str, found: Node | None, drained: str) -> Iterator[NodeChange]:
    node = next(node for node in pair.before.cluster.nodes if node.name == name)
    if found is None:
        yield NodeChange(node=name, what=DELETED, since_unix_s=first_moved_alone(pair, name))
        return
    emptied = _drain(pair, node, found, named=name == drained)
    if emptied:
        yield emptied
    elif found.unschedulable and not node.unschedulable:
        yield NodeChange(node=name, what=CORDONED, since_unix_s=_cordoned_unix_s(found))
    elif node.unschedulable and not found.unschedulable:
        yield NodeChange(node=name, what=SCHEDULABLE, uncordoned_unix_s=first_bound(pair, name))
    for taint in found.taints:
        if taint not in node.taints and taint.key not in PLAYED_TAINTS:
            moved = first_moved(pair, name) if taint.effect == NO_EXECUTE else None
            since = taint.added_unix_s or moved
            yield NodeChange(node=name, what=TAINTED, since_unix_s=since, taint=taint)
    since = found.condition_since_unix_s
    if not found.ready:
        new, still = (UNREADY, STILL_UNREADY) if found.condition == "False" else (LOST, STILL_LOST)
        what = still if found.condition == node.condition else new
        yield NodeChange(node=name, what=what, since_unix_s=since, ends_no_pods=_has_overdue(pair, name))
    elif not node.ready:
        yield NodeChange(node=name, what=BACK, since_unix_s=since)
    elif _is_rebooted(node, found) or (_back_unix_s(pair, node, found) and not emptied):
        if not emptied and is_drained_or_lost(pair, name, rebooted=_is_rebooted(node, found)):
            yield NodeChange(node=name, what=DRAINED_OR_LOST, since_unix_s=first_moved_alone(pair, name))
        yield _absence(pair, node, found, drained=bool(emptied))


def _drain(pair: SnapshotPair, node: Node, found: Node, *, named: bool) -> NodeChange | None:
    """That *node* was drained, be it still cordoned or not; None where it was not, or nothing shows it."""
    if found.unschedulable:
        since = _cordoned_unix_s(found)
        moved = first_moved(pair, node.name, since or 0.0)
        is_drained = named or not is_cordon_only(pair, node.name)
        return NodeChange(node=node.name, what=DRAINED, since_unix_s=moved or since) if is_drained else None
    if not node.ready or (not found.ready and is_emptied_after(pair, [node.name], found.condition_since_unix_s or 0.0)):
        return None  # its pods left as it was lost
    back_s, rebooted = _back_unix_s(pair, node, found), _is_rebooted(node, found)
    if not named and not is_emptied_by_drain(pair, node.name, back_unix_s=back_s, rebooted=rebooted):
        return None
    return NodeChange(
        node=node.name,
        what=UNCORDONED,
        since_unix_s=first_moved(pair, node.name),
        uncordoned_unix_s=first_bound(pair, node.name),
    )


def _absence(pair: SnapshotPair, node: Node, found: Node, *, drained: bool) -> NodeChange:
    """That *node* was rebooted, or away for another reason; one that was *drained* has no pod that this moves."""
    back_s = _back_unix_s(pair, node, found)
    lost_s = None if drained or back_s is None else _lost_unix_s(pair, node.name, back_s)
    what = REBOOTED if _is_rebooted(node, found) else AWAY
    return NodeChange(node=node.name, what=what, since_unix_s=back_s, lost_unix_s=lost_s)


def _cordoned_unix_s(node: Node) -> float | None:
    return next((taint.added_unix_s for taint in node.taints if taint.key == UNSCHEDULABLE_KEY), None)


def _is_rebooted(node: Node, found: Node) -> bool:
    return bool(node.boot_id and found.boot_id) and node.boot_id != found.boot_id


def _back_unix_s(pair: SnapshotPair, node: Node, found: Node) -> float | None:
    """Since when *node* is ready again that was ready before; None where it was so all the time."""
    since = found.condition_since_unix_s
    return since if node.ready and found.ready and since and since > pair.before.taken_unix_s else None


def _has_overdue(pair: SnapshotPair, node: str) -> bool:
    """Whether a pod of *node* should have ended long ago."""
    latest_s = pair.after.taken_unix_s - ENDS_WITHIN_S
    pods = (pod for pod in pair.pods if pod and pod.node_name == node and pod.deleted_unix_s is not None)
    return any((pod.deleted_unix_s or 0.0) + (pod.deletion_grace_s or 0.0) < latest_s for pod in pods)


def _lost_unix_s(pair: SnapshotPair, node: str, back_unix_s: float) -> float:
    """When *node* was marked NotReady that is back: its pods left it as soon as they did not tolerate that any more."""
    moved_s = first_moved(pair, node) if is_left(pair, node) else None
    if moved_s is None or moved_s > back_unix_s:
        return back_unix_s - SHORT_S
    return moved_s - leaves_after_s(pair, node)
