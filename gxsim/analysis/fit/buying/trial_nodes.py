"""Add a node or pods to a cluster state, without a rollout. No other pod moves."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import count, product

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.buying.offers import Offer, rank_existing_shapes
from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.placement.resource_measures import clone_without_pods, copy_pods
from gxsim.analysis.fit.placer import PodPlacer
from gxsim.kube.controllers.admission.pod_control import NewPod
from gxsim.kube.controllers.volume.ephemeral_claims import create_trial_pod
from gxsim.kube.controllers.volume.immediate_claims import bind_immediately
from gxsim.kube.controllers.workloads.daemon_set import missing_daemons
from gxsim.kube.scheduler import Framework, SchedulerProfile, trial_state
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.kube.state.ownership import owners_of_kind
from gxsim.loader.nodes.cloned_nodes import new_node_like
from gxsim.loader.nodes.csi_nodes import with_csi_nodes
from gxsim.loader.operators.instance_managers import build_instance_managers
from gxsim.model.k8s.cluster import CSINode
from gxsim.model.k8s.node import Node, labels_for_clone


def add_node(state: ClusterState, node: Node, profile: SchedulerProfile, like: str = "") -> int:
    """Add a copy of *node* and its DaemonSet pods to *state*, and return its row.

    It gets the name that ``--add-node`` would give it. Its volume attach limits are those of the node named *like*, or
    else those of a node made from a shape.
    """
    [row] = add_nodes(state, [(node, like)], profile)
    return row


def add_nodes(state: ClusterState, originals: Iterable[tuple[Node, str]], profile: SchedulerProfile) -> list[int]:
    """Call ``add_node`` for each pair of *node* and *like* in *originals*, but place all DaemonSet pods together."""
    rows: list[int] = []
    for original, like in originals:
        names = (f"{original.name}-{number:d}" for number in count(1 if like else 0))
        name = next(name for name in names if name not in state.node_index)
        node = replace(original, name=name, labels=labels_for_clone(original.labels, original.name, name))
        node, csi_nodes = _with_attach_limits(state, node, like)
        rows += state.add_nodes([node], csi_nodes)
    _place_daemons(state, rows, profile)
    return rows


def add_copies(state: ClusterState, nodes: Iterable[Node], profile: SchedulerProfile) -> list[int]:
    """Add a new node like each of *nodes* to *state*, as ``--add-node like=NODE`` does, and return their rows."""
    return add_nodes(state, [(new_node_like(node), node.name) for node in nodes], profile)


def add_offered_nodes(state: ClusterState, offers: Iterable[Offer], profile: SchedulerProfile) -> list[int]:
    """Add one node for each of *offers* to *state*, and return their rows."""
    return add_nodes(state, [(offer.node, offer.like) for offer in offers], profile)


def find_accepting_offers(shortage: PendingPods, offers: Sequence[Offer]) -> NDArray[np.bool_]:
    """Return a mask of the *offers* whose new node passes the scheduler's filters for the first pod of *shortage*."""
    state = trial_state(shortage.state)
    rows = add_offered_nodes(state, offers, shortage.profile)
    return Framework(state, shortage.profile).feasible(shortage.pods[0])[rows]


def with_node(state: ClusterState, node: Node, profile: SchedulerProfile, like: str = "") -> ClusterState:
    """Return a new state with the pods of *state*, and with *node* under its own name. For *like*, see ``add_node``.

    This is slower than ``add_node``, but *node* may offer a resource that the cluster lacks, such as its first GPU.
    """
    node, csi_nodes = _with_attach_limits(state, node, like)
    cluster = replace(state.cluster, nodes=(*state.nodes, node), csi_nodes=(*state.cluster.csi_nodes, *csi_nodes))
    larger = clone_without_pods(state, cluster)
    copy_pods(larger, state, lambda template, workload: template)
    _place_daemons(larger, [len(state.nodes)], profile)
    return larger


def _with_attach_limits(state: ClusterState, node: Node, like: str) -> tuple[Node, list[CSINode]]:
    if like in state.node_index:
        return node, [replace(csi, name=node.name) for csi in state.cluster.csi_nodes if csi.name == like]
    cluster, _ = with_csi_nodes(replace(state.cluster, nodes=(*state.cluster.nodes, node)), [node])
    return cluster.nodes[-1], [csi for csi in cluster.csi_nodes if csi.name == node.name]


def _place_daemons(state: ClusterState, nodes: Sequence[int], profile: SchedulerProfile) -> None:
    for manager in build_instance_managers(state.cluster, (state.nodes[node] for node in nodes)):
        pod = create_trial_pod(state, manager.name, manager.template, owner=NO_OWNER)
        state.bind(pod, state.node_index[manager.node_name])
    daemon_sets = product(nodes, owners_of_kind(state, "DaemonSet"))
    daemons = [*missing_daemons(state, owner, nodes=[node]) for node, owner in daemon_sets]
    if pods := create_pods(state, daemons):
        PodPlacer(state, profile).place_pending(pods)


def find_pods_waiting_for_nodes(state: ClusterState, profile: SchedulerProfile) -> list[int]:
    """Return the Pending pods of *state* that a copy of one of its workers would take."""
    pending = [pod for pod in state.pending_pods() if not belongs_to_node(state, pod)]
    pending = [pod for pod in pending if not state.template_of(pod).scheduling_gates]
    if not pending:
        return []
    trial, shapes = trial_state(state), rank_existing_shapes(state.nodes, state.cluster)
    rows = add_copies(trial, [shape.node for shape in shapes], profile)
    framework = Framework(trial, profile)
    return [pod for pod in pending if framework.feasible(pod)[rows].any()]


def create_pods(state: ClusterState, pods: Iterable[NewPod]) -> list[int]:
    """Create *pods* and their PVCs without admission, and return their rows."""
    rows = []
    for pod in pods:
        for claim in pod.claims:
            state.storage.put_claim(claim)
            bind_immediately(state)
        rows.append(create_trial_pod(state, pod.name, pod.template, owner=pod.owner, ordinal=pod.ordinal))
    return rows
