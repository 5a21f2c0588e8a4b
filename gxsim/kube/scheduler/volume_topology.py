"""Infer the node affinity of a newly provisioned PV: any node, one zone or region, or a single node."""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from gxsim.kube.state import ClusterState
from gxsim.model.k8s.cluster import Claim, Volume
from gxsim.model.k8s.node import HOSTNAME, Node
from gxsim.model.k8s.selectors import NodeSelector, NodeSelectorTerm, Requirement
from gxsim.model.k8s.volume_drivers import ZONE, is_exclusive, known_driver


def provisioned_node_affinity(state: ClusterState, claim: Claim, provisioner: str, node: int) -> NodeSelector | None:
    """Return the node affinity of the PV that *provisioner* creates for *claim* when its pod goes to *node*."""
    selected_node = state.nodes[node]
    (keys,) = topology_keys(state, claim, provisioner, [selected_node])
    keys = (ZONE,) if keys is None else keys  # Assume a zonal disk, which is the most common kind.
    values = {key: selected_node.labels[key] for key in keys if key in selected_node.labels}
    if HOSTNAME in keys:
        values.setdefault(HOSTNAME, selected_node.name)
    return selector_from_labels(values) if values else None


def topology_keys(
    state: ClusterState, claim: Claim, provisioner: str, nodes: Sequence[Node]
) -> list[tuple[str, ...] | None]:
    """Return, for each of *nodes*, the label keys that a new PV for *claim* is tied to, or None if unknown.

    Evidence from the cluster takes precedence over the list of known provisioners. The provisioner's existing PVs come
    first, then its driver's ``topologyKeys`` in the CSINode, which the external-provisioner uses for the node affinity
    (pkg/controller/topology.go).
    """
    if claim.volume_mode == "Filesystem" and not is_exclusive(claim):
        return [()] * len(nodes)  # Pods on several nodes share it.
    volumes = state.cluster.volumes
    observed = [_affinity_keys(volume) for volume in _sample_volumes(volumes, claim, provisioner)] if volumes else []
    registered = {csi_node.name: csi_node.topology_keys.get(provisioner) for csi_node in state.cluster.csi_nodes}
    driver = known_driver(provisioner)
    known = None if driver is None else tuple(filter(None, [driver.topology]))
    choices = []
    for node in nodes:
        keys = next((keys for keys in observed if all(key in node.labels for key in keys)), registered.get(node.name))
        choices.append(known if keys is None else keys)
    return choices


def selector_from_labels(values: Mapping[str, str]) -> NodeSelector:
    """Build a node selector that requires the label *values*."""
    return NodeSelector((NodeSelectorTerm(tuple(Requirement(key, "In", (values[key],)) for key in values)),))


def _sample_volumes(volumes: Iterable[Volume], claim: Claim, provisioner: str) -> Iterator[Volume]:
    """Yield up to two sample PVs from the input: one of the PVC's StorageClass and one from *provisioner*."""
    from_input = (volume for volume in volumes if volume.claim and volume.spec)  # Simulated PVs have no spec.
    similar = [volume for volume in from_input if is_exclusive(volume) == is_exclusive(claim)]
    same_class = (volume for volume in similar if claim.storage_class and volume.storage_class == claim.storage_class)
    same_driver = (volume for volume in similar if volume.csi_driver == provisioner)
    yield from (volume for volume in (next(same_class, None), next(same_driver, None)) if volume is not None)


def _affinity_keys(volume: Volume) -> tuple[str, ...]:
    """Return the distinct node label keys that the node affinity of *volume* tests."""
    terms = volume.node_affinity.terms if volume.node_affinity else ()
    return tuple(dict.fromkeys(expression.key for term in terms for expression in term.expressions))
