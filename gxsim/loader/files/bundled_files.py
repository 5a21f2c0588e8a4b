"""Record files that are read late, so that worker machines without the user's disk can replay them.

These are traces, manifests that a fault applies, and the rule files of a prometheus.yml.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path
from typing import Any

from gxsim.errors import ScenarioError

FileBundle = dict[tuple[str, str], Any]  # (purpose, path) -> the result of reading, or its error

_BUNDLE: ContextVar[tuple[FileBundle, bool] | None] = ContextVar("carried", default=None)


@contextmanager
def use_bundle(files: FileBundle, *, has_disk: bool) -> Iterator[None]:
    """Record or replay the results of ``read_bundled`` within this context.

    With *has_disk*, files are read from disk and recorded in *files*. Without it, they are served from *files*.
    """
    token = _BUNDLE.set((files, has_disk))
    try:
        yield
    finally:
        _BUNDLE.reset(token)


def read_bundled[T](purpose: str, path: Path, read: Callable[[], T]) -> T:
    """Return the result of *read*, which loads *path*. Raises ScenarioError.

    Within ``use_bundle``, the result or error is recorded under *purpose* and *path*, and worker processes that cannot
    read files get that record instead.
    """
    if (context := _BUNDLE.get()) is None:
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
