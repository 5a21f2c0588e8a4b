"""The two sides of a change as Cases, and where a field of one of their objects stands in the user's files."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from gxsim.errors import ScenarioError
from gxsim.gate.findings import FieldPath
from gxsim.gate.repository import base_tree
from gxsim.loader.case import Case
from gxsim.loader.documents import Document
from gxsim.loader.file_names import names_in_documents
from gxsim.loader.inputs import items_of
from gxsim.model.notes import ASSUMED, Note
from gxsim.study.case import Input

Load = Callable[[Input], Case]


@dataclass(frozen=True, slots=True, kw_only=True)
class Sides:
    """The cluster before and after a change.

    *file_names* are what stored documents call the files of both, *notes* what to know of how they were read.
    Sides that are in git name their files from the top of the repository.
    """

    old: Case
    new: Case
    file_names: Mapping[str, str]
    notes: tuple[Note, ...] = ()
    is_in_git: bool = False

    def locate(self, document: Document, path: FieldPath) -> tuple[str, int | None]:
        """File and line of the field at *path* of a *document* of either side; the line is None where it is unknown."""
        file, _, line = document.at(path).rpartition(":")
        return self.file_names.get(file, file) if self.is_in_git or Path(file).is_absolute() else file, int(line)


def named_sides(old: Input, new: Input, load: Load) -> Sides:
    """The sides that the user named. Raises ScenarioError."""
    before, after = load(old), load(new)
    paths = [path for side in (old, new) if not isinstance(side, Case) for path in items_of(side)]
    return Sides(old=before, new=after, file_names=names_in_documents([*before.file_names, *after.file_names], paths))


@contextmanager
def sides_in_git(base: str, paths: Sequence[str | Path], load: Load) -> Iterator[Sides]:
    """*paths* where HEAD left *base*, and as they are now; the old files are there within. Raises ScenarioError."""
    with base_tree(base, [*map(Path, paths)]) as tree:
        after = load(tree.new)
        try:
            before = load(tree.old)
        except ScenarioError as error:
            named = (
                part.replace(f"{tree.folder}/", f"{base}:") if isinstance(part, str) else part for part in error.args
            )
            raise ScenarioError(*named) from None
        names = {file: tree.name_of(file) or name for case in (before, after) for file, name in case.file_names.items()}
        reason = "git does not know it, so that it counts before and after the change"
        notes = (
            Note(category=ASSUMED, subject=path.name, reason=reason, first=not _is_snapshot(after, path))
            for path in tree.shared
        )
        yield Sides(old=before, new=after, file_names=names, notes=tuple(notes), is_in_git=True)


def _is_snapshot(case: Case, path: Path) -> bool:
    return any(document.is_live and document.file == str(path) for document in case.objects)
