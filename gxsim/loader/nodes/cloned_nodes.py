"""Nodes like one that the input has: ``like=NAME,count=2``."""

import copy
import itertools
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.documents import Document, subject_of
from gxsim.loader.files.fields import items_of, unknown_name
from gxsim.loader.files.size_limits import MOST_NODES
from gxsim.loader.nodes.node_shape import EXAMPLE, SOURCE, written_fields
from gxsim.loader.nodes.typed_nodes import Present, without_types
from gxsim.loader.objects.node_autoscalers import TAINTS
from gxsim.model.base.input_limits import at_most
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import Node, labels_of_twin

CORDON = "node.kubernetes.io/unschedulable"  # the taint of a cordoned node
# Keys of taints that say how one node is doing: conditions and the cordon (kubernetes.io, "Taints and Tolerations"),
# a shutdown (k8s.io/cloud-provider api/well_known_taints.go), and Karpenter's (pkg/apis/v1/taints.go).
_PASSING = ("node.kubernetes.io/", "node.cloudprovider.kubernetes.io/", "karpenter.sh/disrupt", *TAINTS)


def is_lasting(key: str) -> bool:
    """Whether a taint with this *key* is one of the node's pool, which a further node has, too."""
    return not key.startswith(_PASSING)


def with_twins(documents: Sequence[Document], shapes: Sequence[str]) -> tuple[list[Document], list[str]]:
    """*documents* with the twins that *shapes* ask for, and the other shapes. Raises ScenarioError."""
    result = list(documents)
    texts = [text for shape in items_of(shapes) for text in plain_shapes(Argument("node_shapes", shape), documents)]
    for shape in filter(asks_for_twins, texts):
        where, nodes = Argument("node_shapes", shape), by_name(result, "Node")
        name, count = name_and_count(where)
        if not nodes:
            raise ScenarioError(where, "the input has no node to copy; specify one, for example ", EXAMPLE)
        if name.removeprefix("node/") not in nodes:
            raise ScenarioError(where, f"node {name!r} not found; {unknown_name(name, list(nodes))}")
        result += twins(result, nodes[name.removeprefix("node/")], count)
    return result, [shape for shape in texts if not asks_for_twins(shape)]


def plain_shapes(shape: Argument, documents: Sequence[Document]) -> list[str]:
    """What *shape* means beside the nodes among *documents*, if it names a machine type. Raises ScenarioError."""
    return without_types(shape, [Present.written(*one) for one in by_name(documents, "Node").items()])


def asks_for_twins(shape: str) -> bool:
    """Whether *shape* has the field ``like``."""
    return any(name == "like" for name, _ in written_fields(shape))


def name_and_count(shape: Argument) -> tuple[str, int]:
    """The node that *shape* copies, and how often. Raises ScenarioError."""
    written = written_fields(shape.value)
    fields = {"count": "1", **dict(written)}
    if fields.keys() != {"like", "count"} or len(dict(written)) < len(written) or not fields["count"].isdecimal():
        raise ScenarioError(shape, "expected like=NAME or like=NAME,count=2")
    count = int(fields["count"])
    if count < 1:
        raise ScenarioError(shape, f"expected a count of at least 1, got {count}")
    if count > MOST_NODES:
        raise ScenarioError(shape, f"{count:,} nodes; gxsim simulates {at_most(MOST_NODES)}")
    return fields["like"], count


def twins(documents: Sequence[Document], node: Document, count: int) -> list[Document]:
    """*count* Nodes like *node*, under names that *documents* do not have.

    Each gets a CSINode like its own, and as much room for volumes as it has left.
    """
    name, taken = node.value["metadata"]["name"], by_name(documents, "Node")
    originals = [document.value for document in (node, by_name(documents, "CSINode").get(name)) if document]
    names = (twin for number in itertools.count(1) if (twin := f"{name}-twin-{number}") not in taken)
    source = SOURCE if node.file == SOURCE else "add_node"
    capacities = [one.value for one in documents if name in _topology(one.value).values()]
    return [
        Document(value, source)
        for twin in itertools.islice(names, count)
        for value in (*(_twin(one, twin) for one in originals), *(_capacity(one, name, twin) for one in capacities))
    ]


def _topology(value: Any) -> Mapping[str, Any]:
    """The labels of the nodes that *value* is about, if it is a CSIStorageCapacity."""
    is_capacity = isinstance(value, dict) and value.get("kind") == "CSIStorageCapacity"
    topology = value.get("nodeTopology") if is_capacity and isinstance(value.get("metadata"), dict) else None
    labels = topology.get("matchLabels") if isinstance(topology, dict) else None
    return labels if isinstance(labels, dict) else {}


def _capacity(value: Mapping[str, Any], node: str, twin: str) -> dict[str, Any]:
    """The CSIStorageCapacity *value* of *node* as one of its *twin*."""
    own = value["metadata"]
    metadata = {"name": f"{own.get('name')}-{twin}", "namespace": own.get("namespace"), "labels": own.get("labels")}
    labels = {key: twin if text == node else text for key, text in _topology(value).items()}
    metadata = {field: part for field, part in metadata.items() if part}
    return {**value, "metadata": metadata, "nodeTopology": {"matchLabels": labels}}


def by_name(documents: Sequence[Document], kind: str) -> dict[str, Document]:
    """The last document of each object of *kind*, which has no namespace."""
    subjects = ((*subject_of(document).partition(" "), document) for document in documents)
    return {name: document for own, _, name, document in subjects if own == kind and name}


def _twin(value: Mapping[str, Any], name: str) -> dict[str, Any]:
    """A Node or CSINode called *name* that is otherwise like *value*, without what only one object can have."""
    twin = copy.deepcopy(dict(value))
    metadata = twin["metadata"]
    for own in ("uid", "resourceVersion", "creationTimestamp", "ownerReferences"):
        metadata.pop(own, None)
    original, metadata["name"] = metadata["name"], name
    if twin["kind"] == "Node":
        metadata["labels"] = labels_of_twin(metadata.get("labels") or {}, original, name)
        spec = twin.get("spec") or {}
        spec.pop("providerID", None)
        spec.pop("unschedulable", None)
        spec["taints"] = [taint for taint in spec.get("taints") or () if is_lasting(str(taint.get("key")))]
        (twin.get("status") or {}).pop("conditions", None)  # a new machine is healthy
        if network := spec.pop("podCIDR", None):  # podCIDRs stay: its pods get a network of the same size
            spec["podCIDRs"] = spec.get("podCIDRs") or [network]
    return twin


def with_cloned_nodes(cluster: Cluster, nodes: Sequence[Node]) -> Cluster:
    """*cluster* with a new node like each of *nodes* behind the others."""
    taken = {node.name for node in cluster.nodes}
    names = {
        node.name: next(name for n in itertools.count(1) if (name := node.name + "-new" * n) not in taken)
        for node in nodes
    }
    csi_nodes = (replace(csi, name=names[csi.name]) for csi in cluster.csi_nodes if csi.name in names)
    return replace(
        cluster,
        nodes=(*cluster.nodes, *(_replacement(node, names[node.name]) for node in nodes)),
        csi_nodes=(*cluster.csi_nodes, *csi_nodes),
    )


def _replacement(node: Node, name: str) -> Node:
    """A new machine of the same pool and zone, without images.

    EKS launches it in the zone of the old one (docs.aws.amazon.com/eks/latest/userguide/managed-node-update-behavior).
    """
    return Node(
        name=name,
        labels=labels_of_twin(node.labels, node.name, name),
        annotations=node.annotations,
        allocatable=node.allocatable,
        capacity=node.capacity,
        taints=tuple(one for one in node.taints if is_lasting(one.key)),
        kubelet_version=node.kubelet_version,
        pod_networks=node.pod_networks,
        source=node.source,
    )
