"""Bound the capacity that a node failure leaves for later CronJob pods, which preempt others if they find none."""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.displaced_pods import is_reschedulable, pods_on_nodes
from gxsim.analysis.runs.parallel import Nodes
from gxsim.kube.scheduler import Framework, SchedulerProfile
from gxsim.kube.state import ClusterState


class _JobPods(NamedTuple):
    """The *parallelism* pods of one Job, their *requests*, and how many of them fit on each of the *eligible* nodes."""

    parallelism: int
    requests: NDArray[np.int64]
    eligible: NDArray[np.bool_]
    slots: NDArray[np.int64]


class JobPreemptionScreen:
    """Cheap test that each CronJob's next Job, on its own, needs no preemption. Valid until the state changes."""

    def __init__(self, state: ClusterState, profile: SchedulerProfile):
        self._state, self._framework = state, Framework(state, profile)
        self._jobs = self._list_preempting_jobs()
        self._spare_slots = np.array([job.slots.sum() - job.parallelism for job in self._jobs], np.int64)
        self._lost_by_node: dict[int, NDArray[np.int64]] = {}
        self._taken_by_template: dict[int, NDArray[np.int64]] = {}

    def may_preempt(self, nodes: Nodes) -> bool:
        """Return True if a Job may find no free capacity after *nodes* fail and their pods are rescheduled."""
        return bool(self._jobs) and bool((sum(map(self._count_lost_slots, nodes)) > self._spare_slots).any())

    def _list_preempting_jobs(self) -> list[_JobPods]:
        """List the distinct Jobs that outrank a pod on a node that could hold them."""
        state = self._state
        bound = state.bound_pods()
        priorities = np.array([template.priority for template in state.templates], np.int64)
        lowest = np.full(len(state.nodes), np.inf)
        np.minimum.at(lowest, state.pod_node[bound], priorities[state.pod_template[bound]])
        free, jobs = (state.allocatable - state.requested).clip(min=0), {}
        for owner in state.owners:
            template, cron = owner.template, owner.workload.cron
            if owner.kind != "CronJob" or (cron and cron.suspend) or template.preemption_policy == "Never":
                continue
            if not (lowest < template.priority).any():
                continue
            requests = state.request_vector(template)
            eligible = self._framework.eligible(template) & (state.allocatable >= requests).all(axis=1)
            key = owner.workload.parallelism, requests.tobytes(), eligible.tobytes()
            if key not in jobs and (lowest[eligible] < template.priority).any():
                slots = (free[:, requests > 0] // requests[requests > 0]).min(axis=1) * eligible
                jobs[key] = _JobPods(owner.workload.parallelism, requests, eligible, slots)
        return list(jobs.values())

    def _count_lost_slots(self, node: int) -> NDArray[np.int64]:
        """Return for each Job the most slots that go with *node* or to its displaced pods."""
        if node not in self._lost_by_node:
            state, lost = self._state, np.array([job.slots[node] for job in self._jobs], np.int64)
            for pod in pods_on_nodes(state, (node,)):
                if is_reschedulable(state, pod, (node,)):
                    lost += self._count_taken_slots(int(state.pod_template[pod]))
            self._lost_by_node[node] = lost
        return self._lost_by_node[node]

    def _count_taken_slots(self, template: int) -> NDArray[np.int64]:
        """Return for each Job the most slots that one pod of *template* can take."""
        if template not in self._taken_by_template:
            requests = self._state.template_requests[template]
            eligible = self._framework.eligible(self._state.templates[template])
            taken = np.zeros(len(self._jobs), np.int64)
            for index, job in enumerate(self._jobs):
                if job.slots[eligible].any():
                    is_requested = job.requests > 0
                    taken[index] = np.ceil(requests[is_requested] / job.requests[is_requested]).max()
            self._taken_by_template[template] = taken
        return self._taken_by_template[template]
