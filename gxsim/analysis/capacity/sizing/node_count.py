"""Lead from a planner's arithmetic, requests divided by allocatable, to the nodes that each pool has in a plan."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from gxsim.analysis.capacity.sizing.limit import LimitFinder
from gxsim.analysis.capacity.sizing.node_count_table import NODE_COUNT, CountReason, NodeCountRow
from gxsim.analysis.capacity.sizing.surplus import DrainPass, PoolSurplus, SurplusSearch
from gxsim.analysis.fit.displaced_pods import belongs_to_node, can_be_emptied, pods_on_nodes
from gxsim.analysis.placement.blocker_labels import constraint_label, resource_label
from gxsim.analysis.placement.cost import summarise_cost
from gxsim.kube.state import ClusterState
from gxsim.loader.node_pools.membership import Pool, find_pools, name_pools
from gxsim.model.base.table import Table

DIGITS = 6


class NodeFloor(NamedTuple):
    """The nodes that the requests for the binding ``resource`` fill: ``without_daemons``, and ``with_daemons``."""

    resource: str
    without_daemons: float
    with_daemons: float


def count_nodes(search: SurplusSearch) -> Table[NodeCountRow]:
    """Build the table ``node_count`` for the pools of *search*. A pool that loses all its nodes has no rows."""
    surpluses = (surplus for surplus in search.surpluses if len(surplus.removed) < len(surplus.pool.nodes))
    return NODE_COUNT.build(row for surplus in surpluses for row in _build_rows(search, surplus))


def find_enlarged_pools(state: ClusterState, present: int) -> list[Pool]:
    """Return the pools of *state* under the names that its first *present* nodes have without the others.

    If the new nodes lack a label that all workers have and some pod selects, they alone would be called ``workers``.
    """
    names_today, pools = name_pools(state.nodes[:present], state.cluster), dict[str, Pool]()
    for pool in find_pools(state):
        name = names_today[pool.nodes[0]] if pool.nodes[0] < present else pool.name
        earlier = pools[name].nodes if name in pools else ()
        pools[name] = replace(pool, name=name, nodes=tuple(sorted((*earlier, *pool.nodes))))
    return list(pools.values())


def compute_floor(state: ClusterState, rows: Sequence[int]) -> NodeFloor:
    """Return how many nodes of their mean size the pods on the nodes *rows* fill, but no more than there are."""
    daemons = [pod for pod in pods_on_nodes(state, rows) if belongs_to_node(state, pod)]
    of_daemons = state.requests_of(daemons).sum(axis=0) if daemons else np.zeros(len(state.resources))
    demand, size = state.requested[rows].sum(axis=0) - of_daemons, state.allocatable[rows].mean(axis=0)
    usable = size - of_daemons / len(rows)
    needed = np.divide(demand, usable, out=np.zeros(len(size)), where=usable > 0)
    resource = int(needed.argmax())
    with_daemons = min(float(needed[resource]), len(rows))
    without_daemons = min(float(demand[resource] / max(size[resource], 1)), with_daemons)
    return NodeFloor(state.resources[resource], without_daemons, with_daemons)


def _build_rows(search: SurplusSearch, surplus: PoolSurplus) -> Iterator[NodeCountRow]:
    cluster = search.cluster
    planned = [node for node in surplus.pool.nodes if node not in surplus.removed]
    floor = compute_floor(cluster.planned, cluster.find_rows(cluster.planned, planned))
    unruled = search.drain_without_rules(surplus)
    left = [node for node in surplus.left if node not in unruled.nodes]
    pinned = _count_pinned(search, unruled.states[-1], left) - max(1, math.ceil(floor.with_daemons))
    # Without a failure to survive, nodes that drain are only the price of the order in which pods were placed.
    found = {
        CountReason.FAILURE: len(surplus.failover.nodes) if any(cluster.survive) else 0,
        CountReason.CONSTRAINTS: len(unruled.nodes) + max(0, pinned),
        CountReason.KEPT: len(surplus.withheld),
        CountReason.PACKING: math.inf,
    }

    nodes = dict.fromkeys(CountReason, 0.0)
    nodes[CountReason.REQUESTS] = round(floor.without_daemons, DIGITS)
    nodes[CountReason.DAEMON_SETS] = round(round(floor.with_daemons, DIGITS) - nodes[CountReason.REQUESTS], DIGITS)
    # Pods that move to another pool, or a drain of small nodes, can free more nodes than the arithmetic leaves.
    for reason, amount in found.items():
        nodes[reason] = max(0.0, min(float(amount), round(len(planned) - sum(nodes.values()), DIGITS)))

    whys = {
        CountReason.REQUESTS: resource_label(floor.resource),
        CountReason.PACKING: unruled.blocker and f"with one node fewer, {unruled.blocker}",
        CountReason.CONSTRAINTS: _explain_constraints(search, surplus, unruled)
        if nodes[CountReason.CONSTRAINTS]
        else "",
        CountReason.KEPT: search.hold,
    }
    cost = summarise_cost([cluster.peak.nodes[node] for node in planned])
    for reason, amount in nodes.items():
        share = amount / len(planned)
        yield NodeCountRow(
            pool=surplus.pool.name,
            reason=reason.value,
            nodes=amount,
            cost_per_month=None if cost.cost_per_month is None else round(share * cost.cost_per_month, 4),
            currency=cost.currency,
            why=whys.get(reason, "") if amount else "",
        )


def _count_pinned(search: SurplusSearch, state: ClusterState, nodes: Sequence[int]) -> int:
    """Count the *nodes* that cannot go in *state*. The last one in the zone of a volume is among them."""
    rows = search.cluster.find_rows(state, nodes)
    return sum(node in search.pinned or not can_be_emptied(state, row) for node, row in zip(nodes, rows, strict=True))


def _explain_constraints(search: SurplusSearch, surplus: PoolSurplus, unruled: DrainPass) -> str:
    """Name the rule that kept a node which drains without rules, and the nodes that cannot go."""
    cluster, failover, reasons = search.cluster, surplus.failover, []
    if unruled.nodes and failover.shortage:
        finder = LimitFinder(failover.states[-1], cluster.case.profile, cluster.survive, cluster.ignored)
        if (limit := finder.for_shortage(failover.shortage)) and limit.violation:
            reasons.append(f"{constraint_label(limit.violation)} of {limit.workload}")
    reasons.append(search.explain_pinned(surplus.left))
    return "; ".join(filter(None, reasons)) or "affinity, spread or volumes limit where pods may go"
