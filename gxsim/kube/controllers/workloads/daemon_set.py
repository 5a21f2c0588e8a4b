"""The DaemonSet controller, which runs one pod on every eligible node (pkg/controller/daemon)."""

import heapq
import math
from bisect import bisect_left, insort
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import lru_cache
from itertools import chain, islice
from typing import NamedTuple

import numpy as np

from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.node_name import selects_node
from gxsim.kube.controllers.admission.pod_control import NewPod, try_create_pod
from gxsim.kube.controllers.common.deletion import delete_pod
from gxsim.kube.controllers.common.informer import TOLERANCE_S, Informer, WorkQueue
from gxsim.kube.controllers.common.names import revision_name
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.kube.controllers.workloads.deployment import resolve_int_or_percent
from gxsim.kube.controllers.workloads.replica_set import is_active, is_available, next_pod_name
from gxsim.kube.state import PENDING, PHASE_FAILED, PHASE_RUNNING, ClusterState
from gxsim.kube.state.workloads import DaemonNodes
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.model.k8s.node import Taint
from gxsim.model.k8s.pod import REVISION_LABEL, PodTemplate, Toleration, is_tolerated
from gxsim.model.k8s.selectors import NodeSelector, NodeSelectorTerm, Requirement
from gxsim.util.grouping import group_by

TOLERATED = (  # Added to every daemon pod (daemonset_util.go), so that a node failure does not evict it.
    ("node.kubernetes.io/not-ready", "NoExecute"),
    ("node.kubernetes.io/unreachable", "NoExecute"),
    ("node.kubernetes.io/disk-pressure", "NoSchedule"),
    ("node.kubernetes.io/memory-pressure", "NoSchedule"),
    ("node.kubernetes.io/pid-pressure", "NoSchedule"),
    ("node.kubernetes.io/unschedulable", "NoSchedule"),
)
HOST_NETWORK_TOLERATED = ("node.kubernetes.io/network-unavailable", "NoSchedule")


class DaemonSet:
    """Creates pods that are pinned to their node by a node affinity and then bound by the scheduler."""

    watches = frozenset({"DaemonSet", "Node"})

    def __init__(
        self,
        control_plane: ControlPlane,
        *,
        informer: Informer,
        admission: Admission,
        new_uid: Callable[[int], str] | None = None,
    ):
        """Create the controller.

        A real rollout replaces pods in random Go map order. Here they are ordered by *new_uid*, or by row if it is
        None.
        """
        self.control_plane, self.informer, self.admission = control_plane, informer, admission
        self.new_uid = new_uid or (lambda pod: "")
        self.queue = WorkQueue("DaemonSet", control_plane)
        self._rollouts: dict[int, DaemonRollout | None] = {}  # By owner; None if it has no old pods.
        self._without_node: dict[int, list[int]] = {}  # By owner: snapshot pods that target no node.

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Sync the queued DaemonSets, and the others on the nodes that changed. Return True if any pod changed."""
        self.informer.sync(state)
        record = state.records.get_or_create(DaemonNodes)
        owners, nodes = self.queue.take(state, now), self._changed_nodes(state, record)
        if not (owners or nodes):
            return False
        self._mark_dirty(state, record, nodes)
        changed = False
        for owner in owners:
            changed |= self._sync(state, owner, sorted(record.dirty_nodes.get(owner, range(len(state.nodes)))), now)
        for owner in record.daemon_sets if nodes else ():
            changed |= owner not in owners and self._sync(state, owner, nodes, now)
        return changed

    def due(self, state: ClusterState, now: float) -> float:
        return self.queue.due_s

    def _changed_nodes(self, state: ClusterState, record: DaemonNodes) -> list[int]:
        """Return the nodes whose labels, taints or existence changed since the last call."""
        revised = record.nodes.read_new(state.revised_nodes, len(state.nodes))
        if not revised:
            return []
        present = {node: (state.taints[node], bool(state.node_exists[node])) for node in revised}
        changed = [node for node in revised if record.seen.get(node, present[node]) != present[node]]
        if record.seen and state.label_revision != record.label_revision:  # A new process syncs all owners regardless.
            changed = list(range(len(state.nodes)))
        record.seen |= present
        record.label_revision = state.label_revision
        return changed

    def _mark_dirty(self, state: ClusterState, record: DaemonNodes, nodes: list[int]) -> None:
        """Mark nodes for the next sync: *nodes*, the nodes of changed pods, and all nodes of a changed DaemonSet."""
        for owner in record.owners.read_new(state.revised):
            record.dirty_nodes.pop(owner, None)
            if state.owners[owner].kind == "DaemonSet" and owner not in record.daemon_sets:
                record.daemon_sets.append(owner)
        for pod in record.pods.read_new(state.touched):
            if (dirty := record.dirty_nodes.get(int(state.pod_owner[pod]))) is not None:
                dirty.update({int(state.pod_ordinal[pod])} - {PENDING})
        for dirty in record.dirty_nodes.values():
            dirty.update(nodes)

    def _sync(self, state: ClusterState, owner: int, nodes: Sequence[int], now: float) -> bool:
        """Create and delete pods on *nodes*, then continue the rolling update if nothing changed.

        A rejected pod ends the sync before the rolling update (updateDaemonSet). Return True if any pod changed.
        """
        open_nodes = state.records.get_or_create(DaemonNodes).dirty_nodes
        if owner not in open_nodes:
            open_nodes[owner] = set(range(len(state.nodes)))
            self._rollouts.pop(owner, None)
        if rollout := self._rollouts.get(owner):
            rollout.changed.update(nodes)
        dirty, by_node = open_nodes[owner], self._pods_by_node(state, self.informer.pods_for(owner, nodes))
        tolerations = daemon_tolerations(state.owners[owner].template)
        changed, rejected, surging = False, False, _allows_surge(state, owner)
        for node in nodes:
            if not state.node_exists[node]:  # Pod GC deletes the bound pods (getUnscheduledPodsWithoutNode).
                for pod in [pod for pod in by_node.get(node, ()) if state.pod_node[pod] == PENDING]:
                    delete_pod(state, pod, now)
                    changed = True
                dirty.discard(node)
                continue
            should_run, should_stay = node_should_run_daemon_pod(state, owner, node, tolerations)
            for pod in self._pods_to_delete(state, owner, node, by_node.get(node, ()), now, should_stay=should_stay):
                delete_pod(state, pod, now)
                changed = True
            present = [pod for pod in by_node.get(node, ()) if state.pod_exists[pod]]
            # Only a surging DaemonSet creates a pod while another is terminating (podsShouldBeOnNode).
            has_pod = any(not (surging and state.pod_terminating[pod]) for pod in present)
            if should_run and not has_pod and not rejected:
                rejected = not self._create(state, owner, node, now)
                changed |= not rejected
            elif all(is_active(state, pod) for pod in present) and len(present) in (should_run, 1):
                dirty.discard(node)
        return changed or (not rejected and self._rolling_update(state, owner, now))

    def _pods_by_node(self, state: ClusterState, pods: Iterable[int]) -> dict[int, list[int]]:
        """Group DaemonSet *pods* by their target node, which is stored as their ordinal."""
        return dict(group_by(pods, lambda pod: int(state.pod_ordinal[pod])))

    def _pods_to_delete(
        self, state: ClusterState, owner: int, node: int, pods: Iterable[int], now: float, *, should_stay: bool
    ) -> list[int]:
        """Return the finished and excess *pods* of one node, or all of them if not *should_stay*."""
        live = [pod for pod in pods if not state.pod_terminating[pod]]
        if not should_stay:
            return live
        finished = [pod for pod in live if state.pod_phase[pod] > PHASE_RUNNING]
        active = [pod for pod in live if state.pod_phase[pod] <= PHASE_RUNNING]
        failed = [pod for pod in finished if state.pod_phase[pod] == PHASE_FAILED]
        if failed and not self._may_delete_failed(state, owner, node, now):
            finished = [pod for pod in finished if pod not in failed]
        return finished + self._excess(state, owner, active, now)

    def _may_delete_failed(self, state: ClusterState, owner: int, node: int, now: float) -> bool:
        """Return True if the back-off for failed pods on *node* has expired, and start the next one.

        The back-off doubles to avoid fighting the kubelet. It resets after twice the maximum passes without a failure
        (client-go flowcontrol.Backoff).
        """
        parameters, backoffs = self.control_plane, state.records.get_or_create(DaemonNodes).backoffs
        backoff_s, since_s = backoffs.get((owner, node), (0.0, -math.inf))
        if now - since_s > 2 * parameters.daemon_backoff_cap_s:
            backoff_s = 0.0
        if now < since_s + backoff_s - TOLERANCE_S:
            self.queue.add([owner], since_s + backoff_s)
            return False
        backoff_s = min(parameters.daemon_backoff_cap_s, max(parameters.daemon_backoff_s, 2 * backoff_s))
        backoffs[owner, node] = (backoff_s, now)
        return True

    def _excess(self, state: ClusterState, owner: int, pods: list[int], now: float) -> list[int]:
        """Return all pods but the oldest.

        With maxSurge, one old pod may stay beside a new one until that is available.
        """
        workload = state.owners[owner].workload
        if len(pods) < 2 or not _allows_surge(state, owner):
            return pods[1:]
        revision = revision_name(state.owners[owner])
        new = [pod for pod in pods if pod_revision_hash(state, pod) == revision]
        old = [pod for pod in pods if pod not in new]
        replaced = bool(new and old) and (
            not state.pod_ready[old[0]] or is_available(state, new[0], now, workload.min_ready_s)
        )
        return new[1:] + (old if replaced else old[1:])

    # ---- rolling update -----------------------------------------------------------------------------------------

    def _rolling_update(self, state: ClusterState, owner: int, now: float) -> bool:
        """Run one rolling update step, and return True if it changed any pod.

        Unavailable old pods are deleted at once, and available ones within maxUnavailable. With maxSurge, replacement
        pods are created first instead. Source: rollingUpdate in kubernetes pkg/controller/daemon/update.go.
        """
        workload = state.owners[owner].workload
        rollout = None if workload.update_strategy == "OnDelete" else self._rollout(state, owner, now)
        if rollout is None:
            return False
        # It waits the full minReadySeconds after seeing the pod Ready.
        for pod in chain.from_iterable(rollout.maturing.values()):
            self.queue.add([owner], float(state.pod_ready_since_s[pod]) + workload.min_ready_s)  # updateDaemonSetStatus
        counts, broken = rollout.counts, [old.pod for old in rollout.broken]
        if surge := resolve_int_or_percent(workload.max_surge, len(rollout.wanted), math.ceil):
            return self._surge(state, owner, now, rollout=rollout, allowed=surge - counts["doubled"])
        waiting = counts["empty"] + counts["doubled"] + counts["unavailable"]  # updatedDesiredNodeCounts
        max_unavailable = max(1, resolve_int_or_percent(workload.max_unavailable, len(rollout.wanted), math.ceil))
        spare = islice(heapq.merge(rollout.spare, rollout.astray), max(0, max_unavailable - waiting - len(broken)))
        to_delete = broken + [old.pod for old in spare]
        for pod in to_delete:
            delete_pod(state, pod, now)
        return bool(to_delete)

    def _rollout(self, state: ClusterState, owner: int, now: float) -> DaemonRollout | None:
        """Return the up-to-date rollout status of the DaemonSet, or None if it has no old pods."""
        if owner not in self._rollouts:
            pods, revision = self.informer.pods_of(owner), revision_name(state.owners[owner])
            is_outdated = any(pod_revision_hash(state, pod) != revision for pod in pods)
            self._rollouts[owner] = DaemonRollout(owner, range(len(state.nodes)), self.new_uid) if is_outdated else None
            self._without_node[owner] = [pod for pod in pods if state.pod_ordinal[pod] == PENDING]
        rollout = self._rollouts[owner]
        if rollout is None:
            return None
        tolerations = daemon_tolerations(state.owners[owner].template)
        for node in {*rollout.changed, *rollout.maturing} - {PENDING}:
            is_wanted = bool(state.node_exists[node]) and node_should_run_daemon_pod(state, owner, node, tolerations)[0]
            rollout.update_node(state, node, self.informer.pods_for(owner, [node]), now, is_wanted=is_wanted)
        rollout.update_node(
            state, PENDING, [p for p in self._without_node[owner] if state.pod_exists[p]], now, is_wanted=False
        )
        rollout.changed.clear()
        if not rollout.counts["outdated"]:
            self._rollouts[owner] = None
        return self._rollouts[owner]

    def _surge(self, state: ClusterState, owner: int, now: float, *, rollout: DaemonRollout, allowed: int) -> bool:
        """Create replacement pods for all unavailable old pods and for up to *allowed* available ones.

        Nodes that should not run a pod, such as unreachable ones, get no replacement. Their unavailable pods are
        deleted, and so are their available pods as long as more nodes are serving than wanted.
        """
        broken = [old.pod for old in rollout.broken if state.pod_ordinal[old.pod] in rollout.wanted]
        unwanted = [old.pod for old in rollout.broken if state.pod_ordinal[old.pod] not in rollout.wanted]
        astray = rollout.astray[: max(0, rollout.counts["serving"] - len(rollout.wanted))]
        to_delete = unwanted + [old.pod for old in astray]
        for pod in to_delete:
            delete_pod(state, pod, now)
        replaced = (*broken, *(old.pod for old in rollout.spare[: max(0, allowed)]))
        nodes = [int(state.pod_ordinal[pod]) for pod in replaced]
        return sum(self._create(state, owner, node, now) for node in nodes) > 0 or bool(to_delete)

    def _create(self, state: ClusterState, owner: int, node: int, now: float) -> bool:
        """Create the DaemonSet's pod for *node* and return True. If it is rejected, queue a retry instead."""
        if try_create_pod(state, new_daemon(state, owner, node), self.admission, now) is None:
            self.queue.retry(state, owner, now)
            return False
        self.queue.forget(owner)
        return True


def missing_daemons(
    state: ClusterState, owner: int, pods: Iterable[int] = (), nodes: Iterable[int] | None = None
) -> Iterator[NewPod]:
    """Yield the pods that a DaemonSet with existing *pods* should create on *nodes* (all nodes by default)."""
    present = {int(state.pod_ordinal[pod]) for pod in pods}
    tolerations = daemon_tolerations(state.owners[owner].template)
    for node in np.flatnonzero(state.node_exists).tolist() if nodes is None else nodes:
        if node not in present and node_should_run_daemon_pod(state, owner, node, tolerations)[0]:
            yield new_daemon(state, owner, node)


def new_daemon(state: ClusterState, owner: int, node: int) -> NewPod:
    """Build the DaemonSet's pod for *node*."""
    daemon_set = state.owners[owner]
    template = _node_template(daemon_set.template, revision_name(daemon_set), state.nodes[node].name)
    return NewPod(owner=owner, name=next_pod_name(state, owner, node), template=template, ordinal=node)


@lru_cache(maxsize=1 << 14)  # Successive pods on a node share one template.
def _node_template(template: PodTemplate, revision: str, node_name: str) -> PodTemplate:
    """Return *template* pinned to a node.

    The pin replaces the required node affinity, which that node already satisfies.
    """
    field = Requirement("metadata.name", "In", (node_name,))
    return replace(
        template,
        labels={**template.labels, REVISION_LABEL: revision},
        node_affinity=NodeSelector((NodeSelectorTerm((), (field,)),)),
        tolerations=daemon_tolerations(template),
    )


def daemon_tolerations(template: PodTemplate) -> tuple[Toleration, ...]:
    """Return the template's tolerations plus the DaemonSet defaults, which tolerate node failures forever."""
    return _with_daemon_tolerations(template.tolerations, template.host_network)


@lru_cache  # The result is the same for every node.
def _with_daemon_tolerations(tolerations: tuple[Toleration, ...], host_network: bool) -> tuple[Toleration, ...]:
    tolerated = TOLERATED + ((HOST_NETWORK_TOLERATED,) if host_network else ())
    added = tuple(Toleration(key, "Exists", "", effect) for key, effect in tolerated)
    failure_keys = {key for key, effect in TOLERATED if effect == "NoExecute"}
    kept = tuple(t for t in tolerations if not (t.key in failure_keys and t.toleration_s is not None))
    return kept + added


def ensure_daemon_tolerations(template: PodTemplate) -> PodTemplate:
    """Add the DaemonSet tolerations to a snapshot pod's *template* unless it tolerates node failures forever."""
    failure_taints = [Taint(key, "", effect) for key, effect in TOLERATED if effect == "NoExecute"]
    if math.isinf(toleration_s(template.tolerations, failure_taints)):
        return template
    return replace(template, tolerations=daemon_tolerations(template))


def _allows_surge(state: ClusterState, owner: int) -> bool:
    """Return True if a new pod may start beside an old one (AllowsSurge in pkg/controller/daemon/util)."""
    workload = state.owners[owner].workload
    return workload.update_strategy != "OnDelete" and resolve_int_or_percent(workload.max_surge, 100, math.ceil) > 0


def node_should_run_daemon_pod(
    state: ClusterState, owner: int, node: int, tolerations: Sequence[Toleration]
) -> tuple[bool, bool]:
    """Return whether the DaemonSet should create a pod on *node*, and whether an existing pod may stay."""
    controller = state.owners[owner]
    if controller.deleted:
        return False, False
    template = controller.template
    if template.node_name not in ("", state.nodes[node].name) or not selects_node(template, state.nodes[node]):
        return False, False
    untolerated = [taint for taint in state.taints[node] if not is_tolerated(taint, tolerations)]
    return (
        not any(taint.effect in ("NoSchedule", "NoExecute") for taint in untolerated),
        not any(taint.effect == "NoExecute" for taint in untolerated),
    )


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
