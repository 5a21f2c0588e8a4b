"""Check whether kube-scheduler could have chosen the nodes on which new pods were found.

The scheduler picks any node with the highest score, and nothing records its order for pods that are created together.
This module therefore searches for an order in which each pod's actual node is among the best.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import product
from typing import NamedTuple

from msgspec import Struct

from gxsim.analysis.base.runs.failures import BEGIN_S
from gxsim.commands.studies.validate.backtest.node_changes import (
    BACK,
    BINDING_DELAY_S,
    CORDONED,
    DELETED,
    DRAINED,
    EVICTED,
    LOST,
    UNCORDONED,
    UNREADY,
    NodeChange,
)
from gxsim.commands.studies.validate.backtest.predicted_pods import ChangeSimulator
from gxsim.commands.studies.validate.backtest.snapshot_pair import BATCH_KINDS, TERMINAL_PHASES, WorkloadKey, pod_slot
from gxsim.kube.controllers.node.node_lifecycle import NO_EXECUTE, NO_SCHEDULE, TAINT_KEYS, UNSCHEDULABLE_KEY
from gxsim.kube.controllers.volume.ephemeral_claims import create_trial_pod
from gxsim.kube.kubelet.pressure import DISK_PRESSURE
from gxsim.kube.scheduler import Framework
from gxsim.kube.scheduler.decision import SchedulingExplanation
from gxsim.kube.state import NO_OWNER, NOT_READY, PENDING, READY, UNKNOWN, ClusterState
from gxsim.loader.case import partial_snapshot_namespaces
from gxsim.model.k8s.node import Taint
from gxsim.model.k8s.pod import PodTemplate

CONDITIONS = {LOST: UNKNOWN, UNREADY: NOT_READY, BACK: READY}  # the node's Ready condition after each change
TIMESTAMP_RESOLUTION_S = 1.0  # API timestamps have whole seconds
TAINT_DELAY_S = 0.5  # a NotReady node has its taints after this long
MAX_TRIES, MAX_SEARCHED_PODS = 2000, 200  # search limits: placements tried, and pods per burst
MIN_FEASIBLE_NODES, MIN_FEASIBLE_PERCENT = 100, 5  # minFeasibleNodesToFind, minFeasibleNodesPercentageToFind

EMPTYING_CHANGES = (DELETED, DRAINED, LOST)
NOT_RESCHEDULED_KINDS = ("Pod", "DaemonSet", *BATCH_KINDS)  # kinds whose pods are not replaced on another node


class PlacementVerdict(NamedTuple):
    """Whether the scheduler could have chosen a pod's actual node, and the names of the best nodes for the pod.

    *possible* is None if it depends on pods that the snapshots lack, on an unknown scheduler, or on the order of too
    many pods to search.
    """

    possible: bool | None
    best: tuple[str, ...]


class _ObservedPod(Struct, eq=False):
    """A new pod: its index in the second snapshot, its row in the state, and the row of its actual node.

    An intermediate pod that the second snapshot does not show has a negative index.
    """

    pod: int
    row: int
    node: int


def check_placements(runs: ChangeSimulator) -> dict[int, PlacementVerdict]:
    """Check the node of each new pod against the scheduler. Return the verdicts by index in the second snapshot.

    Pods that predate the node changes, pods on new nodes and DaemonSet pods are skipped. It is unknown when unrelated
    pods were deleted, and how long DiskPressure lasted. A node is accepted if any of these variants allows it.
    """
    pair = runs.pair
    pods = [row for row in pair.new_pods if pair.after.slot(row).kind != "DaemonSet"]
    pods = [row for row in pods if _node_name(runs, row) in ("", *pair.nodes)]
    gone = tuple(row for row, pod in enumerate(pair.pods) if pod is None and _is_unrelated_deletion(runs, row))
    evicting = {pair.before.cluster.pods[row].node_name for row, pod in runs.ended.items() if pod.why == EVICTED}
    choices = dict[int, PlacementVerdict]()
    for deleted, pressured in dict.fromkeys(product(((), gone), ((), tuple(sorted(evicting))))):
        others = _check_variant(runs, pods, deleted, pressured)
        choices = {pod: choices[pod] if pod in choices and choices[pod].possible else others[pod] for pod in others}
        if all(choice.possible is not False for choice in choices.values()):
            break
    return choices


def _check_variant(
    runs: ChangeSimulator, pods: Sequence[int], deleted: Sequence[int], pressured: Sequence[str]
) -> dict[int, PlacementVerdict]:
    """Replay the scheduling of the new *pods* under one set of assumptions, and return the verdicts by pod index.

    The first snapshot's pods *deleted* are removed first, and the nodes *pressured* get the DiskPressure taint.
    """
    old = [pod for pod in pods if _created_unix_s(runs, pod) < runs.since_unix_s - TIMESTAMP_RESOLUTION_S]
    new = sorted((pod for pod in pods if pod not in old), key=lambda pod: _scheduling_time(runs, pod))
    if not new:
        return {}
    state, choices = _state_before(runs, _created_unix_s(runs, new[0])), dict[int, PlacementVerdict]()
    leaving = PodDepartures(runs, state)
    for row in deleted:
        if state.pod_exists[row]:
            state.delete(row)
    for node in pressured:
        state.taint(state.node_index[node], DISK_PRESSURE.taint)
    owners, before = _owners(runs, state), runs.pair.before
    templates = {before.slot(row): pod.template for row, pod in enumerate(before.cluster.pods)}

    def create(pod: int) -> int:
        manifest, slot = runs.pair.after.cluster.pods[pod], runs.pair.after.slot(pod)
        template = _with_known_pvcs(state, manifest.template, templates.get(slot))
        return create_trial_pod(state, manifest.name, template, owner=owners.get(slot.key, NO_OWNER))

    for pod in old:
        if _node_name(runs, pod) and runs.pair.after.cluster.pods[pod].phase not in TERMINAL_PHASES:
            state.bind(create(pod), _node_row(runs, state, pod))
    changes = list(runs.changes)
    for burst in _bursts(runs, new):
        leaving.advance_to(_scheduling_time(runs, burst[-1])[0] + TIMESTAMP_RESOLUTION_S)
        observed = [_ObservedPod(pod, create(pod), _node_row(runs, state, pod)) for pod in burst]
        needless = dict[int, PlacementVerdict]()
        while changes and _is_visible(runs, changes[0], burst):
            if changes[0].what == UNCORDONED:
                needless = _check_waits_for_uncordon(runs, state, observed, changes[0])
            _apply_change(state, changes.pop(0))
        intermediate = [_ObservedPod(-row, row, node) for row, node in leaving.create_intermediate_pods(changes)]
        placed = _OrderSearch(runs, state).place([pod for pod in observed if pod.node != PENDING] + intermediate)
        choices |= {pod: choice for pod, choice in placed.items() if pod >= 0} | needless
        for entry in intermediate:
            leaving.schedule_deletion(entry.row, runs.changed_unix_s(state.nodes[entry.node].name))
        for entry in observed:
            if runs.pair.after.cluster.pods[entry.pod].phase in TERMINAL_PHASES:
                state.delete(entry.row)  # frees its resources
    return choices | _check_pending(runs, state, new)


def _scheduling_time(runs: ChangeSimulator, pod: int) -> tuple[float, bool]:
    """Return the Unix time at which *pod* was scheduled, and whether its node had been drained and uncordoned.

    Only the first pod on such a node shows when it was uncordoned.
    """
    node, chosen_s = _node_name(runs, pod), runs.pair.after.cluster.pods[pod].scheduled_unix_s or 0.0
    decided_s = max(_created_unix_s(runs, pod), chosen_s)
    uncordoned = [change.since_unix_s for change in runs.changes if change.what == UNCORDONED and change.node == node]
    return (max(decided_s, uncordoned[0] or 0.0), True) if uncordoned else (decided_s, False)


def _is_visible(runs: ChangeSimulator, change: NodeChange, burst: Sequence[int]) -> bool:
    """Return True if the scheduler knew of *change* when it placed *burst*, a group of pods scheduled together."""
    if change.what == UNCORDONED:
        return any(_node_name(runs, pod) == change.node for pod in burst)
    return (change.since_unix_s or 0.0) <= _scheduling_time(runs, burst[-1])[0] + TIMESTAMP_RESOLUTION_S


def _with_known_pvcs(state: ClusterState, template: PodTemplate, before: PodTemplate | None) -> PodTemplate:
    """Return *template* or else *before*, whichever has PVCs that *state* knows. Otherwise drop the PVCs.

    PVC names differ between snapshots that were anonymized separately.
    """
    for known in (template, before):
        if known and all(key in state.storage.claims for key in known.persistent_claim_keys):
            return known
    return replace(template, claims=())


def _check_waits_for_uncordon(
    runs: ChangeSimulator, state: ClusterState, pods: Sequence[_ObservedPod], uncordoned: NodeChange
) -> dict[int, PlacementVerdict]:
    """Return negative verdicts for the *pods* that waited for the *uncordoned* node although other nodes fit them."""
    framework, node = Framework(state, runs.start.case.profile), state.node_index[uncordoned.node]
    latest_s = (uncordoned.since_unix_s or 0.0) - BINDING_DELAY_S
    waited = [pod for pod in pods if pod.node == node and _created_unix_s(runs, pod.pod) < latest_s]
    best = {pod.pod: _best_node_names(state, framework.explain(pod.row)) for pod in waited}
    return {pod: PlacementVerdict(False, names) for pod, names in best.items() if names}


def _check_pending(runs: ChangeSimulator, state: ClusterState, pods: Sequence[int]) -> dict[int, PlacementVerdict]:
    """Return the verdicts on those *pods* that are still Pending. That is correct only if no node fits them."""
    choices, keys = dict[int, PlacementVerdict](), {runs.pair.after.cluster.pods[pod].key: pod for pod in pods}
    framework = Framework(state, runs.start.case.profile)
    for row in state.pending_pods():
        pod = keys.get(state.pod_key(row))
        if pod is not None:
            best = _best_node_names(state, framework.explain(row))
            choices[pod] = PlacementVerdict(not best, best)
    return choices


def _is_unrelated_deletion(runs: ChangeSimulator, row: int) -> bool:
    """Return True if the missing pod *row* was on an unchanged node, in a namespace that both files cover."""
    pod = runs.pair.before.cluster.pods[row]
    return pod.node_name not in runs.changed_nodes and runs.pair.is_compared(pod.template.namespace)


def _state_before(runs: ChangeSimulator, created_unix_s: float) -> ClusterState:
    """Simulate the cluster until just before *created_unix_s*, and return its state.

    Pods that the simulation created are removed, so that the observed new pods can be placed instead.
    """
    _, aligned_s = runs.first_run
    until_s = aligned_s + runs.elapsed_s(created_unix_s) - TIMESTAMP_RESOLUTION_S
    if runs.first and runs.first.what in (LOST, UNREADY):
        until_s = max(until_s, aligned_s + TAINT_DELAY_S)
    timeline, _ = runs.simulate(0, max(BEGIN_S / 2, min(until_s, runs.horizon_s)))
    state = timeline.state
    for row in range(len(runs.pair.pods), len(state.pod_names)):
        if state.pod_exists[row]:
            state.delete(row)
    return state


def _apply_change(state: ClusterState, change: NodeChange) -> None:
    """Apply a node *change* to *state* as the scheduler would see it."""
    node = state.node_index[change.node]
    if change.what in (DRAINED, CORDONED):
        state.cordon(node)
    elif change.what == UNCORDONED:
        state.uncordon(node)
        state.untaint(node, UNSCHEDULABLE_KEY, NO_SCHEDULE)
    elif change.what == DELETED and state.node_exists[node]:
        state.remove_node(node)
    elif change.taint:
        state.taint(node, change.taint)
    elif change.what in CONDITIONS:
        state.mark_ready(node, CONDITIONS[change.what])
        for (condition, key), effect in product(TAINT_KEYS.items(), (NO_SCHEDULE, NO_EXECUTE)):
            if condition == CONDITIONS[change.what]:
                state.taint(node, Taint(key, "", effect))
            else:
                state.untaint(node, key, effect)


class _OrderSearch:
    """Searches for an order of a burst of pods in which the scheduler could have chosen each pod's node."""

    def __init__(self, runs: ChangeSimulator, state: ClusterState):
        self.profile = runs.start.case.profile
        self.state, self.framework = state, Framework(state, self.profile)
        self.is_partial, self.tries = bool(partial_snapshot_namespaces(state.cluster) or runs.pair.left_out), 0

    def place(self, pods: Sequence[_ObservedPod]) -> dict[int, PlacementVerdict]:
        """Bind all *pods* to their observed nodes, and judge whether the scheduler could have chosen each.

        The scheduling order is unknown, so the one that explains the most pods is searched for. The verdicts are keyed
        by pod index in the second snapshot.
        """
        order = self._greedy_order(pods)
        if len(order) < len(pods) <= MAX_SEARCHED_PODS:
            order = self._longest_order(list(pods), set())
        decided = not self.is_partial and len(pods) <= MAX_SEARCHED_PODS and self.tries <= MAX_TRIES
        choices = dict[int, PlacementVerdict]()
        for pod in [*order, *(pod for pod in pods if pod not in order)]:
            explanation = self.framework.explain(pod.row)
            choice = _judge_node(self.state, explanation, pod.node)
            is_known = decided and self.state.template_of(pod.row).scheduler_name == self.profile.scheduler_name
            if not choice.possible and not is_known and explanation.feasible[pod.node]:
                choice = PlacementVerdict(None, choice.best)
            if not self.state.node_exists[pod.node]:  # the node was deleted and joined again later
                choices[pod.pod] = PlacementVerdict(None, choice.best)
                continue
            choices[pod.pod] = choice
            self.framework.bind(pod.row, pod.node)
        return choices

    def _greedy_order(self, pods: Sequence[_ObservedPod]) -> list[_ObservedPod]:
        """Build an order greedily: take each pod as soon as its node is among the best. The order may be incomplete."""
        order, remaining, placed = list[_ObservedPod](), list(pods), True
        while remaining and placed:
            placed = False
            for pod in list(remaining):
                if self._can_be_next(pod):
                    self.state.bind(pod.row, pod.node)
                    remaining.remove(pod)
                    order.append(pod)
                    placed = True
        for pod in order:
            self._unbind(pod)
        return order

    def _longest_order(self, remaining: list[_ObservedPod], seen: set[frozenset[int]]) -> list[_ObservedPod]:
        """Find, by backtracking, the order that places the most of the *remaining* pods.

        The outcome depends only on the set of remaining pods, so sets in *seen* are not searched again.
        """
        longest, key = list[_ObservedPod](), frozenset(pod.pod for pod in remaining)
        if key in seen:
            return longest
        seen.add(key)
        for pod in remaining:
            if len(longest) == len(remaining) or self.tries > MAX_TRIES:
                break
            self.tries += 1
            if self._can_be_next(pod):
                self.state.bind(pod.row, pod.node)
                order = [pod, *self._longest_order([other for other in remaining if other is not pod], seen)]
                self._unbind(pod)
                longest = max(longest, order, key=len)
        return longest

    def _can_be_next(self, pod: _ObservedPod) -> bool:
        """Return True if the scheduler could choose the actual node of *pod* in the current state."""
        return bool(_judge_node(self.state, self.framework.explain(pod.row), pod.node).possible)

    def _unbind(self, pod: _ObservedPod) -> None:
        """Make *pod* Pending again. It gets a new row, because a state never unbinds a pod."""
        self.state.delete(pod.row)
        pod.row = _recreate_pod(self.state, pod.row)


def _judge_node(state: ClusterState, explanation: SchedulingExplanation, node: int) -> PlacementVerdict:
    """Decide whether the scheduler could choose *node*. From 100 nodes on it scores only some feasible nodes.

    Source: numFeasibleNodesToFind in kubernetes pkg/scheduler/schedule_one.go.
    """
    best = _best_node_names(state, explanation)
    if not explanation.feasible[node]:
        return PlacementVerdict(False, best)
    count, feasible = int(state.node_exists.sum()), int(explanation.feasible.sum())
    percent = max(MIN_FEASIBLE_PERCENT, 50 - count // 125)
    scored = min(feasible, max(MIN_FEASIBLE_NODES, count * percent // 100))
    better = int((explanation.total > explanation.total[node]).sum())
    return PlacementVerdict(better <= feasible - scored, best)


def _best_node_names(state: ClusterState, explanation: SchedulingExplanation) -> tuple[str, ...]:
    return tuple(state.nodes[node].name for node in explanation.best)


def _bursts(runs: ChangeSimulator, pods: Sequence[int]) -> Iterator[list[int]]:
    """Split *pods*, oldest first, into groups that were scheduled at most one second apart.

    The first pod on an uncordoned node starts a new group, because no earlier pod could have gone there.
    """
    burst, last_s, was_uncordoned = list[int](), 0.0, False
    for pod in pods:
        decided_s, on_uncordoned = _scheduling_time(runs, pod)
        if burst and (decided_s > last_s + TIMESTAMP_RESOLUTION_S or (on_uncordoned and not was_uncordoned)):
            yield burst
            burst = []
        burst.append(pod)
        last_s, was_uncordoned = decided_s, was_uncordoned or on_uncordoned
    yield burst


def _owners(runs: ChangeSimulator, state: ClusterState) -> dict[WorkloadKey, int]:
    """Map each workload to the row of its pods' controller in *state*."""
    owners = dict[WorkloadKey, int]()
    for row in range(len(runs.pair.pods)):
        owners.setdefault(runs.pair.before.slot(row).key, int(state.pod_owner[row]))
    return owners


def _created_unix_s(runs: ChangeSimulator, pod: int) -> float:
    return runs.pair.after.cluster.pods[pod].created_unix_s or runs.since_unix_s


def _node_name(runs: ChangeSimulator, pod: int) -> str:
    return runs.pair.after.cluster.pods[pod].node_name


def _recreate_pod(state: ClusterState, row: int) -> int:
    return create_trial_pod(state, state.pod_names[row], state.template_of(row), owner=int(state.pod_owner[row]))


def _node_row(runs: ChangeSimulator, state: ClusterState, pod: int) -> int:
    return state.node_index.get(_node_name(runs, pod), PENDING)


class PodDepartures:
    """Removes pods from *state* at the times at which they left their nodes. *state* starts as the first snapshot.

    If nodes are drained in turn, a replacement may land on a node that is drained later. The second snapshot then shows
    only the replacement's replacement.
    """

    def __init__(self, runs: ChangeSimulator, state: ClusterState):
        """Schedule the departure of each pod of *state* that ended, or left a changed node, between the snapshots."""
        self.runs, self.state = runs, state
        self._times_s = dict[int, float]()  # Unix time of departure, by row of the state
        self._ended = set[int]()  # rows of pods that the second snapshot lacks
        self._left, self._since_unix_s, self._until_unix_s = list[int](), 0.0, 0.0
        for row, pod in enumerate(runs.pair.pods):
            node = runs.pair.before.cluster.pods[row].node_name
            if (ended := runs.ended.get(row)) and state.pod_exists[row]:
                self.schedule_deletion(row, ended.unix_s)
            elif node not in runs.changed_nodes or not state.pod_exists[row]:
                continue
            elif pod is None:
                self.schedule_deletion(row, runs.changed_unix_s(node))
            elif pod.terminating:
                self._times_s[row] = pod.deleted_unix_s or runs.changed_unix_s(node)

    def schedule_deletion(self, row: int, until_unix_s: float) -> None:
        """Schedule the pod *row* to exist until *until_unix_s*, and to be deleted then."""
        self._times_s[row] = until_unix_s
        self._ended.add(row)

    def advance_to(self, until_unix_s: float) -> None:
        """Terminate or delete all pods that leave by *until_unix_s*."""
        self._since_unix_s, self._until_unix_s = self._until_unix_s, until_unix_s
        self._left = [row for row, time_s in self._times_s.items() if time_s <= until_unix_s]
        for row in self._left:
            del self._times_s[row]
            self.state.terminate(row, 0.0)
            if row in self._ended:
                self.state.delete(row)

    def create_intermediate_pods(self, later: Sequence[NodeChange]) -> list[tuple[int, int]]:
        """Create the replacement pods that were displaced again before the second snapshot. Return them as (row, node).

        They replace the pods that left in the last ``advance_to``. The node of each is the best-scoring one among those
        that the *later* changes empty. The pods are not bound yet.
        """
        emptied = {self.state.node_index[change.node]: change for change in later if change.what in EMPTYING_CHANGES}
        if not emptied:
            return []
        framework, new = Framework(self.state, self.runs.start.case.profile), list[tuple[int, int]]()
        for row in self._unreplaced_pods(min(change.since_unix_s or 0.0 for change in emptied.values())):
            created = _recreate_pod(self.state, row)
            explanation = framework.explain(created)
            node = max(emptied, key=lambda node: int(explanation.total[node]))
            if explanation.feasible[node]:
                new.append((created, node))
            else:
                self.state.delete(created)
        return new

    def _unreplaced_pods(self, until_unix_s: float) -> list[int]:
        """Return the pod rows that left in the last ``advance_to`` and got no replacement before *until_unix_s*."""
        gone = defaultdict[WorkloadKey, list[int]](list)
        for row in self._left:
            kind, name = pod_slot(self.state, int(self.state.pod_owner[row]), self.state.pod_key(row), "").key
            waits = kind == "StatefulSet" and row not in self._ended
            if not waits and kind not in NOT_RESCHEDULED_KINDS and (kind, name) not in self.runs.pair.workload_changes:
                gone[kind, name].append(row)
        pair = self.runs.pair
        new = (row for row in pair.new_pods if self._since_unix_s < pair.created_unix_s(row) < until_unix_s)
        seen = Counter(pair.after.slot(row).key for row in new)
        return [row for key, rows in gone.items() for row in rows[seen[key] :]]
