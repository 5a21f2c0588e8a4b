"""The grid of connections that callers keep open to a database."""

from gxsim.observe.connections import CONNECTIONS
from gxsim.observe.table import Table
from gxsim.report.grid import Cell, Grid, headings, row
from gxsim.units import human_duration


def connections_grid(table: Table) -> Grid:
    """One row per database; where it refuses some connections, what that means for the other tables."""
    rows = tuple(
        row(
            step["step"],
            step["callers"],
            str(step["at_start"]),
            Cell(str(step["most"]), "bad" if step["refused_from_s"] is not None else ""),
            f"{step['accepted']}{' by default' if step['by_default'] else ''}",
            "–" if step["refused_from_s"] is None else human_duration(step["refused_from_s"]),
        )
        for step in table.rows()
    )
    note = "Connections that callers keep open, idle ones included."
    if any(table.columns["refused_for_s"]):
        note += (
            " A database without a free one refuses every client. Where its limit is stated, calls wait for the "
            "connections that their pod got, and fail where it got none."
        )
    columns = headings(CONNECTIONS, "step", "callers", "at_start", "most", "accepted", "refused_from_s")
    return Grid(name="connections", title="Connections to databases", note=note, columns=columns, rows=rows)
