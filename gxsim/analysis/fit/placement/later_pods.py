"""Find the pods that CronJobs and HPAs create later, and check that a node failure leaves capacity for them.

``find_peaks`` gives the most pods that each workload may ask for. During one failure, an HPA is bounded by its demand:
a scale-up counts missing pods as idle, so no failure raises what a constant CPU demand needs. ``maxReplicas`` is then
the bound only if the load varies or memory is above its target, because it would leave no failure to skip in a full
cluster.
"""

import math
from collections.abc import Iterator
from typing import NamedTuple

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.placement.job_fit import count_parallel_pods
from gxsim.analysis.fit.placement.scale_up import ScaleUp
from gxsim.kube.apiserver.cron import min_interval_s
from gxsim.kube.controllers.hpa.load import ConfiguredLoad, find_targets
from gxsim.kube.controllers.hpa.metrics import bound_replicas
from gxsim.kube.kubelet.pod_timing import PodLifecycles
from gxsim.kube.scheduler import trial_state
from gxsim.kube.state import NO_OWNER, ClusterState, Owner
from gxsim.loader.case import Case
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.hpa import HorizontalPodAutoscaler
from gxsim.model.spec.request_paths import DAY_S


class WorkloadPeak(NamedTuple):
    """The *workload* in the owner *row* has this many *pods* at the maximum of its *hpa*, or in a run of a CronJob."""

    row: int
    workload: Workload
    pods: int
    hpa: HorizontalPodAutoscaler | None = None


def find_peaks(state: ClusterState) -> list[WorkloadPeak]:
    """List the peak of each active CronJob, and of each workload that an HPA or KEDA can scale up."""
    peaks = []
    for row, hpa in find_autoscaled_workloads(state):
        if hpa.max_replicas > state.owners[row].replicas:
            peaks.append(WorkloadPeak(row, state.owners[row].workload, hpa.max_replicas, hpa))
    for row, owner in enumerate(state.owners):
        if _is_active_cron_job(owner) and (pods := count_parallel_pods(owner.workload)):
            peaks.append(WorkloadPeak(row, owner.workload, pods))
    return peaks


def find_autoscaled_workloads(state: ClusterState) -> Iterator[tuple[int, HorizontalPodAutoscaler]]:
    """Yield the owner row and HPA of each autoscaled workload, except those that stay at zero replicas.

    If the HPA targets an unknown kind, the largest workload owned by that target is used.
    """
    rows = dict[tuple[str, str, str] | None, int]()
    for row, owner in sorted(enumerate(state.owners), key=lambda entry: entry[1].replicas):
        if owner.parent == NO_OWNER and not owner.deleted and owner.kind in ("Deployment", "ReplicaSet", "StatefulSet"):
            rows |= dict.fromkeys((owner.workload.full_key, owner.workload.owner_key), row)
    for hpa in state.cluster.autoscalers:
        row = rows.get(hpa.target, NO_OWNER)
        if row != NO_OWNER and (state.owners[row].replicas or hpa.wakes_from_zero):
            yield row, hpa


def _is_active_cron_job(owner: Owner) -> bool:
    cron = owner.workload.cron
    return owner.kind == "CronJob" and not owner.deleted and cron is not None and not cron.suspend


class LaterPods:
    """The cluster *state* with all CronJobs running at once, and each HPA at the most replicas that it can ask for."""

    def __init__(self, state: ClusterState, case: Case):
        growth = ScaleUp(trial_state(state), case.profile)
        growth.add(_count_job_pods(state, case) | _count_scale_ups(state, case))
        self._checker = None if growth.unplaced else FitChecker(growth.state, case.profile)

    def all_pods_fit(self, nodes: Nodes) -> bool:
        """Return True if all pods fit without preemption after *nodes* fail. False is inconclusive."""
        return self._checker is not None and self._checker.fits_in_any_order(nodes)


def _count_scale_ups(state: ClusterState, case: Case) -> dict[int, int]:
    """Count the pods that HPAs can add, by owner row."""
    load, counts = ConfiguredLoad(case.model, case.began_unix_s), {}
    for hpa, row in find_targets(state):
        if row != NO_OWNER:
            owner = state.owners[row]
            counts[row] = bound_replicas(hpa, load.workload_load(state, hpa, row), owner.template) - owner.replicas
    return counts


def _count_job_pods(state: ClusterState, case: Case) -> dict[int, int]:
    """Count the pods that each CronJob can run at once, by owner row."""
    kubelet, counts = case.model.kubelet, {}
    timings = PodLifecycles(kubelet, case.model.pod_timings)
    for row, owner in enumerate(state.owners):
        workload, cron = owner.workload, owner.workload.cron
        if cron is None or not _is_active_cron_job(owner):
            continue
        jobs = 1
        if cron.concurrency_policy == "Allow":
            rounds = math.ceil((workload.completions or 1) / max(workload.parallelism, 1))
            duration_s = rounds * (kubelet.start_s + timings.job_run_s(state, row))
            jobs += int(min(duration_s, DAY_S) / min_interval_s(cron.schedule))  # A Job may never finish.
        counts[row] = jobs * workload.parallelism
    return counts
