"""Say from which date a forecast counts growth, and what is due before its start."""

from collections.abc import Iterator
from datetime import date

from gxsim.commands.capacity.forecast.dates import ForecastStart, count_months_until
from gxsim.commands.capacity.forecast.plan.steps import CapacityPlan
from gxsim.commands.capacity.forecast.timeline import DemandTimeline
from gxsim.commands.capacity.forecast.wording.months import format_month
from gxsim.loader.nodes.prices import format_money
from gxsim.report.common.answer import Essential
from gxsim.report.common.block import Foot
from gxsim.util.sentences import Option, Sentence
from gxsim.util.units import counted, plural

OLD_INPUT_MONTHS = 24  # Nobody budgets further ahead, so such an input is probably just an old one.


def start_foot(start: ForecastStart, timeline: DemandTimeline | None = None, plan: CapacityPlan | None = None) -> Foot:
    """Say what a given *start* means for the growth along *timeline*, and for the orders of *plan*."""
    if start.day is None:
        return Foot()
    if start.input_date is None:
        return Foot(assumed=[Essential(f"The input has no date, so growth starts on {start.day}.")])
    source = "the usage until" if start.input_date.is_of_usage else "the snapshot of"
    source = f"{source} {start.input_date.day}"
    if count_months_until(start.day, start.input_date.day) > 0:
        return Foot(assumed=[Essential(f"Growth counts from {start.day}, although that is before {source}.")])
    if not start.lead_months:
        return Foot(assumed=[f"Growth counts from {source}."])
    demand = ""
    if timeline:
        demand = f", so demand is {timeline.measure_demand(0):.3g} times as high by {format_month(0, start.day)}"
    growth = Sentence(f"Growth counts from {source}{demand}.")
    if start.lead_months >= OLD_INPUT_MONTHS:
        growth += Sentence(" If the input describes today's cluster, leave out ", Option("--start"), ".")
    return Foot(checked=list(_describe_early_orders(plan, start.day)) if plan else (), assumed=[Essential(growth)])


def _describe_early_orders(plan: CapacityPlan, start: date) -> Iterator[str]:
    early = [step for step in plan.budget.orders if step.month < 0]
    if not early:
        return
    nodes = sum(step.nodes for step in early)
    fact = f"{counted(nodes, 'node')} {plural(nodes, 'is', 'are')} due before {format_month(0, start)}"
    if cost := sum(step.purchase_cost or 0.0 for step in early):
        yield Essential(f"{fact}, for {format_money(cost, plan.purchase_currency)} of the total.")
    else:
        yield f"{fact}."  # The table has them too.
