"""The tables of ``gxsim sweep`` and ``gxsim diff --runs``."""

import math
from collections.abc import Mapping
from typing import Annotated

from gxsim.model.base.table import Repeated, Row, TableSchema

SWEEP, NUMBER = ("gxsim sweep",), "_number"
_Point = Annotated[int, "Number of the point; 0 is the baseline, the unchanged input", "Point"]
_Seed = Annotated[int, "Seed of the run", "Seed"]
_Measure = Annotated[str, "What is measured", "Measure"]
_Unit = Annotated[str, "duration (seconds), percent, count, or holds: 1 where a comparison holds, else 0"]
_Remark = Annotated[str, "Why the value is unknown or may be optimistic"]


class AxesRow(Row, frozen=True):
    """The columns that identify a point."""

    point: _Point
    axes: Annotated[Mapping[str, str | None], Repeated("AXIS"), "Value of each axis, as written in the Study"]
    numbers: Annotated[
        Mapping[str, float | None],
        Repeated(f"AXIS{NUMBER}"),
        "Value in seconds, cores or bytes, for an axis with units",
    ]


class PointRow(AxesRow, frozen=True):
    """Each measure at each point of a study, over its runs."""

    measure: _Measure
    unit: _Unit
    mean: Annotated[float | None, "Mean of the runs that have a value"]
    low: Annotated[float | None, "Lower end of the 95% confidence interval; empty for a single run"]
    high: Annotated[float | None, "Upper end of that interval"]
    least: Annotated[float | None, "Minimum over the runs"]
    most: Annotated[float | None, "Maximum over the runs"]
    runs: Annotated[int, "Runs that have a value", "Runs"]
    rank: Annotated[int | None, "1 for the best point; empty where a run has no value of the first measure", "Rank"]
    like_best: Annotated[bool | None, "Whether the first measure is statistically tied with the best point"]
    precise: Annotated[bool | None, "Whether the first measure reached the target precision; empty if none is set"]
    remark: _Remark

    @property
    def mean_or_nan(self) -> float:
        return math.nan if self.mean is None else self.mean


class StudyRunRow(AxesRow, frozen=True):
    """Each measure in each run of a study."""

    seed: _Seed
    measure: _Measure
    unit: _Unit
    value: Annotated[float | None, "Its value"]
    remark: _Remark


class FailedRunRow(AxesRow, frozen=True):
    """Runs of a study that failed."""

    seed: _Seed
    error: Annotated[str, "Why the run failed", "Error"]
    command: Annotated[str, "Command that repeats the run", "Command"]


POINTS = TableSchema.of(PointRow, "points", given_by=SWEEP)
RUNS = TableSchema.of(StudyRunRow, "runs", given_by=SWEEP)
FAILED_RUNS = TableSchema.of(FailedRunRow, "failed_runs", given_by=SWEEP)


class PointNoteRow(Row, frozen=True):
    """Assumptions and problems of each point that the baseline does not have."""

    point: _Point
    note: Annotated[str, "The assumption or problem", "Note"]
    assumed: Annotated[bool, "Whether it only says which value gxsim assumes", "Assumed"]


POINT_NOTES = TableSchema.of(PointNoteRow, "point_notes", given_by=SWEEP)


class SensitivityRow(Row, frozen=True):
    """Effect of each axis on each measure, largest first."""

    measure: _Measure
    unit: _Unit
    axis: Annotated[str, "Name of the axis", "Axis"]
    field: Annotated[str, "Fields that the axis sets"]
    effect: Annotated[
        float | None,
        "Mean change of the measure while only this axis changes: from its best to its worst value (grid), by "
        "one step (morris), between two values drawn at random (sobol); infinite if the measure becomes infinite",
        "Effect",
    ]
    effect_error: Annotated[float | None, "Half-width of the 95% interval over the Morris trajectories"]
    alone_percent: Annotated[
        float | None, "Share of variance that the axis explains alone (first-order index)", "First order"
    ]
    total_percent: Annotated[float | None, "Share including interactions (total Sobol' index)", "Total"]
    total_error_percent: Annotated[float | None, "Half-width of the 95% interval over the Sobol' samples"]
    by_chance: Annotated[
        float | None, "Mean half-width of the 95% intervals over the seeds; a smaller effect may be noise"
    ]


SENSITIVITY = TableSchema.of(SensitivityRow, "sensitivity", given_by=SWEEP)


class PairedDifferenceRow(Row, frozen=True):
    """Metrics of two scenarios that were simulated with the same seeds."""

    kind: Annotated[str, "Kind of the object, as in the table ranges; Total, or Expectation"]
    object: Annotated[str, "Name of the object; the text of a total or an expectation", "Object"]
    measure: _Measure
    unit: _Unit
    old: Annotated[float | None, "Mean of the first scenario", "Old"]
    new: Annotated[float | None, "Mean of the second scenario", "New"]
    difference: Annotated[float | None, "Mean of new minus old, paired by seed", "Difference"]
    low: Annotated[float | None, "Lower end of the 95% confidence interval"]
    high: Annotated[float | None, "Upper end of that interval"]
    pairs: Annotated[int, "Seeds for which both have a value; without any, old and new are of all runs", "Pairs"]
    variance_ratio: Annotated[float | None, "Variance of the difference, relative to that of independent seeds"]
    verdict: Annotated[str, "worse, better, same (in every pair), undecided (0 is in the interval), unknown", "New is"]
    remark: _Remark


DIFFERENCES = TableSchema.of(PairedDifferenceRow, "differences", given_by=("gxsim diff --runs",))
RESERVED_COLUMNS = {column.name for schema in (POINTS, RUNS, FAILED_RUNS) for column in schema.columns}


def with_axes[R: AxesRow](schema: TableSchema[R], names: list[str], with_units: list[str]) -> TableSchema[R]:
    """Return *schema* with a column for each axis in *names*, and a numeric one for each in *with_units*."""
    return schema.for_each(f"AXIS{NUMBER}", [name + NUMBER for name in with_units]).for_each("AXIS", names)
