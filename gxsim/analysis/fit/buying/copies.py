"""Choose the nodes to copy when a user asks for more nodes of a pool, a zone or a pattern."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from gxsim.analysis.fit.buying.offers import find_originals
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.node_pools.capacity import node_capacity
from gxsim.loader.files.size_limits import MAX_NODES
from gxsim.loader.node_pools.node_sets import find_nodes, split_node_set
from gxsim.loader.nodes.typed_nodes import ExistingNode, spread_over_zones
from gxsim.loader.nodes.zone_labels import move_to_zone
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import Node, zone_of
from gxsim.model.k8s.node_pool import NODE_COUNT, NodePool, find_pool
from gxsim.model.spec.model import FailureDomain
from gxsim.simulation.reasons.pools import format_limit


def choose_copied_nodes(
    shape: str,
    where: Argument,
    cluster: Cluster,
    domains: Sequence[FailureDomain] = (),
    earlier: Sequence[Node] = (),
) -> list[Node]:
    """Return the node to copy for each new node of a *shape* such as ``pool/web,count=2``, or [] for other shapes.

    New nodes have the commonest shape of the named ones, and go to the zones with the fewest of them. With ``zone=``,
    they all go there, and the returned nodes have its labels. Copies of the nodes *earlier* count as present. Raises
    ScenarioError if the shape is invalid or exceeds the limit of a pool.
    """
    text, fields = split_node_set(shape)
    if not text:
        return []
    count, zone = fields.pop("count", "1"), fields.pop("zone", "")
    if fields or not count.isdecimal() or not 0 < int(count) <= MAX_NODES:
        raise ScenarioError(where, f"expected {text} or {text},count=2,zone=b")
    nodes = find_nodes(cluster, text, where, domains=domains).nodes
    originals = {zone: _choose_for_zone(nodes, zone, cluster)} if zone else find_originals(nodes, cluster)
    present = [ExistingNode.from_node(node) for node in (*nodes, *(node for node in earlier if node in nodes))]
    copied = [originals[name] for name in spread_over_zones(originals, present, int(count)).elements()]
    for pool in cluster.node_pools:
        if pool.autoscaler and any(find_pool(cluster.node_pools, node) is pool for node in copied):
            _check_limits(pool, [*cluster.nodes, *earlier, *copied], where)
    return copied


def _choose_for_zone(nodes: Sequence[Node], zone: str, cluster: Cluster) -> Node:
    """Return the one of *nodes* to copy in *zone*. If none is there, it comes from another zone."""
    local = [node for node in nodes if zone_of(node) == zone]
    original = next(iter(find_originals(local or nodes, cluster).values()))
    return original if local else replace(original, labels=move_to_zone(original.labels, zone, cluster.nodes))


def _check_limits(pool: NodePool, nodes: Sequence[Node], where: Argument) -> None:
    total = Counter({NODE_COUNT: pool.unregistered})
    for node in filter(pool.has, nodes):
        total.update(node_capacity(node))
    for resource, limit in (pool.limits or {}).items():
        if total[resource] > limit:
            amount = format_limit(resource, limit) + (" of memory" if resource == "memory" else "")
            problem = f"pool {pool.name} would exceed its limit of {amount}"
            raise ScenarioError(where, f"{problem}; raise the limit, or copy one of its nodes by name")
