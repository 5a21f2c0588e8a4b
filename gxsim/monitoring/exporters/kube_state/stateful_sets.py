"""StatefulSet metrics. The status follows computeReplicaStatus in kubernetes pkg/controller/statefulset."""

from collections.abc import Iterator, Mapping
from operator import attrgetter

import numpy as np

from gxsim.kube.controllers.common.names import REVISION_LABEL
from gxsim.kube.controllers.workloads.stateful_set import revision_label
from gxsim.monitoring.base.exporter import ExposedSeries
from gxsim.monitoring.base.signals import NEVER, Signal, all_of, combine
from gxsim.monitoring.exporters.kube_state.controllers import (
    GENERATION_METRICS,
    WorkloadHistory,
    spec_metric,
    status_metric,
    workload_families,
)
from gxsim.monitoring.exporters.kube_state.families import any_of_many, negate, sum_counts


def _existing_replicas(stateful_set: WorkloadHistory) -> Signal:
    return stateful_set.count(attrgetter("exists"))


def _ready_replicas(stateful_set: WorkloadHistory) -> Signal:
    return stateful_set.count(attrgetter("ready"))


def _update_revisions(stateful_set: WorkloadHistory) -> dict[str, Signal]:
    """Map each revision to a signal that is 1 while it is ``updateRevision``."""
    return stateful_set.revision_signals(revision_label)


def _count_at_revision(stateful_set: WorkloadHistory, revisions: Mapping[str, Signal]) -> Signal:
    """Count the pods whose revision is the one currently active in *revisions*."""
    return stateful_set.count(
        lambda pod: all_of(pod.is_not_terminating, revisions.get(_revision(pod.template.labels), NEVER))
    )


def _revision(labels: Mapping[str, str]) -> str:
    return labels.get(REVISION_LABEL, "")


def _updated_replicas(stateful_set: WorkloadHistory) -> Signal:
    return _count_at_revision(stateful_set, _update_revisions(stateful_set))


def _current_revisions(stateful_set: WorkloadHistory) -> dict[str, Signal]:
    """Map each revision to a signal that is 1 while it is ``currentRevision``.

    The update revision becomes current once all replicas have it and are Ready (completeRollingUpdate).
    """
    updates = _update_revisions(stateful_set)
    counts = (_existing_replicas(stateful_set), _ready_replicas(stateful_set), _updated_replicas(stateful_set))
    is_complete = all_of(*(combine(np.equal, stateful_set.replicas, count) for count in counts))
    first = stateful_set.owner.workload.current_revision or next(iter(updates), "")
    current = {name: all_of(is_update, is_complete).frozen_unless(is_complete) for name, is_update in updates.items()}
    return {**current, first: sum_counts([current.get(first, NEVER), negate(any_of_many(current.values()))])}


def _revision_series(stateful_set: WorkloadHistory, revisions: Mapping[str, Signal]) -> Iterator[ExposedSeries]:
    """Yield a series labeled with each of *revisions* while that revision is active."""
    return (
        stateful_set.object.series_while(stateful_set.status(is_active), revision=name)
        for name, is_active in revisions.items()
    )


FAMILIES = workload_families(
    "StatefulSet",
    {
        **GENERATION_METRICS,
        "replicas": spec_metric(attrgetter("replicas")),
        "status_current_revision": lambda workload: _revision_series(workload, _current_revisions(workload)),
        "status_replicas": status_metric(_existing_replicas),
        "status_replicas_available": status_metric(lambda workload: workload.count(workload.is_available)),
        "status_replicas_current": status_metric(
            lambda workload: _count_at_revision(workload, _current_revisions(workload))
        ),
        "status_replicas_ready": status_metric(_ready_replicas),
        "status_replicas_updated": status_metric(_updated_replicas),
        "status_update_revision": lambda workload: _revision_series(workload, _update_revisions(workload)),
    },
)
