"""``gxsim scenarios``: list the scenarios that ship with gxsim."""

from dataclasses import dataclass
from typing import Annotated

from gxsim.analysis.base.result import CommandResult
from gxsim.loader.scenario.kinds import incident_names, scenario_questions
from gxsim.model.base.table import Row, Table, TableSchema


class BundledScenarioRow(Row, frozen=True):
    """Bundled scenarios, and the question that each one answers."""

    scenario: Annotated[str, "Name of the scenario"]
    question: Annotated[str, "The question that it answers"]
    is_incident: Annotated[bool, "Whether it replays a recorded incident; if so, its name begins with the date"]


SCENARIOS = TableSchema.of(BundledScenarioRow, "scenarios", given_by=("gxsim scenarios",))


@dataclass(frozen=True, slots=True, kw_only=True)
class BundledScenarios(CommandResult):
    """The result of ``scenarios``: one row per bundled scenario."""

    scenarios: Table[BundledScenarioRow]


def scenarios() -> BundledScenarios:
    """List the bundled scenarios. Any function of gxsim accepts one of these names as its input.

    Returns
    -------
    BundledScenarios
        Its table ``scenarios`` has each name and the question that the scenario answers.

    Examples
    --------
    >>> "gx/node-loss" in gxsim.scenarios().scenarios.columns["scenario"]
    True
    """
    incidents = incident_names()
    rows = [
        BundledScenarioRow(scenario=name, question=question, is_incident=name in incidents)
        for name, question in scenario_questions().items()
    ]
    return BundledScenarios(scenarios=SCENARIOS.build(sorted(rows, key=lambda row: row.is_incident)))
