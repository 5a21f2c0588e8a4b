"""Decide which due CronJob runs would only repeat their previous run, so that they need no simulation.

A run is routine if the CronJob's last simulated Job went as planned, and its pod would fit and start on every node that
the scheduler could choose. ``FastForward`` adds the last condition: nothing else happens before it completes.
Before a CronJob's first Job, its Jobs in a run without faults can serve as the precedent.
"""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.disruption.pdb import pdbs_for_labels
from gxsim.kube.controllers.workloads.cron_job import DueRun
from gxsim.kube.controllers.workloads.job import BATCH_PERIOD_S
from gxsim.kube.kubelet.pod_network import find_network_daemon_sets
from gxsim.kube.kubelet.pod_timing import START_SPREAD_S
from gxsim.kube.state import MEMORY, NO_OWNER, Owner
from gxsim.kube.state.control_plane import FailingServices, NodeReservations
from gxsim.kube.state.selection import service_index
from gxsim.kube.state.workloads import Jobs
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.job import JobRules
from gxsim.model.k8s.pod import PodAffinity, PodTemplate
from gxsim.model.k8s.scheduler_profile import SchedulerProfile
from gxsim.model.spec.fault import Fault
from gxsim.simulation.dependencies.graph import Vertex
from gxsim.simulation.engine.components import Components

# Faults whose whole effect on a new pod shows in the state of the nodes.
NODE_ACTIONS = frozenset({"node-stop", "node-reboot", "node-cordon", "node-drain", "node-delete", "node-terminate"})
# Volumes that work alike on every node.
PLAIN_VOLUMES = frozenset({"name", "configMap", "secret", "projected", "downwardAPI", "emptyDir"})
SYNCS_S = 3 * BATCH_PERIOD_S  # Bounds what the Job controller and the kubelet's reports add to a pod's own time.
# Assumed: a Job this short that may retry this often outlasts the evictions of a rolling upgrade.
MAX_OMITTED_JOB_S, MIN_OMITTED_BACKOFF_LIMIT = 300.0, 3


def has_only_node_faults(faults: Iterable[Fault]) -> bool:
    """Return True if routine Jobs can be recognized under *faults*."""
    return all(fault.action in NODE_ACTIONS for fault in faults)


def can_survive_eviction(job: Workload) -> bool:
    """Return True if the Job or CronJob *job* simply retries a pod that it loses."""
    has_limits = job.active_deadline_s is not None or job.job_rules != JobRules()
    return not has_limits and job.backoff_limit >= MIN_OMITTED_BACKOFF_LIMIT


class _Precedent(NamedTuple):
    """A finished Job, and the time that it took. That is None if the next Job could go differently."""

    job: int
    took_s: float | None


class _PodGroup(NamedTuple):
    """The *largest* requests and the total memory of pods that start together, and one pod per set of node rules."""

    largest: NDArray[np.int64]
    memory_bytes: int
    samples: list[PodTemplate]


@dataclass(frozen=True, slots=True, eq=False)
class KnownPodGroups:
    """State record that caches the groups under one scheduler *profile*. All copies of the state fill the same one."""

    profile: SchedulerProfile | None = None
    by_templates: dict[tuple[PodTemplate, ...], _PodGroup] = field(default_factory=dict)


class RoutineJobs:
    """Predicts the CronJob runs of one simulation from their previous runs, or from what another *learned_s*."""

    def __init__(self, components: Components, learned_s: Mapping[int, float]):
        self._learned_s = learned_s
        self._components, self._state = components, components.state
        self._statuses = self._state.records.get_or_create(Jobs).statuses
        known = self._state.records.get_or_create(KnownPodGroups)
        if known.profile is not components.profile:
            known = KnownPodGroups(components.profile)
            self._state.records.store(known)
        self._groups = known.by_templates
        self._precedents: dict[int, _Precedent] = {}  # by CronJob row
        self._depends_on_other_pods: dict[int, bool] = {}  # by CronJob row
        self._is_plain = dict.fromkeys(learned_s, True)  # by CronJob row

    def predict(self, runs: Sequence[DueRun], quiet_s: float) -> dict[DueRun, float]:
        """Return how long each routine one of the simultaneous *runs* takes. Nothing else happens for *quiet_s*.

        The pods of *runs* affect each other's placement, so none is routine unless all fit and finish in that time.
        """
        durations_s = {run: took_s for run in runs if (took_s := self._find_duration_s(run)) is not None}
        if not durations_s or not self._can_start_pods():
            return {}
        timings = self._components.kubelets.timings
        for run in runs:
            took_s = durations_s.get(run) or timings.job_run_s(self._state, run.cron_job) + timings.parameters.start_s
            if took_s + SYNCS_S >= quiet_s or not self._has_plain_pod(run.cron_job):
                return {}
        templates = tuple([self._state.owners[run.cron_job].template for run in runs])
        return durations_s if self._do_all_fit(templates) else {}

    def can_omit(self, run: DueRun) -> bool:
        """Return True if the Jobs of the CronJob of *run* only take capacity for a moment, and survive an eviction."""
        workload, took_s = self._state.owners[run.cron_job].workload, self._find_duration_s(run)
        if took_s is None or took_s > MAX_OMITTED_JOB_S or not self._has_plain_pod(run.cron_job):
            return False
        return can_survive_eviction(workload) and not self._components.probes.is_followed(Vertex(*workload.full_key))

    def learn(self) -> dict[int, float]:
        """Return the duration of a Job for each CronJob row whose finished Jobs have all been routine."""
        durations_s, irregular = dict[int, float](), set[int]()
        for job, status in self._statuses.items():
            owner = self._state.owners[job]
            if owner.parent == NO_OWNER or owner.created_s <= 0 or status.ended_s is None:
                continue
            took_s = self._measure_s(job) if status.complete and self._has_plain_pod(owner.parent) else None
            if took_s is None:
                irregular.add(owner.parent)
            else:
                durations_s.setdefault(owner.parent, took_s)
        return {cron_job: took_s for cron_job, took_s in durations_s.items() if cron_job not in irregular}

    # ---- the previous run ---------------------------------------------------------------------------------------

    def _find_duration_s(self, run: DueRun) -> float | None:
        """Return how long the Job before *run* took, or None if *run* may differ from it."""
        job = run.previous_job
        if not run.is_certain:
            return None
        if job == NO_OWNER or self._state.owners[job].created_s <= 0:
            return self._learned_s.get(run.cron_job)
        if job not in self._statuses or not self._statuses[job].complete:
            return None
        known = self._precedents.get(run.cron_job)
        if known is None or known.job != job:
            known = self._precedents[run.cron_job] = _Precedent(job, self._measure_s(job))
        return known.took_s

    def _measure_s(self, job: int) -> float | None:
        """Return how long the completed *job* took. None if it was disturbed or its outcome was random."""
        state, components = self._state, self._components
        pods, ended_s = np.flatnonzero(state.pod_owner == job).tolist(), self._statuses[job].ended_s
        if len(pods) != 1 or ended_s is None or state.owners[job].created_s <= 0 or state.pod_restarts[pods[0]]:
            return None
        pod, took_s = pods[0], ended_s - state.owners[job].created_s
        timing = components.kubelets.timings.for_pod(state, pod)
        is_random = any(max_s - min_s > 2 * START_SPREAD_S for min_s, max_s in timing.ranges_s.values())
        if is_random or timing.pull_s or took_s > timing.start_s + timing.run_s + SYNCS_S:
            return None
        memory = components.memory.share_of(state, pod)
        if memory.rate_bytes_per_s or memory.used_bytes + memory.max_swing_bytes > memory.requested_bytes:
            return None
        cron_job = state.owners[job].parent
        if cron_job not in self._depends_on_other_pods:
            self._depends_on_other_pods[cron_job] = bool(components.framework.pods_per_node(pod))
        return None if self._depends_on_other_pods[cron_job] else took_s

    def _has_plain_pod(self, cron_job: int) -> bool:
        """Return True if each Job of *cron_job* has one pod, which only needs capacity and which nothing counts."""
        if cron_job not in self._is_plain:
            owner = self._state.owners[cron_job]
            is_single = owner.workload.parallelism == 1 and owner.workload.completions in (None, 1)
            self._is_plain[cron_job] = is_single and self._needs_only_capacity(owner) and not self._is_counted(owner)
        return self._is_plain[cron_job]

    def _needs_only_capacity(self, owner: Owner) -> bool:
        template = owner.template
        return not (
            template.claims
            or template.host_ports
            or template.node_name
            or template.topology_spread_constraints
            or template.pod_affinity != PodAffinity()
            or template.pod_anti_affinity != PodAffinity()
            or (template.manifest.get("spec") or {}).get("resourceClaims")
            or any(volume.keys() - PLAIN_VOLUMES for volume in template.volumes)
            or self._components.images.never_pulled(template)
        )

    def _is_counted(self, owner: Owner) -> bool:
        """Return True if a Service, a PDB or a ResourceQuota can count the pods of *owner*."""
        state = self._state
        row = state.template(owner.template)
        return bool(
            service_index(state).services_by_template[row]
            or pdbs_for_labels(state, owner.namespace, owner.template.labels)
            or self._components.admission.quotas.get(owner.namespace)
        )

    # ---- the cluster now ----------------------------------------------------------------------------------------

    def _can_start_pods(self) -> bool:
        """Return True if nothing that any new pod needs has failed, and no component follows each pod."""
        state, components = self._state, self._components
        images, reservations = components.images, state.records.read(NodeReservations)
        return not (
            components.node_pools.is_scaling(state)
            or components.storage.watched
            or reservations.nominated
            or reservations.assumed
            or components.memory.is_growing
            or components.probes.has_failures
            or state.degradations.open
            or state.records.read(FailingServices).names
            or math.inf in (images.registry_back_s, *images.hosts_back_s.values())
        )

    def _do_all_fit(self, templates: tuple[PodTemplate, ...]) -> bool:
        """Return True if a pod of each of *templates* fits and runs, wherever the scheduler puts the others."""
        if templates not in self._groups:
            self._groups[templates] = self._sum_up(templates)
        state, (largest, memory_bytes, samples) = self._state, self._groups[templates]
        free = (state.allocatable - state.requested).clip(min=0)
        slots = (free[:, largest > 0] // largest[largest > 0]).min(axis=1)  # No pod takes more than one.
        is_working = self._find_working_nodes(np.minimum(free[:, MEMORY], memory_bytes))
        masks = map(self._components.framework.eligible, samples)
        return all(slots[mask].sum() >= len(templates) and is_working[mask].all() for mask in masks)

    def _sum_up(self, templates: Sequence[PodTemplate]) -> _PodGroup:
        requests = np.array([self._state.request_vector(template) for template in templates])
        by_rules = {self._components.framework.eligibility_key(template): template for template in templates}
        return _PodGroup(requests.max(axis=0), int(requests[:, MEMORY].sum()), list(by_rules.values()))

    def _find_working_nodes(self, added_bytes: NDArray[np.int64]) -> NDArray[np.bool_]:
        """Return a mask of the nodes that start pods, and can spare *added_bytes* of memory without an eviction."""
        state, components = self._state, self._components
        is_working = (state.node_down == 0) & (state.node_kubelet_down == 0) & components.leases.online
        threshold_bytes = components.kubelets.parameters.memory_available_bytes
        is_working &= components.memory.steady_available_bytes - added_bytes > threshold_bytes
        if plugins := list(find_network_daemon_sets(state)):
            agents = state.pod_running & np.isin(state.pod_owner, plugins)
            is_working &= np.bincount(state.pod_node[agents], minlength=len(state.nodes)) > 0
        return is_working
