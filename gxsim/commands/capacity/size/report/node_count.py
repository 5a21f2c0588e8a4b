"""Say what the nodes of a plan are for."""

from collections import defaultdict

from gxsim.analysis.capacity.sizing.limit import RULE
from gxsim.analysis.capacity.sizing.node_count_table import CountReason
from gxsim.analysis.capacity.sizing.result import Sizing
from gxsim.commands.capacity.size.report.headline import describe_failures
from gxsim.commands.capacity.size.report.size_levels import limit_label
from gxsim.model.base.table import Table
from gxsim.report.capacity.names import join_names
from gxsim.report.text.formatting import counted, listed

PURPOSES = {
    CountReason.REQUESTS: "for requests",
    CountReason.DAEMON_SETS: "for DaemonSets",
    CountReason.PACKING: "for gaps too small for a pod",
    CountReason.CONSTRAINTS: "for placement rules",
    CountReason.LARGE_POD: "for large pods",
    CountReason.KEPT: "in reserve",
}


def describe_node_count(result: Sizing) -> str:
    """Sum up the pools that get nodes: "It takes 18 nodes in all: 13.1 for CPU requests, 0.8 for DaemonSets, ..."."""
    counts = result.sized_node_count
    if not counts or result.state is None:
        return ""
    by_reason = defaultdict[str, float](float)
    for entry in counts.rows():
        by_reason[entry["reason"]] += entry["nodes"]
    purposes, parts, total = _name_purposes(result, counts, by_reason), [], 0.0
    for reason in CountReason:
        amount = round(total + by_reason[reason], 1) - round(total, 1)  # so that the parts add up as printed
        total += by_reason[reason]
        if amount:
            parts.append(f"{round(amount, 1):g} {purposes[reason]}")
    is_whole = round(total) == result.state.node_exists.sum()
    scope = "in all" if is_whole else f"in pool {join_names(counts.columns['pool'], 44)}"
    return f"It takes {counted(round(total), 'node')} {scope}: {listed(parts, len(parts))}."


def _name_purposes(result: Sizing, counts: Table, by_reason: dict[str, float]) -> dict[CountReason, str]:
    """Word each reason, with the resource or the rule that binds."""
    purposes, limit = PURPOSES | {CountReason.FAILURE: f"for {describe_failures(result)}"}, result.limit
    resources = {entry["why"] for entry in counts.rows() if entry["reason"] == CountReason.REQUESTS and entry["nodes"]}
    if len(resources) == 1:
        purposes[CountReason.REQUESTS] = f"for {resources.pop()} requests"
    if limit and limit.kind == RULE:  # A rule may bind only after the failure.
        reason = CountReason.CONSTRAINTS if by_reason[CountReason.CONSTRAINTS] else CountReason.FAILURE
        purposes[reason] += f" ({limit_label(limit)} of {join_names([limit.workload], 36)})"
    return purposes
