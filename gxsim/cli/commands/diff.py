"""``gxsim diff``: check whether a change is safe."""

import gc
from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.common.after import AFTER_HELP, AfterOptions, By, SortBy, write_changed_cluster
from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.finding_files import AllowUnrendered, CodeQuality, FindingFiles, Junit, Sarif
from gxsim.cli.common.output import FailOn, MoreFiles, echo, use_utf8_output
from gxsim.cli.common.output_paths import with_output_folder
from gxsim.cli.common.rendering import Exclude
from gxsim.cli.common.targets import MaxDowntime, Suites
from gxsim.cli.common.view import Format, View
from gxsim.loader.render.options import current_render_options
from gxsim.util.output_folder import OutputFolder
from gxsim.util.output_record import AFTER, PLAN_FILES
from gxsim.util.progress import SIMULATE, step
lazy from gxsim.cli.common.answers import preview_findings, show_answer
lazy from gxsim.commands.changes.diff.diff import diff_sides
lazy from gxsim.commands.changes.diff.report.screen import diff_answer, diff_comment
lazy from gxsim.commands.changes.diff.report.unchanged import unchanged_answer
lazy from gxsim.commands.changes.review.findings import check_fail_on
lazy from gxsim.commands.changes.review.source.equal_documents import find_equal_documents
lazy from gxsim.commands.changes.review.source.render_command import RenderCommand
lazy from gxsim.commands.changes.review.source.sides import open_sides
lazy from gxsim.commands.changes.review.suite.detection import is_suite
lazy from gxsim.commands.studies.sweep.paired import compare_scenarios
lazy from gxsim.commands.studies.sweep.report.paired import paired_answer
lazy from gxsim.loader.nodes.node_shape import build_nodes_from_shapes
lazy from gxsim.loader.usage_formats.detect import QueriedUsage
lazy from gxsim.util.atomic_write import append_to_file

Side = Annotated[Path | None, typer.Argument(help="Manifests (file, folder or -), or a scenario.")]


@with_cluster_input()
@with_output_folder(AFTER_HELP, (AFTER, *PLAN_FILES))
def diff(
    old: Side = None,
    new: Side = None,
    filename: MoreFiles = None,
    base: Annotated[
        str, typer.Option(metavar="REF", help="Compare the -f paths with this git ref, instead of OLD and NEW.")
    ] = "",
    values: Annotated[
        list[Path] | None,
        typer.Option(metavar="FILE", help="Helm values file; each side uses its own version. Repeatable."),
    ] = None,
    release: Annotated[
        list[str] | None,
        typer.Option(metavar="NAME", help="What a chart is installed as: [CHART=]NAMESPACE[/NAME]. Repeatable."),
    ] = None,
    api_versions: Annotated[
        list[str] | None,
        typer.Option(metavar="GROUP/VERSION", help="API versions available to Helm charts. Repeatable."),
    ] = None,
    render_command: Annotated[
        str,
        typer.Option(
            metavar="COMMAND",
            help="Shell command that prints manifests, such as 'helmfile template'. It runs the code of both sides.",
            show_default=False,
        ),
    ] = "",
    render_timeout: Annotated[
        float, typer.Option(metavar="SECONDS", help="How long --render-command may take on each side.")
    ] = 300,
    exclude: Exclude = None,
    by: By = "",
    sort_by: SortBy = "",
    out: OutputFolder | None = None,
    fail_on: FailOn = "error",
    allow_unrendered: AllowUnrendered = False,
    suite: Suites = None,
    max_downtime: MaxDowntime = None,
    sarif: Sarif = None,
    junit: Junit = None,
    code_quality: CodeQuality = None,
    markdown: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Append a pull request comment to this file.")
    ] = None,
    runs: Annotated[
        int | None,
        typer.Option(help="Compare both scenarios over N seeds, instead of reporting findings."),
    ] = None,
    seed: Annotated[int | None, typer.Option(min=0, help="First seed of --runs. Default: the seed of OLD.")] = None,
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Check whether a change to manifests is safe.

    Lists each changed object with its consequences: new single points of failure, removed safeguards, pods that do
    not start, rollout downtime and lost headroom. Files given with -f belong to both sides, and changes such as
    --scale apply to the new one. Unchanged pods stay on their nodes. Without nodes, it assumes three ample zones and
    does not judge capacity.

    Exits with 1 if a finding is an error, or as set by --fail-on. Lost data, an outage without an end and a release
    that stalls are errors even if any restart would cause them. Exits with 2 if a release that could not be rendered
    is changed, or may read a changed file. With --runs, exits with 1 if a total or an expectation is significantly
    worse.
    """
    usage = [path for path in filename or () if isinstance(path, QueriedUsage)]  # it has no place on disk or in git
    filename = [path for path in filename or () if not isinstance(path, QueriedUsage)]
    suites = [*(suite or ()), *filter(is_suite, filename)]
    filename = [path for path in filename if path not in suites]
    if bool(base) == bool(old) or bool(old) != bool(new) or (base and not (filename or render_command)):
        raise typer.BadParameter("name OLD and NEW, or give --base origin/main and the files with -f")
    sides = [[*(filename or ()), side] for side in (old, new) if side] or [filename or []]
    files = FindingFiles(sarif, junit, code_quality)
    if runs is not None:
        others = {"--base": base, "--values": values, "--release": release, "--suite": suites, "--markdown": markdown}
        others |= {"--sarif": sarif, "--junit": junit, "--code-quality": code_quality, "--api-versions": api_versions}
        others |= {"--render-command": render_command, "--exclude": exclude, "--prometheus": usage}
        others |= {"--max-downtime": max_downtime, "--by": by, "--sort-by": sort_by, "--out": out.path if out else None}
        if option := next(filter(others.get, others), ""):
            raise typer.BadParameter(f"--runs compares two scenarios and has no findings; leave out {option}")
        check_fail_on(fail_on)
        gc.enable()  # the entry point has turned it off for a single comparison
        paired = compare_scenarios(sides[0], sides[1], inputs.loading, inputs.changes, runs=runs, seed=seed)
        show_answer(paired_answer(paired), view)
        raise typer.Exit(int(paired.fails_on(fail_on)))
    if seed is not None:
        raise typer.BadParameter("--seed requires --runs; add --runs 24")
    # Options that add to the answer, or that may reject the input, need the cluster even if the documents are equal.
    detailed = (view.is_data, view.verbose, view.output == Format.markdown, markdown, *files)
    has_changes = bool(inputs.edits.flags or current_render_options().model_fields)
    after = AfterOptions(by, sort_by, out)
    needs_cluster = any((*detailed, after, view.namespace, suites, max_downtime, has_changes))
    needs_cluster |= inputs.loading.strict or inputs.loading.scheduler is not None
    with (
        step(SIMULATE, "the change"),
        open_sides(
            *sides,
            base=base,
            values=values or (),
            release=release or (),
            api_versions=api_versions or (),
            release_namespace=view.namespace,
            scheduler=inputs.loading.scheduler,
            variables=inputs.loading.variables,
            exclude=exclude or (),
            render=RenderCommand(render_command, render_timeout) if render_command else None,
        ) as change,
    ):
        equal = None if needs_cluster else find_equal_documents(change)
        if equal is None:
            review = diff_sides(
                change,
                inputs.loading,
                usage=usage,
                fail_on=fail_on,
                suite=suites,
                max_downtime=max_downtime,
                allow_unrendered=allow_unrendered,
                changes=inputs.changes,
            )
    if equal is not None:
        check_fail_on(fail_on)  # Invalid options are rejected as in the full comparison.
        build_nodes_from_shapes(inputs.loading.node_shapes)
        show_answer(unchanged_answer(equal), view)
        return
    if after and review.has_assumed_nodes:
        raise typer.BadParameter("--by, --sort-by and --out need nodes; add a snapshot with -f, or --node-shape")
    preview_findings(review, view, namespace=view.namespace)
    answer, snapshot = after.apply(diff_answer(review, view.namespace), review, view)
    written = write_changed_cluster(review, review.final_state.case, snapshot, out) if out else []
    if view.output == Format.markdown and not (view.quiet or after.wants_totals):
        use_utf8_output()
        echo(*diff_comment(review, view.namespace).split("\n"))
    else:
        show_answer(answer, view, reserved_lines=len(written))
    echo(*written, err=True)
    if markdown:
        append_to_file(markdown, f"{diff_comment(review, view.namespace)}\n".encode(errors="backslashreplace"))
    scoped = review.in_namespace(view.namespace)
    assert review.beginning is not None
    files.write(scoped.findings, None if base else review.beginning.file_names, command="diff", fail_on=fail_on)
    raise typer.Exit(scoped.exit_code)
