"""The time axis of a run's charts: the spans they show, their ticks, and the events they mark."""

import math
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.questions.scenario.result import Result
from gxsim.model.base.object_ref import ObjectRef
from gxsim.report.text.formatting import DAY_S
from gxsim.simulation.dependencies.error_series import ErrorSeries
from gxsim.simulation.results.pods import PODS, PodFateRow
from gxsim.simulation.results.workloads import NODE_LOSSES, NodeLossRow

STEPS_S = (1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200, DAY_S, 2 * DAY_S)
LEAD_S, CLOSE_S = 30.0, 600.0
MARGIN = 0.08  # before and after an outage, as a share of its length
NODE_MARKS = ("down", "detected", "recovered")
LETTER = 0.0135  # character width, as a share of the panel's width


class TimeSpan(NamedTuple):
    """A named interval of the run. Nothing is drawn after ``cut_s``."""

    title: str
    from_s: float
    to_s: float
    cut_s: float = math.inf

    @property
    def drawn_to_s(self) -> float:
        return min(self.to_s, self.cut_s)


def spans(result: Result) -> list[TimeSpan]:
    """Return the whole outage and the whole run, or only the latter if the outage takes most of it."""
    horizon_s = result.timeline.horizon_s
    whole = TimeSpan("Whole run", 0.0, horizon_s)
    periods_s = list_harm_periods(result.impacts, result.errors, horizon_s)
    starts_s = [from_s for from_s, _ in periods_s]
    if (first_s := first_failure_s(result)) is not None:
        starts_s.append(first_s)
    if not starts_s:
        return [whole]
    from_s = min(starts_s)
    to_s = max((end_s for _, end_s in periods_s), default=from_s)
    margin_s = max(LEAD_S, MARGIN * (to_s - from_s))
    from_s, to_s = max(0.0, from_s - margin_s), min(max(to_s + margin_s, from_s + CLOSE_S), horizon_s)
    if to_s - from_s > (1 - 2 * MARGIN) * horizon_s:
        return [whole]
    return [TimeSpan("Whole outage" if periods_s else "First 10 minutes", from_s, to_s), whole]


def zoom_spans(result: Result) -> list[TimeSpan]:
    """Return ``spans``, and the ten minutes after the first failure if they are a small part of the first span."""
    shown, first_s = spans(result), first_failure_s(result)
    if first_s is None or shown[0].to_s - shown[0].from_s < 2 * CLOSE_S:
        return shown
    end_s = min(first_s + CLOSE_S, result.timeline.horizon_s)
    return [*shown, TimeSpan("First 10 minutes", max(0.0, first_s - LEAD_S), end_s)]


def list_harm_periods(
    impacts: Iterable[Impact], errors: Mapping[ObjectRef, ErrorSeries], horizon_s: float
) -> list[tuple[float, float]]:
    """Return the start and end of each outage, stall and period of errors, unless it lasts throughout the run."""
    periods_s: list[tuple[float, float]] = []
    for impact in impacts:
        if impact.outage and (impact.is_felt or impact.is_incident):
            periods_s += [(interval.from_s, interval.to_s) for interval in impact.outage.intervals]
        periods_s += impact.stalls_s
    for series in errors.values():
        periods_s += [(segment.from_s, segment.to_s) for segment in series.segments]
    return [(from_s, min(to_s, horizon_s)) for from_s, to_s in periods_s if from_s > 0 or to_s < horizon_s]


def first_failure_s(result: Result) -> float | None:
    """Return when the first node or pod failed, or None."""
    failures: list[NodeLossRow | PodFateRow] = [*NODE_LOSSES.read(result.tables), *PODS.read(result.tables)]
    return min((failure.lost_s for failure in failures), default=None)


def ticks(span: TimeSpan, start_s: float, max_count: int = 6) -> tuple[list[float], list[str]]:
    """Return the positions and labels of up to *max_count* ticks at round times of day.

    *start_s* is the time of day at which the run starts. Positions are in seconds since then.
    """
    length_s = span.to_s - span.from_s
    step_s = next(
        (step for step in STEPS_S if length_s / step <= max_count), math.ceil(length_s / (max_count * DAY_S)) * DAY_S
    )
    first = math.ceil((span.from_s + start_s) / step_s)
    last = math.floor((span.to_s + start_s) / step_s)
    on_wall = [step_s * i for i in range(first, last + 1)]
    days = [0, *(second // DAY_S for second in on_wall)]
    labels = [_label(second, step_s, day != second // DAY_S) for day, second in zip(days, on_wall, strict=False)]
    return [second - start_s for second in on_wall], labels


def _label(second: int, step_s: int, new_day: bool) -> str:
    """Format a time of day, with the day if it differs from that of the previous tick."""
    day, rest = divmod(second, DAY_S)
    clock = f"{rest // 3600:02d}:{rest % 3600 // 60:02d}" + (f":{rest % 60:02d}" if step_s < 60 else "")
    if step_s >= DAY_S:
        return f"day {day + 1}"
    return f"{clock} +{day}d" if new_day else clock


def all_marks(result: Result) -> list[tuple[float, str]]:
    """Return the time and label of each node failure, detection, eviction and recovery, and of other faults."""
    failures = NODE_LOSSES.read(result.tables)
    moments = [*zip((row.lost_s, row.noticed_s, row.back_s), NODE_MARKS, strict=True) for row in failures]
    evicted = [fate.evicted_s for fate in PODS.read(result.tables) if fate.evicted_s is not None]
    moments += [(min(evicted), "evicted")] if evicted else []
    lost = {row.node for row in failures}
    moments += [
        (event.time_s, event.action if event.begins else f"{event.action} ends")
        for event in result.timeline.fault_events
        if lost.isdisjoint(event.targets)
    ]
    return sorted(
        dict.fromkeys((time_s, name) for time_s, name in moments if time_s is not None), key=lambda moment: moment[0]
    )


def visible_marks(result: Result, span: TimeSpan) -> list[tuple[float, str]]:
    """Return the marks within *span* whose labels do not overlap an earlier one."""
    shown: list[tuple[float, str]] = []
    for second, name in all_marks(result):
        label_s = LETTER * (len(shown[-1][1]) + 1) * (span.to_s - span.from_s) if shown else 0.0
        if span.from_s <= second <= span.to_s and (not shown or second - shown[-1][0] >= label_s):
            shown.append((second, name))
    return shown
