"""Move the data of a single pod to PVCs of another StorageClass. The old PVCs stay."""

from collections.abc import Sequence

from gxsim.analysis.fixes.migration.files import (
    Migration,
    Object,
    StageDraft,
    build_deletions_file,
    build_header,
    build_objects_file,
    build_patch_file,
    build_preview_file,
)
from gxsim.loader.apply.immutable_fields import PVC_KIND
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Claim, Workload
from gxsim.model.k8s.replacement import REPLACES
from gxsim.util.nested_fields import list_at, text_at
from gxsim.util.units import format_quantity, listed

IMMUTABLE_TEMPLATES = "gxsim cannot write a StatefulSet with other volumeClaimTemplates"


def plan_volume_migration(workload: Workload, pvcs: Sequence[Claim], storage_class: str) -> Migration:
    """Return the migration of *workload* from its *pvcs* to new ones of the *storage_class*."""
    if workload.claim_templates:
        return _plan_new_stateful_set(workload, pvcs, storage_class)
    names = {pvc.name: f"{pvc.name}-{storage_class}" for pvc in pvcs}
    new_pvcs = [
        build_header(ObjectRef(PVC_KIND, pvc.namespace, names[pvc.name])) | {"spec": _describe(pvc, storage_class)}
        for pvc in pvcs
    ]
    patch = build_header(ObjectRef(*workload.full_key))
    patch["spec"] = {"template": {"spec": {"volumes": _rename_claims(workload, names)}}}
    old, new = listed(list(names), len(names)), listed(list(names.values()), len(names))
    install = f"Create {new}. Stop the pod of {workload.key} until the switch, and copy the files of {old} there."
    switch = f"Let {workload.key} mount {new}, and start its pod again. Keep {old} until you have checked the copy."
    drafts = [
        StageDraft("install", install, build_objects_file("pvcs.yaml", new_pvcs)),
        StageDraft("switch", switch, [build_patch_file(patch)]),
    ]
    return Migration(drafts)


def _plan_new_stateful_set(workload: Workload, pvcs: Sequence[Claim], storage_class: str) -> Migration:
    """Return a migration that is only simulated. Its file would have the whole pod, with any password in it."""
    old, template = ObjectRef(*workload.full_key), workload.template
    name, pod = f"{old.name}-{storage_class}", f"{old.name}-{workload.first_ordinal}"
    by_name = {pvc.name: pvc for pvc in pvcs}
    claims = []
    for claim in workload.claim_templates:
        if pvc := by_name.get(workload.pvc_name(claim, pod)):
            claims.append({"metadata": {"name": claim.name}, "spec": _describe(pvc, storage_class)})
    # Its other claims stay as they are.
    kept = [claim for claim in workload.claim_templates if workload.pvc_name(claim, pod) not in by_name]
    volumes = list_at(template.manifest, "spec", "volumes")
    volumes = [volume for volume in volumes if all(volume["name"] != claim.name for claim in workload.claim_templates)]
    volumes += (
        {"name": item.name, "persistentVolumeClaim": {"claimName": workload.pvc_name(item, pod)}} for item in kept
    )
    labels = dict(template.labels)
    preview = build_header(ObjectRef(old.kind, old.namespace, name))
    preview["metadata"]["annotations"] = {REPLACES: old.name}
    preview["spec"] = {
        "serviceName": old.name,
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": {**template.manifest["spec"], "volumes": volumes}},
        "volumeClaimTemplates": claims,
    }
    drafts = [StageDraft("install", "", [build_deletions_file([old]), *build_preview_file([preview])])]
    return Migration(drafts, (f"{old.namespace}/{name}",), unwritten=IMMUTABLE_TEMPLATES)


def _rename_claims(workload: Workload, names: dict[str, str]) -> list[Object]:
    volumes = []
    for volume in workload.template.volumes:
        if new_name := names.get(text_at(volume, "persistentVolumeClaim", "claimName")):
            volumes.append({"name": volume["name"], "persistentVolumeClaim": {"claimName": new_name}})
    return volumes


def _describe(pvc: Claim, storage_class: str) -> Object:
    resources = {"requests": {"storage": format_quantity(pvc.size_bytes, "binary")}}
    return {"accessModes": list(pvc.access_modes), "storageClassName": storage_class, "resources": resources}
