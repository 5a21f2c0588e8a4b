"""Add the HPA that KEDA creates for the manifest of a ScaledObject or HTTPScaledObject, or another autoscaler.

Source: newHPAForScaledObject in github.com/kedacore/keda, controllers/keda/hpa.go.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE
from gxsim.kube.apiserver.kinds import KINDS
from gxsim.loader.files.declared_pods import has_autoscaler_fields
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.objects.hpa import KIND as AUTOSCALER
from gxsim.loader.objects.hpa import Pause, is_keda_scaler
from gxsim.loader.scenario.strategic_patch import FieldSources, PatchedDocument
from gxsim.model.k8s.hpa import HTTP_SCALED_OBJECT, KEDA_BOUNDS, SCALED_OBJECT
from gxsim.util.nested_fields import field_at, mapping_at

GROUPS = {SCALED_OBJECT: "keda.sh", HTTP_SCALED_OBJECT: "http.keda.sh"}
DEFAULT_MAX_REPLICAS = 100
HPA_BOUNDS = {"minReplicas": ("minReplicas",), "maxReplicas": ("maxReplicas",)}
# Scales the workload to this count and keeps it there (OpenShift documentation, "Pause a custom metrics autoscaler").
PAUSED_REPLICAS = "autoscaling.keda.sh/paused-replicas"
MAX_PAUSED_DIGITS = 4
PAUSED = ("autoscaling.keda.sh/paused", PAUSED_REPLICAS)  # KEDA then deletes the HPA
# gxsim has no values for external metrics, so this one stands for all triggers.
TRIGGERS = {"metric": {"name": "triggers"}, "target": {"type": "AverageValue", "averageValue": "1"}}


def with_keda_hpas(documents: Sequence[Document]) -> list[Document]:
    """Return *documents* with an HPA for each KEDA manifest whose workload has none."""
    manifests = {document.identity: document for document in documents if _is_active_manifest(document)}
    if not manifests:
        return list(documents)
    scaled = {_target(document) for document in documents if document.kind == AUTOSCALER}
    generated = [
        _build_hpa(manifest, f"keda-hpa-{object_name(manifest.value)}", KEDA_BOUNDS[manifest.kind])
        for manifest in manifests.values()
        if _target(manifest) not in scaled
    ]
    return [*documents, *generated]


def with_custom_hpas(documents: Sequence[Document]) -> list[Document]:
    """Return *documents* with an HPA for each other manifest that has the target and bounds of one."""
    manifests = {_target(document): document for document in documents if _is_custom_autoscaler(document)}
    if not manifests:
        return list(documents)
    scaled = {_target(document) for document in documents if document.kind == AUTOSCALER}
    generated = []
    for target, manifest in manifests.items():
        if target not in scaled:
            generated.append(_build_hpa(manifest, f"custom-hpa-{object_name(manifest.value)}", HPA_BOUNDS))
    return [*documents, *generated]


def find_bounds(document: Document) -> Mapping[str, tuple[str, ...]]:
    """Return the paths of the replica bounds in the spec of an autoscaler's manifest, or {} for any other object."""
    if is_keda_scaler(document) and not document.is_live:
        return KEDA_BOUNDS[document.kind]
    return HPA_BOUNDS if _is_custom_autoscaler(document) else {}


def _is_custom_autoscaler(document: Document) -> bool:
    if document.is_live or document.kind in KINDS or not (document.identity and document.identity[3]):
        return False
    return has_autoscaler_fields(document.value)


def find_pauses(documents: Sequence[Document]) -> dict[tuple[str, str, str], Pause]:
    """Return the pause of each workload whose ScaledObject has ``paused-replicas``. Raises ScenarioError."""
    path = ("metadata", "annotations", PAUSED_REPLICAS)
    scalers = sorted((item for item in documents if item.kind == SCALED_OBJECT), key=lambda item: not item.is_live)
    pauses = {}
    for target, scaler in {_target(item): item for item in scalers}.items():  # the last manifest wins
        count = field_at(scaler.value, *path)
        if str(count).isdecimal() and len(str(count)) <= MAX_PAUSED_DIGITS:
            pauses[target] = Pause(object_name(scaler.value), int(count))
        elif count not in (None, "", "false") and not scaler.is_live:
            raise scaler.error(path, f"expected a number of replicas below {10**MAX_PAUSED_DIGITS:,}, got {count!r}")
    return pauses


def with_raised_hpa_bounds(documents: Sequence[Document], before: Sequence[Document]) -> list[Document]:
    """Return *documents* with the raised bounds of each KEDA object that was edited since *before* in its HPA."""
    unedited = {document for document in before if is_keda_scaler(document)}
    edited = (document for document in documents if is_keda_scaler(document) and document not in unedited)
    scaled_objects = {_target(document): document for document in edited}
    reconciled = []
    for document in documents:
        owner = scaled_objects.get(_target(document)) if document.kind == AUTOSCALER else None
        raised = _find_raised_bounds(document, owner) if owner else {}
        if raised:
            document = document.with_value({**document.value, "spec": {**document.value["spec"], **raised}})
        reconciled.append(document)
    return reconciled


def _find_raised_bounds(hpa: Document, scaled_object: Document) -> dict[str, int]:
    raised = {}
    for hpa_field, path in KEDA_BOUNDS[scaled_object.kind].items():
        current = mapping_at(hpa.value, "spec").get(hpa_field, 1)
        wanted = field_at(scaled_object.value, "spec", *path)
        if isinstance(current, int) and isinstance(wanted, int) and wanted > current:
            raised[hpa_field] = wanted
    return raised


def _is_active_manifest(document: Document) -> bool:
    identity = document.identity if is_keda_scaler(document) and not document.is_live else None
    if identity is None or identity[0] != GROUPS[document.kind] or not identity[3] or not _target(document)[2]:
        return False
    return all(value_at(document.value, ("metadata", "annotations", name)) in ("", "false") for name in PAUSED)


def _target(document: Document) -> tuple[str, str, str]:
    """Return the kind, namespace and name of the workload that an HPA or a KEDA object scales."""
    kind, name = (value_at(document.value, ("spec", "scaleTargetRef", field)) for field in ("kind", "name"))
    name = name or value_at(document.value, ("spec", "scaleTargetRef", "deployment"))  # of older HTTPScaledObjects
    return kind or "Deployment", (document.identity and document.identity[2]) or DEFAULT_NAMESPACE, name


def _build_hpa(manifest: Document, hpa_name: str, bounds: Mapping[str, tuple[str, ...]]) -> Document:
    """Build an HPA with the *bounds* at these paths. It keeps one replica; KEDA itself scales between zero and one."""
    name, spec, (kind, _, target) = object_name(manifest.value), manifest.value["spec"], _target(manifest)
    api_version = manifest.value["apiVersion"]
    owner = {"apiVersion": api_version, "kind": manifest.kind, "name": name, "uid": name, "controller": True}
    value: dict[str, Any] = {
        "apiVersion": "autoscaling/v2",
        "kind": AUTOSCALER,
        "metadata": {
            "name": hpa_name,
            "namespace": object_namespace(manifest.value),
            "ownerReferences": [owner],
        },
        "spec": {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": kind, "name": target},
            "minReplicas": field_at(spec, *bounds["minReplicas"]) or 1,
            "maxReplicas": field_at(spec, *bounds["maxReplicas"]) or DEFAULT_MAX_REPLICAS,
            "metrics": [{"type": "External", "external": TRIGGERS}],
        },
    }
    places: FieldSources = {
        (): (manifest, ()),
        ("spec", "minReplicas"): (manifest, ("spec", *bounds["minReplicas"])),
        ("spec", "maxReplicas"): (manifest, ("spec", *bounds["maxReplicas"])),
    }
    return PatchedDocument(value, manifest, places)
