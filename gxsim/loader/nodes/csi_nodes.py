"""Create CSINodes, with attach limits and topology keys, for nodes built from a node shape."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from gxsim.loader.nodes.node_shape import SOURCE, attach_limit
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import Cluster, CSINode
from gxsim.model.k8s.node import HOSTNAME, Node
from gxsim.model.k8s.volume_drivers import ZONE, driver_attaches, is_csi
from gxsim.util.units import counted, listed


def with_csi_nodes(cluster: Cluster, nodes: Sequence[Node]) -> tuple[Cluster, list[Note]]:
    """Return *cluster* with a CSINode for each of *nodes* that was built from a shape, and notes on assumed limits.

    Each gets the drivers of the other CSINodes at their lowest limit, unless the shape sets one. It also gets the
    topology keys whose values follow from its name or zone, and the node gets those labels.
    """
    csi_nodes = {csi_node.name: csi_node for csi_node in cluster.csi_nodes}
    shaped = [node for node in nodes if node.source == SOURCE]
    shaped = [node for node in shaped if attach_limit(node) is not None or (csi_nodes and node.name not in csi_nodes)]
    if not shaped:
        return cluster, []
    lowest, drivers = _lowest_limits(cluster.csi_nodes), _attaching_drivers(cluster)
    keys = {driver: keys for csi_node in cluster.csi_nodes for driver, keys in csi_node.topology_keys.items()}
    others = [node for node in cluster.nodes if node.source != SOURCE]
    labelled = _with_topology_labels(
        shaped, others, sorted({key for driver_keys in keys.values() for key in driver_keys})
    )
    notes = []
    for node in labelled.values():
        configured = attach_limit(node)
        limits = lowest if configured is None else dict.fromkeys((*lowest, *drivers), configured)
        topology = {
            driver: driver_keys
            for driver, driver_keys in keys.items()
            if all(key in node.labels for key in driver_keys)
        }
        csi_nodes[node.name] = CSINode(name=node.name, limits=limits, topology_keys=topology, assumed=True)
        if configured is None and lowest:
            notes.append(Note(category=ASSUMED, subject=f"CSINode {node.name}", reason=_assumed_limit_reason(lowest)))
    all_nodes = tuple(labelled.get(node.name, node) for node in cluster.nodes)
    return replace(cluster, nodes=all_nodes, csi_nodes=tuple(csi_nodes.values())), notes


def notes_on_missing_drivers(cluster: Cluster) -> Iterator[Note]:
    """Yield a note for each provisioner whose CSI driver is missing on untainted nodes."""
    untainted = {node.name for node in cluster.nodes if not node.taints}
    for driver in dict.fromkeys(storage_class.provisioner for storage_class in cluster.storage_classes):
        if names := [name for name in cluster.nodes_without_driver(driver) if name in untainted]:
            reason = (
                f"not in the CSINode of {listed(names)}; gxsim keeps pods with new volumes off those nodes, but "
                "kube-scheduler may not"
            )
            yield Note(category=ASSUMED, subject=f"CSI driver {driver}", reason=reason)


def _assumed_limit_reason(limits: Mapping[str, int]) -> str:
    amounts = listed([f"{counted(limit, 'volume')} of {driver}" for driver, limit in limits.items()])
    return f"attaches {amounts}, the lowest limit among the other nodes; set volumes=N in the node shape to override"


def _lowest_limits(csi_nodes: Sequence[CSINode]) -> dict[str, int]:
    """Return the lowest attach limit of each driver across *csi_nodes*."""
    lowest: dict[str, int] = {}
    for csi_node in csi_nodes:
        lowest |= {driver: min(limit, lowest.get(driver, limit)) for driver, limit in csi_node.limits.items()}
    return lowest


def _attaching_drivers(cluster: Cluster) -> list[str]:
    """Return the drivers of the cluster's StorageClasses and PVs that attach volumes to nodes."""
    names = {storage_class.provisioner for storage_class in cluster.storage_classes}
    names |= {volume.csi_driver for volume in cluster.volumes}
    return [
        name for name in sorted(names) if driver_attaches(name, cluster.csi_drivers, otherwise=is_csi(name, cluster))
    ]


def _with_topology_labels(shaped: Sequence[Node], others: Sequence[Node], keys: Sequence[str]) -> dict[str, Node]:
    """Return the *shaped* nodes by name, with each label in *keys* whose value can be inferred from *others*."""
    node_name_keys = [key for key in keys if _is_node_name_label(key, others)]
    zones = {node.labels.get(ZONE) for node in shaped}
    by_zone = {zone: dict(labels_of_zone(zone, others, keys)) for zone in zones}
    return {
        node.name: replace(
            node, labels={**by_zone[node.labels.get(ZONE)], **dict.fromkeys(node_name_keys, node.name), **node.labels}
        )
        for node in shaped
    }


def _is_node_name_label(key: str, nodes: Sequence[Node]) -> bool:
    """Return True if the label *key* equals the node's name wherever it is set, as with local disk drivers."""
    labelled = [node for node in nodes if key in node.labels]
    return bool(labelled) and all(node.labels[key] in (node.name, node.labels.get(HOSTNAME)) for node in labelled)


def labels_of_zone(zone: str | None, nodes: Sequence[Node], keys: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Yield the labels in *keys* that all *nodes* in *zone* share, or that are a driver's alias of the zone label."""
    for key in keys:
        label_sets = [node.labels for node in nodes if key in node.labels]
        values = {labels[key] for labels in label_sets if labels.get(ZONE) == zone}
        if len(values) == 1:
            yield key, values.pop()
        elif zone and key.endswith("zone") and all(labels[key] == labels.get(ZONE) for labels in label_sets):
            yield key, zone
