"""``gxsim whatif``: check a change before it is made."""

import typer

from gxsim.cli.common.after import AFTER_HELP, AfterOptions, By, SortBy, write_changed_cluster
from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import FailOn, Files, echo
from gxsim.cli.common.output_paths import with_output_folder
from gxsim.cli.common.targets import MaxDowntime, Suites
from gxsim.cli.common.view import View
from gxsim.util.output_folder import OutputFolder
from gxsim.util.output_record import AFTER, PLAN_FILES
from gxsim.util.progress import SIMULATE, step
lazy from gxsim.cli.common.answers import preview_findings, show_answer
lazy from gxsim.commands.changes.review.findings import check_fail_on
lazy from gxsim.commands.changes.whatif.report.screen import whatif_answer
lazy from gxsim.commands.changes.whatif.whatif import simulate_change


@with_cluster_input()
@with_output_folder(AFTER_HELP, (AFTER, *PLAN_FILES))
def whatif(
    filename: Files,
    by: By = "",
    sort_by: SortBy = "",
    out: OutputFolder | None = None,
    fail_on: FailOn = "error",
    suite: Suites = None,
    max_downtime: MaxDowntime = None,
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Check a change of replicas, fields or nodes before you make it.

    Applies the changes in this order: --add-node, --apply, --set, --scale, --with, --grow, --load, --remove-node.
    Unchanged pods stay on their nodes. The findings are those of diff.

    Exits with 1 if the answer is UNSAFE or DATA LOSS, a pod becomes Pending or is rejected, a Service goes down in the
    rollout, or a recovery target is violated. --max-downtime allows shorter outages and fails on longer ones. With
    --fail-on never, it always exits with 0.
    """
    check_fail_on(fail_on)
    with step(SIMULATE, "the change"):
        result = simulate_change(filename, inputs.loading, inputs.changes, suite=suite, max_downtime=max_downtime)
        preview_findings(result, view, namespace=view.namespace)
        answer = whatif_answer(result, view.namespace)
    answer, snapshot = AfterOptions(by, sort_by, out).apply(answer, result, view)
    written = write_changed_cluster(result, result.final_state.case, snapshot, out) if out else []
    show_answer(answer, view, reserved_lines=len(written))
    echo(*written, err=True)
    raise typer.Exit(1 if result.fails_on(fail_on, view.namespace) else 0)
