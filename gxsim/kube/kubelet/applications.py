"""Application startup inside containers.

A running container does not serve requests until its application has started up. That delay is independent of the
kubelet, probes and the API server: without a readiness probe, a pod is Ready before it can respond.
"""

import heapq
import math
from dataclasses import dataclass, field

from gxsim.kube.controllers.common.informer import TOLERANCE_S, Log
from gxsim.kube.kubelet.pod_timing import Timings
from gxsim.kube.state import ClusterState


@dataclass(slots=True)
class StartingPods:
    """State record of the pods whose applications are starting up."""

    pods: Log = field(default_factory=Log)
    # Heap of (time it responds, pod, container start time).
    answers: list[tuple[float, int, float]] = field(default_factory=list)


class Applications:
    """Marks each pod as responding once its startup time has passed since its containers started."""

    def __init__(self, timings: Timings, starting: StartingPods):
        self.timings, self._pods, self._answers = timings, starting.pods, starting.answers

    def reconcile(self, state: ClusterState, now: float) -> bool:
        for pod in self._pods.news(state.touched):
            waits = state.pod_running[pod] and not state.pod_answering[pod] and not state.details.pod_stuck[pod]
            if waits and not math.isinf(ready_s := self.timings.of(state, pod).ready_s):
                started_s = float(state.pod_started_s[pod])
                heapq.heappush(self._answers, (started_s + ready_s, pod, started_s))
        changed = False
        while self._answers and self._answers[0][0] <= now + TOLERANCE_S:
            _, pod, started_s = heapq.heappop(self._answers)
            if state.pod_running[pod] and not state.pod_answering[pod] and state.pod_started_s[pod] == started_s:
                state.answer(pod)
                changed = True
        return changed

    def due(self, state: ClusterState, now: float) -> float:
        return self._answers[0][0] if self._answers else math.inf
