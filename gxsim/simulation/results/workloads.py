"""The Ready pods of each workload during a run, and the tables ``workloads`` and ``node_losses``."""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Annotated

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import NO_OWNER, PENDING, UNKNOWN, ClusterState, pod_top_owners, pod_workload_key
from gxsim.kube.state.timeline import Timeline
from gxsim.kube.state.workloads import Resize, Resized
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.simulation.dependencies.endpoints import ServiceSeries, ready_series
from gxsim.simulation.reasons import Cause, Reason
from gxsim.simulation.results.rollouts import stuck_rollouts
from gxsim.simulation.results.services import time_in_condition
from gxsim.simulation.results.unrecovered import UnrecoveredRow
from gxsim.util.grouping import group_by
from gxsim.util.kernels.intervals import at


def find_uninterrupted_workloads(timeline: Timeline, members: Mapping[str, list[int]]) -> set[str]:
    """Return the workloads that have a serving pod throughout, unless scaled to 0. *members* has their pod rows."""
    workloads, state = set[str](), timeline.state
    resizes = group_by(state.records.get_or_create(Resized).resizes, lambda resize: state.owners[resize.owner].key)
    for series in ready_series(timeline, members) if members else ():
        series, is_wanted = _apply_resizes(series, resizes[series.name])
        none_s, _, _ = time_in_condition(series, is_wanted & (series.answering == 0), timeline.horizon_s)
        if series.answering_at_start and not none_s:
            workloads.add(series.name)
    return workloads


def _apply_resizes(series: ServiceSeries, resizes: Sequence[Resize]) -> tuple[ServiceSeries, NDArray[np.bool_]]:
    """Add the times of *resizes* to *series*. Also return a mask of when the workload wants any replicas."""
    if not resizes:
        return series, np.ones(len(series.times_s), bool)
    resized_s = np.array([resize.time_s for resize in resizes])
    replicas = np.array([resize.after for resize in resizes])
    times_s = np.union1d(series.times_s, resized_s)
    believed, answering = (at(series.times_s, levels, times_s) for levels in (series.believed, series.answering))
    series = replace(series, times_s=times_s, believed=believed, answering=answering, autoscaled=None)
    return series, at(resized_s, replicas, times_s, blank=resizes[0].before) > 0


KINDS_WITHOUT_REPLICAS = ("DaemonSet", "Job", "CronJob")  # their active pods count as desired


class WorkloadStatusRow(Row, frozen=True):
    """Desired, serving, Pending and missing pods of each workload."""

    workload: Annotated[str, "Namespace and name of the workload", "Workload"]
    kind: Annotated[str, "Kind of the workload; Pod for a bare pod that is Pending at the end", "Kind"]
    desired: Annotated[int, "Desired replicas; for DaemonSets and Jobs, the number of pods at the end", "Desired"]
    answering_start: Annotated[int, "Pods that were Ready and serving at the start", "At start"]
    answering_end: Annotated[int, "Pods that were Ready and serving at the end", "At end"]
    pending: Annotated[int, "Unscheduled pods at the end", "Pending"]
    missing: Annotated[int, "Desired pods that do not exist at the end", "Missing"]
    cause: Annotated[Cause, "Most common cause among the pods that did not recover", "Cause"]
    why: Annotated[Reason | str, "Explanation of the cause"]
    restarts: Annotated[int, "Highest restart count of any of its pods during the run"]
    stuck_rollout: Annotated[str, "Why its rollout is stuck at the end, if it is"]


WORKLOADS = TableSchema.of(WorkloadStatusRow, "workloads")


class NodeLossRow(Row, frozen=True):
    """Node failures, with the actual and detected times of failure and recovery."""

    node: Annotated[str, "Name of the node", "Node"]
    lost_s: Annotated[float, "Time when the node failed or became unreachable", "Failed"]
    noticed_s: Annotated[float | None, "Time when it was marked NotReady; empty if it never was", "Marked NotReady"]
    back_s: Annotated[float | None, "Time when it recovered; empty if not during the run", "Recovered"]
    believed_back_s: Annotated[
        float | None, "Time when it was marked Ready again; empty if not during the run", "Marked Ready"
    ]


NODE_LOSSES = TableSchema.of(NodeLossRow, "node_losses", given_by=("gxsim run", "gxsim lose"))


def workload_table(timeline: Timeline, unrecovered: Table[UnrecoveredRow]) -> Table[WorkloadStatusRow]:
    """Build the table ``workloads``: each workload's desired, serving, Pending and missing pods.

    The cause is the most common one among its pods in *unrecovered*. A bare pod has a row only if it is Pending.
    """
    state = timeline.state
    causes = defaultdict[tuple[str, str], list[tuple[Cause, Reason | str]]](list)
    uncreated: Counter[tuple[str, str]] = Counter()
    for row in unrecovered.records():
        key = row.workload, row.kind
        causes[key] += [(row.cause, row.why)] * row.pods
        uncreated[key] += 0 if row.pod else row.pods
    at_start, at_end = count_serving_by_owner(timeline)
    active, pending = _count_by_owner(state, state.pod_active, state.pod_active & (state.pod_node == PENDING))
    restarts, stuck = _max_restarts(timeline), stuck_rollouts(timeline)
    rows = []
    for index, owner in enumerate(state.owners):
        if owner.parent != NO_OWNER or owner.deleted:
            continue
        key = owner.key, owner.kind
        workload, kind = key
        cause, why = _most_common_cause(causes[key])
        desired = active[index] if kind in KINDS_WITHOUT_REPLICAS else owner.replicas
        rows.append(
            WorkloadStatusRow(
                workload=workload,
                kind=kind,
                desired=desired,
                answering_start=at_start[index],
                answering_end=at_end[index],
                pending=pending[index],
                missing=uncreated[key],
                cause=cause,
                why=why,
                restarts=restarts[index],
                stuck_rollout=stuck.get(index, ""),
            )
        )
    for pod in np.flatnonzero(state.pod_active & (state.pod_node == PENDING) & (state.pod_owner == NO_OWNER)).tolist():
        workload = pod_workload_key(state, pod)
        cause, why = _most_common_cause(causes[workload, "Pod"])
        rows.append(
            WorkloadStatusRow(
                workload=workload,
                kind="Pod",
                desired=1,
                answering_start=0,
                answering_end=0,
                pending=1,
                missing=0,
                cause=cause,
                why=why,
                restarts=0,
                stuck_rollout="",
            )
        )
    return WORKLOADS.build(rows)


def count_serving_by_owner(timeline: Timeline) -> list[list[int]]:
    """Count the serving, Ready pods by top-level owner row. Return one list for the start and one for the end."""
    moments_s = (0.0, timeline.horizon_s)
    return _count_by_owner(
        timeline.state, *(timeline.at("pod_serving", t) & timeline.at("pod_ready", t) for t in moments_s)
    )


def _max_restarts(timeline: Timeline) -> list[int]:
    """Return, by top-level owner row, the highest number of restarts of one pod during the run."""
    state, root = timeline.state, pod_top_owners(timeline.state)
    restarts = timeline.at("pod_restarts", timeline.horizon_s) - timeline.at("pod_restarts", 0.0)
    most = np.zeros(len(state.owners), np.int64)
    np.maximum.at(most, root[root != NO_OWNER], restarts[root != NO_OWNER])
    return most.tolist()


def _count_by_owner(state: ClusterState, *masks: NDArray[np.bool_]) -> list[list[int]]:
    """Count the pods in each of *masks* by top-level owner row."""
    root = pod_top_owners(state)
    return [np.bincount(root[mask & (root != NO_OWNER)], minlength=len(state.owners)).tolist() for mask in masks]


def _most_common_cause(causes: list[tuple[Cause, Reason | str]]) -> tuple[Cause, Reason | str]:
    """Return the first (cause, explanation) pair with the most common cause; empty strings if there are none."""
    counts = Counter(category for category, _ in causes)
    return max(causes, key=lambda cause: counts[cause[0]], default=(Cause.NONE, ""))


def node_failure_table(timeline: Timeline) -> Table[NodeLossRow]:
    """Build the table ``node_losses``, with the actual and detected failure and recovery times of each node failure."""
    state = timeline.state
    rows = []
    for index in sorted(set(timeline.changes("node_down").rows.tolist())):
        times, values = timeline.changes("node_down").for_row(index)
        believed_s, believed = timeline.changes("node_ready").for_row(index)
        down = values > 0
        before = np.append(False, down[:-1])
        for lost_s in times[down & ~before]:
            later = times[(times > lost_s) & ~down]
            back_s = float(later[0]) if len(later) else None
            noticed = believed_s[(believed_s >= lost_s) & (believed == UNKNOWN)]
            noticed = noticed[noticed <= (np.inf if back_s is None else back_s)]
            noticed_s = float(noticed[0]) if len(noticed) else None
            ready_again_s = believed_s[(believed_s >= (back_s or np.inf)) & (believed != UNKNOWN)]
            believed_back_s = float(ready_again_s[0]) if len(ready_again_s) and noticed_s is not None else back_s
            rows.append(
                NodeLossRow(
                    node=state.nodes[index].name,
                    lost_s=float(lost_s),
                    noticed_s=noticed_s,
                    back_s=back_s,
                    believed_back_s=believed_back_s,
                )
            )
    return NODE_LOSSES.build(rows)


class SkewRow(Row, frozen=True):
    """Final skew of the topology spread constraints of workloads that rolled out during the run."""

    workload: Annotated[str, "Namespace and name of the workload"]
    topology_key: Annotated[str, "The node label that its pods are spread across"]
    skew: Annotated[int, "Pods in the fullest domain minus those in the emptiest"]
    max_skew: Annotated[int, "The maxSkew of the constraint"]


SKEWS = TableSchema.of(SkewRow, "skews")
