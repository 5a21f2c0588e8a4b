"""Adapt the commands and options in a report to the place where it is shown."""

from collections.abc import Callable, Sequence
from dataclasses import replace

from gxsim.report.common.block import Block, Foot, NextStep
from gxsim.report.common.outline import VERBOSE, WIDE, Outline
from gxsim.util.sentences import Command, Option, Part, list_parts, map_parts


def with_input_options(outline: Outline, input_options: Sequence[str]) -> Outline:
    """Complete the gxsim commands of *outline* with the user's *input_options*, such as ``-f cluster.json``.

    A command that a sentence only names stays as it is, and so does the text of a fix, which is a row of a table.
    """

    def complete(command: Command) -> Command:
        if command.program != "gxsim":
            return command
        return replace(command, options=(*command.options, *map(Option, input_options)))

    def complete_part(part: Part) -> Part:
        return complete(part) if isinstance(part, Command) and (part.arguments[1:] or part.options) else part

    def complete_block(block: Block) -> Block:
        fixes = [replace(fix, commands=tuple(map(complete, fix.commands))) for fix in block.fixes]
        return replace(block, fixes=fixes)

    foot = map_foot(outline.foot, lambda sentence: map_parts(sentence, complete_part))
    if step := foot.next_step:
        foot = replace(foot, next_step=NextStep(step.purpose, complete(step.command)))
    return replace(outline, blocks=[*map(complete_block, outline.blocks)], foot=foot)


def without_screen_options(foot: Foot) -> Foot:
    """Drop the pointers to ``-v`` and ``-o wide``, for an output that has those details itself."""
    return replace(foot, more=[text for text in foot.more if not {VERBOSE, WIDE} & set(list_parts(text))])


def map_foot(foot: Foot, convert: Callable[[str], str]) -> Foot:
    """Apply *convert* to each sentence of *foot*."""
    return replace(
        foot,
        checked=[*map(convert, foot.checked)],
        assumed=[*map(convert, foot.assumed)],
        not_checked=[*map(convert, foot.not_checked)],
        more=[*map(convert, foot.more)],
    )
