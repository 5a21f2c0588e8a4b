"""Validate PVCs, PVs and StorageClasses."""

from gxsim.kube.apiserver.field_errors import (
    FieldErrors,
    Object,
    forbidden,
    invalid,
    not_supported,
    one_of,
    required,
    required_fields,
    required_one_of,
    required_well_formed,
    well_formed,
)
from gxsim.kube.apiserver.pod_requests import declared_resources, read_resources
from gxsim.kube.apiserver.syntax import dns_subdomain, path_without_backsteps, qualified_name
from gxsim.kube.apiserver.validation.metadata import selector_violations
from gxsim.kube.apiserver.validation.scheduling import node_selector_violations

_ACCESS_MODES = ("ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod")
_VOLUME_MODES = ("Block", "Filesystem")
_BINDING_MODES = ("Immediate", "WaitForFirstConsumer")
_SINGLE_POD = "ReadWriteOncePod"
_HOST_PATH_TYPES = (
    "",
    "BlockDevice",
    "CharDevice",
    "Directory",
    "DirectoryOrCreate",
    "File",
    "FileOrCreate",
    "Socket",
)
# Fields of a PV's spec that are not a volume source.
_NOT_A_SOURCE = frozenset(
    {
        "accessModes",
        "capacity",
        "claimRef",
        "mountOptions",
        "nodeAffinity",
        "persistentVolumeReclaimPolicy",
        "storageClassName",
        "volumeAttributesClassName",
        "volumeMode",
    }
)


def claim_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a PVC."""
    yield from claim_spec_violations("spec", obj.get("spec") or {})


def claim_spec_violations(path: str, spec: Object) -> FieldErrors:
    """Yield the validation errors of the spec of a PVC or PVC template."""
    if not spec.get("accessModes"):
        yield required(f"{path}.accessModes", "at least 1 access mode is required")
    yield from selector_violations(f"{path}.selector", spec.get("selector"))
    yield from _access_mode_violations(path, spec)
    storage = declared_resources(spec, "requests").get("storage")
    if storage is None:
        yield required(f"{path}.resources[storage]")
    elif storage.value <= 0:
        yield invalid(f"{path}.resources[storage]", str(storage), "must be greater than zero")
    yield from well_formed(f"{path}.storageClassName", spec.get("storageClassName"), dns_subdomain)
    yield from one_of(f"{path}.volumeMode", spec.get("volumeMode"), _VOLUME_MODES)


def volume_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a PV."""
    spec = obj.get("spec") or {}
    if not spec.get("accessModes"):
        yield required("spec.accessModes")
    yield from _access_mode_violations("spec", spec)
    capacity = read_resources(spec.get("capacity"))
    if not capacity:
        yield required("spec.capacity")
    elif capacity.keys() != {"storage"}:
        yield not_supported("spec.capacity", sorted(capacity), ("storage",))
    for name, quantity in capacity.items():
        if quantity.value <= 0:
            yield invalid(f"spec.capacity[{name}]", str(quantity), "must be greater than zero")
    reclaim_policy = spec.get("persistentVolumeReclaimPolicy")
    yield from one_of("spec.persistentVolumeReclaimPolicy", reclaim_policy, ("Delete", "Recycle", "Retain"))
    sources = [field for field, value in spec.items() if field not in _NOT_A_SOURCE and value is not None]
    if not sources:
        yield required("spec", "must specify a volume type")
    for extra in sources[1:]:
        yield forbidden(f"spec.{extra}", "may not specify more than 1 volume type")
    yield from _source_violations(spec)
    yield from well_formed("spec.storageClassName", spec.get("storageClassName"), dns_subdomain)
    yield from one_of("spec.volumeMode", spec.get("volumeMode"), _VOLUME_MODES)
    node_selector = (spec.get("nodeAffinity") or {}).get("required")
    if node_selector is not None:
        yield from node_selector_violations("spec.nodeAffinity.required", node_selector)


def host_path_violations(path: str, source: Object) -> FieldErrors:
    """Yield the validation errors of a hostPath source."""
    yield from required_well_formed(f"{path}.path", source.get("path"), path_without_backsteps)
    yield from one_of(f"{path}.type", source.get("type"), _HOST_PATH_TYPES)


def storage_class_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a StorageClass."""
    yield from required_well_formed("provisioner", obj.get("provisioner"), lambda name: qualified_name(name.lower()))
    if "" in (obj.get("parameters") or {}):
        yield invalid("parameters", "", "field can not be empty.")
    yield from one_of("reclaimPolicy", obj.get("reclaimPolicy"), ("Delete", "Retain"))
    yield from required_one_of("volumeBindingMode", obj.get("volumeBindingMode"), _BINDING_MODES)


def _access_mode_violations(path: str, spec: Object) -> FieldErrors:
    modes = spec.get("accessModes") or []
    for mode in modes:
        if mode not in _ACCESS_MODES:
            yield not_supported(f"{path}.accessModes", mode, _ACCESS_MODES)
    if _SINGLE_POD in modes and len(modes) > 1:
        yield forbidden(f"{path}.accessModes", "may not use ReadWriteOncePod with other access modes")


def _source_violations(spec: Object) -> FieldErrors:
    """Yield the errors of a PV's ``hostPath`` or ``local`` source."""
    host_path, local = spec.get("hostPath"), spec.get("local")
    if host_path is not None:
        yield from host_path_violations("spec.hostPath", host_path)
    if local is not None:
        yield from required_fields("spec.local", local, "path")
        if not (spec.get("nodeAffinity") or {}).get("required"):
            yield required("spec.nodeAffinity", "Local volume requires node affinity")
