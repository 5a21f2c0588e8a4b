"""Find the documents that a name or a pattern in a change stands for."""

from collections.abc import Collection
from contextlib import suppress
from fnmatch import fnmatchcase
from functools import cached_property
from typing import Any

from gxsim.analysis.inputs.edit import Documents
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document, field_at
from gxsim.loader.files.fields import nearest_name, suggest_name
from gxsim.loader.files.partial_objects import is_partial
from gxsim.loader.node_pools.node_sets import NodeSet, NodeSetKind, find_nodes, split_prefix
from gxsim.loader.scenario.targets import KINDS, ObjectTarget, is_kind, match_one, matches_target
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import Node

WORKLOADS = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet")  # kinds that a bare name can refer to


class DocumentLookup:
    """Finds the index of the last document of each object that a name stands for. Errors are attributed to *where*."""

    def __init__(self, documents: Documents, where: Argument):
        self._documents, self._where = documents, where

    @cached_property
    def _known(self) -> dict[ObjectTarget, list[int]]:
        return index_documents(self._documents)

    @cached_property
    def _workloads(self) -> list[ObjectTarget]:
        return [target for target in self._known if target.kind in WORKLOADS]

    def find_one(self, name: str) -> int:
        """Find the object *name*. A name without a kind refers to a workload. Raises ScenarioError."""
        target = match_one(name, self._workloads, self._where)
        if target is None and "/" in name:
            target = match_one(name, self._known, self._where)
        if target is not None:
            return self._known[target][-1]
        if _has_two_namespaces(name, self._known):
            return self.find_one(name.partition("/")[2])
        raise ScenarioError(self._where, self._describe_missing(name))

    def find_all(self, name: str, node_set: NodeSet | None = None) -> list[int]:
        """Like ``find_one``, but the name and the namespace may be patterns, as in ``shop/web-*`` or ``team-*/*``.

        *node_set* is what ``find_node_set`` returns for *name*.
        """
        if node_set:
            nodes = _index_nodes(self._documents)
            if not any(node in nodes for node in node_set.node_names):
                raise ScenarioError(self._where, "an autoscaler has added these nodes, so they cannot be edited")
            return [nodes[node] for node in node_set.node_names if node in nodes]
        if name.rpartition("/")[0].lower() in ("node", "nodes"):
            with suppress(ScenarioError):  # a namespace may have that name
                return find_node_documents(self._documents, name, self._where)
        return self._match_pattern(name) if "*" in name else [self.find_one(name)]

    def _match_pattern(self, name: str) -> list[int]:
        *prefixes, pattern = name.split("/")
        workloads, of_named_kind = [], []
        for target, indexes in self._known.items():
            if not fnmatchcase(target.name, pattern):
                continue
            words = [target.namespace if fnmatchcase(target.namespace, word) else word for word in prefixes]
            if not matches_target("/".join([*words, target.name]), target):
                continue
            if words not in ([], [target.namespace]):
                of_named_kind.append(indexes[-1])
            elif target.kind in WORKLOADS and target.kind != "ReplicaSet":  # which follows its Deployment
                workloads.append(indexes[-1])
        if not (workloads or of_named_kind):
            problem = f"nothing matches {name!r}; expected a pattern such as shop/web-*, shop/svc/* or team-*/*"
            raise ScenarioError(self._where, problem)
        return workloads or of_named_kind

    def _describe_missing(self, name: str) -> str:
        known, workloads = self._known, self._workloads
        if absence := _describe_absent_kind(name, known):
            return f"there is no {name!r}; {absence}"
        for target, indexes in known.items():
            if target.name == name and "replicas" in read_spec(self._documents[indexes[-1]]):
                return f"{name!r} is a {target.kind}, not a built-in workload such as a Deployment"
        neighbours = [target.key for target in workloads if target.namespace == name.rpartition("/")[0]]
        names = neighbours or [
            target.qualified_name.removeprefix("default/") for target in (known if "/" in name else workloads)
        ]
        if near := nearest_name(name, [candidate.key for candidate in workloads]):
            names = [near] if name.partition("/")[0] == near.partition("/")[0] else names
        return f"there is no {name!r}; {suggest_name(name, names)}"


def find_document(documents: Documents, name: str, where: Argument) -> int:
    """Return the index of the last document for the object *name*. Raises ScenarioError, attributed to *where*."""
    return DocumentLookup(documents, where).find_one(name)


def is_pool_or_location(name: str) -> bool:
    """Return True if *name* starts like ``pool/web`` or ``zone/a``, whose nodes the documents alone do not tell."""
    return split_prefix(name)[0] not in (None, NodeSetKind.NODE)


def find_node_set(case: Case, name: str, where: Argument) -> NodeSet | None:
    """Return the nodes of the pool or location *name*, or None if it names other objects. Raises ScenarioError."""
    if not is_pool_or_location(name):
        return None
    if any(fnmatchcase(workload.key, name) for workload in case.cluster.workloads):  # a namespace called "pool"
        return None
    return find_nodes(case.cluster, name, where, domains=case.model.failure_domains)


def _has_two_namespaces(name: str, targets: Collection[ObjectTarget]) -> bool:
    """Return True for ``shop/db/postgres``, which ``-n shop`` makes of ``db/postgres`` since ``db`` might be a kind."""
    *prefixes, _ = name.split("/")
    if len(prefixes) != 2 or not {target.namespace for target in targets}.issuperset(prefixes):
        return False
    return not any(is_kind(prefixes[1], target.kind) for target in targets)


def _describe_absent_kind(name: str, targets: Collection[ObjectTarget]) -> str:
    """Say that none of *targets* has the kind in *name*. Return "" if one has, or if the kind looks like a typo."""
    *prefixes, _ = name.split("/")
    namespaces, kinds = {target.namespace for target in targets}, {target.kind for target in targets}
    words = [word for word in prefixes if word not in namespaces]
    if len(words) != 1 or any(is_kind(words[0], kind) for kind in kinds):
        return ""
    [word] = words
    if built_in := [kind for kind in KINDS if is_kind(word, kind)]:
        return f"the input has no {built_in[0]} at all"
    spellings = [spelling for kind in kinds for spelling in KINDS.get(kind, (kind.lower(),))]
    nearest = nearest_name(word, sorted({*namespaces, *spellings}))
    corrected = name.replace(f"{word}/", f"{nearest}/", 1)
    if nearest and any(matches_target(corrected, target) for target in targets):
        return ""
    return f"the input has no object of kind {word!r}" + ("" if prefixes[1:] else ", and no such namespace")


def find_node_documents(documents: Documents, text: str, where: Argument) -> list[int]:
    """Return the last document of each Node that *text* names, including those that earlier edits have added."""
    indexes, nodes = _index_nodes(documents), []
    for name, index in indexes.items():
        labels = field_at(documents[index].value, "metadata", "labels")
        nodes.append(Node(name=name, labels=labels if isinstance(labels, dict) else {}))
    return [indexes[name] for name in find_nodes(Cluster(nodes=tuple(nodes)), text, where).node_names]


def _index_nodes(documents: Documents) -> dict[str, int]:
    """Return the index of the last whole document of each Node, by name."""
    last = {}
    for target, indexes in index_documents(documents, "Node").items():
        if whole := [index for index in indexes if not is_partial(documents[index])]:
            last[target.name] = whole[-1]
    return last


def index_documents(documents: Documents, kind: str = "") -> dict[ObjectTarget, list[int]]:
    """Return the indices of each object's documents, only for objects of *kind* if it is given."""
    indexes: dict[ObjectTarget, list[int]] = {}
    for index, document in enumerate(documents):
        if kind and document.kind != kind:
            continue
        value = document.outline if isinstance(document.outline, dict) else {}
        metadata = value.get("metadata")
        metadata = metadata if isinstance(metadata, dict) else {}
        document_kind, default_namespace = str(value.get("kind", "")), "" if value.get("kind") == "Node" else "default"
        target = ObjectTarget(
            kind=document_kind,
            name=str(metadata.get("name", "")),
            namespace=str(metadata.get("namespace") or default_namespace),
        )
        indexes.setdefault(target, []).append(index)
    return indexes


def read_spec(document: Document) -> dict[str, Any]:
    """Return the ``spec`` of *document*, or an empty mapping."""
    outline = document.outline  # the value of a live pod would have to be unpacked
    spec = outline.get("spec") if isinstance(outline, dict) else None
    return spec if isinstance(spec, dict) else {}
