"""Report Model, Scenario and fault fields that are set but have no effect."""

import dataclasses
from collections.abc import Iterator
from typing import Any

from gxsim.loader.files.documents import Document, dotted_path
from gxsim.model.base.fields import yaml_name
from gxsim.model.base.notes import NO_EFFECT, Note

Path = tuple[str | int, ...]


def notes_on_ignored_fields(document: Document, value: Any, path: Path = ()) -> Iterator[Note]:
    """Yield a note for each ignored field in *value*, recursively, that differs from its default.

    *path* is the location of *value* within the document's spec. A field is ignored if its ``spec()`` has
    ``no_effect``, or if the object's ``without_effect`` mapping lists it.
    """
    reasons = getattr(value, "without_effect", {})
    if isinstance(value, tuple):
        for index, item in enumerate(value):
            yield from notes_on_ignored_fields(document, item, (*path, index))
    for field in dataclasses.fields(value) if dataclasses.is_dataclass(value) else ():
        part, field_path = getattr(value, field.name), (*path, yaml_name(field.name, field.metadata.get("name")))
        reason = field.metadata.get("no_effect") or reasons.get(field.name)
        if not reason:  # parsed notations are not declared with spec()
            yield from notes_on_ignored_fields(document, part, field_path)
        elif part != field.default:
            source = document.at(("spec", *field_path))
            yield Note(category=NO_EFFECT, subject=dotted_path(field_path), reason=reason, source=source)
