"""StatefulSet metrics. The status follows computeReplicaStatus in kubernetes pkg/controller/statefulset."""

from collections.abc import Iterator, Mapping
from operator import attrgetter

import numpy as np

from gxsim.kube.controllers.common.names import REVISION_LABEL
from gxsim.kube.controllers.workloads.stateful_set import revision_label
from gxsim.monitoring.base.exporter import Exposed
from gxsim.monitoring.base.signals import NEVER, Signal, all_of, combined
from gxsim.monitoring.exporters.kube_state.controllers import GENERATIONS, Controller, families, spec, status
from gxsim.monitoring.exporters.kube_state.families import negated, one_of, summed


def _present(stateful_set: Controller) -> Signal:
    return stateful_set.count(attrgetter("exists"))


def _ready(stateful_set: Controller) -> Signal:
    return stateful_set.count(attrgetter("ready"))


def _update_revisions(stateful_set: Controller) -> dict[str, Signal]:
    return stateful_set.with_revision(revision_label)


def _of_revisions(stateful_set: Controller, revisions: Mapping[str, Signal]) -> Signal:
    """Count the pods whose revision is the one currently active in *revisions*."""
    return stateful_set.count(lambda pod: all_of(pod.is_kept, revisions.get(_revision(pod.template.labels), NEVER)))


def _revision(labels: Mapping[str, str]) -> str:
    return labels.get(REVISION_LABEL, "")


def _updated(stateful_set: Controller) -> Signal:
    return _of_revisions(stateful_set, _update_revisions(stateful_set))


def _current_revisions(stateful_set: Controller) -> dict[str, Signal]:
    """Map each revision to a signal that is 1 while it is ``currentRevision``.

    The update revision becomes current once all replicas have it and are Ready (completeRollingUpdate).
    """
    updates = _update_revisions(stateful_set)
    counts = (_present(stateful_set), _ready(stateful_set), _updated(stateful_set))
    is_complete = all_of(*(combined(np.equal, stateful_set.replicas, count) for count in counts))
    first = stateful_set.owner.workload.current_revision or next(iter(updates), "")
    current = {name: all_of(is_update, is_complete).held(is_complete) for name, is_update in updates.items()}
    return {**current, first: summed([current.get(first, NEVER), negated(one_of(current.values()))])}


def _named(stateful_set: Controller, revisions: Mapping[str, Signal]) -> Iterator[Exposed]:
    """Yield a series labeled with each of *revisions* while that revision is active."""
    return (
        stateful_set.object.while_so(stateful_set.status(is_active), revision=name)
        for name, is_active in revisions.items()
    )


FAMILIES = families(
    "StatefulSet",
    {
        **GENERATIONS,
        "replicas": spec(attrgetter("replicas")),
        "status_current_revision": lambda workload: _named(workload, _current_revisions(workload)),
        "status_replicas": status(_present),
        "status_replicas_available": status(lambda workload: workload.count(workload.is_available)),
        "status_replicas_current": status(lambda workload: _of_revisions(workload, _current_revisions(workload))),
        "status_replicas_ready": status(_ready),
        "status_replicas_updated": status(_updated),
        "status_update_revision": lambda workload: _named(workload, _update_revisions(workload)),
    },
)
