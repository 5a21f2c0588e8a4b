"""Decide whether Pod Security rejects a new pod, given the webhooks and exemptions that the input implies.

If a running pod passes a check that its template fails, a mutating webhook is assumed to fix new pods in the same way.
"""

from collections.abc import Iterator, Sequence
from pathlib import PurePath

from gxsim.kube.apiserver.pod_security import PodSecurityStandard, PodViolation, standard_from_labels
from gxsim.kube.apiserver.pod_security_checks import GROUPS, FieldFix, Object
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.pod_security import Key, NamespaceSecurity, WebhookMutation, WorkloadSecurity
from gxsim.util.units import counted

NO_OBSERVATIONS = NamespaceSecurity()


def enforced_standard(cluster: Cluster, namespace: str) -> PodSecurityStandard:
    """Return the standard that is enforced in *namespace*."""
    return standard_from_labels(cluster.namespaces.get(namespace) or {})


def pod_security_denial(cluster: Cluster, template: PodTemplate, key: Key | None = None) -> Denial | None:
    """Return the Pod Security denial for pods of *template* in the workload *key*, or None."""
    standard = enforced_standard(cluster, template.namespace)
    observed = cluster.pod_security.get(template.namespace, NO_OBSERVATIONS)
    violations = remaining_violations(template, standard, observed, key)
    if not violations:
        return None
    return standard.denial(violations, _advice(violations, template, observed.workload(key, template.labels)))


def remaining_violations(
    template: PodTemplate, standard: PodSecurityStandard, observed: NamespaceSecurity, key: Key | None = None
) -> list[PodViolation]:
    """Return the violations of *standard* that remain after *observed* webhook fixes and exemptions.

    A template without a manifest stands for any pod of its size and has no violations.
    """
    if (
        not (standard.rank and observed.is_enforced and template.manifest)
        or runtime_class(template) in observed.exempt_classes
    ):
        return []
    pod, workload = new_pod(template), observed.workload(key, template.labels)
    repairs = observed.repairs if workload is None or workload.repairs is None else workload.repairs
    violations = standard.violations(pod, observed.server_minor)
    return [violation for violation in violations if not repairs.issuperset(required_repairs(violation, pod))]


def runtime_class(template: PodTemplate) -> str:
    """Return the template's runtimeClassName, or an empty string."""
    return str(template.manifest["spec"].get("runtimeClassName") or "")


def new_pod(template: PodTemplate) -> Object:
    """Return the template's Pod manifest without ephemeral containers, which are added after creation."""
    spec = {name: value for name, value in template.manifest["spec"].items() if name != "ephemeralContainers"}
    return {**template.manifest, "spec": spec}


def required_repairs(violation: PodViolation, pod: Object) -> Iterator[WebhookMutation]:
    """Yield the (check, field, value) changes that a webhook must make to fix *violation* in any container."""
    for fix in violation.fixes:
        field = next(step for step in reversed(fix.steps) if isinstance(step, str))
        yield violation.check, field, repr(fix.value_in(pod))


def _advice(violations: Sequence[PodViolation], template: PodTemplate, workload: WorkloadSecurity | None) -> str:
    """Describe the first offending field with its file, line and fix, and count the others."""
    first, *others = (fix for violation in violations for fix in violation.fixes)
    more = f", and {counted(len(others), 'more field')}" if others else ""
    if container := _added_container(first, template):
        return f"{violations[0].reason} in container {container}, which a webhook adds{more}"
    if workload is None:
        return f"{first.path} ({first.advice}){more}"
    source = PurePath(workload.lines.get(first.path, workload.source)).name
    location = f" in {source}" if source else ""
    return f"{workload.prefix}{first.path}{location} ({first.advice}){more}"


def _added_container(fix: FieldFix, template: PodTemplate) -> str:
    """Return the name of the container that *fix* refers to if a webhook injected it, else an empty string."""
    group, index = (*fix.steps, None)[1:3]
    if not (template.written and group in GROUPS and isinstance(index, int)):
        return ""
    is_added = index >= len(template.written.get(group) or ())
    return str(template.manifest["spec"][group][index]["name"]) if is_added else ""
