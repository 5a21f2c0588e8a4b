"""What partitions do to the graph beyond the nodes that the control plane loses.

One between some nodes or pods and others keeps callers from Services that answer all the rest. And users still reach
nodes that are cut off from other nodes only.
"""

from collections.abc import Iterator, Sequence
from functools import cache
from itertools import product
from typing import NamedTuple

import numpy as np

from gxsim.dependencies.graph import DNS, GROUP, NODE, PATH, SERVICE, Dependency, Graph, Vertex, service_vertex
from gxsim.dependencies.own_states import OwnStates, during
from gxsim.dependencies.paths import caller_of, looked_up
from gxsim.dependencies.reach import Moments, Places, Reach, Voters
from gxsim.dependencies.states import FAILING, FAILS, MAY_FAIL, WORKING, WORKS, States, Steps, on_one_grid, worst
from gxsim.model.model import Model
from gxsim.state import PENDING
from gxsim.state.degradation import OUTSIDE, Degradation


class Severed(NamedTuple):
    """The partition *cut* leaves a workload no way to what it needs while *steps* say that it fails.

    While it does not fail *directly*, too, it reaches pods of that, and those lack what they need in turn.
    """

    cut: Degradation
    steps: Steps
    directly: Steps


class Partition:
    """What pods reach while *cut*, a partition between some and others, lasts in the run of *own*."""

    def __init__(self, own: OwnStates, cut: Degradation):
        self.own, self.cut, timeline = own, cut, own.timeline
        changes_s = np.union1d(timeline.changes("pod_serving").times_s, timeline.changes("node_down").times_s)
        self.times_s = np.append(cut.begin_s, changes_s[(changes_s > cut.begin_s) & (changes_s < cut.end_s)])
        self._serving = np.array([timeline.at("pod_serving", time_s) > 0 for time_s in self.times_s]).T
        moments = Moments(own.state, self._serving, own.pods, cache(self._voters))
        self._reach = Reach(own.graph, cut, moments, own.graph.workloads)

    def severed(self, callers: Sequence[int], dependency: Dependency, *, directly: bool = False) -> Steps:
        """It fails while the cut keeps all of *callers* from the target of *dependency*, as ``Reach.severs`` has it."""
        fails = self._reach.severs(callers, dependency, directly=directly)
        if not fails.any():
            return WORKING
        times_s, states = np.append(self.times_s, self.cut.end_s), np.append(np.where(fails, FAILS, WORKS), WORKS)
        return Steps.of(times_s[np.isfinite(times_s)], states[np.isfinite(times_s)])

    def _voters(self, group: Vertex) -> Voters | None:
        own = self.own
        if group.kind != GROUP or not (group in own.groups or group in own.stores):
            return None
        nodes, pods, needed = own.nodes(group), np.array(own.pods(group), np.intp), own.votes(group).needed
        if not nodes:
            return Voters(Places(own.state.pod_node[pods], pods), self._serving[pods], needed)
        members = Places(np.array([own.state.node_index[node.name] for node in nodes]), np.full(len(nodes), OUTSIDE))
        up = np.array([own(node).at(self.times_s) != FAILS for node in nodes])
        return Voters(members, up, needed - own.groups[group].outside)


def severed_dependencies(own: OwnStates, model: Model, cuts: Sequence[Partition]) -> dict[Dependency, list[Severed]]:
    """The dependencies of which no answering pod of the source reaches the target, at some time."""
    severed: dict[Dependency, list[Severed]] = {}
    for dependency in own.graph.dependencies if cuts else ():
        for caller, partition in product(_callers(own.graph, model, dependency), cuts):
            steps = partition.severed(own.pods(caller), dependency)
            if steps.states.any():
                directly = partition.severed(own.pods(caller), dependency, directly=True)
                severed.setdefault(dependency, []).append(Severed(partition.cut, steps, directly))
    return severed


def cut_from_dns(cuts: Sequence[Partition], pod: int) -> Steps:
    """It fails while a partition keeps *pod* from all pods of DNS that answer."""
    return worst(*(partition.severed([pod], Dependency(source=DNS, target=DNS)) for partition in cuts))


def _callers(graph: Graph, model: Model, dependency: Dependency) -> list[Vertex]:
    """Whose pods make the calls of *dependency*; the lookups of a path are made by several of its steps."""
    source = dependency.source
    if (source.kind, dependency.target) == (PATH, DNS):
        path = next(path for path in model.paths if path.name == source.name)
        return [service_vertex(caller_of(path, step)) for step in looked_up(model, path)]
    return [source] if source in graph.workloads else []


def caps_of_paths(own: OwnStates) -> dict[Vertex, Steps]:
    """The worst state of each request path: it only may fail while nodes that are cut off have all its steps."""
    if not any(cut.is_partial for cut in own.timeline.degradations):
        return {}
    far_side = States(own.graph, lambda vertex: _on_far_side(own, vertex))
    caps = {path: far_side.of(path) for path in own.graph.of_kind(PATH)}
    return {path: Steps.of(s.times_s, np.where(s.states == FAILS, FAILS, MAY_FAIL)) for path, s in caps.items()}


def _on_far_side(own: OwnStates, vertex: Vertex) -> Steps:
    """The own state of *vertex* for users who come to nodes that are cut off from other nodes only."""
    if vertex.kind == NODE:
        return _reached(own, vertex.name)
    if vertex.kind != SERVICE or vertex.key not in own.series:
        return own(vertex) if vertex.kind == SERVICE else WORKING
    pods = list(_pods_on_far_side(own, vertex))
    if not pods:
        return FAILING
    times_s, states = on_one_grid(pods)
    return Steps.of(times_s, states.min(axis=0))


def _pods_on_far_side(own: OwnStates, service: Vertex) -> Iterator[Steps]:
    for pod in own.pods(service):
        if (node := int(own.state.pod_node[pod])) != PENDING:
            times_s, runs = own.timeline.changes("pod_running").of(pod)
            running = Steps.of(np.append(0.0, times_s), np.where(np.append(False, runs), WORKS, FAILS))
            yield worst(running, _reached(own, own.state.nodes[node].name))


def _reached(own: OwnStates, node: str) -> Steps:
    """It works while *node* is cut off from the control plane, and not from users."""
    times_s, cut_off = own.timeline.levels("cut_off", node)
    row = own.state.node_index.get(node)
    whole = (cut for cut in own.timeline.degradations if cut.severs and cut.far is None and row in cut.near.nodes)
    alone = Steps.of(np.append(0.0, times_s), np.where(np.append(0.0, cut_off) > 0, WORKS, FAILS))
    return worst(alone, *(during(cut.begin_s, cut.end_s, FAILS) for cut in whole))
