"""Dependencies on infrastructure that runs in the cluster: service meshes, image registries and NFS servers.

The sidecar of a mesh must be injected, and needs the mesh's control plane to start.

The kubelet decides whether a pod has to pull (``kube.kubelet.image_pulls``). Mirrors and fallbacks in the container
runtime's configuration are not visible in the API, so they are not considered.

NFS mounts are ``hard`` by default, so each access blocks until the server is back (nfs(5)). It is unknown whether a
workload needs its files to serve, so it is only at risk.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from functools import cache, cached_property, partial
from itertools import takewhile

import numpy as np

from gxsim.kube.controllers.admission.sidecar_injection import find_injectors
from gxsim.kube.state import ClusterState
from gxsim.model.catalogue.infrastructure import MESH_PROXIES
from gxsim.model.catalogue.lookup import find_container_software, find_software
from gxsim.model.catalogue.software import Category, MeshProxy, Software
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.image_names import LOOPBACK, registry_host
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.webhook import MUTATING
from gxsim.model.spec.dependencies import ANSWER, START
from gxsim.simulation.dependencies.cluster_dns_names import parse_service_host
from gxsim.simulation.dependencies.graph import (
    DNS,
    NODE,
    REGISTRY,
    SERVICE,
    SIDECAR,
    Dependency,
    StartupNeed,
    Vertex,
    service_vertex,
)
from gxsim.simulation.dependencies.propagation import FAILS, StateSeries
from gxsim.simulation.dependencies.proxies import ProxyFinder
from gxsim.simulation.dependencies.workloads import BATCH_KINDS, WorkloadIndex

API_PATH = "/v2/"  # OCI Distribution Specification, "Endpoints"
_indirect_edge = partial(Dependency, is_direct=False)  # the application does not open these connections itself


def mesh_dependencies(cluster: Cluster, workloads: WorkloadIndex, *, has_dns: bool) -> Iterator[Dependency]:
    """Yield the edges of the workloads that run the sidecar of a mesh whose control plane is in the input."""
    for mesh in MESH_PROXIES:
        components = {label: _with_label(workloads, label) for label in mesh.control_plane}
        if not any(components.values()):
            continue
        injectors = _with_label(workloads, mesh.injector)
        for workload, templates in workloads.templates.items():
            is_injected = _is_injected(mesh, templates, cluster)
            if not (is_injected or _has_sidecar(mesh, templates[0])):
                continue
            # A component of the control plane needs only those before it.
            needed = list(takewhile(lambda label: workload not in components[label], components))  # noqa: B023
            for label in needed:
                yield from (_sidecar_edge(mesh, workload, target, group=label[1]) for target in components[label])
            if needed and has_dns:
                yield _sidecar_edge(mesh, workload, DNS)
            if is_injected and _can_skip_injection(mesh, templates[0], injectors, cluster, workloads):
                yield from _injection_edges(mesh, workload, injectors)


def find_uninjected_pods(state: ClusterState, pods: Sequence[int], injector: StateSeries) -> list[int]:
    """Return those of *pods* that were created during the run while the *injector* was down."""
    rows = np.array(pods, np.intp)
    rows = rows[state.pod_created_s[rows] > 0]
    return [int(pod) for pod in rows[injector.at(state.pod_created_s[rows]) == FAILS]]


def _with_label(workloads: WorkloadIndex, label: tuple[str, str]) -> list[Vertex]:
    key, value = label
    labelled = (workload for workload, pods in workloads.templates.items() if pods[0].labels.get(key) == value)
    return [workload for workload in labelled if workload.kind not in BATCH_KINDS]


def _has_sidecar(mesh: MeshProxy, template: PodTemplate) -> bool:
    containers = (*template.init_containers, *template.containers)
    return any(find_container_software(container) is mesh for container in containers)


def _is_injected(mesh: MeshProxy, templates: Sequence[PodTemplate], cluster: Cluster) -> bool:
    """Return True if a webhook adds the sidecar to new pods. The first of *templates* is theirs, before admission."""
    current = templates[0]
    if any(injector.name == mesh.name for injector in find_injectors(cluster, current)):
        return True
    return not _has_sidecar(mesh, current) and any(_has_sidecar(mesh, template) for template in templates[1:])


def _can_skip_injection(
    mesh: MeshProxy, template: PodTemplate, injectors: Sequence[Vertex], cluster: Cluster, workloads: WorkloadIndex
) -> bool:
    """Return True if pods of *template* are admitted while the *injectors* are down."""
    if not injectors:
        return False
    if cluster.lacks(MUTATING):
        return mesh.fails_open
    return not any(
        webhook.matches(template.namespace, template.labels, cluster.namespaces)
        for webhook in cluster.webhooks
        if not set(injectors).isdisjoint(workloads.backends.get(service_vertex(webhook.service), ()))
    )


def _sidecar_edge(mesh: MeshProxy, workload: Vertex, target: Vertex, group: str = "") -> Dependency:
    why = f"its {mesh.name} needs it to start"
    return _indirect_edge(source=workload, target=target, kind=START, need=StartupNeed.MESH, why=why, group=group)


def _injection_edges(mesh: MeshProxy, workload: Vertex, injectors: Sequence[Vertex]) -> Iterator[Dependency]:
    """Yield the edges that put *workload* at risk while one of its pods lacks the sidecar."""
    sidecar = Vertex(SIDECAR, workload.namespace, workload.name)
    why = f"a pod started without its {mesh.name}"
    yield _indirect_edge(source=workload, target=sidecar, why=why, certain=False)
    for injector in injectors:
        why = "injects it into new pods"
        yield _indirect_edge(source=sidecar, target=injector, kind=START, need=StartupNeed.ADMISSION, why=why)


def registry_dependencies(
    cluster: Cluster, workloads: WorkloadIndex, calls: Sequence[Dependency], excluded: Collection[tuple[Vertex, Vertex]]
) -> Iterator[Dependency]:
    """Yield the edges from workloads to the registries in the cluster, and from these to what they need.

    *calls* are the application edges, which show where a registry keeps its data. A workload does not need a registry
    if the Model has *excluded* its dependency on the registry's Service.
    """
    pullers = defaultdict[str, dict[Vertex, None]](dict)
    for workload, templates in workloads.templates.items():
        for container in (*templates[0].init_containers, *templates[0].containers):
            if container.image_pull_policy != "Never":
                pullers[registry_host(container.image)][workload] = None
    finder = _RegistryFinder(cluster, workloads, calls)
    for host, sources in pullers.items():
        registry = Vertex(REGISTRY, "", host)
        if needed := finder.find_needs(host):
            yield from (_indirect_edge(source=registry, target=target, why=why) for target, why in needed)
            for source in sources:
                if not any((source, target) in excluded for target, _ in needed):
                    why = "serves its image"
                    yield _indirect_edge(source=source, target=registry, kind=START, need=StartupNeed.IMAGE, why=why)


class _RegistryFinder:
    def __init__(self, cluster: Cluster, workloads: WorkloadIndex, calls: Sequence[Dependency]):
        self.cluster, self.workloads, self.calls = cluster, workloads, calls

    def find_needs(self, host: str) -> list[tuple[Vertex, str]]:
        """Return what the registry at *host* needs to serve a pull, with reasons. An external one needs nothing."""
        needs = dict[Vertex, str]()
        if service := self._find_service(host) or self._find_routed_service(host, needs):
            needs[service] = "serves the registry"
            parts = dict.fromkeys(self._find_parts(self.workloads.backends[service]))
            needs |= dict.fromkeys(parts, "is a part of the registry")
            needs |= dict.fromkeys(self._find_stores({*parts, *self.workloads.backends[service]}), "stores its data")
        return list(needs.items())

    def _find_service(self, host: str) -> Vertex | None:
        """Return the Service whose DNS name, cluster IP or node port *host* is, if its pods are in the input."""
        name, _, port = host.rpartition(":") if ":" in host else (host, "", "")
        named, _ = parse_service_host(name)
        is_node = name in LOOPBACK or name in self._node_addresses
        candidates = [named] if named else []
        for service in self.cluster.services if name else ():
            has_port = is_node and any(str(entry.node_port) == port for entry in service.ports if entry.node_port)
            if has_port or service.cluster_ip == name:
                candidates.append(service_vertex(service.key))
        return next(filter(self.workloads.backends.get, candidates), None)

    def _find_routed_service(self, host: str, needs: dict[Vertex, str]) -> Vertex | None:
        """Return the Service to which a route sends the pulls from *host*, and add the route's proxy to *needs*."""
        routes = [
            route
            for route in self.cluster.registry_routes
            if host.partition(":")[0] in route.hosts and API_PATH.startswith(route.url_path)
        ]
        route = max(routes, key=lambda route: len(route.url_path), default=None)
        if route is None or not self.workloads.backends.get(service_vertex(route.service)):
            return None
        if proxy := ProxyFinder(self.cluster, self.workloads).find_proxy(route):
            needs[service_vertex(proxy)] = f"proxies {route.kind} {route.name}"
        return service_vertex(route.service)

    def _find_parts(self, backends: Sequence[Vertex]) -> Iterator[Vertex]:
        """Yield the other workloads of a registry, such as Harbor, that consists of several."""
        for backend in backends:
            software = self._software(backend)
            for other in self.workloads.templates if software and software.needs_all_images else ():
                is_beside = other.namespace == backend.namespace and other.kind not in BATCH_KINDS
                if is_beside and other not in backends and self._software(other) is software:
                    yield other

    def _find_stores(self, callers: Collection[Vertex]) -> Iterator[Vertex]:
        """Yield the Services of the datastores, such as MinIO, that *callers* are configured to use."""
        for call in self.calls:
            if call.source in callers and call.kind == ANSWER and call.target.kind == SERVICE and not call.group:
                programs = map(self._software, self.workloads.backends.get(call.target, ()))
                if any(software and software.category is Category.DATASTORE for software in programs):
                    yield call.target

    def _software(self, workload: Vertex) -> Software | None:
        return find_software(self.workloads.templates[workload][0])

    @cached_property
    def _node_addresses(self) -> set[str]:
        return {address for node in self.cluster.nodes for address in (node.name, *node.addresses)}


def nfs_dependencies(state: ClusterState, workloads: WorkloadIndex) -> Iterator[Dependency]:
    """Yield an edge to each NFS server that is a node or a Service. The kubelet connects to it, not the pod."""
    find_server = cache(partial(find_server_in_cluster, state.cluster))
    for workload, templates in workloads.templates.items():
        hosts = dict.fromkeys(host for template in templates for host in nfs_hosts(state, template))
        for host in hosts if workload.kind not in BATCH_KINDS else ():
            if server := find_server(host):
                why = f"mounts an NFS export from {host}"
                yield _indirect_edge(source=workload, target=server, why=why, certain=False)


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
            for storage_class in state.cluster.storage_classes:
                if storage_class.name == pvc.storage_class and "nfs" in storage_class.provisioner:
                    yield storage_class.parameters.get("server", "")


def find_server_in_cluster(cluster: Cluster, host: str) -> Vertex | None:
    """Return the node, or the Service with a selector, that has the name or address *host*; None if there is none."""
    if node := next((node for node in cluster.nodes if host in (node.name, *node.addresses)), None):
        return Vertex(NODE, "", node.name)
    named = parse_service_host(host)[0]
    for service in cluster.services if host else ():
        if service.selector and (service_vertex(service.key) == named or service.cluster_ip == host):
            return service_vertex(service.key)
    return None
