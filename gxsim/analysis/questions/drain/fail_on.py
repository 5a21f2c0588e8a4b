"""The conditions on which a drain or an upgrade fails a pipeline. The command line reads them without loading more."""

from collections.abc import Sequence
from enum import StrEnum

from gxsim.errors import Argument, ScenarioError


class DrainFailure(StrEnum):
    """A choice of ``drain --fail-on``."""

    blocked = "blocked"
    severe = "severe"
    quorum = "quorum"
    error = "error"
    warning = "warning"
    never = "never"


# Not every error counts. A cluster with one control-plane node loses quorum in every upgrade, and could never pass.
DEFAULT_FAILURES = (DrainFailure.blocked, DrainFailure.severe)


def parse_failures(fail_on: str | Sequence[str] | None) -> tuple[DrainFailure, ...]:
    """Return the choices that *fail_on* names, or else the default. Raises ScenarioError for an invalid one."""
    names = [fail_on] if isinstance(fail_on, str) else list(fail_on or DEFAULT_FAILURES)
    for name in names:
        if name not in DrainFailure.__members__:
            raise ScenarioError(Argument("fail_on"), f"expected one of {', '.join(DrainFailure)}, got {name!r}")
    if DrainFailure.never in names and len(set(names)) > 1:
        raise ScenarioError(Argument("fail_on"), "never contradicts the other choices; give it alone")
    return tuple(map(DrainFailure, names))
