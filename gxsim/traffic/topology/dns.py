"""Resolve the public name to an entry node: DNS answers that follow node failures, and the caches of clients."""

import numpy as np
from numpy.typing import NDArray

from gxsim.simulation.dependencies.entry_nodes import dns_answers
from gxsim.traffic.topology.load_balancers import balancer_targets, find_load_balancer
from gxsim.traffic.topology.routes import TrafficPlan
from gxsim.util.kernels.intervals import at


def entry_node_changes(plan: TrafficPlan, population: int) -> tuple[NDArray, NDArray]:
    """Return the times at which the entry node of a population changes, and the node row from each time on.

    With DNS health checks, the answer moves to the nearest healthy edge while the population's own node is down, and
    then back. Without them it never changes. The whole population gets one answer (geo policy). Behind a load balancer,
    the entry node is the one that the balancer picks.
    """
    if balancer := find_load_balancer(plan, population):
        return balancer_targets(plan, balancer, population)
    home_node, delays_s = int(plan.entry[population]), plan.user_s[population]
    return dns_answers(
        plan.model, home_node, names=plan.node_names, delays_s=delays_s, down_s=plan.down_s, down=plan.down
    )


def initial_entry_nodes(plan: TrafficPlan) -> NDArray:
    """Return the row index of each population's entry node at the start of the run."""
    entry = plan.entry.copy()
    for population in range(len(entry)):
        if balancer := find_load_balancer(plan, population):
            entry[population] = balancer_targets(plan, balancer, population)[1][0]
    return entry


def resolve_cached(change_s: NDArray, nodes: NDArray, times_s: NDArray, phases: NDArray, ttl_s: NDArray) -> NDArray:
    """Return the node of each request sent at *times_s*, given that DNS answers *nodes* from each of *change_s* on.

    Each client refreshes its cache every *ttl_s* seconds, at the offset *phases* (0 to 1) within that period. Both are
    (requests,) arrays.
    """
    period_s = np.where(ttl_s > 0, ttl_s, 1.0)
    refreshed_s = np.where(ttl_s > 0, (np.floor(times_s / period_s - phases) + phases) * period_s, times_s)
    return at(change_s, nodes, refreshed_s, blank=nodes[0]).astype(np.int64)
