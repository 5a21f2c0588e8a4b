"""The DNS servers that pods query, and whether NetworkPolicies block a pod from all of them."""

from dataclasses import replace
from typing import NamedTuple

import numpy as np

from gxsim.kube.netpol.connections import ConnectionVerdict, NetworkPolicies
from gxsim.kube.netpol.peers import DEFAULT_DNS_PEER, NetworkPeer, external_peer, pod_peer
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.kube.state.selection import get_service_table, service_pod_mask
from gxsim.simulation.dependencies.build import DNS_SERVICES
from gxsim.simulation.dependencies.policy_denials import LOOKUP, LOOKUP_PROTOCOL, Port, lookup_ports

# NodeLocal DNSCache's pod label and recommended address ("Using NodeLocal DNSCache in Kubernetes Clusters").
NODE_CACHE, NODE_CACHE_ADDRESS = "node-local-dns", "169.254.20.10"
# The pods that openshift/cluster-dns-operator creates.
OPENSHIFT_DNS = NetworkPeer(namespace="openshift-dns", labels=(("dns.operator.openshift.io/daemonset-dns", "default"),))
OPENSHIFT_LOOKUP: Port = (5353, LOOKUP_PROTOCOL)


class NameServer(NamedTuple):
    """A DNS server that listens on *port* of *end*. *name* is its workload, or a placeholder."""

    name: str
    end: NetworkPeer
    port: Port


def find_name_servers(state: ClusterState) -> list[NameServer]:
    """Return every pod that cluster DNS has had (standard ones if the input has none), then the node-local cache."""
    services, servers = get_service_table(state).by_key, list[NameServer]()
    for service in filter(None, map(services.get, DNS_SERVICES)):
        for pod in np.flatnonzero(service_pod_mask(state, service)).tolist():
            end = pod_peer(state, pod)
            port = next(iter(lookup_ports(service, end)), LOOKUP)
            servers.append(NameServer(pod_workload_key(state, pod), end, port))
    servers = servers or [
        NameServer("DNS", DEFAULT_DNS_PEER, LOOKUP),
        NameServer("DNS", OPENSHIFT_DNS, OPENSHIFT_LOOKUP),
    ]
    if any(template.labels.get("k8s-app") == NODE_CACHE for template in state.templates):
        servers.append(NameServer(NODE_CACHE, external_peer(NODE_CACHE_ADDRESS), LOOKUP))
    return servers


def find_dns_denial(
    policies: NetworkPolicies, source: NetworkPeer, servers: list[NameServer]
) -> ConnectionVerdict | None:
    """Return the verdict for the first of *servers* if *policies* deny *source* all of them; else None."""
    if not policies or any(policies.verdict(source, server.end, *server.port).allowed for server in servers):
        return None
    verdict = policies.verdict(source, servers[0].end, *servers[0].port)
    is_assumed = servers[0].end is DEFAULT_DNS_PEER
    return replace(verdict, clause=(*verdict.clause, ", assuming the standard DNS pods")) if is_assumed else verdict
