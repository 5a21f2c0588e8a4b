"""Find the workloads that are short of pods after rescheduling, which costs far less than a simulated failure."""

from enum import IntEnum
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.outcomes import Rescheduling
from gxsim.commands.changes.review.findings import Key
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState, pod_top_owners
from gxsim.model.k8s.fit_error import CAPACITY_CONSTRAINTS
from gxsim.model.k8s.pod import PodTemplate


class Shortfall(IntEnum):
    """The severity of a workload's shortage of pods after a failure."""

    NONE = 0
    NO_MAJORITY = 1  # half or more of its pods have no node, which breaks a quorum
    DELAYED = 2  # none of its pods survives, and their replacements wait for preempted pods to terminate
    PREEMPTED = 3  # all its surviving pods are preempted, but a replacement fits
    NO_PODS = 4


class FailureShortfall(NamedTuple):
    """The *workloads* that a failure leaves short of pods, and the template of each pod that is *pending* capacity."""

    workloads: dict[Key, Shortfall]
    pending: list[PodTemplate]


def find_shortage(state: ClusterState, rescheduling: Rescheduling) -> FailureShortfall:
    """Summarise what *state* lacks after *rescheduling*."""
    after, pending = rescheduling.state, []
    for decision in rescheduling.pending:
        if (error := decision.fit_error) and error.constraints & CAPACITY_CONSTRAINTS:
            pending.append(after.template_of(decision.pod))
    return FailureShortfall(_find_shortfalls(state, rescheduling), pending)


def _find_shortfalls(state: ClusterState, rescheduling: Rescheduling) -> dict[Key, Shortfall]:
    """Return the workloads of *state*, except DaemonSets, that have a shortfall after *rescheduling*."""
    size, after = len(state.owners), rescheduling.state
    owners_before, owners_after = pod_top_owners(state), pod_top_owners(after)

    def count(owners: NDArray[np.integer]) -> NDArray[np.intp]:
        return np.bincount(owners[owners != NO_OWNER], minlength=size)[:size]

    unavailable = (PENDING, *rescheduling.nodes)
    survivors = np.flatnonzero(state.pod_active & ~np.isin(state.pod_node, unavailable))
    total = count(owners_before[state.pod_active & (state.pod_node != PENDING)])
    kept = count(owners_before[survivors[after.pod_active[survivors]]])
    placed = count(owners_after[after.pod_active & ~np.isin(after.pod_node, unavailable)])
    levels = np.zeros(size, int)
    levels[2 * placed <= total] = Shortfall.NO_MAJORITY
    levels[(kept == 0) & (count(owners_after[list(rescheduling.preemptors)]) >= placed)] = Shortfall.DELAYED
    levels[(kept == 0) & (count(owners_before[survivors]) > 0)] = Shortfall.PREEMPTED
    levels[placed == 0] = Shortfall.NO_PODS
    rows = np.flatnonzero((levels > 0) & (total > 0)).tolist()
    return {state.owners[row].full_key: Shortfall(levels[row]) for row in rows if state.owners[row].kind != "DaemonSet"}
