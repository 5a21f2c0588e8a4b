"""Declare the table ``idle``. It is apart from its search, which reports and forecasts need not import."""

from enum import StrEnum
from typing import Annotated

from gxsim.analysis.placement.cost import Currency
from gxsim.model.base.table import Row, TableSchema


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
