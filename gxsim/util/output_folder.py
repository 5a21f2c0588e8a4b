"""Write the files of one run to a folder, in place of those of an earlier run and of nothing else.

The folder may hold any other files, as ``--out .`` does. ``output_record`` says which are gxsim's.
"""

import hashlib
import os
import sys
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

from gxsim.errors import ScenarioError, raise_all
from gxsim.util.atomic_write import check_folder, explain_write_errors, write_files
from gxsim.util.output_record import AFTER, RECORD, UNKNOWN_DIGEST, encode_record, is_unchanged, read_record

MOVE_IT = "choose another output folder, or move it out of the folders that -f reads"


@dataclass(frozen=True, slots=True)
class OutputFolder:
    """The folder *path*, for a run that reads the files and folders *inputs*."""

    path: Path
    inputs: tuple[Path, ...] = ()

    def check(self, names: Collection[str], inputs: Iterable[Path] = ()) -> None:
        """Raise ScenarioError if writing the files *names* would lose a file. Call this before long-running work.

        A name with ``*`` stands for files whose names are not known yet. Of those that match it, only the ones that
        an earlier run wrote can be judged. *inputs* are further paths that the run reads.
        """
        check_folder(self.path, self.path)
        with explain_write_errors(self.path):
            record = read_record(self.path)
            targets = {name for name in names if "*" not in name}
            targets |= {name for name in record if any(fnmatchcase(name, pattern) for pattern in names)}
            raise_all(self._list_conflicts(targets, record, self._find_inputs(record, inputs)))

    def write(self, texts: Mapping[str, str], inputs: Iterable[Path] = ()) -> None:
        """Write *texts* by file name, and delete the other files of an earlier run. It is all or nothing.

        An earlier file stays if it was edited, or if this run reads it, as one of its own or the further *inputs*.
        Raises ScenarioError if one of *texts* would replace such a file or one of the user's, or if writing fails.
        """
        contents = {name: text.encode() for name, text in texts.items()}
        check_folder(self.path, self.path)
        with explain_write_errors(self.path), _lock_folder(self.path):
            record = read_record(self.path)
            read = self._find_inputs(record, inputs)
            raise_all(self._list_conflicts(contents, record, read))
            earlier = {name for name in record.keys() - contents.keys() if os.path.lexists(self.path / name)}
            stale = {name for name in earlier - read if self._is_as_written(name, record)}
            digests = {name: record[name] for name in earlier - stale}
            digests |= {name: hashlib.sha256(content).hexdigest() for name, content in contents.items()}
            self._commit(contents | {RECORD: encode_record(digests)}, stale)

    def _commit(self, contents: Mapping[str, bytes], stale: Collection[str]) -> None:
        files = {self.path / name: [content] for name, content in contents.items()}
        gone = [self.path / name for name in sorted(stale)]
        try:
            for file in files:
                file.parent.mkdir(parents=True, exist_ok=True)
            write_files(files, gone, private=files.keys() & {self.path / AFTER})
        finally:
            subfolders = {self.path / part for name in (*contents, *stale) for part in Path(name).parents[:-1]}
            for subfolder in sorted(subfolders, reverse=True):
                with suppress(OSError):  # it is not empty
                    subfolder.rmdir()

    def _list_conflicts(
        self, names: Iterable[str], record: Mapping[str, str], read: Collection[str]
    ) -> Iterator[ScenarioError]:
        """Yield an error for each of the files *names* that must not be replaced. The run has *read* some."""
        for name in (*sorted(names), RECORD):
            file = self.path / name
            if link := self._find_link(name):
                yield ScenarioError(str(link), "is a symbolic link, which gxsim does not follow; remove it")
            elif name == RECORD or not file.exists():
                continue
            elif record.get(name, UNKNOWN_DIGEST) == UNKNOWN_DIGEST:
                yield ScenarioError(str(file), f"would be overwritten, and gxsim has no record of it; {MOVE_IT}")
            elif not is_unchanged(file, record[name]):
                yield ScenarioError(str(file), f"would be overwritten, and was edited after gxsim wrote it; {MOVE_IT}")
            elif name in read:
                yield ScenarioError(
                    str(file), "is an input file and would be overwritten; choose another output folder"
                )

    def _is_as_written(self, name: str, record: Mapping[str, str]) -> bool:
        return not self._find_link(name) and is_unchanged(self.path / name, record[name])

    def _find_link(self, name: str) -> Path | None:
        """Return the symbolic link that the file *name* is, or lies behind, within this folder."""
        paths = (self.path / part for part in (Path(name), *Path(name).parents[:-1]))
        return next(filter(Path.is_symlink, paths), None)

    def _find_inputs(self, names: Iterable[str], more_inputs: Iterable[Path]) -> set[str]:
        """Return those of the files *names* that are input, by their own path or by that of a subfolder.

        This folder and those above it do not count, because the loader skips gxsim's output in them.
        """
        top = Path(os.path.realpath(self.path))
        inputs = {Path(os.path.realpath(path)) for path in (*self.inputs, *more_inputs)} - {top}
        return {name for name in names if top / name in inputs or (top / name).parent in inputs}


@contextmanager
def _lock_folder(folder: Path) -> Iterator[None]:
    """Create *folder*, and wait until no other run writes to it. The lock needs no file, and ends with the process."""
    folder.mkdir(parents=True, exist_ok=True)
    if sys.platform == "win32":  # It cannot lock a folder.
        yield
        return
    import fcntl

    descriptor = os.open(folder, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)
