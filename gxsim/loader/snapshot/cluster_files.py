"""Collect the evidence in a file about which cluster it came from: uids, nodes and cross-references."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from ipaddress import ip_address, ip_network
from typing import Any

from msgspec import Struct

from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.kube.decode.pods import epoch_s
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.objects.objects import READ_ERRORS, WORKLOADS, newest_unix_s
from gxsim.loader.objects.precedence import is_from_server
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.k8s.snapshot_header import CLUSTER_NAMESPACE
from gxsim.util.nested_fields import list_at

Object = Mapping[str, Any]

WITH_STATUS = (*WORKLOADS, "PodDisruptionBudget")  # kinds whose status reveals an unedited export
# RFC 5737 ranges stand in for public addresses, although Python treats them as private.
DOCUMENTATION_NETWORKS = tuple(map(ip_network, ("192.0.2.0/24", "198.51.100.0/24", "203.0.113.0/24")))
KINDS_WITH_GENERATION = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet")


class ClusterFile(Struct):
    """The identifying facts in one file. A folder with one file per object counts as a single file.

    Attributes
    ----------
    cluster, context
        The uid of kube-system and the kubectl context. Either may be empty.
    node_uids
        Node uids by name. Some are known only from static pods.
    workloads
        Workloads and PDBs, keyed by ``Kind namespace/name``.
    controllers
        The uids of the owners of its objects, with the same keys.
    host_ips
        Node addresses as reported by pods, by node name.
    uids
        The uids of its objects, their owners and the objects they reference.
    seen_unix_s
        The newest timestamp on its Nodes.
    api_uid
        The uid of the Service ``default/kubernetes``.
    referred, references
        The uids of its pods, PVCs and Services, and the uids that its endpoints and PVs point to.
    pod_nodes, claim_nodes
        The node of each running pod, and of each PVC that such a pod mounts.
    volume_hosts
        The only host names from which each PVC's volume is reachable.
    is_state
        True if any object has a uid or resourceVersion.
    folder
        The folder in which it was found, or empty if the user named it.
    """

    name: str
    cluster: str = ""
    context: str = ""
    nodes: dict[str, Object] = {}
    node_uids: dict[str, str] = {}
    workloads: dict[str, Object] = {}
    controllers: dict[str, str] = {}
    host_ips: dict[str, str] = {}
    uids: set[str] = set()
    seen_unix_s: float = 0.0
    api_uid: str = ""
    referred: dict[str, str] = {}
    references: dict[str, str] = {}
    pod_nodes: dict[str, str] = {}
    claim_nodes: dict[str, str] = {}
    volume_hosts: dict[str, Sequence[str]] = {}
    is_state: bool = False
    folder: str = ""

    def add(self, obj: Object) -> None:
        """Record the identifying facts of *obj*."""
        kind, metadata = obj["kind"], obj["metadata"]
        name, uid = str(metadata.get("name")), str(metadata.get("uid") or "")
        references = {_key(reference): reference["uid"] for reference in _references(obj) if reference.get("uid")}
        self.references |= references
        self.is_state |= is_from_server(obj)
        self.uids |= {uid} - {""} | owner_uids(obj) | {*references.values()}
        if uid and kind in ("Pod", "PersistentVolumeClaim", "Service"):
            self.referred[_key({"kind": kind, **metadata})] = uid
        for owner in metadata.get("ownerReferences") or ():
            if not owner.get("uid"):
                continue
            if owner["kind"] == "Node" and owner["apiVersion"] == "v1":
                self.node_uids[owner["name"]] = owner["uid"]
            elif owner["kind"] in (*WORKLOADS, "Service"):
                self.controllers[f"{owner['kind']} {object_namespace(obj)}/{owner['name']}"] = owner["uid"]
        if kind == "Pod":
            self._add_pod(obj)
        elif kind == "PersistentVolume" and (hosts := _pinned_hosts(obj)):
            self.volume_hosts[next(map(_key, _references(obj)))] = hosts
        if kind == "Node":
            self.seen_unix_s = max(self.seen_unix_s, newest_unix_s(obj))
            self.nodes[name] = obj
            self.node_uids |= {name: uid} if uid else {}
        elif (kind, object_namespace(obj), name) == ("Service", "default", "kubernetes"):
            self.api_uid = uid
        elif kind in WITH_STATUS:
            self.workloads[f"{kind} {object_namespace(obj)}/{name}"] = obj

    def _add_pod(self, pod: Object) -> None:
        """Record the node of *pod* and of its PVCs."""
        status, node = pod.get("status") or {}, pod["spec"].get("nodeName")
        if status.get("hostIP"):
            self.host_ips[node] = status["hostIP"]
        if not node or status.get("phase") != "Running":
            return
        self.pod_nodes[f"{object_namespace(pod)}/{pod['metadata']['name']}"] = node
        for volume in pod["spec"].get("volumes") or ():
            if claim := volume.get("persistentVolumeClaim"):
                self.claim_nodes[f"PersistentVolumeClaim {object_namespace(pod)}/{claim['claimName']}"] = node

    def is_same_cluster(self, other: ClusterFile) -> bool:
        """Return True if both files provably show one cluster: by kube-system, a shared uid or a shared node."""
        if self.cluster and other.cluster:
            return self.cluster == other.cluster
        if not self.uids.isdisjoint(other.uids):
            return True
        # Without uids, a node's creation time identifies it.
        common = (self.nodes.keys() & other.nodes.keys()) - (self.node_uids.keys() & other.node_uids.keys())
        times = [(creation_timestamp(self.nodes[name]), creation_timestamp(other.nodes[name])) for name in common]
        return any(first and first == second for first, second in times)

    def fingerprints(self, *, addresses: bool) -> Iterator[str]:
        """Yield the values that another file of this cluster may share: uids and, with *addresses*, node addresses."""
        yield from self.uids | {self.cluster} - {""}
        if addresses:
            nodes = {name: address for name, node in self.nodes.items() if (address := internal_ip(node))}
            yield from (f"{name} {ip}" for name, ip in (self.host_ips | nodes).items())


_NO_EVIDENCE = ClusterFile("")


def fits_any_cluster(document: Document) -> bool:
    """Return True if nothing in *document* identifies a cluster, as in most manifests."""
    file = ClusterFile("")
    with suppress(*READ_ERRORS):  # a malformed object is reported when it is parsed
        file.add(document.value)
    file.workloads.clear()  # only their uids identify a cluster
    return not document.is_live and file == _NO_EVIDENCE


def cluster_uid(document: Document) -> str:
    """Return the uid of kube-system from the snapshot header or the Namespace object, or ""."""
    if document.origin and document.origin.cluster:
        return document.origin.cluster
    if document.kind != "Namespace" or not isinstance(metadata := document.value.get("metadata"), dict):
        return ""
    return str(metadata.get("uid") or "") if metadata.get("name") == CLUSTER_NAMESPACE else ""


def internal_ip(node: Object) -> str:
    """Return the node's only private InternalIP, which its pods report as ``hostIP``, or ""."""
    with suppress(*READ_ERRORS):  # a hand-written Node may be malformed
        listed = (node.get("status") or {}).get("addresses") or ()
        addresses = [address["address"] for address in listed if address["type"] == "InternalIP"]
        if len(addresses) == 1 and (only := ip_address(addresses[0])).is_private:
            return "" if any(only in network for network in DOCUMENTATION_NETWORKS) else addresses[0]
    return ""


def _pinned_hosts(volume: Object) -> Sequence[str]:
    """Return the host names that a local *volume* is pinned to, or () if it is not pinned."""
    terms = list_at(volume, "spec", "nodeAffinity", "required", "nodeSelectorTerms")
    rules = [rule for term in terms for rule in term.get("matchExpressions") or ()] if len(terms) == 1 else []
    return next((rule["values"] for rule in rules if (rule["key"], rule["operator"]) == (HOSTNAME, "In")), ())


def _references(obj: Object) -> Iterator[Object]:
    """Yield the references to pods or PVCs in a PV, EndpointSlice or Endpoints object."""
    if obj["kind"] == "PersistentVolume":
        yield {"kind": "PersistentVolumeClaim", **(obj["spec"].get("claimRef") or {})}
    elif obj["kind"] == "EndpointSlice":
        yield from (endpoint.get("targetRef") or {} for endpoint in obj.get("endpoints") or ())
    elif obj["kind"] == "Endpoints":
        for subset in obj.get("subsets") or ():
            yield from (endpoint.get("targetRef") or {} for endpoint in subset.get("addresses") or ())


def _key(reference: Object) -> str:
    return f"{reference.get('kind')} {reference.get('namespace')}/{reference.get('name')}"


def owner_uids(obj: Object) -> set[str]:
    return {str(owner["uid"]) for owner in obj["metadata"].get("ownerReferences") or () if owner.get("uid")}


def was_in_cluster(node: Object) -> bool:
    """Return True if *node* came from a cluster, because it has a uid or a timestamp."""
    return bool(node["metadata"].get("uid") or newest_unix_s(node))


def created_unix_s(obj: Object) -> float:
    return epoch_s(creation_timestamp(obj)) or 0.0


def creation_timestamp(obj: Object) -> str:
    return value_at(obj, ("metadata", "creationTimestamp"))


# ---- unedited exports -----------------------------------------------------------------------------------------------
# The status of an unedited export matches its spec. An edit changes the spec but not the server's counters. The
# generation increases with each spec change (PrepareForUpdate in kubernetes pkg/registry/apps/deployment/strategy.go),
# and the revision with each pod template change.


def is_unedited(workload: Object) -> bool:
    """Return True if the status of *workload* matches its spec. Without ``observedGeneration`` the result is False."""
    spec, status = workload.get("spec") or {}, workload.get("status") or {}
    if not isinstance(spec, Mapping) or not isinstance(status, Mapping):
        return False  # the object is rejected when it is parsed
    observed = status.get("observedGeneration")
    is_current = observed is not None and observed == workload["metadata"].get("generation")
    return is_current and ("replicas" not in spec or spec["replicas"] == (status.get("replicas") or 0))


def is_earlier_state(workload: Object, other: Object) -> bool:
    """Return True if *workload* is an unedited, earlier state of *other*, or an older object of the same name."""
    if workload["kind"] not in KINDS_WITH_GENERATION or not is_unedited(workload):
        return False
    metadata, other_metadata = workload["metadata"], other["metadata"]
    if metadata.get("uid") != other_metadata.get("uid"):
        return created_unix_s(workload) < created_unix_s(other)
    if metadata["generation"] >= (other_metadata.get("generation") or 0):
        return False
    has_same_template = (workload.get("spec") or {}).get("template") == (other.get("spec") or {}).get("template")
    return has_same_template or _revision(workload) != _revision(other)


def _revision(workload: Object) -> str:
    """Return the revision of the workload's pod template, or "" if it records none."""
    annotations, status = workload["metadata"].get("annotations") or {}, workload.get("status") or {}
    revision_keys = ("deployment.kubernetes.io/revision", "deprecated.daemonset.template.generation")
    return str(
        status.get("updateRevision") or next((annotations[name] for name in revision_keys if name in annotations), "")
    )
