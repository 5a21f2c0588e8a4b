"""Count a Job's finished pods, and decide from the counts whether it has succeeded or failed.

Source: syncJob in kubernetes pkg/controller/job/job_controller.go, and backoff_utils.go, indexed_job_utils.go and
pod_failure_policy.go in the same package.
"""

import math
from collections.abc import Sequence

from gxsim.kube.state import PHASE_FAILED, PHASE_RUNNING, PHASE_SUCCEEDED, ClusterState
from gxsim.kube.state.workloads import JobStatus
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.job import COUNT, FAIL_INDEX, FAIL_JOB, IGNORE, FailureRule, JobEnd

ONLY_FAILED = "Failed"  # The podReplacementPolicy that waits for a terminating pod to finish.

COMPLETIONS_REACHED = JobEnd(True, "CompletionsReached", "Reached expected number of succeeded pods")
BACKOFF_LIMIT = JobEnd(False, "BackoffLimitExceeded", "Job has reached the specified backoff limit")
DEADLINE = JobEnd(False, "DeadlineExceeded", "Job was active longer than specified deadline")
FAILED_INDEXES = JobEnd(False, "FailedIndexes", "Job has failed indexes")
MAX_FAILED_INDEXES = JobEnd(
    False, "MaxFailedIndexesExceeded", "Job has exceeded the specified maximal number of failed indexes"
)


def track_job_pod(state: ClusterState, status: JobStatus, pod: int, now: float) -> None:
    """Track a *pod* that is not yet counted as succeeded or failed, and record when it became not Ready.

    The time is inf while it is Ready or has no Ready condition because no kubelet has seen it.
    """
    if pod in status.counted or pod in status.awaiting_replacement.values():
        return
    if not state.pod_exists[pod]:
        status.pods.setdefault(pod, math.inf)
    elif state.pod_ready[pod] or math.isnan(state.details.pod_seen_s[pod]):
        status.pods[pod] = math.inf
    else:
        status.pods[pod] = min(status.pods.get(pod, math.inf), now)


def count_pods(state: ClusterState, workload: Workload, status: JobStatus, now: float) -> JobEnd | None:
    """Count each newly finished pod, in order of finish time. Return the Job's failure if a FailJob rule matches."""
    ended = [pod for pod in status.pods if state.pod_phase[pod] == PHASE_SUCCEEDED or is_failed(state, workload, pod)]
    ends_s = {pod: finished_s(state, pod, status.pods[pod], now) for pod in ended}
    end = None
    if any(state.pod_phase[pod] == PHASE_SUCCEEDED for pod in ended):
        status.failures = 0
    for pod in sorted(ended, key=lambda pod: (ends_s[pod], state.pod_phase[pod] == PHASE_SUCCEEDED)):
        del status.pods[pod]
        if state.pod_phase[pod] == PHASE_SUCCEEDED:
            _count_success(state, workload, status, pod)
        else:
            status.failures, status.last_failure_s = status.failures + 1, ends_s[pod]
            by_rule = _count_failure(state, workload, status, pod)
            end = end or by_rule
    return end


def finished_s(state: ClusterState, pod: int, not_ready_s: float, now: float) -> float:
    """Return the pod's finish time for computing the back-off (getFinishedTime).

    It is when its containers exited, else when it became not Ready, else when it was deleted. A pod evicted from a
    failed node has therefore already served its back-off.
    """
    times_s = (float(state.details.pod_finished_s[pod]), not_ready_s, float(state.pod_deleted_s[pod]), now)
    return next(time_s for time_s in times_s if math.isfinite(time_s))


def evaluate_job_limits(
    state: ClusterState, workload: Workload, status: JobStatus, pods: Sequence[int], *, is_late: bool
) -> JobEnd | None:
    """Return the outcome that the Job's limits and successPolicy imply, or None.

    *is_late* means that its deadline expired.
    """
    rules = workload.job_rules
    if status.failed > workload.backoff_limit or _restarts(state, workload, pods) >= max(1, workload.backoff_limit):
        return BACKOFF_LIMIT
    if is_late:
        return DEADLINE
    if rules.max_failed_indexes is not None and len(status.failed_indexes) > rules.max_failed_indexes:
        return MAX_FAILED_INDEXES
    if status.failed_indexes and len(status.failed_indexes) + status.succeeded >= (workload.completions or 0):
        return FAILED_INDEXES
    met = (number for number, rule in enumerate(rules.success_rules) if rule.is_met(status.completed_indexes))
    return next((JobEnd(True, "SuccessPolicy", f"Matched rules at index {number}") for number in met), None)


def count_remaining_pods(status: JobStatus) -> None:
    """Remove the finalizers of all remaining pods of a decided Job, counting them as failed if the Job failed."""
    assert status.end is not None
    status.failed += 0 if status.end.succeeded else len(status.pods)
    status.counted.update(status.pods, status.awaiting_replacement.values())
    status.pods.clear()
    status.awaiting_replacement.clear()


def replaces_only_failed(workload: Workload) -> bool:
    """Return True if a terminating pod is neither counted nor replaced until it finishes (onlyReplaceFailedPods)."""
    return workload.pod_replacement_policy == ONLY_FAILED or bool(workload.job_rules.failure_rules)


def is_failed(state: ClusterState, workload: Workload, pod: int) -> bool:
    """Return True if *pod* counts as failed, which may include a pod that is still terminating (isPodFailed)."""
    if state.pod_phase[pod] == PHASE_FAILED or not state.pod_exists[pod]:
        return True
    return bool(state.pod_terminating[pod]) and not replaces_only_failed(workload)


def _restarts(state: ClusterState, workload: Workload, pods: Sequence[int]) -> int:
    """Count the container restarts that apply to ``backoffLimit`` (pastBackoffLimitOnFailure)."""
    if workload.template.restart_policy == "Never":
        return 0
    return sum(int(state.pod_restarts[pod]) for pod in pods if state.pod_phase[pod] <= PHASE_RUNNING)


def _count_success(state: ClusterState, workload: Workload, status: JobStatus, pod: int) -> None:
    """Count the succeeded *pod*, at most once per completion index, and reset the consecutive failures."""
    status.counted.add(pod)
    status.failures = 0
    index = int(state.pod_ordinal[pod])
    if not workload.job_rules.indexed or index < 0:
        status.succeeded += 1
    elif index not in status.completed_indexes:
        status.succeeded += 1
        status.completed_indexes.add(index)


def _count_failure(state: ClusterState, workload: Workload, status: JobStatus, pod: int) -> JobEnd | None:
    """Count the failed *pod* according to the first matching podFailurePolicy rule.

    Return the Job's failure for FailJob.
    """
    rules, index = workload.job_rules, int(state.pod_ordinal[pod])
    matching = ((number, rule) for number, rule in enumerate(rules.failure_rules) if _matches(state, rule, pod))
    number, rule = next(matching, (-1, FailureRule(action=COUNT)))
    status.failed += rule.action != IGNORE
    status.counted.add(pod)
    if rules.backoff_limit_per_index is not None and index >= 0 and index not in status.completed_indexes:
        _count_index_failure(status, pod, index=index, action=rule.action, limit=rules.backoff_limit_per_index)
    if rule.action != FAIL_JOB:
        return None
    status.disrupted |= rule.on_disruption
    key, matched = state.pod_key(pod), f"matching FailJob rule at index {number}"
    if rule.on_disruption:
        return JobEnd(False, "PodFailurePolicy", f"Pod {key} has condition DisruptionTarget {matched}")
    container = rule.container or workload.template.containers[0].name
    failed = f"failed with exit code {state.details.pod_exit_code[pod]}"
    return JobEnd(False, "PodFailurePolicy", f"Container {container} for pod {key} {failed} {matched}")


def _count_index_failure(status: JobStatus, pod: int, *, index: int, action: str, limit: int) -> None:
    """Count a failure against *index*.

    Either the index fails (isIndexFailed) or *pod* keeps its finalizer until replaced.
    """
    counted, ignored = status.index_failures.get(index, (0, 0))
    status.index_failures[index] = counted + (action != IGNORE), ignored + (action == IGNORE)
    if action == FAIL_INDEX or (action != IGNORE and counted >= limit):
        status.failed_indexes.add(index)
        return
    if index in status.awaiting_replacement:
        status.counted.add(status.awaiting_replacement[index])
    status.counted.remove(pod)
    status.awaiting_replacement[index], status.index_failure_s[index] = pod, status.last_failure_s


def _matches(state: ClusterState, rule: FailureRule, pod: int) -> bool:
    """Return True if *rule* matches the failed *pod*, whose containers share an exit code (matchPodFailurePolicy)."""
    if not rule.operator:
        return rule.on_disruption and bool(state.details.pod_disrupted[pod])
    code, containers = int(state.details.pod_exit_code[pod]), state.template_of(pod).containers
    if math.isnan(state.details.pod_finished_s[pod]) or code == 0:
        return False
    container_matches = not rule.container or any(container.name == rule.container for container in containers)
    return container_matches and (code in rule.exit_codes) == (rule.operator == "In")
