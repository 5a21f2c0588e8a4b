"""Move a pod and its node-bound PVs to another node, for ``--with volume=POD:NODE``."""

from dataclasses import replace

from gxsim.kube.scheduler import Framework
from gxsim.kube.state import ClusterState
from gxsim.kube.state.volume_nodes import pinning_volumes
from gxsim.loader.case import Case
from gxsim.model.k8s.cluster import Cluster, Volume
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.selectors import NodeSelector, NodeSelectorTerm, Requirement


def find_destination_nodes(case: Case, start: ClusterState, pod: int) -> list[str]:
    """List the names of the nodes that fit *pod* if its PVs move too, best score first."""
    state = start.copy()
    for volume in pinning_volumes(state, pod):
        state.storage.put_volume(replace(volume, node_affinity=None, labels={}))
    template, owner = state.template_of(pod), int(state.pod_owner[pod])
    state.delete(pod, keep_claims=True)
    row = state.create(state.pod_names[pod], template, owner=owner, ordinal=int(state.pod_ordinal[pod]))
    evaluation = Framework(state, case.profile).explain(row)
    fitting = (node for node, fits in enumerate(evaluation.feasible.tolist()) if fits)
    return [state.nodes[node].name for node in sorted(fitting, key=lambda node: -evaluation.total[node])]


def move_pod_and_volumes(cluster: Cluster, state: ClusterState, pod: int, node: Node) -> Cluster:
    """Return *cluster* with *pod*, a row of its initial *state*, and the PVs that pin it moved to *node*."""
    moved = {volume.name: _repin_volume(volume, node) for volume in pinning_volumes(state, pod)}
    claims = (
        replace(claim, selected_node=node.name) if claim.volume in moved and claim.selected_node else claim
        for claim in cluster.claims
    )
    pods = (replace(other, node_name=node.name) if other.key == state.pod_key(pod) else other for other in cluster.pods)
    volumes = (moved.get(volume.name, volume) for volume in cluster.volumes)
    return replace(cluster, volumes=tuple(volumes), claims=tuple(claims), pods=tuple(pods))


def _repin_volume(volume: Volume, node: Node) -> Volume:
    """Pin *volume* to the host or zone of *node*, using the same topology keys as before."""
    terms = volume.node_affinity.terms if volume.node_affinity else ()
    keys = dict.fromkeys(rule.key for term in terms for rule in term.expressions if rule.key in node.labels)
    expressions = tuple(Requirement(key, "In", (node.labels[key],)) for key in keys)
    fields = () if expressions else (Requirement("metadata.name", "In", (node.name,)),)
    labels = {key: node.labels.get(key, value) for key, value in volume.labels.items()}
    return replace(volume, node_affinity=NodeSelector((NodeSelectorTerm(expressions, fields),)), labels=labels)
