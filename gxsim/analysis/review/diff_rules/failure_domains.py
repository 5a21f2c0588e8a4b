"""Find the nodes and zones worth failing to test a change: those that hold all or half of a workload's pods."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator
from functools import cached_property

from gxsim.analysis.core.failures import FailureKey, FailureKind, failures_by_key
from gxsim.analysis.review.base.change import Change, ClusterView
from gxsim.analysis.review.findings import Key
from gxsim.kube.state.selection import service_pod_mask
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import GROUP, Graph, Vertex

NODE, ZONE = FailureKind.NODE, FailureKind.ZONE


def label_with_leader(domain: FailureKey, leader: str) -> str:
    """Return the name of *domain* for a sentence, noting if it is the node that leads the control plane."""
    return f"{leader} (control-plane leader)" if domain == (NODE, leader) else domain.label


class PodDistribution:
    """The distribution of workloads over the nodes and zones of one *side*.

    With *by_halves*, every workload is treated as if it needed a majority of its pods.
    """

    def __init__(self, side: ClusterView, *, by_halves: bool):
        self.side, self.domains, self.by_halves = side, failures_by_key(side.state), by_halves
        self._domains_by_node = defaultdict[int, list[FailureKey]](list)
        for domain, failure in self.domains.items():
            for node in failure.nodes:
                self._domains_by_node[node].append(domain)

    @cached_property
    def graph(self) -> Graph:
        """The dependency graph."""
        return get_graph(self.side.state, self.side.placed.case.model)

    def max_shares(self, workloads: Iterable[Key]) -> dict[FailureKey, float]:
        """Map each node or zone to the largest fraction that it runs of the ready pods of any of *workloads*.

        The result is in ascending order. Only domains from ``critical_shares`` count, and DaemonSets are ignored.
        """
        shares = (entry for key in workloads if key[0] != "DaemonSet" for entry in self.critical_shares(key).items())
        return dict(sorted(shares, key=lambda entry: entry[1]))

    def critical_shares(self, workload: Key) -> dict[FailureKey, float]:
        """Return the share of the workload's ready pods in each domain whose failure may take it down.

        A zone is left out if one of its nodes has all the pods.
        """
        state = self.side.state
        pods = [pod for pod in self.side.pods.get(workload, ()) if state.pod_ready[pod]]
        counts = Counter(domain for node in state.pod_node[pods].tolist() for domain in self._domains_by_node[node])
        if whole := [domain for domain, count in counts.items() if domain.kind == NODE and count == len(pods)]:
            return {whole[0]: 1.0}
        halves = {domain: count / len(pods) for domain, count in counts.items() if 2 * count >= len(pods)}
        if min(halves.values(), default=1.0) == 1.0 or self.by_halves or self._consensus_groups(Vertex(*workload)):
            return halves
        return {domain: share for domain, share in halves.items() if share == 1.0}

    def enclosing_zone(self, workload: Key) -> list[FailureKey]:
        """Return the zone of the node that has all pods of *workload*, which ``critical_shares`` omits; else empty."""
        nodes = (
            domain.name
            for domain, share in self.critical_shares(workload).items()
            if domain.kind == NODE and share == 1.0
        )
        return [
            domain
            for name in nodes
            for domain in self._domains_by_node[self.side.state.node_index[name]]
            if domain.kind == ZONE
        ]

    def _consensus_groups(self, workload: Vertex) -> list[Vertex]:
        return [
            dependency.target
            for dependency in self.graph.direct_dependencies(workload)
            if dependency.target.kind == GROUP
        ]

    def find_substitutes(self, workloads: Collection[Key]) -> set[Key]:
        """Return the workloads that give *workloads* redundancy in a Service, consensus group or dependency group."""
        graph, vertices = self.graph, [Vertex(*key) for key in workloads]
        substitutes = {
            member
            for vertex in vertices
            for group in self._consensus_groups(vertex)
            for member in graph.direct_dependents(group)
        }
        dependants = {*graph.with_dependents(vertices)}
        for dependencies in map(graph.direct_dependencies, dependants):
            groups = {
                dependency.group for dependency in dependencies if dependency.group and dependency.target in dependants
            }
            others = (
                dependency.target
                for dependency in dependencies
                if dependency.group in groups and dependency.target not in dependants
            )
            substitutes.update(vertex for other in others for vertex in graph.serving_closure(other))
        return {(vertex.kind, vertex.namespace, vertex.name) for vertex in substitutes if vertex in graph.workloads}


def related_workloads(change: Change, old: PodDistribution, new: PodDistribution, edited: Collection[Key]) -> set[Key]:
    """Return the *edited* workloads, those behind edited Services or dependencies, and their redundant peers."""
    related = {
        *edited,
        *_behind_edited_services(change),
        *(_with_changed_dependencies(old, new) if change.changes_model else ()),
    }
    gone = related - new.side.workloads.keys()
    return (
        related
        | (new.find_substitutes(related) if related else set())
        | (old.find_substitutes(gone) if gone else set())
    )


def _behind_edited_services(change: Change) -> Iterator[Key]:
    for side in (change.old, change.new):
        for service in side.state.cluster.services:
            if ("Service", service.namespace, service.name) in change.edits:
                yield from side.owning_workloads(service_pod_mask(side.state, service).nonzero()[0].tolist())


def _with_changed_dependencies(old: PodDistribution, new: PodDistribution) -> Iterator[Key]:
    """Yield the workloads whose dependencies differ between the sides, and those that they depend on."""
    before, after = (
        {
            (
                dependency.source,
                dependency.target,
                dependency.kind,
                dependency.group,
                dependency.enough,
                dependency.is_certain,
            )
            for dependency in graph.dependencies
        }
        for graph in (old.graph, new.graph)
    )
    for source in {source for source, *_ in before ^ after}:
        yield from (
            (vertex.kind, vertex.namespace, vertex.name)
            for vertex in new.graph.serving_closure(source)
            if vertex in new.graph.workloads
        )
