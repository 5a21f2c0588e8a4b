"""Files that are written whole or not at all: a run that ends early leaves the earlier files as they were."""

import errno
import os
import shutil
from collections.abc import Iterable, Mapping
from contextlib import ExitStack
from pathlib import Path

from gxsim.errors import ScenarioError


def check_folder(folder: Path, subject: Path) -> None:
    """Raise ScenarioError about *subject* if nothing can be written in *folder*: before the work that takes long.

    A folder that is missing is made later.
    """
    try:
        real = _resolved(folder)
    except OSError as error:
        raise ScenarioError(str(subject), f"cannot be written: {error.strerror}") from None
    there = next(place for place in (real, *real.parents) if place.exists())
    if not (there.is_dir() and os.access(there, os.W_OK)):
        problem = f"no write permission in {there}" if there.is_dir() else f"{there.name} is not a folder"
        raise ScenarioError(str(subject), f"cannot be written: {problem}")


def check_not_input(outputs: Iterable[Path], inputs: Iterable[str | Path], remedy: str) -> None:
    """Raise ScenarioError, which ends with *remedy*, for the first of *outputs* that is one of the files *inputs*."""
    present = [(path, path.stat()) for path in outputs if os.path.isfile(path)]
    for of_input in map(os.stat, filter(os.path.isfile, inputs if present else ())):
        for path, of_output in present:
            if os.path.samestat(of_output, of_input):
                raise ScenarioError(str(path), f"is an input file and would be overwritten; {remedy}")


def write_file(path: Path, content: Iterable[bytes], *, private: bool = False) -> None:
    """Write *content* to *path*, whose folder is made if it is missing; raises ScenarioError if that cannot be.

    Only its owner may read a *private* file.
    """
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        if _is_written_in_place(path):
            with path.open("wb") as file:
                file.writelines(content)
        else:
            write_files({path: content}, private=private)
    except OSError as error:
        raise ScenarioError(str(path), f"cannot be written: {error.strerror}") from None


def append_to_file(path: Path, content: bytes) -> None:
    """Add *content* at the end of *path*, which is made with its folder if missing; raises ScenarioError."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("ab") as file:
            file.write(content)
    except OSError as error:
        raise ScenarioError(str(path), f"cannot be written: {error.strerror}") from None


def write_files(contents: Mapping[Path, Iterable[bytes]], gone: Iterable[Path] = (), *, private: bool = False) -> None:
    """Write *contents* by path and delete the files *gone*: all of it, or nothing. Raises OSError.

    Each file is complete beside its place before the first is put there. Only its owner may read a *private* one.
    """
    contents = {_resolved(path): content for path, content in contents.items()}  # a link goes on to name the file
    changed = [*contents, *(path for path in gone if path.exists())]
    with ExitStack() as leftovers:
        for path in changed:
            for other in (_new(path), _old(path)):
                leftovers.callback(other.unlink, missing_ok=True)
        for path, content in contents.items():
            with open(_new(path), "wb", opener=_opened_private if private else None) as file:
                if path.exists() and not private:
                    shutil.copymode(path, _new(path))
                file.writelines(content)
                file.flush()
                os.fsync(file.fileno())
        _put_in_place(changed)


def _resolved(path: Path) -> Path:
    """*path* without links; raises OSError for a loop, for which ``Path.resolve`` has no one way in all versions."""
    real = Path(os.path.realpath(path))
    if any(map(os.path.islink, (real, *real.parents))):
        raise OSError(errno.ELOOP, "the path contains a symbolic link loop", str(path))
    return real


def _opened_private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)


def _put_in_place(paths: Iterable[Path]) -> None:
    """Replace each of *paths* by the new file beside it, or delete it if there is none; a failure changes nothing."""
    begun = []
    try:
        for path in paths:
            _old(path).unlink(missing_ok=True)
            if path.exists():
                _keep(path, _old(path))
            begun.append(path)
            if _new(path).exists():
                _new(path).replace(path)
            else:
                path.unlink()
    except BaseException:
        for path in begun:
            if _old(path).exists():
                _old(path).replace(path)
            else:
                path.unlink(missing_ok=True)
        raise


def _keep(path: Path, other: Path) -> None:
    """A second name for the file at *path*, or a copy where the disk knows no links."""
    try:
        other.hardlink_to(path)
    except OSError:
        shutil.copy2(path, other)


def _is_written_in_place(path: Path) -> bool:
    """Whether *path* is a pipe or device such as /dev/stdout, or a file in a folder where no other can be made."""
    is_device = path.absolute().parts[:2] == (os.sep, "dev") or (path.exists() and not path.is_file())
    return is_device or (path.is_file() and not os.access(path.resolve().parent, os.W_OK))


# Names begin with a dot, so that a file is no input if it is left behind.
def _new(path: Path) -> Path:
    return path.with_name(f".{path.name}.{os.getpid()}")


def _old(path: Path) -> Path:
    return path.with_name(f".{path.name}.{os.getpid()}.old")
