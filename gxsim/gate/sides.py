"""The two sides of a change as Cases, and where a field of one of their objects stands in the user's files."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from gxsim.gate.findings import FieldPath
from gxsim.loader.case import Case
from gxsim.loader.documents import Document
from gxsim.loader.file_names import names_in_documents
from gxsim.loader.inputs import items_of
from gxsim.study.case import Input, case_of


@dataclass(frozen=True, slots=True, kw_only=True)
class Sides:
    """The cluster before and after a change.

    *file_names* are what stored documents call the files of both.
    """

    old: Case
    new: Case
    file_names: Mapping[str, str]

    def locate(self, document: Document, path: FieldPath) -> tuple[str, int | None]:
        """File and line of the field at *path* of a *document* of either side; the line is None where it is unknown."""
        file, _, line = document.at(path).rpartition(":")
        return self.file_names.get(file, file) if Path(file).is_absolute() else file, int(line)


def load_sides(
    old: Input,
    new: Input,
    *,
    node_shapes: str | Sequence[str] = (),
    scheduler: str | Path | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
) -> Sides:
    """Both sides, read with the same options. Raises ScenarioError."""
    before, after = (case_of(side, node_shapes, variables, scheduler, strict=strict) for side in (old, new))
    paths = [path for side in (old, new) if not isinstance(side, Case) for path in items_of(side)]
    return Sides(old=before, new=after, file_names=names_in_documents([*before.file_names, *after.file_names], paths))
