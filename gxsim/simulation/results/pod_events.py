"""Derive pod lifecycle events (failure, endpoint removal, deletion, binding and so on) from a Timeline's columns."""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import ENDPOINT_READY, PENDING, PHASE_RUNNING
from gxsim.kube.state.timeline import BLANKS, Timeline
from gxsim.util.kernels.intervals import combine

QUANTITIES = (
    "pod_exists",
    "pod_node",
    "pod_phase",
    "pod_ready",
    "pod_serving",
    "pod_terminating",
    "pod_restarts",
    "pod_endpoint",
)


@dataclass(frozen=True, slots=True)
class PodEvents:
    """Events of one type, as parallel arrays sorted by time.

    ``since_s`` is when each event's pod last failed; NaN if the pod is serving.
    """

    times_s: NDArray
    pods: NDArray
    nodes: NDArray
    since_s: NDArray

    def __getitem__(self, chosen: slice | NDArray) -> PodEvents:
        return PodEvents(self.times_s[chosen], self.pods[chosen], self.nodes[chosen], self.since_s[chosen])

    def __len__(self) -> int:
        return len(self.times_s)


def find_pod_events(timeline: Timeline) -> dict[str, PodEvents]:
    """Return all pod events after time 0, by type. The side effects of a deletion count only as the deletion.

    The types are ``created``, ``bound``, ``ready``, ``unready``, ``restarted``, ``deleted``, ``dead`` (stopped
    serving), ``revived`` (serves again without having been marked unready) and ``withdrawn`` (no longer a ready
    endpoint).
    """
    changes = [timeline.changes(quantity) for quantity in QUANTITIES]
    blanks: list[float] = [BLANKS.get(quantity, 0) for quantity in QUANTITIES]
    times, rows, now = combine([(c.times_s, c.rows, c.values) for c in changes], blanks)
    first = np.ones(len(rows), bool)
    first[1:] = rows[1:] != rows[:-1]
    before = np.where(first[:, None], blanks, np.roll(now, 1, axis=0)) if len(rows) else now
    exists, node, phase, ready, serving, ending, restarts, endpoint = (now[:, i] for i in range(len(QUANTITIES)))
    was = dict(zip(QUANTITIES, before.T, strict=True))
    lives = (exists > 0) & (ending == 0) & (phase <= PHASE_RUNNING)
    dies = lives & (was["pod_serving"] > 0) & (serving == 0)
    masks = {
        "dead": dies,
        "revived": lives & (was["pod_serving"] == 0) & (serving > 0) & (ready > 0) & (was["pod_ready"] > 0),
        "unready": lives & (was["pod_ready"] > 0) & (ready == 0),
        "withdrawn": lives & (was["pod_endpoint"] == ENDPOINT_READY) & (endpoint != ENDPOINT_READY),
        "restarted": lives & (restarts > was["pod_restarts"]),
        "deleted": (ending > 0) & (was["pod_terminating"] == 0),
        "created": (exists > 0) & (was["pod_exists"] == 0),
        "bound": (node != PENDING) & (was["pod_node"] == PENDING),
        "ready": lives & (ready > 0) & (was["pod_ready"] == 0),
    }
    died_s = np.where(serving > 0, np.nan, _latest_marked_s(times, first, dies))
    return {
        event_type: _select_events(mask & (times > 0.0), times, rows, node.astype(np.int64), died_s)
        for event_type, mask in masks.items()
    }


def _latest_marked_s(times: NDArray, first: NDArray[np.bool_], marked: NDArray[np.bool_]) -> NDArray:
    """Return, for each of *times*, the latest time so far at which the mask *marked* is True for the same pod.

    *times* is sorted by pod, and *first* is True at each pod's first entry. The result is NaN before a pod's first
    mark.
    """
    if not len(times):
        return times
    index = np.arange(len(times))
    start = np.maximum.accumulate(np.where(first, index, 0))
    latest = np.maximum.accumulate(np.where(marked, index, -1))
    return np.where(latest >= start, times[latest], np.nan)


def _select_events(
    mask: NDArray[np.bool_], times: NDArray, rows: NDArray, nodes: NDArray, died_s: NDArray
) -> PodEvents:
    """Return the pod changes that *mask* selects as PodEvents, sorted by time. All arguments are parallel arrays."""
    order = np.argsort(times[mask], kind="stable")
    return PodEvents(times[mask][order], rows[mask][order], nodes[mask][order], died_s[mask][order])
