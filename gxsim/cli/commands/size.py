"""``gxsim size``: find the cheapest nodes that fit all pods."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.common.after import AfterOptions, By, SortBy
from gxsim.cli.common.capacity import PAGE_HELP, Growth, show_capacity
from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import Files
from gxsim.cli.common.output_paths import with_output_folder
from gxsim.cli.common.targets import MaxDowntime, Suites
from gxsim.cli.common.view import View
from gxsim.util.output_folder import OutputFolder
from gxsim.util.output_record import AFTER, FIX_FILES, REPORT_FILES
lazy from gxsim.cli.common.answers import preview_findings
lazy from gxsim.commands.capacity.size.report.screen import size_answer
lazy from gxsim.commands.capacity.size.size import find_size
lazy from gxsim.report.charts.picture_file import write_picture


@with_cluster_input()
@with_output_folder(PAGE_HELP, (*REPORT_FILES, *FIX_FILES, AFTER))
def size(
    filename: Files,
    shape: Annotated[
        list[str] | None,
        typer.Option(
            help="Node shape to add: m6i.xlarge or cpu=8,memory=32Gi,price=0.38 (per hour). "
            "Also takes zone, max and label:KEY. Repeat it to compare shapes."
        ),
    ] = None,
    shapes: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE",
            help="Read node shapes from a CSV file with the columns type, allocatable_cpu_milli and "
            "allocatable_memory_mib. Optional: price_per_hour, currency, price_date, max_pods, attach_limit, arch, "
            "gpus, zone and max_nodes.",
        ),
    ] = None,
    survive: Annotated[
        list[str] | None, typer.Option(metavar="node|node=2|zone", help="Keep capacity for this failure. Repeatable.")
    ] = None,
    growth: Growth = None,
    usage: Annotated[bool, typer.Option("--usage", help="Right-size requests from measured usage first.")] = False,
    max_replicas: Annotated[bool, typer.Option("--max-replicas", help="Scale every HPA to its maxReplicas.")] = False,
    new_nodes: Annotated[bool, typer.Option("--new-nodes", help="Ignore the existing nodes.")] = False,
    replace_pool: Annotated[
        str,
        typer.Option(
            metavar="POOL", help="Replace the nodes of this pool, such as with another --shape, and compare the cost."
        ),
    ] = "",
    resilience: Annotated[
        bool,
        typer.Option("--resilience", help="Compare the cost of surviving 0, 1 or 2 node failures or a zone failure."),
    ] = False,
    plot: Annotated[
        Path | None, typer.Option("--plot", help="Draw --resilience to this .svg, .png or .pdf file.")
    ] = None,
    suite: Suites = None,
    max_downtime: MaxDowntime = None,
    out: OutputFolder | None = None,
    by: By = "",
    sort_by: SortBy = "",
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Find the cheapest nodes that fit all pods.

    Shows how many nodes to add, or which can be removed. Every saving is verified with simulated failures at the
    recorded peak, and with a replay. With --usage, requests are right-sized first, and --out writes their patches.
    It also writes the cluster with the recommended nodes as the snapshot after.json.

    Exits with 1 if no number of these nodes lets all pods run within the limits of their node pools.
    """
    changes = inputs.changes
    changes["grow"] = inputs.edits.given["grow"]  # the nodes are shared, so -n does not limit growth
    result = find_size(
        filename,
        inputs.loading,
        changes,
        shape or (),
        shapes_file=shapes,
        survive=survive or (),
        growth=growth or (),
        usage=usage,
        max_replicas=max_replicas,
        new_nodes=new_nodes,
        replace_pool=replace_pool,
        resilience=resilience or plot is not None,
        suite=suite,
        max_downtime=max_downtime,
    )
    preview_findings(result, view)
    if plot is not None:
        write_picture(result.plot, plot)
    sized_case = result.case
    assert sized_case is not None
    answer = size_answer(result)
    snapshot: dict[str, str] = {}
    if result.state is not None:  # Otherwise the answer says why there is no plan.
        answer, snapshot = AfterOptions(by, sort_by, out).apply(answer, result, view)
    show_capacity(result, answer, sized_case, out, view, snapshot)
    raise typer.Exit(0 if result.passed else 1)
