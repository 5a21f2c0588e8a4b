"""Estimate the crash back-off of a caller whose liveness probe may check a failed backend.

Manifests do not show what a probe checks, so this applies to inferred dependencies. The kubelet simulates the restarts
for a dependency that a Model declares as ``alive``.
"""

import re
from collections.abc import Iterable, Mapping

from gxsim.kube.demand.containers import find_main_container
from gxsim.kube.kubelet.pod_timing import PodLifecycles
from gxsim.kube.kubelet.probes import crash_backoff_s
from gxsim.kube.kubelet.slow_starts import LIVENESS, READINESS, find_probe_endpoint
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.control_plane import Kubelet
from gxsim.model.k8s.pod import PodTemplate, Probe
from gxsim.model.spec.dependencies import ANSWER
from gxsim.simulation.dependencies.graph import INFERRED, SERVICE, Vertex
from gxsim.simulation.dependencies.health import Health, HealthInterval
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.util.nested_fields import list_at

# Assumed to check only the process, as /livez and /actuator/health/liveness do. /health and /healthz may check more.
LIVENESS_PATH = re.compile(r"(?:^|[/_-])(?:livez?|liveness|alive)$", re.IGNORECASE)


class CrashBackoffs:
    """The CrashLoopBackOff that the outages in *health* from *from_s* on may leave behind in their callers.

    *assumed* replaces these outages with one period for each Service that is down.
    """

    def __init__(self, health: Health, from_s: float, assumed: Mapping[Vertex, HealthInterval] | None = None):
        self._health, self._from_s, self._state = health, from_s, health.timeline.state
        self._assumed = assumed
        self._timings = PodLifecycles(health.model.kubelet, health.model.pod_timings)
        self._by_workload: dict[Vertex, float] = {}

    def find_delay_s(self, vertex: Vertex) -> float:
        """Return the longest time for which *vertex* may stay down after the backends that it may need are back."""
        graph = self._health.graph
        workloads = [needed for needed in graph.serving_closure(vertex) if needed in graph.workloads]
        for workload in workloads:
            if workload not in self._by_workload:
                self._by_workload[workload] = self._find_workload_delay_s(workload)
        return max((self._by_workload[workload] for workload in workloads), default=0.0)

    def _find_workload_delay_s(self, workload: Vertex) -> float:
        health, delay_s = self._health, 0.0
        for edge in health.graph.direct_dependencies(workload):
            if edge.origin != INFERRED or edge.kind != ANSWER or edge.target.kind != SERVICE:
                continue
            for down in self._list_intervals(edge.target):
                if down.state == FAILS and down.to_s < health.timeline.horizon_s:
                    is_running = health.timeline.at("pod_running", down.to_s) > 0
                    pods = [pod for pod in health.intrinsic.pods(workload) if is_running[pod]]
                    # The first pod that is Ready again ends the outage.
                    delay_s = max(delay_s, min((self._find_pod_delay_s(pod, down) for pod in pods), default=0.0))
        return delay_s

    def _list_intervals(self, service: Vertex) -> Iterable[HealthInterval]:
        if self._assumed is None:
            return self._health.intervals(service, self._from_s)
        return [self._assumed[service]] if service in self._assumed else []

    def _find_pod_delay_s(self, pod: int, down: HealthInterval) -> float:
        """Return how long *pod* may need to serve again after its backend's outage *down*."""
        state, kubelet = self._state, self._health.model.kubelet
        template = state.template_of(pod)
        probe = find_deep_liveness_probe(template, state.cluster.find_services(template))
        if probe is None:
            return 0.0
        started_s, window_s = float(state.pod_started_s[pod]), probe.failure_threshold * probe.period_s
        from_s = max(down.from_s, started_s) if started_s < down.to_s else down.from_s
        if down.to_s - from_s <= window_s:
            return 0.0
        timing = self._timings.for_pod(state, pod)
        start_s = kubelet.restart_s + max(timing.ready_s, timing.min_ready_s)
        # The back-off of earlier restarts carries over until the container has run for long enough.
        is_reset = from_s + window_s - started_s > kubelet.crash_backoff_reset_s
        unchecked_s = max(probe.initial_delay_s, start_s if timing.startup else 0.0)
        exits = 0 if is_reset else int(state.pod_restarts[pod])
        restart_s = _find_latest_restart_s(kubelet, probe, down.to_s - from_s, exits=exits, unchecked_s=unchecked_s)
        return max(0.0, from_s + restart_s + start_s - down.to_s)


def find_deep_liveness_probe(template: PodTemplate, services: Iterable[Service]) -> Probe | None:
    """Return the application's liveness probe if it may check a backend. *services* select the pods of *template*.

    A probe is trusted if it only opens a connection, or has a port or a conventional path that readiness does not use.
    """
    if not template.containers:
        return None
    main = find_main_container(template)
    liveness, readiness = (find_probe_endpoint(template, main, probe) for probe in (LIVENESS, READINESS))
    if not liveness or liveness[0] == "exec":
        return main.liveness_probe
    handler, port, path = liveness
    if handler == "tcpSocket":
        return None
    ready_handler, ready_target, ready_path = readiness or ("", "", "")
    ready_ports = re.findall(r"\d+", ready_target)  # a command may call a URL too
    other_ports = {*ready_ports, *_list_served_ports(template, services)}
    # Behind a proxy in the same pod, the probed port may be the only one of the application.
    has_own_port = bool(other_ports - _find_sidecar_ports(template, main.name)) and port not in other_ports
    path, ready_path = (text.partition("?")[0].rstrip("/") for text in (path, ready_path))
    is_shared = path in ready_target if ready_handler == "exec" else path == ready_path
    has_own_path = bool(LIVENESS_PATH.search(path)) and not is_shared
    return None if has_own_port or has_own_path else main.liveness_probe


def _list_served_ports(template: PodTemplate, services: Iterable[Service]) -> list[str]:
    """List the numbers of the container ports to which *services* send traffic."""
    containers = list_at(template.manifest, "spec", "containers")
    ports = [port for container in containers for port in list_at(container, "ports")]
    numbers = {port.get("name"): port.get("containerPort") for port in ports}
    return [str(numbers.get(port.target_port, port.target_port)) for service in services for port in service.ports]


def _find_sidecar_ports(template: PodTemplate, main: str) -> set[str]:
    """Return the port numbers that the containers other than *main* declare."""
    sidecars = [item for item in list_at(template.manifest, "spec", "containers") if item.get("name") != main]
    return {str(port.get("containerPort")) for sidecar in sidecars for port in list_at(sidecar, "ports")}


def _find_latest_restart_s(kubelet: Kubelet, probe: Probe, outage_s: float, *, exits: int, unchecked_s: float) -> float:
    """Return the latest time of the last restart, counted from when *probe* begins to fail for *outage_s*.

    The container has exited *exits* times before. After each restart, the probe is skipped for *unchecked_s*. A kill
    comes up to one period sooner or later, depending on the offset of the probe's timer.
    """
    latest_kill_s = probe.failure_threshold * probe.period_s
    shortest_window_s = latest_kill_s - probe.period_s
    earliest_kill_s, restart_s = shortest_window_s, 0.0
    while earliest_kill_s < outage_s:
        exits += 1
        backoff_s = crash_backoff_s(kubelet, exits)
        restart_s = min(latest_kill_s, outage_s) + backoff_s
        earliest_kill_s += backoff_s + unchecked_s + shortest_window_s
        latest_kill_s += backoff_s + unchecked_s + shortest_window_s + probe.period_s
    return restart_s
