"""A cluster at its peak: autoscalers at their maximum, every Deployment rolling at once, every Job running."""

import math
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, replace

import numpy as np

from gxsim.analysis.core.reschedule import pending_reason
from gxsim.analysis.placement.increments import pod_makers
from gxsim.kube.controllers.admission.admission import Admission, Refused
from gxsim.kube.controllers.admission.pod_control import NewPod
from gxsim.kube.controllers.volume.attach_detach import VolumeHolders
from gxsim.kube.controllers.volume.immediate_claims import bind_immediately
from gxsim.kube.controllers.workloads.deployment import resolve
from gxsim.kube.controllers.workloads.missing_pods import next_pod
from gxsim.kube.scheduler import DEFAULT_PROFILE, Framework, Profile, trial_state
from gxsim.kube.state import NO_OWNER, ClusterState, roots
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.hpa import Autoscaler

AUTOSCALERS = TableSchema(
    "autoscalers",
    "Replicas that fit for each HPA when all HPAs scale up at once",
    (
        Column("autoscaler", str, "Namespace and name of the HPA", "HPA"),
        Column("workload", str, "Kind and name of its target", "Target"),
        Column("replicas", int, "Pods that have a node now", "Now"),
        Column("max_replicas", int, "Its maxReplicas", "maxReplicas"),
        Column("fit", int, "Pods that have a node at peak", "Fit"),
        Column("limited_by", str, "Why the next pod is rejected or cannot start; empty: all fit", "Limited by"),
    ),
    ("gxsim headroom",),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Peak:
    """``state`` with the further pods; ``pending`` counts those that are refused or find no node."""

    state: ClusterState
    pending: int
    autoscalers: Table


def peak(state: ClusterState, profile: Profile = DEFAULT_PROFILE) -> Peak:
    """*state* at its peak. A rolling Deployment has ``maxSurge`` pods more than its autoscaler gave it."""
    growth = _Growth(trial_state(state), profile)
    scaled = dict(autoscaled(state))
    wanted = {row: autoscaler.most - state.owners[row].replicas for row, autoscaler in scaled.items()}
    growth.add(wanted)
    rows = [
        {
            "autoscaler": f"{autoscaler.target[1]}/{autoscaler.name}",
            "workload": f"{autoscaler.target[0]} {autoscaler.target[2]}",
            "replicas": growth.bound_before[row],
            "max_replicas": autoscaler.most,
            "fit": growth.bound_before[row] + growth.added[row],
            "limited_by": growth.stopped.get(row, ""),
        }
        for row, autoscaler in scaled.items()
    ]
    growth.add(dict(_for_a_time(state, growth.added)))
    table = AUTOSCALERS.table(sorted(rows, key=lambda row: (not row["limited_by"], row["autoscaler"])))
    return Peak(state=growth.state, pending=growth.lacking, autoscalers=table)


def autoscaled(state: ClusterState) -> Iterator[tuple[int, Autoscaler]]:
    """The row of each workload with an autoscaler; of a kind that gxsim does not know, the largest that it owns.

    One that was scaled to 0 is left alone.
    """
    rows = dict[tuple[str, str, str] | None, int]()
    for row, owner in sorted(enumerate(state.owners), key=lambda entry: entry[1].replicas):
        if owner.parent == NO_OWNER and not owner.deleted and owner.kind in ("Deployment", "ReplicaSet", "StatefulSet"):
            rows |= dict.fromkeys((owner.workload.full_key, owner.workload.owner_key), row)
    for autoscaler in state.cluster.autoscalers:
        row = rows.get(autoscaler.target, NO_OWNER)
        if row != NO_OWNER and (state.owners[row].replicas or not autoscaler.least):
            yield row, autoscaler


def _for_a_time(state: ClusterState, added: Counter[int]) -> Iterator[tuple[int, int]]:
    """Workloads with the pods that they have at times only: in a rollout, or while their Job runs."""
    active = Counter(roots(state)[state.pod_active].tolist())
    for row, owner in enumerate(state.owners):
        workload = owner.workload
        if owner.deleted or owner.parent != NO_OWNER:
            continue
        if owner.kind == "Deployment" and workload.update_strategy == "RollingUpdate" and owner.replicas:
            yield row, resolve(workload.max_surge, owner.replicas + added[row], math.ceil)
        elif owner.kind in ("Job", "CronJob") and not (workload.finished or (workload.cron or workload).suspend):
            yield row, workload.parallelism - active[row]


class _Growth:
    """Gives workloads more pods. By their rows: how many were ``added``, and why the next one ``stopped`` them."""

    def __init__(self, state: ClusterState, profile: Profile):
        self.state, self.admission = state, Admission(state)
        self.framework = Framework(state, replace(profile, preemption=False))
        self.holders = VolumeHolders(state, np.flatnonzero(state.pod_active & (state.pod_node >= 0)).tolist())
        self.makers = pod_makers(state)
        self.bound_before = Counter(roots(state)[state.pod_active & (state.pod_node >= 0)].tolist())
        self.added, self.stopped, self.lacking = Counter[int](), dict[int, str](), 0

    def add(self, wanted: dict[int, int]) -> None:
        """Give each workload so many pods, one in turn, those of the highest priority first."""
        left = {row: count for row, count in wanted.items() if count > 0}
        priority = {row: self.state.owners[row].template.priority for row in left}
        while left:
            highest = max(priority[row] for row in left)
            for row in [row for row in left if priority[row] == highest]:
                if problem := self._place(self._next_pod(row)):
                    self.stopped[row] = problem
                    self.lacking += left.pop(row)
                    continue
                self.added[row] += 1
                left[row] -= 1
                if not left[row]:
                    del left[row]

    def _next_pod(self, row: int) -> NewPod:
        owner = self.state.owners[row]
        if owner.kind == "StatefulSet":
            highest = (owner.ordinals or [owner.workload.first_ordinal - 1])[-1]
            return next_pod(self.state, row, highest + 1 + self.added[row])
        maker = self.makers[row]
        name = f"{owner.name}-peak-{self.added[row]}"
        return NewPod(owner=maker, name=name, template=self.state.owners[maker].template)

    def _place(self, pod: NewPod) -> str:
        """Create *pod* and give it a node; returns why that fails, empty if it does not."""
        try:
            for claim in pod.claims:
                self.admission.create_claim(self.state, claim)
            row = self.admission.create_pod(
                self.state, pod.name, pod.template, now=0.0, owner=pod.owner, ordinal=pod.ordinal
            )
        except Refused as refusal:
            return refusal.denial.problem
        if pod.claims or pod.template.ephemeral_volumes:
            bind_immediately(self.state)
        decision = self.framework.decide(row)
        if not decision.scheduled:
            return str(pending_reason(decision))
        self.framework.bind(row, decision.node)
        holder = self.holders.take(row)
        return "" if holder is None else f"its ReadWriteOnce volume is attached to {self.state.nodes[holder].name}"
