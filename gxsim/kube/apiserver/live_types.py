"""Type-check objects exported from a cluster, to detect ones that were corrupted or edited by hand.

Unknown fields are allowed, because another Kubernetes version may define them.
"""

import re
from collections.abc import Mapping
from functools import cache
from typing import Annotated, Any

import msgspec

from gxsim.kube.apiserver.field_errors import UNDECODABLE, FieldError
from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.kube.apiserver.schema import structs

WHOLE = int | Annotated[float, msgspec.Meta(multiple_of=1)]  # Some tools write 2 as 2.0.
_QUANTITY = (
    Annotated[str, msgspec.Meta(pattern=r"^\s*[+-]?(\d+\.?\d*|\.\d+)([KMGTPE]i|[eE][+-]?\d{1,3}|[numkMGTPE]?)\s*$")]
    | int
    | float
)
_SCALARS = {"bool": bool, "int32": WHOLE, "int64": WHOLE, "quantity": _QUANTITY, "intOrString": WHOLE | str}
_SCALARS |= dict.fromkeys(("string", "time"), str)
_WORDS = {
    "object": "a mapping",
    "array": "a list",
    "str": "a string",
    "int | float": "an integer",
    "int | float | str": "a number or string",
    "int": "a number",
    "float": "a number",
    "bool": "true or false",
}


class _Condition(msgspec.Struct, gc=False):
    type: str | None = None
    status: str | None = None
    reason: str | None = None
    message: str | None = None
    lastTransitionTime: str | None = None
    lastUpdateTime: str | None = None
    lastHeartbeatTime: str | None = None


class _ContainerStatus(msgspec.Struct, gc=False):
    name: str | None = None
    ready: bool | None = None
    restartCount: WHOLE | None = None
    state: dict[str, dict[str, Any] | None] | None = None
    lastState: dict[str, dict[str, Any] | None] | None = None


class _Address(msgspec.Struct, gc=False):
    type: str
    address: str


class _Image(msgspec.Struct, gc=False):
    names: list[str] | None = None
    sizeBytes: WHOLE | None = None


class _Status(msgspec.Struct, gc=False):
    """The status fields that gxsim reads, for all kinds."""

    phase: str | None = None
    conditions: list[_Condition] | None = None
    containerStatuses: list[_ContainerStatus] | None = None
    initContainerStatuses: list[_ContainerStatus] | None = None
    addresses: list[_Address] | None = None
    images: list[_Image] | None = None
    nodeInfo: dict[str, Any] | None = None
    capacity: dict[str, _QUANTITY] | None = None
    allocatable: dict[str, _QUANTITY] | None = None
    hostIP: str | None = None
    podIP: str | None = None
    startTime: str | None = None
    completionTime: str | None = None
    lastScheduleTime: str | None = None
    lastSuccessfulTime: str | None = None
    observedGeneration: WHOLE | None = None
    replicas: WHOLE | None = None
    updatedReplicas: WHOLE | None = None


def find_type_error(obj: Mapping[str, Any]) -> FieldError | None:
    """Return an error for the first value in *obj* that has the wrong type, or None. Unknown kinds pass."""
    kind = lookup_kind(obj)
    if kind is None:
        return None
    try:
        msgspec.convert(obj, _msgspec_type(kind.name))
    except msgspec.ValidationError as error:
        problem, _, path = str(error).partition(" - at ")
        return FieldError(re.sub(r"`key` in |`|\$\.?|\[\.\.\.\]", "", path), _reword_error(problem), UNDECODABLE)
    return None


@cache
def _msgspec_type(kind: str) -> Any:
    """Build the msgspec type for the schema type *kind*. Fields may be null, but list items and map values may not."""
    if kind.startswith("["):
        return list[_msgspec_type(kind[1:-1])]  # type: ignore[misc]
    if kind.startswith("{"):
        return dict[str, _msgspec_type(kind[1:-1])]  # type: ignore[misc]
    if kind in structs():
        fields = {name: _msgspec_type(inner) | None for name, inner in structs()[kind].items()}
        if "status" in fields and "metadata" in fields:
            fields["status"] = _Status | None
        return msgspec.defstruct(kind, [(name, inner, None) for name, inner in fields.items()], gc=False)
    return _SCALARS.get(kind, Any)


def _reword_error(problem: str) -> str:
    """Reword a msgspec error, using YAML's names for types."""
    if "matching regex" in problem:
        return "expected a quantity such as 500m or 64Mi"
    problem = re.sub(r"`([^`]+)`", lambda name: _WORDS.get(name[1], name[1]), problem.replace(" | null", ""))
    return problem[:1].lower() + problem[1:]
