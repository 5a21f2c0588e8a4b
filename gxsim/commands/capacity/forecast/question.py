"""Define ``PlanQuestion``, which holds all that the user has asked of a plan, and parse it."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date
from typing import Any

from gxsim.analysis.inputs.input_date import InputDate
from gxsim.commands.capacity.forecast.dates import ForecastStart, first_day_of, parse_start
from gxsim.commands.capacity.forecast.plan.orders import OrderTerms, parse_order_terms
from gxsim.commands.capacity.forecast.plan.spending import bill_peaks_by_day
from gxsim.commands.capacity.forecast.plan.steps import CapacityPlan
from gxsim.commands.capacity.forecast.timeline import DemandTimeline, EventKind, is_dated, parse_timelines
from gxsim.errors import Argument, ScenarioError
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.util.progress import SIMULATE, step

MEASURED = "measured"  # in place of a rate


@dataclass(frozen=True, slots=True, kw_only=True)
class PlanQuestion:
    """The demand to plan for: workloads that follow ``timeline``, or their load if it ``is_load``.

    Attributes
    ----------
    start
        The reported period begins ``start.lead_months`` after the input, from which the timelines count.
    ends
        The timelines at the low and at the high end of a range of rates. Empty without a range.
    is_measured
        True if the rate of the load is to be taken from its history. Until then, ``timeline`` has a rate of 0.
    survive, shapes
        The values of the options with those names.
    variables
        They replace ``${NAME}`` in the files of launches.
    """

    timeline: DemandTimeline
    start: ForecastStart = field(default_factory=ForecastStart)
    is_load: bool = False
    is_measured: bool = False
    ends: tuple[DemandTimeline, ...] = ()
    terms: OrderTerms = field(default_factory=OrderTerms)
    survive: Sequence[str] = ()
    shapes: Sequence[str] = ()
    variables: Mapping[str, str] | None = None

    def count_planned_months(self, horizon: int) -> int:
        """Count the months from the input to the last one that a period of *horizon* months orders nodes for."""
        return self.start.lead_months + self.terms.extend(horizon)

    def complete(
        self, plan: CapacityPlan, plan_timeline: Callable[[DemandTimeline], CapacityPlan], horizon: int
    ) -> CapacityPlan:
        """Report *plan*, which counts from the input, for *horizon* months from the start, and date its orders.

        *plan_timeline* makes the plans for the ends of a range. Raises ScenarioError if any ends before the start.
        """
        lead_months, reported = self.start.lead_months, []
        for variant in (plan, *self._plan_ends(plan_timeline)):
            if variant.months <= lead_months:
                problem = f"growth since the input of {self.start.origin} is too large to simulate; leave this out"
                raise ScenarioError(Argument("start", str(self.start.day)), f"{problem}, or use a newer input")
            billed = bill_peaks_by_day(variant, plan_timeline)
            reported.append(self.terms.apply(billed.count_from(lead_months), horizon))
        likely, *ends = reported
        last_month = self.count_planned_months(horizon)
        ignored = [change.value for change in self.timeline.changes if change.month > last_month]
        ignored += [f"the rise to {peak.factor:g}x" for peak in self.timeline.peaks if peak.first > last_month]
        reason = "its month is beyond the horizon"
        notes = [Note(category=NO_EFFECT, subject=subject, reason=reason, first=True) for subject in ignored]
        return replace(likely, range_plans=tuple(ends), assumptions=(*likely.assumptions, *notes))

    def _plan_ends(self, plan_timeline: Callable[[DemandTimeline], CapacityPlan]) -> list[CapacityPlan]:
        plans = []
        with step(SIMULATE, "the low and the high rates") as progress:
            for done, timeline in enumerate(self.ends):
                progress.advance(done, len(self.ends))
                plans.append(plan_timeline(timeline))
        return plans


def split_dated(changes: Mapping[str, Sequence[Any]]) -> tuple[dict[str, list[Any]], dict[str, list[str]]]:
    """Split the values of change options into those for today and those with a date.

    Raises ScenarioError for a date on an option that takes none.
    """
    undated, dated = {}, {}
    for name, values in changes.items():
        undated[name] = [value for value in values if not is_dated(name, value)]
        texts = [str(value) for value in values if is_dated(name, value)]
        if name in list(EventKind):
            dated[name] = texts
        elif texts:
            peak = Argument("growth", "50%@2027-11")
            raise ScenarioError(Argument(name, texts[0]), "this change takes no date; for a dated rise, use ", peak)
    return undated, dated


def parse_plan_question(
    growth: Sequence[str] = (),
    load: Sequence[str] = (),
    *,
    changes: Mapping[str, Sequence[str]] | None = None,
    start: date | str | None = None,
    input_date: InputDate | None = None,
    lead_times: Sequence[str] = (),
    purchase_prices: Sequence[str] = (),
    survive: Sequence[str] = (),
    shapes: Sequence[str] = (),
    variables: Mapping[str, str] | None = None,
    has_suite: bool = False,
) -> PlanQuestion | None:
    """Return the question that the arguments of ``forecast`` ask, or None without a rate or dated *changes*.

    Dates count from *start*, or else from the *input_date*. Growth counts from the earlier of the two. Without either,
    the plan has no calendar, unless a lead time or a dated event needs today's. Raises ScenarioError.
    """
    if growth and load:
        raise ScenarioError(Argument("load"), "cannot be combined with ", Argument("growth"))
    changes, first_day = changes or {}, parse_start(start)
    argument, texts = ("load", load) if load else ("growth", growth)
    texts = [str(text) for text in texts]
    measured = [text for text in texts if text.rpartition("=")[2].strip().lower() == MEASURED]
    if measured and not load:
        problem = "only the growth of load is measured; use "
        raise ScenarioError(Argument("growth", measured[0]), problem, Argument("load", measured[0]))
    texts = [text.rstrip()[: -len(MEASURED)] + "0" if text in measured else text for text in texts]
    if not (texts or any(changes.values())):
        given = {"survive": survive, "shape": shapes, "suite": has_suite}
        for name, value in (given | {"lead_time": lead_times, "purchase_price": purchase_prices}).items():
            if value:
                example = Argument("growth", "3%/month")
                raise ScenarioError(Argument(name), "applies to a plan; add a rate, such as ", example)
        return None
    forecast_start = ForecastStart(first_day, input_date)
    day = forecast_start.first_day or date.today()
    timeline, ends = parse_timelines(argument, texts, changes, first_day_of(-forecast_start.lead_months, day))
    has_calendar = bool(forecast_start.first_day or lead_times or timeline.peaks or timeline.changes)
    return PlanQuestion(
        timeline=timeline,
        start=forecast_start,
        is_load=bool(load),
        is_measured=bool(measured),
        ends=ends,
        terms=parse_order_terms(lead_times, purchase_prices, day if has_calendar else None, forecast_start.origin),
        survive=survive,
        shapes=shapes,
        variables=variables,
    )
