"""Read OperatorProfile documents, and apply the overrides that they declare."""

import dataclasses
import typing
from collections.abc import Iterable, Iterator, Mapping
from fnmatch import fnmatchcase
from functools import cache
from importlib import resources
from typing import Any, NamedTuple

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.kinds import unqualified_kind
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import expected_names, read_fields, suggest_name
from gxsim.loader.scenario.kinds import check_header
from gxsim.model.base.fields import python_names, unit_of
from gxsim.model.k8s.operator_profile import KIND, Component, OperatorProfile, Override
from gxsim.model.k8s.remedy_entry import OPERATOR_DOWN, VOLUME_RISKS, RemedyEntry
from gxsim.util.nested_fields import field_at
lazy from gxsim.loader.files.yaml_values import yaml_documents

# A built-in profile is read only for a cluster with one of these label keys or ``app`` labels, to save start-up time.
BUILT_IN_HINTS = {
    "cloudnative-pg": ("cnpg.io/cluster",),
    "kubevirt": ("kubevirt.io",),
    "longhorn": ("longhorn.io/component",),
    "olm": ("olm.catalogSource",),
    "openshift": ("guard",),
    "redis-operator": ("redisfailovers-role",),
    "rook-ceph": tuple(f"rook-ceph-{name}" for name in ("mon", "osd", "mds", "mgr", "crashcollector", "exporter")),
    "strimzi": ("strimzi.io/component-type", "strimzi.io/controller-role"),
    "zalando-postgres": ("cluster-name",),
}


class ProfileSetting(NamedTuple):
    """A decoded value for the field of a Component at *path*, in Python names."""

    path: tuple[str, ...]
    value: Any


def is_operator_profile(document: Document) -> bool:
    """Return True for an OperatorProfile, even with a mistaken ``apiVersion``. Other API groups may use the kind."""
    if document.kind != KIND:
        return False
    group = str(document.value.get("apiVersion")).rpartition("/")[0]
    return not group or group.startswith("gxsim")


@cache
def built_in_profile(name: str) -> OperatorProfile:
    """Return the profile that comes with gxsim under *name*, a key of ``BUILT_IN_HINTS``."""
    file = resources.files(__package__) / "profiles" / f"{name}.yaml"
    (document,) = yaml_documents(file.read_bytes())
    return read_profile(Document(document.value, file.name))


def read_profiles(
    documents: Iterable[Document], label_sets: Iterable[Mapping[str, str]] | None = None
) -> list[OperatorProfile]:
    """Return the profiles among *documents*, then the built-in ones that they do not replace. Raises ScenarioError.

    Given the *label_sets* of all pods, built-in profiles that cannot match any of them are left out.
    """
    given = {profile.name: profile for profile in map(read_profile, filter(is_operator_profile, documents))}
    names = [name for name in BUILT_IN_HINTS if name not in given]
    if label_sets is not None:
        present = set[str]()
        for labels in label_sets:
            present.update(labels)
            present.add(labels.get("app", ""))
        names = [name for name in names if not present.isdisjoint(BUILT_IN_HINTS[name])]
    return [*given.values(), *map(built_in_profile, names)]


def read_profile(document: Document) -> OperatorProfile:
    """Decode and check an OperatorProfile. Raises ScenarioError with file, line and the valid choices."""
    check_header(document, KIND)
    metadata = document.value.get("metadata")
    if not isinstance(metadata, dict) or metadata.keys() != {"name"} or not isinstance(metadata["name"], str):
        raise document.error(("metadata",), "metadata must contain a name, and nothing else")
    profile: OperatorProfile = read_fields(OperatorProfile, document, ("spec",))
    names = [component.name for component in profile.components]
    for index, component in enumerate(profile.components):
        if names.index(component.name) != index:
            raise document.error(("spec", "components", index, "name"), "another component has this name")
        for number, override in enumerate(component.overrides):
            _check_override(component, override, document, ("spec", "components", index, "overrides", number))
        for number, remedy in enumerate(component.remedies):
            _check_remedy(component, remedy, document, ("spec", "components", index, "remedies", number))
    return dataclasses.replace(profile, name=metadata["name"])


def _check_override(component: Component, override: Override, document: Document, path: tuple[str | int, ...]) -> None:
    """Raise ScenarioError unless *override* sets an existing field, and translates to values that are valid for it."""
    try:
        _resolve(component, override.set)
    except ValueError as error:
        raise document.error((*path, "set"), str(error)) from None
    for key, value in override.values.items():
        try:
            _decode_value(component, override.set, value)
        except ValueError as error:
            raise document.error((*path, "values", key), str(error)) from None


def _check_remedy(component: Component, remedy: RemedyEntry, document: Document, path: tuple[str | int, ...]) -> None:
    """Raise ScenarioError if *remedy* can never apply to *component*, or sets a value that the profile rejects."""
    others = [other.name for other in component.remedies if other is not remedy]
    if remedy.name in others:
        raise document.error((*path, "name"), "another remedy of this component has this name; rename one of them")
    if remedy.requires and remedy.requires not in others:
        hint = suggest_name(remedy.requires, others) if others else "add it, or remove this field"
        raise document.error((*path, "requires"), f"the component has no other remedy {remedy.requires!r}; {hint}")
    risk = remedy.when.risk
    if risk in VOLUME_RISKS and component.volumes is None:
        raise document.error((*path, "when", "risk"), f"{risk} concerns volumes; describe them under volumes")
    if risk == OPERATOR_DOWN and component.role is None:
        raise document.error((*path, "when", "risk"), f"{risk} concerns a failover; describe it under role")
    if remedy.set and not (remedy.resource or remedy.action or remedy.when.charts or risk == OPERATOR_DOWN):
        raise document.error(path, "nothing says where to set the values; add resource, when.charts or action")
    for override in find_reading_overrides(component, remedy):
        try:
            decode_setting(component, override, remedy.set[override.field])
        except ValueError as error:
            raise document.error((*path, "set", override.field), str(error)) from None


def find_reading_overrides(component: Component, remedy: RemedyEntry) -> Iterator[Override]:
    """Yield the overrides of *component* that read a field which *remedy* sets."""
    for override in component.overrides:
        is_same_resource = override.resource == remedy.resource and override.name in ("", remedy.resource_name)
        if remedy.resource and is_same_resource and override.field in remedy.set:
            yield override


def _resolve(component: Component, dotted: str) -> tuple[Any, tuple[str, ...]]:
    """Return the section of *component* that holds the field *dotted*, and the field's path in Python names.

    Raises ValueError if there is no such field.
    """
    section: Any = None
    value, path = component, list[str]()
    for name in dotted.split("."):
        if not dataclasses.is_dataclass(value):
            raise ValueError(f"the component does not set {dotted.rpartition(f'.{name}')[0]!r} to a mapping")
        section, names = value, python_names(type(value))
        if name not in names:
            raise ValueError(f"unknown field {name!r}; {suggest_name(name, list(names))}")
        path.append(names[name])
        value = getattr(section, names[name])
    if dataclasses.is_dataclass(value):
        raise ValueError(f"name one field of {dotted!r}; {expected_names(list(python_names(type(value))))}")
    return section, tuple(path)


def decode_setting(component: Component, override: Override, value: Any) -> ProfileSetting:
    """Convert a *value* from the cluster to a setting of *component*. Raises ValueError if it is invalid."""
    if override.values:
        text = str(value).lower() if isinstance(value, bool) else str(value)
        key = next((key for key in override.values if fnmatchcase(text, key)), None)
        if key is None:
            raise ValueError(f"the profile does not cover the value {text!r}")
        value = override.values[key]
    return _decode_value(component, override.set, value)


def _decode_value(component: Component, dotted: str, value: Any) -> ProfileSetting:
    section, path = _resolve(component, dotted)
    if isinstance(value, str) and value.isdecimal() and not isinstance(getattr(section, path[-1]), str):
        value = int(value)
    if unit_of(path[-1]) == "duration" and type(value) in (int, float):
        value = f"{value}s"
    cls: type = type(section)
    document = Document({dotted.rpartition(".")[2]: value}, "")
    try:
        return ProfileSetting(path, getattr(read_fields(_single_field(cls, path[-1]), document), path[-1]))
    except ScenarioError as error:
        raise ValueError(error.problem) from None


@cache
def _single_field(cls: type, name: str) -> type:
    """Return a dataclass with only the field *name* of *cls*, so that one value can be decoded and checked."""
    metadata = next(field.metadata for field in dataclasses.fields(cls) if field.name == name)
    declaration = (name, typing.get_type_hints(cls)[name], dataclasses.field(metadata=metadata))
    return dataclasses.make_dataclass(cls.__name__, [declaration])


def with_settings(component: Component, settings: Iterable[ProfileSetting]) -> Component:
    """Return *component* with *settings* applied in order."""
    for path, value in settings:
        component = _with_value(component, path, value)
    return component


def _with_value(section: Any, path: tuple[str, ...], value: Any) -> Any:
    name, rest = path[0], path[1:]
    return dataclasses.replace(section, **{name: _with_value(getattr(section, name), rest, value) if rest else value})


def resource_name(obj: Mapping[str, Any]) -> str:
    """Return ``Kind.group``, as profiles name a custom resource."""
    return f"{unqualified_kind(obj)}.{str(obj.get('apiVersion')).rpartition('/')[0]}"


def value_at(value: Any, dotted: str) -> Any:
    """Return the field at the path *dotted* in nested mappings, or None. An empty path returns *value*."""
    return field_at(value, *filter(None, dotted.split(".")))


def env_overrides(profiles: Iterable[OperatorProfile]) -> Iterator[Override]:
    """Yield the overrides of *profiles* that read an environment variable."""
    components = (component for profile in profiles for component in profile.components)
    return (override for component in components for override in component.overrides if override.env)
