"""Who answers the name lookups of pods, and whether network policies keep a pod from all of these."""

from dataclasses import replace
from typing import NamedTuple

import numpy as np

from gxsim.kube.netpol.connections import Policies, Verdict
from gxsim.kube.netpol.peers import USUAL_DNS, End, end_of_pod, outside
from gxsim.kube.state import ClusterState, workload_of
from gxsim.kube.state.selection import selected
from gxsim.simulation.dependencies.build import DNS_SERVICES
from gxsim.simulation.dependencies.refusals import LOOKUP, LOOKUP_PROTOCOL, Port, lookup_ports

# The label of its pods, and the address that is recommended for it ("Using NodeLocal DNSCache in Kubernetes Clusters").
NODE_CACHE, NODE_CACHE_ADDRESS = "node-local-dns", "169.254.20.10"
# The pods that openshift/cluster-dns-operator makes.
OPENSHIFT_DNS = End(namespace="openshift-dns", labels=(("dns.operator.openshift.io/daemonset-dns", "default"),))
OPENSHIFT_LOOKUP: Port = (5353, LOOKUP_PROTOCOL)


class NameServer(NamedTuple):
    """It answers at *port* of *end*; *name* is its workload, or what stands in its place."""

    name: str
    end: End
    port: Port


def name_servers(state: ClusterState) -> list[NameServer]:
    """All pods that the cluster's DNS has had, or the usual ones where the input has none; then the caches on nodes."""
    services, servers = {service.key: service for service in state.cluster.services}, list[NameServer]()
    for service in filter(None, map(services.get, DNS_SERVICES)):
        for pod in np.flatnonzero(selected(state, service)).tolist():
            end = end_of_pod(state, pod)
            port = next(iter(lookup_ports(service, end)), LOOKUP)
            servers.append(NameServer(workload_of(state, pod), end, port))
    servers = servers or [NameServer("DNS", USUAL_DNS, LOOKUP), NameServer("DNS", OPENSHIFT_DNS, OPENSHIFT_LOOKUP)]
    if any(template.labels.get("k8s-app") == NODE_CACHE for template in state.templates):
        servers.append(NameServer(NODE_CACHE, outside(NODE_CACHE_ADDRESS), LOOKUP))
    return servers


def refused_lookup(policies: Policies, source: End, servers: list[NameServer]) -> Verdict | None:
    """The verdict on the first of *servers*, where *policies* keep *source* from all of them for certain."""
    if not policies or any(policies.verdict(source, one.end, *one.port).allowed for one in servers):
        return None
    verdict = policies.verdict(source, servers[0].end, *servers[0].port)
    is_assumed = servers[0].end is USUAL_DNS
    return replace(verdict, clause=(*verdict.clause, ", assuming the standard DNS pods")) if is_assumed else verdict
