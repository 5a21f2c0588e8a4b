"""The attach/detach controller (pkg/controller/volume/attachdetach).

Most network volumes attach to one node at a time and detach from an unresponsive node only after a timeout.
"""

import heapq
import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from itertools import count

from gxsim.kube.controllers.common.informer import TOLERANCE_S, next_tick_s
from gxsim.kube.controllers.common.sync_offsets import SyncOffsets
from gxsim.kube.controllers.node.lease import Leases
from gxsim.kube.controllers.node.pod_gc import is_out_of_service
from gxsim.kube.state import PENDING, PHASE_RUNNING, READY, ClusterState, Event
from gxsim.kube.state.control_plane import AttachDetachState, Attachment, Attachments
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.volume_drivers import is_exclusive, requires_attachment


class AttachedVolumes:
    """Reads and updates the VolumeAttachment objects, and finds the PVs that a pod needs attached."""

    def __init__(self, attachments: Attachments):
        self.attachments = attachments
        self.since_s = attachments.since_s
        self._attachable: dict[str, bool] = {}
        self.on_node = defaultdict[int, set[str]](set)
        self._changed_nodes: list[int] = []  # The node changed by each recent revision.
        for volume, nodes in self.since_s.items():
            for node in nodes:
                self.on_node[node].add(volume)

    @property
    def revision(self) -> int:
        return self.attachments.revision

    def nodes_changed_since(self, revision: int) -> set[int] | None:
        """Return the nodes whose attachments changed after *revision*, or None if that revision is too old to tell."""
        first = len(self._changed_nodes) - (self.revision - revision)
        return set(self._changed_nodes[first:]) if first >= 0 else None

    def put(self, volume: str, node: int, since_s: float) -> None:
        """Record that *volume* has been attached to *node* since *since_s*."""
        self.since_s.setdefault(volume, {})[node] = since_s
        self.on_node[node].add(volume)
        self._revise(node)

    def remove(self, volume: str, node: int) -> None:
        del self.since_s[volume][node]
        self.on_node[node].remove(volume)
        if not self.since_s[volume]:
            del self.since_s[volume]
        self._revise(node)

    def _revise(self, node: int) -> None:
        self.attachments.revision += 1
        self._changed_nodes.append(node)

    def attachable_volumes(self, state: ClusterState, template: PodTemplate) -> list[str]:
        """Return the names of the template's bound PVs that require attachment."""
        claims = map(state.storage.claims.get, template.claim_keys)
        return [c.volume for c in claims if c is not None and c.bound and self._is_attachable(state, c.volume)]

    def mountable_s(self, state: ClusterState, template: PodTemplate, node: int) -> float:
        """Return when the last of the template's PVs was attached to *node*.

        The result is inf if one is not attached yet, and -inf if none needs attaching.
        """
        volumes = self.attachable_volumes(state, template) if template.claims else ()
        return max((self.since_s.get(v, {}).get(node, math.inf) for v in volumes), default=-math.inf)

    def is_attached_elsewhere(self, state: ClusterState, volume: str, node: int) -> bool:
        """Return True if *volume* is exclusive and attached to a node other than *node*."""
        nodes = self.since_s.get(volume, {})
        return bool(nodes) and node not in nodes and self.is_exclusive(state, volume)

    def is_exclusive(self, state: ClusterState, name: str) -> bool:
        """Return True if the PV *name* can attach to only one node at a time. A deleted PV counts as exclusive."""
        volume = state.storage.volumes.get(name)
        return volume is None or is_exclusive(volume)

    def _is_attachable(self, state: ClusterState, name: str) -> bool:
        if name not in self._attachable:
            volume, cluster = state.storage.volumes.get(name), state.cluster
            classes = {storage_class.name: storage_class.provisioner for storage_class in cluster.storage_classes}
            self._attachable[name] = volume is not None and requires_attachment(
                volume, classes.get(volume.storage_class, ""), cluster.csi_drivers
            )
        return self._attachable[name]


class AttachDetach:
    """Attaches the PVs that bound pods need, and detaches those that are no longer used.

    A PV detaches only after the kubelet removes it from ``status.volumesInUse``, which it posts every *status_period_s*
    (MountedByNode in pkg/controller/volume/attachdetach/reconciler/reconciler.go). Otherwise the PV is force-detached
    after a timeout.
    """

    def __init__(
        self,
        control_plane: ControlPlane,
        attachments: AttachedVolumes,
        work: AttachDetachState,
        *,
        leases: Leases,
        phases: SyncOffsets,
        status_period_s: float,
    ):
        self.control_plane, self.attachments = control_plane, attachments
        self.leases, self.status_s, self.status_period_s = leases, phases.status_s, status_period_s
        self._pods, self._wants = work.pods, work.wants
        self._unwanted_s, self._under_way = work.unwanted_s, work.in_progress
        self._users = Counter((volume, node) for node, volumes in self._wants.values() for volume in volumes)
        self._turns = count()
        # Pods that may be waiting for a PV -> FIFO position
        self._pending_pods = {pod: next(self._turns) for pod in self._wants}
        self._woken = set(self._pending_pods)  # Pending pods to re-examine.
        self._waiting = defaultdict[str, set[int]](set)  # The other pending pods, by PV.
        self._revision = attachments.revision  # Revision after this controller's last change.
        # Attachments that may have lost their last user.
        self._maybe_unused = [(volume, node) for volume, nodes in attachments.since_s.items() for node in nodes]
        # Heap of running operations by completion time.
        self._ends = sorted(
            (time_s, next(self._turns), attachment) for attachment, (time_s, _) in self._under_way.items()
        )
        self._moving = Counter(volume for volume, _ in self._under_way)
        # Heap of (earliest detach time, unused since, attachment).
        self._releases: list[tuple[float, float, Attachment]] = []
        self._nodes: tuple[object, ...] = ()  # The node state that those times were computed from.

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Complete the due attach and detach operations and start new ones. Return True if any completed."""
        for pod in self._pods.read_new(state.touched):
            self._on_pod_update(state, pod, now)
        if not (self._pending_pods or self._maybe_unused or self._under_way or self._unwanted_s):
            return False
        if self._revision != self.attachments.revision:
            self._woken.update(self._pending_pods)
        changed = self._finish(now)
        self._revision = self.attachments.revision
        self._detach(state, now)
        self._attach(state, now)
        return changed

    def due(self, state: ClusterState, now: float) -> float:
        if not (self._under_way or self._unwanted_s):
            return math.inf
        release_s = self._first_release_s(state)
        return min(self._ends[0][0] if self._ends else math.inf, max(release_s, now))

    def _on_pod_update(self, state: ClusterState, pod: int, now: float) -> None:
        """Update which attachments *pod* needs, and emit a Multi-Attach error if another node holds one of its PVs."""
        template, node = state.template_of(pod), int(state.pod_node[pod])
        if pod in self._wants:
            before, volumes = self._wants.pop(pod)
            self._pending_pods.pop(pod, None)
            self._users.subtract((volume, before) for volume in volumes)
            self._maybe_unused += [(volume, before) for volume in volumes]
        if not template.claims or node == PENDING or not state.pod_exists[pod] or state.pod_phase[pod] > PHASE_RUNNING:
            return
        volumes = self.attachments.attachable_volumes(state, template)
        if not volumes:
            return
        self._wants[pod], self._pending_pods[pod] = (node, volumes), next(self._turns)
        self._woken.add(pod)
        for volume in volumes:
            self._users[volume, node] += 1
            self._unwanted_s.pop((volume, node), None)
            if self.attachments.is_attached_elsewhere(state, volume, node):
                message = f'Multi-Attach error for volume "{volume}" Volume is already exclusively attached to one node'
                state.emit(Event(now, "Pod", state.pod_key(pod), "FailedAttachVolume", message))
            elif state.pod_running[pod] and node not in self.attachments.since_s.get(volume, ()):
                self.attachments.put(volume, node, -math.inf)  # A running pod's PV was attached before t = 0.

    def _begin(self, attachment: Attachment, until_s: float, *, attaches: bool) -> None:
        """Start an attach operation, or a detach unless *attaches*, that completes at *until_s*."""
        self._under_way[attachment] = (until_s, attaches)
        self._moving[attachment[0]] += 1
        heapq.heappush(self._ends, (until_s, next(self._turns), attachment))

    def _finish(self, now: float) -> bool:
        """Complete the attach and detach operations that are due, and return True if there were any."""
        completed = []
        while self._ends and self._ends[0][0] <= now + TOLERANCE_S:
            completed.append(heapq.heappop(self._ends)[1:])
        for _, (volume, node) in sorted(completed):
            _, attached = self._under_way.pop((volume, node))
            self._moving[volume] -= 1
            self._woken |= self._waiting.pop(volume, set())
            if attached:
                self.attachments.put(volume, node, now)
                self._maybe_unused.append((volume, node))
            else:
                self.attachments.remove(volume, node)
        return bool(completed)

    def _detach(self, state: ClusterState, now: float) -> None:
        """Start detaching the unused PVs that their node has released or that have timed out."""
        for attachment in self._maybe_unused:
            if not self._users[attachment] and self._is_attached(*attachment) and attachment not in self._unwanted_s:
                self._unwanted_s[attachment] = now
                heapq.heappush(self._releases, (self._release_s(state, attachment[1], now), now, attachment))
        self._maybe_unused.clear()
        while self._unwanted_s and self._first_release_s(state) <= now + TOLERANCE_S:
            attachment = heapq.heappop(self._releases)[2]
            del self._unwanted_s[attachment]
            self._begin(attachment, now + self.control_plane.detach_s, attaches=False)

    def _first_release_s(self, state: ClusterState) -> float:
        """Return when the next unused PV may be detached, leaving it at the top of the ``_releases`` heap."""
        nodes = (
            state.node_revision,
            state.node_ready.tobytes(),
            self.leases.online.tobytes(),
            self.leases.since_s.tobytes(),
        )
        if nodes != self._nodes:
            unwanted = self._unwanted_s.items()
            self._releases = sorted(
                (self._release_s(state, attachment[1], since_s), since_s, attachment)
                for attachment, since_s in unwanted
            )
            self._nodes = nodes
        while self._releases and self._unwanted_s.get(self._releases[0][2]) != self._releases[0][1]:
            heapq.heappop(self._releases)  # A new pod needs it again.
        return self._releases[0][0] if self._releases else math.inf

    def _is_attached(self, volume: str, node: int) -> bool:
        """Return True if *volume* is attached to *node* and is not being detached."""
        return node in self.attachments.since_s.get(volume, ()) and (volume, node) not in self._under_way

    def _release_s(self, state: ClusterState, node: int, since_s: float) -> float:
        """Return when a PV unused since *since_s* may detach from *node*, either cleanly or by force."""
        if is_out_of_service(state, node):
            return since_s
        is_forced = state.node_ready[node] != READY or not state.node_exists[node]
        forced_s = since_s + self.control_plane.detach_timeout_s if is_forced else math.inf
        return min(self._unmount_reported_s(state, node, since_s), forced_s)

    def _unmount_reported_s(self, state: ClusterState, node: int, since_s: float) -> float:
        """Return when the kubelet reports a PV unused since *since_s* as unmounted, or inf while it is offline."""
        if not (self.leases.online[node] and state.node_exists[node]):
            return math.inf
        since_s = max(since_s, float(self.leases.since_s[node]))
        return float(next_tick_s(self.status_s[node], self.status_period_s, since_s))

    def _attach(self, state: ClusterState, now: float) -> None:
        """Start attaching the PVs of waiting pods.

        An exclusive PV waits until no other node holds or is attaching it.
        """
        woken, self._woken = self._woken, set()
        for pod in sorted(filter(self._pending_pods.__contains__, woken), key=self._pending_pods.__getitem__):
            node, volumes = self._wants[pod]
            if all(self._is_attached(volume, node) for volume in volumes):
                del self._pending_pods[pod]
                continue
            for volume in volumes:
                self._waiting[volume].add(pod)
                if self._is_attached(volume, node) or (volume, node) in self._under_way:
                    continue
                taken = self._moving[volume] or volume in self.attachments.since_s
                if taken and self.attachments.is_exclusive(state, volume):
                    continue
                self._begin((volume, node), now + self.control_plane.attach_s, attaches=True)
                message = f'AttachVolume.Attach succeeded for volume "{volume}"'
                state.emit(Event(now, "Pod", state.pod_key(pod), "SuccessfulAttachVolume", message))


class VolumeHolders:
    """Tracks which node holds each exclusive PV in analyses without a clock. The first pod to use a PV decides."""

    def __init__(self, state: ClusterState, pods: Iterable[int], held: Mapping[str, int] | None = None):
        """Assign the PVs of *pods* to their nodes, except those that *held* (PV name -> node row) assigns elsewhere."""
        self.state, self._volumes, self.nodes = state, AttachedVolumes(Attachments()), dict(held or {})
        for pod in pods:
            self.take(pod)

    def take(self, pod: int) -> int | None:
        """Assign the pod's exclusive PVs to its node and return None.

        If another node holds one, return that node instead.
        """
        state, node = self.state, int(self.state.pod_node[pod])
        template = state.template_of(pod)
        volumes = self._volumes.attachable_volumes(state, template) if template.claims else []
        names = [name for name in volumes if is_exclusive(self.state.storage.volumes[name])]
        other = next((self.nodes[name] for name in names if self.nodes.get(name, node) != node), None)
        if other is None:
            self.nodes |= dict.fromkeys(names, node)
        return other
