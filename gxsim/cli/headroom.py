"""``gxsim headroom``: how many more fit."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.output import Files, Scheduler, Shapes, Strict, Variables
from gxsim.cli.view import View, with_view
from gxsim.progress import SIMULATE, step


@with_view()
def headroom(
    filename: Files,
    podspec: Annotated[Path | None, typer.Option(help="A Pod or workload whose pod is asked for.")] = None,
    workload: Annotated[str, typer.Option(help="A workload of the input, as [namespace/][kind/]name.")] = "",
    mix: Annotated[list[Path] | None, typer.Option(help="Manifests of a tenant, all of it a copy. Repeatable.")] = None,
    by: Annotated[str, typer.Option(help="Node label to tell domains apart by.")] = "",
    max_limit: Annotated[int, typer.Option(min=1, help="Most copies to try of what is not a plain pod.")] = 1000,
    ignore_quota: Annotated[bool, typer.Option(help="Leave ResourceQuotas out.")] = False,
    node_shape: Shapes = None,
    scheduler_config: Scheduler = None,
    set_var: Variables = None,
    strict: Strict = False,
    *,
    view: View,
) -> None:
    """How many more pods, replicas or tenants fit, also with one node less?

    Counts them now, at peak, without any one node and without any two.
    Without --podspec, --workload or --mix, a pod of the median size is asked for: with -n one of that namespace,
    within its quotas.
    """
    from gxsim.cli.answers import show_answer
    from gxsim.cli.output import variables_of
    from gxsim.model.notes import ABOUT_USAGE
    from gxsim.plan.headroom import headroom as ask
    from gxsim.report.answer import Answer
    from gxsim.report.capacity import headroom_closing, headroom_details, headroom_grids
    from gxsim.report.document import tables_document
    from gxsim.report.headroom_sentences import headroom_lines, headroom_sentences

    with step(SIMULATE, "node failures"):
        answer = ask(
            filename,
            podspec=podspec,
            workload=view.in_namespace(workload),
            mix=mix or (),
            namespace=view.namespace,
            by=by,
            max_limit=max_limit,
            ignore_quota=ignore_quota,
            node_shapes=node_shape or (),
            scheduler=scheduler_config,
            variables=variables_of(set_var),
            strict=strict,
        )
    shown = Answer(
        sentences=headroom_sentences(answer),
        lines=headroom_lines(answer, view.namespace),
        grids=lambda: headroom_grids(answer, by_domain=bool(by)),
        details=lambda: headroom_details(answer, by_domain=bool(by)),
        document=lambda: tables_document("HeadroomResult", answer.tables.values(), increment=answer.name),
        beginning=answer.beginning,
        about=(ABOUT_USAGE,),
        closing=headroom_closing(answer),
        of_all_namespaces="" if podspec or mix else "nodes, their loss and the peak",
    )
    show_answer(shown, view)
