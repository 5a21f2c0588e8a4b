"""Find the nodes of a pool that is to be replaced, and offer new ones that take their place in it."""

from collections.abc import Collection, Sequence
from dataclasses import replace

from gxsim.analysis.fit.buying.offers import Offer, build_offers
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.control_plane.nodes import has_control_plane_label
from gxsim.loader.node_pools.membership import TOPOLOGY_KEY, find_common_taints, find_selected_keys
from gxsim.loader.node_pools.node_sets import find_nodes
from gxsim.loader.nodes.node_shape import LABEL
from gxsim.model.base.notes import Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import Node, is_per_node_label
from gxsim.model.k8s.node_pool import is_instance_label


def find_replaced_nodes(cluster: Cluster, pool: str) -> frozenset[str]:
    """Name the workers of *pool*, which may lack the prefix ``pool/``. Raises ScenarioError if there are none."""
    where = Argument("replace_pool", pool)
    if not cluster.nodes:
        raise ScenarioError(where, "the input has no nodes; use a snapshot, or leave this option out")
    workers = []
    for node in find_nodes(cluster, f"pool/{pool.removeprefix('pool/')}", where).nodes:
        if not (has_control_plane_label(node.labels) or node.name in cluster.api_server_nodes):
            workers.append(node.name)
    if not workers:
        raise ScenarioError(where, "it has only control-plane nodes, which no plan buys; name a pool of workers")
    return frozenset(workers)


def build_pool_offers(shapes: Sequence[str], case: Case, replaced: Collection[str]) -> tuple[list[Offer], list[Note]]:
    """Offer *shapes* in the zones of the nodes *replaced*, with the labels and taints that those share.

    Without shapes, copies of those nodes are offered.
    """
    nodes = tuple(node for node in case.cluster.nodes if node.name in replaced)
    pool_alone = replace(case, cluster=replace(case.cluster, nodes=nodes))
    offers, notes = build_offers(shapes, pool_alone, joins_pool=True)
    labels, taints, selected = _find_pool_labels(nodes), find_common_taints(nodes), find_selected_keys(case.cluster)
    joined = []
    for offer in offers:
        if not offer.like:
            inherited = {key: value for key, value in labels.items() if key not in offer.node.labels}
            fields = [f"{LABEL}{key}={value}" for key, value in inherited.items() if key in selected and value]
            node = replace(offer.node, labels={**inherited, **offer.node.labels}, taints=taints)
            offer = offer._replace(shape=",".join([offer.shape, *fields]), node=node)
        joined.append(offer)
    return joined, notes


def _find_pool_labels(nodes: Sequence[Node]) -> dict[str, str]:
    """Return the labels that all *nodes* share, except those of their machine type, their zone or a single node."""
    labels = {}
    for key, value in nodes[0].labels.items():
        is_of_machine = is_instance_label(key) or is_per_node_label(key) or TOPOLOGY_KEY.fullmatch(key)
        if not is_of_machine and all(node.labels.get(key) == value for node in nodes):
            labels[key] = value
    return labels
