"""One document changed by one patch, with the place that each field of the result comes from.

Objects follow the strategic merge patch of Kubernetes, with the directives ``$patch: delete``, ``replace`` and
``merge``. Lists of other kinds, a Model among them, are replaced unless their first item is ``{$patch: merge}``.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from gxsim.kube.apiserver.kinds import kind_of
from gxsim.kube.apiserver.merge import MERGE_KEYS
from gxsim.kube.apiserver.versions import in_current_version
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import Path, unknown_name

DIRECTIVE = "$patch"
DELETE, MERGE, REPLACE = DIRECTIVES = ("delete", "merge", "replace")
_NOT_READ = ("$retainKeys", "$setElementOrder/", "$deleteFromPrimitiveList/")  # directives that kubectl computes
_OF_PLACED_PODS = ("namespace", "pod", "deployment")

Places = Mapping[Path, tuple[Document, Path]]


class PatchedDocument(Document):
    """A document of which some fields stand in a patch; ``file`` and ``line`` are those of the original.

    *places* has the document and path of fields; all that a field holds stands where it does, unless it is listed.
    """

    __slots__ = ("_places",)

    def __init__(self, value: Any, original: Document, places: Places):
        super().__init__(value, original.file, None, original.line, named=original.named, origin=original.origin)
        self._places = places

    def with_value(self, value: Any) -> Document:
        return PatchedDocument(value, self, self._places)

    def written_at(self, path: Sequence[str | int]) -> tuple[Document, Path]:
        length = next(length for length in range(len(path), -1, -1) if tuple(path[:length]) in self._places)
        document, there = self._places[tuple(path[:length])]
        return document.written_at((*there, *path[length:]))


def patched(original: Document, patch: Document) -> Document:
    """*original* with the changes of *patch*; raises ScenarioError at a field of the patch that cannot be followed."""
    merge = _Merge(original, patch, _merge_keys(original))
    changes = {name: value for name, value in patch.value.items() if name not in ("apiVersion", "kind")}
    header = {name: original.value[name] for name in ("apiVersion", "kind")}
    return PatchedDocument(header | merge.value(original.value, changes, _Step()), original, merge.places)


def directive_of(patch: Document, value: Any, path: Path = ()) -> str:
    """What ``$patch`` says in *value*, which stands at *path* of *patch*; empty where it has none."""
    if not isinstance(value, dict) or DIRECTIVE not in value:
        return ""
    if value[DIRECTIVE] not in DIRECTIVES:
        problem = f"unknown value {value[DIRECTIVE]!r}; {unknown_name(value[DIRECTIVE], DIRECTIVES)}"
        raise patch.error((*path, DIRECTIVE), problem)
    return str(value[DIRECTIVE])


def _merge_keys(original: Document) -> Mapping[str, tuple[str, ...]]:
    """The fields that tell the items of a list apart, for each list of *original* that is merged by itself."""
    if original.kind == "Placement":
        return {"pods": _OF_PLACED_PODS}
    if kind_of(in_current_version(original.value)) is None or original.kind == "EndpointSlice":
        return {}
    keys = {name: (key,) for name, key in MERGE_KEYS.items()}
    return keys | {"ports": ("port",)} if original.kind == "Service" else keys


@dataclass(frozen=True, slots=True)
class _Step:
    """The path of one field in the result, the original and the patch: items of lists move."""

    result: Path = ()
    original: Path = ()
    patch: Path = ()

    def into(self, result: str | int, original: str | int, patch: str | int) -> "_Step":
        return _Step((*self.result, result), (*self.original, original), (*self.patch, patch))


@dataclass(frozen=True, slots=True)
class _Merge:
    """The merge of *patch* into *original*, which fills ``places``."""

    original: Document
    patch: Document
    keys: Mapping[str, tuple[str, ...]]
    places: dict[Path, tuple[Document, Path]] = field(default_factory=dict)

    def value(self, old: Any, new: Any, at: _Step) -> Any:
        """What *new* makes of *old*, which is None where the original lacks the field."""
        if isinstance(new, dict):
            is_merged = isinstance(old, dict) and directive_of(self.patch, new, at.patch) != REPLACE
            self._place(at, is_old=is_merged or not at.result)
            return self._mapping(old if is_merged else {}, new, at)
        if isinstance(new, list):
            return self._list(old if isinstance(old, list) else [], new, at)
        self._place(at, is_old=type(old) is type(new) and old == new)
        return new

    def _place(self, at: _Step, *, is_old: bool) -> None:
        self.places[at.result] = (self.original, at.original) if is_old else (self.patch, at.patch)

    def _mapping(self, old: Mapping[str, Any], new: Mapping[str, Any], at: _Step) -> dict[str, Any]:
        directive_of(self.patch, new, at.patch)
        result = dict(old)
        for name, value in new.items():
            inner = at.into(name, name, name)
            if str(name).startswith(_NOT_READ):
                raise self.patch.error(inner.patch, f"unsupported directive; use {DIRECTIVE}: {REPLACE}")
            if value is None or directive_of(self.patch, value, inner.patch) == DELETE:
                result.pop(name, None)
                self._place(inner, is_old=False)
            elif name != DIRECTIVE:
                result[name] = self.value(old.get(name), value, inner)
        return result

    def _list(self, old: Sequence[Any], new: Sequence[Any], at: _Step) -> list[Any]:
        """The items that are new, then those of *old* that stay, in their order."""
        items = dict(enumerate(new))
        alone = [index for index, item in items.items() if isinstance(item, dict) and item.keys() == {DIRECTIVE}]
        directives = {directive_of(self.patch, items.pop(index), (*at.patch, index)) for index in alone}
        keys = self.keys.get(str(at.patch[-1]), ("name",) if MERGE in directives else ())
        is_merged = bool(keys) and not directives & {REPLACE, DELETE}
        self._place(at, is_old=is_merged and bool(old))
        old = old if is_merged else ()
        added, changed = list[int](), dict[int, int]()
        for index, item in items.items():
            place = self._match(old, item, keys, (*at.patch, index))
            if place is None:
                added.append(index)
            elif changed.setdefault(place, index) != index:
                raise self.patch.error((*at.patch, index), f"duplicate item {_name(item, keys)}; merge the two")
        result = [self.value(None, items[index], at.into(place, 0, index)) for place, index in enumerate(added)]
        for place, item in enumerate(old):
            if place not in changed:
                self._place(at.into(len(result), place, 0), is_old=True)
                result.append(item)
            elif items[changed[place]].get(DIRECTIVE) != DELETE:
                result.append(self.value(item, items[changed[place]], at.into(len(result), place, changed[place])))
        return result

    def _match(self, old: Sequence[Any], item: Any, keys: tuple[str, ...], path: Path) -> int | None:
        """The index in *old* of the item that *item*, at *path* of the patch, means; None if it is a new one."""
        is_deleted, name = directive_of(self.patch, item, path) == DELETE, _name(item, keys)
        places = [index for index, one in enumerate(old) if name and _name(one, keys) == name]
        if len(places) > 1 or (places and "protocol" in item and path[-2] == "ports"):  # one port for TCP and UDP
            places = [index for index in places if old[index].get("protocol", "TCP") == item.get("protocol", "TCP")]
        if len(places) > 1:
            raise self.patch.error(
                path,
                f"the list contains {name} more than once; replace the whole list with - {{{DIRECTIVE}: {REPLACE}}}",
            )
        if is_deleted and not keys:
            problem = (
                f"this list is replaced as a whole; to delete one item, start the list with - {{{DIRECTIVE}: {MERGE}}}"
            )
            raise self.patch.error(path, problem)
        if not name and (is_deleted or (old and path[-2] in self.keys)):
            raise self.patch.error(path, f"the item must include its merge key: {', '.join(keys)}")
        if is_deleted and not places:
            names = [known for one in old if (known := _name(one, keys))]
            raise self.patch.error(path, f"cannot delete item {name!r}: not found; {unknown_name(name, names)}")
        return places[0] if places else None


def _name(item: Any, keys: Sequence[str]) -> str:
    """What tells *item* from the others of its list; empty where it has none of *keys*."""
    given = {key: item[key] for key in keys if item.get(key) is not None} if isinstance(item, dict) else {}
    return ", ".join(f"{key} {value}" if len(keys) > 1 else str(value) for key, value in given.items())
