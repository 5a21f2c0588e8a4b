"""Findings in the nodes that are left to a workload's pods: by selectors, taints, sizes and volumes."""

from collections.abc import Iterator, Sequence

import numpy as np

from gxsim.analysis.review.base.change import Change
from gxsim.analysis.review.base.next_pod import SELECTOR, TAINTS, VOLUME, Nodes, narrowest_cause, nodes_left
from gxsim.analysis.review.diff_rules.workload import Pair, new_jobs, pairs
from gxsim.analysis.review.findings import ERROR, WARNING, Finding, Key, key_of
from gxsim.util.units import counted, listed

MOST_NAMED = 3
# Kinds whose edits take nodes from a workload that is not edited itself.
NODES, VOLUMES = ("Node", "LimitRange"), ("PersistentVolume", "PersistentVolumeClaim")


def pinning_findings(change: Change) -> Iterator[Finding]:
    """What leaves the pods of a workload one zone, one node or none, and takes nodes from a DaemonSet."""
    old, new = Nodes(change.old), Nodes(change.new)
    concerns_all = any(kind in (*NODES, *VOLUMES) for kind, *_ in change.edits)
    unready = {key_of(row["workload"]) for row in change.rollout.unready}
    unready -= {key_of(row["workload"]) for row in change.restart.unready}
    for pair in (pair for pair in pairs(change) if concerns_all or pair.key in change.edits):
        if pair.key[0] == "DaemonSet":
            yield from _uncovered(pair, old, new)
        elif pair.key[0] != "Job":
            yield from _pinned(pair, old, new, is_unready=pair.key in unready and pair.key[0] != "CronJob")
    for pair in new_jobs(change):
        causes = new.of_template(pair.templates[1])
        if not nodes_left(causes).any():
            why = narrowest_cause(causes)
            yield pair.finding("pinned", ERROR, ("", "none"), "no node fits its pods", detail=why, path=())


def _pinned(pair: Pair, old: Nodes, new: Nodes, *, is_unready: bool) -> Iterator[Finding]:
    before, after = old.of_pods(pair.old_key, pair.templates[0]), new.of_pods(pair.key, pair.templates[1])
    had, has = [nodes for nodes in map(nodes_left, before) if nodes.any()], [*map(nodes_left, after)]
    stranded = [causes for causes, nodes in zip(after, has, strict=True) if not nodes.any()]
    if had and len(stranded) > len(before) - len(had):
        if not is_unready:  # else it is said of the rollout
            why, cause = _cause(pair, before, stranded[0])
            states = counted(int(had[0].sum()), "node"), "none"
            text = _stranded(pair, new)
            detail = f"{why}; was {states[0]}"
            yield pair.finding("pinned", ERROR, states, text, detail=detail, path=(), cause=cause)
        return
    for area in (area for area in new.areas if not new.is_one(area, new.areas[area] != "")):
        free = [nodes for nodes in had if not old.is_one(area, nodes)]
        tied = [(causes, nodes) for causes, nodes in zip(after, has, strict=True) if new.is_one(area, nodes)]
        if len(tied) > len(had) - len(free) and len(has) - len(tied) < len(free) and old.names(area, free[0]):
            causes, nodes = next((one for one in tied if not _was_tied(one[1], old, new, had)), tied[0])
            (why, cause), name = _cause(pair, before, causes), min(new.names(area, nodes))
            states = counted(len(old.names(area, free[0])), area), name
            pods = (
                "its pods"
                if len(tied) == len(has) and len(new.names(area, np.any(has, 0))) == 1
                else "some of its pods"
            )
            place = f"on {name}" if area == "node" else f"in zone {name}"
            text = f"{pods} can now run only {place}"
            detail = f"{why}; was {states[0]}"
            yield pair.finding("pinned", ERROR, states, text, detail=detail, path=(), cause=cause)
            return


def _stranded(pair: Pair, new: Nodes) -> str:
    """That no node takes the successors of some pods; only those of a StatefulSet keep their names."""
    if pair.key[0] == "CronJob":
        return "no node fits the next pod"
    if pair.key[0] != "StatefulSet":
        return "no node fits a replacement pod"
    names = sorted(new.state.pod_names[pod] for pod in new.stranded(pair.key, pair.templates[1]))
    return f"{listed(names, MOST_NAMED)} cannot be rescheduled once deleted"


def _was_tied(nodes: np.ndarray, old: Nodes, new: Nodes, had: Sequence[np.ndarray]) -> bool:
    return any(old.names("node", one) == new.names("node", nodes) for one in had)


def _cause(pair: Pair, before: Sequence[dict[str, np.ndarray]], after: dict[str, np.ndarray]) -> tuple[str, Key | None]:
    """The cause that leaves the smallest share of the nodes that it left before, and the edit behind it."""
    why = min(after, key=lambda cause: after[cause].sum() / max(1, *(one[cause].sum() for one in before)))
    edits, kinds = pair.change.edits, VOLUMES if why == VOLUME else NODES
    others = (key for key in edits if key[0] in kinds and key[1] in ("", pair.key[1]))
    if after[why].all():
        why = "the other nodes are removed"
    return "nodeName" if why == SELECTOR and pair.templates[1].node_name else why, edits.first((pair.key, *others))


def _uncovered(pair: Pair, old: Nodes, new: Nodes) -> Iterator[Finding]:
    """A DaemonSet that leaves nodes which stay."""
    had, has = ({side.state.nodes[row].name for row in side.state.pod_node[side.pods[key]]} for side, key in pair.sides)
    causes = new.of_template(pair.templates[1])
    wanted = new.names("node", causes[SELECTOR] & (causes[TAINTS] | np.isin(new.areas["node"], [*has])))
    if any(name in new.state.node_index and name not in wanted for name in had):
        left = len(wanted)
        states = counted(len(had), "node"), counted(left, "node")
        text = f"now runs on {states[1] if left else 'no node'}"
        detail = f"was {states[0]}"
        yield pair.finding("pinned", ERROR if left < 2 else WARNING, states, text, detail=detail, path=())
