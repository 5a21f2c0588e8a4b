"""The endpoints of a connection as network policies see them: pods, nodes and external hosts."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import lru_cache

from gxsim.kube.apiserver.default_values import DEFAULT_PROTOCOL
from gxsim.kube.apiserver.syntax import is_ip_address
from gxsim.model.k8s.cluster import ServicePort
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import Pod, PodTemplate
lazy from gxsim.kube.state import ClusterState

NamedPort = tuple[str, str, int]  # (name, protocol, number)


@dataclass(frozen=True, slots=True, kw_only=True)
class NetworkPeer:
    """One endpoint of a connection. ``labels`` are sorted pairs, and ``address`` and ``node`` are empty if unknown.

    ``pod`` names a specific pod; without it, two equal endpoints are different pods of one template. ``host_network``
    is True for a node and for a hostNetwork pod. An endpoint with neither that nor a ``namespace`` is outside the
    cluster, and its ``address`` may be a CIDR or a ``first-last`` range. A pod without a ``node`` runs on one of
    ``possible_nodes``, or on any node if that is empty.
    """

    namespace: str = ""
    labels: tuple[tuple[str, str], ...] = ()
    named_ports: tuple[NamedPort, ...] = ()
    address: str = ""
    node: str = ""
    host_network: bool = False
    pod: str = ""
    possible_nodes: tuple[str, ...] = ()

    @property
    def is_on_pod_network(self) -> bool:
        """True if pod selectors can match the endpoint."""
        return bool(self.namespace) and not self.host_network

    @property
    def is_outside(self) -> bool:
        return not self.namespace and not self.host_network

    def resolve_target_port(self, port: ServicePort) -> int | None:
        """Return the target port number for a Service *port*, or None if the endpoint lacks that named port."""
        if isinstance(port.target_port, int):
            return port.target_port
        return next((number for *key, number in self.named_ports if key == [port.target_port, port.protocol]), None)


# The labels that kubeadm, K3s and managed clusters give to CoreDNS pods.
DEFAULT_DNS_PEER = NetworkPeer(
    namespace="kube-system", labels=(("k8s-app", "kube-dns"),), named_ports=(("dns", "UDP", 53), ("dns-tcp", "TCP", 53))
)


@lru_cache(maxsize=8192)
def template_peer(template: PodTemplate) -> NetworkPeer:
    """Return an endpoint that stands for any pod of *template*, on any node."""
    return NetworkPeer(
        namespace=template.namespace,
        labels=tuple(sorted(template.labels.items())),
        named_ports=tuple(_named_ports(template)) if template.named_ports else (),
        host_network=template.host_network,
    )


def pod_peer(state: ClusterState, pod: int) -> NetworkPeer:
    """Return the endpoint of the pod row *pod*, with its node if it is bound and its IP if the input has one."""
    node, pods = int(state.pod_node[pod]), state.cluster.pods
    return replace(
        template_peer(state.template_of(pod)),
        pod=state.pod_names[pod],
        node=state.nodes[node].name if node >= 0 else "",
        address=_pod_ip(pods[pod]) if pod < len(pods) else "",
    )


def input_pod_peer(pod: Pod) -> NetworkPeer:
    """Return the endpoint of *pod* as it appears in the input."""
    return replace(template_peer(pod.template), pod=pod.name, node=pod.node_name, address=_pod_ip(pod))


def node_peer(node: Node) -> NetworkPeer:
    """Return the endpoint of a host process on *node*, such as its kubelet."""
    return NetworkPeer(node=node.name, address=next(filter(is_ip_address, node.addresses), ""), host_network=True)


def external_peer(address: str = "") -> NetworkPeer:
    """Return an external endpoint. *address* is an IP, a CIDR, a ``first-last`` range, or empty for any host."""
    return NetworkPeer(address=address)


def _pod_ip(pod: Pod) -> str:
    """Return the pod's first IP, or an empty string if it has none or if gxsim placed the pod."""
    return pod.ips[0] if pod.ips and not pod.placed else ""


def _named_ports(template: PodTemplate) -> Iterator[NamedPort]:
    """Yield the named ports of the containers and sidecars. The first port with a name and protocol wins."""
    spec, open_names = template.manifest.get("spec") or {}, set(template.named_ports)
    for container in (*(spec.get("containers") or ()), *(spec.get("initContainers") or ())):
        for port in container.get("ports") or ():
            key = port.get("name"), port.get("protocol") or DEFAULT_PROTOCOL
            if key in open_names and port.get("containerPort"):
                open_names.remove(key)
                yield *key, int(port["containerPort"])
