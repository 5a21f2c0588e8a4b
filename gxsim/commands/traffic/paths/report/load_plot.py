"""Draw latency against load, for one cluster or to compare two."""

import itertools
import math
from collections.abc import Sequence
from typing import NamedTuple

lazy from matplotlib.axes import Axes

from gxsim.analysis.base.assumed_load import Assumption
from gxsim.analysis.questions.scenario.traffic_problems import format_rate
from gxsim.model.base.table import Table
from gxsim.model.spec.suite import ALL_PATHS, ANSWERED, Expectation
from gxsim.report.charts.canvas import Canvas, get_colour
from gxsim.report.common.assumed import mark_assumed
from gxsim.report.text.formatting import listed
from gxsim.report.text.printable import printable_line
from gxsim.traffic.results.saturation import SaturationRow
from gxsim.traffic.results.tables import LoadLatencyRow

PANEL_LINES = 14
# Latency explodes near saturation. The axis ends at these multiples of the latency at the marked load, or an objective.
MAX_LATENCY_RATIO, MAX_OBJECTIVE_RATIO = 8, 3
PERCENTILE_COLOURS = {"p99": "warn", "p50": "answering"}


class LoadCurve(NamedTuple):
    """The table ``load_latency`` of the cluster that ``label`` describes. Rates are requests per second."""

    label: str
    table: Table[LoadLatencyRow]
    offered_rate: float
    saturation_rate: float

    def list_points(self, percentile: str) -> list[tuple[float, float | None]]:
        """Return each rate with the latency in seconds at the *percentile*, p50 or p99."""
        return [(load.rate, load.p50_s if percentile == "p50" else load.p99_s) for load in self.table.records()]


def read_curve(table: Table[LoadLatencyRow], saturation: Table[SaturationRow], label: str) -> LoadCurve | None:
    """Return the curve in the *table* of a load sweep, or None if it has no latency."""
    loads = table.records()
    if not (any(load.answered for load in loads) and len(saturation)):
        return None
    saturation_rate = 100 * loads[-1].rate / loads[-1].saturation_percent
    return LoadCurve(printable_line(label), table, saturation.records()[0].offered_rate, saturation_rate)


def describe_curves(curves: Sequence[LoadCurve], rate: float, factor: float, assumption: Assumption | None) -> str:
    """Compare the *rate* of the load *factor* with the saturation rates."""
    limits = ", and at ".join(f"{format_rate(curve.saturation_rate)} {curve.label}" for curve in curves)
    arriving = mark_assumed(f"At {factor:g}x load, requests arrive at {format_rate(rate)}.", assumption)
    when = " once pods are replaced" if curves[1:] else ""
    return f"{arriving} The cluster saturates at {limits}{when}."


def is_on_curve(objective: Expectation) -> bool:
    """Return True if *objective* bounds what the first curve shows: the latency of all paths with all nodes up."""
    return objective.measure != ANSWERED and objective.argument == ALL_PATHS and not objective.failure


def draw_curves(curves: Sequence[LoadCurve], rate: float, objectives: Sequence[Expectation], canvas: Canvas) -> None:
    """Draw *curves* as the only panel of *canvas*, with the chosen *rate* and the latency *objectives*."""
    (ax,) = canvas.add_panels([PANEL_LINES])
    plot_curves(canvas, curves, rate, "chosen load", objectives, ax)


def plot_curves(
    canvas: Canvas,
    curves: Sequence[LoadCurve],
    rate: float,
    rate_name: str,
    objectives: Sequence[Expectation],
    ax: Axes,
) -> None:
    """Plot one or two *curves* on *ax*, the second dashed, and mark *rate* and the latency *objectives*."""
    for curve, dashes in zip(curves, ("-", "--"), strict=False):
        _plot_curve(ax, curve, dashes)
    ax.axvline(rate, color=get_colour("ink"), linestyle=":", label=f"{rate_name}, {format_rate(rate)}")
    for objective in filter(is_on_curve, objectives):
        label = printable_line(f"objective {objective.text}")
        ax.axhline(1000 * float(objective.value), color=get_colour("good"), linestyle="-.", label=label)
    if others := [objective.text for objective in objectives if not is_on_curve(objective)]:
        canvas.notes.append(f"Not drawn: {listed(others, 3)}.")
    ax.set(
        xlim=(0, None),
        ylim=(0, _find_top_ms(ax, curves, rate, objectives)),
        xlabel="requests per second",
        ylabel="latency (ms)",
    )
    ax.grid(axis="y", alpha=0.4)
    if len(curves) == 1 and not canvas.is_single_panel:  # the longer labels of a comparison go below the chart
        ax.legend(loc="upper left", bbox_to_anchor=(1, 1), fontsize="small", frameon=False)


def _find_top_ms(ax: Axes, curves: Sequence[LoadCurve], rate: float, objectives: Sequence[Expectation]) -> float:
    """Return the end of the latency axis: low enough to read the latency at *rate* against the *objectives*."""
    tops_s = [MAX_OBJECTIVE_RATIO * float(objective.value) for objective in filter(is_on_curve, objectives)]
    for curve, name in itertools.product(curves, PERCENTILE_COLOURS):
        if points := [(load, latency_s) for load, latency_s in curve.list_points(name) if latency_s is not None]:
            latency_s = next((latency_s for load, latency_s in points if load >= rate), points[-1][1])
            tops_s.append(MAX_LATENCY_RATIO * latency_s)
    return min(ax.get_ylim()[1], 1000 * max(tops_s, default=math.inf))


def _plot_curve(ax: Axes, curve: LoadCurve, dashes: str) -> None:
    """Plot the percentiles that *curve* has, and the rate at which it saturates."""
    for name, colour in PERCENTILE_COLOURS.items():
        rates, latencies_s = zip(*curve.list_points(name), strict=True)
        if all(latency_s is None for latency_s in latencies_s):
            continue
        latencies_ms = [math.nan if latency_s is None else 1000 * latency_s for latency_s in latencies_s]
        label = f"{name} {curve.label}".strip()
        ax.plot(rates, latencies_ms, dashes, marker=".", color=get_colour(colour), label=label)
    label = f"saturated at {format_rate(curve.saturation_rate)} {curve.label}".strip()
    ax.axvline(curve.saturation_rate, color=get_colour("bad"), linestyle=dashes, label=label)
