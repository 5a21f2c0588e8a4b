"""Service discovery over a run: the labels of each target before relabeling, and when it is listed.

Discovery has no delay of its own. The labels follow prometheus discovery/kubernetes and
https://prometheus.io/docs/prometheus/latest/configuration/configuration/#kubernetes_sd_config.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import lru_cache, partial
from typing import Any, NamedTuple

from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.kube.state import (
    ENDPOINT_NOT_READY,
    ENDPOINT_READY,
    ENDPOINT_SERVING,
    ENDPOINT_TERMINATING,
    NO_OWNER,
    PHASE_PENDING,
    PHASE_RUNNING,
    PHASES,
)
from gxsim.model.k8s.cluster import Service, ServicePort
from gxsim.model.k8s.names import split_key
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.model.prometheus.prometheus import API_SERVER, KUBELET, Discovery
from gxsim.monitoring.base.addresses import join_host_port, node_ip, pod_ip
from gxsim.monitoring.base.exporter import NONE, ScrapeEndpoint
from gxsim.monitoring.base.processes import PORTS, DeclaredPort, declared_ports, process_endpoints
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.service_endpoints import (
    endpoint_signals,
    manifests_by_key,
    service_port_versions,
    target_port,
)
from gxsim.monitoring.base.signals import ALWAYS, Signal, all_of
from gxsim.monitoring.scrape.reachability import API_SERVICE
from gxsim.util.grouping import group_by

ADDRESS, META = "__address__", "__meta_kubernetes_"
LabelPairs = tuple[tuple[str, str], ...]  # Unsorted labels. If a name repeats, the last value wins.
SERVICE_LABEL_PREFIXES = (f"{META}namespace", f"{META}service_", f"{META}endpoints_", f"{META}endpointslice_label")
TEMPLATE_LABEL_PREFIXES = (f"{META}namespace", f"{META}pod_label", f"{META}pod_annotation")
CONDITIONS = {  # ready, serving, terminating
    ENDPOINT_READY: ("true", "true", "false"),
    ENDPOINT_NOT_READY: ("false", "false", "false"),
    ENDPOINT_SERVING: ("false", "true", "true"),
    ENDPOINT_TERMINATING: ("false", "false", "true"),
}

# Present in every cluster: CreateOrUpdateMasterServiceIfNeeded in kubernetes
# pkg/controlplane/controller/kubernetesservice.
KUBERNETES_SERVICE = Service(
    namespace=API_SERVICE[0], name=API_SERVICE[1], ports=(ServicePort(name="https", port=443, target_port=6443),)
)
KUBERNETES_SERVICE_LABELS = {"component": "apiserver", "provider": "kubernetes"}


class DiscoveredTarget(NamedTuple):
    """A target that has *labels* while *listed* is 1.

    Its address belongs to the pod row *pod* or to *endpoint*, if set.
    """

    labels: LabelPairs
    listed: Signal
    pod: int = NONE
    endpoint: ScrapeEndpoint | None = None


class TargetGroup(NamedTuple):
    """Targets that share *labels*. *targets* builds them on demand.

    No target has further labels that start with one of *complete_prefixes*, so relabeling can drop the whole group
    early.
    """

    labels: LabelPairs
    complete_prefixes: tuple[str, ...]
    targets: Callable[[], Iterable[DiscoveredTarget]]
    namespace: str = ""  # Empty for cluster-scoped objects.


def discover_targets(run: MonitoredRun, discovery: Discovery) -> Iterator[TargetGroup]:
    """Yield the target groups that *discovery* lists at any time during *run*.

    Its role must be ``static``, ``process`` or a key of ``ROLES``.
    """
    labels = tuple(discovery.labels.items())
    if discovery.role == "static":
        yield TargetGroup(
            labels, (), lambda: (DiscoveredTarget(((ADDRESS, address),), ALWAYS) for address in discovery.targets)
        )
        return
    if discovery.role == "process":
        groups = [TargetGroup((), (), partial(_process_targets, run, discovery))]
    else:
        groups = run.cached(ROLES[discovery.role])
    for group in groups:
        if not group.namespace or not discovery.namespaces or group.namespace in discovery.namespaces:
            selected = group
            if discovery.as_endpoints:
                selected = selected._replace(targets=partial(_exclude_terminating, run, selected))
            if discovery.with_node:
                selected = selected._replace(targets=partial(_attach_node_metadata, run, selected))
            yield selected


def _exclude_terminating(run: MonitoredRun, group: TargetGroup) -> Iterator[DiscoveredTarget]:
    """Yield the pod targets of *group*, listed only until their pod starts terminating."""
    for target in group.targets():
        yield target._replace(listed=all_of(target.listed, run.column_in("pod_terminating", target.pod, 0)))


def _attach_node_metadata(run: MonitoredRun, group: TargetGroup) -> Iterator[DiscoveredTarget]:
    """Yield the targets of *group* with the name, labels and annotations of their node attached."""
    for target in group.targets():
        if target.endpoint:
            row = target.endpoint.node
        else:
            row = NONE if target.pod == NONE else run.state.pod_node[target.pod]
        if row == NONE:
            yield target
        else:
            node = run.state.nodes[row]
            metadata = {"labels": node.labels, "annotations": node.annotations}
            yield target._replace(
                labels=target.labels + _meta_labels(node_name=node.name) + _object_labels("node", metadata)
            )


def _meta_labels(prefix: str = "", **values: object) -> LabelPairs:
    """Build a ``__meta_kubernetes_<prefix><name>`` label for each keyword argument."""
    return tuple([(f"{META}{prefix}{name}", str(value)) for name, value in values.items()])


def _object_labels(role: str, metadata: Mapping[str, Any]) -> LabelPairs:
    """Build the meta labels for the labels and annotations in the *metadata* of an object of *role*."""
    return tuple(
        pair
        for part in ("label", "annotation")
        for key, value in sorted((metadata.get(f"{part}s") or {}).items())
        for pair in zip(_label_names(role, part, key), (str(value), "true"), strict=True)
    )


@lru_cache(maxsize=4096)
def _label_names(role: str, part: str, key: str) -> tuple[str, str]:
    """Return the names of the value label and the ``present`` label for one label or annotation *key*."""
    name = re.sub(r"[^a-zA-Z0-9_]", "_", key)
    return f"{META}{role}_{part}_{name}", f"{META}{role}_{part}present_{name}"


# ---- pods -----------------------------------------------------------------------------------------------------------


def _pod_groups(run: MonitoredRun) -> list[TargetGroup]:
    """Return the target group of each pod template, for the role ``pod``."""
    groups = []
    for template, rows in group_by(range(len(run.state.pod_names)), run.state.template_of).items():
        targets = partial(run.cached, _pod_targets, tuple(rows))
        groups.append(TargetGroup(_template_labels(template), TEMPLATE_LABEL_PREFIXES, targets, template.namespace))
    return groups


def _pod_targets(run: MonitoredRun, pods: tuple[int, ...]) -> list[DiscoveredTarget]:
    """Return a target for each port of *pods*, which share a template, and for each container without ports."""
    template = run.state.template_of(pods[0])
    ports = [(port.number, _port_labels(template, port)) for port in declared_ports(template)]
    with_ports = {port.container.name for port in declared_ports(template)}
    containers = (*template.containers, *template.init_containers)
    ports += [
        (0, _container_labels(template, container)) for container in containers if container.name not in with_ports
    ]
    return [
        DiscoveredTarget(
            ((ADDRESS, join_host_port(ip, number) if number else ip), *port_labels, *pod_labels), listed, pod
        )
        for pod in pods
        if (ip := pod_ip(run, pod))
        for pod_labels, listed in run.cached(_pod_label_states, pod)
        for number, port_labels in ports
    ]


def _pod_label_states(run: MonitoredRun, pod: int) -> list[tuple[LabelPairs, Signal]]:
    """Return each set of pod-specific meta labels that *pod* has, with a signal that is 1 meanwhile.

    There is one set per combination of phase and readiness. A Pending pod has no address and is not listed.
    """
    state, node = run.state, int(run.state.pod_node[pod])
    labels = _meta_labels(
        "pod_",
        name=state.pod_names[pod],
        ip=pod_ip(run, pod),
        uid=state.input_uid(pod),
        node_name=state.nodes[node].name,
        host_ip=node_ip(run, node),
    )
    if (row := state.pod_owner[pod]) != NO_OWNER:
        labels += _meta_labels("pod_controller_", kind=state.owners[row].kind_in_cluster, name=state.owners[row].name)
    phases = set(run.column("pod_phase", pod).values.tolist()) - {PHASE_PENDING}
    states = (
        (
            labels + _meta_labels("pod_", phase=PHASES[int(phase)], ready="true" if is_ready else "false"),
            all_of(
                run.column("pod_exists", pod),
                run.column_in("pod_phase", pod, phase),
                run.column_in("pod_ready", pod, is_ready),
            ),
        )
        for phase in sorted(phases)
        for is_ready in sorted(set(run.column("pod_ready", pod).values.tolist()))
    )
    return [(labels, listed) for labels, listed in states if not listed.is_never]


@lru_cache(maxsize=2**15)
def _template_labels(template: PodTemplate) -> LabelPairs:
    metadata = {"labels": template.labels, "annotations": template.annotations}
    return _meta_labels(namespace=template.namespace) + _object_labels("pod", metadata)


def _container_labels(template: PodTemplate, container: Container) -> LabelPairs:
    is_init = "true" if container in template.init_containers else "false"
    return _meta_labels("pod_container_", name=container.name, image=container.image, init=is_init)


def _port_labels(template: PodTemplate, port: DeclaredPort) -> LabelPairs:
    labels = _meta_labels("pod_container_port_", name=port.name, number=port.number, protocol=port.protocol)
    return _container_labels(template, port.container) + labels


# ---- Services and their endpoints -----------------------------------------------------------------------------------


def _all_services(run: MonitoredRun) -> tuple[Service, ...]:
    """Return the Services of the cluster, adding ``default/kubernetes`` if the input lacks it."""
    services = run.state.cluster.services
    is_listed = any(service.key == KUBERNETES_SERVICE.key for service in services)
    return services if is_listed else (*services, KUBERNETES_SERVICE)


def _service_metadata(run: MonitoredRun, service: Service) -> Mapping[str, Any]:
    if service is KUBERNETES_SERVICE:
        return {"labels": KUBERNETES_SERVICE_LABELS}
    return manifests_by_key(run, "Service").get(service.key, {}).get("metadata") or {}


def _service_labels(run: MonitoredRun, service: Service) -> LabelPairs:
    return _meta_labels(namespace=service.namespace, service_name=service.name) + _object_labels(
        "service", _service_metadata(run, service)
    )


def _service_groups(run: MonitoredRun) -> list[TargetGroup]:
    """Return the target group of each Service, for the role ``service``."""
    return [
        TargetGroup(_service_labels(run, service), (), partial(_service_targets, run, service), service.namespace)
        for service in run.cached(_all_services)
    ]


def _service_targets(run: MonitoredRun, service: Service) -> Iterator[DiscoveredTarget]:
    """Yield a target for each port of *service*, addressed by its cluster DNS name."""
    spec = manifests_by_key(run, "Service").get(service.key, {}).get("spec") or {}
    cluster_ip = spec.get("clusterIP") or ""
    labels = _meta_labels("service_", type=service.type, external_name=service.external_name, cluster_ip=cluster_ip)
    for port in service.ports:
        port_labels = _meta_labels("service_port_", name=port.name, number=port.port, protocol=port.protocol)
        yield DiscoveredTarget(
            ((ADDRESS, f"{service.name}.{service.namespace}.svc:{port.port}"), *labels, *port_labels), ALWAYS
        )


def _endpoints_groups(run: MonitoredRun, role: str = "endpoints") -> list[TargetGroup]:
    """Return the target group of each Service, for the role ``endpoints`` or ``endpointslice``.

    The controllers copy the labels of a Service to its Endpoints and EndpointSlices.
    """
    groups = []
    for index, service in enumerate(run.cached(_all_services)):
        copied = dict(_service_metadata(run, service).get("labels") or {})
        if role == "endpointslice":
            copied["kubernetes.io/service-name"] = service.name
        labels = (
            _service_labels(run, service)
            + _meta_labels(f"{role}_", name=service.name)
            + _object_labels(role, {"labels": copied})
        )
        targets = partial(run.cached, _endpoints_targets, index, role)
        groups.append(TargetGroup(labels, SERVICE_LABEL_PREFIXES, targets, service.namespace))
    return groups


def _endpoints_targets(run: MonitoredRun, service_index: int, role: str) -> list[DiscoveredTarget]:
    """Return the endpoint targets of the Service at *service_index*.

    Endpoints drop a pod as soon as it terminates. EndpointSlices keep it until it is deleted.
    """
    service = run.cached(_all_services)[service_index]
    if service.key == KUBERNETES_SERVICE.key and not service.outside_endpoints:
        return list(_api_server_targets(run, role))
    targets, versions = list(_non_pod_targets(run, service, role)), service_port_versions(run, service)
    for condition in CONDITIONS if role == "endpointslice" else (ENDPOINT_READY, ENDPOINT_NOT_READY):
        for pod, listed in endpoint_signals(run, service, (condition,)).items():
            for version, is_current in versions:
                if not (is_listed := all_of(listed, is_current)).is_never:
                    targets += _pod_endpoint_targets(
                        run, version, pod, role=role, condition=condition, listed=is_listed
                    )
    return targets


def _pod_endpoint_targets(
    run: MonitoredRun, service: Service, pod: int, *, role: str, condition: int, listed: Signal
) -> Iterator[DiscoveredTarget]:
    """Yield a target for each port of *service* on *pod*, and for each other port that the pod declares.

    *role* is ``endpoints`` or ``endpointslice``. *listed* is 1 while the pod is an endpoint in *condition*, which is a
    key of ``CONDITIONS``.
    """
    template, node = run.state.template_of(pod), run.state.nodes[run.state.pod_node[pod]].name
    address_labels = _address_labels(role, condition, kind="Pod", name=run.state.pod_names[pod], node=node)
    declared = {port.number: _port_labels(template, port) for port in declared_ports(template)}
    served = [(number, port) for port in service.ports if (number := target_port(template, port))]
    ports = [
        (
            number,
            address_labels + _endpoint_port_labels(role, port.name, number, port.protocol) + declared.get(number, ()),
        )
        for number, port in served
    ]
    ports += [(number, labels) for number, labels in declared.items() if served and number not in dict(served)]
    for pod_labels, in_state in run.cached(_pod_label_states, pod):
        if not (is_listed := all_of(listed, in_state)).is_never:
            for number, port_labels in ports:
                address = ADDRESS, join_host_port(pod_ip(run, pod), number)
                yield DiscoveredTarget(
                    (address, *port_labels, *_template_labels(template), *pod_labels), is_listed, pod
                )


def _non_pod_targets(run: MonitoredRun, service: Service, role: str) -> Iterator[DiscoveredTarget]:
    """Yield the endpoints of *service* that are not pods.

    These are kubelets (written by the operator), API servers or external hosts.
    """
    nodes = {ip: row for row, node in enumerate(run.state.nodes) for ip in (*node.addresses, node_ip(run, row))}
    is_api = (service.namespace, service.name) == API_SERVICE
    for ip in service.outside_endpoints:
        node = nodes.get(ip, NONE)
        name = "" if node == NONE or is_api else run.state.nodes[node].name
        address_labels = _address_labels(role, ENDPOINT_READY, kind="Node" if name else "", name=name, node=name)
        for port in service.ports:
            number = port.target_port if isinstance(port.target_port, int) and port.target_port else port.port
            labels = (
                (ADDRESS, join_host_port(ip, number)),
                *_endpoint_port_labels(role, port.name, number, port.protocol),
            )
            endpoint = ScrapeEndpoint(process=API_SERVER if is_api else "", node=node, port=number)
            yield DiscoveredTarget(
                labels + address_labels, _is_listed(run, endpoint), NONE, endpoint if is_api else None
            )


def _api_server_targets(run: MonitoredRun, role: str) -> Iterator[DiscoveredTarget]:
    """Yield the endpoints of ``default/kubernetes`` for an input that does not list them."""
    (port,) = KUBERNETES_SERVICE.ports
    labels = _address_labels(role, ENDPOINT_READY, kind="", name="", node="")
    labels += _endpoint_port_labels(role, port.name, PORTS[API_SERVER][0], port.protocol)
    for target in _process_targets(run, Discovery(role="process", process=API_SERVER)):
        yield target._replace(labels=target.labels + labels)


def _address_labels(role: str, condition: int, *, kind: str, name: str, node: str) -> LabelPairs:
    """Build the meta labels of one endpoint address: its conditions, its node, and its target's *kind* and *name*."""
    ready, serving, terminating = CONDITIONS[condition]
    if role == "endpoints":
        return _meta_labels(
            "endpoint_", ready=ready, address_target_kind=kind, address_target_name=name, node_name=node
        )
    return (
        *_meta_labels("endpointslice_endpoint_conditions_", ready=ready, serving=serving, terminating=terminating),
        *_meta_labels("endpointslice_", address_target_kind=kind, address_target_name=name, endpoint_node_name=node),
    )


def _endpoint_port_labels(role: str, name: str, number: int, protocol: str) -> LabelPairs:
    if role == "endpoints":
        return _meta_labels("endpoint_port_", name=name, protocol=protocol)
    return _meta_labels("endpointslice_", port=number, port_name=name, port_protocol=protocol)


# ---- nodes, Ingresses and processes ---------------------------------------------------------------------------------


def _node_groups(run: MonitoredRun) -> list[TargetGroup]:
    """Return one cluster-scoped group with the kubelet of each node, for the role ``node``."""
    targets = []
    for row, node in enumerate(run.state.nodes):
        ip = node_ip(run, row)
        labels = (
            (ADDRESS, join_host_port(ip, PORTS[KUBELET][0])),
            ("instance", node.name),
            *_meta_labels("node_", name=node.name, provider_id=node.provider_id),
            *_meta_labels("node_address_", InternalIP=ip, Hostname=node.name),
            *_object_labels("node", {"labels": node.labels, "annotations": node.annotations}),
        )
        targets.append(DiscoveredTarget(labels, run.column("node_exists", row)))
    return [TargetGroup((), (), lambda: targets)]


def _ingress_groups(run: MonitoredRun) -> list[TargetGroup]:
    """Return the target group of each Ingress, for the role ``ingress``."""
    groups = []
    for key, ingress in manifests_by_key(run, "Ingress").items():
        namespace, name = split_key(key)
        labels = _meta_labels(namespace=namespace, ingress_name=name) + _object_labels("ingress", ingress["metadata"])
        spec = convert_to_current_version(dict(ingress)).get("spec") or {}
        groups.append(TargetGroup(labels, (), partial(_ingress_targets, spec), namespace))
    return groups


def _ingress_targets(spec: Mapping[str, Any]) -> Iterator[DiscoveredTarget]:
    """Yield a target for each host and path of an Ingress *spec*. The scheme is https if ``tls`` covers the host."""
    with_tls = {host for entry in spec.get("tls") or () for host in entry.get("hosts") or ()}
    for rule in spec.get("rules") or ():
        host = rule.get("host") or ""
        scheme = "https" if with_tls & {host, f"*.{host.partition('.')[2]}"} else "http"
        labels = _meta_labels("ingress_", scheme=scheme, host=host, class_name=spec.get("ingressClassName") or "")
        for path in (rule.get("http") or {}).get("paths") or [{}]:
            yield DiscoveredTarget(
                ((ADDRESS, host), *labels, *_meta_labels(ingress_path=path.get("path") or "/")), ALWAYS
            )


def _process_targets(run: MonitoredRun, discovery: Discovery) -> Iterator[DiscoveredTarget]:
    """Yield a target for each instance of the well-known process that *discovery* names.

    API servers get no pod labels, because they write their own addresses into their Service.
    """
    process, labels = discovery.process, tuple(discovery.labels.items())
    for name in discovery.targets:
        assumed = ScrapeEndpoint(process=process, port=PORTS[process][0])
        yield DiscoveredTarget(((ADDRESS, join_host_port(name, assumed.port)), *labels), ALWAYS, NONE, assumed)
    for endpoint in () if discovery.targets else process_endpoints(run, process):
        pod, node = endpoint.pod, endpoint.node
        if pod != NONE:
            host = pod_ip(run, pod)
        else:
            host = node_ip(run, node) if node != NONE else process
        target_labels: LabelPairs = ((ADDRESS, join_host_port(host, endpoint.port)),)
        if node != NONE:
            target_labels += _meta_labels(node_name=run.state.nodes[node].name)
        if pod != NONE and process != API_SERVER:
            target_labels += _meta_labels("pod_", name=run.state.pod_names[pod], container_name=endpoint.container)
            target_labels += _template_labels(run.state.template_of(pod))
        yield DiscoveredTarget(target_labels + labels, _is_listed(run, endpoint), NONE, endpoint)


def _is_listed(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Signal:
    """Return a signal that is 1 while *endpoint* would be in the Endpoints of its Service.

    API servers remove a peer whose lease has expired.
    """
    pod, node = endpoint.pod, endpoint.node
    if endpoint.process == API_SERVER and node != NONE:
        return run.column_in("node_down", node, 0)
    if pod == NONE:
        return ALWAYS if node == NONE else run.column("node_exists", node)
    is_running = run.column_in("pod_phase", pod, PHASE_RUNNING)
    return all_of(run.column("pod_exists", pod), is_running, run.column_in("pod_terminating", pod, 0))


ROLES: Mapping[str, Callable[[MonitoredRun], list[TargetGroup]]] = {
    "pod": _pod_groups,
    "service": _service_groups,
    "endpoints": _endpoints_groups,
    "endpointslice": partial(_endpoints_groups, role="endpointslice"),
    "node": _node_groups,
    "ingress": _ingress_groups,
}
