"""Tabulate and word the levels of resilience, the shapes alone and the idle capacity, for screen and charts."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import islice
from typing import NamedTuple

from gxsim.analysis.capacity.sizing.limit import LOSS, RESERVE, RESOURCE, SizeLimit, surviving_nodes
from gxsim.analysis.capacity.sizing.mix_table import ResilienceRow, ShapePlanRow
from gxsim.analysis.capacity.sizing.result import REMOVED, Sizing
from gxsim.analysis.capacity.sizing.surplus_tables import IDLE_PARTS, IdlePart, IdlePartRow
from gxsim.analysis.fit.placement.blocker_labels import constraint_label, resource_label
from gxsim.analysis.fit.placement.scale_down import ScaleDownRow
from gxsim.commands.capacity.size.resilience_table import RESILIENCE
from gxsim.loader.nodes.prices import format_money
from gxsim.model.base.table import Table
from gxsim.report.capacity.names import join_names, join_nodes
from gxsim.report.capacity.prices import format_cost_cell
from gxsim.report.capacity.scale_down import AUTOSCALER_NAMES
from gxsim.report.common.scheduler_reasons import short_refusal
from gxsim.report.text.formatting import listed
from gxsim.report.text.grid import Cell, Grid, Heading, headings, keep_constant_columns, row
from gxsim.report.text.table_drawing import DrawnColumn, draw_table
from gxsim.util.units import counted

FAILURES = {"none": "no failure", "node": "1 node down", "node=2": "2 nodes down", "zone": "1 zone down"}
PART_NAMES = {
    IdlePart.REMOVABLE: "removable now",
    IdlePart.WITHHELD: "kept for now",
    IdlePart.FAILOVER: "needed if a {failure} fails",
    IdlePart.PINNED: "on nodes that cannot be drained safely",
    IdlePart.STRANDED: "too scattered to free a node",
}
MAX_POOLS = 3  # in a cell


def limit_label(limit: SizeLimit) -> str:
    """Return a label for the constraint that prevents a plan with fewer nodes."""
    if limit.kind == RESOURCE:
        return resource_label(limit.name)
    if limit.kind == RESERVE:
        return f"the reserve {limit.name}"
    if limit.violation:
        return constraint_label(limit.violation)
    return "the need for spare nodes" if limit.kind == LOSS else "control-plane nodes and pinned pods"


def resilience_grid(result: Sizing, resilience: Table[ResilienceRow]) -> Grid:
    """Tabulate the nodes and the cost needed to survive each kind of node or zone failure."""
    rows = []
    for level in resilience.records():
        failure = FAILURES[level.survive]
        if level.nodes is None:
            rows.append(row(failure, "–", "–", "–", Cell(explain_unreachable(result, level), "bad")))
        else:
            cost = format_money(level.cost_per_month, level.currency)
            rows.append(row(failure, str(level.nodes), cost, format_cost_change(level), describe_plan(result, level)))
    columns = headings(RESILIENCE, "survive", "nodes", "cost_per_month", "cost_added_per_month", "mix")
    return Grid(name=RESILIENCE.name, title="Cost of resilience", columns=columns, rows=tuple(rows))


def shape_plans_grid(plans: Table[ShapePlanRow]) -> Grid:
    """Tabulate the nodes and the cost with each shape alone."""
    columns: list[DrawnColumn[ShapePlanRow]] = ["shape", "nodes", ("cost_per_month", format_cost_cell)]
    if any(plan.why_not for plan in plans.records()):
        columns.append(("why_not", lambda plan: plan.why_not or "–"))
    grid = keep_constant_columns(draw_table(plans, "Each shape alone", *columns))
    return replace(grid, columns=(Heading("With only this shape"), *grid.columns[1:]))


def format_cost_change(level: ResilienceRow) -> str:
    if not (change := level.cost_added_per_month):
        return "unknown" if change is None else "none"
    return f"{'+' if change > 0 else '-'}{format_money(abs(change), level.currency)}"


def describe_plan(result: Sizing, level: ResilienceRow) -> str:
    """Say which nodes to add or remove to survive the failure in the row *level*."""
    sizing = result.levels[level.survive]
    if (level.nodes_added or 0) > 0:
        plan = f"add {level.mix}" if result.present else level.mix
    elif result.beginning.has_uncounted_demand:
        plan = "keep the nodes"
    else:
        nodes = [node.shape for node in sizing.records_of(REMOVED)]
        plan = f"remove {join_nodes(nodes, 36)}" if nodes else "keep the nodes"
    if any(sizing.survive) and not sizing.is_loss_asked:
        return f"{plan} (keeps a spare node)"
    pinned = sizing.waiting_pods if sizing.is_loss_asked else []
    return f"{plan} ({counted(len(pinned), 'pod')} cannot move)" if pinned else plan


def explain_unreachable(result: Sizing, level: ResilienceRow) -> str:
    """Say why no set of nodes was found that survives the failure in the row *level*."""
    sizing = result.levels.get(level.survive)
    if sizing is None or (shortage := sizing.shortage) is None:
        return level.why_not
    outcome = "impossible" if math.isinf(sizing.bound) else "no plan found"
    if sizing.no_fit and sizing.no_fit.is_at_max:
        outcome += " within max"
    if not surviving_nodes(shortage.state).any():
        return f"{outcome}: no node is left"
    return f"{outcome}: {short_refusal(shortage.reason or '', all_nodes=not shortage.lost)} for {shortage.workload}"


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
    return {part: entries for part, entries in groups.items() if entries}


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
