"""Lay out sentences and commands as lines of a terminal."""

import re

from gxsim.report.text.grid import Tone
from gxsim.report.text.printable import printable_line
from gxsim.report.text.terminal_table import Line, StyledText
from gxsim.report.text.wrapping import display_width, wrap_text
from gxsim.util.sentences import Code, Command, NamedNode, Option, Part, list_parts

SHELL_WORD = re.compile(r"""(?:'[^']*'|"[^"]*"|\S)+""")


def paragraph_lines(text: str, width: int, tone: Tone = "") -> list[Line]:
    """Wrap *text* to *width*."""
    return [[StyledText(line, tone)] for line in wrap_sentence(text, width)]


def labelled_lines(label: str, text: str, width: int, tone: Tone = "") -> list[Line]:
    """Wrap *text* with a hanging indent after *label*."""
    first, *others = wrap_sentence(text, max(width - len(label), 20))
    return [
        [StyledText(label, tone, is_bold=True), StyledText(first)],
        *([StyledText(" " * len(label) + line)] for line in others),
    ]


def wrap_sentence(text: str, width: int) -> list[str]:
    """Wrap *text* so that what is to be copied stays on one line. A command that is too long for one is folded."""
    plain, kept = "", []
    for part in list_parts(text):
        spelled = printable_line(str(part))
        if not isinstance(part, str | NamedNode):
            kept.append((len(plain), len(plain) + len(spelled)))
        plain += spelled
    lines = wrap_text(plain, width, kept)
    commands = [printable_line(str(part)) for part in list_parts(text) if _can_fold(part)]
    folded = []
    for line in lines:
        is_long_command = display_width(line) > width and any(line.startswith(command) for command in commands)
        folded += fold_command(line, width) if is_long_command else [line]
    return folded


def _can_fold(part: Part) -> bool:
    """Return True for words of the shell, in which a backslash continues the line."""
    return isinstance(part, Command | Option) or (isinstance(part, Code) and part.is_shell)


def fold_command(command: str, width: int) -> list[str]:
    """Break *command* with backslashes so that it can be pasted. An option stays beside its value."""
    parts: list[str] = []
    for word in SHELL_WORD.findall(printable_line(command)):
        awaits_value = bool(parts) and parts[-1].startswith("-") and not {" ", "="} & set(parts[-1])
        if awaits_value and not word.startswith("-"):
            parts[-1] += f" {word}"
        else:
            parts.append(word)
    if display_width(" ".join(parts)) <= width:
        return [" ".join(parts)]
    lines = [parts[0]]
    for part in parts[1:]:
        if display_width(f"{lines[-1]} {part} \\") <= width:
            lines[-1] += f" {part}"
        else:
            lines[-1:] = [f"{lines[-1]} \\", f"  {part}"]
    return lines
