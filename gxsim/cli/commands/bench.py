"""``gxsim bench``: the placement regression benchmark, for CI."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.common.edits import Edits, with_edits
from gxsim.cli.common.finding_files import CodeQuality, FindingFiles, Sarif
from gxsim.cli.common.view import View, with_view
from gxsim.util.progress import SIMULATE, step
lazy from gxsim.cli.common.answers import show_answer
lazy from gxsim.commands.studies.bench.bench import bench as measure
lazy from gxsim.commands.studies.bench.bench import judge_suite
lazy from gxsim.commands.studies.bench.bench_baseline import (
    check_replaceable,
    read_baseline,
    read_reference_pods,
    write_baseline,
)
lazy from gxsim.commands.studies.bench.bench_history import (
    commit_and_date,
    make_entry,
    merge_by_commit,
    read_history,
    write_history,
)
lazy from gxsim.commands.studies.bench.report import bench as bench_files
lazy from gxsim.commands.studies.bench.report import history_plot, metric_files
lazy from gxsim.commands.studies.bench.report.screen import bench_answer
lazy from gxsim.errors import ScenarioError
lazy from gxsim.loader.scenario.suites import read_suite
lazy from gxsim.model.spec.placement_metrics import HIGHER, LOWER
lazy from gxsim.report.charts.picture_file import write_picture
lazy from gxsim.report.markdown import answer_markdown
lazy from gxsim.util.atomic_write import append_to_file, write_file


def _file_option(help_text: str) -> typer.models.OptionInfo:
    return typer.Option(metavar="FILE", help=help_text)


@with_view(has_namespaces=False)
@with_edits
def bench(
    suite: Annotated[Path, typer.Argument(help="Suite or BenchSuite file with cases.")],
    baseline: Annotated[Path | None, _file_option("Baseline metrics to compare with.")] = None,
    update: Annotated[bool, typer.Option("--update", help="Save this run as the baseline.")] = False,
    junit: Annotated[Path | None, _file_option("Write the comparison as JUnit XML.")] = None,
    markdown: Annotated[Path | None, _file_option("Append the report as Markdown, such as to a job summary.")] = None,
    only: Annotated[list[str] | None, typer.Option(metavar="CASE", help="Run only this case. Repeatable.")] = None,
    speed: Annotated[bool, typer.Option("--speed/--no-speed", help="Measure placement time.")] = True,
    history: Annotated[Path | None, _file_option("Record the metrics as JSON Lines, one line per commit.")] = None,
    commit: Annotated[str, typer.Option(metavar="NAME", help="Name of this run in --history. Default: HEAD.")] = "",
    plot: Annotated[Path | None, _file_option("Plot the metrics over commits (.svg, .png or .pdf).")] = None,
    benchmark_smaller: Annotated[
        Path | None, _file_option("Write the lower-is-better metrics for benchmark-action.")
    ] = None,
    benchmark_bigger: Annotated[
        Path | None, _file_option("Write the higher-is-better metrics for benchmark-action.")
    ] = None,
    metrics: Annotated[Path | None, _file_option("Write a GitLab metrics report.")] = None,
    sarif: Sarif = None,
    code_quality: CodeQuality = None,
    *,
    edits: Edits,
    view: View,
) -> None:
    """Check the targets of a Suite, and compare its placement with a baseline.

    Places and measures each case of the suite. A change such as --scale applies to every case, or to those of --only.

    Exits with 1 if an expectation fails, or a metric regresses by more than its tolerance. With failOn: outcomes in the
    suite, only Pending pods, N-1 and quorum count as regressions.
    """
    if update and (baseline is None or only):
        raise ScenarioError("--update", "needs --baseline FILE, and cannot be combined with --only")
    if edits.flags and (update or history):
        raise ScenarioError(edits.flags[0], "--update and --history record the cases as they are; leave out the change")
    if update and baseline is not None:
        check_replaceable(baseline)
    if commit and history is None:
        raise ScenarioError("--commit", "needs --history FILE")
    earlier = read_history(history, read_suite(suite).name) if history else []
    commit, date = commit_and_date(suite.parent, commit) if history else ("now", None)
    with step(SIMULATE, "cases"):
        if update and baseline is not None:
            result = judge_suite(suite, None, read_reference_pods(baseline), only=(), speed=speed)
            write_baseline(baseline, result.suite, result.measured)
        else:
            result = measure(suite, baseline=baseline, only=only or (), speed=speed, **edits.given)
    answer = bench_answer(result)
    show_answer(answer, view)

    findings = result.findings or ()
    if junit is not None:
        write_file(junit, [bench_files.junit(result.suite.name, findings).encode()])
    if markdown is not None:
        append_to_file(markdown, f"{answer_markdown(answer, verbose=True)}\n".encode())
    for file, better in ((benchmark_smaller, LOWER), (benchmark_bigger, HIGHER)):
        if file is not None:
            write_file(file, [metric_files.benchmark_json(result.measured, better).encode()])
    if metrics is not None:
        write_file(metrics, [metric_files.format_openmetrics(result.measured).encode()])
    if sarif or code_quality:
        failures = bench_files.failures_table(findings, suite)
        FindingFiles(sarif, None, code_quality).write(failures, {}, command="bench", fail_on="error")
    if plot and baseline and not (history or update):
        earlier = [make_entry(result.suite.name, [*read_baseline(baseline).values()], "baseline")]
    entries = merge_by_commit([*earlier, make_entry(result.suite.name, result.measured, commit, date=date)])
    if history is not None:
        write_history(history, entries)
    if plot is not None:
        write_picture(lambda: history_plot.figure(entries), plot)
    raise typer.Exit(0 if result.passed else 1)
