"""Save memory and time on large snapshots by sharing equal parts: most of a pod equals the pod before it."""

from collections.abc import Callable
from functools import wraps
from hashlib import sha256
from sys import intern
from typing import Any, cast

from msgspec.json import encode

MAX_CACHED = 1 << 15  # results per function; a snapshot lists all pods before the ReplicaSets that share their specs
# Fields that are shared between any objects.
RECURRING = frozenset(
    {
        # These have few distinct values in a whole cluster.
        *("projected", "resources", "tolerations", "readinessProbe", "livenessProbe", "securityContext", "ports"),
        # A snapshot repeats these far apart: in a Deployment, its ReplicaSets and their pods, or in several nodes.
        *("containers", "env", "volumes", "labels", "annotations", "matchLabels", "ownerReferences", "names"),
    }
)


def cache_by_content[Reader: Callable[..., Any]](read: Reader) -> Reader:
    """Wrap *read* so that arguments with equal content return the identical result.

    Arguments need not be hashable, but must be encodable by msgspec.
    """
    known: dict[bytes, Any] = {}

    @wraps(read)
    def cached(*parts: Any) -> Any:
        content = sha256(encode(parts)).digest()  # the text itself would be larger than the result
        result = known.get(content)
        if result is None:
            if len(known) >= MAX_CACHED:
                known.clear()
            result = known[content] = read(*parts)
        return result

    return cast(Reader, cached)


class Interner:
    """Replaces parts of objects with the equal parts of earlier objects, so that they are stored once."""

    def __init__(self) -> None:
        self._previous: dict[str, dict[str, Any]] = {}  # the last object of each kind
        self._known: dict[bytes, Any] = {}

    def add(self, obj: dict[str, Any]) -> None:
        """Replace, in place, the parts of *obj* that equal those of earlier objects."""
        self.share(obj, self._previous.get(obj["kind"], {}))
        self._previous[obj["kind"]] = obj

    def share(self, value: dict[str, Any], earlier: dict[str, Any]) -> None:
        """Replace the parts of *value* that equal those of *earlier* at the same path, or that recur anywhere."""
        for key, part in value.items():
            other = earlier.get(key)
            if part == other:
                value[key] = other
            elif type(part) is str:
                value[key] = intern(part)
            elif key in RECURRING and (known := self._known.setdefault(encode(part), part)) is not part:
                value[key] = known
            elif type(part) is dict is type(other):
                self.share(part, other)
            elif type(part) is list is type(other):
                for index, (element, other_element) in enumerate(zip(part, other, strict=False)):
                    if element == other_element:
                        part[index] = other_element
                    elif type(element) is dict is type(other_element):
                        self.share(element, other_element)
