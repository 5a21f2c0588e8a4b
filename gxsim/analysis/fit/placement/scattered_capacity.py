"""Find out whether Pending pods lack capacity, or only a node on which enough of it is free in one piece.

The scheduler never moves a running pod to make space. An operator can: cordon the node, delete some of its pods, and
uncordon it once their replacements run elsewhere. The search tries just that, with the scheduler's own decisions.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.placement.blocker_labels import resource_label
from gxsim.analysis.fit.placement.movable import list_evictable_pods
from gxsim.analysis.fit.placer import Rescheduler
from gxsim.kube.scheduler import Framework, SchedulerProfile, trial_state
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.kube.state.usage import find_worst_overuse
from gxsim.model.spec.model import Model
from gxsim.util.units import counted, listed

MAX_MOVES = 4  # More restarts than these are no longer a simple alternative to a node.
MAX_NODES_TRIED = 5  # for each Pending pod


class ClearingMoves(NamedTuple):
    """Pending pods fit once some pods have left ``nodes``. ``workloads`` has the workload of each of those.

    ``resources`` are the scattered ones. ``str()`` gives the advice as sentences, without the last full stop.
    """

    resources: tuple[str, ...]
    nodes: tuple[str, ...]
    workloads: tuple[str, ...]

    def __str__(self) -> str:
        resources = listed([resource_label(resource) for resource in self.resources])
        pods = [f"{counted(count, 'pod')} of {name}" for name, count in Counter(self.workloads).items()]
        nodes = f"{listed(self.nodes, MAX_MOVES)} in turn" if self.nodes[1:] else self.nodes[0]
        moved, runs = ("those pods", "they run") if self.workloads[1:] else ("that pod", "it runs")
        return (
            f"Enough {resources} is free, but scattered over several nodes. If a restart is acceptable, move "
            f"{listed(pods, MAX_MOVES)}: cordon {nodes}, delete {moved} there, and uncordon once {runs} elsewhere"
        )


class _Clearing(NamedTuple):
    """The ``pods`` that must leave ``node`` to free the ``resources`` that it lacks."""

    node: int
    pods: list[int]
    resources: list[int]


def find_pod_moves(
    state: ClusterState, model: Model, profile: SchedulerProfile, pending: Collection[int]
) -> ClearingMoves | None:
    """Return a few moves after which all *pending* pods of *state* have a node, or None if none are found."""
    if not 0 < len(pending) <= MAX_MOVES:
        return None
    profile, before = replace(profile, preemption=False), state
    clearings: list[_Clearing] = []
    for pod in pending:
        moves_left = MAX_MOVES - sum(len(clearing.pods) for clearing in clearings)
        for clearing in _list_clearings(state, profile, pod, moves_left, first_new_pod=len(before.pod_names)):
            if after := _try_clearing(state, profile, pod, clearing):
                state = after
                clearings.append(clearing)
                break
        else:
            return None
    moved = [pod for clearing in clearings for pod in clearing.pods]
    if not moved or _count_overused_nodes(state, model) > _count_overused_nodes(before, model):
        return None
    clearings = [clearing for clearing in clearings if clearing.pods]
    return ClearingMoves(
        resources=tuple(dict.fromkeys(state.resources[index] for item in clearings for index in item.resources)),
        nodes=tuple(dict.fromkeys(state.nodes[clearing.node].name for clearing in clearings)),
        workloads=tuple(pod_workload_key(before, pod) for pod in moved),
    )


def _list_clearings(
    state: ClusterState, profile: SchedulerProfile, pod: int, max_moves: int, first_new_pod: int
) -> list[_Clearing]:
    """List ways to free what *pod* requests on one node, fewest moves first. No pod moves twice."""
    requests, free = state.requests_of(pod), state.allocatable - state.requested
    is_eligible = Framework(state, profile).eligible(state.template_of(pod)) & state.node_exists
    nodes = np.flatnonzero(is_eligible & (state.allocatable >= requests).all(axis=1)).tolist()
    if (np.maximum(free[state.node_exists], 0).sum(axis=0) < requests).any():
        return []
    lacking = {node: np.where(requests > 0, np.maximum(requests - free[node], 0), 0) for node in nodes}
    nodes.sort(key=lambda node: (lacking[node] / np.maximum(requests, 1)).max())
    clearings = []
    for node in nodes[:MAX_NODES_TRIED]:
        evictable = [other for other in list_evictable_pods(state, node) if other < first_new_pod]
        leaving = list(_choose_pods(state, evictable, lacking[node]))
        if len(leaving) <= max_moves and (state.requests_of(leaving).sum(axis=0) >= lacking[node]).all():
            clearings.append(_Clearing(node, leaving, np.flatnonzero(lacking[node]).tolist()))
    return sorted(clearings, key=lambda clearing: len(clearing.pods))


def _choose_pods(state: ClusterState, pods: Sequence[int], lacking: NDArray[np.int64]) -> Iterator[int]:
    """Yield the one of *pods* that frees most of what is *lacking*, and so on. Among equals, the smallest fits best."""
    left = list(pods)
    while left and lacking.any():
        is_lacking = lacking > 0
        shares = state.requests_of(left)[:, is_lacking] / lacking[is_lacking]
        best = np.lexsort((shares.sum(axis=1), -np.minimum(shares, 1).sum(axis=1)))[0]
        if not shares[best].any():
            return
        pod = left.pop(best)
        lacking = np.maximum(lacking - state.requests_of(pod), 0)
        yield pod


def _try_clearing(state: ClusterState, profile: SchedulerProfile, pod: int, clearing: _Clearing) -> ClusterState | None:
    """Return the state after *clearing*, if the scheduler places the moved pods and then *pod*."""
    trial = trial_state(state)
    trial.cordon(clearing.node)
    rescheduler = Rescheduler(trial, profile)
    for leaving in clearing.pods:
        rescheduler.evict(leaving, is_replaced=True)
        rescheduler.schedule()
    trial.uncordon(clearing.node)
    return trial if not rescheduler.pending and rescheduler.add(pod) else None


def _count_overused_nodes(state: ClusterState, model: Model) -> int:
    overuse = find_worst_overuse(state, model.usage)
    return overuse.nodes if overuse else 0
