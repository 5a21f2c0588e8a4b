"""Report PDBs that block node drains, and the applications that a routine replacement of nodes takes down."""

import math
from collections.abc import Callable, Iterator, Sequence
from enum import Enum, auto
from functools import partial
from typing import NamedTuple

import numpy as np

from gxsim.analysis.base.runs.failures import BEGIN_S
from gxsim.analysis.base.runs.runner import CompletedRun, RunSpec, SimulationStart, create_simulation
from gxsim.analysis.base.runs.work_budget import WorkBudget, estimate_work
from gxsim.analysis.base.state.pdb_eviction import eviction_blocker
from gxsim.analysis.failures.outage.find_impacts import find_impacts, outage_impacts
from gxsim.analysis.failures.outage.impact import Impact, is_election
from gxsim.analysis.failures.outage.roles import role_keys
from gxsim.analysis.questions.drain.blockers import observe_drain_run
from gxsim.analysis.questions.drain.upgrade import DEFAULT_REBOOT_S
from gxsim.analysis.questions.drain.upgrade_run import SETTLE_S, with_replacements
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
from gxsim.kube.decode.pods import epoch_s
from gxsim.kube.node_pools.drift import EXPIRED, DriftedNode
from gxsim.kube.node_pools.upgrades import find_drain_policy
from gxsim.kube.state import NO_OWNER, PENDING
from gxsim.loader.scenario.targets import map_replica_sets
from gxsim.loader.source_locations import ObjectField
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.model.k8s.node_pool import Cloud, NodePool, Scaler
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.graph import Vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.drift import DriftReplacement, ExpiryReplacement
from gxsim.simulation.reasons import ReasonCode
from gxsim.simulation.upgrade import RollingUpgrade
from gxsim.util.nested_fields import field_at
from gxsim.util.rng import Streams
from gxsim.util.units import counted, human_duration, listed

RULE = "drain"
DRAINS_BLOCKED = "drains are blocked"
LATEST = "@latest"  # such an alias follows each AMI release (karpenter.sh/docs/tasks/managing-amis)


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
    is_plain = not (coverage.is_ambiguous or coverage.failure)
    is_for_role = is_plain and pdb.selector and role_keys(state, pdb.selector, pods)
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


class Trigger(Enum):
    """Why the nodes of a pool are replaced without any change to the manifests."""

    IMAGE = auto()
    EXPIRY = auto()
    UPGRADE = auto()


class Replacement(NamedTuple):
    """The replacement of the *nodes* (rows) of *pool*. *setting* is the value that causes the *trigger*, if any."""

    pool: NodePool
    nodes: frozenset[int]
    trigger: Trigger
    setting: str = ""

    @property
    def title(self) -> str:
        """The event in a few words."""
        if self.trigger is Trigger.IMAGE:
            return f"the next AMI ({self.setting})"
        if self.trigger is Trigger.EXPIRY:
            return f"node expiry ({self.setting})"
        return f"the next {self.pool.cloud} node upgrade"


class Unprotected(NamedTuple):
    """A replicated Service, workload or quorum whose PDBs allow the eviction of more *pods* than it can spare."""

    subject: Vertex
    workload: Key
    pods: Sequence[int]
    coverage: PdbCoverage


def node_replacement_findings(inspection: Inspection) -> Iterator[Finding]:
    """Warn of each replicated workload that a new node image, node expiry or an upgrade takes down."""
    budget, reported, skipped = WorkBudget(), set[Key](), set[Key]()
    for replacement in _list_replacements(inspection) if inspection.has_all_nodes else ():
        candidates = [entry for entry in _find_unprotected(inspection, replacement) if entry.workload not in reported]
        if not candidates:
            continue
        nodes = _choose_nodes(inspection, candidates, budget)
        impacts = _rehearse(inspection, replacement, nodes)
        down = {impact.vertex: impact for impact in impacts if impact.is_felt and impact.outage}
        for candidate in candidates:
            key, impact = candidate.workload, down.get(candidate.subject)
            if impact and impact.outage and impact.outage.is_direct and not is_election(impact):
                if key not in reported:
                    yield _replacement_finding(inspection, replacement, candidate, impact)
                reported.add(key)
            elif not set(inspection.state.pod_node[candidate.pods].tolist()) <= set(nodes):
                skipped.add(key)
    if count := len(skipped - reported):
        subject = f"node replacement takes down none of {counted(count, 'further workload')} without a strict PDB"
        reason = "gxsim drain --all --surge 1 replaces every node"
        inspection.notes.append(Note(category=ASSUMED, subject=subject, reason=reason, first=True))


def _list_replacements(inspection: Inspection) -> Iterator[Replacement]:
    """Yield each way in which a pool's nodes are routinely replaced. The zonal groups of a GKE pool count as one."""
    pools = inspection.cluster.node_pools
    for pool in {pool.family: pool for pool in pools}.values():
        groups = [group for group in pools if group.family == pool.family]
        ready = ((row, node) for row, node in enumerate(inspection.state.nodes) if node.ready)
        nodes = frozenset(row for row, node in ready if any(group.has(node) for group in groups))
        if pool.disruption:
            if alias := _find_floating_image(inspection, pool):
                yield Replacement(pool, nodes, Trigger.IMAGE, alias)
            if (expiry_s := pool.disruption.expire_after_s) < math.inf:
                yield Replacement(pool, nodes, Trigger.EXPIRY, f"expireAfter {expiry_s / 3600:g}h")
        elif pool.scaler is not Scaler.KARPENTER and pool.cloud is not Cloud.OTHER:
            yield Replacement(pool, nodes, Trigger.UPGRADE)


def _find_floating_image(inspection: Inspection, pool: NodePool) -> str:
    """Return the alias or name pattern by which the EC2NodeClass of *pool* selects future AMIs, or ""."""
    terms = inspection.read_field(("EC2NodeClass", "", pool.node_class), "spec", "amiSelectorTerms")
    for term in terms if isinstance(terms, list) else ():
        alias, name = (str(field_at(term, field) or "") for field in ("alias", "name"))
        if alias.endswith(LATEST) or "*" in name:
            return alias or name
    return ""


def _find_unprotected(inspection: Inspection, replacement: Replacement) -> list[Unprotected]:
    """List what *replacement* may take down although it has a spare pod, most likely first."""
    points, state, unprotected = inspection.single_points, inspection.state, []
    for subject, (members, spare) in points.members.items():
        if spare < 1 or not isinstance(subject, Vertex) or subject.key in points.leader_services:
            continue
        pods = [pod for pod in members if state.pod_node[pod] in replacement.nodes]
        if len(pods) <= spare or points.workloads[pods[0]].kind == "DaemonSet":
            continue
        coverage = pod_pdb_coverage(inspection.side, list(members))
        if coverage.allowed > spare and not inspection.side.classifier.is_background(subject):
            unprotected.append(Unprotected(subject, points.workloads[pods[0]], pods, coverage))

    def rank(entry: Unprotected) -> tuple[bool, float, int]:
        containers = state.template_of(entry.pods[0]).containers
        probes = (probe for container in containers for probe in (container.startup_probe, container.readiness_probe))
        nodes = len(set(state.pod_node[entry.pods].tolist()))
        return nodes > 1, -sum(probe.initial_delay_s for probe in probes if probe) / nodes, nodes

    return sorted(unprotected, key=lambda entry: (rank(entry), entry.subject))


def _choose_nodes(inspection: Inspection, candidates: Sequence[Unprotected], budget: WorkBudget) -> list[int]:
    """List the nodes to replace: those of the first candidate, and of further ones while *budget* lasts.

    Providers promise no order, so the nodes of one workload follow each other.
    """
    work, nodes = estimate_work(inspection.state), dict[int, None]()
    for candidate in candidates:
        added = sorted(set(inspection.state.pod_node[candidate.pods].tolist()) - nodes.keys())
        if not nodes or budget.can_afford(work * len(added)):
            budget.charge(work * len(added))
            nodes |= dict.fromkeys(added)
    return list(nodes)


def _rehearse(inspection: Inspection, replacement: Replacement, nodes: Sequence[int]) -> tuple[Impact, ...]:
    """Simulate the replacement of *nodes*, and return its outages."""
    start, create_operator = _plan_operator(inspection, replacement, nodes)
    state, streams = start.copy_state_for(()), Streams(start.seed)
    simulation = create_simulation(start, state, streams, (), routine_jobs_until_s=0.0)
    operator = create_operator(run=simulation)
    operator.begin(BEGIN_S)
    timeline = simulation.run(math.inf, is_over=lambda now: now >= (operator.over_s or math.inf) + SETTLE_S)
    simulation.close()
    health = Health(timeline, start.case.model)
    spec = RunSpec(faults=(), horizon_s=timeline.horizon_s, routine_jobs_until_s=0.0)
    run = CompletedRun(spec=spec, state=state, timeline=timeline, tables={}, streams=streams)
    outages = observe_drain_run(start, run, health).outages
    return find_impacts(outage_impacts(outages, health), inspection.side.classifier)


def _plan_operator(
    inspection: Inspection, replacement: Replacement, nodes: Sequence[int]
) -> tuple[SimulationStart, Callable[..., RollingUpgrade]]:
    """Return the initial state, and the constructor of the process that replaces *nodes* in a run."""
    start, state = inspection.sweep.start, inspection.state
    if replacement.trigger is Trigger.UPGRADE:  # as ``drain --all --surge 1`` does
        return with_replacements(start, [state.nodes[node] for node in nodes]), partial(
            RollingUpgrade,
            batches=[(node,) for node in nodes],
            replacements={node: len(state.nodes) + number for number, node in enumerate(nodes)},
            away_s=DEFAULT_REBOOT_S,
            policies={node: policy for node in nodes if (policy := find_drain_policy(state.nodes[node]))},
        )
    cause = EXPIRED if replacement.trigger is Trigger.EXPIRY else "amiSelectorTerms"
    drifts = {node: DriftedNode(state.nodes[node].name, replacement.pool, (cause,)) for node in nodes}
    if replacement.trigger is Trigger.IMAGE:
        return start, partial(DriftReplacement, batches=(), drifts=drifts, profile=start.case.profile)
    created_s = {node: _creation_time_s(inspection, drift.node) for node, drift in drifts.items()}
    return start, partial(ExpiryReplacement, batches=(), drifts=drifts, profile=start.case.profile, created_s=created_s)


def _creation_time_s(inspection: Inspection, node: str) -> float:
    """Return when *node* was created. Nodes without a timestamp are assumed to be of one age."""
    timestamp = inspection.read_field(("Node", "", node), "metadata", "creationTimestamp")
    return (epoch_s(str(timestamp)) or 0.0) if timestamp else 0.0


def _replacement_finding(
    inspection: Inspection, replacement: Replacement, entry: Unprotected, impact: Impact
) -> Finding:
    key, pdbs = entry.workload, entry.coverage.pdbs
    name, event = qualified_name(key), replacement.title
    duration = "until repaired" if impact.is_permanent else f"for {human_duration(round(impact.observed_s))}"
    limit = f"PDB {pdbs[0].name} allows too many evictions" if pdbs else "Without a PDB, all its pods are evicted"
    finding = Finding.on_workload(
        key,
        RULE,
        WARNING,
        f"{event} replaces the nodes of pool {replacement.pool.family} and takes it down {duration}",
        why=f"PDB {pdbs[0].name} allows {counted(entry.coverage.allowed, 'eviction')} at once" if pdbs else "no PDB",
        summary=f"{event} takes down {name} {duration}",
        problem=f"down {duration} when its nodes are replaced",
        explanation=f"The nodes of pool {replacement.pool.family} are replaced with {event}. {limit} at once.",
        fix=f"Set maxUnavailable: 1 in PDB {pdbs[0].name}" if pdbs else f"Add a PDB with maxUnavailable: 1 for {name}",
        weight=impact.observed_s,
        impacts=(impact,),
        failure=Disruption.DRAIN,
    )
    return inspection.with_location(finding, map(ObjectField, (*entry.coverage.keys, key)))
