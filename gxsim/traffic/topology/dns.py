"""Resolve the public name to an entry node: DNS answers that follow node failures, and the caches of clients."""

import numpy as np
from numpy.typing import NDArray

from gxsim.model.spec.users import Dns
from gxsim.simulation.dependencies.failover import named_nodes
from gxsim.traffic.topology.load_balancers import balanced, load_balancer_of
from gxsim.traffic.topology.routes import Plan
from gxsim.util.kernels.intervals import at


def answers(plan: Plan, population: int) -> tuple[NDArray, NDArray]:
    """Return the times at which the entry node of a population changes, and the node row from each time on.

    With DNS health checks, the answer moves to the nearest healthy edge while the population's own node is down, and
    then back. Without them it never changes. The whole population gets one answer (geo policy). Behind a load balancer,
    the entry node is the one that the balancer picks.
    """
    if balancer := load_balancer_of(plan, population):
        return balanced(plan, balancer, population)
    home_node, delays_s = int(plan.entry[population]), plan.user_s[population]
    return named_nodes(
        plan.model, home_node, names=plan.node_names, delays_s=delays_s, down_s=plan.down_s, down=plan.down
    )


def first_entries(plan: Plan) -> NDArray:
    """Return the row index of each population's entry node at the start of the run."""
    entry = plan.entry.copy()
    for population in range(len(entry)):
        if balancer := load_balancer_of(plan, population):
            entry[population] = balanced(plan, balancer, population)[1][0]
    return entry


def cached_name(plan: Plan, population: int) -> Dns | None:
    """Return the DNS settings that the clients of *population* cache.

    None behind a load balancer, whose IP is stable.
    """
    return None if load_balancer_of(plan, population) else plan.model.dns


def resolved(change_s: NDArray, nodes: NDArray, times_s: NDArray, phases: NDArray, ttl_s: NDArray) -> NDArray:
    """Return the node of each request sent at *times_s*, given that DNS answers *nodes* from each of *change_s* on.

    Each client refreshes its cache every *ttl_s* seconds, at the offset *phases* (0 to 1) within that period. Both are
    (requests,) arrays.
    """
    period_s = np.where(ttl_s > 0, ttl_s, 1.0)
    refreshed_s = np.where(ttl_s > 0, (np.floor(times_s / period_s - phases) + phases) * period_s, times_s)
    return at(change_s, nodes, refreshed_s, blank=nodes[0]).astype(np.int64)
