"""Workloads at the start and at the end of a run, and the losses of nodes."""

from collections import Counter, defaultdict

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import NO_OWNER, PENDING, UNKNOWN, ClusterState, roots, workload_of
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.simulation.results.rollouts import stuck_rollouts

COUNTED = ("DaemonSet", "Job", "CronJob")  # without a number of replicas: what they have is what they want

WORKLOADS = TableSchema(
    "workloads",
    "Desired, serving, Pending and missing pods of each workload",
    (
        Column("workload", str, "Namespace and name of the workload", "Workload"),
        Column("kind", str, "Kind of the workload; Pod for a bare pod that is Pending at the end", "Kind"),
        Column("desired", int, "Desired replicas; for DaemonSets and Jobs, the number of pods at the end", "Desired"),
        Column("wanted", int, "Alias of `desired`"),
        Column("answering_start", int, "Pods that were Ready and serving at the start", "At start"),
        Column("answering_end", int, "Pods that were Ready and serving at the end", "At end"),
        Column("pending", int, "Unscheduled pods at the end", "Pending"),
        Column("missing", int, "Desired pods that do not exist at the end", "Missing"),
        Column("cause", str, "Most common cause among the pods that did not recover", "Cause"),
        Column("why", str, "Explanation of the cause"),
        Column("restarts", int, "Highest restart count of any of its pods during the run"),
        Column("stuck_rollout", str, "Why its rollout is stuck at the end, if it is"),
    ),
)
NODE_LOSSES = TableSchema(
    "node_losses",
    "Node failures, with the actual and detected times of failure and recovery",
    (
        Column("node", str, "Name of the node", "Node"),
        Column("lost_s", float, "Time when the node failed or became unreachable", "Failed"),
        Column("noticed_s", float, "Time when it was marked NotReady; empty if it never was", "Marked NotReady"),
        Column("back_s", float, "Time when it recovered; empty if not during the run", "Recovered"),
        Column(
            "believed_back_s", float, "Time when it was marked Ready again; empty if not during the run", "Marked Ready"
        ),
    ),
    given_by=("gxsim run", "gxsim lose"),
)


def workload_table(timeline: Timeline, unrecovered: Table) -> Table:
    """One row per workload: desired pods, answering at start and end, Pending or refused at the end, and why.

    The cause is that of most of its rows in *unrecovered*. A bare Pod has a row if it is Pending.
    """
    state = timeline.state
    causes: dict[tuple[str, str], list[tuple[str, str]]] = defaultdict(list)
    unmade: Counter[tuple[str, str]] = Counter()
    for row in unrecovered.rows():
        key = row["workload"], row["kind"]
        causes[key] += [(row["cause"], row["why"])] * row["pods"]
        unmade[key] += 0 if row["pod"] else row["pods"]
    at_start, at_end = answering_by_owner(timeline)
    active, pending = _by_owner(state, state.pod_active, state.pod_active & (state.pod_node == PENDING))
    restarts, stuck = _most_restarts(timeline), stuck_rollouts(timeline)
    rows = []
    for index, owner in enumerate(state.owners):
        if owner.parent != NO_OWNER or owner.deleted:
            continue
        key = owner.key, owner.kind
        workload, kind = key
        cause, why = _most(causes[key])
        desired = active[index] if kind in COUNTED else owner.replicas
        rows.append(
            {
                "workload": workload,
                "kind": kind,
                "desired": desired,
                "wanted": desired,
                "answering_start": at_start[index],
                "answering_end": at_end[index],
                "pending": pending[index],
                "missing": unmade[key],
                "cause": cause,
                "why": why,
                "restarts": restarts[index],
                "stuck_rollout": stuck.get(index, ""),
            }
        )
    for pod in np.flatnonzero(state.pod_active & (state.pod_node == PENDING) & (state.pod_owner == NO_OWNER)).tolist():
        workload = workload_of(state, pod)
        cause, why = _most(causes[workload, "Pod"])
        counts = {"desired": 1, "wanted": 1, "answering_start": 0, "answering_end": 0, "pending": 1, "missing": 0}
        reasons = {"cause": cause, "why": why, "stuck_rollout": ""}
        rows.append({"workload": workload, "kind": "Pod", **counts, **reasons, "restarts": 0})
    return WORKLOADS.table(rows)


def answering_by_owner(timeline: Timeline) -> list[list[int]]:
    """(2, owners) how many pods of each topmost owner answer at the start, and at the end."""
    moments_s = (0.0, timeline.horizon_s)
    return _by_owner(timeline.state, *(timeline.at("pod_serving", t) & timeline.at("pod_ready", t) for t in moments_s))


def _most_restarts(timeline: Timeline) -> list[int]:
    """(owners,) the most restarts of one pod of each topmost owner, without those that it had at the start."""
    state, root = timeline.state, roots(timeline.state)
    restarts = timeline.at("pod_restarts", timeline.horizon_s) - timeline.at("pod_restarts", 0.0)
    most = np.zeros(len(state.owners), np.int64)
    np.maximum.at(most, root[root != NO_OWNER], restarts[root != NO_OWNER])
    return most.tolist()


def _by_owner(state: ClusterState, *masks: NDArray[np.bool_]) -> list[list[int]]:
    """(masks, owners) how many pods of each mask each topmost owner has."""
    root = roots(state)
    return [np.bincount(root[mask & (root != NO_OWNER)], minlength=len(state.owners)).tolist() for mask in masks]


def _most(causes: list[tuple[str, str]]) -> tuple[str, str]:
    """The most common cause with one of its sentences; empty without any."""
    words = Counter(word for word, _ in causes)
    return max(causes, key=lambda cause: words[cause[0]], default=("", ""))


def node_losses(timeline: Timeline) -> Table:
    """One row per time a node was lost: when, when the control plane noticed, when it was back in both senses."""
    state = timeline.state
    rows = []
    for index in sorted(set(timeline.changes("node_down").rows.tolist())):
        times, values = timeline.changes("node_down").of(index)
        believed_s, believed = timeline.changes("node_ready").of(index)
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
                {
                    "node": state.nodes[index].name,
                    "lost_s": float(lost_s),
                    "noticed_s": noticed_s,
                    "back_s": back_s,
                    "believed_back_s": believed_back_s,
                }
            )
    return NODE_LOSSES.table(rows)
