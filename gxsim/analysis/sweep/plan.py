"""A study made ready on the user's machine: its input, its points, its measures and its seeds."""

import shlex
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass, replace
from typing import Any

from gxsim.analysis.availability.availability import Availability, availability
from gxsim.analysis.core.input_summary import Beginning
from gxsim.analysis.core.seeds import check_runs
from gxsim.analysis.scenario.simulate import LeanRun
from gxsim.analysis.sweep import study_file
from gxsim.analysis.sweep.assumptions import assumed_study
from gxsim.analysis.sweep.axes import Dimension, dimensions_of, value_text
from gxsim.analysis.sweep.designs import Design, design_of, most_points
from gxsim.analysis.sweep.exposure import WorkloadsByNode, workloads_by_node
from gxsim.analysis.sweep.intervals import FEWEST_RUNS, Precision
from gxsim.analysis.sweep.measures import (
    Measure,
    Measured,
    beginning_of,
    down_at_start,
    main_measures,
    measured,
    start_of,
)
from gxsim.analysis.sweep.settings import MODEL, Setting, with_settings
from gxsim.analysis.sweep.worker import Loader, refuse_new_gaps, remarks_on
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state.rng_keys import draw_keys_of
from gxsim.loader.case import Case, with_file_names
from gxsim.loader.files.documents import Document
from gxsim.loader.reading import Reading, read_paths, with_named_files
from gxsim.loader.scenario.inputs import Input
from gxsim.loader.scenario.kinds import API_VERSION, named_in
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.spec.study import KIND, MOST_RUNS, Study
from gxsim.util.shell_command import command_words

MAX_RUNS = 320  # of a point with a precision, unless the study says
ASSUMED_FILE = "assumptions.yaml"


@dataclass(frozen=True, slots=True, kw_only=True)
class Given:
    """The input before any axis changes it: what its paths hold, the ``settings`` of all points, and its start."""

    loader: Loader
    paths: Reading
    settings: Sequence[Setting]
    case: Case
    beginning: Beginning
    remarks: frozenset[str]
    workloads: WorkloadsByNode


@dataclass(frozen=True, kw_only=True)
class Plan:
    """What a study plays. Point 0 is the input as it is given; the others are those of ``design``, from 1.

    ``first_seed`` is None for a single run with the scenario's own seed and ties. ``not_varied`` is None unless the
    study was made of the assumptions of a run. ``long_run`` is that of point 0, if a measure is yearly.
    """

    command: Sequence[str]
    document: Document
    study: Study
    given: Given
    dimensions: Sequence[Dimension]
    design: Design
    measures: Sequence[Measure]
    first_seed: int | None
    runs: int
    precision: Precision | None
    not_varied: Sequence[str] | None
    long_run: Availability | None

    @property
    def name(self) -> str:
        return study_file.name_of(self.document)

    @property
    def points(self) -> range:
        return range(len(self.design.points) + 1)

    @property
    def max_runs(self) -> int:
        return max(self.runs, self.study.max_runs or MAX_RUNS)

    @property
    def left_out(self) -> frozenset[str]:
        """What fails from the start at point 0: names of Services, and keys of subjects of the long run."""
        return down_at_start(self.given.beginning).union(self.long_run.failing if self.long_run else ())

    def seed(self, run: int) -> int:
        """The seed of this *run* of every point."""
        return run + (self.given.case.scenario.seed if self.first_seed is None else self.first_seed)

    def values(self, point: int) -> list[tuple[Dimension, Any]]:
        """Each axis with its value at *point*."""
        return [*zip(self.dimensions, self.design.points[point - 1], strict=True)] if point else []

    def label(self, point: int) -> str:
        """``replicas=2, grace=20s``"""
        return ", ".join(f"{axis.name}={value_text(value)}" for axis, value in self.values(point)) or "baseline"

    def settings(self, point: int) -> list[Setting]:
        """What makes *point* of the input's files."""
        own = (Setting(field, value) for axis, value in self.values(point) for field in axis.fields)
        return [*self.given.settings, *own]

    def replay(self, point: int, run: int = 0) -> str:
        """The command that plays this *run* of *point* alone."""
        return shlex.join(["gxsim", *self.replay_arguments(point, run)])

    def replay_arguments(self, point: int, run: int = 0) -> list[str]:
        """Return the arguments of ``replay``, including the input options."""
        seed = ["--runs", "1"] * (self.study.runs > 1) if self.first_seed is None else ["--seed", str(self.seed(run))]
        return [*self.command[1:], "--point", str(point), *seed]

    def case(self, point: int) -> Case:
        """The Case of the first run of *point*, to play it alone; raises ScenarioError."""
        if point not in self.points:
            raise ScenarioError(Argument("point"), f"expected 0 to {self.points[-1]}, got {point}")
        given, settings = self.given, self.settings(point)
        case = given.loader.case(reading_with(given.paths, settings), settings, names_files=True)
        refuse_new_gaps(case, given.remarks)
        return case.with_seed(self.first_seed)

    def observed(self, case: Case) -> Measured:
        """The measures in the run of *case*; raises ScenarioError."""
        return measured(case, self.measures, self.left_out)


def plan_of(
    paths: Sequence[Input],
    *,
    seed: int | None = None,
    runs: int | None = None,
    node_shapes: Sequence[str] = (),
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
) -> Plan:
    """The plan of the Study among *paths*; without one, of what the run of their Scenario assumes.

    *seed* and *runs* replace the first seed and the runs of a point. Raises ScenarioError.
    """
    if runs is not None:
        check_runs(runs)
    notes, not_varied = list[Note](), None
    document, paths = study_file.find_study(paths, notes)
    options = {"-f": paths, "--node-shape": node_shapes, "--set-var": [*map("=".join, (variables or {}).items())]}
    command = command_words(["sweep", document.file if document else "", "--strict" * strict], options)
    loader = Loader(study_file=document.file if document else ASSUMED_FILE, node_shapes=(*node_shapes,), strict=strict)
    given = _given(loader, _read(document, paths, variables), study_file.fixed_settings(document) if document else ())
    given = replace(given, beginning=given.beginning.with_notes(notes))
    if document is None:
        document, not_varied = _of_assumptions(given)
        given = replace(given, settings=study_file.fixed_settings(document))
    study, scenario = study_file.study_of(document), given.case.scenario
    services = {service.key for service in given.case.cluster.services if service.selector}
    usual = main_measures(scenario, has_services=bool(services - down_at_start(given.beginning)))
    dimensions = dimensions_of(study, document, given.case)
    measures = study_file.measures_of(study, document, usual)
    with study_file.at_field(document, "precision"):
        precision = None if study.precision is None else Precision.parse(study.precision, measures[0].unit)
    runs = max(runs or study.runs, min(FEWEST_RUNS, study.max_runs or MAX_RUNS) if precision else 1)
    if (points := most_points(study, dimensions)) * runs > MOST_RUNS:
        problem = f"{points:,} points with {runs:,} runs each exceed the limit of {MOST_RUNS:,} runs"
        raise document.error(("spec", "axes"), f"{problem}; use fewer values or runs, or sample with design: morris")
    years = availability(given.case) if any(measure.is_yearly for measure in measures) else None
    start = years.beginning.with_notes(notes) if years else given.beginning
    return Plan(
        command=command,
        document=document,
        study=study,
        given=replace(given, beginning=_beside_axes(start, dimensions)),
        dimensions=dimensions,
        design=design_of(study, dimensions),
        measures=measures,
        first_seed=scenario.seed if seed is None and runs > 1 else seed,
        runs=runs,
        precision=precision,
        not_varied=not_varied,
        long_run=years,
    )


def _beside_axes(start: Beginning, dimensions: Sequence[Dimension]) -> Beginning:
    """*start* whose notes say which assumed values an axis replaces."""
    paths = {".".join(field.words[2:]) for axis in dimensions for field in axis.fields if field.target == MODEL}
    varied = {note: f"at point 0 only: {note.reason}" for note in start.notes if note.category == ASSUMED}
    notes = (replace(one, reason=varied[one]) if one in varied and one.subject in paths else one for one in start.notes)
    return replace(start, notes=tuple(notes))


def _read(study: Document | None, paths: Sequence[Input], variables: Mapping[str, str] | None) -> Reading:
    with named_in(study, "input") if study and not paths else nullcontext():
        reading = read_paths([*(study_file.input_of(study) if study else ()), *paths], variables)
    if reading.scenario is None and not (study and study_file.is_yearly(study)):
        problem = "the input has no Scenario; create one with gxsim init"
        raise study.error(("spec", "input"), problem) if study else ScenarioError(" ".join(reading.paths), problem)
    return reading


def reading_with(paths: Reading, settings: Sequence[Setting]) -> Reading:
    """*paths* with the files that their Scenario names once it has *settings*; raises ScenarioError."""
    return with_named_files(with_settings(paths, [one for one in settings if one.field.names_cluster], ""))


def _given(loader: Loader, paths: Reading, settings: Sequence[Setting]) -> Given:
    reading = reading_with(paths, settings)
    case = loader.case(reading, settings)
    named = with_file_names(case, reading)
    start = start_of(case)
    remarks = frozenset(remarks_on(beginning_of(start)))  # as workers word them, which know no names of files
    return Given(
        loader=replace(loader, draw_keys=draw_keys_of(start.state)),
        paths=paths,
        settings=settings,
        case=named,
        beginning=beginning_of(start_of(named)),
        remarks=remarks,
        workloads=workloads_by_node(start.state),
    )


def _of_assumptions(given: Given) -> tuple[Document, list[str]]:
    with given.case.located():
        spec, not_varied = assumed_study(LeanRun(given.case), given.beginning.notes)
    if not spec["axes"]:
        raise ScenarioError(" ".join(given.paths.paths), "the run has no assumed values to vary; write a Study")
    header = {"apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": f"{given.case.scenario.name}-assumptions"}}
    return Document(header | {"spec": spec}, ASSUMED_FILE), not_varied
