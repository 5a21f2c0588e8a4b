"""Work out how late the timers of an input can fire, and therefore how long a failure must be simulated."""

import math
from collections import defaultdict
from collections.abc import Callable, Iterable
from dataclasses import fields

import numpy as np

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.kube.kubelet.pod_timing import PodLifecycles
from gxsim.model.k8s.control_plane import ControlPlane, Kubelet
from gxsim.model.k8s.pod import Probe
from gxsim.model.spec.dependencies import ALIVE, READY
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import Dependency, Vertex
from gxsim.simulation.dependencies.workloads import pod_workload_vertices
from gxsim.simulation.storage.recovery import simulated_recoveries_s
from gxsim.util.graph_search import strong_components
from gxsim.util.grouping import group_by

SETTLE_MARGIN_S = 1800.0  # margin beyond all timers; chosen


class ClusterTimers:
    """The delays in the cluster at *start*, beyond the defaults of the kubelet and the control plane.

    Attributes:
        toleration_s: The time after which every evictable pod has been evicted from a failed node.
        probes_s: The longest chain of probes that fail one after another.
        starts_s: The longest chain of pods that start one after another.
        min_start_s: The shortest possible startup time of each pod.
        settled_s: The time after which all consequences of one failure have happened.
    """

    def __init__(self, start: SimulationStart):
        state, model = start.state, start.case.model
        self._graph, self._recoveries_s = get_graph(state, model), simulated_recoveries_s(state, model)
        timings, workloads = PodLifecycles(model.kubelet, model.pod_timings), pod_workload_vertices(state, self._graph)
        self._timings = {pod: timings.for_pod(state, pod) for pod in np.flatnonzero(state.pod_active).tolist()}
        self._pods = group_by(self._timings, lambda pod: workloads[pod])
        self.min_start_s = {
            pod: sum(timing.ranges_s.get(name, [getattr(timing, name)])[0] for name in ("start_s", "ready_s"))
            for pod, timing in self._timings.items()
        }
        tolerations = (toleration for template in state.templates for toleration in template.tolerations)
        self.toleration_s = max((float(toleration.toleration_s or 0) for toleration in tolerations), default=0.0)
        self.probes_s = self._longest_chain_s(
            lambda vertex: max(map(self.probe_delay_s, self._graph.direct_dependencies(vertex)), default=0.0)
        )
        self.starts_s = (
            self._longest_chain_s(self._max_restart_s)
            + _excess_over_defaults_s(model.kubelet)
            + _excess_over_defaults_s(model.control_plane)
        )
        self.settled_s = SETTLE_MARGIN_S + self.toleration_s + self.probes_s + self.starts_s

    def probe_delay_s(self, dependency: Dependency) -> float:
        """Return the mean time that the target of *dependency* must be down before its source's probe fails.

        Return 0 if no probe checks the dependency.
        """
        if dependency.kind not in (READY, ALIVE):
            return 0.0
        timings = (self._timings[pod] for pod in self._pods[dependency.source])
        probes = [*(timing.readiness if dependency.kind == READY else timing.liveness) for timing in timings]
        probe_s = min(probe.period_s * (probe.failure_threshold - 0.5) for probe in probes or [Probe()])
        return float(round((dependency.older_than_s or 0.0) + probe_s))

    def _max_restart_s(self, workload: Vertex) -> float:
        """Return the longest time for the pods of *workload* to stop and serve again.

        The times of a StatefulSet's pods are summed, because they may restart one at a time.
        """
        recovery_s, times_s = self._recoveries_s.get((workload.namespace, workload.name), 0.0), [0.0]
        for timing in (self._timings[pod] for pod in self._pods[workload]):
            steps_s = [
                timing.pre_stop_s,
                timing.stop_s,
                timing.pull_s,
                timing.start_s,
                timing.ready_s,
                timing.min_ready_s,
                recovery_s,
            ]
            steps_s += ((max_s - min_s) / 2 for min_s, max_s in timing.ranges_s.values())
            steps_s += (
                probe.initial_delay_s + probe.period_s * probe.success_threshold
                for probe in (*timing.startup, *timing.readiness)
            )
            times_s.append(_finite_sum(steps_s))
        return sum(times_s) if workload.kind == "StatefulSet" else max(times_s)

    def _longest_chain_s(self, vertex_time_s: Callable[[Vertex], float]) -> float:
        """Return the largest sum of *vertex_time_s* along a dependency chain.

        Times add up only across dependencies that affect pod startup or probes.
        """
        graph, ends_s = self._graph, defaultdict[Vertex, float](float)
        dependencies = graph.direct_dependencies
        for cycle in strong_components(graph.vertices, lambda vertex: (edge.target for edge in dependencies(vertex))):
            waiting = {vertex: any(edge.affects_pods for edge in dependencies(vertex)) for vertex in cycle}
            before_s = [ends_s[edge.target] for vertex in cycle for edge in dependencies(vertex)]
            first_s = max([0.0, *before_s, *(vertex_time_s(vertex) for vertex in cycle if not waiting[vertex])])
            end_s = first_s + sum(vertex_time_s(vertex) for vertex in cycle if waiting[vertex])
            ends_s.update(dict.fromkeys(cycle, end_s))
        return max(ends_s.values(), default=0.0)


def _excess_over_defaults_s(parameters: Kubelet | ControlPlane) -> float:
    """Return the total by which the durations in *parameters* exceed their defaults.

    A Job's run time does not count.
    """
    durations = (field for field in fields(parameters) if field.name.endswith("_s") and field.name != "run_s")
    return _finite_sum(
        max(getattr(parameters, field.name) - field.default, 0.0)
        for field in durations
        if isinstance(field.default, float)
    )


def _finite_sum(times_s: Iterable[float]) -> float:
    return sum(filter(math.isfinite, times_s))
