"""Divide the nodes of a cluster into pools. Every capacity command uses this one definition.

Tainted control-plane nodes form one pool. Any other node belongs to the pool that its cloud, its autoscaler or the
Model names, and node groups that differ only by zone share a pool. The remaining nodes are grouped by their permanent
taints and by the labels that pods select them by. Zone and size never split a pool.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import NamedTuple

import numpy as np

from gxsim.kube.state import ClusterState
from gxsim.loader.control_plane.nodes import CONTROL_PLANE_LABELS, has_control_plane_label, is_control_plane_label
from gxsim.loader.node_pools.node_groups import GROUP_LABELS
from gxsim.loader.nodes.cloned_nodes import is_pool_taint
from gxsim.loader.nodes.machine_types import TYPE_LABELS
from gxsim.loader.nodes.node_shape import SOURCE
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import SAVED_POOL, Node, Taint, is_extended, is_per_node_label, zone_of
from gxsim.model.k8s.node_pool import NODE_POOL_LABEL, NodePool, find_pool, is_instance_label, is_spot
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import Requirement
from gxsim.util.grouping import group_by
from gxsim.util.sharing import SharedResults

CONTROL_PLANE, WORKERS = "control-plane", "workers"  # the names of pools that no label names
TOPOLOGY_KEY = re.compile(r"(topology|failure-domain)\..*/(zone|region)")  # such as topology.ebs.csi.aws.com/zone
_WORKER_ROLE = "node-role.kubernetes.io/worker"
SEPARATORS = "-_."


@dataclass(frozen=True, slots=True, kw_only=True)
class Pool:
    """Nodes that take the same pods.

    Attributes
    ----------
    name
        Unique in the cluster, and without commas or spaces.
    nodes
        The rows of its nodes in the state, whether they are Ready or not.
    zones
        The zones of its nodes. "" stands for nodes without one.
    is_control_plane
        True for the tainted control-plane nodes. Untainted ones count as workers.
    taints
        The permanent taints that all its nodes have, except those with the effect PreferNoSchedule.
    groups
        The Karpenter NodePool or the node groups that manage it. A GKE pool has one group per zone.
    parts
        The subsets of its nodes that have a name of their own, by which Suites may refer to them. These are its zonal
        node groups, or control-plane nodes without a role label.
    is_part
        True for such a subset.
    """

    name: str
    nodes: tuple[int, ...]
    zones: tuple[str, ...]
    is_control_plane: bool
    taints: tuple[Taint, ...]
    groups: tuple[NodePool, ...]
    parts: tuple[Pool, ...] = ()
    is_part: bool = False

    @property
    def is_autoscaled(self) -> bool:
        return any(group.autoscaler for group in self.groups)


def find_pools(state: ClusterState) -> list[Pool]:
    """Return the pools of the existing nodes of *state* by name, with the control plane last."""
    rows = np.flatnonzero(state.node_exists).tolist()
    members = defaultdict[str, list[int]](list)
    part_members = defaultdict[_Membership, list[int]](list)
    for row, membership in zip(rows, _assign_nodes([state.nodes[row] for row in rows], state.cluster), strict=True):
        members[membership.pool].append(row)
        if membership.part:
            part_members[membership].append(row)
    pools = []
    for name, pool_rows in members.items():
        parts = []
        for membership in sorted(membership for membership in part_members if membership.pool == name):
            parts.append(replace(_build_pool(state, membership.part, part_members[membership]), is_part=True))
        pools.append(replace(_build_pool(state, name, pool_rows), parts=tuple(parts)))
    return sorted(pools, key=lambda pool: (pool.is_control_plane, pool.name))


def name_pools(nodes: Sequence[Node], cluster: Cluster) -> list[str]:
    """Return the name of the pool of each of *nodes*, given the pods and node groups of *cluster*."""
    return [membership.pool for membership in _assign_nodes(nodes, cluster)]


def group_by_pool(nodes: Sequence[Node], cluster: Cluster) -> dict[str, list[Node]]:
    """Return the *nodes* of each pool, and of each of its parts, by name."""
    pools, parts = defaultdict[str, list[Node]](list), defaultdict[str, list[Node]](list)
    for node, membership in zip(nodes, _assign_nodes(nodes, cluster), strict=True):
        pools[membership.pool].append(node)
        if membership.part:
            parts[membership.part].append(node)
    return {**parts, **pools}


def find_pool_labels(node: Node, cluster: Cluster) -> dict[str, str]:
    """Return the labels that put *node* into its pool. Unlike the pool's name, they do not change with later nodes."""
    needs = _POD_NEEDS.get(Cluster, (cluster.workloads, cluster.pods), partial(_find_pod_needs, cluster))
    rules = [rule for rule in needs.requirements if _can_split_pools(rule.key)]
    peers = [other for other in cluster.nodes if _find_blocking_taints(other) == _find_blocking_taints(node)]
    selected = {rule.key for rule in _find_selecting_rules(node, rules)}
    splitting = {key for key in selected if any(peer.labels.get(key) != node.labels[key] for peer in peers)}
    return {key: node.labels[key] for key in (NODE_POOL_LABEL, *GROUP_LABELS, *sorted(splitting)) if key in node.labels}


def is_tainted_control_plane(node: Node, cluster: Cluster) -> bool:
    """Return True for a control-plane node of *cluster* that keeps ordinary pods off."""
    if node.name in cluster.api_server_nodes and _find_blocking_taints(node):
        return True
    return _is_marked_as_control_plane(node)


def find_selected_keys(cluster: Cluster) -> set[str]:
    """Return the label keys in the node selectors and required node affinities of all pods of *cluster*."""
    return {rule.key for template in cluster.templates for rule in list_node_requirements(template)}


def list_node_requirements(template: PodTemplate) -> Iterator[Requirement]:
    """Yield the expressions of the node selector and the required node affinity of *template*."""
    yield from (Requirement(key, "In", (value,)) for key, value in template.node_selector.items())
    for term in template.node_affinity.terms if template.node_affinity else ():
        yield from term.expressions


class _NodeKind(NamedTuple):
    taints: tuple[Taint, ...]
    selecting_rules: frozenset[Requirement]


class _Membership(NamedTuple):
    pool: str
    part: str = ""


class _PodNeeds(NamedTuple):
    requirements: set[Requirement]
    resources: set[str]


_POD_NEEDS = SharedResults[type, _PodNeeds]()  # Each node that joins makes a new Cluster with the same pods.


def _build_pool(state: ClusterState, name: str, rows: Sequence[int]) -> Pool:
    nodes = [state.nodes[row] for row in rows]
    return Pool(
        name=name,
        nodes=tuple(rows),
        zones=tuple(sorted(set(map(zone_of, nodes)))),
        is_control_plane=all(is_tainted_control_plane(node, state.cluster) for node in nodes),
        taints=find_common_taints(nodes),
        groups=tuple(group for group in state.cluster.node_pools if any(map(group.has, nodes))),
    )


def _assign_nodes(nodes: Sequence[Node], cluster: Cluster) -> list[_Membership]:
    """Return the pool of each of *nodes*, and its part of that pool.

    A node made from a shape has no group label. It joins the largest named pool that takes the same pods.
    """
    needs = _POD_NEEDS.get(Cluster, (cluster.workloads, cluster.pods), partial(_find_pod_needs, cluster))
    rules = [rule for rule in needs.requirements if _can_split_pools(rule.key)]
    kinds = [_NodeKind(_find_blocking_taints(node), _find_selecting_rules(node, rules)) for node in nodes]
    names = [_read_pool_name(node, cluster.node_pools) for node in nodes]
    is_control_plane = [is_tainted_control_plane(node, cluster) for node in nodes]
    named_workers = [index for index, name in enumerate(names) if name and not is_control_plane[index]]
    named_kinds = {kinds[index] for index in named_workers}
    joining, unnamed = list[int](), list[int]()
    for index, node in enumerate(nodes):
        if not names[index]:
            can_join = node.source == SOURCE and kinds[index] in named_kinds
            (joining if can_join else unnamed).append(index)
    for index, name in zip(unnamed, _name_by_kind([(nodes[index], kinds[index]) for index in unnamed]), strict=True):
        names[index] = name

    group_members = defaultdict[str, list[Node]](list)
    for index in named_workers:
        group_members[names[index]].append(nodes[index])
    zonal_groups = _find_zonal_groups(group_members, cluster, needs)
    taken = {CONTROL_PLANE, *names, *(group.family for group in cluster.node_pools)}
    joint_names = merge_zonal_groups(zonal_groups, taken)
    memberships = []
    for index, name in enumerate(names):
        pool = CONTROL_PLANE if is_control_plane[index] else joint_names.get(name, name)
        memberships.append(_Membership(pool, part="" if pool == name else name))

    pool_sizes = Counter((kinds[index], memberships[index].pool) for index in named_workers)
    zonal_parts = {
        (joint_names[group.name], group.zone): group.name for group in zonal_groups if group.name in joint_names
    }
    for index in joining:
        pool = next(pool for (kind, pool), _ in pool_sizes.most_common() if kind == kinds[index])
        memberships[index] = _Membership(pool, zonal_parts.get((pool, zone_of(nodes[index])), ""))
    for index, node in enumerate(nodes):
        if saved := node.annotations.get(SAVED_POOL):
            memberships[index] = _Membership(saved)
    return memberships


def _name_by_kind(nodes: Sequence[tuple[Node, _NodeKind]]) -> list[str]:
    """Name the pools of *nodes* after their taints, and the labels that pods select them by."""
    # A label that all nodes with the same taints share, such as the operating system, says nothing about a pool.
    shared: dict[tuple[Taint, ...], frozenset[Requirement]] = {}
    for _, (taints, selecting) in nodes:
        shared[taints] = shared.get(taints, selecting) & selecting
    names = []
    for node, (taints, selecting) in nodes:
        labels = {rule.key: node.labels[rule.key] for rule in selecting - shared[taints]}
        names.append(_format_name({taint.key: taint.value for taint in taints} | labels))
    return names


def _find_zonal_groups(members: Mapping[str, Sequence[Node]], cluster: Cluster, needs: _PodNeeds) -> list[ZonalGroup]:
    """Describe those node groups that lie in one zone, given the *members* of each and the *needs* of pods."""
    # A pod that selects an instance type tells groups apart, although it does not split one.
    rules = [rule for rule in needs.requirements if _can_split_pools(rule.key) or _is_size_label(rule.key)]
    zonal_groups = []
    for name, nodes in members.items():
        managers = [group for group in cluster.node_pools if group.family == name]
        # A Karpenter NodePool may have all its nodes in one zone by chance.
        zones = {*map(zone_of, nodes), *(offering.zone for group in managers for offering in group.offerings)}
        if len(zones) > 1 or not zone_of(nodes[0]):
            continue
        selecting = frozenset.intersection(*(_find_selecting_rules(node, rules) for node in nodes))
        offered = {resource for node in nodes for resource, amount in node.allocatable.items() if amount}
        devices = frozenset(filter(is_extended, offered & needs.resources))
        shapes = frozenset((round_shape(node), is_spot(node)) for node in nodes)
        is_autoscaled = any(group.autoscaler for group in managers)
        admits = find_common_taints(nodes), selecting, devices
        zonal_groups.append(ZonalGroup(name, zone_of(nodes[0]), admits, machines=(shapes, is_autoscaled)))
    return zonal_groups


def _is_marked_as_control_plane(node: Node) -> bool:
    """Return True for a tainted node with the label or the taint of a control-plane role."""
    taints = _find_blocking_taints(node)
    if not taints:
        return False
    return has_control_plane_label(node.labels) or any(taint.key in CONTROL_PLANE_LABELS for taint in taints)


def _read_pool_name(node: Node, groups: tuple[NodePool, ...]) -> str:
    """Return the name that the role, a group label or a declared pool gives to the pool of *node*, or ""."""
    if _is_marked_as_control_plane(node):
        return CONTROL_PLANE
    if group := find_pool(groups, node):
        return group.family
    return next((node.labels[key] for key in (NODE_POOL_LABEL, *GROUP_LABELS) if key in node.labels), "")


def _find_blocking_taints(node: Node) -> tuple[Taint, ...]:
    blocking = (taint for taint in node.taints if taint.effect != "PreferNoSchedule")
    return tuple(sorted(taint for taint in blocking if is_pool_taint(taint.key)))


def find_common_taints(nodes: Sequence[Node]) -> tuple[Taint, ...]:
    """Return the permanent taints that keep pods off all *nodes*."""
    return tuple(sorted(set.intersection(*(set(_find_blocking_taints(node)) for node in nodes))))


def _find_pod_needs(cluster: Cluster) -> _PodNeeds:
    """Collect what pods require of nodes. DaemonSets are left out, as they follow the nodes that there are."""
    templates = [workload.template for workload in cluster.workloads if workload.kind != "DaemonSet"]
    templates += [pod.template for pod in cluster.pods if not (pod.owner and pod.owner.kind == "DaemonSet")]
    selective = (template for template in templates if template.node_selector or template.node_affinity)
    return _PodNeeds(
        {rule for template in selective for rule in list_node_requirements(template)},
        {resource for template in cluster.templates for resource in template.requests},
    )


def _can_split_pools(key: str) -> bool:
    """Return False for the label of a zone, a size or a single node, and for the roles that all workers may have."""
    is_role = key == _WORKER_ROLE or is_control_plane_label(key, "")
    return not (_is_size_label(key) or is_role or TOPOLOGY_KEY.fullmatch(key) or is_per_node_label(key))


def _is_size_label(key: str) -> bool:
    return key in TYPE_LABELS or is_instance_label(key)


def _find_selecting_rules(node: Node, rules: Collection[Requirement]) -> frozenset[Requirement]:
    """Return the *rules* that treat *node* differently from a node without labels."""
    return frozenset(rule for rule in rules if rule.matches(node.labels) != rule.matches({}))


def _format_name(values: Mapping[str, str]) -> str:
    """Join taints and labels into a name such as ``dedicated=db+ssd``."""
    words = set[str]()
    for key, value in values.items():
        short_key = key.rpartition("/")[2]
        words.add(short_key if value in ("", "true") else f"{short_key}={value}")
    return "+".join(sorted(words)) or WORKERS


def round_shape(node: Node) -> tuple[int, int]:
    """Return the CPU of *node* and its memory in GiB. Equal machines report slightly different memory."""
    return node.allocatable.get("cpu", 0), round(node.allocatable.get("memory", 0) / 2**30)


# ---- node groups that differ only by zone ---------------------------------------------------------------------------
# kOps creates one instance group for each zone, and AWS advises the same for pods with EBS volumes. Pods move freely
# between such groups, so measuring each alone would find that none survives the failure of its zone.


class ZonalGroup(NamedTuple):
    """A node group whose nodes are all in one ``zone``.

    Groups with equal ``admits`` take the same pods. Those with equal ``machines`` have the same kinds of node.
    """

    name: str
    zone: str
    admits: Hashable
    machines: Hashable


def merge_zonal_groups(groups: Sequence[ZonalGroup], taken: Collection[str]) -> dict[str, str]:
    """Return the name of the joint pool of each of the *groups* that has one. It is none of the names in *taken*.

    Groups that take the same pods form a pool if their names differ only by zone, as ``nodes-1a`` and ``nodes-1b`` do.
    That pool is ``nodes``. Groups with unrelated names must have equal machines too, and their names are joined by +.
    """
    stem_counts = Counter(strip_zone(group.name, group.zone) for group in groups)
    namesakes = group_by(groups, lambda group: (strip_zone(group.name, group.zone), group.admits))
    pool_names: dict[str, str] = {}
    for (stem, _), members in namesakes.items():
        if _has_one_per_zone(members):
            is_unambiguous = stem and stem not in taken and stem_counts[stem] == len(members)
            name = stem if is_unambiguous else _join_names(members)
            pool_names |= {group.name: name for group in members}

    others = (group for group in groups if group.name not in pool_names)
    lookalikes = group_by(others, lambda group: (group.admits, group.machines))
    for members in filter(_has_one_per_zone, lookalikes.values()):
        pool_names |= {group.name: _join_names(members) for group in members}
    return pool_names


def can_be_part_of(pool_name: str, group_name: str, zone: str) -> bool:
    """Return True if ``merge_zonal_groups`` could give *pool_name* to a pool with this group in *zone*."""
    return pool_name == strip_zone(group_name, zone) or group_name in pool_name.split("+")


def strip_zone(name: str, zone: str) -> str:
    """Remove the longest ending of *zone* that ends a word of *name*, as in ``ng-1a`` for ``eu-west-1a``."""
    for start in range(len(zone)):
        if match := re.fullmatch(rf"(.*){re.escape(zone[start:])}([{SEPARATORS}].*)?", name):
            return (match[1].rstrip(SEPARATORS) + (match[2] or "")).strip(SEPARATORS)
    return name


def _has_one_per_zone(groups: Sequence[ZonalGroup]) -> bool:
    """Return True for several groups in different zones. Two in one zone exist for some other reason."""
    return len(groups) > 1 and len({group.zone for group in groups}) == len(groups)


def _join_names(groups: Sequence[ZonalGroup]) -> str:
    return "+".join(sorted(group.name for group in groups))
