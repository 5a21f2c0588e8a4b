"""Report the trouble that the cluster itself records: ``BAD_CONDITIONS``, outages and stalled rollouts."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.analysis.base.state.reported_trouble import describe_next_step, explain_report
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.remediation.node_pressure import propose_for_condition
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.commands.changes.check.rules.hpa_rules import find_missing_requests
from gxsim.commands.changes.check.rules.warning_sign_rules import measure_age_s
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.base.next_pod import rollout_bounds
from gxsim.commands.changes.review.findings import CONDITION, ERROR, NOT_READY, WARNING, Finding, Key, qualified_name
from gxsim.kube.controllers.workloads.cron_schedule import Schedule
from gxsim.kube.kubelet.pressure import DISK_PRESSURE
from gxsim.kube.kubelet.storage_limits import STORAGE, ephemeral_storage_limit
from gxsim.kube.state import ClusterState
from gxsim.loader.source_locations import ObjectField
from gxsim.model.k8s.cluster import Workload, explain_held_back
from gxsim.model.k8s.conditions import (
    EVICTED,
    FAILING,
    HPA,
    NODE,
    OWN_LIMITS,
    BadCondition,
    EvictionCause,
    KubeletEviction,
    ReportedCondition,
    parse_eviction_message,
)
from gxsim.model.k8s.pod import Pod, PodTemplate
from gxsim.model.k8s.status_reports import StatusReport, Trouble
from gxsim.util.grouping import group_by
from gxsim.util.units import counted, human_duration, listed

# Assumed thresholds, below which an eviction or a failed run is routine.
MIN_EVICTIONS, RECENT_EVICTION_S = 3, 24 * 3600.0
MIN_FAILED_RUNS, MIN_FAILING_S = 2, 3600.0
# Source: computeStatusForResourceMetric and its sibling in kubernetes pkg/controller/podautoscaler/horizontal.go.
METRIC_FAILURES = ("FailedGetResourceMetric", "FailedGetContainerResourceMetric")
MAX_RUN_S = 24 * 3600.0  # of a Job that keeps its CronJob from starting the next ones

MAX_NODES = 3
STALLED = "the rollout is stalled"
EFFECTS = {Trouble.DOWN: Verdict.PERMANENT_OUTAGE, Trouble.DEGRADED: Verdict.DEGRADED}


class _EvictionText(NamedTuple):
    problem: str
    fix: str


_TEXTS = {
    EvictionCause.EMPTY_DIR_LIMIT: _EvictionText(
        "emptyDir {part} exceeded its sizeLimit",
        "Raise the sizeLimit of emptyDir {part} in {name} above {amount}, or write less to it",
    ),
    EvictionCause.CONTAINER_STORAGE_LIMIT: _EvictionText(
        "ephemeral-storage limit exceeded",
        "Raise the ephemeral-storage limit of container {part} in {name} above {amount}, or write fewer logs and files",
    ),
    EvictionCause.POD_STORAGE_LIMIT: _EvictionText(
        "ephemeral-storage limit exceeded",
        "Raise the ephemeral-storage limits of {name} above {amount} in total, or write less. emptyDirs count too",
    ),
    EvictionCause.NODE_MEMORY: _EvictionText(
        "node low on memory",
        "Raise the memory requests of the pods on {nodes} that exceed them, or reserve more memory for the system",
    ),
    EvictionCause.NODE_DISK: _EvictionText(
        "node low on disk space", "Enlarge the disk of {nodes}, or free space there"
    ),
    EvictionCause.NODE_INODES: _EvictionText(
        "node low on inodes", "Delete small files and unused images on {nodes}, or enlarge the file system"
    ),
    EvictionCause.NODE_PIDS: _EvictionText(
        "node low on process IDs", "Find the pod that starts too many processes on {nodes}, and set podPidsLimit"
    ),
}
_ABOVE_MEMORY_REQUEST = "Raise the memory request of container {part} in {name} above the {amount} that it used"
_ABOVE_DISK_REQUEST = "Give {name} an ephemeral-storage request that covers its usage"
_ALSO_POD_LIMIT = "The emptyDir also counts against the pod's ephemeral-storage limit"


class _Report(NamedTuple):
    """A *condition* of the *subject* of a finding. *source* is the object that has it, and *pods* counts several.

    *relief* is the fix for the node whose condition is the cause.
    """

    subject: Key
    condition: ReportedCondition
    source: Key
    pods: int = 0
    relief: Proposal | None = None


def condition_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report the nodes, HPAs, evicted pods and CronJobs whose status shows trouble."""
    for find_reports in (_node_reports, _hpa_reports, _eviction_reports, _cron_job_reports):
        for report in find_reports(inspection):
            yield inspection.with_cause_location(_build_finding(inspection, report))


def _build_finding(inspection: Inspection, report: _Report) -> Finding:
    bad, reason, message, since_unix_s = report.condition
    problem = f"{counted(report.pods, 'pod')} {bad.problem}" if report.pods else bad.problem
    text, age_s = problem, measure_age_s(inspection.state, since_unix_s)
    if since_unix_s is not None and age_s >= 1:
        age = human_duration(age_s)
        text += f", last {age} before the snapshot" if report.pods else f" for {age}"
    return Finding.on(
        report.subject,
        CONDITION,
        WARNING,
        text,
        problem=problem,
        explanation=_explain(report, age_s),
        why=message.strip().rstrip(".") or reason,
        root_cause=(NODE, "", report.relief.name) if report.relief else None,
        fix=report.relief or bad.fix.replace("{name}", qualified_name(report.source)),
        cause=report.source,
        workloads=() if bad.kind == NODE else (report.subject,),
        weight=report.pods,
    )


def _explain(report: _Report, age_s: float) -> str:
    """Say who reports the condition of *report*, since when, and with which message."""
    _, reason, message, since_unix_s = report.condition
    age = human_duration(age_s) if since_unix_s is not None and age_s >= 1 else ""
    if report.pods:
        statement = f"The kubelet evicted the last one {age or 'just'} before the snapshot"
    elif report.condition.bad is FAILING:
        statement = f"Several runs were due in the last {age}, and none has succeeded"
    else:
        reporter = "The node" if report.source[0] == NODE else "Its HPA"
        statement = f"{reporter} has reported this for {age}" if age else f"{reporter} reports this"
    detail = message.strip().rstrip(".") or reason
    return f"{statement}: {detail}." if detail else f"{statement}."


def _node_reports(inspection: Inspection) -> Iterator[_Report]:
    """Yield the conditions of the Ready nodes. The others have a rule of their own."""
    state = inspection.state
    for node in inspection.cluster.nodes:
        key = NODE, "", node.name
        for condition in node.bad_conditions if node.ready else ():
            relief = propose_for_condition(state, state.node_index[node.name], condition.bad)
            yield _Report(key, condition, key, relief=relief if condition.bad.taint else None)


def _hpa_reports(inspection: Inspection) -> Iterator[_Report]:
    """Yield the failures of HPAs, except those of which ``hpa_findings`` names the cause."""
    explained = find_missing_requests(inspection.side)
    for workload, hpa in inspection.autoscalers.items():
        if hpa.failure and not (workload in explained and hpa.failure.reason in METRIC_FAILURES):
            yield _Report(workload, hpa.failure, (HPA, hpa.target[1], hpa.name))


def _eviction_reports(inspection: Inspection) -> Iterator[_Report]:
    """Yield the latest eviction of each workload that has lost several pods recently."""
    cluster = inspection.cluster
    workloads = {workload.full_key: workload for workload in cluster.workloads}
    evictions = defaultdict[Key, list[tuple[ReportedCondition, Pod]]](list)
    for pod in (*cluster.pods, *cluster.pods_of_absent_nodes):
        if pod.eviction and measure_age_s(inspection.state, pod.eviction.since_unix_s) <= RECENT_EVICTION_S:
            owner = _find_top_owner(pod, workloads)
            if not (owner in workloads and _is_limit_raised(pod, workloads[owner].template)):
                evictions[owner].append((pod.eviction, pod))
    for workload, evicted in evictions.items():
        if len(evicted) >= MIN_EVICTIONS:
            evicted.sort(key=lambda pair: pair[0].since_unix_s or 0.0)
            latest, _ = evicted[-1]
            explained = _describe_evictions(qualified_name(workload), [pod for _, pod in evicted])
            pressure = _find_evicting_condition(inspection.state, [pod for _, pod in evicted])
            relief = propose_for_condition(inspection.state, *pressure) if pressure else None
            yield _Report(workload, latest._replace(bad=explained), workload, len(evicted), relief)


def _find_top_owner(pod: Pod, workloads: dict[Key, Workload]) -> Key:
    """Return the workload of *pod*: its controller, or the Deployment or CronJob above that."""
    owner = pod.owner_key or ("Pod", pod.template.namespace, pod.name)
    parent = workloads[owner].owner_key if owner in workloads else None
    return parent if parent in workloads else owner


def _cron_job_reports(inspection: Inspection) -> Iterator[_Report]:
    """Yield the CronJobs that have had no success for several runs."""
    last_success_unix_s: dict[Key | None, float] = {}  # older clusters report no lastSuccessfulTime
    for job in inspection.cluster.workloads:
        if job.kind == "Job" and job.succeeded and job.finished_unix_s:
            last_success_unix_s[job.owner_key] = max(job.finished_unix_s, last_success_unix_s.get(job.owner_key, 0.0))
    for cron_job in inspection.cluster.workloads:
        if cron_job.cron is None:
            continue
        key, status = cron_job.full_key, cron_job.live or cron_job
        times = (status.last_success_unix_s, last_success_unix_s.get(key), status.created_unix_s)
        since_unix_s = max(filter(None, times), default=None)
        if since_unix_s and not cron_job.cron.suspend and _is_failing(inspection, status, since_unix_s):
            yield _Report(key, ReportedCondition(FAILING, since_unix_s=since_unix_s), key)


def _is_failing(inspection: Inspection, cron_job: Workload, since_unix_s: float) -> bool:
    """Return True if several runs were due after *since_unix_s*, and the next one is due too."""
    cron, age_s = cron_job.cron, measure_age_s(inspection.state, since_unix_s)
    if cron is None or cron.suspend or cron_job.last_schedule_unix_s is None or age_s < MIN_FAILING_S:
        return False
    try:
        schedule = Schedule(cron.schedule, cron.time_zone)
    except ValueError, KeyError:  # an unknown time zone
        return False
    due_unix_s = since_unix_s
    for _ in range(MIN_FAILED_RUNS + 1):
        due_unix_s = schedule.after(due_unix_s)
        if due_unix_s - since_unix_s > age_s:
            return False
    return due_unix_s <= cron_job.last_schedule_unix_s or age_s > MAX_RUN_S


def _is_limit_raised(pod: Pod, template: PodTemplate) -> bool:
    """Return True if the evicted *pod* exceeded a limit of its own, which is higher in the current *template*."""
    if _parse(pod).cause not in OWN_LIMITS:
        return False
    return ephemeral_storage_limit(template).max_bytes > ephemeral_storage_limit(pod.template).max_bytes


def _find_evicting_condition(state: ClusterState, pods: Sequence[Pod]) -> tuple[int, BadCondition] | None:
    """Return the row of the node whose full disk has evicted all *pods* and is still full, with its condition."""
    nodes = {pod.node_name for pod in pods}
    row = state.node_index.get(pods[0].node_name)
    if row is None or len(nodes) > 1 or any(_parse(pod).cause is not EvictionCause.NODE_DISK for pod in pods):
        return None
    conditions = (condition.bad for condition in state.nodes[row].bad_conditions)
    return next(((row, bad) for bad in conditions if bad.type == DISK_PRESSURE.condition), None)


def _describe_evictions(name: str, pods: Sequence[Pod]) -> BadCondition:
    """Return the most frequent cause and all fixes for the evicted *pods* of the workload *name*, given latest last."""
    by_cause = group_by(pods, lambda pod: _parse(pod).cause)
    causes = sorted(filter(_TEXTS.__contains__, by_cause), key=lambda cause: len(by_cause[cause]), reverse=True)
    if not causes:
        return EVICTED
    problem = _TEXTS[causes[0]].problem.format(part=_parse(by_cause[causes[0]][-1]).name)
    if len(causes) > 1:
        problem = f"{problem}, and other causes"
    fixes = [_describe_fix(name, by_cause[cause]) for cause in causes]
    return EVICTED._replace(problem=f"evicted ({problem})", fix=". ".join(fixes))


def _describe_fix(name: str, pods: Sequence[Pod]) -> str:
    """Return the fix for *pods*, which share a cause. A request is advised only where one was exceeded."""
    evictions = [_parse(pod) for pod in pods]
    eviction = next((eviction for eviction in reversed(evictions) if eviction.name), evictions[-1])
    sentences = [_TEXTS[eviction.cause].fix]
    if eviction.cause is EvictionCause.NODE_MEMORY and eviction.name:
        sentences = [_ABOVE_MEMORY_REQUEST]
    elif eviction.cause is EvictionCause.NODE_DISK and eviction.name:
        sentences.append(_ABOVE_DISK_REQUEST)
    elif eviction.cause is EvictionCause.EMPTY_DIR_LIMIT and pods[-1].template.limits.get(STORAGE):
        sentences.append(_ALSO_POD_LIMIT)
    nodes = listed(sorted({pod.node_name for pod in pods if pod.node_name}), MAX_NODES) or "its nodes"
    return ". ".join(sentences).format(name=name, nodes=nodes, part=eviction.name, amount=eviction.amount)


def _parse(pod: Pod) -> KubeletEviction:
    return parse_eviction_message(pod.eviction.message if pod.eviction else "")


def with_reported_trouble(inspection: Inspection, findings: Sequence[Finding]) -> list[Finding]:
    """Return *findings* with what the cluster reports of itself. A report that one of them explains joins that one."""
    merged = list(findings)
    for report in inspection.reports:
        if report.trouble is Trouble.STALLED:
            _add_stall(inspection, merged, report)
            continue
        subject = report.service or report.key
        outages = (position for position, finding in enumerate(merged) if finding.verdict >= Verdict.OUTAGE)
        same = [at for at in outages if merged[at].object == subject or report.full_key in merged[at].workloads]
        if not same or not (report.service or report.is_of_workload):
            merged.append(_report_finding(inspection, report))
        elif report.service:
            cause = merged[same[0]]
            merged[same[0]] = replace(cause, victims=", ".join(filter(None, (report.title, cause.victims))))
    for position in list(_find_blocking_pods(inspection, merged)):
        mechanism = "Its controller updates no further pod until the others are Ready."
        merged[position] = _as_stall(merged[position], mechanism)
    return merged


def _report_finding(inspection: Inspection, report: StatusReport) -> Finding:
    problem = STALLED if report.trouble is Trouble.STALLED else f"{report.trouble.value} now"
    is_stalled, reason = report.trouble is Trouble.STALLED, explain_report(inspection.state, report)
    finding = Finding.on(
        report.full_key,
        CONDITION,
        ERROR,
        problem,
        summary=f"{report.key}: {problem}" if is_stalled else f"{report.title} is {problem}",
        problem=problem,
        why=reason,
        explanation=f"{reason}.",
        fix=describe_next_step(report),
        workloads=(report.full_key,) if report.full_key in inspection.side.workloads else (),
        effect=EFFECTS.get(report.trouble, Verdict.DEGRADED),
        root_cause=report.full_key,
        weight=report.is_foundation_down,
    )
    return inspection.with_location(finding, [ObjectField(report.full_key)])


def _add_stall(inspection: Inspection, findings: list[Finding], report: StatusReport) -> None:
    """Reword those *findings* that say why the rollout of *report* is stalled, or else add one."""
    on_workload = [at for at, finding in enumerate(findings) if _is_about(inspection, finding, report.full_key)]
    causes = [at for at in on_workload if findings[at].stalls_rollout or findings[at].rule == NOT_READY]
    if not causes:
        findings.append(_report_finding(inspection, report))
    # The message only names the ReplicaSet, or repeats the cause.
    recorded = explain_report(inspection.state, replace(report, message=""))
    for position in causes:
        findings[position] = _as_stall(findings[position], f"{recorded}.")


def _is_about(inspection: Inspection, finding: Finding, workload: Key) -> bool:
    """Return True if *finding* is on *workload*, or on a ReplicaSet that stands in for it."""
    owners = inspection.side.workloads
    subjects = (key for key in finding.workloads if finding.object == qualified_name(key))
    return any(key == workload or (key in owners and owners[key].workload.owner_key == workload) for key in subjects)


def _find_blocking_pods(inspection: Inspection, findings: Sequence[Finding]) -> Iterator[int]:
    """Yield the positions of the *findings* on broken pods that hold up the update of a StatefulSet or DaemonSet.

    These kinds have no progress deadline, and so no condition for it.
    """
    for position, finding in enumerate(findings):
        if (finding.rule, finding.severity) != (NOT_READY, ERROR) or len(finding.workloads) != 1:
            continue
        [key] = finding.workloads
        owner = inspection.side.workloads.get(key)
        if owner and owner.workload.is_updating and not owner.workload.live and not explain_held_back(owner.workload):
            _, max_unavailable = rollout_bounds(inspection.side, key)
            if finding.weight >= max(max_unavailable, 1):
                yield position


def _as_stall(cause: Finding, evidence: str) -> Finding:
    """Return the finding that a rollout is stalled now because of *cause*. *evidence* is a sentence that shows it."""
    if cause.stalls_rollout:  # Its message is about the next rollout.
        message, mechanism = STALLED, cause.explanation
    else:
        message, mechanism = f"{STALLED}: {cause.message}", cause.explanation or f"{cause.problem or cause.message}."
    return replace(
        cause,
        severity=ERROR,
        effect=Verdict.DEGRADED,
        after=message,
        message=message,
        summary=f"{cause.object}: {STALLED}",
        problem=STALLED,
        explanation=f"{mechanism[:1].upper()}{mechanism[1:]} {evidence}".strip(),
        why=cause.why or mechanism.rstrip("."),
        stalls_rollout=False,
    )
