"""Reject input files that come from different clusters, because their union describes no real cluster.

Clusters are told apart by, in this order:

1. the uid of the kube-system namespace, which is as old as the cluster;
2. nodes with the same name but different uids or, without uids, different content;
3. files with disjoint nodes that both run pods, have the same workload, or use one pod CIDR at the same time.

The last two apply only if the files share no object, because clusters replace and add nodes. Other objects count
through the uids and nodes that they reference, but one stale uid proves nothing. If nothing decides, a note names the
files.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from fractions import Fraction
from itertools import combinations, permutations
from pathlib import PurePath
from typing import Any

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.loader.files.documents import Document, describe_document, value_at
from gxsim.loader.files.partial_objects import is_partial
from gxsim.loader.objects.objects import READ_ERRORS, newest_unix_s
from gxsim.loader.objects.objects import parse_node as read_node
from gxsim.loader.objects.precedence import snapshot_files
from gxsim.loader.snapshot.cluster_files import (
    ClusterFile,
    cluster_uid,
    created_unix_s,
    fits_any_cluster,
    internal_ip,
    is_unedited,
    owner_uids,
    was_in_cluster,
)
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.k8s.snapshot_header import CLUSTER_NAMESPACE, SnapshotHeader
from gxsim.util.grouping import group_by
from gxsim.util.memory_files import DICT_PREFIX
from gxsim.util.units import listed, parse_quantity

Object = Mapping[str, Any]

# Node fields that are immutable once set (ValidateNodeUpdate in kubernetes pkg/apis/core/validation/validation.go) or
# that the kubelet reads from the machine (MachineInfo in pkg/kubelet/nodestatus/setters.go). Capacity, addresses and
# versions are excluded, because they can change over time.
_IMMUTABLE_NODE_FIELDS = {
    "creationTimestamp": ("metadata", "creationTimestamp"),
    "providerID": ("spec", "providerID"),
    "podCIDR": ("spec", "podCIDR"),
    "systemUUID": ("status", "nodeInfo", "systemUUID"),
    "machineID": ("status", "nodeInfo", "machineID"),
}
_REGION = ("metadata", "labels", "topology.kubernetes.io/region")
MEMORY_TOLERANCE = 0.05  # a different kernel changes a machine's usable memory by less than this
# Clouds whose controller manages one region and deletes unknown Nodes once they are NotReady (MonitorNodes in
# kubernetes staging/src/k8s.io/cloud-provider/controllers/nodelifecycle/node_lifecycle_controller.go). Multi-region
# clusters, which K3s allows, have another providerID or none.
_SINGLE_REGION_CLOUDS = ("aws", "gce", "azure")
# Set on all nodes by AKS (learn.microsoft.com/azure/aks/use-labels) and eksctl (pkg/apis/eksctl.io/v1alpha5).
_CLUSTER_NAME_LABELS = ("kubernetes.azure.com/cluster", "alpha.eksctl.io/cluster-name")
_SINGLETON_KINDS = ("Node", "Pod", "Service", "Deployment", "DaemonSet")  # kinds that can reveal per-cluster singletons
_UID_OF = "the uid of "
LISTED_OBJECTS = "<dicts>"
TO_APPLY = "pass only one of them, or apply the second with gxsim whatif --apply"


def check_same_cluster(documents: Sequence[Document], notes: list[Note]) -> dict[str, ClusterFile]:
    """Raise ScenarioError if *documents* come from two clusters. Otherwise return each file's evidence, by name.

    The result is empty if at most one file has evidence. *notes* receives the files that are assumed, without proof, to
    be from the same cluster.
    """
    documents = [document for document in documents if not is_partial(document)]
    origins = _check_kube_system(documents)
    _check_singletons(documents, origins)
    _check_duplicate_nodes(documents, origins)
    counts = Counter(document.file for document in documents)
    largest = max(counts, key=counts.__getitem__, default="")
    if all(fits_any_cluster(document) for document in documents if document.file != largest):
        return {}
    _check_anonymised_names(documents)
    names = _group_names(documents)
    if len(set(names.values())) < 2:
        return {}
    files, pods = {name: ClusterFile(name) for name in names.values()}, defaultdict[str, set[str]](set)
    for document in documents:
        file = files[names[document.file]]
        file.cluster = file.cluster or cluster_uid(document)
        file.folder = "" if document.named else str(PurePath(document.file).parent)
        file.context = origins.get(document.file, SnapshotHeader()).context
        with suppress(*READ_ERRORS):  # a malformed object is reported when it is parsed
            file.add(document.value)
            if document.value["kind"] == "Pod":
                pods[document.value["spec"].get("nodeName") or ""] |= {file.name} | owner_uids(document.value)
    for first, second in combinations([file for file in files.values() if file.nodes or file.node_uids], 2):
        if first.is_same_cluster(second):
            continue
        if difference := next(_node_differences(first, second), ""):
            raise _different_clusters_error(first.name, second.name, difference, origins)
        if first.nodes and second.nodes and first.nodes.keys().isdisjoint(second.nodes):
            _check_pools(first, second, pods, origins)
    _check_api_services(files.values(), origins)
    _check_references(files.values(), origins)
    _check_workloads(files.values(), origins)
    _check_volumes(files.values(), origins)
    _check_states(files.values())
    notes += _notes_on_unrelated(files.values())
    return {file: files[name] for file, name in names.items()}


def _group_names(documents: Sequence[Document]) -> dict[str, str]:
    """Map each file to the name it counts under: its own, or its folder's if that has one file per object.

    A Python list of objects is like such a folder.
    """
    counts = Counter(document.file for document in documents)
    dicts = {file for file, count in counts.items() if count == 1 and file.startswith(DICT_PREFIX)}
    listed_objects = dicts if len(dicts) > 1 else set()
    named = {document.file for document in documents if document.named} - listed_objects
    nodes = (document for document in documents if document.kind == "Node")
    for copies in group_by(nodes, lambda node: (PurePath(node.file).parent, describe_document(node))).values():
        if len(copies) > 1:
            named.update(node.file for node in copies)
    folders = {file: LISTED_OBJECTS if file in listed_objects else str(PurePath(file).parent) for file in counts}
    return {file: file if count > 1 or file in named else folders[file] for file, count in counts.items()}


# ---- the uid of kube-system ----------------------------------------------------------------------------------------


def _check_kube_system(documents: Sequence[Document]) -> dict[str, SnapshotHeader]:
    """Raise ScenarioError if kube-system has two uids. Otherwise return the snapshot header of each file."""
    files, origins = dict[str, str](), dict[str, SnapshotHeader]()
    for document in documents:
        if document.origin:
            origins.setdefault(document.file, document.origin)
        uid = cluster_uid(document)
        if uid and files.setdefault(uid, document.file) and len(files) > 1:
            (first, first_file), (second, second_file) = files.items()
            difference = f"Namespace {CLUSTER_NAMESPACE} has uid {first} in the first and {second} in the second"
            raise _different_clusters_error(first_file, second_file, difference, origins)
    return origins


# ---- anonymised names ----------------------------------------------------------------------------------------------


def _check_anonymised_names(documents: Sequence[Document]) -> None:
    """Raise ScenarioError if anonymisation gave one object two names, so that it would count twice.

    Objects that a user copied under a new name with the same uid are allowed.
    """
    by_uid, live = dict[str, Document](), [document for document in documents if document.is_live]
    snapshots = snapshot_files(live)
    for document in live:
        uid = str(document.value["metadata"].get("uid") or "")
        first = by_uid.setdefault(uid, document) if uid else document
        first_name, second_name = (str(version.value["metadata"].get("name")) for version in (first, document))
        if (
            first_name != second_name
            and first.file != document.file
            and _is_either_anonymised(first, document, snapshots)
        ):
            kind = document.value["kind"]
            problem = f"anonymisation named the same {kind} {first_name} in the first and {second_name} in the second"
            advice = "pass only one of them, or create both with gxsim snapshot --anonymise and the same --names FILE"
            raise ScenarioError(f"{first.file} and {document.file}", f"{problem}; {advice}")


def _is_either_anonymised(first: Document, second: Document, snapshots: Collection[str]) -> bool:
    """Return True if either document is from an anonymised snapshot, which keeps no resourceVersion."""
    versions = [bool(document.value["metadata"].get("resourceVersion")) for document in (first, second)]
    exported = [bool(document.origin) or document.file in snapshots for document in (first, second)]
    return not all(versions) and all(version or file for version, file in zip(versions, exported, strict=True))


# ---- nodes ---------------------------------------------------------------------------------------------------------


def _check_singletons(documents: Sequence[Document], origins: Mapping[str, SnapshotHeader]) -> None:
    """Raise ScenarioError if one file has two uids for an object that a cluster has once, so it mixes contexts."""
    nodes, uids = dict[tuple[str, str], Object](), dict[tuple[str, str], str]()
    for document in (document for document in documents if document.is_live and document.kind in _SINGLETON_KINDS):
        named = _singleton_uids(document.outline)
        if document.kind == "Node":
            subject = describe_document(document)
            first = nodes.setdefault((document.file, subject), document.value)
            with suppress(*READ_ERRORS):
                both = ((first, document.value), (document.value, first))
                # A node that was replaced under the same name did not overlap in time with its replacement.
                if all(created_unix_s(node) <= newest_unix_s(other) for node, other in both):
                    named[subject] = str(document.value["metadata"].get("uid") or "")
        for subject, uid in named.items():
            first_uid = uids.setdefault((document.file, subject), uid) if uid else ""
            if first_uid != uid:
                difference = f"{subject} appears twice, with uids {first_uid} and {uid}"
                raise _different_clusters_error(document.file, document.file, difference, origins)


def _check_duplicate_nodes(documents: Sequence[Document], origins: Mapping[str, SnapshotHeader]) -> None:
    """Raise ScenarioError if one file has two different Nodes with the same name and no uid."""
    nodes = dict[tuple[str, str], Object]()
    for document in (document for document in documents if document.kind == "Node" and not document.is_live):
        first = nodes.setdefault((document.file, describe_document(document)), document.value)
        with suppress(*READ_ERRORS):
            if first is not document.value and (difference := next(_immutable_differences(first, document.value), "")):
                raise _different_clusters_error(
                    document.file, document.file, f"a Node appears twice: {difference}", origins
                )


def _singleton_uids(obj: Object) -> dict[str, str]:
    """Return the uids of objects that are usually as old as the cluster: *obj* itself, or a pod's DaemonSet."""
    kind, namespace, metadata = obj["kind"], object_namespace(obj), obj["metadata"]
    if kind == "Pod" and namespace == CLUSTER_NAMESPACE:
        owners = [owner for owner in metadata.get("ownerReferences") or () if owner.get("kind") == "DaemonSet"]
        return {f"DaemonSet {namespace}/{owner.get('name')}": str(owner.get("uid") or "") for owner in owners}
    is_system = kind in ("Service", "Deployment", "DaemonSet") and namespace == CLUSTER_NAMESPACE
    if is_system or (kind, namespace, metadata.get("name")) == ("Service", "default", "kubernetes"):
        return {f"{kind} {namespace}/{metadata.get('name')}": str(metadata.get("uid") or "")}
    return {}


def _node_differences(first: ClusterFile, second: ClusterFile) -> Iterator[str]:
    """Yield evidence that nodes with the same name in both files are different nodes."""
    for name, uid in first.node_uids.items():
        if second.node_uids.get(name, uid) != uid:
            yield f"Node {name} has uid {uid} in the first and {second.node_uids[name]} in the second"
    for name, node in first.nodes.items():
        if name in second.nodes:
            yield from _immutable_differences(node, second.nodes[name])


def _check_pools(
    first: ClusterFile, second: ClusterFile, pods: Mapping[str, set[str]], origins: Mapping[str, SnapshotHeader]
) -> None:
    """Raise ScenarioError if two files with disjoint nodes are different clusters and not just different pools.

    *pods* maps each node to the files and owner uids of its pods. A DaemonSet has pods in every pool.
    """
    first_owners, second_owners = (
        set[str]().union(*(pods.get(name, ()) for name in file.nodes)) for file in (first, second)
    )
    if not first_owners.isdisjoint(second_owners):
        return
    shared = sorted(first.workloads.keys() & second.workloads.keys())
    difference = (
        next(_shared_pod_cidrs(first, second), "")
        or _region_difference(first, second)
        or _cluster_label_difference(first, second)
    )
    if first_owners and second_owners:
        difference = "they have different nodes, and no workload runs on both sets"
    elif shared:
        difference = f"they have different nodes, but both contain {shared[0]}"
    elif _would_cover(first, second, pods) or _would_cover(second, first, pods):
        difference = "a DaemonSet runs on every node of one but not on the older nodes of the other"
    if difference:
        raise _different_clusters_error(first.name, second.name, difference, origins)


def _would_cover(file: ClusterFile, other: ClusterFile, pods: Mapping[str, set[str]]) -> bool:
    """Return True if a DaemonSet in *file* would have pods on the nodes of *other* if they were one cluster."""
    daemons = {uid for name, uid in file.controllers.items() if name.startswith(f"DaemonSet {CLUSTER_NAMESPACE}/")}
    on_each = daemons.intersection(*(pods.get(name, ()) for name in file.nodes))
    return bool(on_each) and all(created_unix_s(node) < file.seen_unix_s for node in other.nodes.values())


def _check_api_services(files: Iterable[ClusterFile], origins: Mapping[str, SnapshotHeader]) -> None:
    """Raise ScenarioError if the Service ``default/kubernetes`` has different uids in unrelated files."""
    for first, second in combinations([file for file in files if file.api_uid], 2):
        if first.api_uid != second.api_uid and not first.is_same_cluster(second):
            difference = f"Service default/kubernetes has uid {first.api_uid} in the first and {second.api_uid}"
            raise _different_clusters_error(first.name, second.name, f"{difference} in the second", origins)


def _check_references(files: Iterable[ClusterFile], origins: Mapping[str, SnapshotHeader]) -> None:
    """Raise ScenarioError if one file references an object or node by another uid or address than a second has."""
    named = [(file, _defined_values(file), _referenced_values(file)) for file in files]
    for (first, defined, _), (second, _, referenced) in permutations(named, 2):
        differing = [name for name, value in referenced.items() if defined.get(name, value) != value]
        if not differing or second.is_same_cluster(first) or _has_one_stale_uid(first, second, differing):
            continue
        name = differing[0]
        values = f"{defined[name]} in the first but referenced as {referenced[name]} in the second"
        raise _different_clusters_error(first.name, second.name, f"{name} is {values}", origins)


def _has_one_stale_uid(first: ClusterFile, second: ClusterFile, differing: Sequence[str]) -> bool:
    """Return True if the only *differing* value is the uid of an object that may have been recreated during a dump.

    Jobs often are. For other kinds, the files must lie side by side in a folder or archive.
    """
    if len(differing) > 1 or not differing[0].startswith(_UID_OF):
        return False
    return differing[0].startswith(f"{_UID_OF}Job ") or (bool(first.folder) and first.folder == second.folder)


def _defined_values(file: ClusterFile) -> dict[str, str]:
    """Return the object uids and node addresses that *file* defines, keyed by their description."""
    uids = {name: str(workload["metadata"].get("uid") or "") for name, workload in file.workloads.items()}
    addresses = {name: address for name, node in file.nodes.items() if (address := internal_ip(node))}
    known = {f"{_UID_OF}{name}": uid for name, uid in (uids | file.referred).items() if uid}
    return known | {f"the address of Node {name}": ip for name, ip in (addresses | file.host_ips).items()}


def _referenced_values(file: ClusterFile) -> dict[str, str]:
    """Return the uids of other files' objects and the node addresses that *file* references, by description."""
    defined = file.workloads.keys() | file.referred.keys()
    named = file.controllers | file.references
    uids = {f"{_UID_OF}{name}": uid for name, uid in named.items() if name not in defined}
    return uids | {f"the address of Node {name}": ip for name, ip in file.host_ips.items()}


def _check_workloads(files: Iterable[ClusterFile], origins: Mapping[str, SnapshotHeader]) -> None:
    """Raise ScenarioError if an unedited workload export comes from another cluster.

    An edited export is a manifest, wherever it came from.
    """
    first_files = dict[str, ClusterFile]()
    for file in sorted(files, key=lambda file: not file.nodes):
        for name, workload in file.workloads.items():
            first = first_files.setdefault(name, file)
            uids = [str(version["metadata"].get("uid") or "") for version in (first.workloads[name], workload)]
            if all(uids) and uids[0] != uids[1] and is_unedited(workload) and not file.is_same_cluster(first):
                difference = f"{name} has uid {uids[0]} in the first and {uids[1]} in the second"
                raise _different_clusters_error(first.name, file.name, difference, origins, TO_APPLY)


def _check_volumes(files: Collection[ClusterFile], origins: Mapping[str, SnapshotHeader]) -> None:
    """Raise ScenarioError if a pod runs on a node that cannot reach its volume from another file."""
    nodes = {name: node for file in files for name, node in file.nodes.items()}
    for first, second in permutations(files, 2):
        for claim in first.volume_hosts.keys() & second.claim_nodes.keys():
            name, hosts = second.claim_nodes[claim], first.volume_hosts[claim]
            host = value_at(nodes.get(name, {}), ("metadata", "labels", HOSTNAME))
            if host and host not in hosts and not first.is_same_cluster(second):
                difference = f"{claim} is on {hosts[0]} in the first, but its pod is on {name} in the second"
                raise _different_clusters_error(first.name, second.name, difference, origins)


def _check_states(files: Iterable[ClusterFile]) -> None:
    """Raise ScenarioError if two files list different pods on the same nodes and have no uids to order them."""
    for first, second in combinations([file for file in files if file.nodes and not file.is_state], 2):
        common = first.nodes.keys() & second.nodes.keys()
        pods = [{pod for pod, node in file.pod_nodes.items() if node in common} for file in (first, second)]
        if pods[0] - pods[1] and pods[1] - pods[0]:
            problem = (
                f"they list different pods on {listed(sorted(common), 3)}, and without uids it is unclear which are "
                "running"
            )
            raise ScenarioError(f"{first.name} and {second.name}", f"{problem}; pass only one of them")


def _notes_on_unrelated(files: Iterable[ClusterFile]) -> Iterator[Note]:
    """Yield a note on the files that share no uid or node address with the others.

    Two contexts may name one cluster, but addresses alone cannot then tell it from a copy.
    """
    states = [file for file in files if file.is_state]
    contexts = sorted({file.context for file in states} - {""})
    groups = _connected_components({file.name: file.fingerprints(addresses=len(contexts) < 2) for file in states})
    if len(groups) < 2:
        return
    main = max(groups, key=lambda names: sum(len(file.uids) for file in states if file.name in names))
    others = [file.name for file in states if file.name not in main]
    reason = f"assumed to be from the same cluster as {main[0]}, although the files do not confirm it"
    if len(contexts) > 1:
        reason += f"; their contexts are {listed(contexts, 3)}"
    yield Note(category=ASSUMED, subject=listed(others, 3), reason=reason, files=(main[0], *others))


def _connected_components(fingerprints: Mapping[str, Iterable[str]]) -> list[list[str]]:
    """Group the names in *fingerprints* that share a value, directly or transitively."""
    parents = dict[tuple[str, str], tuple[str, str]]()

    def root(vertex: tuple[str, str]) -> tuple[str, str]:
        while (parent := parents.setdefault(vertex, vertex)) != vertex:
            parents[vertex] = vertex = parents[parent]
        return vertex

    for name, values in fingerprints.items():
        for value in values:
            parents[root(("sign", value))] = root(("name", name))
    return list(group_by(fingerprints, lambda name: root(("name", name))).values())


def _immutable_differences(first: Object, second: Object) -> Iterator[str]:
    """Yield the immutable fields in which two Nodes with one name differ. Without uids, compare all fields.

    A hand-written Node next to an exported one is a manifest for it, so only immutable fields count.
    """
    exist, subject = [was_in_cluster(first), was_in_cluster(second)], f"Node {first['metadata']['name']}"
    values = {name: (value_at(first, path), value_at(second, path)) for name, path in _IMMUTABLE_NODE_FIELDS.items()}
    values = {name: pair for name, pair in values.items() if all(pair)}
    if exist[0] == exist[1] and not (first["metadata"].get("uid") or second["metadata"].get("uid")):
        with suppress(*READ_ERRORS):  # a malformed object is reported when it is parsed
            first_values, second_values = _scheduling_fields(first), _scheduling_fields(second)
            values |= {
                name: (first_values.get(name, "absent"), second_values.get(name, "absent"))
                for name in first_values | second_values
            }
    why = "" if any(exist) else ", and no timestamp shows which is newer"
    for name, (before, after) in values.items():
        if _values_differ(before, after, name, MEMORY_TOLERANCE if all(exist) else 0.0):
            yield f"the {name} of {subject} is {before} in the first and {after} in the second{why}"


def _scheduling_fields(obj: Object) -> dict[str, str]:
    """Return the Node fields that affect scheduling as written, keyed by their description."""
    node, status = read_node(obj), obj.get("status") or {}
    capacity = status.get("capacity") or status.get("allocatable") or {}
    return {
        **{name: str(amount) for name, amount in capacity.items()},
        **{f"allocatable {name}": str(amount) for name, amount in (status.get("allocatable") or capacity).items()},
        **{f"label {key}": repr(value) for key, value in node.labels.items()},
        **{f"taint {taint.key}:{taint.effect}": repr(taint.value) for taint in node.taints},
        "field unschedulable": str(node.unschedulable).lower(),
        "condition Ready": node.condition,
    }


def _shared_pod_cidrs(first: ClusterFile, second: ClusterFile) -> Iterator[str]:
    """Yield the pod CIDRs that two nodes hold at once. A cluster reuses one only after its node is gone."""
    owners = {value_at(node, _IMMUTABLE_NODE_FIELDS["podCIDR"]): node for node in first.nodes.values()}
    for node in second.nodes.values():
        network = value_at(node, _IMMUTABLE_NODE_FIELDS["podCIDR"])
        owner = owners.get(network) if network else None
        if owner and created_unix_s(owner) <= second.seen_unix_s and created_unix_s(node) <= first.seen_unix_s:
            names = f"{owner['metadata']['name']} in the first and {node['metadata']['name']} in the second"
            yield f"pod CIDR {network} belongs to Node {names}"


def _region_difference(first: ClusterFile, second: ClusterFile) -> str:
    """Describe the difference if the files' nodes are in different cloud regions or projects, or return ""."""
    regions = [{region for node in file.nodes.values() if (region := _region(node))} for file in (first, second)]
    if not all(regions) or not regions[0].isdisjoint(regions[1]):
        return ""
    first_regions, second_regions = (listed(sorted(names), 3) for names in regions)
    return f"the nodes are in {first_regions} in the first and in {second_regions} in the second"


def _cluster_label_difference(first: ClusterFile, second: ClusterFile) -> str:
    """Describe the difference if the files' nodes carry different cluster name labels, or return ""."""
    for label in _CLUSTER_NAME_LABELS:
        first_names, second_names = (
            {value_at(node, ("metadata", "labels", label)) for node in file.nodes.values()} for file in (first, second)
        )
        if "" not in first_names | second_names and first_names.isdisjoint(second_names):
            return f"the nodes have {label}={min(first_names)} in the first and {min(second_names)} in the second"
    return ""


def _region(node: Object) -> str:
    """Describe the cloud, region and project of *node*, or return "" if its cluster may span regions."""
    cloud, _, rest = value_at(node, _IMMUTABLE_NODE_FIELDS["providerID"]).partition("://")
    region = value_at(node, _REGION)
    if cloud not in _SINGLE_REGION_CLOUDS or not region:
        return ""
    return f"{cloud} {region}, project {rest.partition('/')[0]}" if cloud == "gce" else f"{cloud} {region}"


def _values_differ(first: str, second: str, name: str, tolerance: float) -> bool:
    """Return True if two values of the field *name* differ. 4 equals 4000m, and memory has a relative *tolerance*."""
    try:
        amounts = parse_quantity(first), parse_quantity(second)
    except ValueError:
        return first != second
    return abs(amounts[0] - amounts[1]) > Fraction(tolerance if name.endswith("memory") else 0) * max(amounts)


def _different_clusters_error(
    first: str,
    second: str,
    difference: str,
    origins: Mapping[str, SnapshotHeader],
    advice: str = "pass only one of them",
) -> ScenarioError:
    """Build the error that names two files, their context and time, and the *difference* between them."""
    described = [_describe_file(name, origins.get(name, SnapshotHeader())) for name in (first, second)]
    return ScenarioError(
        " and ".join(dict.fromkeys(described)), f"the objects come from two different clusters: {difference}; {advice}"
    )


def _describe_file(name: str, origin: SnapshotHeader) -> str:
    recorded = (f"context {origin.context}" if origin.context else "", f"taken {origin.time}" if origin.time else "")
    text = ", ".join(part for part in recorded if part)
    return f"{name} ({text})" if text else name
