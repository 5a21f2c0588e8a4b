"""``gxsim explain``: why a pod goes where it goes, or why a Service fails."""

from typing import Annotated

import typer

from gxsim.cli.output import Files, Scheduler, Shapes, Strict, Variables
from gxsim.cli.view import View, with_view


@with_view()
def explain(
    pod: Annotated[
        str,
        typer.Argument(
            help="A pod or a workload, with or without its namespace/; or svc/NAME, path/NAME, channel/NAME."
        ),
    ],
    filename: Files,
    node: Annotated[str, typer.Argument(help="Ask about this node only.")] = "",
    at: Annotated[str, typer.Option(help="Why it fails at this time of the scenario, such as 14:05 or 10m.")] = "",
    node_shape: Shapes = None,
    scheduler_config: Scheduler = None,
    set_var: Variables = None,
    strict: Strict = False,
    *,
    view: View,
) -> None:
    """Why is this pod there, or Pending? Why did this Service fail?

    Gives the scheduler's score or refusal for each node, or the chain of causes in a scenario.
    Exits with 1 if no node can take the pod, if NODE cannot, or if the Service fails.
    """
    from gxsim.cli.answers import show_answer
    from gxsim.cli.output import variables_of
    from gxsim.model.notes import ABOUT_OUTAGES
    from gxsim.plan.explain import explain as explain_pod
    from gxsim.plan.explain_failure import ExplainedFailure
    from gxsim.report.answer import Answer
    from gxsim.report.causes import cause_grids, verdict
    from gxsim.report.document import tables_document
    from gxsim.report.planned import explained_grid, explained_sentences
    from gxsim.study.case import case_of

    case = case_of(filename, node_shape or (), variables_of(set_var), scheduler_config, strict=strict)
    explained = explain_pod(case, view.in_namespace(pod), node, at=at)
    if isinstance(explained, ExplainedFailure):
        facts = {"object": explained.object, "state": explained.state, "firstCause": explained.first_cause}
        shown = Answer(
            sentences=[verdict(explained)],
            grids=lambda: cause_grids(explained),
            document=lambda: tables_document(
                "ExplainResult", explained.tables.values(), **facts, atSeconds=explained.at_s
            ),
            beginning=explained.beginning,
            about=ABOUT_OUTAGES,
            is_of_namespace=True,
        )
        show_answer(shown, view)
        raise typer.Exit(1 if explained.state == "fails" else 0)
    choice = {"pod": explained.pod, "chosen": explained.chosen}
    shown = Answer(
        sentences=explained_sentences(explained),
        grids=lambda: [explained_grid(explained)],
        document=lambda: tables_document("ExplainResult", explained.tables.values(), **choice),
        is_of_namespace=True,
        beginning=explained.beginning,
    )
    show_answer(shown, view)
    raise typer.Exit(0 if any(explained.nodes.columns["fits"]) else 1)
