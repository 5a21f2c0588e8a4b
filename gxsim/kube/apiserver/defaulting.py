"""Complete an object as the API server would store it, with defaults, mutations and canonical quantities."""

from typing import Any

from gxsim.kube.apiserver.admission_context import AdmissionContext
from gxsim.kube.apiserver.decoding import with_zero_values
from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE
from gxsim.kube.apiserver.kind_defaults import KIND_DEFAULTS
from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.kube.apiserver.mutation import mutate
from gxsim.kube.apiserver.schema import structs

# Maps in which null means the zero value, as in encoding/json. Elsewhere it means that the field is absent.
_NULLS = dict.fromkeys(("annotations", "data", "labels", "matchLabels", "nodeSelector", "parameters"), "")
_NULLS |= dict.fromkeys(("requests", "limits", "hard"), "0")
# Kinds in which an empty list item is meaningful or is validated.
_WITH_ZERO_ITEMS = frozenset({"ClusterRole", "ClusterRoleBinding", "NetworkPolicy", "Role", "RoleBinding"})


def default_and_mutate(obj: dict[str, Any], context: AdmissionContext) -> dict[str, Any]:
    """Return a copy of *obj* with its defaults and admission mutations. Unknown kinds get neither.

    Nothing is validated: missing classes stay unresolved and invalid values are kept. Raise ValueError only if a
    quantity cannot be parsed.
    """
    defaulted = default_fields(obj)
    if lookup_kind(defaulted) is not None:
        mutate(defaulted, context)
    return defaulted


def default_fields(obj: dict[str, Any]) -> dict[str, Any]:
    """Return a copy of *obj* with the defaults of its kind but without admission mutations."""
    defaulted: dict[str, Any] = without_nulls(obj)
    kind = lookup_kind(defaulted)
    if kind is None:
        return defaulted
    if kind.name in _WITH_ZERO_ITEMS:
        defaulted = with_zero_values(defaulted, kind.name)
    metadata = defaulted.setdefault("metadata", {})
    if kind.namespaced and not metadata.get("namespace"):
        metadata["namespace"] = DEFAULT_NAMESPACE
    if "spec" in structs()[kind.name]:
        defaulted.setdefault("spec", {})
    if kind.name in KIND_DEFAULTS:
        KIND_DEFAULTS[kind.name](defaulted)
    return defaulted


def without_nulls(value: Any, *, null: str | None = None) -> Any:
    """Return a deep copy of *value* without null fields. If *null* is given, it replaces top-level nulls."""
    if isinstance(value, dict):
        result = {}
        for key, inner in value.items():
            if isinstance(inner, (dict, list)):
                result[key] = without_nulls(inner, null=_NULLS.get(key))
            elif inner is not None or null is not None:
                result[key] = null if inner is None else inner
        return result
    if isinstance(value, list):
        return [without_nulls(inner) for inner in value]
    return value
