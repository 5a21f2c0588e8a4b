"""The parts of a report besides its headline and its tables: numbered blocks, and the foot."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from gxsim.analysis.base.fix_table import Fix
from gxsim.report.text.grid import Tone
from gxsim.util.sentences import Command


@dataclass(frozen=True, slots=True, kw_only=True)
class Block:
    """Something that needs an action.

    Attributes
    ----------
    title
        The subject and what happens to it, such as "Pool general: 1 node too few".
    why, breaks
        Whole sentences: the cause, and who else suffers.
    fixes
        Rows of the result's table ``fixes``. At most one has the label ``Fix`` or ``No fix``.
    owners
        Empty unless the reader has asked for them.
    """

    title: str
    why: str
    breaks: str = ""
    fixes: Sequence[Fix] = ()
    owners: Sequence[str] = ()
    tone: Tone = "warn"


class NextStep(NamedTuple):
    """The *command* to run next, and its *purpose*, such as "See what the worst failure stops"."""

    purpose: str
    command: Command


@dataclass(frozen=True, slots=True, kw_only=True)
class Foot:
    """The labelled lines that end a report. Each is a list of whole sentences, most important first.

    A ``Detail`` among them is left to ``-v``. The report adds ``Changed``, and what it knows about the input.

    Attributes
    ----------
    checked
        What was simulated, and what held.
    assumed
        The guesses that could change the answer.
    not_checked
        The gaps, and their consequences.
    more
        Which option shows what.
    """

    checked: Sequence[str] = ()
    assumed: Sequence[str] = ()
    not_checked: Sequence[str] = ()
    more: Sequence[str] = ()
    next_step: NextStep | None = None
