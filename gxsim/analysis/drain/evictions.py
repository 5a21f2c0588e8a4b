"""Pods that the eviction API deleted in a drain, what took their places, and what brings the others back."""

from operator import itemgetter
from typing import Any

import numpy as np

from gxsim.analysis.core.runner import Future
from gxsim.analysis.drain.ranges import as_range
from gxsim.analysis.outage.failed_jobs import returns
from gxsim.analysis.placement.unschedulable import gets_own_node
from gxsim.kube.state import NO_OWNER, PENDING, PHASE_RUNNING, ClusterState
from gxsim.kube.state.selection import selected
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.simulation.reasons import Cause
from gxsim.simulation.results.jobs import job_ends
from gxsim.simulation.results.pods import Successors, key_of_pod
from gxsim.util.kernels.intervals import at

EVICTIONS = TableSchema(
    "evictions",
    "Evicted pods in order, with their replacement pods",
    (
        Column("node", str, "Node that is drained"),
        Column("pod", str, "Namespace and name of the pod", "Pod"),
        Column("evicted_s", float, "When it is evicted, since the start of the plan", "Evicted"),
        Column("successor_node", str, "Node of the replacement pod; empty: none", "New node"),
        Column("serving_s", float, "When the replacement serves; empty: not during the plan"),
        Column(
            "without_s",
            float,
            "Time until the replacement serves; empty: never, or the pod was not Ready before",
            "Unavailable",
        ),
        Column("outcome", str, "What became of it, as in the table pods of a run; or not Ready before, or new node"),
        Column("cause", str, "Why no replacement runs; empty: one does"),
        Column("until", str, "When it recovers: uncordon, longer or never; empty: during the plan"),
        Column("slowest_without_s", float, "Maximum without_s over all timings and seeds; empty: unknown"),
        Column("fastest_without_s", float, "Minimum without_s"),
    ),
    given_by=("gxsim drain", "gxsim drain --all"),
)
NOT_READY = "not Ready before"  # outcome of pods that no client misses
NEW_NODE = "new node"  # outcome and cause of pods whose successors get nodes that start with them
UNCORDON, LONGER, NEVER = "uncordon", "longer", "never"  # until when a pod is away that found no other node
FOR_GOOD = ("bare pod", Cause.FAILED_JOB)  # causes of pods that nothing makes anew


def evictions(future: Future, begin_s: float, uncordoned: Future | None = None) -> Table:
    """One row per evicted pod of *future*, which has the table ``pods``, in their order; times count from *begin_s*.

    No client misses a pod that was not Ready, as in a crash loop: it has no ``serving_s`` and ``without_s``.
    *uncordoned* goes on with ``kubectl uncordon`` and shows what that brings back; without it, that is nothing.
    """
    state, fates = future.state, fates_since(future, begin_s)
    later = fates_since(uncordoned, begin_s) if uncordoned else {}
    back = {key for key, fate in later.items() if fate["serving_s"] is not None}
    successors, taken = Successors(state), {key_of_pod(row, "successor") for row in fates.values()}
    successors.taken[:] = [state.pod_key(pod) in taken for pod in range(len(state.pod_names))]
    rows = []
    for pod, evicted_s in evicted_pods(future).items():
        key = state.pod_key(pod), evicted_s - begin_s
        row = {"node": state.nodes[state.pod_node[pod]].name, "pod": key[0], "evicted_s": key[1], "until": ""}
        fate = fates.get(key)
        if fate is None:
            successor = successors.take(pod, evicted_s)
            node = int(state.pod_node[successor]) if successor != PENDING else PENDING
            place = state.nodes[node].name if node != PENDING else ""
            row |= {"successor_node": place, "serving_s": None, "without_s": None, "outcome": NOT_READY, "cause": ""}
            if successor == PENDING and _fails_its_job(future, pod, evicted_s):
                row |= {"outcome": "stuck", "cause": Cause.FAILED_JOB, "until": NEVER}
        else:
            row |= {name: fate[name] for name in ("successor_node", "without_s", "outcome", "cause")}
            row["serving_s"] = None if fate["serving_s"] is None else fate["serving_s"] - begin_s
            if fate["cause"] == "nothing fits" and gets_own_node(state, pod):
                row |= {"outcome": NEW_NODE, "cause": NEW_NODE}
        if fate is not None and fate["serving_s"] is None and fate["outcome"] != "no longer wanted":
            comes_back = key in back or row["cause"] == NEW_NODE or returns(state, pod)
            row["until"] = UNCORDON if comes_back else NEVER if row["cause"] in FOR_GOOD else LONGER
            row["without_s"] = None  # the run would give its own length
        rows.append(row | as_range(without_s=row["without_s"]))
    return EVICTIONS.table(sorted(rows, key=itemgetter("evicted_s", "pod")))


def _fails_its_job(future: Future, pod: int, evicted_s: float) -> bool:
    """Whether the Job of *pod* fails once that is evicted, and its work stays undone."""
    owner = int(future.state.pod_owner[pod])
    if owner == NO_OWNER or future.state.owners[owner].kind != "Job":
        return False
    end_s, is_done = job_ends(future.timeline).get(owner, (0.0, True))
    return not is_done and end_s >= evicted_s


def services_until(state: ClusterState, pods: Table) -> dict[str, str]:
    """Until when the Services of evicted *pods* that are away wait for the first of them."""
    until = {row["pod"]: row["until"] for row in pods.rows() if row["until"]}
    away = {pod: until[state.pod_key(pod)] for pod in range(len(state.pod_names)) if state.pod_key(pod) in until}
    until_by_service = {}
    for service in state.cluster.services:
        members = selected(state, service)
        if ends := [end for pod, end in away.items() if members[pod]]:
            until_by_service[service.key] = min(ends, key=(UNCORDON, LONGER, NEVER).index)
    return until_by_service


def fates_since(future: Future, begin_s: float) -> dict[tuple[str, float], dict[str, Any]]:
    """The rows of the table ``pods`` of deleted pods, by their names and when that was since *begin_s*."""
    rows = (row for row in future.tables["pods"].rows() if row["evicted_s"] is not None)
    return {(key_of_pod(row), row["evicted_s"] - begin_s): row for row in rows}


def evicted_pods(future: Future) -> dict[int, float]:
    """When each pod was evicted, by its row; pods that were over before are left out."""
    state, timeline, evicted_s = future.state, future.timeline, dict[int, float]()
    rows: dict[str, list[int]] = {}
    for pod in np.flatnonzero(state.pod_node != PENDING).tolist():
        rows.setdefault(state.pod_key(pod), []).append(pod)
    for event in timeline.events:
        if event.reason == "EvictionByEvictionAPI":
            pod = max(pod for pod in rows[event.name] if state.pod_created_s[pod] <= event.time_s)
            before_s = np.nextafter(event.time_s, 0.0)  # one that has not started yet ends with its eviction
            if at(*timeline.changes("pod_phase").of(pod), before_s) <= PHASE_RUNNING:
                evicted_s[pod] = event.time_s
    return evicted_s
