"""Write files atomically, so that an interrupted run leaves the previous files intact."""

import errno
import os
import shutil
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path

from gxsim.errors import ScenarioError


@contextmanager
def explain_write_errors(subject: Path) -> Iterator[None]:
    """Turn an OSError within the block into the ScenarioError that *subject* cannot be written."""
    try:
        yield
    except OSError as error:
        raise ScenarioError(str(subject), f"cannot be written: {error.strerror}") from None


def check_folder(folder: Path, subject: Path) -> None:
    """Raise ScenarioError about *subject* if *folder* is not writable. Call this before long-running work.

    A missing folder is fine if it can be created.
    """
    with explain_write_errors(subject):
        real = _resolved(folder)
    existing = next(place for place in (real, *real.parents) if place.exists())
    if not (existing.is_dir() and os.access(existing, os.W_OK)):
        problem = f"no write permission in {existing}" if existing.is_dir() else f"{existing.name} is not a folder"
        raise ScenarioError(str(subject), f"cannot be written: {problem}")


def check_not_input(outputs: Iterable[Path], inputs: Iterable[str | Path], remedy: str) -> None:
    """Raise ScenarioError, ending with *remedy*, if any of *outputs* is the same file as one of *inputs*."""
    present = [(path, path.stat()) for path in outputs if os.path.isfile(path)]
    for input_stat in map(os.stat, filter(os.path.isfile, inputs if present else ())):
        for path, output_stat in present:
            if os.path.samestat(output_stat, input_stat):
                raise ScenarioError(str(path), f"is an input file and would be overwritten; {remedy}")


def check_output_file(file: Path, inputs: Iterable[str | Path]) -> None:
    """Raise ScenarioError if *file* cannot be written or is one of *inputs*. Call this before long-running work."""
    if file.is_dir():
        raise ScenarioError(str(file), "is a folder; name a file")
    if not _is_written_in_place(file):
        check_folder(file.parent, file)
    check_not_input([file], inputs, "name another file")


def write_file(path: Path, content: Iterable[bytes], *, private: bool = False) -> None:
    """Write *content* to *path* atomically, creating its folder if needed. Raises ScenarioError on failure.

    A *private* file is readable only by its owner.
    """
    with explain_write_errors(path):
        path.parent.mkdir(parents=True, exist_ok=True)
        if _is_written_in_place(path):
            with path.open("wb") as file:
                file.writelines(content)
        else:
            write_files({path: content}, private=[path] if private else ())


def append_to_file(path: Path, content: bytes) -> None:
    """Append *content* to *path*, creating the file and its folder if needed. Raises ScenarioError on failure."""
    with explain_write_errors(path):
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("ab") as file:
            file.write(content)


def write_files(
    contents: Mapping[Path, Iterable[bytes]], gone: Iterable[Path] = (), *, private: Collection[Path] = ()
) -> None:
    """Write *contents* by path and delete the files in *gone*, all or nothing. Raises OSError on failure.

    Every file is fully written to a temporary name before the first is renamed. The *private* ones are readable only
    by their owner.
    """
    contents = {_resolved(path): content for path, content in contents.items()}  # write through symlinks
    private = {_resolved(path) for path in private}
    changed = [*contents, *(path for path in gone if path.exists())]
    with ExitStack() as leftovers:
        for path in changed:
            for other in (_temporary_path(path), _backup_path(path)):
                leftovers.callback(other.unlink, missing_ok=True)
        for path, content in contents.items():
            with open(_temporary_path(path), "wb", opener=_open_private if path in private else None) as file:
                if path.exists() and path not in private:
                    shutil.copymode(path, _temporary_path(path))
                file.writelines(content)
                file.flush()
                os.fsync(file.fileno())
        _commit(changed)


def _resolved(path: Path) -> Path:
    """Resolve the symlinks in *path*.

    Raises OSError for a loop, which ``Path.resolve`` reports differently by version.
    """
    real = Path(os.path.realpath(path))
    if any(map(os.path.islink, (real, *real.parents))):
        raise OSError(errno.ELOOP, "the path contains a symbolic link loop", str(path))
    return real


def _open_private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)


def _commit(paths: Iterable[Path]) -> None:
    """Replace each of *paths* with its temporary file, or delete it if there is none. Roll back on any failure."""
    begun = []
    try:
        for path in paths:
            _backup_path(path).unlink(missing_ok=True)
            if path.exists():
                _back_up(path, _backup_path(path))
            begun.append(path)
            if _temporary_path(path).exists():
                _temporary_path(path).replace(path)
            else:
                path.unlink()
    except BaseException:
        for path in begun:
            if _backup_path(path).exists():
                _backup_path(path).replace(path)
            else:
                path.unlink(missing_ok=True)
        raise


def _back_up(path: Path, backup: Path) -> None:
    """Back up *path* as *backup*: as a hard link, or as a copy if the file system has none."""
    try:
        backup.hardlink_to(path)
    except OSError:
        shutil.copy2(path, backup)


def _is_written_in_place(path: Path) -> bool:
    """Return True if *path* cannot be replaced by renaming: a pipe, a device, or a file in a read-only folder."""
    is_device = path.absolute().parts[:2] == (os.sep, "dev") or (path.exists() and not path.is_file())
    return is_device or (path.is_file() and not os.access(path.resolve().parent, os.W_OK))


# Temporary names start with a dot, so that a leftover file is not read as input.
def _temporary_path(path: Path) -> Path:
    return path.with_name(f".{path.name}.{os.getpid()}")


def _backup_path(path: Path) -> Path:
    return path.with_name(f".{path.name}.{os.getpid()}.old")
