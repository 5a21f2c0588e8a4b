"""Mask the credentials in Kubernetes objects, and compare a redacted object with an unredacted one."""

import json
from collections.abc import Callable, Mapping
from functools import lru_cache
from typing import Any

from gxsim.util.credentials import REDACTED, is_credential, mask_arguments, mask_setting, mask_text

Object = dict[str, Any]
# Takes the name of a setting, its original value and its masked value, and returns the text to store.
OnMasked = Callable[[str, str, str], str]

_SETTING_MAPS = frozenset({"annotations", "parameters", "volumeAttributes", "options"})
_TEXT_FIELDS = frozenset({"message", "mountOptions", "path", "repository", "url"})
_COMMAND_FIELDS = ("command", "args")
_LABEL_MAPS = frozenset({"labels", "matchLabels", "nodeSelector", "selector"})  # never masked: they decide placement


def mask_object(obj: Object, on_masked: OnMasked | None = None) -> Object:
    """Return a copy of *obj* with its credentials replaced by the ``REDACTED`` placeholder.

    *on_masked* is called with (name, original, masked) for each redacted value and returns the text to store.
    """
    return _Masker(on_masked).mask_mapping(obj, is_settings=False)


def has_redactions(obj: Mapping[str, Any]) -> bool:
    """Return True if *obj* contains a redacted value."""
    return REDACTED in repr(obj)


def keep_redactions(live: Object, updated: Object, last_applied: Any = None) -> Object:
    """Return *updated* with the placeholders of *live* wherever the two differ only in a credential.

    A redacted credential is assumed to be unchanged, unless *last_applied* shows that it had a different value.
    """
    if not has_redactions(live):
        return updated
    result: Object = _restore(live, mask_object(live), updated, mask_object(updated), last_applied)
    return result


def _restore(live: Any, masked_live: Any, updated: Any, masked_updated: Any, last: Any) -> Any:
    """Return *updated* with the redacted strings of *live* wherever both are equal after masking.

    *last* is the last applied value. If it is unredacted and differs, the credential changed and the update is kept.
    """
    if isinstance(live, str):
        is_rotated = isinstance(last, str) and REDACTED not in last and last != updated
        return live if REDACTED in live and masked_live == masked_updated and not is_rotated else updated
    if live is None or live == updated or not isinstance(updated, dict | list):
        return updated
    versions = [_children(version) for version in (live, masked_live, updated, masked_updated, last)]
    restored = {key: _restore(*(version.get(key) for version in versions)) for key in _children(updated)}
    return restored if isinstance(updated, dict) else list(restored.values())


def _children(value: Any) -> Mapping[Any, Any]:
    """Index the fields of a mapping by key, and the items of a list by their unique name or else by position."""
    if not isinstance(value, list):
        return value if isinstance(value, dict) else {}
    by_name = {str(item["name"]): item for item in value if isinstance(item, dict) and "name" in item}
    return by_name if len(by_name) == len(value) else dict(enumerate(value))


class _Masker:
    """Walks an object. Inside *settings*, such as annotations, any key can name a credential."""

    def __init__(self, on_masked: OnMasked | None = None):
        self._on_masked = on_masked

    def mask_mapping(self, mapping: Object, *, is_settings: bool) -> Object:
        """Return a copy of *mapping* with the credentials in its fields redacted."""
        commands = self._mask_command(mapping) if "command" in mapping or "args" in mapping else {}
        result = {}
        for key, value in mapping.items():
            if key in commands:
                result[key] = commands[key]
            elif key == "value" and isinstance(mapping.get("name"), str):  # an environment variable or HTTP header
                result[key] = self.mask(mapping["name"], value, is_settings=True)
            else:
                result[key] = self.mask(str(key), value, is_settings=is_settings)
        return result

    def mask(self, name: str, value: Any, *, is_settings: bool) -> Any:
        """Return *value*, the content of the field *name*, with its credentials redacted at any depth."""
        if isinstance(value, str):
            if is_settings or name in _TEXT_FIELDS:
                return self._report(name, value, _mask_value(name, value))
        elif is_settings and isinstance(value, int) and is_credential(name, str(value)):
            return self._report(name, str(value), REDACTED)
        elif isinstance(value, dict) and name not in _LABEL_MAPS:
            return self.mask_mapping(value, is_settings=is_settings or name in _SETTING_MAPS)
        elif isinstance(value, list):
            items = mask_arguments(value) if is_settings and _is_string_list(value) else value
            return [self.mask(name, item, is_settings=is_settings) for item in items]
        return value

    def _mask_command(self, container: Object) -> dict[str, list[str]]:
        """Mask ``command`` and ``args`` together, because an option in one can have its value in the other."""
        fields = {name: container[name] for name in _COMMAND_FIELDS if _is_string_list(container.get(name))}
        masked = iter(mask_arguments([word for words in fields.values() for word in words]))
        return {name: [self._report(name, word, next(masked)) for word in words] for name, words in fields.items()}

    def _report(self, name: str, original: str, masked: str) -> str:
        """Return *masked*, passed through the ``on_masked`` callback if it contains a redaction."""
        return self._on_masked(name, original, masked) if self._on_masked and REDACTED in masked else masked


def _is_string_list(value: Any) -> bool:
    return isinstance(value, list) and all(isinstance(item, str) for item in value)


@lru_cache(maxsize=1 << 12)
def _mask_value(name: str, text: str) -> str:
    """Mask a setting. JSON, such as ``last-applied-configuration``, is masked field by field and stays valid."""
    if not text.lstrip().startswith(("{", "[")) or is_credential(name, text):
        return mask_setting(name, text)
    try:
        document = json.loads(text)
        masked = _Masker().mask("", document, is_settings=True)
    except ValueError, RecursionError:
        return mask_text(text)
    return text if masked == document else json.dumps(masked, separators=(",", ":"))
