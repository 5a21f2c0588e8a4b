"""Default the namespace of manifests that omit it, as ``kubectl apply -n`` and Helm do."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.kube.apiserver.versions import convert_to_current_version

_NAMESPACE: ContextVar[str] = ContextVar("namespace", default="")
_NEVER_APPLIED = ("gxsim/", ".config.k8s.io/")  # apiVersion parts of gxsim's and other tools' config files
_CLUSTER_SCOPED_PREFIXES = (
    "Cluster",
    "CustomResource",
    "AdminNetworkPolicy",
    "BaselineAdminNetworkPolicy",
)  # prefixes of kinds


@contextmanager
def use_default_namespace(namespace: str) -> Iterator[None]:
    """Put manifests without a namespace into *namespace* while reading in this context."""
    token = _NAMESPACE.set(namespace)
    try:
        yield
    finally:
        _NAMESPACE.reset(token)


def current_default_namespace() -> str:
    """Return the namespace set by ``use_default_namespace``, or "" outside that context."""
    return _NAMESPACE.get()


def in_namespace(value: Any, namespace: str) -> Any:
    """Return *value* with *namespace* set if it is a namespaced object without one.

    The scope of an unknown kind is guessed from its name.
    """
    if not namespace or not isinstance(value, dict) or not isinstance(metadata := value.get("metadata"), dict):
        return value
    if metadata.get("namespace") or not all(isinstance(value.get(key), str) for key in ("apiVersion", "kind")):
        return value
    if any(part in value["apiVersion"] for part in _NEVER_APPLIED):
        return value
    kind = lookup_kind(convert_to_current_version(value))
    is_namespaced = kind.namespaced if kind else not value["kind"].startswith(_CLUSTER_SCOPED_PREFIXES)
    return value | {"metadata": metadata | {"namespace": namespace}} if is_namespaced else value
