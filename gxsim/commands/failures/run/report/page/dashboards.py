"""The dashboards on the page of a run."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.run.report.page.plots import Panel, svg
from gxsim.errors import ScenarioError
from gxsim.loader.files.file_names import portable_note
from gxsim.model.base.notes import LEFT_OUT, NoGap, Note
from gxsim.report.charts.time_axis import CLOSE_S, STEPS_S, all_marks
from gxsim.report.text.formatting import duration, listed
from gxsim.util.grouping import group_by
lazy from gxsim.analysis.questions.scenario.dashboards import PanelData, evaluate_dashboards
lazy from gxsim.commands.failures.run.report.page.panel_pictures import panel_picture
lazy from gxsim.monitoring.diagnosis.panels import Dashboard

MAX_COARSE, MAX_FINE, FINE_S = 120, 240, 15  # evaluation times over the whole run, and after its faults
ROW_HEIGHT, MAX_NAMES = 44, 8
EXPORT_HINT = "Use `gxsim run --openmetrics FILE` to open the series in Grafana."


class DrawnPanel(NamedTuple):
    """A panel with its SVG. ``alike`` names the series of each changing row that stands for several."""

    title: str
    query: str
    image: str
    alike: list[str]


class Board(NamedTuple):
    """A dashboard. ``missing`` says which panels are not shown, and why."""

    title: str
    panels: list[DrawnPanel]
    missing: list[str]


class DashboardSection(NamedTuple):
    """All dashboards. If there are no ``boards``, the ``note`` says why."""

    note: str
    boards: Sequence[Board] = ()
    assumptions: Sequence[str] = ()

    def within(self, max_bytes: float) -> DashboardSection:
        """Return this section, or a note instead if its pictures exceed *max_bytes*."""
        if sum(len(panel.image) for board in self.boards for panel in board.panels) <= max_bytes:
            return self
        return DashboardSection(f"Omitted to keep this page small. {EXPORT_HINT}")


def dashboard_section(result: Result) -> DashboardSection:
    """Return the dashboards of *result*. There are none if its monitoring configuration is invalid."""
    try:
        return _section(result)
    except ScenarioError as error:
        problem = _text(
            Note(category=LEFT_OUT, subject=error.path, reason=error.problem, no_gap=NoGap.NOT_ASKED), result
        )
        return DashboardSection(f"Omitted because the monitoring configuration is invalid: {problem}")


def _text(note: Note, result: Result) -> str:
    """Format *note* without the folder names of this machine."""
    names = result.case.file_names
    files = tuple(file for file in names if file in note.subject or file in note.reason)
    renamed = portable_note(replace(note, files=files), names)
    return f"{renamed.subject}: {renamed.reason}"


def _section(result: Result) -> DashboardSection:
    """Evaluate the dashboards over the run, and draw each panel that has data as SVG."""
    times_s, how_often = _times_s(result)
    evaluated = evaluate_dashboards(result, times_s)

    def drawn(graph: PanelData) -> DrawnPanel:
        title, picture = graph.panel.title, panel_picture(result, graph, evaluated)
        panel = Panel(title, ROW_HEIGHT * len(graph.lines), lambda: picture, is_whole_run=True)
        label = f"{title}: {'; '.join(reading.label for reading in picture.readings)}"
        alike = [
            listed(line.names, MAX_NAMES)
            for line in graph.lines
            if line.names[1:] and line.changes and not line.is_rest
        ]
        part = f" (some {graph.panel.about})" if evaluated.focus and graph.panel.about in ("nodes", "Services") else ""
        return DrawnPanel(title + part, graph.query, svg(panel, f"panel/{title}", label), alike)

    boards = [
        Board(dashboard.title, [drawn(graph) for graph in graphs if graph.lines], list(_missing(dashboard, graphs)))
        for dashboard, graphs in evaluated.graphs
    ]
    notes = [f"What Grafana would show, evaluated {how_often}. Each row is one series."]
    if evaluated.focus:
        nodes = f"{len(evaluated.focus.nodes)} of {len(result.timeline.state.nodes):,} nodes"
        notes.append(f"Panels marked 'some' cover {nodes}: failed ones, and those with the most pod changes.")
    if evaluated.downtimes_s:
        notes.append("Grey means that Prometheus is down.")
    return DashboardSection(
        " ".join([*notes, EXPORT_HINT]),
        [board for board in boards if board.panels or board.missing],
        [_text(note, result) for note in evaluated.notes],
    )


def _times_s(result: Result) -> tuple[NDArray[np.float64], str]:
    """Return the times at which to evaluate the dashboards, and a phrase that describes their spacing.

    They are denser for ten minutes after each marked event, such as a node failure.
    """
    horizon_s = result.timeline.horizon_s
    step_s = next((step for step in STEPS_S if step >= max(FINE_S, horizon_s / MAX_COARSE)), horizon_s / MAX_COARSE)
    after_s, fine_s = np.arange(0.0, CLOSE_S + FINE_S, FINE_S), np.empty(0)
    which = "each marked event" if step_s > FINE_S else ""
    for mark_s, _ in all_marks(result) if which else ():
        if len(fine_s) >= MAX_FINE:
            which = "the first marked events"
            break
        fine_s = np.union1d(fine_s, mark_s // FINE_S * FINE_S + after_s)
    times_s = np.union1d(np.arange(0.0, horizon_s, step_s), fine_s[fine_s < horizon_s])
    closer = f", and every {duration(FINE_S)} for ten minutes after {which}" if len(fine_s) else ""
    return np.append(times_s, horizon_s), f"every {duration(step_s)}{closer}"


def _missing(dashboard: Dashboard, graphs: Sequence[PanelData]) -> Iterator[str]:
    """Yield a sentence per reason why panels are not shown."""
    hidden = (graph for graph in graphs if graph.why_not)
    for (why_not, needs), group in group_by(hidden, lambda graph: (graph.why_not, graph.panel.needs)).items():
        panels = [graph.panel.title for graph in group]
        requirement = f" This needs {needs}." if needs else ""
        yield f"Not shown because {why_not}: {listed(panels, len(panels))}.{requirement}"
    if dashboard.not_simulated:
        yield f"Not simulated: {'; '.join(f'{title} ({cause})' for title, cause in dashboard.not_simulated.items())}."
