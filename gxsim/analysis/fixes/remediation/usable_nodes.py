"""Find the nodes on which a workload may run at all, however full they are, and the topology spread that suits them."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.scheduler.plugins.taint_toleration import first_untolerated
from gxsim.kube.state import ClusterState
from gxsim.loader.nodes.cloned_nodes import is_pool_taint
from gxsim.model.catalogue.gpu_labels import GPU_NODE_LABELS
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import HOSTNAME, ZONE_LABELS, Node, zone_of
from gxsim.model.k8s.node_pool import SPOT_LABELS, is_spot
from gxsim.model.k8s.pod import PodTemplate

HARD_SPREAD, SOFT_SPREAD = "DoNotSchedule", "ScheduleAnyway"


class SpreadForm(NamedTuple):
    """The ``whenUnsatisfiable`` of a new topology spread, and the labels that it adds to the pod's ``nodeSelector``."""

    when_unsatisfiable: str = HARD_SPREAD
    node_selector: Mapping[str, str] = frozendict()


def find_tolerated_nodes(state: ClusterState, template: PodTemplate) -> set[int]:
    """Return the rows of the nodes whose permanent taints *template* tolerates."""
    return {row for row, node in enumerate(state.nodes) if not (node.taints and list_untolerated_keys(template, node))}


def find_usable_nodes(state: ClusterState, template: PodTemplate) -> set[int]:
    """Return the rows of the nodes that *template* both selects and tolerates."""
    return allowed_nodes(template, state.nodes) & find_tolerated_nodes(state, template)


def choose_spread_form(cluster: Cluster, template: PodTemplate, key: str) -> SpreadForm:
    """Return the strongest topology spread of *template* over the label *key* that blocks no replacement pod.

    The scheduler counts each node that the pod selects and tolerates, even one that has no GPU or is too small for it.
    A domain of such nodes stays empty, so a hard constraint allows only one pod in each other domain. The same holds
    for a zone after the failure of its only suitable node.

    A nodeSelector excludes those nodes. A soft constraint comes last, because a rollout may still put all pods on one
    node, and no autoscaler adds a second domain for it.
    """
    nodes = select_usable_nodes(cluster.nodes, template)
    suitable = [node for node in nodes if _has_resources_for(node, template)]
    unsuitable = [node for node in nodes if key in node.labels and not _has_resources_for(node, template)]
    offered = [node for node in _list_offered_nodes(cluster, template) if _has_resources_for(node, template)]
    counts = Counter(node.labels.get(key) for node in suitable)
    growing = {node.labels.get(key) for node in offered}
    if all(counts[node.labels[key]] > 1 or node.labels[key] in growing for node in unsuitable):
        return SpreadForm()
    if selector := _find_gpu_selector([*suitable, *offered], unsuitable):
        return SpreadForm(HARD_SPREAD, selector)
    awaits_domain = len(counts) < 2 and any(key == HOSTNAME or domain not in counts for domain in growing)
    return SpreadForm(HARD_SPREAD if awaits_domain else SOFT_SPREAD)


def _find_gpu_selector(wanted: Sequence[Node], unwanted: Sequence[Node]) -> dict[str, str]:
    """Return a well-known label that all *wanted* nodes have and no *unwanted* one, or else nothing."""
    for label in GPU_NODE_LABELS if wanted else ():
        value = wanted[0].labels.get(label)
        is_shared = all(node.labels.get(label) == value for node in wanted)
        if value and is_shared and all(node.labels.get(label) != value for node in unwanted):
            return {label: value}
    return {}


def _has_resources_for(node: Node, template: PodTemplate) -> bool:
    requests = template.requests.items()
    return node.has_unknown_size or all(amount <= node.allocatable.get(name, 0) for name, amount in requests)


def _list_offered_nodes(cluster: Cluster, template: PodTemplate) -> list[Node]:
    offered = [offering.node for pool in cluster.node_pools if pool.autoscaler for offering in pool.offerings]
    return select_usable_nodes(offered, template) if offered and not template.names_its_nodes else []


def needs_min_domains(cluster: Cluster, template: PodTemplate, key: str) -> bool:
    """Return True if the nodes for *template* have one value of the label *key*, and an autoscaler can add another.

    A topology spread counts only the domains that have a node. With one, every pod fits, and so no node is added
    (kubernetes.io/docs/concepts/scheduling-eviction/topology-spread-constraints). A soft one has no ``minDomains``.
    """
    new_nodes = _list_offered_nodes(cluster, template)
    if not new_nodes:
        return False
    form = choose_spread_form(cluster, template, key)
    template = replace(template, node_selector={**template.node_selector, **form.node_selector})
    domains = {node.labels.get(key) for node in select_usable_nodes(cluster.nodes, template)}
    if len(domains) != 1 or form.when_unsatisfiable == SOFT_SPREAD:
        return False
    new_nodes = select_usable_nodes(new_nodes, template)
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
