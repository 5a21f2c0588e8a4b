"""Find the node failures that take down the control plane, after which no pod is scheduled."""

from collections.abc import Iterator
from itertools import combinations

import numpy as np

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.kube.state import ClusterState
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, GROUP, NODE, Vertex
from gxsim.simulation.dependencies.propagation import FAILS, propagate_failure
from gxsim.util.units import listed


class ControlPlaneFailures:
    """Evaluate node failures on the control plane's part of the dependency graph.

    Nodes that are already down stay down.
    """

    def __init__(self, state: ClusterState, model: Model):
        self._state, self._graph = state, get_graph(state, model).subgraph([CONTROL_PLANE])
        names = (vertex.name for vertex in self._graph.vertices_by_kind(NODE))
        self._control_plane_nodes = [state.node_index[name] for name in names if name in state.node_index]
        self._already_down = {node for node in self._control_plane_nodes if state.node_down[node]}

    def worst_node_sets(self, size: int) -> Iterator[Nodes]:
        """Yield the sets of *size* node rows that contain as many control-plane nodes as possible."""
        existing = np.flatnonzero(self._state.node_exists).tolist()
        control_plane_nodes = sorted(set(self._control_plane_nodes).intersection(existing))
        workers = [node for node in existing if node not in control_plane_nodes]
        candidates = [*control_plane_nodes, *workers[: max(0, size - len(control_plane_nodes))]]
        return (tuple(sorted(nodes)) for nodes in combinations(candidates, size) if control_plane_nodes)

    def explain_outage(self, failed_nodes: Nodes) -> str:
        """Explain why nothing is scheduled after *failed_nodes* fail; empty if the control plane survives."""
        root_cause = self.root_cause(failed_nodes)
        return f"nothing is scheduled: {root_cause}" if root_cause else ""

    def root_cause(self, failed_nodes: Nodes) -> str:
        """Describe what the control plane lacks after *failed_nodes* fail; empty if it survives."""
        down = self._already_down.union(failed_nodes).intersection(self._control_plane_nodes)
        names = [self._state.nodes[node].name for node in sorted(down)]
        failing = propagate_failure(self._graph, [Vertex(NODE, "", name) for name in names])
        if failing.get(CONTROL_PLANE) != FAILS:
            return ""
        targets = [dependency.target for dependency in self._graph.direct_dependencies(CONTROL_PLANE)]
        groups = [target.name for target in targets if target.kind == GROUP and failing.get(target) == FAILS]
        if len(self._control_plane_nodes) == 1:
            suffix = f", with {listed(groups)}" if groups else ""
            return f"{names[0]} is the only control-plane node{suffix}"
        if groups:
            return f"{listed(groups)} has no quorum without {listed(names)}"
        return f"no API server is left without {listed(names)}"
