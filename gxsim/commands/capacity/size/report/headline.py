"""Say in a sentence or two which nodes to add or remove."""

import math
from collections.abc import Iterator, Sequence

from msgspec import structs

from gxsim.analysis.base.fix_table import Fix, Label, select_fixes
from gxsim.analysis.capacity.capacity_fixes import Concern
from gxsim.analysis.capacity.sizing.limit import RESERVE, SizeLimit
from gxsim.analysis.capacity.sizing.mix_table import MixRow
from gxsim.analysis.capacity.sizing.result import REMOVED, SCHEDULED, Sizing
from gxsim.analysis.fit.placement.cost import REMOVED as REPLACED
from gxsim.analysis.fit.placement.cost import summarise_cost
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.commands.capacity.size.concerns import SizeConcern
from gxsim.commands.capacity.size.resilience_table import describe_mix, format_mix, format_monthly_cost, is_mix_brief
from gxsim.loader.nodes.prices import format_money
from gxsim.report.capacity.names import join_names
from gxsim.report.capacity.problems import MAX_NAMES_LENGTH, describe_floors, name_pending
from gxsim.report.text.formatting import counted, plural
from gxsim.util.sentences import join_sentences


def describe_plan(result: Sizing, fixes: Sequence[Fix], *, follows_problem: bool) -> str:
    """Give the one action of the plan, and what it gives up. It may be one that *follows_problem* in the headline."""
    if result.state is None:
        return describe_no_fit(result)
    if result.lacks_n_minus_1 or (result.depends_on_order and result.is_enough):
        plan = _describe_failure(result, fixes)
    elif result.withholds_removal:
        plan = describe_bound(result)
    else:
        plan = _describe_action(result, fixes)
        if follows_problem and result.is_enough:
            plan = f"Apart from that, {plan[0].lower()}{plan[1:]}"
        elif result.added:
            plan = f"{'Even with' if result.is_enough else 'For'} this growth, {plan[0].lower()}{plan[1:]}"
    return join_sentences([plan, *_list_provisos(result)])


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


def _describe_action(result: Sizing, fixes: Sequence[Fix]) -> str:
    added = result.records_of(SCHEDULED)
    if result.load_changes and (raises := result.load_changes.raises):
        workloads = counted(len({relief.cause.subject for relief in raises}), "workload")
        nodes = (
            f", which takes {count_nodes(added, 'new node')}{_remark_price(result)}" if added else " on today's nodes"
        )
        return f"Scale up {workloads} for this load{nodes}."
    if result.is_enough:
        return _describe_removal(result, fixes)
    goal = describe_goal(result) + _remark_price(result)
    if result.replaced_pool:
        pool = f"the {counted(result.replaced_nodes, 'node')} of pool {result.replaced_pool}"
        if not added:
            return f"Remove {pool}; the other pools are enough {goal}."
        return f"Replace {pool} with {format_mix([structs.replace(entry, zone='') for entry in added])} {goal}."
    verb = "Add" if result.present else "Use"
    return f"{verb} {describe_mix(added) if is_mix_brief(added) else count_nodes(added)} {goal}."


def _remark_price(result: Sizing) -> str:
    """Give the monthly cost of the new nodes in brackets, and that of any nodes that they replace."""
    price = format_monthly_cost(result.records_of(SCHEDULED))
    for old in result.cost.records() if result.cost and price else ():
        if old.which == REPLACED and old.cost_per_month is not None:
            price += f" instead of {format_money(old.cost_per_month, old.currency)}"
    return f" ({price})" if price else ""


def _describe_failure(result: Sizing, fixes: Sequence[Fix]) -> str:
    """Count the nodes that a tried fix adds for a node failure, or else say that a failure leaves pods Pending."""
    proposal, state = result.pending_fix, result.state
    is_tried = any(fix.label is Label.FIX and Concern.NODE_FAILURE in fix.subjects for fix in fixes)
    if state and proposal and is_tried and proposal.is_complete and all(step.like for step in proposal.steps):
        cost = summarise_cost([state.nodes[state.node_index[like]] for like in proposal.new_nodes])
        price = f" ({format_money(cost.cost_per_month, cost.currency)} a month)" if cost.cost_per_month else ""
        return f"Add {counted(len(proposal.new_nodes), 'node')} to survive a node failure{price}."
    if result.lacks_n_minus_1 and result.shortage:
        names = name_pending(result.shortage)
    else:
        names = join_names(result.order_check.workloads if result.order_check else (), MAX_NAMES_LENGTH)
    return f"The running pods fit now, but a failure can leave {names} Pending."


def _describe_removal(result: Sizing, fixes: Sequence[Fix]) -> str:
    removed = result.records_of(REMOVED)
    if not removed:
        return "No node needs to be added, and none can be removed."
    nodes = f"{len(removed)} of {result.present} nodes"
    if is_left_to_autoscaler(fixes):
        return f"Let the autoscaler remove nodes; at least {nodes} can go."
    saving = f", saving {price}" if (price := format_monthly_cost(removed)) else ""
    return f"{'With new requests, ' if result.requests else ''}{nodes} can be removed{saving}."


def describe_no_fit(result: Sizing) -> str:
    """Say why no mix of the offered node shapes fits all pods."""
    no_fit, shortage = result.no_fit, result.shortage
    assert no_fit is not None
    if result.pool_limits:
        by_pool = {limit.pool.partition("/")[0]: limit.nodes for limit in result.pool_limits.records()}
        nodes, pools = counted(sum(by_pool.values()), "new node"), join_names(list(by_pool), 44)
        return f"It takes {nodes} in pool {pools} {describe_goal(result)}, which a limit forbids."
    if no_fit.lacks_shapes:
        return "The pods need workers, and the cluster has only control-plane nodes."
    if shortage is None or not shortage.reason:
        return "These nodes are too small: DaemonSet pods leave no capacity."
    if no_fit.fits_no_node:
        return f"A pod of {shortage.workload} does not fit even an empty node."
    outcome = "is enough" if math.isinf(result.bound) else "was found"
    return f"No set of these nodes{' within their max' if no_fit.is_at_max else ''} {outcome} {describe_goal(result)}."


def is_for_reserve(limit: SizeLimit | None) -> bool:
    return limit is not None and limit.kind == RESERVE


def describe_goal(result: Sizing) -> str:
    """Say what the new nodes are for, such as "to survive a node failure"."""
    pods = "the other pods" if result.unplaceable else "all pods"
    goal = f"to survive {describe_failures(result.survive)}" if any(result.survive) else f"to fit {pods}"
    if is_for_reserve(result.limit):
        return f"{goal} and keep the reserve" if any(result.survive) else "to keep the reserve"
    return goal


def describe_failures(survive: FailureTolerance) -> str:
    """Name the failures that the plan must survive, as in "a node failure or a zone failure"."""
    nodes, failures = survive.nodes, []
    if nodes:
        failures.append(plural(nodes, "a node failure", f"{nodes} node failures"))
    if survive.zone:
        failures.append("a zone failure")
    return " or ".join(failures)


def count_nodes(nodes: Sequence[MixRow], noun: str = "node") -> str:
    """Count the nodes in rows of ``mixes``."""
    return counted(sum(entry.nodes for entry in nodes), noun)
