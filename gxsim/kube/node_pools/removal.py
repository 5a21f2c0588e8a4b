"""The loop that removes nodes: apply the scale-down policies with their timers and budgets, and drain the nodes.

Real autoscalers look every ten seconds. This controller looks only after a change or when a timer ends, and only at the
nodes whose pods could fit elsewhere by their requests. It starts no removal while others are under way or nodes start.
"""

import math
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import ClassVar

import numpy as np

from gxsim.kube.controllers.common.informer import TOLERANCE_S
from gxsim.kube.controllers.disruption.eviction import Eviction
from gxsim.kube.controllers.volume.ephemeral_claims import create_trial_pod
from gxsim.kube.node_pools import group_scale_down
from gxsim.kube.node_pools.candidates import PriceList, RemovalPrecheck, Shape, find_usable_nodes, instance_type
from gxsim.kube.node_pools.capacity import pool_members
from gxsim.kube.node_pools.consolidation import NOTHING_IN_FLIGHT, Consolidator, DisruptionCommand, InFlight
from gxsim.kube.node_pools.disruption import (
    FAILED_TRIAL,
    Blocker,
    KeepCause,
    NodeDecision,
    ScaleDownAction,
    pods_to_move,
)
from gxsim.kube.node_pools.instances import retire
from gxsim.kube.node_pools.scale_up import is_running, record_launch
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import CPU, NO_OWNER, ClusterState, Event
from gxsim.kube.state.node_pools import PoolActivity, Removal, RemovalSetup, ScaleDownActivity
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.model.k8s.node_pool import AutoscalerFlags, NodePool, Scaler

POLLING_S, VALIDATION_S = 10.0, 15.0  # pollingPeriod and commandValidationDelay in karpenter pkg/controllers/disruption
# The work of consolidation in the units of WorkBudget, fitted to its CPU time on a production-shaped cluster.
LOOK_WORK, TRIAL_WORK, EVICTION_WORK = 10, 40, 12
RETRY_ALL_S = 3600.0  # assumed: this long after a change, all failed trials are repeated
ADVANCE_SHARE = 0.5  # of the work of a period; this much more is available from the start
# These four apply to cluster-autoscaler.
IDLE_S = 300.0  # assumed: after a look that finds nothing, changes are collected for this long
MIN_BACK_OFF_S = 900.0  # assumed: a node whose trial fails waits this long, doubled each time until requests fall
MIN_PAUSE_S = 1800.0  # assumed: the first pause after a drain that led to a new node
RESUME_SHARE = 0.95  # assumed: pauses and back-offs end once CPU requests fall to this share of their peak

MAX_DRAIN_S = 900.0  # assumed: a removal that takes longer is given up, and the node is uncordoned
NODE_REMOVED = "ScaleDown"  # reason of the Event
TRANSIENT_CAUSES = (KeepCause.PDB, KeepCause.NODE_BUDGET, KeepCause.TOO_MANY_UNREADY)


@dataclass(slots=True)
class Consolidation:
    """State record of Karpenter's commands and trials. Nodes are rows."""

    is_history: ClassVar[bool] = True
    work: int = 0
    commands: list[tuple[tuple[int, ...], int]] = field(default_factory=list)  # nodes, and the next free row then
    last_command_s: float = 0.0
    in_flight: InFlight = NOTHING_IN_FLIGHT
    blockers: dict[int, tuple[Blocker, ...]] = field(default_factory=dict)  # found since the last change
    retry_slack: dict[tuple[int, ...], Shape] = field(default_factory=dict)  # see Consolidator
    retry_s: float = math.inf  # when that is forgotten
    layouts: set[Hashable] = field(default_factory=set)  # of the cluster before each command, while settling
    relaunched: set[int] = field(default_factory=set)  # new nodes that only restored such a layout


class NodeRemover:
    """The scale-down loops of Karpenter and cluster-autoscaler."""

    def __init__(self, state: ClusterState, profile: SchedulerProfile, evictions: Eviction, setup: RemovalSetup):
        self._profile, self._evictions, self._setup = profile, evictions, setup
        self._scalers = [Scaler.KARPENTER] if setup.is_settling else [Scaler.KARPENTER, Scaler.CLUSTER_AUTOSCALER]
        self._pools = [pool for pool in state.cluster.node_pools if pool.autoscaler and pool.scaler in self._scalers]
        self._karpenter = state.records.get_or_create(Consolidation)
        self._activity = state.records.get_or_create(ScaleDownActivity)
        self._launches = state.records.get_or_create(PoolActivity)
        self._start_unix_s = state.cluster.measured.replay_start_unix_s or 0.0
        self._seen = -1, -1
        self._prices = PriceList([pool for pool in self._pools if pool.scaler is Scaler.KARPENTER])

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Advance the removals that are under way, or start new ones. Return True if a node changed."""
        if not self._pools:
            return False
        self._track_changes(state, now)
        if self._activity.removing:
            return sum(self._advance(state, node, now) for node in [*self._activity.removing]) > 0
        if self.due(state, now) > now + TOLERANCE_S:
            return False
        self._look(state, now)
        return bool(self._activity.removing)

    def due(self, state: ClusterState, now: float) -> float:
        if removing := self._activity.removing:
            return min(removal.since_s for removal in removing.values()) + MAX_DRAIN_S
        return self._activity.look_s if self._pools and not self._launches.starting else math.inf

    # ---- when to look

    def _track_changes(self, state: ClusterState, now: float) -> None:
        """Note on which nodes pods came or went, and schedule a look if a node may have become removable."""
        activity, seen = self._activity, (len(state.touched), state.node_revision)
        if seen == self._seen:
            return
        self._seen, has_joined = seen, len(state.nodes) > len(activity.requested)
        is_relevant = has_joined or activity.awaits_change or bool(activity.unneeded_s)
        nodes = {binding.node for binding in activity.bindings.read_new(state.journal)}
        for node in sorted(nodes.union(range(len(activity.requested), len(state.nodes)))):
            amounts, before = tuple(state.requested[node].tolist()), activity.requested.get(node, ())
            if amounts != before:
                activity.requested[node], activity.pod_event_s[node] = amounts, now
                is_relevant |= amounts < before
        if is_relevant:
            self._karpenter.blockers.clear()
            self._karpenter.retry_s = min(self._karpenter.retry_s, now + RETRY_ALL_S)
        if has_joined:
            activity.look_s = now + VALIDATION_S  # Pending pods are bound first.
        elif is_relevant:
            activity.look_s = min(activity.look_s, max(now + VALIDATION_S, activity.idle_until_s))

    def _wake_at(self, time_s: float) -> None:
        self._activity.look_s = min(self._activity.look_s, time_s)

    # ---- which nodes go

    def _look(self, state: ClusterState, now: float) -> None:
        """Start the removals that each running autoscaler decides on."""
        activity = self._activity
        activity.look_s, activity.awaits_change = math.inf, False
        activity.idle_until_s = now + IDLE_S
        for scaler in self._scalers:
            pools = [pool for pool in self._pools if pool.scaler is scaler]
            if not pools or pools[0].autoscaler is None or activity.removing:
                continue
            if not is_running(state, pools[0].autoscaler):
                activity.awaits_change = True
            elif scaler is Scaler.KARPENTER:
                self._consolidate(state, pools, now)
            else:
                self._scale_down_groups(state, pools, pools[0].autoscaler.flags, now)
        if activity.removing:
            self._wake_at(now + VALIDATION_S)
            activity.idle_until_s = now

    def _pause_futile_drains(self, state: ClusterState, now: float) -> None:
        """Pause drains if the last one led to a new node, for twice as long each time until requests fall.

        The scheduler can place evicted pods worse than the trial did, so that one removal follows another without end.
        """
        activity = self._activity
        requested_milli = int(state.requested[:, CPU].sum())
        activity.peak_requested_milli = max(activity.peak_requested_milli, requested_milli)
        if requested_milli < RESUME_SHARE * activity.peak_requested_milli:
            activity.peak_requested_milli, activity.pause_s, activity.paused_until_s = requested_milli, 0.0, now
            activity.back_offs.clear()
        elif self._launches.launch_count > activity.launches_at_drain:
            activity.pause_s = max(2 * activity.pause_s, MIN_PAUSE_S)
            activity.paused_until_s = now + activity.pause_s
        activity.launches_at_drain = math.inf

    def _decide(
        self, state: ClusterState, pools: Sequence[NodePool], nodes: Sequence[int], now: float
    ) -> Iterator[NodeDecision]:
        """Yield cluster-autoscaler's decisions to remove some of *nodes*, and note what keeps the others."""
        if not nodes:
            return
        back_offs, due = self._activity.back_offs, set[int]()
        occupied = set(state.pod_node[pods_to_move(state, nodes)].tolist())
        for node in nodes:
            until_s = max(back_offs[node][0] if node in back_offs else now, self._activity.paused_until_s)
            if until_s > now + TOLERANCE_S and node in occupied:
                self._wake_at(until_s)
                self._activity.was_throttled |= self._activity.paused_until_s > now + TOLERANCE_S
            else:
                due.add(node)
        for decision in group_scale_down.decide(state, pools, self._profile, due, len(due)) if due else ():
            causes = {blocker.cause for blocker in decision.blockers}
            if not causes.isdisjoint(FAILED_TRIAL) and not decision.is_left_over:
                _, last_s = back_offs.get(decision.node, (now, 0.0))
                length_s = max(2 * last_s, MIN_BACK_OFF_S)
                back_offs[decision.node] = now + length_s, length_s
            if causes:
                self._note_blockers(decision, now)
            else:
                yield decision

    def _note_blockers(self, decision: NodeDecision, now: float) -> None:
        """Record if a node stays only for lack of input, or arrange another look if its blockers may pass."""
        causes = {blocker.cause for blocker in decision.blockers}
        if decision.action is ScaleDownAction.UNKNOWN and decision.pool:
            self._activity.undecided.add(decision.pool.name)
        elif causes.issubset(TRANSIENT_CAUSES):
            self._activity.awaits_change = True
            if KeepCause.NODE_BUDGET in causes and decision.pool and _has_scheduled_budget(decision.pool):
                self._wake_at(now + IDLE_S)

    def _find_candidates(self, state: ClusterState, pools: Sequence[NodePool], now: float) -> dict[int, NodePool]:
        """Return the healthy nodes whose ``consolidateAfter`` has passed, or all nodes while settling."""
        members = {node: pool for pool in pools for node in pool_members(state, pool)}
        if self._setup.is_settling:
            record = self._karpenter
            if _summarise_layout(state) in record.layouts:
                nodes, first_new = record.commands[-1]
                record.relaunched.update(nodes, range(first_new, len(state.nodes)))
            return {node: pool for node, pool in members.items() if node not in record.relaunched}
        is_usable, candidates = find_usable_nodes(state), {}
        for node in filter(is_usable.item, members):
            settings = members[node].disruption
            ready_s = self._activity.pod_event_s[node] + VALIDATION_S
            ready_s += settings.consolidate_after_s if settings else 0.0
            if ready_s <= now + TOLERANCE_S:
                candidates[node] = members[node]
            else:
                self._wake_at(max(ready_s, now + POLLING_S))
        return candidates

    def _consolidate(self, state: ClusterState, pools: Sequence[NodePool], now: float) -> None:
        """Begin Karpenter's next command."""
        record, candidates = self._karpenter, self._find_candidates(state, pools, now)
        if record.retry_s <= now + TOLERANCE_S:
            record.retry_slack, record.retry_s = {}, math.inf
        self._wake_at(record.retry_s)
        command, record.in_flight = self._find_command(state, candidates, now), NOTHING_IN_FLIGHT
        if command:
            if self._setup.is_settling:
                record.layouts.add(_summarise_layout(state))
            record.commands.append((command.nodes, len(state.nodes)))
            deleting = tuple(candidates[node].name for node in command.nodes)
            record.last_command_s, record.in_flight = now, InFlight(command.nominated | {len(state.nodes)}, deleting)
            record.work += EVICTION_WORK * len(pods_to_move(state, command.nodes))
            self._begin(state, command, now)

    def _find_command(
        self, state: ClusterState, candidates: dict[int, NodePool], now: float
    ) -> DisruptionCommand | None:
        """Let Karpenter look at *candidates*. While its work is used up, it only deletes empty nodes."""
        activity, record, setup = self._activity, self._karpenter, self._setup
        times_s = (state.cluster.taken_unix_s, math.inf) if setup.is_settling else (self._start_unix_s + now, now)
        look = Consolidator(state, candidates, self._profile, self._prices, *times_s)
        look.retry_slack = record.retry_slack
        look.blockers |= {node: kept for node, kept in record.blockers.items() if node in candidates}
        work_left = setup.work * (1.0 if setup.is_settling else ADVANCE_SHARE + now / setup.period_s) - record.work
        if work_left <= 0:
            activity.was_throttled, activity.look_s = True, now + IDLE_S
            return look.delete_empty()
        max_trials = work_left / TRIAL_WORK if setup.is_settling else math.inf
        command = look.find_command(record.in_flight, max_trials, tries_all=setup.is_settling)
        activity.idle_until_s = now
        record.work += LOOK_WORK + TRIAL_WORK * look.trial_count
        for node, blockers in look.blockers.items():
            if blockers[0].cause in FAILED_TRIAL:
                record.blockers[node] = blockers
            self._note_blockers(NodeDecision(node=node, pool=candidates[node], blockers=blockers), now)
        return command

    def _scale_down_groups(
        self, state: ClusterState, pools: Sequence[NodePool], flags: AutoscalerFlags, now: float
    ) -> None:
        """Let cluster-autoscaler remove the nodes that have been unneeded for long enough since its last scale-up."""
        activity = self._activity
        self._pause_futile_drains(state, now)
        precheck = RemovalPrecheck(state)
        nodes = [node for pool in pools for node in pool_members(state, pool) if precheck.may_fit([node])]
        unneeded = list(self._decide(state, pools, nodes, now))
        activity.unneeded_s = {decision.node: activity.unneeded_s.get(decision.node, now) for decision in unneeded}
        names = {pool.name for pool in pools}
        launches = (launch for launch in self._launches.joined if launch.pool in names)
        added_s = max((launch.requested_s for launch in launches), default=-math.inf)
        drains = 0
        for decision in unneeded:
            unneeded_until_s = activity.unneeded_s[decision.node] + flags.scale_down_unneeded_time_s
            ready_s = max(unneeded_until_s, added_s + flags.scale_down_delay_after_add_s)
            if ready_s > now + TOLERANCE_S:
                self._wake_at(ready_s)
                continue
            drains += bool(pods_to_move(state, [decision.node]))
            if drains > flags.max_drain_parallelism or len(activity.removing) >= flags.max_scale_down_parallelism:
                break
            self._begin(state, DisruptionCommand((decision.node,)), now)

    # ---- one removal

    def _begin(self, state: ClusterState, command: DisruptionCommand, now: float) -> None:
        """Cordon the nodes of *command*, and launch their replacement or else drain them."""
        awaits = ""
        if new := command.replacement:
            record_launch(state, new.pool, new.offering, now)
            awaits = self._launches.starting[-1].node.name
        for node in command.nodes:
            state.cordon(node)
            retire(state, node)
            self._activity.removing[node] = Removal(now, awaits)
            if not awaits:
                self._drain(state, node, now)

    def _drain(self, state: ClusterState, node: int, now: float) -> None:
        if pods := pods_to_move(state, [node]):
            self._activity.evicted += pods
            self._activity.launches_at_drain = self._launches.launch_count
        for pod in pods:
            if self._setup.is_settling and state.pod_owner[pod] == NO_OWNER:
                # Its owner is not simulated, and its disappearance must not count as a saving.
                state.delete(pod)
                create_trial_pod(state, state.pod_names[pod], state.template_of(pod))
        self._evictions.drain(state, node, now)

    def _advance(self, state: ClusterState, node: int, now: float) -> bool:
        """Drain *node* once its replacement has joined, and delete it once it is empty. Return True on a change."""
        activity = self._activity
        removal = activity.removing[node]
        if removal.awaits in state.node_index:
            activity.removing[node] = Removal(now)
            self._drain(state, node, now)
        elif not removal.awaits and node not in self._evictions.drains and not pods_to_move(state, [node]):
            for pod in np.flatnonzero(state.pod_exists & (state.pod_node == node)).tolist():
                state.delete(pod, keep_claims=True)
            state.remove_node(node)
            state.emit(Event(now, "Node", state.nodes[node].name, NODE_REMOVED, "removed by its autoscaler"))
            activity.removed.append(node)
            self._finish(node, now)
        elif removal.since_s + MAX_DRAIN_S <= now + TOLERANCE_S:
            staying = set(pods_on_nodes(state, [node]))
            activity.evicted = [pod for pod in activity.evicted if pod not in staying]
            self._evictions.stop_drain(node)
            self._launches.replaced.discard(node)
            state.uncordon(node)
            self._finish(node, now)
        else:
            return False
        return True

    def _finish(self, node: int, now: float) -> None:
        del self._activity.removing[node]
        self._activity.unneeded_s.pop(node, None)
        self._activity.look_s = now + VALIDATION_S


def _summarise_layout(state: ClusterState) -> Hashable:
    """Return a key that is equal for clusters with the same instance types and requests."""
    rows = np.flatnonzero(state.node_exists).tolist()
    return tuple(sorted((instance_type(state.nodes[row]), state.requested[row].tobytes()) for row in rows))


def _has_scheduled_budget(pool: NodePool) -> bool:
    return pool.disruption is not None and any(budget.schedule for budget in pool.disruption.budgets)
