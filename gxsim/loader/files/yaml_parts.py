"""Parse YAML in parts, to save memory and time.

Large Lists are parsed item by item, because the nodes of a whole List take 40 times the memory of its text. kubectl
starts each item with a dash in the first column, and text in any other layout is parsed whole. Manifest streams are
parsed document by document, so that documents from an earlier input can be reused.
"""

import re
from collections.abc import Iterator
from itertools import pairwise
from typing import Any, NamedTuple

from gxsim.loader.files.cache import cache_for
from gxsim.loader.files.yaml_values import YamlDocument, YamlError, can_split_by_lines, child, yaml_documents

# Neither scalars nor anchors extend past a document separator.
_BEFORE_DOCUMENT = re.compile(rb"\n(?=---\s)")
# Exports are not cached: Lists are parsed item by item, and the loader mutates live objects.
_EXPORT_MARKERS = (b"\nitems:", b"\n  uid:", b"\n  resourceVersion:")


def parse_manifests_cached(text: bytes) -> list[YamlDocument]:
    """Parse *text* like ``yaml_documents``, one document at a time, reusing the results for identical documents.

    Return [] if there is no cache or the documents cannot be parsed separately. The caller must then parse the whole
    text.
    """
    cached = cache_for("yaml")
    if cached is None or any(mark in text for mark in _EXPORT_MARKERS):
        return []
    if not can_split_by_lines(text) or text.count(b"\r") != text.count(b"\r\n"):
        return []
    bounds = [0, *(match.end() for match in _BEFORE_DOCUMENT.finditer(text)), len(text)]
    documents, lines_before = list[YamlDocument](), 0
    for begin, end in pairwise(bounds):
        part = text[begin:end]
        if part not in cached:
            cached[part] = _parse_part(part)
        if cached[part] is None:
            return []
        documents += (document._replace(line=lines_before + document.line) for document in cached[part])
        lines_before += part.count(b"\n")
    return documents


def _parse_part(part: bytes) -> list[YamlDocument] | None:
    """Parse the text of one document of a YAML stream, or return None if the whole file must be parsed instead.

    That is so for errors, aliases, duplicate keys, Lists and live objects.
    """
    try:
        documents = yaml_documents(part, has_aliases=False)
    except YamlError:
        return None
    is_plain = all(
        isinstance(document.node, bytes) and not document.repeated and not _is_live(document) for document in documents
    )
    return documents if is_plain else None


def _is_live(document: YamlDocument) -> bool:
    metadata = document.value.get("metadata")
    return isinstance(metadata, dict) and ("uid" in metadata or "resourceVersion" in metadata)


_ITEMS = re.compile(rb"(?:\A|\n)items:\r?\n(?=- )")
_NEXT = re.compile(rb"\n(?=[^\s#])")  # before the next item, or whatever follows the last one


class DeferredItems(NamedTuple):
    """The unparsed items of a List: its ``document`` number, the first item's ``line``, and byte ``bounds``."""

    document: int
    line: int
    bounds: list[int]


def lists_without_items(text: bytes) -> tuple[list[YamlDocument], dict[int, DeferredItems]]:
    """Parse *text* with the items of its Lists left out. Raises YamlError.

    Return the documents, and the deferred items by document number. Pass those to ``read_items``.
    """
    parts, by_line, offset, line = list[bytes](), dict[int, list[int]](), 0, 1
    is_plain = can_split_by_lines(text) and text.count(b"\r") == text.count(b"\r\n")
    while is_plain and (items := _ITEMS.search(text, max(offset - 1, 0))):
        bounds = _item_bounds(text, items.end())
        line += text.count(b"\n", offset, bounds[0])
        by_line[line], item_lines = bounds, text.count(b"\n", bounds[0], bounds[-1])
        parts += text[offset : bounds[0]].rstrip(), b" []", b"\n" * (item_lines + 1)
        offset, line = bounds[-1], line + item_lines
    try:
        documents = yaml_documents(b"".join([*parts, text[offset:]])) if parts else []
    except YamlError:
        documents = []
    deferred = {
        number: DeferredItems(number, line, by_line[line])
        for number, document in enumerate(documents)
        if _is_list(document) and (line := _items_node(document).start_mark.line + 2) in by_line
    }
    return (documents, deferred) if parts and len(deferred) == len(by_line) else (yaml_documents(text), {})


def _is_list(document: YamlDocument) -> bool:
    value = document.value
    return isinstance(value, dict) and value.get("items") == [] and str(value.get("kind")).endswith("List")


def _items_node(document: YamlDocument) -> Any:
    assert not isinstance(document.node, bytes)  # only single objects keep their text instead of a node
    return child(document.node, "items")


def _item_bounds(text: bytes, begin: int) -> list[int]:
    """Return the start offset of each item from *begin* on, followed by the end of the last one."""
    bounds = [begin]
    for match in _NEXT.finditer(text, begin):
        bounds.append(match.end())
        if not text.startswith(b"- ", match.end()):
            return bounds
    return [*bounds, len(text)]


def read_items(text: bytes, items: DeferredItems) -> Iterator[tuple[YamlDocument, tuple[int, int] | None]]:
    """Yield each item with its byte range. Raises YamlError.

    If an item cannot be parsed alone, because it uses an alias or is invalid, it and all later items come from parsing
    the whole text, and their range is None.
    """
    line = items.line
    for index, (begin, end) in enumerate(pairwise(items.bounds)):
        alone = _parse_single_object(as_document(text[begin:end]))
        if alone is None:
            whole = yaml_documents(text)[items.document]
            nodes = _items_node(whole).value
            repeated = [key for key in whole.repeated if key[0] >= line]
            for value, node in zip(whole.value["items"][index:], nodes[index:], strict=True):
                yield YamlDocument(value, node.start_mark.line + 1, node, repeated, appended=False), None
                repeated = []
            return
        repeated = [(line + number - 1, key) for number, key in alone.repeated]
        yield alone._replace(line=line + alone.line - 1, repeated=repeated), (begin, end)
        line += text.count(b"\n", begin, end)


def as_document(item: bytes) -> bytes:
    """Replace the leading dash of a list *item* with a space. Any other text is returned unchanged."""
    return b" " + item[1:] if item.startswith(b"- ") else item


def _parse_single_object(text: bytes) -> YamlDocument | None:
    """Parse *text* as one object. Return None for anything else, and for aliases, which are limited per file."""
    try:
        documents = yaml_documents(text, has_aliases=False)
    except YamlError:
        return None
    return documents[0] if len(documents) == 1 and isinstance(documents[0].node, bytes) else None
