"""Pod conditions over time for the charts: counted per node, and followed per failed replica."""

from collections.abc import Iterable

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.state import PENDING, PHASE_RUNNING, ClusterState
from gxsim.kube.state.timeline import BLANKS, Timeline
from gxsim.simulation.results.pods import PodFateRow
from gxsim.util.kernels.intervals import at, combine, count, steps

ANSWERING, ARRIVED, STARTING, DEAD, DOWN, WAITING = range(6)
MAX_NODES_IN_NAME = 3
QUANTITIES = ("pod_exists", "pod_node", "pod_phase", "pod_ready", "pod_serving")


class NodePods(Struct, frozen=True, kw_only=True):
    """The pods of a node. ``counts`` has a row per time in ``times_s`` and a column per condition.

    The conditions are ANSWERING (since the start), ARRIVED (serving, created later), STARTING (not Ready yet), DEAD
    (down but still Ready), DOWN and WAITING (Pending).
    """

    name: str
    times_s: NDArray
    counts: NDArray


def pod_points(timeline: Timeline) -> tuple[NDArray, NDArray, NDArray, NDArray]:
    """Return time, pod, node and condition (-1 for none) of each change, sorted by pod and time."""
    changes = [timeline.changes(quantity) for quantity in QUANTITIES]
    times, rows, values = combine(
        [(series.times_s, series.rows, series.values) for series in changes],
        [BLANKS.get(quantity, 0) for quantity in QUANTITIES],
    )
    return times, rows, values[:, 1].astype(np.int64), _conditions(timeline.state, rows, values)


def node_pods(timeline: Timeline, max_nodes: int) -> list[NodePods]:
    """Return the pods of the *max_nodes* nodes with the most changes, in input order, and then the Pending pods."""
    state = timeline.state
    times, rows, node, condition = pod_points(timeline)
    chosen = sorted(busiest(node, times, len(state.nodes))[:max_nodes])
    names = {PENDING: "Pending", **{i: state.nodes[i].name for i in chosen}}
    series = []
    for index in (*chosen, PENDING):
        here = (node == index) & (condition >= 0)
        if here.any():
            series.append(_pods_on(names[index], times, rows, np.where(here, condition, -1)))
    return series


def _conditions(state: ClusterState, rows: NDArray, values: NDArray) -> NDArray[np.int64]:
    """Classify each recorded pod state as a condition such as STARTING or DEAD, or -1 if the pod is gone or finished.

    *rows* holds the pod of each record, sorted. *values* holds its existence, node, phase, readiness and whether it
    serves.
    """
    exists, ready, serving = values[:, 0] > 0, values[:, 3] > 0, values[:, 4] > 0
    bound = values[:, 1] != PENDING
    served = np.maximum.accumulate(np.where(serving, rows, -1)) == rows if len(rows) else serving  # rows are sorted
    conditions = [
        ~exists | (values[:, 2] > PHASE_RUNNING),
        ~bound,
        ready & serving & (state.pod_created_s[rows] > 0),
        ready & serving,
        ready,
        ~serving & served,
    ]
    return np.select(conditions, [-1, WAITING, ARRIVED, ANSWERING, DEAD, DOWN], STARTING)


def busiest(node: NDArray, times: NDArray, nodes: int) -> list[int]:
    """Return the indexes of all *nodes*, those with the most pod changes after the start first.

    *node* and *times* hold the node and time of each change. *nodes* is the number of nodes.
    """
    points = np.bincount(node[(node >= 0) & (times > 0)], minlength=nodes)
    return np.argsort(-points, kind="stable").tolist()


def _pods_on(name: str, times: NDArray, rows: NDArray, condition: NDArray) -> NodePods:
    """Count the pods of the node *name* by condition over time, from the time, pod and condition of each change."""
    levels = [count(*_stepped(times, rows, condition == kind)) for kind in range(6)]
    grid = np.unique(np.concatenate([[0.0], *(moments for moments, _ in levels)]))
    return NodePods(
        name=name, times_s=grid, counts=np.column_stack([at(*level, grid) for level in levels]).astype(np.int64)
    )


def _stepped(times: NDArray, rows: NDArray, holds: NDArray) -> tuple[NDArray, NDArray]:
    """Return the sorted times at which *holds* changes for a pod in *rows*, with +1 or -1 for each change."""
    moments, _, step = steps(times, rows, holds)
    order = np.argsort(moments, kind="stable")
    return moments[order], step[order]


class Replica(Struct, frozen=True):
    """A pod and its replacements. ``fates`` are their rows in the table ``pods``."""

    name: str
    moved: bool
    fates: tuple[PodFateRow, ...]


def failed_replicas(fates: Iterable[PodFateRow]) -> list[Replica]:
    """Return the failed replicas in the order of their first failure."""
    chains: list[list[PodFateRow]] = []
    chain_of: dict[tuple[str, str], list[PodFateRow]] = {}
    for fate in fates:
        chain = chain_of.pop((fate.workload, fate.pod), None)
        if chain is None:
            chains.append(chain := [])
        chain.append(fate)
        if fate.successor:
            chain_of[fate.workload, fate.successor] = chain
    return [_replica(chain) for chain in chains]


def _replica(chain: list[PodFateRow]) -> Replica:
    """Build a Replica from the *chain* of a failed pod and its replacements, labelled with their nodes."""
    nodes = [chain[0].node]
    for fate in chain:
        if fate.successor_node not in ("", nodes[-1]):
            nodes.append(fate.successor_node)
    first = chain[0]
    interchangeable = first.kind not in ("StatefulSet", "Pod")
    name = first.workload.rpartition("/")[2] if interchangeable else first.pod
    route = " → ".join(nodes)
    if len(nodes) > MAX_NODES_IN_NAME:
        route = f"{nodes[0]} → … → {nodes[-1]}, {len(nodes) - 1} moves"
    return Replica(f"{name}: {route}", len(nodes) > 1, tuple(chain))
