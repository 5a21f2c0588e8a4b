"""Metrics of the kubelet's cAdvisor: CPU and memory of containers, pod cgroups and the root cgroup.

Names and labels follow prometheus.go and prometheus_machine.go in lib/metrics of google/cadvisor, and
containerPrometheusLabelsFunc in pkg/kubelet/server/server.go of kubernetes.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from gxsim.kube.demand.containers import cpu_limit_milli, long_running_containers
from gxsim.model.k8s.pod import Container
from gxsim.model.prometheus.prometheus import KUBELET
from gxsim.monitoring.base.exporter import NONE, Exporter, ExposedSeries, MetricFunction, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import HISTORY_S, Signal, combine, constant, counter
from gxsim.monitoring.exporters.components import answers_with_token
from gxsim.monitoring.exporters.hosts import (
    boots_s,
    cap,
    clock,
    pods_ever_on,
    rising_edges_s,
    start_time,
)
from gxsim.monitoring.exporters.kube_state.families import snapshot_s
from gxsim.monitoring.exporters.kubelet import has_sandbox
from gxsim.monitoring.exporters.usage import (
    ASSUMED_CPU,
    ASSUMED_MEMORY,
    capacity_bytes,
    node_bytes,
    node_cores,
    node_cpu,
    pod_bytes,
    wanted_cores,
)
from gxsim.monitoring.promql.series import Floats

PERIOD_S = 0.1  # CPUCFSQuotaPeriod in pkg/kubelet/apis/config/v1beta1/defaults.go
# Only these carry their own timestamps (collectContainersInfo). NewMainKubelet clears those of ``machine_*``.
TIMESTAMPED_METRICS = ("container_cpu_*", "container_memory_*", "container_last_seen")
ASSUMED_CONTAINER_SHARES = (
    "a pod's usage is split among its containers in proportion to their limits, or else their requests"
)


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Cgroup:
    """The cgroup of a container, of a whole *pod*, or of the *node* if *pod* is ``NONE``.

    It accounts for the given shares of its pod's usage, and its counters reset at each of *starts_s*. A limit of 0
    means unlimited.
    """

    labels: Mapping[str, str]
    node: int
    exists: Signal
    starts_s: Floats
    pod: int = NONE
    cpu_share: float = 1.0
    memory_share: float = 1.0
    limit_cores: float = 0.0
    limit_bytes: float = 0.0


def _cgroups(run: MonitoredRun, node: int) -> list[Cgroup]:
    """Return the root cgroup of *node* and the cgroups of all pods that ever run on it."""
    boots = boots_s(run, node)
    root = Cgroup(
        labels={"id": "/"}, node=node, exists=constant(1.0), starts_s=boots, limit_bytes=capacity_bytes(run, node)
    )
    return [root, *(cgroup for pod in pods_ever_on(run, node) for cgroup in _pod_cgroups(run, pod, node, boots))]


def _pod_cgroups(run: MonitoredRun, pod: int, node: int, boots: Floats) -> Iterator[Cgroup]:
    """Yield the cgroup of *pod*, which survives container restarts, and those of its containers.

    *boots* holds the boot times of *node* in seconds.
    """
    template, running = run.state.template_of(pod), run.column("pod_running", pod)
    containers = long_running_containers(template)
    uid = run.state.input_uid(pod) or f"{int(run.state.pod_draw_key[pod]):016x}"
    labels = {"id": f"/kubepods/pod{uid}", "namespace": template.namespace, "pod": run.state.pod_names[pod]}
    exists = run.cached(has_sandbox, pod)
    limits_bytes = [container.limits.get("memory", 0) for container in containers]
    yield Cgroup(
        labels=labels,
        node=node,
        pod=pod,
        exists=exists,
        starts_s=np.union1d(rising_edges_s(exists), boots[exists.at(boots) > 0]),
        limit_cores=float(np.nan_to_num(cpu_limit_milli(template, ""), posinf=0.0)) / 1000,
        limit_bytes=sum(limits_bytes) if all(limits_bytes) else 0,
    )
    starts_s = run.container_starts_s(pod)
    shares = zip(_usage_shares(containers, "cpu"), _usage_shares(containers, "memory"), strict=True)
    for container, (cpu_share, memory_share) in zip(containers, shares, strict=True):
        name = f"{uid}-{container.name}"
        container_labels = {
            "id": f"{labels['id']}/{name}",
            "name": name,
            "container": container.name,
            "image": container.image,
        }
        yield Cgroup(
            labels=labels | container_labels,
            node=node,
            pod=pod,
            exists=running,
            starts_s=starts_s,
            cpu_share=cpu_share,
            memory_share=memory_share,
            limit_cores=container.limits.get("cpu", 0) / 1000,
            limit_bytes=container.limits.get("memory", 0),
        )


def _usage_shares(containers: Sequence[Container], resource: str) -> list[float]:
    """Split a pod's usage of *resource* among its *containers*: by limits, else by requests, else evenly."""
    limits = [container.limits.get(resource, 0) for container in containers]
    requests = [container.requests.get(resource, 0) for container in containers]
    if all(limits):
        weights = limits
    else:
        weights = requests if any(requests) else [1] * len(containers)
    return [weight / sum(weights) for weight in weights]


def _cgroup_metric(value: Callable[[MonitoredRun, Cgroup], Signal | None], **labels: str) -> MetricFunction:
    """Build a metric with a series per existing cgroup. *value* returns its signal, or None for no series."""

    def series(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
        for cgroup in run.cached(_cgroups, endpoint.node):
            if (signal := value(run, cgroup)) is not None:
                yield ExposedSeries({**cgroup.labels, **labels}, signal.during(cgroup.exists))

    return series


def _used_cores(run: MonitoredRun, cgroup: Cgroup) -> Signal:
    """Return the CPU cores that *cgroup* uses."""
    cpu = run.cached(node_cpu, cgroup.node)
    if cgroup.pod == NONE:
        return cpu.busy
    if cgroup.pod not in cpu.pods:
        return constant(0.0)
    return cap(cpu.pods[cgroup.pod].scaled(cgroup.cpu_share), cgroup.limit_cores or np.inf)


def _periods(run: MonitoredRun, cgroup: Cgroup) -> Signal | None:
    """Count the CFS periods of *cgroup*. Return None if it has no CPU limit."""
    return counter(constant(1 / PERIOD_S), cgroup.starts_s) if cgroup.limit_cores else None


def _throttled_periods(run: MonitoredRun, cgroup: Cgroup) -> Signal | None:
    """Count the CFS periods in which *cgroup* is throttled. Return None if it has no CPU limit.

    It is throttled in every period while it wants more than its limit and the node grants the full limit.
    """
    if not cgroup.limit_cores:
        return None
    if cgroup.pod not in run.cached(node_cpu, cgroup.node).pods:
        return constant(0.0)
    wanted, limit = run.cached(wanted_cores, cgroup.pod).scaled(cgroup.cpu_share), cgroup.limit_cores
    is_throttled = combine(
        lambda wants, gets: (wants > limit) & ~np.isclose(wants, limit) & np.isclose(gets, limit),
        wanted,
        _used_cores(run, cgroup),
    )
    return counter(is_throttled.scaled(1 / PERIOD_S), cgroup.starts_s)


def _working_set(run: MonitoredRun, cgroup: Cgroup) -> Signal:
    """Return the working set of *cgroup* in bytes: the node's usage, or its share of its pod's up to its limit."""
    if cgroup.pod == NONE:
        return run.cached(node_bytes, cgroup.node)
    return cap(run.cached(pod_bytes, cgroup.pod).scaled(cgroup.memory_share), cgroup.limit_bytes or np.inf)


def _start_time(run: MonitoredRun, cgroup: Cgroup) -> Signal:
    """Return when *cgroup* last started, in Unix seconds. Without a time in the snapshot, assume HISTORY_S ago."""
    pods = run.state.cluster.pods
    first_s = snapshot_s(run, pods[cgroup.pod].started_unix_s if 0 <= cgroup.pod < len(pods) else None)
    return start_time(run, cgroup.starts_s, first_s if np.isfinite(first_s) else -HISTORY_S)


def _machine_metric(amount: Callable[[MonitoredRun, int], float]) -> MetricFunction:
    """Build a metric with the constant *amount* of the node, or without a series if that is unknown."""

    def series(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
        if 0 < (value := amount(run, endpoint.node)) < np.inf:
            yield ExposedSeries({}, constant(value))

    return series


CADVISOR = Exporter(
    name="cadvisor",
    serves=lambda run, endpoint: endpoint.process == KUBELET and endpoint.path.endswith("/metrics/cadvisor"),
    answers=answers_with_token,
    with_timestamps=TIMESTAMPED_METRICS,
    metrics={
        "container_cpu_usage_seconds_total": _cgroup_metric(
            lambda run, cgroup: counter(_used_cores(run, cgroup), cgroup.starts_s), cpu="total"
        ),
        "container_cpu_cfs_periods_total": _cgroup_metric(_periods),
        "container_cpu_cfs_throttled_periods_total": _cgroup_metric(_throttled_periods),
        "container_spec_cpu_period": _cgroup_metric(lambda run, cgroup: constant(PERIOD_S * 1e6)),
        "container_spec_cpu_quota": _cgroup_metric(
            lambda run, cgroup: constant(round(cgroup.limit_cores * PERIOD_S * 1e6)) if cgroup.limit_cores else None
        ),
        "container_memory_working_set_bytes": _cgroup_metric(_working_set),
        "container_memory_usage_bytes": _cgroup_metric(_working_set),
        "container_memory_rss": _cgroup_metric(_working_set),
        "container_spec_memory_limit_bytes": _cgroup_metric(lambda run, cgroup: constant(cgroup.limit_bytes)),
        "container_start_time_seconds": _cgroup_metric(_start_time),
        "container_last_seen": _cgroup_metric(lambda run, cgroup: run.cached(clock)),
        "machine_cpu_cores": _machine_metric(node_cores),
        "machine_memory_bytes": _machine_metric(capacity_bytes),
    },
    not_simulated={
        "container_oom_events_total": "whether a killed container is scraped again before its cgroup is removed",
        "container_memory_cache": "the page cache",
        "container_memory_swap": "paging",
        "container_cpu_cfs_throttled_seconds_total": "container threads",
        "container_network_*": "container network traffic",
        "container_fs_*": "container disk I/O",
    },
    assumptions={
        "container_start_time_seconds": (
            "a container without a start time in the input started three days before the run"
        ),
        "container_cpu_usage_*": f"{ASSUMED_CPU}; {ASSUMED_CONTAINER_SHARES}",
        "container_cpu_cfs_throttled_*": f"{ASSUMED_CPU}; throttling of short bursts below the limit is ignored",
        "container_memory_[wur]*": f"{ASSUMED_MEMORY}; {ASSUMED_CONTAINER_SHARES}",
    },
)
