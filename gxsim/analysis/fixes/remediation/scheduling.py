"""Propose the first step for a pod that no node fits. Start with ``propose_for_unschedulable``.

The step follows from the nodes that the pod may use, because the scheduler's message also counts all others.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from itertools import product

import numpy as np

from gxsim.analysis.fit.buying.copy_market import choose_node_to_copy
from gxsim.analysis.fit.buying.trial_nodes import add_copies
from gxsim.analysis.fit.placement.blocker_labels import describe_blockers, resource_label
from gxsim.analysis.fixes.remediation.causes import Confined, Unschedulable
from gxsim.analysis.fixes.remediation.changes import list_changes
from gxsim.analysis.fixes.remediation.fixes import Shorthand, Shorthands, target_of
from gxsim.analysis.fixes.remediation.node_pressure import find_neighbour, find_pressure, propose_for_condition
from gxsim.analysis.fixes.remediation.pool_limits import find_refusal_at_limit, is_in_pool, propose_pool_limits
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.safety import (
    ERASES_DATA,
    check_edit,
    check_ephemeral_data,
    check_fixes,
    check_replaceable,
    list_start_conditions,
    shared_volumes,
)
from gxsim.analysis.fixes.remediation.usable_nodes import (
    find_usable_nodes,
    lacks_on_demand_node,
    list_untolerated_keys,
    selects_one_zone,
)
from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.controllers.volume.ephemeral_claims import create_trial_pod
from gxsim.kube.controllers.workloads.stateful_set import new_stateful_set_pod
from gxsim.kube.scheduler import DEFAULT_PROFILE, Framework, SchedulerProfile, trial_state
from gxsim.kube.scheduler.plugins.inter_pod_affinity import InterPodAffinity
from gxsim.kube.scheduler.plugins.node_ports import ports_conflict
from gxsim.kube.scheduler.plugins.pod_topology_spread import PodTopologySpread
from gxsim.kube.scheduler.plugins.taint_toleration import first_untolerated
from gxsim.kube.scheduler.volumes import NO_PROVISIONER
from gxsim.kube.state import PENDING, READY, ClusterState, pod_workload_key, pod_workload_kind
from gxsim.kube.state.ownership import active_pods_of, pods_by_top_owner
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.kube.state.volume_nodes import (
    describe_volume_topology,
    disk_nodes,
    find_absent_host,
    find_pinning_volumes,
    volume_nodes,
)
from gxsim.loader.apply.storage_classes import assigns_default_later
from gxsim.loader.node_pools.membership import is_tainted_control_plane
from gxsim.loader.nodes.cloned_nodes import new_node_like
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.startup_taints import STARTUP_TAINTS
from gxsim.model.k8s.cluster import Claim, Cluster, Volume
from gxsim.model.k8s.fit_error import INTER_POD_CONSTRAINTS, Constraint, FitError
from gxsim.model.k8s.names import split_key
from gxsim.model.k8s.node import Node, is_per_node_label
from gxsim.model.k8s.node_pool import PoolRefusal
from gxsim.model.k8s.pod import REVISION_LABEL, PodTemplate
from gxsim.model.spec.model import Model
from gxsim.simulation.raft.control_plane_roles import control_plane_roles
from gxsim.util.sentences import NamedNode, Sentence, kubectl_command
from gxsim.util.units import listed
lazy from gxsim.analysis.fixes.remediation.replica_trials import find_scaled_owner

ROLE_PREFIX = "node-role.kubernetes.io/"
STAYS_ATTACHED = "The pod may still wait until its failed node is tainted out-of-service"
VOLUME_PLACE_CONSTRAINTS = frozenset({Constraint.VOLUME_NODE_AFFINITY, Constraint.VOLUME_ZONE})
MISSING_VOLUME_CONSTRAINTS = frozenset(
    {
        Constraint.NO_MATCHING_PV,
        Constraint.STORAGE_CAPACITY,
        Constraint.BOUND_PV_MISSING,
        Constraint.PV_NOT_FOUND,
        Constraint.PVC_NOT_FOUND,
        Constraint.PVC_LOST,
        Constraint.PVC_UNBOUND,
    }
)
FULL_NODE_REMEDIES = {  # the first that applies
    Constraint.VOLUME_COUNT: Remedy.ATTACH_LIMIT,
    Constraint.POD_COUNT: Remedy.POD_LIMIT,
    Constraint.RESOURCE: Remedy.ADD_NODE,
}
SEPARATING_RULES = {
    Constraint.POD_ANTI_AFFINITY: "pod anti-affinity",
    Constraint.EXISTING_POD_ANTI_AFFINITY: "anti-affinity of other pods against those",
    Constraint.TOPOLOGY_SPREAD: "topology spread constraints",
    Constraint.HOST_PORT: "hostPort",
}
WITHOUT_OWN_CAUSE = (  # their sentences do not say what blocks the pod
    Remedy.ADD_NODE,
    Remedy.SPARE_NODE,
    Remedy.POOL_SIZE,
    Remedy.FREE_NODE,
    Remedy.UNPIN,
    Remedy.ONLY_NODE,
    Remedy.CONTROL_PLANE_NODE,
    Remedy.SCHEDULING_RULES,
)

INTER_POD_RULES = SchedulerProfile(filters=(InterPodAffinity.name, PodTopologySpread.name), scores={})
MAX_CLASSES = 3


def propose_for_unschedulable(cause: Unschedulable, state: ClusterState, model: Model) -> Proposal:
    """Return the first step after which the pod of *cause* finds a node."""
    pod = next((pod for pod in state.pending_pods() if state.template_of(pod) is cause.template), None)
    if pod is not None and not cause.failed and (deletion := propose_for_outdated_pod(state, pod)):
        return deletion
    return _with_blocker(_make_schedulable(cause, state, model), describe_blockers(cause.fit_error))


def _with_blocker(proposal: Proposal, blocker: str) -> Proposal:
    return replace(proposal, blocker=blocker) if proposal.remedy in WITHOUT_OWN_CAUSE else proposal


def propose_for_confinement(cause: Confined, state: ClusterState, model: Model) -> Proposal:
    """Return the fix that gives a confined workload a node for the time when its own nodes are down."""
    workload, blocker = cause.workload, cause.rule and f"restricted by {cause.rule}"
    if workload.kind == "DaemonSet":
        return Proposal(Remedy.ANY_NODE, workload.key, blocker=blocker)
    if cause.is_zonal:
        return Proposal(Remedy.ONE_ZONE, workload.key, blocker=blocker)
    volumes = find_pinning_volumes(state, workload.template)
    stranded = Unschedulable(workload.key, workload.template, volumes, FitError(0), cause.nodes)
    proposal = _with_blocker(_make_schedulable(stranded, state, model), blocker)
    if proposal.remedy is Remedy.VOLUME_NODE:
        return replace(proposal, remains=STAYS_ATTACHED)
    return proposal


def _propose_larger_node(cause: Unschedulable, state: ClusterState) -> Proposal:
    """Return the decision on a pod that requests more than any of its nodes has, and name those resources."""
    nodes = [state.nodes[row] for row in find_usable_nodes(state, cause.template)]
    requests = sorted(cause.template.requests.items())
    excess = [name for name, amount in requests if all(node.allocatable.get(name, 0) < amount for node in nodes)]
    if not excess:  # the pods of DaemonSets take the rest
        return Proposal(
            Remedy.LARGER_NODE, cause.name, {"requests": "requests"}, blocker=describe_blockers(cause.fit_error)
        )
    return Proposal(
        Remedy.LARGER_NODE, cause.name, {"requests": f"{listed(list(map(resource_label, excess)))} requests"}
    )


def _make_schedulable(cause: Unschedulable, state: ClusterState, model: Model) -> Proposal:
    name, template, error = cause.name, cause.template, cause.fit_error
    violations = (error.pod_violation, *(violation for violation, _ in error.blocking))
    if missing := next((v for v in violations if v and v.constraint in MISSING_VOLUME_CONSTRAINTS), None):
        is_unbound = missing.constraint is Constraint.PVC_UNBOUND
        for_claim = propose_for_unbound_claim(state, template, name) if is_unbound else None
        return for_claim or Proposal(Remedy.VOLUME, name, {"why": missing.text("nodes ")})
    if error.pod_violation and error.pod_violation.constraint is Constraint.DEVICE_OBJECT_MISSING:
        return Proposal(Remedy.DEVICE_OBJECT, name, {"why": error.pod_violation.text("nodes ")})
    for volume in cause.volumes:
        if host := find_absent_host(state, volume):
            return _give_up_volume(cause, state, volume, host)
    eligible = find_usable_nodes(state, template)
    if not eligible:
        return _admit_to_nodes(cause, state, model)
    if places := _find_separate_places(state, cause.volumes):
        return Proposal(Remedy.VOLUMES_APART, name, {"places": listed(places)})
    is_bound = cause.is_daemon or template.names_its_nodes
    for volume in cause.volumes:
        eligible &= set(volume_nodes(state, volume))
        is_bound |= bool(disk_nodes(state, volume))
        if not eligible and (disks := disk_nodes(state, volume)):
            return _admit_to_disk(cause, state, state.nodes[disks[0]])
        if not eligible and (place := describe_volume_topology(volume)):
            return Proposal(Remedy.VOLUME_PLACE, name, {"place": place})
    if not eligible:
        return Proposal(Remedy.REACH_VOLUME, name)
    if relief := _repair_node(cause, state, eligible):
        return relief
    if conflict := _find_port_conflict(cause, state, eligible, is_bound=is_bound):
        return conflict
    if Constraint.DEVICES in error.constraints and not is_bound:
        return Proposal(Remedy.DEVICES, name)
    if is_bound:
        return _free_own_node(cause, state, model, eligible)
    return _propose_first_node(cause, state, model, eligible)


def _find_separate_places(state: ClusterState, volumes: Sequence[Volume]) -> list[str]:
    """Return the places of *volumes* if they differ and no node reaches them all. A new node would not either."""
    places = sorted({describe_volume_topology(volume) for volume in volumes} - {""})
    if len(places) < 2:
        return []
    shared_nodes = set.intersection(*(set(volume_nodes(state, volume)) for volume in volumes))
    return [] if shared_nodes else places


def _repair_node(cause: Unschedulable, state: ClusterState, eligible: set[int]) -> Proposal | None:
    """Return the fix for one of the *eligible* nodes that has capacity for the pod, but is not fit to run it."""
    up = [row for row in eligible if row not in cause.failed and state.nodes[row].ready]
    requests = state.request_vector(cause.template, cause.template.requests)
    # The only node may still hold the pod that is to be replaced.
    nodes = [
        row for row in up if len(eligible) == 1 or (state.requested[row] + requests <= state.allocatable[row]).all()
    ]
    if pressure := find_pressure(state, cause.template, nodes, cause.fit_error):
        return replace(propose_for_condition(state, *pressure), name=cause.name)
    for row in sorted(nodes):
        startup_taints = [taint for taint in state.taints[row] if taint.key in STARTUP_TAINTS]
        if taint := first_untolerated(startup_taints, cause.template.tolerations):
            node = state.nodes[row].name
            details = {"node": node, "taint": taint.key, "agent": STARTUP_TAINTS[taint.key]}
            return Proposal(Remedy.STARTUP_TAINT, cause.name, details, subject=ObjectRef("Node", "", node))
    return None


def _find_port_conflict(
    cause: Unschedulable, state: ClusterState, eligible: set[int], *, is_bound: bool
) -> Proposal | None:
    """Name the workload that holds a host port of the pod on its *eligible* nodes, if a new node would not help."""
    if Constraint.HOST_PORT not in cause.fit_error.constraints:
        return None
    held: dict[int, dict[str, str]] = {}
    for pod in pods_on_nodes(state, eligible):
        holder, is_daemon = pod_workload_key(state, pod), pod_workload_kind(state, pod) == "DaemonSet"
        if holder == cause.name or not (is_bound or is_daemon):  # only a DaemonSet follows it to a new node
            continue
        for wanted, taken in product(cause.template.host_ports, state.template_of(pod).host_ports):
            if ports_conflict(wanted, taken):
                held.setdefault(int(state.pod_node[pod]), {"holder": holder, "port": str(wanted.port)})
    return Proposal(Remedy.HOST_PORT, cause.name, held[min(held)]) if held.keys() == eligible else None


def _give_up_volume(cause: Unschedulable, state: ClusterState, volume: Volume, host: str) -> Proposal:
    """Return the decision on a *volume* on the disk of *host*, which has left the cluster. No new node has it."""
    namespace, pvc = split_key(volume.claim)
    users = (pod for pod in state.pending_pods() if volume.claim in state.template_of(pod).claim_keys)
    commands = [kubectl_command("delete", "pvc", pvc, "--wait=false", namespace=namespace)]
    if (pod := next(users, None)) is not None and pod_workload_kind(state, pod) == "StatefulSet":
        commands.append(kubectl_command("delete", "pod", state.pod_names[pod], namespace=namespace))
        hint = "Then delete the pod, to get an empty volume"
    else:
        hint = "Then create the PVC again"
    details = {"node": host, "pvc": volume.claim}
    return Proposal(
        Remedy.GIVE_UP_VOLUME, cause.name, details, hint=hint, commands=tuple(commands), is_destructive=True
    )


def _admit_to_disk(cause: Unschedulable, state: ClusterState, node: Node) -> Proposal:
    """Return the fix for a pod that may not use the *node* whose disk has its volume. No new node would help."""
    keys = list_untolerated_keys(cause.template, node)
    if not (keys and allowed_nodes(cause.template, [node])):
        return Proposal(Remedy.REACH_VOLUME, cause.name)
    return _tolerate(Remedy.TAINTED_VOLUME_NODE, cause, state, node)


def _tolerate(remedy: Remedy, cause: Unschedulable, state: ClusterState, node: Node) -> Proposal:
    """Return the tolerations that let the pod of *cause* onto *node*, which it is meant to run on."""
    keys, row = list_untolerated_keys(cause.template, node), find_scaled_owner(state, cause.name)
    fixes: Shorthands = ()
    if row is not None and not check_edit(workload := state.owners[row].workload):
        fixes = tuple(Shorthand(Remedy.TOLERATE_TAINT, target_of(workload), key) for key in keys)
    return Proposal(remedy, cause.name, {"node": node.name, "taint": listed(keys)}, fixes, taints=keys)


def _free_own_node(cause: Unschedulable, state: ClusterState, model: Model, eligible: set[int]) -> Proposal:
    """Return the fix for a pod that is tied to the *eligible* nodes, so that a new node is of no use."""
    name, constraints = cause.name, cause.fit_error.constraints
    requests = state.request_vector(cause.template, cause.template.requests)
    available = [row for row in eligible if not _are_unavailable(cause, state, [row])]
    rows = available or eligible  # free capacity on a failed or drained node is of no use
    large_enough = [row for row in rows if (state.allocatable[row] >= requests).all()]
    if not large_enough and Constraint.RESOURCE in constraints:
        return _propose_larger_node(cause, state)
    node = min(large_enough or rows)
    details = {"node": state.nodes[node].name}
    is_full = not constraints.isdisjoint(FULL_NODE_REMEDIES)
    if cause.is_daemon and is_full:
        return Proposal(Remedy.DAEMON_PRIORITY, name)
    if not available:
        if not state.nodes[node].ready:
            return Proposal(Remedy.REPAIR_NODE, name, details, subject=ObjectRef("Node", "", details["node"]))
        if node in cause.failed or not state.nodes[node].unschedulable:
            only_node = Proposal(Remedy.ONLY_NODE, name, details)
            unpinning = _unpin(cause, state, model, details["node"])
            return unpinning.or_else(only_node) if unpinning else only_node
        return propose_uncordon(Remedy.END_CORDON, name, details["node"])
    if not is_full:
        return _relax_rules(cause)
    neighbour = find_neighbour(state, model, node, name, cause.template)
    return Proposal(Remedy.FREE_NODE, name, details, alternative=str(neighbour or ""))


def _unpin(cause: Unschedulable, state: ClusterState, model: Model, node: str) -> Proposal | None:
    """Return the removal of the rules that tie a workload to *node*, unless it visibly uses something of that node."""
    row, template = find_scaled_owner(state, cause.name), cause.template
    if row is None or cause.volumes or template.host_network or template.host_ports or not state.nodes[1:]:
        return None
    workload, pods = state.owners[row].workload, pods_by_top_owner(state, [row])[row]
    fixes = (Shorthand(Remedy.ANY_NODE, target_of(workload)),)
    fields = [change.field for change in list_changes(state.cluster, workload, fixes)]
    if (
        not (pods and fields)
        or check_replaceable(state, pods[0], workload)
        or check_fixes(state, model, fixes, pods[0])
    ):
        return None
    if check_ephemeral_data(state, pods[0]) or shared_volumes(workload):  # the rollout would move its pod
        return None
    conditions = f"make sure that it needs nothing that only {node} has", *list_start_conditions(workload)
    return Proposal(Remedy.UNPIN, cause.name, {"node": node, "fields": listed(fields)}, fixes, conditions=conditions)


def propose_uncordon(remedy: Remedy, name: str, node: str) -> Proposal:
    """Return the *remedy* that uncordons *node* for the pods of *name*."""
    fixes, command = (Shorthand.for_node(Remedy.UNCORDON, node),), kubectl_command("uncordon", node)
    return Proposal(remedy, name, {"node": node}, fixes, subject=ObjectRef("Node", "", node), commands=(command,))


def _propose_first_node(cause: Unschedulable, state: ClusterState, model: Model, eligible: set[int]) -> Proposal:
    """Return a copy of one of the *eligible* nodes that takes the pod, or else why no copy would.

    This is only the first step. ``Unblocker`` buys the nodes for all pods from the same market.
    """
    name = cause.name
    models = eligible.difference(cause.failed) if cause.is_zonal else eligible
    if not models:
        zonal_volumes = filter(describe_volume_topology, cause.volumes)
        is_stranded = any(set(volume_nodes(state, volume)).issubset(cause.failed) for volume in zonal_volumes)
        if is_stranded:
            return Proposal(Remedy.FAILED_VOLUME_ZONE, name)
        if selects_one_zone(state, cause.template):
            return Proposal(Remedy.ONE_ZONE, name)
        return Proposal(Remedy.FAILED_ZONE, name, hint=_point_to_tainted_node(cause, state, model))
    models = {row for row in models if not cause.failure.takes_down(state, new_node_like(state.nodes[row]))}
    if not models:
        remedy = Remedy.ON_DEMAND_NODE if lacks_on_demand_node(state, cause.template) else Remedy.FAILED_SELECTION
        return Proposal(remedy, name)
    workers = {row for row in models if not is_tainted_control_plane(state.nodes[row], state.cluster)}
    if not workers:
        return _propose_control_plane_node(cause, state)
    models = _find_large_enough(cause, state, workers)
    if not models:
        return _propose_larger_node(cause, state)
    models = _find_allowed_by_pod_rules(cause, state, models)
    if not models:
        return Proposal(Remedy.POD_RULES, name)
    nodes, refusal = [state.nodes[row] for row in sorted(models)], find_refusal_at_limit(cause, state)
    of_full_pool = [node for node in nodes if refusal and is_in_pool(state, node, refusal)]
    like = choose_node_to_copy(state, of_full_pool or nodes)
    assert like is not None  # all are workers
    return _describe_new_nodes(cause, state, like, refusal)


def _propose_control_plane_node(cause: Unschedulable, state: ClusterState) -> Proposal:
    """Never send to the workers what runs once on each control-plane node, as the parts of a control plane do."""
    spared = (pod for pod in state.bound_pods().tolist() if state.pod_node[pod] not in cause.failed)
    action = "Let {name} run on worker nodes, or add a control-plane node"
    if cause.template.pod_anti_affinity.required and any(pod_workload_key(state, pod) == cause.name for pod in spared):
        action = (
            "Accept a missing pod of {name} until a control-plane node returns or is added. The others keep running"
        )
    return Proposal(Remedy.CONTROL_PLANE_NODE, cause.name, {"action": action})


def _point_to_tainted_node(cause: Unschedulable, state: ClusterState, model: Model) -> str:
    """Name a worker that survives the failure and that only its taints reserve. Its owner must allow the use of it."""
    excluded = {*cause.failed, *control_plane_roles(state, model).nodes}
    for row in sorted(allowed_nodes(cause.template, state.nodes) - excluded):
        if keys := list_untolerated_keys(cause.template, state.nodes[row]):
            return Sentence(
                "If it may use ", NamedNode(state.nodes[row].name), f", tolerate the taint {listed(keys)} instead"
            )
    return ""


def propose_new_nodes(cause: Unschedulable, state: ClusterState, like: Node) -> Proposal:
    """Return the step that adds the ``new_nodes`` of *cause* as copies of the node *like*, with the reason for it."""
    proposal = _describe_new_nodes(cause, state, like, find_refusal_at_limit(cause, state))
    return _with_blocker(proposal, describe_blockers(cause.fit_error))


def _describe_new_nodes(cause: Unschedulable, state: ClusterState, like: Node, refusal: PoolRefusal | None) -> Proposal:
    if refusal and is_in_pool(state, like, refusal):
        return propose_pool_limits(cause, state, refusal, like)
    name, constraints = cause.name, cause.fit_error.constraints
    details, fixes = {"node": like.name}, (Shorthand.for_node(Remedy.ADD_NODE, like.name),)
    new_node = Proposal(Remedy.SPARE_NODE, name, details, fixes, like=like.name, times=cause.new_nodes)
    eligible = find_usable_nodes(state, cause.template)
    eligible = eligible.intersection(*(volume_nodes(state, volume) for volume in cause.volumes))
    if _are_unavailable(cause, state, eligible):
        places = filter(None, map(describe_volume_topology, cause.volumes))
        if place := next(places, ""):
            return replace(new_node, remedy=Remedy.VOLUME_NODE, details={**details, "place": place})
        return new_node
    for constraint, remedy in FULL_NODE_REMEDIES.items():
        if constraint in constraints:
            return replace(new_node, remedy=remedy)
    for constraint, rule in SEPARATING_RULES.items():
        if constraint in constraints:
            return replace(new_node, remedy=Remedy.SEPARATE_NODE, details={**details, "rule": rule})
    if Constraint.CORDON in constraints and constraints.isdisjoint(INTER_POD_CONSTRAINTS):  # by the drain itself
        return Proposal(Remedy.SECOND_NODE, name)
    return _relax_rules(cause)


def _are_unavailable(cause: Unschedulable, state: ClusterState, nodes: Iterable[int]) -> bool:
    for row in nodes:
        node = state.nodes[row]
        is_tainted = first_untolerated(node.taints, cause.template.tolerations)  # as before it is deleted
        if node.ready and not (row in cause.failed or node.unschedulable or is_tainted):
            return False
    return True


def _relax_rules(cause: Unschedulable) -> Proposal:
    name, error = cause.name, cause.fit_error
    if Constraint.REJECTED_IN_SNAPSHOT in error.constraints:
        words = "get", "events", "--field-selector", "reason=FailedScheduling"
        command = kubectl_command(*words, namespace=cause.template.namespace)
        return Proposal(Remedy.UNSEEN_OBSTACLE, name, {"command": Sentence(command)})
    if error.constraints & VOLUME_PLACE_CONSTRAINTS and not error.constraints & INTER_POD_CONSTRAINTS:
        return Proposal(Remedy.REACH_VOLUME, name)
    return Proposal(Remedy.SCHEDULING_RULES, name)


def _admit_to_nodes(cause: Unschedulable, state: ClusterState, model: Model) -> Proposal:
    """Return the fix for a pod that selects no node, or tolerates none of those that it selects."""
    name, template = cause.name, cause.template
    selected = allowed_nodes(template, state.nodes)
    if not selected:
        return Proposal(Remedy.NODE_SELECTION, name, hint=_describe_missing_label(template, state.nodes))
    workers = selected.difference(control_plane_roles(state, model).nodes)
    node = state.nodes[min(workers or selected)]
    # A pod that asks for these very nodes would not use any other that is added.
    labels = {key: value for key, value in new_node_like(node).labels.items() if not key.startswith(ROLE_PREFIX)}
    if len(selected) < len(state.nodes) or not allowed_nodes(template, [replace(node, labels=labels)]):
        return _tolerate(Remedy.SELECTED_TAINT, cause, state, node)
    keys = list_untolerated_keys(template, node)
    if workers:
        return Proposal(Remedy.TOLERATE_TAINT, name, {"taint": listed(keys)}, taints=keys)
    hint = ""
    if len(state.nodes) == 1:  # as "Control plane node isolation" in the guide to kubeadm advises
        command = kubectl_command("taint", "node", node.name, *(f"{key}-" for key in keys))
        hint = Sentence("If the cluster is meant to have one node, run ", command, " instead")
    return Proposal(Remedy.UNTAINTED_NODE, name, hint=hint)


def _describe_missing_label(template: PodTemplate, nodes: Sequence[Node]) -> str:
    """Name a label in the nodeSelector of *template* that none of *nodes* has, and the values that they do have."""
    for key, value in template.node_selector.items():
        values = sorted({node.labels[key] for node in nodes if key in node.labels})
        if value not in values:
            return f"No node has the label {key}={value}" + (f", only {listed(values, 3)}" if values else "")
    return ""


def _find_large_enough(cause: Unschedulable, state: ClusterState, nodes: Collection[int]) -> set[int]:
    """Return those of *nodes* whose copy has capacity for the pod beside its DaemonSet pods."""
    requests = state.request_vector(cause.template, cause.template.requests)
    free = state.allocatable.copy()
    for pod in _find_daemon_pods(state, nodes):
        free[state.pod_node[pod]] -= state.requests_of(pod)
    return {node for node in nodes if (np.maximum(free[node], 0) >= requests).all()}


def _find_allowed_by_pod_rules(cause: Unschedulable, state: ClusterState, nodes: Collection[int]) -> set[int]:
    """Return those of *nodes* whose copy meets the pod's affinity, anti-affinity and topology spread constraints."""
    if cause.fit_error.constraints.isdisjoint(INTER_POD_CONSTRAINTS):
        return set(nodes)
    alike = defaultdict[frozenset[tuple[str, str]], list[int]](list)  # their copies lie in the same domains
    for node in sorted(nodes):
        labels = state.nodes[node].labels.items()
        alike[frozenset(label for label in labels if not is_per_node_label(label[0]))].append(node)
    trial = trial_state(state, with_history=False)
    copies = add_copies(trial, [state.nodes[rows[0]] for rows in alike.values()], DEFAULT_PROFILE)
    for pod in pods_on_nodes(state, cause.failed):
        trial.delete(pod)
    is_feasible = Framework(trial, INTER_POD_RULES).feasible(create_trial_pod(trial, "probe", cause.template))
    return {node for rows, copy in zip(alike.values(), copies, strict=True) if is_feasible[copy] for node in rows}


def _find_daemon_pods(state: ClusterState, nodes: Collection[int]) -> list[int]:
    """Return the pods of *nodes* that their copies would also run. A copy is a worker, and has no static pods."""
    rows = [row for row, owner in enumerate(state.owners) if owner.kind == "DaemonSet"]
    is_daemon = state.pod_active & np.isin(state.pod_owner, rows)
    pods: list[int] = np.flatnonzero(is_daemon & np.isin(state.pod_node, list(nodes))).tolist()
    return pods


def propose_for_unbound_claim(state: ClusterState, template: PodTemplate, name: str) -> Proposal | None:
    """Return the fix for the first PVC of the workload *name* whose StorageClass is why it has no volume, or None."""
    claims = (state.storage.claims.get(key) for key in template.claim_keys)
    unbound = (claim for claim in claims if claim and not claim.bound and not claim.volume)
    return next(filter(None, (_propose(state.cluster, claim, name) for claim in unbound)), None)


def _propose(cluster: Cluster, claim: Claim, name: str) -> Proposal | None:
    if not (cluster.storage_classes or cluster.has_exported("StorageClass")):
        return None  # The input does not show which classes exist.
    names = sorted(known.name for known in cluster.storage_classes if known.provisioner not in NO_PROVISIONER)
    details = {"pvc": claim.key, "wanted": claim.storage_class or "", "classes": listed(names, MAX_CLASSES, "or")}
    if claim.storage_class:
        is_missing = all(known.name != claim.storage_class for known in cluster.storage_classes)
        details["other"] = f"storageClassName {details['classes']}" if names else "another class"
        subject = ObjectRef("StorageClass", "", claim.storage_class)
        return Proposal(Remedy.CREATE_CLASS, name, details, subject=subject) if is_missing else None
    if claim.storage_class == "":
        return Proposal(Remedy.STATIC_VOLUME, name, details)
    if not names:
        return Proposal(Remedy.FIRST_CLASS, name, details)
    if claim.uid and assigns_default_later(cluster):
        return Proposal(Remedy.DEFAULT_CLASS, name, details, subject=ObjectRef("StorageClass", "", names[0]))
    return Proposal(Remedy.RECREATE_WITH_CLASS if claim.uid else Remedy.NAME_CLASS, name, details)


def propose_for_outdated_pod(state: ClusterState, pod: int) -> Proposal | None:
    """Return the deletion of the unready *pod* if its replacement gets a newer template that is not known to fail."""
    node, template = int(state.pod_node[pod]), state.template_of(pod)
    if pod_workload_kind(state, pod) != "StatefulSet" or state.pod_terminating[pod]:
        return None
    if node != PENDING and state.node_ready[node] != READY:
        return None
    owner, ordinal, name = int(state.pod_owner[pod]), int(state.pod_ordinal[pod]), state.pod_names[pod]
    others = [other for other in active_pods_of(state, owner).tolist() if other != pod]
    replacement = new_stateful_set_pod(state, owner, ordinal, others).template
    revision = replacement.labels.get(REVISION_LABEL)
    if not state.owners[owner].workload.update_revision or template.labels.get(REVISION_LABEL) in (None, revision):
        return None
    updated = [other for other in others if state.template_of(other).labels.get(REVISION_LABEL) == revision]
    if not state.pod_ready[updated].all():
        return None
    trial = trial_state(state)
    trial.delete(pod)
    new_pod = create_trial_pod(trial, name, replacement, owner=owner, ordinal=ordinal)
    if not Framework(trial).decide(new_pod).scheduled:
        return None
    erases_data = node != PENDING and check_ephemeral_data(state, pod) is not None
    return Proposal(
        Remedy.OUTDATED_POD,
        pod_workload_key(state, pod),
        {"pod": name},
        conditions=list_start_conditions(state.owners[owner].workload),
        hint=ERASES_DATA if erases_data else "",
        commands=(kubectl_command("delete", "pod", name, namespace=template.namespace),),
        is_destructive=erases_data,
    )
