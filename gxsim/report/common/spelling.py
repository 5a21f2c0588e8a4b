"""Adapt the commands and options in a report to the place where it is shown."""

from collections.abc import Sequence
from dataclasses import replace

from gxsim.report.common.block import Block, Foot, NextStep
from gxsim.util.sentences import Command, Option, Part, list_parts, map_parts

VERBOSE, WIDE = Option("-v"), Option("-o", "wide")


def complete_block(block: Block, input_options: Sequence[str]) -> Block:
    """Add the user's *input_options*, such as ``-f cluster.json``, to the gxsim commands of *block*.

    The text of a fix stays as it is, because it is a row of a table.
    """
    fixes = [
        replace(fix, commands=tuple(_complete(command, input_options) for command in fix.commands))
        for fix in block.fixes
    ]
    return replace(block, fixes=fixes)


def complete_foot(foot: Foot, input_options: Sequence[str]) -> Foot:
    """Add *input_options* to the gxsim commands of *foot*, except for those that a sentence only names."""

    def complete_part(part: Part) -> Part:
        if isinstance(part, Command) and (part.arguments[1:] or part.options):
            return _complete(part, input_options)
        return part

    foot = foot.map(lambda sentence: map_parts(sentence, complete_part))
    if step := foot.next_step:
        foot = replace(foot, next_step=NextStep(step.purpose, _complete(step.command, input_options)))
    return foot


def _complete(command: Command, input_options: Sequence[str]) -> Command:
    if command.program != "gxsim":
        return command
    return replace(command, options=(*command.options, *map(Option, input_options)))


def without_screen_options(foot: Foot) -> Foot:
    """Drop the pointers to ``-v`` and ``-o wide``, for an output that has those details itself."""
    return replace(foot, more=[text for text in foot.more if not {VERBOSE, WIDE} & set(list_parts(text))])
