"""The page of ``drain --out``: what blocks the drain or goes down, what to do first, and the timeline."""

import math
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.failures.outage.find_impacts import is_race
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.targets.applications import Application
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.judge import Judgement
from gxsim.analysis.failures.targets.root_causes import Harm, RootCause
from gxsim.analysis.failures.targets.stakes import weigh_impact
from gxsim.analysis.questions.drain.drain_plan import DrainRow
from gxsim.analysis.questions.drain.upgrade_plan import UpgradePlan, UpgradeRow
from gxsim.commands.failures.drain.report.drain_outages import DrainWording, Plan, describe_safeguards
from gxsim.commands.failures.drain.report.screen import drain_answer, upgrade_answer
from gxsim.model.base.object_ref import CLUSTER
from gxsim.model.k8s.names import name_in
from gxsim.model.spec.suite import Disruption
from gxsim.report.common.answer import verdict_tone
from gxsim.report.common.gaps import explain_gaps
from gxsim.report.common.risk import Risk, split_risks
from gxsim.report.failures.applications import name_component, status_cell, unharmed_cell
from gxsim.report.page.cause_picture import NOW, BranchStart, HarmLine, draw_causes
from gxsim.report.page.cluster_report import ApplicationRow, Finding, render_report, report_files
from gxsim.report.text.formatting import counted, duration, listed
from gxsim.report.text.grid import Cell
from gxsim.report.text.name_lists import use_name_lists
from gxsim.simulation.dependencies.graph import NODE
from gxsim.simulation.upgrade import REPLACED

TICK_STEPS_S = (1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 21600, 43200, 86400)
MAX_TICKS = 5
# The CSS class and the legend of each kind of bar.
DRAIN, REBOOT, NEW_NODE, BLOCKED = "drain", "reboot", "new-node", "blocked"
LEGEND = {DRAIN: "drain", REBOOT: "reboot", NEW_NODE: "new node starts", BLOCKED: "blocked until someone steps in"}


class DrainSpan(NamedTuple):
    """An interval of one *kind* of work. A blocked drain has no length, because nobody knows how long it lasts."""

    kind: str
    start_s: float
    end_s: float


class NodeRow(NamedTuple):
    """The *spans* of the node *name*, and the same in words."""

    name: str
    spans: Sequence[DrainSpan]
    text: str


class DrainTimeline(NamedTuple):
    """The *rows* on an axis from 0 to *length_s*, which has *ticks* of (seconds, label)."""

    rows: Sequence[NodeRow]
    length_s: float
    ticks: Sequence[tuple[float, str]]
    legend: Mapping[str, str]


@use_name_lists(None)
def drain_files(plan: Plan) -> dict[str, str]:
    """Return the page, result.json and the tables by file name."""
    if isinstance(plan, UpgradePlan):
        report = upgrade_answer(plan)
    else:
        report = drain_answer(plan)
    answer, assessment = explain_gaps(report), plan.judged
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
    planned = [node.node for node in plan.nodes.records()]
    nodes = [node for node in planned if node in nodes or len(planned) == 1]
    if not nodes:
        return BranchStart(counted(len(planned), "node"), "are drained")
    return BranchStart(nodes[0], "is drained", tuple(nodes[1:]))


def _find_fixes(risks: Sequence[Risk], impacts: Sequence[Impact]) -> list[Fix]:
    """Return the fixes of those *risks* that are *impacts* or cause them."""
    names = {str(ref) for impact in impacts for ref in (impact.object, impact.dependency) if ref}
    fixes = (fix for risk in split_risks(risks) if not names.isdisjoint(risk.keys) for fix in risk.fixes)
    return list(dict.fromkeys(fixes))


def build_timeline(plan: Plan) -> DrainTimeline:
    """Lay out the first run of *plan*."""
    blockers = defaultdict[str, dict[str, None]](dict)
    for impact in plan.impacts:
        if impact.obstacle and impact.obstacle.blocks and impact.obstacle.pod:
            blockers[impact.obstacle.node][name_in(impact.name)] = None
    rows = []
    for node in plan.nodes.records():
        names = list(blockers[node.node])
        blocked = f"blocked by {listed(names, 2)}" if names else "blocked"
        rows.append(_upgrade_row(node, blocked) if isinstance(node, UpgradeRow) else _drain_row(node, blocked))
    spans = [span for row in rows for span in row.spans]
    length_s = max([1.0, *(span.end_s for span in spans)])
    step_s = next((step_s for step_s in TICK_STEPS_S if length_s < MAX_TICKS * step_s), length_s)
    times_s = (number * step_s for number in range(math.ceil(0.92 * length_s / step_s)))  # the last label needs room
    kinds = {span.kind for span in spans}
    legend = {kind: label for kind, label in LEGEND.items() if kind in kinds}
    return DrainTimeline(rows, length_s, [(time_s, duration(time_s)) for time_s in times_s], legend)


def _drain_row(node: DrainRow, blocked: str) -> NodeRow:
    start_s, end_s = node.starts_s, node.ends_s
    if start_s is None:
        return NodeRow(node.node, (), "not started")
    if end_s is None:
        return NodeRow(node.node, [DrainSpan(BLOCKED, start_s, start_s)], blocked)
    text = f"evicts {counted(node.evicted, 'pod')} in {duration(end_s - start_s)}"
    return NodeRow(node.node, [DrainSpan(DRAIN, start_s, end_s)], text)


def _upgrade_row(node: UpgradeRow, blocked: str) -> NodeRow:
    start_s, drain_s, end_s = node.starts_s, node.drain_s, node.ends_s
    if start_s is None or end_s is None:
        return NodeRow(node.node, (), node.outcome or "not upgraded")
    kind, text = DRAIN, f"drains in {duration(drain_s or 0.0)}"
    if node.blocked or drain_s is None:
        kind, text, drain_s = BLOCKED, blocked, 0.0
    if node.outcome == REPLACED:  # the new node starts first
        spans = [DrainSpan(NEW_NODE, start_s, end_s - drain_s), DrainSpan(kind, end_s - drain_s, end_s)]
    else:
        spans = [DrainSpan(REBOOT, start_s + drain_s, end_s), DrainSpan(kind, start_s, start_s + drain_s)]
    return NodeRow(node.node, spans, text)
