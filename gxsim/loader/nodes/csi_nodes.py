"""CSINodes for nodes that only a shape describes: how many volumes they attach, and which ones they reach."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from gxsim.loader.nodes.node_shape import SOURCE, attach_limit
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import Cluster, CSINode
from gxsim.model.k8s.node import HOSTNAME, Node
from gxsim.model.k8s.volume_drivers import ZONE, attaches, is_csi
from gxsim.util.units import counted, listed


def with_csi_nodes(cluster: Cluster, nodes: Sequence[Node]) -> tuple[Cluster, list[Note]]:
    """*cluster* with a CSINode for those of its *nodes* that are made from a shape, and what is assumed of these.

    It has the drivers of the other CSINodes, each with its smallest limit unless the shape says one, and those of their
    topology keys whose labels follow from the name or the zone of the node. The node gets these labels.
    """
    known = {csi_node.name: csi_node for csi_node in cluster.csi_nodes}
    shaped = [node for node in nodes if node.source == SOURCE]
    shaped = [node for node in shaped if attach_limit(node) is not None or (known and node.name not in known)]
    if not shaped:
        return cluster, []
    least, drivers = _least_limits(cluster.csi_nodes), _attaching_drivers(cluster)
    keys = {driver: keys for csi_node in cluster.csi_nodes for driver, keys in csi_node.topology_keys.items()}
    others = [node for node in cluster.nodes if node.source != SOURCE]
    labelled = _with_labels(shaped, others, sorted({key for own in keys.values() for key in own}))
    notes = []
    for node in labelled.values():
        stated = attach_limit(node)
        limits = least if stated is None else dict.fromkeys((*least, *drivers), stated)
        topology = {driver: own for driver, own in keys.items() if all(key in node.labels for key in own)}
        known[node.name] = CSINode(name=node.name, limits=limits, topology_keys=topology, assumed=True)
        if stated is None and least:
            notes.append(Note(category=ASSUMED, subject=f"CSINode {node.name}", reason=_reason(least)))
    all_nodes = tuple(labelled.get(node.name, node) for node in cluster.nodes)
    return replace(cluster, nodes=all_nodes, csi_nodes=tuple(known.values())), notes


def notes_on_missing_drivers(cluster: Cluster) -> Iterator[Note]:
    """A note for each provisioner whose driver is missing on nodes that take any pod."""
    open_to_all = {node.name for node in cluster.nodes if not node.taints}
    for driver in dict.fromkeys(storage_class.provisioner for storage_class in cluster.storage_classes):
        if names := [name for name in cluster.nodes_without_driver(driver) if name in open_to_all]:
            reason = (
                f"not in the CSINode of {listed(names)}; gxsim keeps pods with new volumes off those nodes, but "
                "kube-scheduler may not"
            )
            yield Note(category=ASSUMED, subject=f"CSI driver {driver}", reason=reason)


def _reason(limits: Mapping[str, int]) -> str:
    amounts = listed([f"{counted(limit, 'volume')} of {driver}" for driver, limit in limits.items()])
    return f"attaches {amounts}, the lowest limit among the other nodes; set volumes=N in the node shape to override"


def _least_limits(csi_nodes: Sequence[CSINode]) -> dict[str, int]:
    """The smallest limit of each driver that has one on any node."""
    least: dict[str, int] = {}
    for csi_node in csi_nodes:
        least |= {driver: min(limit, least.get(driver, limit)) for driver, limit in csi_node.limits.items()}
    return least


def _attaching_drivers(cluster: Cluster) -> list[str]:
    """The drivers of the classes and volumes of *cluster* that attach a volume to a node."""
    names = {known.provisioner for known in cluster.storage_classes} | {known.csi_driver for known in cluster.volumes}
    return [name for name in sorted(names) if attaches(name, cluster.csi_drivers, otherwise=is_csi(name, cluster))]


def _with_labels(shaped: Sequence[Node], others: Sequence[Node], keys: Sequence[str]) -> dict[str, Node]:
    """The *shaped* nodes by name, with the labels *keys* as far as the *others* show what they follow from."""
    naming = [key for key in keys if _names_its_node(key, others)]
    zones = {node.labels.get(ZONE) for node in shaped}
    by_zone = {zone: dict(labels_of_zone(zone, others, keys)) for zone in zones}
    return {
        node.name: replace(
            node, labels={**by_zone[node.labels.get(ZONE)], **dict.fromkeys(naming, node.name), **node.labels}
        )
        for node in shaped
    }


def _names_its_node(key: str, nodes: Sequence[Node]) -> bool:
    """Whether the label *key* is the name of each of *nodes* that has it, as with drivers of local disks."""
    having = [node for node in nodes if key in node.labels]
    return bool(having) and all(node.labels[key] in (node.name, node.labels.get(HOSTNAME)) for node in having)


def labels_of_zone(zone: str | None, nodes: Sequence[Node], keys: Sequence[str]) -> Iterator[tuple[str, str]]:
    """The labels among *keys* that all *nodes* of *zone* share, or that are a driver's own name for the zone."""
    for key in keys:
        having = [node.labels for node in nodes if key in node.labels]
        values = {labels[key] for labels in having if labels.get(ZONE) == zone}
        if len(values) == 1:
            yield key, values.pop()
        elif zone and key.endswith("zone") and all(labels[key] == labels.get(ZONE) for labels in having):
            yield key, zone
