"""The advice of ``lose`` as text: the change, what it gains, and the command that shows it."""

import shlex
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from gxsim.observe.table import Table
from gxsim.units import counted, human_duration

INDENT = "    "


class Advice(NamedTuple):
    """The *table* ``advice`` for some of so many *outages*, None where nothing was tried as the cluster is large.

    *command* has the words of the command that plays the same loss.
    """

    table: Table | None
    outages: int
    command: Sequence[str]


def advice_title(advice: Advice) -> str:
    """What the list is, or why there is none."""
    if advice.table is None:
        return "Large cluster: --advise tries changes that would avoid these outages."
    some = f", for the worst {len(advice.table)} of {counted(advice.outages, 'outage')}"
    return f"What would help, tried on the same loss{some if len(advice.table) < advice.outages else ''}:"


def advice_sentences(advice: Advice, *, endless: str) -> Iterator[tuple[str, str]]:
    """For each outage a sentence, and the options that show the change; *endless* words an outage that lasts."""
    for row in advice.table.rows() if advice.table else ():
        yield f"{row['service']}: {_sentence(row, endless)}.", row["options"]


def _sentence(row: Mapping[str, Any], endless: str) -> str:
    if not row["workload"]:
        return "nothing tried, as the input has no Deployment or StatefulSet of its pods"
    if not row["change"]:
        return f"no change that was tried helps: {row['tried']}"
    before = endless if row["none_s"] is None else human_duration(row["none_s"])
    after = human_duration(row["none_with_change_s"]) if row["none_with_change_s"] else "0"
    of = "" if row["workload"] == row["service"] else f" ({row['workload']})"
    return "; ".join(filter(None, [f"{row['change']}{of}: {before} → {after}", row["caveat"]]))


def command_lines(advice: Advice, options: str, width: int) -> list[str]:
    """The command with *options*, folded as a shell reads it; an option stays beside its value."""
    parts: list[str] = []
    for word in map(shlex.quote, [*advice.command, *options.split()]):
        if parts and parts[-1].startswith("-") and " " not in parts[-1]:
            parts[-1] += f" {word}"
        else:
            parts.append(word)
    lines = [INDENT + parts[0]]
    for part in parts[1:]:
        if len(f"{lines[-1]} {part} \\") <= width:
            lines[-1] += f" {part}"
        else:
            lines[-1:] = [f"{lines[-1]} \\", f"{INDENT}  {part}"]
    return lines
