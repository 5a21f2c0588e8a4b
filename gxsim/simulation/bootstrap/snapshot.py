"""Restore the status of a snapshot's nodes, pods, volumes, Jobs, revisions and control plane into the state.

Time 0 is when the snapshot was taken. Whatever it shows as broken for long stays broken, because nothing in it says
what would repair it.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import cached_property

import numpy as np

from gxsim.kube.apiserver.pod_references import has_missing_reference
from gxsim.kube.controllers.common.bad_revisions import CRASHES_AFTER_S, FailingTemplates, TemplateFailure
from gxsim.kube.controllers.common.names import revision_name
from gxsim.kube.controllers.volume.attach_detach import AttachedVolumes
from gxsim.kube.controllers.workloads.job_counts import replaces_only_failed
from gxsim.kube.controllers.workloads.replica_set import is_active
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.kubelet.pod_timing import ObservedStartup, ObservedStartups
from gxsim.kube.scheduler.volumes import provision, provisioned_node_affinity, topology_keys
from gxsim.kube.state import (
    NO_OWNER,
    PENDING,
    PHASE_FAILED,
    PHASE_PENDING,
    PHASE_RUNNING,
    PHASE_SUCCEEDED,
    PHASES,
    READY,
    UNKNOWN,
    ClusterState,
    pod_top_owner,
)
from gxsim.kube.state.columns import LONG_AGO_S
from gxsim.kube.state.control_plane import Attachments, BrokenComponents, BrokenPod
from gxsim.kube.state.node_pools import PoolActivity
from gxsim.kube.state.records import APISERVER, CONTROLLERS, ETCD, SCHEDULER
from gxsim.kube.state.workloads import Jobs, JobStatus
from gxsim.loader.apply.settling import is_stuck_terminating
from gxsim.loader.control_plane.nodes import has_api_server_label
from gxsim.model.base.notes import ABOUT_ATTACHMENTS, ABOUT_SERVICES, ASSUMED, Gap, GapReason, Note
from gxsim.model.base.notes import UNKNOWN as NOT_KNOWN
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import CONFIGURING_KINDS, Claim, Volume, Workload
from gxsim.model.k8s.image_names import full_image_name
from gxsim.model.k8s.job import INDEX_FAILURES
from gxsim.model.k8s.node import ZONE_OUTAGE, Node, zone_of
from gxsim.model.k8s.pod import BACK_OFF, CONFIG_ERROR, PULL_ERRORS, REVISION_LABEL, STARTING, ClaimTemplate, Pod
from gxsim.model.k8s.status_reports import CLUSTER_OPERATOR, Trouble
from gxsim.model.k8s.volume_drivers import STATIC_PROVISIONER, UNKNOWN_DISKS, is_attachment_assumed, is_exclusive
from gxsim.util.units import human_duration

STUCK_AFTER_S = 300.0  # a pod that has not started or become Ready by then is stuck
PROBES_S = 30.0  # three probes at the default period
ATTACHED = "a zonal disk that attaches to one node at a time"
EXCLUSIVE_DISKS = {UNKNOWN_DISKS: ATTACHED, STATIC_PROVISIONER: "a local disk on the pod's node"}  # by provisioner
# A container that ran longer resets its back-off (hasExpired in client-go util/flowcontrol/backoff.go).
BACKOFF_RESET_S = 600.0
PROGRAMS = (APISERVER, ETCD, CONTROLLERS, SCHEDULER)  # the names of their containers
REPLACEMENT_AGE_S = 300.0  # a pod created this long after its StatefulSet is not the first of its ordinal
FIRST_STATUS_S = 2.0  # the kubelet first reports a pod, as not Ready, within this time


def restore_nodes(state: ClusterState) -> None:
    """Mark the nodes with an Unknown Ready condition as down, and restore taint times and cached images."""
    pulled = state.records.get_or_create(Images).pulled
    for row, node in enumerate(state.nodes):
        if state.node_ready[row] == UNKNOWN:
            state.fail(row)
            if ZONE_OUTAGE in node.annotations:  # so that no pool launches a node there
                state.records.get_or_create(PoolActivity).lost_zones[zone_of(node)] = 1
        pulled.update((row, full_image_name(name)) for image in node.images for name in image.names)
        for taint in node.taints:
            added_s = _time_s(state, taint.added_unix_s or _not_ready_since_unix_s(node, taint.key))
            if added_s is not None:
                state.taint_times_s[row, taint.key, taint.effect] = added_s


def _not_ready_since_unix_s(node: Node, key: str) -> float | None:
    """Return when *node* stopped being Ready if *key* is the not-ready or unreachable taint; else None."""
    is_lost = key in ("node.kubernetes.io/unreachable", "node.kubernetes.io/not-ready")
    return node.condition_since_unix_s if is_lost else None


def _time_s(state: ClusterState, unix_s: float | None) -> float | None:
    """Convert *unix_s* to simulation time, capped at 0. Return None if it or the snapshot time is unknown."""
    taken_s = state.cluster.taken_unix_s
    return None if unix_s is None or taken_s is None else min(0.0, unix_s - taken_s)


def is_plain_running(pod: Pod) -> bool:
    """Return True if *pod* is simply Running and Ready, so that restoring it needs no special handling."""
    is_special = pod.terminating or pod.static or pod.disrupted or pod.waiting == BACK_OFF
    return pod.ready and pod.phase == PHASES[PHASE_RUNNING] and not is_special


def container_start_s(state: ClusterState, pod: Pod) -> float:
    """Return the simulation time at which the containers of the running *pod* started."""
    return to_simulation_time_s(state, pod.started_unix_s or pod.start_s)


def restore_pod(state: ClusterState, row: int, pod: Pod) -> None:
    """Give the bound pod in *row* the status that *pod* has in the snapshot."""
    state.details.pod_static[row] = pod.static
    state.details.pod_disrupted[row] = pod.disrupted
    state.pod_restarts[row] = pod.restarts
    if pod.phase in (PHASES[PHASE_SUCCEEDED], PHASES[PHASE_FAILED]):
        state.finish(row, PHASES.index(pod.phase))
        state.details.pod_exited_s[row] = to_simulation_time_s(state, pod.exited_unix_s)
    elif has_no_status(pod):
        state.start(row, LONG_AGO_S)
        state.mark_pod_ready(row, LONG_AGO_S)
    elif pod.phase in (PHASES[PHASE_RUNNING], "Unknown"):  # until 1.22, the phase of pods on a failed node
        _restore_running(state, row, pod)
    else:
        usual_s = state.records.get_or_create(ObservedStartups).usual_s(pod_top_owner(state, row))
        state.details.pod_stuck[row] = _is_stuck(state, pod, usual_s)
    if pod.terminating:
        state.terminate(row, _time_s(state, pod.deleted_unix_s) or 0.0, pod.deletion_grace_s)
        is_on_ready_node = state.node_ready[state.pod_node[row]] == READY
        state.details.pod_stuck[row] = is_on_ready_node and is_stuck_terminating(pod, state.cluster.taken_unix_s)


def has_awaited_volume(state: ClusterState, pod: Pod) -> bool:
    """Return True if the bound *pod* only waited for a PVC that a departed pod has now released."""
    if pod.phase != PHASES[PHASE_PENDING] or pod.terminating or pod.waiting not in ("", *STARTING):
        return False
    pvcs = set(pod.template.claim_keys)
    return any(not pvcs.isdisjoint(departed.template.claim_keys) for departed in state.cluster.departed_pods)


class VolumeRestorer:
    """Creates the PVCs and PVs that the input lacks but its running pods prove to exist."""

    def __init__(self, state: ClusterState):
        self.state = state
        self.classes = {storage_class.name: storage_class for storage_class in state.cluster.storage_classes}

    def restore(self, pod: Pod, node: int) -> None:
        """Bind every PVC of *pod*, which runs on *node*, inventing missing objects and noting each assumption."""
        state, classes = self.state, self.classes
        for name in dict.fromkeys(pod.template.claims):
            key = f"{pod.template.namespace}/{name}"
            pvc = state.storage.claims.get(key) or self._assume_pvc(pod, name)
            if pvc.bound and pvc.volume in state.storage.volumes:
                continue
            volume = state.storage.volumes.get(self._volume_names.get(key, ""))
            is_lost = volume is None and pvc.bound and bool(pvc.uid) and self._has_all_volumes
            if volume is None and pvc.storage_class in classes and not is_lost:
                provision(state, pvc, node)
                storage_class = classes[pvc.storage_class]
                assumption = "reachable according to its StorageClass"
                if storage_class.missing or storage_class.assumed:
                    assumption = f"provisioned by {storage_class.provisioner}"
                if is_exclusive(pvc):
                    assumption = EXCLUSIVE_DISKS.get(storage_class.provisioner, assumption)
            elif volume is None:
                volume = Volume(
                    name=pvc.volume or f"pvc-{pvc.namespace}-{name}",
                    storage_class=pvc.storage_class or "",
                    size_bytes=pvc.size_bytes,
                    access_modes=pvc.access_modes,
                    claim=key,
                    phase="Bound",
                    csi_driver=UNKNOWN_DISKS,
                    node_affinity=provisioned_node_affinity(state, pvc, UNKNOWN_DISKS, node),
                )
                state.storage.put_volume(volume)
                assumption = ATTACHED if is_exclusive(pvc) else "reachable from every node"
            else:
                assumption = ""
                if key not in state.storage.claims and state.cluster.lacks("PersistentVolumeClaim", pvc.namespace):
                    state.notes.append(_missing_pvc_note(key))
            if volume is not None:
                state.storage.put_claim(replace(pvc, volume=volume.name, bound=True, lost=pvc.lost or is_lost))
            if assumption and not is_lost:
                kinds = ("PersistentVolumeClaim", "PersistentVolume")
                missing = state.cluster.missing_kinds(*kinds, namespace=pvc.namespace)
                subject, reason = f"PersistentVolume of {key}", f"assumed to be {assumption}"
                state.notes.append(Note(category=ASSUMED, subject=subject, reason=reason, missing=missing))

    @contextmanager
    def without_missing_volumes(self, pods: Iterable[int]) -> Iterator[None]:
        """Let *pods* be scheduled although the export lacks the PVs of their bound PVCs, and then restore those PVs."""
        state, waiting = self.state, list[int]()
        placeholders = dict[str, Volume]()
        for pod in pods if state.cluster.lacks("PersistentVolume") else ():
            for key in state.template_of(pod).claim_keys:
                pvc = state.storage.claims.get(key)
                if pvc and pvc.bound and pvc.volume not in state.storage.volumes:
                    placeholders[key] = Volume(
                        name=pvc.volume, storage_class="", size_bytes=pvc.size_bytes, claim=key, phase="Bound"
                    )
                    waiting.append(pod)
        for volume in placeholders.values():
            state.storage.put_volume(volume)
        yield
        for volume in placeholders.values():
            state.storage.delete_volume(volume.name)
        for pod in waiting:
            if (node := int(state.pod_node[pod])) != PENDING:
                self.restore(Pod(name=state.pod_names[pod], template=state.template_of(pod)), node)

    def _assume_pvc(self, pod: Pod, name: str) -> Claim:
        """Build the missing PVC *name* of the running *pod*, with the most likely StorageClass.

        That is the StatefulSet's class, else the default class, else the most common one, else any. The PVC is
        ReadWriteOnce unless pods on several nodes use it. If the snapshot lists the namespace's PVCs, this one is
        really missing for a replacement pod, unless a StatefulSet recreates it.
        """
        namespace, classes = pod.template.namespace, self.state.cluster.storage_classes
        templates = self._claim_templates.get(("StatefulSet", namespace, pod.owner.name if pod.owner else ""), ())
        likely = [
            *(claim.storage_class for claim in templates if claim.storage_class and f"{claim.name}-{pod.name}" == name),
            *(storage_class.name for storage_class in classes if storage_class.default),
            *(other for other, _ in self._pvc_count_by_class.most_common(1)),
            *(storage_class.name for storage_class in classes),
        ]
        metadata = {"namespace": namespace, "name": name}
        is_listed = bool(pod.uid) and self.state.cluster.has_exported("PersistentVolumeClaim", namespace)
        return Claim(
            missing=is_listed and all(f"{claim.name}-{pod.name}" != name for claim in templates),
            namespace=namespace,
            name=name,
            storage_class=likely[0] if likely else None,
            size_bytes=0,
            access_modes=("ReadWriteMany" if len(self._nodes_by_pvc[namespace, name]) > 1 else "ReadWriteOnce",),
            manifest={"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata},
        )

    @cached_property
    def _has_all_volumes(self) -> bool:
        """True if the snapshot lists the PVs of most bound PVCs. A PVC without its PV is then Lost."""
        cluster = self.state.cluster
        named = {claim.volume for claim in cluster.claims if claim.bound and claim.uid}
        shown = named & {volume.name for volume in cluster.volumes}
        return cluster.has_exported("PersistentVolume") and 2 * len(shown) > len(named)

    @cached_property
    def _volume_names(self) -> dict[str, str]:
        """The name of the first PV that references each PVC key. PVs created later are bound at once."""
        return {volume.claim: volume.name for volume in reversed(self.state.storage.volumes.values())}

    @cached_property
    def _claim_templates(self) -> dict[tuple[str, str, str], tuple[ClaimTemplate, ...]]:
        return {workload.full_key: workload.claim_templates for workload in self.state.cluster.workloads}

    @cached_property
    def _pvc_count_by_class(self) -> Counter[str]:
        live = (claim for claim in self.state.cluster.claims if claim.uid or claim.bound)
        return Counter(claim.storage_class for claim in live if claim.storage_class)

    @cached_property
    def _nodes_by_pvc(self) -> dict[tuple[str, str], set[str]]:
        nodes = defaultdict[tuple[str, str], set[str]](set)
        for pod in self.state.cluster.pods:
            for name in pod.template.claims if pod.node_name else ():
                nodes[pod.template.namespace, name].add(pod.node_name)
        return nodes


def _missing_pvc_note(key: str) -> Note:
    """Build the note for the PVC *key*, which is not in the input although its PV is."""
    reason, missing = "assumed to be bound to the PVs that reference them", ("PersistentVolumeClaim",)
    return Note(category=ASSUMED, subject=f"PersistentVolumeClaim {key}", reason=reason, missing=missing)


def unstick_volume_waiters(state: ClusterState) -> None:
    """Unmark stuck pods that only wait for a volume attached to another node. They start once it is detached."""
    waiting = np.flatnonzero(state.pod_active & ~state.pod_running & (state.pod_node != PENDING)).tolist()
    stuck = [pod for pod in waiting if state.details.pod_stuck[pod]]
    volumes, nodes = AttachedVolumes(Attachments()), defaultdict[str, set[int]](set)
    for pod in np.flatnonzero(state.pod_running & state.pod_exists).tolist() if stuck else ():
        for name in volumes.attachable_volumes(state, state.template_of(pod)):
            nodes[name].add(int(state.pod_node[pod]))
    for pod in stuck:
        needed = volumes.attachable_volumes(state, state.template_of(pod))
        exclusive = [name for name in needed if volumes.is_exclusive(state, name)]
        elsewhere = any(nodes[name] - {int(state.pod_node[pod])} for name in exclusive)
        if elsewhere and state.cluster.pods[pod].waiting in ("", *STARTING):
            state.details.pod_stuck[pod] = False


def note_assumed_drivers(state: ClusterState) -> None:
    """Add a note for each CSI driver that is only assumed to attach volumes, if its volumes can change nodes."""
    unknown = {
        volume.csi_driver
        for volume in state.storage.volumes.values()
        if volume.claim and _is_mobile(state, volume) and is_attachment_assumed(volume, state.cluster.csi_drivers)
    }
    reason, missing = "assumed to attach each volume to one node", state.cluster.missing_kinds("CSIDriver")
    for name in sorted(unknown):
        note = Note(
            category=ASSUMED, subject=f"CSIDriver {name}", reason=reason, about=ABOUT_ATTACHMENTS, missing=missing
        )
        state.notes.append(note)


def note_assumed_topology(state: ClusterState) -> None:
    """Add a note for each StorageClass whose new volumes have an unknown topology."""
    classes = {known.name: known for known in state.cluster.storage_classes if not known.assumed}
    unknown = set()
    for pvc in state.storage.claims.values() if state.nodes else ():
        volume, storage_class = state.storage.volumes.get(pvc.volume), classes.get(pvc.storage_class or "")
        if volume is None or volume.spec or storage_class is None or storage_class.name in unknown:
            continue  # nothing was provisioned for it, or its class needs no further note
        if topology_keys(state, pvc, storage_class.provisioner, state.nodes[:1]) == [None]:
            unknown.add(storage_class.name)
    reason, missing = "assumed to be reachable within their zone", state.cluster.missing_kinds("CSINode")
    for name in sorted(unknown):
        subject = f"new volumes of StorageClass {name}"
        state.notes.append(Note(category=ASSUMED, subject=subject, reason=reason, missing=missing))


def note_assumed_readiness(state: ClusterState) -> None:
    """Add a note for each recently started pod whose future readiness is only assumed."""
    failing = state.records.get_or_create(FailingTemplates).owners
    for row, pod in enumerate(state.cluster.pods):
        runs_s = -float(state.pod_started_s[row])
        if not state.pod_running[row] or runs_s > STUCK_AFTER_S or state.pod_owner[row] in failing:
            continue
        if pod.ready and _has_crashed_recently(state, pod):
            reason = f"assumed to stay Ready despite {pod.restarts} restarts"
        elif pod.ready or state.node_ready[state.pod_node[row]] != READY:
            continue
        else:
            will = "stay unready" if state.details.pod_stuck[row] else "become Ready"
            reason = f"not Ready {human_duration(round(runs_s))} after starting; assumed to {will}"
        subject = f"Pod {state.pod_key(row)}"
        state.notes.append(Note(category=ASSUMED, subject=subject, reason=reason, about=ABOUT_SERVICES))


def _is_mobile(state: ClusterState, volume: Volume) -> bool:
    """Return True if more than one node can use *volume*."""
    affinity = volume.node_affinity
    return affinity is None or len(state.node_lookup.selected(affinity)) > 1


def restore_job_status(state: ClusterState, row: int, pods: Sequence[int]) -> None:
    """Restore the status of the Job or CronJob in owner *row*. *pods* are the rows of its pods."""
    owner, workload, jobs = state.owners[row], state.owners[row].workload, state.records.get_or_create(Jobs)
    if owner.kind == "CronJob" and workload.last_schedule_unix_s is not None:
        jobs.scheduled_unix_s[row] = workload.last_schedule_unix_s
    elif owner.kind == "Job":
        jobs.statuses[row] = _job_status(state, workload, pods)


def _job_status(state: ClusterState, job: Workload, pods: Sequence[int]) -> JobStatus:
    """Build the status of *job*. Finished *pods*, and those that fail by deletion, are already counted in it."""
    progress, counts_terminating = job.job_progress, not replaces_only_failed(job)
    failures_s = [float(state.details.pod_exited_s[pod]) for pod in pods if state.pod_phase[pod] == PHASE_FAILED]
    ended = {pod for pod in pods if state.pod_phase[pod] > PHASE_RUNNING}
    terminating = {pod for pod in pods if counts_terminating and state.pod_terminating[pod]}
    index_failures = {}
    active = {int(state.pod_ordinal[pod]): state.cluster.pods[pod] for pod in pods if is_active(state, pod)}
    for index, active_pod in active.items():
        if (count := active_pod.template.annotations.get(INDEX_FAILURES, "")).isdecimal():
            index_failures[index] = (int(count), 0)
    return JobStatus(
        counted=ended | terminating,
        started_s=_time_s(state, job.started_unix_s),
        succeeded=job.succeeded,
        failed=job.failed,
        failures=job.failed,
        last_failure_s=max(failures_s, default=-math.inf),
        suspended=job.suspend and job.created_unix_s is not None,
        completed_indexes=_collect_indexes(progress.completed_indexes, job.completions),
        failed_indexes=_collect_indexes(progress.failed_indexes, job.completions),
        index_failures=index_failures,
        end=progress.end,
        ended_s=to_simulation_time_s(state, job.finished_unix_s) if job.finished else None,
        complete=job.finished and progress.end is not None and progress.end.succeeded,
    )


def _collect_indexes(intervals: Iterable[range], completions: int | None) -> set[int]:
    """Return the indexes in *intervals* that exist in a Job with this number of *completions*."""
    return {*range(interval.start, min(interval.stop, completions or 0)) for interval in intervals}


def to_simulation_time_s(state: ClusterState, unix_s: float | None) -> float:
    """Convert *unix_s* to simulation time, or return ``LONG_AGO_S`` if it is unknown."""
    time_s = _time_s(state, unix_s)
    return LONG_AGO_S if time_s is None else time_s


def has_no_status(pod: Pod) -> bool:
    """Return True if *pod* is a hand-written manifest without status. With a node, it counts as running."""
    has_times = pod.created_unix_s is not None or pod.start_s is not None
    return pod.phase == PHASES[PHASE_PENDING] and not has_times and not pod.placed


def is_crash_looping(state: ClusterState, pod: Pod) -> bool:
    """Return True if *pod* is crash-looping, whether it is in CrashLoopBackOff or running at the moment.

    A running pod counts if it is not Ready and its next exit would be backed off.
    """
    return pod.waiting == BACK_OFF or (not pod.ready and _has_crashed_recently(state, pod))


def _has_crashed_recently(state: ClusterState, pod: Pod) -> bool:
    """Return True if *pod* has restarted more than once and its back-off has not been reset."""
    runs_s = -to_simulation_time_s(state, pod.started_unix_s or pod.exited_unix_s)
    return pod.restarts > 1 and max(runs_s, pod.last_run_s or 0.0) < BACKOFF_RESET_S


def _is_stuck(state: ClusterState, pod: Pod, usual_s: float) -> bool:
    """Return True if a bound, Pending pod will stay so: its image or configuration fails, or it has waited too long.

    *usual_s* is the start-up time of the other pods of its workload.
    """
    if pod.placed and pod.template.unconfigured:  # left by a simulated rollout, so the missing object is known
        return has_missing_reference(state.cluster, pod.template)
    began_s = to_simulation_time_s(state, pod.start_s or pod.created_unix_s)
    if pod.waiting == CONFIG_ERROR and state.cluster.applied_kinds & CONFIGURING_KINDS:
        return False
    return pod.waiting not in ("", *STARTING) or began_s < -STUCK_AFTER_S - usual_s or is_crash_looping(state, pod)


def _restore_running(state: ClusterState, row: int, pod: Pod) -> None:
    """Restore a running or crash-looping pod. One that has been unready for unusually long stays unready."""
    state.start(row, container_start_s(state, pod))
    if is_crash_looping(state, pod):
        exited_s = _time_s(state, pod.exited_unix_s)
        state.crash(row)
        state.count_exits(row, pod.restarts + 1, 0.0 if exited_s is None else exited_s)
        state.set_crash_loop(row, CRASHES_AFTER_S)
        state.details.pod_stuck[row] = True  # it exits before it serves
    elif pod.ready:
        state.mark_pod_ready(row, to_simulation_time_s(state, pod.ready_since_unix_s))
    elif state.node_ready[state.pod_node[row]] == READY:
        is_overdue = _unready_s(state, row, pod) > _readiness_deadline_s(state, row)
        state.details.pod_stuck[row] = is_overdue or bool(pod.template.why_never_ready)
        state.pod_answering[row] = False


def _unready_s(state: ClusterState, row: int, pod: Pod) -> float:
    """Return how long the running *pod* has been unready, across restarts, since its node last became Ready."""
    runs_s = -float(state.pod_started_s[row])
    if not pod.restarts or pod.ready_since_unix_s is None:
        return runs_s
    back_s = to_simulation_time_s(state, state.nodes[state.pod_node[row]].condition_since_unix_s)
    return max(runs_s, -max(to_simulation_time_s(state, pod.ready_since_unix_s), back_s))


def _readiness_deadline_s(state: ClusterState, row: int) -> float:
    """Return how long the pod in *row* may take to become Ready: its workload's usual time plus a margin."""
    startups = state.records.get_or_create(ObservedStartups).by_owner
    usual_s = startups.get(pod_top_owner(state, row), ObservedStartup()).shown_s
    return STUCK_AFTER_S if usual_s is None else usual_s + min(STUCK_AFTER_S, usual_s + PROBES_S)


def restore_broken_components(state: ClusterState) -> None:
    """Record the ``BrokenComponents`` of *state*, whose pods must have their status from the snapshot."""
    hosts = {row for row, node in enumerate(state.nodes) if has_api_server_label(node)}
    broken, working = defaultdict[str, dict[int, BrokenPod]](dict), set[str]()
    for row, pod, program in _list_static_programs(state):
        node = int(state.pod_node[row])
        if program != ETCD:
            hosts.add(node)
        if _is_broken(state, row, pod, program):
            broken[program][node] = BrokenPod(row, BACK_OFF if is_crash_looping(state, pod) else pod.waiting)
        elif pod.ready:
            working.add(program)
    hosts_up = {node for node in hosts if not state.node_down[node]}
    stopped = {name for name, pods in broken.items() if name != ETCD and hosts_up <= pods.keys()}
    for report in state.cluster.status_reports:
        # Its operator is unavailable if no node runs it (StaticPodsAvailable in openshift/library-go
        # pkg/operator/staticpod/controller/installer). A Ready pod is newer evidence.
        is_unavailable = report.kind == CLUSTER_OPERATOR and report.trouble is Trouble.DOWN
        if is_unavailable and report.name in (CONTROLLERS, SCHEDULER) and report.name not in working:
            stopped.add(report.name)
    if broken or stopped:
        state.records.store(BrokenComponents(dict(broken), frozenset(stopped)))


def _list_static_programs(state: ClusterState) -> Iterator[tuple[int, Pod, str]]:
    """Yield the row, the pod and the program of each control-plane container in a static pod."""
    for row in np.flatnonzero(state.pod_static & state.pod_active).tolist():
        pod = state.cluster.pods[row]
        yield from ((row, pod, container.name) for container in pod.template.containers if container.name in PROGRAMS)


def _is_broken(state: ClusterState, row: int, pod: Pod, program: str) -> bool:
    """Return True if *pod* stays unready, and not because of a sidecar such as OpenShift's cert-syncer."""
    culprit = pod.waiting_container or (pod.restarted_container if is_crash_looping(state, pod) else "")
    sidecars = {container.name for container in pod.template.containers} - {program}
    return bool(state.details.pod_stuck[row]) and culprit not in sidecars


def mark_failing_revision(state: ClusterState, row: int, pods: Mapping[int, Pod]) -> None:
    """Mark the current template of the owner in *row* as failing if none of its *pods* (by row) can run.

    Kubernetes cannot know this, but an operator does: a new pod has the same image and configuration. Otherwise a node
    failure would seem to complete a broken rollout. A new revision also counts as failing if none of its pods has
    become Ready, although one has had more time than earlier pods needed.
    """
    if all(map(is_plain_running, pods.values())) and not any(pod.waiting for pod in pods.values()):
        return
    owner = state.owners[row]
    live = {index: pod for index, pod in pods.items() if state.pod_phase[index] <= PHASE_RUNNING}
    labels = {index: pod.template.labels.get(REVISION_LABEL) for index, pod in live.items()}
    # A ReplicaSet has only one revision, and its pods have no revision label.
    current = {index: pod for index, pod in live.items() if not labels[index] or labels[index] == revision_name(owner)}
    if not current:
        return
    reasons = {BACK_OFF if is_crash_looping(state, pod) else pod.waiting for pod in current.values()}
    if state.cluster.applied_kinds & CONFIGURING_KINDS:
        reasons = {"" if reason == CONFIG_ERROR else reason for reason in reasons}
    if reasons and not reasons & {"", *STARTING}:
        crashes = reasons == {BACK_OFF} and all(pod.phase == PHASES[PHASE_RUNNING] for pod in current.values())
        symptom = "crash" if crashes else "cannot start"
        reason = f"all pods of the current revision {symptom} ({sorted(reasons)[0]}); new pods are assumed to fail too"
    elif state.details.pod_stuck[list(current)].any() and _was_never_ready(state, row, current):
        crashes, reason = False, "no pod of the current revision has become Ready; assumed to stay that way"
        state.details.pod_stuck[list(current)] = True
    else:
        _note_pull_failures(state, [row for row, pod in current.items() if pod.waiting in PULL_ERRORS])
        return
    ordinals = frozenset(int(state.pod_ordinal[index]) for index in current)
    state.records.get_or_create(FailingTemplates).owners[row] = TemplateFailure(
        revision=owner.revision,
        crashes=crashes,
        ordinals=ordinals if owner.kind == "StatefulSet" and len(current) < len(live) else None,
    )
    state.notes.append(Note(category=ASSUMED, subject=owner.subject, reason=reason))


def _was_never_ready(state: ClusterState, row: int, pods: Mapping[int, Pod]) -> bool:
    """Return True if nothing shows that the revision of *pods*, of the owner in *row*, has ever been Ready.

    At least one pod must be on a node. A Ready pod in a sibling ReplicaSet with the same pod spec, as after ``kubectl
    rollout restart``, counts as evidence that the revision works.
    """
    owner = state.owners[row]
    bound = [pod for index, pod in pods.items() if state.pod_node[index] != PENDING]
    if owner.kind == "Job" or not bound or any(_was_ready(pod) for pod in bound) or _has_worked(state, row, bound):
        return False
    spec = owner.template.manifest.get("spec")
    siblings = [
        index
        for index, other in enumerate(state.owners)
        if other.parent == owner.parent != NO_OWNER and other.template.manifest.get("spec") == spec
    ]
    return not np.any(state.pod_ready & np.isin(state.pod_owner, siblings))


def _has_worked(state: ClusterState, row: int, pods: Sequence[Pod]) -> bool:
    """Return True if the controller's status shows that *pods* replaced working pods of the same revision.

    A StatefulSet has a single revision both after a completed rolling update and when it is new, so pod age decides.
    """
    owner = state.owners[row]
    if owner.parent != NO_OWNER:
        parent = state.owners[owner.parent]
        return parent.workload.was_available and revision_name(parent) == revision_name(owner)
    workload, created_unix_s = owner.workload, owner.workload.created_unix_s
    has_one_revision = workload.current_revision == workload.update_revision != ""
    if owner.kind != "StatefulSet" or created_unix_s is None or not has_one_revision:
        return False
    replaced_from_unix_s = created_unix_s + REPLACEMENT_AGE_S
    return all(pod.created_unix_s is not None and pod.created_unix_s > replaced_from_unix_s for pod in pods)


def _was_ready(pod: Pod) -> bool:
    """Return True if *pod* is or may have been Ready. A pod that never was has a condition as old as itself."""
    if pod.ready or pod.start_s is None or pod.ready_since_unix_s is None:
        return True
    return pod.ready_since_unix_s > pod.start_s + FIRST_STATUS_S


def _note_pull_failures(state: ClusterState, pods: list[int]) -> None:
    """Record the gap that *pods* cannot pull an image which their siblings have.

    Either the registry no longer has the image, or only one node cannot reach it.
    """
    if pods:
        owner, pod = state.owners[pod_top_owner(state, pods[0])], state.pod_names[pods[0]]
        gap = Gap((ObjectRef(*owner.full_key),), GapReason.FAILED_PULL, pod)
        reason = f"whether new pods can pull the image, which {pod} cannot"
        state.notes.append(Note(category=NOT_KNOWN, subject=owner.subject, reason=reason, gap=gap))
