"""The plan on the page of ``survive``: its steps in their order, and what remains after them."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.analysis.advice.patch_plan import WrittenFixes
from gxsim.analysis.advice.plan_steps import NamedStep
from gxsim.analysis.base.fix_table import select_fixes
from gxsim.analysis.remediation.plan import TOLERATION_CAVEAT
from gxsim.analysis.remediation.second_replica import STATELESS_CONDITION
from gxsim.commands.failures.survive.report.user_outages import list_harm_bars
from gxsim.commands.failures.survive.result import Survival
from gxsim.commands.failures.survive.written_plan import WrittenPlan
from gxsim.loader.files.file_names import portable_text
from gxsim.report.common.locations import describe_location
from gxsim.report.common.plan_file import (
    describe_left_out,
    describe_patch_trade_offs,
    describe_trade_offs,
    step_files,
    tabulate_standings,
)
from gxsim.report.common.risk import Risk, split_risks
from gxsim.report.failures.plan import describe_nodes, describe_optional_replicas, list_new_nodes
from gxsim.report.failures.pull_request import list_patch_files
from gxsim.report.failures.source import describe_previews, source_caveats
from gxsim.report.page.cause_picture import draw_causes
from gxsim.report.page.page_blocks import list_risk_namespaces
from gxsim.report.text.formatting import listed, plural
from gxsim.util.sentences import as_sentence, capitalise

STATED_CAVEATS = (STATELESS_CONDITION, TOLERATION_CAVEAT)  # by the text of a step, and once for all patches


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
