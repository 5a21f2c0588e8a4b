"""Find the objects and fields that a change edits, and the file and line that cause each finding."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from enum import StrEnum
from typing import Any, NamedTuple

from msgspec import Struct

from gxsim.commands.changes.review.file_line import NOWHERE, FileLine
from gxsim.commands.changes.review.findings import FieldPath, Finding, Key
from gxsim.commands.changes.review.source.both_sides import ChangeInputs
from gxsim.commands.changes.review.source.drift import index_by_key
from gxsim.loader.custom_resources.argo_rollouts import ROLLOUT, ROLLOUT_STRATEGY, rollout_strategy
from gxsim.loader.custom_resources.generated import is_stand_in
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.hooks import find_hook_key
from gxsim.loader.objects.objects import WORKLOADS, pod_spec_path
from gxsim.loader.usage.metrics import is_metrics
from gxsim.util.nested_fields import field_at, text_at

# Edits of these kinds affect the pods of other objects, so the first one is blamed if a finding has no cause.
WIDE_IMPACT_KINDS = ("Node", "ResourceQuota", "LimitRange", "PriorityClass", "PersistentVolume", "StorageClass")
MINOR_FIELDS = ("metadata", "image", "env", "status")  # blamed only if nothing else differs
MAX_LOCATED = 100  # finding a line can mean parsing the file again
# Reports end up in pull requests, so values are kept only where credentials do not belong.
PUBLIC_KINDS = (
    *("Service", "PodDisruptionBudget", "HorizontalPodAutoscaler", "ResourceQuota", "LimitRange", "PriorityClass"),
    *("Node", "Namespace", "NetworkPolicy", "PersistentVolumeClaim"),
)
SENSITIVE_FIELDS = frozenset({"env", "args", "command", "annotations", "httpGet", "volumes"})
IGNORED_PATHS = frozenset({("status",), ("spec", "template", "metadata", "creationTimestamp")})
COMPARED_METADATA = ("labels", "annotations")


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


class ChangeType(StrEnum):
    """The kind of change to an object or a field."""

    ADD = "add"
    UPDATE = "update"
    REMOVE = "remove"


class FieldChange(Struct, frozen=True):
    """A field that differs. *old* and *new* are empty if the value is absent, not a scalar or possibly secret."""

    path: FieldPath
    action: ChangeType
    old: str = ""
    new: str = ""


class ObjectChange(Struct, frozen=True):
    """An object that differs, at the line of its first changed field."""

    key: Key
    action: ChangeType
    fields: tuple[FieldChange, ...] = ()
    location: FileLine = NOWHERE
    written_kind: str = ""  # set if the manifest has another kind than ``key``, as a Rollout does


def list_object_changes(edits: ObjectEdits) -> list[ObjectChange]:
    """Describe *edits*, without measurements, objects that a controller owns and fields that the API server sets."""
    changes: list[ObjectChange] = []
    for key, (old, new) in edits.items():
        document = new or old
        if document is None or is_metrics(document) or field_at(document.value, "metadata", "ownerReferences"):
            continue
        fields = tuple(sorted(_changed_fields(key[0], old, new), key=_is_metadata)) if old and new else ()
        if old and new and not fields:
            continue
        location = NOWHERE
        if len(changes) < MAX_LOCATED:
            location = edits.sides.locate(document, fields[0].path if fields else ())
        written_kind = ROLLOUT if rollout_strategy(document) else ""
        changes.append(ObjectChange(key, _action(old, new), fields, location, written_kind))
    return changes


def is_public_kind(kind: str) -> bool:
    """Return True if a report may show the values of an object of *kind*, apart from its ``SENSITIVE_FIELDS``."""
    return kind in PUBLIC_KINDS or bool(pod_spec_path(kind))


def _is_metadata(field: FieldChange) -> bool:
    """Return True for a label or annotation. They are listed last, because charts change them with every version."""
    return "metadata" in field.path


def _action(old: object, new: object) -> ChangeType:
    if old is None:
        return ChangeType.ADD
    return ChangeType.REMOVE if new is None else ChangeType.UPDATE


def _changed_fields(kind: str, old: Document, new: Document) -> Iterator[FieldChange]:
    """Yield the fields that differ between *old* and *new*, without their values if those may be secret."""
    for path, before, after in _differences(old.value, new.value, (), compares_status=kind == "Node"):
        action = _action(before, after)
        # A live object has defaults that its manifest does not repeat.
        if old.is_live != new.is_live and (after if old.is_live else before) is None:
            continue
        if path[-1:] == (ROLLOUT_STRATEGY,):
            yield FieldChange(("spec", "strategy"), action)
        elif is_public_kind(kind) and SENSITIVE_FIELDS.isdisjoint(path):
            yield FieldChange(path, action, _scalar_text(before), _scalar_text(after))
        else:
            yield FieldChange(path, action)


def _differences(old: Any, new: Any, path: FieldPath, *, compares_status: bool) -> Iterator[tuple[FieldPath, Any, Any]]:
    """Yield (path, old value, new value) for each differing leaf.

    The status is skipped unless *compares_status* is set, in which case only ``allocatable`` is compared.
    """
    if old == new or (len(path) == 2 and path[0] == "metadata" and path[1] not in COMPARED_METADATA):
        return
    if path in IGNORED_PATHS:
        if not compares_status:
            return
        old, new = ({"allocatable": field_at(status, "allocatable")} for status in (old, new))
    steps: list[Any]
    if isinstance(old, dict) and isinstance(new, dict):
        steps = list(new | old)
    elif isinstance(old, list) and isinstance(new, list):
        if len(old) != len(new) and _has_unique_names(old) and _has_unique_names(new):
            yield from _named_differences(old, new, path)
            return
        steps = list(range(max(len(old), len(new))))
    else:
        yield path, old, new
        return
    for step in steps:
        values = field_at(old, step), field_at(new, step)
        yield from _differences(*values, (*path, step), compares_status=compares_status)


def _has_unique_names(items: list[Any]) -> bool:
    names = [field_at(item, "name") for item in items]
    return all(isinstance(name, str) for name in names) and len(set(names)) == len(names)


def _named_differences(old: list[Any], new: list[Any], path: FieldPath) -> Iterator[tuple[FieldPath, Any, Any]]:
    """Pair list items by name, so that inserting one does not change all that follow it."""
    unpaired = {item["name"]: (index, item) for index, item in enumerate(old)}
    for index, item in enumerate(new):
        _, before = unpaired.pop(item["name"], (index, None))
        yield from _differences(before, item, (*path, index), compares_status=False)
    for index, item in unpaired.values():
        yield (*path, index), item, None


def _scalar_text(value: Any) -> str:
    return text_at(value) if isinstance(value, str | int | float) else ""
