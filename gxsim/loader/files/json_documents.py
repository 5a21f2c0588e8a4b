"""Parse JSON text into Documents, decoding the items of a list one at a time to save memory."""

import json
import re
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

import msgspec

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.decoding import read_json
from gxsim.loader.files.documents import Document, PodDocument, count_json_lines_before, split_path
from gxsim.loader.files.files import FileRange, InputText
from gxsim.loader.files.list_metadata import (
    PaginationTracker,
    implied_header,
    is_list,
    is_list_without_kind,
    item_header,
    list_kind,
    read_snapshot_header,
)
from gxsim.loader.files.live_objects import LiveObjects
from gxsim.loader.files.syntax_problems import duplicate_key_notes, is_gxsim_document
from gxsim.model.base.notes import Note
from gxsim.model.k8s.snapshot_header import SnapshotHeader

_TRAILING = re.compile(r"trailing characters \(byte (\d+)\)")
_AT_BYTE = re.compile(r" \(byte (\d+)\)")
_GAP = re.compile(rb"[ \t\r\n,]*")
_ITEMS = re.compile(rb'"items"\s*:\s*\[\s*')
_JSON = re.compile(rb"[ \t\r\n]*[{\[]")
_ARRAY_OF_OBJECTS = re.compile(rb"\[\s*[{\]]")
_MAX_HANDWRITTEN_BYTES = 1 << 20  # larger JSON is generated, so it has no duplicate keys
_ENDS_EARLY = "the file is truncated; save it again"


class _ListHead(msgspec.Struct):
    """The fields that tell a list from an object. Items stay undecoded."""

    kind: Any = None
    apiVersion: Any = None
    metadata: msgspec.Raw = msgspec.Raw()
    items: list[msgspec.Raw] | dict[str, msgspec.Raw] | str | float | bool | None = False


class JsonValue(NamedTuple):
    """A JSON value at bytes ``begin`` to ``end``. A list has ``items``, and a ``head`` unless it is a bare array."""

    begin: int
    end: int
    line: int
    items: list[msgspec.Raw] | None = None
    head: _ListHead | None = None


class JsonError(Exception):
    """A JSON syntax error. ``is_truncated`` is True if the text ends early."""

    def __init__(self, problem: str, line: int, is_truncated: bool):
        super().__init__(problem)
        self.problem, self.line, self.is_truncated = problem, line, is_truncated


_HEAD = msgspec.json.Decoder(_ListHead)
_RAWS = msgspec.json.Decoder(list[msgspec.Raw])
_RAW = msgspec.json.Decoder(msgspec.Raw)
_VALUE = msgspec.json.Decoder()


def looks_like_json(data: bytes) -> bool:
    """Return True if *data* starts with a JSON object or array. A YAML flow collection starts the same way."""
    return _JSON.match(data) is not None


def try_json_values(data: bytes) -> list[JsonValue]:
    """Return the top-level values of *data*, or [] unless all of it is JSON."""
    try:
        return list(scan_json_values(data)) if looks_like_json(data) else []
    except JsonError, RecursionError:
        return []


def scan_json_values(data: bytes) -> Iterator[JsonValue]:
    """Yield the top-level values of *data*. ``kubectl get -o json >> FILE`` produces several."""
    offset, line = 0, 1
    while (begin := _skip_separator(data, offset)) < len(data):
        line += data.count(b"\n", offset, begin)
        try:
            value = _json_value(data, begin, len(data), line)
        except msgspec.DecodeError as error:
            trailing = _TRAILING.search(str(error))
            if trailing is None:
                raise _to_json_error(error, data, begin) from None
            value = _json_value(data, begin, begin + int(trailing[1]) - 1, line)  # msgspec counts from 1
            line += data.count(b"\n", begin, value.end)
        yield value
        offset = value.end


def _json_value(data: bytes, begin: int, end: int, line: int) -> JsonValue:
    """Scan the value in ``data[begin:end]`` without copying it. Raises DecodeError."""
    part = memoryview(data)[begin:end]
    if _ARRAY_OF_OBJECTS.match(data, begin):
        return JsonValue(begin, end, line, _RAWS.decode(part))
    if not data.startswith(b"{", begin):
        _RAW.decode(part)
    elif is_list((head := _HEAD.decode(part)).kind, head.items) or _is_list_without_kind(head):
        return JsonValue(begin, end, line, head.items if isinstance(head.items, list) else [], head)
    return JsonValue(begin, end, line)


def _is_list_without_kind(head: _ListHead) -> bool:
    """Judge by the first item alone, so that the others stay undecoded."""
    if head.kind is not None or not isinstance(head.items, list):
        return False
    fields = {"metadata": head.metadata} if head.metadata else {}
    return is_list_without_kind({**fields, "items": [_VALUE.decode(item) for item in head.items[:1]]})


def parse_json(
    text: InputText,
    data: bytes,
    values: list[JsonValue],
    notes: list[Note],
    pages: PaginationTracker,
    live: LiveObjects,
) -> Iterator[Document]:
    """Lazily decode *values* into documents, and note duplicate keys in files that may be hand-written."""
    is_short = len(data) < _MAX_HANDWRITTEN_BYTES
    may_be_manifests = is_short and b'"uid"' not in data
    for value in values:
        documents = []
        for document in _json_documents(text, data, value, {}, pages, live):
            documents.append(document)
            yield document
        if may_be_manifests or (len(documents) == 1 and (is_short or is_gxsim_document(documents[0].value))):
            notes += _json_duplicate_key_notes(
                text.name, _RAW.decode(memoryview(data)[value.begin : value.end]), value.line
            )


def _json_documents(
    text: InputText,
    data: bytes,
    outer: JsonValue,
    header: Mapping[str, Any],
    pages: PaginationTracker,
    live: LiveObjects,
    origin: SnapshotHeader | None = None,
) -> Iterator[Document]:
    """Yield each item of a JSON list as a document with its own line. Yield any other value as one document.

    *outer* locates the value in *data*. *header* has the ``apiVersion`` and ``kind`` that an enclosing list implies,
    and *origin* is its snapshot header. Each List is recorded in *pages*, so that a missing last page can be detected.
    """
    if outer.items is None:
        raw = _RAW.decode(memoryview(data)[outer.begin : outer.end])
        yield _json_document(text, raw, _decode(text.name, raw, outer.line), outer.line, header, origin)
        return
    if head := outer.head:
        header = item_header({"kind": head.kind, "apiVersion": head.apiVersion})
        metadata = _decode(text.name, head.metadata, outer.line) if head.metadata else None
        origin = read_snapshot_header(metadata, f"{text.name}:{outer.line}") or origin
        pages.record(list_kind(head.kind, text.name), metadata, f"{text.name}:{outer.line}", is_empty=not outer.items)
    begin, line = outer.begin, outer.line
    offset = _first_item_offset(data, outer)
    for raw in outer.items:
        line += data.count(b"\n", begin, offset)
        begin, end = offset, offset + len(raw)
        location = FileRange(text.stored, begin, end) if text.stored and data is text.data else raw
        if pod := live.decode_pod(raw, header, f"{text.name}:{line}"):
            yield PodDocument(pod, text, line, location, origin)
        elif isinstance(value := _decode(text.name, raw, line), list) or (isinstance(value, dict) and "items" in value):
            inner = _json_value(bytes(raw), 0, len(raw), line)
            yield from _json_documents(text, bytes(raw), inner, header, pages, live, origin)
        else:
            yield _json_document(text, location, value, line, header, origin)
        offset = _skip_separator(data, end)


def _first_item_offset(data: bytes, outer: JsonValue) -> int:
    """Return the byte offset in *data* of the first item of the list *outer*."""
    if not outer.items or outer.head is None:
        return _skip_separator(data, outer.begin + 1)
    first = bytes(outer.items[0])
    offsets = (match.end() for match in _ITEMS.finditer(data, outer.begin, outer.end))
    return next((offset for offset in offsets if data.startswith(first, offset)), 0) or data.find(first, outer.begin)


def _json_document(
    text: InputText,
    raw: msgspec.Raw | FileRange,
    value: Any,
    line: int,
    header: Mapping[str, Any],
    origin: SnapshotHeader | None,
) -> Document:
    """Build a document, taking a missing ``apiVersion`` and ``kind`` from *header* or else from the file name."""
    if isinstance(value, dict):
        if not header and "metadata" in value and value.get("kind") is None and value.get("apiVersion") is None:
            header = implied_header(text.name)
        value = {**header, **value} if header else value
    return Document(value, text.name, None, line, raw=raw, named=text.named, origin=origin)


def _decode(file: str, raw: msgspec.Raw, line: int) -> Any:
    """Decode syntactically valid JSON. Raises ScenarioError, for example for a number too large for a float."""
    try:
        return _VALUE.decode(raw)
    except msgspec.DecodeError as error:
        raise ScenarioError(f"{file}:{line}", f"invalid JSON: {_AT_BYTE.sub('', str(error))}") from None


def _json_duplicate_key_notes(file: str, raw: msgspec.Raw, line: int) -> list[Note]:
    """Return notes on the duplicate keys of a JSON object. msgspec silently keeps the last value."""
    text = bytes(raw).decode()
    lines = [(line + count_json_lines_before(text, split_path(path)), path) for path in read_json(text)[1]]
    if not lines:
        return []
    with_first_keys = json.loads(text, object_pairs_hook=lambda pairs: dict(reversed(pairs)))
    return duplicate_key_notes(file, _decode(file, raw, line), lines, with_first_keys)


def _skip_separator(data: bytes, offset: int) -> int:
    """Return the offset of the next value, skipping whitespace and commas."""
    gap = _GAP.match(data, offset)
    return gap.end() if gap else offset


def _to_json_error(error: msgspec.DecodeError, data: bytes, begin: int) -> JsonError:
    """Convert a msgspec *error* to one with a line number. *begin* is the offset in *data* where decoding began."""
    if "truncated" in str(error):
        return JsonError(_ENDS_EARLY, data.count(b"\n") + 1, True)
    position = _AT_BYTE.search(str(error))
    line = data.count(b"\n", 0, begin + int(position[1]) if position else len(data)) + 1
    problem = _AT_BYTE.sub("", str(error)).removeprefix("JSON is malformed: ")
    return JsonError(f"invalid JSON: {problem}", line, False)
