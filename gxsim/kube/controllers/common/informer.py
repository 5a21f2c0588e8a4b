"""The pod index and work queue that controllers share. Both update incrementally from the state's change logs."""

import heapq
import math
from bisect import bisect_right
from collections.abc import Callable, Iterable, Mapping
from typing import ClassVar

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.state import NO_OWNER, PENDING, PHASE_RUNNING, ClusterState
from gxsim.kube.state.idle_retries import SkippedRetries
from gxsim.kube.state.records import TOLERANCE_S, LogCursor, SharedGroups, WorkQueueState
from gxsim.model.k8s.control_plane import ControlPlane

__all__ = ["TOLERANCE_S", "Informer", "LogCursor", "WorkQueue", "next_tick_s"]


def next_tick_s(phase_s: NDArray | float, period_s: float, now: NDArray | float) -> NDArray[np.float64]:
    """Return the first time *phase_s* + n × *period_s* that is at or after *now*, or inf if *now* is inf."""
    return phase_s + np.ceil((now - TOLERANCE_S - phase_s) / period_s) * period_s


class ActiveReplicas(Struct):
    """The rows of an owner's active pods in creation order, and the subset that is Ready."""

    active: dict[int, None] = {}
    ready: set[int] = set()

    def update(self, state: ClusterState, pod: int) -> None:
        """Update the sets for the current status of *pod*."""
        self.ready.discard(pod)
        if not state.pod_exists[pod] or state.pod_terminating[pod] or state.pod_phase[pod] > PHASE_RUNNING:
            self.active.pop(pod, None)
            return
        self.active[pod] = None
        if state.pod_ready[pod]:
            self.ready.add(pod)


class Informer:
    """State record that indexes existing pods by owner, ordinal and node.

    The indexes of unfinished pods are built on first use, so copies omit them.
    """

    is_history: ClassVar[bool] = True

    def __init__(self) -> None:
        self.by_owner: SharedGroups[int, dict[int, None]] = SharedGroups(dict)
        # node -> pod -> (namespace, name)
        self.on_node: SharedGroups[int, dict[int, tuple[str, str]]] = SharedGroups(dict)
        self.by_ordinal: dict[tuple[int, int], tuple[int, ...]] = {}  # (owner, ordinal) -> pods
        self._replicas: dict[int, ActiveReplicas] = {}  # by owner
        self._live: dict[int, set[int]] = {}  # by node
        self._pods = LogCursor()

    def copy(self) -> Informer:
        clone = Informer()
        clone.by_owner, clone.on_node = self.by_owner.copy(), self.on_node.copy()
        clone.by_ordinal, clone._pods.seen = self.by_ordinal.copy(), self._pods.seen
        return clone

    def sync(self, state: ClusterState) -> None:
        """Update the indexes with the pods that changed since the last call."""
        for pod in self._pods.read_new(state.touched):
            owner, node = int(state.pod_owner[pod]), int(state.pod_node[pod])
            if (ordinal := int(state.pod_ordinal[pod])) >= 0:
                siblings = (*self.by_ordinal.get((owner, ordinal), ()), pod)
                self.by_ordinal[owner, ordinal] = tuple(row for row in sorted(set(siblings)) if state.pod_exists[row])
            if owner in self._replicas:
                self._replicas[owner].update(state, pod)
            if node in self._live:
                if _is_unfinished(state, pod):
                    self._live[node].add(pod)
                else:
                    self._live[node].discard(pod)
            if not state.pod_exists[pod]:
                self.by_owner.edit(owner).pop(pod, None)
                if not self.by_owner[owner]:
                    del self.by_owner[owner]
                self.on_node.edit(node).pop(pod, None)
                continue
            if pod not in self.by_owner.get(owner, ()):
                self.by_owner.edit(owner)[pod] = None
            if node != PENDING and pod not in self.on_node.get(node, ()):
                namespace = state.template_of(pod).namespace
                self.on_node.edit(node)[pod] = (namespace, state.pod_names[pod])

    def pods_of(self, owner: int) -> list[int]:
        """Return the rows of the existing pods of *owner*."""
        return list(self.by_owner.get(owner, ()))

    def replicas_of(self, state: ClusterState, owner: int) -> ActiveReplicas:
        """Return the active and Ready pods of *owner*."""
        if owner not in self._replicas:
            replicas = self._replicas[owner] = ActiveReplicas()
            for pod in self.by_owner.get(owner, ()):
                replicas.update(state, pod)
        return self._replicas[owner]

    def pods_for(self, owner: int, ordinals: Iterable[int]) -> list[int]:
        """Return the rows of the pods of *owner* that have one of *ordinals*."""
        return [pod for ordinal in ordinals for pod in self.by_ordinal.get((owner, ordinal), ())]

    def pods_on(self, node: int) -> list[int]:
        """Return the rows of the pods on *node*, sorted by namespace and name as the API lists them."""
        return self._sort_by_name(node, self.on_node.get(node, ()))

    def live_on(self, state: ClusterState, node: int) -> list[int]:
        """Return the rows of the unfinished pods on *node*, sorted by namespace and name."""
        pods = self._live[node] = {
            pod for pod in self._live.get(node, self.on_node.get(node, ())) if _is_unfinished(state, pod)
        }
        return self._sort_by_name(node, pods)

    def _sort_by_name(self, node: int, pods: Iterable[int]) -> list[int]:
        names = self.on_node.get(node, {})
        return sorted(pods, key=lambda pod: (names[pod], pod))


def _is_unfinished(state: ClusterState, pod: int) -> bool:
    return bool(state.pod_exists[pod] and state.pod_phase[pod] <= PHASE_RUNNING)


class WorkQueue:
    """The owners of one kind that need a sync because they or their pods changed, or because a delay expired."""

    def __init__(self, kind: str, control_plane: ControlPlane):
        self.kind = kind
        self.control_plane = control_plane
        self._queue: WorkQueueState | None = None  # Fetched from the state on first use.
        self._later: set[tuple[float, int]] = set()  # The entries in the queue's heap, for deduplication.

    def work(self, state: ClusterState, now: float, sync: Callable[[ClusterState, int, float], bool]) -> bool:
        """Call *sync* for every owner that is due, and return True if any call changed the state."""
        return sum(sync(state, owner, now) for owner in self.take(state, now)) > 0

    def take(self, state: ClusterState, now: float) -> list[int]:
        """Dequeue the owners to sync now: first the changed ones in order of change, then those whose delay expired."""
        if self._queue is None:
            self._queue = state.records.get_or_create(WorkQueueState, name=self.kind)
            self._later = set(self._queue.later)
        queue = self._queue
        has_changes = queue.owners.seen != len(state.revised) or queue.pods.seen != len(state.touched)
        if not (has_changes or queue.busy_s or self.due_s <= now + TOLERANCE_S):
            return []
        keys: dict[int, None] = {}
        for owner in queue.owners.read_new(state.revised):
            self._enqueue_with_ancestors(state, owner, keys)
        for owner in dict.fromkeys(int(state.pod_owner[pod]) for pod in queue.pods.read_new(state.touched)):
            self._enqueue_with_ancestors(state, owner, keys)
        later = []
        while queue.later and queue.later[0][0] <= now + TOLERANCE_S:
            self._later.discard(queue.later[0])
            later.append(heapq.heappop(queue.later)[1])
        # The order is random and independent of the input's order.
        for owner in sorted(later, key=state.owner_draw_key.__getitem__):
            keys[owner] = None
            if queue.retry_s.get(owner, math.inf) <= now + TOLERANCE_S:
                del queue.retry_s[owner]
        queue.busy_s = {owner: until_s for owner, until_s in queue.busy_s.items() if until_s > now + TOLERANCE_S}
        return [owner for owner in keys if owner not in queue.busy_s]

    def _enqueue_with_ancestors(self, state: ClusterState, owner: int, keys: dict[int, None]) -> None:
        """Add *owner* and its ancestors to *keys* if they are of this queue's kind."""
        while owner != NO_OWNER:
            if state.owners[owner].kind == self.kind:
                keys[owner] = None
            owner = state.owners[owner].parent

    def add(self, owners: Iterable[int], time_s: float) -> None:
        """Sync *owners* again at *time_s*."""
        assert self._queue is not None
        for owner in owners:
            if (time_s, owner) not in self._later:
                self._later.add((time_s, owner))
                heapq.heappush(self._queue.later, (time_s, owner))

    def peek(self, now: float) -> tuple[list[int], float]:
        """Return the owners whose delay expires by *now*, and when the next delay after that expires."""
        later = sorted(self._queue.later) if self._queue else []
        count = bisect_right(later, (now + TOLERANCE_S, math.inf))
        return sorted({owner for _, owner in later[:count]}), later[count][0] if count < len(later) else math.inf

    def postpone(self, times_s: Mapping[int, float], now: float) -> None:
        """Move the syncs that are due at *now* for the owners in *times_s* to those times, which may be inf.

        An owner in back-off keeps its sync.
        """
        assert self._queue is not None
        moved = {owner: time_s for owner, time_s in times_s.items() if owner not in self._queue.retry_s}
        if not moved:
            return
        later = [entry for entry in self._queue.later if entry[0] > now + TOLERANCE_S or entry[1] not in moved]
        added = [(time_s, owner) for owner, time_s in moved.items() if time_s < math.inf]
        later += [entry for entry in added if entry not in self._later]
        self._queue.later[:], self._later = sorted(later), set(later)

    def hold(self, owner: int, until_s: float) -> None:
        """Postpone the next sync of *owner* to *until_s*, because its current sync lasts until then."""
        assert self._queue is not None
        self._queue.busy_s[owner] = until_s
        self.add([owner], until_s)

    def retry(self, state: ClusterState, owner: int, now: float) -> None:
        """Requeue *owner* with exponential back-off after the failure in ``state.last_event``.

        A back-off that is already running is not extended.
        """
        assert self._queue is not None
        assert state.last_event is not None
        same_sync = [event for event in self._queue.refused.get(owner, ()) if event.time_s == now]
        self._queue.refused[owner] = (*same_sync, state.last_event)
        failures = self._queue.failures.get(owner, 0)
        self._queue.failures[owner] = failures + 1
        backoff_s = self._backoff_s(failures)
        if now + backoff_s < self._queue.retry_s.get(owner, math.inf):
            self._queue.retry_s[owner] = now + backoff_s
            self.add([owner], now + backoff_s)

    def forget(self, owner: int) -> None:
        """Reset the back-off of *owner* after a successful sync."""
        assert self._queue is not None
        self._queue.failures.pop(owner, None)
        self._queue.refused.pop(owner, None)

    def busy_s(self, state: ClusterState, now: float, still_s: float) -> float:
        """Return when the next sync is due, not counting retries that are bound to fail again.

        Those are retries at the maximum back-off that have failed since the cluster last changed, at *still_s*.
        """
        idle = self._idle_retries(still_s)
        if not idle:
            return self.due_s
        later = self._queue.later if self._queue else ()
        return min((time_s for time_s, owner in later if idle.get(owner) != time_s), default=math.inf)

    def skip(self, state: ClusterState, still_s: float, until_s: float) -> None:
        """Fast-forward to *until_s* over the retries that ``busy_s`` ignores, emitting their Events in aggregate."""
        queue, backoff_s = self._queue, self.control_plane.requeue_cap_s
        idle = self._idle_retries(still_s)
        if queue is None or not idle:
            return
        for owner, retry_s in idle.items():
            if (tries := SkippedRetries.before(until_s, retry_s, backoff_s)).times:
                for event in queue.refused[owner]:
                    state.emit(tries.aggregate(event))
                queue.failures[owner] += tries.times * len(queue.refused[owner])
                queue.retry_s[owner] = tries.last_s + backoff_s
        queue.later[:] = sorted(
            (queue.retry_s[owner] if idle.get(owner) == time_s else time_s, owner) for time_s, owner in queue.later
        )
        self._later = set(queue.later)

    def _idle_retries(self, still_s: float) -> dict[int, float]:
        """Return the next retry time of each owner that failed after *still_s* and has reached the maximum back-off."""
        if self._queue is None:
            return {}
        queue, parameters = self._queue, self.control_plane
        return {
            owner: queue.retry_s[owner]
            for owner, events in queue.refused.items()
            if events[0].time_s > still_s
            and owner in queue.retry_s
            and self._backoff_s(queue.failures[owner]) == parameters.requeue_cap_s
        }

    def _backoff_s(self, failures: int) -> float:
        """Return the exponential, capped requeue delay after *failures* earlier consecutive failures."""
        return min(self.control_plane.requeue_cap_s, self.control_plane.requeue_base_s * 2.0 ** min(failures, 60))

    @property
    def due_s(self) -> float:
        """The time of the next delayed sync, or inf."""
        return self._queue.later[0][0] if self._queue is not None and self._queue.later else math.inf
