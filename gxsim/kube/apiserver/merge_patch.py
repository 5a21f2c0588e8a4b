"""The JSON merge patch of RFC 7386."""

from typing import Any


def apply_merge_patch(target: Any, patch: Any) -> Any:
    """Apply a JSON merge *patch* (RFC 7386) to *target* and return the result. Neither argument is modified."""
    if not isinstance(patch, dict):
        return patch
    result = dict(target) if isinstance(target, dict) else {}
    for key, value in patch.items():
        if value is None:
            result.pop(key, None)
        else:
            result[key] = apply_merge_patch(result.get(key), value)
    return result
