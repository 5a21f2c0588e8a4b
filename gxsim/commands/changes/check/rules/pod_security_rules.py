"""Report pods that Pod Security admission rejects, or that violate the baseline standard."""

from collections.abc import Iterator
from typing import Annotated

from gxsim.analysis.inputs.rbac.add_ons import NEEDS_HOST_ACCESS, classify_add_on
from gxsim.analysis.inputs.rbac.pod_security import FailedCheck
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import ERROR, INFO, WARNING, Finding, Key, qualified_name
from gxsim.kube.apiserver.pod_security import PodViolation
from gxsim.kube.apiserver.pod_security_checks import BASELINE
from gxsim.kube.apiserver.pod_security_enforcement import enforced_standard
from gxsim.loader.source_locations import ObjectField
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.snapshot_header import WITH_SECURITY_CONTEXTS
from gxsim.util.units import listed

RULE = "pod-security"


class PodSecurityRow(Row, frozen=True):
    """Pod Security Standards checks that each workload fails."""

    workload: Annotated[str, "Namespace and name of the workload", "Workload"]
    kind: Annotated[str, "Kind of the workload"]
    level: Annotated[str, "Lowest level that includes the check: baseline or restricted", "Level"]
    refused: Annotated[bool, "Whether the namespace enforces the check, and rejects new pods", "Rejected"]
    reason: Annotated[str, "Message of the API server", "Reason"]
    field: Annotated[str, "First offending field of the pod, and how to set it", "Field"]
    file: Annotated[str, "File of the workload or pod", "File"]
    line: Annotated[int | None, "Line of that field, or of its nearest parent", "Line"]
    shipped: Annotated[bool, "Whether the workload ships with Kubernetes or its distribution", "Shipped"]


VIOLATIONS = TableSchema.of(PodSecurityRow, "pod_security", given_by=("gxsim check",))


def pod_security_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report an error for each workload whose new pods are rejected, and warn of others that violate baseline."""
    for failures in inspection.pod_security_failures:
        group = failures[0].group
        if rejected := [failure for failure in failures if failure.is_rejected]:
            standard = enforced_standard(inspection.cluster, group.namespace)
            effect = "cannot restart" if group.pods else "cannot start"
            yield _workload_finding(inspection, rejected, ERROR, f"{effect} under the {standard.level} level")
        elif not group.is_shipped and (failed := [item for item in failures if item.violation.level == BASELINE]):
            severity = INFO if classify_add_on(group) in NEEDS_HOST_ACCESS else WARNING
            yield _workload_finding(inspection, failed, severity, "violate the baseline level")


def rejected_pod_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report each bare pod manifest that was left out of the cluster because Pod Security rejects it."""
    admitted = {pod.key for pod in inspection.cluster.pods}
    for key, document in inspection.documents.items():
        if key[0] == "Pod" and not document.is_live and qualified_name(key) not in admitted:
            standard = enforced_standard(inspection.cluster, key[1])
            if violations := standard.violations(document.value, inspection.minor):
                finding = _finding(key, violations, ERROR, f"cannot start under the {standard.level} level")
                yield inspection.with_location(finding, [ObjectField(key, violations[0].fixes[0].steps)])


def _workload_finding(inspection: Inspection, failures: list[FailedCheck], severity: str, what: str) -> Finding:
    workload = failures[0].group.workload
    finding = _finding(workload, [failure.violation for failure in failures], severity, what)
    return inspection.with_location(finding, [failures[0].place, ObjectField(workload)])


def _finding(key: Key, violations: list[PodViolation], severity: str, what: str) -> Finding:
    """Build a finding on the Pod Security *violations* of the object *key*.

    *what* completes a sentence that starts with "pods", such as "cannot start under the restricted level".
    """
    reasons = listed([violation.reason for violation in violations])
    return Finding.on(
        key,
        RULE,
        severity,
        f"pods {what}: {reasons} (see {violations[0].path})",
        after=reasons,
        problem=f"pods {what}",
        summary=f"the pods of {qualified_name(key)} {what}",
        root_cause=key if severity == ERROR else None,
    )


def describe_pod_security_gaps(inspection: Inspection) -> Iterator[str]:
    """Yield a sentence for each gap in the snapshot that hides Pod Security levels or the fields they check."""
    if inspection.cluster.lacks("Namespace"):
        yield "Pod Security levels are unknown (no Namespaces in the snapshot)"
    exported = (document for document in inspection.documents.values() if document.origin and document.is_live)
    first = next(exported, None)
    if first and first.origin and not first.value["metadata"].get("resourceVersion"):
        lacking = "security contexts" if first.origin.format < WITH_SECURITY_CONTEXTS else "hostPath paths"
        yield f"Host access is partly unchecked (the anonymised snapshot lacks {lacking})"


def violations_table(inspection: Inspection) -> Table[PodSecurityRow]:
    """Build the table ``pod_security``: rejections first, then the user's workloads, baseline before restricted."""
    failures = [*failed for failed in inspection.pod_security_failures]
    failures.sort(key=lambda check: (not check.is_rejected, check.group.is_shipped, check.violation.level != BASELINE))
    rows = []
    for failure in failures:
        location = inspection.locate([failure.place])
        rows.append(
            PodSecurityRow(
                workload=failure.group.name,
                kind=failure.group.workload[0],
                level=failure.violation.level,
                refused=failure.is_rejected,
                reason=failure.violation.reason,
                field=str(failure.violation.fixes[0]),
                file=location.file,
                line=location.line,
                shipped=failure.group.is_shipped,
            )
        )
    return VIOLATIONS.build(rows)
