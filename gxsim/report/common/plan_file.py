"""Write a whole plan as ``plan.yaml``, and say what it lacks."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from gxsim.analysis.advice.whole_plan import Step, WholePlan
from gxsim.loader.files.reader import PLAN
from gxsim.loader.write_back.yaml_text import dump_yaml
from gxsim.model.spec.plan import KIND
from gxsim.report.common.document import API_VERSION
from gxsim.report.common.patch_files import format_suggestion
from gxsim.util.sentences import Option, Sentence
from gxsim.util.units import counted

USAGE = (
    "To simulate these steps, pass this file or its folder to any gxsim command with --apply.",
    "Delete the steps that you will not take. This file is not for the cluster.",
)


def plan_file(plan: WholePlan) -> dict[str, str]:
    """Return the text of ``plan.yaml`` by its name, or nothing if *plan* has no steps."""
    if not plan.steps:
        return {}
    spec = {"steps": [_step_fields(step) for step in plan.steps]}
    document = {"apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": "plan"}, "spec": spec}
    return {PLAN: format_suggestion([*USAGE, *describe_left_out(plan)], dump_yaml(document))}


def describe_plan_file(plan: WholePlan, folder: Path) -> Sentence:
    """Name the file of *plan* in the output *folder*, and say how to use it."""
    steps = counted(len(plan.steps), "step")
    return Sentence(f"{folder / PLAN} ({steps}). To simulate it, add ", Option("--apply", str(folder)))


def describe_left_out(plan: WholePlan) -> Iterator[str]:
    """Yield sentences on each tried fix that *plan* lacks, and on the reason."""
    for step, objection in plan.left_out:
        yield f"The plan leaves out this fix, which failed together with the earlier ones ({objection}): {step.text}"


def _step_fields(step: Step) -> dict[str, Any]:
    fields: dict[str, Any] = {"text": step.text, "effort": str(step.effort)}
    if step.assumes:
        fields["assumes"] = list(step.assumes)
    return fields | {"changes": [{change.flag.removeprefix("--"): change.value} for change in step.changes]}
