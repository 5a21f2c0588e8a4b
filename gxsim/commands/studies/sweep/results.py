"""Turn the outcomes of a study into its result tables."""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from statistics import fmean
from typing import Any

import numpy as np

from gxsim.analysis.base.assumed_load import Assumption
from gxsim.analysis.base.fix_table import FixRow, tabulate_fixes
from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.commands.studies.sweep.axes import format_axis_value
from gxsim.commands.studies.sweep.designs import compared_points, compute_sensitivities
from gxsim.commands.studies.sweep.exposure import describe_rare_fault, placement_notes
from gxsim.commands.studies.sweep.intervals import estimate_mean, paired_difference, t_interval
from gxsim.commands.studies.sweep.metrics import HOLDS, DowntimeBasis, MetricValue
from gxsim.commands.studies.sweep.plan import StudyPlan
from gxsim.commands.studies.sweep.rounds import fault_exposures, metric_values, needs_more_runs
from gxsim.commands.studies.sweep.tables import (
    FAILED_RUNS,
    NUMBER,
    POINT_NOTES,
    POINTS,
    RUNS,
    SENSITIVITY,
    AxesRow,
    FailedRunRow,
    PointNoteRow,
    PointRow,
    SensitivityRow,
    StudyRunRow,
    with_axes,
)
from gxsim.commands.studies.sweep.worker import RunOutcome
from gxsim.model.base.table import Table, TableSchema
from gxsim.model.spec.expectation import REQUIRED_DATA_PLANE
from gxsim.util.units import listed

AxisCells = tuple[int, dict[str, Any], dict[str, float | None]]  # the fields of an AxesRow
Outcomes = Sequence[Sequence[RunOutcome]]  # indexed by point, then by run
# A missing object is not a typo here: that would have ended the study.
ABSENT = "the measured object has no pods or is absent at this point"


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class Sweep(CommandResult):
    """The result of ``gxsim.sweep``.

    The attribute ``played`` counts all runs, of which ``resumed`` were taken from the store. ``bases`` holds the
    assumptions behind the yearly downtime of each point that gave a result.
    """

    plan: StudyPlan
    points: Table[PointRow]
    sensitivity: Table[SensitivityRow]
    runs: Table[StudyRunRow]
    failed_runs: Table[FailedRunRow]
    point_notes: Table[PointNoteRow]
    fixes: Table[FixRow] = field(default_factory=lambda: tabulate_fixes(()))
    beginning: InputSummary
    bases: Mapping[int, DowntimeBasis]
    played: int
    resumed: int

    def of_measure(self, index: int = 0) -> list[PointRow]:
        """Return the rows of ``points`` for the metric *index*, ordered by point number."""
        return self.points.records()[index :: len(self.plan.measures)]

    @property
    def ranked_points(self) -> list[PointRow]:
        """The ranked rows of the first metric, best first."""
        return sorted((row for row in self.of_measure() if row.rank), key=lambda row: row.rank or 0)

    @property
    def ranking(self) -> list[dict[str, Any]]:
        """The ranked rows of the first metric, best first, with their cells by column name."""
        return list(self.points.schema.build(self.ranked_points).rows())

    def influences(self, index: int = 0) -> list[SensitivityRow]:
        """Return the rows of ``sensitivity`` for the metric *index*."""
        return [row for row in self.sensitivity.records() if row.measure == self.plan.measures[index].text]

    @property
    def significant_influences(self) -> list[SensitivityRow]:
        """The axes whose effect on the first metric exceeds the random variation between runs, largest first."""
        return [influence for influence in self.influences() if influence.effect and not is_noise(influence)]

    @property
    def expectations(self) -> dict[int, list[bool]]:
        """Whether all runs meet each expectation, by its index in ``plan.measures`` and then by point number.

        The first measure is left out, even if it is an expectation.
        """
        indexes = (index for index, measure in enumerate(self.plan.measures) if index and measure.unit == HOLDS)
        return {index: [point.least == 1 for point in self.of_measure(index)] for index in indexes}

    def list_unmet(self, points: Sequence[int]) -> list[str]:
        """List the ``expectations`` that fail in some run at any of the point numbers *points*."""
        return [
            self.plan.measures[index].text
            for index, is_met in self.expectations.items()
            if not all(is_met[point] for point in points)
        ]

    @property
    def has_study(self) -> bool:
        """True if a Study defines the axes, and False if the sweep varies gxsim's assumed values."""
        return self.plan.not_varied is None

    @property
    def assumption(self) -> Assumption | None:
        """The assumed rate of requests or writes on which the first metric rests, if any."""
        expectation, assumed = self.plan.measures[0].expectation, self.beginning.assumed
        data_plane = REQUIRED_DATA_PLANE.get(expectation.measure)
        if data_plane == "ledger":
            return assumed.writes.get(expectation.argument)
        return assumed.requests if data_plane == "traffic" else None

    @property
    def harm(self) -> Verdict | None:
        """The verdict on the expectations at the best point of a Study, or under every set of assumed values.

        UNKNOWN if a run failed or no point is ranked. None for a study that only compares values.
        """
        ranking = self.ranked_points
        if not ranking or len(self.failed_runs):
            return Verdict.UNKNOWN
        expectations = [index for index, measure in enumerate(self.plan.measures) if measure.unit == HOLDS]
        if not expectations:
            return None
        judged = {ranking[0].point} if self.has_study else {0, *(point.point for point in ranking)}
        points = (point for index in expectations for point in self.of_measure(index) if point.point in judged)
        return derive_verdict(is_at_risk=any(point.least != 1 for point in points))


def is_noise(influence: SensitivityRow) -> bool:
    """Return True if an axis has an effect that is no larger than the random variation between runs."""
    return 0 < (influence.effect or 0) <= (influence.by_chance or 0)


def build_result(plan: StudyPlan, outcomes: Outcomes, resumed: int) -> Sweep:
    """Build the result of a study from the *outcomes* of all its runs.

    *outcomes* has one list of runs per point. *resumed* counts the runs reused from an earlier invocation.
    """
    axes = [_axis_cells(plan, point) for point in plan.points]
    restored = {workload for runs in outcomes for outcome in runs for workload in outcome.basis.restored}
    outcomes = [[_mask_incomparable(plan, outcome, restored) for outcome in runs] for runs in outcomes]

    def table[R: AxesRow](schema: TableSchema[R], rows: Iterable[R]) -> Table[R]:
        names = [axis.name for axis in plan.dimensions], [axis.name for axis in plan.dimensions if axis.has_units]
        return with_axes(schema, *names).build(rows)

    notes = dict.fromkeys((point, note) for point, runs in enumerate(outcomes) for note in _notes(runs, outcomes[0]))
    assumptions = {note for runs in outcomes for outcome in runs for note in outcome.assumptions}
    failed = (
        FailedRunRow(*axes[point], plan.seed(run), outcome.error, plan.replay(point, run))
        for point, runs in enumerate(outcomes)
        for run, outcome in enumerate(runs)
        if outcome.error
    )
    gaps = (gap for runs in outcomes for outcome in runs for gap in outcome.list_gaps())
    return Sweep(
        plan=plan,
        points=table(POINTS, _point_rows(plan, outcomes, axes)),
        sensitivity=SENSITIVITY.build(_sensitivity_rows(plan, outcomes)),
        runs=table(RUNS, _run_rows(plan, outcomes, axes)),
        failed_runs=table(FAILED_RUNS, failed),
        point_notes=POINT_NOTES.build(
            PointNoteRow(point=point, note=note, assumed=note in assumptions)
            for point, note in notes
            if not point or (0, note) not in notes
        ),
        beginning=plan.given.beginning.with_gaps_of_runs(gaps),
        bases={point: outcome.basis for point, runs in enumerate(outcomes) for outcome in runs if not outcome.error},
        played=sum(map(len, outcomes)),
        resumed=resumed,
    )


def _mask_incomparable(plan: StudyPlan, outcome: RunOutcome, restored: set[str]) -> RunOutcome:
    """Mark the yearly metrics of *outcome* unknown if it omits a restore time that other points count.

    *restored* names the workloads that some point restores. A point that loses their data would otherwise look better.
    """
    if not (names := sorted(restored.intersection(outcome.basis.unrestored))):
        return outcome
    unknown = MetricValue(None, f"a disk failure erases {listed(names, 2)}, and only other points count the restore")
    pairs = zip(plan.measures, outcome.observations, strict=True)
    return outcome._replace(
        observations=[unknown if measure.is_yearly else observation for measure, observation in pairs]
    )


def _notes(runs: Sequence[RunOutcome], baseline: Sequence[RunOutcome]) -> Iterator[str]:
    """Yield the notes of the *runs* of one point, including how its placement differs from the *baseline*."""
    yield from (note for run in runs for note in run.notes)
    for note in placement_notes(fault_exposures(runs), fault_exposures(baseline)):
        yield f"{note}, unlike in the baseline"


def _axis_cells(plan: StudyPlan, point: int) -> AxisCells:
    """Return the table cells with the axis values of *point*. They are None for point 0."""
    values, numbers = {}, {}
    for axis, value in plan.values(point) or [(axis, None) for axis in plan.dimensions]:
        values[axis.name] = value if not point or (axis.notation and not axis.has_units) else format_axis_value(value)
        if axis.notation and axis.has_units:
            numbers[axis.name + NUMBER] = float(axis.notation.read(value)) if point else None
    return point, values, numbers


def _run_rows(plan: StudyPlan, outcomes: Outcomes, axes: Sequence[AxisCells]) -> Iterator[StudyRunRow]:
    """Yield the rows of the ``runs`` table, one per run and metric."""
    for point, runs in enumerate(outcomes):
        for run, outcome in enumerate(runs):
            for measure, (value, remark, _) in zip(plan.measures, outcome.observations, strict=False):
                yield StudyRunRow(*axes[point], plan.seed(run), measure.text, measure.unit, value, remark)


def _point_rows(plan: StudyPlan, outcomes: Outcomes, axes: Sequence[AxisCells]) -> Iterator[PointRow]:
    """Yield the rows of the ``points`` table, one per point and metric."""
    ranks = _ranks(plan, outcomes)
    best = metric_values(outcomes[next(iter(ranks))], 0) if ranks else []
    for point, runs in enumerate(outcomes):
        first = metric_values(runs, 0)
        gap, low, high = paired_difference(best, first)
        is_like_best = all(map(math.isfinite, first)) and (
            gap == 0 if low is None or high is None else low <= 0 <= high
        )
        precise = (t_interval(first).low is not None and not needs_more_runs(plan, runs)) if plan.precision else None
        rarity = describe_rare_fault(fault_exposures(runs))
        for index, measure in enumerate(plan.measures):
            values = metric_values(runs, index)
            observations = [outcome.observations[index] for outcome in runs if not outcome.error]
            observations.sort(key=lambda observation: observation.value is not None)
            remarks = (
                *(outcome.error for outcome in runs),
                *(remark if exists else ABSENT for _, remark, exists in observations),
                rarity,
            )
            yield PointRow(
                *axes[point],
                measure.text,
                measure.unit,
                *estimate_mean(values, measure.unit),
                least=min(values, default=None),
                most=max(values, default=None),
                runs=len(values),
                rank=ranks.get(point),
                like_best=is_like_best if point in ranks else None,
                precise=precise,
                remark=next(filter(None, remarks), ""),
            )


def _mean(outcomes: Sequence[RunOutcome], measure: int) -> float:
    """Return the mean of the metric *measure*, or NaN if a run lacks a value, because that run may be a bad one."""
    values = metric_values(outcomes, measure)
    return fmean(values) if len(values) == len(outcomes) else math.nan


def _ranks(plan: StudyPlan, outcomes: Outcomes) -> dict[int, int]:
    """Map each point with a known first metric to its rank, best first. Later metrics, then point order, break ties."""

    def badness(point: int) -> list[float]:
        sort_key = []
        for index, measure in enumerate(plan.measures):
            mean = _mean(outcomes[point], index)
            if measure.is_higher_better:
                mean = -mean
            sort_key.append(math.inf if math.isnan(mean) else float(f"{mean:.10g}"))
        return sort_key

    ranked = sorted((point for point in plan.points[1:] if not math.isnan(_mean(outcomes[point], 0))), key=badness)
    return {point: rank for rank, point in enumerate(ranked, 1)}


def _sensitivity_rows(plan: StudyPlan, outcomes: Outcomes) -> Iterator[SensitivityRow]:
    """Yield the rows of the ``sensitivity`` table: for each metric, the axes by decreasing effect."""
    for index, measure in enumerate(plan.measures):
        means = np.array([_mean(runs, index) for runs in outcomes[1:]])
        values = [metric_values(runs, index) for runs in outcomes[1:]]
        by_axis = enumerate(compute_sensitivities(plan.design, means) or ())
        for number, influence in sorted(by_axis, key=lambda pair: -(pair[1].effect or 0.0)):
            axis, pairs = plan.dimensions[number], compared_points(plan.design, means, number).T
            gaps = (paired_difference(values[first], values[second]) for first, second in pairs)
            halves = [(high - low) / 2 for _, low, high in gaps if low is not None and high is not None]
            yield SensitivityRow(
                measure=measure.text,
                unit=measure.unit,
                axis=axis.name,
                field=", ".join(field.text for field in axis.fields),
                **influence._asdict(),
                by_chance=fmean(halves) if halves else None,
            )
