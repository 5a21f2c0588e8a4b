"""Report references to classes and HPA targets that the input lacks, for ``check`` and ``diff``."""

from collections.abc import Collection, Iterator
from typing import NamedTuple

from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import WARNING, FieldPath, Finding, Key, qualified_name
from gxsim.kube.apiserver.admission_context import SYSTEM_PRIORITIES
from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.loader.apply.immutable_fields import PVC_KIND
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import nearest_name
from gxsim.loader.objects.hpa import KIND as AUTOSCALER
from gxsim.loader.objects.objects import pod_spec_path
from gxsim.loader.objects.precedence import identity_of
from gxsim.loader.render.unrendered import may_create_in
from gxsim.model.k8s.names import split_key
from gxsim.util.nested_fields import field_at, list_at

PRIORITY = "PriorityClass"
# The rule ID and the effect of a missing class. Sources: kubernetes
# plugin/pkg/admission/{priority,runtimeclass}/admission.go, provisionClaim in
# pkg/controller/volume/persistentvolume/pv_controller.go.
WITHOUT_CLASS = {
    PRIORITY: ("priority", "new pods are likely rejected"),
    "RuntimeClass": ("not-ready", "new pods are likely rejected"),
    "StorageClass": ("not-ready", "no volume is likely to be provisioned"),
    "IngressClass": ("selector", "no ingress controller is likely to serve it"),
}
WITHOUT_TARGET = ("selector", "the HPA likely scales nothing")


class ObjectReference(NamedTuple):
    """A field at *path* that names the object *target*."""

    target: Key
    path: FieldPath


def find_references(document: Document | None, namespace: str) -> Iterator[ObjectReference]:
    """Yield the PriorityClass, RuntimeClass, StorageClasses, IngressClass or HPA target that *document* names."""
    if document is None or lookup_kind(value := document.value) is None:
        return
    kind, fields = value["kind"], list[tuple[str, FieldPath]]()
    if pod := pod_spec_path(kind):
        fields += [(PRIORITY, (*pod, "priorityClassName")), ("RuntimeClass", (*pod, "runtimeClassName"))]
        for group, claim in (
            (("spec", "volumeClaimTemplates"), ()),
            ((*pod, "volumes"), ("ephemeral", "volumeClaimTemplate")),
        ):
            count = len(list_at(value, *group))
            fields += [("StorageClass", (*group, index, *claim, "spec", "storageClassName")) for index in range(count)]
    elif kind == PVC_KIND and not field_at(value, "spec", "volumeName"):
        fields = [("StorageClass", ("spec", "storageClassName"))]
    elif kind == "Ingress":
        fields = [("IngressClass", ("spec", "ingressClassName"))]
    elif kind == AUTOSCALER:
        fields = [(str(field_at(value, "spec", "scaleTargetRef", "kind")), ("spec", "scaleTargetRef", "name"))]
    for target, path in fields:
        if name := field_at(value, *path):
            yield ObjectReference((target, namespace if kind == AUTOSCALER else "", str(name)), path)


def reference_findings(inspection: Inspection) -> Iterator[Finding]:
    """Warn of names that are likely wrong. For live workloads and PVCs, their pods show the effect instead."""
    defined = defined_objects(inspection.case) | inspection.side.workloads.keys()
    state = inspection.state
    pending = state.pending_pods() if inspection.has_all_nodes else ()
    awaited = {(PVC_KIND, *split_key(claim)) for pod in pending for claim in state.template_of(pod).claim_keys}
    for key, document in inspection.documents.items():
        if document.is_live and (pod_spec_path(key[0]) or key in awaited):
            continue
        for reference in find_references(document, key[1]):
            if not is_undefined(reference.target, defined):
                continue
            if finding := missing_target_finding(key, reference, defined, inspection.case):
                yield inspection.with_cause_location(finding)


def defined_objects(*cases: Case) -> set[Key]:
    """Return the keys of the objects in *cases*.

    Pods imply their PriorityClass, and the last case's PVs their StorageClass.
    """
    keys = {identity[1:] for case in cases for document in case.objects if (identity := identity_of(document))}
    keys |= {(PRIORITY, "", priority.name) for case in cases for priority in case.cluster.priority_classes}
    return keys | {("StorageClass", "", pv.storage_class) for pv in cases[-1].cluster.volumes if pv.storage_class}


def is_undefined(target: Key, defined: Collection[Key]) -> bool:
    """Return True if *target* is neither built in nor among *defined*."""
    return not (target[0] == PRIORITY and target[2] in SYSTEM_PRIORITIES) and target not in defined


def missing_target_finding(
    key: Key, reference: ObjectReference, defined: Collection[Key], case: Case
) -> Finding | None:
    """Return a warning if the input defines other objects of the target's kind, as it then likely has them all.

    If an unrendered release of *case* may create the target, only a likely typo is reported.
    """
    kind, namespace, name = reference.target
    if not (others := sorted(other[2] for other in defined if other[:2] == (kind, namespace))):
        return None
    rule, effect = WITHOUT_CLASS.get(kind, WITHOUT_TARGET)
    near = nearest_name(name, others)
    if not near and _may_be_unrendered(reference.target, case):
        return None
    hint = f"did you mean {near}?" if near else f"found {others[0]}"
    return Finding.on(
        key,
        rule,
        WARNING,
        f"{effect} ({kind} {name} is not in the input; {hint})",
        problem=f"{kind} {name} not found",
        fix=f"Create {kind} {name}, or correct the name in {qualified_name(key)}",
        after=f"no {kind} {name}",
        summary=f"{qualified_name(key)} refers to unknown {kind} {name}",
        path=reference.path,
        root_cause=reference.target,
    )


def _may_be_unrendered(target: Key, case: Case) -> bool:
    """Return True if an unrendered release may create *target*, and no snapshot shows the objects of its kind."""
    kind, namespace, _ = target
    may_create = may_create_in(case.unrendered, namespace) if namespace else case.unrendered
    return bool(may_create) and not any(document.is_live and document.kind == kind for document in case.objects)
