"""Network volumes: attached to one node at a time, and slow to leave a node that does not answer (attachdetach)."""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping

from gxsim.controllers.informer import TOLERANCE_S, tick_s
from gxsim.controllers.lease import Leases
from gxsim.controllers.phases import Phases
from gxsim.controllers.pod_gc import is_out_of_service
from gxsim.model.control_plane import ControlPlane
from gxsim.model.pod import PodTemplate
from gxsim.model.volume_drivers import is_attached_first, is_exclusive
from gxsim.state import PENDING, PHASE_RUNNING, READY, ClusterState, Event
from gxsim.state.control_plane import Attachments, VolumeWork


class AttachedVolumes:
    """Says which volumes a pod needs attached, and changes the VolumeAttachment objects."""

    def __init__(self, attachments: Attachments):
        self.attachments = attachments
        self.since_s = attachments.since_s
        self._attachable: dict[str, bool] = {}
        self.on_node = defaultdict[int, set[str]](set)
        for volume, nodes in self.since_s.items():
            for node in nodes:
                self.on_node[node].add(volume)

    @property
    def revision(self) -> int:
        return self.attachments.revision

    def put(self, volume: str, node: int, since_s: float) -> None:
        self.since_s.setdefault(volume, {})[node] = since_s
        self.on_node[node].add(volume)
        self.attachments.revision += 1

    def remove(self, volume: str, node: int) -> None:
        del self.since_s[volume][node]
        self.on_node[node].remove(volume)
        if not self.since_s[volume]:
            del self.since_s[volume]
        self.attachments.revision += 1

    def volumes_of(self, state: ClusterState, template: PodTemplate) -> list[str]:
        """Names of the bound volumes of *template* that have to be attached."""
        claims = (state.storage.claims.get(f"{template.namespace}/{name}") for name in template.claims)
        return [c.volume for c in claims if c is not None and c.bound and self._is_attachable(state, c.volume)]

    def mountable_s(self, state: ClusterState, template: PodTemplate, node: int) -> float:
        """Since when all volumes of *template* are attached to *node*; inf while one is not."""
        volumes = self.volumes_of(state, template) if template.claims else ()
        return max((self.since_s.get(v, {}).get(node, math.inf) for v in volumes), default=-math.inf)

    def is_elsewhere(self, state: ClusterState, volume: str, node: int) -> bool:
        """Whether another node has *volume*, which only one can have."""
        nodes = self.since_s.get(volume, {})
        return bool(nodes) and node not in nodes and self.is_exclusive(state, volume)

    def is_exclusive(self, state: ClusterState, name: str) -> bool:
        """Whether only one node at a time can have a volume; one that is deleted has its last node."""
        volume = state.storage.volumes.get(name)
        return volume is None or is_exclusive(volume)

    def _is_attachable(self, state: ClusterState, name: str) -> bool:
        if name not in self._attachable:
            volume, cluster = state.storage.volumes.get(name), state.cluster
            classes = {storage_class.name: storage_class.provisioner for storage_class in cluster.storage_classes}
            self._attachable[name] = volume is not None and is_attached_first(
                volume, classes.get(volume.storage_class, ""), cluster.csi_drivers
            )
        return self._attachable[name]


class AttachDetach:
    """Attaches what pods on a node need; detaches what none needs any more.

    A node has to drop the volume from its ``status.volumesInUse`` first, which its kubelet posts every
    *status_period_s* (MountedByNode in pkg/controller/volume/attachdetach/reconciler/reconciler.go). Without that a
    volume is detached by force, after a time-out.
    """

    def __init__(
        self,
        control_plane: ControlPlane,
        attachments: AttachedVolumes,
        work: VolumeWork,
        *,
        leases: Leases,
        phases: Phases,
        status_period_s: float,
    ):
        self.control_plane, self.attachments = control_plane, attachments
        self.leases, self.status_s, self.status_period_s = leases, phases.status_s, status_period_s
        self._pods, self._wants = work.pods, work.wants
        self._unwanted_s, self._under_way = work.unwanted_s, work.under_way
        self._users = Counter((volume, node) for node, volumes in self._wants.values() for volume in volumes)
        self._lacking = dict.fromkeys(self._wants)  # pods that may wait for a volume, in the order of ``wants``
        # Attachments that may have lost their last user.
        self._loose = [(volume, node) for volume, nodes in attachments.since_s.items() for node in nodes]

    def reconcile(self, state: ClusterState, now: float) -> bool:
        for pod in self._pods.news(state.touched):
            self._see(state, pod, now)
        if not (self._lacking or self._loose or self._under_way or self._unwanted_s):
            return False
        changed = self._finish(now)
        self._detach(state, now)
        self._attach(state, now)
        return changed

    def due(self, state: ClusterState, now: float) -> float:
        if not (self._under_way or self._unwanted_s):
            return math.inf
        finished_s = min((time_s for time_s, _ in self._under_way.values()), default=math.inf)
        waiting = [item for item in self._unwanted_s.items() if item[0] not in self._under_way]
        timeout_s = min((since_s for _, since_s in waiting), default=math.inf) + self.control_plane.detach_timeout_s
        dropped_s = (self._dropped_s(state, node, since_s) for (_, node), since_s in waiting)
        return min([finished_s, *(time_s for time_s in (timeout_s, *dropped_s) if time_s > now + TOLERANCE_S)])

    def _see(self, state: ClusterState, pod: int, now: float) -> None:
        template, node = state.templates[state.pod_template[pod]], int(state.pod_node[pod])
        if pod in self._wants:
            before, volumes = self._wants.pop(pod)
            self._lacking.pop(pod, None)
            self._users.subtract((volume, before) for volume in volumes)
            self._loose += [(volume, before) for volume in volumes]
        if not template.claims or node == PENDING or not state.pod_exists[pod] or state.pod_phase[pod] > PHASE_RUNNING:
            return
        volumes = self.attachments.volumes_of(state, template)
        if not volumes:
            return
        self._wants[pod], self._lacking[pod] = (node, volumes), None
        for volume in volumes:
            self._users[volume, node] += 1
            if self.attachments.is_elsewhere(state, volume, node):
                message = f'Multi-Attach error for volume "{volume}" Volume is already exclusively attached to one node'
                state.emit(Event(now, "Pod", state.pod_key(pod), "FailedAttachVolume", message))
            elif state.pod_running[pod] and node not in self.attachments.since_s.get(volume, ()):
                self.attachments.put(volume, node, -math.inf)  # it runs, so it was attached before the start

    def _finish(self, now: float) -> bool:
        over = [attachment for attachment, (time_s, _) in self._under_way.items() if time_s <= now + TOLERANCE_S]
        for volume, node in over:
            _, attached = self._under_way.pop((volume, node))
            if attached:
                self.attachments.put(volume, node, now)
                self._loose.append((volume, node))
            else:
                self.attachments.remove(volume, node)
        return bool(over)

    def _detach(self, state: ClusterState, now: float) -> None:
        for attachment in dict.fromkeys([*self._unwanted_s, *self._loose]):
            if self._users[attachment]:
                self._unwanted_s.pop(attachment, None)
            elif self._is_attached(*attachment):
                since_s = self._unwanted_s.setdefault(attachment, now)
                if self._may_detach(state, attachment[1], since_s, now):
                    del self._unwanted_s[attachment]
                    self._under_way[attachment] = (now + self.control_plane.detach_s, False)
        self._loose.clear()

    def _is_attached(self, volume: str, node: int) -> bool:
        """Whether *volume* is attached to *node*, and not about to leave it."""
        return node in self.attachments.since_s.get(volume, ()) and (volume, node) not in self._under_way

    def _may_detach(self, state: ClusterState, node: int, since_s: float, now: float) -> bool:
        """A node that answers says when it has unmounted; of another one the volume is taken by force."""
        if is_out_of_service(state, node) or now >= self._dropped_s(state, node, since_s) - TOLERANCE_S:
            return True
        forced = state.node_ready[node] != READY or not state.node_exists[node]
        return forced and now >= since_s + self.control_plane.detach_timeout_s - TOLERANCE_S

    def _dropped_s(self, state: ClusterState, node: int, since_s: float) -> float:
        """When *node* posts that it no longer uses a volume that no pod needs *since_s*; inf while it cannot."""
        if not (self.leases.online[node] and state.node_exists[node]):
            return math.inf
        since_s = max(since_s, float(self.leases.since_s[node]))
        return float(tick_s(self.status_s[node], self.status_period_s, since_s))

    def _attach(self, state: ClusterState, now: float) -> None:
        """Attach what is not yet: an exclusive volume once no other node has it or gets it."""
        coming = {volume for volume, _ in self._under_way}
        for pod in list(self._lacking):
            node, volumes = self._wants[pod]
            if all(self._is_attached(volume, node) for volume in volumes):
                del self._lacking[pod]
            for volume in volumes:
                if self._is_attached(volume, node) or (volume, node) in self._under_way:
                    continue
                taken = volume in coming or volume in self.attachments.since_s
                if taken and self.attachments.is_exclusive(state, volume):
                    continue
                coming.add(volume)
                self._under_way[volume, node] = (now + self.control_plane.attach_s, True)
                message = f'AttachVolume.Attach succeeded for volume "{volume}"'
                state.emit(Event(now, "Pod", state.pod_key(pod), "SuccessfulAttachVolume", message))


class VolumeHolders:
    """Which node has each volume that only one can attach, where no clock runs: that of the first pod to use it."""

    def __init__(self, state: ClusterState, pods: Iterable[int], held: Mapping[str, int] | None = None):
        """*pods* have their volumes already, but for those *held* by other nodes, as ``nodes`` has them."""
        self.state, self._volumes, self.nodes = state, AttachedVolumes(Attachments()), dict(held or {})
        for pod in pods:
            self.take(pod)

    def take(self, pod: int) -> int | None:
        """Give the node of *pod* its volumes; where another node has one of them, that node is returned instead."""
        state, node = self.state, int(self.state.pod_node[pod])
        template = state.templates[state.pod_template[pod]]
        names = (
            [name for name in self._volumes.volumes_of(state, template) if self._is_held(name)]
            if template.claims
            else []
        )
        other = next((self.nodes[name] for name in names if self.nodes.get(name, node) != node), None)
        if other is None:
            self.nodes |= dict.fromkeys(names, node)
        return other

    def _is_held(self, name: str) -> bool:
        return is_exclusive(self.state.storage.volumes[name])
