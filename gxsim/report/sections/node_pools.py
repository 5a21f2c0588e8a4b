"""Sentences and detail tables on the nodes that pools add, and on the pods that they refuse."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from gxsim.analysis.fit.placement.refusal_fixes import list_decisive_refusals
from gxsim.loader.nodes.prices import HOURS_PER_MONTH, format_money
from gxsim.model.base.table import AnyTable, Table
from gxsim.model.k8s.names import name_in
from gxsim.model.k8s.node_pool import RefusalCause
from gxsim.report.text.formatting import approximate_range, counted, listed, plural
from gxsim.report.text.grid import Grid, Heading
from gxsim.report.text.table_drawing import draw_table
from gxsim.simulation.reasons.pools import NO_POOL_FITS
from gxsim.simulation.results.node_pools import NEW_NODES, POOL_REFUSALS, NewNodeRow, PoolRefusalRow

MAX_ROWS = 50


def find_pool_tables(tables: Mapping[str, AnyTable]) -> tuple[Table[NewNodeRow] | None, Table[PoolRefusalRow] | None]:
    """Return ``new_nodes`` and ``pool_refusals`` from *tables*, or None twice for a cluster without node pools."""
    return tables.get(NEW_NODES.name), tables.get(POOL_REFUSALS.name)


def describe_pool_response(
    new_nodes: Table[NewNodeRow] | None, refusals: Table[PoolRefusalRow] | None, *, with_price: bool = True
) -> Iterator[str]:
    """Yield a sentence on the first workload that gets no new node, and one on the nodes that are added."""
    if refused := list_decisive_refusals(refusals):
        names = [name_in(entry.workload) for entry in refused if str(entry.why) == str(refused[0].why)]
        # A mismatch is that of one pool, but it is decisive only if all others have one too.
        why = NO_POOL_FITS if refused[0].cause == RefusalCause.MISMATCH else str(refused[0].why)
        yield describe_refusal(listed(names, 2), len(names), why, is_unknown=refused[0].is_unknown)
    if new_nodes:
        yield describe_new_nodes(new_nodes.records(), with_price=with_price)


def describe_refusal(subject: str, count: int, why: str, *, is_unknown: bool = False) -> str:
    """Say *why* the *count* pods or workloads in *subject* get no new node, or why that *is_unknown*."""
    if is_unknown:
        return f"Whether {subject} {plural(count, 'gets', 'get')} a new node is unknown: {why}."
    return f"{subject} {plural(count, 'gets', 'get')} no new node: {why}."


def describe_new_nodes(nodes: Sequence[NewNodeRow], *, with_price: bool = True) -> str:
    """Say which *nodes* are added, how long they take to start, and what they cost."""
    types = Counter(node.instance_type or "node" for node in nodes)
    has_one_type = len(types) == 1 and "node" not in types
    what = f"{len(nodes)} × {next(iter(types))}" if has_one_type else counted(len(nodes), "node")
    pools = list(dict.fromkeys(node.pool for node in nodes))
    where = f"pool {pools[0]}" if len(pools) == 1 else counted(len(pools), "pool")
    added = [node for node in nodes if not node.replaces]
    title = "New nodes" if added else "Replacement nodes"
    price = _describe_price(added) if with_price else ""
    if 0 < len(added) < len(nodes):
        where += f" ({counted(len(nodes) - len(added), 'replacement')})"
    return f"{title}: {what} in {where}, ready in {approximate_range([node.wait_s for node in nodes])}{price}."


def _describe_price(nodes: Sequence[NewNodeRow]) -> str:
    costs = [node.cost_per_month for node in nodes if node.cost_per_month is not None]
    currencies = {node.currency for node in nodes}
    if len(costs) < len(nodes) or len(currencies) != 1:
        return ""
    bound = "at most " if any(node.spot for node in nodes) else ""
    # These nodes answer a peak or a failure, and a run does not show how long they stay.
    return f", for {bound}{format_money(sum(costs) / HOURS_PER_MONTH, currencies.pop())} an hour"


def pool_grids(new_nodes: Table[NewNodeRow] | None, refusals: Table[PoolRefusalRow] | None) -> list[Grid]:
    """Tabulate the first of the *new_nodes* and of the *refusals*."""
    nodes = new_nodes.records() if new_nodes else []
    refused = refusals.records() if refusals else []

    def format_cost(node: NewNodeRow) -> str:
        return format_money(node.cost_per_month and node.cost_per_month / HOURS_PER_MONTH, node.currency)

    grids = [
        draw_table(
            NEW_NODES.build(nodes[:MAX_ROWS]),
            "New nodes",
            "node",
            "pool",
            ("instance_type", lambda node: f"{node.instance_type} (Spot)" if node.spot else node.instance_type),
            "zone",
            (Heading("For"), lambda node: node.replaces or counted(node.pods, "pod")),
            "wait_s",
            (Heading("Cost/hour", numeric=True), format_cost),
            legend=_legend(nodes),
        ),
        draw_table(
            POOL_REFUSALS.build(refused[:MAX_ROWS]),
            "Why pools add no node",
            "workload",
            "pods",
            (Heading("Why", keep_if_constant=True), lambda refusal: str(refusal.why)),
            legend=_legend(refused),
        ),
    ]
    return [grid for grid in grids if grid.rows]


def _legend(rows: Sequence[object]) -> str:
    return f"Showing {MAX_ROWS} of {len(rows):,} rows." if len(rows) > MAX_ROWS else ""
