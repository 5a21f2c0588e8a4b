"""The report of ``gxsim survive`` for one cluster."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import islice
from typing import Any

from gxsim.analysis.base.assumed_load import Assumption
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.outage.damage import (
    AREAS,
    ONE_NODE,
    REGIONS,
    SPOT_POOLS,
    TWO_NODES,
    ZONES,
    Damage,
    EvaluationMethod,
)
from gxsim.analysis.outage.effects import CriticalDomain, Effect, Overloaded
from gxsim.analysis.outage.impact import Impact
from gxsim.analysis.remediation.advice_tables import advised_patches
from gxsim.analysis.remediation.chooser import propose_for_luck, propose_for_standbys
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.state.service_status import ServiceStatus
from gxsim.analysis.targets.applications import without_users
from gxsim.analysis.targets.assessment import APPLICATIONS, ApplicationOutcome
from gxsim.analysis.targets.exceptions import EXCEPTIONS
from gxsim.analysis.targets.judge import Status
from gxsim.analysis.targets.root_causes import ROOT_CAUSES, Harm
from gxsim.commands.failures.lose.report.screen import loss_fixes
from gxsim.commands.failures.lose.result import LossAnswer
from gxsim.commands.failures.survive.cause_groups import CAUSE_GROUPS
from gxsim.commands.failures.survive.damage_search import PRINTED_ROWS
from gxsim.commands.failures.survive.planning import propose_for_spot
from gxsim.commands.failures.survive.report.cause_table import is_design_problem, list_design_fixes, list_problems
from gxsim.commands.failures.survive.report.drift import drift_caveats
from gxsim.commands.failures.survive.report.root_causes import summarise_accepted_risks
from gxsim.commands.failures.survive.report.score import score_grids, score_notes
from gxsim.commands.failures.survive.report.table import (
    area_noun,
    coverage_caveats,
    detail_grids,
    main_grid,
)
from gxsim.commands.failures.survive.result import IGNORES_REPAIR, Survival
from gxsim.model.base.notes import ABOUT_CONTROL_PLANE_NODES, ABOUT_OUTAGES
from gxsim.model.spec.suite import Disruption
from gxsim.report.capacity.names import MAX_TWO_LINES, first_that_fits, join_names
from gxsim.report.common.advice import advice_caveats, as_sentence, no_fix_facts
from gxsim.report.common.answer import Answer, Essential, FixLine
from gxsim.report.common.assumed import assumed_caveats, mark_assumed
from gxsim.report.common.caveats import has_assumed_nodes
from gxsim.report.common.document import tables_document
from gxsim.report.common.proposals import proposal_fix
from gxsim.report.common.short_node_names import shorten_nodes, with_short_node_names
from gxsim.report.common.unknown import groups_note
from gxsim.report.failures.application_problems import ApplicationProblem
from gxsim.report.failures.applications import (
    list_shown,
    suite_caveats,
    suite_facts,
    suite_fields,
    targets_sentence,
    with_accepted_risks,
)
from gxsim.report.failures.cause_problems import describe_leading_failures
from gxsim.report.failures.connection_errors import detection_facts, error_clause, error_fixes
from gxsim.report.failures.effects import NAMES, describe_effect
from gxsim.report.failures.impacts import background_names
from gxsim.report.failures.leading_problem import order_fixes
from gxsim.report.failures.luck import luck_clause
from gxsim.report.failures.missing_nodes import describe_missing_nodes, explain_how_to_add_nodes
from gxsim.report.failures.overloads import describe_lack, overload_facts, overload_fixes, overloaded_names, with_load
from gxsim.report.failures.quorum_risks import describe_quorum_risks
from gxsim.report.failures.stores import with_store_notes
from gxsim.report.failures.unknown_starts import unknown_starts_grid
from gxsim.report.failures.unseen import (
    absent_backends_clause,
    absent_backends_grid,
    list_undecided,
    unseen_grid,
    with_absent_backends,
    with_unseen,
)
from gxsim.report.text.formatting import UNTIL_REPAIR, approximate_duration, counted, listed, plural
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.report.text.short_names import list_whole_names
from gxsim.simulation.dependencies.graph import SERVICE

ABOUT_SURVIVAL = (*ABOUT_OUTAGES, ABOUT_CONTROL_PLANE_NODES)
# Building the document would search for the gains of the score.
KNOWN_TABLES = (
    *(APPLICATIONS.name, CAUSE_GROUPS.name, ROOT_CAUSES.name),
    *("failing_by_loss", "not_restartable", "score", "service_scores"),
)
NOTHING_TO_TEST = "No simulated workload has any replicas, so there is nothing to test."
MIN_COUNTED = 3  # fewer applications are plain from the table
MAX_UNDECIDED_WIDTH = 44
MAX_PAUSED_WIDTH = 72


def survive_answer(
    result: Survival,
    *,
    options: Sequence[str] = (),
    command: Sequence[str] = (),
    with_fixes: bool = True,
    with_causes: bool = True,
) -> Answer:
    """Report what failures do to each application.

    *options* are added to the suggested ``gxsim lose``. *command* is the full command line of this run, which the fixes
    repeat. Fixes and the table of causes take further runs, which *with_fixes* and *with_causes* can turn off.
    """
    problems = list_problems(result)
    table = main_grid(result, problems)
    facts = list(_facts(result, table))
    worst = _find_leading_failure(result, problems)
    decision = _find_only_shown_decision(result, problems) if with_fixes else None
    searches = with_fixes and decision is None
    loss = result.explain(worst) if worst and searches and result.has_advice else None
    for_pending = result.propose_for_pending(loss.advice if loss else {}) if searches else None
    if decision:
        fixes = [decision]
    elif loss:
        fixes = _fixes(result, loss, command, for_pending, problems)
    else:
        fixes = overload_fixes(_overloads(result) if with_fixes else ())
        fixes += [proposal_fix(for_pending)] if for_pending else []
    if result.verdict is not Verdict.OK and (spot := propose_for_spot(result.single_points(SPOT_POOLS), result.judge)):
        fixes.insert(1, proposal_fix(spot))
    if with_fixes:
        design_fixes = list_design_fixes(result, problems)
        # A workload may need a backup and a failover. Their fixes have one subject, so this order decides.
        leading = 1 if design_fixes and is_design_problem(problems[0]) else 0
        fixes = [*design_fixes[:leading], *fixes, *design_fixes[leading:]]
    fixes += (fix for fix in error_fixes(result.assessment) if fix not in fixes)
    if not result.verdict.is_error:
        fixes += map(proposal_fix, propose_for_luck(result.assessment.lucky))
    if loss and not for_pending and not propose_for_standbys(loss.health.timeline.state, loss.impacts):
        facts += no_fix_facts(loss.advice)
    answer = Answer(
        verdict=result.verdict,
        headline=survive_headline(result, problems),
        bound=NOTHING_TO_TEST if result.is_idle else "",
        table=table,
        facts=facts,
        fixes=fixes,
        caveats=[*_caveats(result), *(advice_caveats(loss.advice) if loss else ())],
        details=lambda: [
            *detail_grids(result, with_causes=with_causes),
            unseen_grid(result.assessment),
            absent_backends_grid(result.assessment),
            unknown_starts_grid(result.assessment),
            *score_grids(result.score),
            _coverage_grid(result),
        ],
        document=lambda: _document(result),
        main_table=result.matrix.name,
        known_tables=(result.matrix.name, result.failing_before.name, *KNOWN_TABLES),
        beginning=result.beginning,
        about=ABOUT_SURVIVAL,
        reports_baseline=bool(len(result.failing_before)),
        unfiltered_tables=(APPLICATIONS.name, CAUSE_GROUPS.name, ROOT_CAUSES.name, EXCEPTIONS.name),
        cluster_wide_parts="the control plane and node loads",
    )
    impacts = (judgement.impact for judgement in result.assessment.judgements)
    answer = with_absent_backends(with_unseen(answer, result.assessment), result.assessment)
    answer = with_store_notes(answer, impacts, result.assessment)
    fixes = order_fixes(answer.fixes, problems) if with_fixes else list(answer.fixes)
    # A plan cannot help if the first row needs a decision, so its failure is the better next step.
    has_patches = bool(loss and advised_patches(loss.advice)) and not (fixes and fixes[0].is_decision)
    if result.lacks_nodes:
        fixes.insert(0, FixLine(Essential(explain_how_to_add_nodes(result.beginning))))
    answer = replace(answer, fixes=fixes, next_command=_next_command(result, options, worst, has_patches=has_patches))
    return with_short_node_names(answer, result.judge.classifier.state)


def _find_only_shown_decision(result: Survival, problems: Sequence[ApplicationProblem]) -> FixLine | None:
    """Return the decision that the first of *problems* needs, if the default screen has no space for further fixes.

    A search for those takes more runs, and the screen would only count what it finds.
    """
    if not (result.is_on_default_screen and result.has_advice) or len(problems) <= PRINTED_ROWS:
        return None
    proposal = problems[0].proposal
    if proposal is None or not proposal.is_decision:
        return None
    fix = replace(proposal_fix(proposal), remainder="Other fixes: -v")
    if proposal.objections and not fix.brief:
        return replace(fix, brief=f"Decide on {proposal.name}: {proposal.objections[0]}.")
    return fix


def _find_leading_failure(result: Survival, problems: Sequence[ApplicationProblem]) -> Damage | None:
    """Return the node failure that sets off the first of *problems* that any does, or else the worst failure."""
    damages = {damage.failure.name: damage for damage in result.single_points()}
    for problem in problems:
        cause = problem.root_cause
        if cause and cause.failure is Disruption.NODE and cause.failed and not cause.lead.impact.recovery:
            return damages.get(cause.failed[0]) or next(iter(damages.values()), None)
    return next(iter(damages.values()), None)


def _fixes(
    result: Survival,
    worst: LossAnswer,
    command: Sequence[str],
    for_pending: Proposal | None,
    problems: Sequence[ApplicationProblem],
) -> list[FixLine]:
    """Return the fixes of ``gxsim lose`` for the *worst* failure. *command* is the ``gxsim survive`` command line."""
    options = [word for word in command[2:] if word != "--score"]
    lose = [command[0], "lose", *(target.name for target in worst.targets), *options] if command else []
    fixes = loss_fixes(worst, lose, for_pending, problems)
    helped = for_pending.workloads if for_pending else frozenset()
    unfixed = [ref for ref in result.list_unfixed(worst) if str(ref) not in helped]
    if fixes and unfixed:
        others = f"Other nodes take down {counted(len(unfixed), 'more workload')}."
        fixes[0] = replace(fixes[0], remainder=others)
    return fixes


def survive_headline(result: Survival, problems: Sequence[ApplicationProblem] | None = None) -> str:
    """Say what the most important failure does, and how many applications miss their target or go down.

    Pass the *problems* of *result* if they are at hand.
    """
    headline = _main_finding(result, list_problems(result) if problems is None else problems)
    if result.lacks_nodes:
        headline = f"{describe_missing_nodes(result.beginning)} {headline}"
    return shorten_nodes(with_accepted_risks(headline, result.assessment), result.judge.classifier.state)


def _main_finding(result: Survival, problems: Sequence[ApplicationProblem]) -> str:
    assessment = result.assessment
    if result.is_idle and not result.already_down:
        return NOTHING_TO_TEST
    if result.runs_nothing:
        return "No pod is running even before a failure."
    targets = targets_sentence(assessment)
    leading = describe_leading_failures(assessment, problems, result.beginning)
    if result.has_one_node:
        risk = "The only node is a single point of failure."
    elif assessment.applications_with(Status.VIOLATED):
        is_only_overload = all(cause.harm is Harm.OVERLOAD for cause in assessment.open_causes)
        risk = f"{leading} {mark_assumed(targets, _find_assumption(result) if is_only_overload else None)}".strip()
        if leading:
            count = len(assessment.applications_with(Status.VIOLATED))
            brief = f"{leading} {counted(count, 'target')} {plural(count, 'is', 'are')} missed."
            risk = first_that_fits(risk, brief, max_length=MAX_TWO_LINES)
    elif leading and result.verdict >= Verdict.AT_RISK:
        others = targets if assessment.undecided else _count_outages(result)
        both = leading if result.lacks_nodes else f"{leading} {others}".strip()
        risk = first_that_fits(both, leading, max_length=MAX_TWO_LINES)
    else:
        risk = targets if assessment.fails and not assessment.gaps else ""
    if down := _list_down_now(result, problems):
        ongoing = f"{listed(down, 1)} {plural(len(down), 'is', 'are')} down now"
        candidates = (f"{ongoing}. {text}".strip() for text in (risk, leading or risk, ""))
        return first_that_fits(*candidates, max_length=MAX_TWO_LINES)
    if risk:
        return risk
    if result.judge.suite and not result.verdict.is_error and (targets or assessment.accepted_risks):
        sentence, reservation = targets or "No other outage follows a node failure.", _reservation(result)
        return f"{sentence.removesuffix('.')}, but {reservation}." if reservation else sentence
    return _lesser_finding(result)


def _list_down_now(result: Survival, problems: Sequence[ApplicationProblem]) -> list[str]:
    """Name what is down without any failure, beginning with what the first row is about."""
    leading = problems[0].root_cause if problems else None
    impacts = [judgement.impact for judgement in leading.judgements] if leading else []
    return sorted(result.already_down, key=lambda name: result.down_now.get(name) not in impacts)


def _count_outages(result: Survival) -> str:
    """Count the applications that go down and those that stay down, unless a target decides. Return "" for few."""
    assessment = result.assessment
    felt = [item for item in assessment.judgements if item.status is Status.UNTARGETED and item.impact.is_felt]
    down = without_users({item.application for item in felt})
    if len(down) < MIN_COUNTED:
        return ""
    staying = len(without_users({item.application for item in felt if item.downtime_s == math.inf}))
    share = f"{len(down)} of {counted(len(without_users(assessment.applications)), 'application')}"
    if staying == len(down):
        return f"Node failures take down {share} {UNTIL_REPAIR}."
    remark = f", {staying} {UNTIL_REPAIR}" if staying else ""
    return f"Node failures take down {share}{remark}."


def _lesser_finding(result: Survival) -> str:
    nodes = len(result.nodes)
    for node, services in result.at_risk.items():
        return f"Losing {node} may take down {join_names(services, 32)}, depending on scheduling order."
    if result.overloading():
        return _overload_headline(result)
    risks = (item.impact for item in result.assessment.judgements if item.is_risk and item.failure is Disruption.NODE)
    if clause := error_clause(risks, UNTIL_REPAIR, with_name=True):
        return f"After a node failure, {clause}."
    if result.may_overload:
        return f"A node failure may overload {overloaded_names(result.may_overload)}."
    if ONE_NODE not in result.possible:
        return "Single node failures were not simulated."
    if inconclusive := result.inconclusive_nodes:
        return f"No single point of failure found, but {inconclusive} of {nodes} nodes are inconclusive."
    scope = f" for {result.namespace}" if result.namespace else ""
    reservation = _reservation(result)
    return f"No node is a single point of failure{scope}{f', but {reservation}' if reservation else ''}."


def _overload_headline(result: Survival) -> str:
    assert result.start is not None
    damages = result.overloading()
    overloads = [impact for damage in damages for impact in damage.overloads]
    if already := [impact for impact in overloads if impact.payload_as(Overloaded).was_overloaded]:
        lack = describe_lack(already)
        verb = "are" if lack.endswith("s") else "is"
        headline = f"Even with all nodes up, there {verb} {lack} for {overloaded_names(already)}."
    else:
        nodes = damages[0].label if len(damages) == 1 else f"any of {len(damages)} nodes"
        headline = f"Losing {nodes} overloads {overloaded_names(overloads)}."
    return mark_assumed(with_load(headline, result.start.case.cluster.load), _find_assumption(result))


def _single_points(count: int) -> str:
    return plural(count, "is a single point of failure", "are single points of failure")


def _unsafe_areas(result: Survival) -> list[str]:
    """Count the zones and regions that are single points of failure, as phrases such as "1 of 3 zones"."""
    counts = {kind: len(result.single_points(kind)) for kind in AREAS}
    return [
        f"{count} of {counted(result.possible[kind], area_noun(result, kind))}"
        for kind, count in counts.items()
        if count
    ]


def _reservation(result: Survival) -> str:
    """Return the clause that follows "No node is a single point of failure, but", or "" if nothing else is wrong."""
    if clause := luck_clause(result.assessment) or absent_backends_clause(result.assessment):
        return clause
    if count := len(result.without_pods):
        return f"{counted(count, 'Service')} {plural(count, 'selects', 'select')} no pods"
    areas = () if result.judge.suite.relaxes else AREAS
    for kind in areas:
        if count := len(result.single_points(kind)):
            predicate = _single_points(count) if result.judge.suite else plural(count, "is", "are")
            return f"{_unsafe_areas(result)[0]} {predicate}"
    for kind in areas:
        if damages := result.overloading(kind):
            return f"losing a {area_noun(result, kind)} overloads {overloaded_names(damages[0].overloads)}"
    if result.quorum_warnings:
        return f"a quorum depends on one {result.quorum_warnings[0].payload_as(CriticalDomain).failure.kind}"
    impacts = result.assessment.unsettled
    if any(impact.is_overload and not impact.is_background for impact in impacts):
        return "some failures cause a brief overload"
    if at_risk := {item.name for item in impacts if item.effect is Effect.AT_RISK and item.object.kind == SERVICE}:
        return f"{counted(len(at_risk), 'Service')} may lose a dependency"
    if harmful := [impact for impact in impacts if impact.verdict is not Verdict.OK or impact.missing_pods]:
        worst = max(harmful, key=lambda impact: (impact.loses_files, impact.verdict))
        names = [*dict.fromkeys(impact.name for impact in impacts if impact.effect is worst.effect)]
        return describe_effect(worst).summary.replace(NAMES, listed(names, 2))
    if result.cannot_restart:
        return "some pods cannot restart"
    return "rollouts are not judged here" if result.judge.suite.rollout_targets else ""


def _overloads(result: Survival) -> Sequence[Impact]:
    """Return the overloads of the worst node failure that has any, or else of the worst zone or region.

    Single points of failure matter more, so there are none then.
    """
    if result.single_points() or result.verdict is Verdict.OK:
        return ()
    damages = (damage for kind in (ONE_NODE, *AREAS) for damage in result.overloading(kind))
    return next((damage.overloads for damage in damages), result.may_overload)


def _facts(result: Survival, table: Grid) -> Iterator[str]:
    yield from _list_undecided_clients(result)
    if not result.runs_nothing and (summary := " ".join(_summary(result))):
        yield summary
    yield from _describe_spot_outages(result)
    if result.quorum_warnings:
        yield describe_quorum_risks(result.quorum_warnings)
    yield from suite_facts(result.assessment)
    if result.already_down and table.name != result.failing_before.name:
        yield from (f"{name}: {cause}." for name, cause in islice(result.already_down.items(), 1))
    if result.runs_nothing:
        return
    if not (result.lacks_nodes or result.assessment.outcomes or result.judge.suite.relaxes):
        yield from _resilience(result)
    yield from overload_facts(_overloads(result))
    if not (result.judge.suite.relaxes or result.verdict.is_error):
        yield from detection_facts(damage for damage in result.damages if damage.kind == ONE_NODE)
    if not has_assumed_nodes(result.beginning):
        yield from _unsafe_pairs(result)
    missed = {judgement.impact.object for judgement in result.assessment.judgements if judgement.fails}
    down = (impact for damage in result.unsafe() for impact in damage.down)
    if paused := background_names(impact for impact in down if impact.object not in missed):
        yield f"Only paused (background): {list_whole_names(paused, MAX_PAUSED_WIDTH)}."
    planned = result.beginning.services_with(ServiceStatus.PLANNED) if result.beginning else []
    without_pods = [
        name for name in result.failing_before.columns["service"] if name not in (*planned, *result.down_now)
    ]
    if without_pods and not result.already_down:
        yield f"Services that select no pods: {listed(without_pods, 2)}."
    if result.cannot_restart:
        yield f"Pods of {listed(result.cannot_restart, 2)} cannot restart; see gxsim check."
    if webhooks := sorted({name for names in result.matrix.columns["lost_webhooks"] for name in names}):
        yield f"Webhooks that reject new pods during some failures: {listed(webhooks, 2)}."
    if services := sorted({name for names in result.matrix.columns["back_earlier"] for name in names}):
        yield f"A failover to another pod would restore {listed(services, 2)} sooner."


def _describe_spot_outages(result: Survival) -> Iterator[str]:
    """Yield a sentence on what a Spot reclaim takes down in production. The table has only failures of nodes."""
    if not (impacts := result.spot_outages):
        return
    names, first = list(dict.fromkeys(impact.name for impact in impacts)), impacts[0]
    length = f" for {approximate_duration(first.downtime_s)}" if first.downtime_s else ""
    length = f" {UNTIL_REPAIR}" if first.is_permanent else length
    others = f", and {counted(len(names) - 1, 'more workload')}" if names[1:] else ""
    yield Essential(f"A Spot reclaim takes down {names[0]}{length}{others}.")


def _list_undecided_clients(result: Survival) -> Iterator[str]:
    """Yield a sentence on the undecided applications that have no row, because their cause misses a target."""
    assessment = result.assessment
    with_row = {cause.application for cause in assessment.open_causes}
    clients = [item for item in assessment.undecided if item not in with_row and not assessment.find_unseen(item)]
    if not (clients and assessment.applications_with(Status.VIOLATED)):
        return
    names = list_whole_names(list(map(assessment.judge.applications.label, clients)), MAX_UNDECIDED_WIDTH)
    doubts = (item for item in assessment.judgements if item.fails and item.application in clients)
    if all(item.impact.effect is Effect.AT_RISK and not item.unknown_start for item in doubts):
        yield f"Undecided: {names}. Fix the above, or declare needs in a Model."
    else:
        yield f"Undecided: {names}. Fix the causes above first."


def _summary(result: Survival) -> Iterator[str]:
    """Yield sentences that count the applications without a row, and the single points of failure."""
    assessment = result.assessment
    with_rows = list_shown(assessment)
    others = len(without_users(assessment.applications)) - len(without_users(with_rows))
    if result.verdict is Verdict.OK and (accepted := summarise_accepted_risks(assessment)):
        yield accepted
    elif others and with_rows and not result.has_one_node:
        is_uncertain = result.inconclusive_nodes or result.lacks_nodes or _may_miss_races(result)
        outage = "known outage" if is_uncertain else "outage"
        yield f"{others} {plural(others, 'other application has', 'other applications have')} no {outage}."
    if has_assumed_nodes(result.beginning):  # It is arbitrary how many of them run the pods.
        return
    nodes = len(result.single_points()) if result.verdict.is_error else 0
    # Without Nodes, those that run no visible pod are not known.
    share = counted(nodes, "node") if result.lacks_nodes else f"{nodes} of {len(result.nodes)} nodes"
    areas = [] if result.judge.suite.relaxes and not result.verdict.is_error else _unsafe_areas(result)
    if parts := [share, *areas] if nodes else areas:
        count = nodes + sum(len(result.single_points(kind)) for kind in AREAS)
        yield f"{listed(parts)} {_single_points(count)}."


def _resilience(result: Survival) -> Iterator[str]:
    """Yield a sentence on how many Services survive every single node failure."""
    if result.resilient_percent is not None:
        count = len(result.resilient_services)
        is_uncertain = result.inconclusive_nodes or _may_miss_races(result)
        bound = "At most " if count and is_uncertain else ""
        leftovers = set(result.failing_before.columns["service"]).difference(result.already_down)
        total = len(result.services.keys() - leftovers)  # as lose counts them
        if 0 < count == total and not bound:
            yield "Every Service survives every single node failure."
        elif count:
            verb = plural(count, "survives", "survive")
            yield f"{bound}{count} of {counted(total, 'Service')} {verb} every single node failure."
        elif total:
            yield "No Service survives every single node failure."


def _may_miss_races(result: Survival) -> bool:
    """Return True if a node failure preempts pods, and scheduling orders were not compared for every node."""
    preempts = any(damage.has_preemption for damage in result.damages if damage.kind == ONE_NODE)
    return bool(result.at_risk) or (preempts and (result.is_unsafe or bool(result.uncompared)))


def _unsafe_pairs(result: Survival) -> Iterator[str]:
    """Yield a sentence on how many node pairs cause outages that neither node causes alone, if any."""
    if pairs := [pair for pair in result.harmful_pairs() if pair.felt]:
        possible = result.possible[TWO_NODES]
        is_complete = result.count(TWO_NODES, EvaluationMethod.SIMULATED, EvaluationMethod.SCREENED) == possible
        share = f"{'' if is_complete else 'At least '}{len(pairs)} of {counted(possible, 'node pair')}"
        outages = "additional outages" if result.single_points() else "outages"
        worst = f"{'; the worst is' if pairs[1:] else ':'} {' + '.join(pairs[0].nodes)}"
        yield f"{share} {plural(len(pairs), 'causes', 'cause')} {outages}{worst}."


def _caveats(result: Survival) -> Iterator[str]:
    if IGNORES_REPAIR in result.warnings:
        yield as_sentence(IGNORES_REPAIR)
    yield from drift_caveats(result.drift)
    yield from assumed_caveats(_find_assumption(result))
    yield from suite_caveats(result.assessment)
    if result.beginning is not None and result.beginning.lacks_pods:
        yield "The snapshot has no pods, so gxsim placed them."
    if not result.has_services:
        yield f"{result.namespace or 'The input'} has no Services."
    if not result.lacks_nodes:
        yield from coverage_caveats(result)
    if _may_miss_races(result) and not result.at_risk:
        yield "Other pods may be preempted in another scheduling order; gxsim lose compares orders."
    if result.anyway:
        yield f"Down at times even without a failure: {listed(result.anyway, 2)}."
    if result.region_label or ZONES in result.asked or REGIONS in result.asked:
        yield from (as_sentence(warning) for warning in result.warnings if warning != IGNORES_REPAIR)


def _find_assumption(result: Survival) -> Assumption | None:
    """Return the assumed usage or rate behind the worst overload, if there is one."""
    for cause in result.assessment.open_causes:
        if result.beginning and isinstance(cause.lead.impact.payload, Overloaded):
            return result.beginning.assumed.find_for_shortage(cause.lead.impact.payload.overload.cause)
    return None


def _next_command(result: Survival, options: Sequence[str], worst: Damage | None, *, has_patches: bool) -> list[str]:
    """Suggest ``check`` during an outage, a plan for patches or a missed target, or else the worst failure."""
    if result.already_down:
        return ["check"]
    missed = (item for item in result.assessment.judgements if item.status is Status.VIOLATED)
    missed = (item for item in missed if item.impact.effect is not Effect.CONNECTIONS_FAIL)  # no plan shortens these
    if has_patches or (result.planning and any(item.failure is not Disruption.DRAIN for item in missed)):
        return ["survive", *options, "--out", "plan"]
    if result.planning and result.assessment.lucky and not result.assessment.fails:
        return ["survive", *options, "--out", "plan"]
    if result.judge.suite and result.verdict is Verdict.OK:
        return []
    if unseen := list_undecided(result.assessment):  # a plan proposes the exceptions
        is_acceptable = all(workload.is_acceptable for workload in unseen)
        return ["survive", *options, "--out", "plan"] if is_acceptable and result.planning else []
    if worst and not result.judge.suite.has_targets:
        return ["lose", worst.label, *options]
    for outcome in _missed_outcomes(result):
        if outcome.failure is Disruption.DRAIN:
            return ["drain", "--all", *options]
        prefix = "zone/" if outcome.failure is Disruption.ZONE else ""
        return ["lose", prefix + outcome.worst_failure, *options]
    for node in result.at_risk:
        return ["lose", node, *options]
    for kind in (ONE_NODE, ZONES):
        for damage in result.harmful(kind)[:1]:
            return ["lose", damage.label if kind == ONE_NODE else f"zone/{damage.failure.name}", *options]
    return ["lose", result.nodes[0], *options] if result.has_one_node else []


def _missed_outcomes(result: Survival) -> Iterator[ApplicationOutcome]:
    for outcomes in result.assessment.outcomes.values():
        yield from (outcome for outcome in outcomes.values() if outcome.worst.fails and outcome.worst_failure)


def _coverage_grid(result: Survival) -> Grid:
    notes = [*map(as_sentence, result.warnings), *score_notes(result.score), groups_note(result.groups)]
    return Grid(name="coverage", title="Coverage", columns=(Heading("Note"),), rows=tuple(map(row, notes)))


def _document(result: Survival) -> dict[str, Any]:
    return tables_document(
        "SurviveResult",
        result.tables.values(),
        warnings=result.warnings,
        groups=result.groups,
        safe=result.is_safe,
        down_before=tuple(result.down_before),
        anyway=result.anyway,
        verdict=str(result.verdict),
        resilient_percent=result.resilient_percent,
        score_percent=result.score.percent,
        score_notes=score_notes(result.score),
        **suite_fields(result.assessment),
    )
