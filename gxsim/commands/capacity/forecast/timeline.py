"""The demand that a plan follows: rates by scope, peaks, and dated launches, deliveries and retirements.

A value is dated by a suffix, as in ``tenant.yaml@2027-07`` or ``50%@2027-11..2027-12``. All times are counted in months
from the start of the forecast. A plan is made from the date of its input, and then counted from a later start.
"""

import math
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date, timedelta
from enum import StrEnum
from pathlib import Path
from typing import NamedTuple

from gxsim.analysis.fixes.edits.load import MAX_FACTOR
from gxsim.analysis.fixes.edits.replica_growth import parse_growth
from gxsim.commands.capacity.forecast.dates import count_months_until, names_day, read_date
from gxsim.commands.capacity.forecast.rates import GrowthRate, RateRange, format_growth, parse_rate_range
from gxsim.errors import Argument, ScenarioError

_MONTHS_AHEAD = re.compile(r"(\d{1,4})mo", re.ASCII)
_LIKE_DATE = re.compile(r"[\w ,./-]*\b\d{4}\b[\w ,./-]*")


class EventKind(StrEnum):
    """A change that can have a date. The value is its argument, and those of one month happen in this order."""

    DELIVERY = "add_node"
    LAUNCH = "apply"
    RETIREMENT = "remove_node"


class DatedChange(NamedTuple):
    """The ``value`` of a change option, which takes effect at the beginning of ``month``."""

    kind: EventKind
    value: str
    month: int

    def count_from(self, month: int) -> DatedChange:
        """Return the change with its month counted from *month*."""
        return self._replace(month=self.month - month)


class DemandPeak(NamedTuple):
    """Demand in the scope ``name`` is multiplied by ``factor`` from the month ``first`` to ``last``, or permanently.

    It has a ``first_day`` or a ``last_day`` only if it begins or ends within that month.
    """

    name: str
    factor: float
    first: int
    last: int | None = None
    first_day: date | None = None
    last_day: date | None = None

    def is_active(self, month: int) -> bool:
        return self.first <= month and (self.last is None or month <= self.last)

    def find_days_in(self, month: int) -> tuple[date | None, date | None]:
        """Return the days on which it begins and ends within *month*. Each is None if it does not."""
        return self.first_day if month == self.first else None, self.last_day if month == self.last else None

    def covers(self, month: int, day: int) -> bool:
        """Return True if it is active on that *day* of *month*."""
        begin, end = self.find_days_in(month)
        return self.is_active(month) and (begin is None or begin.day <= day) and (end is None or day <= end.day)

    def count_from(self, month: int) -> DemandPeak:
        """Return the peak with its months counted from *month*."""
        return self._replace(first=self.first - month, last=None if self.last is None else self.last - month)


class DemandShare(NamedTuple):
    """The pods of the namespace or workload ``name``, which all grow alike from ``since`` months after the input.

    ``scopes`` are the names of the rates and peaks that cover them, the narrowest last. ``sizes`` are their CPU
    requests, their memory requests and their number.
    """

    name: str
    scopes: tuple[str, ...]
    since: int
    sizes: tuple[int, int, int]


@dataclass(frozen=True, slots=True, kw_only=True)
class DemandTimeline:
    """Demand follows the narrowest of the ``rates`` that covers it, times all active ``peaks`` that do.

    ``shares`` divide the pods of a cluster by how they grow. They are empty if all that grows does so alike.
    What grows is the traffic if it ``is_load``, and otherwise the workloads. The input describes ``first_month``, which
    is 0 or earlier.
    """

    rates: tuple[GrowthRate, ...]
    peaks: tuple[DemandPeak, ...] = ()
    changes: tuple[DatedChange, ...] = ()
    shares: tuple[DemandShare, ...] = field(default=(), repr=False)
    is_load: bool = False
    first_month: int = 0

    @property
    def rate(self) -> GrowthRate:
        """The leading rate: that of the whole cluster unless it is 0, and otherwise the fastest."""
        return max(self.rates, key=lambda rate: (bool(rate.percent and not rate.name), rate.monthly_log))

    @property
    def names(self) -> list[str]:
        """The scopes of the rates and peaks. The whole cluster is ""."""
        return list(dict.fromkeys([*(rate.name for rate in self.rates), *(peak.name for peak in self.peaks)]))

    def select(self, kind: EventKind) -> list[DatedChange]:
        return [change for change in self.changes if change.kind is kind]

    def count_from(self, month: int) -> DemandTimeline:
        """Return the same demand with its months counted from *month*."""
        return replace(
            self,
            peaks=tuple(peak.count_from(month) for peak in self.peaks),
            changes=tuple(change.count_from(month) for change in self.changes),
            first_month=self.first_month - month,
        )

    def factor(self, month: int, scopes: Sequence[str] = (), since: int = 0, *, with_peaks: bool = True) -> float:
        """Return the growth until *month* of pods that start *since* months after the input.

        *scopes* cover them, the narrowest last. By default, that is the scope of the leading rate.
        """
        age = month - self.first_month - since
        if age < 0:
            return 1.0
        scopes = scopes or (self.rate.name,)
        rates = [rate for name in scopes for rate in self.rates if rate.name == name]
        factor = rates[-1].factor(age) if rates else 1.0
        peaks = [peak for peak in self.peaks if with_peaks and peak.name in scopes]
        # Peaks multiply only on the days that they share, and the busiest day is one on which a peak begins.
        days = {1, *(peak.first_day.day for peak in peaks if peak.first_day)}
        highest = max(math.prod(peak.factor for peak in peaks if peak.covers(month, day)) for day in days)
        return round(factor * highest, 6)

    def has_growth(self, scopes: Sequence[str]) -> bool:
        """Return True if a rate or a peak raises the pods that *scopes* cover, the narrowest last."""
        percents = [rate.percent for name in scopes for rate in self.rates if rate.name == name]
        return any(percents[-1:]) or any(peak.name in scopes for peak in self.peaks)

    def measure_demand(self, month: int) -> float:
        """Return the demand of all scopes in *month* as a multiple of today's, in the resource that has grown most."""
        ratios = []
        for resource in range(3):
            today = sum(share.sizes[resource] for share in self.shares if not share.since)
            started = [share for share in self.shares if share.since <= month - self.first_month]
            total = sum(share.sizes[resource] * self.factor(month, share.scopes, share.since) for share in started)
            ratios.append(total / today if today else 0.0)
        cpu, memory, pods = ratios
        return round(max(cpu, memory) or pods, 6) or self.factor(month)

    def find_month_above(self, factor: float, months: int) -> int | None:
        """Return the first month up to *months* in which demand is above *factor* times today's, or None."""
        candidates = range(self.first_month, months + 1)
        return next((month for month in candidates if self.factor(month) > round(factor, 6)), None)

    def growth_until(self, month: int) -> list[str]:
        """Return the values of ``growth`` with which ``size`` has the demand of *month*. No two of them overlap."""
        if not self.shares:
            return [format_growth(self.rate.name, self.factor(month))]
        factors = {share.name: self.factor(month, share.scopes, share.since) for share in self.shares}
        return [format_growth(name, factor) for name, factor in factors.items() if factor > 1] or ["0%"]


def is_dated(argument: str, value: object) -> bool:
    """Return True if the *value* of *argument* ends in a date, or in what is meant as one."""
    _, at, when = str(value).rpartition("@")
    if not at or not isinstance(value, str | Path):
        return False
    if argument == EventKind.LAUNCH:  # File names and field values may have an @ of their own.
        return not Path(value).exists() and bool(
            _LIKE_DATE.fullmatch(when) or Path(str(value)[: -len(when) - 1]).exists()
        )
    return bool(read_date(when)) if argument == "set" else True


def parse_timelines(
    argument: str, texts: Sequence[str], changes: Mapping[str, Sequence[str]], start: date
) -> tuple[DemandTimeline, tuple[DemandTimeline, ...]]:
    """Parse the *texts* of the *argument* ``growth`` or ``load``, and the dated *changes*. Raises ScenarioError.

    Return the likely timeline, and also the low and the high one if any rate is a range.
    """
    peaks = tuple(_parse_peak(Argument(argument, text), start) for text in texts if is_dated(argument, text))
    ranges: dict[str, RateRange] = {}
    for text in texts:
        if is_dated(argument, text):
            continue
        rates = parse_rate_range(text, argument)
        if rates.likely.name in ranges:
            raise repeated_scope_error(Argument(argument, text), rates.likely.name)
        ranges[rates.likely.name] = rates
    if argument == "load" and len({*ranges, *(peak.name for peak in peaks)}) > 1:
        problem = "its rate and peaks must have one scope; for several, use "
        raise ScenarioError(Argument("load"), problem, Argument("growth"))
    if not ranges:
        constant = GrowthRate(percent=0, period="month", name=peaks[0].name if peaks else "")
        ranges[constant.name] = RateRange(constant, constant, constant)
    dated = tuple(sorted(_parse_changes(changes, start), key=lambda change: change.month))
    low, likely, high = (
        DemandTimeline(rates=rates, peaks=peaks, changes=dated, is_load=argument == "load")
        for rates in zip(*ranges.values(), strict=True)
    )
    return likely, () if low == high else (low, high)


def repeated_scope_error(where: Argument, name: str) -> ScenarioError:
    """Build the error for a second rate of the scope *name*."""
    return ScenarioError(
        where, f"{name or 'the cluster'} already has a rate; give one, or a range such as 2%..5%/month"
    )


def _parse_peak(where: Argument, start: date) -> DemandPeak:
    amount, _, when = where.value.rpartition("@")
    try:
        name, factor = parse_growth(amount, where.name)
    except ScenarioError:
        problem = "expected a rise without a period, such as 50%@2027-11 or shop=3x@2027-11..2027-12"
        raise ScenarioError(where, problem) from None
    if not 1 <= factor <= MAX_FACTOR:
        raise ScenarioError(where, f"a plan never removes demand; expected a factor from 1x to {MAX_FACTOR:g}x")
    begin, has_end, end = when.partition("..")
    first_day = _parse_day(where, begin, start)
    first = count_months_until(start, first_day)
    peak = DemandPeak(name, float(factor), first, first_day=first_day if first_day.day > 1 else None)
    if not has_end:
        return peak
    last_day = _parse_day(where, end, start, is_end=True)
    last = count_months_until(start, last_day)
    if last < first or (names_day(end) and last_day < first_day):
        raise ScenarioError(where, "it ends before it begins")
    ends_within_month = names_day(end) and (last_day + timedelta(days=1)).day > 1
    return peak._replace(last=last, last_day=last_day if ends_within_month else None)


def _parse_changes(changes: Mapping[str, Sequence[str]], start: date) -> Iterator[DatedChange]:
    for kind in EventKind:
        for text in map(str, changes.get(kind, ())):
            where, (value, _, when) = Argument(kind.value, text), text.rpartition("@")
            if ".." in when:
                raise ScenarioError(where, "this change is permanent; expected one month, such as @2027-06")
            if ahead := _MONTHS_AHEAD.fullmatch(when.strip()):
                yield DatedChange(kind, value.strip(), int(ahead[1]))
                continue
            day = _parse_day(where, when, start)
            month = count_months_until(start, day)
            if kind is EventKind.DELIVERY and day.day > 1 and day > start:  # Its nodes miss the beginning of the month.
                month += 1
            yield DatedChange(kind, value.strip(), month)


def _parse_day(where: Argument, text: str, start: date, *, is_end: bool = False) -> date:
    day = read_date(text, is_end=is_end)
    if day is None:
        raise ScenarioError(where, "expected a month after the @, such as 2027-06 or June 2027")
    if count_months_until(start, day) < 0:
        raise ScenarioError(where, f"the plan begins in {start:%Y-%m}; give a later month, or set ", Argument("start"))
    return day
