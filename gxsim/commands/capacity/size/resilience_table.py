"""Build the ``resilience`` table, which gives the cost of surviving each kind of failure."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

import numpy as np
from msgspec import structs

from gxsim.analysis.base.change import Change
from gxsim.analysis.capacity.sizing.limit import surviving_nodes
from gxsim.analysis.capacity.sizing.mix_table import MixRow, ResilienceRow
from gxsim.analysis.capacity.sizing.problem import NO_ZONE, SizingProblem
from gxsim.analysis.capacity.sizing.result import REMOVED, SCHEDULED, Sizing
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.loader.nodes.prices import checked_price, format_money, monthly_cost
from gxsim.model.base.table import Table, TableSchema
from gxsim.model.k8s.node import Node
from gxsim.util.units import counted, listed

LEVELS = {
    "none": FailureTolerance(),
    "node": FailureTolerance(1),
    "node=2": FailureTolerance(2),
    "zone": FailureTolerance(zone=True),
}
MAX_NAMED_NODES, MAX_NAMED_SHAPES = 6, 3
RESILIENCE = TableSchema.of(ResilienceRow, "resilience", given_by=("gxsim size",))


def format_mix(rows: Sequence[MixRow]) -> str:
    """Format *rows* of the ``mixes`` table, such as ``4 nodes of cpu=16``, followed by any zones."""
    shapes, zones = Counter[str](), Counter[str]()
    for row in rows:
        shapes[row.shape] += row.nodes
        zones[row.zone] += row.nodes
    parts = []
    for shape, count in shapes.most_common():
        parts.append(f"{counted(count, 'node')} {shape if shape.startswith('like ') else f'of {shape}'}")
    text = listed(parts, len(parts))
    zone_counts = [f"{count} in zone {zone}" for zone, count in sorted(zones.items()) if zone]
    return f"{text} ({', '.join(zone_counts)})" if zone_counts else text


def describe_mix(rows: Sequence[MixRow]) -> str:
    """Name the nodes in *rows* of the ``mixes`` table. Zones that get equally many share one count."""
    zones = Counter[str]()
    for entry in rows:
        zones[entry.zone] += entry.nodes
    if "" in zones or len(set(zones.values())) != 1:
        return format_mix(rows)
    nodes, (first, *others) = format_mix([structs.replace(entry, zone="") for entry in rows]), sorted(zones)
    if not others:
        return f"{nodes} in zone {first}"
    return f"{nodes} ({zones[first]} each in zones {listed(sorted(zones), len(zones))})"


def is_mix_brief(rows: Sequence[MixRow]) -> bool:
    """Return True if a sentence can name all nodes in *rows* of the ``mixes`` table. Otherwise a table does."""
    if all(entry.plan == REMOVED for entry in rows):
        return len(rows) <= MAX_NAMED_NODES
    shapes, zones = {entry.shape for entry in rows}, {entry.zone for entry in rows}
    return len(shapes) == 1 or (len(zones) == 1 and len(shapes) <= MAX_NAMED_SHAPES)


def describe_priced_mix(rows: Sequence[MixRow]) -> str:
    """Name the nodes in *rows* of the ``mixes`` table, with their cost if it is known."""
    cost = format_monthly_cost(rows)
    return f"{describe_mix(rows)} for {cost}" if cost else describe_mix(rows)


def list_new_nodes(rows: Sequence[MixRow]) -> tuple[Change, ...]:
    """Return the options that add the nodes in *rows* of the ``mixes`` table."""
    return tuple(Change("add_node", entry.option.removeprefix("--add-node ")) for entry in rows)


def total_monthly_cost(rows: Sequence[MixRow]) -> float | None:
    """Return the monthly cost of *rows* of the ``mixes`` table, or None if a price is missing or currencies differ."""
    if any(row.cost_per_month is None for row in rows) or len({row.currency for row in rows}) > 1:
        return None
    return float(sum(row.cost_per_month or 0.0 for row in rows))


def format_monthly_cost(rows: Sequence[MixRow]) -> str:
    """Format the total cost of *rows* as "PRICE a month", or return "" if it is unknown or there are none."""
    cost = total_monthly_cost(rows) if rows else None
    return "" if cost is None else f"{format_money(cost, rows[0].currency)} a month"


def _build_resilience_row(
    survive: str,
    nodes: Sequence[Node],
    *,
    added: Sequence[MixRow],
    removed: Sequence[MixRow],
    proven: bool | None = None,
    limited_by: str = "",
) -> ResilienceRow:
    """Build the row for the failure *survive*, which the cluster survives with *nodes*.

    *added* and *removed* are rows of the ``mixes`` table.
    """
    prices, sign, changed = [*map(checked_price, nodes)], -1 if removed else 1, added or removed
    total, change = monthly_cost(prices), total_monthly_cost(changed)
    currencies = [row.currency for row in changed if change is not None]
    currencies += [price.currency for price in prices if price and total is not None]
    return ResilienceRow(
        survive=survive,
        nodes=len(nodes),
        cost_per_month=None if total is None or len(set(currencies)) > 1 else round(total, 4),
        nodes_added=sign * sum(row.nodes for row in changed),
        cost_added_per_month=None if change is None else round(sign * change, 4),
        currency=next(iter(currencies), ""),
        mix=format_mix(added) if added else ", ".join(row.shape for row in removed),
        proven=proven,
        limited_by=limited_by,
    )


def add_resilience_table(answer: Sizing, problem: SizingProblem) -> Sizing:
    """Add the ``resilience`` table and its notes to *answer*. Ctrl-C keeps the rows computed so far."""
    levels, rows, is_interrupted = dict[str, Sizing](), list[ResilienceRow](), False
    for name, tolerance in LEVELS.items():
        try:
            level = None if is_interrupted else problem.solve(tolerance)
        except KeyboardInterrupt:
            level, is_interrupted = None, True
        if level is None:
            rows.append(ResilienceRow(name, why_not="the search was stopped" if is_interrupted else NO_ZONE))
        else:
            levels[name], is_interrupted = replace(level, is_loss_asked=any(tolerance)), level.is_interrupted
            rows.append(_level_row(name, level))
    notes = dict.fromkeys(note for level in levels.values() for note in level.notes if note not in answer.notes)
    return replace(
        answer,
        beginning=answer.beginning.with_notes([note for note in notes if note.first]),
        price_dates=tuple(sorted({date for sizing in (answer, *levels.values()) for date in sizing.price_dates})),
        is_interrupted=is_interrupted,
        resilience=RESILIENCE.build(rows),
        levels=levels,
    )


def keep_all_nodes(resilience: Table[ResilienceRow], nodes: Sequence[Node]) -> Table[ResilienceRow]:
    """Return the table *resilience* with today's *nodes* in each row that removes some of them."""
    rows = []
    for row in resilience.records():
        if (row.nodes_added or 0) < 0:
            rows.append(_build_resilience_row(row.survive, nodes, added=(), removed=()))
        else:
            rows.append(row)
    return RESILIENCE.build(rows)


def _level_row(name: str, level: Sizing) -> ResilienceRow:
    """Build the ``resilience`` row for the failure *name* from *level*, the nodes found to survive it."""
    state, limit = level.state, level.limit
    if state is None:
        return ResilienceRow(name, why_not=explain_no_plan(level))
    return _build_resilience_row(
        name,
        [state.nodes[node] for node in np.flatnonzero(state.node_exists).tolist()],
        added=level.records_of(SCHEDULED),
        removed=level.records_of(REMOVED),
        proven=None if level.lacks_n_minus_1 else level.is_proven,
        limited_by=(limit.name or limit.kind) if limit else "",
    )


def explain_no_plan(sizing: Sizing) -> str:
    """Say why *sizing* has no set of nodes that is enough."""
    if sizing.pool_limits:
        return f"it exceeds the limit of node pool {sizing.pool_limits.records()[0].pool}"
    return _describe_shortage(sizing.shortage) if sizing.shortage else "DaemonSet pods leave no capacity on any node"


def _describe_shortage(shortage: PendingPods) -> str:
    """Describe which workload has Pending pods and why, and after which failure if there is one."""
    has_nodes = surviving_nodes(shortage.state).any()
    why = f"{shortage.workload}: {shortage.reason or ''}" if has_nodes else "no node is left"
    return f"without {shortage.lost}, {why}" if shortage.lost else why
