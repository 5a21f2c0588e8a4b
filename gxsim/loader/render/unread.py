"""Tell which files and kustomizations in an input folder cannot be read, so that the rest still gets an answer."""

import os
import re
import shlex
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from gxsim.errors import ScenarioError
from gxsim.loader.files.files import SUFFIXES
from gxsim.loader.files.skipped_files import record_skipped
from gxsim.loader.render.checkout import Checkout, UnsafeInput
from gxsim.loader.render.kustomization import scan_kustomization
from gxsim.loader.render.options import is_excluded
from gxsim.model.base.notes import FILE, UNKNOWN, Action, Gap, GapReason, Note, NoteCode
from gxsim.model.base.object_ref import ObjectRef

HEAD_BYTES = 4096
ENCRYPTED_HEADS = {
    "git-crypt": re.compile(rb"\A\0GITCRYPT\0"),
    "Ansible Vault": re.compile(rb"\A\$ANSIBLE_VAULT;"),
    "age": re.compile(rb"\A(age-encryption\.org/|-----BEGIN AGE ENCRYPTED FILE)"),
    "PGP": re.compile(rb"\A-----BEGIN PGP MESSAGE"),
    "OpenSSL": re.compile(rb"\A(Salted__|U2FsdGVkX1)"),  # the second is the first in base64
    "SOPS": re.compile(rb"^kind: ENC\[", re.MULTILINE),  # usually it leaves the kind readable
}
_GLOB_CHARACTERS = re.compile(r"[*?\[\]{}]")
_MUST_READ: ContextVar[Callable[[Path], bool] | None] = ContextVar("must read", default=None)


class UnreadPath(NamedTuple):
    """A file, or the folder of a kustomization, and the *problem* that keeps it from being read."""

    path: Path
    problem: str

    def to_error(self) -> ScenarioError:
        return ScenarioError(str(self.path), self.problem)


@contextmanager
def require_reading(must_read: Callable[[Path], bool]) -> Iterator[None]:
    """In this context, the question is about the paths for which *must_read* is True, such as those of a change.

    They fail if they are encrypted or broken. Other unread paths matter only for the capacity that they may take.
    """
    with _MUST_READ.set(must_read):
        yield


def find_encrypted_files(files: Iterable[Path]) -> list[UnreadPath]:
    """Return the encrypted ones among *files*. Raises ScenarioError if one must be read."""
    encrypted = []
    for file in files:
        if tool := _find_encryption(file):
            unread = UnreadPath(file, f"encrypted with {tool}; decrypt it")
            if _is_required(file):
                option = shlex.join(["--exclude", file.name])
                raise ScenarioError(str(file), f"{unread.problem}, or pass {option} if it holds only Secrets")
            encrypted.append(unread)
    return encrypted


def check_kustomization(folder: Path, checkout: Checkout | None, *, is_isolated: bool = False) -> UnreadPath | None:
    """Return the problem of the kustomization in *folder* if it is invalid or lists a missing or encrypted file.

    Return None for one that must be read, so that building it fails. With *is_isolated*, the same goes for one that
    uses files outside *folder*, which would otherwise be taken for manifests.
    """
    try:
        tree = scan_kustomization(folder, checkout)
    except UnsafeInput:
        raise
    except ScenarioError as error:
        return None if _is_required(folder) else UnreadPath(folder, str(error))
    problems = [f"{file} lists {reference}, which does not exist" for file, reference in tree.missing_files]
    problems += [f"{file} is encrypted with {tool}" for file in tree.manifests if (tool := _find_encryption(file))]
    if not problems or any(map(_is_required, (folder, *tree.files))):
        return None
    if is_isolated and not all(_is_within(file, folder) for file in tree.files):
        return None
    return UnreadPath(folder, problems[0])


def notes_on_unread(unread: Iterable[UnreadPath]) -> Iterator[Note]:
    """Yield a note for each of the *unread* paths."""
    for entry in unread:
        name = str(entry.path)
        note = Note(
            category=UNKNOWN,
            subject=name,
            reason=f"not read: {entry.problem}",
            files=(name,),
            first=True,
            code=NoteCode.UNREAD,
            gap=Gap((ObjectRef(FILE, "", name),), GapReason.UNREAD_FILE),
        )
        yield record_skipped(note)


def locate_file_gaps(given: Path, notes: Iterable[Note], files: Iterable[str]) -> list[Note]:
    """Return *notes* with the gaps about files in the folder or archive *given* completed, except excluded ones.

    Each gap names its file as the user would, and has the ``--exclude`` options that close it. *files* are those
    that were read.
    """
    notes = [note for note in notes if not (note.is_file_gap and is_excluded(Path(note.subject)))]
    unread = [Path(note.subject) for note in notes if note.gap and note.gap.reason is GapReason.UNREAD_FILE]
    is_about_change = _MUST_READ.get() is not None
    options = format_exclusions(given, unread, files)
    located = []
    for note in notes:
        if note.gap and note.is_file_gap:
            path = Path(note.subject)
            file = ObjectRef(FILE, "", _display_path(given, path))
            cause = options if note.gap.reason is GapReason.UNREAD_FILE else ""
            note = replace(note, gap=Gap((file,), note.gap.reason, cause))
            if is_about_change and not _is_required(path):
                note = replace(note, spares=note.spares | ~Action.COUNT)
        located.append(note)
    return located


def format_exclusions(given: Path, unread: Sequence[Path], files: Iterable[str]) -> str:
    """Return the ``--exclude`` options for the *unread* paths of the folder or archive *given*, which has *files*."""
    if given.is_dir():  # In a change, a name matches on both sides.
        patterns = _list_patterns(given, unread, given.rglob("*"), prefers_names=_MUST_READ.get() is not None)
    else:  # The paths in archives are long.
        patterns = _list_patterns(given, unread, {*map(Path, files), *unread}, prefers_names=True)
    return shlex.join(word for pattern in patterns for word in ("--exclude", pattern))


def _is_required(path: Path) -> bool:
    must_read = _MUST_READ.get()
    return must_read is not None and must_read(path)


def _is_within(path: Path, folder: Path) -> bool:
    return Path(os.path.abspath(path)).is_relative_to(os.path.abspath(folder))


def _find_encryption(file: Path) -> str:
    """Return the tool that has encrypted *file*, or ""."""
    head = b""
    if file.is_file():
        with suppress(OSError), file.open("rb") as stream:  # reported when it is read
            head = stream.read(HEAD_BYTES)
    return next((tool for tool, pattern in ENCRYPTED_HEADS.items() if pattern.search(head)), "")


def _display_path(given: Path, path: Path) -> str:
    """Return *path* from the working directory if it is below that, and otherwise from the input folder."""
    return Path(os.path.relpath(path, Path() if _is_within(path, Path()) else given)).as_posix()


def _list_patterns(given: Path, unread: Sequence[Path], paths: Iterable[Path], *, prefers_names: bool) -> list[str]:
    """Return patterns that match the *unread* ones among the *paths* in *given* alone.

    A name or a suffix stands for several paths if all that have it are unread. With *prefers_names*, a name also
    stands for a single one.
    """
    min_count = 1 if prefers_names else 2
    existing = [*paths] if len(unread) >= min_count else []
    unread_names, all_names = Counter(path.name for path in unread), Counter(path.name for path in existing)
    unread_suffixes, all_suffixes = Counter(path.suffix for path in unread), Counter(path.suffix for path in existing)
    patterns = []
    for path in unread:
        pattern = _display_path(given, path)
        if min_count <= unread_names[path.name] == all_names[path.name] and not path.name.startswith("-"):
            pattern = path.name
        elif "/" not in pattern or pattern.startswith("-"):
            pattern = f"./{pattern}"  # without a slash, it would match at any depth
        pattern = _GLOB_CHARACTERS.sub("?", pattern)
        is_other_format = path.suffix[1:].isalnum() and path.suffix not in SUFFIXES
        if is_other_format and 1 < unread_suffixes[path.suffix] == all_suffixes[path.suffix]:
            pattern = f"*{path.suffix}"
        patterns.append(pattern)
    return list(dict.fromkeys(patterns))
