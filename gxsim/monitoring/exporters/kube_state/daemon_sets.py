"""DaemonSet metrics. The status follows updateDaemonSetStatus in kubernetes pkg/controller/daemon."""

from collections import defaultdict
from collections.abc import Iterator

import numpy as np

from gxsim.kube.controllers.admission.node_name import selects_node
from gxsim.kube.controllers.common.names import revision_name
from gxsim.kube.controllers.workloads.daemon_rollout import pod_revision_hash
from gxsim.kube.controllers.workloads.daemon_set import daemon_tolerations
from gxsim.model.k8s.pod import PodTemplate, is_tolerated
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import NEVER, Signal, all_of, combine
from gxsim.monitoring.exporters.kube_state.controllers import (
    GENERATION_METRICS,
    WorkloadHistory,
    WorkloadMetric,
    status_metric,
    workload_families,
    workload_histories,
)
from gxsim.monitoring.exporters.kube_state.families import any_of_many, negate, sum_counts, version_periods
from gxsim.monitoring.exporters.kube_state.nodes import node_taints
from gxsim.monitoring.exporters.kube_state.pod_status import PodHistory

COUNTS = (
    "desired_number_scheduled",
    "current_number_scheduled",
    "number_misscheduled",
    "number_ready",
    "number_available",
    "number_unavailable",
    "updated_number_scheduled",
)


def _should_run(run: MonitoredRun, template: PodTemplate, node: int) -> Signal:
    """Return a signal that is 1 while a pod of *template* belongs on *node*.

    It does not belong on an unreachable node unless it tolerates the NoSchedule taint.
    """
    node_spec = run.state.nodes[node]
    if template.node_name not in ("", node_spec.name) or not selects_node(template, node_spec):
        return NEVER
    untainted = [
        negate(is_present)
        for taint, is_present in node_taints(run, node)
        if taint.effect != "PreferNoSchedule" and not is_tolerated(taint, daemon_tolerations(template))
    ]
    return all_of(run.column("node_exists", node), *untainted)


def _counts_per_node(daemon_set: WorkloadHistory) -> Iterator[tuple[Signal, ...]]:
    """Yield the contribution of each node to the status fields in ``COUNTS``, in that order."""
    run, on_node = daemon_set.run, defaultdict[int, list[PodHistory]](list)
    for pod in daemon_set.pods:
        on_node[int(run.state.pod_ordinal[pod.row])].append(pod)
    templates = [(owner.template, is_current) for owner, is_current in version_periods(daemon_set.versions)]
    is_updated = daemon_set.revision_signals(revision_name)
    for node in range(len(run.state.nodes)):
        pods = on_node[node]
        desired = any_of_many(
            all_of(is_current, _should_run(run, template, node)) for template, is_current in templates
        )
        has_pod = any_of_many(pod.exists for pod in pods)
        misscheduled = all_of(run.column("node_exists", node), negate(desired), has_pod)
        ready = all_of(desired, any_of_many(pod.ready for pod in pods))
        available = all_of(desired, any_of_many(map(daemon_set.is_available, pods)))
        old = any_of_many(
            all_of(pod.exists, negate(is_updated.get(pod_revision_hash(run.state, pod.row), NEVER))) for pod in pods
        )
        current, unavailable = all_of(desired, has_pod), combine(np.subtract, desired, available)
        yield desired, current, misscheduled, ready, available, unavailable, all_of(current, negate(old))


def _status_counts(run: MonitoredRun, row: int) -> dict[str, Signal]:
    """Return the status fields of the DaemonSet in owner *row*, by name."""
    per_node = list(_counts_per_node(run.cached(workload_histories)[row]))
    return {name: sum_counts(counts[position] for counts in per_node) for position, name in enumerate(COUNTS)}


def _status_count_metric(name: str) -> WorkloadMetric:
    return status_metric(lambda daemon_set: daemon_set.run.cached(_status_counts, daemon_set.row)[name])


FAMILIES = workload_families(
    "DaemonSet", {**GENERATION_METRICS, **{f"status_{name}": _status_count_metric(name) for name in COUNTS}}
)
