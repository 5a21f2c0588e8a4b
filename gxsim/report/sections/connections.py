"""The detail table on open connections to databases."""

from gxsim.model.base.table import Table
from gxsim.report.text.formatting import duration
from gxsim.report.text.grid import Cell, Grid
from gxsim.report.text.table_drawing import draw_table
from gxsim.traffic.results.connections import ConnectionPoolRow


def connections_grid(table: Table[ConnectionPoolRow]) -> Grid:
    """Compare the connections that callers keep open with the limit of each database."""
    return draw_table(
        table,
        "Database connections",
        "step",
        "callers",
        "at_start",
        ("most", lambda pools: Cell(str(pools.most), "" if pools.refused_from_s is None else "bad")),
        ("accepted", lambda pools: f"{pools.accepted} (default)" if pools.by_default else str(pools.accepted)),
        ("refused_from_s", lambda pools: duration(pools.refused_from_s)),
        legend="Idle connections count towards the limit.",
    )
