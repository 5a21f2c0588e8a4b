"""Simulate failures from a shared initial state.

``SimulationStart`` builds that state once. ``simulate_failures`` copies it for each ``RunSpec`` and yields a
``CompletedRun``, whose Timeline is the source of every result table.
"""

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from copy import copy
from dataclasses import dataclass, field, replace
from functools import cached_property

from gxsim.analysis.base.runs.tables import RunTables
from gxsim.analysis.base.runs.work_budget import CONSOLIDATION_PERIOD_S, CONSOLIDATION_WORK
from gxsim.analysis.base.state.initial_state import build_initial_state, tie_breaker
from gxsim.errors import ScenarioError
from gxsim.kube.controllers.disruption.pdb import CurrentPDBs
from gxsim.kube.datastores.store import QUOTA_REACHED
from gxsim.kube.demand.supply import keep_initial_cpu_columns
from gxsim.kube.demand.workloads import get_demand
from gxsim.kube.kubelet.disks import DiskContents
from gxsim.kube.kubelet.image_pulls import build_image_index
from gxsim.kube.kubelet.pod_network import find_network_daemon_sets
from gxsim.kube.kubelet.pod_timing import START_SPREAD_S
from gxsim.kube.scheduler import Framework
from gxsim.kube.scheduler.trial_state import build_scheduler_indexes
from gxsim.kube.state import ClusterState, pod_top_owners
from gxsim.kube.state.lost_disks import LostDisks
from gxsim.kube.state.node_pools import RemovalSetup
from gxsim.kube.state.ownership import desired_replicas, get_owner_index
from gxsim.kube.state.selection import get_service_table, index_pod_names, service_member_periods
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.case import Case
from gxsim.loader.cost_warnings import warn_of_crash_loops, warn_of_run
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.files.size_limits import check_jobs
from gxsim.model.base.table import AnyTable
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.model.spec.model import ConsensusGroup, Model
from gxsim.model.spec.scenario import Scenario
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.endpoints import keep_initial_series
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.raft.control_plane_roles import ControlPlaneRoles, control_plane_roles
from gxsim.simulation.raft.profiles import PROFILES, RaftProfile, group_profile
from gxsim.simulation.storage.recovery import simulated_recoveries_s
from gxsim.util.rng import Streams
lazy from gxsim.analysis.base.runs.leaderless import record_leaderless
lazy from gxsim.simulation.engine.routine_jobs import RoutineJobs, has_only_node_faults
lazy from gxsim.simulation.simulator import Simulation
lazy from gxsim.simulation.storage.contents import initial_disk_contents
lazy from gxsim.simulation.storage.data_losses import record_cleared_databases, record_empty_pods
lazy from gxsim.simulation.storage.etcd_quota import etcd_quota_faults

# One-way delay as a fraction of the election timeout. Below it, a vote's round trip takes under half a timeout.
SLOW_LINK_FRACTION = 0.25
HALF_EQUATOR_KM = 20_038  # WGS 84: no two regions are farther apart
# Evictions share a client that is limited to 20 requests a second (--kube-api-qps of kube-controller-manager), so the
# scheduler may place one replacement before the next pod is deleted. Every second scheduling order assumes this time.
EVICTION_SPREAD_S = 1.0


@dataclass(frozen=True, slots=True, kw_only=True)
class RunSpec:
    """The faults to inject into one run, and the simulated time at which the run ends.

    ``routine_jobs_until_s`` is that of ``Setup``. With ``awaits_restore``, a database that loses its emptyDir is down
    until it is restored, and not only until it restarts.
    """

    faults: tuple[Fault, ...]
    horizon_s: float
    routine_jobs_until_s: float = math.inf
    awaits_restore: bool = False

    @classmethod
    def from_scenario(cls, scenario: Scenario, *, awaits_restore: bool = True) -> RunSpec:
        """Return the run that *scenario* describes."""
        return cls(faults=scenario.faults, horizon_s=scenario.horizon_s, awaits_restore=awaits_restore)


def node_stop_fault(nodes: Sequence[str], at_s: float, duration_s: float | None) -> Fault:
    """Build a fault that stops the named *nodes* at *at_s*. A *duration_s* of None lasts until repair."""
    return Fault(
        name="loss",
        kind="NodeChaos",
        action="node-stop",
        selector=FaultSelector(nodes=tuple(nodes)),
        at_s=at_s,
        duration_s=duration_s,
    )


class SimulationStart:
    """A Case at time 0, shared by any number of runs.

    ``state`` is never modified: each run works on a copy. The nodes in the rows *absent* have not joined yet. Pass
    *state* if the initial state is already built. For *earlier*, see ``build_initial_state``.
    """

    def __init__(
        self,
        case: Case,
        seed: int | None = None,
        *,
        absent: Sequence[int] = (),
        state: ClusterState | None = None,
        earlier: ClusterState | None = None,
    ):
        case.check_names()
        self.case = case
        self.checked_horizon_s = -math.inf  # the longest run whose size has been checked
        placement_seed = case.scenario.seed if seed is None else seed
        if state is None:
            ties = tie_breaker(case, Streams(placement_seed))
            state, _ = build_initial_state(case, case.placement, ties, absent=absent, earlier=earlier)
        self.state = state
        self.seed = placement_seed + case.pod_order
        self._ties = tie_breaker(case.with_seed(self.seed) if case.pod_order else case, Streams(self.seed))

    def in_order(self, pod_order: int) -> SimulationStart:
        """Return a start with the same initial state, whose runs handle pods in another order. See ``Case``."""
        if pod_order == self.case.pod_order:
            return self
        return SimulationStart(self.case.in_order(pod_order), self.seed - self.case.pod_order, state=self.state)

    def create_scheduler(self, state: ClusterState) -> Framework:
        """Create a scheduler for *state*, a copy of the initial state. It breaks ties alike in every run."""
        return Framework(state, self.case.profile, ties=self._ties, budgets=CurrentPDBs(state))

    def with_endless_jobs(self) -> SimulationStart:
        """Return a copy in which Jobs with an unknown run time never finish."""
        model, clone = self.case.model, self._clone()
        clone.case = replace(self.case, model=replace(model, kubelet=replace(model.kubelet, run_s=math.inf)))
        return clone

    def with_seed(self, seed: int) -> SimulationStart:
        """Return a copy with the same initial placement that uses *seed* for all later random draws."""
        clone = self._clone()
        clone.case = replace(self.case, scenario=replace(self.case.scenario, seed=seed), pod_order=0)
        clone.seed = seed
        clone._ties = tie_breaker(clone.case, Streams(seed))
        return clone

    def with_faults_of(self, case: Case) -> SimulationStart:
        """Return the initial state for *case*, which differs from this Case only in its faults and horizon.

        The cluster state is reused, unless the faults apply manifests or change the Model or what is simulated.
        """
        cluster, model = self.case.cluster, self.case.model
        applies_manifests = cluster.later_manifests or case.cluster.later_manifests
        if applies_manifests or (model, cluster.unmodelled) != (case.model, case.cluster.unmodelled):
            return SimulationStart(case)
        clone = copy(self)
        clone.case = replace(case, cluster=cluster, model=model)
        return clone

    def _clone(self) -> SimulationStart:
        """Return a shallow copy without the cached ``synced`` state."""
        clone = copy(self)
        vars(clone).pop("synced", None)
        return clone

    @cached_property
    def synced(self) -> ClusterState:
        """The state after the first sync of every controller, cached so that runs need not repeat it."""
        _build_indexes(self.state)
        get_demand(self.state, self.case.model.usage)
        get_graph(self.state, self.case.model)  # or only the copy would keep it
        state = self.state.copy()
        simulation = create_simulation(self, state, Streams(self.seed), ())
        simulation.settle()
        keep_initial_series(simulation.timeline)
        simulation.close()
        keep_initial_cpu_columns(state, self.case.model)
        return state

    @property
    def settled(self) -> ClusterState:
        """The ``synced`` state if it has the pods and owners of the input, and otherwise ``state`` itself.

        A fault that selects pods must start here, because it selects them before the first sync.
        """
        synced, state = self.synced, self.state
        is_at_rest = len(synced.touched) == len(state.touched) and len(synced.revised) == len(state.revised)
        return synced if is_at_rest else state

    def copy_state_for(self, faults: Sequence[Fault]) -> ClusterState:
        """Return a state of its own for a run with *faults*, which shares the first sync if it can."""
        can_share = has_only_node_faults(faults) or all(map(self._has_unchanged_targets, faults))
        return (self.synced if can_share else self.settled).copy()

    def _has_unchanged_targets(self, fault: Fault) -> bool:
        """Return True if *fault* selects only by node or pod name, and the first sync changes none of its pods.

        Without this test, one crash-looping pod would make the failure of every other pod repeat that sync.
        """
        synced, state, selector = self.synced, self.state, fault.selector
        if fault.target or fault.steps or selector != FaultSelector(nodes=selector.nodes, pods=selector.pods):
            return False
        if len(synced.pod_names) != len(state.pod_names) or len(synced.revised) != len(state.revised):
            return False
        named = {f"{namespace}/{name}" for namespace, names in selector.pods.items() for name in names}
        return named.isdisjoint(map(synced.pod_key, synced.touched[len(state.touched) :]))

    @cached_property
    def contents(self) -> DiskContents | None:
        """The initial data on each disk, or None if it is neither configured nor measured."""
        if not (self.case.model.growth or self.case.model.host_growth or self.case.cluster.measured.volumes):
            return None
        return initial_disk_contents(self.state, self.case.model)

    @cached_property
    def roles(self) -> ControlPlaneRoles:
        """The control-plane nodes by role."""
        return control_plane_roles(self.state, self.case.model)

    @cached_property
    def etcd_nodes(self) -> list[str]:
        """The names of the nodes that run the control plane's etcd."""
        return [self.state.nodes[node].name for node in self.roles.etcd]

    @cached_property
    def external_etcd_members(self) -> int:
        """The number of etcd members that run outside the cluster's nodes."""
        return sum(group.outside for group in self._etcd_groups)

    @cached_property
    def etcd_profile(self) -> RaftProfile:
        """The Raft timers of the control plane's etcd."""
        return group_profile(self._etcd_groups[0]) if self._etcd_groups else PROFILES["etcd"]

    @cached_property
    def control_plane_nodes(self) -> list[str]:
        """The names of the nodes that run kube-apiserver, kube-controller-manager and kube-scheduler."""
        return [self.state.nodes[node].name for node in self.roles.api_servers]

    @property
    def _etcd_groups(self) -> list[ConsensusGroup]:
        return [group for group in self.case.model.consensus_groups if group.control_plane]


def reuse_start(case: Case, given: object) -> SimulationStart:
    """Return the input *given* to a command if it is the start of *case*, or else build one.

    Questions with the same start share what is derived from it, such as the baseline.
    """
    return given if isinstance(given, SimulationStart) and given.case is case else SimulationStart(case)


def _build_indexes(state: ClusterState) -> None:
    """Build the indexes that every run reads. A copy of *state* then only adds the pods that it creates."""
    build_scheduler_indexes(state)
    service_member_periods(state)
    get_service_table(state)
    pod_top_owners(state)
    get_owner_index(state)
    desired_replicas(state)
    index_pod_names(state)
    build_image_index(state)
    find_network_daemon_sets(state)


@dataclass(frozen=True, slots=True, kw_only=True)
class CompletedRun:
    """The outcome of one simulation.

    ``state`` is the cluster at the horizon. ``tables`` holds the requested tables by name. ``streams`` are the run's
    random streams, for computations that build on it.
    """

    spec: RunSpec
    state: ClusterState
    timeline: Timeline
    tables: dict[str, AnyTable]
    streams: Streams
    routine_jobs_s: Mapping[int, float] = field(default_factory=dict)  # learned, if the run has no faults


def simulate_failures(
    case: Case | SimulationStart,
    changes: Sequence[Fault] = (),
    specs: Sequence[RunSpec] = (),
    table_names: Sequence[str] = (),
    *,
    progress: Callable[[float], None] | None = None,
    every_job: bool = False,
    routine_jobs_s: Mapping[int, float] | None = None,
) -> Iterator[CompletedRun]:
    """Run one simulation per entry of *specs*, lazily and from the same initial state.

    Parameters
    ----------
    case
        A Case, or a ``SimulationStart`` to share between calls. The faults of its own Scenario are not injected.
    changes
        Operator actions, such as a drain, that happen in every run.
    specs
        The faults and the horizon of each run.
    table_names
        The ``RunTables`` to build for each run, such as ``services``.
    progress
        Called with the simulated time in seconds.
    every_job, routine_jobs_s
        See ``create_simulation``.

    Raises
    ------
    ScenarioError
        If a fault's target does not exist, or the runs would create too many Jobs.
    """
    cluster = case.case.cluster if isinstance(case, SimulationStart) else case.cluster
    horizon_s = max((min(spec.horizon_s, spec.routine_jobs_until_s) for spec in specs), default=0.0)
    if not isinstance(case, SimulationStart) or horizon_s > case.checked_horizon_s:
        check_jobs(cluster, horizon_s)
        warn_of_run(cluster, horizon_s)
    start = case if isinstance(case, SimulationStart) else SimulationStart(case)
    start.checked_horizon_s = max(start.checked_horizon_s, horizon_s)
    for spec in specs:
        warn_of_crash_loops(spec.faults, spec.horizon_s)
        faults = (*changes, *spec.faults, *_etcd_quota_faults(start, spec.horizon_s))
        state, streams = start.copy_state_for(faults), Streams(start.seed)
        run = create_simulation(
            start,
            state,
            streams,
            faults,
            every_job=every_job,
            routine_jobs_s=routine_jobs_s,
            routine_jobs_until_s=spec.routine_jobs_until_s,
        )
        timeline = run.run(spec.horizon_s, progress)
        run.close()
        _simulate_elections(start, timeline)
        _record_quotas(start, timeline)
        if spec.awaits_restore:
            record_cleared_databases(timeline, start.case.model)
        if state.records.read(LostDisks).has_losses:
            record_empty_pods(timeline, start.case.model)
        tables = RunTables(start.case, timeline)
        yield CompletedRun(
            spec=spec,
            state=state,
            timeline=timeline,
            tables={name: tables[name] for name in table_names},
            streams=streams,
            routine_jobs_s={} if faults or every_job else RoutineJobs(run.components, {}).learn(),
        )


def _simulate_elections(start: SimulationStart, timeline: Timeline) -> None:
    """Record leaderless periods in *timeline*, if slow links or disks could disturb a consensus group."""
    model = start.case.model
    if model.consensus_groups and (timeline.degradations or has_slow_links(model)):
        record_leaderless(timeline, model, start.seed)


def _record_quotas(start: SimulationStart, timeline: Timeline) -> None:
    """Record in *timeline* when the etcd of an application reaches its quota. Only a person can clear that alarm."""
    for store, at_s in start.contents.quota_reached_s.items() if start.contents else ():
        if at_s < timeline.horizon_s:
            timeline.level((QUOTA_REACHED, store), at_s, 1.0)


def has_slow_links(model: Model) -> bool:
    """Return True if the Model's network may be too slow for one of its consensus groups to elect a leader."""
    network = model.network
    if network is None:
        return False
    by_distance_s = HALF_EQUATOR_KM * network.route_factor / network.fibre_speed_km_per_s
    longest_s = max(by_distance_s, network.same_region_delay_s, *(link.delay_s for link in network.links))
    timeouts_s = (group_profile(group).election_timeout_s for group in model.consensus_groups)
    return any(longest_s > SLOW_LINK_FRACTION * timeout_s for timeout_s in timeouts_s)


def _etcd_quota_faults(start: SimulationStart, horizon_s: float) -> tuple[Fault, ...]:
    """Return the fault that etcd's space quota causes if its database fills up before *horizon_s*."""
    if not (start.case.model.host_growth and start.etcd_nodes):
        return ()
    return etcd_quota_faults(start.case.model, horizon_s)


def create_simulation(
    start: SimulationStart,
    state: ClusterState,
    streams: Streams,
    faults: Sequence[Fault],
    *,
    follows_load: bool = True,
    every_job: bool = False,
    routine_jobs_s: Mapping[int, float] | None = None,
    routine_jobs_until_s: float = math.inf,
    removal: RemovalSetup | None = None,
) -> Simulation:
    """Set up a simulation of *faults* on *state*, a copy of the initial state, without running it.

    With ``follows_load=False``, HPAs ignore the Model's load. Routine CronJob runs may be only counted, so that they
    appear in the Job tables but have no pods or Events. Pass *every_job* if these are needed. For
    *routine_jobs_s*, *routine_jobs_until_s* and *removal*, see ``Setup``.
    """
    case = start.case
    # A load that changes by itself can meet a Job on a busy node, and a custom filter may reject its pod.
    every_job = every_job or bool(case.model.populations) or case.profile.has_custom_filter
    if removal is None and state.cluster.is_replay:
        removal = RemovalSetup(CONSOLIDATION_WORK, min(case.scenario.horizon_s, CONSOLIDATION_PERIOD_S))
    return Simulation(
        state,
        framework=start.create_scheduler(state),
        streams=streams,
        setup=Setup(
            control_plane=with_leader(case.model.control_plane, start.control_plane_nodes),
            kubelet=case.model.kubelet,
            profile=case.profile,
            pod_timings=case.model.pod_timings,
            etcd_members=start.etcd_nodes,
            etcd_outside=start.external_etcd_members,
            etcd_profile=start.etcd_profile,
            usage=case.model.usage,
            host_usage=case.model.host_usage,
            contents=start.contents,
            recoveries_s=simulated_recoveries_s(state, case.model) if case.model.stores else {},
            start_spread_s=START_SPREAD_S,
            eviction_spread_s=EVICTION_SPREAD_S if case.pod_order % 2 else 0.0,
            began_unix_s=case.began_unix_s,
            model=case.model,
            follows_load=follows_load,
            counts_routine_jobs=has_only_node_faults(faults) and not every_job,
            routine_jobs_until_s=routine_jobs_until_s,
            routine_jobs_s=routine_jobs_s or {},
            removal=removal,
        ),
        faults=faults,
    )


def with_leader(control_plane: ControlPlane, control_plane_nodes: Sequence[str]) -> ControlPlane:
    """Set the node that leads kube-controller-manager and kube-scheduler, by default the first one.

    Manifests do not show who holds the Lease. It is usually the node that created the cluster, until that node fails.
    Raise ScenarioError if the Model names a leader that is not in *control_plane_nodes*.
    """
    if not control_plane_nodes or not control_plane.leader_election:
        return control_plane
    leader = control_plane.leader or control_plane_nodes[0]
    if leader not in control_plane_nodes:
        problem = f"there is no control-plane node {leader!r}; {suggest_name(leader, control_plane_nodes)}"
        raise ScenarioError("controlPlane.leader", problem)
    return replace(control_plane, leader=leader)
