"""The CPU demand of each workload: what all its pods together would use if nothing held them back.

The first known source counts: the Model, a time series, single samples, then the status of the workload's HPA. Demand
belongs to the workload, so it stays the same when pods fail or the workload is scaled.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.demand.containers import assume_cpu_shares, long_running_containers, usable_cpu_milli
from gxsim.kube.demand.load_share import Candidate, MemoryGrowth, find_following_cpu
from gxsim.kube.demand.processes import ProcessLimit, find_process_limit
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.kube.state.inferred_owners import Key, list_operator_workloads
from gxsim.kube.state.label_index import ServiceLookup
from gxsim.kube.state.usage import PodUsage
from gxsim.model.catalogue.lookup import find_software
from gxsim.model.catalogue.software import Category, Software
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS, SCALABLE_KINDS, Cluster, Service, Workload
from gxsim.model.k8s.hpa import HorizontalPodAutoscaler
from gxsim.model.k8s.metrics import (
    BUSY_WINDOW_S,
    MEASURED,
    TYPICAL_POD,
    WHOLE_POD,
    ContainerUsage,
    CpuSeries,
    LoadFactors,
    Usage,
    WorkloadUsage,
)
from gxsim.model.k8s.pod import Container, Pod, PodTemplate
from gxsim.model.spec.model import Model, find_usage
from gxsim.model.spec.rates import calls_by_step

STANDBY_RATIO = 4.0  # assumed: a pod that uses this many times the CPU of each other replica is the only active one
UNSHARED = (Category.DATASTORE, Category.MONITORING)  # Each replica holds data of its own, or does all of the work.
ON_REQUEST_PATH = (Category.INGRESS, Category.DNS, Category.DATASTORE, Category.SIDECAR)
THROTTLED_SHARE = 0.9  # assumed: of its CPU limit, above which a pod may want more than it uses
# Assumed: a pod above this share of its CPU limit is hot if this share of the replicas idles, by the STANDBY_RATIO.
HOT_SHARE, IDLE_REPLICAS = 0.7, 1 / 3
HPA_STATUS, CPU_TIMES = "the status of its HPA", "the CPU time of its requests"
_UNMEASURED = WorkloadUsage(pod=ContainerUsage())


class WorkloadDemand(NamedTuple):
    """The known CPU usage of one top-level ``workload``, before any load factor.

    Attributes
    ----------
    total_milli, pods
        The usage of all its pods together, and their number. With a time series, both are those at ``busy_unix_s``.
    pod_scale
        ``total_milli`` divided by its mean over time.
    shares_work
        True if the serving pods split the demand. DaemonSet pods, standbys and shards each keep their own usage.
    follows_load
        True if a load factor for the whole cluster or a namespace applies to it.
    pod_milli, concurrent_pods
        The usage of each measured pod before ``pod_scale``, and those of them that ran together. If it shares work,
        these are only its hot pods.
    container_shares, is_split_assumed
        Each container's fraction of the usage. If only whole pods were measured, it is a cautious assumption.
    recorded_pods
        The replicas that were measured at ``busy_unix_s``, or 0 if they are only those of the input.
    injected
        The containers of its running pods that its template lacks.
    is_current
        True if the usage is one sample of the pods that run now.
    process_limit
        What a pod can use with one core for each process.
    """

    workload: Workload
    total_milli: float
    pods: int
    source: str
    shares_work: bool
    follows_load: bool
    container_shares: Mapping[str, float]
    injected: tuple[Container, ...] = ()
    series: CpuSeries | None = None
    busy_unix_s: float | None = None
    pod_scale: float = 1.0
    is_current: bool = False
    is_split_assumed: bool = False
    recorded_pods: int = 0
    pod_milli: Mapping[str, float] = {}
    concurrent_pods: tuple[str, ...] = ()
    process_limit: ProcessLimit = ProcessLimit()

    def usable_milli(self, template: PodTemplate) -> float:
        """Return the most CPU that a pod of *template* can use, by its limits and its processes, or inf."""
        return min(usable_cpu_milli(template, self.container_shares), self.process_limit.milli)

    @property
    def has_hot_pods(self) -> bool:
        """True if some pods are near their CPU limit beside idle ones, so that more replicas do not relieve them."""
        return self.shares_work and bool(self.pod_milli)

    @property
    def is_measured(self) -> bool:
        """True if the demand was observed at some time, and is not a configured average."""
        return self.source == HPA_STATUS or self.source.startswith(MEASURED)


class WatchedMemory(NamedTuple):
    """The mean bytes ``used`` by the WHOLE_POD and by known containers, and the ``injected`` containers."""

    used: Mapping[str, float]
    injected: tuple[Container, ...] = ()


class _FollowingCpu:
    """The CPU that follows the load, for the rows of *entries* where that is not all. It is fitted on first use."""

    def __init__(self, cluster: Cluster, entries: Sequence[WorkloadDemand]):
        self._services, self._autoscalers, self._entries = cluster.services, cluster.autoscalers, entries

    @cached_property
    def milli(self) -> Mapping[int, NDArray[np.float64]]:
        """The millicores at each sample of the series."""
        autoscaled, candidates = {hpa.target for hpa in self._autoscalers}, {}
        services = ServiceLookup(self._services)
        for row, entry in enumerate(self._entries):
            if entry.series and entry.follows_load:
                workload = entry.workload
                usable_milli = entry.pods * entry.usable_milli(workload.template)
                candidates[row] = Candidate(
                    namespace=workload.namespace,
                    series=entry.series,
                    has_service=not self._services or bool(services.find_selecting(workload.template)),
                    has_hpa=workload.full_key in autoscaled,
                    is_throttled=bool(np.median(entry.series.total_milli) >= THROTTLED_SHARE * usable_milli),
                )
        return find_following_cpu(candidates)

    @cached_property
    def windows(self) -> Mapping[int, tuple[NDArray[np.float64], NDArray[np.float64]]]:
        """The means of all CPU, and of that which follows the load, over each window that may be the busy time."""
        return {
            row: (series.window_means(series.total_milli), series.window_means(milli))
            for row, milli in self.milli.items()
            if (series := self._entries[row].series)
        }


@dataclass(frozen=True, kw_only=True, eq=False)
class CpuDemand:
    """The CPU demand of the workloads with known usage, under the factors ``load``.

    Arrays have shape (workloads,), in the order of ``entries``. ``configured`` is the usage in the Model. ``memory``
    covers the workloads whose HPA watches it.
    """

    entries: tuple[WorkloadDemand, ...] = ()
    load: LoadFactors = field(default_factory=LoadFactors)
    configured: Sequence[Usage] = ()
    memory: Mapping[str, WatchedMemory] = field(default_factory=dict)
    following: _FollowingCpu | None = None

    def __len__(self) -> int:
        return len(self.entries)

    @cached_property
    def rows(self) -> Mapping[str, int]:
        """The row of each workload, by ``namespace/name``."""
        return {entry.workload.key: row for row, entry in enumerate(self.entries)}

    @cached_property
    def load_factors(self) -> NDArray[np.float64]:
        """The factor on the load of each workload."""
        return np.array([self.load.factor(e.workload.key, follows_load=e.follows_load) for e in self.entries], float)

    @cached_property
    def rows_by_full_key(self) -> Mapping[tuple[str, str, str] | None, int]:
        return {entry.workload.full_key: row for row, entry in enumerate(self.entries)}

    @cached_property
    def known_limits(self) -> dict[tuple[int, int], tuple[PodTemplate, float]]:
        """The template and ``CpuModel.limit`` by template row and workload row. All runs of a cluster share them."""
        return {}

    @cached_property
    def known_growths(self) -> dict[int, MemoryGrowth | None]:
        """The result of ``fit_memory_growth`` by row, as far as it was needed. All runs of a cluster share them."""
        return {}

    @cached_property
    def pod_scales(self) -> NDArray[np.float64]:
        return np.array([entry.pod_scale for entry in self.entries], float)

    @cached_property
    def factors(self) -> NDArray[np.float64]:
        """The factor on the CPU of each workload at its busy time. It is lower where not all CPU follows the load."""
        factors = self.load_factors.copy()
        if self.following and (factors > 1).any():
            for row, (total, following) in self.following.windows.items():
                factors[row] = self._under_load(row, total, following).max() / (total.max() or 1.0)
        return factors

    def following_share(self, row: int) -> float:
        """Return the share of the CPU of the workload in *row* that follows the load, at its busy time."""
        if not self.following or row not in self.following.windows:
            return 1.0
        total, following = self.following.windows[row]
        return float(following[total.argmax()] / total.max()) if total.any() else 1.0

    def loaded_series(self, row: int) -> CpuSeries:
        """Return the series of the workload in *row*, which must have one, under its load factor."""
        series = self.entries[row].series
        assert series is not None
        following = self.following.milli if self.following and self.load_factors[row] > 1 else {}
        total_milli = self._under_load(row, series.total_milli, following.get(row, series.total_milli))
        return replace(series, total_milli=total_milli)

    def _under_load(self, row: int, total: NDArray[np.float64], following: NDArray[np.float64]) -> NDArray[np.float64]:
        """A factor that names the workload multiplies all of its CPU. So does one below 1, which measures overload."""
        factor = float(self.load_factors[row])
        named = self.load.workloads.get(self.entries[row].workload.key, 1.0)
        if factor <= named or following is total:
            return total * factor
        return total * named + following * (factor - named)

    @cached_property
    def cpu_milli(self) -> NDArray[np.float64]:
        """The demand of each workload, including its load factor."""
        return np.array([entry.total_milli for entry in self.entries], float) * self.factors

    @cached_property
    def shares_work(self) -> NDArray[np.bool_]:
        return np.array([entry.shares_work for entry in self.entries], bool)

    @cached_property
    def process_milli(self) -> NDArray[np.float64]:
        return np.array([entry.process_limit.milli for entry in self.entries], float)

    @cached_property
    def has_hot_pods(self) -> NDArray[np.bool_]:
        return np.array([entry.has_hot_pods for entry in self.entries], bool)

    def with_load(self, load: LoadFactors) -> CpuDemand:
        """Return the demand with its load factors multiplied by *load*."""
        return replace(self, load=self.load.times(load))

    def at(self, unix_s: float) -> CpuDemand:
        """Return the demand at *unix_s* instead of each workload's busy time. Those without a series keep theirs."""
        entries = (
            _at_time(entry, entry.series, unix_s, entry.series.at(unix_s)) if entry.series else entry
            for entry in self.entries
        )
        return replace(self, entries=tuple(entries))

    def averaged(self) -> CpuDemand:
        """Return the demand with the mean of each series."""
        entries = (
            entry._replace(total_milli=float(entry.series.total_milli.mean()), pod_scale=1.0) if entry.series else entry
            for entry in self.entries
        )
        return replace(self, entries=tuple(entries))


@dataclass(frozen=True, slots=True, eq=False)
class _CachedDemand:
    cluster: Cluster
    demand: CpuDemand


@dataclass(slots=True)
class DemandCache:
    """State record of the demand that was last built. Copies share it."""

    last: _CachedDemand | None = None


def get_demand(state: ClusterState, configured: Sequence[Usage]) -> CpuDemand:
    """Return the demand in the cluster of *state*, building it on first use. *configured* is the Model's usage."""
    cache = state.records.get_or_create(DemandCache)
    if cache.last is None or cache.last.cluster is not state.cluster or cache.last.demand.configured != configured:
        cache.last = _CachedDemand(state.cluster, build_demand(state.cluster, configured))
    return cache.last.demand


def keep_demand_for_new_nodes(state: ClusterState, earlier: Cluster) -> None:
    """Keep the demand that was built for the cluster *earlier*, to which only nodes were added."""
    cache = state.records.get_or_create(DemandCache)
    if cache.last is not None and cache.last.cluster is earlier:
        cache.last = _CachedDemand(state.cluster, cache.last.demand)


def build_demand(cluster: Cluster, configured: Sequence[Usage]) -> CpuDemand:
    """Collect the demand of the long-running workloads of *cluster*, under the load factors ``cluster.load``."""
    has_usage = configured or cluster.measured.table or cluster.measured.hpa_cpu_milli
    entries = {entry.workload.key: entry for entry in _build_entries(cluster, configured)} if has_usage else {}
    rows = tuple(entries.values())
    return CpuDemand(
        entries=rows,
        load=cluster.load,
        configured=configured,
        memory=dict(_find_watched_memory(cluster, configured)),
        following=_FollowingCpu(cluster, rows) if cluster.measured.cpu_series else None,
    )


def count_expected_pods(cluster: Cluster, workload: Workload, hpa: HorizontalPodAutoscaler | None) -> int:
    """Return the fewest pods that *workload* can have had while it was measured."""
    in_snapshot = cluster.measured.table.get(workload.key, _UNMEASURED).coverage.expected_pods
    if in_snapshot is not None or workload.kind == "DaemonSet":
        return in_snapshot or 0
    replicas = cluster.measured.replicas.get(workload.key, workload.replicas)
    return min(replicas, hpa.min_replicas) if hpa else replicas


def _find_watched_memory(cluster: Cluster, configured: Sequence[Usage]) -> Iterator[tuple[str, WatchedMemory]]:
    """Yield the known memory per pod of each workload whose HPA has a memory metric."""
    targets = {hpa.target for hpa in cluster.autoscalers if any(metric.is_memory for metric in hpa.metrics)}
    if not targets:
        return
    measured, running = cluster.measured, running_pods_by_workload(cluster)
    for workload in (workload for workload in cluster.workloads if workload.full_key in targets):
        usage = measured.table.get(workload.key, _UNMEASURED)
        used = {name: part.memory_bytes for name, part in usage.containers.items() if part.memory_bytes}
        if in_model := find_usage(configured, workload.namespace, workload.name):
            used = {WHOLE_POD: in_model.memory_bytes}
        elif pod_bytes := usage.pod.memory_bytes or measured.hpa_memory_bytes.get(workload.key):
            used[WHOLE_POD] = pod_bytes
        if used:
            yield (
                workload.key,
                WatchedMemory(used, _find_injected_containers(workload, running.get(workload.full_key, ()))),
            )


def list_long_running_workloads(cluster: Cluster) -> list[Workload]:
    """List the top-level workloads that replace their pods, including those inferred for the pods of operators."""
    keys = {workload.full_key for workload in cluster.workloads}
    listed = [w for w in cluster.workloads if w.kind in POD_REPLACING_KINDS and w.owner_key not in keys]
    return [*listed, *list_operator_workloads(cluster)]


def running_pods_by_workload(cluster: Cluster) -> Mapping[tuple[str, str, str], list[Pod]]:
    """Group the Running pods of *cluster* by the kind, namespace and name of their top-level workload."""
    keys = {workload.full_key for workload in cluster.workloads}
    parents: dict[Key | None, Key | None] = {w.full_key: w.owner_key for w in cluster.workloads if w.owner_key in keys}
    parents |= {workload.owner_key: workload.full_key for workload in list_operator_workloads(cluster)}
    pods = defaultdict[tuple[str, str, str], list[Pod]](list)
    for pod in cluster.pods:
        if pod.node_name and pod.phase == "Running" and (owner := pod.owner_key):
            pods[parents.get(owner) or owner].append(pod)
    return pods


def _build_entries(cluster: Cluster, configured: Sequence[Usage]) -> Iterator[WorkloadDemand]:
    measured, running = cluster.measured, running_pods_by_workload(cluster)
    autoscaled = {hpa.target: hpa for hpa in cluster.autoscalers}
    for workload in list_long_running_workloads(cluster):
        key, pods = workload.key, running.get(workload.full_key, [])
        replicas = measured.replicas.get(key, workload.replicas)
        in_model = find_usage(configured, workload.namespace, workload.name)
        # Manifests give an HPA's minReplicas, however many pods did the work when it was measured.
        usage = measured.table.get(key, _UNMEASURED)
        has_more_pods = not (in_model or usage.pod.cpu) and (usage.coverage.pods or 0) > replicas
        if has_more_pods:
            replicas = usage.coverage.pods or 0
        if in_model:
            total_milli, source = float(in_model.cpu_milli) * replicas, in_model.source
        elif usage.pod.cpu_milli is not None:
            total_milli, source = float(round(usage.pod.cpu_milli)) * replicas, measured.source
        elif key in measured.hpa_cpu_milli:
            total_milli, source = measured.hpa_cpu_milli[key] * replicas, HPA_STATUS
        else:
            continue
        by_pod = [] if in_model else [usage.pod_cpu_milli[pod.key] for pod in pods if pod.key in usage.pod_cpu_milli]
        concurrent = () if in_model else _find_concurrent_pods(usage, pods)
        concurrent_milli = [usage.pod_cpu_milli[pod] for pod in concurrent]
        software = find_software(workload.template)
        entry = WorkloadDemand(
            workload=workload,
            total_milli=total_milli,
            pods=replicas,
            source=source,
            shares_work=workload.full_key in autoscaled or _has_equal_replicas(workload, software, concurrent_milli),
            follows_load=workload.full_key in autoscaled or _serves_requests(workload, software),
            container_shares=usage.cpu_shares,
            is_current=source == HPA_STATUS or bool(by_pod and not has_more_pods and not usage.pod.cpu),
            injected=_find_injected_containers(workload, pods),
            recorded_pods=replicas if has_more_pods else 0,
        )
        if not in_model and (series := usage.pod.cpu):
            expected = count_expected_pods(cluster, workload, autoscaled.get(workload.full_key))
            if usage.coverage.expected_pods is None and (usage.coverage.pods or 0) < expected:
                series = series.with_at_least(expected)
            series = series.for_replicas(replicas)
            if (start_unix_s := measured.replay_start_unix_s) is None:
                entry = _at_time(entry, series, *series.find_busy_time())
            else:
                entry = _at_time(entry, series, start_unix_s, series.at(start_unix_s))
        if not (in_model or entry.shares_work):
            pod_milli = usage.pod_cpu_milli if cluster.is_replay else _find_busy_pod_milli(usage, entry.pod_scale)
            entry = entry._replace(pod_milli=pod_milli, concurrent_pods=concurrent)
        entry = entry if entry.container_shares else _with_assumed_split(entry, pods)
        used_milli = max(_find_peak_pod_milli(entry, is_replay=cluster.is_replay), usage.pod.max_cpu_milli or 0.0)
        entry = entry._replace(process_limit=find_process_limit(cluster, workload, used_milli, usage.cpu_shares))
        if entry.shares_work and (hot := _find_hot_pods(entry, usage, concurrent, pods)):
            entry = entry._replace(pod_milli=hot, concurrent_pods=tuple(hot))
        yield entry


def _find_hot_pods(
    entry: WorkloadDemand, usage: WorkloadUsage, concurrent: Sequence[str], running: Sequence[Pod]
) -> dict[str, float]:
    """Return the usage of the *concurrent* pods that are near their CPU limit while their siblings idle."""
    starting = {pod.key for pod in running if not pod.ready}
    pod_milli = {pod: usage.pod_cpu_milli[pod] for pod in concurrent if pod not in starting}
    idle_milli = max(pod_milli.values(), default=0.0) / STANDBY_RATIO
    idle_pods = sum(milli < idle_milli for milli in pod_milli.values())
    if not idle_pods or idle_pods < IDLE_REPLICAS * len(pod_milli):
        return {}
    hot_milli = HOT_SHARE * entry.usable_milli(entry.workload.template)
    return {pod: milli for pod, milli in pod_milli.items() if milli * entry.pod_scale >= hot_milli}


def build_entry_from_requests(cluster: Cluster, workload: Workload, service: Service, milli: float) -> WorkloadDemand:
    """Return the demand of *workload*, whose requests through *service* need *milli* at the present load."""
    is_autoscaled = any(hpa.target == workload.full_key for hpa in cluster.autoscalers)
    return WorkloadDemand(
        workload=workload,
        total_milli=round(milli / (cluster.load.factor(workload.key) or 1.0), 6),
        pods=workload.replicas,
        source=CPU_TIMES,
        shares_work=is_autoscaled or _has_equal_replicas(workload, find_software(workload.template), ()),
        follows_load=True,
        container_shares={service.serving_container(workload.template).name: 1.0},
        process_limit=find_process_limit(cluster, workload),
    )


def _find_concurrent_pods(usage: WorkloadUsage, running: Sequence[Pod]) -> tuple[str, ...]:
    """Return measured pods that ran together: the *running* ones if all were measured, else those of the busy time."""
    series = usage.pod.cpu_by_pod
    measured = series or usage.pod_cpu_milli
    if running and all(pod.key in measured for pod in running):
        return tuple(pod.key for pod in running)
    if usage.pod.cpu is None:
        return tuple(usage.pod_cpu_milli)
    busy_unix_s, _ = usage.pod.cpu.find_busy_time()
    middle_unix_s = busy_unix_s + BUSY_WINDOW_S / 2
    concurrent = []
    for pod, (times_s, _) in series.items():
        if pod != TYPICAL_POD and times_s[0] <= middle_unix_s and times_s[-1] >= busy_unix_s:
            concurrent.append(pod)
    return tuple(concurrent)


def _find_busy_pod_milli(usage: WorkloadUsage, pod_scale: float) -> dict[str, float]:
    """Return the usage of each pod before *pod_scale*. A pod that is busy at a time of its own counts at that time."""
    busy_milli = usage.pod_busy_milli
    return {pod: max(milli, busy_milli.get(pod, 0.0) / pod_scale) for pod, milli in usage.pod_cpu_milli.items()}


def _with_assumed_split(entry: WorkloadDemand, pods: Sequence[Pod]) -> WorkloadDemand:
    template = pods[0].template if pods else (entry.workload.live or entry.workload).template
    shares = assume_cpu_shares(template, _find_peak_pod_milli(entry))
    return entry._replace(container_shares=shares, is_split_assumed=bool(shares))


def _find_peak_pod_milli(entry: WorkloadDemand, *, is_replay: bool = False) -> float:
    """Return the highest mean usage of the pods of *entry*: over a busy window, or in one sample of a replay."""
    pod_milli, series = entry.total_milli / max(entry.pods, 1), entry.series
    if series is None or series.pods is None:
        return pod_milli
    samples_milli = series.total_milli / series.pods.clip(1)
    return max(pod_milli, float((samples_milli if is_replay else series.window_means(samples_milli)).max()))


def _at_time(entry: WorkloadDemand, series: CpuSeries, unix_s: float, total_milli: float) -> WorkloadDemand:
    mean_milli = float(series.total_milli.mean())
    pod_scale = total_milli / mean_milli if mean_milli else 1.0
    pods = entry.pods if series.pods is None else round(np.interp(unix_s, series.times_s, series.pods))
    return entry._replace(
        series=series,
        busy_unix_s=unix_s,
        total_milli=total_milli,
        pods=pods,
        pod_scale=pod_scale,
        recorded_pods=_count_recorded_pods(series, unix_s),
    )


def _count_recorded_pods(series: CpuSeries, unix_s: float) -> int:
    """Return the usual replicas in the window from *unix_s*. Old and new pods overlap in the samples of a rollout."""
    first, last = series.last_samples(np.array([unix_s, unix_s + BUSY_WINDOW_S - 1]))
    return 0 if series.pods is None else int(np.median(series.pods[first : last + 1]))


def _has_equal_replicas(workload: Workload, software: Software | None, usage_milli: Sequence[float]) -> bool:
    """Return True if any replica of *workload* can take over the work of another. *usage_milli* is per pod."""
    if workload.kind in ("DaemonSet", "StatefulSet"):
        return False
    if software and (software.is_background or software.category in UNSHARED):
        return False
    busiest = sorted(usage_milli)[-2:]
    return len(busiest) < 2 or busiest[1] <= STANDBY_RATIO * busiest[0]


def _serves_requests(workload: Workload, software: Software | None) -> bool:
    """Return True if the CPU usage of *workload* is assumed to grow with the requests of users."""
    if software is None:
        return workload.kind != "DaemonSet"
    return software.category in ON_REQUEST_PATH and not software.is_background


def _find_injected_containers(workload: Workload, pods: Sequence[Pod]) -> tuple[Container, ...]:
    if not pods:
        return ()
    templates = (workload.template, (workload.live or workload).template)
    written = {container.name for template in templates for container in long_running_containers(template)}
    return tuple(container for container in long_running_containers(pods[0].template) if container.name not in written)


def build_demand_with_requests(cluster: Cluster, model: Model, load_on_model: Cluster | None = None) -> CpuDemand:
    """Return each workload's usage, or the CPU time of its requests at their mean rate if that is more.

    The rates in *model* include the changes of load on the cluster *load_on_model*, which is by default *cluster*.
    """
    demand, rate = build_demand(cluster, model.usage), sum(users.rate for users in model.populations)
    if not rate:
        return demand
    calls, factors = calls_by_step(model), (load_on_model or cluster).load.steps
    keys = {workload.full_key for workload in cluster.workloads}
    workloads = [w for w in cluster.workloads if w.kind in SCALABLE_KINDS and w.replicas and w.owner_key not in keys]
    entries, needed_milli = {entry.workload.key: entry for entry in demand.entries}, defaultdict[str, float](float)
    for service in cluster.services:
        if service.key not in calls or (station := model.find_station(service.key)) is None:
            continue
        cpu_s = sum(count * (station.configured_cpu_s(call) or 0.0) for call, count in calls[service.key])
        backends = [workload for workload in workloads if cpu_s and service.reaches(workload.template)]
        for workload in backends:
            key, share = workload.key, workload.replicas / sum(backend.replicas for backend in backends)
            needed_milli[key] += 1000 * rate / (factors.get(service.key) or 1.0) * cpu_s * share
            entry = entries.get(key) or build_entry_from_requests(cluster, workload, service, 0.0)
            entries[key] = entry._replace(total_milli=max(entry.total_milli, round(needed_milli[key], 6)))
    return replace(demand, entries=tuple(entries.values())) if needed_milli else demand


class LoadedUsage(PodUsage):
    """Looks up pod usage with the CPU multiplied by the load. Memory stays as measured.

    Replicas that share the work split it, so those that an HPA adds bring no CPU of their own. The result is what a
    pod needs, even above its limit. ``CpuModel`` applies the load itself, and therefore reads ``PodUsage``.
    """

    def for_workload(self, state: ClusterState, workload: str) -> Usage | None:
        return self._with_load(state, workload, super().for_workload(state, workload))

    def for_pod(self, state: ClusterState, pod: int) -> Usage | None:
        usage = super().for_pod(state, pod)
        return self._with_load(state, pod_workload_key(state, pod), usage) if state.cluster.load else usage

    def p95_for_workload(self, state: ClusterState, workload: str) -> Usage | None:
        return self._with_load(state, workload, super().p95_for_workload(state, workload))

    def _with_load(self, state: ClusterState, workload: str, usage: Usage | None) -> Usage | None:
        if usage is None or not state.cluster.load:
            return usage
        demand = get_demand(state, self._entries)
        row = demand.rows.get(workload)
        if row is None or demand.factors[row] == 1:
            return usage
        entry, factor = demand.entries[row], float(demand.factors[row])
        if entry.shares_work and (replicas := entry.workload.replicas):
            factor *= (state.cluster.measured.replicas.get(workload) or replicas) / replicas
        return replace(usage, cpu_milli=round(usage.cpu_milli * factor))
