"""Report of ``gxsim diff --runs``: two scenarios compared over the same seeds."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence

from gxsim.commands.studies.sweep.metrics import DURATION, HOLDS, METRIC_SPECS
from gxsim.commands.studies.sweep.paired import (
    BETTER,
    SAME,
    TOTAL,
    UNDECIDED,
    UNKNOWN,
    VERDICTS,
    WORSE,
    Paired,
    is_proportion,
)
from gxsim.commands.studies.sweep.report.measure_values import format_amount, format_difference, format_seeds
from gxsim.commands.studies.sweep.tables import DIFFERENCES, PairedDifferenceRow
from gxsim.model.base.notes import ABOUT_NODE_FAILURE, ABOUT_OUTAGES
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Foot
from gxsim.report.common.document import tables_document
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, headings, row
from gxsim.report.text.short_names import list_whole_names
from gxsim.simulation.results.ranges import EXPECTATION, MAY_FAIL_FOR, NO_ENDPOINT, UNAVAILABLE, WITHOUT
from gxsim.util.sentences import Sentence, gxsim_command
from gxsim.util.units import human_duration

METRIC_WIDTH = 50
TONES: Mapping[str, Tone] = {WORSE: "bad", BETTER: "good", UNKNOWN: "warn"}
FIND_CAUSE = Sentence("To find the cause, run the new scenario with ", gxsim_command("run"), ".")
METRIC_NAMES = {UNAVAILABLE: "downtime", WITHOUT: "pod downtime", MAY_FAIL_FOR: "possible downtime"}


def paired_answer(result: Paired) -> Answer:
    """Report whether the new scenario is significantly worse, and in which metrics."""
    metrics = result.differences.records()
    status, headline = _summarise(metrics)
    return Answer(
        verdict=result.verdict,
        status=status,
        headline=headline,
        table=_metrics_grid("Differences", _main_metrics(metrics)),
        foot=Foot(
            checked=[f"Compared {result.runs} pairs of runs ({format_seeds(result.seed, result.runs)})."],
            not_checked=list(_caveats(result, metrics)),
            more=[FIND_CAUSE] if result.is_worse else [],
        ),
        details=lambda: [_metrics_grid("All metrics", metrics), _totals_grid(metrics)],
        list_tables=lambda: [result.differences.name],
        document=lambda: tables_document("PairedResult", [result.differences], seed=result.seed, runs=result.runs),
        beginning=result.beginning,
        about=(*ABOUT_OUTAGES, ABOUT_NODE_FAILURE),
    )


def _is_overall(metric: PairedDifferenceRow) -> bool:
    """Return True if *metric* is a total or an expectation, rather than a metric of one object."""
    return metric.kind in (TOTAL, EXPECTATION)


def _summarise(metrics: Sequence[PairedDifferenceRow]) -> tuple[str, str]:
    """Return the status word and the headline."""
    overall, objects = defaultdict[str, list[PairedDifferenceRow]](list), defaultdict[str, list[str]](list)
    for metric in metrics:
        if _is_overall(metric):
            overall[metric.verdict].append(metric)
        elif metric.object not in objects[metric.verdict]:
            objects[metric.verdict].append(metric.object)
    if overall[WORSE]:
        return "WORSE", _describe_change(overall[WORSE][0])
    if objects[WORSE]:
        return "", f"No total is significantly worse, but these are: {list_whole_names(objects[WORSE], 40)}."
    if overall[UNKNOWN]:
        return "", f"Cannot compare {list_whole_names([total.object for total in overall[UNKNOWN]], 70)}."
    if overall[BETTER]:
        return "BETTER", _describe_change(overall[BETTER][0])
    if all(metric.verdict == SAME for metric in metrics):
        return "", "Both scenarios give the same results."
    return "", "No total differs significantly, and no metric is significantly worse."


def _describe_change(metric: PairedDifferenceRow) -> str:
    old, new = format_amount(metric.old, metric.unit), format_amount(metric.new, metric.unit)
    if metric.kind == EXPECTATION:
        return f"{metric.object} is now met in {new} of runs (was {old})."
    return f"{metric.object} {'rises' if (metric.difference or 0) > 0 else 'falls'} from {old} to {new}."


def _main_metrics(metrics: Sequence[PairedDifferenceRow]) -> list[PairedDifferenceRow]:
    """Keep the totals and the significant differences, without those that repeat an object's downtime."""
    significant = [metric for metric in metrics if not _is_overall(metric) and metric.verdict in (WORSE, BETTER)]
    with_downtime = {(metric.object, metric.verdict) for metric in significant if metric.measure == UNAVAILABLE}
    return [
        *filter(_is_overall, metrics),
        *(
            metric
            for metric in significant
            if metric.measure not in (NO_ENDPOINT, WITHOUT, MAY_FAIL_FOR)
            or (metric.object, metric.verdict) not in with_downtime
        ),
    ]


def _caveats(result: Paired, metrics: Sequence[PairedDifferenceRow]) -> Iterator[str]:
    for place in result.other_places:
        yield f"Placement differs: now {place}."
    for metric in metrics:
        if metric.kind == TOTAL and 0 < metric.pairs < result.runs:
            yield f"{metric.object} is known in only {metric.pairs} of {result.runs} pairs."
        if metric.kind == TOTAL and metric.remark:
            yield f"{metric.object}, {metric.remark}."
        if (metric.kind, metric.verdict) == (EXPECTATION, UNDECIDED) and (metric.difference or 0) < 0:
            yield f"{metric.object} is met less often; use more runs to rule out noise."
    yield from (f"On the {text}." for text in result.rare_faults)
    if names := [*result.unshared, *result.one_sided]:
        yield f"Not compared, as only one side has them: {list_whole_names(names, 55)}."
    if len(set(result.horizons_s)) > 1:
        yield f"The horizons differ; both sides ran for {human_duration(max(result.horizons_s))}."
    if result.down:
        yield f"Excluded, as already down on both sides: {list_whole_names(result.down, 55)}."


def _rank(metric: PairedDifferenceRow) -> tuple[int, bool, bool, float]:
    """Return a sort key: worst verdict first, then totals and expectations, non-durations, and larger differences."""
    size = 0 if _is_overall(metric) else abs(metric.difference or 0)
    return VERDICTS.index(metric.verdict), not _is_overall(metric), metric.unit == DURATION, -size


def _metrics_grid(title: str, metrics: Iterable[PairedDifferenceRow]) -> Grid:
    """Tabulate the old and new means of *metrics* and the 95% interval of the change, worst first.

    Objects with the same values for a metric share a row.
    """
    groups = defaultdict[tuple[str, ...], list[str]](list)
    for metric in sorted(metrics, key=_rank):
        unit = HOLDS if is_proportion(metric.measure, metric.unit) else metric.unit
        ends = (metric.difference,) if metric.low is None else (metric.low, metric.high)
        change = " to ".join(dict.fromkeys(format_difference(end, unit) for end in ends))
        name = "" if _is_overall(metric) else METRIC_NAMES.get(metric.measure, metric.measure.replace("_", " "))
        means = format_amount(metric.old, unit), format_amount(metric.new, unit)
        groups[metric.verdict, name, *means, change].append(metric.object)
    rows = []
    for (verdict, name, *values), objects in groups.items():
        suffix = f": {name}" if name else ""
        label = list_whole_names(objects, max(METRIC_WIDTH - len(suffix), 24)) + suffix
        rows.append(row(label, *values, Cell(verdict, TONES.get(verdict, ""))))
    columns = (
        Heading("Metric"),
        *headings(DIFFERENCES, "old", "new"),
        Heading("Change (95% interval)", numeric=True),
        *headings(DIFFERENCES, "verdict"),
    )
    legend = "At 95% confidence, about one in twenty unchanged metrics appears to differ."
    return Grid(name=DIFFERENCES.name, title=title, legend=legend, columns=columns, rows=tuple(rows))


def _totals_grid(metrics: Iterable[PairedDifferenceRow]) -> Grid:
    rows = tuple(row(metric.object, METRIC_SPECS[metric.measure][2]) for metric in metrics if metric.kind == TOTAL)
    return Grid(name="totals", title="Totals", columns=(Heading("Total"), Heading("Meaning")), rows=rows)
