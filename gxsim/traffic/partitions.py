"""Which nodes users reach, and which nodes reach each other, while hosts are down or links are cut.

``node_down`` counts a node that is cut off from the control plane as away. For requests it is away only if its host is
down, or if a partition without a target cuts it off from users too.
"""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.kernels.intervals import at
from gxsim.state.degradation import Degradation, change_times
from gxsim.timeline import Timeline


@dataclass(frozen=True, slots=True, kw_only=True)
class Side:
    """``nodes`` that all partitions of a run treat alike.

    ``cut_off`` is (times,) True while the control plane's changes do not reach them; ``apart`` is (times, nodes) True
    for the nodes to which no connection of theirs can stand.
    """

    nodes: NDArray
    cut_off: NDArray
    apart: NDArray


def node_changes_s(timeline: Timeline) -> NDArray:
    """Times from 0 on at which a node goes down or comes back, or a partition of nodes begins or ends."""
    levels_s = (timeline.levels(*key)[0] for key in timeline.level_keys if key[0] == "cut_off")
    down_s = timeline.changes("node_down").times_s
    return np.unique(np.concatenate([[0.0], down_s, change_times(_partitions(timeline)), *levels_s]))


def away(timeline: Timeline, times_s: NDArray) -> NDArray[np.bool_]:
    """(times, nodes) True where a node answers no request: its host is down, or it is cut off from everything."""
    faults = np.array([timeline.at("node_down", time_s) for time_s in times_s.tolist()])
    is_away = faults > cut_off(timeline, times_s)  # to be cut off counts as one fault
    for partition in _partitions(timeline):
        if partition.far is None:
            is_away[:, list(partition.near.nodes)] |= partition.lasts(times_s)[:, None]
    return is_away


def cut_off(timeline: Timeline, times_s: NDArray) -> NDArray[np.bool_]:
    """(times, nodes) True where a partition keeps a node from the control plane."""
    is_cut_off = np.zeros((len(times_s), len(timeline.node_names)), bool)
    for key in timeline.level_keys:
        if key[0] == "cut_off":
            is_cut_off[:, timeline.node_names.index(key[1])] = at(*timeline.levels(*key), times_s) > 0
    return is_cut_off


def sides(timeline: Timeline, times_s: NDArray, alike: NDArray | None = None) -> list[Side]:
    """Every node on one side; no sides in a run without a partition of nodes.

    With *alike* (nodes,) there always are sides, and the nodes of one have the same number in it.
    """
    partitions = _partitions(timeline)
    if not partitions and alike is None:
        return []
    nodes, is_cut_off = np.arange(len(timeline.node_names)), cut_off(timeline, times_s)
    near, far = np.zeros((2, len(partitions), len(nodes)), bool)
    lasts = np.zeros((len(times_s), len(partitions)), bool)
    for number, partition in enumerate(partitions):
        near[number], lasts[:, number] = np.isin(nodes, partition.near.nodes), partition.lasts(times_s)
        far[number] = ~near[number] if partition.far is None else np.isin(nodes, partition.far.nodes)
    traits = np.vstack([near, far, is_cut_off, *([] if alike is None else [alike])])
    _, firsts, side_of = np.unique(traits, axis=1, return_index=True, return_inverse=True)
    return [
        Side(
            nodes=np.flatnonzero(side_of.ravel() == side),
            cut_off=is_cut_off[:, node],
            apart=lasts @ ((near[:, [node]] & far) | (far[:, [node]] & near)),
        )
        for side, node in enumerate(firsts.tolist())
    ]


def _partitions(timeline: Timeline) -> list[Degradation]:
    """Faults that let nothing pass between nodes; those of pods are left to ``hops``."""
    severing = (fault for fault in timeline.degradations if fault.severs and fault.near.nodes)
    return [fault for fault in severing if fault.far is None or fault.far.nodes]
