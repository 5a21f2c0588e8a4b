"""Generate pod name suffixes and template hashes. They use Kubernetes' alphabet but are deterministic."""

import hashlib
import json
from collections.abc import Mapping
from dataclasses import MISSING, fields, is_dataclass
from functools import lru_cache
from typing import Any

from gxsim.kube.state import Owner
from gxsim.model.k8s.pod import HASH_LABEL, REVISION_LABEL, PodTemplate

CONTROLLER_LABELS = (  # Labels that controllers add to those of the template.
    HASH_LABEL,
    REVISION_LABEL,
    "statefulset.kubernetes.io/pod-name",
    "apps.kubernetes.io/pod-index",
)
PLAIN = (str, int, float, bool, type(None))
_JSON = json.JSONEncoder(sort_keys=True, default=str, check_circular=False)
ALPHABET = "bcdfghjklmnpqrstvwxz2456789"  # No vowels, and no digits that resemble them.


@lru_cache(maxsize=1 << 14)  # Templates are compared by identity.
def template_hash(template: PodTemplate) -> str:
    """Compute a ``pod-template-hash``: a 32-bit hash whose decimal digits are mapped to the safe alphabet.

    An existing hash label, the manifest's other metadata and the order of keys do not affect it.
    """
    labels = {name: value for name, value in template.labels.items() if name != HASH_LABEL}
    spec = _JSON.encode(template.manifest.get("spec") or {})
    parts = _non_default_fields(
        template, labels=labels, manifest={}, written={}, managed=None, recreation=None, operator_of=None
    )
    digest = hashlib.sha256(f"{spec}{parts!r}".encode()).digest()
    return "".join(ALPHABET[ord(digit) % len(ALPHABET)] for digit in str(int.from_bytes(digest[:4], "big")))


def _canonicalize(value: Any) -> Any:
    """Convert *value* to a canonical form without defaults, so that a new field never changes a hash."""
    if type(value) in PLAIN:
        return value
    if isinstance(value, list | tuple):
        return [_canonicalize(part) for part in value]
    if isinstance(value, Mapping):
        return sorted([(name, _canonicalize(part)) for name, part in value.items()])
    return _non_default_fields(value) if is_dataclass(value) else value


def _non_default_fields(value: Any, **overrides: Any) -> list[tuple[str, Any]]:
    """Return the canonical (name, value) pairs of a dataclass's non-default fields, after applying *overrides*."""
    return [
        (name, _canonicalize(part))
        for name, default in _defaults(value.__class__)
        if (part := overrides[name] if name in overrides else getattr(value, name)) != default
    ]


@lru_cache
def _defaults(kind: type[Any]) -> tuple[tuple[str, Any], ...]:
    """Return the (name, default) pair of each field of a dataclass."""
    return tuple(
        (field.name, field.default if field.default_factory is MISSING else field.default_factory())
        for field in fields(kind)
    )


def pod_name_suffix(owner: str, count: int) -> str:
    """Return the five-character name suffix of pod number *count* of *owner*."""
    number = int.from_bytes(hashlib.sha256(f"{owner}/{count}".encode()).digest()[:8], "big")
    letters = ""
    for _ in range(5):
        number, letter = divmod(number, len(ALPHABET))
        letters += ALPHABET[letter]
    return letters


def revision_name(owner: Owner) -> str:
    """Return the revision label of the owner's current template: the snapshot's value if known, otherwise its hash."""
    return owner.revision_name if owner.template is owner.named_template else template_hash(owner.template)
