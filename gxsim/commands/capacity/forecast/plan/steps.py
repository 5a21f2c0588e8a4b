"""The steps of a capacity plan, and the demand, capacity and cost of each pool by month."""

import math
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date
from enum import StrEnum
from fractions import Fraction
from itertools import accumulate
from typing import Annotated, Any, NamedTuple

from msgspec import structs

from gxsim.analysis.base.change import Change, format_options
from gxsim.analysis.base.result import tables_by_name
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.capacity.changes import merge_changes
from gxsim.analysis.fit.buying.offers import Offer
from gxsim.analysis.fit.placement.cost import Currency, summarise_cost
from gxsim.analysis.fit.placement.price_basis import PriceBasis
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.commands.capacity.forecast.dates import first_day_of
from gxsim.commands.capacity.forecast.plan.hourly_bill import HourlyBill
from gxsim.commands.capacity.forecast.rates import GrowthRate, is_due_soon, is_soon
from gxsim.commands.capacity.forecast.timeline import DatedChange, DemandPeak, DemandTimeline, EventKind
from gxsim.model.base.notes import Note
from gxsim.model.base.table import AnyTable, Row, TableSchema
from gxsim.model.k8s.fit_error import Violation
from gxsim.model.k8s.node import zone_of
from gxsim.model.k8s.node_pool import NODE_COUNT
from gxsim.simulation.results.overloads import Shortage
from gxsim.util.units import Quantity


class StepKind(StrEnum):
    """The action of a step. The steps of one month are in this order."""

    DECIDE = "decide"  # no amount of anything helps
    QUOTA = "quota"
    MAX_REPLICAS = "max-replicas"
    POOL_LIMIT = "pool-limit"
    NODES = "nodes"
    AUTOSCALE = "autoscale"  # an autoscaler adds or removes the nodes, so only the bill changes
    RETIRE = "retire"  # a node leaves on the date that the user gave
    MIN_REPLICAS = "min-replicas"
    REPLICAS = "replicas"
    CPU_LIMIT = "cpu-limit"
    MEMORY_LIMIT = "memory-limit"
    CPU_REQUEST = "cpu-request"
    STORAGE = "storage"
    SPARE = "spare"  # an optional node, which counts in no total


CAPS = (StepKind.QUOTA, StepKind.MAX_REPLICAS, StepKind.POOL_LIMIT)  # They hold back the other steps.
WITHOUT_ACTION = (StepKind.AUTOSCALE, StepKind.RETIRE, StepKind.SPARE)


class CauseKind(StrEnum):
    """The kind of limit that makes a step necessary."""

    RESOURCE = "resource"  # on the nodes
    RULE = "rule"  # a scheduling rule keeps pods off the nodes that have capacity
    RESERVE = "reserve"  # of the Suite
    LIMIT = "limit"  # the configured limit that the step raises
    LOAD = "load"  # a limit that ``headroom`` finds
    OBJECTIVE = "objective"  # of the Suite, on latency or answered requests
    TREND = "trend"  # a measured series reaches its limit
    DATA = "data"  # a disk or volume may be 85% full
    RETIREMENT = "retirement"  # of the node with that name
    PEAK = "peak"  # it is over, so an autoscaler removes nodes


class PodGap(NamedTuple):
    """A Pending pod has the ``request``, but at most ``max_free`` is left on a node of its pool."""

    request: int
    max_free: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Cause:
    """Why a step is due.

    ``name`` is the resource, the scheduler plugin, or the text of the reserve or objective. ``failure`` is ``node``,
    ``nodes`` or ``zone`` if the step is needed only to survive that. A rule has its ``violation``, and the ``workload``
    that it blocks. Load and objectives have the ``shortage`` that the meter found. ``resource`` is the resource of
    the nodes that runs out, also for a reserve. If it is CPU or memory, ``gap`` says how the first pod lacks it.
    """

    kind: CauseKind
    name: str = ""
    failure: str = ""
    workload: str = ""
    resource: str = ""
    violation: Violation | None = None
    shortage: Shortage | None = field(default=None, repr=False)
    gap: PodGap | None = field(default=None, repr=False, compare=False)


@dataclass(frozen=True, slots=True, kw_only=True)
class PlanStep:
    """One thing to do by a ``month``, counted from the start, which is 0. It is negative if it is due earlier.

    Attributes
    ----------
    subject
        The pool, or the ``namespace/name`` of the quota, workload or volume.
    amounts
        The new value of each limit or size, by resource. For nodes, it is their number, under ``NODE_COUNT``.
        That is negative if an autoscaler removes them after a peak.
    shape
        The machine type or shape of new nodes, or the kind of a disk: node, volume, copies or etcd.
    zones
        The zone of each new node that has one.
    changes
        The change options that carry out the step. Empty if it cannot be expressed in them.
    events
        The launches, retirements and peaks of that month which contribute to the need for nodes.
    monthly_cost, currency
        The running cost of the new nodes, or None if they have no price.
    order_by, purchase_cost
        When to order the new nodes and what to pay for them. Each is None without a lead time or a purchase price.
    """

    kind: StepKind
    month: int
    subject: str
    cause: Cause
    amounts: Mapping[str, Quantity] = field(default_factory=dict)
    shape: str = ""
    zones: tuple[str, ...] = ()
    changes: Sequence[Change] = ()
    needs_move: bool = False  # the StorageClass of its PVC rejects a resize
    small_disks: tuple[str, ...] = ()  # the nodes whose disks must grow before the replicas of its PVC can
    events: tuple[DatedChange | DemandPeak, ...] = ()
    monthly_cost: float | None = None
    currency: str = ""
    order_by: date | None = None
    purchase_cost: float | None = None

    @property
    def node_count(self) -> int:
        """The number of nodes that it adds, retires or offers as spares."""
        is_about_nodes = self.kind is StepKind.NODES or self.kind in WITHOUT_ACTION
        return int(self.amounts[NODE_COUNT].value) if is_about_nodes else 0

    @property
    def nodes(self) -> int:
        """The number of nodes that it adds."""
        return self.node_count if self.kind in (StepKind.NODES, StepKind.AUTOSCALE) else 0

    @property
    def follows_rate(self) -> bool:
        """False for a step that is dated by the growth of its own data or series."""
        return self.cause.kind not in (CauseKind.DATA, CauseKind.TREND)

    @property
    def options(self) -> str:
        """Its changes as they are typed on the command line."""
        return format_options(self.changes)

    def count_from(self, month: int) -> PlanStep:
        """Return the step with its months counted from *month*."""
        return replace(self, month=self.month - month, events=tuple(event.count_from(month) for event in self.events))

    @property
    def row(self) -> PlanStepRow:
        """Its row of ``plan_steps``, in which the demand and the totals of a plan are empty."""
        resource = next(iter(self.amounts), "")
        return PlanStepRow(
            month=max(self.month, 0),
            demand=None,
            kind=self.kind.value,
            subject=self.subject,
            shape=self.shape,
            resource=resource,
            amount=float(self.amounts[resource].value) if resource else None,
            cause=self.cause.kind.value,
            limited_by=self.cause.name,
            failure=self.cause.failure,
            nodes=None,
            cost_per_month=None,
            currency="",
            options=self.options,
            order_by=self.order_by.isoformat() if self.order_by else "",
            purchase_cost=self.purchase_cost,
            months_overdue=max(-self.month, 0),
        )


def build_node_step(
    kind: StepKind, month: int, pool: str, counts: Sequence[tuple[Offer, int]], cause: Cause
) -> PlanStep:
    """Build the step that adds *counts* nodes of one shape to *pool*. A negative count removes them."""
    nodes = [offer.node for offer, count in counts for _ in range(count)]
    cost = summarise_cost(nodes)
    total = sum(count for _, count in counts)
    shapes = tuple(f"{offer.shape},count={count}" for offer, count in counts if count > 0)
    return PlanStep(
        kind=kind,
        month=month,
        subject=pool,
        cause=cause,
        amounts={NODE_COUNT: Quantity(Fraction(total))},
        shape=counts[0][0].label,
        zones=tuple(sorted(filter(None, map(zone_of, nodes)))),
        changes=[Change("add_node", shape) for shape in shapes],
        monthly_cost=cost.cost_per_month if total > 0 else None,
        currency=cost.currency,
    )


class PlanBudget(NamedTuple):
    """The ``orders`` of a plan, which add ``nodes``. Spares and the nodes of autoscalers are not among them.

    ``purchase_cost`` is None without purchase prices, and leaves out the ``unpriced_pools``. ``monthly_cost`` is the
    running cost of the new nodes, or None if that is unknown. ``bill`` is what all nodes cost from the start to the
    horizon, or None if that is unknown.
    """

    orders: tuple[PlanStep, ...]
    nodes: int
    purchase_cost: float | None
    purchase_currency: str
    unpriced_pools: tuple[str, ...]
    monthly_cost: float | None
    monthly_currency: str
    bill: float | None = None


class OffPeak(NamedTuple):
    """For a ``share`` of the days of a month, a pool lacks the nodes of a peak, and is like ``pool``."""

    share: float
    pool: PoolMonth


@dataclass(frozen=True, slots=True, kw_only=True)
class PoolMonth:
    """The requests, capacity and cost of one ``pool`` in one ``month``, after the steps of that month.

    The ``surviving`` capacity is what is left after the failure that the plan survives. All values are those of the
    month's peak, except for the ``bill``. It is None if the size of the pool varies, but no week was measured.
    ``spot_share`` is the part of the cost that is for Spot nodes at on-demand prices.
    """

    month: int
    pool: str
    nodes: int
    requested_cpu_milli: int = 0
    allocatable_cpu_milli: int = 0
    surviving_cpu_milli: int = 0
    requested_memory_bytes: int = 0
    allocatable_memory_bytes: int = 0
    surviving_memory_bytes: int = 0
    cost_per_month: float | None
    bill: HourlyBill | None = None
    off_peak: OffPeak | None = None
    is_autoscaled: bool = False
    spot_share: float = 0.0

    @property
    def floor_nodes(self) -> int | None:
        bill = self.off_peak.pool.bill if self.off_peak else self.bill
        return bill.floor_nodes if bill else None

    @property
    def mean_nodes(self) -> float | None:
        mean = self.bill.mean_nodes if self.bill else None
        if self.off_peak is None:
            return mean
        share, other = self.off_peak
        return round((1 - share) * (mean or self.nodes) + share * (other.mean_nodes or other.nodes), 2)

    @property
    def mean_cost_per_month(self) -> float | None:
        return self.billed_per_month if self.bill or self.off_peak else None

    @property
    def billed_per_month(self) -> float | None:
        """The cost by the hour if that is known, and otherwise that of the peak. A peak counts only on its days."""
        cost = self.bill.cost_per_month if self.bill and self.cost_per_month is not None else self.cost_per_month
        if cost is None or self.off_peak is None:
            return cost
        share, other = self.off_peak
        return round((1 - share) * cost + share * (other.billed_per_month or 0.0), 2)

    @classmethod
    def without_nodes(cls, month: int, pool: str) -> PoolMonth:
        """Describe a *pool* whose nodes have all retired."""
        bill = HourlyBill(floor_nodes=0, mean_nodes=0.0, cost_per_month=0.0, follows_usage=False)
        return cls(month=month, pool=pool, nodes=0, cost_per_month=0.0, bill=bill)


GIVEN_BY = ("gxsim forecast",)
MonthNumber = Annotated[int, "Months from --start or else from the input, which is 0"]
DemandFactor = Annotated[float, "Demand in that month as a multiple of today's"]
IsBilled = Annotated[bool, "Whether the month counts in the total. The last one begins at the horizon"]


class PlanStepRow(Row, frozen=True):
    """With --growth, --load or usage over time: what to change or buy, in order."""

    month: Annotated[
        int, "Months from --start or else from the input, which is 0; also 0 for a step that is due earlier"
    ]
    demand: Annotated[
        float | None, "Demand in that month as a multiple of today's; empty: the step does not follow the rate"
    ]
    kind: Annotated[str, f"What to do: {', '.join(StepKind)}"]
    subject: Annotated[str, "The pool, quota, workload, disk or volume"]
    shape: Annotated[str, "Machine type or shape of the new nodes, or the kind of storage"]
    resource: Annotated[str, "What the amount is of. A quota may rise in further resources; see options"]
    amount: Annotated[float | None, "Nodes to add or retire, or the new limit or size, in CPUs, bytes or as a count"]
    cause: Annotated[str, f"What runs out: {', '.join(CauseKind)}"]
    limited_by: Annotated[str, "The resource, scheduler plugin, reserve or objective"]
    failure: Annotated[str, "node, nodes or zone if the step is needed only to survive that failure"]
    nodes: Annotated[int | None, "Nodes of the cluster after the steps of that month; empty: no rate was given"]
    cost_per_month: Annotated[float | None, "What they cost; empty: unknown, or in several currencies"]
    currency: Currency
    options: Annotated[str, "The change options that carry out the step; empty: there are none"]
    order_by: Annotated[str, "Last day to order the nodes, as YYYY-MM-DD; empty: they have no --lead-time"]
    purchase_cost: Annotated[float | None, "What the nodes cost to buy, in the currency of --purchase-price"]
    months_overdue: Annotated[int, "Months by which the step is due before --start"]


PLAN = TableSchema.of(PlanStepRow, "plan_steps", given_by=GIVEN_BY)


class PoolMonthRow(Row, frozen=True):
    """With --growth or --load: the requests, capacity and cost of each pool in each month, after the steps of the
    plan.
    """

    month: MonthNumber
    demand: DemandFactor
    pool: Annotated[str, "Name of the node pool"]
    nodes: Annotated[int, "Its nodes, at the peak if it is autoscaled"]
    requested_cpu_milli: Annotated[int, "CPU that its pods request; with --growth, their usage if that is more"]
    allocatable_cpu_milli: Annotated[int, "Allocatable CPU"]
    surviving_cpu_milli: Annotated[int, "The same after the worst failure that the plan survives"]
    requested_memory_bytes: Annotated[int, "Memory that its pods request; with --growth, their usage if that is more"]
    allocatable_memory_bytes: Annotated[int, "Allocatable memory"]
    surviving_memory_bytes: Annotated[int, "The same after the worst failure that the plan survives"]
    cost_per_month: Annotated[float | None, "What these nodes cost; empty: unknown, or in several currencies"]
    currency: Currency
    floor_nodes: Annotated[int | None, "Its nodes in the quietest hour; empty: they vary, but no week was measured"]
    mean_nodes: Annotated[float | None, "Its nodes on average over a week and the days of a peak; empty: the same"]
    mean_cost_per_month: Annotated[float | None, "What its nodes cost by the hour; empty: the same, or unknown"]
    is_billed: IsBilled
    billed_cost: Annotated[float | None, "What the row adds to the total; only new nodes count if others have no price"]


POOL_MONTHS = TableSchema.of(PoolMonthRow, "pool_months", given_by=GIVEN_BY)


@dataclass(frozen=True, slots=True, kw_only=True)
class CapacityPlan:
    """The changes and purchases within ``months`` that let the demand of ``timeline`` always fit.

    Attributes
    ----------
    steps
        Ordered by month and kind. They include later purchases that must be ordered within ``months``.
    pool_months
        Each pool in each month from 0 to ``months``. The last begins at the horizon, and is not billed.
    earlier_months
        The same from the date of the input until month 0.
    survive
        The failures after which every pod still fits.
    nodes_today, cost_today
        The cluster before any step. The cost is per month, and None if a price is unknown.
    is_cut_short
        True if the plan ends before the horizon, because demand becomes too large to simulate.
    week_end_unix_s
        The end of the measured week that the hourly bills follow, or None without a history.
    assumptions, doubts
        What the plan rests on besides the notes on the input, and the limits and reserves that it could not check.
    spared
        The workloads for which it lists optional spare nodes.
    start, today
        The day on which month 0 begins, and the day that the input describes. Both are None without a calendar.
    prices
        Which prices are missing, or are list prices.
    purchase_currency
        The currency of the purchase prices.
    range_plans
        The plans at the low and at the high end of a range of rates. Empty without a range.
    """

    timeline: DemandTimeline
    months: int
    steps: tuple[PlanStep, ...]
    pool_months: tuple[PoolMonth, ...] = field(repr=False)
    survive: FailureTolerance
    nodes_today: int
    cost_today: float | None
    currency: str
    is_cut_short: bool = False
    week_end_unix_s: float | None = None
    assumptions: tuple[Note, ...] = field(default=(), repr=False)
    doubts: tuple[Note, ...] = field(default=(), repr=False)
    spared: tuple[str, ...] = ()
    earlier_months: tuple[PoolMonth, ...] = field(default=(), repr=False)
    start: date | None = None
    today: date | None = None
    prices: PriceBasis = field(default=PriceBasis(), repr=False)
    purchase_currency: str = ""
    range_plans: tuple[CapacityPlan, ...] = field(default=(), repr=False)

    @property
    def rate(self) -> GrowthRate:
        """The leading rate of the timeline."""
        return self.timeline.rate

    @property
    def budget(self) -> PlanBudget:
        """The nodes that somebody has to order, and their cost."""
        orders = tuple(step for step in self.steps if step.kind is StepKind.NODES)
        prices = [step.purchase_cost for step in orders if step.purchase_cost is not None]
        running = [step.monthly_cost for step in orders if step.monthly_cost is not None]
        currencies = {step.currency for step in orders}
        is_running_known = bool(orders) and len(running) == len(orders) and len(currencies) == 1
        return PlanBudget(
            orders=orders,
            nodes=sum(step.nodes for step in orders),
            purchase_cost=math.fsum(prices) if prices else None,
            purchase_currency=self.purchase_currency,
            unpriced_pools=tuple(dict.fromkeys(step.subject for step in orders if step.purchase_cost is None)),
            monthly_cost=round(math.fsum(running), 2) if is_running_known else None,
            monthly_currency=min(currencies) if is_running_known else "",
            bill=_sum_costs([entry.billed_per_month for entry in self.pool_months if entry.month < self.months]),
        )

    def find_order_day(self, step: PlanStep) -> date | None:
        """Return the day by which to order the nodes of *step*, which is never in the past. It needs a calendar."""
        if self.start is None:
            return None
        return max(self.today or self.start, step.order_by or first_day_of(step.month, self.start))

    def find_due(self, step: PlanStep) -> int:
        """Return a number that rises with the time at which somebody must act on *step*, or order its nodes."""
        day = self.find_order_day(step)
        return day.toordinal() if day else step.month

    def is_late(self, step: PlanStep) -> bool:
        """Return True if the day to order the nodes of *step* has passed by the date of the input."""
        today = self.today or self.start
        return bool(step.order_by and today and step.order_by < today)

    @property
    def forcing_resources(self) -> dict[str, str]:
        """The resource that forces most of the new nodes of each pool, such as ``memory``. Other pools are left out."""
        nodes = Counter[tuple[str, str]]()
        for step in self.steps:
            if step.nodes > 0 and step.cause.resource:
                nodes[step.subject, step.cause.resource] += step.nodes
        return dict(pair for pair, _ in reversed(nodes.most_common()))

    @property
    def autoscaled_nodes(self) -> int:
        """The most nodes that autoscalers have added at any time."""
        return max(accumulate(step.nodes for step in self.steps if step.kind is StepKind.AUTOSCALE), default=0)

    def with_steps(self, steps: Iterable[PlanStep]) -> CapacityPlan:
        """Return the plan with further *steps*, such as those of disks."""
        kinds = list(StepKind)
        merged = sorted((*self.steps, *steps), key=lambda step: (step.month, kinds.index(step.kind)))
        return replace(self, steps=tuple(merged))

    def count_from(self, month: int) -> CapacityPlan:
        """Return the plan with its months counted from *month*. The steps before that get negative months."""
        entries = [replace(entry, month=entry.month - month) for entry in self.pool_months]
        return replace(
            self,
            timeline=self.timeline.count_from(month),
            months=self.months - month,
            steps=tuple(step.count_from(month) for step in self.steps),
            pool_months=tuple(entry for entry in entries if entry.month >= 0),
            earlier_months=tuple(entry for entry in entries if entry.month < 0),
        )

    def _list_pools_in(self, month: int) -> list[PoolMonth]:
        entries = self.earlier_months if month < 0 else self.pool_months
        return [entry for entry in entries if entry.month == min(month, self.months)]

    def count_nodes(self, month: int) -> int:
        """Count the nodes after the steps of *month*."""
        nodes = sum(pool.nodes for pool in self._list_pools_in(month))
        later = [step for step in self.steps if self.months < step.month <= month]
        return nodes + sum(-step.node_count if step.kind is StepKind.RETIRE else step.nodes for step in later)

    def cost_in(self, month: int) -> float | None:
        """Return the monthly cost of all nodes after the steps of *month*, or None if it is unknown."""
        return _sum_costs([pool.cost_per_month for pool in self._list_pools_in(month)])

    def bill_in(self, month: int) -> float | None:
        """Return the same as ``cost_in``, but with autoscaled pools by the hour where a week was measured."""
        return _sum_costs([pool.billed_per_month for pool in self._list_pools_in(month)])

    def find_billed_cost(self, entry: PoolMonth) -> float | None:
        """Return what *entry* adds to the total. If today's nodes have no price, that is the cost of its new ones."""
        if self.cost_today is not None:
            return entry.billed_per_month if entry.month < self.months else 0.0
        if self.autoscaled_nodes or any(step.nodes and step.monthly_cost is None for step in self.steps):
            return None
        orders = [step for step in self.steps if step.kind is StepKind.NODES]
        if len({step.currency for step in orders}) != 1:
            return None
        running = [step for step in orders if step.subject == entry.pool and step.month <= entry.month < self.months]
        return math.fsum(step.monthly_cost or 0.0 for step in running)

    @property
    def spot_bill(self) -> float:
        """The part of the total that is for Spot nodes at on-demand prices."""
        billed = (entry for entry in self.pool_months if entry.month < self.months)
        return math.fsum(entry.spot_share * (entry.billed_per_month or 0.0) for entry in billed)

    @property
    def hourly_pools(self) -> list[str]:
        """The pools whose bill follows the measured week."""
        return sorted({pool.pool for pool in self.pool_months if pool.bill and pool.bill.follows_usage})

    @property
    def peak_pools(self) -> list[str]:
        """The pools with a price that are billed at their peak, although their size varies."""
        return sorted({pool.pool for pool in self.pool_months if pool.cost_per_month is not None and not pool.bill})

    def changes_until(self, month: int) -> dict[str, Any]:
        """Return all changes up to *month*, as keyword arguments of ``whatif`` and ``size``.

        They include the optional spares, and the dated changes of the timeline.
        """
        due = sorted((step for step in self.steps if step.month <= month), key=lambda step: step.kind not in CAPS)
        given = [change for change in self.timeline.changes if change.kind is not EventKind.RETIREMENT]
        dated = [Change(change.kind.value, change.value) for change in given if change.month <= month]
        return merge_changes([*dated, *(change for step in due for change in step.changes)])

    @property
    def actions(self) -> list[PlanStep]:
        """The steps that somebody has to take because of this plan."""
        return [step for step in self.steps if step.kind not in WITHOUT_ACTION]

    def is_urgent(self, step: PlanStep) -> bool:
        """Return True if somebody must take *step*, or order its nodes, within three months."""
        if step.kind in WITHOUT_ACTION:
            return False
        if step.order_by and self.start and is_due_soon((step.order_by - self.start).days):
            return True
        return is_soon(step.month)

    @property
    def harm(self) -> Verdict:
        """AT_RISK if a step or order is due within three months, and WARNING for a later one or for a disk or trend.

        Pods that are Pending today for a reason that no node removes are no matter of capacity, and only warn.
        """
        steps = [step for step in self.actions if step.follows_rate]
        decisions = [step for step in steps if step.kind is StepKind.DECIDE and not step.cause.failure]
        undated = [step for step in decisions if step.month == self.timeline.first_month]
        always_due = (CauseKind.OBJECTIVE, CauseKind.RETIREMENT)
        due = [step for step in steps if step not in undated or step.cause.kind in always_due]
        return derive_verdict(
            is_at_risk=any(map(self.is_urgent, due)),
            is_uncertain=bool(self.doubts) or (self.is_cut_short and not due),
            has_warnings=bool(self.actions),
        )

    @property
    def tables(self) -> Mapping[str, AnyTable]:
        """The tables ``plan_steps`` and ``pool_months``, by name."""
        steps, pools = map(self._build_row, self.steps), map(self._build_pool_row, self.pool_months)
        return tables_by_name(PLAN.build(steps), POOL_MONTHS.build(pools))

    def _build_row(self, step: PlanStep) -> PlanStepRow:
        month = max(step.month, 0)
        cost = None if month > self.months and step.nodes else self.cost_in(month)
        currency = self.currency or (self.purchase_currency if self.cost_today is None else "")
        demand, nodes = self.timeline.measure_demand(month) if step.follows_rate else None, self.count_nodes(month)
        return structs.replace(step.row, demand=demand, nodes=nodes, cost_per_month=cost, currency=currency)

    def _build_pool_row(self, entry: PoolMonth) -> PoolMonthRow:
        billed_cost = self.find_billed_cost(entry)
        is_of_new_nodes = self.cost_today is None and billed_cost is not None
        return PoolMonthRow(
            month=entry.month,
            demand=self.timeline.measure_demand(entry.month),
            pool=entry.pool,
            nodes=entry.nodes,
            requested_cpu_milli=entry.requested_cpu_milli,
            allocatable_cpu_milli=entry.allocatable_cpu_milli,
            surviving_cpu_milli=entry.surviving_cpu_milli,
            requested_memory_bytes=entry.requested_memory_bytes,
            allocatable_memory_bytes=entry.allocatable_memory_bytes,
            surviving_memory_bytes=entry.surviving_memory_bytes,
            cost_per_month=entry.cost_per_month,
            currency=self.budget.monthly_currency if is_of_new_nodes else self.currency,
            floor_nodes=entry.floor_nodes,
            mean_nodes=entry.mean_nodes,
            mean_cost_per_month=entry.mean_cost_per_month,
            is_billed=entry.month < self.months,
            billed_cost=billed_cost,
        )


def _sum_costs(costs: Sequence[float | None]) -> float | None:
    """Return the sum of *costs*, or None if one is unknown."""
    return None if None in costs else round(math.fsum(filter(None, costs)), 2)
