"""The tables of ``gxsim sweep`` and ``gxsim diff --runs``."""

from dataclasses import replace

from gxsim.model.base.table import Column, TableSchema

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
POINT_NOTES = TableSchema(
    "point_notes",
    "Assumptions and problems of each point that the baseline does not have",
    (
        _POINT,
        Column("note", str, "The assumption or problem", "Note"),
        Column("assumed", bool, "Whether it only says which value gxsim assumes", "Assumed"),
    ),
    SWEEP,
)
SENSITIVITY = TableSchema(
    "sensitivity",
    "Effect of each axis on each measure, largest first",
    (
        *(_MEASURE, _UNIT),
        Column("axis", str, "Name of the axis", "Axis"),
        Column("field", str, "Fields that the axis sets"),
        Column(
            "effect",
            float,
            "Mean change of the measure while only this axis changes: from its best to its worst value (grid), by "
            "one step (morris), between two values drawn at random (sobol); infinite if the measure becomes infinite",
            "Effect",
        ),
        Column("effect_error", float, "Half-width of the 95% interval over the Morris trajectories"),
        Column(
            "alone_percent", float, "Share of variance that the axis explains alone (first-order index)", "First order"
        ),
        Column("total_percent", float, "Share including interactions (total Sobol' index)", "Total"),
        Column("total_error_percent", float, "Half-width of the 95% interval over the Sobol' samples"),
        Column(
            "by_chance",
            float,
            "Mean half-width of the 95% intervals over the seeds; a smaller effect may be noise",
        ),
    ),
    SWEEP,
)
DIFFERENCES = TableSchema(
    "differences",
    "Metrics of two scenarios that were simulated with the same seeds",
    (
        Column("kind", str, "Kind of the object, as in the table ranges; Total, or Expectation"),
        Column("object", str, "Name of the object; the text of a total or an expectation", "Object"),
        *(_MEASURE, _UNIT),
        Column("old", float, "Mean of the first scenario", "Old"),
        Column("new", float, "Mean of the second scenario", "New"),
        Column("difference", float, "Mean of new minus old, paired by seed", "Difference"),
        Column("low", float, "Lower end of the 95% confidence interval"),
        Column("high", float, "Upper end of that interval"),
        Column("pairs", int, "Seeds for which both have a value; without any, old and new are of all runs", "Pairs"),
        Column("variance_ratio", float, "Variance of the difference, relative to that of independent seeds"),
        Column(
            "verdict", str, "worse, better, same (in every pair), undecided (0 is in the interval), unknown", "New is"
        ),
        _REMARK,
    ),
    ("gxsim diff --runs",),
)
RESERVED_COLUMNS = {column.name for schema in (POINTS, RUNS, FAILED_RUNS) for column in schema.columns}


def with_axes(schema: TableSchema, names: list[str], with_units: list[str]) -> TableSchema:
    """Return *schema* with a column for each axis in *names*, and a numeric one for each in *with_units*."""
    expansions = {_AXIS: names, _AMOUNT: [name + NUMBER for name in with_units]}
    columns = (
        replace(column, name=name) for column in schema.columns for name in expansions.get(column, [column.name])
    )
    return replace(schema, columns=tuple(columns))
