"""Define the Document: one parsed object that knows the file and line of each field.

Objects stay plain values beside the typed ones, because applying manifests and comparing clusters read fields that no
typed class has. Equal parts are shared, so a document is never changed in place.
"""

import functools
import json
import re
from collections.abc import Iterable, Sequence
from pathlib import Path
from sys import intern
from typing import Any

import msgspec

from gxsim.errors import InvalidField, ScenarioError
from gxsim.kube.apiserver.kinds import Identity, identity, qualify_kind
from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.loader.files.files import FileRange, InputText
from gxsim.loader.files.live_objects import is_live_object
from gxsim.loader.files.live_pods import DecodedPod
from gxsim.loader.files.live_releases import find_live_release
from gxsim.model.base.origin import Origin, OwningRelease, SourceKind
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from gxsim.util.nested_fields import field_at, mapping_at
lazy from gxsim.loader.files.yaml_parts import as_document
lazy from gxsim.loader.files.yaml_values import child, compose_node

_DECODER = json.JSONDecoder()
_ONLY_COMMENT = re.compile(rb"[^#]*:\s+(#.*)")


class Document:
    """One parsed document, with the location of its fields.

    ``value`` must never be mutated, because documents share equal parts. Field lines are looked up on demand. ``named``
    is True if the user named the file itself and not a folder or archive. ``origin`` is the header of the enclosing
    snapshot, or None. ``kind`` is "" if the value has none. ``is_live`` is True if an API server returned the object.
    ``release`` is the Flux or Argo CD object that deploys it, or None.

    A custom resource with the kind of a built-in object gets its group appended, as in ``Node.longhorn.io``, in both
    ``kind`` and ``value``. All later steps can therefore tell objects apart by their kind alone.
    """

    __slots__ = (
        "__weakref__",
        "_identity",
        "_node",
        "_raw",
        "file",
        "is_live",
        "kind",
        "line",
        "named",
        "origin",
        "release",
        "value",
    )

    def __init__(
        self,
        value: Any,
        file: str,
        node: Any = None,
        line: int = 1,
        *,
        raw: msgspec.Raw | FileRange | None = None,
        named: bool = True,
        origin: SnapshotHeader | None = None,
    ):
        kind = value.get("kind") if isinstance(value, dict) else None
        self.kind = intern(qualify_kind(str(value.get("apiVersion")), kind)) if isinstance(kind, str) else ""
        self.value: Any = {**value, "kind": self.kind} if self.kind and self.kind != kind else value
        self._identity: Identity | None = None
        self._node = node
        self._raw = raw
        self.file = file
        self.line = line
        self.named = named
        self.origin = origin
        self.release: OwningRelease | None = None
        self.is_live = is_live_object(value) and isinstance(value.get("apiVersion"), str)

    def __repr__(self) -> str:
        return f"<Document {self.source}>"

    def with_value(self, value: Any) -> Document:
        """Return a document with a new *value* and the same source location."""
        return Document(value, self.file, self._node, self.line, raw=self._raw, named=self.named, origin=self.origin)

    def in_file(self, text: InputText) -> Document:
        """Return this document attributed to *text*, a file with identical content."""
        if (text.name, text.named) == (self.file, self.named):
            return self
        return Document(
            self.value, text.name, self._node, self.line, raw=self._raw, named=text.named, origin=self.origin
        )

    @property
    def outline(self) -> Any:
        """The value, except that a pod's status may have only its phase. Prefer it in passes over all documents."""
        return self.value

    @property
    def identity(self) -> Identity | None:
        """The object's group, kind, namespace and name in its current API version, or None if it is not an object."""
        if self._identity is None and isinstance(self.value, dict):
            is_object = isinstance(self.value.get("apiVersion"), str) and isinstance(self.value.get("kind"), str)
            self._identity = identity(convert_to_current_version(self.value)) if is_object else None
        return self._identity

    @property
    def source(self) -> str:
        return f"{self.file}:{self.line}"

    @property
    def helm_release(self) -> OwningRelease | None:
        """The release as which a chart rendered this object, or None. Only rendered documents have one."""
        return None

    @property
    def chart_dependencies(self) -> dict[str, str]:
        """The dependencies of the chart that rendered this object, by their key in its values. Empty for a manifest."""
        return {}

    @property
    def fixing_chart(self) -> str:
        """The chart that fixes this workload at one replica, or "". Only rendered documents have one."""
        return ""

    @property
    def rendered_by(self) -> str:
        """The input folder whose chart or kustomization rendered this object, one name for all releases, or ""."""
        return ""

    @property
    def written_in(self) -> Sequence[Document]:
        """The documents in which the user may have written its fields. A rendered document has several."""
        return (self,)

    def written_at(self, path: Sequence[str | int]) -> tuple[Document, tuple[str | int, ...]]:
        """Return the document that defines the field at *path*, and the path there. Only patched documents redirect."""
        return self, tuple(path)

    def at(self, path: Sequence[str | int]) -> str:
        """Return ``file:line`` of the field at *path*, or of its nearest existing parent."""
        file, line = self.file_and_line(path)
        return f"{file}:{line}"

    def file_and_line(self, path: Sequence[str | int]) -> tuple[str, int]:
        """Return the file and line of the field at *path*, or of its nearest existing parent."""
        document, path = self.written_at(path)
        return document.file, document.line + document._line_offset(path)

    def origin_at(self, path: Sequence[str | int] = ()) -> Origin:
        """Return where the user sets the field at *path*, or else defines the object, and which release owns it."""
        document, there = self.written_at(path)
        if self.is_live:
            kind = SourceKind.SNAPSHOT
        else:
            kind = SourceKind.MANIFEST if document.kind == self.kind else SourceKind.TEMPLATE
        file, line = self.file_and_line(path)
        release = find_live_release(self.value) if self.is_live else self.release
        return Origin(file=file, line=line, path=there, kind=kind, release=release)

    def text_at(self, path: Sequence[str | int]) -> str:
        """Return the YAML source text of the scalar at *path*, or "" if it is unknown."""
        text = getattr(self._node_at(path), "value", None)
        return text if isinstance(text, str) else ""

    def comment_at(self, path: Sequence[str | int]) -> str:
        """Return the comment that takes the place of the value at *path*, with its ``#``, or ""."""
        document, there = self.written_at(path)
        if document._node_at(there) is None:
            return ""
        if isinstance(document._node, bytes):
            text, line = document._node, document._node_at(there).start_mark.line
        else:
            file = Path(document.file)
            text, line = file.read_bytes() if file.is_file() else b"", document.file_and_line(there)[1] - 1
        comment = _ONLY_COMMENT.match(b"".join(text.splitlines()[line : line + 1]))
        return comment[1].decode(errors="replace").strip() if comment else ""

    def is_block_at(self, path: Sequence[str | int]) -> bool:
        """Return True if the scalar at *path* is a literal block (``|``), so its lines match those of the file."""
        return getattr(self._node_at(path), "style", None) == "|"

    def _line_offset(self, path: Sequence[str | int]) -> int:
        """Count the lines from the start of the document to the field at *path*, or to its nearest parent."""
        if self._raw is not None:
            text = bytes(self._raw).decode()
            return count_json_lines_before(text, path) if text else 0
        nodes = self._nodes_along(path)
        return int(nodes[-1].start_mark.line - nodes[0].start_mark.line) if nodes else 0

    def _node_at(self, path: Sequence[str | int]) -> Any:
        """Return the YAML node at *path*, or None."""
        document, path = self.written_at(path)
        nodes = document._nodes_along(path)
        return nodes[-1] if len(nodes) > len(path) else None

    def _nodes_along(self, path: Sequence[str | int]) -> list[Any]:
        """Return the YAML nodes from the root along *path*, as far as they exist."""
        if self._node is None:
            return []
        nodes = [self._node]
        if isinstance(self._node, FileRange):
            nodes = [compose_node(as_document(text)) if (text := bytes(self._node)) else None]
        elif isinstance(self._node, bytes):
            nodes = [compose_node(self._node)]
        if nodes[0] is None:
            return []
        for step in path:
            if (node := child(nodes[-1], step)) is None:
                break
            nodes.append(node)
        return nodes

    def describe_location(self, path: Sequence[str | int]) -> str:
        """Return ``file:line: field.path`` for the field at *path*, as the user wrote it."""
        dotted = dotted_path(self.written_at(path)[1])
        return f"{self.at(path)}: {dotted}" if dotted else self.at(path)

    def error(self, path: Sequence[str | int], problem: str) -> ScenarioError:
        """Build a ScenarioError with the file, line and path of a field."""
        error = ScenarioError(self.describe_location(path), problem)
        error.invalid_field = InvalidField(self.source, tuple(path))
        return error

    def key_error(self, path: Sequence[str | int], problem: str) -> ScenarioError:
        """Build an error at the key of the field at *path*. A nested value starts on a later line than its key."""
        error, (document, there) = self.error(path, problem), self.written_at(path)
        nodes = document._nodes_along(there)
        for key, value in nodes[-2].value if len(nodes) > len(there) else ():
            if value is nodes[-1]:
                line = document.line + key.start_mark.line - nodes[0].start_mark.line
                at_key = ScenarioError(f"{document.file}:{line}: {dotted_path(there)}", problem)
                at_key.invalid_field = error.invalid_field
                return at_key
        return error


class PodDocument(Document):
    """A live pod that is already decoded. Its ``value`` is built on first use."""

    def __init__(
        self,
        decoded: DecodedPod,
        text: InputText,
        line: int,
        raw: msgspec.Raw | FileRange,
        origin: SnapshotHeader | None,
    ):
        self.decoded, self.kind, self.is_live = decoded, "Pod", True
        self.file, self.named, self.line, self.origin = text.name, text.named, line, origin
        self._identity = "", "Pod", decoded.pod.template.namespace, decoded.pod.name
        self._node, self._raw, self.release = None, raw, None

    @functools.cached_property
    def value(self) -> Any:
        """The pod object."""
        return self.decoded.to_object()

    @property
    def outline(self) -> Any:
        """The pod object with only the phase in its status."""
        return self.decoded.outline


def dotted_path(path: Sequence[str | int]) -> str:
    """Format ``("spec", "faults", 0, "action")`` as ``spec.faults[0].action``."""
    text = ""
    for step in path:
        if isinstance(step, int):
            text += f"[{step}]"
        else:
            text += f".{step}" if text else str(step)
    return text


def split_path(path: str) -> list[str | int]:
    """Split a path such as ``spec.containers[0].name`` into keys and indices. Non-numeric brackets are keys."""
    return [int(step) if step.isdecimal() else step for step in re.findall(r"[^.\[\]]+", path)]


def describe_document(document: Document) -> str:
    """Return a label such as ``Deployment shop/web``, omitting the parts that the object lacks."""
    value = document.value
    if not isinstance(value, dict):
        return "document"
    metadata = mapping_at(value, "metadata")
    name = metadata.get("name") or metadata.get("generateName") or ""
    namespace = metadata.get("namespace")
    prefix = f"{namespace}/" if namespace and name else ""
    return f"{value.get('kind') or 'object'} {prefix}{name}".rstrip()


def count_json_lines_before(text: str, path: Sequence[str | int]) -> int:
    """Count the newlines before the field at *path* in a JSON text, or before its nearest existing parent."""
    offset = begin = 0
    for step in path:
        members = _locate_members(text, offset)
        if step not in members:
            break
        begin, offset = members[step]
    return text.count("\n", 0, begin)


def _locate_members(text: str, offset: int) -> dict[str | int, tuple[int, int]]:
    """Map each key or index of the JSON value at *offset* to the offsets of that member and of its value."""
    members: dict[str | int, tuple[int, int]] = {}
    is_object = text[offset] == "{"
    while text[offset] in "{[,":
        begin = offset = _skip_whitespace(text, offset + 1)
        if text[offset] in "}]":
            break
        step = len(members)
        if is_object:
            step, end = _DECODER.raw_decode(text, offset)
            offset = _skip_whitespace(text, _skip_whitespace(text, end) + 1)
        members[step] = begin, offset  # the last duplicate wins
        _, end = _DECODER.raw_decode(text, offset)
        offset = _skip_whitespace(text, end)
    return members


def _skip_whitespace(text: str, offset: int) -> int:
    while text[offset] in " \t\r\n":
        offset += 1
    return offset


def value_at(node: object, path: Sequence[str | int]) -> str:
    """Return the field of *node* at *path* as a string, or "" if it is absent or falsy."""
    return str(field_at(node, *path) or "")


def find_headers(documents: Iterable[Document]) -> dict[str, SnapshotHeader]:
    """Return the headers of the snapshots among *documents*, by file."""
    return {document.file: document.origin for document in documents if document.origin}
