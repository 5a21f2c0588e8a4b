"""Faults that degrade the network, disk, CPU or clock without stopping anything, and the resulting link conditions.

Degradations are intervals with targets. A node-by-node matrix per change would take 2 MB at 500 nodes, and could not
isolate one pod.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import InvariantError

PARTITION, DELAY, LOSS, BANDWIDTH = "partition", "delay", "loss", "bandwidth"
DISK_SLOW, CPU_STRESS, CLOCK_SKEW = "disk-slow", "cpu-stress", "clock-skew"
LINK_ACTIONS = (PARTITION, DELAY, LOSS, BANDWIDTH)
OUTSIDE = -1  # As a node: outside the cluster. As a pod: a process that is not in a pod.
FEW_PAIRS = 2048  # Assumed size up to which comparing all pairs is faster than np.isin.


@dataclass(frozen=True, slots=True, kw_only=True)
class FaultTargets:
    """The nodes and pods that a fault targets, as rows. A node includes every pod on it."""

    nodes: tuple[int, ...] = ()
    pods: tuple[int, ...] = ()

    def has(self, node: NDArray, pod: NDArray) -> NDArray[np.bool_]:
        """Return a mask of the processes that are targeted.

        Each process is given by its *node* and *pod* rows, in arrays of the same shape. *pod* is ``OUTSIDE`` for a host
        process.
        """
        return _is_in(node, self.nodes) | _is_in(pod, self.pods)


def _is_in(values: NDArray, rows: tuple[int, ...]) -> NDArray[np.bool_]:
    """Return a mask of the *values* that are among *rows*, like ``np.isin`` but faster for small inputs."""
    if np.size(values) * len(rows) > FEW_PAIRS:
        return np.isin(values, rows)
    return np.asarray(np.equal.outer(values, rows).any(axis=-1))


@dataclass(frozen=True, slots=True, kw_only=True)
class Degradation:
    """A fault from ``begin_s`` to ``end_s`` that affects ``near``, or the links between ``near`` and ``far``.

    If ``far`` is None, it means everything else, including users. ``direction`` is ``to`` (packets from near to far),
    ``from`` or ``both``.

    ``amount`` depends on the action: seconds for delay (one way), disk-slow (per write) and clock-skew (ahead), a
    fraction of packets for loss, bytes per second for bandwidth, busy cores for cpu-stress, and 0 for partition.
    ``spread`` is the jitter of a delay in seconds, or the thread count of a CPU stress.

    Faults are stored as intervals with targets rather than as (nodes, nodes) matrices, which would be large and could
    not isolate a single pod.
    """

    fault: str
    action: str
    amount: float
    spread: float = 0.0
    near: FaultTargets
    far: FaultTargets | None = None
    direction: str = "both"
    begin_s: float
    end_s: float = np.inf

    @property
    def severs(self) -> bool:
        """True if the fault blocks all traffic on the affected links."""
        return self.action == PARTITION or (self.action == LOSS and self.amount >= 1)

    @property
    def is_partial(self) -> bool:
        """True if the fault cuts its targets off from specific nodes or pods rather than from everything."""
        return self.severs and self.far is not None

    def is_active_at(self, at_s: NDArray) -> NDArray[np.bool_]:
        """Return a mask of the times in *at_s* that lie within [begin_s, end_s)."""
        return (self.begin_s <= at_s) & (at_s < self.end_s)

    def affects_link(self, node: NDArray, pod: NDArray, to_node: NDArray, to_pod: NDArray) -> NDArray[np.bool_]:
        """Return a mask of the links from (*node*, *pod*) to (*to_node*, *to_pod*) that the fault affects.

        The arrays are broadcast. Traffic within a node is affected only if the fault is in a pod's network namespace.
        """
        out, back = (
            self._is_near_to_far(*ends) for ends in ((node, pod, to_node, to_pod), (to_node, to_pod, node, pod))
        )
        affected = {"to": out, "from": back, "both": out | back}[self.direction]
        in_pods = self.near.pods or (self.far is not None and self.far.pods)
        return affected if in_pods else affected & (node != to_node)

    def _is_near_to_far(self, node: NDArray, pod: NDArray, to_node: NDArray, to_pod: NDArray) -> NDArray[np.bool_]:
        """Return a mask of the links that lead from ``near`` to ``far``, or to anything else if ``far`` is None."""
        beyond = ~self.near.has(to_node, to_pod) if self.far is None else self.far.has(to_node, to_pod)
        return self.near.has(node, pod) & beyond


class Degradations:
    """All active and finished degradations of a run. Faults on the same target overlap and end independently.

    ``silent`` is a (nodes,) mask of the nodes whose heartbeats are being dropped. ``revision`` counts starts and ends.
    """

    def __init__(self, nodes: int) -> None:
        self.open: list[Degradation] = []
        self.over: list[Degradation] = []
        self.silent = np.zeros(nodes, bool)
        self.revision = 0

    def begin(self, degradation: Degradation) -> None:
        self.open.append(degradation)
        self.revision += 1

    def mute_heartbeats(self, node: int) -> None:
        self.silent[node] = True

    def unmute_heartbeats(self, node: int) -> None:
        self.silent[node] = False

    def end(self, fault: str, near: FaultTargets, now: float) -> Degradation:
        """End the oldest active degradation that *fault* caused on the targets *near*, and return it."""
        oldest = next(
            (degradation for degradation in self.open if (degradation.fault, degradation.near) == (fault, near)), None
        )
        if oldest is None:
            raise InvariantError(f"{fault} ended without having started")
        self.open.remove(oldest)
        self.over.append(replace(oldest, end_s=now))
        self.revision += 1
        return self.over[-1]

    def clock_offsets_s(self) -> NDArray[np.float64]:
        """Return how far each node's clock is ahead, with shape (nodes,)."""
        offsets_s = np.zeros(len(self.silent))
        for degradation in self.open:
            if degradation.action == CLOCK_SKEW:
                offsets_s[list(degradation.near.nodes)] += degradation.amount
        return offsets_s

    @property
    def severed(self) -> list[int]:
        """The rows of the pods that are cut off from everything."""
        if not self.open:
            return []
        severing = (degradation for degradation in self.open if degradation.severs and degradation.far is None)
        return sorted({pod for degradation in severing for pod in degradation.near.pods})

    @property
    def all(self) -> tuple[Degradation, ...]:
        """The finished and active degradations, sorted by start time."""
        return tuple(sorted((*self.over, *self.open), key=lambda degradation: degradation.begin_s))

    def copy(self) -> Degradations:
        clone = Degradations(len(self.silent))
        clone.open, clone.over = self.open.copy(), self.over.copy()
        clone.silent, clone.revision = self.silent.copy(), self.revision
        return clone


def change_times(degradations: Iterable[Degradation]) -> NDArray[np.float64]:
    """Return the sorted, distinct times at which any of *degradations* starts or ends."""
    edges = [
        edge for degradation in degradations for edge in (degradation.begin_s, degradation.end_s) if np.isfinite(edge)
    ]
    return np.unique(np.array(edges, float))


@dataclass(frozen=True, slots=True, kw_only=True)
class Links:
    """Link conditions as (processes, processes) arrays, with the sender as the row.

    ``delay_s`` is the mean added delay, which varies uniformly by up to ``jitter_s`` either way. ``loss`` is the
    fraction of packets lost. ``passes`` is False where all traffic is blocked.
    """

    delay_s: NDArray
    jitter_s: NDArray
    loss: NDArray
    passes: NDArray


def links_at(degradations: Sequence[Degradation], time_s: float, node: NDArray, pod: NDArray) -> Links:
    """Compute the link conditions at *time_s* between all pairs of processes.

    *node* and *pod* hold each process's rows, or ``OUTSIDE``. The delays of overlapping faults add up, and their packet
    losses are independent.
    """
    ends = (node[:, None], pod[:, None], node[None, :], pod[None, :])
    shape = (len(node), len(node))
    delay_s, jitter_s = np.zeros((2, *shape))
    survive, passes = np.ones(shape), np.ones(shape, bool)
    for degradation in degradations:
        if degradation.action not in LINK_ACTIONS or not degradation.begin_s <= time_s < degradation.end_s:
            continue
        affected = degradation.affects_link(*ends) & ~np.eye(len(node), dtype=bool)
        if degradation.severs:
            passes &= ~affected
        elif degradation.action == DELAY:
            delay_s += degradation.amount * affected
            jitter_s += degradation.spread * affected
        elif degradation.action == LOSS:
            survive *= 1 - degradation.amount * affected
    return Links(delay_s=delay_s, jitter_s=jitter_s, loss=1 - survive, passes=passes)


def write_delays(degradations: Sequence[Degradation], time_s: float, node: NDArray, pod: NDArray) -> NDArray:
    """Return the seconds that slow disks add to a synchronous write at *time_s*, for each (*node*, *pod*) pair."""
    delay_s = np.zeros(len(node))
    for degradation in degradations:
        if degradation.action == DISK_SLOW and degradation.begin_s <= time_s < degradation.end_s:
            delay_s += degradation.amount * degradation.near.has(node, pod)
    return delay_s
