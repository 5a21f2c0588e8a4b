"""Limit dashboard series in a large cluster to the nodes and pods that the faults affect."""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import PHASE_RUNNING
from gxsim.kube.state.timeline import NODE_QUANTITIES, POD_QUANTITIES, Timeline

MAX_NODES = 10  # Applies separately to nodes with a fault and to other nodes.
MAX_UNSTEADY_PODS = 1000  # The series of one changing pod cost about 6 ms.


class SeriesFocus(NamedTuple):
    """The row indices of the nodes and pods that get series.

    The kubelet, kube-proxy and node-exporter are scraped only on *nodes*. *pods* holds the pods on those nodes and, if
    *with_unsteady_pods* is set, every pod that changes or is not Running and Ready. The Endpoints of a Service get
    series if it selects one of these pods. Other targets and objects are not limited.
    """

    nodes: frozenset[int]
    pods: frozenset[int]
    with_unsteady_pods: bool


def select_focus(timeline: Timeline) -> SeriesFocus:
    """Select the nodes and pods that get series, which limits the cost of a large cluster.

    These are up to MAX_NODES nodes with a fault, as many others on which most pods change, and the pods on them. Other
    pods that change or start unhealthy are added if there are at most MAX_UNSTEADY_PODS.
    """
    state = timeline.state
    is_changing = _find_changing_rows(timeline, POD_QUANTITIES, len(state.pod_names))
    placements = timeline.changes("pod_node")
    targets = {name for event in timeline.fault_events for name in event.targets}
    has_fault = _find_changing_rows(timeline, NODE_QUANTITIES, len(state.nodes)) | [
        node.name in targets for node in state.nodes
    ]
    changes = np.bincount(
        placements.values[is_changing[placements.rows] & (placements.values >= 0)], minlength=len(state.nodes)
    )
    ranked = np.argsort(-changes, kind="stable")
    nodes = np.append(ranked[has_fault[ranked]][:MAX_NODES], ranked[~has_fault[ranked]][:MAX_NODES])
    pods = placements.rows[np.isin(placements.values, nodes)]
    is_healthy = (timeline.at("pod_phase", 0.0) == PHASE_RUNNING) & timeline.at("pod_ready", 0.0)
    unsteady = np.flatnonzero(is_changing | ~is_healthy)
    with_unsteady = len(unsteady) <= MAX_UNSTEADY_PODS
    pods = np.union1d(pods, unsteady) if with_unsteady else pods
    return SeriesFocus(frozenset(nodes.tolist()), frozenset(pods.tolist()), with_unsteady)


def _find_changing_rows(timeline: Timeline, quantities: tuple[str, ...], count: int) -> NDArray[np.bool_]:
    """Return a mask over *count* pod or node rows that is True where one of *quantities* changes after t = 0."""
    is_changing = np.zeros(count, bool)
    for changes in map(timeline.changes, quantities):
        is_changing[changes.rows[changes.times_s > 0]] = True
    return is_changing
