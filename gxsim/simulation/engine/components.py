"""The processes of a control plane: which of them live, and what a restart makes them forget."""

import math
from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

import numpy as np

from gxsim.errors import InvariantError
from gxsim.kube.controllers.admission.admission import Admission, Judgements
from gxsim.kube.controllers.common.deletion import EVICTION_WRITES
from gxsim.kube.controllers.common.informer import TOLERANCE_S, Informer
from gxsim.kube.controllers.common.sync_offsets import Phases
from gxsim.kube.controllers.disruption.eviction import Drains, Eviction
from gxsim.kube.controllers.disruption.pdb import Budgets
from gxsim.kube.controllers.ephemeral_volume import EphemeralVolume
from gxsim.kube.controllers.hpa.controller import HorizontalAutoscaler, interrupt_syncs
from gxsim.kube.controllers.hpa.load import StatedLoad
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
from gxsim.kube.kubelet.applications import Applications, StartingPods
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.kubelet.kubelet import Kubelet, Plans
from gxsim.kube.kubelet.memory import MemoryUse, NodeMemory
from gxsim.kube.kubelet.memory_pressure import MemoryLooks, MemoryPressure
from gxsim.kube.kubelet.pod_timing import Timings
from gxsim.kube.kubelet.pressure import MEMORY_PRESSURE
from gxsim.kube.scheduler.queue import Framework, Scheduler
from gxsim.kube.state import ClusterState, Event
from gxsim.kube.state.control_plane import Attachments, Cut, Processes, ProvisionedClaims, VolumeWork
from gxsim.kube.state.degradation import OUTSIDE
from gxsim.kube.state.node_resources import Pressures
from gxsim.kube.state.records import CONTROLLERS, SCHEDULER
from gxsim.kube.state.timeline import LevelKey
from gxsim.simulation.dependencies.probe_controller import NeedsOfPods
from gxsim.simulation.dependencies.stores import voting_groups
from gxsim.simulation.engine.control_plane_restart import exited_s, leads_s, reconnected_s, through_s
from gxsim.simulation.engine.heartbeats import Heartbeats
from gxsim.simulation.engine.node_storage import NodeStorage
from gxsim.simulation.engine.partition import sides
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.raft.lost_voters import LostVoters
from gxsim.simulation.raft.slow_disks import has_slow_disks, slow_commit_s
from gxsim.util.rng import Streams

APISERVER, ETCD = "kube-apiserver", "etcd"
NOWHERE = -1  # the leader, if it is on none of the nodes
DISK = "ephemeral-storage"
REGISTRY = "registry"  # where images are pulled from
QUOTA = "etcd quota"  # in place of a component: the NOSPACE alarm
NO_LEADER = ("etcd_keeps_no_leader",)  # a level: 1 while the disks of etcd are too slow for its election timeout
COMPONENTS = (APISERVER, CONTROLLERS, SCHEDULER, ETCD, REGISTRY)


class Controller(Protocol):
    """Two functions without a clock."""

    def reconcile(self, state: ClusterState, now: float) -> bool: ...

    def due(self, state: ClusterState, now: float) -> float: ...


@dataclass(frozen=True, slots=True)
class Timers:
    """What a *controller* without watches still does: what it had set a timer for."""

    controller: TaintEviction | Job

    def reconcile(self, state: ClusterState, now: float) -> bool:
        return self.controller.fire(state, now)

    def due(self, state: ClusterState, now: float) -> float:
        return self.controller.fires_s(state)


def _without_watches(controllers: list[Controller]) -> list[Controller]:
    """What acts of *controllers* that reach the API server and see nothing new."""
    periodic = [controller for controller in controllers if isinstance(controller, NodeLifecycle | CronJob)]
    return [*periodic, *(Timers(each) for each in controllers if isinstance(each, TaintEviction | Job))]


class Components:
    """What runs of the control plane. Nothing acts unless an API server lives and etcd has a majority."""

    def __init__(
        self,
        state: ClusterState,
        setup: Setup,
        *,
        framework: Framework,
        streams: Streams,
        leases: Leases,
        phases: Phases,
    ):
        control_plane, kubelet = setup.control_plane, setup.kubelet
        self.state, self.framework, self.control_plane, self.phases = state, framework, control_plane, phases
        take = state.records.take
        self.leases, self.informer = leases, take(Informer)
        self.attachments, self.images = AttachedVolumes(take(Attachments)), take(Images)
        self.admission = Admission(
            state,
            sync_phase_s=phases.quota_s,
            sync_period_s=control_plane.quota_sync_s,
            binds_named=True,
            judgements=take(Judgements),
        )
        self.etcd, self.etcd_outside = [state.node_index[name] for name in setup.etcd_members], setup.etcd_outside
        self.etcd_profile, self.lost_voters = setup.etcd_profile, LostVoters(voting_groups(state, setup.model))
        self.etcd_group = next((group for group in setup.model.consensus_groups if group.control_plane), None)
        self.servers = [state.node_index[name] for name in control_plane.servers] or self.etcd
        self.heartbeats = Heartbeats(state, leases, self.servers, streams)
        self.status = take(Processes, lambda: Processes(leader=state.node_index.get(control_plane.leader, NOWHERE)))
        self.status.write_s, self.burst_write_s = setup.write_s, setup.burst_write_s
        self.raised, self.down = self.status.levels, self.status.down
        timings = Timings(
            kubelet, setup.pod_timings, setup.recoveries_s, draw=streams.draw_one, start_spread_s=setup.start_spread_s
        )
        self.applications, self.needs = Applications(timings, take(StartingPods)), NeedsOfPods(state, setup.model)
        self.kubelets = Kubelet(
            kubelet,
            timings,
            leases=leases,
            informer=self.informer,
            attachments=self.attachments,
            images=self.images,
            phases=phases,
            plans=take(Plans),
            processes=self.status,
            counts_restarts_early=setup.counts_restarts_early,
        )
        self.storage = NodeStorage(
            state, setup, leases=leases, informer=self.informer, phases=phases, servers=self.etcd
        )
        self.memory = NodeMemory(
            state, take(MemoryUse, lambda: MemoryUse.of_hosts(state, setup.host_usage)), setup.usage
        )
        self.memory_pressure = MemoryPressure(
            self.memory,
            kubelet,
            leases=leases,
            informer=self.informer,
            phases=phases,
            pressures=take(Pressures, lambda: Pressures.none(len(state.nodes)), name=MEMORY_PRESSURE.condition),
            looks=take(MemoryLooks, lambda: MemoryLooks(np.full(len(state.nodes), np.inf))),
        )
        self.watches_memory = kubelet.memory_available_bytes > 0
        self.began_unix_s, self.budgets = setup.began_unix_s, take(Budgets)
        self.evictions = Eviction(control_plane, self.informer, self.budgets, take(Drains))
        has_load = setup.follows_load and setup.model.populations
        self.load = StatedLoad(setup.model, setup.began_unix_s) if has_load else None
        self.processes: dict[str, list[Controller]] = {}
        self._parted_by: tuple[list[Cut], bytes] | None = None  # the cuts and ``node_down`` at the last look
        self._live: dict[tuple[bool, bool, bool], list[Controller]] = {}  # until a process ends or starts
        for name in (CONTROLLERS, SCHEDULER):
            if name in self.status.running:
                self.processes[name] = self._controllers_of(name, 0.0, restarted=False)

    @property
    def api_up(self) -> bool:
        """Whether the API server answers."""
        return self.status.api_up

    @property
    def api_reads(self) -> bool:
        """Whether the API server reads and deletes, as it does over etcd's quota (etcdserver/apply/capped.go)."""
        has_started = self._apiserver_runs() and self.status.booted_s is None
        return has_started and self.has_quorum() and self._has_server() and not self._etcd_times_out()

    # ---- what lives ---------------------------------------------------------------------------------------------

    def live(self, now: float) -> list[Controller]:
        """Those that act now, kubelets first; of processes without watches only what has a clock of its own.

        Without an API server kubelets keep the containers they know of running.
        """
        condition = self.status.api_up, self.leases.is_blind(now), self.storage.watched
        if condition not in self._live:
            self._live[condition] = self._acting(now)
        return self._live[condition]

    def _acting(self, now: float) -> list[Controller]:
        storage = self.storage
        physics: list[Controller] = [self.applications, self.memory, self.lost_voters]
        physics += storage.physics if storage.watched else []
        if not self.status.api_up:
            return [self.kubelets, *physics, self.needs]
        controllers, scheduler = self.processes.get(CONTROLLERS, []), self.processes.get(SCHEDULER, [])
        if self.leases.is_blind(now):
            controllers, scheduler = _without_watches(controllers), []
        pressures: list[Controller] = [self.memory_pressure] if self.watches_memory else []
        pressures += [storage.limits, storage.disk_pressure] if storage.watched else []
        syncs = [DueSyncs(controller) for controller in controllers if isinstance(controller, Job)]
        first: list[Controller] = [*syncs, self.kubelets] if self.phases.syncs_first else [self.kubelets, *syncs]
        return [*first, *physics, *pressures, self.evictions, *controllers, *scheduler, self.needs]

    def fail(self, name: str, now: float) -> None:
        """One more fault stops *name*; controllers and scheduler forget what they had in memory."""
        self.down[name] += 1
        self._end(name)
        self.status.starts_s.pop(name, None)
        if name == REGISTRY:
            self.images.registry_back_s = math.inf

    def repair(self, name: str, now: float, *, released: bool = False) -> None:
        """One fault of *name* is over; a process that no fault stops any more starts.

        With leader election it waits out the old lease by its own clock, however old that is, unless the lease was
        *released* (tryAcquireOrRenew and isLeaseValid in client-go tools/leaderelection).
        """
        if self.down[name] < 1:
            raise InvariantError(f"{name} was repaired but was not down")
        self.down[name] -= 1
        if self.down[name] == 0 and name in (CONTROLLERS, SCHEDULER):
            waits = self.control_plane.leader_election and not released
            self.status.starts_s[name] = (leads_s(self.control_plane, now) if waits else now) + self._start_delay_s()
        elif self.down[name] == 0 and name == REGISTRY:
            self.images.registry_back_s = now
        elif self.down[name] == 0 and name == APISERVER:
            self.status.starts_s[name] = now + self.control_plane.apiserver_start_s
            self.leases.starting_s = now

    def _start_delay_s(self) -> float:
        start_s = self.phases.component_start_s
        return self.control_plane.component_start_s if start_s is None else start_s

    def cut(self, cut: Cut) -> None:
        """Tear the network between two sides."""
        self.status.cuts.append(cut)

    def heal(self, cut: Cut) -> None:
        """End one partition between two sides."""
        self.status.cuts.remove(cut)

    def members_up(self) -> int:
        """Number of etcd members that run and reach one another; cut-off nodes do not count."""
        return sum(self._serves(node) for node in self.etcd) + self.etcd_outside

    def _serves(self, node: int) -> bool:
        """Whether the server on *node* runs and can be reached."""
        return bool(self.state.node_down[node] == 0) and self._process_runs(node)

    def _process_runs(self, node: int) -> bool:
        """Whether the process of the server on *node* runs; where it is one with the kubelet, it ends with that."""
        stopped = self.control_plane.single_process and self.state.node_kubelet_down[node] > 0
        return not stopped and node not in self.storage.exited and node not in self.status.without_log

    def _server_levels(self) -> dict[LevelKey, float]:
        """``("server", node)`` is 0 while the node's etcd member does not run though its host does; no record is 1."""
        runs = {node: self._process_runs(node) for node in self.etcd}
        self.status.ended |= {node for node, lives in runs.items() if not lives}
        return {("server", self.state.nodes[node].name): float(runs[node]) for node in sorted(self.status.ended)}

    def levels(self, now: float) -> dict[LevelKey, float]:
        """Whether the control plane works, and its parts, as levels of the Timeline.

        ``("cut_off", node)`` is 1 while a partition keeps the node from the control plane. ``etcd_quorum`` is 1 while
        a majority takes writes: not over the quota, nor beyond etcd's time-out. ``etcd_commit_s`` is what a write takes
        while slow disks hold it up, and ``etcd_too_slow`` is 1 while leaders or etcd itself give up on that.
        ``control_plane_leader`` is the row of the node whose controllers and scheduler lead, or NOWHERE.
        """
        nodes = self.state.nodes
        return {
            **self.raised,
            **self.storage.levels(now),
            **self._server_levels(),
            **{("cut_off", nodes[row].name): float(row in self.status.cut_off) for row in sorted(self.status.parted)},
            ("control_plane",): float(self.status.api_up and len(self.processes) == 2),
            ("controllers_up",): float(self.status.api_up and CONTROLLERS in self.processes),
            ("control_plane_leader",): float(self.status.leader),
            ("apiserver_up",): float(self.status.api_up),
            ("etcd_members_up",): float(self.members_up()),
            ("etcd_quorum",): float(self._takes_writes()),
            ("etcd_commit_s",): self.status.commit_s,
            ("etcd_too_slow",): float(self._leases_time_out() or self._etcd_times_out()),
        }

    # ---- how that changes ---------------------------------------------------------------------------------------

    def follow(self, now: float) -> None:
        """Take note of the network's, the API server's and etcd's state; start processes that are due."""
        self._part()
        self.heartbeats.follow(now)
        self.storage.follow(now)
        if self.status.starts_s.get(APISERVER, math.inf) <= now + TOLERANCE_S:
            del self.status.starts_s[APISERVER]
        self._follow_boot(now)
        self.status.stopped = frozenset(node for node in self.etcd if not self._process_runs(node))
        self.status.commit_s = self._commit_s(now)
        if self._keeps_no_leader() or NO_LEADER in self.raised:
            self.raised[NO_LEADER] = float(self._keeps_no_leader())
        serves, reads = self._apiserver_runs(), self.api_reads
        up = reads and self._takes_writes()
        if self.status.api_up and not up:
            self.status.lost_s = now
            if self.load:
                interrupt_syncs(self.state, self.control_plane, now)
        if not serves and not self.status.lost_watches:
            self.status.lost_watches = True
            self.leases.lose_watches(now)
        self.status.lost_servers |= not up and self._holds_for_all_servers(self._is_stopped)
        if up and not self.status.api_up:
            self._api_returns(now)
        self.status.api_up = up
        # The time-out of the kubelet's heartbeat client is its status period (run in cmd/kubelet/app/server.go).
        renews = up and self.status.commit_s <= self.kubelets.parameters.status_period_s
        self.leases.follow(now, self.state.node_heartbeats, api_up=renews, reads=reads)
        self._move_leader(now)
        self._follow_renewals(now)
        if self._leases_time_out():
            return
        for name, start_s in list(self.status.starts_s.items()):
            if self.status.api_up and start_s <= now + TOLERANCE_S:
                del self.status.starts_s[name]
                self._start(name, now)

    def _follow_boot(self, now: float) -> None:
        """Once all servers have ended, the API server of the first that starts again answers after its start time."""
        status = self.status
        if self._holds_for_all_servers(lambda node: self._is_stopped(node) or not self._process_runs(node)):
            status.booted_s = math.inf
        elif status.booted_s == math.inf:
            status.booted_s = now + self.control_plane.apiserver_start_s
        if status.booted_s is not None and status.booted_s <= now + TOLERANCE_S:
            status.booted_s = None

    def _move_leader(self, now: float) -> None:
        """Controllers that are lost with their server lead again on another one, once their lease has run out."""
        if self.status.leader == NOWHERE or self._serves(self.status.leader):
            return
        if not self._has_server():
            return  # nothing can take over
        self.status.leader = next((node for node in self.servers if self._serves(node)), NOWHERE)
        for name in (CONTROLLERS, SCHEDULER):
            if self._end(name):
                self.status.starts_s[name] = leads_s(self.control_plane, now) + self._start_delay_s()

    def _follow_renewals(self, now: float) -> None:
        """Leaders whose renewals time out exit; no process gets the lease until a write is fast enough again."""
        status = self.status
        if self._leases_time_out():
            status.unrenewed_s = min(status.unrenewed_s, now)
            if now >= self._exits_s() - TOLERANCE_S:
                for name in filter(self._end, (CONTROLLERS, SCHEDULER)):
                    status.starts_s[name] = now
                    self.state.emit(Event(now, "Lease", name, "LeaderElectionLost", "etcd commits are too slow"))
        elif status.unrenewed_s < math.inf:
            status.unrenewed_s = math.inf
            for name in status.starts_s.keys() & {CONTROLLERS, SCHEDULER}:
                first_s = leads_s(self.control_plane, now) + self._start_delay_s()
                status.starts_s[name] = max(status.starts_s[name], first_s)

    def _exits_s(self) -> float:
        """When the leaders exit for their renewals; inf while these succeed, or none leads."""
        return exited_s(self.control_plane, self.status.unrenewed_s) if self.processes else math.inf

    def due(self, now: float) -> float:
        """When a process starts, watches are open again, or a node's heartbeats fail or get through."""
        server_s = self.storage.due_s()
        server_s = min(server_s, self.heartbeats.due_s, self._exits_s(), self.status.booted_s or math.inf)
        if APISERVER in self.status.starts_s:
            return min(server_s, self.status.starts_s[APISERVER])
        if not self.status.api_up:
            return server_s
        sees_s = self.leases.blind_until_s if self.leases.is_blind(now) else math.inf
        return min([server_s, sees_s, *(() if self._leases_time_out() else self.status.starts_s.values())])

    def _apiserver_runs(self) -> bool:
        return self.down[APISERVER] == 0 and APISERVER not in self.status.starts_s

    def _takes_writes(self) -> bool:
        return self.has_quorum() and not self.down[QUOTA] and not self._etcd_times_out()

    def _commit_s(self, now: float) -> float:
        if not self.etcd or not has_slow_disks(self.state):
            return 0.0
        nodes = [*self.etcd, *[OUTSIDE] * self.etcd_outside]
        up = [node == OUTSIDE or self._serves(node) for node in nodes]
        return slow_commit_s(self.state, self.etcd_profile, now, nodes=nodes, up=up)

    def _etcd_times_out(self) -> bool:
        """Whether etcd gives up on each request: for its time (ReqTimeout in server/config/config.go), or a leader."""
        return self.status.commit_s > self.etcd_profile.patience_s or self._keeps_no_leader()

    def _keeps_no_leader(self) -> bool:
        commit_s = self.status.commit_s
        return commit_s > 0 and not self.etcd_profile.keeps_leader(len(self.etcd) + self.etcd_outside, commit_s)

    def _leases_time_out(self) -> bool:
        """Whether controllers and scheduler give up on each write of their lease."""
        return self.control_plane.leader_election and self.status.commit_s > self.control_plane.lease_timeout_s

    def has_quorum(self) -> bool:
        if self.down[ETCD] or not self.status.has_leader:
            return False
        return not self.etcd or self.members_up() > (len(self.etcd) + self.etcd_outside) // 2

    def _has_server(self) -> bool:
        """Whether a node with an API server, controllers and scheduler works, or one outside the cluster does."""
        outside = not self.servers or self.control_plane.servers_outside > 0
        return outside or any(self._serves(node) for node in self.servers)

    def _is_stopped(self, node: int) -> bool:
        """Whether the host of *node* is stopped, and not only cut off."""
        return bool(self.state.node_down[node] > (node in self.status.cut_off))

    def _holds_for_all_servers(self, condition: Callable[[int], bool]) -> bool:
        """Whether all servers are nodes of the cluster, and *condition* holds for each."""
        return bool(self.servers) and not self.control_plane.servers_outside and all(map(condition, self.servers))

    def _part(self) -> None:
        """Cut off the nodes on the losing side of the open partitions, and let others back."""
        if not self.status.cuts and not self.status.cut_off:
            return
        if self._parted_by == (self.status.cuts, self.state.node_down.tobytes()):
            return
        cut_off = np.isin(np.arange(len(self.state.nodes)), sorted(self.status.cut_off))
        # Each server reaches an etcd that is outside, so that it needs no other one.
        members, outside = (self.etcd, self.etcd_outside) if self.etcd else (self.servers, len(self.servers))
        up = self.state.node_down - cut_off == 0
        desired, self.status.has_leader = sides(self.status.cuts, members, up, outside)
        for node in sorted(desired - self.status.cut_off):
            self.state.fail(node)
        for node in sorted(self.status.cut_off - desired):
            self.state.repair(node)
        self.status.cut_off, self.status.parted = desired, self.status.parted | desired
        self._parted_by = [*self.status.cuts], self.state.node_down.tobytes()

    def _api_returns(self, now: float) -> None:
        """Survivors open their watches again; with leader election, those that could not renew have exited."""
        parameters = self.control_plane
        if self.status.lost_watches:
            jitter, starting_s = self.phases.watch_jitter, self.leases.starting_s
            self.leases.regain_watches(
                reconnected_s(parameters, self.status.lost_s, now, jitter, starting_s=starting_s)
            )
        if parameters.leader_election and now - self.status.lost_s > parameters.renew_deadline_s:
            is_new = self.status.lost_watches or self.status.lost_servers  # no request of theirs hangs
            got_s = now if is_new else through_s(parameters, self.status.lost_s, now)
            for name in (CONTROLLERS, SCHEDULER):
                if self.down[name] == 0:
                    self._end(name)
                    first_s = leads_s(parameters, got_s) + self._start_delay_s()
                    self.status.starts_s[name] = max(first_s, self.status.starts_s.get(name, now))
        self.status.lost_watches = self.status.lost_servers = False

    def _end(self, name: str) -> bool:
        """Whether there was a process that ended; without controllers the budgets' statuses grow old."""
        if name == CONTROLLERS:
            self.budgets.stop(self.state)
        self.state.records.forget(name)
        self.status.running.discard(name)
        self._live.clear()
        return self.processes.pop(name, None) is not None

    def _start(self, name: str, now: float) -> None:
        if name == CONTROLLERS:
            self.leases.regain_watches(now)
            self.budgets.start()
        self.status.running.add(name)
        self._live.clear()
        self.processes[name] = self._controllers_of(name, now, restarted=True)

    def _controllers_of(self, name: str, now: float, *, restarted: bool) -> list[Controller]:
        """What runs in the process *name*; unless it is *restarted* it goes on with what the state remembers of it."""
        return self._controllers(now, restarted=restarted) if name == CONTROLLERS else [self._scheduler()]

    def _scheduler(self) -> Controller:
        return Scheduler(
            self.state, self.framework, self.control_plane, first_flush_s=self.phases.flush_s, processes=self.status
        )

    def _controllers(self, now: float, *, restarted: bool) -> list[Controller]:
        """A new kube-controller-manager; loops of a restarted one begin with its start."""
        state, parameters, informer = self.state, self.control_plane, self.informer
        pod_gc_s = now if restarted else self.phases.pod_gc_s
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
            ),
            PodGC(
                state,
                parameters,
                informer=informer,
                now=now,
                first_pass_s=pod_gc_s,
                quarantine_first=self.phases.quarantine_first,
            ),
            *([HorizontalAutoscaler(parameters, self.load, self.phases.autoscaler_share)] if self.load else []),
            Deployment(parameters, informer=informer, admission=self.admission, processes=self.status),
            ReplicaSet(parameters, informer=informer, admission=self.admission, new_uid=self.phases.new_uid),
            StatefulSet(parameters, informer=informer, admission=self.admission),
            DaemonSet(parameters, informer=informer, admission=self.admission, new_uid=self.phases.new_uid),
            CronJob(parameters, admission=self.admission, began_unix_s=self.began_unix_s),  # before Jobs are counted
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
            EphemeralVolume(self.admission, state.records.take(AwaitedClaims)),
            VolumeBinder(parameters, self.leases, state.records.take(ProvisionedClaims)),
            AttachDetach(
                parameters,
                self.attachments,
                state.records.take(VolumeWork),
                leases=self.leases,
                phases=self.phases,
                status_period_s=self.kubelets.parameters.status_period_s,
            ),
            EndpointSlice(state),
        ]
