"""Decide for all commands which of the cluster's own reports of trouble hold at time zero, and what ends each."""

from collections import defaultdict
from collections.abc import Collection
from functools import cached_property

from gxsim.kube.state import ClusterState
from gxsim.loader.apply.settling import STUCK_TERMINATING_S
from gxsim.model.k8s.cluster import ADMITTING_KINDS, CONFIGURING_KINDS, PLACING_KINDS, Cluster, Service
from gxsim.model.k8s.pod import Pod
from gxsim.model.k8s.status_reports import API_SERVICE, CLUSTER_OPERATOR, StatusReport, Trouble
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.util.grouping import group_by
from gxsim.util.sentences import Command, Sentence, kubectl_command
from gxsim.util.units import human_duration

SETTLES_WITHIN_S = STUCK_TERMINATING_S  # a younger condition may belong to a rollout that is under way


def find_current_reports(state: ClusterState) -> list[StatusReport]:
    """Return the reports of a snapshot that neither a change nor the end of a rollout has outdated."""
    cluster = state.cluster
    if not cluster.status_reports:
        return []
    checker = _ReportChecker(cluster)
    return [report for report in cluster.status_reports if checker.is_current(report)]


def find_reported_outages(state: ClusterState, down_services: Collection[str]) -> list[StatusReport]:
    """Return the outages of which only a report tells, because they concern no simulated workload or Service."""
    simulated = {workload.full_key for workload in state.cluster.workloads}
    outages = (report for report in find_current_reports(state) if report.trouble is Trouble.DOWN)
    return [report for report in outages if report.full_key not in simulated and report.service not in down_services]


class _ReportChecker:
    """Compares reports with the rest of *cluster*."""

    def __init__(self, cluster: Cluster):
        self._cluster = cluster
        self._services = {service.key: service for service in cluster.services}
        self._workloads = {workload.full_key: workload for workload in cluster.workloads}

    def is_current(self, report: StatusReport) -> bool:
        cluster = self._cluster
        if report.kind == CLUSTER_OPERATOR:
            return True
        if report.kind == API_SERVICE:
            service = self._services.get(report.service)
            return service is None or not _may_have_recovered(cluster, report, service)
        workload = self._workloads.get(report.full_key)
        if workload and (workload.live or not workload.replicas):
            return False
        if report.trouble is Trouble.STALLED:
            return not cluster.applied_kinds & (ADMITTING_KINDS | CONFIGURING_KINDS | PLACING_KINDS)
        # Pods say more than the condition. If the input lacks them, gxsim places its own and records a gap.
        if self._has_pod(report) or (workload and report.namespace not in cluster.namespaces_with_known_pods):
            return False
        return _age_s(cluster, report) > SETTLES_WITHIN_S

    def _has_pod(self, report: StatusReport) -> bool:
        labels, pods = report.pod_labels.items(), self._pods_by_namespace[report.namespace]
        return bool(labels) and any(labels <= pod.template.labels.items() for pod in pods)

    @cached_property
    def _pods_by_namespace(self) -> defaultdict[str, list[Pod]]:
        """The pods that have not finished."""
        pods = (*self._cluster.pods, *self._cluster.pods_of_absent_nodes)
        unfinished = (pod for pod in pods if pod.phase not in ("Succeeded", "Failed"))
        return group_by(unfinished, lambda pod: pod.template.namespace)


def _may_have_recovered(cluster: Cluster, report: StatusReport, service: Service) -> bool:
    """Return True if manifests change the *service* of an APIService or its pods, or a rollout is replacing those."""
    changed = (workload for workload in cluster.workloads if workload.live or workload.added)
    is_new = "Service" in cluster.applied_kinds and report.reason == "ServiceNotFound"
    if is_new or service.live or any(service.selects(workload.template) for workload in changed):
        return True
    is_rolling = any(service.selects(pod.template) for pod in cluster.departed_pods)
    return is_rolling and _age_s(cluster, report) <= SETTLES_WITHIN_S


def _age_s(cluster: Cluster, report: StatusReport) -> float:
    """Return how long before the snapshot the condition began. An unknown time is long ago."""
    if report.since_unix_s is None or cluster.taken_unix_s is None:
        return float("inf")
    return cluster.taken_unix_s - report.since_unix_s


def explain_report(state: ClusterState, report: StatusReport) -> Reason:
    """Return who reports what since when, with the object's own words. The detail ``report`` holds *report*."""
    age_s, words = _age_s(state.cluster, report), report.message or report.reason
    details = {
        "report": report,
        "condition": report.condition,
        "since": f" for {human_duration(age_s)}" if 1 <= age_s < float("inf") else "",
        "words": f": {words}" if words else "",
    }
    return Reason(ReasonCode.REPORTS_CONDITION, report.title, details)


def describe_next_step(report: StatusReport) -> str:
    """Say in the imperative how to get to the cause of *report*, which the input does not show."""
    if report.kind == CLUSTER_OPERATOR:
        return Sentence("Read the cause in its status: ", Command("oc", ("describe", "clusteroperator", report.name)))
    if report.kind == API_SERVICE and report.service:
        return f"Restore the API server behind Service {report.service}, or delete the APIService if it is uninstalled"
    scope = ("-n", report.namespace) if report.namespace else ()
    command = kubectl_command("describe", report.kind.lower(), *scope, report.name)
    return Sentence("Read the cause in its events: ", command)
