"""Group the failed requests of ``gxsim paths`` by step and cause."""

from collections import defaultdict
from typing import NamedTuple

from gxsim.commands.traffic.paths.simulate import PathsAnswer
from gxsim.traffic.results.request_failures import REQUEST_FAILURES, RequestFailureRow


class FailureGroup(NamedTuple):
    """The requests that fail at one step for one cause, over all paths."""

    step: str
    cause: str
    is_certain: bool
    failed: int
    paths: tuple[str, ...]
    from_s: float
    to_s: float


def group_failures(result: PathsAnswer) -> list[FailureGroup]:
    """Group the failed requests by step and cause, the largest group first."""
    grouped = defaultdict[tuple[str, str, bool], list[RequestFailureRow]](list)
    for failure in REQUEST_FAILURES.read(result.tables):
        grouped[failure.step, failure.cause, failure.certain].append(failure)
    groups = [
        FailureGroup(
            *key,
            failed=sum(failure.failed for failure in failures),
            paths=tuple(dict.fromkeys(failure.path for failure in failures)),
            from_s=min(failure.from_s for failure in failures),
            to_s=max(failure.to_s for failure in failures),
        )
        for key, failures in grouped.items()
    ]
    return sorted(groups, key=lambda group: -group.failed)
