"""Node disks during a run: what fills them, which processes that stops, and how the kubelets react."""

import math
from collections.abc import Sequence

import numpy as np

from gxsim.kube.controllers.common.informer import TOLERANCE_S, Informer
from gxsim.kube.controllers.common.sync_offsets import SyncOffsets
from gxsim.kube.controllers.node.lease import Leases
from gxsim.kube.kubelet.disk_pressure import DiskPressure
from gxsim.kube.kubelet.disks import DiskContents, Disks, initial_disk_use
from gxsim.kube.kubelet.full_disk import NoSpace
from gxsim.kube.kubelet.network_volumes import NetworkVolumes
from gxsim.kube.kubelet.pressure import DISK_PRESSURE
from gxsim.kube.kubelet.replication_slots import ReplicationSlots, ReplicationSlotStates
from gxsim.kube.kubelet.storage_limits import StorageLimits
from gxsim.kube.state import ClusterState, Event
from gxsim.kube.state.node_resources import DiskUse, FullDisks, PressureState
from gxsim.kube.state.timeline import LevelKey
from gxsim.simulation.engine.setup import Setup


class NodeStorage:
    """Simulates the node disks from the start if their contents are known, or else from the first disk fault."""

    def __init__(
        self,
        state: ClusterState,
        setup: Setup,
        *,
        leases: Leases,
        informer: Informer,
        phases: SyncOffsets,
        servers: Sequence[int],
    ):
        """Set up the disks. *servers* are the rows of the nodes that run etcd."""
        self.state, self.control_plane, self.etcd_nodes = state, setup.control_plane, servers
        contents, count = setup.contents or DiskContents.nothing(state), len(state.nodes)
        self.disks = Disks(contents, state.records.get_or_create(DiskUse, lambda: initial_disk_use(contents)))
        self.full = state.records.get_or_create(
            FullDisks,
            lambda: FullDisks(
                watched=setup.contents is not None, writable=np.ones(count, bool), since_s=np.full(count, -math.inf)
            ),
        )
        self.no_space = NoSpace(self.disks, informer, self.full)
        self.volumes = NetworkVolumes(state, contents)
        slots = ReplicationSlots(
            contents.replications,
            self.disks,
            volumes=self.volumes,
            informer=informer,
            slots=state.records.get_or_create(ReplicationSlotStates),
        )
        self.physics: list[NoSpace | NetworkVolumes | ReplicationSlots] = [
            self.no_space,
            *([self.volumes] if contents.network_volumes else []),
            *([slots] if contents.replications else []),
        ]
        self.disk_pressure = DiskPressure(
            self.disks,
            setup.kubelet,
            leases=leases,
            informer=informer,
            phases=phases,
            pressures=state.records.get_or_create(
                PressureState, lambda: PressureState.none(count), name=DISK_PRESSURE.condition
            ),
        )
        self.limits = StorageLimits(self.disks, setup.kubelet, leases=leases, phases=phases)
        self._levels_recorded = False  # whether the Timeline has any disk levels yet
        self._were_short = np.zeros(count, bool)
        self.exited = self.full.exited  # control-plane nodes whose process exited because etcd cannot write

    @property
    def watched(self) -> bool:
        """True if the disks are being simulated."""
        return self.full.watched

    def watch(self, now: float) -> None:
        """Start simulating the disks at *now*."""
        self.full.watched = True
        self.disks.sync(self.state, now)

    def look_ahead(self, until_s: float) -> None:
        """Let the disks skip updates for as long as they reach no threshold before the run ends at *until_s*."""
        if math.isinf(until_s):
            return
        if self.full.writable.all():
            self.disks.look_ahead(until_s, self.disk_pressure.first_threshold_bytes)
        if self.volumes.full.writable.all():
            self.volumes.disks.look_ahead(until_s)

    def update(self, now: float) -> None:
        """Stop the processes that cannot write, and restart those that can again.

        An etcd member that cannot write exits, and systemd keeps restarting it until there is space. If the control
        plane is a single process (K3s), the kubelet stops with it, but the containers keep running.
        """
        if not self.watched:
            return
        self.no_space.reconcile(self.state, now)
        for node in self.etcd_nodes:
            writable, exited = bool(self.no_space.writable[node]), node in self.exited
            if not writable and not exited:
                self._exit(node, now)
            elif writable and exited and now >= self._restarts_s(node) - TOLERANCE_S:
                self.exited.remove(node)
                if self.control_plane.single_process:
                    self.state.start_kubelet(node)

    def due_s(self) -> float:
        """Return when the next exited control-plane process restarts; inf while none has disk space."""
        return min((self._restarts_s(node) for node in self.exited), default=math.inf)

    def levels(self, now: float) -> dict[LevelKey, float]:
        """Return the current Timeline levels that describe the disks; empty until they are simulated.

        - ``("disk_used", node)`` is the bytes in use whenever the growth rate changes, and ``("disk_rate", node)`` is
          the new rate in bytes per second. ``storage.disk_levels`` reads both.
        - ``("writable", node)`` is 0 while the node's disk, with its local volumes, is full. Absent means 1.
        - ``("writable_claim", "namespace/claim")`` is the same for a network volume.
        - ``("disk_short", node)`` is 1 while the kubelet sees too little space. It acts before it reports DiskPressure.
        """
        if not self.watched:
            return {}
        levels = {**self.no_space.levels(self.state), **self.volumes.levels(now)}
        changed = {self.state.nodes[node].name: node for node in self._changed_nodes(now)}
        levels |= {("disk_used", name): self.disks.used_bytes(node, now) for name, node in changed.items()}
        levels |= {("disk_rate", name): float(self.disks.rate_bytes[node]) for name, node in changed.items()}
        starved = self.disk_pressure.pressure.starved
        self._were_short |= starved
        for node in np.flatnonzero(self._were_short).tolist():
            levels["disk_short", self.state.nodes[node].name] = float(starved[node])
        return levels

    def _changed_nodes(self, now: float) -> list[int]:
        """Return the nodes whose disk growth changed at *now*. A resumed run first reports all earlier changes."""
        changed = set(self.disks.changed_nodes(now))
        if not self._levels_recorded:
            self._levels_recorded = True
            changed |= set(np.flatnonzero(self.disks.levels.since_s > 0).tolist())
        return sorted(changed)

    def _exit(self, node: int, now: float) -> None:
        """Stop the etcd member on *node*, which cannot write its log. In K3s the kubelet stops with it."""
        self.exited.add(node)
        name = self.state.nodes[node].name
        self.state.emit(Event(now, "Node", name, "ServerExited", "etcd cannot write its log"))
        if self.control_plane.single_process:
            self.state.stop_kubelet(node)

    def _restarts_s(self, node: int) -> float:
        """Return when the control-plane process on *node* restarts; inf while it cannot write."""
        if not self.no_space.writable[node]:
            return math.inf
        return float(self.no_space.since_s[node]) + self.control_plane.supervisor_restart_s
