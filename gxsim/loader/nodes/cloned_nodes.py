"""Clone existing nodes, as requested by ``like=NAME,count=2,zone=b``."""

import copy
import itertools
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.documents import Document, describe_document, value_at
from gxsim.loader.files.partial_objects import apply_partial_objects, is_partial
from gxsim.loader.files.size_limits import MAX_NODES
from gxsim.loader.nodes.node_shape import SOURCE, split_shape
from gxsim.loader.nodes.zone_labels import move_to_zone
from gxsim.loader.objects.node_autoscalers import TAINTS
from gxsim.model.base.input_limits import format_limit
from gxsim.model.catalogue.startup_taints import STARTUP_TAINTS
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.devices import RESOURCE_SLICE
from gxsim.model.k8s.node import Node, labels_for_clone, provider_scheme
from gxsim.util.nested_fields import mapping_at

CLONE_SOURCE = "add_node"  # the ``source`` of copies of the input's nodes
CORDON = "node.kubernetes.io/unschedulable"  # the taint of a cordoned node
# Taints that describe one node's current state: conditions and the cordon (kubernetes.io, "Taints and Tolerations"),
# shutdown (k8s.io/cloud-provider api/well_known_taints.go) and Karpenter's disruption (pkg/apis/v1/taints.go).
_TRANSIENT_TAINT_PREFIXES = (
    "node.kubernetes.io/",
    "node.cloudprovider.kubernetes.io/",
    "karpenter.sh/disrupt",
    *TAINTS,
    *STARTUP_TAINTS,
)


@dataclass(frozen=True, slots=True)
class CloneShape:
    """A request for *count* clones of the node *like*. Without a *zone*, they are in its zone."""

    like: str
    count: int
    zone: str


def is_pool_taint(key: str) -> bool:
    """Return True if a taint with this *key* belongs to the node pool, so that a new node has it too."""
    return not key.startswith(_TRANSIENT_TAINT_PREFIXES)


def new_node_like(node: Node) -> Node:
    """Return a clone of *node* in the same pool and zone that is Ready, schedulable and free of transient taints."""
    name = f"{node.name}-twin"
    labels = labels_for_clone(node.labels, node.name, name)
    taints = tuple(taint for taint in node.taints if is_pool_taint(taint.key))
    return replace(node, name=name, uid="", labels=labels, taints=taints, unschedulable=False, condition="True")


def is_clone_shape(shape: str) -> bool:
    """Return True if *shape* has the field ``like``."""
    return any(name == "like" for name, _ in split_shape(shape))


def parse_clone_shape(shape: Argument) -> CloneShape:
    """Parse ``like=NAME,count=N,zone=ZONE``. Raises ScenarioError."""
    written = split_shape(shape.value)
    fields = {"count": "1", "zone": "", **dict(written)}
    is_repeated = len(dict(written)) < len(written)
    if fields.keys() != {"like", "count", "zone"} or is_repeated or not fields["count"].isdecimal():
        raise ScenarioError(shape, "expected like=NAME or like=NAME,count=2,zone=b")
    count = int(fields["count"])
    if count < 1:
        raise ScenarioError(shape, f"expected a count of at least 1, got {count}")
    if count > MAX_NODES:
        raise ScenarioError(shape, f"{count:,} nodes; gxsim simulates {format_limit(MAX_NODES)}")
    return CloneShape(fields["like"], count, fields["zone"])


def clone_node_documents(documents: Sequence[Document], node: Document, count: int, zone: str = "") -> list[Document]:
    """Return documents for *count* clones of *node*, in its zone or in *zone*, with names that *documents* do not use.

    Each clone also gets copies of the node's CSINode, CSIStorageCapacity and ResourceSlice objects.
    """
    node = apply_partial_objects(node, documents)
    name, taken = node.value["metadata"]["name"], documents_by_name(documents, "Node")
    if zone:
        nodes = [Node(name=other, labels=_labels(document)) for other, document in taken.items()]
        metadata = {**node.value["metadata"], "labels": move_to_zone(_labels(node), zone, nodes)}
        node = Document({**node.value, "metadata": metadata}, node.file)
    originals = [document.value for document in (node, documents_by_name(documents, "CSINode").get(name)) if document]
    names = (twin for number in itertools.count(1) if (twin := f"{name}-twin-{number}") not in taken)
    source = SOURCE if node.file == SOURCE else CLONE_SOURCE
    attached = [document.value for document in documents if document.kind in ("CSIStorageCapacity", RESOURCE_SLICE)]
    capacities = [value for value in attached if name in _topology(value).values()]
    slices = [value for value in attached if _is_slice_of(value, name)]
    return [
        Document(value, source)
        for twin in itertools.islice(names, count)
        for value in (
            *(_clone_object(original, twin) for original in originals),
            *(_clone_capacity(original, name, twin) for original in capacities),
            *(_clone_slice(original, twin) for original in slices),
        )
    ]


def _labels(node: Document) -> Mapping[str, str]:
    return node.value["metadata"].get("labels") or {}


def _is_slice_of(value: Any, node: str) -> bool:
    is_slice = value_at(value, ("kind",)) == RESOURCE_SLICE and value_at(value, ("spec", "pool", "name"))
    return bool(is_slice) and value_at(value, ("spec", "nodeName")) == node


def _clone_slice(value: Mapping[str, Any], clone: str) -> dict[str, Any]:
    """Copy the ResourceSlice *value* for the node named *clone*."""
    spec = value["spec"]
    pool = {**spec["pool"], "name": f"{spec['pool']['name']}-{clone}"}
    metadata = {"name": f"{value_at(value, ('metadata', 'name'))}-{clone}"}
    return {**value, "metadata": metadata, "spec": {**spec, "nodeName": clone, "pool": pool}}


def _topology(value: Any) -> Mapping[str, Any]:
    """Return the node labels that *value* selects if it is a CSIStorageCapacity, otherwise {}."""
    is_capacity = isinstance(value, dict) and value.get("kind") == "CSIStorageCapacity"
    has_metadata = is_capacity and isinstance(value.get("metadata"), dict)
    return mapping_at(value, "nodeTopology", "matchLabels") if has_metadata else {}


def _clone_capacity(value: Mapping[str, Any], node: str, clone: str) -> dict[str, Any]:
    """Copy the CSIStorageCapacity *value* of *node* for the node named *clone*."""
    original = value["metadata"]
    metadata = {
        "name": f"{original.get('name')}-{clone}",
        "namespace": original.get("namespace"),
        "labels": original.get("labels"),
    }
    labels = {key: clone if text == node else text for key, text in _topology(value).items()}
    metadata = {field: part for field, part in metadata.items() if part}
    return {**value, "metadata": metadata, "nodeTopology": {"matchLabels": labels}}


def documents_by_name(documents: Sequence[Document], kind: str) -> dict[str, Document]:
    """Return the last whole document of each object of the cluster-scoped *kind*, by name."""
    whole = (document for document in documents if document.kind == kind and not is_partial(document))
    return {name: document for document in whole if (name := describe_document(document).partition(" ")[2])}


def _clone_object(value: Mapping[str, Any], name: str) -> dict[str, Any]:
    """Copy a Node or CSINode under a new *name*, without its identity, conditions and transient taints."""
    clone = copy.deepcopy(dict(value))
    metadata = clone["metadata"]
    for field in ("uid", "resourceVersion", "creationTimestamp", "ownerReferences"):
        metadata.pop(field, None)
    original, metadata["name"] = metadata["name"], name
    if clone["kind"] == "Node":
        metadata["labels"] = labels_for_clone(metadata.get("labels") or {}, original, name)
        spec = clone.get("spec") or {}
        if scheme := provider_scheme(str(spec.pop("providerID", ""))):  # the cloud deletes a failed clone too
            spec["providerID"] = scheme
        spec.pop("unschedulable", None)
        spec["taints"] = [taint for taint in spec.get("taints") or () if is_pool_taint(str(taint.get("key")))]
        (clone.get("status") or {}).pop("conditions", None)  # a new machine is healthy
        if network := spec.pop("podCIDR", None):  # podCIDRs are kept, so that the clone's pod network has the same size
            spec["podCIDRs"] = spec.get("podCIDRs") or [network]
    return clone


def with_cloned_nodes(cluster: Cluster, nodes: Sequence[Node]) -> Cluster:
    """Return *cluster* with a replacement for each of *nodes* appended, named ``NAME-new``."""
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
    """Build a new node in the same pool and zone as *node*, without cached images.

    EKS launches it in the old node's zone (docs.aws.amazon.com/eks/latest/userguide/managed-node-update-behavior).
    """
    return Node(
        name=name,
        labels=labels_for_clone(node.labels, node.name, name),
        annotations=node.annotations,
        allocatable=node.allocatable,
        capacity=node.capacity,
        taints=tuple(taint for taint in node.taints if is_pool_taint(taint.key)),
        kubelet_version=node.kubelet_version,
        pod_networks=node.pod_networks,
        provider_id=provider_scheme(node.provider_id),
        devices_of=node.devices_of,
        source=node.source,
    )
