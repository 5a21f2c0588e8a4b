"""Report the outcomes that depend on the order in which pods reach the scheduler."""

from collections.abc import Iterator

from gxsim.analysis.outage.races import POD_OUTCOMES, SERVICE_OUTCOMES, Outcome, race_objects
from gxsim.model.base.table import Table
from gxsim.report.capacity.names import join_names
from gxsim.report.common.answer import Essential
from gxsim.report.text.formatting import counted
from gxsim.report.text.grid import Grid, Heading, row

ORDER_MATTERS = "The outcome depends on the order in which pods are scheduled."


def race_clause(races: Table) -> str:
    """Return the end of a headline, such as "may take down shop/web", or "" if no Service is at risk."""
    services = race_objects(races, Outcome.GOES_DOWN)
    if len(services) > 1:
        return f"may take down {counted(len(services), 'Service')}"
    return f"may take down {join_names(services, 32)}" if services else ""


def race_facts(races: Table, *, is_worst_shown: bool = True) -> Iterator[str]:
    """Yield a sentence that explains the shares of orders, and one on what goes down only in other orders."""
    outages = [race for race in races.rows() if race["outcome"] in SERVICE_OUTCOMES]
    if is_worst_shown and set(races.columns["outcome"]) - {Outcome.DRAINED}:  # that row only tells which node blocks
        yield Essential(f"{ORDER_MATTERS} This is the worst of {max(races.columns['runs'])} simulated orders.")
        outages = [race for race in outages if not race["value"]]
    if not outages:
        return
    first, names = outages[0], list(dict.fromkeys(race["object"] for race in outages))
    if names[1:]:
        yield Essential(f"In other scheduling orders, {join_names(names, 56)} can go down or stay down.")
    else:
        yield Essential(
            f"In {first['runs_affected']} of {first['runs']} scheduling orders, {names[0]} {first['outcome']}."
        )


def race_caveats(races: Table) -> Iterator[str]:
    """Yield a sentence if the number of Pending pods differs between runs."""
    if workloads := race_objects(races, *POD_OUTCOMES):
        yield f"Which pods stay Pending depends on scheduling order ({counted(len(workloads), 'workload')})."


def race_grids(races: Table) -> Iterator[Grid]:
    """Yield the table of all outcomes that differ between runs, if there are any."""
    if not len(races):
        return
    rows = []
    for race in races.rows():
        counts_pods = race["outcome"] in POD_OUTCOMES
        outcome = f"{race['min']} to {race['max']} {race['outcome']}" if counts_pods else race["outcome"]
        rows.append(row(race["object"], outcome, f"{race['runs_affected']} of {race['runs']}"))
    columns = (Heading("Object"), Heading("Outcome"), Heading("Runs affected"))
    yield Grid(name=races.name, title="Depends on scheduling order", columns=columns, rows=tuple(rows))
