"""Plan a rolling upgrade or reboot of all nodes: its duration, obstacles and outages, over timings and seeds."""

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import replace
from functools import partial

from msgspec import structs

from gxsim.analysis.base.arguments import name_nodes, parse_seconds
from gxsim.analysis.base.runs.parallel import map_runs, start_runs
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.seeds import check_runs, start_extra_runs
from gxsim.analysis.base.runs.work_budget import (
    DEFAULT_WORK,
    NOTICEABLE_WORK,
    SWEEP_WORK,
    WorkBudget,
    count_work,
    estimate_work,
)
from gxsim.analysis.failures.after.final_state import FinalState
from gxsim.analysis.failures.outage.impact_classes import get_classifier
from gxsim.analysis.failures.outage.races import OrderRuns, try_orders
from gxsim.analysis.failures.outage.sealed_stores import find_sealed_stores
from gxsim.analysis.failures.targets.scheduling_orders import choose_worst_order
from gxsim.analysis.failures.targets.suite import SuiteInput, resolve_suite
from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.analysis.fixes.advice.advice_tables import AdviceTables
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.inputs.case import Input, resolve_case, with_settled_hpas
from gxsim.analysis.inputs.gaps.assumed_cluster import with_nodes_assumed
from gxsim.analysis.inputs.gaps.external_controllers import workloads_on_nodes
from gxsim.analysis.inputs.input_summary import SingleRun, get_summary
from gxsim.analysis.inputs.missing_kinds import add_missing_kind_notes
from gxsim.analysis.questions.drain.blockers import OBSTACLES, Obstacle
from gxsim.analysis.questions.drain.causes import find_pool_name
from gxsim.analysis.questions.drain.evictions import find_evicted_pods
from gxsim.analysis.questions.drain.fixes import with_drain_fixes
from gxsim.analysis.questions.drain.impacts import observe_drains
from gxsim.analysis.questions.drain.jobs import add_long_running_jobs, affordable_jobs_s, find_failed_jobs
from gxsim.analysis.questions.drain.metrics import merge_runs
from gxsim.analysis.questions.drain.outages import (
    build_quorums_table,
    build_services_table,
    find_affected_pods,
    find_missing_safeguards,
)
from gxsim.analysis.questions.drain.pod_timings import ExtremeTimings, TimingVariant, find_extreme_timings
from gxsim.analysis.questions.drain.ranges import as_range
from gxsim.analysis.questions.drain.upgrade_plan import (
    UPGRADES,
    UpgradePlan,
    build_node_rows,
    build_upgrade_evictions,
    widen_upgrade_plan,
)
from gxsim.analysis.questions.drain.upgrade_run import (
    SETTLE_S,
    UpgradeMethod,
    UpgradeOrder,
    UpgradeRun,
    collect_obstacles,
    plan_upgrade_order,
    rerun_upgrade,
    simulate_upgrade,
)
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.node_pools.upgrades import DrainPolicy, find_drain_policy
from gxsim.kube.state import ClusterState
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.kube.state.workloads import Jobs
from gxsim.loader.case import Case
from gxsim.loader.files.fields import as_list
from gxsim.loader.files.size_limits import check_jobs
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.nodes.node_shape import EXAMPLE
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.node import Node
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.results.node_pools import pool_tables
from gxsim.simulation.upgrade import TIMEOUT_S
from gxsim.util.progress import SIMULATE, announce_verdict, step
from gxsim.util.units import counted, human_duration


class _Default(float):
    """A default argument that can be told from an equal value that the caller passes."""


class _NeedsEveryJobError(Exception):
    """An upgrade that left out Jobs shows no certain damage, so those Jobs may change the verdict."""


DEFAULT_TIMEOUT_S = _Default(TIMEOUT_S)
SIMULATED_JOB_SHARE = 0.5  # estimated; the Jobs between two drains are only counted
OTHER_TIMINGS = "drains with other pod timings"  # the subject of a step
DEFAULT_REBOOT_S = 300.0  # assumed time to install packages and reboot, or to start a machine


def upgrade(
    case: Input,
    nodes: str | Sequence[str] = (),
    *,
    selector: str = "",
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
    suite: SuiteInput = None,
    max_downtime: float | str | None = None,
    every_order: bool = False,
    brief: bool = False,
) -> UpgradePlan:
    """Simulate a rolling upgrade: drain, reboot and uncordon every node, control-plane nodes first.

    This is ``gxsim drain --all``. Nodes that are not Ready are skipped.

    Parameters
    ----------
    case : path, list of paths or Case
        Manifests, a snapshot or a loaded Case.
    nodes : str or sequence of str, optional
        Upgrade only these: names, ``"pool/NAME"``, ``"zone/NAME"`` or patterns such as ``"web-*"``.
    selector : str, optional
        Upgrade only the nodes that match this label selector, and *nodes*.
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
    suite : str, Path, dict or sequence of these, optional
        Suites with recovery targets and exceptions, besides those in *case*.
    max_downtime : float or str, optional
        The recovery target for this upgrade wherever no suite has one. Seconds, or text such as ``2m``.
    every_order : bool, default False
        Keep comparing scheduling orders although a drain is blocked and the first four agree. In a large
        cluster, also look for a lost quorum in other orders and pod timings although the verdict is an error.
    brief : bool, default False
        Propose fixes only for the risks that can get a block. The default screen of the command does so.

    Returns
    -------
    UpgradePlan
        The node order, obstacles, outages and loss of quorum. ``done`` is False if the upgrade does not complete.

    Raises
    ------
    ScenarioError
        If an argument is invalid or the input has no node.

    Notes
    -----
    If the first run on a large cluster is an error already, other scheduling orders and slower pod timings are
    simulated only within the limit on work. ``--fail-on quorum`` always simulates the slower timings.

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
    case = with_nodes_assumed(resolve_case(case, LoadOptions(autoscaling=autoscaling), allow_damaged=False))
    case = with_settled_hpas(case).with_seed(seed)
    advance = progress or (lambda fraction: None)
    policies = _find_drain_policies(case.cluster.nodes, None if timeout_s is DEFAULT_TIMEOUT_S else max_drain_s)
    suite = resolve_suite(case, suite, max_downtime)
    fixed = apply_changes(case, {"changes": changes}, namespace=namespace)
    build_advice = partial(AdviceTables, case=fixed, advise=advise, namespace=namespace, is_upgrade=True)
    method = UpgradeMethod(
        only=frozenset(name_nodes(case, as_list(nodes), selector)),
        surge=surge,
        away_s=away_s,
        is_away_assumed=duration_s is None,
        timeout_s=max_drain_s,
        policies=policies,
    )
    with start_extra_runs(partial(_simulate_plan, fixed, method=method), case.scenario.seed, runs) as others:
        simulate_first = partial(
            _simulate_plan,
            fixed,
            None,
            progress=lambda fraction: advance(fraction / runs),
            build_advice=build_advice,
            namespace=namespace,
            is_only_run=runs == 1 and not suite,
            every_order=every_order,
        )
        jobs_until_s = affordable_jobs_s(case.cluster) if runs == 1 else math.inf
        try:
            plan = simulate_first(structs.replace(method, routine_jobs_until_s=jobs_until_s))
        except _NeedsEveryJobError:
            plan = simulate_first(method)
        plan = merge_runs(replace(plan, runs=runs, namespace=namespace), others, widen_upgrade_plan, progress)
    plan = plan.with_impacts().with_assessment(suite)
    if runs == 1 and len(plan.pods):
        plan = replace(plan, beginning=replace(plan.beginning, one_run=SingleRun(plan.seed, "drain --all")))
    upgrade_again = partial(
        upgrade,
        nodes=nodes,
        selector=selector,
        surge=surge,
        duration_s=duration_s,
        timeout_s=timeout_s,
        advise=False,
        namespace=namespace,
        suite=suite,
        every_order=every_order,
    )
    return with_drain_fixes(plan, upgrade_again, fixed.pod_order, is_brief=brief)


def _find_drain_policies(nodes: Sequence[Node], timeout_s: float | None) -> dict[str, DrainPolicy]:
    """Return the policy of each managed node among *nodes*, by name. A *timeout_s* replaces the provider's."""
    policies = {node.name: policy for node in nodes if (policy := find_drain_policy(node))}
    if timeout_s is None:
        return policies
    return {name: DrainPolicy(timeout_s, pause_s=policy.pause_s) for name, policy in policies.items()}


def _simulate_plan(
    case: Case,
    seed: int | None,
    method: UpgradeMethod,
    *,
    progress: Callable[[float], None] = lambda fraction: None,
    build_advice: Callable[..., AdviceTables] | None = None,
    namespace: str = "",
    is_only_run: bool = False,
    every_order: bool = False,
    orders: OrderRuns | None = None,
) -> UpgradePlan:
    """Simulate the upgrade with one *seed* (None for that of *case*), including the fastest and slowest pod timings.

    *build_advice* creates the advice tables, if they are wanted. If this *is_only_run* and it decides the verdict on
    *namespace*, other timings are simulated only within the budget. If it does not, and *method* has left out Jobs,
    raise _NeedsEveryJobError. With advice, the plan is that of the worst scheduling order. *orders* are given once that
    is known. For *every_order*, see ``upgrade``.
    """
    start = SimulationStart(case.with_seed(seed).in_order(orders.shown if orders else 0))
    if not start.state.nodes:
        raise ScenarioError("drain", "the input has no node; add some, for example ", EXAMPLE)
    get_graph(start.state, start.case.model)  # cached for all runs
    order = plan_upgrade_order(start, method.surge, method.only)
    check_jobs(start.case.cluster, SIMULATED_JOB_SHARE * len(order.batches) * method.away_s + SETTLE_S)
    simulate = partial(simulate_upgrade, order=order, method=method, with_details=True)
    nodes = [node for batch in order.batches for node in batch]
    initial = get_summary(start).with_external_controllers(start.state, workloads_on_nodes(start.state, nodes))
    pool = find_pool_name(start.state, [start.state.node_index[name] for name in method.only])

    def build_plan(simulated: UpgradeRun, run_start: SimulationStart) -> tuple[UpgradePlan, list[Obstacle]]:
        run, pods = simulated.observe(run_start), build_upgrade_evictions(simulated.run)
        obstacles = collect_obstacles(order, simulated, run, pods)
        observed = observe_drains(run, obstacles, pods, simulated.turns)
        plan = UpgradePlan(
            nodes=UPGRADES.build(build_node_rows(order, simulated, pods, obstacles)),
            services=build_services_table(observed.services),
            quorums=build_quorums_table(observed.quorums),
            obstacles=OBSTACLES.build(obstacles),
            pods=pods,
            jobs=find_failed_jobs(run),
            is_partial=bool(method.only),
            pool=pool,
            surge=method.surge,
            away_s=method.away_s,
            is_away_assumed=method.is_away_assumed,
            sealed_stores=find_sealed_stores(start.state, set(nodes)),
            seed=run.start.case.scenario.seed,
            beginning=initial,
        )
        plan = replace(plan, observed=observed, done_runs=int(plan.done), **as_range(duration_s=plan.duration_s))
        return plan, obstacles

    def simulate_variant(variant: TimingVariant) -> UpgradePlan:
        extreme_start = variant.apply_to(order.start)
        plan, _ = build_plan(simulate(extreme_start, subject=OTHER_TIMINGS), extreme_start)
        pods = tuple(impact for impact in plan.observed.pods if not impact.obstacle)  # the first run lists obstacles
        return replace(plan, observed=replace(plan.observed, pods=pods), assumed=variant.assumed)

    # Each variant takes as long as the first run, so workers begin with those that it will probably call for.
    movable = [pod for pod in pods_on_nodes(order.start.state, nodes) if not belongs_to_node(order.start.state, pod)]
    expected = _find_timings(order, order.start.state, movable).variants
    with ExitStack() as workers:
        extreme_plans = workers.enter_context(
            start_runs(simulate_variant, expected, len(nodes) * estimate_work(start.state))
        )
        simulated = simulate(order.start, progress=lambda fraction: progress(fraction / 3))
        plan, obstacles = build_plan(simulated, order.start)
        if build_advice:
            run_end = FinalState.of_run(start.case, simulated.run.timeline, "after the upgrade", start=start.state)
            plan = replace(plan, observed=replace(plan.observed, classifier=get_classifier(start)), run_end=run_end)
        run_work = count_work(simulated.run.timeline)
        budget = WorkBudget(SWEEP_WORK, spent=run_work)
        fix_budget = budget.reserve(DEFAULT_WORK)  # each trial is a whole upgrade
        # After an error, further runs can only show a lost quorum. If each takes long, the budget limits them.
        skips_quorums = run_work > NOTICEABLE_WORK and not every_order
        is_decided = is_only_run and (plan.has_error(namespace) if skips_quorums else plan.is_decided(namespace))
        omitted = simulated.run.state.records.read(Jobs).omitted
        if omitted and not is_decided:
            raise _NeedsEveryJobError
        if build_advice and orders is None:
            is_brief = is_only_run and not every_order and plan.is_blocked and plan.has_error(namespace)
            orders = _find_worst_order(start, simulated, method, namespace, is_decided=is_decided, is_brief=is_brief)
            if orders.shown:
                workers.close()
                return _simulate_plan(
                    case,
                    seed,
                    method,
                    build_advice=build_advice,
                    namespace=namespace,
                    is_only_run=is_only_run,
                    orders=orders,
                )
        if orders:
            plan, initial = replace(plan, races=orders.races), initial.with_notes(orders.notes)
        if is_decided:
            announce_verdict(plan.with_impacts)
        if omitted:
            cron_jobs = counted(len(omitted), "CronJob")
            skipped = f"the Jobs of {cron_jobs} delay no pod after {human_duration(method.routine_jobs_until_s)}"
            budget.note_skipped(skipped, "--runs 2 simulates them")
        evicted = find_evicted_pods(simulated.run)
        timings = _find_timings(order, simulated.run.state, evicted)
        timings = timings.limit_to(budget, run_work, is_required=not is_decided)
        plan = replace(plan, assumed=timings.assumed, is_drawn=bool(timings.sampled))
        if timings.variants != expected:
            workers.close()
            extreme_plans = map_runs(simulate_variant, timings.variants, run_work * len(timings.variants))
        with step(SIMULATE, OTHER_TIMINGS):
            for done, extreme_plan in enumerate(extreme_plans, 1):
                plan = widen_upgrade_plan(plan, extreme_plan, is_run=False)
                progress((1 + 2 * done / len(timings.variants)) / 3)  # the first run has taken one third
    if tables := pool_tables(simulated.run.state):
        plan = replace(plan, new_nodes=tables[0], pool_refusals=tables[1])
        initial = initial.with_pools(start.case.cluster, *tables)
    initial = initial.with_run(simulated.health, has_outage=len(plan.services) > 0)
    initial = add_missing_kind_notes(
        initial, simulated.run.state, placed=evicted, evicts=bool(evicted), drains=True, interrupts=True
    )
    notes = [*_build_notes(order, method), *timings.notes(), *budget.notes]
    jobs = add_long_running_jobs(
        plan.jobs,
        order.start,
        lambda longer: simulate(longer, with_details=False).run,
    )
    if build_advice:
        advice = build_advice(
            start=start, loss=simulated.run.spec, health=simulated.health, from_s=0.0, budget=fix_budget
        )
        plan = replace(plan, advice=replace(advice, case=advice.case.in_order(start.case.pod_order)))
    affected = find_affected_pods(order.start.state, simulated.run.state, plan.services, obstacles)
    return replace(
        plan,
        jobs=jobs,
        unguarded=find_missing_safeguards(simulated.health),
        affected_pods=affected,
        beginning=initial.with_notes(notes),
    )


def _find_timings(order: UpgradeOrder, state: ClusterState, evicted: Iterable[int]) -> ExtremeTimings:
    """Return the extreme pod timings of an upgrade that evicts the pods *evicted* of *state*, and restarts the rest."""
    restarted = order.start.state.pod_active.nonzero()[0].tolist()
    return find_extreme_timings(order.start, state, evicted, in_turn=len(order.batches) > 1, restarted=restarted)


def _find_worst_order(
    start: SimulationStart,
    first: UpgradeRun,
    method: UpgradeMethod,
    namespace: str,
    *,
    is_decided: bool,
    is_brief: bool,
) -> OrderRuns:
    """Repeat the *first* run of the upgrade in other scheduling orders, with a budget of their own."""
    draining = [start.state.nodes[turn.node].name for turn in first.turns]
    orders = try_orders(
        start,
        first.run.timeline,
        lambda other: rerun_upgrade(method, other).timeline,
        from_s=0.0,
        draining=draining,
        unavailable=[(turn.node,) for turn in first.turns],
        decides_verdict=not is_decided,
        trusts_agreement=is_brief,
    )
    return choose_worst_order(orders, start, namespace)


def _parse_finite_duration_s(argument: str, value: float | str) -> float:
    result = parse_seconds(argument, value)
    if not 0 < result < math.inf:
        raise ScenarioError(Argument(argument), f"expected a duration above 0, such as 10m, got {value!r}")
    return result


def _build_notes(order: UpgradeOrder, method: UpgradeMethod) -> Iterator[Note]:
    """Yield the assumptions about the upgrade procedure."""
    if method.is_away_assumed:
        subject = "time for a new node to join, or for a reboot" if order.replacements else "reboot time"
        yield Note(category=ASSUMED, subject=subject, value=human_duration(method.away_s), reason="set it with --for")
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
