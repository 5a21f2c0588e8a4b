"""The result tables of ``advise``, and the outcome of trying one change."""

from collections.abc import Sequence
from typing import Annotated, Any, NamedTuple

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.base.patch import Patch
from gxsim.analysis.fit.placement.cost import ADDED, REMOVED, cost_table
from gxsim.analysis.fixes.remediation.fixes import list_copied_nodes
from gxsim.loader.nodes.cloned_nodes import with_cloned_nodes
from gxsim.model.base.table import Joined, Row, TableSchema
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import Node

GIVEN_BY = ("gxsim advise",)
GainGoal = Annotated[str, "Goal of the change: outage, overload, drain, disk, headroom or price", "For"]
Beneficiary = Annotated[
    str, "The Service, workload, consensus group or disk that benefits; empty for node changes", "Object"
]
OUTAGE, DRAIN, OVERLOAD, DISK, HEADROOM, PRICE = "outage", "drain", "overload", "disk", "headroom", "price"
GOALS = OUTAGE, OVERLOAD, DRAIN, DISK, HEADROOM, PRICE  # in the order in which the plan takes them up


class GainRow(Row, frozen=True):
    """Changes that help, ranked within each goal. Apart from the lesser savings on nodes, they form one plan."""

    goal: GainGoal
    rank: Annotated[int | None, "Rank by benefit within the goal; 1 is the best"] = None
    object: Beneficiary = ""
    workload: Annotated[str, "The workload to change, if any"] = ""
    change: Annotated[str, "The change"] = ""
    lost: Annotated[str, "The node or zone whose failure causes the longest outage; empty for other goals"] = ""
    none_s: Annotated[float | None, "Downtime in that failure; inf if permanent; empty for other goals"] = None
    none_with_change_s: Annotated[float | None, "Downtime with the change"] = None
    gain_s: Annotated[
        float | None, "Reduction of the longest downtime in failures of that kind; a permanent outage counts as an hour"
    ] = None
    also_helps: Annotated[tuple, "Other Services and workloads whose longest outage gets shorter"] = ()
    callers: Annotated[int | None, "Further Services that depend on these"] = None
    room: Annotated[int | None, "Median-sized pods that fit; empty for other goals"] = None
    room_with_change: Annotated[int | None, "Median-sized pods that fit with the change"] = None
    room_n1: Annotated[int | None, "Median-sized pods that fit after the worst node failure"] = None
    room_n1_with_change: Annotated[
        int | None, "Median-sized pods that fit after the worst node failure, with the change"
    ] = None
    saved_per_month: Annotated[float | None, "Monthly saving on nodes, negative for a cost; empty if unknown"] = 0.0
    cost_per_month: Annotated[float | None, "Monthly cost of the nodes of the new shape, if any"] = None
    currency: Annotated[str, "Currency of the cost; empty: the prices name none"] = ""
    caveat: Annotated[Joined, "Preconditions and side effects"] = Joined()
    command: Annotated[str, "The gxsim command that simulates the change, without input options"] = ""
    options: Annotated[
        str, "The shell-quoted options that apply the change, and any earlier steps that it was tried with"
    ] = ""
    checked: Annotated[str, "For fewer nodes or lower requests: the failures and replay that show no new harm"] = ""


GAINS = TableSchema.of(GainRow, "gains", given_by=GIVEN_BY)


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
    for like in list_copied_nodes(fix.changes):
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
