"""Service discovery over a run: the labels of each target before relabeling, and when it is listed.

Discovery has no delay of its own. The labels follow prometheus discovery/kubernetes and
https://prometheus.io/docs/prometheus/latest/configuration/configuration/#kubernetes_sd_config.
"""

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import lru_cache, partial
from typing import Any, NamedTuple

from gxsim.kube.apiserver.versions import in_current_version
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
from gxsim.monitoring.base.addresses import node_ip, pod_ip, template_of, with_port
from gxsim.monitoring.base.exporter import NONE, Endpoint
from gxsim.monitoring.base.processes import PORTS, Port, endpoints_of, ports_of
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.service_endpoints import documents_of, listed_pods, target_port, with_each_ports
from gxsim.monitoring.base.signals import ALWAYS, Signal, all_of
from gxsim.monitoring.scrape.reachability import API_SERVICE

ADDRESS, META = "__address__", "__meta_kubernetes_"
Pairs = tuple[tuple[str, str], ...]  # Unsorted labels. If a name repeats, the last value wins.
OF_SERVICE = (f"{META}namespace", f"{META}service_", f"{META}endpoints_", f"{META}endpointslice_label")
OF_TEMPLATE = (f"{META}namespace", f"{META}pod_label", f"{META}pod_annotation")
CONDITIONS = {  # ready, serving, terminating
    ENDPOINT_READY: ("true", "true", "false"),
    ENDPOINT_NOT_READY: ("false", "false", "false"),
    ENDPOINT_SERVING: ("false", "true", "true"),
    ENDPOINT_TERMINATING: ("false", "false", "true"),
}

# Present in every cluster: CreateOrUpdateMasterServiceIfNeeded in kubernetes
# pkg/controlplane/controller/kubernetesservice.
OF_API = Service(
    namespace=API_SERVICE[0], name=API_SERVICE[1], ports=(ServicePort(name="https", port=443, target_port=6443),)
)
LABELS_OF_API = {"component": "apiserver", "provider": "kubernetes"}


class Discovered(NamedTuple):
    """A target that has *labels* while *listed* is 1.

    Its address belongs to the pod row *pod* or to *endpoint*, if set.
    """

    labels: Pairs
    listed: Signal
    pod: int = NONE
    endpoint: Endpoint | None = None


class Group(NamedTuple):
    """Targets that share *labels*. *targets* builds them on demand.

    No target has further labels that start with one of *complete_prefixes*, so relabeling can drop the whole group
    early.
    """

    labels: Pairs
    known: tuple[str, ...]
    targets: Callable[[], Iterable[Discovered]]


def discovered(run: Run, discovery: Discovery) -> Iterator[Group]:
    """Yield the target groups that *discovery* lists at any time during *run*.

    Its role must be ``static``, ``process`` or a key of ``ROLES``.
    """
    labels = tuple(discovery.labels.items())
    if discovery.role == "static":
        yield Group(labels, (), lambda: (Discovered(((ADDRESS, address),), ALWAYS) for address in discovery.targets))
        return
    if discovery.role == "process":
        groups = [("", Group((), (), partial(_of_process, run, discovery)))]
    else:
        groups = run.once(ROLES[discovery.role])
    for namespace, group in groups:
        if not namespace or not discovery.namespaces or namespace in discovery.namespaces:
            selected = group
            if discovery.as_endpoints:
                selected = selected._replace(targets=partial(_until_deleted, run, selected))
            if discovery.with_node:
                selected = selected._replace(targets=partial(_with_nodes, run, selected))
            yield selected


def _until_deleted(run: Run, group: Group) -> Iterator[Discovered]:
    """Yield the pod targets of *group*, listed only until their pod starts terminating."""
    for target in group.targets():
        yield target._replace(listed=all_of(target.listed, run.column_in("pod_terminating", target.pod, 0)))


def _with_nodes(run: Run, group: Group) -> Iterator[Discovered]:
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
            yield target._replace(labels=target.labels + _meta(node_name=node.name) + _of_object("node", metadata))


def _meta(prefix: str = "", **values: object) -> Pairs:
    """Build a ``__meta_kubernetes_<prefix><name>`` label for each keyword argument."""
    return tuple([(f"{META}{prefix}{name}", str(value)) for name, value in values.items()])


def _of_object(role: str, metadata: Mapping[str, Any]) -> Pairs:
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


def _pods(run: Run) -> list[tuple[str, Group]]:
    """Return the namespace and target group of each pod template, for the role ``pod``."""
    pods = defaultdict[PodTemplate, list[int]](list)
    for pod in range(len(run.state.pod_names)):
        pods[template_of(run, pod)].append(pod)
    return [
        (template.namespace, Group(_of_template(template), OF_TEMPLATE, partial(run.once, _of_pods, tuple(rows))))
        for template, rows in pods.items()
    ]


def _of_pods(run: Run, pods: tuple[int, ...]) -> list[Discovered]:
    """Return a target for each port of *pods*, which share a template, and for each container without ports."""
    template = template_of(run, pods[0])
    ports = [(port.number, _of_port(template, port)) for port in ports_of(template)]
    with_ports = {port.container.name for port in ports_of(template)}
    containers = (*template.containers, *template.init_containers)
    ports += [(0, _of_container(template, container)) for container in containers if container.name not in with_ports]
    return [
        Discovered(((ADDRESS, with_port(ip, number) if number else ip), *port_labels, *pod_labels), listed, pod)
        for pod in pods
        if (ip := pod_ip(run, pod))
        for pod_labels, listed in run.once(_states_of_pod, pod)
        for number, port_labels in ports
    ]


def _states_of_pod(run: Run, pod: int) -> list[tuple[Pairs, Signal]]:
    """Return each set of pod-specific meta labels that *pod* has, with a signal that is 1 meanwhile.

    There is one set per combination of phase and readiness. A Pending pod has no address and is not listed.
    """
    state, node = run.state, int(run.state.pod_node[pod])
    labels = _meta(
        "pod_",
        name=state.pod_names[pod],
        ip=pod_ip(run, pod),
        uid=state.uid_of_input(pod),
        node_name=state.nodes[node].name,
        host_ip=node_ip(run, node),
    )
    if (row := state.pod_owner[pod]) != NO_OWNER:
        labels += _meta("pod_controller_", kind=state.owners[row].kind_in_cluster, name=state.owners[row].name)
    phases = set(run.column("pod_phase", pod).values.tolist()) - {PHASE_PENDING}
    states = (
        (
            labels + _meta("pod_", phase=PHASES[int(phase)], ready="true" if is_ready else "false"),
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
def _of_template(template: PodTemplate) -> Pairs:
    metadata = {"labels": template.labels, "annotations": template.annotations}
    return _meta(namespace=template.namespace) + _of_object("pod", metadata)


def _of_container(template: PodTemplate, container: Container) -> Pairs:
    is_init = "true" if container in template.init_containers else "false"
    return _meta("pod_container_", name=container.name, image=container.image, init=is_init)


def _of_port(template: PodTemplate, port: Port) -> Pairs:
    labels = _meta("pod_container_port_", name=port.name, number=port.number, protocol=port.protocol)
    return _of_container(template, port.container) + labels


# ---- Services and their endpoints -----------------------------------------------------------------------------------


def _all_services(run: Run) -> tuple[Service, ...]:
    """Return the Services of the cluster, adding ``default/kubernetes`` if the input lacks it."""
    services = run.state.cluster.services
    return services if any(service.key == OF_API.key for service in services) else (*services, OF_API)


def _metadata(run: Run, service: Service) -> Mapping[str, Any]:
    if service is OF_API:
        return {"labels": LABELS_OF_API}
    return documents_of(run, "Service").get(service.key, {}).get("metadata") or {}


def _of_service(run: Run, service: Service) -> Pairs:
    return _meta(namespace=service.namespace, service_name=service.name) + _of_object(
        "service", _metadata(run, service)
    )


def _services(run: Run) -> list[tuple[str, Group]]:
    """Return the namespace and target group of each Service, for the role ``service``."""
    return [
        (service.namespace, Group(_of_service(run, service), (), partial(_ports_of_service, run, service)))
        for service in run.once(_all_services)
    ]


def _ports_of_service(run: Run, service: Service) -> Iterator[Discovered]:
    spec = documents_of(run, "Service").get(service.key, {}).get("spec") or {}
    cluster_ip = spec.get("clusterIP") or ""
    labels = _meta("service_", type=service.type, external_name=service.external_name, cluster_ip=cluster_ip)
    for port in service.ports:
        port_labels = _meta("service_port_", name=port.name, number=port.port, protocol=port.protocol)
        yield Discovered(
            ((ADDRESS, f"{service.name}.{service.namespace}.svc:{port.port}"), *labels, *port_labels), ALWAYS
        )


def _endpoints(run: Run, role: str = "endpoints") -> list[tuple[str, Group]]:
    """Return the namespace and target group of each Service, for the role ``endpoints`` or ``endpointslice``.

    The controllers copy the labels of a Service to its Endpoints and EndpointSlices.
    """
    groups = []
    for index, service in enumerate(run.once(_all_services)):
        copied = dict(_metadata(run, service).get("labels") or {})
        if role == "endpointslice":
            copied["kubernetes.io/service-name"] = service.name
        labels = _of_service(run, service) + _meta(f"{role}_", name=service.name) + _of_object(role, {"labels": copied})
        groups.append((service.namespace, Group(labels, OF_SERVICE, partial(run.once, _of_endpoints, index, role))))
    return groups


def _of_endpoints(run: Run, service_index: int, role: str) -> list[Discovered]:
    """Return the endpoint targets of the Service at *service_index*.

    Endpoints drop a pod as soon as it terminates. EndpointSlices keep it until it is deleted.
    """
    service = run.once(_all_services)[service_index]
    if service.key == OF_API.key and not service.outside_endpoints:
        return list(_of_api_servers(run, role))
    targets, versions = list(_outside_of_pods(run, service, role)), with_each_ports(run, service)
    for condition in CONDITIONS if role == "endpointslice" else (ENDPOINT_READY, ENDPOINT_NOT_READY):
        for pod, listed in listed_pods(run, service, (condition,)).items():
            for version, is_current in versions:
                if not (is_listed := all_of(listed, is_current)).is_never:
                    targets += _of_endpoint(run, version, pod, role=role, condition=condition, listed=is_listed)
    return targets


def _of_endpoint(
    run: Run, service: Service, pod: int, *, role: str, condition: int, listed: Signal
) -> Iterator[Discovered]:
    """Yield a target for each port of *service* on *pod*, and for each other port that the pod declares."""
    template, node = template_of(run, pod), run.state.nodes[run.state.pod_node[pod]].name
    address_labels = _of_address(role, condition, kind="Pod", name=run.state.pod_names[pod], node=node)
    declared = {port.number: _of_port(template, port) for port in ports_of(template)}
    served = [(number, port) for port in service.ports if (number := target_port(template, port))]
    ports = [
        (number, address_labels + _of_endpoint_port(role, port.name, number, port.protocol) + declared.get(number, ()))
        for number, port in served
    ]
    ports += [(number, labels) for number, labels in declared.items() if served and number not in dict(served)]
    for pod_labels, in_state in run.once(_states_of_pod, pod):
        if not (is_listed := all_of(listed, in_state)).is_never:
            for number, port_labels in ports:
                address = ADDRESS, with_port(pod_ip(run, pod), number)
                yield Discovered((address, *port_labels, *_of_template(template), *pod_labels), is_listed, pod)


def _outside_of_pods(run: Run, service: Service, role: str) -> Iterator[Discovered]:
    """Yield the endpoints of *service* that are not pods.

    These are kubelets (written by the operator), API servers or external hosts.
    """
    nodes = {ip: row for row, node in enumerate(run.state.nodes) for ip in (*node.addresses, node_ip(run, row))}
    is_api = (service.namespace, service.name) == API_SERVICE
    for ip in service.outside_endpoints:
        node = nodes.get(ip, NONE)
        name = "" if node == NONE or is_api else run.state.nodes[node].name
        address_labels = _of_address(role, ENDPOINT_READY, kind="Node" if name else "", name=name, node=name)
        for port in service.ports:
            number = port.target_port if isinstance(port.target_port, int) and port.target_port else port.port
            labels = (ADDRESS, with_port(ip, number)), *_of_endpoint_port(role, port.name, number, port.protocol)
            endpoint = Endpoint(process=API_SERVER if is_api else "", node=node, port=number)
            yield Discovered(labels + address_labels, _is_listed(run, endpoint), NONE, endpoint if is_api else None)


def _of_api_servers(run: Run, role: str) -> Iterator[Discovered]:
    """Yield the endpoints of ``default/kubernetes`` for an input that does not list them."""
    (port,) = OF_API.ports
    labels = _of_address(role, ENDPOINT_READY, kind="", name="", node="")
    labels += _of_endpoint_port(role, port.name, PORTS[API_SERVER][0], port.protocol)
    for target in _of_process(run, Discovery(role="process", process=API_SERVER)):
        yield target._replace(labels=target.labels + labels)


def _of_address(role: str, condition: int, *, kind: str, name: str, node: str) -> Pairs:
    ready, serving, terminating = CONDITIONS[condition]
    if role == "endpoints":
        return _meta("endpoint_", ready=ready, address_target_kind=kind, address_target_name=name, node_name=node)
    return (
        *_meta("endpointslice_endpoint_conditions_", ready=ready, serving=serving, terminating=terminating),
        *_meta("endpointslice_", address_target_kind=kind, address_target_name=name, endpoint_node_name=node),
    )


def _of_endpoint_port(role: str, name: str, number: int, protocol: str) -> Pairs:
    if role == "endpoints":
        return _meta("endpoint_port_", name=name, protocol=protocol)
    return _meta("endpointslice_", port=number, port_name=name, port_protocol=protocol)


# ---- nodes, Ingresses and processes ---------------------------------------------------------------------------------


def _nodes(run: Run) -> list[tuple[str, Group]]:
    """Return one cluster-scoped group with the kubelet of each node, for the role ``node``."""
    targets = []
    for row, node in enumerate(run.state.nodes):
        ip = node_ip(run, row)
        labels = (
            (ADDRESS, with_port(ip, PORTS[KUBELET][0])),
            ("instance", node.name),
            *_meta("node_", name=node.name, provider_id=node.provider_id),
            *_meta("node_address_", InternalIP=ip, Hostname=node.name),
            *_of_object("node", {"labels": node.labels, "annotations": node.annotations}),
        )
        targets.append(Discovered(labels, run.column("node_exists", row)))
    return [("", Group((), (), lambda: targets))]


def _ingresses(run: Run) -> list[tuple[str, Group]]:
    """Return the namespace and target group of each Ingress, for the role ``ingress``."""
    groups = []
    for key, ingress in documents_of(run, "Ingress").items():
        namespace, name = split_key(key)
        labels = _meta(namespace=namespace, ingress_name=name) + _of_object("ingress", ingress["metadata"])
        spec = in_current_version(dict(ingress)).get("spec") or {}
        groups.append((namespace, Group(labels, (), partial(_paths_of_ingress, spec))))
    return groups


def _paths_of_ingress(spec: Mapping[str, Any]) -> Iterator[Discovered]:
    with_tls = {host for entry in spec.get("tls") or () for host in entry.get("hosts") or ()}
    for rule in spec.get("rules") or ():
        host = rule.get("host") or ""
        scheme = "https" if with_tls & {host, f"*.{host.partition('.')[2]}"} else "http"
        labels = _meta("ingress_", scheme=scheme, host=host, class_name=spec.get("ingressClassName") or "")
        for path in (rule.get("http") or {}).get("paths") or [{}]:
            yield Discovered(((ADDRESS, host), *labels, *_meta(ingress_path=path.get("path") or "/")), ALWAYS)


def _of_process(run: Run, discovery: Discovery) -> Iterator[Discovered]:
    """Yield a target for each instance of the well-known process that *discovery* names.

    API servers get no pod labels, because they write their own addresses into their Service.
    """
    process, labels = discovery.process, tuple(discovery.labels.items())
    for name in discovery.targets:
        assumed = Endpoint(process=process, port=PORTS[process][0])
        yield Discovered(((ADDRESS, with_port(name, assumed.port)), *labels), ALWAYS, NONE, assumed)
    for endpoint in () if discovery.targets else endpoints_of(run, process):
        pod, node = endpoint.pod, endpoint.node
        if pod != NONE:
            host = pod_ip(run, pod)
        else:
            host = node_ip(run, node) if node != NONE else process
        target_labels: Pairs = ((ADDRESS, with_port(host, endpoint.port)),)
        if node != NONE:
            target_labels += _meta(node_name=run.state.nodes[node].name)
        if pod != NONE and process != API_SERVER:
            target_labels += _meta("pod_", name=run.state.pod_names[pod], container_name=endpoint.container)
            target_labels += _of_template(template_of(run, pod))
        yield Discovered(target_labels + labels, _is_listed(run, endpoint), NONE, endpoint)


def _is_listed(run: Run, endpoint: Endpoint) -> Signal:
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


ROLES: Mapping[str, Callable[[Run], list[tuple[str, Group]]]] = {
    "pod": _pods,
    "service": _services,
    "endpoints": _endpoints,
    "endpointslice": partial(_endpoints, role="endpointslice"),
    "node": _nodes,
    "ingress": _ingresses,
}
