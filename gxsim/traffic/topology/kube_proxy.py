"""Select the endpoints of a Service that kube-proxy uses on each node.

Source: CategorizeEndpoints and topologyModeFromHints in kubernetes pkg/proxy/topology.go. ``topology-mode: Auto`` is
not modelled, because its hints depend on their own history.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.volume_drivers import ZONE

ANYWHERE, LOCAL, SAME_ZONE, SAME_NODE = "Cluster", "Local", "PreferSameZone", "PreferSameNode"
DISTRIBUTIONS = {"PreferClose": SAME_ZONE, SAME_ZONE: SAME_ZONE, SAME_NODE: SAME_NODE}
NO_ZONE = -1


@dataclass(frozen=True, slots=True, kw_only=True)
class EndpointSlices:
    """The EndpointSlices of a Service as a caller knows them.

    All arrays are (periods, pods), with one row per period without changes. ``terminating`` marks the pods that are
    terminating but still serving.
    """

    ready: NDArray
    terminating: NDArray
    node: NDArray

    def at(self, epochs: NDArray) -> EndpointSlices:
        """Return the EndpointSlices of the periods with the indices *epochs*."""
        return EndpointSlices(ready=self.ready[epochs], terminating=self.terminating[epochs], node=self.node[epochs])


def routing_policy(service: Service, *, external: bool) -> str:
    """Return the traffic policy or distribution of *service*, for *external* callers or for pods."""
    if service.headless:
        return ANYWHERE
    if (service.external_traffic_policy if external else service.internal_traffic_policy) == LOCAL:
        return LOCAL
    return DISTRIBUTIONS.get(service.traffic_distribution, ANYWHERE)


def zone_ids(nodes: Sequence[Node]) -> NDArray:
    """Return an integer for the zone of each node, or ``NO_ZONE`` if it has no zone label."""
    numbers = {"": NO_ZONE}
    return np.array([numbers.setdefault(node.labels.get(ZONE, ""), len(numbers)) for node in nodes], np.int64)


def routing_groups(policy: str, zones: NDArray, hosts: NDArray) -> NDArray:
    """Return a group number per node. Nodes in one group use the same endpoints under *policy*.

    *hosts* are the row indices of the nodes that ever have an endpoint.
    """
    nodes = np.arange(len(zones))
    by_zone = zones if policy in (SAME_ZONE, SAME_NODE) else np.zeros_like(zones)
    return np.where(np.isin(nodes, hosts), NO_ZONE - 1 - nodes, by_zone) if policy in (LOCAL, SAME_NODE) else by_zone


def usable_endpoints(
    slices: EndpointSlices, policy: str = ANYWHERE, *, node: int = 0, zones: NDArray | None = None
) -> NDArray:
    """Return a (periods, pods) mask of the endpoints that *node* routes to under the traffic *policy*.

    These are the ready ones, or else those that are terminating but still serving. *zones* has the zone ID of each
    node.
    """
    here = slices.node == node
    if policy == LOCAL:
        return _first_nonempty(slices.ready & here, slices.terminating & here)
    preferred = [slices.ready & here] if policy == SAME_NODE else []
    if policy != ANYWHERE and zones is not None:
        zone = zones[slices.node]
        all_hinted = ~(slices.ready & (zone == NO_ZONE)).any(axis=1, keepdims=True)
        preferred.append(slices.ready & (zone == zones[node]) & all_hinted)
    return _first_nonempty(*preferred, slices.ready, slices.terminating)


def _first_nonempty(*choices: NDArray) -> NDArray:
    """Pick, for each row, the first of the (periods, pods) masks *choices* that selects any pod."""
    chosen = choices[0]
    for choice in choices[1:]:
        chosen = np.where(chosen.any(axis=1, keepdims=True), chosen, choice)
    return chosen
