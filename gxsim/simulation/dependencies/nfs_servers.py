"""Dependencies of workloads on the NFS servers of their volumes.

Mounts are ``hard`` by default, so each access blocks until the server is back (nfs(5)). It is unknown whether a
workload needs its files to serve, so it is only at risk.
"""

from collections.abc import Iterator
from functools import cache, partial

from gxsim.kube.state import ClusterState
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.dependencies.cluster_dns_names import parse_service_host
from gxsim.simulation.dependencies.graph import NODE, Dependency, Vertex, service_vertex
from gxsim.simulation.dependencies.workloads import BATCH_KINDS, WorkloadIndex


def nfs_dependencies(state: ClusterState, workloads: WorkloadIndex) -> Iterator[Dependency]:
    """Yield an edge to each NFS server that is a node or a Service. The kubelet connects to it, not the pod."""
    find_server = cache(partial(find_server_in_cluster, state.cluster))
    for workload, templates in workloads.templates.items():
        hosts = dict.fromkeys(host for template in templates for host in nfs_hosts(state, template))
        for host in hosts if workload.kind not in BATCH_KINDS else ():
            if server := find_server(host):
                why = f"mounts an NFS export from {host}"
                yield Dependency(source=workload, target=server, why=why, certain=False, is_direct=False)


def nfs_hosts(state: ClusterState, template: PodTemplate) -> Iterator[str]:
    """Yield the server host of each NFS volume of *template*; "" if the input does not give it."""
    yield from (str(source["nfs"].get("server", "")) for source in template.volumes if source.get("nfs") is not None)
    for key in template.persistent_claim_keys:
        if (pvc := state.storage.claims.get(key)) is None:
            continue
        volume = state.storage.volumes.get(pvc.volume)
        if volume and volume.spec.get("nfs") is not None:
            yield str(volume.spec["nfs"].get("server", ""))
        elif volume and not volume.is_new and "nfs" in volume.csi_driver:  # csi-driver-nfs, docs/driver-parameters.md
            yield str(((volume.spec.get("csi") or {}).get("volumeAttributes") or {}).get("server", ""))
        else:
            classes = (
                storage_class
                for storage_class in state.cluster.storage_classes
                if storage_class.name == pvc.storage_class
            )
            yield from (
                storage_class.parameters.get("server", "")
                for storage_class in classes
                if "nfs" in storage_class.provisioner
            )


def find_server_in_cluster(cluster: Cluster, host: str) -> Vertex | None:
    """Return the node, or the Service with a selector, that has the name or address *host*; None if there is none."""
    if node := next((node for node in cluster.nodes if host in (node.name, *node.addresses)), None):
        return Vertex(NODE, "", node.name)
    named = parse_service_host(host)[0]
    services = (
        (service_vertex(candidate.key), candidate.cluster_ip)
        for candidate in cluster.services
        if host and candidate.selector
    )
    return next((service for service, address in services if service == named or address == host), None)
