"""When a LoadBalancer Service is down for external clients although it has endpoints: no eligible node can serve it.

Clients inside the cluster use its cluster IP and notice nothing. The time that it takes to move an address to another
node is not counted.
"""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.admission.node_name import selects_node
from gxsim.kube.controllers.workloads.daemon_set import daemon_tolerations
from gxsim.kube.scheduler.plugins.taint_toleration import first_untolerated
from gxsim.kube.state import PENDING, ClusterState
from gxsim.kube.state.selection import get_service_table
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.load_balancer import DEFAULT_ANNOUNCEMENT, EXCLUDE_FROM_LOAD_BALANCERS, Announcement
from gxsim.model.k8s.node import Node
from gxsim.simulation.dependencies.entry_nodes import node_changes_s, unreachable_nodes
from gxsim.simulation.dependencies.graph import Vertex, service_vertex
from gxsim.simulation.dependencies.intrinsic_health import IntrinsicHealth
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, WORKING, WORKS, StateSeries


class LoadBalancer(NamedTuple):
    """A LoadBalancer *service*, and a mask of the nodes that are *eligible* for its external traffic."""

    service: Service
    announcement: Announcement
    eligible: NDArray[np.bool_]

    @property
    def vertex(self) -> Vertex:
        return service_vertex(self.service.key)

    @property
    def is_local(self) -> bool:
        return self.service.external_traffic_policy == "Local"

    @property
    def may_use_empty_node(self) -> bool:
        """True if its address may be announced by a node that drops the traffic for lack of an endpoint."""
        return self.is_local and not self.announcement.follows_endpoints


def get_announcement(state: ClusterState, service: Service | None) -> Announcement:
    """Return how the load balancer of *service* announces its address. None stands for any cloud's."""
    return state.cluster.announcements.get(service.key if service else "", DEFAULT_ANNOUNCEMENT)


def find_eligible_nodes(state: ClusterState, announcement: Announcement) -> NDArray[np.bool_]:
    """Return a mask of the nodes to which a load balancer with *announcement* may send."""
    eligible = np.array([_is_eligible(announcement, node) for node in state.nodes], bool)
    # Where nothing could ever be served, the assumed load balancer is not the real one.
    return eligible if announcement.implementation or eligible.any() else ~eligible


def find_balanced_nodes(state: ClusterState, services: Iterable[Service | None]) -> NDArray:
    """Return the rows of the nodes to which the load balancers of all *services* send; if none, of all nodes."""
    eligible = np.ones(len(state.nodes), bool)
    for announcement in {get_announcement(state, service) for service in services}:
        eligible &= find_eligible_nodes(state, announcement)
    return np.flatnonzero(eligible) if eligible.any() else np.arange(len(state.nodes))


def find_restricted_load_balancers(state: ClusterState) -> Iterator[LoadBalancer]:
    """Yield the LoadBalancer Services that can be down while they have an endpoint."""
    eligible: dict[Announcement, NDArray[np.bool_]] = {}  # most Services have the same announcement
    for service in get_service_table(state).load_balancers:
        announcement = get_announcement(state, service)
        if announcement not in eligible:
            eligible[announcement] = find_eligible_nodes(state, announcement)
        balancer = LoadBalancer(service, announcement, eligible[announcement])
        if balancer.may_use_empty_node or not balancer.eligible.all():
            yield balancer


def external_state(balancer: LoadBalancer, intrinsic: IntrinsicHealth) -> StateSeries:
    """Return FAILS while *balancer* has endpoints but no eligible node can serve it.

    It is MAY_FAIL while the node that announces the address may be one without an endpoint.
    """
    timeline = intrinsic.timeline
    pods = [pod for pod in intrinsic.pods(balancer.vertex) if intrinsic.state.pod_node[pod] != PENDING]
    changes_s, rows, steps = intrinsic.serving_changes_for(pods)
    times_s = np.unique(np.concatenate([changes_s, node_changes_s(timeline), timeline.changes("node_exists").times_s]))
    endpoints = np.zeros((len(times_s), len(balancer.eligible)), np.int64)
    np.add.at(endpoints, (times_s.searchsorted(changes_s), intrinsic.state.pod_node[rows]), steps)
    has_endpoint = endpoints.cumsum(axis=0) > 0
    exists = np.array([timeline.at("node_exists", time_s) > 0 for time_s in times_s.tolist()])
    candidates = balancer.eligible & exists & ~unreachable_nodes(timeline, times_s)
    serving = candidates & has_endpoint if balancer.is_local else candidates

    is_down = has_endpoint.any(axis=1) & ~serving.any(axis=1)
    if not balancer.announcement.implementation:  # if it never served, it works in a way that the input does not show
        is_down &= np.maximum.accumulate(serving.any(axis=1))
    is_at_risk = np.zeros(len(times_s), bool)
    if balancer.may_use_empty_node:  # it is assumed to work at first, so one of the nodes that serve then announces it
        is_at_risk = (serving[0] & ~serving).any(axis=1) & (candidates & ~serving).any(axis=1) & serving.any(axis=1)
    states = np.select([is_down, is_at_risk], [FAILS, MAY_FAIL], WORKS)
    return StateSeries.from_changes(times_s, states) if states.any() else WORKING


def _is_eligible(announcement: Announcement, node: Node) -> bool:
    if announcement.honors_exclusion and EXCLUDE_FROM_LOAD_BALANCERS in node.labels:
        return False
    selectors, speaker = announcement.node_selectors, announcement.speaker
    if selectors and not any(selector.matches(node.labels) for selector in selectors):
        return False
    return speaker is None or (
        selects_node(speaker, node) and not first_untolerated(node.taints, daemon_tolerations(speaker))
    )
