"""The result tables of ``advise``, and the outcome of trying one change."""

from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.base.patch import Patch
from gxsim.analysis.placement.cost import ADDED, REMOVED, cost_table
from gxsim.analysis.remediation.fixes import find_copied_node
from gxsim.analysis.remediation.gains import GAINS, GIVEN_BY, GOAL, OBJECT
from gxsim.loader.nodes.cloned_nodes import with_cloned_nodes
from gxsim.model.base.table import Column, TableSchema
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import Node

OUTAGE, DRAIN, OVERLOAD, DISK, HEADROOM, PRICE = "outage", "drain", "overload", "disk", "headroom", "price"
GOALS = OUTAGE, OVERLOAD, DRAIN, DISK, HEADROOM, PRICE  # in the order in which the plan takes them up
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

    *row* is its row of ``gains`` without the rank; within a goal, higher *merit* ranks first. The *changes* make it,
    unless no options do.
    """

    row: dict[str, Any]
    merit: tuple[float, ...]
    patches: Sequence[Patch] = ()
    changes: tuple[Change, ...] = ()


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
    goal: str, merit: tuple[float, ...], patches: Sequence[Patch] = (), changes: Iterable[Change] = (), **cells: Any
) -> Recommendation:
    """Build a Recommendation from the *cells* of its row in ``gains``, with defaults for the other columns.

    *merit* is its sort key among the recommendations for the same *goal*; higher ranks first.
    """
    empty = {column.name: "" if column.type is str else None for column in GAINS.columns}
    row = {**empty, "goal": goal, "also_helps": (), "saved_per_month": 0.0, **cells}
    return Recommendation(row, merit, patches, tuple(changes))


def build_cost_cells(cluster: Cluster, fix: Fix) -> dict[str, Any]:
    """Compute the cost of the nodes that *fix* adds to *cluster*."""
    nodes = {node.name: node for node in cluster.nodes}
    for like in filter(None, map(find_copied_node, fix.changes)):
        cluster = with_cloned_nodes(cluster, [nodes[like]])
    return saving_cells(list(nodes.values()), cluster.nodes)


def saving_cells(old: Sequence[Node], new: Sequence[Node]) -> dict[str, Any]:
    """Compute the cells ``saved_per_month`` and ``currency`` for replacing the nodes *old* with *new*.

    The saving is None if a removed or added node has no price, or if their currencies differ.
    """
    rows = {row.which: row for row in cost_table(old, new).records()}
    parts = [(sign, rows[which]) for sign, which in ((1, REMOVED), (-1, ADDED)) if rows[which].nodes]
    currencies = {row.currency for _, row in parts}
    if len(currencies) > 1 or any(row.cost_per_month is None for _, row in parts):
        return {"saved_per_month": None, "currency": ""}
    amount = sum(sign * (row.cost_per_month or 0.0) for sign, row in parts)
    return {"saved_per_month": round(float(amount), 2), "currency": "".join(currencies)}
