"""The detail table on open connections to databases."""

from gxsim.model.base.table import Table
from gxsim.report.text.formatting import duration
from gxsim.report.text.grid import Cell, Grid, headings, row
from gxsim.traffic.results.connections import CONNECTIONS


def connections_grid(table: Table) -> Grid:
    """Compare the connections that callers keep open with the limit of each database."""
    rows = tuple(
        row(
            database["step"],
            database["callers"],
            str(database["at_start"]),
            Cell(str(database["most"]), "" if database["refused_from_s"] is None else "bad"),
            f"{database['accepted']} (default)" if database["by_default"] else str(database["accepted"]),
            duration(database["refused_from_s"]),
        )
        for database in table.rows()
    )
    columns = headings(CONNECTIONS, "step", "callers", "at_start", "most", "accepted", "refused_from_s")
    legend = "Idle connections count towards the limit."
    return Grid(name="connections", title="Database connections", legend=legend, columns=columns, rows=rows)
