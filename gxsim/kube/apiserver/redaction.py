"""Mask the credentials in Kubernetes objects, and compare a redacted object with an unredacted one."""

import json
import re
from collections.abc import Mapping
from functools import lru_cache
from typing import Any

from gxsim.kube.apiserver.merge import LAST_APPLIED
from gxsim.util.credentials import (
    REDACTED,
    digest_value,
    find_digest,
    is_credential,
    mask_arguments,
    mask_setting,
    mask_text,
)

Object = dict[str, Any]

_SETTING_MAPS = frozenset({"annotations", "parameters", "volumeAttributes", "options"})
_TEXT_FIELDS = frozenset({"message", "mountOptions", "path", "repository", "url"})
_COMMAND_FIELDS = ("command", "args")
_LABEL_MAPS = frozenset({"labels", "matchLabels", "nodeSelector", "selector"})  # never masked: they decide placement


def mask_object(obj: Object) -> Object:
    """Return a copy of *obj* with the credentials that can be recognised replaced by the ``REDACTED`` placeholder."""
    return _mask_mapping(obj, is_settings=False)


def has_redactions(obj: Mapping[str, Any]) -> bool:
    """Return True if *obj* contains a redacted value."""
    return REDACTED in repr(obj)


def has_digests(obj: Mapping[str, Any]) -> bool:
    """Return True if the redacted values in *obj* have digests. Those of older snapshots have none."""
    return bool(find_digest(repr(obj)))


def keep_redactions(live: Object, updated: Object, last_applied: Any = None) -> Object:
    """Return *updated* with the redacted values of *live* wherever they stand for the same value.

    One without a digest is assumed to be unchanged, unless *last_applied* shows that it had a different value.
    """
    if not has_redactions(live):
        return updated
    result: Object = _restore(live, mask_object(live), updated, mask_object(updated), last_applied)
    return result


def _restore(live: Any, masked_live: Any, updated: Any, masked_updated: Any, last: Any) -> Any:
    """Return *updated* with the redacted strings of *live* that stand for it. *last* is the last applied value."""
    if isinstance(live, str):
        if find_digest(live):
            return live if _stands_for(live, str(updated), str(masked_updated)) else updated
        is_rotated = isinstance(last, str) and REDACTED not in last and last != updated
        return live if REDACTED in live and masked_live == masked_updated and not is_rotated else updated
    if live is None or live == updated or not isinstance(updated, dict | list):
        return updated
    versions = [_children(version) for version in (live, masked_live, updated, masked_updated, last)]
    restored = {key: _restore(*(version.get(key) for version in versions)) for key in _children(updated)}
    if LAST_APPLIED in restored and _is_same_manifest(versions[0].get(LAST_APPLIED), restored[LAST_APPLIED]):
        restored[LAST_APPLIED] = versions[0][LAST_APPLIED]
    return restored if isinstance(updated, dict) else list(restored.values())


def _stands_for(redacted: str, text: str, masked_text: str) -> bool:
    """Return True if *redacted*, which has a digest, was made from *text*. That may be redacted too."""
    digest = find_digest(redacted)
    if other := find_digest(text):
        return digest == other
    if REDACTED in text:  # in an older snapshot, so only the parts that are left can be compared
        parts = re.split(rf"{REDACTED}[\w-]*", redacted)
        return text.startswith(parts[0]) and _has_in_order(text, parts) and text.endswith(parts[-1])
    return digest in (digest_value(text), digest_value(masked_text))  # The latter if an older one was saved again.


def _has_in_order(text: str, parts: list[str]) -> bool:
    for part in parts:
        if part not in text:
            return False
        text = text[text.index(part) + len(part) :]
    return True


def _is_same_manifest(live: Any, updated: Any) -> bool:
    """Compare two values of the annotation ``last-applied-configuration``, of which *live* may be redacted."""
    try:
        old, new = json.loads(live), json.loads(updated)
    except TypeError, ValueError, RecursionError:
        return False
    return isinstance(old, dict) and isinstance(new, dict) and keep_redactions(old, new) == old


def _children(value: Any) -> Mapping[Any, Any]:
    """Index the fields of a mapping by key, and the items of a list by their unique name or else by position."""
    if not isinstance(value, list):
        return value if isinstance(value, dict) else {}
    by_name = {str(item["name"]): item for item in value if isinstance(item, dict) and "name" in item}
    return by_name if len(by_name) == len(value) else dict(enumerate(value))


def _mask_mapping(mapping: Object, *, is_settings: bool) -> Object:
    """Copy *mapping* with its credentials masked. In settings, such as annotations, any key can name one."""
    commands = _mask_command(mapping) if "command" in mapping or "args" in mapping else {}
    result = {}
    for key, value in mapping.items():
        if key in commands:
            result[key] = commands[key]
        elif key == "value" and isinstance(mapping.get("name"), str):  # an environment variable or HTTP header
            result[key] = _mask(mapping["name"], value, is_settings=True)
        else:
            result[key] = _mask(str(key), value, is_settings=is_settings)
    return result


def _mask(name: str, value: Any, *, is_settings: bool) -> Any:
    """Return *value*, the content of the field *name*, with its credentials masked at any depth."""
    if isinstance(value, str):
        if is_settings or name in _TEXT_FIELDS:
            return _mask_value(name, value)
    elif is_settings and isinstance(value, int) and is_credential(name, str(value)):
        return REDACTED
    elif isinstance(value, dict) and name not in _LABEL_MAPS:
        return _mask_mapping(value, is_settings=is_settings or name in _SETTING_MAPS)
    elif isinstance(value, list):
        items = mask_arguments(value) if is_settings and _is_string_list(value) else value
        return [_mask(name, item, is_settings=is_settings) for item in items]
    return value


def _mask_command(container: Object) -> dict[str, list[str]]:
    """Mask ``command`` and ``args`` together, because an option in one can have its value in the other."""
    fields = {name: container[name] for name in _COMMAND_FIELDS if _is_string_list(container.get(name))}
    masked = iter(mask_arguments([*words for words in fields.values()]))
    return {name: [next(masked) for _ in words] for name, words in fields.items()}


def _is_string_list(value: Any) -> bool:
    return isinstance(value, list) and all(isinstance(item, str) for item in value)


@lru_cache(maxsize=1 << 12)
def _mask_value(name: str, text: str) -> str:
    """Mask a setting. JSON, such as ``last-applied-configuration``, is masked field by field and stays valid."""
    if not text.lstrip().startswith(("{", "[")) or is_credential(name, text):
        return mask_setting(name, text)
    try:
        document = json.loads(text)
        masked = _mask("", document, is_settings=True)
    except ValueError, RecursionError:
        return mask_text(text)
    return text if masked == document else json.dumps(masked, separators=(",", ":"))
