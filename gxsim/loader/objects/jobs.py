"""Convert the policies and status of a Job."""

from collections.abc import Mapping
from typing import Any

from gxsim.kube.apiserver.kind_defaults import with_job_defaults
from gxsim.kube.decode import structs as kubernetes
from gxsim.kube.decode.messages import read_message
from gxsim.model.k8s.job import (
    COMPLETE,
    FAILED,
    FAILURE_TARGET,
    SUCCESS_CRITERIA_MET,
    FailureRule,
    JobEnd,
    JobProgress,
    JobRules,
    SuccessRule,
    parse_index_ranges,
)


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
