"""Infer dependencies from the host names in manifests, and the clients of datastores whose address is in a Secret.

Nearly all inferred edges are true, but many dependencies are missed. In 11 public applications, 99% of the inferred
edges were true, and 217 of 297 dependencies were not named in the manifests at all.

Without an address, there are two kinds of evidence: the client reads a Secret that the datastore's operator creates, or
a NetworkPolicy singles it out for the datastore's port.
"""

import re
from collections.abc import Iterable, Iterator
from functools import partial

from gxsim.kube.apiserver.pod_references import find_references, referenced_name
from gxsim.kube.datastores.catalog import find_datastores
from gxsim.model.catalogue.lookup import find_container_software, find_software
from gxsim.model.catalogue.operator_secrets import CLIENT_SECRETS
from gxsim.model.catalogue.software import Category, Datastore
from gxsim.model.k8s.cluster import Cluster, Service
from gxsim.model.k8s.network_policy import NAMESPACED, PodSelection, PolicyRule
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.dependencies.cluster_dns_names import host_vertex
from gxsim.simulation.dependencies.graph import INFERRED, SERVICE, Dependency, ListingFile, Vertex, service_vertex
from gxsim.simulation.dependencies.references import START, ReferenceFinder
from gxsim.simulation.dependencies.workloads import BATCH_KINDS, WorkloadIndex
from gxsim.util.sharing import SharedResults

_INFERRED = SharedResults[PodTemplate, list[Dependency]]()
PRIMARY_ROLES = ("primary", "master")  # label values by which a Service selects the member that takes writes
# Such software reads the credentials or the port of a datastore without needing it.
OBSERVERS = (Category.EXPORTER, Category.CONTROLLER, Category.NODE_AGENT, Category.DATASTORE)


def inferred_dependencies(cluster: Cluster, workloads: WorkloadIndex) -> Iterator[Dependency]:
    """Yield an edge for each Service and external host that a workload's template names, and for its datastores.

    The workload's own Services are skipped: it names them to advertise itself or to find its peers.
    """
    finder, named = ReferenceFinder(cluster.services, cluster.configurations), []
    for workload, templates in workloads.templates.items():
        infer = partial(_infer_from_template, finder, workload, templates[0])
        for dependency in _INFERRED.get(templates[0], (workload,), infer, finder.tables):
            if workload not in workloads.backends.get(dependency.target, ()):
                named.append(dependency)
    yield from named
    yield from infer_datastore_clients(cluster, workloads, named)


def _infer_from_template(finder: ReferenceFinder, workload: Vertex, template: PodTemplate) -> list[Dependency]:
    dependencies = []
    for reference in finder.find(template, workload.name):
        if reference.guess and is_self_contained(template):
            continue
        service = Vertex(SERVICE, reference.namespace, reference.name)
        is_listed = reference.listed_services > 1 and reference.namespace and reference.kind != START
        dependencies.append(
            Dependency(
                source=workload,
                target=service if reference.namespace else host_vertex(reference.name),
                kind=reference.kind,
                origin=INFERRED,
                why=reference.why,
                group=reference.group,
                pods=reference.pods,
                name_only=reference.name_only,
                port=reference.port,
                listed_in=ListingFile(reference.setting, reference.listed_services) if is_listed else None,
            )
        )
    return dependencies


def is_self_contained(template: PodTemplate) -> bool:
    """Return True if *template* runs a database, cache, broker or monitoring, which usually needs no other Service.

    All containers count, in any order, because an application may have a cache or a log shipper as a sidecar.
    """
    profiled = {image for datastore in find_datastores(template, has_volume=True) for image in datastore.images}
    has_store = False
    for container in template.containers:
        software = find_container_software(container)
        if container.image_name in profiled or (software and software.is_self_contained):
            has_store = True
        elif not (software and software.is_sidecar):
            return False
    return has_store


def infer_datastore_clients(
    cluster: Cluster, workloads: WorkloadIndex, named: Iterable[Dependency]
) -> Iterator[Dependency]:
    """Yield an edge from each client to its datastore, unless a *named* edge leads there by any of its Services."""
    reached = {(edge.source, backend) for edge in named for backend in workloads.backends.get(edge.target, ())}
    for edge in (*infer_from_secrets(workloads), *_infer_from_policies(cluster, workloads)):
        pairs = {(edge.source, backend) for backend in workloads.backends[edge.target]}
        is_member = edge.source in workloads.backends[edge.target]
        if reached.isdisjoint(pairs) and not is_member and not _is_observer(edge.source, workloads):
            reached |= pairs
            yield edge


def _is_observer(workload: Vertex, workloads: WorkloadIndex) -> bool:
    """Return True if *workload* works without the datastore. A Job that borrows an image, as for a backup, does not."""
    software = find_software(workloads.templates[workload][0])
    if software is None or workload.kind in BATCH_KINDS:
        return False
    return software.is_scraper or software.category in OBSERVERS


def infer_from_secrets(workloads: WorkloadIndex) -> Iterator[Dependency]:
    """Yield an edge from each workload that reads the Secret of an operator's datastore to its Service."""
    for client, templates in workloads.templates.items():
        for kind, reference, _ in find_references(templates[0].manifest.get("spec") or {}):
            secret = referenced_name(reference)
            if kind == "Secret" and (service := _find_service_of_secret(client.namespace, secret, workloads)):
                why = f"reads Secret {secret}, which the operator of {service.name} creates"
                yield Dependency(source=client, target=service, origin=INFERRED, why=why)


def _find_service_of_secret(namespace: str, secret: str, workloads: WorkloadIndex) -> Vertex | None:
    for entry in CLIENT_SECRETS:
        if match := re.fullmatch(entry.pattern, secret):
            service = Vertex(SERVICE, namespace, match[1] + entry.service_suffix)
            for backend in workloads.backends.get(service, ()):
                if workloads.templates[backend][0].labels.get(entry.pod_label) == match[1]:
                    return service
    return None


def _infer_from_policies(cluster: Cluster, workloads: WorkloadIndex) -> Iterator[Dependency]:
    policies = [policy for policy in cluster.network_policies if policy.tier == NAMESPACED and policy.ingress]
    for store, templates in workloads.templates.items() if policies else ():
        template, software = templates[0], find_software(templates[0])
        if not (isinstance(software, Datastore) and software.client_port):
            continue
        service = _find_client_service(cluster, workloads, store, software.client_port)
        for policy in policies if service else ():
            if not _selects(cluster, policy.subject, template):
                continue
            # A rule without ports is evidence only if its policy is written for the datastore.
            is_dedicated = bool(policy.subject.pods.requirements)
            for rule in policy.ingress or ():
                if _names_port(rule, template, software.client_port) or (is_dedicated and not rule.ports):
                    why = f"{policy.title} admits it to port {software.client_port}"
                    for client in _find_single_clients(cluster, workloads, rule):
                        yield Dependency(source=client, target=service_vertex(service), origin=INFERRED, why=why)


def _names_port(rule: PolicyRule, template: PodTemplate, port: int) -> bool:
    containers = (template.manifest.get("spec") or {}).get("containers") or ()
    declared = (entry for container in containers for entry in container.get("ports") or ())
    names = {entry.get("name") for entry in declared if entry.get("containerPort") == port}
    return any(entry.name in names if entry.name else entry.first == entry.last == port for entry in rule.ports)


def _selects(cluster: Cluster, selection: PodSelection, template: PodTemplate) -> bool:
    if selection.namespace not in ("", template.namespace):
        return False
    namespace_labels = cluster.namespaces.get(template.namespace, {})
    return selection.pods.matches(template.labels) and selection.namespaces.matches(namespace_labels)


def _find_single_clients(cluster: Cluster, workloads: WorkloadIndex, rule: PolicyRule) -> Iterator[Vertex]:
    """Yield the workloads that a peer of *rule* selects by their labels, alone or beside Jobs."""
    for peer in rule.peers.pods if rule.peers else ():
        if not peer.pods.requirements:
            continue
        selected = [client for client, pods in workloads.templates.items() if _selects(cluster, peer, pods[0])]
        clients = [client for client in selected if client.kind not in BATCH_KINDS] or selected
        if len(clients) == 1:
            yield clients[0]


def _find_client_service(cluster: Cluster, workloads: WorkloadIndex, store: Vertex, port: int) -> str:
    """Return the key of the Service by which clients most likely reach *port* of *store*, or "" if there is none."""
    candidates = []
    for service in cluster.services:
        has_port = any(port in (entry.port, entry.target_port) for entry in service.ports)
        if has_port and store in workloads.backends.get(service_vertex(service.key), ()):
            candidates.append(service)
    return min(candidates, key=_rank).key if candidates else ""


def _rank(service: Service) -> tuple[bool, bool, str]:
    requirements = service.selector.requirements if service.selector else ()
    selects_primary = any(value in PRIMARY_ROLES for requirement in requirements for value in requirement.values)
    return not selects_primary, service.headless, service.key
