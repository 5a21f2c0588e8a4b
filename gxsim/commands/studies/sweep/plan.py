"""Resolve a Study on the user's machine: its input, points, metrics and seeds."""

import shlex
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from gxsim.analysis.base.runs.seeds import check_runs
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.analysis.questions.scenario.simulate import LazyRun
from gxsim.commands.failures.availability.availability import Availability, availability
from gxsim.commands.studies.sweep.assumptions import build_assumption_study
from gxsim.commands.studies.sweep.axes import ResolvedAxis, format_axis_value, resolve_axes
from gxsim.commands.studies.sweep.designs import Design, build_design, max_point_count
from gxsim.commands.studies.sweep.exposure import WorkloadsByNode, workloads_by_node
from gxsim.commands.studies.sweep.intervals import MIN_RUNS, Precision
from gxsim.commands.studies.sweep.metrics import (
    MeasuredRun,
    StudyMetric,
    build_start,
    default_metrics,
    down_at_start,
    run_and_measure,
    summarize_start,
)
from gxsim.commands.studies.sweep.settings import MODEL, FieldRef, FieldSetting, with_settings
from gxsim.commands.studies.sweep.worker import PointLoader, reject_dropped_objects, start_remarks
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state.rng_keys import get_draw_keys
from gxsim.loader.case import Case, with_file_names
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import as_list, read_fields
from gxsim.loader.files.files import STDIN, stat_large_file
from gxsim.loader.files.reader import read_documents
from gxsim.loader.load_options import DEFAULT_OPTIONS, LoadOptions
from gxsim.loader.reading import ParsedInput, read_paths, with_referenced_files
from gxsim.loader.scenario.inputs import Input
from gxsim.loader.scenario.kinds import API_VERSION, CLUSTER, attribute_errors_to, collect_header_errors
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.spec.expectation import REQUIRED_DATA_PLANE
from gxsim.model.spec.study import KIND, MAX_RUNS, Study
from gxsim.util.memory_files import LIVE_FILE, find_memory_file
from gxsim.util.shell_command import command_words

DEFAULT_MAX_RUNS_PER_POINT = 320  # default limit per point if a precision is set
ASSUMED_FILE = "assumptions.yaml"


@dataclass(frozen=True, slots=True, kw_only=True)
class BaselineInput:
    """The input before any axis changes it: the files that were read, the ``settings`` of all points, and its start."""

    loader: PointLoader
    paths: ParsedInput
    settings: Sequence[FieldSetting]
    case: Case
    beginning: InputSummary
    remarks: frozenset[str]
    workloads: WorkloadsByNode


@dataclass(frozen=True, kw_only=True)
class StudyPlan:
    """Everything needed to run a study. Point 0 is the baseline, and the points of ``design`` are numbered from 1.

    ``first_seed`` is None for a single run with the Scenario's own seed and tie-breaking. ``not_varied`` is None unless
    the study was generated from the assumptions of a run. ``long_run`` is the availability result of point 0 if a
    metric is yearly.
    """

    command: Sequence[str]
    document: Document
    study: Study
    given: BaselineInput
    dimensions: Sequence[ResolvedAxis]
    design: Design
    measures: Sequence[StudyMetric]
    first_seed: int | None
    runs: int
    precision: Precision | None
    not_varied: Sequence[str] | None
    long_run: Availability | None

    @property
    def name(self) -> str:
        """The ``metadata.name`` of the Study, or else the stem of its file name."""
        metadata = self.document.value.get("metadata")
        return str((isinstance(metadata, dict) and metadata.get("name")) or Path(self.document.file).stem)

    @property
    def points(self) -> range:
        """The numbers of all points: 0 for the baseline, then one for each combination of axis values in the design."""
        return range(len(self.design.points) + 1)

    @property
    def max_runs(self) -> int:
        """The most runs that one point may get to reach the precision."""
        return max(self.runs, self.study.max_runs or DEFAULT_MAX_RUNS_PER_POINT)

    @property
    def left_out(self) -> frozenset[str]:
        """The Services and availability subjects that are down from the start at point 0."""
        return down_at_start(self.given.beginning).union(self.long_run.failing if self.long_run else ())

    def seed(self, run: int) -> int:
        """Return the seed of the run with the index *run*. It is the same at every point."""
        return run + (self.given.case.scenario.seed if self.first_seed is None else self.first_seed)

    def values(self, point: int) -> list[tuple[ResolvedAxis, Any]]:
        """Return each axis with its value at *point*. Point 0 has none."""
        return [*zip(self.dimensions, self.design.points[point - 1], strict=True)] if point else []

    def label(self, point: int) -> str:
        """Describe *point* by its axis values, such as ``replicas=2, grace=20s``."""
        return ", ".join(f"{axis.name}={format_axis_value(value)}" for axis, value in self.values(point)) or "baseline"

    def settings(self, point: int) -> list[FieldSetting]:
        """Return the field values to set in the input for the point number *point*: the shared ones, then its axes'."""
        axis_settings = (FieldSetting(field, value) for axis, value in self.values(point) for field in axis.fields)
        return [*self.given.settings, *axis_settings]

    def replay(self, point: int, run: int = 0) -> str:
        """Return the command that repeats one *run* of *point*."""
        return shlex.join(["gxsim", *self.replay_arguments(point, run)])

    def replay_arguments(self, point: int, run: int = 0) -> list[str]:
        """Return the command-line arguments that simulate the run number *run* of *point* again, with input options."""
        if self.first_seed is not None:
            seed = ["--seed", str(self.seed(run))]
        else:
            seed = ["--runs", "1"] if self.study.runs > 1 else []
        return [*self.command[1:], "--point", str(point), *seed]

    def case(self, point: int) -> Case:
        """Load the Case of the first run of *point*, to simulate it alone. Raises ScenarioError."""
        if point not in self.points:
            raise ScenarioError(Argument("point"), f"expected 0 to {self.points[-1]}, got {point}")
        given, settings = self.given, self.settings(point)
        case = given.loader.case(read_cluster_files(given.paths, settings), settings, names_files=True)
        reject_dropped_objects(case, given.remarks)
        return case.with_seed(self.first_seed)

    def measure_case(self, case: Case) -> MeasuredRun:
        """Simulate *case* and read the metrics of the study. Raises ScenarioError."""
        return run_and_measure(case, self.measures, self.left_out)


def build_plan(
    paths: Sequence[Input], loading: LoadOptions = DEFAULT_OPTIONS, *, seed: int | None = None, runs: int | None = None
) -> StudyPlan:
    """Build the plan for the Study among *paths*. Without one, vary the values that their Scenario assumes.

    *seed* overrides the first seed, and *runs* the number of runs per point. Raises ScenarioError.
    """
    if runs is not None:
        check_runs(runs)
    notes, not_varied = list[Note](), None
    document, paths = _find_study(paths, notes)
    options = {"-f": paths, **loading.flags}
    command = command_words(["sweep", document.file if document else "", "--strict" if loading.strict else ""], options)
    loader = PointLoader(
        study_file=document.file if document else ASSUMED_FILE,
        loading=loading,
        data_planes=_required_data_planes(document) if document else (),
    )
    baseline = _load_baseline(
        loader, _read_input(document, paths, loading.variables), _fixed_settings(document) if document else ()
    )
    baseline = replace(baseline, beginning=baseline.beginning.with_notes(notes))
    if document is None:
        document, not_varied = _assumption_study(baseline)
        baseline = replace(baseline, settings=_fixed_settings(document))
    study, scenario = _read_study(document), baseline.case.scenario
    services = {service.key for service in baseline.case.cluster.services if service.selector}
    defaults = default_metrics(scenario, has_services=bool(services - down_at_start(baseline.beginning)))
    dimensions = resolve_axes(study, document, baseline.case)
    measures = _read_metrics(study, document, defaults)
    with _at_field(document, "precision"):
        precision = None if study.precision is None else Precision.parse(study.precision, measures[0].unit)
    runs = max(runs or study.runs, min(MIN_RUNS, study.max_runs or DEFAULT_MAX_RUNS_PER_POINT) if precision else 1)
    if (points := max_point_count(study, dimensions)) * runs > MAX_RUNS:
        problem = f"{points:,} points with {runs:,} runs each exceed the limit of {MAX_RUNS:,} runs"
        raise document.error(("spec", "axes"), f"{problem}; use fewer values or runs, or sample with design: morris")
    yearly = availability(baseline.case) if any(measure.is_yearly for measure in measures) else None
    start = yearly.beginning.with_notes(notes) if yearly else baseline.beginning
    return StudyPlan(
        command=command,
        document=document,
        study=study,
        given=replace(baseline, beginning=_mark_varied_notes(start, dimensions)),
        dimensions=dimensions,
        design=build_design(study, dimensions),
        measures=measures,
        first_seed=scenario.seed if seed is None and runs > 1 else seed,
        runs=runs,
        precision=precision,
        not_varied=not_varied,
        long_run=yearly,
    )


def _mark_varied_notes(start: InputSummary, dimensions: Sequence[ResolvedAxis]) -> InputSummary:
    """Return *start* with its notes marked "at point 0 only" where an axis replaces the assumed value."""
    paths = {".".join(field.words[2:]) for axis in dimensions for field in axis.fields if field.target == MODEL}
    notes = []
    for note in start.notes:
        is_varied = note.category == ASSUMED and note.subject in paths
        notes.append(replace(note, reason=f"at point 0 only: {note.reason}") if is_varied else note)
    return replace(start, notes=tuple(notes))


def _read_input(study: Document | None, paths: Sequence[Input], variables: Mapping[str, str] | None) -> ParsedInput:
    """Read the input that *study* names, followed by *paths*. Raises ScenarioError if a needed Scenario is missing."""
    with attribute_errors_to(study, "input") if study and not paths else nullcontext():
        reading = read_paths([*(_input_paths(study) if study else ()), *paths], variables)
    if reading.scenario is None and not (study and _is_yearly(study)):
        problem = "the input has no Scenario; create one with gxsim init"
        raise study.error(("spec", "input"), problem) if study else ScenarioError(" ".join(reading.paths), problem)
    return reading


def read_cluster_files(paths: ParsedInput, settings: Sequence[FieldSetting]) -> ParsedInput:
    """Apply the *settings* that select cluster files, then read the files that the Scenario names."""
    return with_referenced_files(
        with_settings(paths, [setting for setting in settings if setting.field.selects_cluster_files], "")
    )


def _load_baseline(loader: PointLoader, paths: ParsedInput, settings: Sequence[FieldSetting]) -> BaselineInput:
    """Load the baseline: *paths* with the *settings* that all points share."""
    reading = read_cluster_files(paths, settings)
    case = loader.case(reading, settings)
    named = with_file_names(case, reading)
    start = build_start(case)
    remarks = frozenset(start_remarks(summarize_start(start)))  # worded as by workers, which know no file names
    return BaselineInput(
        loader=replace(loader, draw_keys=get_draw_keys(start.state)),
        paths=paths,
        settings=settings,
        case=named,
        beginning=summarize_start(build_start(named)),
        remarks=remarks,
        workloads=workloads_by_node(start.state),
    )


def _assumption_study(baseline: BaselineInput) -> tuple[Document, list[str]]:
    """Generate the Study that varies the assumptions of the baseline. Also return those that stay fixed."""
    with baseline.case.located():
        spec, not_varied = build_assumption_study(LazyRun(baseline.case), baseline.beginning.notes)
    if not spec["axes"]:
        raise ScenarioError(" ".join(baseline.paths.paths), "the run has no assumed values to vary; write a Study")
    header = {
        "apiVersion": API_VERSION,
        "kind": KIND,
        "metadata": {"name": f"{baseline.case.scenario.name}-assumptions"},
    }
    return Document(header | {"spec": spec}, ASSUMED_FILE), not_varied


# ---- the Study file --------------------------------------------------------------------------------------------------


def _find_study(paths: Sequence[Input], notes: list[Note]) -> tuple[Document | None, list[Input]]:
    """Return the Study among the files *paths*, or None, and the other paths.

    Notes on its file are added to *notes*.
    """
    for path in paths:
        if (find_memory_file(path) and path != LIVE_FILE) or (Path(path).is_file() and not stat_large_file(path)):
            file_notes = list[Note]()
            documents = read_documents([path], notes=file_notes)
            if study := next((document for document in documents if document.kind == KIND and document.named), None):
                if len(documents) > 1:
                    raise study.error((), "a Study must be alone in its file; list the other documents under input")
                notes += file_notes
                return study, [other for other in paths if other != path]
    return None, [*paths]


def _read_study(document: Document) -> Study:
    """Decode *document* as a Study. Raises ScenarioError."""
    errors = collect_header_errors(document, KIND)
    with errors:
        study: Study = read_fields(Study, document, ("spec",))
    errors.raise_if_any()
    return study


def _input_paths(document: Document) -> list[Input]:
    """Return the inputs that the Study names, with paths resolved relative to its file. Raises ScenarioError."""
    paths = list[Input]()
    for name in as_list(_read_study(document).input):
        path = Path(document.file).parent / name
        is_name = name == STDIN or (name.partition("/")[0] == CLUSTER and not path.is_file())
        paths.append(name if is_name and not path.exists() else path)
    return paths


def _fixed_settings(document: Document) -> list[FieldSetting]:
    """Return the settings that the Study applies to all points. Raises ScenarioError."""
    with _at_field(document, "set"):
        return [FieldSetting(FieldRef.parse(text), value) for text, value in _read_study(document).set.items()]


def _read_metrics(study: Study, document: Document, defaults: Sequence[StudyMetric]) -> list[StudyMetric]:
    """Return the metrics that *study* names, or else *defaults*, with its goal applied to the first one.

    Raises ScenarioError.
    """
    measures = dict[str, StudyMetric]()
    for index, text in enumerate(study.measures):
        with _at_field(document, "measures", index):
            measures[text.strip()] = StudyMetric.parse(text)
    first, *others = measures.values() or defaults
    return [replace(first, is_higher_better=study.goal == "highest") if study.goal else first, *others]


def _required_data_planes(document: Document) -> tuple[str, ...]:
    """Return the data planes that the metrics of the Study read. Raises ScenarioError."""
    study = _read_study(document)
    metrics = _read_metrics(study, document, ()) if study.measures else []
    names = {metric.expectation.measure for metric in metrics}
    return tuple(dict.fromkeys(plane for name, plane in REQUIRED_DATA_PLANE.items() if name in names))


def _is_yearly(document: Document) -> bool:
    """Return True if all metrics of the Study are yearly downtimes, so that it needs no Scenario."""
    study = _read_study(document)
    return bool(study.measures) and all(measure.is_yearly for measure in _read_metrics(study, document, ()))


@contextmanager
def _at_field(document: Document, *path: str | int) -> Iterator[None]:
    """Convert a ValueError to a ScenarioError that points at *path* in the spec of *document*."""
    try:
        yield
    except ValueError as error:
        raise document.error(("spec", *path), str(error)) from None
