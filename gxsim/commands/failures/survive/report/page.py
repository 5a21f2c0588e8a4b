"""The page of ``survive --out``: what goes down, why, and the plan."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from gxsim.analysis.base.fix_table import Fix, list_fixes, select_fixes
from gxsim.analysis.outage.effects import Effect
from gxsim.analysis.outage.outages import API
from gxsim.analysis.targets.applications import Application, ApplicationKind
from gxsim.analysis.targets.assessment import ApplicationOutcome, Assessment
from gxsim.analysis.targets.judge import Judgement
from gxsim.analysis.targets.root_causes import rank_duration
from gxsim.analysis.targets.stakes import rank_applications
from gxsim.commands.failures.survive.fixes import LUCK
from gxsim.commands.failures.survive.report.cluster_map import map_context
from gxsim.commands.failures.survive.report.page_plan import plan_context, refer_to_steps
from gxsim.commands.failures.survive.report.screen import survive_answer
from gxsim.commands.failures.survive.report.user_outages import list_harm_bars
from gxsim.commands.failures.survive.report.written_plan import with_written_plan
from gxsim.commands.failures.survive.result import Survival
from gxsim.commands.failures.survive.written_plan import WrittenPlan
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.suite import Disruption
from gxsim.report.common.gaps import explain_gaps
from gxsim.report.common.risk import Risk
from gxsim.report.failures.applications import (
    TITLES,
    describe_cause,
    describe_harm,
    explain_doubt,
    explain_outcome,
    name_component,
    only_pauses,
    outcome_cell,
    status_cell,
    unharmed_cell,
)
from gxsim.report.failures.luck import describe_downtime
from gxsim.report.page.cause_picture import draw_causes
from gxsim.report.page.cluster_report import ApplicationRow, Finding, render_report, report_files
from gxsim.report.page.templating import with_portable_paths
from gxsim.report.text.formatting import duration, listed
from gxsim.report.text.grid import Cell
from gxsim.report.text.name_lists import use_name_lists
from gxsim.simulation.dependencies.graph import CONTROL_PLANE
from gxsim.simulation.reasons import brief_text


@use_name_lists(None)
def survive_files(survival: Survival, written: WrittenPlan | None = None) -> dict[str, str]:
    """Return the page, result.json and the tables by file name."""
    today = survive_answer(survival, with_causes=False)
    answer = explain_gaps(with_portable_paths(today))
    if written:
        risks = [refer_to_steps(risk, written.whole.steps) for risk in answer.risks]
        # The next step would be to write this plan.
        answer = replace(answer, risks=risks, foot=replace(answer.foot, next_step=None))
    page = render_report(
        "survive.html.j2",
        answer,
        survival.assessment,
        [*application_rows(survival, written, answer.risks)],
        draw_causes(survival.assessment),
        harm_bars=list_harm_bars(survival),
        outcome_titles=[TITLES[kind] for kind in survival.assessment.kinds],
        repaired_after="" if survival.duration_s is None else duration(survival.duration_s),
        written=written,
        **plan_context(survival, written, answer.risks) if written else {},
        **map_context(survival),
    )
    stored = explain_gaps(with_written_plan(today, written, (), Path()) if written else today)
    return report_files(page, stored, survival.tables)


def application_rows(
    survival: Survival, written: WrittenPlan | None, risks: Sequence[Risk] = ()
) -> Iterator[ApplicationRow]:
    """Yield a row for each application, worst first, with the fixes of those *risks* that concern it."""
    today = survival.assessment
    after = written.assessment if written and written.whole.steps else None
    successors = _map_successors(today, after) if after else {}
    fixes = _index_fixes(risks) | {LUCK: list(select_fixes(list_fixes(survival.fixes), [LUCK]))}
    failures = {id(item): failure.name for failure in today.failures for item in failure.judgements}
    for application in rank_applications(today):
        outcomes = today.outcomes.get(application, {})
        judgements = [item for outcome in outcomes.values() for item in outcome.judgements]
        names = [name for item in judgements for name in _list_related_names(today, item)]
        if lucky := today.lucky_applications.get(application):
            names += (LUCK, *(str(luck.workload) for luck in lucky))
        successor = successors.get(application, application)
        is_minor = only_pauses(outcomes) and (after is None or only_pauses(after.outcomes.get(successor, {})))
        doubt = explain_doubt(today, application)
        yield ApplicationRow(
            application=application,
            outcomes=_outcome_cells(today, application, today.kinds),
            planned=_outcome_cells(after, successor, today.kinds) if after else (),
            planned_cause=_explain_remainder(after, successor) if after else "",
            target=status_cell(today, application),
            cause=doubt or (explain_outcome(today, next(iter(outcomes.values()))) if outcomes else ""),
            findings=_list_findings(today, judgements, failures),
            fixes=[*dict.fromkeys(fix for name in names for fix in fixes.get(name, ()))],
            owners=survival.owners_of(item.impact for item in judgements),
            loses_data=any(outcome.loses_data for outcome in outcomes.values()),
            is_minor=is_minor and not doubt,
        )


def _map_successors(today: Assessment, after: Assessment) -> dict[Application, Application]:
    """Map each application whose store the plan replaces to the new one, or to itself if its rest fares worse."""
    workloads = {workload.key: workload for workload in today.judge.classifier.state.cluster.workloads}
    ranked, successors = rank_applications(after), dict[Application, Application]()
    for replacement in after.judge.classifier.state.cluster.replacements:
        if workload := workloads.get(replacement.old_key):
            old = today.judge.applications.of(ObjectRef(*workload.full_key))
            new = after.judge.applications.of(ObjectRef(*replacement.full_key))
            candidates = (old, new, successors.get(old))
            successors[old] = next((application for application in ranked if application in candidates), new)
    return successors


def _outcome_cells(assessment: Assessment, application: Application, kinds: Sequence[Disruption | None]) -> list[Cell]:
    cells = []
    for kind in kinds:
        outcome = assessment.outcomes.get(application, {}).get(kind)
        luck = assessment.find_luck(application, kind)
        if luck and not (assessment.incomplete or (outcome and outcome.worst.fails)):
            cells.append(Cell(describe_downtime(luck), "warn"))
        elif outcome is None and assessment.find_unseen(application):
            cells.append(Cell("unknown", "quiet"))
        elif outcome is None:
            cells.append(unharmed_cell(assessment, kind))
        elif only_pauses({kind: outcome}):
            cells.append(Cell(f"{outcome_cell(assessment, outcome).text} (background)", "quiet"))
        else:
            cells.append(_format_outcome(assessment, outcome))
    return cells


def _format_outcome(assessment: Assessment, outcome: ApplicationOutcome) -> Cell:
    """If a dependency causes the worst *outcome*, add the application's own downtime, which is what its fix cuts."""
    cell, application = outcome_cell(assessment, outcome), outcome.application
    if not (_is_indirect(outcome.worst) and application.kind is ApplicationKind.APP):
        return cell
    judgements = (item for item in assessment.judgements if item.application == application)
    parts = (part for item in judgements if item.failure is outcome.failure for part in item.parts or (item,))
    outages = (part for part in parts if part.impact.is_down and not _is_indirect(part))
    own = max(outages, key=rank_duration, default=None)
    if own is None or describe_harm(own) == cell.text:
        return cell
    return cell._replace(text=f"{cell.text} ({describe_harm(own)} by itself)")


def _is_indirect(judgement: Judgement) -> bool:
    """Return True if a dependency causes or prolongs the impact."""
    return bool(judgement.impact.dependency or judgement.impact.own_outage)


def _explain_remainder(after: Assessment, application: Application) -> str:
    """Name the dependency that the worst outcome after the plan rests on, because no step of *application* shows it."""
    outcome = next(iter(after.outcomes.get(application, {}).values()), None)
    return describe_cause(after, outcome.worst) if outcome and _is_indirect(outcome.worst) else ""


def _list_findings(
    assessment: Assessment, judgements: Sequence[Judgement], failures: Mapping[int, str]
) -> list[Finding]:
    """Merge the *judgements* that read the same. *failures* names the failure behind each, by its ``id``."""
    groups = defaultdict[Finding, dict[str, None]](dict)
    for item in judgements:
        cause = brief_text(item.impact.reason) or describe_cause(assessment, item)
        if item.impact.dependency and item.impact.effect is Effect.AT_RISK and item.impact.reason:
            cause = f"{describe_cause(assessment, item)}: {cause}"
        if item.exception:
            cause += f" (accepted: {item.exception.reason})"
        finding = Finding(name_component(assessment, item) or item.application.name, describe_harm(item), cause)
        name = failures[id(item)]
        if item.failure is Disruption.DRAIN:
            finding, name = finding._replace(effect=f"{finding.effect} during an upgrade"), ""
        groups[finding][f"zone {name}" if item.failure is Disruption.ZONE else name] = None
    return [finding._replace(failure=listed([*names], 3, "or")) for finding, names in groups.items()]


def _list_related_names(assessment: Assessment, judgement: Judgement) -> Iterator[str]:
    """Yield the names under which a risk may have a fix for *judgement*, or for its dependency."""
    for ref in filter(None, (judgement.impact.object, judgement.impact.dependency)):
        yield API.name if ref.kind == CONTROL_PLANE.kind else str(ref)
        yield from (workload.key for workload in assessment.judge.applications.workloads(ref))
    yield judgement.application.selector


def _index_fixes(risks: Sequence[Risk]) -> dict[str, list[Fix]]:
    """Return the fixes of *risks* by each name under which those are known."""
    fixes = defaultdict[str, list[Fix]](list)
    for risk in risks:
        for part in risk.parts or (risk,):
            for name in (*part.keys, str(part.subject)):
                fixes[name] += risk.fixes
    return fixes
