"""Turn a plan into tasks for workers, reading every file that they need once."""

import hashlib
import json
import pickle
from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from gxsim.analysis.runs.remote_tasks import code_digest
from gxsim.commands.studies.sweep.plan import StudyPlan, read_cluster_files
from gxsim.commands.studies.sweep.settings import FieldSetting
from gxsim.commands.studies.sweep.worker import RunTask, StudyPayload, reject_dropped_objects
from gxsim.commands.studies.sweep.yearly_downtime import availability_notes
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.bundled_files import use_bundle
from gxsim.loader.files.cache import shared_load_cache
from gxsim.loader.reading import ParsedInput
from gxsim.monitoring.config.monitoring_setup import monitoring_setup

MAX_TRIED_POINTS = 24  # if none of this many points loads, the Study itself is assumed to be wrong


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
        readings, cases, points_by_files = list[ParsedInput](), list[Case | None](), defaultdict[str, list[int]](list)
        for point in plan.points:
            points_by_files[
                _serialize_settings([setting for setting in plan.settings(point) if setting.selects_files])
                if point
                else ""
            ].append(point)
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
        options = sorted(reading.inputs.variables.items()), loader.node_shapes, loader.strict
        configs = [
            document and document.value
            for document in (reading.scenario, reading.model, reading.placement, reading.scheduler)
        ]
        return _sha256([code_digest(), files, configs, options, [measure.text for measure in plan.measures]])


def _serialize_settings(settings: Sequence[FieldSetting]) -> str:
    return json.dumps([(field.words, value) for field, value in settings], default=str)


def _sha256(value: object) -> str:
    return hashlib.sha256(json.dumps(value, default=str).encode()).hexdigest()
