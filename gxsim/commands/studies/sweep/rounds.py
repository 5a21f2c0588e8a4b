"""Run a study in rounds: first equally many runs per point, then twice as many where the precision is missed."""

import hashlib
import json
import logging
import math
import pickle
import time
from collections.abc import Sequence
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path

from gxsim.analysis.base.runs.parallel import map_as_finished
from gxsim.analysis.base.runs.remote_tasks import code_digest
from gxsim.commands.studies.sweep.exposure import FaultExposure, describe_rare_fault
from gxsim.commands.studies.sweep.intervals import estimate_mean
from gxsim.commands.studies.sweep.metrics import availability_notes
from gxsim.commands.studies.sweep.plan import StudyPlan, read_cluster_files
from gxsim.commands.studies.sweep.settings import FieldSetting
from gxsim.commands.studies.sweep.store import RunStore
from gxsim.commands.studies.sweep.worker import (
    KILLED,
    RunOutcome,
    RunTask,
    StudyPayload,
    StudyWorker,
    reject_dropped_objects,
)
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.bundled_files import use_bundle
from gxsim.loader.files.cache import shared_load_cache
from gxsim.loader.reading import ParsedInput
from gxsim.model.spec.study import MAX_RUNS
from gxsim.monitoring.config.monitoring_setup import monitoring_setup
from gxsim.util.grouping import group_by
from gxsim.util.lost_result import Lost
from gxsim.util.progress import SIMULATE, ProgressStep, step
from gxsim.util.units import counted, human_duration

_LOG = logging.getLogger("gxsim")

MAX_TRIED_POINTS = 24  # if none of this many points loads, the Study itself is assumed to be wrong


def metric_values(outcomes: Sequence[RunOutcome], measure: int) -> list[float]:
    """Return the known values of the metric with the index *measure*, skipping failed runs."""
    return [
        value
        for outcome in outcomes
        if not outcome.error and (value := outcome.observations[measure].value) is not None
    ]


def fault_exposures(outcomes: Sequence[RunOutcome]) -> list[FaultExposure]:
    """Return the fault exposure of each run that did not fail."""
    return [outcome.exposure for outcome in outcomes if not outcome.error]


def needs_more_runs(plan: StudyPlan, outcomes: Sequence[RunOutcome]) -> bool:
    """Return True if the *outcomes* of one point do not yet give its first metric the requested precision.

    Identical values prove nothing while faults hit at random.
    """
    values, exposures = metric_values(outcomes, 0), fault_exposures(outcomes)
    if plan.precision is None or not values:
        return False
    interval = estimate_mean(values, plan.measures[0].unit)
    has_no_width = interval.low is not None and interval.high is not None and math.isclose(interval.low, interval.high)
    is_untried = has_no_width and len(outcomes) < plan.max_runs
    if any(exposure.is_random for exposure in exposures) and (is_untried or describe_rare_fault(exposures)):
        return True
    return plan.precision.is_missed_by(interval)


class TaskFactory:
    """Builds the ``payload`` that all runs of *plan* share, and the task of each run.

    Files in the folder *out* are results, and do not count as input. Raises ScenarioError for a missing file, and for
    an axis with which no point loads.
    """

    def __init__(self, plan: StudyPlan, out: Path | None):
        self._plan, baseline = plan, plan.given
        self._ignored_files = [
            path.resolve() for path in (Path(plan.document.file), *([out / "result.json"] if out else ()))
        ]
        self._sources = dict[int, tuple[int, str]]()  # by point: index of its reading, digest of its files
        readings, cases = list[ParsedInput](), list[Case | None]()
        points_by_files = group_by(plan.points, self._serialize_file_settings)
        with use_bundle(baseline.loader.files, has_disk=True), shared_load_cache():
            for points in points_by_files.values():
                readings.append(read_cluster_files(baseline.paths, plan.settings(points[0])))
                cases.append(case := self._load_any_point(readings[-1], points))
                self._sources |= dict.fromkeys(points, (len(readings) - 1, self._digest(readings[-1], case)))
            if not any(cases[1:]):
                self._raise_axis_error(readings[1])
        self.payload = StudyPayload(
            loader=baseline.loader,
            readings=readings,
            measures=plan.measures,
            left_out=plan.left_out,
            known=baseline.remarks.union(availability_notes(plan.long_run) if plan.long_run else ()),
            workloads=baseline.workloads,
        )

    def task(self, point: int, run: int) -> RunTask:
        """Build the task for one *run* of *point*.

        Its key covers everything that decides the outcome, and nothing else.
        """
        plan, (reading, digest) = self._plan, self._sources[point]
        settings, seed = plan.settings(point), None if plan.first_seed is None else plan.seed(run)
        key = _sha256(
            [self._sources[0][1], digest, _serialize_settings(plan.given.settings), _serialize_settings(settings), seed]
        )
        at_start = [setting for setting in settings if not setting.field.is_after_start]
        return RunTask(
            key, pickle.dumps((reading, settings)), seed, _sha256([reading, _serialize_settings(at_start), seed])
        )

    def _load_case(self, reading: ParsedInput, settings: Sequence[FieldSetting]) -> Case:
        """Load *reading* with *settings*. Raises ScenarioError, also if that drops an object of the baseline."""
        case = self._plan.given.loader.case(reading, settings)
        reject_dropped_objects(case, self._plan.given.remarks)
        return case

    def _serialize_file_settings(self, point: int) -> str:
        settings = [setting for setting in self._plan.settings(point) if setting.selects_files]
        return _serialize_settings(settings) if point else ""

    def _load_any_point(self, reading: ParsedInput, points: Sequence[int]) -> Case | None:
        """Load the Case of one of *points*, which share their files. Return None if none of those tried loads.

        This also reads the files that are only opened on demand, such as monitoring rules, so that workers get them.
        """
        for point in (points[0], *sorted(points[1:], key=_sha256)[: MAX_TRIED_POINTS - 1]):
            with suppress(ScenarioError):
                case = self._load_case(reading, self._plan.settings(point))
                if case.monitoring_files:
                    with suppress(ScenarioError):  # only alert metrics would hit this error
                        monitoring_setup(case)
                return case
        return None

    def _raise_axis_error(self, reading: ParsedInput) -> None:
        """Raise the error of point 1, located at the first axis that causes it."""
        plan, errors = self._plan, list[str]()
        settings = [*plan.given.settings]
        for axis, value in plan.values(1):
            settings += [FieldSetting(field, value) for field in axis.fields]
            try:
                self._load_case(reading, settings)
                errors.append("")
            except ScenarioError as error:
                errors.append(str(error).removeprefix(f"{plan.document.file}:1: "))
        raise plan.document.error(("spec", "axes", errors.index(errors[-1])), errors[-1])

    def _digest(self, reading: ParsedInput, case: Case | None) -> str:
        """Hash the gxsim build, input files, options and metrics that a run depends on."""
        plan, loader = self._plan, self._plan.given.loader
        digests = case.digests if case else reading.inputs.digests
        files = [digest for file, digest in digests.items() if Path(file).resolve() not in self._ignored_files]
        options = sorted(reading.inputs.variables.items()), replace(loader.loading, variables=None).keywords
        configs = [
            document and document.value
            for document in (reading.scenario, reading.model, reading.placement, reading.scheduler)
        ]
        return _sha256([code_digest(), files, configs, options, [measure.text for measure in plan.measures]])


def _serialize_settings(settings: Sequence[FieldSetting]) -> str:
    return json.dumps([(field.words, value) for field, value in settings], default=str)


def _sha256(value: object) -> str:
    return hashlib.sha256(json.dumps(value, default=str).encode()).hexdigest()


class RunScheduler:
    """Schedules the runs of *plan*. Which runs happen depends only on results, never on their order of arrival.

    With *resume*, successful runs are taken from the *store*, and ``resumed`` counts them.
    """

    def __init__(self, plan: StudyPlan, tasks: TaskFactory, store: RunStore, *, resume: bool):
        self._plan, self._tasks, self._store, self._resume = plan, tasks, store, resume
        self._worker = StudyWorker(tasks.payload)
        self._outcomes = dict[str, RunOutcome]()
        self._runs = dict[str, tuple[int, int]]()  # (point, run) by task key
        self._keys = [list[str]() for _ in plan.points]
        self._progress, self._began_s, self.resumed = ProgressStep(SIMULATE), time.monotonic(), 0

    def run_study(self) -> list[list[RunOutcome]]:
        """Run the study, and return the outcomes of each point in seed order.

        Raises ScenarioError for a metric that matches nothing at any point.
        """
        plan = self._plan
        run_counts = dict.fromkeys(plan.points, plan.runs)
        with step(SIMULATE) as self._progress:
            while run_counts:
                self._run_tasks(self._pending_tasks(run_counts))
                run_counts = self._next_round()
        self._check_measures([outcome for point in plan.points for outcome in self._point_outcomes(point)])
        return [*map(self._point_outcomes, plan.points)]

    def _run_tasks(self, tasks: Sequence[RunTask]) -> None:
        try:
            with closing(map_as_finished(self._worker.run, tasks)) as finished:
                for task, text in finished:
                    self._record_outcome(task, KILLED if isinstance(text, Lost) else text)
        except ScenarioError as error:
            if self._store.file and self._outcomes:
                error.add_note("The finished runs are saved. Continue with --resume.")
            raise

    def _point_outcomes(self, point: int) -> list[RunOutcome]:
        return [self._outcomes[key] for key in self._keys[point]]

    def _pending_tasks(self, run_counts: dict[int, int]) -> list[RunTask]:
        """Return the tasks that bring each point to its number of runs in *run_counts*.

        When resuming, stored outcomes are loaded instead. Tasks that can share an initial cluster state are adjacent.
        """
        by_start, stored = dict[str, list[RunTask]](), 0
        for point, runs in run_counts.items():
            for run in range(len(self._keys[point]), runs):
                task = self._tasks.task(point, run)
                self._keys[point].append(task.key)
                self._runs[task.key] = point, run
                if (text := self._store.outcome(task.key)) and not (outcome := RunOutcome.parse(text)).error:
                    stored += 1
                    if self._resume:
                        self._outcomes[task.key] = outcome
                        continue
                by_start.setdefault(task.start, []).append(task)
        if self._resume:
            self.resumed += stored
        if self._resume and not self._outcomes:
            _LOG.warning(
                "%s has no runs for this input, these measures and this gxsim version; starting over", self._store.file
            )
        elif stored and not self._outcomes:
            runs_text = counted(stored, "run")
            if self._plan.precision:
                runs_text = f"at least {runs_text}"
            _LOG.warning("%s has %s of this study; use --resume to keep them", self._store.file, runs_text)
        self._show_progress()
        return [task for tasks in by_start.values() for task in tasks]

    def _next_round(self) -> dict[int, int]:
        """Return the new run count of each point that still misses the precision: doubled, within the limits."""
        plan, run_counts, remaining = self._plan, {}, MAX_RUNS - len(self._runs)
        for point in plan.points if plan.precision else ():
            runs = len(self._keys[point])
            extra = min(runs, plan.max_runs - runs, remaining)
            if extra > 0 and needs_more_runs(plan, self._point_outcomes(point)):
                run_counts[point], remaining = runs + extra, remaining - extra
        return run_counts

    def _record_outcome(self, task: RunTask, text: str) -> None:
        """Store the outcome of *task*, given as the JSON *text*, and update the progress."""
        point, run = self._runs[task.key]
        self._store.add(task.key, text, point=self._plan.label(point), seed=self._plan.seed(run))
        self._outcomes[task.key] = outcome = RunOutcome.parse(text)
        self._show_progress()
        if (point, run) == (0, 0):  # warn about a mistyped name before hours of runs
            for measure, observation in zip(self._plan.measures, outcome.observations, strict=False):
                if not observation.target_exists:
                    _LOG.warning("%s in the baseline: %s", measure.text, observation.remark)

    def _check_measures(self, outcomes: Sequence[RunOutcome]) -> None:
        """Raise ScenarioError for a configured metric whose target exists in no run."""
        successful = [outcome.observations for outcome in outcomes if not outcome.error]
        for index, measure in enumerate(self._plan.measures if successful and self._plan.study.measures else ()):
            if not any(observations[index].target_exists for observations in successful):
                problem = f"{measure.text}: {successful[0][index].remark}"
                raise self._plan.document.error(("spec", "measures", index), problem)

    def _show_progress(self) -> None:
        """Update the progress display with the finished runs, their rate and the estimated time left."""
        done, total = len(self._outcomes), len(self._runs)
        self._progress.advance(done, total)
        self._progress.subject = f"{done}/{total} runs"
        if (simulated := done - self.resumed) <= 1:  # worker startup does not count toward the rate
            self._began_s = time.monotonic()
        elif (took_s := time.monotonic() - self._began_s) >= 1:
            per_s = (simulated - 1) / took_s
            rate = f"{per_s:.1f}/s" if per_s >= 1 else f"{60 * per_s:.2g}/min"
            left = human_duration(round((total - done) / per_s))
            self._progress.subject += f", {rate}, {left}{'+' if self._plan.precision else ''} left"
