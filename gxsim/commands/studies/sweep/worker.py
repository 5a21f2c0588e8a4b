"""Simulate one run of a study in a worker, using only the data sent with the study.

Workers receive documents and build each Case themselves. Building Cases centrally would limit a cluster to the speed
of one process, and copies of the files would need the user's absolute paths.
"""

import json
import pickle
from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import astuple, dataclass, field, replace
from typing import Any, NamedTuple

from msgspec import Struct

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.inputs.case import complete_case
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.commands.studies.sweep.exposure import (
    FaultExposure,
    WorkloadsByNode,
    has_random_placement,
    measure_exposure,
    nodes_by_workload,
)
from gxsim.commands.studies.sweep.metrics import (
    DowntimeBasis,
    MetricValue,
    StudyMetric,
    availability_notes,
    run_and_measure,
)
from gxsim.commands.studies.sweep.settings import FieldSetting, added_node_shapes, with_settings
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case, build_case, with_file_names
from gxsim.loader.files.bundled_files import FileBundle, use_bundle
from gxsim.loader.files.cache import shared_load_cache
from gxsim.loader.files.fields import as_list
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.reading import ParsedInput
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, Gap, GapReason, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.model import FOR_AVAILABILITY
from gxsim.util.units import listed


class RunTask(NamedTuple):
    """One run. *key* identifies it in the store, and *point* is a pickle of (reading index, settings).

    Runs with the same *start* key differ only in faults and horizon.
    """

    key: str
    point: bytes
    seed: int | None
    start: str


@dataclass(frozen=True, slots=True, kw_only=True)
class PointLoader:
    """Builds the Case of a point. It carries the load options, and the contents of files that are read late."""

    study_file: str
    loading: LoadOptions
    data_planes: tuple[str, ...] = ()  # simulated in addition to those of the Scenario
    files: FileBundle = field(default_factory=dict)
    # those of the baseline, so that all points share their random draws
    draw_keys: Mapping[str, Sequence[int]] = field(default_factory=dict)

    def case(self, reading: ParsedInput, settings: Sequence[FieldSetting], *, names_files: bool = False) -> Case:
        """Build the Case for the parsed input *reading* with *settings* applied. Raises ScenarioError.

        *names_files* adds the portable file names that stored results use. It works only on the user's machine.
        """
        changed = with_settings(
            reading, [setting for setting in settings if not setting.field.selects_cluster_files], self.study_file
        )
        node_shapes = [*as_list(self.loading.node_shapes), *added_node_shapes(settings)]
        case = build_case(changed, replace(self.loading, node_shapes=node_shapes))
        data_planes = tuple(dict.fromkeys((*case.scenario.data_plane, *self.data_planes)))
        case = replace(case, scenario=replace(case.scenario, data_plane=data_planes))
        case = with_file_names(case, reading) if names_files else case
        case = complete_case(case, reading.inputs.variables, strict=self.loading.strict)
        case.check_names(*case.scenario.data_plane)
        return replace(case, draw_keys=self.draw_keys)


class StudyPayload(Struct, frozen=True, kw_only=True):
    """Everything that is sent to a worker once. ``known`` holds the notes that the baseline already has."""

    loader: PointLoader
    readings: Sequence[ParsedInput]
    measures: Sequence[StudyMetric]
    left_out: frozenset[str]
    known: frozenset[str]
    workloads: WorkloadsByNode


class RunOutcome(NamedTuple):
    """The result of a run: a value per metric, notes on its start and its fault exposure, or else an *error*."""

    observations: Sequence[MetricValue] = ()
    notes: Sequence[str] = ()
    error: str = ""
    exposure: FaultExposure = FaultExposure()
    basis: DowntimeBasis = DowntimeBasis()
    gaps: Sequence[tuple[str, str, Sequence[Sequence[str]]]] = ()  # reason, cause and objects, as JSON can hold them
    assumptions: Sequence[str] = ()  # those of the notes that only say which value is assumed

    def list_gaps(self) -> list[Gap]:
        """List the gaps that the run touched."""
        return [
            Gap(tuple(ObjectRef(*ref) for ref in objects), GapReason(reason), cause)
            for reason, cause, objects in self.gaps
        ]

    @classmethod
    def parse(cls, text: str) -> RunOutcome:
        """Decode the JSON *text* that ``StudyWorker.run`` returned. Older stores lack the last field."""
        observations, notes, error, exposure, basis, gaps, *optional = json.loads(text)
        return cls(
            [MetricValue(*fields) for fields in observations],
            notes,
            error,
            FaultExposure(*exposure),
            DowntimeBasis(*basis),
            gaps,
            *optional,
        )


KILLED = json.dumps(RunOutcome(error="the run crashes every worker that starts it; it may need more memory"))


class StudyWorker:
    """Simulates the runs of the study in *payload*. Each process has a copy, which reuses the work of its last run."""

    def __init__(self, payload: StudyPayload):
        self._payload = payload
        self._objects: dict[Hashable, Any] = {}  # those of the first point, after admission
        self._last_case: dict[bytes, Case] = {}  # by point
        self._last_start: dict[str, SimulationStart] = {}  # by key; building a start is a quarter of a run

    def run(self, task: RunTask) -> str:
        """Simulate *task*, and return its outcome as JSON."""
        try:
            with use_bundle(self._payload.loader.files, has_disk=False):
                outcome = self._simulate(task)
        except ScenarioError as error:
            outcome = RunOutcome(error=str(error))
        except MemoryError:
            return KILLED
        except Exception as error:  # the replay command writes the bug report
            outcome = RunOutcome(error=f"{type(error).__name__}: {error}. This is a bug in gxsim")
        return json.dumps(outcome)

    def _load_point(self, point: bytes) -> Case:
        if point not in self._last_case:
            reading, settings = pickle.loads(point)
            with shared_load_cache(dict(self._objects) or self._objects):
                self._last_case = {point: self._payload.loader.case(self._payload.readings[reading], settings)}
        return self._last_case[point]

    def _simulate(self, task: RunTask) -> RunOutcome:
        """Collect the metrics of *task*, the workloads that its faults hit, and the notes that the baseline lacks."""
        payload, case = self._payload, self._load_point(task.point).with_seed(task.seed)
        reject_dropped_objects(case, payload.known)
        run, observations, yearly, summary, gaps = run_and_measure(
            case, payload.measures, payload.left_out, earlier=self._last_start.get(task.start)
        )
        self._last_start = {task.start: run.start}
        exposure = measure_exposure(run, payload.workloads)
        if all(measure.is_yearly for measure in payload.measures):
            # Every node fails, and the Scenario's faults are ignored.
            exposure = FaultExposure(has_random_placement(run))
        notes: list[str] = []
        if yearly:
            notes += availability_notes(yearly)
            summary = replace(summary, notes=tuple(note for note in summary.notes if note.reason != FOR_AVAILABILITY))
            exposure = exposure._replace(nodes=nodes_by_workload(run.start.state))
        notes += start_remarks(summary)
        new_notes = [note for note in notes if note not in payload.known]
        assumed = {_format_note(note) for note in summary.notes if note.category == ASSUMED}
        return RunOutcome(
            observations,
            new_notes,
            exposure=exposure,
            basis=DowntimeBasis.from_result(yearly) if yearly else DowntimeBasis(),
            gaps=[(gap.reason.value, gap.cause, [astuple(ref) for ref in gap.objects]) for gap in gaps],
            assumptions=[note for note in new_notes if note in assumed],
        )


def reject_dropped_objects(case: Case, known: frozenset[str]) -> None:
    """Raise ScenarioError if loading *case* left out an object that the baseline has.

    Simulating without it could make this point look better than it is. *known* holds the baseline's formatted notes.
    """
    for note in case.notes:
        if note.category == LEFT_OUT and _format_note(note) not in known:
            raise ScenarioError(note.subject, note.reason)


def start_remarks(start: InputSummary) -> Iterator[str]:
    """Yield one line for each problem or assumption at the *start* of a run."""
    for status, table in (("Pending", start.pending), ("rejected", start.refused)):
        if workloads := sorted({row.workload for row in table.records()}):
            yield f"pods of {listed(workloads, 3)} are {status} at the start"
    yield from map(_format_note, start.notes)


def _format_note(note: Note) -> str:
    value = "" if note.value is None else f" = {note.value}"
    return f"{note.category}: {note.subject}{value} ({note.reason})"
