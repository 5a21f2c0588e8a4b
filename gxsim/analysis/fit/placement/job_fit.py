"""Count the pods of a Job that can run at the same time. Run times are unknown, so none is assumed to finish."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

import numpy as np

from gxsim.analysis.fit.placement.new_node import GetsNode, NewNodePredictor
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.kube.controllers.admission.admission import Admission, AdmissionError
from gxsim.kube.controllers.volume.ephemeral_claims import create_trial_pod
from gxsim.kube.scheduler import Framework, SchedulerProfile, trial_state
from gxsim.kube.state import PENDING, ClusterState, Owner, pod_top_owners
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.job import GANG_FIELDS, GANG_KEYS, KUEUE_LABEL
from gxsim.simulation.reasons import Reason
from gxsim.util.units import counted
lazy from gxsim.analysis.fit.outcomes import pending_reason

MAX_PODS_FOR_NEW_NODES = 1000  # for more, it is unknown whether node pools add enough nodes


@dataclass(frozen=True, slots=True, kw_only=True)
class JobFit:
    """Of the ``wanted`` pods of ``job``, ``running`` can run at once. ``why`` says what keeps out the next one.

    ``alone`` is the number that run without the other Jobs that start with it. If ``may_get_nodes``, an autoscaler
    whose limits are unknown may add nodes for the rest. No pod starts unless ``minimum`` of them fit.
    """

    job: Workload
    wanted: int
    running: int
    alone: int
    minimum: int = 1
    why: Reason | str = ""
    may_get_nodes: bool = False

    @property
    def fits(self) -> bool:
        return self.running >= self.wanted

    @property
    def is_rejected(self) -> bool:
        """True if admission rejects its first pod. The scheduler's objections are Reasons."""
        return not self.running and isinstance(self.why, str)

    @property
    def is_blocked_gang(self) -> bool:
        """True if some pods fit, but fewer than their gang needs."""
        return 0 < self.running < self.minimum

    @property
    def is_queued(self) -> bool:
        """True if Kueue decides when the Job starts. It suspends each new Job that has a queue."""
        return KUEUE_LABEL in self.job.labels and (self.job.suspend or self.job.started_unix_s is None)

    @property
    def cannot_start(self) -> bool:
        """True if not even one pod runs, whatever the other Jobs do."""
        return self.alone < self.minimum and not self.may_get_nodes


def count_parallel_pods(job: Workload) -> int:
    """Return how many pods a Job, or a run of a CronJob, wants at the same time."""
    if job.finished:
        return 0
    return job.parallelism if job.completions is None else max(0, min(job.parallelism, job.completions - job.succeeded))


def count_minimum_pods(job: Workload, cluster: Cluster) -> int:
    """Return how many pods of *job* must fit before any starts. A gang with an unknown minimum needs them all."""
    template, wanted = job.template, count_parallel_pods(job)
    metadata = {**template.labels, **template.annotations}
    names = {metadata[key] for key in GANG_KEYS if key in metadata}
    groups = (group for group in cluster.pod_groups if group.namespace == job.namespace and group.name in names)
    minimum = next((group.min_member for group in groups), job.gang_minimum)
    if minimum is None:
        spec = template.manifest.get("spec") or {}
        minimum = wanted if names or any(map(spec.get, GANG_FIELDS)) else 1
    return max(1, min(minimum, wanted))  # a larger group also has the pods of other Jobs


def fit_jobs(state: ClusterState, owners: Sequence[int], profile: SchedulerProfile) -> Iterator[JobFit]:
    """Yield the fit of each Job or CronJob in the owner rows *owners*. *state* is not modified.

    Jobs start together and compete in the given order. CronJobs and suspended Jobs are each tried by themselves.
    """
    shared, is_contended = trial_state(state), False
    for owner in owners:
        job = state.owners[owner].workload
        if job.cron or job.suspend:
            yield _start_pods(trial_state(state), owner, profile)
            continue
        fit = _start_pods(shared, owner, profile)
        if is_contended and not fit.fits:
            fit = replace(fit, alone=_start_pods(trial_state(state), owner, profile).running)
        is_contended = True
        yield fit


def find_blocked_hooks(state: ClusterState, profile: SchedulerProfile) -> Iterator[JobFit]:
    """Yield the hook Jobs that cannot start, each tried by itself. No PVCs or node labels are assumed for them."""
    for job in () if has_assumed_nodes(state.cluster) else state.cluster.hook_jobs:
        if all(key in state.storage.claims for key in job.template.persistent_claim_keys):
            fit = fit_hook(state, job, profile)
            if fit.cannot_start:
                yield fit


def fit_hook(state: ClusterState, job: Workload, profile: SchedulerProfile) -> JobFit:
    """Return the fit of the hook *job*, tried by itself. *state* is not modified."""
    trial = trial_state(state)
    return _start_pods(trial, trial.add_owner(build_hook_owner(job)), profile)


def build_hook_owner(job: Workload) -> Owner:
    """Build the Owner of the hook *job*, which no ClusterState has."""
    return Owner(kind=job.kind, namespace=job.namespace, name=job.name, workload=job, template=job.template, replicas=0)


def _start_pods(state: ClusterState, owner: int, profile: SchedulerProfile) -> JobFit:
    """Create and bind the missing pods of the Job in row *owner*, changing *state*."""
    job, template = state.owners[owner].workload, state.owners[owner].template
    wanted, running = count_parallel_pods(job), 0
    for pod in np.flatnonzero(state.pod_active & (pod_top_owners(state) == owner)).tolist():
        if state.pod_node[pod] == PENDING or job.cron:
            state.delete(pod)
        else:
            running += 1
    framework, admission = Framework(state, profile), Admission(state)
    waiting: list[int] = []
    why: Reason | str = ""
    while running + len(waiting) < wanted and len(waiting) < MAX_PODS_FOR_NEW_NODES:
        name = f"{job.name}-{running + len(waiting)}"
        try:
            admission.check_pod(state, name, template, now=0.0, owner=owner)
        except AdmissionError as rejection:
            why = why or rejection.denial.problem
            break
        pod = create_trial_pod(state, name, admission.mutate(state, template, owner), owner=owner)
        if not waiting and not (why := _schedule(state, framework, pod)):
            running += 1
        else:
            waiting.append(pod)
            if not state.cluster.node_pools:
                break
    predictor = NewNodePredictor(state, profile)
    outcomes = [predictor.predict(pod).gets_node for pod in waiting]
    running += outcomes.count(GetsNode.YES)
    may_get_nodes = GetsNode.UNKNOWN in outcomes or outcomes.count(GetsNode.YES) == MAX_PODS_FOR_NEW_NODES
    minimum = count_minimum_pods(job, state.cluster)
    return JobFit(
        job=job, wanted=wanted, running=running, alone=running, minimum=minimum, why=why, may_get_nodes=may_get_nodes
    )


def _schedule(state: ClusterState, framework: Framework, pod: int) -> Reason | str:
    """Bind *pod*, preempting others if necessary. Return why it stays Pending, or ""."""
    decision = framework.decide(pod)
    if nomination := framework.preempt(pod, decision):
        for victim in nomination.victims:
            state.delete(victim)
        decision = framework.decide(pod)
    if decision.scheduled:
        framework.bind(pod, decision.node)
    return pending_reason(decision) or ""


def describe_job_fit(fit: JobFit) -> str:
    """Say how many pods run at once, as in "only 4 of 6 pods run at once"."""
    verb = "would fit" if fit.is_queued or fit.job.suspend else "fit"
    if fit.fits:
        text = f"all {fit.wanted} pods {verb} at once" if fit.wanted > 1 else "its pod would fit"
    elif fit.is_rejected:
        text = "admission rejects its pods"
    elif not fit.running:
        text = "no pod would fit" if verb == "would fit" else "no pod fits"
    else:
        text = f"only {fit.running} of {fit.wanted} pods {verb} at once"
        text += ", so the gang cannot start" if fit.is_blocked_gang else ""
    if fit.may_get_nodes:
        text += " unless nodes are added"
    return f"{text}; Kueue's admission is not simulated" if fit.is_queued else text


def describe_job_fix(fit: JobFit) -> str:
    """Say how to make a Job fit. Lower parallelism alone would not start a gang."""
    if fit.is_rejected:
        return f"Make admission accept the pods of {fit.job.key} ({fit.why})"
    if not fit.running:
        return f"Lower the requests of {fit.job.key}, or add capacity"
    if fit.is_blocked_gang:
        return f"Add capacity for {counted(fit.minimum - fit.running, 'more pod')} of {fit.job.key}, or shrink its gang"
    return f"Lower the parallelism of {fit.job.key} to {fit.running}, or add capacity"
