"""Draw each application's downtime against its recovery target."""

import math
from collections import defaultdict
from collections.abc import Mapping
from typing import Any

from gxsim.analysis.targets.assessment import Assessment
from gxsim.analysis.targets.judge import Status
from gxsim.report.charts.bar_rows import Bar, BarRow, Key, choose_time_unit, count_lines, draw_rows, end_axis_at
from gxsim.report.charts.canvas import Canvas, get_colour
from gxsim.report.failures.applications import only_pauses
from gxsim.util.units import human_duration

Row = Mapping[str, Any]
KEYS = {
    Status.VIOLATED: Key("misses its target", "bad", dotted=True),
    Status.UNDECIDED: Key("undecided", "waiting"),
    Status.ACCEPTED: Key("accepted", "down"),
    Status.MET: Key("meets its target", "good"),
}
STAYS_DOWN, RECOVERS = Key("stays down (no target)", "warn"), Key("recovers (no target)", "arrived")
PAUSES = Key("only pauses (background, not counted)", "line")
TITLES = {"node": "A node fails", "zone": "A zone fails", "drain": "Nodes are drained"}
OPEN_END = 1.3  # a permanent outage is drawn this many times longer than any finite one


def draw_downtimes(assessment: Assessment, canvas: Canvas) -> None:
    """Draw a panel per kind of failure with a row per application, worst first."""
    shown = assessment.applications[: canvas.max_rows]
    if len(shown) < len(assessment.applications):
        canvas.notes.append(f"Showing the worst {len(shown)} of {len(assessment.applications)} applications.")
    rows_by_failure = defaultdict[str, list[Row]](list)
    for row in assessment.tables()[0].typed_rows():
        if len(rows_by_failure[row["failure"]]) < len(shown):
            rows_by_failure[row["failure"]].append(row)
    if not rows_by_failure:
        return
    cells = [row for rows in rows_by_failure.values() for row in rows]
    end_s = OPEN_END * max(60, *(row[name] or 0 for row in cells for name in ("downtime_s", "overload_s", "target_s")))
    unit, unit_s = choose_time_unit(end_s)
    labels = [*map(assessment.judge.applications.label, shown)]
    paused = {
        label for label, item in zip(labels, shown, strict=True) if only_pauses(assessment.outcomes.get(item, {}))
    }
    panels = canvas.add_panels([count_lines(len(shown)) + 1], len(rows_by_failure), sharex=True, sharey=True)
    for ax, (failure, rows) in zip(panels, rows_by_failure.items(), strict=False):
        bar_rows = [
            _build_row(label, row, end_s, is_pause=label in paused) for label, row in zip(labels, rows, strict=True)
        ]
        draw_rows(canvas, ax, bar_rows, f"downtime ({unit})", unit=unit_s)
        if targets := {y: row["target_s"] / unit_s for y, row in enumerate(rows) if _has_downtime_target(row)}:
            ax.plot([*targets.values()], [*targets], "|", color=get_colour("ink"), ms=12, mew=2, label="target")
        end_axis_at(ax, end_s / unit_s)
        ax.set_title(TITLES[failure], loc="left", fontsize="medium")


def _has_downtime_target(row: Row) -> bool:
    """Return False also for lost data, whose target may be one for lost writes."""
    return row["target_s"] is not None and not row["data_lost"]


def _build_row(label: str, row: Row, end_s: float, *, is_pause: bool) -> BarRow:
    """Build the bar of the longer of the downtime and the overload in a *row* of the table ``applications``."""
    downtime_s = math.inf if row["permanent"] else row["downtime_s"] or 0.0
    overload_s = math.inf if row["overload_permanent"] else row["overload_s"] or 0.0
    longest_s = max(downtime_s, overload_s)
    text = "until repair" if longest_s == math.inf else human_duration(longest_s)
    if not longest_s:
        text = "none" if row["certain"] and row["downtime_s"] is not None else "unknown"
    elif overload_s > downtime_s:
        text = f"overload {text}"
    elif not row["certain"]:
        text = f"maybe {text}"
    key = KEYS.get(row["status"], STAYS_DOWN if longest_s == math.inf else RECOVERS)
    if longest_s and (is_pause or (row["status"] == Status.MET and row["target_s"] is None)):
        key = PAUSES
    bar = Bar(0, min(longest_s, end_s), key, is_open=longest_s == math.inf)
    return BarRow(label, [bar], f"{text}, data lost" if row["data_lost"] else text)
