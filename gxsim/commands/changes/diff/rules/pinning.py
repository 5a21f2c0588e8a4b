"""Report changes that restrict a workload to fewer nodes through selectors, taints, requests or volumes."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np

from gxsim.analysis.placement.restarts import RestartObstacle, check_restarts, workload_key
from gxsim.analysis.remediation.causes import Confined
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.commands.changes.diff.rules.workload import WorkloadChange, existing_workloads, new_jobs
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.next_pod import (
    SELECTOR,
    TAINTS,
    VOLUME,
    NodeFilter,
    combine_filters,
    narrowest_filter,
)
from gxsim.commands.changes.review.findings import ERROR, WARNING, Finding, Key
from gxsim.util.units import counted, listed

MAX_NAMED = 3
NODES_REMOVED = "the other nodes are removed"
# Kinds whose edits can take nodes away from a workload that is not edited itself.
NODE_KINDS, VOLUME_KINDS = ("Node", "LimitRange"), ("PersistentVolume", "PersistentVolumeClaim")


def pinning_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report workloads newly restricted to one zone, one node or none, and DaemonSets that leave nodes."""
    old, new = NodeFilter(change.old), NodeFilter(change.new)
    affects_all = any(kind in (*NODE_KINDS, *VOLUME_KINDS) for kind, *_ in change.edits)
    unready = {row.workload.key for row in change.rollout.unready}
    unready -= {row.workload.key for row in change.restart.unready}
    unrestartable = _find_newly_unrestartable(change)
    for pair in (pair for pair in existing_workloads(change) if affects_all or pair.key in change.edits):
        if pair.key[0] == "DaemonSet":
            yield from _daemon_set_findings(pair, old, new)
        elif pair.key[0] != "Job":
            is_unready = pair.key in unready and pair.key[0] != "CronJob"
            findings = list(_pinned_findings(pair, old, new, is_unready=is_unready))
            yield from findings
            if pair.key in unrestartable and not (findings or is_unready):
                yield _unrestartable_finding(pair, unrestartable[pair.key])
    for pair in new_jobs(change):
        masks = new.filter_template(pair.templates[1])
        if not combine_filters(masks).any():
            why = narrowest_filter(masks)
            fix = _propose_fix(pair, why)
            yield pair.finding("pinned", ERROR, ("", "none"), "no node fits its pods", detail=why, fix=fix)


def _find_newly_unrestartable(change: ReviewedChange) -> dict[Key, RestartObstacle]:
    """Return the workloads with a pod that a cordon or taint keeps from its node, while no other has the capacity."""
    node_edits = (edit for key, edit in change.edits.items() if key[0] == "Node")
    if not any(old and new and old.value.get("spec") != new.value.get("spec") for old, new in node_edits):
        return {}
    before, after = _find_unrestartable(change.old), _find_unrestartable(change.new)
    return {key: obstacle for key, obstacle in after.items() if change.old_key(key) not in before}


def _find_unrestartable(side: ClusterView) -> dict[Key, RestartObstacle]:
    obstacles = check_restarts(side.placed.case, side.state).obstacles
    return {workload_key(side.state, pod): obstacle for pod, obstacle in obstacles.items() if obstacle.stops}


def _unrestartable_finding(pair: WorkloadChange, obstacle: RestartObstacle) -> Finding:
    """Build a warning and no error, because a cordon is usually brief and the pod keeps running."""
    cause = pair.change.edits.first(key for key in pair.change.edits if key[0] == "Node")
    text, fix = "a pod could not restart", f"Keep the pods of {pair.key[2]} running meanwhile, or add a node for them"
    states = "restarts", "Pending"
    return pair.finding("restart", WARNING, states, text, detail=obstacle.reason, cause=cause, fix=fix)


def _pinned_findings(pair: WorkloadChange, old: NodeFilter, new: NodeFilter, *, is_unready: bool) -> Iterator[Finding]:
    """Report a workload whose replacement pods newly fit on no node, on one node only, or in one zone only."""
    before = old.filter_replacements(pair.old_key, pair.templates[0])
    after = new.filter_replacements(pair.key, pair.templates[1])
    eligible_before = [nodes for nodes in map(combine_filters, before) if nodes.any()]
    eligible_after = [*map(combine_filters, after)]
    stranded = [masks for masks, nodes in zip(after, eligible_after, strict=True) if not nodes.any()]
    if eligible_before and len(stranded) > len(before) - len(eligible_before):
        if not is_unready:  # otherwise the rollout rule reports it
            why, cause = _cause(pair, before, stranded[0])
            states = counted(int(eligible_before[0].sum()), "node"), "none"
            text = _describe_unschedulable(pair, new)
            detail = f"{why}; was {states[0]}"
            fix = _propose_fix(pair, why)
            yield pair.finding("pinned", ERROR, states, text, detail=detail, cause=cause, fix=fix)
        return
    for level in (level for level in new.domains if not new.is_single_domain(level, new.domains[level] != "")):
        unpinned = [nodes for nodes in eligible_before if not old.is_single_domain(level, nodes)]
        pinned = [
            (masks, nodes)
            for masks, nodes in zip(after, eligible_after, strict=True)
            if new.is_single_domain(level, nodes)
        ]
        if (
            len(pinned) > len(eligible_before) - len(unpinned)
            and len(eligible_after) - len(pinned) < len(unpinned)
            and old.names(level, unpinned[0])
        ):
            newly_pinned = (entry for entry in pinned if not _was_pinned(entry[1], old, new, eligible_before))
            masks, nodes = next(newly_pinned, pinned[0])
            (why, cause), name = _cause(pair, before, masks), min(new.names(level, nodes))
            states = counted(len(old.names(level, unpinned[0])), level), name
            is_all = len(pinned) == len(eligible_after) and len(new.names(level, np.any(eligible_after, 0))) == 1
            pods = "its pods" if is_all else "some of its pods"
            place = f"on {name}" if level == "node" else f"in zone {name}"
            text = f"{pods} can now run only {place}"
            detail = f"{why}; was {states[0]}"
            fix = _propose_fix(pair, why, np.flatnonzero(nodes).tolist(), is_zonal=level != "node")
            yield pair.finding("pinned", ERROR, states, text, detail=detail, cause=cause, fix=fix)
            return


def _propose_fix(pair: WorkloadChange, rule: str, nodes: Sequence[int] = (), *, is_zonal: bool = False) -> Proposal:
    """Return the fix for a workload that *rule* leaves only the *nodes* in these rows."""
    workload = replace(pair.new.workload, template=pair.templates[1])
    cause = Confined(workload, "" if rule == NODES_REMOVED else rule, nodes, is_zonal)
    return pair.change.new.propose_fix(cause)


def _describe_unschedulable(pair: WorkloadChange, new: NodeFilter) -> str:
    """Say that no node fits the replacement pods. Only those of a StatefulSet are named, as they keep their names."""
    if pair.key[0] == "CronJob":
        return "no node fits the next pod"
    if pair.key[0] != "StatefulSet":
        return "no node fits a replacement pod"
    names = sorted(new.state.pod_names[pod] for pod in new.unschedulable_replacements(pair.key, pair.templates[1]))
    return f"{listed(names, MAX_NAMED)} cannot be rescheduled once deleted"


def _was_pinned(nodes: np.ndarray, old: NodeFilter, new: NodeFilter, eligible_before: Sequence[np.ndarray]) -> bool:
    """Return True if some pods were already restricted to exactly these *nodes* before the change."""
    return any(old.names("node", eligible) == new.names("node", nodes) for eligible in eligible_before)


def _cause(
    pair: WorkloadChange, before: Sequence[dict[str, np.ndarray]], after: dict[str, np.ndarray]
) -> tuple[str, Key | None]:
    """Return the name of the scheduling filter whose eligible nodes shrink the most, and the edited object behind it.

    *before* and *after* map filter names to masks of the nodes that pass.
    """
    why = min(after, key=lambda cause: after[cause].sum() / max(1, *(masks[cause].sum() for masks in before)))
    edits, kinds = pair.change.edits, VOLUME_KINDS if why == VOLUME else NODE_KINDS
    others = (key for key in edits if key[0] in kinds and key[1] in ("", pair.key[1]))
    if after[why].all():
        why = NODES_REMOVED
    return "nodeName" if why == SELECTOR and pair.templates[1].node_name else why, edits.first((pair.key, *others))


def _daemon_set_findings(pair: WorkloadChange, old: NodeFilter, new: NodeFilter) -> Iterator[Finding]:
    """Report a DaemonSet that no longer runs on some nodes that remain in the cluster."""
    nodes_before, nodes_after = (
        {side.state.nodes[row].name for row in side.state.pod_node[side.pods[key]]} for side, key in pair.sides
    )
    masks = new.filter_template(pair.templates[1])
    wanted = new.names("node", masks[SELECTOR] & (masks[TAINTS] | np.isin(new.domains["node"], [*nodes_after])))
    if any(name in new.state.node_index and name not in wanted for name in nodes_before):
        count = len(wanted)
        states = counted(len(nodes_before), "node"), counted(count, "node")
        text = f"now runs on {states[1] if count else 'no node'}"
        detail = f"was {states[0]}"
        fix = _propose_fix(pair, narrowest_filter({name: masks[name] for name in (SELECTOR, TAINTS)}))
        yield pair.finding("pinned", ERROR if count < 2 else WARNING, states, text, detail=detail, fix=fix)
