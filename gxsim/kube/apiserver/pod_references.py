"""The ServiceAccount, ConfigMaps and Secrets that a pod references, and which of them are missing."""

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.pod import PodTemplate

Object = Mapping[str, Any]
FieldPath = tuple[str | int, ...]
ACCOUNT = "ServiceAccount"
NO_ACCOUNT = "error looking up service account"
IN_EACH_NAMESPACE = {ACCOUNT: "default", "ConfigMap": "kube-root-ca.crt"}
MANAGED_BY = "gxsim/managed-by"  # annotation of a Secret that a controller fills, so that its keys are unknown
_REFERENCES = {
    **dict.fromkeys(("configMap", "configMapRef", "configMapKeyRef"), "ConfigMap"),
    **dict.fromkeys(("secret", "secretRef", "secretKeyRef"), "Secret"),
}


class RequiredObject(NamedTuple):
    """A ServiceAccount, ConfigMap or Secret that a pod requires, or one ``key`` in it."""

    kind: str
    namespace: str
    name: str
    key: str = ""

    @property
    def subject(self) -> str:
        name = f"{self.kind} {self.namespace}/{self.name}"
        return f"key {self.key} of {name}" if self.key else name

    @property
    def message(self) -> str:
        """The error from admission (plugin/pkg/admission/serviceaccount) or the kubelet (kubelet_pods.go)."""
        if self.key:
            return f"couldn't find key {self.key} in {self.kind} {self.namespace}/{self.name}"
        not_found = f'{self.kind.lower()} "{self.name}" not found'
        if self.kind == ACCOUNT:
            return f"{NO_ACCOUNT} {self.namespace}/{self.name}: {not_found}"
        return not_found


def has_missing_reference(cluster: Cluster, template: PodTemplate) -> bool:
    """Return True if *template* requires an object that is known not to exist in *cluster*."""
    return any(is_missing(cluster, required) for required in find_absent_references(cluster, template))


def missing_service_account_error(cluster: Cluster, template: PodTemplate) -> str:
    """Return the admission error if the template's ServiceAccount is known not to exist, else an empty string."""
    is_listed = (ACCOUNT, template.namespace) in cluster.whole_lists
    first = next(find_absent_references(cluster, template), None) if is_listed else None
    return first.message if first and first.kind == ACCOUNT else ""


def is_missing(cluster: Cluster, required: RequiredObject) -> bool:
    """Return True if *required*, which is absent from the input, is known not to exist in the cluster.

    That is so if the input lists all objects of its kind or, for a key, if the exported object includes its data.
    """
    if not required.key:
        return (required.kind, required.namespace) in cluster.whole_lists
    obj = cluster.configurations[required[:3]]
    is_whole = required.kind == "ConfigMap" and (required.kind, required.namespace) in cluster.whole_lists
    return is_whole or bool(obj["metadata"].get("resourceVersion") and obj.get("data"))


def missing_configuration(cluster: Cluster, template: PodTemplate) -> RequiredObject | None:
    """Return the first required ConfigMap, Secret or key that is known not to exist, or None."""
    absent = find_absent_references(cluster, template) if cluster.configurations else ()
    return next((required for required in absent if required.kind != ACCOUNT and is_missing(cluster, required)), None)


def list_required_objects(template: PodTemplate) -> list[RequiredObject]:
    """List the ServiceAccount, ConfigMaps and Secrets that *template* requires, except those of every namespace."""
    return [required for required, _ in _find_requirements(template)]


def _find_requirements(template: PodTemplate) -> Iterator[tuple[RequiredObject, Object]]:
    """Yield each required object with the field that references it, starting with the ServiceAccount."""
    spec, namespace = template.manifest.get("spec") or {}, template.namespace
    account = spec.get("serviceAccountName") or spec.get("serviceAccount") or IN_EACH_NAMESPACE[ACCOUNT]
    if account != IN_EACH_NAMESPACE[ACCOUNT]:
        yield RequiredObject(ACCOUNT, namespace, account), {}
    for kind, reference, _ in find_references(spec):
        name = referenced_name(reference)
        if name and not reference.get("optional") and name != IN_EACH_NAMESPACE.get(kind):
            yield RequiredObject(kind, namespace, name), reference


def find_absent_references(cluster: Cluster, template: PodTemplate) -> Iterator[RequiredObject]:
    """Yield the objects and keys that *template* requires and the input lacks, starting with the ServiceAccount."""
    for required, reference in _find_requirements(template):
        kind, namespace, name, _ = required
        if kind == ACCOUNT:
            if (namespace, name) not in cluster.accounts:
                yield required
            continue
        obj = cluster.configurations.get((kind, namespace, name))
        if obj is None:
            yield required
            continue
        if isinstance(annotations := obj["metadata"].get("annotations"), dict) and MANAGED_BY in annotations:
            continue
        parts = [part for part in map(obj.get, ("data", "binaryData", "stringData")) if isinstance(part, dict)]
        absent_keys = [key for key in _keys_in(reference) if not any(key in part for part in parts)]
        yield from (RequiredObject(kind, namespace, name, key) for key in absent_keys)


def referenced_name(reference: Object) -> str:
    return str(reference.get("name") or reference.get("secretName") or "")


def _keys_in(reference: Object) -> list[str]:
    """Return the ConfigMap or Secret keys that *reference* names in its ``key`` or ``items``."""
    return [entry["key"] for entry in (reference, *(reference.get("items") or ())) if entry.get("key")]


def find_references(spec: Object) -> Iterator[tuple[str, Object, FieldPath]]:
    """Yield (kind, reference, field path) for each ConfigMap and Secret in the pod's env and mounted volumes."""
    containers = [*_entries(spec, (), "initContainers"), *_entries(spec, (), "containers")]
    mounted = {mount.get("name") for container, _ in containers for mount in container.get("volumeMounts") or ()}
    volumes = [(volume, path) for volume, path in _entries(spec, (), "volumes") if volume.get("name") in mounted]
    sources = [*volumes]
    for volume, path in volumes:
        sources += _entries(volume.get("projected") or {}, (*path, "projected"), "sources")
    for container, path in containers:
        sources += _entries(container, path, "envFrom")
        for variable, variable_path in _entries(container, path, "env"):
            if variable.get("valueFrom"):
                sources.append((variable["valueFrom"], (*variable_path, "valueFrom")))
    for source, path in sources:
        yield from ((kind, source[field], (*path, field)) for field, kind in _REFERENCES.items() if source.get(field))


def _entries(parent: Object, path: FieldPath, field: str) -> list[tuple[Object, FieldPath]]:
    """Return (entry, field path) for each entry in the list *field* of *parent*, which is at *path*."""
    return [(entry, (*path, field, index)) for index, entry in enumerate(parent.get(field) or ())]
