"""Find the replacement pods that never start, because they wait for a dependency that stays down."""

from functools import cached_property
from typing import NamedTuple

from gxsim.simulation.dependencies.graph import SERVICE, Vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.simulation.reasons import ReasonCode
from gxsim.simulation.results.pod_reasons import PodReasons


class StartupWait(NamedTuple):
    """The *target* for which a pod waits, and the time at which that pod got its node."""

    target: Vertex
    bound_s: float


class StartupWaits:
    """The pods that still wait at the end of the run of *health*."""

    def __init__(self, health: Health):
        self._health = health

    def find(self, vertex: Vertex) -> StartupWait | None:
        """Return what keeps a pod of the Service or workload *vertex* from starting, if that is a dependency."""
        health = self._health
        if vertex.kind != SERVICE and vertex not in health.graph.workloads:
            return None
        for pod in health.intrinsic.pods(vertex):
            for dependency in health.graph.direct_dependencies(health.intrinsic.pod_workloads[pod]):
                if not dependency.blocks_startup or health.states.overall(dependency.target).states[-1] != FAILS:
                    continue
                reason = self._reasons.explain_pod(pod) if health.timeline.state.pod_exists[pod] else None
                if reason and reason.code is ReasonCode.STARTUP_DEPENDENCY_DOWN:
                    times_s, nodes = health.timeline.changes("pod_node").for_row(pod)
                    return StartupWait(dependency.target, float(times_s[nodes >= 0][0]))
        return None

    @cached_property
    def _reasons(self) -> PodReasons:
        return PodReasons(self._health.timeline, self._health)
