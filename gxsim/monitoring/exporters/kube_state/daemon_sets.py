"""DaemonSet metrics. The status follows updateDaemonSetStatus in kubernetes pkg/controller/daemon."""

from collections import defaultdict
from collections.abc import Iterator

import numpy as np

from gxsim.kube.controllers.admission.node_name import selects_node
from gxsim.kube.controllers.common.names import revision_name
from gxsim.kube.controllers.workloads.daemon_rollout import revision_of
from gxsim.kube.controllers.workloads.daemon_set import daemon_tolerations
from gxsim.model.k8s.pod import PodTemplate, is_tolerated
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import NEVER, Signal, all_of, combined
from gxsim.monitoring.exporters.kube_state.controllers import (
    GENERATIONS,
    Controller,
    OfController,
    controllers,
    families,
    status,
)
from gxsim.monitoring.exporters.kube_state.families import negated, one_of, periods, summed
from gxsim.monitoring.exporters.kube_state.nodes import taints_of
from gxsim.monitoring.exporters.kube_state.pod_status import PodStatus

COUNTS = (
    "desired_number_scheduled",
    "current_number_scheduled",
    "number_misscheduled",
    "number_ready",
    "number_available",
    "number_unavailable",
    "updated_number_scheduled",
)


def _should_run(run: Run, template: PodTemplate, node: int) -> Signal:
    """Return a signal that is 1 while a pod of *template* belongs on *node*.

    It does not belong on an unreachable node unless it tolerates the NoSchedule taint.
    """
    node_spec = run.state.nodes[node]
    if template.node_name not in ("", node_spec.name) or not selects_node(template, node_spec):
        return NEVER
    untainted = [
        negated(is_present)
        for taint, is_present in taints_of(run, node)
        if taint.effect != "PreferNoSchedule" and not is_tolerated(taint, daemon_tolerations(template))
    ]
    return all_of(run.column("node_exists", node), *untainted)


def _of_nodes(daemon_set: Controller) -> Iterator[tuple[Signal, ...]]:
    """Yield the contribution of each node to the status fields in ``COUNTS``, in that order."""
    run, on_node = daemon_set.run, defaultdict[int, list[PodStatus]](list)
    for pod in daemon_set.pods:
        on_node[int(run.state.pod_ordinal[pod.row])].append(pod)
    templates = [(owner.template, is_current) for owner, is_current in periods(daemon_set.versions)]
    is_updated = daemon_set.with_revision(revision_name)
    for node in range(len(run.state.nodes)):
        pods = on_node[node]
        desired = one_of(all_of(is_current, _should_run(run, template, node)) for template, is_current in templates)
        has_pod = one_of(pod.exists for pod in pods)
        misscheduled = all_of(run.column("node_exists", node), negated(desired), has_pod)
        ready = all_of(desired, one_of(pod.ready for pod in pods))
        available = all_of(desired, one_of(map(daemon_set.is_available, pods)))
        old = one_of(
            all_of(pod.exists, negated(is_updated.get(revision_of(run.state, pod.row), NEVER))) for pod in pods
        )
        current, unavailable = all_of(desired, has_pod), combined(np.subtract, desired, available)
        yield desired, current, misscheduled, ready, available, unavailable, all_of(current, negated(old))


def _counts(run: Run, row: int) -> dict[str, Signal]:
    """Return the status fields of the DaemonSet in owner *row*, by name."""
    per_node = list(_of_nodes(run.once(controllers)[row]))
    return {name: summed(counts[position] for counts in per_node) for position, name in enumerate(COUNTS)}


def _count(name: str) -> OfController:
    return status(lambda daemon_set: daemon_set.run.once(_counts, daemon_set.row)[name])


FAMILIES = families("DaemonSet", {**GENERATIONS, **{f"status_{name}": _count(name) for name in COUNTS}})
