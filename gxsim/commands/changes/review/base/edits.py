"""Find the objects that a change edits, and the file and line that cause each finding."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from gxsim.commands.changes.review.findings import FieldPath, Finding, Key
from gxsim.commands.changes.review.source.drift import index_by_key
from gxsim.commands.changes.review.source.sides import ChangeInputs
from gxsim.loader.custom_resources.generated import is_stand_in
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.hooks import find_hook_key
from gxsim.loader.objects.objects import WORKLOADS
from gxsim.util.nested_fields import field_at

# Edits of these kinds affect the pods of other objects, so the first one is blamed if a finding has no cause.
WIDE_IMPACT_KINDS = ("Node", "ResourceQuota", "LimitRange", "PriorityClass", "PersistentVolume", "StorageClass")
MINOR_FIELDS = ("metadata", "image", "env", "status")  # blamed only if nothing else differs


class ObjectEdit(NamedTuple):
    """The old and new document of one object; None on the side that lacks it."""

    old: Document | None
    new: Document | None


class ObjectEdits(dict[Key, ObjectEdit]):
    """The objects whose documents differ between *sides*. A manifest takes precedence over a snapshot's copy."""

    def __init__(self, sides: ChangeInputs):
        old, new = _index_objects(sides.old.objects), _index_objects(sides.new.objects)
        keys = sorted(key for key in old | new if old.get(key) is not new.get(key))
        pairs = ((key, ObjectEdit(old.get(key), new.get(key))) for key in keys)
        super().__init__(
            (key, edit) for key, edit in pairs if not (edit.old and edit.new and edit.old.value == edit.new.value)
        )
        self.sides = sides

    def first(self, keys: Iterable[Key]) -> Key | None:
        """Return the first of *keys* that is edited, or None."""
        return next((key for key in keys if key in self), None)

    def removes(self, key: Key) -> bool:
        """Return True if the change removes the object *key*."""
        return key in self and self[key].new is None

    def locate_findings(self, findings: Sequence[Finding]) -> list[Finding]:
        """Fill in the cause, file and line of *findings*.

        A finding without an edited cause inherits that of another finding about the same workload.
        """
        known = [finding for finding in findings if finding.cause in self]
        by_workload = {key: finding for finding in reversed(known) for key in finding.workloads}
        return [self._locate(finding, by_workload, known) for finding in findings]

    def _locate(self, finding: Finding, by_workload: dict[Key, Finding], known: Sequence[Finding]) -> Finding:
        """Return *finding* with the edited object that most likely causes it, and the file and line of that edit.

        *known* are the findings whose cause is already an edited object, and *by_workload* indexes them.
        """
        if finding.location.file:
            return finding
        cause, path = finding.cause, finding.path
        if cause not in self:
            related = [by_workload[key] for key in finding.workloads if key in by_workload]
            if related and related[0].location.file:
                return replace(finding, cause=related[0].cause, location=related[0].location)
            cause, path = next(((other.cause, other.path) for other in related), (self.first(finding.workloads), ()))
        wide_impact_edits = [key for kind in WIDE_IMPACT_KINDS for key in self if key[0] == kind]
        cause = cause or min(
            wide_impact_edits, key=lambda key: key[0] == "Node" and self[key].old is None, default=None
        )
        if cause is None:
            requests_first = sorted(known, key=lambda other: other.rule != "requests")
            any_workload = self.first(key for key in self if key[0] in WORKLOADS)
            cause, path = next(((other.cause, other.path) for other in requests_first), (any_workload, ()))
        if cause is None:
            return replace(finding, cause=None)
        old, new = self[cause]
        if old and new:
            path = (*path, *differing_path(field_at(old.value, *path), field_at(new.value, *path)))
        document = new or old
        assert document is not None
        location = self.sides.locate(document, path if new and (old or is_stand_in(new)) else ())
        return replace(finding, cause=cause, location=location)


def _index_objects(documents: Sequence[Document]) -> dict[Key, Document]:
    """Index *documents* by key. Hooks without a name are told apart by their ``generateName``."""
    by_key = index_by_key(documents)
    if any(not name for _, _, name in by_key):
        hooks = {document: key for document in documents if (key := find_hook_key(document))}
        by_key = index_by_key(document for document in documents if document not in hooks)
        by_key |= {key: document for document, key in hooks.items()}
    return by_key


def differing_path(old: Any, new: Any) -> FieldPath:
    """Return the path of the first field that differs, preferring one outside MINOR_FIELDS; empty if none."""
    steps: list[Any] = []
    if isinstance(old, dict) and isinstance(new, dict):
        steps = [name for name in {**new, **old} if old.get(name) != new.get(name)]
    elif isinstance(old, list) and isinstance(new, list):
        steps = [index for index, (before, after) in enumerate(zip(old, new, strict=False)) if before != after]
    paths = [(step, *differing_path(field_at(old, step), field_at(new, step))) for step in steps]
    return min(paths, key=lambda path: any(step in MINOR_FIELDS for step in path), default=())
