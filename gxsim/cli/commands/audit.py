"""``gxsim audit``: check documented statements against the cluster."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import MoreFiles, echo
from gxsim.cli.common.output_paths import with_output_folder
from gxsim.cli.common.view import View
from gxsim.util.output_folder import OutputFolder
from gxsim.util.output_record import REPORT_FILES
from gxsim.util.sentences import Option
lazy from gxsim.cli.common.answers import show_answer
lazy from gxsim.commands.report.render import render
lazy from gxsim.commands.studies.audit.audit import run_audit
lazy from gxsim.commands.studies.audit.report.page import audit_files
lazy from gxsim.report.page.files import list_inputs, summary


@with_cluster_input(without=["scheduler", "autoscaling"], has_namespaces=False)
@with_output_folder("Write an HTML report and the tables.", REPORT_FILES)
def audit(
    path: Annotated[
        str,
        typer.Argument(help="A Claims file, a folder with a claims.yaml, or gx.", show_default=False),
    ] = "",
    filename: MoreFiles = None,
    claims: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="Use this Claims file. A statement without a measure inherits it by id."),
    ] = None,
    record: Annotated[
        list[str] | None,
        typer.Option(metavar="INPUT", help="Also check a recorded cluster, such as a snapshot, or none. Repeatable."),
    ] = None,
    only: Annotated[
        list[str] | None, typer.Option(metavar="ID", help="Check only these statements; * is a wildcard. Repeatable.")
    ] = None,
    fail_on: Annotated[
        str,
        typer.Option(
            metavar="contradicted|depends|never",
            help="Exit with 1 on this verdict or worse. For the record, only contradicted counts.",
        ),
    ] = "contradicted",
    out: OutputFolder | None = None,
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Check the statements of your documentation against the cluster.

    Each statement holds, is contradicted, or depends on something that the input lacks. Exits with 1 if the model or
    the recorded cluster contradicts a statement.
    """
    paths: list[str | Path] = [*filter(None, [path]), *(filename or ())]
    if not (paths or claims):
        raise typer.BadParameter("give a Claims file, a folder with a claims.yaml, or the bundled example gx")
    result = run_audit(
        paths, inputs.loading, inputs.edits.given, claims=claims, record=record or (), only=only or (), fail_on=fail_on
    )
    arguments: list[str | Option] = [str(path)] if path else []
    arguments += [Option("--claims", str(claims))] if claims else []
    arguments += [Option("--record", str(file)) for file in record or ()]
    show_answer(render(result, arguments=arguments), view, reserved_lines=1 if out else 0)
    if out is not None:
        texts = audit_files(result)
        out.write(texts, list_inputs(result.case))
        echo(f"Written: {summary(texts, out.path)}", err=not view.is_terminal)
    raise typer.Exit(1 if result.fails else 0)
