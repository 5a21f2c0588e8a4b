"""Simulate ``kubectl drain``: the order of the nodes, what blocks each drain, and how long it takes."""

import shlex
from collections import ChainMap
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

import numpy as np

from gxsim.analysis.core.arguments import parse_seconds, select_nodes
from gxsim.analysis.core.case import Input, resolve_case
from gxsim.analysis.core.edit import Patch
from gxsim.analysis.core.external_controllers import workloads_on_nodes
from gxsim.analysis.core.input_summary import InputSummary, SingleRun, summarise_input
from gxsim.analysis.core.missing_kinds import add_missing_kind_notes
from gxsim.analysis.core.races import PENDING_AT_END, RACES, find_races, pending_at_end_table, races_verdict
from gxsim.analysis.core.result import CommandResult
from gxsim.analysis.core.runner import CompletedRun, RunSpec, SimulationStart, simulate_failures
from gxsim.analysis.core.seeds import check_runs, start_extra_runs
from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.drain.blockers import (
    BEGIN_S,
    OBSTACLES,
    Obstacle,
    confirm_obstacles,
    find_blocked_evictions,
    find_control_plane_blockers,
    find_job_failures,
    find_lost_voters,
    find_out_of_memory_pods,
    find_preempted_pods,
    find_quorum_losses,
    find_terminating_pods,
    find_unrecovered_pods,
    find_webhook_outages,
    predict_obstacles,
)
from gxsim.analysis.drain.evictions import (
    EVICTIONS,
    NEW_NODE,
    NOT_ON_UNCORDON,
    UNCORDON,
    build_eviction_table,
    find_evicted_pods,
    find_service_recovery,
)
from gxsim.analysis.drain.jobs import DRAIN_JOBS, add_long_running_jobs, find_failed_jobs
from gxsim.analysis.drain.outages import (
    QUORUMS,
    SERVICES_AWAY,
    AffectedPods,
    build_quorum_rows,
    build_service_rows,
    drain_verdict,
    find_affected_pods,
    find_drain_outages,
)
from gxsim.analysis.drain.pod_timings import find_extreme_timings
from gxsim.analysis.drain.ranges import (
    as_range,
    build_ranges_table,
    collect_run_metrics,
    max_duration_s,
    min_duration_s,
    pair_rows,
    widen_range,
)
from gxsim.analysis.drain.runs import widen_shared_fields
from gxsim.analysis.outage.quorum_loss import has_pending_voter
from gxsim.analysis.outage.roles import failover_remarks
from gxsim.analysis.placement.unschedulable import explain_node_autoscaling
from gxsim.analysis.remediation.advice_tables import AdviceTables
from gxsim.analysis.remediation.apply import apply_fixes
from gxsim.analysis.remediation.drain_remedies import DrainRemedy, apply_switchovers
from gxsim.analysis.remediation.fixes import parse_fixes
from gxsim.errors import ScenarioError
from gxsim.kube.kubelet.node_local_data import empty_dirs
from gxsim.kube.state import ClusterState, pod_workload_kind
from gxsim.kube.state.selection import service_pod_mask
from gxsim.loader.case import Case
from gxsim.loader.files.fields import as_list
from gxsim.loader.scenario.targets import find_node
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.endpoints import service_series
from gxsim.simulation.dependencies.graph import Vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage, OutageKind, called_or_dependent
from gxsim.simulation.dependencies.propagation import MAY_FAIL
from gxsim.simulation.raft.control_plane_roles import control_plane_roles
from gxsim.simulation.results.health import FAILING, find_permanent_policy_outages, outage_table
from gxsim.simulation.results.node_pools import pool_tables
from gxsim.simulation.results.ranges import MetricKey
from gxsim.simulation.upgrade import TIMEOUT_S

PAUSE_S = 1.0  # between the end of one drain and the start of the next
SCALING_S = 300.0  # time allowed for the extra replicas of a fix to become Ready
DRAINS = TableSchema(
    "drains",
    "Nodes in drain order, with their evictions and times",
    (
        Column("node", str, "Name of the node", "Node"),
        Column("evicted", int, "Pods that are evicted", "Evicted"),
        Column("starts_s", float, "When its drain starts, from the start of the plan", "Starts"),
        Column("ends_s", float, "When it ends; empty: it is blocked"),
        Column("obstacles", int, "Its rows in the table obstacles", "Obstacles"),
        Column("with_local_data", int, "Pods that lose the data of an emptyDir", "With emptyDir"),
        Column("command", str, "The command that drains it"),
        Column("fastest_starts_s", float, "Minimum starts_s over all simulated pod timings and seeds"),
        Column("slowest_starts_s", float, "Maximum starts_s; empty: an earlier drain can be blocked"),
        Column("fastest_ends_s", float, "Minimum ends_s; empty: always blocked"),
        Column("slowest_ends_s", float, "Maximum ends_s; empty: it can be blocked"),
        Column("fastest_drain_s", float, "Minimum duration of its drain"),
        Column("slowest_drain_s", float, "Maximum duration of its drain"),
    ),
    given_by=("gxsim drain",),
)
INTERRUPTED = TableSchema(
    "interrupted",
    "Services without a ready endpoint",
    (
        Column("service", str, "Namespace and name of the Service", "Service"),
        Column("none_s", float, "Time without a ready endpoint; empty: it does not recover", "Downtime"),
        Column(
            "degraded_s",
            float,
            "Time with fewer ready endpoints than at the start; empty: it does not recover, or none_s is 0",
        ),
        Column("lasts", bool, "Whether it is still down when the plan ends"),
        Column("earlier", str, "What could restore it earlier; empty: nothing", "Note"),
        Column("until", str, "When it recovers: uncordon, longer or never; empty: during the plan"),
        Column("fastest_none_s", float, "Minimum none_s over all timings and seeds; empty: it never recovers"),
        Column("slowest_none_s", float, "Maximum none_s; empty: it may not recover"),
    ),
    given_by=("gxsim drain",),
)


@dataclass(frozen=True, slots=True)
class DrainSequence:
    """A simulated sequence of drains: the start and end time of each, and the run that contains them all.

    An end time is None if that drain times out.
    """

    starts: tuple[float, ...]
    ends: tuple[float | None, ...]
    run: CompletedRun

    def timed_out_s(self, order: Sequence[int], timeout_s: float) -> dict[int, float]:
        """Return the time at which each blocked drain times out, by node index. *order* lists the drained nodes."""
        times = zip(order, self.starts, self.ends, strict=True)
        return {node: starts_s + timeout_s for node, starts_s, ends_s in times if ends_s is None}


@dataclass(frozen=True, slots=True, kw_only=True)
class DrainPlan(CommandResult):
    """The result of ``drain``.

    With several runs, the tables describe the first. Fields and columns named ``fastest_…`` and ``slowest_…`` cover all
    runs, each also simulated with the fastest and slowest pod timings.

    Attributes
    ----------
    nodes : Table
        One row per node, in drain order.
    obstacles : Table
        Pods that block the drain or are harmed by it.
    pods : Table
        Evicted pods and their replacements, in order of eviction.
    services : Table
        Services that have no ready endpoint at some time.
    failing : Table
        These Services, and everything that is down or at risk because of them.
    still_refused : frozenset of Vertex
        Objects of ``failing`` that a NetworkPolicy keeps down after uncordon, because uncordon moves no pod back.
    helped_s : float or None
        Duration of a blocked plan once its blockers are fixed. None if it is not blocked or the fixes are not enough.
    assumed : str
        The pod timings that are not configured: ``stop``, ``start``, ``stop and start``, or empty.
    away, quorums : Table
        Downtime of Services and of consensus groups, with ranges.
    jobs : Table
        Jobs that fail permanently.
    pending : Table
        Workloads with pods that are Pending at the end.
    new_nodes, pool_refusals : Table or None
        Nodes that node pools add, and why they add none for Pending pods. None without node pools.
    races : Table
        Outcomes that depend on the order in which pods reach the scheduler.
    is_drawn : bool
        Whether some pod timings are configured as ranges and sampled.
    runs, done_runs : int
        Number of runs, and of runs in which every drain completes.
    ranges : Table or None
        Distribution of each metric over the runs. None for a single run.
    only_control_plane_node : str
        The drained node that runs the only API server, if any.
    model : Model or None
        The Model with the request paths that ``failing`` names.
    """

    nodes: Table
    obstacles: Table
    pods: Table
    services: Table
    verdict: Verdict = Verdict.OK
    failing: Table = field(default_factory=lambda: FAILING.table(()))
    still_refused: frozenset[Vertex] = frozenset()
    new_nodes: Table | None = None
    pool_refusals: Table | None = None
    helped_s: float | None = None
    beginning: InputSummary | None = None
    assumed: str = ""
    away: Table = field(default_factory=lambda: SERVICES_AWAY.table(()))
    quorums: Table = field(default_factory=lambda: QUORUMS.table(()))
    jobs: Table = field(default_factory=lambda: DRAIN_JOBS.table(()))
    pending: Table = field(default_factory=lambda: PENDING_AT_END.table(()))
    races: Table = field(default_factory=lambda: RACES.table(()))
    is_drawn: bool = False
    seed: int = 0
    runs: int = 1
    done_runs: int = 0
    ranges: Table | None = None
    fastest_duration_s: float | None = None
    slowest_duration_s: float | None = None
    only_control_plane_node: str = ""
    fastest_helped_s: float | None = None
    slowest_helped_s: float | None = None
    remedy_patches: tuple[Patch, ...] = ()
    advice: Mapping[str, Table] = field(default_factory=dict)
    model: Model | None = field(default=None, repr=False)
    affected_pods: AffectedPods = field(default_factory=AffectedPods, repr=False)

    @property
    def tables(self) -> Mapping[str, Table]:
        """The result's tables by name. ``advice`` and ``recovery_actions`` are computed on first access."""
        return ChainMap(self.advice, super(DrainPlan, self).tables)  # type: ignore[arg-type]  # only read

    @property
    def done(self) -> bool:
        """Whether every drain completes within the timeout."""
        return all(end is not None for end in self.nodes.columns["ends_s"])

    @property
    def commands(self) -> list[str]:
        """The kubectl commands that carry out the plan."""
        names = self.nodes.columns["node"]
        cordon = [shlex.join(["kubectl", "cordon", *names])] if len(names) > 1 else []
        return [*cordon, *self.nodes.columns["command"]]

    @property
    def duration_s(self) -> float | None:
        """Time from the first eviction to the end of the last drain, or None if a drain is blocked."""
        ends = self.nodes.columns["ends_s"]
        return float(max(ends)) if self.done and len(ends) else None


def drain(
    case: Input,
    nodes: str | Sequence[str] = (),
    *,
    selector: str = "",
    timeout_s: float | str = TIMEOUT_S,
    with_range: bool = True,
    seed: int | None = None,
    runs: int = 1,
    progress: Callable[[float], None] | None = None,
    changes: str | Sequence[str] = (),
    advise: bool | None = None,
    namespace: str = "",
    autoscaling: bool = True,
) -> DrainPlan:
    """Simulate draining nodes one after another.

    All nodes are cordoned first, as with ``kubectl drain A B``. Nodes are drained in order of fewest obstacles, then
    fewest pods. Blocked nodes go last, because draining the others may unblock them.

    Parameters
    ----------
    case : path, list of paths or Case
        Manifests, a snapshot or a loaded Case.
    nodes : str or sequence of str
        Names of the nodes to drain.
    selector : str, optional
        Also drain the nodes that match this label selector, such as ``"pool=web"``.
    timeout_s : float or str, optional
        Timeout of each drain, in seconds or as a duration such as ``"10m"``.
    with_range : bool, default True
        Also simulate the fastest and slowest pod timings, where they are not configured or are configured as ranges,
        and other scheduling orders if pods compete for capacity.
    seed : int, optional
        Seed of the first run. Defaults to the Scenario's seed.
    runs : int, default 1
        Number of runs, with consecutive seeds. More runs widen the ranges.
    progress : callable, optional
        Called with the completed fraction of the runs.
    changes, advise, namespace : optional
        See ``run``.
    autoscaling : bool, default True
        Let node pools add and replace nodes. With False, the cluster has a fixed size.

    Returns
    -------
    DrainPlan
        The drain order, evictions, obstacles and outages. ``done`` is False if a drain is blocked.

    Raises
    ------
    ScenarioError
        If no node is given or a node does not exist.

    Examples
    --------
    >>> plan = gxsim.drain("shop.yaml", "worker-3")
    >>> plan.done
    True
    >>> plan.commands
    ['kubectl drain worker-3 --ignore-daemonsets']
    """
    max_drain_s = parse_seconds("timeout_s", timeout_s)
    check_runs(runs)
    case = resolve_case(case, autoscaling=autoscaling).with_seed(seed)
    if selector:
        nodes = [*as_list(nodes), *select_nodes(case.cluster.nodes, selector)]
    if not nodes:
        raise ScenarioError("drain", "name at least one node")
    fixes = parse_fixes(changes, case.cluster, namespace)
    simulate_run = partial(
        _simulate_plan, apply_fixes(case, fixes), nodes=nodes, timeout_s=max_drain_s, with_range=with_range
    )
    with start_extra_runs(simulate_run, case.scenario.seed, runs) as others:
        plan = simulate_run(
            None, build_advice=partial(AdviceTables, case=case, made=fixes, advise=advise, namespace=namespace)
        )
        by_seed = {plan.seed: _collect_metrics(plan)}
        for other_seed, other in others:
            by_seed[other_seed] = _collect_metrics(other)
            plan = _widen_plan(plan, other, is_run=True)
            if progress:
                progress(len(by_seed) / runs)
    if runs > 1:
        return replace(plan, runs=runs, ranges=build_ranges_table(by_seed))
    one_run = SingleRun(plan.seed, "drain") if len(plan.pods) else None
    return replace(plan, beginning=plan.beginning and replace(plan.beginning, one_run=one_run))


def find_drain_blockers(start: SimulationStart, nodes: Sequence[int]) -> list[Obstacle] | None:
    """Simulate the drain of *nodes* and return what blocks it, or None if it completes."""
    drains = _simulate_drains(start, nodes, TIMEOUT_S)
    if not (timed_out_s := drains.timed_out_s(nodes, TIMEOUT_S)):
        return None
    blocked_evictions = find_blocked_evictions(start.state, nodes, drains.run, start.case.profile)
    return [
        *(eviction.obstacle for eviction in blocked_evictions if eviction.obstacle.blocks),
        *find_control_plane_blockers(timed_out_s, Health(drains.run.timeline, start.case.model)),
        *find_terminating_pods(start.state, timed_out_s, drains.run),
    ]


def _collect_metrics(plan: DrainPlan) -> dict[MetricKey, float | None]:
    return collect_run_metrics(
        plan.duration_s, services=plan.away, quorums=plan.quorums, jobs=plan.jobs, obstacles=plan.obstacles
    )


def _simulate_plan(
    case: Case,
    seed: int | None,
    *,
    nodes: str | Sequence[str],
    timeout_s: float,
    with_range: bool,
    build_advice: Callable[..., AdviceTables] | None = None,
) -> DrainPlan:
    """Simulate the drains with one *seed* (None for that of *case*) and build the plan.

    *with_range* adds the fastest and slowest pod timings. *build_advice* creates the advice tables. It is given for the
    first run only, which also gets the table ``races``.
    """
    case = case.with_seed(seed)
    start = SimulationStart(case)
    state = start.state
    drained_nodes = list(dict.fromkeys(find_node(state, name) for name in as_list(nodes)))
    predicted = {node: predict_obstacles(start, node, tuple(drained_nodes)) for node in drained_nodes}
    order = sorted(drained_nodes, key=lambda node: (len(predicted[node]), int((state.pod_node == node).sum()), node))
    drains = _simulate_drains(start, order, timeout_s)
    blocked = [node for node, ends_s in zip(order, drains.ends, strict=True) if ends_s is None]
    if blocked and blocked != order[-len(blocked) :]:
        order = [node for node in order if node not in blocked] + blocked
        drains = _simulate_drains(start, order, timeout_s)
    pods, unrecovered = build_eviction_table(drains.run, BEGIN_S), list[Obstacle]()
    health, uncordoned = Health(drains.run.timeline, case.model), None
    outages = find_drain_outages(start, health)
    failing = FAILING.table(_build_failing_rows(health, outages))
    denied = find_permanent_policy_outages(health, failing)
    if NOT_ON_UNCORDON in pods.columns["until"] or has_pending_voter(health) or denied:
        uncordoned = _simulate_uncordon(start, order, drains, timeout_s)
    if uncordoned and NOT_ON_UNCORDON in pods.columns["until"]:
        pods = build_eviction_table(drains.run, BEGIN_S, uncordoned)
        unrecovered = list(find_unrecovered_pods(pods, uncordoned, case.profile))
    blocked_evictions = find_blocked_evictions(state, order, drains.run, case.profile)
    predicted_obstacles = [obstacle for node in order for obstacle in predicted[node]]
    obstacles = [
        *confirm_obstacles(predicted_obstacles, pods),
        *unrecovered,
        *(eviction.obstacle for eviction in blocked_evictions),
        *find_control_plane_blockers(drains.timed_out_s(order, timeout_s), health),
        *find_terminating_pods(state, drains.timed_out_s(order, timeout_s), drains.run),
        *find_quorum_losses(state, order, drains.run, health),
        *find_webhook_outages(state, order, drains.run),
        *find_lost_voters(uncordoned or drains.run, state.nodes[order[0]].name),
        *find_preempted_pods(state.nodes[order[0]].name, drains.run),
    ]
    obstacles += [*find_job_failures(pods), *find_out_of_memory_pods(start, state.nodes[order[0]].name, drains.run)]
    blocking = [eviction.remedy for eviction in blocked_evictions if eviction.obstacle.blocks]
    moved = {row["pod"] for row in pods.rows() if row["successor_node"]}
    placed = [pod for pod in np.flatnonzero(np.isin(state.pod_node, order)).tolist() if state.pod_key(pod) in moved]
    evicts = len(pods) > 0
    initial = summarise_input(case, state).with_external_controllers(state, workloads_on_nodes(state, order))
    initial = add_missing_kind_notes(initial, state, placed=placed, evicts=evicts, drains=True, interrupts=evicts)
    evicted = find_evicted_pods(drains.run)
    if uncordoned and denied:
        after = Health(uncordoned.timeline, case.model).states
        denied = {vertex: cause for vertex, cause in denied.items() if after.overall(vertex).states[-1] >= MAY_FAIL}
        causes = {(vertex.kind, vertex.key): cause for vertex, cause in denied.items()}
        failing = FAILING.table(row | causes.get((row["kind"], row["object"]), {}) for row in failing.typed_rows())
    plan = _build_plan(
        state, order, drains, pods, obstacles, _simulate_fixed_duration_s(start, order, timeout_s, blocking)
    )
    plan = _with_outages(plan, start, drains.run, health, outages, obstacles)
    pending = pending_at_end_table(drains.run.timeline)
    plan = replace(plan, failing=failing, pending=pending, still_refused=frozenset(denied), model=case.model)
    if build_advice:
        replay = partial(_rerun_drains, order, timeout_s)
        plan = replace(plan, advice=build_advice(loss=drains.run.spec, health=health, from_s=BEGIN_S, replay=replay))
        if with_range:
            races = find_races(start, drains.run.timeline, lambda other: replay(other).timeline, from_s=BEGIN_S)
            plan = replace(plan, races=races, verdict=max(plan.verdict, races_verdict(races)))
    if with_range:
        timings = find_extreme_timings(start, drains.run.state, evicted, in_turn=len(order) > 1)
        plan, initial = (
            replace(plan, assumed=timings.assumed, is_drawn=bool(timings.sampled)),
            initial.with_notes(timings.notes()),
        )
        for extreme_start in timings.starts:
            plan = _widen_plan(plan, _simulate_with_timings(extreme_start, order, timeout_s, blocking), is_run=False)
        plan = replace(
            plan,
            jobs=add_long_running_jobs(
                plan.jobs, start, lambda variant: _simulate_drains(variant, order, timeout_s).run
            ),
        )
    new_nodes, refusals = pool_tables(drains.run.state) or (None, None)
    return replace(
        plan,
        new_nodes=new_nodes,
        pool_refusals=refusals,
        affected_pods=find_affected_pods(state, drains.run.state, plan.away.columns["service"], obstacles),
        beginning=initial.with_run(health, has_outage=len(failing) + len(plan.away) > 0),
    )


def _rerun_drains(order: Sequence[int], timeout_s: float, start: SimulationStart) -> CompletedRun:
    """Simulate draining the nodes with the indices *order* from another initial state, and return the run."""
    return _simulate_drains(start, order, timeout_s).run


def _simulate_fixed_duration_s(
    start: SimulationStart, order: Sequence[int], timeout_s: float, remedies: Sequence[DrainRemedy]
) -> float | None:
    """Return how long draining the nodes in *order* takes once the fixes *remedies* are applied to the blockers.

    Return None if there is no fix, a fix cannot be simulated, or a drain still exceeds *timeout_s*.
    """
    if not remedies or not all(remedy.workload or remedy.switch for remedy in remedies):
        return None
    switches = [remedy.switch for remedy in remedies if remedy.switch]
    fixed_start = SimulationStart(apply_switchovers(start.case, switches)) if switches else start
    fixed = _simulate_drains(fixed_start, order, timeout_s, [remedy for remedy in remedies if remedy.workload])
    ends = [ends_s for ends_s in fixed.ends if ends_s is not None]
    return ends[-1] - fixed.starts[0] if len(ends) == len(order) else None


def _with_outages(
    plan: DrainPlan,
    start: SimulationStart,
    run: CompletedRun,
    health: Health,
    outages: Sequence[Outage],
    obstacles: Sequence[Obstacle],
) -> DrainPlan:
    """Return *plan* with the outages, failed Jobs and verdict of *run*.

    Its fastest and slowest times are this run's.
    """
    down = {outage.name for outage in outages if outage.kind is OutageKind.SERVICE}
    roles = control_plane_roles(start.state, health.model)
    servers = [start.state.nodes[node].name for node in roles.api_servers or roles.nodes]
    return replace(
        plan,
        verdict=drain_verdict(start.state, outages, obstacles, plan.pods, is_done=plan.done),
        services=plan.services.where(lambda row: row["service"] in down),
        away=SERVICES_AWAY.table(build_service_rows(health, outages, ())),
        quorums=QUORUMS.table(build_quorum_rows(health, ())),
        jobs=find_failed_jobs(start, run),
        only_control_plane_node=servers[0] if len(servers) == 1 and servers[0] in plan.nodes.columns["node"] else "",
        seed=start.seed,
        done_runs=int(plan.done),
        **as_range(duration_s=plan.duration_s, helped_s=plan.helped_s),
    )


def _simulate_with_timings(
    start: SimulationStart, order: Sequence[int], timeout_s: float, remedies: Sequence[DrainRemedy]
) -> DrainPlan:
    """Simulate draining the nodes in *order* again, from an initial state *start* with different pod timings.

    *remedies* are the fixes whose effect on the duration is simulated too. The returned plan lists no obstacles.
    """
    drains, helped_s = (
        _simulate_drains(start, order, timeout_s),
        _simulate_fixed_duration_s(start, order, timeout_s, remedies),
    )
    plan = _build_plan(start.state, order, drains, build_eviction_table(drains.run, BEGIN_S), (), helped_s)
    health = Health(drains.run.timeline, start.case.model)
    return _with_outages(plan, start, drains.run, health, find_drain_outages(start, health), ())


def _build_failing_rows(health: Health, outages: Sequence[Outage]) -> Iterator[dict[str, Any]]:
    """Yield the rows of the ``failing`` table.

    A permanent outage has no duration, which would only reflect the timeout.
    """
    vertices = {(vertex.kind, vertex.key): vertex for vertex in called_or_dependent(health)}
    listed = [outage for outage in outages if (outage.vertex.kind, outage.name) in vertices]
    for row in outage_table(health, listed, BEGIN_S).typed_rows():
        if health.states.overall(vertices[row["kind"], row["object"]]).states[-1] == MAY_FAIL:
            row["may_fail_s"] = None
        if row["to_s"] is None:
            row["failing_s"] = None
        yield row | {end: _since_begin_s(row[end]) for end in ("from_s", "to_s")}


def _widen_plan(plan: DrainPlan, other: DrainPlan, *, is_run: bool) -> DrainPlan:
    """Return *plan* with its fastest and slowest times extended to cover *other*, a simulation of the same drains.

    *other* used another seed if *is_run* is set, and otherwise other pod start and stop times.
    """
    others = {row["pod"]: row for row in other.pods.rows()}
    pods = (row | widen_range(row, others.get(row["pod"], row), "without_s") for row in plan.pods.rows())
    no_outage = {"none_s": 0.0, "degraded_s": None, "lasts": False, "until": ""} | as_range(none_s=0.0)
    services = pair_rows(plan.services, other.services, ("service",), lambda row: row | no_outage)
    fixed = other if other.helped_s is not None or not is_run else plan  # another seed may have no blocker
    return replace(
        plan,
        nodes=DRAINS.table(_merge_node_time_ranges(plan.nodes, other.nodes)),
        pods=EVICTIONS.table(pods),
        still_refused=plan.still_refused | other.still_refused,
        services=INTERRUPTED.table(row | widen_range(row, other_row, "none_s") for row, other_row in services),
        **widen_shared_fields(plan, other, services="away", is_run=is_run),
        fastest_helped_s=min_duration_s(plan.fastest_helped_s, fixed.fastest_helped_s),
        slowest_helped_s=max_duration_s(plan.slowest_helped_s, fixed.slowest_helped_s),
    )


def _merge_node_time_ranges(drains: Table, other_drains: Table) -> Iterator[dict[str, Any]]:
    """Yield each node's row of a ``drains`` table, with its fastest and slowest times extended to cover another run.

    *other_drains* is the same table as *drains*, simulated with another seed or other pod timings. After a drain that
    is blocked only there, the slowest start and end times are None: they would only reflect the timeout.
    """
    is_comparable = True
    for row, other_row in pair_rows(drains, other_drains, ("node",), dict):
        unknown = {} if is_comparable else dict.fromkeys(("slowest_starts_s", "slowest_ends_s"))
        yield row | widen_range(row, other_row, "starts_s", "ends_s", "drain_s") | unknown
        is_comparable &= other_row["slowest_ends_s"] is not None or row["ends_s"] is None


def _simulate_drains(
    start: SimulationStart, order: Sequence[int], timeout_s: float, remedies: Sequence[DrainRemedy] = ()
) -> DrainSequence:
    """Cordon the nodes in *order*, then simulate their drains one after another.

    The workloads of *remedies* are scaled up first, and get ``SCALING_S`` to become Ready.
    """
    names = [start.state.nodes[node].name for node in order]
    starts, ends, start_s = list[float](), list[float | None](), BEGIN_S + (SCALING_S if remedies else 0.0)
    actions = [*_build_scale_operations(remedies), _build_node_fault("node-cordon", names, start_s)]
    for name in names:
        starts.append(start_s)
        actions.append(_build_node_fault("node-drain", [name], start_s))
        loss = RunSpec(faults=(), horizon_s=start_s + timeout_s)
        run = next(simulate_failures(start, actions, [loss], ("pods", "services")))
        ends.append(_find_drain_end_s(run, name))
        start_s = start_s + timeout_s if ends[-1] is None else ends[-1] + PAUSE_S
    return DrainSequence(tuple(starts), tuple(ends), run)


def _build_scale_operations(remedies: Sequence[DrainRemedy]) -> list[Fault]:
    """Build one ``scale`` operation at ``BEGIN_S`` per workload of *remedies*. Its last remedy sets the replicas."""
    return [
        Fault(
            name=f"scale/{workload}",
            kind="Operation",
            action="scale",
            selector=FaultSelector(workloads=(workload,)),
            parameters={"replicas": replicas},
            at_s=BEGIN_S,
        )
        for workload, replicas in {remedy.workload: remedy.replicas for remedy in remedies}.items()
    ]


def _simulate_uncordon(
    start: SimulationStart, order: Sequence[int], drains: DrainSequence, timeout_s: float
) -> CompletedRun:
    """Repeat the *drains* of the nodes in *order*, then uncordon them all and simulate for another *timeout_s*."""
    names, until_s = [start.state.nodes[node].name for node in order], drains.run.spec.horizon_s
    actions = [_build_node_fault("node-cordon", names, BEGIN_S, until_s)]
    actions += [
        _build_node_fault("node-drain", [name], starts_s, until_s)
        for name, starts_s in zip(names, drains.starts, strict=True)
    ]
    return next(simulate_failures(start, actions, [RunSpec(faults=(), horizon_s=until_s + timeout_s)], ("pods",)))


def _build_node_fault(action: str, names: Sequence[str], at_s: float, until_s: float | None = None) -> Fault:
    return Fault(
        name=f"{action}/{', '.join(names)}",
        kind="NodeChaos",
        action=action,
        selector=FaultSelector(nodes=tuple(names)),
        at_s=at_s,
        duration_s=None if until_s is None else until_s - at_s,
    )


def _find_drain_end_s(run: CompletedRun, node: str) -> float | None:
    """Return the time at which the drain of *node* completed, or None if it did not complete in *run*."""
    events = run.timeline.events
    return next((event.time_s for event in events if event.reason == "NodeDrained" and event.name == node), None)


def _since_begin_s(time_s: float | None) -> float | None:
    """Convert a simulation time to seconds since the drains began. None stays None."""
    return None if time_s is None else time_s - BEGIN_S


def _count_empty_dir_pods(state: ClusterState, node: int) -> int:
    """Count the pods on *node* that lose an emptyDir, for which kubectl requires ``--delete-emptydir-data``."""
    pods = np.flatnonzero(state.pod_active & ~state.pod_static & (state.pod_node == node)).tolist()
    return sum(pod_workload_kind(state, pod) != "DaemonSet" and bool(empty_dirs(state, pod)) for pod in pods)


def _format_drain_command(node: str, empty_dir_pods: int, *, has_bare_pods: bool) -> str:
    command = ["kubectl", "drain", node, "--ignore-daemonsets"]
    if empty_dir_pods:
        command.append("--delete-emptydir-data")
    if has_bare_pods:
        command.append("--force")
    return shlex.join(command)


def _describe_new_node_recovery(state: ClusterState, pods: Table) -> dict[str, str]:
    """Return a note, by Service, for the Services whose evicted *pods* get a dedicated new node, as on Fargate."""
    waiting = {row["pod"] for row in pods.rows() if row["cause"] == NEW_NODE}
    rows = [pod for pod in range(len(state.pod_names)) if state.pod_key(pod) in waiting] if waiting else []
    return {
        service.key: f"back earlier, as {explain_node_autoscaling(state, rows[0])}"
        for service in state.cluster.services
        if service_pod_mask(state, service)[rows].any()
    }


def _build_plan(
    state: ClusterState,
    order: Sequence[int],
    drains: DrainSequence,
    pods: Table,
    obstacles: Sequence[Obstacle],
    helped_s: float | None,
) -> DrainPlan:
    """Build the plan's node, obstacle and Service tables from the simulated *drains* of the nodes in *order*.

    *pods* is the eviction table. *helped_s* is the total duration once the blockers are fixed, or None if there is
    none.
    """
    names, tables = [state.nodes[node].name for node in order], drains.run.tables
    rows = []
    for node, name, starts_s, ends_s in zip(order, names, drains.starts, drains.ends, strict=True):
        causes, empty_dir_pods = (
            [obstacle.cause for obstacle in obstacles if obstacle.node == name],
            _count_empty_dir_pods(state, node),
        )
        rows.append(
            {
                "node": name,
                "evicted": pods.columns["node"].count(name),
                "starts_s": _since_begin_s(starts_s),
                "ends_s": _since_begin_s(ends_s),
                "obstacles": len(causes),
                "with_local_data": empty_dir_pods,
                "command": _format_drain_command(name, empty_dir_pods, has_bare_pods="bare pod" in causes),
                **as_range(starts_s=_since_begin_s(starts_s), ends_s=_since_begin_s(ends_s)),
                **as_range(drain_s=None if ends_s is None else ends_s - starts_s),
            }
        )
    services = tables["services"].rows()
    down = [row for row in services if row["none_s"]]
    elsewhere = state.pod_active & state.pod_ready & ~np.isin(state.pod_node, order)
    earlier = _describe_new_node_recovery(state, pods) | failover_remarks(
        state, {row["service"] for row in down}, elsewhere
    )
    until = find_service_recovery(state, pods)
    series = service_series(drains.run.timeline) if down else []
    degraded = {counts.name for counts in series if 0 < counts.answering[-1] < counts.expected[-1]}
    interrupted = []
    for row in down:
        name, is_permanent = row["service"], row["none_to_s"] is None
        recovery = until.get(name, UNCORDON) if is_permanent else ""
        interrupted.append(
            {
                "service": name,
                "none_s": None if is_permanent else row["none_s"],
                "degraded_s": None if name in degraded else row["degraded_s"],
                "lasts": is_permanent,
                "earlier": earlier.get(name, ""),
                "until": recovery,
                **as_range(none_s=None if is_permanent else row["none_s"]),
            }
        )
    return DrainPlan(
        nodes=DRAINS.table(rows),
        pods=pods,
        obstacles=OBSTACLES.table(obstacle.cells for obstacle in obstacles),
        remedy_patches=tuple(patch for obstacle in obstacles for patch in obstacle.patches),
        services=INTERRUPTED.table(interrupted),
        helped_s=helped_s,
    )
