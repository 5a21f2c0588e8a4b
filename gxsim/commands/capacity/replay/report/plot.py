"""Draw a replay as panels over one time axis: CPU, replicas, nodes, Pending pods and cost."""

from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gxsim.analysis.failures.outage.effects import Overloaded
from gxsim.analysis.questions.scenario.replay import Replay
from gxsim.report.charts.canvas import Canvas, get_colour, use_dates
from gxsim.simulation.results.replay import HISTORY, REPLICAS, USAGE_GAPS

CPU_LINES, PANEL_LINES = 11, 6  # heights in lines of text


class _Series(NamedTuple):
    label: str
    values: ArrayLike
    colour: str = "answering"
    dashes: str = "-"


def draw_replay(result: Replay, canvas: Canvas) -> None:
    """Draw the history of *result*. Bands on the first panel mark overloads and gaps in the usage."""
    history, panels = HISTORY.read(result.tables), _drop_constant(_build_panels(result), canvas)

    def to_dates(times_s: Sequence[float]) -> NDArray[np.datetime64]:
        return np.datetime64(history[0].time) + np.array(times_s).astype("timedelta64[s]")

    axes = canvas.add_panels([CPU_LINES] + [PANEL_LINES] * (len(panels) - 1), sharex=True)
    for label, colour, periods_s in _find_bands(result):
        bands = [(start, end - start) for start, end in map(to_dates, sorted(periods_s))]
        if bands:
            full_height = axes[0].get_xaxis_transform()
            axes[0].broken_barh(bands, (0, 1), transform=full_height, color=get_colour(colour), alpha=0.3, label=label)
    dates = to_dates([sample.time_s for sample in history])
    for ax, (ylabel, series) in zip(axes, panels.items(), strict=False):
        for label, values, colour, dashes in series:
            ax.step(dates, values, dashes, where="post", color=get_colour(colour), label=label)
        ax.set_ylabel(ylabel)
        ax.axhline(0, visible=False)  # autoscaling then includes zero, and still follows what the user adds
        ax.locator_params(axis="y", integer=True, nbins=4)
        ax.grid(alpha=0.4)
        if ax.dataLim.y1 <= 0:
            ax.set_ylim(-0.05, 1, auto=True)
        if not canvas.is_single_panel:
            ax.legend(loc="upper left", bbox_to_anchor=(1, 1), fontsize="small", frameon=False)
    use_dates(axes[-1])
    axes[-1].set(xlim=to_dates([0, result.case.scenario.horizon_s]), xlabel="UTC")


def _drop_constant(panels: dict[str, list[_Series]], canvas: Canvas) -> dict[str, list[_Series]]:
    """Keep the first of *panels* and those in which something changes. A note gives the values of the others."""
    kept, constants = dict[str, list[_Series]](), []
    for ylabel, series in panels.items():
        values = np.unique(np.concatenate([np.asarray(line.values, float) for line in series]))
        if kept and len(values) == 1:
            constants.append(f"{values[0]:,.4g} {series[0].label}")
        else:
            kept[ylabel] = series
    if constants:
        canvas.notes.append(f"Constant: {', '.join(constants)}.")
    return kept


def _find_bands(result: Replay) -> list[tuple[str, str, set[tuple[float, float]]]]:
    """Return the label, colour and periods of the overloads and of the gaps in the usage."""
    overloads = [impact.payload_as(Overloaded).overload for impact in result.impacts if impact.is_overload]
    gaps = USAGE_GAPS.read(result.tables)
    return [
        ("overload", "bad", {period for overload in overloads for period in overload.periods_s}),
        ("no samples", "down", {(gap.time_s, gap.time_s + gap.duration_s) for gap in gaps}),
    ]


def _build_panels(result: Replay) -> dict[str, list[_Series]]:
    history = HISTORY.read(result.tables)
    panels = {
        "CPU (cores)": [
            _Series("capacity", np.array([sample.allocatable_cpu_milli for sample in history], float) / 1000, "ink"),
            _Series("requests", np.array([sample.requests_cpu_milli for sample in history]) / 1000, "warn", "--"),
            _Series("usage", np.array([sample.load_cpu_milli for sample in history]) / 1000),
        ]
    }
    if len(result.tables["replicas"]):
        panels["Replicas"] = [_Series("replicas under HPAs", [sample.replicas for sample in history])]
        if recorded := _sum_recorded(result):
            panels["Replicas"].append(_Series("recorded", recorded, "ink", ":"))
    panels["Nodes"] = [_Series("nodes", [sample.nodes for sample in history])]
    panels["Pods"] = [_Series("Pending pods", [sample.pending for sample in history], "waiting")]
    if result.totals.cost is not None:
        costs = [sample.cost_per_hour or 0.0 for sample in history]
        panels["Cost"] = [_Series(f"{result.totals.currency or 'price'} an hour", costs)]
    return panels


def _sum_recorded(result: Replay) -> list[float]:
    """Return the recorded replicas of all workloads with an HPA, or nothing unless each has a record."""
    totals = defaultdict[float, float](float)
    for sample in REPLICAS.read(result.tables):
        if sample.recorded is None:
            return []
        totals[sample.time_s] += sample.recorded
    return [*totals.values()]
