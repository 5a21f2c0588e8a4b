"""Tabulate the difference between two placements."""

from dataclasses import replace

from gxsim.analysis.fit.placement.grouping import Grouping, GroupKind
from gxsim.analysis.fit.placement.place import NODE_REQUESTS
from gxsim.analysis.fit.placement.totals import NodeCharges
from gxsim.analysis.fit.placement.totals_change import join_totals
from gxsim.analysis.questions.comparison.moves import MOVES, MoveRow
from gxsim.model.base.table import Table
from gxsim.report.capacity.totals_change import TotalsChange, change_grid, format_change
from gxsim.report.text.grid import Cell, Grid, Heading, Tone
from gxsim.report.text.table_drawing import draw_table
lazy from gxsim.analysis.questions.comparison.placement_diff import Difference


def moves_grids(moves: Table[MoveRow], name: str = MOVES.name) -> list[Grid]:
    """Tabulate *moves*, which come from the table *name*. Empty without any."""
    grid = draw_table(
        moves,
        "Pod moves",
        (Heading("Pod or workload"), lambda move: move.pod or move.workload),
        "pods",
        ("old", lambda move: move.old or "–"),
        ("new", lambda move: Cell(move.new or "–", "bad" if move.new == "Pending" else "")),
    )
    return [replace(grid, name=name)] if grid.rows else []


def totals_by_node_grid(difference: Difference) -> Grid:
    """Tabulate the totals of each node before and after, with the pods that its failure leaves Pending."""
    final, by_node = difference.final_state, Grouping(GroupKind.NODE)
    changes = join_totals(*(NodeCharges(placed).tabulate(by_node) for placed in (final.before, final.after)))
    failures = {row.node_lost: (row.old_pending, row.new_pending) for row in difference.survival.records()}
    removed = final.before.state.node_index.keys() - final.state.node_index.keys()
    change, cells = TotalsChange(changes, by_node, final.when), []
    for node in change.list_groups():
        old, new = failures.get(node.group, (None, None))
        pending = Cell(format_change(old, new), change_tone((old or 0) - (new or 0)))
        cells.append(Cell("removed") if node.group in removed else pending)
    meaning = "not counting pods tied to the node, as by a local volume"
    grid = change_grid(change, None, [(Heading("Pending if down", numeric=True, meaning=meaning), cells)])
    return replace(grid, name=NODE_REQUESTS.name, title="Nodes", legend="")


def change_tone(improvement: float) -> Tone:
    """Return the colour of a value that got better, worse or neither."""
    if not improvement:
        return ""
    return "good" if improvement > 0 else "warn"
