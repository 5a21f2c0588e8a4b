"""The parts of a report besides its headline and its tables: numbered blocks, and the foot."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from gxsim.analysis.base.change import format_options
from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.report.common.locations import describe_location
from gxsim.report.text.grid import Tone
from gxsim.util.sentences import Code, Command, Sentence, without_asides

MAX_BRIEF_COMMANDS = 2  # of one fix, on the default screen


class Entry(NamedTuple):
    """A labelled line of a block."""

    label: str
    text: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Block:
    """Something that needs an action.

    Attributes
    ----------
    title
        The subject and what happens to it, such as "Pool general: needs 1 more node".
    why, breaks
        Whole sentences: the cause, and who else suffers.
    fixes
        Rows of the result's table ``fixes``. At most one has the label ``Fix`` or ``No fix``.
    place
        Where the fixes are made, if their own ``places`` do not say it.
    owners
        Empty unless the reader has asked for them.
    """

    title: str
    why: str
    breaks: str = ""
    fixes: Sequence[Fix] = ()
    place: str = ""
    owners: Sequence[str] = ()
    tone: Tone = "warn"

    def list_entries(self, *, verbose: bool = False) -> list[Entry]:
        """Return the labelled lines below the title. Only if *verbose* do they have notes, all commands and options."""
        entries = [Entry("Owner", ", ".join(self.owners)), Entry("Why", self.why), Entry("Breaks", self.breaks)]
        last_place = ""
        for position, fix in enumerate(self.fixes):
            entries += [Entry(str(fix.label), fix.text), Entry("Note", fix.note if verbose else "")]
            place = "; ".join(dict.fromkeys(map(describe_location, fix.places))) or ("" if position else self.place)
            if place != last_place:
                entries.append(Entry("Where", place))
            last_place = place
            if verbose or _has_brief_commands(fix):
                entries += _list_commands(fix)
            if verbose and fix.changes:
                entries.append(Entry("Try", Sentence(Code(format_options(fix.changes), is_shell=True))))
        if not self.fixes:
            entries.append(Entry("Where", self.place))
        return [entry for entry in entries if entry.text]

    def abridge(self) -> Block:
        """Return this block for a full screen: without asides and the actions that follow a tried fix."""
        labels = [fix.label for fix in self.fixes]
        count = labels.index(Label.FIX) + 1 if Label.FIX in labels else len(labels)
        fixes = [*self.fixes[:count], *(fix for fix in self.fixes[count:] if fix.label is Label.NEEDS)]
        return replace(self, why=without_asides(self.why), fixes=fixes)


def _has_brief_commands(fix: Fix) -> bool:
    """Return True if the commands of *fix* are few and harmless, and none carries a manifest."""
    is_long = len(fix.commands) > MAX_BRIEF_COMMANDS or any(command.stdin for command in fix.commands)
    return not (is_long or fix.is_destructive or fix.safeguard)


def _list_commands(fix: Fix) -> list[Entry]:
    entries = [Entry("First", Sentence(command)) for command in fix.safeguard]
    if fix.is_destructive and fix.commands:
        entries.append(Entry("Danger", "The following cannot be undone."))
    return entries + [Entry("Run", Sentence(command)) for command in fix.commands]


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
    findings
        Bad news that has no block. A terminal shows it as rows below the blocks.
    checked
        What was simulated, and what held.
    assumed
        The guesses that could change the answer.
    not_checked
        The gaps, and their consequences.
    more
        Which option shows what.
    """

    findings: Sequence[str] = ()
    checked: Sequence[str] = ()
    assumed: Sequence[str] = ()
    not_checked: Sequence[str] = ()
    more: Sequence[str] = ()
    next_step: NextStep | None = None

    @property
    def by_label(self) -> dict[str, Sequence[str]]:
        """The sentences under each label that has any, in the order of the report."""
        labelled = {
            "Also found": self.findings,
            "Checked": self.checked,
            "Assumed": self.assumed,
            "Not checked": self.not_checked,
            "More": self.more,
        }
        return {label: sentences for label, sentences in labelled.items() if sentences}

    @property
    def sentences(self) -> list[str]:
        """The sentences under all labels."""
        return [*self.findings, *self.checked, *self.assumed, *self.not_checked, *self.more]

    def __add__(self, other: Foot) -> Foot:
        """Join the sentences of both, without empty or repeated ones. The first next step wins."""
        return Foot(
            findings=_join(self.findings, other.findings),
            checked=_join(self.checked, other.checked),
            assumed=_join(self.assumed, other.assumed),
            not_checked=_join(self.not_checked, other.not_checked),
            more=_join(self.more, other.more),
            next_step=self.next_step or other.next_step,
        )

    def map(self, convert: Callable[[str], str]) -> Foot:
        """Apply *convert* to each sentence. Those that become empty are dropped."""
        return Foot() + Foot(
            findings=[*map(convert, self.findings)],
            checked=[*map(convert, self.checked)],
            assumed=[*map(convert, self.assumed)],
            not_checked=[*map(convert, self.not_checked)],
            more=[*map(convert, self.more)],
            next_step=self.next_step,
        )

    def select(self, is_wanted: Callable[[str], bool]) -> Foot:
        """Return the sentences that are wanted, and the next step."""
        return self.map(lambda sentence: sentence if is_wanted(sentence) else "")

    def without(self, other: Foot) -> Foot:
        """Return the sentences that *other* lacks."""
        known = set(other.sentences)
        return replace(self.select(lambda sentence: sentence not in known), next_step=None)


def _join(first: Sequence[str], second: Sequence[str]) -> list[str]:
    return list(dict.fromkeys(filter(None, [*first, *second])))
