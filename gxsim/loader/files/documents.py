"""Parse YAML and JSON into Documents, one per object, that know the line of each field."""

import functools
import hashlib
import json
import os
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path, PurePosixPath
from typing import Any, NamedTuple

import msgspec

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.decoding import read_json
from gxsim.kube.apiserver.field_errors import FieldError
from gxsim.kube.apiserver.kinds import KINDS, Identity, identity
from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.loader.files.cache import cache_for
from gxsim.loader.files.default_namespace import current_default_namespace, in_namespace
from gxsim.loader.files.files import (
    LARGE_BYTES,
    STDIN,
    SUFFIXES,
    FileRange,
    InputText,
    note_skipped_file,
    read_texts,
    stat_large_file,
)
from gxsim.loader.files.list_metadata import PaginationTracker, read_snapshot_header
from gxsim.loader.files.live_objects import LiveObjects, is_live_object
from gxsim.loader.files.live_pods import DecodedPod
from gxsim.loader.usage_formats.detect import QueriedUsage, is_usage, read_usage
from gxsim.loader.usage_formats.series import USAGE_SERIES, UsageFile
from gxsim.model.base.notes import LEFT_OUT, NO_EFFECT, UNKNOWN, Note
from gxsim.model.k8s.export_command import SNAPSHOT
from gxsim.model.k8s.metrics import GROUP
from gxsim.model.k8s.snapshot_header import SnapshotHeader

__all__ = [
    "STDIN",
    "SUFFIXES",
    "Document",
    "describe_document",
    "dotted_path",
    "read_documents",
    "read_one",
    "split_path",
]

VARIABLE = re.compile(rb"\$\{(?P<inner>(?P<name>\w+)(?::?[=-](?P<default>[^{}\n]*))?)\}")  # default as in sh
_KUBECTL_STDERR = re.compile(rb"(Warning|error|Error from server)\b.*: |[EW]\d{4} ")  # kubectl's stderr
_CONFLICT = re.compile(rb"^<{7} ", re.MULTILINE)
# What `kubectl cluster-info dump` prints between its objects, and in some versions after them
# (k8s.io/kubectl/pkg/cmd/clusterinfo/clusterinfo_dump.go).
_LOGS = re.compile(
    rb"^==== START logs .*?^==== END logs [^\n]*$|^Cluster info dumped to standard output$", re.MULTILINE | re.DOTALL
)
_TRAILING = re.compile(r"trailing characters \(byte (\d+)\)")
_AT_BYTE = re.compile(r" \(byte (\d+)\)")
_GAP = re.compile(rb"[ \t\r\n,]*")
_ITEMS = re.compile(rb'"items"\s*:\s*\[\s*')
_JSON = re.compile(rb"[ \t\r\n]*[{\[]")
_ARRAY_OF_OBJECTS = re.compile(rb"\[\s*[{\]]")
# What ends up in a file when kubectl fails or runs without -o json.
_KUBECTL_TEXT_OUTPUT = re.compile(
    rb"\s*(?:(?P<error>(?:Error from server|error:|Unable to connect to the server|The connection to the server)[^\n]*)"
    rb"|(?P<table>NAME(?:SPACE)? +[A-Z][^\n]*)|(?P<description>Name:  +[^\n]*\n\w+:  )"
    # `kubectl cluster-info dump` before 1.14 prints Go field names and no kinds.
    rb"|(?P<internal>\{[^{}\[\]]*\"Items\": (?:\[|null)))"
)
# Custom resources and their definitions in a troubleshoot.sh support bundle.
_BUNDLED_CUSTOM_RESOURCES = re.compile(r"(?:^|/)cluster-resources/custom-resource(?:s/|-definitions\.)")
_MAX_HANDWRITTEN_BYTES = 1 << 20  # larger JSON is generated, so it has no duplicate keys
_LINE_END = b"\n"
_DAMAGED = "the snapshot is corrupt; save it again"
_ENDS_EARLY = "the file is truncated; save it again"
_EMPTY = "the input is empty; check the command that produced it"
_DECODER = json.JSONDecoder()
_SHORT_NAMES = {"pvs": "PersistentVolume", "pvcs": "PersistentVolumeClaim", "ingress": "Ingress"}
_RESOURCES = {
    **{kind.plural: kind for kind in KINDS.values()},
    **{kind.name.lower(): kind for kind in KINDS.values()},
    **{name: KINDS[kind] for name, kind in _SHORT_NAMES.items()},
}
SUGGESTED_PATCH = "# Suggested by gxsim."  # first line of the patches that --out writes; skipped in folders


class Document:
    """One parsed document, with the location of its fields.

    ``value`` must never be mutated, because documents share equal parts. Field lines are looked up on demand. ``named``
    is True if the user named the file itself and not a folder or archive. ``origin`` is the header of the enclosing
    snapshot, or None. ``kind`` is "" if the value has none. ``is_live`` is True if an API server returned the object.
    """

    __slots__ = ("_identity", "_node", "_raw", "file", "is_live", "kind", "line", "named", "origin", "value")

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
        self.value = value
        self._identity: Identity | None = None
        self._node = node
        self._raw = raw
        self.file = file
        self.line = line
        self.named = named
        self.origin = origin
        kind = value.get("kind") if isinstance(value, dict) else None
        self.kind = kind if isinstance(kind, str) else ""
        self.is_live = is_live_object(value) and isinstance(value.get("apiVersion"), str)

    def __repr__(self) -> str:
        return f"<Document {self.source}>"

    def with_value(self, value: Any) -> "Document":
        """Return a document with a new *value* and the same source location."""
        return Document(value, self.file, self._node, self.line, raw=self._raw, named=self.named, origin=self.origin)

    def in_file(self, text: InputText) -> "Document":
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

    def written_at(self, path: Sequence[str | int]) -> tuple["Document", tuple[str | int, ...]]:
        """Return the document that defines the field at *path*, and the path there. Only patched documents redirect."""
        return self, tuple(path)

    def at(self, path: Sequence[str | int]) -> str:
        """Return ``file:line`` of the field at *path*, or of its nearest existing parent."""
        document, path = self.written_at(path)
        return f"{document.file}:{document.line + document._line_offset(path)}"

    def text_at(self, path: Sequence[str | int]) -> str:
        """Return the YAML source text of the scalar at *path*, or "" if it is unknown."""
        text = getattr(self._node_at(path), "value", None)
        return text if isinstance(text, str) else ""

    def is_block_at(self, path: Sequence[str | int]) -> bool:
        """Return True if the scalar at *path* is a literal block (``|``), so its lines match those of the file."""
        return getattr(self._node_at(path), "style", None) == "|"

    def _line_offset(self, path: Sequence[str | int]) -> int:
        """Count the lines from the start of the document to the field at *path*, or to its nearest parent."""
        if self._raw is not None:
            text = bytes(self._raw).decode()
            return _lines_before(text, path) if text else 0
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
        from gxsim.loader.files.yaml_values import child, compose_node  # start-up time

        nodes = [self._node]
        if isinstance(self._node, FileRange):
            from gxsim.loader.files.yaml_parts import as_document  # start-up time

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

    def error(self, path: Sequence[str | int], problem: str) -> ScenarioError:
        """Build a ScenarioError with the file, line and path of a field."""
        where = self.at(path)
        dotted = dotted_path(self.written_at(path)[1])
        return ScenarioError(f"{where}: {dotted}" if dotted else where, problem)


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
        self._node, self._raw = None, raw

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


def read_documents(
    paths: Sequence[str | Path],
    digests: dict[str, str] | None = None,
    variables: Mapping[str, str] | None = None,
    notes: list[Note] | None = None,
    *,
    whole: bool = False,
) -> list[Document]:
    """Read all documents from *paths*: files, folders (recursively, by name), archives, or ``-`` for standard input.

    Lists (``kind: List``, typed lists and bare arrays) are flattened. A usage file becomes one document. *digests*
    receives the SHA-256 of each file, and *notes* what was skipped or has no effect. *variables* replace ``${NAME}`` as
    envsubst does, and unknown names stay.

    Live objects keep only the fields that gxsim reads, unless *whole* is set. A live object with a wrongly typed value
    is left out, or raises if it is a Node. A missing path or unparsable text also raises ScenarioError.
    """
    file_notes = [] if notes is None else notes
    documents: list[Document] = []
    damaged: list[tuple[Document, FieldError]] = []
    pages, live, cached = PaginationTracker(), LiveObjects(whole=whole), cache_for("read")
    for path in paths:
        if isinstance(path, QueriedUsage):
            documents.append(_usage_document(str(path), path.usage))
            continue
        file_key = str(path), stat_large_file(path), whole, *(variables or {}).items()
        if cached and file_key in cached:
            name, digest, file_documents = cached[file_key]
            if digests is not None:
                digests[name] = digest
            documents += file_documents
            continue
        for text in read_texts(path, file_notes):
            if not text.named and text.data.startswith(SUGGESTED_PATCH.encode()):
                continue
            if (not text.data or text.data.isspace()) and str(path) != os.devnull:
                if text.named:
                    raise ScenarioError(text.name, _EMPTY)
                file_notes.append(note_skipped_file(text.name, _EMPTY))
            has_usage = is_usage(text.data)
            printed = None if has_usage else _KUBECTL_TEXT_OUTPUT.match(text.data)
            if printed and (text.named or printed["internal"]):
                raise ScenarioError(text.name, f"expected YAML or JSON, got {_describe_kubectl_output(printed)}")
            digest = "" if digests is None and cached is None else hashlib.sha256(text.data).hexdigest()
            if digests is not None:
                digests[text.name] = digest
            if has_usage:
                documents += _usage_documents(text, file_notes, whole=whole)
                continue
            key = digest, whole, *implied_header(text.name).values(), Path(text.name).suffix, *(variables or {}).items()
            if cached and key in cached:
                documents += (document.in_file(text) for document in cached[key])
                continue
            first, counts_before = len(documents), (len(file_notes), len(damaged), pages.seen)
            for document in _parse_or_skip(text, variables or {}, file_notes, pages, live):
                is_unchecked = not isinstance(document, PodDocument) and is_live_object(document.value)
                if is_unchecked and (problem := live.add(document.value)):
                    damaged.append((document, problem))
                else:
                    documents.append(document)
            # these name the file, so do not cache
            if cached is not None and counts_before == (len(file_notes), len(damaged), pages.seen):
                cached[key] = documents[first:]
                if text.stored and text.stored == file_key[1]:
                    cached[file_key] = text.name, digest, cached[key]
    pages.check()
    for document, problem in damaged:
        reason, where = f"{problem}; {_DAMAGED}", document.at(split_path(problem.path))
        if notes is None or not documents or document.value["kind"] == "Node":
            raise ScenarioError(f"{where}: {describe_document(document)}", reason)
        notes.append(
            Note(
                category=LEFT_OUT,
                subject=describe_document(document),
                reason=reason,
                source=where,
                first=True,
                field_path=tuple(split_path(problem.path)),
            )
        )
    if namespace := current_default_namespace():
        return [
            document if document.is_live else document.with_value(in_namespace(document.value, namespace))
            for document in documents
        ]
    return documents


def _usage_documents(text: InputText, notes: list[Note], *, whole: bool) -> Iterator[Document]:
    """Yield the usage document in *text*. On errors, raise if the user named the file, and otherwise skip it.

    Usage data is an error if *whole* objects are requested.
    """
    try:
        if whole:
            raise ScenarioError(
                text.name, "contains usage data, which cannot be part of a snapshot; keep it as a separate file"
            )
        yield _usage_document(text.name, read_usage(text.name, text.data), named=text.named)
    except ScenarioError as error:
        if text.named:
            raise
        notes.append(note_skipped_file(text.name, error.problem))


def _usage_document(name: str, usage: UsageFile, *, named: bool = True) -> Document:
    value = {"apiVersion": f"{GROUP}/v1beta1", "kind": USAGE_SERIES, "metadata": {"name": name}, "usage": usage}
    return Document(value, name, named=named)


def describe_document(document: Document) -> str:
    """Return a label such as ``Deployment shop/web``, omitting the parts that the object lacks."""
    value = document.value
    if not isinstance(value, dict):
        return "document"
    metadata = value.get("metadata")
    metadata = metadata if isinstance(metadata, dict) else {}
    name = metadata.get("name") or metadata.get("generateName") or ""
    namespace = metadata.get("namespace")
    prefix = f"{namespace}/" if namespace and name else ""
    return f"{value.get('kind') or 'object'} {prefix}{name}".rstrip()


def _describe_kubectl_output(match: re.Match[bytes]) -> str:
    """Describe what kubectl printed instead of objects, and how to fix it."""
    if match["error"]:
        return f"a kubectl error message: {match['error'].decode(errors='replace')}"
    if match["internal"]:
        # Only kinds that such old clusters know: with one unknown kind, kubectl prints nothing.
        kinds = "nodes,pods,services,endpoints,deployments,replicasets,statefulsets,daemonsets,pv,pvc"
        what = "output of kubectl cluster-info dump before 1.14, which omits object kinds"
        return f"{what}; use kubectl get {kinds} --all-namespaces -o json"
    what = "table output of kubectl get" if match["table"] else "output of kubectl describe"
    return f"{what}; save the cluster with {SNAPSHOT}"


def read_one(path: str | Path, digests: dict[str, str] | None = None) -> Document:
    """Read a file that must contain exactly one document. Raises ScenarioError."""
    documents = read_documents([path], digests)
    if len(documents) != 1:
        raise ScenarioError(str(path), f"expected one document, found {len(documents)}")
    return documents[0]


def _substitute_variable(variable: re.Match[bytes], variables: Mapping[str, str]) -> bytes:
    """Look up a ``${...}`` match by its name, then by the full text in the braces. An unknown variable is kept."""
    names = (variable[part].decode(errors="replace") for part in ("name", "inner"))
    return next((variables[name].encode() for name in names if name in variables), variable[0])


def _parse_or_skip(
    text: InputText, variables: Mapping[str, str], notes: list[Note], pages: PaginationTracker, live: LiveObjects
) -> Iterable[Document]:
    """Parse *text*, but skip it with a note if it is an invalid file of custom resources in a support bundle.

    Those files are optional, and the bundle's redactor can break their syntax.
    """
    documents = _parse(text, variables, notes, pages, live)
    if text.named or not _BUNDLED_CUSTOM_RESOURCES.search(Path(text.name).absolute().as_posix()):
        return documents
    try:
        return list(documents)
    except ScenarioError as error:
        notes.append(note_skipped_file(text.name, f"skipped: {error.problem}"))
        return ()


def _parse(
    text: InputText, variables: Mapping[str, str], notes: list[Note], pages: PaginationTracker, live: LiveObjects
) -> Iterator[Document]:
    """Substitute *variables* in *text* and parse it as JSON or YAML.

    Each list is recorded in *pages*, so that a missing last page can be detected.
    """
    data = text.data
    if variables:
        data = VARIABLE.sub(lambda match: _substitute_variable(match, variables), data)
    values = _try_json_values(data)
    if not values and (b"\n====" in data or b"\nCluster" in data):
        data = _LOGS.sub(lambda match: b"\n" * match[0].count(b"\n"), data)
    if _JSON.match(data):
        try:
            yield from _parse_json(text, data, values or list(_json_values(data)), notes, pages, live)
            return
        except RecursionError:
            raise ScenarioError(text.name, "nested too deeply") from None
        except _JsonError as error:
            # YAML flow mappings look like invalid JSON.
            if text.name.lower().endswith(".json") or error.cut_off:
                hint = _message_hint(data)
                raise ScenarioError(f"{text.name}:{error.line}", f"{error.problem}{hint}") from None
    yield from _parse_yaml(text, data, notes, pages)


@functools.lru_cache(maxsize=1)
def implied_header(file: str) -> Mapping[str, str]:
    """Infer ``apiVersion`` and ``kind`` from the folder or file name. Return {} if neither names a resource.

    troubleshoot.sh support bundles omit both in files such as ``pods/NAMESPACE.json`` and ``nodes.json``.
    """
    path = PurePosixPath(file.replace("\\", "/"))
    for name in (path.parent.name, path.name.partition(".")[0]):
        kind = _RESOURCES.get(re.sub(r"[-_]", "", name.lower()))
        if kind is not None:
            return {"apiVersion": kind.api_versions[0], "kind": kind.name}
    return {}


def _message_hint(data: bytes) -> str:
    """Return an error suffix if *data* has a merge conflict or a kubectl message around it, otherwise ""."""
    if _CONFLICT.search(data):
        return "; resolve the git merge conflict first"
    lines = data.strip().splitlines() or [b""]
    message = next((line for line in (lines[0], lines[-1]) if _KUBECTL_STDERR.match(line)), None)
    if not message:
        return ""
    return f"; save it without 2>&1, which added this kubectl message: {message.decode(errors='replace')}"


# ---- YAML ----------------------------------------------------------------------------------------------------------


def _parse_yaml(text: InputText, data: bytes, notes: list[Note], pages: PaginationTracker) -> Iterator[Document]:
    """Yield the YAML documents in *data*. Raises ScenarioError with a hint at the likely cause."""
    from gxsim.loader.files.yaml_values import YamlError  # start-up time

    try:
        yield from _yaml_documents(text, data, notes, pages)
    except YamlError as error:
        where = text.name if error.line is None else f"{text.name}:{error.line}"
        # kubectl writes a List and ends it with a newline.
        cut_off = b"\nitems:" in data and not data.endswith(b"\n") and (error.line or 0) >= data.count(b"\n")
        hint = "; the file may be truncated, so save it again" if cut_off else ""
        hint = _message_hint(data) or hint
        if error.line and re.match(rb" *\t", b"".join(data.split(b"\n")[error.line - 1 : error.line])):
            hint = "; indent with spaces instead of tabs"
        elif b"{{" in data:
            hint = "; if this is a Helm template, render it first: helm template FOLDER | gxsim … -f -"
        raise ScenarioError(where, f"invalid YAML: {error.problem}{hint}") from None


def _yaml_documents(text: InputText, data: bytes, notes: list[Note], pages: PaginationTracker) -> Iterator[Document]:
    """Yield the YAML documents in *data*, noting duplicate keys and signs of truncation. Raises YamlError."""
    from gxsim.loader.files.yaml_parts import lists_without_items, parse_manifests_cached, read_items  # start-up time
    from gxsim.loader.files.yaml_values import yaml_documents

    values, deferred_items = parse_manifests_cached(data), dict[int, Any]()
    if not values:
        values, deferred_items = lists_without_items(data) if len(data) >= LARGE_BYTES else (yaml_documents(data), {})
    if b"\n  creationTimestamp: " in data and not data.endswith(b"\n"):
        reason = "has no final newline and may be truncated; save it again if objects are missing"
        notes.append(Note(category=UNKNOWN, subject=text.name, reason=reason, files=(text.name,)))
    for number, (value, line, node, repeated, appended) in enumerate(values):
        if isinstance(value, dict) and isinstance(value.get("items"), list) and value.keys() == {"apiVersion", "items"}:
            # kubectl sorts the fields of a List: kind and metadata come last.
            end = f"{text.name}:{data.count(_LINE_END) + 1}"
            raise ScenarioError(end, "the file is truncated (the final kind: List is missing); save it again")
        if appended and _is_manifest(value):
            problem = "missing --- between objects, so kubectl would read only the last one; add ---"
            raise ScenarioError(f"{text.name}:{line}", problem)
        notes += _duplicate_key_notes(text.name, value, repeated, "invalid YAML: ")
        yield from _flatten(Document(value, text.name, node, line, named=text.named), node, pages)
        if number not in deferred_items:
            continue
        header, origin = _item_header(value), read_snapshot_header(value.get("metadata"), f"{text.name}:{line}")
        for item, bounds in read_items(data, deferred_items[number]):
            notes += _duplicate_key_notes(text.name, value, item.repeated, "invalid YAML: ")
            location = FileRange(text.stored, *bounds) if bounds and text.stored and data is text.data else item.node
            obj = {**header, **item.value} if isinstance(item.value, dict) else item.value
            yield from _flatten(
                Document(obj, text.name, location, item.line, named=text.named, origin=origin), location, pages
            )


def _is_manifest(value: Any) -> bool:
    """Return True if *value* is an object that no server returned. Only exports may be concatenated without ``---``."""
    metadata = value.get("metadata") if isinstance(value, dict) else None
    return isinstance(metadata, dict) and "items" not in value and not {"uid", "creationTimestamp"} & metadata.keys()


def _is_gxsim_document(value: Any) -> bool:
    return isinstance(value, dict) and str(value.get("apiVersion")).startswith("gxsim/")


def _duplicate_key_notes(name: str, value: Any, repeated: Sequence[tuple[int, str]], problem: str = "") -> list[Note]:
    """Return a note for each duplicate (line, key) in *repeated*, found in the document *value* of the file *name*.

    In gxsim's own documents, raise ScenarioError instead, with a message that starts with *problem*.
    """
    if repeated and _is_gxsim_document(value):
        line, key = repeated[0]
        raise ScenarioError(f"{name}:{line}", f"{problem}duplicate key {key!r}")
    reason = "duplicate key; using the last value"
    return [Note(category=NO_EFFECT, subject=key, reason=reason, source=f"{name}:{line}") for line, key in repeated]


def _flatten(document: Document, node: Any, pages: PaginationTracker) -> Iterator[Document]:
    """Yield each item of a list as a document with its own line. Yield any other document itself."""
    value = document.value
    if isinstance(value, list) and all(isinstance(item, dict) for item in value):
        items, header = value, {}
    elif isinstance(value, dict) and _is_list(value.get("kind"), value.get("items", ())):
        items, header = value["items"] or [], _item_header(value)
        pages.record(value["kind"], value.get("metadata"), document.source)
    else:
        if isinstance(value, dict) and not {"apiVersion", "kind"} & set(value) and "metadata" in value:
            document = document.with_value({**value, **implied_header(document.file)})
        yield document
        return
    from gxsim.loader.files.yaml_values import child  # start-up time

    items_node = node if isinstance(value, list) else child(node, "items")
    origin = (
        read_snapshot_header(value.get("metadata"), document.source) if isinstance(value, dict) else None
    ) or document.origin
    for index, item in enumerate(items):
        item_node = child(items_node, index)
        item = {**header, **item} if isinstance(item, dict) else item
        line = item_node.start_mark.line + 1 if item_node else document.line
        yield from _flatten(
            Document(item, document.file, item_node, line, named=document.named, origin=origin), item_node, pages
        )


def _is_list(kind: Any, items: Any) -> bool:
    return isinstance(kind, str) and kind.endswith("List") and (items is None or isinstance(items, list))


def _item_header(value: Mapping[str, Any]) -> dict[str, Any]:
    """Return the ``apiVersion`` and ``kind`` that a typed list such as ``PodList`` implies for its items."""
    if value["kind"] == "List":
        return {}
    return {"apiVersion": value.get("apiVersion"), "kind": value["kind"].removesuffix("List")}


# ---- JSON ----------------------------------------------------------------------------------------------------------


class _ListHead(msgspec.Struct):
    """The fields that tell a list from an object. Items stay undecoded."""

    kind: Any = None
    apiVersion: Any = None
    metadata: msgspec.Raw = msgspec.Raw()
    items: list[msgspec.Raw] | dict[str, msgspec.Raw] | str | float | bool | None = False


class _JsonValue(NamedTuple):
    """A JSON value at bytes ``begin`` to ``end``. A list has ``items``, and a ``head`` unless it is a bare array."""

    begin: int
    end: int
    line: int
    items: list[msgspec.Raw] | None = None
    head: _ListHead | None = None


class _JsonError(Exception):
    def __init__(self, problem: str, line: int, cut_off: bool):
        super().__init__(problem)
        self.problem, self.line, self.cut_off = problem, line, cut_off


_HEAD = msgspec.json.Decoder(_ListHead)
_RAWS = msgspec.json.Decoder(list[msgspec.Raw])
_RAW = msgspec.json.Decoder(msgspec.Raw)
_VALUE = msgspec.json.Decoder()


def _try_json_values(data: bytes) -> list[_JsonValue]:
    """Return the top-level values of *data*, or [] unless all of it is JSON."""
    try:
        return list(_json_values(data)) if _JSON.match(data) else []
    except (_JsonError, RecursionError):
        return []


def _json_values(data: bytes) -> Iterator[_JsonValue]:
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


def _json_value(data: bytes, begin: int, end: int, line: int) -> _JsonValue:
    """Scan the value in ``data[begin:end]`` without copying it. Raises DecodeError."""
    part = memoryview(data)[begin:end]
    if _ARRAY_OF_OBJECTS.match(data, begin):
        return _JsonValue(begin, end, line, _RAWS.decode(part))
    if not data.startswith(b"{", begin):
        _RAW.decode(part)
    elif _is_list((head := _HEAD.decode(part)).kind, head.items):
        return _JsonValue(begin, end, line, head.items if isinstance(head.items, list) else [], head)
    return _JsonValue(begin, end, line)


def _parse_json(
    text: InputText,
    data: bytes,
    values: list[_JsonValue],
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
        if may_be_manifests or (len(documents) == 1 and (is_short or _is_gxsim_document(documents[0].value))):
            notes += _json_duplicate_key_notes(
                text.name, _RAW.decode(memoryview(data)[value.begin : value.end]), value.line
            )


def _json_documents(
    text: InputText,
    data: bytes,
    outer: _JsonValue,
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
        header = _item_header({"kind": head.kind, "apiVersion": head.apiVersion})
        metadata = _decode(text.name, head.metadata, outer.line) if head.metadata else None
        origin = read_snapshot_header(metadata, f"{text.name}:{outer.line}") or origin
        pages.record(head.kind, metadata, f"{text.name}:{outer.line}")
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


def _first_item_offset(data: bytes, outer: _JsonValue) -> int:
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
        if not header and value.get("kind") is None and value.get("apiVersion") is None:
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
    lines = [(line + _lines_before(text, split_path(path)), path) for path in read_json(text)[1]]
    return _duplicate_key_notes(file, _decode(file, raw, line), lines) if lines else []


def _skip_separator(data: bytes, offset: int) -> int:
    """Return the offset of the next value, skipping whitespace and commas."""
    gap = _GAP.match(data, offset)
    return gap.end() if gap else offset


def _to_json_error(error: msgspec.DecodeError, data: bytes, begin: int) -> _JsonError:
    """Convert a msgspec *error* to one with a line number. *begin* is the offset in *data* where decoding began."""
    if "truncated" in str(error):
        return _JsonError(_ENDS_EARLY, data.count(b"\n") + 1, True)
    position = _AT_BYTE.search(str(error))
    line = data.count(b"\n", 0, begin + int(position[1]) if position else len(data)) + 1
    problem = _AT_BYTE.sub("", str(error)).removeprefix("JSON is malformed: ")
    return _JsonError(f"invalid JSON: {problem}", line, False)


def _lines_before(text: str, path: Sequence[str | int]) -> int:
    """Count the newlines before the field at *path* in a JSON text, or before its nearest existing parent."""
    offset = begin = 0
    for step in path:
        field = _find_key(text, offset, step) if isinstance(step, str) else _find_item(text, offset, step)
        if field is None:
            break
        begin, offset = field
    return text.count("\n", 0, begin)


def _find_key(text: str, offset: int, key: str) -> tuple[int, int] | None:
    """Return the offsets of *key* and its value in the JSON object at *offset*, or None."""
    if text[offset] != "{":
        return None
    position, offset = None, _skip_whitespace(text, offset + 1)
    while text[offset] == '"':
        name, end = _DECODER.raw_decode(text, offset)
        value = _skip_whitespace(text, _skip_whitespace(text, end) + 1)
        if name == key:
            position = offset, value  # the last duplicate wins
        _, end = _DECODER.raw_decode(text, value)
        offset = _skip_whitespace(text, end)
        if text[offset] != ",":
            break
        offset = _skip_whitespace(text, offset + 1)
    return position


def _find_item(text: str, offset: int, index: int) -> tuple[int, int] | None:
    """Return the offset of item *index* in the JSON array at *offset*, twice to match ``_find_key``, or None."""
    if text[offset] != "[":
        return None
    offset = _skip_whitespace(text, offset + 1)
    for _ in range(index):
        if text[offset] == "]":
            return None
        _, end = _DECODER.raw_decode(text, offset)
        offset = _skip_whitespace(text, end)
        if text[offset] != ",":
            return None
        offset = _skip_whitespace(text, offset + 1)
    return None if text[offset] == "]" else (offset, offset)


def _skip_whitespace(text: str, offset: int) -> int:
    while text[offset] in " \t\r\n":
        offset += 1
    return offset


def value_at(node: object, path: Sequence[str | int]) -> str:
    """Return the field of *node* at *path* as a string, or "" if it is absent or falsy."""
    value: Any = node
    for step in path:
        if isinstance(value, list) and isinstance(step, int) and step < len(value):
            value = value[step]
        else:
            value = value.get(step) if isinstance(value, dict) else None
    return str(value or "")
