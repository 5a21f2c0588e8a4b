"""Choose the advice of ``headroom``, and try it by asking the same question about the changed cluster."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

from msgspec import Struct

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix, Label, Measure
from gxsim.analysis.base.result import tables_by_name
from gxsim.analysis.base.short_node_names import shorten_nodes_in_fixes
from gxsim.analysis.capacity.capacity_fixes import (
    Concern,
    advise_on_caps,
    advise_on_exceeded_quotas,
    advise_on_path_outage,
    advise_on_stuck_pods,
)
from gxsim.analysis.capacity.load.load_result import LOAD, N_MINUS_1, NOW
from gxsim.analysis.capacity.pending_findings import (
    MAX_QUICK_PODS,
    adds_only_nodes,
    advise_on_moves,
    choose_budget,
    describe_copies,
    list_pending_findings,
    measure_pending_again,
)
from gxsim.analysis.capacity.pending_pods import PendingCounts
from gxsim.analysis.capacity.requests.request_advice import LOWER, RAISE
from gxsim.analysis.fit.placement.blocker_labels import resource_label
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fit.placement.resource_measures import USAGE, VOLUMES
from gxsim.analysis.fixes.advice.candidate import TrialFinding, draft_fix
from gxsim.analysis.fixes.advice.question import ChangedCluster, Question, TrialReply
from gxsim.analysis.fixes.advice.try_fix import try_fix
from gxsim.analysis.fixes.edits.load import LoadScope
from gxsim.analysis.fixes.remediation.propose import propose_control_plane
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.commands.capacity.headroom.result import FITS, Headroom, HeadroomConcern
from gxsim.commands.capacity.headroom.shapes import MAX_EXTRA_NODES, SMALLEST, ExtraNodeRow
from gxsim.loader.case import Case
from gxsim.loader.nodes.machine_types import machine_types
from gxsim.loader.nodes.prices import format_money
from gxsim.model.base.notes import UNKNOWN
from gxsim.model.base.table import AnyTable
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.reasons import brief_text
from gxsim.util.sentences import Command, NamedNode, Option, Sentence, gxsim_command
from gxsim.util.units import counted, listed
lazy from gxsim.analysis.capacity.load.load_headroom import find_load_limits
lazy from gxsim.commands.capacity.headroom.load_findings import build_load_finding, falls_short, refer_to_size

MAX_NAMES = 3


class HeadroomQuestion(Struct, frozen=True):
    """The question of ``headroom`` about *case*, which is *placed* after any growth.

    *ask* gives the whole answer for another Case, and *place* only places it. If it *buys*, the user has offered nodes.
    """

    case: Case
    placed: Placed
    ask: Callable[[Case], Headroom]
    place: Callable[[Case], Placed]
    buys: bool


def find_fixes(result: Headroom, question: HeadroomQuestion) -> list[Fix]:
    """Return all rows of the table ``fixes`` for the *result* of *question*."""
    fixes = [
        *advise_on_exceeded_quotas(result.added),
        *advise_on_caps(result.added.caps if result.added else ()),
        *advise_on_moves(result.pending_fix.moves if result.pending_fix else None, Concern.PENDING_NOW),
        *([] if result.has_unknown_nodes else _replace_short_raise(result, _try_fixes(result, question))),
        *advise_on_stuck_pods(PendingCounts.of(result.stuck).by_workload if result.stuck else ()),
        *_advise_on_control_plane(result),
        *_advise_on_counts(result),
        *_advise_on_usage(result),
        *_advise_on_load(result),
        *list_gap_needs(result.beginning),
    ]
    return shorten_nodes_in_fixes(fixes, result.state)


def _try_fixes(result: Headroom, question: HeadroomQuestion) -> list[Fix]:
    state, of_pods = question.placed.state, []
    if proposal := result.pending_fix:
        is_for_now = result.waiting is not None
        of_pods = list_pending_findings(
            proposal, result.pending_pods, state, is_for_now=is_for_now, may_grow=result.may_grow
        )
    if result.helped_instead:  # A decision has no measure. It belongs to the pods that no node helps.
        of_pods = [item if item.measures else replace(item, subjects=(HeadroomConcern.UNHELPED,)) for item in of_pods]
    others, budget = list(list_findings(result, question)), choose_budget(state)
    trial = Question(question.case, _read_reply(result), lambda changed: _ask_again(result, question, changed))
    is_independent = adds_only_nodes(of_pods) and not (result.lacks_capacity or question.buys)
    if is_independent and len(state.pod_names) > MAX_QUICK_PODS:  # This spares the rollout of all fixes together.
        return [*try_fix(replace(trial, checks_cluster=False), of_pods, budget), *try_fix(trial, others, budget)]
    return try_fix(trial, [*of_pods, *others], budget)


def _replace_short_raise(result: Headroom, fixes: Sequence[Fix]) -> Iterator[Fix]:
    """Yield *fixes*, but leave it to ``size`` if a raise does not reach the present load."""
    for fix in fixes:
        if result.load and result.first_limit and fix.subjects == (HeadroomConcern.LOAD_LIMIT,) and falls_short(fix):
            referral = refer_to_size(result.load, result.first_limit)
            yield _to_do(HeadroomConcern.LOAD_LIMIT, f"{referral.text}.", *referral.commands)
        else:
            yield fix


def _read_reply(result: Headroom) -> TrialReply:
    load = [result.load.table] if result.load else []
    tables = tables_by_name(FITS.build(result.main_rows), result.pending_pods, *load)
    return TrialReply(tables, result.verdict, damages=result.load.damages if result.load and result.is_as_given else {})


def _ask_again(result: Headroom, question: HeadroomQuestion, changed: ChangedCluster) -> TrialReply:
    """Answer for the *changed* cluster. If it is not small, compute only what its findings measure, where possible."""
    measures = [measure for finding in changed.findings for measure in finding.measures]
    of_load = [measure for measure in measures if measure.table == LOAD.name]
    needs_all = any(measure.table == FITS.name for measure in measures)
    needs_all |= any(dict(measure.where)["situation"] != NOW for measure in of_load)
    if needs_all or result.added or len(question.placed.state.pod_names) <= MAX_QUICK_PODS:
        return _read_reply(question.ask(changed.case))
    placed = question.place(changed.case)
    tables: list[AnyTable] = [measure_pending_again(placed.state, placed.case.profile, changed.findings)]
    if of_load:
        load = find_load_limits(placed, None, LoadScope(result.namespace), with_zones=False, is_brief=True)
        tables += [load.table] if load else []
    return TrialReply(tables_by_name(*tables))


def list_findings(result: Headroom, question: HeadroomQuestion) -> Iterator[TrialFinding]:
    """Yield what a change of the cluster may end besides Pending pods, worst first."""
    state, fits = question.placed.state, result.main_fits
    if fits.loses_control_plane:
        candidate = draft_fix(propose_control_plane(), state.cluster)
        yield _build_count_finding(HeadroomConcern.FATAL_FAILURE, N_MINUS_1, [candidate])
    if result.lacks_capacity or question.buys:
        is_for_failure = bool(result.by_requests.now.count and result.by_requests.n_minus_1 and not question.buys)
        situation = N_MINUS_1 if is_for_failure and not fits.fatal_failure else NOW
        candidates = list(_propose_nodes(result, question))
        yield _build_count_finding(HeadroomConcern.CAPACITY, situation, candidates)
    if result.load and result.first_limit:
        yield build_load_finding(result.load, result.first_limit, question.placed)


def _build_count_finding(subject: str, situation: str, candidates: Sequence[Fix]) -> TrialFinding:
    def describe_gain(_: float, after: float) -> str:
        failure = " with one node down" if situation == N_MINUS_1 else ""
        return f"then there is capacity for {after:.0f}{failure}"

    measure = Measure(FITS.name, "fits", (("situation", situation), ("counting", "requests")))
    return TrialFinding((subject,), (measure,), candidates, describe_gain)


def _propose_nodes(result: Headroom, question: HeadroomQuestion) -> Iterator[Fix]:
    """Yield the nodes with the lowest price per further copy, or with the most copies if prices cannot be compared."""
    if result.is_blocked_by_rules and not question.buys:
        yield Fix(Label.TO_DO, "Change what keeps the pods off the nodes that you have, before you consider a new node")
        return
    shapes = [shape for shape in result.shapes.records() if shape.like != SMALLEST]
    shapes.sort(key=lambda shape: shape.like in question.placed.state.node_index)  # Those on offer win a tie.
    useful = [shape for shape in shapes if shape.nodes_for_one]
    priced = [shape for shape in useful if shape.cost_per_month is not None]
    if len({shape.currency for shape in priced}) == 1 and len({shape.cost_per_month for shape in priced}) > 1:
        yield _build_node_candidate(min(priced, key=_price_per_copy), question)
    elif useful:
        best = max(useful, key=lambda shape: (shape.more, -(shape.nodes_for_one or 0), shape in priced))
        yield _build_node_candidate(best, question)
    else:
        tried = f"Even {MAX_EXTRA_NODES} more nodes" if result.is_of_tenant or question.buys else "One more node"
        yield Fix(
            Label.TO_DO, Sentence(f"{tried} of these shapes would not help. Use ", Option("--buy"), " to try others")
        )


def _price_per_copy(shape: ExtraNodeRow) -> float:
    """Return the monthly cost of the nodes of *shape* to add, divided by the additional copies that then fit."""
    return float((shape.nodes_for_one or 0) * (shape.cost_per_month or 0.0) / max(shape.more, 1))


def _build_node_candidate(shape: ExtraNodeRow, question: HeadroomQuestion) -> Fix:
    """Return the candidate that adds enough nodes of *shape* for one more copy to fit."""
    state, like, count = question.placed.state, shape.like, shape.nodes_for_one or 0
    removed = [node for node in question.case.removed.nodes if node.name == like]
    machine_type = machine_types().get(shape.machine_type.lower())
    conditions = ("The images must support arm64",) if machine_type and machine_type.arch == "arm64" else ()
    if removed:  # No option can copy a node that another option removes.
        return Fix(Label.TO_DO, "Add " + describe_copies(removed * count, state), conditions=conditions)
    if like in state.node_index:
        text, value = describe_copies([state.nodes[state.node_index[like]]] * count, state), f"like={like}"
    else:
        text, value = Sentence(f"{counted(count, 'node')} like {like}"), like
        if shape.cost_per_month is not None:
            text += f" for {format_money(count * shape.cost_per_month, shape.currency)} a month"
    return Fix(Label.TO_DO, "Add " + text, changes=(Change("add_node", value),) * count, conditions=conditions)


def _to_do(subject: str, text: str, *commands: Command) -> Fix:
    return Fix(Label.TO_DO, text, (subject,), commands=commands)


def _advise_on_control_plane(result: Headroom) -> Iterator[Fix]:
    if stopped := result.stopped_component:
        yield _to_do(HeadroomConcern.BROKEN_CONTROL_PLANE, f"Repair {stopped.object}.", gxsim_command("check"))


def _advise_on_counts(result: Headroom) -> Iterator[Fix]:
    """Yield the advice on the pod counts that gxsim does not try."""
    fits, options = result.main_fits, result.size_options
    steps = result.pending_fix.steps if result.pending_fix else ()
    if result.stranded and (not steps or (result.helped_instead and not any(step.is_decision for step in steps))):
        command = gxsim_command("size", Option("--survive", "node"), *options)
        concern = HeadroomConcern.UNHELPED if result.helped_instead else Concern.NODE_FAILURE
        yield _to_do(concern, "Find the nodes to add, unless the pods may wait.", command)
    if fits.fatal_failure and not fits.loses_control_plane:
        text = "Keep the admission webhook up in a node failure. The command below tries fixes for it."
        yield _to_do(HeadroomConcern.FATAL_FAILURE, text, gxsim_command("survive", Option("--advise")))
    if fits.now.is_quota and not fits.now.count:
        yield _to_do(HeadroomConcern.QUOTA, f"Raise {fits.now.quota_resources} in the ResourceQuota {fits.now.quota}.")
    if result.capped_hpas:
        command = gxsim_command("size", Option("--max-replicas"), *options)
        text = "Lower maxReplicas, or add the nodes and quota that the command below finds."
        yield _to_do(HeadroomConcern.CAPPED_HPAS, text, command)
    if result.reserves.missed:
        yield _to_do(Concern.RESERVE, "Find the nodes that keep the reserve.", gxsim_command("size", *options))
    if VOLUMES in result.exhausted_measures:
        yield _to_do(VOLUMES, "Free disk space on the nodes, or enlarge their disks.")
    if USAGE in result.exhausted_measures:
        yield _to_do(
            USAGE, "Set the requests to the usage, and size for them.", gxsim_command("size", Option("--usage"))
        )


def _advise_on_usage(result: Headroom) -> Iterator[Fix]:
    """Yield advice on nodes that lack memory, and with ``--usage`` on missing metrics and unsuitable requests."""
    for full in result.full_nodes[:1]:
        text = Sentence("Move pods off ", NamedNode(full.node), ", or give it more memory.")
        if full.overrun:  # A higher request alone may leave the pod without a node.
            text += f" Then raise the memory request of {full.overrun.workload} to its usage."
        yield _to_do(HeadroomConcern.FULL_NODE, text)
    if result.p95 is None:
        return
    if result.fits_by(USAGE) is None:
        yield Fix(Label.NEEDS, _ask_for_usage(result), (HeadroomConcern.NO_USAGE,))
        return
    workloads = [row for row in result.requests.records() if is_in_namespace(row.workload, result.namespace)]
    sentences = []
    for advice in (RAISE, LOWER):
        for resource in ("cpu", "memory"):
            if names := [row.workload for row in workloads if row.advice[resource] == advice]:
                requests = f"{resource_label(resource)} requests of {listed(names, MAX_NAMES)}"
                sentences.append(f"{advice.capitalize()} the {requests}.")
    if sentences:
        sentences.append("The command below finds the new values.")
        yield _to_do(HeadroomConcern.REQUESTS, " ".join(sentences), gxsim_command("size", Option("--usage")))


def _ask_for_usage(result: Headroom) -> str:
    for note in result.notes:
        if (note.category, note.subject) == (UNKNOWN, "usage"):
            return f"A complete measurement: {brief_text(note.reason)}."
    top = Command("kubectl", ("top", "pods", "-A", "--containers"))
    return Sentence("The usage of the pods. Save the output of ", top, ", and add that file with ", Option("-f"), ".")


def _advise_on_load(result: Headroom) -> Iterator[Fix]:
    if (load := result.load) is None:
        return
    if load.down_paths:
        yield _to_do(HeadroomConcern.DOWN_PATHS, "Find and repair what is down.", gxsim_command("check"))
    yield from advise_on_path_outage(load.outages)
    if result.missed_objective:
        yield _to_do(HeadroomConcern.OBJECTIVE, "See which step delays or fails the requests.", gxsim_command("paths"))
