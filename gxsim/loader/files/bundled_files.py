"""Files that are read only when a Case is made or run, kept for machines that do not have them.

They are traces, manifests that a fault applies, and the rule files of a prometheus.yml.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path
from typing import Any, TypeVar

from gxsim.errors import ScenarioError

T = TypeVar("T")
Carried = dict[tuple[str, str], Any]  # by purpose and path: what reading gave, or its error

_CARRIED: ContextVar[tuple[Carried, bool] | None] = ContextVar("carried", default=None)


@contextmanager
def carrying(files: Carried, *, has_disk: bool) -> Iterator[None]:
    """Within, what is read is added to *files* where the machine *has the disk* of the user, else taken from them."""
    token = _CARRIED.set((files, has_disk))
    try:
        yield
    finally:
        _CARRIED.reset(token)


def carried(purpose: str, path: Path, read: Callable[[], T]) -> T:
    """What *read* gives of *path*, or gave where the file is; raises ScenarioError."""
    if (context := _CARRIED.get()) is None:
        return read()
    (files, has_disk), key = context, (purpose, path.as_posix())
    if has_disk:
        try:
            files[key] = read()
        except ScenarioError as error:
            files[key] = error
    if key not in files:
        raise ScenarioError(
            str(path), "was not loaded before the study started, and worker processes cannot read files"
        )
    if isinstance(result := files[key], ScenarioError):
        raise ScenarioError(*result.args)
    return result
