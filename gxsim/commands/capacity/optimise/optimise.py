"""Compare a placement with the optimal one, and plan the evictions that improve it."""

import math
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import product
from math import inf
from typing import Annotated, NamedTuple

import numpy as np

from gxsim.analysis.base.fix_table import Fix, FixRow, Label, tabulate_fixes
from gxsim.analysis.base.result import CommandResult, tables_by_name
from gxsim.analysis.base.runs.failures import BEGIN_S
from gxsim.analysis.base.runs.runner import SimulationStart, create_simulation
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.outages import RunSubjects
from gxsim.analysis.fit.packing.groups import Ints
from gxsim.analysis.fit.packing.layout import GOALS, LOAD, NODES, PENDING_PODS, PodLayout
from gxsim.analysis.fit.placement.cost import Currency, MonthlyCost
from gxsim.analysis.fit.placement.movable import MovablePods, find_movable_pods
from gxsim.analysis.fit.placement.place import Placed, place
from gxsim.analysis.inputs.case import Input, Scheduler
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.gaps.gaps import workload_refs
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.commands.capacity.optimise.affinity_patches import AffinityPatches, build_affinity_patches
from gxsim.commands.capacity.optimise.mover import MovePlan
from gxsim.commands.capacity.optimise.optimum import Optimum
from gxsim.commands.capacity.optimise.safe_optimum import FailureCapacity, WorstFailure, find_safe_optimum
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.node_pools.group_scale_down import has_local_volume
from gxsim.kube.state import CPU, MEMORY, PENDING, ClusterState, pod_workload_key
from gxsim.kube.state.usage import Overuse, find_worst_overuse
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.nodes.prices import checked_price, monthly_cost
from gxsim.model.base.notes import ASSUMED, Action, Note
from gxsim.model.base.table import AnyTable, Row, Table, TableSchema
from gxsim.model.k8s.node import HOSTNAME
from gxsim.simulation.dependencies.endpoints import series_since
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.single_points import SinglePoints
from gxsim.simulation.eviction_plan import EvictionPlan, MoveOutcome, PlannedMove
from gxsim.simulation.reasons.reason import Reason
from gxsim.util.gc_tuning import collector_paused
from gxsim.util.progress import SIMULATE, step
from gxsim.util.rng import Streams
from gxsim.util.units import listed

MAX_PLANS = 4  # simulated; each pins the workloads whose move failed in an earlier one
GIVEN_BY = ("gxsim optimise",)
GOALS_BY_URGENCY = (PENDING_PODS, NODES, LOAD)
MAX_NAMED_NODES = 8
MAX_MOVES_TIMES_NODES = 10_000  # each move cordons every node; this keeps a run to a few seconds
MIN_SIMULATED_MOVES = 10


class GoalRow(Row, frozen=True):
    """How far the placement is from the optimum for each goal; lower values are better."""

    goal: Annotated[
        str, "nodes: those in use; pending: Pending pods; load: percent requested on the fullest node", "Goal"
    ]
    now: Annotated[int, "Value of the current placement", "Now"]
    reached: Annotated[int, "Value after the moves", "After the moves"]
    moves: Annotated[int, "How many moves these are", "Moves"]
    fewest_moves: Annotated[int, "Lower bound on the moves to reach that value", "At least"]
    best: Annotated[int, "Best value found if all pods may move at once", "If all pods move"]
    bound: Annotated[int, "Lower bound on the value of any placement", "Lower bound"]
    covers_rules: Annotated[bool, "Whether the bound covers all affinity, spread and host port rules"]


GOALS_TABLE = TableSchema.of(GoalRow, "goals", given_by=GIVEN_BY)


class PlannedMoveRow(Row, frozen=True):
    """The evictions for the chosen goal, in their order."""

    step: Annotated[int, "Its number, from 1", "Step"]
    pod: Annotated[str, "Namespace and name of the pod at the start; in a later step this means its replacement", "Pod"]
    workload: Annotated[str, "Namespace and name of its workload"]
    from_node: Annotated[str, "The node that it leaves", "From node"]
    to_node: Annotated[str, "The node of its replacement", "To node"]
    evicted_s: Annotated[float | None, "When it is evicted; empty: the move was not simulated", "Evicted"]
    without_s: Annotated[
        float | None,
        "Time until its replacement is Ready; empty: not simulated, or not Ready before",
        "Time until Ready",
    ]
    loses_files: Annotated[bool, "Whether it leaves an emptyDir or a hostPath behind"]


PLANNED_MOVES = TableSchema.of(PlannedMoveRow, "planned_moves", given_by=GIVEN_BY)


class NodeShareRow(Row, frozen=True):
    """What is requested on each node before and after the moves."""

    node: Annotated[str, "Name of the node", "Node"]
    is_emptied: Annotated[bool, "Whether it ends up empty and can be removed", "Emptied"]
    cpu_percent: Annotated[float, "Share of its CPU that is requested now", "CPU requested"]
    new_cpu_percent: Annotated[float, "The same after the moves", "CPU after"]
    memory_percent: Annotated[float, "Share of its memory that is requested now", "Memory requested"]
    new_memory_percent: Annotated[float, "The same after the moves", "Memory after"]
    cost_per_month: MonthlyCost
    currency: Currency


NODE_LOADS = TableSchema.of(NodeShareRow, "node_loads", given_by=GIVEN_BY)


class StayingPodRow(Row, frozen=True):
    """The pods that no plan moves; without those of DaemonSets and static ones."""

    pod: Annotated[str, "Namespace and name of the pod", "Pod"]
    node: Annotated[str, "Its node; empty: it is Pending", "Node"]
    why: Annotated[Reason, "Why it stays", "Why"]


STAYING = TableSchema.of(StayingPodRow, "staying", given_by=GIVEN_BY)


@dataclass(frozen=True, slots=True, kw_only=True)
class Optimised(CommandResult):
    """The result of ``optimise``.

    Attributes
    ----------
    goals : Table
        Current, reached and optimal value of every goal. The other tables describe the moves for ``goal``.
    took_s : float
        Duration of the simulated moves.
    are_steered : bool
        Whether all nodes except the target must be cordoned during each move.
    failure : str
        Why the moves stop early in the simulation, or empty.
    together : tuple of str
        Workloads whose pods all end up on one node and were spread before.
    worst_loss : WorstFailure or None
        Set if one node failure leaves more pods Pending than before the moves. That takes the goal ``pending``, or
        moves that stop early.
    keeps_failure_capacity : bool
        Whether a better placement was given up, because a node failure would then leave more pods Pending.
    """

    goals: Table[GoalRow]
    planned_moves: Table[PlannedMoveRow]
    disrupted: Table[DisruptionRow]
    node_loads: Table[NodeShareRow]
    staying: Table[StayingPodRow]
    beginning: InputSummary
    goal: str
    are_steered: bool = False
    took_s: float = 0.0
    failure: str = ""
    together: tuple[str, ...] = ()
    worst_loss: WorstFailure | None = None
    keeps_failure_capacity: bool = False
    overuse: Overuse | None = None  # after the moves
    has_spread_over_nodes: bool = False
    has_affinity: bool = False  # whether any pod has a required pod affinity
    patches: AffinityPatches | None = None  # only with ``patches=True``

    @property
    def withholds_moves(self) -> bool:
        """True if the moves would empty nodes that pods outside the input may need."""
        return self.goal == NODES and self.beginning.has_uncounted_demand

    @property
    def tables(self) -> Mapping[str, AnyTable]:
        moves = (self.goals, self.planned_moves, self.disrupted, self.node_loads, self.staying)
        return tables_by_name(*moves, self.fixes)

    @property
    def fixes(self) -> Table[FixRow]:
        """The instructions for the moves, if there are any, and what the input lacks."""
        needs = list_gap_needs(self.beginning)
        if self.withholds_moves or not len(self.planned_moves):
            return tabulate_fixes(needs)
        emptied = [node.node for node in self.node_loads.records() if node.is_emptied and self.goal == NODES]
        sentences = [f"Cordon {listed(emptied, MAX_NAMED_NODES)}."] if emptied else []
        sentences.append("Evict the pods in this order, each once the previous one is replaced and gone.")
        if self.are_steered:
            sentences.append("During each move, cordon all nodes except its target.")
        return tabulate_fixes([Fix(Label.TO_DO, " ".join(sentences), ("moves",)), *needs])

    @property
    def harm(self) -> Verdict:
        """DEGRADED if pods stay Pending, and WARNING if the moves cause downtime or lose data or redundancy."""
        pending = next(goal for goal in self.goals.records() if goal.goal == PENDING_PODS)
        has_downtime = not all(entry.fewest_ready for entry in self.disrupted.records())
        loses_files = any(move.loses_files for move in self.planned_moves.records())
        has_downtime |= bool(self.patches and self.patches.gaps_s)
        has_drawbacks = bool(self.failure or self.worst_loss or self.together or self.overuse)
        return derive_verdict(
            is_degraded=(pending.reached if self.goal == PENDING_PODS else pending.now) > 0,
            has_warnings=has_downtime or loses_files or has_drawbacks,
        )


@collector_paused()
def optimise(
    paths: Input,
    *,
    goal: str = "",
    patches: bool = False,
    node_shapes: str | Sequence[str] = (),
    scheduler: Scheduler | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
) -> Optimised:
    """Compare the placement with the optimal one, and list the evictions that improve it.

    Each goal is optimised on its own. The goals ``nodes`` and ``load`` keep the capacity for a node failure that the
    cluster has today, without counting on an autoscaler. Use ``size`` to plan for other failures, or for none.
    No plan puts a quorum or all of cluster DNS on one node.

    Parameters
    ----------
    paths : path, list of paths or Case
        Manifests, a snapshot or a loaded Case.
    goal : {"pending", "nodes", "load"}, optional
        What the moves should minimise: Pending pods, nodes in use, or the requested percentage of the fullest node.
        Defaults to the first of these that moves can improve.
    patches : bool, default False
        Also express the best placement as node affinity patches, and test them.
    node_shapes, scheduler, variables, strict : optional
        See ``place``.

    Returns
    -------
    Optimised
        The value and lower bound of each goal, the moves, and the disruption that they cause.

    Raises
    ------
    ScenarioError
        If the input is invalid or has no pods, or the goal is unknown.

    Examples
    --------
    >>> result = gxsim.optimise("shop.yaml", goal="nodes")
    >>> [(row["now"], row["reached"]) for row in result.goals.rows() if row["goal"] == "nodes"]
    [(3, 2)]
    >>> len(result.planned_moves)
    1
    """
    if goal and goal not in GOALS:
        raise ScenarioError(Argument("goal", goal), f"no such goal; {suggest_name(goal, GOALS)}")
    placed = place(paths, node_shapes=node_shapes, scheduler=scheduler, variables=variables, strict=strict)
    if not placed.state.pod_active.any():
        raise ScenarioError("optimise", "the input has no pods; give manifests or a snapshot")
    start, held, bounds = SimulationStart(placed.case, state=placed.state), dict[str, str](), dict[str, int]()
    points = SinglePoints(placed.state, placed.case.model)
    for _ in range(MAX_PLANS):
        movable = find_movable_pods(start, held)
        capacity = FailureCapacity(movable.layout)
        safe = {name: find_safe_optimum(start, points, capacity, movable, name, held) for name in GOALS}
        optima = {name: result.optimum for name, result in safe.items()}
        # another order might move the pinned pods
        bounds = bounds or {name: result.bound for name, result in optima.items()}
        optima = {name: result._replace(bound=min(result.bound, bounds[name])) for name, result in optima.items()}
        chosen = goal or next((name for name in GOALS_BY_URGENCY if optima[name].plan.moves), NODES)
        pods, plan = safe[chosen].pods, optima[chosen].plan
        run = simulate_plan(start, plan, pods.rows) if plan.moves else MoveSimulation()
        if run.failure and not plan.is_steered:  # the scheduler still counts Terminating pods
            run = simulate_plan(start, plan := plan._replace(is_steered=True), pods.rows)
        if not run.failure:
            break
        held[pod_workload_key(placed.state, pods.rows[plan.moves[len(run.turns) - 1].pod])] = run.failure
    optima[chosen] = optima[chosen]._replace(plan=_confirm_plan(pods.layout, chosen, plan, run))
    answer = _build_result(placed, pods, optima, chosen, run)
    if answer.withholds_moves:
        no_moves = plan._replace(moves=[], places=pods.layout.places, metric=optima[chosen].now, is_steered=False)
        optima[chosen] = optima[chosen]._replace(plan=no_moves)
        return _build_result(placed, pods, optima, chosen, MoveSimulation())
    answer = replace(answer, keeps_failure_capacity=safe[chosen].keeps_failure_capacity)
    if plan.moves and (chosen == PENDING_PODS or run.failure):  # ``find_safe_optimum`` has checked the others
        failures = capacity.list_worse_failures(pods.layout, optima[chosen].plan.places, chosen)
        answer = replace(answer, worst_loss=max(failures, key=lambda failure: failure.pending, default=None))
    return replace(answer, patches=_find_best_patches(placed, pods, optima[chosen])) if patches else answer


def _find_best_patches(placed: Placed, pods: MovablePods, result: Optimum) -> AffinityPatches:
    """Return the first node affinity patches that reach the best metric in *result*, or else the closest.

    The list of patches is empty if none improves on the current placement.
    """
    best = None
    placements = []
    if result.best < result.now:
        placements.append(result.places)
    if result.best < result.plan.metric < result.now:
        placements.append(result.plan.places)
    for confine, places in product((False, True) if result.goal == NODES else (True,), placements):
        tried = build_affinity_patches(placed, pods, result.goal, places, confine=confine)
        best = min(best or tried, tried, key=lambda patches: inf if patches.figure is None else patches.figure)
        if best.figure == result.best:
            break
    if best is None:
        return AffinityPatches([], result.now)
    return best if best.figure is not None and best.figure < result.now else best._replace(patches=[])


def _confirm_plan(layout: PodLayout, goal: str, plan: MovePlan, run: MoveSimulation) -> MovePlan:
    """Correct *plan* by its simulation *run*: drop a failed move and all later ones, or use the actual Pending count.

    In the simulation, other Pending pods may take the freed capacity.
    """
    if run.failure:
        moves, places = plan.moves[: len(run.turns) - 1], layout.places.copy()
        for move in moves:
            places[move.pod] = move.target
        return plan._replace(moves=moves, places=places, metric=layout.metric(goal, places))
    if goal == PENDING_PODS and 0 < len(plan.moves) == len(run.turns):
        return plan._replace(metric=max(plan.metric, run.pending))
    return plan


def _build_result(
    placed: Placed, pods: MovablePods, optima: Mapping[str, Optimum], goal: str, run: MoveSimulation
) -> Optimised:
    """Build the result from the *optima* of all goals and the simulated moves for *goal*."""
    state, layout, plan = placed.state, pods.layout, optima[goal].plan
    before, after = pods.nodes_at(state, layout.places), pods.nodes_at(state, plan.places)
    staying = sorted((state.pod_key(pod), int(state.pod_node[pod]), why) for pod, why in pods.staying.items())
    rules = (rule for group in layout.problem.groups for rule in group.template.topology_spread_constraints)
    return Optimised(
        goals=GOALS_TABLE.build(map(_goal_row, optima.values())),
        planned_moves=PLANNED_MOVES.build(_move_rows(state, pods.rows, plan, run)),
        disrupted=run.disrupted,
        node_loads=NODE_LOADS.build(_node_rows(layout, plan.places)),
        staying=STAYING.build(
            StayingPodRow(pod=pod, node=state.node_name(node), why=why) for pod, node, why in staying
        ),
        beginning=_summarise_moves(placed, [pods.rows[move.pod] for move in plan.moves]),
        goal=goal,
        are_steered=plan.is_steered,
        took_s=run.took_s,
        failure=run.failure,
        together=tuple(sorted(_find_colocated_workloads(state, after) - _find_colocated_workloads(state, before))),
        overuse=find_worst_overuse(state, placed.case.model.usage, after) if plan.moves else None,
        has_affinity=any(template.pod_affinity.required for template in state.templates),
        has_spread_over_nodes=any(
            (rule.when_unsatisfiable, rule.topology_key) == ("DoNotSchedule", HOSTNAME)
            and rule.node_taints_policy != "Honor"
            for rule in rules
        ),
    )


def _summarise_moves(placed: Placed, moved: list[int]) -> InputSummary:
    """Summarise the input for a plan that evicts and reschedules the *moved* pods."""
    summary = placed.beginning.with_notes(_notes_on_requests(placed.state, moved)).measuring_capacity()
    return summary.touching(Action.EVICT | Action.SCHEDULE, workload_refs(placed.state, moved))


def _notes_on_requests(state: ClusterState, pods: Sequence[int]) -> Iterator[Note]:
    """Yield a note if any of *pods* has other requests than its template.

    Its replacement is assumed to match the pod.
    """
    entries = ((pod, state.template_of(pod), state.owners[state.pod_owner[pod]]) for pod in pods)
    differing = (
        pod
        for pod, template, owner in entries
        if not template.assumed_containers
        and any(template.requests.get(name, 0) != amount for name, amount in owner.template.requests.items())
    )
    if names := sorted({pod_workload_key(state, pod) for pod in differing}):
        reason = "set by a webhook, not by a resize"
        yield Note(category=ASSUMED, subject=f"requests of {listed(names, 3)}", reason=reason, first=True)


def _goal_row(result: Optimum) -> GoalRow:
    plan = result.plan
    return GoalRow(
        goal=result.goal,
        now=result.now,
        reached=plan.metric,
        moves=len(plan.moves),
        fewest_moves=min(result.fewest_moves, len(plan.moves)),
        best=result.best,
        bound=result.bound,
        covers_rules=result.is_exact,
    )


def _move_rows(
    state: ClusterState, rows: Sequence[int], plan: MovePlan, run: MoveSimulation
) -> Iterator[PlannedMoveRow]:
    """Yield a ``PLANNED_MOVES`` row for each move. *rows* maps the layout's pods to their indices in *state*."""
    for number, move in enumerate(plan.moves):
        pod, turn = rows[move.pod], run.turns[number] if number < len(run.turns) else None
        evicted_s, ready_s = (turn.evicted_s, turn.ready_s) if turn else (None, None)
        yield PlannedMoveRow(
            step=number + 1,
            pod=state.pod_key(pod),
            workload=pod_workload_key(state, pod),
            from_node=state.nodes[move.source].name,
            to_node=state.nodes[move.target].name,
            evicted_s=None if evicted_s is None else evicted_s - BEGIN_S,
            without_s=None if evicted_s is None or ready_s is None else ready_s - evicted_s,
            loses_files=has_local_volume(state.template_of(pod)),
        )


def _node_rows(layout: PodLayout, places: Ints) -> Iterator[NodeShareRow]:
    """Yield a ``NODE_LOADS`` row for each node, comparing the current placement with *places*.

    *places* gives the new node of each movable pod.
    """
    state, emptied = layout.problem.state, layout.emptied(places)
    requested = (
        state.requested[:, [CPU, MEMORY]] + layout.used(placement)[:, [CPU, MEMORY]]
        for placement in (layout.places, places)
    )
    before, after = ((100 * amounts / layout.allocatable).tolist() for amounts in requested)
    for row in np.flatnonzero(state.node_exists).tolist():
        price = checked_price(state.nodes[row])
        yield NodeShareRow(
            node=state.nodes[row].name,
            is_emptied=bool(emptied[row]),
            cpu_percent=before[row][0],
            new_cpu_percent=after[row][0],
            memory_percent=before[row][1],
            new_memory_percent=after[row][1],
            cost_per_month=monthly_cost([price]),
            currency=price.currency if price else "",
        )


def _find_colocated_workloads(state: ClusterState, nodes: Ints) -> set[str]:
    """Return the workloads whose several pods all share one node, given the *nodes* of all pods."""
    nodes_by_workload = defaultdict[str, list[int]](list)
    for pod in np.flatnonzero(state.pod_active & (nodes != PENDING)).tolist():
        nodes_by_workload[pod_workload_key(state, pod)].append(int(nodes[pod]))
    return {name for name, hosts in nodes_by_workload.items() if len(hosts) > 1 and len(set(hosts)) == 1}


class DisruptionRow(Row, frozen=True):
    """What has fewer ready pods during the simulated moves."""

    kind: Annotated[str, "Service, workload for one without a Service, or majority of a consensus group", "Kind"]
    name: Annotated[str, "Namespace and name", "Name"]
    ready: Annotated[int, "Ready pods before the moves; 1 for a majority", "Ready"]
    fewest_ready: Annotated[int, "The fewest during them", "Fewest"]
    without_s: Annotated[float, "Time without a ready pod; inf: permanent", "Downtime"]


DISRUPTED = TableSchema.of(DisruptionRow, "disrupted", given_by=GIVEN_BY)


class MoveSimulation(NamedTuple):
    """The simulated moves (``turns``), their total duration, and the pods still ``pending``.

    The last move may have failed.
    """

    turns: Sequence[MoveOutcome] = ()
    took_s: float = 0.0
    pending: int = 0
    disrupted: Table[DisruptionRow] = DISRUPTED.build(())

    @property
    def failure(self) -> str:
        """The reason why the last move failed, or an empty string."""
        return self.turns[-1].failure if self.turns else ""


def simulate_plan(start: SimulationStart, plan: MovePlan, rows: Sequence[int]) -> MoveSimulation:
    """Simulate *plan* from *start*, or only its first moves if it is long.

    *rows* maps the layout's pods to pod indices.
    """
    state, max_moves = start.state.copy(), max(MIN_SIMULATED_MOVES, MAX_MOVES_TIMES_NODES // len(start.state.nodes))
    orders = [PlannedMove(rows[move.pod], move.target) for move in plan.moves[:max_moves]]
    run = create_simulation(start, state, Streams(start.seed), (), follows_load=False)
    operator = EvictionPlan(run=run, orders=orders, closed=plan.cordoned, steers=plan.is_steered)
    operator.begin(BEGIN_S)
    with step(SIMULATE, "moves", lambda: len(operator.outcomes) / len(orders)):
        timeline = run.run(math.inf, is_over=lambda _: operator.over_s is not None)
    assert operator.over_s is not None
    disrupted = _build_disrupted_table(RunSubjects(ObservedRun(start, Health(timeline, start.case.model), BEGIN_S)))
    pending = sum(not state.template_of(pod).scheduling_gates for pod in state.pending_pods())
    return MoveSimulation(operator.outcomes, operator.over_s - BEGIN_S, pending, disrupted)


def _build_disrupted_table(outages: RunSubjects) -> Table[DisruptionRow]:
    """Build the table of everything that had fewer ready pods during the moves, longest downtime first."""
    rows = []
    for subject, full_series in outages.series.items():
        series, without_s = series_since(full_series, BEGIN_S), outages.downtime_s.get(subject, 0.0)
        if series.answering.min() < series.answering_at_start:
            row = DisruptionRow(
                kind="Service" if subject.kind == SERVICE else subject.kind,
                name=subject.name,
                ready=series.answering_at_start,
                fewest_ready=int(series.answering.min()),
                without_s=without_s,
            )
            rows.append((-without_s, subject, row))
    return DISRUPTED.build(row for _, _, row in sorted(rows, key=lambda entry: entry[:2]))
