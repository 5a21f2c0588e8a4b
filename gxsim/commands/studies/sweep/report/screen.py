"""Report of ``gxsim sweep``: the best point of a Study, or the sensitivity of a run to its assumed values."""

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence

from gxsim.analysis.base.fix_table import list_finding_fixes
from gxsim.commands.failures.availability.report.screen import rates_caveats
from gxsim.commands.studies.sweep.axes import ResolvedAxis, format_axis_value
from gxsim.commands.studies.sweep.intervals import MIN_RUNS
from gxsim.commands.studies.sweep.metrics import HOLDS, YEARLY, down_at_start
from gxsim.commands.studies.sweep.plan import ASSUMED_FILE
from gxsim.commands.studies.sweep.report.measure_values import (
    OPTIMISTIC_MARK,
    format_interval,
    format_mean,
    format_measured,
    format_seeds,
    is_optimistic,
)
from gxsim.commands.studies.sweep.results import Sweep, is_noise
from gxsim.commands.studies.sweep.tables import (
    FAILED_RUNS,
    POINT_NOTES,
    POINTS,
    SENSITIVITY,
    PointRow,
    SensitivityRow,
)
from gxsim.model.base.notes import ABOUT_NODE_FAILURE, ABOUT_OUTAGES
from gxsim.model.spec.fault import has_random_faults
from gxsim.model.spec.study import GRID, MORRIS, SOBOL
from gxsim.report.common.answer import Answer
from gxsim.report.common.assumed import mark_assumed
from gxsim.report.common.block import Block, Foot, NextStep
from gxsim.report.common.document import tables_document
from gxsim.report.text.formatting import listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, drop_constant_columns, heading, headings, row
from gxsim.report.text.short_names import list_whole_names
from gxsim.util.grouping import group_by
from gxsim.util.sentences import Option, Sentence, parse_command
from gxsim.util.units import counted

MAX_ROWS = 1000  # of a table; CSV and JSON have all
HEADLINE_WIDTH = 88
WIDE = 110  # a terminal with space for optional columns
EFFECTS = {
    GRID: "between the best and the worst value of the axis",
    MORRIS: "over a step that spans most of the axis",
    SOBOL: "between two random values of the axis",
}


def sweep_answer(result: Sweep) -> Answer:
    """Report the best point (combination of parameter values), and the axis (parameter) with the largest effect."""
    plan = result.plan
    return Answer(
        verdict=result.verdict,
        status="INCOMPLETE" if len(result.failed_runs) else "",
        headline=mark_assumed(_headline(result), result.assumption),
        table=_points_grid(result) if result.has_study else _effects_grid(result, 0),
        blocks=list(_list_blocks(result)),
        foot=Foot(
            checked=list(_describe_effects(result)),
            assumed=list(_list_assumptions(result)),
            not_checked=list(_list_omissions(result)),
            next_step=_find_next_step(result),
        ),
        details=lambda: list(_details(result)),
        list_tables=lambda: result.tables,
        document=lambda: tables_document(
            "StudyResult", result.tables.values(), study=plan.document.value["spec"], seed=plan.seed(0)
        ),
        main_table=POINTS.name,
        beginning=result.beginning,
        about=(*ABOUT_OUTAGES, ABOUT_NODE_FAILURE),
    )


def _metrics(result: Sweep) -> list[int]:
    """Return the indexes in ``plan.measures`` of the first entry and of all others that are not pass/fail."""
    return [index for index, measure in enumerate(result.plan.measures) if not index or measure.unit != HOLDS]


def _headline(result: Sweep) -> str:
    ranking, baseline = result.ranked_points, result.of_measure()[0]
    measure = baseline.measure
    if not ranking:
        return f"No point has a value for {measure} in all of its runs."
    best, worst = ranking[0], ranking[-1]
    if not result.has_study:
        ends = sorted((best, worst), key=lambda point: point.mean_or_nan)
        spread = " to ".join(dict.fromkeys(format_measured(point, point.mean) for point in ends))
        return f"{measure} {_value(baseline)} as assumed, and {spread} under other assumptions."
    if len(ranking) > 1 and math.isclose(best.mean_or_nan, worst.mean_or_nan):
        return f"{measure} {_value(best)} at all {len(ranking)} points."
    outcome = f"{measure} {_value(best)} (baseline: {format_measured(baseline, baseline.mean)})."
    headline = f"Best: {result.plan.label(best.point)}; {outcome}"
    return headline if len(headline) <= HEADLINE_WIDTH else f"Best: point {best.point}; {outcome}"


def _value(point: PointRow) -> str:
    """Phrase the mean at *point* as "is VALUE", or as "is met in SHARE of runs" for a pass/fail measure."""
    mean = format_measured(point, point.mean)
    return f"is met in {mean} of runs" if point.unit == HOLDS else f"is {mean}"


def _list_blocks(result: Sweep) -> Iterator[Block]:
    """Yield blocks on failed runs, on unmet expectations, and on the assumed value that matters most."""
    if failed := result.failed_runs.records():
        points = list(dict.fromkeys(run.point for run in failed))
        title = f"{len(failed)} of {counted(result.played, 'run')} failed, at {_point_numbers(points)}"
        yield Block(title=title, why=failed[0].error, tone="bad")
    ranking, fixes = result.ranked_points, list_finding_fixes(result.fixes)
    if not ranking:
        return
    if result.has_study:
        if unmet := result.list_unmet([ranking[0].point]):
            why = f"Not met at the best point: {list_whole_names(unmet, 70)}."
            yield Block(title=f"Point {ranking[0].point}: misses an expectation", why=why, fixes=fixes)
        return
    unmet = result.list_unmet([0, *(point.point for point in ranking)])
    why = f"Not met under every assumption: {list_whole_names(unmet, 65)}." if unmet else ""
    if influences := result.significant_influences:
        effect = f"It changes {result.plan.measures[0].text} by {format_measured(influences[0], influences[0].effect)}."
        title = f"{influences[0].axis}: the assumed value with the largest effect"
        yield Block(title=title, why=f"{effect} {why}".strip(), fixes=fixes)
    elif unmet:
        yield Block(title="Expectations: not always met", why=why)


def _describe_effects(result: Sweep) -> Iterator[str]:
    if not (ranking := result.ranked_points):
        return
    if not result.has_study:  # the user has not chosen the measure
        measure = result.plan.measures[0]
        yield f"{measure.text} is the {measure.meaning}."
    if result.has_study or not result.significant_influences:  # otherwise a block names the axis
        yield _largest_effect(result)
    if result.has_study and (tied := sum(1 for point in ranking[1:] if point.like_best)):
        yield f"{tied} other {plural(tied, 'point is', 'points are')} statistically tied with the best."


def _point_numbers(points: Sequence[int]) -> str:
    return f"{plural(len(points), 'point', 'points')} {listed([str(point) for point in points])}"


def _largest_effect(result: Sweep) -> str:
    """Return a sentence that names the axis with the largest significant effect, or says why there is none."""
    influences = result.influences()
    if significant := result.significant_influences:
        return f"Largest effect: {significant[0].axis} ({format_measured(significant[0], significant[0].effect)})."
    if any(influence.effect for influence in influences):
        return "No axis has a significant effect. More runs may reveal one."
    if influences and all(influence.effect == 0 for influence in influences):
        return "No axis has any effect."
    return "Too few points have a finite value to rank the axes."


def _find_next_step(result: Sweep) -> NextStep | None:
    """Suggest rerunning the best point of a Study, or the worst set of assumed values, if the best mean is finite."""
    ranking = result.ranked_points
    if not ranking or not math.isfinite(ranking[0].mean_or_nan):
        return None
    point, purpose = (ranking[0], "best point") if result.has_study else (ranking[-1], "worst assumptions")
    return NextStep(f"Simulate the {purpose} alone", parse_command(result.plan.replay_arguments(point.point)))


def _list_assumptions(result: Sweep) -> Iterator[str]:
    yield from _rates_caveats(result)
    if not result.has_study:
        yield f"The ranges are gxsim's defaults; edit {ASSUMED_FILE} to set your own."


def _list_omissions(result: Sweep) -> Iterator[str]:
    plan, ranking = result.plan, result.ranked_points
    mark = f" ({OPTIMISTIC_MARK})" if result.has_study else ""
    if point := next(filter(is_optimistic, ranking), None):
        yield f"Point {point.point} may be worse{mark}: {point.remark}."
    failed = {run.point for run in result.failed_runs.records()}
    if unranked := [point for point in result.of_measure()[1:] if not point.rank and point.point not in failed]:
        yield f"Not ranked: {_point_numbers([point.point for point in unranked])} ({unranked[0].remark})."
    if ranking and result.has_study:
        notes = (note for note in result.point_notes.records() if note.point == ranking[0].point)
        yield from [f"At the best point, {note.note}." for note in notes if not note.assumed][:3]
    for axis, sampled in zip(plan.dimensions, zip(*plan.design.points, strict=True), strict=True):
        if not axis.is_range and (
            values := [format_axis_value(value) for value in axis.values if value not in sampled]
        ):
            yield f"Not sampled: {axis.name}={listed(values, 3)}; raise samples in the Study."
    yield from _sampling_caveats(result)


def _rates_caveats(result: Sweep) -> Iterator[str]:
    """Yield caveats on the failure rates behind the yearly metrics, and on what those metrics exclude.

    Without a yearly metric, warn if an axis varies ``failureRates``, which then has no effect.
    """
    plan = result.plan
    if plan.long_run is None:
        if any("failureRates" in field.words for axis in plan.dimensions for field in axis.fields):
            yield f"failureRates affect only the measure {YEARLY}(product), not these runs."
        return
    if result.ranked_points and len({basis.rates for basis in result.bases.values()}) > 1:
        yield f"Points use different rates; the best uses {result.bases[result.ranked_points[0].point].rates_text}."
    else:
        yield from rates_caveats(plan.long_run)
    if plan.long_run.product and plan.long_run.failing:
        yield f"Excluded, as down in the baseline: {list_whole_names(plan.long_run.failing, 60)}."


def _sampling_caveats(result: Sweep) -> Iterator[str]:
    """Yield a caveat if the requested precision was not reached, or there are too few runs per point."""
    plan = result.plan
    if plan.precision is not None:
        if imprecise := [point.point for point in result.of_measure() if point.runs and not point.precise]:
            yield f"The precision of ±{plan.precision.text} was not reached at {_point_numbers(imprecise)}."
    elif all(measure.is_yearly for measure in plan.measures):
        return
    elif has_random_faults(plan.given.case.scenario.faults) and plan.runs < MIN_RUNS:
        sample = f"Only {counted(plan.runs, 'run')} per point sample the random faults"
        yield Sentence(sample, "; use ", Option("--runs", "30"), ".")
    elif plan.runs == 1:
        yield Sentence("Timings vary between runs. Use ", Option("--runs", "5"), " for intervals.")


def _details(result: Sweep) -> Iterator[Grid]:
    yield _failed_runs_grid(result)
    yield from (_effects_grid(result, index) for index in _metrics(result) if index or result.has_study)
    yield _expectations_grid(result)
    yield _point_notes_grid(result)
    yield _setup_grid(result)


def _points_grid(result: Sweep) -> Grid:
    """Build the table of the sweep's parameter combinations, best first, with at most ``MAX_ROWS`` rows."""
    plan, expectations = result.plan, result.expectations.values()
    first, *others = map(result.of_measure, _metrics(result))
    points = [*result.ranked_points, *(point for point in first[1:] if not point.rank)][:MAX_ROWS]
    has_unequal_runs = bool(plan.precision or len(result.failed_runs))
    rows = []
    for point in points:
        number = point.point
        met = f"{sum(is_met[number] for is_met in expectations)} of {len(expectations)}"
        rows.append(
            row(
                str(number),
                *(format_axis_value(value) for _, value in plan.values(number)),
                Cell(format_mean(point), "good" if point.like_best else ""),
                format_interval(point) or "–",
                *(format_mean(measure[number]) for measure in others),
                met if expectations and point.runs else "–",
                str(point.runs) if has_unequal_runs else "–",
            )
        )
    columns = (
        heading(POINTS["point"]),
        *(Heading(axis.name, numeric=axis.notation is not None, keep_if_constant=True) for axis in plan.dimensions),
        Heading(plan.measures[0].text, numeric=True, keep_if_constant=True),
        Heading("95% interval", numeric=True, keep_if_constant=True),
        *(
            Heading(measure[0].measure, numeric=True, min_terminal_width=WIDE, keep_if_constant=True)
            for measure in others
        ),
        Heading("Expectations met", numeric=True, keep_if_constant=True),
        Heading("Runs", numeric=True, keep_if_constant=True),
    )
    return drop_constant_columns(Grid(name=POINTS.name, title="Points, best first", columns=columns, rows=tuple(rows)))


def _axis_values(axis: ResolvedAxis) -> str:
    """Format the values of *axis* as "FIRST to LAST" for a range or over four numbers, or else as a list."""
    texts = [format_axis_value(value) for value in axis.values]
    return (
        f"{texts[0]} to {texts[-1]}"
        if axis.is_range or (axis.notation and len(texts) > 4)
        else list_whole_names(texts, 40)
    )


def _effects_grid(result: Sweep, index: int) -> Grid:
    """Tabulate how strongly each axis affects the measure at *index*."""
    plan = result.plan
    axes = {axis.name: axis for axis in plan.dimensions}
    rows = []
    for influence in result.influences(index):
        effect = Cell(format_measured(influence, influence.effect))
        if influence.effect == 0:
            effect = Cell("none", "quiet")
        elif is_noise(influence):
            effect = Cell(f"{effect.text} (noise)", "quiet")
        elif round(influence.effect_error or 0, 9):
            effect = Cell(f"{effect.text} ± {format_measured(influence, influence.effect_error)}")
        rows.append(row(influence.axis, _axis_values(axes[influence.axis]), effect, *_variance_shares(influence)))
    is_partial = any(point.runs < plan.runs or math.isinf(point.mean_or_nan) for point in result.of_measure(index)[1:])
    grid = Grid(
        name=SENSITIVITY.name,
        title=f"Effects on {plan.measures[index].text}",
        legend=f"Mean change {EFFECTS[plan.design.name]}{', over finite values only' if is_partial else ''}.",
        columns=(
            heading(SENSITIVITY["axis"]),
            Heading("Values tried", keep_if_constant=True),
            Heading("Mean effect", numeric=True, keep_if_constant=True),
            Heading("Variance explained alone", numeric=True, keep_if_constant=True),
            Heading("With interactions", numeric=True, keep_if_constant=True),
        ),
        rows=tuple(rows),
    )
    return drop_constant_columns(grid)


def _variance_shares(influence: SensitivityRow) -> tuple[str, str]:
    """Format the share of the variance that an axis explains alone, and with its interactions."""
    if influence.total_percent is None:
        return "–", "–"
    error = f" ± {influence.total_error_percent:.0f}" if influence.total_error_percent else ""
    return f"{influence.alone_percent:.0f}%", f"{influence.total_percent:.0f}{error}%"


def _expectations_grid(result: Sweep) -> Grid:
    failed = {run.point for run in result.failed_runs.records()}
    rows = []
    for index, is_met in result.expectations.items():
        baseline = result.of_measure(index)[0]
        status = Cell("met", "good") if is_met[0] else Cell("not met", "bad")
        if baseline.mean is None:
            status = Cell("unknown", "warn")
        outcomes = [is_met[point] for point in result.plan.points[1:] if point not in failed]
        axis = next((influence.axis for influence in result.influences(index) if influence.effect), "–")
        rows.append(row(baseline.measure, status, f"{sum(outcomes)} of {len(outcomes)}", axis))
    columns = (Heading("Expectation"), Heading("Baseline"), Heading("Points met", numeric=True), Heading("Main axis"))
    legend = "An expectation is met at a point if every run meets it."
    return Grid(name=POINTS.name, title="Expectations", legend=legend, columns=columns, rows=tuple(rows))


def _failed_runs_grid(result: Sweep) -> Grid:
    groups = group_by(result.failed_runs.records(), lambda run: (run.point, run.error))
    rows = [
        row(
            f"{point}: {result.plan.label(point)}",
            listed([str(run.seed) for run in runs]),
            error,
            runs[0].command,
        )
        for (point, error), runs in groups.items()
    ]
    return Grid(
        name=FAILED_RUNS.name,
        title="Failed runs",
        columns=(Heading("Point"), Heading("Seeds"), *headings(FAILED_RUNS, "error", "command")),
        rows=tuple(rows[:MAX_ROWS]),
        records_below=2 * WIDE,
    )


def _point_notes_grid(result: Sweep) -> Grid:
    points = defaultdict[str, list[str]](list)
    for point in filter(is_optimistic, result.of_measure()):
        points[f"may be worse: {point.remark}"].append(str(point.point or "baseline"))
    for note in result.point_notes.records():
        points[note.note].append(str(note.point or "all"))
    rows = tuple(row(listed(numbers), note) for note, numbers in points.items())
    columns = (Heading("Points"), heading(POINT_NOTES["note"]))
    return Grid(name=POINT_NOTES.name, title="Notes on points", columns=columns, rows=rows[:MAX_ROWS])


def _setup_grid(result: Sweep) -> Grid:
    """Tabulate how the sweep was set up: its axes, measures, runs and seeds, and what was excluded or not varied."""
    plan = result.plan
    measures = [plan.measures[index] for index in _metrics(result)]
    sampling = f"{format_seeds(plan.seed(0), plan.runs)} at each point"
    if plan.precision is not None:
        sampling = f"from seed {plan.seed(0)}, until ±{plan.precision.text} or {plan.max_runs} runs per point"
    rows = [
        *(row("Axis", axis.name, ", ".join(field.text for field in axis.fields)) for axis in plan.dimensions),
        *(row("Measure", measure.text, measure.meaning) for measure in measures),
        row("Runs", str(result.played), sampling),
    ]
    if down := sorted(down_at_start(result.beginning)):
        rows.append(row("Excluded", listed(down), "down in the baseline, so patterns in downtime() skip them"))
    if plan.not_varied:
        rows.append(row("Not varied", listed(plan.not_varied), "assumed, but without a default range"))
    columns = (Heading("Item"), Heading("Name", keep_if_constant=True), Heading("Detail", keep_if_constant=True))
    return Grid(name="study", title="Study", columns=columns, rows=tuple(rows))
