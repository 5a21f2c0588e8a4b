"""Plot the metrics of a suite over commits, with one panel per metric and one line per case."""

import re
from collections.abc import Sequence
from math import nan
from typing import NamedTuple

lazy from matplotlib.axes import Axes
lazy from matplotlib.figure import Figure  # after the handler in report.charts
lazy from matplotlib.ticker import MaxNLocator

from gxsim.commands.studies.bench.bench import direction_and_title
from gxsim.commands.studies.bench.bench_history import HistoryEntry
from gxsim.model.spec.placement_metrics import HIGHER, LOWER, NEITHER
from gxsim.model.spec.suite import ALL_FIGURES
from gxsim.report.charts.palette import LIGHT
from gxsim.report.text.formatting import counted

COLUMNS, MAX_PANELS, MAX_TICKS, MAX_MARKED = 3, 6, 6, 30
MAIN_METRICS = (
    "pending",
    "refused",
    "clock_quorum_lost",
    "clock_services_lost",
    "pending_n1",
    "on_one_node",
    "headroom_n1",
    "headroom",
    "cpu_percent",
    "memory_percent",
)
SPEED = "speed"  # differs in every measurement, so it comes last
COLOURS = ("answering", "bad", "good", "waiting", "warn", "arrived", "ink")
DASHES, MARKERS = ("-", "--", ":", "-."), "os^Dv"  # lines with equal values stay visible


class _Change(NamedTuple):
    """The first and the last value of a metric in one case."""

    case: str
    metric: str
    first: float
    last: float

    @property
    def is_worse(self) -> bool:
        better, _ = direction_and_title(self.metric)
        return (better == LOWER and self.last > self.first) or (better == HIGHER and self.last < self.first)


def figure(entries: Sequence[HistoryEntry]) -> Figure:
    """Plot the metrics that differ between *entries*, beginning with those that got worse, or else the main ones."""
    cases = list(dict.fromkeys(case for entry in entries for case in entry.cases))
    names = list(dict.fromkeys(name for entry in entries for figures in entry.cases.values() for name in figures))
    names.sort(key=_rank_metric)
    changes = _list_changes(entries, cases, [name for name in names if name != SPEED])
    changes.sort(key=lambda change: not change.is_worse)
    changed = list(dict.fromkeys(change.metric for change in changes))
    candidates = changed or [name for name in names if name != SPEED]
    shown = [*candidates, *([SPEED] if SPEED in names else [])][:MAX_PANELS]
    lines, legend_lines = max(1, -(-len(shown) // COLUMNS)), -(-len(cases) // COLUMNS)
    size = (4.6 * COLUMNS, 2.2 * lines + 0.25 * legend_lines + 0.6)
    plot = Figure(figsize=size, layout="constrained", facecolor=LIGHT["paper"])
    axes = plot.subplots(lines, COLUMNS, squeeze=False).flatten()
    for panel, name in zip(axes, shown, strict=False):
        _draw_panel(panel, entries, cases, name)
    for empty in axes[len(shown) :]:
        empty.set_visible(False)
    if shown:
        plot.legend(axes[0].lines, cases, loc="outside lower center", ncols=COLUMNS, frameon=False, fontsize=9)
    if changes:
        message = _describe_change(changes[0], has_one_case=len(cases) == 1)
    else:
        message = f"no metric of the cluster changed in {counted(len(entries), 'measurement')}."
    if len(changed) > MAX_PANELS:
        message += f" Showing {MAX_PANELS} of the {len(changed)} metrics that changed."
    plot.suptitle(f"{entries[-1].suite}: {message}", fontsize=11, x=0.01, ha="left", wrap=True)
    return plot


def _rank_metric(name: str) -> int:
    """Rank the objectives, reserves and quorums of the suite first, and then ``MAIN_METRICS``."""
    if name not in ALL_FIGURES:
        return -1
    return MAIN_METRICS.index(name) if name in MAIN_METRICS else len(MAIN_METRICS)


def _list_changes(entries: Sequence[HistoryEntry], cases: Sequence[str], names: Sequence[str]) -> list[_Change]:
    changes = []
    for name in names:
        for case in cases:
            values = [entry.cases[case][name] for entry in entries if name in entry.cases.get(case, {})]
            if len(set(values)) > 1:
                changes.append(_Change(case, name, values[0], values[-1]))
    return changes


def _describe_change(change: _Change, *, has_one_case: bool) -> str:
    _, title = direction_and_title(change.metric)
    subject = title if has_one_case else f"in {change.case}, {title}"
    first, last = (f"{round(value, 2):,g}" for value in (change.first, change.last))
    if first == last:
        return f"{subject} changed, and is back at {last}."
    return f"{subject} {'worsened' if change.is_worse else 'went'} from {first} to {last}."


def _draw_panel(panel: Axes, entries: Sequence[HistoryEntry], cases: Sequence[str], name: str) -> None:
    """Plot the metric *name* across the history *entries*, with one line for each of the benchmark *cases*."""
    by_case = [[entry.cases.get(case, {}).get(name, nan) for entry in entries] for case in cases]
    for i, values in enumerate(by_case):
        panel.plot(
            values,
            color=LIGHT[COLOURS[i % len(COLOURS)]],
            linestyle=DASHES[i % len(DASHES)],
            marker=MARKERS[i % len(MARKERS)],
            markersize=5 if len(entries) <= MAX_MARKED else 2,
            markerfacecolor="none",
        )
    better, title = direction_and_title(name)
    panel.set_title(title if better == NEITHER else f"{title} ({better} is better)", fontsize=9, loc="left")
    ticks = range(len(entries) - 1, -1, -len(entries) // MAX_TICKS)
    panel.set_xticks(ticks, [_label(entries[i]) for i in ticks])
    panel.set_xlim(-0.5, len(entries) - 0.5)
    panel.update_datalim([(0, 0), (0, 1)])
    panel.autoscale_view(scalex=False)
    panel.yaxis.set_major_locator(MaxNLocator(4, integer=True))
    panel.tick_params(labelsize=7, colors=LIGHT["faint"])
    panel.grid(axis="y", color=LIGHT["line"], linewidth=0.5)
    panel.spines[["top", "right"]].set_visible(False)


def _label(entry: HistoryEntry) -> str:
    name = entry.commit[:7] if re.fullmatch("[0-9a-f]{40,}", entry.commit) else entry.commit
    return f"{name}\n{entry.date[:10]}" if entry.date else name
