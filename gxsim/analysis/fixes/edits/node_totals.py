"""Count the nodes of a kind, so that a step which adds some can record its total and later add only what is missing.

A kind is a zone, a machine type, a pool and a size. The type alone is not enough: K3s and RKE2 give all nodes the same.
A larger node is of another kind, because it would otherwise count for two steps.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from fractions import Fraction
from itertools import chain
from typing import NamedTuple

from gxsim.analysis.base.change import Change
from gxsim.analysis.fixes.edits.documents import nodes_as_documents
from gxsim.analysis.fixes.edits.edits import parse_edits, resolve_node_sets
from gxsim.analysis.fixes.remediation.fixes import find_copied_node
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.node_pools.membership import find_common_taints, find_pool_labels
from gxsim.loader.node_pools.node_sets import find_nodes, find_one_node
from gxsim.loader.nodes.node_shape import SOURCE, split_shape
from gxsim.loader.objects.objects import parse_node
from gxsim.model.k8s.node import ZONE_LABELS, Node, is_gpu
from gxsim.util.units import format_quantity, parse_quantity

KIND_LABELS = (ZONE_LABELS[0], "node.kubernetes.io/instance-type")  # unlike its name, these outlast a node
SIZE_TOLERANCE = 0.1  # assumed: equal machines differ by less, in what their firmware and their kubelet reserve
MIB = 2**20


class NodeCriteria(NamedTuple):
    """The *labels*, the *taints* and the *resources* that make nodes one kind. What it leaves out may be anything."""

    labels: Mapping[str, str] = frozendict()
    taints: Sequence[str] | None = None
    resources: Mapping[str, str] = frozendict()

    @property
    def amounts(self) -> dict[str, int]:
        """The resources in the units of a Node."""
        return {name: int(parse_quantity(text) * _count_units(name)) for name, text in self.resources.items()}


class NodeCounter:
    """Counts the nodes of *case* that the *changes* of a plan do not remove, and those that its steps add."""

    def __init__(self, case: Case, changes: Iterable[Change]):
        self._case, leaving = case, set[str]()
        for change in changes:
            if change.option == "remove_node":
                with suppress(ScenarioError):  # it is gone already
                    leaving.update(
                        find_nodes(case.cluster, change.value, domains=case.model.failure_domains).node_names
                    )
        staying = (node for node in case.cluster.nodes if node.name not in leaving)
        self._nodes = [(node, _list_taints(node)) for node in staying]

    def count(self, kind: NodeCriteria) -> int:
        """Count the nodes of this *kind*."""
        labels, amounts = kind.labels.items(), kind.amounts
        in_pool = (node for node, taints in self._nodes if kind.taints is None or taints == sorted(kind.taints))
        return sum(labels <= node.labels.items() and _has_size(node, amounts) for node in in_pool)

    def add(self, kind: NodeCriteria, count: int) -> None:
        node = Node(name="", labels=kind.labels, allocatable=kind.amounts)
        self._nodes += [(node, sorted(kind.taints or ()))] * count

    def find_kind(self, changes: Sequence[Change]) -> NodeCriteria:
        """Return the kind of the nodes that *changes* add, as far as all have the same."""
        cluster, nodes = self._case.cluster, self._list_new_nodes(changes)
        first, taints = nodes[0], _list_taints(nodes[0])
        labels = {key: first.labels[key] for key in KIND_LABELS if key in first.labels}
        labels |= find_pool_labels(first, cluster)
        # A node shape leaves the pool to the user.
        has_one_pool = all(node.source != SOURCE and _list_taints(node) == taints for node in nodes)
        gpus = sorted({name for node in (*cluster.nodes, *nodes) for name in node.allocatable if is_gpu(name)})
        amounts = {name: first.allocatable.get(name, 0) for name in ("cpu", "memory", *gpus)}
        shared = [name for name in amounts if all(_has_size(node, {name: amounts[name]}) for node in nodes)]
        return NodeCriteria(
            {key: value for key, value in labels.items() if all(node.labels.get(key) == value for node in nodes)},
            taints if has_one_pool else None,
            {name: _format_resource(name, amounts[name]) for name in shared},
        )

    def _list_new_nodes(self, changes: Sequence[Change]) -> list[Node]:
        cluster = self._case.cluster
        nodes = [find_one_node(cluster, name) for name in filter(None, map(find_copied_node, changes))]
        documents = [*self._case.objects, *nodes_as_documents(cluster.nodes)]
        additions = parse_edits([change for change in changes if change.option == "add_node"])
        for edit in resolve_node_sets(additions, lambda: self._case):
            added = edit.apply(documents)[len(documents) :]
            nodes += (parse_node(node.value, node.file) for node in added if node.kind == "Node")
        return nodes


def _list_taints(node: Node) -> list[str]:
    """Return the permanent taints that keep pods off *node*, as ``kubectl taint`` takes them."""
    taints = find_common_taints([node])
    return sorted(f"{taint.key}={taint.value}".removesuffix("=") + f":{taint.effect}" for taint in taints)


def _has_size(node: Node, amounts: Mapping[str, int]) -> bool:
    """Return True if *node* has about these *amounts*. A node shape may give those of the whole machine."""
    sizes = node.allocatable, node.capacity or node.allocatable
    return all(
        any(abs(size.get(name, 0) - amount) <= SIZE_TOLERANCE * amount for size in sizes)
        for name, amount in amounts.items()
    )


def _count_units(resource: str) -> int:
    return 1000 if resource == "cpu" else 1


def _format_resource(name: str, amount: int) -> str:
    if name == "memory":
        return format_quantity(amount // MIB * MIB, "binary")
    return format_quantity(Fraction(amount, _count_units(name)))


def list_node_totals(case: Case, steps: Sequence[Sequence[Change]]) -> Iterator[tuple[int, NodeCriteria]]:
    """Yield for the changes of each of *steps* how many nodes of its kind there are after it, and that kind.

    That is 0 for a step that adds none, or only copies of nodes that gxsim has assumed.
    """
    counter = NodeCounter(case, chain.from_iterable(steps))
    for changes in steps:
        total = 0, NodeCriteria()
        if added := count_new_nodes(changes):
            with suppress(ScenarioError):
                kind = counter.find_kind(changes)
                counter.add(kind, added)
                total = counter.count(kind), kind
        yield total


def count_new_nodes(changes: Iterable[Change]) -> int:
    """Count the nodes that *changes* add."""
    return sum(map(_count_nodes, changes))


def drop_new_nodes(changes: Iterable[Change], count: int) -> tuple[Change, ...]:
    """Return *changes* without the first *count* of the nodes that they add."""
    kept = []
    for change in changes:
        added = _count_nodes(change)
        if count <= 0 or not added:
            kept.append(change)
        elif count < added:
            kept.append(change._replace(value=change.value.replace(f"count={added}", f"count={added - count}")))
        count -= added
    return tuple(kept)


def _count_nodes(change: Change) -> int:
    if change.option != "add_node":
        return int(bool(find_copied_node(change)))
    count = dict(split_shape(change.value)).get("count", "1")
    return int(count) if count.isdecimal() else 0  # the replay reports a bad count
