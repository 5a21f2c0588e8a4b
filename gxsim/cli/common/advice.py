"""The options that search for fixes and apply them."""

from collections.abc import Sequence
from typing import Annotated

import typer

lazy from gxsim.analysis.fixes.remediation.second_replica import confirm_replicas
lazy from gxsim.loader.case import Case

ConfirmedReplicas = Annotated[
    list[str] | None,
    typer.Option(
        "--confirm-replica",
        metavar="WORKLOAD",
        help="Confirm that this workload can run as two pods, so that the fixes give it a second replica. Repeatable.",
    ),
]
Advise = Annotated[
    bool | None,
    typer.Option(
        "--advise/--no-advise",
        help="Try the fixes of all risks without a limit, or try none.",
        show_default=False,
    ),
]


def with_confirmed_replicas(case: Case, names: Sequence[str] | None, namespace: str) -> Case:
    """Return *case* with the values of ``--confirm-replica``. Raises ScenarioError."""
    if not names:
        return case
    return confirm_replicas(case, names, namespace)
