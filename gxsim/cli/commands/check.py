"""``gxsim check``: find problems in the current state of a cluster."""

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from gxsim.cli.common.advice import check_out_folder, write_plan
from gxsim.cli.common.edits import Edits, with_edits
from gxsim.cli.common.finding_files import AllowUnrendered, CodeQuality, FindingFiles, Junit, Sarif, exit_code
from gxsim.cli.common.output import FailOn, Files, NoAutoscaling, Scheduler, Shapes, Strict, Variables, echo
from gxsim.cli.common.targets import MaxDowntime, Suites
from gxsim.cli.common.view import View, with_view
from gxsim.util.units import counted

if TYPE_CHECKING:
    from gxsim.commands.changes.check.proposed_exceptions import ProposedExceptions
    from gxsim.loader.case import Case

OUT_HELP = "Write the tried fixes as plan.yaml, and a Suite that accepts today's findings as exceptions.yaml.proposed."


@with_view()
@with_edits
def check(
    filename: Files,
    node_shape: Shapes = None,
    scheduler_config: Scheduler = None,
    set_var: Variables = None,
    strict: Strict = False,
    no_autoscaling: NoAutoscaling = False,
    fail_on: FailOn = "error",
    allow_unrendered: AllowUnrendered = False,
    suite: Suites = None,
    max_downtime: MaxDowntime = None,
    sarif: Sarif = None,
    junit: Junit = None,
    code_quality: CodeQuality = None,
    out: Annotated[Path | None, typer.Option(metavar="FOLDER", help=OUT_HELP, callback=check_out_folder)] = None,
    *,
    edits: Edits,
    view: View,
) -> None:
    """Find outages, single points of failure and pods that cannot restart.

    Also reports invalid manifests, broken routes, missing N-1 capacity, tight quotas, PDBs that block drains,
    ineffective selectors and privilege escalation, each with its file and line. Without nodes, it assumes
    three ample zones and does not judge capacity.

    Exits with 1 if a finding is an error, such as a missed recovery target, or as set by --fail-on. Exits with 2 if
    the releases that could not be rendered outnumber the workloads.
    """
    from gxsim.cli.common.answers import show_answer
    from gxsim.cli.common.output import variables_of
    from gxsim.commands.changes.check.check import check as check_cluster
    from gxsim.commands.changes.check.check import load_for_check
    from gxsim.commands.changes.check.report.screen import check_answer
    from gxsim.util.atomic_write import check_not_input

    files = FindingFiles(sarif, junit, code_quality)
    check_not_input(
        filter(None, files), filter(None, (*filename, *(suite or ()), scheduler_config)), "name another file"
    )
    variables = variables_of(set_var)
    case = load_for_check(
        filename, node_shape or (), variables, scheduler_config, strict=strict, autoscaling=not no_autoscaling
    )
    case = edits.made_to(case, view, variables, strict=strict)
    run = partial(check_cluster, case, namespace=view.namespace, fail_on=fail_on, allow_unrendered=allow_unrendered)
    checked = run(suite=suite, max_downtime=max_downtime)
    view = view.with_changes({"--suite": suite or (), "--max-downtime": [max_downtime] if max_downtime else ()})
    show_answer(check_answer(checked, with_fixes=not view.quiet), view)
    files.write(checked.findings, checked.beginning.file_names, command="check", fail_on=fail_on)
    if out:
        from gxsim.commands.changes.check.proposed_exceptions import propose_for_check

        _write_exceptions(propose_for_check(checked, lambda extended: run(suite=extended)), out, case)
        for line in write_plan(checked, case, out):
            echo(line, err=True)
    raise typer.Exit(exit_code(checked.all_findings, fail_on) or int(checked.fails))


def _write_exceptions(proposed: ProposedExceptions, folder: Path, case: Case) -> None:
    """Write the exceptions, and leave the rest of *folder* alone, since it may hold the patches of ``survive``."""
    from gxsim.report.common.answer import STATUS_WORDS
    from gxsim.report.common.patch_files import EXCEPTIONS, format_proposed_suite
    from gxsim.report.page.files import write_texts

    texts = {EXCEPTIONS: format_proposed_suite(proposed.exceptions)}
    write_texts(texts, folder, case, replaces_run=False, replaces_patches=False)
    echo(f"Written: {folder / EXCEPTIONS} ({counted(len(proposed.exceptions), 'exception')})", err=True)
    if proposed.exceptions:
        steps = "Review it, remove .proposed from its name and add it with -f."
        echo(f"{steps} The verdict is then {STATUS_WORDS[proposed.verdict]}.", err=True)
