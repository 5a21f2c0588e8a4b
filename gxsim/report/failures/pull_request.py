"""Collect the files with fixes, and write their summary ``pull-request.md``, with a section for each owner."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.advice.whole_plan import WholePlan
from gxsim.analysis.advice.written_fixes import WrittenFixes
from gxsim.analysis.edits.at_source import SourceChange, WorkloadEdit
from gxsim.analysis.remediation.owner_plans import OwnerPlan, split_by_owner
from gxsim.analysis.remediation.plan import PatchPlan, WorkloadFixes
from gxsim.report.common.patch_files import patch_files, source_files
from gxsim.report.common.plan_file import (
    describe_check,
    describe_left_out,
    describe_patch_trade_offs,
    describe_plan_step,
    describe_trade_offs,
    plan_file,
    tabulate_standings,
)
from gxsim.report.common.risk import Risk
from gxsim.report.failures.plan import (
    compare_standings,
    describe_decisions,
    describe_nodes,
    describe_owner,
    describe_priorities,
    describe_requests,
    describe_step,
    list_new_nodes,
    name_owner,
    plan_caveats,
    select_risks,
)
from gxsim.report.failures.setting_files import setting_files, summarise_setting
from gxsim.report.failures.source import describe_place, source_caveats
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.report.text.markdown import escape_markdown, table_markdown
from gxsim.util.output_record import PATCHES, PLAN, SUMMARY
from gxsim.util.units import counted

PREVIEW = "Make each change that is marked as a preview at its source: an upgrade or sync would undo a kubectl patch."


def fix_files(
    written: WrittenFixes, risks: Sequence[Risk] = (), previews: Sequence[WorkloadFixes] = ()
) -> dict[str, str]:
    """Return the text of all files with fixes by their paths in the output folder.

    The summary quotes those of the *risks* that its edits are for. *previews* are further steps, which the standings of
    the written plan do not count.
    """
    change, settings = written.change, written.plan.settings
    files = patch_files(written.patches) | source_files(change) | setting_files(settings) | plan_file(written.whole)
    has_source = any(edit.places or (edit.lacks_source and edit.release) for edit in change.edits)
    if settings or has_source or written.whole.standings:
        files[SUMMARY] = _write_summary(written, risks, previews)
    return files


def _write_summary(written: WrittenFixes, risks: Sequence[Risk], previews: Sequence[WorkloadFixes]) -> str:
    change, plan, settings, whole_plan = written.change, written.plan, written.plan.settings, written.whole
    shown = (edit for edit in change.edits if edit.places or edit.lacks_source)
    edits = {(edit.workload.kind, str(edit.workload)): edit for edit in shown}
    helped = {key for _, key in edits} | {victim for setting in settings for victim in setting.victims}
    title = "A plan without edits of the source" if written.patches else "A plan without patches"
    if helped:
        title = f"Fixes for {counted(len(helped), 'workload')}"
    blocks = [f"## {title}"]
    whole = replace(plan, steps=(*plan.steps, *previews))
    blocks += map(escape_markdown, _introduce(change, plan, whole))
    if whole_plan.standings:
        blocks.append(table_markdown(tabulate_standings(whole_plan.standings)))
    checks = [*describe_patch_trade_offs(whole_plan, in_full=True), *source_caveats(change)]
    if plan.new_nodes:
        checks.insert(0, f"Add {list_new_nodes(plan)} first. {describe_nodes(plan)}")
    if checks:
        blocks += ["Before merging:", _list_items(checks)]
    if settings:
        blocks += ["### Settings of operators and charts", _list_items(map(summarise_setting, settings))]
        blocks += _quote_risks({victim for setting in settings for victim in setting.victims}, risks)
    for owner in split_by_owner(whole):
        paired = [(edits.pop(_identify(step)), step) for step in owner.plan.steps if _identify(step) in edits]
        if paired or owner.plan.decisions:
            blocks += _write_section(owner, paired, risks)
    for title, group in _group_unplanned(edits.values()).items():
        blocks += [f"### {escape_markdown(title)}", _tabulate([(edit, None) for edit in group])]
    return "\n\n".join([*blocks, *_write_whole_plan(whole_plan)]) + "\n"


def _write_whole_plan(plan: WholePlan) -> Iterator[str]:
    if plan.steps:
        yield "### The whole plan"
        yield f"`{PLAN}` has all steps. Those that the changes above lack, such as migrations, need a person."
        texts = map(escape_markdown, map(describe_plan_step, plan.steps))
        yield "\n".join(f"{number}. {text}" for number, text in enumerate(texts, 1))
        yield from map(escape_markdown, filter(None, [*describe_trade_offs(plan, in_full=True), describe_check(plan)]))
    yield from map(escape_markdown, describe_left_out(plan))


def _introduce(change: SourceChange, plan: PatchPlan, whole: PatchPlan) -> Iterator[str]:
    """Yield the first paragraphs. *whole* is *plan* with the steps that its standings do not count."""
    if plan.before and plan.after and (plan.fixes or plan.settings):
        method = "gxsim rendered this change and simulated it." if change.written else "gxsim simulated these changes."
        yield " ".join([method, *compare_standings(plan), describe_requests(plan)])
    yield from describe_priorities(whole)
    if any(edit.lacks_source and edit.release for edit in change.edits):
        yield PREVIEW
    if change.written and any(edit.lacks_source for edit in change.edits):
        yield "The diff lacks the changes whose source was not in the input."


def _write_section(
    owner: OwnerPlan, edits: Sequence[tuple[WorkloadEdit, WorkloadFixes]], risks: Sequence[Risk]
) -> Iterator[str]:
    yield f"### {escape_markdown(name_owner(owner))}"
    if description := describe_owner(owner):
        yield escape_markdown(description)
    if edits:
        yield _tabulate(edits)
        yield from _quote_risks({step.target.key for _, step in edits}, risks)
    plan = replace(owner.plan, steps=tuple(step for _, step in edits))
    if items := [*describe_decisions(plan), *plan_caveats(plan)]:
        yield _list_items(items)


def _quote_risks(keys: Collection[str], risks: Sequence[Risk]) -> Iterator[str]:
    """Yield a paragraph on each of *risks* that the edits for the workloads *keys* are for."""
    for risk in select_risks(risks, keys):
        breaks = f" **Breaks:** {escape_markdown(risk.breaks)}" if risk.breaks else ""
        yield f"> **{escape_markdown(risk.title)}.** {escape_markdown(risk.why)}{breaks}"


def _group_unplanned(edits: Iterable[WorkloadEdit]) -> dict[str, list[WorkloadEdit]]:
    """Group the *edits* that belong to no step of a plan, such as new requests, by the title of their section."""
    groups: dict[str, list[WorkloadEdit]] = {}
    for edit in edits:
        title = edit.release.ref.with_kind if edit.release else f"Namespace {edit.workload.namespace}"
        groups.setdefault(title, []).append(edit)
    return groups


def _tabulate(edits: Iterable[tuple[WorkloadEdit, WorkloadFixes | None]]) -> str:
    rows = tuple(
        row(str(edit.workload), _describe_change(edit, step), _describe_where(edit, step)) for edit, step in edits
    )
    columns = tuple(Heading(title) for title in ("Workload", "Change", "Where"))
    return table_markdown(Grid(name="source", title="", columns=columns, rows=rows))


def _describe_change(edit: WorkloadEdit, step: WorkloadFixes | None) -> str:
    if edit.lacks_source:
        return describe_step(step) if step else "see its patch"
    text = describe_step(step) if step else "see the diff"
    return f"{text} (only partly, see above)" if edit.omissions else text


def _describe_where(edit: WorkloadEdit, step: WorkloadFixes | None) -> str:
    if edit.lacks_source:
        patches = ", ".join(patch_files(step.patches)) if step else f"{PATCHES}/"
        return f"preview: {patches}" if edit.release else patches
    files = ", ".join(dict.fromkeys(map(describe_place, edit.places)))
    values = ", ".join(value for place in edit.places for value in place.values)
    return f"{files}: {values}" if values else files


def _identify(step: WorkloadFixes) -> tuple[str, str]:
    return step.target.kind, step.target.key


def _list_items(items: Iterable[str]) -> str:
    return "\n".join(f"- {escape_markdown(item)}" for item in items)
