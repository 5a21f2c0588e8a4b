"""Whether files come from one cluster: those of two are refused, as what they have together exists nowhere.

What tells clusters apart, in this order:

1. the uid of the namespace kube-system, which is as old as its cluster;
2. nodes of one name with other uids, or without uids with another content;
3. files that each have nodes of their own, and both run pods on them, the same workload, or one pod CIDR at a time.

The last two count only where no object is in both files: a node is replaced, and a cluster gets new ones. Objects of
other kinds count by the uids and nodes that they name. Where nothing decides, a note has the files.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from fractions import Fraction
from itertools import combinations, permutations
from pathlib import PurePath
from typing import Any

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.admission_context import namespace_of
from gxsim.kube.decode.pods import epoch_s
from gxsim.loader.apply.earlier_states import is_untouched
from gxsim.loader.files.documents import Document, subject_of, value_at
from gxsim.loader.objects.objects import READ_ERRORS, newest_unix_s
from gxsim.loader.objects.objects import node as read_node
from gxsim.loader.objects.precedence import snapshot_files
from gxsim.loader.snapshot.cluster_files import (
    ClusterFile,
    cluster_uid,
    created,
    exists,
    fits_any_cluster,
    internal_ip,
    made_s,
    owner_uids,
)
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.k8s.snapshot_header import CLUSTER_NAMESPACE, Origin
from gxsim.util.units import listed, parse_quantity

Object = Mapping[str, Any]

# What no update of a Node may change once it is set (ValidateNodeUpdate in kubernetes pkg/apis/core/validation/
# validation.go), and what its kubelet reads from the machine and its disk (MachineInfo in pkg/kubelet/nodestatus/
# setters.go). Capacity, addresses and versions change with the machine, so that time explains them.
_FIXED = {
    "creationTimestamp": ("metadata", "creationTimestamp"),
    "providerID": ("spec", "providerID"),
    "podCIDR": ("spec", "podCIDR"),
    "systemUUID": ("status", "nodeInfo", "systemUUID"),
    "machineID": ("status", "nodeInfo", "machineID"),
}
_REGION = ("metadata", "labels", "topology.kubernetes.io/region")
KERNELS_SHARE = 0.05  # the memory that another kernel may leave of the same machine differs by less
# Clouds whose controller knows the machines of one region, and deletes Nodes that it does not know once they are not
# ready (MonitorNodes in kubernetes staging/src/k8s.io/cloud-provider/controllers/nodelifecycle/
# node_lifecycle_controller.go). Clusters over several regions, as K3s allows, have another providerID, or none.
_OF_ONE_REGION = ("aws", "gce", "azure")
# Labels of AKS (learn.microsoft.com/azure/aks/use-labels) and eksctl (pkg/apis/eksctl.io/v1alpha5) for all nodes.
_OF_CLUSTER = ("kubernetes.azure.com/cluster", "alpha.eksctl.io/cluster-name")
_IN_EACH_CLUSTER = ("Node", "Pod", "Service", "Deployment", "DaemonSet")  # kinds that name what a cluster has once
TO_APPLY = "pass only one of them, or apply the second with gxsim whatif --apply"


def files_of_one_cluster(documents: Sequence[Document], notes: list[Note]) -> dict[str, ClusterFile]:
    """What each file among *documents* says of its cluster, by the file's name; empty where only one says anything.

    Raises ScenarioError where they are of two clusters. *notes* receives which files are taken to be of one without
    anything that says so.
    """
    origins = _check_kube_system(documents)
    _check_repeated(documents, origins)
    _check_written_twice(documents, origins)
    counts = Counter(document.file for document in documents)
    largest = max(counts, key=counts.__getitem__, default="")
    if all(fits_any_cluster(document) for document in documents if document.file != largest):
        return {}
    _check_replaced_names(documents)
    names = _names(documents)
    if len(set(names.values())) < 2:
        return {}
    files, pods = {name: ClusterFile(name) for name in names.values()}, defaultdict[str, set[str]](set)
    for document in documents:
        file = files[names[document.file]]
        file.cluster = file.cluster or cluster_uid(document)
        file.context = origins.get(document.file, Origin()).context
        with suppress(*READ_ERRORS):  # what is wrong with an object is said where it is read
            file.add(document.value)
            if document.value["kind"] == "Pod":
                pods[document.value["spec"].get("nodeName") or ""] |= {file.name} | owner_uids(document.value)
    for one, other in combinations([file for file in files.values() if file.nodes or file.node_uids], 2):
        if one.is_same_cluster(other):
            continue
        if difference := next(_differences(one, other), ""):
            raise _refusal(one.name, other.name, difference, origins)
        if one.nodes and other.nodes and one.nodes.keys().isdisjoint(other.nodes):
            _check_pools(one, other, pods, origins)
    _check_api_services(files.values(), origins)
    _check_pods(files.values(), origins)
    _check_workloads(files.values(), origins)
    _check_volumes(files.values(), origins)
    _check_states(files.values())
    notes += _unrelated(files.values())
    return {file: files[name] for file, name in names.items()}


def _names(documents: Sequence[Document]) -> dict[str, str]:
    """The name under which the objects of each file count: the file's, or that of a folder with a file for each."""
    counts = Counter(document.file for document in documents)
    named = {document.file for document in documents if document.named}
    nodes = Counter((PurePath(one.file).parent, subject_of(one)) for one in documents if one.kind == "Node")
    named |= {
        one.file for one in documents if one.kind == "Node" and nodes[PurePath(one.file).parent, subject_of(one)] > 1
    }
    return {file: file if count > 1 or file in named else str(PurePath(file).parent) for file, count in counts.items()}


# ---- the uid of kube-system ----------------------------------------------------------------------------------------


def _check_kube_system(documents: Sequence[Document]) -> dict[str, Origin]:
    """What the files among *documents* say of themselves; raises ScenarioError where they have two kube-systems."""
    files, origins = dict[str, str](), dict[str, Origin]()
    for document in documents:
        if document.origin:
            origins.setdefault(document.file, document.origin)
        uid = cluster_uid(document)
        if uid and files.setdefault(uid, document.file) and len(files) > 1:
            (first, one), (second, other) = files.items()
            difference = f"Namespace {CLUSTER_NAMESPACE} has uid {first} in the first and {second} in the second"
            raise _refusal(one, other, difference, origins)
    return origins


# ---- names that an anonymised snapshot replaced --------------------------------------------------------------------


def _check_replaced_names(documents: Sequence[Document]) -> None:
    """Raise ScenarioError where two files call an object otherwise, as names were replaced: it would count twice.

    Objects that a user copied under another name, with their uid, are no such files.
    """
    known, live = dict[str, Document](), [document for document in documents if document.is_live]
    snapshots = snapshot_files(live)
    for document in live:
        uid = str(document.value["metadata"].get("uid") or "")
        first = known.setdefault(uid, document) if uid else document
        one, other = (str(each.value["metadata"].get("name")) for each in (first, document))
        if one != other and first.file != document.file and _have_replaced_names(first, document, snapshots):
            kind = document.value["kind"]
            problem = f"anonymisation named the same {kind} {one} in the first and {other} in the second"
            advice = "pass only one of them, or create both with gxsim snapshot --anonymise and the same --names FILE"
            raise ScenarioError(f"{first.file} and {document.file}", f"{problem}; {advice}")


def _have_replaced_names(one: Document, other: Document, snapshots: Collection[str]) -> bool:
    """Whether both come from *snapshots*, of which one or both are anonymised: these keep no resourceVersion."""
    versions = [bool(document.value["metadata"].get("resourceVersion")) for document in (one, other)]
    exported = [bool(document.origin) or document.file in snapshots for document in (one, other)]
    return not all(versions) and all(version or file for version, file in zip(versions, exported, strict=True))


# ---- nodes ---------------------------------------------------------------------------------------------------------


def _check_repeated(documents: Sequence[Document], origins: Mapping[str, Origin]) -> None:
    """Raise ScenarioError where a file has two of what a cluster has once: it is of two contexts."""
    nodes, uids = dict[tuple[str, str], Object](), dict[tuple[str, str], str]()
    for document in (document for document in documents if document.is_live and document.kind in _IN_EACH_CLUSTER):
        named = _in_each_cluster(document.value)
        if document.value["kind"] == "Node":
            subject = subject_of(document)
            first = nodes.setdefault((document.file, subject), document.value)
            with suppress(*READ_ERRORS):
                both = ((first, document.value), (document.value, first))
                # One that was replaced under its name no longer existed when the other was made.
                if all(made_s(one) <= newest_unix_s(other) for one, other in both):
                    named[subject] = str(document.value["metadata"].get("uid") or "")
        for subject, uid in named.items():
            known = uids.setdefault((document.file, subject), uid) if uid else ""
            if known != uid:
                difference = f"{subject} appears twice, with uids {known} and {uid}"
                raise _refusal(document.file, document.file, difference, origins)


def _check_written_twice(documents: Sequence[Document], origins: Mapping[str, Origin]) -> None:
    """Raise ScenarioError where a file has two Nodes of one name that differ, and no uid tells which they are."""
    nodes = dict[tuple[str, str], Object]()
    for document in (document for document in documents if document.kind == "Node" and not document.is_live):
        first = nodes.setdefault((document.file, subject_of(document)), document.value)
        with suppress(*READ_ERRORS):
            if first is not document.value and (difference := next(_differing(first, document.value), "")):
                raise _refusal(document.file, document.file, f"a Node appears twice: {difference}", origins)


def _in_each_cluster(obj: Object) -> dict[str, str]:
    """The uids of objects in *obj* that are as old as their cluster as a rule: itself, or the owners of a pod."""
    kind, namespace, metadata = obj["kind"], namespace_of(obj), obj["metadata"]
    if kind == "Pod" and namespace == CLUSTER_NAMESPACE:
        owners = [one for one in metadata.get("ownerReferences") or () if one.get("kind") == "DaemonSet"]
        return {f"DaemonSet {namespace}/{one.get('name')}": str(one.get("uid") or "") for one in owners}
    is_part = kind in ("Service", "Deployment", "DaemonSet") and namespace == CLUSTER_NAMESPACE
    if is_part or (kind, namespace, metadata.get("name")) == ("Service", "default", "kubernetes"):
        return {f"{kind} {namespace}/{metadata.get('name')}": str(metadata.get("uid") or "")}
    return {}


def _differences(one: ClusterFile, other: ClusterFile) -> Iterator[str]:
    """What says that nodes of one name are not the same."""
    for name, uid in one.node_uids.items():
        if other.node_uids.get(name, uid) != uid:
            yield f"Node {name} has uid {uid} in the first and {other.node_uids[name]} in the second"
    for name, node in one.nodes.items():
        if name in other.nodes:
            yield from _differing(node, other.nodes[name])


def _check_pools(
    one: ClusterFile, other: ClusterFile, pods: Mapping[str, set[str]], origins: Mapping[str, Origin]
) -> None:
    """Raise ScenarioError where files with nodes of their own are not of one cluster.

    *pods* are the files and owners of the pods on each node: a DaemonSet has some on the nodes of all pools.
    """
    first, second = (set[str]().union(*(pods.get(name, ()) for name in file.nodes)) for file in (one, other))
    if not first.isdisjoint(second):
        return
    shared = sorted(one.workloads.keys() & other.workloads.keys())
    difference = next(_shared_networks(one, other), "") or _other_regions(one, other) or _other_labels(one, other)
    if first and second:
        difference = "they have different nodes, and no workload runs on both sets"
    elif shared:
        difference = f"they have different nodes, but both contain {shared[0]}"
    elif _is_whole(one, other, pods) or _is_whole(other, one, pods):
        difference = "a DaemonSet runs on every node of one but not on the older nodes of the other"
    if difference:
        raise _refusal(one.name, other.name, difference, origins)


def _is_whole(file: ClusterFile, other: ClusterFile, pods: Mapping[str, set[str]]) -> bool:
    """Whether *file* would have pods on the nodes of *other* if these were of its cluster."""
    daemons = {uid for name, uid in file.controllers.items() if name.startswith(f"DaemonSet {CLUSTER_NAMESPACE}/")}
    on_each = daemons.intersection(*(pods.get(name, ()) for name in file.nodes))
    return bool(on_each) and all(made_s(node) < file.seen_unix_s for node in other.nodes.values())


def _check_api_services(files: Iterable[ClusterFile], origins: Mapping[str, Origin]) -> None:
    """Raise ScenarioError where the Service that each API server makes for itself is not the same."""
    for one, other in combinations([file for file in files if file.api_uid], 2):
        if one.api_uid != other.api_uid and not one.is_same_cluster(other):
            difference = f"Service default/kubernetes has uid {one.api_uid} in the first and {other.api_uid}"
            raise _refusal(one.name, other.name, f"{difference} in the second", origins)


def _check_pods(files: Iterable[ClusterFile], origins: Mapping[str, Origin]) -> None:
    """Raise ScenarioError where a file has objects of another cluster than others that name the same ones."""
    named = [(file, _named_by_objects(file), _named_by_pods(file)) for file in files]
    for (first, known, _), (second, _, own) in permutations(named, 2):
        differing = next((name for name, value in own.items() if known.get(name, value) != value), "")
        if differing and not second.is_same_cluster(first):
            values = f"{known[differing]} in the first but referenced as {own[differing]} in the second"
            raise _refusal(first.name, second.name, f"{differing} is {values}", origins)


def _named_by_objects(file: ClusterFile) -> dict[str, str]:
    """What *file* has of its cluster that pods give, too: uids of workloads, addresses of nodes."""
    uids = {name: str(workload["metadata"].get("uid") or "") for name, workload in file.workloads.items()}
    addresses = {name: address for name, node in file.nodes.items() if (address := internal_ip(node))}
    known = {f"the uid of {name}": uid for name, uid in (uids | file.referred).items() if uid}
    return known | {f"the address of Node {name}": ip for name, ip in (addresses | file.host_ips).items()}


def _named_by_pods(file: ClusterFile) -> dict[str, str]:
    """The same as other objects of *file* give it, of what it does not have itself."""
    own = file.workloads.keys() | file.referred.keys()
    named = file.controllers | file.references
    uids = {f"the uid of {name}": uid for name, uid in named.items() if name not in own}
    return uids | {f"the address of Node {name}": ip for name, ip in file.host_ips.items()}


def _check_workloads(files: Iterable[ClusterFile], origins: Mapping[str, Origin]) -> None:
    """Raise ScenarioError where a file without Nodes has workloads of another cluster.

    One that a user edited is a manifest, wherever it was exported; others are only the state of their own cluster.
    """
    known = dict[str, ClusterFile]()
    for file in sorted(files, key=lambda file: not file.nodes):
        for name, workload in file.workloads.items():
            first = known.setdefault(name, file)
            uids = [str(each["metadata"].get("uid") or "") for each in (first.workloads[name], workload)]
            if all(uids) and uids[0] != uids[1] and is_untouched(workload) and not file.is_same_cluster(first):
                difference = f"{name} has uid {uids[0]} in the first and {uids[1]} in the second"
                raise _refusal(first.name, file.name, difference, origins, TO_APPLY)


def _check_volumes(files: Collection[ClusterFile], origins: Mapping[str, Origin]) -> None:
    """Raise ScenarioError where a pod runs on a node from which its volume, in another file, cannot be reached."""
    nodes = {name: node for file in files for name, node in file.nodes.items()}
    for first, second in permutations(files, 2):
        for claim in first.volume_hosts.keys() & second.claim_nodes.keys():
            name, hosts = second.claim_nodes[claim], first.volume_hosts[claim]
            host = value_at(nodes.get(name, {}), ("metadata", "labels", HOSTNAME))
            if host and host not in hosts and not first.is_same_cluster(second):
                difference = f"{claim} is on {hosts[0]} in the first, but its pod is on {name} in the second"
                raise _refusal(first.name, second.name, difference, origins)


def _check_states(files: Iterable[ClusterFile]) -> None:
    """Raise ScenarioError for two states of the same nodes whose pods would be added up: no uid puts them in order."""
    for one, other in combinations([file for file in files if file.nodes and not file.is_state], 2):
        common = one.nodes.keys() & other.nodes.keys()
        own = [{pod for pod, node in file.pod_nodes.items() if node in common} for file in (one, other)]
        if own[0] - own[1] and own[1] - own[0]:
            problem = (
                f"they list different pods on {listed(sorted(common), 3)}, and without uids it is unclear which are "
                "running"
            )
            raise ScenarioError(f"{one.name} and {other.name}", f"{problem}; pass only one of them")


def _unrelated(files: Iterable[ClusterFile]) -> Iterator[Note]:
    """A note on the files that nothing ties to the others: no uid, no address of a node.

    Two contexts may be names of one cluster; but then addresses alone do not tell it from its copy.
    """
    states = [file for file in files if file.is_state]
    contexts = sorted({file.context for file in states} - {""})
    groups = _connected({file.name: file.signs(addresses=len(contexts) < 2) for file in states})
    if len(groups) < 2:
        return
    main = max(groups, key=lambda names: sum(len(file.uids) for file in states if file.name in names))
    others = [file.name for file in states if file.name not in main]
    reason = f"assumed to be from the same cluster as {main[0]}, although the files do not confirm it"
    if len(contexts) > 1:
        reason += f"; their contexts are {listed(contexts, 3)}"
    yield Note(category=ASSUMED, subject=listed(others, 3), reason=reason, files=(main[0], *others))


def _connected(signs: Mapping[str, Iterable[str]]) -> list[list[str]]:
    """The names in *signs* in groups of those that share one, directly or by way of others."""
    parents = dict[tuple[str, str], tuple[str, str]]()

    def root(item: tuple[str, str]) -> tuple[str, str]:
        while (parent := parents.setdefault(item, item)) != item:
            parents[item] = item = parents[parent]
        return item

    for name, own in signs.items():
        for sign in own:
            parents[root(("sign", sign))] = root(("name", name))
    groups = defaultdict[tuple[str, str], list[str]](list)
    for name in signs:
        groups[root(("name", name))].append(name)
    return list(groups.values())


def _differing(one: Object, other: Object) -> Iterator[str]:
    """What differs between two Nodes of one name and cannot have changed on one; without uids, all that differs.

    A Node that was written by hand beside one that has been in a cluster is a manifest for it.
    """
    exist, subject = [exists(one), exists(other)], f"Node {one['metadata']['name']}"
    values = {name: (value_at(one, path), value_at(other, path)) for name, path in _FIXED.items()}
    values = {name: pair for name, pair in values.items() if all(pair)}
    if exist[0] == exist[1] and not (one["metadata"].get("uid") or other["metadata"].get("uid")):
        with suppress(*READ_ERRORS):  # what is wrong with an object is said where it is read
            first, second = _content(one), _content(other)
            values |= {name: (first.get(name, "absent"), second.get(name, "absent")) for name in first | second}
    why = "" if any(exist) else ", and no timestamp shows which is newer"
    for name, (before, after) in values.items():
        if _differ(before, after, name, KERNELS_SHARE if all(exist) else 0.0):
            yield f"the {name} of {subject} is {before} in the first and {after} in the second{why}"


def _content(obj: Object) -> dict[str, str]:
    """All that decides which pods a Node takes, as it is written, by a name for each value."""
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


def _shared_networks(one: ClusterFile, other: ClusterFile) -> Iterator[str]:
    """Pod CIDRs that two nodes have at one time; a cluster gives one to another node only once the first is gone."""
    owners = {value_at(node, _FIXED["podCIDR"]): node for node in one.nodes.values()}
    seen_s = [file.seen_unix_s for file in (one, other)]
    for node in other.nodes.values():
        network = value_at(node, _FIXED["podCIDR"])
        owner = owners.get(network) if network else None
        if owner and all((epoch_s(created(made)) or 0) <= seen_s[1 - i] for i, made in enumerate((owner, node))):
            names = f"{owner['metadata']['name']} in the first and {node['metadata']['name']} in the second"
            yield f"pod CIDR {network} belongs to Node {names}"


def _other_regions(one: ClusterFile, other: ClusterFile) -> str:
    """What says that the nodes of both are in other regions or projects of clouds; empty where nothing does."""
    regions = [{region for node in file.nodes.values() if (region := _region(node))} for file in (one, other)]
    if not all(regions) or not regions[0].isdisjoint(regions[1]):
        return ""
    first, second = (listed(sorted(names), 3) for names in regions)
    return f"the nodes are in {first} in the first and in {second} in the second"


def _other_labels(one: ClusterFile, other: ClusterFile) -> str:
    """What says that a cloud's tools labelled the nodes of both for other clusters; empty where nothing does."""
    for label in _OF_CLUSTER:
        first, second = (
            {value_at(node, ("metadata", "labels", label)) for node in f.nodes.values()} for f in (one, other)
        )
        if "" not in first | second and first.isdisjoint(second):
            return f"the nodes have {label}={min(first)} in the first and {min(second)} in the second"
    return ""


def _region(node: Object) -> str:
    """The cloud, region and project of *node*; empty where its cloud may have clusters over several."""
    cloud, _, rest = value_at(node, _FIXED["providerID"]).partition("://")
    region = value_at(node, _REGION)
    if cloud not in _OF_ONE_REGION or not region:
        return ""
    return f"{cloud} {region}, project {rest.partition('/')[0]}" if cloud == "gce" else f"{cloud} {region}"


def _differ(one: str, other: str, name: str, share: float) -> bool:
    """Whether two values of *name* differ: 4 and 4000m do not, and memory only by more than *share* of the larger."""
    try:
        amounts = parse_quantity(one), parse_quantity(other)
    except ValueError:
        return one != other
    return abs(amounts[0] - amounts[1]) > Fraction(share if name.endswith("memory") else 0) * max(amounts)


def _refusal(
    one: str, other: str, difference: str, origins: Mapping[str, Origin], advice: str = "pass only one of them"
) -> ScenarioError:
    """The error that names two files, what each records of itself, and what tells them apart."""
    described = [_described(name, origins.get(name, Origin())) for name in (one, other)]
    return ScenarioError(
        " and ".join(dict.fromkeys(described)), f"the objects come from two different clusters: {difference}; {advice}"
    )


def _described(name: str, origin: Origin) -> str:
    recorded = (f"context {origin.context}" if origin.context else "", f"taken {origin.time}" if origin.time else "")
    text = ", ".join(part for part in recorded if part)
    return f"{name} ({text})" if text else name
