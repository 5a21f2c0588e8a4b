"""Two scenarios with the same seeds: the function behind ``gxsim diff --runs``."""

import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from statistics import variance
from typing import Any, NamedTuple

from gxsim.analysis.core.case import Input, case_of
from gxsim.analysis.core.input_summary import Beginning
from gxsim.analysis.core.result import Answer
from gxsim.analysis.core.seeds import check_runs, further_runs
from gxsim.analysis.scenario.expectations import LASTING, observe
from gxsim.analysis.scenario.simulate import LeanRun
from gxsim.analysis.sweep.exposure import Exposure, exposure_of, notes_on_places, rare_fault, workloads_by_node
from gxsim.analysis.sweep.intervals import difference, difference_of_shares, student
from gxsim.analysis.sweep.measures import (
    HIGHER_IS_BETTER,
    HOLDS,
    Measure,
    Observation,
    beginning_of,
    down_at_start,
    main_measures,
    measured,
    start_of,
)
from gxsim.analysis.sweep.tables import DIFFERENCES
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state.rng_keys import draw_keys_of
from gxsim.loader.case import Case
from gxsim.loader.files.cache import equal_parts_read_once
from gxsim.loader.files.size_limits import check_schedules
from gxsim.model.base.notes import LEFT_OUT
from gxsim.model.base.table import Table
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.results.ranges import (
    EXPECTATION,
    HARMS,
    MAY_FAIL_FOR,
    NO_ENDPOINT,
    NOT_BACK,
    UNAVAILABLE,
    WITHOUT,
    WORKLOAD,
    ZERO_IF_ABSENT,
    Figure,
    Figures,
    figures_of,
    harm,
)
from gxsim.simulation.results.uptime import without_pods
from gxsim.simulation.results.warning_events import event_harms
from gxsim.traffic.results.request_ranges import channel_figures, path_figures
from gxsim.util.progress import SIMULATE, step

TOTAL = "Total"
VERDICTS = WORSE, BETTER, UNDECIDED, UNKNOWN, SAME = "worse", "better", "undecided", "unknown", "same"


@dataclass(frozen=True, slots=True, kw_only=True)
class Paired(Answer):
    """The ``differences`` of two scenarios over ``runs`` seeds from ``seed`` on.

    Totals lack the Services that are ``down`` at the start of both, and the ``unshared`` ones that only one has.
    Totals and expectations that are ``one_sided`` are not compared. ``other_places`` say where the faults of the new
    side meet other workloads, ``rare_faults`` which of either side hardly come.
    """

    differences: Table
    beginning: Beginning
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
        """Whether a total or an expectation of the new scenario is worse beyond chance."""
        return any(row["kind"] in (TOTAL, EXPECTATION) and row["verdict"] == WORSE for row in self.differences.rows())


class _Run(NamedTuple):
    """The *figures* of one run, *remarks* on them, and the kinds and names of its Services, paths and workloads."""

    figures: Figures
    remarks: dict[Figure, str]
    objects: set[tuple[str, str]]
    exposure: Exposure


def paired(
    old: Input,
    new: Input,
    *,
    runs: int = 24,
    seed: int | None = None,
    node_shapes: str | Sequence[str] = (),
    scheduler: str | Path | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
) -> Paired:
    """By how much each figure of the scenario *new* differs from that of *old*, with its 95 % interval.

    Both are played with the same *runs* seeds, from *seed* or that of *old* on, up to the longer horizon. The other
    arguments are those of ``load``, and hold for both. Raises ScenarioError.
    """
    check_runs(runs)
    if runs < 2:
        raise ScenarioError(Argument("runs"), "a confidence interval needs at least 2 runs; try 24")
    with equal_parts_read_once():
        cases = [_checked(case_of(side, node_shapes, variables, scheduler, strict=strict)) for side in (old, new)]
    _refuse_new_gaps(*cases)
    horizons_s = cases[0].scenario.horizon_s, cases[1].scenario.horizon_s
    cases = [_until(case, max(horizons_s)) for case in cases]
    start = start_of(cases[0])
    cases[1] = replace(cases[1], draw_keys=draw_keys_of(start.state))
    before, after = beginning_of(start), beginning_of(start_of(cases[1]))
    had, has = ({service.key for service in case.cluster.services} for case in cases)
    if had and had.isdisjoint(has):
        raise ScenarioError("", f"the two sides have no Service in common; the new side lacks {min(had)}, for example")
    down = down_at_start(before) & down_at_start(after)
    of_old, of_new = (main_measures(case.scenario, has_services=bool(had & has - down)) for case in cases)
    measures = [measure for measure in of_old if measure in of_new]
    one_sided = [measure.text for measure in (*of_old, *of_new) if measure not in measures]
    seed = cases[0].scenario.seed if seed is None else seed
    play = partial(_pair, cases, measures, down | had ^ has)
    with step(SIMULATE, "pairs of runs") as progress, further_runs(play, seed, runs) as others:
        pairs = [play(seed)]
        for _, pair in others:
            pairs.append(pair)
            progress.advance(len(pairs), runs)
    differences = DIFFERENCES.table(_rows(pairs, measures))
    if down_at_start(before) != down_at_start(after) or had - has:  # inferred needs of these do not count
        differences = differences.where(lambda row: row["measure"] != MAY_FAIL_FOR)
    exposures = {side: [pair[index].exposure for pair in pairs] for index, side in enumerate(("old", "new"))}
    return Paired(
        differences=differences,
        beginning=after.with_notes(before.notes),
        seed=seed,
        runs=runs,
        horizons_s=horizons_s,
        down=tuple(sorted(down)),
        one_sided=tuple(one_sided),
        unshared=tuple(sorted(had ^ has)),
        other_places=tuple(notes_on_places(exposures["new"])),
        rare_faults=tuple(f"{side} side {text}" for side, own in exposures.items() if (text := rare_fault(own))),
    )


def _checked(case: Case) -> Case:
    if case.document is None:
        problem = "the input has no Scenario; add one to each side, or to both with -f"
        raise ScenarioError(" ".join(case.scenario.manifests), problem)
    case.check_names(*case.scenario.data_plane)
    return case


def _refuse_new_gaps(old: Case, new: Case) -> None:
    """Raise ScenarioError for an object that only *new* leaves out: it would look the better for it."""
    known = {note.subject for note in old.notes if note.category == LEFT_OUT}
    for note in new.notes:
        if note.category == LEFT_OUT and note.first and note.subject not in known:
            raise ScenarioError(note.source, f"{note.subject} is invalid on the new side: {note.reason}")


def _until(case: Case, horizon_s: float) -> Case:
    scenario = replace(case.scenario, horizon_s=horizon_s)
    with case.located():
        check_schedules(scenario)
    return replace(case, scenario=scenario)


def _pair(cases: Sequence[Case], measures: Sequence[Measure], left_out: Collection[str], seed: int) -> list[_Run]:
    sides = [measured(case.with_seed(seed), measures, left_out) for case in cases]
    as_old = workloads_by_node(sides[0][0].start.state)
    return [_read(run, dict(zip(measures, seen, strict=True)), exposure_of(run, as_old)) for run, seen, _ in sides]


def _read(run: LeanRun, observations: Mapping[Measure, Observation], exposure: Exposure) -> _Run:
    """Raises ScenarioError for an expectation that names nothing, as ``gxsim run`` does."""
    with run.case.located():
        for measure, observation in observations.items():
            if measure.unit == HOLDS and not observation.is_named:
                raise ScenarioError("expect", f"{measure.text}: {observation.remark}")
        figures = figures_of(run) | event_harms(run.future.timeline)
        figures |= path_figures(run) if "paths" in run else {}
        figures |= channel_figures(run) if "ledger_pauses" in run else {}
        figures |= _from_the_start(run)
    observed = {_figure(measure): observation for measure, observation in observations.items()}
    figures |= {figure: one.value for figure, one in observed.items() if one.value is not None}
    objects = {(row["kind"], row["object"]) for row in run["uptime"].rows()}
    objects |= {(WORKLOAD, name) for name in run["workloads"].columns["workload"]}
    return _Run(figures, {figure: one.remark for figure, one in observed.items() if one.remark}, objects, exposure)


def _from_the_start(run: LeanRun) -> Figures:
    """Figures that count what never works, too: it has no outage, and is no better for that.

    The time for which an object may fail includes that in which it does.
    """
    figures: Figures = {}
    for row in run["uptime"].rows():
        figures[Figure(row["kind"], row["object"], UNAVAILABLE)] = row["failing_s"]
        figures[Figure(row["kind"], row["object"], MAY_FAIL_FOR)] = row["failing_s"] + row["may_fail_s"]
        if not row["available_percent"]:
            figures[harm(row["kind"], row["object"], NOT_BACK)] = 1
    never_ready = (row["service"] for row in run["services"].rows() if math.isnan(row["availability_percent"]))
    for service in (*without_pods(run), *never_ready):
        figures[Figure(SERVICE, service, NO_ENDPOINT)] = run.case.scenario.horizon_s
    for workload in set(LASTING[WITHOUT](run)):
        figures[Figure(WORKLOAD, workload, WITHOUT)] = observe(run, WITHOUT, workload)[0] or 0.0
    return figures


def _figure(measure: Measure) -> Figure:
    kind = EXPECTATION if measure.unit == HOLDS else TOTAL
    return Figure(kind, measure.text, measure.expectation.measure, measure.unit)


def _rows(pairs: Sequence[Sequence[_Run]], measures: Sequence[Measure]) -> Iterator[dict[str, Any]]:
    """Totals and expectations in their order, then the figures of single objects that are not 0 throughout."""
    runs, own = [run for pair in pairs for run in pair], [*map(_figure, measures)]
    objects = set().union(*(run.objects for run in runs))

    def value(run: _Run, figure: Figure) -> float | None:
        exists = figure[:2] in run.objects or figure[:2] not in objects
        return run.figures.get(
            figure, 0.0 if exists and figure.measure in ZERO_IF_ABSENT and figure not in own else None
        )

    for figure in (*own, *sorted({figure for run in runs for figure in run.figures}.difference(own))):
        values = [(value(old, figure), value(new, figure)) for old, new in pairs]
        certain = figure._replace(measure=UNAVAILABLE)
        repeats = figure.measure == MAY_FAIL_FOR and all(value(run, figure) == value(run, certain) for run in runs)
        if figure in own or (any(map(any, values)) and not repeats):
            yield figure._asdict() | _compared(figure, values) | {"remark": _remark(pairs, figure)}


def _remark(pairs: Sequence[Sequence[_Run]], figure: Figure) -> str:
    """The first remark of each side on *figure*."""
    sides = zip(*pairs, strict=True)
    old, new = (next((run.remarks[figure] for run in side if figure in run.remarks), "") for side in sides)
    remarks = {"old and new": old} if old == new else {"new": new, "old": old}
    return "; ".join(f"{side}: {remark}" for side, remark in remarks.items() if remark)


def is_share(measure: str, unit: str) -> bool:
    """Whether a figure is 0 or 1 in each run, so that its mean is a share of the runs."""
    return unit == HOLDS or measure in HARMS


def _compared(figure: Figure, values: Sequence[tuple[float | None, float | None]]) -> dict[str, Any]:
    both = [pair for pair in values if None not in pair]
    old, new = ([value for value in side if value is not None] for side in zip(*both or values, strict=True))
    subtract = difference_of_shares if is_share(figure.measure, figure.unit) else difference
    gap, low, high = subtract(old, new) if both else (None, None, None)
    ratio = None
    if len(both) > 1 and all(map(math.isfinite, (*old, *new))) and (apart := variance(old) + variance(new)):
        ratio = variance([b - a for a, b in zip(old, new, strict=True)]) / apart
    if gap is None or math.isnan(gap):
        verdict = UNKNOWN
    elif all(map(math.isclose, old, new)):
        verdict = SAME
    elif math.isfinite(gap) and (low is None or high is None or low <= 0 <= high):
        verdict = UNDECIDED
    else:
        verdict = BETTER if (gap > 0) == (figure.unit == HOLDS or figure.measure in HIGHER_IS_BETTER) else WORSE
    means = {"old": student(old).mean, "new": student(new).mean, "difference": gap, "low": low, "high": high}
    return means | {"pairs": len(both), "variance_ratio": ratio, "verdict": verdict}
