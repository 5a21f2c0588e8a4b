"""``gxsim survive``: find the nodes and zones that are single points of failure, in one cluster or several."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.common.advice import ConfirmedReplicas, with_confirmed_replicas
from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import FailOnVerdict, MoreFiles, echo
from gxsim.cli.common.output_paths import with_output_folder
from gxsim.cli.common.targets import MaxDowntime, Suites
from gxsim.cli.common.view import Format, View
from gxsim.errors import ScenarioError
from gxsim.util.atomic_write import write_file
from gxsim.util.output_folder import OutputFolder
from gxsim.util.output_record import EXCEPTIONS, FIX_FILES, PAGE, PLAN, REPORT_FILES
from gxsim.util.progress import SIMULATE, step
from gxsim.util.shell_command import command_words
from gxsim.util.units import counted
lazy from gxsim.cli.common.answers import preview_findings, show_answer
lazy from gxsim.commands.failures.survive.report.drift import drift_caveats
lazy from gxsim.commands.failures.survive.report.page import survive_files
lazy from gxsim.commands.failures.survive.report.plan_summary import with_plan_summary
lazy from gxsim.commands.failures.survive.report.score import badge_svg
lazy from gxsim.commands.failures.survive.report.screen import survive_answer
lazy from gxsim.commands.failures.survive.report.written_plan import (
    exception_instructions,
    plan_files,
    with_instructions,
    with_written_plan,
)
lazy from gxsim.commands.failures.survive.result import Survival
lazy from gxsim.commands.failures.survive.survive import survive as simulate_failures
lazy from gxsim.commands.failures.survive.written_plan import WrittenPlan, compare_plan, write_plan
lazy from gxsim.commands.studies.fleet.fleet import analyse_fleet
lazy from gxsim.commands.studies.fleet.report import fleet_answer
lazy from gxsim.loader.case import Case
lazy from gxsim.loader.snapshot.missing_nodes import MissingNodes
lazy from gxsim.report.common.block import Foot
lazy from gxsim.report.failures.source import source_instructions
lazy from gxsim.report.page.files import list_inputs

CLUSTERS_HELP = "One file or folder per cluster, to compare several. Files given with -f are added to each."
SCORE_HELP = "Compute the score (default: unless the cluster is large)."
ADVISE_HELP = "Try the fixes of all risks, and simulate them as one plan (default: with --out)."
OUT_HELP = "Write report.html to share, the tables, all fixes as plan.yaml, and the safe ones as patches."


@with_cluster_input()
@with_output_folder(OUT_HELP, (*REPORT_FILES, *FIX_FILES, EXCEPTIONS))
def survive(
    clusters: Annotated[list[Path] | None, typer.Argument(help=CLUSTERS_HELP, show_default=False)] = None,
    filename: MoreFiles = None,
    region: Annotated[str, typer.Option(metavar="LABEL", help="Also fail each group of nodes with this label.")] = "",
    duration: Annotated[
        str, typer.Option("--for", metavar="DURATION", help="How long nodes are down (default: until repair).")
    ] = "",
    horizon: Annotated[str, typer.Option(metavar="DURATION", help="How long to simulate each failure.")] = "1h",
    max_losses: Annotated[
        int, typer.Option(min=0, help="Failures of each size to simulate, riskiest first (0: automatic).")
    ] = 0,
    owner_label: Annotated[
        str, typer.Option(metavar="LABEL", help="Show who owns the affected workloads by this label, such as team.")
    ] = "",
    score: Annotated[bool | None, typer.Option(help=SCORE_HELP, show_default=False)] = None,
    advise: Annotated[bool | None, typer.Option(help=ADVISE_HELP, show_default=False)] = None,
    suite: Suites = None,
    max_downtime: MaxDowntime = None,
    fail_on: FailOnVerdict = None,
    confirm_replica: ConfirmedReplicas = None,
    badge: Annotated[Path | None, typer.Option(metavar="FILE", help="Write the score as an SVG badge.")] = None,
    out: OutputFolder | None = None,
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Find the applications that a node or zone failure takes down.

    Simulates the failure of each node, pair of nodes and zone. The score is the share of one-hour failures of each
    node, zone, workload and control-plane component that a Service survives.

    Exits with 1 if a single node failure takes down a host, a Service, a workload without one, a quorum or the control
    plane, or if one of them is already down. With --fail-on error, background workloads that only pause do not count.
    With recovery targets, an outage that is met or accepted passes, and a violated or undecided target fails.
    Exits with 2 if one of several clusters cannot be analysed.
    """
    if not clusters and not filename:
        raise typer.BadParameter("give a cluster with -f FILE or --live, or several as in: survive a.json b.json")
    names = list(dict.fromkeys(map(str, clusters or ())))
    for option, value in {"--advise": advise, "--badge": badge, "--out": out}.items():
        if value and len(names) > 1:
            raise ScenarioError(option, "works with one cluster only")
    needs_nodes = len(names) > 1 or any((region, score, advise, badge, out, inputs.edits.flags))
    if badge and score is False:
        raise ScenarioError("--badge", "needs the score; remove --no-score")
    if badge and badge.suffix.lower() != ".svg":
        raise ScenarioError("--badge", f"expected a file name that ends with .svg, got {badge}")
    if not out and (view.table or view.output == Format.csv) and view.table != "score_gains":
        advise = False  # the fixes would not be printed
    if view.output == Format.csv and "score" not in view.table and len(names) <= 1 and not out:
        score = False

    def load(*names: str) -> Case:
        missing_nodes = MissingNodes.REJECT if needs_nodes else MissingNodes.PLACEHOLDERS
        case = inputs.load([*map(Path, names), *(filename or ())], missing_nodes=missing_nodes)
        return with_confirmed_replicas(case, confirm_replica, view.namespace)

    simulate = partial(
        simulate_failures,
        label=region,
        horizon_s=horizon,
        duration_s=duration or None,
        most=max_losses,
        owner_label=owner_label,
        namespace=view.namespace,
        score=True if badge else score,
        advise=None if advise and not (view.is_data or view.table) else advise,  # the screen omits score_gains
        suite=suite,
        max_downtime=max_downtime,
    )
    if len(names) > 1:
        results = _show_fleet(names, load, simulate, view, max_failures=max_losses)
        raise typer.Exit(int(any(result.fails_on(fail_on) for result in results)))

    case = load(*names)
    is_brief = view.is_default_screen and not (advise or out)
    has_plan = bool(out or advise) and advise is not False
    with step(SIMULATE, "failures"):
        result = simulate(case, brief=is_brief, with_plan=has_plan)
    preview_findings(result, view)
    given: dict[str, Sequence[object] | None] = {
        "--for": [] if result.duration_s is None else [duration],
        "-n": [] if "-n" in view.input_options else [view.namespace],
        "--confirm-replica": confirm_replica,
        "--suite": suite,
        "--max-downtime": [max_downtime],
    }
    options = command_words([], given)[1:]
    if badge:
        write_file(badge, [badge_svg(result.score).encode()])
    written, whole = None, None
    if out and result.planning:
        result = result.with_step_names()
        written = write_plan(result, most=max_losses)
    elif advise and result.planning and view.shows_fixes:
        whole = compare_plan(result, most=max_losses)
    answer = survive_answer(result, options=options, with_fixes=view.shows_fixes)
    shows_instructions = view.is_terminal and not view.quiet  # Otherwise standard error says how to use the plan.
    if written and out:
        answer = with_written_plan(answer, written, options, out.path)
        if shows_instructions:
            answer = with_instructions(answer, written, out.path)
    elif whole and result.plan:
        answer = with_plan_summary(answer, result.plan, whole, options)
    drift = [*drift_caveats(result.drift)]
    if written or whole:
        answer = replace(answer, foot=Foot(assumed=drift) + answer.foot)
    show_answer(answer, view, reserved_lines=1 if out else 0)
    if view.is_data or view.quiet:  # otherwise the report has them
        echo(*(f"warning: {warning}" for warning in (*drift, *result.warnings)), err=True)
    if out:
        _write_report(result, written, out, case)
        if written and not shows_instructions:
            echo(*source_instructions(written.change, out.path), *exception_instructions(written, out.path), err=True)
    raise typer.Exit(int(result.fails_on(fail_on)))


def _write_report(result: Survival, written: WrittenPlan | None, out: OutputFolder, case: Case) -> None:
    texts = survive_files(result, written) | (plan_files(result, written) if written else {})
    out.write(texts, list_inputs(case))
    named = [str(out.path / name) for name in (PAGE, PLAN) if name in texts]
    echo(f"Written: {', '.join(named)} and {counted(len(texts) - len(named), 'other file')}", err=True)


def _show_fleet(
    names: Sequence[str],
    load: Callable[[str], Case],
    simulate: Callable[..., Survival],
    view: View,
    *,
    max_failures: int,
) -> list[Survival]:
    """Print one row per cluster, and return their results. Raises ScenarioError if any cannot be analysed."""
    now_unix_s = datetime.now(UTC).timestamp()
    result = analyse_fleet(
        names, load, partial(simulate, sizes=1, zones=True), now_unix_s=now_unix_s, most=max_failures
    )
    show_answer(fleet_answer(result), view)
    if result.errors:
        reasons = (why if why.startswith(name) else f"{name}: {why}" for name, why in result.errors.items())
        raise ScenarioError("", "\n".join(reasons))
    return [member.survival for member in result.members]
