"""The report of ``gxsim survive`` for one cluster."""

import math
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Any

from gxsim.analysis.base.assumed_load import Assumption
from gxsim.analysis.base.fix_table import Fix, Label, list_fixes
from gxsim.analysis.base.runs.failures import FailureKind
from gxsim.analysis.base.short_node_names import find_short_names
from gxsim.analysis.base.state.service_status import ServiceStatus
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.damage import (
    AREAS,
    DECLARED_DOMAINS,
    ONE_NODE,
    REGIONS,
    SPOT_POOLS,
    TWO_NODES,
    ZONES,
    EvaluationMethod,
)
from gxsim.analysis.failures.outage.effects import CriticalDomain, Effect, Overloaded
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.targets.applications import without_users
from gxsim.analysis.failures.targets.assessment import APPLICATIONS, ApplicationOutcome
from gxsim.analysis.failures.targets.exceptions import EXCEPTIONS
from gxsim.analysis.failures.targets.importance import ImportanceClass
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.failures.targets.root_causes import ROOT_CAUSES, Harm
from gxsim.analysis.failures.targets.tiers import MAX_BLOCKS
from gxsim.analysis.fixes.advice.needs import list_undecided
from gxsim.commands.failures.survive.cause_groups import CAUSE_GROUPS
from gxsim.commands.failures.survive.fixes import LUCK
from gxsim.commands.failures.survive.report.drift import drift_caveats
from gxsim.commands.failures.survive.report.risks import IN_RECLAIM, list_risks
from gxsim.commands.failures.survive.report.root_causes import summarise_accepted_risks
from gxsim.commands.failures.survive.report.score import score_grids, score_notes
from gxsim.commands.failures.survive.report.table import (
    area_noun,
    coverage_caveats,
    detail_grids,
    main_grid,
)
from gxsim.commands.failures.survive.result import IGNORES_REPAIR, Survival
from gxsim.commands.failures.survive.score import SCORE, SERVICE_SCORES, Score
from gxsim.commands.failures.survive.spot import SPOT_NODES, list_other_outages
from gxsim.model.base.notes import ABOUT_CONTROL_PLANE_NODES, ABOUT_OUTAGES
from gxsim.model.spec.suite import Disruption
from gxsim.report.capacity.names import MAX_TWO_LINES, first_that_fits, join_names, join_nodes
from gxsim.report.common.answer import Answer, Detail, Essential
from gxsim.report.common.assumed import assumed_caveats, mark_assumed
from gxsim.report.common.block import Block, Foot, NextStep
from gxsim.report.common.caveats import has_assumed_nodes
from gxsim.report.common.costly_details import omit_detail
from gxsim.report.common.document import tables_document
from gxsim.report.common.risk import Risk
from gxsim.report.common.short_node_names import name_node, with_short_node_names
from gxsim.report.common.unknown import groups_note
from gxsim.report.failures.applications import (
    list_shown,
    suite_fields,
    targets_sentence,
    with_accepted_risks,
    with_suite_notes,
)
from gxsim.report.failures.arrange_risks import attach_fixes
from gxsim.report.failures.cause_headlines import describe_leading_failures, name_lose_target
from gxsim.report.failures.connection_errors import detection_facts, error_clause
from gxsim.report.failures.effects import NAMES, describe_effect
from gxsim.report.failures.event_blocks import build_block, build_pending_block
from gxsim.report.failures.impacts import background_names
from gxsim.report.failures.luck import luck_clause
from gxsim.report.failures.missing_nodes import describe_missing_nodes, with_missing_nodes
from gxsim.report.failures.overloads import describe_lack, overloaded_names, with_load
from gxsim.report.failures.quorum_risks import describe_quorum_risks
from gxsim.report.failures.stores import name_undecided_stores, with_store_notes
from gxsim.report.failures.unknown_starts import unknown_starts_grid
from gxsim.report.failures.unseen import (
    absent_backends_clause,
    absent_backends_grid,
    unseen_grid,
    with_absent_backends,
    with_unseen,
)
from gxsim.report.text.formatting import UNTIL_REPAIR, approximate_duration, counted, listed, plural
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.report.text.short_names import list_whole_names
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.util.sentences import (
    NamedNode,
    Sentence,
    as_sentence,
    gxsim_command,
    join_sentences,
    parse_command,
    without_full_stop,
)

ABOUT_SURVIVAL = (*ABOUT_OUTAGES, ABOUT_CONTROL_PLANE_NODES)
# Building the document would search for the gains of the score.
KNOWN_TABLES = (
    *(APPLICATIONS.name, CAUSE_GROUPS.name, ROOT_CAUSES.name),
    *("fixes", "impacts", "not_restartable", "score", "service_scores"),
)
NOTHING_TO_TEST = "No simulated workload has any replicas, so there is nothing to test."
MINOR_NOUNS = {ImportanceClass.TOOL: "platform tools", ImportanceClass.NOT_PRODUCTION: "test environments"}
MIN_COUNTED = 3  # fewer applications are plain from the table
MAX_UNDECIDED_WIDTH = 44
MAX_PAUSED_WIDTH = 60
MAX_NAMED_UNHARMED = 3
MAX_HARMLESS_WIDTH = 44


def survive_answer(result: Survival, *, options: Sequence[str] = (), with_fixes: bool = True) -> Answer:
    """Report what failures do to each workload.

    *options* are added to the suggested command. Trying fixes takes further runs, which *with_fixes* can turn off.
    """
    ranked = list_risks(result)
    fixes = list_fixes(result.fixes) if with_fixes else []
    risks = attach_fixes(ranked, fixes)
    answer = Answer(
        verdict=result.verdict,
        headline=survive_headline(result, ranked),
        bound=NOTHING_TO_TEST if result.is_idle else "",
        risks=risks,
        table=None if risks else main_grid(result),
        foot=Foot(
            findings=[*_list_findings(result, ranked)],
            checked=[] if result.runs_nothing else [*_list_checked(result, ranked)],
            assumed=[*_list_assumed(result, risks)],
            not_checked=[*_list_undecided_clients(result), *_list_unchecked(result)],
            next_step=_choose_next_step(result, options, risks),
        ),
        blocks=list(_build_other_blocks(result, fixes)),
        details=lambda: [
            *detail_grids(result),
            unseen_grid(result.assessment),
            absent_backends_grid(result.assessment),
            unknown_starts_grid(result.assessment),
            *_list_score_grids(result),
        ],
        document=lambda: _document(result),
        main_table=result.matrix.name,
        list_tables=lambda: (result.matrix.name, result.failing_before.name, *KNOWN_TABLES),
        beginning=result.beginning,
        about=ABOUT_SURVIVAL,
        reports_baseline=bool(len(result.failing_before)),
        unfiltered_tables=(APPLICATIONS.name, CAUSE_GROUPS.name, ROOT_CAUSES.name, EXCEPTIONS.name),
        cluster_wide_parts="the control plane and node loads",
    )
    impacts = (judgement.impact for judgement in result.assessment.judgements)
    answer = with_suite_notes(answer, result.assessment)
    answer = with_absent_backends(with_unseen(answer, result.assessment), result.assessment)
    answer = with_store_notes(answer, impacts, result.assessment)
    if result.lacks_nodes:
        answer = with_missing_nodes(answer)
    return with_short_node_names(answer, result.judge.classifier.state)


def _build_other_blocks(result: Survival, fixes: Sequence[Fix]) -> Iterator[Block]:
    """Yield the blocks that belong to no single risk: on Pending pods, Spot pools and luck."""
    damages = [damage for damage in result.damages if damage.kind == ONE_NODE and damage.pods_short]
    impacts = (impact for damage in damages or result.damages for impact in damage.impacts)
    yield from build_pending_block(fixes, impacts, "after a failure")
    reclaimed = (impact for damage in result.single_points(SPOT_POOLS) for impact in damage.felt)
    names = list(dict.fromkeys(impact.name for impact in list_other_outages(result) or reclaimed))
    why = "The provider can reclaim all Spot nodes of a pool at once."
    yield from build_block(fixes, SPOT_NODES, f"{listed(names, 3)}: down in a Spot reclaim", why)
    names = list(map(result.judge.applications.label, result.assessment.lucky_applications))
    why = "No rule keeps the pods as they run today, so the target can be missed after any rescheduling or scale-down."
    yield from build_block(fixes, LUCK, f"{listed(names, 3)}: within target only by luck", why)


def survive_headline(result: Survival, risks: Sequence[Risk] | None = None) -> str:
    """Say what the most important failure does, and how many applications miss their target or go down.

    Pass the *risks* of *result* if they are at hand.
    """
    risks = list_risks(result) if risks is None else risks
    headline = _main_finding(result, risks)
    if risks and risks[0].failure == IN_RECLAIM:
        reclaim = _describe_reclaim(risks[0].name, risks[0].impacts[0]) + "."
        headline = first_that_fits(f"{reclaim} {headline}", headline, max_length=MAX_TWO_LINES)
    if result.lacks_nodes:
        headline = f"{describe_missing_nodes(result.beginning)} {headline}"
    return with_accepted_risks(headline, result.assessment)


def _main_finding(result: Survival, risks: Sequence[Risk]) -> str:
    assessment = result.assessment
    if result.is_idle and not result.already_down:
        return NOTHING_TO_TEST
    if result.runs_nothing:
        return "No pod is running even before a failure."
    targets = targets_sentence(assessment)
    leading = describe_leading_failures(assessment, risks, result.beginning)
    if result.has_one_node:
        risk = "The only node is a single point of failure."
    elif assessment.applications_with(Status.VIOLATED):
        is_only_overload = all(cause.harm is Harm.OVERLOAD for cause in assessment.open_causes)
        risk = f"{leading} {mark_assumed(targets, _find_assumption(result) if is_only_overload else None)}".strip()
        if risks and not leading:  # errors or an overload, which no sentence on outages describes
            risk = f"{risk} The worst is {risks[0].name}."
        if leading:
            count = len(assessment.applications_with(Status.VIOLATED))
            brief = f"{leading} {counted(count, 'target')} {plural(count, 'is', 'are')} missed."
            risk = first_that_fits(risk, brief, max_length=MAX_TWO_LINES)
    elif leading and result.verdict >= Verdict.AT_RISK and (harmed := _name_minor_classes(result, risks)):
        risk = f"Node failures take down only {harmed}. {leading}"
    elif leading and result.verdict >= Verdict.AT_RISK:
        others = targets if assessment.undecided else _count_outages(result)
        both = leading if result.lacks_nodes else f"{leading} {others}".strip()
        risk = first_that_fits(both, leading, max_length=MAX_TWO_LINES)
    else:
        risk = targets if assessment.fails and not assessment.gaps else ""
    if down := _list_down_now(result, risks):
        ongoing = f"{listed(down, 1)} {plural(len(down), 'is', 'are')} down now"
        candidates = (f"{ongoing}. {text}".strip() for text in (risk, leading or risk, ""))
        return first_that_fits(*candidates, max_length=MAX_TWO_LINES)
    if risk:
        return risk
    if result.judge.suite and not result.verdict.is_error and (targets or assessment.accepted_risks):
        sentence, reservation = targets or "No other outage follows a node failure.", _reservation(result)
        return without_full_stop(sentence) + f", but {reservation}." if reservation else sentence
    return _lesser_finding(result)


def _name_minor_classes(result: Survival, risks: Sequence[Risk]) -> str:
    """Name the kinds of workload that node failures harm, if all are minor and no failure is left out; or else ""."""
    harmed = [risk for risk in risks if not risk.stake.needs_zone_failure]
    dependants = (judgement.impact.object for risk in harmed for judgement in risk.dependants)
    ratings = [*(risk.stake.rating for risk in harmed), *map(result.judge.importance.of, dependants)]
    is_complete = not (result.inconclusive_nodes or result.lacks_nodes or result.assessment.undecided)
    if not (is_complete and all(rating.is_minor for rating in ratings)):
        return ""
    classes = sorted({rating.importance_class for rating in ratings})
    return listed([MINOR_NOUNS[importance_class] for importance_class in classes])


def _list_down_now(result: Survival, risks: Sequence[Risk]) -> list[str]:
    """Name what is down without any failure, beginning with the first risk."""
    leading = risks[0].root_cause if risks else None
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
    remark = f", {staying} of them {UNTIL_REPAIR}" if staying else ""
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
        verb = plural(inconclusive, "is", "are")
        return f"No single point of failure found, but {inconclusive} of {nodes} nodes {verb} inconclusive."
    scope = f" for {result.namespace}" if result.namespace else ""
    reservation = _reservation(result)
    return f"No node is a single point of failure{scope}{f', but {reservation}' if reservation else ''}."


def _overload_headline(result: Survival) -> str:
    damages = result.overloading()
    overloads = [impact for damage in damages for impact in damage.overloads]
    if already := [impact for impact in overloads if impact.payload_as(Overloaded).was_overloaded]:
        headline = f"even if no node fails, the cluster has {describe_lack(already)} for {overloaded_names(already)}."
    else:
        nodes = damages[0].label if len(damages) == 1 else f"any of {len(damages)} nodes"
        headline = f"losing {nodes} overloads {overloaded_names(overloads)}."
    return mark_assumed(with_load(headline, result.start.case.cluster.load), _find_assumption(result))


def _single_points(count: int) -> str:
    return plural(count, "is a single point of failure", "are single points of failure")


def _unsafe_areas(result: Survival) -> list[str]:
    """Count the zones and regions that are single points of failure, as phrases such as "1 of 3 zones"."""
    counts = {kind: len(result.single_points(kind)) for kind in AREAS}
    nouns = {kind: area_noun(result, kind) for kind in AREAS} | {DECLARED_DOMAINS: "declared failure domain"}
    return [_count_share(count, result.possible[kind], nouns[kind]) for kind, count in counts.items() if count]


def _count_share(count: int, total: int, noun: str) -> str:
    if count < total:
        return f"{count} of {counted(total, noun)}"
    return {1: f"the only {noun}", 2: f"both {noun}s"}.get(total, f"all {counted(total, noun)}")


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
    if stores := name_undecided_stores(impacts):
        return f"the input does not show whether {stores} can fail over"
    if result.cannot_restart:
        return "some pods cannot restart"
    return "rollouts are not judged here" if result.judge.suite.rollout_targets else ""


def _list_findings(result: Survival, risks: Sequence[Risk]) -> Iterator[str]:
    """Yield the bad news that no block has. Beside *risks*, the lesser part of it is left to ``-v``."""
    if not result.runs_nothing:
        yield from _describe_single_points(result)
    if risks and result.at_risk:
        node, services = next(iter(result.at_risk.items()))
        yield Sentence(
            "In other scheduling orders, losing ", NamedNode(node), f" can take down {join_names(services, 56)}."
        )
    if warnings := _list_quorum_warnings(result, risks):
        yield describe_quorum_risks(warnings)
    named = {judgement.impact.name for risk in risks if risk.root_cause for judgement in risk.root_cause.judgements}
    unnamed = (f"{name}: {cause}." for name, cause in result.already_down.items() if name not in named)
    if risks or result.harmful():  # otherwise the table lists them
        yield from islice(unnamed, 1)
    if not result.runs_nothing:
        yield from map(Detail if len(risks) >= MAX_BLOCKS else Sentence, _list_lesser_findings(result))


def _list_lesser_findings(result: Survival) -> Iterator[str]:
    if not (result.judge.suite.relaxes or result.verdict.is_error):
        yield from detection_facts(damage for damage in result.damages if damage.kind == ONE_NODE)
    if not has_assumed_nodes(result.beginning):
        yield from _unsafe_pairs(result)
    planned = result.beginning.services_with(ServiceStatus.PLANNED)
    without_pods = [
        row.service for row in result.failing_before.records() if row.service not in (*planned, *result.down_now)
    ]
    if without_pods and not result.already_down:
        yield f"Services that select no pods: {listed(without_pods, 2)}."
    if result.cannot_restart:
        yield Sentence(f"Pods of {listed(result.cannot_restart, 2)} cannot restart; see ", gxsim_command("check"), ".")
    if webhooks := sorted({name for failure in result.matrix.records() for name in failure.lost_webhooks}):
        yield f"Webhooks that reject new pods during some failures: {listed(webhooks, 2)}."


def _list_checked(result: Survival, risks: Sequence[Risk]) -> Iterator[str]:
    yield from _describe_harmless_nodes(result)
    # Beside the count of the headline, which leaves out lesser harm, this one would not add up.
    yield from map(Detail if risks and not result.namespace else Sentence, _describe_unharmed(result))
    is_certain = not (result.lacks_nodes or result.inconclusive_nodes or _may_miss_races(result))
    if is_certain and result.resilient_percent == 100 and not result.assessment.outcomes:
        yield "Every Service survives every single node failure."
    missed = {judgement.impact.object for judgement in result.assessment.judgements if judgement.fails}
    down = (impact for damage in result.unsafe() for impact in damage.down)
    if paused := background_names(impact for impact in down if impact.object not in missed):
        sentence = f"Background software that only pauses: {list_whole_names(paused, MAX_PAUSED_WIDTH)}."
        yield Detail(sentence) if risks else sentence


def _describe_harmless_nodes(result: Survival) -> Iterator[str]:
    """Yield a sentence on which nodes of a snapshot can fail. Where gxsim has placed the pods, that is arbitrary."""
    summary = result.beginning
    is_snapshot = summary.running > 0 and not summary.keeps_simulated_nodes
    if not is_snapshot or result.lacks_nodes or result.has_one_node:
        return
    short_names = find_short_names(result.judge.classifier.state)
    names = [short_names.get(name, name) for name in result.harmless_nodes]
    if 0 < len(names) < len(result.nodes):
        yield f"No harm at all if one of these nodes fails: {join_nodes(names, MAX_HARMLESS_WIDTH)}."


def _list_quorum_warnings(result: Survival, risks: Sequence[Risk]) -> list[Impact]:
    """Return the domains that a quorum depends on, except the zones for which it has one of *risks*."""
    zonal = {key for risk in risks if risk.stake.needs_zone_failure for key in risk.keys}
    return [
        warning
        for warning in result.quorum_warnings
        if warning.name not in zonal or warning.payload_as(CriticalDomain).failure.kind is not FailureKind.ZONE
    ]


def _describe_reclaim(name: str, outage: Impact) -> str:
    if outage.is_permanent:
        return f"A Spot reclaim takes down {name} {UNTIL_REPAIR}"
    length = f" for {approximate_duration(outage.downtime_s)}" if outage.downtime_s else ""
    return f"A Spot reclaim takes down {name}{length}"


def _list_undecided_clients(result: Survival) -> Iterator[str]:
    """Yield a sentence on the undecided applications that have no row, because their cause misses a target."""
    assessment = result.assessment
    with_row = {cause.application for cause in assessment.open_causes}
    clients = [item for item in assessment.undecided if item not in with_row and not assessment.find_unseen(item)]
    if not (clients and assessment.applications_with(Status.VIOLATED)):
        return
    names = list_whole_names(list(map(assessment.judge.applications.label, clients)), MAX_UNDECIDED_WIDTH)
    yield f"The targets of {names} are undecided until the causes above are fixed."


def _describe_unharmed(result: Survival) -> Iterator[str]:
    """Yield a sentence that counts the applications that no failure harms, or the accepted risks."""
    assessment = result.assessment
    with_rows = list_shown(assessment)
    others = [application for application in without_users(assessment.applications) if application not in with_rows]
    if result.verdict is Verdict.OK and (accepted := summarise_accepted_risks(assessment)):
        yield accepted
    elif others and with_rows and not result.has_one_node:
        is_uncertain = result.inconclusive_nodes or result.lacks_nodes or _may_miss_races(result)
        outage = "known outage" if is_uncertain else "outage"
        subject = f"{len(others)} of {counted(len(without_users(assessment.applications)), 'application')}"
        if assessment.namespace and len(others) <= MAX_NAMED_UNHARMED:
            subject += f" ({listed([application.name for application in others])})"
        yield f"{subject} {plural(len(others), 'has', 'have')} no {outage} in any simulated failure."


def _describe_single_points(result: Survival) -> Iterator[str]:
    if has_assumed_nodes(result.beginning):  # It is arbitrary how many of them run the pods.
        return
    nodes = len(result.single_points()) if result.verdict.is_error else 0
    # Without Nodes, those that run no visible pod are not known.
    share = counted(nodes, "node") if result.lacks_nodes else _count_share(nodes, len(result.nodes), "node")
    areas = [] if result.judge.suite.relaxes and not result.verdict.is_error else _unsafe_areas(result)
    if parts := [share, *areas] if nodes else areas:
        count = nodes + sum(len(result.single_points(kind)) for kind in AREAS)
        yield as_sentence(f"{listed(parts)} {_single_points(count)}")


def _may_miss_races(result: Survival) -> bool:
    """Return True if some scheduling order may take down more than the failures that are shown."""
    return bool(result.at_risk or result.uncompared) or result.has_untried_orders


def _unsafe_pairs(result: Survival) -> Iterator[str]:
    """Yield a sentence on how many node pairs cause outages that neither node causes alone, if any."""
    if pairs := [pair for pair in result.harmful_pairs() if pair.felt]:
        possible = result.possible[TWO_NODES]
        is_complete = result.count(TWO_NODES, EvaluationMethod.SIMULATED, EvaluationMethod.SCREENED) == possible
        share = f"{'' if is_complete else 'At least '}{len(pairs)} of {counted(possible, 'node pair')}"
        outages = "additional outages" if result.single_points() else "outages"
        worst = ("; the worst is " if pairs[1:] else ": ") + join_sentences(map(NamedNode, pairs[0].nodes), " + ")
        yield f"{share} {plural(len(pairs), 'causes', 'cause')} {outages}" + worst + "."


def _list_assumed(result: Survival, risks: Sequence[Risk]) -> Iterator[str]:
    yield from drift_caveats(result.drift)
    if any(risk.order_shares for risk in risks):
        yield Essential("Pods are scheduled in the worst of the orders that were tried.")
    # The row of an overload that has no block says itself that its load is assumed.
    has_block = any(impact.is_overload for risk in risks[:MAX_BLOCKS] for impact in risk.impacts)
    sentences = assumed_caveats(_find_assumption(result))
    yield from sentences if has_block or not risks else map(Detail, sentences)


def _list_unchecked(result: Survival) -> Iterator[str]:
    if IGNORES_REPAIR in result.warnings:
        yield as_sentence(IGNORES_REPAIR)
    if not result.has_services:
        yield f"{result.namespace or 'The input'} has no Services, so outages of their clients are not found."
    if not result.lacks_nodes:
        yield from coverage_caveats(result)
    if result.has_untried_orders or result.uncompared:
        yield "Some scheduling orders were not tried, so more may go down."
    if result.anyway:
        yield f"Down at times even without a failure: {listed(result.anyway, 2)}."
    if result.region_label or ZONES in result.asked or REGIONS in result.asked:
        yield from (as_sentence(warning) for warning in result.warnings if warning != IGNORES_REPAIR)


def _find_assumption(result: Survival) -> Assumption | None:
    """Return the assumed usage or rate behind the worst overload, if there is one."""
    for cause in result.assessment.open_causes:
        if isinstance(cause.lead.impact.payload, Overloaded):
            return result.beginning.assumed.find_for_shortage(cause.lead.impact.payload.overload.cause)
    return None


def _choose_next_step(result: Survival, options: Sequence[str], risks: Sequence[Risk]) -> NextStep | None:
    """Suggest ``check`` during an outage, a plan for a patch or a missed target, or else the first risk's failure."""
    if result.already_down:
        return NextStep("See what is broken now", gxsim_command("check"))
    plan = NextStep("Write the fixes as a plan", parse_command(["survive", *options, "--out", "plan"]))
    missed = (item for item in result.assessment.judgements if item.status is Status.VIOLATED)
    missed = (item for item in missed if item.impact.effect is not Effect.CONNECTIONS_FAIL)  # no plan shortens these
    has_patch = any(fix.label is Label.FIX for risk in risks[:1] for fix in risk.fixes)
    if result.planning and (has_patch or any(item.failure is not Disruption.DRAIN for item in missed)):
        return plan
    if result.planning and result.assessment.lucky and not result.assessment.fails:
        return plan
    if result.judge.suite and result.verdict is Verdict.OK:
        return None
    if unseen := list_undecided(result.assessment):
        is_acceptable = all(workload.is_acceptable for workload in unseen)
        return NextStep("Write the exceptions", plan.command) if is_acceptable and result.planning else None
    if words := _name_worst_failure(result, risks):
        return NextStep("See what the worst failure stops", parse_command([*words, *options]))
    return None


def _name_worst_failure(result: Survival, risks: Sequence[Risk]) -> list[str]:
    """Return the subcommand and the arguments that repeat the worst failure, or an empty list if none does harm."""
    for cause in (risk.root_cause for risk in risks):
        if cause and cause.failed and not cause.lead.impact.recovery and not result.has_one_node:
            return ["lose", name_node(result.judge.classifier.state, name_lose_target(cause))]
    for outcome in _missed_outcomes(result):
        if outcome.failure is Disruption.DRAIN:
            return ["drain", "--all"]
        prefix = "zone/" if outcome.failure is Disruption.ZONE else ""
        return ["lose", prefix + outcome.worst_failure]
    for node in result.at_risk:
        return ["lose", node]
    for kind in (ONE_NODE, ZONES):
        for damage in result.harmful(kind)[:1]:
            return ["lose", damage.label if kind == ONE_NODE else f"zone/{damage.failure.name}"]
    return ["lose", result.nodes[0]] if result.has_one_node else []


def _missed_outcomes(result: Survival) -> Iterator[ApplicationOutcome]:
    for outcomes in result.assessment.outcomes.values():
        yield from (outcome for outcome in outcomes.values() if outcome.worst.fails and outcome.worst_failure)


def _list_score_grids(result: Survival) -> Iterator[Grid]:
    """Yield the score, and the notes on what it and the search cover."""
    is_costly = result.scoring is not None and not result.scoring.is_asked
    score = Score() if is_costly and omit_detail("Score", SCORE.name, SERVICE_SCORES.name) else result.score
    yield from score_grids(score)
    notes = [*map(as_sentence, result.warnings), *score_notes(score), groups_note(result.groups)]
    yield Grid(name="coverage", title="Coverage", columns=(Heading("Note"),), rows=tuple(map(row, notes)))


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
