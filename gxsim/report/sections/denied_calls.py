"""The detail table on simulated calls that NetworkPolicies deny."""

from gxsim.model.base.table import Table
from gxsim.report.text.formatting import duration
from gxsim.report.text.grid import Grid, headings, row
from gxsim.traffic.results.denied_calls import DENIED_CALLS


def denied_calls_grid(table: Table) -> Grid:
    """Tabulate each denied call once, however many paths make it."""
    rows = dict.fromkeys(
        row(
            call["caller"],
            f"DNS, for {call['called']}" if call["lookup"] else call["called"],
            call["port"],
            duration(call["from_s"]),
            duration(call["to_s"]),
            call["why"],
            call["source"],
        )
        for call in table.rows()
    )
    return Grid(
        name=DENIED_CALLS.name,
        title="Calls denied by NetworkPolicies",
        legend="Packets are dropped, even on open connections, so callers time out.",
        columns=headings(DENIED_CALLS, "caller", "called", "port", "from_s", "to_s", "why", "source"),
        rows=tuple(rows),
    )
