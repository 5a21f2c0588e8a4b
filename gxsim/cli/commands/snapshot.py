"""``gxsim snapshot``: save a live cluster to one file."""

import math
import os
import sys
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.common.live import Context, Kubeconfig
from gxsim.cli.common.output import echo, stopped_code
from gxsim.report.progress import without_progress
lazy from gxsim.cli.common.answers import show_summary
lazy from gxsim.commands.inputs.snapshot.exported_files import read_exported_objects
lazy from gxsim.commands.inputs.snapshot.kubectl import Connection
lazy from gxsim.commands.inputs.snapshot.live import list_cluster
lazy from gxsim.commands.inputs.snapshot.report import snapshot_answer
lazy from gxsim.commands.inputs.snapshot.same_answers import build_snapshot
lazy from gxsim.commands.inputs.snapshot.snapshot_file import (
    check_name,
    read_names,
    write_file,
    write_names,
    write_stream,
)
lazy from gxsim.util.atomic_write import check_output_file
lazy from gxsim.util.units import duration_s

STDOUT = "-"


def snapshot(
    file: Annotated[
        str,
        typer.Argument(
            help="A .json or .json.gz file, or - for standard output. Defaults to cluster.json, or to standard output "
            "if that is redirected.",
            show_default=False,
        ),
    ] = "",
    context: Context = "",
    namespace: Annotated[
        str, typer.Option("--namespace", "-n", help="Save only this namespace and the cluster-scoped objects.")
    ] = "",
    anonymise: Annotated[
        bool,
        typer.Option(
            "--anonymise",
            "--anonymize",
            help="Replace names, addresses and images, and keep only the fields that gxsim reads.",
        ),
    ] = False,
    names: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE",
            help="With --anonymise, save the name mapping here. Later snapshots with this file use the same names.",
        ),
    ] = None,
    filename: Annotated[
        list[Path] | None,
        typer.Option("--filename", "-f", help="Read these exports or manifests instead of a live cluster. Repeatable."),
    ] = None,
    keep_values: Annotated[
        bool, typer.Option("--keep-values", help="Do not redact any value. Keep such a file private.")
    ] = False,
    kubeconfig: Kubeconfig = None,
    request_timeout: Annotated[str, typer.Option(metavar="DURATION", help="Timeout of each API request.")] = "60s",
) -> None:
    """Save a live cluster to one file.

    Runs read-only commands through your kubectl. Secrets are not read. From ConfigMaps, only references to Services
    are kept. Other text that could be a credential is redacted. To replace names too, use --anonymise.
    """
    if filename and (context or namespace or kubeconfig):
        raise typer.BadParameter("-f cannot be combined with --kubeconfig, --context or --namespace")
    if names and not anonymise:
        raise typer.BadParameter("--names needs --anonymise")
    if keep_values and anonymise:
        raise typer.BadParameter("--keep-values and --anonymise cannot be combined")
    timeout_s = _parse_timeout(request_timeout)
    connection = Connection(context=context or "", kubeconfig=kubeconfig, request_timeout_s=timeout_s)
    file = file or ("cluster.json" if sys.stdout.isatty() else STDOUT)
    path = None if file == STDOUT else Path(file)
    inputs = filename or []
    _check_outputs(path, names, inputs)
    try:
        if filename:
            objects, origin = read_exported_objects(filename, anonymise=anonymise)
        else:
            objects, origin = list_cluster(connection, namespace, partial(echo, err=True))
        known = read_names(names) if names else {}
        built = build_snapshot(objects, origin, inputs, anonymise=anonymise, known_names=known, keep_values=keep_values)
        if names:
            write_names(built.replacements, names)
        if path:
            write_file(built.objects, built.header, path, private=not anonymise)
        else:
            with without_progress():
                write_stream(built.objects, built.header, sys.stdout.fileno())
    except KeyboardInterrupt as interrupt:
        echo("Stopped; nothing was written.", err=True)
        raise typer.Exit(stopped_code(interrupt)) from None
    origin, file = replace(origin, gaps=built.header.gaps), str(path or "")
    answer = snapshot_answer(
        built.objects, origin, file, redactions=built.redactions, anonymise=anonymise, keep_values=keep_values
    )
    show_summary(answer, err=True)


def _parse_timeout(text: str) -> float:
    with suppress(ValueError):
        if 0 < (timeout_s := duration_s(text)) < math.inf:
            return timeout_s
    raise typer.BadParameter(f"--request-timeout: expected a duration above 0, such as 2m, got {text!r}")


def _check_outputs(path: Path | None, names: Path | None, inputs: list[Path]) -> None:
    """Reject unusable output files before the cluster is contacted."""
    if names and path and os.path.realpath(names) == os.path.realpath(path):
        raise typer.BadParameter(f"FILE and --names are both {path}; choose different files")
    if path:
        check_name(path)
    for output in filter(None, (path, names)):
        check_output_file(output, inputs)
