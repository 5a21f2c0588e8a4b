"""The shapes of each chart of a run. ``plots`` adds titles and legends."""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.run.report.page.pods_over_time import (
    ANSWERING,
    ARRIVED,
    DEAD,
    DOWN,
    STARTING,
    WAITING,
    NodePods,
    Replica,
)
from gxsim.report.charts.shapes import Area, Line, Picture, Point, RowTooltip, Text, Tick, rectangle
from gxsim.report.charts.time_axis import TimeSpan, ticks, visible_marks
from gxsim.report.failures.user_rows import UserRow
from gxsim.report.text.formatting import counted
from gxsim.simulation.results.nodes import NODES, NodeLoadRow
from gxsim.simulation.results.quorum import QuorumSeries
from gxsim.simulation.results.services import SERVICE_INTERVALS, ServiceIntervalRow
from gxsim.util.grouping import group_by
from gxsim.util.kernels.quorum import majority
lazy from gxsim.fabric.series import LedgerSeries

CONDITIONS = {  # colour and hatching, in stacking order
    ANSWERING: ("answering", False),
    ARRIVED: ("arrived", False),
    STARTING: ("starting", False),
    DEAD: ("bad", True),
    DOWN: ("down", False),
    WAITING: ("waiting", False),
}
CONDITION_WORDS = {
    ANSWERING: "serving",
    ARRIVED: "new and serving",
    STARTING: "not Ready yet",
    DEAD: "down, not yet detected",
    DOWN: "down",
    WAITING: "Pending",
}
LEDGER_QUANTITIES = {
    "committed": "commits per minute, peak {:,.0f}",
    "most_outbox": "commands in the outbox, peak {:,.0f}",
    "commit_p99_s": "p99 commit latency, peak {:,.1f} s",
    "most_behind": "peer lag in blocks, peak {:,.0f}",
    "projector_lag_s": "projector lag, peak {:,.1f} s",
}
SERVICE_STATES = {"none": "bad", "degraded": "warn", "whole": "whole"}
BAND, LABEL = 0.5, 0.55  # height of the band and of the label, as shares of a row
WHOLE_BAND, ACTUAL, REPORTED = (0.0, BAND), (0.22, BAND), (0.0, 0.18)  # lower and upper edge of a bar in its row
MARK_TICK = 0.1  # length of the line below the name of a mark, as a share of a row
NO_ERRORS, ERROR_STEP = "all succeed", 0.025
Steps = list[tuple[float, str]]


def describe_pods(counts: NDArray) -> str:
    """Format the *counts* of pods by condition: ``3 serving, 1 down``."""
    return ", ".join(f"{counts[kind]} {words}" for kind, words in CONDITION_WORDS.items() if counts[kind]) or "no pod"


def node_picture(result: Result, span: TimeSpan, shown: Sequence[NodePods]) -> Picture:
    """Stack the pods of each node by condition over time."""
    tallest = max((int(node.counts.sum(axis=1).max()) for node in shown), default=1)
    areas, labels = [], []
    for base, node in zip(bases(shown), shown, strict=True):
        times, counts = _clipped(node.times_s, node.counts, span)
        level = np.full(len(times), float(base))
        for condition, (colour, hatched) in CONDITIONS.items():
            above = level + BAND * counts[:, condition] / tallest
            if counts[:, condition].any():
                areas.append(Area([step_outline(times, level, above)], colour, hatched))
            level = above
        at_start, peak = int(node.counts[0].sum()), int(node.counts.sum(axis=1).max())
        growth = f", peak {peak}" if peak > at_start else ""
        labels.append(f"{node.name}: {counted(at_start, 'pod')}{growth}")
    tooltips = [list(zip(node.times_s.tolist(), map(describe_pods, node.counts), strict=True)) for node in shown]
    return over_time(result, span, labels, areas, tooltips=tooltips)


def service_picture(result: Result, span: TimeSpan, shown: Sequence[str]) -> Picture:
    """Draw two bars per Service: its actual state, hatched until detected, and that of its EndpointSlices."""
    intervals = group_by(SERVICE_INTERVALS.read(result.tables), lambda row: row.service)
    bars = _Bars(span)
    for base, name in zip(bases(shown), shown, strict=True):
        for part in (ACTUAL, REPORTED):
            bars.add(base, span.from_s, span.to_s, "whole", part=part)
        for row in intervals[name]:
            undetected = row.knowledge == "not yet detected"
            bars.add(base, row.from_s, row.to_s, SERVICE_STATES[row.state], hatched=undetected, part=ACTUAL)
            bars.add(base, row.from_s, row.to_s, SERVICE_STATES[row.believed], part=REPORTED)
    worst_last = sorted(bars.areas(), key=lambda area: (area.colour != "whole", area.colour == "bad"))
    areas = [area._replace(outlined=area.colour != "whole") for area in worst_last]
    return over_time(result, span, shown, areas, tooltips=[_endpoints(intervals[name]) for name in shown])


def _endpoints(intervals: Sequence[ServiceIntervalRow]) -> Steps:
    """Return (time, tooltip) for each change in a Service's endpoints, given its degraded or down *intervals*."""
    whole = "all endpoints are up"
    steps = [(0.0, whole)]
    for row in intervals:
        undetected = ", not yet detected" if row.knowledge == "not yet detected" else ""
        steps.append((row.from_s, f"{row.answering} of {counted(row.answering_at_start, 'endpoint')} up{undetected}"))
        steps.append((row.to_s, whole))
    return steps


def error_picture(result: Result, span: TimeSpan, shown: Sequence[UserRow]) -> Picture:
    """Draw a row per population, channel, host or Service with the share of its connections or writes that fail."""
    bars, labels = _Bars(span), []
    for base, row in zip(bases(shown), shown, strict=True):
        bars.add(base, span.from_s, span.to_s, "whole")
        for from_s, to_s, share in row.errors.steps(ERROR_STEP) if row.errors else ():
            bars.add(base, from_s, to_s, "bad", part=(0.0, BAND * share))
        for from_s, to_s in row.down:
            bars.add(base, from_s, to_s, "bad")
        for from_s, to_s in row.stalled:
            bars.add(base, from_s, to_s, "warn", hatched=True)
        labels.append(f"{row.label}: peak {row.errors.peak:.0%}" if row.errors and not row.down else row.label)
    return over_time(result, span, labels, bars.areas(), tooltips=[_error_steps(row) for row in shown])


def _error_steps(row: UserRow) -> Steps:
    """Return (time, tooltip) for each change in *row*. An outage covers the errors at that time."""
    periods = [(from_s, to_s, "down") for from_s, to_s in row.down]
    periods += [(from_s, to_s, "writes may stall") for from_s, to_s in row.stalled]
    for from_s, to_s, first, last in row.errors.segments if row.errors else ():
        periods.append((from_s, to_s, f"{first:.0%} fail" if first == last else f"{first:.0%} to {last:.0%} fail"))
    times_s = sorted({0.0, *(time_s for period in periods for time_s in period[:2])})
    texts = [NO_ERRORS] * len(times_s)
    for from_s, to_s, text in reversed(periods):
        for position in range(bisect_left(times_s, from_s), bisect_left(times_s, to_s)):
            texts[position] = text
    return list(zip(times_s, texts, strict=True))


def replica_picture(result: Result, span: TimeSpan, shown: Sequence[Replica]) -> Picture:
    """Draw a band per failed replica, from its failure until a replacement serves."""
    bars = _Bars(span)
    tooltips: list[Steps] = []
    for base, replica in zip(bases(shown), shown, strict=True):
        tooltips.append([(0.0, CONDITION_WORDS[ANSWERING])])
        bars.add(base, 0.0, result.timeline.horizon_s, "answering")
        for fate in replica.fates:
            lost_s, back_s = fate.lost_s, fate.serving_s
            end_s = result.timeline.horizon_s if back_s is None else back_s
            known_s = end_s if fate.noticed_s is None else min(fate.noticed_s, end_s)
            bars.add(base, end_s, result.timeline.horizon_s, "arrived" if replica.moved else "answering")
            bars.add(base, lost_s, known_s, "bad", hatched=True)
            bars.add(base, known_s, end_s, "down")
            tooltips[-1] += [(lost_s, CONDITION_WORDS[DEAD]), (known_s, "missing"), (end_s, CONDITION_WORDS[ANSWERING])]
    return over_time(result, span, [replica.name for replica in shown], bars.areas(), tooltips=tooltips)


def quorum_picture(result: Result, span: TimeSpan, shown: Sequence[QuorumSeries]) -> Picture:
    """Draw the members that are up in each consensus group, against its quorum."""
    areas, lines, labels, tooltips = [], [], [], []
    for base, group in zip(bases(shown), shown, strict=True):
        times, up = _clipped(group.times_s, group.up, span)
        needed = int(majority(group.voters))
        for holds, colour in ((up >= needed, "answering"), (up < needed, "bad")):
            top = base + np.where(holds, BAND * up / group.voters, 0.0)
            areas.append(Area([step_outline(times, np.full(len(times), base), top)], colour))
        height = base + BAND * needed / group.voters
        lines.append(Line((span.from_s, height), (span.to_s, height), dashes=(4, 3)))
        labels.append(f"{group.name}: {counted(group.voters, 'member')}, {needed} needed")
        tooltips.append([(float(time_s), f"{members} up") for time_s, members in zip(times, up, strict=True)])
    return over_time(result, span, labels, areas, lines=lines, tooltips=tooltips)


def ledger_picture(result: Result, span: TimeSpan, shown: Sequence[tuple[LedgerSeries, str]]) -> Picture:
    """Draw a row per metric of a channel, each scaled to its own peak."""
    areas, labels, tooltips = [], [], []
    for base, (series, quantity) in zip(bases(shown), shown, strict=True):
        values = np.asarray(getattr(series, quantity), float)
        highest = float(values.max())
        times, level = _clipped(np.append(0.0, series.time_s[:-1]), values, span)
        outline = step_outline(times, np.full(len(times), base), base + BAND * level / (highest or 1.0))
        areas.append(Area([outline], "answering" if quantity == "committed" else "warn"))
        labels.append(f"{series.name}: {LEDGER_QUANTITIES[quantity].format(highest)}")
        tooltips.append(
            [(float(time_s), f"{round(value, 2):,.10g}") for time_s, value in zip(times, level, strict=True)]
        )
    return over_time(result, span, labels, areas, tooltips=tooltips)


def load_picture(result: Result, resource: str, shown: Sequence[str]) -> Picture:
    """Draw requests, usage and limits of each node before, during and after the faults, in percent."""
    rows = [row for row in NODES.read(result.tables) if row.node in shown]
    requests, usages, lines, texts, highest = [], [], [], [], 100.0
    for row in rows:
        load = row.cpu if resource == "cpu" else row.memory
        amounts = {"requests": load.requests, "usage": load.usage, "limits": load.limits}
        share = {
            kind: 100.0 * amount / (load.allocatable or 1) for kind, amount in amounts.items() if amount is not None
        }
        y = _row_of(row, rows, shown)
        requests.append(rectangle(0, share["requests"], y - 0.12, y + 0.12))
        if "usage" in share:
            usages.append(rectangle(0, share["usage"], y - 0.05, y + 0.05))
        if share["limits"]:
            lines.append(Line((share["limits"], y - 0.13), (share["limits"], y + 0.13), "bad", 2.4))
        texts.append(Text((-1.5, y), row.moment, "faint", 11.5, "right", centred=True))
        highest = max(highest, *share.values())
    for base, node in zip(bases(shown), shown, strict=True):
        is_unknown = usages and any(row.usage_cpu_milli is None for row in rows if row.node == node)
        label = f"{node} (usage unknown)" if is_unknown else node
        texts.append(Text((0, base + 0.93), label, centred=True, backed=True))
    top = len(shown) + 0.1
    step = next(step for step in (20, 50, 100, 200, 500, 10**9) if highest / step <= 7)
    return Picture(
        x_limits=(0, highest * 1.04),
        y_limits=(0, top),
        ticks=[Tick(percent, f"{percent}%") for percent in range(0, int(highest) + 1, step)],
        areas=[Area(requests, "arrived"), Area(usages, "answering")],
        lines=[*lines, Line((100, 0), (100, top), width=1.2)],
        texts=texts,
    )


def bases(shown: Sequence[Any]) -> range:
    """Return the y coordinate of the bottom of each row in *shown*, top row first. Rows are one unit high."""
    return range(len(shown) - 1, -1, -1)


def _row_of(row: NodeLoadRow, rows: list[NodeLoadRow], shown: Sequence[str]) -> float:
    """Return the y coordinate of the bar for *row*, which is the load of one node at one moment."""
    moments = list(dict.fromkeys(load.moment for load in rows))
    return len(shown) - 1 - shown.index(row.node) + 0.7 - 0.27 * moments.index(row.moment)


def _clipped(times_s: NDArray, values: NDArray, span: TimeSpan) -> tuple[NDArray, NDArray]:
    """Clip a step series to *span*, with a point at both ends."""
    inside = (times_s > span.from_s) & (times_s < span.drawn_to_s)
    first, last = np.maximum(0, np.searchsorted(times_s, (span.from_s, span.drawn_to_s), side="right") - 1)
    times = np.concatenate([[span.from_s], times_s[inside], [span.drawn_to_s]])
    return times, np.concatenate([values[[first]], values[inside], values[[last]]])


def step_outline(times_s: NDArray, below: NDArray, above: NDArray) -> list[Point]:
    """Return the outline of the area between two step functions."""

    def edge(values: NDArray) -> list[Point]:
        begins = np.flatnonzero(np.diff(values[:-1], prepend=np.nan))
        xs = np.repeat(np.append(times_s[begins], times_s[-1]), 2)[1:-1]
        return list(zip(xs.tolist(), np.repeat(values[begins], 2).tolist(), strict=True))

    return edge(above) + edge(below)[::-1]


class _Bars:
    """Collects the bars within a span by colour and hatching."""

    def __init__(self, span: TimeSpan):
        self.span = span
        self.corners: dict[tuple[str, bool], list[list[Point]]] = defaultdict(list)

    def add(
        self,
        base: float,
        from_s: float,
        to_s: float,
        colour: str,
        *,
        hatched: bool = False,
        part: tuple[float, float] = WHOLE_BAND,
    ) -> None:
        """Add a bar on *part* of the row above *base*. Later colours cover earlier ones."""
        start, end = max(from_s, self.span.from_s), min(to_s, self.span.drawn_to_s)
        if end > start:
            self.corners[colour, hatched].append(rectangle(start, end, base + part[0], base + part[1]))

    def areas(self) -> list[Area]:
        return [Area(corners, colour, hatched) for (colour, hatched), corners in self.corners.items()]


def over_time(
    result: Result,
    span: TimeSpan,
    labels: Sequence[str],
    areas: Sequence[Area],
    *,
    tooltips: Sequence[Steps],
    lines: Sequence[Line] = (),
) -> Picture:
    """Assemble a time chart of *span* from row *labels* and shapes, and mark the faults.

    *tooltips* has, for each row, the (time in seconds, text) pairs at which its tooltip changes.
    """
    bottom, top = -0.06, max(len(labels), 1) + 0.12
    moments = visible_marks(result, span)
    rows = list(zip(bases(labels), labels, strict=True))
    beyond = [(span.cut_s, "not drawn")] if span.cut_s < span.to_s else []
    # A mark crosses the band of each row, and leaves out the row's label.
    marks = [Line((second, base), (second, base + BAND), dashes=(1, 2)) for second, _ in moments for base, _ in rows]
    marks += [Line((second, top - MARK_TICK), (second, top)) for second, _ in moments]
    return Picture(
        x_limits=(span.from_s, span.to_s),
        y_limits=(bottom, top),
        ticks=list(map(Tick, *ticks(span, result.case.scenario.clock_s), strict=True)),
        areas=areas,
        lines=[*lines, *marks],
        texts=[
            *(Text((span.from_s, base + LABEL), label, backed=True) for base, label in rows),
            *(Text((second, top), f" {name}", size=12.5, italic=True) for second, name in moments),
        ],
        readings=[
            RowTooltip(label, base + LABEL, base, [*(step for step in steps if step[0] < span.drawn_to_s), *beyond])
            for (base, label), steps in zip(rows, tooltips, strict=True)
        ],
    )
