"""The control-plane processes and kubelets of a run: which of them are up, and what they forget on a restart.

The API is up while one API server runs and etcd has quorum. Components outside the cluster's nodes are assumed to stay
up. Those that the snapshot shows as broken stay down.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

import numpy as np

from gxsim.errors import InvariantError
from gxsim.kube.controllers.admission.admission import Admission, AdmissionCache
from gxsim.kube.controllers.common.deletion import EVICTION_WRITES
from gxsim.kube.controllers.common.informer import TOLERANCE_S, Informer
from gxsim.kube.controllers.common.sync_offsets import SyncOffsets
from gxsim.kube.controllers.disruption.eviction import Drains, Eviction
from gxsim.kube.controllers.disruption.pdb import PDBStatuses
from gxsim.kube.controllers.ephemeral_volume import EphemeralVolume
from gxsim.kube.controllers.hpa.controller import HorizontalAutoscaler, interrupt_syncs
from gxsim.kube.controllers.hpa.load import ConfiguredLoad
from gxsim.kube.controllers.node.cloud_nodes import CloudNodes
from gxsim.kube.controllers.node.lease import Leases
from gxsim.kube.controllers.node.node_lifecycle import NodeLifecycle
from gxsim.kube.controllers.node.pod_gc import PodGC
from gxsim.kube.controllers.node.taint_eviction import TaintEviction
from gxsim.kube.controllers.volume.attach_detach import AttachDetach, AttachedVolumes
from gxsim.kube.controllers.volume.ephemeral_claims import AwaitedClaims
from gxsim.kube.controllers.volume.volume_binder import VolumeBinder
from gxsim.kube.controllers.workloads.cron_job import CronJob
from gxsim.kube.controllers.workloads.daemon_set import DaemonSet
from gxsim.kube.controllers.workloads.deployment import Deployment
from gxsim.kube.controllers.workloads.endpoint_slice import EndpointSlice
from gxsim.kube.controllers.workloads.job import DueSyncs, Job
from gxsim.kube.controllers.workloads.replica_set import ReplicaSet
from gxsim.kube.controllers.workloads.stateful_set import StatefulSet
from gxsim.kube.demand.workloads import get_demand
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.kubelet.kubelet import Kubelet, KubeletPlans
from gxsim.kube.kubelet.memory import MemoryUse, NodeMemory
from gxsim.kube.kubelet.memory_pressure import MemoryChecks, MemoryPressure
from gxsim.kube.kubelet.peer_waits import PeerWaits
from gxsim.kube.kubelet.pod_timing import ApplicationStartups, PodLifecycles, StartingPods
from gxsim.kube.kubelet.pressure import MEMORY_PRESSURE
from gxsim.kube.node_pools.controller import NodePoolController
from gxsim.kube.scheduler.queue import Framework, Scheduler
from gxsim.kube.state import ClusterState, Event
from gxsim.kube.state.control_plane import (
    AttachDetachState,
    Attachments,
    BrokenComponents,
    ControlPlaneStatus,
    NetworkPartition,
    ProvisionedClaims,
)
from gxsim.kube.state.degradation import OUTSIDE
from gxsim.kube.state.node_resources import PressureState
from gxsim.kube.state.operators import has_operators
from gxsim.kube.state.records import APISERVER, CONTROLLERS, ETCD, SCHEDULER
from gxsim.kube.state.timeline import LevelKey
from gxsim.simulation.dependencies.probe_controller import ProbeController
from gxsim.simulation.dependencies.quorum_stores import voting_groups
from gxsim.simulation.engine.control_plane_recovery import (
    etcd_reached_time_s,
    informer_relist_time_s,
    leader_exit_time_s,
    lease_acquired_time_s,
    resolve_partitions,
)
from gxsim.simulation.engine.heartbeats import Heartbeats
from gxsim.simulation.engine.node_storage import NodeStorage
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.raft.lost_voters import LostVoters
from gxsim.simulation.raft.write_stalls import has_slow_disks, slow_commit_s
from gxsim.util.rng import Streams
lazy from gxsim.kube.controllers.operators.controller import Operators
lazy from gxsim.kube.node_pools.removal import NodeRemover  # only replays and savings remove nodes

NO_NODE = -1  # the leader runs on none of the cluster's nodes
DISK = "ephemeral-storage"
REGISTRY = "registry"  # the image registry
QUOTA = "etcd quota"  # a pseudo-component for etcd's NOSPACE alarm
NO_LEADER = ("etcd_keeps_no_leader",)  # a Timeline level: 1 while etcd's disks are too slow for its election timeout
COMPONENTS = (APISERVER, CONTROLLERS, SCHEDULER, ETCD, REGISTRY)


class Controller(Protocol):
    """A clock-free control loop.

    ``reconcile`` returns True if it changed the state; ``due`` says when to call it next. A controller that
    declares ``watches`` is called only when it may have work (see ``wakeups``).
    """

    def reconcile(self, state: ClusterState, now: float) -> bool: ...

    def due(self, state: ClusterState, now: float) -> float: ...


@dataclass(frozen=True, slots=True)
class TimersOnly:
    """A *controller* that has lost its watches. It only fires the timers that it has already set."""

    controller: TaintEviction | Job

    def reconcile(self, state: ClusterState, now: float) -> bool:
        return self.controller.fire(state, now)

    def due(self, state: ClusterState, now: float) -> float:
        return self.controller.fires_s(state)


def _without_watches(controllers: list[Controller]) -> list[Controller]:
    """Return those of *controllers* that still act while they can write to the API server but get no watch events.

    Periodic controllers run as usual. Taint eviction and Jobs only fire the timers that they have already set.
    """
    periodic = [controller for controller in controllers if isinstance(controller, NodeLifecycle | CronJob)]
    timed = [TimersOnly(controller) for controller in controllers if isinstance(controller, TaintEviction | Job)]
    return [*periodic, *timed]


class Components:
    """The running control-plane processes, kubelets and node physics of one simulation.

    Controllers and the scheduler act only while an API server is up and etcd has quorum.
    """

    def __init__(
        self,
        state: ClusterState,
        setup: Setup,
        *,
        framework: Framework,
        streams: Streams,
        leases: Leases,
        phases: SyncOffsets,
        hpas: HorizontalAutoscaler | None = None,
    ):
        """Create the components. *hpas* is the HPA controller to continue with, if this run has had one."""
        control_plane, kubelet = setup.control_plane, setup.kubelet
        self.state, self.framework, self.control_plane, self.phases = state, framework, control_plane, phases
        self.profile, take = setup.profile, state.records.get_or_create
        self.leases, self.informer = leases, take(Informer)
        self.attachments, self.images = AttachedVolumes(take(Attachments)), take(Images)
        self.admission = Admission(
            state,
            sync_phase_s=phases.quota_s,
            sync_period_s=control_plane.quota_sync_s,
            binds_named=True,
            judgements=take(AdmissionCache),
        )
        self.etcd, self.etcd_outside = [state.node_index[name] for name in setup.etcd_members], setup.etcd_outside
        self.etcd_profile, self.lost_voters = setup.etcd_profile, LostVoters(voting_groups(state, setup.model))
        self.etcd_group = next((group for group in setup.model.consensus_groups if group.control_plane), None)
        self.control_plane_nodes = [state.node_index[name] for name in control_plane.servers] or self.etcd
        self.broken = state.records.read(BrokenComponents)
        self.heartbeats = Heartbeats(state, leases, self.control_plane_nodes, streams)
        self.status = take(
            ControlPlaneStatus, lambda: ControlPlaneStatus(leader=state.node_index.get(control_plane.leader, NO_NODE))
        )
        self.status.write_s, self.burst_write_s = setup.write_s, setup.burst_write_s
        self._eviction_spread_s = setup.eviction_spread_s
        self.extra_levels, self.down = self.status.levels, self.status.down
        timings = PodLifecycles(
            kubelet, setup.pod_timings, setup.recoveries_s, draw=streams.draw_one, start_spread_s=setup.start_spread_s
        )
        self.applications = ApplicationStartups(timings, take(StartingPods))
        self.probes = ProbeController(state, setup.model)
        self.peer_waits = PeerWaits(state)
        self.kubelets = Kubelet(
            kubelet,
            timings,
            leases=leases,
            informer=self.informer,
            attachments=self.attachments,
            images=self.images,
            phases=phases,
            plans=take(KubeletPlans),
            processes=self.status,
            counts_restarts_early=setup.counts_restarts_early,
        )
        self.storage = NodeStorage(
            state, setup, leases=leases, informer=self.informer, phases=phases, servers=self.etcd
        )
        self.memory = NodeMemory(
            state, take(MemoryUse, lambda: MemoryUse.from_hosts(state, setup.host_usage)), setup.usage
        )
        self.memory_pressure = MemoryPressure(
            self.memory,
            kubelet,
            leases=leases,
            informer=self.informer,
            phases=phases,
            pressures=take(PressureState, lambda: PressureState.none(len(state.nodes)), name=MEMORY_PRESSURE.condition),
            looks=take(MemoryChecks, lambda: MemoryChecks(np.full(len(state.nodes), np.inf))),
        )
        self.watches_memory = kubelet.memory_available_bytes > 0
        self.operators = [Operators(state, self.admission, self.attachments)] if has_operators(state) else []
        self.began_unix_s, self.pdbs = setup.began_unix_s, take(PDBStatuses)
        self.evictions = Eviction(control_plane, self.informer, self.pdbs, take(Drains), phases.drain_order)
        self.node_pools = NodePoolController(
            state, setup.profile, status=self.status, evictions=self.evictions, kubelets=self.kubelets
        )
        self.node_removers = [NodeRemover(state, setup.profile, self.evictions, setup.removal)] if setup.removal else []
        has_load = setup.follows_load and (setup.model.populations or get_demand(state, setup.model.usage))
        self.load = ConfiguredLoad(setup.model, setup.began_unix_s) if has_load else None
        self.hpas = hpas
        self.processes: dict[str, list[Controller]] = {}
        self.cron_jobs: CronJob | None = None  # that of the controller manager that started last
        # the cuts and ``node_down`` at the last check
        self._partition_key: tuple[list[NetworkPartition], bytes] | None = None
        self._live: dict[tuple[bool, ...], list[Controller]] = {}  # cleared when a process stops or starts
        if CONTROLLERS in self.broken.stopped and CONTROLLERS in self.status.running:
            EndpointSlice(state).reconcile(state, 0.0)  # what it had published before it broke
        for name in (CONTROLLERS, SCHEDULER):
            if name in self.status.running:
                self.processes[name] = self._create_process(name, 0.0, restarted=False)

    @property
    def api_up(self) -> bool:
        """True if the API server accepts writes."""
        return self.status.api_up

    @property
    def api_reads(self) -> bool:
        """True if the API server serves reads and deletes, as it does over quota (etcdserver/apply/capped.go)."""
        has_started = self._is_apiserver_running() and self.status.booted_s is None
        return has_started and self.has_quorum() and self._has_host(APISERVER) and not self._etcd_times_out()

    # ---- what is running ----------------------------------------------------------------------------------------

    def is_healthy(self, now: float) -> bool:
        """Return True if the API server, the controllers and the scheduler all work at *now*."""
        are_running = CONTROLLERS in self.processes and SCHEDULER in self.processes
        return are_running and self.status.api_up and not self.leases.is_blind(now)

    def active_controllers(self, now: float) -> list[Controller]:
        """Return the controllers that can act at *now*, in reconcile order.

        Controllers without watches only run their timers. Without an API server, kubelets keep their known containers
        running.
        """
        condition = self.status.api_up, self.leases.is_blind(now), self.storage.watched, self.node_pools.is_active
        if condition not in self._live:
            self._live[condition] = self._select_controllers(now)
        return self._live[condition]

    def _select_controllers(self, now: float) -> list[Controller]:
        """Build the list that ``active_controllers`` returns, in reconcile order."""
        storage = self.storage
        physics: list[Controller] = [self.applications, self.memory, self.lost_voters, self.peer_waits]
        if storage.watched:
            physics += storage.physics
        pools: list[Controller] = [self.node_pools] if self.node_pools.is_active else []
        if not self.status.api_up:
            return [self.kubelets, *physics, *pools, self.probes]
        controllers, scheduler = self.processes.get(CONTROLLERS, []), self.processes.get(SCHEDULER, [])
        if self.leases.is_blind(now):
            controllers, scheduler = _without_watches(controllers), []
        pressures: list[Controller] = [self.memory_pressure] if self.watches_memory else []
        if storage.watched:
            pressures += [storage.limits, storage.disk_pressure]
        syncs = [DueSyncs(controller) for controller in controllers if isinstance(controller, Job)]
        first: list[Controller] = [*syncs, self.kubelets] if self.phases.syncs_first else [self.kubelets, *syncs]
        return [
            *first,
            *physics,
            *pressures,
            *self.operators,
            self.evictions,
            *controllers,
            *scheduler,
            *pools,
            *self.node_removers,
            self.probes,
        ]

    def fail(self, name: str, now: float) -> None:
        """Stop the component *name* for one more fault. Controllers and the scheduler lose their in-memory state."""
        self.down[name] += 1
        self._stop_process(name)
        self.status.starts_s.pop(name, None)
        if name == REGISTRY:
            self.images.registry_back_s = math.inf

    def repair(self, name: str, now: float, *, released: bool = False) -> None:
        """End one fault of the component *name*, and restart it if no other fault remains.

        With leader election, it waits a full lease duration by its own clock, however old the lease is, unless the
        lease was *released* (tryAcquireOrRenew and isLeaseValid in client-go tools/leaderelection).
        """
        if self.down[name] < 1:
            raise InvariantError(f"{name} was repaired but was not down")
        self.down[name] -= 1
        if self.down[name] == 0 and name in (CONTROLLERS, SCHEDULER):
            waits = self.control_plane.leader_election and not released
            leads_s = lease_acquired_time_s(self.control_plane, now) if waits else now
            self.status.starts_s[name] = leads_s + self._start_delay_s()
        elif self.down[name] == 0 and name == REGISTRY:
            self.images.registry_back_s = now
        elif self.down[name] == 0 and name == APISERVER:
            self.status.starts_s[name] = now + self.control_plane.apiserver_start_s
            self.leases.starting_s = now

    def _start_delay_s(self) -> float:
        """Return the startup time of the controller manager or scheduler, which the run's offsets may override."""
        start_s = self.phases.component_start_s
        return self.control_plane.component_start_s if start_s is None else start_s

    def count_etcd_members_up(self) -> int:
        """Count the etcd members that are running and not partitioned away."""
        return sum(self._can_serve(ETCD, node) for node in self.etcd) + self.etcd_outside

    def _is_serving(self, node: int) -> bool:
        """Return True if the control-plane process on *node* is running and reachable."""
        return bool(self.state.node_down[node] == 0) and self._is_process_running(node)

    def _can_serve(self, name: str, node: int) -> bool:
        """Return True if *node* is serving, and the snapshot does not show the component *name* as broken there."""
        return self._is_serving(node) and node not in self.broken.nodes(name)

    def _is_member_running(self, node: int) -> bool:
        """Return True if the etcd member on *node* runs."""
        return self._is_process_running(node) and node not in self.broken.nodes(ETCD)

    def _is_process_running(self, node: int) -> bool:
        """Return True if the control-plane process on *node* runs. In K3s it stops with the kubelet."""
        stopped = self.control_plane.single_process and self.state.node_kubelet_down[node] > 0
        return not stopped and node not in self.storage.exited and node not in self.status.without_log

    def _server_levels(self) -> dict[LevelKey, float]:
        """Return the ``("server", node)`` levels: 0 while etcd is stopped on a running host. Absent means 1."""
        runs = {node: self._is_member_running(node) for node in self.etcd}
        self.status.ended |= {node for node, lives in runs.items() if not lives}
        return {("server", self.state.nodes[node].name): float(runs[node]) for node in sorted(self.status.ended)}

    def levels(self, now: float) -> dict[LevelKey, float]:
        """Return the current Timeline levels that describe the control plane.

        - ``("cut_off", node)`` is 1 while a partition separates the node from the control plane.
        - ``etcd_quorum`` is 1 while etcd accepts writes: it has quorum, is under its quota and does not time out.
        - ``etcd_commit_s`` is the write latency while slow disks delay it.
        - ``etcd_too_slow`` is 1 while that latency makes leases or etcd itself time out.
        - ``control_plane_leader`` is the node row of the leading controller manager and scheduler, or NO_NODE.
        """
        nodes = self.state.nodes
        return {
            **self.extra_levels,
            **self.storage.levels(now),
            **self._server_levels(),
            **{
                ("cut_off", nodes[row].name): float(row in self.status.cut_off)
                for row in sorted(self.status.ever_cut_off)
            },
            ("control_plane",): float(self.status.api_up and len(self.processes) == 2),
            ("controllers_up",): float(self.status.api_up and CONTROLLERS in self.processes),
            ("control_plane_leader",): float(self.status.leader),
            ("apiserver_up",): float(self.status.api_up),
            ("etcd_members_up",): float(self.count_etcd_members_up()),
            ("etcd_quorum",): float(self._accepts_writes()),
            ("etcd_commit_s",): self.status.commit_s,
            ("etcd_too_slow",): float(self._leases_time_out() or self._etcd_times_out()),
        }

    # ---- state transitions --------------------------------------------------------------------------------------

    def update(self, now: float) -> None:
        """Update the status of the network, the API server and etcd, and start the processes that are due."""
        self._apply_partitions()
        self.heartbeats.update(now)
        self.storage.update(now)
        if self.status.starts_s.get(APISERVER, math.inf) <= now + TOLERANCE_S:
            del self.status.starts_s[APISERVER]
        self._update_cold_start(now)
        self.status.stopped = frozenset(node for node in self.etcd if not self._is_member_running(node))
        self.status.commit_s = self._commit_s(now)
        if self._is_etcd_leaderless() or NO_LEADER in self.extra_levels:
            self.extra_levels[NO_LEADER] = float(self._is_etcd_leaderless())
        serves, reads = self._is_apiserver_running(), self.api_reads
        up = reads and self._accepts_writes()
        if self.status.api_up and not up:
            self.status.lost_s = now
            if self.load:
                interrupt_syncs(self.state, self.control_plane, now)
        if not serves and not self.status.lost_watches:
            self.status.lost_watches = True
            self.leases.lose_watches(now)
        self.status.lost_servers |= not up and self._all_control_plane_nodes(self._is_stopped)
        if up and not self.status.api_up:
            self._on_api_recovery(now)
        self.status.api_up = up
        # The timeout of the kubelet's heartbeat client is its status period (run in cmd/kubelet/app/server.go).
        renews = up and self.status.commit_s <= self.kubelets.parameters.status_period_s
        self.leases.update(now, self.state.node_heartbeats, api_up=renews, reads=reads)
        self._update_broken_processes(now)
        self._fail_over_leader(now)
        self._update_lease_renewals(now)
        if self._leases_time_out():
            return
        for name, start_s in list(self.status.starts_s.items()):
            if self.status.api_up and start_s <= now + TOLERANCE_S:
                del self.status.starts_s[name]
                self._start_process(name, now)

    def steady_inputs(self) -> tuple[bytes, ...] | None:
        """Return all that ``update`` and ``levels`` read and that a controller can change.

        While it stays equal and no fault acts, they need not be called again. None means that they change with time.
        """
        state, status = self.state, self.status
        if not status.api_up or status.starts_s or self.storage.watched or state.degradations.open:
            return None
        return state.node_down.tobytes(), state.node_kubelet_down.tobytes(), state.node_exists.tobytes()

    def _update_cold_start(self, now: float) -> None:
        """Track a cold start: after all control-plane nodes stop, the first one back needs its start time."""
        status = self.status
        if self._all_control_plane_nodes(lambda node: self._is_stopped(node) or not self._is_process_running(node)):
            status.booted_s = math.inf
        elif status.booted_s == math.inf:
            status.booted_s = now + self.control_plane.apiserver_start_s
        if status.booted_s is not None and status.booted_s <= now + TOLERANCE_S:
            status.booted_s = None

    def _update_broken_processes(self, now: float) -> None:
        """Keep the controllers and the scheduler down while only nodes on which they are broken are up."""
        for name in (CONTROLLERS, SCHEDULER):
            lacks_host = name in self.broken.stopped or (name in self.broken.pods and not self._has_host(name))
            if lacks_host and name not in self.status.without_host:
                self.status.without_host.add(name)
                self.fail(name, now)
            elif not lacks_host and name in self.status.without_host:
                self.status.without_host.remove(name)
                self.repair(name, now)

    def _fail_over_leader(self, now: float) -> None:
        """Fail the controllers and scheduler over to another node once the old leader's lease expires."""
        if self.status.leader == NO_NODE or self._is_serving(self.status.leader):
            return
        if not self._has_host(APISERVER) or self.status.without_host:
            return  # nothing can take over
        self.status.leader = next((node for node in self.control_plane_nodes if self._is_serving(node)), NO_NODE)
        for name in (CONTROLLERS, SCHEDULER):
            if self._stop_process(name):
                self.status.starts_s[name] = lease_acquired_time_s(self.control_plane, now) + self._start_delay_s()

    def _update_lease_renewals(self, now: float) -> None:
        """Stop leaders whose lease renewals time out. Nobody acquires the lease until writes are fast again."""
        status = self.status
        if self._leases_time_out():
            status.unrenewed_s = min(status.unrenewed_s, now)
            if now >= self._leader_exit_s() - TOLERANCE_S:
                for name in filter(self._stop_process, (CONTROLLERS, SCHEDULER)):
                    status.starts_s[name] = now
                    self.state.emit(Event(now, "Lease", name, "LeaderElectionLost", "etcd commits are too slow"))
        elif status.unrenewed_s < math.inf:
            status.unrenewed_s = math.inf
            for name in status.starts_s.keys() & {CONTROLLERS, SCHEDULER}:
                first_s = lease_acquired_time_s(self.control_plane, now) + self._start_delay_s()
                status.starts_s[name] = max(status.starts_s[name], first_s)

    def _leader_exit_s(self) -> float:
        """Return when the leaders exit for failed renewals; inf if renewals succeed or no leader runs."""
        return leader_exit_time_s(self.control_plane, self.status.unrenewed_s) if self.processes else math.inf

    def due(self, now: float) -> float:
        """Return the next time at which a process starts or exits, watches resume, or heartbeats change."""
        next_s = self.storage.due_s()
        next_s = min(next_s, self.heartbeats.due_s, self._leader_exit_s(), self.status.booted_s or math.inf)
        if APISERVER in self.status.starts_s:
            return min(next_s, self.status.starts_s[APISERVER])
        if not self.status.api_up:
            return next_s
        watches_resume_s = self.leases.blind_until_s if self.leases.is_blind(now) else math.inf
        next_s = min(next_s, self.next_join_s(now))
        return min([next_s, watches_resume_s, *(() if self._leases_time_out() else self.status.starts_s.values())])

    def next_join_s(self, now: float) -> float:
        """Return when the next new node registers, or inf. That needs a working control plane."""
        return self.node_pools.next_join_s if self.status.api_up and not self.leases.is_blind(now) else math.inf

    def _is_apiserver_running(self) -> bool:
        return self.down[APISERVER] == 0 and APISERVER not in self.status.starts_s

    def _accepts_writes(self) -> bool:
        """Return True if etcd has quorum, is under its quota and does not time out."""
        return self.has_quorum() and not self.down[QUOTA] and not self._etcd_times_out()

    def _commit_s(self, now: float) -> float:
        """Return the latency that slow disks give an etcd write at *now*; 0 without slow disks."""
        if not self.etcd or not has_slow_disks(self.state):
            return 0.0
        nodes = [*self.etcd, *[OUTSIDE] * self.etcd_outside]
        up = [node == OUTSIDE or self._can_serve(ETCD, node) for node in nodes]
        return slow_commit_s(self.state, self.etcd_profile, now, nodes=nodes, up=up)

    def _etcd_times_out(self) -> bool:
        """Return True if etcd requests fail, by timeout (ReqTimeout in server/config/config.go) or leader loss."""
        return self.status.commit_s > self.etcd_profile.request_timeout_s or self._is_etcd_leaderless()

    def _is_etcd_leaderless(self) -> bool:
        """Return True if etcd's disks are too slow for it to keep a leader."""
        commit_s = self.status.commit_s
        return commit_s > 0 and not self.etcd_profile.keeps_leader(len(self.etcd) + self.etcd_outside, commit_s)

    def _leases_time_out(self) -> bool:
        """Return True if every lease renewal of the controllers and the scheduler times out."""
        return self.control_plane.leader_election and self.status.commit_s > self.control_plane.lease_timeout_s

    def has_quorum(self) -> bool:
        """Return True if a majority of the etcd members is up and connected."""
        if self.down[ETCD] or not self.status.has_leader:
            return False
        return not self.etcd or self.count_etcd_members_up() > (len(self.etcd) + self.etcd_outside) // 2

    def _has_host(self, name: str) -> bool:
        """Return True if a control-plane node can run the component *name*, or it runs outside the cluster."""
        outside = not self.control_plane_nodes or self.control_plane.servers_outside > 0
        return outside or any(self._can_serve(name, node) for node in self.control_plane_nodes)

    def _is_stopped(self, node: int) -> bool:
        """Return True if the host of *node* is stopped, and not just partitioned."""
        return bool(self.state.node_down[node] > (node in self.status.cut_off))

    def _all_control_plane_nodes(self, condition: Callable[[int], bool]) -> bool:
        """Return True if the control plane runs only on cluster nodes that all meet *condition*."""
        is_inside = bool(self.control_plane_nodes) and not self.control_plane.servers_outside
        return is_inside and all(map(condition, self.control_plane_nodes))

    def _apply_partitions(self) -> None:
        """Mark the nodes on the losing side of the open partitions as failed, and restore those that rejoin."""
        if not self.status.cuts and not self.status.cut_off:
            return
        if self._partition_key == (self.status.cuts, self.state.node_down.tobytes()):
            return
        cut_off = np.isin(np.arange(len(self.state.nodes)), sorted(self.status.cut_off))
        # Every control-plane node reaches an external etcd, so it does not need the other nodes.
        members = self.etcd or self.control_plane_nodes
        outside = self.etcd_outside if self.etcd else len(members)
        up = self.state.node_down - cut_off == 0
        desired, self.status.has_leader = resolve_partitions(self.status.cuts, members, up, outside)
        for node in sorted(desired - self.status.cut_off):
            self.state.fail(node)
        for node in sorted(self.status.cut_off - desired):
            self.state.repair(node)
        self.status.cut_off, self.status.ever_cut_off = desired, self.status.ever_cut_off | desired
        self._partition_key = [*self.status.cuts], self.state.node_down.tobytes()

    def _on_api_recovery(self, now: float) -> None:
        """Reconnect watches after an API outage. Leaders that missed their renew deadline restart."""
        parameters = self.control_plane
        if self.status.lost_watches:
            jitter, starting_s = self.phases.watch_jitter, self.leases.starting_s
            relisted_s = informer_relist_time_s(parameters, self.status.lost_s, now, jitter, starting_s=starting_s)
            self.leases.regain_watches(relisted_s)
        if parameters.leader_election and now - self.status.lost_s > parameters.renew_deadline_s:
            is_new = self.status.lost_watches or self.status.lost_servers  # none of their requests hangs
            got_s = now if is_new else etcd_reached_time_s(parameters, self.status.lost_s, now)
            for name in (CONTROLLERS, SCHEDULER):
                if self.down[name] == 0:
                    self._stop_process(name)
                    first_s = lease_acquired_time_s(parameters, got_s) + self._start_delay_s()
                    self.status.starts_s[name] = max(first_s, self.status.starts_s.get(name, now))
        self.status.lost_watches = self.status.lost_servers = False

    def _stop_process(self, name: str) -> bool:
        """Stop the process *name* and return True if it was running. Without controllers, PDB statuses go stale."""
        if name == CONTROLLERS:
            self.pdbs.stop(self.state)
        self.state.records.forget(name)
        self.status.running.discard(name)
        self._live.clear()
        return self.processes.pop(name, None) is not None

    def _start_process(self, name: str, now: float) -> None:
        if name == CONTROLLERS:
            self.leases.regain_watches(now)
            self.pdbs.start()
        self.status.running.add(name)
        self._live.clear()
        self.processes[name] = self._create_process(name, now, restarted=True)

    def _create_process(self, name: str, now: float, *, restarted: bool) -> list[Controller]:
        """Create the controllers of the process *name*. Unless *restarted*, they resume from the state."""
        if name == CONTROLLERS:
            return self._create_controller_manager(now, restarted=restarted)
        flush_s = self.phases.flush_s
        return [Scheduler(self.state, self.framework, self.control_plane, first_flush_s=flush_s, processes=self.status)]

    def _create_controller_manager(self, now: float, *, restarted: bool) -> list[Controller]:
        """Create the controllers of a kube-controller-manager. If *restarted*, periodic loops start at *now*."""
        state, parameters, informer = self.state, self.control_plane, self.informer
        pod_gc_s = now if restarted else self.phases.pod_gc_s
        self.cron_jobs = CronJob(parameters, admission=self.admission, began_unix_s=self.began_unix_s)
        if self.load and (restarted or self.hpas is None):
            self.hpas = HorizontalAutoscaler(parameters, self.load, self.phases.autoscaler_share)
        return [
            NodeLifecycle(
                state,
                parameters,
                leases=self.leases,
                informer=informer,
                phases=self.phases,
                now=now,
                restarted=restarted,
            ),
            CloudNodes(state, parameters, first_pass_s=now if restarted else self.phases.cloud_s),
            TaintEviction(
                state,
                informer,
                restarted=restarted,
                order=self.phases.eviction_order,
                evicting_s=EVICTION_WRITES * self.burst_write_s,
                spread_s=self._eviction_spread_s,
            ),
            PodGC(
                state,
                parameters,
                informer=informer,
                now=now,
                first_pass_s=pod_gc_s,
                quarantine_first=self.phases.quarantine_first,
            ),
            *([self.hpas] if self.hpas else []),
            Deployment(parameters, informer=informer, admission=self.admission, processes=self.status),
            ReplicaSet(parameters, informer=informer, admission=self.admission, new_uid=self.phases.new_uid),
            StatefulSet(parameters, informer=informer, admission=self.admission),
            DaemonSet(parameters, informer=informer, admission=self.admission, new_uid=self.phases.new_uid),
            self.cron_jobs,  # before Jobs are counted
            Job(
                state,
                parameters,
                informer=informer,
                admission=self.admission,
                began_unix_s=self.began_unix_s,
                restarted_s=now if restarted else None,
                new_uid=self.phases.new_uid,
                burst_write_s=self.burst_write_s,
            ),
            EphemeralVolume(self.admission, state.records.get_or_create(AwaitedClaims)),
            VolumeBinder(parameters, self.leases, state.records.get_or_create(ProvisionedClaims)),
            AttachDetach(
                parameters,
                self.attachments,
                state.records.get_or_create(AttachDetachState),
                leases=self.leases,
                phases=self.phases,
                status_period_s=self.kubelets.parameters.status_period_s,
            ),
            EndpointSlice(state),
        ]
