"""Take the invalid fields out of a document, so that the rest can be checked in the same run.

A repaired document only serves to find further errors. No answer is ever based on it.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from copy import copy
from typing import Any

from gxsim.errors import ErrorCollector, ScenarioError
from gxsim.loader.files.documents import Document

FieldPath = tuple[str | int, ...]


class RepairedDocument(Document):
    """A document with fields renamed or removed, whose errors still point at what the user wrote.

    *repairs* maps the path of a field to its new name, or to "" to remove it.
    """

    def __init__(self, original: Document, repairs: Mapping[FieldPath, str]):
        self.original, self.repairs = original, repairs
        self._parents = {path[:length] for path in repairs for length in range(len(path))}
        self._original_steps: dict[FieldPath, str | int] = {}  # by original parent and new step
        super().__init__(self._repair(original.value, ()), original.file, line=original.line, named=original.named)

    def _repair(self, value: Any, path: FieldPath) -> Any:
        if path not in self._parents or not isinstance(value, dict | list):
            return value
        kept: dict[str | int, Any] = {}
        for step, part in value.items() if isinstance(value, dict) else enumerate(value):
            name = self.repairs.get((*path, step), step)
            if name != "":
                new_step = name if isinstance(value, dict) else len(kept)
                self._original_steps[(*path, new_step)] = step
                kept[new_step] = self._repair(part, (*path, step))
        return kept if isinstance(value, dict) else [*kept.values()]

    def with_value(self, value: Any) -> Document:
        """Return a document with a new *value* and the same source locations."""
        changed = copy(self)
        changed.value = value
        return changed

    def original_path(self, path: Sequence[str | int]) -> FieldPath:
        """Return where the field at *path* was before these repairs."""
        steps: FieldPath = ()
        for step in path:
            steps = (*steps, self._original_steps.get((*steps, step), step))
        return steps

    def written_at(self, path: Sequence[str | int]) -> tuple[Document, FieldPath]:
        """Return the document in which the user wrote the field at *path*, and the path there."""
        return self.original.written_at(self.original_path(path))


def list_removed(document: Document | None, path: FieldPath) -> list[FieldPath]:
    """List the fields that repairs removed at or below *path*, relative to it."""
    removed = []
    while isinstance(document, RepairedDocument):
        path = document.original_path(path)
        paths = (field for field, name in document.repairs.items() if not name)
        removed += [field[len(path) :] for field in paths if field[: len(path)] == path]
        document = document.original
    return removed


def without_invalid_fields(document: Document, errors: Iterable[ScenarioError]) -> Document | None:
    """Remove the fields of *document* that *errors* are about. Return None if that changes nothing.

    Misspelled fields are renamed first, and nothing is removed until a later call.
    """
    fields = [
        error.invalid_field for error in errors if error.invalid_field and error.invalid_field.source == document.source
    ]
    repairs = {field.path: field.intended for field in fields if field.intended}
    if not repairs:
        paths = (existing_part(document, field.path) for field in fields)
        repairs = {path: "" for path in paths if path not in ((), ("spec",), ("kind",))}
    return RepairedDocument(document, repairs) if repairs else None


def existing_part(document: Document, path: FieldPath) -> FieldPath:
    """Return *path* as far as it exists in *document*."""
    value = document.value
    for length, step in enumerate(path):
        steps = range(len(value)) if isinstance(value, list) else value
        if not isinstance(value, dict | list) or step not in steps:
            return path[:length]
        value = value[step]  # type: ignore[index]
    return path


def repair(document: Document | None, decode: Callable[[Document], object], errors: ErrorCollector) -> Document | None:
    """Return the part of *document* that *decode* accepts, or None.

    The errors of the document as written go to *errors*. Later ones follow from the repairs, such as a required field
    that is now missing.
    """
    written = document
    while document:
        try:
            decode(document)
        except ScenarioError as error:
            if document is written:
                errors.add(error)
            document = without_invalid_fields(document, error.errors)
        else:
            break
    return document
