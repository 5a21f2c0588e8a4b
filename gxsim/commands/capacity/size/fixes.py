"""Turn the plan of ``size`` into advice. Only nodes that its search has added or drained as printed are a ``Fix``."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from msgspec import structs

from gxsim.analysis.advice.candidate import TrialFinding, draft_fix
from gxsim.analysis.advice.question import ChangedCluster, Question, TrialReply
from gxsim.analysis.advice.try_fix import TrialBudget, try_fix
from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix, Label, Measure, MeasuredFinding
from gxsim.analysis.base.result import tables_by_name
from gxsim.analysis.base.short_node_names import shorten_nodes_in_fixes
from gxsim.analysis.capacity.capacity_fixes import Concern, describe_raises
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
from gxsim.analysis.capacity.sizing.load_changes import LOAD_CHANGES, LoadChanges
from gxsim.analysis.capacity.sizing.mix_table import MIXES, MixRow
from gxsim.analysis.capacity.sizing.result import REMOVED, SCHEDULED, Sizing
from gxsim.analysis.edits.edits import list_changes
from gxsim.analysis.edits.revisions import Revision
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.placement.admission_denials import describe_quota_limits
from gxsim.analysis.placement.cost import compute_saving, summarise_cost
from gxsim.analysis.placement.place import place_case
from gxsim.analysis.placement.scale_down import predict_remaining_nodes
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.commands.capacity.size.concerns import SizeConcern
from gxsim.commands.capacity.size.large_pod_fixes import advise_on_large_pods
from gxsim.commands.capacity.size.preconditions import (
    advise_on_obstacles,
    advise_on_prices,
    list_first_steps,
    list_steps_before_removal,
)
from gxsim.commands.capacity.size.resilience_table import (
    describe_mix,
    describe_priced_mix,
    format_monthly_cost,
    is_mix_brief,
    list_new_nodes,
)
from gxsim.loader.case import Case
from gxsim.loader.node_pools.membership import name_pools
from gxsim.loader.nodes.prices import format_money
from gxsim.util.sentences import NamedNode, Option, Sentence, gxsim_command, join_sentences
from gxsim.util.units import counted

ADDED_NODES = Measure(MIXES.name, "nodes", (("plan", SCHEDULED),))


@dataclass(frozen=True)
class SizeQuestion:
    """The question of ``size``. With further changes, *ask* answers it again, and *change* only builds its input."""

    ask: Callable[[Sequence[Change]], Sizing]
    change: Callable[[Sequence[Change]], Case]


def find_fixes(result: Sizing, question: SizeQuestion) -> list[Fix]:
    """Return all rows of the table ``fixes`` for the *result* of *question*."""
    fixes = [*advise_on_obstacles(result), *list_first_steps(result)]
    if result.lacks_n_minus_1:
        fixes += _advise_on_node_failure(result, question)
    elif result.load_changes and result.load_changes.raises:
        fixes += _advise_on_load(result, result.load_changes, question)
    elif result.records_of(SCHEDULED) or result.replaced_pool:
        fixes += _advise_on_addition(result, question)
    if result.records_of(REMOVED):
        scale_down = _advise_on_scale_down(result)
        fixes += [scale_down] if scale_down else [*list_steps_before_removal(result), _advise_on_removal(result)]
    fixes += [*advise_on_large_pods(result), *advise_on_prices(result), *list_gap_needs(result.beginning)]
    return fixes if result.state is None else shorten_nodes_in_fixes(fixes, result.state)


def _advise_on_addition(result: Sizing, question: SizeQuestion) -> Iterator[Fix]:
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
    cheaper = [*advise_on_moves(result.moves, SizeConcern.ADDITION), *_try_setting(result, question)]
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


def _try_setting(result: Sizing, question: SizeQuestion) -> Iterator[Fix]:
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
        again = question.ask(changed.changes)
        return TrialReply(tables_by_name(again.mixes), again.verdict)

    trial = Question(result.changed, TrialReply(tables_by_name(result.mixes), result.verdict), ask)
    yield from (fix for fix in try_fix(trial, [finding], _afford_search(result)) if fix.label is not Label.NO_FIX)


def _afford_search(result: Sizing) -> TrialBudget:
    """Return the budget for trials that repeat the whole search. Only a small cluster affords more than one."""
    is_small = result.state is not None and len(result.state.pod_names) <= MAX_QUICK_PODS
    return TrialBudget() if is_small else TrialBudget(failure_runs=0, questions=1)


def _advise_on_node_failure(result: Sizing, question: SizeQuestion) -> Iterator[Fix]:
    """Yield the setting or the nodes after which a node failure leaves no pod Pending, and how to go on."""
    proposal, state, case = result.pending_fix, result.state, result.changed
    assert state is not None
    assert case is not None
    if proposal is None:
        command = gxsim_command("size", Option("--survive", "node"), *result.arguments.options)
        yield Fix(
            Label.TO_DO, "Add the nodes that the command below finds.", (Concern.NODE_FAILURE,), commands=(command,)
        )
        return

    def ask(changed: ChangedCluster) -> TrialReply:
        again = question.change(changed.changes) if result.arguments.has_changes else changed.case
        placed = place_case(scale_to_recorded_peak(again))
        return TrialReply(tables_by_name(measure_pending_again(placed.state, again.profile, changed.findings)))

    steps = [step for step in proposal.steps if step.remedy is not Remedy.CONTROL_PLANE_NODE]
    if result.control_plane_workloads and 0 < len(steps) < len(proposal.steps):  # These have their own advice.
        proposal = join_steps(steps, proposal.remains)
    findings = list_pending_findings(proposal, result.pending_pods, state, is_for_now=False)
    moves_pods = not adds_only_nodes(findings)
    trial = Question(case, TrialReply(tables_by_name(result.pending_pods)), ask, checks_cluster=moves_pods)
    yield from try_fix(trial, findings, choose_budget(state))


def _advise_on_load(result: Sizing, load: LoadChanges, question: SizeQuestion) -> list[Fix]:
    """Try the nodes, quotas and raises together, because the search has made them one after another."""
    added = result.records_of(SCHEDULED)
    raises = describe_raises(load.raises, Option("--table", LOAD_CHANGES.name))
    steps: list[str] = [("Add " if result.present else "Create ") + _describe_nodes(added)] if added else []
    steps += [f"Raise {describe_quota_limits(load.quotas)}"] if load.quotas else []
    text = join_sentences([*steps, ("Then raise " if steps else "Raise ") + raises], ". ")
    has_options = result.present and not (result.replaced_pool or result.raised_quotas or result.replica_caps)
    changes = (*list_new_nodes(added), *list_changes(load.changes)) if has_options else ()
    measure = Measure(LOAD_CHANGES.name)
    finding = TrialFinding(
        (SizeConcern.LOAD,),
        (measure,),
        [Fix(Label.TO_DO, text, changes=changes)],
        lambda *_: "then they carry this load",
    )

    def ask(changed: ChangedCluster) -> TrialReply:
        again = question.ask(changed.changes)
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
    return Fix(
        Label.FIX,
        text + (f" (saves {cost})." if cost else " (then all pods still fit)."),
        subjects,
        changes=changes,
        findings=tuple(MeasuredFinding(measure, 1, 0) for measure in measures),
    )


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
