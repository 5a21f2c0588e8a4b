"""Find why admission rejects a workload's new pods, and which field of the input is responsible."""

from collections.abc import Iterable

from gxsim.analysis.fit.placement.required_quotas import RequiredQuotas
from gxsim.analysis.fit.placement.unschedulable import explain_denial
from gxsim.kube.apiserver.pod_security_enforcement import NO_OBSERVATIONS, enforced_standard, remaining_violations
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.observed_admission import apply_webhook_mutations, find_observed_denial
from gxsim.kube.state import ClusterState
from gxsim.loader.apply.pod_security import template_path
from gxsim.loader.source_locations import FieldPath, ObjectField, SourceLocations
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.denial import (
    INVALID,
    LIMIT_RANGE,
    POD_SECURITY,
    QUOTA_EXCEEDED,
    QUOTA_UNSPECIFIED,
    TERMINATING,
    WEBHOOK,
    Denial,
)
from gxsim.model.k8s.names import namespace_in
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.rbac import Key
from gxsim.util.units import listed

QUOTA = "ResourceQuota", ("spec", "hard")
LIMITS = "LimitRange", ("spec", "limits")
FIELDS_BY_RULE = {QUOTA_EXCEEDED: QUOTA, QUOTA_UNSPECIFIED: QUOTA, LIMIT_RANGE: LIMITS, INVALID: LIMITS}


def find_permanent_denial(state: ClusterState, admission: Admission, owner: int) -> Denial | None:
    """Return why admission rejects every new pod of *owner* (an owner index), or None if it accepts them.

    Causes that can pass on their own, such as quota usage or a webhook that is down, are ignored.
    """
    template = apply_webhook_mutations(state, owner, state.owners[owner].template)
    return admission.template_denial(state, template, owner) or find_recorded_denial(state, owner)


def find_recorded_denial(state: ClusterState, owner: int) -> Denial | None:
    """Return a permanent denial of new pods of *owner* that the snapshot's status or Events record, if any."""
    observed = find_observed_denial(state, owner)
    return observed.denial if observed and observed.share is None and observed.denial.rule != WEBHOOK else None


def locate_denial(cluster: Cluster, denial: Denial, workload: Key, template: PodTemplate | None = None) -> ObjectField:
    """Return the object and field that cause *denial* for a pod of *workload*.

    Locating a Pod Security violation requires the pod's *template*.
    """
    namespace = workload[1]
    if denial.rule in FIELDS_BY_RULE and denial.rule_name:
        kind, path = FIELDS_BY_RULE[denial.rule]
        return ObjectField((kind, namespace, denial.rule_name), (*path, *denial.resources[:1]))
    if denial.rule == TERMINATING:
        return ObjectField(("Namespace", "", namespace), ("metadata", "deletionTimestamp"))
    for webhook in cluster.fail_closed_webhooks if denial.rule == WEBHOOK else ():
        if webhook.name == denial.rule_name:
            return ObjectField((webhook.kind, "", webhook.configuration), ("webhooks",))
    if denial.rule == POD_SECURITY and template is not None:
        observed = cluster.pod_security.get(namespace, NO_OBSERVATIONS)
        if violations := remaining_violations(template, enforced_standard(cluster, namespace), observed, workload):
            return ObjectField(workload, (*template_path(workload[0]), *violations[0].fixes[0].steps))
    return locate_in_pod_spec(workload, denial.pod_field) if denial.pod_field else locate_in_pod_spec(workload)


def locate_in_pod_spec(workload: Key, *path: str | int) -> ObjectField:
    """Return the location of *path* within the pod spec of *workload*."""
    return ObjectField(workload, (*template_path(workload[0]), "spec", *path))


def describe_denial(written: SourceLocations, denial: Denial, place: ObjectField) -> str:
    """Describe *denial* with its source, as in ``quota team rejects new pods (spec.hard in quota.yaml:7)``.

    Advice on Pod Security already names its source.
    """
    text = str(explain_denial(denial))
    return text if denial.advice and denial.rule == POD_SECURITY else with_source_location(written, text, place)


def describe_required_resources(workload: str, denial: Denial) -> str:
    """Return the fix for a ResourceQuota that rejects the pods of *workload* for a missing request or limit."""
    resources = listed(denial.resources, len(denial.resources)) if denial.resources else "requests and limits"
    return f"Set {resources} in every container and init container of {workload}, or as defaults in a LimitRange"


def describe_quota_fix(quota: str, resources: Iterable[str], required: RequiredQuotas | None = None) -> str:
    """Advise raising the exceeded *resources* of *quota*, which is a namespace and name.

    If the *required* limits cover them, give all of those in its namespace instead.
    """
    names = sorted(set(resources))
    if not (required and quota in required and required[quota].keys() >= set(names)):
        return f"Raise {listed(names, len(names))} in the ResourceQuota {quota}"
    in_namespace = {key: limits for key, limits in required.items() if namespace_in(key) == namespace_in(quota)}
    return f"Raise {describe_quota_limits(in_namespace)}"


def describe_quota_limits(required: RequiredQuotas) -> str:
    """Word the *required* limits as the object of "raise"."""
    clauses = []
    for key in sorted(required):
        limits = [f"{resource}={amount}" for resource, amount in sorted(required[key].items())]
        clauses.append(f"the ResourceQuota {key} to at least {listed(limits, len(limits))}")
    return ", and ".join(clauses)


def with_source_location(written: SourceLocations, reason: str, place: ObjectField) -> str:
    """Append the field, file and line of *place* to *reason*, if the object is in the input."""
    source = written.field_location(*place)
    return f"{reason} ({format_field_path(place.path)} in {source})" if source else reason


def format_field_path(path: FieldPath) -> str:
    """Format a field path, such as ``spec.volumes[1].configMap``."""
    return "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in path).removeprefix(".")
