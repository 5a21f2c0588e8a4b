"""Turn the plan of ``size`` into advice. Only nodes that its search has added or drained as printed are a ``Fix``.

The advice on what stands in the way of a plan, and on what must come before it, is not tried.
"""

import math
from collections.abc import Callable, Iterator, Sequence

from msgspec import structs

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix, Label, Measure, MeasuredFinding
from gxsim.analysis.base.result import tables_by_name
from gxsim.analysis.base.runs.preemption import SHORTAGES
from gxsim.analysis.base.short_node_names import shorten_nodes_in_fixes
from gxsim.analysis.capacity.capacity_fixes import (
    Concern,
    advise_on_caps,
    advise_on_exceeded_quotas,
    advise_on_pinned_outages,
    advise_on_stuck_pods,
    describe_raises,
)
from gxsim.analysis.capacity.changes import scale_to_recorded_peak
from gxsim.analysis.capacity.pending_findings import (
    MAX_QUICK_PODS,
    adds_only_nodes,
    advise_on_moves,
    choose_budget,
    join_steps,
    list_pending_findings,
    measure_pending_again,
)
from gxsim.analysis.capacity.pool_limits import CLUSTER_RESOURCES
from gxsim.analysis.capacity.requests.request_holds import HoldReason
from gxsim.analysis.capacity.sizing.after_rollouts import ROLLOUT_SHORTAGES, LastingPlan, RolloutRisk
from gxsim.analysis.capacity.sizing.load_changes import LOAD_CHANGES, LoadChanges
from gxsim.analysis.capacity.sizing.mix_table import MIXES, MixRow
from gxsim.analysis.capacity.sizing.result import PACKED, PREEMPTING, REMOVED, SCHEDULED, NoFittingNodes, Sizing
from gxsim.analysis.capacity.sizing.surplus_tables import NODE_COUNT, CountReason
from gxsim.analysis.capacity.sizing.verification import CheckDoubt, list_new_overloads
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.placement.admission_denials import describe_quota_limits
from gxsim.analysis.fit.placement.blocker_labels import list_blockers, resource_label
from gxsim.analysis.fit.placement.cost import ADDED, compute_saving, summarise_cost
from gxsim.analysis.fit.placement.cost import REMOVED as REMOVED_COST
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fit.placement.price_basis import describe_spot_fix
from gxsim.analysis.fit.placement.refusal_fixes import advise_on_rejections
from gxsim.analysis.fit.placement.reserves import ReserveLevel
from gxsim.analysis.fit.placement.scale_down import predict_remaining_nodes
from gxsim.analysis.fixes.advice.candidate import TrialFinding, draft_fix, read_measure
from gxsim.analysis.fixes.advice.question import ChangedCluster, Question, TrialReply
from gxsim.analysis.fixes.advice.try_fix import TrialBudget, try_fix
from gxsim.analysis.fixes.edits.edits import list_changes
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.fixes.remediation.fixes import Shorthand, list_fix_changes, replicated_workloads
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.propose import propose_for_unrelieved_overload
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.commands.capacity.size.concerns import SizeConcern
from gxsim.commands.capacity.size.resilience_table import (
    describe_mix,
    describe_priced_mix,
    format_monthly_cost,
    is_mix_brief,
    list_new_nodes,
    total_monthly_cost,
)
from gxsim.kube.state import CPU, pod_workload_kind
from gxsim.loader.case import Case
from gxsim.loader.node_pools.membership import find_pools, name_pools
from gxsim.loader.nodes.node_shape import LABEL
from gxsim.loader.nodes.prices import format_money
from gxsim.model.k8s.fit_error import NODE_AFFINITY_CONSTRAINTS, Constraint
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.k8s.node_pool import CLUSTER_LIMIT_FLAGS, FLAG_UNITS
from gxsim.model.k8s.volume_drivers import ZONE
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.reasons.pools import format_limit
from gxsim.util.sentences import Command, NamedNode, Option, Sentence, gxsim_command, join_sentences
from gxsim.util.units import counted, listed
lazy from gxsim.analysis.fixes.advice.pending_fixes import propose_for_bound_pod

ADDED_NODES = Measure(MIXES.name, "nodes", (("plan", SCHEDULED),))
# They take further changes. The first answers the question of ``size`` again, and the second only builds its input.
AskAgain = Callable[[Sequence[Change]], Sizing]
ChangeAgain = Callable[[Sequence[Change]], Case]

LARGE_PODS = (SizeConcern.LARGE_PODS,)
MAX_LIMITS, MAX_NAMES = 3, 3
EVICTIONS = "The pods that they preempt restart on other nodes."
SHAPE = Option("--shape")


def find_fixes(result: Sizing, ask_again: AskAgain, change_again: ChangeAgain) -> list[Fix]:
    """Return all rows of the table ``fixes`` for *result*."""
    fixes = [*_advise_on_obstacles(result), *_list_first_steps(result)]
    if result.lacks_n_minus_1:
        fixes += _advise_on_node_failure(result, change_again)
    elif result.load_changes and result.load_changes.raises:
        fixes += _advise_on_load(result, result.load_changes, ask_again)
    elif result.records_of(SCHEDULED) or result.replaced_pool:
        fixes += _advise_on_addition(result, ask_again)
    if result.records_of(REMOVED):
        scale_down = _advise_on_scale_down(result)
        fixes += [scale_down] if scale_down else [*_list_steps_before_removal(result), _advise_on_removal(result)]
    fixes += [*_advise_on_large_pods(result), *_advise_on_prices(result), *list_gap_needs(result.beginning)]
    return fixes if result.state is None else shorten_nodes_in_fixes(fixes, result.state)


def _advise_on_addition(result: Sizing, ask_again: AskAgain) -> Iterator[Fix]:
    """Yield the nodes to add, after any moves or setting that would spare them."""
    added, subjects = result.records_of(SCHEDULED), (SizeConcern.ADDITION,)
    if result.state is None:
        return
    if result.replaced_pool:
        yield Fix(Label.TO_DO, _describe_replacement(result), subjects)
        return
    if not result.present:
        yield Fix(Label.TO_DO, "Create " + _describe_nodes(added) + ".", subjects)
        return
    cheaper = [*advise_on_moves(result.moves, SizeConcern.ADDITION), *_try_setting(result, ask_again)]
    yield from cheaper
    changes, action = list_new_nodes(added), ("Otherwise, add " if cheaper else "Add ") + _describe_nodes(added)
    is_doubtful = result.depends_on_order or result.overload or (result.verification and result.verification.added)
    if is_doubtful or result.rests_on_other_changes or any(fix.label is Label.FIX for fix in cheaper):
        yield Fix(Label.TO_DO, action + ".", subjects, changes=changes)
        return
    measured = MeasuredFinding(ADDED_NODES, max(entry.nodes for entry in added), 0)
    text = action + f" (then no more {'workers' if result.control_plane_workloads else 'nodes'} are needed)."
    yield Fix(Label.FIX, text, subjects, changes=changes, findings=(measured,))


def _describe_nodes(added: Sequence[MixRow]) -> str:
    if is_mix_brief(added):
        return describe_priced_mix(added)
    return Sentence(f"the {sum(entry.nodes for entry in added)} nodes in ", Option("--table", MIXES.name))


def _describe_replacement(result: Sizing) -> str:
    """Give the steps that replace a pool, in their order."""
    added, spares = result.records_of(SCHEDULED), result.empty_spares
    drain = f"and remove the old nodes of pool {result.replaced_pool}, one at a time."
    if not spares:
        return f"Add {describe_priced_mix(added)}. Then drain {drain}" if added else f"Drain {drain}"
    later = {(entry.shape, entry.zone): entry.nodes for entry in spares}
    first = [structs.replace(entry, nodes=entry.nodes - later.get((entry.shape, entry.zone), 0)) for entry in added]
    first = [entry for entry in first if entry.nodes]
    start = f"Add {describe_mix(first)}. Then drain" if first else "Drain"
    return f"{start} {drain} Only then add {describe_mix(spares)}, which must be empty for a failure."


def _try_setting(result: Sizing, ask_again: AskAgain) -> Iterator[Fix]:
    """Yield the setting that lifts the limit behind the new nodes, unless it fails to spare any."""
    if result.limit is None or result.limit.setting is None or result.changed is None:
        return
    finding = TrialFinding(
        (SizeConcern.ADDITION,),
        (ADDED_NODES,),
        [draft_fix(result.limit.setting, result.changed.cluster)],
        lambda _, after: "then fewer new nodes are needed" if after else "then no new node is needed",
    )

    def ask(changed: ChangedCluster) -> TrialReply:
        again = ask_again(changed.changes)
        return TrialReply(tables_by_name(again.mixes), again.verdict)

    trial = Question(result.changed, TrialReply(tables_by_name(result.mixes), result.verdict), ask)
    yield from (fix for fix in try_fix(trial, [finding], _afford_search(result)) if fix.label is not Label.NO_FIX)


def _afford_search(result: Sizing) -> TrialBudget:
    """Return the budget for trials that repeat the whole search. Only a small cluster affords more than one."""
    is_small = result.state is not None and len(result.state.pod_names) <= MAX_QUICK_PODS
    return TrialBudget() if is_small else TrialBudget(failure_runs=0, questions=1)


def _advise_on_node_failure(result: Sizing, change_again: ChangeAgain) -> Iterator[Fix]:
    """Yield the setting or the nodes after which a node failure leaves no pod Pending, and how to go on."""
    proposal, state, case = result.pending_fix, result.state, result.changed
    assert state is not None
    assert case is not None
    if proposal is None:
        command = gxsim_command("size", Option("--survive", "node"), *result.arguments.options)
        yield _to_do(Concern.NODE_FAILURE, "Add the nodes that the command below finds.", command)
        return

    def ask(changed: ChangedCluster) -> TrialReply:
        again = change_again(changed.changes) if result.arguments.has_changes else changed.case
        placed = place_case(scale_to_recorded_peak(again))
        return TrialReply(tables_by_name(measure_pending_again(placed.state, again.profile, changed.findings)))

    steps = [step for step in proposal.steps if step.remedy is not Remedy.CONTROL_PLANE_NODE]
    if result.control_plane_workloads and 0 < len(steps) < len(proposal.steps):  # These have their own advice.
        proposal = join_steps(steps, proposal.remains)
    findings = list_pending_findings(proposal, result.pending_pods, state, is_for_now=False)
    moves_pods = not adds_only_nodes(findings)
    trial = Question(case, TrialReply(tables_by_name(result.pending_pods)), ask, checks_cluster=moves_pods)
    yield from try_fix(trial, findings, choose_budget(state))


def _advise_on_load(result: Sizing, load: LoadChanges, ask_again: AskAgain) -> list[Fix]:
    """Try the nodes, quotas and raises together, because the search has made them one after another."""
    added = result.records_of(SCHEDULED)
    raises = describe_raises(load.raises, Option("--table", LOAD_CHANGES.name))
    steps: list[str] = [("Add " if result.present else "Create ") + _describe_nodes(added)] if added else []
    steps += [f"Raise {describe_quota_limits(load.quotas)}"] if load.quotas else []
    text = join_sentences([*steps, ("Then raise " if steps else "Raise ") + raises], ". ")
    has_options = result.present and not (result.replaced_pool or result.raised_quotas or result.replica_caps)
    changes = (*list_new_nodes(added), *list_changes(load.changes)) if has_options else ()
    measure = Measure(LOAD_CHANGES.name)
    candidates = [Fix(Label.TO_DO, text, changes=changes)]
    finding = TrialFinding((SizeConcern.LOAD,), (measure,), candidates, lambda *_: "then they carry this load")

    def ask(changed: ChangedCluster) -> TrialReply:
        again = ask_again(changed.changes)
        if not again.is_enough or (again.load_changes and again.load_changes.raises):
            return TrialReply({}, measured={measure: None})
        left = len(again.load_changes.table) if again.load_changes else 0
        return TrialReply({}, again.verdict, measured={measure: left})

    assert result.case is not None
    first = Revision.first(result.case)  # ``ask`` applies the changes itself, as the command does.
    reply = TrialReply(tables_by_name(load.table), result.verdict)
    trial = Question(result.case, reply, ask, apply=lambda _: first, checks_cluster=False)
    return try_fix(trial, [finding], _afford_search(result))


def _advise_on_removal(result: Sizing) -> Fix:
    """Return the nodes to remove, which is a ``Fix`` if the verification of that saving leaves no doubt."""
    removed, verification = result.records_of(REMOVED), result.verification
    names = [entry.shape for entry in removed]
    nodes = Sentence(f"the {len(names)} nodes in ", Option("--table", MIXES.name))
    if is_mix_brief(removed):
        nodes = join_sentences([join_sentences(map(NamedNode, names[:-1]), ", "), NamedNode(names[-1])], " and ")
    text = "Drain and remove " + nodes + (", one at a time" if names[1:] else "")
    changes, subjects = tuple(Change("remove_node", name) for name in names), (SizeConcern.REMOVAL,)
    is_verified = verification and result.has_saving and not (verification.added or verification.checks[-1].error)
    if not is_verified or result.overload or result.rests_on_other_changes:
        return Fix(Label.TO_DO, text + ".", subjects, changes=changes)
    cost = format_monthly_cost(removed)
    measures = (Measure(MIXES.name, "", (("shape", name), ("plan", REMOVED))) for name in names)
    findings = tuple(MeasuredFinding(measure, 1, 0) for measure in measures)
    text += f" (saves {cost})." if cost else " (then all pods still fit)."
    return Fix(Label.FIX, text, subjects, changes=changes, findings=findings)


def _advise_on_scale_down(result: Sizing) -> Fix | None:
    """Return the advice to remove no node by hand, if autoscalers shrink one of the same pools and save more."""
    case = result.changed
    if case is None or not any(pool.autoscaler for pool in case.cluster.node_pools):
        return None
    nodes = case.cluster.nodes
    pool_of = dict(zip((node.name for node in nodes), name_pools(nodes, case.cluster), strict=True))
    planned = result.records_of(REMOVED)
    settled = predict_remaining_nodes(place_case(case))
    staying = {node.name for node in settled}
    shrinking_pools = {pool for name, pool in pool_of.items() if name not in staying}
    if shrinking_pools.isdisjoint(pool_of[entry.shape] for entry in planned):  # The savings add up.
        return None
    saved_nodes, saved_cost = compute_saving(nodes, settled)
    if saved_cost is None:
        saves_more = saved_nodes > sum(entry.nodes for entry in planned)
        saving = counted(saved_nodes, "node")
    else:
        saves_more = saved_cost > round(sum(entry.cost_per_month or 0.0 for entry in planned))
        saving = f"{format_money(saved_cost, summarise_cost(nodes).currency)} a month"
    if not saves_more:
        return None
    text = (
        f"Remove no node by hand: the autoscaler's own scale-down saves more ({saving}). Unlike this plan, it "
        "keeps no capacity for a failure."
    )
    subjects = (SizeConcern.REMOVAL, SizeConcern.SCALE_DOWN)
    return Fix(Label.TO_DO, text, subjects, commands=() if result.requests else (gxsim_command("whatif"),))


def _advise_on_large_pods(result: Sizing) -> Iterator[Fix]:
    """Yield the cheapest change after which large pods neither raise the count nor outlast it.

    The search of ``size`` has scheduled each of these changes after its failures.
    """
    risk = result.rollout_risk
    if result.preemption_saving:
        yield _advise_on_saving(result, result.preemption_saving.workloads)
    elif risk and risk.cheapest:
        yield _advise_on_risk(result, risk, risk.cheapest)
    elif risk:
        names = listed(list(risk.shortages), MAX_NAMES)
        text = f"Give {names} a higher PriorityClass or lower requests, or choose larger nodes. Then size again."
        yield Fix(Label.TO_DO, text, LARGE_PODS)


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
        return Fix(Label.TO_DO, f"{action}. {EVICTIONS}", LARGE_PODS)
    new_nodes = list_new_nodes(needed) if result.needs_nodes else ()
    measure = Measure(NODE_COUNT.name, "nodes", (("reason", CountReason.LARGE_POD.value),))
    assert result.sized_node_count is not None
    finding = MeasuredFinding(measure, read_measure(measure, tables_by_name(result.sized_node_count)), 0)
    text = f"{action} ({gain}). {EVICTIONS}"
    return Fix(Label.FIX, text, LARGE_PODS, changes=(*new_nodes, *priorities), findings=(finding,))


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
        return Fix(Label.TO_DO, " ".join([f"{action}.", *remarks]), LARGE_PODS)
    finding = MeasuredFinding(Measure(ROLLOUT_SHORTAGES.name), len(risk.shortages), 0)
    if risk.with_nodes:
        finding = MeasuredFinding(Measure(ROLLOUT_SHORTAGES.name, "nodes_lacking"), risk.with_nodes.count, left)
    text = " ".join([f"{action} (then all pods fit after rollouts and a failure).", *remarks])
    return Fix(Label.FIX, text, LARGE_PODS, changes=changes, findings=(finding,))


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


def _to_do(subject: str, text: str, *commands: Command) -> Fix:
    return Fix(Label.TO_DO, text, (subject,), commands=commands)


def _from_proposal(subject: str, proposal: Proposal) -> Fix:
    return _to_do(subject, Sentence(proposal.__str__(), "."))


def _advise_on_obstacles(result: Sizing) -> Iterator[Fix]:
    """Yield advice on the problems that no number of the offered nodes solves."""
    rejections = list(advise_on_rejections(result.beginning.refused.records(), result.required_quotas))
    for_growth = {fix.text: fix for fix in advise_on_exceeded_quotas(result.added)}
    for fix in rejections:  # One raise may serve today's pods and those of growth.
        shared = for_growth.pop(fix.text).subjects if fix.text in for_growth else ()
        yield Fix(fix.label, fix.text, (*fix.subjects, *shared))
    yield from for_growth.values()
    yield from advise_on_caps(result.replica_caps)
    if result.unattached:
        text = "Run pods that share a ReadWriteOnce volume on one node, or give each its own PVC."
        yield _to_do(SizeConcern.UNATTACHED, text)
    if result.control_plane_workloads:
        text = "Add a control-plane node, or accept that these pods are missing until a failed one returns."
        yield _to_do(SizeConcern.CONTROL_PLANE, text)
    if result.has_unusable_spare:
        text = "Make their pods pass admission. The command below gives each cause with its fix."
        yield _to_do(SizeConcern.NOT_REPLACED, text, gxsim_command("check"))
    if result.depends_on_order and not result.lacks_n_minus_1:
        yield _to_do(SizeConcern.ORDER, "Give these pods a higher PriorityClass, so that they are scheduled first.")
    yield from advise_on_stuck_pods(result.unplaceable)
    yield from advise_on_pinned_outages(result.pinned_outages if result.arguments.has_survive else None)
    yield from _advise_on_usage(result)
    yield from _advise_on_verification(result)
    yield from _advise_on_reserves(result)
    if result.no_fit:
        yield from _advise_on_no_fit(result, result.no_fit)


def _advise_on_usage(result: Sizing) -> Iterator[Fix]:
    decisions = result.load_changes.decisions if result.load_changes else []
    decision = propose_for_unrelieved_overload(decisions[0].cause) if decisions else None
    proposal = decision or (result.overload.proposal if result.overload else None)
    if proposal and not result.is_overloaded_for_lack_of_nodes:
        yield _from_proposal(SizeConcern.OVERLOAD, proposal)
    if overuse := result.overuse:
        text = f"Raise the {resource_label(overuse.resource)} requests to what the pods use, and size again."
        commands = [] if result.usage else [gxsim_command("size", Option("--usage"), *result.arguments.options)]
        yield _to_do(SizeConcern.OVERUSE, text, *commands)
    reasons = [row.reason for row in result.request_decisions.records()] if result.request_decisions else []
    if result.lacks_usage or HoldReason.SHORT_USAGE in reasons:
        text = Sentence("At least a day of usage, for example from ", Option("--prometheus", "URL"), ".")
        yield Fix(Label.NEEDS, text, (SizeConcern.USAGE,))
    if result.requests:
        action = f"Set the new requests of {counted(len(result.requests), 'workload')}. To get them as patches, add "
        yield _to_do(SizeConcern.REQUESTS, Sentence(action, Option("--out", "FOLDER"), "."))


def _advise_on_verification(result: Sizing) -> Iterator[Fix]:
    if (verification := result.verification) is None:
        return
    overloads = [] if result.is_enough else list_new_overloads(verification)
    if names := list(dict.fromkeys(overload.impact.name for overload in overloads)):
        text = f"Raise the CPU requests of {listed(names, MAX_NAMES)} to what the pods use, and size again."
        yield _to_do(SizeConcern.VERIFICATION, text)
    elif verification.added:
        yield _to_do(SizeConcern.VERIFICATION, "Remove that cause before you follow this plan, or choose other nodes.")
    elif verification.names_with(Status.VIOLATED):
        text = "Find the cause and its fix with the command below. Other nodes do not help."
        yield _to_do(SizeConcern.VERIFICATION, text, gxsim_command("survive"))
    if any(check.doubt is CheckDoubt.UNFOLLOWED_HPAS for check in verification.checks):
        text = Sentence("Add ", Option("--max-replicas"), " to keep capacity for every pod that HPAs can add.")
        yield _to_do(SizeConcern.VERIFICATION, text)


def _advise_on_reserves(result: Sizing) -> Iterator[Fix]:
    for level in result.reserve_check.missed[:1]:
        yield _to_do(Concern.RESERVE, _describe_reserve_fix(level))
    if result.reserve_check.unknown:
        yield Fix(Label.NEEDS, f"A zone ({ZONE}) for every node and shape.", (Concern.RESERVE,))
    if result.unmatched_reserves and result.state is not None:
        pools = listed([pool.name for pool in find_pools(result.state)], 5)
        yield _to_do(Concern.RESERVE, f"Use * or one of the pools: {pools}.")


def _describe_reserve_fix(level: ReserveLevel) -> str:
    """Say what lowers the missed *level*. If its worst failure leaves no node, only a further node does."""
    resource, failure = "CPU" if level.resource == CPU else "memory", level.worst.failure
    pool = f" for pool {level.pool_name}" if level.pool else ""
    where = f" outside {failure.key.label}" if failure and level.reserve.failure == Disruption.ZONE else ""
    if level.pool and level.pool.is_control_plane:
        if math.isinf(level.percent):
            return f"Add control-plane nodes{where}; no node is left otherwise."
        return f"Give the control-plane nodes more {resource}, or lower the {resource} requests of their pods."
    if math.isinf(level.percent):
        return Sentence(f"Offer another node{pool}{where} with ", SHAPE, "; no node is left otherwise.")
    return Sentence(f"Offer more {resource}{pool}{where} with ", SHAPE, f", or lower the {resource} requests.")


def _advise_on_no_fit(result: Sizing, no_fit: NoFittingNodes) -> Iterator[Fix]:
    """Yield the limit, setting or shape without which no nodes fit all pods."""
    for text in _describe_limits(result, "Raise", "limit"):
        yield _to_do(SizeConcern.NO_FIT, text)
    if result.limit and result.limit.setting:
        yield _from_proposal(SizeConcern.NO_FIT, result.limit.setting)
    if (shortage := result.shortage) is None:
        return
    selector = shortage.state.template_of(shortage.pods[0]).node_selector
    if not (selector and shortage.constraints & NODE_AFFINITY_CONSTRAINTS):
        proposal = propose_for_bound_pod(shortage, result.case.model) if result.case else None
        if proposal:
            yield _from_proposal(SizeConcern.NO_FIT, proposal)
        else:
            text = _describe_shape_fix(no_fit, shortage, has_packing=bool(result.records_of(PACKED)))
            yield _to_do(SizeConcern.NO_FIT, text)
    elif HOSTNAME in selector:
        text = f"Remove the nodeSelector that pins {shortage.workload} to {selector[HOSTNAME]}."
        yield _to_do(SizeConcern.NO_FIT, text)
    else:
        labels = ",".join(f"{LABEL}{key}={value}" for key, value in selector.items())
        yield _to_do(SizeConcern.NO_FIT, Sentence(f"Add {labels} to a ", SHAPE, "."))


def _describe_shape_fix(no_fit: NoFittingNodes, shortage: PendingPods, *, has_packing: bool) -> str:
    """Return the advice for when no mix of the offered node shapes fits the Pending pods in *shortage*."""
    if no_fit.lacks_shapes:
        return Sentence("Choose the workers to add, such as with ", Option("--shape", "m6i.xlarge"), ".")
    if has_packing:
        return Sentence("Repack the pods with ", gxsim_command("optimise"), ", or add other shapes with ", SHAPE, ".")
    if no_fit.is_at_max:
        return Sentence("Raise max= in a ", SHAPE, ", or add another shape.")
    error = shortage.reason.fit_error if shortage.reason else None
    counts = error.blocking if error else ()
    if lacking := [count for count in counts if count[0].constraint in SHORTAGES]:
        is_too_large = Constraint.RESOURCE in shortage.constraints
        ending = f", or lower the requests of {shortage.workload}." if is_too_large else "."
        resources = listed(list_blockers(lacking, all_nodes=False))
        return Sentence(f"Offer a node with more {resources} with ", SHAPE, ending)
    rules = listed(list_blockers(counts, all_nodes=False)) or "its constraints"
    return Sentence(f"Change {shortage.workload}, or offer a ", SHAPE, f" that suits it (blocked by {rules}).")


def _describe_limits(result: Sizing, verb: str, bound: str) -> Iterator[str]:
    """Yield a sentence with *verb* for the *bound* of the cluster and of each pool that the plan breaks."""
    limits = result.pool_limits.records() if result.pool_limits else []
    of_cluster = {limit.resource: limit for limit in limits if limit.resource in CLUSTER_RESOURCES}
    for name, limit in of_cluster.items():
        resource = CLUSTER_RESOURCES[name]
        old, needed = (amount / FLAG_UNITS[resource] for amount in (limit.limit, limit.needed))
        new = math.floor(needed) if result.is_enough else math.ceil(needed)
        yield f"{verb} the {bound} in {CLUSTER_LIMIT_FLAGS[resource]} of cluster-autoscaler from {old:.0f} to {new}."
    for limit in [limit for limit in limits if limit.resource not in CLUSTER_RESOURCES][:MAX_LIMITS]:
        before, after = (format_limit(limit.resource, amount) for amount in (limit.limit, limit.needed))
        yield f"{verb} the {bound} of node pool {limit.pool} from {before} to {after}."


def _list_first_steps(result: Sizing) -> Iterator[Fix]:
    """Yield what to do before nodes are added or replaced."""
    if result.local_volumes:
        text = f"Copy the data of PV {listed(result.local_volumes, MAX_NAMES)} before the old nodes go."
        yield _to_do(SizeConcern.LOCAL_VOLUMES, text)
    if result.drain_blockers:
        command = gxsim_command("drain", f"pool/{result.replaced_pool}", Option("--all"))
        yield _to_do(SizeConcern.BLOCKED_DRAIN, "Unblock the drain first. The command below gives the fix.", command)
    shortage = result.shortage
    if shortage and not shortage.lost and pod_workload_kind(shortage.state, shortage.pods[0]) == "DaemonSet":
        text = f"Raise the priority of DaemonSet {shortage.workload}; other pods take its capacity."
        yield Fix(Label.TO_DO, text, (SizeConcern.NO_FIT, SizeConcern.ADDITION))


def _list_steps_before_removal(result: Sizing) -> Iterator[Fix]:
    """Yield what to do before the spare nodes are removed by hand."""
    for text in _describe_limits(result, "First lower", "minimum"):
        yield _to_do(SizeConcern.REMOVAL, text)
    if result.removal and (jobs := result.removal.interrupted_jobs):
        yield _to_do(SizeConcern.REMOVAL, f"First wait for the running Jobs on these nodes: {listed(jobs, MAX_NAMES)}.")


def _advise_on_prices(result: Sizing) -> Iterator[Fix]:
    """Yield the prices without which the choice of nodes, or their saving, is in doubt."""
    if len(result.currencies) > 1:
        text = Sentence("The price of every ", SHAPE, " in one currency, such as price=0.38USD.")
        yield Fix(Label.NEEDS, text, (SizeConcern.CURRENCIES,))
    costs = result.cost.records() if result.cost else ()
    if any(entry.spot_on_demand for entry in costs if entry.which in (ADDED, REMOVED_COST)):
        subject = SizeConcern.REMOVAL if result.records_of(REMOVED) else SizeConcern.ADDITION
        need = "Your Spot prices, because these nodes are counted at on-demand prices. "
        yield Fix(Label.NEEDS, need + describe_spot_fix(result.prices), (subject,))
