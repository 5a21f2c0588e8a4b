"""Bound the gap between a placement and the optimal one, for ``gxsim bench``."""

import numpy as np

from gxsim.analysis.capacity.sizing.repacking import unbind_movable_pods
from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.analysis.fit.packing.groups import build_packing_problem
from gxsim.analysis.fit.packing.layout import NODES, PENDING_PODS, PodLayout
from gxsim.analysis.placement.movable import find_removable_nodes
from gxsim.analysis.placement.place import Placed
from gxsim.commands.capacity.optimise.optimum import lower_bound


def measure_optimality_gap(placed: Placed) -> dict[str, float]:
    """Return the ``OPTIMALITY_METRICS`` of *placed*. Unlike ``optimise``, this ignores whether a pod may be evicted."""
    state, unbound_state = placed.state, unbind_movable_pods(placed.case)
    nodes = {state.pod_key(pod): int(state.pod_node[pod]) for pod in np.flatnonzero(state.pod_active).tolist()}
    for pod in unbound_state.pending_pods():
        if unbound_state.pod_key(pod) not in nodes or unbound_state.template_of(pod).scheduling_gates:
            unbound_state.delete(pod)
    bound = unbound_state.bound_pods().tolist()
    removable = find_removable_nodes(
        unbound_state, placed.case.model, (pod for pod in bound if not belongs_to_node(unbound_state, pod))
    )
    places = {pod: nodes[unbound_state.pod_key(pod)] for pod in unbound_state.pending_pods()}
    layout = PodLayout(build_packing_problem(unbound_state, placed.case.profile), places, removable)
    goals = {"nodes_above_best": NODES, "pending_above_best": PENDING_PODS}
    return {name: layout.metric(goal, layout.places) - lower_bound(layout, goal) for name, goal in goals.items()}
