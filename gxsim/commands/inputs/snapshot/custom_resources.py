"""Keep the few fields of custom resources that answers depend on: operator profiles, routes, load balancers and VPAs.

All other fields are dropped, because custom resources may hold passwords.
"""

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Any

from msgspec import Struct

from gxsim.kube.apiserver.merge import LAST_APPLIED
from gxsim.loader.files.live_objects import is_live_object
from gxsim.loader.files.live_releases import KUSTOMIZATION, application_sources
from gxsim.loader.objects import jobs
from gxsim.loader.objects.announcements import ANNOUNCEMENT_FIELDS
from gxsim.loader.objects.ingresses import (
    GATEWAY,
    GATEWAY_CLASS,
    GATEWAY_GROUP,
    GATEWAY_ROUTES,
    OPENSHIFT_ROUTE,
    TRAEFIK_GROUPS,
    TRAEFIK_ROUTES,
    TraefikRule,
    is_traefik_route,
)
from gxsim.loader.operators import ceph_pools, longhorn_disks, wal_archives
from gxsim.loader.operators.documents import env_overrides, read_profiles, resource_name, value_at
from gxsim.model.k8s.job import DEFAULT_QUEUE
from gxsim.model.k8s.operator_profile import STRIPES, Component, OperatorProfile, Override, PodMatch
from gxsim.model.k8s.replacement import REPLACES
from gxsim.model.k8s.replica_storage import DISK_SELECTOR, NODE_SELECTOR, VOLUME_SETTINGS
from gxsim.model.k8s.status_reports import API_SERVICE_RESOURCE, CLUSTER_OPERATOR_RESOURCE, DEPLOYMENT_LIKE_RESOURCES
from gxsim.model.spec.model import IMPACT_CLASS_ANNOTATION
from gxsim.util.nested_fields import field_at, list_at, mapping_at

Object = Mapping[str, Any]
Fields = dict[str, Any]  # a tree of field names; None keeps a whole value, and a mapping applies to each list element

ANY_KEY = "*"  # in a path: each entry of a map
_METADATA = ("name", "namespace", "uid", "resourceVersion", "creationTimestamp", "labels", "ownerReferences")
_REFERENCE = ("group", "kind", "namespace", "name")
_IMPACT_CLASS = f"metadata.annotations.{IMPACT_CLASS_ANNOTATION}"
# Filters and all matches but the path are dropped: they may hold header values.
_ROUTE_FIELDS = [
    *(_IMPACT_CLASS, "spec.hostnames", "spec.rules.matches.path.value"),
    *(f"spec.parentRefs.{field}" for field in (*_REFERENCE, "sectionName")),
    *(f"spec.rules.backendRefs.{field}" for field in (*_REFERENCE, "port", "weight")),
]
_TRAEFIK_FIELDS = [
    *(_IMPACT_CLASS, "spec.routes.match"),
    *(f"spec.routes.services.{field}" for field in ("kind", "namespace", "name", "port", "weight")),
]
GATEWAY_FIELDS = {
    **{f"{kind}.{group}": _TRAEFIK_FIELDS for group in TRAEFIK_GROUPS for kind in TRAEFIK_ROUTES},
    **{f"{kind}.{GATEWAY_GROUP}": _ROUTE_FIELDS for kind in GATEWAY_ROUTES},
    f"{OPENSHIFT_ROUTE}.route.openshift.io": [
        _IMPACT_CLASS,
        "spec.host",
        "spec.path",
        "spec.to",
        "spec.alternateBackends",
    ],
    f"{GATEWAY}.{GATEWAY_GROUP}": ["spec.gatewayClassName", "spec.listeners.name", "spec.listeners.hostname"],
    f"{GATEWAY_CLASS}.{GATEWAY_GROUP}": ["spec.controllerName"],
}
POD_GROUPS = ("PodGroup.scheduling.x-k8s.io", "PodGroup.scheduling.volcano.sh")
VPA_RESOURCE = "VerticalPodAutoscaler.autoscaling.k8s.io"
_VPA_POLICY_FIELDS = ("containerName", "mode", "minAllowed", "controlledResources")
_VPA_FIELDS = [
    *("spec.targetRef.kind", "spec.targetRef.name", "spec.updatePolicy.updateMode"),
    *(f"spec.resourcePolicy.containerPolicies.{field}" for field in _VPA_POLICY_FIELDS),
    *(f"status.recommendation.containerRecommendations.{field}" for field in ("containerName", "target")),
]
_CONDITIONS = [f"status.conditions.{field}" for field in ("type", "status", "reason", "message", "lastTransitionTime")]
_WORKLOAD_FIELDS = [
    *("spec.replicas", "spec.paused", "spec.template.metadata.labels", *_CONDITIONS),
    *(f"status.{field}" for field in ("replicas", "readyReplicas", "availableReplicas", "updatedReplicas")),
]
REPORT_FIELDS = {
    CLUSTER_OPERATOR_RESOURCE: _CONDITIONS,
    API_SERVICE_RESOURCE: ["spec.service", *_CONDITIONS],
    **dict.fromkeys(DEPLOYMENT_LIKE_RESOURCES, _WORKLOAD_FIELDS),
}
AMOUNT = re.compile(r"-1|\d{1,6}([kMGT]B)?|\d{1,6}(\.\d{1,3})?(k|[MGTP]|[KMGTP]i)|(\d{1,6}(ms|s|min|m|h))+|true|false")

_RELEASE_METADATA = dict.fromkeys(("name", "namespace", "uid", "resourceVersion", "creationTimestamp"))


class SavedResources(Struct, frozen=True):
    """The fields of custom resources that a snapshot keeps, by ``Kind.group``.

    ``paths`` are the dotted paths of the fields. If a kind is in ``names``, only the objects of those names are read.
    """

    paths: Mapping[str, Sequence[str]]
    names: Mapping[str, frozenset[str]]

    @classmethod
    def for_profiles(cls, profiles: Sequence[OperatorProfile]) -> SavedResources:
        paths = {resource: list(fields) for resource, fields in GATEWAY_FIELDS.items()}
        paths |= {resource: [f"spec.{field}" for field in fields] for resource, fields in ANNOUNCEMENT_FIELDS.items()}
        paths |= {resource: ["spec.minMember"] for resource in POD_GROUPS}
        paths[VPA_RESOURCE] = list(_VPA_FIELDS)
        paths |= {resource: list(fields) for resource, fields in REPORT_FIELDS.items()}
        for profile in profiles:
            for resource, fields in profile.resource_fields.items():
                paths.setdefault(resource, []).extend(fields)
        for resource, fields in (
            longhorn_disks.READ_FIELDS | ceph_pools.READ_FIELDS | wal_archives.READ_FIELDS
        ).items():
            paths.setdefault(resource, []).extend(fields)
        names = {longhorn_disks.SETTING: frozenset(longhorn_disks.DEFAULT_SETTINGS)}
        local_queue = f"{jobs.LOCAL_QUEUE}.{jobs.KUEUE_GROUP}"
        paths[local_queue], names[local_queue] = [], frozenset([DEFAULT_QUEUE])
        for override in _resource_overrides(profiles):
            names[override.resource] = names.get(override.resource, frozenset()) | {override.name}
        return cls(paths, {resource: named for resource, named in names.items() if "" not in named})

    def has_kind(self, obj: Object) -> bool:
        if resource_name(obj) in DEPLOYMENT_LIKE_RESOURCES and not is_live_object(obj):
            return False  # a manifest reports nothing
        return resource_name(obj) in self.paths

    def is_read(self, obj: Object) -> bool:
        """Return True if an answer may depend on *obj*."""
        names = self.names.get(resource_name(obj))
        return self.has_kind(obj) and (names is None or obj["metadata"]["name"] in names)

    def reduce(self, obj: Object) -> dict[str, Any]:
        """Return *obj* with only its identity and the fields that are read."""
        metadata = (f"metadata.{field}" for field in _METADATA)
        paths = ("apiVersion", "kind", *metadata, *self.paths[resource_name(obj)])
        if field_at(obj, "metadata", "annotations", REPLACES):
            paths += (f"metadata.annotations.{REPLACES}",)
        reduced: dict[str, Any] = select_fields(obj, _as_tree(paths))
        for route in list_at(reduced, "spec", "routes") if is_traefik_route(obj) else ():
            if isinstance(route, dict):  # Other matchers may hold the values of headers.
                route["match"] = str(TraefikRule.parse(route.get("match")))
        return reduced


@cache
def built_in_resources() -> SavedResources:
    """Return what a snapshot keeps for the built-in profiles."""
    return SavedResources.for_profiles(read_profiles(()))


def without_driver_config(obj: dict[str, Any]) -> dict[str, Any]:
    """Remove the opaque driver parameters from a DRA object. They do not affect scheduling, and may hold secrets."""
    for path in ("spec", "spec.devices", "spec.spec.devices", "status.allocation.devices"):
        if isinstance(struct := field_at(obj, *path.split(".")), dict):
            struct.pop("config", None)
    (obj.get("status") or {}).pop("devices", None)
    (obj["metadata"].get("annotations") or {}).pop(LAST_APPLIED, None)
    return obj


def reduce_release(release: Mapping[str, Any]) -> dict[str, Any]:
    """Return the live *release* with only its identity, its source paths and its values files.

    Of an Argo CD Application or a Flux Kustomization, these say where to make a fix. Repository URLs, inline values and
    variables may hold passwords.
    """
    reduced: dict[str, Any] = select_fields(release, {"apiVersion": None, "kind": None, "metadata": _RELEASE_METADATA})
    spec = mapping_at(release, "spec")
    if release["kind"] == KUSTOMIZATION:
        return reduced | {"spec": select_fields(spec, {"path": None})}
    return reduced | {"spec": {"sources": [_reduce_source(source) for source in application_sources(spec)]}}


def _reduce_source(source: Mapping[str, Any]) -> dict[str, Any]:
    reduced: dict[str, Any] = select_fields(source, {"path": None, "chart": None})
    if "helm" in source:
        names = map(str, list_at(source, "helm", "valueFiles"))
        reduced["helm"] = {"valueFiles": [name for name in names if "://" not in name]}
    return reduced


def select_fields(value: Any, fields: Mapping[str, Any] | None) -> Any:
    """Return the *fields* of *value*. None keeps a whole value, and a mapping also applies to each list element."""
    if isinstance(value, list):
        return [select_fields(element, fields) for element in value]
    if fields is None:
        return value
    if not isinstance(value, dict):
        return None
    if ANY_KEY in fields:
        return {key: select_fields(inner, fields[ANY_KEY]) for key, inner in value.items()}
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


# ---- anonymised snapshots


class ProfileWords(Struct, frozen=True):
    """The words by which profiles recognise pods, PDBs, volumes and settings. Anonymising keeps them.

    Attributes
    ----------
    labels
        The patterns for the values of each label key.
    images, pdb_names, drivers, values
        Patterns for image names, PDB names, CSI drivers and the values of settings.
    group_names
        Patterns for the values of group labels. A custom resource applies to the group of the same name.
    attributes, named_attributes
        The volume attributes that hold a setting, and those that hold the name of another object.
    handle_drivers
        Patterns for the CSI drivers whose volume handles are the names of other objects.
    variables
        The dotted paths that are read from each environment variable. Without paths, it is read as a whole.
    """

    resources: SavedResources
    labels: Mapping[str, Sequence[str]]
    images: Sequence[str]
    kinds: frozenset[str]
    pdb_names: Sequence[str]
    group_names: Sequence[str]
    drivers: Sequence[str]
    attributes: frozenset[str]
    named_attributes: frozenset[str]
    handle_drivers: Sequence[str]
    values: Sequence[str]
    variables: Mapping[str, Sequence[str]]

    @classmethod
    def for_profiles(cls, profiles: Sequence[OperatorProfile]) -> ProfileWords:
        components, resources = list(_components(profiles)), SavedResources.for_profiles(profiles)
        matches = [match for profile in profiles for match in profile.operator]
        matches += [component.match for component in components]
        labels = _label_patterns(matches, components)
        volumes = [component.volumes for component in components if component.volumes]
        by_handle = (entry for entry in volumes if entry.layout != STRIPES and not entry.name_attribute)
        overrides = (override for component in components for override in component.overrides)
        variables = dict[str, list[str]]()
        for override in env_overrides(profiles):
            variables.setdefault(override.env, []).extend(filter(None, [override.field]))
        words = (word for entry in overrides for word in (*entry.values, entry.condition))
        resource_kinds = (resource.partition(".")[0] for resource in resources.paths)
        attributes = (key for entry in volumes for key in (entry.copies_attribute, *entry.local_attributes))
        named_attributes = (key for entry in volumes for key in (entry.namespace_attribute, entry.name_attribute))
        return cls(
            resources=resources,
            labels=labels,
            images=_longest_first(image for match in matches for image in match.images),
            kinds=frozenset((*resource_kinds, *(kind for match in matches for kind in match.owners))),
            pdb_names=[name for component in components if component.pdbs for name in component.pdbs.names],
            group_names=_longest_first(name for entry in components for name in labels.get(entry.group_label, ())),
            drivers=_longest_first(driver for entry in volumes for driver in entry.drivers),
            attributes=frozenset(attributes).union(VOLUME_SETTINGS),
            named_attributes=frozenset(named_attributes).union([NODE_SELECTOR, DISK_SELECTOR, ceph_pools.DATA_POOL]),
            handle_drivers=[driver for entry in by_handle for driver in entry.drivers],
            values=_longest_first([*filter(None, words), *wal_archives.FAILING, *longhorn_disks.KEYWORDS]),
            variables=variables,
        )

    def is_public_setting(self, value: Any) -> bool:
        """Return True for a number, boolean or duration, and for a value that a profile lists."""
        if isinstance(value, str):
            return value in self.values or AMOUNT.fullmatch(value) is not None
        return isinstance(value, int | float)

    def reduce_variable(self, name: str, text: str) -> str:
        """Return what the profiles read of an environment variable, or "" if that is nothing."""
        paths = self.variables.get(name)
        if paths is None or not text:
            return ""
        if not paths:
            return text if self.is_public_setting(text) else "set"
        try:
            document = json.loads(text)
        except ValueError:
            return ""
        public = [path for path in paths if self.is_public_setting(value_at(document, path))]
        return json.dumps(select_fields(document, _as_tree(public))) if public else ""


def _label_patterns(matches: Iterable[PodMatch], components: Iterable[Component]) -> dict[str, list[str]]:
    """Return the patterns for the values of each label key that *matches* and *components* read."""
    pairs = {pair for match in matches for pair in (*match.labels.items(), *match.without_labels.items())}
    for component in components:
        keys = [component.group_label, component.failure_domain_label]
        keys += [key for entry in component.overrides if entry.set.endswith("Label") for key in entry.values.values()]
        pairs |= {(key, "*") for key in keys if key}
        if role := component.role:
            pairs |= {(key, value) for key in role.labels for value in (*role.leader, role.standby)}
    return {key: _longest_first(value for other, value in pairs if other == key) for key, _ in pairs}


def _longest_first(patterns: Iterable[str]) -> list[str]:
    """Sort *patterns* so that the most specific comes first."""
    return sorted(set(patterns), key=lambda pattern: ("*" in pattern, -len(pattern), pattern))
