"""The table of node disks: usage, alerts, disk pressure, evictions and image garbage collection."""

from collections import Counter
from typing import Annotated

import numpy as np

from gxsim.kube.kubelet.disks import disk_bytes
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Row, Table, TableSchema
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
