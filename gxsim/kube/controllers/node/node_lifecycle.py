"""Node lifecycle: from a silent Lease to Unknown, not-ready pods and taints (pkg/controller/nodelifecycle)."""

import math
from collections.abc import Iterable

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.common.informer import TOLERANCE_S, Informer
from gxsim.kube.controllers.common.sync_offsets import Phases
from gxsim.kube.controllers.node.lease import Leases
from gxsim.kube.controllers.node.taint_eviction import execute_taints
from gxsim.kube.state import NOT_READY, READY, UNKNOWN, ClusterState, Event
from gxsim.kube.state.columns import differ
from gxsim.kube.state.control_plane import HeldLease, MonitoredNodes, Zone
from gxsim.kube.state.records import NodeLog
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.model.k8s.node import Node, Taint

NOT_READY_KEY = "node.kubernetes.io/not-ready"
UNREACHABLE_KEY = "node.kubernetes.io/unreachable"
UNSCHEDULABLE_KEY = "node.kubernetes.io/unschedulable"
UNREACHABLE = Taint(UNREACHABLE_KEY, "", "NoExecute")
TAINT_KEYS = {NOT_READY: NOT_READY_KEY, UNKNOWN: UNREACHABLE_KEY}  # by condition
NO_SCHEDULE, NO_EXECUTE = "NoSchedule", "NoExecute"
LEASE_NOT_NEWER = "LeaseNotNewer"  # the reason of the Event of a node whose clock has gone back
EXCLUDED_LABEL = "node.kubernetes.io/exclude-disruption"  # it counts for no zone (labelNodeDisruptionExclusion)
NORMAL, PARTIAL, FULL = "Normal", "PartialDisruption", "FullDisruption"


class NodeLifecycle:
    """Node lifecycle controller, started at *now*; its passes begin then if it is *restarted*, else as *phases* say."""

    def __init__(
        self,
        state: ClusterState,
        control_plane: ControlPlane,
        *,
        leases: Leases,
        informer: Informer,
        phases: Phases,
        now: float,
        restarted: bool = False,
    ):
        self.control_plane, self.leases, self.informer, self.raced = control_plane, leases, informer, phases.raced
        first_pass_s = float(now if restarted else phases.monitor_s)
        self.seen = state.records.take(
            MonitoredNodes, lambda: _unseen(state, first_pass_s, max(now, first_pass_s), restarted=restarted)
        )
        count = len(state.nodes)
        places = {name: place for place, name in enumerate(phases.node_order)}
        rows = sorted(range(count), key=lambda row: places.get(state.nodes[row].name, len(places)))
        self.order = np.array(rows, np.int64)
        self.zone_of = [_zone(node) for node in state.nodes]
        codes = {name: code for code, name in enumerate(dict.fromkeys(self.zone_of))}
        self._zone_names, self._zone_codes = list(codes), np.array([codes[name] for name in self.zone_of], np.intp)
        self._nodes, self._tainted = NodeLog(), set[int]()  # those with a NoExecute taint, as of the last pass
        self._counts_for_zone, self._label_revision = np.empty(0, bool), -1
        self._degradations_seen = -1

    # ---- what it does -------------------------------------------------------------------------------------------

    def reconcile(self, state: ClusterState, now: float) -> bool:
        self._follow_clocks(state, now)
        changed = False if self.leases.is_blind(now) else self._schedule_taints(state, now)
        changed |= self._mark_pods(state, now)
        self._end_hung_pass(state, now)
        if self._is_tick(now) and self._wants_pass(state, now):
            self.informer.follow(state)
            changed |= self._monitor(state, now)
        return self._execute_taints(state, now) or changed

    def due(self, state: ClusterState, now: float) -> float:
        """The next pass that will find something, the next pod to mark, or the next token for a waiting node."""
        after = self._tick(max(now + TOLERANCE_S, self.seen.next_pass_s))
        news = after if self._has_news(state) else math.inf
        overdue = self._overdue_s(state, now)
        late = max(after, self._tick(float(overdue.min()))) if len(overdue) else math.inf
        return min(news, late, *(zone.next_s(now) for zone in self.seen.zones.values()), *self.seen.unmarked.values())

    # ---- NoSchedule: at once, without a limit -------------------------------------------------------------------

    def _schedule_taints(self, state: ClusterState, now: float) -> bool:
        if not (differ(state.node_ready, self.seen.tainted) or differ(state.unschedulable, self.seen.unschedulable)):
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

    # ---- clocks that go back ------------------------------------------------------------------------------------

    def _follow_clocks(self, state: ClusterState, now: float) -> None:
        """Hold on to the last renewal of each node whose clock is set, until one has a later renewTime.

        Only such a renewal counts (tryUpdateNodeHealth), and the kubelet takes the time from its own clock (newLease in
        component-helpers apimachinery/lease/controller.go).
        """
        if state.degradations.revision == self._degradations_seen:
            return
        self._degradations_seen = state.degradations.revision
        offsets_s, before_s = state.degradations.clock_offsets_s(), self.seen.clock_offsets_s
        for node in np.flatnonzero(offsets_s != before_s).tolist():
            if node in self._stale(now):
                renewed_s, stamp_s, _ = self.seen.held[node]
            else:
                renewed_s = float(self.leases.renewed_s(now)[node])
                stamp_s = renewed_s + float(before_s[node])
            self.seen.held[node] = HeldLease(renewed_s, stamp_s, max(now, stamp_s - float(offsets_s[node])))
        self.seen.clock_offsets_s = offsets_s

    def _stale(self, now: float) -> list[int]:
        """Nodes whose last renewal is not newer than one before their clock was set."""
        if not self.seen.held:
            return []
        renewed_s = self.leases.renewed_s(now)
        return [node for node, held in self.seen.held.items() if renewed_s[node] <= held.until_s + TOLERANCE_S]

    def _renewed_s(self, now: float) -> NDArray[np.float64]:
        """(nodes,) the last renewal of each Lease that has counted."""
        renewed_s = self.leases.renewed_s(now).copy()
        for node in self._stale(now):
            renewed_s[node] = self.seen.held[node].renewed_s
        return renewed_s

    # ---- the monitor pass ---------------------------------------------------------------------------------------

    def _end_hung_pass(self, state: ClusterState, now: float) -> None:
        """Let a pass that hung on its first write go on now that the API answers; later passes follow from here."""
        began_s = self._tick(self.leases.starting_s)
        self.leases.starting_s = math.inf
        while began_s < now - TOLERANCE_S:
            if (self._overdue_s(state, now) <= began_s + TOLERANCE_S).any():
                self._put_off_passes(now, now)
                return
            began_s += self.control_plane.node_monitor_period_s

    def _is_tick(self, now: float) -> bool:
        """Whether a pass that has not been made yet begins now."""
        return now >= self.seen.next_pass_s - TOLERANCE_S and self._tick(now) <= now + TOLERANCE_S

    def _tick(self, time_s: float) -> float:
        """The first pass at or after *time_s*."""
        if math.isinf(time_s):
            return time_s
        period_s = self.control_plane.node_monitor_period_s
        passes = math.ceil((time_s - TOLERANCE_S - self.seen.first_pass_s) / period_s)
        return self.seen.first_pass_s + passes * period_s

    def _probed_s(self, now: float) -> NDArray[np.float64]:
        """(nodes,) the pass that first saw each node's last renewal: grace counts from there, by the own clock."""
        renewed_s = self._renewed_s(now)
        period_s = self.control_plane.node_monitor_period_s
        passes = np.ceil((renewed_s - TOLERANCE_S - self.seen.first_pass_s) / period_s)
        probed_s = np.maximum(self.seen.first_pass_s + passes * period_s, self.seen.seen_floor_s)
        return np.where(renewed_s == self.seen.before[0], self.seen.before[1], probed_s)

    def _overdue_s(self, state: ClusterState, now: float) -> NDArray[np.float64]:
        """Times after which silent nodes that do not count as Unknown yet will."""
        silent = self.leases.silent(now)
        for node in self._stale(now):
            silent[node] = True
        silent &= (state.node_ready != UNKNOWN) & state.node_exists
        if not np.count_nonzero(silent):
            return np.empty(0)
        silent &= ~self._changed_unseen(now)
        return (self._probed_s(now) + self.control_plane.node_monitor_grace_period_s)[silent]

    def _wants_pass(self, state: ClusterState, now: float) -> bool:
        return self._has_news(state) or bool((self._overdue_s(state, now) <= now + TOLERANCE_S).any())

    def _has_news(self, state: ClusterState) -> bool:
        """Whether a condition changed since the last pass, or a node came or went."""
        return differ(state.node_ready, self.seen.passed) or differ(state.node_exists, self.seen.exists)

    def _monitor(self, state: ClusterState, now: float) -> bool:
        """One pass over all nodes (monitorNodeHealth)."""
        self.seen.next_pass_s = self._tick(now + TOLERANCE_S + self.control_plane.node_monitor_period_s / 2)
        changed = self._take_added(state, now)
        grace_s = self.control_plane.node_monitor_grace_period_s
        overdue = (now + TOLERANCE_S >= self._probed_s(now) + grace_s) & ~self._changed_unseen(now)
        lost = np.flatnonzero(overdue & (state.node_ready != UNKNOWN) & state.node_exists).tolist()
        for node in lost:
            self._mark_unknown(state, node, now)
            changed = True
        for node in self._suspects(state):
            changed |= self._sync_execute_taint(state, node, now)
        changed |= self._handle_disruption(state, now)
        self.seen.passed = state.node_ready.copy()
        if lost and self.control_plane.node_monitor_marking_s:
            self._put_off_passes(now, self.seen.next_pass_s + self.control_plane.node_monitor_marking_s)
        return changed

    def _suspects(self, state: ClusterState) -> list[int]:
        """The nodes for which a pass may have something to do, in its order."""
        revised = self._nodes.news(state.revised_nodes, len(state.nodes))
        self._tainted = {node for node in (*self._tainted, *revised) if execute_taints(state, node)}
        is_suspect = state.node_ready != READY
        is_suspect[[*self._tainted, *(node for zone in self.seen.zones.values() for node in zone.waiting)]] = True
        return list(self.order[(is_suspect & state.node_exists)[self.order]].tolist())

    def _put_off_passes(self, now: float, next_pass_s: float) -> None:
        """Let passes follow from *next_pass_s*; renewals that have been seen keep the time of the pass that did."""
        self.seen.before = (self._renewed_s(now), self._probed_s(now))
        self.seen.first_pass_s = self.seen.next_pass_s = next_pass_s

    def _changed_unseen(self, now: float) -> NDArray[np.bool_]:
        """(nodes,) True where the Node changed since a blind controller saw it: its write conflicts, it looks again."""
        if not self.leases.is_blind(now):
            self.seen.marked_blind.clear()
        changed = np.zeros(len(self.seen.passed), bool)
        changed[list(self.seen.marked_blind)] = True
        return changed

    def _take_added(self, state: ClusterState, now: float) -> bool:
        """Nodes new to this process count as reachable, so a NoExecute taint they carry goes first."""
        changed = False
        for node in np.flatnonzero(state.node_exists & ~self.seen.exists):
            changed |= self._mark_reachable(state, int(node), now)
            self.seen.seen_floor_s[node] = max(self.seen.seen_floor_s[node], now)
        self.seen.exists = state.node_exists.copy()
        return changed

    def _mark_unknown(self, state: ClusterState, node: int, now: float) -> None:
        was_ready = state.node_ready[node] == READY
        if self.leases.is_blind(now):
            self.seen.marked_blind.add(node)
        state.mark_ready(node, UNKNOWN)
        is_renewed = node in self._stale(now) and not self.leases.silent(now)[node]
        self.seen.held.pop(node, None)  # with the condition the Lease is saved as it is, so that the next one is newer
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
        """Mark the pods of a lost node one after another; the pass ends with the last (MarkPodsNotReady)."""
        pods = [pod for pod, time_s in self.seen.unmarked.items() if time_s <= now + TOLERANCE_S]
        for pod in pods:
            del self.seen.unmarked[pod]
            if state.pod_exists[pod] and state.pod_ready[pod]:
                state.mark_pod_not_ready(pod)
                state.emit(Event(now, "Pod", state.pod_key(pod), "NodeNotReady", "Node is not ready"))
        return bool(pods)

    def _sync_execute_taint(self, state: ClusterState, node: int, now: float) -> bool:
        """Queue the node for NoExecute, or take the taint away (processTaintBaseEviction).

        Each pass queues a waiting node anew (markNodeForTainting), so that to have waited longer is no advantage.
        """
        condition = int(state.node_ready[node])
        if condition == READY:
            return self._mark_reachable(state, node, now)
        controller = [key for key in TAINT_KEYS.values() if _has_taint(state, node, key, NO_EXECUTE)]
        if TAINT_KEYS[condition] in controller:
            return False
        if controller:  # a taint for the other condition is swapped straight away
            return self._put_execute(state, node, now)
        waiting = self._zone(node).waiting
        waiting.pop(node, None)
        waiting[node] = now + self.control_plane.taint_retry_s / 2
        return False

    def _mark_reachable(self, state: ClusterState, node: int, now: float) -> bool:
        self._zone(node).waiting.pop(node, None)
        removed = [_set_taint(state, node, key, NO_EXECUTE, now, present=False) for key in TAINT_KEYS.values()]
        return any(removed)

    # ---- NoExecute: rate limited per zone -----------------------------------------------------------------------

    def _zone(self, node: int) -> Zone:
        return self.seen.zones.setdefault(self.zone_of[node], Zone(rate=self.control_plane.node_eviction_rate))

    def _execute_taints(self, state: ClusterState, now: float) -> bool:
        changed = False
        for zone in self.seen.zones.values():
            while zone.next_s(now) <= now + TOLERANCE_S:
                node = min(zone.waiting, key=lambda n: zone.waiting[n])
                del zone.waiting[node]
                zone.tokens -= 1
                # a worker that sees an old node object takes it for ready and drops the request
                if state.node_exists[node] and state.node_ready[node] != READY and not self.leases.is_blind(now):
                    changed |= self._put_execute(state, node, now)
        return changed

    def _put_execute(self, state: ClusterState, node: int, now: float) -> bool:
        condition = int(state.node_ready[node])
        changed = [
            _set_taint(state, node, key, NO_EXECUTE, now, present=other == condition)
            for other, key in TAINT_KEYS.items()
        ]
        return any(changed)

    # ---- disruption modes ---------------------------------------------------------------------------------------

    def _zone_states(self, state: ClusterState) -> dict[str, tuple[str, int]]:
        """Each zone's state and number of nodes (ComputeZoneState)."""
        if state.label_revision != self._label_revision:
            self._label_revision = state.label_revision
            self._counts_for_zone = np.array([EXCLUDED_LABEL not in node.labels for node in state.nodes], bool)
        counted = state.node_exists & self._counts_for_zone
        sizes, bad_ones = (self._by_zone(nodes) for nodes in (counted, counted & (state.node_ready != READY)))
        result = {}
        for name, size in sizes.items():
            bad = bad_ones.get(name, 0)
            if bad == size:
                mode = FULL
            elif bad > 2 and bad / size >= self.control_plane.unhealthy_zone_threshold:
                mode = PARTIAL
            else:
                mode = NORMAL
            result[name] = (mode, size)
        return result

    def _by_zone(self, nodes: NDArray[np.bool_]) -> dict[str, int]:
        """How many of *nodes*, a mask, each zone has that has any."""
        counts = np.bincount(self._zone_codes[nodes]).tolist()
        return {self._zone_names[code]: count for code, count in enumerate(counts) if count}

    def _handle_disruption(self, state: ClusterState, now: float) -> bool:
        """Give each zone the rate of its state; when a node answers again, also those still lost (handleDisruption).

        A zone of excluded nodes only has no state, and keeps the normal rate.
        """
        states = self._zone_states(state)
        for name in states:
            self.seen.zones.setdefault(name, Zone(rate=self.control_plane.node_eviction_rate))
        for name in self.seen.zones.keys() - self._by_zone(state.node_exists):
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
                    changed |= self._execute_meanwhile(state, zone, now)
                zone.set_rate(now, self._rate(mode, size))
                zone.state = mode
        return changed

    def _outruns(self, state: ClusterState, node: int, zone: Zone, now: float) -> bool:
        """Whether the NoExecute worker taints *node* during the pass that ends evictions.

        The worker runs every 100 ms, and a pass cuts the rate and cancels taints only at its end, by the nodes as it
        read them at its start. So the node that completes a disruption is tainted all the same if a token is free, as
        recordings show. ``raced`` names such nodes where it is known which they were.
        """
        named = not self.leases.is_blind(now) if self.raced is None else state.nodes[node].name in self.raced
        return named and node in zone.waiting and zone.accepts(now + self.control_plane.taint_retry_s)

    def _execute_meanwhile(self, state: ClusterState, zone: Zone, now: float) -> bool:
        """One taint for a free token before the zone's rate is cut."""
        node = next((node for node in zone.waiting if self._outruns(state, node, zone, now)), None)
        return node is not None and self._execute_outrun(state, node, zone, now)

    def _execute_outrun(self, state: ClusterState, node: int, zone: Zone, now: float) -> bool:
        zone.tokens -= 1
        del zone.waiting[node]
        return self._put_execute(state, node, now)

    def _stop_evictions(self, state: ClusterState, zones: Iterable[str], now: float) -> bool:
        """No node answers: more likely the control plane is cut off than that all are dead (master disruption).

        Nodes that the worker taints meanwhile keep their taint (``_outruns``).
        """
        changed = False
        for node in self.order[state.node_exists[self.order]].tolist():
            zone = self._zone(node)
            if self._outruns(state, node, zone, now):
                changed |= self._execute_outrun(state, node, zone, now)
            else:
                changed |= self._mark_reachable(state, node, now)
        for name in zones:
            self.seen.zones[name].set_rate(now, 0.0)
            self.seen.zones[name].state = FULL
        return changed

    def _rate(self, mode: str, size: int) -> float:
        if mode != PARTIAL:
            return self.control_plane.node_eviction_rate
        large = size > self.control_plane.large_cluster_size_threshold
        return self.control_plane.secondary_node_eviction_rate if large else 0.0


def _unseen(state: ClusterState, first_pass_s: float, next_pass_s: float, *, restarted: bool) -> MonitoredNodes:
    """Nodes as a process sees them before its first pass; one that is *restarted* has seen none.

    It has seen no Lease either, so that each node gets a full grace period from its first pass. What a snapshot says of
    a node that is not ready may still have to be acted on.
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
        unschedulable=~state.unschedulable,  # at first it looks at all
        before=(nan, nan),
        clock_offsets_s=state.degradations.clock_offsets_s(),
    )


def _zone(node: Node) -> str:
    """Region and zone labels together (GetZoneKey); a cluster without them is one zone."""
    region = node.labels.get("topology.kubernetes.io/region", "")
    zone = node.labels.get("topology.kubernetes.io/zone", "")
    return f"{region}:\x00:{zone}" if region or zone else ""


def _has_taint(state: ClusterState, node: int, key: str, effect: str) -> bool:
    return any(taint.key == key and taint.effect == effect for taint in state.taints[node])


def _set_taint(state: ClusterState, node: int, key: str, effect: str, now: float, *, present: bool) -> bool:
    """Put or remove a taint; whether that changed anything."""
    if _has_taint(state, node, key, effect) == present:
        return False
    if present:
        state.taint(node, Taint(key, "", effect), now)
    else:
        state.untaint(node, key, effect)
    return True
