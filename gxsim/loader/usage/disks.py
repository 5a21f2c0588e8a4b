"""Match the measured levels of file systems to the PVCs and nodes of a cluster."""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import replace

import numpy as np

from gxsim.loader.usage_formats.series import (
    BYTE_RESOURCES,
    DISK_RESOURCES,
    INODE_RESOURCES,
    UsageFile,
    UsageSeries,
    UsageSubject,
    merge_series,
)
from gxsim.model.base.notes import NO_EFFECT, UNKNOWN, Gap, GapReason, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.metrics import DiskUsage, InodeUsage, MeasuredUsage, MetricSeries
from gxsim.util.units import listed
lazy from gxsim.loader.usage_formats.prometheus import KUBELET_MOUNTPOINTS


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
