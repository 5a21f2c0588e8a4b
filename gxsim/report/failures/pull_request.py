"""Collect the files with fixes, and write their runbook ``pull-request.md``: the steps, then each owner's part."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.base.change import WITH
from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.base.step_names import name_supply
from gxsim.analysis.fixes.advice.patch_plan import WrittenFixes
from gxsim.analysis.fixes.advice.plan_steps import NamedStep
from gxsim.analysis.fixes.edits.at_source import SourceChange, WorkloadEdit
from gxsim.analysis.fixes.remediation.changes import format_changes
from gxsim.analysis.fixes.remediation.fixes import parse_fixes
from gxsim.analysis.fixes.remediation.plan import OwnerPlan, PatchPlan, WorkloadFixes, split_by_owner
from gxsim.model.base.object_ref import ObjectRef
from gxsim.report.common.patch_files import patch_files, source_files
from gxsim.report.common.plan_file import (
    describe_patch_trade_offs,
    plan_file,
    tabulate_standings,
)
from gxsim.report.common.risk import Risk
from gxsim.report.common.runbook import write_runbook
from gxsim.report.failures.plan import (
    compare_standings,
    describe_decisions,
    describe_nodes,
    describe_owner,
    describe_priorities,
    describe_requests,
    list_new_nodes,
    name_owner,
    plan_caveats,
    select_risks,
)
from gxsim.report.failures.setting_files import setting_files, summarise_setting
from gxsim.report.failures.source import describe_place, source_caveats
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.report.text.markdown import escape_markdown, table_markdown
from gxsim.util.grouping import group_by
from gxsim.util.output_record import PATCHES, SUMMARY
from gxsim.util.units import counted

PREVIEW = "Make each change that is marked as a preview at its source: an upgrade or sync would undo a kubectl patch."
MAX_TRADE_OFFS = 10  # a large cluster has hundreds, which would hide the other checks before merging


def fix_files(
    written: WrittenFixes, risks: Sequence[Risk] = (), previews: Sequence[WorkloadFixes] = ()
) -> dict[str, str]:
    """Return the text of all files with fixes by their paths in the output folder.

    The summary quotes those of the *risks* that its edits are for. *previews* are further steps, which the standings of
    the written plan do not count.
    """
    change, settings = written.change, written.plan.settings
    files = (
        patch_files(written.patches)
        | source_files(change)
        | setting_files(settings)
        | plan_file(written.whole, written.plan.case)
    )
    for step in written.whole.steps:
        files |= _build_own_files(step)
    has_source = any(edit.places or (edit.lacks_source and edit.release) for edit in change.edits)
    if settings or has_source or written.whole.steps:
        files[SUMMARY] = _write_summary(written, risks, previews)
    return files


def _build_own_files(step: NamedStep) -> dict[str, str]:
    """Return the patches and values that only the folder of *step* has, by their paths."""
    files = patch_files(step.patches) | setting_files(step.settings)
    return {f"{step.folder}/{name.removeprefix(f'{PATCHES}/').replace('/', '_')}": text for name, text in files.items()}


def _write_summary(written: WrittenFixes, risks: Sequence[Risk], previews: Sequence[WorkloadFixes]) -> str:
    change, plan, settings, whole_plan = written.change, written.plan, written.plan.settings, written.whole
    shown = (edit for edit in change.edits if edit.places or edit.lacks_source)
    edits = {(edit.workload.kind, str(edit.workload)): edit for edit in shown}
    helped = {key for _, key in edits} | {victim for setting in settings for victim in setting.victims}
    title = "A plan without edits of the source" if written.patches else "A plan without patches"
    if whole_plan.steps:
        title = f"A plan with {counted(len(whole_plan.steps), 'step')}"
    elif helped:
        title = f"Fixes for {counted(len(helped), 'workload')}"
    blocks = [f"## {title}"]
    whole = replace(plan, steps=(*plan.steps, *previews))
    blocks += map(escape_markdown, _introduce(change, plan, whole))
    if whole_plan.standings:
        blocks.append(table_markdown(tabulate_standings(whole_plan.standings)))
    checks = [*describe_patch_trade_offs(whole_plan, most=MAX_TRADE_OFFS), *source_caveats(change)]
    if plan.new_nodes:
        checks.insert(0, f"Add {list_new_nodes(plan)} first. {describe_nodes(plan)}")
    if checks:
        blocks += ["Before merging:", _list_items(checks)]
    files = {step.name: list_patch_files(written, whole.steps, step) for step in whole_plan.steps}
    blocks += write_runbook(whole_plan, files)
    if sections := list(_write_patch_sections(whole, edits, risks, whole_plan.fixes)):
        blocks += ["## The patches, by where they are made", *sections]
    return "\n\n".join(blocks) + "\n"


def _write_patch_sections(
    plan: PatchPlan, edits: dict[tuple[str, str], WorkloadEdit], risks: Sequence[Risk], planned: Collection[Fix]
) -> Iterator[str]:
    if settings := plan.settings:
        yield from ["### Settings of operators and charts", _list_items(map(summarise_setting, settings))]
        treated = {str(risk.object) for setting in settings for risk in setting.fix.concerns}  # not all are measured
        yield from _quote_risks(treated.union(*(setting.victims for setting in settings)), risks)
    unplanned = dict(edits)
    for owner in split_by_owner(plan):
        paired = [(unplanned.pop(_identify(step)), step) for step in owner.plan.steps if _identify(step) in unplanned]
        if paired or owner.plan.decisions:
            yield from _write_section(owner, paired, risks, planned)
    for title, group in group_by(unplanned.values(), _name_section).items():
        yield from [f"### {escape_markdown(title)}", _tabulate([(edit, None) for edit in group])]


def list_patch_files(written: WrittenFixes, patched: Sequence[WorkloadFixes], step: NamedStep) -> list[str]:
    """Name the patches, values and diffs that make *step*. The workloads that are *patched* have some."""
    if (own_files := _build_own_files(step)) or step.follows_migration:
        return list(own_files)
    plan, change = written.plan, written.change
    texts = [option.value for option in step.changes if option.option == WITH]
    targets = {fix.target for fix in parse_fixes(texts, plan.case.cluster)}
    patches = [patch for item in patched if item.target in targets for patch in item.patches]
    if not (step.stage or name_supply(step.changes[0])):
        patches += (patch for patch in step.fixes[0].patches if patch in written.patches)
    settings = [setting for setting in plan.settings if f"remedy={setting.known.argument}" in texts]
    workloads = {ObjectRef(patch.kind, patch.namespace, patch.name) for patch in patches}
    is_in_source = any(edit.places for edit in change.edits if edit.workload in workloads)
    return [*(source_files(change) if is_in_source else ()), *patch_files(patches), *setting_files(settings)]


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
    owner: OwnerPlan,
    edits: Sequence[tuple[WorkloadEdit, WorkloadFixes]],
    risks: Sequence[Risk],
    planned: Collection[Fix],
) -> Iterator[str]:
    yield f"### {escape_markdown(name_owner(owner))}"
    if description := describe_owner(owner):
        yield escape_markdown(description)
    if edits:
        yield _tabulate(edits)
        yield from _quote_risks({step.target.key for _, step in edits}, risks)
    plan = replace(owner.plan, steps=tuple(step for _, step in edits))
    if items := [*describe_decisions(plan, planned), *plan_caveats(plan)]:
        yield _list_items(items)


def _quote_risks(keys: Collection[str], risks: Sequence[Risk]) -> Iterator[str]:
    """Yield a paragraph on each of *risks* that the edits for the workloads *keys* are for."""
    for risk in select_risks(risks, keys):
        breaks = f" **Breaks:** {escape_markdown(risk.breaks)}" if risk.breaks else ""
        yield f"> **{escape_markdown(risk.title)}.** {escape_markdown(risk.why)}{breaks}"


def _name_section(edit: WorkloadEdit) -> str:
    """Return the title above an *edit* that belongs to no step of a plan, such as new requests."""
    return edit.release.ref.with_kind if edit.release else f"Namespace {edit.workload.namespace}"


def _tabulate(edits: Iterable[tuple[WorkloadEdit, WorkloadFixes | None]]) -> str:
    rows = tuple(
        row(str(edit.workload), _describe_change(edit, step), _describe_where(edit, step)) for edit, step in edits
    )
    columns = tuple(Heading(title) for title in ("Workload", "Change", "Where"))
    return table_markdown(Grid(name="source", title="", columns=columns, rows=rows))


def _describe_change(edit: WorkloadEdit, step: WorkloadFixes | None) -> str:
    if edit.lacks_source:
        return format_changes(step.changes) if step else "see its patch"
    text = format_changes(step.changes) if step else "see the diff"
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
