"""Plan ``kubectl drain``: order the nodes, simulate their drains, and collect the obstacles and outages."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

import numpy as np
from msgspec import structs

from gxsim.analysis.base.arguments import name_nodes, parse_seconds
from gxsim.analysis.base.runs.parallel import map_failures
from gxsim.analysis.base.runs.runner import CompletedRun, SimulationStart, reuse_start
from gxsim.analysis.base.runs.seeds import check_runs, start_extra_runs
from gxsim.analysis.base.runs.work_budget import FIX_WORK, WorkBudget, count_work
from gxsim.analysis.failures.after.final_state import FinalState
from gxsim.analysis.failures.outage.impact_classes import get_classifier
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.quorum_loss import has_pending_voter
from gxsim.analysis.failures.outage.races import OrderRuns, pending_at_end_table, try_orders
from gxsim.analysis.failures.targets.scheduling_orders import choose_worst_order
from gxsim.analysis.failures.targets.suite import SuiteInput, resolve_suite
from gxsim.analysis.fixes.advice.advice_tables import AdviceTables
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.inputs.case import Input, resolve_case, with_settled_hpas
from gxsim.analysis.inputs.gaps.assumed_cluster import (
    notes_on_chosen_nodes,
    notes_on_unknown_placement,
    with_nodes_assumed,
)
from gxsim.analysis.inputs.gaps.external_controllers import workloads_on_nodes
from gxsim.analysis.inputs.input_summary import SingleRun, get_summary
from gxsim.analysis.inputs.missing_kinds import add_missing_kind_notes
from gxsim.analysis.questions.drain.blockers import (
    BEGIN_S,
    Obstacle,
    confirm_obstacles,
    find_blocked_evictions,
    find_control_plane_blockers,
    find_lost_file_obstacles,
    find_quorum_losses,
    find_side_effects,
    find_terminating_pods,
    find_unpredicted_pods,
    find_unrecovered_pods,
    observe_drain_run,
    predict_obstacles,
    with_scheduling_fixes,
)
from gxsim.analysis.questions.drain.causes import find_pool_name, with_pool_causes
from gxsim.analysis.questions.drain.drain_plan import (
    DrainPlan,
    build_drain_plan,
    build_failing_rows,
    widen_drain_plan,
    with_outages,
)
from gxsim.analysis.questions.drain.drain_run import (
    DrainSequence,
    rerun_drains,
    simulate_drains,
    simulate_fixed_duration_s,
    simulate_uncordon,
)
from gxsim.analysis.questions.drain.evictions import (
    NOT_ON_UNCORDON,
    EvictionRow,
    build_eviction_table,
    find_evicted_pods,
    without_slow_pods_missing,
)
from gxsim.analysis.questions.drain.fixes import with_drain_fixes
from gxsim.analysis.questions.drain.jobs import add_long_running_jobs
from gxsim.analysis.questions.drain.metrics import merge_runs
from gxsim.analysis.questions.drain.outages import find_affected_pods
from gxsim.analysis.questions.drain.pod_timings import find_extreme_timings
from gxsim.errors import ScenarioError
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.loader.case import Case
from gxsim.loader.files.fields import as_list
from gxsim.loader.load_options import LoadOptions
from gxsim.model.base.table import Table
from gxsim.simulation.dependencies.graph import Vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.propagation import MAY_FAIL
from gxsim.simulation.results.health import FAILING, FailingRow, HealthCause, find_permanent_policy_outages
from gxsim.simulation.results.node_pools import pool_tables
from gxsim.simulation.upgrade import TIMEOUT_S
from gxsim.util.progress import announce_verdict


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
    suite: SuiteInput = None,
    max_downtime: float | str | None = None,
    brief: bool = False,
) -> DrainPlan:
    """Simulate draining nodes one after another.

    All nodes are cordoned first, as with ``kubectl drain A B``. Nodes are drained in order of fewest obstacles, then
    fewest pods. Blocked nodes go last, because draining the others may unblock them.

    Parameters
    ----------
    case : path, list of paths or Case
        Manifests, a snapshot or a loaded Case.
    nodes : str or sequence of str
        The nodes to drain: names, ``"pool/NAME"``, ``"zone/NAME"`` or patterns such as ``"web-*"``.
    selector : str, optional
        Also drain the nodes that match this label selector, such as ``"pool=web"``.
    timeout_s : float or str, optional
        Timeout of each drain, in seconds or as a duration such as ``"10m"``.
    with_range : bool, default True
        Also simulate the fastest and slowest pod timings, where they are not configured or are configured as ranges,
        and other scheduling orders if pods compete for capacity. The plan then describes the worst order.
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
    suite : str, Path, dict or sequence of these, optional
        Suites with recovery targets and exceptions, besides those in *case*.
    max_downtime : float or str, optional
        The recovery target for this drain wherever no suite has one. Seconds, or text such as ``2m``.
    brief : bool, default False
        Propose fixes only for the risks that can get a block. The default screen of the command does so.

    Returns
    -------
    DrainPlan
        The drain order, evictions, obstacles and outages. ``done`` is False if a drain is blocked, and ``fails_on()``
        is True if ``gxsim drain`` would exit with 1.

    Raises
    ------
    ScenarioError
        If no node is given or a node does not exist.

    Notes
    -----
    The slow end of a range assumes that pods use their whole grace period, and start as slowly as their probes allow.
    CloudNativePG instances are assumed to need at most three minutes for each. ``--max-downtime`` ignores these
    extremes.

    A pod that tolerates the cordon can return to the drained node. ``kubectl drain`` then succeeds although the node is
    not empty, and gxsim warns.

    Only the emptyDir of a known datastore counts as data. Without a PVC, Grafana counts as disposable, and so does a
    Redis that saves nothing, may evict any key, or has ``cache`` in its name. While kube-scheduler or
    kube-controller-manager is broken, a drain fails if it evicts a pod.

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
    given = case
    case = with_nodes_assumed(resolve_case(case, LoadOptions(autoscaling=autoscaling), allow_damaged=False))
    case = with_settled_hpas(case).with_seed(seed)
    if not (nodes or selector):
        raise ScenarioError("drain", "name at least one node")
    suite = resolve_suite(case, suite, max_downtime)
    fixed = apply_changes(case, {"changes": changes}, namespace=namespace)
    names = name_nodes(case, as_list(nodes), selector, added=fixed.cluster.nodes)
    simulate_run = partial(_simulate_plan, fixed, nodes=names, timeout_s=max_drain_s, with_range=with_range)
    with start_extra_runs(simulate_run, case.scenario.seed, runs) as others:
        build_advice = partial(AdviceTables, case=fixed, advise=advise, namespace=namespace, is_drain=True)
        plan = simulate_run(
            None, given=given, build_advice=build_advice, namespace=namespace, is_only_run=runs == 1 and not suite
        )
        plan = merge_runs(replace(plan, runs=runs, namespace=namespace), others, widen_drain_plan, progress)
    plan = plan.with_impacts().with_assessment(suite)
    if runs == 1 and len(plan.pods) and plan.beginning:
        plan = replace(plan, beginning=replace(plan.beginning, one_run=SingleRun(plan.seed, "drain")))
    drain_again = partial(
        drain,
        nodes=nodes,
        selector=selector,
        timeout_s=timeout_s,
        with_range=with_range,
        advise=False,
        namespace=namespace,
        suite=suite,
    )
    return with_drain_fixes(plan, drain_again, fixed.pod_order, is_brief=brief)


def find_drain_obstacles(case: Case, nodes: Sequence[str]) -> Sequence[Obstacle]:
    """Return the obstacles that ``drain`` finds for the named *nodes* in one run, without the rest of its plan."""
    start = SimulationStart(with_settled_hpas(case))
    predicted = _predict_all_obstacles(start, nodes)
    order, drains = _order_nodes(start, predicted, TIMEOUT_S)
    return _examine_drains(start, order, drains, predicted, TIMEOUT_S).obstacles


def _simulate_plan(
    case: Case,
    seed: int | None,
    *,
    nodes: Sequence[str],
    timeout_s: float,
    with_range: bool,
    given: object = None,
    build_advice: Callable[..., AdviceTables] | None = None,
    namespace: str = "",
    is_only_run: bool = False,
) -> DrainPlan:
    """Simulate the drains with one *seed* (None for that of *case*) and build the plan.

    *with_range* adds the fastest and slowest pod timings. *build_advice* creates the advice tables. It is given for the
    first run only, which is then that of the worst scheduling order. If this *is_only_run* and it decides the verdict
    on *namespace*, other timings are simulated only within the budget. For *given*, see ``reuse_start``.
    """
    start = reuse_start(case.with_seed(seed), given)
    predicted = _predict_all_obstacles(start, nodes)
    order, drains = _order_nodes(start, predicted, timeout_s)
    replay, orders = partial(rerun_drains, order, timeout_s), OrderRuns()
    if with_range and build_advice:
        orders = try_orders(
            start,
            drains.run.timeline,
            lambda other: replay(other).timeline,
            from_s=BEGIN_S,
            draining=nodes,
            unavailable=[tuple(predicted)],
            decides_verdict=None not in drains.ends,  # whatever else goes wrong, a blocked drain sets the exit code
        )
        orders = choose_worst_order(orders, start, namespace)
    if orders.shown:
        start = start.in_order(orders.shown)
        drains = simulate_drains(start, order, timeout_s)
    case, state = start.case, start.state
    pods, observed, failing, denied, uncordoned, obstacles, blocking = _examine_drains(
        start, order, drains, predicted, timeout_s
    )
    health = observed.health
    moved = {row.pod for row in pods.records() if row.successor_node}
    placed = [pod for pod in np.flatnonzero(np.isin(state.pod_node, order)).tolist() if state.pod_key(pod) in moved]
    evicts = len(pods) > 0
    initial = get_summary(start).with_external_controllers(state, workloads_on_nodes(state, order))
    initial = initial.with_notes((*notes_on_chosen_nodes(state, order), *notes_on_unknown_placement(state, order)))
    initial = add_missing_kind_notes(initial, state, placed=placed, evicts=evicts, drains=True, interrupts=evicts)
    evicted = find_evicted_pods(drains.run)
    if uncordoned and denied:
        after = Health(uncordoned.timeline, case.model).states
        denied = {vertex: cause for vertex, cause in denied.items() if after.overall(vertex).states[-1] >= MAY_FAIL}
        causes = {(vertex.kind, vertex.key): cause._asdict() for vertex, cause in denied.items()}
        failing = FAILING.build(
            structs.replace(row, **causes.get((row.kind, row.object), {})) for row in failing.records()
        )
    plan = build_drain_plan(
        state, order, drains, pods, obstacles, simulate_fixed_duration_s(start, order, timeout_s, blocking)
    )
    plan = with_outages(plan, observed, obstacles)
    pending = pending_at_end_table(drains.run.timeline)
    plan = replace(plan, failing=failing, pending=pending, still_refused=frozenset(denied), model=case.model)
    plan, initial = replace(plan, races=orders.races), initial.with_notes(orders.notes)
    run_work = count_work(drains.run.timeline)
    budget = WorkBudget(spent=run_work)
    if build_advice:
        plan = replace(plan, observed=replace(plan.observed, classifier=get_classifier(start)))
        fix_budget = budget.reserve(FIX_WORK)
        advice = build_advice(start=start, loss=drains.run.spec, health=health, from_s=BEGIN_S, budget=fix_budget)
        run_end = FinalState.of_run(case, drains.run.timeline, "after the drain", start=state)
        plan = replace(plan, advice=replace(advice, case=advice.case.in_order(case.pod_order)), run_end=run_end)
    if with_range:
        is_decided = is_only_run and plan.is_decided(namespace)
        if is_decided:
            announce_verdict(replace(plan, beginning=initial).with_impacts)
        timings = find_extreme_timings(start, drains.run.state, evicted, in_turn=len(order) > 1)
        timings = timings.limit_to(budget, run_work, is_required=not is_decided)
        plan = replace(plan, assumed=timings.assumed, is_drawn=bool(timings.sampled))
        initial = initial.with_notes([*timings.notes(), *budget.notes])
        others = map_failures(
            lambda variant: _simulate_with_timings(variant.apply_to(start), order, timeout_s, blocking),
            timings.variants,
            "pod timings",
            run_work * len(timings.variants),
        )
        for variant, other in zip(timings.variants, others, strict=True):
            plan = widen_drain_plan(plan, replace(other, assumed=variant.assumed), is_run=False)
        plan = replace(plan, jobs=add_long_running_jobs(plan.jobs, start, replay))
    new_nodes, refusals = pool_tables(drains.run.state) or (None, None)
    return replace(
        plan,
        pool=find_pool_name(state, order),
        new_nodes=new_nodes,
        pool_refusals=refusals,
        affected_pods=find_affected_pods(state, drains.run.state, plan.away, obstacles),
        beginning=initial.with_run(health, has_outage=len(failing) + len(plan.away) > 0),
    )


class _ExaminedDrains(NamedTuple):
    """The evicted *pods* of an *observed* run, what is *failing* in it, and what policies have *denied* for good.

    *uncordoned* continues the run, if that may change anything. *blocking* has the remedies for blocked evictions.
    """

    pods: Table[EvictionRow]
    observed: ObservedRun
    failing: Table[FailingRow]
    denied: Mapping[Vertex, HealthCause]
    uncordoned: CompletedRun | None
    obstacles: Sequence[Obstacle]
    blocking: Sequence[Proposal]


def _examine_drains(
    start: SimulationStart,
    order: Sequence[int],
    drains: DrainSequence,
    predicted: Mapping[int, Sequence[Obstacle]],
    timeout_s: float,
) -> _ExaminedDrains:
    """Confirm the *predicted* obstacles in the *drains* of the nodes in *order*, and add those that only runs show."""
    case, state = start.case, start.state
    pods, unrecovered = build_eviction_table(drains.run, BEGIN_S), list[Obstacle]()
    health, uncordoned = Health(drains.run.timeline, case.model), None
    observed = observe_drain_run(start, drains.run, health, pods_on_nodes(state, order))
    failing = FAILING.build(build_failing_rows(health, observed.new_outages))
    denied = find_permanent_policy_outages(health, failing)
    may_outlast = any(pod.until == NOT_ON_UNCORDON for pod in pods.records())
    if may_outlast or has_pending_voter(health) or denied:
        uncordoned = simulate_uncordon(start, order, drains, timeout_s)
    if uncordoned and may_outlast:
        pods = build_eviction_table(drains.run, BEGIN_S, uncordoned)
        unrecovered = list(find_unrecovered_pods(pods, uncordoned, case.profile))
    blocked_evictions = find_blocked_evictions(state, order, drains.run, case)
    predicted_obstacles = [obstacle for node in order for obstacle in predicted[node]]
    obstacles = [
        *confirm_obstacles(predicted_obstacles, pods),
        *find_unpredicted_pods(predicted_obstacles, pods, drains.run),
        *find_lost_file_obstacles(observed),
        *unrecovered,
        *blocked_evictions,
        *find_control_plane_blockers(drains.timed_out_s(order, timeout_s), health),
        *find_terminating_pods(state, drains.timed_out_s(order, timeout_s), drains.run),
        *find_quorum_losses(state, order, drains.run, health),
        *find_side_effects(start, order, drains.run, pods, uncordoned),
    ]
    obstacles = with_pool_causes(obstacles, state, order, drains.run.state)
    obstacles = with_scheduling_fixes(obstacles, start, [order], drains.run.state)
    blocking = [obstacle.remedy for obstacle in blocked_evictions if isinstance(obstacle.remedy, Proposal)]
    return _ExaminedDrains(pods, observed, failing, denied, uncordoned, obstacles, blocking)


def _predict_all_obstacles(start: SimulationStart, nodes: Sequence[str]) -> dict[int, Sequence[Obstacle]]:
    """Return the obstacles of each of the named *nodes*, by its row, if all are drained."""
    rows = tuple(start.state.node_index[name] for name in nodes)
    return {row: predict_obstacles(start, row, rows) for row in rows}


def _order_nodes(
    start: SimulationStart, predicted: Mapping[int, Sequence[Obstacle]], timeout_s: float
) -> tuple[list[int], DrainSequence]:
    """Order the nodes that have the *predicted* obstacles, and simulate their drains in that order."""
    pod_nodes = start.state.pod_node
    order = sorted(predicted, key=lambda node: (len(predicted[node]), int((pod_nodes == node).sum()), node))
    drains = simulate_drains(start, order, timeout_s)
    blocked = [node for node, ends_s in zip(order, drains.ends, strict=True) if ends_s is None]
    if blocked and blocked != order[-len(blocked) :]:
        order = [node for node in order if node not in blocked] + blocked
        drains = simulate_drains(start, order, timeout_s)
    return order, drains


def _simulate_with_timings(
    start: SimulationStart, order: Sequence[int], timeout_s: float, remedies: Sequence[Proposal]
) -> DrainPlan:
    """Simulate draining the nodes in *order* again, from an initial state *start* with different pod timings.

    *remedies* are the fixes whose effect on the duration is simulated too. The returned plan lists no obstacles.
    """
    drains = simulate_drains(start, order, timeout_s)
    helped_s = simulate_fixed_duration_s(start, order, timeout_s, remedies)
    pods = without_slow_pods_missing(build_eviction_table(drains.run, BEGIN_S))
    plan = build_drain_plan(start.state, order, drains, pods, (), helped_s)
    return with_outages(plan, observe_drain_run(start, drains.run), ())
