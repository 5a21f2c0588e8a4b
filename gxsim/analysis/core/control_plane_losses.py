"""Which losses of nodes take the control plane, so that nothing is scheduled; the dependency graph decides."""

from collections.abc import Iterator
from itertools import combinations

import numpy as np

from gxsim.analysis.core.parallel import Nodes
from gxsim.kube.state import ClusterState
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.build import graph_of
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, GROUP, NODE, Vertex
from gxsim.simulation.dependencies.states import FAILS, failing_without
from gxsim.util.units import listed


class ControlPlaneLosses:
    """Asks the part of the graph of *state* that the control plane needs; nodes that are down already stay so."""

    def __init__(self, state: ClusterState, model: Model):
        self._state, self._graph = state, graph_of(state, model).subgraph([CONTROL_PLANE])
        self._servers = [state.node_index[v.name] for v in self._graph.of_kind(NODE) if v.name in state.node_index]
        self._down = {node for node in self._servers if state.node_down[node]}

    def candidates(self, size: int) -> Iterator[Nodes]:
        """Losses of *size* nodes with as many servers as possible, which are the worst for the control plane."""
        there = np.flatnonzero(self._state.node_exists).tolist()
        servers = sorted(set(self._servers).intersection(there))
        others = [node for node in there if node not in servers][: max(0, size - len(servers))]
        return (tuple(sorted(nodes)) for nodes in combinations([*servers, *others], size) if servers)

    def cause(self, lost: Nodes) -> str:
        """Explain why nothing is scheduled once the nodes *lost* fail; empty if the control plane survives."""
        root_cause = self.root_cause(lost)
        return f"nothing is scheduled: {root_cause}" if root_cause else ""

    def root_cause(self, lost: Nodes) -> str:
        """Name what the control plane lacks once the nodes *lost* fail; empty if it survives."""
        names = [self._state.nodes[node].name for node in sorted(self._down.union(lost).intersection(self._servers))]
        failing = failing_without(self._graph, [Vertex(NODE, "", name) for name in names])
        if failing.get(CONTROL_PLANE) != FAILS:
            return ""
        targets = [dependency.target for dependency in self._graph.needs(CONTROL_PLANE)]
        groups = [target.name for target in targets if target.kind == GROUP and failing.get(target) == FAILS]
        if len(self._servers) == 1:
            return f"{names[0]} is the only control-plane node{f', with {listed(groups)}' if groups else ''}"
        if groups:
            return f"{listed(groups)} has no quorum without {listed(names)}"
        return f"no API server is left without {listed(names)}"
