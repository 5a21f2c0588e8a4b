"""Grow a cluster to its peak: every HPA at maxReplicas, every Deployment surging and every Job running."""

import math
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from typing import Annotated

from msgspec import Struct

from gxsim.analysis.fit.placement.later_pods import find_autoscaled_workloads
from gxsim.analysis.fit.placement.peak_fit import find_lowest_priority
from gxsim.analysis.fit.placement.scale_up import ScaleUp
from gxsim.analysis.fit.placer import Rescheduler
from gxsim.kube.controllers.admission.admission import AdmissionError
from gxsim.kube.controllers.workloads.deployment import resolve_int_or_percent
from gxsim.kube.scheduler import DEFAULT_PROFILE, SchedulerProfile, trial_state
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owners, pod_workload_key
from gxsim.model.base.table import Row, Table, TableSchema

MAX_PREEMPTIONS = 100  # Each is slow to simulate, and this many show who is hit first.


class PeakHpaRow(Row, frozen=True):
    """Replicas that fit for each HPA when all HPAs scale up at once."""

    autoscaler: Annotated[str, "Namespace and name of the HPA", "HPA"]
    workload: Annotated[str, "Kind and name of its target", "Target"]
    replicas: Annotated[int, "Pods that have a node now", "Now"]
    max_replicas: Annotated[int, "Its maxReplicas", "maxReplicas"]
    fit: Annotated[int, "Pods that have a node at peak", "Fit"]
    limited_by: Annotated[str, "Why the next pod is rejected or cannot start; empty: all fit", "Limited by"]


AUTOSCALERS = TableSchema.of(PeakHpaRow, "autoscalers", given_by=("gxsim headroom",))


class Peak(Struct, frozen=True, kw_only=True):
    """The cluster ``state`` at peak.

    ``pending`` counts the additional pods that are rejected or cannot be scheduled.
    """

    state: ClusterState
    pending: int
    autoscalers: Table[PeakHpaRow]


def scale_to_peak(state: ClusterState, profile: SchedulerProfile = DEFAULT_PROFILE) -> Peak:
    """Add pods to a copy of *state* until every HPA is at maxReplicas, then add rollout surge and Job pods.

    A Deployment surges by ``maxSurge`` on top of the replicas from its HPA. The result also counts the pods that do not
    fit.
    """
    growth = ScaleUp(trial_state(state), profile)
    scaled = dict(find_autoscaled_workloads(state))
    wanted = {row: hpa.max_replicas - state.owners[row].replicas for row, hpa in scaled.items()}
    growth.add(wanted)
    rows = [
        PeakHpaRow(
            autoscaler=f"{hpa.target[1]}/{hpa.name}",
            workload=f"{hpa.target[0]} {hpa.target[2]}",
            replicas=growth.bound_before[row],
            max_replicas=hpa.max_replicas,
            fit=growth.bound_before[row] + growth.added[row],
            limited_by=growth.stopped.get(row, ""),
        )
        for row, hpa in scaled.items()
    ]
    growth.add(dict(count_temporary_pods(state, growth.added)))
    table = AUTOSCALERS.build(sorted(rows, key=lambda row: (not row.limited_by, row.autoscaler)))
    return Peak(state=growth.state, pending=growth.unplaced, autoscalers=table)


def find_preempted_at_maxima(state: ClusterState, profile: SchedulerProfile) -> tuple[str, ...]:
    """Name the workloads whose pods are preempted and stay Pending when all HPAs are at maxReplicas.

    After ``MAX_PREEMPTIONS``, no further pods are added, so the list may lack some.
    """
    scaled = dict(find_autoscaled_workloads(state))
    lowest = find_lowest_priority(state)
    if not any(state.owners[row].template.priority > lowest for row in scaled):
        return ()
    growth = ScaleUp(trial_state(state), profile)
    wanted = {row: hpa.max_replicas - state.owners[row].replicas for row, hpa in scaled.items()}
    growth.add(wanted)
    scheduler = Rescheduler(growth.state, profile)
    for row in sorted(growth.stopped, key=lambda row: -state.owners[row].template.priority):
        with suppress(AdmissionError):
            for _ in range(wanted[row] - growth.added[row]):
                if len(scheduler.preemptors) >= MAX_PREEMPTIONS or not scheduler.add(growth.factory.create(row)):
                    break
    return tuple(sorted({pod_workload_key(growth.state, pod) for pod in scheduler.reschedule_victims()}))


def count_temporary_pods(state: ClusterState, added: Counter[int]) -> Iterator[tuple[int, int]]:
    """Yield the owner index and count of each workload's temporary pods: rollout surge, or Job pods not yet running.

    *added* holds the replicas that HPAs have already added, by owner index.
    """
    active = Counter(pod_top_owners(state)[state.pod_active].tolist())
    for row, owner in enumerate(state.owners):
        workload = owner.workload
        if owner.deleted or owner.parent != NO_OWNER:
            continue
        if owner.kind == "Deployment" and workload.update_strategy == "RollingUpdate" and owner.replicas:
            yield row, resolve_int_or_percent(workload.max_surge, owner.replicas + added[row], math.ceil)
        elif owner.kind in ("Job", "CronJob") and not (workload.finished or (workload.cron or workload).suspend):
            yield row, workload.parallelism - active[row]
