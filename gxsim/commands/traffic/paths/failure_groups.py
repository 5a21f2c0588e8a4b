"""Group the failed requests of ``gxsim paths`` by step and cause."""

from typing import NamedTuple

from gxsim.commands.traffic.paths.simulate import PathsAnswer
from gxsim.traffic.results.request_failures import REQUEST_FAILURES
from gxsim.util.grouping import group_by


class FailureGroup(NamedTuple):
    """The requests that fail at one step for one cause, over all paths."""

    step: str
    cause: str
    is_certain: bool
    failed: int
    paths: tuple[str, ...]
    from_s: float


def group_failures(result: PathsAnswer) -> list[FailureGroup]:
    """Group the failed requests by step and cause, the largest group first."""
    grouped = group_by(REQUEST_FAILURES.read(result.tables), lambda row: (row.step, row.cause, row.certain))
    groups = [
        FailureGroup(
            *key,
            failed=sum(failure.failed for failure in failures),
            paths=tuple(dict.fromkeys(failure.path for failure in failures)),
            from_s=min(failure.from_s for failure in failures),
        )
        for key, failures in grouped.items()
    ]
    return sorted(groups, key=lambda group: -group.failed)
