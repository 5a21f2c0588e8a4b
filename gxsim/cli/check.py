"""``gxsim check``: what is wrong with a cluster as it is."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.output import FailOn, Files, Scheduler, Shapes, Strict, Variables
from gxsim.cli.view import View, with_view


@with_view()
def check(
    filename: Files,
    node_shape: Shapes = None,
    scheduler_config: Scheduler = None,
    set_var: Variables = None,
    strict: Strict = False,
    fail_on: FailOn = "error",
    suite: Annotated[Path | None, typer.Option(metavar="FILE", help="A BenchSuite, for its exceptions.")] = None,
    *,
    view: View,
) -> None:
    """What is wrong already?

    Lists by damage, each with its file and line: paths by which a compromised pod reaches cluster-admin, accounts
    with too much power, and pods that violate Pod Security. Reads files only, and needs no nodes.
    Exits with 1 if a finding is an error.
    """
    from gxsim.cli.answers import show_answer
    from gxsim.cli.output import variables_of
    from gxsim.gate.check import check as check_cluster
    from gxsim.report.commands.check import check_answer

    checked = check_cluster(
        filename,
        namespace=view.namespace,
        node_shapes=node_shape or (),
        scheduler=scheduler_config,
        variables=variables_of(set_var),
        strict=strict,
        fail_on=fail_on,
        suite=suite,
    )
    show_answer(check_answer(checked, full=view.verbose), view)
    raise typer.Exit(1 if checked.fails else 0)
