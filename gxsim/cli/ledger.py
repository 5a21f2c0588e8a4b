"""``gxsim ledger``: the channels of a scenario, transaction by transaction."""

from __future__ import annotations

from typing import Annotated

import typer

from gxsim.cli.output import Format, MoreFiles, Output, Runs, ScenarioName, Shapes, Strict, Variables, Verbose


def ledger(
    scenario: ScenarioName = "",
    filename: MoreFiles = None,
    rate: Annotated[
        list[float] | None,
        typer.Option("--rate", min=0.001, help="Try this rate of commands instead of a search; may be repeated."),
    ] = None,
    resubmission: Annotated[
        str, typer.Option("--resubmission", help="What clients send again: lost, envelope or anew; as the model says.")
    ] = "",
    broadcast: Annotated[
        str, typer.Option("--broadcast", help="Streams to orderers: gateway or persistent; as the model says.")
    ] = "",
    seed: Annotated[int | None, typer.Option(min=0, help="Seed in place of the scenario's own.")] = None,
    runs: Runs = 1,
    node_shape: Shapes = None,
    set_var: Variables = None,
    strict: Strict = False,
    output: Output = Format.table,
    verbose: Verbose = False,
) -> None:
    """Follow every write of a scenario to its projection: stalls, latencies, peers, clients, saturation by sweep."""
    from gxsim.cli.output import case_from, show_grids
    from gxsim.cli.progress import progress_of
    from gxsim.dependencies.graph import CHANNEL
    from gxsim.model.notes import ABOUT_SERVICES
    from gxsim.report.document import tables_document
    from gxsim.report.ledger import ledger_grids, saturation
    from gxsim.report.paths_opening import opening_lines
    from gxsim.report.ranges import request_range_grids
    from gxsim.study.ledger import ledger as follow

    case = case_from(scenario, filename, node_shape, set_var, strict=strict)
    with progress_of(case.scenario.name, 1.0) as progress:
        answer = follow(
            case,
            rates=rate or (),
            resubmission=resubmission,
            broadcast=broadcast,
            seed=seed,
            runs=runs,
            progress=progress,
        )
    ranges = request_range_grids(answer.ranges, answer.result.seed, runs)
    grids = [*ranges, *ledger_grids(answer.result), saturation(answer.saturation)]
    document = tables_document("LedgerResult", answer.tables.values(), scenario=case.scenario.name)
    started, opening = answer.result.beginning, opening_lines(answer.tables, case.model, CHANNEL)
    show_grids(grids, document, output, started, about=(ABOUT_SERVICES,), opening=opening, verbose=verbose)
