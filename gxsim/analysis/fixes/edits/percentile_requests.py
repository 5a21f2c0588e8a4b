"""Resize pod requests to the 95th percentile of each workload's usage."""

from typing import NamedTuple

import numpy as np

from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import NodeDisruption, is_reschedulable
from gxsim.analysis.fit.placement.resource_measures import Amounts, RequestRewriter, ResourceMeasure
from gxsim.kube.demand.workloads import LoadedUsage
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import CPU, MEMORY, ClusterState, pod_workload_key
from gxsim.kube.state.usage import UsageCoverage
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.model import Model

P95 = "p95"


class Resized(NamedTuple):
    """A cluster ``state`` with p95 requests, the ``measure`` that gives them to new pods, and its number of Pending
    pods.
    """

    state: ClusterState
    measure: ResourceMeasure
    pending: int


def percentile_coverage(state: ClusterState, model: Model) -> UsageCoverage:
    """Count the active pods, and those whose 95th percentile of usage is known."""
    usage, pods = LoadedUsage(model.usage), np.flatnonzero(state.pod_active).tolist()
    return UsageCoverage(
        sum(usage.p95_for_workload(state, pod_workload_key(state, pod)) is not None for pod in pods), len(pods)
    )


def resize_to_p95(state: ClusterState, model: Model, profile: SchedulerProfile) -> Resized:
    """Return a copy of *state* in which pods request their p95 usage, where it is known.

    Pods stay on nodes that can still hold all of them. Pods on overcommitted nodes and Pending pods are rescheduled.
    """
    usage = LoadedUsage(model.usage)

    def requests(state: ClusterState, template: PodTemplate, workload: str) -> Amounts:
        entry = usage.p95_for_workload(state, workload)
        return {**template.requests, **({"cpu": entry.cpu_milli, "memory": entry.memory_bytes} if entry else {})}

    measure = ResourceMeasure(name=P95, amounts=requests, node_overhead=lambda _: {})
    trial = RequestRewriter(measure).state(state)
    overcommitted = np.flatnonzero((trial.requested > trial.allocatable)[:, [CPU, MEMORY]].any(axis=1))
    affected = np.flatnonzero(trial.pod_active & np.isin(trial.pod_node, overcommitted)).tolist()
    moving = [pod for pod in affected if is_reschedulable(trial, pod, (), NodeDisruption.DRAIN)]
    # Pods that are pinned to their node by a volume go first.
    moving.sort(key=lambda pod: is_reschedulable(trial, pod, [int(trial.pod_node[pod])], NodeDisruption.DRAIN))
    moving += trial.pending_pods()
    placed = FitChecker(trial, profile, NodeDisruption.DRAIN).reschedule((), moving)
    return Resized(placed.state, measure, len(placed.pending))
