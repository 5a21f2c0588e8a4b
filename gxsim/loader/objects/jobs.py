"""Convert what only batch workloads have: the policies and status of a Job, gangs and Kueue queues."""

from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.apiserver.kind_defaults import with_job_defaults
from gxsim.kube.decode import structs as kubernetes
from gxsim.kube.decode.messages import read_message
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.job import (
    COMPLETE,
    DEFAULT_QUEUE,
    FAILED,
    FAILURE_TARGET,
    GANG_MINIMUM_KEYS,
    KUEUE_LABEL,
    SUCCESS_CRITERIA_MET,
    FailureRule,
    JobEnd,
    JobProgress,
    JobRules,
    PodGroup,
    SuccessRule,
    parse_index_ranges,
)
from gxsim.util.nested_fields import field_at

# Kueue's webhook puts Jobs without a queue into the LocalQueue default. Source: ApplyDefaultLocalQueue in
# pkg/controller/jobframework/defaults.go, and the default of managedJobsNamespaceSelector in
# apis/config/v1beta2/defaults.go, of kubernetes-sigs/kueue ff69552. It is on since 0.12.
LOCAL_QUEUE, KUEUE_GROUP = "LocalQueue", "kueue.x-k8s.io"
UNMANAGED_NAMESPACES = ("kube-system", "kueue-system")


def parse_job_fields(job_spec: Mapping[str, Any], status: kubernetes.WorkloadStatus) -> dict[str, Any]:
    """Return the fields of a Workload that only a Job or CronJob sets."""
    spec = kubernetes.decode_struct(kubernetes.JobSpec, with_job_defaults(job_spec))
    return {
        "completions": spec.completions,
        "parallelism": spec.parallelism,
        "backoff_limit": spec.backoff_limit,
        "active_deadline_s": spec.active_deadline_seconds,
        "ttl_s": spec.ttl_seconds_after_finished,
        "pod_replacement_policy": spec.pod_replacement_policy,
        "suspend": spec.suspend,
        "job_rules": _parse_rules(spec),
        "job_progress": _parse_progress(status),
    }


def _parse_rules(spec: kubernetes.JobSpec) -> JobRules:
    """Extract the completion mode, per-index limits, pod failure policy and success policy from a Job's *spec*."""
    failures = spec.pod_failure_policy.rules if spec.pod_failure_policy else None
    successes = spec.success_policy.rules if spec.success_policy else None
    return JobRules(
        indexed=spec.completion_mode == "Indexed",
        backoff_limit_per_index=spec.backoff_limit_per_index,
        max_failed_indexes=spec.max_failed_indexes,
        failure_rules=tuple(map(_failure_rule, failures or ())),
        success_rules=tuple(map(_success_rule, successes or ())),
    )


def _parse_progress(status: kubernetes.WorkloadStatus) -> JobProgress:
    """Extract the completed and failed indexes and the final condition from a Job's *status*."""
    ends = (
        JobEnd(
            condition.type in (COMPLETE, SUCCESS_CRITERIA_MET), condition.reason or "", read_message(condition.message)
        )
        for condition in status.conditions or ()
        if condition.status == "True" and condition.type in (COMPLETE, FAILED, SUCCESS_CRITERIA_MET, FAILURE_TARGET)
    )
    return JobProgress(
        completed_indexes=parse_index_ranges(status.completed_indexes or ""),
        failed_indexes=parse_index_ranges(status.failed_indexes or ""),
        end=next(ends, None),
    )


def _failure_rule(rule: kubernetes.PodFailureRule) -> FailureRule:
    """Convert a ``podFailurePolicy`` rule. Of its ``onPodConditions``, only DisruptionTarget is read."""
    if (codes := rule.on_exit_codes) is not None:
        return FailureRule(
            action=rule.action,
            operator=codes.operator,
            exit_codes=tuple(codes.values or ()),
            container=codes.container_name or "",
        )
    patterns = rule.on_pod_conditions or ()
    disruption = any(pattern.type == "DisruptionTarget" and pattern.status in ("", "True") for pattern in patterns)
    return FailureRule(action=rule.action, on_disruption=disruption)


def _success_rule(rule: kubernetes.SuccessRule) -> SuccessRule:
    indexes = None if rule.succeeded_indexes is None else parse_index_ranges(rule.succeeded_indexes)
    return SuccessRule(indexes=indexes, count=rule.succeeded_count)


def parse_pod_group(obj: Mapping[str, Any]) -> PodGroup | None:
    """Convert *obj* if it is a PodGroup with a ``minMember``."""
    if obj["kind"] != "PodGroup" or not isinstance(min_member := field_at(obj, "spec", "minMember"), int):
        return None
    return PodGroup(namespace=object_namespace(obj), name=str(field_at(obj, "metadata", "name")), min_member=min_member)


def parse_gang_minimum(*labels_and_annotations: Mapping[str, str]) -> int | None:
    """Return the first minimum that the labels and annotations of a workload or its pods give, or None."""
    for entries in labels_and_annotations:
        for key in GANG_MINIMUM_KEYS:
            if key in entries and (value := str(entries[key])).isdecimal():
                return int(value)
    return None


def is_default_queue(obj: Mapping[str, Any]) -> bool:
    """Return True if *obj* is a LocalQueue that takes the Jobs of its namespace which name no queue."""
    is_queue = obj["kind"] == LOCAL_QUEUE and str(obj.get("apiVersion")).startswith(f"{KUEUE_GROUP}/")
    return is_queue and object_name(obj) == DEFAULT_QUEUE and object_namespace(obj) not in UNMANAGED_NAMESPACES


def with_default_queue(workload: Workload, namespaces: Collection[str]) -> Workload:
    """Label *workload* with the default queue if it is in one of *namespaces*, and its Jobs are yet to be created."""
    creates_jobs = workload.kind == "CronJob" or (workload.kind == "Job" and not workload.uid)
    if not creates_jobs or workload.namespace not in namespaces or workload.labels.get(KUEUE_LABEL):
        return workload
    return replace(workload, labels={**workload.labels, KUEUE_LABEL: DEFAULT_QUEUE})
