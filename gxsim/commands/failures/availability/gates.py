"""Express the failure propagation rules of the dependency graph as fault tree gates."""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

import networkx as nx

from gxsim.commands.failures.availability.fault_tree.system import FALSE, TRUE, Formula
from gxsim.commands.failures.availability.probes import ProbeEffects
from gxsim.model.spec.dependencies import ALIVE, ANSWER, ASYNCHRONOUS, DEGRADES, READY
from gxsim.simulation.dependencies.graph import INFERRED, Dependency, Graph, Vertex, split_into_groups
from gxsim.simulation.dependencies.propagation import is_selector


class DependencyGates:
    """Builds, in *formula*, the gate that is true while a vertex of *graph* is down.

    *direct_gate* gives the gate of a vertex's own failure. *cut* gives the gate that is true while the source of a
    dependency cannot use a working target. Uncertain dependencies count only with *counts_uncertain*. A dependency
    cycle does not fail by itself. The Services in *publish_not_ready* also route to pods that are not Ready. While the
    gate *frozen* is true, no pod is removed from endpoints for failing readiness.
    """

    def __init__(
        self,
        formula: Formula,
        graph: Graph,
        direct_gate: Callable[[Vertex], int],
        *,
        cut: Callable[[Dependency], int],
        probes: ProbeEffects,
        publish_not_ready: Collection[Vertex],
        frozen: int = FALSE,
        counts_uncertain: bool = False,
    ):
        self.formula, self.graph, self.direct_gate, self.cut = formula, graph, direct_gate, cut
        self.probes, self.publish_not_ready, self.counts_uncertain = probes, publish_not_ready, counts_uncertain
        self._endpoints_update = formula.negate(frozen)
        self._dependency_gates, self._gates_without_readiness = dict[Vertex, int](), dict[Vertex, int]()
        self._effective = dict[Vertex, dict[Dependency, Dependency]]()

    def solve(self, vertices: Sequence[Vertex]) -> dict[Vertex, int]:
        """Return, for each of *vertices*, the gate that is true while it is down.

        In a dependency cycle, all vertices start as up, and failures are propagated once per vertex in the cycle.
        """
        for component in strong_components(
            self._unsolved(vertices), lambda vertex: self._unsolved(self._targets(vertex))
        ):
            for _ in component:
                for vertex in component:
                    self._propagate(vertex)
        return {vertex: self._vertex_gate(vertex) for vertex in vertices}

    def startup_blocked_gate(self, dependencies: Iterable[Dependency]) -> int:
        """Return the gate that is true while *dependencies* keep pods from starting.

        A group of alternatives blocks startup while too few of its targets are up. A dependency or group that is down
        even without a failure is ignored.
        """
        gates = []
        for group in split_into_groups(filter(self._is_counted, dependencies)):
            targets = [*self.solve([dependency.target for dependency in group]).values()]
            enough = min(group[0].enough if group[0].group else 1, len(targets))
            gates.append(self.formula.at_least(len(targets) - enough + 1, targets))
        return self.formula.any_of(gate for gate in gates if gate != TRUE)

    def _propagate(self, vertex: Vertex) -> None:
        """Update the gate that is true while *vertex* is down because of its dependencies."""
        dependencies, unready, others = self._effective_dependencies(vertex), list[int](), list[int]()
        for group in split_into_groups(dependencies):
            gate, kind = self._group_gate(group), dependencies[group[0]].kind
            if kind in (READY, ALIVE) and group[0].is_certain:
                gate = self.probes.drop_unconfirmed(vertex, gate)
            if kind == READY:
                unready.append(gate)
            else:
                others.append(gate)
        self._gates_without_readiness[vertex] = self.formula.any_of(others)
        withdrawn = self.formula.all_of([self.formula.any_of(unready), self._endpoints_update])
        self._dependency_gates[vertex] = self.formula.any_of([*others, withdrawn])

    def _unsolved(self, vertices: Iterable[Vertex]) -> Iterator[Vertex]:
        """Yield the *vertices* for which no dependency gate has been built yet."""
        return (vertex for vertex in vertices if vertex not in self._dependency_gates)

    def _vertex_gate(self, vertex: Vertex) -> int:
        """Return the gate that is true while *vertex* is down, by itself or through its dependencies."""
        return self.formula.any_of([self.direct_gate(vertex), self._dependency_gates.get(vertex, FALSE)])

    def _effective_dependencies(self, vertex: Vertex) -> Mapping[Dependency, Dependency]:
        """Return the dependencies that can take *vertex* down in a long failure.

        Each key is the dependency as it acts once probes have failed, and its value is the original dependency.
        """
        if vertex not in self._effective:
            dependencies = {
                _long_term_form(dependency): dependency for dependency in self.graph.direct_dependencies(vertex)
            }
            self._effective[vertex] = {
                dependency: original
                for dependency, original in dependencies.items()
                if dependency.kind == ANSWER or (dependency.group and dependency.kind in (DEGRADES, ASYNCHRONOUS))
            }
        return self._effective[vertex]

    def _targets(self, vertex: Vertex) -> Iterator[Vertex]:
        """Yield the vertices whose gates the gate of *vertex* is built from."""
        for dependency in filter(self._is_counted, self._effective_dependencies(vertex)):
            yield dependency.target
            yield from self._allowed_workloads(self._effective_dependencies(vertex)[dependency])

    def _is_counted(self, dependency: Dependency) -> bool:
        return dependency.is_certain or self.counts_uncertain

    def _allowed_workloads(self, dependency: Dependency) -> Collection[Vertex]:
        """Return the workloads behind the target of *dependency* that NetworkPolicies allow its source to reach.

        The result is empty if NetworkPolicies deny none of them.
        """
        denied = self.graph.restrictions.denied.get(dependency)
        return denied.reachable_backends if denied else ()

    def _group_gate(self, group: Sequence[Dependency]) -> int:
        """Return the gate that is true while too few of the alternative dependencies in *group* work."""
        first = group[0]
        if is_selector(first):
            return self._backends_gate(first.source, [dependency.target for dependency in group])
        if first.kind == ASYNCHRONOUS:
            return FALSE
        enough = min(first.enough if first.group else 1, len(group))
        return self.formula.at_least(len(group) - enough + 1, map(self._target_gate, group))

    def _target_gate(self, dependency: Dependency) -> int:
        """Return the gate that is true while the source of *dependency* cannot use its target."""
        if not self._is_counted(dependency):
            return FALSE
        original = self._effective_dependencies(dependency.source)[dependency]
        gates = [self._vertex_gate(dependency.target), self.cut(original)]
        if reached := self._allowed_workloads(original):
            gates.append(self.formula.all_of(map(self._vertex_gate, reached)))
        gate = self.probes.delay(original, self.formula.any_of(gates))
        # the source works without it, so the inference was wrong
        return FALSE if gate == TRUE and dependency.origin == INFERRED else gate

    def _backends_gate(self, service: Vertex, workloads: Sequence[Vertex]) -> int:
        """Return the gate that is true while *service* is down because of the dependencies of its *workloads*.

        A lack of endpoints is covered by the Service's own gate.
        """
        workload_gates = self._gates_without_readiness if service in self.publish_not_ready else self._dependency_gates
        by_dependencies = self.formula.any_of(workload_gates.get(workload, FALSE) for workload in workloads)
        if len(workloads) == 1:
            return by_dependencies
        return self.formula.all_of([by_dependencies, *map(self._vertex_gate, workloads)])


def _long_term_form(dependency: Dependency) -> Dependency:
    """Return *dependency* as it acts in a long outage, once probes have failed and dependent containers have exited.

    A dependency that a readiness or liveness probe checks, or whose outage makes the container exit, becomes one that
    the source needs to answer requests (``ANSWER``). Any other is returned unchanged.
    """
    if dependency.kind in (READY, ALIVE) or dependency.ends_after_s is not None:
        # keeps it distinct from others with that target
        return replace(dependency, kind=ANSWER, why=f"{dependency.kind}: {dependency.why}")
    return dependency


def find_startup_cycles(graph: Graph, extra: Iterable[Dependency]) -> list[Vertex]:
    """Return the workloads whose startup or probes wait for something that depends on them in turn.

    The *extra* dependencies count in addition to those of *graph*.
    """
    blocking = {
        vertex: [
            dependency
            for dependency in graph.direct_dependencies(vertex)
            if dependency.is_certain and (dependency.kind == ANSWER or dependency.affects_pods)
        ]
        for vertex in graph.vertices
    }
    for dependency in extra:
        blocking[dependency.source].append(dependency)
    components = map(
        set, strong_components(blocking, lambda vertex: (dependency.target for dependency in blocking[vertex]))
    )
    return sorted(
        vertex
        for component in components
        for vertex in component
        if any(dependency.affects_pods and dependency.target in component for dependency in blocking[vertex])
    )


def strong_components(roots: Iterable[Vertex], targets: Callable[[Vertex], Iterator[Vertex]]) -> Iterator[list[Vertex]]:
    """Yield the strongly connected components (dependency cycles or single vertices) reachable from *roots*.

    *targets* returns the vertices that a vertex depends on. Each component comes after all those that it depends on.
    """
    visited = list(dict.fromkeys(roots))
    graph = nx.DiGraph()
    graph.add_nodes_from(visited)
    for vertex in visited:
        for target in targets(vertex):
            if target not in graph:
                visited.append(target)
            graph.add_edge(vertex, target)
    components, positions = nx.condensation(graph), {vertex: position for position, vertex in enumerate(visited)}
    for component in reversed([*nx.topological_sort(components)]):
        yield sorted(components.nodes[component]["members"], key=positions.__getitem__)
