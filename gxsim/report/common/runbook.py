"""Write the steps of a plan for a person to follow: in their order, each with its files, gain and assumptions."""

from collections.abc import Iterator, Mapping, Sequence

from gxsim.analysis.base.change import format_options
from gxsim.analysis.fixes.advice.plan_steps import NamedStep
from gxsim.analysis.fixes.advice.whole_plan import WholePlan
from gxsim.report.common.plan_file import describe_check, describe_left_out, describe_trade_offs, step_files
from gxsim.report.text.markdown import escape_markdown
from gxsim.util.output_record import PLAN

INTRODUCTION = (
    "Take the steps in this order, or any step after those that it needs. Each file starts with the command that "
    f"applies it. To see which steps a cluster has already, replay `{PLAN}` on it with `--apply`."
)


def write_runbook(plan: WholePlan, patch_files: Mapping[str, Sequence[str]] = frozendict()) -> Iterator[str]:
    """Yield the blocks of Markdown on *plan*. *patch_files* names the patches and diffs of each step, by its name."""
    if plan.steps:
        yield "## The steps"
        yield INTRODUCTION
        for number, step in enumerate(plan.steps, 1):
            yield f"### {number}. {step.name}"
            yield escape_markdown(step.text)
            yield "\n".join(_list_facts(step, [*step_files(step), *patch_files.get(step.name, ())]))
        yield from map(escape_markdown, filter(None, [*describe_trade_offs(plan, in_full=True), describe_check(plan)]))
    yield from map(escape_markdown, describe_left_out(plan))


def _list_facts(step: NamedStep, files: Sequence[str]) -> Iterator[str]:
    if needs := [name for name in step.needs if name not in step.shared_needs]:
        yield f"- **Needs:** {', '.join(needs)}"
    if step.shared_needs:
        yield f"- **Needs, together with the other steps:** {', '.join(step.shared_needs)}"
    if files:
        yield f"- **Files:** {', '.join(f'`{name}`' for name in files)}"
    else:
        options = escape_markdown(format_options(step.changes))
        yield f"- **Files:** None, so make this change by hand. gxsim tried {options}."
    if step.gain:
        yield f"- **Gain:** {escape_markdown(step.gain)}"
    if step.assumes:
        yield "- **Assumes:**"
        yield from (f"  - {escape_markdown(clause)}" for clause in step.assumes)
