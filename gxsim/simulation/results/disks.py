"""The tables of node disks: their usage, pressure and evictions, and how applications reacted when they were full."""

from collections import Counter
from typing import Annotated

import numpy as np

from gxsim.kube.datastores.catalog import identify_datastore
from gxsim.kube.kubelet.disks import disk_bytes
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.simulation.dependencies.graph import DISK, Vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.storage.disk_levels import disk_levels
from gxsim.simulation.storage.forecast import ALERT_SHARE
from gxsim.util.kernels.intervals import durations


class NodeDiskRow(Row, frozen=True):
    """Disk usage of each node, with disk pressure, evictions and image garbage collection."""

    node: Annotated[str, "Name of the node", "Node"]
    size_bytes: Annotated[int, "Disk capacity", "Size"]
    used_start_bytes: Annotated[float, "Usage at the start; 0 unless the Model configures growth"]
    used_most_bytes: Annotated[float, "Peak usage"]
    used_end_bytes: Annotated[float, "Usage at the end"]
    alert_s: Annotated[float | None, "Time when usage first reached 85%; empty if it never did", "85% at"]
    pressure_from_s: Annotated[
        float | None, "Time when DiskPressure was first set; empty if it never was", "DiskPressure at"
    ]
    pressure_s: Annotated[float, "Total time under DiskPressure", "For"]
    evicted: Annotated[int, "Pods evicted under disk pressure", "Evicted"]
    images_removed: Annotated[int, "Images garbage-collected by the kubelet", "Images removed"]


DISKS = TableSchema.of(NodeDiskRow, "disks")
TAINT = "node.kubernetes.io/disk-pressure", "NoSchedule"


def disk_table(timeline: Timeline) -> Table[NodeDiskRow]:
    """Build the table ``disks``, with one row per node whose disk was simulated."""
    state = timeline.state
    rows, evicted = [], _count_evictions(timeline)
    removed = Counter(event.name for event in timeline.events if event.reason == "ImageGarbageCollected")
    for node, size in enumerate(disk_bytes(state).tolist()):
        name = state.nodes[node].name
        levels = disk_levels(timeline, name, float(size)) if size else None
        if levels is None:
            continue
        times_s, tainted = timeline.levels("taint", name, *TAINT)
        alert_s = levels.reaches_s(ALERT_SHARE * size)
        rows.append(
            NodeDiskRow(
                node=name,
                size_bytes=size,
                used_start_bytes=float(levels.used_bytes[0]) if levels.times_s[0] == 0 else 0.0,
                used_most_bytes=levels.peak_bytes,
                used_end_bytes=float(levels.used_bytes[-1]),
                alert_s=alert_s if np.isfinite(alert_s) else None,
                pressure_from_s=float(times_s[tainted > 0][0]) if (tainted > 0).any() else None,
                pressure_s=float(durations(times_s, timeline.horizon_s)[tainted > 0].sum()) if len(times_s) else 0.0,
                evicted=evicted[node],
                images_removed=removed[name],
            )
        )
    return DISKS.build(rows)


def _count_evictions(timeline: Timeline) -> Counter[int]:
    """Count, by node row, the running pods evicted under disk pressure. Pods rejected at admission do not count."""
    state, by_node = timeline.state, Counter[int]()
    by_pod = Counter(e.name for e in timeline.events if e.reason == "Evicted" and e.resource == "ephemeral-storage")
    placements = {(node, state.pod_key(pod)) for pod, node in enumerate(state.pod_node.tolist())} if by_pod else set()
    for node, name in placements:
        by_node[node] += by_pod[name]
    return by_node


class FullDiskRow(Row, frozen=True):
    """Applications affected by a full disk, how they reacted and when they recovered."""

    node: Annotated[str, "Name of the node", "Node"]
    from_s: Annotated[float, "Time when the disk became full", "Full at"]
    to_s: Annotated[float | None, "Time when space was freed; empty if not during the run"]
    pod: Annotated[str, "Namespace and name of the pod"]
    software: Annotated[str, "Application, identified by its image", "Software"]
    at_full: Annotated[str, "Reaction: ends (exits), refuses (rejects writes) or drops (discards data)"]
    what: Annotated[str, "Description of the reaction", "Why"]
    back_s: Annotated[float | None, "Time when a pod of that name recovered; empty if not during the run", "Recovered"]


FULL_DISKS = TableSchema.of(FullDiskRow, "full_disks")


def full_disk_table(health: Health) -> Table[FullDiskRow]:
    """Build the table ``full_disks``, with one row per full-disk interval and affected pod."""
    timeline, state, rows = health.timeline, health.timeline.state, []
    for node, name in enumerate(timeline.node_names):
        windows = health.up_windows(Vertex(DISK, "", name))
        for from_s, to_s in zip(windows[:, 1], np.append(windows[1:, 0], np.inf), strict=True):
            if not np.isfinite(from_s):
                continue
            until = float(to_s) if np.isfinite(to_s) else None
            for pod in _pods_on(timeline, node, float(from_s)):
                software = identify_datastore(state.template_of(pod))
                if software.at_full != "runs":
                    rows.append(
                        FullDiskRow(
                            node=name,
                            from_s=float(from_s),
                            to_s=until,
                            pod=state.pod_key(pod),
                            software=software.name,
                            at_full=software.at_full,
                            what=software.what,
                            back_s=_recovery_time_s(timeline, pod, until),
                        )
                    )
    return FULL_DISKS.build(rows)


def _pods_on(timeline: Timeline, node: int, time_s: float) -> list[int]:
    """Return the rows of the pods that served on *node* just before *time_s*."""
    before = np.nextafter(time_s, 0.0)
    ran = timeline.at("pod_serving", before).astype(bool) & (timeline.at("pod_node", before) == node)
    return np.flatnonzero(ran).tolist()


def _recovery_time_s(timeline: Timeline, pod: int, until_s: float | None) -> float | None:
    """Return the first time from *until_s* on at which a pod named like *pod* serves; None if none does."""
    state = timeline.state
    if until_s is None:
        return None
    key = state.pod_key(pod)
    pods = [row for row in range(len(state.pod_names)) if state.pod_names[row] == state.pod_names[pod]]
    pods = [row for row in pods if state.pod_key(row) == key]
    if timeline.at("pod_serving", until_s)[pods].any():
        return until_s
    serving = timeline.changes("pod_serving")
    later = np.isin(serving.rows, pods) & (serving.values > 0) & (serving.times_s > until_s)
    return float(serving.times_s[later][0]) if later.any() else None
