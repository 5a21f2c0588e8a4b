"""The replicas that are still down at the end of a run: since when, why, and the fix."""

from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import Annotated

import numpy as np
from msgspec import structs

from gxsim.kube.state import (
    NO_OWNER,
    PENDING,
    PHASE_RUNNING,
    PHASE_SUCCEEDED,
    ClusterState,
    pod_top_owner,
    pod_top_owners,
    pod_workload_key,
    pod_workload_kind,
)
from gxsim.kube.state.operators import find_recreated_pod
from gxsim.kube.state.ownership import children_of, desired_replicas, owners_of_kind
from gxsim.kube.state.selection import one_off_pods
from gxsim.kube.state.timeline import Timeline
from gxsim.kube.state.workloads import Resized
from gxsim.model.base.table import Row, Table, TableSchema, TypedCell
from gxsim.model.k8s.names import namespace_in
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.simulation.reasons import Cause, Reason
from gxsim.simulation.results.pod_reasons import PodReasons
from gxsim.simulation.results.pods import NO_LONGER_WANTED, NOT_RECOVERED, PodFateRow, pod_table
from gxsim.util.kernels.intervals import at, runs


class UnrecoveredRow(Row, frozen=True):
    """Pods that are still down at the end of the run, with the cause and the fix."""

    workload: Annotated[str, "Namespace and name of the workload", "Workload"]
    kind: Annotated[str, "Kind of the workload"]
    pod: Annotated[str, "Name of the pod; empty for pods that were never created"]
    pods: Annotated[int, "Number of pods: 1, or the number that were never created", "Pods"]
    node: Annotated[str, "Node of the pod, if any"]
    since_s: Annotated[float, "Start of the downtime; 0 if down from the start", "Since"]
    cause: Annotated[Cause, "Category of the cause", "Cause"]
    why: Annotated[Reason | str, "Explanation of the cause", "Why"]
    remedy: Annotated[str | TypedCell, "Suggested fix", "Fix"]
    never_up: Annotated[int, "Number of these replicas that never served during the run"]

    @property
    def pod_key(self) -> str:
        return f"{namespace_in(self.workload)}/{self.pod}"


UNRECOVERED = TableSchema.of(UnrecoveredRow, "unrecovered")


def unrecovered_table(
    timeline: Timeline, reasons: PodReasons, fates: Table[PodFateRow] | None = None
) -> Table[UnrecoveredRow]:
    """Build the table ``unrecovered``: one row per pod that is down, and one per workload with missing pods.

    ``since_s`` is when the replica went down or, if it never served, when its workload was created or scaled up. It is
    at least 0. Pass the table ``pods`` as *fates* if it is at hand.
    """
    if not (replicas := list(_find_down_replicas(timeline, reasons))):
        return UNRECOVERED.build(())
    if fates is None:
        fates = pod_table(timeline, reasons, {replica.workload for replica in replicas})
    failed = fates.records()
    down_since_s = {(row.workload, row.successor or row.pod): row.lost_s for row in failed if row.serving_s is None}
    for row in sorted(failed, key=lambda row: row.lost_s):
        if row.serving_s is None and not row.successor and row.outcome != NO_LONGER_WANTED:
            down_since_s.setdefault((row.workload, ""), row.lost_s)  # the key for pods that were never created
    order, rows = [*filter(None, Cause), Cause.NONE], list[UnrecoveredRow]()
    named = {(replica.workload, replica.pod) for replica in replicas if replica.pod}
    unreplaced = Counter(
        row.workload
        for row in failed
        if row.outcome in NOT_RECOVERED and (row.workload, row.successor or row.pod) not in named
    )
    for replica in replicas:
        key = replica.workload, replica.pod
        were_up = int(key in down_since_s) if replica.pod else unreplaced[replica.workload]
        since_s, never_up = down_since_s.get(key, replica.since_s), max(0, replica.never_up - were_up)
        rows.append(structs.replace(replica, since_s=since_s, never_up=never_up))
    rows.sort(key=lambda row: (order.index(row.cause), row.workload, row.pod))
    return UNRECOVERED.build(rows)


def _find_down_replicas(timeline: Timeline, reasons: PodReasons) -> Iterator[UnrecoveredRow]:
    """Yield every replica that should serve at the end of the run but does not, except those of Jobs."""
    state = timeline.state
    root, is_one_off = pod_top_owners(state), one_off_pods(state)
    answering = state.pod_active & state.pod_ready & state.pod_serving
    for pod in np.flatnonzero(state.pod_active & ~answering & ~is_one_off).tolist():
        if pod_workload_kind(state, pod) not in BATCH_KINDS:
            yield _down_pod(timeline, pod, reasons)
    is_active = state.pod_active & (root != NO_OWNER)
    active_counts = np.bincount(root[is_active], minlength=len(state.owners))
    stateful_sets, ordinals = owners_of_kind(state, "StatefulSet"), defaultdict[int, set[int]](set)
    is_numbered = is_active & (state.pod_ordinal >= 0) & np.isin(root, stateful_sets)
    for index, ordinal in zip(root[is_numbered].tolist(), state.pod_ordinal[is_numbered].tolist(), strict=True):
        ordinals[index].add(ordinal)
    top_level = np.array(children_of(state, NO_OWNER), np.intp)
    short = top_level[desired_replicas(state)[top_level] > active_counts[top_level]]
    for index in sorted({*stateful_sets, *short.tolist()}):
        owner = state.owners[index]
        if owner.parent != NO_OWNER or owner.deleted:
            continue
        if owner.kind == "StatefulSet":
            yield from _missing_ordinals(timeline, index, ordinals[index], reasons)
        elif owner.kind not in (*BATCH_KINDS, "DaemonSet"):
            yield _uncreated_replicas(state, index, owner.replicas - active_counts.item(index), reasons)
    at_start = timeline.at("pod_serving", 0.0) > 0
    for pod in np.flatnonzero(at_start & (root == NO_OWNER) & ~is_one_off & ~state.pod_active).tolist():
        if state.pod_phase[pod] != PHASE_SUCCEEDED and find_recreated_pod(state, pod) is None:
            yield _down_pod(timeline, pod, reasons)


def _missing_ordinals(
    timeline: Timeline, owner: int, present: set[int], reasons: PodReasons
) -> Iterator[UnrecoveredRow]:
    """Yield the StatefulSet ordinals that are not *present*: each Terminating pod, and one count for the rest."""
    state = timeline.state
    absent = [ordinal for ordinal in state.owners[owner].ordinals if ordinal not in present]
    if not absent:
        return
    is_own = state.pod_exists & (state.pod_owner == owner)
    terminating = {
        int(state.pod_ordinal[pod]): int(pod) for pod in np.flatnonzero(is_own & (state.pod_phase <= PHASE_RUNNING))
    }
    for ordinal in absent:
        if ordinal in terminating:
            yield _down_pod(timeline, terminating[ordinal], reasons)
    uncreated = sum(ordinal not in terminating for ordinal in absent)
    if uncreated:
        yield _uncreated_replicas(state, owner, uncreated, reasons)


def _uncreated_replicas(state: ClusterState, owner: int, pods: int, reasons: PodReasons) -> UnrecoveredRow:
    """Describe the number of *pods* that the controller in row *owner* has not created."""
    controller = state.owners[owner]
    name, since_s = controller.key, max(0.0, controller.created_s)
    for resize in state.records.get_or_create(Resized).resizes:
        if resize.owner == owner and resize.before <= controller.replicas - pods < resize.after:
            since_s = resize.time_s
    reason = reasons.explain_missing_pod(owner)
    remedy = _remedy(state, owner, reason)
    return UnrecoveredRow(name, controller.kind, "", pods, "", since_s, reason.cause, reason, remedy, never_up=pods)


def _down_pod(timeline: Timeline, pod: int, reasons: PodReasons) -> UnrecoveredRow:
    """Describe *pod*, which does not serve at the end of the run: since when, why, and how to fix it."""
    state = timeline.state
    node = int(state.pod_node[pod])
    node_name = state.node_name(node)
    answered_s = _last_served_s(timeline, pod)
    since_s = max(0.0, float(state.pod_created_s[pod])) if answered_s is None else answered_s
    workload, kind, name = pod_workload_key(state, pod), pod_workload_kind(state, pod), state.pod_names[pod]
    reason = reasons.explain_pod(pod)
    is_running = node != PENDING and state.pod_running[pod] and not state.node_down[node]
    is_writing = bool(is_running and state.template_of(pod).persistent_claims)
    remedy = _remedy(state, pod_top_owner(state, pod), reason, is_writing=is_writing)
    cause, never_up = reason.cause if reason else Cause.NONE, int(answered_s is None)
    return UnrecoveredRow(workload, kind, name, 1, node_name, since_s, cause, reason or "", remedy, never_up)


def _remedy(state: ClusterState, root: int, reason: Reason | None, *, is_writing: bool = False) -> str:
    """Return the fix for *reason* that is safe for the workload *root*."""
    if reason is None:
        return ""
    workload = None if root == NO_OWNER else state.owners[root].workload
    owner = (workload.operator_owner or workload.owner) if workload and workload.is_reconciled else None
    return reason.with_details(is_managed=bool(owner), is_writing=is_writing).remedy


def _last_served_s(timeline: Timeline, pod: int) -> float | None:
    """Return when *pod* last stopped being serving and Ready; None if it never was, or still is."""
    series = [timeline.changes(quantity).for_row(pod) for quantity in ("pod_serving", "pod_ready")]
    grid = np.unique(np.concatenate([times for times, _ in series]))
    answers = np.logical_and(*(at(times, values, grid) > 0 for times, values in series))
    _, past = runs(answers)
    return float(grid[past[-1]]) if len(past) and past[-1] < len(grid) else None
