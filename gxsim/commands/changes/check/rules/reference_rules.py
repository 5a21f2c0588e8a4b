"""Report references to classes, HPA targets and other objects that the input lacks, for ``check`` and ``diff``."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from typing import NamedTuple

from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import (
    ERROR,
    WARNING,
    FieldPath,
    Finding,
    Key,
    find_unready_workloads,
    qualified_name,
)
from gxsim.kube.apiserver.admission_context import SYSTEM_PRIORITIES
from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.kube.apiserver.pod_references import find_absent_references
from gxsim.kube.state import Owner
from gxsim.loader.apply.immutable_fields import PVC_KIND
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import nearest_name
from gxsim.loader.objects.hpa import KIND as AUTOSCALER
from gxsim.loader.objects.objects import pod_spec_path
from gxsim.loader.render.unrendered import may_create_in
from gxsim.model.k8s.names import split_key
from gxsim.model.k8s.rbac import ACCOUNT
from gxsim.util.nested_fields import field_at, list_at
from gxsim.util.units import listed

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
SECRET = "Secret"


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
    keys = {identity[1:] for case in cases for document in case.objects if (identity := document.identity)}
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


def _referrers(documents: Sequence[Document]) -> dict[Key, Key]:
    """Map each object that *documents* refer to, to one object that refers to it."""
    keys = ((document, identity[1:]) for document in documents if (identity := document.identity))
    return {reference.target: key for document, key in keys for reference in find_references(document, key[1])}


class ReferenceChanges:
    """The references that a *change* adds and removes, and whether the input defines their targets."""

    def __init__(self, change: ReviewedChange):
        self.change = change

    @cached_property
    def defined(self) -> set[Key]:
        """The objects defined on either side."""
        return defined_objects(self.change.sides.old, self.change.sides.new)

    @cached_property
    def in_use(self) -> set[Key]:
        """The objects that the old side refers to, which are therefore assumed to exist."""
        return set(_referrers(self.change.sides.old.objects))

    def lacks(self, target: Key) -> bool:
        """Return True if *target* is neither built in nor defined on either side."""
        return is_undefined(target, self.defined)

    def edited(self) -> Iterator[tuple[Key, list[ObjectReference], list[ObjectReference]]]:
        """Yield (key, removed references, added references) for each edited object that remains."""
        for key, edit in self.change.edits.items():
            if edit.new and key not in self.change.refused:
                old, new = (
                    {reference.target: reference for reference in find_references(document, key[1])}
                    for document in edit
                )
                removed = [old[target] for target in old if target not in new]
                yield key, removed, [new[target] for target in new if target not in old]

    def findings(self, known: Sequence[Finding]) -> Iterator[Finding]:
        """Report likely misspelt names, possibly lower priorities and removed classes.

        Workloads that a *known* finding says do not start are skipped.
        """
        stuck = find_unready_workloads(known)
        for key, removed, added in self.edited():
            if key not in stuck:
                yield from self._likely_missing(key, added)
                yield from self._priority_findings(key, removed, added)
                yield from self._new_secret_findings(key)

        yield from self._removed_classes()

    def _removed_classes(self) -> Iterator[Finding]:
        """Report removed classes that are still in use. A removed PriorityClass is reported per workload instead."""
        edits = self.change.edits
        gone = [key for key in edits if key[0] in WITHOUT_CLASS and key[0] != PRIORITY and edits.removes(key)]
        users = _referrers(self.change.sides.new.objects) if gone else {}
        for key in (key for key in gone if key in users):
            yield Finding.on(
                key,
                "removed",
                ERROR if key[0] == "RuntimeClass" else WARNING,  # no pod is admitted without it
                f"the {key[0]} is removed, but {users[key][0]} {qualified_name(users[key])} still uses it",
                before=f"a {key[0]}",
                after="none",
                summary=f"{key[0]} {key[2]} is removed",
            )

    def _likely_missing(self, key: Key, added: Sequence[ObjectReference]) -> Iterator[Finding]:
        """Warn of the undefined targets of the *added* references, unless the old side already referred to them."""
        for reference in added:
            is_new = self.lacks(reference.target) and reference.target not in self.in_use
            if is_new and (finding := missing_target_finding(key, reference, self.defined, self.change.sides.new)):
                yield replace(finding, workloads=(key,)) if key in self.change.new.workloads else finding

    def _priority_findings(
        self, key: Key, removed: Sequence[ObjectReference], added: Sequence[ObjectReference]
    ) -> Iterator[Finding]:
        """Report a PriorityClass that is replaced or dropped when the value of the old or new class is unknown."""
        old = next((reference for reference in removed if reference.target[0] == PRIORITY), None)
        new = next((reference for reference in added if reference.target[0] == PRIORITY), None)
        unknown = [reference.target[2] for reference in (old, new) if reference and self.lacks(reference.target)]
        if old is None or not unknown:
            return
        before, after = old.target[2], new.target[2] if new else "none"
        if after in SYSTEM_PRIORITIES:  # higher than any other class
            return
        workload = self.change.old.workloads.get(self.change.old_key(key))
        had_priority = before not in unknown and workload is not None and workload.workload.template.priority > 0
        why = f"the input lacks the value of {' and '.join(unknown)}"
        yield Finding.on_workload(
            key,
            "priority",
            ERROR if had_priority else WARNING,
            f"PriorityClass {before} → {after} may lower its priority ({why})",
            before=before,
            after=after,
            summary=f"{qualified_name(key)}: PriorityClass {before} → {after}",
            path=old.path,
        )

    def missing_objects(self, findings: Sequence[Finding]) -> Iterator[Key]:
        """Yield the missing objects that an edit's effect depends on, unless *findings* already name them."""
        reported_fields = {(finding.cause, finding.path) for finding in findings}
        reported_workloads = {*finding.workloads for finding in findings if finding.rule in ("not-ready", "removed")}
        for key, removed, added in self.edited():
            # ``RouteEdits`` judges IngressClasses. A PriorityClass that is in use exists.
            classes = [reference for reference in (*added, *removed) if reference.target[0] != "IngressClass"]
            if not removed:
                classes = [new for new in classes if new.target[0] != PRIORITY or new.target not in self.in_use]
            for reference in classes:
                if (key, reference.path) not in reported_fields and self.lacks(reference.target):
                    yield reference.target
            if key not in reported_workloads:
                yield from self._required(key)

    def _required(self, key: Key) -> list[Key]:
        """List the missing objects that the pods of *key* newly need, and a missing ServiceAccount that they leave."""
        change = self.change
        before = self._absent(change.old.workloads_and_hooks.get(change.old_key(key)))
        after = self._absent(change.new.workloads_and_hooks.get(key))
        left = {target for target in before - after if target[0] == ACCOUNT and target not in change.external_objects}
        return sorted(left | (after - before - self._needed_before if after - before else set()))

    def _absent(self, owner: Owner | None) -> set[Key]:
        """Return the ServiceAccounts, ConfigMaps and Secrets that the pods of *owner* need and neither side defines."""
        absent = find_absent_references(self.change.new.state.cluster, owner.workload.template) if owner else ()
        return {required[:3] for required in absent if not required.key and self.lacks(required[:3])}

    @cached_property
    def _needed_before(self) -> set[Key]:
        """The objects outside the input that the old workloads and hooks need, and that therefore exist."""
        return {target for owner in self.change.old.workloads_and_hooks.values() for target in self._absent(owner)}

    def _new_secret_findings(self, key: Key) -> Iterator[Finding]:
        """Warn of the Secrets that *key* newly needs, if it needs nothing else and Secrets are kept elsewhere."""
        required = self._required(key)
        if not required or any(target[0] != SECRET for target in required):
            return
        if any(target[0] == SECRET for target in self._needed_before):
            names = listed([target[2] for target in required], 2)
            text = f"new pods start only if Secret {names} exists (not in the input)"
            fix = f"Create Secret {names} in {key[1]} before the change is applied"
            yield Finding.on_workload(key, "not-ready", WARNING, text, fix=fix)
