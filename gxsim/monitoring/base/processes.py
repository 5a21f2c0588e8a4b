"""Locate well-known processes, such as the kubelet or etcd, and the container that listens on a port of a pod."""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import NamedTuple

from gxsim.kube.apiserver.default_values import DEFAULT_PROTOCOL
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.model.prometheus.prometheus import (
    ALERTMANAGER,
    API_SERVER,
    CONTROLLER_MANAGER,
    COREDNS,
    ETCD,
    KUBE_PROXY,
    KUBE_STATE_METRICS,
    KUBELET,
    NODE_EXPORTER,
    PROMETHEUS,
    SCHEDULER,
)
from gxsim.monitoring.base.exporter import NONE, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.simulation.raft.control_plane_roles import control_plane_roles

# Metrics ports, with the default first. Sources: kubernetes.io/docs/reference/networking/ports-and-protocols and the
# Prometheus wiki page "Default port allocations".
PORTS = {
    KUBELET: (10250, 10255),
    API_SERVER: (6443, 443, 8443, 16443),
    ETCD: (2381, 2379),
    SCHEDULER: (10259, 10251),
    CONTROLLER_MANAGER: (10257, 10252),
    KUBE_PROXY: (10249,),
    NODE_EXPORTER: (9100,),
    KUBE_STATE_METRICS: (8080,),
    COREDNS: (9153,),
    PROMETHEUS: (9090,),
    ALERTMANAGER: (9093,),
}
ON_CONTROL_PLANE_NODES = (API_SERVER, SCHEDULER, CONTROLLER_MANAGER)
CONTROL_PLANE_PROCESSES = (*ON_CONTROL_PLANE_NODES, ETCD)
ON_ALL_NODES = (KUBELET, KUBE_PROXY, NODE_EXPORTER)
PROXIES = ("kube-rbac-proxy", "oauth-proxy", "oauth2-proxy")  # Sidecars that forward a scrape within their pod.


class DeclaredPort(NamedTuple):
    """A port that *container* declares. *host_port* is 0 if it has no ``hostPort``."""

    container: Container
    number: int
    name: str
    protocol: str
    host_port: int


@lru_cache(maxsize=2**15)
def declared_ports(template: PodTemplate) -> tuple[DeclaredPort, ...]:
    """Return the ports that the containers of *template* declare, followed by those of its init containers."""
    spec = template.manifest.get("spec") or {}
    containers = {container.name: container for container in (*template.containers, *template.init_containers)}
    return tuple(
        DeclaredPort(
            containers[manifest["name"]],
            int(port["containerPort"]),
            port.get("name") or "",
            port.get("protocol") or DEFAULT_PROTOCOL,
            int(port.get("hostPort") or 0),
        )
        for manifest in (*(spec.get("containers") or ()), *(spec.get("initContainers") or ()))
        for port in manifest.get("ports") or ()
        if manifest.get("name") in containers and port.get("containerPort")
    )


def endpoint_at_port(run: MonitoredRun, pod: int, port: int) -> ScrapeEndpoint:
    """Return the endpoint that listens on *port* of the pod with row index *pod*."""
    container = _find_listening_container(run.state.template_of(pod), port)
    process = _identify_process(container, run.state.template_of(pod).namespace)
    node = int(run.state.pod_node[pod])
    return ScrapeEndpoint(
        pod=pod, container=container.name, image=container.image, process=process, node=node, port=port
    )


def process_endpoints(run: MonitoredRun, process: str) -> list[ScrapeEndpoint]:
    """Return every endpoint at which *process* runs during the run.

    Pods are used if the input has any. Otherwise the process runs directly on nodes or, failing that, outside the
    cluster.
    """
    return run.cached(_find_process_endpoints, process)


def _find_process_endpoints(run: MonitoredRun, process: str) -> list[ScrapeEndpoint]:
    port = PORTS.get(process, (80,))[0]
    if pods := run.cached(_pods_by_process).get(process):
        return [
            ScrapeEndpoint(pod, container.name, container.image, process, int(run.state.pod_node[pod]), port)
            for pod, container in pods
        ]
    nodes = process_nodes(run, process) or ([] if process in ON_ALL_NODES else [NONE])
    return [ScrapeEndpoint(process=process, node=node, port=port) for node in nodes]


def process_nodes(run: MonitoredRun, process: str) -> list[int]:
    """Return the row indices of the nodes that run *process* as a cluster component, with or without a pod."""
    state, model = run.state, run.case.model
    if process in ON_ALL_NODES:
        return list(range(len(state.nodes)))
    roles = control_plane_roles(state, model)
    if process == ETCD:
        return list(roles.etcd)
    return list(roles.api_servers) if process in ON_CONTROL_PLANE_NODES else []


def _pods_by_process(run: MonitoredRun) -> Mapping[str, list[tuple[int, Container]]]:
    """Map each well-known process to the pod rows and containers that run it."""
    programs = [list(_known_processes(template)) for template in run.state.templates]
    pods = defaultdict[str, list[tuple[int, Container]]](list)
    for pod, template in enumerate(run.state.pod_template.tolist()):
        for process, container in programs[template]:
            pods[process].append((pod, container))
    return pods


def _known_processes(template: PodTemplate) -> Iterator[tuple[str, Container]]:
    """Yield the name and container of each well-known process in *template*."""
    for container in template.containers:
        if process := _identify_process(container, template.namespace):
            yield process, container


@lru_cache(maxsize=2**15)
def _find_listening_container(template: PodTemplate, port: int) -> Container:
    """Return the container that serves *port*, or the most likely one if only a proxy or no container declares it.

    The kube-prometheus proxy whose name ends in ``-self`` forwards to the telemetry port of kube-state-metrics. If it
    lacks the arguments that say so, the proxy itself is returned, so that no object is counted twice.
    """
    non_proxies = [container for container in template.containers if not container.image_name.endswith(PROXIES)]
    declaring = (declared.container for declared in declared_ports(template) if declared.number == port)
    by_default_port = (container for process, container in _known_processes(template) if port in PORTS[process])
    others = sorted(non_proxies, key=lambda container: container.is_observer)
    manifests = (template.manifest.get("spec") or {}).get("containers") or ()
    opaque = [
        manifest["name"]
        for manifest in manifests
        if str(manifest.get("name")).endswith("-self") and not manifest.get("args")
    ]
    direct = (
        container for container in declaring if container.name in opaque or not container.image_name.endswith(PROXIES)
    )
    return (*direct, *by_default_port, *others, *template.containers, Container(name=""))[0]


def _identify_process(container: Container, namespace: str) -> str:
    """Return the well-known process that *container* runs, or "" if there is none.

    An etcd or API server outside the system namespaces does not belong to this cluster's control plane.
    """
    if container.name in (*CONTROL_PLANE_PROCESSES, KUBE_PROXY):
        return container.name if namespace == "kube-system" or namespace.startswith("openshift-") else ""
    image = container.image_name.replace("_", "-")
    known_by_image = (NODE_EXPORTER, KUBE_STATE_METRICS, COREDNS, ALERTMANAGER, PROMETHEUS)
    return next((process for process in known_by_image if f"-{image}".endswith(f"-{process}")), "")
