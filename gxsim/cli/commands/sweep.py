"""``gxsim sweep``: simulate a scenario over ranges of input values."""

from dataclasses import replace
from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.common.loading import with_loading
from gxsim.cli.common.output import MoreFiles, echo
from gxsim.cli.common.output_paths import with_output_folder
from gxsim.cli.common.view import View, with_view
from gxsim.cli.common.workers import DaskAddress, WorkerCount
from gxsim.errors import ScenarioError
from gxsim.loader.load_options import LoadOptions
from gxsim.util.output_folder import OutputFolder
from gxsim.util.output_record import REPORT_FILES
from gxsim.util.progress import LOAD, step
lazy from gxsim.cli.common.answers import show_answer
lazy from gxsim.commands.failures.availability.report.page import availability_files
lazy from gxsim.commands.failures.run.run import run
lazy from gxsim.commands.report.render import render
lazy from gxsim.commands.report.run_files import run_files
lazy from gxsim.commands.studies.sweep.plan import ASSUMED_FILE, StudyPlan, build_plan
lazy from gxsim.commands.studies.sweep.report.measure_values import format_amount
lazy from gxsim.commands.studies.sweep.report.page import sweep_files
lazy from gxsim.commands.studies.sweep.results import Sweep
lazy from gxsim.commands.studies.sweep.store import FILE
lazy from gxsim.commands.studies.sweep.sweep import run_plan
lazy from gxsim.report.charts.picture_file import check_picture, write_picture
lazy from gxsim.report.common.answer import Essential
lazy from gxsim.report.page import files
lazy from gxsim.report.page.files import list_inputs, summary


@with_loading(without=["scheduler", "autoscaling"])
@with_view(has_namespaces=False)
@with_output_folder("Save the runs and the report here (default: out/NAME-sweep).", REPORT_FILES)
def sweep(
    study: Annotated[
        Path | None,
        typer.Argument(help="A Study file. Without one, the assumed values are varied.", show_default=False),
    ] = None,
    filename: MoreFiles = None,
    out: OutputFolder | None = None,
    plot: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Save the main chart as .svg, .png or .pdf.")
    ] = None,
    resume: Annotated[bool, typer.Option("--resume", help="Skip the runs that are already saved.")] = False,
    jobs: WorkerCount = 0,
    dask: DaskAddress = "",
    runs: Annotated[int | None, typer.Option(help="Runs per point (default: as in the Study).")] = None,
    seed: Annotated[int | None, typer.Option(min=0, help="First random seed (default: the Scenario's).")] = None,
    point: Annotated[
        int | None, typer.Option(help="Simulate only this point once, and report it like gxsim run.")
    ] = None,
    *,
    loading: LoadOptions,
    view: View,
) -> None:
    """Simulate a scenario over ranges of values, and find the best combination.

    Every point of the Study uses the same seeds, and each run is saved as it finishes. The result never sets exit
    code 1. If a run fails, the others still finish and the exit code is 2.
    """
    if not (study or filename):
        raise typer.BadParameter("give a Study, or a scenario with -f")
    if point is not None and (plot or resume or jobs or dask):
        raise typer.BadParameter("--point cannot be combined with --plot, --resume, --jobs or --dask")
    if plot:
        check_picture(plot)
    with step(LOAD):
        paths = [*filter(None, [study]), *(filename or ())]
        plan = build_plan(paths, loading, seed=seed, runs=runs)
    if point is not None:
        _run_point(plan, point, out, view)
        return
    folder = out or OutputFolder(files.folder_of(f"{plan.name}-sweep"))
    assumptions = [] if plan.not_varied is None else [ASSUMED_FILE]
    folder.check([*REPORT_FILES, *assumptions], files.list_inputs(plan.given.case))
    try:
        result = run_plan(plan, out=folder.path, resume=resume, jobs=jobs, dask=dask)
    except KeyboardInterrupt:
        echo(f"Finished runs are saved in {folder.path}/. Add --resume to continue.", err=True)
        raise
    _show(result, folder, plot, view)


def _show(result: Sweep, folder: OutputFolder, plot: Path | None, view: View) -> None:
    """Write and print *result*. Then raise ScenarioError if a run failed."""
    texts = sweep_files(result)
    folder.write(texts, list_inputs(result.plan.given.case))
    if result.resumed:
        echo(f"Reused {result.resumed} of {result.played} runs from {folder.path}/.", err=True)
    # The replay command already names its input.
    show_answer(render(result), view._replace(input_options=()), reserved_lines=1)
    if not view.quiet:
        echo(f"Written: {summary(texts, folder.path)}", err=not view.is_terminal)
    if plot:
        write_picture(result.plot, plot)
    for failed in result.failed_runs.records():
        error = ScenarioError(f"point {failed.point} failed", failed.error)
        error.add_note(f"To repeat it: {failed.command}")
        raise error


def _run_point(plan: StudyPlan, point: int, out: OutputFolder | None, view: View) -> None:
    """Simulate one *point* of the study and print its report. Write its files to the folder *out* if one is given."""
    if out and (out.path / FILE).exists():
        raise ScenarioError(str(out.path), "contains the results of a study; choose another folder for this run")
    case = plan.case(point)
    measured = plan.measure_case(case)
    long_run = measured.long_run
    values = [
        f"{measure.text} is {format_amount(observation.value, measure.unit)}"
        for measure, observation in zip(plan.measures, measured.observations, strict=True)
        if measure.expectation not in case.scenario.expect
    ]
    if long_run and all(measure.is_yearly for measure in plan.measures):
        answer, texts = render(long_run), availability_files(long_run, out.path) if out else {}
    else:
        result = run(case, advise=False)
        answer, texts = render(result), run_files(result) if out else {}
    if out:
        out.write(texts, files.list_inputs(plan.given.case))
    heading = f"Point {point} ({plan.label(point)}), seed {case.scenario.seed}"
    measurement = Essential(f"{'; '.join([heading, *values])}.")
    if view.is_data or view.quiet:  # these have no foot
        echo(measurement, err=not view.is_terminal)
    # Another command would lack the values of this point.
    foot = replace(answer.foot, checked=[measurement, *answer.foot.checked], next_step=None)
    show_answer(replace(answer, foot=foot), view, reserved_lines=1 if out else 0)
    if out:
        echo(f"Written: {files.summary(texts, out.path)}", err=not view.is_terminal)
