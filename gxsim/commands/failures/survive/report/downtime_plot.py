"""Draw which failure takes down which application, as a grid with a column for each node, zone and drain."""

import math
import textwrap
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from matplotlib.axes import Axes
from matplotlib.collections import PolyCollection

from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.targets.applications import ALL_USERS, DNS_APPLICATION, Application, ApplicationKind
from gxsim.analysis.failures.targets.assessment import ApplicationOutcome, Assessment
from gxsim.analysis.failures.targets.judge import Judgement, Status
from gxsim.analysis.failures.targets.stakes import rank_applications
from gxsim.model.spec.suite import UNAVAILABLE, Disruption
from gxsim.report.charts.bar_rows import Key
from gxsim.report.charts.canvas import Canvas, get_colour
from gxsim.report.charts.shapes import Point, rectangle
from gxsim.report.charts.short_labels import shorten_labels
from gxsim.report.failures.applications import describe_cause, only_pauses, outcome_cell
from gxsim.report.failures.dependants import name_object
from gxsim.report.failures.impacts import TITLES
from gxsim.report.text.formatting import approximate_duration, listed
from gxsim.report.text.printable import printable_line
from gxsim.simulation.dependencies.graph import CHANNEL, DNS, ENTRY
from gxsim.util.grouping import group_by
from gxsim.util.units import counted, human_duration

KEYS = {
    Status.VIOLATED: Key("misses its target", "bad"),
    Status.UNDECIDED: Key("may miss its target", "waiting"),
    Status.ACCEPTED: Key("accepted risk", "line"),
    Status.MET: Key("meets its target", "good"),
}
STAYS_DOWN, RECOVERS = Key("down until repair", "bad"), Key("down, then recovers", "starting")
MAY_GO_DOWN, OTHER_HARM = Key("may go down", "waiting"), Key("degraded or other impact", "whole")
DOWN_NOW, NO_KNOWN_END = Key("down without a failure", "bad"), Key("down, no recovery known", "warn")
OVERLOADED, ERRORS = Key("overloaded", "arrived"), Key("new connections fail", "warn")
UNTARGETED_STAYS_DOWN = Key("down until repair, no target", "down")
MAX_COLUMNS, MAX_COLUMNS_WITH_CAUSES = 10, 7
MIN_CELL_LETTERS, SLANTED_LETTERS = 8, 24
ROW_LINES, HEADING_LINES = 1.9, 2
CELL_HALF = 0.46  # cells are one unit apart
CELL_OPACITY = 0.7  # keeps the text legible on a light and on a dark background
LABEL_SHARE, CAUSE_SHARE = 0.26, 0.26  # of the width


class _FailureColumn(NamedTuple):
    """One failure, and the outcome of each application that it harms. If it ``is_incomplete``, it may harm more."""

    name: str
    kind: Disruption | None
    outcomes: Mapping[Application, ApplicationOutcome]
    is_incomplete: bool

    @property
    def heading(self) -> str:
        if not self.name:
            return "without a failure"
        return f"zone {self.name}" if self.kind is Disruption.ZONE else self.name


def draw_downtimes(assessment: Assessment, canvas: Canvas) -> None:
    """Draw a row for each harmed application, most important first, with its downtime in each failure."""
    harmed = [item for item in rank_applications(assessment) if not only_pauses(assessment.outcomes.get(item, {}))]
    columns = _list_columns(assessment, harmed)
    harmful = [column for column in columns if column.outcomes]
    candidates = harmed[: int(canvas.max_rows / (1 if canvas.grows else ROW_LINES))]
    shown_columns = _select_columns(assessment, harmful, candidates)
    shown = [application for application in candidates if any(application in c.outcomes for c in shown_columns)]
    if len(shown) < len(harmed):
        canvas.notes.append(f"Showing the worst {len(shown)} of {len(harmed)} affected applications.")
    if len(shown_columns) < len(harmful):
        canvas.notes.append(f"Showing the worst {len(shown_columns)} of {len(harmful)} failures that affect them.")
    canvas.notes += _describe_omissions(assessment, columns, len(assessment.outcomes) - len(harmed))
    if not shown:
        return

    (ax,) = canvas.add_panels([ROW_LINES * len(shown) + HEADING_LINES])
    has_causes = len(shown_columns) <= MAX_COLUMNS_WITH_CAUSES and not canvas.is_single_panel
    grid_share = 1 - LABEL_SHARE - (CAUSE_SHARE if has_causes else 0)
    cell_letters = max(MIN_CELL_LETTERS, canvas.count_letters(grid_share, "small") // len(shown_columns))
    _draw_cells(ax, assessment, shown, shown_columns, max(MIN_CELL_LETTERS, int(2 * CELL_HALF * cell_letters)))
    _draw_headings(ax, shown_columns, cell_letters)
    labels = [_name_application(assessment, application) for application in shown]
    ax.set_yticks(range(len(shown)), canvas.shorten(labels, LABEL_SHARE))
    if has_causes:
        letters = canvas.count_letters(CAUSE_SHARE, "small")
        for y, application in enumerate(shown):
            text = textwrap.fill(_explain_row(assessment, application), letters, max_lines=2, placeholder="…")
            ax.annotate(text, (1, y), (5, 0), ("axes fraction", "data"), "offset points", va="center", size="small")
    ax.set(xlim=(-0.5, len(shown_columns) - 0.5), ylim=(len(shown) - 0.5, -0.5))
    ax.tick_params(length=0)
    ax.spines[:].set_visible(False)


def _list_columns(assessment: Assessment, applications: Sequence[Application]) -> list[_FailureColumn]:
    """Return each failure with its outcomes for *applications*. One failure may have been judged in several parts."""
    parts = group_by(assessment.failures, lambda failure: (failure.name, failure.kind))
    columns, wanted = [], set(applications)
    for (name, kind), failures in parts.items():
        alone = replace(assessment, failures=tuple(failures))
        outcomes = {key: by_kind[kind] for key, by_kind in alone.outcomes.items() if key in wanted}
        columns.append(_FailureColumn(name, kind, outcomes, any(failure.is_incomplete for failure in failures)))
    return columns


def _select_columns(
    assessment: Assessment, columns: Sequence[_FailureColumn], applications: Sequence[Application]
) -> list[_FailureColumn]:
    """Choose the worst failure of each of *applications*, and then others while they fit. Nodes come first."""
    ranks: dict[tuple[str, Disruption | None], int] = {}
    for application in applications:
        worst = next(iter(assessment.outcomes[application].values()))
        ranks.setdefault((worst.worst_failure, worst.failure), len(ranks))
    relevant = [column for column in columns if not column.outcomes.keys().isdisjoint(applications)]
    relevant.sort(key=lambda column: (ranks.get((column.name, column.kind), len(ranks)), -len(column.outcomes)))
    return sorted(relevant[:MAX_COLUMNS], key=lambda column: (assessment.kinds.index(column.kind), bool(column.name)))


def _describe_omissions(assessment: Assessment, columns: Sequence[_FailureColumn], pauses: int) -> list[str]:
    """Say which failures and applications have no place in the grid, and why."""
    notes = []
    empty = [column for column in columns if column.name and not column.outcomes]
    if harmless := [column.heading for column in empty if not column.is_incomplete]:
        notes.append(f"No outage found for {listed(harmless)}.")
    if unknown := [column.heading for column in empty if column.is_incomplete]:
        notes.append(f"Unknown: {listed(unknown)}.")
    if unseen := [_name_application(assessment, outcome.application) for outcome in assessment.unseen]:
        notes.append(f"Not simulated: {listed([*dict.fromkeys(unseen)])}.")
    if pauses:
        notes.append(f"Not shown: pauses of {counted(pauses, 'background application')}.")
    return notes


def _draw_cells(
    ax: Axes,
    assessment: Assessment,
    applications: Sequence[Application],
    columns: Sequence[_FailureColumn],
    letters: int,
) -> None:
    cells = defaultdict[Key, list[list[Point]]](list)
    for y, application in enumerate(applications):
        ax.axhline(y + 0.5, color=get_colour("line"), linewidth=0.5)
        for x, column in enumerate(columns):
            if outcome := column.outcomes.get(application):
                corners = rectangle(x - CELL_HALF, x + CELL_HALF, y + CELL_HALF, y - CELL_HALF)
                cells[_choose_key(assessment, outcome)].append(corners)
                text = _label_cell(assessment, outcome, letters)
                ax.text(x, y, text, ha="center", va="center", size="small", linespacing=1)
            elif column.is_incomplete:
                ax.text(x, y, "unknown", ha="center", va="center", size="small", color=get_colour("faint"))
    for key, polygons in cells.items():
        colour = get_colour(key.colour)
        ax.add_collection(PolyCollection(polygons, label=key.label, facecolor=colour, alpha=CELL_OPACITY, linewidth=0))


def _label_cell(assessment: Assessment, outcome: ApplicationOutcome, letters: int) -> str:
    """Word *outcome* in two lines of so many *letters*. A share of errors is left out before it is cut short."""
    harm, worst = outcome_cell(assessment, outcome).text, outcome.worst
    if worst.impact.effect is Effect.CONNECTIONS_FAIL and len(textwrap.wrap(harm, letters)) > 2:
        harm = f"errors {approximate_duration(worst.downtime_s)}" if worst.downtime_s else harm
    return textwrap.fill(harm, letters, max_lines=2, placeholder="…", break_long_words=False)


def _choose_key(assessment: Assessment, outcome: ApplicationOutcome) -> Key:
    """Colour an outcome by its status, or by its harm if it has no target."""
    worst = outcome.worst
    if worst.status is Status.MET and worst.target is None:
        return OTHER_HARM
    if worst.status in KEYS:
        return KEYS[worst.status]
    if worst.impact.is_preexisting and worst.impact.is_certain:
        return DOWN_NOW
    if outcome.stays_down:
        return UNTARGETED_STAYS_DOWN if assessment.has_targets else STAYS_DOWN
    if outcome.outage and outcome.outage.impact.is_certain:
        if outcome.outage.impact.effect is Effect.CONNECTIONS_FAIL:
            return ERRORS
        has_end = outcome.outage.downtime_s not in (None, math.inf)
        return RECOVERS if has_end else NO_KNOWN_END
    if outcome.overload:
        return OVERLOADED
    return OTHER_HARM if worst.impact.is_certain else MAY_GO_DOWN


def _draw_headings(ax: Axes, columns: Sequence[_FailureColumn], letters: int) -> None:
    """Name the failures above the grid, slanted unless each fits in *letters* characters."""
    headings = shorten_labels([printable_line(column.heading) for column in columns], max(letters, SLANTED_LETTERS))
    wrapped = [textwrap.wrap(heading, letters, break_long_words=False, break_on_hyphens=False) for heading in headings]
    ax.xaxis.tick_top()
    if all(len(line) <= letters for lines in wrapped for line in lines):
        ax.set_xticks(range(len(columns)), ["\n".join(lines) for lines in wrapped], size="small")
    else:
        ax.set_xticks(range(len(columns)), headings, size="small", rotation=30, ha="left", rotation_mode="anchor")
    ax.set_xlabel("Downtime if this fails", loc="left", size="small", color=get_colour("faint"))
    ax.xaxis.set_label_position("top")
    for x in range(1, len(columns)):
        if columns[x].kind is not columns[x - 1].kind:
            ax.axvline(x - 0.5, color=get_colour("faint"), linewidth=0.8)


def _name_application(assessment: Assessment, application: Application) -> str:
    """Name *application* in words, where a Suite has a selector such as ``users:asia``."""
    if application == ALL_USERS:
        return "user requests"
    if application == DNS_APPLICATION:
        return TITLES[DNS.kind]
    if application.kind is ApplicationKind.USERS:
        return TITLES[ENTRY].format(application.name)
    if application.kind is ApplicationKind.CHANNEL:
        return TITLES[CHANNEL].format(application.name)
    return assessment.judge.applications.label(application)


def _explain_row(assessment: Assessment, application: Application) -> str:
    """Give the cause of the worst outcome of *application*, and its target."""
    worst = next(iter(assessment.outcomes[application].values())).worst
    text = _name_cause(assessment, worst)
    if worst.target and worst.target.measure == UNAVAILABLE:
        text = f"target {human_duration(worst.target.limit_s)}; {text}"
    return printable_line(text)


def _name_cause(assessment: Assessment, judgement: Judgement) -> str:
    """Name the object in which the harm of *judgement* begins, or give the reason if that is its own application."""
    root = judgement.impact.root_object
    if root.kind == ENTRY:
        return "their entry point is on one node"
    if assessment.judge.applications.of(root) == judgement.application:
        return describe_cause(assessment, judgement, for_chart=True)
    return f"{'depends' if judgement.impact.is_certain else 'may depend'} on {name_object(assessment.judge, root)}"
