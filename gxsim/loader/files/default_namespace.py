"""Default the namespace of manifests that omit it, as ``kubectl apply -n`` and Helm do."""

import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

from gxsim.kube.apiserver.kinds import lookup_kind, unqualified_kind
from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.loader.files.documents import Document
from gxsim.model.catalogue.custom_resources import IS_NAMESPACED
from gxsim.util.nested_fields import mapping_at, text_at

_NAMESPACE: ContextVar[str] = ContextVar("namespace", default="")
_NEVER_APPLIED = ("gxsim/", ".config.k8s.io/")  # apiVersion parts of gxsim's and other tools' config files
_CLUSTER_SCOPED_NAME = re.compile(r"Cluster.|CustomResource|(Baseline)?AdminNetworkPolicy")  # the start of a kind
Scopes = Mapping[tuple[str, str], bool]  # whether a kind is namespaced, by API group and kind


@contextmanager
def use_default_namespace(namespace: str) -> Iterator[None]:
    """Put manifests without a namespace into *namespace* while reading in this context."""
    with _NAMESPACE.set(namespace):
        yield


def current_default_namespace() -> str:
    """Return the namespace set by ``use_default_namespace``, or "" outside that context."""
    return _NAMESPACE.get()


def in_namespace(value: Any, namespace: str, scopes: Scopes | None = None) -> Any:
    """Return *value* with *namespace* set if it is a namespaced object without one.

    The scope of a custom resource comes from *scopes*, or else from the catalogue, or else is guessed from its kind.
    """
    if not namespace or not isinstance(value, dict) or not isinstance(metadata := value.get("metadata"), dict):
        return value
    if metadata.get("namespace") or not all(isinstance(value.get(key), str) for key in ("apiVersion", "kind")):
        return value
    if any(part in value["apiVersion"] for part in _NEVER_APPLIED):
        return value
    return value | {"metadata": metadata | {"namespace": namespace}} if _is_namespaced(value, scopes or {}) else value


def read_scopes(documents: Iterable[Document]) -> Scopes:
    """Return the scopes that the CustomResourceDefinitions among *documents* declare."""
    scopes = {}
    for document in documents:
        if document.kind == "CustomResourceDefinition":
            spec = mapping_at(document.value, "spec")
            if scope := text_at(spec, "scope"):
                scopes[text_at(spec, "group"), text_at(spec, "names", "kind")] = scope == "Namespaced"
    return scopes


def with_declared_scope(document: Document, namespace: str, scopes: Scopes) -> Document:
    """Correct a manifest that was read or rendered for *namespace* before the *scopes* of all CRDs were known."""
    if not scopes or document.is_live or _group_and_kind(document.value) not in scopes:
        return document
    value = in_namespace(document.value, namespace, scopes)
    metadata = mapping_at(value, "metadata")
    if "namespace" in metadata and not scopes[_group_and_kind(value)]:
        value = value | {"metadata": {name: part for name, part in metadata.items() if name != "namespace"}}
    return document if value is document.value else document.with_value(value)


def _is_namespaced(value: dict[str, Any], scopes: Scopes) -> bool:
    if kind := lookup_kind(convert_to_current_version(value)):
        return kind.namespaced
    key = _group_and_kind(value)
    return scopes.get(key, IS_NAMESPACED.get(key, not _CLUSTER_SCOPED_NAME.match(value["kind"])))


def _group_and_kind(value: Any) -> tuple[str, str]:
    return text_at(value, "apiVersion").rpartition("/")[0], unqualified_kind(value)
