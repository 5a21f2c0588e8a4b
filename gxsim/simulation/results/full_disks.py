"""The table of full disks: how long each was full, and how the applications on it reacted."""

from typing import Annotated

import numpy as np

from gxsim.kube.datastores.catalog import identify_datastore
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.simulation.dependencies.graph import DISK, Vertex
from gxsim.simulation.dependencies.health import Health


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
