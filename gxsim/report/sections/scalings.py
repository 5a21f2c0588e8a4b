"""The detail table on the decisions of HPAs."""

from gxsim.kube.state.autoscaling import MAX_REPLICAS
from gxsim.model.base.table import Table
from gxsim.report.text.formatting import time_of_day
from gxsim.report.text.grid import Cell, Grid
from gxsim.report.text.table_drawing import draw_table
from gxsim.simulation.results.scalings import SCALINGS, ScalingRow

MAX_ROWS = 50  # an HPA that flaps has thousands


def scalings_grid(table: Table[ScalingRow] | None, start_s: float) -> Grid:
    """Tabulate the first scaling events. *start_s* is the time of day at which the run starts."""
    scalings = table.records() if table else []
    return draw_table(
        SCALINGS.build(scalings[:MAX_ROWS]),
        "HPA scaling",
        ("time_s", lambda scaling: time_of_day(scaling.time_s, start_s)),
        "autoscaler",
        ("replicas", lambda scaling: f"{scaling.replicas_before} → {scaling.replicas}"),
        ("metric", _metric),
        "recommended",
        ("limited_by", _limits),
        legend=f"Showing {MAX_ROWS} of {len(scalings):,} events." if len(scalings) > MAX_ROWS else "",
    )


def _metric(scaling: ScalingRow) -> str:
    if scaling.value is None:
        return scaling.metric or scaling.reason
    unit = scaling.unit
    return f"{scaling.metric} {round(scaling.value, 1):g}{unit}, target {scaling.target:g}{unit}"


def _limits(scaling: ScalingRow) -> Cell:
    limits = [scaling.limited_by, f"{scaling.pending} Pending" if scaling.pending else ""]
    is_stopped = scaling.limited_by == MAX_REPLICAS or scaling.pending
    return Cell(", ".join(filter(None, limits)) or "–", "bad" if is_stopped else "")
