"""Compare two Scenarios over the same seeds, for ``gxsim diff --runs``."""

import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from statistics import variance
from typing import Any, NamedTuple, Unpack

from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.base.runs.seeds import check_runs, start_extra_runs
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.fixes.edits.edits import Changes
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.inputs.case import Input, Scheduler, resolve_case
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.analysis.questions.scenario.expectations import ONGOING_AT_END, observe
from gxsim.analysis.questions.scenario.simulate import LazyRun
from gxsim.commands.studies.sweep.exposure import (
    FaultExposure,
    WorkloadsByNode,
    describe_rare_fault,
    measure_exposure,
    placement_notes,
    workloads_by_node,
)
from gxsim.commands.studies.sweep.intervals import paired_difference, paired_proportion_difference, t_interval
from gxsim.commands.studies.sweep.metrics import (
    HIGHER_IS_BETTER,
    HOLDS,
    MeasuredRun,
    StudyMetric,
    build_start,
    default_metrics,
    down_at_start,
    run_and_measure,
    summarize_start,
)
from gxsim.commands.studies.sweep.tables import DIFFERENCES, PairedDifferenceRow
from gxsim.errors import Argument, ScenarioError
from gxsim.fabric.run_metrics import channel_metrics
from gxsim.kube.state.rng_keys import get_draw_keys
from gxsim.loader.case import Case
from gxsim.loader.files.cache import shared_load_cache
from gxsim.loader.files.in_memory import accepts_in_memory
from gxsim.loader.files.size_limits import check_schedules
from gxsim.loader.load_options import LoadOptions
from gxsim.model.base.notes import LEFT_OUT, Gap
from gxsim.model.base.table import Table
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.results.events import event_flags
from gxsim.simulation.results.health import UPTIME, services_without_pods
from gxsim.simulation.results.ranges import (
    EXPECTATION,
    FLAGS,
    MAY_FAIL_FOR,
    NO_ENDPOINT,
    NOT_BACK,
    UNAVAILABLE,
    WITHOUT,
    WORKLOAD,
    ZERO_IF_ABSENT,
    MetricKey,
    RunMetrics,
    extract_metrics,
    flag_metric,
)
from gxsim.simulation.results.services import SERVICES
from gxsim.simulation.results.workloads import WORKLOADS
from gxsim.traffic.results.request_ranges import path_metrics
from gxsim.util.progress import SIMULATE, step

TOTAL = "Total"
VERDICTS = WORSE, BETTER, UNDECIDED, UNKNOWN, SAME = "worse", "better", "undecided", "unknown", "same"


@dataclass(frozen=True, slots=True, kw_only=True)
class Paired(CommandResult):
    """The result of ``gxsim.paired``: the ``differences`` of two Scenarios over ``runs`` seeds, starting at ``seed``.

    Totals exclude the Services that are ``down`` at the start of both sides, and the ``unshared`` ones that only one
    side has. Totals and expectations that are ``one_sided`` are not compared. ``other_places`` says where the faults of
    the new side hit other workloads. ``rare_faults`` names the faults that fired in too few runs.
    """

    differences: Table[PairedDifferenceRow]
    beginning: InputSummary
    seed: int
    runs: int
    horizons_s: tuple[float, float]
    down: tuple[str, ...]
    unshared: tuple[str, ...]
    one_sided: tuple[str, ...]
    other_places: tuple[str, ...]
    rare_faults: tuple[str, ...]

    @property
    def is_worse(self) -> bool:
        """Whether a total or an expectation of the new Scenario is significantly worse."""
        return any(row.kind in (TOTAL, EXPECTATION) and row.verdict == WORSE for row in self.differences.records())

    def fails_on(self, fail_on: str = "error") -> bool:
        """Return True if ``gxsim diff --runs`` exits with 1 under *fail_on*."""
        return self.is_worse and fail_on != "never"

    @property
    def harm(self) -> Verdict:
        """DEGRADED if ``is_worse``, WARNING if only single objects are, and UNKNOWN if a total cannot be compared."""
        if self.is_worse:
            return Verdict.DEGRADED
        if any(row.verdict == WORSE for row in self.differences.records()):
            return Verdict.WARNING
        totals = (row.verdict for row in self.differences.records() if row.kind in (TOTAL, EXPECTATION))
        return derive_verdict(is_uncertain=UNKNOWN in totals)


class _SideResult(NamedTuple):
    """One side of a pair: its *metrics*, *remarks* on them, and its objects as (kind, name)."""

    metrics: RunMetrics
    remarks: dict[MetricKey, str]
    objects: set[tuple[str, str]]
    exposure: FaultExposure
    gaps: tuple[Gap, ...]


@accepts_in_memory("old", "new")
def paired(
    old: Input,
    new: Input,
    *,
    runs: int = 24,
    seed: int | None = None,
    node_shapes: str | Sequence[str] = (),
    scheduler: Scheduler | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
    autoscaling: bool = True,
    **changes: Unpack[Changes],
) -> Paired:
    """Compare two Scenarios over the same seeds, and estimate the difference of each metric with a 95% interval.

    Both sides are simulated up to the longer horizon. Randomness that they share cancels out. A fault's random draws
    depend on its name, so give it the same name on both sides.

    Parameters
    ----------
    old, new : str, Path, sequence of these, or Case
        The two inputs. Each must contain a Scenario.
    runs : int, default 24
        Number of seeds, at least 2.
    seed : int, optional
        First seed. Defaults to the seed of the old Scenario.
    node_shapes, scheduler, variables, strict, autoscaling
        See ``load``. They apply to both sides.
    **changes : str or sequence of str
        Changes to make to the new side first, as for ``whatif``.

    Returns
    -------
    Paired
        Has the table ``differences``. ``is_worse`` is True if a total or an expectation is significantly worse.

    Raises
    ------
    ScenarioError
        If an input is invalid, an object is invalid only on the new side, or the sides have no Service in common.

    Examples
    --------
    >>> from pathlib import Path
    >>> old = Path("../example-study/node-loss.yaml")
    >>> new = old.with_name("quick-repair.yaml")
    >>> _ = new.write_text(old.read_text().replace("duration: 1h", "duration: 2m"))
    >>> result = gxsim.paired(old, new, runs=4)
    >>> [row["verdict"] for row in result.differences.rows() if row["object"] == "downtime(*)"]
    ['better']
    """
    loading = LoadOptions(node_shapes, scheduler, variables, strict=strict, autoscaling=autoscaling)
    return compare_scenarios(old, new, loading, changes, runs=runs, seed=seed)


def compare_scenarios(
    old: Input, new: Input, loading: LoadOptions, changes: Mapping[str, Any], *, runs: int, seed: int | None
) -> Paired:
    """Answer ``paired``, which describes the arguments."""
    check_runs(runs)
    if runs < 2:
        raise ScenarioError(Argument("runs"), "a confidence interval needs at least 2 runs; try 24")
    with shared_load_cache():
        cases = [_require_scenario(resolve_case(side, loading)) for side in (old, new)]
    cases[1] = apply_changes(cases[1], changes, loading.variables, strict=loading.strict)
    _reject_dropped_objects(*cases)
    horizons_s = cases[0].scenario.horizon_s, cases[1].scenario.horizon_s
    cases = [_with_horizon(case, max(horizons_s)) for case in cases]
    start = build_start(cases[0])
    cases[1] = replace(cases[1], draw_keys=get_draw_keys(start.state))
    before, after = summarize_start(start), summarize_start(build_start(cases[1]))
    old_services, new_services = ({service.key for service in case.cluster.services} for case in cases)
    if old_services and old_services.isdisjoint(new_services):
        raise ScenarioError(
            "", f"the two sides have no Service in common; the new side lacks {min(old_services)}, for example"
        )
    down = down_at_start(before) & down_at_start(after)
    old_metrics, new_metrics = (
        default_metrics(case.scenario, has_services=bool(old_services & new_services - down)) for case in cases
    )
    measures = [measure for measure in old_metrics if measure in new_metrics]
    one_sided = [measure.text for measure in (*old_metrics, *new_metrics) if measure not in measures]
    seed = cases[0].scenario.seed if seed is None else seed
    simulate_pair = partial(_simulate_pair, cases, measures, down | old_services ^ new_services)
    with step(SIMULATE, "pairs of runs") as progress, start_extra_runs(simulate_pair, seed, runs) as others:
        pairs = [simulate_pair(seed)]
        for _, pair in others:
            pairs.append(pair)
            progress.advance(len(pairs), runs)
    differences = DIFFERENCES.build(_difference_rows(pairs, measures))
    # inferred dependencies of these Services are not counted
    if down_at_start(before) != down_at_start(after) or old_services - new_services:
        differences = differences.keep(lambda row: row.measure != MAY_FAIL_FOR)
    exposures = {side: [pair[index].exposure for pair in pairs] for index, side in enumerate(("old", "new"))}
    gaps = (gap for pair in pairs for side in pair for gap in side.gaps)
    return Paired(
        differences=differences,
        beginning=after.with_notes(before.notes).with_gaps_of_runs(gaps),
        seed=seed,
        runs=runs,
        horizons_s=horizons_s,
        down=tuple(sorted(down)),
        one_sided=tuple(one_sided),
        unshared=tuple(sorted(old_services ^ new_services)),
        other_places=tuple(placement_notes(exposures["new"])),
        rare_faults=tuple(
            f"{side} side {text}"
            for side, side_exposures in exposures.items()
            if (text := describe_rare_fault(side_exposures))
        ),
    )


def _require_scenario(case: Case) -> Case:
    """Return *case* after checking that it has a Scenario and that the names in its Model resolve."""
    if case.document is None:
        problem = "the input has no Scenario; add one to each side, or to both with -f"
        raise ScenarioError(" ".join(case.scenario.manifests), problem)
    case.check_names(*case.scenario.data_plane)
    return case


def _reject_dropped_objects(old: Case, new: Case) -> None:
    """Raise ScenarioError for an object that is invalid only in *new*.

    Simulating without that object could make the new side look better than it is.
    """
    known = {note.subject for note in old.notes if note.category == LEFT_OUT}
    for note in new.notes:
        if note.category == LEFT_OUT and note.first and note.subject not in known:
            raise ScenarioError(note.source, f"{note.subject} is invalid on the new side: {note.reason}")


def _with_horizon(case: Case, horizon_s: float) -> Case:
    """Return *case* with its Scenario ending at *horizon_s*. Raises ScenarioError if its schedules are then invalid."""
    scenario = replace(case.scenario, horizon_s=horizon_s)
    with case.located():
        check_schedules(scenario)
    return replace(case, scenario=scenario)


def _simulate_pair(
    cases: Sequence[Case], measures: Sequence[StudyMetric], excluded: Collection[str], seed: int
) -> list[_SideResult]:
    """Simulate the old and the new case with *seed*, and return the results of both.

    Patterns in ``downtime`` metrics skip the *excluded* Services.
    """
    sides = [run_and_measure(case.with_seed(seed), measures, excluded) for case in cases]
    old_placement = workloads_by_node(sides[0].run.start.state)
    return [_collect_metrics(side, measures, old_placement) for side in sides]


def _collect_metrics(side: MeasuredRun, measures: Sequence[StudyMetric], placement: WorkloadsByNode) -> _SideResult:
    """Collect all metrics of one *side*, and what its faults hit compared with the old *placement*.

    Raises ScenarioError for an expectation that matches nothing, like ``gxsim run``.
    """
    run, observations = side.run, dict(zip(measures, side.observations, strict=True))
    exposure = measure_exposure(run, placement)
    with run.case.located():
        for measure, observation in observations.items():
            if measure.unit == HOLDS and not observation.target_exists:
                raise ScenarioError("expect", f"{measure.text}: {observation.remark}")
        metrics = extract_metrics(run) | event_flags(run.run.timeline)
        metrics |= path_metrics(run) if "paths" in run else {}
        metrics |= channel_metrics(run) if "ledger_pauses" in run else {}
        metrics |= _metrics_with_permanent_failures(run)
    observed = {_metric_key(measure): observation for measure, observation in observations.items()}
    metrics |= {metric: observation.value for metric, observation in observed.items() if observation.value is not None}
    objects = {(row.kind, row.object) for row in UPTIME.read(run)}
    objects |= {(WORKLOAD, row.workload) for row in WORKLOADS.read(run)}
    remarks = {metric: observation.remark for metric, observation in observed.items() if observation.remark}
    return _SideResult(metrics, remarks, objects, exposure, side.gaps)


def _metrics_with_permanent_failures(run: LazyRun) -> RunMetrics:
    """Return metrics that also count objects that never work. They have no outage, but are no better for it.

    The time for which an object is at risk includes the time for which it is down.
    """
    metrics: RunMetrics = {}
    for row in UPTIME.read(run):
        metrics[MetricKey(row.kind, row.object, UNAVAILABLE)] = row.failing_s
        metrics[MetricKey(row.kind, row.object, MAY_FAIL_FOR)] = row.failing_s + row.may_fail_s
        if not row.available_percent:
            metrics[flag_metric(row.kind, row.object, NOT_BACK)] = 1
    never_ready = (row.service for row in SERVICES.read(run) if math.isnan(row.availability_percent))
    for service in (*services_without_pods(run), *never_ready):
        metrics[MetricKey(SERVICE, service, NO_ENDPOINT)] = run.case.scenario.horizon_s
    for workload in set(ONGOING_AT_END[WITHOUT](run)):
        metrics[MetricKey(WORKLOAD, workload, WITHOUT)] = observe(run, WITHOUT, workload)[0] or 0.0
    return metrics


def _metric_key(measure: StudyMetric) -> MetricKey:
    """Return the key under which a total or an expectation appears in the table."""
    kind = EXPECTATION if measure.unit == HOLDS else TOTAL
    return MetricKey(kind, measure.text, measure.expectation.measure, measure.unit)


def _difference_rows(
    pairs: Sequence[Sequence[_SideResult]], measures: Sequence[StudyMetric]
) -> Iterator[PairedDifferenceRow]:
    """Yield the rows of ``differences``: totals and expectations first, then per-object metrics that are not all 0."""
    runs, headline = [run for pair in pairs for run in pair], [*map(_metric_key, measures)]
    objects = set().union(*(run.objects for run in runs))

    def value(run: _SideResult, figure: MetricKey) -> float | None:
        exists = figure[:2] in run.objects or figure[:2] not in objects
        return run.metrics.get(
            figure, 0.0 if exists and figure.measure in ZERO_IF_ABSENT and figure not in headline else None
        )

    for metric in (*headline, *sorted({metric for run in runs for metric in run.metrics}.difference(headline))):
        values = [(value(old, metric), value(new, metric)) for old, new in pairs]
        certain = metric._replace(measure=UNAVAILABLE)
        repeats = metric.measure == MAY_FAIL_FOR and all(value(run, metric) == value(run, certain) for run in runs)
        if metric in headline or (any(map(any, values)) and not repeats):
            yield _compare_metric(metric, values, _remark(pairs, metric))


def _remark(pairs: Sequence[Sequence[_SideResult]], metric: MetricKey) -> str:
    """Combine the first remark of each side on *metric*."""
    sides = zip(*pairs, strict=True)
    old, new = (next((run.remarks[metric] for run in side if metric in run.remarks), "") for side in sides)
    remarks = {"old and new": old} if old == new else {"new": new, "old": old}
    return "; ".join(f"{side}: {remark}" for side, remark in remarks.items() if remark)


def is_proportion(measure: str, unit: str) -> bool:
    """Return True if a metric is 0 or 1 in each run, so that its mean is a proportion of the runs."""
    return unit == HOLDS or measure in FLAGS


def _compare_metric(
    metric: MetricKey, values: Sequence[tuple[float | None, float | None]], remark: str
) -> PairedDifferenceRow:
    """Return the means, the difference with its interval, and the verdict for the (old, new) *values* of *metric*."""
    both = [pair for pair in values if None not in pair]
    old, new = ([value for value in side if value is not None] for side in zip(*both or values, strict=True))
    subtract = paired_proportion_difference if is_proportion(metric.measure, metric.unit) else paired_difference
    gap, low, high = subtract(old, new) if both else (None, None, None)
    ratio = None
    if len(both) > 1 and all(map(math.isfinite, (*old, *new))) and (unpaired_variance := variance(old) + variance(new)):
        ratio = variance([b - a for a, b in zip(old, new, strict=True)]) / unpaired_variance
    if gap is None or math.isnan(gap):
        verdict = UNKNOWN
    elif all(map(math.isclose, old, new, strict=True)):
        verdict = SAME
    elif math.isfinite(gap) and (low is None or high is None or low <= 0 <= high):
        verdict = UNDECIDED
    else:
        verdict = BETTER if (gap > 0) == (metric.unit == HOLDS or metric.measure in HIGHER_IS_BETTER) else WORSE
    return PairedDifferenceRow(
        **metric._asdict(),
        old=t_interval(old).mean,
        new=t_interval(new).mean,
        difference=gap,
        low=low,
        high=high,
        pairs=len(both),
        variance_ratio=ratio,
        verdict=verdict,
        remark=remark,
    )
