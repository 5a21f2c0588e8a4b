"""Decide whether a change could affect RBAC permissions or escalation paths.

This cheap test is separate from ``permission``, which is slow to import.
"""

from typing import Any

from gxsim.commands.changes.review.base.edits import ObjectEdits
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.objects import pod_spec_path
from gxsim.model.k8s.rbac import ACCOUNT, RBAC_KINDS
from gxsim.util.nested_fields import field_at, list_at

# Kinds without a pod spec on which an escalation step can depend.
PATH_KINDS = (*RBAC_KINDS, ACCOUNT, "Namespace", "Secret", "Node", "PersistentVolume", "PersistentVolumeClaim")
POD_FIELDS = (
    *("serviceAccountName", "serviceAccount", "automountServiceAccountToken", "securityContext", "hostPID"),
    *("hostUsers", "volumes", "nodeName", "nodeSelector", "affinity", "tolerations", "runtimeClassName"),
)
STATEFUL_SET_FIELDS = ("volumeClaimTemplates", "replicas", "ordinals")  # the last two determine the pod names
CONTAINER_FIELDS = ("securityContext", "volumeMounts", "envFrom", "restartPolicy")


def can_affect_access(edits: ObjectEdits) -> bool:
    """Return True if *edits* touch RBAC, ServiceAccounts, Secrets, security contexts, volumes or node selection."""
    return any(
        kind in PATH_KINDS or (pod_spec_path(kind) and _access_fields(kind, old) != _access_fields(kind, new))
        for (kind, _, _), (old, new) in edits.items()
    )


def _access_fields(kind: str, document: Document | None) -> list[Any]:
    """List the values of the fields in *document* that an escalation path can depend on."""
    if document is None:
        return []
    spec = field_at(document.value, *pod_spec_path(kind))
    fields = [field_at(spec, name) for name in POD_FIELDS]
    for group in ("containers", "initContainers", "ephemeralContainers"):
        for container in list_at(spec, group):
            secrets = (field_at(variable, "valueFrom", "secretKeyRef") for variable in list_at(container, "env"))
            fields += [group, *(field_at(container, name) for name in CONTAINER_FIELDS), *filter(None, secrets)]
    stateful_set_fields = STATEFUL_SET_FIELDS if kind == "StatefulSet" else ()
    return [*fields, *(field_at(document.value, "spec", name) for name in stateful_set_fields)]
