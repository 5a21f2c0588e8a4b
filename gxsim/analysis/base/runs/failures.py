"""The failures that commands try: of nodes, sets of nodes, zones, pods and control-plane components."""

from collections import defaultdict
from collections.abc import Callable, Sequence
from enum import StrEnum
from typing import NamedTuple

import numpy as np

from gxsim.kube.state import ClusterState
from gxsim.kube.state.node_domains import find_zone_domains, group_nodes
from gxsim.model.k8s.node import REGION_LABELS, Node, zone_of
from gxsim.model.k8s.node_pool import find_pool, is_spot
from gxsim.model.spec.model import Model

BEGIN_S = 1.0  # when a failure begins; time 0 records the initial state
MAX_WARM_UP_S = 60.0  # a failure that waits this long for starting pods still counts as immediate


class FailureKind(StrEnum):
    """What fails. The values appear in result tables."""

    NODE = "node"
    NODES = "nodes"
    ZONE = "zone"
    REGION = "region"
    DOMAIN = "domain"  # declared in a Model
    SPOT = "spot"
    CRASH_LOOP = "crash loop"
    ALL_PODS = "all pods"
    COMPONENT = "control plane"


class FailureKey(NamedTuple):
    """The identity of a node or zone failure. Unlike row indices, it survives changes to the cluster."""

    kind: str
    name: str

    @property
    def target(self) -> str:
        """The argument for ``gxsim lose``."""
        return f"{self.kind}/{self.name}"

    @property
    def label(self) -> str:
        """The name in a sentence: ``worker-2`` or ``zone a``."""
        return self.name if self.kind == FailureKind.NODE else f"{self.kind} {self.name}"


class Failure(NamedTuple):
    """One failure. *nodes* and *pods* are rows of the state from which it was enumerated."""

    kind: FailureKind
    name: str
    nodes: tuple[int, ...] = ()
    pods: tuple[int, ...] = ()

    @property
    def key(self) -> FailureKey:
        return FailureKey(self.kind, self.name)

    @property
    def title(self) -> str:
        """The name in result tables, such as ``node worker-2`` or ``crash loop of shop/cart``."""
        if self.pods:
            return f"{self.kind} of {self.name}"
        if self.kind == FailureKind.COMPONENT:
            return f"{self.kind}: {self.name}"
        return f"{self.kind} {self.name}"


def fail_nodes(state: ClusterState, nodes: Sequence[int]) -> Failure:
    """Return the failure of *nodes* at the same moment."""
    kind = FailureKind.NODE if len(nodes) == 1 else FailureKind.NODES
    return Failure(kind, ", ".join(state.nodes[node].name for node in nodes), tuple(nodes))


def node_failures(state: ClusterState) -> list[Failure]:
    """Return one failure per node."""
    return [fail_nodes(state, (node,)) for node in np.flatnonzero(state.node_exists).tolist()]


def zone_failures(state: ClusterState, *, include_only_zone: bool = False) -> list[Failure]:
    """Return one failure per zone. A zone that has every node is left out by default, as nothing would remain."""
    failures = domain_failures(state, FailureKind.ZONE, lambda node: zone_of(node) or None)
    return [failure for failure in failures if include_only_zone or len(failure.nodes) < state.node_exists.sum()]


def list_failure_domains(state: ClusterState, model: Model, region_label: str = "") -> list[Failure]:
    """List what can fail as a whole: each node, then each zone, region and domain that the Model declares.

    Zones and regions count only if there are several, and a declared domain only if some node is outside it.
    *region_label* overrides the node label that defines regions.
    """
    nodes, label = node_failures(state), region_label or find_region_label(state, model)
    zones = [Failure(FailureKind.ZONE, name, rows) for name, rows in find_zone_domains(state).items()]
    regions = domain_failures(state, FailureKind.REGION, lambda node: node.labels.get(label))
    domains = nodes + zones
    if len(regions) > 1:
        domains += regions
    declared = defaultdict[str, set[int]](set)
    for domain in model.failure_domains:
        declared[domain.name].update(node.nodes[0] for node in nodes if domain.has(state.nodes[node.nodes[0]]))
    for name, rows in declared.items():
        if 0 < len(rows) < len(nodes):
            domains.append(Failure(FailureKind.DOMAIN, name, tuple(sorted(rows))))
    return domains


def find_region_label(state: ClusterState, model: Model) -> str:
    """Return the node label that defines regions: the Model's, or else the standard one that the nodes have."""
    if model.network is not None:
        return model.network.region_label
    used = (label for label in REGION_LABELS if any(label in node.labels for node in state.nodes))
    return next(used, REGION_LABELS[0])


def spot_failures(state: ClusterState) -> list[Failure]:
    """Return one failure per node pool with Spot nodes, in which the cloud reclaims all of them at once.

    The Spot nodes of unknown pools count as one.
    """

    def spot_pool(node: Node) -> str | None:
        if not is_spot(node):
            return None
        pool = find_pool(state.cluster.node_pools, node)
        return pool.family if pool else "(unknown)"

    return domain_failures(state, FailureKind.SPOT, spot_pool)


def failures_by_key(state: ClusterState) -> dict[FailureKey, Failure]:
    """Return the failure of every node and every zone, by ``Failure.key``."""
    return {failure.key: failure for failure in (*node_failures(state), *zone_failures(state, include_only_zone=True))}


def domain_failures(state: ClusterState, kind: FailureKind, domain_of: Callable[[Node], str | None]) -> list[Failure]:
    """Return one failure per topology domain, sorted by name. Nodes whose domain is None never fail."""
    return [Failure(kind, name, nodes) for name, nodes in group_nodes(state, domain_of).items()]
