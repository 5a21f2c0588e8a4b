"""Report a drain of some nodes, or an upgrade of all."""

import shlex
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial, reduce
from typing import Any

from gxsim.analysis.base.fix_table import list_fixes
from gxsim.analysis.base.short_node_names import find_short_names
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.impact import worst_verdict
from gxsim.analysis.failures.outage.races import find_blocked_share, races_in_namespace
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.severe_harm import SevereHarm
from gxsim.analysis.failures.targets.stakes import Urgency
from gxsim.analysis.questions.drain.blockers import NO_API_SERVER, NODE_DOWN, PREEMPTED
from gxsim.analysis.questions.drain.drain_plan import DrainPlan
from gxsim.analysis.questions.drain.ranges import max_duration_s
from gxsim.analysis.questions.drain.upgrade_plan import NOT_READY, UpgradePlan, UpgradeRow
from gxsim.commands.failures.drain.report.drain_outages import (
    WHILE_BLOCKED,
    DrainRisks,
    Plan,
    describe_safeguards,
    lasts_while_blocked,
    outage_end,
    outage_end_of,
)
from gxsim.commands.failures.drain.report.table import detail_grids
from gxsim.loader.node_pools.node_sets import NodeSetKind, describe_node_set
from gxsim.model.base.notes import ABOUT_CONTROL_PLANE_NODES, ABOUT_OUTAGES
from gxsim.report.capacity.names import first_that_fits, join_nodes
from gxsim.report.common.advice import recovery_grids
from gxsim.report.common.answer import Answer, Detail, Essential
from gxsim.report.common.block import Foot, NextStep
from gxsim.report.common.document import tables_document
from gxsim.report.common.risk import Risk
from gxsim.report.common.short_node_names import with_short_node_names
from gxsim.report.failures.applications import with_assessment
from gxsim.report.failures.arrange_risks import attach_fixes
from gxsim.report.failures.event_blocks import build_event_blocks
from gxsim.report.failures.headlines import (
    EventWords,
    UserWording,
    describe_event,
    describe_outage,
    describe_problem,
    list_user_harms,
    name_in_headline,
)
from gxsim.report.failures.impact_table import impact_details
from gxsim.report.failures.impacts import background_clause
from gxsim.report.failures.overloads import overload_clause, overloaded_already_facts
from gxsim.report.failures.races import race_clause, race_facts, race_grids
from gxsim.report.failures.stores import with_store_notes
from gxsim.report.failures.unknown_starts import describe_unprobed
from gxsim.report.failures.user_harms import load_caveats
from gxsim.report.sections.node_pools import describe_pool_response, pool_grids
from gxsim.report.text.formatting import counted, duration, listed, time_range
from gxsim.simulation.dependencies.graph import GROUP
from gxsim.simulation.reasons import Cause
from gxsim.simulation.reasons.pools import CODES as POOL_CODES
from gxsim.simulation.upgrade import NO_API, NOT_BACK
from gxsim.util.sentences import Command, NamedNode, Option, Sentence

RUN_FIELDS = ("duration_s", "fastest_duration_s", "slowest_duration_s", "seed", "runs", "done_runs")
MAX_HARM_LENGTH = 60  # what the subject leaves of one line
BLOCKERS = {Cause.PDB: "a PDB", NODE_DOWN: "a node that is down", NO_API_SERVER: "an API server outage"}
STOP_REASONS = {NOT_BACK: "it is not Ready after its reboot", NO_API: "the API server is down"}


def drain_answer(
    plan: DrainPlan,
    namespace: str = "",
    *,
    with_fixes: bool = True,
) -> Answer:
    """Report whether a drain finishes and what it takes down, in *namespace* if one is given.

    If *with_fixes* is False, no fixes are simulated.
    """
    plan = replace(plan, namespace=namespace or plan.namespace)
    names = _shorten(plan, [node.node for node in plan.nodes.records()])
    subject = f"Draining {names[0]}" if len(names) == 1 else f"Draining {len(names)} nodes"
    if len(names) == 2:
        subject = first_that_fits(f"Draining {listed(names)}", subject, max_length=48)
    if plan.pool:
        subject = f"Draining {_name_nodes(plan)} at once"
    risks = DrainRisks(plan, plan.judged)
    fields = {name: getattr(plan, name) for name in (*RUN_FIELDS, "helped_s", "fastest_helped_s", "slowest_helped_s")}
    return _answer(
        plan,
        risks,
        with_fixes=with_fixes,
        headline=_headline(subject, plan, risks.all),
        findings=[
            *describe_pool_response(None, None if _explains_refusal(risks.all) else plan.pool_refusals),
            *_describe_endangered_nodes(plan),
        ],
        checked=list(_drain_facts(plan)),
        document=lambda: tables_document("DrainResult", plan.tables.values(), verdict=str(plan.verdict), **fields),
        about=ABOUT_OUTAGES,
    )


def upgrade_answer(
    plan: UpgradePlan,
    namespace: str = "",
    *,
    with_fixes: bool = True,
) -> Answer:
    """Report an upgrade of all nodes. The options are those of ``drain_answer``."""
    plan = replace(plan, namespace=namespace or plan.namespace)
    risks = DrainRisks(plan, plan.judged)
    headline = _headline(_name_upgrade(plan), plan, risks.all)
    if sealed := [str(store.workload) for store in plan.sealed_stores if store.is_certain]:
        headline += f" Somebody must unseal each restarted pod of {listed(sealed, 2)}."
    if {node.outcome for node in plan.nodes.records()} == {NOT_READY}:
        headline = "No node is Ready, so none can be drained."
    stops, length, quorum = list(_describe_stops(plan)), list(_describe_upgrade_time(plan)), _quorum_summary(plan)
    fields = {name: getattr(plan, name) for name in (*RUN_FIELDS, "keeps_quorum", "surge", "away_s")}
    fields["summary"] = [" ".join([*stops, *length]), headline, quorum]
    return _answer(
        plan,
        risks,
        with_fixes=with_fixes,
        headline=headline,
        findings=stops,
        checked=[
            *length,
            *([] if plan.keeps_quorum is False else [_with_dns(quorum, plan) if len(plan.quorums) else Detail(quorum)]),
        ],
        document=lambda: tables_document("UpgradeResult", plan.tables.values(), verdict=str(plan.verdict), **fields),
        about=(*ABOUT_OUTAGES, ABOUT_CONTROL_PLANE_NODES),
    )


def _name_upgrade(plan: UpgradePlan) -> str:
    """Name *plan* by what it does. Whether that is for an upgrade or only a reboot is unknown."""
    verb = "Replacing" if plan.surge else "Draining"
    if len(plan.nodes) == 1:
        return f"{verb} {_name_nodes(plan)}"
    return f"{verb} {_name_nodes(plan) if plan.is_partial else 'all nodes'} in turn"


def _name_nodes(plan: Plan) -> str:
    names = [node.node for node in plan.nodes.records()]
    if plan.pool:
        return describe_node_set(NodeSetKind.POOL, plan.pool, len(names))
    return _shorten(plan, names)[0] if len(names) == 1 else counted(len(names), "node")


def _shorten(plan: Plan, nodes: Sequence[str]) -> list[str]:
    assert plan.observed.classifier is not None
    short_names = find_short_names(plan.observed.classifier.state)
    return [short_names.get(node, node) for node in nodes]


def _explains_refusal(risks: Sequence[Risk]) -> bool:
    """Return True if the first of *risks*, which always has a block, says why no pool adds a node."""
    mechanism = risks[0].mechanism if risks else None
    return mechanism is not None and any(reason.code in POOL_CODES.values() for reason in mechanism.reasons)


def _answer(
    plan: Plan,
    risks: DrainRisks,
    *,
    with_fixes: bool,
    findings: Sequence[str],
    checked: Sequence[str],
    **fields: Any,
) -> Answer:
    """Build the Answer for a drain or an upgrade. *fields* are further fields of it, such as the headline."""
    advice, impacts, judge = plan.advice if with_fixes else {}, plan.impacts, plan.judged.judge
    races = races_in_namespace(plan.races, plan.namespace)
    harms = list_user_harms(judge, next(iter(_drop_blockers(risks.all)), None), impacts)
    fixes = list_fixes(plan.fixes) if with_fixes else []
    answer = Answer(
        verdict=plan.verdict,
        risks=attach_fixes(risks.open, fixes),
        blocks=list(build_event_blocks(fixes, impacts, races)),
        foot=Foot(
            findings=[
                *_describe_other_namespaces(plan),
                *describe_safeguards(plan, risks.open),
                *race_facts(races),
                *overloaded_already_facts(impacts),
                *findings,
            ],
            checked=[*checked, *risks.describe_settled(), *describe_pool_response(plan.new_nodes, None)],
            assumed=[*load_caveats(impacts, harms, plan.beginning), *_list_assumed(plan)],
            not_checked=[*_list_unchecked(plan)],
            next_step=_choose_next_step(plan),
        ),
        details=lambda: [
            impact_details(map(risks.wording.describe, risks.wording.impacts)),
            *race_grids(races),
            *detail_grids(plan),
            *pool_grids(plan.new_nodes, plan.pool_refusals),
            *recovery_grids(advice),
        ],
        list_tables=lambda: plan.tables,
        beginning=plan.beginning,
        cluster_wide_parts="blockers, side effects, times and quorums",
        unfiltered_tables=("impacts", "root_causes", "obstacles", "upgrade_quorums"),
        **fields,
    )
    answer = with_assessment(answer, plan.assessment)
    answer = with_store_notes(answer, plan.impacts, plan.assessment)
    return with_short_node_names(answer, judge.classifier.state)


def _describe_other_namespaces(plan: Plan) -> Iterator[str]:
    """Name the severe harm that the limit to one namespace hides, because it still fails the command."""
    severe = plan.for_cluster().severe_impacts if plan.namespace else []
    shown = {impact.object for impact in plan.impacts}
    if names := list(dict.fromkeys(item.impact.name for item in severe if item.impact.object not in shown)):
        yield f"Outside {plan.namespace}, the drain does severe harm to {listed(names, 3)}."


def _headline(subject: str, plan: Plan, risks: Sequence[Risk]) -> str:
    """Continue *subject* with what blocks *plan* and what it harms, or else with how long it takes."""
    harm, obstacle = _describe_harm(plan, risks), ""
    if plan.done_runs < plan.runs:
        obstacle = _blockage(plan, risks)
    elif isinstance(plan, UpgradePlan) and plan.is_forced:
        obstacle = f"waits for a PDB{_name_blockers(risks)}, then deletes pods by force"
    is_harm_worse = any(risk.stake.severe_harm for risk in risks)
    if harm.clause and obstacle and is_harm_worse:
        return f"{subject} {harm.brief or harm.clause}. In addition, it {obstacle}."
    if harm.clause and obstacle:  # whatever else is cut, the headline names the blockers
        return f"{subject} {obstacle}. It also {harm.brief or harm.clause}."
    if harm.clause:
        return harm.complete(subject)
    if obstacle:
        return f"{subject} {obstacle}."
    services = f"no Service in {plan.namespace}" if plan.namespace else "no Service"
    return f"{subject} takes {_total_time(plan)}; {services} goes down."


def _describe_harm(plan: Plan, risks: Sequence[Risk]) -> EventWords:
    """Say what *plan* harms, beginning with the first of *risks*. The clause is "" if it does no harm."""
    judge, impacts, races = plan.judged.judge, plan.impacts, races_in_namespace(plan.races, plan.namespace)
    harmed = sorted(_drop_blockers(risks), key=lambda risk: -(risk.stake.severe_harm or 0))
    if erased := [risk for risk in harmed if risk.stake.severe_harm is SevereHarm.LOST_DATA]:
        return _describe_lost_data(plan, judge, erased, [risk for risk in harmed if risk.stake.is_down])
    if outages := describe_event(judge, harmed, partial(_describe_length, plan), _word_users(plan)):
        return outages
    worst = [impact for impact in impacts if impact.verdict is worst_verdict(impacts)]
    clause = overload_clause(worst, outage_end(plan), plan.beginning) or race_clause(races)
    noticed = [risk for risk in harmed if risk.impacts[0].verdict > Verdict.OK and not risk.impacts[0].is_pause]
    if worst_verdict(impacts).is_error:  # known harm precedes a failover that is undecided
        noticed.sort(key=lambda risk: risk.impacts[0].is_undecided_failover)
    noticed.sort(key=lambda risk: risk.impacts[0].is_preexisting)
    if noticed and not clause:
        clause = _describe_lesser_harm(name_in_headline(judge, noticed[0]), noticed[0])
    return EventWords(clause or background_clause(impacts))


def _describe_lost_data(plan: Plan, judge: Judge, erased: Sequence[Risk], outages: Sequence[Risk]) -> EventWords:
    """Name the *erased* data, and then the first of *outages*."""
    loss = describe_problem(judge, erased, "")
    if not outages:
        return EventWords(loss)
    first = outages[0]
    is_same = {risk.subject for risk in erased} == {first.subject}
    subject = "it" if is_same else name_in_headline(judge, first)
    outage = describe_outage(subject, _describe_length(plan, first), [first])
    return EventWords(f"{loss}, and {outage}", brief=loss)


def _describe_lesser_harm(name: str, risk: Risk) -> str:
    impact = risk.impacts[0]
    if impact.missing_pods:
        return f"leaves {name} with fewer ready pods"
    if risk.stake.loses_data:
        return f"restarts {name} without its local data"
    if impact.verdict >= Verdict.OUTAGE:
        return f"breaks the quorum of {risk.subject}" if impact.object.kind == GROUP else f"interrupts {name}"
    if impact.verdict is Verdict.DEGRADED:
        return f"degrades {name}"
    return f"has side effects on {name}" if impact.verdict is Verdict.WARNING else f"may take down {name}"


def _describe_length(plan: Plan, risk: Risk) -> str:
    """Say how long the outage of *risk* lasts, as in "for 5-6m" or "until uncordon"."""
    impact = risk.impacts[0]
    if impact.is_permanent:
        return outage_end_of(plan, impact)
    if not impact.downtimes_s:
        return ""
    length = f"for {time_range(impact.downtimes_s)}"
    return f"{length} {WHILE_BLOCKED}" if lasts_while_blocked(impact) else length


def _drop_blockers(risks: Sequence[Risk]) -> list[Risk]:
    return [risk for risk in risks if risk.stake.urgency is not Urgency.BLOCKS_DRAIN]


def _word_users(plan: Plan) -> UserWording | None:
    """Return the wording of what the Model's users notice, or None if a blocker leaves its length open."""
    if any(map(lasts_while_blocked, plan.impacts)):
        return None
    return UserWording(plan.impacts, lambda harm: outage_end_of(plan, harm.impacts[0]), plan.beginning, MAX_HARM_LENGTH)


def _blockage(plan: Plan, risks: Sequence[Risk]) -> str:
    """Say why or how often *plan* does not finish, as a phrase such as "is blocked in 2 of 5 runs"."""
    if plan.done_runs:
        return f"is blocked in {plan.runs - plan.done_runs} of {plan.runs} runs"
    causes = {obstacle.cause for obstacle in plan.obstacles.records() if obstacle.blocks}
    share = find_blocked_share(plan.races)
    orders = f" in {share.affected} of {share.orders} scheduling orders" if share else ""
    if Cause.PDB in causes and (names := _list_blockers(risks))[1:]:  # an operator's PDB may stand for its own rule
        return f"is blocked by {listed(names, 3)}{orders}"
    if blockers := [text for cause, text in BLOCKERS.items() if cause in causes]:
        return f"is blocked by {blockers[0]}{_name_blockers(risks) if Cause.PDB in causes else ''}{orders}"
    return f"does not finish{orders}" if isinstance(plan, UpgradePlan) else f"times out{orders}"


def _name_blockers(risks: Sequence[Risk]) -> str:
    """Name the workloads that stall the drain, in brackets after a space. Return "" for none."""
    names = _list_blockers(risks)
    return f" ({listed(names, 3)})" if names else ""


def _list_blockers(risks: Sequence[Risk]) -> list[str]:
    return list(dict.fromkeys(risk.name for risk in risks if risk.stake.urgency is Urgency.BLOCKS_DRAIN))


def _total_time(plan: Plan) -> str:
    """Format the duration of the drain or upgrade as a range from the fastest to the slowest pod timings."""
    return time_range([plan.fastest_duration_s, plan.slowest_duration_s])


def _drain_facts(plan: DrainPlan) -> Iterator[str]:
    names = [node.node for node in plan.nodes.records()]
    if len(names) > 1:
        yield Essential(f"Drain order, with all cordoned first: {join_nodes(_shorten(plan, names), 60)}.")
    if plan.helped_s is not None:
        yield f"Once unblocked, the drain takes {time_range([plan.fastest_helped_s, plan.slowest_helped_s])}."
    elif plan.fastest_duration_s is not None and not len(plan.pods):
        yield "There are no pods to evict."
    elif plan.fastest_duration_s is not None:
        yield _with_dns(f"The drain evicts {counted(len(plan.pods), 'pod')} in {_total_time(plan)}.", plan)


def _describe_endangered_nodes(plan: DrainPlan) -> Iterator[str]:
    if len(plan.nodes) > 1 and (blocked := [node.node for node in plan.nodes.records() if node.ends_s is None]):
        yield f"The drain does not finish on {join_nodes(_shorten(plan, blocked), 64)}."
    if plan.only_control_plane_node:
        node = join_nodes(_shorten(plan, [plan.only_control_plane_node]), 32)
        yield f"{node} is the only control-plane node; rebooting it stops the API server."


def _choose_next_step(plan: Plan) -> NextStep | None:
    """Suggest the real drain of a single node, if it is safe."""
    if not isinstance(plan, DrainPlan) or len(plan.nodes) != 1:
        return None
    is_safe = plan.done_runs == plan.runs and not any(impact.verdict > Verdict.WARNING for impact in plan.impacts)
    if not is_safe or len(plan.races) or plan.verdict.is_error or plan.fails_on():
        return None
    program, *arguments = shlex.split(plan.commands[0])
    has_changes = plan.beginning and plan.beginning.changes
    purpose = "Make the changes above, then drain the node" if has_changes else "Drain the node"
    return NextStep(purpose, Command(program, tuple(arguments)))


def _describe_stops(plan: UpgradePlan) -> Iterator[str]:
    """Yield sentences on the nodes at which the upgrade stops."""
    nodes = [node for node in plan.nodes.records() if node.outcome != NOT_READY]
    stops = [node for node in nodes if node.blocked or node.ends_s is None]
    if stops:
        first, reason = stops[0], STOP_REASONS.get(stops[0].outcome, "an eviction is blocked")
        if first.blocked and first.provider:
            reason = f"{first.provider} gives up on a drain after {duration(first.timeout_s)}"
        again = f" and at {counted(len(stops) - 1, 'later node')}" if stops[1:] else ""
        yield Sentence(
            "The drain stops at ",
            NamedNode(first.node),
            f" (node {nodes.index(first) + 1} of {len(nodes)}){again}: {reason}.",
        )
    if forced := [node for node in nodes if node.forced]:
        names = join_nodes(_shorten(plan, [node.node for node in forced]), 40)
        yield f"{forced[0].provider} waits {duration(forced[0].timeout_s)} for {names}, and then ignores PDBs."


def _describe_upgrade_time(plan: UpgradePlan) -> Iterator[str]:
    nodes = [node for node in plan.nodes.records() if node.outcome != NOT_READY]
    if not nodes or any(node.ends_s is None for node in nodes):
        return
    fastest_s = reduce(max_duration_s, (node.fastest_ends_s for node in nodes))
    times_s = [fastest_s, reduce(max_duration_s, (node.slowest_ends_s for node in nodes))]
    action = "replacing" if plan.surge else "draining and rebooting"
    pace = f"{plan.surge} at a time" if plan.surge > 1 else "one at a time"
    subject = f"Once unblocked, {action}" if any(node.blocked for node in nodes) else action.capitalize()
    yield f"{subject} {counted(len(nodes), 'node')} takes {time_range(times_s)}, {pace}."


def _quorum_summary(plan: UpgradePlan) -> str:
    """Say which consensus groups become unavailable during the upgrade, or that quorum holds or was not checked."""
    groups = plan.observed.quorums
    if lost := [group.name for group in groups if group.downtime.occurs]:
        return f"Unavailable at times: {listed(lost)}."
    if not groups:
        return "Quorum was not checked: the input shows no consensus group."
    return f"Quorum holds for {listed([group.name for group in groups], 4)}."


def _with_dns(fact: str, plan: Plan) -> str:
    """Add to *fact* that cluster DNS stays up, if *plan* evicts one of its pods and leaves no doubt about that."""
    dns = plan.observed.kept_dns
    if dns and dns.is_certain(plan.cluster_impacts, plan.gaps, plan.namespace):
        return f"{fact} Cluster DNS stays up."
    return fact


def _list_unchecked(plan: Plan) -> Iterator[str]:
    if isinstance(plan, UpgradePlan):
        if skipped := [node.node for node in plan.nodes.records() if node.outcome == NOT_READY]:
            yield f"Not Ready, so skipped: {join_nodes(_shorten(plan, skipped), 60)}."
        if plan.runs == 1 and not len(plan.races) and any(row.cause == PREEMPTED for row in plan.obstacles.records()):
            yield Sentence("Which pods are preempted may vary; use ", Option("--runs", "24"), ".")
    unprobed = [impact.name for impact in plan.unprobed_starts if not (impact.dependency or impact.is_background)]
    if unprobed and plan.done_runs and not (plan.assessment and plan.assessment.fails):
        yield describe_unprobed(unprobed)


def _list_assumed(plan: Plan) -> Iterator[str]:
    if plan.done_runs == plan.runs and plan.slowest_duration_s is None:
        yield _describe_slow_drain(plan)
    if isinstance(plan, UpgradePlan) and plan.is_away_assumed:
        step = "new node or reboot" if plan.surge else "reboot"
        yield Sentence(
            f"Each {step} takes {duration(plan.away_s)}. For another time, add ", Option("--for", "DURATION"), "."
        )
    if plan.assumed:
        targets = " Targets are judged by the usual times." if plan.assessment else ""
        yield f"The input does not show how long pods take to {plan.assumed}, so times are ranges.{targets}"


def _describe_slow_drain(plan: Plan) -> str:
    """Name the first node whose drain times out only with the slowest pod timings."""
    late = [
        node.node
        for node in plan.nodes.records()
        if (isinstance(node, UpgradeRow) and node.slowest_blocked) or node.slowest_drain_s is None
    ]
    drain = Sentence("the drain of ", NamedNode(late[0])) if late else "a drain"
    return Sentence("If pods take their whole grace period to stop, or start slowly, ", drain, " times out.")
