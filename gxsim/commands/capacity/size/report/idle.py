"""Say why idle capacity stays, and why an autoscaler keeps a node that can go."""

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import NamedTuple

from gxsim.analysis.capacity.sizing.idle_table import IDLE_PARTS, IdlePart, IdlePartRow
from gxsim.analysis.capacity.sizing.result import Sizing
from gxsim.analysis.placement.scale_down import ScaleDownRow
from gxsim.model.base.table import Table
from gxsim.report.capacity.names import join_names, join_nodes
from gxsim.report.capacity.scale_down import AUTOSCALER_NAMES
from gxsim.report.text.formatting import listed
from gxsim.report.text.grid import Grid, Heading, row

PART_NAMES = {
    IdlePart.REMOVABLE: "removable now",
    IdlePart.WITHHELD: "kept for now",
    IdlePart.FAILOVER: "needed if a {failure} fails",
    IdlePart.PINNED: "on nodes that cannot be drained safely",
    IdlePart.STRANDED: "too scattered to free a node",
}
MAX_POOLS = 3  # in a cell


class IdleUnit(NamedTuple):
    """The unit in which the table ``idle`` can be summed over all pools: their cost, or else their nodes."""

    is_money: bool
    currency: str = ""

    @classmethod
    def of(cls, idle: Table[IdlePartRow]) -> IdleUnit:
        currencies = {part.currency for part in idle.records()}
        is_priced = all(part.cost_per_month is not None for part in idle.records()) and len(currencies) == 1
        return cls(is_priced, currencies.pop() if is_priced else "")

    def measure(self, part: IdlePartRow) -> float:
        return (part.cost_per_month or 0.0) if self.is_money else part.node_equivalents

    def sum(self, parts: Sequence[IdlePartRow]) -> float:
        return float(sum(map(self.measure, parts)))

    def format(self, amount: float) -> str:
        return f"{amount:,.0f}" if self.is_money and amount >= 10 else f"{amount:.1f}"


def name_part(part: IdlePart, result: Sizing) -> str:
    return PART_NAMES[part].format(failure="zone" if result.survive.zone else "node")


def group_by_part(idle: Table[IdlePartRow]) -> dict[IdlePart, list[IdlePartRow]]:
    """Return the rows of *idle* that are not zero, by their part and largest first."""
    unit = IdleUnit.of(idle)
    rows = sorted((entry for entry in idle.records() if entry.percent), key=lambda entry: -unit.measure(entry))
    groups = {part: [entry for entry in rows if entry.part == part] for part in IdlePart}
    return {part: list(entries) for part, entries in groups.items() if entries}


def idle_grid(result: Sizing, idle: Table[IdlePartRow]) -> Grid:
    """Tabulate each reason for idle capacity, with its size and the pools that have it."""
    unit, rows = IdleUnit.of(idle), []
    has_pools = len({part.pool for part in idle.records()}) > 1
    for part, entries in group_by_part(idle).items():
        if not round(unit.sum(entries), 1):
            continue
        pools = [f"{entry.pool} ({unit.format(unit.measure(entry))})" for entry in entries]
        where = listed(pools, MAX_POOLS) if entries[1:] else entries[0].pool
        why = f": {entries[0].why}" if part is IdlePart.WITHHELD else ""
        rows.append([name_part(part, result) + why, unit.format(unit.sum(entries)), where])
    amount = f"Cost ({unit.currency}/month)" if unit.currency else "Cost per month"
    columns = [
        Heading("Idle capacity with the new requests" if result.requests else "Idle capacity"),
        Heading(amount if unit.is_money else "Size (in nodes)", numeric=True),
        Heading("In which pools"),
    ]
    width = len(columns) if has_pools else len(columns) - 1
    return Grid(
        name=IDLE_PARTS.name,
        title="Idle capacity",
        columns=tuple(columns[:width]),
        rows=tuple(row(*cells[:width]) for cells in rows),
        min_rows=len(rows),
    )


def describe_kept_nodes(kept: Table[ScaleDownRow]) -> Iterator[str]:
    """Yield why an autoscaler keeps the first of the nodes in *kept*."""
    for node in islice(kept.records(), 1):
        workloads = f" ({join_names(node.workloads.items, 36)})" if node.workloads else ""
        subject = AUTOSCALER_NAMES.get(node.autoscaler, node.autoscaler)
        yield f"{subject} will not remove {join_nodes([node.node], 30)} for you: {node.why}{workloads}."
