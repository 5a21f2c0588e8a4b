"""List the blocks of ``size``: what stands in the way of its plan, the plan itself, and what it leaves open."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from gxsim.analysis.base.assumed_load import Assumption
from gxsim.analysis.base.fix_table import Fix, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.capacity_fixes import Concern
from gxsim.analysis.capacity.sizing.limit import RULE
from gxsim.analysis.capacity.sizing.orders import OrderShortageRow
from gxsim.analysis.capacity.sizing.result import REMOVED, SCHEDULED, Sizing
from gxsim.analysis.capacity.sizing.surplus_tables import CountReason, NodeCountRow
from gxsim.analysis.capacity.sizing.verification import (
    Check,
    CheckDoubt,
    SavingVerification,
    SavingViolation,
    Situation,
    list_new_overloads,
    shortage_of,
)
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.targets.judge import Status
from gxsim.commands.capacity.size.concerns import SizeConcern
from gxsim.commands.capacity.size.report.grids import describe_kept_nodes, limit_label
from gxsim.commands.capacity.size.report.headline import (
    count_nodes,
    describe_failures,
    describe_goal,
    describe_no_fit,
    is_left_to_autoscaler,
)
from gxsim.model.base.table import Table
from gxsim.report.capacity.load import describe_shortfall, name_bottleneck
from gxsim.report.capacity.names import join_names
from gxsim.report.capacity.problems import (
    EVEN_GAPS,
    MAX_NAMES_LENGTH,
    WAITS_FOR_NODE,
    CapacityProblem,
    describe_large_pods,
    describe_redundancy_saving,
    explain_pending,
    list_growth_problems,
    list_reserve_problems,
    title_large_pods,
    title_pending,
)
from gxsim.report.capacity.rejections import describe_rejection
from gxsim.report.common.assumed import mark_assumed
from gxsim.report.common.scheduler_reasons import overuse_sentences
from gxsim.report.text.formatting import counted, listed, plural
from gxsim.simulation.reasons import brief_text
from gxsim.util.sentences import join_sentences

PURPOSES = {
    CountReason.REQUESTS: "for requests",
    CountReason.DAEMON_SETS: "for DaemonSets",
    CountReason.PACKING: "for gaps too small for a pod",
    CountReason.CONSTRAINTS: "for placement rules",
    CountReason.LARGE_POD: "for large pods",
    CountReason.KEPT: "in reserve",
}
OCCASIONS = {
    Situation.PEAK: "the peak",
    Situation.NODE: "a node failure",
    Situation.NODES: "a failure of several nodes",
    Situation.ZONE: "a zone failure",
    Situation.DRAIN: "a drain",
    Situation.REPLAY: "the replayed load",
}


def list_obstacles(result: Sizing) -> list[CapacityProblem]:
    """List the problems that the plan does not solve. The first belongs in the headline."""
    return [
        *_list_admission_problems(result),
        *list_growth_problems(result.added, result.replica_caps),
        *_list_plan_problems(result),
        *list_reserve_problems(result.reserve_check),
        *_list_missing_input(result),
    ]


def _name(workloads: Sequence[str]) -> str:
    return join_names(workloads, MAX_NAMES_LENGTH)


def _list_admission_problems(result: Sizing) -> Iterator[CapacityProblem]:
    """Yield the pods that cannot start on any node."""
    if workloads := result.unattached:
        lead = f"{counted(len(workloads), 'pod')} of {_name(workloads)} cannot attach a ReadWriteOnce volume."
        why = "Its ReadWriteOnce volume is attached to another node."
        title = f"{_name(workloads)}: cannot start"
        yield CapacityProblem((SizeConcern.UNATTACHED,), Verdict.DEGRADED, title, why, lead)
    if rejected := sorted(result.beginning.refused.records(), key=lambda entry: -entry.missing):
        names, pods = [entry.workload for entry in rejected], sum(entry.missing for entry in rejected)
        title = f"{_name(names)}: {counted(pods, 'pod')} {plural(pods, 'is', 'are')} rejected"
        cause = describe_rejection(rejected[0].why).rstrip(".")
        why = f"Admission rejects {plural(len(names), 'it', names[0])}: {cause}."
        lead = f"Admission rejects {counted(pods, 'pod')} of {_name(names)}."
        yield CapacityProblem(tuple(names), Verdict.DEGRADED, title, why, lead)
    if pending := [name for name, is_pending in result.control_plane_workloads.items() if is_pending]:
        lead = f"Pods of {_name(pending)} stay Pending without another control-plane node."
        yield _describe_control_plane(f"{_name(pending)}: pods stay Pending", Verdict.DEGRADED, lead)
    if result.is_loss_asked and result.not_replaced:
        yield _describe_not_replaced(result, Verdict.DEGRADED)


def _describe_control_plane(title: str, harm: Verdict, lead: str = "") -> CapacityProblem:
    why = "They need another control-plane node, and the plan covers only workers."
    return CapacityProblem((SizeConcern.CONTROL_PLANE,), harm, title, why, lead)


def _describe_not_replaced(result: Sizing, harm: Verdict) -> CapacityProblem:
    names, (first, cause) = _name(list(result.not_replaced)), next(iter(result.not_replaced.items()))
    why = f"Admission would reject a new pod of {first}: {cause.rstrip('.')}."
    lead = f"Pods of {names} cannot be recreated after a failure."
    title = f"{names}: cannot be recreated after a failure"
    return CapacityProblem((SizeConcern.NOT_REPLACED,), harm, title, why, lead)


def _list_plan_problems(result: Sizing) -> Iterator[CapacityProblem]:
    """Yield the harm that remains with the recommended nodes."""
    if result.depends_on_order and not result.is_enough:
        yield _describe_order(result)
    if result.is_overloaded_for_lack_of_nodes:
        pass  # The block on the node failure covers it.
    elif overload := result.overload:
        names = _name([str(entry.workload) for entry in overload.workloads])
        when = f" after a {overload.failure.kind} failure" if overload.failure else ""
        limit = f"The load is limited by {name_bottleneck(overload.workloads[0].bottleneck)}."
        why = [limit, *describe_shortfall(overload)]
        title, lead = f"{names}: overloaded at this load{when}", f"This load overloads {names}{when}."
        yield CapacityProblem((SizeConcern.OVERLOAD,), Verdict.AT_RISK, title, join_sentences(why), lead)
    elif result.load_changes and (decisions := result.load_changes.decisions):
        title = f"{_name([str(relief.cause.subject) for relief in decisions])}: more replicas or nodes do not help"
        limit = f"This load is limited by {name_bottleneck(decisions[0].cause.limited_by)}."
        yield CapacityProblem((SizeConcern.OVERLOAD,), Verdict.WARNING, title, limit)
    if (verification := result.verification) is None:
        return
    keys = (SizeConcern.VERIFICATION,)
    if overloads := [] if result.overload or result.is_enough else list_new_overloads(verification):
        why = ["The pods use more CPU than they request.", *_describe_other_harm(verification)]
        title, lead = "The plan: too little CPU for the usage", _describe_new_overloads(result, overloads)
        yield CapacityProblem(keys, Verdict.AT_RISK, title, join_sentences(why), lead)
    elif not verification.added and (missed := verification.names_with(Status.VIOLATED)):
        yield _describe_missed_target(_name(missed), verification.verdict)
    elif problem := _describe_problem(verification):
        outcome = "is not known to be safe" if verification.verdict is Verdict.UNKNOWN else "is not safe"
        yield CapacityProblem(keys, verification.verdict, f"The plan: {outcome}", problem, problem)


def _describe_missed_target(names: str, harm: Verdict) -> CapacityProblem:
    title, why = f"{names}: recovery target missed already", "The target is missed with or without this plan."
    lead = f"The recovery target of {names} is missed already."
    return CapacityProblem((SizeConcern.VERIFICATION,), harm, title, why, lead)


def _describe_order(result: Sizing) -> CapacityProblem:
    assert result.order_check is not None
    names = _name(result.order_check.workloads)
    lead = "" if result.is_enough else f"Even with this plan, a failure can leave {names} Pending."
    why = _explain_order(result.order_check.recommended.shortages[0])
    title = f"{names}: can stay Pending after a failure"
    return CapacityProblem((SizeConcern.ORDER,), Verdict.AT_RISK, title, why, lead)


def _explain_order(shortage: OrderShortageRow) -> str:
    share = f"{shortage.orders_affected} of {shortage.orders} orders in which the pods may reach the scheduler"
    return f"Losing {shortage.failure} leaves {shortage.workload} Pending in {share}."


def _list_missing_input(result: Sizing) -> Iterator[CapacityProblem]:
    if len(result.currencies) > 1 and result.state is not None:
        why = f"The prices are in {listed([*filter(None, result.currencies)])}, so the plan only has the fewest nodes."
        lead = "The cheapest plan is unknown, because prices are in several currencies."
        title = "The shapes: prices cannot be compared"
        yield CapacityProblem((SizeConcern.CURRENCIES,), Verdict.UNKNOWN, title, why, lead)
    if result.lacks_usage:
        why, lead = "The input holds no measured usage of pods.", "Requests cannot be right-sized without usage."
        yield CapacityProblem((SizeConcern.USAGE,), Verdict.UNKNOWN, "Requests: cannot be right-sized", why, lead)


def list_steps(result: Sizing, fixes: Sequence[Fix]) -> Iterator[CapacityProblem]:
    """Yield the steps of the plan, in the order in which to take them."""
    if result.requests:
        title = f"{_name([str(row.workload) for row in result.requests.records()])}: requests differ from usage"
        why = "The table below has new requests that match the usage."
        if (old := result.with_old_requests) and old.state and not old.lacks_n_minus_1:
            nodes = counted(result.planned_nodes, "node")
            why += f" The cluster needs {nodes} with them, and {old.planned_nodes} without."
        yield CapacityProblem((SizeConcern.REQUESTS,), Verdict.OK, title, why)
    if not result.plans_nodes:
        return
    if result.state is None:
        yield _describe_no_fit(result)
    elif result.lacks_n_minus_1 and result.shortage:
        yield _describe_node_failure(result)
    elif result.load_changes and (raises := result.load_changes.raises):
        title = f"{_name([str(relief.cause.subject) for relief in raises])}: too little capacity for this load"
        limits = listed(list(dict.fromkeys(name_bottleneck(relief.cause.limited_by) for relief in raises)))
        why = f"Without a change, the load is limited by {limits}."
        yield CapacityProblem((SizeConcern.LOAD, SizeConcern.ADDITION), Verdict.AT_RISK, title, why)
    elif select_fixes(fixes, [SizeConcern.ADDITION]):
        yield _describe_addition(result)
    if result.drain_blockers:
        names = _name(result.drain_blockers)
        title = f"{names}: {plural(len(result.drain_blockers), 'blocks', 'block')} the drain of the old nodes"
        lead = f"A PDB blocks the drain of the old nodes ({names})."
        why = "A PDB allows no eviction now."
        yield CapacityProblem((SizeConcern.BLOCKED_DRAIN,), Verdict.WARNING, title, why, lead)
    if result.local_volumes:
        volumes = counted(len(result.local_volumes), "local volume")
        lead = f"The data of {volumes} stays on the old nodes."
        why = "A local PV cannot move with its pod."
        yield CapacityProblem((SizeConcern.LOCAL_VOLUMES,), Verdict.WARNING, f"{volumes}: on nodes that go", why, lead)
    if removed := result.records_of(REMOVED):
        why = f"{plural(len(removed), 'Its', 'Their')} pods fit on the other nodes"
        why += f", which still have capacity for {describe_failures(result.survive)}."
        kept = describe_kept_nodes(result.scale_down) if not is_left_to_autoscaler(fixes) and result.scale_down else ()
        title = f"The cluster: {count_nodes(removed)} more than it needs"
        yield CapacityProblem((SizeConcern.REMOVAL,), Verdict.OK, title, join_sentences([why, *kept]))


def _describe_no_fit(result: Sizing) -> CapacityProblem:
    if result.pool_limits:
        pools = listed(list(dict.fromkeys(limit.pool for limit in result.pool_limits.records())), 2)
        title, why = f"Pool {pools}: may not grow enough", "No node is added beyond a limit."
    elif result.shortage and result.shortage.reason:
        title, why = title_pending(result.shortage), explain_pending(result.shortage)
    else:
        title, why = "The cluster: no set of these nodes is enough", describe_no_fit(result)
    return CapacityProblem((SizeConcern.NO_FIT,), Verdict.BLOCKED, title, why)


def _describe_node_failure(result: Sizing) -> CapacityProblem:
    shortage = result.shortage
    assert shortage is not None
    why = [explain_pending(shortage)]
    if result.waits_for_new_node:
        why.append(WAITS_FOR_NODE)
    if result.order_check and result.depends_on_order:
        why.append(_explain_order(result.order_check.recommended.shortages[0]))
    why += describe_shortfall(result.overload) if result.is_overloaded_for_lack_of_nodes else ()
    return CapacityProblem((Concern.NODE_FAILURE,), Verdict.AT_RISK, title_pending(shortage), join_sentences(why))


def _describe_addition(result: Sizing) -> CapacityProblem:
    subject = f"Pool {result.replaced_pool}" if result.replaced_pool else "The cluster"
    title = f"{subject}: needs {count_nodes(result.records_of(SCHEDULED), 'new node')} {describe_goal(result)}"
    why = [describe_node_count(result)]
    if result.order_check and result.order_check.smaller and not result.depends_on_order:
        why.append(f"Fewer are not enough. {_explain_order(result.order_check.smaller.shortages[0])}")
    if result.redundancy_saving:
        why.append(describe_redundancy_saving(result.redundancy_saving))
    elif result.spare_nodes:
        nodes = counted(result.spare_nodes, "node")
        why.append(f"You can skip {nodes} if pods may wait for the autoscaler after a failure.")
    harm = Verdict.AT_RISK if result.needs_nodes else Verdict.OK
    return CapacityProblem((SizeConcern.ADDITION,), harm, title, join_sentences(why))


def _describe_large_pods(result: Sizing) -> CapacityProblem:
    """Name the pods that the plan holds only until rollouts have spread the others, or else those that raise it."""
    keys = (SizeConcern.LARGE_PODS,)
    if saving := result.preemption_saving:
        nodes, why = result.nodes_for_large_pods, [EVEN_GAPS]
        if result.rollout_risk:
            why.append(f"After rollouts, a failure can leave {_name(result.fragile_workloads)} Pending even so.")
        harm = Verdict.WARNING if result.rollout_risk else Verdict.OK
        lead = describe_large_pods(saving, nodes)
        return CapacityProblem(keys, harm, title_large_pods(saving, nodes), join_sentences(why), lead)
    assert result.rollout_risk is not None
    names, (workload, shortage) = _name(result.fragile_workloads), next(iter(result.rollout_risk.shortages.items()))
    why = [f"Rollouts fill all nodes evenly, and leave no gap for a pod of {workload}.", explain_pending(shortage)]
    title = f"{names}: no capacity for a failure after rollouts"
    lead = f"Once rollouts have spread the pods, a failure can leave {names} Pending."
    return CapacityProblem(keys, Verdict.WARNING, title, join_sentences(why), lead)


def list_leftovers(result: Sizing, fixes: Sequence[Fix]) -> Iterator[CapacityProblem]:
    """Yield the lesser problems that the plan leaves. Each with a lead adds it to the headline."""
    if result.preemption_saving or result.rollout_risk:
        yield _describe_large_pods(result)
    if result.unplaceable:
        names = _name(result.unplaceable)
        why = "No node on offer would take them, so the plan is for the other pods."
        lead = f"Pods of {names} stay Pending, and more such nodes would not help."
        yield CapacityProblem((Concern.STUCK_PODS,), Verdict.WARNING, f"{names}: pods stay Pending", why, lead)
    if result.has_unusable_spare and not result.is_loss_asked:
        yield _describe_not_replaced(result, Verdict.WARNING)
    if result.depends_on_order and result.is_enough and not result.lacks_n_minus_1:
        yield _describe_order(result)
    if result.control_plane_workloads and not any(result.control_plane_workloads.values()):
        title = f"{_name(list(result.control_plane_workloads))}: pods stay Pending after a failure"
        yield _describe_control_plane(title, Verdict.WARNING)
    for why in overuse_sentences(result.overuse):
        yield CapacityProblem((SizeConcern.OVERUSE,), Verdict.WARNING, "The plan: pods use more than they request", why)
    if not result.lacks_usage and select_fixes(fixes, [SizeConcern.USAGE]):
        why = "The usage is too short to show the peaks, so these requests stay as they are."
        yield CapacityProblem((SizeConcern.USAGE,), Verdict.WARNING, "Requests: may be too high", why)


def describe_node_count(result: Sizing) -> str:
    """Sum up the pools that get nodes: "It takes 18 nodes in all: 13.1 for CPU requests, 0.8 for DaemonSets, ..."."""
    counts = result.sized_node_count
    if not counts or result.state is None:
        return ""
    by_reason = defaultdict[str, float](float)
    for entry in counts.records():
        by_reason[entry.reason] += entry.nodes
    purposes, parts, total = _name_purposes(result, counts, by_reason), [], 0.0
    for reason in CountReason:
        amount = round(total + by_reason[reason], 1) - round(total, 1)  # so that the parts add up as printed
        total += by_reason[reason]
        if amount:
            parts.append(f"{round(amount, 1):g} {purposes[reason]}")
    is_whole = round(total) == result.state.node_exists.sum()
    scope = "in all" if is_whole else f"in pool {join_names([entry.pool for entry in counts.records()], 44)}"
    return f"It takes {counted(round(total), 'node')} {scope}: {listed(parts, len(parts))}."


def _name_purposes(result: Sizing, counts: Table[NodeCountRow], by_reason: dict[str, float]) -> dict[CountReason, str]:
    """Word each reason, with the resource or the rule that binds."""
    purposes, limit = PURPOSES | {CountReason.FAILURE: f"for {describe_failures(result.survive)}"}, result.limit
    resources = {entry.why for entry in counts.records() if entry.reason == CountReason.REQUESTS and entry.nodes}
    if len(resources) == 1:
        purposes[CountReason.REQUESTS] = f"for {resources.pop()} requests"
    if limit and limit.kind == RULE:  # A rule may bind only after the failure.
        reason = CountReason.CONSTRAINTS if by_reason[CountReason.CONSTRAINTS] else CountReason.FAILURE
        purposes[reason] += f" ({limit_label(limit)} of {join_names([limit.workload], 36)})"
    return purposes


def _describe_new_overloads(result: Sizing, overloads: Sequence[SavingViolation]) -> str:
    """Say that the new nodes hold the requests, but not the usage."""
    names = list(dict.fromkeys(violation.impact.name for violation in overloads))
    workloads = counted(len(names), "workload") if names[1:] else names[0]
    sentence = f"On the planned nodes, {OCCASIONS[overloads[0].situation]} overloads {workloads}."
    return mark_assumed(sentence, find_assumption(result))


def find_assumption(result: Sizing) -> Assumption | None:
    """Return the assumed usage or rate behind the first overload that new nodes add."""
    overloads = [] if result.overload or result.is_enough else list_new_overloads(result.verification)
    return result.beginning.assumed.find_for_shortage(shortage_of(overloads[0])) if overloads else None


def _describe_other_harm(verification: SavingVerification) -> Iterator[str]:
    """Yield a sentence on the worst violation that a plan adds besides overloads, with its cause."""
    for violation in verification.new_violations:
        if violation.impact.effect is not Effect.OVERLOADED:
            cause = brief_text(violation.impact.reason)
            yield f"Also, {violation}: {cause}." if cause else f"Also, {violation}."
            return


def _describe_problem(verification: SavingVerification) -> str:
    """Say why the plan is at risk, or not known to be safe. The text is empty if it is safe."""
    if verification.added:
        return f"With this plan, {verification.added}."
    if error := verification.checks[-1].error:
        return f"The plan cannot be simulated: {error.rstrip('.')}."
    if verification.doubtful:
        return f"The plan is not verified: {_describe_doubt(verification.doubtful[0])}."
    names = verification.names_with(Status.UNDECIDED)
    return f"The recovery target of {join_names(names, 36)} is undecided." if names else ""


def _describe_doubt(check: Check) -> str:
    match check.doubt:
        case CheckDoubt.NO_ZONES:
            return "a target names zone failures, but no node has a zone"
        case CheckDoubt.DRAIN_UNDECIDED:
            return "a drain of all nodes is blocked, or lacks input"
        case CheckDoubt.USAGE_GAPS:
            return f"the usage of {join_names(check.doubted, 36)} has gaps"
        case CheckDoubt.UNFOLLOWED_HPAS:
            return f"a metric of HPA {join_names(check.doubted, 36)} is not replayed"
    return f"{counted(check.unknown, 'failure')} could not be simulated"
