"""How much later the control plane could have noticed a failed node, depending on when it last saw a heartbeat."""

import math
from collections.abc import Sequence
from typing import NamedTuple

from gxsim.kube.state import READY
from gxsim.kube.state.timeline import Timeline
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.simulation.dependencies.health import HealthInterval


class Detection(NamedTuple):
    """A node stopped at *failed_s*, became NotReady at *noticed_s*, and started again at *repaired_s* or never."""

    failed_s: float
    noticed_s: float
    repaired_s: float


def slowest_detection_s(control_plane: ControlPlane) -> float:
    """Return the longest time from the failure of a node until it is NotReady.

    The node renews its Lease just before it fails, and just after a pass of the node monitor. The grace period starts
    with the next pass, and its end is noticed by a pass as well.
    """
    period_s = control_plane.node_monitor_period_s
    return period_s * (1 + math.ceil(control_plane.node_monitor_grace_period_s / period_s))


def list_detections(timeline: Timeline) -> list[Detection]:
    """List the node failures in *timeline* that the control plane noticed while they lasted.

    Failures with the same times, such as those of a zone's nodes, are listed once.
    """
    distinct = dict.fromkeys(list_node_failures(timeline))
    return [failure for failure in distinct if failure.noticed_s < failure.repaired_s]


def list_node_failures(timeline: Timeline) -> list[Detection]:
    """List the node failures in *timeline*, including those that ended unnoticed."""
    down, ready = timeline.changes("node_down"), timeline.changes("node_ready")
    stops = (down.values > 0) & (down.times_s > 0)
    failures = []
    for node, failed_s in zip(down.rows[stops].tolist(), down.times_s[stops].tolist(), strict=True):
        repairs_s = down.times_s[(down.rows == node) & (down.values == 0) & (down.times_s > failed_s)]
        notices_s = ready.times_s[(ready.rows == node) & (ready.values != READY) & (ready.times_s >= failed_s)]
        repaired_s, noticed_s = float(repairs_s.min(initial=math.inf)), float(notices_s.min(initial=math.inf))
        failures.append(Detection(failed_s, noticed_s, repaired_s))
    return failures


def find_margin_s(
    intervals: Sequence[HealthInterval], detections: Sequence[Detection], control_plane: ControlPlane
) -> float:
    """Return how much the slowest detection adds to an outage with these *intervals*.

    An outage does not wait for the detection if it ends before it, or only with the repair of the node.
    """
    slowest_s = slowest_detection_s(control_plane)
    margins_s = [
        detection.failed_s + slowest_s - detection.noticed_s
        for detection in detections
        for interval in intervals
        if detection.failed_s <= interval.from_s < detection.noticed_s <= interval.to_s < detection.repaired_s
    ]
    return max([0.0, *margins_s])
