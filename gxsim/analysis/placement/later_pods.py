"""Check that a node failure leaves capacity for the pods that CronJobs and HPAs may create while it lasts.

An HPA is bounded by its demand: a scale-up counts missing pods as idle, so no failure raises what a constant CPU demand
needs. ``maxReplicas`` is the bound only if the load varies or memory is above its target, because it would leave no
failure to skip in a full cluster.
"""

import math

from gxsim.analysis.placement.scale_up import ScaleUp
from gxsim.analysis.runs.parallel import Nodes
from gxsim.analysis.runs.reschedule_precheck import ReschedulePrecheck, reschedules_with_slack
from gxsim.kube.apiserver.cron import min_interval_s
from gxsim.kube.controllers.hpa.load import ConfiguredLoad, find_targets
from gxsim.kube.controllers.hpa.metrics import bound_replicas
from gxsim.kube.kubelet.pod_timing import PodLifecycles
from gxsim.kube.scheduler import trial_state
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.loader.case import Case
from gxsim.model.spec.request_paths import DAY_S


class LaterPods:
    """The cluster *state* with all CronJobs running at once, and each HPA at the most replicas that it can ask for."""

    def __init__(self, state: ClusterState, case: Case):
        growth = ScaleUp(trial_state(state), case.profile)
        growth.add(_count_job_pods(state, case) | _count_scale_ups(state, case))
        self._profile, self._state = case.profile, growth.state
        self._precheck = None if growth.unplaced else ReschedulePrecheck(self._state, case.profile)

    def all_pods_fit(self, nodes: Nodes) -> bool:
        """Return True if all pods fit without preemption after *nodes* fail. False is inconclusive."""
        if self._precheck is None:
            return False
        return self._precheck.all_pods_fit(nodes) or reschedules_with_slack(self._state, self._profile, nodes)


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
        if owner.kind != "CronJob" or owner.deleted or cron is None or cron.suspend:
            continue
        jobs = 1
        if cron.concurrency_policy == "Allow":
            rounds = math.ceil((workload.completions or 1) / max(workload.parallelism, 1))
            duration_s = rounds * (kubelet.start_s + timings.job_run_s(state, row))
            jobs += int(min(duration_s, DAY_S) / min_interval_s(cron.schedule))  # A Job may never finish.
        counts[row] = jobs * workload.parallelism
    return counts
