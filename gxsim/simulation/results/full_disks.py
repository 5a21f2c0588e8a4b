"""The table of full disks: how long each was full, and how the applications on it reacted."""

import numpy as np

from gxsim.kube.datastores.catalog import identify_datastore
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.simulation.dependencies.graph import DISK, Vertex
from gxsim.simulation.dependencies.health import Health

FULL_DISKS = TableSchema(
    "full_disks",
    "Applications affected by a full disk, how they reacted and when they recovered",
    (
        Column("node", str, "Name of the node", "Node"),
        Column("from_s", float, "Time when the disk became full", "Full at"),
        Column("to_s", float, "Time when space was freed; empty if not during the run"),
        Column("pod", str, "Namespace and name of the pod"),
        Column("software", str, "Application, identified by its image", "Software"),
        Column("at_full", str, "Reaction: ends (exits), refuses (rejects writes) or drops (discards data)"),
        Column("what", str, "Description of the reaction", "Why"),
        Column("back_s", float, "Time when a pod of that name recovered; empty if not during the run", "Recovered"),
    ),
)


def full_disk_table(health: Health) -> Table:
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
                        {
                            "node": name,
                            "from_s": float(from_s),
                            "to_s": until,
                            "pod": state.pod_key(pod),
                            "software": software.name,
                            "at_full": software.at_full,
                            "what": software.what,
                            "back_s": _recovery_time_s(timeline, pod, until),
                        }
                    )
    return FULL_DISKS.table(rows)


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
