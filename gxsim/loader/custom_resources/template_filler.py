"""Fill the templates of ``model.catalogue.manifest_templates``, and remember where each value was written."""

import re
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from gxsim.loader.files.documents import Document
from gxsim.model.catalogue.manifest_templates import Each, Equals, FieldAt, Has, If, Lacks, Overlay, ShortName, Sum
from gxsim.util.nested_fields import text_at

FieldPath = tuple[str | int, ...]
Places = dict[FieldPath, tuple[Document, FieldPath]]
PLACEHOLDER = re.compile(r"\{([^{}]+)\}")
MAX_LABEL_LENGTH = 63


class WrittenValue(NamedTuple):
    """The *value* at *path* in the user's *document*."""

    value: Any
    document: Document
    path: FieldPath = ()

    def child(self, step: str | int) -> WrittenValue:
        return WrittenValue(self.value[step], self.document, (*self.path, step))

    def items(self) -> list[WrittenValue]:
        """Return the items of a list, and nothing for another value."""
        return [self.child(index) for index in range(len(self.value))] if isinstance(self.value, list) else []


class TemplateFiller:
    """Fills templates whose paths start at the keys of *roots*."""

    def __init__(self, roots: Mapping[str, WrittenValue]):
        self.roots = roots

    def with_root(self, alias: str, root: WrittenValue) -> TemplateFiller:
        return TemplateFiller({**self.roots, alias: root})

    def find(self, path: str) -> WrittenValue | None:
        """Return the field at *path*, or None if it is absent or null."""
        alias, *steps = path.split(".")
        return _find_field(self.roots[alias], steps) if alias in self.roots else None

    def holds(self, condition: Has | Equals) -> bool:
        if isinstance(condition, Equals):
            return bool(to_plain(self.fill(condition.template)) == condition.value)
        field = self.find(condition.path)
        is_met = field is not None
        if field and condition.values:
            values = field.value if isinstance(field.value, list) else [field.value]
            is_met = any(value in condition.values for value in values)
        return not is_met if isinstance(condition, Lacks) else is_met

    def fill(self, template: Any) -> Any:
        """Return the value of *template*, in which the user's parts are WrittenValues. See ``to_plain``."""
        match template:
            case FieldAt(path, default):
                return self.find(path) or self.fill(default)
            case If(condition, then, otherwise):
                return self.fill(then if self.holds(condition) else otherwise)
            case Overlay(layers):
                merged = None
                for layer in layers:
                    merged = _merge(merged, self.fill(layer))
                return merged
            case Sum(path, alias, term):
                field = self.find(path)
                values = [to_plain(self.with_root(alias, item).fill(term)) for item in (field.items() if field else ())]
                return sum(value for value in values if isinstance(value, int))  # validation reports the others
            case ShortName(text):
                return self.fill(text)[:MAX_LABEL_LENGTH].rstrip("-.")
            case str():
                return self._fill_text(template)
            case dict():
                fields = {name: self.fill(part) for name, part in template.items()}
                return {name: value for name, value in fields.items() if value is not None}
            case list():
                return [item for part in template for item in self._fill_items(part) if item is not None]
        return template

    def _fill_items(self, template: Any) -> Iterator[Any]:
        if not isinstance(template, Each):
            yield self.fill(template)
            return
        field, seen = self.find(template.path), []
        for item in field.items() if field else ():
            filled = self.with_root(template.alias, item).fill(template.template)
            if to_plain(filled) not in seen:
                seen.append(to_plain(filled))
                yield filled

    def _fill_text(self, template: str) -> str | None:
        texts = {}
        for path in PLACEHOLDER.findall(template):
            if (field := self.find(path)) is None:
                return None
            texts[path] = ",".join(text_at(item.value) for item in field.items() or [field])
        return PLACEHOLDER.sub(lambda match: texts[match[1]], template)


def to_plain(filled: Any, places: Places | None = None, path: FieldPath = ()) -> Any:
    """Return *filled* without WrittenValues, and record in *places* where each was written."""
    if isinstance(filled, WrittenValue):
        if places is not None:
            places[path] = filled.document, filled.path
        return filled.value
    if isinstance(filled, dict):
        return {name: to_plain(value, places, (*path, name)) for name, value in filled.items()}
    if isinstance(filled, list):
        return [to_plain(value, places, (*path, index)) for index, value in enumerate(filled)]
    return filled


def _find_field(parent: WrittenValue, steps: list[str]) -> WrittenValue | None:
    if not steps:
        return None if parent.value is None else parent
    candidates = []
    if isinstance(parent.value, dict):
        for length in range(1, len(steps) + 1):  # a key may contain dots
            key = ".".join(steps[:length])
            if key in parent.value:
                candidates.append((parent.child(key), steps[length:]))
    for item in parent.items():
        if steps[0] in ("*", f"name={text_at(item.value, 'name')}"):
            candidates.append((item, steps[1:]))
    return next(filter(None, (_find_field(child, rest) for child, rest in candidates)), None)


def _open(filled: Any) -> Any:
    """Turn a written mapping or list into a plain one of WrittenValues."""
    if isinstance(filled, WrittenValue) and isinstance(filled.value, dict):
        return {name: filled.child(name) for name in filled.value}
    if isinstance(filled, WrittenValue) and isinstance(filled.value, list):
        return filled.items()
    return filled


def _merge(base: Any, layer: Any) -> Any:
    if to_plain(layer) is None:
        return base
    old, new = _open(base), _open(layer)
    if isinstance(old, dict) and isinstance(new, dict):
        return old | {name: _merge(old.get(name), value) for name, value in new.items()}
    if isinstance(old, list) and isinstance(new, list):
        old_items, new_items = ({text_at(to_plain(item), "name"): item for item in items} for items in (old, new))
        if "" not in old_items and "" not in new_items:
            return list(_merge(old_items, new_items).values())
    return layer
