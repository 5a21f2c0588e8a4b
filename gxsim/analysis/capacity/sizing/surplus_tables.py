"""Declare the tables ``node_count`` and ``idle``, apart from their search, which reports need not import."""

from collections.abc import Iterable
from enum import StrEnum
from typing import Annotated

from msgspec import structs

from gxsim.analysis.capacity.large_pods import PreemptionSaving
from gxsim.analysis.fit.placement.cost import Currency
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.util.units import counted, listed


class CountReason(StrEnum):
    """A reason for the nodes of a pool, in the order from the planner's arithmetic to the plan."""

    REQUESTS = "requests"
    DAEMON_SETS = "daemon_sets"
    PACKING = "packing"
    CONSTRAINTS = "constraints"
    FAILURE = "failure"
    LARGE_POD = "large_pod"
    KEPT = "kept"


class NodeCountRow(Row, frozen=True):
    """Why each pool has its nodes in the plan. The rows of a pool add up to them."""

    pool: Annotated[str, "Name of the pool", "Pool"]
    reason: Annotated[
        str,
        "requests: those without DaemonSets, divided by the mean allocatable; daemon_sets: the rise once their "
        "pods are subtracted from each node; packing: gaps and rounding; constraints: affinity, spread, volumes "
        "and pods that cannot move; failure: nodes that drain if nothing may fail; large_pod: what preemption "
        "would save; kept: by a reserve, a new outage or the question",
        "Reason",
    ]
    nodes: Annotated[float, "How many nodes it accounts for", "Nodes"]
    cost_per_month: Annotated[float | None, "That many times the mean cost of a node; empty: unknown", "Cost per month"]
    currency: Currency
    why: Annotated[str, "For requests, the resource that binds; else the details in words, if there are any", "Why"]


NODE_COUNT = TableSchema.of(NodeCountRow, "node_count", given_by=("gxsim size",))


def charge_large_pods(
    counts: Table[NodeCountRow], saving: PreemptionSaving | None, nodes: float
) -> Iterable[NodeCountRow]:
    """Return the rows of *counts*, with the *nodes* of *saving* moved to ``large_pod``.

    They come from ``failure`` and then from ``packing``, in the pool that has most of these.
    """
    rows = {(row.pool, row.reason): row for row in counts.records()}
    if saving is None or not rows:
        return rows.values()
    sources = (CountReason.FAILURE, CountReason.PACKING)
    pool = max((name for name, _ in rows), key=lambda name: sum(rows[name, reason].nodes for reason in sources))
    large = rows[pool, CountReason.LARGE_POD]
    for reason in sources:
        source = rows[pool, reason]
        share = min(1.0, (nodes - large.nodes) / source.nodes) if source.nodes else 0.0
        rows[pool, reason], large = _add_share(source, -share, source), _add_share(large, share, source)
    needed = counted(saving.nodes, "new node")
    why = f"if the pods of {listed(saving.workloads)} may preempt others, the plan takes {needed}"
    rows[pool, CountReason.LARGE_POD] = structs.replace(large, why=why)
    return rows.values()


def _add_share(row: NodeCountRow, share: float, source: NodeCountRow) -> NodeCountRow:
    """Return *row* with a *share* of the nodes and the cost of *source* added."""
    cost = row.cost_per_month
    if cost is not None and source.cost_per_month is not None:
        cost = round(cost + share * source.cost_per_month, 6)
    return structs.replace(row, nodes=round(row.nodes + share * source.nodes, 6), cost_per_month=cost)


class IdlePart(StrEnum):
    """A reason for idle capacity, in the order in which they are found."""

    REMOVABLE = "removable"
    WITHHELD = "withheld"
    FAILOVER = "failover"
    PINNED = "pinned"
    STRANDED = "stranded"


class IdlePartRow(Row, frozen=True):
    """Why the idle capacity of each pool stays. The parts add up to its idle cost in totals, or to a larger saving."""

    pool: Annotated[str, "Name of the pool", "Pool"]
    part: Annotated[
        str,
        "removable: the verified saving; withheld: nodes that may go after a fix; failover: nodes kept for a "
        "failure; pinned: on nodes that cannot go; stranded: too scattered to free a node",
        "Part",
    ]
    nodes: Annotated[int | None, "The nodes that it concerns; empty: it is spread over the nodes"]
    percent: Annotated[float, "Its share of the pool's cost, or of its nodes if a price is unknown"]
    node_equivalents: Annotated[float, "That share times the number of nodes in the pool", "Node equivalents"]
    cost_per_month: Annotated[float | None, "What it costs; empty: unknown"]
    currency: Currency
    why: Annotated[str, "The reason in words; empty: the part is zero", "Why"]


IDLE_PARTS = TableSchema.of(IdlePartRow, "idle", given_by=("gxsim size",))
