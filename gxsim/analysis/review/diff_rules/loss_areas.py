"""Which nodes and zones are worth losing to judge a change: those that have all pods of a workload, or its majority."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator
from functools import cached_property

from gxsim.analysis.core.failures import FailureKey, FailureKind, failures_by_key
from gxsim.analysis.review.base.change import Change, Side
from gxsim.analysis.review.findings import Key
from gxsim.kube.state.selection import selected
from gxsim.simulation.dependencies.build import graph_of
from gxsim.simulation.dependencies.graph import GROUP, Graph, Vertex

NODE, ZONE = FailureKind.NODE, FailureKind.ZONE


def label_with_leader(area: FailureKey, leader: str) -> str:
    """Name *area* in a sentence, noting if it is the node that leads the control plane."""
    return f"{leader} (control-plane leader)" if area == (NODE, leader) else area.label


class Spread:
    """How the workloads of *side* lie in its areas; with *by_halves* each counts as one that needs a majority."""

    def __init__(self, side: Side, *, by_halves: bool):
        self.side, self.areas, self.by_halves = side, failures_by_key(side.state), by_halves
        self._of_node = defaultdict[int, list[FailureKey]](list)
        for area, failure in self.areas.items():
            for node in failure.nodes:
                self._of_node[node].append(area)

    @cached_property
    def graph(self) -> Graph:
        """What needs what."""
        return graph_of(self.side.state, self.side.placed.case.model)

    def shares(self, workloads: Iterable[Key]) -> dict[FailureKey, float]:
        """The largest that each area has of one of *workloads*, by ``shares_of``."""
        shares = (item for key in workloads if key[0] != "DaemonSet" for item in self.shares_of(key).items())
        return dict(sorted(shares, key=lambda item: item[1]))

    def shares_of(self, workload: Key) -> dict[FailureKey, float]:
        """The share of the ready pods of *workload* in each area whose loss may stop it.

        A zone is left out where one node in it has them all.
        """
        state = self.side.state
        pods = [pod for pod in self.side.pods.get(workload, ()) if state.pod_ready[pod]]
        counts = Counter(area for node in state.pod_node[pods].tolist() for area in self._of_node[node])
        if whole := [area for area, count in counts.items() if area.kind == NODE and count == len(pods)]:
            return {whole[0]: 1.0}
        halves = {area: count / len(pods) for area, count in counts.items() if 2 * count >= len(pods)}
        if min(halves.values(), default=1.0) == 1.0 or self.by_halves or self._groups(Vertex(*workload)):
            return halves
        return {area: share for area, share in halves.items() if share == 1.0}

    def zone_around(self, workload: Key) -> list[FailureKey]:
        """The zone that ``shares_of`` leaves out, as one node in it has all pods of *workload*; else none."""
        nodes = (area.name for area, share in self.shares_of(workload).items() if area.kind == NODE and share == 1.0)
        return [area for name in nodes for area in self._of_node[self.side.state.node_index[name]] if area.kind == ZONE]

    def _groups(self, workload: Vertex) -> list[Vertex]:
        return [need.target for need in self.graph.needs(workload) if need.target.kind == GROUP]

    def fellows(self, workloads: Collection[Key]) -> set[Key]:
        """The workloads that stand in for *workloads*: in a Service, a consensus group, or a group of needs."""
        graph, own = self.graph, [Vertex(*key) for key in workloads]
        found = {member for vertex in own for group in self._groups(vertex) for member in graph.needed_by(group)}
        above = {*graph.above(own)}
        for needs in map(graph.needs, above):
            groups = {need.group for need in needs if need.group and need.target in above}
            others = (need.target for need in needs if need.group in groups and need.target not in above)
            found.update(vertex for other in others for vertex in graph.below(other))
        return {(one.kind, one.namespace, one.name) for one in found if one in graph.workloads}


def related_workloads(change: Change, old: Spread, new: Spread, edited: Collection[Key]) -> set[Key]:
    """The *edited* workloads, those behind edited Services and other needs, and all that stand in for them."""
    related = {*edited, *_behind_edited_services(change), *(_needed_anew(old, new) if change.has_other_model else ())}
    gone = related - new.side.workloads.keys()
    return related | (new.fellows(related) if related else set()) | (old.fellows(gone) if gone else set())


def _behind_edited_services(change: Change) -> Iterator[Key]:
    for side in (change.old, change.new):
        for service in side.state.cluster.services:
            if ("Service", service.namespace, service.name) in change.edits:
                yield from side.workloads_of(selected(side.state, service).nonzero()[0].tolist())


def _needed_anew(old: Spread, new: Spread) -> Iterator[Key]:
    """The workloads whose needs differ between the sides, and those that they need."""
    before, after = (
        {(need.source, need.target, need.kind, need.group, need.enough, need.is_certain) for need in graph.dependencies}
        for graph in (old.graph, new.graph)
    )
    for source in {source for source, *_ in before ^ after}:
        yield from (
            (one.kind, one.namespace, one.name) for one in new.graph.below(source) if one in new.graph.workloads
        )
