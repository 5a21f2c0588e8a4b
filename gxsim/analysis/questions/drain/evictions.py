"""Build the table of evicted pods: their replacements, and when each recovers."""

import math
from typing import Annotated

import numpy as np
from msgspec import structs

from gxsim.analysis.base.runs.runner import CompletedRun
from gxsim.analysis.fit.placement.new_node import is_fargate_pod
from gxsim.analysis.questions.drain.ranges import as_range
from gxsim.kube.state import NO_OWNER, PENDING, PHASE_RUNNING, ClusterState
from gxsim.kube.state.operators import returns_with_node
from gxsim.kube.state.selection import service_pod_mask
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.simulation.reasons import Cause
from gxsim.simulation.results.jobs import job_ends
from gxsim.simulation.results.pods import PODS, PodFateRow, ReplacementMatcher
from gxsim.util.grouping import group_by
from gxsim.util.kernels.intervals import at


class EvictionRow(Row, frozen=True):
    """Evicted pods in order, with their replacement pods."""

    node: Annotated[str, "Node that is drained"]
    pod: Annotated[str, "Namespace and name of the pod", "Pod"]
    evicted_s: Annotated[float, "When it is evicted, since the start of the plan", "Evicted"]
    successor_node: Annotated[str, "Node of the replacement pod; empty: none", "New node"]
    serving_s: Annotated[float | None, "When the replacement serves; empty: not during the plan"]
    without_s: Annotated[
        float | None,
        "Time until the replacement serves; inf: not during the plan; empty: unknown, or not Ready before",
        "Unavailable",
    ]
    outcome: Annotated[str, "What became of it, as in the table pods of a run; or not Ready before, or new node"]
    cause: Annotated[str, "Why no replacement runs; empty: one does"]
    until: Annotated[str, "When it recovers: uncordon, longer or never; empty: during the plan"]
    slowest_without_s: Annotated[float | None, "Maximum without_s over all timings and seeds; empty: unknown"]
    fastest_without_s: Annotated[float | None, "Minimum without_s"]


EVICTIONS = TableSchema.of(EvictionRow, "evictions", given_by=("gxsim drain", "gxsim drain --all"))
NOT_READY = "not Ready before"  # outcome of a pod that served no client before its eviction
NEW_NODE = "new node"  # outcome and cause of a pod whose replacement gets a dedicated new node
UNCORDON, NOT_ON_UNCORDON, NEVER = "uncordon", "longer", "never"  # when a pod without a running replacement recovers
PERMANENT_CAUSES = ("bare pod", Cause.UNSIMULATED_OWNER, Cause.FAILED_JOB)  # the simulation never recreates the pod


def build_eviction_table(
    run: CompletedRun, begin_s: float, uncordoned: CompletedRun | None = None
) -> Table[EvictionRow]:
    """Build the ``evictions`` table of *run*, in order of eviction, with times relative to *begin_s*.

    *run* must have the ``pods`` table. A pod that was not Ready, as in a crash loop, served no client and has neither
    ``serving_s`` nor ``without_s``. *uncordoned* is the same run continued past ``kubectl uncordon``. Without it,
    uncordon is assumed to recover nothing.
    """
    state, outcomes = run.state, index_pod_outcomes(run, begin_s)
    after_uncordon = index_pod_outcomes(uncordoned, begin_s) if uncordoned else {}
    recovered = {key for key, outcome in after_uncordon.items() if outcome.serving_s is not None}
    replacements, taken = ReplacementMatcher(state), {row.successor_key for row in outcomes.values()}
    replacements.taken[:] = [state.pod_key(pod) in taken for pod in range(len(state.pod_names))]
    rows = []
    for pod, evicted_s in find_evicted_pods(run).items():
        key = state.pod_key(pod), evicted_s - begin_s
        outcome, until = outcomes.get(key), ""
        if outcome is None:
            replacement = replacements.match_replacement(pod, evicted_s)
            node = int(state.pod_node[replacement]) if replacement != PENDING else PENDING
            successor_node, serving_s, without_s, fate, cause = state.node_name(node), None, None, NOT_READY, ""
            if replacement == PENDING and _is_job_failed_by_eviction(run, pod, evicted_s):
                fate, cause, until = "stuck", Cause.FAILED_JOB, NEVER
        else:
            successor_node, without_s = outcome.successor_node, outcome.without_s
            fate, cause = outcome.outcome, outcome.cause
            serving_s = None if outcome.serving_s is None else outcome.serving_s - begin_s
            if cause == "nothing fits" and is_fargate_pod(state, pod):
                fate = cause = NEW_NODE
        if outcome is not None and outcome.serving_s is None and outcome.outcome != "no longer wanted":
            if key in recovered or cause == NEW_NODE or returns_with_node(state.template_of(pod)):
                until = UNCORDON
            elif cause in PERMANENT_CAUSES:
                until = NEVER
            else:
                until = NOT_ON_UNCORDON
            without_s = math.inf
        rows.append(
            EvictionRow(
                node=state.nodes[state.pod_node[pod]].name,
                pod=key[0],
                evicted_s=key[1],
                successor_node=successor_node,
                serving_s=serving_s,
                without_s=without_s,
                outcome=fate,
                cause=cause,
                until=until,
                **as_range(without_s=without_s),
            )
        )
    return EVICTIONS.build(sorted(rows, key=lambda row: (row.evicted_s, row.pod)))


def without_slow_pods_missing(pods: Table[EvictionRow]) -> Table[EvictionRow]:
    """Return the eviction table *pods* with no ``until`` for pods that were only stopping or starting at the end.

    With the slowest timings, these outlast the run, but need no repair.
    """
    slow_causes = (Cause.TERMINATION, Cause.STARTING)
    unknown = {"until": "", "without_s": None} | as_range(without_s=None)
    return EVICTIONS.build(
        structs.replace(row, **unknown) if row.until and row.cause in slow_causes else row for row in pods.records()
    )


def _is_job_failed_by_eviction(run: CompletedRun, pod: int, evicted_s: float) -> bool:
    """Return True if *pod* belongs to a Job that fails at or after the pod's eviction."""
    owner = int(run.state.pod_owner[pod])
    if owner == NO_OWNER or run.state.owners[owner].kind != "Job":
        return False
    end_s, is_done = job_ends(run.timeline).get(owner, (0.0, True))
    return not is_done and end_s >= evicted_s


def find_service_recovery(state: ClusterState, pods: Table[EvictionRow]) -> dict[str, str]:
    """Return, by Service, what it takes to get the first of its missing pods back.

    The values are ``UNCORDON``, ``NOT_ON_UNCORDON`` (it takes more than uncordoning) and ``NEVER``. *pods* is the
    eviction table.
    """
    until = {row.pod: row.until for row in pods.records() if row.until}
    missing = {pod: until[state.pod_key(pod)] for pod in range(len(state.pod_names)) if state.pod_key(pod) in until}
    until_by_service = {}
    for service in state.cluster.services:
        members = service_pod_mask(state, service)
        if ends := [end for pod, end in missing.items() if members[pod]]:
            until_by_service[service.key] = min(ends, key=(UNCORDON, NOT_ON_UNCORDON, NEVER).index)
    return until_by_service


def index_pod_outcomes(run: CompletedRun, begin_s: float) -> dict[tuple[str, float], PodFateRow]:
    """Index the deleted pods in the ``pods`` table of *run* by pod key and deletion time since *begin_s*."""
    fates = PODS.read(run.tables)
    return {(fate.pod_key, fate.evicted_s - begin_s): fate for fate in fates if fate.evicted_s is not None}


def find_evicted_pods(run: CompletedRun) -> dict[int, float]:
    """Return the eviction time of each evicted pod, by pod index. Pods that had already finished are excluded."""
    state, timeline, evicted_s = run.state, run.timeline, dict[int, float]()
    rows = group_by(np.flatnonzero(state.pod_node != PENDING).tolist(), state.pod_key)
    for event in timeline.events:
        if event.reason == "EvictionByEvictionAPI":
            pod = max(pod for pod in rows[event.name] if state.pod_created_s[pod] <= event.time_s)
            before_s = np.nextafter(event.time_s, 0.0)  # a pod that has not started ends at the moment of eviction
            if at(*timeline.changes("pod_phase").for_row(pod), before_s) <= PHASE_RUNNING:
                evicted_s[pod] = event.time_s
    return evicted_s
