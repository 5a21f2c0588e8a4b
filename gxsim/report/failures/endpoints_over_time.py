"""Chart the working endpoints of each affected Service over the course of a failure."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from gxsim.analysis.lose.result import LossAnswer
from gxsim.analysis.scenario.result import Result
from gxsim.kube.state.selection import workloads_without_service
from gxsim.report.charts.bar_rows import row_height, rows_that_fit, time_scale
from gxsim.report.charts.shapes import Line, Picture
from gxsim.report.charts.sheet import AXIS_HEIGHT, SMALL, Box, Key, Paper, Sheet, fit_labels, text_width
from gxsim.report.charts.time_axis import CLOSE_S, all_marks, first_failure_s
from gxsim.simulation.dependencies.endpoints import ServiceSeries, ready_series, series_since, service_series
from gxsim.util.units import human_duration

WHOLE, FEWER = Key("up", "whole"), Key("degraded (height: share of endpoints)", "warn")
NONE = Key("down", "bad", dotted=True)
MARK_LINES, MARK_LINE_PX = 3, 13  # labels above the chart
SUMMARY_WIDTH_PX = 78  # to the right of the chart


class Course(NamedTuple):
    """The working endpoints from ``from_s`` to ``to_s``, and the events to mark. ``since`` names time zero."""

    series: Sequence[ServiceSeries]
    marks: Sequence[tuple[float, str]]
    from_s: float
    to_s: float
    since: str


def course_of_loss(answer: LossAnswer) -> Course:
    """Collect the endpoint counts over time of the Services and workloads that the failure affects, for a chart."""
    health = answer.health
    alone = workloads_without_service(health.timeline.state)
    names = {*answer.services.columns["service"], *answer.workloads.columns["workload"]} - {*answer.anyway}
    series = [series_since(item, answer.lost_s) for item in (*health.services, *ready_series(health.timeline, alone))]
    moments = {
        "lost": [answer.lost_s],
        "detected": answer.node_losses.columns["noticed_s"],
        "evicted": answer.pods.columns["evicted_s"],
        "repaired": [answer.lost_s + answer.duration_s] if answer.duration_s else [],
    }
    known = {
        name: [time_s for time_s in times if time_s is not None and time_s >= answer.lost_s]
        for name, times in moments.items()
    }
    marks = sorted((min(times), name) for name, times in known.items() if times)
    return Course(
        [service for service in series if service.name in names], marks, answer.lost_s, answer.played_s, "the failure"
    )


def course_of_run(result: Result) -> Course:
    """Collect the endpoint counts over time of a run, from its first failure on, for a chart."""
    first_s = first_failure_s(result)
    alone = ready_series(result.timeline, workloads_without_service(result.timeline.state))
    series = [series_since(service, first_s or 0.0) for service in (*service_series(result.timeline), *alone)]
    when = "the start" if first_s is None else "the first failure"
    return Course(series, all_marks(result), first_s or 0.0, result.timeline.horizon_s, when)


def course_picture(course: Course, paper: Paper, title: str) -> Picture:
    """Draw one row per affected Service, worst first, with the first ten minutes beside the whole run."""
    sheet = Sheet(paper, title)
    affected = sorted(
        (service for service in course.series if (service.answering < service.expected).any()),
        key=lambda service: (
            -round(_downtime_s(service, course) / 10),
            service.answering.min() / service.expected.max(),
            service.name,
        ),
    )
    if not affected:
        sheet.write("No Service or workload loses an endpoint or pod.")
        return sheet.picture()
    sheet.legend([WHOLE, FEWER, NONE])
    above = MARK_LINES * MARK_LINE_PX
    if (count := rows_that_fit(sheet, len(affected), reserved=above)) < len(affected):
        sheet.write(f"Showing the worst {count} of {len(affected)} affected Services and workloads.")
    shown, area = affected[:count], sheet.free.below(above + 2)
    each = row_height(sheet, area.height - AXIS_HEIGHT, count)
    labels = fit_labels([service.name for service in shown], 0.26 * area.width, SMALL)
    left = area.left + max(text_width(label, SMALL) for label in labels) + 10
    box = Box(left, area.top, area.right - SUMMARY_WIDTH_PX - left, each * count + 2)
    sheet.text(area.right, box.top - 6, "at worst", size=SMALL, colour="faint", align="right")
    for index, (service, label) in enumerate(zip(shown, labels, strict=True)):
        y, downtime_s = box.top + (index + 0.5) * each, _downtime_s(service, course)
        sheet.text(left - 10, y, label, size=SMALL, align="right")
        lasts = "stays down" if service.answering[-1] == 0 else f"0 for {human_duration(downtime_s)}"
        fewest = f"{service.answering.min()} of {service.expected.max()}"
        sheet.text(area.right, y, lasts if downtime_s else fewest, size=SMALL, align="right")
    whole_s = course.to_s - course.from_s
    lengths_s = [CLOSE_S, whole_s] if whole_s >= 2 * CLOSE_S else [whole_s]
    for panel, length_s in zip(box.columns(len(lengths_s), 24), lengths_s, strict=True):
        for index, service in enumerate(shown):
            band = panel._replace(top=panel.top + (index + 0.12) * each, height=0.76 * each)
            _draw_band(sheet, band, service, course.from_s, length_s)
        after_s = CLOSE_S if length_s > lengths_s[0] else -1.0  # earlier moments are named in the first panel
        _draw_marks(sheet, panel, [(time_s - course.from_s, name) for time_s, name in course.marks], after_s, length_s)
        scale = time_scale(length_s, course.since)
        ticks = [tick._replace(x=panel.left + tick.x * panel.width / scale.end) for tick in scale.ticks]
        sheet.axis(panel, ticks, scale.title)
    return sheet.picture()


def _downtime_s(series: ServiceSeries, course: Course) -> float:
    lengths_s = np.diff(np.append(series.times_s, course.to_s).clip(min=course.from_s))
    return float(lengths_s[(series.answering == 0) & (series.expected > 0)].sum())


def _state_key(answering: int, expected: int) -> Key:
    """Return the legend entry for a Service with *answering* of its *expected* endpoints up."""
    if answering >= expected:
        return WHOLE
    return FEWER if answering else NONE


def _draw_band(sheet: Sheet, box: Box, series: ServiceSeries, from_s: float, length_s: float) -> None:
    """Draw the share of working endpoints of one Service for *length_s* seconds from *from_s* on."""
    changes = np.flatnonzero(np.diff(series.answering, prepend=-1) | np.diff(series.expected, prepend=-1))
    times_s = np.append(series.times_s[changes] - from_s, length_s).clip(0, length_s)
    edges = (box.left + box.width * times_s / max(length_s, 1)).tolist()
    counts = zip(series.answering[changes].tolist(), series.expected[changes].tolist(), strict=True)
    for left, right, (answering, expected) in zip(edges, edges[1:], counts, strict=False):
        if right > left:
            key = _state_key(answering, expected)
            height = box.height * (answering / expected if key is FEWER else 1)
            part = Box(left, box.bottom - height, max(right - left, 1), height)
            sheet.fill(part, key.colour, dotted=key.dotted, layer=(WHOLE, FEWER, NONE).index(key))


def _draw_marks(sheet: Sheet, box: Box, marks: Sequence[tuple[float, str]], after_s: float, length_s: float) -> None:
    """Mark each (time, name) event after *after_s* whose label fits. *box* spans *length_s* seconds.

    Later labels sit lower, so that no line crosses a label.
    """
    ends = [-np.inf] * MARK_LINES
    for second, name in marks:
        x = box.left + box.width * second / max(length_s, 1)
        level = next((level for level in range(MARK_LINES) if max(ends[level:]) < x), None)
        if level is not None and max(after_s, -1e-9) < second <= length_s:
            label = f"{name} {human_duration(second)}" if second >= 1 else name
            y, width = box.top - (MARK_LINES - level - 0.5) * MARK_LINE_PX, text_width(label, SMALL)
            sheet.line(Line((x, y - 5), (x, box.bottom), dashes=(2, 2)))
            sheet.text(min(x + 3, sheet.free.right - width), y, label, size=SMALL)
            ends[level] = x + width + 6
