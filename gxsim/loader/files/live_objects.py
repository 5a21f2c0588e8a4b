"""Type-check the objects that an API server returned, and store them compactly."""

from collections.abc import Mapping
from typing import Any

import msgspec

from gxsim.kube.apiserver.field_errors import FieldError
from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.kube.apiserver.live_types import find_type_error
from gxsim.loader.files.live_pods import DecodedPod, PodDecoder
from gxsim.loader.files.strip_fields import drop_unread
from gxsim.util.interning import Interner


def is_live_object(value: Any) -> bool:
    """Return True if *value* is an object with a uid or resourceVersion, so an API server returned it."""
    metadata = value.get("metadata") if isinstance(value, dict) and isinstance(value.get("kind"), str) else None
    return isinstance(metadata, dict) and bool(metadata.get("uid") or metadata.get("resourceVersion"))


class LiveObjects:
    """Checks and compacts the live objects of one input. With *whole*, they keep the fields that gxsim never reads."""

    def __init__(self, *, whole: bool) -> None:
        self._whole = whole
        self._interner = Interner()
        self._pods = PodDecoder(self._interner)

    def add(self, obj: dict[str, Any]) -> FieldError | None:
        """Return the first type error of the live *obj*. If it has none, compact it in place and return None."""
        if problem := find_type_error(obj):
            return problem
        if not self._whole:
            drop_unread(obj)
        if lookup_kind(obj) or obj["kind"] in ("Endpoints", "EndpointSlice"):
            self._interner.add(obj)
        return None

    def decode_pod(self, raw: msgspec.Raw, header: Mapping[str, Any], source: str) -> DecodedPod | None:
        """Return the list item *raw* as a checked pod, or None if it needs ``add``. See ``PodDecoder.decode``."""
        return None if self._whole else self._pods.decode(raw, header, source)
