"""Report the growing requests of an input without nodes, by year."""

from collections.abc import Iterator, Sequence
from functools import partial

from gxsim.analysis.base.fix_table import Fix, list_fixes, select_fixes
from gxsim.commands.capacity.forecast.demand import DEMAND_MONTHS, DemandForecast, DemandMonthRow
from gxsim.commands.capacity.forecast.fixes.subjects import Subject
from gxsim.commands.capacity.forecast.report.budget import describe_bill, describe_origin
from gxsim.commands.capacity.forecast.report.plan import all_steps_grid
from gxsim.commands.capacity.forecast.report.section import order_blocks
from gxsim.commands.capacity.forecast.report.step_blocks import build_step_blocks
from gxsim.commands.capacity.forecast.wording.steps import describe_failure
from gxsim.commands.capacity.forecast.wording.times import describe_growth
from gxsim.loader.nodes.prices import format_money
from gxsim.model.base.table import Table
from gxsim.report.capacity.demand import describe_requests, qualify_requests
from gxsim.report.common.answer import Answer, Essential
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.document import tables_document
from gxsim.report.text.formatting import listed
from gxsim.report.text.grid import Grid, Heading
from gxsim.report.text.table_drawing import DrawnColumn, draw_table
from gxsim.util.sentences import Code, Option, Sentence, as_sentence, join_sentences
from gxsim.util.units import human_bytes, human_cpu


def demand_forecast_answer(result: DemandForecast) -> Answer:
    """Report the requests by year, and when quotas and HPAs must rise."""
    calendar, fixes = result.calendar, list_fixes(result.fixes)
    first, last = describe_requests(result.requests[0]), describe_requests(result.requests[-1])
    change = f"from {first} to {qualify_requests(result.beginning)}{last}"
    headline = f"{describe_growth(result.timeline)}, requests rise {change} {calendar.by(calendar.end)}."
    if result.plan and result.plan.months:
        headline = join_sentences([headline, as_sentence(describe_bill(result.plan))])
    if not (result.requests[-1]["cpu"] or result.requests[-1]["memory"]):
        headline = f"The pods request {last}, so there is nothing to grow."
    return Answer(
        verdict=result.verdict,
        headline=headline,
        bound=headline if first != last else "",
        table=_years_grid(result),
        blocks=[
            *_build_shape_blocks(result, fixes),
            *order_blocks(build_step_blocks(result.steps, result.timeline, calendar, fixes)),
        ],
        foot=Foot(assumed=[*_range_facts(result), *describe_origin(result.given_start, result.start)])
        + _node_foot(result),
        details=(lambda: [all_steps_grid(result.steps, calendar)]) if result.steps else tuple,
        list_tables=lambda: result.tables,
        document=lambda: tables_document("ForecastResult", result.tables.values()),
        main_table=DEMAND_MONTHS.name,
        beginning=result.beginning,
        reports_baseline=True,
        is_namespace_filtered=not result.plan,
        has_own_rows=True,
        cluster_wide_parts="nodes and cost" if result.plan else "",
    )


def _years_grid(result: DemandForecast) -> Grid:
    table: Table[DemandMonthRow] = result.tables[DEMAND_MONTHS.name]
    number = partial(Heading, numeric=True, keep_if_constant=True)
    columns: list[DrawnColumn[DemandMonthRow]] = [
        (Heading("When"), lambda entry: result.calendar.format_period(entry.month, entry.month)),
        (number("CPU requested"), lambda entry: human_cpu(entry.cpu_milli)),
        (number("Memory requested"), lambda entry: human_bytes(entry.memory_bytes)),
    ]
    if result.plan:
        columns.append((number("Nodes"), lambda entry: str(entry.nodes or "unknown")))
        columns.append((number("Cost a month"), lambda entry: format_money(entry.cost_per_month, entry.currency)))
    months = table.records()
    return draw_table(table, "Requests by year", *columns, rows=[*months[:-1:12], months[-1]])


def _range_facts(result: DemandForecast) -> Iterator[str]:
    if result.range_requests:
        low, high = result.range_requests
        yield Essential(
            f"Within the range of rates, the requests reach {describe_requests(low)} to {describe_requests(high)}."
        )


def _build_shape_blocks(result: DemandForecast, fixes: Sequence[Fix]) -> Iterator[Block]:
    if result.shapes and result.plan is None:
        yield Block(
            title=f"Node shape {listed(result.shapes, 2)}: no number of them runs all pods",
            why="Some pod fits on none of these nodes, so the forecast has no nodes and no cost.",
            fixes=select_fixes(fixes, [Subject.NODE_SHAPE]),
        )


def _node_foot(result: DemandForecast) -> Foot:
    plan = result.plan
    if not result.shapes:
        return Foot(more=[Sentence("For the nodes and cost of a new cluster, add ", Option("--shape", "TYPE"), ".")])
    if plan is None:
        return Foot()
    spare = f", with capacity for {describe_failure(plan.survive)} down" if any(plan.survive) else ""
    assumed = [Essential(f"The nodes are a new cluster of {listed(result.shapes, 2)} without system pods{spare}.")]
    not_checked = []
    if plan.cost_today is None:
        price = Sentence("Add it to ", Option("--shape"), " per hour, as in ", Code("price=0.20USD"), ".")
        not_checked.append(Essential("These nodes have no price. ", price))
    if plan.months < len(result.requests) - 1:
        not_checked.append(Essential(f"The plan for these nodes ends {result.calendar.at(plan.months)}."))
    return Foot(assumed=assumed, not_checked=not_checked)
