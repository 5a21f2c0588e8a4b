"""Propose on-demand nodes for the workloads that a Spot reclaim takes down."""

from collections.abc import Sequence
from dataclasses import replace

from gxsim.analysis.fixes.remediation.changes import list_changes, set_field
from gxsim.analysis.fixes.remediation.fixes import Shorthand, target_of
from gxsim.analysis.fixes.remediation.patches import has_unsafe_surge
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.safety import (
    check_ephemeral_data,
    check_fixes,
    check_replaceable,
    list_start_conditions,
)
from gxsim.analysis.fixes.remediation.usable_nodes import find_usable_nodes, lacks_on_demand_node, select_usable_nodes
from gxsim.kube.kubelet.node_local_data import host_paths
from gxsim.kube.state import ClusterState
from gxsim.kube.state.volume_nodes import disk_nodes, pinning_volumes
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.lookup import find_software
from gxsim.model.catalogue.software import Category
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.node_pool import SPOT_LABELS, is_spot
from gxsim.model.spec.model import Model
from gxsim.util.nested_fields import list_at

TERMS = ("affinity", "nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution", "nodeSelectorTerms")


def is_store(workload: Workload) -> bool:
    """Return True if *workload* is a known datastore, or gives each pod a volume."""
    software = find_software(workload.template)
    return bool(workload.claim_templates or (software and software.category is Category.DATASTORE))


def propose_for_spot_only(state: ClusterState, workloads: Sequence[Workload]) -> Proposal | None:
    """Return the fix for the first of *workloads* that only Spot nodes take. One that did not choose that leads."""
    for workload in workloads:
        if lacks_on_demand_node(state, workload.template):
            return Proposal(Remedy.ON_DEMAND_NODE, workload.key)
    for workload in workloads:
        if all(is_spot(state.nodes[row]) for row in find_usable_nodes(state, workload.template)):
            return Proposal(Remedy.ONLY_SPOT, workload.key)
    return None


def propose_on_demand(state: ClusterState, model: Model, workload: Workload, pods: Sequence[int]) -> Proposal:
    """Return what takes the *pods* of the store *workload* off their Spot nodes, and keeps them off."""
    name, ref = workload.key, ObjectRef(*workload.full_key)
    offered = (offering.node for pool in state.cluster.node_pools if pool.autoscaler for offering in pool.offerings)
    if all(map(is_spot, select_usable_nodes([*state.nodes, *offered], workload.template))):
        return propose_for_spot_only(state, [workload]) or Proposal(Remedy.ON_DEMAND_NODE, name)
    if owner := check_replaceable(state, pods[0], workload):
        return Proposal(Remedy.ON_DEMAND_THROUGH_OWNER, name, {"owner": owner.object or "its owner"})
    if has_unsafe_surge(workload) or any(_has_data_on_node(state, pod) for pod in pods):
        return Proposal(Remedy.MOVE_OFF_SPOT, name)
    # Some providers label only their Spot nodes, so no nodeSelector could name the others.
    labels = next(filter(is_spot, (state.nodes[state.pod_node[pod]] for pod in pods))).labels
    label = next(key for key, value in SPOT_LABELS.items() if labels.get(key, "").lower() == value)
    rule = {"key": label, "operator": "NotIn", "values": [labels[label]]}
    terms = list_at(workload.template.manifest, "spec", *TERMS) or [{}]
    narrowed = [{**term, "matchExpressions": [*list_at(term, "matchExpressions"), rule]} for term in terms]
    edit = set_field(ref, ".".join(("spec.template.spec", *TERMS)), narrowed)
    conditions = "its pods then restart, and their nodes cost more", *list_start_conditions(workload)
    details = {"label": label, "value": labels[label]}
    on_demand = Proposal(Remedy.ON_DEMAND, name, details, conditions=conditions, edits=(edit,))
    spread = (Shorthand(Remedy.SPREAD, target_of(workload)),)
    if check_fixes(state, model, spread, pods[0]):
        return on_demand
    # The rollout may put all pods on one new node.
    without_spot = replace(state.cluster, nodes=tuple(node for node in state.cluster.nodes if not is_spot(node)))
    spreading = Proposal(Remedy.CHANGE, name, fixes=spread, changes=list_changes(without_spot, workload, spread))
    return on_demand.or_else(on_demand.followed_by(spreading))


def _has_data_on_node(state: ClusterState, pod: int) -> bool:
    """Return True if a rollout would leave the data of *pod* behind."""
    has_local_volume = any(disk_nodes(state, volume) for volume in pinning_volumes(state, pod))
    return bool(has_local_volume or host_paths(state, pod) or check_ephemeral_data(state, pod))
