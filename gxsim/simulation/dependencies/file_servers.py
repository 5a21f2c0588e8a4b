"""The NFS servers of the volumes of workloads.

A mount is ``hard`` unless it says otherwise, so each access waits until the server is back (nfs(5)). Whether a
workload needs its files to answer is not known, so it *may* fail.
"""

from collections.abc import Iterator
from functools import cache, partial

from gxsim.kube.state import ClusterState
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.dependencies.cluster_names import named_service
from gxsim.simulation.dependencies.graph import NODE, Dependency, Vertex, service_vertex
from gxsim.simulation.dependencies.workloads import TO_AN_END, Workloads


def file_server_dependencies(state: ClusterState, workloads: Workloads) -> Iterator[Dependency]:
    """Those on servers that are a node or a Service; the kubelet connects to them, not the pod."""
    server_of = cache(partial(server_in_cluster, state.cluster))
    for workload, templates in workloads.templates.items():
        hosts = dict.fromkeys(host for template in templates for host in file_servers(state, template))
        for host in hosts if workload.kind not in TO_AN_END else ():
            if server := server_of(host):
                why = f"mounts an NFS export from {host}"
                yield Dependency(source=workload, target=server, why=why, certain=False, is_direct=False)


def file_servers(state: ClusterState, template: PodTemplate) -> Iterator[str]:
    """The host of each NFS volume of *template*; empty where the input does not say it."""
    yield from (str(one["nfs"].get("server", "")) for one in template.volumes if one.get("nfs") is not None)
    for key in template.lasting_claim_keys:
        if (claim := state.storage.claims.get(key)) is None:
            continue
        volume = state.storage.volumes.get(claim.volume)
        if volume and volume.spec.get("nfs") is not None:
            yield str(volume.spec["nfs"].get("server", ""))
        elif volume and not volume.is_new and "nfs" in volume.csi_driver:  # csi-driver-nfs, docs/driver-parameters.md
            yield str(((volume.spec.get("csi") or {}).get("volumeAttributes") or {}).get("server", ""))
        else:
            classes = (one for one in state.cluster.storage_classes if one.name == claim.storage_class)
            yield from (one.parameters.get("server", "") for one in classes if "nfs" in one.provisioner)


def server_in_cluster(cluster: Cluster, host: str) -> Vertex | None:
    """The node or the Service with pods that has the name or address *host*."""
    if node := next((node for node in cluster.nodes if host in (node.name, *node.addresses)), None):
        return Vertex(NODE, "", node.name)
    named = named_service(host)[0]
    services = ((service_vertex(one.key), one.cluster_ip) for one in cluster.services if host and one.selector)
    return next((service for service, address in services if service == named or address == host), None)
