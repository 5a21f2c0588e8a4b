"""``gxsim forecast``: forecast when disks, volumes and nodes fill up."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.common.capacity import PAGE_HELP, show_capacity
from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.edits import Edits
from gxsim.cli.common.output import MoreFiles, ScenarioName
from gxsim.cli.common.output_paths import with_output_folder
from gxsim.cli.common.targets import Suites
from gxsim.cli.common.view import View
from gxsim.util.output_folder import OutputFolder
from gxsim.util.output_record import PLAN_FILES, REPORT_FILES
from gxsim.util.progress import SIMULATE, step
lazy from gxsim.analysis.inputs.gaps.assumed_cluster import lacks_nodes
lazy from gxsim.analysis.inputs.input_date import find_input_date
lazy from gxsim.cli.common.answers import preview_findings
lazy from gxsim.commands.capacity.forecast.dates import parse_start
lazy from gxsim.commands.capacity.forecast.demand import forecast_demand
lazy from gxsim.commands.capacity.forecast.forecast import forecast as run_forecast
lazy from gxsim.commands.capacity.forecast.question import parse_plan_question, split_dated
lazy from gxsim.commands.capacity.forecast.report.demand import demand_forecast_answer
lazy from gxsim.commands.capacity.forecast.report.forecast_plot import write_chart
lazy from gxsim.commands.capacity.forecast.report.screen import forecast_answer
lazy from gxsim.report.common.gaps import explain_gaps


@with_cluster_input(without=["scheduler"])
@with_output_folder(PAGE_HELP, (*REPORT_FILES, *PLAN_FILES))
def forecast(
    scenario: ScenarioName = "",
    filename: MoreFiles = None,
    horizon: Annotated[
        str, typer.Option("--horizon", help="How far to look ahead, such as 90d or 3y, or the last month: 2027-12.")
    ] = "3y",
    start: Annotated[
        str | None,
        typer.Option(
            "--start",
            metavar="DATE",
            help="Report from this day or month, such as 2027-03 (default: the date of the snapshot or usage). Growth "
            "counts from that date, if it is earlier.",
        ),
    ] = None,
    growth: Annotated[
        list[str] | None,
        typer.Option(
            "--growth",
            metavar="RATE",
            help="Plan for more workloads: a rate such as 3%/month, shop=40%/year or monitoring=0, a range such as "
            "2%..3%..5%/month, or a peak such as 50%@2027-11..2027-12 or 2x@2027-11-15..2027-11-30. "
            "Repeatable; the narrowest rate applies.",
        ),
    ] = None,
    load: Annotated[
        list[str] | None,
        typer.Option(
            "--load",
            metavar="RATE",
            help="Plan for more traffic: a rate or range as for --growth, or measured for the rate in the history of "
            "the usage, and peaks such as 3x@2027-11..2027-11. Repeatable, for one scope.",
        ),
    ] = None,
    lead_time: Annotated[
        list[str] | None,
        typer.Option(
            metavar="[POOL=]TIME", help="Date the orders by this time to delivery: 12w or gpu=6mo. Repeatable."
        ),
    ] = None,
    purchase_price: Annotated[
        list[str] | None,
        typer.Option(metavar="[POOL=]PRICE", help="Price of one new node: 9000EUR or gpu=45000EUR. Repeatable."),
    ] = None,
    survive: Annotated[
        list[str] | None,
        typer.Option(metavar="node|node=2|zone", help="Keep capacity for this failure (default: node). Repeatable."),
    ] = None,
    shape: Annotated[
        list[str] | None, typer.Option(help="Node shape to add, as in size (default: each pool's commonest).")
    ] = None,
    suite: Suites = None,
    traffic: Annotated[
        bool,
        typer.Option("--traffic", help="Derive data growth from traffic, where the Model gives bytes per write."),
    ] = False,
    paths: Annotated[int, typer.Option(min=100, help="Number of Monte Carlo samples.")] = 10_000,
    seed: Annotated[int | None, typer.Option(min=0, help="Random seed (default: that of the scenario).")] = None,
    plot: Annotated[
        Path | None, typer.Option("--plot", help="Draw the plan, disk usage or trends to this .svg, .png or .pdf file.")
    ] = None,
    out: OutputFolder | None = None,
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Plan which nodes to buy and what they cost, and find what fills up first.

    Shows what is full first and what to resize. With --growth, plans which nodes to add and which quotas, HPAs and pool
    limits to raise, and when. With prices, it gives the total cost until --horizon.
    With --lead-time and --purchase-price, the plan is a budget with order dates and a total.
    A month dates a launch, a delivery or a retirement: --apply tenant.yaml@2027-07,
    --add-node like=w-01,count=2@2027-05 or --remove-node w-00@2027-06.
    Without nodes, --growth shows the requests by year, and the verdict is UNKNOWN.
    With --load, plans for more traffic on the same workloads, and also raises their replicas, limits and requests.
    With --prometheus, fits trends to storage, memory and load, and shows the earliest limit.

    Exits with 0 even if something fills up.
    """
    first_day = parse_start(start)
    undated, dated = split_dated(inputs.edits.given)
    case = inputs._replace(edits=Edits(undated)).load_scenario(scenario, filename)
    needs_nodes = any((load, plot, suite, inputs.loading.strict))
    if (growth or any(dated.values())) and lacks_nodes(case) and not needs_nodes:
        question = parse_plan_question(
            growth or (),
            changes=dated,
            start=first_day,
            input_date=find_input_date(case) if first_day else None,  # Without nodes, its objects may be years old.
            lead_times=lead_time or (),
            purchase_prices=purchase_price or (),
            survive=survive or (),
            shapes=shape or (),
            variables=inputs.loading.variables,
        )
        assert question is not None
        with step(SIMULATE, "growth"):
            demand = forecast_demand(case.with_seed(seed), question, horizon_days=horizon, namespace=view.namespace)
        show_capacity(demand, demand_forecast_answer(demand), case, out, view)
        return
    with step(SIMULATE, "growth"):
        result = run_forecast(
            case,
            horizon_days=horizon,
            from_traffic=traffic,
            paths=paths,
            seed=seed,
            namespace=view.namespace,
            growth=growth,
            load=load,
            survive=survive or (),
            shapes=shape or (),
            suite=suite,
            start=first_day,
            apply=dated["apply"],
            add_node=dated["add_node"],
            remove_node=dated["remove_node"],
            lead_time=lead_time or (),
            purchase_price=purchase_price or (),
            variables=inputs.loading.variables,
        )
    preview_findings(result, view)
    answer = forecast_answer(result)
    if plot is not None:
        write_chart(result, explain_gaps(answer).verdict_line, plot)
    show_capacity(result, answer, case, out, view)
