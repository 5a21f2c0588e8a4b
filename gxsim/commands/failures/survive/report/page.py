"""The page of ``survive --out``: what goes down, why, and the plan."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from gxsim.analysis.base.fix_table import Fix, list_fixes, select_fixes
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.outages import API
from gxsim.analysis.failures.targets.applications import Application, ApplicationKind
from gxsim.analysis.failures.targets.assessment import ApplicationOutcome, Assessment
from gxsim.analysis.failures.targets.judge import Judgement
from gxsim.analysis.failures.targets.root_causes import rank_duration
from gxsim.analysis.failures.targets.stakes import rank_applications
from gxsim.analysis.fixes.advice.patch_plan import WrittenFixes
from gxsim.analysis.fixes.advice.plan_steps import NamedStep
from gxsim.analysis.fixes.remediation.plan import TOLERATION_CAVEAT
from gxsim.analysis.fixes.remediation.second_replica import STATELESS_CONDITION
from gxsim.commands.failures.survive.fixes import LUCK
from gxsim.commands.failures.survive.report.cluster_map import map_context
from gxsim.commands.failures.survive.report.screen import survive_answer
from gxsim.commands.failures.survive.report.user_outages import list_harm_bars
from gxsim.commands.failures.survive.report.written_plan import with_written_plan
from gxsim.commands.failures.survive.result import Survival
from gxsim.commands.failures.survive.written_plan import WrittenPlan
from gxsim.loader.files.file_names import portable_text
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.suite import Disruption
from gxsim.report.common.gaps import explain_gaps
from gxsim.report.common.locations import describe_location
from gxsim.report.common.plan_file import (
    describe_left_out,
    describe_patch_trade_offs,
    describe_trade_offs,
    step_files,
    tabulate_standings,
)
from gxsim.report.common.risk import Risk, split_risks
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
from gxsim.report.failures.plan import describe_nodes, describe_optional_replicas, list_new_nodes
from gxsim.report.failures.pull_request import list_patch_files
from gxsim.report.failures.source import describe_previews, source_caveats
from gxsim.report.page.cause_picture import draw_causes
from gxsim.report.page.cluster_report import ApplicationRow, Finding, render_report, report_files
from gxsim.report.page.page_blocks import list_risk_namespaces
from gxsim.report.page.templating import with_portable_paths
from gxsim.report.text.formatting import duration, listed, plural
from gxsim.report.text.grid import Cell
from gxsim.report.text.name_lists import use_name_lists
from gxsim.simulation.dependencies.graph import CONTROL_PLANE
from gxsim.simulation.reasons import brief_text
from gxsim.util.sentences import as_sentence, capitalise

STATED_CAVEATS = (STATELESS_CONDITION, TOLERATION_CAVEAT)  # by the text of a step, and once for all patches


@use_name_lists(None)
def survive_files(survival: Survival, written: WrittenPlan | None = None) -> dict[str, str]:
    """Return the page, result.json and the tables by file name."""
    today = survive_answer(survival)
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


class StepRow(NamedTuple):
    """A *step* of the plan, with the names of its *files* and of the *places* at which it is made."""

    step: NamedStep
    caveats: Sequence[str]
    gain: str
    needs: str
    files: Sequence[str]
    places: Sequence[str]
    namespaces: Sequence[str]


def plan_context(survival: Survival, written: WrittenPlan, risks: Sequence[Risk]) -> dict[str, object]:
    """Return the template variables of the plan, which treats some of *risks*."""
    whole, change = written.whole, written.change
    patches = replace(written.plan, steps=(*written.plan.steps, *written.previews))
    conditions = [*source_caveats(change), *describe_previews(change), *describe_patch_trade_offs(whole)]
    if any(TOLERATION_CAVEAT in patched.caveats for patched in patches.steps):
        conditions.insert(0, as_sentence(TOLERATION_CAVEAT))
    if patches.new_nodes:
        conditions.insert(0, f"Add {list_new_nodes(patches)}. {describe_nodes(patches)}")
    return {
        "steps": list_step_rows(written, risks),
        "standings": tabulate_standings(whole.standings) if whole.standings else None,
        "conditions": [*dict.fromkeys(conditions)],
        "omissions": [*describe_left_out(whole), *describe_trade_offs(whole), *describe_optional_replicas(patches)],
        "remaining_bars": list_harm_bars(survival, written.assessment) if whole.standings else [],
        "remaining_causes": draw_causes(written.assessment) if whole.standings else None,
    }


def list_step_rows(written: WrittenPlan, risks: Sequence[Risk]) -> list[StepRow]:
    """Return a row for each step of the plan. It concerns the namespaces of those *risks* that it treats."""
    steps, case, parts = written.whole.steps, written.full.case, split_risks(risks)
    content = WrittenFixes(written.full.patches, written.change, written.plan, written.whole)
    patched, rows = (*written.plan.steps, *written.previews), []
    for step in steps:
        # The steps of a migration, and a quota, gain nothing until a later step of the same fix.
        prepared = [other for other in steps if other.gain and other.fixes[0] in step.fixes]
        gain = capitalise(step.gain) or (f"Prepares {_name_steps(prepared, steps)}." if prepared else "")
        needed = [other for other in steps if other.name in step.needs]
        patch_files = list_patch_files(content, patched, step)
        places = map(describe_location, step.fixes[0].places if step.is_patch else ())
        changed = (item for item in patched if step.is_patch and item.target.key in step.fixes[0].workloads)
        caveats = [caveat for item in changed for caveat in item.caveats if caveat not in STATED_CAVEATS]
        treated = [risk for risk in parts if select_fixes(step.fixes, [risk.key])]
        rows.append(
            StepRow(
                step=step,
                caveats=[*map(as_sentence, dict.fromkeys(caveats))],
                gain=gain,
                needs=_name_steps(needed, steps) if needed else "",
                files=[*step_files(step), *(patch_files if step.is_patch or step.patches or step.settings else ())],
                places=[*dict.fromkeys(portable_text(place, case.file_names, case.file_names) for place in places)],
                namespaces=list_risk_namespaces(case.model, treated),
            )
        )
    return rows


def refer_to_steps(risk: Risk, steps: Sequence[NamedStep]) -> Risk:
    """Replace the changes that *risk* advises by the numbers of the *steps* that treat it, if any do."""
    keys = {part.key for part in split_risks([risk])}
    treating = [step for step in steps if select_fixes(step.fixes, keys)]
    if not treating:
        return risk
    planned = select_fixes((fix for step in treating for fix in step.fixes), keys)
    treated = {key for key in keys if select_fixes(planned, [key])}
    text = f"Take {_name_steps(treating, steps)} of the plan."
    reference = replace(planned[0], text=text, note="", commands=(), safeguard=())
    others = [fix for fix in risk.fixes if not fix.changes or treated.isdisjoint(fix.subjects)]
    return replace(risk, fixes=(reference, *others))


def _name_steps(chosen: Iterable[NamedStep], steps: Sequence[NamedStep]) -> str:
    """Name the *chosen* ones of *steps* by their numbers, as in "steps 5 and 7"."""
    names = {step.name for step in chosen}
    numbers = [str(number) for number, step in enumerate(steps, 1) if step.name in names]
    return f"{plural(len(numbers), 'step', 'steps')} {listed(numbers, len(numbers))}"
