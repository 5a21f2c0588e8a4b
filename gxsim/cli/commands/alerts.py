"""``gxsim alerts``: simulate alerts and notifications, or run rule unit tests."""

from pathlib import Path
from typing import Annotated
lazy from collections.abc import Iterable, Sequence

import typer

from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import MoreFiles
from gxsim.cli.common.view import View
from gxsim.util.progress import SIMULATE, step
lazy from gxsim.cli.common.answers import show_answer
lazy from gxsim.commands.failures.alerts.alerts import alerts as simulate_alerts
lazy from gxsim.commands.failures.alerts.report.rule_tests import junit_checks
lazy from gxsim.commands.failures.alerts.report.screen import alerts_checks
lazy from gxsim.commands.failures.alerts.result import Alerting
lazy from gxsim.commands.failures.alerts.rule_tests import RuleTests, rule_tests
lazy from gxsim.commands.report.render import render
lazy from gxsim.report.text.junit import JUnitCase, junit_xml
lazy from gxsim.util.atomic_write import check_output_file, write_file


@with_cluster_input(without=["scheduler"])
def alerts(
    files: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="[SCENARIO]",
            help="Scenario file or bundled name such as gx/node-loss. With --test, test files.",
            show_default=False,
        ),
    ] = None,
    filename: MoreFiles = None,
    matrix: Annotated[
        bool, typer.Option("--matrix", help="Simulate the standard failures instead of the scenario's faults.")
    ] = False,
    test: Annotated[
        bool,
        typer.Option("--test", help="Run promtool rule tests. A test may take its series from a scenario."),
    ] = False,
    prometheus_version: Annotated[
        int | None,
        typer.Option(min=2, max=3, help="Evaluate as Prometheus 2 or 3. Default: the version in the input, or 3."),
    ] = None,
    junit: Annotated[Path | None, typer.Option(help="Write expectations or checks as JUnit XML.")] = None,
    seed: Annotated[int | None, typer.Option(min=0, help="Random seed; overrides that of the Scenario.")] = None,
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Check which failures fire an alert and who is notified.

    Without a scenario, each node, zone, workload and control-plane component fails for an hour, one at a time.
    -n limits these failures to one namespace. Exits with 1 if an alert expectation or a --test check fails.
    """

    result: RuleTests | Alerting
    if test:
        others: dict[str, object] = {"-f": filename, "--matrix": matrix, "--node-shape": inputs.loading.node_shapes}
        others |= {
            "--set-var": inputs.loading.variables,
            "--no-autoscaling": not inputs.loading.autoscaling,
            "--strict": inputs.loading.strict,
        }
        others |= {"--seed": seed is not None, "-n": view.namespace, **inputs.edits.options}
        if option := next(filter(others.get, others), ""):
            raise typer.BadParameter(f"{option} has no effect with --test; test files name their own rules and series")
        if not files:
            raise typer.BadParameter("--test requires at least one test file")
        with step(SIMULATE, "rule tests"):
            result = rule_tests([*map(Path, files)], prometheus_version=prometheus_version)
        if junit is not None:
            _write_junit(junit, junit_checks(result), result.inputs)
    else:
        scenario, *more = files or [""]
        if more:
            raise typer.BadParameter(
                f"expected one scenario; use -f {more[0]} for more input, or --test for test files"
            )
        case = inputs.load_scenario(scenario, filename)
        matrix = matrix or case.document is None or not (scenario or case.scenario.faults)
        result = simulate_alerts(
            case, matrix=matrix, seed=seed, namespace=view.namespace, prometheus_version=prometheus_version
        )
        if junit is not None:
            _write_junit(junit, alerts_checks(result), result.case.file_names)
    show_answer(render(result), view)
    raise typer.Exit(0 if result.passed else 1)


def _write_junit(file: Path, checks: Sequence[JUnitCase], inputs: Iterable[str]) -> None:
    check_output_file(file, inputs)  # the rule files are known only now
    write_file(file, [junit_xml("gxsim alerts", checks).encode()])
