"""Put one Service over equivalent members, and point the clients that are pinned to one of them at it.

The catalogue says which software lets a client use any member. Start with ``plan_shared_service``.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from gxsim.analysis.base.stage import MigrationStage, StageFile
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.root_causes import Harm, RootCause, find_workload
from gxsim.analysis.fixes.migration.files import (
    StageDraft,
    build_header,
    build_objects_file,
    build_patch_file,
    chain_stages,
)
from gxsim.analysis.fixes.remediation.fixes import Shorthand, ambiguous_workloads, target_of, to_change
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.kube.datastores.container_settings import SettingsReader, objects_in
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.lookup import find_container_software, find_software
from gxsim.model.catalogue.software import AnyMember
from gxsim.model.k8s.cluster import Cluster, Service, Workload
from gxsim.model.k8s.replacement import REPLACES
from gxsim.model.spec.dependencies import TELEMETRY
from gxsim.simulation.dependencies.graph import INFERRED, Graph, Vertex, service_vertex
from gxsim.util.nested_fields import mapping_at, text_at
from gxsim.util.units import listed

Object = dict[str, Any]
MAX_NAME_LENGTH = 63  # of a Service
# Only a value that is nothing but an address is rewritten, so that no patch can repeat a credential.
ADDRESS = r"(?P<scheme>[a-z]+://)?{name}(?P<domain>\.{namespace}(?:\.svc(?:\.[a-z0-9.-]+)?)?)?(?P<port>:\d+)?"


class SharedService(NamedTuple):
    """The Service *name* over the *members*, which takes the *clients* of the first, and the *stage* that makes it."""

    name: str
    members: Sequence[Workload]
    clients: frozenset[Vertex]
    rule: AnyMember
    stage: MigrationStage


def propose_shared_service(judge: Judge, cause: RootCause) -> Proposal | None:
    """Return the shared Service that keeps clients up if *cause* takes down one member, or what only that one needs."""
    if cause.harm is not Harm.OUTAGE:
        return None
    classifier, objects = judge.classifier, [cause.object, *(item.impact.object for item in cause.dependants)]
    down = dict.fromkeys(
        Vertex(ref.kind, ref.namespace, ref.name) for ref in (find_workload(judge, item) for item in objects)
    )
    for member in filter(None, map(judge.applications.find_workload, down)):
        shared = plan_shared_service(member, classifier.state.cluster, classifier.graph)
        if (
            shared
            and any(other.full_key not in down for other in shared.members)
            and not shared.clients.isdisjoint(down)
        ):
            details = {"service": shared.name, "members": listed([other.name for other in shared.members], 3)}
            fixes = (Shorthand(Remedy.SHARED_SERVICE, target_of(member)),)
            conditions = (shared.rule.condition.format(service=shared.name),)
            proposal = Proposal(Remedy.SHARED_SERVICE, member.key, details, fixes, conditions=conditions)
            clients = frozenset(client.key for client in shared.clients)
            return replace(proposal, stages=(shared.stage,), spared_clients=clients)
    return None


def plan_shared_service(member: Workload, cluster: Cluster, graph: Graph) -> SharedService | None:
    """Return the shared Service for the clients of *member*, or None if the input does not allow all of its files.

    That takes other members with labels in common, clients, and each client's address as a value of its own.
    """
    software = find_software(member.template, cluster.software)
    rule = software.any_member if software else None
    group = rule and _read_group(member, rule, cluster)
    if not (rule and group):
        return None
    neighbours = [workload for workload in cluster.workloads if workload.namespace == member.namespace]
    alike = [item for item in neighbours if item.kind != "ReplicaSet" and _read_group(item, rule, cluster)]
    members = [workload for workload in list_equivalent_members(member, cluster) if workload.replicas]
    selector = _find_selector(members, neighbours)
    if not (members[1:] and selector):
        return None
    name = f"{re.sub('[^a-z0-9]+', '-', group.lower())}-{rule.suffix}".strip("-")
    is_taken = any(service.key == f"{member.namespace}/{name}" for service in cluster.services)
    if is_taken or not name[0].isalpha() or len(name) > MAX_NAME_LENGTH:
        return None
    services = [service for service in cluster.find_services(member.template) if _is_pinned(service, member, graph)]
    callers = _find_callers(services, graph, {Vertex(*workload.full_key) for workload in alike})
    used = [service for service in services if service.key in callers]
    patches = _patch_clients(used, callers, name, cluster) if used else None
    if patches is None:
        return None
    files = build_objects_file("service.yaml", [_build_service(name, used, selector)])
    clients = frozenset(client for by_client in callers.values() for client in by_client)
    stage = _build_stage(member, members, name, rule, [*files, *patches], cluster)
    return SharedService(name, members, clients, rule, stage)


def list_equivalent_members(member: Workload, cluster: Cluster) -> list[Workload]:
    """Return *member*, and then those that the catalogue lets its clients use instead."""
    software = find_software(member.template, cluster.software)
    rule = software.any_member if software else None
    if rule is None or not (group := _read_group(member, rule, cluster)):
        return [member]
    neighbours = (
        item for item in cluster.workloads if item.namespace == member.namespace and item.kind != "ReplicaSet"
    )
    others = (item for item in neighbours if item.full_key != member.full_key)
    return [member, *(item for item in others if _read_group(item, rule, cluster) == group)]


def _read_group(workload: Workload, rule: AnyMember, cluster: Cluster) -> str:
    """Return the value of the variable that tells which members of *rule* are equivalent; empty for other software."""
    spec = mapping_at(workload.template.manifest, "spec")
    for container, read in zip(objects_in(spec.get("containers")), workload.template.containers, strict=False):
        if (software := find_container_software(read)) and software.any_member is rule:
            settings = SettingsReader(cluster.configurations).read(container, spec, workload.namespace)
            return settings.variables.get(rule.group_variable, "")
    return ""


def _find_selector(members: Sequence[Workload], neighbours: Sequence[Workload]) -> dict[str, str]:
    """Return the pod labels that the *members* share, if none of their other *neighbours* has them all."""
    shared = {
        key: value
        for workload in members[:1]
        for key, value in workload.template.labels.items()
        if all(other.template.labels.get(key) == value for other in members)
    }
    keys = {workload.full_key for workload in members}
    others = (item for item in neighbours if item.full_key not in keys and item.owner_key not in keys)
    return {} if any(shared.items() <= other.template.labels.items() for other in others) else shared


def _is_pinned(service: Service, member: Workload, graph: Graph) -> bool:
    return list(graph.backends.get(service_vertex(service.key), ())) == [Vertex(*member.full_key)]


def _find_callers(services: Sequence[Service], graph: Graph, peers: set[Vertex]) -> dict[str, dict[Vertex, bool]]:
    """Return the clients of those *services* that have any, and whether the settings of each name the Service.

    The *peers* are no clients, because they address each other on purpose. Neither is a scraper.
    """
    callers: dict[str, dict[Vertex, bool]] = {}
    for service in services:
        target = service_vertex(service.key)
        for client in graph.direct_dependents(target):
            if client in peers or client not in graph.workloads:
                continue
            for edge in graph.direct_dependencies(client):
                if edge.target == target and edge.kind != TELEMETRY and not edge.group:
                    by_client = callers.setdefault(service.key, {})
                    by_client[client] = by_client.get(client, False) or edge.origin == INFERRED
    return callers


def _build_service(name: str, replaced: Sequence[Service], selector: Mapping[str, str]) -> Object:
    ports = {
        port.port: {"name": port.name or f"port-{port.port}", "port": port.port, "targetPort": port.target_port}
        for service in replaced
        for port in service.ports
    }
    header = build_header(ObjectRef("Service", replaced[0].namespace, name))
    header["metadata"]["annotations"] = {REPLACES: ", ".join(service.name for service in replaced)}
    return header | {"spec": {"selector": dict(selector), "ports": list(ports.values())}}


def _patch_clients(
    services: Sequence[Service], callers: Mapping[str, Mapping[Vertex, bool]], name: str, cluster: Cluster
) -> list[StageFile] | None:
    """Return the patches after which the *callers* of *services* use the Service *name*. None if one cannot get any."""
    workloads = {workload.full_key: workload for workload in cluster.workloads}
    values: dict[ObjectRef, dict[tuple[str, str], str]] = {}  # by container and variable, or by "" and key
    for service in services:
        for client, is_configured in callers[service.key].items():
            workload = workloads.get(client)
            addresses = list(_rewrite_addresses(workload, service, name, cluster)) if workload else []
            if is_configured and not addresses:
                return None
            for holder, place, address in addresses:
                values.setdefault(holder, {})[place] = address
    return [build_patch_file(_build_patch(holder, addresses)) for holder, addresses in values.items()]


def _rewrite_addresses(
    client: Workload, service: Service, name: str, cluster: Cluster
) -> Iterator[tuple[ObjectRef, tuple[str, str], str]]:
    """Yield each object and place in which *client* has the address of *service*, with the address of *name*."""
    pattern = re.compile(ADDRESS.format(name=re.escape(service.name), namespace=re.escape(service.namespace)))
    for holder, place, value in _list_values(client, cluster):
        match = pattern.fullmatch(value.strip())
        # A bare name may as well be an ID, and means another Service in another namespace.
        if match and (match["domain"] or (match["port"] and client.namespace == service.namespace)):
            yield holder, place, f"{match['scheme'] or ''}{name}{match['domain'] or ''}{match['port'] or ''}"


def _list_values(client: Workload, cluster: Cluster) -> Iterator[tuple[ObjectRef, tuple[str, str], str]]:
    """Yield each value of a variable of *client*, after the object and the place that hold it."""
    for container in objects_in(mapping_at(client.template.manifest, "spec").get("containers")):
        sources = [(text_at(source, "configMapRef", "name"), "") for source in objects_in(container.get("envFrom"))]
        for variable in objects_in(container.get("env")):
            reference = mapping_at(variable, "valueFrom", "configMapKeyRef")
            sources.append((text_at(reference, "name"), text_at(reference, "key")))
            if client.kind in ("Deployment", "StatefulSet", "DaemonSet") and not client.is_reconciled:
                yield ObjectRef(*client.full_key), (container["name"], variable["name"]), text_at(variable, "value")
        for config_map, only_key in sources:
            key = "ConfigMap", client.namespace, config_map
            for entry, value in mapping_at(cluster.configurations.get(key), "data").items():
                if only_key in ("", entry):
                    yield ObjectRef(*key), ("", entry), str(value)


def _build_patch(holder: ObjectRef, addresses: Mapping[tuple[str, str], str]) -> Object:
    if holder.kind == "ConfigMap":
        return build_header(holder, "v1") | {"data": {key: address for (_, key), address in addresses.items()}}
    variables: dict[str, list[Object]] = {}
    for (container, variable), address in addresses.items():
        variables.setdefault(container, []).append({"name": variable, "value": address})
    containers = [{"name": container, "env": env} for container, env in variables.items()]
    return build_header(holder) | {"spec": {"template": {"spec": {"containers": containers}}}}


def _build_stage(
    member: Workload,
    members: Sequence[Workload],
    name: str,
    rule: AnyMember,
    files: Sequence[StageFile],
    cluster: Cluster,
) -> MigrationStage:
    names = listed([workload.name for workload in members], len(members))
    text = f"Create Service {name} over {names}, and then point the clients of {member.name} at it."
    if any(document["kind"] == "ConfigMap" for file in files for document in file.documents):
        text += " Restart those that read the address from a ConfigMap."
    assumes = rule.condition.format(service=name), *rule.assumes
    draft = StageDraft("shared-service", f"{text} See {rule.source}.", files, assumes)
    option = to_change(Shorthand(Remedy.SHARED_SERVICE, target_of(member)), ambiguous_workloads(cluster, [member.key]))
    [stage] = chain_stages([draft], ObjectRef(*member.full_key), cluster, option)
    return stage
