"""``gxsim quorum``: what the consensus groups of a scenario survive, and how fast they are."""

from typing import Annotated

import typer

from gxsim.cli.output import MoreFiles, ScenarioName, Shapes, Strict, Variables
from gxsim.cli.view import View, with_view
from gxsim.progress import SIMULATE, step


@with_view()
def quorum(
    scenario: ScenarioName = "",
    filename: MoreFiles = None,
    members: Annotated[bool, typer.Option("--members", help="Also list every subset of the members.")] = False,
    seed: Annotated[int | None, typer.Option(min=0, help="Seed in place of the scenario's own.")] = None,
    node_shape: Shapes = None,
    set_var: Variables = None,
    strict: Strict = False,
    *,
    view: View,
) -> None:
    """Say what each consensus group may lose, how long a failover takes by its timers, and what distance costs a write.

    Groups are those of the scenario's model, as placed when its clock starts; nothing goes wrong yet.
    """
    from gxsim.cli.answers import show_answer
    from gxsim.cli.output import case_from
    from gxsim.report.answer import Answer
    from gxsim.report.document import tables_document
    from gxsim.report.quorum import failover_grid, groups_grid, round_trip_grid, subsets_grid
    from gxsim.study.quorum import quorum as ask

    with step(SIMULATE, "elections"):
        answer = ask(case_from(scenario, filename, node_shape, set_var, strict=strict), seed=seed)
    tables, losses = answer.tables, ("nodes", "members") if members else ("nodes",)
    grids = [groups_grid(tables), *(subsets_grid(tables, losing) for losing in losses)]
    grids += [failover_grid(tables), round_trip_grid(tables)]
    shown = Answer(
        grids=lambda: [grid for grid in grids if grid.rows],
        document=lambda: tables_document("QuorumResult", answer.tables.values(), scenario=answer.case.scenario.name),
        beginning=answer.beginning,
    )
    show_answer(shown, view)
