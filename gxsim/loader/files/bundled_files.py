"""Record what files held, so that it can be replayed without the user's disk.

The workers of a study replay the files that are read late: traces, manifests that a fault applies, and the rule files
of a prometheus.yml. A notebook's Cluster replays all its input when a change makes it load again.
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

    Results are served from *files*. With *has_disk*, those that it lacks are read from disk and recorded there.
    """
    with _BUNDLE.set((files, has_disk)):
        yield


def read_bundled[T](purpose: str, path: Path, read: Callable[[], T]) -> T:
    """Return the result of *read*, which loads *path*. Raises ScenarioError.

    Within ``use_bundle``, the result or error is recorded under *purpose* and *path*. It is not read again, so *read*
    must return all that it finds.
    """
    if (context := _BUNDLE.get()) is None:
        return read()
    (files, has_disk), key = context, (purpose, path.as_posix())
    if has_disk and (key not in files or isinstance(files[key], ScenarioError)):
        try:
            files[key] = read()
        except ScenarioError as error:
            files[key] = error
            raise
    if key not in files:
        raise ScenarioError(
            str(path), "was not loaded before the study started, and worker processes cannot read files"
        )
    if isinstance(result := files[key], ScenarioError):
        raise ScenarioError(*result.args)
    return result
