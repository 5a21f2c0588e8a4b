"""The detail table on the decisions of HPAs."""

from collections.abc import Mapping
from typing import Any

from gxsim.kube.state.autoscaling import MAX_REPLICAS
from gxsim.model.base.table import Table
from gxsim.report.text.formatting import time_of_day
from gxsim.report.text.grid import Cell, Grid, Heading, heading, headings, row
from gxsim.simulation.results.scalings import SCALINGS

MAX_ROWS = 50  # an HPA that flaps has thousands


def scalings_grid(table: Table | None, start_s: float) -> Grid:
    """Tabulate the first scaling events. *start_s* is the time of day at which the run starts."""
    scalings = [] if table is None else list(table.rows())
    rows = tuple(
        row(
            time_of_day(scaling["time_s"], start_s),
            scaling["autoscaler"],
            f"{scaling['replicas_before']} → {scaling['replicas']}",
            _metric(scaling),
            "–" if scaling["recommended"] is None else str(scaling["recommended"]),
            _limits(scaling),
        )
        for scaling in scalings[:MAX_ROWS]
    )
    columns = (
        *headings(SCALINGS, "time_s", "autoscaler", "replicas"),
        Heading("Metric"),
        heading(SCALINGS["recommended"]),
        heading(SCALINGS["limited_by"]),
    )
    legend = f"Showing {MAX_ROWS} of {len(scalings):,} events." if len(scalings) > MAX_ROWS else ""
    return Grid(name=SCALINGS.name, title="HPA scaling", legend=legend, columns=columns, rows=rows)


def _metric(scaling: Mapping[str, Any]) -> str:
    if scaling["value"] is None:
        return str(scaling["metric"] or scaling["reason"])
    unit = scaling["unit"]
    return f"{scaling['metric']} {round(scaling['value'], 1):g}{unit}, target {scaling['target']:g}{unit}"


def _limits(scaling: Mapping[str, Any]) -> Cell:
    limits = [scaling["limited_by"], f"{scaling['pending']} Pending" if scaling["pending"] else ""]
    is_stopped = scaling["limited_by"] == MAX_REPLICAS or scaling["pending"]
    return Cell(", ".join(filter(None, limits)) or "–", "bad" if is_stopped else "")
