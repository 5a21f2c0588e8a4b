"""Report PDBs that block node drains: always, at present, or only at times."""

from collections.abc import Iterator, Sequence

import numpy as np

from gxsim.analysis.outage.roles import role_keys
from gxsim.analysis.state.pdb_eviction import eviction_blocker
from gxsim.commands.changes.review.base.change import ClusterView
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.base.pdb_status import (
    PdbCoverage,
    allowed_evictions,
    find_pdb_fix,
    pdb_limit,
    pod_pdb_coverage,
    strictest_pdb,
    workload_pdb_coverage,
)
from gxsim.commands.changes.review.findings import ERROR, WARNING, Finding, Key, qualified_name
from gxsim.kube.controllers.disruption.eviction import can_ignore_pdb
from gxsim.kube.controllers.disruption.pdb import compute_pdb_status, pdbs_for_pod, uses_controller_scale
from gxsim.kube.state import NO_OWNER, PENDING
from gxsim.loader.scenario.targets import map_replica_sets
from gxsim.loader.source_locations import ObjectField
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.simulation.reasons import ReasonCode
from gxsim.util.units import counted, listed

RULE = "drain"
DRAINS_BLOCKED = "drains are blocked"


def drain_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report the workloads and bare pods whose PDBs block their eviction."""
    side, deployments = inspection.side, map_replica_sets(inspection.side.state)
    for key, coverage, pods in _evictable_workloads(side) if inspection.cluster.disruption_budgets else ():
        coverage = coverage if coverage.allowed or coverage.is_ambiguous else strictest_pdb(side, coverage)
        if coverage.pdbs and (blocker := _find_blocker(inspection, key, coverage, pods)):
            severity, text, why = blocker
            nodes = set(side.state.pod_node[pods].tolist()) - {PENDING}
            name = qualified_name(key)
            finding = Finding.on_workload(
                key,
                RULE,
                severity,
                f"{text} ({why})",
                after=coverage.limit_text,
                summary=f"a PDB blocks the eviction of {deployments.get(name, name)}",
                problem="PDB blocks every drain of its node" if severity == ERROR else "PDB blocks drains at times",
                fix=find_pdb_fix(side, key, coverage),
                cause=coverage.keys[0],
                root_cause=coverage.keys[0],
                weight=len(nodes) or coverage.pods,
            )
            field = "selector" if coverage.is_ambiguous else pdb_limit(coverage.pdbs[0])[0]
            yield inspection.with_location(finding, [ObjectField(coverage.keys[0], ("spec", field))])


def _evictable_workloads(side: ClusterView) -> Iterator[tuple[Key, PdbCoverage, list[int]]]:
    """Yield each replicated workload and bare pod with its PDB coverage and its pods."""
    state = side.state
    for key, owner in side.workloads.items():
        if key[0] in SCALABLE_KINDS and owner.replicas:
            yield key, workload_pdb_coverage(side, key), side.pods[key]
    for pod in np.flatnonzero(state.pod_active & (state.pod_owner == NO_OWNER) & ~state.pod_static).tolist():
        key = "Pod", state.template_of(pod).namespace, state.pod_names[pod]
        yield key, pod_pdb_coverage(side, [pod]), [pod]


def _find_blocker(
    inspection: Inspection, key: Key, coverage: PdbCoverage, pods: Sequence[int]
) -> tuple[str, str, str] | None:
    """Return (severity, effect, reason) for the worst way in which the PDBs block a drain, or None."""
    if coverage.allowed:
        return (
            _blocked_now(inspection, pods)
            or _blocked_at_min_replicas(inspection, key, coverage)
            or _blocked_by_jobs(inspection, coverage)
        )
    state = inspection.state
    if coverage.failure.startswith("jobs."):
        return WARNING, f"{DRAINS_BLOCKED} while a Job pod exists", coverage.block_reason
    pdb = coverage.pdbs[0]
    is_for_role = (
        not (coverage.is_ambiguous or coverage.failure) and pdb.selector and role_keys(state, pdb.selector, pods)
    )
    if is_for_role and any(pdb not in pdbs_for_pod(state, pod) for pod in pods):
        return WARNING, "drains wait for a failover to another pod", coverage.block_reason
    return ERROR, DRAINS_BLOCKED, coverage.block_reason


def _blocked_now(inspection: Inspection, pods: Sequence[int]) -> tuple[str, str, str] | None:
    """Return (severity, effect, reason) if a PDB blocks the eviction of one of *pods* until more pods are ready."""
    state = inspection.state
    started = (pod for pod in pods if not can_ignore_pdb(state, pod))
    representatives = {(int(state.pod_template[pod]), bool(state.pod_ready[pod])): pod for pod in started}
    for pod in representatives.values():
        if (blocker := eviction_blocker(state, pod)) and blocker.code is ReasonCode.PDB_EXHAUSTED:
            status = compute_pdb_status(state, blocker.details["pdbs"][0])
            shortfall = f"needs {counted(status.desired_healthy, 'ready pod')} and has {status.current_healthy}"
            return WARNING, f"{DRAINS_BLOCKED} until more pods are ready", f"PDB {blocker.object} {shortfall}"
    return None


def _blocked_at_min_replicas(inspection: Inspection, key: Key, coverage: PdbCoverage) -> tuple[str, str, str] | None:
    """Return (severity, effect, reason) if the PDB allows no eviction once the HPA has scaled to minReplicas."""
    autoscaler = inspection.autoscalers.get(key)
    if autoscaler is None or coverage.pdbs[1:]:
        return None
    fewest = coverage.pods - inspection.side.workloads[key].replicas + max(1, autoscaler.min_replicas)
    if fewest < 1 or allowed_evictions(coverage.pdbs[0], fewest):
        return None
    text = f"{DRAINS_BLOCKED} while HPA {autoscaler.name} is at minReplicas"
    return WARNING, text, coverage._replace(pods=fewest).block_reason


def _blocked_by_jobs(inspection: Inspection, coverage: PdbCoverage) -> tuple[str, str, str] | None:
    """Return (severity, effect, reason) if a PDB that needs a replica count also selects Job pods, which have none."""
    for pdb in filter(uses_controller_scale, coverage.pdbs):
        owners = inspection.side.workloads_by_namespace.get(pdb.namespace, ())
        jobs = (owner for owner in owners if owner.kind in ("Job", "CronJob") and not owner.workload.finished)
        if names := [job.name for job in jobs if pdb.selector and pdb.selector.matches(job.template.labels)]:
            why = f"PDB {pdb.name} selects it, but {coverage.limit_text} requires a replica count"
            return WARNING, f"{DRAINS_BLOCKED} while a pod of {listed(names, 2)} exists", why
    return None
