"""Trace the fields of a rendered object to the manifest, patch or values file in which the user sets them."""

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Any, NamedTuple

from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.files.live_releases import HELM_RELEASE
from gxsim.loader.render.rendering import Rendering
from gxsim.loader.render.subcharts import read_dependencies
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.origin import DeployTool, OwningRelease
from gxsim.util.nested_fields import walk_leaves
lazy from gxsim.loader.files.yaml_values import YamlError, yaml_documents

FieldPath = tuple[str | int, ...]
_EMBEDDING_KEYS = ("patch", "values", ".yaml", ".yml")  # endings of the keys whose strings hold YAML
_REPLICA_LINE = re.compile(r"^ {1,4}replicas: *(\S*)", re.MULTILINE)
_SHARED_PREFIX = 5  # keys match if they start alike, as replicas and replicaCount do
_MAX_LEAVES = 20  # of a composite field
_ABSENT = object()


class _Leaf(NamedTuple):
    """A scalar at ``path`` in ``document``.

    ``keys`` name the field that it sets, and ``items`` are the names of the list items that enclose it.
    """

    document: Document
    path: FieldPath
    keys: tuple[str, ...]
    items: tuple[str, ...]

    @property
    def variable(self) -> str:
        """The name of the Flux variable that this scalar defines, inline or in a ConfigMap, or ""."""
        parent, name = ("", "", *self.keys)[-2:]
        return name if parent == "substitute" or (parent == "data" and name.isupper()) else ""


class FieldIndex:
    """The scalars of a document that the user wrote, by value. YAML in strings, such as patches, is included."""

    def __init__(self, document: Document):
        self.document = document

    @cached_property
    def leaves(self) -> dict[str, list[_Leaf]]:
        leaves = defaultdict[str, list[_Leaf]](list)
        for text, leaf in _index(self.document.value, _Leaf(self.document, (), (), ())):
            leaves[text].append(leaf)
        return dict(leaves)


def _index(value: Any, at: _Leaf) -> Iterator[tuple[str, _Leaf]]:
    if isinstance(value, dict):
        for key, item in value.items():
            is_operand = key == "value" and "op" in value  # of a JSON patch
            keys = [step for step in str(value.get("path")).split("/") if not step.isdigit()] if is_operand else [key]
            yield from _index(item, at._replace(path=(*at.path, key), keys=(*at.keys, *map(str, keys))))
    elif isinstance(value, list):
        for number, item in enumerate(value):
            name, path = value_at(item, ("name",)), (*at.path, number)
            if name and at.keys[-2:] == ("helm", "parameters"):  # of an Application, where the name is the key
                yield value_at(item, ("value",)), at._replace(path=(*path, "value"), keys=tuple(name.split(".")))
            else:
                yield from _index(item, at._replace(path=path, items=(*at.items, *filter(None, [name]))))
    elif isinstance(value, str) and at.keys and at.keys[-1].endswith(_EMBEDDING_KEYS) and ": " in value:
        yield from _index_embedded(value, at)
    else:
        yield str(value), at


def _index_embedded(text: str, at: _Leaf) -> Iterator[tuple[str, _Leaf]]:
    """Index the YAML in a string. Its lines are those of the file only in a literal block."""
    first_line, is_block = int(at.document.at(at.path).rpartition(":")[2]), at.document.is_block_at(at.path)
    with suppress(YamlError):
        for value, line, node, *_ in yaml_documents(text.encode()):
            inner = Document(value, at.document.file, node if is_block else None, first_line + line * is_block)
            yield from _index(value, at._replace(document=inner, path=()))


class Producer(NamedTuple):
    """The ``rendering`` that printed an object, and the Flux or Argo CD ``release`` that asked for it, if any."""

    rendering: Rendering
    release: Document | None


class RenderedDocument(Document):
    """A rendered object whose ``file`` and ``line`` are those of the manifest or release that the user edits.

    *base* is the object before kustomize changed it, or else the release. *sources* may set its fields, and later ones
    take precedence. *names* are those of the releases that lead to it. *producer* is None for a plain manifest.
    """

    __slots__ = ("base", "names", "producer", "sources")

    def __init__(
        self,
        value: Any,
        base: Document,
        sources: Sequence[FieldIndex] = (),
        names: Collection[str] = (),
        producer: Producer | None = None,
    ):
        super().__init__(value, base.file, None, base.line, named=False)
        self.base, self.sources, self.names, self.producer = base, tuple(sources), frozenset(names), producer

    def with_value(self, value: Any) -> Document:
        document = RenderedDocument(value, self.base, self.sources, self.names, self.producer)
        document.release = self.release
        return document

    @property
    def helm_release(self) -> OwningRelease | None:
        """The release as which a chart rendered this object, or None."""
        if (chart := find_chart(self)) is None:
            return None
        ref = ObjectRef(HELM_RELEASE, chart.namespace or DEFAULT_NAMESPACE, chart.release)
        return OwningRelease(ref=ref, tool=DeployTool.HELM, chart=chart.chart)

    @property
    def chart_dependencies(self) -> dict[str, str]:
        """The dependencies of the chart that rendered this object, by their key in its values."""
        chart = find_chart(self)
        dependencies = read_dependencies(chart.folder) if chart else []
        return {dependency.alias or dependency.name: dependency.name for dependency in dependencies}

    @property
    def fixing_chart(self) -> str:
        """The chart whose template for this object says ``replicas: 1`` and has no alternative to that, or ""."""
        if (chart := find_chart(self)) is None:
            return ""
        key = self.kind, value_at(self.value, ("metadata", "name"))
        template = next((rendered.source for rendered in chart.objects if rendered.identity[::2] == key), None)
        text = template.read_text("utf-8", "replace") if template and template.is_file() else ""
        return chart.chart if set(_REPLICA_LINE.findall(text)) == {"1"} else ""

    @property
    def rendered_by(self) -> str:
        """The input folder that was rendered. Releases share one name, because they are applied in no fixed order."""
        return str(self.producer.rendering.given) if self.producer and not self.producer.release else "releases"

    @property
    def written_in(self) -> Sequence[Document]:
        """The base, and the patches and values that may set its fields."""
        return *self.base.written_in, *(source.document for source in self.sources)

    def written_at(self, path: Sequence[str | int]) -> tuple[Document, FieldPath]:
        """Return the document and path that set the field at *path*, or else the nearest place in the base."""
        path = tuple(path)
        field = _field(self.value, path)
        if path and field is not _ABSENT and field != _field(self.base.value, path) and (leaf := self._find(path)):
            return leaf.document, leaf.path
        return self.base.written_at(path)

    def _find(self, path: FieldPath) -> _Leaf | None:
        """Return the scalar in the sources with the same value and the most similar keys as a field below *path*."""
        own_name = value_at(self.value, ("metadata", "name"))
        best, best_rank = None, (0, 0, 0)
        for inner, scalar in [*walk_leaves(_field(self.value, path), path)][:_MAX_LEAVES]:
            if _field(self.value, inner) == _field(self.base.value, inner):
                continue
            enclosing = (value_at(self.value, (*inner[:length], "name")) for length in range(len(inner)))
            names, keys = {own_name, *self.names, *enclosing}, [step for step in inner if isinstance(step, str)]
            for priority, source in enumerate(self.sources):
                owner = value_at(source.document.value, ("metadata", "name"))
                for leaf in source.leaves.get(str(scalar), ()):
                    mentions = len(names.intersection(filter(None, (owner, *leaf.items, *leaf.keys))))
                    rank = _common_suffix(keys, leaf.keys), mentions, priority
                    if rank[0] and rank > best_rank and names.issuperset(leaf.items) and self._can_use(leaf):
                        best, best_rank = leaf, rank
        return best

    def _can_use(self, leaf: _Leaf) -> bool:
        """Return False if *leaf* defines a variable to which neither the base nor a source refers."""
        if not leaf.variable:
            return True
        reference = re.compile(rf"\$\{{{re.escape(leaf.variable)}\b")
        return any(reference.search(text) for source in sources_of(self) for text in source.leaves)

    def anchored_at_name(self) -> RenderedDocument:
        """Return this document located where the sources give its name, as the values of an app-of-apps chart do."""
        leaf = self._find(("metadata", "name"))
        if leaf is None:
            return self
        return RenderedDocument(self.value, anchor(leaf.document, leaf.path), self.sources, self.names)


def find_chart(document: Document) -> Rendering | None:
    """Return the chart that rendered *document*, or None."""
    producer = producer_of(document)
    return producer.rendering if producer and producer.rendering.release else None


def producer_of(document: Document) -> Producer | None:
    """Return the rendering that printed *document*, or None."""
    return document.producer if isinstance(document, RenderedDocument) else None


def anchor(document: Document, path: FieldPath = ()) -> Document:
    """Return an empty document at the field *path* of *document*. It is the base of objects without a manifest."""
    file, _, line = document.at(path).rpartition(":")
    return Document({}, file, None, int(line))


def sources_of(document: Document) -> tuple[FieldIndex, ...]:
    """Return the documents in which the user sets the fields of *document*, the most specific last."""
    if isinstance(document, RenderedDocument):
        return FieldIndex(document.base), *document.sources
    return (FieldIndex(document),)


def _field(value: Any, path: FieldPath) -> Any:
    for step in path:
        exists = step in value if isinstance(value, dict) else isinstance(value, list) and step in range(len(value))
        if not exists:
            return _ABSENT
        value = value[step]
    return value


def _common_suffix(keys: Sequence[str], others: Sequence[str]) -> int:
    """Count the last keys that are alike in both paths."""
    count = 0
    for key, other in zip(map(str.lower, reversed(keys)), map(str.lower, reversed(others)), strict=False):
        if key[:_SHARED_PREFIX] != other[:_SHARED_PREFIX] and not other.endswith(key):
            break
        count += 1
    return count
