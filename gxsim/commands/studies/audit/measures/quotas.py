"""Measures of ResourceQuotas, and of how much of them workloads need."""

import math
from dataclasses import replace

from gxsim.commands.studies.audit.measure import Measurement, MeasureTopic, not_measured
from gxsim.commands.studies.audit.measures.selection import (
    LIMITS,
    REQUESTS,
    MeasuredResource,
    amount_lines,
    check_word,
    declare_per_resource,
    qualify_if_partial_snapshot,
    require_pods,
)
from gxsim.commands.studies.audit.measures.volumes import forecast_command, matching_pvcs
from gxsim.commands.studies.audit.quantities import NUMBER, ValueKind, format_amount
from gxsim.commands.studies.audit.source_lines import object_lines, workload_lines
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.kube.apiserver.quota import parse_quota
from gxsim.kube.controllers.workloads.deployment import resolve_int_or_percent
from gxsim.util.units import counted

MEASURES = MeasureTopic()


def _measure_hard_limit(subject: AuditSubject, namespace: str, kind: ValueKind, keys: tuple[str, ...]) -> Measurement:
    """Measure the lowest hard limit under any of *keys* in *namespace*.

    Scoped quotas cover only some pods, and are skipped.
    """
    cluster = subject.case.cluster
    written = [dict(quota) for quota in cluster.quotas if object_namespace(quota) == namespace]
    shown_namespaces = cluster.exported_namespaces or {namespace}
    if not written and (cluster.lacks("ResourceQuota", namespace) or namespace not in shown_namespaces):
        return not_measured(f"The snapshot does not show the quotas of {namespace}.", lacking="its ResourceQuotas")
    if not written:
        check_word(namespace, sorted({*cluster.namespaces, *(template.namespace for template in cluster.templates)}))
    quotas = [quota for quota in map(parse_quota, written) if not quota.scopes]
    bounds = [(float(quota.hard[key].value), key, quota.name) for quota in quotas for key in keys if key in quota.hard]
    if not bounds:
        return Measurement(value=math.inf, evidence=f"No ResourceQuota limits {keys[0]} for all of {namespace}.")
    amount, key, name = min(bounds)
    return Measurement(
        value=amount,
        evidence=f"The ResourceQuota {namespace}/{name} has {key}: {kind.show(amount)}.",
        read_from=object_lines(subject, "ResourceQuota", [f"{namespace}/{name}"], "spec", "hard", key),
    )


@declare_per_resource(MEASURES, "{}_quota(NAMESPACE, COUNTING)", "ResourceQuota on {} requests or limits")
def _measure_resource_quota(
    resource: MeasuredResource, subject: AuditSubject, namespace: str, counting: str
) -> Measurement:
    """Measure the quota of *namespace* on the requests or limits of *resource*."""
    check_word(counting, (REQUESTS, LIMITS))
    keys: tuple[str, ...] = (f"{counting}.{resource.name}",)
    if counting == REQUESTS:
        keys += (resource.name,)
    return _measure_hard_limit(subject, namespace, resource.kind, keys)


@MEASURES.declare(
    "count_quota(NAMESPACE, OBJECTS)",
    NUMBER,
    "ResourceQuota on an object count, such as pods or persistentvolumeclaims",
)
def _measure_count_quota(subject: AuditSubject, namespace: str, plural: str) -> Measurement:
    """Measure the quota of *namespace* on the number of objects called *plural*, such as ``pods``."""
    return _measure_hard_limit(subject, namespace, NUMBER, (plural, f"count/{plural}"))


@MEASURES.declare("claim_count(PODS)", NUMBER, "PVCs that these workloads request, admitted or not")
def _measure_pvc_count(subject: AuditSubject, patterns: str) -> Measurement:
    """Measure the number of PVCs that the matching workloads request, admitted or not."""
    pvcs = matching_pvcs(subject, patterns)
    rejected = sum(key not in subject.placed.state.storage.claims for key in pvcs)
    evidence = f"{patterns} requests {counted(len(pvcs), 'PVC')}"
    evidence += f"; the pods of {rejected} rejected PVCs never start." if rejected else "."
    command = subject.command("place") if rejected else forecast_command(subject)
    return qualify_if_partial_snapshot(
        subject, patterns, Measurement(value=len(pvcs), evidence=evidence, command=command)
    )


@declare_per_resource(
    MEASURES,
    "rollout_{}(PODS, COUNTING)",
    "Their {} requests or limits during rollouts, from one Deployment to all at once",
)
def _measure_rollout_peak(
    resource: MeasuredResource, subject: AuditSubject, patterns: str, counting: str
) -> Measurement:
    """Measure the requests or limits of the matching pods during rollouts.

    The range goes from the largest surge of one Deployment to the surges of all at once.

    *counting* is ``requests`` or ``limits``.
    """
    check_word(counting, (REQUESTS, LIMITS))
    pods = require_pods(subject, patterns)
    per_pod = {pod.workload: pod.amount(resource, counting) for pod in pods if pod.kind == "Deployment"}
    surges = [
        per_pod[key] * surge_pods
        for workload in subject.case.cluster.workloads
        if workload.kind == "Deployment" and workload.update_strategy == "RollingUpdate"
        if (key := workload.key) in per_pod
        if (surge_pods := resolve_int_or_percent(workload.max_surge, workload.replicas, math.ceil))
    ]
    steady = sum(pod.amount(resource, counting) for pod in pods)
    with_one, with_all = steady + max(surges, default=0), steady + sum(surges)
    amounts = [format_amount(resource.kind, amount) for amount in (steady, with_one, with_all)]
    evidence = (
        f"The {resource.name} {counting} are {amounts[0]} normally, {amounts[1]} during one rollout "
        f"and {amounts[2]} if all {len(surges)} roll out at once."
    )
    lines = *amount_lines(subject, pods, resource, counting), *workload_lines(subject, per_pod, "spec", "strategy")
    needed = Measurement(value=(with_one, with_all), evidence=evidence, read_from=lines)
    if with_one < with_all:
        needed = replace(needed, depends_on="how many Deployments roll out at once", bounds=(with_one, with_all))
    return qualify_if_partial_snapshot(subject, patterns, needed)
