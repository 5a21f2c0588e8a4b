"""``gxsim run``: simulate one scenario from start to end."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.common.advice import Advise
from gxsim.cli.common.after import AfterOptions, By, SortBy
from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import MoreFiles, Runs, ScenarioName, echo
from gxsim.cli.common.output_paths import with_output_folder
from gxsim.cli.common.view import View
from gxsim.errors import ScenarioError
from gxsim.util.output_folder import OutputFolder
from gxsim.util.output_record import AFTER, DATA_FILES, FIX_FILES, REPORT_FILES
from gxsim.util.progress import SIMULATE, step
from gxsim.util.shell_command import command_words
lazy from gxsim.analysis.questions.scenario.replay import replay
lazy from gxsim.cli.common.answers import preview_findings, show_answer
lazy from gxsim.commands.failures.run.report.page.openmetrics import check_export, export_lines, write_openmetrics
lazy from gxsim.commands.failures.run.report.screen import quiet_answer, run_answer
lazy from gxsim.commands.failures.run.run import run as run_scenario
lazy from gxsim.commands.report.capacity_page import capacity_files
lazy from gxsim.commands.report.render import render
lazy from gxsim.commands.report.run_files import run_files
lazy from gxsim.loader.case import Case
lazy from gxsim.report.common.answer import Answer, Essential
lazy from gxsim.report.common.block import Foot
lazy from gxsim.report.page import files

OUT_HELP = "Write report.html and tables here (default: out/NAME, or out/NAME-changed after a change)."
OUT_HELP += " If given, the folder also gets the plan with its patches, and the snapshot after.json."
REPLAY_HELP = "Follow the usage series in the input with HPAs and node autoscalers, and report cost and overload."


@with_cluster_input(without=["scheduler"])
@with_output_folder(OUT_HELP, DATA_FILES)
def run(
    scenario: ScenarioName = "",
    filename: MoreFiles = None,
    by: By = "",
    sort_by: SortBy = "",
    replay: Annotated[bool, typer.Option("--replay", help=REPLAY_HELP)] = False,
    out: OutputFolder | None = None,
    report: Annotated[bool, typer.Option("--report/--no-report", help="Write the page report.html.")] = True,
    openmetrics: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Write the simulated Prometheus series, for use in Grafana.")
    ] = None,
    match: Annotated[
        list[str] | None,
        typer.Option(metavar="SELECTOR", help="Limit --openmetrics to these series, such as '{job=\"kubelet\"}'."),
    ] = None,
    seed: Annotated[int | None, typer.Option(min=0, help="Random seed (default: the scenario's).")] = None,
    runs: Runs = 1,
    advise: Advise = None,
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Simulate a scenario and check its expectations.

    The status word rates the impact on the cluster, whether or not the scenario expects it. Changes such as --scale are
    rolled out before the scenario starts.

    Exits with 1 if an expectation fails in any run. With -n, only that namespace and cluster-wide objects count.
    """
    case = inputs.load_scenario(scenario, filename)
    report_files = REPORT_FILES if report else DATA_FILES
    if replay or case.scenario.replay:
        others = {"--openmetrics": openmetrics, "--match": match, "--runs": runs > 1, "--advise": advise}
        others |= {"--by": bool(by), "--sort-by": bool(sort_by)}
        if option := next((name for name, is_given in others.items() if is_given), None):
            raise ScenarioError(option, "does not apply to a replay; vary its settings with gxsim sweep")
        if out is not None:
            out.check(report_files, files.list_inputs(case))
        raise typer.Exit(0 if _run_replay(case, view, seed, out, has_page=report) else 1)
    if case.document is None:
        raise _missing_scenario(case, [*filter(None, [scenario]), *map(str, filename or ())])
    name = f"{case.scenario.name}-changed" if inputs.edits.flags else case.scenario.name
    folder = out if out is not None or view.is_data else OutputFolder(files.folder_of(name))
    with_plan = bool(out or advise)
    fix_files = FIX_FILES if with_plan else ()
    if folder is not None:
        folder.check([*report_files, *fix_files, *([AFTER] if out else [])], files.list_inputs(case))
    if openmetrics is not None:
        check_export(case, openmetrics, match or ())
    elif match:
        raise ScenarioError("--match", "selects the series of --openmetrics; add --openmetrics FILE")
    with step(SIMULATE, "runs" if runs > 1 else "") as all_runs:
        progress = partial(all_runs.advance, total=runs * case.scenario.horizon_s) if runs > 1 else None
        result = run_scenario(
            case,
            seed=seed,
            runs=runs,
            progress=progress,
            advise=advise,
            namespace=view.namespace,
            brief=view.is_default_screen and not with_plan,
        )
    namespace = "" if "-n" in view.input_options else view.namespace
    question = command_words(["run", scenario], {"--seed": [seed], "-n": [namespace]})
    has_scenario_as_file = view.input_options[:2] == ("-f", scenario)
    result = replace(result, command=(*question, *view.input_options[2 if has_scenario_as_file else 0 :]))
    preview_findings(result, view, namespace=view.namespace)
    export = write_openmetrics(result, openmetrics, match=match or ()) if openmetrics is not None else None
    answer = run_answer(result, namespace=view.namespace, with_fixes=view.shows_fixes)
    if view.quiet and not view.is_data:
        answer = quiet_answer(result, answer)
    answer, snapshot = AfterOptions(by, sort_by, out).apply(answer, result, view)
    written = ""
    if folder is not None:
        texts = run_files(result, page=report, with_plan=with_plan) | snapshot
        folder.write(texts, files.list_inputs(case))
        written = files.summary(texts, folder.path)
    _show(answer, view, written)
    if export is not None and not view.quiet:
        echo(*export_lines(export), err=not view.is_terminal)
    raise typer.Exit(0 if result.passed else 1)


def _run_replay(case: Case, view: View, seed: int | None, out: OutputFolder | None, *, has_page: bool) -> bool:
    """Replay *case*, print the answer and write it to *out*, if given. Return True if every expectation holds."""
    result = replay(case, seed=seed, namespace=view.namespace)
    answer, written = render(result), ""
    if out is not None:
        texts = capacity_files(result, answer, case, has_page=has_page)
        out.write(texts, files.list_inputs(case))
        written = files.summary(texts, out.path)
    _show(answer, view, written)
    return result.passed


def _missing_scenario(case: Case, inputs: Sequence[str]) -> ScenarioError:
    node = next((node.name for node in case.cluster.nodes), "NODE")
    command = f"gxsim lose {node} {' '.join(f'-f {name}' for name in inputs)} --for 1h"
    return ScenarioError(" ".join(inputs), f"the input has no Scenario; to simulate a failure without one: {command}")


def _show(answer: Answer, view: View, written: str) -> None:
    """Print the *answer* of a run. *written* says where its files are."""
    if written and view.is_terminal and not view.quiet:
        answer = replace(answer, foot=answer.foot + Foot(more=[Essential(f"Written: {written}")]))
    show_answer(answer, view)
