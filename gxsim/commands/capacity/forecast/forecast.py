"""Forecast storage, measured trends and, for a rate, the capacity plan, and join them into one result."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import date
from pathlib import Path

import numpy as np

from gxsim.analysis.base.fix_table import defer_fixes
from gxsim.analysis.capacity.changes import RequestedReplicas, keep_requested_replicas
from gxsim.analysis.capacity.node_selection import without_unmatched_pods
from gxsim.analysis.capacity.working_scheduler import assume_working_scheduler
from gxsim.analysis.failures.targets.suite import SuiteInput, resolve_suite, with_suite
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fixes.edits.revisions import Revision, apply_changes
from gxsim.analysis.inputs.case import Input, resolve_case
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.gaps.growth_gaps import find_unmatched_growth_notes
from gxsim.analysis.inputs.input_date import find_input_date
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.commands.capacity.forecast.capacity_forecast import forecast_capacity
from gxsim.commands.capacity.forecast.dates import ForecastStart, parse_horizon, parse_start
from gxsim.commands.capacity.forecast.fixes.advise import advise_on_forecast
from gxsim.commands.capacity.forecast.plan.storage import plan_storage
from gxsim.commands.capacity.forecast.question import parse_plan_question, split_dated
from gxsim.commands.capacity.forecast.result import StorageForecast
from gxsim.commands.capacity.forecast.trends import TrendForecast, forecast_trends, plan_trends
from gxsim.commands.capacity.forecast.urgency import find_most_urgent
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.loader.files.fields import as_list
from gxsim.loader.files.in_memory import expand_home
from gxsim.loader.files.size_limits import check_forecast
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.nodes.unknown_sizes import require_node_sizes
from gxsim.model.base.notes import Action, GapReason
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.metrics import MeasuredUsage, UsageFlaw
from gxsim.simulation.results.scope import NamespaceScope, resolve_scope
from gxsim.simulation.storage import forecast as storage
from gxsim.simulation.storage.assumptions import (
    deciding_inputs,
    find_assumed_growth,
    uncounted_data_caveats,
    workloads_without_store,
)
from gxsim.simulation.storage.estimates import check_statements
from gxsim.simulation.storage.etcd_quota import unread_quota_notes
from gxsim.simulation.storage.failing_services import find_full_disk_outages
from gxsim.simulation.storage.forecast import QUANTILES, Forecast, restart_times_by_pvc
from gxsim.simulation.storage.growth_drivers import RandomDraws, traffic_growths
from gxsim.simulation.storage.plan import has_storage_growth
from gxsim.simulation.storage.replica_disks import ReplicaDisks
from gxsim.simulation.storage.retention import find_shorter_retentions
from gxsim.simulation.storage.rpo_rto import compute_exposures, find_double_disk_failures, repair_notes
from gxsim.util.rng import Streams


def forecast(
    case: Input,
    *,
    horizon_days: float | str = 1096,
    from_traffic: bool = False,
    paths: int = 10_000,
    seed: int | None = None,
    namespace: str = "",
    growth: str | Sequence[str] | None = None,
    load: str | Sequence[str] | None = None,
    survive: str | Sequence[str] = (),
    shapes: str | Sequence[str] = (),
    suite: SuiteInput = None,
    autoscaling: bool = True,
    start: date | str | None = None,
    apply: str | Path | Sequence[str | Path] = (),
    add_node: str | Sequence[str] = (),
    remove_node: str | Sequence[str] = (),
    lead_time: str | Sequence[str] = (),
    purchase_price: str | Sequence[str] = (),
    variables: Mapping[str, str] | None = None,
) -> StorageForecast:
    """Forecast when disks and volumes fill up, and the impact of losing their data.

    Data growth comes from ``growth`` in a Model, or from measured history. With usage over time, also forecast when
    memory and load reach their limits.

    Parameters
    ----------
    case : path, list of paths or Case
        Manifests or a snapshot with a Model, a Scenario, or a loaded Case.
    horizon_days : float or str, default 1096
        Length of the forecast, in days or as a duration such as ``"3y"``, or its last month, such as ``"2027-12"``.
    from_traffic : bool, default False
        Use the growth per write instead of the growth per day, where the Model has both.
    paths : int, default 10000
        Number of Monte Carlo samples of the Model's ranges.
    seed : int, optional
        Random seed. Defaults to the Scenario's seed.
    namespace : str, optional
        Report only this namespace's volumes and Services, the volumes that they depend on, and node disks.
    growth : str or sequence of str, optional
        A rate such as ``"3%/month"``, at which workloads grow as with ``growth`` in ``size``. Also plan which nodes
        to add and which limits to raise, and when. This needs no Model. ``"monitoring=0"`` gives a namespace or
        workload a rate of its own, ``"2%..3%..5%/month"`` is a range, and ``"50%@2027-11..2027-12"`` is a peak.
    load : str or sequence of str, optional
        Instead of *growth*, a rate or range at which the load on the same workloads grows, and any peaks. All have one
        scope. The plan then also raises replicas, limits and requests. This needs CPU usage, or request rates in a
        Model. ``"measured"`` is the rate that the history of the usage shows.
    survive : str or sequence of str, optional
        The failure that the plan keeps capacity for, as in ``size``. Defaults to ``"node"`` if there are several.
        If it is given, a workload that no number of nodes keeps up makes the verdict at least AT RISK.
    shapes : str or sequence of str, optional
        Machine types or node shapes that the plan adds. Defaults to copies of each pool's nodes.
    suite : path, dict or list of them, optional
        Suites whose reserves and objectives the plan keeps, besides those in the input.
    autoscaling : bool, default True
        Let node pools add and replace nodes. With False, the cluster has a fixed size.
    start : date or str, optional
        The first day of the reported period. Defaults to the date of the snapshot or the usage. If that date is
        earlier, growth counts from it, and so do the days of disks and trends.
    apply, add_node, remove_node : str or sequence of str, optional
        Changes as in ``whatif``. With a month, as in ``"tenant.yaml@2027-07"``, they take effect then.
    lead_time : str or sequence of str, optional
        The time from order to delivery, such as ``"12w"``, or ``"gpu=6mo"`` for one pool. The plan then dates its
        orders, and includes those for nodes that are needed after the horizon.
    purchase_price : str or sequence of str, optional
        The price of one new node, such as ``"9000EUR"``, or ``"gpu=45000EUR"`` for one pool.
    variables : mapping of str to str, optional
        Values for ``${NAME}`` in the files of *apply*.

    Returns
    -------
    StorageForecast
        Fill dates with quantiles, resize deadlines, and RPO and RTO per workload. With a rate or a dated change,
        ``plan`` has the steps, and ``plan.budget`` the orders, their total and the ``bill`` for all nodes.

    Raises
    ------
    ScenarioError
        If the input or an argument is invalid.

    Notes
    -----
    **Growth.** A plan takes *growth* or *load*, but not both. Under *growth*, the requests of each pool follow the
    rate. Workloads that are safe to copy get replicas. Others, such as databases, get placeholder pods, which only take
    capacity. ``kube-system`` does not grow, and neither do per-node pods, such as those of DaemonSets and Longhorn's
    instance managers. A pool whose pods use more than they request is planned by that usage, but quotas are always
    planned by requests.

    **Rates.** The period of a rate is a week, month, quarter, half-year or year. The narrowest rate applies, and pods
    without a rate do not grow. The middle of a range gives the table and the verdict, and defaults to the mean of the
    ends. A peak or a rise comes on top of the rate. For a peak of one month, name that month twice. A peak of days,
    such as ``@2027-11-15..2027-11-30``, is billed by the day. If the history shows faster growth than the given rate,
    the verdict is at least WARNING. It is AT RISK if that growth may overload a workload within three months. With
    ``load="measured"``, it is UNKNOWN if no growth stands out from the noise.

    **Dates.** Nodes are needed on the first day of their month. The demand is checked once a month, so a limit can be
    passed up to a month earlier; lengthen the lead time if you cannot accept that. A calendar quarter such as
    ``@2027-Q3`` means its first month, or its last at the end of a peak or the horizon. An input that is not older than
    *start* is taken as the cluster of that day. With an older one, steps before *start* are shown as due. If neither
    has a date, times are months from now, but a lead time or a dated event counts from the current day.

    **Changes.** A change without a month takes effect first, and one with a month needs no rate. A launch may only add
    objects. Its pods grow from then on, except under *load*, where they keep their replicas and requests. A retiring
    node is gone when its month begins. If a pod cannot leave it, the plan asks for a decision, and keeps capacity for
    that pod. A retiring pool is replaced by *shapes* and by deliveries of a shape. Delivered nodes are not in the
    budget.

    **Steps.** The plan raises a ResourceQuota, ``maxReplicas`` or a pool's limit to a value that lasts twelve months. A
    step *decide* means that no new node would help. A node is an optional spare if only anti-affinity blocks a replica
    after a failure, at least half of the replicas still run, and a quorum store keeps its majority. Optional spares are
    outside the total and the verdict, although ``size`` and ``headroom`` count them. If nodes in the total only restore
    redundancy, the answer says how many; only with ``-v`` if they are fewer than half.

    **Failures.** Where capacity is tight, the plan also schedules the displaced pods in other orders, and buys nodes
    until none leaves a pod Pending. With over 100 pods, most months get only the three further orders that are
    likeliest to do so.

    **Load.** The plan adds replicas where they share the work, and otherwise raises limits. On busy nodes it raises CPU
    requests, because no pod moves to a new node by itself. A connection pool, or a pod that outgrows its node, needs
    your decision, and the plan continues as if you had lifted that limit. ``size`` with *load* and ``survive="node"``
    gives the same changes for one load.

    **The bill.** Nodes that are bought for a peak stay in the bill, whereas an autoscaler removes its own. Those are
    never ordered, so they have no lead time or purchase price. The hourly bill packs the replicas that the HPAs run in
    each hour of the last measured week, under both *load* and *growth*. It respects the minimum size of a pool, and
    keeps the nodes that are always too full to be removed. Other idle nodes are assumed to leave at once, so scale-down
    delays, PDBs and pods that block eviction make a real bill higher. ``gxsim run --replay`` simulates those. Without a
    week of history, the cost is that of the peak around the clock. In the table ``pool_months``, the column
    ``billed_cost`` adds up to the bill.

    **Disks.** The likely date is the median. A resize is due when there is a 10% chance that the disk is 85% full, and
    the new size lasts until the horizon. A PVC is resized only if its StorageClass has ``allowVolumeExpansion: true``;
    otherwise the fix is to set that first, or to move the data. A local volume can outgrow its PVC, because nothing
    enforces that size. A Longhorn volume can grow only as far as the disks of its replicas allow, so the fix names
    those that must grow first. Growth that matches no volume makes the answer UNKNOWN.

    **Trends.** Daily peaks need three days of history. From three weeks on, each weekday gets a level of its own, so
    quiet weekends do not hide growth. A single step, such as a new customer, raises the level but not the rate, and odd
    days are left out. For memory and load, the forecast looks at most 13 times as far ahead as the history is long.

    **Without nodes,** *growth* gives the requests by year, and the verdict is UNKNOWN. A *shape* starts the plan from
    the nodes of ``size(survive="node")``, whose cost leaves out the system pods that the manifests lack. Retirements,
    deliveries, lead times, purchase prices, *load*, a Suite and charts need nodes in the input.

    To check a month with ``size``, ``plan.changes_until(12)`` collects the options, including the optional spares.
    ``size`` multiplies overlapping rates, so take the growth from ``plan.timeline.growth_until(12)``.

    Examples
    --------
    >>> result = gxsim.forecast(["shop.yaml", "model.yaml"], paths=1000)
    >>> volume = next(row for row in result.tables["disks"].rows() if row["kind"] == "volume")
    >>> round(volume["p50_full_days"] / 30)  # months
    7
    """
    case = assume_working_scheduler(resolve_case(case, LoadOptions(autoscaling=autoscaling)).with_seed(seed))
    forecast_start = ForecastStart(parse_start(start), find_input_date(case))
    whole_days = parse_horizon(horizon_days, forecast_start.first_day)
    check_forecast(whole_days, paths)
    changes = {"apply": as_list(expand_home(apply)), "add_node": as_list(add_node), "remove_node": as_list(remove_node)}
    undated, dated = split_dated(changes)
    question = parse_plan_question(
        as_list(() if growth is None else growth),
        as_list(() if load is None else load),
        changes=dated,
        start=start,
        input_date=forecast_start.input_date,
        lead_times=as_list(lead_time),
        purchase_prices=as_list(purchase_price),
        survive=as_list(survive),
        shapes=as_list(shapes),
        variables=variables,
        has_suite=bool(suite),
    )
    case = apply_changes(case, undated, variables) if any(undated.values()) else case
    if question:
        require_node_sizes(case.cluster)
    requested = keep_requested_replicas(case) if question else RequestedReplicas(case, (), ())
    case = requested.case
    targets = resolve_suite(case if question else None, suite)
    case = with_suite(case, targets) if suite else case
    case = without_unmatched_pods(case) if question else case
    scope = resolve_scope(case, namespace)
    today = Revision.first(case)
    placed = today.placed if question and today.has_nodes else place_case(case)
    beginning = placed.beginning.touching(Action.FILL)
    has_unread_disks = any(gap.reason is GapReason.UNREAD_DISKS for gap in beginning.gaps)

    capacity = forecast_capacity(today.placed, requested, question, whole_days, targets) if question else None
    if capacity:
        beginning = capacity.annotate(beginning)
    whole_days += forecast_start.lead_days  # Disks and trends count their days from the input.
    trends = forecast_trends(placed, whole_days, namespace, capacity.demand.timeline.rates if capacity else None)
    if trends and (loads := [limit for limit in trends.limits if limit.cause]):
        notes = dict.fromkeys(note for limit in loads if limit.days[1] <= whole_days for note in limit.notes)
        beginning = beginning.with_notes(notes).measuring_capacity(namespace=namespace)
        beginning = beginning.touching(Action.MEASURE, namespace=namespace)

    if not has_storage_growth(placed.state, case.model):
        if capacity or trends or has_unread_disks:
            answer = replace(
                without_storage(beginning, whole_days), capacity=capacity, trends=trends, start=forecast_start
            )
            return _add_advice(answer, case, placed.state.cluster)
        _check_usage_matches(placed.state.cluster.measured)
        if not case.cluster.nodes:  # Without nodes, there are no disks whose growth a Model could describe.
            raise ScenarioError("forecast", "no growth is given; add a rate, such as ", Argument("growth", "3%/month"))
    check_forecast(whole_days, paths)
    answer = _forecast_storage(
        case, placed.state, beginning, trends, scope, whole_days=whole_days, paths=paths, from_traffic=from_traffic
    )
    if capacity or trends or any(row.holds for row in answer.levels.rows):  # Otherwise it is UNKNOWN anyway.
        unmatched = find_unmatched_growth_notes(placed.state, case.model, scope.namespace)
        answer = replace(answer, beginning=answer.beginning.with_notes(unmatched))
    return _add_advice(replace(answer, capacity=capacity, start=forecast_start), case, placed.state.cluster)


def _forecast_storage(
    case: Case,
    state: ClusterState,
    beginning: InputSummary,
    trends: TrendForecast | None,
    scope: NamespaceScope,
    *,
    whole_days: int,
    paths: int,
    from_traffic: bool,
) -> StorageForecast:
    """Forecast the disks and volumes of *state* that concern *scope*. Measured *trends* refine their dates."""
    model, streams = case.model, Streams(case.scenario.seed)
    levels = storage.forecast_storage(
        state, model, streams, horizon_days=whole_days, paths=paths, from_traffic=from_traffic
    )
    levels = trends.refine_dates(levels) if trends else levels
    growing = {row.workload for row in levels.rows if row.holds and scope.has(row.workload)}
    beginning = beginning.with_notes(unread_quota_notes(state, model, growing))
    restarts, replica_disks = restart_times_by_pvc(state, model), ReplicaDisks(state, case.objects)
    exposed = compute_exposures(state, model, RandomDraws(streams, paths), levels.pvc_levels_bytes())
    pairs = find_double_disk_failures(state, model, exposed)
    answer = StorageForecast(
        levels=levels,
        purchases=storage.with_small_disks(storage.find_needed_resizes(levels, restarts), replica_disks),
        unchecked_replicas=replica_disks.list_unchecked(),
        moves=storage.estimate_moves(levels, restarts),
        exposures=exposed,
        second_losses=pairs.listed,
        pairs_left_out=pairs.left_out,
        statements=check_statements(state, model),
        growth=traffic_growths(model),
        from_traffic=from_traffic,
        beginning=replace(beginning, notes=(*beginning.notes, *repair_notes(model), *pairs.notes())),
        outages=find_full_disk_outages(state, model, levels),
        lost_standbys=storage.forecast_lost_standbys(
            state, model, case.scenario.seed, horizon_days=whole_days, paths=paths, from_traffic=from_traffic
        ),
        image_limit=storage.forecast_image_gc(
            state, model, Streams(case.scenario.seed), levels, from_traffic=from_traffic
        ),
        retentions=find_shorter_retentions(state, model, case.scenario.seed, levels, from_traffic=from_traffic),
        left_out=uncounted_data_caveats(state, model),
        without_store=workloads_without_store(state, model),
        trends=trends,
    )
    answer = _restrict_to_scope(answer, scope) if scope.namespace else answer
    rows, headline_rows = answer.levels.rows, answer.levels.headline_rows()
    first = find_most_urgent(answer.levels)
    if first is not None:
        assumed = find_assumed_growth(rows[first], state, model, from_traffic=from_traffic)
        answer = replace(answer, assumed_growth=assumed)
    return replace(
        answer, assumes={i: deciding_inputs(rows[i], state, model, from_traffic=from_traffic) for i in headline_rows}
    )


def _add_advice(answer: StorageForecast, case: Case, cluster: Cluster) -> StorageForecast:
    answer = _add_steps(answer, cluster)
    return replace(
        answer,
        case=case,
        fixes=defer_fixes(lambda: [*advise_on_forecast(answer, case, cluster), *list_gap_needs(answer.beginning)]),
    )


def _add_steps(answer: StorageForecast, cluster: Cluster) -> StorageForecast:
    """Return *answer* with the steps for its disks and trends, if it has a plan or trends."""
    resizes = list(plan_storage(answer.purchases, cluster))
    steps = [*resizes, *(plan_trends(answer.trends, resizes) if answer.trends else ())]
    steps = [step.count_from(answer.start.lead_months) for step in steps]
    if answer.capacity and answer.capacity.plan:
        return replace(answer, capacity=answer.capacity.with_steps(steps))
    return replace(answer, trend_steps=sorted(steps, key=lambda step: step.month) if answer.trends else ())


def _check_usage_matches(measured: MeasuredUsage) -> None:
    """Raise ScenarioError if usage was supplied, but describes no workload."""
    if not measured.flaws or any(usage.is_supplied for usage in measured.table.values()):
        return
    selector, flaws = Argument("prometheus_selector"), set(measured.flaws.values())
    if UsageFlaw.SEVERAL_CLUSTERS in flaws:
        raise ScenarioError("usage", "the series mix several clusters. Keep only one, for example with ", selector)
    if UsageFlaw.PARTIAL_RESPONSE in flaws:
        raise ScenarioError("usage", "the server's response is partial and matches no workload. Repeat the query")
    fix = "Check the namespaces and pod names of the series, and any "
    raise ScenarioError("usage", "no series matches a workload of the input. ", fix, selector)


def without_storage(beginning: InputSummary, horizon_days: int) -> StorageForecast:
    """Build a result without disks and volumes, for input that configures no data growth."""
    levels = Forecast(
        rows=(),
        horizon_days=horizon_days,
        paths=0,
        shown_days=np.array([0, horizon_days]),
        levels_bytes=np.empty((0, 2, len(QUANTILES))),
        dates=np.empty((2, 0, len(QUANTILES))),
        reached=np.empty((2, 0)),
    )
    return StorageForecast(levels=levels, beginning=beginning)


def _restrict_to_scope(answer: StorageForecast, scope: NamespaceScope) -> StorageForecast:
    """Return *answer* restricted to the volumes, workloads and Services that concern *scope*."""
    scoped_outages = [
        replace(
            outage, fails=tuple(filter(scope.has, outage.fails)), may_fail=tuple(filter(scope.has, outage.may_fail))
        )
        for outage in answer.outages
    ]
    affecting_rows = {row for outage in scoped_outages if outage.fails or outage.may_fail for row in outage.rows}
    kept = [i for i, row in enumerate(answer.levels.rows) if scope.has(row.workload) or i in affecting_rows]
    levels, new_index = answer.levels.select_rows(kept), {row: position for position, row in enumerate(kept)}
    names = {row.name for row in levels.rows}
    return replace(
        answer,
        levels=levels,
        purchases=[purchase for purchase in answer.purchases if purchase.row.name in names],
        retentions=[retention for retention in answer.retentions if retention.row.name in names],
        moves=[move for move in answer.moves if move.claim in names],
        exposures=[exposure for exposure in answer.exposures if exposure.namespace == scope.namespace],
        growth=[coupling for coupling in answer.growth if coupling.growth.namespace == scope.namespace],
        outages=[
            replace(outage, rows=rows)
            for outage in scoped_outages
            if (rows := tuple(new_index[i] for i in outage.rows if i in new_index))
        ],
        lost_standbys=[standby for standby in answer.lost_standbys if scope.has(standby.workload)],
        without_store=[*filter(scope.has, answer.without_store)],
    )
