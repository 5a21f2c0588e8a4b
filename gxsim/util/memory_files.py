"""Inputs that exist only in memory, such as the snapshot of a live cluster. They are named like any other file."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from msgspec import Struct

LIVE_FILE = "<live>"  # the name of the snapshot of a live cluster, as shown in findings and errors
DICT_PREFIX = "<dict "  # starts the name of the file that stands for a Python dict


class MemoryFile(Struct, frozen=True):
    """The file *name*, whose content *read* returns. *options* stand for ``-f NAME`` in a suggested command."""

    name: str
    read: Callable[[], bytes]
    options: tuple[str, ...]


_mounted: ContextVar[tuple[MemoryFile, ...]] = ContextVar("mounted", default=())


def is_live() -> bool:
    """Return True if the snapshot of a live cluster is mounted."""
    return any(file.name == LIVE_FILE for file in _mounted.get())


@contextmanager
def mounted(*files: MemoryFile) -> Iterator[None]:
    """Make *files* readable by name within the block."""
    with _mounted.set((*files, *_mounted.get())):
        yield


def count_mounted() -> int:
    return len(_mounted.get())


def find_memory_file(path: object) -> MemoryFile | None:
    """Return the mounted file that *path* names, if any."""
    return next((file for file in _mounted.get() if file.name == str(path)), None)


def find_memory_files(paths: Iterable[object]) -> tuple[MemoryFile, ...]:
    """Return the mounted files among *paths*. A result that reads them later must keep them, and mount them again."""
    return tuple(filter(None, map(find_memory_file, paths)))
