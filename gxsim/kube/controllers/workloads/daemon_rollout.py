"""Incremental per-node bookkeeping for the rolling update of a DaemonSet."""

from bisect import bisect_left, insort
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from gxsim.kube.controllers.common.names import REVISION_LABEL, revision_name
from gxsim.kube.controllers.workloads.replica_set import is_available
from gxsim.kube.state import ClusterState


class OldPod(NamedTuple):
    """An old-revision pod that is the only live pod on its node.

    Pods are replaced in the sort order of these tuples.
    """

    uid: str
    first_row: int  # The lowest pod row on the node.
    pod: int


class _NodeStatus(NamedTuple):
    """A node's contribution to the counts, its old pod, and the sorted list that holds that pod."""

    counts: tuple[str, ...]
    old: OldPod | None = None
    bucket: list[OldPod] | None = None


class DaemonRollout:
    """The rollout status of the DaemonSet *owner*. This is a cache that can be rebuilt from the state.

    ``wanted`` holds the nodes that should run a pod. ``counts`` counts the nodes that are ``empty`` (wanted but without
    a pod), ``outdated`` (have an old pod), ``serving``, ``doubled`` (have an old and a new pod) or ``unavailable``.

    Old pods are ``broken`` if unavailable. Available ones are ``spare`` on wanted nodes and ``astray`` on others.
    ``maturing`` holds the Ready pods that are still within ``minReadySeconds``.
    """

    def __init__(self, owner: int, nodes: Iterable[int], new_uid: Callable[[int], str]):
        self._owner, self._new_uid = owner, new_uid
        self._nodes: dict[int, _NodeStatus] = {}
        self.changed = set(nodes)
        self.counts = Counter[str]()
        self.wanted = set[int]()
        self.broken: list[OldPod] = []
        self.spare: list[OldPod] = []
        self.astray: list[OldPod] = []
        self.maturing: dict[int, list[int]] = {}  # by node

    def update_node(self, state: ClusterState, node: int, pods: Sequence[int], now: float, *, is_wanted: bool) -> None:
        """Update the rollout status with the current *pods* of *node*. *is_wanted* means it should run a pod."""
        before = self._nodes.get(node, _NodeStatus(()))
        self.counts.subtract(before.counts)
        if before.old is not None and before.bucket is not None:
            del before.bucket[bisect_left(before.bucket, before.old)]
        if is_wanted:
            self.wanted.add(node)
        else:
            self.wanted.discard(node)
        after = self._nodes[node] = self._classify_node(state, node, pods, now)
        self.counts.update(after.counts)
        if after.old is not None and after.bucket is not None:
            insort(after.bucket, after.old)

    def _classify_node(self, state: ClusterState, node: int, pods: Sequence[int], now: float) -> _NodeStatus:
        """Determine which rollout counts *node* adds to, and whether its only live pod is an old one to replace.

        Its Ready pods that are still within minReadySeconds are also recorded in ``maturing``.
        """
        daemon_set = state.owners[self._owner]
        old = [pod for pod in pods if pod_revision_hash(state, pod) != revision_name(daemon_set)]
        live = [pod for pod in pods if not state.pod_terminating[pod]]
        available = [pod for pod in live if is_available(state, pod, now, daemon_set.workload.min_ready_s)]
        self.maturing.pop(node, None)
        if maturing := [pod for pod in live if state.pod_ready[pod] and pod not in available]:
            self.maturing[node] = maturing
        has_old = len(live) == 1 and live[0] in old
        facts = {
            "empty": node in self.wanted and not pods,
            "outdated": bool(old),
            "serving": bool(live) and live[0] in available,
            "doubled": len(live) > 1,
            "unavailable": bool(pods) and len(live) <= 1 and not (has_old or available),
        }
        counts = tuple(name for name, holds in facts.items() if holds)
        if not has_old:
            return _NodeStatus(counts)
        if not available:
            return _NodeStatus(counts, OldPod("", pods[0], live[0]), self.broken)
        bucket = self.spare if node in self.wanted else self.astray
        return _NodeStatus(counts, OldPod(self._new_uid(live[0]), pods[0], live[0]), bucket)


def pod_revision_hash(state: ClusterState, pod: int) -> str:
    """Return the pod's ``controller-revision-hash`` label, or an empty string."""
    return state.template_of(pod).labels.get(REVISION_LABEL, "")
