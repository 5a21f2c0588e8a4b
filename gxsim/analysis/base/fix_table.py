"""The table ``fixes``, which holds all advice of a result. Every output draws its advice from it."""

import shlex
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Annotated, Any, NamedTuple

from gxsim.analysis.base.change import Change, format_options
from gxsim.analysis.base.fix_locations import FixLocation
from gxsim.analysis.base.patch import Patch
from gxsim.analysis.base.stage import MigrationStage
from gxsim.analysis.base.step_names import StepNamer
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import AnyTable, Row, Table, TableSchema, TypedCell
from gxsim.util.sentences import Command, Sentence, join_sentences

MISSING_INPUT = "missing input"  # the subject of the rows that are for no finding


class Label(StrEnum):
    """How much gxsim knows about an action."""

    FIX = "Fix"  # gxsim made the change, asked the question again, and got the stated gain with no new harm
    TO_DO = "To do"  # gxsim has not simulated it, and promises no gain
    NEEDS = "Needs"  # input is missing
    NO_FIX = "No fix"  # what gxsim tried did not work, or it knows no safe remedy


class Effort(StrEnum):
    """How much work a fix is."""

    SETTING = "Setting"
    MIGRATION = "Migration"


class Measure(NamedTuple):
    """The largest value of *column* in the rows of *table* that *where* selects, or their number without a column."""

    table: str
    column: str = ""
    where: tuple[tuple[str, str], ...] = ()

    @property
    def name(self) -> str:
        return f"{self.table}.{self.column}" if self.column else self.table

    def select_rows(self, tables: Mapping[str, AnyTable]) -> list[dict[str, Any]]:
        """Return the rows of the finding among *tables*."""
        rows = tables[self.table].rows()
        return [row for row in rows if all(str(row[column]) == value for column, value in self.where)]


class MeasuredFinding(NamedTuple):
    """The *measure* of a finding without a fix and with it. *after* is None if the fix was not tried."""

    measure: Measure
    before: float | None
    after: float | None = None


class TreatedRisk(NamedTuple):
    """A risk that a fix is for: the *harm* to an *object*. It *is_zonal* if only the failure of a zone sets it off.

    *obstacle* says why no routine change ends it, if that is known. If the harm begins in another object, such as a
    storage daemon, *origin* is the key of that, and *failed* has the nodes whose failure sets it off.
    """

    object: ObjectRef
    harm: str = ""
    is_zonal: bool = False
    misses_target: bool = False
    obstacle: str = ""
    origin: str = ""
    failed: tuple[str, ...] = ()


class TrialTerms(NamedTuple):
    """The settings for the trial of a fix.

    Attributes
    ----------
    obstacle
        Why it is not tried, as a clause. Set it also if the gain would rest on a value that gxsim cannot know.
    prerequisite
        A sentence on the step that a trial would add by itself, for the case that there is none.
    spreads_pods
        Whether it helps only if the pods of its workloads get different nodes.
    raises_quota
        Whether it raises a ResourceQuota or the limit of a pool, which may also admit the pods of another fix.
    is_undo
        Whether it only takes back the edit that is being reviewed.
    adds_standby
        Whether it gives a store a standby. The switchover to that is the shortest outage that a drain can cause.
    keeps_nodes
        Whether it gives way to the next candidate rather than get a new node.
    spared_clients
        If the workload still goes down with it, the keys of the clients on which its gain is measured instead.
    downside
        The one among its ``conditions`` that a profile or the catalogue states as its main cost.
    """

    obstacle: str = ""
    prerequisite: str = ""
    spreads_pods: bool = False
    raises_quota: bool = False
    is_undo: bool = False
    adds_standby: bool = False
    keeps_nodes: bool = False
    spared_clients: frozenset[str] = frozenset()
    downside: str = ""


@dataclass(frozen=True, slots=True)
class Fix(TypedCell):
    """One piece of advice, before or after its trial.

    A candidate for ``try_fix`` has only its action as *text*, without the last full stop, because the gain follows.

    Attributes
    ----------
    label, text
        What the screen prints. The text is whole sentences, with the gain and the conditions under which it is safe.
    subjects
        The keys of the findings that it is for, by which a report puts it into their blocks.
    note
        Sentences that a full screen leaves out. One whose omission could do harm belongs in the text.
    changes, findings
        The options that make it, and what they do. The label ``Fix`` requires both.
    effort, assumes
        What a plan says about it.
    commands, safeguard, is_destructive
        The commands that carry it out, beyond those in its text, and those to run before them.
    places
        Where the user makes the change.
    accepts_harm
        The advice is to leave things as they are.
    is_saving
        It cuts cost or frees capacity, so a plan makes it last.
    action, conditions
        The parts of the text before and after its gain.
    instruction, gain
        A plan's words for it: the text without its gain and without the quota and nodes of its trial, and that gain.
    steps
        The names of its steps, once there is a plan. Until then, the table derives them from its changes.
    patches
        Those that make its ``--set`` changes, where that is safe.
    stages
        The steps of its migration, in their order. Its trial has applied exactly their files.
    workloads, terms
        The keys of the workloads whose pods it adds or replaces, and what else its trial has to know.
    does_harm
        Its trial has shown new harm, and not only a lack of gain.
    concerns, unconfirmed
        The risks that it is for, and the keys of the workloads whose second replica would need the user's word.
    """

    label: Label
    text: str
    subjects: tuple[str, ...] = ()
    note: str = field(default="", kw_only=True)
    changes: tuple[Change, ...] = field(default=(), kw_only=True)
    findings: tuple[MeasuredFinding, ...] = field(default=(), kw_only=True)
    effort: Effort = field(default=Effort.SETTING, kw_only=True)
    assumes: tuple[str, ...] = field(default=(), kw_only=True)
    commands: tuple[Command, ...] = field(default=(), kw_only=True)
    safeguard: tuple[Command, ...] = field(default=(), kw_only=True)
    is_destructive: bool = field(default=False, kw_only=True)
    places: tuple[FixLocation, ...] = field(default=(), kw_only=True)
    accepts_harm: bool = field(default=False, kw_only=True)
    is_saving: bool = field(default=False, kw_only=True, compare=False)
    action: str = field(default="", kw_only=True, compare=False)
    conditions: tuple[str, ...] = field(default=(), kw_only=True, compare=False)
    instruction: str = field(default="", kw_only=True, compare=False)
    gain: str = field(default="", kw_only=True, compare=False)
    steps: tuple[str, ...] | None = field(default=None, kw_only=True, compare=False)
    patches: tuple[Patch, ...] = field(default=(), kw_only=True, compare=False)
    stages: tuple[MigrationStage, ...] = field(default=(), kw_only=True, compare=False)
    workloads: frozenset[str] = field(default=frozenset(), kw_only=True)
    terms: TrialTerms = field(default=TrialTerms(), kw_only=True)
    does_harm: bool = field(default=False, kw_only=True, compare=False)
    concerns: tuple[TreatedRisk, ...] = field(default=(), kw_only=True, compare=False)
    unconfirmed: frozenset[str] = field(default=frozenset(), kw_only=True, compare=False)

    def __post_init__(self) -> None:
        is_tried = self.changes and self.findings and all(finding.after is not None for finding in self.findings)
        if self.label is Label.FIX and not is_tried:
            raise ValueError(f"a Fix needs its changes and what they gained: {self.text}")

    def __str__(self) -> str:
        return self.text

    @property
    def can_be_tried(self) -> bool:
        return bool(self.changes) and not self.terms.obstacle

    @property
    def text_with_note(self) -> Sentence:
        return join_sentences([self.text, self.note])


class FixRow(Row, frozen=True):
    """One fix, and one finding that it is for. The findings that share a fix share its number."""

    fix: Annotated[int, "Number of the fix"]
    label: Annotated[str, "Fix (tried, and it helps), To do (not simulated), Needs (missing input) or No fix"]
    text: Annotated[Fix, "What the screen prints after the label"]
    note: Annotated[str, "Further remarks, such as the version that was checked; a full screen leaves them to -v"]
    options: Annotated[str, "The change options that make the fix, quoted for the shell"]
    measure: Annotated[str, "TABLE.COLUMN of this result for its largest value, or TABLE for the number of rows"]
    where: Annotated[str, "COLUMN=VALUE pairs that select the rows of the finding, quoted for the shell"]
    before: Annotated[float | None, "The measure without the options; inf for a permanent outage"]
    after: Annotated[float | None, "The measure with the options; empty if they were not tried"]
    steps: Annotated[tuple, "The names of the steps of the plan that make a tried fix, with those that they need"]


FIXES = TableSchema.of(
    FixRow,
    "fixes",
    given_by=(
        "gxsim survive",
        "gxsim advise",
        "gxsim availability",
        "gxsim check",
        "gxsim diff",
        "gxsim drain",
        "gxsim forecast",
        "gxsim headroom",
        "gxsim lose",
        "gxsim run",
        "gxsim size",
        "gxsim whatif",
    ),
)


def build_need(text: str) -> Fix:
    """Return a row that asks for missing input."""
    return Fix(Label.NEEDS, text, (MISSING_INPUT,))


def tabulate_fixes(fixes: Iterable[Fix]) -> Table[FixRow]:
    """Build the table ``fixes``. They are numbered in their order."""
    rows, namer = [], StepNamer()
    for number, fix in enumerate(dict.fromkeys(fixes), 1):
        options, steps = format_options(fix.changes), _name_steps(fix, namer)
        for measure, before, after in fix.findings or [MeasuredFinding(Measure(""), None)]:
            where = shlex.join(f"{column}={value}" for column, value in measure.where)
            row = FixRow(number, str(fix.label), fix, fix.note, options, measure.name, where, before, after, steps)
            rows.append(row)
    return FIXES.build(rows)


def _name_steps(fix: Fix, namer: StepNamer) -> tuple[str, ...]:
    if fix.steps is not None:
        return fix.steps
    return namer.name_steps(fix.changes, fix.stages) if fix.label is Label.FIX else ()


def defer_fixes(find: Callable[[], Iterable[Fix]]) -> Table[FixRow]:
    """Return a table ``fixes`` that calls *find* when it is first read, so that a mere verdict runs no trial."""
    return FIXES.deferred(lambda: tabulate_fixes(find()))


def list_fixes(table: Table[FixRow]) -> list[Fix]:
    """Return the fixes in *table*, each once."""
    return list({row.fix: row.text for row in table.records()}.values())


def list_finding_fixes(table: Table[FixRow]) -> list[Fix]:
    """Return the fixes in *table* that are for a finding, and not for a gap in the input."""
    return [fix for fix in list_fixes(table) if MISSING_INPUT not in fix.subjects]


def list_measured_objects(fix: Fix) -> list[str]:
    """Return the keys of the objects for which the trial of *fix* has shown a gain."""
    selections = (dict(finding.measure.where) for finding in fix.findings)
    return list(
        dict.fromkeys(name_victim(where["object"], fix.concerns) for where in selections if where.get("object"))
    )


def name_victim(key: str, concerns: Iterable[TreatedRisk]) -> str:
    """Return the name by which the user knows the one of *concerns* that is measured on the object *key*."""
    return next((str(concern.object) for concern in concerns if concern.origin == key), key)


def select_fixes(fixes: Iterable[Fix], keys: Collection[str]) -> tuple[Fix, ...]:
    """Return those of *fixes* that are for one of the findings *keys*."""
    return tuple(fix for fix in fixes if any(subject in keys for subject in fix.subjects))
