"""The detail table on simulated calls that NetworkPolicies deny."""

from dataclasses import replace

from gxsim.model.base.table import Table
from gxsim.report.text.grid import Grid
from gxsim.report.text.table_drawing import draw_table
from gxsim.traffic.results.denied_calls import DeniedCallRow


def denied_calls_grid(table: Table[DeniedCallRow]) -> Grid:
    """Tabulate each denied call once, however many paths make it."""
    grid = draw_table(
        table,
        "Calls denied by NetworkPolicies",
        "caller",
        ("called", lambda call: f"DNS, for {call.called}" if call.lookup else call.called),
        *("port", "from_s", "to_s", "why", "source"),
        legend="Packets are dropped, even on open connections, so callers time out.",
    )
    return replace(grid, rows=tuple(dict.fromkeys(grid.rows)))
