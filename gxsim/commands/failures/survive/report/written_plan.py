"""The output of ``survive --out``. The screen, the pull request and result.json all show the same WrittenPlan."""

from collections.abc import Iterator, Sequence
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from gxsim.analysis.base.change import format_options
from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.failures.targets.exception_entries import exception_fields
from gxsim.analysis.fixes.advice.patch_plan import WrittenFixes
from gxsim.analysis.fixes.advice.plan_harm import TradeOff, describe_change
from gxsim.analysis.fixes.advice.plan_steps import NamedStep
from gxsim.analysis.fixes.remediation.plan import Standing
from gxsim.commands.failures.survive.report.plan_summary import with_plan_summary
from gxsim.commands.failures.survive.report.risks import list_risks
from gxsim.commands.failures.survive.result import Survival
from gxsim.commands.failures.survive.written_plan import WrittenPlan
from gxsim.report.common.answer import STATUS_WORDS, Answer, Detail, Essential
from gxsim.report.common.block import Foot
from gxsim.report.common.document import to_json_types
from gxsim.report.common.patch_files import format_proposed_suite
from gxsim.report.common.plan_file import describe_plan_step
from gxsim.report.failures.pull_request import fix_files
from gxsim.report.failures.setting_files import setting_instructions
from gxsim.report.failures.source import apply_instructions, describe_previews, source_caveats
from gxsim.report.text.formatting import listed
from gxsim.util.output_record import EXCEPTIONS, PATCHES
from gxsim.util.units import counted


def with_written_plan(answer: Answer, written: WrittenPlan, options: Sequence[str], folder: Path) -> Answer:
    """Return *answer* with the summary of the plan, and with the key ``plan`` in its JSON document."""

    def document() -> dict[str, Any]:
        content = answer.document()
        tables = content.pop("tables")
        return content | {"plan": to_json_types(_plan_document(written)), "tables": tables}

    patches = replace(written.plan, steps=(*written.plan.steps, *written.previews))
    return replace(with_plan_summary(answer, patches, written.whole, options, folder), document=document)


def with_instructions(answer: Answer, written: WrittenPlan, folder: Path) -> Answer:
    """Return *answer* with the steps that put the files in *folder* to use, and with what those files lack."""
    steps = list(apply_instructions(written.change, folder))
    if written.full.has_patches and not steps:
        steps.append(f"Each file in {folder / PATCHES}/ starts with the command that applies it.")
    steps += setting_instructions(written.full.settings, folder)
    omissions = [*source_caveats(written.change), *describe_previews(written.change)]
    foot = Foot(
        findings=[*omissions[:1], *map(Detail, omissions[1:])],
        more=[*map(Essential, steps), *map(Detail, exception_instructions(written, folder))],
    )
    return replace(answer, foot=foot + answer.foot)


def plan_files(result: Survival, written: WrittenPlan) -> dict[str, str]:
    """Return the text of the plan, its patches, source edits and proposed exceptions by their paths."""
    content = WrittenFixes(written.full.patches, written.change, written.plan, written.whole)
    files = fix_files(content, list_risks(result), written.previews)
    if written.exceptions:
        files[EXCEPTIONS] = format_proposed_suite(written.exceptions)
    return files


def exception_instructions(written: WrittenPlan, folder: Path) -> Iterator[str]:
    """Yield a sentence on how to adopt the proposed exceptions, if there are any."""
    if written.exceptions:
        names = [target.name for target in written.by_hand]
        steps = [f"apply the patches for {listed(names, 2)} too"] if names else []
        steps += [f"add {counted(len(written.plan.new_nodes), 'node')}"] if written.plan.new_nodes else []
        condition = f", once you {' and '.join(steps)}" if steps else ""
        yield (
            f"To accept what remains, review {folder / EXCEPTIONS} ({counted(len(written.exceptions), 'exception')}), "
            "remove .proposed from its name and add it with -f. "
            f"The verdict is then {STATUS_WORDS[written.verdict]}{condition}."
        )


def _plan_document(written: WrittenPlan) -> dict[str, Any]:
    plan, compared = written.plan, written.whole.standings
    standings: dict[str, Standing | None] = {
        "before": plan.before,
        "after": plan.after,
        "with_patches": compared.with_patches if compared else plan.after,
        "with_plan": compared.with_plan if compared else plan.after,
        "with_source": plan.after if written.change.written else None,
    }
    changes = (change for step in plan.steps for change in step.changes)
    return {
        **{name: _standing_document(standing) for name, standing in standings.items()},
        "steps": [_step_document(step) for step in written.whole.steps],
        "left_out": [
            _describe_changes(str(fix.text_with_note), fix) | {"why": str(objection)}
            for fix, objection in written.whole.left_out
        ],
        "trade_offs": [*map(_trade_off_document, written.whole.trade_offs)],
        "patch_trade_offs": [*map(_trade_off_document, written.whole.patch_trade_offs)],
        "new_nodes": len(plan.new_nodes),
        "added_requests": plan.added_requests._asdict(),
        "optional_replicas": list(plan.optional_replicas),
        "changes": [
            {"kind": ref.kind, "object": str(ref), "field": field, "current": current, "new": new}
            for ref, field, current, new, _ in changes
        ],
        "settings": [
            {"remedy": item.known.argument, "values": dict(item.known.values), "helps": item.victims}
            for item in written.full.settings
        ],
        "decisions": [
            {"object": item.name, "cause": item.cause, "remedy": " ".join(map(str, item.fixes))}
            for item in plan.decisions
        ],
        "exceptions": [exception_fields(item) | {"indirect": item.indirect} for item in written.exceptions],
        "by_hand": [target.key for target in written.by_hand],
        "verdict_with_exceptions": str(written.verdict),
    }


def _trade_off_document(trade_off: TradeOff) -> dict[str, str]:
    zone, regression = trade_off
    return {"object": regression.after.name, "zone": zone, "change": describe_change(regression)}


def _standing_document(standing: Standing | None) -> dict[str, Any] | None:
    if standing is None:
        return None
    return standing._asdict() | {"totals": asdict(standing.totals) if standing.totals else None}


def _step_document(step: NamedStep) -> dict[str, Any]:
    return {"name": step.name, "needs": list(step.needs), **_describe_changes(describe_plan_step(step), step)}


def _describe_changes(text: str, item: NamedStep | Fix) -> dict[str, Any]:
    options = format_options(item.changes)
    return {"text": text, "effort": str(item.effort), "assumes": list(item.assumes), "options": options}
