"""The node lifecycle controller (pkg/controller/nodelifecycle).

When a node's Lease is not renewed within the grace period, it marks the node Unknown, marks its pods not Ready and
taints it.
"""

import math
from collections.abc import Iterable

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.common.informer import TOLERANCE_S, Informer, next_tick_s
from gxsim.kube.controllers.common.sync_offsets import SyncOffsets
from gxsim.kube.controllers.node.lease import Leases
from gxsim.kube.controllers.node.taint_eviction import no_execute_taints
from gxsim.kube.state import NOT_READY, READY, UNKNOWN, ClusterState, Event
from gxsim.kube.state.columns import arrays_differ
from gxsim.kube.state.control_plane import HeldLease, MonitoredNodes, ZoneTaintQueue
from gxsim.kube.state.records import NodeLogCursor
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.model.k8s.node import Node, Taint

NOT_READY_KEY = "node.kubernetes.io/not-ready"
UNREACHABLE_KEY = "node.kubernetes.io/unreachable"
UNSCHEDULABLE_KEY = "node.kubernetes.io/unschedulable"
UNREACHABLE = Taint(UNREACHABLE_KEY, "", "NoExecute")
TAINT_KEYS = {NOT_READY: NOT_READY_KEY, UNKNOWN: UNREACHABLE_KEY}  # By Ready condition.
NO_SCHEDULE, NO_EXECUTE = "NoSchedule", "NoExecute"
LEASE_NOT_NEWER = "LeaseNotNewer"  # Event reason for a node whose clock was set back.
# Excludes a node from its zone's health (labelNodeDisruptionExclusion).
EXCLUDED_LABEL = "node.kubernetes.io/exclude-disruption"
NORMAL, PARTIAL, FULL = "Normal", "PartialDisruption", "FullDisruption"


class NodeLifecycle:
    """The node lifecycle controller, started at *now*.

    Its first pass is at *now* if *restarted*, otherwise as *phases* specifies.
    """

    def __init__(
        self,
        state: ClusterState,
        control_plane: ControlPlane,
        *,
        leases: Leases,
        informer: Informer,
        phases: SyncOffsets,
        now: float,
        restarted: bool = False,
    ):
        self.control_plane, self.leases, self.informer, self.raced = control_plane, leases, informer, phases.raced
        first_pass_s = float(now if restarted else phases.monitor_s)
        self.seen = state.records.get_or_create(
            MonitoredNodes, lambda: _initial_memory(state, first_pass_s, max(now, first_pass_s), restarted=restarted)
        )
        count = len(state.nodes)
        positions = {name: position for position, name in enumerate(phases.node_order)}
        rows = sorted(range(count), key=lambda row: positions.get(state.nodes[row].name, len(positions)))
        self.order = np.array(rows, np.int64)
        self.zone_keys = [_zone_key(node) for node in state.nodes]
        codes = {name: code for code, name in enumerate(dict.fromkeys(self.zone_keys))}
        self._zone_names, self._zone_codes = list(codes), np.array([codes[name] for name in self.zone_keys], np.intp)
        self._nodes = NodeLogCursor()
        self._tainted = set[int]()  # nodes with a NoExecute taint at the last pass
        self._counts_for_zone, self._label_revision = np.empty(0, bool), -1
        self._degradations_seen = -1

    # ---- controller interface -----------------------------------------------------------------------------------

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Sync node taints and pod readiness, and run a monitor pass if one is due. Return True on any change."""
        self._track_clock_skew(state, now)
        changed = False if self.leases.is_blind(now) else self._sync_no_schedule_taints(state, now)
        changed |= self._mark_pods(state, now)
        self._end_hung_pass(state, now)
        if self._is_tick(now) and self._needs_pass(state, now):
            self.informer.sync(state)
            changed |= self._monitor(state, now)
        return self._process_taint_queues(state, now) or changed

    def due(self, state: ClusterState, now: float) -> float:
        """Return when a pass next has work, a pod is marked not Ready, or a rate-limited taint is added."""
        times_s = [zone.next_s(now) for zone in self.seen.zones.values() if zone.waiting]
        earliest_s = max(now + TOLERANCE_S, self.seen.next_pass_s)
        if self._has_node_changes(state):
            times_s.append(self._next_pass_s(earliest_s))
        elif not self._sees_all_heartbeats(state, now) and len(overdue_s := self._overdue_s(state, now)):
            times_s.append(self._next_pass_s(max(earliest_s, float(overdue_s.min()))))
        return min([math.inf, *times_s, *self.seen.unmarked.values()])

    # ---- NoSchedule taints: immediate and not rate-limited ------------------------------------------------------

    def _sync_no_schedule_taints(self, state: ClusterState, now: float) -> bool:
        """Sync each node's NoSchedule taints with its Ready condition and cordon. Return True if any changed."""
        if not (
            arrays_differ(state.node_ready, self.seen.tainted)
            or arrays_differ(state.unschedulable, self.seen.unschedulable)
        ):
            return False
        changed = False
        for node in np.flatnonzero((state.node_ready != self.seen.tainted) & state.node_exists):
            condition = int(state.node_ready[node])
            for other, key in TAINT_KEYS.items():
                changed |= _set_taint(state, int(node), key, NO_SCHEDULE, now, present=other == condition)
        self.seen.tainted = state.node_ready.copy()
        for node in np.flatnonzero((state.unschedulable != self.seen.unschedulable) & state.node_exists):
            present = bool(state.unschedulable[node])
            changed |= _set_taint(state, int(node), UNSCHEDULABLE_KEY, NO_SCHEDULE, now, present=present)
        self.seen.unschedulable = state.unschedulable.copy()
        return changed

    # ---- clock skew ---------------------------------------------------------------------------------------------

    def _track_clock_skew(self, state: ClusterState, now: float) -> None:
        """Ignore the Lease renewals of each node whose clock changed until their renewTime exceeds the last one.

        Only such a renewal counts (tryUpdateNodeHealth), and the kubelet uses its own clock for it (newLease in
        component-helpers apimachinery/lease/controller.go).
        """
        if state.degradations.revision == self._degradations_seen:
            return
        self._degradations_seen = state.degradations.revision
        offsets_s, before_s = state.degradations.clock_offsets_s(), self.seen.clock_offsets_s
        for node in np.flatnonzero(offsets_s != before_s).tolist():
            if node in self._stale_lease_nodes(now):
                renewed_s, stamp_s, _ = self.seen.held[node]
            else:
                renewed_s = float(self.leases.renewed_s(now)[node])
                stamp_s = renewed_s + float(before_s[node])
            self.seen.held[node] = HeldLease(renewed_s, stamp_s, max(now, stamp_s - float(offsets_s[node])))
        self.seen.clock_offsets_s = offsets_s

    def _stale_lease_nodes(self, now: float) -> list[int]:
        """Return the nodes whose latest renewal looks no newer than the one before their clock was set back."""
        if not self.seen.held:
            return []
        renewed_s = self.leases.renewed_s(now)
        return [node for node, held in self.seen.held.items() if renewed_s[node] <= held.until_s + TOLERANCE_S]

    def _renewed_s(self, now: float) -> NDArray[np.float64]:
        """Return the time of each node's last accepted Lease renewal, with shape (nodes,)."""
        renewed_s = self.leases.renewed_s(now).copy()
        for node in self._stale_lease_nodes(now):
            renewed_s[node] = self.seen.held[node].renewed_s
        return renewed_s

    # ---- the monitor pass ---------------------------------------------------------------------------------------

    def _end_hung_pass(self, state: ClusterState, now: float) -> None:
        """Resume a pass that blocked on a write to a starting API server, and shift later passes to follow it."""
        began_s = self._next_pass_s(self.leases.starting_s)
        self.leases.starting_s = math.inf
        while began_s < now - TOLERANCE_S:
            if (self._overdue_s(state, now) <= began_s + TOLERANCE_S).any():
                self._delay_passes(now, now)
                return
            began_s += self.control_plane.node_monitor_period_s

    def _is_tick(self, now: float) -> bool:
        """Return True if a monitor pass is scheduled for *now* and has not run yet."""
        return now >= self.seen.next_pass_s - TOLERANCE_S and self._next_pass_s(now) <= now + TOLERANCE_S

    def _next_pass_s(self, time_s: float) -> float:
        """Return the time of the first monitor pass at or after *time_s*."""
        return float(next_tick_s(self.seen.first_pass_s, self.control_plane.node_monitor_period_s, time_s))

    def _probed_s(self, now: float) -> NDArray[np.float64]:
        """Return when a pass first saw each node's last renewal, with shape (nodes,).

        The grace period counts from then.
        """
        renewed_s = self._renewed_s(now)
        period_s = self.control_plane.node_monitor_period_s
        passes = np.ceil((renewed_s - TOLERANCE_S - self.seen.first_pass_s) / period_s)
        probed_s = np.maximum(self.seen.first_pass_s + passes * period_s, self.seen.seen_floor_s)
        return np.where(renewed_s == self.seen.before[0], self.seen.before[1], probed_s)

    def _sees_all_heartbeats(self, state: ClusterState, now: float) -> bool:
        return not (self.seen.held or self.leases.is_blind(now) or arrays_differ(self.leases.online, state.node_exists))

    def _overdue_s(self, state: ClusterState, now: float) -> NDArray[np.float64]:
        """Return when the grace period ends for each node whose heartbeats are missing but that is not yet Unknown."""
        silent = self.leases.silent(now)
        for node in self._stale_lease_nodes(now):
            silent[node] = True
        silent &= (state.node_ready != UNKNOWN) & state.node_exists
        if not np.count_nonzero(silent):
            return np.empty(0)
        silent &= ~self._changed_unseen(now)
        return (self._probed_s(now) + self.control_plane.node_monitor_grace_period_s)[silent]

    def _needs_pass(self, state: ClusterState, now: float) -> bool:
        """Return True if a monitor pass has work: a node changed, or its heartbeat grace period has ended."""
        return self._has_node_changes(state) or bool((self._overdue_s(state, now) <= now + TOLERANCE_S).any())

    def _has_node_changes(self, state: ClusterState) -> bool:
        """Return True if a Ready condition changed, or a node was added or removed, since the last pass."""
        return arrays_differ(state.node_ready, self.seen.passed) or arrays_differ(state.node_exists, self.seen.exists)

    def _monitor(self, state: ClusterState, now: float) -> bool:
        """Run one pass over all nodes (monitorNodeHealth), and return True if it changed anything."""
        self.seen.next_pass_s = self._next_pass_s(now + TOLERANCE_S + self.control_plane.node_monitor_period_s / 2)
        changed = self._register_new_nodes(state, now)
        grace_s = self.control_plane.node_monitor_grace_period_s
        overdue = (now + TOLERANCE_S >= self._probed_s(now) + grace_s) & ~self._changed_unseen(now)
        expired = np.flatnonzero(overdue & (state.node_ready != UNKNOWN) & state.node_exists).tolist()
        for node in expired:
            self._mark_unknown(state, node, now)
            changed = True
        for node in self._nodes_to_check(state):
            changed |= self._sync_execute_taint(state, node, now)
        changed |= self._handle_disruption(state, now)
        self.seen.passed = state.node_ready.copy()
        if expired and self.control_plane.node_monitor_marking_s:
            self._delay_passes(now, self.seen.next_pass_s + self.control_plane.node_monitor_marking_s)
        return changed

    def _nodes_to_check(self, state: ClusterState) -> list[int]:
        """Return the nodes that are not Ready or that have or await a NoExecute taint, in monitoring order."""
        revised = self._nodes.read_new(state.revised_nodes, len(state.nodes))
        self._tainted = {node for node in (*self._tainted, *revised) if no_execute_taints(state, node)}
        is_suspect = state.node_ready != READY
        is_suspect[[*self._tainted, *(node for zone in self.seen.zones.values() for node in zone.waiting)]] = True
        return list(self.order[(is_suspect & state.node_exists)[self.order]].tolist())

    def _delay_passes(self, now: float, next_pass_s: float) -> None:
        """Restart the pass schedule at *next_pass_s*, preserving when earlier renewals were observed."""
        self.seen.before = (self._renewed_s(now), self._probed_s(now))
        self.seen.first_pass_s = self.seen.next_pass_s = next_pass_s

    def _changed_unseen(self, now: float) -> NDArray[np.bool_]:
        """Return a (nodes,) mask of the Nodes changed while watches were down.

        Writes to them conflict and force a re-read.
        """
        if not self.leases.is_blind(now):
            self.seen.marked_blind.clear()
        changed = np.zeros(len(self.seen.passed), bool)
        changed[list(self.seen.marked_blind)] = True
        return changed

    def _register_new_nodes(self, state: ClusterState, now: float) -> bool:
        """Treat nodes that this process has not seen yet as reachable, removing their NoExecute taints."""
        changed = False
        for node in np.flatnonzero(state.node_exists & ~self.seen.exists):
            changed |= self._mark_reachable(state, int(node), now)
            self.seen.seen_floor_s[node] = max(self.seen.seen_floor_s[node], now)
        self.seen.exists = state.node_exists.copy()
        return changed

    def _mark_unknown(self, state: ClusterState, node: int, now: float) -> None:
        """Set the node's Ready condition to Unknown, and start marking its pods not Ready."""
        was_ready = state.node_ready[node] == READY
        if self.leases.is_blind(now):
            self.seen.marked_blind.add(node)
        state.mark_ready(node, UNKNOWN)
        is_renewed = node in self._stale_lease_nodes(now) and not self.leases.silent(now)[node]
        self.seen.held.pop(node, None)  # The current Lease is saved with the condition, so the next renewal counts.
        if not was_ready:
            return
        name = state.nodes[node].name
        if is_renewed:
            state.emit(Event(now, "Node", name, LEASE_NOT_NEWER, "its clock went backwards"))
        state.emit(Event(now, "Node", name, "NodeNotReady", f"Node {name} status is now: NodeNotReady"))
        pods = [pod for pod in self.informer.pods_on(node) if state.pod_ready[pod]]
        marking_s = self.control_plane.node_monitor_marking_s
        self.seen.unmarked |= {pod: now + marking_s * number / len(pods) for number, pod in enumerate(pods, 1)}
        self._mark_pods(state, now)

    def _mark_pods(self, state: ClusterState, now: float) -> bool:
        """Mark the pods of failed nodes not Ready, one at a time.

        The pass ends with the last one (MarkPodsNotReady).
        """
        pods = [pod for pod, time_s in self.seen.unmarked.items() if time_s <= now + TOLERANCE_S]
        for pod in pods:
            del self.seen.unmarked[pod]
            if state.pod_exists[pod] and state.pod_ready[pod]:
                state.mark_pod_not_ready(pod)
                state.emit(Event(now, "Pod", state.pod_key(pod), "NodeNotReady", "Node is not ready"))
        return bool(pods)

    def _sync_execute_taint(self, state: ClusterState, node: int, now: float) -> bool:
        """Queue the node for a NoExecute taint, or remove the taint if the node is Ready (processTaintBaseEviction).

        Every pass requeues a waiting node (markNodeForTainting), so waiting longer gives it no priority.
        """
        condition = int(state.node_ready[node])
        if condition == READY:
            return self._mark_reachable(state, node, now)
        existing_keys = [key for key in TAINT_KEYS.values() if _has_taint(state, node, key, NO_EXECUTE)]
        if TAINT_KEYS[condition] in existing_keys:
            return False
        if existing_keys:  # A taint for the other condition is swapped immediately.
            return self._apply_no_execute_taint(state, node, now)
        waiting = self._zone(node).waiting
        waiting.pop(node, None)
        waiting[node] = now + self.control_plane.taint_retry_s / 2
        return False

    def _mark_reachable(self, state: ClusterState, node: int, now: float) -> bool:
        """Remove the node's queued or applied not-ready and unreachable NoExecute taints. Return True if it had one."""
        self._zone(node).waiting.pop(node, None)
        removed = [_set_taint(state, node, key, NO_EXECUTE, now, present=False) for key in TAINT_KEYS.values()]
        return any(removed)

    # ---- NoExecute taints: rate-limited per zone ----------------------------------------------------------------

    def _zone(self, node: int) -> ZoneTaintQueue:
        """Return the rate-limited NoExecute taint queue of the node's zone, creating it if needed."""
        return self.seen.zones.setdefault(
            self.zone_keys[node], ZoneTaintQueue(rate=self.control_plane.node_eviction_rate)
        )

    def _process_taint_queues(self, state: ClusterState, now: float) -> bool:
        """Taint the queued nodes as far as each zone's rate limit allows. Return True if any taint changed."""
        changed = False
        for zone in self.seen.zones.values():
            while zone.next_s(now) <= now + TOLERANCE_S:
                node = min(zone.waiting, key=lambda n: zone.waiting[n])
                del zone.waiting[node]
                zone.tokens -= 1
                # A worker with a stale Node object considers it Ready and drops the request.
                if state.node_exists[node] and state.node_ready[node] != READY and not self.leases.is_blind(now):
                    changed |= self._apply_no_execute_taint(state, node, now)
        return changed

    def _apply_no_execute_taint(self, state: ClusterState, node: int, now: float) -> bool:
        """Set the NoExecute taint that matches the node's condition, and remove the other one."""
        condition = int(state.node_ready[node])
        changed = [
            _set_taint(state, node, key, NO_EXECUTE, now, present=other == condition)
            for other, key in TAINT_KEYS.items()
        ]
        return any(changed)

    # ---- disruption modes ---------------------------------------------------------------------------------------

    def _zone_states(self, state: ClusterState) -> dict[str, tuple[str, int]]:
        """Return each zone's disruption state and node count (ComputeZoneState)."""
        if state.label_revision != self._label_revision:
            self._label_revision = state.label_revision
            self._counts_for_zone = np.array([EXCLUDED_LABEL not in node.labels for node in state.nodes], bool)
        counted = state.node_exists & self._counts_for_zone
        sizes, unready_counts = (
            self._count_by_zone(nodes) for nodes in (counted, counted & (state.node_ready != READY))
        )
        result = {}
        for name, size in sizes.items():
            unready = unready_counts.get(name, 0)
            if unready == size:
                mode = FULL
            elif unready > 2 and unready / size >= self.control_plane.unhealthy_zone_threshold:
                mode = PARTIAL
            else:
                mode = NORMAL
            result[name] = (mode, size)
        return result

    def _count_by_zone(self, nodes: NDArray[np.bool_]) -> dict[str, int]:
        """Count the nodes in the mask *nodes* by zone, omitting zones that have none."""
        counts = np.bincount(self._zone_codes[nodes]).tolist()
        return {self._zone_names[code]: count for code, count in enumerate(counts) if count}

    def _handle_disruption(self, state: ClusterState, now: float) -> bool:
        """Set each zone's eviction rate from its disruption state (handleDisruption).

        When the cluster leaves full disruption, every node gets a new grace period. A zone with only excluded nodes has
        no state and keeps the normal rate.
        """
        states = self._zone_states(state)
        for name in states:
            self.seen.zones.setdefault(name, ZoneTaintQueue(rate=self.control_plane.node_eviction_rate))
        for name in self.seen.zones.keys() - self._count_by_zone(state.node_exists):
            del self.seen.zones[name]
        all_full = all(mode == FULL for mode, _ in states.values())
        was_full = all(self.seen.zones[name].state == FULL for name in states)
        if all_full:
            return False if was_full else self._stop_evictions(state, states, now)
        if was_full:
            self.seen.seen_floor_s[state.node_exists] = now
        changed = False
        for name, (mode, size) in states.items():
            zone = self.seen.zones[name]
            if was_full or zone.state != mode:
                if mode == PARTIAL:
                    changed |= self._taint_before_rate_cut(state, zone, now)
                zone.set_rate(now, self._rate(mode, size))
                zone.state = mode
        return changed

    def _wins_taint_race(self, state: ClusterState, node: int, zone: ZoneTaintQueue, now: float) -> bool:
        """Return True if the NoExecute worker taints *node* during the pass that stops evictions.

        The worker runs every 100 ms. A pass lowers the rate and cancels taints only at its end, using the nodes as it
        read them at its start. Recordings show that the node that completes a disruption is therefore still tainted if
        a token is available. ``raced`` names these nodes when they are known.
        """
        named = not self.leases.is_blind(now) if self.raced is None else state.nodes[node].name in self.raced
        return named and node in zone.waiting and zone.has_token(now + self.control_plane.taint_retry_s)

    def _taint_before_rate_cut(self, state: ClusterState, zone: ZoneTaintQueue, now: float) -> bool:
        """Taint the first queued node that the NoExecute worker reaches before the zone's eviction rate drops.

        Return True if a taint changed.
        """
        node = next((node for node in zone.waiting if self._wins_taint_race(state, node, zone, now)), None)
        return node is not None and self._taint_race_winner(state, node, zone, now)

    def _taint_race_winner(self, state: ClusterState, node: int, zone: ZoneTaintQueue, now: float) -> bool:
        """Dequeue *node* and taint it NoExecute, spending a rate limiter token. Return True if a taint changed."""
        zone.tokens -= 1
        del zone.waiting[node]
        return self._apply_no_execute_taint(state, node, now)

    def _stop_evictions(self, state: ClusterState, zones: Iterable[str], now: float) -> bool:
        """Remove NoExecute taints and stop evictions because every node is unhealthy (master disruption).

        A partitioned control plane is more likely than the failure of all nodes. Nodes that the worker taints during
        this pass keep their taint.
        """
        changed = False
        for node in self.order[state.node_exists[self.order]].tolist():
            zone = self._zone(node)
            if self._wins_taint_race(state, node, zone, now):
                changed |= self._taint_race_winner(state, node, zone, now)
            else:
                changed |= self._mark_reachable(state, node, now)
        for name in zones:
            self.seen.zones[name].set_rate(now, 0.0)
            self.seen.zones[name].state = FULL
        return changed

    def _rate(self, mode: str, size: int) -> float:
        """Return the eviction rate, in nodes per second, for a zone of *size* nodes in the disruption state *mode*."""
        if mode != PARTIAL:
            return self.control_plane.node_eviction_rate
        large = size > self.control_plane.large_cluster_size_threshold
        return self.control_plane.secondary_node_eviction_rate if large else 0.0


def _initial_memory(state: ClusterState, first_pass_s: float, next_pass_s: float, *, restarted: bool) -> MonitoredNodes:
    """Build the record of what the controller has observed about the nodes before its first pass.

    *first_pass_s* anchors the schedule of monitor passes, and *next_pass_s* is the earliest time for the next one. A
    *restarted* controller has seen no nodes or Leases, so every node gets a full grace period. Otherwise, nodes that
    the snapshot shows as not Ready are still processed in the first pass.
    """
    count = len(state.nodes)
    nan = np.full(count, np.nan)
    return MonitoredNodes(
        first_pass_s=first_pass_s,
        next_pass_s=next_pass_s,
        seen_floor_s=np.full(count, next_pass_s if restarted else -math.inf),
        passed=np.where((state.node_ready == READY) & (not restarted), READY, -1).astype(np.int8),
        tainted=np.full(count, -1, np.int8),
        exists=np.zeros(count, bool) if restarted else state.node_exists.copy(),
        unschedulable=~state.unschedulable,  # Inverted, so that the first sync visits every node.
        before=(nan, nan),
        clock_offsets_s=state.degradations.clock_offsets_s(),
    )


def _zone_key(node: Node) -> str:
    """Return the node's zone key, built from its region and zone labels (GetZoneKey).

    Unlabeled nodes share one zone.
    """
    region = node.labels.get("topology.kubernetes.io/region", "")
    zone = node.labels.get("topology.kubernetes.io/zone", "")
    return f"{region}:\x00:{zone}" if region or zone else ""


def _has_taint(state: ClusterState, node: int, key: str, effect: str) -> bool:
    return any(taint.key == key and taint.effect == effect for taint in state.taints[node])


def _set_taint(state: ClusterState, node: int, key: str, effect: str, now: float, *, present: bool) -> bool:
    """Add or remove a taint, and return True if that changed the node."""
    if _has_taint(state, node, key, effect) == present:
        return False
    if present:
        state.taint(node, Taint(key, "", effect), now)
    else:
        state.untaint(node, key, effect)
    return True
