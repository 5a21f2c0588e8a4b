"""Check NetworkPolicy evaluation against the connection lists that np-guard's netpol-analyzer prints.

A case is a folder with ``manifests/`` and ``expected.txt``. Each line of that file is ``source => target : ports``.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from gxsim.commands.studies.validate.conformance.base.record import ConformanceCheck, RecordingFamily, RecordingFormat
from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.kube.decode.pods import decode_pod_template
from gxsim.kube.netpol.connections import NetworkPolicies, get_network_policies
from gxsim.kube.netpol.peers import NetworkPeer, external_peer, template_peer
from gxsim.kube.netpol.ranges import ALL_PORTS, NO_PORTS, Addresses, PortSet
from gxsim.loader.files.documents import Document
from gxsim.loader.files.files import read_text_file
from gxsim.loader.files.reader import read_documents
from gxsim.loader.objects import objects
from gxsim.loader.objects.ingresses import INGRESS, find_backends
from gxsim.model.k8s.cluster import Cluster, ServicePort
from gxsim.model.k8s.network_policy import LAST_PORT, PROTOCOLS
from gxsim.util.nested_fields import field_at

EXPECTED, MANIFESTS = "expected.txt", "manifests"
CONTROLLER = "{ingress-controller}"
# The lists assume that no pod is in an ipBlock, and their blocks are IPv4. No policy selects the controller by label.
_IN_NO_BLOCK = "fd00::1"
_CONTROLLER_END = NetworkPeer(namespace="ingress-controller-ns", address=_IN_NO_BLOCK)
_LINE = re.compile(r"(\S+) => (\S+) : (.+)")
_PORTS = re.compile(rf"(?:({'|'.join(PROTOCOLS)}) )?(\d{{1,5}})(?:-(\d{{1,5}}))?")
_OUTSIDE = re.compile(r"([\d.]+-[\d.]+)(\[External\])?")

PortsByPair = dict[tuple[str, str], PortSet]


def is_case(folder: Path) -> bool:
    """Return True if *folder* has manifests and a list of expected connections."""
    return (folder / EXPECTED).is_file() and (folder / MANIFESTS).is_dir()


def _replay(folder: Path) -> Iterator[ConformanceCheck]:
    """Yield a check for each pair of workloads, and for each workload's connections to and from outside."""
    by_identity = {document.identity: document for document in read_documents([folder / MANIFESTS])}
    documents = [document for identity, document in by_identity.items() if identity]
    cluster = _load_unvalidated(documents)
    policies, ends = get_network_policies(cluster), _ends_by_workload(cluster, documents)
    allowed = _allowed_connections(policies, ends) | _ingress_connections(cluster, documents, ends)
    simulated, expected = _format_by_pair(allowed), _format_by_pair(_read_expected(folder / EXPECTED))
    names = [*ends, "outside"]
    for pair in sorted({*simulated, *expected, *((a, b) for a in names for b in names if a != b)}):
        simulated_ports, expected_ports = simulated.get(pair, "none"), expected.get(pair, "none")
        detail = f"{simulated_ports}, listed {expected_ports}"
        yield ConformanceCheck(" to ".join(pair), simulated_ports == expected_ports, detail)


def _load_unvalidated(documents: Sequence[Document]) -> Cluster:
    """Load *documents* without validation. Many are too minimal for an API server, such as pods without images."""

    def raise_error(index: int, error: Exception) -> None:
        raise ScenarioError(documents[index].source, f"cannot be read: {error}")

    return objects.assemble_cluster(
        [(convert_to_current_version(document.value), document) for document in documents], raise_error
    )


def _ends_by_workload(cluster: Cluster, documents: Sequence[Document]) -> dict[str, list[NetworkPeer]]:
    """Return the pods of each workload as NetworkPolicy peers, keyed by ``namespace/name[Kind]``.

    A pod is listed under its first owner, unless that is a Node.
    """
    templates = [(f"{workload.key}[{workload.kind}]", workload.template) for workload in cluster.workloads]
    owners = {}
    for obj in (document.value for document in documents):
        namespace, owner = object_namespace(obj), field_at(obj, "metadata", "ownerReferences", 0)
        if obj["kind"] == "Pod" and owner and owner.get("kind") != "Node":
            owners[namespace, object_name(obj)] = f"{namespace}/{owner.get('name')}[{owner.get('kind') or 'Pod'}]"
        elif obj["kind"] == "VirtualMachine":
            template = decode_pod_template(namespace, field_at(obj, "spec", "template", "metadata") or {}, {}, None)
            templates.append((f"{namespace}/{object_name(obj)}[VirtualMachine]", template))
    for pod in cluster.pods:
        templates.append((owners.get((pod.template.namespace, pod.name), f"{pod.key}[Pod]"), pod.template))
    ends = defaultdict(list)
    for name, template in templates:
        ends[name].append(replace(template_peer(template), address=_IN_NO_BLOCK, host_network=False))
    return dict(ends)


def _allowed_connections(policies: NetworkPolicies, workloads: dict[str, list[NetworkPeer]]) -> PortsByPair:
    """Return the ports that are allowed for any pod of each workload, to other workloads and to outside hosts."""
    named = [(name, end) for name, ends in workloads.items() for end in dict.fromkeys(ends)]
    named += [(addresses, external_peer(addresses)) for addresses in policies.address_ranges()]
    ends = [end for _, end in named]
    table, answers = policies.port_matrix(ends, ends)
    result = defaultdict[tuple[str, str], PortSet](PortSet)
    for (source, _), row in zip(named, table.tolist(), strict=True):
        for (target, _), answer in zip(named, row, strict=True):
            if source != target and (source in workloads or target in workloads):
                result[source, target] |= answers[answer].certain
    return result


def _ingress_connections(
    cluster: Cluster, documents: Sequence[Document], ends: dict[str, list[NetworkPeer]]
) -> PortsByPair:
    """Return the ports named by Ingresses and Routes that a controller in an unknown namespace can reach."""
    services = {service.key: service for service in cluster.services}
    result = defaultdict[tuple[str, str], PortSet](PortSet)
    for key, called in _routed_services(documents):
        if (service := services.get(key)) is None or service.selector is None:
            continue
        for name, end in ((name, end) for name, workload_ends in ends.items() for end in workload_ends):
            if end.namespace == service.namespace and service.selector.matches(dict(end.labels)):
                numbers = (end.resolve_target_port(port) for port in service.ports if _is_called(port, called))
                ports = PortSet.union(PortSet.of("TCP", number) for number in numbers if number)
                result[CONTROLLER, name] |= (
                    ports & get_network_policies(cluster).open_ports(_CONTROLLER_END, end).certain
                )
    return result


def _routed_services(documents: Sequence[Document]) -> Iterator[tuple[str, Any]]:
    """Yield (Service key, port) for each backend of an Ingress or OpenShift Route. The port may be absent."""
    yield from ((backend.service, backend.port) for backend in find_backends(documents) if backend.kind == INGRESS)
    for route in (document.value for document in documents if document.kind == "Route"):
        for backend in (field_at(route, "spec", "to"), *(field_at(route, "spec", "alternateBackends") or ())):
            yield (
                f"{object_namespace(route)}/{field_at(backend, 'name')}",
                field_at(route, "spec", "port", "targetPort"),
            )


def _is_called(port: ServicePort, called: Any) -> bool:
    """Return True if a route to the port name or number *called* uses *port*. Without one, all TCP ports match."""
    return port.protocol == "TCP" and (not called or called in (port.name, port.port, port.target_port))


def _read_expected(path: Path) -> PortsByPair:
    """Parse the list of expected connections at *path*. Raises ScenarioError."""
    connections = {}
    for number, line in enumerate(read_text_file(path).splitlines(), 1):
        if match := _LINE.fullmatch(line.strip()):
            connections[match[1], match[2]] = _parse_ports(match[3], f"{path}:{number}")
        elif "=>" in line:
            raise ScenarioError(f"{path}:{number}", "expected SOURCE => TARGET : PORTS")
    return connections


def _parse_ports(text: str, location: str) -> PortSet:
    """Parse ports such as ``TCP 80,8080-8081,UDP 53``. Raises ScenarioError at *location*."""
    if text == "All Connections":
        return ALL_PORTS
    ports, protocol = NO_PORTS, ""
    for match in map(_PORTS.fullmatch, text.split(",")):
        protocol, first, last = (
            (match[1] or protocol, int(match[2]), int(match[3] or match[2])) if match else ("", 0, 0)
        )
        if not protocol or not 0 < first <= last <= LAST_PORT:
            raise ScenarioError(location, f"expected ports such as TCP 80,8080-8081,UDP 53, got {text!r}")
        ports |= PortSet.of(protocol, first, last)
    return ports


def _format_by_pair(connections: PortsByPair) -> dict[tuple[str, str], str]:
    """Format the ports of each pair. All outside hosts form one side, with merged address ranges per set of ports."""
    texts, ranges = {}, defaultdict[tuple[str, str], dict[str, list[Addresses]]](dict)
    for (source, target), ports in connections.items():
        if ports and (match := _OUTSIDE.fullmatch(source) or _OUTSIDE.fullmatch(target)):
            pair = ("outside", target) if match.string == source else (source, "outside")
            ranges[pair].setdefault(str(ports), []).append(Addresses.parse(match[1]))
        elif ports:
            texts[source, target] = str(ports)
    for pair, by_ports in ranges.items():
        parts = (
            f"{ports} for {', '.join(Addresses.union(addresses).texts())}"
            for ports, addresses in sorted(by_ports.items())
        )
        texts[pair] = " and ".join(parts)
    return texts


_FORM = RecordingFormat(lambda document: isinstance(document, Path), Any, _replay)
FAMILY = RecordingFamily(name="connectivity", bound=1.0, forms=(_FORM,))
