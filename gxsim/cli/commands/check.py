"""``gxsim check``: find problems in the current state of a cluster."""

from functools import partial

import typer

from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.finding_files import AllowUnrendered, CodeQuality, FindingFiles, Junit, Sarif
from gxsim.cli.common.output import FailOn, Files, echo
from gxsim.cli.common.output_paths import with_output_folder
from gxsim.cli.common.targets import MaxDowntime, Suites
from gxsim.cli.common.view import View
from gxsim.util.output_folder import OutputFolder
from gxsim.util.output_record import EXCEPTIONS, PLAN_FILES
from gxsim.util.units import counted
lazy from gxsim.cli.common.answers import preview_findings, show_answer
lazy from gxsim.commands.changes.check.check import CheckResult, ProposedExceptions, load_for_check, propose_for_check
lazy from gxsim.commands.changes.check.check import check as check_cluster
lazy from gxsim.commands.changes.check.report.screen import check_answer
lazy from gxsim.commands.report.folder_contents import build_plan_contents
lazy from gxsim.loader.case import Case
lazy from gxsim.report.common.answer import STATUS_WORDS
lazy from gxsim.report.common.patch_files import format_proposed_suite
lazy from gxsim.report.page.files import list_inputs

OUT_HELP = "Write the tried fixes as plan.yaml, and a Suite that accepts today's findings as exceptions.yaml.proposed."


@with_cluster_input()
@with_output_folder(OUT_HELP, (*PLAN_FILES, EXCEPTIONS))
def check(
    filename: Files,
    fail_on: FailOn = "error",
    allow_unrendered: AllowUnrendered = False,
    suite: Suites = None,
    max_downtime: MaxDowntime = None,
    sarif: Sarif = None,
    junit: Junit = None,
    code_quality: CodeQuality = None,
    out: OutputFolder | None = None,
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Find outages, single points of failure and pods that cannot restart.

    Also reports invalid manifests, broken routes, missing N-1 capacity, tight quotas, PDBs that block drains,
    ineffective selectors and privilege escalation, each with its file and line. Without nodes, it assumes
    three ample zones and does not judge capacity.

    Exits with 1 if a finding is an error, such as a missed recovery target, or as set by --fail-on. Exits with 2 if
    the releases that could not be rendered outnumber the workloads.
    """
    files = FindingFiles(sarif, junit, code_quality)
    case = inputs.apply_edits(load_for_check(filename, inputs.loading))
    run = partial(check_cluster, case, namespace=view.namespace, fail_on=fail_on, allow_unrendered=allow_unrendered)
    is_brief = view.is_default_screen and not (out or sarif or junit or code_quality)
    checked = run(suite=suite, max_downtime=max_downtime, brief=is_brief)
    view = view.with_changes({"--suite": suite or (), "--max-downtime": [max_downtime] if max_downtime else ()})
    preview_findings(checked, view)
    show_answer(check_answer(checked, with_fixes=not view.quiet), view)
    files.write(checked.findings, checked.beginning.file_names, command="check", fail_on=fail_on)
    if out:
        _write_files(checked, propose_for_check(checked, lambda extended: run(suite=extended)), out, case)
    raise typer.Exit(checked.exit_code)


def _write_files(checked: CheckResult, proposed: ProposedExceptions, out: OutputFolder, case: Case) -> None:
    """Write the *proposed* exceptions and the plan for *checked*, and say how to use them."""
    plan = build_plan_contents(checked, case, out.path)
    out.write({EXCEPTIONS: format_proposed_suite(proposed.exceptions), **plan.texts}, list_inputs(case))
    echo(f"Written: {out.path / EXCEPTIONS} ({counted(len(proposed.exceptions), 'exception')})", err=True)
    if proposed.exceptions:
        steps = "Review it, remove .proposed from its name and add it with -f."
        echo(f"{steps} The verdict is then {STATUS_WORDS[proposed.verdict]}.", err=True)
    echo(*plan.instructions, err=True)
