"""Kubelets whose disk runs full: image garbage collection, DiskPressure, and evictions one by one.

The rules are those of ``kernels.pressure``. Evicting a pod frees what it wrote outside volumes; the data of its claims
stays where it is, so on a disk that is full of local-path volumes evictions go on until no pod is left.
"""

import math

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.common.informer import TOLERANCE_S, Informer, tick_s
from gxsim.kube.controllers.common.sync_offsets import Phases
from gxsim.kube.controllers.node.lease import Leases
from gxsim.kube.kubelet.disks import Disks
from gxsim.kube.kubelet.pressure import DISK_PRESSURE, NodePressure
from gxsim.kube.state import PHASE_FAILED, ClusterState, Event
from gxsim.kube.state.idle_retries import Tries
from gxsim.kube.state.node_resources import Pressures
from gxsim.model.k8s.control_plane import Kubelet as Parameters
from gxsim.util.kernels.pressure import collected_bytes, eviction_order, starved, threshold


class DiskPressure:
    """The eviction managers of all kubelets; *leases* says which of them live and reach the API server."""

    def __init__(
        self,
        disks: Disks,
        parameters: Parameters,
        *,
        leases: Leases,
        informer: Informer,
        phases: Phases,
        pressures: Pressures,
    ):
        """*pressures* is what the state knows of earlier pressure."""
        self.disks, self.parameters, self.leases, self.informer = disks, parameters, leases, informer
        self.pressure = NodePressure(DISK_PRESSURE, parameters, phases.status_s, pressures)
        self.eviction_s, self.image_gc_s = phases.eviction_s, phases.image_gc_s
        disk = np.where(np.isfinite(disks.disk_bytes), disks.disk_bytes, 0.0)
        share = max(parameters.nodefs_available, parameters.imagefs_available)  # of one disk the stricter one counts
        self._least, self._reclaim = threshold(share, disk), threshold(parameters.minimum_reclaim, disk)
        self._collected_below = (1 - parameters.image_gc_high) * disk
        self.first_threshold_bytes = np.maximum(self._least, self._collected_below)
        self._next_s, self._next_gc_s = pressures.next_s, pressures.next_gc_s

    # ---- what it does -------------------------------------------------------------------------------------------

    def reconcile(self, state: ClusterState, now: float) -> bool:
        self.informer.follow(state)
        self.disks.follow(state, now)
        is_calm = self._is_calm(now)
        changed = not is_calm and self._collect_images(state, now)
        changed |= self.pressure.refuse(state, now, lambda template: True)  # DaemonSets' pods tolerate the taint
        for node in () if is_calm else np.flatnonzero(self._looks_s(now) <= now + TOLERANCE_S).tolist():
            changed |= self._look(state, node, now)
        return self.pressure.tell(state, now, self.leases.online) or changed

    def due(self, state: ClusterState, now: float) -> float:
        if self.disks.have_room and self._is_calm(now):
            return self.pressure.due_s(self.leases.online)
        return self._due_s(self._looks_s(now), now)

    def busy_s(self, state: ClusterState, now: float, still_s: float) -> float:
        """When a kubelet has something else to do than an idle look (``engine.fast_forward``)."""
        return self._due_s(self._looks_s(now)[~self._idle(still_s)], now)

    def skip(self, state: ClusterState, still_s: float, until_s: float) -> None:
        """Count the idle looks before *until_s*."""
        period_s = self.parameters.eviction_period_s
        for node in np.flatnonzero(self._idle(still_s)).tolist():
            if (looks := Tries.before(until_s, float(self._next_s[node]), period_s)).times:
                self.pressure.see(node, starved=True, now=looks.last_s)
                self._next_s[node] = looks.last_s + period_s

    def _idle(self, still_s: float) -> NDArray[np.bool_]:
        """(nodes,) True where a look has found nothing to free on a disk that gets no more room."""
        levels = self.disks.levels
        starved = self.pressure.starved_after(np.maximum(still_s, levels.since_s))
        return starved & (levels.rate >= 0) & self.leases.online

    def _due_s(self, looks_s: NDArray[np.float64], now: float) -> float:
        first_s = min(looks_s.min(initial=math.inf), self._collects_s(now).min(initial=math.inf))
        return min(float(first_s), self.pressure.due_s(self.leases.online))

    # ---- when it looks ------------------------------------------------------------------------------------------

    def _is_calm(self, now: float) -> bool:
        """Whether all disks are more than a second from both thresholds, so that no look would find anything now."""
        if self.disks.have_room:
            return not np.count_nonzero(self.pressure.starved | self.pressure.says)
        is_near = self.disks.available_bytes(now) - np.abs(self.disks.levels.rate) <= self.first_threshold_bytes
        return not np.count_nonzero(is_near | self.pressure.starved | self.pressure.says | self._short_of_inodes())

    def _looks_s(self, now: float) -> NDArray[np.float64]:
        """(nodes,) the next look that finds something: soon while there is pressure, else once it begins."""
        falls_s = self.disks.falls_to_s(self._least - 1.0, now)  # it is met below the threshold
        busy = self.pressure.starved | self.pressure.says
        begins_s = np.where(self._short_of_inodes(), now, falls_s)
        first_s = tick_s(self.eviction_s, self.parameters.eviction_period_s, begins_s)
        looks_s = np.where(busy, self._next_s, np.maximum(first_s, self._next_s))
        return np.where(self.leases.online, looks_s, math.inf)

    def _collects_s(self, now: float) -> NDArray[np.float64]:
        """(nodes,) the next image collection that finds too much used and images that nothing uses."""
        collects = self.leases.online & ((self.disks.unused_image_bytes >= 1.0) | (self.disks.unused_image_rates > 0))
        if not collects.any():
            return np.full(len(collects), math.inf)
        falls_s = self.disks.falls_to_s(self._collected_below, now)
        collects_s = np.maximum(tick_s(self.image_gc_s, self.parameters.image_gc_period_s, falls_s), self._next_gc_s)
        return np.where(collects, collects_s, math.inf)

    def _short_of_inodes(self) -> NDArray[np.bool_]:
        return 1.0 - self.disks.inodes_used < self.parameters.inodes_free

    # ---- what follows -------------------------------------------------------------------------------------------

    def _look(self, state: ClusterState, node: int, now: float) -> bool:
        """Compare with the thresholds; a shortage takes unused images first, then one pod."""
        is_short = self._is_short(node, now)
        self.pressure.see(node, starved=is_short, now=now)
        self._next_s[node] = now + self.parameters.eviction_period_s
        if is_short and (removable := self.disks.removable_bytes(node, now)) >= 1.0:
            self._remove_images(state, node, removable, now)
            is_short = self._is_short(node, now)
        return is_short and self._evict(state, node, now)

    def _is_short(self, node: int, now: float) -> bool:
        available = self.disks.available_bytes(now)[node]
        lacks_bytes = starved(available, self._least[node], self._reclaim[node], self.pressure.starved[node])
        return bool(lacks_bytes | self._short_of_inodes()[node])

    def _collect_images(self, state: ClusterState, now: float) -> bool:
        """The image garbage collector's own look, which removes no more than is needed."""
        parameters, changed = self.parameters, False
        for node in np.flatnonzero(self._collects_s(now) <= now + TOLERANCE_S).tolist():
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
        """Put out the first pod in order; the next look comes as soon as it is gone."""
        pods = self.informer.live_on(state, node)
        pods = [pod for pod in pods if not state.pod_terminating[pod] and pod not in self.pressure.arrived]
        templates = [state.templates[state.pod_template[pod]] for pod in pods]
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
        self.disks.follow(state, now)
        self._next_s[node] = now + self.parameters.eviction_cleanup_s
        return True
