"""The report of ``gxsim scenarios``."""

from gxsim.commands.inputs.scenarios.bundled import BundledScenarios
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Foot, NextStep
from gxsim.report.common.document import tables_document
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.util.sentences import Option, Sentence, gxsim_command


def scenarios_answer(result: BundledScenarios) -> Answer:
    """List the scenarios, with the replays of recorded incidents last."""
    scenarios = sorted(result.scenarios.rows(), key=lambda scenario: scenario["is_incident"])
    incidents = sum(scenario["is_incident"] for scenario in scenarios)
    table = Grid(
        name="scenarios",
        title="Bundled scenarios",
        columns=(Heading("Scenario"), Heading("Question")),
        rows=tuple(row(scenario["scenario"], scenario["question"]) for scenario in scenarios),
    )
    clusters = Sentence(
        Option("-f", "gx"), " is the GX cluster as documented, gx/operated as it ran, and gx/improved a redesign."
    )
    return Answer(
        headline=f"{len(scenarios)} scenarios are bundled. The {incidents} with a date replay recorded incidents.",
        table=table,
        foot=Foot(more=[clusters], next_step=NextStep("Simulate one", gxsim_command("run", "gx/node-loss"))),
        list_tables=lambda: result.tables,
        document=lambda: tables_document("ScenariosResult", result.tables.values()),
    )
