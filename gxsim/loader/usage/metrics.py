"""Attribute PodMetrics, NodeMetrics and usage series to pods, workloads, hosts and disks.

The objects follow k8s.io/metrics pkg/apis/metrics/v1beta1/types.go: CPU over a window, and the memory working set.
Usage is kept per pod, because a primary and its standby can differ tenfold.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from itertools import product

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE
from gxsim.loader.files.documents import Document
from gxsim.loader.files.problems import ProblemCollector
from gxsim.loader.files.typed_values import InvalidFieldError, convert_typed
from gxsim.loader.objects.pod_owners import Key
from gxsim.loader.usage.pod_workloads import WorkloadLookup, owning_workloads, workload_owners
from gxsim.loader.usage.table import FIRST_SAMPLE_S, Precedence, Readings, UsageReading, build_table
from gxsim.loader.usage.workload_usage import MAX_LISTED, add_series
from gxsim.loader.usage_formats.series import (
    BYTE_RESOURCES,
    CPU,
    DISK_RESOURCES,
    INODE_RESOURCES,
    MAX_USAGE,
    MEMORY,
    USAGE_SERIES,
    UsageFile,
    UsageSeries,
    UsageSubject,
    merge_series,
)
from gxsim.model.base.notes import ABOUT_USAGE, ASSUMED, NO_EFFECT, UNKNOWN, Gap, GapReason, NoGap, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.metrics import (
    GROUP,
    MEASURED,
    MEASURED_WORKLOADS,
    NODE_METRICS,
    POD_METRICS,
    WHOLE_POD,
    DiskUsage,
    HostUsage,
    InodeUsage,
    MeasuredUsage,
    MetricSeries,
    UsageFlaw,
    build_usage,
)
from gxsim.model.k8s.pod import Pod
from gxsim.util.grouping import group_by
from gxsim.util.units import counted, human_bytes, human_cpu, listed, parse_quantity
lazy from gxsim.loader.traces.table import build_traces, notes_on_broken_traces
lazy from gxsim.loader.usage_formats.prometheus import KUBELET_MOUNTPOINTS

Amounts = NDArray[np.float64]  # (2,) CPU in millicores and memory in bytes


class _Amount(float):
    @classmethod
    def of(cls, value: object) -> _Amount:
        amount = parse_quantity(value)
        if not 0 <= 1000 * amount < MAX_USAGE:
            raise ValueError(f"implausible usage value {value!r}")
        return cls(amount)


class _Usage(Struct):
    cpu: _Amount
    memory: _Amount

    def amount(self, resource: int) -> float:
        return 1000 * self.cpu if resource == CPU else float(self.memory)


class _Container(Struct):
    usage: _Usage
    name: str = ""


class _Metadata(Struct):
    name: str
    namespace: str = DEFAULT_NAMESPACE
    annotations: dict[str, str] | None = None


class _Metrics(Struct):
    """A PodMetrics object, which has ``containers``, or a NodeMetrics object, which has ``usage``."""

    kind: str
    metadata: _Metadata
    timestamp: datetime
    containers: list[_Container] | None = None
    usage: _Usage | None = None

    @property
    def key(self) -> str:
        return self.metadata.name if self.kind == NODE_METRICS else f"{self.metadata.namespace}/{self.metadata.name}"

    @property
    def time(self) -> datetime:
        return self.timestamp.replace(tzinfo=UTC) - (self.timestamp.utcoffset() or timedelta())

    @property
    def parts(self) -> list[_Usage]:
        """The usage of the node, or of each container of the pod."""
        return [self.usage] if self.usage else [container.usage for container in self.containers or ()]

    def amount(self, resource: int) -> float:
        return sum(part.amount(resource) for part in self.parts)


def is_metrics(document: Document) -> bool:
    """Return True if *document* is a measurement and not a cluster object."""
    has_metrics_kind = document.kind in (POD_METRICS, NODE_METRICS)
    has_metrics_kind |= document.kind == USAGE_SERIES and isinstance(document.value.get("usage"), UsageFile)
    return has_metrics_kind and str(document.value.get("apiVersion")).startswith(f"{GROUP}/")


def with_metrics(cluster: Cluster, documents: Sequence[Document], flaws: ProblemCollector) -> Cluster:
    """Return *cluster* with the usage and the calls that *documents* have measured. *flaws* receives the notes."""
    if not documents:
        return cluster
    supplied = [document for document in documents if document.kind == USAGE_SERIES]
    files: list[UsageFile] = [document.value["usage"] for document in supplied]
    running = [pod for pod in cluster.pods if pod.node_name and pod.phase == "Running"]
    parents, by_workload = workload_owners(cluster), defaultdict[str, list[Pod]](list)
    for pod in running:
        for workload in owning_workloads(pod, parents):
            by_workload[workload].append(pod)

    readings = Readings()
    metrics = _parse_metrics((document for document in documents if document.kind != USAGE_SERIES), flaws)
    matched = _add_metrics(readings, cluster, running, metrics, flaws.notes)
    unmatched = add_series(readings, cluster, supplied, flaws.notes) if supplied else set()
    source = _describe_source(readings, matched)
    templates = {workload.key: workload.template for workload in cluster.workloads}
    measured = MeasuredUsage(
        table=build_table(readings, by_workload, templates, source),
        source=source,
        requested_s=max((file.requested_s for file in files), default=0.0),
        calls=tuple(sorted({call for file in files for call in file.calls or ()})),
    )
    if batches := [file.spans for file in files if file.spans]:
        traces = build_traces(batches)
        measured = replace(measured, traces=traces)
        flaws.notes += notes_on_broken_traces(traces)
    end_s = max(readings.period_s, default=math.inf)
    due = {
        key
        for key, pods in by_workload.items()
        if any(pod.ready and (pod.start_s or 0) + FIRST_SAMPLE_S < end_s for pod in pods)
    }
    measured = replace(measured, flaws=dict(_find_flaws(cluster, measured, files, unmatched, due)))
    measured = _with_pods_and_hosts(measured, cluster, running, readings)
    measured = with_disks(measured, cluster, files, flaws.notes)
    flaws.notes += _notes_on_usage(cluster, measured, readings)
    flaws.notes += _notes_on_hosts(cluster, running, measured)
    return replace(cluster, measured=measured)


def _add_metrics(
    readings: Readings, cluster: Cluster, running: Sequence[Pod], metrics: Iterable[_Metrics], notes: list[Note]
) -> list[_Metrics]:
    """Add the newest of *metrics* for each node and *running* pod to *readings*, and return those."""
    newest = {sample.key: sample for sample in sorted(metrics, key=lambda sample: sample.time)}
    parents = workload_owners(cluster)
    owners = {pod.key: owning_workloads(pod, parents) for pod in running if pod.key in newest}
    for key, sample in newest.items():
        if names_of_workloads := (sample.metadata.annotations or {}).get(MEASURED_WORKLOADS):
            owners.setdefault(key, names_of_workloads.split())
    if newest and not running:
        names = WorkloadLookup(cluster)
        for key, sample in newest.items():
            name, namespace = sample.metadata.name, sample.metadata.namespace
            if sample.kind == POD_METRICS and (workloads := names.by_pod(name, namespace).get(namespace)):
                owners[key] = workloads
    for key, resource in product(owners, (CPU, MEMORY)):
        amounts = {part.name: part.usage.amount(resource) for part in newest[key].containers or ()}
        amounts[WHOLE_POD] = newest[key].amount(resource)
        containers = {name: UsageReading(key, Precedence.SNAPSHOT, amount, amount) for name, amount in amounts.items()}
        readings.add(owners[key], resource, containers)
    nodes = [node.name for node in cluster.nodes if node.name in newest]
    for node in nodes:
        readings.nodes[node] = [newest[node].amount(CPU), newest[node].amount(MEMORY)]
    if newest and not (owners or nodes):
        subject, reason = counted(len(newest), "measurement"), "they match no running pod or node in the input"
        notes.append(Note(category=NO_EFFECT, subject=subject, reason=reason, first=True))
    return [newest[key] for key in (*owners, *nodes)]


def _find_flaws(
    cluster: Cluster,
    measured: MeasuredUsage,
    files: Sequence[UsageFile],
    unmatched: Iterable[UsageSubject],
    due: Set[str],
) -> Iterator[tuple[str, UsageFlaw]]:
    """Yield the workloads whose CPU usage *files* were meant to describe, but do not.

    Usage may well cover only some namespaces, and only the workloads in *due* are known to have run by then.
    """
    files = [file for file in files if _is_about_pods(file)]
    if not files:
        return
    covered = {key.partition("/")[0] for key, usage in measured.table.items() if usage.is_supplied}
    stray_names = " ".join(subject.key for subject in unmatched)
    for workload in cluster.workloads:
        usage = measured.table.get(workload.key)
        if any(file.is_partial for file in files):
            yield workload.key, UsageFlaw.PARTIAL_RESPONSE
        elif usage and usage.is_supplied:
            continue
        elif any(len(file.clusters) > 1 for file in files):
            yield workload.key, UsageFlaw.SEVERAL_CLUSTERS
        elif usage and usage.pod.cpu_milli is not None:  # The snapshot has measured it.
            if stray_names and not covered:
                yield workload.key, UsageFlaw.UNMATCHED
        elif not covered or workload.key in stray_names or (workload.key in due and workload.namespace in covered):
            yield workload.key, UsageFlaw.UNMATCHED


def _is_about_pods(file: UsageFile) -> bool:
    """Return False if *file* measures only nodes, disks or calls."""
    if file.requested_s or (not file.series and file.calls is None):
        return True
    return any(series.subject.pod or series.subject.workload for series in file.series)


def _notes_on_usage(cluster: Cluster, measured: MeasuredUsage, readings: Readings) -> Iterator[Note]:
    """Yield notes on what was measured and when, and on the workloads that lack CPU or memory."""
    table = {key: measured.table[key] for key in sorted(measured.table.keys() & _top_workloads(cluster))}
    without_cpu = [key for key, usage in table.items() if usage.pod.cpu_milli is None]
    without_memory = [key for key, usage in table.items() if usage.pod.memory_bytes is None]
    for name, lacking in (("CPU", without_cpu), ("memory", without_memory)):
        if lacking:
            reason = f"not measured; add the {name} of {listed(lacking, MAX_LISTED // 3)}"
            yield Note(category=UNKNOWN, subject=f"{name} usage", reason=reason, first=True, no_gap=NoGap.JUDGED)
    if not (table or measured.hosts):
        return
    nodes = counted(len(measured.hosts), "node")
    subject = f"usage of {counted(len(readings.pods), 'pod')} and {nodes}"
    if any(usage.is_supplied for usage in table.values()):
        subject = f"usage of {counted(len(table), 'workload')}"
        if measured.hosts:
            subject += f" and {nodes}"
    reason = f"as {measured.source}; new pods use their workload's usage, or else their requests"
    yield Note(category=ASSUMED, subject=subject, reason=reason, about=ABOUT_USAGE)


def _notes_on_hosts(cluster: Cluster, running: Sequence[Pod], measured: MeasuredUsage) -> Iterator[Note]:
    """Yield a note if node usage that is counted as host overhead may really belong to unmeasured pods."""
    parents = workload_owners(cluster)
    nodes = {pod.node_name for pod in running if owning_workloads(pod, parents)[0] not in measured.workloads}
    hosts = [host for node, host in measured.hosts.items() if node in nodes and (host.cpu_milli or host.memory_bytes)]
    if hosts:
        cpu, memory = sum(host.cpu_milli for host in hosts), sum(host.memory_bytes for host in hosts)
        subject = f"{human_cpu(cpu)} CPU and {human_bytes(memory)} used on {counted(len(hosts), 'node')}"
        reason = "assumed to be host overhead that stays on the node; add kubectl top pods -A to attribute it to pods"
        yield Note(category=ASSUMED, subject=subject, reason=reason, about=ABOUT_USAGE, first=not measured.workloads)


def _top_workloads(cluster: Cluster) -> set[str]:
    """Return ``namespace/name`` of each top-level workload and bare pod."""
    parents = workload_owners(cluster)
    tops = {workload.key for workload in cluster.workloads if workload.owner is None}
    return tops | {owning_workloads(pod, parents)[0] for pod in cluster.pods}


def _describe_source(readings: Readings, metrics: Sequence[_Metrics]) -> str:
    """Describe when the series in *readings* were measured, and those of *metrics* that no series overrides."""
    whole_pods = (reading for cpu, _ in readings.workloads.values() for reading in cpu.get(WHOLE_POD, ()))
    overridden = {reading.pod for reading in whole_pods if reading.samples}
    times = [sample.time for sample in metrics if sample.key not in overridden]
    period = [datetime.fromtimestamp(time_s, UTC) for time_s in readings.period_s]
    parts = [_format_period(instants) for instants in (period, times) if instants]
    if Precedence.UNTIMED in readings.rounds:
        parts.append("at an unknown time")
    return f"{MEASURED} {' and '.join(parts)}".rstrip()


def _parse_metrics(documents: Iterable[Document], flaws: ProblemCollector) -> Iterator[_Metrics]:
    """Yield the pod and node metrics in *documents* that have usage. Invalid ones are reported to *flaws*."""
    for document in documents:
        try:
            metrics = convert_typed(_Metrics, document.value)
        except InvalidFieldError as error:
            flaws.leave_out(document, error.steps, str(error))
            continue
        if metrics.parts:  # a pod has no usage until its containers were scraped twice
            yield metrics


def _format_period(times: Sequence[datetime]) -> str:
    """Format *times* as one instant or a range. The measurements of one snapshot span a minute or two."""
    first, last = (f"{time:%Y-%m-%d %H:%M}" for time in (min(times), max(times)))
    is_instant = max(times) - min(times) < timedelta(minutes=5)
    return f"at {last} UTC" if is_instant else f"from {first} to {last} UTC"


def _with_pods_and_hosts(
    measured: MeasuredUsage, cluster: Cluster, running: Sequence[Pod], readings: Readings
) -> MeasuredUsage:
    """Add the usage of pods and of hosts. Node usage that no pod accounts for is host overhead.

    The usage of unmeasured *running* pods is estimated. Estimates that exceed their node's measurement are scaled down.
    """
    pods = _complete(readings.pods)
    parents, on_node = workload_owners(cluster), group_by(running, lambda pod: pod.node_name)
    hosts = {}
    for node, total in _complete(readings.nodes).items():
        rest = np.maximum(total - sum(pods[pod.key] for pod in on_node[node] if pod.key in pods), 0)
        unmeasured = {pod.key: _estimate_usage(pod, parents, measured) for pod in on_node[node] if pod.key not in pods}
        estimated = sum(unmeasured.values(), np.zeros(2))
        share = np.minimum(rest / np.maximum(estimated, 1), 1)
        pods |= {key: share * amounts for key, amounts in unmeasured.items() if (share * amounts < amounts).any()}
        cpu_milli, memory_bytes = map(round, rest - share * estimated)
        hosts[node] = HostUsage(cpu_milli=cpu_milli, memory_bytes=memory_bytes, source=measured.source)
    entries = {key: build_usage(key, cpu, memory, measured.source) for key, (cpu, memory) in pods.items()}
    return replace(measured, pods=entries, hosts=hosts)


def _complete(amounts: Mapping[str, Sequence[float]]) -> dict[str, Amounts]:
    """Return those *amounts* that have both CPU and memory."""
    return {key: np.array(values) for key, values in amounts.items() if not math.isnan(sum(values))}


def _estimate_usage(pod: Pod, parents: Mapping[Key, Key | None], measured: MeasuredUsage) -> Amounts:
    """Estimate an unmeasured pod's usage as its workload's mean, or else its requests."""
    amounts = np.array([pod.template.requests.get(name, 0) for name in ("cpu", "memory")], float)
    if usage := measured.table.get(owning_workloads(pod, parents)[0]):
        means = np.array([usage.pod.cpu_milli, usage.pod.memory_bytes], float)
        return np.where(np.isnan(means), amounts, means)
    return amounts


# ---- file systems of PVCs and nodes ---------------------------------------------------------------------------------


def with_disks(
    measured: MeasuredUsage, cluster: Cluster, files: Iterable[UsageFile], notes: list[Note]
) -> MeasuredUsage:
    """Add the PVCs and node disks in *files* to *measured*. *notes* receives those that cannot be used."""
    by_subject = defaultdict[UsageSubject, dict[int, list[UsageSeries]]](dict)
    for file in files:
        all_series = [series for series in file.series if series.resource in DISK_RESOURCES]
        if file.lacks_disks or (all_series and file.is_partial):
            notes.append(_gap_note("the server's response is incomplete"))
        if all_series and len(file.clusters) > 1:
            notes.append(_gap_note("the series mix several clusters"))
            continue
        for series in all_series:
            by_subject[series.subject].setdefault(series.resource, []).append(series)
    if not by_subject:
        return measured
    claims, nodes = _pvc_keys(cluster), _node_names(cluster)
    volumes, mounts, unused = {}, defaultdict[str, dict[str, DiskUsage]](dict), set[str]()
    for subject, parts in by_subject.items():
        merged = {resource: merge_series(series) for resource, series in parts.items()}
        disk = _combine({resource: series for resource, series in merged.items() if len(series.values)})
        host = subject.node.partition(":")[0].lower()
        node = nodes.get(host) or nodes.get(host.partition(".")[0])
        if disk and subject.pvc and subject.key in claims:
            volumes[subject.key] = disk
        elif disk and node:
            mounts[node][subject.mountpoint] = disk
        else:
            unused.add(subject.key)
    node_disks = {
        node: disks[path] for node, disks in mounts.items() for path in KUBELET_MOUNTPOINTS[::-1] if path in disks
    }
    if unused:
        reason = "no used bytes match a PVC or node in the input"
        notes.append(Note(category=NO_EFFECT, subject=f"disk usage of {listed(sorted(unused), 3)}", reason=reason))
        if claims and not volumes and any(subject.pvc for subject in by_subject):
            notes.append(_gap_note(reason))
    return replace(measured, volumes=volumes, node_disks=node_disks)


def _gap_note(cause: str) -> Note:
    return Note(category=UNKNOWN, subject="disk usage", reason=cause, gap=Gap((), GapReason.UNREAD_DISKS, cause))


def _pvc_keys(cluster: Cluster) -> set[str]:
    """Return the PVCs in the input, and those that its pods use or its StatefulSets create."""
    keys = {claim.key for claim in cluster.claims}
    keys.update(key for pod in cluster.pods for key in pod.template.claim_keys)
    for workload in cluster.workloads:
        for claim in workload.claim_templates:
            keys.update(f"{workload.namespace}/{claim.name}-{workload.name}-{n}" for n in range(workload.replicas))
    return keys


def _node_names(cluster: Cluster) -> dict[str, str]:
    """Map the names under which an exporter may know a node to the node's own."""
    names = defaultdict[str, set[str]](set)
    for node in cluster.nodes:
        for alias in (node.name.partition(".")[0], node.labels.get("kubernetes.io/hostname", ""), *node.addresses):
            names[alias].add(node.name)
    aliases = {alias: min(nodes) for alias, nodes in names.items() if len(nodes) == 1 and alias.strip("0123456789")}
    return aliases | {node.name: node.name for node in cluster.nodes}


def _combine(metrics: Mapping[int, MetricSeries]) -> DiskUsage | None:
    """Join the *metrics* of one file system. One that allocates inodes on demand, such as Btrfs, reports 0 of them."""
    used, capacity_bytes = _derive_level(*map(metrics.get, BYTE_RESOURCES))
    if used is None:
        return None
    used_inodes, total_inodes = _derive_level(*map(metrics.get, INODE_RESOURCES))
    inodes = InodeUsage(used_inodes, total_inodes) if used_inodes and total_inodes else None
    return DiskUsage(used=used, capacity_bytes=capacity_bytes, inodes=inodes)


def _derive_level(
    used: MetricSeries | None, available: MetricSeries | None, capacity: MetricSeries | None
) -> tuple[MetricSeries | None, float | None]:
    """Return what is used, which a resize does not change, and today's capacity without what is reserved for root."""
    if used is None and available and capacity:
        used = MetricSeries(available.times_s, np.interp(available.times_s, *capacity) - available.values)
    if used and available:
        return used, float(np.interp(available.times_s[-1], *used) + available.values[-1])
    return used, float(capacity.values[-1]) if capacity else None
