"""One start and any number of futures of it, each with what fails in it."""

import math
from collections.abc import Callable, Iterator, Sequence
from copy import copy
from dataclasses import dataclass, replace
from functools import cached_property

from gxsim.analysis.core.start import started, tie_breaker
from gxsim.analysis.core.tables import RunTables
from gxsim.errors import ScenarioError
from gxsim.kube.controllers.disruption.pdb import live_budgets
from gxsim.kube.kubelet.disks import Contents
from gxsim.kube.kubelet.pod_timing import START_SPREAD_S
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import ClusterState
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.case import Case
from gxsim.loader.cost_warnings import warn_of_crash_loops, warn_of_run
from gxsim.loader.files.fields import unknown_name
from gxsim.loader.files.size_limits import check_jobs
from gxsim.model.base.table import Table
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.model.spec.model import ConsensusGroup, Model
from gxsim.simulation.dependencies.build import graph_of
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.raft.control_plane_roles import ControlPlaneRoles, control_plane_roles
from gxsim.simulation.raft.profiles import PROFILES, Profile, profile_of
from gxsim.simulation.simulator import Simulation
from gxsim.simulation.storage.recovery import played_recoveries_s
from gxsim.util.rng import Streams

FAR = 0.25  # of an election timeout, one way: on shorter links a vote and its answer take less than half of one
HALF_EQUATOR_KM = 20_038  # WGS 84: no two regions are farther apart


@dataclass(frozen=True, slots=True, kw_only=True)
class Loss:
    """What fails in one future, and how long the clock runs in it."""

    faults: tuple[Fault, ...]
    horizon_s: float


def node_stop(nodes: Sequence[str], at_s: float, duration_s: float | None) -> Fault:
    """The loss of *nodes* at once, for *duration_s* or for ever."""
    return Fault(
        name="loss",
        kind="NodeChaos",
        action="node-stop",
        selector=FaultSelector(nodes=tuple(nodes)),
        at_s=at_s,
        duration_s=duration_s,
    )


class Start:
    """A case at t = 0; ``play`` takes it in place of the case, so that several calls share one start.

    ``state`` is never changed: every future has a copy. Who has started the case already gives its *state*.
    """

    def __init__(
        self, case: Case, seed: int | None = None, *, absent: Sequence[int] = (), state: ClusterState | None = None
    ):
        case.check_names()
        self.case = case
        self.seed = case.scenario.seed if seed is None else seed
        self._ties = tie_breaker(case, Streams(self.seed))
        self.state = started(case, case.placement, self._ties, absent=absent)[0] if state is None else state

    def framework(self, state: ClusterState) -> Framework:
        """The scheduler that goes on with a copy of the state, with the same draws in every future."""
        return Framework(state, self.case.profile, ties=self._ties, budgets=lambda: live_budgets(state))

    def with_endless_jobs(self) -> "Start":
        """The same start where Jobs go on for ever if nothing shows how long they run."""
        model, twin = self.case.model, self._twin()
        twin.case = replace(self.case, model=replace(model, kubelet=replace(model.kubelet, run_s=math.inf)))
        return twin

    def with_seed(self, seed: int) -> "Start":
        """The same start with other draws from then on."""
        twin = self._twin()
        twin.case, twin.seed = replace(self.case, scenario=replace(self.case.scenario, seed=seed)), seed
        twin._ties = tie_breaker(twin.case, Streams(seed))
        return twin

    def with_faults_of(self, case: Case) -> "Start":
        """The start of *case*, whose files differ only in faults and horizon: this one, unless these bear on it."""
        cluster, model = self.case.cluster, self.case.model
        applies = cluster.later_manifests or case.cluster.later_manifests
        if applies or (model, cluster.unmodelled) != (case.model, case.cluster.unmodelled):
            return Start(case)
        twin = copy(self)
        twin.case = replace(case, cluster=cluster, model=model)
        return twin

    def _twin(self) -> "Start":
        twin = copy(self)
        vars(twin).pop("settled", None)
        return twin

    @cached_property
    def settled(self) -> ClusterState:
        """The state once all components have had their first look at it, which no future has to repeat.

        It is ``state`` itself where they change pods or owners at once: faults name their targets before that.
        """
        state = self.state.copy()
        simulation(self, state, Streams(self.seed), ()).settle()
        is_at_rest = (len(state.touched), len(state.revised)) == (len(self.state.touched), len(self.state.revised))
        return state if is_at_rest else self.state

    @cached_property
    def contents(self) -> Contents | None:
        """What is on the disks, where the Model lets something grow."""
        if not (self.case.model.growth or self.case.model.host_growth):
            return None
        from gxsim.simulation.storage import contents  # the growth model takes longer to import than most runs

        return contents.contents(self.state, self.case.model)

    @cached_property
    def roles(self) -> ControlPlaneRoles:
        """The control-plane nodes by role."""
        return control_plane_roles(self.state, self.case.model)

    @cached_property
    def etcd(self) -> list[str]:
        """Names of the nodes that the control plane's own consensus group runs on."""
        return [self.state.nodes[node].name for node in self.roles.etcd]

    @cached_property
    def etcd_outside(self) -> int:
        """Members of that group that run on none of the nodes."""
        return sum(group.outside for group in self._groups)

    @cached_property
    def etcd_profile(self) -> Profile:
        """The timers of that group."""
        return profile_of(self._groups[0]) if self._groups else PROFILES["etcd"]

    @cached_property
    def servers(self) -> list[str]:
        """Names of the nodes with an API server, controllers and scheduler."""
        return [self.state.nodes[node].name for node in self.roles.api_servers]

    @property
    def _groups(self) -> list[ConsensusGroup]:
        return [group for group in self.case.model.consensus_groups if group.control_plane]


@dataclass(frozen=True, slots=True, kw_only=True)
class Future:
    """What became of the cluster under one loss.

    ``tables`` holds those that were asked for, by name. ``state`` is the cluster at the horizon, ``streams`` the chance
    that is left for what is computed from the run.
    """

    loss: Loss
    state: ClusterState
    timeline: Timeline
    tables: dict[str, Table]
    streams: Streams


def play(
    case: Case | Start,
    changes: Sequence[Fault] = (),
    losses: Sequence[Loss] = (),
    table_names: Sequence[str] = (),
    *,
    progress: Callable[[float], None] | None = None,
) -> Iterator[Future]:
    """Yield the future of *case* under each of *losses*, one at a time, all from the same start.

    *case* is a Case or, for several calls, the ``Start`` of one; faults of its own scenario do not happen.
    *changes* are operator actions (kind Operation, or a drain) that come in every future, *losses* what differs.
    *table_names* are the tables to make, by their names in the result of a run: ``services``, ``node_losses``, ...
    *progress* is called with the simulated seconds. Raises ScenarioError for targets that do not exist, and for
    more Jobs than gxsim plays.
    """
    cluster = case.case.cluster if isinstance(case, Start) else case.cluster
    horizon_s = max((loss.horizon_s for loss in losses), default=0.0)
    check_jobs(cluster, horizon_s)
    warn_of_run(cluster, horizon_s)
    start = case if isinstance(case, Start) else Start(case)
    graph_of(start.state, start.case.model)  # once for all futures
    for loss in losses:
        warn_of_crash_loops(loss.faults, loss.horizon_s)
        state, streams = start.settled.copy(), Streams(start.seed)
        run = simulation(start, state, streams, (*changes, *loss.faults, *_etcd_alarm(start, loss.horizon_s)))
        timeline = run.run(loss.horizon_s, progress)
        _play_elections(start, timeline)
        tables = RunTables(start.case, timeline)
        yield Future(
            loss=loss,
            state=state,
            timeline=timeline,
            tables={name: tables[name] for name in table_names},
            streams=streams,
        )


def _play_elections(start: Start, timeline: Timeline) -> None:
    """Add to *timeline* when consensus groups keep no leader, where links or disks can be a cause of that."""
    model = start.case.model
    if model.consensus_groups and (timeline.degradations or has_far_links(model)):
        from gxsim.analysis.core.leaderless import record_leaderless  # most answers start sooner without the voters

        record_leaderless(timeline, model, start.seed)


def has_far_links(model: Model) -> bool:
    """Whether the network of *model* may be too slow for the elections of one of its groups."""
    network = model.network
    if network is None:
        return False
    by_distance_s = HALF_EQUATOR_KM * network.route_factor / network.fibre_speed_km_per_s
    longest_s = max(by_distance_s, network.same_region_delay_s, *(link.delay_s for link in network.links))
    return any(longest_s > FAR * profile_of(group).election_timeout_s for group in model.consensus_groups)


def _etcd_alarm(start: Start, horizon_s: float) -> tuple[Fault, ...]:
    """What the growth of etcd's database comes to within the run."""
    if not (start.case.model.host_growth and start.etcd):
        return ()
    from gxsim.simulation.storage import etcd_quota  # as in ``Start.contents``

    return etcd_quota.etcd_alarm(start.case.model, horizon_s)


def simulation(
    start: Start, state: ClusterState, streams: Streams, faults: Sequence[Fault], *, follows_load: bool = True
) -> Simulation:
    """The clock over *state*, a copy of the start's, with *faults* before it; *follows_load* is that of ``Setup``."""
    case = start.case
    return Simulation(
        state,
        framework=start.framework(state),
        streams=streams,
        setup=Setup(
            control_plane=with_leader(case.model.control_plane, start.servers),
            kubelet=case.model.kubelet,
            pod_timings=case.model.pod_timings,
            etcd_members=start.etcd,
            etcd_outside=start.etcd_outside,
            etcd_profile=start.etcd_profile,
            usage=case.model.usage,
            host_usage=case.model.host_usage,
            contents=start.contents,
            recoveries_s=played_recoveries_s(state, case.model),
            start_spread_s=START_SPREAD_S,
            began_unix_s=case.began_unix_s,
            model=case.model,
            follows_load=follows_load,
        ),
        faults=faults,
    )


def with_leader(control_plane: ControlPlane, servers: Sequence[str]) -> ControlPlane:
    """The control plane with the server whose controllers and scheduler lead: the first one, unless it is named.

    Every server of K3s runs them and one holds their lease until it is lost: as a rule the one that began the cluster.
    """
    if not servers or not control_plane.leader_election:
        return control_plane
    leader = control_plane.leader or servers[0]
    if leader not in servers:
        problem = f"there is no control-plane node {leader!r}; {unknown_name(leader, servers)}"
        raise ScenarioError("controlPlane.leader", problem)
    return replace(control_plane, leader=leader)
