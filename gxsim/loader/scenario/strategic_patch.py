"""Apply a patch to a document, and track which file each resulting field came from.

Kubernetes objects follow strategic merge patch, with ``$patch: delete``, ``replace`` and ``merge``. In other kinds,
including a Model, lists are replaced unless their first item is ``{$patch: merge}``, or the caller has merge keys.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from msgspec import Struct

from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.kube.apiserver.merge import MERGE_KEYS
from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import Path, suggest_name

DIRECTIVE = "$patch"
DELETE, MERGE, REPLACE = DIRECTIVES = ("delete", "merge", "replace")
_UNSUPPORTED_DIRECTIVES = (
    "$retainKeys",
    "$setElementOrder/",
    "$deleteFromPrimitiveList/",
)  # kubectl generates these directives
_PLACEMENT_MERGE_KEYS = ("namespace", "pod", "deployment")

FieldSources = Mapping[Path, tuple[Document, Path]]


class PatchedDocument(Document):
    """A document with some fields from a patch. ``file`` and ``line`` are those of the original.

    *places* maps a field path to its source document and path. Unlisted fields inherit their parent's source.
    """

    __slots__ = ("_places",)

    def __init__(self, value: Any, original: Document, places: FieldSources):
        super().__init__(value, original.file, None, original.line, named=original.named, origin=original.origin)
        self._places, self.release = places, original.release

    def with_value(self, value: Any) -> Document:
        return PatchedDocument(value, self, self._places)

    def written_at(self, path: Sequence[str | int]) -> tuple[Document, Path]:
        """Return the original or the patch, whichever defines the field at *path*, and the path there."""
        length = next(length for length in range(len(path), -1, -1) if tuple(path[:length]) in self._places)
        document, there = self._places[tuple(path[:length])]
        return document.written_at((*there, *path[length:]))


def apply_patch(original: Document, patch: Document, keys: Mapping[str, tuple[str, ...]] | None = None) -> Document:
    """Return *original* with *patch* applied. Raises ScenarioError at a patch field that cannot be applied.

    *keys* replaces the merge keys of the kind's lists. Entries may omit these, as one without a selector does.
    """
    merge = _Merge(original, patch, keys or _merge_keys(original), are_keys_optional=keys is not None)
    changes = {name: value for name, value in patch.value.items() if name not in ("apiVersion", "kind")}
    header = {name: original.value[name] for name in ("apiVersion", "kind")}
    return PatchedDocument(header | merge.merge_value(original.value, changes, _MergePaths()), original, merge.places)


def patch_directive(patch: Document, value: Any, path: Path = ()) -> str:
    """Return the ``$patch`` directive in *value*, or "". Raises ScenarioError at *path* for an unknown one."""
    if not isinstance(value, dict) or DIRECTIVE not in value:
        return ""
    if value[DIRECTIVE] not in DIRECTIVES:
        problem = f"unknown value {value[DIRECTIVE]!r}; {suggest_name(value[DIRECTIVE], DIRECTIVES)}"
        raise patch.error((*path, DIRECTIVE), problem)
    return str(value[DIRECTIVE])


def _merge_keys(original: Document) -> Mapping[str, tuple[str, ...]]:
    """Return the merge keys of the lists in *original* that are merged by default, by field name."""
    if original.kind == "Placement":
        return {"pods": _PLACEMENT_MERGE_KEYS}
    if lookup_kind(convert_to_current_version(original.value)) is None or original.kind == "EndpointSlice":
        return {}
    keys = {name: (key,) for name, key in MERGE_KEYS.items()}
    return keys | {"ports": ("port",)} if original.kind == "Service" else keys


class _MergePaths(Struct, frozen=True):
    """The path of one field in the result, the original and the patch. They differ because list items move."""

    result: Path = ()
    original: Path = ()
    patch: Path = ()

    def into(self, result: str | int, original: str | int, patch: str | int) -> _MergePaths:
        return _MergePaths((*self.result, result), (*self.original, original), (*self.patch, patch))


class _Merge(Struct, frozen=True):
    """One merge of ``patch`` into ``original``. It records each field's source in ``places``."""

    original: Document
    patch: Document
    keys: Mapping[str, tuple[str, ...]]
    are_keys_optional: bool = False
    places: dict[Path, tuple[Document, Path]] = {}

    def merge_value(self, old: Any, new: Any, at: _MergePaths) -> Any:
        """Merge the patch value *new* into *old*, which is None if the original lacks the field."""
        if isinstance(new, dict):
            is_merged = isinstance(old, dict) and patch_directive(self.patch, new, at.patch) != REPLACE
            self._record_source(at, is_old=is_merged or not at.result)
            return self._merge_mapping(old if is_merged else {}, new, at)
        if isinstance(new, list):
            return self._merge_list(old if isinstance(old, list) else [], new, at)
        self._record_source(at, is_old=type(old) is type(new) and old == new)
        return new

    def _record_source(self, at: _MergePaths, *, is_old: bool) -> None:
        self.places[at.result] = (self.original, at.original) if is_old else (self.patch, at.patch)

    def _merge_mapping(self, old: Mapping[str, Any], new: Mapping[str, Any], at: _MergePaths) -> dict[str, Any]:
        """Merge the patch mapping *new* into a copy of *old*. A null or ``$patch: delete`` removes the field."""
        patch_directive(self.patch, new, at.patch)
        result = dict(old)
        for name, value in new.items():
            inner = at.into(name, name, name)
            if str(name).startswith(_UNSUPPORTED_DIRECTIVES):
                raise self.patch.error(inner.patch, f"unsupported directive; use {DIRECTIVE}: {REPLACE}")
            if value is None or patch_directive(self.patch, value, inner.patch) == DELETE:
                result.pop(name, None)
                self._record_source(inner, is_old=False)
            elif name != DIRECTIVE:
                result[name] = self.merge_value(old.get(name), value, inner)
        return result

    def _merge_list(self, old: Sequence[Any], new: Sequence[Any], at: _MergePaths) -> list[Any]:
        """Merge or replace a list. New items come first, followed by the remaining items of *old* in order."""
        items = dict(enumerate(new))
        directive_indices = [
            index for index, item in items.items() if isinstance(item, dict) and item.keys() == {DIRECTIVE}
        ]
        directives = {patch_directive(self.patch, items.pop(index), (*at.patch, index)) for index in directive_indices}
        keys = self.keys.get(str(at.patch[-1]), ("name",) if MERGE in directives else ())
        is_merged = bool(keys) and not directives & {REPLACE, DELETE}
        self._record_source(at, is_old=is_merged and bool(old))
        old = old if is_merged else ()
        added, changed = list[int](), dict[int, int]()
        for index, item in items.items():
            position = self._match(old, item, keys, (*at.patch, index))
            if position is None:
                added.append(index)
            elif changed.setdefault(position, index) != index:
                raise self.patch.error(
                    (*at.patch, index), f"duplicate item {_merge_key_text(item, keys)}; merge the two"
                )
        result = [
            self.merge_value(None, items[index], at.into(position, 0, index)) for position, index in enumerate(added)
        ]
        for position, item in enumerate(old):
            if position not in changed:
                self._record_source(at.into(len(result), position, 0), is_old=True)
                result.append(item)
            elif items[changed[position]].get(DIRECTIVE) != DELETE:
                result.append(
                    self.merge_value(item, items[changed[position]], at.into(len(result), position, changed[position]))
                )
        return result

    def _match(self, old: Sequence[Any], item: Any, keys: tuple[str, ...], path: Path) -> int | None:
        """Return the index in *old* of the item that the patch *item* at *path* refers to, or None if it is new."""
        is_deleted, name = patch_directive(self.patch, item, path) == DELETE, _merge_key_text(item, keys)
        is_identified = bool(name) or (self.are_keys_optional and isinstance(item, dict))
        matches = [
            index for index, candidate in enumerate(old) if is_identified and _merge_key_text(candidate, keys) == name
        ]
        if len(matches) > 1 or (matches and "protocol" in item and path[-2] == "ports"):  # TCP and UDP can share a port
            matches = [index for index in matches if old[index].get("protocol", "TCP") == item.get("protocol", "TCP")]
        if len(matches) > 1:
            raise self.patch.error(
                path,
                f"the list contains {name} more than once; replace the whole list with - {{{DIRECTIVE}: {REPLACE}}}",
            )
        if is_deleted and not keys:
            problem = (
                f"this list is replaced as a whole; to delete one item, start the list with - {{{DIRECTIVE}: {MERGE}}}"
            )
            raise self.patch.error(path, problem)
        if not is_identified and (is_deleted or (old and path[-2] in self.keys)):
            raise self.patch.error(path, f"the item must include its merge key: {', '.join(keys)}")
        if is_deleted and not matches:
            names = [candidate_name for candidate in old if (candidate_name := _merge_key_text(candidate, keys))]
            raise self.patch.error(path, f"cannot delete item {name!r}: not found; {suggest_name(name, names)}")
        return matches[0] if matches else None


def _merge_key_text(item: Any, keys: Sequence[str]) -> str:
    """Return the values of the merge *keys* in *item* as text, or "" if it has none of them."""
    given = {key: item[key] for key in keys if item.get(key) is not None} if isinstance(item, dict) else {}
    return ", ".join(f"{key} {value}" if len(keys) > 1 else str(value) for key, value in given.items())
