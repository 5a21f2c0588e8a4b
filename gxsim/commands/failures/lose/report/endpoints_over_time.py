"""Chart the working endpoints and the failed connections of each affected Service over the course of a failure."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import HOST, Impact
from gxsim.analysis.failures.targets.importance import Importance
from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.lose.result import LossAnswer
from gxsim.kube.state.selection import workloads_without_service
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.suite import DEFAULT_ERROR_SHARE
from gxsim.report.charts.bar_rows import Bar, BarRow, Key, choose_time_unit, count_lines, draw_rows, end_axis_at
from gxsim.report.charts.canvas import Canvas, get_colour
from gxsim.report.charts.time_axis import CLOSE_S, MARGIN, all_marks, first_failure_s
from gxsim.report.failures.impacts import TITLES
from gxsim.report.failures.user_rows import USER_KINDS, rank_for_users
from gxsim.report.text.formatting import listed
from gxsim.simulation.dependencies.endpoints import ServiceSeries, ready_series, series_since, service_series
from gxsim.simulation.dependencies.error_series import ErrorSeries
from gxsim.simulation.dependencies.graph import ENTRY, PATH
from gxsim.simulation.dependencies.outages import Outage
from gxsim.util.units import human_duration

WHOLE, FEWER = Key("up", "whole"), Key("degraded (height: share of endpoints)", "warn")
DOWN, NONE = Key("down", "bad"), Key("no endpoint, not counted as an outage", "down")
ERRORS = Key("new connections fail (height: share)", "waiting")
STALLED = Key("writes may stall", "warn")
ERROR_STEP, MAX_ROWS = 0.05, 24
MARK_DASHES = (":", "--", "-.", "-")


class Course(NamedTuple):
    """The impacts, endpoints and errors from ``from_s`` to ``to_s``, and events to mark. ``since`` names time zero.

    With an ``importance``, the outages that matter most get the first rows.
    """

    impacts: Sequence[Impact]
    series: Sequence[ServiceSeries]
    marks: Sequence[tuple[float, str]]
    from_s: float
    to_s: float
    since: str
    errors: Mapping[ObjectRef, ErrorSeries]
    importance: Importance | None = None


def course_of_loss(answer: LossAnswer) -> Course:
    """Collect the endpoint counts over time of the Services and workloads that the failure affects, for a chart."""
    health = answer.health
    alone = workloads_without_service(health.timeline.state)
    names = {row.service for row in answer.services.records()} | {row.workload for row in answer.workloads.records()}
    names -= {*answer.anyway}
    series = [series_since(item, answer.lost_s) for item in (*health.services, *ready_series(health.timeline, alone))]
    moments: dict[str, list[float | None]] = {
        "detected": [node.noticed_s for node in answer.node_losses.records()],
        "evicted": [fate.evicted_s for fate in answer.pods.records()],
        "repaired": [answer.lost_s + answer.duration_s] if answer.duration_s else [],
    }
    known = {
        name: [time_s for time_s in times if time_s is not None and time_s >= answer.lost_s]
        for name, times in moments.items()
    }
    marks = sorted((min(times), name) for name, times in known.items() if times)
    affected = [service for service in series if service.name in names]
    importance = answer.judged.judge.importance if answer.judged else None
    return Course(
        answer.impacts, affected, marks, answer.lost_s, answer.played_s, "the failure", answer.errors, importance
    )


def course_of_run(result: Result) -> Course:
    """Collect the endpoint counts over time of a run, from its first failure on, for a chart."""
    first_s = first_failure_s(result)
    alone = ready_series(result.timeline, workloads_without_service(result.timeline.state))
    series = [series_since(service, first_s or 0.0) for service in (*service_series(result.timeline), *alone)]
    when = "the start" if first_s is None else "the first failure"
    return Course(
        result.impacts, series, all_marks(result), first_s or 0.0, result.timeline.horizon_s, when, result.errors
    )


def draw_course(course: Course, canvas: Canvas) -> None:
    """Draw users and ledgers, other outages, then lost endpoints, from the failure until the last recovery."""
    affected = sorted(
        (service for service in course.series if (service.answering < service.expected).any()),
        key=lambda service: (
            -round(_downtime_s(service, course) / 10),
            service.answering.min() / service.expected.max(),
            service.name,
        ),
    )
    felt = (impact for impact in course.impacts if impact.is_felt or impact.is_incident)
    outages = {_label(impact.object): impact.outage for impact in felt if impact.outage}
    outage_rows = [_build_outage_row(name, outage, course) for name, outage in outages.items()]
    outage_rows += [_build_stall_row(impact, course) for impact in course.impacts if impact.stalls_s]
    other_rows = [_build_row(service, course) for service in affected if service.name not in outages]
    all_rows = _add_errors([*outage_rows, *other_rows], course)
    refs = {_label(ref): ref for ref in (*course.errors, *(item.object for item in course.impacts))}
    ranks = {label: rank_for_users(ref) for label, ref in refs.items()}
    all_rows.sort(key=lambda row: ranks.get(row.label, len(USER_KINDS)))
    importance = course.importance
    if importance and not importance.has_modelled_users:
        harmed = [row for row in all_rows if row.label in outages]
        harmed.sort(key=lambda row: importance.rank_object(refs[row.label]))
        all_rows = [*harmed, *(row for row in all_rows if row.label not in outages)]
    if any(ref.kind == ENTRY for ref in course.errors):  # the errors of populations include those of their paths
        all_rows = [row for row in all_rows if ranks.get(row.label) != USER_KINDS.index(PATH)]
    if not all_rows:
        canvas.notes.append("No Service or workload loses an endpoint or pod.")
        return
    rows = all_rows[: min(MAX_ROWS, canvas.max_rows)]
    if len(rows) < len(all_rows):
        canvas.notes.append(f"Showing the worst {len(rows)} of {len(all_rows)} affected Services and workloads.")
    at_risk = [impact for impact in course.impacts if impact.effect is Effect.AT_RISK and not impact.is_preexisting]
    if names := list(dict.fromkeys(_label(impact.object) for impact in at_risk)):
        canvas.notes.append(f"Not drawn: {listed(names)} may also go down through a dependency.")
    length_s = _find_length_s(rows, course)
    unit, unit_s = choose_time_unit(length_s)
    (ax,) = canvas.add_panels([count_lines(len(rows))])
    draw_rows(canvas, ax, rows, f"{unit} since {course.since}", unit=unit_s)
    first_marks_s: dict[str, float] = {}
    for time_s, name in course.marks:
        if 0 < time_s - course.from_s <= length_s:
            first_marks_s.setdefault(name, time_s - course.from_s)
    for (name, after_s), dashes in zip(first_marks_s.items(), MARK_DASHES, strict=False):
        label = f"{name} {human_duration(after_s)}"
        ax.axvline(after_s / unit_s, color=get_colour("ink"), linestyle=dashes, linewidth=1, label=label)
    end_axis_at(ax, length_s / unit_s)


def _find_length_s(rows: Sequence[BarRow], course: Course) -> float:
    """Return the length of a time axis that shows the start and the end of every outage in *rows*.

    An outage that does not end runs off the axis. Lost redundancy counts only if there is nothing worse.
    """
    whole_s = max(course.to_s - course.from_s, 1.0)
    changes = [bar for row in rows for bar in row.bars if bar.key is not WHOLE]
    outages = [bar for bar in changes if bar.key in (DOWN, ERRORS, STALLED)]
    last_s = max((bar.end if bar.end < whole_s else bar.start for bar in outages or changes), default=0.0)
    return min(whole_s, max(CLOSE_S, (1 + MARGIN) * last_s))


def _downtime_s(series: ServiceSeries, course: Course) -> float:
    lengths_s = np.diff(np.append(series.times_s, course.to_s).clip(min=course.from_s))
    return float(lengths_s[(series.answering == 0) & (series.expected > 0)].sum())


def _state_key(answering: int, expected: int) -> Key:
    """Return the legend entry for a Service with *answering* of its *expected* endpoints up."""
    if answering >= expected:
        return WHOLE
    return FEWER if answering else NONE


def _label(ref: ObjectRef) -> str:
    """Name an object, with its kind unless it is a Service or a workload."""
    if ref.kind in TITLES:
        return TITLES[ref.kind].format(ref.name)
    return ref.name if ref.kind == HOST else str(ref)


def _add_errors(rows: Sequence[BarRow], course: Course) -> list[BarRow]:
    """Draw the failed connections over the rows. Callers that have no row yet come last."""
    by_label = {row.label: row for row in rows}
    for ref, errors in course.errors.items():
        label = _label(ref)
        row = by_label.get(label) or BarRow(label, [Bar(0, course.to_s - course.from_s, WHOLE)], "")
        down = [bar for bar in row.bars if bar.key is DOWN]
        bars = [bar for bar in _build_error_bars(errors, course) if bar.height < 1 or not down]
        remark = f"{errors.peak:.0%} errors" if row.text else f"{errors.peak:.0%} errors at worst"
        if down:
            remark = f"errors for {human_duration(errors.duration_s(DEFAULT_ERROR_SHARE))}" if bars else ""
        elif errors and not (errors.is_partial or row.text):
            is_permanent = errors.segments[-1].to_s >= course.to_s
            remark = "stays down" if is_permanent else f"down for {human_duration(errors.failed_s)}"
        text = ", ".join(filter(None, [row.text, remark]))
        by_label[label] = BarRow(label, [*row.bars, *bars], text)
    return list(by_label.values())


def _build_error_bars(errors: ErrorSeries, course: Course) -> Iterator[Bar]:
    for from_s, to_s, share in errors.steps(ERROR_STEP):
        yield Bar(max(from_s - course.from_s, 0.0), to_s - course.from_s, ERRORS if share < 1 else DOWN, share)


def _build_outage_row(name: str, outage: Outage, course: Course) -> BarRow:
    bars = [Bar(0, course.to_s - course.from_s, WHOLE)]
    bars += [Bar(interval.from_s - course.from_s, interval.to_s - course.from_s, DOWN) for interval in outage.intervals]
    return BarRow(name, bars, "stays down" if outage.is_permanent else f"down for {human_duration(outage.downtime_s)}")


def _build_stall_row(impact: Impact, course: Course) -> BarRow:
    bars = [Bar(0, course.to_s - course.from_s, WHOLE)]
    bars += [Bar(from_s - course.from_s, to_s - course.from_s, STALLED) for from_s, to_s in impact.stalls_s]
    return BarRow(_label(impact.object), bars, f"stalls for up to {human_duration(max(impact.downtimes_s))}")


def _build_row(series: ServiceSeries, course: Course) -> BarRow:
    """Build the bars of one Service, whose heights are its share of working endpoints."""
    changes = np.flatnonzero(np.diff(series.answering, prepend=-1) | np.diff(series.expected, prepend=-1))
    edges_s = (np.append(series.times_s[changes], course.to_s) - course.from_s).clip(min=0).tolist()
    counts = zip(series.answering[changes].tolist(), series.expected[changes].tolist(), strict=True)
    bars = []
    for start_s, end_s, (answering, expected) in zip(edges_s, edges_s[1:], counts, strict=False):
        key = _state_key(answering, expected)
        bars.append(Bar(start_s, end_s, key, answering / expected if key is FEWER else 1))
    text = f"{series.answering.min()} of {series.expected.max()} at worst"
    if downtime_s := _downtime_s(series, course):
        text = "stays down" if series.answering[-1] == 0 else f"down for {human_duration(downtime_s)}"
    return BarRow(series.name, bars, text)
