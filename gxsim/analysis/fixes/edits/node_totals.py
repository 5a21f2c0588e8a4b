"""Count the nodes of a kind, so that a step which adds some can record its total and later add only what is missing."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import chain

from gxsim.analysis.base.change import Change
from gxsim.analysis.fixes.edits.documents import nodes_as_documents
from gxsim.analysis.fixes.edits.edits import parse_edits, resolve_node_sets
from gxsim.analysis.fixes.remediation.fixes import find_copied_node
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.node_pools.node_sets import find_nodes, find_one_node
from gxsim.loader.nodes.node_shape import split_shape
from gxsim.model.k8s.node import ZONE_LABELS
from gxsim.util.nested_fields import mapping_at

Labels = Mapping[str, str]
KIND_LABELS = (ZONE_LABELS[0], "node.kubernetes.io/instance-type")  # unlike its name, these outlast a node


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
        self._nodes: list[Labels] = [node.labels for node in case.cluster.nodes if node.name not in leaving]

    def count(self, labels: Labels) -> int:
        """Count the nodes that have all *labels*."""
        return sum(labels.items() <= node.items() for node in self._nodes)

    def add(self, labels: Labels, count: int) -> None:
        self._nodes += [labels] * count

    def find_shared_labels(self, changes: Sequence[Change]) -> Labels:
        """Return the zone and the machine type of the nodes that *changes* add, as far as all have the same."""
        cluster = self._case.cluster
        nodes = [find_one_node(cluster, name).labels for name in filter(None, map(find_copied_node, changes))]
        documents = [*self._case.objects, *nodes_as_documents(cluster.nodes)]
        additions = parse_edits([change for change in changes if change.option == "add_node"])
        for edit in resolve_node_sets(additions, lambda: self._case):
            added = edit.apply(documents)[len(documents) :]
            nodes += (mapping_at(node.value, "metadata", "labels") for node in added if node.kind == "Node")
        first = {key: nodes[0][key] for key in KIND_LABELS if key in nodes[0]}
        return {key: value for key, value in first.items() if all(node.get(key) == value for node in nodes)}


def list_node_totals(case: Case, steps: Sequence[Sequence[Change]]) -> Iterator[tuple[int, Labels]]:
    """Yield for the changes of each of *steps* how many nodes of its kind there are after it, and their labels.

    That is 0 for a step that adds none, or only copies of nodes that gxsim has assumed.
    """
    counter = NodeCounter(case, chain.from_iterable(steps))
    for changes in steps:
        total: tuple[int, Labels] = 0, {}
        if added := count_new_nodes(changes):
            with suppress(ScenarioError):
                labels = counter.find_shared_labels(changes)
                counter.add(labels, added)
                total = counter.count(labels), labels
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
