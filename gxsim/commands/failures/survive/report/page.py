"""The page of ``survive --out``: what goes down, why, and the plan."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from gxsim.analysis.advice.whole_plan import Standings
from gxsim.analysis.base.fix_table import Fix, list_fixes, select_fixes
from gxsim.analysis.outage.effects import Effect
from gxsim.analysis.outage.outages import API
from gxsim.analysis.remediation.owner_plans import OwnerPlan, split_by_owner
from gxsim.analysis.remediation.plan import TOLERATION_CAVEAT, PatchPlan, WorkloadFixes
from gxsim.analysis.targets.applications import Application
from gxsim.analysis.targets.assessment import Assessment
from gxsim.analysis.targets.judge import Judgement
from gxsim.analysis.targets.stakes import rank_applications
from gxsim.commands.failures.survive.fixes import LUCK
from gxsim.commands.failures.survive.report.cluster_map import map_context
from gxsim.commands.failures.survive.report.screen import survive_answer
from gxsim.commands.failures.survive.report.user_outages import list_harm_bars
from gxsim.commands.failures.survive.report.written_plan import with_written_plan
from gxsim.commands.failures.survive.result import Survival
from gxsim.commands.failures.survive.written_plan import WrittenPlan
from gxsim.loader.files.file_names import portable_text
from gxsim.model.spec.suite import Disruption
from gxsim.report.common.gaps import explain_gaps
from gxsim.report.common.patch_files import patch_files, source_files
from gxsim.report.common.plan_file import (
    describe_left_out,
    describe_patch_trade_offs,
    describe_plan_step,
    describe_trade_offs,
    tabulate_standings,
)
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
from gxsim.report.failures.plan import (
    describe_nodes,
    describe_optional_replicas,
    describe_owner,
    describe_priorities,
    describe_requests,
    list_new_nodes,
    name_owner,
    plan_caveats,
    select_risks,
)
from gxsim.report.failures.source import describe_place, describe_previews, source_caveats
from gxsim.report.page.cause_picture import draw_causes
from gxsim.report.page.cluster_report import ApplicationRow, Finding, render_report, report_files
from gxsim.report.page.templating import with_portable_paths
from gxsim.report.text.formatting import counted, duration, listed
from gxsim.report.text.grid import Cell
from gxsim.report.text.name_lists import use_name_lists
from gxsim.simulation.dependencies.graph import CONTROL_PLANE
from gxsim.simulation.reasons import brief_text
from gxsim.util.sentences import as_sentence


class PlanRow(NamedTuple):
    """A *step* and the *files* that make it. Unless it *is_counted*, the results with the plan leave it out."""

    step: WorkloadFixes
    files: Sequence[str]
    is_counted: bool

    @property
    def conditions(self) -> list[str]:
        """The preconditions and side effects of the step, except those that the page states once for the plan."""
        return [as_sentence(caveat) for caveat in self.step.caveats if caveat != TOLERATION_CAVEAT]


class OwnerSection(NamedTuple):
    """The part of the plan for one *owner*, with the *rows* of its steps. *file_names* are those of the Case."""

    owner: OwnerPlan
    rows: Sequence[PlanRow]
    file_names: Mapping[str, str]

    @property
    def title(self) -> str:
        return portable_text(name_owner(self.owner), self.file_names, self.file_names)

    @property
    def description(self) -> str:
        return describe_owner(self.owner)

    @property
    def replica_decision(self) -> str:
        return next(describe_optional_replicas(self.owner.plan), "")


@use_name_lists(None)
def survive_files(survival: Survival, written: WrittenPlan | None = None) -> dict[str, str]:
    """Return the page, result.json and the tables by file name."""
    today = survive_answer(survival, with_causes=False)
    answer, sections = explain_gaps(with_portable_paths(today)), _list_sections(written) if written else []
    if written:  # the next step would be to write this plan
        answer = replace(answer, foot=replace(answer.foot, next_step=None))
    page = render_report(
        "survive.html.j2",
        answer,
        survival.assessment,
        [*application_rows(survival, written, answer.risks)],
        draw_causes(survival.assessment),
        harm_bars=list_harm_bars(survival),
        risks=answer.risks,
        outcome_titles=[TITLES[kind] for kind in survival.assessment.kinds],
        repaired_after="" if survival.duration_s is None else duration(survival.duration_s),
        written=written,
        sections=sections,
        select_risks=select_risks,
        **_plan_context(written) if written else {},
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
    fixes = _index_fixes(risks) | {LUCK: list(select_fixes(list_fixes(survival.fixes), [LUCK]))}
    failures = {id(item): failure.name for failure in today.failures for item in failure.judgements}
    for application in rank_applications(today):
        outcomes = today.outcomes.get(application, {})
        judgements = [item for outcome in outcomes.values() for item in outcome.judgements]
        names = [name for item in judgements for name in _list_related_names(today, item)]
        if lucky := today.lucky_applications.get(application):
            names += (LUCK, *(str(luck.workload) for luck in lucky))
        is_minor = only_pauses(outcomes) and (after is None or only_pauses(after.outcomes.get(application, {})))
        doubt = explain_doubt(today, application)
        yield ApplicationRow(
            application=application,
            outcomes=_outcome_cells(today, application, today.kinds),
            planned=_outcome_cells(after, application, today.kinds) if after else (),
            target=status_cell(today, application),
            cause=doubt or (explain_outcome(today, next(iter(outcomes.values()))) if outcomes else ""),
            findings=_list_findings(today, judgements, failures),
            fixes=[*dict.fromkeys(fix for name in names for fix in fixes.get(name, ()))],
            owners=survival.owners_of(item.impact for item in judgements),
            loses_data=any(outcome.loses_data for outcome in outcomes.values()),
            is_minor=is_minor and not doubt,
        )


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
            cells.append(outcome_cell(assessment, outcome))
    return cells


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


def _list_steps(written: WrittenPlan) -> list[PlanRow]:
    """List the steps of the plan, and then the patches for workloads whose source is not in the input."""
    edits = {(edit.workload.kind, str(edit.workload)): edit for edit in written.change.edits}
    rows = []
    for step in (*written.plan.steps, *written.previews):
        edit = edits.get((step.target.kind, step.target.key))
        files = dict.fromkeys(map(describe_place, edit.places)) if edit and edit.places else patch_files(step.patches)
        rows.append(PlanRow(step, [*files], step in written.plan.steps))
    return rows


def _list_sections(written: WrittenPlan) -> list[OwnerSection]:
    rows = {row.step.target: row for row in _list_steps(written)}
    owners = split_by_owner(replace(written.plan, steps=(*written.plan.steps, *written.previews)))
    return [
        OwnerSection(owner, [rows[step.target] for step in owner.plan.steps], written.full.case.file_names)
        for owner in owners
    ]


def _plan_context(written: WrittenPlan) -> dict[str, object]:
    plan, change, whole = written.plan, written.change, written.whole
    conditions = [*plan_caveats(plan), *source_caveats(change), *describe_previews(change)]
    conditions += (*describe_left_out(whole), *describe_trade_offs(whole), *describe_patch_trade_offs(whole))
    if any(
        TOLERATION_CAVEAT in row.step.caveats for row in _list_steps(written)
    ):  # also of a step that is applied by hand
        conditions.insert(0, as_sentence(TOLERATION_CAVEAT))
    return {
        "steps": [*map(describe_plan_step, whole.steps)],
        "node_step": _describe_node_step(plan) if plan.new_nodes else "",
        "effect": _describe_effect(whole.standings) if whole.standings else "",
        "requests": describe_requests(plan) if plan.steps else "",
        "priorities": [*describe_priorities(replace(plan, steps=(*plan.steps, *written.previews)))],
        "standings": tabulate_standings(whole.standings) if whole.standings else None,
        "source_files": [*source_files(change)],
        "conditions": [*dict.fromkeys(conditions)],
    }


def _describe_effect(standings: Standings) -> str:
    now, planned = standings.now.without_users(), standings.with_plan.without_users()
    if now.down_until_repair:
        counts, outcome = (len(planned.down_until_repair), len(now.down_until_repair)), "takes down {} until repair"
    else:
        counts, outcome = (len(planned.failing_applications), len(now.failing_applications)), "disrupts {}"
    comparison = "as it does now" if counts[0] == counts[1] else f"instead of {counts[1]}"
    return f"With the whole plan, a node failure {outcome.format(counted(counts[0], 'application'))}, {comparison}."


def _describe_node_step(plan: PatchPlan) -> str:
    return f"Add {list_new_nodes(plan)}, so that the pods fit after a failure. {describe_nodes(plan)}"
