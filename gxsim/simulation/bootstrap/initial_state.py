"""Build the state of a Cluster at time 0.

Pods from a snapshot keep their nodes, status and owners. Workloads from manifests get new pods, created by the
controllers' own rules and placed by the scheduler. These count as running and Ready since long before time 0. So do
the pods that replace a snapshot's departed pods, or that waited for them.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import groupby
from operator import is_

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import ScenarioError
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.node_name import bind_by_node_name, kubelet_rejection_reason
from gxsim.kube.controllers.admission.observed_admission import (
    ObservedDenial,
    ObservedDenials,
    find_observed_denial,
    learn_mutations,
)
from gxsim.kube.controllers.admission.pod_control import NewPod, report_if_rejected, try_create_pod
from gxsim.kube.controllers.common.deletion import DELETION_COST
from gxsim.kube.controllers.node.taint_eviction import is_overdue, no_execute_taints
from gxsim.kube.controllers.volume.attach_detach import VolumeHolders
from gxsim.kube.controllers.volume.ephemeral_claims import delete_ownerless_claims, missing_ephemeral_claims
from gxsim.kube.controllers.volume.immediate_claims import bind_immediately
from gxsim.kube.controllers.volume.volume_binder import has_class
from gxsim.kube.controllers.workloads.daemon_set import ensure_daemon_tolerations
from gxsim.kube.controllers.workloads.missing_pods import missing_pods, next_pod
from gxsim.kube.controllers.workloads.replica_set import is_active
from gxsim.kube.scheduler.decision import Decision
from gxsim.kube.scheduler.framework import Framework
from gxsim.kube.scheduler.observed_failures import record_observed_rejection
from gxsim.kube.scheduler.volumes import PodVolumes, bind_volumes, provision
from gxsim.kube.state import (
    NO_OWNER,
    ORIGIN_PLACEMENT,
    ORIGIN_SCHEDULER,
    ORIGIN_SNAPSHOT,
    PENDING,
    PHASE_RUNNING,
    ClusterState,
)
from gxsim.kube.state.columns import LONG_AGO_S, ReadyPod
from gxsim.kube.state.control_plane import BrokenComponents
from gxsim.kube.state.inferred_owners import TERMINAL_PHASES, pinned_node
from gxsim.kube.state.provided_volumes import notes_on_copies
from gxsim.kube.state.records import SCHEDULER
from gxsim.kube.state.rng_keys import set_draw_keys
from gxsim.kube.state.templates import extended_resources
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.files.problems import raise_if_any_left_out
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import ADMITTING_KINDS, CONFIGURING_KINDS, PLACING_KINDS, Cluster
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.job import COMPLETION_INDEX
from gxsim.model.k8s.pod import Pod, PodTemplate
from gxsim.model.spec.placement import Placement
from gxsim.simulation.bootstrap.durations import restore_run_times, restore_startup_times
from gxsim.simulation.bootstrap.local_images import LocalImageCheck
from gxsim.simulation.bootstrap.owners import OwnerResolver
from gxsim.simulation.bootstrap.snapshot import (
    STUCK_AFTER_S,
    VolumeRestorer,
    container_start_s,
    has_awaited_volume,
    has_no_status,
    is_plain_running,
    mark_failing_revision,
    note_assumed_drivers,
    note_assumed_readiness,
    note_assumed_topology,
    restore_broken_components,
    restore_job_status,
    restore_nodes,
    restore_pod,
    to_simulation_time_s,
    unstick_volume_waiters,
)
from gxsim.util.gc_tuning import collector_paused
from gxsim.util.rng import object_key
from gxsim.util.units import counted


@collector_paused()
def initialize_state(
    state: ClusterState,
    framework: Framework,
    placement: Placement | None = None,
    *,
    schedules: bool = True,
    draw_keys: Mapping[str, Sequence[int]] | None = None,
) -> None:
    """Create owners and pods: snapshot pods as they are, and others where *placement* or the scheduler puts them.

    Pods that admission rejects are missing, and pods that fit nowhere stay Pending. Events say why. Assumptions about a
    snapshot go to ``state.notes``. If *schedules* is False, stop once all pods are created. *draw_keys* are a Case's
    random-stream keys. Raise ScenarioError if the placement names an unknown pod or node.
    """
    builder = InitialStateBuilder(state, framework, placement or Placement())
    builder.create()
    set_draw_keys(state, draw_keys or {})
    if schedules:
        builder.finish()


def has_same_initial_state(state: ClusterState, cluster: Cluster) -> bool:
    """Return True if *cluster* would give the same initial state as *state*, with identical workload objects."""
    current = state.cluster
    # compared below, as far as they matter
    compared = ("notes", "applied_kinds", "shown_namespaces", "later_manifests")
    return (
        replace(cluster, **{name: getattr(current, name) for name in compared}) == current
        and all(map(is_, cluster.workloads, current.workloads, strict=True))
        and cluster.configurations == current.configurations
        and not (cluster.applied_kinds ^ current.applied_kinds) & (PLACING_KINDS | ADMITTING_KINDS | CONFIGURING_KINDS)
        and cluster.namespaces_with_known_pods == current.namespaces_with_known_pods
        and not any(workload.added for later in cluster.later_manifests.values() for workload in later.workloads)
        and extended_resources(cluster) == extended_resources(current)
    )


class InitialStateBuilder:
    """Builds one initial state: call ``create``, then ``finish``."""

    def __init__(self, state: ClusterState, framework: Framework, placement: Placement):
        self.state, self.framework = state, framework
        self.admission = Admission(state, binds_named=True)
        self.placement = placement
        self.placed_nodes = _resolve_placement(state, placement)
        self.restored: set[int] = set()  # rows of the pods that run, or ran, where the input says
        self.new_node_pods: set[int] = set()  # rows of the pods that running DaemonSets create for added nodes
        self.replacing: set[int] = set()  # rows of the owners that were waiting for departed pods to leave
        self.has_free_volumes = any(not volume.claim for volume in state.cluster.volumes)
        self.volumes = VolumeRestorer(state)
        self.namespaces_with_pods = state.cluster.namespaces_with_known_pods
        self.pods_by_owner: dict[int, list[int]] = defaultdict(list)  # rows of the input's pods
        self.templates: dict[int, list[PodTemplate]] = defaultdict(list)  # the distinct templates of each owner's pods

    def create(self) -> None:
        """Create the owners, pods and PVCs. The order of the steps matters."""
        restore_nodes(self.state)
        delete_ownerless_claims(self.state)
        owners = OwnerResolver(self.state, LONG_AGO_S)
        self.replacing = owners.replacing
        restore_startup_times(self.state, owners.pod_owners)
        restore_run_times(self.state, owners.pod_owners)
        for is_plain, pods in groupby(zip(self.state.cluster.pods, owners.pod_owners, strict=True), self._is_plain):
            if is_plain:
                self._adopt_plain(pods)
            else:
                for pod, owner in pods:
                    self._adopt(pod, owner)
        restore_broken_components(self.state)
        self._create_ephemeral_pvcs()
        unstick_volume_waiters(self.state)
        for owner in range(len(self.state.owners)):
            restore_job_status(self.state, owner, self.pods_by_owner[owner])
            pods_by_row = {row: self.state.cluster.pods[row] for row in self.pods_by_owner[owner]}
            mark_failing_revision(self.state, owner, pods_by_row)
            self._learn_admission(owner)
            if self.state.owners[owner].kind == "Job":
                self._note_old_job(owner)
            else:
                self._create_missing_pods(owner)
        self._check_placement()
        bind_immediately(self.state)

    def finish(self) -> None:
        """Schedule and start the waiting pods, and record the assumptions."""
        with self.volumes.without_missing_volumes(range(len(self.state.cluster.pods), len(self.state.pod_names))):
            self._schedule()
        self._start_bound_pods()
        self._note_overdue()
        note_assumed_drivers(self.state)
        note_assumed_topology(self.state)
        note_assumed_readiness(self.state)
        self.state.notes.extend(notes_on_copies(self.state))

    def _note_overdue(self) -> None:
        """Add a note for each node whose taints should already have evicted pods. Those pods are assumed to stay."""
        state = self.state
        tainted = [node for node in range(len(state.nodes)) if no_execute_taints(state, node)]
        for node in tainted:
            pods = np.flatnonzero(state.pod_exists & (state.pod_node == node) & (state.pod_phase <= PHASE_RUNNING))
            count = sum(is_overdue(state, pod) for pod in pods.tolist())
            if count:
                reason = f"its taints should already have evicted {counted(count, 'pod')}; they are assumed to stay"
                state.notes.append(Note(category=ASSUMED, subject=f"Node {state.nodes[node].name}", reason=reason))

    # ---- pods of the input --------------------------------------------------------------------------------------

    def _is_plain(self, owned: tuple[Pod, int]) -> bool:
        """Return True if the (pod, owner row) pair is an ordinary running pod, as nearly all are."""
        pod, owner = owned
        has_new_volumes = pod.template.ephemeral_volumes or (pod.placed and self.has_free_volumes)
        is_bound = pod.node_name in self.state.node_index
        return owner != NO_OWNER and is_bound and is_plain_running(pod) and not has_new_volumes

    def _adopt_plain(self, pods: Iterable[tuple[Pod, int]]) -> None:
        """Add many ordinary running pods in one batch. This is the fast path of ``_adopt``."""
        state, names, ready = self.state, list[str](), list[ReadyPod]()
        for row, (pod, owner) in enumerate(pods, len(state.pod_names)):
            template, ordinal = self._template_and_ordinal(pod, owner)
            node = state.node_index[pod.node_name]
            if template.claims:
                self.volumes.restore(pod, node)
                self._provision(template, node)
            self.placed_nodes.pop((template.namespace, "Pod", pod.name), None)
            self.pods_by_owner[owner].append(row)
            self.restored.add(row)
            names.append(pod.name)
            ready.append(
                ReadyPod(
                    pod_template=state.template(template),
                    pod_owner=owner,
                    pod_ordinal=ordinal,
                    pod_node=node,
                    pod_draw_key=_draw_key(pod),
                    pod_created_s=to_simulation_time_s(state, pod.created_unix_s),
                    pod_started_s=container_start_s(state, pod),
                    pod_ready_since_s=to_simulation_time_s(state, pod.ready_since_unix_s),
                    pod_restarts=pod.restarts,
                    pod_origin=_origin(pod),
                )
            )
        state.create_ready(names, ready)

    def _template_and_ordinal(self, pod: Pod, owner: int) -> tuple[PodTemplate, int]:
        """Return the template and ordinal that *pod* gets in the state. A DaemonSet pod's ordinal is its node row."""
        state = self.state
        kind = state.owners[owner].kind if owner != NO_OWNER else ""
        ordinal, template = -1, pod.template
        if kind == "DaemonSet":
            ordinal = state.node_index.get(pod.node_name or pinned_node(pod), -1)
            template = ensure_daemon_tolerations(template)
        elif kind == "StatefulSet":
            ordinal = state.owners[owner].ordinal_of(pod.name)
        elif kind == "Job" and (index := template.annotations.get(COMPLETION_INDEX, "")).isdecimal():
            ordinal = int(index)
        node_name = state.owners[owner].template.node_name if owner != NO_OWNER else ""
        return self._intern_template(owner, replace(template, node_name=node_name) if node_name else template), ordinal

    def _adopt(self, pod: Pod, owner: int) -> None:
        """Add one pod from the input to the state, bound to its node if it has one."""
        state, namespace = self.state, pod.template.namespace
        template, ordinal = self._template_and_ordinal(pod, owner)
        if is_rejected := owner == NO_OWNER and self._is_rejected(pod):
            template = replace(template, node_name=pod.node_name)
        created_s = to_simulation_time_s(state, pod.created_unix_s)
        row = state.create(pod.name, template, now=created_s, owner=owner, ordinal=ordinal, draw_key=_draw_key(pod))
        self.pods_by_owner[owner].append(row)
        placed_nodes = self.placed_nodes.pop((namespace, "Pod", pod.name), [])
        if is_rejected:
            bind_by_node_name(state, row, state.node_index[pod.node_name])
        elif pod.node_name in state.node_index:
            # A bound pod proves that its PVCs exist.
            if template.ephemeral_volumes and pod.phase not in TERMINAL_PHASES:
                for pvc in missing_ephemeral_claims(state, row):
                    state.storage.put_claim(pvc)
                pod = replace(pod, template=pod.template.for_pod(pod.name))
            if pod.phase not in TERMINAL_PHASES and not has_no_status(pod):
                self.volumes.restore(pod, state.node_index[pod.node_name])
            self._bind(row, state.node_index[pod.node_name], _origin(pod))
            if not has_awaited_volume(state, pod):
                restore_pod(state, row, pod)
                self.restored.add(row)
        elif pod.phase in TERMINAL_PHASES:  # its node may be long gone
            restore_pod(state, row, pod)
        elif pod.node_name:
            problem = f"pod {pod.name} is bound to node {pod.node_name!r}, which is not in the input"
            raise ScenarioError(pod.source, problem)
        elif pod.terminating:  # kept by a finalizer
            state.terminate(row, 0.0)
        elif placed_nodes:
            self._bind(row, placed_nodes[0], ORIGIN_PLACEMENT)
        elif pod.nominated_node_name in state.node_index:  # it waits for its preemption victims to terminate
            self.framework.nominate(row, state.node_index[pod.nominated_node_name])

    def _is_rejected(self, pod: Pod) -> bool:
        """Return True if *pod* comes from a manifest and names a node whose kubelet would reject it."""
        is_new = pod.node_name in self.state.node_index and not pod.uid and has_no_status(pod)
        return is_new and bool(kubelet_rejection_reason(self.state, pod.template, self.state.node_index[pod.node_name]))

    def _create_ephemeral_pvcs(self) -> None:
        """Create the missing ephemeral PVCs of the input's unscheduled pods."""
        state = self.state
        for row, pod in enumerate(state.cluster.pods):
            if pod.template.ephemeral_volumes and not pod.node_name and is_active(state, row):
                self.admission.create_ephemeral_claims(state, row, LONG_AGO_S)
                if state.pod_node[row] != PENDING:
                    self._provision(state.template_of(row), int(state.pod_node[row]))

    def _intern_template(self, owner: int, template: PodTemplate) -> PodTemplate:
        """Return *template*, or an equivalent earlier one of the same ReplicaSet.

        The scheduler and PDBs evaluate each distinct template, so sharing saves time.
        """
        if owner == NO_OWNER or self.state.owners[owner].kind != "ReplicaSet":
            return template
        for other in self.templates[owner]:
            if other is template or _is_equivalent(other, template):
                return other
        self.templates[owner].append(template)
        return template

    def _learn_admission(self, owner: int) -> None:
        """Apply to new pods of *owner* the changes that admission made to its newest pod."""
        state = self.state
        live = [row for row in self.pods_by_owner[owner] if is_active(state, row) and state.pod_node[row] != PENDING]
        if live:
            pod = max(live, key=lambda row: (float(state.pod_created_s[row]), row))
            stored = state.template_of(pod)
            made = next_pod(state, owner, int(state.pod_ordinal[pod]), self.pods_by_owner[owner]).template
            learn_mutations(state, owner, made, stored)

    # ---- missing pods -------------------------------------------------------------------------------------------

    def _create_missing_pods(self, owner: int) -> None:
        """Create the pods that *owner* lacks, until a quota or the snapshot's cluster rejects one."""
        state, key = self.state, self._placement_key(owner)
        workload_nodes = self.placed_nodes.pop(key, [])
        for pod in missing_pods(state, owner, self.pods_by_owner[owner]):
            nodes = self.placed_nodes.pop((pod.template.namespace, "Pod", pod.name), workload_nodes)
            self._record_rejection(owner)
            is_later = find_observed_denial(state, owner) is None and self._is_created_in_run(owner)
            if is_later and not self._is_for_new_node(pod):
                report_if_rejected(state, pod, self.admission, LONG_AGO_S)
                if state.owners[owner].kind == "DaemonSet":
                    continue
                return
            row = try_create_pod(state, pod, self.admission, LONG_AGO_S)
            if row is None:
                return
            if self._is_for_new_node(pod) and (is_later or self.pods_by_owner[owner]):
                self.new_node_pods.add(row)
            if nodes and state.pod_node[row] == PENDING:
                self._bind(row, nodes.pop(0), ORIGIN_PLACEMENT)
            elif state.pod_node[row] in nodes:  # its template names that node, too
                nodes.remove(state.pod_node.item(row))
        if workload_nodes:
            self.placed_nodes[key] = workload_nodes

    def _placement_key(self, owner: int) -> tuple[str, str, str]:
        """Return the Placement key for all pods of *owner*. A ReplicaSet goes by the name of its Deployment."""
        controller = self.state.owners[owner]
        parent = self.state.owners[controller.parent] if controller.parent != NO_OWNER else controller
        return controller.namespace, "Deployment" if controller.kind == "ReplicaSet" else controller.kind, parent.name

    def _note_old_job(self, owner: int) -> None:
        """Record a rejection for a Job that started long ago and never created a pod."""
        began_s = to_simulation_time_s(self.state, self.state.owners[owner].workload.started_unix_s)
        if began_s < -STUCK_AFTER_S and not self.pods_by_owner[owner]:
            self._record_rejection(owner)

    def _is_created_in_run(self, owner: int) -> bool:
        """Return True if the next pod of *owner* is created during the run, because the snapshot lacks it.

        A manifest given with the snapshot counts as already rolled out. If the input lacks a namespace's pods, each
        controller has as many as its status counts.
        """
        if owner in self.replacing:
            return False
        controller = self.state.owners[owner]
        parents = [self.state.owners[controller.parent].workload] if controller.parent != NO_OWNER else []
        if any(workload.created_unix_s is None for workload in (controller.workload, *parents)):
            return False
        if controller.namespace in self.namespaces_with_pods:
            return True
        present = controller.workload.present_pods
        return present is not None and self._count_active(owner) >= present

    def _is_for_new_node(self, pod: NewPod) -> bool:
        """Return True if *pod* is a DaemonSet pod for a node added to the snapshot. Such nodes have no uid."""
        return self.state.owners[pod.owner].kind == "DaemonSet" and not self.state.nodes[pod.ordinal].uid

    def _count_active(self, owner: int) -> int:
        """Count the active pods of *owner*."""
        return int(np.count_nonzero(self.state.pod_active & (self.state.pod_owner == owner)))

    def _has_changed_recently(self, owner: int) -> bool:
        """Return True if *owner* or one of its pods changed so recently that the next pod may still come."""
        state, workload = self.state, self.state.owners[owner].workload
        pods = self.pods_by_owner[owner]
        created_s = to_simulation_time_s(state, workload.created_unix_s)
        times_s = [created_s, *state.pod_created_s[pods], *state.pod_ready_since_s[pods]]
        return owner in self.replacing or any(time_s > -STUCK_AFTER_S for time_s in times_s)

    def _record_rejection(self, owner: int) -> None:
        """Record that the cluster rejects the missing pods of *owner*, unless a quota in the input explains it."""
        state, controller = self.state, self.state.owners[owner]
        denial, present = controller.workload.refused, controller.workload.present_pods or 0
        if denial is None or self._count_active(owner) < present:
            return
        if not denial.problem and self._has_changed_recently(owner):
            return
        if state.cluster.applied_kinds & ADMITTING_KINDS:
            return  # the applied manifests may have removed the cause
        if denial.exceeded_quota in self.admission.quotas.get(controller.namespace, {}):
            return
        # If only the pod count is known, the running pods prove that their template is admitted.
        replaced = denial.exceeded_quota or not denial.problem
        unknown = f"the cluster created only {counted(present, 'pod')}; check the Events of the {controller.kind}"
        state.records.get_or_create(ObservedDenials).owners[owner] = ObservedDenial(
            namespace=controller.namespace,
            revision=controller.revision,
            denial=denial if denial.problem else Denial(problem=unknown),
            share=self.admission.charged_pods(state, owner, 0.0) if replaced else None,
        )

    # ---- scheduling ---------------------------------------------------------------------------------------------

    def _bind(self, pod: int, node: int, origin: int) -> None:
        """Bind *pod* to *node*. Its PVCs get matching static PVs, or volumes provisioned for that node.

        *origin* records what chose the node: the snapshot, a Placement or the scheduler.
        """
        if origin != ORIGIN_SNAPSHOT and self.has_free_volumes:
            bind_volumes(self.state, PodVolumes(matched=self.framework.volumes_for(pod, node).matched), node)
        self._provision(self.state.template_of(pod), node)
        self.state.bind(pod, node)
        self.state.details.pod_origin[pod] = origin

    def _provision(self, template: PodTemplate, node: int) -> None:
        """Provision a volume on *node* for each unbound PVC of *template* that has a StorageClass."""
        for key in template.claim_keys:
            pvc = self.state.storage.claims.get(key)
            if pvc is not None and not pvc.bound and has_class(self.state, pvc):
                provision(self.state, pvc, node)

    def _schedule(self) -> None:
        """Schedule the Pending pods by priority, then in order of creation.

        DaemonSet pods for new nodes go first, because they are created while the node joins. If the scheduler is down,
        the pods of the input stay Pending.
        """
        state = self.state
        pending = np.flatnonzero((state.pod_node == PENDING) & state.pod_active).tolist()
        pending.sort(key=lambda p: (p not in self.new_node_pods, -state.template_of(p).priority, p))
        pending = [pod for pod in pending if not state.template_of(pod).scheduling_gates]
        if SCHEDULER in state.records.read(BrokenComponents).stopped:
            pending = [pod for pod in pending if pod >= len(state.cluster.pods)]
        for was_unschedulable, group in groupby(pending, self._was_unschedulable):
            pods = list(group)
            runs = map(self._decide_unschedulable, pods) if was_unschedulable else self.framework.decide_batches(pods)
            for run in runs:
                self._bind_run(run)
        self._retry([pod for pod in pending if state.pod_node[pod] == PENDING and not self._was_unschedulable(pod)])

    def _retry(self, pods: list[int]) -> None:
        """Retry those of *pods* that may have been waiting for another pod, until no more of them fit.

        The scheduling queue does this when a pod is bound (EventsToRegister in kubernetes
        pkg/scheduler/framework/plugins, interpodaffinity and podtopologyspread).
        """
        state = self.state
        waiting = [pod for pod in pods if _may_wait_for_pods(state.template_of(pod))]
        while waiting:
            for _, siblings in groupby(waiting, lambda pod: (state.pod_template[pod], state.pod_owner[pod])):
                for pod in siblings:
                    self._bind_run([self.framework.decide(pod)])
                    if state.pod_node[pod] == PENDING:
                        break
            remaining = [pod for pod in waiting if state.pod_node[pod] == PENDING]
            waiting = remaining if len(remaining) < len(waiting) else []

    def _bind_run(self, run: list[Decision]) -> None:
        """Bind the pods of one batch of scheduler decisions. A batch of several pods has no PVCs."""
        if len(run) > 1:
            pods = [decision.pod for decision in run]
            self.state.bind_all(pods, [decision.node for decision in run])
            self.state.details.pod_origin[pods] = ORIGIN_SCHEDULER
        elif run[0].node != PENDING:
            self._bind(run[0].pod, run[0].node, ORIGIN_SCHEDULER)

    def _decide_unschedulable(self, pod: int) -> list[Decision]:
        """Keep *pod* off the snapshot's nodes, and return the scheduler's decision for it as a batch of one."""
        self._keep_unschedulable(pod)
        return [self.framework.decide(pod)]

    def _was_unschedulable(self, pod: int) -> bool:
        """Return True if the real scheduler has long reported *pod* as unschedulable, and so has retried it.

        That says nothing if the manifests given with the snapshot affect scheduling.
        """
        snapshot_pod = self.state.cluster.pods[pod] if pod < len(self.state.cluster.pods) else None
        since_s = 0.0
        if snapshot_pod and snapshot_pod.unschedulable:
            since_s = to_simulation_time_s(self.state, snapshot_pod.unschedulable_since_unix_s)
        return since_s < -STUCK_AFTER_S and not self.state.cluster.applied_kinds & PLACING_KINDS

    def _keep_unschedulable(self, pod: int) -> None:
        """Keep *pod* off the snapshot's nodes where it appears to fit, as the input lacks the real obstacle.

        Added nodes, which have no uid, were never tried by the real scheduler.
        """
        was_tried = np.array([bool(node.uid) for node in self.state.nodes], bool)
        rejecting = self.framework.explain(pod).feasible & was_tried
        if not rejecting.any() or self._was_blocked_by_departed_pods(pod, was_tried):
            return
        record_observed_rejection(self.state, pod, rejecting)
        message = self.state.cluster.pods[pod].unschedulable.rstrip(".")
        reason = (
            f"appears to fit, but the real scheduler rejects it; stays Pending until a pod leaves a node: {message}"
        )
        self.state.notes.append(Note(category=ASSUMED, subject=f"Pod {self.state.pod_key(pod)}", reason=reason))

    def _was_blocked_by_departed_pods(self, pod: int, nodes: NDArray[np.bool_]) -> bool:
        """Return True if the departed pods explain why *pod* fitted on none of the *nodes* in this mask."""
        if not self.state.cluster.departed_pods:
            return False
        before = self.state.copy()
        for departed in before.cluster.departed_pods:
            if departed.node_name in before.node_index and departed.phase not in TERMINAL_PHASES:
                row = before.create(departed.name, departed.template)
                before.bind(row, before.node_index[departed.node_name])
                before.terminate(row, 0.0)
        return not (Framework(before, self.framework.profile).feasible(pod) & nodes).any()

    def _start_bound_pods(self) -> None:
        """Mark the bound pods that are not from a snapshot as running and Ready since long ago.

        Skip pods of a failing revision, pods whose volume is attached to another node, and pods whose image is
        unavailable.
        """
        state, images = self.state, LocalImageCheck(self.state)
        holders = VolumeHolders(state, np.flatnonzero(state.pod_active & state.pod_running).tolist())
        for pod in range(len(state.pod_names)):
            if pod in self.restored or state.details.pod_stuck[pod]:
                continue
            if state.pod_node[pod] != PENDING and state.pod_phase[pod] <= PHASE_RUNNING and images.can_start(pod):
                if (holder := holders.take(pod)) is None:
                    state.start(pod, LONG_AGO_S)
                    state.mark_pod_ready(pod, LONG_AGO_S)
                    continue
                reason = f"cannot start: its ReadWriteOnce volume is attached to {state.nodes[holder].name}"
                subject = f"Pod {state.pod_key(pod)}"
                state.notes.append(Note(category=ASSUMED, subject=subject, reason=reason, first=True))
        images.note_assumptions()

    def _check_placement(self) -> None:
        """Raise ScenarioError if the placement lists a node for a pod that no workload creates.

        If the workload's manifest was left out as invalid, report that instead. A replaced workload may be gone.
        """
        replaced = {(replacement.namespace, replacement.old) for replacement in self.state.cluster.replacements}
        for index, placed in enumerate(self.placement.pods):
            if placed.key not in self.placed_nodes:
                continue
            namespace, kind, name = placed.key
            if (namespace, name) in replaced or (kind == "Pod" and (namespace, name.rpartition("-")[0]) in replaced):
                continue
            key, state = f"{namespace}/{name}", self.state
            subjects = (f"{kind} {key}", f"{kind} {name}" if namespace == "default" else "")
            raise_if_any_left_out(note for note in state.cluster.notes if note.subject in subjects)
            known = {owner.key for owner in state.owners if owner.kind == kind}
            known |= {state.pod_key(pod) for pod in range(len(state.pod_names) if kind == "Pod" else 0)}
            hint = "" if key in known else f"; {suggest_name(key, sorted(known))}"
            problem = f"{kind} {key} is not in the manifests or has fewer replicas{hint}"
            raise ScenarioError(f"pods[{index}]", problem)


def _draw_key(pod: Pod) -> int:
    """Return the stable key that identifies *pod* in random draws."""
    return object_key(pod.uid, "Pod", pod.template.namespace, pod.name)


def _origin(pod: Pod) -> int:
    """Return how *pod* from the input got its node: placed by gxsim's scheduler, or as in the snapshot."""
    return ORIGIN_SCHEDULER if pod.placed else ORIGIN_SNAPSHOT


def _is_equivalent(template: PodTemplate, other: PodTemplate) -> bool:
    """Return True if two pods of one owner behave the same, ignoring annotations such as those from node plugins."""
    return (
        template.labels == other.labels
        and template.containers == other.containers
        and template.init_containers == other.init_containers
        and template.requests == other.requests
        and template.tolerations == other.tolerations
        and template.persistent_claims == other.persistent_claims
        and template.ephemeral_volumes == other.ephemeral_volumes
        and template.node_selector == other.node_selector
        and template.node_affinity == other.node_affinity
        and template.priority == other.priority
        and template.annotations.get(DELETION_COST) == other.annotations.get(DELETION_COST)
    )


def _may_wait_for_pods(template: PodTemplate) -> bool:
    """Return True if binding another pod can make a pod of *template* schedulable."""
    has_hard_spread = any(
        spread.when_unsatisfiable == "DoNotSchedule" for spread in template.topology_spread_constraints
    )
    return bool(template.pod_affinity.required) or has_hard_spread


def _resolve_placement(state: ClusterState, placement: Placement) -> dict[tuple[str, str, str], list[int]]:
    """Return the node rows that *placement* assigns, keyed by (namespace, Pod or Deployment, name)."""
    return {
        placed.key: [state.node_index[node] for node in ((placed.node,) if placed.pod else placed.nodes)]
        for placed in placement.pods
    }
