"""What really happened in the incident that a scenario replays."""

from gxsim.model.spec.scenario import Scenario
from gxsim.report.text.grid import Grid, Heading, row


def recorded_lines(scenario: Scenario) -> list[str]:
    """Describe the real incident that *scenario* replays, with its source and how the simulation differs."""
    incident = scenario.incident
    if incident is None:
        return []
    source = f" ({incident.source.strip()})" if incident.source else ""
    lines = [f"Recorded: {incident.happened.strip().removesuffix('.')}{source}."]
    if incident.differs:
        lines.append(f"Reality differs: {incident.differs.strip().removesuffix('.')}.")
    return lines


def recorded_grid(scenario: Scenario) -> Grid:
    """Tabulate the description of the real incident that *scenario* replays."""
    rows = tuple(map(row, recorded_lines(scenario)))
    return Grid(name="recorded", title="Recorded incident", columns=(Heading("Record"),), rows=rows)
