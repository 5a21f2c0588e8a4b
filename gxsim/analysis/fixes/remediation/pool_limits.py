"""Propose the limits under which an autoscaled pool adds the nodes for Pending pods."""

from collections.abc import Iterable, Mapping
from dataclasses import replace

from gxsim.analysis.base.change import Change
from gxsim.analysis.fit.placement.new_node import NewNodePredictor
from gxsim.analysis.fixes.remediation.causes import Unschedulable
from gxsim.analysis.fixes.remediation.changes import ValueChange, set_field
from gxsim.analysis.fixes.remediation.fixes import Shorthand, to_change
from gxsim.analysis.fixes.remediation.proposal import Proposal, RaisedLimits
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.kube.node_pools.capacity import node_capacity
from gxsim.kube.state import ClusterState
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import GIB, NODE_COUNT, NodePool, PoolRefusal, RefusalCause
from gxsim.simulation.reasons.pools import format_limit
from gxsim.util.units import human_cpu


def find_refusal_at_limit(cause: Unschedulable, state: ClusterState) -> PoolRefusal | None:
    """Return why no pool adds a node for the pod of *cause*, if only its limits prevent that."""
    refusal = cause.refusal or NewNodePredictor(state).predict_for_template(cause.template).refusal
    return refusal if refusal and refusal.cause is RefusalCause.AT_LIMIT else None


def is_in_pool(state: ClusterState, node: Node, refusal: PoolRefusal) -> bool:
    """Return True if *node* belongs to the pool of *refusal*, or if that has no node to measure its limit by."""
    groups = [group for group in state.cluster.node_pools if group.family == refusal.pool.partition("/")[0]]
    return any(group.has(node) for group in groups) or not any(
        group.has(other) for group in groups for other in state.nodes
    )


def propose_pool_limits(cause: Unschedulable, state: ClusterState, refusal: PoolRefusal, like: Node) -> Proposal:
    """Raise each limit of the pool in *refusal* that keeps it from adding the new nodes of *cause*.

    They were counted as copies of *like*, but the smallest node that the pool can launch may be larger.
    """
    pool, amounts = next(pool for pool in state.cluster.node_pools if pool.name == refusal.pool), {}
    capacity = node_capacity(like)
    for limit in refusal.pool_limits:
        per_node = max(limit.per_node, capacity.get(limit.resource, 0))
        amount = limit._replace(per_node=per_node).raise_for(cause.new_nodes)
        if amount > limit.amount:
            amounts[limit.resource] = amount
    return _with_limits(Proposal(Remedy.POOL_SIZE, cause.name, {"pool": pool.family}, like=like.name), pool, amounts)


def raise_pool_limits_for_all(proposal: Proposal, others: Iterable[Proposal]) -> Proposal:
    """Return *proposal* with the highest limits that it or any of *others* needs in its pools.

    Otherwise, a reader who follows several fixes in turn could lower a limit again.
    """
    if not proposal.has_step(Remedy.POOL_SIZE):
        return proposal
    needs = [step.pool_limits for other in (proposal, *others) for step in other.steps if step.pool_limits]

    def align(step: Proposal) -> Proposal:
        if step.pool_limits is None:
            return step
        pool, highest = step.pool_limits.pool, dict[str, int]()
        for need in (need for need in needs if need.pool.family == pool.family):
            highest |= {name: max(amount, highest.get(name, 0)) for name, amount in need.amounts.items()}
        return _with_limits(step, pool, highest)

    return replace(align(proposal), then=tuple(map(align, proposal.then)))


def _with_limits(step: Proposal, pool: NodePool, amounts: Mapping[str, int]) -> Proposal:
    ref, limits, changes = ObjectRef("NodePool", "", pool.family), pool.limits or {}, []
    for resource in sorted(amounts):
        field = "memory limit" if resource == "memory" else "limit"  # the other amounts name their resource
        old, new = format_limit(resource, limits[resource]), format_limit(resource, amounts[resource])
        changes.append(ValueChange(ref, field, old, new))
    edits = _list_edits(pool, amounts)
    return replace(step, changes=tuple(changes), edits=edits, pool_limits=RaisedLimits(pool, amounts))


def _list_edits(pool: NodePool, amounts: Mapping[str, int]) -> tuple[Change, ...]:
    """Return the options that give *pool* the limits *amounts*. There are none if only a Model has those."""
    if pool.disruption:  # The input has its NodePool.
        ref = ObjectRef("NodePool", "", pool.name)
        quantities = {name: _as_quantity(name, amounts[name]) for name in sorted(amounts)}
        return tuple(set_field(ref, f"spec.limits[{name}]", quantity) for name, quantity in quantities.items())
    if amounts.keys() == {NODE_COUNT}:
        return (to_change(Shorthand.for_pool(pool.family, amounts[NODE_COUNT])),)
    return ()


def _as_quantity(resource: str, amount: int) -> str:
    if resource == "cpu":
        return human_cpu(amount)
    return f"{amount // GIB}Gi" if resource == "memory" and not amount % GIB else str(amount)
