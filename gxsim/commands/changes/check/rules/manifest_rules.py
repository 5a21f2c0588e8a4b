"""Report manifests that the API server rejects, for ``check`` and ``diff``."""

import re
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fit.placement.place import Placed
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import ERROR, NOT_JUDGED, WARNING, Finding, Key, qualified_name
from gxsim.kube.apiserver.decoding import drop_unknown_fields
from gxsim.kube.apiserver.field_errors import FieldError
from gxsim.kube.apiserver.pod_security_enforcement import enforced_standard
from gxsim.kube.apiserver.schema import structs
from gxsim.kube.apiserver.versions import convert_to_current_version, current_api_version
from gxsim.loader.apply.admission import is_anonymised_manifest
from gxsim.loader.apply.immutable_fields import RejectedUpdate, find_left_out_objects
from gxsim.loader.control_plane.releases import DEFAULT_RELEASE, detect_release
from gxsim.loader.files.documents import Document, dotted_path, split_path
from gxsim.loader.render.placeholders import missing_variables
from gxsim.model.base.origin import DeployTool, OwningRelease
from gxsim.util.nested_fields import field_at
from gxsim.util.units import listed

RULE = "refused"
# The first minor release that does not serve a version, or one kind of it.
# Source: the Deprecated API Migration Guide, kubernetes.io/docs/reference/using-api/deprecation-guide.
REMOVED_IN = {
    "extensions/v1beta1": 16,
    "apps/v1beta1": 16,
    "apps/v1beta2": 16,
    "extensions/v1beta1 Ingress": 22,
    "admissionregistration.k8s.io/v1beta1 MutatingWebhookConfiguration": 22,
    "admissionregistration.k8s.io/v1beta1 ValidatingWebhookConfiguration": 22,
    "apiextensions.k8s.io/v1beta1": 22,
    "apiregistration.k8s.io/v1beta1": 22,
    "certificates.k8s.io/v1beta1 CertificateSigningRequest": 22,
    "coordination.k8s.io/v1beta1 Lease": 22,
    "networking.k8s.io/v1beta1 Ingress": 22,
    "networking.k8s.io/v1beta1 IngressClass": 22,
    "rbac.authorization.k8s.io/v1beta1": 22,
    "scheduling.k8s.io/v1beta1 PriorityClass": 22,
    "storage.k8s.io/v1beta1 CSIDriver": 22,
    "storage.k8s.io/v1beta1 CSINode": 22,
    "storage.k8s.io/v1beta1 StorageClass": 22,
    "storage.k8s.io/v1beta1 VolumeAttachment": 22,
    "autoscaling/v2beta1": 25,
    "batch/v1beta1": 25,
    "discovery.k8s.io/v1beta1": 25,
    "events.k8s.io/v1beta1": 25,
    "node.k8s.io/v1beta1": 25,
    "policy/v1beta1": 25,
    "autoscaling/v2beta2": 26,
    "flowcontrol.apiserver.k8s.io/v1beta1": 26,
    "storage.k8s.io/v1beta1 CSIStorageCapacity": 27,
    "flowcontrol.apiserver.k8s.io/v1beta2": 29,
    "flowcontrol.apiserver.k8s.io/v1beta3": 32,
}


def manifest_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report invalid objects, removed apiVersions and unknown fields. Live objects were accepted already."""
    rejected = inspection.cached(find_rejected)
    for key, update in rejected.items():
        if variables := missing_variables([update.document], inspection.case.notes, ()):
            text = f"not checked, {listed(sorted(variables))} unset"
            fix = f"Set {listed(sorted(variables))} with --set-var"
            finding = Finding.on(key, NOT_JUDGED, WARNING, text, fix=fix, root_cause=frozenset(variables))
            yield inspection.with_cause_location(finding)
        else:
            yield inspection.with_cause_location(rejection_finding(key, update))
    for key, document in inspection.documents.items():
        if not document.is_live and key not in rejected and key[0] != "Node":
            version = document.value["apiVersion"]
            for finding in api_version_findings(inspection.placed, key, version, before="", is_in_use=True):
                yield inspection.with_cause_location(replace(finding, root_cause=(key[0], version)))
            for field in unknown_fields(document).values():
                yield inspection.with_cause_location(unknown_field_finding(key, field, document.release))


def find_rejected(inspection: Inspection) -> dict[Key, RejectedUpdate]:
    """Return the manifests that the loader left out because the API server rejects them."""
    case = inspection.case
    live = [document for document in case.objects if document.is_live]
    manifests = [document for document in case.objects if not document.is_live]
    return {
        key: update
        for key, update in find_left_out_objects(live, manifests, case.notes).items()
        if key[0] != "Pod" or update.field_path or not _is_left_out_otherwise(inspection, key, update.document)
    }


def _is_left_out_otherwise(inspection: Inspection, key: Key, pod: Document) -> bool:
    """Return True if the pod's node is not in the input, or the rule ``pod-security`` reports the pod."""
    node = field_at(pod.value, "spec", "nodeName")
    if isinstance(node, str) and node and node not in inspection.state.node_index:
        return True
    return bool(enforced_standard(inspection.cluster, key[1]).violations(pod.value, inspection.minor))


def rejection_finding(key: Key, update: RejectedUpdate) -> Finding:
    """Return the error for an object that cannot be created or changed."""
    subject = "the update of " if update.exists else ""
    is_in_spec = len(update.field_path) > 1 and update.field_path[0] == "spec"
    problem, fix = f"{key[0]} is invalid", ""
    if update.is_forbidden_edit:
        problem, field = f"the {key[0]} cannot be updated", dotted_path(update.field_path)
        fix = f"Revert the edit to {field} of {qualified_name(key)}, or migrate to a new {key[0]}"
    return Finding.on_workload(
        key,
        RULE,
        ERROR,
        f"the API server rejects {subject}the {key[0]}: {update.why.rstrip('.')}",
        before="accepted" if update.exists else "",
        after="refused",
        summary=f"the API server rejects {subject}{update.subject}",
        problem=problem,
        fix=fix,
        path=update.field_path if is_in_spec else (),
        effect=Verdict.BLOCKED,
    )


def _finding(key: Key, severity: str, text: str, *, problem: str, **fields: Any) -> Finding:
    """Build a finding on a field of a manifest, with the message *text*."""
    summary = f"{key[0]} {qualified_name(key)} {problem}"
    return Finding.on(key, RULE, severity, text, summary=summary, problem=problem, effect=Verdict.BLOCKED, **fields)


def api_version_findings(placed: Placed, key: Key, version: str, *, before: str, is_in_use: bool) -> Iterator[Finding]:
    """Report a removed or unknown apiVersion of the object *key*. *before* is its apiVersion before the change.

    If the cluster's release is unknown, a recent one is assumed. A removed *version* is then only a warning if it
    *is_in_use*.
    """
    minor = REMOVED_IN.get(f"{version} {key[0]}", REMOVED_IN.get(version))
    current = current_api_version(version, key[0])
    instead = f"; use {current}" if current != version else ""
    if minor:
        cluster = detect_release(placed.case.model, placed.state.nodes)
        if cluster.release.minor < minor:
            return
        severity = WARNING if cluster is DEFAULT_RELEASE and is_in_use else ERROR
        text = f"Kubernetes 1.{minor} and later reject {version} {key[0]}{instead} ({cluster.reason})"
        problem = f"uses {version}, removed in 1.{minor}"
    elif instead:
        severity, problem = WARNING, f"uses unknown apiVersion {version}"
        text = f"the API server likely rejects the unknown {version} {key[0]}{instead}"
    else:
        return
    name = qualified_name(key)
    fix = f"Migrate {name} to {current}" if instead else f"Remove or replace {key[0]} {name}"
    yield _finding(key, severity, text, problem=problem, before=before, after=version, path=("apiVersion",), fix=fix)


def unknown_fields(document: Document) -> dict[str, FieldError]:
    """Return the unknown fields by their paths without list indexes, which reordering would change."""
    if is_anonymised_manifest(document):
        return {}
    _, violations = drop_unknown_fields(convert_to_current_version(document.value))
    return {re.sub(r"\[\d+\]", "", violation.path): violation for violation in violations}


def unknown_field_finding(key: Key, field: FieldError, release: OwningRelease | None) -> Finding:
    """Build the finding on an unknown field in an object of *release*.

    kubectl rejects it, because ``--validate=strict`` is the default (AddValidateFlags in pkg/cmd/util/helpers.go).
    So does Flux's server-side apply, for the whole Kustomization (fluxcd/kustomize-controller issue 804). That is an
    error if the field is misspelt or misplaced. Any other field may be newer than gxsim's schema.
    """
    path, hint = tuple(split_path(field.path)), f" ({field.hint})" if field.hint else ""
    text = f"kubectl apply rejects the unknown field {field.path}, and other tools may drop it{hint}"
    severity = WARNING
    if release and release.tool is DeployTool.FLUX:
        text = f"Flux does not apply {release.ref.with_kind} with the unknown field {field.path}{hint}"
        if field.hint or any(path[-1] in fields for fields in structs().values()):
            severity = ERROR
    fix = f"Correct or remove {path[-1]} in {qualified_name(key)}"
    return _finding(key, severity, text, problem=f"has unknown field {path[-1]}", after=field.path, path=path, fix=fix)
