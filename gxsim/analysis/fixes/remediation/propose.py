"""Derive a safe fix from a cause, without simulating it.

This is the source of every fix in ``check``, ``diff``, ``whatif``, ``headroom`` and ``availability`` that scales,
spreads, moves or resizes a workload, or adds a node.
"""

from collections.abc import Collection
from dataclasses import replace
from math import ceil, isfinite

import numpy as np

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.state.unready_pods import find_reported_pod
from gxsim.analysis.fit.displaced_pods import rescheduling_blocker
from gxsim.analysis.fit.placement.memory_pressure import find_worst_overrun
from gxsim.analysis.fit.placement.new_node import NewNodePredictor
from gxsim.analysis.fixes.remediation.causes import (
    BlockingPdb,
    Cause,
    Confined,
    ExceedsMemory,
    NodeOutOfMemory,
    Preempted,
    RolloutDowntime,
    TooFewPods,
    Unschedulable,
)
from gxsim.analysis.fixes.remediation.changes import (
    HPA,
    PDB,
    ValueChange,
    allow_one_eviction,
    find_toleration_s,
    list_changes,
    list_edits,
    scale_to,
    set_field,
)
from gxsim.analysis.fixes.remediation.decisions import choose_action, describe_grounds, find_grounds, is_left_to_owner
from gxsim.analysis.fixes.remediation.fixes import (
    DNS_CHECK_INTERVAL_S,
    TOLERATION_S,
    TOPOLOGY_KEYS,
    Objection,
    ObjectionCode,
    Shorthand,
    Shorthands,
    list_new_nodes,
    target_of,
)
from gxsim.analysis.fixes.remediation.known_remedies import KnownRemedy
from gxsim.analysis.fixes.remediation.preemption import propose_for_preemption
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.redundancy import (
    adds_replica,
    find_redundancy_obstacle,
    is_scaled_to_one,
    list_redundancy_fixes,
)
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.remedy_finder import RemedyFinder
from gxsim.analysis.fixes.remediation.safety import (
    ERASES_DATA,
    check_edit,
    check_ephemeral_data,
    check_fixes,
    check_growth,
    check_quota,
    check_replaceable,
    check_spread,
    list_conditions,
    list_replica_objections,
    list_single_pod_objections,
    list_start_conditions,
    list_workload_pods,
    shared_volumes,
)
from gxsim.analysis.fixes.remediation.scheduling import (
    STAYS_ATTACHED,
    propose_for_confinement,
    propose_for_unschedulable,
)
from gxsim.analysis.fixes.remediation.second_replica import is_assumed_stateless, needs_confirmation
from gxsim.analysis.fixes.remediation.shared_service import list_equivalent_members
from gxsim.analysis.fixes.remediation.usable_nodes import (
    find_tolerated_nodes,
    find_usable_nodes,
    needs_min_domains,
)
from gxsim.kube.controllers.disruption.pdb import WITHOUT_SCALE, pdbs_for_labels, uses_controller_scale
from gxsim.kube.demand.containers import find_memory_peaks
from gxsim.kube.state import (
    NO_OWNER,
    PENDING,
    ClusterState,
    pod_top_owner,
    pod_top_owners,
    pod_workload_key,
    pod_workload_kind,
)
from gxsim.kube.state.ownership import active_pods_of, pod_workload
from gxsim.kube.state.usage import PodUsage
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.lookup import find_software, guess_datastore
from gxsim.model.catalogue.software import Category
from gxsim.model.k8s.cluster import Cluster, PodDisruptionBudget, Workload
from gxsim.model.k8s.fit_error import FitError
from gxsim.model.k8s.node import zone_of
from gxsim.model.k8s.remedy_entry import SEVERAL_NODES, SHARED_NODE, SHARED_ZONE
from gxsim.model.spec.model import Model, find_usage
from gxsim.simulation.dependencies.single_points import SinglePoints
from gxsim.simulation.reasons import ReasonCode
from gxsim.simulation.results.overloads import Bottleneck, Resource, Shortage
from gxsim.util.sentences import Aside, Sentence, capitalise, kubectl_command
from gxsim.util.units import human_duration, listed

THROTTLED_SHARE = 0.25  # assumed: below this share of its CPU limit, the work itself may be what is slow
HPA_MARGINS = (1.5, 3.0)  # assumed: an HPA aims below full use, so it wants more pods than just end the overload
SHORT_TTL_S = 30  # assumed: public DNS providers accept it
THIRD_SITE = "a third zone or site"
REVERTS_EDITS = (ObjectionCode.ADDON_MANAGED, ObjectionCode.OPERATOR_OWNED)
NEEDS_ONLY_NODE = (ObjectionCode.ADDON_MANAGED, ObjectionCode.DAEMON_SET)  # these follow the number of nodes
LIMIT_REMEDIES = {
    Resource.MEMORY_LIMIT: Remedy.MEMORY_GROWTH,
    Resource.NODE_MEMORY: Remedy.MEMORY_REQUEST,
    Resource.WORKERS: Remedy.WORKERS,
    Resource.CONNECTION_POOL: Remedy.CONNECTION_POOL,
    Resource.MAX_CONNECTIONS: Remedy.MAX_CONNECTIONS,
    Resource.LEDGER: Remedy.LEDGER,
}
CLUSTER_REMEDIES = {  # these leave the workload as it is
    Bottleneck.QUOTA: Remedy.QUOTA,
    Bottleneck.ADMISSION: Remedy.ADMISSION,
    Bottleneck.NODES: Remedy.NODES,
    Bottleneck.POOL_LIMIT: Remedy.POOL_LIMIT,
    Bottleneck.UNKNOWN_POOL: Remedy.UNKNOWN_POOL,
}


def propose_fix(cause: Cause, state: ClusterState, model: Model) -> Proposal:
    """Return the fix for *cause* in *state*. If the ordinary one is unsafe, give the causes for a decision."""
    match cause:
        case TooFewPods():
            proposal = _with_volume_node(_add_redundancy(cause, state, model), cause, state, model)
            return _with_eviction(proposal, cause.failed[0], state, model)
        case Unschedulable():
            return propose_for_unschedulable(cause, state, model)
        case Confined():
            return propose_for_confinement(cause, state, model)
        case Preempted():
            return propose_for_preemption(cause)
        case NodeOutOfMemory():
            overrun = find_worst_overrun(state, PodUsage(model.usage), state.bound_pods().tolist())
            return Proposal(Remedy.NODE_MEMORY, overrun.workload)
        case ExceedsMemory(workload):
            is_limited = _may_reach_memory_limit(state, model, workload)
            return Proposal(Remedy.MEMORY_LIMIT if is_limited else Remedy.MEMORY_REQUEST, workload.key)
        case Shortage():
            pods = list_workload_pods(state, cause.workload) if cause.workload else []
            return _relieve(cause, can_scale=bool(pods) and not check_growth(state, pods[0]))
        case RolloutDowntime():
            return _shorten_rollout(cause.workload, state)
        case BlockingPdb():
            return _allow_eviction(cause, state)


def propose_for_target(cause: Cause, state: ClusterState, model: Model, excess_s: float) -> Proposal:
    """Like ``propose_fix``, for an outage that lasts *excess_s* longer than its target allows.

    Redundancy on the present nodes comes first, then a shorter toleration that saves enough time, and then a new node.
    The toleration leads if a second replica is unsafe, or lacks evidence.
    """
    proposal = propose_fix(cause, state, model)
    if not isinstance(cause, TooFewPods):
        return proposal
    pod = cause.failed[0]
    workload = pod_workload(state, pod)
    if workload is None:
        return proposal
    if adds_replica(proposal.fixes) and needs_confirmation(state.cluster, workload):
        proposal = replace(proposal, unconfirmed=workload.key)
    if workload.kind == "StatefulSet" or check_replaceable(state, pod, workload) or check_quota(state, workload):
        return proposal
    fixes = (Shorthand(Remedy.FASTER_EVICTION, target_of(workload)),)
    saved_s = find_toleration_s(workload.template) - TOLERATION_S
    if not isfinite(excess_s) or saved_s < excess_s or check_fixes(state, model, fixes, pod):
        return proposal
    toleration = replace(_change(state, workload, fixes), unconfirmed=proposal.unconfirmed)
    if proposal.is_decision or proposal.unconfirmed:
        return toleration.or_else(proposal)
    return replace(proposal, keeps_nodes=True).or_else(toleration, proposal) if proposal.changes else proposal


def propose_pdb(state: ClusterState, model: Model, pod: int) -> Proposal | None:
    """Return a PDB for the workload of *pod*, whose replicas a drain evicts all at once. None if that is unsafe."""
    workload = pod_workload(state, pod)
    if workload is None or check_replaceable(state, pod, workload) or check_spread(state, workload):
        return None
    fixes = (Shorthand(Remedy.PDB, target_of(workload)),)
    return None if check_fixes(state, model, fixes, pod) else _change(state, workload, fixes)


def propose_pdb_beside_owner(cause: TooFewPods, state: ClusterState) -> Proposal | None:
    """Return a PDB for the replicas of an unknown operator, which would revert an edit but not a new object."""
    pod = cause.failed[0]
    template, row = state.template_of(pod), pod_top_owner(state, pod)
    if row == NO_OWNER or len(cause.pods) < 2 or cause.is_quorum or template.managed:
        return None
    owner = check_edit(state.owners[row].workload)
    if not owner or owner.code is not ObjectionCode.OPERATOR_OWNED:
        return None
    if pdbs_for_labels(state, template.namespace, template.labels):
        return None
    details = {"count": str(len(cause.pods) - 1), "owner": owner.object}  # a count needs no scale subresource
    return Proposal(Remedy.PDB_BESIDE_OWNER, pod_workload_key(state, pod), details)


def propose_control_plane(*, is_zonal: bool = False, state: ClusterState | None = None, size: int = 3) -> Proposal:
    """Propose a control plane of *size* nodes. With *is_zonal*, it must survive each zone of *state*."""
    if is_zonal and state and lacks_third_zone(state):
        return Proposal(Remedy.THIRD_SITE, "the control plane", {"sites": THIRD_SITE})
    remedy = Remedy.ZONAL_CONTROL_PLANE if is_zonal else Remedy.CONTROL_PLANE
    return Proposal(remedy, details={"size": str(size)}, fixes=(Shorthand(remedy, size=size),))


def propose_control_plane_nodes(like: str, count: int, growth: Proposal) -> Proposal:
    """Propose *count* new nodes like the node *like*, and then the *growth* of the control plane."""
    add_nodes = Proposal(Remedy.ADD_NODE, "the control plane", {"node": like}, list_new_nodes([like]), like=like)
    return replace(add_nodes, times=count, then=(growth,))


def lacks_third_zone(state: ClusterState) -> bool:
    """Return True if no placement lets a majority survive the failure of each zone."""
    return len({zone_of(node) for node in state.nodes} - {""}) < 3


def propose_dns_checks(population: str, model: Model) -> Proposal:
    """Return the fix for the users of *population*, whom public DNS keeps sending to a failed node."""
    fixes = (Shorthand(Remedy.DNS_HEALTH_CHECKS, size=DNS_CHECK_INTERVAL_S),) if model.dns else ()
    remains = Aside(f"Then add dns: {{checkInterval: {DNS_CHECK_INTERVAL_S}s}} to your Model")
    return Proposal(Remedy.DNS_HEALTH_CHECKS, population, fixes=fixes, remains=remains)


def propose_shorter_ttl(model: Model) -> Proposal | None:
    """Return the fix for users whose resolvers keep naming a failed node, unless the TTL is short already."""
    if model.dns is None or model.dns.ttl_s <= 2 * SHORT_TTL_S:
        return None
    details = {"record": model.dns.name, "current": human_duration(model.dns.ttl_s), "new": f"{SHORT_TTL_S}s"}
    return Proposal(Remedy.SHORTER_TTL, details=details, edits=(Change("set", f"model:dns.ttl={SHORT_TTL_S}s"),))


def with_owner_scaled(proposal: Proposal, workload: Workload, members: int) -> Proposal:
    """Give *proposal* the edit by which the operator of *workload* runs so many *members*, if its profile has one."""
    group = workload.template.managed
    for entry in group.component.remedies if group else ():
        if group and entry.resource and not entry.becomes and dict(entry.set) == {entry.scales: members}:
            owner = ObjectRef(entry.resource.partition(".")[0], workload.namespace, group.name)
            return replace(
                proposal,
                hint=f"To do so, set {entry.scales}: {members} in {owner.with_kind}",
                edits=(set_field(owner, entry.scales, members),),
                edited=frozenset({workload.key}),
                subject=owner,
            )
    return proposal


def propose_for_overload(cause: Shortage, saturation: float | None = None) -> Proposal:
    """Return the fix for an overload once the state in which it occurred is gone.

    Without the state, only an HPA or several replicas are evidence that the workload may be scaled. The peak
    *saturation* gives the new ``maxReplicas``.
    """
    replicas = cause.workload.replicas if cause.workload else 0
    max_replicas = cause.hpa.max_replicas if cause.hpa else replicas
    proposal = _relieve(cause, can_scale=max_replicas > 1)
    if proposal.remedy is Remedy.MAX_REPLICAS and cause.hpa and saturation and isfinite(saturation):
        hpa = ObjectRef(HPA, cause.object.namespace, cause.hpa.name)
        maximum = list_maximums(max_replicas, saturation)[0]
        change = ValueChange(hpa, "maxReplicas", str(max_replicas), str(maximum))
        return Proposal(Remedy.CHANGE, proposal.name, changes=(change,), edits=list_edits([change]))
    return proposal


def propose_maximums(cause: Shortage, saturation: float, cluster: Cluster) -> Proposal | None:
    """Return the values of ``maxReplicas`` to try for an overload at this *saturation*, the lowest first."""
    if not (cause.workload and cause.hpa and isfinite(saturation)) or cause.hpa.keda_owner:
        return None
    proposals = []
    for maximum in list_maximums(cause.hpa.max_replicas, saturation):
        fixes = (Shorthand(Remedy.MAX_REPLICAS, target_of(cause.workload), size=maximum),)
        changes = list_changes(cluster, cause.workload, fixes)
        proposals.append(Proposal(Remedy.CHANGE, cause.workload.key, fixes=fixes, changes=changes))
    return proposals[0].or_else(*proposals[1:])


def propose_for_unrelieved_overload(cause: Shortage) -> Proposal:
    """Return the fix for an overload that remains when a plan has raised all that it safely can."""
    if cause.is_node_bound:
        return Proposal(Remedy.OUTGROWN_NODE, str(cause.subject))
    return propose_for_overload(cause)


def list_maximums(replicas: int, saturation: float) -> list[int]:
    """Return the values of ``maxReplicas`` to try for so many *replicas* at this *saturation*, lowest first."""
    return [ceil(replicas * saturation * margin) for margin in HPA_MARGINS]


# ---- redundancy -------------------------------------------------------------------------------------------------


def _add_redundancy(cause: TooFewPods, state: ClusterState, model: Model) -> Proposal:
    pod = cause.failed[0]
    name, row = pod_workload_key(state, pod), pod_top_owner(state, pod)
    workload = pod_workload(state, pod)
    if cause.is_quorum and cause.is_zonal and len(cause.pods) > 2 and lacks_third_zone(state):
        # Four members can spare only one.
        sites = "a third and a fourth zone or site" if len(cause.pods) == 4 else THIRD_SITE
        third_site = Proposal(Remedy.THIRD_SITE, name, {"sites": sites})
        if known := _find_quorum_remedy(cause, workload, state):
            return replace(third_site, remains=Aside(f"Then {known.action}. {_describe_downside(known)}"))
        return third_site
    if objection := check_replaceable(state, pod, workload):
        if known := _find_quorum_remedy(cause, workload, state):
            details = {"action": known.action[0].upper() + known.action[1:], "grounds": ""}
            return Proposal(Remedy.DECISION, name, details, objections=(objection,), remains=_describe_downside(known))
        if len(state.nodes) == 1 and objection.code in NEEDS_ONLY_NODE:
            return Proposal(Remedy.SECOND_NODE, name)
        if workload and objection.code in REVERTS_EDITS and len(cause.failed) > 1 and not cause.is_quorum:
            return _separate_owned_pods(cause, workload, objection, state)
        is_owned = workload and workload.replicas < 2 and objection == check_edit(workload)
        return _decision(state, name, workload, objection, *(list_replica_objections(state, pod) if is_owned else ()))
    assert workload is not None
    if objection := check_spread(state, workload):
        return _decision(state, name, workload, objection)
    if cause.is_quorum and len(cause.failed) == 1:  # no member is spare, wherever it runs
        if _count_ready(state, row) < state.owners[row].replicas:
            return Proposal(Remedy.REPAIR_PODS, name)
        if group := _find_depleted_quorum(state, model, pod):
            return Proposal(Remedy.RESTORE_MEMBERS, group)
        return Proposal(Remedy.THIRD_MEMBER if len(cause.pods) < 3 else Remedy.NO_SPARE_MEMBER, name)
    if len(cause.pods) == 1 and workload.replicas > 1 and not is_scaled_to_one(cause, workload, state):
        return _explain_only_pod(state, name, row)
    if workload.replicas < 2 and (hazards := list_single_pod_objections(state, model, pod, is_quorum=cause.is_quorum)):
        return _with_other_members(_decision(state, name, workload, *hazards), workload, state)
    if objection := find_redundancy_obstacle(cause, workload, state, model):
        return _decision(state, name, workload, objection)
    gets_node = cause.gets_node or _can_spread_to_new_node(state, workload, is_zonal=cause.is_zonal)
    if not gets_node and (confinement := _find_confinement(state, workload, is_zonal=cause.is_zonal)):
        return confinement
    for fixes in list_redundancy_fixes(cause, workload, state):
        objection = check_fixes(state, model, fixes, pod)
        if objection is None:
            if cause.is_drained_in_turn and not pdbs_for_labels(state, workload.namespace, workload.template.labels):
                # Otherwise the next drain may evict the other replica before the first has been replaced.
                pdb = propose_pdb(state, model, pod)
                fixes = (*fixes, *pdb.fixes) if pdb else fixes
            quota = check_quota(state, workload) if adds_replica(fixes) else None
            return replace(_change(state, workload, fixes), objections=(quota,) if quota else ())
    assert objection is not None  # the causes that have no fix have returned above
    if objection.code is ObjectionCode.ALREADY_SET:
        return _rebalance(cause, name, objection, f"it has {objection.object}", state)
    return _decision(state, name, workload, objection)


def _separate_owned_pods(cause: TooFewPods, workload: Workload, owner: Objection, state: ClusterState) -> Proposal:
    """Return the fix for replicas that fail together, and whose *owner* would revert a spread constraint."""
    if confinement := _find_confinement(state, workload, is_zonal=cause.is_zonal):
        return confinement
    if workload.kind == "Deployment" and not shared_volumes(workload):
        return _rebalance(cause, workload.key, owner, "the scheduler prefers to separate them", state)
    details = {"domain": "zone" if cause.is_zonal else "node", "owner": owner.object}
    return Proposal(Remedy.SPREAD_THROUGH_OWNER, workload.key, details, objections=(owner,))


def _rebalance(cause: TooFewPods, name: str, objection: Objection, rule: str, state: ClusterState) -> Proposal:
    details = {"domain": "zone" if cause.is_zonal else "node", "rule": rule}
    conditions = list_start_conditions(state.owners[pod_top_owner(state, cause.failed[-1])].workload)
    proposal = Proposal(Remedy.REBALANCE, name, details, objections=(objection,), conditions=conditions)
    pod = find_reported_pod(state, cause.failed[-1])
    if pod is None:
        return proposal
    command = kubectl_command("delete", "pod", pod.name, namespace=pod.template.namespace)
    if check_ephemeral_data(state, cause.failed[-1]):
        return replace(proposal, hint=ERASES_DATA, commands=(command,), is_destructive=True)
    return replace(proposal, hint=Sentence("Run ", command, " to do so"))


def _find_quorum_remedy(cause: TooFewPods, workload: Workload | None, state: ClusterState) -> KnownRemedy | None:
    """Return the remedy that the operator of *workload* has for a quorum that loses several members at once."""
    if workload is None or not cause.is_quorum or len(cause.failed) < 2:
        return None
    if cause.is_zonal:
        risk = SHARED_ZONE
    elif len({int(state.pod_node[pod]) for pod in cause.failed}) < len(cause.failed):
        risk = SHARED_NODE
    else:
        risk = SEVERAL_NODES
    return next(iter(RemedyFinder(state).for_workload(workload, [risk])), None)


def _describe_downside(known: KnownRemedy) -> str:
    return ". ".join(map(capitalise, (f"but {known.entry.downside}", *known.remarks)))


def _find_depleted_quorum(state: ClusterState, model: Model, pod: int) -> str:
    """Return the quorum of *pod* that could spare a member if none were down already, or "" if it has none."""
    points = SinglePoints(state, model)
    for group, voters in points.voters.items():
        members = points.members.get(group)
        if members and pod in members.pods and members.spare == 0 and voters > points.quorums[group]:
            return group.key
    return ""


def _explain_only_pod(state: ClusterState, name: str, row: int) -> Proposal:
    """Return the fix for the owner in *row*, which has several replicas although clients reach only one pod."""
    owner, pods = state.owners[row], active_pods_of(state, row)
    if _count_ready(state, row) > 1:
        return _decision(state, name, owner.workload, Objection(ObjectionCode.ONE_PRIMARY))
    if (state.pod_node[pods] == PENDING).any():
        return Proposal(Remedy.SCHEDULE_PODS, name)
    if len(pods) < owner.replicas and check_quota(state, owner.workload):
        return Proposal(Remedy.QUOTA, name, {"limit": ""})
    return Proposal(Remedy.REPAIR_PODS, name)


def _with_other_members(proposal: Proposal, workload: Workload, state: ClusterState) -> Proposal:
    """Name the members that the clients of *workload* could use, if that is the *proposal*.

    To hold the same data is not enough: a Fabric peer of another organisation has it too.
    """
    if not proposal.has_objection(ObjectionCode.ONE_MEMBER):
        return proposal
    others = sorted(member.name for member in list_equivalent_members(workload, state.cluster)[1:])
    return replace(proposal, remains=f"They can use {listed(others, 3)}") if others else proposal


def _with_eviction(proposal: Proposal, pod: int, state: ClusterState, model: Model) -> Proposal:
    """Add to *proposal* a limit on the toleration that keeps *pod* on its failed node, if that is safe."""
    workload = pod_workload(state, pod)
    if workload is None or workload.kind == "StatefulSet" or isfinite(find_toleration_s(workload.template)):
        return proposal  # a StatefulSet waits for its old pod anyway
    fixes = (Shorthand(Remedy.FASTER_EVICTION, target_of(workload)),)
    if check_replaceable(state, pod, workload) or check_fixes(state, model, fixes, pod):
        return proposal
    step = replace(_change(state, workload, fixes), blocker="its pods never leave a failed node")
    return replace(proposal, then=(*proposal.then, step))


def _with_volume_node(proposal: Proposal, cause: TooFewPods, state: ClusterState, model: Model) -> Proposal:
    """Add to a decision the node that the failed pod lacks in its volume's zone. A StatefulSet would not use it."""
    pod, nodes = cause.failed[0], {int(state.pod_node[pod]) for pod in cause.failed}
    if not proposal.is_decision or cause.is_zonal or PENDING in nodes or pod_workload_kind(state, pod) == "StatefulSet":
        return proposal
    obstacle = rescheduling_blocker(state, pod, nodes)
    if obstacle is None or obstacle.code is not ReasonCode.ZONAL_VOLUME:
        return proposal
    if NewNodePredictor(state).predict(pod).is_possible:
        return proposal
    step = propose_for_unschedulable(Unschedulable.of_pod(state, pod, FitError(0), nodes), state, model)
    return replace(proposal, then=(step,), remains=STAYS_ATTACHED) if step.like else proposal


def _count_ready(state: ClusterState, row: int) -> int:
    """Count the Ready pods whose top-level owner is in *row*."""
    return int(np.count_nonzero(state.pod_active & state.pod_ready & (pod_top_owners(state) == row)))


def _change(state: ClusterState, workload: Workload, fixes: Shorthands) -> Proposal:
    is_conditional = fixes[0].kind == Remedy.REPLICA and is_assumed_stateless(state.cluster, workload)
    remedy = Remedy.REPLICA_IF_STATELESS if is_conditional else Remedy.CHANGE
    changes, conditions = list_changes(state.cluster, workload, fixes), list_conditions(state.cluster, workload, fixes)
    replicas = 2 if fixes[0].kind == Remedy.REPLICA else 0
    return Proposal(remedy, workload.key, fixes=fixes, changes=changes, conditions=conditions, replicas=replicas)


def _can_spread_to_new_node(state: ClusterState, workload: Workload, *, is_zonal: bool) -> bool:
    """Return True if ``minDomains`` would make an autoscaler add the second node or zone that *workload* lacks."""
    key = TOPOLOGY_KEYS[Remedy.ZONE_SPREAD if is_zonal else Remedy.SPREAD]
    if not needs_min_domains(state.cluster, workload.template, key):
        return False
    return bool(NewNodePredictor(state).predict_for_template(workload.template).pool)


def _find_confinement(state: ClusterState, workload: Workload, *, is_zonal: bool) -> Proposal | None:
    """Return the fix for a *workload* that has only one node or zone to run in, so that spreading it does nothing."""

    def count_domains(rows: Collection[int]) -> int:
        return len({zone_of(state.nodes[row]) for row in rows}) if is_zonal else len(rows)

    if count_domains(find_usable_nodes(state, workload.template)) != 1:
        return None
    if count_domains(find_tolerated_nodes(state, workload.template)) > 1:
        return _decision(state, workload.key, workload, Objection(ObjectionCode.PINNED))
    return Proposal(Remedy.SECOND_DOMAIN if is_zonal else Remedy.SECOND_NODE, workload.key)


def _decision(state: ClusterState, name: str, workload: Workload | None, *objections: Objection) -> Proposal:
    grounds = find_grounds(state, workload, objections)
    details = {"action": choose_action(grounds), "grounds": describe_grounds(grounds)}
    details |= {"why": grounds.no_fix, "known": grounds.remedy}
    remedy = Remedy.NO_KNOWN_FIX if grounds.no_fix else Remedy.DECISION
    return Proposal(remedy, name, details, objections=grounds.objections, accepts_harm=is_left_to_owner(grounds))


# ---- resources --------------------------------------------------------------------------------------------------


def _may_reach_memory_limit(state: ClusterState, model: Model, workload: Workload) -> bool:
    """Return True if *workload* has a memory limit that its measured peak does not stay below."""
    usage = state.cluster.measured.table.get(workload.key)
    if usage is None or find_usage(model.usage, workload.namespace, workload.name):
        return any("memory" in container.limits for container in workload.template.containers)
    return any(peak.peak_bytes >= peak.limit_bytes for peak in find_memory_peaks(usage, workload.template).values())


def _relieve(cause: Shortage, *, can_scale: bool) -> Proposal:
    """Return the fix for the limit that binds. More replicas are never that for a datastore."""
    if cause.busy_share is not None and not cause.has_unknown_processes:
        return _reduce_delay(cause, cause.busy_share)
    workload, resource, bottleneck = cause.workload, cause.resource, cause.bottleneck
    software = (find_software(workload.template) or guess_datastore(workload.template)) if workload else None
    can_scale = can_scale and not (software and software.category is Category.DATASTORE)
    lacks_pods = bottleneck in CLUSTER_REMEDIES or (can_scale and bottleneck is Bottleneck.MAX_REPLICAS)
    if workload and (resource.is_cpu or (resource is Resource.WORKERS and lacks_pods)):
        return _add_capacity(cause, workload, can_scale=can_scale)
    remedy = Remedy.SERVERS if resource is Resource.WORKERS and can_scale else LIMIT_REMEDIES[resource]
    return Proposal(remedy, str(cause.subject), {"place": cause.place})


def _reduce_delay(cause: Shortage, busy_share: float) -> Proposal:
    """Return the fix for a limit that delays requests without being full."""
    is_throttled = cause.resource is Resource.CPU_LIMIT and busy_share >= THROTTLED_SHARE
    resource = "processes" if cause.resource is Resource.PROCESSES else cause.resource.noun
    details = {"share": f"{busy_share:.0%}", "resource": resource}
    return Proposal(Remedy.THROTTLED if is_throttled else Remedy.SLOW_STEP, str(cause.subject), details)


def _add_capacity(cause: Shortage, workload: Workload, *, can_scale: bool) -> Proposal:
    hpa, bottleneck, name = cause.hpa, cause.bottleneck, workload.key
    if cause.has_unknown_processes:
        return Proposal(Remedy.UNKNOWN_PROCESSES, name)
    if cause.resource is Resource.PROCESSES and (cause.limited_by is Resource.PROCESSES or not can_scale):
        return Proposal(Remedy.PROCESSES, name)
    if cause.has_hot_pods and bottleneck is not Bottleneck.BUSY_NODES:
        return Proposal(Remedy.HOT_PODS, name)
    if bottleneck in CLUSTER_REMEDIES:
        return Proposal(CLUSTER_REMEDIES[bottleneck], name, {"limit": f" {cause.limit}".rstrip()})
    if hpa and hpa.failure and bottleneck is not Bottleneck.BUSY_NODES:
        return Proposal(Remedy.BROKEN_HPA, name)
    edited = (workload, None if bottleneck is Bottleneck.BUSY_NODES else hpa)
    if objection := next(filter(None, (check_edit(obj) for obj in edited if obj)), None):
        return Proposal(Remedy.THROUGH_OWNER, name, {"owner": objection.object}, objections=(objection,))
    if bottleneck is Bottleneck.BUSY_NODES:
        return Proposal(Remedy.CPU_REQUEST, name)
    if not (can_scale and cause.shares_work):
        return Proposal(Remedy.CPU_LIMIT, name)
    if bottleneck is Bottleneck.MAX_REPLICAS:
        return Proposal(Remedy.MAX_REPLICAS, name)
    if bottleneck is Bottleneck.SURVIVORS:
        return Proposal(Remedy.MORE_SURVIVORS, name)
    return Proposal(Remedy.HPA_TARGET if hpa else Remedy.MORE_REPLICAS, name)


# ---- rollouts and drains ----------------------------------------------------------------------------------------


def _list_objections(state: ClusterState, workload: Workload) -> list[Objection]:
    """Return the reasons against one more pod of *workload*."""
    pods = list_workload_pods(state, workload)
    if not pods:
        return [Objection(ObjectionCode.NO_PODS)]
    objection = check_replaceable(state, pods[0], workload)
    return [objection] if objection else list_replica_objections(state, pods[0])


def _shorten_rollout(workload: Workload, state: ClusterState) -> Proposal:
    """Name the setting that keeps old and new pods from overlapping, or else why they must not."""
    name, objections = workload.key, _list_objections(state, workload)
    may_overlap = all(objection.code is ObjectionCode.SINGLETON for objection in objections)
    if workload.update_strategy == "Recreate" and may_overlap:
        return Proposal(Remedy.ROLLING_UPDATE, name)
    if not objections or (workload.replicas > 1 and workload.update_strategy != "Recreate"):
        return Proposal(Remedy.FEWER_UNAVAILABLE, name)
    grounds = find_grounds(state, workload, objections)
    return Proposal(Remedy.PLAN_DOWNTIME, name, {"grounds": str(grounds)}, objections=grounds.objections)


def _allow_eviction(cause: BlockingPdb, state: ClusterState) -> Proposal:
    workload, pdb, has_room = cause
    if narrower := propose_narrower_pdb(state, pdb, workload):
        return narrower
    objections, relaxed = _list_objections(state, workload), allow_one_eviction(pdb)
    if objections and workload.replicas < 2:
        grounds = find_grounds(state, workload, objections)
        details = {"pdb": pdb.name, "grounds": str(grounds)}
        return Proposal(Remedy.EVICTION_WITH_DOWNTIME, workload.key, details, objections=grounds.objections)
    if owner := check_edit(pdb):
        return _decision(state, f"PDB {pdb.key}", None, owner)
    if workload.replicas < 2:
        if pinned := propose_for_pinned_pdb(state, pdb, workload):
            return pinned
        scaled = _change(state, workload, (Shorthand(Remedy.REPLICA, target_of(workload)),))
        if pdb.min_available != 1:
            scaled = replace(scaled, changes=scaled.changes + relaxed, edits=list_edits(relaxed))
        return scaled.or_else(propose_relaxed_pdb(pdb, workload, "its only pod is then down during each drain"))
    relaxing = propose_relaxed_pdb(pdb, workload)
    can_grow = has_room and not (objections or workload.template.pod_anti_affinity.required)
    if can_grow and isinstance(pdb.min_available, int) and pdb.min_available >= workload.replicas:
        replicas = pdb.min_available + 1
        changes, conditions = scale_to(state.cluster, workload, replicas), list_start_conditions(workload)
        scaled = Proposal(Remedy.CHANGE, workload.key, changes=changes, conditions=conditions, replicas=replicas)
        return replace(scaled, edits=list_edits(changes)).or_else(relaxing)
    is_complete = state.pod_ready[list_workload_pods(state, workload)].sum() >= workload.replicas
    return relaxing or Proposal(
        Remedy.SHARED_PDB if is_complete else Remedy.REPAIR_PODS, workload.key, {"pdb": pdb.name}
    )


def propose_relaxed_pdb(pdb: PodDisruptionBudget, workload: Workload, *conditions: str) -> Proposal | None:
    """Return ``maxUnavailable: 1`` for the *pdb* of *workload*, unless it has that already."""
    changes = allow_one_eviction(pdb)
    if not changes:
        return None
    return Proposal(Remedy.CHANGE, workload.key, changes=changes, conditions=conditions, edits=list_edits(changes))


def propose_narrower_pdb(state: ClusterState, pdb: PodDisruptionBudget, workload: Workload) -> Proposal | None:
    """Return a selector for *workload* alone, if *pdb* needs a replica count and selects pods that have none."""
    if not (pdb.selector and uses_controller_scale(pdb)) or workload.kind in WITHOUT_SCALE or check_edit(pdb):
        return None
    others = [
        f"{owner.kind} {owner.name}"
        for owner in state.owners
        if owner.kind in (*WITHOUT_SCALE, "CronJob") and owner.parent == NO_OWNER and not owner.deleted
        if owner.namespace == pdb.namespace and pdb.selector.matches(owner.template.labels)
    ]
    if not others:
        return None
    labels = dict(sorted(workload.template.labels.items()))
    if workload.selector and workload.selector != pdb.selector:
        labels = {rule.key: labels[rule.key] for rule in workload.selector.requirements if rule.key in labels}
    edit = set_field(ObjectRef(PDB, pdb.namespace, pdb.name), "spec.selector", {"matchLabels": labels})
    details = {"pdb": pdb.name, "others": listed(others, 2)}
    return Proposal(
        Remedy.NARROW_PDB, workload.key, details, edits=(edit,), subject=ObjectRef(PDB, pdb.namespace, pdb.name)
    )


def propose_for_pinned_pdb(state: ClusterState, pdb: PodDisruptionBudget, workload: Workload) -> Proposal | None:
    """Return the relaxed *pdb* if *workload* selects only one node, where a second replica would block it too."""
    nodes = find_usable_nodes(state, workload.template)
    if len(nodes) != 1 or len(find_tolerated_nodes(state, workload.template)) < 2 or check_edit(pdb):
        return None
    downside = "it is then down during each drain of its only node, unless you widen its nodeSelector and add a replica"
    return propose_relaxed_pdb(pdb, workload, downside)
