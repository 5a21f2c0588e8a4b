"""The Study document: the parameters to vary, the metrics to record and the required precision."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from gxsim.model.base.fields import spec

KIND = "Study"
DESIGNS = GRID, MORRIS, SOBOL = "grid", "morris", "sobol"
MAX_RUNS = 100_000  # per study


@dataclass(frozen=True, slots=True, kw_only=True)
class Axis:
    """A parameter to vary, over a list of `values` or over the range `from` to `to`."""

    name: str = spec("", doc="Name in tables. Defaults to the last part of the field")
    field: str | tuple[str, ...] = spec(
        doc="Field to vary, as OBJECT:PATH or `nodeShape`. For example `shop/deploy/cart:spec.replicas`, "
        "`model:kubelet.start` or `scenario:horizon`. Several fields get the same value"
    )
    values: tuple[Any, ...] = spec((), doc="Values, written as in the field's own file. null removes the field")
    first: int | float | str | None = spec(
        None, name="from", doc="First value of a range: a number, duration or quantity"
    )
    last: int | float | str | None = spec(
        None, name="to", doc="Last value of the range. Integer bounds give integer values"
    )
    steps: int | None = spec(
        None,
        doc="Number of values in the range. A grid defaults to 5, or to every integer if there are at most 10",
        ge=2,
        le=MAX_RUNS,
    )
    scale: str = spec(
        "linear",
        doc="Spacing of the values: equal differences (linear) or equal ratios (log)",
        choices=("linear", "log"),
    )

    def __post_init__(self) -> None:
        if not self.field:
            raise ValueError("field: expected a field such as deploy/web:spec.replicas")
        if self.values and (self.first, self.last, self.steps, self.scale) != (None, None, None, "linear"):
            raise ValueError("values: set either values or a range (from, to, steps, scale), not both")
        if not self.values and None in (self.first, self.last):
            raise ValueError("expected values: [1, 2, 3], or a range with from and to")


@dataclass(frozen=True, slots=True, kw_only=True)
class Study:
    """A parameter study for `gxsim sweep`. Paths are relative to the study file."""

    question: str = spec("", doc="Question that the study answers, in one sentence. Used as the page heading")
    input: str | tuple[str, ...] = spec((), doc="Scenario and cluster, as accepted by `-f`. Add more with `-f`")
    set: Mapping[str, Any] = spec(doc="Fixed values for all points, keyed by field as in an axis", factory=dict)
    axes: tuple[Axis, ...] = spec(doc="Parameters to vary")
    measures: tuple[str, ...] = spec(
        (),
        doc="Metrics to record: `downtime(shop/*)`, `yearly_downtime(product)`, an expectation metric such as "
        "`p99(all)`, or a comparison. The first ranks the points and the others break ties. Defaults to the "
        "main metrics and the scenario's expectations",
    )
    goal: str | None = spec(
        None,
        doc="Best direction for the first metric. Defaults to the metric's natural direction",
        choices=("lowest", "highest"),
    )
    design: str = spec(
        GRID, doc="Experimental design: all combinations, or a sample for sensitivity analysis", choices=DESIGNS
    )
    samples: int | None = spec(
        None,
        doc="Number of trajectories for morris (default 10), or base samples for sobol (a power of two, default 64)",
        ge=2,
    )
    runs: int = spec(
        5, doc="Runs per point, with the same seeds for every point. At least 10 if precision is set", ge=1
    )
    precision: str | float | None = spec(
        None,
        doc="Target half-width of the first metric's 95% confidence interval, such as `5%` of the mean or `10s`. "
        "The runs of a point double until it is reached",
    )
    max_runs: int | None = spec(
        None, doc="Maximum runs per point when precision is set. Defaults to 320", ge=2, le=MAX_RUNS
    )

    def __post_init__(self) -> None:
        if not self.axes:
            raise ValueError("axes: must not be empty; to repeat a single scenario, use gxsim run --runs 24")
        if self.samples and self.design == GRID:
            raise ValueError("samples: not valid for a grid; set design: sobol or design: morris")
        if self.samples and self.design == SOBOL and self.samples.bit_count() > 1:
            raise ValueError(f"samples: expected a power of two such as {1 << self.samples.bit_length()}")
        if self.max_runs and self.precision is None:
            raise ValueError("maxRuns: requires precision; set precision, or use runs instead")
