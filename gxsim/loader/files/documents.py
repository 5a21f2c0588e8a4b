"""Texts into documents that know their lines: each object of a file, of a list, of a stream."""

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
from gxsim.kube.apiserver.field_errors import Violation
from gxsim.kube.apiserver.identity import Identity, identity
from gxsim.kube.apiserver.kinds import KINDS, kind_of
from gxsim.kube.apiserver.live_types import wrong_type
from gxsim.kube.apiserver.versions import in_current_version
from gxsim.loader.files.cache import results_of
from gxsim.loader.files.default_namespace import applied_namespace, in_namespace
from gxsim.loader.files.files import LARGE_BYTES, STDIN, SUFFIXES, Passage, Text, large_file, skipped, texts
from gxsim.loader.files.pagination import Pages
from gxsim.loader.files.snapshot_header import origin_of
from gxsim.loader.files.strip_fields import drop_unread
from gxsim.loader.usage_formats.detect import QueriedUsage, is_usage, read_usage
from gxsim.loader.usage_formats.series import USAGE_SERIES, UsageFile
from gxsim.model.base.notes import LEFT_OUT, NO_EFFECT, UNKNOWN, Note
from gxsim.model.k8s.export_command import SNAPSHOT
from gxsim.model.k8s.metrics import GROUP
from gxsim.model.k8s.snapshot_header import Origin
from gxsim.util.interning import SharedParts

__all__ = ["STDIN", "SUFFIXES", "Document", "dotted_path", "read", "read_one", "steps", "subject_of"]

VARIABLE = re.compile(rb"\$\{(?P<inner>(?P<name>\w+)(?::?[=-](?P<default>[^{}\n]*))?)\}")  # with a default as in sh
# What `kubectl cluster-info dump` prints between its objects, and in some versions after them
# (k8s.io/kubectl/pkg/cmd/clusterinfo/clusterinfo_dump.go).
_MESSAGE = re.compile(rb"(Warning|error|Error from server)\b.*: |[EW]\d{4} ")  # of kubectl, on standard error
_CONFLICT = re.compile(rb"^<{7} ", re.MULTILINE)
_LOGS = re.compile(
    rb"^==== START logs .*?^==== END logs [^\n]*$|^Cluster info dumped to standard output$", re.MULTILINE | re.DOTALL
)
_TRAILING = re.compile(r"trailing characters \(byte (\d+)\)")
_AT_BYTE = re.compile(r" \(byte (\d+)\)")
_GAP = re.compile(rb"[ \t\r\n,]*")
_ITEMS = re.compile(rb'"items"\s*:\s*\[\s*')
_JSON = re.compile(rb"[ \t\r\n]*[{\[]")
_ARRAY_OF_OBJECTS = re.compile(rb"\[\s*[{\]]")
# What ends in a file when kubectl fails, or is asked without -o json.
_PRINTED = re.compile(
    rb"\s*(?:(?P<error>(?:Error from server|error:|Unable to connect to the server|The connection to the server)[^\n]*)"
    rb"|(?P<table>NAME(?:SPACE)? +[A-Z][^\n]*)|(?P<description>Name:  +[^\n]*\n\w+:  )"
    # `kubectl cluster-info dump` before version 1.14: Go's names of all fields, and no kinds.
    rb"|(?P<internal>\{[^{}\[\]]*\"Items\": (?:\[|null)))"
)
# Custom resources and their definitions in a troubleshoot.sh support bundle.
_BUNDLED_CUSTOM_RESOURCES = re.compile(r"(?:^|/)cluster-resources/custom-resource(?:s/|-definitions\.)")
_WRITTEN_BY_HAND = 1 << 20  # longer JSON comes from a program, which gives no field twice
_LINE_END = b"\n"
_DAMAGED = "the snapshot is corrupt; save it again"
_ENDS_EARLY = "the file is truncated; save it again"
_EMPTY = "the input is empty; check the command that produced it"
_DECODER = json.JSONDecoder()
_SHORT = {"pvs": "PersistentVolume", "pvcs": "PersistentVolumeClaim", "ingress": "Ingress"}
_RESOURCES = {
    **{kind.plural: kind for kind in KINDS.values()},
    **{kind.name.lower(): kind for kind in KINDS.values()},
    **{name: KINDS[kind] for name, kind in _SHORT.items()},
}
SUGGESTED_PATCH = "# Suggested by gxsim."  # begins the patches that --out writes, which are no input in a folder


class Document:
    """One document of a file: its value, and where each of its fields stands.

    Only ``at`` searches for the line of a field. ``value`` is never changed, as documents share what they have in
    common. ``named`` says that the user named the file itself, not a folder or archive around it. ``origin`` is what
    the snapshot around the document says about itself, None in any other file. ``kind`` is that of the object, if
    it names one, ``is_live`` whether it is as a server returned it.
    """

    __slots__ = ("_identity", "_node", "_raw", "file", "is_live", "kind", "line", "named", "origin", "value")

    def __init__(
        self,
        value: Any,
        file: str,
        node: Any = None,
        line: int = 1,
        *,
        raw: msgspec.Raw | Passage | None = None,
        named: bool = True,
        origin: Origin | None = None,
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
        self.is_live = _is_returned(value) and isinstance(value.get("apiVersion"), str)

    def __repr__(self) -> str:
        return f"<Document {self.source}>"

    def with_value(self, value: Any) -> "Document":
        """Another *value* that stands where this one does."""
        return Document(value, self.file, self._node, self.line, raw=self._raw, named=self.named, origin=self.origin)

    def in_file(self, text: Text) -> "Document":
        """The same document in *text*, which has the content of its own file."""
        if (text.name, text.named) == (self.file, self.named):
            return self
        return Document(
            self.value, text.name, self._node, self.line, raw=self._raw, named=text.named, origin=self.origin
        )

    @property
    def identity(self) -> Identity | None:
        """What tells the object from all others, in today's version of its kind; None where it is none."""
        if self._identity is None and isinstance(self.value, dict):
            is_object = isinstance(self.value.get("apiVersion"), str) and isinstance(self.value.get("kind"), str)
            self._identity = identity(in_current_version(self.value)) if is_object else None
        return self._identity

    @property
    def source(self) -> str:
        return f"{self.file}:{self.line}"

    def written_at(self, path: Sequence[str | int]) -> tuple["Document", tuple[str | int, ...]]:
        """The document in whose file the field at *path* stands, and its path there: this one, unless it is patched."""
        return self, tuple(path)

    def at(self, path: Sequence[str | int]) -> str:
        """``file:line`` of the field at *path*, or of the nearest parent that has one."""
        document, path = self.written_at(path)
        return f"{document.file}:{document.line + document._lines_to(path)}"

    def text_at(self, path: Sequence[str | int]) -> str:
        """The scalar at *path* as a YAML file writes it; empty where that is not known."""
        text = getattr(self._node_at(path), "value", None)
        return text if isinstance(text, str) else ""

    def is_block_at(self, path: Sequence[str | int]) -> bool:
        """Whether the scalar at *path* is written after ``|``, so that its lines are those of the file."""
        return getattr(self._node_at(path), "style", None) == "|"

    def _lines_to(self, path: Sequence[str | int]) -> int:
        """The lines from the first of the document to the field at *path*, or to its nearest parent."""
        if self._raw is not None:
            text = bytes(self._raw).decode()
            return _lines_before(text, path) if text else 0
        nodes = self._nodes(path)
        return int(nodes[-1].start_mark.line - nodes[0].start_mark.line) if nodes else 0

    def _node_at(self, path: Sequence[str | int]) -> Any:
        """The node of YAML at *path*; None where there is none."""
        document, path = self.written_at(path)
        nodes = document._nodes(path)
        return nodes[-1] if len(nodes) > len(path) else None

    def _nodes(self, path: Sequence[str | int]) -> list[Any]:
        """The nodes of YAML from the document's own along *path*, as far as there are any."""
        if self._node is None:
            return []
        from gxsim.loader.files.yaml_values import child, node_of  # start-up time

        nodes = [self._node]
        if isinstance(self._node, Passage):
            from gxsim.loader.files.yaml_lists import as_document  # start-up time

            nodes = [node_of(as_document(text)) if (text := bytes(self._node)) else None]
        elif isinstance(self._node, bytes):
            nodes = [node_of(self._node)]
        if nodes[0] is None:
            return []
        for step in path:
            if (node := child(nodes[-1], step)) is None:
                break
            nodes.append(node)
        return nodes

    def error(self, path: Sequence[str | int], problem: str) -> ScenarioError:
        """A ScenarioError that says file, line and path of a field."""
        where = self.at(path)
        dotted = dotted_path(self.written_at(path)[1])
        return ScenarioError(f"{where}: {dotted}" if dotted else where, problem)


def dotted_path(path: Sequence[str | int]) -> str:
    """``spec.faults[0].action`` for ``("spec", "faults", 0, "action")``."""
    text = ""
    for step in path:
        text += f"[{step}]" if isinstance(step, int) else f".{step}" if text else str(step)
    return text


def steps(path: str) -> list[str | int]:
    """The way back: ``spec.containers[0].name`` as steps; what stands in brackets and is no number is a key."""
    return [int(step) if step.isdecimal() else step for step in re.findall(r"[^.\[\]]+", path)]


def read(
    paths: Sequence[str | Path],
    digests: dict[str, str] | None = None,
    variables: Mapping[str, str] | None = None,
    notes: list[Note] | None = None,
    *,
    whole: bool = False,
) -> list[Document]:
    """All documents of *paths*: files, folders (recursively, in name order), archives, or ``-`` for standard input.

    Lists (``kind: List``, typed lists, bare arrays) are opened. *digests*, if given, receives the SHA-256 of each file,
    *notes* what was skipped and what has no effect. *variables* replace ``${NAME}`` in the text, as envsubst does; a
    name that is not among them stays. A live object with a value of a wrong type is left out, a Node is refused. Live
    objects hold what gxsim reads, unless they are to be *whole*. Raises ScenarioError for a path that is not there or
    text that is neither YAML nor JSON nor measured usage, which is one document.
    """
    noted = [] if notes is None else notes
    documents: list[Document] = []
    damaged: list[tuple[Document, Violation]] = []
    pages, shared, known = Pages(), SharedParts(), results_of("read")
    for path in paths:
        if isinstance(path, QueriedUsage):
            documents.append(_usage_document(str(path), path.usage))
            continue
        file_key = str(path), large_file(path), whole, *(variables or {}).items()
        if known and file_key in known:
            name, digest, of_file = known[file_key]
            if digests is not None:
                digests[name] = digest
            documents += of_file
            continue
        for text in texts(path, noted):
            if not text.named and text.data.startswith(SUGGESTED_PATCH.encode()):
                continue
            if (not text.data or text.data.isspace()) and str(path) != os.devnull:
                if text.named:
                    raise ScenarioError(text.name, _EMPTY)
                noted.append(skipped(text.name, _EMPTY))
            has_usage = is_usage(text.data)
            printed = None if has_usage else _PRINTED.match(text.data)
            if printed and (text.named or printed["internal"]):
                raise ScenarioError(text.name, f"expected YAML or JSON, got {_printed(printed)}")
            digest = "" if digests is None and known is None else hashlib.sha256(text.data).hexdigest()
            if digests is not None:
                digests[text.name] = digest
            if has_usage:
                documents += _usage_documents(text, noted, whole=whole)
                continue
            key = digest, whole, *implied_header(text.name).values(), Path(text.name).suffix, *(variables or {}).items()
            if known and key in known:
                documents += (one.in_file(text) for one in known[key])
                continue
            first, remarks = len(documents), (len(noted), len(damaged), pages.seen)
            for document in _parse_or_skip(text, variables or {}, noted, pages):
                if _is_returned(document.value):
                    if problem := wrong_type(document.value):
                        damaged.append((document, problem))
                        continue
                    if not whole:
                        drop_unread(document.value)
                    if kind_of(document.value):
                        shared.add(document.value)
                documents.append(document)
            if known is not None and remarks == (len(noted), len(damaged), pages.seen):  # which name their file
                known[key] = documents[first:]
                if text.stored and text.stored == file_key[1]:
                    known[file_key] = text.name, digest, known[key]
    pages.check()
    for document, problem in damaged:
        reason, where = f"{problem}; {_DAMAGED}", document.at(steps(problem.path))
        if notes is None or not documents or document.value["kind"] == "Node":
            raise ScenarioError(f"{where}: {subject_of(document)}", reason)
        notes.append(
            Note(
                category=LEFT_OUT,
                subject=subject_of(document),
                reason=reason,
                source=where,
                first=True,
                field_path=tuple(steps(problem.path)),
            )
        )
    if namespace := applied_namespace():
        return [one if one.is_live else one.with_value(in_namespace(one.value, namespace)) for one in documents]
    return documents


def _usage_documents(text: Text, notes: list[Note], *, whole: bool) -> Iterator[Document]:
    """The document with the measured usage in *text*; none where *whole* objects are asked for, or it is not meant."""
    try:
        if whole:
            raise ScenarioError(
                text.name, "contains usage data, which cannot be part of a snapshot; keep it as a separate file"
            )
        yield _usage_document(text.name, read_usage(text.name, text.data), named=text.named)
    except ScenarioError as error:
        if text.named:
            raise
        notes.append(skipped(text.name, error.problem))


def _usage_document(name: str, usage: UsageFile, *, named: bool = True) -> Document:
    value = {"apiVersion": f"{GROUP}/v1beta1", "kind": USAGE_SERIES, "metadata": {"name": name}, "usage": usage}
    return Document(value, name, named=named)


def _is_returned(value: Any) -> bool:
    """Whether *value* is an object whose metadata say that an API server returned it."""
    metadata = value.get("metadata") if isinstance(value, dict) and isinstance(value.get("kind"), str) else None
    return isinstance(metadata, dict) and bool(metadata.get("uid") or metadata.get("resourceVersion"))


def subject_of(document: Document) -> str:
    """``Deployment shop/web``, as far as the object says so."""
    value = document.value
    if not isinstance(value, dict):
        return "document"
    metadata = value.get("metadata")
    metadata = metadata if isinstance(metadata, dict) else {}
    name = metadata.get("name") or metadata.get("generateName") or ""
    namespace = metadata.get("namespace")
    return f"{value.get('kind') or 'object'} {f'{namespace}/' if namespace and name else ''}{name}".rstrip()


def _printed(match: re.Match[bytes]) -> str:
    """What kubectl printed in place of objects, and what to do."""
    if match["error"]:
        return f"a kubectl error message: {match['error'].decode(errors='replace')}"
    if match["internal"]:
        # Only what clusters of that time know; one kind more, and kubectl writes nothing.
        kinds = "nodes,pods,services,endpoints,deployments,replicasets,statefulsets,daemonsets,pv,pvc"
        what = "output of kubectl cluster-info dump before 1.14, which omits object kinds"
        return f"{what}; use kubectl get {kinds} --all-namespaces -o json"
    what = "table output of kubectl get" if match["table"] else "output of kubectl describe"
    return f"{what}; save the cluster with {SNAPSHOT}"


def read_one(path: str | Path, digests: dict[str, str] | None = None) -> Document:
    """The single document of a file."""
    documents = read([path], digests)
    if len(documents) != 1:
        raise ScenarioError(str(path), f"expected one document, found {len(documents)}")
    return documents[0]


def _value_of(variable: re.Match[bytes], variables: Mapping[str, str]) -> bytes:
    """The value of *variable* by its name, else by all that stands in its braces; else it stays."""
    names = (variable[part].decode(errors="replace") for part in ("name", "inner"))
    return next((variables[name].encode() for name in names if name in variables), variable[0])


def _parse_or_skip(text: Text, variables: Mapping[str, str], notes: list[Note], pages: Pages) -> Iterable[Document]:
    """Parse *text*. Custom resources in a support bundle are optional, and its redactor can break their syntax."""
    documents = _documents(text, variables, notes, pages)
    if text.named or not _BUNDLED_CUSTOM_RESOURCES.search(Path(text.name).absolute().as_posix()):
        return documents
    try:
        return list(documents)
    except ScenarioError as error:
        notes.append(skipped(text.name, f"skipped: {error.problem}"))
        return ()


def _documents(text: Text, variables: Mapping[str, str], notes: list[Note], pages: Pages) -> Iterator[Document]:
    """The documents of *text*, which is JSON or YAML, once *variables* are replaced in it; *pages* sees its lists."""
    data = text.data
    if variables:
        data = VARIABLE.sub(lambda match: _value_of(match, variables), data)
    values = _if_json(data)
    if not values and (b"\n====" in data or b"\nCluster" in data):
        data = _LOGS.sub(lambda match: b"\n" * match[0].count(b"\n"), data)
    if _JSON.match(data):
        try:
            yield from _json(text, data, values or list(_json_values(data)), notes, pages)
            return
        except RecursionError:
            raise ScenarioError(text.name, "nested too deeply") from None
        except _JsonError as error:
            # Flow mappings of YAML look like JSON that is wrong.
            if text.name.lower().endswith(".json") or error.cut_off:
                hint = _message_hint(data)
                raise ScenarioError(f"{text.name}:{error.line}", f"{error.problem}{hint}") from None
    yield from _yaml(text, data, notes, pages)


@functools.lru_cache(maxsize=1)
def implied_header(file: str) -> Mapping[str, str]:
    """apiVersion and kind of objects that do not say them, by the name of their folder or file; else nothing.

    Support bundles of troubleshoot.sh hold them so: ``pods/NAMESPACE.json``, ``nodes.json``.
    """
    path = PurePosixPath(file.replace("\\", "/"))
    for name in (path.parent.name, path.name.partition(".")[0]):
        kind = _RESOURCES.get(re.sub(r"[-_]", "", name.lower()))
        if kind is not None:
            return {"apiVersion": kind.api_versions[0], "kind": kind.name}
    return {}


def _message_hint(data: bytes) -> str:
    """What to do about a merge conflict, or a message of kubectl around the objects; empty where there is none."""
    if _CONFLICT.search(data):
        return "; resolve the git merge conflict first"
    lines = data.strip().splitlines() or [b""]
    message = next((line for line in (lines[0], lines[-1]) if _MESSAGE.match(line)), None)
    return (
        f"; save it without 2>&1, which added this kubectl message: {message.decode(errors='replace')}"
        if message
        else ""
    )


# ---- YAML ----------------------------------------------------------------------------------------------------------


def _yaml(text: Text, data: bytes, notes: list[Note], pages: Pages) -> Iterator[Document]:
    """The documents of *data*, which is YAML; *notes* receives what may have been cut off."""
    from gxsim.loader.files.yaml_values import YamlError  # start-up time

    try:
        yield from _yaml_documents(text, data, notes, pages)
    except YamlError as error:
        where = text.name if error.line is None else f"{text.name}:{error.line}"
        # kubectl writes a List, and ends it with a line end.
        cut_off = b"\nitems:" in data and not data.endswith(b"\n") and (error.line or 0) >= data.count(b"\n")
        hint = "; the file may be truncated, so save it again" if cut_off else ""
        hint = _message_hint(data) or hint
        if error.line and re.match(rb" *\t", b"".join(data.split(b"\n")[error.line - 1 : error.line])):
            hint = "; indent with spaces instead of tabs"
        elif b"{{" in data:
            hint = "; if this is a Helm template, render it first: helm template FOLDER | gxsim … -f -"
        raise ScenarioError(where, f"invalid YAML: {error.problem}{hint}") from None


def _yaml_documents(text: Text, data: bytes, notes: list[Note], pages: Pages) -> Iterator[Document]:
    """The same; raises YamlError."""
    from gxsim.loader.files.yaml_lists import lists_without_items, read_items  # start-up time
    from gxsim.loader.files.yaml_streams import manifests_read_once
    from gxsim.loader.files.yaml_values import yaml_documents

    values, cut = manifests_read_once(data), dict[int, Any]()
    if not values:
        values, cut = lists_without_items(data) if len(data) >= LARGE_BYTES else (yaml_documents(data), {})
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
        notes += _repeated_notes(text.name, value, repeated, "invalid YAML: ")
        yield from _opened(Document(value, text.name, node, line, named=text.named), node, pages)
        if number not in cut:
            continue
        header, origin = _header(value), origin_of(value.get("metadata"), f"{text.name}:{line}")
        for item, bounds in read_items(data, cut[number]):
            notes += _repeated_notes(text.name, value, item.repeated, "invalid YAML: ")
            place = Passage(text.stored, *bounds) if bounds and text.stored and data is text.data else item.node
            obj = {**header, **item.value} if isinstance(item.value, dict) else item.value
            yield from _opened(
                Document(obj, text.name, place, item.line, named=text.named, origin=origin), place, pages
            )


def _is_manifest(value: Any) -> bool:
    """Whether *value* is an object that no server has returned: kubectl prints others one after the other."""
    metadata = value.get("metadata") if isinstance(value, dict) else None
    return isinstance(metadata, dict) and "items" not in value and not {"uid", "creationTimestamp"} & metadata.keys()


def _is_own(value: Any) -> bool:
    return isinstance(value, dict) and str(value.get("apiVersion")).startswith("gxsim/")


def _repeated_notes(name: str, value: Any, repeated: Sequence[tuple[int, str]], problem: str = "") -> list[Note]:
    """What to say of keys that are given twice; in gxsim's own documents they are refused, after *problem*."""
    if repeated and _is_own(value):
        line, key = repeated[0]
        raise ScenarioError(f"{name}:{line}", f"{problem}duplicate key {key!r}")
    reason = "duplicate key; using the last value"
    return [Note(category=NO_EFFECT, subject=key, reason=reason, source=f"{name}:{line}") for line, key in repeated]


def _opened(document: Document, node: Any, pages: Pages) -> Iterator[Document]:
    """The items of a list, each with its own line; any other document as it is."""
    value = document.value
    if isinstance(value, list) and all(isinstance(item, dict) for item in value):
        items, header = value, {}
    elif isinstance(value, dict) and _is_list(value.get("kind"), value.get("items", ())):
        items, header = value["items"] or [], _header(value)
        pages.see(value["kind"], value.get("metadata"), document.source)
    else:
        if isinstance(value, dict) and not {"apiVersion", "kind"} & set(value) and "metadata" in value:
            document = document.with_value({**value, **implied_header(document.file)})
        yield document
        return
    from gxsim.loader.files.yaml_values import child  # start-up time

    items_node = node if isinstance(value, list) else child(node, "items")
    origin = (origin_of(value.get("metadata"), document.source) if isinstance(value, dict) else None) or document.origin
    for index, item in enumerate(items):
        at = child(items_node, index)
        item = {**header, **item} if isinstance(item, dict) else item
        line = at.start_mark.line + 1 if at else document.line
        yield from _opened(Document(item, document.file, at, line, named=document.named, origin=origin), at, pages)


def _is_list(kind: Any, items: Any) -> bool:
    return isinstance(kind, str) and kind.endswith("List") and (items is None or isinstance(items, list))


def _header(value: Mapping[str, Any]) -> dict[str, Any]:
    """What a typed list (``PodList``) says of all its items; ``kind: List`` says nothing."""
    if value["kind"] == "List":
        return {}
    return {"apiVersion": value.get("apiVersion"), "kind": value["kind"].removesuffix("List")}


# ---- JSON ----------------------------------------------------------------------------------------------------------


class _Head(msgspec.Struct):
    """What tells a list from an object, and where its items stand; nothing else is decoded."""

    kind: Any = None
    apiVersion: Any = None
    metadata: msgspec.Raw = msgspec.Raw()
    items: list[msgspec.Raw] | dict[str, msgspec.Raw] | str | float | bool | None = False


class _JsonValue(NamedTuple):
    """A value that stands from *begin* to *end* of a text; a list has its *items*, and unless it is bare a *head*."""

    begin: int
    end: int
    line: int
    items: list[msgspec.Raw] | None = None
    head: _Head | None = None


class _JsonError(Exception):
    def __init__(self, problem: str, line: int, cut_off: bool):
        super().__init__(problem)
        self.problem, self.line, self.cut_off = problem, line, cut_off


_HEAD = msgspec.json.Decoder(_Head)
_RAWS = msgspec.json.Decoder(list[msgspec.Raw])
_RAW = msgspec.json.Decoder(msgspec.Raw)
_VALUE = msgspec.json.Decoder()


def _if_json(data: bytes) -> list[_JsonValue]:
    """The values of *data*; none unless all of it is JSON."""
    try:
        return list(_json_values(data)) if _JSON.match(data) else []
    except (_JsonError, RecursionError):
        return []


def _json_values(data: bytes) -> Iterator[_JsonValue]:
    """The values of *data*: one, or several one after the other, as ``kubectl get -o json >> FILE`` leaves them."""
    at, line = 0, 1
    while (begin := _after_space(data, at)) < len(data):
        line += data.count(b"\n", at, begin)
        try:
            value = _json_value(data, begin, len(data), line)
        except msgspec.DecodeError as error:
            trailing = _TRAILING.search(str(error))
            if trailing is None:
                raise _malformed(error, data, begin) from None
            value = _json_value(data, begin, begin + int(trailing[1]) - 1, line)  # msgspec counts the first of them
            line += data.count(b"\n", begin, value.end)
        yield value
        at = value.end


def _json_value(data: bytes, begin: int, end: int, line: int) -> _JsonValue:
    """The value in this part of *data*, of which nothing is copied; raises DecodeError."""
    part = memoryview(data)[begin:end]
    if _ARRAY_OF_OBJECTS.match(data, begin):
        return _JsonValue(begin, end, line, _RAWS.decode(part))
    if not data.startswith(b"{", begin):
        _RAW.decode(part)
    elif _is_list((head := _HEAD.decode(part)).kind, head.items):
        return _JsonValue(begin, end, line, head.items if isinstance(head.items, list) else [], head)
    return _JsonValue(begin, end, line)


def _json(text: Text, data: bytes, values: list[_JsonValue], notes: list[Note], pages: Pages) -> Iterator[Document]:
    """The documents of the *values* of *data*, each decoded when it is asked for."""
    is_short = len(data) < _WRITTEN_BY_HAND
    may_be_manifests = is_short and b'"uid"' not in data
    for value in values:
        documents = []
        for document in _json_documents(text, data, value, {}, pages):
            documents.append(document)
            yield document
        if may_be_manifests or (len(documents) == 1 and (is_short or _is_own(documents[0].value))):
            notes += _repeated_in(text.name, _RAW.decode(memoryview(data)[value.begin : value.end]), value.line)


def _json_documents(
    text: Text,
    data: bytes,
    whole: _JsonValue,
    header: Mapping[str, Any],
    pages: Pages,
    origin: Origin | None = None,
) -> Iterator[Document]:
    """The items of a list, each with its own line; any other value as it is."""
    if whole.items is None:
        raw = _RAW.decode(memoryview(data)[whole.begin : whole.end])
        yield _json_document(text, raw, _decoded(text.name, raw, whole.line), whole.line, header, origin)
        return
    if head := whole.head:
        header = _header({"kind": head.kind, "apiVersion": head.apiVersion})
        metadata = _decoded(text.name, head.metadata, whole.line) if head.metadata else None
        origin = origin_of(metadata, f"{text.name}:{whole.line}") or origin
        pages.see(head.kind, metadata, f"{text.name}:{whole.line}")
    begin, line = whole.begin, whole.line
    at = _first_item(data, whole)
    for raw in whole.items:
        line += data.count(b"\n", begin, at)
        begin, end, value = at, at + len(raw), _decoded(text.name, raw, line)
        if isinstance(value, list) or (isinstance(value, dict) and "items" in value):
            inner = _json_value(bytes(raw), 0, len(raw), line)
            yield from _json_documents(text, bytes(raw), inner, header, pages, origin)
        else:
            place = Passage(text.stored, begin, end) if text.stored and data is text.data else raw
            yield _json_document(text, place, value, line, header, origin)
        at = _after_space(data, end)


def _first_item(data: bytes, whole: _JsonValue) -> int:
    """Where in *data* the first item of the list *whole* begins."""
    if not whole.items or whole.head is None:
        return _after_space(data, whole.begin + 1)
    first = bytes(whole.items[0])
    places = (match.end() for match in _ITEMS.finditer(data, whole.begin, whole.end))
    return next((at for at in places if data.startswith(first, at)), 0) or data.find(first, whole.begin)


def _json_document(
    text: Text, raw: msgspec.Raw | Passage, value: Any, line: int, header: Mapping[str, Any], origin: Origin | None
) -> Document:
    """The document of *value*, with apiVersion and kind of the *header* of its typed list, or of its file."""
    if isinstance(value, dict):
        if not header and value.get("kind") is None and value.get("apiVersion") is None:
            header = implied_header(text.name)
        value = {**header, **value} if header else value
    return Document(value, text.name, None, line, raw=raw, named=text.named, origin=origin)


def _decoded(file: str, raw: msgspec.Raw, line: int) -> Any:
    """The value of *raw*, which has the syntax of JSON; raises ScenarioError, as for a number that no float holds."""
    try:
        return _VALUE.decode(raw)
    except msgspec.DecodeError as error:
        raise ScenarioError(f"{file}:{line}", f"invalid JSON: {_AT_BYTE.sub('', str(error))}") from None


def _repeated_in(file: str, raw: msgspec.Raw, line: int) -> list[Note]:
    """What to say of fields that a JSON object gives twice; msgspec keeps the last and says nothing."""
    text = bytes(raw).decode()
    lines = [(line + _lines_before(text, steps(path)), path) for path in read_json(text)[1]]
    return _repeated_notes(file, _decoded(file, raw, line), lines) if lines else []


def _after_space(data: bytes, at: int) -> int:
    """Where the next value begins: after white space and the comma between items."""
    gap = _GAP.match(data, at)
    return gap.end() if gap else at


def _malformed(error: msgspec.DecodeError, data: bytes, begin: int) -> _JsonError:
    if "truncated" in str(error):
        return _JsonError(_ENDS_EARLY, data.count(b"\n") + 1, True)
    position = _AT_BYTE.search(str(error))
    line = data.count(b"\n", 0, begin + int(position[1]) if position else len(data)) + 1
    problem = _AT_BYTE.sub("", str(error)).removeprefix("JSON is malformed: ")
    return _JsonError(f"invalid JSON: {problem}", line, False)


def _lines_before(text: str, path: Sequence[str | int]) -> int:
    """Line ends before the field at *path* of a JSON value, or before its nearest parent that is there."""
    at = begin = 0
    for step in path:
        field = _key_of(text, at, step) if isinstance(step, str) else _item_of(text, at, step)
        if field is None:
            break
        begin, at = field
    return text.count("\n", 0, begin)


def _key_of(text: str, at: int, key: str) -> tuple[int, int] | None:
    """Where *key* of the object at *at* stands, and where its value begins."""
    if text[at] != "{":
        return None
    position, at = None, _space(text, at + 1)
    while text[at] == '"':
        name, end = _DECODER.raw_decode(text, at)
        value = _space(text, _space(text, end) + 1)
        if name == key:
            position = at, value  # the last one of a repeated key holds
        _, end = _DECODER.raw_decode(text, value)
        at = _space(text, end)
        if text[at] != ",":
            break
        at = _space(text, at + 1)
    return position


def _item_of(text: str, at: int, index: int) -> tuple[int, int] | None:
    """Where item *index* of the list at *at* stands, and where its value begins: both are the same."""
    if text[at] != "[":
        return None
    at = _space(text, at + 1)
    for _ in range(index):
        if text[at] == "]":
            return None
        _, end = _DECODER.raw_decode(text, at)
        at = _space(text, end)
        if text[at] != ",":
            return None
        at = _space(text, at + 1)
    return None if text[at] == "]" else (at, at)


def _space(text: str, at: int) -> int:
    """The next place in *text* that is no white space."""
    while text[at] in " \t\r\n":
        at += 1
    return at


def value_at(node: object, path: Sequence[str | int]) -> str:
    """The field of *node* at *path* as text, empty where it is absent."""
    value: Any = node
    for step in path:
        if isinstance(value, list) and isinstance(step, int) and step < len(value):
            value = value[step]
        else:
            value = value.get(step) if isinstance(value, dict) else None
    return str(value or "")
