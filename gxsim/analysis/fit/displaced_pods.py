"""Tell which pods leave a failed or drained node, when they do, and which of them no further node would help."""

import math
from collections import defaultdict
from collections.abc import Collection, Sequence
from enum import Enum, auto

import numpy as np

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.kube.controllers.admission.node_name import selects_node
from gxsim.kube.controllers.node.node_lifecycle import UNREACHABLE
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.kube.controllers.workloads.job_counts import replaces_only_failed
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.scheduler.plugins.taint_toleration import first_untolerated
from gxsim.kube.state import NO_OWNER, PENDING, READY, ClusterState, pod_workload_kind
from gxsim.kube.state.operators import returns_with_node
from gxsim.kube.state.provided_volumes import find_volume_providers
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.operator_profile import REPLICAS
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.results.pod_reasons import owner_blocker, volume_blocker


class NodeDisruption(Enum):
    """How nodes become unavailable.

    FAILURE
        They are unreachable and nobody intervenes. Evicted pods stay Terminating.
    FAILOVER
        As FAILURE, but a pod whose controller waits for it to terminate is force-deleted. Capacity planning assumes
        this, so that StatefulSets have somewhere to go.
    DRAIN
        They are drained or removed. Evicted pods terminate.
    """

    FAILURE = auto()
    FAILOVER = auto()
    DRAIN = auto()


def belongs_to_node(state: ClusterState, pod: int) -> bool:
    """Return True for DaemonSet pods and static pods, which are never evicted and end with their node."""
    return pod_workload_kind(state, pod) == "DaemonSet" or bool(state.details.pod_static[pod])


def is_per_node_pod(state: ClusterState, pod: int) -> bool:
    """Return True for a pod that comes and goes with its node, also if an operator runs it instead of a DaemonSet."""
    return belongs_to_node(state, pod) or returns_with_node(state.template_of(pod))


def can_use_node(template: PodTemplate, node: Node) -> bool:
    """Return True if pods of *template* select *node*, and tolerate its taints."""
    return selects_node(template, node) and not first_untolerated(node.taints, template.tolerations)


def rescheduling_blocker(
    state: ClusterState, pod: int, nodes: Collection[int], disruption: NodeDisruption = NodeDisruption.FAILOVER
) -> Reason | None:
    """Return why the pod cannot be replaced outside the unavailable nodes, however much capacity is free.

    None means that a replacement reaches the scheduler; ``FitChecker`` tells whether it fits.
    """
    template = state.template_of(pod)
    if blocker := owner_blocker(state, pod):
        return blocker
    if template.node_name:
        return Reason(ReasonCode.NODE_NAME, template.node_name)
    if blocker := volume_blocker(state, pod, nodes):
        return blocker
    node_name = state.nodes[state.pod_node[pod]].name
    if math.isinf(_eviction_delay_s(state, pod, disruption)):
        return Reason(ReasonCode.TOLERATES_FAILURE, node_name, {"toleration_s": math.inf})
    if disruption is NodeDisruption.FAILURE and _owner_awaits_termination(state, pod):
        return Reason(ReasonCode.STUCK_TERMINATING, node_name)
    return None


def is_reschedulable(
    state: ClusterState, pod: int, nodes: Collection[int], disruption: NodeDisruption = NodeDisruption.FAILOVER
) -> bool:
    """Return True if the pod has no ``rescheduling_blocker``."""
    return rescheduling_blocker(state, pod, nodes, disruption) is None


def list_reschedulable_pods(
    state: ClusterState, nodes: Collection[int], disruption: NodeDisruption = NodeDisruption.FAILOVER
) -> list[int]:
    """Return the pods of the unavailable *nodes* that get a replacement."""
    return [pod for pod in pods_on_nodes(state, nodes) if is_reschedulable(state, pod, nodes, disruption)]


def find_stranded_pods(state: ClusterState) -> list[int]:
    """Return the indices of the pods on NotReady nodes that will be evicted and rescheduled."""
    not_ready = np.flatnonzero(state.node_exists & (state.node_ready != READY)).tolist()
    return list_reschedulable_pods(state, not_ready)


def list_eviction_waves(
    state: ClusterState, nodes: Collection[int], moving: Sequence[int], disruption: NodeDisruption
) -> list[list[int]]:
    """Group the pods *moving* and the other pods that leave the *nodes* by their time of eviction, earliest first."""
    replaced, waves = set(moving), defaultdict[float, list[int]](list)
    for pod in dict.fromkeys([*moving, *pods_on_nodes(state, nodes)]):
        delay_s = _eviction_delay_s(state, pod, disruption)
        if pod in replaced or (math.isfinite(delay_s) and not belongs_to_node(state, pod)):
            waves[delay_s].append(pod)
    return [pods for _, pods in sorted(waves.items())]


def stays_terminating(state: ClusterState, pod: int, *, is_replaced: bool) -> bool:
    """Return True if *pod* remains on its unreachable node once it is evicted, and False if it is force-deleted."""
    return not (is_replaced and _owner_awaits_termination(state, pod))


def repels_beyond_node(template: PodTemplate, nodes: NodeTable) -> bool:
    """Return True if the template has required anti-affinity in a topology whose domains span several nodes."""
    return any(nodes.topology(term.topology_key).shared for term in template.pod_anti_affinity.required)


def _eviction_delay_s(state: ClusterState, pod: int, disruption: NodeDisruption) -> float:
    """Return how long the pod tolerates the disruption before it is evicted; inf if it never is."""
    if disruption is NodeDisruption.DRAIN or state.pod_node[pod] == PENDING:
        return 0.0
    return toleration_s(state.template_of(pod).tolerations, [UNREACHABLE])


def _owner_awaits_termination(state: ClusterState, pod: int) -> bool:
    """Return True if the pod's controller creates no replacement while the pod is Terminating."""
    if state.pod_owner[pod] == NO_OWNER:
        return False
    owner = state.owners[state.pod_owner[pod]]
    return owner.kind == "StatefulSet" or (owner.kind == "Job" and replaces_only_failed(owner.workload))


def is_pinned_to_nodes(state: ClusterState, pod: int, failed_nodes: Collection[int], *, is_zone: bool = False) -> bool:
    """Return True if *pod* can run only on *failed_nodes*, so that adding a node would not help.

    *is_zone* means that their whole zone failed. Otherwise a network disk does not pin the pod, because a new node in
    the same zone could attach it.
    """
    template = state.template_of(pod)
    if not state.node_exists.all():  # A deleted node cannot take the pod either.
        failed_nodes = [*failed_nodes, *np.flatnonzero(~state.node_exists).tolist()]
    blocker = rescheduling_blocker(state, pod, failed_nodes, NodeDisruption.DRAIN)
    if blocker and (is_zone or blocker.code is not ReasonCode.ZONAL_VOLUME or volume_blocker(state, pod, ())):
        return True
    others = (node for row, node in enumerate(state.nodes) if state.node_exists[row] and row not in failed_nodes)
    return template.names_its_nodes and not any(selects_node(template, node) for node in others)


def list_displaced_pods(state: ClusterState, nodes: Nodes, zone: str) -> list[int]:
    """Return the pods that need other nodes if *nodes* fail, which make up *zone* unless that is empty."""
    pods = pods_on_nodes(state, nodes)
    return [pod for pod in pods if not is_pinned_to_nodes(state, pod, nodes, is_zone=bool(zone))]


def list_pods_needing_nodes(
    state: ClusterState, failed_nodes: Collection[int], disruption: NodeDisruption = NodeDisruption.FAILOVER
) -> list[int]:
    """Return the pods of *failed_nodes* that are rescheduled, or would be if their volume's zone had another node."""
    pods = []
    for pod in pods_on_nodes(state, failed_nodes):
        blocker = rescheduling_blocker(state, pod, failed_nodes, disruption)
        is_zone_empty = blocker is not None and blocker.code is ReasonCode.ZONAL_VOLUME
        if blocker is None or (is_zone_empty and not is_pinned_to_nodes(state, pod, failed_nodes)):
            pods.append(pod)
    return pods


def can_be_emptied(state: ClusterState, node: int) -> bool:
    """Return True if every pod on *node* only serves that node, or can run on another."""
    return find_staying_pod(state, node) is None


def find_staying_pod(state: ClusterState, node: int) -> int | None:
    """Return a pod that is needed and can run only on *node*, or None if there is none."""
    unavailable = [node, *np.flatnonzero(~state.node_exists).tolist()]
    for pod in np.flatnonzero(state.pod_active & (state.pod_node == node)).tolist():
        if belongs_to_node(state, pod) or not is_pinned_to_nodes(state, pod, unavailable, is_zone=True):
            continue
        if not is_replica_host(state, pod) or _may_hold_replicas(state, pod):
            return pod
    return None


def is_replica_host(state: ClusterState, pod: int) -> bool:
    """Return True for the pod that a storage operator runs on each node, such as Longhorn's instance manager."""
    template = state.template_of(pod)
    volumes = template.managed.component.volumes if template.managed else None
    return volumes is not None and volumes.layout == REPLICAS and returns_with_node(template)


def _may_hold_replicas(state: ClusterState, pod: int) -> bool:
    """Return False only if the input shows that no volume has a replica on the node of the replica host *pod*."""
    group, node = state.template_of(pod).managed, state.nodes[state.pod_node[pod]].name
    if group is None or state.cluster.missing_kinds("PersistentVolumeClaim", "PersistentVolume"):
        return True
    if any(node in (*copies.healthy, *copies.unfinished) for copies in group.copies.values()):
        return True
    providers = (*of_volume for of_volume in find_volume_providers(state).values())
    return any(provider.group.key == group.key and node in provider.domains for provider in providers)
