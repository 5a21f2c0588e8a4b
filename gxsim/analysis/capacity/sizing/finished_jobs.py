"""Leave out the Jobs that have ended. They take no capacity, but every trial of a search would rebuild them."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import replace

from gxsim.analysis.fixes.edits.replica_growth import Key
from gxsim.kube.apiserver.quota import parse_quota
from gxsim.loader.case import Case
from gxsim.loader.snapshot.missing_nodes import FINISHED
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.util.grouping import group_by
from gxsim.util.nested_fields import text_at


def without_finished_jobs(case: Case) -> Case:
    """Return *case* without the finished Jobs that can have no effect on a plan, and without their pods."""
    cluster = case.cluster
    counting = set(_list_counting_namespaces(cluster))
    finished = [job for job in cluster.workloads if job.finished and job.namespace not in counting]
    jobs = {job.full_key for job in finished} - _select_history(cluster, finished)
    jobs -= {pod.owner_key for pod in cluster.pods if pod.phase not in FINISHED}
    if not jobs:
        return case
    gone = jobs | {("Pod", pod.template.namespace, pod.name) for pod in cluster.pods if pod.owner_key in jobs}
    cluster = replace(
        cluster,
        workloads=tuple(workload for workload in cluster.workloads if workload.full_key not in jobs),
        pods=tuple(pod for pod in cluster.pods if pod.owner_key not in jobs),
    )
    objects = tuple(document for document in case.objects if not (document.identity and document.identity[1:] in gone))
    return replace(case, cluster=cluster, objects=objects)


def _list_counting_namespaces(cluster: Cluster) -> Iterator[str]:
    """Yield the namespaces in which a quota counts finished pods or Jobs, and is near enough its limit to matter."""
    # So many further objects let every pod be replaced at once, with every HPA at its maximum.
    ample = sum(pod.phase not in FINISHED for pod in cluster.pods)
    ample += sum(hpa.max_replicas for hpa in cluster.autoscalers)
    counts = {
        "count/pods": Counter(pod.template.namespace for pod in cluster.pods),
        "count/jobs.batch": Counter(job.namespace for job in cluster.workloads if job.kind == "Job"),
    }
    for quota in cluster.quotas:
        namespace, hard = text_at(quota, "metadata", "namespace") or "default", parse_quota(dict(quota)).hard
        if any(hard[name].value < used[namespace] + ample for name, used in counts.items() if name in hard):
            yield namespace


def _select_history(cluster: Cluster, finished: Iterable[Workload]) -> set[Key]:
    """Return the last and the longest of the *finished* Jobs of each CronJob, which its next runs are based on."""
    pod_run_s = defaultdict[Key | None, float](float)
    for pod in cluster.pods:
        pod_run_s[pod.owner_key] = max(pod_run_s[pod.owner_key], pod.ran_s or 0.0)
    histories = group_by((job for job in finished if job.owner_key), lambda job: job.owner_key)
    kept = set()
    for history in histories.values():
        kept.add(max(history, key=lambda job: job.created_unix_s or 0.0).full_key)
        kept.add(max(history, key=lambda job: (pod_run_s[job.full_key], _measure_success_s(job))).full_key)
    return kept


def _measure_success_s(job: Workload) -> float:
    """Return how long *job* took, or 0 if it had failures or that is unknown."""
    if job.failed or job.started_unix_s is None or job.finished_unix_s is None:
        return 0.0
    return job.finished_unix_s - job.started_unix_s
