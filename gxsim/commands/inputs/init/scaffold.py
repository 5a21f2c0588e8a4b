"""Choose the node, Services and workloads that the starter files of ``gxsim init`` refer to."""

from collections import Counter, defaultdict

import numpy as np
from msgspec import Struct

from gxsim.kube.state import PENDING, ClusterState, pod_workload_key
from gxsim.model.k8s.node import Node
from gxsim.util.units import counted, listed


class ScaffoldTargets(Struct, frozen=True, kw_only=True):
    """The ``node`` to fail, with the ``reason`` as a sentence, and object names as ``namespace/name``.

    ``services`` have a ready endpoint, and those that depend most on the node come first. ``workloads`` have pods, and
    ``stores`` are those with a PVC.
    """

    node: Node
    reason: str
    services: tuple[str, ...]
    workloads: tuple[str, ...]
    stores: tuple[str, ...]


def choose_scaffold_targets(state: ClusterState) -> ScaffoldTargets:
    """Choose the targets for a cluster with at least one node, without simulating anything.

    The node is the Ready one that holds all endpoints of the most Services. Ties go to the most pods with PVCs, then to
    the most pods.
    """
    pods = np.flatnonzero(state.pod_active).tolist()
    nodes_by_service = _nodes_by_service(state)
    sole_host_of = defaultdict[int, list[str]](list)
    for service, nodes in nodes_by_service.items():
        if len(nodes) == 1:
            sole_host_of[min(nodes)].append(service)
    counts = Counter(int(state.pod_node[pod]) for pod in pods)
    stateful = [pod for pod in pods if state.template_of(pod).persistent_claims]
    volumes = Counter(int(state.pod_node[pod]) for pod in stateful)
    row = min(
        (state.node_index[name] for name in sorted(state.node_index)),
        key=lambda row: (not state.nodes[row].ready, -len(sole_host_of[row]), -volumes[row], -counts[row]),
    )
    node = state.nodes[row]
    reason = (
        f"all ready endpoints of {listed(sole_host_of[row], 3)}" if sole_host_of[row] else counted(counts[row], "pod")
    )
    workloads = {pod: pod_workload_key(state, pod) for pod in pods}
    stores = {workloads[pod] for pod in stateful}
    services = sorted(nodes_by_service, key=lambda key: (row not in nodes_by_service[key], len(nodes_by_service[key])))
    return ScaffoldTargets(
        node=node,
        reason=f"{node.name} has {reason}.",
        services=tuple(services),
        workloads=tuple(sorted(set(workloads.values()))),
        stores=tuple(sorted(stores)),
    )


def _nodes_by_service(state: ClusterState) -> dict[str, set[int]]:
    """Map each Service with a serving pod to the rows of its nodes, sorted by Service key."""
    nodes_by_template = defaultdict[int, set[int]](set)
    for pod in np.flatnonzero(state.pod_serving & (state.pod_node != PENDING)).tolist():
        nodes_by_template[int(state.pod_template[pod])].add(int(state.pod_node[pod]))
    nodes = {
        service.key: {
            node
            for template in state.templates_in(service.namespace)
            if service.reaches(state.templates[template])
            for node in nodes_by_template[template]
        }
        for service in state.cluster.services
    }
    return {key: nodes[key] for key in sorted(nodes) if nodes[key]}
