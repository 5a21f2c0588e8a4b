"""Semantic equality of API objects, regardless of how they are written."""

from collections.abc import Mapping
from typing import Any

from gxsim.kube.apiserver.schema import pointers, structs
from gxsim.util.units import read_quantity


def significant(value: Any, kind: str, *, spelled: bool = False) -> Any:
    """Normalize *value*, of the schema type *kind*, so that semantically equal objects compare equal.

    Empty lists and maps are dropped, as are zero values of non-pointer fields (``omitempty``). Quantities become
    numbers, as with apiequality.Semantic in k8s.io/apimachinery/pkg/api/equality. With *spelled* they become canonical
    strings instead, for controllers that compare revisions byte by byte.
    """
    if value is None or kind == "any":
        return value
    if kind.startswith("["):
        return [significant(inner, kind[1:-1], spelled=spelled) for inner in value]
    if kind.startswith("{"):
        return {name: significant(inner, kind[1:-1], spelled=spelled) for name, inner in value.items()}
    if kind in structs():
        return _fields(value, kind, spelled=spelled)
    if kind == "quantity":
        quantity = read_quantity(value)
        return str(quantity) if spelled and quantity.value else quantity.value
    return value


def _fields(value: Mapping[str, Any], struct: str, *, spelled: bool) -> dict[str, Any]:
    fields = {}
    for name, inner in value.items():
        kind = structs()[struct].get(name, "any")
        part = significant(inner, kind, spelled=spelled)
        if part or (part is not None and (kind == "any" or (struct, name) in pointers())):
            fields[name] = part
    return fields
