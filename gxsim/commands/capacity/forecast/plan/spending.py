"""Total a plan for a budget: its bills, the money that it spends in each month, and the nodes of each pool."""

import math
from calendar import monthrange
from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto

from gxsim.commands.capacity.forecast.dates import first_day_of
from gxsim.commands.capacity.forecast.plan.steps import CapacityPlan, Cause, OffPeak, PlanStep, PoolMonth, StepKind
from gxsim.commands.capacity.forecast.timeline import DemandPeak, DemandTimeline


class SpendingKind(Enum):
    """The purpose of the money."""

    PURCHASES = auto()  # of new nodes, in the month of their order
    BILL = auto()  # the running cost of all nodes
    ADDED_BILL = auto()  # that of the new nodes, if today's have no price


@dataclass(frozen=True, slots=True, kw_only=True)
class Spending:
    """The amounts of one ``kind`` in each month from the start.

    ``range_ends`` has the same for the low and the high rates. It is empty without a range, and an end has fewer
    months if its plan is cut short. ``before_start`` is the part of the first month that is ordered before it.
    """

    kind: SpendingKind
    currency: str
    by_month: tuple[float, ...]
    range_ends: tuple[tuple[float, ...], ...] = ()
    before_start: float = 0.0

    @property
    def total(self) -> float:
        return math.fsum(self.by_month)


@dataclass(frozen=True, slots=True, kw_only=True)
class PoolChange:
    """The nodes of one pool, from ``today`` to the last of its ``months``.

    The plan adds ``added`` nodes by then, and orders ``later`` ones that are needed afterwards. ``resource`` forces
    most of the new nodes, and is empty if none runs out. ``cause`` is the reason for the largest step that it forces.
    """

    name: str
    months: tuple[PoolMonth, ...]
    today: int
    added: int
    retired: int
    later: int
    resource: str
    cause: Cause | None
    has_other_causes: bool
    is_autoscaled: bool

    @property
    def final(self) -> int:
        return self.months[-1].nodes

    @property
    def delivered(self) -> int:
        """The nodes that arrive although the plan does not order them."""
        return self.final - self.today - self.added + self.retired

    @property
    def is_constant(self) -> bool:
        return not (self.cause or self.retired or self.delivered)


def list_spending(plan: CapacityPlan) -> list[Spending]:
    """Return the purchases and the running cost of *plan*, as far as they are known. The first leads its budget."""
    plans, spending = (plan, *plan.range_plans), []
    if any(variant.budget.purchase_cost is not None for variant in plans):
        by_month, *ends = map(_sum_purchases, plans)
        kind, currency = SpendingKind.PURCHASES, plan.purchase_currency
        early = _sum_early_purchases(plan)
        spending.append(
            Spending(kind=kind, currency=currency, by_month=by_month, range_ends=tuple(ends), before_start=early)
        )
        if not (plan.autoscaled_nodes or plan.hourly_pools):
            return spending  # Nodes that are bought are not also rented.
    if plan.cost_today is not None:
        kind, currency, bills = SpendingKind.BILL, plan.currency, [*map(_list_bills, plans)]
    else:
        kind, currency, bills = SpendingKind.ADDED_BILL, plan.budget.monthly_currency, [*map(_list_added_bills, plans)]
    known = [bill for bill in bills if bill is not None]
    if bills[0] and (kind is SpendingKind.BILL or plan.budget.orders):
        range_ends = tuple(known[1:]) if len(known) == len(bills) else ()
        spending.append(Spending(kind=kind, currency=currency, by_month=bills[0], range_ends=range_ends))
    return spending


def list_pool_changes(plan: CapacityPlan) -> list[PoolChange]:
    """Return the change of each pool of *plan*. Those that get most new nodes come first."""
    by_pool = defaultdict[str, list[PoolMonth]](list)
    for entry in plan.pool_months:
        by_pool[entry.pool].append(entry)
    changes = [_summarise_pool(plan, name, tuple(months)) for name, months in by_pool.items()]
    return sorted(changes, key=lambda pool: (-pool.added - pool.later, -pool.retired, pool.name))


def _summarise_pool(plan: CapacityPlan, name: str, months: tuple[PoolMonth, ...]) -> PoolChange:
    steps = [step for step in plan.steps if step.subject == name]
    due = [step for step in steps if step.month <= plan.months]
    retirements = [step for step in due if step.kind is StepKind.RETIRE]
    first, today = next((entry for entry in plan.earlier_months if entry.pool == name), months[0]), 0
    if first.month == plan.timeline.first_month:
        today = first.nodes - sum(step.nodes for step in due if step.month == first.month)
        today += sum(step.node_count for step in retirements if step.month == first.month)
    resource = plan.forcing_resources.get(name, "")
    additions = [step for step in steps if step.nodes > 0]
    forced = [step for step in additions if step.cause.resource == resource]
    return PoolChange(
        name=name,
        months=months,
        today=today,
        added=sum(step.nodes for step in due),
        retired=sum(step.node_count for step in retirements),
        later=sum(step.nodes for step in steps if step.month > plan.months),
        resource=resource,
        cause=max(forced, key=lambda step: step.nodes).cause if forced else None,
        has_other_causes=len(forced) < len(additions),
        is_autoscaled=name in plan.hourly_pools or any(step.kind is StepKind.AUTOSCALE for step in steps),
    )


def _sum_purchases(plan: CapacityPlan) -> tuple[float, ...]:
    amounts = [0.0] * (plan.months + 1)
    for step in plan.budget.orders:
        amounts[_find_order_month(plan, step)] += step.purchase_cost or 0.0
    return tuple(amounts)


def _sum_early_purchases(plan: CapacityPlan) -> float:
    days = ((step, plan.find_order_day(step)) for step in plan.budget.orders)
    return math.fsum(step.purchase_cost or 0.0 for step, day in days if day and plan.start and day < plan.start)


def _find_order_month(plan: CapacityPlan, step: PlanStep) -> int:
    month, day = min(max(step.month, 0), plan.months), plan.find_order_day(step)
    while month and day and plan.start and first_day_of(month, plan.start) > day:
        month -= 1
    return month


def _list_bills(plan: CapacityPlan) -> tuple[float, ...] | None:
    bills = [plan.bill_in(month) for month in range(plan.months)]
    known = tuple(bill for bill in bills if bill is not None)
    return known if len(known) == len(bills) else None


def _list_added_bills(plan: CapacityPlan) -> tuple[float, ...] | None:
    budget = plan.budget
    if plan.autoscaled_nodes or (budget.orders and budget.monthly_cost is None):
        return None
    bills = [0.0] * plan.months
    for entry in plan.pool_months:
        if entry.month < plan.months:
            bills[entry.month] += plan.find_billed_cost(entry) or 0.0
    return tuple(bills)


def group_billed_months(plan: CapacityPlan, period_months: int) -> list[list[PoolMonth]]:
    """Group the months of each pool into periods of *period_months*. The last month of *plan* begins at its horizon."""
    groups = defaultdict[tuple[int, str], list[PoolMonth]](list)
    for entry in plan.pool_months:
        if entry.month < plan.months:
            groups[entry.month // period_months, entry.pool].append(entry)
    return list(groups.values())


def bill_peaks_by_day(plan: CapacityPlan, plan_timeline: Callable[[DemandTimeline], CapacityPlan]) -> CapacityPlan:
    """Return *plan* with the days outside its peaks billed as *plan_timeline* plans them.

    Nodes are planned by the month, for the peak. A second plan without the partial months bills the other days.
    """
    peaks = plan.timeline.peaks
    if plan.cost_today is None or not any(peak.first_day or peak.last_day for peak in peaks):
        return plan
    whole_months = tuple(filter(None, map(_trim_to_whole_months, peaks)))
    baseline = plan_timeline(replace(plan.timeline, peaks=whole_months))
    without_peak = {(entry.month, entry.pool): entry for entry in baseline.pool_months}
    with_peak = {(entry.month, entry.pool): entry for entry in plan.pool_months}
    entries = []
    for entry in plan.pool_months:
        other = without_peak.get((entry.month, entry.pool)) or PoolMonth.without_nodes(entry.month, entry.pool)
        previous = with_peak.get((entry.month - 1, entry.pool))
        if not entry.is_autoscaled and previous and previous.nodes > other.nodes:
            other = previous  # It has kept the nodes of an earlier peak.
        share = _find_off_peak_share(peaks, entry.month, keeps_nodes=not entry.is_autoscaled)
        if share and other.nodes <= entry.nodes and other.billed_per_month is not None:
            entry = replace(entry, off_peak=OffPeak(share, other))
        entries.append(entry)
    return replace(plan, pool_months=tuple(entries))


def _trim_to_whole_months(peak: DemandPeak) -> DemandPeak | None:
    first = peak.first + 1 if peak.first_day else peak.first
    last = peak.last - 1 if peak.last is not None and peak.last_day else peak.last
    return DemandPeak(peak.name, peak.factor, first, last) if last is None or first <= last else None


def _find_off_peak_share(peaks: Sequence[DemandPeak], month: int, *, keeps_nodes: bool) -> float:
    """Return the share of the days of *month* without the nodes of the peaks that begin or end within it."""
    peak_days, length = set[int](), 0
    for peak in peaks:
        begin, end = peak.find_days_in(month)
        if day := begin or end:
            length = monthrange(day.year, day.month)[1]
            last = end.day if end and not keeps_nodes else length
            peak_days.update(range(begin.day if begin else 1, last + 1))
    return 1 - len(peak_days) / length if length else 0.0
