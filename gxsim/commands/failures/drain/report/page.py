"""The page of ``drain --out``: what blocks the drain or goes down, what to do first, and the timeline."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import partial

from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.drain.upgrade_plan import UpgradePlan
from gxsim.analysis.outage.find_impacts import is_race
from gxsim.analysis.outage.impact import Impact
from gxsim.analysis.targets.applications import Application
from gxsim.analysis.targets.assessment import Assessment
from gxsim.analysis.targets.judge import Judgement
from gxsim.analysis.targets.root_causes import Harm, RootCause
from gxsim.analysis.targets.stakes import weigh_impact
from gxsim.commands.failures.drain.report.drain_outages import DrainWording, Plan
from gxsim.commands.failures.drain.report.drain_timeline import build_timeline
from gxsim.commands.failures.drain.report.risks import describe_safeguards
from gxsim.commands.failures.drain.report.screen import drain_answer, upgrade_answer
from gxsim.model.base.object_ref import CLUSTER
from gxsim.model.spec.suite import Disruption
from gxsim.report.common.answer import verdict_tone
from gxsim.report.common.gaps import explain_gaps
from gxsim.report.common.risk import Risk, split_risks
from gxsim.report.failures.applications import name_component, status_cell, unharmed_cell
from gxsim.report.page.cause_picture import NOW, BranchStart, HarmLine, draw_causes
from gxsim.report.page.cluster_report import ApplicationRow, Finding, render_report, report_files
from gxsim.report.text.formatting import counted
from gxsim.report.text.grid import Cell
from gxsim.report.text.name_lists import use_name_lists
from gxsim.simulation.dependencies.graph import NODE


@use_name_lists(None)
def drain_files(plan: Plan) -> dict[str, str]:
    """Return the page, result.json and the tables by file name."""
    if isinstance(plan, UpgradePlan):
        report = upgrade_answer(plan)
    else:
        report = drain_answer(plan)
    answer, assessment = explain_gaps(report), plan.judged
    assert assessment is not None
    wording = DrainWording(plan, assessment.judge)
    event = "rolling drain" if isinstance(plan, UpgradePlan) else "drain"
    page = render_report(
        "drain.html.j2",
        answer,
        assessment,
        [*application_rows(wording, assessment, answer.risks)],
        draw_causes(assessment, partial(_describe_cause, wording), partial(_locate_cause, plan)),
        event=event,
        outcome_titles=[f"During the {event}"],
        safeguards=list(describe_safeguards(plan, split_risks(answer.risks))),
        timeline=build_timeline(plan),
    )
    return report_files(page, answer, plan.tables)


def application_rows(wording: DrainWording, assessment: Assessment, risks: Sequence[Risk]) -> Iterator[ApplicationRow]:
    """Yield a row for each application, worst first. Blocking the drain and losing pods count as well as downtime."""
    harms = defaultdict[Application, list[Judgement]](list)
    for item in sorted(
        assessment.judgements, key=lambda item: weigh_impact(assessment.judge, item.impact, item.status).rank
    ):
        is_about_node = item.impact.object.kind == NODE and is_race(item.impact)
        if item.impact.object != CLUSTER and not is_about_node and (item.fails or item.impact.is_harm):
            harms[item.application].append(item)
    for application, judgements in harms.items():
        findings = []
        for item in judgements:
            row = wording.describe(item.impact)
            findings.append(Finding(name_component(assessment, item) or application.name, row.outcome, row.why))
        worst = findings[0]
        yield ApplicationRow(
            application=application,
            outcomes=[Cell(worst.effect, verdict_tone(judgements[0].verdict))],
            target=status_cell(assessment, application),
            cause=worst.cause if worst.component == application.name else f"{worst.component}: {worst.cause}",
            findings=[*dict.fromkeys(findings)],
            fixes=_find_fixes(risks, [item.impact for item in judgements if not item.is_settled]),
            loses_data=any(item.loses_data for item in judgements),
            is_minor=all(item.impact.is_pause and not item.fails for item in judgements),
        )
    unharmed = [unharmed_cell(assessment, Disruption.DRAIN)]
    for application in assessment.applications:
        if application not in harms:
            target = status_cell(assessment, application)
            yield ApplicationRow(application=application, outcomes=unharmed, target=target, is_minor=True)


def _describe_cause(wording: DrainWording, cause: RootCause) -> HarmLine:
    row = wording.describe(cause.lead.impact)
    return HarmLine(row.outcome, row.why)


def _locate_cause(plan: Plan, cause: RootCause) -> BranchStart:
    """Find the nodes whose turn sets off *cause*, as far as *plan* records them."""
    if cause.harm is Harm.DOWN_NOW:
        return NOW
    impacts = [item.impact for item in cause.own]
    names = {impact.name for impact in impacts}
    nodes = [impact.obstacle.node for impact in impacts if impact.obstacle]
    if cause.harm is Harm.OUTAGE:
        downtimes = [service.downtime for service in plan.observed.services if service.name in names]
        downtimes += [group.downtime for group in plan.observed.quorums if group.name in names]
        nodes += [node for downtime in downtimes for node in downtime.all_nodes]
    planned = plan.nodes.columns["node"]
    nodes = [node for node in planned if node in nodes or len(planned) == 1]
    if not nodes:
        return BranchStart(counted(len(planned), "node"), "are drained")
    return BranchStart(nodes[0], "is drained", tuple(nodes[1:]))


def _find_fixes(risks: Sequence[Risk], impacts: Sequence[Impact]) -> list[Fix]:
    """Return the fixes of those *risks* that are *impacts* or cause them."""
    names = {str(ref) for impact in impacts for ref in (impact.object, impact.dependency) if ref}
    fixes = (fix for risk in split_risks(risks) if not names.isdisjoint(risk.keys) for fix in risk.fixes)
    return list(dict.fromkeys(fixes))
