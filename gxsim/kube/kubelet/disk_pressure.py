"""Node-pressure eviction for disks: image garbage collection, the DiskPressure condition and evictions.

The rules are in ``kernels.pressure``. Evicting a pod frees only what it wrote outside its PVCs. If a disk is full of
local-path volumes, evictions therefore continue until no pod is left.
"""

import math

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.common.informer import TOLERANCE_S, Informer, next_tick_s
from gxsim.kube.controllers.common.sync_offsets import SyncOffsets
from gxsim.kube.controllers.node.lease import Leases
from gxsim.kube.kubelet.disks import Disks
from gxsim.kube.kubelet.pressure import DISK_PRESSURE, NodePressure
from gxsim.kube.state import PHASE_FAILED, ClusterState, Event
from gxsim.kube.state.idle_retries import SkippedRetries
from gxsim.kube.state.node_resources import PressureState
from gxsim.model.k8s.control_plane import Kubelet as Parameters
from gxsim.util.kernels.pressure import collected_bytes, eviction_order, is_threshold_met, threshold


class DiskPressure:
    """The disk eviction managers of all kubelets. They act only on the nodes that are online in *leases*."""

    def __init__(
        self,
        disks: Disks,
        parameters: Parameters,
        *,
        leases: Leases,
        informer: Informer,
        phases: SyncOffsets,
        pressures: PressureState,
    ):
        self.disks, self.parameters, self.leases, self.informer = disks, parameters, leases, informer
        self.pressure = NodePressure(DISK_PRESSURE, parameters, phases.status_s, pressures)
        self.eviction_s, self.image_gc_s = phases.eviction_s, phases.image_gc_s
        disk = np.where(np.isfinite(disks.disk_bytes), disks.disk_bytes, 0.0)
        # On a shared disk the stricter threshold applies.
        share = max(parameters.nodefs_available, parameters.imagefs_available)
        self._min_available, self._reclaim = threshold(share, disk), threshold(parameters.minimum_reclaim, disk)
        self._collected_below = (1 - parameters.image_gc_high) * disk
        self.first_threshold_bytes = np.maximum(self._min_available, self._collected_below)
        self._next_s, self._next_gc_s = pressures.next_s, pressures.next_gc_s

    # ---- controller interface -----------------------------------------------------------------------------------

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Run the due image garbage collections and eviction checks, reject new pods and post DiskPressure.

        Return True on any change.
        """
        self.informer.sync(state)
        self.disks.sync(state, now)
        is_clear = self._is_clear_of_thresholds(now)
        changed = not is_clear and self._collect_images(state, now)
        # DaemonSet pods tolerate the taint but are rejected too.
        changed |= self.pressure.reject_new_pods(state, now, lambda template: True)
        for node in () if is_clear else np.flatnonzero(self._next_checks_s(now) <= now + TOLERANCE_S).tolist():
            changed |= self._check_node(state, node, now)
        return self.pressure.post_conditions(state, now, self.leases.online) or changed

    def due(self, state: ClusterState, now: float) -> float:
        if self.disks.never_fill and self._is_clear_of_thresholds(now):
            return self.pressure.due_s(self.leases.online)
        return self._due_s(self._next_checks_s(now), now)

    def busy_s(self, state: ClusterState, now: float, still_s: float) -> float:
        """Return when a kubelet next has work, ignoring nodes where eviction checks keep freeing nothing.

        Those are the nodes with such a check since the cluster last changed, at *still_s*.
        """
        return self._due_s(self._next_checks_s(now)[~self._idle(still_s)], now)

    def skip(self, state: ClusterState, still_s: float, until_s: float) -> None:
        """Fast-forward to *until_s* over the checks that would free nothing."""
        period_s = self.parameters.eviction_period_s
        for node in np.flatnonzero(self._idle(still_s)).tolist():
            if (checks := SkippedRetries.before(until_s, float(self._next_s[node]), period_s)).times:
                self.pressure.record_check(node, starved=True, now=checks.last_s)
                self._next_s[node] = checks.last_s + period_s

    def _idle(self, still_s: float) -> NDArray[np.bool_]:
        """Mask the online nodes whose check after *still_s* freed nothing and whose disk usage is not falling."""
        levels = self.disks.levels
        starved = self.pressure.starved_after(np.maximum(still_s, levels.since_s))
        return starved & (levels.rate >= 0) & self.leases.online

    def _due_s(self, checks_s: NDArray[np.float64], now: float) -> float:
        """Return the earliest of the eviction *checks_s*, image garbage collections and pending pressure updates."""
        first_s = min(checks_s.min(initial=math.inf), self._next_image_gc_s(now).min(initial=math.inf))
        return min(float(first_s), self.pressure.due_s(self.leases.online))

    # ---- timing of checks ---------------------------------------------------------------------------------------

    def _is_clear_of_thresholds(self, now: float) -> bool:
        """Return True if no node is under pressure and every disk is over a second away from both thresholds."""
        if self.disks.never_fill:
            return not np.count_nonzero(self.pressure.starved | self.pressure.condition)
        is_near = self.disks.available_bytes(now) - np.abs(self.disks.levels.rate) <= self.first_threshold_bytes
        return not np.count_nonzero(is_near | self.pressure.starved | self.pressure.condition | self._short_of_inodes())

    def _next_checks_s(self, now: float) -> NDArray[np.float64]:
        """Return the time of each node's next eviction check that finds or follows disk pressure."""
        falls_s = self.disks.falls_to_s(self._min_available - 1.0, now)  # The threshold is met only strictly below it.
        busy = self.pressure.starved | self.pressure.condition
        begins_s = np.where(self._short_of_inodes(), now, falls_s)
        first_s = next_tick_s(self.eviction_s, self.parameters.eviction_period_s, begins_s)
        checks_s = np.where(busy, self._next_s, np.maximum(first_s, self._next_s))
        return np.where(self.leases.online, checks_s, math.inf)

    def _next_image_gc_s(self, now: float) -> NDArray[np.float64]:
        """Return each node's next image garbage collection that will find high usage and unused images."""
        collects = self.leases.online & ((self.disks.unused_image_bytes >= 1.0) | (self.disks.unused_image_rates > 0))
        if not collects.any():
            return np.full(len(collects), math.inf)
        falls_s = self.disks.falls_to_s(self._collected_below, now)
        collects_s = np.maximum(
            next_tick_s(self.image_gc_s, self.parameters.image_gc_period_s, falls_s), self._next_gc_s
        )
        return np.where(collects, collects_s, math.inf)

    def _short_of_inodes(self) -> NDArray[np.bool_]:
        """Return a (nodes,) mask of the disks whose fraction of free inodes is below the eviction threshold."""
        return 1.0 - self.disks.inodes_used < self.parameters.inodes_free

    # ---- reclaiming disk space ----------------------------------------------------------------------------------

    def _check_node(self, state: ClusterState, node: int, now: float) -> bool:
        """Check the thresholds on *node*, removing unused images and then one pod if needed.

        Return True if it evicted.
        """
        is_short = self._is_short(node, now)
        self.pressure.record_check(node, starved=is_short, now=now)
        self._next_s[node] = now + self.parameters.eviction_period_s
        if is_short and (removable := self.disks.removable_bytes(node, now)) >= 1.0:
            self._remove_images(state, node, removable, now)
            is_short = self._is_short(node, now)
        return is_short and self._evict(state, node, now)

    def _is_short(self, node: int, now: float) -> bool:
        """Return True if the disk of *node* is below its eviction threshold for bytes or inodes."""
        available = self.disks.available_bytes(now)[node]
        lacks_bytes = is_threshold_met(
            available, self._min_available[node], self._reclaim[node], self.pressure.starved[node]
        )
        return bool(lacks_bytes | self._short_of_inodes()[node])

    def _collect_images(self, state: ClusterState, now: float) -> bool:
        """Run the periodic image garbage collection, which frees only down to its low threshold."""
        parameters, changed = self.parameters, False
        for node in np.flatnonzero(self._next_image_gc_s(now) <= now + TOLERANCE_S).tolist():
            disk = self.disks.disk_bytes[node]
            amount = collected_bytes(
                disk - self.disks.available_bytes(now)[node],
                disk,
                np.array(self.disks.removable_bytes(node, now)),
                high_share=parameters.image_gc_high,
                low_share=parameters.image_gc_low,
            )
            self._next_gc_s[node] = now + parameters.image_gc_period_s
            if amount > 0:
                self._remove_images(state, node, float(amount), now)
                changed = True
        return changed

    def _remove_images(self, state: ClusterState, node: int, amount_bytes: float, now: float) -> None:
        self.disks.collect_images(node, amount_bytes, now)
        message = f"removed {amount_bytes / 1000000000.0:.1f} GB of unused images"
        state.emit(Event(now, "Node", state.nodes[node].name, "ImageGarbageCollected", message))

    def _evict(self, state: ClusterState, node: int, now: float) -> bool:
        """Evict the highest-ranked pod on *node*, and return True if there was one.

        The next check follows its cleanup.
        """
        pods = self.informer.live_on(state, node)
        pods = [pod for pod in pods if not state.pod_terminating[pod] and pod not in self.pressure.rejecting]
        templates = [state.template_of(pod) for pod in pods]
        written_bytes = np.array([self.disks.written_bytes(pod, now) for pod in pods])
        requested = np.array([template.requests.get("ephemeral-storage", 0) for template in templates], float)
        priority = np.array([template.priority for template in templates])
        order = eviction_order(written_bytes, requested, priority, exempt=state.details.pod_static[pods])
        if len(order) == 0:
            return False
        first = pods[int(order[0])]
        message = "The node was low on resource: ephemeral-storage."
        state.emit(Event(now, "Pod", state.pod_key(first), "Evicted", message, resource="ephemeral-storage"))
        state.disrupt(first)
        state.finish(first, PHASE_FAILED)
        self.disks.sync(state, now)
        self._next_s[node] = now + self.parameters.eviction_cleanup_s
        return True
