"""Declare the table ``idle``. It is apart from its search, which reports and forecasts need not import."""

from enum import StrEnum

from gxsim.model.base.table import Column, TableSchema


class IdlePart(StrEnum):
    """A reason for idle capacity, in the order in which they are found."""

    REMOVABLE = "removable"
    WITHHELD = "withheld"
    FAILOVER = "failover"
    PINNED = "pinned"
    STRANDED = "stranded"


IDLE_PARTS = TableSchema(
    "idle",
    "Why the idle capacity of each pool stays. The parts add up to its idle cost in totals, or to a larger saving",
    (
        Column("pool", str, "Name of the pool", "Pool"),
        Column(
            "part",
            str,
            "removable: the verified saving; withheld: nodes that may go after a fix; failover: nodes kept for a "
            "failure; pinned: on nodes that cannot go; stranded: too scattered to free a node",
            "Part",
        ),
        Column("nodes", int, "The nodes that it concerns; empty: it is spread over the nodes"),
        Column("percent", float, "Its share of the pool's cost, or of its nodes if a price is unknown"),
        Column("node_equivalents", float, "That share times the number of nodes in the pool"),
        Column("cost_per_month", float, "What it costs; empty: unknown"),
        Column("currency", str, "Currency of the cost; empty: the prices name none"),
        Column("why", str, "The reason in words; empty: the part is zero", "Why"),
    ),
    given_by=("gxsim size",),
)
