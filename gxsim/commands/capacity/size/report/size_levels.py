"""Compare plans in a table: for each level of resilience, or for each shape alone."""

import math
from dataclasses import replace

from gxsim.analysis.capacity.sizing.limit import LOSS, RESERVE, RESOURCE, SizeLimit, surviving_nodes
from gxsim.analysis.capacity.sizing.result import REMOVED, Sizing
from gxsim.analysis.placement.blocker_labels import constraint_label, resource_label
from gxsim.commands.capacity.size.resilience_table import RESILIENCE, ResilienceRow
from gxsim.commands.capacity.size.shape_plans import ShapePlanRow
from gxsim.loader.nodes.prices import format_money
from gxsim.model.base.table import Table
from gxsim.report.capacity.names import join_nodes
from gxsim.report.capacity.prices import format_cost_cell
from gxsim.report.common.scheduler_reasons import short_refusal
from gxsim.report.text.grid import Cell, Grid, Heading, headings, keep_constant_columns, row
from gxsim.report.text.table_drawing import DrawnColumn, draw_table
from gxsim.util.units import counted

FAILURES = {"none": "no failure", "node": "1 node down", "node=2": "2 nodes down", "zone": "1 zone down"}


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
