"""Find the control-plane nodes and the etcd members of a cluster.

Running pods and their flags are the best evidence, followed by API server endpoints and node labels. A component that
runs on none of the nodes is assumed to be always up.
"""

import dataclasses
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from ipaddress import ip_address
from typing import NamedTuple
from urllib.parse import urlsplit

from gxsim.kube.apiserver.syntax import is_ip_address
from gxsim.loader.control_plane.flags import command_line
from gxsim.model.base.notes import ABOUT_CONTROL_PLANE_NODES, ABOUT_NODE_FAILURE, ASSUMED, Note, NoteCode
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import Pod
from gxsim.model.spec.model import ConsensusGroup, Model
from gxsim.util.units import listed

ETCD_GROUP_NAME = "etcd"
# Set by K3s and RKE2 on servers with embedded etcd (k3s pkg/server/etcd.go), and by RKE1 on etcd nodes.
ETCD_LABEL = "node-role.kubernetes.io/etcd"
# Labels of nodes with an API server, in order: kubeadm; kubeadm before 1.20 (LabelNodeRoleOldControlPlane in kubernetes
# cmd/kubeadm/app/constants) and OpenShift; RKE1; kOps (RoleLabelAPIServer16 in pkg/nodelabels); Typhoon
# (docs/architecture/operating-systems); MicroK8s (--node-labels in /var/snap/microk8s/current/args/kubelet).
MICROK8S = "node.kubernetes.io/microk8s-controlplane"
CONTROL_PLANE_LABELS = (
    "node-role.kubernetes.io/control-plane",
    "node-role.kubernetes.io/master",
    "node-role.kubernetes.io/controlplane",
    "node-role.kubernetes.io/api-server",
    "node.kubernetes.io/controller",
    MICROK8S,
)
CONTROL_PLANE_ROLE_LABELS = (ETCD_LABEL, *CONTROL_PLANE_LABELS)
# The older form, in which the role is the value. kubectl get nodes shows it under ROLES too.
CONTROL_PLANE_ROLE_VALUES = tuple(("kubernetes.io/role", role) for role in ("master", "control-plane", "controlplane"))
# Words that suggest a control-plane node without proving it, as in the name master-1 or the label role=etcd.
_ROLE_WORD = re.compile(r"(?<![a-z])(?:masters?|control[-_]?plane|etcd|api-?server)(?![a-z])", re.IGNORECASE)

API_SERVER = "kube-apiserver"
CONTROLLERS = ("kube-controller-manager", "kube-scheduler")
ETCD_PROGRAMS = ("etcd", "etcd-manager")  # kOps uses etcd-manager
ETCD_SERVERS = re.compile(r"--etcd-servers(?:=|\s+)['\"]?([^\s'\"]+)")
REDACTED = "*"  # A support bundle can have ***HIDDEN*** in place of every address, so that it names no node.
LOCAL_HOSTS = ("", "localhost", "127.0.0.1", "::1")  # the API server's own node; "" is a Unix socket


class MemberLocations(NamedTuple):
    """The names of the ``nodes`` that run a component, and the number of its members ``outside`` the cluster."""

    nodes: tuple[str, ...] = ()
    outside: int = 0


class EtcdTopology(NamedTuple):
    """Where etcd runs, the evidence for that, and any assumption. ``locations`` is empty with an external datastore."""

    locations: MemberLocations
    source: str
    assumed: str = ""


def with_control_plane_nodes(model: Model, cluster: Cluster) -> tuple[Model, tuple[Note, ...]]:
    """Return *model* with the detected control-plane nodes and etcd group, and notes on the assumptions.

    A Model that already defines the etcd group is returned unchanged.
    """
    if _defines_control_plane(model):
        return model, ()
    pods_by_program = _control_plane_pods(cluster.pods)
    original = model.control_plane
    if original.servers:
        api_servers = MemberLocations(original.servers, original.servers_outside)
    else:
        api_servers = _find_api_servers(cluster, pods_by_program)
    if not api_servers.nodes:
        return model, (_note("Control plane", _external_reason(cluster), ABOUT_NODE_FAILURE),)
    etcd = _find_etcd(cluster, api_servers, pods_by_program)
    if etcd.locations.nodes:
        group = ConsensusGroup(
            name=ETCD_GROUP_NAME,
            protocol="k3s" if any(ETCD_LABEL in node.labels for node in cluster.nodes) else "etcd",
            nodes=etcd.locations.nodes,
            outside=etcd.locations.outside,
            control_plane=True,
            source=etcd.source,
        )
        model = dataclasses.replace(model, consensus_groups=(*model.consensus_groups, group))
    if api_servers != MemberLocations(etcd.locations.nodes):
        control_plane = dataclasses.replace(original, servers=api_servers.nodes, servers_outside=api_servers.outside)
        model = dataclasses.replace(model, control_plane=control_plane)
    caveat = "" if pods_by_program or original.servers else _label_caveat(cluster, api_servers.nodes)
    assumed = {"Control plane": caveat, "etcd": etcd.assumed}
    return model, tuple(
        _note(subject, reason, ABOUT_CONTROL_PLANE_NODES) for subject, reason in assumed.items() if reason
    )


def remove_nodes_from_model(model: Model, removed_nodes: Collection[str]) -> tuple[Model, tuple[Note, ...]]:
    """Return *model* after the orderly removal of *removed_nodes* from its groups, domains and control plane.

    Also return a note if the control plane loses a node.
    """

    def remaining(names: Iterable[str]) -> tuple[str, ...]:
        return tuple(name for name in names if name not in removed_nodes)

    group_nodes = (name for group in model.consensus_groups if group.control_plane for name in group.nodes)
    control_plane_nodes = dict.fromkeys((*model.control_plane.servers, *group_nodes))
    groups = (group for group in model.consensus_groups if not group.nodes or remaining(group.nodes))
    domains = (domain for domain in model.failure_domains if not domain.nodes or remaining(domain.nodes))
    leader = "" if model.control_plane.leader in removed_nodes else model.control_plane.leader
    model = dataclasses.replace(
        model,
        consensus_groups=tuple(dataclasses.replace(group, nodes=remaining(group.nodes)) for group in groups),
        failure_domains=tuple(dataclasses.replace(domain, nodes=remaining(domain.nodes)) for domain in domains),
        control_plane=dataclasses.replace(
            model.control_plane, servers=remaining(model.control_plane.servers), leader=leader
        ),
    )
    if not (removed := [name for name in control_plane_nodes if name in removed_nodes]):
        return model, ()
    others = listed(left, 3) if (left := remaining(control_plane_nodes)) else "other machines; move it there first"
    reason = f"without {listed(removed, 3)}, it keeps running on {others}"
    code = NoteCode.CONTROL_PLANE_CONTINUES
    return model, (Note(category=ASSUMED, subject="the control plane", reason=reason, first=True, code=code),)


def find_api_server_nodes(model: Model, nodes: Sequence[Node]) -> frozenset[str]:
    """Name those of *nodes* that run an API server. They are the etcd nodes, unless *model* lists others."""
    if model.control_plane.servers:
        return frozenset(model.control_plane.servers)
    names = set[str]()
    for group in model.consensus_groups:
        if group.control_plane and not group.namespace:
            names.update(group.nodes or (node.name for node in nodes if group.selects_node(node.labels)))
    return frozenset(names)


def is_control_plane_label(key: str, value: str) -> bool:
    """Return True if this node label gives a control-plane or etcd role."""
    return key in CONTROL_PLANE_ROLE_LABELS or (key, value) in CONTROL_PLANE_ROLE_VALUES


def has_control_plane_label(labels: Mapping[str, str]) -> bool:
    """Return True if a node with these *labels* has a control-plane or etcd role."""
    return any(is_control_plane_label(key, value) for key, value in labels.items())


def find_suspected_nodes(cluster: Cluster) -> set[str]:
    """Return the names of the nodes with any sign of a control plane: in a name, a role, a taint or a pod.

    A word that all node names share is the name of the cluster, and no sign.
    """
    named = {node.name for node in cluster.nodes if _ROLE_WORD.search(node.name)}
    suspected = named if len(named) < len(cluster.nodes) else set()
    for node in cluster.nodes:
        roles = [f"{key}={value}" for key, value in node.labels.items() if "role" in key or value in ("", "true")]
        taints = [f"{taint.key}={taint.value}" for taint in node.taints]
        if any(map(_ROLE_WORD.search, (*roles, *taints))):
            suspected.add(node.name)
    programs = {API_SERVER, *CONTROLLERS, *ETCD_PROGRAMS}
    for pod in cluster.pods:
        is_system = pod.node_name and (pod.static or pod.template.namespace == "kube-system")
        if is_system and any(container.name in programs for container in pod.template.containers):
            suspected.add(pod.node_name)
    return suspected


def _defines_control_plane(model: Model) -> bool:
    return any(group.control_plane or group.name == ETCD_GROUP_NAME for group in model.consensus_groups)


def _note(subject: str, reason: str, about: str) -> Note:
    return Note(category=ASSUMED, subject=subject, reason=reason, about=about)


# ---- API servers ----------------------------------------------------------------------------------------------------


def _find_api_servers(cluster: Cluster, pods_by_program: Mapping[str, Sequence[Pod]]) -> MemberLocations:
    """Locate the API servers by their pods, or else by node labels and endpoint addresses, or else by taints."""
    running = {pod.node_name for name in (API_SERVER, *CONTROLLERS) for pod in pods_by_program.get(name, ())}
    if running:
        return MemberLocations(tuple(sorted(running)))
    labelled = {node.name for node in cluster.nodes if has_api_server_label(node)}
    listening = _to_locations(_nodes_by_host(cluster.api_servers, cluster))
    names = labelled | set(listening.nodes)
    if not names:
        tainted = [
            node.name for node in cluster.nodes if any(taint.key in CONTROL_PLANE_LABELS for taint in node.taints)
        ]
        etcd = [node.name for node in cluster.nodes if ETCD_LABEL in node.labels]
        return MemberLocations(tuple(sorted(etcd or tainted)))
    # k0s controllers and agentless K3s servers are not nodes. A labelled node may advertise another address.
    outside = listening.outside - len(labelled - set(listening.nodes)) if listening.nodes else 0
    return MemberLocations(tuple(sorted(names)), max(0, outside))


def has_api_server_label(node: Node) -> bool:
    """Return True if *node* has a control-plane role other than etcd."""
    return any(key != ETCD_LABEL and is_control_plane_label(key, value) for key, value in node.labels.items())


def _label_caveat(cluster: Cluster, nodes: Sequence[str]) -> str:
    """Return a caveat if other evidence conflicts with labels that put the control plane on *nodes*, or ""."""
    assumption = f"assumed to run on {listed(nodes, 3)}, based on node labels"
    if cluster.api_servers and not _to_locations(_nodes_by_host(cluster.api_servers, cluster)).nodes:
        return f"{assumption}, although no node has an API server address ({listed(cluster.api_servers, 3)})"
    if not cluster.api_servers and any("+k0s" in node.kubelet_version for node in cluster.nodes):
        # docs.k0sproject.io/stable/FAQ: "Why doesn't kubectl get nodes list the k0s controllers?"
        return f"{assumption}; k0s controllers without a kubelet appear only in kubectl get endpointslices -A -o json"
    return ""


def _external_reason(cluster: Cluster) -> str:
    """Explain why the control plane is assumed to run outside the cluster's nodes."""
    if cluster.api_servers:
        addresses = listed(cluster.api_servers, 3)
        return f"assumed external and always up, because no node has an API server address ({addresses})"
    return "assumed external and always up, because no node has a control-plane role or pod"


# ---- etcd -----------------------------------------------------------------------------------------------------------


def _find_etcd(
    cluster: Cluster, api_servers: MemberLocations, pods_by_program: Mapping[str, Sequence[Pod]]
) -> EtcdTopology:
    """Locate etcd by ``--etcd-servers``, its pods or node labels. Otherwise assume it is stacked on *api_servers*."""
    hosts = list(dict.fromkeys(host for pod in pods_by_program.get(API_SERVER, ()) for host in _etcd_hosts(pod)))
    remote = [host for host in hosts if host not in LOCAL_HOSTS and REDACTED not in host]
    if remote:
        return _etcd_by_address(cluster, api_servers, remote)
    running = {pod.node_name for name in ETCD_PROGRAMS for pod in pods_by_program.get(name, ())}
    if running:
        return EtcdTopology(MemberLocations(tuple(sorted(running))), "etcd static pods")
    labelled = tuple(sorted(node.name for node in cluster.nodes if ETCD_LABEL in node.labels))
    if labelled:
        return EtcdTopology(MemberLocations(labelled, api_servers.outside), f"node label {ETCD_LABEL}")
    nodes = [node for node in cluster.nodes if node.name in api_servers.nodes]
    if _has_external_datastore(nodes):
        return EtcdTopology(
            MemberLocations(), "", "K3s servers without the etcd role use an external datastore, assumed always up"
        )
    stacked = EtcdTopology(api_servers, "control-plane nodes")
    if set(hosts) & set(LOCAL_HOSTS) or len(api_servers.nodes) + api_servers.outside == 1:
        return stacked
    if any(MICROK8S in node.labels for node in nodes):
        return stacked._replace(assumed=_dqlite_assumption(len(nodes)))
    return stacked._replace(assumed="assumed to run on every control-plane node; the input does not show it")


def _etcd_by_address(cluster: Cluster, api_servers: MemberLocations, hosts: Sequence[str]) -> EtcdTopology:
    """Locate etcd from the *hosts* in ``--etcd-servers``.

    If no host matches a node and there is one per API server, they are assumed to be the control-plane nodes' names in
    another network.
    """
    source, nodes = "the API server's --etcd-servers flag", _nodes_by_host(hosts, cluster)
    locations = _to_locations(nodes)
    if not locations.outside:
        return EtcdTopology(locations, source)
    if not locations.nodes and len(hosts) == len(api_servers.nodes) and not any(is_ip_address(host) for host in hosts):
        return EtcdTopology(api_servers, source, f"{listed(hosts, 3)} are assumed to be the control-plane nodes")
    external = [host for host, node in nodes.items() if not node]
    members = f"its member{'s' if len(external) > 1 else ''} at {listed(external, 3)}"
    verbs = "are external and" if len(external) > 1 else "is external and"
    return EtcdTopology(locations, source, f"{members} {verbs} assumed always up")


def _has_external_datastore(servers: Collection[Node]) -> bool:
    """Return True if K3s *servers* without the etcd role must share an external datastore, so one is enough.

    K3s gives that role to servers with embedded etcd, and SQLite supports only one server (docs.k3s.io/datastore).
    """
    return len(servers) > 1 and all("+k3s" in node.kubelet_version for node in servers)


def _dqlite_assumption(node_count: int) -> str:
    """Describe the assumed voters of MicroK8s' dqlite, or return "" if all nodes are known to vote.

    dqlite keeps three voters, and only one in a smaller cluster (minVoters in go-dqlite app/roles.go).
    """
    if node_count == 3:
        return ""
    voters = "one voter" if node_count < 3 else "three voters"
    return (
        f"MicroK8s uses dqlite with {voters}, which the input does not identify; all {node_count} nodes are assumed to "
        "vote"
    )


# ---- pods and addresses ---------------------------------------------------------------------------------------------


def _control_plane_pods(pods: Iterable[Pod]) -> dict[str, list[Pod]]:
    """Group this cluster's control plane pods by container name.

    These are static pods, and API servers in kube-system. Other pods may be a second scheduler or another cluster's
    hosted control plane.
    """
    by_program: dict[str, list[Pod]] = {}
    for pod in pods:
        in_kube_system = pod.template.namespace == "kube-system"
        if pod.node_name and (pod.static or in_kube_system) and pod.phase not in ("Succeeded", "Failed"):
            for container in pod.template.containers:
                if pod.static or container.name == API_SERVER:
                    by_program.setdefault(container.name, []).append(pod)
    return by_program


def _etcd_hosts(pod: Pod) -> Iterator[str]:
    """Yield the hosts in the ``--etcd-servers`` flag of an API server pod."""
    for urls in ETCD_SERVERS.findall(command_line(pod.template.manifest.get("spec") or {}, (API_SERVER,))):
        for url in urls.split(","):
            yield urlsplit(url).hostname or ""


def _nodes_by_host(hosts: Sequence[str], cluster: Cluster) -> dict[str, str]:
    """Map each address or host name to the node that has it or runs a pod that has it, or to ""."""
    if not hosts:
        return {}
    known = {_normalize_address(ip): pod.node_name for pod in cluster.pods for ip in pod.ips}
    known |= {
        _normalize_address(address): node.name for node in cluster.nodes for address in (node.name, *node.addresses)
    }
    return {host: known.get(_normalize_address(host), "") for host in hosts}


def _to_locations(nodes: Mapping[str, str]) -> MemberLocations:
    """Summarise a host-to-node mapping. Hosts without a node count as outside the cluster."""
    names = list(nodes.values())
    return MemberLocations(tuple(sorted({name for name in names if name})), names.count(""))


def _normalize_address(address: str) -> str:
    return str(ip_address(address)) if is_ip_address(address) else address.lower().rstrip(".")
