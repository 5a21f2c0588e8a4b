"""The outcome for each pod that stopped serving: rescheduled, recovered in place, stuck or no longer wanted."""

import math
from collections.abc import Container, Iterable, Iterator, Mapping
from typing import Annotated

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.state import (
    NO_OWNER,
    PENDING,
    PHASE_SUCCEEDED,
    ClusterState,
    pod_top_owners,
    pod_workload_key,
    pod_workload_kind,
)
from gxsim.kube.state.operators import find_recreated_pod
from gxsim.kube.state.selection import find_pods_named
from gxsim.kube.state.timeline import Changes, Timeline
from gxsim.model.base.table import SOONEST_S, Row, Table, TableSchema
from gxsim.model.k8s.names import namespace_in
from gxsim.simulation.reasons import Cause, Reason
from gxsim.simulation.results.jobs import JobPods, job_ends
from gxsim.simulation.results.pod_reasons import PodReasons, owner_blocker, volume_blocker
from gxsim.simulation.results.scalings import hpa_scaled_pods, resized_pods
from gxsim.util.kernels.intervals import at, combine, count, steps

FOLLOWS_WITHIN_S = 600.0  # after a pod's deletion; the default progressDeadlineSeconds of a Deployment
REPLACED_WITHIN_S = 1.0  # after a pod's deletion, if its controller still wants it
NO_LONGER_WANTED = "no longer wanted"  # a value of the column ``outcome``
NOT_RECOVERED = ("stuck", "Pending", "not ready yet")  # the outcomes of pods without a serving replacement at the end


class PodFateRow(Row, frozen=True):
    """Pods that stopped serving, and their replacements."""

    workload: Annotated[str, "Namespace and name of the workload", "Workload"]
    kind: Annotated[str, "Kind of the workload"]
    pod: Annotated[str, "Name of the pod", "Pod"]
    node: Annotated[str, "Node that the pod ran on", "Node"]
    lost_s: Annotated[float, "Time when the pod failed or its deletion began", "Failed"]
    noticed_s: Annotated[float | None, "Time when it was marked not Ready; empty if it never was", "Not Ready"]
    undetected_s: Annotated[float, "Time spent down while still marked Ready", "Undetected"]
    evicted_s: Annotated[float | None, "Time when it was deleted; empty if it never was", "Deleted"]
    successor: Annotated[str, "Replacement pod, or the same pod if it recovered", "Replacement"]
    successor_node: Annotated[str, "Node of the replacement pod, if any", "New node"]
    created_s: Annotated[float | None, "Time when the replacement was created, if any", "Created"]
    bound_s: Annotated[float | None, "Time when the replacement was scheduled, if it was", "Scheduled"]
    serving_s: Annotated[
        float | None, "Time when the pod or its replacement served again; empty if not during the run", "Serving"
    ]
    without_s: Annotated[float, "Downtime of this replica, at most until its Job ended", "Downtime"]
    outcome: Annotated[
        str,
        "moved, back in place, recreated in place, no longer wanted, not ready yet, Pending or stuck (no replacement)",
        "Outcome",
    ]
    cause: Annotated[Cause, "Category of what prevented rescheduling or recovery", "Cause"]
    why: Annotated[Reason | str, "Explanation of the cause", "Why"]

    @property
    def pod_key(self) -> str:
        return f"{namespace_in(self.workload)}/{self.pod}"

    @property
    def successor_key(self) -> str:
        return f"{namespace_in(self.workload)}/{self.successor}"


PODS = TableSchema.of(PodFateRow, "pods", given_by=("gxsim run", "gxsim lose"))


def pod_table(timeline: Timeline, reasons: PodReasons, workloads: Container[str] | None = None) -> Table[PodFateRow]:
    """Build the table ``pods``, with one row for each time a pod stopped serving, and its replacement.

    Durations end at the horizon. A pod that an HPA removes is not listed. One that an operator scales away counts as
    down only until then. Pass the keys of *workloads* to list only their pods.
    """
    changes = [timeline.changes(q) for q in ("pod_serving", "pod_terminating")]
    is_changing = np.zeros(len(timeline.state.pod_names), bool)
    for column in changes:
        is_changing[column.rows[column.times_s > 0]] = True
    times, rows, values = combine([column.for_rows(is_changing) for column in changes], [0, 0])
    # A pod is down when its deletion starts, not when its containers exit, because its replacement may start earlier.
    times, rows, step = steps(times, rows, (values[:, 0] > 0) & (values[:, 1] == 0))
    losses = list(zip(times[step < 0].tolist(), rows[step < 0].tolist(), strict=True))
    if workloads is not None:
        losses = [(lost_s, pod) for lost_s, pod in losses if pod_workload_key(timeline.state, pod) in workloads]
    undisturbed = JobPods(timeline).undisturbed_mask()
    losses = [
        (lost_s, pod) for lost_s, pod in losses if not undisturbed[pod] and not _has_succeeded_at(timeline, pod, lost_s)
    ]
    matcher, ends = ReplacementMatcher(timeline.state), job_ends(timeline)
    added, removed = hpa_scaled_pods(timeline.state)
    deleted_s = timeline.state.pod_deleted_s
    matcher.taken[list(added)] = True
    losses = [(lost_s, pod) for lost_s, pod in losses if pod not in removed or lost_s < deleted_s[pod]]
    fates = [_pod_row(timeline, reasons, pod, lost_s, matcher, ends) for lost_s, pod in sorted(losses)]
    return PODS.build(fate for fate in fates if not _was_replaced_in_time(fate))


def _was_replaced_in_time(fate: PodFateRow) -> bool:
    """Return True if a rollout deleted the pod only after its replacement was serving, so nothing was lost."""
    return fate.created_s is not None and fate.created_s < fate.lost_s == fate.serving_s


def _has_succeeded_at(timeline: Timeline, pod: int, time_s: float) -> bool:
    """Return True if *pod* succeeded at *time_s*, as a Job's pod does, rather than being interrupted."""
    finished_s = _first_change_s(timeline.changes("pod_phase"), pod, PHASE_SUCCEEDED, 0.0)
    deleted_s = _first_change_s(timeline.changes("pod_terminating"), pod, 1, 0.0)
    return finished_s == time_s and (deleted_s is None or deleted_s >= time_s)


def _pod_row(
    timeline: Timeline,
    reasons: PodReasons,
    pod: int,
    lost_s: float,
    matcher: ReplacementMatcher,
    ends: Mapping[int, tuple[float, bool]],
) -> PodFateRow:
    """Build the ``pods`` row for *pod*, which stopped serving at *lost_s*. *ends* comes from ``job_ends``."""
    state = timeline.state
    noticed_s = _first_change_s(timeline.changes("pod_ready"), pod, 0, lost_s)
    evicted_s = _first_change_s(timeline.changes("pod_terminating"), pod, 1, lost_s)
    back_s = _next_ready_s(timeline, pod, lost_s)
    node = int(timeline.changes("pod_node").for_row(pod)[1][0])
    replacement = pod if back_s is not None else matcher.match_replacement(pod, lost_s)
    is_replaced = replacement not in (pod, PENDING)
    serving_s = _ready_from_s(timeline, replacement, lost_s) if is_replaced else back_s
    while is_replaced and serving_s is None and (following := matcher.match_next(replacement, lost_s)) != PENDING:
        replacement, serving_s = following, _ready_from_s(timeline, following, lost_s)
    new_node = int(state.pod_node[replacement]) if replacement != PENDING else PENDING
    job_end_s, is_done = ends.get(int(state.pod_owner[pod]), (None, False))
    if serving_s is None and job_end_s is not None:
        reason = None if is_done else reasons.explain_missing_pod(int(state.pod_owner[pod]))
        outcome, until_s = NO_LONGER_WANTED if is_done else "stuck", max(lost_s, job_end_s)
    elif serving_s is None and not matcher.is_needed(pod if replacement == PENDING else replacement):
        wanted_s = (
            _first_change_s(timeline.changes("pod_terminating"), replacement, 1, lost_s) if is_replaced else evicted_s
        )
        outcome, reason, until_s = NO_LONGER_WANTED, None, wanted_s or lost_s
    else:
        outcome, reason = _outcome(state, reasons, pod, replacement, serving_s, node, new_node)
        until_s = serving_s if serving_s is not None else timeline.horizon_s
    known_s = min(s for s in (noticed_s, evicted_s, back_s, timeline.horizon_s) if s is not None)
    return PodFateRow(
        workload=pod_workload_key(state, pod),
        kind=pod_workload_kind(state, pod),
        pod=state.pod_names[pod],
        node=state.node_name(node),
        lost_s=lost_s,
        noticed_s=noticed_s,
        undetected_s=known_s - lost_s,
        evicted_s=evicted_s,
        successor=state.pod_names[replacement] if replacement != PENDING else "",
        successor_node=state.node_name(new_node),
        created_s=float(state.pod_created_s[replacement]) if is_replaced else None,
        bound_s=_bound_s(timeline, replacement) if is_replaced else None,
        serving_s=serving_s,
        without_s=until_s - lost_s,
        outcome=outcome,
        cause=reason.cause if reason else Cause.NONE,
        why=reason or "",
    )


def _outcome(
    state: ClusterState,
    reasons: PodReasons,
    pod: int,
    replacement: int,
    serving_s: float | None,
    node: int,
    new_node: int,
) -> tuple[str, Reason | None]:
    """Return the ``outcome`` of *pod*, and the reason that kept it down or on its node, if any.

    *replacement* is PENDING if there is none, and *pod* itself if it recovered. *serving_s* is None if neither serves
    again. *node* and *new_node* are the node rows of the two.
    """
    if serving_s is None:
        if replacement == PENDING:
            outcome = "stuck"
        else:
            outcome = "Pending" if new_node == PENDING else "not ready yet"
        return outcome, reasons.explain_pod(pod if replacement == PENDING else replacement)
    if new_node != node:
        return "moved", None
    reason = volume_blocker(state, pod)
    if replacement == pod:
        return "back in place", reason or owner_blocker(state, pod)
    return "recreated in place", reason


class ReplacementMatcher:
    """Matches each failed pod to its replacement pod. A pod replaces at most one other.

    A slot is what a replacement has in common with the pod that it replaces: a Deployment, or an owner and ordinal.
    """

    def __init__(self, state: ClusterState):
        self.state, self.root = state, pod_top_owners(state)
        self.taken = np.zeros(len(self.root), bool)
        added, self._scaled_away = resized_pods(state)
        self.taken[list(added)] = True
        self._active = state.pod_active
        self._never_ran = ~self._active & np.isnan(state.pod_started_s)  # finished or deleted without ever starting
        self._by_root = np.argsort(self.root, kind="stable")
        self._sorted_roots = self.root[self._by_root]
        self._slots: dict[tuple[int, int], NDArray[np.intp]] = {}

    def _workload_pods(self, root: int) -> NDArray[np.intp]:
        """Return the sorted rows of the pods whose top-level owner is *root*."""
        first, past = self._sorted_roots.searchsorted((root, root + 1)).tolist()
        return self._by_root[first:past]

    def _slot_pods(self, pod: int) -> NDArray[np.intp]:
        """Return the rows of all pods that can replace *pod* or be replaced by it, including itself."""
        if (slot := self._slot(pod)) not in self._slots:
            rows, ordinals = self._workload_pods(int(self.root[pod])), self.state.pod_ordinal
            if slot[1] >= 0:  # spares a look at every pod of a DaemonSet
                rows = rows[ordinals[rows] == slot[1]]
            self._slots[slot] = np.array([row for row in rows.tolist() if self._slot(row) == slot], np.intp)
        return self._slots[slot]

    def _unmatched_after(self, pod: int) -> NDArray[np.intp]:
        """Return the later pods that could replace *pod* and do not yet replace another."""
        rows = self._slot_pods(pod)
        later = rows[rows.searchsorted(pod, "right") :]
        return later[~self.taken[later]]

    def _match(self, rows: NDArray[np.intp], preferred: NDArray[np.bool_]) -> int:
        """Mark as taken, and return, the first of *rows* that is *preferred*, or else the first.

        Return PENDING if *rows* is empty.
        """
        if not len(rows):
            return PENDING
        row = int(rows[preferred.argmax()])
        self.taken[row] = True
        return row

    def _slot(self, pod: int) -> tuple[int, int]:
        """Return a key that is shared by the pods which can replace each other.

        It identifies the Deployment of *pod* across all ReplicaSets, or else its owner and ordinal.
        """
        root, owner = int(self.root[pod]), int(self.state.pod_owner[pod])
        if root != owner and self.state.owners[owner].kind == "ReplicaSet":
            return root, NO_OWNER
        return owner, int(self.state.pod_ordinal[pod])

    def match_replacement(self, pod: int, lost_s: float) -> int:
        """Match and return the replacement of *pod*, which stopped serving at *lost_s*; PENDING if there is none.

        A rollout may have created it earlier. A pod that ended without ever running counts only if there is no other.
        """
        if self.root[pod] == NO_OWNER:
            return find_recreated_pod(self.state, pod) or PENDING
        if pod in self._scaled_away:
            return PENDING
        state, free = self.state, self._unmatched_after(pod)
        created_s = state.pod_created_s[free]
        # If its own controller replaced it at once, a rollout's surge pod is not its replacement.
        is_own = (state.pod_owner[free] == state.pod_owner[pod]) & ~self._never_ran[free]
        is_own &= (created_s >= lost_s) & (created_s <= lost_s + REPLACED_WITHIN_S)
        if is_own.any():
            return self._match(free, is_own)
        # Pods of another template that a rollout created before it deleted this pod.
        is_surge = (state.pod_template[free] != state.pod_template[pod]) & (state.pod_deleted_s[pod] == lost_s)
        is_ahead = is_surge & (created_s >= 0) & (created_s < lost_s) & (state.pod_owner[free] != state.pod_owner[pod])
        rows = np.concatenate([free[is_ahead], free[created_s >= lost_s]])
        rows = rows if len(rows) else free[is_surge]
        return self._match(rows, ~self._never_ran[rows])

    def match_next(self, replacement: int, lost_s: float) -> int:
        """Match and return the pod that follows a *replacement* which ended without serving, as after a rollback.

        *lost_s* is when the original pod stopped serving. Return PENDING if there is none. A ReplicaSet pod that comes
        much later does not count, as the workload was scaled down in between.
        """
        state = self.state
        if self._active[replacement] or replacement in self._scaled_away:
            return PENDING
        free, latest_s = self._unmatched_after(replacement), math.inf
        if state.pod_ordinal[replacement] < 0 and pod_workload_kind(state, replacement) not in ("Job", "CronJob"):
            latest_s = float(np.nan_to_num(state.pod_deleted_s[replacement], nan=math.inf)) + FOLLOWS_WITHIN_S
        created_s = state.pod_created_s[free]
        rows = free[(created_s >= lost_s) & (created_s <= latest_s)]
        # Prefer a pod of another template, as a surge pod of the same release fails too.
        return self._match(rows, state.pod_template[rows] != state.pod_template[replacement])

    def is_needed(self, pod: int) -> bool:
        """Return True if the controller of *pod*, which has no replacement, still wants this replica.

        It does not after a scale-down, or once the pod's Job or the node of a DaemonSet pod has been deleted.
        """
        state, root = self.state, int(self.root[pod])
        if self._active[pod] or root == NO_OWNER:
            return True
        if pod in self._scaled_away:
            return False
        controller = state.owners[root]
        if state.owners[state.pod_owner[pod]].kind == "Job":
            return not state.owners[state.pod_owner[pod]].deleted
        if controller.kind == "DaemonSet":
            node = int(state.pod_node[pod])
            return not controller.deleted and (node == PENDING or bool(state.node_exists[node]))
        if controller.kind == "StatefulSet":
            return not controller.deleted and int(state.pod_ordinal[pod]) in controller.ordinals
        if controller.kind not in ("Deployment", "ReplicaSet"):
            return True
        return not controller.deleted and int(self._active[self._workload_pods(root)].sum()) < controller.replicas


def _bound_s(timeline: Timeline, pod: int) -> float | None:
    """Return when *pod* was scheduled, or None if it never was."""
    times, nodes = timeline.changes("pod_node").for_row(pod)
    bound = times[nodes != PENDING]
    return float(bound[0]) if len(bound) else None


def _first_change_s(changes: Changes, row: int, value: int, after_s: float) -> float | None:
    """Return the first time from *after_s* on at which *row* changes to *value* in *changes*; None if it never does."""
    times, values = changes.for_row(row)
    for index in range(times.searchsorted(after_s), len(times)):
        if values.item(index) == value:
            return float(times[index])
    return None


def _next_ready_s(timeline: Timeline, row: int, after_s: float) -> float | None:
    """Return the first time after *after_s* at which the pod in *row* is both serving and Ready, or None."""
    return next((time_s for time_s, is_up in _readiness(timeline, row) if is_up and time_s > after_s), None)


def _ready_from_s(timeline: Timeline, row: int, after_s: float) -> float | None:
    """Return the first time from *after_s* on, inclusive, at which the pod in *row* is serving and Ready, or None."""
    earlier = [is_up for time_s, is_up in _readiness(timeline, row) if time_s <= after_s]
    return after_s if earlier and earlier[-1] else _next_ready_s(timeline, row, after_s)


def _readiness(timeline: Timeline, row: int) -> Iterator[tuple[float, bool]]:
    """Yield each time at which the pod in *row* starts or stops serving or being Ready, and whether it then is both."""
    serving, ready = (
        dict(zip(*(column.tolist() for column in timeline.changes(quantity).for_row(row)), strict=True))
        for quantity in ("pod_serving", "pod_ready")
    )
    is_serving = is_ready = False
    for time_s in sorted(serving | ready):
        is_serving, is_ready = serving.get(time_s, is_serving), ready.get(time_s, is_ready)
        yield time_s, bool(is_serving and is_ready)


def find_fewest_serving_s(timeline: Timeline) -> float:
    """Return the first time at which the fewest pods serve."""
    change = timeline.changes("pod_serving")
    times_s, rows, values = combine([(change.times_s, change.rows, change.values)], [0])
    moments_s, _, step = steps(times_s, rows, values[:, 0] > 0)
    grid_s = np.unique(np.append(0.0, change.times_s))
    fewest_s = float(grid_s[at(*count(moments_s, step), grid_s).argmin()])
    return 0.0 if fewest_s == SOONEST_S else fewest_s


def find_cached_image_recoveries(timeline: Timeline, fates: Iterable[PodFateRow]) -> dict[str, str]:
    """Map each workload that recovered thanks to a cached image to a clause that says where.

    *fates* are rows of the table ``pods``.
    """
    state, images = timeline.state, timeline.state.records.get_or_create(Images)
    moved = {
        (fate.workload, fate.successor): fate
        for fate in fates
        if fate.serving_s is not None and fate.successor_node not in ("", fate.node)
    }
    names, clauses = {name for _, name in moved}, dict[str, str]()
    for pod in find_pods_named(state, names):
        fate = moved.get((pod_workload_key(state, pod), state.pod_names[pod]))
        if not fate or fate.serving_s is None or fate.workload in clauses:
            continue
        if needed := list(_unpullable_images(state, pod)):
            is_up = timeline.at("node_down", fate.serving_s) == 0
            holders = [node for node, up in enumerate(is_up) if up and all(images.has(state, node, i) for i in needed)]
            if state.node_index[fate.successor_node] in holders:
                which = f"one of {len(holders)} nodes" if holders[1:] else "the last node"
                clauses[fate.workload] = f"rescheduled on {fate.successor_node}, {which} with its image"
    return clauses


def _unpullable_images(state: ClusterState, pod: int) -> Iterator[str]:
    """Yield the images of *pod* that cannot be pulled. That is all of them if the registry is down at the end."""
    images, template = state.records.get_or_create(Images), state.template_of(pod)
    is_down = images.registry_back_s == math.inf
    containers = (*template.init_containers, *template.containers) if is_down else images.never_pulled(template)
    return (container.image for container in containers)
