"""Tabulate impacts by object, for ``-v`` and for what a run shows besides its risks. Equal rows are merged."""

from collections.abc import Iterable

from gxsim.analysis.failures.outage.impact import IMPACTS
from gxsim.report.failures.impact_rows import ImpactRow
from gxsim.report.text.grid import Cell, Grid, Heading, Wrapping, row
from gxsim.report.text.short_names import MAX_ROW_NAMES, list_whole_names

MAX_NAMES_WIDTH = 34


def impact_grid(rows: Iterable[ImpactRow]) -> Grid:
    """Tabulate *rows* for the default screen, with the first few names of each."""
    groups = _group_names(rows).items()
    cells = tuple(row(list_whole_names(names, MAX_NAMES_WIDTH, MAX_ROW_NAMES), *words) for words, names in groups)
    return Grid(name=IMPACTS.name, title="Impact", columns=_headings(Wrapping.WORDS), rows=cells)


def impact_details(rows: Iterable[ImpactRow]) -> Grid:
    """Tabulate *rows* with every affected object."""
    cells = tuple(row(", ".join(names), *words) for words, names in _group_names(rows).items())
    return Grid(name=IMPACTS.name, title="Impact in full", columns=_headings(Wrapping.NAMES), rows=cells)


def _group_names(rows: Iterable[ImpactRow]) -> dict[tuple[Cell, str], list[str]]:
    names: dict[tuple[Cell, str], dict[str, None]] = {}
    for item in rows:
        names.setdefault((Cell(item.outcome, item.tone), item.why), {})[item.name] = None
    return {words: list(group) for words, group in names.items()}


def _headings(wrapping: Wrapping) -> tuple[Heading, ...]:
    return tuple(Heading(title, keep_if_constant=True, wrapping=wrapping) for title in ("Affected", "Impact", "Why"))
