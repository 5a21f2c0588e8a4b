"""Report the outcomes that depend on the order in which pods reach the scheduler."""

from collections.abc import Iterator

from gxsim.analysis.failures.outage.races import POD_OUTCOMES, SERVICE_OUTCOMES, Outcome, RaceRow, race_objects
from gxsim.model.base.table import Table
from gxsim.report.capacity.names import join_names
from gxsim.report.common.answer import Essential
from gxsim.report.text.formatting import counted
from gxsim.report.text.grid import Grid, Heading
from gxsim.report.text.table_drawing import draw_table

ORDER_MATTERS = "The outcome depends on the order in which pods are scheduled."


def race_clause(races: Table[RaceRow]) -> str:
    """Return the end of a headline, such as "may take down shop/web", or "" if no Service is at risk."""
    services = race_objects(races, Outcome.GOES_DOWN)
    if len(services) > 1:
        return f"may take down {counted(len(services), 'Service')}"
    return f"may take down {join_names(services, 32)}" if services else ""


def race_facts(races: Table[RaceRow], *, is_worst_shown: bool = True) -> Iterator[str]:
    """Yield a sentence that explains the shares of orders, and one on what goes down only in other orders."""
    rows = races.records()
    outages = [race for race in rows if race.outcome in SERVICE_OUTCOMES]
    if is_worst_shown and {race.outcome for race in rows} - {Outcome.DRAINED}:  # that row only tells which node blocks
        yield Essential(f"{ORDER_MATTERS} This is the worst of {max(race.runs for race in rows)} simulated orders.")
        outages = [race for race in outages if not race.value]
    if not outages:
        return
    first, names = outages[0], list(dict.fromkeys(race.object for race in outages))
    if names[1:]:
        yield Essential(f"In other scheduling orders, {join_names(names, 56)} can go down or stay down.")
    else:
        yield Essential(f"In {first.runs_affected} of {first.runs} scheduling orders, {names[0]} {first.outcome}.")


def race_caveats(races: Table[RaceRow]) -> Iterator[str]:
    """Yield a sentence if the number of Pending pods differs between runs."""
    if workloads := race_objects(races, *POD_OUTCOMES):
        yield f"Which pods stay Pending depends on scheduling order ({counted(len(workloads), 'workload')})."


def race_grids(races: Table[RaceRow]) -> Iterator[Grid]:
    """Yield the table of all outcomes that differ between runs, if there are any."""
    if len(races):
        yield draw_table(
            races,
            "Depends on scheduling order",
            (Heading("Object"), lambda race: race.object),
            (Heading("Outcome"), _describe_outcome),
            (Heading("Runs affected"), lambda race: f"{race.runs_affected} of {race.runs}"),
        )


def _describe_outcome(race: RaceRow) -> str:
    return f"{race.min} to {race.max} {race.outcome}" if race.outcome in POD_OUTCOMES else str(race.outcome)
