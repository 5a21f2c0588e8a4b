"""Request paths from the dependency graph: a request calls each Service that its entry needs to answer, once."""

from collections.abc import Iterable, Sequence
from itertools import pairwise

import networkx as nx

from gxsim.model.spec.dependencies import ANSWER
from gxsim.model.spec.request_paths import Path
from gxsim.simulation.dependencies.entry_points import Entries, Entry
from gxsim.simulation.dependencies.graph import SERVICE, grouped


class Calls:
    """Which Service calls which, from *entries* on, in one order that the *stated* paths of a Model keep, too.

    Queues need that order. ``left_out`` has the calls that are not played, as ``caller > called``, by the reason.
    """

    def __init__(self, services: Entries, entries: Sequence[Entry], stated: Iterable[Path] = ()):
        self.services, self.left_out = services, dict[str, dict[str, None]]()
        self.graph = nx.DiGraph()
        waiting = [entry.service for entry in entries]
        self.graph.add_nodes_from(waiting)
        proxies = {entry.proxy for entry in entries}
        for caller in waiting:
            for called, is_certain in sorted(self._called_by(caller).items(), reverse=True):
                if called not in proxies:
                    waiting += [] if called in self.graph else [called]
                    self.graph.add_edge(caller, called, certain=is_certain)
        self.order = self._order(entries, stated)
        for caller, called in list(self.graph.edges):
            if self.order[called] < self.order[caller]:
                self._leave_out(caller, called, "it would create a cycle")
                self.graph.remove_edge(caller, called)

    def path(self, entry: Entry) -> Path:
        """The path of *entry*, without a share."""
        below = sorted(nx.descendants(self.graph, entry.service), key=self.order.__getitem__)
        stated = nx.subgraph_view(self.graph, filter_edge=lambda *edge: self.graph.edges[edge]["certain"])
        certain = nx.descendants(stated, entry.service)
        callers, waiting, indirect = {}, [entry.service], list[str]()
        for step in below:
            # Only a step that still waits for an answer can call; it does so for those that have answered it.
            direct = [one for one in waiting if self.graph.has_edge(one, step)]
            caller = (direct or [one for one in waiting if nx.has_path(self.graph, one, step)])[-1]
            indirect += [] if direct else [step]
            if caller != waiting[-1]:
                callers[step] = caller
            waiting = [*waiting[: waiting.index(caller) + 1], step]
        return Path(
            name=entry.service,
            steps=(*filter(None, [entry.proxy]), entry.service, *below),
            callers=callers,
            inferred=tuple(step for step in below if step not in certain),
            indirect=tuple(indirect),
            share=0.0,
            source=f"the dependency graph ({entry.why})",
        )

    def _called_by(self, service: str) -> dict[str, bool]:
        """The Services that pods of *service* need to answer, and whether all of them do for certain."""
        graph, workloads = self.services.graph, self.services.workloads(service)
        certain = dict[str, set[object]]()
        for workload in workloads:
            needs = (
                n for n in graph.needs(workload) if n.target.kind == SERVICE and n.as_need_to_answer().kind == ANSWER
            )
            for group in grouped(need for need in needs if need.is_direct or need.certain):  # a mount is no call
                for need in group:
                    target, pods = graph.called(need)
                    replicas = self.services.replicas(target.key)
                    if not set(workloads).isdisjoint(self.services.workloads(target.key)):
                        continue
                    if not self.services.workloads(target.key):
                        self._leave_out(service, target.key, "it has no pods in the input")
                    elif len(group) > need.enough or (pods and replicas > 1):
                        self._leave_out(service, target.key, "the dependency has alternatives or targets specific pods")
                    else:
                        certain.setdefault(target.key, set()).update([workload] if need.is_certain else [])
        return {called: len(callers) == len(workloads) for called, callers in certain.items()}

    def _order(self, entries: Sequence[Entry], stated: Iterable[Path]) -> dict[str, int]:
        """The place of each Service: proxies first, callers before what they call, and that right behind them."""
        rooted = self.graph.copy()
        largest = sorted(entries, key=lambda entry: -len(nx.descendants(self.graph, entry.service)))
        rooted.add_edges_from(("", entry.service) for entry in largest)
        rank = {service: -place for place, service in enumerate(nx.dfs_postorder_nodes(rooted, ""))}
        ordered = nx.DiGraph(pair for path in stated if path.share > 0 for pair in pairwise(path.steps))
        if not ordered or not nx.is_directed_acyclic_graph(ordered):
            return rank
        ordered.add_nodes_from(rank)
        for caller, called in self.graph.edges:
            if rank[caller] < rank[called] and not nx.has_path(ordered, called, caller):
                ordered.add_edge(caller, called)
        in_order = nx.lexicographical_topological_sort(ordered, key=lambda step: rank.get(step, -len(rank)))
        return {service: place for place, service in enumerate(in_order)}

    def _leave_out(self, caller: str, called: str, reason: str) -> None:
        self.left_out.setdefault(reason, {})[f"{caller} > {called}"] = None
