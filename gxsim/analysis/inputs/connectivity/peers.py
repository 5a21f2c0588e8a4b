"""Resolve the ends of connections by name: workloads, Services, pods, nodes and addresses."""

import ipaddress
from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from functools import cached_property

import numpy as np

from gxsim.errors import Argument, ScenarioError
from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.netpol.connections import get_network_policies
from gxsim.kube.netpol.peers import NetworkPeer, external_peer, node_peer, pod_peer, template_peer
from gxsim.kube.state import ORIGIN_SNAPSHOT, ClusterState
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.scenario.targets import KINDS, ObjectTarget, is_kind, list_targets, match_one
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.dependencies.build import uses_cluster_dns
from gxsim.simulation.dependencies.graph import NODE, SERVICE, Vertex, service_vertex
from gxsim.simulation.dependencies.workloads import POD, index_workloads, pod_workload_vertex, workloads_by_owner
from gxsim.util.grouping import group_by

ADDRESS = "Address"  # the kind of a host outside the cluster


@dataclass(frozen=True, slots=True)
class ConnectionPeer:
    """A source or target of connections. *service* is set if it is a Service.

    *ends* has one representative for each class of its pods that the policies can tell apart.
    """

    vertex: Vertex
    ends: tuple[NetworkPeer, ...]
    service: Service | None = None

    @property
    def key(self) -> str:
        """The display name, such as ``shop/web``, ``shop/svc/cart``, ``node/worker-2`` or an address."""
        return _target(self.vertex).qualified_name if self.vertex.kind in (SERVICE, NODE) else self.vertex.key

    @property
    def is_outside(self) -> bool:
        return self.vertex.kind == ADDRESS


def external_host(address: str = "") -> ConnectionPeer:
    """Return an external host with this *address* or in this CIDR; by default, any external host."""
    return ConnectionPeer(Vertex(ADDRESS, "", address or "outside"), (external_peer(address),))


OUTSIDE = external_host()


class ConnectionPeers:
    """The workloads, Services, pods and nodes of *state* as network peers.

    A pod's node counts only if a snapshot shows it; otherwise the pod may be on any eligible node. *chosen* are the
    keys of pods that gxsim placed before a change, and that *state* now presents as if they came from a snapshot.
    """

    def __init__(self, state: ClusterState, chosen: Container[str] = ()):
        self.state, self.policies, self._chosen = state, get_network_policies(state.cluster), chosen
        self._workloads = index_workloads(state)
        self._possible_nodes: dict[tuple[object, ...], tuple[str, ...]] = {}

    @cached_property
    def workloads(self) -> dict[Vertex, ConnectionPeer]:
        """The workloads as network peers, sorted by namespace and name.

        One without pods is represented by its template.
        """
        pod_ends, owners = defaultdict[Vertex, list[NetworkPeer]](list), workloads_by_owner(self._workloads.owners)
        for pod in np.flatnonzero(self.state.pod_active).tolist():
            pod_ends[pod_workload_vertex(self.state, pod, owners)].append(self._end_in_workload(pod))
        templates = self._workloads.templates
        present = (vertex for vertex in templates if vertex in pod_ends or self._exists(vertex))
        return {
            vertex: ConnectionPeer(
                vertex, self._distinct(pod_ends.get(vertex) or [self._unplaced(templates[vertex][0])])
            )
            for vertex in sorted(present, key=lambda vertex: (vertex.namespace, vertex.name, vertex.kind))
        }

    @cached_property
    def services(self) -> dict[Vertex, ConnectionPeer]:
        """The Services as network peers, each represented by its pods and its external endpoints."""
        services = {service_vertex(service.key): service for service in self.state.cluster.services}
        return {
            vertex: ConnectionPeer(vertex, self._service_ends(service), service) for vertex, service in services.items()
        }

    def backends(self, service: Vertex) -> list[ConnectionPeer]:
        """List the workloads that *service* selects."""
        return [
            self.workloads[workload]
            for workload in self._workloads.backends.get(service, ())
            if workload in self.workloads
        ]

    def templates(self, workload: Vertex) -> Sequence[PodTemplate]:
        """Return the pod templates of *workload*, starting with that of its next pod."""
        return self._workloads.templates[workload]

    def pod(self, row: int) -> ConnectionPeer:
        """Return the pod with index *row* as a peer."""
        end = pod_peer(self.state, row)
        if not (self._is_observed(row) and end.node):
            end = replace(end, node="", possible_nodes=self._unplaced(self.state.template_of(row)).possible_nodes)
        return ConnectionPeer(Vertex(POD, end.namespace, end.pod), (end,))

    def placed_pods(self) -> set[str]:
        """Return the keys of the pods whose node gxsim chose."""
        rows = np.flatnonzero(self.state.pod_active).tolist()
        return {self.state.pod_key(row) for row in rows if not self._is_observed(row)}

    def uses_cluster_dns(self, party: ConnectionPeer) -> bool:
        """Return True if the pods of *party* resolve names through the cluster DNS."""
        templates = self._workloads.templates.get(party.vertex)
        return uses_cluster_dns(templates[0]) if templates else all(end.is_on_pod_network for end in party.ends)

    def selecting_labels(self, party: ConnectionPeer) -> dict[str, str]:
        """Return the labels common to all pods of *party*, narrowed to those that its selector uses, if any."""
        common = dict(sorted(set.intersection(*(set(end.labels) for end in party.ends))))
        owners = (self.state.owners[row].workload for row in self._workloads.owners.get(party.vertex, ()))
        selector = party.service.selector if party.service else next((workload.selector for workload in owners), None)
        keys = [requirement.key for requirement in selector.requirements] if selector else []
        return {key: common[key] for key in keys if key in common} or common

    def resolve(self, text: str, where: Argument | str, namespace: str = "") -> ConnectionPeer:
        """Resolve *text* to a peer, preferring a workload to its Service, and *namespace* to others.

        Raises ScenarioError about *where*, with the nearest name, if nothing matches.
        """
        if text == OUTSIDE.key:
            return OUTSIDE
        if _is_network(text):
            return self._at_address(text)
        for scope in (namespace, "") if namespace else ("",):
            for group in (self.workloads, self.services, self._nodes):
                known = (_target(vertex) for vertex in group if scope in ("", vertex.namespace))
                if match := match_one(text, known, where if isinstance(where, Argument) else None):
                    return _require_ends(group[Vertex(match.kind, match.namespace, match.name)], where)
        pods = (target for target in list_targets(self.state) if target.kind == POD)
        if match := match_one(text, pods):
            rows = np.flatnonzero(self.state.pod_active).tolist()
            return self.pod(next(row for row in rows if self.state.pod_key(row) == match.key))
        raise ScenarioError(where, f"the input has no workload, Service, pod or node {text!r}; {self._nearest(text)}")

    def matching(self, pattern: str, where: str) -> list[ConnectionPeer]:
        """List the workloads whose ``namespace/name`` matches *pattern*. Without ``*``, resolve it as a name."""
        if "*" not in pattern:
            return [self.resolve(pattern, where)]
        if matches := [party for party in self.workloads.values() if fnmatchcase(party.key, pattern)]:
            return matches
        raise ScenarioError(
            where, f"no workload matches {pattern!r}; write NAMESPACE/NAME, such as shop/* or shop/web*"
        )

    def lacking_namespace(self, pattern: str) -> str:
        """Return the namespace part of *pattern* if no workload or Service is in it, and otherwise an empty string."""
        namespace, slash, _ = pattern.partition("/")
        is_kind_and_name = pattern.count("/") == 1 and any(is_kind(namespace, kind) for kind in KINDS)
        if not slash or is_kind_and_name or _is_network(pattern):
            return ""
        return "" if any(fnmatchcase(name, namespace) for name in self.namespaces) else namespace

    @cached_property
    def namespaces(self) -> list[str]:
        """The namespaces that have a workload or a Service."""
        return sorted({vertex.namespace for vertex in (*self.workloads, *self.services)})

    @cached_property
    def _nodes(self) -> dict[Vertex, ConnectionPeer]:
        nodes = (ConnectionPeer(Vertex(NODE, "", node.name), (node_peer(node),)) for node in self.state.nodes)
        return {party.vertex: party for party in nodes}

    def _exists(self, workload: Vertex) -> bool:
        return any(not self.state.owners[row].deleted for row in self._workloads.owners[workload])

    def _is_observed(self, pod: int) -> bool:
        """Return True if the pod's node comes from a snapshot rather than from gxsim's scheduler."""
        return bool(self.state.pod_origin[pod] == ORIGIN_SNAPSHOT) and self.state.pod_key(pod) not in self._chosen

    def _end_in_workload(self, pod: int) -> NetworkPeer:
        """Return the NetworkPeer that represents *pod* (a row index) among the pods of its workload.

        Its address or node is kept only if a policy needs it.
        """
        if self.policies.depends_on_placement and self._is_observed(pod):
            end = pod_peer(self.state, pod)
            if end.address or end.node:
                return replace(end, pod="", node="", possible_nodes=() if end.address else (end.node,))
        return self._unplaced(self.state.template_of(pod))

    def _unplaced(self, template: PodTemplate) -> NetworkPeer:
        """Return a NetworkPeer for a pod of *template* whose node is unknown.

        If the policies depend on placement, it lists the nodes that nodeName, nodeSelector and node affinity allow.
        """
        end, nodes = template_peer(template), self.state.nodes
        key = template.node_name, template.node_affinity, *template.node_selector.items()
        if not (any(key) and self.policies.depends_on_placement):
            return end
        if key not in self._possible_nodes:
            rows = sorted(allowed_nodes(template, nodes))
            self._possible_nodes[key] = tuple(nodes[row].name for row in rows) if len(rows) < len(nodes) else ()
        return replace(end, possible_nodes=self._possible_nodes[key])

    def _distinct(self, ends: Iterable[NetworkPeer]) -> tuple[NetworkPeer, ...]:
        """Deduplicate *ends*, treating as equal the endpoints that no policy or named port tells apart."""
        unique = list(dict.fromkeys(ends))
        if len(unique) == 1:
            return tuple(unique)
        classes = self.policies.population(unique).rows.tolist()
        return tuple({(row, end.named_ports): end for row, end in zip(classes, unique, strict=True)}.values())

    def _service_ends(self, service: Service) -> tuple[NetworkPeer, ...]:
        """Return the distinct endpoints behind *service*: its pods and its external addresses."""
        pods = [end for party in self.backends(service_vertex(service.key)) for end in party.ends]
        selected = [end for end in pods if service.selector and service.selector.matches(dict(end.labels))]
        return self._distinct([*(selected or pods), *map(self._end_at, service.outside_endpoints)])

    def _end_at(self, address: str) -> NetworkPeer:
        return self._at_address(address).ends[0]

    def _at_address(self, address: str) -> ConnectionPeer:
        """Return the node or pod that has *address*, or else an external host."""
        for party, node in zip(self._nodes.values(), self.state.nodes, strict=True):
            if address in node.addresses:
                return party
        pods = enumerate(self.state.cluster.pods)
        row = next((row for row, pod in pods if address in pod.ips and self.state.pod_active[row]), None)
        return external_host(address) if row is None else self.pod(row)

    def _nearest(self, text: str) -> str:
        """Return an error hint with the peer name that is closest to *text*."""
        parties = (*self.workloads.values(), *self.services.values(), *self._nodes.values())
        names = dict.fromkeys(party.key if "/" in text else party.vertex.name for party in parties)
        return suggest_name(text, [*names, OUTSIDE.key])


def _target(vertex: Vertex) -> ObjectTarget:
    return ObjectTarget(kind=vertex.kind, name=vertex.name, namespace=vertex.namespace)


def _is_network(text: str) -> bool:
    try:
        ipaddress.ip_network(text, strict=False)
    except ValueError:
        return False
    return True


def _require_ends(party: ConnectionPeer, where: Argument | str) -> ConnectionPeer:
    """Return *party*, or raise ScenarioError if it is a Service without pods or addresses."""
    if party.ends:
        return party
    if party.service and (name := party.service.external_name):
        raise ScenarioError(where, f"the Service is an alias of {name}; name that target, or outside")
    raise ScenarioError(where, "this Service has no pods or addresses in the input; name a workload or an address")


class PeerAbbreviator:
    """Abbreviates lists of peers, given all the peers *among* which they are chosen."""

    def __init__(self, among: Sequence[ConnectionPeer]):
        self._sizes = Counter(party.vertex.namespace for party in among if party.vertex.namespace)

    def abbreviate(self, chosen: Iterable[ConnectionPeer]) -> Iterator[str]:
        """Yield the keys of *chosen*, with ``shop/*`` for a whole namespace and ``*/*`` for all workloads."""
        by_namespace = group_by(chosen, lambda party: party.vertex.namespace)
        others = by_namespace.pop("", [])
        complete = {name for name, members in by_namespace.items() if len(members) == self._sizes[name]}
        if len(complete) == len(self._sizes) > 1:
            yield "*/*"
        else:
            for name, members in by_namespace.items():
                yield from [f"{name}/*"] if name in complete and members[1:] else (party.key for party in members)
        yield from (party.key for party in others)
