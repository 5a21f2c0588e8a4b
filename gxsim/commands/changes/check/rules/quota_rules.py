"""Report ResourceQuotas that are too small for a workload's replicas, rollouts, Jobs or HPA.

Workloads are checked one at a time; ``gxsim headroom`` scales all HPAs at once.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from math import inf
from typing import NamedTuple

import numpy as np

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fit.placement.admission_denials import describe_required_resources
from gxsim.analysis.fit.placement.increments import find_pod_creators
from gxsim.analysis.fit.placement.unschedulable import explain_denial
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.unblock import FIRST_STEP
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.base.next_pod import EFFECTS, FINE, NO_SURGE, STUCK, rollout_bounds, rollout_effect
from gxsim.commands.changes.review.findings import ERROR, WARNING, Finding, Key, qualified_name
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.count_quotas import check_count_quota, counts_as, quotas_limiting
from gxsim.kube.controllers.volume.ephemeral_claims import claim_from_template, missing_ephemeral_claims
from gxsim.kube.controllers.workloads.missing_pods import missing_pods, next_pod
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState, Owner
from gxsim.kube.state.ownership import pods_by_top_owner
from gxsim.loader.source_locations import ObjectField
from gxsim.model.k8s.cluster import SCALABLE_KINDS, Claim
from gxsim.model.k8s.denial import QUOTA_UNSPECIFIED, Denial
from gxsim.model.k8s.status_reports import Trouble
from gxsim.util.units import counted, listed

RULE, QUOTA = "quota", "ResourceQuota"
REJECTED = {"CronJob": "the next run gets no pod", "Job": "the Job gets no pod"}
PODS, REPLICA_SETS, JOBS = "count/pods", "count/replicasets.apps", "count/jobs.batch"
REVISIONS = "count/controllerrevisions.apps"
# By workload kind, the quota resource and the kind of the object that each rollout or run creates.
CREATED_PER_ROLLOUT = {
    "Deployment": (REPLICA_SETS, "ReplicaSet"),
    "StatefulSet": (REVISIONS, "ControllerRevision"),
    "DaemonSet": (REVISIONS, "ControllerRevision"),
    "CronJob": (JOBS, "Job"),
}


def quota_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report the workloads whose pods, rollouts or Jobs a ResourceQuota blocks.

    Each is checked as it will be once terminating pods are gone, with all other workloads unchanged.
    """
    if not inspection.cluster.quotas:
        return
    state = inspection.state.copy()
    admission, makers, workload_pods = Admission(state), find_pod_creators(state), pods_by_top_owner(state)
    counts = ObjectCounts(inspection, admission)
    jobs = (row for row, owner in enumerate(state.owners) if owner.kind in ("Job", "CronJob"))
    busy = {state.owners[row].namespace for row in jobs if state.pod_active[workload_pods.get(row, [])].any()}
    for row, owner in enumerate(state.owners):
        if owner.parent != NO_OWNER or owner.deleted or not admission.quotas.get(owner.namespace):
            continue
        pods = [pod for pod in workload_pods[row] if state.pod_active[pod]]
        is_future_job = owner.full_key in inspection.future_jobs
        if not (wanted := 1 if is_future_job else _desired_pods(state, row, pods)):
            continue
        yield from _object_count_findings(inspection, counts, row)
        if is_future_job and owner.namespace in busy:  # running Job pods will free their share
            continue
        pods = [pod for pod in pods if state.pod_node[pod] != PENDING or not missing_ephemeral_claims(state, pod)]
        claims = _next_claims(state, row, len(pods))
        spare_pods, denial = admission.quota_headroom(state, makers[row], now=inf, claims=claims)
        pod_count_headroom = counts.headroom(owner.namespace, PODS)
        if pod_count_headroom and (denial is None or pod_count_headroom.more < spare_pods):
            _, spare_pods, denial = pod_count_headroom
        # The restart rule reports running pods that could not be recreated.
        if denial and (denial.exceeded_quota or (denial.rule == QUOTA_UNSPECIFIED and len(pods) < wanted)):
            max_pods = len(pods) + spare_pods
            yield from _pod_quota_findings(inspection, owner.full_key, denial, wanted=wanted, max_pods=max_pods)


def _desired_pods(state: ClusterState, row: int, pods: Sequence[int]) -> int:
    """Return the desired pod count of the workload in *row*, whose current pods are *pods*; 0 for Jobs."""
    owner = state.owners[row]
    if owner.kind == "DaemonSet":
        return len(pods) + sum(1 for _ in missing_pods(state, row, pods))
    return owner.replicas if owner.kind in SCALABLE_KINDS else 0


def _next_claims(state: ClusterState, row: int, pods: int) -> tuple[Claim, ...]:
    """Return the PVCs that one more pod would create, for the workload in *row* that has *pods* pods."""
    owner, workload = state.owners[row], state.owners[row].workload
    persistent = next_pod(state, row, workload.first_ordinal + pods).claims if workload.claim_templates else ()
    volumes = owner.template.ephemeral_volumes
    return *persistent, *(claim_from_template(state, volume, owner.namespace, volume.name) for volume in volumes)


def _object_count_findings(inspection: Inspection, counts: ObjectCounts, row: int) -> Iterator[Finding]:
    """Report an object-count quota that blocks the next or a later rollout or run of the workload in *row*."""
    key = inspection.state.owners[row].full_key
    if key[0] not in CREATED_PER_ROLLOUT:
        return
    resource, kind = CREATED_PER_ROLLOUT[key[0]]
    headroom, kept = counts.headroom(key[1], resource), counts.remaining_history(row)
    if headroom is None or headroom.more > kept:
        return
    what, field = ("run", "successfulJobsHistoryLimit") if kind == "Job" else ("rollout", "revisionHistoryLimit")
    text, clause = f"the next {what} cannot start", f" because it needs a new {kind}"
    needed = headroom.present + 1
    if headroom.more:
        text, clause = f"only {counted(headroom.more, f'more {what}')} can start", f" because {field} keeps old {kind}s"
        needed += kept
    limit = int(counts.quotas[key[1]][headroom.denial.rule_name].hard[resource].value)
    severity = WARNING if headroom.more else ERROR
    is_stalled = not headroom.more and _is_stalled(inspection, key)
    admitted, clause = (limit, needed, kind), "" if is_stalled else clause
    finding = _finding(inspection, key, headroom.denial, severity=severity, text=text, clause=clause, admitted=admitted)
    yield replace(finding, stalls_rollout=is_stalled)


def _is_stalled(inspection: Inspection, workload: Key) -> bool:
    """Return True if the status of *workload* says that its rollout is stalled now."""
    return any(report.full_key == workload and report.trouble is Trouble.STALLED for report in inspection.reports)


def _finding(
    inspection: Inspection,
    key: Key,
    denial: Denial,
    *,
    severity: str,
    text: str,
    clause: str,
    admitted: tuple[int, int, str],
) -> Finding:
    """Build the finding that a quota blocks the workload *key*. *admitted* is (number admitted, number needed, noun).

    *text* states the problem, and *clause* follows it in the full message only.
    """
    (limit, needed, noun), quota = admitted, (QUOTA, key[1], denial.rule_name)
    share = f"{limit} of {counted(needed, noun)}"
    if denial.exceeded_quota:
        why = f"ResourceQuota {denial.rule_name} admits {share}, limited by {listed(denial.resources)}"
        fix = f"Raise {listed(denial.resources)} in ResourceQuota {qualified_name(quota)}"
    else:
        why, fix = str(explain_denial(denial)), describe_required_resources(qualified_name(key), denial)
    unlocated = Finding.on_workload(
        key,
        RULE,
        severity,
        f"{text}{clause} ({why})",
        after=share,
        explanation="" if clause else f"{why[:1].upper()}{why[1:].rstrip('.')}.",  # the clause needs the whole message
        summary=f"{qualified_name(key)}: {text} under ResourceQuota {denial.rule_name}",
        problem=text,
        fix=fix,
        cause=quota,
        root_cause=quota,
        weight=needed - limit,
    )
    limit_field = ObjectField(quota, ("spec", "hard", *denial.resources[:1]))
    return inspection.with_location(unlocated, [limit_field, ObjectField(key)])


def _pod_quota_findings(
    inspection: Inspection, key: Key, denial: Denial, *, wanted: int, max_pods: int
) -> Iterator[Finding]:
    """Report the effects of a quota that admits at most *max_pods* pods of a workload that wants *wanted*."""

    def finding(severity: str, text: str, needed: int, clause: str = "", fix: Proposal | None = None) -> Finding:
        admitted = max_pods, needed, "pod"
        plain = _finding(inspection, key, denial, severity=severity, text=text, clause=clause, admitted=admitted)
        return replace(plain, fix=fix) if fix and fix.remedy is Remedy.RAISE_QUOTA and denial.exceeded_quota else plain

    if max_pods < wanted:
        text = REJECTED.get(key[0], "some replicas are rejected")
        fix = None if key[0] in REJECTED else inspection.unblocker.propose_for_rejected()
        yield replace(finding(ERROR, text, wanted, fix=fix), effect=Verdict.DEGRADED)
    if max_pods < wanted or key[0] in REJECTED:
        return
    surge, unavailable = rollout_bounds(inspection.side, key, wanted)
    if (effect := rollout_effect(max_pods - wanted, surge, unavailable)) != FINE:
        slower = ", so it takes pods down first" if effect == NO_SURGE else ", so it is slower"
        clause = " because maxUnavailable is 0" if effect == STUCK else slower
        if effect == STUCK and _is_stalled(inspection, key):
            clause = ""  # The finding becomes that of the stalled rollout, for which it must explain itself.
        fix = inspection.side.propose_for_rollout(key)
        on_rollout = finding(ERROR if effect == STUCK else WARNING, EFFECTS[effect], wanted + surge, clause, fix)
        if inspection.side.has_skipped_rollout(key):
            on_rollout = replace(on_rollout, fix=f"{on_rollout.fix}. {FIRST_STEP}")
        yield replace(on_rollout, stalls_rollout=effect == STUCK)
    if (autoscaler := inspection.autoscalers.get(key)) and max_pods < autoscaler.max_replicas:
        fix = inspection.side.propose_for_rollout(key, autoscaler.max_replicas)
        fix = fix and replace(fix, then=(), remains="")  # The rule on peaks counts the nodes.
        yield finding(WARNING, f"HPA {autoscaler.name} cannot reach maxReplicas", autoscaler.max_replicas, fix=fix)


class QuotaHeadroom(NamedTuple):
    """The number of objects *present*, how many *more* a quota admits, and the *denial* of the one after that."""

    present: int
    more: int
    denial: Denial


class ObjectCounts:
    """Object counts per namespace, including empty ReplicaSets and finished Jobs and pods."""

    def __init__(self, inspection: Inspection, admission: Admission):
        self.inspection, self.quotas, state = inspection, admission.quotas, inspection.state
        self._total, self._transient = Counter[tuple[str, str]](), Counter[tuple[str, str]]()
        self._retained = Counter[int]()  # by the workload's row index
        for row, owner in enumerate(state.owners):
            if counts_as(owner, "ReplicaSet") or counts_as(owner, "Job"):
                key = owner.namespace, JOBS if owner.kind == "Job" else REPLICA_SETS
                self._total[key] += 1
                self._transient[key] += _is_transient_job(owner)
                self._retained[owner.parent] += not _is_transient_job(owner)
            elif owner.kind in ("StatefulSet", "DaemonSet") and not owner.deleted:
                self._total[owner.namespace, REVISIONS] += 1
                self._retained[row] = 1
        revisions = Counter((key[1], REVISIONS) for key in inspection.documents if key[0] == "ControllerRevision")
        self._total |= revisions
        for pod in np.flatnonzero(state.pod_exists).tolist():
            key = state.template_of(pod).namespace, PODS
            self._total[key] += 1
            self._transient[key] += bool(state.pod_terminating[pod])

    def headroom(self, namespace: str, resource: str) -> QuotaHeadroom | None:
        """Return the headroom for the quota *resource* in *namespace*, or None if no quota limits it.

        The quota's status is used too, because it counts objects that a snapshot leaves out.
        """
        if not (quotas := quotas_limiting(self.quotas.get(namespace, {}).values(), resource)):
            return None
        keys = (("ResourceQuota", namespace, quota.name) for quota in quotas)
        used = (self.inspection.read_field(key, "status", "used", resource) for key in keys)
        shown = [int(text) for text in map(str, used) if text.isdecimal() and resource != PODS]
        present = max([self._total[namespace, resource], *shown]) - self._transient[namespace, resource]
        more = max(0, min(int(quota.hard[resource].value) for quota in quotas) - present)
        denial = check_count_quota(quotas, resource, present + more)
        return QuotaHeadroom(present, more, denial) if denial else None

    def remaining_history(self, row: int) -> int:
        """Return how many more objects the workload in *row* will retain before its history limit is reached."""
        owner = self.inspection.state.owners[row]
        if cron := owner.workload.cron:
            kept = cron.successful_history if owner.workload.ttl_s is None else 0
        else:
            limit = self.inspection.read_field(owner.full_key, "spec", "revisionHistoryLimit")
            default = self.inspection.case.model.control_plane.revision_history_limit
            kept = 1 + (limit if isinstance(limit, int) else default)
        return max(0, kept - self._retained[row])


def _is_transient_job(owner: Owner) -> bool:
    """Return True if *owner* is a Job that may be deleted before the next run of a CronJob."""
    workload = owner.workload
    is_active_run = owner.parent != NO_OWNER and not workload.finished
    return owner.kind == "Job" and (workload.ttl_s is not None or is_active_run)
