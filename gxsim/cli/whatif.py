"""``gxsim whatif``: a change tried out before it is made."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.output import Files, Scheduler, Shapes, Strict, Variables
from gxsim.cli.view import View, with_view
from gxsim.progress import SIMULATE, step

Texts = list[str] | None


@with_view()
def whatif(
    filename: Files,
    apply: Annotated[list[Path] | None, typer.Option(help="Manifests to apply on top. Repeatable.")] = None,
    sets: Annotated[
        Texts,
        typer.Option(
            "--set", help="A field, such as deploy/web:spec.template.spec.priorityClassName=high. Repeatable."
        ),
    ] = None,
    scale: Annotated[Texts, typer.Option(help="Replicas of a workload, such as deploy/web=5. Repeatable.")] = None,
    add_node: Annotated[
        Texts, typer.Option(help="Nodes by shape (cpu=16,memory=64Gi,…), or like=NAME[,count=2]. Repeatable.")
    ] = None,
    remove_node: Annotated[Texts, typer.Option(help="A node that goes. Repeatable.")] = None,
    node_shape: Shapes = None,
    scheduler_config: Scheduler = None,
    set_var: Variables = None,
    strict: Strict = False,
    *,
    view: View,
) -> None:
    """What changes with these replicas, fields or nodes?

    Says whether the change can be applied and what it moves; with -v, which nodes could then be emptied.
    Changes are made one after the other: files, fields, replicas, new nodes, nodes that go. What is unchanged stays
    where it is. Exits with 1 if a pod is newly Pending or refused, if the API server refuses the change, or if a
    Service has no ready endpoint on the way. What it costs to drain a node that goes is said, and is no exit code 1.
    """
    from gxsim.cli.answers import show_answer
    from gxsim.cli.output import variables_of
    from gxsim.loader.targets import is_of_cluster
    from gxsim.plan.whatif import whatif as ask
    from gxsim.report.answer import Answer
    from gxsim.report.changes import whatif_details, whatif_grids, whatif_sentences
    from gxsim.report.document import tables_document

    with step(SIMULATE, "the change"):
        answer = ask(
            filename,
            node_shape or (),
            scheduler=scheduler_config,
            variables=variables_of(set_var),
            strict=strict,
            apply=apply or (),
            sets=[text if is_of_cluster(text) else view.in_namespace(text) for text in sets or ()],
            scale=[*map(view.in_namespace, scale or ())],
            add_node=add_node or (),
            remove_node=remove_node or (),
        )
    sentences, lines = whatif_sentences(answer, view.namespace)
    shown = Answer(
        sentences=sentences,
        lines=lines,
        grids=lambda: whatif_grids(answer),
        details=lambda: whatif_details(answer),
        document=lambda: tables_document("WhatIfResult", answer.tables.values()),
        new_namespaces=answer.difference.namespaces,
        of_all_namespaces="room, sums and nodes",
        beginning=answer.beginning,
    )
    show_answer(shown, view)
    fails = answer.more_waiting(view.namespace) > 0 or answer.difference.in_namespace(view.namespace).fails
    raise typer.Exit(1 if fails else 0)
