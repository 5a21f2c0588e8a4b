"""Tabulate the difference between two placements."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from gxsim.analysis.comparison.moves import MOVES
from gxsim.analysis.placement.grouping import Grouping, GroupKind
from gxsim.analysis.placement.place import NODE_REQUESTS
from gxsim.analysis.placement.totals import NodeCharges
from gxsim.analysis.placement.totals_change import join_totals
from gxsim.report.capacity.group_cells import GridColumn
from gxsim.report.capacity.totals_change import TotalsChange, change_grid, format_change
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, headings, row

if TYPE_CHECKING:
    from gxsim.analysis.comparison.placement_diff import Difference

Row = Mapping[str, Any]


def moves_grids(moves: Iterable[Row], name: str = MOVES.name) -> list[Grid]:
    """Tabulate *moves*, which are rows like those of that table and come from the table *name*. Empty without any."""
    rows = tuple(
        row(
            move["pod"] or move["workload"],
            str(move["pods"]),
            move["old"] or "–",
            Cell(move["new"] or "–", "bad" if move["new"] == "Pending" else ""),
        )
        for move in moves
    )
    columns = (Heading("Pod or workload"), *headings(MOVES, "pods", "old", "new"))
    return [Grid(name=name, title="Pod moves", columns=columns, rows=rows)] if rows else []


def totals_by_node_grid(difference: Difference) -> Grid:
    """Tabulate the totals of each node before and after, with the pods that its failure leaves Pending."""
    final, by_node = difference.final_state, Grouping(GroupKind.NODE)
    table = join_totals(*(NodeCharges(placed).tabulate(by_node) for placed in (final.before, final.after)))
    failures = {failure["node_lost"]: failure for failure in difference.survival.rows()}

    def list_pending(nodes: Sequence[Row]) -> list[GridColumn]:
        cells = []
        for node in nodes:
            failure = failures.get(node["group"], {})
            old, new = failure.get("old_pending"), failure.get("new_pending")
            is_removed = node["group"] in final.before.state.node_index.keys() - final.state.node_index.keys()
            cells.append(
                Cell("removed") if is_removed else Cell(format_change(old, new), change_tone((old or 0) - (new or 0)))
            )
        meaning = "not counting pods tied to the node, as by a local volume"
        return [(Heading("Pending if down", numeric=True, meaning=meaning), cells)]

    grid = change_grid(TotalsChange(table, by_node, final.when), None, list_pending)
    return replace(grid, name=NODE_REQUESTS.name, title="Nodes", legend="")


def change_tone(improvement: float) -> Tone:
    """Return the colour of a value that got better, worse or neither."""
    if not improvement:
        return ""
    return "good" if improvement > 0 else "warn"
