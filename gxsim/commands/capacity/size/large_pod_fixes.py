"""Advise on the large pods of a plan. The search of ``size`` has scheduled each of these changes after its failures."""

from collections.abc import Iterator, Sequence

from gxsim.analysis.advice.candidate import read_measure
from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix, Label, Measure, MeasuredFinding
from gxsim.analysis.base.result import tables_by_name
from gxsim.analysis.capacity.sizing.after_rollouts import ROLLOUT_SHORTAGES, LastingPlan, RolloutRisk
from gxsim.analysis.capacity.sizing.mix_table import MixRow
from gxsim.analysis.capacity.sizing.node_count_table import NODE_COUNT, CountReason
from gxsim.analysis.capacity.sizing.result import PREEMPTING, REMOVED, SCHEDULED, Sizing
from gxsim.analysis.remediation.fixes import Shorthand, list_fix_changes, replicated_workloads
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.commands.capacity.size.concerns import SizeConcern
from gxsim.commands.capacity.size.resilience_table import describe_priced_mix, list_new_nodes, total_monthly_cost
from gxsim.loader.nodes.prices import format_money
from gxsim.util.units import counted, listed

SUBJECTS = (SizeConcern.LARGE_PODS,)
MAX_NAMES = 3
EVICTIONS = "The pods that they preempt restart on other nodes."


def advise_on_large_pods(result: Sizing) -> Iterator[Fix]:
    """Yield the cheapest change after which large pods neither raise the count nor outlast it."""
    risk = result.rollout_risk
    if result.preemption_saving:
        yield _advise_on_saving(result, result.preemption_saving.workloads)
    elif risk and risk.cheapest:
        yield _advise_on_risk(result, risk, risk.cheapest)
    elif risk:
        names = listed(list(risk.shortages), MAX_NAMES)
        text = f"Give {names} a higher PriorityClass or lower requests, or choose larger nodes. Then size again."
        yield Fix(Label.TO_DO, text, SUBJECTS)


def _advise_on_saving(result: Sizing, workloads: Sequence[str]) -> Fix:
    planned, needed = result.records_of(SCHEDULED), result.records_of(PREEMPTING)
    nodes = f"plan {describe_priced_mix(needed)} instead" if needed else "add no node"
    before, after = total_monthly_cost(planned), total_monthly_cost(needed)
    gain = "then all pods still fit"
    if before and after is not None:
        gain += f", for {format_money(before - after, planned[0].currency)} a month less"
    priorities = _list_priority_changes(result, workloads)
    action = f"{_describe_priority(workloads)}, and {nodes}"
    if not priorities or result.rests_on_other_changes:
        return Fix(Label.TO_DO, f"{action}. {EVICTIONS}", SUBJECTS)
    new_nodes = list_new_nodes(needed) if result.needs_nodes else ()
    measure = Measure(NODE_COUNT.name, "nodes", (("reason", CountReason.LARGE_POD.value),))
    assert result.sized_node_count is not None
    finding = MeasuredFinding(measure, read_measure(measure, tables_by_name(result.sized_node_count)), 0)
    text = f"{action} ({gain}). {EVICTIONS}"
    return Fix(Label.FIX, text, SUBJECTS, changes=(*new_nodes, *priorities), findings=(finding,))


def _advise_on_risk(result: Sizing, risk: RolloutRisk, plan: LastingPlan) -> Fix:
    verb = "keep" if result.records_of(REMOVED) else "add"
    more_nodes = f"{verb} {describe_priced_mix(plan.nodes)} beyond this plan" if plan.nodes else ""
    action, remarks = more_nodes[:1].upper() + more_nodes[1:], []
    if plan.preempting:
        action = ", and ".join(filter(None, [_describe_priority(plan.preempting), more_nodes]))
        remarks.append(EVICTIONS)
        if risk.with_nodes:
            remarks.append(f"Without the PriorityClass, it takes {counted(risk.with_nodes.count, 'more node')}.")
    if plan.full_pools:
        remarks.append(f"First raise the limit of node pool {listed(plan.full_pools, MAX_NAMES)}.")

    priorities = _list_priority_changes(result, plan.preempting)
    changes, left = priorities, plan.count
    if result.present and not result.replaced_pool:  # No option adds nodes to those that replace others.
        changes, left = (*_list_node_changes(result, plan.nodes), *priorities), 0
    has_options = changes and len(priorities) == len(plan.preempting)
    if not has_options or (left and not risk.with_nodes) or plan.full_pools or result.rests_on_other_changes:
        return Fix(Label.TO_DO, " ".join([f"{action}.", *remarks]), SUBJECTS)
    finding = MeasuredFinding(Measure(ROLLOUT_SHORTAGES.name), len(risk.shortages), 0)
    if risk.with_nodes:
        finding = MeasuredFinding(Measure(ROLLOUT_SHORTAGES.name, "nodes_lacking"), risk.with_nodes.count, left)
    text = " ".join([f"{action} (then all pods fit after rollouts and a failure).", *remarks])
    return Fix(Label.FIX, text, SUBJECTS, changes=changes, findings=(finding,))


def _describe_priority(workloads: Sequence[str]) -> str:
    return Remedy.HIGHER_PRIORITY.action.format(name=listed(workloads, len(workloads)))


def _list_priority_changes(result: Sizing, workloads: Sequence[str]) -> tuple[Change, ...]:
    """Return the options that raise the priority of *workloads*, or none unless each has a template to edit."""
    assert result.changed is not None
    cluster = result.changed.cluster
    targets = [target for target in replicated_workloads(cluster) if target.key in workloads]
    if {target.key for target in targets} != set(workloads):
        return ()
    return tuple(list_fix_changes((Shorthand(Remedy.HIGHER_PRIORITY, target) for target in targets), cluster))


def _list_node_changes(result: Sizing, further: Sequence[MixRow]) -> tuple[Change, ...]:
    """Return the options that give today's cluster the nodes of the plan, and the *further* ones."""
    removals = (Change("remove_node", row.shape) for row in result.records_of(REMOVED))
    return (*list_new_nodes([*result.records_of(SCHEDULED), *further]), *removals)
