"""A run as rich renderables that fit the terminal they are printed on."""

from dataclasses import replace

from rich.console import Group, RenderableType
from rich.padding import Padding
from rich.text import Text

from gxsim.model.notes import ABOUT_ETCD, ABOUT_NODE_LOSS, ABOUT_OUTAGES, ABOUT_SERVERS
from gxsim.report.fitted import FittedGrid, text_line
from gxsim.report.footer import footer, input_lines, one_run
from gxsim.report.grid import Grid
from gxsim.report.incident import incident
from gxsim.report.ranges import of_first_run
from gxsim.report.sections import sections
from gxsim.report.story import headline, verdict, what_goes_wrong
from gxsim.report.words import duration, listed
from gxsim.study.result import Result

SHORT, LONGEST = 18, 1000  # rows of a table
# The incident tells of the first and the headline of a limit that is reached; the others are no news.
FOR_THE_PAGE = ("node_losses", "saturation", "nodes", "headroom")


def story(result: Result, *, full: bool = False) -> RenderableType:
    """What a terminal shows of a run, top to bottom; without *full*, only what a page is not needed for."""
    fitted = [FittedGrid(grid, most_rows=LONGEST if full else SHORT) for grid in story_grids(result, full=full)]
    last = text_line(verdict(result), "bold green" if result.passed else "bold red")
    return Group(_opening(result, full=full), *fitted, _caveats(result, full=full), last)


def story_grids(result: Result, *, full: bool = False) -> list[Grid]:
    """The incident and the sections of a run that have rows; without *full*, only those for which no page is needed."""
    grids = [of_first_run(incident(result, most=LONGEST if full else SHORT), result.runs)]
    grids += [grid if full else _shortened(grid) for grid in sections(result) if full or grid.name not in FOR_THE_PAGE]
    grids.sort(key=lambda grid: grid.name != "ranges")
    return [grid for grid in grids if grid.rows]


def _shortened(grid: Grid) -> Grid:
    """Of expectations only those that fail: the verdict counts the others."""
    if grid.name != "expectations":
        return grid
    return replace(grid, rows=tuple(cells for cells in grid.rows if cells[-1].tone == "bad"))


def _opening(result: Result, *, full: bool) -> RenderableType:
    """The question, what goes wrong, what that meant, and what the input lacks for this answer."""
    scenario = result.case.scenario
    lines = [text_line(scenario.question or scenario.name, "bold")]
    faults = [what_goes_wrong(fault, scenario.clock_s) for fault in scenario.faults]
    wrong = listed(faults, most=4) if faults else "no faults"
    lines.append(text_line(f"{scenario.name}: {wrong}; {duration(scenario.horizon_s)} from {scenario.clock}", "dim"))
    missing = input_lines(result.beginning, about=_about(result), full=full) if result.beginning is not None else ()
    notes = (*missing, *(one_run(result.beginning) if result.beginning is not None else ()))
    return Padding(Group(*lines, Text(""), text_line(headline(result)), *map(text_line, notes)), (0, 0, 1, 0))


def _about(result: Result) -> tuple[str, ...]:
    """Which assumed values the answer rests on."""
    return (
        *ABOUT_OUTAGES,
        ABOUT_ETCD,
        *((ABOUT_NODE_LOSS, ABOUT_SERVERS) if len(result.tables["node_losses"]) else ()),
    )


def _caveats(result: Result, *, full: bool) -> RenderableType:
    """Assumptions in full, then where the pods came from and what is left out."""
    started = result.beginning and replace(result.beginning, one_run=None)  # the opening has said so
    closing = footer(started, about=_about(result), full=full, missing=False) if started is not None else ()
    lines = [text_line(f"• {line}", "dim") for line in (*result.assumptions, *closing)]
    return Group(text_line("Assumptions", "bold underline"), *lines, Text(""))
