"""Find the repository that holds a file, and keep references inside it."""

import os
import re
import shutil
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from gxsim.errors import ScenarioError

_REMOTE_URLS = r"^remote\..*\.url$"
_COPIES: ContextVar[Mapping[Path, Path]] = ContextVar("copies")


class UnsafeInput(ScenarioError):
    """The input leaves its repository, has a cycle or is nested too deeply. Rendering stops altogether."""


@dataclass(frozen=True)
class Checkout:
    """The files of a repository in ``root``. ``clone`` is the folder in which git knows its remotes and history."""

    root: Path
    clone: Path | None = None

    @cached_property
    def remotes(self) -> list[str]:
        """The URLs of the clone's remotes."""
        return [line.partition(" ")[2] for line in self._ask_git("config", "--local", "--get-regexp", _REMOTE_URLS)]

    @cached_property
    def branches(self) -> frozenset[str]:
        """The names of the clone's local and remote branches."""
        references = self._ask_git("for-each-ref", "--format=%(refname)", "refs/heads", "refs/remotes")
        return frozenset(re.sub(r"^refs/(heads|remotes/[^/]+)/", "", reference) for reference in references)

    def _ask_git(self, *arguments: str) -> list[str]:
        if self.clone is None or not shutil.which("git"):
            return []
        command = ["git", "-C", str(self.clone), *arguments]
        done = subprocess.run(command, capture_output=True, encoding="utf-8", errors="replace", check=False)
        return done.stdout.splitlines()

    @cached_property
    def _real_root(self) -> str:
        return os.path.join(os.path.realpath(self.root), "")

    def contains(self, path: Path) -> bool:
        """Return True if *path* is in the repository after resolving symbolic links. ``.git`` is not part of it."""
        real = os.path.join(os.path.realpath(path), "")
        return real.startswith(self._real_root) and ".git" not in real[len(self._real_root) :].split(os.sep)

    def confine(self, path: Path, where: str) -> Path:
        """Return *path*, normalised. Raises UnsafeInput about the place *where* if it leads out of the repository."""
        path = Path(os.path.normpath(path))
        if "\0" in str(path) or not self.contains(path):
            raise UnsafeInput(where, f"{path} leads out of the repository; copy what it refers to into the repository")
        return path

    def is_origin(self, url: str) -> bool:
        """Return True if *url* is a remote of the clone, or has the same name, as forks and mirrors do."""
        return _repository_name(url) in map(_repository_name, self.remotes)


def _repository_name(url: str) -> str:
    return re.split(r"[/:]", url.lower().rstrip("/").removesuffix(".git"))[-1]


@contextmanager
def as_checkout_of(copy: Path, clone: Path) -> Iterator[None]:
    """Within this context, treat the folder *copy*, which has no ``.git``, as a checkout of the repository *clone*."""
    with _COPIES.set({**_COPIES.get({}), copy.resolve(): clone}):
        yield


def find_checkout(path: Path) -> Checkout | None:
    """Return the innermost Git repository around *path*, or None. Its root is relative if *path* is."""
    absolute, copies = Path(os.path.abspath(path)), _COPIES.get({})
    for folder in (absolute, *absolute.parents):
        clone = folder if os.path.exists(folder / ".git") else copies.get(folder.resolve())
        if clone:
            return Checkout(folder if path.is_absolute() else Path(os.path.relpath(folder)), clone)
    return None
