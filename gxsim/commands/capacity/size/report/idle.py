"""Say why idle capacity stays, and why an autoscaler keeps a node that can go."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import islice
from typing import Any, NamedTuple

from gxsim.analysis.capacity.sizing.idle_table import IDLE_PARTS, IdlePart
from gxsim.analysis.capacity.sizing.result import Sizing
from gxsim.model.base.table import Table
from gxsim.report.capacity.names import join_names, join_nodes
from gxsim.report.capacity.scale_down import AUTOSCALER_NAMES
from gxsim.report.text.formatting import listed
from gxsim.report.text.grid import Grid, Heading, row

Row = Mapping[str, Any]
PART_NAMES = {
    IdlePart.REMOVABLE: "removable now",
    IdlePart.WITHHELD: "kept for now",
    IdlePart.FAILOVER: "needed if a {failure} fails",
    IdlePart.PINNED: "on nodes that cannot be drained safely",
    IdlePart.STRANDED: "too scattered to free a node",
}
MAX_POOLS = 3  # in a cell


class IdleUnit(NamedTuple):
    """The ``column`` of the table ``idle`` that can be summed over all pools: their cost, or else their nodes."""

    column: str
    currency: str = ""

    @classmethod
    def of(cls, idle: Table) -> IdleUnit:
        currencies = set(idle.columns["currency"])
        is_priced = None not in idle.columns["cost_per_month"] and len(currencies) == 1
        return cls("cost_per_month", currencies.pop()) if is_priced else cls("node_equivalents")

    @property
    def is_money(self) -> bool:
        return self.column == "cost_per_month"

    def sum(self, parts: Sequence[Row]) -> float:
        return float(sum(part[self.column] for part in parts))

    def format(self, amount: float) -> str:
        return f"{amount:,.0f}" if self.is_money and amount >= 10 else f"{amount:.1f}"


def name_part(part: IdlePart, result: Sizing) -> str:
    return PART_NAMES[part].format(failure="zone" if result.survive.zone else "node")


def group_by_part(idle: Table) -> dict[IdlePart, list[Row]]:
    """Return the rows of *idle* that are not zero, by their part and largest first."""
    column = IdleUnit.of(idle).column
    rows = sorted((entry for entry in idle.rows() if entry["percent"]), key=lambda entry: -entry[column])
    groups = {part: [entry for entry in rows if entry["part"] == part] for part in IdlePart}
    return {part: list(entries) for part, entries in groups.items() if entries}


def idle_grid(result: Sizing, idle: Table) -> Grid:
    """Tabulate each reason for idle capacity, with its size and the pools that have it."""
    unit, rows = IdleUnit.of(idle), []
    has_pools = len(set(idle.columns["pool"])) > 1
    for part, entries in group_by_part(idle).items():
        if not round(unit.sum(entries), 1):
            continue
        pools = [f"{entry['pool']} ({unit.format(entry[unit.column])})" for entry in entries]
        where = listed(pools, MAX_POOLS) if entries[1:] else entries[0]["pool"]
        why = f": {entries[0]['why']}" if part is IdlePart.WITHHELD else ""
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


def describe_kept_nodes(kept: Table) -> Iterator[str]:
    """Yield why an autoscaler keeps the first of the nodes in *kept*."""
    for node in islice(kept.rows(), 1):
        workloads = f" ({join_names(node['workloads'].split(', '), 36)})" if node["workloads"] else ""
        subject = AUTOSCALER_NAMES.get(node["autoscaler"], node["autoscaler"])
        yield f"{subject} will not remove {join_nodes([node['node']], 30)} for you: {node['why']}{workloads}."
