"""Report the effects of a change on PDBs, ResourceQuotas, LimitRanges and Service selectors."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import cache

from gxsim.analysis.fit.placement.admission_denials import describe_quota_fix
from gxsim.analysis.fit.placement.unschedulable import explain_denial
from gxsim.analysis.fixes.remediation.changes import allow_one_eviction
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.unblock import FIRST_STEP
from gxsim.commands.changes.diff.rules.unready_pods import propose_for_quota
from gxsim.commands.changes.diff.rules.workload import WorkloadChange, existing_workloads, new_jobs, new_workloads
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.next_pod import (
    EFFECTS,
    FINE,
    NOT_REPLACED,
    SMALLER_SURGE,
    STUCK,
    next_pod_denial,
    rollout_bounds,
    rollout_effect,
)
from gxsim.commands.changes.review.base.pdb_status import PDB_KIND, PdbCoverage, find_pdb_fix, workload_pdb_coverage
from gxsim.commands.changes.review.findings import (
    ERROR,
    WARNING,
    Finding,
    Key,
    qualified_name,
    unmatched_selector_finding,
)
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.state.cluster_state import ClusterState
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.model.k8s.denial import Denial
from gxsim.util.units import listed

LIMIT_KINDS = ("ResourceQuota", "LimitRange")


def pdb_and_quota_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report new effects of PDBs and quotas on workloads, and Services or PDBs that newly select no pod."""
    for key in (key for key in change.affected_workloads if key[0] in SCALABLE_KINDS):
        yield from _pdb_findings(change, key)
    admission, policies = cache(Admission), [key for key in change.edits if key[0] in LIMIT_KINDS]
    for pair in existing_workloads(change):
        if pair.key[0] == "Job" or not _has_limits(change.new, pair.key[1]):
            continue
        edited_limits = [key for key in policies if key[1] == pair.key[1]]
        whole_surge = bool(edited_limits) or pair.key in change.edits
        effect, denial = _admission_effect(change.new, admission, pair.key, whole_surge=whole_surge)
        if denial and effect > _admission_effect(change.old, admission, pair.old_key, whole_surge=whole_surge)[0]:
            yield _quota_finding(pair, effect, denial, edited_limits)
    unready = {row.workload.key for row in change.rollout.unready}  # reported by the rollout rule
    for pair in new_workloads(change):
        if pair.key[0] == "Deployment" and pair.key not in unready and _has_limits(change.new, pair.key[1]):
            effect, denial = _admission_effect(change.new, admission, pair.key, whole_surge=False)
            if denial and effect >= STUCK:
                yield replace(_quota_finding(pair, effect, denial, ()), severity=WARNING)
    for pair in new_jobs(change):
        state = change.new.state
        if denial := next_pod_denial(state, admission(state), state.owners.index(pair.new)):
            yield pair.finding("quota", ERROR, ("", "refused"), "pods are rejected", detail=str(explain_denial(denial)))
    if not change.is_restart:
        yield from _unmatched_selector_findings(change)


def _pdb_findings(change: ReviewedChange, key: Key) -> Iterator[Finding]:
    """Report a workload whose PDBs newly block drains, or protect fewer of its pods."""
    old, new = workload_pdb_coverage(change.old, change.old_key(key)), workload_pdb_coverage(change.new, key)
    if not (change.new.pods[key] or key in change.workloads_without_pods) or not (old.pdbs or new.pdbs):
        return
    names = listed([pdb.name for pdb in new.pdbs or old.pdbs])
    if new.pdbs and not new.allowed and (old.allowed or not old.pdbs):
        rule, severity = "drain", ERROR
        text = "drains are now blocked"
        detail = str(new.block_reason)
    elif old.allowed < old.pods and not new.pdbs:
        rule, severity = "budget", ERROR
        still_exists = any(
            (pdb.namespace, pdb.name) == old.keys[0][1:] for pdb in change.new.state.cluster.disruption_budgets
        )
        how = "no longer selects them" if still_exists else "removed"
        text = "a drain may now evict all its pods at once"
        detail = f"PDB {names} {how}"
    elif (
        old.pdbs and new.allowed > old.allowed and old.limit_text != new.limit_text and new.allowed >= min(2, new.pods)
    ):
        rule, severity = "budget", ERROR if new.allowed >= new.pods > 1 else WARNING
        pods = "all its pods" if new.allowed >= new.pods else f"{new.allowed} of {new.pods} pods"
        text = f"a drain may now evict {pods} at once"
        detail = f"PDB {names}: {old.limit_text} → {new.limit_text}"
    else:
        return
    finding = WorkloadChange(change, key).finding(
        rule,
        severity,
        (old.limit_text, new.limit_text),
        text,
        detail=detail,
        problem=text if rule == "drain" else "",
        fix=_find_drain_fix(change, key, new) if rule == "drain" else "",
    )
    yield replace(finding, cause=change.edits.first((*new.keys, *old.keys, key)))


def _find_drain_fix(change: ReviewedChange, key: Key, coverage: PdbCoverage) -> Proposal | str:
    """Return the fix for a newly blocked drain. Nobody should plan downtime around a PDB that they are writing now."""
    fix = find_pdb_fix(change.new, key, coverage)
    needs_downtime = isinstance(fix, Proposal) and fix.remedy is Remedy.EVICTION_WITH_DOWNTIME
    if needs_downtime and coverage.keys[0] in change.edits and (changes := allow_one_eviction(coverage.pdbs[0])):
        return Proposal(Remedy.CHANGE, qualified_name(key), changes=changes, remains="A drain then stops its only pod")
    return fix


def _has_limits(side: ClusterView, namespace: str) -> bool:
    policies = (*side.state.cluster.quotas, *side.state.cluster.limit_ranges)
    return any((manifest["metadata"].get("namespace") or "default") == namespace for manifest in policies)


def _admission_effect(
    side: ClusterView, get_admission: Callable[[ClusterState], Admission], key: Key, *, whole_surge: bool
) -> tuple[int, Denial | None]:
    """Return the effect of admission on the workload's next rollout or replacement pod, and the denial behind it.

    The effect ranges from FINE to NOT_REPLACED, and higher is worse. For a CronJob, the next pod is tested. Unless
    *whole_surge* is set, only the first surge pod is.
    """
    state, pods, admission = side.state, side.pods[key], get_admission(side.state)
    if not pods:
        is_cron_job = key[0] == "CronJob"
        denial = next_pod_denial(state, admission, state.owners.index(side.workloads[key])) if is_cron_job else None
        return NOT_REPLACED if denial else FINE, denial
    owner = int(state.pod_owner[pods[-1]])
    surge, unavailable = rollout_bounds(side, key)
    if not (denial := next_pod_denial(state, admission, owner)):
        spare_pods, denial = admission.quota_headroom(state, owner, now=0.0) if whole_surge else (0, None)
        return (SMALLER_SURGE, denial) if denial and spare_pods < surge else (FINE, None)
    after_deletion = state.copy()
    after_deletion.delete(pods[-1])
    if replacement_denial := next_pod_denial(after_deletion, Admission(after_deletion), owner):
        return NOT_REPLACED, replacement_denial
    return rollout_effect(0, surge, unavailable), denial


def _quota_finding(pair: WorkloadChange, effect: int, denial: Denial, policies: Sequence[Key]) -> Finding:
    """Build the quota finding.

    A reduced surge is an error only if one of the edited *policies* causes it, rather than the growth of the workload.
    """
    what = "the next pod is rejected" if pair.key[0] == "CronJob" else EFFECTS[effect]
    causes = sorted(policies, key=lambda key: (key[2] != denial.exceeded_quota, LIMIT_KINDS.index(key[0])))
    causes = [key for key in causes if key[0] == "LimitRange" or not _is_only_raised(pair.change, key, denial)]
    is_error = effect >= STUCK or any(key[2] == denial.exceeded_quota or key[0] == "LimitRange" for key in causes)
    cause, detail = pair.change.edits.first((*causes, pair.key)), str(explain_denial(denial))
    finding = pair.finding(
        "quota", ERROR if is_error else WARNING, ("admitted", "refused"), what, detail=detail, cause=cause
    )
    if denial.exceeded_quota and denial.resources:
        quota = f"{pair.key[1]}/{denial.exceeded_quota}"
        proposal = propose_for_quota(pair.change, pair.key) or pair.change.new.propose_for_rollout(pair.key)
        fix = proposal or describe_quota_fix(quota, denial.resources)
        if not proposal and pair.change.new.has_skipped_rollout(pair.key):
            fix = f"{fix}. {FIRST_STEP}"
        return replace(finding, fix=fix)
    return finding


def _is_only_raised(change: ReviewedChange, quota: Key, denial: Denial) -> bool:
    """Return True if the edited *quota* had each limit that *denial* names before, and none of them is lower now."""
    old, new = (Admission(side.state).quotas[quota[1]].get(quota[2]) for side in (change.old, change.new))
    if old is None or new is None or replace(old, hard=new.hard) != new:
        return False
    limits = (name for name in denial.resources if name in new.hard)
    return all(name in old.hard and old.hard[name].value <= new.hard[name].value for name in limits)


def _selecting_nothing(side: ClusterView, namespaces: set[str]) -> set[Key]:
    """Return the Services and PDBs in *namespaces* whose selector matches no pod or pod template."""
    state, pods = side.state, side.selectable
    selectors = {("Service", service.namespace, service.name): service.selector for service in state.cluster.services}
    pdbs = (pdb for pdb in state.cluster.disruption_budgets if not pdb.owner)  # an operator deletes its own
    selectors |= {(PDB_KIND, pdb.namespace, pdb.name): pdb.selector for pdb in pdbs}
    return {
        key
        for key, selector in selectors.items()
        if key[1] in namespaces and selector is not None and not pods.selects_any(selector, [key[1]])
    }


def _unmatched_selector_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Warn of Services and PDBs that newly select no pod, unless an outage of the Service is already reported."""
    namespaces = {namespace for _, namespace, _ in change.edits}
    unmatched = _selecting_nothing(change.new, namespaces)
    reported = {gap.name for gap in change.rollout.interrupted}
    for key in sorted(unmatched - _selecting_nothing(change.old, namespaces) if unmatched else ()):
        if key[0] == PDB_KIND or qualified_name(key) not in reported:
            yield unmatched_selector_finding(
                key, "PDB" if key[0] == PDB_KIND else key[0], summary=f"{key[0]} {qualified_name(key)}"
            )
