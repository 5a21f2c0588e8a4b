"""Findings of ``check`` on disruption budgets that block a drain: always, now, or at times."""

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
    """The workloads and pods without a controller whose budgets refuse their eviction."""
    side = inspection.side
    for key, guard, pods in _guarded(side) if inspection.cluster.disruption_budgets else ():
        guard = guard if guard.allowed or guard.is_ambiguous else strictest(side, guard)
        if guard.budgets and (verdict := _judged(inspection, key, guard, pods)):
            severity, text, why = verdict
            nodes = set(side.state.pod_node[pods].tolist()) - {PENDING}
            finding = Finding(
                object=name_of(key),
                rule=RULE,
                severity=severity,
                before="",
                after=guard.written,
                message=f"{text} ({why})",
                summary=f"a PDB blocks the eviction of {name_of(key)}",
                problem="PDB blocks every drain" if severity == ERROR else "PDB blocks drains at times",
                fix=_fix(side, key, guard),
                cause=guard.keys[0],
                root_cause=guard.keys[0],
                workloads=(key,),
                weight=len(nodes) or guard.pods,
            )
            field = "selector" if guard.is_ambiguous else bound_of(guard.budgets[0])[0]
            yield inspection.located(finding, [Place(guard.keys[0], ("spec", field))])


def _fix(side: Side, key: Key, guard: Guard) -> str:
    """Operators use PDBs to protect data, so never advise relaxing one that an operator may own."""
    owner = side.workloads.get(key)
    if owner is None or owner.workload.operator_owner or guard.budgets[0].owner:
        return f"Find out what PDB {guard.budgets[0].name} protects before you drain; an operator may own it"
    return guard.fix


def _guarded(side: Side) -> Iterator[tuple[Key, Guard, list[int]]]:
    """What a drain evicts and what does not end by itself, each with its guard and its pods."""
    state = side.state
    for key, owner in side.workloads.items():
        if key[0] in WITH_REPLICAS and owner.replicas:
            yield key, guard_of(side, key), side.pods[key]
    for pod in np.flatnonzero(state.pod_active & (state.pod_owner == NO_OWNER) & ~state.pod_static).tolist():
        key = "Pod", state.templates[state.pod_template[pod]].namespace, state.pod_names[pod]
        yield key, guard_of_pods(side, [pod]), [pod]


def _judged(inspection: Inspection, key: Key, guard: Guard, pods: Sequence[int]) -> tuple[str, str, str] | None:
    """Severity, effect and reason of the worst that *guard* does to a drain of the *pods* of *key*."""
    if guard.allowed:
        return _now(inspection, pods) or _at_minimum(inspection, key, guard) or _during_jobs(inspection, guard)
    state = inspection.state
    if guard.failure.startswith("jobs."):
        return WARNING, f"{NEVER} while a Job pod exists", guard.refusal
    budget = guard.budgets[0]
    is_for_role = (
        not (guard.is_ambiguous or guard.failure) and budget.selector and role_keys(state, budget.selector, pods)
    )
    if is_for_role and any(budget not in covering(state, pod) for pod in pods):
        return WARNING, "drains wait for a failover to another pod", guard.refusal
    return ERROR, NEVER, guard.refusal


def _now(inspection: Inspection, pods: Sequence[int]) -> tuple[str, str, str] | None:
    """A budget that holds one of *pods* for as long as others are not ready."""
    state = inspection.state
    started = (pod for pod in pods if not is_unguarded(state, pod))
    alike = {(int(state.pod_template[pod]), bool(state.pod_ready[pod])): pod for pod in started}
    for pod in alike.values():
        if (blocker := eviction_blocker(state, pod)) and blocker.code is ReasonCode.PDB_EXHAUSTED:
            status = budget_status(state, blocker.details["pdbs"][0])
            has = f"needs {counted(status.desired_healthy, 'ready pod')} and has {status.current_healthy}"
            return WARNING, f"{NEVER} until more pods are ready", f"PDB {blocker.object} {has}"
    return None


def _at_minimum(inspection: Inspection, key: Key, guard: Guard) -> tuple[str, str, str] | None:
    """A budget that allows nothing once an autoscaler has taken away all the replicas that it may."""
    autoscaler = inspection.autoscalers.get(key)
    if autoscaler is None or guard.budgets[1:]:
        return None
    fewest = guard.pods - inspection.side.workloads[key].replicas + max(1, autoscaler.least)
    if fewest < 1 or allowed_of(guard.budgets[0], fewest):
        return None
    text = f"{NEVER} while HPA {autoscaler.name} is at minReplicas"
    return WARNING, text, guard._replace(pods=fewest).refusal


def _during_jobs(inspection: Inspection, guard: Guard) -> tuple[str, str, str] | None:
    """A budget that goes by replicas and also selects the pods of Jobs, which have none."""
    for budget in filter(goes_by_scale, guard.budgets):
        owners = inspection.side.in_namespace.get(budget.namespace, ())
        jobs = (one for one in owners if one.kind in ("Job", "CronJob") and not one.workload.finished)
        if names := [one.name for one in jobs if budget.selector and budget.selector.matches(one.template.labels)]:
            why = f"PDB {budget.name} selects it, but {guard.written} requires a replica count"
            return WARNING, f"{NEVER} while a pod of {listed(names, 2)} exists", why
    return None
