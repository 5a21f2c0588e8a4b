"""``gxsim lose``: simulate the failure of a node, zone or workload."""

from collections.abc import Sequence
from typing import Annotated

import typer

from gxsim.cli.common.advice import Advise, ConfirmedReplicas, with_confirmed_replicas
from gxsim.cli.common.after import AfterOptions, By, SortBy
from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import FailOnVerdict, Files, Runs, echo
from gxsim.cli.common.output_paths import with_output_folder
from gxsim.cli.common.targets import MaxDowntime, Suites
from gxsim.cli.common.view import View
from gxsim.util.output_folder import OutputFolder
from gxsim.util.output_record import AFTER, FIX_FILES, REPORT_FILES
from gxsim.util.progress import SIMULATE, announce_verdict, step
from gxsim.util.shell_command import command_words
lazy from gxsim.cli.common.answers import previewing_findings, show_answer
lazy from gxsim.commands.failures.lose.immediate_impact import ImmediateImpact
lazy from gxsim.commands.failures.lose.lose import lose as simulate_failure
lazy from gxsim.commands.report.render import render
lazy from gxsim.commands.report.run_files import build_loss_contents
lazy from gxsim.loader.snapshot.missing_nodes import MissingNodes
lazy from gxsim.report.page.files import list_inputs, summary

OUT_HELP = "Write report.html, result.json, tables, the fixes as patches, and the snapshot after.json."
RECLAIM_HELP = "Reclaim the nodes after a Spot notice, or crash them (default: reclaim if -l names a Spot label)."
TARGET_HELP = (
    "Nodes, zones, regions, failure domains, workloads, Services or Raft leaders: worker-2, zone/a, deploy/web, "
    "svc/web, leader/etcd."
)


@with_cluster_input()
@with_output_folder(OUT_HELP, (*REPORT_FILES, *FIX_FILES, AFTER))
def lose(
    *,
    targets: Annotated[list[str] | None, typer.Argument(metavar="TARGET", help=TARGET_HELP, show_default=False)] = None,
    filename: Files,
    selector: Annotated[
        str, typer.Option("--selector", "-l", metavar="LABELS", help="Fail the nodes that match, such as pool=web.")
    ] = "",
    reclaim: Annotated[bool | None, typer.Option(help=RECLAIM_HELP, show_default=False)] = None,
    duration: Annotated[
        str, typer.Option("--for", metavar="DURATION", help="How long the failure lasts (default: until repair).")
    ] = "",
    at: Annotated[str, typer.Option(metavar="HH:MM", help="Time of day in UTC when it starts (default: now).")] = "",
    out: OutputFolder | None = None,
    seed: Annotated[int | None, typer.Option(min=0, help="Random seed.")] = None,
    runs: Runs = 1,
    suite: Suites = None,
    max_downtime: MaxDowntime = None,
    fail_on: FailOnVerdict = None,
    confirm_replica: ConfirmedReplicas = None,
    advise: Advise = None,
    by: By = "",
    sort_by: SortBy = "",
    inputs: ClusterInput,
    view: View,
) -> None:
    """Simulate the failure of a node, zone or workload.

    Shows what goes down, for how long and why, and which fixes prevent it.

    Exits with 1 if a host, a Service, a workload without one, a quorum or the control plane goes down in any run. With
    --fail-on error, background workloads that only pause do not count. With recovery targets, an outage that is met
    or accepted passes, and a violated or undecided target fails.
    """
    if not targets and not selector:
        raise typer.BadParameter("name a TARGET, or select nodes with -l")
    after = AfterOptions(by, sort_by, out)
    needs_nodes = at or after or selector or reclaim or inputs.edits.flags
    missing_nodes = MissingNodes.REJECT if needs_nodes else MissingNodes.PLACEHOLDERS
    case = inputs.load(filename, missing_nodes=missing_nodes)
    case = with_confirmed_replicas(case, confirm_replica, view.namespace)
    is_brief = view.is_default_screen and not (advise or out)
    with previewing_findings(view), step(SIMULATE, "runs" if runs > 1 else "the failure") as progress:
        result = simulate_failure(
            case,
            targets or (),
            selector=selector,
            reclaim=reclaim,
            duration_s=duration or None,
            at=at,
            namespace=view.namespace,
            seed=seed,
            runs=runs,
            progress=lambda done: progress.advance(done, runs),
            suite=suite,
            max_downtime=max_downtime,
            advise=advise,
            brief=is_brief,
        )
        announce_verdict(lambda: result)
    if isinstance(result, ImmediateImpact):
        show_answer(render(result), view)
        raise typer.Exit(int(result.fails_on(fail_on)))

    options: dict[str, Sequence[object] | None] = {
        "-l": [selector],
        "--at": [at],
        "--for": [duration],
        "-n": [] if "-n" in view.input_options else [view.namespace],
        "--seed": [seed],
        "--suite": suite,
        "--max-downtime": [max_downtime],
    }
    kind = {True: "--reclaim", False: "--no-reclaim", None: ""}[reclaim]
    question = command_words(["lose", *(targets or ()), kind], options)
    answer = render(
        result,
        arguments=[*question[1:], *(["--advise"] if advise else [])],
        with_fixes=view.shows_fixes,
        is_written=out is not None,
    )
    answer, snapshot = after.apply(answer, result, view)
    show_answer(answer, view, reserved_lines=1 if out else 0)
    if out is not None:
        contents = build_loss_contents(result)
        texts = contents.texts | snapshot
        out.write(texts, list_inputs(result.case))
        echo(f"Written: {summary(texts, out.path)}", *contents.instructions, err=True)
    raise typer.Exit(int(result.fails_on(fail_on)))
