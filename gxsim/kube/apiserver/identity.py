"""The unique identity of an API object."""

from collections.abc import Mapping
from typing import Any

from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE
from gxsim.kube.apiserver.kinds import kind_of

Identity = tuple[str, str, str, str]  # (group, kind, namespace, name)


def identity(obj: Mapping[str, Any]) -> Identity:
    """Return the (group, kind, namespace, name) of *obj*, with the namespace defaulted for known kinds."""
    metadata, kind = obj.get("metadata"), kind_of(obj)
    metadata = metadata if isinstance(metadata, dict) else {}
    namespace = str(metadata.get("namespace") or "")
    if kind is not None:
        namespace = (namespace or DEFAULT_NAMESPACE) if kind.namespaced else ""
    return obj["apiVersion"].rpartition("/")[0], obj["kind"], namespace, str(metadata.get("name") or "")
