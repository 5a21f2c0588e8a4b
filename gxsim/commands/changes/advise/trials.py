"""The result tables of ``advise``, and the outcome of trying one change."""

from collections.abc import Sequence
from typing import Annotated, Any, NamedTuple

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.base.patch import Patch
from gxsim.analysis.placement.cost import ADDED, REMOVED, cost_table
from gxsim.analysis.remediation.fixes import find_copied_node
from gxsim.analysis.remediation.gains import GIVEN_BY, Beneficiary, GainGoal, GainRow
from gxsim.loader.nodes.cloned_nodes import with_cloned_nodes
from gxsim.model.base.table import Row, TableSchema
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import Node

OUTAGE, DRAIN, OVERLOAD, DISK, HEADROOM, PRICE = "outage", "drain", "overload", "disk", "headroom", "price"
GOALS = OUTAGE, OVERLOAD, DRAIN, DISK, HEADROOM, PRICE  # in the order in which the plan takes them up


class NoAdvice(Row, frozen=True):
    """Changes that do harm or do not help, and those that were not tried."""

    goal: GainGoal
    object: Beneficiary = ""
    lost: Annotated[str, "The node or zone whose failure takes the object down, if any", "Lost"] = ""
    change: Annotated[str, "The change, if a specific one was tried", "Change"] = ""
    verdict: Annotated[str, "harms, no gain, unknown, no change applies, or not tried", "Verdict"] = ""
    why: Annotated[str, "Why it is rejected or was not tried", "Why"] = ""


NO_ADVICE = TableSchema.of(NoAdvice, "no_advice", given_by=GIVEN_BY)
HARMS, NO_GAIN, UNKNOWN, NONE_APPLIES, NOT_TRIED = "harms", "no gain", "unknown", "no change applies", "not tried"
NOT_VERIFIED = "some failures could not be simulated"
TRY_LIMIT_HINT = "raise --tries to include it"


class Recommendation(NamedTuple):
    """A change that helps.

    *row* is its row of ``gains`` without the rank; within a goal, higher *merit* ranks first. The *changes* make it,
    unless no options do.
    """

    row: GainRow
    merit: tuple[float, ...]
    patches: Sequence[Patch] = ()
    changes: tuple[Change, ...] = ()


Trial = Recommendation | NoAdvice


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
