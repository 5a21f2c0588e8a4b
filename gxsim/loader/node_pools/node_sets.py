"""Resolve the text by which a user names nodes. Every command and document uses ``find_nodes`` for this.

- ``worker-2`` or ``node/worker-2`` is one node. Its DNS domain may be left out.
- ``pool/NAME``, ``zone/NAME``, ``region/NAME`` and ``domain/NAME`` are all nodes of that pool or location.
- ``node/m6i.xlarge`` and ``node/spot`` are all nodes of that machine type or capacity type.
- A name with ``*`` is a pattern, as in ``worker-*`` or ``pool/gpu-*``.

The prefix of a pool is required, because pools are often named after the workloads that they run.
"""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from fnmatch import fnmatchcase

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import as_list, expected_names, nearest_name, suggest_name
from gxsim.loader.node_pools.membership import group_by_pool
from gxsim.loader.nodes.cloned_nodes import clone_node_documents, documents_by_name, is_clone_shape, parse_clone_shape
from gxsim.loader.nodes.machine_types import machine_type_of
from gxsim.loader.nodes.node_shape import EXAMPLE, TYPE, split_shape
from gxsim.loader.nodes.typed_nodes import ExistingNode, resolve_machine_type
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import REGION_LABELS, ZONE_LABELS, Node
from gxsim.model.k8s.node_names import is_short_node_name, shorten_node_names
from gxsim.model.k8s.node_pool import SPOT_LABELS, NodePool
from gxsim.model.spec.model import FailureDomain
from gxsim.util.units import counted

SPOT_WORD, WORD_SEPARATOR = "spot", "+"


class NodeSetKind(StrEnum):
    """What the nodes of a NodeSet have in common."""

    NODE = "Node"
    POOL = "Pool"
    ZONE = "Zone"
    REGION = "Region"
    DOMAIN = "FailureDomain"  # defined in a Model
    PATTERN = "Nodes"  # they match a pattern or a machine type


PREFIXES = {  # the usual spelling comes first
    NodeSetKind.NODE: ("node", "no", "nodes"),
    NodeSetKind.POOL: ("pool", "pools"),
    NodeSetKind.ZONE: ("zone", "zones"),
    NodeSetKind.REGION: ("region", "regions"),
    NodeSetKind.DOMAIN: ("domain", "domains", "failuredomain", "failuredomains"),
}
_LOCATION_LABELS = {NodeSetKind.ZONE: ZONE_LABELS, NodeSetKind.REGION: REGION_LABELS}


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeSet:
    """The ``nodes`` that one text names, in the order of the cluster. The ``name`` of a pattern is that whole text.

    ``groups`` are the NodePools and node groups of the named pools, which go when those are retired.
    """

    kind: NodeSetKind
    name: str
    nodes: tuple[Node, ...]
    groups: tuple[NodePool, ...] = ()

    @property
    def node_names(self) -> tuple[str, ...]:
        return tuple(node.name for node in self.nodes)

    @property
    def label(self) -> str:
        return describe_node_set(self.kind, self.name, len(self.nodes))


def describe_node_set(kind: NodeSetKind, name: str, node_count: int) -> str:
    """Name a NodeSet as a sentence does: ``worker-2``, ``pool jobs (3 nodes)`` or ``web-* (2 nodes)``."""
    if kind is NodeSetKind.NODE:
        return name
    noun = "" if kind is NodeSetKind.PATTERN else f"{PREFIXES[kind][0]} "
    return f"{noun}{name} ({counted(node_count, 'node')})"


def find_nodes(
    cluster: Cluster,
    text: str,
    where: Argument | str = "",
    *,
    domains: Sequence[FailureDomain] = (),
    among: Sequence[Node] | None = None,
    allow_empty: bool = False,
) -> NodeSet:
    """Return the nodes of *cluster* that *text* names. Raises ScenarioError at *where* if there are none.

    *domains* are the Model's failure domains. *among* replaces the nodes of the cluster, as a run adds further ones.
    With *allow_empty*, the text may name a pool that is scaled to zero.
    """
    where, nodes = where or text, cluster.nodes if among is None else among
    kind, name = split_prefix(text)
    if kind in (None, NodeSetKind.NODE):
        return _find_by_name(cluster, nodes, text, where)
    if kind is NodeSetKind.DOMAIN and "*" not in name:
        rows = failure_domain_nodes(name, domains, nodes, str(where))
        return NodeSet(kind=kind, name=name, nodes=tuple(nodes[row] for row in rows))
    assert kind is not None
    members = _group_nodes(kind, cluster, nodes, domains)
    matching = _match_names(kind, name, list(members), where)
    chosen = {node.name for match in matching for node in members[match]}
    if not (chosen or allow_empty):
        raise ScenarioError(where, f"{PREFIXES[kind][0]} {matching[0]} has no nodes")
    groups = _find_groups(cluster, nodes, matching, chosen) if kind is NodeSetKind.POOL else ()
    selected = tuple(node for node in nodes if node.name in chosen)
    if len(matching) > 1:
        return NodeSet(kind=NodeSetKind.PATTERN, name=text, nodes=selected, groups=groups)
    return NodeSet(kind=kind, name=matching[0], nodes=selected, groups=groups)


def find_one_node(
    cluster: Cluster, text: str, where: Argument | str = "", *, among: Sequence[Node] | None = None
) -> Node:
    """Like ``find_nodes``, for a question about a single node."""
    nodes = find_nodes(cluster, text, where, among=among).nodes
    if len(nodes) > 1:
        raise ScenarioError(where or text, f"matches {len(nodes)} nodes; name one, such as {nodes[0].name}")
    return nodes[0]


def is_node_set(text: str) -> bool:
    """Return True if *text* can only name nodes by a prefix or a pattern, whereas a bare word may name anything."""
    return split_prefix(text)[0] is not None or ("*" in text and "/" not in text and "=" not in text)


def names_several_nodes(text: str) -> bool:
    """Return True for a pool, a location or a pattern, as opposed to the name of a node or a machine type."""
    return is_node_set(text) and ("*" in text or split_prefix(text)[0] is not NodeSetKind.NODE)


def split_node_set(shape: str) -> tuple[str, dict[str, str]]:
    """Split a node shape such as ``pool/web,count=2`` into the nodes to copy and its other fields.

    The text is "" if the shape names no pool, location or pattern.
    """
    parts = [part.strip() for part in shape.split(",")]
    for part in parts:
        if names_several_nodes(text := part.removeprefix("like=")):
            others = ",".join(other for other in parts if other != part)
            return text, dict(split_shape(others)) if others else {}
    return "", {}


def find_copied_node(shape: Argument, node_names: Collection[str]) -> str:
    """Return the node that *shape* names, alone or with ``like``, or "". Raises ScenarioError if it is ambiguous."""
    fields = dict(split_shape(shape.value))
    return _match_node_name(fields.get("like", fields.get(TYPE, "")).removeprefix("node/"), node_names, shape)


def split_prefix(text: str) -> tuple[NodeSetKind | None, str]:
    """Split ``pool/web`` into its kind and name. The kind is None for a text without such a prefix."""
    word, slash, name = text.partition("/")
    for kind, spellings in PREFIXES.items():
        if slash and word.lower() in spellings:
            return kind, name
    return None, text


def _find_by_name(cluster: Cluster, nodes: Sequence[Node], text: str, where: Argument | str) -> NodeSet:
    """Return the node with this name, or else those that match it as a pattern or a machine type."""
    prefix, name = split_prefix(text)
    by_name = {node.name: node for node in nodes}
    if full_name := _match_node_name(name, by_name, where):
        return NodeSet(kind=NodeSetKind.NODE, name=full_name, nodes=(by_name[full_name],))
    if "*" in name:
        short_names = shorten_node_names(by_name)
        matching = [node for node in nodes if fnmatchcase(node.name, name) or fnmatchcase(short_names[node.name], name)]
    else:
        matching = [node for node in nodes if prefix and matches_node_words(name, node.labels)]
    if len(matching) == 1:
        return NodeSet(kind=NodeSetKind.NODE, name=matching[0].name, nodes=tuple(matching))
    if matching:
        return NodeSet(kind=NodeSetKind.PATTERN, name=text, nodes=tuple(matching))
    problem = f"no node matches {name!r}" if "*" in name else f"node {name!r} not found"
    raise ScenarioError(where, f"{problem}; {_suggest_node(cluster, nodes, name)}")


def _match_node_name(name: str, node_names: Collection[str], where: Argument | str) -> str:
    """Return the one of *node_names* with this full or short *name*, or "". Raises ScenarioError for several."""
    if name in node_names:
        return name
    candidates = sorted(full_name for full_name in node_names if is_short_node_name(name, full_name))
    if len(candidates) > 1:
        raise ScenarioError(where, f"matches {len(candidates)} nodes; use {' or '.join(candidates)}")
    return candidates[0] if candidates else ""


def _suggest_node(cluster: Cluster, nodes: Sequence[Node], name: str) -> str:
    """Return an error hint with the pool or zone that has this *name*, or else the closest node."""
    for kind in (NodeSetKind.POOL, NodeSetKind.ZONE):
        if name in _group_nodes(kind, cluster, nodes, ()):
            return f"did you mean '{PREFIXES[kind][0]}/{name}'?"
    names = [node.name for node in nodes]
    short_names = list(shorten_node_names(names).values())
    return suggest_name(name, names if nearest_name(name, names) else short_names)


def _group_nodes(
    kind: NodeSetKind, cluster: Cluster, nodes: Sequence[Node], domains: Sequence[FailureDomain]
) -> dict[str, list[Node]]:
    """Return the *nodes* of each pool, zone, region or failure domain, by its name."""
    if kind is NodeSetKind.POOL:
        scaled_to_zero = {group.family: list[Node]() for group in cluster.node_pools if not any(map(group.has, nodes))}
        return scaled_to_zero | group_by_pool(nodes, cluster)
    if kind is NodeSetKind.DOMAIN:
        return {domain.name: [node for node in nodes if domain.has(node)] for domain in domains}
    members = defaultdict[str, list[Node]](list)
    for node in nodes:
        if label := next(filter(node.labels.get, _LOCATION_LABELS[kind]), None):
            members[node.labels[label]].append(node)
    return members


def _match_names(kind: NodeSetKind, name: str, known: Sequence[str], where: Argument | str) -> list[str]:
    """Return those of the *known* names that *name* stands for. Raises ScenarioError if there are none."""
    if name in known:
        return [name]
    if matching := [other for other in known if fnmatchcase(other, name)]:
        return sorted(matching)
    # A pool that is named after a label, such as role=gpu, also answers to its value.
    by_value = [other for other in known if other.rpartition("=")[2] == name]
    if len(by_value) == 1:
        return by_value
    if not known and kind in _LOCATION_LABELS:
        raise ScenarioError(where, f"not found in the input; no node has the label {_LOCATION_LABELS[kind][0]}")
    prefix = PREFIXES[kind][0]
    spellings = [f"{prefix}/{other}" for other in sorted(known)]
    nearest = nearest_name(name, known)
    hint = f"did you mean '{prefix}/{nearest}'?" if nearest else expected_names(spellings)
    raise ScenarioError(where, f"there is no {prefix} {name!r}; {hint}")


def _find_groups(
    cluster: Cluster, nodes: Sequence[Node], pools: Sequence[str], chosen: set[str]
) -> tuple[NodePool, ...]:
    """Return the groups of the *pools*, whose nodes are named *chosen*. A group with further nodes is not theirs."""
    groups = []
    for group in cluster.node_pools:
        members = {node.name for node in nodes if group.has(node)}
        if members <= chosen and (members or group.family in pools):
            groups.append(group)
    return tuple(groups)


def failure_domain_nodes(name: str, domains: Sequence[FailureDomain], nodes: Sequence[Node], path: str) -> list[int]:
    """Return the row indices of the *nodes* in the failure domain *name*. *path* is the field that refers to it.

    Raises ScenarioError unless exactly one domain has that name and the cluster has its nodes and labels.
    """
    indices = [index for index, domain in enumerate(domains) if domain.name == name]
    if not indices:
        hint = suggest_name(name, [d.name for d in domains]) if domains else "define it under failureDomains in a Model"
        raise ScenarioError(path, f"failure domain {name!r} not found; {hint}")
    domain, domain_path = domains[indices[0]], f"failureDomains[{indices[0]}]"
    if len(indices) > 1:
        raise ScenarioError(f"failureDomains[{indices[1]}].name", f"{name!r} is already the name of {domain_path}")
    names = [node.name for node in nodes]
    for index, node in enumerate(domain.nodes):
        others = [other for other in names if other not in domain.nodes] or names
        if node not in names:
            raise ScenarioError(
                f"{domain_path}.nodes[{index}]", f"node {node!r} not found; {suggest_name(node, others)}"
            )
    check_node_labels(domain.node_selector, nodes, f"{domain_path}.nodeSelector")
    rows = [row for row, node in enumerate(nodes) if domain.has(node)]
    if not rows:
        raise ScenarioError(f"{domain_path}.nodeSelector", "no node has all these labels")
    return rows


def check_node_labels(labels: Mapping[str, str], nodes: Sequence[Node], path: str) -> None:
    """Raise ScenarioError for a key or a value of *labels* that none of *nodes* has."""
    for key, value in labels.items():
        values = sorted({node.labels[key] for node in nodes if key in node.labels})
        if not values:
            keys = sorted({key for node in nodes for key in node.labels})
            raise ScenarioError(path, f"node label {key!r} not found; {suggest_name(key, keys)}")
        if value not in values:
            raise ScenarioError(f"{path}.{key}", f"no node has {key} set to {value!r}; {suggest_name(value, values)}")


# ---- node shapes that refer to existing nodes -----------------------------------------------------------------------


def resolve_shape(shape: Argument, nodes: Sequence[ExistingNode]) -> list[str]:
    """Expand a *shape* that names one of *nodes* or a machine type. Any other shape stays. Raises ScenarioError."""
    fields = dict(split_shape(shape.value))
    count = fields.pop("count", "1")
    if fields.keys() == {TYPE} and (original := find_copied_node(shape, [node.name for node in nodes])):
        return [f"like={original},count={count}"]
    return resolve_machine_type(shape, nodes)


def list_existing_nodes(documents: Sequence[Document]) -> list[ExistingNode]:
    return [ExistingNode.from_document(*entry) for entry in documents_by_name(documents, "Node").items()]


def expand_node_clones(documents: Sequence[Document], shapes: Sequence[str]) -> tuple[list[Document], list[str]]:
    """Return *documents* plus the node clones that *shapes* request, and the remaining shapes. Raises ScenarioError."""
    result, texts = list(documents), list[str]()
    for shape in as_list(shapes):
        texts += resolve_shape(Argument("node_shapes", shape), list_existing_nodes(documents))
    for shape in filter(is_clone_shape, texts):
        where = Argument("node_shapes", shape)
        clones = parse_clone_shape(where)
        nodes = tuple(Node(name=node.name, labels=node.labels) for node in list_existing_nodes(result))
        if not nodes:
            raise ScenarioError(where, "the input has no node to copy; specify one, for example ", EXAMPLE)
        original = find_one_node(Cluster(nodes=nodes), clones.like, where)
        result += clone_node_documents(
            result, documents_by_name(result, "Node")[original.name], clones.count, clones.zone
        )
    return result, [shape for shape in texts if not is_clone_shape(shape)]


def matches_node_words(text: str, labels: Mapping[str, str]) -> bool:
    """Return True if each word of *text* is the machine type in *labels*, or is ``spot`` for a Spot node."""
    words = {machine_type_of(labels).lower()} - {""}
    if any(str(labels.get(key, "")).lower() == value for key, value in SPOT_LABELS.items()):
        words.add(SPOT_WORD)
    return words.issuperset(text.lower().split(WORD_SEPARATOR))
