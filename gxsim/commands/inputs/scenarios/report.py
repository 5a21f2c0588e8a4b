"""The report of ``gxsim scenarios``."""

from gxsim.commands.inputs.scenarios.bundled import SCENARIOS, BundledScenarios
from gxsim.report.common.answer import Answer, Essential
from gxsim.report.common.block import Foot, NextStep
from gxsim.report.common.document import tables_document
from gxsim.report.text.grid import Grid, Heading, Wrapping, row
from gxsim.util.sentences import Option, Sentence, gxsim_command


def scenarios_answer(result: BundledScenarios) -> Answer:
    """Name all scenarios, with the replays of recorded incidents last. Their questions would fill several screens."""
    scenarios = result.scenarios.records()
    questions = [scenario.scenario for scenario in scenarios if not scenario.is_incident]
    incidents = [scenario.scenario for scenario in scenarios if scenario.is_incident]
    names = Grid(
        name="",
        title="Bundled scenarios",
        columns=(Heading("Kind"), Heading("Scenarios", wrapping=Wrapping.WORDS)),
        rows=(row("question", ", ".join(questions)), row("incident", ", ".join(incidents))),
    )
    details = Grid(
        name=SCENARIOS.name,
        title="The question of each scenario",
        columns=(Heading("Scenario"), Heading("Question")),
        rows=tuple(row(scenario.scenario, scenario.question) for scenario in scenarios),
    )
    clusters = Sentence(
        Option("-f", "gx"), " is the GX cluster as documented, gx/operated as it ran, and gx/improved a redesign."
    )
    return Answer(
        headline=f"{len(scenarios)} scenarios are bundled. The {len(incidents)} with a date replay recorded incidents.",
        table=names,
        foot=Foot(
            more=[Essential("Add ", Option("-v"), " for the question that each one asks."), clusters],
            next_step=NextStep("Simulate one", gxsim_command("run", "gx/node-loss")),
        ),
        details=lambda: [details],
        list_tables=lambda: result.tables,
        document=lambda: tables_document("ScenariosResult", result.tables.values()),
    )
