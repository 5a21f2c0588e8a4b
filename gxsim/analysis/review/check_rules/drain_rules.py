"""Report PDBs that block node drains: always, at present, or only at times."""

from collections.abc import Iterator, Sequence

import numpy as np

from gxsim.analysis.core.eviction import eviction_blocker
from gxsim.analysis.outage.roles import role_keys
from gxsim.analysis.rbac.pod_groups import Place
from gxsim.analysis.review.base.change import Side
from gxsim.analysis.review.base.inspection import Inspection
from gxsim.analysis.review.base.pdb_status import (
    Guard,
    allowed_of,
    bound_of,
    guard_of,
    guard_of_pods,
    strictest,
)
from gxsim.analysis.review.findings import ERROR, WARNING, Finding, Key, name_of
from gxsim.kube.controllers.disruption.eviction import is_unguarded
from gxsim.kube.controllers.disruption.pdb import budget_status, covering, goes_by_scale
from gxsim.kube.state import NO_OWNER, PENDING
from gxsim.model.k8s.cluster import WITH_REPLICAS
from gxsim.simulation.reasons import ReasonCode
from gxsim.util.units import counted, listed

RULE = "drain"
NEVER = "drains are blocked"


def drain_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report the workloads and bare pods whose PDBs block their eviction."""
    side = inspection.side
    for key, coverage, pods in _guarded(side) if inspection.cluster.disruption_budgets else ():
        coverage = coverage if coverage.allowed or coverage.is_ambiguous else strictest(side, coverage)
        if coverage.budgets and (blocker := _judged(inspection, key, coverage, pods)):
            severity, text, why = blocker
            nodes = set(side.state.pod_node[pods].tolist()) - {PENDING}
            finding = Finding(
                object=name_of(key),
                rule=RULE,
                severity=severity,
                before="",
                after=coverage.written,
                message=f"{text} ({why})",
                summary=f"a PDB blocks the eviction of {name_of(key)}",
                problem="PDB blocks every drain" if severity == ERROR else "PDB blocks drains at times",
                fix=_fix(side, key, coverage),
                cause=coverage.keys[0],
                root_cause=coverage.keys[0],
                workloads=(key,),
                weight=len(nodes) or coverage.pods,
            )
            field = "selector" if coverage.is_ambiguous else bound_of(coverage.budgets[0])[0]
            yield inspection.located(finding, [Place(coverage.keys[0], ("spec", field))])


def _fix(side: Side, key: Key, coverage: Guard) -> str:
    """Suggest a fix, but never advise relaxing a PDB that an operator may own: operators use them to protect data."""
    owner = side.workloads.get(key)
    if owner is None or owner.workload.operator_owner or coverage.budgets[0].owner:
        return f"Find out what PDB {coverage.budgets[0].name} protects; an operator may own it"
    return coverage.fix


def _guarded(side: Side) -> Iterator[tuple[Key, Guard, list[int]]]:
    """Yield each replicated workload and bare pod with its PDB coverage and its pods."""
    state = side.state
    for key, owner in side.workloads.items():
        if key[0] in WITH_REPLICAS and owner.replicas:
            yield key, guard_of(side, key), side.pods[key]
    for pod in np.flatnonzero(state.pod_active & (state.pod_owner == NO_OWNER) & ~state.pod_static).tolist():
        key = "Pod", state.templates[state.pod_template[pod]].namespace, state.pod_names[pod]
        yield key, guard_of_pods(side, [pod]), [pod]


def _judged(inspection: Inspection, key: Key, coverage: Guard, pods: Sequence[int]) -> tuple[str, str, str] | None:
    """Return (severity, effect, reason) for the worst way in which the PDBs block a drain, or None."""
    if coverage.allowed:
        return _now(inspection, pods) or _at_minimum(inspection, key, coverage) or _during_jobs(inspection, coverage)
    state = inspection.state
    if coverage.failure.startswith("jobs."):
        return WARNING, f"{NEVER} while a Job pod exists", coverage.refusal
    pdb = coverage.budgets[0]
    is_for_role = (
        not (coverage.is_ambiguous or coverage.failure) and pdb.selector and role_keys(state, pdb.selector, pods)
    )
    if is_for_role and any(pdb not in covering(state, pod) for pod in pods):
        return WARNING, "drains wait for a failover to another pod", coverage.refusal
    return ERROR, NEVER, coverage.refusal


def _now(inspection: Inspection, pods: Sequence[int]) -> tuple[str, str, str] | None:
    """Return (severity, effect, reason) if a PDB blocks the eviction of one of *pods* until more pods are ready."""
    state = inspection.state
    started = (pod for pod in pods if not is_unguarded(state, pod))
    representatives = {(int(state.pod_template[pod]), bool(state.pod_ready[pod])): pod for pod in started}
    for pod in representatives.values():
        if (blocker := eviction_blocker(state, pod)) and blocker.code is ReasonCode.PDB_EXHAUSTED:
            status = budget_status(state, blocker.details["pdbs"][0])
            shortfall = f"needs {counted(status.desired_healthy, 'ready pod')} and has {status.current_healthy}"
            return WARNING, f"{NEVER} until more pods are ready", f"PDB {blocker.object} {shortfall}"
    return None


def _at_minimum(inspection: Inspection, key: Key, coverage: Guard) -> tuple[str, str, str] | None:
    """Return (severity, effect, reason) if the PDB allows no eviction once the HPA has scaled to minReplicas."""
    autoscaler = inspection.autoscalers.get(key)
    if autoscaler is None or coverage.budgets[1:]:
        return None
    fewest = coverage.pods - inspection.side.workloads[key].replicas + max(1, autoscaler.least)
    if fewest < 1 or allowed_of(coverage.budgets[0], fewest):
        return None
    text = f"{NEVER} while HPA {autoscaler.name} is at minReplicas"
    return WARNING, text, coverage._replace(pods=fewest).refusal


def _during_jobs(inspection: Inspection, coverage: Guard) -> tuple[str, str, str] | None:
    """Return (severity, effect, reason) if a PDB that needs a replica count also selects Job pods, which have none."""
    for pdb in filter(goes_by_scale, coverage.budgets):
        owners = inspection.side.in_namespace.get(pdb.namespace, ())
        jobs = (owner for owner in owners if owner.kind in ("Job", "CronJob") and not owner.workload.finished)
        if names := [job.name for job in jobs if pdb.selector and pdb.selector.matches(job.template.labels)]:
            why = f"PDB {pdb.name} selects it, but {coverage.written} requires a replica count"
            return WARNING, f"{NEVER} while a pod of {listed(names, 2)} exists", why
    return None
