"""Link the pods that a drain affects to their workloads and Services."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

import numpy as np

from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.drain.blockers import Obstacle
from gxsim.analysis.drain.outages import obstacle_verdict
from gxsim.kube.state import ClusterState, workload_of
from gxsim.kube.state.selection import selected


@dataclass(frozen=True, slots=True)
class AffectedPods:
    """What the tables of a plan do not say about its pods. All names are ``namespace/name``."""

    workloads: Mapping[str, str] = field(default_factory=dict)  # by pod
    endpoints: Mapping[str, tuple[str, ...]] = field(default_factory=dict)  # by Service: its ready pods at the start
    with_data_loss: frozenset[str] = frozenset()


def find_affected_pods(
    start: ClusterState, end: ClusterState, services: Iterable[str], obstacles: Sequence[Obstacle]
) -> AffectedPods:
    """Describe the pods of *obstacles* and *services* for a drain that leads from *start* to *end*."""
    pods, names = {obstacle.pod for obstacle in obstacles}, set(services)
    keys = map(end.pod_key, range(len(end.pod_names)) if pods else ())
    is_ready = start.pod_active & start.pod_ready
    return AffectedPods(
        workloads={key: workload_of(end, pod) for pod, key in enumerate(keys) if key in pods},
        endpoints={
            service.key: tuple(map(start.pod_key, np.flatnonzero(selected(start, service) & is_ready).tolist()))
            for service in start.cluster.services
            if service.key in names
        },
        with_data_loss=frozenset(
            obstacle.pod for obstacle in obstacles if obstacle_verdict(start, obstacle) is Verdict.DATA_LOSS
        ),
    )
