"""Date and price the orders of a plan.

A lead time changes no step. It only makes the plan look further ahead, because a node that is needed after the horizon
may have to be ordered within it.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import date, timedelta
from typing import NamedTuple

from msgspec import Struct, field

from gxsim.analysis.base.arguments import parse_days
from gxsim.commands.capacity.forecast.dates import add_months, first_day_of
from gxsim.commands.capacity.forecast.plan.steps import CapacityPlan, PlanStep, StepKind
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.nodes.prices import read_purchase_price

MAX_LEAD_DAYS = 1096
_WHOLE_MONTHS = re.compile(r"(\d{1,2}) *(?:mo|months?)", re.ASCII | re.IGNORECASE)


class LeadTime(NamedTuple):
    """The time from order to delivery. Whole ``months`` follow the calendar, so they lead to the same day."""

    months: int = 0
    days: int = 0

    def before(self, day: date) -> date:
        return add_months(day, -self.months) - timedelta(self.days)


class OrderTerms(Struct, frozen=True, kw_only=True):
    """The ``lead_times`` and purchase ``prices`` of new nodes by pool, where "" stands for all other pools.

    ``start`` is the first day of the plan. It may be None if there is no lead time. ``origin`` is the date of the
    input, if that is earlier.
    """

    start: date | None = None
    origin: date | None = None
    lead_times: Mapping[str, LeadTime] = field(default_factory=dict)
    prices: Mapping[str, float] = field(default_factory=dict)
    currency: str = ""

    def check_pools(self, pools: Collection[str]) -> None:
        """Raise ScenarioError if the terms name a pool that is not among *pools*."""
        for argument, names in {"lead_time": self.lead_times, "purchase_price": self.prices}.items():
            for name in names:
                if name and not any(name in _list_names(pool) for pool in pools):
                    problem = f"there is no pool {name!r}; {suggest_name(name, sorted(pools))}"
                    raise ScenarioError(Argument(argument), problem)

    def extend(self, horizon: int) -> int:
        """Return the last month whose nodes may have to be ordered within *horizon* months."""
        months = horizon
        while any(self._is_ordered_within(months + 1, pool, horizon) for pool in self.lead_times):
            months += 1
        return months

    def apply(self, plan: CapacityPlan, horizon: int) -> CapacityPlan:
        """Date and price the purchases of *plan*, which may look further ahead, and end it at *horizon*."""
        steps = []
        for step in plan.steps:
            # A decision may stand in the way of an order, and a retirement may explain one.
            has_lead = step.kind in (StepKind.NODES, StepKind.RETIRE, StepKind.DECIDE)
            pool = "" if step.kind is StepKind.DECIDE else step.subject
            if step.month <= horizon or (has_lead and self._is_ordered_within(step.month, pool, horizon)):
                steps.append(self._order(step))
        return replace(
            plan,
            months=min(plan.months, horizon),
            steps=tuple(steps),
            pool_months=tuple(pool for pool in plan.pool_months if pool.month <= horizon),
            start=self.start,
            today=self.origin or self.start,
            purchase_currency=self.currency,
        )

    def _order(self, step: PlanStep) -> PlanStep:
        if step.kind not in (StepKind.NODES, StepKind.SPARE):
            return step
        price = _look_up(self.prices, step.subject)
        order_by = self._find_order_date(step.month, step.subject) if step.kind is StepKind.NODES else None
        return replace(step, order_by=order_by, purchase_cost=None if price is None else price * step.node_count)

    def _find_order_date(self, month: int, pool: str) -> date | None:
        lead_time = _look_up(self.lead_times, pool)
        if lead_time is None or self.start is None:
            return None
        return lead_time.before(first_day_of(month, self.start))

    def _is_ordered_within(self, month: int, pool: str, horizon: int) -> bool:
        order_by = self._find_order_date(month, pool)
        if order_by is None or self.start is None:
            return False
        return order_by < add_months(self.start, horizon)


def _list_names(pool: str) -> tuple[str, str]:
    """Return the names for *pool*. One that is named after a label, such as ``role=gpu``, also answers to its value."""
    return pool, pool.rpartition("=")[2]


def _look_up[T](values: Mapping[str, T], pool: str) -> T | None:
    return next((values[name] for name in (*_list_names(pool), "") if name in values), None)


def parse_order_terms(
    lead_times: Sequence[str], purchase_prices: Sequence[str], start: date | None, origin: date | None = None
) -> OrderTerms:
    """Parse values such as ``12w``, ``gpu=6mo`` and ``9000EUR``. Raises ScenarioError."""
    leads = {pool: _parse_lead_time(where, text) for where, pool, text in _split_by_pool("lead_time", lead_times)}
    prices, currencies = {}, set[str]()
    for where, pool, text in _split_by_pool("purchase_price", purchase_prices):
        try:
            prices[pool], currency = read_purchase_price(text)
        except ValueError as error:
            raise ScenarioError(where, str(error)) from None
        currencies |= {currency} - {""}
        if len(currencies) > 1:
            raise ScenarioError(where, "gxsim converts no currencies; give all purchase prices in one")
    return OrderTerms(start=start, origin=origin, lead_times=leads, prices=prices, currency=min(currencies, default=""))


def _parse_lead_time(where: Argument, text: str) -> LeadTime:
    if text in ("0", "0d", "0w"):
        return LeadTime()
    days = parse_days(where.name, text)
    if days > MAX_LEAD_DAYS:
        raise ScenarioError(where, "expected at most 3y")
    months = _WHOLE_MONTHS.fullmatch(text)
    return LeadTime(months=int(months[1])) if months else LeadTime(days=days)


def _split_by_pool(argument: str, texts: Sequence[str]) -> Iterator[tuple[Argument, str, str]]:
    """Yield the place, the pool and the value of each of *texts*."""
    pools = set()
    for text in map(str, texts):
        pool, _, value = (part.strip() for part in text.rpartition("="))
        if pool in pools:
            problem = (
                f"{pool} already has a value" if pool else f"name the pool of each further value, as in gpu={value}"
            )
            raise ScenarioError(Argument(argument, text), problem)
        pools.add(pool)
        yield Argument(argument, text), pool, value
