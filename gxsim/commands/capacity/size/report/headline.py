"""Say in a sentence or two which nodes to add or remove."""

import math
from collections.abc import Iterator, Sequence

from gxsim.analysis.base.fix_table import Fix, Label, select_fixes
from gxsim.analysis.capacity.capacity_fixes import Concern
from gxsim.analysis.capacity.pool_limits import CLUSTER_RESOURCES
from gxsim.analysis.capacity.sizing.limit import RESERVE, surviving_nodes
from gxsim.analysis.capacity.sizing.result import PACKED, REMOVED, SCHEDULED, Rows, Sizing
from gxsim.analysis.placement.cost import summarise_cost
from gxsim.commands.capacity.size.concerns import SizeConcern
from gxsim.commands.capacity.size.report.idle import WithheldNodes
from gxsim.commands.capacity.size.report.orders import order_headline
from gxsim.commands.capacity.size.resilience_table import describe_mix, format_mix, format_monthly_cost
from gxsim.loader.nodes.prices import format_money
from gxsim.model.base.notes import NoteCode
from gxsim.report.capacity.added_demand import describe_floors
from gxsim.report.capacity.names import first_that_fits
from gxsim.report.capacity.problems import name_failure
from gxsim.report.text.formatting import counted, listed, plural
from gxsim.util.sentences import Sentence, join_sentences


def describe_plan(result: Sizing, fixes: Sequence[Fix]) -> str:
    """Give the plan, the conditions under which it holds, and what it gives up."""
    plan, condition = _describe_nodes(result, fixes), ""
    has_raises = result.load_changes and result.load_changes.raises
    if len(result.currencies) > 1 and result.state is not None:
        condition = "Ignoring prices: "
    elif not has_raises and (
        result.overload or (result.verification and result.verification.added and not result.is_enough)
    ):
        condition = "Counting only requests: "
    elif result.raised_quotas:
        condition = "With the quota raised: "
    elif result.lacks_usage:
        condition = "With today's requests: "
    elif result.added:
        condition = "After this growth: "
    is_spared = any(
        fix.label is Label.FIX and fix.changes[0].option != "add_node" and SizeConcern.ADDITION in fix.subjects
        for fix in fixes
    )
    alternatives = ["A change of settings would need fewer nodes."] if is_spared else []
    if is_left_to_autoscaler(fixes):
        alternatives.append("Leave the removal of nodes to the autoscaler, which saves more.")
    return join_sentences([condition + plan, *alternatives, *_list_provisos(result)])


def is_left_to_autoscaler(fixes: Sequence[Fix]) -> bool:
    return bool(select_fixes(fixes, [SizeConcern.SCALE_DOWN]))


def _list_provisos(result: Sizing) -> Iterator[str]:
    yield from describe_floors(result.replica_floors)
    if result.loses_spare_node:
        yield "Unlike today's nodes, no number of these has capacity for a node failure."
    if result.last_zone:
        yield f"Only zone {result.last_zone} is then left."


def describe_bound(result: Sizing) -> str:
    """Say how many nodes the known pods need. Further pods can only raise that."""
    need = f"You need at least {counted(result.planned_nodes, 'node')}"
    today = result.present + result.replaced_nodes
    return f"{need}, and have {today}." if result.present else f"{need}."


def _describe_nodes(result: Sizing, fixes: Sequence[Fix]) -> str:
    if result.state is None:
        return describe_no_fit(result)
    if result.lacks_n_minus_1 and (spare := _describe_spare_nodes(result, fixes)):
        return spare
    if result.order_check and result.depends_on_order and result.is_enough:
        return order_headline(result.order_check)
    if result.lacks_n_minus_1:
        return _describe_failure(result)
    if result.load_changes and result.load_changes.raises:
        return _describe_load(result, len({relief.cause.subject for relief in result.load_changes.raises}))
    if result.withholds_removal:
        return describe_bound(result)
    if result.is_enough:
        return _describe_removal(result)
    added = result.rows_of(SCHEDULED)
    goal = describe_goal(result) + remark_price(added)
    if result.replaced_pool:
        pool = f"the {counted(result.replaced_nodes, 'node')} of pool {result.replaced_pool}"
        if not added:
            return f"The other pools are enough {goal}, so {pool} can go."
        return f"Replace {pool} with {format_mix([{**entry, 'zone': ''} for entry in added])} {goal}."
    verb = "Add" if result.present else "Use"
    return first_that_fits(f"{verb} {describe_mix(added)} {goal}.", f"{verb} {count_nodes(added)} {goal}.")


def _describe_spare_nodes(result: Sizing, fixes: Sequence[Fix]) -> str:
    """Count the nodes that a tried fix adds for a node failure. It is empty if more than nodes are needed."""
    proposal = result.pending_fix
    is_tried = any(fix.label is Label.FIX and Concern.NODE_FAILURE in fix.subjects for fix in fixes)
    if not (proposal and is_tried and proposal.is_complete and all(step.like for step in proposal.steps)):
        return ""
    addition = f"Add {counted(len(proposal.new_nodes), 'node')} to survive a node failure"
    assert result.state is not None
    cost = summarise_cost([result.state.nodes[result.state.node_index[like]] for like in proposal.new_nodes])
    if cost["cost_per_month"]:
        addition += f" ({format_money(cost['cost_per_month'], cost['currency'])} a month)"
    withheld = WithheldNodes.of(result.idle) if select_fixes(fixes, [SizeConcern.LATER_REMOVAL]) else None
    if withheld is None or is_left_to_autoscaler(fixes):
        return f"{addition}."
    saving = f" (saves {withheld.cost})" if withheld.cost else ""
    return f"{addition}. Then remove about {withheld.nodes} of {withheld.pools}{saving}."


def _describe_failure(result: Sizing) -> str:
    assert result.shortage is not None
    has_skipped_pods = any(note.code is NoteCode.SKIPPED_PODS for note in result.beginning.notes)
    pods = "The running pods" if has_skipped_pods or result.unplaceable else "All pods"
    if not surviving_nodes(result.shortage.state).any():
        return f"{pods} fit now, but no node is left after a node failure."
    pending = f" leaves {counted(len(result.shortage.pods), 'pod')} Pending."
    return Sentence(f"{pods} fit now, but losing ", name_failure(result.shortage), pending)


def _describe_removal(result: Sizing) -> str:
    removed = result.rows_of(REMOVED)
    if not removed:
        return "No additional nodes needed. No node can be removed."
    if (old := result.with_old_requests) and result.cost_of(REMOVED) > old.cost_of(REMOVED):
        freed = f"{len(removed)} of {result.present} nodes{remark_price(removed)}"
        return f"Right-sized requests free {freed}, and keep capacity for {describe_failures(result)}."
    saving = f", saving {price}" if (price := format_monthly_cost(removed)) else ""
    return f"No additional nodes needed. {len(removed)} of {result.present} nodes can be removed{saving}."


def _describe_load(result: Sizing, workloads: int) -> str:
    """Say how many nodes to add, and how many *workloads* to change, to carry the load."""
    change, load = counted(workloads, "workload"), "the load of the others" if result.overload else "this load"
    goal = f"to carry {load} after {describe_failures(result)}" if result.is_loss_asked else f"to carry {load}"
    if result.load_changes and result.load_changes.objectives:
        goal += f" and keep {result.load_changes.objectives[0]}"
    if result.is_enough:
        return f"Change {change} {goal}. No additional nodes needed."
    added = result.rows_of(SCHEDULED)
    nodes = count_nodes(added) + remark_price(added)
    if result.replaced_pool:
        return f"Replace pool {result.replaced_pool} with {nodes} and change {change} {goal}."
    return f"{'Add' if result.present else 'Use'} {nodes} and change {change} {goal}."


def describe_no_fit(result: Sizing) -> str:
    """Say why no mix of the offered node shapes fits all pods."""
    shortage = result.shortage
    if result.pool_limits:
        goal = f"Surviving {describe_failures(result)}" if any(result.survive) else "Fitting all pods"
        goal = "Keeping the reserve" if is_for_reserve(result) else goal
        added = {limit["pool"].partition("/")[0]: limit["nodes"] for limit in result.pool_limits.rows()}
        nodes = counted(sum(added.values()), "new node")
        is_cluster_limit = any(name in CLUSTER_RESOURCES for name in result.pool_limits.columns["resource"])
        owner = "the cluster's" if is_cluster_limit else "its"
        return f"{goal} takes {nodes} in pool {listed([*added], 2)}, above {owner} limit."
    if result.lacks_shapes:
        goal = f"survive {describe_failures(result)}" if shortage and shortage.lost else "fit all pods"
        return f"It takes workers to {goal}, and the cluster has only control-plane nodes."
    if shortage is None or not shortage.reason:
        return "These nodes are too small: DaemonSet pods leave no capacity."
    if len(result.packing):
        packed = result.rows_of(PACKED)
        return f"The pods fit only if they are repacked ({describe_mix(packed) if packed else 'no additional nodes'})."
    if result.fits_no_node:
        return f"A pod of {shortage.workload} does not fit even an empty node."
    limit = " within their max" if result.is_at_most else ""
    if math.isinf(result.bound):
        return f"No number of these nodes{limit} fits all pods."
    return f"The search found no mix of these nodes{limit} that fits all pods."


def is_for_reserve(result: Sizing) -> bool:
    return result.limit is not None and result.limit.kind == RESERVE


def describe_goal(result: Sizing) -> str:
    """Say what the new nodes are for, such as "to survive a node failure"."""
    pods = "the other pods" if result.unplaceable else "all pods"
    goal = f"to survive {describe_failures(result)}" if any(result.survive) else f"to fit {pods}"
    if is_for_reserve(result):
        return f"{goal} and keep the reserve" if any(result.survive) else "to keep the reserve"
    return goal


def describe_failures(result: Sizing) -> str:
    """Name the failures that the plan must survive, as in "a node failure or a zone failure"."""
    nodes, failures = result.survive.nodes, []
    if nodes:
        failures.append(plural(nodes, "a node failure", f"{nodes} node failures"))
    if result.survive.zone:
        failures.append("a zone failure")
    return " or ".join(failures)


def count_nodes(nodes: Rows, noun: str = "node") -> str:
    """Count the nodes in rows of ``mixes``."""
    return counted(sum(entry["nodes"] for entry in nodes), noun)


def remark_price(nodes: Rows) -> str:
    """Return " (PRICE a month)" for *nodes*, or "" if their cost is unknown."""
    price = format_monthly_cost(nodes)
    return f" ({price})" if price else ""
