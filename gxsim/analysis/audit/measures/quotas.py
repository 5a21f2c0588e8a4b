"""Measures of ResourceQuotas, and of how much of them workloads need."""

import math
from dataclasses import replace
from functools import partial

from gxsim.analysis.audit.lines import object_lines, workload_lines
from gxsim.analysis.audit.measure import Measure, Measured, not_measured
from gxsim.analysis.audit.measures.asked_pods import (
    CPU,
    LIMITS,
    MEMORY,
    REQUESTS,
    Resource,
    amount_lines,
    as_far_as_shown,
    check_word,
    named_pods,
)
from gxsim.analysis.audit.measures.volumes import claims_of, forecast_command
from gxsim.analysis.audit.quantities import NUMBER, Kind, shown
from gxsim.analysis.audit.subject import Subject
from gxsim.kube.apiserver.admission_context import namespace_of
from gxsim.kube.apiserver.quota import quota_of
from gxsim.kube.controllers.workloads.deployment import resolve
from gxsim.util.units import counted


def _bound(subject: Subject, namespace: str, kind: Kind, keys: tuple[str, ...]) -> Measured:
    """Measure the lowest hard limit under any of *keys* in *namespace*.

    Scoped quotas cover only some pods, and are skipped.
    """
    cluster = subject.case.cluster
    written = [dict(quota) for quota in cluster.quotas if namespace_of(quota) == namespace]
    shown_namespaces = cluster.exported_namespaces or {namespace}
    if not written and (cluster.lacks("ResourceQuota", namespace) or namespace not in shown_namespaces):
        return not_measured(f"The snapshot does not show the quotas of {namespace}.", lacking="its ResourceQuotas")
    if not written:
        check_word(namespace, sorted({*cluster.namespaces, *(template.namespace for template in cluster.templates)}))
    quotas = [quota for quota in map(quota_of, written) if not quota.scopes]
    bounds = [(float(quota.hard[key].value), key, quota.name) for quota in quotas for key in keys if key in quota.hard]
    if not bounds:
        return Measured(value=math.inf, evidence=f"No ResourceQuota limits {keys[0]} for all of {namespace}.")
    amount, key, name = min(bounds)
    return Measured(
        value=amount,
        evidence=f"The ResourceQuota {namespace}/{name} has {key}: {kind.show(amount)}.",
        read_from=object_lines(subject, "ResourceQuota", [f"{namespace}/{name}"], "spec", "hard", key),
    )


def _of_resource(resource: Resource, subject: Subject, namespace: str, counting: str) -> Measured:
    """Measure the quota of *namespace* on the requests or limits of *resource*."""
    check_word(counting, (REQUESTS, LIMITS))
    keys: tuple[str, ...] = (f"{counting}.{resource.name}",)
    if counting == REQUESTS:
        keys += (resource.name,)
    return _bound(subject, namespace, resource.kind, keys)


def _of_objects(subject: Subject, namespace: str, plural: str) -> Measured:
    """Measure the quota of *namespace* on the number of objects called *plural*, such as ``pods``."""
    return _bound(subject, namespace, NUMBER, (plural, f"count/{plural}"))


def _claims(subject: Subject, patterns: str) -> Measured:
    """Measure the number of PVCs that the matching workloads request, admitted or not."""
    pvcs = claims_of(subject, patterns)
    rejected = sum(key not in subject.placed.state.storage.claims for key in pvcs)
    evidence = f"{patterns} requests {counted(len(pvcs), 'PVC')}"
    evidence += f"; the pods of {rejected} rejected PVCs never start." if rejected else "."
    command = subject.command("place") if rejected else forecast_command(subject)
    return as_far_as_shown(subject, patterns, Measured(value=len(pvcs), evidence=evidence, command=command))


def _in_rollouts(resource: Resource, subject: Subject, patterns: str, counting: str) -> Measured:
    """Measure the requests or limits of the matching pods during rollouts.

    The range goes from the largest surge of one Deployment to the surges of all at once.
    """
    check_word(counting, (REQUESTS, LIMITS))
    pods = named_pods(subject, patterns)
    per_pod = {pod.workload: pod.amount(resource, counting) for pod in pods if pod.kind == "Deployment"}
    surges = [
        per_pod[key] * surge_pods
        for workload in subject.case.cluster.workloads
        if workload.kind == "Deployment" and workload.update_strategy == "RollingUpdate"
        if (key := workload.key) in per_pod
        if (surge_pods := resolve(workload.max_surge, workload.replicas, math.ceil))
    ]
    steady = sum(pod.amount(resource, counting) for pod in pods)
    with_one, with_all = steady + max(surges, default=0), steady + sum(surges)
    amounts = [shown(resource.kind, amount) for amount in (steady, with_one, with_all)]
    evidence = (
        f"The {resource.name} {counting} are {amounts[0]} normally, {amounts[1]} during one rollout "
        f"and {amounts[2]} if all {len(surges)} roll out at once."
    )
    lines = *amount_lines(subject, pods, resource, counting), *workload_lines(subject, per_pod, "spec", "strategy")
    needed = Measured(value=(with_one, with_all), evidence=evidence, read_from=lines)
    if with_one < with_all:
        needed = replace(needed, depends_on="how many Deployments roll out at once", bounds=(with_one, with_all))
    return as_far_as_shown(subject, patterns, needed)


MEASURES = {
    **{
        f"{resource.name}_quota": Measure(
            resource.kind,
            ("NAMESPACE", "COUNTING"),
            f"ResourceQuota on {resource.name} requests or limits",
            partial(_of_resource, resource),
        )
        for resource in (CPU, MEMORY)
    },
    "count_quota": Measure(
        NUMBER,
        ("NAMESPACE", "OBJECTS"),
        "ResourceQuota on an object count, such as pods or persistentvolumeclaims",
        _of_objects,
    ),
    "claim_count": Measure(NUMBER, ("PODS",), "PVCs that these workloads request, admitted or not", _claims),
    **{
        f"rollout_{resource.name}": Measure(
            resource.kind,
            ("PODS", "COUNTING"),
            f"Their {resource.name} requests or limits during rollouts, from one Deployment to all at once",
            partial(_in_rollouts, resource),
        )
        for resource in (CPU, MEMORY)
    },
}
