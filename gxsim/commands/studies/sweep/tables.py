"""The tables of ``gxsim sweep`` and ``gxsim diff --runs``."""

from dataclasses import replace
from typing import Annotated

from gxsim.model.base.table import Column, Row, TableSchema

SWEEP, NUMBER = ("gxsim sweep",), "_number"
_POINT = Column("point", int, "Number of the point; 0 is the baseline, the unchanged input", "Point")
_AXIS = Column("AXIS", str, "Value of each axis, as written in the Study")
_AMOUNT = Column(f"AXIS{NUMBER}", float, "Value in seconds, cores or bytes, for an axis with units")
_SEED = Column("seed", int, "Seed of the run", "Seed")
_MEASURE = Column("measure", str, "What is measured", "Measure")
_UNIT = Column("unit", str, "duration (seconds), percent, count, or holds: 1 where a comparison holds, else 0")
_REMARK = Column("remark", str, "Why the value is unknown or may be optimistic")

POINTS = TableSchema(
    "points",
    "Each measure at each point of a study, over its runs",
    (
        *(_POINT, _AXIS, _AMOUNT, _MEASURE, _UNIT),
        Column("mean", float, "Mean of the runs that have a value"),
        Column("low", float, "Lower end of the 95% confidence interval; empty for a single run"),
        Column("high", float, "Upper end of that interval"),
        Column("least", float, "Minimum over the runs"),
        Column("most", float, "Maximum over the runs"),
        Column("runs", int, "Runs that have a value", "Runs"),
        Column("rank", int, "1 for the best point; empty where a run has no value of the first measure", "Rank"),
        Column("like_best", bool, "Whether the first measure is statistically tied with the best point"),
        Column("precise", bool, "Whether the first measure reached the target precision; empty if none is set"),
        _REMARK,
    ),
    SWEEP,
)
RUNS = TableSchema(
    "runs",
    "Each measure in each run of a study",
    (_POINT, _AXIS, _AMOUNT, _SEED, _MEASURE, _UNIT, Column("value", float, "Its value"), _REMARK),
    SWEEP,
)
FAILED_RUNS = TableSchema(
    "failed_runs",
    "Runs of a study that failed",
    (
        *(_POINT, _AXIS, _AMOUNT, _SEED),
        Column("error", str, "Why the run failed", "Error"),
        Column("command", str, "Command that repeats the run", "Command"),
    ),
    SWEEP,
)


class PointNoteRow(Row, frozen=True):
    """Assumptions and problems of each point that the baseline does not have."""

    point: Annotated[int, _POINT.meaning, _POINT.title]
    note: Annotated[str, "The assumption or problem", "Note"]
    assumed: Annotated[bool, "Whether it only says which value gxsim assumes", "Assumed"]


POINT_NOTES = TableSchema.of(PointNoteRow, "point_notes", given_by=SWEEP)


class SensitivityRow(Row, frozen=True):
    """Effect of each axis on each measure, largest first."""

    measure: Annotated[str, _MEASURE.meaning, _MEASURE.title]
    unit: Annotated[str, _UNIT.meaning]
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
    measure: Annotated[str, _MEASURE.meaning, _MEASURE.title]
    unit: Annotated[str, _UNIT.meaning]
    old: Annotated[float | None, "Mean of the first scenario", "Old"]
    new: Annotated[float | None, "Mean of the second scenario", "New"]
    difference: Annotated[float | None, "Mean of new minus old, paired by seed", "Difference"]
    low: Annotated[float | None, "Lower end of the 95% confidence interval"]
    high: Annotated[float | None, "Upper end of that interval"]
    pairs: Annotated[int, "Seeds for which both have a value; without any, old and new are of all runs", "Pairs"]
    variance_ratio: Annotated[float | None, "Variance of the difference, relative to that of independent seeds"]
    verdict: Annotated[str, "worse, better, same (in every pair), undecided (0 is in the interval), unknown", "New is"]
    remark: Annotated[str, _REMARK.meaning]


DIFFERENCES = TableSchema.of(PairedDifferenceRow, "differences", given_by=("gxsim diff --runs",))
RESERVED_COLUMNS = {column.name for schema in (POINTS, RUNS, FAILED_RUNS) for column in schema.columns}


def with_axes(schema: TableSchema, names: list[str], with_units: list[str]) -> TableSchema:
    """Return *schema* with a column for each axis in *names*, and a numeric one for each in *with_units*."""
    expansions = {_AXIS: names, _AMOUNT: [name + NUMBER for name in with_units]}
    columns = (
        replace(column, name=name) for column in schema.columns for name in expansions.get(column, [column.name])
    )
    return replace(schema, columns=tuple(columns))
