"""Metrics of the kubelet: running pods, volume statistics, probes and evictions.

Names and labels follow pkg/kubelet/metrics and pkg/kubelet/prober/prober_manager.go in kubernetes.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping

import numpy as np

from gxsim.kube.kubelet.storage_limits import ephemeral_storage_limit
from gxsim.kube.state import PHASE_RUNNING, Event
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.model.prometheus.prometheus import KUBELET
from gxsim.monitoring.base.exporter import Exporter, ExposedSeries, MetricFunction, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import Signal, combine, constant, counter, sum_signals
from gxsim.monitoring.exporters.components import (
    COMPONENT_ASSUMPTIONS,
    COMPONENT_METRICS,
    answers_with_token,
    restarts_s,
)
from gxsim.monitoring.exporters.hosts import event_counter, node_metric, pods_ever_on
from gxsim.monitoring.exporters.usage import (
    ASSUMED_BYTES,
    ASSUMED_INODES,
    FileSystem,
    network_file_system,
    node_file_system,
)


def has_sandbox(run: MonitoredRun, pod: int) -> Signal:
    """Return a signal that is 1 while *pod* is Running, including between restarts of its containers."""
    phase, exists = run.column("pod_phase", pod), run.column("pod_exists", pod)
    return combine(lambda phases, existence: (phases == PHASE_RUNNING) & (existence > 0), phase, exists)


def _running_pods(run: MonitoredRun, node: int) -> Signal:
    return sum_signals(run.cached(has_sandbox, pod) for pod in pods_ever_on(run, node))


def _running_containers(run: MonitoredRun, node: int) -> Signal:
    pods = pods_ever_on(run, node)
    return sum_signals(
        run.column("pod_running", pod).scaled(len(run.state.template_of(pod).containers)) for pod in pods
    )


def _node_name(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    yield ExposedSeries({"node": run.state.nodes[endpoint.node].name}, constant(1.0))


def _evictions(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Yield the kubelet's counter of evictions for each eviction signal that occurs on its node."""
    for signal, times_s in run.cached(_evictions_s).get(endpoint.node, {}).items():
        yield ExposedSeries({"eviction_signal": signal}, event_counter(times_s, restarts_s(run, endpoint)))


def _evictions_s(run: MonitoredRun) -> Mapping[int, Mapping[str, list[float]]]:
    """Return the times of node-pressure evictions, by node row and eviction signal (pkg/kubelet/eviction)."""
    state, phases = run.state, run.timeline.changes("pod_phase")
    ended = np.flatnonzero(phases.values > PHASE_RUNNING)
    rows = zip(phases.times_s[ended].tolist(), phases.rows[ended].tolist(), strict=True)
    pods = {(time_s, state.pod_key(pod)): pod for time_s, pod in rows}
    times_s: dict[int, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    for event in run.timeline.events:
        if event.reason == "Evicted" and event.resource and (event.time_s, event.name) in pods:
            pod = pods[event.time_s, event.name]
            times_s[int(state.pod_node[pod])][_eviction_signal(run, pod, event)].append(event.time_s)
    return times_s


def _eviction_signal(run: MonitoredRun, pod: int, eviction: Event) -> str:
    """Return the name of the eviction signal whose threshold or limit caused the *eviction* of *pod*."""
    if eviction.resource == "memory":
        return "memory.available"
    if eviction.message == (limit := ephemeral_storage_limit(run.state.template_of(pod))).message:
        return limit.signal
    kubelet, node = run.case.model.kubelet, run.state.nodes[run.state.pod_node[pod]]
    if 1.0 - run.level("inodes_used", node.name).at(eviction.time_s) < kubelet.inodes_free:
        return "nodefs.inodesFree"
    return "imagefs.available" if kubelet.imagefs_available > kubelet.nodefs_available else "nodefs.available"


def _mounted_pvcs(run: MonitoredRun, node: int) -> list[tuple[Mapping[str, str], FileSystem, Signal]]:
    """Return the labels and file system of each PVC with statistics on *node*, and its number of mounts over time."""
    users = defaultdict(list)
    for pod in pods_ever_on(run, node):
        template = run.state.template_of(pod)
        for claim in template.claims:
            users[template.namespace, claim].append(run.cached(has_sandbox, pod))
    return [
        ({"namespace": namespace, "persistentvolumeclaim": claim}, file_system, sum_signals(mounts))
        for (namespace, claim), mounts in users.items()
        if (file_system := _file_system(run, f"{namespace}/{claim}", node))
    ]


def _file_system(run: MonitoredRun, key: str, node: int) -> FileSystem | None:
    """Return the file system that statfs reports for the PVC *key*, or None if it has no statistics.

    A directory on a node's disk reports that whole disk. A local volume has statistics (NewMetricsStatFS in
    pkg/volume/local/local.go), but a hostPath has none (MetricsNil in pkg/volume/hostpath/host_path.go).
    """
    storage = run.state.storage
    claim = storage.claims.get(key)
    volume = storage.volumes.get(claim.volume) if claim else None
    if volume is None or "hostPath" in volume.spec or volume.volume_mode != "Filesystem":
        return None
    if disk_nodes(run.state, volume):
        return run.cached(node_file_system, node)
    return network_file_system(run, key, volume.size_bytes) if volume.size_bytes else None


def _volume_stats(amount: Callable[[FileSystem], Signal]) -> MetricFunction:
    """Build a metric with the *amount* of each PVC while it is mounted on the node."""

    def series(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
        for labels, file_system, is_mounted in run.cached(_mounted_pvcs, endpoint.node):
            yield ExposedSeries(labels, amount(file_system).during(is_mounted))

    return series


def _probes(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Yield the probe counters. A probe succeeds while the application answers and fails while it runs but does not."""
    for pod in pods_ever_on(run, endpoint.node):
        template, running = run.state.template_of(pod), run.column("pod_running", pod)
        answering, stalled = run.column("pod_answering", pod), run.column("pod_stalled", pod)
        passes = combine(lambda answers, stalls: (answers > 0) & (stalls == 0), answering, stalled)
        results = {"successful": passes.during(running, 0.0), "failed": passes.scaled(-1.0, 1.0).during(running, 0.0)}
        for container in template.containers:
            labels = {"namespace": template.namespace, "pod": run.state.pod_names[pod], "container": container.name}
            for kind, probe in (("Readiness", container.readiness_probe), ("Liveness", container.liveness_probe)):
                for result, has_result in results.items():
                    if probe and has_result.values.any():
                        count = counter(has_result.scaled(1 / probe.period_s), restarts_s(run, endpoint))
                        result_labels = {"probe_type": kind, "result": result}
                        yield ExposedSeries(labels | result_labels, count.during(run.cached(has_sandbox, pod)))


KUBELET_METRICS = Exporter(
    name=KUBELET,
    serves=lambda run, endpoint: endpoint.process == KUBELET and endpoint.path.endswith("/metrics"),
    answers=answers_with_token,
    metrics={
        **COMPONENT_METRICS,
        "kubelet_node_name": _node_name,
        "kubelet_running_pods": node_metric(_running_pods),
        "kubelet_running_containers": node_metric(_running_containers, container_state="running"),
        "kubelet_evictions": _evictions,
        "kubelet_volume_stats_capacity_bytes": _volume_stats(lambda volume: constant(volume.size_bytes)),
        "kubelet_volume_stats_available_bytes": _volume_stats(lambda volume: volume.available_bytes),
        "kubelet_volume_stats_used_bytes": _volume_stats(lambda volume: volume.used_bytes),
        "kubelet_volume_stats_inodes": _volume_stats(lambda volume: constant(volume.inodes)),
        "kubelet_volume_stats_inodes_free": _volume_stats(lambda volume: volume.free_inodes),
        "kubelet_volume_stats_inodes_used": _volume_stats(lambda volume: volume.used_inodes),
    },
    not_simulated={
        "kubernetes_build_info": "version changes during a run",
        "kubelet_pleg_*": "a slow container runtime",
        "kubelet_pod_worker_*": "a slow container runtime",
        "kubelet_runtime_operations_*": "a slow container runtime",
        "kubelet_certificate_manager_*": "certificate expiry",
        "kubelet_server_expiration_renew_errors": "certificate expiry",
    },
    assumptions={
        **COMPONENT_ASSUMPTIONS,
        "up": "a kubelet rejects scrapes two minutes after the last API server stops; a real one may do so sooner",
        "kubelet_evictions": (
            "images are on the node's disk; the signal is the inode threshold if that is met, or else the stricter "
            "disk threshold; a real kubelet may report any threshold that is met"
        ),
        "kubelet_volume_stats_[au]*_bytes": f"{ASSUMED_BYTES}; a volume on a node's disk reports the whole disk",
        "kubelet_volume_stats_inodes*": ASSUMED_INODES,
    },
)
KUBELET_PROBES = Exporter(
    name="kubelet probes",
    serves=lambda run, endpoint: endpoint.process == KUBELET and endpoint.path.endswith("/metrics/probes"),
    answers=answers_with_token,
    metrics={"prober_probe_total": _probes},
    assumptions={"prober_probe_total": "readiness and liveness probes fail only while the application does not answer"},
)
