"""Simulate a rolling upgrade or reboot of all nodes: its duration, blockers and outages.

The next drain starts as soon as a node is Ready and uncordoned, so only a PDB protects a datastore. Pods that block a
drain are deleted after the timeout, because skipping the node would hide the effect of its reboot on quorum. A surge
works as on GKE and EKS: the new node joins first, then the old one is deleted with its local volumes. AKS reimages the
old node instead, which loses the same data. Node pools and zones are not upgraded separately,
but the nodes of a managed pool are drained with their provider's timeout.
"""

import math
from collections import ChainMap, Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from gxsim.analysis.core.arguments import parse_seconds
from gxsim.analysis.core.case import Input, resolve_case
from gxsim.analysis.core.edit import Patch
from gxsim.analysis.core.entry_nodes import entry_node_notes
from gxsim.analysis.core.external_controllers import workloads_on_nodes
from gxsim.analysis.core.input_summary import InputSummary, SingleRun, summarise_input
from gxsim.analysis.core.missing_kinds import add_missing_kind_notes
from gxsim.analysis.core.races import RACES, find_races, races_verdict
from gxsim.analysis.core.result import CommandResult
from gxsim.analysis.core.runner import CompletedRun, RunSpec, SimulationStart, create_simulation
from gxsim.analysis.core.seeds import check_runs, start_extra_runs
from gxsim.analysis.core.tables import RunTables
from gxsim.analysis.core.verdict import Verdict, derive_verdict
from gxsim.analysis.drain.blockers import (
    BEGIN_S,
    OBSTACLES,
    RESOLVED_BY_UNCORDON,
    Obstacle,
    build_terminating_obstacle,
    find_job_failures,
    find_lost_voters,
    find_out_of_memory_pods,
    find_pod_obstacle,
    find_preempted_pods,
    find_unrecovered_pods,
    find_webhook_outages,
)
from gxsim.analysis.drain.evictions import (
    EVICTIONS,
    NOT_ON_UNCORDON,
    build_eviction_table,
    find_evicted_pods,
    index_pod_outcomes,
)
from gxsim.analysis.drain.jobs import add_long_running_jobs, find_failed_jobs
from gxsim.analysis.drain.outages import (
    QUORUMS,
    SERVICES_AWAY,
    AffectedPods,
    build_quorum_rows,
    build_service_rows,
    drain_verdict,
    find_affected_pods,
    find_drain_outages,
    find_missing_safeguards,
    has_any_outage,
)
from gxsim.analysis.drain.pod_timings import find_extreme_timings
from gxsim.analysis.drain.ranges import as_range, build_ranges_table, collect_run_metrics, widen_range
from gxsim.analysis.drain.runs import widen_shared_fields
from gxsim.analysis.remediation.advice_tables import AdviceTables
from gxsim.analysis.remediation.apply import apply_fixes
from gxsim.analysis.remediation.drain_remedies import pdb_remedy
from gxsim.analysis.remediation.fixes import parse_fixes
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.controllers.disruption.eviction import NodeDrain
from gxsim.kube.node_pools.upgrades import DrainPolicy, find_drain_policy
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import ClusterState, Event, pod_top_owner, pod_top_owners
from gxsim.loader.case import Case
from gxsim.loader.files.size_limits import check_jobs
from gxsim.loader.nodes.cloned_nodes import with_cloned_nodes
from gxsim.loader.nodes.node_shape import EXAMPLE
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.fit_error import FitError
from gxsim.model.k8s.node import Node
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.raft.members import member_nodes
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.results.node_pools import pool_tables
from gxsim.simulation.results.pods import pod_key_in_row
from gxsim.simulation.results.ranges import MetricKey
from gxsim.simulation.upgrade import REBOOTED, REPLACED, TIMEOUT_S, NodeUpgrade, RollingUpgrade, blocked_s
from gxsim.util.rng import Streams
from gxsim.util.units import human_duration


@dataclass(frozen=True, slots=True, kw_only=True)
class UpgradeOrder:
    """The order of an upgrade, as node indices.

    ``batches`` are upgraded one after another, and ``skipped`` nodes are not Ready. ``replacements`` maps each replaced
    worker to its surge node. ``start`` contains these surge nodes, which have not joined yet.
    """

    start: SimulationStart
    batches: tuple[tuple[int, ...], ...]
    control_plane_nodes: tuple[int, ...]
    skipped: tuple[int, ...]
    replacements: Mapping[int, int]


def plan_upgrade_order(start: SimulationStart, surge: int) -> UpgradeOrder:
    """Order the nodes for an upgrade: control-plane nodes one at a time, then workers, each group by name.

    Workers are replaced *surge* at a time, or rebooted one at a time if *surge* is 0. kubeadm
    (kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-upgrade) and K3s (docs.k3s.io/upgrades/automated) also
    upgrade the control plane first. A surge upgrades as many nodes at a time as it adds, in an undefined order
    (UpgradeSettings in the GKE API, with maxUnavailable 0).
    """
    state = start.state
    rows = sorted(range(len(state.nodes)), key=lambda node: state.nodes[node].name)
    ready = [node for node in rows if state.nodes[node].ready]
    control_plane = [node for node in ready if node in start.roles.nodes]
    # Nodes that are consensus group members reboot in place: their replacements would count as extra members.
    members = (
        {node for group in start.case.model.consensus_groups for node in member_nodes(state, group)} if surge else ()
    )
    in_place = [
        *control_plane,
        *(node for node in ready if node not in control_plane and (not surge or node in members)),
    ]
    replaced = [node for node in ready if node not in in_place]
    surges = (tuple(replaced[first : first + surge]) for first in range(0, len(replaced), surge or 1))
    return UpgradeOrder(
        start=_with_replacements(start, [state.nodes[node] for node in replaced]) if replaced else start,
        batches=(*((node,) for node in in_place), *surges),
        control_plane_nodes=tuple(control_plane),
        skipped=tuple(node for node in rows if not state.nodes[node].ready),
        replacements={node: len(state.nodes) + number for number, node in enumerate(replaced)},
    )


def _with_replacements(start: SimulationStart, nodes: Sequence[Node]) -> SimulationStart:
    """Return *start* with a clone of each of *nodes* appended. The clones have not joined the cluster yet."""
    larger = with_cloned_nodes(start.case.cluster, nodes)
    return SimulationStart(
        replace(start.case, cluster=larger), absent=range(len(larger.nodes) - len(nodes), len(larger.nodes))
    )


class _Default(float):
    """A default argument that can be told from an equal value that the caller passes."""


DEFAULT_TIMEOUT_S = _Default(TIMEOUT_S)
FORCED = "forced"  # the cause of an obstacle
DEFAULT_REBOOT_S = 300.0  # assumed time to install packages and reboot, or to start a machine
SETTLE_S = 1800.0  # simulated after the last node; an outage that remains by then is permanent
MAX_SCHEDULER_BACKOFF_S = 10.0  # a pod that is Pending for less than this is not reported
NOT_READY = "not Ready"
LOST_VOLUME = Reason(ReasonCode.VOLUME_LOST_WITH_NODE)
KEEP_VOLUME = "move the data first, or reboot in place without --surge"
SPEED_UP = "let the PDB allow more evictions at a time, or make the pods start faster"
UPGRADES = TableSchema(
    "upgrades",
    "Nodes in upgrade order; times count from the start and exclude waits for blocked drains",
    (
        Column("node", str, "Name of the node", "Node"),
        Column("role", str, "server (a control-plane node) or worker", "Role"),
        Column("outcome", str, "rebooted, replaced, not back, no API server; not Ready: left out", "Outcome"),
        Column("blocked", bool, "Whether its drain times out; the blocking pods are then deleted"),
        Column("forced", bool, "Whether its drain times out, but the provider deletes the pods and goes on"),
        Column("timeout_s", float, "Timeout of its drain"),
        Column("provider", str, "EKS or GKE, if the timeout is that of its provider"),
        Column("slowest_blocked", bool, "The same with any simulated pod timing or seed"),
        Column("stays_cordoned", bool, "Whether it was cordoned before, and is not uncordoned"),
        Column("evicted", int, "Pods that are evicted", "Evicted"),
        Column("starts_s", float, "When its upgrade starts; with a surge, when the new node starts", "Starts"),
        Column("drain_s", float, "Duration of its drain; empty: blocked", "Drain"),
        Column("ends_s", float, "When it is uncordoned or deleted; empty: it is not upgraded", "Done after"),
        Column("fastest_drain_s", float, "Minimum drain_s over all timings and seeds; empty: always blocked"),
        Column("slowest_drain_s", float, "Maximum drain_s; empty: it can be blocked"),
        Column("fastest_ends_s", float, "Minimum ends_s"),
        Column("slowest_ends_s", float, "Maximum ends_s"),
        Column("obstacles", int, "Its rows in the table obstacles", "Obstacles"),
    ),
    given_by=("gxsim drain --all",),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class UpgradePlan(CommandResult):
    """The result of ``upgrade``. See ``DrainPlan`` for the attributes that both have.

    Attributes
    ----------
    nodes : Table
        One row per node, in upgrade order.
    services : Table
        Services that are down or at risk at some time.
    quorums : Table
        Every known consensus group, with its time without quorum.
    surge : int
        Number of workers replaced at a time, or 0 if they reboot in place.
    away_s : float
        Time for a node to reboot, or for a surge node to join. ``is_away_assumed`` is True if this is the default.
    new_nodes, pool_refusals : Table or None
        Nodes that node pools add for Pending pods, and why they add none. None without node pools.
    races : Table
        Outcomes that depend on scheduling order. Orders are compared only if the upgrade is otherwise safe.
    unguarded : mapping of str to tuple of str
        The safeguards (PDB, readiness probe) that the pods of each consensus group lack.
    """

    nodes: Table
    services: Table
    quorums: Table
    obstacles: Table
    pods: Table
    surge: int
    away_s: float
    is_away_assumed: bool
    assumed: str
    beginning: InputSummary
    jobs: Table
    is_drawn: bool
    seed: int
    verdict: Verdict = Verdict.OK
    runs: int = 1
    done_runs: int = 0
    ranges: Table | None = None
    new_nodes: Table | None = None
    pool_refusals: Table | None = None
    fastest_duration_s: float | None = None
    slowest_duration_s: float | None = None
    races: Table = field(default_factory=lambda: RACES.table(()))
    unguarded: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    remedy_patches: tuple[Patch, ...] = ()
    advice: Mapping[str, Table] = field(default_factory=dict)
    affected_pods: AffectedPods = field(default_factory=AffectedPods, repr=False)

    @property
    def tables(self) -> Mapping[str, Table]:
        """The result's tables by name. ``advice`` and ``recovery_actions`` are computed on first access."""
        return ChainMap(self.advice, super(UpgradePlan, self).tables)  # type: ignore[arg-type]  # only read

    @property
    def done(self) -> bool:
        """Whether every Ready node is upgraded without a blocked drain. False if no node is Ready."""
        columns = self.nodes.columns
        is_upgraded = {*columns["outcome"]} <= {REBOOTED, REPLACED, NOT_READY} and bool(self._known_times_s("ends_s"))
        return is_upgraded and not any(columns["blocked"])

    @property
    def is_forced(self) -> bool:
        """True if a provider ends a drain by deleting pods despite their PDB."""
        return any(self.nodes.columns["forced"])

    @property
    def duration_s(self) -> float | None:
        """Time until the last node is upgraded, or None if the upgrade does not complete."""
        return max(self._known_times_s("ends_s")) if self.done else None

    @property
    def keeps_quorum(self) -> bool | None:
        """Whether every known consensus group keeps quorum for all timings and seeds. None if no group is known."""
        return not any(map(has_any_outage, self.quorums.rows())) if len(self.quorums) else None

    def _known_times_s(self, column: str) -> list[float]:
        return [ends_s for ends_s in self.nodes.columns[column] if ends_s is not None]


@dataclass(frozen=True, slots=True, kw_only=True)
class _UpgradeRun:
    """One simulated upgrade, with the pods that blocked its drains."""

    turns: list[NodeUpgrade]
    policy_for: Callable[[int], DrainPolicy]
    run: CompletedRun
    health: Health
    obstacles: list[Obstacle]


def upgrade(
    case: Input,
    *,
    surge: int = 0,
    duration_s: float | str | None = None,
    timeout_s: float | str = DEFAULT_TIMEOUT_S,
    seed: int | None = None,
    runs: int = 1,
    progress: Callable[[float], None] | None = None,
    changes: str | Sequence[str] = (),
    advise: bool | None = None,
    namespace: str = "",
    autoscaling: bool = True,
) -> UpgradePlan:
    """Simulate a rolling upgrade: drain, reboot and uncordon every node, control-plane nodes first.

    This is ``gxsim drain --all``. Nodes that are not Ready are skipped.

    Parameters
    ----------
    case : path, list of paths or Case
        Manifests, a snapshot or a loaded Case.
    surge : int, default 0
        Replace this many workers at a time instead of rebooting them. Identical new nodes join first. The old nodes
        are then drained and deleted with their disks.
    duration_s : float or str, optional
        Time for a node to reboot, or for a new node to join. Defaults to 5 minutes.
    timeout_s : float or str, optional
        Timeout of each drain. The blocking pods are then deleted, so that one run finds all obstacles. Unless it is
        given, managed node groups have their provider's: 15 minutes on EKS, and an hour on GKE.
    seed : int, optional
        Seed of the first run. Defaults to the Scenario's seed.
    runs : int, default 1
        Number of runs, with consecutive seeds. More runs widen the ranges.
    progress : callable, optional
        Called with the completed fraction of the work.
    changes, advise, namespace : optional
        See ``run``.
    autoscaling : bool, default True
        Let node pools add and replace nodes. With False, the cluster has a fixed size.

    Returns
    -------
    UpgradePlan
        The node order, obstacles, outages and loss of quorum. ``done`` is False if the upgrade does not complete.

    Raises
    ------
    ScenarioError
        If an argument is invalid or the input has no node.

    Examples
    --------
    >>> plan = gxsim.upgrade("shop.yaml", duration_s="2m")
    >>> plan.done
    True
    >>> list(plan.nodes.columns["outcome"])
    ['rebooted', 'rebooted', 'rebooted']
    """
    max_drain_s = _parse_finite_duration_s("timeout_s", timeout_s)
    away_s = DEFAULT_REBOOT_S if duration_s is None else _parse_finite_duration_s("duration_s", duration_s)
    if not isinstance(surge, int) or surge < 0:
        raise ScenarioError(Argument("surge"), f"expected a number of nodes, 0 or more, got {surge!r}")
    check_runs(runs)
    case, advance = resolve_case(case, autoscaling=autoscaling).with_seed(seed), progress or (lambda fraction: None)
    policies = _find_drain_policies(case.cluster.nodes, None if timeout_s is DEFAULT_TIMEOUT_S else max_drain_s)
    fixes = parse_fixes(changes, case.cluster, namespace)
    build_advice = partial(AdviceTables, case=case, made=fixes, advise=advise, namespace=namespace, is_upgrade=True)
    simulate_run = partial(
        _simulate_plan,
        apply_fixes(case, fixes),
        surge=surge,
        away_s=away_s,
        is_away_assumed=duration_s is None,
        timeout_s=max_drain_s,
        policies=policies,
    )
    with start_extra_runs(simulate_run, case.scenario.seed, runs) as others:
        plan = simulate_run(None, progress=lambda fraction: advance(fraction / runs), build_advice=build_advice)
        by_seed = {plan.seed: _collect_metrics(plan)}
        for other_seed, other in others:
            by_seed[other_seed] = _collect_metrics(other)
            plan = _widen_plan(plan, other, is_run=True)
            advance(len(by_seed) / runs)
    if runs > 1:
        return replace(plan, runs=runs, ranges=build_ranges_table(by_seed))
    one_run = SingleRun(plan.seed, "drain --all") if len(plan.pods) else None
    return replace(plan, beginning=replace(plan.beginning, one_run=one_run))


def _find_drain_policies(nodes: Sequence[Node], timeout_s: float | None) -> dict[str, DrainPolicy]:
    """Return the policy of each managed node among *nodes*, by name. A *timeout_s* replaces the provider's."""
    policies = {node.name: policy for node in nodes if (policy := find_drain_policy(node))}
    if timeout_s is None:
        return policies
    return {name: DrainPolicy(timeout_s, pause_s=policy.pause_s) for name, policy in policies.items()}


def _collect_metrics(plan: UpgradePlan) -> dict[MetricKey, float | None]:
    return collect_run_metrics(
        plan.duration_s, services=plan.services, quorums=plan.quorums, jobs=plan.jobs, obstacles=plan.obstacles
    )


def _simulate_plan(
    case: Case,
    seed: int | None,
    *,
    surge: int,
    away_s: float,
    is_away_assumed: bool,
    timeout_s: float,
    policies: Mapping[str, DrainPolicy],
    progress: Callable[[float], None] = lambda fraction: None,
    build_advice: Callable[..., AdviceTables] | None = None,
) -> UpgradePlan:
    """Simulate the upgrade with one *seed* (None for that of *case*), including the fastest and slowest pod timings.

    *surge* workers are replaced at a time, or 0 to reboot in place. *away_s* is the time for a node to reboot or join,
    and *is_away_assumed* says that it is the default. *policies* are those of the managed nodes, by name.
    *build_advice* creates the advice tables, if they are wanted.
    """
    start = SimulationStart(case.with_seed(seed))
    if not start.state.nodes:
        raise ScenarioError("drain", "the input has no node; add some, for example ", EXAMPLE)
    order = plan_upgrade_order(start, surge)
    check_jobs(start.case.cluster, len(order.batches) * away_s + SETTLE_S)
    simulate = partial(_simulate_upgrade, order=order, away_s=away_s, timeout_s=timeout_s, policies=policies)
    simulated = simulate(order.start, progress=lambda fraction: progress(fraction / 3), with_details=True)
    evicted, rebooted = find_evicted_pods(simulated.run), order.start.state.pod_active.nonzero()[0].tolist()
    timings = find_extreme_timings(
        order.start, simulated.run.state, evicted, in_turn=len(order.batches) > 1, restarted=rebooted
    )
    pods = _build_eviction_table(simulated.run)
    obstacles = _collect_obstacles(order, simulated, pods)

    def build_plan(start: SimulationStart, simulated: _UpgradeRun) -> UpgradePlan:
        outages = find_drain_outages(start, simulated.health)
        plan = UpgradePlan(
            nodes=UPGRADES.table(_build_node_rows(order, simulated, pods, obstacles)),
            services=SERVICES_AWAY.table(build_service_rows(simulated.health, outages, simulated.turns)),
            quorums=QUORUMS.table(build_quorum_rows(simulated.health, simulated.turns)),
            obstacles=OBSTACLES.table(obstacle.cells for obstacle in obstacles),
            remedy_patches=tuple(patch for obstacle in obstacles for patch in obstacle.patches),
            pods=pods,
            jobs=find_failed_jobs(start, simulated.run),
            surge=surge,
            away_s=away_s,
            is_away_assumed=is_away_assumed,
            assumed=timings.assumed,
            is_drawn=bool(timings.sampled),
            seed=start.seed,
            beginning=initial,
        )
        verdict = max(
            drain_verdict(start.state, outages, obstacles, pods, is_done=plan.done),
            derive_verdict(
                loses_data=any(obstacle.why == LOST_VOLUME for obstacle in obstacles), is_at_risk=plan.is_forced
            ),
        )
        return replace(plan, verdict=verdict, done_runs=int(plan.done), **as_range(duration_s=plan.duration_s))

    drained = workloads_on_nodes(start.state, (turn.node for turn in simulated.turns))
    initial = summarise_input(start.case, start.state).with_external_controllers(start.state, drained)
    plan = build_plan(order.start, simulated)
    for number, extreme_start in enumerate(timings.starts):
        other = simulate(
            extreme_start, progress=partial(_report_extremes_progress, progress, number, len(timings.starts))
        )
        plan = _widen_plan(plan, build_plan(extreme_start, other), is_run=False)
    if tables := pool_tables(simulated.run.state):
        plan = replace(plan, new_nodes=tables[0], pool_refusals=tables[1])
        initial = initial.with_pools(start.case.cluster, *tables)
    initial = initial.with_run(simulated.health, has_outage=len(plan.services) > 0)
    initial = add_missing_kind_notes(
        initial, simulated.run.state, placed=evicted, evicts=bool(evicted), drains=True, interrupts=True
    )
    notes = [*_build_notes(order, away_s if is_away_assumed else None), *timings.notes()]
    notes += entry_node_notes(start.case.model, [node.name for node in start.state.nodes if node.ready])
    jobs = add_long_running_jobs(
        plan.jobs, order.start, lambda variant: simulate(variant, progress=lambda fraction: None).run
    )
    if build_advice:
        replay = partial(_rerun_upgrade, surge=surge, away_s=away_s, timeout_s=timeout_s, policies=policies)
        plan = replace(
            plan, advice=build_advice(loss=simulated.run.spec, health=simulated.health, from_s=0.0, replay=replay)
        )
        if not plan.verdict.is_error:
            timeline = simulated.run.timeline
            races = find_races(
                start, timeline, lambda other: replay(other).timeline, from_s=0.0, only_with_preemption=True
            )
            plan = replace(plan, races=races, verdict=max(plan.verdict, races_verdict(races)))
    affected = find_affected_pods(order.start.state, simulated.run.state, plan.services.columns["service"], obstacles)
    return replace(
        plan,
        jobs=jobs,
        unguarded=find_missing_safeguards(simulated.health),
        affected_pods=affected,
        beginning=initial.with_notes(notes),
    )


def _rerun_upgrade(start: SimulationStart, *, surge: int, **options: Any) -> CompletedRun:
    order = plan_upgrade_order(start, surge)
    return _simulate_upgrade(order.start, order=order, progress=lambda fraction: None, **options).run


def _report_extremes_progress(progress: Callable[[float], None], number: int, count: int, fraction: float) -> None:
    """Report overall *progress* when simulation *number* of *count* with extreme pod timings is *fraction* done.

    These simulations take the last two thirds of the progress bar.
    """
    progress((1 + 2 * (number + fraction) / count) / 3)


def _widen_plan(plan: UpgradePlan, other: UpgradePlan, *, is_run: bool) -> UpgradePlan:
    """Return *plan* with its fastest and slowest times extended to cover *other*, a simulation of the same upgrade.

    *other* used another seed if *is_run* is set, and otherwise other pod start and stop times.
    """
    nodes = (
        row
        | widen_range(row, other_row, "drain_s", "ends_s")
        | {"slowest_blocked": row["slowest_blocked"] or other_row["slowest_blocked"]}
        for row, other_row in zip(plan.nodes.rows(), other.nodes.rows(), strict=True)
    )
    return replace(
        plan, nodes=UPGRADES.table(nodes), **widen_shared_fields(plan, other, services="services", is_run=is_run)
    )


def _parse_finite_duration_s(argument: str, value: float | str) -> float:
    result = parse_seconds(argument, value)
    if not 0 < result < math.inf:
        raise ScenarioError(Argument(argument), f"expected a duration above 0, such as 10m, got {value!r}")
    return result


def _simulate_upgrade(
    start: SimulationStart,
    *,
    order: UpgradeOrder,
    away_s: float,
    timeout_s: float,
    policies: Mapping[str, DrainPolicy],
    progress: Callable[[float], None],
    with_details: bool = False,
) -> _UpgradeRun:
    """Simulate the whole upgrade once. A node takes *away_s* to reboot or join, and a drain may take *timeout_s*.

    *policies* replace that timeout for the nodes that they name. With *with_details*, also record the blocking pods and
    build the ``pods`` and ``services`` tables.
    """
    state, streams, profile, obstacles = start.state.copy(), Streams(start.seed), start.case.profile, list[Obstacle]()
    engine = create_simulation(start, state, streams, ())
    operator = RollingUpgrade(
        run=engine, batches=order.batches, replacements=order.replacements, away_s=away_s, timeout_s=timeout_s
    )
    operator.policies = {row: policies[node.name] for row, node in enumerate(state.nodes) if node.name in policies}

    def record_blockers(drain: NodeDrain, batch: Sequence[int]) -> None:
        forces = operator.policy_for(drain.node).forces
        for obstacle in _find_blockers(state, drain, batch, profile):
            obstacles.append(obstacle._replace(blocks=False, cause=FORCED) if forces else obstacle)

    if with_details:
        operator.on_blocked = record_blockers
    count = max(1, sum(map(len, order.batches)))

    def is_over(now: float) -> bool:
        progress(len(operator.turns) / count)
        return operator.over_s is not None and now >= operator.over_s + SETTLE_S

    operator.begin(BEGIN_S)
    timeline = engine.run(math.inf, is_over=is_over)
    tables = RunTables(start.case, timeline)
    run = CompletedRun(
        spec=RunSpec(faults=(), horizon_s=timeline.horizon_s),
        state=state,
        timeline=timeline,
        tables={name: tables[name] for name in ("pods", "services") if with_details},
        streams=streams,
    )
    return _UpgradeRun(
        turns=operator.turns, policy_for=operator.policy_for, run=run, health=tables.health, obstacles=obstacles
    )


def _find_blockers(
    state: ClusterState, drain: NodeDrain, batch: Sequence[int], profile: SchedulerProfile
) -> Iterator[Obstacle]:
    """Yield an obstacle for each pod that *drain* is still waiting for when it times out."""
    rejections = sorted(
        (event for event in state.events if event.reason == "EvictionRefused"),
        key=lambda event: event.last_s or event.time_s,
    )
    messages, node = {event.name: event.message for event in rejections}, state.nodes[drain.node].name
    pods = (state.pod_active & (state.pod_node == drain.node)).nonzero()[0].tolist()
    for pod in (pod for pod in pods if pod in drain.next_try_s or state.pod_key(pod) in drain.failed):
        key, remedy = state.pod_key(pod), pdb_remedy(state, pod, batch, profile)
        is_slow = _awaits_starting_pods(state, pod)
        yield Obstacle(
            node,
            key,
            "budget",
            Reason(ReasonCode.NEVER_EVICTED, details={"message": messages.get(key, "")}),
            SPEED_UP if is_slow else remedy.text,
            blocks=True,
            patches=() if is_slow else remedy.patches,
        )
    yield from (build_terminating_obstacle(state, pod) for pod in drain.evicted)


def _awaits_starting_pods(state: ClusterState, pod: int) -> bool:
    """Return True if the workload of *pod* lacks only replacement pods that run, and have yet to become Ready."""
    is_sibling = state.pod_active & (pod_top_owners(state) == pod_top_owner(state, pod))
    unready = (is_sibling & ~state.pod_ready).nonzero()[0].tolist()
    return bool(unready) and all(
        state.pod_created_s[row] >= BEGIN_S
        and state.pod_running[row]
        and not state.pod_restarts[row]
        and not state.templates[state.pod_template[row]].why_never_ready
        for row in unready
    )


def _build_eviction_table(run: CompletedRun) -> Table:
    """Build the eviction table of an upgrade.

    If a replacement pod is itself evicted before it serves, only its own row reports the recovery.
    """
    state, outcomes = run.state, index_pod_outcomes(run, BEGIN_S)
    last_s = {state.pod_key(pod): evicted_s - BEGIN_S for pod, evicted_s in find_evicted_pods(run).items()}
    rows = list(build_eviction_table(run, BEGIN_S).rows())
    for row in rows:
        row |= as_range(without_s=None)
        if row["until"] == NOT_ON_UNCORDON:
            replacement = pod_key_in_row(outcomes[row["pod"], row["evicted_s"]], "successor")
            if last_s.get(replacement, 0.0) > row["evicted_s"]:
                row |= {"until": "", "cause": ""}
    return EVICTIONS.table(rows)


def _collect_obstacles(order: UpgradeOrder, simulated: _UpgradeRun, pods: Table) -> list[Obstacle]:
    """Collect all obstacles of a *simulated* upgrade, without duplicates. *pods* is its eviction table."""
    start, run = order.start, simulated.run
    nodes = [turn.node for turn in simulated.turns]
    if not nodes:
        return []
    first_node = start.state.nodes[nodes[0]].name
    drain_obstacles = [*simulated.obstacles, *_find_pod_obstacles(order, simulated, pods)]
    pods_with_lost_volume = {obstacle.pod for obstacle in drain_obstacles if obstacle.why == LOST_VOLUME}
    obstacles = [
        *drain_obstacles,
        *(
            obstacle
            for obstacle in find_unrecovered_pods(pods, run, start.case.profile)
            if obstacle.pod not in pods_with_lost_volume
        ),
        *find_webhook_outages(start.state, nodes, run),
        *find_lost_voters(run, first_node),
        *find_preempted_pods(first_node, run),
        *find_job_failures(pods),
        *find_out_of_memory_pods(start, first_node, run),
    ]
    return list(dict.fromkeys(obstacles))


def _find_pod_obstacles(order: UpgradeOrder, simulated: _UpgradeRun, pods: Table) -> Iterator[Obstacle]:
    """Yield the obstacle of each pod on each drained node.

    Pods that stay down after their node returns are left to ``find_unrecovered_pods``.
    """
    state, batches = simulated.run.state, {node: batch for batch in order.batches for node in batch}
    outcomes = {(row["node"], pod_key_in_row(row)): row for row in index_pod_outcomes(simulated.run, BEGIN_S).values()}
    unrecovered = {(row["node"], row["pod"]) for row in pods.rows() if row["until"] == NOT_ON_UNCORDON}
    scheduling_failures = defaultdict[str, list[Event]](list)
    for event in simulated.run.timeline.events:
        if event.reason == "FailedScheduling":
            scheduling_failures[event.name].append(event)
    for turn in simulated.turns:
        for pod in turn.pods:
            key = state.nodes[turn.node].name, state.pod_key(pod)
            error = _find_fit_error(outcomes[key], scheduling_failures) if key in outcomes else None
            obstacle = find_pod_obstacle(state, pod, batches[turn.node], error, order.start)
            if obstacle and obstacle.cause == "volume" and turn.outcome == REPLACED:
                yield obstacle._replace(why=LOST_VOLUME, remedy=KEEP_VOLUME)
            elif obstacle and not (obstacle.cause in RESOLVED_BY_UNCORDON and key in unrecovered):
                yield obstacle


def _find_fit_error(outcome: Mapping[str, Any], scheduling_failures: Mapping[str, Sequence[Event]]) -> FitError | None:
    """Return the scheduler's error for a pod's replacement, or None if the replacement was scheduled promptly.

    *outcome* is the pod's row in the ``pods`` table. *scheduling_failures* holds the FailedScheduling events by pod
    key.
    """
    bound_s = math.inf if outcome["bound_s"] is None else outcome["bound_s"]
    if outcome["created_s"] is None or bound_s - outcome["created_s"] < MAX_SCHEDULER_BACKOFF_S:
        return None
    events = scheduling_failures.get(pod_key_in_row(outcome, "successor"), ())
    return next((event.fit_error for event in events if (event.last_s or event.time_s) >= outcome["created_s"]), None)


def _build_node_rows(
    order: UpgradeOrder, simulated: _UpgradeRun, pods: Table, obstacles: Sequence[Obstacle]
) -> Iterator[dict[str, Any]]:
    """Yield an ``UPGRADES`` row for each *simulated* node upgrade, then for each node that *order* skips.

    *pods* is the eviction table.
    """
    state, turns = order.start.state, simulated.turns
    evicted, counts = Counter(pods.columns["node"]), Counter(obstacle.node for obstacle in obstacles)
    skipped = [NodeUpgrade(node, math.nan, NOT_READY) for node in order.skipped]
    for turn in (*turns, *skipped):
        node = state.nodes[turn.node]
        yield {
            "node": node.name,
            "role": "server" if turn.node in order.control_plane_nodes else "worker",
            "outcome": turn.outcome,
            "blocked": turn.given_up_s is not None,
            "forced": turn.is_forced,
            "timeout_s": simulated.policy_for(turn.node).timeout_s,
            "provider": simulated.policy_for(turn.node).provider.value,
            "slowest_blocked": turn.given_up_s is not None,
            "stays_cordoned": bool(state.unschedulable[turn.node]) and turn.outcome != REPLACED,
            "evicted": evicted[node.name],
            "starts_s": None if turn.outcome == NOT_READY else _since_begin_s(turn.starts_s, turns),
            "drain_s": _drain_s(turn),
            "ends_s": _ends_s(turn, turns),
            **as_range(drain_s=_drain_s(turn), ends_s=_ends_s(turn, turns)),
            "obstacles": counts[node.name],
        }


def _drain_s(turn: NodeUpgrade) -> float | None:
    """Return how long the drain in the node upgrade *turn* took, or None if it timed out or did not happen."""
    if turn.drained_s is None or turn.cordoned_s is None or turn.given_up_s is not None:
        return None
    return turn.drained_s - turn.cordoned_s


def _ends_s(turn: NodeUpgrade, turns: Sequence[NodeUpgrade]) -> float | None:
    """Return the seconds into the upgrade at which the node of *turn* is done, or None if it is not upgraded.

    *turns* are all node upgrades. Their waits for blocked drains are excluded.
    """
    if turn.ends_s is None or turn.outcome not in (REBOOTED, REPLACED):
        return None
    return _since_begin_s(turn.ends_s, turns)


def _since_begin_s(time_s: float, turns: Sequence[NodeUpgrade]) -> float:
    """Convert a simulation time to seconds into the upgrade, without the waits for blocked drains in *turns*."""
    return time_s - BEGIN_S - blocked_s(turns, BEGIN_S, time_s)


def _build_notes(order: UpgradeOrder, assumed_s: float | None) -> Iterator[Note]:
    """Yield the assumptions about the upgrade procedure.

    *assumed_s* is the default reboot time, or None if one was given.
    """
    if assumed_s is not None:
        subject = "time for a new node to join, or for a reboot" if order.replacements else "reboot time"
        yield Note(category=ASSUMED, subject=subject, value=human_duration(assumed_s), reason="set it with --for")
    reason = (
        "a node goes down once its volumes are detached; the next starts when it is Ready or deleted; "
        "only PDBs wait for pods"
    )
    yield Note(category=ASSUMED, subject="upgrade in name order", reason=reason)
    if order.replacements:
        reason = (
            "each matches the node that it replaces and is available from the provider; the old "
            "node is deleted with its local volumes; control-plane nodes reboot in place"
        )
        yield Note(category=ASSUMED, subject="surge nodes", reason=reason)
