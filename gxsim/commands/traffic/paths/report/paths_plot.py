"""Plot request latency: its distribution, its course over time, its share by step, and its growth with load."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from gxsim.model.base.table import Table
from gxsim.report.charts.palette import LIGHT
from gxsim.report.charts.picture_file import write_picture
from gxsim.traffic.results.placeholders import find_untimed_paths
from gxsim.traffic.results.tables import ALL
from gxsim.traffic.simulated import Traffic
from gxsim.traffic.topology.phases import PHASES
from gxsim.util.kernels.histogram import edges_s

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from gxsim.report.charts.canvas import ShownFigure

HUES = ("answering", "warn", "good", "waiting", "bad", "arrived")
PARTS = {"travel_s": ("network", "arrived"), "wait_s": ("queueing", "bad"), "service_s": ("service", "answering")}


def draw(traffic: Traffic, tables: Mapping[str, Table], file: Path) -> None:
    """Write the figure to *file*. Raises ScenarioError if that is not possible."""
    write_picture(lambda: figure(traffic, tables), file)


def figure(traffic: Traffic, tables: Mapping[str, Table]) -> ShownFigure:
    """Draw three panels, and a fourth if *tables* contain a load sweep."""
    from gxsim.report.charts.canvas import ShownFigure

    drawn = ShownFigure(figsize=(13, 8.5), layout="constrained")
    panels = drawn.subplots(2, 2)
    _distribution(panels[0, 0], traffic)
    _over_time(panels[0, 1], tables["traffic_over_time"])
    _waterfall(panels[1, 0], tables["waterfall"])
    if "load_latency" in tables:
        _load(panels[1, 1], tables["load_latency"])
    else:
        panels[1, 1].set_visible(False)
    return drawn


def _distribution(axes: Axes, traffic: Traffic) -> None:
    """Draw the cumulative latency distribution of each population in the first phase."""
    if find_untimed_paths(traffic.plan):
        _finish(axes, "Latency is unknown: set service times in the Model")
        return
    populations = [population.name for population in traffic.plan.model.populations]
    first = traffic.slots.phase == traffic.slots.phase[0]
    shape = (len(populations), len(first), -1)
    counts = traffic.tally.histograms.sum(axis=0, dtype=np.int64).reshape(shape)[:, first].sum(axis=1)
    for number, name in enumerate(populations):
        total = counts[number].sum()
        if total:
            seen = np.flatnonzero(counts[number])
            part = slice(max(seen[0] - 1, 0), seen[-1] + 1)
            share = np.cumsum(counts[number])[part] / total
            axes.step(1000 * edges_s()[1:][part], 100 * share, where="post", color=_hue(number), label=name)
    axes.set(xlabel="latency (ms)", ylabel="responses (%)", ylim=(0, 101))
    _finish(axes, f"Latency by users, {PHASES[traffic.slots.phase[0]]} a failure")


def _over_time(axes: Axes, table: Table) -> None:
    """Draw p50 and p99 of each population, shading intervals in which most requests fail."""
    frame = [interval for interval in table.rows() if interval["population"] != ALL]
    names = list(dict.fromkeys(interval["population"] for interval in frame))
    for number, name in enumerate(names):
        intervals = [interval for interval in frame if interval["population"] == name]
        hours = [(interval["from_s"] + interval["to_s"]) / 7200 for interval in intervals]
        axes.plot(hours, [_ms(interval["p99_s"]) for interval in intervals], color=_hue(number), label=f"{name} p99")
        axes.plot(
            hours,
            [_ms(interval["p50_s"]) for interval in intervals],
            color=_hue(number),
            linestyle=":",
            label=f"{name} p50",
        )
    _retries(
        axes, [interval for interval in table.rows() if interval["population"] == (ALL if len(names) > 1 else names[0])]
    )
    for interval in (interval for interval in table.rows() if interval["population"] in (ALL, frame[0]["population"])):
        if interval["population"] == ALL and (interval["answered_percent"] or 0.0) < 50:
            axes.axvspan(interval["from_s"] / 3600, interval["to_s"] / 3600, color=LIGHT["line"], linewidth=0)
    axes.set(xlabel="hours", ylabel="ms")
    _finish(axes, "Latency over time (grey: most requests fail)")


def _retries(axes: Axes, whole: list[dict[str, object]]) -> None:
    """Shade the request rate including retries, if users retry. *whole* has one row per time interval."""
    if any(interval["attempts_rate"] is None for interval in whole):
        return
    rows = [
        {name: float(str(interval[name])) for name in ("from_s", "to_s", "rate", "attempts_rate")} for interval in whole
    ]
    if all(interval["attempts_rate"] <= 1.01 * interval["rate"] for interval in rows):
        return
    other = axes.twinx()
    hours = [(interval["from_s"] + interval["to_s"]) / 7200 for interval in rows]
    other.fill_between(
        hours, [interval["attempts_rate"] for interval in rows], color=LIGHT["faint"], alpha=0.2, linewidth=0
    )
    other.set_ylabel("requests/s with retries (shaded)", fontsize="small")
    other.set_ylim(bottom=0)


def _ms(seconds: float | None) -> float:
    return np.nan if seconds is None else 1000 * seconds


def _waterfall(axes: Axes, table: Table) -> None:
    """Draw the mean time of each step as stacked bars, one per path."""
    phases = list(dict.fromkeys(table.columns["phase"]))
    names = set(table.columns["population"])
    whole = {ALL} if ALL in names else names
    lines = [step for step in table.rows() if step["population"] in whole and step["phase"] == phases[0]]
    untimed = {step["path"] for step in lines if step["service_s"] is None}
    lines = [step for step in lines if step["path"] not in untimed]
    paths = [path for path in dict.fromkeys(step["path"] for step in lines) if _has_responses(lines, path)]
    for place, path in enumerate(paths):
        left = 0.0
        for step in (step for step in lines if step["path"] == path):
            for part, (_, colour) in PARTS.items():
                axes.barh(place, 1000 * step[part], left=left, color=LIGHT[colour], height=0.6)
                left += 1000 * step[part]
            axes.plot([left, left], [place - 0.4, place + 0.4], color=LIGHT["ink"], linewidth=0.8)
    axes.set_yticks(range(len(paths)), paths)
    axes.invert_yaxis()
    for label, colour in PARTS.values():
        axes.barh(0, 0, color=LIGHT[colour], label=label)
    axes.set(xlabel="ms", xlim=(0, 1.02 * axes.dataLim.x1 or 1.0))
    _finish(axes, "Latency by step (a tick ends each step; the last is the response)")


def _has_responses(lines: list[dict[str, object]], path: str) -> bool:
    return any(phase["path"] == path and phase["step"] == "answer" for phase in lines)


def _load(axes: Axes, table: Table) -> None:
    """Plot p50, mean and p99 latency against the request rate."""
    plot_load_latency(axes, table, {"p50_s": "p50", "mean_s": "mean", "p99_s": "p99"})
    _finish(axes, "Latency under load, up to 95% of saturation")


def plot_load_latency(axes: Axes, table: Table, labels: Mapping[str, str], linestyle: str = "-") -> None:
    """Plot the columns of the table ``load_latency`` that have *labels* against the request rate."""
    for number, (name, label) in enumerate(labels.items()):
        latency_ms = [_ms(value) for value in table.columns[name]]
        axes.plot(table.columns["rate"], latency_ms, color=_hue(number), marker="o", linestyle=linestyle, label=label)
    axes.set(xlabel="requests per second", ylabel="ms")


def _hue(number: int) -> str:
    return LIGHT[HUES[number % len(HUES)]]


def _finish(axes: Axes, title: str) -> None:
    """Add *title* and a legend to *axes*, and apply the common style."""
    axes.set_title(title, fontsize="medium", loc="left")
    if axes.get_legend_handles_labels()[0]:
        axes.legend(frameon=False, fontsize="small")
    for side in ("top", "right"):
        axes.spines[side].set_visible(False)
