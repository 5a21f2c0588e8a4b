"""Read from a Timeline when a node's disk was writable."""

import numpy as np

from gxsim.kube.state.timeline import Timeline
from gxsim.util.kernels.uptime import ALWAYS, Windows, windows_from_steps


def writable_windows(timeline: Timeline, node: str) -> Windows:
    """Return the time windows in which the disk and local volumes of *node* were writable."""
    times_s, values = timeline.levels("writable", node)
    if len(times_s) == 0:
        return ALWAYS
    return windows_from_steps(np.append(0.0, times_s), np.append(1.0, values) > 0)
