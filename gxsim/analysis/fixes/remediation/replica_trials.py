"""Create the pods that workloads still lack, in a copy of the cluster, so that every blocker of them can show.

A controller stops at its first blocker. A quota rejects pods before the scheduler sees them, a StatefulSet waits for
one Pending pod, and a stalled rollout creates no further pods. A fix has to cover the pods behind those too.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from gxsim.analysis.fit.buying.trial_nodes import create_pods
from gxsim.analysis.fit.placement.increments import find_pod_creators
from gxsim.analysis.fit.placement.required_quotas import RequiredQuotas, find_quota_limits
from gxsim.analysis.fit.placement.rollout_bounds import find_rollout_bounds
from gxsim.analysis.fixes.remediation.fixes import TOPOLOGY_KEYS
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.pod_control import NewPod
from gxsim.kube.controllers.workloads.missing_pods import missing_pods, next_pod
from gxsim.kube.scheduler import Framework, SchedulerProfile, trial_state
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState
from gxsim.kube.state.ownership import owners_with_key, pods_by_top_owner
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.names import namespace_in
from gxsim.model.k8s.pod import HASH_LABEL, REVISION_LABEL, PodTemplate, Toleration, TopologySpreadConstraint
from gxsim.model.k8s.selectors import LabelSelector
from gxsim.model.spec.model import Model

SCALED_KINDS = ("Deployment", "StatefulSet")


class WantedReplicas(NamedTuple):
    """All pods of the top-level workload in the row *owner* should run, with its current template.

    A fix may also scale it to so many *replicas*, spread it strictly over the node label *spread_key*, and let it
    tolerate the *taints* with these keys.
    """

    owner: int
    replicas: int = 0
    spread_key: str = ""
    taints: tuple[str, ...] = ()


def find_wanted_replicas(state: ClusterState, proposal: Proposal) -> WantedReplicas | None:
    """Return the pods that *proposal* asks for, if it scales up a workload or calls for a toleration."""
    keys = (TOPOLOGY_KEYS[fix.kind] for fix in proposal.fixes if fix.kind in TOPOLOGY_KEYS)
    row = find_scaled_owner(state, proposal.name) if proposal.replicas or proposal.taints else None
    return None if row is None else WantedReplicas(row, proposal.replicas, next(keys, ""), proposal.taints)


def find_scaled_owner(state: ClusterState, key: str) -> int | None:
    """Return the row of the Deployment or StatefulSet with this *key*, if there is one."""
    for row in owners_with_key(state, key):
        owner = state.owners[row]
        if owner.kind in SCALED_KINDS and not owner.deleted:
            return row
    return None


class ReplicaPrecheck:
    """Cheap test that more pods of a workload find quota and nodes. It copies *state* only once."""

    def __init__(self, state: ClusterState, model: Model, profile: SchedulerProfile):
        self._state, self._model, self._admission = state, model, Admission(state)
        self._framework = Framework(trial_state(state, with_history=False), profile)

    def all_pods_fit(self, wanted: WantedReplicas) -> bool:
        """Return True if each new pod and a surge pod have a node to themselves. False is inconclusive."""
        state, owner = self._state, self._state.owners[wanted.owner]
        added = max(0, wanted.replicas - owner.replicas)
        surge, _ = find_rollout_bounds(owner.workload, owner.replicas + added, self._model)
        spare_pods, denial = self._admission.quota_headroom(state, wanted.owner, now=0.0)
        if wanted.taints or (denial and spare_pods < added + surge):
            return False
        template = replace(owner.template, ephemeral_volumes=())
        probe = self._framework.state.create(f"{owner.name}-probe", template)
        needed = added + 1 + (owner.replicas if wanted.spread_key else 0)
        return int(np.count_nonzero(self._framework.feasible(probe))) >= needed


class ReplicaTrial:
    """A copy of a cluster in which the *wanted* pods exist. They have passed no admission, and have no node yet.

    Attributes
    ----------
    state
        The copy. The pods that a rollout has yet to replace are gone.
    pending
        The Pending pods of the wanted workloads.
    surge_pods
        One more pod for each workload whose rollout may take no pod down first, by the row of the workload.
    quota_limits
        The limits that admit all these pods and the full surge of a rollout. It is empty if the present ones do.
    """

    def __init__(self, state: ClusterState, model: Model, wanted: Sequence[WantedReplicas]):
        self._before, self._model, self._admission = state, model, Admission(state)
        self._creators = find_pod_creators(state)
        self._replicas = {item.owner: max(item.replicas, state.owners[item.owner].replicas) for item in wanted}
        self._stalled: list[int] = []  # the Deployments that run only pods of an older template
        self.state = trial_state(state, with_history=False)
        self.pending: list[int] = []
        pods = pods_by_top_owner(state, list(self._replicas))
        for item in wanted:
            self._complete(item, [pod for pod in pods[item.owner] if state.pod_active[pod]])
        self.quota_limits = self._find_quota_limits()
        self.surge_pods = {item.owner: self._create_surge_pod(item) for item in wanted if self._must_surge(item.owner)}

    def _complete(self, wanted: WantedReplicas, pods: Sequence[int]) -> None:
        """Replace the outdated ones among the workload's *pods*, and create those that it lacks."""
        state, owner, creator = self.state, self.state.owners[wanted.owner], self._creators[wanted.owner]
        kept = []
        for pod in pods:
            if self._is_outdated(wanted.owner, pod) or wanted.taints:
                state.delete(pod, keep_claims=True)
            else:
                kept.append(pod)
        if owner.kind == "Deployment" and pods and not (kept or wanted.taints):
            self._stalled.append(wanted.owner)
        self.pending += (pod for pod in kept if state.pod_node[pod] == PENDING)

        replicas, first = self._replicas[wanted.owner], owner.workload.first_ordinal
        missing: Iterable[NewPod] = missing_pods(state, creator, kept)
        if owner.kind == "StatefulSet":
            ordinals = set(range(first, first + replicas)).difference(state.pod_ordinal[kept].tolist())
            missing = (next_pod(state, creator, ordinal) for ordinal in sorted(ordinals))
        elif owner.kind == "Deployment":
            missing = (next_pod(state, creator) for _ in range(replicas - len(kept)))
        for new_pod in missing:
            template = _with_spread(self._mutate(new_pod, wanted), wanted.spread_key, owner.workload.selector)
            self.pending += create_pods(state, [replace(new_pod, template=template)])

    def _is_outdated(self, row: int, pod: int) -> bool:
        """Return True if the rollout of the workload in *row* has yet to replace *pod*."""
        state, workload = self._before, self._before.owners[row].workload
        if workload.kind == "Deployment":
            return not workload.paused and int(state.pod_owner[pod]) != self._creators[row]
        if workload.kind != "StatefulSet" or workload.update_strategy != "RollingUpdate":
            return False
        revision = state.template_of(pod).labels.get(REVISION_LABEL)
        updated = next_pod(state, row, int(state.pod_ordinal[pod])).template
        return revision is not None and revision != updated.labels.get(REVISION_LABEL)

    def _mutate(self, pod: NewPod, wanted: WantedReplicas) -> PodTemplate:
        """Return the template of *pod* as admission stores it, with the *wanted* tolerations."""
        template = self._admission.mutate(self.state, pod.template, pod.owner)
        tolerations = (Toleration(key, "Exists", "", "") for key in wanted.taints)
        return replace(template, tolerations=(*template.tolerations, *tolerations)) if wanted.taints else template

    def get_scaled(self, row: int) -> Workload:
        """Return the wanted workload in *row* with the number of replicas that it has in this trial."""
        return replace(self._before.owners[row].workload, replicas=self._replicas[row])

    def _find_bounds(self, row: int) -> tuple[int, int]:
        """Return maxSurge and maxUnavailable of the workload in *row*. Only the surge of a Deployment counts."""
        owner = self._before.owners[row]
        if owner.kind != "Deployment" or not (replicas := self._replicas.get(row, owner.replicas)):
            return 0, 0
        return find_rollout_bounds(owner.workload, replicas, self._model)

    def _must_surge(self, row: int) -> bool:
        surge, unavailable = self._find_bounds(row)
        return surge > 0 and not unavailable

    def _create_surge_pod(self, wanted: WantedReplicas) -> int:
        new_pod = next_pod(self.state, self._creators[wanted.owner])
        template = self._mutate(new_pod, wanted)
        template = replace(template, labels={**template.labels, HASH_LABEL: "next"})
        return create_pods(self.state, [replace(new_pod, template=template)])[0]

    def _find_quota_limits(self) -> RequiredQuotas:
        state = self.state
        if not state.cluster.quotas:
            return {}
        # A stalled rollout needs its first new pod beside the old ones, which may be larger.
        first_pods = [(self._before, self._creators[row], 1) for row in self._stalled if self._must_surge(row)]
        surges = {
            row: (state, self._creators[row], self._find_bounds(row)[0])
            for row, owner in enumerate(state.owners)
            if owner.parent == NO_OWNER and not owner.deleted
        }
        exceeded = find_quota_limits([*first_pods, *(surges[row] for row in self._replicas)])
        # The new pods must not use up what the rollouts of their neighbours need.
        namespaces = {namespace_in(key) for key in exceeded}
        neighbours = (surge for row, surge in surges.items() if state.owners[row].namespace in namespaces)
        return find_quota_limits([*first_pods, *neighbours])


def _with_spread(template: PodTemplate, key: str, selector: LabelSelector | None) -> PodTemplate:
    """Return *template* with a hard spread over the label *key*, if any. A soft one needs a second domain as well."""
    if not key:
        return template
    rule = TopologySpreadConstraint(key, 1, "DoNotSchedule", selector, node_taints_policy="Honor")
    return replace(template, topology_spread_constraints=(*template.topology_spread_constraints, rule))
