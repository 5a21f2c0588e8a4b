"""Remove credentials from the objects of a snapshot, without hiding that a value has changed.

Credentials that can be recognised are masked in every field. Variables, arguments, annotations, the settings of volumes
and the last words of containers may hold others, so they are also reduced to their harmless words. A value that lost
something gets a digest of the original, which keeps the revisions of a workload apart and lets a manifest be compared
with it.
"""

import json
import re
from collections.abc import Sequence
from functools import cache, partial
from typing import Any

from msgspec import Struct

from gxsim.commands.inputs.snapshot.harmless_text import reduce_text
from gxsim.commands.inputs.snapshot.vocabulary import Vocabulary, build_vocabulary, is_read_annotation
from gxsim.kube.apiserver.merge import LAST_APPLIED
from gxsim.kube.apiserver.redaction import mask_object
from gxsim.util.credentials import find_digest, with_digest

Object = dict[str, Any]

_VARIABLES = re.compile(r"(?i)env|.*(?:envs?|envvars|headers|args)")  # also as custom resources name them
_DRIVER_SETTINGS = ("volumeAttributes", "parameters", "options")  # of a CSI volume, a StorageClass and a FlexVolume
_URL_FIELD = re.compile(r"(?i).*url|repository")


class Redacted(Struct, frozen=True):
    """Objects without credentials, and the number of values that were changed."""

    objects: list[Object]
    count: int


def redact(objects: Sequence[Object], declarations: Sequence[Any] = ()) -> Redacted:
    """Return *objects* without anything that could be a credential, for a file.

    The words of the user's *declarations*, such as a Model, are kept, because they may select by them.
    """
    return _Redactor(build_vocabulary(objects, declarations)).redact_all(objects)


def mask_known_credentials(objects: Sequence[Object]) -> list[Object]:
    """Return *objects* without the credentials that can be recognised. That suffices for objects that are not saved."""
    return _Redactor(None).redact_all(objects).objects


class _Redactor:
    """Walks each object together with its masked copy. Without a *vocabulary*, it only adds the digests."""

    def __init__(self, vocabulary: Vocabulary | None):
        self._reduce = cache(partial(reduce_text, vocabulary=vocabulary)) if vocabulary else None
        self._vocabulary, self._count = vocabulary, 0

    def redact_all(self, objects: Sequence[Object]) -> Redacted:
        redacted = [self._redact(obj, mask_object(obj)) for obj in objects]
        return Redacted(redacted, self._count)

    def _redact(self, original: Any, masked: Any, field: str = "") -> Any:
        """Return the content of *field*, given its *original* and its *masked* form."""
        if isinstance(masked, str):
            if _URL_FIELD.fullmatch(field):
                return self._redact_text(original, masked, field)
            return self._mark(original, masked)
        if isinstance(masked, list):
            return [self._redact(*versions, field) for versions in zip(original, masked, strict=True)]
        if not isinstance(masked, dict) or field == "managedFields":
            return masked
        result = self._redact_command(original, masked)
        for key, value in masked.items():
            if key in result:
                continue
            if key == "annotations" and isinstance(value, dict) and "alert" not in masked:  # a rule's are its message
                result[key] = {name: self._redact_annotation(name, original[key][name], value[name]) for name in value}
            elif _VARIABLES.fullmatch(field) and key != "name" and isinstance(value, str | int):
                name = masked.get("name", key) if key == "value" else key
                result[key] = self._redact_text(original[key], value, str(name))
            elif self._is_free_text(field, str(key)) and isinstance(value, str):
                result[key] = self._redact_text(original[key], value, str(key))
            elif field == "httpGet" and key == "path" and isinstance(value, str):
                path, mark, query = value.partition("?")
                result[key] = self._mark(original[key], path + mark + self._reduce_text("", query))
            else:
                result[key] = self._redact(original[key], value, str(key))
        return {key: result[key] for key in masked}

    def _is_free_text(self, field: str, key: str) -> bool:
        """Return True if a program decides what *key* in *field* holds, and gxsim does not read it."""
        if field in _DRIVER_SETTINGS:
            return self._vocabulary is not None and not self._vocabulary.has_word(key)
        return (field, key) == ("terminated", "message")  # often the end of the container's log

    def _redact_command(self, original: Object, masked: Object) -> Object:
        """Redact ``command`` and ``args`` together, because an option in one can have its value in the other."""
        result, previous = dict[str, Any](), ""
        for field in ("command", "args"):
            if not isinstance(masked.get(field), list):
                continue
            result[field] = []
            for word, masked_word in zip(original[field], masked[field], strict=True):
                option = previous if previous.startswith("-") and "=" not in previous else ""
                is_program = field == "command" and not result[field]
                result[field].append(self._redact_text(word, masked_word, option, is_program=is_program))
                previous = str(word)
        return result

    def _redact_annotation(self, key: str, original: Any, masked: Any) -> Any:
        if key == LAST_APPLIED and (manifest := _parse_manifest(original)):
            redacted = self._redact(manifest, _parse_manifest(masked))
            return original if redacted == manifest else json.dumps(redacted, separators=(",", ":"))
        if is_read_annotation(str(key)):
            return self._mark(original, masked)
        return self._redact_text(original, masked, str(key))

    def _redact_text(self, original: Any, masked: Any, name: str, *, is_program: bool = False) -> Any:
        """Return the value of the setting *name* with only its harmless words. A number that stays keeps its type."""
        if not isinstance(masked, str | int):
            return self._redact(original, masked)
        reduced = self._reduce_text(name, str(masked), is_program=is_program)
        return self._mark(original, masked if reduced == str(masked) else reduced)

    def _reduce_text(self, name: str, text: str, *, is_program: bool = False) -> str:
        return self._reduce(name, text, is_program=is_program) if self._reduce else text

    def _mark(self, original: Any, redacted: Any) -> Any:
        """Return *redacted* with the digest of *original*, unless they are equal or *original* is redacted already."""
        if redacted == original or find_digest(str(original)):
            return original
        self._count += 1
        return with_digest(redacted, str(original))


def _parse_manifest(text: Any) -> Object | None:
    try:
        manifest = json.loads(text)
    except TypeError, ValueError, RecursionError:
        return None
    return manifest if isinstance(manifest, dict) else None
