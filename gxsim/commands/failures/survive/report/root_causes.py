"""The table of all root causes, settled ones too. ``survive`` shows it with ``-v``, or if none is open."""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.targets.applications import Application
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.failures.targets.root_causes import ROOT_CAUSES, Harm, RootCause
from gxsim.analysis.failures.targets.stakes import rank_causes
from gxsim.report.failures.applications import (
    application_columns,
    describe_doubt,
    describe_harm,
    describe_root_cause,
    explain_outcome,
    name_component,
    outcome_cell,
    target_cell,
)
from gxsim.report.failures.dependants import describe_dependants
from gxsim.report.failures.luck import describe_downtime
from gxsim.report.text.formatting import counted, listed
from gxsim.report.text.grid import Cell, Grid, RowNote, Tone, row
from gxsim.util.grouping import group_by

MAX_ACCEPTED_NAMES = 4
MAX_LUCKY_NAMES = 3
Owners = Callable[[Iterable[Impact]], Sequence[str]]


class _Row(NamedTuple):
    """The *cells* of a row and the *notes* below it.

    *application* is set if the row counts towards the status of that application.
    """

    cells: tuple[Cell, ...]
    status: Status
    is_open: bool
    is_pause: bool = False
    notes: tuple[RowNote, ...] = ()
    application: Application | None = None


def root_causes_grid(
    assessment: Assessment, owners: Owners | None = None, *, is_ok: bool = False, may_merge: bool = True
) -> Grid:
    """Tabulate the root causes, worst first. *owners* adds a column.

    Accepted risks are left to ``-v`` if the answer *is_ok*.
    So is a cause within the target of an application that has a worse outcome, which is shown in its place.
    """
    doubts = dict(_list_doubts(assessment, has_owners=owners is not None))
    rows = []
    for causes in _group_by_object(assessment):
        cause_row = _build_row(assessment, causes, owners, in_full=not may_merge)
        if cause_row.is_open or cause_row.status is Status.ACCEPTED or causes[0].application not in doubts:
            rows.append(cause_row)
    rows = [*{(item.cells, item.notes): item for item in rows}.values()]  # static pods read alike
    partly_met = [item.application for item in rows if item.application and _understates(assessment, item)]
    with_worse_row = {item.application for item in rows if item.status is not Status.MET}
    for application in dict.fromkeys(partly_met):
        if application not in with_worse_row:
            rows += _list_accepted_outcome(assessment, application, owners)
    rows += _merge_soft_rules(assessment, doubts) if may_merge else doubts.values()

    open_rows = [item for item in rows if item.is_open]
    open_rows.sort(key=lambda item: item.status < Status.UNDECIDED)
    settled, minor = list[_Row](), list[_Row]()
    for item in (item for item in rows if not item.is_open):
        is_summarised = is_ok and item.status is Status.ACCEPTED and item.application not in partly_met
        is_minor = item.is_pause or is_summarised or _understates(assessment, item)
        (minor if is_minor else settled).append(item)
    rows = [*open_rows, *settled, *minor]
    return Grid(
        name=ROOT_CAUSES.name,
        title="Root causes",
        columns=application_columns(assessment, has_owners=owners is not None),
        rows=tuple(item.cells for item in rows),
        notes={item.cells: item.notes for item in rows if item.notes},
        minor_rows=len(minor),
    )


def _group_by_object(assessment: Assessment) -> list[list[RootCause]]:
    """Return the root causes of each object in their given order. The worst failure of an object decides its rank."""
    groups = group_by(assessment.root_causes, lambda cause: cause.key)
    worst = [causes[0] for causes in groups.values()]
    return [groups[cause.key] for cause in rank_causes(assessment.judge, worst)]


def summarise_accepted_risks(assessment: Assessment) -> str:
    """Name the causes that exceptions accept in one sentence, lost data first. Return "" if there are none."""
    label = assessment.judge.applications.label
    losing_data: dict[str, bool] = {}
    for cause in assessment.root_causes:
        if assessment.counts(cause.worst) and cause.status is Status.ACCEPTED:
            losing_data.setdefault(label(cause.application), cause.loses_data)
    for outcome in assessment.unseen:
        if outcome.status is Status.ACCEPTED:
            losing_data.setdefault(label(outcome.application), False)
    data = [name for name, loses_data in losing_data.items() if loses_data]
    others = [name for name, loses_data in losing_data.items() if not loses_data]
    most = 2 if data and others else MAX_ACCEPTED_NAMES
    parts = [f"data loss in {listed(data, most)}"] if data else []
    if others:
        parts.append(listed(others, most))
    clients = len(assessment.applications_with(Status.ACCEPTED)) - len(losing_data)
    remark = f", with {counted(clients, 'dependant')}" if clients > 0 else ""
    return f"Accepted risks: {'; '.join(parts)}{remark}." if losing_data else ""


def _list_doubts(assessment: Assessment, *, has_owners: bool) -> Iterator[tuple[Application, _Row]]:
    """Yield a row for each application that is not simulated, or meets its target only by luck."""
    for application in assessment.applications:
        if doubt := describe_doubt(assessment, application):
            name = assessment.judge.applications.label(application)
            owners = [Cell("–")] if has_owners else []
            cells = row(name, *doubt.outcomes, doubt.status, *owners, doubt.cause)
            statuses = [outcome.status for outcome in assessment.find_unseen(application)]
            status = max(statuses, default=Status.MET)
            is_open = status is not Status.ACCEPTED or application in assessment.lucky_applications
            yield application, _Row(cells, status, is_open)


def _merge_soft_rules(assessment: Assessment, doubts: Mapping[Application, _Row]) -> list[_Row]:
    """Return the rows of *doubts*, with one for all applications whose only flaw is a soft spread rule."""
    soft = {}
    for application, lucky in assessment.lucky_applications.items():
        is_soft = all(luck.has_soft_rule and not luck.hpa for luck in lucky)
        if is_soft and application in doubts and application not in assessment.unmet:
            soft[application] = doubts[application]
    if len(soft) < 2:
        return [*doubts.values()]
    first = next(iter(soft.values()))
    cells = [Cell(counted(len(soft), "application"))]
    for column, kind in enumerate(assessment.kinds, 1):
        of_kind = filter(None, (assessment.find_luck(application, kind) for application in soft))
        longest = max(of_kind, key=lambda luck: luck.downtime_s, default=None)
        cells.append(Cell(describe_downtime(longest), "warn") if longest else _shared_cell(soft.values(), column))
    cells += (_shared_cell(soft.values(), column) for column in range(len(cells), len(first.cells) - 1))
    names = listed([item.cells[0].text for item in soft.values()], MAX_LUCKY_NAMES)
    merged = first._replace(cells=row(*cells, f"only soft rules spread {names}"))
    return [*(item for application, item in doubts.items() if application not in soft), merged]


def _shared_cell(rows: Iterable[_Row], column: int) -> Cell:
    cells = {item.cells[column] for item in rows}
    return cells.pop() if len(cells) == 1 else Cell("varies", "quiet")


def _understates(assessment: Assessment, item: _Row) -> bool:
    """Return True if *item* is within its target, although its application is not."""
    return item.status is Status.MET and not item.is_pause and item.application in assessment.unmet


def _list_accepted_outcome(assessment: Assessment, application: Application, owners: Owners | None) -> Iterator[_Row]:
    """Yield a row for the worst outcome of *application* if that is accepted. Its root cause lies in another one."""
    outcomes = assessment.outcomes[application]
    main = next(iter(outcomes.values()))
    if main.worst.status is Status.ACCEPTED:
        cells = [outcome_cell(assessment, outcomes.get(kind)) for kind in assessment.kinds]
        cells.append(target_cell(assessment, main.worst))
        if owners:
            cells.append(Cell(", ".join(owners(judgement.impact for judgement in main.judgements)) or "–"))
        name, cause = assessment.judge.applications.label(application), explain_outcome(assessment, main)
        yield _Row(row(name, *cells, cause), Status.ACCEPTED, is_open=False, application=application)


def _build_row(assessment: Assessment, causes: Sequence[RootCause], owners: Owners | None, *, in_full: bool) -> _Row:
    """Build the row of one cause from its *causes*, one for each kind of failure, worst first."""
    main, by_kind = causes[0], {cause.failure: cause for cause in causes}
    name = assessment.judge.applications.label(main.lead.application)
    cells = [Cell(name), *(_harm_cell(assessment, by_kind.get(kind)) for kind in assessment.kinds)]
    details = [target_cell(assessment, main.worst)] if assessment.judge.suite else []
    if owners:
        impacts = (judgement.impact for cause in causes for judgement in cause.judgements)
        details.append(Cell(", ".join(owners(impacts)) or "–"))
    component = name_component(assessment, main.lead)
    prefix = f"{component}: " if component else ""
    counts = assessment.counts(main.worst)
    is_open = counts and not (main.worst.is_settled or main.is_pause)
    notes = list_notes(assessment, main, in_full=in_full)
    return _Row(
        row(*cells, *details, prefix + _explain(assessment, causes)),
        main.status if counts else Status.MET,
        is_open,
        is_pause=all(cause.is_pause for cause in causes),
        notes=notes,
        application=main.lead.application if counts else None,
    )


def _harm_cell(assessment: Assessment, cause: RootCause | None) -> Cell:
    """Show how long the object of *cause* is affected, coloured if that counts against the verdict."""
    if cause is None:
        return Cell("–", "quiet")
    stays_down = cause.lead.impact.is_felt and cause.lead.downtime_s == math.inf
    tone: Tone = "bad" if cause.status is Status.VIOLATED or stays_down else "warn"
    if cause.worst.verdict is Verdict.OK or not assessment.counts(cause.worst):
        tone = ""
    return Cell(describe_harm(cause.lead), tone)


def _explain(assessment: Assessment, causes: Sequence[RootCause]) -> str:
    """Give the reason for the worst downtime, and that for a longer one in another kind of failure."""
    main, *others = causes
    text = describe_root_cause(assessment, main)
    for other in others:
        is_longer = other.lead.downtime_s == math.inf and main.lead.downtime_s != math.inf
        if is_longer and other.harm is Harm.OUTAGE:
            return f"{text}; {other.failure}: {describe_root_cause(assessment, other)}"
    return text


def list_notes(assessment: Assessment, cause: RootCause, *, in_full: bool = False) -> tuple[RowNote, ...]:
    """Say what *cause* takes down. If it is accepted, say only what its exception does not cover."""
    dependants = [item for item in cause.dependants if item.impact.object != cause.lead.impact.object]
    uncovered = [item for item in dependants if not item.is_settled]
    is_partly_accepted = bool(uncovered) and cause.lead.status is Status.ACCEPTED
    shown = uncovered if is_partly_accepted else dependants
    text = describe_dependants(assessment.judge, shown, cause.lead.downtime_s, in_full=in_full)
    if text and is_partly_accepted:
        text = f"is accepted, but also {text}; see takesDown"
    return (RowNote(text),) if text else ()
