"""Find the nodes on which a workload may run at all, however full they are."""

from collections.abc import Sequence
from dataclasses import replace

from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.scheduler.plugins.taint_toleration import first_untolerated
from gxsim.kube.state import ClusterState
from gxsim.loader.nodes.cloned_nodes import is_pool_taint
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import HOSTNAME, ZONE_LABELS, Node, zone_of
from gxsim.model.k8s.node_pool import SPOT_LABELS, is_spot
from gxsim.model.k8s.pod import PodTemplate


def find_tolerated_nodes(state: ClusterState, template: PodTemplate) -> set[int]:
    """Return the rows of the nodes whose permanent taints *template* tolerates."""
    return {row for row, node in enumerate(state.nodes) if not (node.taints and list_untolerated_keys(template, node))}


def find_usable_nodes(state: ClusterState, template: PodTemplate) -> set[int]:
    """Return the rows of the nodes that *template* both selects and tolerates."""
    return allowed_nodes(template, state.nodes) & find_tolerated_nodes(state, template)


def needs_min_domains(cluster: Cluster, template: PodTemplate, key: str) -> bool:
    """Return True if the nodes for *template* have one value of the label *key*, and an autoscaler can add another.

    A topology spread counts only the domains that have a node. With one, every pod fits, and so no node is added
    (kubernetes.io/docs/concepts/scheduling-eviction/topology-spread-constraints).
    """
    offered = [offering.node for pool in cluster.node_pools if pool.autoscaler for offering in pool.offerings]
    if not offered or template.names_its_nodes:
        return False
    domains = {node.labels.get(key) for node in select_usable_nodes(cluster.nodes, template)}
    if len(domains) != 1:
        return False
    new_nodes = select_usable_nodes(offered, template)
    return any(key == HOSTNAME or node.labels.get(key) not in domains for node in new_nodes)


def select_usable_nodes(nodes: Sequence[Node], template: PodTemplate) -> list[Node]:
    """Return those of *nodes* that *template* both selects and tolerates. They need not exist yet."""
    selected = (nodes[row] for row in sorted(allowed_nodes(template, nodes)))
    return [node for node in selected if not list_untolerated_keys(template, node)]


def list_untolerated_keys(template: PodTemplate, node: Node) -> tuple[str, ...]:
    """Return the keys of the node's permanent taints that *template* does not tolerate."""
    permanent = (taint for taint in node.taints if is_pool_taint(taint.key))
    return tuple(sorted({taint.key for taint in permanent if first_untolerated([taint], template.tolerations)}))


def lacks_on_demand_node(state: ClusterState, template: PodTemplate) -> bool:
    """Return True if only Spot nodes take a pod of *template*, although it does not ask for them."""
    nodes = [state.nodes[row] for row in find_usable_nodes(state, template)]
    on_demand = [replace(node, labels={k: v for k, v in node.labels.items() if k not in SPOT_LABELS}) for node in nodes]
    return all(map(is_spot, nodes)) and bool(allowed_nodes(template, on_demand))


def selects_one_zone(state: ClusterState, template: PodTemplate) -> bool:
    """Return True if *template* would select none of its nodes if they were in another zone."""
    nodes = [state.nodes[row] for row in find_usable_nodes(state, template)]
    zones = {"a zone that no rule names"}
    for term in template.node_affinity.terms if template.node_affinity else ():
        zones.update(zone for rule in term.expressions if rule.key in ZONE_LABELS for zone in rule.values)
    for zone in zones.difference(map(zone_of, nodes)):
        labels = dict.fromkeys(ZONE_LABELS, zone)
        if allowed_nodes(template, [replace(node, labels={**node.labels, **labels}) for node in nodes]):
            return False
    return True
