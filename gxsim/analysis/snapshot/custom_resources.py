"""Keep the few fields of custom resources that answers depend on: those of operator profiles, and of the Gateway API.

All other fields are dropped, because custom resources may hold passwords.
"""

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Any

from gxsim.loader.objects.ingresses import GATEWAY, GATEWAY_CLASS, GATEWAY_GROUP, HTTP_ROUTE
from gxsim.loader.operators.documents import env_overrides, read_profiles, resource_name, value_at
from gxsim.model.k8s.operator_profile import STRIPES, Component, OperatorProfile, Override

Object = Mapping[str, Any]
Fields = dict[str, Any]  # a tree of field names; None keeps a whole value, and a mapping applies to each list element

_METADATA = ("name", "namespace", "uid", "resourceVersion", "creationTimestamp", "labels", "ownerReferences")
_REFERENCE = ("group", "kind", "namespace", "name")
# Matches, filters and host names are dropped: they may hold header values.
GATEWAY_FIELDS = {
    f"{HTTP_ROUTE}.{GATEWAY_GROUP}": [
        *(f"spec.parentRefs.{field}" for field in _REFERENCE),
        *(f"spec.rules.backendRefs.{field}" for field in (*_REFERENCE, "port", "weight")),
    ],
    f"{GATEWAY}.{GATEWAY_GROUP}": ["spec.gatewayClassName"],
    f"{GATEWAY_CLASS}.{GATEWAY_GROUP}": ["spec.controllerName"],
}
AMOUNT = re.compile(r"\d{1,6}|(\d{1,6}(ms|s|m|h))+|true|false")


@dataclass(frozen=True, slots=True)
class SavedResources:
    """The fields of custom resources that a snapshot keeps, by ``Kind.group``.

    ``paths`` are the dotted paths of the fields. If a kind is in ``names``, only the objects of those names are read.
    """

    paths: Mapping[str, Sequence[str]]
    names: Mapping[str, frozenset[str]]

    @classmethod
    def for_profiles(cls, profiles: Sequence[OperatorProfile]) -> "SavedResources":
        paths = {resource: list(fields) for resource, fields in GATEWAY_FIELDS.items()}
        for profile in profiles:
            for resource, fields in profile.resource_fields.items():
                paths.setdefault(resource, []).extend(fields)
        names = dict[str, frozenset[str]]()
        for override in _resource_overrides(profiles):
            names[override.resource] = names.get(override.resource, frozenset()) | {override.name}
        return cls(paths, {resource: named for resource, named in names.items() if "" not in named})

    def has_kind(self, obj: Object) -> bool:
        return resource_name(obj) in self.paths

    def is_read(self, obj: Object) -> bool:
        """Return True if an answer may depend on *obj*."""
        names = self.names.get(resource_name(obj))
        return self.has_kind(obj) and (names is None or obj["metadata"]["name"] in names)

    def reduce(self, obj: Object) -> dict[str, Any]:
        """Return *obj* with only its identity and the fields that are read."""
        metadata = (f"metadata.{field}" for field in _METADATA)
        paths = ("apiVersion", "kind", *metadata, *self.paths[resource_name(obj)])
        reduced: dict[str, Any] = select_fields(obj, _as_tree(paths))
        return reduced


@cache
def built_in_resources() -> SavedResources:
    """Return what a snapshot keeps for the built-in profiles."""
    return SavedResources.for_profiles(read_profiles(()))


def select_fields(value: Any, fields: Mapping[str, Any] | None) -> Any:
    """Return the *fields* of *value*. None keeps a whole value, and a mapping also applies to each list element."""
    if isinstance(value, list):
        return [select_fields(element, fields) for element in value]
    if fields is None:
        return value
    if not isinstance(value, dict):
        return None
    return {field: select_fields(value[field], inner) for field, inner in fields.items() if field in value}


def _as_tree(paths: Iterable[str]) -> Fields:
    tree: Fields = {}
    for path in paths:
        *parents, last = path.split(".")
        branch: Fields | None = tree
        for parent in parents:
            branch = None if branch is None else branch.setdefault(parent, {})
        if branch is not None:
            branch[last] = None
    return tree


def _components(profiles: Iterable[OperatorProfile]) -> Iterator[Component]:
    return (component for profile in profiles for component in profile.components)


def _resource_overrides(profiles: Iterable[OperatorProfile]) -> Iterator[Override]:
    return (override for component in _components(profiles) for override in component.overrides if override.resource)


# ---- anonymised snapshots: only the built-in profiles count, because a user's profile may contain private words


@dataclass(frozen=True, slots=True)
class ProfileWords:
    """The public words by which the built-in profiles recognise pods, PDBs and volumes.

    ``labels`` are (key, value) pairs whose values may contain wildcards. ``named_attributes`` are the volume attributes
    that hold the name of another object, and ``handle_drivers`` the CSI drivers whose volume handles do.
    """

    labels: frozenset[tuple[str, str]]
    images: frozenset[str]
    kinds: frozenset[str]
    pdb_names: tuple[str, ...]
    named_attributes: frozenset[str]
    handle_drivers: frozenset[str]
    values: frozenset[str]


@cache
def profile_words() -> ProfileWords:
    profiles = read_profiles(())
    components = list(_components(profiles))
    matches = [*(match for profile in profiles for match in profile.operator), *(entry.match for entry in components)]
    labels = {pair for match in matches for pair in (*match.labels.items(), *match.without_labels.items())}
    for component in components:
        keys = [component.group_label, component.failure_domain_label]
        keys += [key for entry in component.overrides if entry.set.endswith("Label") for key in entry.values.values()]
        labels |= {(key, "*") for key in keys if key}
        if role := component.role:
            labels |= {(key, value) for key in role.labels for value in (*role.leader, role.standby)}
    volumes = [component.volumes for component in components if component.volumes]
    resources = (resource.partition(".")[0] for resource in built_in_resources().paths)
    return ProfileWords(
        labels=frozenset(labels),
        images=frozenset(image for match in matches for image in match.images),
        kinds=frozenset((*resources, *(kind for match in matches for kind in match.owners))),
        pdb_names=tuple(name for component in components if component.pdbs for name in component.pdbs.names),
        named_attributes=frozenset(
            filter(None, (name for entry in volumes for name in (entry.namespace_attribute, entry.name_attribute)))
        ),
        handle_drivers=frozenset(
            driver
            for entry in volumes
            if entry.layout != STRIPES and not entry.name_attribute
            for driver in entry.drivers
        ),
        values=frozenset(value for override in _resource_overrides(profiles) for value in override.values),
    )


def is_public_setting(value: Any) -> bool:
    """Return True for a number, boolean or duration, and for a value that a built-in profile lists."""
    if isinstance(value, str):
        return value in profile_words().values or AMOUNT.fullmatch(value) is not None
    return isinstance(value, int | float)


@cache
def _variable_paths() -> dict[str, list[str]]:
    paths = dict[str, list[str]]()
    for override in env_overrides(read_profiles(())):
        paths.setdefault(override.env, []).extend(filter(None, [override.field]))
    return paths


def reduce_variable(name: str, text: str) -> str:
    """Return what the built-in profiles read of an environment variable, or "" if that is nothing."""
    paths = _variable_paths().get(name)
    if paths is None or not text:
        return ""
    if not paths:
        return "set"
    try:
        document = json.loads(text)
    except ValueError:
        return ""
    public = [path for path in paths if is_public_setting(value_at(document, path))]
    return json.dumps(select_fields(document, _as_tree(public))) if public else ""
