"""``gxsim alerts``: tests of alerting and recording rules."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.view import View, with_view
from gxsim.progress import SIMULATE, step


@with_view(has_namespaces=False)
def alerts(
    files: Annotated[
        list[Path],
        typer.Argument(metavar="FILE…", help="With --test: files of tests, as promtool test rules reads them."),
    ],
    test: Annotated[
        bool, typer.Option("--test", help="Run the tests in the files; one may name a scenario in place of its series.")
    ] = False,
    prometheus_version: Annotated[
        int | None,
        typer.Option(min=2, max=3, help="Evaluate as Prometheus 2 or 3; unless given that of the scenario, or else 3."),
    ] = None,
    junit: Annotated[Path | None, typer.Option(help="Write the checks as JUnit XML.")] = None,
    *,
    view: View,
) -> None:
    """Which alert fires after which failure, and who is notified?

    With --test, runs the unit tests of rules that promtool runs. Exits with 1 if a check fails.
    """
    if not test:
        raise typer.BadParameter("expected --test before the files of tests")
    _run_tests(files, prometheus_version, junit, view)


def _run_tests(files: list[Path], prometheus_version: int | None, junit: Path | None, view: View) -> None:
    from gxsim.cli.answers import show_answer
    from gxsim.report.commands.rule_tests import junit_checks, rule_tests_answer
    from gxsim.report.junit import junit_xml
    from gxsim.study.rule_tests import rule_tests
    from gxsim.whole_files import check_not_input, write_file

    with step(SIMULATE, "rule tests"):
        answer = rule_tests(files, prometheus_version=prometheus_version)
    if junit is not None:
        check_not_input([junit], answer.inputs, "name another file")
        write_file(junit, [junit_xml("gxsim alerts", junit_checks(answer)).encode()])
    show_answer(rule_tests_answer(answer, verbose=view.verbose), view)
    raise typer.Exit(0 if answer.passed else 1)
