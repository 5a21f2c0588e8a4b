"""``gxsim headroom``: find how much more load and how many more pods fit."""

from dataclasses import replace
from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.common.after import KEYS_HELP, SortBy
from gxsim.cli.common.capacity import PAGE_HELP, Growth, show_capacity
from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import Files, Usage
from gxsim.cli.common.output_paths import with_output_folder
from gxsim.cli.common.targets import Objectives
from gxsim.cli.common.view import View
from gxsim.util.output_folder import OutputFolder
from gxsim.util.output_record import PLAN_FILES, REPORT_FILES
from gxsim.util.progress import SIMULATE, step
lazy from gxsim.analysis.inputs.case import resolve_case
lazy from gxsim.analysis.inputs.gaps.assumed_cluster import lacks_nodes
lazy from gxsim.cli.common.answers import preview_findings
lazy from gxsim.commands.capacity.headroom.demand import summarise_demand
lazy from gxsim.commands.capacity.headroom.headroom import headroom as find_headroom
lazy from gxsim.commands.capacity.headroom.report.demand import demand_answer
lazy from gxsim.commands.capacity.headroom.report.screen import headroom_answer


@with_cluster_input()
@with_output_folder(PAGE_HELP, (*REPORT_FILES, *PLAN_FILES))
def headroom(
    filename: Files,
    podspec: Annotated[Path | None, typer.Option(help="Count copies of the pod in this manifest.")] = None,
    workload: Annotated[str, typer.Option(help="Count replicas of this workload: [namespace/][kind/]name.")] = "",
    mix: Annotated[list[Path] | None, typer.Option(help="Count copies of these manifests. Repeatable.")] = None,
    tenant: Annotated[list[str] | None, typer.Option(help="Count copies of this namespace. Repeatable.")] = None,
    buy: Annotated[
        list[str] | None, typer.Option(help="Compare one more node of this machine type or shape. Repeatable.")
    ] = None,
    growth: Growth = None,
    by: Annotated[str, typer.Option(metavar="KEY[,KEY]", help=f"Sum by {KEYS_HELP}")] = "",
    sort_by: SortBy = "",
    max_limit: Annotated[int, typer.Option(min=1, help="Stop counting replicas or tenants here.")] = 1000,
    ignore_quota: Annotated[bool, typer.Option(help="Ignore ResourceQuotas.")] = False,
    usage: Usage = False,
    suite: Objectives = None,
    out: OutputFolder | None = None,
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Find how much more load the cluster carries, and how many more pods fit.

    Starts with what each pool has, requests, uses and costs. --by namespace shows who takes it.

    With usage or request rates, lists the limits that a rising load reaches first: CPU, memory, workers, pools and
    ledgers. Each has its load factor with all nodes up, a node down and a zone down. Each objective of a Suite gets the
    highest load that meets it, and a missed reserve puts the cluster at risk.

    Counts pods with all nodes up, at peak, and with one or two nodes down. By default it uses a pod of the median size;
    with -n, that of the namespace and within its quotas. With a node autoscaler, it also counts at the pools' limits.

    Without nodes, shows what the pods request, and the verdict is UNKNOWN.

    Exits with 0 even if nothing fits.
    """
    case = resolve_case(filename, inputs.loading)
    changed = inputs.apply_edits(case)
    needs_nodes = any((podspec, workload, mix, tenant, buy, growth, by, sort_by, usage, suite, inputs.loading.strict))
    if lacks_nodes(changed) and not needs_nodes:
        demand = summarise_demand(changed, view.namespace, ignore_quota=ignore_quota)
        show_capacity(demand, demand_answer(demand), case, out, view)
        return
    with step(SIMULATE, "node failures"):
        result = find_headroom(
            changed,
            tenant=tenant or (),
            buy=buy or (),
            growth=growth or (),
            podspec=podspec,
            workload=view.in_namespace(workload),
            mix=mix or (),
            namespace=view.namespace,
            by=by,
            sort_by=sort_by,
            max_limit=max_limit,
            ignore_quota=ignore_quota,
            usage=usage,
            suite=suite,
            variables=inputs.loading.variables,
            strict=inputs.loading.strict,
            brief=view.is_default_screen and not out,
        )
    preview_findings(result, view, buys=bool(buy))
    answer = headroom_answer(result, buys=bool(buy))
    if podspec or mix or tenant:
        answer = replace(answer, cluster_wide_parts="")
    if suite:  # The suggested commands take the option too.
        view = view.with_changes({"--suite": suite})
    show_capacity(result, answer, changed, out, view)
