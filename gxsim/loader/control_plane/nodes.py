"""Which nodes the control plane and its etcd run on, as far as the input shows it."""

import dataclasses
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from ipaddress import ip_address
from typing import NamedTuple
from urllib.parse import urlsplit

from gxsim.loader.control_plane.flags import command_line
from gxsim.model.base.notes import ABOUT_NODE_LOSS, ABOUT_SERVERS, ASSUMED, Note, NoteCode
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import Pod
from gxsim.model.spec.model import ConsensusGroup, Model
from gxsim.util.units import listed

NAME = "etcd"
# K3s and RKE2 put it on servers with embedded etcd (k3s pkg/server/etcd.go), RKE1 on nodes with the role etcd.
ETCD = "node-role.kubernetes.io/etcd"
# Labels of nodes with an API server: kubeadm's, which had the second alone before 1.20 (kubernetes cmd/kubeadm/app/
# constants, LabelNodeRoleOldControlPlane), like OpenShift; RKE1's; kOps' (RoleLabelAPIServer16 in pkg/nodelabels);
# Typhoon's (docs/architecture/operating-systems); MicroK8s' (--node-labels in /var/snap/microk8s/current/args/kubelet).
MICROK8S = "node.kubernetes.io/microk8s-controlplane"
CONTROL_PLANE = (
    "node-role.kubernetes.io/control-plane",
    "node-role.kubernetes.io/master",
    "node-role.kubernetes.io/controlplane",
    "node-role.kubernetes.io/api-server",
    "node.kubernetes.io/controller",
    MICROK8S,
)
ROLES = (ETCD, *CONTROL_PLANE)

API_SERVER = "kube-apiserver"
CONTROLLERS = ("kube-controller-manager", "kube-scheduler")
ETCD_PROGRAMS = ("etcd", "etcd-manager")  # the second runs etcd in kOps
ETCD_SERVERS = re.compile(r"--etcd-servers(?:=|\s+)['\"]?([^\s'\"]+)")
LOCAL = ("", "localhost", "127.0.0.1", "::1")  # an API server's own node; empty for a socket


class Place(NamedTuple):
    """The *nodes* that members run on, by name, and how many more run *outside* of all nodes."""

    nodes: tuple[str, ...] = ()
    outside: int = 0


class Etcd(NamedTuple):
    """Where etcd runs, how that is known, and what is assumed of it; no place where a database takes its part."""

    place: Place
    source: str
    assumed: str = ""


def with_servers(model: Model, cluster: Cluster) -> tuple[Model, tuple[Note, ...]]:
    """*model* with where the control plane of *cluster* runs, unless it says so itself, and what is assumed of it."""
    if _names_servers(model):
        return model, ()
    programs = _programs(cluster.pods)
    original = model.control_plane
    servers = Place(original.servers, original.servers_outside) if original.servers else _api_servers(cluster, programs)
    if not servers.nodes:
        return model, (_note("Control plane", _why_outside(cluster), ABOUT_NODE_LOSS),)
    etcd = _etcd(cluster, servers, programs)
    if etcd.place.nodes:
        group = ConsensusGroup(
            name=NAME,
            protocol="k3s" if any(ETCD in node.labels for node in cluster.nodes) else "etcd",
            nodes=etcd.place.nodes,
            outside=etcd.place.outside,
            control_plane=True,
            source=etcd.source,
        )
        model = dataclasses.replace(model, consensus_groups=(*model.consensus_groups, group))
    if servers != Place(etcd.place.nodes):
        control_plane = dataclasses.replace(original, servers=servers.nodes, servers_outside=servers.outside)
        model = dataclasses.replace(model, control_plane=control_plane)
    doubt = "" if programs or original.servers else _doubt(cluster, servers.nodes)
    assumed = {"Control plane": doubt, "etcd": etcd.assumed}
    return model, tuple(_note(subject, reason, ABOUT_SERVERS) for subject, reason in assumed.items() if reason)


def without_nodes(model: Model, gone: Collection[str]) -> tuple[Model, tuple[Note, ...]]:
    """*model* after the nodes *gone* were taken out of its groups and domains in order, and what is assumed of that."""

    def staying(names: Iterable[str]) -> tuple[str, ...]:
        return tuple(name for name in names if name not in gone)

    of_groups = (name for group in model.consensus_groups if group.control_plane for name in group.nodes)
    servers = dict.fromkeys((*model.control_plane.servers, *of_groups))
    groups = (group for group in model.consensus_groups if not group.nodes or staying(group.nodes))
    domains = (domain for domain in model.failure_domains if not domain.nodes or staying(domain.nodes))
    leader = "" if model.control_plane.leader in gone else model.control_plane.leader
    model = dataclasses.replace(
        model,
        consensus_groups=tuple(dataclasses.replace(group, nodes=staying(group.nodes)) for group in groups),
        failure_domains=tuple(dataclasses.replace(domain, nodes=staying(domain.nodes)) for domain in domains),
        control_plane=dataclasses.replace(
            model.control_plane, servers=staying(model.control_plane.servers), leader=leader
        ),
    )
    if not (removed := [name for name in servers if name in gone]):
        return model, ()
    others = listed(left, 3) if (left := staying(servers)) else "other machines; move it there first"
    reason = f"loses {listed(removed, 3)} but keeps running on {others}"
    code = NoteCode.CONTROL_PLANE_CONTINUES
    return model, (Note(category=ASSUMED, subject="Control plane", reason=reason, first=True, code=code),)


def run_outside(model: Model) -> bool:
    """Whether the control plane of *model* runs on none of the nodes, as in EKS, GKE and AKS."""
    return not _names_servers(model) and not model.control_plane.servers


def _names_servers(model: Model) -> bool:
    return any(group.control_plane or group.name == NAME for group in model.consensus_groups)


def _note(subject: str, reason: str, about: str) -> Note:
    return Note(category=ASSUMED, subject=subject, reason=reason, about=about)


# ---- API servers ----------------------------------------------------------------------------------------------------


def _api_servers(cluster: Cluster, programs: Mapping[str, Sequence[Pod]]) -> Place:
    """Where the API servers run: their pods count before the labels of nodes and the addresses that they gave."""
    running = {pod.node_name for name in (API_SERVER, *CONTROLLERS) for pod in programs.get(name, ())}
    if running:
        return Place(tuple(sorted(running)))
    labelled = {node.name for node in cluster.nodes if any(role in node.labels for role in CONTROL_PLANE)}
    listening = _place(_nodes_by_host(cluster.api_servers, cluster))
    names = labelled | set(listening.nodes)
    if not names:
        return Place(tuple(sorted(node.name for node in cluster.nodes if ETCD in node.labels)))
    # Controllers of k0s and K3s without an agent are no nodes. A server that is may give another address than its node.
    others = listening.outside - len(labelled - set(listening.nodes)) if listening.nodes else 0
    return Place(tuple(sorted(names)), max(0, others))


def _doubt(cluster: Cluster, servers: Sequence[str]) -> str:
    """What speaks against it that the control plane runs on *servers*, as labels say; empty where nothing does."""
    taken = f"assumed to run on {listed(servers, 3)}, based on node labels"
    if cluster.api_servers and not _place(_nodes_by_host(cluster.api_servers, cluster)).nodes:
        return f"{taken}, although no node has an API server address ({listed(cluster.api_servers, 3)})"
    if not cluster.api_servers and any("+k0s" in node.kubelet_version for node in cluster.nodes):
        # docs.k0sproject.io/stable/FAQ: "Why doesn't kubectl get nodes list the k0s controllers?"
        return f"{taken}; k0s controllers without a kubelet appear only in kubectl get endpointslices -A -o json"
    return ""


def _why_outside(cluster: Cluster) -> str:
    if cluster.api_servers:
        addresses = listed(cluster.api_servers, 3)
        return f"assumed external and always up, because no node has an API server address ({addresses})"
    return "assumed external and always up, because no node has a control-plane role or pod"


# ---- etcd -----------------------------------------------------------------------------------------------------------


def _etcd(cluster: Cluster, servers: Place, programs: Mapping[str, Sequence[Pod]]) -> Etcd:
    """Where the etcd of the API *servers* runs: by their flag, by its own pods, by labels, else beside each of them."""
    hosts = list(dict.fromkeys(host for pod in programs.get(API_SERVER, ()) for host in _etcd_hosts(pod)))
    remote = [host for host in hosts if host not in LOCAL]
    if remote:
        return _by_address(cluster, servers, remote)
    running = {pod.node_name for name in ETCD_PROGRAMS for pod in programs.get(name, ())}
    if running:
        return Etcd(Place(tuple(sorted(running))), "etcd static pods")
    labelled = tuple(sorted(node.name for node in cluster.nodes if ETCD in node.labels))
    if labelled:
        return Etcd(Place(labelled, servers.outside), f"node label {ETCD}")
    nodes = [node for node in cluster.nodes if node.name in servers.nodes]
    if _share_database(nodes):
        return Etcd(Place(), "", "K3s servers without the etcd role use an external datastore, assumed always up")
    beside = Etcd(servers, "control-plane nodes")
    if hosts or len(servers.nodes) + servers.outside == 1:
        return beside
    if any(MICROK8S in node.labels for node in nodes):
        return beside._replace(assumed=_dqlite(len(nodes)))
    return beside._replace(assumed="assumed to run on every control-plane node; the input does not show it")


def _by_address(cluster: Cluster, servers: Place, hosts: Sequence[str]) -> Etcd:
    """Where the *hosts* of ``--etcd-servers`` are.

    Names that no node has may be those of the control plane's nodes in another network, if there are as many.
    """
    source, nodes = "the API server's --etcd-servers flag", _nodes_by_host(hosts, cluster)
    place = _place(nodes)
    if not place.outside:
        return Etcd(place, source)
    if not place.nodes and len(hosts) == len(servers.nodes) and not any(_is_ip(host) for host in hosts):
        return Etcd(servers, source, f"{listed(hosts, 3)} are assumed to be the control-plane nodes")
    strangers = [host for host, node in nodes.items() if not node]
    members = f"its member{'s' if len(strangers) > 1 else ''} at {listed(strangers, 3)}"
    verbs = "are external and" if len(strangers) > 1 else "is external and"
    return Etcd(place, source, f"{members} {verbs} assumed always up")


def _share_database(servers: Collection[Node]) -> bool:
    """Whether *servers* without a role for etcd keep the cluster's state in a database outside, so that one is enough.

    K3s gives servers with embedded etcd that role, and its SQLite cannot serve several servers (docs.k3s.io/datastore).
    """
    return len(servers) > 1 and all("+k3s" in node.kubelet_version for node in servers)


def _dqlite(servers: int) -> str:
    """What is assumed of the voters of dqlite, which MicroK8s has in place of etcd; empty where all of them vote.

    It keeps three voters, and only one in a smaller cluster (minVoters in go-dqlite app/roles.go).
    """
    if servers == 3:
        return ""
    voters = "one voter" if servers < 3 else "three voters"
    return (
        f"MicroK8s uses dqlite with {voters}, which the input does not identify; all {servers} nodes are assumed to "
        "vote"
    )


# ---- pods and addresses ---------------------------------------------------------------------------------------------


def _programs(pods: Iterable[Pod]) -> dict[str, list[Pod]]:
    """The pods that are part of this cluster's control plane, by the programs that they run.

    Static pods are. Others may be a second scheduler or, in namespaces of their own, the control plane of another
    cluster; only an API server in kube-system is this one's.
    """
    by_program: dict[str, list[Pod]] = {}
    for pod in pods:
        own = pod.template.namespace == "kube-system"
        if pod.node_name and (pod.static or own) and pod.phase not in ("Succeeded", "Failed"):
            for container in pod.template.containers:
                if pod.static or container.name == API_SERVER:
                    by_program.setdefault(container.name, []).append(pod)
    return by_program


def _etcd_hosts(pod: Pod) -> Iterator[str]:
    """The hosts that ``--etcd-servers`` of an API server names."""
    for urls in ETCD_SERVERS.findall(command_line(pod.template.manifest.get("spec") or {}, (API_SERVER,))):
        for url in urls.split(","):
            yield urlsplit(url).hostname or ""


def _nodes_by_host(hosts: Sequence[str], cluster: Cluster) -> dict[str, str]:
    """The node that has each of the addresses or names *hosts*, itself or by a pod on it; empty where none has it."""
    if not hosts:
        return {}
    known = {_normal(ip): pod.node_name for pod in cluster.pods for ip in pod.ips}
    known |= {_normal(address): node.name for node in cluster.nodes for address in (node.name, *node.addresses)}
    return {host: known.get(_normal(host), "") for host in hosts}


def _place(nodes: Mapping[str, str]) -> Place:
    """Where the hosts are whose *nodes* were found."""
    names = list(nodes.values())
    return Place(tuple(sorted({name for name in names if name})), names.count(""))


def _normal(address: str) -> str:
    """One way to write an IP address or a host name."""
    return str(ip_address(address)) if _is_ip(address) else address.lower().rstrip(".")


def _is_ip(host: str) -> bool:
    try:
        ip_address(host)
    except ValueError:
        return False
    return True
