"""The summary that ``gxsim init`` prints."""

from pathlib import Path

from gxsim.commands.inputs.init.report.scaffold import Starter
from gxsim.model.base.notes import LEFT_OUT, NO_EFFECT
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Foot, NextStep
from gxsim.report.common.caveats import describe_notes
from gxsim.util.sentences import Option, gxsim_command, parse_command


def starter_answer(starter: Starter) -> Answer:
    """Name the new files, the failure in their Scenario, and what they leave out of the input."""
    files = ", ".join(str(file) for file in (starter.model, starter.scenario, starter.suite) if file)
    foot = Foot(
        assumed=[f"The Scenario takes {starter.node} down for 1h. {starter.reason}"],
        not_checked=[f"Not copied: the settings in {file}." for file in starter.not_taken],
        next_step=NextStep("Run the Scenario", parse_command(starter.command[1:])),
    )
    notes = [note for note in starter.notes if note.gap or note.category in (LEFT_OUT, NO_EFFECT)]
    return Answer(headline=f"Created {files} and {starter.schemas}/.", foot=foot + describe_notes(notes), document=dict)


def examples_answer(folder: Path) -> Answer:
    """Say that the examples are in *folder*."""
    survive = gxsim_command("survive", Option("-f", str(folder / "example" / "shop.yaml")))
    return Answer(
        headline=f"Created {folder}/ with example/, four more examples and notebooks/.",
        foot=Foot(next_step=NextStep("Find the risks of the first example", survive)),
        document=dict,
    )
