"""Turn a packing into actual bindings, checking each against the scheduler's filters."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.packing.groups import PackingProblem
from gxsim.kube.scheduler import Framework, trial_state
from gxsim.kube.state import CPU, MEMORY, ClusterState


class TargetCounts(NamedTuple):
    """Target pod counts of a packing, with shape (rows, nodes). ``rows`` maps each pod group to its row in ``pods``."""

    rows: Sequence[int]
    pods: NDArray[np.int64]


def bind_pods(
    problem: PackingProblem, targets: TargetCounts | None = None, *, evenly: bool = False
) -> ClusterState | None:
    """Return a copy of the state with every pod of *problem* bound to a node, or None if that fails.

    Pods follow *targets* first. The rest go, largest first, to the fullest feasible node, or with *evenly* to the
    emptiest.
    """
    state = trial_state(problem.state)
    framework, groups = Framework(state, problem.profile.without_scoring()), problem.groups
    allocatable = np.maximum(state.allocatable, 1).astype(float)
    total = allocatable[state.node_exists].sum(axis=0)
    sizes = [float((group.requests[: len(total)] / total).max()) for group in groups]
    order = sorted(range(len(groups)), key=lambda row: (not groups[row].has_inter_pod_constraints, -sizes[row]))
    unbound = [(row, pod) for row in order for pod in groups[row].pods]
    remaining = targets.pods.copy() if targets else None

    def by_targets(row: int, feasible: NDArray[np.bool_]) -> int:
        assert targets is not None
        assert remaining is not None
        group_counts = remaining[targets.rows[row]]
        node = int((group_counts * feasible).argmax())
        if not (group_counts[node] and feasible[node]):
            return -1
        group_counts[node] -= 1
        return node

    def by_load(row: int, feasible: NDArray[np.bool_]) -> int:
        load = ((state.requested + groups[row].requests[: len(total)]) / allocatable)[:, [CPU, MEMORY]]
        score = -load.max(axis=1) if evenly else -((1 - load) ** 2).sum(axis=1)
        return int(np.where(feasible, score, -np.inf).argmax()) if feasible.any() else -1

    for choose in (by_targets, by_load) if targets else (by_load,):
        while unbound:  # affinity or spread may make a pod feasible only after another is bound
            attempted, unbound = unbound, []
            for row, pod in attempted:
                if (node := choose(row, framework.feasible(pod) & groups[row].allowed)) < 0:
                    unbound.append((row, pod))
                else:
                    framework.bind(pod, node)
            if len(unbound) == len(attempted) or not any(groups[row].has_inter_pod_constraints for row, _ in unbound):
                break
    return None if unbound else state
