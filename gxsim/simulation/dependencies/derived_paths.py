"""Derive request paths from the dependency graph.

A request calls each Service that its entry point needs for serving, once. Inferred calls are included and marked,
because otherwise a request would end at its first Service and a database failure would cost nothing.
"""

from collections.abc import Iterable, Sequence
from itertools import pairwise

import networkx as nx

from gxsim.model.spec.dependencies import ANSWER
from gxsim.model.spec.request_paths import Path
from gxsim.simulation.dependencies.entry_points import EntryPoint, EntryPointFinder
from gxsim.simulation.dependencies.graph import SERVICE, split_into_groups


class CallGraph:
    """The acyclic graph of calls between Services, starting at *entries*.

    Queue simulation needs one order of Services, so ``order`` also respects the Model's *declared* paths. ``omitted``
    maps each reason to the calls (``caller > called``) that are not simulated. *with_alternatives* keeps the calls that
    have alternatives or target specific pods. Their edges are ``optional`` if another Service can stand in.
    """

    def __init__(
        self,
        services: EntryPointFinder,
        entries: Sequence[EntryPoint],
        declared: Iterable[Path] = (),
        *,
        with_alternatives: bool = False,
    ):
        self._with_alternatives, self._optional = with_alternatives, set[tuple[str, str]]()
        self.services, self.omitted = services, dict[str, dict[str, None]]()
        self.graph = nx.DiGraph()
        waiting = [entry.service for entry in entries]
        self.graph.add_nodes_from(waiting)
        proxies = {entry.proxy for entry in entries}
        for caller in waiting:
            for called, is_certain in sorted(self._find_callees(caller).items(), reverse=True):
                if called not in proxies:
                    if called not in self.graph:
                        waiting.append(called)
                    self.graph.add_edge(caller, called, certain=is_certain, optional=(caller, called) in self._optional)
        self.order = self._rank_services(entries, declared)
        for caller, called in list(self.graph.edges):
            if self.order[called] < self.order[caller]:
                self._omit(caller, called, "it would create a cycle")
                self.graph.remove_edge(caller, called)

    def build_path(self, entry: EntryPoint) -> Path:
        """Build the request path that starts at *entry*. Its share of the traffic is 0."""
        steps = sorted(nx.descendants(self.graph, entry.service), key=self.order.__getitem__)
        certain_calls = nx.subgraph_view(self.graph, filter_edge=lambda *edge: self.graph.edges[edge]["certain"])
        certain = nx.descendants(certain_calls, entry.service)
        callers, waiting, indirect = {}, [entry.service], list[str]()
        for step in steps:
            # Only a step that is still waiting for a response can call. It also calls on behalf of steps that have
            # returned.
            direct = [candidate for candidate in waiting if self.graph.has_edge(candidate, step)]
            caller = (direct or [candidate for candidate in waiting if nx.has_path(self.graph, candidate, step)])[-1]
            if not direct:
                indirect.append(step)
            if caller != waiting[-1]:
                callers[step] = caller
            waiting = [*waiting[: waiting.index(caller) + 1], step]
        return Path(
            name=entry.service,
            steps=(*filter(None, [entry.proxy]), entry.service, *steps),
            callers=callers,
            inferred=tuple(step for step in steps if step not in certain),
            indirect=tuple(indirect),
            share=0.0,
            source=f"the dependency graph ({entry.why})",
        )

    def _find_callees(self, service: str) -> dict[str, bool]:
        """Return the Services that the pods of *service* call to serve requests.

        Each maps to True if every workload behind *service* certainly depends on it. A Service without pods, or one
        with alternatives, is recorded as omitted instead.
        """
        graph, workloads = self.services.graph, self.services.workloads(service)
        certain = dict[str, set[object]]()
        for workload in workloads:
            to_services = (edge for edge in graph.direct_dependencies(workload) if edge.target.kind == SERVICE)
            serving = (edge for edge in to_services if edge.as_serving_dependency().kind == ANSWER)
            calls = (edge for edge in serving if edge.is_direct or edge.certain)  # a volume mount is not a call
            for group in split_into_groups(calls):
                targets = {graph.resolve_target(dependency)[0] for dependency in group}
                for dependency in group:
                    target, pods = graph.resolve_target(dependency)
                    backends = self.services.workloads(target.key)
                    if not set(workloads).isdisjoint(backends):
                        continue
                    if not backends:
                        self._omit(service, target.key, "it has no pods in the input")
                    elif self._with_alternatives:
                        certain.setdefault(target.key, set())
                        if len(targets) > dependency.enough:
                            self._optional.add((service, target.key))
                    elif len(group) > dependency.enough or (pods and self.services.replicas(target.key) > 1):
                        self._omit(service, target.key, "the dependency has alternatives or targets specific pods")
                    else:
                        certain.setdefault(target.key, set()).update([workload] if dependency.is_certain else [])
        return {called: len(callers) == len(workloads) for called, callers in certain.items()}

    def _rank_services(self, entries: Sequence[EntryPoint], declared: Iterable[Path]) -> dict[str, int]:
        """Give each Service a sort key that puts a caller as shortly as possible before the Services that it calls.

        The order of steps in the *declared* paths takes precedence, unless they form a cycle.
        """
        rooted = self.graph.copy()
        largest = sorted(entries, key=lambda entry: -len(nx.descendants(self.graph, entry.service)))
        rooted.add_edges_from(("", entry.service) for entry in largest)
        rank = {service: -position for position, service in enumerate(nx.dfs_postorder_nodes(rooted, ""))}
        ordered = nx.DiGraph(pair for path in declared if path.share > 0 for pair in pairwise(path.steps))
        if not ordered or not nx.is_directed_acyclic_graph(ordered):
            return rank
        ordered.add_nodes_from(rank)
        for caller, called in self.graph.edges:
            if rank[caller] < rank[called] and not nx.has_path(ordered, called, caller):
                ordered.add_edge(caller, called)
        in_order = nx.lexicographical_topological_sort(ordered, key=lambda step: rank.get(step, -len(rank)))
        return {service: position for position, service in enumerate(in_order)}

    def _omit(self, caller: str, called: str, reason: str) -> None:
        """Record in ``omitted`` that the call from *caller* to *called* is not simulated, for this *reason*."""
        self.omitted.setdefault(reason, {})[f"{caller} > {called}"] = None
