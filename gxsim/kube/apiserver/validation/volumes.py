"""Validate the volumes of a pod."""

from collections.abc import Callable

from gxsim.kube.apiserver.field_errors import (
    FieldErrors,
    Object,
    duplicate,
    forbidden,
    invalid,
    required,
    required_fields,
    required_well_formed,
)
from gxsim.kube.apiserver.syntax import dns_label, relative_path
from gxsim.kube.apiserver.validation.containers import field_path_violations
from gxsim.kube.apiserver.validation.storage import claim_spec_violations, host_path_violations
from gxsim.util.units import parse_quantity

# In the API server's validation order. Every type after the first is reported as an error.
_TYPES = (
    "emptyDir",
    "hostPath",
    "gitRepo",
    "gcePersistentDisk",
    "awsElasticBlockStore",
    "secret",
    "nfs",
    "iscsi",
    "glusterfs",
    "persistentVolumeClaim",
    "rbd",
    "cinder",
    "cephfs",
    "flexVolume",
    "configMap",
    "downwardAPI",
    "fc",
    "flocker",
    "azureFile",
    "azureDisk",
    "storageos",
    "projected",
    "quobyte",
    "vsphereVolume",
    "photonPersistentDisk",
    "portworxVolume",
    "scaleIO",
    "csi",
    "ephemeral",
    "image",
)
_REQUIRED_FIELDS = {
    "configMap": ("name",),
    "csi": ("driver",),
    "nfs": ("server", "path"),
    "persistentVolumeClaim": ("claimName",),
    "secret": ("secretName",),
}


def volumes_violations(path: str, spec: Object) -> FieldErrors:
    """Yield the validation errors of a pod spec's volumes."""
    names: set[str] = set()
    for index, volume in enumerate(spec.get("volumes") or ()):
        field_path, name = f"{path}.volumes[{index}]", volume.get("name") or ""
        types = [kind for kind in _TYPES if volume.get(kind) is not None]
        for kind in types[1:]:
            yield forbidden(f"{field_path}.{kind}", "may not specify more than 1 volume type")
        if types:
            yield from _source_violations(f"{field_path}.{types[0]}", types[0], volume[types[0]])
        else:
            yield required(field_path, "must specify a volume type")
        yield from required_well_formed(f"{field_path}.name", name, dns_label)
        if name and name in names:
            yield duplicate(f"{field_path}.name", name)
        names.add(name)


def _source_violations(path: str, kind: str, source: Object) -> FieldErrors:
    yield from required_fields(path, source, *_REQUIRED_FIELDS.get(kind, ()))
    if kind in _SOURCES:
        yield from _SOURCES[kind](path, source)


def _nfs_violations(path: str, source: Object) -> FieldErrors:
    if source.get("path") and not source["path"].startswith("/"):
        yield invalid(f"{path}.path", source["path"], "must be an absolute path")


def _empty_dir_violations(path: str, source: Object) -> FieldErrors:
    if source.get("sizeLimit") is not None and parse_quantity(source["sizeLimit"]) < 0:
        yield forbidden(f"{path}.sizeLimit", "SizeLimit field must be a valid resource quantity")


def _key_volume_violations(path: str, source: Object) -> FieldErrors:
    """Yield the errors in the mode and the key-to-path ``items`` of a Secret or ConfigMap volume."""
    yield from _mode_violations(path, source)
    for index, entry in enumerate(source.get("items") or ()):
        yield from required_fields(f"{path}.items[{index}]", entry, "key")
        yield from required_well_formed(f"{path}.items[{index}].path", entry.get("path"), relative_path)


def _mode_violations(path: str, source: Object) -> FieldErrors:
    mode = source.get("defaultMode")
    if mode is not None and not 0 <= mode <= 0o777:
        yield invalid(f"{path}.defaultMode", mode, "must be a number between 0 and 0777 (octal), both inclusive")


def _downward_api_violations(path: str, source: Object) -> FieldErrors:
    yield from _mode_violations(path, source)
    for index, entry in enumerate(source.get("items") or ()):
        field_path, field = f"{path}.items[{index}]", entry.get("fieldRef")
        yield from required_fields(field_path, entry, "path")
        if field is None and entry.get("resourceFieldRef") is None:
            yield required(f"{field_path}.fieldRef", "one of fieldRef and resourceFieldRef is required")
        elif field is not None and field.get("fieldPath") not in ("metadata.annotations", "metadata.labels"):
            yield from field_path_violations(f"{field_path}.fieldRef", field.get("fieldPath") or "")


def _projected_violations(path: str, source: Object) -> FieldErrors:
    yield from _mode_violations(path, source)
    for index, part in enumerate(source.get("sources") or ()):
        field_path = f"{path}.sources[{index}]"
        types = [kind for kind, value in part.items() if value is not None]
        for kind in types[1:]:
            yield forbidden(f"{field_path}.{kind}", "may not specify more than 1 volume type per source")
        if not types:
            yield required(field_path, "must specify exactly one of the volume sources")
        for kind in types[:1]:
            if kind in ("secret", "configMap"):
                yield from required_fields(f"{field_path}.{kind}", part[kind], "name")
                yield from _key_volume_violations(f"{field_path}.{kind}", part[kind])


def _ephemeral_violations(path: str, source: Object) -> FieldErrors:
    template = source.get("volumeClaimTemplate")
    if template is None:
        yield required(f"{path}.volumeClaimTemplate")
    else:
        yield from claim_spec_violations(f"{path}.volumeClaimTemplate.spec", template.get("spec") or {})


_SOURCES: dict[str, Callable[[str, Object], FieldErrors]] = {
    "configMap": _key_volume_violations,
    "downwardAPI": _downward_api_violations,
    "emptyDir": _empty_dir_violations,
    "ephemeral": _ephemeral_violations,
    "hostPath": host_path_violations,
    "nfs": _nfs_violations,
    "projected": _projected_violations,
    "secret": _key_volume_violations,
}
