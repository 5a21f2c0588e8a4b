"""The result tables of ``advise``, and the outcome of trying one change."""

from collections.abc import Sequence
from typing import Any, NamedTuple

from gxsim.analysis.core.edit import Patch
from gxsim.analysis.placement.cost import ADDED, COST, REMOVED, cost_table
from gxsim.model.base.table import Column, TableSchema
from gxsim.model.k8s.node import Node

OUTAGE, HEADROOM, PRICE = "outage", "headroom", "price"
GIVEN_BY = ("gxsim advise",)
GOAL = Column("goal", str, "Goal of the change: outage, headroom or price", "For")
OBJECT = Column(
    "object", str, "The Service, workload or consensus group that benefits; empty for node changes", "Object"
)
GAINS = TableSchema(
    "gains",
    "Changes that help, ranked within each goal. Fixes for outages are simulated together, other changes alone",
    (
        GOAL,
        Column("rank", int, "Rank by benefit within the goal; 1 is the best"),
        OBJECT,
        Column("workload", str, "The workload to change, if any"),
        Column("change", str, "The change"),
        Column("lost", str, "The node or zone whose failure causes the longest outage; empty for other goals"),
        Column("none_s", float, "Downtime in that failure; empty if permanent, and for other goals"),
        Column("none_with_change_s", float, "Downtime with the change"),
        Column(
            "gain_s",
            float,
            "Reduction of the longest downtime in failures of that kind; a permanent outage counts as an hour",
        ),
        Column("also_helps", tuple, "Other Services and workloads whose longest outage gets shorter"),
        Column("callers", int, "Further Services that depend on these"),
        Column("room", int, "Median-sized pods that fit; empty for other goals"),
        Column("room_with_change", int, "Median-sized pods that fit with the change"),
        Column("room_n1", int, "Median-sized pods that fit after the worst node failure"),
        Column("room_n1_with_change", int, "Median-sized pods that fit after the worst node failure, with the change"),
        Column("saved_per_month", float, "Monthly saving on nodes, negative for a cost; empty if unknown"),
        Column("cost_per_month", float, "Monthly cost of the nodes of the new shape, if any"),
        COST["currency"],
        Column("caveat", str, "Preconditions and side effects"),
        Column("command", str, "The gxsim command that simulates the change, without input options"),
        Column("options", str, "The shell-quoted options of that command that apply the change"),
        Column("checked", str, "For fewer nodes or lower requests: the failures and replay that show no new harm"),
    ),
    GIVEN_BY,
)
NO_ADVICE = TableSchema(
    "no_advice",
    "Changes that do harm or do not help, and those that were not tried",
    (
        GOAL,
        OBJECT,
        Column("lost", str, "The node or zone whose failure takes the object down, if any", "Lost"),
        Column("change", str, "The change, if a specific one was tried", "Change"),
        Column("verdict", str, "harms, no gain, unknown, no change applies, or not tried", "Verdict"),
        Column("why", str, "Why it is rejected or was not tried", "Why"),
    ),
    GIVEN_BY,
)
HARMS, NO_GAIN, UNKNOWN, NONE_APPLIES, NOT_TRIED = "harms", "no gain", "unknown", "no change applies", "not tried"
NOT_VERIFIED = "some failures could not be simulated"
TRY_LIMIT_HINT = "raise --tries to include it"


class Recommendation(NamedTuple):
    """A change that helps.

    *row* is its row of ``gains`` without the rank; within a goal, higher *merit* ranks first.
    """

    row: dict[str, Any]
    merit: tuple[float, ...]
    patches: Sequence[Patch] = ()


class NoAdvice(NamedTuple):
    """A change that was rejected or not tried, as a row of ``no_advice``."""

    goal: str
    verdict: str
    why: str
    object: str = ""
    change: str = ""
    lost: str = ""


Trial = Recommendation | NoAdvice


def build_recommendation(
    goal: str, merit: tuple[float, ...], patches: Sequence[Patch] = (), **cells: Any
) -> Recommendation:
    """Build a Recommendation from the *cells* of its row in ``gains``, with defaults for the other columns.

    *merit* is its sort key among the recommendations for the same *goal*; higher ranks first.
    """
    empty = {column.name: "" if column.type is str else None for column in GAINS.columns}
    return Recommendation({**empty, "goal": goal, "also_helps": (), "saved_per_month": 0.0, **cells}, merit, patches)


def saving_cells(old: Sequence[Node], new: Sequence[Node]) -> dict[str, Any]:
    """Compute the cells ``saved_per_month`` and ``currency`` for replacing the nodes *old* with *new*.

    The saving is None if a removed or added node has no price, or if their currencies differ.
    """
    rows = {row["which"]: row for row in cost_table(old, new).rows()}
    parts = [(sign, rows[which]) for sign, which in ((1, REMOVED), (-1, ADDED)) if rows[which]["nodes"]]
    currencies = {row["currency"] for _, row in parts}
    if len(currencies) > 1 or any(row["cost_per_month"] is None for _, row in parts):
        return {"saved_per_month": None, "currency": ""}
    amount = sum(sign * row["cost_per_month"] for sign, row in parts)
    return {"saved_per_month": round(float(amount), 2), "currency": "".join(currencies)}
